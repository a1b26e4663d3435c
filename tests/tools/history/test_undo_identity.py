"""An undo changes a row only if it is the same one, and says so where the log cannot tell."""

from __future__ import annotations

import subprocess
from contextlib import closing
from typing import TYPE_CHECKING

import pytest

from dqshell.applications import by_name
from dqshell.tools.history.log import open_log
from dqshell.tools.recovery.data_places import DataPlace
from tests.cli.program import within
from tests.data_directory.build import SIZE, Home, command, flip
from tests.facts import Facts
from tests.tools.history.recorded import Recorded
from tests.tools.history.test_undo import reopened, run, script, taken_back, values

if TYPE_CHECKING:
    from pathlib import Path

    from tests.conftest import ClusterFactory

Statements = tuple[str | tuple[str, ...], ...]


def users(key: str = "INTEGER PRIMARY KEY", name: str = "UNIQUE", options: str = "") -> tuple[str, ...]:
    return (
        f"CREATE TABLE users(id {key}, kind, name {name}, n) {options}",
        "CREATE TABLE grants(user_id REFERENCES users ON DELETE CASCADE ON UPDATE CASCADE, role)",
        "INSERT INTO users VALUES (1, 'person', 'ann', 0), (2, 'person', 'bob', 0)",
        "INSERT INTO grants VALUES (1, 'admin'), (2, 'admin')",
    )


DEMOTE, REVOKE = "UPDATE grants SET role = 'guest' WHERE user_id = 2", "DELETE FROM grants WHERE user_id = 2"
BOB, EVE = "DELETE FROM users WHERE id = 2", "INSERT INTO users VALUES (2, 'person', 'eve', 0)"
GUEST, RENAME = "INSERT INTO grants VALUES (2, 'guest')", "UPDATE users SET name = 'rob' WHERE id = 2"
VACUUM = "COMMIT", "VACUUM", "BEGIN"
SCHEMAS = [users(), users(name=""), users("INT PRIMARY KEY", options="WITHOUT ROWID")]


@pytest.mark.sampled(8)
@pytest.mark.parametrize("schema", SCHEMAS)
@pytest.mark.parametrize("change", [DEMOTE, REVOKE])
@pytest.mark.parametrize(
    ("later", "since", "facts"),
    [
        ((BOB, EVE, GUEST), (), ("entry 3", "deleted")),
        (((BOB, EVE, GUEST),), (), ("users 2", "cannot tell", "entry 3")),
        (((EVE.replace("INSERT", "REPLACE"), GUEST),), (), ("users 2", "cannot tell", "entry 3")),
        ((), (BOB, EVE, GUEST), ("users 2", "after entry 2")),
        ((), (BOB, "INSERT INTO users VALUES (2, 'person', 'bob', 1)", GUEST), ("users 2", "after entry 2")),
    ],
)
def test_a_newcomer_does_not_get_the_role_of_a_deleted_user(
    tmp_path: Path, schema: tuple[str, ...], change: str, later: Statements, since: tuple[str, ...], facts
) -> None:
    said, _ = taken_back(tmp_path, schema, change, *later, back=[2], since=since)
    assert " ".join(said) == Facts(*facts)


@pytest.mark.parametrize(
    ("schema", "change", "later"),
    [
        (users(), REVOKE, ("UPDATE users SET kind = 'robot', n = 7",)),  # it keeps a unique value
        (users("INTEGER PRIMARY KEY AUTOINCREMENT"), REVOKE, (RENAME,)),
        (users(), DEMOTE, (RENAME,)),  # the grant was not touched, so its user was not deleted
        (users(name=""), DEMOTE, (RENAME, RENAME.replace("rob", "robert"))),
        (users(), DEMOTE, (DEMOTE.replace("guest", "other"), DEMOTE)),
        (users(), DEMOTE, (VACUUM,)),
        (users(), "DROP TABLE grants", ("UPDATE users SET n = 1",)),
        (users(), DEMOTE, ("DELETE FROM users WHERE id = 1",)),
        (users(), DEMOTE, ("ALTER TABLE users RENAME COLUMN name TO login", "ALTER TABLE users ADD COLUMN more")),
    ],
)
def test_later_changes_of_the_same_rows_are_no_obstacle(
    tmp_path: Path, schema: tuple[str, ...], change: str, later: Statements
) -> None:
    said, dump = taken_back(tmp_path, schema, change, *later, back=[2])
    assert (said, "grants(2,'admin')" in values(dump)) == ([], True)


@pytest.mark.parametrize(("account", "is_certain"), [(1, True), (2, False)])
def test_a_row_of_numbers_is_in_doubt_only_if_sqlite_may_reuse_its_id(
    tmp_path: Path, account: int, is_certain: bool
) -> None:
    tables = "CREATE TABLE a(id INTEGER PRIMARY KEY, n)", "CREATE TABLE c(a REFERENCES a)"
    rows = "INSERT INTO a VALUES (1, 0), (2, 0)", f"INSERT INTO c VALUES ({account})"
    said, _ = taken_back(
        tmp_path, (*tables, *rows), "DELETE FROM c", f"UPDATE a SET n = 5 WHERE id = {account}", later=1
    )
    assert said == ([] if is_certain else [Facts("a 2", "cannot tell")])


KEYED = "CREATE TABLE t(k TEXT PRIMARY KEY, v)"
AGAIN = "INSERT INTO t VALUES ('a', 2)"


@pytest.mark.parametrize("table", [KEYED, f"{KEYED} WITHOUT ROWID", "CREATE TABLE t(k, v)"])
@pytest.mark.parametrize(
    "later",
    [
        ("DELETE FROM t", AGAIN),
        ("DROP TABLE t", "{}", AGAIN),
        ("ALTER TABLE t RENAME TO old", "{}", AGAIN),
        ("{new}", AGAIN.replace(" t ", " new "), "ALTER TABLE t RENAME TO old", "ALTER TABLE new RENAME TO t"),
    ],
)
def test_a_row_that_looks_the_same_after_a_break_is_another(tmp_path: Path, table: str, later: tuple[str, ...]) -> None:
    statements = [one.format(table, new=table.replace(" t(", " new(")) for one in later]
    [said], _ = taken_back(
        tmp_path, (table, "INSERT INTO t VALUES ('a', 1)"), "UPDATE t SET v = 2", *statements, back=[2]
    )
    assert said == Facts("entry")


def test_a_row_that_got_the_key_of_another_is_left_alone(tmp_path: Path) -> None:
    rows = "INSERT INTO t VALUES ('a', 1), ('b', 2)"
    moves = "UPDATE t SET k = 'c' WHERE k = 'a'", "UPDATE t SET k = 'a' WHERE k = 'b'"
    [said], _ = taken_back(tmp_path, (KEYED, rows), "UPDATE t SET v = 2", *moves, back=[2])
    assert said == Facts("t 'a'", "entry 4", "cannot tell")


def test_a_table_that_one_transaction_has_rebuilt_keeps_its_rows(tmp_path: Path) -> None:
    copy = (
        KEYED.replace(" t(", " new("),
        "INSERT INTO new SELECT * FROM t",
        "DROP TABLE t",
        "ALTER TABLE new RENAME TO t",
    )
    said, dump = taken_back(tmp_path, (KEYED, "INSERT INTO t VALUES ('a', 1)"), "UPDATE t SET v = 2", copy, later=1)
    assert (said, values(dump)) == ([], ["t('a',1)"])


def test_a_row_that_vacuum_has_moved_to_a_rowid_is_another(tmp_path: Path) -> None:
    table = "CREATE TABLE t(v)", "INSERT INTO t VALUES (0), (1), (2)", "DELETE FROM t WHERE v = 0"
    [said], _ = taken_back(tmp_path, table, "UPDATE t SET v = 2", VACUUM, later=1)
    assert said == Facts("t 2", "entry 3", "rowids")


def test_a_parent_is_in_doubt_if_its_own_parent_is(tmp_path: Path) -> None:
    keys = "CREATE TABLE keys(id INTEGER PRIMARY KEY, user_id REFERENCES users ON DELETE CASCADE)"
    doors = "CREATE TABLE doors(key REFERENCES keys ON DELETE CASCADE)"
    key = "INSERT INTO keys VALUES (1, 2)"
    schema = *users(), keys, doors, key, "INSERT INTO doors VALUES (1)"
    [said], _ = taken_back(tmp_path, schema, "DELETE FROM doors", (BOB, EVE, key), later=1)
    assert said == Facts("users 2", "cannot tell")


@pytest.mark.parametrize("is_in_log", [False, True])
def test_a_user_who_comes_back_does_not_get_the_rows_of_his_successor(tmp_path: Path, is_in_log: bool) -> None:
    later, since = ([GUEST], []) if is_in_log else ([], [GUEST])
    [said], _ = taken_back(tmp_path, (*users(), REVOKE), (BOB, EVE), *later, back=[2], since=since)
    assert said == (Facts("users 2", "cannot tell") if is_in_log else Facts("grants", "after entry 2"))


def test_a_user_does_not_come_back_without_a_row_that_his_successor_has_lost(tmp_path: Path) -> None:
    """The log shows no change of the grant, because the successor got one that looks the same."""
    [said], _ = taken_back(tmp_path, users(), (BOB, EVE, GUEST.replace("guest", "admin")), REVOKE, later=1)
    assert said == Facts("users 2", "cannot tell")


@pytest.mark.parametrize(("change", "later"), [(RENAME, (GUEST,)), ((BOB, EVE), ()), ((RENAME, GUEST), ())])
def test_a_name_is_taken_back_if_no_doubt_matters(tmp_path: Path, change, later: Statements) -> None:
    said, dump = taken_back(tmp_path, users(), change, *later, back=[2])
    assert (said, "users(2,'person','bob',0)" in values(dump)) == ([], True)


def test_an_earlier_undo_can_be_named_with_the_entries_that_it_took_back(tmp_path: Path) -> None:
    statements = users(), DEMOTE, BOB, (EVE.replace("eve", "bob"), GUEST)
    said, dump = taken_back(tmp_path, *statements, back=[2, 3, 4])
    assert (said, "grants(2,'admin')" in values(dump)) == ([], True)


def test_a_user_who_knows_better_removes_the_doubt(tmp_path: Path) -> None:
    """With the command from the manual."""
    (tmp_path / "home").mkdir()
    home, database = Home(tmp_path / "home"), Recorded(tmp_path / "library")
    home.write(1, [database.run(*one) or b"" for one in (users(), [REVOKE], [RENAME])])
    with open_log(DataPlace(str(home), "home")) as log, closing(reopened(log, tmp_path / "now", 3)) as now:
        lines = script(log, 2)
        assert run(now, lines) == ([Facts("users 2", "cannot tell")], False)
        sure = subprocess.check_output(["grep", "-v", "in doubt$"], input="\n".join(lines), text=True)
        assert run(now, sure.splitlines()) == ([], True)
        assert now.execute("SELECT role FROM grants WHERE user_id = 2").fetchall() == [("admin",)]


def test_an_entry_that_cannot_be_read_leaves_a_doubt(tmp_path: Path) -> None:
    (tmp_path / "home").mkdir()
    home, database = Home(tmp_path / "home"), Recorded(tmp_path / "library")
    commands = [database.run(*one) or b"" for one in ((KEYED, AGAIN), ["UPDATE t SET v = 3"])]
    home.write(1, [*commands, command("library", [2], [bytes(SIZE)]), commands[1]])
    with open_log(DataPlace(str(home), "home")) as log, closing(reopened(log, tmp_path / "now", 4)) as now:
        assert run(now, script(log, 2)) == ([Facts("t 'a'", "cannot tell", "entry 3")], False)


def test_a_log_that_damage_ends_early_is_named(tmp_path: Path) -> None:
    (tmp_path / "home").mkdir()
    home, database = Home(tmp_path / "home"), Recorded(tmp_path / "library")
    home.write(1, [database.run(*one) or b"" for one in (users(), [DEMOTE])])
    undo = "history", "--directory", str(home), "--undo", "2"
    assert within(*undo).stderr == ""
    path = home.write(3, [database.run(BOB) or b""])
    flip(path, path.stat().st_size - 100)
    assert within(*undo).stderr == Facts("warning", "later entries")


def test_the_secrets_of_a_parent_do_not_get_into_the_script(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("dqshell.tools.history.undo.parents.application_of", lambda _: by_name("lxd"))
    (tmp_path / "home").mkdir()
    home, database = Home(tmp_path / "home"), Recorded(tmp_path / "library")
    tables = "CREATE TABLE config(id INTEGER PRIMARY KEY, key, value)", "CREATE TABLE c(id REFERENCES config)"
    rows = "INSERT INTO config VALUES (1, 'core.trust_password', 'hunter2')", "INSERT INTO c VALUES (1)"
    home.write(1, [database.run(*one) or b"" for one in ((*tables, *rows), ["DELETE FROM c"])])
    with open_log(DataPlace(str(home), "home")) as log:
        text = "\n".join(script(log, 2))
    assert ("trust_password" in text, "hunter2" in text) == (True, False)


@pytest.mark.slow
def test_a_node_an_archive_and_an_outdated_archive_all_keep_a_newcomer_a_guest(
    fresh_cluster: ClusterFactory, tmp_path: Path
) -> None:
    [node] = fresh_cluster(1).nodes

    def sql(text: str) -> tuple[int, str]:
        done = within("-q", "--yes", "-f", "list", "-s", node.address, "library", stdin=text)
        return done.code, done.stdout

    def history(directory: object, *words: str) -> str:
        return within("history", "library", "--directory", str(directory), *words).stdout

    def archive(name: str) -> Path:
        assert within("archive", str(node.home), str(tmp_path / name)).code == 0
        return tmp_path / name

    assert sql(";".join([*users(), DEMOTE, ""]))[0] == 0
    entry = history(node.home, "--last", "1", "-f", "list").partition("|")[0]
    outdated = archive("outdated")
    assert sql(f"BEGIN; {BOB}; {EVE}; {GUEST}; COMMIT;")[0] == 0
    for directory, why in (node.home, "cannot tell"), (archive("new"), "cannot tell"), (outdated, "the log ends"):
        assert sql(history(directory, "--undo", entry)) == (1, Facts("users 2", why))
    assert sql("SELECT role FROM grants WHERE user_id = 2;") == (0, "guest\n")
