"""One connection to one node: real ones, and a peer in the test that says what real ones would not."""

import errno
import itertools
import math
import socket
import sqlite3
import struct
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from dqshell.driver import Connection
from dqshell.driver.transport.stream import Stream
from dqshell.errors import (
    DatabaseError,
    DataError,
    Error,
    IntegrityError,
    InterfaceError,
    NodeUnreachable,
    Outcome,
    ProgrammingError,
)
from dqshell.errors.classes import (
    ConnectionLost,
    DatabaseClosed,
    LocalProtocolError,
    NoAnswer,
    NotLeader,
    NotSent,
    RemoteProtocolError,
    RowsExpected,
    RowsYielded,
)
from dqshell.sandbox.local import Sandbox
from dqshell.wire import messages
from dqshell.wire.files import FileEnd, FileStart
from dqshell.wire.messages import Db, Empty, Failure, Leader, Result, Server
from dqshell.wire.rows import Rows
from dqshell.wire.values import Value
from tests.limits import AT_ONCE, LIMIT
from tests.wire import recorded

from .conftest import Connector
from .nodes import leader_of, transfer

NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {})"


def all_of(rows: Rows) -> list[tuple[Value, ...]]:
    return [row for page in rows for row in page]


def one(connection: Connection, sql: str, *params: Value) -> tuple[Value, ...]:
    return all_of(connection.query(sql, params))[0]


# Requests that are sent in advance.


def test_what_was_foreseen_is_sent_once_and_answered_in_order(connection: Connection) -> None:
    questions = [(messages.Cluster(), 0), (messages.QuerySql(0, "SELECT count(*) FROM t"), 0), (Leader(), 0)]
    connection.foresee(*questions)
    sent = connection.requests
    connection.foresee(*questions)  # by somebody else, who asks the same
    assert len(connection.cluster()) == 3
    assert one(connection, "SELECT count(*) FROM t") == (0,)
    assert connection.leader().address == connection.address
    assert connection.requests == sent
    connection.leader()
    assert connection.requests == sent + 1


def test_what_was_foreseen_and_does_not_happen_answers_nothing_else(connection: Connection) -> None:
    dump, many = messages.Dump("nowhere"), messages.QuerySql(0, f"{NUMBERS.format(5000)} SELECT i FROM n")
    connection.foresee((many, 0), (dump, 0), (Leader(), 255), (messages.QuerySql(0, "SELECT 1"), 0))
    assert one(connection, "SELECT 2") == (2,)
    assert connection.is_valid()


# Statements.


def test_a_result_has_the_names_of_its_columns_even_without_rows(connection: Connection) -> None:
    rows = connection.query('SELECT a, b AS "a name", 3 FROM t')
    assert (rows.columns, rows.complete, list(rows)) == (["a", "a name", "3"], True, [])


def test_whoever_changes_the_names_of_columns_does_so_in_this_result_only(connection: Connection) -> None:
    for _ in range(3):
        rows = connection.query("SELECT 1 AS a, 'x' AS b")
        assert (rows.columns, rows.fetchall()) == (["a", "b"], [(1, "x")])
        rows.columns.append("c")


def test_rows_come_page_by_page(connection: Connection) -> None:
    rows = connection.query(NUMBERS.format(100_000) + " SELECT i, 'row ' || i FROM n")
    before, pages, after = rows.complete, list(rows), rows.complete
    assert (before, after) == (False, True)
    assert len(pages) > 50
    assert [row for page in pages for row in page] == [(i, f"row {i}") for i in range(1, 100_001)]
    assert list(rows) == []
    rows.close()  # which does no harm after the end
    assert connection.is_valid()
    assert one(connection, "SELECT 1") == (1,)


def test_the_rows_of_one_frame_are_followed_by_an_empty_one_when_they_fill_it(connection: Connection) -> None:
    for size in (0, 1, 4000, 4090, 4096, 4100, 9000, 1 << 20):
        assert one(connection, "SELECT zeroblob(?)", size) == (bytes(size),)
    assert one(connection, "SELECT 1") == (1,)


def test_a_result_that_is_given_up_takes_its_connection_along_and_nothing_else(
    connect: Connector, database: str
) -> None:
    connection = connect(database)
    begun = time.monotonic()
    rows = connection.query(NUMBERS.format(100_000_000) + " SELECT i, zeroblob(1000) FROM n")
    assert len(next(iter(rows))) >= 1
    rows.close()
    assert connection.closed
    assert time.monotonic() - begun < AT_ONCE
    with pytest.raises(ConnectionLost, match="before the result was complete"):
        all_of(rows)
    with pytest.raises(NotSent):
        connection.exec("SELECT 1")
    assert one(connect(database), "SELECT 1") == (1,)


def test_nothing_is_sent_while_rows_are_to_come(connection: Connection) -> None:
    rows = connection.query(NUMBERS.format(5_000) + " SELECT i FROM n")
    for request in (
        lambda: connection.exec("DELETE FROM t"),
        lambda: connection.query("SELECT 1"),
        connection.leader,
        connection.cluster,
        lambda: list(connection.dump("x")),
    ):
        with pytest.raises(InterfaceError, match="has not been read to its end"):
            request()
    assert len(all_of(rows)) == 5_000
    assert one(connection, "SELECT 2") == (2,)


# Queries that are sent behind another.

MANY_ROWS = NUMBERS.format(5_000) + " SELECT i FROM n"


def test_queries_that_are_sent_behind_another_are_answered_in_turn(connection: Connection) -> None:
    behind = ["SELECT 2", "SELECT 2", MANY_ROWS, "SELECT 3 WHERE 0", "SELECT 'é'"]
    assert all_of(connection.query("SELECT 1", behind=behind)) == [(1,)]
    results = []
    for sql in behind:
        assert connection.has_sent(sql)
        results.append(all_of(connection.query(sql)))
    assert results == [[(2,)], [(2,)], [(number,) for number in range(1, 5_001)], [], [("é",)]]
    assert connection.is_valid()
    assert one(connection, "SELECT 4") == (4,)


def test_what_was_sent_behind_a_query_that_fails_is_still_answered(connection: Connection) -> None:
    good, bad, last = behind = ["SELECT 1", "SELECT y", "SELECT 2"]
    with pytest.raises(ProgrammingError, match="no such column: x"):
        connection.query("SELECT x", behind=behind)
    assert one(connection, good) == (1,)
    with pytest.raises(ProgrammingError, match="no such column: y"):
        connection.query(bad)
    assert connection.has_sent(last)
    assert one(connection, last) == (2,)


@pytest.mark.parametrize("behind", [["SELECT 2"], ["SELECT y"], [MANY_ROWS, "SELECT y", MANY_ROWS, "SELECT 3"]])
def test_whoever_asks_for_something_else_gets_the_answer_to_that(connection: Connection, behind: list[str]) -> None:
    connection.exec("BEGIN")
    connection.exec("INSERT INTO t (b) VALUES ('x')")
    assert all_of(connection.query("SELECT 1", behind=behind)) == [(1,)]
    assert connection.is_valid()
    connection.exec("INSERT INTO t (b) VALUES ('y')")
    assert all_of(connection.query("SELECT 1", behind=behind)) == [(1,)]
    assert all_of(connection.query("SELECT b FROM t")) == [("x",), ("y",)]
    assert all_of(connection.query("SELECT 1", behind=behind)) == [(1,)]
    assert connection.leader().address == connection.address
    connection.exec("COMMIT")


def test_an_equal_query_that_is_asked_later_has_an_answer_of_its_own(connection: Connection) -> None:
    count = "SELECT count(*) FROM t"
    assert all_of(connection.query("SELECT 1", behind=[count])) == [(1,)]
    assert not connection.has_sent("".join([*count]))
    connection.exec("INSERT INTO t (b) VALUES ('x')")
    assert one(connection, "".join([*count])) == (1,)


def test_rows_of_a_query_that_was_sent_behind_another_are_read_to_their_end_first(connection: Connection) -> None:
    all_of(connection.query("SELECT 1", behind=[MANY_ROWS, "SELECT 2"]))
    rows = connection.query(MANY_ROWS)
    assert not connection.is_valid()
    with pytest.raises(InterfaceError, match="has not been read to its end"):
        connection.exec("DELETE FROM t")
    assert len(all_of(rows)) == 5_000
    assert one(connection, "SELECT 2") == (2,)


@pytest.mark.parametrize("good", [0, 10, 5_000])
def test_a_failure_among_the_rows_has_its_own_code_and_words(connection: Connection, good: int) -> None:
    value = f"CASE WHEN i <= {good} THEN i ELSE abs(-9223372036854775807 - 1) END"
    shown: list[tuple[Value, ...]] = []
    with pytest.raises(ProgrammingError, match="integer overflow") as caught:
        shown.extend(
            row for page in connection.query(f"{NUMBERS.format(good + 1)} SELECT {value} FROM n") for row in page
        )
    assert caught.value.code == 1
    assert len(shown) <= good
    assert one(connection, "SELECT 3") == (3,)


@pytest.mark.parametrize(
    ("sql", "kind", "code"),
    [
        ("SELEC 1", ProgrammingError, 1),
        ("INSERT INTO nowhere VALUES (1)", ProgrammingError, 1),
        ("INSERT INTO t VALUES (1, 2)", IntegrityError, 1555),
        ("INSERT INTO t VALUES ('x', 2)", DataError, 20),
        ("COMMIT", ProgrammingError, 1),
        pytest.param("SELECT 1", RowsYielded, 100, marks=pytest.mark.servers(before="1.18.2")),
        pytest.param("SELECT 1", RowsYielded, 1, marks=pytest.mark.servers(since="1.18.2")),
    ],
)
def test_a_failure_has_its_class_and_leaves_the_connection(
    connection: Connection, sql: str, kind: type[Error], code: int
) -> None:
    connection.exec("INSERT INTO t VALUES (1, 1)")
    with pytest.raises(kind) as caught:
        connection.exec(sql)
    assert (caught.value.code, caught.value.node, caught.value.statement) == (code, connection.address, sql)
    assert connection.is_valid()
    assert all_of(connection.query("SELECT * FROM t")) == [(1, 1)]


def test_a_statement_without_rows_that_is_sent_as_a_query_is_refused_or_run(connection: Connection) -> None:
    try:
        rows = all_of(connection.query("INSERT INTO t VALUES (1, 1)"))  # servers from 1.12 on run it
    except RowsExpected:
        assert all_of(connection.query("SELECT * FROM t")) == []
    else:
        assert rows == []
        assert all_of(connection.query("SELECT * FROM t")) == [(1, 1)]


def test_a_second_database_on_one_connection_is_refused(connection: Connection) -> None:
    with pytest.raises(ProgrammingError, match="already open"):
        connection.open("another")
    assert connection.is_valid()


def test_a_statement_before_a_database_is_open(cluster: Sandbox) -> None:
    with Connection.connect(cluster.addresses[leader_of(cluster) - 1]) as connection:
        with pytest.raises(DatabaseClosed) as caught:
            connection.exec("CREATE TABLE t (a)")
        assert (caught.value.outcome, connection.closed) == (Outcome.NOT_APPLIED, True)


@pytest.mark.parametrize("sql", ["CREATE TABLE t (a)", "SELECT 1"])
def test_a_follower_refuses(cluster: Sandbox, database: str, sql: str) -> None:
    with Connection.connect(cluster.addresses[leader_of(cluster) % 3]) as connection:
        with pytest.raises(NotLeader) as caught:  # noqa: PT012, because servers refuse at either step
            connection.open(database)
            connection.exec(sql)
        assert (caught.value.code, caught.value.outcome, connection.closed) == (10250, Outcome.NOT_APPLIED, True)


# Parameters.

INTEGERS = st.integers(-(2**63), 2**63 - 1)
TEXTS = st.text(st.characters(exclude_categories=["Cs"], exclude_characters="\0"))
VALUES = st.one_of(st.none(), INTEGERS, st.floats(allow_nan=False), TEXTS, st.binary())


@pytest.mark.slow
@settings(suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow])
@given(params=st.lists(VALUES, min_size=1, max_size=20))
def test_parameters_come_back_as_they_were(connection: Connection, params: list[Value]) -> None:
    row = one(connection, f"SELECT {', '.join('?' * len(params))}", *params)
    assert [*map(repr, row)] == [*map(repr, params)]


def test_values_at_their_limits_come_back(connection: Connection) -> None:
    params: list[Value] = [
        2**63 - 1,
        -(2**63),
        1e308,
        5e-324,
        math.inf,
        -math.inf,
        "",
        b"",
        "\U0010ffff",
        "\udcff",
        b"\0" * 9,
    ]
    assert [*one(connection, f"SELECT {', '.join('?' * len(params))}", *params)] == params
    assert one(connection, "SELECT ?", math.nan) == (None,)


def test_as_many_parameters_as_the_protocol_can_count(connection: Connection) -> None:
    params = range(255)
    assert one(connection, f"SELECT {', '.join('?' * 255)}", *params) == tuple(params)


@pytest.mark.parametrize(
    "params",
    [[2**63], ["a\0b"], ["\ud800"], list(range(256)), [1, 2, 2**64]],
    ids=["big", "nul", "half", "many", "third"],
)
def test_what_the_protocol_cannot_say_is_not_sent(connection: Connection, params: list[Value]) -> None:
    with pytest.raises(LocalProtocolError):
        connection.exec("INSERT INTO t (b) VALUES (?)", params)
    assert connection.is_valid()
    assert all_of(connection.query("SELECT * FROM t")) == []


@pytest.mark.servers(before="1.18.2")  # later ones ignore them
def test_too_many_parameters_are_an_error(connection: Connection) -> None:
    with pytest.raises(DataError):
        connection.exec("INSERT INTO t (b) VALUES (?)", [1, 2])
    assert all_of(connection.query("SELECT * FROM t")) == []


# Prepared statements.


def test_a_finalized_statement_is_gone_and_the_others_are_not(connection: Connection) -> None:
    first, second = connection.prepare("SELECT 1"), connection.prepare("INSERT INTO t (b) VALUES (2)")
    connection.finalize(first)
    # Servers crash when they are asked for it, so it is not sent.
    for use in (connection.exec_prepared, connection.finalize):
        with pytest.raises(InterfaceError, match="no such prepared statement"):
            use(first)
    assert connection.exec_prepared(second).rows_affected == 1


@pytest.mark.parametrize(
    "sql", ["SELEC", "SELECT * FROM nowhere", pytest.param("", marks=pytest.mark.servers(since="1.10"))]
)
def test_what_cannot_be_compiled_is_not_prepared(connection: Connection, sql: str) -> None:
    with pytest.raises(ProgrammingError):
        connection.prepare(sql)
    assert connection.is_valid()


# About the node and its cluster.


def test_a_node_tells_about_its_cluster(cluster: Sandbox, connection: Connection) -> None:
    assert {member.address: member.role for member in connection.cluster()} == dict.fromkeys(cluster.addresses, 0)
    assert connection.leader().address == connection.address
    assert connection.describe().failure_domain == cluster.addresses.index(connection.address) + 1
    connection.weight(17)
    assert connection.describe().weight == 17
    connection.weight(0)


@pytest.mark.parametrize("open_first", [False, True])
def test_a_dump_is_the_database(connection: Connection, database: str, tmp_path: Path, open_first: bool) -> None:
    connection.exec("CREATE INDEX i ON t (b)")
    for number in range(20):
        connection.exec(f"{NUMBERS.format(500)} INSERT INTO t (b) SELECT {number} || '-' || i FROM n")
    expected = all_of(connection.query("SELECT * FROM t ORDER BY a"))
    with Connection.connect(connection.address) as another:
        if open_first:
            another.open(database)
        sizes = {}
        for event in another.dump(database):
            if isinstance(event, FileStart):
                path = tmp_path / event.name
                file = path.open("wb")
                sizes[path] = event.size
            elif isinstance(event, FileEnd):
                file.close()
            else:
                file.write(event)
        assert another.is_valid()
        assert another.leader().address == another.address
    assert {path: path.stat().st_size for path in sizes} == sizes
    assert sorted(path.name for path in sizes) == [database, f"{database}-wal"]
    with closing(sqlite3.connect(tmp_path / database)) as sqlite:
        assert sqlite.execute("SELECT * FROM t ORDER BY a").fetchall() == expected
        assert sqlite.execute("PRAGMA integrity_check").fetchall() == [("ok",)]


@pytest.mark.parametrize("size", [1, 8 << 20])
def test_a_dump_that_is_given_up_takes_its_connection_along_if_there_is_more_to_come(
    connection: Connection, database: str, size: int
) -> None:
    connection.exec("INSERT INTO t (b) VALUES (zeroblob(?))", [size])
    dump = connection.dump(database)
    assert isinstance(next(dump), FileStart)
    dump.close()
    assert connection.closed == (size > 1)
    assert connection.is_valid() == (size == 1)


# Validity.


def test_a_connection_is_valid_until_it_is_closed(connection: Connection) -> None:
    assert connection.is_valid()
    connection.close()
    assert not connection.is_valid()
    connection.close()
    with pytest.raises(NotSent, match="closed"):
        connection.leader()


def test_a_connection_whose_node_lost_the_leadership_is_found_out(cluster: Sandbox, connect: Connector) -> None:
    connection = connect("leadership")
    connection.check_leadership()
    leader = leader_of(cluster)
    transfer(cluster, leader, leader % 3 + 1)
    assert connection.is_valid()  # the connection is
    with pytest.raises(NotLeader, match="does not lead any more"):
        connection.check_leadership()
    assert connection.closed


# A peer that does what the test says.


class Peer:
    """Both ends of a connection: what is said before it is asked is what it answers."""

    def __init__(self) -> None:
        ours, self._theirs = socket.socketpair()
        self.connection = Connection(Stream(ours), "peer", LIMIT)

    def says(self, *what: messages.Response | bytes) -> None:
        for message in what:
            self._theirs.sendall(message if isinstance(message, bytes) else messages.encode(message))

    def heard(self) -> bytes:
        self._theirs.setblocking(False)
        try:
            return self._theirs.recv(1 << 20)
        except BlockingIOError:
            return b""

    def hangs_up(self) -> None:
        self._theirs.close()


@contextmanager
def ending_after(answer: bytes) -> Iterator[Connection]:
    """A connection to a peer that says only this."""
    ours, theirs = socket.socketpair()
    with theirs, Connection(Stream(ours), "peer", LIMIT) as connection:
        theirs.sendall(answer)
        theirs.shutdown(socket.SHUT_WR)
        yield connection


@pytest.fixture
def peer() -> Iterator[Peer]:
    peer = Peer()
    yield peer
    peer.hangs_up()
    peer.connection.close()


ROWS = struct.pack("<Q8sQQ", 1, b"x", 1, 7)
DONE, PART = b"\xff" * 8, b"\xee" * 8
LEADS = Server(7, "peer")


def rows_frame(body: bytes) -> bytes:
    return struct.pack("<IBBxx", len(body) // 8, 7, 0) + body


@pytest.mark.parametrize("is_stored", [False, True])
def test_responses_that_have_arrived_are_one_page_up_to_a_failure(peer: Peer, is_stored: bool) -> None:
    peer.says(*[rows_frame(ROWS + PART)] * 4, Failure(1, "integer overflow"))
    pages = iter(peer.connection.query("SELECT x FROM t"))
    if is_stored:
        peer.connection.read_on()
    assert (next(pages), next(pages)) == ([(7,)], [(7,)] * 3)
    with pytest.raises(ProgrammingError, match="integer overflow"):
        next(pages)


def test_a_page_does_not_wait_for_the_rest_of_a_response(peer: Peer) -> None:
    last = rows_frame(ROWS + DONE)
    peer.says(*[rows_frame(ROWS + PART)] * 2, last[:-1])
    pages = iter(peer.connection.query("SELECT x FROM t"))
    assert (next(pages), next(pages)) == ([(7,)], [(7,)])
    peer.says(last[-1:])
    assert list(pages) == [[(7,)]]


def test_the_handshake_travels_with_the_first_request_only(peer: Peer) -> None:
    for handshake in (struct.pack("<Q", 1), b""):
        peer.says(LEADS)
        peer.connection.leader()
        assert peer.heard() == handshake + messages.encode(Leader())


def test_a_late_answer_is_never_taken_for_the_next_one(peer: Peer) -> None:
    peer.connection.timeout = 0.1
    with pytest.raises(NoAnswer):
        peer.connection.exec("INSERT")
    assert peer.connection.closed
    with pytest.raises(BrokenPipeError):  # nobody is there any more to take it
        peer.says(Result(1, 1))
    with pytest.raises(NotSent):
        peer.connection.exec("DELETE")
    assert not peer.connection.is_valid()


def test_an_answer_that_came_while_we_were_stopped_counts(peer: Peer, monkeypatch: pytest.MonkeyPatch) -> None:
    clock = itertools.count(step=2 * LIMIT)
    monkeypatch.setattr("dqshell.system.clock.monotonic", lambda: next(clock))
    peer.says(LEADS)
    assert peer.connection.leader() == LEADS
    peer.says(messages.encode(LEADS)[:5])
    with pytest.raises(NodeUnreachable, match=r"^no answer"):  # without the name of the request
        peer.connection.leader()


def test_an_answer_that_nobody_asked_for_spoils_the_connection(peer: Peer) -> None:
    assert peer.connection.is_valid()
    peer.says(Result(1, 1))
    assert not peer.connection.is_valid()


@pytest.mark.parametrize("surplus", [Result(1, 1), messages.encode(LEADS)[:5]], ids=["whole", "half"])
def test_an_answer_too_many_is_not_taken_for_the_next_one(peer: Peer, surplus: Result | bytes) -> None:
    peer.says(LEADS, surplus)
    peer.connection.leader()
    assert not peer.connection.is_valid()
    peer.heard()
    with pytest.raises(NotSent, match="more than it was asked for"):
        peer.connection.exec("INSERT")
    assert peer.connection.closed
    assert peer.heard() == b""


def test_questions_of_our_own_do_not_count_as_reads_of_the_user(peer: Peer) -> None:
    peer.connection.foresee((Leader(), 0), (Leader(), 0))
    peer.hangs_up()
    with pytest.raises(NodeUnreachable) as caught:
        peer.connection.leader()
    assert "reads" not in caught.value.message


def test_a_peer_that_ends_had_more_queries_in_hand(peer: Peer) -> None:
    peer.says(rows_frame(ROWS + DONE))
    second, third, _ = behind = ["SELECT 2", "SELECT 3", "SELECT 4"]
    assert all_of(peer.connection.query("SELECT 1", behind=behind)) == [(7,)]
    peer.hangs_up()
    with pytest.raises(ConnectionLost, match="had also sent 2 later queries in advance"):
        peer.connection.query(second)
    assert not peer.connection.has_sent(third)
    with pytest.raises(NotSent):
        peer.connection.query(third)


def test_where_answers_to_queries_behind_another_do_not_come_nothing_else_is_sent(peer: Peer) -> None:
    peer.says(rows_frame(ROWS + DONE))
    assert all_of(peer.connection.query("SELECT 1", behind=["SELECT 2"])) == [(7,)]
    peer.heard()
    peer.connection.timeout = 0.1
    with pytest.raises(NotSent, match="no answer"):
        peer.connection.exec("INSERT")
    assert peer.connection.closed
    assert peer.heard() == b""


@pytest.mark.parametrize("interrupted_at", range(3))
def test_after_an_interrupt_a_connection_is_not_used_again(peer: Peer, interrupted_at: int) -> None:
    calls = []

    def reply_timeout(silent: float) -> float:
        calls.append(silent)
        if len(calls) > interrupted_at:
            raise KeyboardInterrupt
        return 0.01

    with pytest.raises(KeyboardInterrupt):
        peer.connection.exec("INSERT", reply_timeout=reply_timeout)
    assert peer.connection.closed
    assert bool(peer.heard()) == (interrupted_at > 0)


def test_patience_is_told_how_long_the_silence_lasts(peer: Peer) -> None:
    told: list[float] = []

    def reply_timeout(silent: float) -> float:
        told.append(silent)
        if silent > 0.02:
            raise NoAnswer("enough")
        return 0.01

    with pytest.raises(NoAnswer, match="enough"):
        peer.connection.query("SELECT 1", reply_timeout=reply_timeout)
    assert told == pytest.approx([0, 0, 0.01, 0.02, 0.03])
    assert peer.connection.closed


def test_the_end_before_anything_was_sent_is_certain(peer: Peer) -> None:
    peer.hangs_up()
    assert not peer.connection.is_valid()
    with pytest.raises(NotSent) as caught:
        peer.connection.exec("INSERT")
    assert (caught.value.outcome, caught.value.node) == (Outcome.NOT_APPLIED, "peer")


def test_the_end_in_the_middle_of_a_request_is_not(peer: Peer) -> None:
    def hang_up_when_it_has_begun() -> None:
        peer._theirs.recv(1)
        peer.hangs_up()

    thread = threading.Thread(target=hang_up_when_it_has_begun)
    thread.start()
    with pytest.raises(ConnectionLost) as caught:
        peer.connection.exec("INSERT INTO t VALUES (?)", [bytes(8 << 20)])  # more than any buffer holds
    thread.join()
    assert caught.value.outcome is Outcome.UNKNOWN


def test_a_peer_whom_the_kernel_gives_up_is_lost_at_once(peer: Peer, monkeypatch: pytest.MonkeyPatch) -> None:
    def receive_into(*_: object) -> int:
        raise OSError(errno.ETIMEDOUT, "Connection timed out")

    monkeypatch.setattr(Stream, "receive_into", receive_into)
    monkeypatch.setattr(Stream, "has_peer", False)
    with pytest.raises(ConnectionLost, match="connection timed out"):
        peer.connection.exec("INSERT", reply_timeout=lambda _: 60.0)


def test_the_kernel_is_told_to_ask_a_silent_peer_whether_it_is_there(connection: Connection) -> None:
    sock = connection._stream._socket
    assert sock.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)
    assert sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE) <= 10
    assert sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)


def test_a_peer_that_reads_nothing_is_given_up_in_time(peer: Peer) -> None:
    def reply_timeout(silent: float) -> float:
        if silent >= 0.1:
            raise NoAnswer("enough")
        return 0.05

    begun = time.monotonic()
    with pytest.raises(NoAnswer):
        peer.connection.exec("INSERT INTO t VALUES (?)", [bytes(8 << 20)], reply_timeout=reply_timeout)
    assert time.monotonic() - begun < AT_ONCE


RESPONSES: dict[str, tuple[bytes, Callable[[Connection], object]]] = {
    "exec": (messages.encode(Result(5, 6)), lambda connection: connection.exec("INSERT").last_insert_id),
    "one frame": (rows_frame(ROWS + DONE), lambda connection: all_of(connection.query("SELECT"))),
    "several frames": (
        rows_frame(ROWS + PART) + rows_frame(ROWS + PART) + rows_frame(ROWS[:16] + DONE),
        lambda connection: all_of(connection.query("SELECT")),
    ),
    "failure": (messages.encode(Failure(1555, "no")), lambda connection: connection.exec("INSERT")),
    "open": (messages.encode(Db(0)) + bytes(0), lambda connection: connection.open("db")),
    "dump": (
        struct.pack("<IBBxxQ8sQ8s", 4, 9, 0, 1, b"name", 8, b"content!"),
        lambda connection: b"".join(part for part in connection.dump("db") if isinstance(part, bytes)),
    ),
}


@pytest.mark.parametrize("name", RESPONSES)
def test_an_answer_that_ends_too_early_is_no_answer(name: str) -> None:
    answer, ask = RESPONSES[name]
    lost = NodeUnreachable if name == "open" else ConnectionLost  # opening leaves nothing unknown
    for length in range(len(answer)):
        with ending_after(answer[:length]) as connection:
            with pytest.raises(lost) as caught:
                ask(connection)
            assert (caught.value.node, connection.closed) == ("peer", True)


@pytest.mark.slow
def test_a_real_result_that_ends_too_early_shows_its_first_rows_and_no_more(
    connection: Connection, monkeypatch: pytest.MonkeyPatch
) -> None:
    answer = bytearray()
    real = Stream.receive_into

    def receive_into(self: Stream, buffer: memoryview, timeout: float, moment: float = 0.0) -> int:
        length = real(self, buffer, timeout, moment)
        if self is connection._stream:
            answer.extend(buffer[:length])
        return length

    with monkeypatch.context() as patch:
        patch.setattr(Stream, "receive_into", receive_into)
        expected = all_of(connection.query(NUMBERS.format(300) + " SELECT i FROM n"))
    assert len(expected) == 300
    assert (answer.count(PART), answer.count(DONE)) == (1, 1)
    shown_before = 0
    for length in range(len(answer)):
        shown: list[tuple[Value, ...]] = []
        with ending_after(bytes(answer[:length])) as cut_off, pytest.raises(ConnectionLost):
            shown.extend(row for page in cut_off.query("SELECT") for row in page)
        assert shown == expected[: len(shown)]
        assert len(shown) >= shown_before
        shown_before = len(shown)
    assert 0 < shown_before < 300


@pytest.mark.parametrize("name", RESPONSES)
def test_an_answer_may_come_in_pieces(name: str) -> None:
    answer, ask = RESPONSES[name]
    results = set()
    for length in range(len(answer)):
        peer = Peer()
        peer.says(answer[:length])
        timer = threading.Timer(0.002, peer.says, [answer[length:]])
        timer.start()
        try:
            results.add(repr(ask(peer.connection)).partition(" object")[0])
        except DatabaseError as error:
            results.add(repr(error))
        timer.join()
        assert peer.connection.is_valid()
        peer.hangs_up()
        peer.connection.close()
    assert len(results) == 1


@pytest.mark.parametrize(
    "answer",
    [
        rows_frame(ROWS + b"\0" * 8),
        rows_frame(ROWS[:16] + struct.pack("<QQ", 15, 7) + DONE),
        messages.encode(Empty()),
        messages.encode(LEADS),
        struct.pack("<IBBxxQ", 1, 99, 0, 0),
        struct.pack("<IBBxx", 0, 6, 0),
        struct.pack("<IBBxx", 1 << 30, 6, 0),
        struct.pack("<IBBxxQ8s8sQ", 4, 0, 0, 5, b"column1", b"column2", 7),
    ],
)
def test_an_answer_that_makes_no_sense_tells_nothing(peer: Peer, answer: bytes) -> None:
    peer.says(answer)
    with pytest.raises(RemoteProtocolError) as caught:
        peer.connection.query("SELECT")
    assert (caught.value.outcome, caught.value.node) == (Outcome.UNKNOWN, "peer")
    assert peer.connection.closed


def test_a_failure_that_cannot_be_read_is_not_taken_by_its_code(peer: Peer) -> None:
    # What looks like "5 database is locked" may be the first of five columns.
    body = struct.pack("<Q8sQ", 5, b"name", 3)
    peer.says(struct.pack("<IBBxx", len(body) // 8, 0, 0) + body)
    with pytest.raises(RemoteProtocolError, match="cannot be read"):
        peer.connection.exec("INSERT")


_REQUESTS: list[Callable[[Connection], object]] = [
    Connection.leader,
    Connection.cluster,
    Connection.describe,
    lambda connection: connection.open("x"),
    lambda connection: connection.exec("DELETE FROM x"),
    lambda connection: connection.query("SELECT 1"),
    lambda connection: connection.prepare("SELECT 1"),
    lambda connection: list(connection.dump("x")),
    lambda connection: connection.remove(1),
]


@pytest.mark.parametrize("name", [*recorded.names(), "strange"])
def test_whatever_answer_comes_to_whatever_request_no_message_shows_an_object(name: str) -> None:
    """The fixture _no_object_in_a_message looks at all errors."""
    answer = b"\xff'\0\1" * 8 if name == "strange" else recorded.received(name)
    for request in _REQUESTS:
        with ending_after(answer) as connection, suppress(Error):
            request(connection)


def test_the_failure_of_a_dump_comes_behind_the_number_of_files() -> None:
    """So 1.11 answers after a VACUUM."""
    body = struct.pack("<QQ24s", 2, 11, b"failed to dump database")
    assert messages.decode_failure(body) == Failure(11, "failed to dump database")
