"""Decide the outcome of a statement that has failed or was interrupted, and bring the session's state up to date.

run.py turns to this module when an attempt has failed. outcome.py has the rules for what an error means; this module
applies them, adds advice, and asks the server what the error alone does not tell:

    after                              it finds out
    an error inside a transaction      whether the transaction is still open; a full disk, for example, can end it
    a failed change of rows            whether some rows stay, as with INSERT OR FAIL
    an unanswered COMMIT with a token  whether it was applied, from the next leader (only with exactly_once)
    Ctrl-C                             whether the statement may have been committed, from how far it had come

A "verdict" is the error that the caller gets in the end. Its `outcome` is applied, not applied, or unknown. It
`survives` if the connection stays usable.

With exactly_once, each transaction also writes a "token", its number, into a small table. By that, the next leader
tells whether it was committed (exactly_once/token.py). `_once` manages the tokens, and is None without the setting.
"""

from ...errors import (
    Abandoned,
    Busy,
    DatabaseError,
    Error,
    IntegrityError,
    NotApplied,
    NotSupportedError,
    OperationalError,
    Outcome,
    OutcomeUnknown,
    ProgrammingError,
    TimedOut,
    TransactionLost,
)
from ...errors.bugs import unforeseen
from ...errors.classes import ANSWERS_NOTHING, how_to_find_out, how_to_wait, interrupted
from ...errors.facts import Effect
from ...sqltext.statement import ROLLBACK
from ...system.module_log import ModuleLog
from ..node.connection import Connection
from ..quirks import partial_effects
from ..quirks.lost_locks import needs_restart
from ..quirks.releases import RUNS_ALONE, WAITS_FOR_STATEMENTS
from ..quirks.write_lock import despite_lock
from ..routing.reply import Result
from .outcome import judge
from .retry_rule import Attempts
from .send_plan import Phase
from .sending import Sender
from .state import State
from .transaction import RUN_AGAIN

_log = ModuleLog(__name__)


_STOPPED_WAITING = "interrupted while waiting for the answer"


class Settlement:
    """Works out the final error, with its outcome, for the failed or interrupted statement that `sender` sends."""

    def __init__(self, state: State, sender: Sender, attempts: Attempts) -> None:
        self._attempts = attempts
        self._state = state
        self._once = state.once
        self._sender = sender
        self._was_run_again = False  # whether the statement was repeated because its token showed it as not applied

    # Errors of the server or the connection.

    def after_error(self, error: DatabaseError, is_taken_back: bool = False) -> DatabaseError:
        """The error to report for a statement that gets no further attempt.

        `is_taken_back` says that the caller will roll back whatever the statement has changed, as a bulk insert does.
        Then the user need not hear of rows that stay, or of a transaction that has ended.
        """
        state, statement = self._state, self._sender.order.statement
        # These three describe the transaction as the statement found it.
        verdict = self._judge(error, self._sender.is_committing)
        would_commit = state.transaction.would_commit(statement)
        was_open = state.transaction.is_open

        state.drop_if_closed(error)
        state.commits.settled(Outcome.UNKNOWN)  # after an unanswered large commit: warn, or mark the node for restart
        if isinstance(verdict, Busy):
            verdict = self._after_busy(verdict)
        if was_open:
            self._follow_transaction(verdict, would_commit, is_taken_back)
        elif state.link.connection is not None:
            state.commits.finish(state.link.connection)  # rows that stay after FAIL were committed

        # Under FAIL, a statement keeps the rows that it changed before the error. They are gone if its transaction
        # was rolled back. With exactly_once, even a single statement runs in a transaction that is rolled back.
        may_stay = state.transaction.is_open if was_open else self._once is None
        has_run = self._sender.phase is not Phase.UNSENT and verdict.code is not None and not isinstance(verdict, Busy)
        if may_stay and has_run and statement.changes_rows and state.link.is_open and not is_taken_back:
            verdict = partial_effects.with_remains(
                verdict,
                statement,
                state.ready(),
                in_transaction=was_open,
                has_temporary=state.temporary.are_there,
                counted_before=self._sender.kept_rows,
            )
            state.drop_if_closed(error)
        if isinstance(verdict, (Busy, NotSupportedError, ProgrammingError)) and not (is_taken_back or verdict.stays):
            state.transaction.changed_nothing(self._sender.order.had_changes)
        if not verdict.survives or isinstance(verdict, TimedOut):
            state.link.take_cause()  # the verdict says why the connection ended, so the next one needs no notice
        return self._with_caution(verdict)

    def _with_caution[AnyError: Error](self, error: AnyError) -> AnyError:
        """Begin the advice with a caution, if the statement may go on, and its node then does nothing else."""
        link = self._state.link
        runs_alone = link.kind.may(RUNS_ALONE) and not link.network.is_file
        if Effect.MAY_STILL_RUN not in error.effects or error.caution or not runs_alone:
            return error
        advice = f"{ANSWERS_NOTHING}\n{error.advice}".rstrip()
        return error.amended(advice=advice, caution=ANSWERS_NOTHING, asks_for_rollback=error.asks_for_rollback)

    def _judge(self, error: DatabaseError, commits: bool) -> DatabaseError:
        verdict = judge(error, self._sender.order.statement, self._state.transaction, commits)
        # The advice of the classes has the right steps, but knows neither the node nor the database.
        if isinstance(verdict, OutcomeUnknown) and not verdict.has_own_advice:
            return verdict.amended(advice=self._how_to_find_out(verdict.node, verdict.may_still_arrive))
        return verdict

    def _how_to_find_out(self, node: str | None, may_arrive: bool) -> str:
        link = self._state.link
        by_restart = needs_restart(link.members, link.kind)
        # A transfer can block a node that is still running the statement. That is no concern for a COMMIT, which is
        # short. And a COMMIT that was lost leaves the lock held, so no test write would succeed without a transfer.
        transfer_may_block = not self._sender.order.statement.control and link.kind.may(WAITS_FOR_STATEMENTS)
        return how_to_find_out(may_arrive, link.database, node, by_restart, transfer_may_block, despite_lock(link.kind))

    def _after_busy(self, verdict: Busy) -> Busy:
        """Add advice on how to get the write lock, and the cause if it is known. Subclasses have their own advice."""
        link = self._state.link
        if type(verdict) is not Busy:
            return verdict
        verdict = verdict.amended(advice=how_to_wait(link.database))
        lost_locks = link.network.lost_locks
        return lost_locks.explained(verdict, link.address, link.database, link.members, link.kind) or verdict

    def _follow_transaction(self, verdict: DatabaseError, would_commit: bool, is_taken_back: bool) -> None:
        """Find out whether the error has ended the open transaction."""
        link = self._state.link
        if link.connection is not None and not link.is_bare:  # bare: no database is open on it yet
            # After COMMIT, nothing more is meant for the transaction. A program that catches the error of OR ROLLBACK
            # knows that, too, but the rest of a script does not. A full disk comes as a surprise to all.
            is_caught = isinstance(verdict, IntegrityError) and not self._state.transaction.is_scripted
            surprise = None if would_commit or is_caught else verdict
            self._check_still_open(link.connection, surprise, quietly=is_taken_back)
        elif would_commit:  # the error of the COMMIT tells the user, who need not roll back
            self._state.transaction.ended()

    def _check_still_open(self, connection: Connection, surprise: Error | None, quietly: bool) -> None:
        """Ask the server whether the transaction is still open.

        `surprise` is the error, if the user cannot expect it to end a transaction. The statements that follow are then
        refused, because they were meant for that transaction.
        """
        state = self._state
        try:
            if partial_effects.is_open(connection):
                return
        except DatabaseError as error:
            state.lose(error)
            return
        _log.info("the error has ended the transaction on the server")
        if surprise is not None:
            state.transaction.was_undone(surprise.message, surprise.code)
        else:
            state.transaction.ended()
        if not quietly:
            state.link.listener.caveat("the error ended the transaction; all of it was rolled back")

    def in_lost_transaction(self) -> Result:
        """Answer a statement that comes after its transaction was lost. Only ROLLBACK succeeds; it and COMMIT end that
        state."""
        state, statement = self._state, self._sender.order.statement
        if statement.control == ROLLBACK:
            state.transaction.ended()
            return Result(state.link.address)
        raise state.transaction.refuse(statement, state.link.take_cause())

    # A commit with a token that had no answer.

    @property
    def is_in_doubt(self) -> bool:
        return self._once is not None and self._once.in_doubt is not None

    def resolve_doubt(self, error: DatabaseError) -> Result | None:
        """Find out from its token whether the unanswered commit was applied. If so, return the statement's result.

        Returns None if it was not applied, and the statement may be run again. Raises an error if it was not applied,
        but must not be run again. Raises with an unknown outcome only if no leader could be asked in time.
        """
        assert self._once is not None
        state, sender = self._state, self._sender
        sender.phase = Phase.COMMITTING  # an interrupt now leaves the outcome unknown
        verdict = self._judge(error, commits=True)
        was_open = state.transaction.is_open
        _log.info("a commit with a token is in doubt after %s; settling it through the next leader", error.for_log)
        state.lose(error)
        cause = state.link.take_cause()  # why the connection ended; it is reported together with the outcome
        state.transaction.ended()
        outcome = Outcome.UNKNOWN
        try:
            result = self._once.settle(verdict, cause, self._sound_leader)
            outcome = Outcome.NOT_APPLIED if result is None else Outcome.APPLIED
        finally:
            state.commits.settled(outcome)
        if result is not None:
            return result

        # Only the program knows the earlier statements of a transaction. A single statement gets one more attempt.
        if was_open:
            raise error.converted(TransactionLost, RUN_AGAIN).amended(Effect.SETTLED_AS_NOT_APPLIED)
        not_applied = error.converted(NotApplied).amended(Effect.SETTLED_AS_NOT_APPLIED)
        if self._was_run_again:
            raise not_applied
        sender.phase = Phase.UNSENT
        self._attempts.check(not_applied)
        state.link.listener.notice(
            f"{cause}. dqshell has settled the in-doubt {sender.order.statement.verb}: it was not applied, so dqshell "
            "runs it again"
        )
        _log.info("retrying the statement: its commit token proves that it was not applied")
        self._was_run_again = True
        return None

    def _sound_leader(self) -> Connection:
        """Connect to the leader. Raises Refused if it may have kept the failed commit.

        Such a node would show the token of a commit that the other nodes lack, and so report it wrongly as applied.
        """
        connection = self._state.ready()
        self._state.commits.check_node(connection)
        return connection

    # Interrupts, and exceptions that nobody expected.

    def if_abandoned(self) -> Error:
        """The outcome if nobody waits for the answer any longer. This changes nothing, so a signal handler may ask."""
        if self._sender.is_committing or self.is_in_doubt:
            node = self._state.link.address
            return Abandoned(_STOPPED_WAITING, node=node, advice=self._how_to_find_out(node, may_arrive=True))
        return interrupted("")

    def after_interrupt(self, phase: Phase) -> Error:
        """The outcome after Ctrl-C in this phase."""
        state, sql = self._state, self._sender.order.statement.sql
        node = state.link.address
        # Stop waiting for a commit that is in doubt. Without such a commit, there is no advice.
        advice = self._once.postpone() if self._once is not None else None
        if advice is not None:  # a commit with a token is in doubt
            phase = Phase.COMMITTING
        # Drop the connection if an answer is still to come, because it would be taken for that of the next statement.
        if phase is not Phase.UNSENT or not state.link.is_open:
            state.drop("interrupted", quietly=True)
        if state.link.network.is_file:  # the statement has ended, and has changed at most a copy that is discarded
            return interrupted(state.transaction.loss, statement=sql)
        if phase is Phase.COMMITTING:
            state.transaction.ended()  # it is not lost, because it may have been committed
            advice = advice or self._how_to_find_out(node, may_arrive=True)
            return Abandoned(_STOPPED_WAITING, node=node, statement=sql, advice=advice)
        is_running = self._sender.phase is not Phase.UNSENT
        return self._with_caution(interrupted(state.transaction.loss, node=node, statement=sql, runs=is_running))

    def after_unexpected(self, error: Exception) -> Error:
        """The outcome after an unexpected exception, for example an answer that does not fit into memory."""
        phase = self._sender.phase if self._sender.may_have_left else Phase.UNSENT
        verdict = self.after_interrupt(phase)
        reason = unforeseen(error).message
        if verdict.outcome is Outcome.UNKNOWN:
            return verdict.amended(reason=f"{reason}, while the answer was awaited")
        failure = OperationalError(reason, node=verdict.node, statement=verdict.statement, advice=verdict.advice)
        if self._state.transaction.is_lost:
            return failure.amended(Effect.TRANSACTION_LOST, asks_for_rollback=verdict.asks_for_rollback)
        return failure
