"""Cache facts about clusters, in files to which several processes append.

Later commands of the same user need two things that earlier ones have found out:

    Remembered  the members of each cluster, so that `-s 10.0.0.1:9001` still finds the cluster while that node is down
    Databases   the names of its databases, because servers cannot list them, and checking a name may copy the database

Each fact is one line, and the newest line wins. A cluster has no id, so a line names it by its members, and
cluster_identity.py decides whether they are those of the cluster in question. This line says that a cluster of two has
the database "shop", whose name is written in hexadecimal:

    1@10.0.0.1:9001,51ee8ebedc411332@10.0.0.2:9001 73686f70

If such a file is lost, its facts are fetched from the cluster again.
"""

import os
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from ...system import directories, small_files
from ...wire.messages import VOTER, ServerInfo
from .cluster_identity import distinctive, keys, same_cluster
lazy from ...applications import DATABASES

# In the file of databases, these stand in the place of a name. Earlier versions skip such lines.
_CHANGED = "+"  # the cluster has these members now
_RECOVERED = "-"  # it was recovered with these members, so earlier lines no longer hold
_DELETED = "!"  # before a name: that database was deleted


# For each path, the lines that could not be written. A program without a home folder then checks each name only once.
_unwritten: defaultdict[str, list[str]] = defaultdict(list)


class _LineFile:
    """A file to which lines are appended. It begins anew when it has more than `most` bytes."""

    def __init__(self, path: str, most: int) -> None:
        self._path = path
        self._most = most

    def read(self) -> list[str]:
        """All lines, the oldest first; none if the file cannot be read. Under sudo, it may have two `copies`."""
        lines = []
        for path in directories.copies(self._path):
            with suppress(OSError):
                lines += small_files.read(path, 2 * self._most).decode("utf-8", "surrogateescape").splitlines()
        return lines + _unwritten[self._path]

    def add(self, line: str) -> None:
        """Add a line. If the file cannot be written, only this process gets it."""
        try:
            is_full = os.path.exists(self._path) and os.path.getsize(self._path) > self._most
            small_files.append(self._path, f"{line}\n".encode("utf-8", "surrogateescape"), anew=is_full)
        except OSError:
            _unwritten[self._path].append(line)


def _as_words(members: Iterable[ServerInfo]) -> list[str]:
    """Each member as one word, ID@ADDRESS, as the files have it."""
    return [f"{member.id:x}@{member.address}" for member in members]


def _as_members(words: Iterable[str]) -> list[ServerInfo]:
    """The members in these words, all as voters; none if their line is incomplete."""
    pairs = [word.partition("@") for word in words]
    try:
        return [ServerInfo(int(id, 16), address, VOTER) for id, _, address in pairs]
    except ValueError:
        return []


class _Sighting(NamedTuple):
    """One line of the file of members: the servers that the user had named, and the members found through them."""

    servers: list[str]
    members: list[ServerInfo]


class Remembered:
    """The members of each cluster as they were seen last, in the file `path`. A line has servers, and their members:

    10.0.0.1:9001 1@10.0.0.1:9001,51ee8ebedc411332@10.0.0.2:9001

    So a cluster is found even if the only server that was named is down. As long as one of the named servers answers,
    the remembered members are not used, because that server may belong to a new cluster now. "Servers" are the
    addresses that the user has named. `databases` is told of each change of the members.
    """

    def __init__(self, path: str, databases: Databases | None = None) -> None:
        self._file = _LineFile(path, 1 << 16)
        self._databases = databases

    def others(self, servers: Sequence[str]) -> list[ServerInfo]:
        """The members of the cluster to which one of these servers belonged last; empty if there are no others."""
        members = self.last_members(servers)
        if all(member.address in servers for member in members):
            return []
        return members

    def note(self, servers: Sequence[str], members: Sequence[ServerInfo]) -> None:
        """Remember the members of the cluster that one of these servers belongs to."""
        if members and _as_words(members) != _as_words(self.last_members(servers)):
            self._add(servers, members)
            if self._databases is not None:
                self._databases.follow(members)

    def end(self, kept: Sequence[ServerInfo]) -> None:
        """Forget the old cluster after a recovery. `kept` are the members that the recovery has kept.

        The newest line wins. So each set of servers that led to these members gets a new line without other members.
        """
        addresses = [member.address for member in kept]
        named = {tuple(sighting.servers) for sighting in self._sightings(addresses)}
        for servers in sorted(named.union((address,) for address in addresses)):
            self._add(servers, [ServerInfo(0, servers[0], VOTER)])  # a cluster without others, and no node has this id
        if self._databases is not None:
            self._databases.end(kept)

    def _add(self, servers: Sequence[str], members: Sequence[ServerInfo]) -> None:
        line = f"{','.join(servers)} {','.join(_as_words(members))}"
        if line.count(" ") == 1:  # the path of a socket may contain blanks, and could not be read back
            self._file.add(line)

    def last_members(self, servers: Sequence[str]) -> list[ServerInfo]:
        """The members in the newest line about these servers.

        There is one exception: a cluster may still list a server that has since been seen in another cluster. Then
        the members of that other cluster are returned. For example, the server has moved from cluster X to Y, and a
        command has found Y through it. Even if a newer line about X still lists that server, the result is Y.

        `newest` is the newest line that mentions one of the servers, perhaps only as a member. `direct` is the newest
        line that was written when the user had named these servers.
        """
        sightings = self._sightings(servers)
        newest = next(sightings, None)
        if newest is None:
            return []
        if set(newest.servers) <= set(servers):
            return newest.members
        direct = next((one for one in sightings if set(one.servers) <= set(servers)), None)
        if direct is None or same_cluster(direct.members, newest.members):
            return newest.members
        # `sightings` goes on with the lines before `direct`. If one of them has the cluster of `newest`, the server was
        # in that cluster first, and has left it since.
        is_former_cluster = any(same_cluster(newest.members, older.members) for older in sightings)
        return direct.members if is_former_cluster else newest.members

    def _sightings(self, servers: Sequence[str]) -> Iterator[_Sighting]:
        """The lines that list one of these servers as a member, or for which they were named; the newest first."""
        for line in reversed(self._file.read()):
            named, _, listed = line.partition(" ")
            words = listed.split(",")
            # All servers of the line must be ours, because perhaps only one of them has led to these members.
            is_named = set(named.split(",")) <= set(servers)
            is_listed = any(word.partition("@")[2] in servers for word in words)
            if (is_named or is_listed) and (members := _as_members(words)):
                yield _Sighting(named.split(","), members)


class Databases:
    """The names of the databases that were found so far, in the file `path`.

    Each line has the members of a cluster, and a name in hexadecimal, because it may contain any character.

    These names are kept only in memory:

        usual    names from the user's configuration
        vouched  configured names that may be opened without a check where that harms no node (see databases.look_up)
        doubted  configured names that need a check even if an application uses the same name
        empty    names that were opened, and whose database had nothing in it

    A cluster of one node that was rebuilt at the same address cannot be told from the earlier one. So a remembered name
    is opened there without a check, which leaves an empty database. The name is checked again once the cluster has
    grown.
    """

    def __init__(
        self, path: str, usual: Iterable[str] = (), vouched: Iterable[str] = (), doubted: Iterable[str] = ()
    ) -> None:
        self._file = _LineFile(path, 1 << 18)
        self._usual = list(usual)
        self.vouched = list(vouched)
        self._doubted = list(doubted)
        self.empty: set[str] = set()

    def has(self, name: str, members: Sequence[ServerInfo]) -> bool:
        """Whether the cluster with these members is known to have the database.

        The databases of known applications count as existing unless they are `doubted`, because a check may copy the
        database, and these may be too large for that. That is a guess, so it must not decide where opening a missing
        database harms the node.
        """
        if name in self.surely_there(members):
            return True
        return name in DATABASES and name not in self._doubted

    def has_anywhere(self, name: str) -> bool:
        """Whether any cluster is known to have the database."""
        return any(line.endswith(f" {name.encode().hex()}") for line in self._file.read())

    def names(self, members: Sequence[ServerInfo]) -> list[str]:
        """All known and configured names for the cluster with these members."""
        return list(dict.fromkeys([*self._usual, *reversed(self._names(members))]))

    def surely_there(self, members: Sequence[ServerInfo]) -> list[str]:
        """The names that were found in this very cluster, the newest first."""
        return [name for name, is_sure in self._names(members).items() if is_sure]

    def perhaps_there(self, members: Sequence[ServerInfo]) -> list[str]:
        """The names that were found when the first node was alone, the newest first.

        They must be checked again, because nothing tells whether that cluster has grown, or this is a new one.
        """
        return [name for name, is_sure in self._names(members).items() if not is_sure]

    def add(self, name: str, members: Sequence[ServerInfo]) -> None:
        """Remember a name."""
        self._add(members, name.encode("utf-8", "surrogateescape").hex())

    def forget(self, name: str, members: Sequence[ServerInfo]) -> None:
        """Take note that a database was deleted, so that nothing opens it unasked."""
        self._add(members, _DELETED + name.encode("utf-8", "surrogateescape").hex())

    def follow(self, members: Sequence[ServerInfo]) -> None:
        """Take note of the present members, so that the names stay known even if all are replaced in turn."""
        before, _ = next(self._history(members), (members, ""))
        if keys(before) != keys(members):
            self._add(members, _CHANGED)

    def end(self, kept: Sequence[ServerInfo]) -> None:
        """Forget the names in the cluster of these members. After a recovery, it may lack some."""
        self._add(kept, _RECOVERED)

    def _add(self, members: Sequence[ServerInfo], word: str) -> None:
        self._file.add(f"{','.join(_as_words(members))} {word}")

    def _names(self, members: Sequence[ServerInfo]) -> dict[str, bool]:
        """The names of this cluster, the newest first, each with whether it is certain.

        A name is uncertain if it was found only while the first node was alone, and the members are different now.
        """
        names: dict[str, bool] = {}
        deleted = set()
        for before, word in self._history(members):
            try:
                name = bytes.fromhex(word.removeprefix(_DELETED)).decode("utf-8", "surrogateescape")
            except ValueError:  # a change of the members, or an incomplete line
                continue
            if word.startswith(_DELETED):
                deleted.add(name)
            elif name and name not in deleted and not names.get(name):
                names[name] = distinctive(keys(before)) or keys(before) == keys(members)
        return names

    def _history(self, members: Sequence[ServerInfo]) -> Iterator[tuple[Sequence[ServerInfo], str]]:
        """Yield the members and the last word of each line about this cluster, the newest first, back to a recovery.

        The lines are read backwards. A line is about this cluster if its members match the present ones, or those of
        the oldest line that has matched so far. So the search follows the cluster back through its changes of members.

        A line that lists only a first node is not `distinctive`, because any new cluster at that address has the same
        list. Such a line is skipped if a newer line shows one of our members in another cluster.
        """
        earliest = members  # of the lines so far
        related = set(_as_words(members))
        had_another_cluster = False  # whether a member's id and address have been seen in another cluster
        for line in reversed(self._file.read()):
            listed, _, word = line.rpartition(" ")
            words = listed.split(",")
            if related.isdisjoint(words):
                continue
            before = _as_members(words)
            if not (same_cluster(before, members) or same_cluster(before, earliest)):
                had_another_cluster = True
            elif word == _RECOVERED:
                return
            elif distinctive(keys(before)):
                earliest = before
                related.update(words)
                yield before, word
            elif not had_another_cluster:
                yield before, word
