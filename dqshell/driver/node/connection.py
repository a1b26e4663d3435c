"""Run SQL on one node.

A `Connection` has a method for each request of dqlite's protocol. It inherits those without SQL from requests.py, below
which exchange.py moves the bytes and limits the waits. It does not look for the leader, and does not fail over:
routing/ and sessions/ do that on top of it.

    with Connection.connect("10.0.0.1:9001") as node:
        node.open("library")
        rows = node.query("SELECT title FROM books").fetchall()

A node answers requests in their order, so several can be sent at once, to save round trips. This is called sending
"ahead" or "in advance" (`foresee`, and `behind` of `query`). The later call for such a request only reads its answer.

These attributes of Exchange recur here. `_ahead` has the requests that were sent in advance, oldest first.
`is_awaiting` is true while the last request has no complete answer. `_spool` is a temporary file with answers that were
read before the program asked for them. A "schema byte" is the version of a request's format.
"""

from abc import ABC
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial, wraps
from typing import Concatenate

from ...errors.classes import (
    Busy,
    ConnectionLost,
    InterfaceError,
    LocalProtocolError,
    NodeUnreachable,
    NotSent,
    OutcomeUnknown,
    ProgrammingError,
    RemoteProtocolError,
    TimedOut,
)
from ...errors.facts import Effect
from ...system import clock
from ...system.deadline import Deadline
from ...system.module_log import ModuleLog
from ...wire import messages
from ...wire.framing import FilesStart
from ...wire.rows import Page, RowDecoder, Rows
from ...wire.values import Params
from ..transport.dial import Dial, dial
from ..transport.stream import Stream
from .exchange import Patience, current_trace
from .requests import Requests
from .silence import Awaited, Inquiry
from .wide_rows import long_syntax_error, room_for

_log = ModuleLog(__name__)

_JOINED_PAGE_BYTES = 1 << 15  # larger pages of a result would take more memory, and save no more time

# This query ends at once, and its result is too small to be cut off. So it need not be awaited before a close.
SCHEMA_VERSION = "PRAGMA schema_version"

type Meanwhile = Callable[[], bool]


_IN_CHECKPOINT = 5, "checkpoint in progress"  # the code and the text of the refusal
_RETRY_PAUSE_SECONDS = 0.002  # seconds before a refused request is sent again


def _waits_for_checkpoint[**P, T](
    request: Callable[Concatenate[Connection, P], T],
) -> Callable[Concatenate[Connection, P], T]:
    """Repeat a request while the leader makes a checkpoint, for at most the connection's `timeout`.

    New servers make checkpoints in another thread, and meanwhile refuse all SQL, even SELECT 1 and ROLLBACK. They do so
    before they look at it (dqlite src/gateway.c, FAIL_IF_CHECKPOINTING), so it is safe to send it again.
    """

    @wraps(request)
    def repeat(connection: Connection, /, *arguments: P.args, **named: P.kwargs) -> T:
        deadline = None
        while deadline is None or not deadline.has_passed:
            try:
                answer = request(connection, *arguments, **named)
            except Busy as error:
                if (error.code, error.reason) != _IN_CHECKPOINT:
                    raise
            else:
                if not isinstance(answer, messages.Failure) or (answer.code, answer.message) != _IN_CHECKPOINT:
                    return answer
            deadline = deadline or Deadline(connection.timeout)
            try:
                deadline.pause(_RETRY_PAUSE_SECONDS)
            except BaseException:
                connection.close()  # as after an interrupt of any other wait for the node
                raise
        return request(connection, *arguments, **named)

    return repeat


class Connection(Requests, ABC):
    """A connection to one node. `address` is the address that was dialled.

    The methods that run SQL take a `reply_timeout`, which decides how long to wait for each part of the answer; without
    one, each may take `timeout` seconds.
    """

    def __init__(self, stream: Stream, address: str, timeout: float = 5.0) -> None:
        super().__init__(stream, address, timeout)
        self.release: object = None  # the range of dqlite releases that the node may run, cached by quirks/releases.py
        self.dial: Dial = dial
        self.find_loss: Callable[[str, Awaited], str] | None = None  # see `_inquiry`
        self._prepared: set[int] = set()  # the ids of the statements that are not finalized
        self._room = 0  # the size of the largest answer that `make_room` has asked for
        self._kept: dict[str, messages.Stmt] = {}  # the prepared statements of `exec_again`, by their SQL
        self._decoder = RowDecoder()
        self.query_sql = ""  # the query whose rows are awaited, or ""
        self._first: tuple[str, Page] | None = None  # see `asking_first`
        self.is_checking = False  # whether that query is the driver's own, to check the user's statement

    @classmethod
    def connect(cls, address: str, timeout: float = 5.0, dial: Dial = dial) -> Connection:
        """Connect to `address`. Name lookup, connecting and each later step may take `timeout` seconds.

        Raises NodeUnreachable, ConfigurationError. The handshake is sent with the first request.
        """
        try:
            stream = dial(address, clock.monotonic() + timeout)
        except NodeUnreachable as error:
            _log.info("%s is unreachable: %s", address, error.reason)  # no database is involved yet
            if file := current_trace():
                file.write(f"{address} - ! unreachable: {error.reason}")
            raise
        connection = cls(stream, address, timeout)
        connection.dial = dial
        return connection

    def __enter__(self) -> Connection:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def unread_queries(self) -> list[str]:
        """The queries that were sent, also in advance, and whose results were not read to their end."""
        return [self.query_sql, *self.queries_ahead] if self.query_sql else self.queries_ahead

    @property
    def queries_ahead(self) -> list[str]:
        """The queries that were sent in advance, and whose answers nobody has asked for yet."""
        return [sql for sql in (self._skipped, *self._ahead) if sql and isinstance(sql, str)]

    @property
    def has_sent_ahead(self) -> bool:
        """Whether more answers follow the one that is awaited."""
        return bool(self._ahead)

    # Statements.

    def exec(
        self,
        sql: str,
        params: Params = (),
        meanwhile: Meanwhile | None = None,
        reply_timeout: Patience | None = None,
        behind: Sequence[str] = (),
    ) -> messages.Result:
        """Run a statement that returns no rows. Returns the last insert id and the number of affected rows.

        Raises the error class that matches the server's failure. `meanwhile` is called until the answer arrives, or
        until it returns False because nothing is left to do. It must not raise. `behind`: as for `query`.
        """
        return self._exec(messages.encode_sql(messages.ExecSql, sql, params), sql, meanwhile, reply_timeout, behind)

    @_waits_for_checkpoint
    def _exec(
        self,
        request: bytes,
        sql: str,
        meanwhile: Meanwhile | None,
        reply_timeout: Patience | None,
        behind: Sequence[str] = (),
    ) -> messages.Result:
        for following in behind:
            request += messages.encode_sql(messages.QuerySql, following)
        self._send(request, reply_timeout, has_queries=bool(behind))
        self._ahead.extend(behind)
        if meanwhile is not None:
            try:
                while meanwhile() and not self._stream.has_news():
                    pass
            except BaseException:
                self.close()
                raise
        return self._check(messages.Result, self._only_frame(reply_timeout), "exec", sql)

    @_waits_for_checkpoint
    def exec_as_query(self, sql: str, params: Params = (), reply_timeout: Patience | None = None) -> None:
        """Run a statement that may have a column, but never returns a row, in a QUERY request. Raises as `exec` does.

        Its answer is too small to be cut off, so it need not be awaited before a close.
        """
        self._send(messages.encode_sql(messages.QuerySql, sql, params), reply_timeout)
        self._check(messages.Rows, self._only_frame(reply_timeout), "exec", sql)

    @_waits_for_checkpoint
    def query(
        self, sql: str, params: Params = (), behind: Sequence[str] = (), reply_timeout: Patience | None = None
    ) -> Rows:
        """Run a statement that returns rows. Raises as `exec` does, also while rows are read.

        `behind` has the queries that will follow, in order. They are sent along, so the server need not wait for us
        between them. Any other request must first read all their answers.
        """
        if self.has_sent(sql):
            self._ahead.popleft()
            self.is_awaiting = True
        else:
            request = messages.encode_sql(messages.QuerySql, sql, params)
            for following in behind:
                request += messages.encode_sql(messages.QuerySql, following)
            make_room(self, [sql, *behind], reply_timeout)
            if self._first is not None:
                self._ask_first(*self._first, request, reply_timeout)
            self._send(request, reply_timeout, has_queries=True)
            self._ahead.extend(behind)
        return self._rows(sql, reply_timeout)

    @contextmanager
    def asking_first(self, sql: str) -> Iterator[Page]:
        """Send this short query in front of the next one, which must have none `behind`. Yields a list for its rows."""
        rows: Page = []
        self._first = sql, rows
        try:
            yield rows
        finally:
            self._first = None

    def _ask_first(self, sql: str, rows: Page, following: bytes, reply_timeout: Patience | None) -> None:
        self._send(messages.encode_sql(messages.QuerySql, sql) + following, reply_timeout, has_queries=True)
        self._ahead.append(following)
        rows += self._rows(sql, reply_timeout).fetchall()
        self._first = None

    def arrived(self, queries: Iterable[str]) -> Iterator[tuple[list[str], Page]]:
        """The columns and rows of these queries, which were sent in advance, as far as they are here already.

        It never waits. It stops at a failure, an incomplete result, or one that `is_converted`, which `query` reads.
        """
        if self._spool is not None and self._spool.frames:
            return
        reader, decoder = self._reader, self._decoder
        for sql in queries:
            frame = None
            try:
                if not self.has_sent(sql) or (frame := reader.next_frame()) is None:
                    return
                decoder.begin()
                page, complete = decoder.decode(frame.body) if frame.type == messages.Rows.type else ([], False)
            except LocalProtocolError, RemoteProtocolError:
                page, complete = [], False
            if not complete or decoder.is_converted:
                if frame is not None:
                    reader.put_back(frame)
                return
            self._ahead.popleft()
            yield decoder.columns, page

    def has_sent(self, sql: str) -> bool:
        """Whether the next answer belongs to this query, because the query was sent in advance.

        The strings are compared with `is`, because another query with equal text needs a fresh answer.
        """
        return bool(self._ahead) and self._ahead[0] is sql and not (self.is_awaiting or self.closed)

    def prepare(self, sql: str, reply_timeout: Patience | None = None) -> messages.Stmt:
        """Compile a statement. Returns its id and the number of its parameters."""
        request = messages.Prepare(0, sql)
        prepared = self._expect(messages.Stmt, request, kind="prepare", statement=sql, reply_timeout=reply_timeout)
        self._prepared.add(prepared.id)
        return prepared

    def exec_prepared(
        self,
        prepared: messages.Stmt,
        params: Params = (),
        sql: str = "",
        meanwhile: Meanwhile | None = None,
        reply_timeout: Patience | None = None,
    ) -> messages.Result:
        """Run a prepared statement. `sql` is used in error messages only."""
        self._check_prepared(prepared)
        request = messages.encode_prepared(messages.Exec, prepared.db, prepared.id, params)
        return self._exec(request, sql, meanwhile, reply_timeout)

    def exec_again(
        self, sql: str, params: Params = (), meanwhile: Meanwhile | None = None, reply_timeout: Patience | None = None
    ) -> messages.Result:
        """Like `exec`, for a statement that is run repeatedly: it is prepared once and kept."""
        prepared = self._kept.get(sql)
        if prepared is None:
            prepared = self._kept[sql] = self.prepare(sql, reply_timeout)
        return self.exec_prepared(prepared, params, sql, meanwhile, reply_timeout)

    def finalize(self, prepared: messages.Stmt) -> None:
        """Forget a prepared statement."""
        self._check_prepared(prepared)
        self._prepared.remove(prepared.id)
        self._expect(messages.Empty, messages.Finalize(prepared.db, prepared.id))

    def _check_prepared(self, prepared: messages.Stmt) -> None:
        """Refuse a finalized statement, which can crash the server (dqlite src/lib/registry.h)."""
        if prepared.id not in self._prepared:
            raise InterfaceError("there is no such prepared statement on this connection")

    # Any request.

    @_waits_for_checkpoint
    def ask(self, request: messages.Request, schema: int = 0) -> messages.Response:
        """Send any request with any schema byte, and return the response unchanged, even a Failure. Used for
        probing. The files of a dump are discarded."""
        make_room(self, _queries_among([request]))
        self._send(messages.encode(request, schema), None, only_asks=self._only_asks(request))
        frame = self._only_frame(None)
        if isinstance(frame, FilesStart):
            self._discard_files(frame)
            return messages.Files([])
        response = self._decode(frame)
        if isinstance(request, messages.Open) and isinstance(response, messages.Db):
            self.database = request.name
        return response

    def foresee(self, *requests: tuple[messages.Request, int]) -> None:
        """Send requests, with their schema bytes, that will be made next in this order.

        After `foresee((Leader(), 0), (Cluster(), 0))`, `leader()` and `cluster()` only read their answers, which saves
        a round trip. Any other request discards the unread answers, so foresee only what is harmless if it is unused.
        """
        encoded = [messages.encode(request, schema) for request, schema in requests]
        if [*self._ahead][: len(encoded)] == encoded:
            return  # they were foreseen before
        queries = _queries_among(request for request, _ in requests)
        if self.database is None and any(map(room_for, queries)):
            return  # room can be made only after the database is opened
        make_room(self, queries)
        only_asks = all(self._only_asks(request) for request, _ in requests)
        has_queries = any(sql != SCHEMA_VERSION for sql in queries)
        self._send(b"".join(encoded), None, has_queries, only_asks)
        self.is_awaiting = False
        self._ahead.extend(encoded)

    @contextmanager
    def aside(self) -> Iterator[None]:
        """Allow other requests in the middle of a result. `read_on` must have put all unread answers into `_spool`."""
        assert not self.has_unread_results
        paused = self.is_awaiting, self._has_queries, self._ahead, self._spool, self._decoder, self.query_sql
        self.is_awaiting, self._ahead, self._spool, self._decoder = False, deque(), None, RowDecoder()
        try:
            yield
        finally:
            self.is_awaiting, self._has_queries, self._ahead, self._spool, self._decoder, self.query_sql = paused

    def _rows(self, sql: str, reply_timeout: Patience | None) -> Rows:
        """Read the next answer as a result set, up to its first page."""
        self._decoder.begin()
        self.query_sql, self.is_streaming = sql, False
        page, complete = self._page(sql, reply_timeout)
        return Rows(self._decoder, page, complete, partial(self._joined_pages, sql, reply_timeout), self.close)

    def _joined_pages(self, sql: str, reply_timeout: Patience | None) -> tuple[Page, bool]:
        """Like `_page`, but it adds further pages that have arrived already, because a caller has work for each page.

        It stops before a failure, so that the caller first gets the rows that came before it.
        """
        limit = self._decoder.decoded_bytes + _JOINED_PAGE_BYTES
        page, complete = self._page(sql, reply_timeout)
        while not complete and self._decoder.decoded_bytes < limit and self._has_rows_at_hand:
            more, complete = self._page(sql, reply_timeout)
            page += more
        return page, complete

    @property
    def _has_rows_at_hand(self) -> bool:
        if self._spool is not None and self._spool.frames:
            return self._spool.has_rows
        return self._reader.has_rows

    def _page(self, sql: str, reply_timeout: Patience | None) -> tuple[Page, bool]:
        """The next page of a result, and whether it is the last."""
        if self.closed:
            raise ConnectionLost("the connection was closed before the result was complete", node=self.address)
        frame = self._frame(reply_timeout)
        if frame.type != messages.Rows.type:
            self.is_awaiting, self.query_sql, self.is_streaming = False, "", False
            self._check(messages.Rows, frame, "query", sql)
        try:
            page, complete = self._decoder.decode(frame.body)
        except LocalProtocolError as error:  # the result would never end, so the connection is closed
            self._close(error)
            raise
        except RemoteProtocolError as error:
            raise self._broken(error) from None
        self.is_streaming = not complete
        if complete:
            self.is_awaiting, self.query_sql = False, ""
        return page, complete

    def _inquiry(self) -> Inquiry | None:
        """A function that asks on other connections whether the network has lost the answer; see silence.py."""
        is_answer_ready = self._is_dumping or not self._reader.at_boundary  # a dump, or a frame that has begun
        if self.find_loss is None or not (is_answer_ready or self.query_sql):
            return None
        tcp = self._stream.tcp
        awaited = Awaited(
            # Discarded data is not parsed, so nothing is known of the rest. Only a loss of large packets can be found.
            is_made=is_answer_ready and not self.closed,
            query="" if self.closed else self.query_sql,
            has_begun=self.is_streaming,
            database=self.database,
            endpoint=tcp.endpoint if tcp else None,
        )
        return partial(self.find_loss, self.address, awaited)


class Unsent:
    """A context for the driver's own requests before the user's statement, which has not been sent at that point.

    So OutcomeUnknown becomes NotSent, and TimedOut says that the statement was not sent. Other errors pass unchanged.
    """

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    def __enter__(self) -> None:
        self._was_checking, self._connection.is_checking = self._connection.is_checking, True

    def __exit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        self._connection.is_checking = self._was_checking
        if isinstance(error, TimedOut):
            self._connection.close()
            # Only the reason: the details assume that the statement was sent.
            raise TimedOut(error.reason, node=error.node).amended(Effect.NOT_SENT) from None
        if isinstance(error, OutcomeUnknown):
            self._connection.close()
            raise NotSent(error.message, code=error.code, node=error.node) from None


def roll_back(connection: Connection, reply_timeout: Patience | None = None) -> None:
    """End the transaction, if the connection is open and has one. Raises DatabaseError."""
    if not connection.closed:
        with suppress(ProgrammingError):
            connection.exec("ROLLBACK", reply_timeout=reply_timeout)


def make_room(
    connection: Connection, queries: Iterable[str], reply_timeout: Patience | None = None, at_least: int = 0
) -> None:
    """Enlarge the node's buffer if these queries need that (see wide_rows.py). Raises as `query` does.

    Every method that sends a query calls this first. The buffer is enlarged by an extra query, whose syntax error has a
    message of the needed length.

    The extra query is sent alone, because a node that refuses it during a checkpoint might still run the real queries.
    """
    room = max(connection._room, at_least)
    for sql in queries:
        room = room_for(sql, room)
    if room > connection._room and connection.database is not None:
        with suppress(ProgrammingError):
            connection.query(long_syntax_error(room), reply_timeout=reply_timeout)
        connection._room = room


def _queries_among(requests: Iterable[messages.Request]) -> list[str]:
    return [request.sql for request in requests if isinstance(request, messages.QuerySql)]
