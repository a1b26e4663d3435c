"""Define the requests and responses of the protocol (dqlite src/protocol.h, src/request.h, src/response.h).

    data = encode(QuerySql(0, "SELECT * FROM t WHERE a = ?", (1,)))
    response = decode_response(reader.next_frame())

Each class declares its fields in the order of the wire; see `Record` in records.py. `type` is the number in the header
of its frame (framing.py). driver/node/ sends the requests, and reads the responses.

The protocol has four more requests, which have no class here: CLIENT (1) does nothing, HEARTBEAT (2) blocks old
servers, INTERRUPT (10) is read only after the query has ended, and CONNECT (11) turns the connection into one between
two nodes.
"""

from collections.abc import Sequence
from struct import Struct

from ..errors.classes import RemoteProtocolError
from . import framing
from .framing import Frame
from .records import I64, U32, U64, Blob, Record, Rest, Text
from .rows import decode_columns, decode_row
from .values import ManyParams, Params, decode_params, decode_text, encode_params, encode_text

VOTER, STANDBY, SPARE = range(3)
ROLE_NAMES = ("voter", "stand-by", "spare")
"""The names of the roles: `ROLE_NAMES[VOTER]` is "voter"."""


def role_name(role: int) -> str:
    """The name of a role that a node has sent. A newer release of dqlite may have more roles."""
    return ROLE_NAMES[role] if role < len(ROLE_NAMES) else f"unknown ({role})"


class Message(Record):  # a request or a response. `type` is the type of its frame
    type = -1


class Request(Message):
    """A message from the client."""


class Response(Message):
    """A message from the server."""


# The cluster.


class Leader(Request):  # who leads? Answered with Server
    type = 0
    unused: U64 = 0


class Add(Request):  # adds a node, as a spare. Answered with Empty
    type = 12
    id: U64
    address: Text


class Assign(Request):  # gives a node a role. Answered with Empty
    type = 13
    id: U64
    role: U64


class Remove(Request):  # removes a node. Answered with Empty
    type = 14
    id: U64


class Cluster(Request):  # who are the members? Answered with Servers; in format 0, these have no roles
    type = 16
    format: U64 = 1


class Transfer(Request):  # hands the leadership to a node, or to any node if the id is 0. Answered with Empty
    type = 17
    id: U64


class Describe(Request):  # asks a node about itself. Answered with Metadata. Any format but 0 kills the node
    type = 18
    format: U64 = 0


class Weight(Request):  # sets the node's own weight. Answered with Empty
    type = 19
    weight: U64


# Databases and statements.


class Open(Request):  # opens a database, one for each connection. Servers ignore flags and VFS. Answered with Db
    type = 3
    name: Text
    flags: U64 = 0
    vfs: Text = ""


class Prepare(Request):  # compiles a statement. Answered with Stmt
    type = 4
    db: U64
    sql: Text


class Exec(Request):  # runs a prepared statement that returns no rows. Answered with Result
    type = 5
    db: U32
    stmt: U32
    params: Params = ()


class Query(Request):  # runs a prepared statement that returns rows. Answered with one or more Rows
    type = 6
    db: U32
    stmt: U32
    params: Params = ()


class Finalize(Request):  # forgets a prepared statement. Answered with Empty
    type = 7
    db: U32
    stmt: U32


class ExecSql(Request):  # runs SQL that returns no rows. Answered with Result
    type = 8
    db: U64
    sql: Text
    params: Params = ()


class QuerySql(Request):  # runs SQL that returns rows. Answered with one or more Rows
    type = 9
    db: U64
    sql: Text
    params: Params = ()


class Dump(Request):  # asks for the files of a database. Answered with Files
    type = 15
    name: Text


# Responses.


class Failure(Response):
    """An error that the server reports."""

    type = framing.FAILURE
    code: U64  # an extended SQLite code, one of dqlite's own (1001 and up), or one of Raft's
    message: Text
    tail: Rest = b""  # bytes that could not be interpreted

    was_behind_rows = False  # not a field: whether the server has garbled it (see `decode_failure`)


class Server(Response):
    """The leader; id 0 and address "" if the node knows none."""

    type = framing.SERVER
    id: U64
    address: Text


class ServerInfo(Record):
    """A member of the cluster; `role` is VOTER, STANDBY, SPARE, or one of a newer release."""

    id: U64
    address: Text
    role: U64


def voters_in(members: Sequence[ServerInfo]) -> list[str]:
    return [member.address for member in members if member.role == VOTER]


class Servers(Response):  # the members of the cluster
    type = framing.SERVERS
    servers: list[ServerInfo]


class Db(Response):  # the id of the opened database, for later requests. So far, it is always 0
    type = framing.DB
    id: U32


class Stmt(Response):  # the id of the prepared statement, and how many parameters it has
    type = framing.STMT
    db: U32
    id: U32
    params: U64


class Result(Response):
    """The effect of a statement. After anything but INSERT, UPDATE or DELETE, both values belong to an earlier
    statement."""

    type = framing.RESULT
    last_insert_id: I64
    rows_affected: U64


class Rows(Response):  # a batch of undecoded rows: see `RowDecoder`
    type = framing.ROWS
    columns: list[Text]
    batch: Rest


class Empty(Response):  # done
    type = framing.EMPTY
    unused: U64 = 0


class File(Record):  # a file of a dumped database: its name and its bytes
    name: Text
    content: Blob


class Files(Response):  # a dumped database in one piece. On a connection, it arrives as FilesStart, for `FilesDecoder`
    type = framing.FILES
    files: list[File]


class Metadata(Response):
    """What a node reports about itself."""

    type = framing.METADATA
    failure_domain: U64
    weight: U64


_FIRST_DB = bytes(8)  # the database id 0 in its encoded form
_PREPARED = Struct("<II")
_RESULT = Struct("<qQ")
REQUESTS: dict[int, type[Request]] = {cls.type: cls for cls in Request.__subclasses__()}
RESPONSES: dict[int, type[Response]] = {cls.type: cls for cls in Response.__subclasses__()}


def encode(message: Message, schema: int = 0) -> bytes:
    """Encode a message as a frame. Raises LocalProtocolError.

    `schema` is the version of the message's layout, which goes into the frame's header. A request with ManyParams needs
    schema 1, in which the number of parameters takes four bytes instead of one.
    """
    body = message.encode_fields()
    return framing.encode_frame(message.type, schema, body + bytes(-len(body) % 8))


def encode_sql(kind: type[ExecSql | QuerySql], sql: str, params: Params = ()) -> bytes:
    """The same as `encode(kind(0, sql, params))`, but much faster, because most requests are of this kind."""
    schema = 1 if type(params) is ManyParams else 0
    return framing.encode_frame(kind.type, schema, _FIRST_DB + encode_text(sql) + encode_params(params))


def encode_prepared(kind: type[Exec | Query], db: int, stmt: int, params: Params = ()) -> bytes:
    """The same as `encode(kind(db, stmt, params))`, but faster."""
    schema = 1 if type(params) is ManyParams else 0
    return framing.encode_frame(kind.type, schema, _PREPARED.pack(db, stmt) + encode_params(params))


def decode_response(frame: Frame) -> Response:
    """Decode the response in a frame. Raises RemoteProtocolError if it is malformed or too long."""
    if frame.type == framing.RESULT and len(frame.body) == _RESULT.size:  # the most common response
        return Result(*_RESULT.unpack(frame.body))
    if frame.type == framing.FAILURE:
        return decode_failure(frame.body)
    return _decode(RESPONSES.get(frame.type), frame)


def decode_request(frame: Frame) -> Request:
    """Decode the request in a frame, as a server does. Raises RemoteProtocolError.

    With schema 1, the parameters are counted in four bytes. So the fields before them are decoded as usual, and the
    parameters separately. They begin after the 8 bytes of ids, and after the SQL if the request has any.
    """
    form = REQUESTS.get(frame.type)
    if frame.schema == 1 and form is not None and "params" in form.names:  # see ManyParams
        end = 8 if form in (Exec, Query) else decode_text(frame.body, 8, len(frame.body))[1]
        request = _decode(form, Frame(frame.type, 0, frame.body[:end]))
        vars(request)["params"], _ = decode_params(frame.body, end, len(frame.body), count_size=4)
        return request
    return _decode(form, frame)


def _decode[AnyMessage: Message](form: type[AnyMessage] | None, frame: Frame) -> AnyMessage:
    if form is None:
        raise RemoteProtocolError(f"there is no message of type {frame.type}")
    end = len(frame.body)
    try:
        message, offset = form.decode_fields(frame.body, 0, end)
        padded_end = (offset + 7) & -8  # rounds up to a whole word of 8 bytes
        if padded_end < end:
            raise RemoteProtocolError(f"{end - padded_end} bytes too many")
    except RemoteProtocolError as error:
        raise RemoteProtocolError(f"malformed {form.__name__}: {error}") from None
    return message


def decode_failure(body: bytes) -> Failure:
    """Decode a FAILURE, even a garbled one. Raises RemoteProtocolError.

    If a server before 1.18.8 fails while it collects rows, it appends the failure to them, and sends all of that as a
    FAILURE (dqlite src/gateway.c, query_batch). What looks like the code is then the number of columns, and what looks
    like the message is the name of the first column. The sign of this is a `tail`, which is data behind the supposed
    message. If the body then consists exactly of columns, rows and a failure, that last failure is returned.

    In the same way, the failure of a database dump can follow the number of files.
    """
    failure, _ = Failure.decode_fields(body, 0, len(body))
    if failure.tail:
        return _behind_rows(body) or _behind_files(body) or failure
    return failure


def _behind_files(body: bytes) -> Failure | None:
    """The failure after a number of files, if `body` has that form. A database has two files."""
    if int.from_bytes(body[:8], "little") != 2:
        return None
    try:
        failure, _ = Failure.decode_fields(body, 8, len(body))
    except RemoteProtocolError:
        return None
    is_error_code = 0 < failure.code < 1 << 31  # a positive C int
    if is_error_code and failure.message and not failure.tail:
        return failure
    return None


def _behind_rows(body: bytes) -> Failure | None:
    """The failure after a result set, if `body` has that form."""
    end = len(body)
    try:
        columns, offset = decode_columns(body, end)
        while True:
            code = int.from_bytes(body[offset : offset + 8], "little")
            # The failure begins here if this word fits a C int, and the text behind it reaches the end of the body.
            # The header of a row may fit a C int, too. But the text behind a header never reaches the end, because
            # the real code is still to come, and contains NULs.
            if code < 1 << 32:
                message, behind = decode_text(body, offset + 8, end)
                if behind == end:
                    found = Failure(code, message)
                    found.was_behind_rows = True
                    return found
            _, offset = decode_row(body, offset, end, len(columns))
    except RemoteProtocolError:
        return None
