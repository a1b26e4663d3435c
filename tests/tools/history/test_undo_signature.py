"""A row that an earlier undo has put back counts as the same row, but only if the log leaves no doubt about that."""

from __future__ import annotations

import pytest

from dqshell.data_directory.header import MAGIC
from tests.data_directory.build import SIZE, command, first_page
from tests.tools.history.test_undo_identity import BOB, EVE, GUEST, RENAME, REVOKE, VACUUM, users
from tests.tools.history.test_undo_steps import BOB_AGAIN, LIKE_BOB
from tests.tools.history.undoing import ELECTION, MEMBERS, RECOVERY, History, in_doubt, refused, undo_of, undone

STAMP = "CREATE TRIGGER g AFTER UPDATE OF kind ON users BEGIN UPDATE users SET n = datetime() WHERE id = new.id; END"
TOUCH = "UPDATE users SET n = n + 1"
CY = "INSERT INTO users VALUES (3, 'person', 'cy', 0)"
GRANTED = undone("+grants(2, 'admin')")
SIGNED = BOB_AGAIN, "PRAGMA application_id=0"


@pytest.mark.parametrize(
    ("before", "end"),
    [(ELECTION, GRANTED), (MEMBERS, GRANTED), (RECOVERY, in_doubt("users 2"))],
    ids=["election", "members", "recovery"],
)
def test_a_change_on_stopped_nodes_is_not_taken_for_an_undo(tmp_path, before, end):
    assert undo_of(tmp_path, users(), REVOKE, BOB, before, SIGNED) == end


@pytest.mark.parametrize(
    ("places", "end"), [([24, 27, 92, 99], GRANTED), ([28], in_doubt("users 2")), ([91], in_doubt("users 2"))]
)
def test_only_the_counters_and_the_version_of_sqlite_may_differ_in_the_first_page(tmp_path, places, end):
    history = History(tmp_path, users(), REVOKE, BOB)
    entry = bytearray(history.database.run(*SIGNED))
    for place in places:
        entry[entry.index(MAGIC) + place] ^= 1
    repair = command("library", [1], [history.database.content()[:SIZE]])
    history.home.write(4, [bytes(entry), repair])
    assert history.run(history.script(2)) == end


def test_the_first_page_is_compared_with_its_latest_version_in_the_same_database(tmp_path):
    between = "PRAGMA user_version=1", command("other", [1], [first_page(1)])
    assert undo_of(tmp_path, users(), REVOKE, BOB, *between, SIGNED) == GRANTED


def test_of_two_first_pages_in_an_entry_the_last_counts(tmp_path):
    history = History(tmp_path, users(), REVOKE, BOB)
    pages = []
    for statements in SIGNED, ["PRAGMA user_version=1"]:
        entry = history.database.run(*statements)
        pages += [entry[at : at + SIZE] for at in range(entry.index(MAGIC), len(entry), SIZE)]
    history.home.write(4, [command("library", [1, 2, 3, 1], pages)])
    assert history.run(history.script(2)) == in_doubt("users 2")


@pytest.mark.parametrize("auto_vacuum", ["NONE", "FULL"])
def test_a_transaction_that_frees_the_pages_that_it_took_is_no_undo(tmp_path, auto_vacuum):
    schema = *users(), "CREATE TABLE big(v)", f"PRAGMA auto_vacuum={auto_vacuum}", *VACUUM
    fill, empty = "INSERT INTO big VALUES (zeroblob({}))", "DELETE FROM big"
    later = BOB, fill.format(40_000), empty, (BOB_AGAIN, fill.format(9000), empty)
    assert undo_of(tmp_path, schema, REVOKE, *later) == in_doubt("entry 6 put the deleted row back")


def test_an_entry_is_no_undo_if_the_log_lacks_the_first_page_before_it(tmp_path):
    views = [f"CREATE VIEW v{number} AS SELECT '{'x' * 2000}'" for number in range(4)]  # the schema leaves that page
    history = History(tmp_path, (*users(), *views), (TOUCH, "UPDATE grants SET role = 'guest'"), REVOKE, BOB, SIGNED)
    history.compact()
    history.home.write(2, history.commands[1:])
    assert history.undo(3) == refused("users 2")


def test_a_vacuum_right_after_a_snapshot_is_no_undo(tmp_path):
    history = History(tmp_path, ("CREATE TABLE t(v)", "INSERT INTO t(rowid, v) VALUES (2, 'old'), (3, 'new')"))
    history.compact()
    history.commit("UPDATE t SET v = 'new'")
    history.commit(*VACUUM)
    assert history.undo(2) == refused("other rowids")


def test_one_row_that_has_a_double_leaves_the_whole_undo_in_doubt(tmp_path):
    history = History(tmp_path, (*users(), REVOKE), (BOB, CY), (BOB_AGAIN, GUEST), REVOKE, BOB)
    history.undo(2)
    assert history.undo(4) == in_doubt("users 2")


def test_a_row_that_came_back_under_another_rowid_is_not_its_former_owner(tmp_path):
    table = "CREATE TABLE t(v)", "INSERT INTO t VALUES (1), (2)"
    later = "DELETE FROM t WHERE rowid = 2", "DELETE FROM t", "INSERT INTO t VALUES (3)"
    history = History(tmp_path, table, "UPDATE t SET v = 1", *later)
    history.undo(4, partial=True)
    assert history.undo(2) == in_doubt("t 2")


def test_a_partial_undo_that_only_updates_rows_without_a_key_is_recognized(tmp_path):
    history = History(tmp_path, users(), REVOKE, (BOB, "UPDATE grants SET role = 'guest'"))
    history.undo(3, partial=True)
    assert history.undo(2) == GRANTED


@pytest.mark.parametrize("mistakes", [(TOUCH, BOB), ((BOB, CY), "DELETE FROM users WHERE id = 3", CY)])
def test_an_undo_of_several_entries_is_recognized(tmp_path, mistakes):
    history = History(tmp_path, (*users(), STAMP), REVOKE, *mistakes)
    history.undo(*range(3, 3 + len(mistakes)))
    assert history.undo(2) == GRANTED


def test_a_partial_undo_is_recognized_although_another_row_stays(tmp_path):
    renames = [f"UPDATE users SET name = '{name}'" for name in ("amy", "ada")]
    history = History(tmp_path, (*users(), STAMP), REVOKE, (BOB, TOUCH), *renames)
    history.undo(3, 5, partial=True)
    assert history.undo(2) == GRANTED


def test_a_double_that_is_redone_in_place_of_its_successor_is_still_in_doubt(tmp_path):
    history = History(tmp_path, users(), REVOKE, BOB, BOB_AGAIN)
    history.undo(4)
    history.commit(EVE)
    history.undo(5, 6)
    assert history.undo(2) == in_doubt("users 2")


def test_a_row_that_was_put_back_does_not_get_the_children_of_its_double_from_another_table(tmp_path):
    copy = users()[0].replace("users", "copy"), "INSERT INTO copy SELECT * FROM users"
    exchange = "DROP TABLE users", "ALTER TABLE copy RENAME TO users"
    history = History(tmp_path, (*users(), REVOKE, *copy), BOB, *exchange, GUEST, REVOKE, BOB)
    history.undo(2)
    assert history.undo(6) == in_doubt("users 2")


def test_an_undo_of_a_time_does_not_hide_what_came_between_two_undone_entries(tmp_path):
    history = History(tmp_path, (*users(), STAMP), REVOKE, (BOB, EVE), (LIKE_BOB, f"{TOUCH} WHERE id = 2"))
    history.undo(3, 4)
    assert history.undo(2, 4) == in_doubt("users 2")


def test_the_first_undo_after_a_snapshot_is_not_taken_for_a_vacuum(tmp_path):
    history = History(tmp_path, ("CREATE TABLE t(v)", "INSERT INTO t VALUES (1), (2)"))
    history.compact()
    history.commit("UPDATE t SET v = 5 WHERE v = 2")
    history.commit("DELETE FROM t WHERE v = 1", "INSERT INTO t VALUES (3)")
    history.undo(3)
    assert history.undo(2) == undone("-t(5)", "+t(2)")


def test_autoincrement_proves_nothing_in_a_table_that_was_made_anew(tmp_path):
    schema = users("INTEGER PRIMARY KEY AUTOINCREMENT")
    assert undo_of(tmp_path, schema, REVOKE, "DROP TABLE users", (schema[0], BOB_AGAIN)) == in_doubt("users 2")


def test_a_doubt_about_a_parent_does_not_hide_that_it_has_taken_the_name_of_another(tmp_path):
    notes = "CREATE TABLE notes(who REFERENCES users (name))", "INSERT INTO notes VALUES ('ann')"
    later = "DELETE FROM users", BOB_AGAIN, RENAME.replace("rob", "ann")
    assert undo_of(tmp_path, (*users(), *notes), "DELETE FROM notes", *later) == refused("entry 5")


def test_a_row_that_came_and_went_between_two_undone_entries_was_not_put_back(tmp_path):
    assert undo_of(tmp_path, (*users(), REVOKE), BOB, EVE, BOB, EVE, back=(2, 5)) == refused(
        "entry 3 inserted another row"
    )


def test_the_first_entry_that_has_replaced_a_table_is_named(tmp_path):
    start = "CREATE TABLE t AS SELECT 1 v", "UPDATE t SET v = 2"
    away, back = "ALTER TABLE t RENAME TO b", "ALTER TABLE b RENAME TO t"
    assert undo_of(tmp_path, *start, away, back, away, *[ELECTION] * 2, back) == refused("entry 4")
