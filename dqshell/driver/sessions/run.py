"""Run one statement, from the call until its outcome is settled.

Every statement has exactly one outcome. A statement that may have been applied is never sent again. One that certainly
was not is run on the next leader, but only if the cluster caused the failure.

    result              return a Result, or raise an Error whose `outcome` says what became of the statement
      _on_a_leader      try one leader after another, as long as nothing was applied for certain
        _prepare        check the statement, and ask the server what must be known before
        _attempt        use this connection, and add the transaction or token that the statement needs
          _send         send one request, and read its answer
      _settle, ...      decide what an error means, and update the session's state
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from enum import Enum
from functools import partial
from time import monotonic
from typing import TYPE_CHECKING

from ...errors import (
    Abandoned,
    Busy,
    BusySnapshot,
    ConnectionDropped,
    ConnectionLost,
    DatabaseError,
    Error,
    IntegrityError,
    NoAnswer,
    NotApplied,
    NotSupportedError,
    OperationalError,
    Outcome,
    ProgrammingError,
    ReadCutOff,
    RowsExpected,
    RowsYielded,
    TimedOut,
    TransactionLost,
    interrupted,
    interrupted_behind,
    unforeseen,
)
from ...sqltext.statement import BEGIN, COMMIT, ROLLBACK, SAVEPOINT, Statement
from ...sqltext.tokens import terminated
from ...system.interrupts import MOMENT, look, sleep
from ...wire import messages
from ...wire.rows import Page, Rows
from ...wire.values import MAX_PARAMS, Encoded, ManyParams, Params, Value
from ..node.connection import Connection, Unsent
from ..node.crashes import may_ask_another, suspected
from ..node.cut_results import safe_to_send_ahead
from ..node.exchange import Patience
from ..node.signals import is_from_handler, with_outcome
from ..quirks import partial_effects
from ..quirks.many_parameters import with_values
from ..quirks.refusals import check_statement, holds_anyway, spills
from ..quirks.releases import COUNTS_IN_A_BYTE, HANGS_ON_CUT_RESULTS, KEEPS_LOCK_AFTER_FAIL
from ..routing.reply import ReplyTimeout, Result
from .autocommit import delete_database, in_own_transaction
from .background import Keeper
from .binding import bound
from .creation import Creation
from .outcome import judge, may_run_again
from .state import GIVEN_UP, State
from .transaction import RUN_AGAIN

if TYPE_CHECKING:
    from .exactly_once.writes import ExactlyOnce


_OPENERS = (BEGIN, SAVEPOINT)
_CHANGES_SCHEMA = ("ALTER", "CREATE", "DROP", "REINDEX")

# The answer of servers from 1.18.2 on to a query that could not begin, as RETURNING and EXPLAIN of a write cannot while
# another one writes (gateway.c, handle_query_sql_done_cb). We never send a second statement that it could mean.
_NOT_BEGUN = "nonempty statement tail"


class Phase(Enum):
    """How far a statement is."""

    UNSENT = "nothing of it was sent, or its outcome is settled"
    HARMLESS = "the server has it, and it makes nothing permanent"
    COMMITTING = "the server has it, and may make its changes permanent"


class BulkWork:
    """Replaces the parameters of a statement to do more work than one statement. Only inside a transaction.

    It does not report what it changes, or what remains after a failure. The caller must roll that back.
    """

    def send(self, connection: Connection, statement: Statement, reply_timeout: Callable[[], Patience]) -> None:
        """Do the work, with a new timeout for each answer. Raises as Connection.exec does."""
        raise NotImplementedError


class Run:
    """One run of `statement` on the session with this `state`. For the other arguments, see Session.run.

    `once` has the tokens of writes that must be applied exactly once; it is None if that is off.
    `_phase` tells what an interrupt does to the statement.
    """

    def __init__(
        self,
        state: State,
        keeper: Keeper,
        creation: Creation,
        once: ExactlyOnce | None,
        statement: Statement,
        behind: Sequence[Statement] = (),
        is_repeated: bool = False,
        meanwhile: Callable[[], bool] | None = None,
    ) -> None:
        self._state = state
        self._keeper = keeper
        self._creation = creation
        self._once = once
        self._statement = statement
        self._behind: Sequence[str] = [each.sql for each in behind] if behind else ()
        self._is_repeated = is_repeated
        self._meanwhile = meanwhile
        self._phase = Phase.UNSENT
        self._requests = 0  # sent on this connection before the statement
        self._begun = monotonic()
        self._had_only_read = state.transaction.only_reads
        self._notice = ""  # for after the statement has succeeded

    def result(self, params: Params | Mapping[str, Value] | BulkWork) -> Result:
        """Return the result. Raises an Error whose `outcome` says what became of the statement."""
        state, statement = self._state, self._statement
        result = None
        try:
            try:
                connection = state.link.connection
                if connection is not None and not params and connection.has_sent(statement.sql):
                    result = self._on_a_leader((), was_sent=True)
                else:
                    if not isinstance(params, BulkWork):
                        params = bound(statement.sql, params)
                    state.check()
                    if (state.transaction.unbegun or state.transaction.undone) and statement.control in _OPENERS:
                        state.transaction.ended(connected=state.link.is_open)
                    result = self._on_a_leader(params)
                state.counters.succeeded(statement, result)
                if not (statement.reads or state.transaction.is_open) and state.link.connection is not None:
                    state.commits.finish(state.link.connection)
                if not statement.reads and (state.temporary.are_there or statement.makes_temporary):
                    state.temporary.ran(statement, state.link.connection, state.transaction.is_open)
                return result
            except Error as error:
                error.statement = statement.sql
                state.counters.failed(error)
                if statement.makes_temporary and (not error.survives or isinstance(error, TimedOut)):
                    state.temporary.failed(statement)
                if not isinstance(error, ProgrammingError):
                    self._did_not_begin(error)
                raise
            except Exception as error:
                # An OSError may come from a listener that writes to a file or a terminal.
                is_of_output = isinstance(error, OSError) and self._phase is not Phase.COMMITTING
                is_harmless = self._phase is Phase.UNSENT and not isinstance(error, MemoryError)
                if is_of_output or is_harmless or is_from_handler(error):
                    raise
                verdict = self._unexpected_end(error)
                self._did_not_begin(verdict)
                raise verdict from error
            finally:
                state.link.listener.waiting("")
        except BaseException as error:
            if not is_from_handler(error):
                raise
            if result is not None and statement.lasts and not state.transaction.is_open:
                raise with_outcome(error, interrupted_behind(statement.sql)) from None
            verdict = self._interrupted(self._phase)
            self._did_not_begin(verdict)
            raise with_outcome(error, verdict) from None
        finally:
            self._phase = Phase.UNSENT

    def _did_not_begin(self, error: Error) -> None:
        """If a BEGIN failed, stop the statements after it, which were meant for its transaction."""
        if self._statement.control in _OPENERS:
            self._state.transaction.did_not_begin(error.message)

    def _on_a_leader(self, params: Params | BulkWork, was_sent: bool = False) -> Result:
        """`was_sent`: the statement is a query that was sent along with another one. It was prepared then, and nothing
        else was run since, so only its answer is read."""
        state, statement, limits = self._state, self._statement, self._state.link.limits
        begun = monotonic()
        pause = 0.005
        asked_another = repeated = False
        then = ""
        while True:
            look()
            if not was_sent:
                if state.transaction.is_lost:
                    return self._in_lost_transaction()
                state.temporary.check(statement)
            connection = state.ready(then, is_for_reading=statement.reads)
            if state.link.strangers and statement.writes:
                state.link.check_strangers()
            try:
                self._phase = Phase.UNSENT
                if was_sent:
                    self._phase, self._requests = Phase.HARMLESS, connection.requests
                    return self._query(connection, (), ReplyTimeout(state.link), is_confirmed=False)
                if params and not isinstance(params, (BulkWork, Encoded)) and len(params) > MAX_PARAMS:
                    params = self._with_many(connection, params)
                done = self._prepare(connection, params) or self._attempt(connection, params)
                if self._notice:
                    state.link.listener.notice(self._notice)
                return done
            except DatabaseError as error:
                was_sent = False
                if self._once is not None and self._once.in_doubt is not None:
                    if result := self._resolve(self._once, error, repeated):
                        return result
                    repeated, self._phase = True, Phase.UNSENT
                    continue
                if isinstance(error, Busy):
                    again = not isinstance(error, BusySnapshot) and monotonic() - begun + pause < limits.busy
                else:
                    again = may_run_again(error, statement, state.transaction, self._commits) and not (
                        asked_another and isinstance(error, NoAnswer)
                    )
                    again = again and (isinstance(error, ConnectionDropped) or monotonic() - begun < limits.wait)
                    asked_another = asked_another or isinstance(error, NoAnswer)
                if not again:
                    verdict = self._settle(error, is_taken_back=isinstance(params, BulkWork))
                    if statement.control == ROLLBACK and isinstance(verdict, TransactionLost):
                        return self._in_lost_transaction()  # it had already ended
                    raise verdict from None
                self._phase = Phase.UNSENT
                if isinstance(error, Busy):
                    state.link.listener.waiting(f"{error.message}: waiting for the other writer")
                state.link.listener.detail(f"{error.node}: {error.message}; trying again")
                state.drop_if_closed(error)
                then = "; the statement was not applied, and is run there"
            sleep(pause)
            pause = min(pause * 2, 0.1)

    @property
    def _commits(self) -> bool:
        return self._phase is Phase.COMMITTING

    def _with_many(self, connection: Connection, params: Sequence[Value]) -> Params:
        """Encode more parameters than a byte counts, or write them into the statement for a server that needs it."""
        if not self._state.link.kind.may(COUNTS_IN_A_BYTE):
            return ManyParams(params)
        sql, limit = self._statement.sql, ReplyTimeout(self._state.link)
        with Unsent(connection):
            if self._state.link.is_bare:
                sql = with_values(sql, params, None)
            else:
                connection.finalize(connection.prepare(sql, limit))
                sql = with_values(sql, params, lambda query: connection.query(query, reply_timeout=limit).fetchall())
        self._statement = Statement(sql)
        self._is_repeated = False
        return ()

    def _prepare(self, connection: Connection, params: Params | BulkWork) -> Result | None:
        """Make sure that the server survives the statement, and that we understand its answer. Returns a result if
        nothing must be sent."""
        state, statement, kind = self._state, self._statement, self._state.link.kind
        if self._behind and kind.may(HANGS_ON_CUT_RESULTS):
            self._behind = safe_to_send_ahead(self._behind, state.transaction.is_open)
        with Unsent(connection):
            self._keeper.idle.resume(connection, statement)
            if statement.writes:
                state.commits.check_node(connection)
            if not state.unsafe:
                check_statement(statement, kind)
            if statement.pragma is not None:
                state.foreign_keys.check_pragma(connection, *statement.pragma, state.transaction.is_open)
            is_settled = self._creation.is_settled and not state.link.is_bare
            try:
                if not is_settled and (done := self._creation.check(connection, statement)):
                    return done
                if not state.unsafe and spills(statement, kind):
                    connection.exec("PRAGMA temp_store=MEMORY")
                self._behind = state.declared.prepare(connection, statement, self._behind, state.transaction.is_open)
                self._behind = state.counters.prepare(connection, statement, self._behind)
                if not statement.reads:
                    values = () if isinstance(params, BulkWork) else params
                    following = (each.text for each in self._creation.behind)
                    is_open = state.transaction.is_open
                    self._notice = state.foreign_keys.prepare(connection, statement, values, is_open, following)
            except ConnectionLost as error:
                if may_ask_another(error):
                    raise
                raise suspected("a request that prepares the statement", error) from None
        return None

    def _attempt(self, connection: Connection, params: Params | BulkWork) -> Result:
        state, statement, transaction = self._state, self._statement, self._state.transaction
        # What cannot commit may arrive late. The end of the connection then follows it, and releases the lock.
        connection.discard_at_end(not transaction.is_open or transaction.would_commit(statement))
        if isinstance(params, BulkWork):
            assert transaction.is_open
            return self._send(connection, params, Phase.HARMLESS)
        # An open transaction that has written nothing leaves nothing in doubt.
        commits = transaction.would_commit(statement) and (not transaction.is_open or transaction.may_have_written)
        send = partial(self._send, connection, params, Phase.COMMITTING if commits else Phase.HARMLESS)
        commit = partial(state.commits.commit_open, connection)
        if statement.deletes_database:
            result = delete_database(connection, send)
            state.drop("the database was deleted", quietly=True)  # the node keeps it as long as a connection is open
            return result
        if self._once is not None and self._once.concerns(statement, transaction):
            state.counters.before_token(statement)
            self._phase = Phase.HARMLESS  # `once` knows by itself that a COMMIT is in doubt
            send = partial(self._send, connection, params, Phase.HARMLESS)
            return self._once.run(connection, statement, params, transaction, send, commit)
        locks_up = not state.unsafe and state.link.kind.may(KEEPS_LOCK_AFTER_FAIL)
        may_be_large = statement.verb in _CHANGES_SCHEMA and statement.lasts and state.commits.are_dangerous
        if not transaction.is_open and ((statement.changes_rows and locks_up) or may_be_large):
            return in_own_transaction(connection, statement, send, commit)
        if statement.verb == "VACUUM":
            return state.commits.vacuum(connection, send)
        try:
            return send()
        except NotSupportedError:
            if statement.pragma is None or not holds_anyway(statement):
                raise
            result = Result(connection.address)
            if statement.yields_rows:
                result.columns, result.pages = [statement.pragma[0]], iter([[statement.pragma[1:]]])
            return result

    def _send(
        self,
        connection: Connection,
        params: Params | BulkWork,
        phase: Phase,
        before: str = "",
        then_commit: bool = False,
    ) -> Result:
        """Send the statement in one request, with the SQL `before` it, and perhaps a COMMIT after it."""
        state, statement = self._state, self._statement
        is_confirmed = statement.reads and state.confirm_leader(self._begun)
        limit = ReplyTimeout(state.link, moment=MOMENT if state.transaction.would_commit(statement) else 0.0)
        self._phase, self._requests = phase, connection.requests
        state.transaction.sent(statement)
        if statement.returning or (self._once is not None and statement.lasts and not before):
            state.transaction.may_hold_lock = True  # a transaction was begun for it
        if isinstance(params, BulkWork):
            params.send(connection, statement, partial(ReplyTimeout, state.link))
            return Result(connection.address)
        if statement.yields_rows:
            result = self._query(connection, params, limit, is_confirmed)
        else:
            answer = self._execute(connection, params, limit, before, then_commit)
            state.transaction.succeeded(statement)
            if not state.has_written and statement.writes:
                state.wrote(connection)
            result = Result(connection.address)
            if statement.changes_rows:
                result.rows_affected, result.last_insert_id = answer.rows_affected, answer.last_insert_id
                state.commits.count(answer.rows_affected)
        if statement.is_local and statement.pragma is not None:
            state.link.keep(statement, statement.pragma[0], state.transaction.is_open)
        return result

    def _execute(
        self, connection: Connection, params: Params, limit: ReplyTimeout, before: str, then_commit: bool
    ) -> messages.Result:
        """Send a statement that returns no rows."""
        statement, transaction, commits = self._statement, self._state.transaction, self._state.commits
        execute = partial(connection.exec, meanwhile=self._meanwhile, reply_timeout=limit)
        if then_commit:
            first = before + terminated(statement.sql)
            if statement.deletes_database:  # nothing may read the database after that
                return execute(first + COMMIT, params)
            return commits.commit(connection, execute, first, COMMIT, params)
        if transaction.is_open and transaction.may_have_written and transaction.would_commit(statement):
            return commits.commit(connection, execute, before, statement.sql, params)
        if self._is_repeated and not before:
            return connection.exec_again(statement.sql, params, self._meanwhile, limit)
        return execute(before + statement.sql, params)

    def _query(self, connection: Connection, params: Params, limit: ReplyTimeout, is_confirmed: bool) -> Result:
        """Send a statement that returns rows, unless that was done in advance, and read the first ones."""
        state, statement = self._state, self._statement
        result = Result(connection.address)
        limit.has_rows = True
        try:
            rows = state.declared.query(connection, statement, params, self._behind, limit)
        except RowsExpected:  # a PRAGMA that the server does not know, or that returns nothing
            connection.exec(statement.sql, params, reply_timeout=limit)
            return result
        except RowsYielded:  # 1.18 answers like this; WAL is the only mode, and setting it changes nothing
            if statement.pragma is None or statement.pragma[0] != "journal_mode" or statement.verb != "PRAGMA":
                raise
            result.columns, result.pages = ["journal_mode"], iter([[("wal",)]])
            return result
        except ProgrammingError as error:
            if error.message != _NOT_BEGUN:
                raise
            raise Busy("database is locked", code=5, node=error.node) from None
        state.has_read(is_confirmed, connection.last_used - limit.begun)
        result.columns = rows.columns
        if rows.complete:
            result.pages = iter(rows)  # all rows are here
            return result
        state.rows = rows
        # A statement that may write is applied only when its last row has arrived.
        result.pages = self._keeper.between(self._pages(rows)) if statement.reads else iter(list(rows))
        result._rows = rows
        result._close = partial(self._give_up, rows)
        return result

    def _give_up(self, rows: Rows) -> None:
        with self._keeper:
            self._state.give_up(rows)

    def _pages(self, rows: Rows) -> Iterator[Page]:
        """Yield the pages of a result after `result` has returned."""
        state, sql = self._state, self._statement.sql
        try:
            yield from rows
        except DatabaseError as error:
            if rows is not state.rows:  # another statement was run in the meantime, and discarded these rows
                raise ReadCutOff(GIVEN_UP, node=error.node, statement=sql) from None
            state.rows = None  # the result has ended, so nothing is left to discard
            verdict = self._settle(error)
            verdict.statement = sql
            verdict.message += "; the result is incomplete"
            raise verdict from None
        except BaseException as error:
            if isinstance(error, GeneratorExit) or not is_from_handler(error):
                raise
            raise with_outcome(error, self._interrupted(Phase.HARMLESS)) from None
        finally:
            state.link.listener.waiting("")

    # Outcomes.

    def _settle(self, error: DatabaseError, is_taken_back: bool = False) -> DatabaseError:
        """Decide the outcome of a statement that failed for good, and update the session's state.

        `is_taken_back`: the caller rolls back whatever remains.
        """
        state, statement = self._state, self._statement
        verdict = judge(error, statement, state.transaction, self._commits)
        ends = state.transaction.would_commit(statement)
        was_open = state.transaction.is_open
        state.drop_if_closed(error)
        if isinstance(verdict, Busy) and not is_taken_back:
            state.transaction.only_reads = self._had_only_read  # the statement did not get the lock
        if type(verdict) is Busy:
            state.link.network.lost_locks.explain(verdict, state.link.address, state.link.database)
        if state.link.connection is not None and not was_open:
            state.commits.finish(state.link.connection)  # rows that stay after FAIL were committed
        if was_open and state.link.connection is not None and not state.link.is_bare:
            # After COMMIT or OR ROLLBACK, nothing more is meant for the transaction. A full disk comes as a surprise.
            is_expected = ends or isinstance(verdict, IntegrityError)
            self._check_still_open(state.link.connection, "" if is_expected else verdict.message, quietly=is_taken_back)
        elif was_open and ends:
            state.transaction.ended(connected=False)
        may_stay = state.transaction.is_open if was_open else self._once is None
        if may_stay and isinstance(verdict, IntegrityError) and statement.changes_rows and not is_taken_back:
            partial_effects.tell(verdict, statement, state.ready(), was_open)
            state.drop_if_closed(error)
        return verdict

    def _resolve(self, once: ExactlyOnce, error: DatabaseError, repeated: bool) -> Result | None:
        """Settle a COMMIT with a token that had no answer. Returns None if it was not applied and can be run again.

        Raises an error if it cannot. The outcome is unknown only if no leader could be asked in time.
        """
        state = self._state
        self._phase = Phase.COMMITTING
        verdict = judge(error, self._statement, state.transaction, True)
        was_open = state.transaction.is_open
        state.drop(f"{error.node}: {error.message}")
        if was_open:
            state.transaction.ended(connected=False)
        result = once.settle(verdict, lambda: state.ready("; what became of the statement is being settled"))
        if result is not None:
            return result
        said = f"{error.message}; it was in doubt, and was settled: "
        if was_open:
            said += "the transaction was not applied, and never will be"
            raise TransactionLost(said, code=error.code, node=error.node, advice=RUN_AGAIN)
        if repeated:
            raise NotApplied(f"{said}it was not applied, twice", code=error.code, node=error.node)
        state.link.listener.notice(
            f"{self._statement.verb} was in doubt, and was settled: it was not applied, and is run again"
        )
        return None

    def _check_still_open(self, connection: Connection, surprise: str, quietly: bool) -> None:
        """Check whether an error has ended the transaction. After a `surprise`, run nothing that was meant for it."""
        try:
            if partial_effects.is_open(connection):
                return
        except DatabaseError as error:
            self._state.drop(f"{connection.address}: {error.message}")
        else:
            if surprise:
                self._state.transaction.was_undone(surprise)
            else:
                self._state.transaction.ended()
            if not quietly:
                self._state.link.listener.notice("the error ended the transaction; all of it was rolled back")

    def _in_lost_transaction(self) -> Result:
        state, control = self._state, self._statement.control
        refusal = state.transaction.refusal(self._statement, state.link.lost)
        state.link.is_told = control != ROLLBACK
        if control in (ROLLBACK, COMMIT):
            state.transaction.ended(connected=state.link.is_open)
        if control == ROLLBACK:
            return Result(state.link.address)
        raise refusal

    def if_abandoned(self) -> Error:
        """The outcome if nobody waits for the answer any longer."""
        if self._commits or (self._once is not None and self._once.in_doubt is not None):
            return Abandoned("interrupted while waiting for the answer", node=self._state.link.address)
        return interrupted("")

    def _interrupted(self, phase: Phase) -> Error:
        """The outcome after Ctrl-C in this phase."""
        state, sql = self._state, self._statement.sql
        node = state.link.address
        advice = self._once.postpone() if self._once is not None else None
        if advice is not None:
            phase = Phase.COMMITTING
        if phase is not Phase.UNSENT or not state.link.is_open:
            state.drop("interrupted", quietly=True)
        if phase is Phase.COMMITTING:
            if state.transaction.is_lost:
                state.transaction.ended(connected=False)
            return Abandoned("interrupted while waiting for the answer", node=node, statement=sql, advice=advice)
        return interrupted(state.transaction.loss, node=node, statement=sql, runs=self._phase is not Phase.UNSENT)

    def _unexpected_end(self, error: Exception) -> Error:
        """The outcome after an unexpected exception, for example an answer that does not fit into memory."""
        connection = self._state.link.connection
        was_sent = connection is None or connection.requests > self._requests
        verdict = self._interrupted(self._phase if was_sent else Phase.UNSENT)
        what = unforeseen(error).message
        if verdict.outcome is Outcome.UNKNOWN:
            verdict.message = f"{what}, while the answer was awaited"
            return verdict
        transaction = self._state.transaction
        loss = f"; {transaction.loss}" if transaction.is_lost else ""
        return OperationalError(what + loss, node=verdict.node, statement=verdict.statement, advice=verdict.advice)
