"""An undo follows rows through the later entries of any log, and its work grows only in step with their number."""

from __future__ import annotations

from dataclasses import replace
from unittest.mock import Mock

import pytest

from dqshell.tools.history import changes
from dqshell.tools.history.changes import Change
from dqshell.tools.history.history import history
from dqshell.tools.history.log import open_log
from dqshell.tools.history.undo import checks, later
from dqshell.tools.recovery.data_places import DataPlace
from dqshell.tools.recovery.packed import PackedFolder
from tests.cli.program import within
from tests.data_directory.build import command, compress, first_page, snapshot_data
from tests.facts import Facts
from tests.tools.history.test_undo_references import (
    ADMIN,
    ANN_IS_BOB,
    BOB,
    COUNT,
    CY,
    DEMOTE,
    DOORS,
    EVE,
    GUEST,
    NOTE,
    PROMOTED,
    RENAME,
    REVOKE,
    USERS,
    by_name,
    grant,
)
from tests.tools.history.test_undo_script import FTS, GAPS, MOVE, OTHER
from tests.tools.history.undoing import History, in_doubt, refused, script, undo_of, undone


def spy(monkeypatch, module, name):
    monkeypatch.setattr(module, name, Mock(wraps=getattr(module, name)))
    return getattr(module, name)


# Whether a row has lived from one entry to another.


def test_a_row_may_move_to_a_parent_that_the_same_entry_inserts(tmp_path):
    assert undo_of(tmp_path, DOORS, "DELETE FROM doors", (CY, "UPDATE grants SET user = 3")) == undone("+doors(7)")


def test_a_table_that_had_no_rowids_has_moved_none(tmp_path):
    tables = "CREATE TABLE p(a UNIQUE PRIMARY KEY) WITHOUT ROWID", "CREATE TABLE c(a REFERENCES p(a))"
    first = *tables, "INSERT INTO p VALUES (1), (2)", "INSERT INTO c VALUES (1)"
    migration = "CREATE VIEW w AS SELECT 1", "UPDATE p SET a = 3 WHERE a = 2"
    copy = "CREATE TABLE new(a UNIQUE)", "INSERT INTO new SELECT * FROM p", "DROP TABLE p"
    end = undo_of(tmp_path, first, "DELETE FROM c", migration, (*copy, "ALTER TABLE new RENAME TO p"))
    assert end == undone("+c(1)")


def test_a_new_row_is_not_taken_for_an_equal_one_that_was_inserted_later(tmp_path):
    assert undo_of(tmp_path, USERS, CY, "DELETE FROM users WHERE id = 3", CY) == in_doubt("users 3")


# The later children of a row.


def test_a_child_that_came_between_two_changes_of_a_row_keeps_its_value_from_going_back(tmp_path):
    assert undo_of(tmp_path, by_name(), (RENAME, ANN_IS_BOB), NOTE, COUNT, back=[2, 4]) == refused("users 2")


def test_a_child_that_came_between_two_updates_of_its_parent_leaves_a_doubt(tmp_path):
    assert undo_of(tmp_path, (*USERS, REVOKE), RENAME, GUEST, COUNT, back=[2, 4]) == in_doubt("users 2")


def test_a_child_that_went_before_an_update_does_not_hide_an_older_row_that_has_moved_there_since(tmp_path):
    transactions = CY, grant(8, 1), REVOKE, RENAME, "UPDATE grants SET user = 2"
    assert undo_of(tmp_path, USERS, *transactions, back=[2, 5]) == in_doubt("users 2")


@pytest.mark.parametrize(
    ("tables", "child"),
    [
        (["CREATE TABLE p(a COLLATE NOCASE UNIQUE)", "CREATE TABLE c(up REFERENCES p(a) ON DELETE CASCADE)"], "c"),
        (["CREATE TABLE p(a COLLATE NOCASE UNIQUE, up REFERENCES p(a) ON DELETE CASCADE)"], "p"),
    ],
)
def test_a_new_row_stays_for_a_child_in_any_table_that_spells_its_key_otherwise(tmp_path, tables, child):
    transactions = "INSERT INTO p(a) VALUES ('x')", f"INSERT INTO {child}(up) VALUES ('X')"
    assert undo_of(tmp_path, tables, *transactions, partial=True) == refused("p 1")


def test_a_parent_that_may_be_another_stays_with_whichever_of_its_children_stays(tmp_path):
    change, since = (BOB, EVE, GUEST, grant(9, 2), grant(10, 2)), ["UPDATE grants SET role = 0 WHERE id = 9"]
    end = undo_of(tmp_path, (*USERS, REVOKE), change, since=since, partial=True)
    assert end == undone("-grants(8, 2, 'guest')", "-grants(10, 2, 'guest')", naming=["grants 9", "users 2"])


def test_a_new_row_stays_for_a_newer_child_although_its_first_one_is_gone(tmp_path):
    swap = "DELETE FROM grants WHERE id = 8", grant(9, 3)
    assert undo_of(tmp_path, USERS, (CY, grant(8, 3)), swap, partial=True) == refused("users 3")


def test_a_cascade_is_noticed_although_the_undo_also_inserts_a_parent(tmp_path):
    moved = BOB, "INSERT INTO users VALUES (3, 'bob', 0)"
    assert undo_of(tmp_path, by_name("ON DELETE CASCADE"), moved, since=[NOTE]) == refused("notes 5")


# The later parents of a row.


def test_a_parent_that_comes_back_too_is_followed_from_the_first_change_of_its_child(tmp_path):
    assert undo_of(tmp_path, USERS, REVOKE, (BOB, EVE), grant(7, 2), BOB, back=[2, 4, 5]) == in_doubt("grants 7")


def test_none_of_several_rows_comes_back_to_the_successor_of_their_parent(tmp_path):
    end = undo_of(tmp_path, (*USERS, GUEST), "DELETE FROM grants", BOB, EVE, partial=True)
    assert end == refused("users 2", "grants 7", "grants 8")


def test_an_updated_row_does_not_go_back_to_the_successor_of_a_guessed_parent(tmp_path):
    first = USERS[0], USERS[2], "CREATE TABLE t AS SELECT 2 user_id"
    end = undo_of(tmp_path, first, (BOB, "UPDATE t SET user_id = 1"), EVE, partial=True)
    assert end == refused("users 2", "t 1")


def test_a_child_that_refers_to_the_new_value_of_a_parent_does_not_show_that_it_stayed(tmp_path):
    first = *USERS, by_name()[1], NOTE, grant(8, 1)
    assert undo_of(tmp_path, first, "DELETE FROM grants WHERE id = 8", (RENAME, ANN_IS_BOB)) == in_doubt("users 1")


def test_a_child_in_the_table_of_its_parent_does_not_show_that_it_stayed(tmp_path):
    first = *USERS, "ALTER TABLE users ADD COLUMN boss REFERENCES users", "UPDATE users SET boss = 2 WHERE id = 1"
    assert undo_of(tmp_path, first, REVOKE, RENAME) == in_doubt("users 2")


# What the later entries are.


@pytest.mark.parametrize("kind", [changes.UNKNOWN, changes.UNREADABLE])
@pytest.mark.parametrize(("table", "end"), [("users", in_doubt("users 2")), ("other", undone(ADMIN))])
def test_a_change_that_the_log_cannot_tell_leaves_a_doubt_about_its_table(tmp_path, monkeypatch, kind, table, end):
    unknown = [Change(table, kind, None, None, None)]
    monkeypatch.setattr(later, "history", lambda *args: (replace(step, changes=unknown) for step in history(*args)))
    assert undo_of(tmp_path, (*USERS, *OTHER), REVOKE, COUNT) == end


def test_the_schema_of_another_database_makes_no_entry_a_vacuum(tmp_path):
    growth = *MOVE, "INSERT INTO other VALUES (2, zeroblob(9000))"  # it writes the first page
    other = command("other", [1], [first_page(1)])
    end = undo_of(tmp_path, (*GAPS, *OTHER), "UPDATE t SET v = 1 WHERE rowid = 3", other, growth)
    assert end == undone("+t(0)", "-t(1)")


def test_a_virtual_table_does_not_hide_that_a_table_was_not_written(tmp_path):
    assert undo_of(tmp_path, (*USERS, FTS), DEMOTE, RENAME) == undone(*PROMOTED)


@pytest.mark.parametrize(("snapshot", "end"), [(4, undone(*PROMOTED)), (5, in_doubt("users 2"))])
def test_before_the_oldest_snapshot_no_untouched_row_removes_a_doubt(tmp_path, snapshot, end):
    transactions = "CREATE TABLE lost(a)", USERS, DEMOTE, COUNT, RENAME, COUNT
    whole = History(tmp_path, *transactions[:snapshot])
    state = snapshot_data(library=(whole.database.content(), b""))
    commands = [*whole.commands, *map(whole.database.run, transactions[snapshot:])]
    next(whole.home.path.glob("0*")).unlink()
    whole.home.write(2, commands[1:])
    whole.home.snapshot(snapshot).write_bytes(compress(state))
    assert whole.run(whole.script(3)) == end


# The work.


def test_the_database_is_copied_for_at_most_50_later_entries(tmp_path, monkeypatch):
    copies = spy(monkeypatch, later, "open_copy")
    renames = [RENAME.replace("rob", f"rob{number}") for number in range(51)]
    end = undo_of(tmp_path, USERS, DEMOTE, *renames)
    assert (end.verdict, end.said, copies.call_count) == ("in doubt", [Facts("users 2", "entry 53")], 50)


@pytest.mark.parametrize(("entries", "reads"), [([COUNT], 1), ([], 0)])
def test_the_later_entries_of_a_node_are_read_once_for_all_tables(tmp_path, monkeypatch, entries, reads):
    read = spy(monkeypatch, later, "history")
    tables = [f"CREATE TABLE {name} AS SELECT 0 v" for name in "abcd"]
    forth, back = [f"UPDATE {name} SET v = 1" for name in "abcd"], ("UPDATE a SET v = 0", "UPDATE b SET v = 0")
    end = undo_of(tmp_path, (*USERS, *tables), (*forth, REVOKE), back, *entries, back=[2, 3])
    assert (end.verdict, read.call_count) == ("undone", reads)


@pytest.mark.parametrize(("entries", "end"), [([COUNT], undone(ADMIN)), ([BOB, EVE], refused("users 2"))])
def test_an_archive_is_read_only_for_the_tables_that_matter(tmp_path, monkeypatch, entries, end):
    whole, archive = History(tmp_path, USERS, REVOKE, *entries), str(tmp_path / "archive")
    assert within("archive", str(whole.home), archive).code == 0
    read = spy(monkeypatch, later, "history")
    with open_log(DataPlace(archive, "archive", PackedFolder(archive, 1))) as log:
        assert whole.run(script(log, 2)) == end
    assert [call.args[-1] for call in read.call_args_list] == ["grants", "users"]


@pytest.mark.parametrize("module", [checks, later], ids=["rows", "later rows"])
def test_no_row_is_compared_with_each_of_the_others(tmp_path, monkeypatch, module):
    compared = spy(monkeypatch, module, "values_of")
    users = [f"INSERT INTO users VALUES ({id}, {id}, 0)" for id in range(10, 50)]
    guests = [grant(id, 1) for id in range(10, 50)]
    assert undo_of(tmp_path, (*USERS, *users), "DELETE FROM users WHERE id > 2", guests).verdict == "undone"
    assert compared.call_count < 20 * len(users)
