"""Add transactions and commit tokens to a session's writes, so that each is applied exactly once.

If the answer to a COMMIT is lost, the client cannot tell whether the transaction was applied. So with exactly_once,
each transaction also writes its number, the commit token, into the session's row of the table dqshell_sessions (see
token.py). sending.py hands the statements that commit to this module, which sends:

    for a single INSERT    BEGIN IMMEDIATE; (write the token); INSERT ...; COMMIT
    for the user's COMMIT  (write the token); COMMIT

Until the answer arrives, the transaction is `in_doubt`. If none arrives, `settle` asks the next leader about the token
(see in_doubt.py). It does that by a "claim": a write that takes the token's number unless the transaction has taken it,
so that the transaction cannot be applied later. A "doubt" is the record of such a transaction.

Of a `CommitToken`, `advance` is the SQL that writes it, and `is_free` is a query that returns a row as long as the
session's row exists and the number is not taken. `_session` is the random id of that row, not a Session of the driver.
"""

import logging
import os
import socket
from collections.abc import Callable, Sequence
from functools import partial
from typing import Protocol

from ....errors import Busy, DatabaseError, Error, NotApplied, OutcomeUnknown, ProgrammingError, TimedOut
from ....errors.classes import Cancelled
from ....sqltext.pragmas import WRITING_PRAGMAS
from ....sqltext.statement import ROLLBACK, Statement
from ....sqltext.tokens import has_open_comment
from ....wire.values import Params, Value
from ...node.connection import Connection, Unsent
from ...quirks.write_lock import write_when_unlocked
from ...routing.link import Link
from ...routing.network import Listener
from ...routing.reply import ReplyTimeout, Result
from ..transaction import Transaction
from .in_doubt import Doubts
from .journal import Doubt, Journal
from .token import ADVANCE_FAILED_CODE, CREATE, TABLE, TABLE_EXISTS, CommitToken, Fate, begin_session, end_session

_log = logging.getLogger(__name__)


class Send(Protocol):
    """Sends the statement, with more SQL before it, and perhaps a COMMIT after it, in the same request."""

    def __call__(self, before: str = "", *, then_commit: bool = False) -> Result: ...


_NON_TRANSACTIONAL_VERBS = ("DETACH", "VACUUM")  # SQLite cannot run them inside a transaction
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

    def concerns(self, statement: Statement, transaction: Transaction) -> bool:
        """Whether the statement must be sent with `run`.

        That is a COMMIT of a transaction that may have written, and outside of a transaction any write. BEGIN and
        SAVEPOINT also count, so that the session gets its row before the transaction begins.
        """
        if transaction.is_open:
            return transaction.would_commit(statement) and transaction.may_have_written
        if statement.control:
            return statement.may_begin
        if statement.verb == "VACUUM":
            self._link.listener.notice("VACUUM cannot be part of a transaction: exactly_once does not cover it")
        if statement.pragma is not None:
            return not statement.reads and statement.pragma[0] in WRITING_PRAGMAS
        return not statement.reads and not statement.is_local and statement.verb not in _NON_TRANSACTIONAL_VERBS

    def run(
        self,
        connection: Connection,
        statement: Statement,
        params: Params,
        transaction: Transaction,
        send: Send,
        commit: Callable[[], None],
        goes_alone: bool,
    ) -> Result:
        """Send the statement, with the transaction and token that it needs.

        `goes_alone`: the statement needs a request of its own, so that its rows can be counted. `commit` sends a COMMIT
        by itself.

        After an error nothing was applied, unless the transaction is `in_doubt`.
        """
        self._prepare(connection, transaction)
        if transaction.is_open:
            return self._commit_open(connection, statement, send)
        if statement.control:
            return send()
        try:
            return self._send_wrapped(connection, statement, params, send, commit, goes_alone)
        except Error as error:
            if self.in_doubt is None:
                self._undo(connection)
                if self._has_no_row(error, connection):
                    raise self._without_row(connection) from None
            raise

    def _send_wrapped(
        self,
        connection: Connection,
        statement: Statement,
        params: Params,
        send: Send,
        commit: Callable[[], None],
        goes_alone: bool,
    ) -> Result:
        """Run the statement in its own transaction. The token comes first, so that changes() reports the statement.

        BEGIN, the token, the statement and COMMIT share as few requests as possible. If one statement of a request
        fails, those after it are not run. The parameters of a request go to its first statement, so a statement with
        parameters must begin a new request. An unclosed comment would swallow a COMMIT that follows it.
        """
        if not (goes_alone or statement.yields_rows or has_open_comment(statement.sql)):
            try:
                if not params:
                    return self._commit(statement, partial(send, f"{self._begin()}; ", then_commit=True))
                self._exec(connection, self._begin())
                return self._commit(statement, partial(send, then_commit=True))
            except ProgrammingError:  # run the statement alone, to get an error message without our additions
                self._undo(connection)
        self._exec(connection, self._begin())
        result = send()  # reads all rows, because nothing may be shown before it is applied

        def committed() -> Result:
            commit()
            return result

        return self._commit(statement, committed, result)

    def _begin(self) -> str:
        """The SQL that begins a transaction and writes the next token. Each call uses up a number."""
        return f"BEGIN IMMEDIATE; {self._next().advance}"

    def _commit_open(self, connection: Connection, statement: Statement, send: Send) -> Result:
        """Commit the user's transaction with a token. A failure of the token ends the transaction.

        Busy is an exception. If writing the token gets Busy, another client has the write lock. So this transaction has
        written nothing, and is committed without a token. But if the token's number is taken, the token was written,
        and the Busy has come from the COMMIT. Then it is raised.
        """
        try:
            return self._commit(statement, partial(send, f"{self._next().advance}; "), Result(connection.address))
        except Busy:
            if not self._has_rows(connection, CommitToken(self._session, self._number).is_free):
                raise
            return send()
        except DatabaseError as error:
            if self.in_doubt is None and self._has_no_row(error, connection):
                connection.close()
                raise self._without_row(connection) from None
            raise

    def _commit(self, statement: Statement, send: Callable[[], Result], result: Result | None = None) -> Result:
        """Send a COMMIT. `result`: the statement's result, if it is already known."""
        members = [(member.id, member.address) for member in self._link.members]
        token = CommitToken(self._session, self._number)
        self.in_doubt = Doubt(token, statement.sql, self._database, self._link.addresses, members)
        self._result = result
        self._lacks_row_count = result is None and statement.changes_rows
        _log.debug("committing with the token %r", token)
        try:
            answer = send()
        except Error as error:
            if not isinstance(error, (OutcomeUnknown, TimedOut)):
                self.in_doubt = None
            raise
        self.in_doubt = None
        return answer

    def _prepare(self, connection: Connection, transaction: Transaction) -> None:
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

    def _next(self) -> CommitToken:
        self._number += 1
        return CommitToken(self._session, self._number)

    def _has_no_row(self, error: Error, connection: Connection) -> bool:
        """Whether a token failed because the table or the session's row was removed or changed."""
        if connection.closed or not (isinstance(error, ProgrammingError) or error.code == ADVANCE_FAILED_CODE):
            return False
        # A token that has succeeded has taken its number. So the row is checked only if the token itself has failed,
        # and otherwise just the table.
        is_there = (
            CommitToken(self._session, self._number).is_free if error.code == ADVANCE_FAILED_CODE else TABLE_EXISTS
        )
        return not self._has_rows(connection, is_there)

    def _without_row(self, connection: Connection) -> NotApplied:
        self._session = ""
        return NotApplied(f"the session's row was removed or changed in {TABLE}", node=connection.address)

    def _undo(self, connection: Connection) -> None:
        """End the transaction around a failed statement, if it is still open."""
        if connection.closed:
            return
        try:
            self._exec(connection, ROLLBACK)
        except ProgrammingError:
            pass  # it is not open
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
