"""A client of dqlite that shares no code with dqshell, and so none of its faults or precautions."""

import socket
import ssl
import struct
from contextlib import ExitStack
from io import BytesIO

from dqshell.sandbox.local import Sandbox

# The types of requests (dqlite, src/protocol.h).
LEADER, OPEN, PREPARE, EXEC, FINALIZE, EXEC_SQL, QUERY_SQL, DUMP = 0, 3, 4, 5, 7, 8, 9, 15
ADD, ASSIGN, REMOVE, CLUSTER, TRANSFER, DESCRIBE, WEIGHT = 12, 13, 14, 16, 17, 18, 19
VOTER, STANDBY = 0, 1
BUSY = 5

_FAILURE = 0
_TEXTS, _BLOB = (3, 10), 4
_DONE, _PART = b"\xff" * 8, b"\xee" * 8

type Row = tuple[int | str | bytes, ...]


class Failure(Exception):
    """A node has refused a request."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(f"{message} (code {code})")
        self.code = code
        self.message = message


class Answer(BytesIO):
    """The body of a response, which consists of words of 8 bytes."""

    def number(self) -> int:
        return int.from_bytes(self.read(8), "little")

    def padded(self, size: int) -> bytes:
        return self.read(size + -size % 8)[:size]

    def text(self) -> str:
        size = self.getvalue().index(0, self.tell()) - self.tell()
        return self.padded(size + 1)[:-1].decode(errors="surrogateescape")

    def value(self, type: int) -> int | str | bytes:
        """Everything but text and blobs comes as the bits of its word: NULL is 0."""
        if type in _TEXTS:
            return self.text()
        if type == _BLOB:
            return self.padded(self.number())
        return self.number()


class Client:
    """A connection to one node, and to a database if one is named. Everything raises Failure or OSError."""

    def __init__(self, cluster: Sandbox, address: str, database: str = "", timeout: float = 20.0) -> None:
        host, port = address.split(":")
        with ExitStack() as stack:
            self._socket = stack.enter_context(socket.create_connection((host, int(port)), timeout))
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if cluster.tls:
                context = ssl.create_default_context(cafile=cluster.cert)
                context.load_cert_chain(cluster.cert, cluster.key)
                self._socket = stack.enter_context(context.wrap_socket(self._socket, server_hostname=host))
            self._input = stack.enter_context(self._socket.makefile("rb", 1 << 16))
            self._socket.sendall(struct.pack("<Q", 1))
            if database:
                self.ask(OPEN, database, 0, "")
            self._stack = stack.pop_all()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def send(self, type: int, *fields: int | str, schema: int = 0) -> None:
        body = b""
        for field in fields:
            data = struct.pack("<Q", field) if isinstance(field, int) else field.encode() + b"\0"
            body += data + bytes(-len(data) % 8)
        self._socket.sendall(struct.pack("<IBB2x", len(body) // 8, type, schema) + body)

    def receive(self) -> Answer:
        words, type = struct.unpack("<IB3x", self._read(8))
        answer = Answer(self._read(8 * words))
        if type == _FAILURE:
            raise Failure(answer.number(), answer.text())
        return answer

    def _read(self, size: int) -> bytes:
        data = self._input.read(size)
        if len(data) < size:
            raise ConnectionError("the node has closed the connection")
        return data

    def ask(self, type: int, *fields: int | str) -> Answer:
        self.send(type, *fields)
        return self.receive()

    def execute(self, sql: str) -> None:
        self.ask(EXEC_SQL, 0, sql)

    def query(self, sql: str) -> list[Row]:
        self.send(QUERY_SQL, 0, sql)
        return self.rows()

    def rows(self) -> list[Row]:
        """Read a result, or the rest of it."""
        rows: list[Row] = []
        while True:
            answer = self.receive()
            columns = len([answer.text() for _ in range(answer.number())])
            body = answer.getvalue()
            while answer.tell() < len(body) - len(_DONE):
                types = int.from_bytes(answer.padded((columns + 1) // 2), "little")  # four bits each
                rows.append(tuple(answer.value(types >> 4 * column & 15) for column in range(columns)))
            if not body.endswith(_PART):
                return rows

    def leader(self) -> str:
        """The address of the node that leads, as far as this one knows; or an empty text."""
        answer = self.ask(LEADER, 0)
        answer.number()
        return answer.text()

    def members(self) -> list[tuple[int, str, int]]:
        """The id, the address and the role of each member."""
        answer = self.ask(CLUSTER, 1)
        return [(answer.number(), answer.text(), answer.number()) for _ in range(answer.number())]

    def roles(self) -> dict[int, int]:
        """The role of each member, by its id."""
        return {id: role for id, _, role in self.members()}

    def weight(self) -> int:
        """The node's weight, in which dqshell keeps its markers."""
        answer = self.ask(DESCRIBE, 0)
        answer.number()  # the failure domain
        return answer.number()
