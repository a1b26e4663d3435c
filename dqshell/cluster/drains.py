"""Records of drained nodes: what `drain` changed, so that `undrain` can restore it.

The state directory has a file for each drained node. Each holds all members, because ids alone do not identify a
cluster: the first node of every cluster has the same id.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from math import isfinite
from time import time
from typing import TYPE_CHECKING

from ..driver import ROLE_NAMES, VOTER
from ..errors import ConfigurationError, Error
from ..system import directories, small_files
from ..system.atomic_file import Draft, explained, lock
from ..system.interrupts import sleep
from .quorum import Member

if TYPE_CHECKING:
    from pathlib import Path


class DrainRecord:
    """What one drain changed.

    id      the drained node
    roles   each member's role before and after the drain, by id
    weight  the node's weight before the drain
    when    seconds since 1970
    """

    def __init__(
        self,
        path: Path,
        id: int,
        members: Mapping[int, str],
        roles: Mapping[int, tuple[int, int]],
        weight: int,
        when: float,
    ) -> None:
        self.path = path
        self.id = id
        self.members = dict(members)
        self.roles = dict(roles)
        self.weight = weight
        self.when = when

    def note(self, id: int, before: int, after: int) -> None:
        """Note a change of a member's role before it happens. After several drains, the oldest role is restored."""
        earlier = self.roles.get(id)
        self.roles[id] = (earlier[0] if earlier and earlier[1] == before else before, after)

    def to_restore(self, members: Iterable[Member]) -> dict[int, int]:
        """The roles to restore, by id.

        A member whose role was changed after the drain keeps it. But the drained node always gets its vote back,
        because applications change the roles of nodes that are down.
        """
        now = {member.id: member.role for member in members}
        return {
            id: before
            for id, (before, after) in self.roles.items()
            if now.get(id) == after or (id == self.id and before == VOTER and now.get(id) not in (None, VOTER))
        }

    def save(self) -> None:
        """Write the record atomically. Raises ConfigurationError."""
        facts = {
            "id": str(self.id),
            "members": {str(id): address for id, address in self.members.items()},
            "roles": {str(id): role for id, role in self.roles.items()},
            "weight": self.weight,
            "when": self.when,
        }
        try:
            with explained("write", str(self.path)):
                self.path.parent.mkdir(parents=True, exist_ok=True)
            with Draft(str(self.path), replace=True) as draft:
                draft.file.write(f"{json.dumps(facts, indent=1)}\n".encode())
                draft.publish()
        except Error as error:
            raise ConfigurationError(f"{error}; undrain needs this file to reverse the drain") from None

    def replace_with(self, earlier: DrainRecord | None) -> None:
        """Restore the record that existed before this one was saved."""
        if earlier is not None:
            with suppress(ConfigurationError):
                earlier.save()
        if earlier is None or earlier.path != self.path:
            self.forget()

    def forget(self) -> None:
        with suppress(OSError):
            self.path.unlink()


def new(node: Member, members: Iterable[Member]) -> DrainRecord:
    """A new, empty record of `node`, not saved yet."""
    addresses = {member.id: member.address for member in members}
    import hashlib  # loads OpenSSL

    digest = hashlib.sha256(json.dumps(sorted(addresses.items())).encode()).hexdigest()[:12]
    weight = 0 if node.weight is None or node.drained else node.weight
    return DrainRecord(_directory() / f"{node.id:x}-{digest}.json", node.id, addresses, {}, weight, time())


def find(node: Member, members: Iterable[Member]) -> DrainRecord | None:
    """The newest record of this node, from a cluster that shares at least half of its members with this one."""
    now = {(member.id, member.address) for member in members}
    found = [one for one in _records_of(node) if 2 * len(now & one.members.items()) >= len(one.members)]
    return max(found, key=lambda record: record.when, default=None)


def forget(node: Member) -> None:
    """Delete the records of the node with this id and address."""
    for record in _records_of(node):
        record.forget()


def marked(members: Sequence[Member]) -> list[Member]:
    """Mark members that this machine has recorded as drained, unless their role has changed since.

    A restarted node has lost the weight that marks it for other machines.
    """

    def is_drained(member: Member) -> bool:
        record = find(member, members)
        return record is not None and record.roles.get(member.id, (member.role, member.role))[1] == member.role

    return [member.changed(drained=True) if is_drained(member) else member for member in members]


@contextmanager
def one_at_a_time() -> Iterator[None]:
    """Allow only one drain at a time on this machine, if its file system supports locks."""
    with ExitStack() as stack:
        with suppress(OSError):
            _directory().mkdir(parents=True, exist_ok=True)
            descriptor = os.open(_directory(), os.O_RDONLY)
            stack.callback(os.close, descriptor)
            while True:
                try:
                    lock(descriptor)
                    break
                except BlockingIOError:
                    sleep(0.05)
        yield


def _records_of(node: Member) -> list[DrainRecord]:
    """The undamaged records of the node with this id and address."""
    records = map(_read, _directory().glob(f"{node.id:x}-*.json"))
    return [record for record in records if record is not None and record.members.get(node.id) == node.address]


def _read(path: Path) -> DrainRecord | None:
    try:
        facts = json.loads(small_files.read(path))
        members = {int(id): str(address) for id, address in facts["members"].items()}
        roles = {int(id): (int(before), int(after)) for id, (before, after) in facts["roles"].items()}
        weight, when = int(facts["weight"]), float(facts["when"])
        have_names = all(0 <= role < len(ROLE_NAMES) for both in roles.values() for role in both)
        if have_names and 0 <= weight < 1 << 64 and isfinite(when):
            return DrainRecord(path, int(facts["id"]), members, roles, weight, when)
    except (OSError, ValueError, KeyError, TypeError, AttributeError, OverflowError, RecursionError):
        pass
    return None  # somebody or the disk has damaged it


def _directory() -> Path:
    from pathlib import Path

    return Path(directories.state(), "drained")
