"""Run one statement, from the call until its outcome is settled.

Every statement has exactly one outcome. A statement that may have been applied is never sent again. One that certainly
was not is run on the next leader, but only if the cluster caused the failure.

    Run (this module)     tries one leader after another
      preparing.py        begins each attempt, with the refusals and the questions that must precede the statement
      send_plan.py        has the rules for how the statement is sent
      wrapped_sending.py  sends the transaction or the commit token that the plan puts around it
      sending.py          sends the statement, and knows at each moment how far it has come
      outcome.py          has the rules for a failure: what an error means, and whether another attempt is safe
      retry_rule.py       forbids another attempt if the statement may have stopped its node
      settling.py         applies the rules after the last attempt, and brings the session's state up to date

For example, if an INSERT is refused because its node has lost the leadership, it is sent to the next leader. If the
connection breaks after it was sent, the caller gets OutcomeUnknown. `Session.run` makes one `Run` for each statement.

A "verdict" is the final error, which has the outcome. An exception is "from the program" if it belongs to the program
that uses the driver, such as KeyboardInterrupt. It keeps its class, and gets the verdict attached. A commit "token" is
a row that a transaction writes, so that we can find out later whether it was applied (see exactly_once/).
"""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import partial

from ...errors import Busy, DatabaseError, Error, NoLeader, NotApplied, ProgrammingError, TimedOut, TransactionLost
from ...errors.classes import ReadCutOff, interrupted_behind
from ...errors.facts import Effect
from ...sqltext.statement import ROLLBACK
from ...system import clock
from ...system.interrupts import raise_if_interrupted
from ...system.module_log import ModuleLog
from ...wire.rows import Page, Rows
from ...wire.values import Params, Value
from ..node.connection import Connection
from ..node.signals import is_from_program, with_outcome
from ..routing.reply import Result
from .background import Keeper
from .binding import BulkWork, bound
from .creation import Creation
from .outcome import Retries, kind_of
from .preparing import Preparation
from .retry_rule import Attempts
from .send_plan import Phase
from .sending import Order, Sender
from .settling import Settlement
from .state import GIVEN_UP, State
from .wrapped_sending import send_wrapped

_log = ModuleLog(__name__)


class Run:
    """One run of the statement of this `order`, on the session with this `state`."""

    def __init__(self, state: State, keeper: Keeper, creation: Creation, order: Order) -> None:
        self._state = state
        self._keeper = keeper
        self._statement = order.statement
        self._order = order
        self._preparation = Preparation(state, keeper, creation, order)
        self._sender = Sender(state, order)
        self._was_sent_ahead = False  # the query was sent along with another, so the next attempt only reads
        self._settlement: Settlement | None = None
        self._attempts = Attempts(state.retry_rule)

    @property
    def settlement(self) -> Settlement:
        """Only a statement that fails needs one."""
        if self._settlement is None:
            self._settlement = Settlement(self._state, self._sender, self._attempts)
        return self._settlement

    def result(self, params: Params | Mapping[str, Value] | BulkWork) -> Result:
        """Return the result. Raises an Error whose `outcome` says what became of the statement.

        Three kinds of exceptions are told apart:

        - One of our own Errors already has its outcome.
        - An unexpected one, such as MemoryError, is replaced by an Error if `_endangers_outcome` says so.
        - One from the program, such as KeyboardInterrupt, is raised with the verdict attached.
        """
        result = values = None
        try:
            try:
                values = self._bind(params)
                self._check_connection()
                result = self._on_a_leader(values)
                self._after_success(result, values)
                self._state.follow_members(self._sender.begun)
                return result
            except Error as error:
                self._after_failure(error)
                raise error.amended(statement=self._statement.sql) from error.__cause__
            except Exception as error:
                if not self._endangers_outcome(error):
                    raise
                verdict = self.settlement.after_unexpected(error)
                self._note_verdict(verdict)
                raise verdict from error
            finally:
                self._state.link.listener.waiting("")
        except BaseException as error:
            # A signal handler can raise anywhere, also in the `except` clauses above. So this `try` encloses them.
            if isinstance(error, Exception) and not isinstance(error, Error) and self._endangers_outcome(error):
                raise self.settlement.after_unexpected(error) from error  # from one of those clauses
            if not is_from_program(error):
                raise
            if values is None and isinstance(error, Exception):  # the program's parameters raised it; nothing was sent
                raise
            verdict = self._interrupted(has_succeeded=result is not None)
            raise with_outcome(error, verdict)  # noqa: B904, because it sets the cause
        finally:
            self._sender.phase = Phase.UNSENT
            if self._sender.has_lost_count:
                self._state.counters.committed()

    # Attempts.

    def _bind(self, params: Params | Mapping[str, Value] | BulkWork) -> Params | BulkWork:
        """Check the parameters. Returns the values in their order."""
        connection, sql = self._state.link.connection, self._statement.sql
        if connection is not None and not params and connection.has_sent(sql):
            # This query was checked and sent along with an earlier one. Only its answer is left to read.
            self._was_sent_ahead = True
            return ()
        return params if isinstance(params, BulkWork) else bound(sql, params)

    def _check_connection(self) -> None:
        """Notice a lost connection or transaction before anything is sent."""
        if self._was_sent_ahead:
            return
        self._state.check()
        if self._state.transaction.is_lost:
            self._state.transaction.offer(self._statement)  # a new BEGIN, for example, ends that state

    def _on_a_leader(self, params: Params | BulkWork) -> Result:
        """Try one leader after another, as long as it is certain that nothing was applied.

        Two things must allow each retry. `retries` decides by the error and the time that is left, and `_attempts`
        objects if the statement may have stopped its node.
        """
        state, sender = self._state, self._sender
        retries: Retries | None = None
        while True:
            raise_if_interrupted()
            if state.transaction.is_lost:
                return self.settlement.in_lost_transaction()
            connection = self._connection(is_retry=retries is not None)
            sent = clock.monotonic()
            try:
                return self._with_later_pages(self._attempt(connection, params), connection, params)
            except DatabaseError as error:
                self._note_failure(error, connection, params)
                retries = retries or Retries(state.link.limits, sender.begun)
                retries.count(error, sent)
                if self.settlement.is_in_doubt:
                    # A COMMIT had no answer, but its token tells what became of it.
                    result = self.settlement.resolve_doubt(error)
                    if result is not None:
                        return result
                    continue
                if not retries.allow(error, self._statement, state.transaction, sender.is_committing):
                    return self._fail(error, params)
                self._prepare_retry(error)
                if self._attempts.objection():  # the statement may have stopped its node
                    return self._fail(error, params)
            retries.pause()

    def _attempt(self, connection: Connection, params: Params | BulkWork) -> Result:
        """Run the statement on this connection. Raises Error."""
        if self._was_sent_ahead:
            self._was_sent_ahead = False
            return self._sender.read_answer(connection)
        params = self._preparation.values(connection, params)
        result = self._preparation.run(connection, params) or send_wrapped(self._sender, connection, params)
        if self._preparation.notice:
            self._state.link.listener.caveat(self._preparation.notice)
        return result

    def _connection(self, is_retry: bool) -> Connection:
        """The connection to the leader, if the statement may run on it. Raises NoLeader, NotApplied, Refused,
        LoadStopped.

        During a large load, `state.load` may demand a pause. It is made between transactions, before a statement that
        `lasts`: one that may change something beyond the connection, or begins or ends a transaction. `then` ends the
        notice that the user gets if a new connection has to be made.
        """
        state, statement = self._state, self._statement
        state.temporary.check(statement)
        then = ""
        if is_retry:
            then = (
                "The query is being run again"
                if statement.reads
                else "The statement was not applied, so dqshell runs it again"
            )
        connection = state.ready(then, is_for_reading=statement.reads)
        if state.load.must_wait and statement.lasts and not state.transaction.is_open:
            state.load.wait()
            state.check()
            state.temporary.check(statement)  # the connection may have ended during the pause
            connection = state.ready(then)
        if state.link.strangers and statement.writes:  # named servers that are not among the members
            state.link.check_strangers()
        return connection

    def _note_failure(self, error: DatabaseError, connection: Connection, params: Params | BulkWork) -> None:
        self._state.retry_rule.failed(error, connection, self._statement, params, self._order.had_changes)

    def _note_end(self, params: Params | BulkWork, rows_changed: int = 0) -> None:
        """Tell the retry rule how long the statement has taken, now that its last row has arrived."""
        connection = self._state.link.connection
        if connection is not None:
            begun = min(self._sender.begun, connection.last_sent)  # a query may have been sent in advance
            self._state.retry_rule.finished(self._statement, params, clock.monotonic() - begun, rows_changed)

    def _prepare_retry(self, error: DatabaseError) -> None:
        self._sender.phase = Phase.UNSENT
        listener = self._state.link.listener
        if isinstance(error, Busy):
            listener.waiting("waiting for another writer to unlock the database")
        listener.detail(f"{error.node or 'the leader'}: {error.message}; trying again")
        self._state.drop_if_closed(error)

    def _fail(self, error: DatabaseError, params: Params | BulkWork) -> Result:
        """Raise the error that says what became of the statement. Only a ROLLBACK may have succeeded all the same."""
        # The caller of bulk work must roll back what remains of it. Inside a transaction, executemany does so, too.
        is_taken_back = isinstance(params, BulkWork) or (self._order.is_repeated and self._state.transaction.is_open)
        verdict = self.settlement.after_error(error, is_taken_back)
        if self._statement.control == ROLLBACK and isinstance(verdict, TransactionLost):
            return self.settlement.in_lost_transaction()
        try:
            raise self._with_objection(verdict, error) from None
        finally:
            del verdict, error  # the traceback has these variables, and that cycle would keep a dropped session's locks

    def _with_objection(self, verdict: DatabaseError, cause: DatabaseError) -> DatabaseError:
        """Add the retry rule's objection to the error, so that the user is not advised to repeat what we would not.

        Only a verdict of "not applied" gets it. It is left out if the statement has timed out, or may have crashed its
        node. After a crash, there is no leader that the rule could ask.
        """
        objection = ""
        if isinstance(verdict, NotApplied) and not cause.may_have_crashed and not isinstance(cause, TimedOut):
            with suppress(NoLeader):
                objection = self._attempts.objection()
        return verdict.amended(advice=objection, caution=objection) if objection else verdict

    # The end of the statement.

    def _after_success(self, result: Result, params: Params | BulkWork) -> None:
        """Bring the session's state up to date after the statement has succeeded.

        `state.load` measures a large load, `state.commits` measures the size of each transaction, and `state.temporary`
        keeps track of temporary tables, which are lost with the connection.
        """
        state, statement = self._state, self._statement
        state.counters.succeeded(statement, result)
        state.retry_rule.succeeded(statement, params, self._order.had_changes, state.transaction.has_changes)
        if self._sender.unread_rows is None:
            self._note_end(params, result.rows_affected or 0)
        if statement.reads:
            return
        state.commit_count += self._sender.is_committing
        if state.load.is_running and state.link.connection is not None:
            state.load.count(state.link.connection)
        if not state.transaction.is_open and state.link.connection is not None:
            state.commits.finish(state.link.connection)
        if state.temporary.are_there or statement.makes_temporary:
            state.temporary.ran(statement, state.link.connection, state.transaction.is_open)

    def _note_verdict(self, error: Error) -> None:
        """Log the outcome, and protect the statements that follow, if they rely on this one.

        They are refused if this was a BEGIN, because they were meant for its transaction. But after a mistake in the
        SQL, such as `BEGIN IMMEDIATELY`, they run, as in SQLite.
        """
        kind, transaction = kind_of(self._statement), self._state.transaction
        outcome, state = error.outcome.value, transaction.state.value
        _log.info("the %s failed with %s; outcome: %s; state: %s", kind, error.for_log, outcome, state)
        self._state.counters.failed(error)
        if self._statement.may_begin and not isinstance(error, ProgrammingError):
            transaction.did_not_begin(self._statement, error.message)

    def _after_failure(self, error: Error) -> None:
        """The statements that follow are also refused if this one was to make a temporary object, and has failed by a
        time limit or a lost connection (the error's `survives` is false)."""
        self._note_verdict(error)
        if self._statement.makes_temporary and (not error.survives or isinstance(error, TimedOut)):
            self._state.temporary.failed(self._statement)

    def _endangers_outcome(self, error: Exception) -> bool:
        """Whether an exception that is not one of ours must be replaced by an error that has an outcome.

        Most need one as soon as the statement was sent, and a MemoryError always gets one. An OSError gets one only
        while the statement is COMMITTING, because only then can it leave the outcome unknown.
        """
        phase = self._sender.phase
        if is_from_program(error):
            return False  # it gets its outcome in `result`
        if isinstance(error, OSError):  # from a listener that writes to a file or a terminal
            return phase is Phase.COMMITTING
        return phase is not Phase.UNSENT or isinstance(error, MemoryError)

    def _interrupted(self, has_succeeded: bool) -> Error:
        """The outcome after the program has raised, for example in a signal handler.

        If the statement had already been committed, the error says that it was applied (`interrupted_behind`).
        """
        if has_succeeded and self._statement.lasts and not self._state.transaction.in_progress:
            return interrupted_behind(self._statement.sql)
        verdict = self.settlement.after_interrupt(self._sender.phase)
        self._note_verdict(verdict)
        return verdict

    # Rows that arrive after `result` has returned.

    def _with_later_pages(self, result: Result, connection: Connection, params: Params | BulkWork) -> Result:
        """If a query has more rows than those that are here, let its result read them on demand."""
        rows = self._sender.unread_rows
        if rows is not None:
            result.pages = self._keeper.between(self._pages(rows, connection, params))
            result._close = partial(self._give_up, rows)
        return result

    def _give_up(self, rows: Rows) -> None:
        with self._keeper:
            self._state.give_up(rows)

    def _pages(self, rows: Rows, connection: Connection, params: Params | BulkWork) -> Iterator[Page]:
        state, sql = self._state, self._statement.sql
        try:
            for page in rows:
                self._keeper.idle.has_fetched = True
                yield page
            self._note_end(params)
        except DatabaseError as error:
            if rows is not state.rows:  # another statement was run in the meantime, and discarded these rows
                raise ReadCutOff(GIVEN_UP, node=error.node, statement=sql, advice=NotApplied.default_advice) from None
            state.rows = None  # the result has ended, so nothing is left to discard
            _log.info("the result is incomplete after %s; not retrying, because rows were returned", error.for_log)
            self._note_failure(error, connection, params)
            raise self.settlement.after_error(error).amended(Effect.INCOMPLETE_RESULT, statement=sql) from None
        except BaseException as error:
            if isinstance(error, GeneratorExit) or not is_from_program(error):
                raise
            raise with_outcome(error, self.settlement.after_interrupt(Phase.HARMLESS)) from None
        finally:
            state.link.listener.waiting("")
