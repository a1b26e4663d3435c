"""A cluster inside of this process, whose requests go wrong on demand. It needs no sockets, and its clock never waits.

Its nodes speak dqlite's protocol, and share one SQLite database for each name. So SQLite tells what was really applied.
It shows what dqshell concludes from an answer. That real nodes give these answers is shown by the tests with real ones.
"""

import errno
import re
import sqlite3
import struct
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, nullcontext, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from threading import RLock
from typing import Any

import pytest

from dqshell.driver import VOTER, Limits, Listener, Network, ServerInfo, Session
from dqshell.driver.quirks.releases import FAILING_QUERY, NARROW_KINDS, Releases, widened
from dqshell.driver.transport.stream import WaitExpired
from dqshell.errors.classes import Cancelled, NodeUnreachable
from dqshell.wire import messages
from dqshell.wire.framing import HANDSHAKE, Frame, encode_frame
from dqshell.wire.messages import Failure
from dqshell.wire.values import encode_text
from tests.clock import Clock
from tests.driver.kinds import kind_of, since
from tests.wire.naive import encode_pages

OLDEST, V1_18_1, V1_18_2, NEWEST = map(kind_of, ["1.11.1", "1.18.1", "1.18.2", "1.18.7"])
V1_18_8 = NARROW_KINDS[1]  # with the kind NEWEST, the nodes behave like 1.18.7
N1, N2, N3, N4, N5 = (f"n{number}.invalid:1" for number in range(1, 6))

ELECTION_SECONDS = 10.0  # a slow one on a busy cluster with go-dqlite's timing

END, SILENCE = "the node closes the connection", "nothing comes"


@dataclass(frozen=True)
class Fault:
    """What the client gets in place of an answer: a Failure, END, SILENCE, or an exception while it waits.

    runs     the node has run the request all the same
    deposes  the next node leads afterwards: after an election, unless the answer is that of NOT_LEADER
    ends     the node cannot be reached afterwards
    pages    how many pages of a result arrive first
    then     is called when it happens
    """

    answer: Any
    runs: bool = False
    deposes: bool = False
    ends: bool = False
    pages: int = 0
    then: Callable[[], object] = bool

    def but(self, **changes: Any) -> Fault:
        return replace(self, **changes)


NOT_LEADER = Fault(Failure(10250, "not leader"), deposes=True)
LEADERSHIP_LOST = Fault(Failure(10506, "leadership lost"), deposes=True)
CRASH = Fault(END, deposes=True)
DROPPED = Fault(TimeoutError(errno.ETIMEDOUT, "Connection timed out"))
FROZEN = Fault(SILENCE, deposes=True)
STUCK = Fault(SILENCE)
IO_ERROR = Fault(Failure(10, "disk I/O error"))
BUSY = Fault(Failure(5, "database is locked"))
SYNTAX = Fault(Failure(1, "syntax error"))
CTRL_C = Fault(Cancelled("interrupted"))
BUG = Fault(ZeroDivisionError())


def held_up(*events: object, pages: int = 0) -> Fault:
    """After so many pages, these things come before the rest: seconds of silence, or answers of faults."""
    return Fault(list(events), pages=pages)


_KILLS_TIME = "SELECT*FROM b"  # the statement that busy_locks.py repeats


class Told(Listener):
    def __init__(self) -> None:
        self.notices: list[str] = []
        self.warnings: list[str] = []
        self.waits: list[str] = []
        self.about_idleness: list[str] = []

    def idle(self, message: str) -> None:
        self.about_idleness.append(message)

    def notice(self, message: str) -> None:
        self.notices.append(message)

    def warning(self, message: str) -> None:
        self.warnings.append(message)

    def waiting(self, message: str) -> None:
        self.waits.append(message)


class SimulatedCluster:
    """Three voters, of which N1 leads. The database "db" has a table t (a UNIQUE).

    requests    each SQL text, OPEN and DUMP that was sent, with the node that got it
    elected_at  nobody leads before so many seconds have elapsed
    down        the nodes that cannot be reached
    was_cut     a connection was closed while its node had more to send
    """

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.kind: Releases = OLDEST
        self.members = [ServerInfo(number, address, VOTER) for number, address in enumerate([N1, N2, N3], 1)]
        self.leader = N1
        self.elected_at = 0.0
        self.requests: list[tuple[str, str]] = []
        self.down: set[str] = set()
        self.was_cut = False
        self.weights: dict[str, int] = {}
        self.clock = Clock()
        self.told = Told()
        self.network = Network(5.0, self._dial)
        self.streams: list[_Stream] = []
        # A question's thread may outlive its test. Python crashes if a connection is closed while a thread uses it.
        self.using_sqlite = RLock()
        self._faults: list[tuple[str, Fault | None]] = []
        self._opened: list[Session | sqlite3.Connection] = []
        self._referee: sqlite3.Connection | None = None

    @property
    def sqlite(self) -> sqlite3.Connection:
        """A connection to "db" that does not go through dqshell."""
        if self._referee is None:
            self._referee = self.connect("db")
            self._referee.execute("CREATE TABLE t (a UNIQUE)")
        return self._referee

    @property
    def rows(self) -> list[Any]:
        """What is committed in t."""
        return [value for (value,) in self.sqlite.execute("SELECT a FROM t ORDER BY rowid")]

    @property
    def is_locked(self) -> bool:
        return any(stream.database is not None and stream.database.in_transaction for stream in self.streams)

    def connect(self, name: str) -> sqlite3.Connection:
        connection = sqlite3.connect(self.directory / name, timeout=0, isolation_level=None, check_same_thread=False)
        self._opened.append(connection)
        connection.executescript("PRAGMA synchronous = OFF; PRAGMA journal_mode = WAL")
        return connection

    def session(self, *script: str, **options: Any) -> Session:
        """A session on "db" that has run these statements."""
        assert self.sqlite
        options = {"limits": Limits(idle=0), "create": True, **options}
        session = Session([N1], "db", network=self.network, listener=self.told, **options)
        self._opened.insert(0, session)
        session.connect()
        for sql in script:
            session.run(sql).fetchall()
        self.requests.clear()
        return session

    def fail(self, text: str, *faults: Fault | None) -> None:
        """Let the next requests that contain `text` meet these faults, one each. None lets one pass."""
        self._faults += [(text, fault) for fault in faults]

    def fault_for(self, request: str) -> Fault | None:
        at = next((at for at, (text, _) in enumerate(self._faults) if text in request), None)
        return None if at is None else self._faults.pop(at)[1]

    def count(self, text: str) -> int:
        """How many requests contained this text."""
        return sum(text in request for _, request in self.requests)

    @property
    def is_electing(self) -> bool:
        return self.clock.elapsed < self.elected_at

    def depose(self, seconds: float = ELECTION_SECONDS) -> None:
        """Open transactions are rolled back, and the next node leads after so many seconds; 0 for a transfer."""
        self.elected_at = self.clock.dull_until = self.clock.elapsed + seconds
        addresses = [member.address for member in self.members]
        self.leader = addresses[(addresses.index(self.leader) + 1) % len(addresses)]
        for stream in self.streams:
            if stream.database is not None:
                stream.database.rollback()

    def cut_connections(self) -> None:
        for stream in self.streams:
            stream.close()

    def close(self) -> None:
        self._faults.clear()
        for one in self._opened:
            with self.using_sqlite if isinstance(one, sqlite3.Connection) else nullcontext():
                one.close()

    def _dial(self, address: str, deadline: float) -> Any:
        if address in self.down:
            raise NodeUnreachable("cannot connect: connection refused", node=address)
        self.streams.append(stream := _Stream(self, address))
        return stream


class _Stream:
    """The connection to one node. It has what dqshell uses of transport.stream.Stream."""

    tcp = peer = None
    is_relayed = is_orphaned = has_asked = False
    if_ended = if_silent = ""
    mismatch_if_ended = None
    last_wait = 0.0

    def __init__(self, cluster: SimulatedCluster, address: str) -> None:
        self.database: sqlite3.Connection | None = None
        self._cluster = cluster
        self._address = address
        self._name = ""
        self._is_greeted = False
        self._prepared: list[str] = []
        self._coming: list[Any] = []  # bytes, seconds of silence, or the answer of a Fault

    def send(self, data: memoryview, timeout: float) -> int:
        left = bytes(data)
        if not self._is_greeted:  # the header of LEADER has the same bytes
            left, self._is_greeted = left.removeprefix(HANDSHAKE), True
        while left and END not in self._coming and SILENCE not in self._coming:
            words, kind, schema = struct.unpack_from("<IBB", left)
            self._serve(Frame(kind, schema, left[8 : 8 + words * 8]))
            left = left[8 + words * 8 :]
        return len(data)

    def receive_into(self, buffer: memoryview, timeout: float, moment: float = 0.0) -> int:
        if moment and self._coming[1:] and isinstance(self._coming[0], Cancelled):
            del self._coming[0]  # the answer follows the interrupt at once
        if self._coming and isinstance(self._coming[0], (int, float)):
            self._cluster.clock.elapsed += min(timeout, self._coming[0])
            self._coming[0] -= timeout
            if self._coming[0] > 0:
                raise WaitExpired
            del self._coming[0]
            self.last_wait = self._cluster.clock.monotonic()
        first = self._coming[0] if self._coming else SILENCE
        if first is END:
            return 0
        if first is SILENCE:
            self._cluster.clock.elapsed += timeout
            raise WaitExpired
        del self._coming[0]
        if isinstance(first, BaseException):
            raise type(first)(*first.args)
        buffer[: len(first)] = first
        return len(first)

    def has_news(self) -> bool:
        return bool(self._coming) and self._coming[0] is not SILENCE

    def is_quiet(self) -> bool:
        return not self.has_news()

    def close(self) -> None:
        if self.database is not None:
            self._cluster.was_cut |= any(isinstance(one, bytes) for one in self._coming)
            with self._cluster.using_sqlite:
                self.database.close()
        self._coming = [END]
        self.database = None

    def _serve(self, frame: Frame) -> None:
        cluster = self._cluster
        if frame.schema > 1:  # the questions of releases.identify
            code = 1 if widened(cluster.kind) in since("1.18.2") else 1005
            known = messages.Server(0, "") if cluster.kind is OLDEST else Failure(code, "unrecognized")
            self._coming.append(messages.encode(known))
            return
        request = messages.decode_request(frame)
        text = self._text_of(request)
        if text:
            cluster.requests.append((self._address, text))
            assert len(cluster.requests) < 20_000, "it never gives up"
        fault = cluster.fault_for(text)
        if fault is None:
            self._coming += self._answer(request)
            return
        if isinstance(fault.answer, list):
            frames = self._answer(request)
            self._coming += [*frames[: fault.pages], *fault.answer, *frames[fault.pages :]]
        else:
            if fault.runs or fault.pages:
                self._coming += self._answer(request)[: fault.pages]
            self._coming.append(messages.encode(fault.answer) if isinstance(fault.answer, Failure) else fault.answer)
        if fault.deposes:
            cluster.depose(0 if fault.answer is NOT_LEADER.answer else ELECTION_SECONDS)
        if fault.ends:
            cluster.down.add(self._address)
        fault.then()

    def _text_of(self, request: Any) -> str:
        match request:
            case messages.QuerySql() if request.sql == FAILING_QUERY:  # like the questions of releases.identify
                return ""
            case messages.QuerySql() if request.sql.startswith("EXPLAIN QUERY PLAN"):  # which does not run the query
                return f"EXPLAIN QUERY PLAN of {len(request.sql)} characters"
            case messages.QuerySql() if re.match(r"EXPLAIN +(SELECT|VALUES|WITH)", request.sql):
                return f"EXPLAIN of {len(request.sql)} characters"
            case messages.ExecSql() | messages.QuerySql():
                return request.sql
            case messages.Exec():
                return self._prepared[request.stmt]
            case messages.Prepare():
                return f"PREPARE {len(request.sql)} characters"
            case messages.Open() | messages.Dump() if " " not in request.name:
                return f"{type(request).__name__.upper()} {request.name}"
        return ""

    def _answer(self, request: Any) -> list[bytes]:
        try:
            with self._cluster.using_sqlite:
                answer = self._response(request)
        except sqlite3.Error as error:
            answer = Failure(getattr(error, "sqlite_errorcode", 1), str(error))
        if isinstance(answer, list):
            return [encode_frame(messages.Rows.type, 0, page) for page in answer]
        return [messages.encode(answer)]

    def _response(self, request: Any) -> Any:
        cluster = self._cluster
        match request:
            case messages.Leader() if cluster.is_electing:
                return messages.Server(0, "")
            case messages.Leader():
                return next(messages.Server(m.id, m.address) for m in cluster.members if m.address == cluster.leader)
            case messages.Cluster():
                return messages.Servers(cluster.members)
            case messages.Describe():
                return messages.Metadata(0, cluster.weights.get(self._address, 0))
            case messages.Weight():
                cluster.weights[self._address] = request.weight
                return messages.Empty()
            case messages.Dump():
                return self._dump(request.name)
            case messages.Finalize():
                return messages.Empty()
            case messages.Open():
                self._name, self.database = request.name, cluster.connect(request.name)
                return messages.Db(0)
            case _ if self._address != cluster.leader or cluster.is_electing:
                return NOT_LEADER.answer
            case _ if self.database is None:
                return Failure(12, "no database opened")
            case messages.Prepare():
                assert self.database is not None
                with suppress(sqlite3.ProgrammingError):  # it is compiled, and only lacks its parameters
                    self.database.execute(f"EXPLAIN {request.sql.removeprefix('EXPLAIN ')}")
                self._prepared.append(request.sql)
                return messages.Stmt(0, len(self._prepared) - 1, request.sql.count("?"))
            case messages.QuerySql() if request.sql == FAILING_QUERY and cluster.kind is not V1_18_8:
                return Failure(1, "dqshell_release", (1).to_bytes(8, "little") + encode_text("integer overflow"))
            case messages.QuerySql():
                assert self.database is not None
                cursor = self.database.execute(request.sql, request.params)
                if cursor.description is None and cluster.kind is V1_18_8:
                    return encode_pages([], [])
                if cursor.description is None:
                    return Failure(1, "not an error")
                return encode_pages([column[0] for column in cursor.description], cursor.fetchall())
        return self._execute(self._text_of(request), request.params)

    def _execute(self, sql: str, params: Sequence[Any]) -> Any:
        database, kind = self.database, self._cluster.kind
        assert database is not None
        for at, statement in enumerate(_statements(sql)):
            if "PRAGMA delete_database" in statement and widened(kind) in since("1.18.3"):
                if not database.in_transaction:
                    return Failure(1, "delete_database needs a transaction")
                (self._cluster.directory / self._name).unlink()
                continue
            if kind is V1_18_8 and re.match(r"\s*(ALTER .*CHECK|INSERT .*refused)", statement):  # it has a column
                return Failure(1, "rows yielded when none expected for EXEC request")
            if statement.endswith(_KILLS_TIME):  # work takes no time here
                continue
            values = params if "?" in statement else ()
            if at and kind in (OLDEST, V1_18_1):  # they give all parameters to the first statement
                values = [None] * len(values)
            with closing(database.execute(statement, values)) as cursor:
                if cursor.fetchone():
                    return Failure(100, "another row available")
        return messages.Result(*database.execute("SELECT last_insert_rowid(), changes()").fetchone())

    def _dump(self, name: str) -> Any:
        """In place of its pages, the copy has the names of its tables."""
        cluster = self._cluster
        content = b""
        if (cluster.directory / name).exists():
            content = repr(cluster.connect(name).execute("SELECT name FROM sqlite_master").fetchall()).encode()
        elif widened(cluster.kind) in since("1.18.3"):
            return Failure(1002, "database does not exists")
        content += bytes(-len(content) % 8)
        return messages.Files([messages.File(name, content), messages.File(f"{name}-wal", b"")])


def _statements(sql: str) -> Iterator[str]:
    statement = ""
    for part in sql.split(";"):
        statement += part
        if sqlite3.complete_statement(f"{statement};"):
            yield statement
            statement = ""
        else:
            statement += ";"
    if statement:
        yield statement.removesuffix(";")


@pytest.fixture
def sim(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[SimulatedCluster]:
    with closing(SimulatedCluster(tmp_path)) as cluster:
        cluster.clock.install(monkeypatch)
        # The watcher looks at real intervals, so it would act by chance. The fixture `threads` has one that does not.
        monkeypatch.setattr("dqshell.driver.sessions.background._watcher.add", lambda *_, **__: None)
        monkeypatch.setattr("dqshell.driver.quirks.lost_locks._of_this_process", {})
        monkeypatch.setattr("dqshell.driver.routing.cluster_cache._unwritten", defaultdict(list))
        yield cluster
