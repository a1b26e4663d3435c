"""What empties, overwrites or drops a table is asked about, with the number of rows."""

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from itertools import product

import pytest

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Session
from dqshell.errors import Refused
from dqshell.sandbox.local import Sandbox
from dqshell.sql import destructive
from dqshell.sql.destructive import ask_about
from dqshell.sqltext.extent import affected
from dqshell.sqltext.statement import Statement
from tests.facts import Facts
from tests.memory import console, said


@pytest.mark.parametrize(
    ("sql", "kind", "name"),
    [
        ("DELETE FROM users", "table", "users"),
        ("delete from main.users -- WHERE id = 1", "table", "users"),
        ("WITH x AS (SELECT 1 WHERE 1) DELETE FROM [my users]", "table", "my users"),
        ("UPDATE users SET name = (SELECT 'x' WHERE 1)", "table", "users"),
        ('UPDATE OR IGNORE "us""ers" SET a = 1', "table", 'us"ers'),
        ("DROP TABLE IF EXISTS users", "table", "users"),
        ("DROP VIEW main.v", "view", "v"),
        ("DELETE FROM ignore", "table", "ignore"),
        ("UPDATE fail SET a = 1", "table", "fail"),
        ("ALTER TABLE users DROP COLUMN a", "table", "users"),
        ("alter /* x */ table main.users drop [a b] -- y", "table", "users"),
        ("DELETE FROM users WHERE 1 = 1 RETURNING a", "table", "users"),
        ("UPDATE users SET a = 1 WHERE true", "table", "users"),
        ("UPDATE users SET a = o.a FROM (SELECT a FROM o WHERE a) AS o", "table", "users"),
        ("UPDATE users SET a = o.a FROM o WHERE o.id = 7 AND o.name IS NOT 'x'", "table", "users"),
        ("UPDATE users AS u SET a = users.a FROM users WHERE users.id = 7", "table", "users"),
        ("UPDATE users AS u SET a = o.a FROM o WHERE u.id = id", "table", "users"),
        ("REPLACE INTO users SELECT * FROM old", "table", "users"),
        ('REPLACE INTO users SELECT * FROM old WHERE key = "key"', "table", "users"),
        ("INSERT INTO users SELECT * FROM old WHERE true ON CONFLICT DO UPDATE SET a = 1", "table", "users"),
    ],
)
def test_what_is_affected_as_a_whole_is_seen(sql: str, kind: str, name: str) -> None:
    target = affected(Statement(sql))
    assert target is not None
    assert (target.kind, target.name) == (kind, name)


@pytest.mark.parametrize(
    "sql",
    [
        "DELETE FROM t WHERE a",
        "UPDATE t SET a = 1 where b",
        "SELECT 1",
        "INSERT INTO t SELECT 1",
        "DELETE",
        "DROP",
        "DELETE FROM t WHERE",
        "DELETE FROM t WHERE main.t.a = 1.5",
        "DELETE FROM t WHERE ? = ?",
        "DELETE FROM t WHERE =",
        "UPDATE t SET a = main.a FROM o AS main WHERE main.id = id",
        "DELETE FROM t WHERE a IN (SELECT o.a FROM o)",
        "UPDATE t SET a = o.a FROM o WHERE o.id = T.id",
        "UPDATE t AS x SET a = o.a FROM o WHERE o.id = x.id",
        "UPDATE t SET a = o.a FROM o WHERE o.key = id",
        "ALTER TABLE t ADD COLUMN [drop]",
        "ALTER TABLE t RENAME TO dropped",
        "ALTER TABLE t DROP CONSTRAINT c",
        "REPLACE INTO t VALUES (1)",
        "REPLACE INTO t SELECT * FROM old WHERE id = 1",
        "INSERT INTO t SELECT * FROM old",
        "EXPLAIN DELETE FROM t",
    ],
)
def test_what_is_limited_or_nonsense_is_none(sql: str) -> None:
    assert affected(Statement(sql)) is None


CONDITIONS = (
    *('key = "key"', '"key" == key', "key = key", "t.key = key", 'main.t.key = "T"."KEY"', "[key] = `Key`"),
    *('"key" IS key', 'key IS NOT DISTINCT FROM "key"', 'key LIKE "key"', 'key GLOB "key"', 'key >= "key"'),
    *('key IN ("key")', "key IN ('port', \"key\")", 'id = 3 OR key = "key"', '(key = "key") AND (id = id OR id = 1)'),
    *('lower(key) = LOWER("key")', 'key = "key" COLLATE NOCASE', '(key) = "key"', '(key, id) = ("key", "id")'),
    *("2 = 2", "'a' = 'a'", "id = 1 OR 1 = 1", "(1)", '1 = 1 AND key = "key"', 'key /* x */ = "key" RETURNING id'),
    # These leave rows out.
    *("key = 'key'", 'key = "port"', 'key = "value"', 'key = "key" AND id = 3', 'key != "key"', 'key <> "key"'),
    *('key IS NOT "key"', 'key NOT IN ("key")', 'NOT key = "key"', 'NOT (key = "key")', "id = id + 1", "id < id"),
    *("id = -id", "'a' = 'A'", "NULL = NULL", '"7" = 7', "1 = 1 AND id = 2", "id BETWEEN 2 AND id = id AND id = 1"),
    *('(key = "key" OR id = 1) AND id = 2', "id IN (SELECT 2 WHERE id = id)", "id IN (SELECT max(id) FROM t)"),
    *("CASE WHEN id = 9 OR id = id OR id = 8 THEN id = 1 END", "lower(key) = upper(key)", "id IN ()"),
)


@pytest.mark.parametrize("beginning", ["DELETE FROM t", "UPDATE t SET value = 0"])
def test_a_condition_limits_a_statement_if_sqlite_leaves_rows_out(beginning: str) -> None:
    with closing(sqlite3.connect(":memory:")) as referee:
        referee.execute('CREATE TABLE t(id, key, value, "7")')
        referee.execute("INSERT INTO t VALUES (1, 'key', 'a', 7), (2, 'port', 'b', 8), (3, 'size', 'c', 9)")
        referee.commit()
        for condition in CONDITIONS:
            sql = f"{beginning} WHERE {condition}"
            referee.execute(sql).fetchall()
            is_whole = referee.execute("SELECT changes()").fetchone() == (3,)
            referee.rollback()
            assert (affected(Statement(sql)) is not None) == is_whole, sql


@pytest.fixture
def session(cluster: Sandbox, database: str) -> Iterator[Session]:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE users (a)")
        session.run("CREATE TABLE empty (a)")
        session.run("INSERT INTO users VALUES (1), (2), (3)")
        yield session


def question(sql: str, session: Session, confirm: str = "on") -> str:
    """What is asked about a statement, which is answered with no; nothing if it is not asked about."""
    output = console("n\n", on_terminal=True)
    output.preferences.set("confirm", confirm)
    try:
        ask_about(Statement(sql), session, output)
    except Refused:
        return (
            said(output.environment.stderr).partition("Go on?")[0].replace("\n  ", " ").replace("\n", " ").rstrip(". ")
        )
    return ""


def test_the_question_says_how_many_rows(session: Session, monkeypatch: pytest.MonkeyPatch) -> None:
    assert question("DELETE FROM users", session) == "This empties 'users', which has 3 rows"
    assert question("UPDATE users SET a = 1", session) == Facts("changes every row", "'users'", "3 rows")
    assert question("DROP TABLE users", session) == "This drops the table 'users', which has 3 rows"
    assert question('ALTER TABLE users DROP "a"', session) == Facts("drops the column 'a'", "'users'", "3 rows")
    assert question("REPLACE INTO users SELECT * FROM empty", session) == Facts("may overwrite", "'users'", "3 rows")
    assert question("DROP INDEX i", session) == "This drops the index 'i'"
    monkeypatch.setattr(destructive, "_MAX_COUNTED_ROWS", 2)
    assert question("DELETE FROM users", session) == "This empties 'users', which has more than 2 rows"


def test_the_question_names_a_column_that_is_compared_with_itself(session: Session) -> None:
    asked = question('DELETE FROM users WHERE a = 7 OR a = "A"', session)
    assert asked == Facts("empties 'users'", "3 rows", 'a = "A"', "with itself", "single quotes")
    asked = question("UPDATE users SET a = 1 WHERE users.a = a", session)
    assert asked == Facts("changes every row", "users.a = a", "with itself")
    assert "quotes" not in asked
    assert question("DELETE FROM users WHERE 1 = 1", session) == "This empties 'users', which has 3 rows"


def test_nothing_is_asked_where_nothing_can_be_lost_or_if_it_is_switched_off(session: Session) -> None:
    for sql in ("DELETE FROM empty", "DROP TABLE empty", "DELETE FROM nowhere", "SELECT 1"):
        assert question(sql, session) == ""
    assert question("DELETE FROM users", session, confirm="off") == ""


@pytest.mark.parametrize(("in_script", "columns"), [(False, 2), (True, 1)])
def test_a_column_is_dropped_without_a_question_only_in_a_script(
    session: Session, in_script: bool, columns: int
) -> None:
    output = console("n\n", on_terminal=True)
    Interpreter(session, output, in_script=in_script).run("ALTER TABLE users ADD b; ALTER TABLE users DROP b;")
    assert ("[y/N]" in said(output.environment.stderr)) != in_script
    assert len(session.run("PRAGMA table_info(users)").fetchall()) == columns


LIBRARY = """
    CREATE TABLE books(id INTEGER PRIMARY KEY, sequel REFERENCES books ON DELETE CASCADE);
    CREATE TABLE loans(id INTEGER PRIMARY KEY, book REFERENCES BOOKS ON DELETE CASCADE,
        renews REFERENCES loans ON DELETE CASCADE);
    CREATE TABLE "late fees"(loan REFERENCES loans ON DELETE CASCADE);
    CREATE TABLE deposits(loan REFERENCES loans ON DELETE CASCADE);
    CREATE TABLE shelves(id INTEGER PRIMARY KEY, book UNIQUE REFERENCES books ON DELETE SET NULL);
    CREATE TABLE lamps(shelf REFERENCES shelves ON DELETE CASCADE ON UPDATE CASCADE);
    CREATE TABLE signs(book REFERENCES shelves(book) ON UPDATE CASCADE);
    CREATE TABLE tips(book REFERENCES books ON DELETE SET DEFAULT);
    CREATE TABLE wishes(book REFERENCES books ON DELETE CASCADE);
    INSERT INTO books VALUES (1, 1); INSERT INTO loans VALUES (1, 1, NULL), (2, NULL, 1), (3, NULL, NULL);
    INSERT INTO "late fees" VALUES (2); INSERT INTO deposits VALUES (3); INSERT INTO shelves VALUES (1, 1);
    INSERT INTO lamps VALUES (1); INSERT INTO signs VALUES (1); INSERT INTO tips VALUES (1)"""


def test_the_question_names_the_tables_that_foreign_keys_change(session: Session) -> None:
    for sql in LIBRARY.split(";"):
        session.run(sql)
    tables = session.run("SELECT name FROM sqlite_master WHERE type = 'table' AND name != 'books'").fetchall()

    def contents() -> dict[object, object]:
        return {name: session.run(f'SELECT * FROM "{name}"').fetchall() for (name,) in tables}

    before = contents()
    for setting, sql in product(["OFF", "ON"], ["DELETE FROM Books", "DROP TABLE main.books"]):
        session.run(f"PRAGMA foreign_keys={setting}")
        session.run("BEGIN")
        asked = question(sql, session)
        session.run(sql)
        changed = {name for name, rows in contents().items() if rows != before[name]}
        assert {name for name in before if repr(name) in asked} == changed
        session.run("ROLLBACK")
    assert asked.endswith("deletes rows of 'late fees' and 'loans', and changes rows of 'shelves', 'signs' and 'tips'")

    session.run("UPDATE loans SET renews = 2 WHERE id = 1")  # a circle
    assert "'late fees'" in question("DELETE FROM books", session)
    assert "loans" not in question("UPDATE books SET sequel = NULL", session)
    session.run("CREATE TEMP TABLE books AS SELECT 1")
    assert question("DELETE FROM books", session) == "This empties 'books', which has 1 row"


@pytest.mark.parametrize("confirm", ["on", "off"])
def test_a_cascade_is_told_once(cluster: Sandbox, database: str, confirm: str) -> None:
    output = console("y\n", on_terminal=True)
    output.preferences.set("confirm", confirm)
    with Session(cluster.addresses, database, listener=output, create=True) as session:
        Interpreter(session, output, in_script=False).run(f"{LIBRARY}; DROP TABLE books;")
    assert said(output.environment.stderr).count("loans") == 1


def test_a_database_is_deleted_only_after_a_question_that_names_it(session: Session) -> None:
    sql = "PRAGMA delete_database"
    for answer, is_meant in (("n\n", False), ("y\n", True)):
        statement = Statement(sql)
        output = console(answer, on_terminal=True)
        if is_meant:
            ask_about(statement, session, output)
        else:
            with pytest.raises(Refused):
                ask_about(statement, session, output)
        assert f"This deletes the database {session.database!r}" in said(output.environment.stderr)
    with pytest.raises(Refused, match=f"not done without confirmation.*{session.database!r}"):
        ask_about(Statement(sql), session, console())
    session.run("BEGIN")
    statement = Statement(sql)
    ask_about(statement, session, console())
    with pytest.raises(Refused, match="inside a transaction"):
        session.run(statement)
