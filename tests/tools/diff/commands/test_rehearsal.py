"""A script with --dry-run does on the copy what it then does on real nodes, and nothing else."""

import os
import re
import signal
import subprocess
from pathlib import Path
from random import Random

import pytest

from tests.cli.program import Running, within
from tests.driver import random_schemas
from tests.tools.diff.referee import counts_in, run, true_counts

SHOP = """CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT UNIQUE, seen DATETIME);
    CREATE TABLE cards (user REFERENCES users ON DELETE CASCADE, number);
    CREATE TABLE log (what);
    CREATE TRIGGER gone AFTER DELETE ON cards BEGIN INSERT INTO log VALUES (old.number); END;
    INSERT INTO users VALUES (1, 'Ada', '2026-01-01'), (2, 'Bob', NULL);
    INSERT INTO cards VALUES (1, 11), (1, 12), (2, 22);"""
REBUILD = """CREATE TABLE u (id INTEGER PRIMARY KEY, name TEXT, seen DATETIME); INSERT INTO u SELECT * FROM users;
    DROP TABLE users; ALTER TABLE u RENAME TO users;"""
MANY = "".join(f"INSERT INTO log VALUES ({number});\n" for number in range(60))


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def shop(servers, database):
    def dqshell(*words, **more):
        return within("-s", servers, *words, **more)

    assert dqshell(database, SHOP).code == 0
    return dqshell


def errors_of(done):
    return [re.sub(r"\S+:\d+|rehearsal", "NODE", line) for line in done.stderr.splitlines() if line.startswith("error")]


def rehearse_and_run(dqshell, database, script, *options):
    assert dqshell("backup", database, "before.db").code == 0
    rehearsed = dqshell(database, "--dry-run", "-f", "json", *options, stdin=script)
    assert dqshell("backup", database, "between.db").code == 0
    assert true_counts(Path("before.db"), Path("between.db")) == {}
    real = dqshell(database, "-f", "json", *options, stdin=script)
    assert dqshell("backup", database, "after.db").code == 0
    assert (rehearsed.code, errors_of(rehearsed)) == (real.code, errors_of(real)), (rehearsed, real)
    assert counts_in(rehearsed) == true_counts(Path("before.db"), Path("after.db")), rehearsed
    assert rehearsed.stdout.startswith(real.stdout)
    assert rehearsed.stderr.splitlines()[-1].startswith("Nothing was changed.")
    assert not re.search("stay applied|Do not repeat|--resume-from", rehearsed.stderr)
    return rehearsed


@pytest.mark.parametrize(
    ("script", "options", "code"),
    [
        ("DELETE FROM users WHERE id = 1", (), 0),
        ("SELECT * FROM users; SELECT changes(), last_insert_rowid()", (), 0),
        ("INSERT INTO log VALUES (1); INSERT INTO users VALUES (3, 'Ada', 1); DELETE FROM cards", (), 1),
        ("INSERT INTO log VALUES (1); INSERT INTO users VALUES (3, 'Ada', 1); DELETE FROM cards", ("--keep-going",), 1),
        ("INSERT INTO log VALUES (1); INSERT INTO cards VALUES (9, 9)", ("--transaction",), 1),
        ("DELETE FROM users WHERE name = :name", ("--param", "name=Bob"), 0),
        ("DELETE FROM users WHERE name = :name", (), 2),
        ("BEGIN; DELETE FROM users", (), 1),
        (f"BEGIN; {MANY} COMMIT;", (), 0),
        (f"BEGIN; {MANY} INSERT INTO users (id) VALUES (1); {MANY} COMMIT;", (), 1),
        (REBUILD, (), 7),
        (f"BEGIN; PRAGMA foreign_keys=OFF; {REBUILD} COMMIT;", (), 7),
        (f"PRAGMA foreign_keys=OFF; BEGIN; {REBUILD} COMMIT;", (), 0),
        ("""DELETE FROM users WHERE "nmae" <> 'x'""", (), 1),
        ("INSERT OR FAIL INTO users (id) VALUES (5), (1)", (), 1),
        ("SAVEPOINT a; DELETE FROM cards; ROLLBACK TO a; DELETE FROM cards WHERE user = 2; RELEASE a", (), 0),
        ("CREATE TEMP TABLE t AS SELECT 1 AS id; DELETE FROM users WHERE id IN t", (), 0),
        ("ALTER TABLE users ADD age INT CHECK (age > 0); UPDATE users SET age = 0", (), 1),
        ("DELETE FROM log; SELEC 1", (), 1),
        ("PRAGMA optimize", (), 7),
        ("\\copy cards from rows.txt csv delimiter '|'\n", (), 0),
        ("ALTER TABLE users ADD active BOOLEAN; UPDATE users SET active = 'true'", (), 1),
        ("UPDATE users SET seen = julianday('2026-01-02')", (), 1),
        ("UPDATE users SET seen = '2026-01-02 03:04:05'; ALTER TABLE users RENAME seen TO last; DROP TABLE log", (), 0),
        ("PRAGMA busy_timeout=5000; DELETE FROM log", (), None),
        ("PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL; PRAGMA journal_mode=DELETE; DELETE FROM cards", (), None),
        ("PRAGMA locking_mode=NORMAL; PRAGMA wal_checkpoint(TRUNCATE); DELETE FROM cards", (), None),
        ("DELETE FROM cards RETURNING number", (), None),
        ("DELETE FROM cards; VACUUM", (), None),
        (".changes on\nWITH old AS (SELECT 1) DELETE FROM users WHERE id IN old;\n.tables\n.quit 3", (), 3),
        (".separator |\n.import rows.txt cards\n.read more.sql", (), 0),
    ],
)
def test_a_script_ends_as_on_the_cluster(shop, database, script, options, code):
    """`code` is None where it depends on the release."""
    Path("rows.txt").write_text("2|23\n2|24\n")
    Path("more.sql").write_text("DELETE FROM users WHERE id = 1;")
    assert code in (None, rehearse_and_run(shop, database, script, *options).code)


@pytest.mark.parametrize("seed", range(int(os.environ.get("DQSHELL_TEST_SEEDS", "4"))))
def test_a_random_script_ends_as_on_the_cluster(servers, database, seed):
    chance = Random(seed)

    def dqshell(*words, **more):
        return within("-s", servers, *words, **more)

    schema = random_schemas.schema(chance, kind=chance.choice(("INT", "DATETIME", "BOOLEAN")))
    assert dqshell(database, stdin=";\n".join(schema) + ";").code == 0
    statements = [random_schemas.statement(chance, [*random_schemas.TABLES, "v"]) for _ in range(15)]
    options = chance.choice((["--keep-going"], ["--keep-going"], ["--transaction"]))
    rehearse_and_run(dqshell, database, ";\n".join(statements) + ";", *options)


def test_the_hint_of_a_refused_rebuild_is_to_correct_the_whole_script(shop, database):
    assert "rehearse all of it again" in " ".join(shop(database, "--dry-run", REBUILD).stderr.split())
    corrected = REBUILD.replace("DROP", "PRAGMA foreign_keys=OFF; DROP")
    assert rehearse_and_run(shop, database, corrected).code == 0
    assert shop(database, "SELECT count(*) FROM users JOIN cards ON user = id").stdout == "3\n"


@pytest.mark.parametrize(
    "script",
    [
        ".import -H names.csv users",
        r"\copy users FROM names.csv CSV HEADER",
        "INSERT OR FAIL INTO users (name) VALUES ('Cy'), ('Ada')",
    ],
)
def test_the_hint_never_counts_on_work_that_only_the_copy_has(shop, database, script):
    Path("names.csv").write_text("id,name,seen\n3,Cy,\n4,Di,\n5,Ada,\n6,Ed,\n")
    done = shop(database, "--dry-run", script)
    assert (done.code, re.findall("--skip|resume|repeat", done.stderr)) == (1, [])
    assert shop(database, "SELECT count(*) FROM users").stdout == "2\n"


def test_new_violations_of_foreign_keys_are_named_and_old_ones_are_not(shop, database):
    done = shop(database, "--dry-run", "PRAGMA foreign_keys=OFF; DELETE FROM users WHERE id = 1")
    assert done.code == 1
    assert re.search(r"2 rows of cards .* users, by user = 1$", errors_of(done)[0]), done

    assert shop(database, "PRAGMA foreign_keys=OFF; INSERT INTO cards VALUES (7, 70)").code == 0
    assert shop(database, "--dry-run", "ALTER TABLE cards RENAME TO tickets; DELETE FROM users WHERE id = 1").code == 0
    assert shop(database, "--dry-run", "PRAGMA foreign_keys=OFF; UPDATE cards SET user = 8 WHERE user = 7").code == 1
    assert shop(database, "--dry-run", "CREATE TABLE t (a REFERENCES log (what))").code == 1  # that is no key


@pytest.mark.parametrize("is_nested", [False, True])
@pytest.mark.parametrize(
    "line",
    [
        ".connect {servers}",
        ".use other",
        "USE other;",
        r"\c other",
        "ATTACH 'out' AS other;",
        "/* a copy */ vacuum main into 'out';",
        "PRAGMA delete_database;",
        ".system touch out",
        ".read '|touch out'",
        ".import '|touch out' log",
        r"\i '|touch out'",
        r"\copy users to out",
        "SELECT 1;\n\\g out",
        ".once out",
        ".backup out",
        ".dump {node}",
        ".transfer --yes",
    ],
)
def test_nothing_leaves_the_copy(shop, servers, database, line, is_nested):
    script = line.format(servers=servers, node=servers.partition(",")[0]) + "\n"
    Path("inner.sql").write_text(script)
    done = shop(database, "--dry-run", stdin=".read inner.sql" if is_nested else script)
    assert (done.code, "cannot be rehearsed" in done.stderr) == (7, True), done
    assert os.listdir() == ["inner.sql"]


def test_a_missing_database_is_rehearsed_as_an_empty_one(servers, database):
    done = within("-s", servers, database, "--dry-run", "CREATE TABLE t (a); INSERT INTO t VALUES (1)")
    assert (done.code, done.stdout.splitlines()) == (0, ["added table t", "t: 1 added"]), done
    assert within("-s", servers, "backup", database, "copy.db").code == 1
    assert within("-s", servers, database, "--dry-run", "--no-create", "CREATE TABLE t (a)").code == 7
    assert within("-s", servers, "helth", "--dry-run").code == 2


def test_read_only_permits_a_rehearsal(shop, database):
    done = shop(database, "--readonly", "--dry-run", "DELETE FROM cards")
    assert (done.code, done.stdout.splitlines()) == (0, ["cards: 3 deleted", "log: 3 added"]), done
    assert "read-only" in done.stderr


def test_a_file_is_rehearsed_on_a_copy_too():
    content = run(Path("shop.db"), SHOP).read_bytes()
    done = within("./shop.db", "--dry-run", "DELETE FROM users WHERE id = 2")
    assert done.stdout.splitlines() == ["cards: 1 deleted", "log: 1 added", "users: 1 deleted"], done
    assert "No cluster was asked" in done.stderr
    assert Path("shop.db").read_bytes() == content


def test_the_directory_of_a_stopped_node_stays_as_it_is(fresh_cluster):
    sandbox = fresh_cluster(1)
    assert within("-s", sandbox.addresses[0], "shop", SHOP).code == 0
    sandbox.stop(1)
    home = Path(sandbox.nodes[0].home)
    files = {path: path.read_bytes() for path in home.iterdir() if path.is_file()}
    done = within("--directory", str(home), "shop", "--dry-run", "--yes", "DELETE FROM log; DROP TABLE cards")
    assert (done.code, "cards: 3 deleted" in done.stdout) == (0, True), done
    assert {path: path.read_bytes() for path in home.iterdir() if path.is_file()} == files


@pytest.mark.parametrize("verb", ["", "INSERT INTO log"])
def test_an_interrupt_leaves_no_doubt_and_blames_no_node(shop, servers, database, verb):
    endless = f"WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) {verb} SELECT count(*) FROM n"
    with Running(
        "-s", servers, database, "--dry-run", "DELETE FROM cards", ".shell true", "--keep-going", endless
    ) as running:
        assert b"cannot be rehearsed" in running.process.stderr.readline()
        with pytest.raises(subprocess.TimeoutExpired):
            running.process.wait(0.5)
        running.process.send_signal(signal.SIGINT)
        rest = running.process.stderr.read().decode()
    assert (re.findall("node|UNKNOWN|stay applied", rest), rest.splitlines()[-1]) == ([], "Nothing was changed."), rest
