"""A RETURNING clause that is rewritten returns the same, with SQLite as the judge."""

import sqlite3
from collections.abc import Iterator

import pytest

from dqshell.driver.quirks.expressions import returning_expressions

CHANGES = [
    "INSERT INTO t(ts, ok) VALUES (1, 2), (NULL, 'a, b')",
    "REPLACE INTO main.t(id, ts) VALUES (1, 'RETURNING')",
    "UPDATE OR IGNORE t SET ts = 'q' WHERE id IN (SELECT id FROM t)",
    "WITH w AS (SELECT 1 FROM t) UPDATE [t] SET ts = 5",
    'DELETE FROM "t" WHERE ok = (SELECT 3)',
]
RETURNED = [
    "*",
    "TS",
    "ts AS a, ok b, g 'c d'",
    "*, id, (ts), ((ok))",
    "t.ts",
    "(SELECT ts FROM t LIMIT 1), (SELECT ok FROM t) AS z, (ts)y",
    "ts ISNULL, ok notnull, ts IS NULL",
    "x'00', x 'a'",
    '"odd ""n", rowid',
    "max(id, 2), ts || 'a', 5, 'ts', -id, ts COLLATE nocase, CASE WHEN ok THEN ts END, NULL, TRUE",
    "(t.ts), (ts) + (ok), (SELECT 1) /* named so */, (VALUES (ts)), (WITH v AS (SELECT 1) SELECT * FROM v)",
    "ts -- one\n, id /* a, b */, ok + 1 AS y -- end",
]


@pytest.fixture(scope="module")
def judge() -> Iterator[sqlite3.Connection]:
    judge = sqlite3.connect(":memory:", isolation_level=None)
    judge.execute('CREATE TABLE t(id INTEGER PRIMARY KEY, ts DATETIME, ok BOOLEAN, "odd ""n" DATE, x, g AS (id + 1))')
    judge.execute("INSERT INTO t(ts, ok) VALUES (1.5, 3), (NULL, 'no')")
    yield judge
    judge.close()


@pytest.mark.skipif(sqlite3.sqlite_version_info < (3, 35), reason="SQLite has no RETURNING")
@pytest.mark.parametrize("returned", RETURNED)
@pytest.mark.parametrize("change", CHANGES)
def test_it_returns_the_same(judge: sqlite3.Connection, change: str, returned: str) -> None:
    def found(sql: str) -> object:
        judge.execute("BEGIN")
        cursor = judge.execute(sql)
        result = [name for name, *_ in cursor.description], cursor.fetchall()
        judge.execute("ROLLBACK")
        return result

    columns = dict(judge.execute("SELECT name, type FROM pragma_table_xinfo('t')"))
    sql = f"{change} RETURNING {returned}"
    assert found(returning_expressions(sql, columns)) == found(sql)
