"""Run queries of our own before the user's statement, in one round trip, and leave the transaction as it was.

Before it sends a DELETE or a slow query, the prompt may inspect the schema or count rows, to ask the user for
confirmation. That must not change what happens to the user's transaction.

The first read of a transaction gives it a snapshot, and its first write then fails if another client has committed in
between. So if the user has not read or written anything yet, the queries are followed by ROLLBACK and by the statements
that began the transaction. A second connection would avoid the snapshot, too, but it would cost more round trips, and
would not see temporary tables.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

from ...errors.classes import Cancelled, DatabaseError, NotLeader, OperationalError, ProgrammingError, interrupted
from ...sqltext.statement import ROLLBACK, Statement
from ...wire.messages import ExecSql, QuerySql
from ..node.connection import Connection, Unsent, roll_back
from ..quirks import partial_effects
from ..quirks.refusals import spills
from ..routing.reply import ReplyTimeout
from .background import Keeper
from .state import State
lazy from ...sqltext.schema import Ask

type Rows = Sequence[Sequence[Any]]

# A server reads no further request while its answer waits to be read, so all of them must fit into the sockets.
_MAX_CHARACTERS_AHEAD = 30_000


class OwnQueries:
    """Runs queries on a session. They bypass its guards, so they must be short, and return no typed column.

    A typed column is one whose declared type, such as DATETIME, makes the server convert its values.

    `connect` connects the session, and `query` runs a query in the session's usual way, with guards and retries.
    `with keeper` locks the connection, which the session also uses in the background.
    """

    def __init__(self, state: State, keeper: Keeper, connect: Callable[[], None], query: Ask) -> None:
        self._state = state
        self._keeper = keeper
        self._connect = connect
        self._query = query

    def run(self, queries: Sequence[str]) -> list[Rows]:
        """The rows of each query. Raises the first Error that one of them meets.

        While temporary objects are lost, it raises an error that `survives`, so that the caller skips its check. The
        user's statement then reports the loss itself, unless it is the one that creates the objects again.
        """
        with self._connection() as connection:
            if connection is not None:
                return [rows for part in _parts(queries) for rows in self._run_together(connection, part)]
        if self._state.temporary.lost and not self._state.transaction.is_lost:
            raise OperationalError("the connection was lost")
        # The session's usual way finds the next leader or the database, or says why nothing can be run.
        return [self._query(sql) for sql in queries]

    def schemas(self) -> Sequence[str]:
        """The schemas in which the user may have tables. This sends only requests that a query would need anyway."""
        if self._state.temporary.are_there:
            with self._connection() as connection:
                if connection is not None:
                    return self._state.declared.schemas(connection)
        return ["main"]

    @contextmanager
    def _connection(self) -> Iterator[Connection | None]:
        """The session's connection, if it is ready for queries. Otherwise None.

        The connection is not ready if no database is open on it (`is_bare`), or if the transaction or temporary objects
        were lost. If one of those or the leadership is lost inside the `with` block, the error is suppressed, and the
        caller goes on after the block.
        """
        state, keeper = self._state, self._keeper
        with keeper:
            try:
                self._connect()
                connection = state.link.connection
                if connection is None or state.link.is_bare or state.transaction.is_lost or state.temporary.lost:
                    yield None
                else:
                    with self._following_failures(connection):
                        yield connection
            except Cancelled:
                if not state.link.is_open:
                    state.drop("interrupted", quietly=True)
                raise interrupted(state.transaction.loss) from None
            finally:
                keeper.restart_clock()

    @contextmanager
    def _following_failures(self, connection: Connection) -> Iterator[None]:
        """Drop a connection that has failed. Suppress the error in the cases that `_connection` names."""
        state = self._state
        try:
            with Unsent(connection):
                yield
        except DatabaseError as error:
            state.drop_if_closed(error)
            if not (isinstance(error, NotLeader) or state.transaction.is_lost or state.temporary.lost):
                raise

    def _run_together(self, connection: Connection, queries: Sequence[str]) -> list[Rows]:
        """Send the queries at once, and then read their answers. Raises the first error only when all are read.

        `foresee` sends all requests ahead, so the later calls of `query` and `exec` only read their answers. If a query
        `spills`, it may make the server write a temporary file and crash, so a PRAGMA first prevents such files.
        """
        link, transaction = self._state.link, self._state.transaction
        # If there are temporary objects, the statement that made the first one has set this PRAGMA already.
        if not self._state.temporary.are_there and any(spills(Statement(sql), link.kind) for sql in queries):
            connection.exec("PRAGMA temp_store=MEMORY")
        openers = transaction.replacement  # BEGIN and savepoints; none unless the transaction is still unused
        after = [ROLLBACK, *openers] if openers else []
        connection.foresee(*[(QuerySql(0, sql), 0) for sql in queries], *[(ExecSql(0, sql, ()), 0) for sql in after])
        requests = connection.requests
        results: list[Rows] = []
        failures = []
        try:
            for sql in queries:
                limit = ReplyTimeout(link)
                limit.has_rows = True  # the answer is a result
                try:
                    results.append(connection.query(sql, reply_timeout=limit).fetchall())
                except DatabaseError as error:
                    if connection.closed:
                        raise
                    failures.append(error)
            if openers:
                self._state.declared.rolled_back()
                _begin_again(connection, openers, requests)
            elif failures and transaction.is_open and not partial_effects.is_open(connection):
                transaction.was_undone(failures[0].message, failures[0].code)  # as after a lack of memory
        except BaseException:
            connection.close()  # the server may have no transaction now, so the user's statement must not follow
            raise
        if failures:
            raise failures[0]
        return results


def _begin_again(connection: Connection, openers: Sequence[str], requests: int) -> None:
    """Read the answers to ROLLBACK and the `openers`. If in doubt, run them all again, one by one.

    `requests` is the number of requests that the connection had sent once these were on their way. If it has grown,
    the connection has repeated a request that the server had refused because of a checkpoint.
    """
    with suppress(ProgrammingError):
        for sql in ROLLBACK, *openers:
            connection.exec(sql)
        if connection.requests == requests:
            return
    # A request has failed or was repeated, so it is unknown which of the requests behind it took effect.
    roll_back(connection)
    for sql in openers:
        connection.exec(sql)


def _parts(queries: Sequence[str]) -> Iterator[list[str]]:
    """Divide the queries into lists that can be sent at once. The first query of a list may have any length."""
    part: list[str] = []
    for sql in queries:
        if part and sum(map(len, part[1:])) + len(sql) > _MAX_CHARACTERS_AHEAD:
            yield part
            part = []
        part.append(sql)
    if part:
        yield part
