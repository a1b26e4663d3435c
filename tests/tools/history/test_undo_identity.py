"""An undo changes a row only if it is the same one, and says so where the log cannot tell."""

from __future__ import annotations

import pytest

from dqshell.applications import by_name
from tests.cli.program import within
from tests.data_directory.build import flip
from tests.facts import Facts
from tests.tools.history.recorded import recorded_home
from tests.tools.history.undoing import History, RealNode, in_doubt, undo_of, undone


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
def test_a_newcomer_does_not_get_the_role_of_a_deleted_user(tmp_path, schema, change, later, since, facts):
    end = undo_of(tmp_path, schema, change, *later, since=since)
    assert (" ".join(end.said), end.changes) == (Facts(*facts), [])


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
def test_later_changes_of_the_same_rows_are_no_obstacle(tmp_path, schema, change, later):
    end = undo_of(tmp_path, schema, change, *later)
    assert (end.said, "+grants(2, 'admin')" in end.changes) == ([], True)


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
def test_a_row_that_looks_the_same_after_a_break_is_another(tmp_path, table, later):
    statements = [one.format(table, new=table.replace(" t(", " new(")) for one in later]
    end = undo_of(tmp_path, (table, "INSERT INTO t VALUES ('a', 1)"), "UPDATE t SET v = 2", *statements)
    assert (end.said, end.changes) == ([Facts("entry")], [])


def test_a_row_that_got_the_key_of_another_is_left_alone(tmp_path):
    rows = "INSERT INTO t VALUES ('a', 1), ('b', 2)"
    moves = "UPDATE t SET k = 'c' WHERE k = 'a'", "UPDATE t SET k = 'a' WHERE k = 'b'"
    assert undo_of(tmp_path, (KEYED, rows), "UPDATE t SET v = 2", *moves) == in_doubt("entry 4")


def test_a_table_that_one_transaction_has_rebuilt_keeps_its_rows(tmp_path):
    copy = (
        KEYED.replace(" t(", " new("),
        "INSERT INTO new SELECT * FROM t",
        "DROP TABLE t",
        "ALTER TABLE new RENAME TO t",
    )
    assert undo_of(tmp_path, (KEYED, AGAIN), "UPDATE t SET v = 3", copy) == undone("+t('a', 2)", "-t('a', 3)")


def test_a_parent_is_in_doubt_if_its_own_parent_is(tmp_path):
    keys = "CREATE TABLE keys(id INTEGER PRIMARY KEY, user_id REFERENCES users ON DELETE CASCADE)"
    doors = "CREATE TABLE doors(key REFERENCES keys ON DELETE CASCADE)"
    key = "INSERT INTO keys VALUES (1, 2)"
    schema = *users(), keys, doors, key, "INSERT INTO doors VALUES (1)"
    assert undo_of(tmp_path, schema, "DELETE FROM doors", (BOB, EVE, key)) == in_doubt("users 2")


def test_a_user_does_not_come_back_without_a_row_that_his_successor_has_lost(tmp_path):
    """The log shows no change of the grant, because the successor got one that looks the same."""
    assert undo_of(tmp_path, users(), (BOB, EVE, GUEST.replace("guest", "admin")), REVOKE) == in_doubt("users 2")


@pytest.mark.parametrize(("change", "later"), [(RENAME, (GUEST,)), ((BOB, EVE), ()), ((RENAME, GUEST), ())])
def test_a_name_is_taken_back_if_no_doubt_matters(tmp_path, change, later):
    end = undo_of(tmp_path, users(), change, *later)
    assert (end.said, "+users(2, 'person', 'bob', 0)" in end.changes) == ([], True)


def test_an_earlier_undo_can_be_named_with_the_entries_that_it_took_back(tmp_path):
    statements = users(), DEMOTE, BOB, (EVE.replace("eve", "bob"), GUEST)
    end = undo_of(tmp_path, *statements, back=[2, 3, 4])
    assert (end.said, "+grants(2, 'admin')" in end.changes) == ([], True)


def test_a_log_that_damage_ends_early_is_named(tmp_path):
    home, database = recorded_home(tmp_path, users(), DEMOTE)
    undo = "history", "--directory", str(home), "--undo", "2"
    assert within(*undo).stderr == ""
    path = home.write(3, [database.run(BOB) or b""])
    flip(path, path.stat().st_size - 100)
    assert within(*undo).stderr == Facts("warning", "later entries")


def test_the_secrets_of_a_parent_do_not_get_into_the_script(tmp_path, monkeypatch):
    monkeypatch.setattr("dqshell.tools.history.undo.checks.application_of", lambda _: by_name("lxd"))
    tables = "CREATE TABLE config(id INTEGER PRIMARY KEY, key, value)", "CREATE TABLE c(id REFERENCES config)"
    rows = "INSERT INTO config VALUES (1, 'core.trust_password', 'hunter2')", "INSERT INTO c VALUES (1)"
    text = "\n".join(History(tmp_path, (*tables, *rows), "DELETE FROM c").script(2))
    assert ("trust_password" in text, "hunter2" in text) == (True, False)


@pytest.mark.slow
def test_a_node_an_archive_and_an_outdated_archive_all_keep_a_newcomer_a_guest(fresh_cluster, tmp_path):
    node = RealNode(fresh_cluster(1))
    entry = node.commit(";".join([*users(), DEMOTE, ""]))
    outdated = node.archive(tmp_path / "outdated")
    node.commit(f"BEGIN; {BOB}; {EVE}; {GUEST}; COMMIT;")
    archive = node.archive(tmp_path / "new")
    for directory, why in (node.home, "cannot tell"), (archive, "cannot tell"), (outdated, "the log ends"):
        done = node.sql(node.history("--undo", entry, directory=directory))
        assert (done.code, done.stdout) == (1, Facts("users 2", why))
    assert node.sql("SELECT role FROM grants WHERE user_id = 2;").stdout == "guest\n"
