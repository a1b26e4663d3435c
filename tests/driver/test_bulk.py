"""Many rows go into a table batch by batch: none twice, none left out, and the bad ones are named."""

from collections.abc import Iterator, Sequence
from threading import Timer
from typing import Any

import pytest

from dqshell.driver import Connection, Session
from dqshell.driver.bulk.batch import RejectedRow, most_rows, most_short_rows
from dqshell.driver.bulk.insert import MAX_CAREFUL_BATCH_ROWS, Bulk
from dqshell.driver.bulk.pack import Pack
from dqshell.errors import (
    Error,
    IntegrityError,
    Interrupted,
    Outcome,
    ProgrammingError,
)
from dqshell.sandbox.local import Sandbox
from dqshell.system import interrupts
from dqshell.wire.values import Value
from tests.driver.proxy import Cut, through
from tests.facts import Facts


@pytest.fixture
def session(cluster: Sandbox, database: str) -> Iterator[Session]:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a INTEGER PRIMARY KEY, b)")
        yield session


def content(session: Session, sql: str = "SELECT a, b FROM t ORDER BY a") -> object:
    return session.run(sql).fetchall()


def test_every_type_arrives_in_any_number_of_rows(session: Session) -> None:
    values = [None, 7, -0.5, "it's", b"\0\xff", "", b"", 2**63 - 1, "\udcff"]
    for number in (1, 127, 128, 500):
        rows = [(place, values[place % len(values)]) for place in range(number)]
        session.run("DELETE FROM t")
        bulk = Bulk(session, "t", width=2)
        for row in rows:
            bulk.add(row)
        bulk.flush()
        assert content(session) == rows
        assert bulk.applied == number


def pack(values: Sequence[Value], width: int, first: int = 0) -> Pack:
    return Pack(values, width, lambda place: first + place)


def test_a_pack_of_more_than_255_values_arrives_on_any_server(session: Session) -> None:
    rows = [(number, (None, number / 7, "é'", b"\0")[number % 4]) for number in range(most_short_rows(2))]
    large = pack([value for row in rows for value in row], 2)
    large.compact()
    bulk = Bulk(session, "t", width=2)
    bulk.extend(large)
    bulk.flush()
    assert content(session) == rows


def test_a_pack_that_is_larger_than_a_batch_is_divided(session: Session) -> None:
    bulk = Bulk(session, "t", width=2, rows=30)
    with pytest.raises(IntegrityError):
        bulk.extend(pack([value for number in [*range(60), *range(40)] for value in (number, "x")], 2))
    assert bulk.stopped_at is not None
    assert (bulk.applied, bulk.stopped_at.origin) == (60, 60)
    bulk = Bulk(session, "t", width=2, rows=30)
    bulk.extend(pack([value for number in range(100, 200) for value in (number, "x")], 2))
    assert (bulk.settled, bulk.pending) == (75, 25)


def test_rows_may_come_one_by_one_and_in_packs(session: Session) -> None:
    bulk = Bulk(session, "t", width=2, rows=200)
    number = 0
    for size in (1, 99, 1, 1, 1, 100, 127, 1, 3):
        numbers = range(number, number + size)
        number += size
        if size == 1:
            bulk.add((numbers[0], "x"), numbers[0])
        else:
            bulk.extend(pack([value for place in numbers for value in (place, "x")], 2, numbers[0]))
    assert (bulk.settled, bulk.pending) == (203, 131)
    bulk.flush()
    assert content(session, "SELECT count(*), count(DISTINCT a), max(a) FROM t") == [(number, number, number - 1)]


def test_a_batch_is_committed_when_it_has_its_rows_or_its_bytes(session: Session, cluster: Sandbox) -> None:
    with Session(cluster.addresses, session.database) as other:
        bulk = Bulk(session, "t", columns=["a", "b"], rows=100)
        for number in range(250):
            bulk.add((number, None))
        assert content(other, "SELECT count(*) FROM t") == [(200,)]
        bulk.flush()
        large = Bulk(session, "t", columns=["b"], size=10_000)
        for _ in range(333):
            large.add(("x" * 30,))
        assert content(other, "SELECT count(*) FROM t") == [(250,)]
        large.add(("x" * 30,))
        assert content(other, "SELECT count(*) FROM t") == [(250 + 334,)]
        large.extend(pack(["x" * 10_000, b"x" * 5_000], 1))
        large.extend(pack(["x"], 1))
        assert (bulk.applied, large.applied, large.pending) == (250, 334 + 2, 1)


def test_bad_rows_are_rejected_with_their_origin_and_their_reason(session: Session) -> None:
    rejected: list[RejectedRow] = []
    bulk = Bulk(session, "t", width=2, reject=rejected.append)
    rows: list[tuple[Value, Value]] = [(1, "a"), (1, "b"), (2, "nul\0"), (3, 2**64), ("x", 1), (4, "d")]
    for line, row in enumerate(rows, 10):
        bulk.add(row, line)
    bulk.flush()
    assert content(session) == [(1, "a"), (4, "d")]
    assert bulk.applied == 2
    assert [(one.origin, one.row[0], str(one.error)) for one in rejected] == [
        (11, 1, "UNIQUE constraint failed: t.a"),
        (12, 2, Facts("parameter 2", "NUL")),
        (13, 3, Facts("parameter 2", "64 bits")),
        (14, "x", "datatype mismatch"),
    ]


def test_something_else_is_done_while_the_servers_work(session: Session) -> None:
    done: list[object] = []

    def meanwhile() -> bool:
        done.append(session.transaction.is_open)
        return len(done) < 1_000_000  # there is always more to do, and the answer ends it

    bulk = Bulk(session, "t", width=2, meanwhile=meanwhile)
    for number in range(1000):
        bulk.add((number, "x"))
    bulk.flush()
    assert 0 < len(done) < 1_000_000
    assert all(done)
    assert content(session, "SELECT count(*), sum(a) FROM t") == [(1000, 999 * 500)]


def test_an_interrupt_of_what_is_done_meanwhile_is_one_of_the_statement(session: Session) -> None:
    def meanwhile() -> bool:
        raise KeyboardInterrupt

    bulk = Bulk(session, "t", width=2, meanwhile=meanwhile)
    bulk.add((1, "x"))
    with pytest.raises(Interrupted):
        bulk.flush()
    assert content(session) == []


@pytest.mark.usefixtures("hears")
def test_an_interrupt_is_put_off_until_the_rows_are_counted(session: Session) -> None:
    """Whoever goes on from there goes on at the right one."""
    bulk = Bulk(session, "t", width=2, reject=lambda _: interrupts.note())
    bulk.add((1, "x"))
    bulk.add((1, "y"))
    bulk.flush()
    assert interrupts.forget()
    assert (bulk.applied, bulk.settled) == (1, 2)


@pytest.mark.usefixtures("hears")
@pytest.mark.parametrize("during", ["INSERT", "ROLLBACK"])
def test_an_interrupt_is_not_forgotten_over_a_bad_row(
    during: str, session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    execute = Connection._exec

    def interrupted(connection: Connection, request: Any, sql: str, *arguments: Any) -> Any:
        if sql.startswith(during):
            monkeypatch.setattr(Connection, "_exec", execute)
            interrupts.note()
        return execute(connection, request, sql, *arguments)

    monkeypatch.setattr(Connection, "_exec", interrupted)
    bulk = Bulk(session, "t", width=2, reject=lambda _: None)
    bulk.add((1, "x"))
    bulk.add((1, "y"))
    with pytest.raises(Interrupted):
        bulk.flush()
    assert (bulk.settled, content(session)) == (0, [])


@pytest.mark.slow
def test_bad_rows_are_found_by_halves(session: Session, monkeypatch: pytest.MonkeyPatch) -> None:
    statements: list[object] = []
    run = session.run

    def counted(*args: object, **named: object) -> object:
        statements.append(args)
        return run(*args, **named)  # type: ignore[arg-type]

    monkeypatch.setattr(session, "run", counted)
    rejected: list[object] = []
    bulk = Bulk(session, "t", width=2, reject=lambda bad: rejected.append(bad.origin))
    for number in range(2000):
        bulk.add((number, "\0") if number == 777 else (max(number, 7), "x"), number)
    bulk.flush()
    assert rejected == [*range(1, 8), 777]
    assert content(session, "SELECT count(*) FROM t") == [(2000 - 8,)]
    assert len(statements) < 150


@pytest.mark.slow
@pytest.mark.parametrize("stops", [False, True])
def test_rows_are_bad_of_which_only_the_commit_finds_that(session: Session, stops: bool) -> None:
    session.run("CREATE TABLE child (a REFERENCES t(a) DEFERRABLE INITIALLY DEFERRED)")
    session.run("INSERT INTO t VALUES (1, 'x')")
    rejected: list[object] = []
    bulk = Bulk(session, "child", width=1, reject=None if stops else lambda bad: rejected.append(bad.origin))
    for number in range(700):
        bulk.add([2 if number in (300, 301, 699) else 1], number)
    if stops:
        with pytest.raises(IntegrityError, match="FOREIGN KEY"):
            bulk.flush()
        assert bulk.stopped_at is not None
        assert bulk.stopped_at.origin == bulk.applied == 300
    else:
        bulk.flush()
        assert rejected == [300, 301, 699]
    assert content(session, "SELECT count(*) FROM child") == [(300 if stops else 697,)]


def test_savepoints_are_gone_from_a_transaction_that_others_began(session: Session) -> None:
    session.run("BEGIN")
    bulk = Bulk(session, "t", width=2, reject=lambda _: None)
    for number in (1, 1, 2, 2, 2):
        bulk.add((number, "x"))
    bulk.flush()
    with pytest.raises(Error, match="no such savepoint"):
        session.run("RELEASE dqshell_row")
    session.run("COMMIT")
    assert content(session) == [(1, "x"), (2, "x")]


@pytest.mark.slow
def test_bad_rows_do_not_keep_other_writers_out_for_the_time_of_a_whole_batch(session: Session) -> None:
    seen: list[tuple[object, int]] = []
    bulk = Bulk(session, "t", width=2, reject=lambda bad: seen.append((bad.origin, bulk.applied)))
    for number in range(3 * MAX_CAREFUL_BATCH_ROWS):
        bulk.add((0 if number in (7, 3 * MAX_CAREFUL_BATCH_ROWS - 1) else number, "x"), number)
    bulk.flush()
    careful = MAX_CAREFUL_BATCH_ROWS // most_rows(2) * most_rows(2)
    assert seen == [(7, careful - 1), (3 * MAX_CAREFUL_BATCH_ROWS - 1, 3 * MAX_CAREFUL_BATCH_ROWS - 2)]


@pytest.mark.parametrize("conflict", ["ROLLBACK", "FAIL", "ABORT", "IGNORE", "REPLACE"])
def test_conflict_clauses_neither_double_rows_nor_lose_any(conflict: str, session: Session) -> None:
    session.run(f"CREATE TABLE u (a PRIMARY KEY ON CONFLICT {conflict}, b)")
    rejected: list[RejectedRow] = []
    bulk = Bulk(session, "u", width=2, reject=rejected.append)
    rows = [*((number, "first") for number in range(200)), (7, "again"), (200, "first"), (150, "again")]
    for place, row in enumerate(rows):
        bulk.add(row, place)
    bulk.flush()
    assert [one.origin for one in rejected] == ([] if conflict in ("IGNORE", "REPLACE") else [200, 202])
    again = 2 if conflict == "REPLACE" else 0
    assert content(session, "SELECT count(*), sum(b = 'again') FROM u") == [(201, again)]


def test_an_open_transaction_takes_the_rows_in_and_is_left_open(session: Session) -> None:
    session.run("BEGIN")
    bulk = Bulk(session, "t", width=2, rows=10)
    for number in range(25):
        bulk.add((number, "x"))
    bulk.flush()
    assert session.transaction.is_open
    assert content(session, "SELECT count(*) FROM t") == [(25,)]
    session.run("ROLLBACK")
    assert content(session) == []


def test_a_batch_whose_connection_is_lost_is_sent_again(cluster: Sandbox, database: str) -> None:
    with through(cluster.addresses) as proxies, Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a INTEGER PRIMARY KEY, b)")
        bulk = Bulk(session, "t", width=2, rows=1000)
        for number in range(999):
            bulk.add((number, "x" * 20))
        assert session.node is not None
        proxies[session.node].wires[0].arm(Cut("client", 20_000, "rst"))
        bulk.add((999, "x"))
        assert bulk.applied == 1000
        assert content(session, "SELECT count(*), sum(a) FROM t") == [(1000, 999 * 500)]


def test_a_table_that_is_not_there_is_an_error(session: Session) -> None:
    bulk = Bulk(session, "nowhere", width=2)
    bulk.add((1, "x"))
    with pytest.raises(Error, match="no such table: nowhere"):
        bulk.flush()
    assert bulk.applied == 0


def test_what_a_row_does_before_it_fails_under_fail_is_taken_back(session: Session) -> None:
    session.run("CREATE TABLE f (a UNIQUE ON CONFLICT FAIL, b NOT NULL ON CONFLICT FAIL)")
    session.run("CREATE TABLE log (a)")
    session.run(
        "CREATE TRIGGER guard BEFORE INSERT ON f BEGIN INSERT INTO log VALUES (new.a); "
        "SELECT RAISE(FAIL, 'no seven') WHERE new.a = 7; END"
    )
    rejected: list[RejectedRow] = []
    bulk = Bulk(session, "f", width=2, reject=rejected.append)
    for number in range(20):
        bulk.add((number, None if number == 3 else 1), number)
    bulk.flush()
    assert [row.origin for row in rejected] == [3, 7]
    assert {row.error.outcome for row in rejected} == {Outcome.NOT_APPLIED}
    good = [number for number in range(20) if number not in (3, 7)]
    assert [row[0] for row in session.run("SELECT a FROM f ORDER BY a").fetchall()] == good
    assert [row[0] for row in session.run("SELECT a FROM log ORDER BY a").fetchall()] == good


def test_the_check_waits_for_another_writer(cluster: Sandbox, database: str) -> None:
    """From 1.18.2 on, even EXPLAIN of a write has to, and the server's refusal names another cause."""
    with Session(cluster.addresses, database, create=True) as other, Session(cluster.addresses, database) as session:
        other.run("CREATE TABLE t (a)")
        session.run("SELECT * FROM t")
        other.run("BEGIN IMMEDIATE")
        later = Timer(0.5, other.run, ["COMMIT"])
        later.start()
        try:
            Bulk(session, "t", width=1).check()
            with pytest.raises(ProgrammingError, match="no such table"):
                Bulk(session, "u", width=1).check()
        finally:
            later.join()
