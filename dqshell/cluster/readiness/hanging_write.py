"""Remember a test write whose commit hangs, because it keeps the write lock after our connection has ended.

Before `remove` takes the vote from a stopped voter, a test write checks that the others can commit (see
write_probe.py). If they cannot, the commit hangs, and `remove` is refused. A second `remove` finds the database locked.
A lock alone is no reason to refuse, since its usual cause is a long transaction. So the first `remove` leaves a note in
a file, which tells the second one that the lock belongs to a hanging commit:

    with noted_if_it_hangs(session):
        session.run("PRAGMA user_version = 0")
    ...
    PendingWrite.of(session).hangs()   # in a later run, which finds the database locked

A note holds only while the same node leads, and the database has not changed: the test write raises the change counter
in its header. A server without sqlite_dbpage cannot show that counter, so a note also expires.

So a hanging commit is recognized only if it is a test write that this user has made from this machine within a day. If
any other commit hangs, `remove` takes the lock for that of a long transaction, and goes on.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from time import time
from typing import Any

from ...driver import Session
from ...errors import Error, OutcomeUnknown, ProgrammingError
from ...system import directories, state_file
from ..planning.drain_records import digest

IF_IT_HANGS = "If writes hang, start each voter that is down, and check the disks of the other voters."

_VERSION = 1
_MAX_AGE_SECONDS = 24 * 3600.0
# The change counter is the four bytes at offset 24 of SQLite's header. `substr` counts from 1.
_CHANGE_COUNTER = "SELECT hex(substr(data, 25, 4)) FROM sqlite_dbpage WHERE pgno = 1"


@dataclass(frozen=True)
class PendingWrite:
    """A test write on the node `leader`.

    `path` is the file for its note. `counter` is the database's change counter before the write; "" if that cannot be
    read.
    """

    path: str
    leader: str
    counter: str

    @classmethod
    def of(cls, session: Session) -> PendingWrite:
        """The write that this session would make now. Raises DatabaseError."""
        counter = ""
        with suppress(ProgrammingError):
            counter = "".join(str(value) for (value,) in session.run(_CHANGE_COUNTER).fetchall())
        cluster = digest({member.id: member.address for member in session.members})
        database = str(session.database).encode("utf-8", "surrogateescape").hex()
        path = os.path.join(directories.cache(), "hanging", f"{cluster}-{database[:200]}.json")
        return cls(path, session.node or "", counter)

    def note(self) -> None:
        with suppress(Error):
            facts = {"version": _VERSION, "leader": self.leader, "counter": self.counter, "when": time()}
            state_file.save(self.path, facts)

    def forget(self) -> None:
        directories.remove(self.path)

    def hangs(self) -> bool:
        """Whether the same write was noted before, and nothing shows that it has ended."""
        try:
            return state_file.load(self.path, self._is_noted_in)
        except (OSError, state_file.DamagedState):
            return False

    def _is_noted_in(self, facts: dict[str, Any]) -> bool:
        is_same = (facts["version"], facts["leader"], facts["counter"]) == (_VERSION, self.leader, self.counter)
        return is_same and time() - float(facts["when"]) < _MAX_AGE_SECONDS


@contextmanager
def noted_if_it_hangs(session: Session) -> Iterator[None]:
    """The transaction for any test write. Raises as `Session.atomic` does."""
    write = None
    try:
        with session.atomic(write=True):
            write = PendingWrite.of(session)
            yield
    except OutcomeUnknown as error:
        if write is not None:
            write.note()
        # The usual advice is to transfer the leadership, and to look for the change.
        raise error.amended(advice=f"That was only a test write, which changes no row. {IF_IT_HANGS}") from None
    write.forget()
