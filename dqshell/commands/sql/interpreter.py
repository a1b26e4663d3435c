"""Run input, from the prompt, scripts or the command line: one statement or command after another."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from copy import copy
from typing import TYPE_CHECKING, BinaryIO

from ...driver import Session, Value
from ...errors import (
    Abandoned,
    Cancelled,
    Error,
    ExitCode,
    InterfaceError,
    Interrupted,
    Outcome,
    ProgrammingError,
    interrupted_behind,
    unforeseen,
)
from ...output.console import Console, SeenEnough
from ...output.report import Place
from ...sql.executor import Executor, check_reads
from ...sql.script import DotCommand, Item, Script
from ...sql.script_file import has_ended, open_script, readable
from ...sqltext.splitter import IncompleteStatement, UnreadableScript
from ...sqltext.statement import COMMIT, Statement, is_setting
from ...system.interrupts import forget
from ..framework.call import Quit
from .kubernetes import Guard, Page, labels

if TYPE_CHECKING:
    from ...output.progress import ProgressLine
    from ..framework.dot_command import DotCommandSpec


_BEGINNING = 4000  # characters of the input by which a script for another database is recognized
_DEEPEST = 25  # levels of nested scripts, the same as in sqlite3
_NEXT = 400  # following items that a statement is told about


class Interpreter(Executor):
    """Runs statements, as an Executor, and dot-commands, and remembers failures.

    exit_code        the code of the first failure
    keep_going       go on after an error
    one_transaction  run all statements in one transaction
    first            skip the items before this number, which were run earlier, except those that only set something
    in_script        nobody reads an answer before the next statement
    is_guarded       warn of statements that would break a running Kubernetes
    interrupted      by Ctrl-C
    if_interrupted   the current command's own error for an interrupt
    left_with        the exit code that the user has chosen
    """

    def __init__(
        self,
        session: Session,
        console: Console,
        *,
        keep_going: bool = False,
        commands: Mapping[str, DotCommandSpec] | None = None,
        one_transaction: bool = False,
        first: int = 1,
        in_script: bool = False,
    ) -> None:
        super().__init__(session, console, in_script, keep_going, one_transaction)
        self.exit_code = ExitCode.OK
        self.interrupted = False
        self.if_interrupted: Callable[[], Interrupted] | None = None
        self.left_with: int | None = None
        self._commands = commands
        self.is_guarded = True
        self._guard = Guard(console)
        self._first = first
        self._depth = 0  # level of nested scripts
        self._number = 0  # of the current statement or command
        self._where: tuple[str | None, int, int, bool] | None = None  # the same as a Place, which only errors need
        self._began = 0  # number of the item that began the transaction which is open or lost
        self._failures = 0
        self._was_stopped = False  # whether an error has ended a script before its end
        self._progress: ProgressLine | None = None
        self._input: BinaryIO | Iterable[bytes] = ()  # the script that is being read
        self._beginning = ""  # of the input, to recognize scripts for other databases
        self._held: tuple[Interrupted, Place | None] | None = None  # reported only if more input follows

    @property
    def commands(self) -> Mapping[str, DotCommandSpec]:
        """The dot-commands. They are imported on first use."""
        if self._commands is None:
            from ..prompt.catalog import COMMANDS

            self._commands = COMMANDS
        return self._commands

    @property
    def reads_script(self) -> bool:
        """Whether the following input already exists, regardless of the result."""
        return self._in_script or self._depth > 0

    @property
    def has_begun(self) -> bool:
        return self._number > 0

    def was_run(self, further: int = 0) -> bool:
        """Whether to skip this item, or the one `further` items later."""
        return self._number + further < self._first

    def use(self, session: Session) -> None:
        """Continue with another session, and close the present one."""
        temporary = self.session.temporary
        if temporary.lost:  # the user may not know about it yet
            session.temporary.take_over(temporary)
        elif temporary.are_there:
            temporary.disconnected()
            self.console.notice(f"lost with the last connection: {temporary.lost}")
        self.session.close()
        self.session = session
        self.console.attend(session)

    # Read input.

    def run(self, text: str, *, names_lines: bool = False) -> bool:
        """Run complete input. Returns False if an error ended it early. Raises Quit.

        `names_lines`: errors name the line and the statement.
        """
        return self._run([f"{text}\n"], "" if names_lines else None)

    def run_file(self, path: str) -> bool:
        """Run a script file, as `run_lines` does."""
        try:
            file = open_script(path)
        except Error as error:
            return self._failed(error, None)
        with file:
            return self.run_lines(file, path)

    def run_lines(self, lines: BinaryIO | Iterable[bytes], name: str = "") -> bool:
        """Run a script of any length. `name` is shown before line numbers. Otherwise as `run`."""
        if self._depth == _DEEPEST:
            raise InterfaceError(f"{name}: scripts are nested more than {_DEEPEST} deep")
        self._depth += 1
        self._input = lines
        try:
            return self._run(self._watched(lines, name), name)
        finally:
            self._input = ()
            self._depth -= 1

    def _watched(self, lines: BinaryIO | Iterable[bytes], name: str) -> Iterator[bytes]:
        """The pieces of a script (see `pieces`). Shows progress on a terminal."""
        if self._depth > 1 or not self.console.shows_progress:
            yield from readable(lines, name)
            return
        from ...output.progress import ProgressLine, size_of

        progress = ProgressLine(self.console, name.rpartition("/")[2] or "input", "statements", size_of(lines))
        self._progress = progress
        try:
            for piece in readable(lines, name):
                yield piece
                progress.passed += len(piece)
        finally:
            self._progress = None
            progress.finish()

    def _run(self, pieces: Iterable[str] | Iterable[bytes], file: str | None) -> bool:
        """Run all pieces. `file` is None if line numbers have no meaning."""
        try:
            for piece, items in Script().read(pieces):
                if len(self._beginning) < _BEGINNING:
                    first = piece[:_BEGINNING]
                    self._beginning += first if isinstance(first, str) else first.decode("utf-8", "replace")
                if not self._run_items(items, file, len(piece)):
                    return False
        except (IncompleteStatement, UnreadableScript) as error:
            goes_on = self._failed(error, Place(file, error.line, self._number + 1))
            return goes_on and isinstance(error, IncompleteStatement)  # otherwise the rest cannot be trusted
        except Cancelled:
            self._failed(self._interrupted(), self._place)
            return False
        except Error as error:
            self._failed(error, None)
            return False
        return True

    def _run_items(self, items: Sequence[Item], file: str | None, size: int) -> bool:
        """Run the items in a piece of the input. `size`: that of the piece. Returns whether to go on."""
        place = 0
        while place < len(items):
            batch = None if self._batches is None or self.was_run(1) else self.batch(items, place)
            behind = items[place + 1 : place + 1 + _NEXT]
            if not self._run_item(batch or items[place], file, behind, batch is not None):
                left = len(items) - place - 1
                if left and self._failures and not self.reads_script:  # in a script, nobody expects them to run
                    what = "1 statement after it was" if left == 1 else f"{left} statements after it were"
                    self.console.notice(f"{what} not run")
                return False
            done = 1 + self.show_arrived() if batch is None else batch.done
            self._number += done - 1
            place += done
            if self._progress is not None:
                self._progress.update(size * place // len(items), self._number)
        return True

    # Run one item.

    def _run_item(self, item: Item, file: str | None, behind: Sequence[Item], is_batch: bool) -> bool:
        """Run one item or batch. `behind`: the items after it. Returns whether to go on."""
        if self._held is not None:
            return self._failed(*self._held)
        number = self._number + 1
        where = file, item.line, number, self._in_script and (number > 1 or bool(behind))
        transaction = self.session.transaction
        begins = not (transaction.is_open or transaction.is_lost)
        self.if_interrupted = None
        self._number, self._where, self.ran = number, where, None  # before anything else, for interrupts
        if begins:
            self._began = number
        goes_on = True
        try:
            if isinstance(item, DotCommand):
                goes_on = self._command(item.text)
            elif is_batch:
                self.run_together(item, Place(*where))  # type: ignore[arg-type]
            elif not self.was_run() or is_setting(item.text):
                self.execute(item.text, behind=behind)
            else:
                self.session.counters.skipped(item.text)
        except Cancelled as cancelled:
            goes_on = self._ended(cancelled.doubt or self._interrupted(), Place(*where), behind) and not cancelled.doubt
        except Error as error:
            if lines := self._translated(item, error):
                self.recent.forget(item.text)
                goes_on = self._run_instead(lines)
            else:
                place = self.whole.failed_at if self.whole else None
                goes_on = self._ended(error, place or Place(*where), behind)
        except SeenEnough:
            pass
        except (OSError, Quit):
            raise
        except Exception as error:
            goes_on = self._ended(unforeseen(error), Place(*where), behind)
        finally:
            try:
                self.console.done()
            except Error as error:  # a result could not be written to its file
                goes_on = self._failed(error, Place(*where)) and goes_on
        # The interrupt came too late for this item.
        if (forget() or self.console.environment.is_ending) and goes_on and self._held is None:
            goes_on = self._ended(self._interrupted(), None if self._place is None else Place(*where), behind)
        return goes_on

    def _command(self, text: str) -> bool:
        if text[0] == "\\":
            from ..prompt.other_shells import from_psql, lasts

            settings = self.console.settings
            if not lasts(text):
                self.console.settings = copy(settings)
            try:
                return self._run_instead(from_psql(self, text))
            finally:
                self.console.settings = settings
        from ..framework.dot_command import find

        command, words = find(self.commands, text)
        if self.was_run() and not command.sets and command.name != "read":
            return True
        if self.whole is not None and not (command.offline or command.sets or command.name == "read"):
            self.whole.begin()
        if self.options.echo:
            self.console.line(text)
        return command.run(self, words)

    def execute(self, sql: str, params: Sequence[Value] | None = None, behind: Sequence[Item] = ()) -> None:
        """Run one statement, with these values or the stored ones for its parameters. Raises Error.

        `behind`: the items after it.
        """
        self.session.creation.behind = behind
        place = self._place if self.whole is not None else None
        self.run_statement(sql, params, place, is_typed=not self.reads_script, behind=behind)

    def guard(self, statement: Statement, is_typed: bool) -> bool:
        return self.is_guarded and self._guard.check(statement, self.session, is_typed, self.whole is not None)

    def labels(self, statement: Statement) -> Callable[[Page], Page] | None:
        return None if self.reads_script else labels(statement, self.console)

    def _translated(self, item: Item, error: Error) -> str:
        """Translate a statement that SQLite does not know, but other shells do; "" if there is no translation."""
        is_unknown = isinstance(error, ProgrammingError) and "syntax error" in error.message
        if isinstance(item, DotCommand) or not is_unknown:
            return ""
        from ..prompt.other_shells import from_mysql

        return from_mysql(self, item.text)

    def _run_instead(self, lines: str) -> bool:
        """Run the translation of another shell's command, and count it as one item."""
        number, where = self._number, self._where
        try:
            return self.run(lines)
        finally:
            self._number, self._where = number, where

    # Failures.

    @property
    def _place(self) -> Place | None:
        return None if self._where is None else Place(*self._where)

    def _interrupted(self) -> Interrupted:
        """The error for an interrupt outside of a statement, perhaps after the last one."""
        if self.if_interrupted is not None:
            return self.if_interrupted()
        if self.whole is not None and self.whole.is_committed:
            return interrupted_behind(COMMIT)
        ran = self.ran
        if ran is not None and ran.lasts:
            if self.session.transaction.is_open:
                return Interrupted(f"interrupted after {ran.verb}, which is part of the open transaction")
            return interrupted_behind(ran.sql)
        return Interrupted("interrupted")

    def _ended(self, error: Error, place: Place | None, behind: Sequence[Item]) -> bool:
        """Handle an error. Returns whether to go on, if only to find out that nothing is left and the interrupt came
        too late."""
        was_done = isinstance(error, Interrupted) and error.outcome is Outcome.APPLIED and not error.stays
        if was_done and self._in_script and not behind and self._depth < 2 and has_ended(self._input):
            self._held = error, place  # type: ignore[assignment]
            return True
        return self._failed(error, place)

    def _failed(self, error: Error, place: Place | None) -> bool:
        """Report an error with advice. Returns whether to go on."""
        from ...sql.advice import advise, say_how_to_resume

        advise(error, self.session, self.console, self._beginning if self.reads_script else "")
        if self._in_script:
            can_resume = self.whole is None and self.session.temporary.are_none
            if self._began == self._number and self.session.counters.are_needed_by(error.statement or ""):
                can_resume = False  # a new process would refuse the very statement at which it resumes
            say_how_to_resume(
                error,
                place if can_resume and place is not None and place.file is not None else None,
                following=max(self._number + 1, self._first),  # skipped items were applied earlier
                first=max(self._began, self._first),
                is_partly_done=self.if_interrupted is not None,
            )
        self.console.error(error, place)
        is_interrupt = isinstance(error, (Interrupted, Abandoned))
        self.interrupted = self.interrupted or is_interrupt
        self._failures += 1
        self._where = None  # a later interrupt must not name this item, or resume at it
        if self.exit_code is ExitCode.OK:
            self.exit_code = error.exit_code
        goes_on = self.options.keeps_going and not is_interrupt
        self._was_stopped = self._in_script and not goes_on
        return goes_on

    # The end.

    def finish(self) -> int:
        """End the input, and return the exit code. Report an open transaction, which is not applied."""
        before = self._failures
        whole = self.whole
        try:
            try:
                self.console.send_to(None)
            except Error as error:  # a result could not be written to its file
                self._failed(error, None)
            self.console.flush()
            self._end_one_transaction()
        except Cancelled:
            if self.exit_code is ExitCode.OK and not (whole is not None and whole.is_committed):
                self._failed(self._interrupted(), None if whole else self._place)
            self._end_one_transaction()
        if self._in_script:
            self.check_reads()
        try:
            self._sum_up()
            self.session.close()
        except Cancelled:
            pass  # everything is done
        return self.left_with if self.left_with is not None and self._failures == before else self.exit_code

    def check_reads(self) -> None:
        """Report rows that may be out of date."""
        try:
            check_reads(self.session, self.console)
        except Error as error:
            self._failed(error, None)

    def _end_one_transaction(self) -> None:
        whole = self.whole
        if whole is None or whole.is_committed:
            return
        try:
            whole.finish(self.exit_code is ExitCode.OK and not self.left_with)
        except Error as error:
            if error.outcome is not Outcome.APPLIED:  # otherwise the interrupt came too late
                self._failed(error, whole.failed_at)

    def _sum_up(self) -> None:
        if self.session.transaction.is_open and self._was_stopped:
            told = "the open transaction is rolled back: none of its statements was applied"
            self.console.tell("notice", told, shown=True)  # even with --quiet
        elif self.session.transaction.is_open:
            self._failures += 1
            self.console.error(Error("the input ended inside a transaction, which is rolled back: not applied"))
            if self.exit_code is ExitCode.OK:
                self.exit_code = ExitCode.FAILED
        if self._in_script and self.options.keeps_going and self._failures > 1:
            self.console.notice(f"{self._failures} of {self._number} failed; the exit code is that of the first")
        if self._number < self._first - 1 and self.exit_code is ExitCode.OK:
            self.console.notice(f"no statement was run: the input ends before statement {self._first}")
