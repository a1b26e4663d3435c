"""What dqshell rewrites means the same. Random SQL runs with and without each rewrite, and on Python's sqlite3.

The examples are seeded. For more of them: ./dev campaign rewrites
"""

import os
import re
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing
from io import BytesIO
from random import Random
from typing import Any

import pytest

from dqshell import driver
from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.memory import console, said

pytestmark = pytest.mark.parametrize("seed", range(int(os.environ.get("DQSHELL_TEST_SEEDS", "1"))))

type Rows = list[tuple[int, int]]


def sqlite() -> closing[sqlite3.Connection]:
    connection = sqlite3.connect(":memory:", isolation_level=None)
    connection.execute("PRAGMA foreign_keys=ON")
    return closing(connection)


# INSERTs that are joined.

PARENT = ["CREATE TABLE p (i INTEGER PRIMARY KEY)", "INSERT INTO p VALUES (0), (1), (2), (3), (4)"]
TABLES = [
    ["CREATE TABLE t (a INTEGER PRIMARY KEY, b)"],
    ["CREATE TABLE t (a, b REAL, day DATE)"],
    ["CREATE TABLE t (a INTEGER PRIMARY KEY AUTOINCREMENT, b TEXT CHECK (b <> 5))"],
    ["CREATE TABLE t (a INTEGER PRIMARY KEY, b REFERENCES T)"],
    ["CREATE TABLE t (a INTEGER PRIMARY KEY, b REFERENCES p)"],
    ["CREATE TABLE t (a INTEGER PRIMARY KEY ON CONFLICT REPLACE, b REFERENCES p)"],
    ["CREATE TABLE t (a UNIQUE ON CONFLICT FAIL, b)"],
    ["CREATE TABLE t (a UNIQUE, b, c DEFAULT (last_insert_rowid()))"],
    ["CREATE TABLE t (a UNIQUE, b, c DEFAULT (changes /* so far */ ()))"],
    ["CREATE TEMP TABLE t (a INTEGER PRIMARY KEY, b REFERENCES t)"],
    [
        "CREATE TABLE t (a INTEGER PRIMARY KEY, b UNIQUE)",
        "CREATE TABLE child (b REFERENCES t (b))",
        "INSERT INTO t VALUES (1, 1), (2, 2)",
        "INSERT INTO child VALUES (1), (2)",
    ],
    [
        "CREATE TABLE t (a INTEGER PRIMARY KEY, b REFERENCES p)",
        "CREATE TRIGGER r AFTER INSERT ON t BEGIN INSERT INTO p SELECT new.a WHERE new.a NOT IN p; END",
    ],
    [
        "CREATE TABLE t (a, b)",
        "CREATE TEMP TRIGGER r BEFORE INSERT ON t BEGIN INSERT INTO p VALUES (100 + total_changes()); END",
    ],
]
HEADS = [f"INSERT {how}INTO t (a, b) VALUES" for how in ("", "", "OR IGNORE ", "OR REPLACE ")]
HEADS += ['replace into "t" /* values */ (a, b)values', "INSERT INTO [t] AS n (a, b) VALUES"]
UPSERTS = [
    f" ON CONFLICT (a) DO UPDATE SET b = {new}"
    for new in ("excluded.b", "(SELECT count(*) FROM p)", "b + changes()", "b + 1 WHERE 3 NOT IN p")
]
# Rows of parameters, each with the form of its values.
PARAMETER_ROWS: dict[str, Callable[[int, int], object]] = {
    "(?, ?)": lambda a, b: (a, b),
    "(?2, ?1)": lambda a, b: [b, a],
    "(:a, :b)": lambda a, b: {"b": b, "a": a},
    "(@a, $b + @a - @a)": lambda a, b: {"a": a, "b": b},
    "(?, 1)": lambda a, _: (a,),
}
ODD_ROWS = ["({}, {}), (NULL, 1)", "({}, {} IN p)", "({}, CAST({} AS REAL))", "({}, {}) UNION VALUES (7, 1)"]
OTHERS = ["UPDATE t SET b = 1 WHERE a < 3", "DELETE FROM t WHERE a = 2", "INSERT INTO p VALUES (NULL)"]
COUNTERS = "SELECT changes(), last_insert_rowid()"


def random_rows(dice: Random) -> Rows:
    keys = dice.choice([dice.sample(range(8), 7), dice.choices(range(6), k=8)])
    return [(key, dice.randrange(6)) for key in keys]


def random_script(dice: Random) -> list[str]:
    lines = ["BEGIN", *PARENT, *dice.choice(TABLES)]
    for _ in range(dice.randint(1, 3)):
        head = dice.choice(HEADS)
        for row in random_rows(dice):
            form = dice.choice([*ODD_ROWS, "({}, {})" + UPSERTS[0]]) if dice.random() < 0.05 else "({}, {})"
            lines.append(head + form.format(*row))
            if dice.random() < 0.1:
                lines.append(dice.choice(OTHERS))
        lines.append(COUNTERS)
    return [*lines, "SELECT * FROM t ORDER BY rowid", "SELECT * FROM p", "ROLLBACK"]


def script_on_sqlite(lines: list[str]) -> tuple[list[str], list[int]]:
    """The rows that a script prints, and the numbers of the lines that fail."""
    printed, failed = [], []
    with sqlite() as connection:
        for number, sql in enumerate(lines, 1):
            try:
                rows = connection.execute(sql).fetchall()
            except sqlite3.Error:
                failed.append(number)
            else:
                printed += ["|".join("" if value is None else str(value) for value in row) for row in rows]
    return printed, failed


def script_on_nodes(cluster: Sandbox, database: str, lines: list[str]) -> tuple[list[str], list[int]] | None:
    """The same; None if last_insert_rowid() was refused, because a batch had failed on a foreign key."""
    output = console()
    with Session(cluster.addresses, database, listener=output, create=True) as session:
        interpreter = Interpreter(session, output, keep_going=True, in_script=True, commands={})
        interpreter.run_lines(BytesIO("".join(f"{sql};\n" for sql in lines).encode()))
        interpreter.finish()
    errors = said(output.environment.stderr)
    if re.search(r"(?s)FOREIGN KEY.*last_insert_rowid\(\) would be wrong", errors):
        return None
    failed = re.findall(r"^error: line (\d+)", errors, re.MULTILINE)
    return said(output.environment.stdout).splitlines(), [int(number) for number in failed]


@pytest.mark.slow
def test_statements_that_go_together_do_what_single_ones_do(
    cluster: Sandbox, database: str, seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("dqshell.sql.batches._MIN_INSERTS_TO_JOIN", 0)
    dice = Random(seed)
    for _ in range(40):
        lines = random_script(dice)
        if not script_on_sqlite(lines)[1]:  # after a batch that has failed, it is refused
            lines.append("SELECT total_changes()")
        expected = script_on_sqlite(lines)
        assert script_on_nodes(cluster, database, lines) in (expected, None), lines
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr("dqshell.sql.batches._MIN_BATCH_STATEMENTS", 1000)
            assert script_on_nodes(cluster, database, lines) == expected, lines


def inserted(connection: Any, schema: list[str], sql: str, row: str, pairs: Rows, given_as: str) -> object:
    form = PARAMETER_ROWS[row]
    rows = [form(*pair) for pair in pairs]

    def reading() -> Iterator[object]:
        for a, _ in pairs:
            yield form(a, connection.execute("SELECT count(*) + changes() FROM t").fetchone()[0])

    for each in "BEGIN", *PARENT, *schema:
        connection.execute(each)
    try:
        count = connection.executemany(
            sql, {"list": rows, "iterator": iter(rows), "reader": reading()}[given_as]
        ).rowcount
        return count, [connection.execute(query).fetchall() for query in (COUNTERS, "SELECT * FROM t ORDER BY rowid")]
    except (sqlite3.DatabaseError, driver.DatabaseError) as error:
        return "bad row" if "IntegrityError" in type(error).__name__ else "bad statement"
    finally:
        connection.rollback()


@pytest.mark.slow
def test_executemany_does_what_single_statements_do(cluster: Sandbox, database: str, seed: int) -> None:
    dice = Random(seed)
    succeeded = 0
    with closing(driver.connect(cluster.addresses, database, create=True)) as ours, sqlite() as theirs:
        for _ in range(80):
            row, given_as = dice.choice([*PARAMETER_ROWS]), dice.choice(["list", "list", "iterator", "reader"])
            sql = f"{dice.choice(HEADS)} {row}{dice.choice(['', '', '', '', *UPSERTS])}"
            case = dice.choice(TABLES), sql, row, random_rows(dice), given_as
            expected = inserted(theirs, *case)
            assert inserted(ours, *case) == expected, case
            with pytest.MonkeyPatch.context() as patch:
                patch.setattr("dqshell.driver.pep249.executemany.parameter_row", lambda _: None)
                assert inserted(ours, *case) == expected, case
            succeeded += isinstance(expected, tuple)
    assert succeeded > 20


# Statements that return DATETIME and BOOLEAN columns. NUMERIC ones have the same affinity, and need no rewriting.

TYPED = """
    CREATE TABLE d (id INTEGER PRIMARY KEY, day {DATETIME}, ok {BOOLEAN}, price REAL, name TEXT COLLATE nocase);
    CREATE TABLE e (id INTEGER PRIMARY KEY, big INTEGER, word TEXT, bare);
    CREATE VIEW v AS SELECT day, price, name FROM d ORDER BY id DESC;
    INSERT INTO d VALUES (1, NULL, NULL, 1.5, 'a'), (2, '2026-01-31', 0, 2, 'B'), (3, 2.5, 'maybe', NULL, 'A'),
        (4, x'41', 1, 7, '1');
    INSERT INTO e VALUES (1, 9007199254740993, 'b', '2'), (2, 7, '7', 7.5), (3, NULL, 'C', x'01')"""
SOURCES = {
    "d": ["id", "day", "ok", "price", "name", "d.day"],
    "e": ["id", "big", "word", "bare"],
    "v": ["day", "price", "name"],
    "d LEFT JOIN e USING (id)": ["day", "ok", "big", "price"],
    "(SELECT * FROM d ORDER BY price LIMIT 3)": ["day", "ok", "price"],
}
FORMS = ["{}"] * 6 + [
    "({})",
    "{} AS x",
    "{} COLLATE nocase",
    "CAST({} AS TEXT)",
    "CAST({} AS REAL)",
    "9007199254740993",
]
FORMS += ["(SELECT day FROM d WHERE id = 3)", "((SELECT ok FROM d WHERE id = 1)) y", "{} IS NULL"]
ORDERS = [
    "",
    "",
    "",
    "ORDER BY 1, 2",
    "ORDER BY 2 DESC, 1",
    "ORDER BY 1 COLLATE nocase, 2",
    "ORDER BY day",
    "ORDER BY x",
]


def random_items(dice: Random, source: str) -> str:
    return ", ".join(dice.choice(FORMS).format(dice.choice(SOURCES[source])) for _ in range(2))


def random_query(dice: Random) -> str:
    def select() -> str:
        source = dice.choice(list(SOURCES))
        ending = dice.choice(["", "", "", "WHERE 0", f"GROUP BY {dice.choice(SOURCES[source])}"])
        return f"SELECT {dice.choice(['', '', 'DISTINCT'])} {random_items(dice, source)} FROM {source} {ending}"

    sql = dice.choice(["", "", "WITH w AS (SELECT 1) "]) + select()
    for _ in range(dice.choice([0, 1, 1, 2])):
        sql += f" {dice.choice(['UNION ALL', 'UNION ALL', 'UNION', 'EXCEPT', 'INTERSECT'])} {select()}"
    order = dice.choice(ORDERS)
    # When SQLite makes a subquery of such a compound, it applies these clauses of the last part to the whole.
    if "COLLATE" in order and ("GROUP BY" in sql or "DISTINCT" in sql):
        order = ""
    return f"{sql} {order} {dice.choice(['', '', 'LIMIT 3', 'LIMIT 4 OFFSET 1'])}".strip()


def random_write(dice: Random) -> str:
    table = dice.choice("de")
    change = dice.choice(
        ["INSERT INTO {} (id) VALUES (9)", "UPDATE {} SET id = id + 10", "DELETE FROM {} WHERE id > 1"]
    )
    return f"{change.format(table)} RETURNING {random_items(dice, table)}{dice.choice(['', ', *'])}"


def answer(connection: Any, sql: str) -> object:
    connection.execute("BEGIN")
    try:
        cursor = connection.execute(sql)
        return [column[0] for column in cursor.description], repr(cursor.fetchall())  # 7 is not 7.0
    except sqlite3.OperationalError, driver.OperationalError:
        return "rejected"
    finally:
        connection.rollback()


@pytest.mark.parametrize(
    "random_sql", [random_query, pytest.param(random_write, marks=pytest.mark.servers(since="1.18.2"))]
)
def test_typed_columns_return_what_others_do(
    cluster: Sandbox, database: str, seed: int, random_sql: Callable[[Random], str]
) -> None:
    schema = TYPED.format(DATETIME="DATETIME", BOOLEAN="BOOLEAN")
    with Session(cluster.addresses, database, unsafe=True, create=True) as session:
        for sql in schema.split(";"):
            session.run(sql)
    dice = Random(seed)
    rounds, as_in_sqlite = 200, 0
    with (
        closing(driver.connect(cluster.addresses, database, create=True)) as rewritten,
        closing(driver.connect(cluster.addresses, f"{database}plain", create=True)) as plain,
        sqlite() as theirs,
    ):
        plain.executescript(TYPED.format(DATETIME="NUMERIC", BOOLEAN="NUMERIC"))
        theirs.executescript(schema)
        for _ in range(rounds):
            sql = random_sql(dice)
            found = answer(rewritten, sql)
            assert found == answer(plain, sql), sql
            as_in_sqlite += found == answer(theirs, sql)
    # Versions of SQLite differ in what SQL leaves open, such as which of two equal rows a UNION keeps. Old ones
    # also return a REAL as an integer after RETURNING.
    assert as_in_sqlite > 0.7 * rounds
