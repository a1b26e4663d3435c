"""Undos follow each other where the log shows that a row was put back. Otherwise, the advised command works."""

from __future__ import annotations

import pytest

from tests.cli.program import within
from tests.facts import Facts
from tests.tools.history.test_undo_identity import BOB, DEMOTE, EVE, GUEST, RENAME, REVOKE, SCHEMAS, users
from tests.tools.history.undoing import History, RealNode, in_doubt, refused, run, typed, undo_of, undone

BOB_AGAIN = EVE.replace("eve", "bob")
LIKE_BOB = "UPDATE users SET name = 'bob', n = 0 WHERE id = 2"
MISTAKES = DEMOTE, RENAME, BOB, (EVE, GUEST), "UPDATE users SET id = 5 WHERE id = 2", "DELETE FROM users"


@pytest.mark.parametrize("schema", SCHEMAS)
def test_each_undo_brings_the_state_before_its_entry_back(tmp_path, schema):
    history, states = History(tmp_path, schema), []
    for mistake in MISTAKES:
        states.append(history.contents())
        history.commit(*([mistake] if isinstance(mistake, str) else mistake))
    while states:
        assert (history.undo(len(states) + 1).verdict, history.contents()) == ("undone", states.pop())


def test_a_row_that_is_put_back_by_hand_is_the_same_with_autoincrement(tmp_path):
    schema = users("INTEGER PRIMARY KEY AUTOINCREMENT")
    assert undo_of(tmp_path, schema, REVOKE, BOB, BOB_AGAIN) == undone("+grants(2, 'admin')")


@pytest.mark.parametrize("beside", ["SELECT 1", "PRAGMA user_version=1", "UPDATE big SET v = zeroblob(9002)"])
def test_a_row_that_only_looks_the_same_is_in_doubt(tmp_path, beside):
    big = "CREATE TABLE big AS SELECT zeroblob(9000) v", "UPDATE big SET v = zeroblob(9001)"
    assert undo_of(tmp_path, (*users(), *big), REVOKE, BOB, (BOB_AGAIN, beside)) == in_doubt("users 2")


def test_an_older_row_that_was_put_back_does_not_get_the_children_of_its_double(tmp_path):
    history = History(tmp_path, (*users(), REVOKE), BOB, (BOB_AGAIN, GUEST), REVOKE, BOB)
    assert history.undo(2).verdict == "undone"
    assert history.undo(4) == in_doubt("users 2")


def test_a_row_that_an_undo_has_exchanged_for_its_successor_does_not_get_its_children(tmp_path):
    history = History(tmp_path, (*users(), DEMOTE), (BOB, EVE, GUEST), GUEST.replace("guest", "admin"))
    assert [history.undo(entry).verdict for entry in (3, 2, 4)] == ["undone", "undone", "in doubt"]


def test_a_double_that_was_undone_and_redone_is_still_in_doubt(tmp_path):
    history = History(tmp_path, users(), REVOKE, BOB, BOB_AGAIN)
    assert [history.undo(entry).verdict for entry in (4, 5, 2)] == ["undone", "undone", "in doubt"]


def test_an_undo_puts_back_the_double_and_not_the_row_before_it(tmp_path):
    history = History(tmp_path, users(), REVOKE, BOB, BOB_AGAIN, BOB)
    assert [history.undo(entry).verdict for entry in (5, 2)] == ["undone", "in doubt"]


def test_a_row_that_was_away_between_two_undone_entries_does_not_get_the_children_of_that_time(tmp_path):
    history = History(tmp_path, (*users(), REVOKE), "UPDATE users SET n = 1 WHERE id = 1", (BOB, EVE), GUEST, REVOKE)
    history.undo(3)
    assert history.undo(2, 5) == in_doubt("users 2")


@pytest.mark.parametrize(
    ("later", "end"),
    [
        (["ALTER TABLE users ADD c", BOB_AGAIN.replace("0)", "0, 5)")], in_doubt),
        ([EVE, LIKE_BOB], in_doubt),
        ([EVE, "UPDATE users SET n = 1", LIKE_BOB], refused),
    ],
)
def test_a_successor_may_be_the_old_row_only_if_it_gets_the_old_values_at_once(tmp_path, later, end):
    assert undo_of(tmp_path, users(), REVOKE, BOB, *later) == end("users 2")


def test_a_name_that_comes_back_with_all_other_values_is_in_doubt(tmp_path):
    notes = "CREATE TABLE notes(who REFERENCES users (name))", "INSERT INTO notes VALUES ('bob')"
    later = RENAME, "UPDATE users SET n = 1", LIKE_BOB
    assert undo_of(tmp_path, (*users(), *notes), "DELETE FROM notes", *later).verdict == "in doubt"


@pytest.mark.parametrize(("now", "verdict"), [(-7, "undone"), (8, "refused")])
def test_the_application_id_never_changes(tmp_path, now, verdict):
    history = History(tmp_path, (*users(), "PRAGMA application_id=-7"), BOB)
    history.connection.execute(f"PRAGMA application_id={now}")
    assert history.run(history.script(2), keep_going=True).verdict == verdict
    assert history.connection.execute("PRAGMA application_id").fetchall() == [(now,)]


@pytest.mark.parametrize(
    ("transactions", "grants"),
    [
        ((REVOKE, BOB, BOB_AGAIN), [(1, "admin"), (2, "admin")]),
        ((DEMOTE, "DROP TABLE grants", (users()[1], users()[3], DEMOTE)), [(1, "admin"), (2, "admin")]),
        (("DELETE FROM grants", BOB, EVE), [(1, "admin")]),
        ((REVOKE, BOB, EVE), None),
        ((DEMOTE, BOB, EVE, GUEST), None),
    ],
)
def test_only_a_command_that_works_is_advised(tmp_path, transactions, grants):
    history = History(tmp_path, users(), *transactions)
    connection = history.connection
    with pytest.raises(connection.IntegrityError) as failed:
        connection.executescript(within("history", "--directory", str(history.home), "--undo", "2").stdout)
    if grants:
        connection.executescript(typed(str(failed.value)))
        assert connection.execute("SELECT * FROM grants").fetchall() == grants
    else:
        assert str(failed.value).endswith("see the obstacles listed above")
        assert not run(connection, history.script(2, partial=True))[1]


def test_a_partial_undo_that_would_only_erase_the_audit_fails(tmp_path):
    audit = "CREATE TABLE log(n)", "CREATE TRIGGER g AFTER DELETE ON users BEGIN INSERT INTO log VALUES (1); END"
    assert undo_of(tmp_path, (*users(), *audit), BOB, EVE, partial=True).verdict == "refused"


@pytest.mark.parametrize("dropped", ["table t", "view v"])
def test_a_partial_undo_that_restores_only_a_definition_succeeds(tmp_path, dropped):
    schema = "CREATE TABLE t(a)", "CREATE VIEW v AS SELECT 1"
    assert undo_of(tmp_path, schema, f"DROP {dropped}", partial=True) == undone(f"+{dropped}")


def test_a_partial_undo_fires_no_trigger_for_a_row_that_is_back_already(tmp_path):
    audit = "CREATE TABLE log(n)", "CREATE TRIGGER g AFTER UPDATE ON users BEGIN INSERT INTO log VALUES (new.id); END"
    history = History(tmp_path, users(), "UPDATE users SET n = 1", LIKE_BOB, audit)
    history.undo(2, partial=True)
    assert history.connection.execute("SELECT n FROM log").fetchall() == [(1,)]


@pytest.mark.slow
def test_a_node_and_its_archive_tell_an_undo_from_an_insert(fresh_cluster, tmp_path):
    node = RealNode(fresh_cluster(1))
    stamp = "CREATE TRIGGER g AFTER UPDATE ON users BEGIN UPDATE users SET n = datetime() WHERE id = new.id; END"
    _, first, second, third = map(node.commit, [";".join([*users(), stamp]), RENAME, REVOKE, BOB])
    node.commit(node.history("--undo", third))
    node.commit(node.history("--undo", second, directory=node.archive(tmp_path / "archive")))
    done = node.sql(node.history("--undo", first))
    assert (done.code, done.stdout) == (0, Facts("notice", "users.n", "1 row"))
    first, _, _ = map(node.commit, [REVOKE, BOB, BOB_AGAIN])
    done = node.sql(node.history("--undo", first))
    assert (done.code, done.stdout) == (1, Facts("users 2", "cannot tell"))
    node.commit(typed(done.stderr))
    assert node.sql("SELECT name, role FROM users JOIN grants ON id = user_id").stdout == "ann|admin\nbob|admin\n"
