"""`executemany` does what Python's sqlite3 does, and takes few requests for any form of an INSERT's parameters."""

import sqlite3
from collections import OrderedDict, defaultdict
from contextlib import closing
from datetime import date

import pytest

from dqshell import driver
from dqshell.errors import Refused

ROWS = 300
TABLE = "CREATE TABLE t (a UNIQUE, b CHECK (b IS NOT 'bad'), c)"
INSERT = "INSERT INTO t VALUES"
STATE = "SELECT changes(), last_insert_rowid()", "SELECT rowid, *, typeof(b) FROM t ORDER BY rowid"


def named(i):
    return {"c": i / 2, "b": f"b{i}", "a": i % 290, "unused": object()}


def unique(i):
    return {**named(i), "a": i}


# Each statement, with what makes its row number i.
JOINED = {
    f"{INSERT} (?, ?, ?)": lambda i: (i, "b", None),
    f"{INSERT} (:a, :b, :c)": unique,
    f"{INSERT} (@a, $b, :c)": lambda i: OrderedDict(unique(i)),
    f"{INSERT} (:a, :b, :a)": lambda i: defaultdict(bytes, a=i),
    f"{INSERT} (:a, @a, $a)": unique,
    f"{INSERT} (?3, ?1, ?2)": lambda i: ["b", i / 2, i],
    f"{INSERT} (?2, ?1, ?1)": lambda i: {"1": "b", "2": i},
    f"{INSERT} (?, ?1, ?)": lambda i: (i, "c"),
    f"{INSERT} (:a, ':b)' /* :c */, -:a * 2 -- )\n)": unique,
    f"{INSERT} (?, NULL, x'00')": lambda i: (i,),
    f"{INSERT} (:a, :b, :c) ON CONFLICT (a) DO UPDATE SET b = b || excluded.b": named,
    "INSERT OR IGNORE INTO t (c, a) VALUES (:c, :a)": named,
}
NOT_JOINED = {
    f"{INSERT} (:a, :b, :c) ON CONFLICT (a) DO UPDATE SET b = b || :b": named,
    f"{INSERT} (?, 'b', 0) ON CONFLICT (a) DO UPDATE SET c = ?": lambda i: (i % 7, i),
    f"{INSERT} (:a, changes(), last_insert_rowid())": unique,
    f"{INSERT} (?1, ?3, ?1 - 1 IN (SELECT a FROM t))": lambda i: (i, "unused", "b"),
}


@pytest.fixture(params=[False, True], ids=["in a transaction", "autocommit"])
def both(request, cluster, database):
    """Our connection and one of sqlite3, each with the table."""
    with (
        closing(driver.connect(cluster.addresses, database, create=True, autocommit=request.param)) as ours,
        closing(sqlite3.connect(":memory:", isolation_level=None if request.param else "")) as theirs,
    ):
        for connection in ours, theirs:
            connection.execute(TABLE)
        yield ours, theirs


def requests(connection):
    return connection.session._state.link.connection.requests


def after(connection, sql, rows):
    """All that a program can see after an `executemany` that succeeds."""
    cursor = connection.executemany(sql, rows)
    seen = cursor.rowcount, cursor.lastrowid, connection.in_transaction
    return seen, [connection.execute(query).fetchall() for query in STATE]


@pytest.mark.parametrize("given", [list, iter])
def test_each_form_of_parameters_takes_few_requests(both, given):
    ours, theirs = both
    for sql, row in JOINED.items():
        rows, before = [*map(row, range(ROWS))], requests(ours)
        assert after(ours, sql, given(rows)) == after(theirs, sql, given(rows)), sql
        assert requests(ours) - before < ROWS / 10, sql
        for connection in both:
            connection.execute("DELETE FROM t")


@pytest.mark.parametrize("given", [list, iter])
def test_rows_that_cannot_be_joined_give_the_same_result(both, given):
    ours, theirs = both
    for sql, row in NOT_JOINED.items():
        rows = [*map(row, range(280, 300))] * (1 + ("CONFLICT" in sql))
        assert after(ours, sql, given(rows)) == after(theirs, sql, given(rows)), sql
        for connection in both:
            connection.execute("DELETE FROM t")


def test_an_iterator_may_change_and_reuse_its_mapping(both):
    def rows():
        row = {}
        for i in range(ROWS):
            row.update(unique(i))
            yield row

    ours, theirs = (after(connection, f"{INSERT} (:a, :b, :c)", rows()) for connection in both)
    assert ours == theirs


@pytest.mark.parametrize("given", [list, iter])
def test_a_value_is_adapted_once_although_its_name_is_used_twice(both, given, monkeypatch):
    def numbered(connection):
        numbers = iter(range(2 * ROWS))
        monkeypatch.setitem(sqlite3.adapters, (date, sqlite3.PrepareProtocol), lambda _: next(numbers))
        return after(connection, f"{INSERT} (:day, :day, 0)", given([{"day": date.min}] * ROWS))

    ours, theirs = map(numbered, both)
    assert ours == theirs


@pytest.mark.parametrize("given", [list, iter])
@pytest.mark.parametrize(
    ("row", "bad", "error"),
    [
        ("(:a, :b, :c)", unique(0), "IntegrityError"),
        ("(:a, :b, :c)", {**unique(-1), "b": "bad"}, "IntegrityError"),
        ("(:a, :b, :c)", {"a": -1, "b": 1}, "ProgrammingError"),
        ("(:a, :b, :c)", {**unique(-1), "c": object()}, "ProgrammingError"),
        ("(:a, :b, :c)", None, "ProgrammingError"),
        ("(?1, ?2, ?1)", (-1, 1, -1), "ProgrammingError"),
        ("(?1, ?, ?1)", {"1": -1, "": 1}, "ProgrammingError"),
    ],
)
def test_a_bad_row_fails_as_in_sqlite3(both, row, bad, error, given):
    ours, theirs = both
    good = [unique(i) if ":" in row else (i, i) for i in range(ROWS)]
    for connection, module in (ours, driver), (theirs, sqlite3):
        with pytest.raises(getattr(module, error)):
            connection.executemany(f"{INSERT} {row}", given([*good[:200], bad, *good[200:]]))
    theirs.rollback()  # inside a transaction, we take all rows back
    assert ours.execute(STATE[1]).fetchall() == theirs.execute(STATE[1]).fetchall()


def fill(*connections):
    for connection in connections:
        connection.executemany(f"{INSERT} (?, 0, 0)", [(i,) for i in range(ROWS)])
        connection.commit()


@pytest.mark.parametrize(
    ("sql", "row"),
    [
        ("UPDATE t SET b = b + :n, c = changes() WHERE a % 100 = :a", lambda i: {"n": i, "a": i % 120}),
        ("DELETE FROM t WHERE a = ?", lambda i: [i * 7 % 400]),
        ("UPDATE t SET b = b + 1 WHERE a = 1", lambda _: ()),
    ],
)
def test_updates_and_deletions_take_a_request_for_each_row(cluster, database, sql, row):
    with (
        closing(driver.connect(cluster.addresses, database, create=True)) as ours,
        closing(sqlite3.connect(":memory:")) as theirs,
    ):
        ours.execute(TABLE)
        theirs.execute(TABLE)
        fill(ours, theirs)
        rows, before = [*map(row, range(250))], requests(ours)
        assert after(ours, sql, rows) == after(theirs, sql, rows)
        assert requests(ours) - before < len(rows) + 15


@pytest.mark.parametrize("given", [list, iter])
@pytest.mark.parametrize("clause", ["ABORT", "FAIL", "ROLLBACK"])
@pytest.mark.parametrize("later", [("b", 9), (object(), 9), ()], ids=["good", "no value", "too few"])
def test_no_update_is_run_after_the_one_that_fails(both, clause, later, given):
    ours, theirs = both
    fill(ours, theirs)
    rows = [*[("b", i) for i in range(5)], ("bad", 5), later, ("b", 7), ("b", 8)]
    for connection, module in (ours, driver), (theirs, sqlite3):
        left, [(before,)] = given(rows), connection.execute("SELECT total_changes()")
        with pytest.raises(module.IntegrityError):
            connection.executemany(f"UPDATE OR {clause} t SET b = ? WHERE a = ?", left)
        assert connection.execute("SELECT total_changes()").fetchall() == [(before + 5,)]
        assert given is list or next(left) is later
    assert ours.in_transaction == theirs.in_transaction
    theirs.rollback()  # inside a transaction, we take all rows back
    assert ours.execute(STATE[1]).fetchall() == theirs.execute(STATE[1]).fetchall()


def test_each_deletion_is_checked_while_foreign_keys_should_be_off(cluster, database):
    with closing(driver.connect(cluster.addresses, database, create=True)) as ours:
        ours.executescript(f"{TABLE}; CREATE TABLE child (a REFERENCES t (a) ON DELETE CASCADE)")
        fill(ours)
        ours.execute("INSERT INTO child VALUES (5)")
        with pytest.warns(RuntimeWarning, match="foreign_keys"):
            ours.execute("PRAGMA foreign_keys=OFF")
        with pytest.raises(Refused, match="child"):
            ours.executemany("DELETE FROM t WHERE a = ?", [(i,) for i in range(10)])
        assert ours.execute("SELECT count(*) FROM t JOIN child USING (a)").fetchall() == [(1,)]
