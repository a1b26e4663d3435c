"""Wait for the write lock on one connection, by retrying.

A server answers Busy at once, unless its application has set a busy timeout, as LXD from 6.7 on and Juju do. Then the
request waits in the node.

This is for code that works on a plain connection to the leader, such as a backup. A session has its own rules for
waiting, because it also follows the leader (see sessions/outcome.py).
"""

from collections.abc import Callable, Sequence
from functools import partial

from ...errors import Busy
from ...errors.classes import how_to_wait
from ...system.deadline import Deadline
from ..node.connection import Connection
from .releases import Releases, needs_lock_for_handover

_RETRY_PAUSE_SECONDS = 0.02  # seconds between two attempts
_SHORT_PAUSE_SECONDS = 0.001  # the same among writers, because a busy database is free only for moments


def when_unlocked[T](leader: Connection, request: Callable[[], T]) -> T:
    """Repeat a request while it raises Busy. Even a reader gets that while SQLite rebuilds the index of the WAL."""
    return _repeat(leader, request, leader.timeout, _RETRY_PAUSE_SECONDS)


def take_write_lock(leader: Connection, seconds: float, then: Sequence[str] = ()) -> None:
    """Begin a write transaction, and `then` run these statements in the same request.

    Raises DatabaseError; Busy if others have held the lock for all these `seconds`.
    """
    # Only the first statement of a request gets Busy. A later one would wait for another writer forever.
    script = ";\n".join(["BEGIN IMMEDIATE", *then])
    _repeat(leader, partial(leader.exec, script), seconds, _SHORT_PAUSE_SECONDS)


def write_when_unlocked[T](leader: Connection, write: Callable[[], T], seconds: float) -> T:
    """Repeat a single write for so long while it raises Busy."""
    return _repeat(leader, write, seconds, _SHORT_PAUSE_SECONDS)


def _repeat[T](leader: Connection, request: Callable[[], T], seconds: float, pause: float) -> T:
    deadline = Deadline(seconds)
    while True:
        try:
            return request()
        except Busy as error:
            if leader.closed or not deadline.pause(pause):
                raise _with_database(error, leader) from None


def _with_database(error: Busy, leader: Connection) -> Busy:
    """Name the database in the general advice of Busy. Subclasses have advice of their own."""
    if type(error) is not Busy or error.has_own_advice:
        return error
    return error.amended(advice=how_to_wait(leader.database))


def despite_lock(kind: Releases) -> list[str]:
    """The options that `transfer` needs if it is to end a transaction, whose lock it would otherwise wait for."""
    return ["--unsafe"] if needs_lock_for_handover(kind) else []
