"""`.dump` writes what sqlite3's writes, and the same content comes out of it."""

import sqlite3
import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.facts import Facts
from tests.memory import Shell, console
from tests.render.oracle import needs_sqlite3, with_all_digits

SCHEMA = r"""
CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT NOT NULL DEFAULT 'x', height REAL, photo BLOB,
    initial TEXT GENERATED ALWAYS AS (substr(name, 1, 1)) VIRTUAL, CHECK (length(name) < 5000)) -- the people
;
CREATE TABLE "select" ("from", 'an "odd" name', [a b]);
CREATE TABLE 'quoted'(a);
CREATE TABLE log (n INTEGER PRIMARY KEY AUTOINCREMENT, what);
CREATE TABLE pairs (a, b, PRIMARY KEY (a, b)) WITHOUT ROWID;
CREATE TABLE times (at DATETIME, day DATE, stamp TIMESTAMP, flag BOOLEAN, "rowid");
CREATE TABLE plain (a, b);
CREATE TABLE empty (a);
CREATE INDEX by_name ON people (name) WHERE height > 1;
CREATE UNIQUE INDEX pairs_b ON pairs (b); -- an index
CREATE VIEW tall AS SELECT name FROM people WHERE height > 1.9 /* tall */;
CREATE TRIGGER remember AFTER INSERT ON people BEGIN INSERT INTO log (what) VALUES (new.name || '; --'); END;
CREATE VIRTUAL TABLE words USING fts5(word);
INSERT INTO people (id, name, height, photo) VALUES (1, 'Ada', 1.65, NULL), (2, 'O''Neill', 1e300, x'00ff27');
INSERT INTO people (id, name, height, photo) VALUES (-5, '', -0.0, x''), (7, char(13, 10), 9e999, NULL);
INSERT INTO people (id, name, height) VALUES (9223372036854775807, 'two' || char(10) || 'lines \n', 3.0);
INSERT INTO "select" VALUES (1, 'zażółć 😀', 0.1), (NULL, -9e999, 1e-5);
INSERT INTO plain (rowid, a, b) VALUES (10, 'ten', 1), (7, 'seven', 2);
INSERT INTO pairs VALUES (-9223372036854775808, x'0a'), ('a', 0.30000000000000004);
INSERT INTO times VALUES (NULL, NULL, NULL, NULL, NULL), ('2024-01-01 10:00', '', 1704103200, 5, 'r');
INSERT INTO times VALUES (1.5, x'00', 2.5, 'yes', 0);
INSERT INTO words VALUES ('a word'), ('another');
ANALYZE;
UPDATE sqlite_stat1 AS s SET rowid = 100 + ( -- each version of SQLite has its own order
    SELECT count(*) FROM sqlite_stat1 WHERE (tbl, coalesce(idx, '')) < (s.tbl, coalesce(s.idx, '')));
"""

OPTIONS = [
    "",
    "--data-only",
    "--newlines",
    "--nosys",
    "--preserve-rowids",
    "--preserve-rowids --data-only times plain pairs log people",
    "people",
    "PEO%",
    "words",
    "tall",
    "nobody",
    "pairs plain",
    "by\\_name",
]


@pytest.fixture(scope="module")
def original(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("dump") / "original.db"
    with sqlite3.connect(path) as database:
        database.executescript(SCHEMA)
        database.execute("DROP TABLE IF EXISTS sqlite_stat4")  # conda's SQLite makes it, but not that of the nodes
    database.close()
    return path


@pytest.fixture(scope="module")
def filled(cluster: Sandbox) -> Iterator[Shell]:
    """A shell on a database that was made as the original was, with values that other sessions refuse to write."""
    output = console()
    with Session(cluster.addresses, "dump-test", listener=output, create=True, unsafe=True) as session:
        shell = Shell(Interpreter(session, output))
        shell.run(SCHEMA)
        assert shell.errors == ""
        yield shell


def dumped_by_sqlite3(path: Path, options: str) -> bytes:
    return subprocess.run(["sqlite3", str(path), f".dump {options}"], capture_output=True, check=True).stdout


def bytes_of(text: str) -> bytes:
    return text.encode("utf-8", "surrogateescape")


@needs_sqlite3
@pytest.mark.parametrize("options", OPTIONS)
def test_it_is_what_sqlite3_writes(options: str, filled: Shell, original: Path) -> None:
    theirs = with_all_digits(dumped_by_sqlite3(original, options))
    if options == "--data-only":  # sqlite3 drops the rowids of a full-text index, and adds its shadow tables
        others = [line for line in theirs.splitlines(keepends=True) if not line.startswith(b"INSERT INTO words")]
        words = b"INSERT INTO words(rowid,word) VALUES(%d,'%s');\n"
        theirs = b"".join([*others, words % (1, b"a word"), words % (2, b"another")])
    assert bytes_of(filled.run(f".dump {options}\n")) == theirs
    assert "error" not in filled.errors


def test_it_comes_back_in_sqlite3_and_in_dqlite(
    filled: Shell, original: Path, cluster: Sandbox, database: str, tmp_path: Path
) -> None:
    dump = filled.run(".dump\n")
    copy = tmp_path / "copy.db"
    subprocess.run(["sqlite3", "-bail", str(copy)], input=bytes_of(dump), check=True)
    with Session(cluster.addresses, database, create=True, unsafe=True) as session:
        shell = Shell(Interpreter(session, console()))
        shell.run(bytes_of(dump))
        assert shell.errors == ""
        again = shell.run(".dump\n")
    assert dumped_by_sqlite3(copy, "") == dumped_by_sqlite3(original, "")
    assert again == dump


def test_it_is_one_moment_whoever_writes_meanwhile(filled: Shell, cluster: Sandbox) -> None:
    with Session(cluster.addresses, "dump-test") as other:
        session = filled.interpreter.session
        session.run("BEGIN")
        before = filled.run(".dump people\n")
        other.run("INSERT INTO people (id) VALUES (77)")
        try:
            assert filled.run(".dump people\n") == before
            assert session.transaction.is_open, "a transaction of others was ended"
            session.run("ROLLBACK")
            assert "VALUES(77,'x'" in filled.run(".dump people\n")
        finally:
            other.run("DELETE FROM people WHERE id = 77")
            other.run("DELETE FROM log WHERE what = 'x; --'")
            other.run("UPDATE sqlite_sequence SET seq = seq - 1")
    assert not session.transaction.is_open


MANY_TABLES = 40
SMALL_TABLE = """CREATE TABLE t{0} (name TEXT, price REAL, ok BOOLEAN, at DATETIME, twice AS (price * 2));
    INSERT INTO t{0} (rowid, name, price, ok, at) VALUES (3, 'a', 2, 1, '2024-01-31'), (9, NULL, 0.5, NULL, NULL);"""


@pytest.mark.parametrize("options", ["", "--preserve-rowids"])
@pytest.mark.parametrize("small_bytes", [1 << 30, 1 << 16], ids=["small", "measured"])
def test_many_tables_take_few_requests_and_come_back(
    shell: Shell, options: str, small_bytes: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("dqshell.tools.import_export.consistent_read.ALWAYS_SMALL_BYTES", small_bytes)
    wide = ", ".join(f"c{number} DATE DEFAULT ('a' || char(0))" for number in range(600))
    script = f"""BEGIN; {"".join(map(SMALL_TABLE.format, range(MANY_TABLES)))}
        UPDATE t7 SET name = 'a' || char(0) || 'b', at = char(0) WHERE ok;
        CREATE TABLE wide (plain DATE, {wide}); INSERT INTO wide (plain) VALUES (NULL); COMMIT;"""
    shell.run(script)
    connection = shell.interpreter.session._state.link.connection
    before = connection.requests
    dump = shell.run(f".dump {options}\n")
    assert (shell.errors, connection.closed) == ("", False)
    assert connection.requests - before <= 3 * MANY_TABLES

    def content(sql: str) -> list[object]:
        with closing(sqlite3.connect(":memory:")) as referee:
            referee.executescript(sql)
            columns = "rowid, *" if options else "*"
            names = [name for (name,) in referee.execute("SELECT name FROM sqlite_schema")]
            return [(name, repr(referee.execute(f"SELECT {columns} FROM {name}").fetchall())) for name in names]

    assert content(dump) == content(script)


def test_a_text_that_is_not_utf_8_comes_back(shell: Shell) -> None:
    shell.run("CREATE TABLE t (a); INSERT INTO t VALUES (CAST(x'41e9' AS TEXT)), ('é');")
    dump = shell.run(".dump\n")
    assert "INSERT INTO t VALUES(CAST(X'41e9' AS TEXT));\nINSERT INTO t VALUES('é');\n" in dump
    shell.run(f"DROP TABLE t;\n{dump}")
    assert shell.run("SELECT typeof(a), hex(a) FROM t;") == "text|41E9\ntext|C3A9\n"


def test_a_text_with_a_nul_comes_back(shell: Shell) -> None:
    shell.run("CREATE TABLE t (a, b TEXT);")
    shell.run(
        "INSERT INTO t VALUES (x'0061', 'it''s' || char(0, 10)), (char(0), 'plain'), (NULL, 'a' || char(0, 0, 98));"
    )
    query = "SELECT quote(a), typeof(a), typeof(b), hex(b) FROM t;"
    before = shell.run(query)
    dump = shell.run(".dump\n")
    assert "INSERT INTO t VALUES(NULL,'a'||char(0)||''||char(0)||'b');\n" in dump
    shell.run(f"DROP TABLE t;\n{dump}")
    assert shell.run(query) == before


def test_many_nuls_make_no_expression_that_is_too_deep(shell: Shell) -> None:
    shell.run("CREATE TABLE t (a, b);")
    shell.run("INSERT INTO t VALUES (5, 'é' || CAST(zeroblob(1100) AS TEXT) || char(10));")
    dump = shell.run(".dump\n")
    shell.run(f"DROP TABLE t;\n{dump}")
    assert shell.run("SELECT a, typeof(b), hex(b) FROM t;") == f"5|text|C3A9{'00' * 1100}0A\n"
    assert shell.errors == ""


def test_columns_with_long_names_come_back_too(shell: Shell) -> None:
    names = [f"a_rather_long_name_of_a_column_{number}" for number in range(150)]
    shell.run(f"CREATE TABLE t ({','.join(names)}); INSERT INTO t ({names[0]}) VALUES (5);")
    assert "INSERT INTO t VALUES(5,NULL," in shell.run(".dump\n")
    assert shell.run("SELECT * FROM t;") == "5" + "|" * 149 + "\n"


def test_a_dump_that_fails_ends_with_a_rollback(shell: Shell) -> None:
    shell.run("CREATE TABLE t (a);\nINSERT INTO t VALUES (1);\n")
    shell.run("CREATE TABLE u (a, b AS (abs(a)));\nINSERT INTO u VALUES (1);\n")
    assert shell.run("CREATE VIEW v AS SELECT * FROM t;\nDROP TABLE t;\n.dump\n").endswith("COMMIT;\n")
    shell.interpreter.session.limits.statement = 1e-9
    assert not shell.run(".dump u\n").endswith("COMMIT;\n")
    assert "no answer within" in shell.errors


def test_tokens_of_transactions_are_left_out_as_in_a_restore(shell: Shell) -> None:
    shell.interpreter.session.exactly_once = True
    dump = shell.run("CREATE TABLE t (a);\nINSERT INTO t VALUES (1);\n.dump\n")
    assert "INSERT INTO t VALUES(1)" in dump
    assert "dqshell_sessions" not in dump
    assert "INSERT INTO dqshell_sessions" in shell.run(".dump dqshell_sessions\n")
    assert shell.errors == ""


def test_a_mistyped_name_does_not_pass_for_a_backup(filled: Shell, cluster: Sandbox, database: str) -> None:
    filled.run(".dump pairs pears\n")
    assert filled.errors.splitlines() == [Facts("notice: nothing matches 'pears'")]
    missing = f"{database}-missing"
    with Session(cluster.addresses, missing) as session:
        nowhere = Shell(Interpreter(session, console()))
        assert nowhere.run(".dump\n") == ""
        assert nowhere.errors.startswith(f"error: line 1: there is no database '{missing}'\n")
        assert nowhere.interpreter.exit_code == 1


def test_an_option_that_it_does_not_have_is_an_error(shell: Shell) -> None:
    shell.run(".dump --other\n")
    assert shell.errors.startswith("error: line 1: .dump has no option --other\nhint: Options: --data-only, ")


def test_nothing_in_a_dump_steers_a_terminal(cluster: Sandbox, database: str) -> None:
    output = console(on_terminal=True)
    with Session(cluster.addresses, database, listener=output, create=True) as session:
        shell = Shell(Interpreter(session, output))
        shell.run('CREATE TABLE "a\x1b[31m\x9b" (a);\nINSERT INTO "a\x1b[31m\x9b" VALUES (char(13, 10, 27));\n')
        lines = shell.run(".dump\n").splitlines()
    assert lines[2:4] == [
        r'CREATE TABLE IF NOT EXISTS "a\x1b[31m\x9b" (a);',
        r"""INSERT INTO "a\x1b[31m\x9b" VALUES(replace(replace('\r\n\x1b','\r',char(13)),'\n',char(10)));""",
    ]


def test_an_open_comment_in_the_schema_swallows_nothing(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        for sql in ("CREATE TABLE t (a)", "CREATE INDEX i ON t (a) /* open", "CREATE VIEW v AS SELECT 1"):
            session.run(sql)
        dump = Shell(Interpreter(session, console())).run(".dump\n")
    with closing(sqlite3.connect(":memory:")) as copy:
        copy.executescript(dump)
        assert copy.execute("SELECT name FROM sqlite_master").fetchall() == [("t",), ("i",), ("v",)]
