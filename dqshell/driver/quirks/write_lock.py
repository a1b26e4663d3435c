"""Wait for the write lock on one connection, by retrying.

A server answers Busy at once, unless its application has set a busy timeout, as LXD from 6.7 on and Juju do. Then the
request waits in the node.

This is for code that works on a plain connection to the leader, such as a backup. A session has its own rules for
waiting, because it also follows the leader (see sessions/outcome.py).
"""

from collections.abc import Callable, Sequence
from functools import partial

from ...errors import Busy
from ...errors.classes import NOT_WHILE_IT_RUNS, how_to_wait
from ...shell_command import shell_command
from ...system.deadline import Deadline
from ...wire.messages import ServerInfo
from ..node.advice import is_only_voter
from ..node.connection import Connection
from .releases import HANGS_ON_CUT_RESULTS, KEEPS_TRANSACTIONS, WAITS_FOR_STATEMENTS, Releases, needs_lock_for_handover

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
                raise _for_this_release(error, leader) from None


def _for_this_release(error: Busy, leader: Connection) -> Busy:
    """Replace the general advice of Busy, which covers all releases, with the advice for this leader's release.

    The error stays as it is if it is of a subclass, if it has advice of its own, or if the release is not known.
    """
    if type(error) is not Busy or error.has_own_advice or not isinstance(leader.release, Releases):
        return error
    return error.amended(advice=how_to_get_the_lock(leader.address, (), leader.release))


def despite_lock(kind: Releases) -> list[str]:
    """The options that `transfer` needs if it is to end a transaction, whose lock it would otherwise wait for."""
    return ["--unsafe"] if needs_lock_for_handover(kind) else []


def how_to_get_the_lock(leader: str, members: Sequence[ServerInfo], kind: Releases) -> str:
    """The advice for Busy on a leader of this `kind`. `members` is empty if they are not known."""
    if is_only_voter(members) or kind.may(KEEPS_TRANSACTIONS):
        return f"{how_to_wait()} If the transaction never ends, because its client is gone, restart {leader}."
    afterwards = f", and restart {leader} afterwards" if kind.may(HANGS_ON_CUT_RESULTS) else ""
    transfer = f"{afterwards}:\n  {shell_command('dqshell', 'transfer', *despite_lock(kind))}"
    if not members:
        transfer += f"\nIf there is no other voter, only restart {leader}."
    if_gone = "If the transaction never ends, because its client is gone,"
    if kind.may(WAITS_FOR_STATEMENTS):
        return (
            f"{how_to_wait()}\n{if_gone} you can end it by moving the leadership. {NOT_WHILE_IT_RUNS}. Such a "
            "statement goes on without its client, and keeps a CPU of the node busy.\n"
            f"If no statement is running, run this command{transfer}"
        )
    return f"{how_to_wait()} {if_gone} end the transaction with this handover{transfer}"
