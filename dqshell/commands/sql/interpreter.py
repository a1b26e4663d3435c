"""Run input, from the prompt, scripts or the command line: one statement or command after another.

Statements and dot-commands are both called items, and are numbered from 1. The `Interpreter` runs dot-commands itself,
and gives statements to an Executor (dqshell/sql/executor.py), which may run several of them together as a batch. Each
error goes to `Failures`, which reports it, and decides the exit code and whether the input goes on. A parameter
`behind` has the items that follow the current one, as far as they have been read. sql_command.py and the prompt feed
the input to `run`, `run_file` or `run_lines`, and call `finish` at its end. What happens then, or after Ctrl-C, is
decided by `InputEnd` (dqshell/sql/ending.py).
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property
from typing import BinaryIO

from ...config.setting_keys import CLUSTER
from ...config.settings import ChosenSettings
from ...driver import Session
from ...errors import Error, Outcome, Refused
from ...errors.classes import Cancelled
from ...errors.facts import Effect, ExitCode
from ...output.asking import Declined
from ...output.console import Console, SeenEnough
from ...output.error_text import InputPlace
from ...sql.ending import InputEnd
from ...sql.executor import Executor
from ...sql.failures import Failures, not_run
from ...sql.position import InputPosition
from ...sql.resuming.upcoming import ScriptPieces
from ...sql.script import DotCommand, Item
from ...sqltext.splitter import IncompleteStatement, UnreadableScript
from ...sqltext.statement import Statement
from ...system.environment import OutputFailed
from ...system.interrupts import forget, times_interrupted
from ...wire.rows import Page
from ...wire.values import Value
from ..framework.call import Quit
from .resuming import ResumeTracker
lazy from ...sql.batches import CombinedStatements
lazy from ...sql.parameters import Parameters
lazy from ...sql.script_file import is_piped, open_script
lazy from ..framework.dot_command import DotCommandSpec
lazy from ..prompt.dot_catalog import COMMANDS
lazy from ..prompt.other_shells import from_mysql, is_of_mysql
lazy from .kubernetes_guard import KubernetesGuard, labels
lazy from .resumable import find_command, is_quit, prepare_transaction
lazy from .shrunk import after_shrinking

_GIVE_A_STATEMENT = ("edit", "query-models", "run", "watch")  # dot-commands that run SQL from their arguments
_LOOKAHEAD_ITEMS = 400  # following items that a statement is told about


class Interpreter:
    """Runs dot-commands, gives statements to an Executor, reports errors, and decides whether to go on after them.

    Statements and dot-commands are both called items. The options are:

    chosen           the settings of the session's cluster, which dot-commands follow, too
    keep_going       go on after an error
    one_transaction  run all statements in one transaction
    commands         the dot-commands by name, if they are not the usual ones
    first            skip the items before this number, which were run earlier; see resuming.py
    in_script        the input is a script, so nobody reads an answer before the next statement runs
    """

    def __init__(
        self,
        session: Session,
        console: Console,
        *,
        chosen: ChosenSettings | None = None,
        keep_going: bool = False,
        commands: Mapping[str, DotCommandSpec] | None = None,
        one_transaction: bool = False,
        first: int = 1,
        in_script: bool = False,
    ) -> None:
        self.position = InputPosition(first, in_script)
        self._executor = Executor(
            session, console, self.position, self, keep_going=keep_going, one_transaction=one_transaction
        )
        self.chosen = chosen or ChosenSettings(CLUSTER)
        self.console = console
        self.options = self._executor.options
        self.recent = self._executor.recent
        self._one_transaction = self._executor.one_transaction
        self.resuming = ResumeTracker(self, skips_transactions=one_transaction)
        self.failures = Failures(self._executor, console, self.position, self.resuming)
        self.ending = InputEnd(self._executor, console, self.position, self.failures)
        self.chosen_exit_code: int | None = None  # the exit code that the user has given to .quit
        self.left_out: list[Item] = []  # typed input behind a failure; the prompt reports and clears it
        self._commands = commands
        self.is_on_files = False  # the database was opened from files, and not on a cluster
        self.has_read_text = False  # whether there was any input, if only a comment
        self._had_unconfirmed_reads = False  # results from before the current item may be stale reads

    @property
    def session(self) -> Session:
        return self._executor.session

    @property
    def exit_code(self) -> ExitCode:
        return self.failures.exit_code

    @property
    def parameters(self) -> Parameters:
        return self._executor.parameters

    @property
    def commands(self) -> Mapping[str, DotCommandSpec]:
        """The dot-commands. They are imported on first use."""
        if self._commands is None:
            self._commands = COMMANDS
        return self._commands

    @property
    def reads_script(self) -> bool:
        return self.position.reads_script

    def use(self, session: Session) -> None:
        """Continue with another session, and close the present one. Raises Quit if a script has read stale rows.

        The user is told if temporary objects end with the old session. `is_attended`: a person types the statements.
        `temporary.lost` names the temporary objects that a closed connection has taken with it.
        """
        temporary = self.session.temporary
        if temporary.lost:  # the user may not know about it yet
            session.temporary.take_over(temporary)
        elif temporary.are_there:
            temporary.disconnected()
            self.console.caveat(f"these temporary objects were lost with the last connection: {temporary.lost}")
        session.keeper.idle.is_attended = self.session.keeper.idle.is_attended
        session.transaction.is_scripted = True
        failures, interrupts = self.failures.count, times_interrupted()
        if self.position.in_script:
            self.ending.check_reads()  # only their own connection can confirm them
        if times_interrupted() != interrupts and self.failures.count == failures:
            raise Cancelled  # the check has taken the interrupt, and the error must say where to resume
        self.session.close()
        self._executor.session = session
        if self._one_transaction is not None:
            self._one_transaction.use(session)
        self.console.environment.choices.opened = session.database
        self.console.attend(session)
        if self.failures.count > failures:  # even with --keep-going, so that the exit code covers all that was run
            raise Quit

    # Read input.

    def run(self, text: str, *, names_lines: bool = False) -> bool:
        """Run complete input. Returns False if an error ended it early. Raises Quit.

        `names_lines`: errors name the line and the statement.
        """
        file = "" if names_lines else None  # to InputPlace, None means that line numbers are not shown
        return self._run([f"{text}\n"], file)

    def run_file(self, path: str) -> bool:
        """Run a script file, as `run_lines` does."""
        try:
            file = open_script(path)
        except Error as error:
            return self.failures.add(error, None)
        with file:
            return self.run_lines(file, path)

    def run_lines(self, lines: BinaryIO | Iterable[bytes], name: str = "") -> bool:
        """Run a script of any length. Returns False if an error ended it early. Raises Quit.

        Errors show `name` before their line numbers.
        """
        held = self.ending.held_interrupt
        if held is not None and self._one_transaction is not None and is_piped(lines):
            return self.failures.add(*held)  # Ctrl-C may have cut this script off
        try:
            with self.position.inside(lines, name):
                return self._run(self.position.pieces(self.console), name)
        finally:
            if not self.reads_script:  # the interrupt must not stop what the user types next at the prompt
                self.ending.held_interrupt = None

    def _run(self, pieces: Iterable[str] | Iterable[bytes], file: str | None) -> bool:
        """Run all pieces. `file` is None if line numbers have no meaning."""
        source = ScriptPieces(pieces, file or "", None if isinstance(pieces, list) else self.position.file)
        if not (self.position.in_script or self.resuming.is_reading):  # each input at the prompt stands for itself
            self.position.committed, self.failures.has_told_what_stays = 0, False
        self.resuming.enter(source)
        try:
            for piece, items in source:
                self.has_read_text = self.has_read_text or bool(piece.strip())
                if not self._run_items(items, file, len(piece)):
                    return False
        except (IncompleteStatement, UnreadableScript) as error:
            goes_on = self.failures.add(error, InputPlace(file, error.line, self.position.number + 1))
            return goes_on and isinstance(error, IncompleteStatement)  # an unreadable script never goes on
        except Cancelled:
            self.failures.add(self.ending.interrupt_error(), self.position.place)
            return False
        except OutputFailed as error:
            return self.failures.output_failed(error)
        except Error as error:
            self.failures.add(error, None)
            return False
        finally:
            self.resuming.leave()
        return True

    def _run_items(self, items: Sequence[Item], file: str | None, size: int) -> bool:
        """Run the items in a piece of the input, whose length is `size`. Returns whether to go on."""
        index = 0
        while index < len(items):
            if self.ending.held_interrupt is not None and not self._quits(items[index]):
                return self.failures.add(*self.ending.held_interrupt)
            is_command = isinstance(items[index], DotCommand)
            runs_alone = is_command or self.position.number < self.position.first
            batch = None if runs_alone else self._executor.batch(items, index)
            behind = items[index + 1 : index + 1 + (1 if is_command else _LOOKAHEAD_ITEMS)]
            if not self._run_item(items[index], batch, file, behind):
                if not self.reads_script:  # in a script, nobody expects them to run
                    self.left_out += items[index + 1 :]
                return False
            if batch is not None:
                done = batch.done
            elif is_command:  # no query is sent in advance across a dot-command
                done = 1
            else:
                done = 1 + self._executor.show_arrived()  # plus the next queries that are answered already
            self.position.number += done - 1  # `_run_item` has counted the first one
            index += done
            self.position.show_progress(size * index // len(items))
        return True

    # Run one item.

    def _run_item(self, item: Item, batch: CombinedStatements | None, file: str | None, behind: Sequence[Item]) -> bool:
        """Run one item, or the `batch` that begins with it. Returns whether to go on.

        Ctrl-C raises Cancelled. If the item's outcome is then unknown, `cancelled.doubt` is the error that says so.
        """
        session = self.session
        place = self.position.begin(file, item.line, bool(behind), session.transaction.in_progress)
        self._executor.ran = None  # the statement that this item has completed
        self._had_unconfirmed_reads = session.reads.is_open  # see `_with_lost_reads`
        session.load.is_running = self.reads_script  # a script may load much data (see large_loads.py)
        interrupts, commits = times_interrupted(), session.commit_count
        may_be_cut_off = isinstance(item, DotCommand) and not behind and self.ending.may_be_cut_off()
        goes_on = True
        try:
            goes_on = self._dispatch(item, batch, place, behind)
            self.position.is_done = True
        except Cancelled as cancelled:
            reason = cancelled.doubt or self.ending.interrupt_error()  # an unknown outcome must not be hidden by Ctrl-C
            goes_on = self._fail_or_hold(reason, place, behind) and not cancelled.doubt
        except Error as error:
            failed_at = self._one_transaction and self._one_transaction.failed_at  # an earlier statement, run again
            goes_on = self._fail_or_hold(self._with_lost_reads(error), failed_at or place, behind)
        except SeenEnough:  # the reader of the result needs no more of it, as after leaving the pager
            pass
        except OutputFailed as error:
            goes_on = self.failures.output_failed(error, in_statement=not isinstance(item, DotCommand))
        except OSError, Quit:
            raise  # these end the program, and are no failure of the item
        except Exception as error:
            sql = None if batch or isinstance(item, DotCommand) else item.text
            goes_on = self._fail_or_hold(self._executor.after_bug(error, sql), place, behind)
        finally:
            goes_on = self._end_item(place, has_committed=session.commit_count != commits) and goes_on
        is_interrupted = forget() or self.console.environment.is_ending  # `forget` takes a waiting interrupt
        if is_interrupted and goes_on:
            goes_on = self._after_late_interrupt(place, behind)
        if goes_on and times_interrupted() != interrupts:
            return self.ending.stop_behind(item, may_be_cut_off)
        return goes_on

    def _after_late_interrupt(self, place: InputPlace, behind: Sequence[Item]) -> bool:
        """Let an interrupt that came too late for the item at `place` stop the next one. Returns whether to go on."""
        if self.ending.held_interrupt is not None:
            return True
        known_place = None if self.position.place is None else place
        return self._fail_or_hold(self.ending.interrupt_error(), known_place, behind)

    def _quits(self, item: Item) -> bool:
        """Whether the item ends the input, so that an interrupt before it leaves nothing undone."""
        return isinstance(item, DotCommand) and is_quit(self, item.text)

    def _dispatch(
        self, item: Item, batch: CombinedStatements | None, place: InputPlace, behind: Sequence[Item]
    ) -> bool:
        """Run a dot-command, a batch or a statement. Returns whether to go on. Raises Error."""
        if not self.resuming.begin(item, place):
            return False
        if place.number < self.position.first:  # with --resume-from, an earlier run has carried it out
            return True
        if isinstance(item, DotCommand):
            return self._run_command(item.text)
        if _is_of_mysql(item.text):
            return self._run_as_statement(item.text, lambda: self._run_translation(item.text))
        if batch is not None:
            self._executor.run_together(batch)
        else:
            self.execute(item.text, behind=behind)
        return True

    def _end_item(self, place: InputPlace, has_committed: bool) -> bool:
        """Note the item's commit, and finish its output. Returns whether to go on."""
        if has_committed:  # the items of a nested script have noted their own, greater numbers
            self.position.committed = max(self.position.committed, place.number)
        self.resuming.end(place)
        try:
            self.console.done()
        except Error as error:  # its result could not be written to a file
            ran = self._executor.ran
            if ran is None:
                return self.failures.add(error, place)
            return self.failures.add(self._executor.after_running(ran, error), place)
        return True

    def _run_command(self, text: str) -> bool:
        """Run a dot-command. Returns whether to go on. Raises Error."""
        if use := self.resuming.use:  # the ResumeTracker has parsed the line already
            command, words = use.command, use.words
        else:
            command, words = find_command(self, text)
        self.check_command(command, words)
        if self._one_transaction is not None:
            prepare_transaction(self._one_transaction, self, command, words)
        if self.options.echo:
            self.console.line(text)
        if not (words and command.name in _GIVE_A_STATEMENT):
            goes_on = command.run(self, words)
            if command.changes and "--dry-run" not in words and not self.session.transaction.in_progress:
                self.position.committed = self.position.number  # it may have used a session of its own
            return goes_on
        outcome = Outcome.NOT_APPLIED if command.name == "edit" else Outcome.APPLIED  # an unchanged text is not run
        return self._run_as_statement(text, lambda: command.run(self, words), outcome)

    def check_command(self, command: DotCommandSpec, words: Sequence[str]) -> None:
        """A subclass raises Error here for a dot-command that it does not allow."""

    def _run_translation(self, sql: str) -> bool:
        """Run what stands for a phrase of MySQL, such as `.tables` for SHOW TABLES. Returns whether to go on."""
        translation = from_mysql(self, sql)
        if translation.startswith((".", "\\")):
            return self._run_command(translation)
        self.execute(translation)
        return True

    def _run_as_statement(self, text: str, run: Callable[[], bool], outcome: Outcome = Outcome.APPLIED) -> bool:
        r"""Run an item that the user takes for a statement, so that \g must not repeat the statement before it.

        If `run` adds no statement to `recent`, the item's `text` is recorded there, after a success with `outcome`.
        """
        before, failures = self.recent.latest, self.failures.count
        goes_on = False
        try:
            goes_on = run()
        finally:
            if self.recent.latest is before:
                has_succeeded = goes_on and self.failures.count == failures
                self.recent.add_unsent(text, outcome if has_succeeded else Outcome.NOT_APPLIED)
        return goes_on

    def execute(self, sql: str, params: Sequence[Value] | None = None, behind: Sequence[Item] = ()) -> None:
        """Run one statement, with these values or the stored ones for its parameters. Raises Error.

        `behind`: the items after it. Declined is raised if the user answers no to a question about the statement.

        `retry_rule.suspect` is an earlier statement that may have hung its node. While that node is missing, a script
        that goes on after errors may not run another long statement.

        A typed statement may stay unsent because one of our own queries has failed before it. `not_run` then removes
        what the error says about that query, so that the user does not take it for the outcome of the statement.
        """
        session = self.session
        # A CREATE among the next items may be a reason to create a missing database, unless the session is read-only.
        session.creation.behind = () if session.readonly else behind
        session.foreign_keys.following = self.resuming.following
        before = self.recent.latest
        try:
            if session.retry_rule.suspect and self.reads_script and self.options.keeps_going:
                session.retry_rule.check_next(Statement(sql), session.transaction.has_changes)
            self._executor.run_statement(sql, params, behind)
        except (Error, Cancelled) as error:
            is_unsent = self.recent.latest is before
            if is_unsent:
                self.recent.add_unsent(sql)
            if isinstance(error, Declined) or (is_unsent and not self.position.in_script and isinstance(error, Error)):
                raise not_run(error) from None
            raise
        finally:
            if (latest := self.recent.latest) and latest is not before:
                latest.values = params
        ran = self._executor.ran
        if ran is not None and ran.may_shrink and not self.is_on_files:
            after_shrinking(ran, session, self.console)

    @cached_property
    def _guard(self) -> KubernetesGuard:
        return KubernetesGuard(self.console)

    def guard(self, statement: Statement, is_typed: bool) -> bool:
        """Warn if the statement would break Kubernetes. Returns whether the user was asked. Raises Error."""
        if self.is_on_files:  # the nodes are stopped, and Kubernetes reads all rows anew when they start
            return False
        with self.console.checking():
            return self._guard.check(statement, self.session, is_typed, self._one_transaction is not None)

    def labels(self, statement: Statement) -> Callable[[Page], Page] | None:
        """A function that describes Kubernetes' binary values in a result; None if they are shown as they are."""
        return labels(statement, self.console)

    # Failures.

    def _fail_or_hold(self, error: Error, place: InputPlace | None, behind: Sequence[Item]) -> bool:
        """Report the error of an item, unless it is an interrupt that has come too late. Returns whether to go on."""
        if self.ending.holds_back(error, place, has_more=bool(behind)):
            return True
        goes_on = self.failures.add(self._with_read_only_setting(error), place)
        is_declined = isinstance(error, Declined) and not self.position.in_script  # at the prompt, "no" ends a paste
        return goes_on and not is_declined

    def _with_lost_reads(self, error: Error) -> Error:
        """Add to the error about a lost connection that earlier results may be stale, so that no notice has to follow.

        A read is unconfirmed until it is known that the node which answered it was still the leader.

        `error.survives` means that the connection is still there. `reads.lost` says why some reads can never be
        confirmed, and `take_lost` clears that, so that it is not reported again. With --fresh (`must_be_fresh`),
        earlier unconfirmed reads are reported later, as a failure of their own.
        """
        reads = self.session.reads
        if error.survives or not (reads.lost and self.session.was_cut_off):
            return error
        if not self._had_unconfirmed_reads:
            reads.take_lost()  # only the result that this error has cut off is unconfirmed
        elif not self.console.must_be_fresh:
            reads.take_lost()
            return error.amended(Effect.UNCONFIRMED_RESULTS)
        return error

    def _with_read_only_setting(self, error: Error) -> Error:
        """If the setting read_only has refused a statement, say where it is set, and how to override it."""
        if not (isinstance(error, Refused) and error.statement and self.session.readonly) or self.is_on_files:
            return error
        statement, origin = Statement(error.statement), self.chosen.origin("read_only")
        if statement.reads or statement.control or not self.chosen.flag("read_only") or origin == "--readonly":
            return error
        advice = f"The setting read_only is on ({origin}). To allow writes, start dqshell with --no-readonly."
        return error.amended(advice=f"{error.advice} {advice}".lstrip())

    # The end.

    def finish(self) -> int:
        """End the input, and return the exit code."""
        return self.ending.finish(self.chosen_exit_code)


def _is_of_mysql(sql: str) -> bool:
    """Whether this is a phrase of MySQL that we translate. Most statements are ruled out without a slow import."""
    if sql[:3].upper() not in ("SHO", "USE", "DES"):
        return False
    return is_of_mysql(sql)
