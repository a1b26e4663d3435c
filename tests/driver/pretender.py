"""Nodes that are not there: what answers as a release of dqlite does that no package has."""

import socketserver
import struct
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from dqshell.driver.quirks.releases import KINDS, Releases
from dqshell.wire import messages
from dqshell.wire.messages import Failure, Server, ServerInfo
from dqshell.wire.values import Value
from tests.driver.kinds import since
from tests.driver.simulated import NEWEST
from tests.wire.naive import encode_pages

_PAGES_OF_NOTHING = encode_pages(["name"], [])
_VERSION = encode_pages(["schema_version"], [(1,)])
_BUSY = Failure(5, "database is locked")


class Pretender(socketserver.ThreadingTCPServer):
    """A node of this kind. It has what all sessions need; tests change the rest.

    names      the node that it says leads
    members    whom it lists
    pages      the bodies of its answer to each SELECT, and to a statement with RETURNING
    is_locked  somebody has a write transaction open
    heard      the SQL that it was sent
    """

    daemon_threads = True
    allow_reuse_address = True

    def __init__(self, kind: Releases = NEWEST) -> None:
        super().__init__(("127.0.0.1", 0), _Conversation)
        self.kind = kind
        self.address = "{}:{}".format(*self.server_address[:2])
        self.id = int(self.server_address[1])
        self.names = self
        self.members = [self]
        self.pages: Sequence[bytes] = _PAGES_OF_NOTHING
        self.is_locked = False
        self.heard: list[str] = []

    def answer_with(self, column: str, *values: Value) -> None:
        self.pages = encode_pages([column], [(value,) for value in values])

    def answer(self, kind: int, schema: int, body: bytes) -> messages.Response | Sequence[bytes]:
        """The answer to one request; that of a query as its pages."""
        if schema and self.kind != KINDS[0]:
            return Failure(1 if self.kind in since("1.18.2") and kind != messages.Leader.type else 1005, "unrecognized")
        if kind == messages.Leader.type:
            return Server(self.names.id, self.names.address)
        if kind == messages.Cluster.type:
            return messages.Servers([ServerInfo(one.id, one.address, messages.VOTER) for one in self.members])
        if kind == messages.Dump.type:
            if self.kind not in since("1.18.3"):
                return messages.Files([messages.File("x", b""), messages.File("x-wal", b"")])
            return Failure(1002, "database does not exists")
        if kind == messages.Open.type:
            return messages.Db(0)
        sql = body[8:].split(b"\0")[0].decode()
        self.heard.append(sql)
        if kind == messages.ExecSql.type:
            return _BUSY if self.is_locked and "BEGIN IMMEDIATE" in sql else messages.Result(0, 0)
        if sql == "PRAGMA schema_version":
            return _VERSION
        return _PAGES_OF_NOTHING if "sqlite_master" in sql else self.pages


class _Conversation(socketserver.StreamRequestHandler):
    server: Pretender

    def handle(self) -> None:
        self.rfile.read(8)  # the handshake
        while header := self.rfile.read(8):
            words, kind, schema = struct.unpack("<IBBxx", header)
            answer = self.server.answer(kind, schema, self.rfile.read(words * 8))
            if isinstance(answer, messages.Response):
                self.wfile.write(messages.encode(answer))
                continue
            for page in answer:
                self.wfile.write(struct.pack("<IBxxx", len(page) // 8, messages.Rows.type) + page)
            if not answer[-1].endswith(b"\xff" * 8):
                return


@contextmanager
def pretending(*nodes: Pretender) -> Iterator[None]:
    """Let these nodes answer. They are one cluster, which the first one leads."""
    for node in nodes:
        node.members, node.names = list(nodes), nodes[0]
        threading.Thread(target=node.serve_forever, args=(0.05,), daemon=True).start()
    try:
        yield
    finally:
        for node in nodes:
            node.shutdown()
            node.server_close()
