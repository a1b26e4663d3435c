"""Programs that expect PEP 249 find what Python's sqlite3 has taught them."""

import sqlite3
import threading
from array import array
from collections import deque
from collections.abc import Iterator
from datetime import date, datetime
from pathlib import Path
from typing import Any

import pytest

from dqshell import driver
from dqshell.driver.pep249.connection import DatabaseConnection
from dqshell.errors import (
    ConfigurationError,
    IntegrityError,
    InterfaceError,
    Outcome,
    OutcomeUnknown,
    ProgrammingError,
    Refused,
    TransactionLost,
)
from dqshell.sandbox.local import Sandbox


@pytest.fixture
def connection(cluster: Sandbox, database: str) -> Iterator[DatabaseConnection]:
    connection = driver.connect(cluster.addresses, database, create=True)
    connection.execute("CREATE TABLE t (a INTEGER PRIMARY KEY, b)")
    connection.commit()
    yield connection
    connection.close()


def rows_elsewhere(connection: DatabaseConnection) -> object:
    """What another connection sees."""
    session = connection.session
    with session.elsewhere(session.database) as other:
        return other.run("SELECT a, b FROM t ORDER BY a").fetchall()


def lose_the_leader(connection: DatabaseConnection) -> None:
    link = connection.session._state.link
    assert link.connection is not None
    link.connection.close()


def test_every_exported_name_is_there() -> None:
    for name in driver.__all__:
        assert getattr(driver, name) is not None
    with pytest.raises(AttributeError):
        _ = driver.no_such_name


def test_a_transaction_lasts_until_it_is_committed(connection: DatabaseConnection) -> None:
    cursor = connection.execute("INSERT INTO t (b) VALUES (?)", ["x"])
    assert (cursor.rowcount, cursor.lastrowid, connection.in_transaction) == (1, 1, True)
    assert rows_elsewhere(connection) == []
    connection.commit()
    assert rows_elsewhere(connection) == [(1, "x")]
    connection.execute("DELETE FROM t")
    connection.rollback()
    assert not connection.in_transaction
    assert rows_elsewhere(connection) == [(1, "x")]


def test_a_savepoint_after_a_write_belongs_to_its_transaction(connection: DatabaseConnection) -> None:
    connection.execute("INSERT INTO t VALUES (3, 4)")
    connection.execute("SAVEPOINT s")
    connection.execute("INSERT INTO t VALUES (1, 2)")
    connection.execute("RELEASE s")
    connection.rollback()
    assert rows_elsewhere(connection) == []


def test_a_transaction_can_make_a_temporary_table_after_looking_for_others(connection: DatabaseConnection) -> None:
    connection.execute("SELECT * FROM sqlite_temp_master")
    connection.execute("PRAGMA temp.table_xinfo(t)")
    connection.execute("CREATE TEMP TABLE copy AS SELECT * FROM t")
    connection.commit()
    assert connection.execute("SELECT * FROM copy").fetchall() == []


def test_with_a_connection_commits_or_rolls_back(connection: DatabaseConnection) -> None:
    with connection:
        connection.execute("INSERT INTO t VALUES (1, 1)")
    with pytest.raises(ProgrammingError), connection:
        connection.execute("INSERT INTO t VALUES (2, 2)").fetchone()
    assert rows_elsewhere(connection) == [(1, 1)]


def test_autocommit_applies_each_statement(connection: DatabaseConnection) -> None:
    connection.execute("INSERT INTO t VALUES (1, 1)")
    connection.autocommit = True
    assert rows_elsewhere(connection) == [(1, 1)]
    connection.execute("INSERT INTO t VALUES (2, 2)")
    assert rows_elsewhere(connection) == [(1, 1), (2, 2)]
    connection.execute("BEGIN")
    connection.execute("INSERT INTO t VALUES (3, 3)")
    connection.rollback()
    assert rows_elsewhere(connection) == [(1, 1), (2, 2)]


@pytest.mark.servers(since="1.18.2")
@pytest.mark.parametrize("first", ["SAVEPOINT s", ""])
def test_returning_waits_for_another_writer(connection: DatabaseConnection, first: str) -> None:
    connection = driver.DatabaseConnection(connection.session, begin="deferred")  # so the SAVEPOINT takes no lock
    connection.execute(first)
    with connection.session.elsewhere(connection.session.database) as other:
        other.run("BEGIN IMMEDIATE")
        other.run("INSERT INTO t VALUES (1, 1)")
        end = threading.Timer(0.3, other.run, ["COMMIT"])
        end.start()
        assert connection.execute("INSERT INTO t (b) VALUES (2) RETURNING a").fetchall() == [(2,)]
        end.join()


def test_rows_stream_and_none_is_lost_to_the_next_statement(connection: DatabaseConnection) -> None:
    connection.executemany("INSERT INTO t VALUES (?, ?)", ((i, "x" * 20) for i in range(5000)))
    reader = connection.execute("SELECT a FROM t ORDER BY a")
    seen = []
    for (a,) in reader:
        seen.append(a)
        if a % 1000 == 0:
            connection.execute("UPDATE t SET b = NULL WHERE a = ?", [a])
    assert seen == list(range(5000))
    assert connection.execute("SELECT count(*) FROM t WHERE b IS NULL").fetchone() == (5,)
    reader.execute("SELECT a FROM t").fetchone()
    reader.execute("SELECT a FROM t ORDER BY a DESC")
    assert reader.fetchmany(2) == [(4999,), (4998,)]
    reader.close()
    connection.execute("SELECT a FROM t")
    connection.commit()
    assert len(rows_elsewhere(connection)) == 5000  # type: ignore[arg-type]


@pytest.mark.parametrize(
    "sql",
    [
        "INSERT INTO t VALUES (?, ?)",
        "insert or ignore into main . t(a,b) values(?,?);",
        'REPLACE INTO "t" ([a], `b`) VALUES (?, ?)',
        "INSERT INTO t VALUES (?, ?) ON CONFLICT (a) DO UPDATE SET b = excluded.b",
        "INSERT INTO t SELECT ?, ?",
        "INSERT INTO t VALUES (?, ? || '')",
    ],
)
def test_many_rows_arrive_as_if_inserted_one_by_one(connection: DatabaseConnection, sql: str) -> None:
    rows = [(i, f"text {i}") for i in range(300)]
    cursor = connection.executemany(sql, iter(rows))
    connection.commit()
    assert cursor.rowcount == 300
    assert rows_elsewhere(connection) == rows


def test_rows_are_stored_as_they_were_when_an_iterator_gave_them(connection: DatabaseConnection) -> None:
    def rows() -> Iterator[list[object]]:
        buffer = bytearray(1)
        row: list[object] = [0, buffer]
        for row[0] in range(3):
            buffer[0] += 1
            yield row

    connection.executemany("INSERT INTO t VALUES (?, ?)", rows())
    assert connection.execute("SELECT * FROM t").fetchall() == [(0, b"\1"), (1, b"\2"), (2, b"\3")]


@pytest.mark.parametrize("sql", ["INSERT INTO t (b) VALUES (?)", "INSERT INTO t (b) SELECT ?"])
def test_an_iterator_of_rows_may_leave_a_query_unread(connection: DatabaseConnection, sql: str) -> None:
    def rows() -> Iterator[tuple[object, ...]]:
        query = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 3000) SELECT i FROM n"
        yield next(connection.execute(query))
        connection.execute(query)

    connection.executemany(sql, rows())
    connection.commit()
    assert rows_elsewhere(connection) == [(1, 1)]


def test_parameters_are_any_sequence_and_nothing_else(connection: DatabaseConnection) -> None:
    assert connection.execute("SELECT ?", deque([date(2026, 1, 2)])).fetchall() == [("2026-01-02",)]
    others: list[Any] = [None, 5, {1, 2}, iter([1, 2])]
    for other in others:
        with pytest.raises(ProgrammingError):
            connection.execute("SELECT ?, ?", other)
        with pytest.raises(ProgrammingError):
            connection.executemany("INSERT INTO t VALUES (?, ?)", [other])


@pytest.mark.slow
def test_a_bad_row_leaves_nothing_of_its_statement(connection: DatabaseConnection) -> None:
    connection.execute("INSERT INTO t VALUES (200, 'before')")
    cursor = connection.cursor()
    with pytest.raises(IntegrityError):
        cursor.executemany("INSERT INTO t VALUES (?, 1)", [(i,) for i in range(300)])
    with pytest.raises(IntegrityError):
        cursor.executemany("INSERT INTO t VALUES (?, ?)", [(i, i) for i in range(300)])
    assert cursor.rowcount == 0
    connection.commit()
    assert rows_elsewhere(connection) == [(200, "before")]


@pytest.mark.parametrize("rows", [[(1,)], [(1, 2, 3)], [(1, 2), (3,), (4, 5, 6)], [{"a": 1, "b": 2}], [(1, object())]])
def test_rows_that_do_not_fit_are_refused(connection: DatabaseConnection, rows: list[tuple[object, ...]]) -> None:
    with pytest.raises(ProgrammingError):
        connection.executemany("INSERT INTO t VALUES (?, ?)", rows)
    assert connection.execute("SELECT * FROM t").fetchall() == []


NUMBERS = [None, 1, -(2**63), True]
TIMES = [*NUMBERS, "text", "", date(2026, 12, 24), datetime(2026, 12, 24, 13), datetime(2026, 12, 24, 13, 1, 2, 345)]
VALUES = [*TIMES, 1.5, b"\0\xff", b"", bytearray(b"x"), memoryview(b"y"), array("i", [1, 2]), array("d")]


@pytest.mark.filterwarnings("ignore:The default date:DeprecationWarning")
@pytest.mark.parametrize(
    ("declared", "values"),
    [
        *(("", VALUES), ("TEXT", VALUES), ("REAL", VALUES)),
        *(("DATE", TIMES), ("DATETIME", TIMES), ("TIMESTAMP", TIMES), ("BOOLEAN", NUMBERS)),  # servers take no others
    ],
)
def test_values_come_back_as_from_sqlite3(connection: DatabaseConnection, declared: str, values: list[object]) -> None:
    ours = connection
    with sqlite3.connect(":memory:") as theirs:
        for each in (ours, theirs):
            each.execute(f"CREATE TABLE v (id INTEGER PRIMARY KEY, value {declared})")
            each.executemany("INSERT INTO v (value) VALUES (?)", [(value,) for value in values])
            each.execute("INSERT INTO v (value) VALUES (:value)", {"value": values[-1]})
        query = "SELECT value, typeof(value) FROM v ORDER BY id"
        assert ours.execute(query).fetchall() == theirs.execute(query).fetchall()
    theirs.close()


def test_a_lost_transaction_raises_until_it_is_rolled_back(connection: DatabaseConnection) -> None:
    connection.execute("INSERT INTO t VALUES (1, 1)")
    lose_the_leader(connection)
    for _ in range(2):
        with pytest.raises(TransactionLost) as raised:
            connection.execute("INSERT INTO t VALUES (2, 2)")
        assert raised.value.outcome is Outcome.NOT_APPLIED
    connection.rollback()
    connection.execute("INSERT INTO t VALUES (3, 3)")
    lose_the_leader(connection)
    with pytest.raises(TransactionLost):
        connection.commit()
    assert rows_elsewhere(connection) == []


def test_a_transaction_is_run_again_if_it_was_lost(connection: DatabaseConnection) -> None:
    calls = []

    def add(connection: DatabaseConnection) -> str:
        calls.append(connection.execute("SELECT count(*) FROM t").fetchone())
        connection.execute("INSERT INTO t VALUES (1, 1)")
        if len(calls) == 1:
            lose_the_leader(connection)
        return "done"

    assert driver.run_transaction(connection, add) == "done"
    assert calls == [(0,), (0,)]
    assert rows_elsewhere(connection) == [(1, 1)]


def test_a_transaction_in_doubt_is_not_run_again(
    connection: DatabaseConnection, monkeypatch: pytest.MonkeyPatch
) -> None:
    calls = []

    def add(connection: DatabaseConnection) -> None:
        calls.append(1)
        connection.execute("INSERT INTO t VALUES (1, 1)")
        monkeypatch.setattr(connection, "commit", in_doubt)

    def in_doubt() -> None:
        raise OutcomeUnknown("no answer")

    with pytest.raises(OutcomeUnknown):
        driver.run_transaction(connection, add)
    assert calls == [1]


@pytest.mark.parametrize("end", ["commit", "rollback"])
def test_the_function_cannot_end_its_transaction(connection: DatabaseConnection, end: str) -> None:
    def add(connection: DatabaseConnection) -> None:
        connection.execute("INSERT INTO t VALUES (1, 1)")
        getattr(connection, end)()

    with pytest.raises(ProgrammingError):
        driver.run_transaction(connection, add)
    connection.execute("INSERT INTO t VALUES (2, 2)")
    with pytest.raises(ProgrammingError):
        driver.run_transaction(connection, add)
    connection.commit()
    assert rows_elsewhere(connection) == [(2, 2)]


def test_what_is_closed_is_closed(connection: DatabaseConnection) -> None:
    cursor = connection.execute("SELECT 1")
    cursor.close()
    for use in (cursor.fetchall, lambda: cursor.execute("SELECT 1")):
        with pytest.raises(driver.Error):
            use()
    connection.close()
    connection.close()
    for use in (connection.commit, connection.cursor):
        with pytest.raises(InterfaceError):
            use()


def test_a_cluster_is_named_as_on_the_command_line(
    cluster: Sandbox, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    addresses = ",".join(cluster.addresses)
    config = tmp_path / "config.toml"
    config.write_text(f'[clusters.prod]\nservers = "{addresses}"\ndatabase = "{database}"\nread_only = true\n', "utf-8")
    monkeypatch.setenv("DQSHELL_CONFIG", str(config))
    with driver.Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a)")
    for connection in (
        driver.connect(addresses, database, create=True),
        driver.connect(f"dqlite://{addresses}/{database}?busy_timeout=1"),
        driver.connect("prod"),
    ):
        assert connection.execute("SELECT 1").fetchall() == [(1,)]
        connection.close()
    assert connection.session.readonly
    for arguments, settings in [(["prdo"], {}), ([addresses], {}), ([addresses, database], {"tiemout": 1})]:
        with pytest.raises(InterfaceError):
            driver.connect(*arguments, **settings)
    with pytest.raises(ConfigurationError):
        driver.connect(addresses, database, timeout="soon")
    connection = driver.connect(addresses, f"{database}-new", create=False)
    with pytest.raises(Refused):
        connection.execute("CREATE TABLE t (a)")
    connection.close()


def test_a_statement_of_another_thread_is_refused_while_one_runs(connection: DatabaseConnection) -> None:
    connection.autocommit = True
    connection.execute("CREATE TABLE numbers (i)")
    refused: list[str] = []

    def rows() -> Iterator[tuple[int]]:
        yield (1,)
        other = threading.Thread(target=insert)
        other.start()
        other.join()
        yield (2,)

    def insert() -> None:
        try:
            connection.execute("INSERT INTO numbers VALUES (3)")
        except ProgrammingError as error:
            refused.append(error.outcome.name)

    connection.executemany("INSERT INTO numbers VALUES (?)", rows())
    assert refused == ["NOT_APPLIED"]
    insert()
    assert connection.execute("SELECT i FROM numbers").fetchall() == [(1,), (2,), (3,)]


def test_a_fetch_after_a_write_does_not_call_that_write_not_applied(connection: DatabaseConnection) -> None:
    with pytest.raises(ProgrammingError, match="part of the open transaction") as pending:
        connection.execute("INSERT INTO t VALUES (1, 'a')").fetchall()
    assert pending.value.stays
    connection.commit()
    connection.autocommit = True
    with pytest.raises(ProgrammingError, match="no rows to fetch") as committed:
        connection.execute("INSERT INTO t VALUES (2, 'b')").fetchall()
    assert (committed.value.outcome, rows_elsewhere(connection)) == (Outcome.APPLIED, [(1, "a"), (2, "b")])
    with pytest.raises(ProgrammingError) as unused:
        connection.cursor().fetchall()
    assert unused.value.outcome is Outcome.NOT_APPLIED
