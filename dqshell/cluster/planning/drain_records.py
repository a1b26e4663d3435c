"""Record what `drain` has changed, so that `undrain` can restore it.

`drain` prepares the cluster for a node going down. For example, it makes the stand-by 10.0.0.4:9001 a voter, and the
voter 10.0.0.1:9001 a spare. The cluster does not remember the former roles, and the node forgets its drain marker (see
status/drain_marker.py) when it restarts. So the roles and the node's weight are kept on the machine that ran `drain`.

The state directory has a file for each drained node. Each holds all members, because ids alone do not identify a
cluster: the first node of every cluster has the same id.

A record whose drain has changed no role counts only until the node is seen without its marker. Another operator may
have undrained the node since, which this machine cannot know. The file stays, because `undrain` may have a weight or a
vote to give back. A note beside it says that the drain is over, so that it is not blamed if the node fails later.

An "early undrain" is one before the node has restarted, so its machine may still be shutting down. It leaves another
file beside the records, whose modification time tells when that was.
"""

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from math import isfinite
from time import time
from typing import Any
lazy import hashlib
lazy import json
lazy from pathlib import Path

from ...driver.routing.cluster_identity import same_cluster
from ...errors import ConfigurationError, Error
from ...system import directories
from ...wire.messages import ROLE_NAMES, VOTER, ServerInfo
from ..status.drain_marker import DrainMarker
from ..status.quorum import Member
lazy from ...system import state_file

type _Path = Path  # a field of that type would load pathlib, although there is seldom a record


@dataclass(eq=False)
class DrainRecord:
    """What one drain changed.

    id       the drained node
    members  the addresses of all members, by id
    roles    each member's role before and after the drain, by id
    weight   the node's weight before the drain
    when     seconds since 1970
    marker   the weight that the drain has set as its marker; None in a record of an earlier version
    """

    path: _Path
    id: int
    members: dict[int, str]
    roles: dict[int, tuple[int, int]]
    weight: int
    when: float
    marker: int | None = None

    def note(self, id: int, before: int, after: int) -> None:
        """Note a change of a member's role before it happens.

        If it continues an earlier change, the first role is kept: voter to stand-by, and then stand-by to spare, is
        noted as voter to spare.
        """
        earlier = self.roles.get(id)
        if earlier is not None and earlier[1] == before:  # the earlier change ended with the role that this one leaves
            before = earlier[0]
        self.roles[id] = (before, after)

    def to_restore(self, members: Iterable[Member]) -> dict[int, int]:
        """The roles to restore, by id.

        A member gets its former role back only if it still has the role that the drain gave it. If somebody has changed
        that role since, it stays. The exception is the drained node, which always gets its vote back, because
        applications change the roles of nodes that are down.
        """
        now = {member.id: member.role for member in members}
        roles = {}
        for id, (before, after) in self.roles.items():
            has_lost_its_vote = id == self.id and before == VOTER and now.get(id) not in (None, VOTER)
            if now.get(id) == after or has_lost_its_vote:
                roles[id] = before
        return roles

    @property
    def changed(self) -> list[int]:
        """The ids of the members whose roles the drain itself has changed."""
        return [id for id, (before, after) in self.roles.items() if before != after]

    def save(self) -> None:
        """Write the record atomically. Raises ConfigurationError."""
        facts = {
            "id": str(self.id),
            "members": {str(id): address for id, address in self.members.items()},
            "roles": {str(id): role for id, role in self.roles.items()},
            "weight": self.weight,
            "when": self.when,
            "marker": self.marker,
        }
        try:
            state_file.save(self.path, facts)
        except Error as error:
            message = (
                f"{error}. dqshell does not go on without this file, because `undrain` needs it to reverse the drain"
            )
            raise ConfigurationError(message, advice=error.advice) from None

    def replace_with(self, earlier: DrainRecord | None) -> None:
        """Take this record back, and save the `earlier` one again, if there was one."""
        if earlier is not None:
            with suppress(ConfigurationError):
                earlier.save()
        if earlier is None or earlier.path != self.path:
            self.forget()

    def forget(self) -> None:
        directories.remove(self.path)
        self.reopen()

    def reopen(self) -> None:
        """Remove the note that the drain is over."""
        directories.remove(self._note_of_end)

    def counts_for(self, node: Member) -> bool:
        """Whether the node is still drained according to this record. The end of the drain is noted when it is seen."""
        _, drained_role = self.roles.get(node.id, (node.role, node.role))
        if self.changed:
            return drained_role == node.role
        if self._is_over:
            return False
        if not node.answers or node.weight is None or node.probed_at < self.when:  # nothing is known of its marker
            return True
        if self.has_set(node.marker):
            return True
        with suppress(Error):
            state_file.save(self._note_of_end, {})
        return False

    def has_set(self, marker: DrainMarker | None) -> bool:
        """Whether this marker is that of the recorded drain, and not of a later one."""
        return marker is not None and self.marker in (None, marker.weight) and not self._is_over

    @property
    def _is_over(self) -> bool:
        return os.path.exists(directories.newest(self._note_of_end))

    @property
    def _note_of_end(self) -> Path:
        return self.path.with_suffix(".over")


def new(node: Member, members: Iterable[Member]) -> DrainRecord:
    """A new, empty record of `node`, not saved yet."""
    addresses = {member.id: member.address for member in members}
    weight = node.weight
    if weight is None or node.drained:
        weight = 0  # the real weight is unknown: a drain marker is stored in its place, or the node is silent
    path = Path(_directory(), f"{node.id:x}-{digest(addresses)}.json")
    return DrainRecord(path, node.id, addresses, {}, weight, time())


def digest(addresses: Mapping[int, str]) -> str:
    """A short name for the cluster with these members, by id."""
    return hashlib.sha256(json.dumps(sorted(addresses.items())).encode()).hexdigest()[:12]


def is_same_cluster(recorded: Mapping[int, str], members: Iterable[Member]) -> bool:
    """Whether these are the members of the cluster that had the recorded addresses, by id."""
    before = [ServerInfo(id, address, VOTER) for id, address in recorded.items()]
    return same_cluster(before, members)


def find(node: Member, members: Sequence[Member]) -> DrainRecord | None:
    """The newest record of this node in this cluster. Raises ConfigurationError if one cannot be read."""
    found = [record for record in _records_of(node) if is_same_cluster(record.members, members)]
    return max(found, key=lambda record: record.when, default=None)


def readable(node: Member, members: Sequence[Member]) -> DrainRecord | None:
    """As `find`, but None if a record cannot be read. The callers report that with `warnings`."""
    with suppress(ConfigurationError):
        return find(node, members)
    return None


def warnings() -> list[str]:
    """A warning if this user cannot read the records, or could not delete one after an undrain."""
    try:
        if _records():
            state_file.check_writable(_directory())
    except ConfigurationError as error:
        return [f"{error}, so dqshell cannot tell which nodes were drained from this machine. {error.advice}".rstrip()]
    except OSError as error:
        advice = directories.how_to_mend(error) or ""
        return [
            f"cannot write {_directory()}, so this machine will count a node as drained even after `undrain`. "
            f"{advice}".rstrip()
        ]
    return []


def forget(node: Member) -> None:
    """Delete the records of the node with this id and address."""
    with suppress(ConfigurationError):  # see `warnings`
        for record in _records_of(node):
            record.forget()


def with_recorded_drains(members: Sequence[Member]) -> list[Member]:
    """The members, with `drained` set for each whose record still counts.

    Only the record tells that a node is drained while it is down, or while it waits to get its role back.
    """

    def is_drained(member: Member) -> bool:
        record = readable(member, members)
        return record is not None and record.counts_for(member)

    return [member.changed(drained=True) if is_drained(member) else member for member in members]


def note_early_undrain(node: Member, members: Sequence[Member]) -> None:
    """Remember that the node is undrained before it has restarted. Its machine may be shutting down."""
    with suppress(Error):
        state_file.save(_note_of(node, members), {})


def early_undrain(node: Member, members: Sequence[Member]) -> float | None:
    """When the node was last undrained early, in seconds since 1970; None if not since its last drain."""
    try:
        return os.path.getmtime(directories.newest(_note_of(node, members)))
    except OSError:
        return None


def forget_early_undrain(node: Member, members: Sequence[Member]) -> None:
    directories.remove(_note_of(node, members))


def _note_of(node: Member, members: Sequence[Member]) -> Path:
    """The path of the file that records an early undrain of this node."""
    return Path(_directory(), f"{node.id:x}-{digest({one.id: one.address for one in members})}.undrained")


@contextmanager
def one_at_a_time() -> Iterator[None]:
    """Allow only one drain at a time on this machine, if its file system supports locks."""
    with ExitStack() as stack:
        with suppress(OSError):
            directories.make_folder(_directory())
            stack.enter_context(state_file.locked(_directory(), wait=True))
        yield


def _records_of(node: Member) -> list[DrainRecord]:
    """The undamaged records of the node with this id and address."""
    return [record for record in _records(f"{node.id:x}-") if record.members.get(node.id) == node.address]


def _records(prefix: str = "") -> list[DrainRecord]:
    """The undamaged records whose names begin like this. Raises ConfigurationError if any cannot be read."""
    folder = _directory()
    records = []
    try:
        for name in directories.names(folder):
            if name.startswith(prefix) and name.endswith(".json"):
                path = Path(folder, name)
                with suppress(FileNotFoundError, IsADirectoryError, state_file.DamagedState):
                    records.append(state_file.load(path, partial(_parse, path)))
    except NotADirectoryError:
        pass  # as with HOME=/dev/null, where nothing was ever stored
    except OSError as error:
        raise state_file.unreadable(folder, error) from None
    return records


def _parse(path: Path, facts: Any) -> DrainRecord:
    members = {int(id): str(address) for id, address in facts["members"].items()}
    roles = {int(id): (int(before), int(after)) for id, (before, after) in facts["roles"].items()}
    weight = int(facts["weight"])
    when = float(facts["when"])
    have_names = all(0 <= role < len(ROLE_NAMES) for both in roles.values() for role in both)
    if not (have_names and 0 <= weight < 1 << 64 and isfinite(when)):
        raise state_file.DamagedState
    marker = None if facts.get("marker") is None else int(facts["marker"])
    return DrainRecord(path, int(facts["id"]), members, roles, weight, when, marker)


def _directory() -> str:
    return os.path.join(directories.state(), "drained")
