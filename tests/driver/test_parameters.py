"""Values are bound as Python's sqlite3 binds them, and what does not fit is never sent."""

import ctypes
import sqlite3
from collections.abc import Sequence
from contextlib import closing
from time import process_time
from typing import Any

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from dqshell.driver import Session
from dqshell.driver.sessions.binding import bound
from dqshell.errors import Outcome, ProgrammingError
from dqshell.sandbox.local import Sandbox
from dqshell.sqltext.placeholders import parameter_names
from tests.facts import Facts

PIECES = (
    "? ?1 ?3 ?01 :a @a $a #a :b ::a :::a $a::b :a(x) :a( b$c $ : ?a 1$a é$a :é , ( ) + ' \" ` [ ] -- /* */ \n a 1 'x?' "
    "\"?\" [?] `:a` '12:30' -> ->>"
).split(" ")
VALUES = [10, 11, 12, 13, 14, 15, 16, 17]
NAMED = {"a": 20, "b": 21, "1": 22, "01": 23, "3": 24, "a::b": 25, "::a": 26, ":a": 27, "a(x)": 28, "é": 29}


SQLITE = ctypes.CDLL("libsqlite3.so.0")
SQLITE.sqlite3_column_text.restype = ctypes.c_char_p


def by_position(sql: str, values: Sequence[Any]) -> object:
    """The row that SQLite itself finds, as texts; None for a wrong number of values, and "" for any other mistake.

    Python's sqlite3 cannot tell, because it refuses a list for parameters that have names.
    """
    database, statement = ctypes.c_void_p(), ctypes.c_void_p()
    SQLITE.sqlite3_open(b":memory:", ctypes.byref(database))
    try:
        if SQLITE.sqlite3_prepare_v2(database, sql.encode(), -1, ctypes.byref(statement), None) != sqlite3.SQLITE_OK:
            return ""
        if SQLITE.sqlite3_bind_parameter_count(statement) != len(values):
            return None
        for number, value in enumerate(values, 1):
            SQLITE.sqlite3_bind_int(statement, number, value or 0)
        if SQLITE.sqlite3_step(statement) != sqlite3.SQLITE_ROW:
            return ""
        return [SQLITE.sqlite3_column_text(statement, at) for at in range(SQLITE.sqlite3_column_count(statement))]
    finally:
        SQLITE.sqlite3_finalize(statement)
        SQLITE.sqlite3_close(database)


def by_name(sql: str, values: dict[str, int]) -> object:
    """The same by Python's sqlite3; None if it misses a name."""
    with closing(sqlite3.connect(":memory:")) as connection:
        try:
            row = connection.execute(sql, values).fetchone()
        except sqlite3.ProgrammingError:
            return None
        except sqlite3.Error:
            return ""
    return [None if value is None else str(value).encode() for value in row]


@pytest.mark.slow
@given(st.lists(st.sampled_from(PIECES), max_size=6), st.sampled_from([" ", ", "]), st.integers(0, 8))
@example(["?", "?1"], ", ", 1)
@example(["?3"], ", ", 3)
@example([":a", "?1"], ", ", 1)
def test_values_are_bound_as_sqlite3_binds_them(pieces: list[str], between: str, count: int) -> None:
    sql = "SELECT " + between.join(pieces)
    for params, referee in (VALUES[:count], by_position), (NAMED, by_name):
        expected = referee(sql, params)
        if expected == "":  # no statement, whatever its parameters are
            continue
        try:
            found = bound(sql, params)
        except ProgrammingError:
            assert expected is None, sql
        else:
            assert by_position(sql, found) == expected, sql


@pytest.mark.parametrize(
    ("sql", "params", "message"),
    [
        ("INSERT INTO t VALUES (?, ?)", [1], Facts("2 parameters", "1 value")),
        ("INSERT INTO t VALUES (?, 0)", [1, 2], Facts("1 parameter", "2 values")),
        ("INSERT INTO t VALUES (0, 0)", [1], Facts("0 parameters", "1 value")),
        ("DELETE FROM t WHERE a = ?", [], Facts("1 parameter", "0 values")),
        ("INSERT INTO t VALUES (?, ?)", {"a": 1, "b": 2}, Facts("no name", "sequence")),
        ("INSERT INTO t VALUES (:a, :c)", {"a": 1, "b": 2}, Facts(":c has no value")),
        ("INSERT INTO t VALUES (?, ?)", {1, 2}, Facts("sequence", "mapping", "not a set")),
    ],
)
def test_values_that_do_not_fit_are_never_sent(
    sql: str, params: Any, message: str, cluster: Sandbox, database: str
) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a, b)")
        session.run("INSERT INTO t VALUES (NULL, NULL)")
        with pytest.raises(ProgrammingError) as caught:
            session.run(sql, params)
        assert (caught.value.message, caught.value.outcome) == (message, Outcome.NOT_APPLIED)
        assert caught.value.statement == sql
        assert session.run("SELECT * FROM t").fetchall() == [(None, None)]


def test_names_have_their_values(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a, b, c, d)")
        session.run("INSERT INTO t VALUES (:one, @two, $three, ?4)", {"one": 1, "two": "2", "three": b"3", "4": None})
        assert session.run("SELECT * FROM t WHERE a = :a OR b = :a", {"a": 1, "more": 2}).fetchall() == [
            (1, "2", b"3", None)
        ]


def test_signs_in_texts_are_no_parameters() -> None:
    assert parameter_names("SELECT " + "1" * 100_000) == ()
    assert parameter_names("SELECT 'it''s " + ":" * 100_000 + "'") == ()
    assert parameter_names("SELECT 'it''s ', ?, \":'\", ':'") == ["?"]


@pytest.mark.parametrize("part", ["$a(", ":", "::a", "$::", "@::", "/*", "[", "a$", "'"])
def test_time_grows_with_the_length_of_a_statement(part: str) -> None:
    begun = process_time()
    parameter_names(f"SELECT :a {part * 50_000}")
    assert process_time() - begun < 2.0, "with its square, this takes half a minute"


def test_a_cast_of_postgresql_is_no_parameter() -> None:
    assert parameter_names("SELECT a::int, :b, $c::d(x), ::::e") == [":b", "$c::d(x)"]
