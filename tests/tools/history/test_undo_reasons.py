"""The script of an undo says what it does, and names the true obstacles and no others."""

import pytest

from tests.facts import Facts
from tests.tools.history import test_undo_references as references
from tests.tools.history.test_undo_references import BOB, COUNT, CY, DEMOTE, RENAME, REVOKE, USERS
from tests.tools.history.test_undo_script import (
    DELETE,
    FTS,
    GONE,
    INDEX,
    INDEXING,
    INSERT,
    LOOSE,
    NEW,
    OTHER,
    ROWS,
    TABLE,
    UPDATE,
    UPDATED,
    trigger,
)
from tests.tools.history.undoing import History, refused, undo_of, undone

# The text.


@pytest.mark.parametrize(
    ("back", "partial", "facts"),
    [
        ([2], False, ["entry 2", "all or nothing"]),
        ([2, 4], True, ["2 entries", "from 2 to 4", "skipping"]),
        ([2, 3, 4], False, ["3 entries", "from 2 to 4", "all or nothing"]),
    ],
)
def test_the_script_begins_with_what_it_undoes(tmp_path, back, partial, facts):
    lines = History(tmp_path, ROWS, INSERT, UPDATE, DELETE, INDEX).script(*back, partial=partial)
    assert lines[:2] == [Facts("--", "library", *facts), Facts("--", "entry 5")]


def test_the_checks_of_many_rows_are_spread_over_statements_of_moderate_size(tmp_path):
    rows = [f"INSERT INTO t VALUES ({id}, {id}, hex(zeroblob(500)))" for id in range(40)]
    statements = "\n".join(History(tmp_path, TABLE, rows).script(2)).split(";")
    sizes = [len(one) for one in statements if "changed or deleted" in one]
    assert (len(sizes), max(sizes) < 20_000) == (3, True)


# The reasons.


def test_a_row_that_is_certainly_another_one_is_named_without_its_parent(tmp_path):
    other = "INSERT INTO grants VALUES (7, 2, 'other')"
    assert undo_of(tmp_path, USERS, DEMOTE, REVOKE, other, since=[COUNT]) == refused("grants 7")


@pytest.mark.parametrize("partial", [False, True])
@pytest.mark.parametrize(
    ("change", "facts"),
    [(FTS, ["fts", "created it"]), ("ALTER TABLE t ADD COLUMN more", ["t", "definition was changed"])],
)
def test_a_definition_that_stays_is_called_new_or_changed(tmp_path, change, facts, partial):
    said = undo_of(tmp_path, ROWS, change, partial=partial).said
    assert (said[0], [line for line in said if "fts_" in line]) == (Facts(*facts), [])


def test_a_new_table_is_named_with_the_old_one_that_now_refers_to_it(tmp_path):
    assert undo_of(tmp_path, ROWS, (*NEW, "ALTER TABLE t ADD COLUMN more REFERENCES new")) == refused("t", "new")


def test_a_virtual_table_is_named_although_the_table_behind_it_is_gone(tmp_path):
    again = "DROP TABLE fts", FTS.replace("(x)", "(x, content='')")
    assert undo_of(tmp_path, FTS, "INSERT INTO fts VALUES ('x')", again).said[0] == Facts("fts", "virtual")


def test_no_trigger_runs_if_a_whole_undo_has_a_conflict(tmp_path):
    guard = trigger("BEFORE DELETE", "SELECT RAISE(ABORT, 'no')")
    end = undo_of(tmp_path, (*ROWS, guard), (INSERT, UPDATE), since=["UPDATE t SET v = 5 WHERE id = 1"])
    assert end == refused("t 1")


def test_a_parent_whose_key_a_trigger_has_taken_is_named_and_not_inserted(tmp_path):
    first = *ROWS, *OTHER, "CREATE TABLE c(id REFERENCES t)"
    taking = trigger("AFTER INSERT", "INSERT INTO t VALUES (2, 'z', 0)", "other")
    guard = trigger("BEFORE INSERT", "SELECT RAISE(ABORT, 'twice') FROM t WHERE id = new.id", name="single")
    assert undo_of(tmp_path, first, (DELETE, "DELETE FROM other"), (taking, guard)) == refused("t 2")


def test_rows_that_have_exchanged_a_generated_unique_value_are_named(tmp_path):
    first = "CREATE TABLE t(id INTEGER PRIMARY KEY, a, g AS (a) STORED UNIQUE)", "INSERT INTO t VALUES (1, 1), (2, 2)"
    swap = [f"UPDATE t SET a = {new} WHERE a = {old}" for old, new in ("13", "21", "32")]
    assert sorted(undo_of(tmp_path, first, swap).said) == [Facts("t 1"), Facts("t 2")]


def test_an_equal_row_does_not_count_for_one_that_a_trigger_keeps_away(tmp_path):
    guard = trigger("BEFORE INSERT", "SELECT RAISE(IGNORE)")
    first = *LOOSE, "INSERT INTO t VALUES ('b')"
    assert undo_of(tmp_path, first, "DELETE FROM t WHERE rowid = 2", guard) == refused("t 2")


# What is no obstacle.


def test_a_row_that_was_renamed_and_then_deleted_comes_back(tmp_path):
    assert undo_of(tmp_path, (*USERS, REVOKE), RENAME, BOB, back=[2, 3]) == undone("+users(2, 'bob', 0)")


def test_a_child_is_taken_back_while_its_value_returns_to_a_deleted_parent(tmp_path):
    first = *references.by_name(), references.NOTE, "ALTER TABLE notes ADD COLUMN n"
    end = undo_of(tmp_path, first, (BOB, CY.replace("cy", "bob"), "UPDATE notes SET n = 1"))
    assert end == undone("+users(2, 'bob', 0)", "-users(3, 'bob', 0)", "+notes(5, 'bob', None)", "-notes(5, 'bob', 1)")


@pytest.mark.parametrize(
    ("change", "changes"),
    [
        ("UPDATE t SET v = 1", ["+t('a', 0)", "-t('a', 1)"]),
        (("DELETE FROM t WHERE k = 'a'", "UPDATE t SET v = 1"), ["+t('a', 0)"]),
    ],
)
def test_a_row_does_not_depend_on_one_whose_key_differs_only_in_case(tmp_path, change, changes):
    first = "CREATE TABLE t(k TEXT PRIMARY KEY, v)", "INSERT INTO t VALUES ('a', 0), ('A', 0)"
    end = undo_of(tmp_path, first, change, since=["UPDATE t SET v = 5 WHERE k = 'A'"], partial=True)
    assert end == undone(*changes, naming=["t 'A'"])


def test_a_row_does_not_depend_on_one_whose_unchanged_unique_value_differs_only_in_case(tmp_path):
    first = TABLE, "INSERT INTO t VALUES (1, 'a', 0), (2, 'A', 0)"
    end = undo_of(tmp_path, first, "UPDATE t SET v = 1", since=["UPDATE t SET v = 5 WHERE id = 2"], partial=True)
    assert end == undone(*UPDATED, naming=["t 2"])


def test_a_trigger_with_the_name_of_a_child_table_is_no_change_of_the_schema(tmp_path):
    first = *USERS, *OTHER, trigger("AFTER INSERT", "SELECT 1", "other", "grants")
    assert undo_of(tmp_path, first, COUNT) == undone("+users(2, 'bob', 0)", "-users(2, 'bob', 1)")


def test_a_trigger_that_stays_does_not_hold_back_the_table_of_the_same_name(tmp_path):
    namesake = trigger("AFTER INSERT", "SELECT 1", name="t")
    end = undo_of(tmp_path, (*ROWS, namesake), ("DROP TRIGGER t", UPDATE), namesake, partial=True)
    assert end == undone(*UPDATED, naming=["trigger"])


def test_a_trigger_may_take_a_row_back_by_replacing_it(tmp_path):
    first = *ROWS, *OTHER, trigger("AFTER UPDATE", "REPLACE INTO other VALUES (new.id, new.v)")
    assert undo_of(tmp_path, first, UPDATE, partial=True) == undone(*UPDATED, "+other(1, 0)", "-other(1, 1)")


@pytest.mark.parametrize(
    ("change", "event", "end"),
    [
        (DELETE, "UPDATE", undone("+t(2, 'b', 0, 0)")),
        (DELETE, "DELETE", undone("+t(2, 'b', 0, 0)")),
        (UPDATE, "INSERT", undone("+t(1, 'a', 0, 0)", "-t(1, 'a', 1, 1)")),
        (UPDATE, "UPDATE OF u", undone("+t(1, 'a', 0, 0)", "-t(1, 'a', 1, 1)")),
        (UPDATE, "UPDATE OF v", refused("fts")),
    ],
)
def test_only_a_trigger_that_the_undo_fires_can_change_a_virtual_table(tmp_path, change, event, end):
    first = TABLE.replace(" v)", " v, g AS (v) STORED)"), ROWS[1], FTS
    assert undo_of(tmp_path, first, change, trigger(f"AFTER {event}", "INSERT INTO fts VALUES (1)")) == end


def test_a_full_text_index_is_taken_back_beside_a_trigger_with_a_function_of_the_node(tmp_path):
    forgetting = trigger("AFTER DELETE", "DELETE FROM fts WHERE rowid = old.id", name="d")
    first = *ROWS, FTS, INDEXING, forgetting
    history = History(tmp_path, first, (INSERT, UPDATE), trigger("AFTER UPDATE", "SELECT own()"))
    history.connection.create_function("own", 0, int)
    assert history.run(history.script(2)) == undone(*GONE, *UPDATED, "-fts('c')")
