"""Report the errors of a run with what helps, say where a script can be resumed, and keep the exit code."""

from __future__ import annotations

from collections.abc import Callable

from ..driver.sessions.large_loads import LoadStopped
from ..errors import Abandoned, Effect, Error, ExitCode, Interrupted, Outcome, Partial, reason_of
from ..output.console import Console
from ..output.report import Place
from ..system.environment import OutputFailed
from .executor import Executor

# Exit codes after which running the rest of the input may help.
_RESUMABLE = (ExitCode.NO_LEADER, ExitCode.NOT_APPLIED, ExitCode.UNKNOWN, ExitCode.INTERRUPTED)


class Position:
    """How far the input has come. Statements and dot-commands are numbered from 1 on, through all nested scripts.

    first           the items before this number were run earlier (--resume-from)
    number          that of the current item
    began           that of the item which began the open or lost transaction; without one, that of the current item
    place           of the current item, until an error has named it
    if_interrupted  makes the error for an interrupt, if the current item is a dot-command that knows how far it is
    """

    def __init__(self, first: int) -> None:
        self.first = first
        self.number = 0
        self.began = 0
        self.place: Place | None = None
        self.if_interrupted: Callable[[], Interrupted] | None = None

    @property
    def following(self) -> int:
        """The number of the next item that is to be run."""
        return max(self.number + 1, self.first)


class Failures:
    """The failures of the items that are run at `position`.

    exit_code    that of the first failure
    count        how many there were
    interrupted  one of them was Ctrl-C
    has_stopped  the last one has ended a script before its end
    """

    def __init__(self, executor: Executor, console: Console, position: Position, in_script: bool) -> None:
        self.exit_code = ExitCode.OK
        self.count = 0
        self.interrupted = False
        self.has_stopped = False
        self._executor = executor
        self._console = console
        self._position = position
        self._in_script = in_script

    def add(self, error: Error, place: Place | None, script: str) -> bool:
        """Report an error with advice. Returns whether to go on. `script`: its beginning, or "" if the user types."""
        from .advice import for_a_script, with_advice

        error = with_advice(error, self._executor.session, self._console, script)
        if self._in_script:
            self._executor.session.load.stopped_by(error)
            is_command = self._position.if_interrupted is not None
            is_resumable = error.exit_code in _RESUMABLE or isinstance(error, LoadStopped)
            # A dot-command that is partly done must be finished first. Its error says how.
            if place is not None and is_resumable and not (is_command and error.stays):
                place = place._replace(resume=self._resume_at(error, place))
            error = for_a_script(error, self._position.following, is_command)
        is_interrupt = isinstance(error, (Interrupted, Abandoned))
        if is_interrupt:
            self.interrupted = True
        return self.report(error, place, goes_on=self._executor.options.keeps_going and not is_interrupt)

    def report(self, error: Error, place: Place | None = None, goes_on: bool = False) -> bool:
        """Report an error as it is. Returns `goes_on`."""
        self._console.error(error, place)
        self.count += 1
        self._position.place = None  # a later interrupt must not name this item, or resume at it
        if self.exit_code is ExitCode.OK:
            self.exit_code = error.exit_code
        self.has_stopped = self._in_script and not goes_on
        return goes_on

    def forgive(self) -> None:
        """Let the failures so far not decide the exit code."""
        self.exit_code = ExitCode.OK

    def _resume_at(self, error: Error, place: Place) -> int:
        """The number for --resume-from, or 0 if another run could not go on where this one has stopped."""
        executor, position = self._executor, self._position
        if place.file is None or executor.one_transaction is not None or not executor.session.temporary.are_none:
            return 0
        if error.outcome is Outcome.APPLIED:
            return position.following
        if error.stays:  # a part of this item would be applied twice
            return 0
        if position.began == position.number and executor.session.counters.are_needed_by(error.statement or ""):
            return 0  # a new process would refuse the very statement at which it resumes
        first = max(position.began, position.first)
        # To resume at 1 is simply to run the input again. After an unknown outcome, the hint offers a choice.
        if first > 1 or error.exit_code is ExitCode.UNKNOWN:
            return first
        return 0

    def output_failed(self, failure: OutputFailed, *, in_statement: bool = False, at_end: bool = False) -> bool:
        """Stop the input because its results cannot be written, and say how far it has come. Returns False.

        Output is buffered, so this may happen during any item, between two of them, or `at_end`.
        """
        environment = self._console.environment
        if environment.has_lost_output:
            return False
        environment.has_lost_output = True
        error = Error(f"cannot write {failure.filename}: {reason_of(failure)}")
        ran, place = self._executor.ran, self._position.place
        if ran is not None:
            error = self._executor.after_running(ran, error)
        elif in_statement and self._executor.one_transaction is None:
            error = error.amended(Effect.NOT_RUN)

        # Of a dot-command, nothing tells how much it has done.
        is_known = in_statement or ran is not None
        is_finished = at_end and error.outcome is Outcome.APPLIED
        if place is not None and is_known and not is_finished:
            place = place._replace(resume=self._resume_at(error, place))
        if done := self._done_before():
            error = error.amended(partial=done, advice="Their results may be missing in the output, too.")
        return self.report(error, place)

    def _done_before(self) -> Partial | None:
        """The items before the current one, or before its transaction."""
        last = self._position.began - 1
        if last < 1 or self._executor.one_transaction is not None:
            return None
        done = "statement 1" if last == 1 else f"statements 1 to {last}"
        if self.count:
            done += ", except what has failed"
        return Partial(done)
