"""Run input, from the prompt, scripts or the command line: one statement or command after another.

Statements and dot-commands are both called items, and are numbered from 1. The `Interpreter` runs dot-commands itself,
and gives statements to an Executor (dqshell/sql/executor.py), which may run several of them together as a batch. Each
error goes to `Failures`, which reports it, and decides the exit code and whether the input goes on. A parameter
`behind` has the items that follow the current one, as far as they have been read. run.py and the prompt feed the input
to `run`, `run_file` or `run_lines`, and call `finish` at its end.

Ctrl-C must not make a script fail that has done all its work:

    INSERT INTO books VALUES (7);   -- Ctrl-C arrives just after this was applied
    .quit

So such an interrupt is held back in `_held_interrupt`. It is reported only if an item other than .quit follows.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, BinaryIO

from ...config.schema import CLUSTER
from ...config.settings import ChosenSettings
from ...driver import Session
from ...driver.sessions.transaction import Stage
from ...errors import Error, InterfaceError, Interrupted, Outcome, Refused
from ...errors.bugs import unforeseen
from ...errors.classes import Cancelled, interrupted, interrupted_behind, partly_done
from ...errors.facts import CUT_SHORT, Effect, ExitCode, Partial
from ...output.asking import Declined
from ...output.console import Console, SeenEnough
from ...output.report import InputPlace
from ...sql.executor import Executor, check_reads
from ...sql.failures import Failures, InputPosition, not_run
from ...sql.resuming.upcoming import ScriptPieces
from ...sql.script import DotCommand, Item
from ...sql.script_file import has_ended, has_writer, is_piped, open_script, readable
from ...sqltext.splitter import IncompleteStatement, UnreadableScript
from ...sqltext.statement import COMMIT, Statement
from ...system.environment import OutputFailed
from ...system.interrupts import forget, times_interrupted
from ...wire.values import Value
from ..framework.call import Quit
from .kubernetes import KubernetesGuard, Page, labels
from .resuming import ResumeTracker

if TYPE_CHECKING:
    from ...output.progress import ProgressLine
    from ...sql.batches import CombinedStatements
    from ...sql.parameters import Parameters
    from ..framework.dot_command import DotCommandSpec


_MAX_SCRIPT_DEPTH = 25  # levels of nested scripts, the same as in sqlite3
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
        self._executor = Executor(
            session, console, self, in_script=in_script, keep_going=keep_going, one_transaction=one_transaction
        )
        self.chosen = chosen or ChosenSettings(CLUSTER)
        self.console = console
        self.options = self._executor.options
        self.recent = self._executor.recent
        self._one_transaction = self._executor.one_transaction
        self._in_script = in_script
        self.position = InputPosition(first)
        self.resuming = ResumeTracker(self, is_on=in_script or first > 1, skips_transactions=one_transaction)
        self.failures = Failures(self._executor, console, self.position, self.resuming, in_script)
        self.chosen_exit_code: int | None = None  # the exit code that the user has given to .quit
        self.left_out: list[Item] = []  # typed input behind a failure; the prompt reports and clears it
        self._commands = commands
        self.is_on_files = False  # the database was opened from files, and not on a cluster
        self._guard = KubernetesGuard(console)
        self.script = ""  # the path of the innermost script, if it has one
        self._depth = 0  # level of nested scripts
        self._progress: ProgressLine | None = None
        self._input: BinaryIO | Iterable[bytes] = ()  # the script that is being read
        self.has_read_text = False  # whether there was any input, if only a comment
        self._held_interrupt: tuple[Error, InputPlace | None] | None = None  # reported only if more than .quit follows
        self._has_changed = False  # a dot-command, or an earlier session, may have changed something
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
            from ..prompt.catalog import COMMANDS

            self._commands = COMMANDS
        return self._commands

    @property
    def reads_script(self) -> bool:
        """Whether the items come from a script: either the whole input is one (`in_script`), or `.read` is running."""
        return self._in_script or self._depth > 0

    @property
    def has_begun(self) -> bool:
        return self.position.number > 0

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
        failures = self.failures.count
        if self._in_script:
            self.check_reads()  # only their own connection can confirm them
        self._has_changed |= self.session.has_committed
        self.session.close()
        self._executor.session = session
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
            return self._report_failure(error, None)
        with file:
            return self.run_lines(file, path)

    def run_lines(self, lines: BinaryIO | Iterable[bytes], name: str = "") -> bool:
        """Run a script of any length. Returns False if an error ended it early. Raises Quit.

        Errors show `name` before their line numbers.
        """
        if self._depth == _MAX_SCRIPT_DEPTH:
            raise InterfaceError(f"{name}: scripts are nested more than {_MAX_SCRIPT_DEPTH} deep")
        if self._held_interrupt is not None and self._one_transaction is not None and is_piped(lines):
            return self._report_failure(*self._held_interrupt)  # see `_may_be_cut_off`
        self._depth += 1
        outer = self._input, self.script
        self._input, self.script = lines, name
        try:
            return self._run(self._read_with_progress(lines, name), name)
        finally:
            self._input, self.script = outer
            self._depth -= 1
            if not self.reads_script:  # the interrupt must not stop what the user types next at the prompt
                self._held_interrupt = None

    def _read_with_progress(self, lines: BinaryIO | Iterable[bytes], name: str) -> Iterator[bytes]:
        """Yield the bytes of a script in pieces, as they are read. Shows progress on a terminal."""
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
        source = ScriptPieces(pieces, file or "", None if isinstance(pieces, list) else self._input)
        self.resuming.enter(source)
        try:
            for piece, items in source:
                self.has_read_text = self.has_read_text or bool(piece.strip())
                if not self._run_items(items, file, len(piece)):
                    return False
        except (IncompleteStatement, UnreadableScript) as error:
            goes_on = self._report_failure(error, InputPlace(file, error.line, self.position.number + 1))
            return goes_on and isinstance(error, IncompleteStatement)  # an unreadable script never goes on
        except Cancelled:
            self._report_failure(self._interrupt_error(), self.position.place)
            return False
        except OutputFailed as error:
            return self.failures.output_failed(error)
        except Error as error:
            self._report_failure(error, None)
            return False
        finally:
            self.resuming.leave()
        return True

    def _run_items(self, items: Sequence[Item], file: str | None, size: int) -> bool:
        """Run the items in a piece of the input, whose length is `size`. Returns whether to go on."""
        index = 0
        while index < len(items):
            if self._held_interrupt is not None and not self._quits(items[index]):
                return self._report_failure(*self._held_interrupt)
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
            self.position.number += done - 1  # `_begin_item` has counted the first one
            index += done
            if self._progress is not None:
                passed = size * index // len(items) if self._depth == 1 else 0  # bytes of the outermost script
                self._progress.update(passed, self.position.number)
        return True

    # Run one item.

    def _run_item(self, item: Item, batch: CombinedStatements | None, file: str | None, behind: Sequence[Item]) -> bool:
        """Run one item, or the `batch` that begins with it. Returns whether to go on.

        Ctrl-C raises Cancelled. If the item's outcome is then unknown, `cancelled.doubt` is the error that says so.
        """
        place = self._begin_item(item, file, has_more=bool(behind))
        interrupts = times_interrupted()
        may_be_cut_off = isinstance(item, DotCommand) and not behind and self._may_be_cut_off()
        goes_on = True
        try:
            goes_on = self._dispatch(item, batch, place, behind)
            self.position.is_done = True
        except Cancelled as cancelled:
            reason = cancelled.doubt or self._interrupt_error()  # an unknown outcome must not be hidden by Ctrl-C
            goes_on = self._fail_or_hold(reason, place, behind) and not cancelled.doubt
        except Error as error:
            failed_at = self._one_transaction and self._one_transaction.failed_at  # an earlier statement, run again
            goes_on = self._fail_or_hold(self._with_lost_reads(error), failed_at or place, behind)
        except SeenEnough:  # the reader of the result needs no more of it, as after leaving the pager
            pass
        except OutputFailed as error:
            goes_on = self.failures.output_failed(error, in_statement=not isinstance(item, DotCommand))
        except (OSError, Quit):
            raise  # these end the program, and are no failure of the item
        except Exception as error:
            sql = None if batch or isinstance(item, DotCommand) else item.text
            goes_on = self._fail_or_hold(self._after_bug(error, sql), place, behind)
        finally:
            goes_on = self._end_item(place) and goes_on
        # An interrupt that came too late for this item stops the next one.
        is_interrupted = forget() or self.console.environment.is_ending  # `forget` takes a waiting interrupt
        if is_interrupted and goes_on and self._held_interrupt is None:
            known_place = None if self.position.place is None else place
            goes_on = self._fail_or_hold(self._interrupt_error(), known_place, behind)
        if goes_on and times_interrupted() != interrupts:
            return self._stop_behind(item, may_be_cut_off)
        return goes_on

    def _stop_behind(self, item: Item, may_be_cut_off: bool) -> bool:
        """Stop the input after an item that Ctrl-C has ended without an error, such as a `.watch` or a pager.

        Returns whether to go on. `may_be_cut_off`: what `_may_be_cut_off` said before the item.

        In a script, the interrupt is usually only held back, and True is returned, so that a .quit can still follow.
        `_run_items` stops at any other item.
        """
        if self._in_script and not isinstance(item, DotCommand):
            return True  # the Ctrl-C was meant for the program that got the result, such as a pager
        self.failures.interrupted = True
        if not self.reads_script:
            return False
        error = Interrupted("interrupted; the rest of the script was not run")
        if may_be_cut_off:
            advice = (
                "Ctrl-C may also have stopped the program that pipes the script in, so dqshell cannot tell whether the "
                "script is complete. To commit after a .watch, mark the script's end with .quit on the next line. Send "
                "both lines at once, for example with one printf, so that .quit arrives before you press Ctrl-C."
            )
            return self._report_failure(error.amended(advice=advice), None)
        self._held_interrupt = self._held_interrupt or (error, None)
        return True

    def _may_be_cut_off(self) -> bool:
        """Whether --transaction is in use, and a program is still writing the input into our pipe.

        Ctrl-C also ends that program. A script that is cut off would then look complete, and be committed.
        """
        return self._one_transaction is not None and has_writer(self._input)

    def _quits(self, item: Item) -> bool:
        """Whether the item ends the input, so that an interrupt before it leaves nothing undone."""
        from .resumable import is_quit

        return isinstance(item, DotCommand) and is_quit(self, item.text)

    def _begin_item(self, item: Item, file: str | None, has_more: bool) -> InputPlace:
        """Count an item, and return its place. `position.began` is the item that began the open transaction."""
        position, transaction = self.position, self.session.transaction
        position.number += 1
        position.if_interrupted = self._executor.ran = None  # `ran` is the statement that this item has completed
        position.is_done = False
        self._had_unconfirmed_reads = self.session.reads.is_open  # see `_with_lost_reads`
        self.session.load.is_running = self.reads_script  # a script may load much data (see large_loads.py)
        if not transaction.in_progress:
            position.began = position.number
        is_one_of_many = self._in_script and (position.number > 1 or has_more)
        position.place = InputPlace(file, item.line, position.number, is_one_of_many)
        return position.place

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
            self._executor.run_together(batch, place)
        else:
            self.execute(item.text, behind=behind)
        return True

    def _end_item(self, place: InputPlace) -> bool:
        """Finish the item's output. Returns whether to go on."""
        self.resuming.end(place)
        try:
            self.console.done()
        except Error as error:  # its result could not be written to a file
            ran = self._executor.ran
            if ran is None:
                return self._report_failure(error, place)
            return self._report_failure(self._executor.after_running(ran, error), place)
        return True

    def _after_bug(self, error: Exception, sql: str | None) -> Error:
        """The error for an unexpected exception. `sql` is None for a dot-command, and for a batch."""
        bug = unforeseen(error)
        if self._executor.one_transaction is not None:  # the failure rolls all of it back, which is reported then
            return bug
        if sql is None:
            return bug.amended(partial=CUT_SHORT)
        if self._executor.ran is not None:
            return self._executor.after_running(self._executor.ran, bug)
        # The statement was not sent: after sending, the driver turns every exception into an error with an outcome.
        return bug.amended(statement=sql)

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

    def _run_command(self, text: str) -> bool:
        """Run a dot-command. Returns whether to go on. Raises Error."""
        if use := self.resuming.use:  # the ResumeTracker has parsed the line already
            command, words = use.command, use.words
        else:
            from .resumable import find_command

            command, words = find_command(self, text)
        if self._one_transaction is not None:
            from .resumable import prepare_transaction

            prepare_transaction(self._one_transaction, self, command, words)
        if self.options.echo:
            self.console.line(text)
        self._has_changed |= command.changes
        if not (words and command.name in _GIVE_A_STATEMENT):
            return command.run(self, words)
        outcome = Outcome.NOT_APPLIED if command.name == "edit" else Outcome.APPLIED  # an unchanged text is not run
        return self._run_as_statement(text, lambda: command.run(self, words), outcome)

    def _run_translation(self, sql: str) -> bool:
        """Run what stands for a phrase of MySQL, such as `.tables` for SHOW TABLES, and count it as one item."""
        from ..prompt.other_shells import from_mysql

        translation = from_mysql(self, sql)
        with self.resuming.translating():
            return self.run(translation)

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
        before = self.recent.latest
        try:
            if session.retry_rule.suspect and self.reads_script and self.options.keeps_going:
                session.retry_rule.check_next(Statement(sql), session.transaction.has_changes)
            is_typed = not self.reads_script
            self._executor.run_statement(sql, params, self.position.place, is_typed=is_typed, behind=behind)
        except (Error, Cancelled) as error:
            is_unsent = self.recent.latest is before
            if is_unsent:
                self.recent.add_unsent(sql)
            if isinstance(error, Declined) or (is_unsent and not self._in_script and isinstance(error, Error)):
                raise not_run(error) from None
            raise
        finally:
            if (latest := self.recent.latest) and latest is not before:
                latest.values = params
        ran = self._executor.ran
        if ran is not None and ran.may_shrink and not self.is_on_files:
            from .shrunk import after_shrinking

            after_shrinking(ran, session, self.console)

    def guard(self, statement: Statement, is_typed: bool) -> bool:
        """Warn if the statement would break Kubernetes. Returns whether the user was asked. Raises Error."""
        if self.is_on_files:  # the nodes are stopped, and Kubernetes reads all rows anew when they start
            return False
        with self.console.checking():
            return self._guard.check(statement, self.session, is_typed, self._one_transaction is not None)

    def labels(self, statement: Statement) -> Callable[[Page], Page] | None:
        """A function that describes Kubernetes' binary values in a result; None if they are shown as they are."""
        if self.reads_script:
            return None
        return labels(statement, self.console)

    # Failures.

    def _interrupt_error(self) -> Interrupted:
        """The error for an interrupt outside of a statement, perhaps after the last one."""
        if self.position.if_interrupted is not None:
            return self.position.if_interrupted()
        if self._one_transaction is not None and self._one_transaction.is_committed:
            return interrupted_behind(COMMIT)
        ran = self._executor.ran
        if ran is not None and ran.lasts:
            if self.session.transaction.is_lost:
                return interrupted(self.session.transaction.loss)
            if self.session.transaction.in_progress:
                return Interrupted(f"interrupted after {ran.verb} had run; the open transaction is not committed yet")
            return interrupted_behind(ran.sql)
        return Interrupted("interrupted")

    def _fail_or_hold(self, error: Error, place: InputPlace | None, behind: Sequence[Item]) -> bool:
        """Report an error, and return whether to go on.

        An interrupt after what seems to be the last statement of a script is held back instead. If nothing follows, it
        came too late to matter, and the script has succeeded. An interrupt is always reported if only a part of the
        work was done (`error.stays`), as when a write was applied, but its result was not shown.
        """
        was_done = isinstance(error, Interrupted) and error.outcome is Outcome.APPLIED and not error.stays
        may_be_last = self._in_script and not behind and self._depth < 2  # more may follow a nested script
        if was_done and may_be_last and has_ended(self._input):
            self._held_interrupt = error, place
            return True
        return self._report_failure(error, place)

    def _report_failure(self, error: Error, place: InputPlace | None) -> bool:
        """Report an error. Returns whether to go on."""
        goes_on = self.failures.add(self._with_read_only_setting(error), place, self.reads_script)
        return goes_on and (self._in_script or not isinstance(error, Declined))  # at the prompt, a "no" ends a paste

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
        """End the input, and return the exit code. Report an open transaction, which is not applied."""
        earlier_failures = self.failures.count
        transaction = self._one_transaction
        try:
            self._finish_output()
            self._end_one_transaction()
        except Cancelled:
            came_too_late = transaction is not None and transaction.is_committed
            if self.failures.exit_code is ExitCode.OK and not came_too_late:
                place = None if transaction else self.position.place
                self._report_failure(self._interrupt_error(), place)
            self._end_one_transaction()
        if self._in_script:
            self.check_reads()
        try:
            self._sum_up()
            self.session.close()
        except Cancelled:
            pass  # everything is done
        # The code of .quit overrides the failures before it, but not one that has come to light in this method.
        if self.chosen_exit_code is not None and self.failures.count == earlier_failures:
            return self.chosen_exit_code
        return self.failures.exit_code

    def _finish_output(self) -> None:
        """Write the last results. If that fails, the transaction around all statements is not committed."""
        try:
            self.console.send_to(None)  # flushes stdout first
        except Error as error:  # a result could not be written to its file
            self._report_failure(error, None)
        except OutputFailed as error:
            self.failures.output_failed(error, at_end=True)

    def check_reads(self) -> None:
        """Report rows that may be out of date."""
        try:
            check_reads(self.session, self.console)
        except Error as error:
            if self._in_script and (self._has_changed or self.session.has_committed):
                advice = "Do not rely on these results. Repeat only the queries: the whole input would write twice."
                error = partly_done(error, Partial("the changes that the input has made"), advice)
            self._report_failure(error, None)

    def _end_one_transaction(self) -> None:
        transaction = self._one_transaction
        if transaction is None or transaction.is_committed:
            return
        try:
            transaction.finish(self.failures.exit_code is ExitCode.OK and not self.chosen_exit_code)
        except Error as error:
            if error.outcome is not Outcome.APPLIED:  # APPLIED: an interrupt came after the commit
                self._report_failure(error, transaction.failed_at)

    def _sum_up(self) -> None:
        """Report a transaction that was left open, the number of failures, and an input that ended too early.

        A transaction is EXPIRED if it was rolled back between two statements, and the user has not been told yet.
        """
        transaction = self.session.transaction
        # A script may end before any statement has met the loss of its transaction.
        is_unreported = transaction.stage is Stage.EXPIRED or (self._in_script and not self.failures.count)
        is_left = transaction.is_open or (transaction.is_lost and is_unreported)
        if is_left and self.failures.has_stopped:
            self.console.caveat("the open transaction is rolled back: none of its statements was applied")
        elif is_left:
            self.failures.report(Error("the input ended inside a transaction, which is rolled back: not applied"))
        if self._in_script and self.options.keeps_going and self.failures.count > 1:
            self.console.notice(
                f"{self.failures.count} of {self.position.number} statements failed; the exit code is that of the "
                "first failure"
            )
        if self.position.number < self.position.first - 1 and self.failures.exit_code is ExitCode.OK:
            self.console.caveat(f"no statement was run: the input ends before statement {self.position.first}")


def _is_of_mysql(sql: str) -> bool:
    """Whether this is a phrase of MySQL that we translate. Most statements are ruled out without a slow import."""
    if sql[:3].upper() not in ("SHO", "USE", "DES"):
        return False
    from ..prompt.other_shells import is_of_mysql

    return is_of_mysql(sql)
