"""Send the requests that run no SQL to one node, and turn its failures into errors.

These requests ask about the cluster, change it, and open or copy a database. `Connection` (connection.py) adds those
for SQL. The base class (exchange.py) sends bytes and reads frames. Its attribute `is_awaiting` is true while the last
request has no complete answer, and `_heard` once the node has ever answered.
"""

from collections.abc import Generator

from ...errors.classes import (
    ConnectionLost,
    NoAnswer,
    NodeUnreachable,
    NotLeader,
    NotSent,
    OutcomeUnknown,
    RemoteProtocolError,
)
from ...errors.server_codes import from_failure
from ...system.module_log import ModuleLog
from ...temporary_spare import without_temporary_spare
from ...wire import messages
from ...wire.framing import FilesStart, Frame, PeerSpeaksHttp
from ..transport.stream import Stream
from .exchange import Exchange, Patience
lazy from ...wire.files import FileEnd, FilesDecoder, FileStart
lazy from ..transport.certificate import Certificate

_log = ModuleLog(__name__)


class Requests(Exchange):
    """The requests of a connection that have no SQL. `server` is the node's identity, once it is known to lead."""

    def __init__(self, stream: Stream, address: str, timeout: float) -> None:
        super().__init__(stream, address, timeout)
        self.server: messages.Server | None = None
        self.database: str | None = None  # the one that it has opened
        self._is_dumping = False

    @property
    def certificate(self) -> Certificate | None:
        """The node's certificate; None without TLS."""
        return self._stream.peer

    # The cluster. Any node answers these, but only the leader can change the membership.

    def leader(self) -> messages.Server:
        """The leader as this node knows it; id 0 and address "" if it knows none."""
        return self._question(messages.Server, messages.Leader())

    def check_leadership(self) -> None:
        """Check that the node still believes it leads. Raises NotLeader, or as `leader` does."""
        server = self.leader()
        if self.server is not None and server.id != self.server.id:
            self.close()
            raise NotLeader("it does not lead any more", node=self.address)

    def cluster(self) -> list[messages.ServerInfo]:
        """The members as this node knows them, each with id, address and role."""
        return without_temporary_spare(self.all_servers())

    def all_servers(self) -> list[messages.ServerInfo]:
        """As `cluster`, but with the temporary spare of a roll call, if this node lists one."""
        return self._question(messages.Servers, messages.Cluster()).servers

    def describe(self) -> messages.Metadata:
        """The node's own failure domain and weight."""
        return self._question(messages.Metadata, messages.Describe())

    def weight(self, weight: int) -> None:
        self._change(messages.Weight(weight))

    def add(self, server_id: int, address: str) -> None:
        """Add a member, as a spare."""
        self._change(messages.Add(server_id, address))

    def assign(self, server_id: int, role: int, timeout: float | None = None) -> None:
        """Give a member a role. A new voter answers only when it has caught up."""
        self._change(messages.Assign(server_id, role), timeout)

    def remove(self, server_id: int) -> None:
        self._change(messages.Remove(server_id))

    def transfer(self, server_id: int, timeout: float | None = None) -> None:
        """Hand the leadership to a voter. The answer comes when this node has given it up, before the other has taken
        it."""
        self._change(messages.Transfer(server_id), timeout)

    def _change(self, request: messages.Request, timeout: float | None = None) -> None:
        with self.with_timeout(self.timeout if timeout is None else timeout):
            self._expect(messages.Empty, request, kind="membership")

    # Databases.

    def open(self, database: str) -> None:
        """Open a database. dqlite creates it if it does not exist. A connection can open only one."""
        self._question(messages.Db, messages.Open(database))
        self.database = database

    def dump(self, database: str) -> Generator[FileStart | bytes | FileEnd]:
        """Copy the database's main file and WAL from this node: for each, its name and size, its content in pieces, and
        its end.

        The server builds the whole answer in memory first. Servers up to 1.18.2 answer with two empty files if the
        database does not exist.
        """
        self._send(messages.encode(messages.Dump(database)), None)
        self._is_dumping = True
        try:
            frame = self._frame(None)
        finally:
            self._is_dumping = False
        if not isinstance(frame, FilesStart):
            self.is_awaiting = False
            self._check(messages.Files, frame, "dump", None)
            raise AssertionError("a FILES response is never held in one frame")
        decoder = FilesDecoder(frame.length)
        try:
            while True:
                events = decoder.feed(self._reader.take_body())
                self.is_awaiting = not decoder.done
                yield from events
                if decoder.done:
                    return
                self._receive(None, 0.0)
        except RemoteProtocolError as error:
            raise self._broken(error) from None
        finally:
            if not decoder.done:
                self.close()

    # Any request, and its answer.

    def _only_asks(self, request: messages.Request) -> bool:
        """Whether this request certainly changes nothing. A query may write, but not without a database."""
        if isinstance(request, messages.QuerySql):
            return self.database is None
        return isinstance(request, (messages.Leader, messages.Cluster, messages.Describe, messages.Dump))

    def _expect[R: messages.Response](
        self,
        expected: type[R],
        request: messages.Request,
        *,
        kind: str = "other",
        statement: str | None = None,
        reply_timeout: Patience | None = None,
    ) -> R:
        self._send(messages.encode(request), reply_timeout, only_asks=self._only_asks(request))
        return self._check(expected, self._only_frame(reply_timeout), kind, statement)

    def _question[R: messages.Response](self, expected: type[R], request: messages.Request) -> R:
        """Send a request that changes nothing, so a lost answer leaves nothing in doubt.

        A lost answer therefore raises NodeUnreachable in place of OutcomeUnknown.

        The first request carries the handshake. So if the node has never answered, the error blames the handshake, and
        NotSent becomes NodeUnreachable, too. The advice is then one of the stream's guesses at the cause: `if_silent`
        if the peer stays silent or speaks HTTP, and otherwise `if_ended`. For a peer that has closed the connection,
        `mismatch_if_ended` is added as the short form of that advice (see errors/short_form.py).
        """
        was_heard = self._heard
        try:
            return self._expect(expected, request)
        except (OutcomeUnknown, NotSent) as error:
            advice = mismatch = None
            if not self._heard:
                # Perhaps the node speaks another protocol.
                is_waiting = isinstance(error, (NoAnswer, PeerSpeaksHttp))
                advice = self._stream.if_silent if is_waiting else ""
                advice = advice or self._stream.if_ended
                if isinstance(error, (ConnectionLost, NotSent)) and not is_waiting:
                    mismatch = self._stream.mismatch_if_ended
            elif isinstance(error, NotSent):
                raise
            message = error.message if was_heard else f"handshake: {error.message}"
            unreachable = NodeUnreachable(message, code=error.code, node=self.address, advice=advice)
            raise unreachable.amended(mismatch=mismatch) from error

    def _check[R: messages.Response](self, expected: type[R], frame: Frame, kind: str, statement: str | None) -> R:
        """Decode the `expected` response. Raises the error for a failure, or for any other response."""
        response = self._decode(frame)
        if isinstance(response, expected):
            return response
        if not isinstance(response, messages.Failure):
            answer = f"{type(response).__name__} where {expected.__name__} was expected"
        elif response.tail:  # bytes follow the text, so this may be rows, with their number of columns as the code
            text = f"code {response.code}, {response.message[:100]!a}, and {len(response.tail)} bytes more"
            answer = f"a failure that cannot be read: {text}"
        else:
            error = from_failure(response.code, response.message, request=kind, node=self.address, statement=statement)
            _log.debug("%s answered with code %d: %s", self.address, response.code, type(error).__name__)
            if not error.survives:  # the connection cannot be used after this error
                self.close()
            try:
                raise error
            finally:
                del error  # a reference cycle through its traceback would keep a dropped session alive, with its locks
        raise self._broken(RemoteProtocolError(f"answered with {answer}"))

    def _decode(self, frame: Frame) -> messages.Response:
        try:
            return messages.decode_response(frame)
        except RemoteProtocolError as error:
            raise self._broken(error) from None
