"""What a statement works on, reads and calls, and whether it takes the write lock, with SQLite as the referee."""

import sqlite3
from contextlib import closing

import pytest

from dqshell.sqltext.statement import Statement, statements
from dqshell.sqltext.statement_target import tables_read
from dqshell.sqltext.tokens import called_functions, tokens

SCHEMA = """
CREATE TABLE t (a UNIQUE, b); CREATE TABLE u (a, t); CREATE TABLE replace (a); CREATE TABLE "if" (a);
CREATE TABLE "a""b.c" (a); CREATE TABLE changes (a); CREATE TEMP TABLE near (a);
CREATE INDEX i ON t (b); CREATE VIEW v AS SELECT 1; CREATE TRIGGER r AFTER DELETE ON replace BEGIN SELECT 1; END;
"""
KINDS = {
    getattr(sqlite3, f"SQLITE_{verb}_{temp}{kind.upper()}"): kind
    for verb in ("CREATE", "DROP")
    for temp in ("", "TEMP_")
    for kind in ("table", "index", "view", "trigger")
}
KINDS |= dict.fromkeys((sqlite3.SQLITE_INSERT, sqlite3.SQLITE_UPDATE, sqlite3.SQLITE_DELETE), "table")


def authorized(sql):
    """All that SQLite asks permission for while it compiles the statement: the action, and its two arguments."""
    asked = []
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as connection:
        connection.executescript(SCHEMA)
        connection.set_authorizer(lambda action, first, second, *_: asked.append((action, first, second)) or 0)
        connection.execute(f"EXPLAIN {sql}")
    return asked


@pytest.mark.parametrize(
    "sql",
    [
        "INSERT INTO t VALUES (1, 2)",
        "insert or ignore into main . 't'(a) select a from u",
        "INSERT/**/INTO[replace]DEFAULT VALUES",
        "REPLACE INTO replace VALUES (1)",
        "WITH replace AS (SELECT ')'), x(a) AS (SELECT replace(1, 2, 3)) REPLACE INTO u(a) SELECT * FROM x",
        "UPDATE OR REPLACE replace SET a = 1",
        "UPDATE replace SET a = 1",
        'UPDATE "a""b.c" SET a = 1',
        "-- DELETE FROM u\nDELETE FROM temp.near",
        "WITH x AS NOT MATERIALIZED (SELECT a FROM t) DELETE FROM `if` WHERE a IN x",
        "CREATE TABLE n (a)",
        "CREATE TEMPORARY TABLE IF NOT EXISTS n AS SELECT * FROM t",
        "CREATE TABLE temp (a)",
        "CREATE TABLE virtual (a)",
        "CREATE UNIQUE INDEX IF NOT EXISTS main.n ON t (a)",
        "CREATE VIEW temp.n(a) AS SELECT 1",
        "CREATE TRIGGER trigger AFTER INSERT ON t BEGIN DELETE FROM u; END",
        'DROP TABLE IF EXISTS "if"',
        "DROP INDEX i",
        "DROP VIEW /* u */ main.v",
        "DROP TRIGGER r",
        "ALTER TABLE main.t RENAME TO n",
        "ALTER TABLE replace ADD COLUMN b",
    ],
)
def test_the_target_is_the_first_object_that_sqlite_asks_about(sql):
    asked = [
        ("table", second) if action == sqlite3.SQLITE_ALTER_TABLE else (KINDS.get(action), first)
        for action, first, second in authorized(sql)
    ]
    expected = next((kind, name) for kind, name in asked if kind and not name.startswith("sqlite_"))
    target = Statement(sql).target
    assert (target.kind, target.name) == expected
    assert Statement(f"DROP TABLE {sql[target.begin : target.end]}").target.sql == target.sql


def test_the_details_of_a_target():
    changed = Statement('UPDATE or Fail Main."T" SET a = 1').target
    assert (changed.on_conflict, changed.schema, changed.sql) == ("FAIL", "Main", '"Main"."T"')
    assert changed.is_named("t")
    assert changed.may_be_in_main
    assert Statement("REPLACE INTO t VALUES (1)").target.on_conflict == "REPLACE"
    assert Statement("DROP TABLE IF EXISTS t").target.is_conditional
    assert not Statement("DROP TABLE if").target.is_conditional


@pytest.mark.parametrize(
    "sql",
    ["SELECT * FROM t", "EXPLAIN DELETE FROM t", "DELETE", "DELETE t u", "INSERT OR", "DROP TABLE a.", "DROP x y"],
)
def test_other_statements_and_nonsense_have_no_target(sql):
    assert Statement(sql).target is None


@pytest.mark.parametrize(
    "sql",
    [
        "SELECT 't', t FROM u WHERE t IS DISTINCT FROM 'changes' AND a IN ('t', t) ORDER BY a, t",
        "SELECT * FROM 't', main.'u' AS changes",
        "SELECT * FROM (t JOIN (u) ON max(t.a, 'changes') = u.t, changes)",
        "SELECT * FROM (SELECT a, t FROM u), replace WHERE 1 IN 'changes'",
        "SELECT (SELECT a FROM t), 'u' UNION VALUES ('u', 'u')",
    ],
)
def test_the_tables_that_are_read(sql):
    expected = {first for action, first, _ in authorized(sql) if action == sqlite3.SQLITE_READ}
    assert {name for _, name in tables_read(tokens(sql))} == expected


@pytest.mark.parametrize(
    "sql",
    [
        "SELECT Changes /* ) */ ()",
        'SELECT "changes"() AS materialized',
        "SELECT 1 FROM t JOIN u ON changes()",
        "SELECT 1 IS DISTINCT FROM changes()",
        "INSERT INTO changes(a) VALUES (abs(changes()))",
        "SELECT 'changes()', a AS changes FROM changes -- changes()",
        "INSERT INTO changes(a) VALUES (1)",
        "INSERT INTO main.changes (a) VALUES (1)",
        "INSERT INTO t AS changes(a) VALUES (1)",
        "WITH x AS (SELECT 1), changes(a) AS (SELECT 1) SELECT * FROM changes",
        "CREATE INDEX n ON changes(a)",
        "CREATE TABLE n (a REFERENCES changes(a))",
        "CREATE TABLE IF NOT EXISTS changes(a)",
    ],
)
def test_the_functions_that_are_called(sql):
    expected = (sqlite3.SQLITE_FUNCTION, None, "changes") in authorized(sql)
    assert ("changes" in called_functions(tokens(sql))) == expected


@pytest.mark.parametrize(
    "sql",
    [
        *("BEGIN", "BEGIN /* IMMEDIATE */", "BEGIN TRANSACTION immediate", "begin exclusive", "BEGIN IMMEDIATE"),
        *("SAVEPOINT exclusive", "SELECT * FROM t", "DELETE FROM t", "WITH x AS (SELECT 1) UPDATE t SET a = 1"),
        *("CREATE TABLE temperatures(a)", "CREATE TEMP TABLE n(a)", "PRAGMA user_version=1", "PRAGMA cache_size=9"),
    ],
)
def test_the_write_lock(sql, tmp_path):
    path = tmp_path / "db"
    with (
        closing(sqlite3.connect(path, isolation_level=None)) as ours,
        closing(sqlite3.connect(path, timeout=0)) as other,
    ):
        ours.executescript("PRAGMA journal_mode=WAL; PRAGMA synchronous=OFF; CREATE TABLE t (a)")
        statement = Statement(sql)
        if not statement.control:
            ours.execute("BEGIN")
        ours.execute(sql)
        try:
            other.execute("BEGIN IMMEDIATE")
            is_locked = False
        except sqlite3.OperationalError:
            is_locked = True
    assert statement.takes_write_lock == is_locked
    assert statement.writes == (is_locked and not statement.control)


def test_the_statements_of_a_script():
    trigger = "CREATE TRIGGER r AFTER INSERT ON t BEGIN SELECT 1; END"
    found = statements(f"\ufeff{trigger};; -- ;\nSELECT ';'; SELECT 1 -")
    assert [statement.sql for statement in found] == [trigger, "SELECT ';'", "SELECT 1 -"]
    assert Statement(f"\ufeff{trigger};").sql == f"\ufeff{trigger}"
