"""Keep the commit tokens of a session's writes, so that each is applied exactly once.

If the answer to a COMMIT is lost, the client cannot tell whether the transaction was applied. So with exactly_once,
each transaction also writes its number, the commit token, into the session's row of the table dqshell_sessions (see
token.py). wrapped_sending.py gets the tokens from this module, and sends:

    for a single INSERT    BEGIN IMMEDIATE; (write the token); INSERT ...; COMMIT
    for the user's COMMIT  (write the token); COMMIT

Until the answer arrives, the transaction is `in_doubt`. If none arrives, `settle` asks the next leader about the token
(see in_doubt.py). It does that by a "claim": a write that takes the token's number unless the transaction has taken it,
so that the transaction cannot be applied later. A "doubt" is the record of such a transaction.

Of a `CommitToken`, `advance` is the SQL that writes it, and `is_free` is a query that returns a row as long as the
session's row exists and the number is not taken. `_session` is the random id of that row, not a Session of the driver.
"""

import os
import socket
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial

from ....errors import Busy, DatabaseError, Error, NotApplied, OutcomeUnknown, ProgrammingError, TimedOut
from ....errors.classes import Cancelled
from ....sqltext.statement import ROLLBACK, Statement
from ....system.module_log import ModuleLog
from ....wire.values import Value
from ...node.connection import Connection, Unsent, roll_back
from ...quirks.write_lock import write_when_unlocked
from ...routing.link import Link
from ...routing.network import Listener
from ...routing.reply import ReplyTimeout, Result
from ..transaction import Transaction
from .in_doubt import Doubts
from .journal import Doubt, Journal
from .token import ADVANCE_FAILED_CODE, CREATE, TABLE, TABLE_EXISTS, CommitToken, Fate, begin_session, end_session

_log = ModuleLog(__name__)

_CLOSING_STATEMENT_SECONDS = 1.0  # seconds for a session's last statement, which delays the user's exit


class ExactlyOnce:
    """The commit tokens of one session on `database`.

    `consent` is called before the table is created, and raises Refused to prevent it. `journal` stores doubts that
    could not be settled. `in_doubt`: the transaction whose COMMIT is running or had no answer. `create`: the SQL that
    makes the table.
    """

    def __init__(
        self, database: str, link: Link, journal: Journal | None = None, consent: Callable[[str], object] | None = None
    ) -> None:
        self.in_doubt: Doubt | None = None
        self.create = CREATE
        self._database = database
        self._link = link
        link.cluster.same_cluster_only = True  # another cluster cannot settle the doubts of this one
        self._consent = consent
        self._doubts = Doubts(database, link, journal)
        self._session = ""  # the session's id, once its row exists
        self._number = 0
        self._result: Result | None = None  # the result of the transaction in doubt
        self._lacks_row_count = False  # whether its number of changed rows is lost if no answer arrives

    # While a statement runs.

    def next_token(self) -> str:
        """The SQL that writes the next token. Each call uses up a number."""
        self._number += 1
        return self._token.advance

    @property
    def _token(self) -> CommitToken:
        return CommitToken(self._session, self._number)

    def begin(self, connection: Connection) -> None:
        """Begin a transaction, and write the next token. Raises NotSent, Busy."""
        self._exec(connection, f"BEGIN IMMEDIATE; {self.next_token()}")

    def has_written_token(self, connection: Connection) -> bool:
        return not self._has_rows(connection, self._token.is_free)

    @contextmanager
    def committing(self, statement: Statement, result: Result | None = None) -> Iterator[None]:
        """Around the request with the COMMIT. `result`: the statement's result, if it is already known."""
        members = [(member.id, member.address) for member in self._link.members]
        self.in_doubt = Doubt(self._token, statement.sql, self._database, self._link.addresses, members)
        self._result = result
        self._lacks_row_count = result is None and statement.changes_rows
        _log.debug("committing with the token %r", self._token)
        try:
            yield
        except Error as error:
            if not isinstance(error, (OutcomeUnknown, TimedOut)):
                self.in_doubt = None
            raise
        self.in_doubt = None

    def prepare(self, connection: Connection, transaction: Transaction) -> None:
        """Create the table and the session's row if necessary. Raises NotSent, Busy, Refused.

        Normally this runs before the user's transaction begins. It runs inside it only if that transaction began before
        its database existed. If such a transaction is lost, so is the row, and a claim cannot tell its outcome.
        """
        if self._session:
            return
        if not transaction.is_open:  # a claim is final only when it is committed
            self.settle_earlier(connection)  # an earlier doubt may have been postponed because the server was busy
        session = os.urandom(16).hex()
        add_row = partial(self._exec, connection, *begin_session(session, _client()))
        self._ensure_table(connection)
        try:
            add_row()
        except ProgrammingError:  # another client's import or restore has just dropped the empty table
            self._ensure_table(connection)
            add_row()
        self._session = session
        self._number = 0

    def _ensure_table(self, connection: Connection) -> None:
        if not self._has_rows(connection, TABLE_EXISTS):
            if self._consent is not None:
                self._consent(
                    f"exactly_once must first create its own table {TABLE} in the database {self._database!r}"
                )
            _log.info("creating the table %s for commit tokens", TABLE)
            self._exec(connection, self.create)

    def check_row(self, connection: Connection, error: Error, transaction: Transaction) -> None:
        """Raise NotApplied if a token has failed with this error because the table or the session's row was removed or
        changed. That ends the user's transaction."""
        if connection.closed or not (isinstance(error, ProgrammingError) or error.code == ADVANCE_FAILED_CODE):
            return
        # A token that has succeeded has taken its number. So the row is checked only if the token itself has failed,
        # and otherwise just the table.
        if self._has_rows(connection, self._token.is_free if error.code == ADVANCE_FAILED_CODE else TABLE_EXISTS):
            return
        if transaction.is_open:
            connection.close()
        self._session = ""
        raise NotApplied(f"the session's row was removed or changed in {TABLE}", node=connection.address) from None

    def undo(self, connection: Connection) -> None:
        """End the transaction around a failed statement, if it is still open."""
        try:
            with Unsent(connection):
                roll_back(connection, ReplyTimeout(self._link))
        except DatabaseError:
            connection.close()

    def _has_rows(self, connection: Connection, sql: str) -> bool:
        with Unsent(connection):
            return list(connection.query(sql, reply_timeout=ReplyTimeout(self._link))) != []

    def _exec(self, connection: Connection, sql: str, params: Sequence[Value] = ()) -> None:
        with Unsent(connection):
            connection.exec(sql, params, reply_timeout=ReplyTimeout(self._link))

    # After a lost connection.

    def settle(self, verdict: DatabaseError, cause: str, connect: Callable[[], Connection]) -> Result | None:
        """Settle the transaction in doubt. Returns its result, or None if it was not applied and never will be.

        `connect` makes connections to the leader. `verdict` is the error that caused the doubt, and is raised if the
        outcome stays unknown. If the transaction was applied, the user gets a notice that begins with `cause`.
        """
        doubt = self.in_doubt
        assert doubt is not None
        try:
            fate = self._doubts.settle(doubt, connect)
        except Error as obstacle:
            raise self._still_in_doubt(verdict, obstacle) from None
        self.in_doubt = None
        if fate is Fate.UNTOLD:  # the outcome stays unknown for good
            self._session = ""
            raise verdict.amended(
                detail="the transaction cannot be settled any more, because the session's row was removed in the "
                "meantime"
            )
        if fate is Fate.NOT_APPLIED:
            return None
        count = ", but the number of changed rows is not known" if self._lacks_row_count else ""
        verb = Statement(doubt.statement).verb
        self._link.listener.notice(f"{cause}. dqshell has settled the in-doubt {verb}: it was applied{count}")
        return self._result or Result(self._link.address)

    def _still_in_doubt(self, verdict: DatabaseError, obstacle: Error) -> DatabaseError:
        """Keep the doubt for later, and return `verdict` with the `obstacle` that has prevented settling it.

        If the database is locked, `lost_locks` gives a better error where a lost connection of ours may hold the lock.
        """
        link = self._link
        advice = self.postpone() or verdict.advice
        if isinstance(obstacle, Busy):
            by_our_lock = link.network.lost_locks.explained(
                obstacle, link.address, link.database, link.members, link.kind
            )
            if by_our_lock is not None:
                obstacle = by_our_lock
                advice = f"{advice} {obstacle.advice}"
        return verdict.amended(
            detail=f"dqshell could not settle the transaction yet ({obstacle.message})", advice=advice
        )

    def postpone(self) -> str | None:
        """Stop waiting for the transaction in doubt. Returns advice for the user, or None if there is no doubt."""
        if self.in_doubt is None:
            return None
        _log.info("the transaction %r stays in doubt, and is kept for later", self.in_doubt.token)
        self._doubts.keep(self.in_doubt)
        self.in_doubt = None
        self._session = ""  # its row must not change before the doubt is settled
        return self._doubts.advice

    def settle_earlier(self, connection: Connection) -> None:
        """Settle earlier doubts on this new connection."""
        self._doubts.settle_earlier(connection, self.in_doubt)

    def release(self) -> str:
        """Stop using the session's row. Returns its id, for the caller to remove it; "" if there is none."""
        session, self._session = self._session, ""
        return session

    def end(self, connection: Connection, transaction: Transaction) -> None:
        """Roll back an open transaction and remove the session's row. Failures do not matter."""
        if session := self.release():
            limit = ReplyTimeout(
                self._link, min(_CLOSING_STATEMENT_SECONDS, self._link.limits.step), listener=Listener()
            )
            try:
                if transaction.is_open:
                    connection.exec(ROLLBACK, reply_timeout=limit)
                remove = partial(connection.exec, end_session(session), reply_timeout=limit)
                write_when_unlocked(connection, remove, _CLOSING_STATEMENT_SECONDS / 2)
            except DatabaseError, Cancelled, KeyboardInterrupt:  # all statements are finished and reported
                pass


def _client() -> str:
    """The client's name, for people who look at the table."""
    return f"{os.environ.get('USER', '?')}@{socket.gethostname()}:{os.getpid()}"
