"""Do what must be done before each attempt to send a statement.

That is to refuse what would crash the server, to create the database if that is meant, and to ask what the work-arounds
must know of the schema. So a plain `INSERT ...` may be preceded by queries. If one of them fails, the statement counts
as not sent.
"""

from ...errors.classes import ConnectionLost, DatabaseError, NotSent, ProgrammingError
from ...errors.facts import Contact
from ...sqltext.statement import Statement
from ...system.module_log import ModuleLog
from ...wire.values import MAX_PARAMS, Encoded, ManyParams, Params
from ..node.connection import Connection, Unsent
from ..node.crashes import died_in_routine, may_ask_another, suspected
from ..quirks.cut_results import safe_to_send_ahead
from ..quirks.refusals import check_statement, spills
from ..quirks.releases import COUNTS_IN_A_BYTE, needs_cleanup
from ..routing.member_releases import check_members
from ..routing.reply import DataVersion, ReplyTimeout, Result
from .background import Keeper
from .binding import BulkWork
from .creation import Creation
from .sending import Order
from .state import State
lazy from ..quirks.many_parameters import with_values
lazy from .stand_in import NO_VERSION

_log = ModuleLog(__name__)


class Preparation:
    """Prepares each attempt for one `order`, which it may change. `notice` is for after the statement has succeeded."""

    def __init__(self, state: State, keeper: Keeper, creation: Creation, order: Order) -> None:
        self.notice = ""
        self._state = state
        self._keeper = keeper
        self._creation = creation
        self._order = order
        # No release crashes on an ordinary change of rows, or on BEGIN and COMMIT, so these skip those checks.
        statement = order.statement
        is_ordinary = statement.changes_rows and not (statement.returning or statement.mentions("sqlite_"))
        self._is_checked = not (state.unsafe or is_ordinary or statement.control)
        self._has_values_in_text = False  # whether `values` has written the parameters into the SQL
        self._has_lost_leader = False  # see `_check_lost_leader`

    def values(self, connection: Connection, params: Params | BulkWork) -> Params | BulkWork:
        """The parameters to send. For the oldest servers, more than 255 go into the SQL instead."""
        if isinstance(params, (BulkWork, Encoded)) or len(params) <= MAX_PARAMS:
            return params
        link = self._state.link
        if self._has_values_in_text:  # an earlier attempt has done it
            return ()
        if not link.kind.may(COUNTS_IN_A_BYTE):
            return ManyParams(params)
        sql = self._order.statement.sql
        limit = ReplyTimeout(link)
        with Unsent(connection):
            if link.is_bare:
                sql = with_values(sql, params, None)
            else:
                connection.finalize(connection.prepare(sql, limit))  # so that errors show the user's own text
                sql = with_values(sql, params, lambda query: connection.query(query, reply_timeout=limit).fetchall())
        _log.debug("this server takes at most %d parameters, so %d were written into the SQL", MAX_PARAMS, len(params))
        self._order.statement = Statement(sql)
        self._has_values_in_text = True
        self._order.is_repeated = False
        return ()

    def run(self, connection: Connection, params: Params | BulkWork) -> Result | None:
        """Make sure that the server survives the statement, and that we understand its answer. Returns a result if
        nothing must be sent."""
        state, order = self._state, self._order
        if order.behind and needs_cleanup(state.link.kind):
            order.behind = safe_to_send_ahead(order.behind, state.transaction.is_open)
        with Unsent(connection):
            self._keeper.idle.resume(connection, order.statement)  # a reader that was idle takes its snapshot again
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
        state, statement = self._state, self._order.statement
        if statement.writes:
            state.commits.check_node(connection)
        if self._is_checked:
            check_statement(statement, state.link.kind)
            check_members(statement, connection, state.link.kind, state.link.network, state.link.listener)
        if statement.pragma is not None:
            state.foreign_keys.check_pragma(connection, *statement.pragma, state.transaction.is_open)

    def _prepare_database(self, connection: Connection, params: Params | BulkWork) -> Result | None:
        """Create the database if that is meant, and set up the work-arounds that depend on its schema."""
        state, order, statement = self._state, self._order, self._order.statement
        if state.link.is_bare or not self._creation.is_settled or self._creation.kept:
            result = self._creation.check(
                connection, statement, () if isinstance(params, (BulkWork, Encoded)) else params
            )
            if result is not None:
                if order.with_version:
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
        order.behind = state.declared.prepare(connection, statement, order.behind, is_open)
        if isinstance(params, BulkWork) and params.updates:
            state.declared.prepare_update(connection, statement, is_open)
        order.behind = state.counters.prepare(connection, statement, order.behind)
        if not statement.reads:
            values = () if isinstance(params, BulkWork) else params
            self.notice = state.foreign_keys.prepare(connection, statement, values)
        return None
