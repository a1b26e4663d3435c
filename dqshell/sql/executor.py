"""Run single statements for the interpreter, and show their results.

The interpreter (commands/sql/interpreter.py) goes through the items of the input, which are statements and
dot-commands. It hands each statement to `Executor.run_statement`, which takes these steps:

1. Ask the user if the statement is dangerous or may run for long, and look up the values of its parameters.
2. Send it through the driver's session, or through `OneTransaction` with --transaction. An UPDATE or DELETE with
   double quotes goes through mistyped_names.py.
3. Write its rows page by page, with the renderer of the current format.
4. Record its outcome for `.last`, and print what switches such as `.timer` ask for.

Scripts have two shortcuts that save round trips: queries are sent in advance (pipeline.py), and writes in a transaction
are combined into batches (batches.py). Errors are raised here, and reported by failures.py.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Protocol

from ..driver import Result, Session
from ..driver.sessions.further_rows import MeasuredDelete
from ..driver.sessions.ignored_pragmas import without_effect
from ..errors import Error, InterfaceError, Interrupted, Outdated
from ..errors.bugs import unforeseen
from ..errors.classes import Cancelled, interrupted
from ..errors.facts import CUT_SHORT, Effect
from ..output.console import Console, SeenEnough
from ..output.recent import MAX_KEPT_STATEMENTS, RecentStatement, RecentStatements
from ..render.renderer import Renderer
from ..sqltext.placeholders import parameter_names
from ..sqltext.statement import Statement, parsed
from ..system import clock
from ..system.environment import OutputFailed
from ..system.interrupts import note
from ..wire.rows import Page
from ..wire.values import Value
from .pipeline import Pipeline
from .position import InputPosition
from .script import FAILED_DUMP, FAILED_UNDO, Item
lazy from ..output.progress_line import FileProgress
lazy from .batches import CombinedStatements, Combiner
lazy from .destructive import ask_about
lazy from .long_statements import ask_if_long
lazy from .mistyped_names import run_strictly
lazy from .one_transaction import OneTransaction
lazy from .parameters import Parameters
lazy from .query_plan import explained, tree

_QUICK_ANSWER_SECONDS = 0.1  # if an answer takes longer, sending queries in advance gains nothing


class ApplicationHints(Protocol):
    """What the interpreter knows about the application that uses the database, such as Kubernetes."""

    def guard(self, statement: Statement, is_typed: bool) -> bool:
        """Warn before a statement that may write. Returns whether the user was asked. Raises Error."""

    def labels(self, statement: Statement) -> Callable[[Page], Page] | None:
        """A function that replaces values in this statement's result for the prompt, or None."""


class RunOptions:
    """sqlite3's switches, which dot-commands such as `.timer on` set, and the counts that `.changes` shows.

    echo, timer, changes  as the dot-commands of these names
    plans                 show the plan of each statement before it runs (.eqp)
    keeps_going           go on after errors (.bail off)
    is_behind             the counts lack the changes of a batch (batches.py), so `.changes on` must ask the server
    """

    def __init__(self, keeps_going: bool) -> None:
        self.echo = self.timer = self.changes = self.plans = False
        self.keeps_going = keeps_going
        self.is_behind = False
        self._last: int | None = 0  # None if the count was lost with the server's answer
        self._total = 0

    @property
    def reports_each_statement(self) -> bool:
        return self.echo or self.timer or self.changes or self.plans

    def count(self, changed: int, total: int) -> None:
        """Set the counts that the server has for this connection."""
        self._last = changed
        self._total = total
        self.is_behind = False

    def after(self, console: Console, done: RecentStatement) -> None:
        """Print the lines of `.changes` and `.timer` after a statement has succeeded."""
        if done.statement.changes_rows:
            self._last = done.changed
            self._total += done.changed or 0
        if self.changes:
            last = "unknown" if self._last is None else self._last
            console.line(f"changes: {last}   total_changes: {self._total}")
        if self.timer:
            done.ended()
            # The prompt's footer shows the same time, unless more rows came long after the first ones (`went_on`).
            if done.went_on or not console.has_footer:
                console.say(f"Run Time: real {done.lasted():.3f}")


class Executor:
    """Runs statements on a session one after another, and shows their results. Raises their errors.

    position         how far the input has come. In a script, nobody reads an answer before the next statement, so the
                     next queries can be sent in advance
    options          the switches such as .echo and .timer
    recent           remembers the outcome of the last statements
    one_transaction  the transaction around all statements, if there is one
    ran              the last statement that was completed, until the interpreter starts something else
    """

    def __init__(
        self,
        session: Session,
        console: Console,
        position: InputPosition,
        application: ApplicationHints,
        *,
        keep_going: bool,
        one_transaction: bool,
    ) -> None:
        self.session = session
        session.transaction.is_scripted = True
        self.options = RunOptions(keep_going)
        self.recent = RecentStatements()
        self.one_transaction: OneTransaction | None = None
        self.ran: Statement | None = None
        self._console = console
        self._application = application
        self._position = position
        self._parameters: Parameters | None = None
        self._pipeline = Pipeline()
        self._was_quick = False  # whether the last answer came within _QUICK_ANSWER_SECONDS
        self._watched = ""  # the statement that `.watch` repeats, once its first round was allowed
        self._combiner: Combiner | None = None  # created after the first change of rows in a script's transaction
        if one_transaction:
            self.one_transaction = OneTransaction(session, console)

    @property
    def parameters(self) -> Parameters:
        if self._parameters is None:
            self._parameters = Parameters()
        return self._parameters

    def run_statement(self, sql: str, params: Sequence[Value] | None, behind: Sequence[Item]) -> None:
        """Run one statement, with these values or the stored ones for its parameters. Raises Error.

        `behind`: the items that follow it, of which some may be sent in advance.
        """
        is_typed = not self._position.reads_script
        sent = self._pipeline.take(sql)  # the parsed statement if it was itself sent in advance; otherwise None
        statement = sent or _parse(sql)
        if statement.verb == "DELETE" and self._console.has_footer:
            statement = MeasuredDelete(sql)  # also counts the rows that foreign keys and triggers change
        along: Sequence[Statement] = ()  # the later queries that are sent together with this statement
        if sent is None and params is None and behind and self._may_send_ahead():
            along = self._pipeline.fill(statement, behind)
        if not self._admits(statement, is_typed):
            return
        if self.options.echo:
            self._console.line(f"{sql};")
        if params is None:
            # A query that was sent in advance has no parameters.
            params = self._stored_values(sql) if sent is None else ()
        if self.options.plans:
            self._show_plan(statement, params)
        if is_typed and self._console.environment.interactive:
            self._ask_if_long(statement, params)

        done = RecentStatement(statement, self._console.clock)
        try:
            result = self._send_strictly(done, params, along)
            self._report(statement, result, done, was_sent_ahead=sent is not None)
        except Error as error:
            done.failed(error)
            raise
        finally:
            self.recent.add(done, self.session.transaction)
        self._after_success(statement, done)
        if sql == FAILED_DUMP:
            raise Error(
                "the dump is incomplete and ends with ROLLBACK, so nothing of it was loaded",
                advice="Make a new dump. To load the part that this one has, replace that ROLLBACK with COMMIT.",
            )

    # Before a statement is sent.

    def _may_send_ahead(self) -> bool:
        """Whether the following queries may be sent in advance.

        That is allowed only if a failure ends the input. If the input went on, a query that was sent in advance, and
        may have crashed a node, would be sent a second time. With `.timer`, each query needs its own round trip, or its
        time would be wrong. Nothing is sent in advance either after a slow answer, with --transaction, or while any
        parameter has a stored value.
        """
        if not self._position.in_script or self.options.keeps_going:
            return False
        return self._was_quick and not (self.one_transaction or self._parameters or self.options.timer)

    def _admits(self, statement: Statement, is_typed: bool) -> bool:
        """If the statement is dangerous, ask the user. Returns False if it is to be skipped. Raises Error."""
        # `holds_snapshot` means that a read transaction is open, on a release that crashes from long reads. Our output
        # then does not wait for the program that reads it, so that program may have left unnoticed. No write may run
        # in that case. `deliver` waits for the program to take all output, and raises an error if it has left.
        if statement.writes and self.session.holds_snapshot():
            self._console.environment.deliver()
        was_asked = not statement.reads and self._application.guard(statement, is_typed)
        if self.one_transaction is not None and self.one_transaction.skips(statement):
            return False
        may_destroy = is_typed and statement.writes and not was_asked
        if may_destroy or statement.deletes_database:
            with self._console.checking():
                ask_about(statement, self.session, self._console)
        return True

    def _ask_if_long(self, statement: Statement, params: Sequence[Value]) -> None:
        """Ask before a statement that may run for long. Under `.watch`, only its first round is asked about."""
        is_watching = self._console.is_watching
        if not (is_watching and statement.sql == self._watched):
            with self._console.checking():
                ask_if_long(statement, params, self.session, self._console)
        self._watched = statement.sql if is_watching else ""

    def _stored_values(self, sql: str) -> Sequence[Value]:
        if self._parameters or parameter_names(sql):
            return self.parameters.of(sql)
        return ()

    def _show_plan(self, statement: Statement, params: Sequence[Value]) -> None:
        if (statement.reads or statement.changes_rows) and statement.verb != "EXPLAIN":
            for line in explained(self.session, statement.sql, params):
                self._console.line(line)

    # The statement.

    def _send(self, statement: Statement, params: Sequence[Value], along: Sequence[Statement]) -> Result:
        if self.one_transaction is not None:
            return self.one_transaction.run(statement, params, self._position.place)
        if statement.deletes_database and statement.verb == "PRAGMA":  # not EXPLAIN; the user has agreed in `_admits`
            result = self.session.delete_database()
        else:
            result = self.session.run(statement, params, along)
        self.ran = statement
        return result

    def _send_strictly(self, done: RecentStatement, params: Sequence[Value], along: Sequence[Statement]) -> Result:
        """Send the statement of `done`, so that no mistyped name in an UPDATE or DELETE counts as a text."""

        def send(statement: Statement) -> Result:
            done.statement = statement  # the session notes in it what a DELETE has done to other tables
            return self._send(statement, params, along)

        if done.statement.verb in ("UPDATE", "DELETE") and '"' in done.sql:
            return run_strictly(done.statement, send)
        return self._send(done.statement, params, along)

    def _report(self, statement: Statement, result: Result, done: RecentStatement, was_sent_ahead: bool) -> None:
        """Show the result, and record in `done` what the statement did."""
        done.answered(result.node)
        done.changed = result.rows_affected
        self._was_quick = done.seconds < _QUICK_ANSWER_SECONDS
        if result.columns is not None:
            try:
                done.rows = self._show(statement, result, was_sent_ahead)
            except Cancelled:
                error = interrupted(self.session.transaction.loss).amended(Effect.INCOMPLETE_RESULT)
                raise self.after_running(statement, error) from None
            except Error as error:
                raise self.after_running(statement, error) from None
        if statement.pragma and not result.columns and (reason := without_effect(self.session, statement)):
            self._console.caveat(reason)

    def after_running(self, statement: Statement, error: Error) -> Error:
        """Add the statement's outcome to an error that came while its result was shown. A write has run by then.

        A statement `lasts` if it may change something that outlives the connection, or begins or ends a transaction.
        An error that `stays` says that what the statement did is not undone.
        """
        if not statement.lasts:
            return error
        if self.session.transaction.is_lost:
            return error.amended(Effect.TRANSACTION_LOST)
        if self.session.transaction.in_progress:
            # At the prompt, the transaction goes on. A script is resumed at its beginning.
            return error.amended(Effect.IN_OPEN_TRANSACTION, stays=not self._position.in_script)
        return error.amended(Effect.APPLIED, stays=True, statement=statement.sql)

    def after_bug(self, error: Exception, sql: str | None) -> Error:
        """The error for an unexpected exception. `sql` is None for a dot-command, and for a batch."""
        bug = unforeseen(error)
        if self.one_transaction is not None:  # the failure rolls all of it back, which is reported then
            return bug
        if sql is None:
            return bug.amended(partial=CUT_SHORT)
        if self.ran is not None:
            return self.after_running(self.ran, bug)
        # The statement was not sent: after sending, the driver turns every exception into an error with an outcome.
        return bug.amended(statement=sql)

    def _after_success(self, statement: Statement, done: RecentStatement) -> None:
        in_transaction = self.session.transaction.is_open
        if self._combiner is None and self._position.in_script and statement.changes_rows and in_transaction:
            self._combiner = Combiner()
        if self._combiner is not None:
            self._combiner.ran(statement, self.session, done.seconds)
        self.options.after(self._console, done)
        self._console.summary(done, self.session.transaction.in_progress)

    # Several statements at a time.

    def batch(self, items: Sequence[Item], begin: int) -> CombinedStatements | None:
        """The items from `begin` on that can run together, or None."""
        if self._combiner is None or self.options.reports_each_statement or not self.session.transaction.is_open:
            return None
        return self._combiner.next(items, begin, self.session)

    def run_together(self, batch: CombinedStatements) -> None:
        """Run a batch. Raises Error.

        Afterwards, `batch.done` is the number of its statements that were run. It is 0 if the batch has failed without
        ending the transaction. The statements are then run again one by one, as ordinary items.
        """
        assert self._combiner is not None
        run = (
            partial(self.one_transaction.run, place=self._position.place) if self.one_transaction else self.session.run
        )
        self._combiner.run(batch, run, self.session)
        self.options.is_behind = True  # the counts lack this batch, so `.changes on` must ask the server
        # Only the last ones are recorded, because `recent` would forget the others at once.
        for statement in batch.statements[: batch.done][-MAX_KEPT_STATEMENTS:]:
            self.ran = Statement(statement.text)
            done = RecentStatement(self.ran)
            done.answered(self.session.node)
            self.recent.add(done, self.session.transaction)

    def show_arrived(self) -> int:
        """Show the results of the queries that were sent in advance and are answered already. Returns their number."""
        if self.options.reports_each_statement or not self._console.is_plain:
            return 0
        return self._pipeline.show_arrived(self.session, self.recent)

    # Results.

    def _show(self, statement: Statement, result: Result, was_sent_ahead: bool) -> int:
        """Show a result. Returns the number of rows.

        The console raises SeenEnough if the reader wants no more rows, as after leaving the pager.
        """
        columns = result.columns or []
        if statement.verb == "EXPLAIN" and columns[3:] == ["detail"] and self._console.is_for_a_person:
            return self._show_tree(result)
        renderer = self._pipeline.renderer or self._console.renderer()
        if was_sent_ahead and renderer.is_reusable:
            self._pipeline.renderer = renderer
        try:
            renderer.columns(columns)
            count = self._write_pages(statement, result, renderer)
        except (Cancelled, Error) as error:
            _finish_after_error(renderer)
            if isinstance(error, Interrupted):
                raise error.amended(Effect.INCOMPLETE_RESULT) from None
            raise
        except SeenEnough:
            try:
                self._skip_rest(result)
            except Interrupted as error:
                raise error.amended(Effect.INCOMPLETE_RESULT) from None
            raise
        finally:
            result.close()
        renderer.finish()
        return count

    def _show_tree(self, result: Result) -> int:
        rows = result.fetchall()
        for line in tree(rows):
            self._console.line(line)
        return len(rows)

    def _write_pages(self, statement: Statement, result: Result, renderer: Renderer) -> int:
        relabel = None if self._position.reads_script else self._application.labels(statement)
        pages = map(relabel, result.pages) if relabel else result.pages
        count = 0
        progress = None
        if self._console.shows_progress and not self._console.on_terminal:
            progress = FileProgress.of_results(self._console)
        try:
            for page in pages:
                renderer.rows(page)
                count += len(page)
                self._console.shown()
                if progress is not None:
                    progress.update()
        finally:
            if progress is not None:
                progress.finish()
        return count

    def _skip_rest(self, result: Result) -> None:
        """Read and discard the rest of a result, if the connection has a transaction or temporary objects.

        The only other way to stop a result is to close the connection, which would lose them.
        """
        session = self.session
        if not (session.transaction.is_open or session.temporary.are_there):
            return
        price = "the transaction" if session.transaction.is_open else "temporary objects"
        begun, shown = clock.monotonic(), 0
        is_limited = self._position.in_script and session.may_never_end  # at the prompt, the user decides with Ctrl-C
        for _ in result.pages:
            seconds = clock.monotonic() - begun
            if is_limited and seconds > session.limits.discard:
                self._console.caveat(f"the result did not end within {session.limits.discard:g} s; giving up {price}")
                return
            if seconds >= shown:
                self._console.discarding(f"discarding the rest of the result: {shown} s; Ctrl-C loses {price}")
                shown = int(seconds) + 1


def _finish_after_error(renderer: Renderer) -> None:
    """Write the rows that have arrived. A failure to do so must not hide the original error."""
    try:
        renderer.finish()
    except SeenEnough, OutputFailed:
        pass
    except Cancelled:
        note()  # the interrupt takes effect after the error was reported


def _parse(sql: str) -> Statement:
    """Parse a statement, and refuse one that cannot be sent. Raises Error."""
    if sql.startswith("."):
        raise InterfaceError("a dot-command must be on its own line")
    if sql == FAILED_UNDO:
        raise Error("`history --undo` has failed, and has printed no SQL, so nothing was undone")
    return parsed(sql)


def check_reads(session: Session, console: Console) -> None:
    """Have a majority confirm that no read was stale. If it does not, warn.

    Raises Outdated instead with --fresh, and if the rows came from a node that another leader has replaced.

    A `doubt` is the reason why the results may be out of date, or "" if they are confirmed.
    """
    doubt = "dqshell was interrupted before it had checked that they came from the present leader"
    if console.must_be_fresh:
        console.waiting("waiting for the voters to confirm the results")
        try:
            session.confirm()
        except Cancelled:
            raise Outdated(outdated(doubt)) from None
        finally:
            console.waiting("")
        return
    try:
        doubt = session.doubt()
    except Cancelled:
        pass
    if doubt:
        console.caveat(f"{outdated(doubt)}. To be sure, read the data again")


def outdated(doubt: str) -> str:
    return f"results may be out of date: {doubt}"
