"""dqlite creates whatever database is named: that happens neither by mistake nor in silence."""

import os
import sqlite3
from contextlib import closing
from itertools import count
from pathlib import Path

import pytest

from dqshell.cluster.planning.known_databases import has_database
from dqshell.cluster.status.cluster_probe import probe_nodes
from dqshell.driver import Connection, Listener, Session
from dqshell.driver.quirks.refusals import SEVERAL_DATABASES
from dqshell.driver.quirks.releases import MIXES_DATABASES, identify
from dqshell.driver.routing.cluster_cache import Databases
from dqshell.driver.routing.member_releases import USE_ONLY_ONE
from dqshell.errors import NotApplied, ProgrammingError, TransactionLost
from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox
from tests.cli import program
from tests.cli.program import Finished
from tests.conftest import server_version
from tests.driver.nodes import leader_of, transfer
from tests.facts import Facts
from tests.on_path import with_dqshell
from tests.screen import Screen

_names = count(1)


def within(*arguments: str, stdin: str = "", **variables: str) -> Finished:
    """A run for which nothing is settled beforehand."""
    return program.within(*arguments, stdin=stdin, **{"DQSHELL_CREATE": "", **variables})


def creating(*arguments: str, stdin: str = "") -> Finished:
    """A run that is meant to create a database. Where a second one may crash the nodes, that needs --yes."""
    consent = ["--yes"] if (1, 12) <= server_version() < (1, 18, 2) else []
    return within(*consent, *arguments, stdin=stdin)


@pytest.fixture
def new() -> str:
    """The name of a database in which nothing was ever created."""
    return f"libary{next(_names)}"


@pytest.fixture
def warning(cluster: Sandbox) -> str:
    """What is said before the first notice about a database that is created, if the server is one of some."""
    with Connection.connect(cluster.addresses[0]) as connection:
        warns = identify(connection).may(MIXES_DATABASES)
    return f"notice: {SEVERAL_DATABASES}. {USE_ONLY_ONE}\n" if warns else ""


@pytest.mark.slow
def test_a_script_that_creates_a_database_is_told_so_once(servers: str, new: str, warning: str) -> None:
    done = creating("-s", servers, new, stdin="CREATE TABLE t (a);\nCREATE TABLE u (a); INSERT INTO u VALUES (7);")
    assert (done.code, done.stderr) == (0, f"{warning}notice: the database '{new}' is new\n")
    done = within("-s", servers, new, "CREATE TABLE IF NOT EXISTS t (a)", "SELECT a FROM u")
    assert (done.code, done.stdout, done.stderr) == (0, "7\n", "")


@pytest.mark.slow
def test_a_transaction_that_creates_a_database_is_none_the_worse_for_it(servers: str, new: str, warning: str) -> None:
    done = creating("-s", servers, new, stdin="BEGIN; CREATE TABLE t (a); INSERT INTO t VALUES (1); COMMIT;")
    assert (done.code, done.stderr) == (0, f"{warning}notice: the database '{new}' is new\n")
    assert within("-s", servers, new, "SELECT a FROM t").stdout == "1\n"


def is_there(cluster: Sandbox, database: str) -> bool:
    """Whether any node has the database, though nothing may be in it. DUMP does not open it."""
    return has_database(database, probe_nodes(cluster.addresses), cluster.network)


@pytest.mark.parametrize(
    "words",
    [
        ["SELECT 1"],
        ["--readonly", "SELECT 1"],
        ["--transaction", "SELECT 1"],
        ["--exactly-once", "SELECT 1"],
        ["PRAGMA foreign_keys = ON; SELECT 1"],
        ["BEGIN; SELECT 1; COMMIT"],
        ["EXPLAIN SELECT 1"],
        ["PRAGMA user_version"],
        ["INSERT INTO t VALUES (1)"],
        ["DROP TABLE IF EXISTS t; DELETE FROM t"],
        ["of members"],
        ["CREATE TABEL t (a)"],
        ["CREATE TABLE t (a", "b)"],
        ["CREATE INDEX i ON t (a)"],
        ["CREATE VIRTUAL TABLE t USING fst5 (a)"],
        ["CREATE TABLE t AS SELECT json('{')"],
        ["CREATE TEMP TABLE t (a)"],
        ["INSERT INTO t VALUES (1); CREATE TABLE t (a)"],
        ["--transaction", "CREATE TABEL t (a)"],
        ["--exactly-once", "CREATE TABEL t (a)"],
        ["ANALYZE"],
        ["PRAGMA user_version = 3"],
        [".tables"],
        [".schema"],
        [".dump"],
    ],
    ids=" ".join,
)
def test_looking_into_a_database_that_does_not_exist_is_an_error_and_creates_nothing(
    words: list[str], cluster: Sandbox, servers: str, new: str
) -> None:
    done = within("-s", servers, new, *words)
    assert (done.code, done.stdout) == (ExitCode.FAILED, "")
    assert done.first.startswith(f"error: there is no database '{new}'")
    assert not is_there(cluster, new)


@pytest.mark.parametrize(
    "words",
    [
        ["--param", "a=1.5", "-H", "SELECT :a, x'00' IS NULL, count(*) FROM sqlite_schema"],
        ["PRAGMA user_version; PRAGMA journal_mode; PRAGMA foreign_keys; PRAGMA foreign_keys=OFF; PRAGMA foreign_keys"],
        ["--transaction", "SELECT 1"],
        ["--exactly-once", "SELECT * FROM t"],
        ["DROP TABLE IF EXISTS t; DELETE FROM t WHERE 0"],
        ["SELCT 1"],
        [".tables", ".schema"],
    ],
    ids=" ".join,
)
def test_with_the_setting_a_missing_database_answers_as_an_empty_one(words, cluster, servers, new, database) -> None:
    within("-s", servers, database, "CREATE TABLE t (a); DROP TABLE t", DQSHELL_CREATE="true")
    missing, empty = (within("-s", servers, name, *words, DQSHELL_CREATE="true") for name in (new, database))
    assert (missing.code, missing.stdout) == (empty.code, empty.stdout)
    assert missing.first == empty.first or not empty.code
    assert not is_there(cluster, new)


def test_a_read_only_script_creates_no_database_for_a_later_create(cluster: Sandbox, servers: str, new: str) -> None:
    done = within("-s", servers, "--readonly", new, stdin="SELECT 1;\nCREATE TABLE t (a);\n")
    assert not is_there(cluster, new)
    assert (done.code, done.stderr) == (ExitCode.FAILED, Facts("there is no database", new))


@pytest.mark.parametrize(
    "words", [["import", "NEW", "FILE", "--table", "t"], ["--transaction", "NEW", ".import FILE t"]]
)
@pytest.mark.parametrize("content", [None, b"", b"a,b\n\xff\xfe\x00,1\n"])
def test_an_import_that_fails_creates_nothing(
    words: list[str], content: bytes | None, cluster: Sandbox, servers: str, new: str, tmp_path: Path
) -> None:
    file = tmp_path / "t.csv"
    if content is not None:
        file.write_bytes(content)
    creating("-s", servers, *[word.replace("NEW", new).replace("FILE", str(file)) for word in words])
    assert not is_there(cluster, new) or content


@pytest.mark.parametrize(
    "script",
    [
        "CREATE TEMP TABLE s (a); INSERT INTO s VALUES (:a); CREATE TABLE t AS SELECT * FROM s;",
        "CREATE TABLE t AS WITH c (a) AS (SELECT 7 UNION ALL SELECT a FROM c LIMIT 300000) SELECT min(a) FROM c",
        ";; /* a comment */; CREATE TABLE t (a); INSERT INTO t VALUES (7)",
        "SAVEPOINT s; CREATE VIEW t AS SELECT 7; RELEASE s",
    ],
)
def test_whatever_sqlite_accepts_creates_the_database(script: str, servers: str, new: str) -> None:
    done = creating("-s", servers, "--param", "a=7", new, script)
    assert done.code == 0, done.stderr
    assert within("-s", servers, new, "SELECT * FROM t").stdout == "7\n"


def test_the_way_is_named_for_sql_that_only_the_server_may_know(servers: str, new: str) -> None:
    sql = "CREATE TABLE t (a CHECK (newer(a)))"
    assert within("-s", servers, new, sql).stderr == Facts("there is no database", "newer", "DQSHELL_CREATE=true")
    assert within("-s", servers, new, sql, DQSHELL_CREATE="true").first == Facts("no such function: newer (code 1)")


def test_the_databases_that_are_known_are_named(servers: str, new: str) -> None:
    creating("-s", servers, new, "CREATE TABLE t (a)")
    done = within("-s", servers, new.replace("libary", "library"), "SELECT 1")
    assert f"hint: Did you mean '{new}'? Databases known here: " in done.stderr
    done = within("-s", servers, f"{new}x", "SELECT 1", DQSHELL_DATABASE="archive")
    assert "archive" in done.stderr


def test_commands_that_look_create_nothing_either(cluster: Sandbox, servers: str, new: str) -> None:
    for arguments in (["sessions", new], ["export", new, "t"]):
        assert within("-s", servers, *arguments).code == ExitCode.FAILED
    assert not is_there(cluster, new)


@pytest.mark.slow
def test_a_new_database_is_never_taken_for_another(servers: str, new: str) -> None:
    """Servers before 1.15.0 would write into the one whose name begins alike."""
    assert creating("-s", servers, f"{new}-orders", "CREATE TABLE t (a); INSERT INTO t VALUES (1)").code == 0
    done = creating("-s", servers, new, "CREATE TABLE u (a)")
    if done.code:
        assert (done.code, f" with '{new}-orders'" in done.stderr) == (ExitCode.REFUSED, True)
    assert within("-s", servers, f"{new}-orders", ".tables").stdout.split() == ["t"]


def test_a_script_that_clears_away_and_begins_anew_creates_the_database(servers: str, new: str) -> None:
    script = (
        "PRAGMA foreign_keys = ON; DROP TABLE IF EXISTS t; BEGIN; SAVEPOINT a; CREATE TABLE t (a PRIMARY KEY); "
        "RELEASE a; INSERT INTO t VALUES (7); COMMIT; SELECT a FROM t; PRAGMA foreign_keys;"
    )
    done = creating("-s", servers, new, stdin=script)
    assert (done.code, done.stdout) == (0, "7\n1\n")


def test_a_script_may_look_before_it_creates(servers: str, new: str) -> None:
    script = "SELECT 'creating';\nSELECT count(*) FROM sqlite_schema; CREATE TABLE t (a);\n"
    done = creating("-s", servers, new, stdin=script)
    assert (done.code, done.stdout) == (0, "creating\n0\n")


@pytest.mark.parametrize("words", [["import", "NEW", "FILE", "--table", "t"], ["NEW", ".import --csv FILE t"]])
def test_an_import_creates_the_database(words: list[str], servers: str, new: str, tmp_path: Path) -> None:
    file = tmp_path / "t.csv"
    file.write_text("a,b\n1,2\n")
    done = creating("-s", servers, *[word.replace("NEW", new).replace("FILE", str(file)) for word in words])
    assert (done.code, f"notice: the database '{new}' is new\n" in done.stderr) == (0, True)


def test_a_database_that_somebody_creates_meanwhile_is_found(cluster: Sandbox, new: str, tmp_path: Path) -> None:
    with Session(cluster.addresses, new, databases=Databases(str(tmp_path / "known"))) as session:
        with pytest.raises(ProgrammingError, match="there is no database"):
            session.run("SELECT 1")
        session.run("BEGIN")
        with Session(cluster.addresses, new, create=True) as another:
            another.run("CREATE TABLE t (a)")
        assert session.run("SELECT count(*) FROM t").fetchall() == [(0,)]
        session.run("INSERT INTO t VALUES (1)")
        session.run("ROLLBACK")
        assert session.run("SELECT count(*) FROM t").fetchall() == [(0,)]


class Agreeing(Listener):
    def creates_at_risk(self, database: str, risk: str) -> None:
        pass


def test_a_transaction_is_lost_with_the_connection_on_which_it_was_to_begin(
    cluster: Sandbox, new: str, tmp_path: Path
) -> None:
    known = Databases(str(tmp_path / "known"))
    with Session(cluster.addresses, new, databases=known, listener=Agreeing()) as session:
        session.run("BEGIN")
        leader = leader_of(cluster)
        transfer(cluster, leader, leader % 3 + 1)
        with pytest.raises(NotApplied):
            session.run("CREATE TABLE t (a)")
        with pytest.raises(TransactionLost):
            session.run("INSERT INTO t VALUES (1)")
        session.run("ROLLBACK")


def test_a_transaction_that_begins_before_its_database_is_rolled_back(servers: str, new: str) -> None:
    assert creating("-s", servers, new, stdin="BEGIN; CREATE TABLE t (a); ROLLBACK; CREATE TABLE u (a);").code == 0
    assert within("-s", servers, new, ".tables").stdout.strip() == "u"


@pytest.mark.slow
def test_a_table_that_is_missing_in_an_empty_database_is_explained(cluster: Sandbox, servers: str, new: str) -> None:
    with Session(cluster.addresses, new, create=True) as session:
        session.run("PRAGMA user_version = 1")  # recent servers cannot tell a database without any write from none
    assert is_there(cluster, new)
    done = within("-s", servers, new, "SELECT * FROM books")
    assert done.code == ExitCode.FAILED
    assert done.stderr.splitlines() == [
        "error: no such table: books (code 1)",
        Facts("hint: Nothing", f"'{new}'"),
    ]
    done = within("-s", servers, new, ".tables")
    assert (done.stdout, done.stderr) == ("", Facts("notice: Nothing", f"'{new}'"))
    creating("-s", servers, new, "CREATE TABLE t (a); DROP TABLE t")
    assert "hint" not in within("-s", servers, new, "SELECT * FROM books").stderr


@pytest.mark.slow
def test_no_create_runs_nothing_in_a_database_that_does_not_exist(servers: str, new: str) -> None:
    for sql in ("CREATE TABLE t (a)", "SELECT 1", "INSERT INTO t VALUES (1)", "BEGIN"):
        done = within("-s", servers, "--no-create", new, sql)
        assert done.code == ExitCode.REFUSED
        outcome = "" if sql == "SELECT 1" else "; not applied"
        assert done.first == f"error: there is no database '{new}'{outcome}"
    creating("-s", servers, new, "CREATE TABLE t (a)")
    done = within("-s", servers, "--no-create", new, "CREATE TABLE u (a)", "SELECT count(*) FROM u")
    assert (done.code, done.stdout, done.stderr) == (0, "0\n", "")


def test_a_database_survives_that_its_last_table_is_dropped(servers: str, new: str) -> None:
    creating("-s", servers, new, "CREATE TABLE t (a); DROP TABLE t")
    assert within("-s", servers, "--no-create", new, "SELECT 1").stdout == "1\n"


def test_the_configuration_may_settle_it_for_a_cluster(servers: str, new: str, tmp_path: Path) -> None:
    config = tmp_path / "config.toml"
    config.write_text(
        f"[clusters.prod]\nservers = '{servers}'\ndatabase = 'library'\ncreate = false\n"
        f"[clusters.test]\nservers = '{servers}'\ncreate = true\n"
    )
    done = within("-C", "prod", new, "CREATE TABLE t (a)", DQSHELL_CONFIG=str(config))
    assert done.code == ExitCode.REFUSED
    assert done.stderr == Facts("there is no database", f"'{new}'", "usual database is 'library'")
    done = within("-C", "test", new, "CREATE TABLE t (a)", DQSHELL_CONFIG=str(config))
    assert (done.code, done.stderr) == (0, "")


def test_a_variable_may_settle_it_for_a_script(servers: str, new: str) -> None:
    done = within("-s", servers, new, "CREATE TABLE t (a)", DQSHELL_CREATE="false")
    assert done.code == ExitCode.REFUSED
    done = within("-s", servers, new, "CREATE TABLE t (a)", DQSHELL_CREATE="true")
    assert (done.code, done.stderr) == (0, "")
    done = within("-s", servers, new, "SELECT 1", DQSHELL_CREATE="perhaps")
    assert (done.code, done.first) == (2, "error: DQSHELL_CREATE: expected true or false, not 'perhaps'")


@pytest.mark.slow
@pytest.mark.parametrize(("answer", "tables"), [("y", 1), ("n", 0), ("", 0)])
def test_at_a_terminal_it_is_asked(answer: str, tables: int, servers: str, new: str, tmp_path: Path) -> None:
    variables = with_dqshell(tmp_path, PS1="$ ", DQSHELL_SERVERS=servers, DQSHELL_CREATE="")
    with Screen(["bash", "--norc", "--noprofile", "--noediting"], variables, tmp_path) as screen:
        screen.type(f"dqshell {new} 'CREATE TABLE t (a)'\r")
        screen.wait_for(lambda: screen.before_cursor.endswith("[y/N] "), "the question")
        assert f"This creates the database '{new}', which does not exist. Go on? [y/N]" in screen.lines[-1]
        screen.type(f"{answer}\r")
        screen.wait_for(lambda: screen.before_cursor == "$ ", "the end")
        assert any(line.startswith("error: the statement was not run; not applied") for line in screen.lines) == (
            tables == 0
        )
    assert within("-s", servers, new, "SELECT count(*) FROM sqlite_schema").stdout == ("1\n" if tables else "")


@pytest.mark.slow
def test_a_prompt_needs_no_database(cluster: Sandbox, servers: str, new: str, tmp_path: Path) -> None:
    variables = with_dqshell(tmp_path, PS1="$ ", DQSHELL_CREATE="", XDG_STATE_HOME=os.environ["XDG_STATE_HOME"])
    assert creating("-s", servers, new, "CREATE TABLE books (a)").code == 0
    with Screen(["dqshell", "-s", cluster.addresses[0]], variables, tmp_path) as screen:
        screen.wait_for(lambda: screen.before_cursor.endswith("> "), "the prompt")
        assert new in "".join(screen.lines), "it is known here"
        for typed, shown in (
            ("SELECT 1;", "error: no database was chosen"),
            ("BEGIN;", "error: no database was chosen"),
            (".leader", cluster.addresses[leader_of(cluster) - 1]),
            (f".use {new}", f"{new}@"),
            (".tables", "books"),
        ):
            before = sum(line.startswith(shown) for line in screen.lines)
            screen.type(f"{typed}\r")
            screen.wait_for(lambda: sum(line.startswith(shown) for line in screen.lines) > before, shown)  # noqa: B023
    assert within("-s", servers, "-e", "SELECT 1").code == ExitCode.USAGE, "a script names its database"


@pytest.fixture
def file(tmp_path: Path) -> str:
    """An SQLite file, beside rows.csv."""
    (tmp_path / "rows.csv").write_text("a\n1\n")
    with closing(sqlite3.connect(tmp_path / "file.db")) as connection:
        connection.executescript("CREATE TABLE t (a); INSERT INTO t VALUES (1)")
    return str(tmp_path / "file.db")


@pytest.mark.slow
@pytest.mark.parametrize(
    "words",
    [
        "restore FILE NEW",
        "restore --yes --exactly-once FILE NEW",
        "NEW|.restore FILE",
        "import NEW CSV --table t -H",
        "NEW|.import --csv CSV t",
    ],
)
def test_every_command_that_creates_a_database_gives_the_warning_once(
    words: str, servers: str, new: str, warning: str, file: str
) -> None:
    words = words.replace("NEW", new).replace("FILE", file).replace("CSV", file.replace("file.db", "rows.csv"))
    done = creating("-s", servers, *words.split("|" if "|" in words else " "))
    assert (done.code, done.stderr.count(SEVERAL_DATABASES)) == (0, bool(warning)), done
    assert within("-s", servers, new, "SELECT a FROM t").stdout == "1\n"


@pytest.mark.parametrize(
    "words",
    [
        "restore --dry-run FILE NEW",
        "health --write NEW",
        "backup NEW FILE.new",
        "dump --leader NEW -o FILE.new",
        "compare NEW",
        "diff NEW NEW",
        "diff NEW NEW --schema",
        "size NEW",
        "export NEW t",
        "sessions NEW",
        "kube top --database NEW",
    ],
)
def test_other_commands_open_no_second_database_where_that_does_harm(
    words: str, cluster: Sandbox, servers: str, new: str, warning: str, file: str
) -> None:
    if not warning:
        pytest.skip("for servers that cannot have several databases")
    done = within("-s", servers, *words.replace("NEW", new).replace("FILE", file).split())
    assert not is_there(cluster, new), done
    assert (done.code == 0, SEVERAL_DATABASES in done.stderr) == ("restore" in words,) * 2, done


def test_restore_warns_also_of_the_name_of_an_application(fresh_cluster, warning: str, file: str) -> None:
    done = creating("-s", fresh_cluster(1).addresses[0], "restore", file, "k8s")
    assert (done.code, done.stderr.count(SEVERAL_DATABASES)) == (0, bool(warning)), done
