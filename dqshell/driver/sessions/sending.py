"""Make one attempt to run a statement on one connection.

run.py calls `attempt` for each leader that it tries. The work-arounds for the flaws of servers meet here, so a plain
`INSERT ...` may be preceded by queries about the schema, and be sent as `BEGIN IMMEDIATE; INSERT ...; COMMIT`.

    attempt
      _prepare            refuse what would crash the server, and ask it what must be known before
      _send_wrapped       add the transaction or the commit token that the statement needs
        _send             send one request, and read its answer
          _execute, _query

Errors pass through as the connection raises them. What they mean for the statement depends on `Sender.phase`.
"""

import logging
from collections.abc import Callable, Sequence
from enum import Enum
from functools import partial

from ...errors.classes import (
    Busy,
    ConnectionLost,
    DatabaseError,
    NotSent,
    NotSupportedError,
    ProgrammingError,
    RowsExpected,
    RowsYielded,
)
from ...errors.facts import Contact
from ...sqltext.statement import BEGIN, COMMIT, Statement
from ...sqltext.tokens import terminated
from ...system import clock
from ...system.interrupts import COMMIT_GRACE_SECONDS, raise_if_interrupted
from ...wire import messages
from ...wire.rows import Rows
from ...wire.values import MAX_PARAMS, Encoded, ManyParams, Params, Value
from ..node.connection import Connection, Unsent
from ..node.crashes import died_in_routine, may_ask_another, suspected
from ..node.cut_results import safe_to_send_ahead
from ..quirks.refusals import check_statement, holds_anyway, spills
from ..quirks.releases import (
    BEGINS_WRITES_WITH_ROWS,
    COUNTS_IN_A_BYTE,
    KEEPS_LOCK_AFTER_FAIL,
    REFUSES_CHECKING_ALTER,
    needs_cleanup,
)
from ..routing.member_releases import check_members
from ..routing.reply import DATA_VERSION, DataVersion, ReplyTimeout, Result
from .autocommit import delete_database, in_own_transaction
from .background import Keeper
from .binding import BulkWork
from .creation import Creation
from .further_rows import MeasuredDelete
from .large_commits import REWRITING
from .state import State
lazy from ..quirks.many_parameters import with_values
lazy from .exactly_once.writes import ExactlyOnce
lazy from .stand_in import NO_VERSION

_log = logging.getLogger(__name__)


_CHANGES_SCHEMA = ("ALTER", "CREATE", "DROP", "REINDEX")

# Releases 1.18.2 to 1.18.7 give this error if a query could not begin. That happens to RETURNING, and to EXPLAIN of a
# write, while another client writes (gateway.c, handle_query_sql_done_cb). Its literal meaning, that a second statement
# follows the query, cannot apply, because we never send one.
_NOT_BEGUN = "nonempty statement tail"


class Phase(Enum):
    """How far a statement has come. If the connection ends, only COMMITTING leaves its outcome unknown."""

    UNSENT = "nothing of it was sent, or its outcome is settled"
    HARMLESS = "the server has it, and it makes nothing permanent"
    COMMITTING = "the server has it, and may make its changes permanent"


class Sender:
    """Sends one statement, as often as `attempt` is called.

    statement       as it is sent; it may have the values of its parameters written into it
    once            adds the commit tokens of exactly_once (see exactly_once/); None if that is off
    behind          the SELECTs that will be run next, and may be sent along with this query
    is_repeated     the statement is run often, so it is prepared only once
    meanwhile       is called until the answer arrives, to do other work
    with_version    the query is preceded by PRAGMA data_version, in the same round trip
    had_changes     whether its transaction had changes before it
    phase           how far the present attempt has come
    was_sent_ahead  the statement is a query that was sent along with another, so the next attempt only reads
    unread_rows     the result of a query that has succeeded, if not all of its rows have arrived yet
    kept_rows       how many rows the statement had changed when it failed; None unless our COMMIT may have overwritten
                    changes() since
    has_lost_count  our COMMIT has overwritten changes()

    These parts of the session's `state` steer it:

        link.is_bare           the connection has no open database yet, because that would create it (creation.py)
        link.kind.may(FLAW)    the server may run a release with this flaw
        commits.are_dangerous  the node may keep a commit that the cluster has lost (large_commits.py)
        declared               works around the columns whose declared types crash servers, and knows the schema
        unsafe                 the user allows statements that are known to crash servers

    A statement `lasts` if it may change something that outlives the connection, unlike CREATE TEMP TABLE.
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
        self.statement = statement
        self.phase = Phase.UNSENT
        self.was_sent_ahead = self.with_version = False
        self.unread_rows: Rows | None = None
        self.kept_rows: int | None = None
        self.has_lost_count = False
        self.had_changes = state.transaction.has_changes
        self._state = state
        self._keeper = keeper
        self._creation = creation
        self.once = once
        self._behind: Sequence[str] = [query.sql for query in behind] if behind else ()
        self.is_repeated = is_repeated
        self._meanwhile = meanwhile
        # No release crashes on an ordinary change of rows, so the most common statements skip those checks.
        is_ordinary = statement.changes_rows and not (statement.returning or statement.mentions("sqlite_"))
        self._is_checked = not (state.unsafe or is_ordinary)
        self._has_values_in_text = False  # whether `_with_many` has written the parameters into the SQL
        self._has_lost_leader = False  # whether a leader has already died in `_prepare`; see `_check_lost_leader`
        self._would_commit = False  # whether the present attempt makes changes permanent if it succeeds
        self._requests_before = 0  # how many requests the connection had sent before the statement
        self.begun = clock.monotonic()
        self._result: Result | None = None  # of a change of rows, once it has succeeded in the present attempt
        self._notice = ""  # for after the statement has succeeded

    @property
    def is_committing(self) -> bool:
        return self.phase is Phase.COMMITTING

    @property
    def may_have_left(self) -> bool:
        """Whether any byte of the statement may have left this process."""
        connection = self._state.link.connection
        return connection is None or connection.requests > self._requests_before

    def attempt(self, connection: Connection, params: Params | BulkWork) -> Result:
        """Run the statement on this connection. Raises Error.

        `params` may be BulkWork, which sends many rows by itself.
        """
        if self.was_sent_ahead:
            self.was_sent_ahead = False
            self._enter(Phase.HARMLESS, connection)
            return self._query(connection, (), ReplyTimeout(self._state.link), is_confirmed=False)
        if params and not isinstance(params, (BulkWork, Encoded)) and len(params) > MAX_PARAMS:
            params = self._with_many(connection, params)
        result = self._prepare(connection, params)
        if result is None:
            result = self._send_wrapped(connection, params)
        if self._notice:
            self._state.link.listener.caveat(self._notice)
        return result

    def _enter(self, phase: Phase, connection: Connection) -> None:
        self.phase = phase
        self._requests_before = connection.requests

    # Before the statement is sent.

    def _with_many(self, connection: Connection, params: Sequence[Value]) -> Params:
        """The parameters to send if there are more than 255. For the oldest servers, they go into the SQL instead."""
        link = self._state.link
        if self._has_values_in_text:  # an earlier attempt has done it
            return ()
        if not link.kind.may(COUNTS_IN_A_BYTE):
            return ManyParams(params)
        sql = self.statement.sql
        limit = ReplyTimeout(link)
        with Unsent(connection):
            if link.is_bare:
                sql = with_values(sql, params, None)
            else:
                connection.finalize(connection.prepare(sql, limit))  # so that errors show the user's own text
                sql = with_values(sql, params, lambda query: connection.query(query, reply_timeout=limit).fetchall())
        _log.debug("this server takes at most %d parameters, so %d were written into the SQL", MAX_PARAMS, len(params))
        self.statement = Statement(sql)
        self._has_values_in_text = True
        self.is_repeated = False
        return ()

    def _prepare(self, connection: Connection, params: Params | BulkWork) -> Result | None:
        """Make sure that the server survives the statement, and that we understand its answer. Returns a result if
        nothing must be sent."""
        state = self._state
        if self._behind and needs_cleanup(state.link.kind):
            self._behind = safe_to_send_ahead(self._behind, state.transaction.is_open)
        with Unsent(connection):
            self._keeper.idle.resume(connection, self.statement)  # a reader that was idle takes its snapshot again
            try:
                self._refuse_harm(connection)
                return self._prepare_database(connection, params)
            except DatabaseError as error:
                self._check_lost_leader(error, connection)
                raise

    def _check_lost_leader(self, error: DatabaseError, connection: Connection) -> None:
        """Raise NotSent, which is retried, if the leader has died during our own requests before the statement.

        These are "routine": no node is known to die of them. But if a second leader dies, too, its error is raised.
        """
        if isinstance(error, ConnectionLost) and not may_ask_another(error):
            error = suspected("a request that dqshell sent to prepare for the statement", error, is_routine=True)
        if isinstance(error, NotSent) or not died_in_routine(error):
            return
        connection.close()  # the failed request may have used another connection, so this one may still be open
        if self._has_lost_leader:
            raise error from None
        self._has_lost_leader = True
        raise NotSent(error.reason, node=error.node).amended(contact=Contact.CLOSED_IN_ROUTINE) from None

    def _refuse_harm(self, connection: Connection) -> None:
        state, statement = self._state, self.statement
        if statement.writes:
            state.commits.check_node(connection)
        if self._is_checked:
            check_statement(statement, state.link.kind)
            check_members(statement, connection, state.link.kind, state.link.network, state.link.listener)
        if statement.pragma is not None:
            state.foreign_keys.check_pragma(connection, *statement.pragma, state.transaction.is_open)

    def _prepare_database(self, connection: Connection, params: Params | BulkWork) -> Result | None:
        """Create the database if that is meant, and set up the work-arounds that depend on its schema."""
        state, statement = self._state, self.statement
        if state.link.is_bare or not self._creation.is_settled or self._creation.kept:
            result = self._creation.check(
                connection, statement, () if isinstance(params, (BulkWork, Encoded)) else params
            )
            if result is not None:
                if self.with_version:
                    result.data_version = DataVersion(connection, [(NO_VERSION,)])
                return result
        if self._is_checked and spills(statement, state.link.kind):
            _log.debug("setting temp_store=MEMORY, because a temporary file would crash this server")
            try:
                connection.exec("PRAGMA temp_store=MEMORY")
            except ProgrammingError:  # it is too late for this transaction, which matters only for a new object
                if statement.makes_temporary:
                    raise
        is_open = state.transaction.is_open
        self._behind = state.declared.prepare(connection, statement, self._behind, is_open)
        if isinstance(params, BulkWork) and params.updates:
            state.declared.prepare_update(connection, statement, is_open)
        self._behind = state.counters.prepare(connection, statement, self._behind)
        if not statement.reads:
            values = () if isinstance(params, BulkWork) else params
            self._notice = state.foreign_keys.prepare(connection, statement, values)
        return None

    # What goes around the statement.

    def _send_wrapped(self, connection: Connection, params: Params | BulkWork) -> Result:
        """Send the statement, in a transaction of its own or with a commit token if it needs that.

        The first of these cases that applies decides:

            a change of rows in an open transaction    is sent as it is
            PRAGMA delete_database                     gets BEGIN and COMMIT (autocommit.py)
            exactly_once `concerns` the statement      it goes through `once`, which adds the commit token
            `_needs_own_transaction` is true           it gets BEGIN and COMMIT (autocommit.py)
            VACUUM                                     is treated as a large commit (large_commits.py)
            anything else                              is sent as it is

        `commits_apart`: the COMMIT needs a request of its own (see `_commit`). `goes_alone`: the statement must not
        share a request with the commit token or the COMMIT.
        """
        state, statement = self._state, self.statement
        transaction = state.transaction
        would_commit = self._would_commit = transaction.would_commit(statement)
        # If the connection ends, an undelivered commit is discarded. Other requests in a transaction may arrive late.
        connection.discard_at_end(would_commit or not transaction.is_open)
        if transaction.is_open and statement.changes_rows:
            return self._send(connection, params, Phase.HARMLESS)
        assert not isinstance(params, BulkWork)

        # The COMMIT of a transaction that has written nothing leaves nothing in doubt.
        leaves_doubt = would_commit and (not transaction.is_open or transaction.may_have_written)
        send = partial(self._send, connection, params, Phase.COMMITTING if leaves_doubt else Phase.HARMLESS)
        commit = partial(self._commit, connection)
        commits_apart = statement.changes_rows and state.declared.has_virtual_tables
        if statement.deletes_database:
            result = delete_database(connection, send)
            state.drop("the database was deleted", quietly=True)  # the node keeps it as long as a connection is open
            return result
        if self.once is not None and self.once.concerns(statement, transaction):
            state.counters.before_token(statement)
            self.phase = Phase.HARMLESS  # `once` knows by itself that a COMMIT is in doubt
            send = partial(self._send, connection, params, Phase.HARMLESS)
            goes_alone = commits_apart or self._measured is not None or self._goes_as_query
            result = self.once.run(connection, statement, params, transaction, send, commit, goes_alone)
            if leaves_doubt:
                self.phase = Phase.COMMITTING  # whatever goes wrong from here on must not report "not applied"
            return result
        if self._needs_own_transaction():
            send = partial(self._send_before_commit, connection, params) if statement.yields_rows else send
            return in_own_transaction(connection, statement, send, commit, commits_apart)
        if statement.verb == "VACUUM":
            return state.commits.vacuum(connection, send)
        try:
            return send()
        except NotSupportedError:
            if statement.pragma is None or not holds_anyway(statement):
                raise
            _log.debug("the server refuses a PRAGMA whose value holds anyway, so it counts as a success")
            name, value = statement.pragma
            if statement.yields_rows:
                return Result.of_value(connection.address, name, value)
            return Result(connection.address)

    def _send_before_commit(self, connection: Connection, params: Params) -> Result:
        """Send a write with RETURNING in our own transaction, and read its rows.

        Our COMMIT follows only after the last row. So an interrupt until then leaves no doubt that nothing was applied.
        """
        try:
            result = self._send(connection, params, Phase.COMMITTING)
            raise_if_interrupted()  # the wait for the rows goes on for a moment after an interrupt
        except KeyboardInterrupt:
            self.phase = Phase.HARMLESS
            raise
        return result

    def _commit(self, connection: Connection) -> None:
        """Commit the transaction that we have begun for the statement, in a request of its own.

        A virtual table may write then, which overwrites changes(). The answer to the COMMIT has the new value.
        """
        state = self._state
        may_overwrite = self.statement.changes_rows and state.declared.has_virtual_tables
        if may_overwrite and self._result is None:  # the statement has failed, and some rows may stay
            with Unsent(connection):
                [(changed,)] = connection.query("SELECT changes()", reply_timeout=ReplyTimeout(state.link)).fetchall()
            self.kept_rows = int(str(changed))
        if may_overwrite:
            state.transaction.sent(self.statement, is_wrapped=True)  # we still have the write lock
        answer = state.commits.commit_open(connection)
        if may_overwrite:
            count = self.kept_rows if self._result is None else self._result.rows_affected
            self.has_lost_count = answer.rows_affected != count
            state.transaction.succeeded(self.statement)

    @property
    def _measured(self) -> MeasuredDelete | None:
        """The statement, if the rows that it changes in other tables are to be counted."""
        if isinstance(self.statement, MeasuredDelete) and self._state.declared.may_have_side_effects:
            return self.statement
        return None

    @property
    def _goes_as_query(self) -> bool:
        """Whether a statement without rows needs a QUERY request, which holds no other SQL.

        Whether an ALTER TABLE must check the old rows depends on the schema and on SQLite's release, so all count.
        """
        return self.statement.verb == "ALTER" and self._state.link.kind.may(REFUSES_CHECKING_ALTER)

    def _needs_own_transaction(self) -> bool:
        """Whether this server must not get the statement in autocommit mode. The reasons are in autocommit.py."""
        state, statement = self._state, self.statement
        if state.transaction.is_open:
            return False
        if statement.changes_rows:
            return state.commits.are_dangerous or (not state.unsafe and state.link.kind.may(KEEPS_LOCK_AFTER_FAIL))
        return statement.verb in _CHANGES_SCHEMA and statement.lasts and state.commits.are_dangerous

    # The request.

    def _send(
        self,
        connection: Connection,
        params: Params | BulkWork,
        phase: Phase,
        before: str = "",
        then_commit: bool = False,
    ) -> Result:
        """Send the statement in one request, with the SQL `before` it, and perhaps a COMMIT after it.

        `is_confirmed`: a majority has just named this leader, so the rows will be current. `is_wrapped`: we may have
        begun a transaction just for this statement, so it may hold the write lock. `link.keep` remembers a PRAGMA for
        later connections.
        """
        state, statement = self._state, self.statement
        is_confirmed = statement.reads and state.confirm_leader(self.begun)
        # An interrupt waits a moment for the answer to a commit, so that its outcome is usually known.
        limit = ReplyTimeout(state.link, moment=COMMIT_GRACE_SECONDS if self._would_commit else 0.0)
        if statement.returning and not state.transaction.is_open:
            state.transaction.sent(statement, is_wrapped=True)  # we have the write lock already
            state.commits.begin_for_query(connection)
        measured = self._measured
        if measured is not None:
            measured.before(connection, ReplyTimeout(state.link))
        self._result = self.kept_rows = None
        self._enter(phase, connection)
        stays_open = statement.changes_rows and bool(before) and not then_commit
        # With RETURNING, or with `once` and nothing `before`, our BEGIN may have gone in an earlier request.
        is_wrapped = statement.returning or stays_open or (self.once is not None and statement.writes and not before)
        state.transaction.sent(statement, is_wrapped)
        if statement.verb in REWRITING:
            state.commits.rewrites = True
        if isinstance(params, BulkWork):
            params.send(connection, statement, partial(ReplyTimeout, state.link))
            return Result(connection.address)
        if statement.yields_rows:
            result = self._query_perhaps_with_version(connection, params, limit, is_confirmed)
        else:
            result = self._note_success(connection, self._send_exec(connection, params, limit, before, then_commit))
        if statement.is_local and statement.pragma is not None:
            state.link.keep(statement, statement.pragma[0], state.transaction.is_open)
        if measured is not None:
            changed = result.rows_affected or 0
            measured.after(connection, ReplyTimeout(state.link), changed, state.declared.has_virtual_tables)
        if statement.changes_rows:  # the result of a query must be freed as soon as its reader drops it
            self._result = result
        return result

    def _send_exec(
        self, connection: Connection, params: Params, limit: ReplyTimeout, before: str, then_commit: bool
    ) -> messages.Result:
        """Send a statement of which no rows are expected. If it has some, a new server refuses it before it runs."""
        execute = self._execute if self._state.transaction.is_open else self._execute_first
        try:
            return execute(connection, params, limit, before, then_commit)
        except RowsYielded as error:
            if self._state.link.kind.may(BEGINS_WRITES_WITH_ROWS):
                raise
            raise error.converted(NotSupportedError) from None

    def _execute_first(
        self, connection: Connection, params: Params, limit: ReplyTimeout, before: str, then_commit: bool
    ) -> messages.Result:
        """`_execute` outside a transaction. Whatever begins one goes through large_commits.py.

        That module adds a query which checks the size of the database. The check is needed only if
        `commits.are_dangerous` is true and the request `begins` a transaction. Even then, two statements get none:

        - PRAGMA delete_database, for which the size does not matter.
        - A BEGIN or SAVEPOINT with parameters, which `begin_with_lock` and `begin_without_lock` would drop.
        """
        commits, statement = self._state.commits, self.statement
        execute = partial(self._execute, connection, params, limit, then_commit=then_commit)
        begins = before or then_commit or statement.may_begin
        if not (commits.are_dangerous and begins) or statement.deletes_database or (statement.control and params):
            return execute(before)
        if statement.control == BEGIN and statement.takes_write_lock:
            return commits.begin_with_lock(connection, statement.sql, limit, self._behind)
        if statement.may_begin:
            return commits.begin_without_lock(connection, statement.sql, limit)
        return commits.begin(connection, before, execute)

    def _execute(
        self, connection: Connection, params: Params, limit: ReplyTimeout, before: str, then_commit: bool
    ) -> messages.Result:
        """Send a statement that returns no rows. Whatever commits goes through large_commits.py."""
        state, statement = self._state, self.statement
        transaction = state.transaction
        meanwhile = self._meanwhile
        if self._goes_as_query:
            assert not then_commit
            if before:
                with Unsent(connection):
                    connection.exec(before, reply_timeout=ReplyTimeout(state.link))
            connection.exec_as_query(statement.sql, params, limit)
            return messages.Result(0, 0)  # it has no last_insert_id and no changed rows
        if then_commit:
            first = before + terminated(statement.sql)
            if statement.verb == "CREATE" and "--" not in statement.sql.rpartition("\n")[2]:
                first = f"{before}{statement.sql}; "  # SQLite would store the line end as a part of an index's SQL
            if statement.deletes_database:  # nothing may read the database after that
                return connection.exec(first + COMMIT, params, meanwhile, limit)
            return state.commits.commit(connection, first, COMMIT, params, meanwhile, limit)
        if self._would_commit and transaction.is_open and transaction.may_have_written:
            return state.commits.commit(connection, before, statement.sql, params, meanwhile, limit)
        if self.is_repeated and not before:
            return connection.exec_again(statement.sql, params, meanwhile, limit)
        behind = self._behind if statement.control == BEGIN and statement.takes_write_lock else ()
        return connection.exec(before + statement.sql, params, meanwhile, limit, behind)

    def _note_success(self, connection: Connection, answer: messages.Result) -> Result:
        """Take note of a statement without rows that has succeeded."""
        state, statement = self._state, self.statement
        state.transaction.succeeded(statement, state.temporary.are_there)
        if statement.writes and not state.has_written:
            state.wrote(connection)
        result = Result(connection.address)
        if statement.changes_rows:  # after other statements, the server repeats the numbers of an earlier one
            result.rows_affected = answer.rows_affected
            result.last_insert_id = answer.last_insert_id
            state.commits.rows += answer.rows_affected
        return result

    def _query_perhaps_with_version(
        self, connection: Connection, params: Params, limit: ReplyTimeout, is_confirmed: bool
    ) -> Result:
        if not self.with_version:
            return self._query(connection, params, limit, is_confirmed)
        with connection.asking_first(DATA_VERSION) as version:
            result = self._query(connection, params, limit, is_confirmed)
        result.data_version = DataVersion(connection, version)
        return result

    def _query(self, connection: Connection, params: Params, limit: ReplyTimeout, is_confirmed: bool) -> Result:
        """Send a statement that returns rows, unless that was done in advance, and read the first ones."""
        state, statement = self._state, self.statement
        limit.has_rows = True
        try:
            rows = state.declared.query(connection, statement, params, self._behind, limit)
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
