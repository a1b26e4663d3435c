"""A mistyped name in double quotes stops an UPDATE or DELETE. Texts in double quotes work as they do in SQLite."""

import sqlite3
from contextlib import closing

import pytest

from dqshell.driver import Session, connect
from tests.cli.program import within
from tests.facts import Facts

SCHEMA = """
    CREATE TABLE users (id INTEGER PRIMARY KEY, name, email, active, born, "end", "left", "a`b""c");
    CREATE TABLE roles (user_id, role);
    CREATE VIEW people AS SELECT id, name AS called FROM users;
    CREATE TRIGGER gone INSTEAD OF DELETE ON people BEGIN DELETE FROM users WHERE id = old.id; END;
    INSERT INTO users VALUES (1, 'Ada', 'ada@x', 1, '1815-12-10', '1852', 'l', 1),
        (2, 'Bob', NULL, 0, '1990-01-01', '2090', 'r', 2);
    INSERT INTO roles VALUES (1, 'admin'), (2, 'guest');"""
WHERE = "DELETE FROM users WHERE"

MISTYPED = [
    *(
        f"{WHERE} {condition}"
        for condition in (
            """"oops" <> 'ada@x'""",
            '"oops"',
            'NOT ("oops")',
            '"oops" IS NOT NULL',
            '"oops" NOTNULL',
            '"oops" = "Ada"',
            '"oops" <> name',
            '5 < "oops"',
            '"oops" NOT IN (1, 2)',
            '"oops" IN (SELECT role FROM roles)',
            'lower("oops") NOT IN (SELECT role FROM roles)',
            '"oops" NOT LIKE "a%"',
            "\"oops\" BETWEEN 'a' AND 'z'",
            "lower(\"oops\") COLLATE nocase <> x'00'",
            'CAST("oops" AS INTEGER) = 0',
            'id * "oops" = 0',
            'date("oops") IS NULL',
            'name = "Ada" OR (id > 0 AND "oops" > 0)',
            "left = 'l' AND \"oops\" > 0",
            'CASE WHEN id > 0 AND "oops" THEN id ELSE 1 END',
            "CASE \"oops\" WHEN 'a' THEN 0 ELSE id END",
            'iif("oops" > 1, id, 0)',
            'id NOT IN (SELECT "oops" FROM roles)',
            'id <> (SELECT max("oops") FROM roles)',
            'EXISTS (SELECT 1 FROM roles WHERE "oops" <> 1)',
            'NOT EXISTS (SELECT 1 FROM roles WHERE "oops" = users.id)',
            'id IN (SELECT id FROM users JOIN roles ON "oops" > 0 LEFT JOIN people USING (id))',
            'id IN (SELECT user_id FROM roles GROUP BY 1 HAVING count("oops") > 0)',
        )
    ),
    'WITH keep AS (SELECT "oops" FROM roles) DELETE FROM users WHERE id NOT IN keep',
    'UPDATE OR IGNORE users AS u SET active = 5 FROM roles WHERE user_id = u.id AND "oops" <> 1',
    'UPDATE users SET active = "oops" + 1',
    'UPDATE users SET name = (SELECT "oops" FROM roles WHERE user_id = id)',
    'DELETE FROM people WHERE "oops" <> 1',
]
MEANT = [
    *(
        f"{WHERE} {condition}"
        for condition in (
            'name = "Ada"',
            '"name" = "Ada"',
            '"Ada" = name',
            '"Ada" = "NAME" AND "ada@x" = "email"',
            '"users"."name" <> "Ada"',
            '[name] IN ("Ada", "Cy")',
            '"Ada" IN (name, email)',
            '"name" LIKE "A%" ESCAPE "!"',
            'name BETWEEN "A" AND "B"',
            '"1850" BETWEEN "born" AND "end"',
            'end < "2000"',
            'left = "l"',
            '"email" IS NULL',
            '"active"',
            '"rowid" = 1',
            '"a`b""c" + 1 = 2',
            'lower("name") = "ada"',
            'strftime("%Y", "born") = "1815"',
            'date("now", "-100 years") > born',
            'coalesce(email, "") = ""',
            'name || "!" = "Ada!"',
            'CASE name WHEN "Ada" THEN "y" ELSE "n" END = "y"',
            'CASE WHEN active AND name = "Ada" THEN "y" ELSE "n" END = "y"',
            '(name, email) = ("Ada", "ada@x")',
            '(SELECT role FROM roles WHERE user_id = id) = "admin"',
            'EXISTS (SELECT "x" FROM roles WHERE "user_id" = "id" AND role = "admin")',
            'name IN (SELECT "Ada" UNION SELECT "Cy")',
            'id IN (SELECT "user_id" AS "n" FROM roles WHERE "n" = 1)',
            'id IN (SELECT "u"."id" FROM "users" "u" LEFT JOIN "roles" ON "role" = "admin", "people" WHERE "active")',
            "name = 'Ada' /* AND \"oops\" */ AND '\"oops\" <> 1' <> ''",
        )
    ),
    'UPDATE users SET name = "Cy" WHERE "id" = 1',
    'UPDATE users SET name = CASE WHEN "active" THEN "on" ELSE "off" END',
    'UPDATE users SET name = "r" FROM (SELECT user_id, "boss" AS r FROM roles) WHERE "user_id" = "id"',
    'WITH old(n) AS (SELECT "id" FROM users WHERE born < "1900") DELETE FROM users WHERE "id" IN (SELECT "n" FROM old)',
    'DELETE FROM people WHERE "called" = "Ada"',
    'ALTER TABLE users ADD new DEFAULT 1; DELETE FROM users WHERE "new" = 1',
    'CREATE TEMP TABLE t AS SELECT 1 AS mine; DELETE FROM users WHERE id IN (SELECT "mine" FROM t); DROP TABLE t',
]


def test_a_mistyped_name_changes_nothing(shell):
    shell.run(SCHEMA)
    before = shell.run("SELECT * FROM users;")
    for sql in MISTYPED:
        shell.run(f"{sql};")
        assert shell.errors == Facts("no such column: oops", "not applied", sql[:60].rpartition(" ")[0], "'oops'"), sql
    assert shell.run("SELECT * FROM users;") == before


def test_texts_and_real_names_do_what_they_do_in_sqlite(shell):
    shell.run(SCHEMA)
    rows = "SELECT id, name FROM users"
    for sql in MEANT:
        with closing(sqlite3.connect(":memory:")) as referee:
            referee.executescript(f"{SCHEMA} {sql}")
            wanted = "".join(f"{id}|{name}\n" for id, name in referee.execute(rows))
        assert wanted != "1|Ada\n2|Bob\n", sql
        assert (shell.run(f"BEGIN; {sql}; {rows}; ROLLBACK;"), shell.errors) == (wanted, ""), sql


@pytest.mark.parametrize("option", ["--keep-going", "--transaction", "--exactly-once"])
def test_a_script_is_checked_against_the_tables_that_it_has_made(cluster, database, option):
    def run(*words, stdin=""):
        return within("-s", ",".join(cluster.addresses), database, *words, stdin=stdin)

    run("CREATE TABLE t (old); INSERT INTO t VALUES (1)")
    script = "BEGIN; DROP TABLE t; CREATE TABLE t (new); INSERT INTO t VALUES (1);"
    script += (
        "".join(f'UPDATE t SET new = 1 WHERE {n} = "new";' for n in range(5)) + 'DELETE FROM t WHERE "old" > 1;' * 5
    )
    done = run(option, "--yes", stdin=f"{script} COMMIT;")
    assert (done.code, done.stderr) == (1, Facts("no such column: old"))
    assert run("SELECT * FROM t").stdout == "1\n"


def test_a_column_that_another_client_has_just_renamed_is_noticed(shell, cluster, database):
    shell.run(f'{SCHEMA} {WHERE} "email" = 1;')
    with Session(cluster.addresses, database, create=True) as other:
        other.run("ALTER TABLE users RENAME email TO emails")
    shell.run(f'{WHERE} "email" <> 1;')
    assert shell.errors == Facts("no such column: email", "Did you mean emails")
    assert shell.run("SELECT count(*) FROM users;") == "2\n"


def test_the_library_sends_what_it_is_given(shell, cluster, database):
    shell.run(SCHEMA)
    with closing(connect(cluster.addresses, database, autocommit=True)) as connection:
        assert connection.execute(f'{WHERE} "oops" <> 1').rowcount == 2
