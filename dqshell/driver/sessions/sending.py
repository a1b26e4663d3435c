"""Send a statement as its plan says (send_plan.py), and read the answer.

wrapped_sending.py calls `Sender.send` for the statement's request, and `Sender.commit` for a COMMIT of our own.
Errors pass through as the connection raises them. What they mean for the statement depends on `Sender.phase`.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from ...errors.classes import Busy, NotSupportedError, ProgrammingError, RowsExpected, RowsYielded
from ...sqltext.statement import BEGIN, COMMIT, Statement
from ...sqltext.tokens import terminated
from ...system import clock
from ...system.interrupts import COMMIT_GRACE_SECONDS
from ...system.module_log import ModuleLog
from ...wire import messages
from ...wire.rows import Rows
from ...wire.values import Params
from ..node.connection import Connection, Meanwhile, Unsent
from ..quirks.lost_commits import REWRITING
from ..quirks.releases import BEGINS_WRITES_WITH_ROWS
from ..routing.reply import DATA_VERSION, DataVersion, ReplyTimeout, Result
from .binding import BulkWork
from .further_rows import MeasuredDelete
from .send_plan import (
    Begin,
    Commit,
    FirstCheck,
    Phase,
    RequestKind,
    SendPlan,
    Situation,
    Wrapping,
    plan_for,
    usual_plan,
)
from .state import State

_log = ModuleLog(__name__)

# Releases 1.18.2 to 1.18.7 give this error if a query could not begin. That happens to RETURNING, and to EXPLAIN of a
# write, while another client writes (gateway.c, handle_query_sql_done_cb). Its literal meaning, that a second statement
# follows the query, cannot apply, because we never send one.
_NOT_BEGUN = "nonempty statement tail"


@dataclass(slots=True)
class Order:
    """A statement to run, with what its caller has asked for; see `Session.run`.

    statement    as it is sent; preparing.py may write the values of its parameters into it
    had_changes  whether its transaction had changes before it
    """

    statement: Statement
    had_changes: bool
    behind: Sequence[str] = ()
    is_repeated: bool = False
    meanwhile: Meanwhile | None = None
    with_version: bool = False


class Sender:
    """Sends the statement of one `order`, in each of its attempts.

    phase           how far the present attempt has come
    unread_rows     the result of a query that has succeeded, if not all of its rows have arrived yet
    kept_rows       how many rows the statement had changed when it failed; None unless our COMMIT may have overwritten
                    changes() since
    has_lost_count  our COMMIT has overwritten changes()
    """

    def __init__(self, state: State, order: Order) -> None:
        self.state = state
        self.order = order
        self.begun = clock.monotonic()
        self.phase = Phase.UNSENT
        self.unread_rows: Rows | None = None
        self.kept_rows: int | None = None
        self.has_lost_count = False
        self._requests_before = 0  # how many requests the connection had sent before the statement

    @property
    def is_committing(self) -> bool:
        return self.phase is Phase.COMMITTING

    @property
    def may_have_left(self) -> bool:
        """Whether any byte of the statement may have left this process."""
        connection = self.state.link.connection
        return connection is None or connection.requests > self._requests_before

    @property
    def _measured(self) -> MeasuredDelete | None:
        """The statement, if the rows that it changes in other tables are to be counted."""
        if isinstance(self.order.statement, MeasuredDelete) and self.state.declared.may_have_side_effects:
            return self.order.statement
        return None

    def plan(self, params: Params | BulkWork, goes_alone: bool = False) -> SendPlan:
        state = self.state
        if plan := usual_plan(self.order.statement, state.transaction, self.order.is_repeated):
            return plan
        situation = Situation(
            release=state.link.kind,
            unsafe=state.unsafe,
            exactly_once=state.once is not None,
            checked=state.commits.are_dangerous,
            has_virtual_tables=state.declared.has_virtual_tables,
            has_params=bool(params),
            is_repeated=self.order.is_repeated,
            goes_alone=goes_alone or self._measured is not None,
        )
        return plan_for(self.order.statement, state.transaction, situation)

    def read_answer(self, connection: Connection) -> Result:
        """The result of a query that was sent along with an earlier statement. Raises Error."""
        self.phase, self._requests_before = Phase.HARMLESS, connection.requests
        return self._query(connection, (), ReplyTimeout(self.state.link), is_confirmed=False)

    def send(self, connection: Connection, plan: SendPlan, params: Params | BulkWork, before: str = "") -> Result:
        """Send the request that has the statement, with the SQL `before` it. Raises Error.

        `is_confirmed`: a majority has just named this leader, so the rows will be current. `link.keep` remembers a
        PRAGMA for later connections.
        """
        state, statement = self.state, self.order.statement
        is_confirmed = statement.reads and state.confirm_leader(self.begun)
        # An interrupt waits a moment for the answer to a commit, so that its outcome is usually known.
        limit = ReplyTimeout(state.link, moment=0.0 if plan.commit is Commit.NONE else COMMIT_GRACE_SECONDS)
        if plan.begin is Begin.EARLIER:
            state.transaction.sent(statement, is_wrapped=True)  # we have the write lock already
        if plan.first_check is FirstCheck.QUERY:
            state.commits.begin_for_query(connection)
        measured = self._measured
        if measured is not None:
            measured.before(connection, ReplyTimeout(state.link))
        self.kept_rows = None
        self.phase, self._requests_before = plan.phase, connection.requests
        state.transaction.sent(statement, plan.holds_lock)
        if statement.verb in REWRITING:
            state.commits.rewrites = True
        if isinstance(params, BulkWork):  # it sends its own requests
            assert state.transaction.is_open
            answer = params.send(connection, statement, partial(ReplyTimeout, state.link))
            return Result(connection.address) if answer is None else self._note_success(connection, answer)
        if plan.request is RequestKind.QUERY:
            result = self._query_perhaps_with_version(connection, params, limit, is_confirmed)
        else:
            result = self._note_success(connection, self._execute_with_check(connection, plan, params, limit, before))
        if statement.is_local and statement.pragma is not None:
            state.link.keep(statement, statement.pragma[0], state.transaction.is_open)
        if measured is not None:
            changed = result.rows_affected or 0
            measured.after(connection, ReplyTimeout(state.link), changed, state.declared.has_virtual_tables)
        return result

    def commit(self, connection: Connection, result: Result | None) -> None:
        """Commit the transaction that we have begun for the statement, whose `result` is None if it has failed.

        A virtual table may write then, which overwrites changes(). The answer to the COMMIT has the new value.
        """
        state, statement = self.state, self.order.statement
        if not (statement.changes_rows and state.declared.has_virtual_tables):
            state.commits.commit_open(connection)
            return
        if result is None:  # some rows may stay
            with Unsent(connection):
                [(changed,)] = connection.query("SELECT changes()", reply_timeout=ReplyTimeout(state.link)).fetchall()
            self.kept_rows = int(str(changed))
        state.transaction.sent(statement, is_wrapped=True)  # we still have the write lock
        answer = state.commits.commit_open(connection)
        self.has_lost_count = answer.rows_affected != (self.kept_rows if result is None else result.rows_affected)
        state.transaction.succeeded(statement)

    # Statements without rows.

    def _execute_with_check(
        self, connection: Connection, plan: SendPlan, params: Params, limit: ReplyTimeout, before: str
    ) -> messages.Result:
        """Send a statement of which no rows are expected. If it has some, a new server refuses it before it runs."""
        commits, sql = self.state.commits, self.order.statement.sql
        try:
            match plan.first_check:
                case FirstCheck.NONE:
                    return self._execute(connection, plan, params, limit, before)
                case FirstCheck.BEHIND:
                    return commits.begin_with_lock(connection, sql, limit, self.order.behind)
                case FirstCheck.EARLIER:
                    return commits.begin_without_lock(connection, sql, limit)
                case _:
                    return commits.begin(connection, before, partial(self._execute, connection, plan, params, limit))
        except RowsYielded as error:
            if self.state.link.kind.may(BEGINS_WRITES_WITH_ROWS):
                raise
            raise error.converted(NotSupportedError) from None

    def _execute(
        self, connection: Connection, plan: SendPlan, params: Params, limit: ReplyTimeout, before: str
    ) -> messages.Result:
        state, statement, meanwhile = self.state, self.order.statement, self.order.meanwhile
        if plan.request is RequestKind.QUERY_WITHOUT_ROWS:
            if before:
                with Unsent(connection):
                    connection.exec(before, reply_timeout=ReplyTimeout(state.link))
            connection.exec_as_query(statement.sql, params, limit)
            return messages.Result(0, 0)  # it has no last_insert_id and no changed rows
        if plan.commit is Commit.BEHIND:
            first = before + terminated(statement.sql)
            if statement.verb == "CREATE" and "--" not in statement.sql.rpartition("\n")[2]:
                first = f"{before}{statement.sql}; "  # SQLite would store the line end as a part of an index's SQL
            if plan.wrapping is Wrapping.DELETION:  # no check may read the database after that
                return connection.exec(first + COMMIT, params, meanwhile, limit)
            return state.commits.commit(connection, first, COMMIT, params, meanwhile, limit)
        if plan.commit is Commit.USERS:
            return state.commits.commit(connection, before, statement.sql, params, meanwhile, limit)
        if plan.request is RequestKind.PREPARED and not before:
            return connection.exec_again(statement.sql, params, meanwhile, limit)
        behind = self.order.behind if statement.control == BEGIN and statement.takes_write_lock else ()
        return connection.exec(before + statement.sql, params, meanwhile, limit, behind)

    def _note_success(self, connection: Connection, answer: messages.Result) -> Result:
        """Take note of a statement without rows that has succeeded."""
        state, statement = self.state, self.order.statement
        state.transaction.succeeded(statement, state.temporary.are_there)
        if statement.writes and not state.has_written:
            state.wrote(connection)
        result = Result(connection.address)
        if statement.changes_rows:  # after other statements, the server repeats the numbers of an earlier one
            result.rows_affected = answer.rows_affected
            result.last_insert_id = answer.last_insert_id
            state.commits.rows += answer.rows_affected
        return result

    # Statements with rows.

    def _query_perhaps_with_version(
        self, connection: Connection, params: Params, limit: ReplyTimeout, is_confirmed: bool
    ) -> Result:
        if not self.order.with_version:
            return self._query(connection, params, limit, is_confirmed)
        with connection.asking_first(DATA_VERSION) as version:
            result = self._query(connection, params, limit, is_confirmed)
        result.data_version = DataVersion(connection, version)
        return result

    def _query(self, connection: Connection, params: Params, limit: ReplyTimeout, is_confirmed: bool) -> Result:
        """Send a statement that returns rows, unless that was done in advance, and read the first ones."""
        state, statement = self.state, self.order.statement
        limit.has_rows = True
        try:
            rows = state.declared.query(connection, statement, params, self.order.behind, limit)
        except RowsExpected:  # a PRAGMA that the server does not know, or that returns nothing
            _log.debug("the statement returns no rows, so the server did not run it as a query; sending it again")
            connection.exec(statement.sql, params, reply_timeout=limit)
            return Result(connection.address)
        except RowsYielded:  # 1.18 answers like this; WAL is the only mode, and setting it changes nothing
            if statement.pragma is None or statement.pragma[0] != "journal_mode" or statement.verb != "PRAGMA":
                raise
            return Result.of_value(connection.address, "journal_mode", "wal")
        except ProgrammingError as error:
            if error.reason != _NOT_BEGUN:
                raise
            _log.debug("the server could not begin the query, which means that the database is locked")
            raise Busy("database is locked", code=5, node=error.node) from None
        result = Result(connection.address, _seconds=connection.last_used - limit.begun)
        state.has_read(is_confirmed, result._seconds)
        result.columns = rows.columns
        if not rows.complete:
            state.rows = rows
        if not statement.reads:  # a statement that may write is applied only when its last row has arrived
            pages = list(rows)
            result.pages = iter(pages)
            if statement.returning and statement.target is not None:
                # It returns one row for each that it has changed. SQLite does not count those of a view.
                result.rows_affected = 0 if state.declared.is_view(statement.target.name) else sum(map(len, pages))
        elif rows.complete:
            result.pages = iter(rows)
        else:
            self.unread_rows = rows
        return result
