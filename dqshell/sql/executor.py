"""Run single statements for the interpreter, and show their results."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from itertools import chain, groupby
from operator import itemgetter
from time import sleep
from typing import TYPE_CHECKING

from ..driver import Result, Session, Value
from ..driver.sessions.ignored_pragmas import without_effect
from ..errors import Cancelled, Error, InterfaceError, Interrupted, Outcome, Outdated, interrupted
from ..output.console import Console, SeenEnough
from ..output.recent import KEPT, Recent, RecentStatement
from ..output.report import Place
from ..render.renderer import Page, Renderer
from ..sqltext.parameters import parameter_names
from ..sqltext.statement import Statement
from ..system.interrupts import note
from .script import DotCommand, Item

if TYPE_CHECKING:
    from .batches import Batches, CombinedStatements
    from .one_transaction import OneTransaction
    from .parameters import Parameters


# Queries that are sent along with another one, and their characters. The kernel accepts this much without waiting.
_AHEAD = 400
_AHEAD_SIZE = 1 << 14
# While more than _MANY answers are still to come, let them gather. Waking up for each costs more than showing it.
_MANY = 30
_GATHER = 0.001  # seconds
_QUICK = 0.1  # seconds
_MAY_DESTROY = ("DELETE", "UPDATE", "DROP")


class RunOptions:
    """The switches `.echo`, `.timer`, `.changes`, `.eqp` and `.bail`, and the number of changed rows.

    `plans`: show the plan of each statement before it runs. `keeps_going`: go on after errors. `is_behind`: some
    changes were not counted.
    """

    def __init__(self, keeps_going: bool) -> None:
        self.echo = self.timer = self.changes = self.is_behind = self.plans = False
        self.keeps_going = keeps_going
        self._last = self._total = 0

    def count(self, changed: int, total: int) -> None:
        """Set the counts that the server has for this connection."""
        self._last, self._total, self.is_behind = changed, total, False

    def after(self, console: Console, done: RecentStatement) -> None:
        """Called after a statement was applied."""
        if done.changed is not None:
            self._last = done.changed
            self._total += done.changed
        if self.changes:
            console.line(f"changes: {self._last}   total_changes: {self._total}")
        if self.timer:
            console.say(f"Run Time: real {done.lasted():.3f}")


class Executor:
    """Runs statements on a session one after another, and shows their results. Raises their errors.

    in_script  nobody reads an answer before the next statement, so the next queries can be sent in advance
    options    are told about every statement
    recent     remembers the outcome of the last statements
    whole      the transaction around all statements, if there is one
    ran        the last statement that was completed, until the interpreter starts something else
    """

    def __init__(
        self, session: Session, console: Console, in_script: bool, keep_going: bool, one_transaction: bool
    ) -> None:
        self.session = session
        self.console = console
        self.options = RunOptions(keep_going)
        self.recent = Recent()
        self.whole: OneTransaction | None = None
        self.ran: Statement | None = None
        self._in_script = in_script
        self._parameters: Parameters | None = None
        # Statements that were sent in advance and not run yet, with their original text.
        self._sent: deque[tuple[str, Statement]] = deque()
        self._renderer: Renderer | None = None  # for all of them, because no command can come in between
        self._was_quick = False  # whether the last answer was
        if one_transaction:
            from .one_transaction import OneTransaction

            self.whole = OneTransaction(lambda: self.session, console)
        self._batches: Batches | None = None  # created after the first change of rows in a script's transaction

    @property
    def parameters(self) -> Parameters:
        if self._parameters is None:
            from .parameters import Parameters

            self._parameters = Parameters()
        return self._parameters

    def run_statement(
        self, sql: str, params: Sequence[Value] | None, place: Place | None, *, is_typed: bool, behind: Sequence[Item]
    ) -> None:
        """Run one statement, with these values or the stored ones for its parameters. Raises Error.

        `place`: its position, for the transaction around all statements. `behind`: the items that follow, of which some
        may be sent in advance.
        """
        was_sent = bool(self._sent) and self._sent[0][0] is sql  # the same item, not an equal one that follows later
        along: Sequence[Statement] = ()
        if was_sent:
            statement = self._sent.popleft()[1]
        else:
            self._sent.clear()
            self._renderer = None
            statement = _checked(sql)
            if params is None:
                along = self._along(statement, behind)
        if statement.writes and self.session.holds_snapshot():
            self.console.environment.deliver()  # change nothing if the reader has left before it had all rows
        was_asked = not statement.reads and self.guard(statement, is_typed)
        if self.whole is not None and self.whole.skips(statement):
            return
        if statement.deletes_database or (is_typed and statement.verb in _MAY_DESTROY and not was_asked):
            from .destructive import ask_about

            ask_about(statement, self.session, self.console)
        if self.options.echo:
            self.console.line(f"{sql};")
        if params is None:
            has_some = not was_sent and (self._parameters or parameter_names(sql))
            params = self.parameters.of(sql) if has_some else ()
        if self.options.plans and (statement.reads or statement.changes_rows) and statement.verb != "EXPLAIN":
            from .query_plan import explained

            for line in explained(self.session, sql, params):
                self.console.line(line)
        done = RecentStatement(statement, self.console.clock)
        try:
            if self.whole is not None:
                result = self.whole.run(statement, params, place)
            else:
                is_deletion = statement.deletes_database and statement.verb == "PRAGMA"  # and the user has agreed
                result = self.session.delete_database() if is_deletion else self.session.run(statement, params, along)
                self.ran = statement
            done.answered(result.node)
            self._was_quick = done.seconds < _QUICK
            done.changed = result.rows_affected
            if result.columns is not None:
                try:
                    done.rows = self._show(statement, result, was_sent)
                except (Cancelled, Error) as error:
                    raise self._not_shown(statement, error) from None
            if statement.pragma and not result.columns and (reason := without_effect(self.session, statement)):
                self.console.notice(reason)
        except Error as error:
            done.failed(error)
            raise
        finally:
            self.recent.add(done, self.session.transaction)
        if self._batches is None and self._in_script and statement.changes_rows and self.session.transaction.is_open:
            from .batches import Batches

            self._batches = Batches()
        if self._batches is not None:
            self._batches.ran(statement, self.session)
        self.options.after(self.console, done)
        self.console.summary(done, self.session.transaction.is_open)
        if statement.verb == "VACUUM" or (statement.pragma is not None and statement.pragma[0] == "auto_vacuum"):
            from .shrunk import warn_of_copies

            warn_of_copies(statement, self.session, self.console)

    # What the interpreter knows of products.

    def guard(self, statement: Statement, is_typed: bool) -> bool:
        """Warn before a statement that may write. Returns whether the user was asked. Raises Error."""
        return False

    def labels(self, statement: Statement) -> Callable[[Page], Page] | None:
        """A function that replaces values in this statement's result for the prompt, or None."""
        return None

    # Batches of changes.

    def batch(self, items: Sequence[Item], begin: int) -> CombinedStatements | None:
        """The items from `begin` on that can run together, or None. There are none if each statement must be
        reported."""
        assert self._batches is not None
        options = self.options
        is_told = options.echo or options.timer or options.changes or options.plans
        if is_told or not self.session.transaction.is_open:
            return None
        return self._batches.next(items, begin, self.session)

    def run_together(self, batch: CombinedStatements, place: Place | None) -> None:
        """Run a batch, unless its statements must run one by one. Raises Error."""
        assert self._batches is not None
        run = partial(self.whole.run, place=place) if self.whole else self.session.run
        self._batches.run(batch, run, self.session.transaction)
        self.options.is_behind = True
        for statement in batch.statements[: batch.done][-KEPT:]:
            self.ran = Statement(statement.text)
            done = RecentStatement(self.ran)
            done.answered(self.session.node)
            self.recent.add(done, self.session.transaction)

    # Queries sent in advance.

    def _along(self, statement: Statement, behind: Sequence[Item]) -> Sequence[Statement]:
        """The next statements that can be sent along with a query, because they are queries, too.

        Some are sent only if a failure ends the input: then a query that was sent, and may have crashed a node, is
        never sent again. And only while answers are quick; otherwise, there is nothing to gain.
        """
        is_simple = not (self.whole or self._parameters or self.options.timer or self.options.keeps_going)
        may_send = behind and self._in_script and self._was_quick and is_simple
        if not (may_send and _is_plain_query(statement)):
            return ()
        size = 0
        for item in behind[:_AHEAD]:
            size += len(item.text)
            if isinstance(item, DotCommand) or size > _AHEAD_SIZE or "\0" in item.text:
                break
            try:
                statement = _checked(item.text)
            except Error:  # it is reported when the statement is run
                break
            if not _is_plain_query(statement):
                break
            self._sent.append((item.text, statement))
        return [statement for _, statement in self._sent]

    def show_arrived(self) -> int:
        """Show the results of the queries that were sent in advance and are answered already. Returns their number.

        This skips the work for each statement, none of which concerns a whole answer to a plain query. The last one is
        left to `run_statement`, so that an interrupt always meets a statement.
        """
        renderer, options = self._renderer, self.options
        if renderer is None or options.echo or options.changes or options.plans or not self.console.is_plain:
            return 0
        statements = [statement for _, statement in self._sent][:-1]
        results = list(self.session.arrived(statements))
        for columns, alike in groupby(results, key=itemgetter(0)):
            pages = [page for _, page in alike]
            for page in [list(chain.from_iterable(pages))] if renderer.is_seamless else pages:
                renderer.columns(columns)
                renderer.rows(page)
                renderer.finish()
        node, transaction = self.session.node, self.session.transaction
        for _, page in results:
            statement = self._sent.popleft()[1]
            if len(self._sent) < KEPT:
                done = RecentStatement(statement)
                done.node, done.rows = node, len(page)
                self.recent.add(done, transaction)
        if len(self._sent) > _MANY:
            sleep(_GATHER)
        return len(results)

    # Results.

    def _show(self, statement: Statement, result: Result, was_sent: bool) -> int | None:
        """Show a result. Returns the number of rows, if they were counted."""
        columns = result.columns or []
        if statement.verb == "EXPLAIN" and columns[3:] == ["detail"] and self.console.is_for_a_person:
            from .query_plan import tree

            rows = result.fetchall()
            for line in tree(rows):
                self.console.line(line)
            return len(rows)
        count: int | None = 0
        renderer = self._renderer or self.console.renderer()
        if was_sent and renderer.is_reusable:
            self._renderer = renderer
        relabel = None if self._in_script else self.labels(statement)
        try:
            renderer.columns(columns)
            for page in map(relabel, result.pages) if relabel else result.pages_made_by(renderer.form):
                if isinstance(page, str):
                    renderer.text(page)
                    count = None
                else:
                    renderer.rows(page)
                    count = None if count is None else count + len(page)
                self.console.shown()
        except (Cancelled, Error) as error:
            try:
                renderer.finish()
            except SeenEnough:
                pass  # the reason must be reported even if the reader wants no more
            except Cancelled:
                note()  # it takes effect after the report
            if isinstance(error, Interrupted):
                error.message += "; the result is incomplete"
            raise
        except SeenEnough:
            # Closing the connection early would lose these.
            if self.session.transaction.is_open or self.session.temporary.are_there:
                self.console.waiting(
                    "reading the rest of the result, because stopping it would end the connection and the transaction"
                )
                for _ in result.pages:
                    pass
            raise
        finally:
            result.close()
        renderer.finish()
        return count

    def _not_shown(self, statement: Statement, error: Cancelled | Error) -> Error:
        """The error for a result that was not shown completely. A write has run before its first row is shown."""
        transaction = self.session.transaction
        if isinstance(error, Cancelled):
            error = interrupted(transaction.loss, but="the result is incomplete")
        if statement.lasts and transaction.is_open:
            error.message += f"; {statement.verb} is part of the open transaction"
            error.stays = not self._in_script  # a script is resumed at the beginning of the transaction
        elif statement.lasts:
            error.outcome, error.stays, error.statement = Outcome.APPLIED, True, statement.sql
        return error


def _checked(sql: str) -> Statement:
    """Parse a statement, and refuse one that cannot be sent. Raises Error."""
    if sql.startswith("."):
        raise InterfaceError("a dot-command must be on its own line")
    return Statement(sql)


def _is_plain_query(statement: Statement) -> bool:
    return statement.reads and statement.verb in ("SELECT", "VALUES") and not parameter_names(statement.sql)


def check_reads(session: Session, console: Console) -> None:
    """Confirm everything that was read, and report a failure. Raises Outdated if --fresh forbids it."""
    doubt = "interrupted before a majority had confirmed the results"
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
        console.notice(outdated(doubt))


def outdated(doubt: str) -> str:
    return f"results may be out of date: {doubt}"
