"""Remember what was found out about clusters, in files that several programs add to.

If such a file is lost, its lines are found out again.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress

from ...system import directories, small_files
from ...wire.messages import VOTER, ServerInfo


class _LineFile:
    """A file to which lines are appended. It begins anew when it has more than `most` bytes."""

    def __init__(self, path: str, most: int) -> None:
        self._path = path
        self._most = most

    def read(self) -> list[str]:
        """All lines, the oldest first; none if the file cannot be read."""
        lines = []
        for path in directories.copies(self._path):
            with suppress(OSError):
                lines += small_files.read(path, 2 * self._most).decode("utf-8", "surrogateescape").splitlines()
        return lines

    def add(self, line: str) -> None:
        """Add a line, if the file can be written."""
        try:
            is_full = os.path.exists(self._path) and os.path.getsize(self._path) > self._most
            small_files.append(self._path, f"{line}\n".encode("utf-8", "surrogateescape"), anew=is_full)
        except OSError:
            pass


def _member_keys(members: Iterable[ServerInfo]) -> list[str]:
    """Each member as one word, ID@ADDRESS, as the files have it."""
    return [f"{member.id:x}@{member.address}" for member in members]


class Remembered:
    """The members of each cluster as they were seen last, in the file `path`. The newest line counts:

    10.0.0.1:9001 1@10.0.0.1:9001,51ee8ebedc411332@10.0.0.2:9001

    So a cluster is found even if the only server that was named is down. As long as one of the named servers answers,
    this is not used: that server may belong to a new cluster now.
    """

    def __init__(self, path: str) -> None:
        self._file = _LineFile(path, 1 << 16)

    def others(self, servers: Sequence[str]) -> list[ServerInfo]:
        """The members of the cluster to which one of these servers belonged last; empty if there are no others."""
        members = self._last_members(servers)
        if all(member.address in servers for member in members):
            return []
        return members

    def note(self, servers: Sequence[str], members: Sequence[ServerInfo]) -> None:
        """Remember the members of the cluster that these servers belong to."""
        line = f"{','.join(servers)} {','.join(_member_keys(members))}"
        can_be_read_back = line.count(" ") == 1  # the path of a socket may contain blanks
        if members and can_be_read_back and _member_keys(members) != _member_keys(self._last_members(servers)):
            self._file.add(line)

    def _last_members(self, servers: Sequence[str]) -> list[ServerInfo]:
        for line in reversed(self._file.read()):
            named, _, words = line.partition(" ")
            pairs = [word.partition("@") for word in words.split(",")]
            # Only one of the servers that were named then is known to lead here. Others may be of another cluster.
            if set(named.split(",")) <= set(servers) or any(address in servers for _, _, address in pairs):
                try:
                    return [ServerInfo(int(id, 16), address, VOTER) for id, _, address in pairs]
                except ValueError:  # an incomplete line
                    continue
        return []


class Databases:
    """The names of the databases that were found so far, in the file `path`.

    Each line has the members of a cluster, and a name in hexadecimal, because it may contain any character.

    usual    names from the user's configuration
    vouched  those of them that may be opened without a check (see databases.look_up)
    empty    those that were opened, and had nothing in them
    """

    def __init__(self, path: str, usual: Iterable[str] = (), vouched: Iterable[str] = ()) -> None:
        self._file = _LineFile(path, 1 << 18)
        self._usual = list(usual)
        self.vouched = list(vouched)
        self.empty: set[str] = set()

    def has(self, name: str, members: Sequence[ServerInfo]) -> bool:
        """Whether the cluster with these members is known to have the database.

        Those of applications always exist, and may be too large to copy.
        """
        if name in self._names_seen(members):
            return True
        from ...applications import DATABASES

        return name in DATABASES

    def has_anywhere(self, name: str) -> bool:
        """Whether any cluster is known to have the database."""
        return any(line.endswith(f" {name.encode().hex()}") for line in self._file.read())

    def names(self, members: Sequence[ServerInfo]) -> list[str]:
        """All known and configured names for the cluster with these members."""
        return list(dict.fromkeys([*self._usual, *self._names_seen(members)]))

    def surely_there(self, members: Sequence[ServerInfo]) -> list[str]:
        """The names that were found in this very cluster, the newest first.

        One common member is not enough for that: the first node of each new cluster has the same id.
        """
        names = list(self._names_seen(members, least=min(2, len(members))))
        return list(dict.fromkeys(reversed(names)))

    def add(self, name: str, members: Sequence[ServerInfo]) -> None:
        """Remember a name."""
        self._file.add(f"{','.join(_member_keys(members))} {name.encode('utf-8', 'surrogateescape').hex()}")

    def _names_seen(self, members: Sequence[ServerInfo], least: int = 1) -> Iterator[str]:
        """Names whose cluster shares at least half of its members with this one, and no fewer than `least`."""
        now = set(_member_keys(members))
        for line in self._file.read():
            then, _, name = line.partition(" ")
            before = then.split(",")
            if len(now.intersection(before)) >= max(len(before) / 2, least):
                try:
                    yield bytes.fromhex(name).decode("utf-8", "surrogateescape")
                except ValueError:  # an incomplete line
                    continue
