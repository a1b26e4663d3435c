"""`dqshell diff` on files and on real nodes."""

import json
import shutil
from pathlib import Path

import pytest

from tests.addresses import NOBODY
from tests.cli.program import on_terminal, within
from tests.tools.diff.referee import counts_in, run

SHOP = """CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT NOT NULL, mail TEXT);
    CREATE TABLE cards (user REFERENCES users ON DELETE CASCADE, number);
    CREATE INDEX cards_by_user ON cards (user);
    INSERT INTO users VALUES (1, 'Ada', NULL), (2, 'Bob', 'b@example.org');
    INSERT INTO cards VALUES (1, 11), (1, 11), (2, 22);"""


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def after(change, *options, before=SHOP, start=within):
    shutil.copy(run(Path("old.db"), before), "new.db")
    run(Path("new.db"), change)
    return start("diff", "old.db", "new.db", *options)


@pytest.mark.parametrize(
    ("change", "lines"),
    [
        ("PRAGMA user_version = 4", ["user_version: 0 -> 4"]),
        ("ALTER TABLE users ADD age INT DEFAULT 3", ["added column users.age: INT DEFAULT 3"]),
        ("ALTER TABLE users DROP mail", ["dropped column users.mail: TEXT"]),
        ("DROP INDEX cards_by_user", ["dropped index cards_by_user on cards"]),
        (
            "DROP INDEX cards_by_user; CREATE UNIQUE INDEX cards_by_user ON users (id)",
            ["changed index cards_by_user on users"],
        ),
        ("CREATE VIEW v AS SELECT 1", ["added view v"]),
        ("CREATE TRIGGER g AFTER DELETE ON users BEGIN SELECT 1; END", ["added trigger g on users"]),
        ("DROP TABLE cards", ["dropped table cards", "cards: 3 deleted"]),
        ("DELETE FROM cards WHERE rowid = 1", ["cards: 1 deleted"]),
        ("UPDATE users SET mail = 'x'; INSERT INTO users VALUES (3, 'Cy', 1)", ["users: 1 added, 2 changed"]),
        (
            """CREATE TABLE u (id INTEGER PRIMARY KEY, name TEXT, mail TEXT, UNIQUE (mail));
            INSERT INTO u SELECT * FROM users; DROP TABLE users; ALTER TABLE u RENAME TO users""",
            ["changed column users.name: TEXT NOT NULL -> TEXT", "added constraint of users: UNIQUE (mail)"],
        ),
        (
            """CREATE TABLE u (id INTEGER PRIMARY KEY, mail TEXT, name TEXT NOT NULL);
            INSERT INTO u SELECT id, mail, name FROM users; DROP TABLE users; ALTER TABLE u RENAME TO users""",
            ["changed order of users: id, name, mail -> id, mail, name"],
        ),
    ],
)
def test_each_difference_has_one_line(change, lines):
    done = after(change)
    assert (done.code, done.stdout.splitlines()) == (6, lines), done


def test_a_second_counter_of_a_table_is_an_added_row():
    before = "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO t VALUES (2)"
    assert after("INSERT INTO sqlite_sequence VALUES ('t', 2)", before=before).stdout == "sqlite_sequence: 1 added\n"


@pytest.mark.parametrize(
    "change",
    [
        "ANALYZE",
        "DELETE FROM cards WHERE rowid = 1; INSERT INTO cards VALUES (1, 11); VACUUM",
        "CREATE TABLE dqshell_sessions (id); INSERT INTO dqshell_sessions VALUES (1)",
        """CREATE TABLE u ("id" integer primary key, -- the key
            [Name]  text not null, mail Text);
        INSERT INTO u SELECT * FROM users; DROP TABLE users; ALTER TABLE u RENAME TO users""",
    ],
)
def test_what_changes_neither_rows_nor_meaning_is_equal(change):
    done = after(change)
    assert (done.code, done.stdout) == (0, ""), done


@pytest.mark.parametrize("texts", [("'a'", "'A'"), ("pending", "PENDING"), ('"yes"', '"YES"')])
def test_the_letter_case_of_a_default_text_counts(texts):
    old, new = (f"CREATE TABLE t (a DEFAULT {text})" for text in texts)
    assert after(f"DROP TABLE t; {new}", before=old).code == 6


@pytest.mark.parametrize("key", ["id INTEGER PRIMARY KEY", "id"])
@pytest.mark.parametrize(
    ("column", "old", "new"),
    [
        ("a", "1", "1.0"),
        ("a", "0.0", "-0.0"),
        ("a", "'a'", "x'61'"),
        ("a TEXT COLLATE NOCASE", "'a'", "'A'"),
        ("a TEXT COLLATE RTRIM", "'a'", "'a '"),
        ("a TEXT", "char(97, 0, 98)", "char(97, 0, 99)"),
        ("a REAL", "0.3", "0.1 + 0.2"),
    ],
)
def test_values_are_equal_only_in_type_and_bytes(key, column, old, new):
    before = f"CREATE TABLE t ({key}, {column}); INSERT INTO t VALUES (1, {old})"
    done = after(f"UPDATE t SET a = {new}", "-f", "json", before=before)
    assert counts_in(done) == {"t": (1, 1, 0) if key == "id" else (0, 0, 1)}


@pytest.mark.parametrize("key", ["PRIMARY KEY", ""])
def test_a_table_of_many_columns_with_awkward_names(key):
    table, columns = '"a ""b"" \x1b[2J"', ", ".join(f'"c {number}"' for number in range(600))
    before = f'CREATE TABLE {table} (rowid {key}, {columns}); INSERT INTO {table} (rowid, "c 599") VALUES (1, 1)'
    done = after(f'UPDATE {table} SET "c 599" = 2', before=before)
    assert done.stdout.endswith(": 1 changed\n" if key else ": 1 added, 1 deleted\n"), done
    assert "\x1b" not in done.stdout


@pytest.mark.parametrize("module", ["fts5(a, b)", "fts4(a, b)", "rtree(id, a, b)"])
def test_a_virtual_table_counts_by_its_content(module):
    before = f"CREATE VIRTUAL TABLE v USING {module}; INSERT INTO v (rowid, a, b) VALUES (1, 1, 5), (2, 2, 5)"
    assert after("DELETE FROM v WHERE a = 1; UPDATE v SET b = 6", before=before).stdout == "v: 1 deleted, 1 changed\n"
    assert "update v 2: b" in within("diff", "old.db", "new.db", "--table", "v").stdout


def test_an_optimized_index_is_equal():
    before = "CREATE VIRTUAL TABLE v USING fts5(a); INSERT INTO v VALUES ('x'); INSERT INTO v VALUES ('y')"
    assert after("INSERT INTO v (v) VALUES ('optimize')", before=before).code == 0


def test_what_cannot_be_compared_is_named_and_never_equal():
    before = "CREATE VIRTUAL TABLE v USING fts5(a, content=''); INSERT INTO v (rowid, a) VALUES (1, 'x')"
    done = after("INSERT INTO v (v) VALUES ('delete-all'); INSERT INTO v (rowid, a) VALUES (1, 'y')", before=before)
    assert (done.code, done.stdout.partition(",")[0]) == (6, "v: not compared")
    assert within("diff", "old.db", "old.db").code == 0
    entry = "'table', 'w', 'w', 0, 'CREATE VIRTUAL TABLE w USING elsewhere(a)'"
    run(Path("old.db"), f"PRAGMA writable_schema=ON; INSERT INTO sqlite_master VALUES ({entry})")
    done = within("diff", "old.db", "old.db", "-f", "json")
    assert (done.code, [(row["table"], row["change"]) for row in json.loads(done.stdout)]) == (
        6,
        [("w", "not compared")],
    )


def test_the_rows_of_a_table_are_shown_as_in_the_history():
    change = "ALTER TABLE users ADD age; DELETE FROM users WHERE id = 1; UPDATE users SET mail = NULL"
    done = after(f"{change}; INSERT INTO users VALUES (3, 'Cy', NULL, 9); DELETE FROM cards", "--table", "Users")
    assert done.stdout.splitlines()[1:] == [
        "delete users 1: id 1, name 'Ada', mail NULL",
        "update users 2: mail 'b@example.org' -> NULL",
        "insert users 3: id 3, name 'Cy', mail NULL, age 9",
    ]
    assert within("diff", "old.db", "new.db", "--table", "cards").stdout.count("delete cards: user 1, number 11") == 2
    mistyped = within("diff", "old.db", "new.db", "--table", "user")
    assert (mistyped.code, "'users'" in mistyped.stderr) == (1, True)


def test_a_terminal_gets_the_first_rows_and_the_counts():
    many = "WITH n(i) AS (SELECT 3 UNION ALL SELECT i + 1 FROM n WHERE i < 502) INSERT INTO users SELECT i, i, i FROM n"
    screen = after(many, "--table", "users", start=on_terminal).stdout
    assert screen.count("insert users") == 20
    assert "users: 500 added" in screen
    assert within("diff", "old.db", "new.db", "--table", "users").stdout.count("insert users") == 500


@pytest.mark.parametrize("options", [(), ("-f", "json"), ("-f", "csv")])
def test_secrets_are_masked(options):
    before = """CREATE TABLE nodes (id); CREATE TABLE nodes_roles (id);
        CREATE TABLE config (id INTEGER PRIMARY KEY, key, value);
        INSERT INTO config VALUES (1, 'core.trust_password', 'hunter2')"""
    done = after("UPDATE config SET value = 'hunter3'", "--table", "config", *options, before=before)
    assert "hunter" not in done.stdout
    assert "another secret" in done.stdout
    assert "hunter3" in within("diff", "old.db", "new.db", "--table", "config", "--show-secrets", *options).stdout


def test_a_damaged_file_is_an_error_and_no_difference():
    shutil.copy(run(Path("old.db"), SHOP), "new.db")
    with open("new.db", "r+b") as file:
        file.seek(4096)
        file.write(b"\xff" * 4096)
    done = within("diff", "old.db", "new.db")
    assert (done.code, "new.db is damaged" in done.stderr) == (1, True), done
    Path("cut.db").write_bytes(Path("old.db").read_bytes()[:-1000])
    done = within("diff", "cut.db", "old.db")
    assert (done.code, "cut.db is damaged" in done.stderr) == (1, True), done


def test_a_backup_that_differs_from_its_manifest_is_refused(servers, database):
    assert within("-s", servers, database, SHOP).code == within("-s", servers, "backup", database, "night.db").code == 0
    Path("night.db").write_bytes(Path("night.db").read_bytes().replace(b"Ada", b"Adb"))
    done = within("-s", servers, "diff", "night.db", database)
    assert (done.code, done.stdout) == (1, ""), done


@pytest.mark.parametrize("mode", ["table", "csv", "list", "line", "markdown", "html", "insert", "jsonl"])
def test_every_format_shows_every_kind_of_difference(mode):
    rebuild = "DROP TABLE cards; CREATE TABLE cards (number ANY, user ANY, UNIQUE (user)) STRICT"
    done = after(f"ALTER TABLE users ADD age; PRAGMA user_version = 1; {rebuild}", "-f", mode)
    assert done.code == 6, done
    assert all(word in done.stdout for word in ("age", "user_version", "STRICT", "UNIQUE", "cards_by_user", "order"))


def test_a_text_is_the_same_in_either_kind_of_quotes():
    trigger = """CREATE TRIGGER g BEFORE DELETE ON users BEGIN SELECT RAISE(FAIL, "not allowed"); END"""
    assert after(f"DROP TRIGGER g; {trigger.replace('"', "'")}", before=f"{SHOP} {trigger}").code == 0


def test_the_sandbox_is_a_cluster_with_a_name():
    run(Path("old.db"), SHOP)
    assert "no cluster has the name" not in within("diff", "old.db", "sandbox/demo").stderr


def test_a_backup_and_the_live_database(servers, database, tmp_path, monkeypatch):
    scratch = tmp_path / "scratch"
    scratch.mkdir()
    monkeypatch.setenv("TMPDIR", str(scratch))
    monkeypatch.setattr("tempfile.tempdir", None)

    def dqshell(*words):
        return within("-s", servers, *words)

    assert dqshell(database, SHOP).code == dqshell("backup", database, "night.db.zst").code == 0
    assert dqshell("diff", "night.db.zst", database).code == 0
    assert (
        dqshell("--exactly-once", "--yes", database, "DELETE FROM users WHERE id = 1; PRAGMA user_version = 2").code
        == 0
    )
    done = dqshell("diff", "night.db.zst", database)
    assert done.stdout.splitlines() == ["user_version: 0 -> 2", "cards: 2 deleted", "users: 1 deleted"]
    assert dqshell("diff", database, "night.db.zst", "--schema").stdout == "user_version: 2 -> 0\n"
    at_prompt = dqshell(database, ".diff night.db.zst")
    assert (at_prompt.code, at_prompt.stdout) == (6, done.stdout)
    assert not list(scratch.iterdir())


@pytest.mark.parametrize("options", [(), ("--schema",)])
def test_a_mistyped_name_creates_nothing(servers, cluster, database, options):
    assert within("-s", servers, database, SHOP).code == 0
    done = within("-s", servers, "diff", database, f"{database}typo", *options)
    assert done.code == 1, done
    assert f"{database}typo" in done.first
    assert within("-s", servers, "backup", f"{database}typo", "copy.db").code == 1
    assert "no SQLite file" in within("-s", servers, "diff", "nigth.db", database, *options).first


def test_two_named_clusters_whatever_the_environment_selects(fresh_cluster, tmp_path):
    staging, prod = fresh_cluster(1).addresses[0], fresh_cluster(1).addresses[0]
    config = tmp_path / "config.toml"
    config.write_text(
        f'[clusters.staging]\nservers = "{staging}"\n[clusters.prod]\nservers = "{prod}"\nread_only = true\n'
    )
    assert within("-s", staging, "shop", f"{SHOP} DELETE FROM cards").code == within("-s", prod, "shop", SHOP).code == 0
    variables = {"DQSHELL_CONFIG": str(config), "DQSHELL_SERVERS": NOBODY}
    assert within("diff", "staging/shop", "prod/shop", **variables).stdout == "cards: 3 added\n"
    assert within("-C", "prod", "diff", "shop", "staging/shop", **variables).stdout == "cards: 3 deleted\n"
    assert within("diff", "staging/shop", "prod/shop", "--schema", **variables).code == 0
    assert within("diff", "staging/shop", "prdo/shop", **variables).code == 2

    Path("prod").mkdir()
    run(Path("prod/shop"), SHOP)
    assert within("diff", "staging/shop", "prod/shop", **variables).code == 2
    assert within("diff", "./prod/shop", "staging/shop", **variables).code == 6


def test_a_word_that_may_be_a_file_or_a_database_is_refused():
    run(Path("shop"), SHOP)
    done = within("-s", NOBODY, "diff", "./shop", "shop")
    assert (done.code, "./shop" in done.stderr) == (2, True), done
    assert within("diff", "./shop", "shop").code == 0  # no cluster is selected
    assert within("-s", NOBODY, "diff", "./shop", "./shop").code == 0
