"""Wait for the write lock on one connection, by retrying. A server does not wait for it, but answers Busy at once.

This is for code that works on a plain connection to the leader, such as a backup. A session has its own rules for
waiting, because it also follows the leader (see sessions/outcome.py).
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import TypeVar

from ...errors import Busy
from ...system.deadline import Deadline
from ..node.connection import Connection

_T = TypeVar("_T")

_RETRY_PAUSE_SECONDS = 0.02  # seconds between two attempts
_SHORT_PAUSE_SECONDS = 0.001  # the same among writers, because a busy database is free only for moments


def when_unlocked(leader: Connection, request: Callable[[], _T]) -> _T:
    """Repeat a request while it raises Busy. Even a reader gets that while SQLite rebuilds the index of the WAL."""
    return _repeat(leader, request, leader.timeout, _RETRY_PAUSE_SECONDS)


def take_write_lock(leader: Connection, seconds: float, then: Sequence[str] = ()) -> None:
    """Begin a write transaction, and `then` run these statements in the same request.

    Raises DatabaseError; Busy if others have held the lock for all these `seconds`.
    """
    # Only the first statement of a request gets Busy. A later one would wait for another writer forever.
    script = ";\n".join(["BEGIN IMMEDIATE", *then])
    _repeat(leader, partial(leader.exec, script), seconds, _SHORT_PAUSE_SECONDS)


def write_when_unlocked(leader: Connection, write: Callable[[], object], seconds: float) -> None:
    """Repeat a single write for so long while it raises Busy."""
    _repeat(leader, write, seconds, _SHORT_PAUSE_SECONDS)


def _repeat(leader: Connection, request: Callable[[], _T], seconds: float, pause: float) -> _T:
    deadline = Deadline(seconds)
    while True:
        try:
            return request()
        except Busy:
            if leader.closed or not deadline.pause(pause):
                raise
