"""An undo reads the later entries of any log, and its work grows only in step with their number."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from dqshell.node_data.places.data_places import DataPlace
from dqshell.node_data.places.packed import PackedFolder
from dqshell.node_data.replay.timed_log import open_log
from dqshell.tools.history import changes
from dqshell.tools.history.changes import Change
from dqshell.tools.history.history import history
from dqshell.tools.history.undo import checks, later
from tests.cli.program import within
from tests.data_directory.build import command, compress, first_page, snapshot_data
from tests.facts import Facts
from tests.tools.history.test_undo_references import (
    ADMIN,
    BOB,
    COUNT,
    DEMOTE,
    EVE,
    PROMOTED,
    RENAME,
    REVOKE,
    USERS,
    grant,
)
from tests.tools.history.test_undo_script import FTS, GAPS, MOVE, OTHER
from tests.tools.history.undoing import History, in_doubt, refused, script, undo_of, undone


def spy(monkeypatch, module, name):
    monkeypatch.setattr(module, name, Mock(wraps=getattr(module, name)))
    return getattr(module, name)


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
