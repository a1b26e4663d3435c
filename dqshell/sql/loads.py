"""Carry a load of rows, which is an import or a restore, through a failover.

It uses commit tokens, so that no row is lost or inserted twice if a COMMIT has no answer.
A commit token is a number that each transaction writes into a small table of ours, in the user's database. After a
failover, that number tells whether the last batch was applied (see driver/sessions/exactly_once/token.py), so the
load can repeat the batch or go on.

The user has not asked for that table. So the session's row is deleted afterwards. The table is dropped if it was
created for such a load, and no other session has a row in it.
"""

from collections.abc import Sequence
from contextlib import suppress

from ..driver import Session
from ..driver.node.crashes import with_one_more_leader
from ..driver.quirks.shrinking import keeping_copies_safe
from ..driver.sessions.exactly_once.token import CREATE_FOR_LOAD, TABLE, TABLE_EXISTS, TABLE_IS_OF_LOAD, end_session
from ..errors import Error, Interrupted, NodeUnreachable, NoLeader, Outcome
from ..errors.classes import Cancelled
from ..sqltext.statement import Statement
from ..wire.values import Value

_CLEANUP_STEP_SECONDS = 0.5  # seconds for each cleanup step after an interrupt


def ask(session: Session, sql: str | Statement, params: Sequence[Value] = ()) -> list[tuple[Value, ...]]:
    """All rows of one of our own queries. Outside a transaction, it is repeated if the leader is lost."""
    return with_one_more_leader(lambda: session.run(sql, params).fetchall())


def drop_if_empty(session: Session, table: str) -> bool:
    """Drop a table, whose name is SQL, unless it has rows. Returns whether it was dropped. Raises Error."""
    with session.atomic(write=True) as block:  # so that nobody else inserts rows before it is dropped
        if ask(session, f"SELECT 1 FROM {table} LIMIT 1"):
            block.discard()
            return False
        with session.atomic(write=True), keeping_copies_safe(session):
            session.run(f"DROP TABLE {table}")
    return True


class UsingTokens:
    """A context manager that turns commit tokens on for the session.

    Afterwards it turns them off and removes their table, unless an outcome is still unknown.
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        self._are_ours = False  # we have turned them on, not the user

    def __enter__(self) -> None:
        if not self._session.exactly_once:
            self._session.exactly_once = self._are_ours = True
            if self._session.tokens is not None:  # a read-only session has none
                self._session.tokens.create = CREATE_FOR_LOAD  # this CREATE marks the table as made for a load

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        is_unknown = isinstance(error, Error) and error.outcome is Outcome.UNKNOWN
        # Leave the tokens alone if they are the user's, if they may still be needed to settle an outcome, or if the
        # cluster cannot be reached.
        if not self._are_ours or is_unknown or isinstance(error, (NoLeader, NodeUnreachable)):
            return  # at worst, a row and its table remain, which `dqshell sessions` can remove
        if isinstance(error, Interrupted):  # a user who interrupts does not want to wait for a leader
            limits = self._session.limits
            limits.wait = limits.busy = limits.statement = _CLEANUP_STEP_SECONDS
        with suppress(Error, Cancelled):  # the progress of the import must still be reported
            self._session.connect()
            self._clean_up()

    def _clean_up(self) -> None:
        """Turn tokens off, delete the session's row, and drop the table if a load has created it and it is empty."""
        session, tokens = self._session, self._session.tokens
        if tokens is None or session.transaction.in_progress:
            return
        row = tokens.release()  # the id of the session's row; "" if it has none
        session.exactly_once = False
        if not row and not ask(session, TABLE_IS_OF_LOAD):
            return
        with session.atomic(write=True):  # which waits for other writers as long as each batch did
            if ask(session, TABLE_EXISTS):
                session.run(end_session(row))
            if ask(session, TABLE_IS_OF_LOAD):
                drop_if_empty(session, f"main.{TABLE}")  # if it has rows, another session uses it
