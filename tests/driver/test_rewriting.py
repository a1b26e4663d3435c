"""Statements with many parameters mean what they mean to SQLite. The examples are random, and seeded.

tests/sql/test_rewrites.py does the same for the other statements that are rewritten.
"""

import random
import sqlite3
import struct
from contextlib import closing

import pytest

from dqshell import driver
from dqshell.driver.quirks.many_parameters import with_values

pytestmark = pytest.mark.slow

ROUNDS = 150


@pytest.fixture
def both(cluster, database):
    with (
        closing(driver.connect(cluster.addresses, database, create=True)) as ours,
        closing(sqlite3.connect(":memory:")) as theirs,
    ):
        theirs.execute("PRAGMA foreign_keys=ON")
        yield ours, theirs


def value(dice):
    awkward = [0, 1, 2, -1, True, None, 0.0, -0.0, 0.0001, 1e300, 5e-324, float("inf"), 2**63 - 1, -(2**63)]
    awkward += ["t", "a", "1", "it's ?", "", "é", b"", b"\0\xff"]
    return dice.choice(awkward) if dice.random() < 0.8 else struct.unpack("d", dice.randbytes(8))[0]


# Each § is a parameter.
COLUMNS = ["a", "§", "-§", "§ x", "a+§", "§+a", '(§) "y"', "§ IS NULL", "§ AS z", "a IN(§,§)", "a=§", "typeof(§)"]
COLUMNS += ["CASE WHEN §THEN 1 END", "(SELECT §)", "§ = x'00'", "§ COLLATE NOCASE", "b>§AND t.a", "§ NOTNULL"]
ENDINGS = [
    "",
    "ORDER BY §, a DESC",
    "ORDER BY -§, (§), a",
    "GROUP BY §",
    "AND b IS NOT §",
    "AND b LIKE §",
    "LIMIT § IS 1",
]
ENDINGS += ["UNION ALL SELECT 1, § FROM t", "AND a IN §", "AND EXISTS (SELECT 1 FROM §)", "AND t.§", "AND §'a'"]


def result(connection, sql, values):
    try:
        cursor = connection.execute(sql, values)
        return [column[0] for column in cursor.description], repr(cursor.fetchall())
    except sqlite3.OperationalError, driver.OperationalError:
        return "rejected"


@pytest.mark.slow
def test_many_parameters_mean_what_few_do(both):
    for each in both:
        each.execute("CREATE TABLE t (a INTEGER, b TEXT)")
        each.execute("INSERT INTO t VALUES (1, 'a'), (2, '1'), (3, NULL), (0, 't')")
    dice = random.Random(47)
    answered = 0
    for _ in range(ROUNDS):
        form = f"SELECT {', '.join(dice.sample(COLUMNS, 2))} FROM t WHERE (a OR a IN ({','.join('§' * 256)})) "
        form += dice.choice(ENDINGS)
        *pieces, last = dice.choice([form, f"SELECT * FROM ({form})"]).split("§")
        mark = dice.choice(["?", "?{}", ":p{} "])
        numbers = [*range(1, len(pieces) + 1)]
        values = [value(dice) for _ in numbers]
        if mark != "?":
            dice.shuffle(numbers)
        sql = "".join(piece + mark.format(number) for piece, number in zip(pieces, numbers, strict=True)) + last
        given = {f"p{number}": values[number - 1] for number in numbers} if ":" in mark else values
        ours, theirs = [result(each, sql, given) for each in both]
        assert ours == theirs, sql
        answered += theirs != "rejected"
    assert answered > ROUNDS // 2


def test_many_floats_arrive_bit_for_bit(both):
    dice = random.Random(1)
    values = [value(dice) for _ in range(3000)] + [0.0] * 300
    for each in both:
        each.execute("CREATE TABLE t (a)")
        each.execute(f"INSERT INTO t VALUES {','.join(['(?)'] * len(values))}", values)
    assert result(both[0], "SELECT * FROM t", ()) == result(both[1], "SELECT * FROM t", ())


def test_a_float_that_the_server_would_round_is_computed_exactly():
    dice = random.Random(2)
    values = [value(dice) for _ in range(1500)]
    query = f"VALUES {','.join(['(?)'] * len(values))}"
    written = with_values(query, values, lambda _: [(1.0,)] * 1500)
    with closing(sqlite3.connect(":memory:")) as theirs:
        assert result(theirs, written, ()) == result(theirs, query, values)


def test_rows_may_be_wider_than_a_byte_counts(both):
    for each in both:
        each.execute(f"CREATE TABLE t ({','.join(f'c{i}' for i in range(300))})")
        each.executemany(f"INSERT INTO t VALUES ({','.join('?' * 300)})", [[row / 7] * 300 for row in range(6)])
    assert result(both[0], "SELECT * FROM t", ()) == result(both[1], "SELECT * FROM t", ())


def test_ordinary_rows_are_joined(both):
    ours, _ = both
    ours.execute("CREATE TABLE p (i INTEGER PRIMARY KEY)")
    ours.execute("CREATE TABLE t (a REFERENCES p, day DATE, changes DEFAULT 0)")
    connection = ours.session._state.link.connection
    before = connection.requests
    ours.executemany("INSERT INTO t (a, day) VALUES (?, ?)", [(None, "2026-01-02")] * 1000)
    assert connection.requests - before < 30
