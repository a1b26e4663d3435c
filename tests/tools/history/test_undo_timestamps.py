"""A trigger that sets a column to the current time does not prevent an undo, which names what differs."""

from itertools import count

import pytest

from dqshell.sqltext.assignments import assignments
from tests.facts import Facts
from tests.tools.history.undoing import History, refused, undo_of, undone

TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, v, at)", "INSERT INTO t VALUES (1, 'old', 7), (2, 'old', NULL)"
CHANGE = "UPDATE t SET v = 'new' WHERE id = 1"


def trigger(event="AFTER UPDATE ON t", value="CURRENT_TIMESTAMP", row="new.id"):
    return f'CREATE TRIGGER g {event} BEGIN UPDATE "T" SET [At] = {value} WHERE id = {row}; END'


@pytest.mark.parametrize(
    ("value", "is_time"),
    [
        ("current_timestamp", True),
        ("DateTime( /* v */ )", True),
        ("(datetime('NOW', 'localtime'))", True),
        ('datetime("now")', True),
        ("strftime('%s')", True),
        ("strftime('%Y-%m-%dT%H:%M:%f', 'now') || 'Z'", True),
        ("CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER)", True),
        ("(SELECT unixepoch('subsec'))", True),
        ("CASE WHEN new.at IS old.at THEN unixepoch() ELSE new.at END", True),
        ("'now'", False),
        ("'CURRENT_TIMESTAMP'", False),
        ("at + 1 /* datetime() */", False),
        ("datetime(0)", False),
        ("unixepoch() - new.started", False),
    ],
)
def test_the_current_time_is_known_in_its_usual_spellings(value, is_time):
    found = assignments(f"update t set (a, `set`) = (1, 2), AT = {value} where id = 1")
    assert list(found) == [("a", False), ("set", False), ("at", is_time)]


@pytest.mark.parametrize("partial", [False, True])
@pytest.mark.parametrize(
    ("event", "change", "differs"),
    [
        ("AFTER UPDATE ON t", CHANGE, True),
        ("AFTER UPDATE ON t FOR EACH ROW WHEN new.at <= old.at", CHANGE, True),
        ("AFTER UPDATE ON t WHEN new.at = old.at", CHANGE, False),
        ("AFTER UPDATE OF v ON t", CHANGE, False),
        ("BEFORE UPDATE ON t", CHANGE, False),
        ("AFTER INSERT ON t", "DELETE FROM t", False),
    ],
)
def test_the_time_comes_back_or_is_named(tmp_path, event, change, differs, partial):
    history = History(tmp_path, (*TABLE, trigger(event)), change)
    assert history.undo(2, partial=partial)[:2] == ("undone", [Facts("notice", "t.at", "1 row")] * differs)
    assert history.connection.execute("SELECT v, at != 7 FROM t").fetchall() == [("old", differs), ("old", None)]


@pytest.mark.parametrize(
    ("change", "end"),
    [
        (CHANGE, undone("-t(1, 'new', 9)", "+t(1, 'old', 9)", naming=["t.at"])),
        ("UPDATE t SET at = 8 WHERE id = 1", refused("t 1")),
    ],
)
def test_a_time_that_was_set_later_is_not_overwritten(tmp_path, change, end):
    assert undo_of(tmp_path, (*TABLE, trigger("AFTER UPDATE OF v ON t")), change, "UPDATE t SET at = 9") == end


def test_the_time_of_a_parent_is_named(tmp_path):
    child = "CREATE TABLE c(up REFERENCES t)", trigger("AFTER DELETE ON c", row="old.up")
    assert undo_of(tmp_path, (*TABLE, *child), "INSERT INTO c VALUES (1)")[:2] == ("undone", [Facts("t.at", "1 row")])


@pytest.mark.parametrize(("reference", "row"), [("", 1), ("UNIQUE REFERENCES c(up)", 1), ("REFERENCES t", 2)])
def test_a_time_in_an_unrelated_table_or_in_place_of_null_is_data(tmp_path, reference, row):
    child = f"CREATE TABLE c(up {reference})", trigger("AFTER DELETE ON c", row="old.up")
    assert undo_of(tmp_path, (*TABLE, *child), f"INSERT INTO c VALUES ({row})") == refused(f"t {row}")


def test_a_trigger_that_also_sets_another_column_is_refused_with_its_name(tmp_path):
    assert undo_of(tmp_path, (*TABLE, trigger(value="datetime(), v = upper(v)")), CHANGE) == refused("v")


ADD = "INSERT INTO t VALUES (3, 'new', 1)"
ON_V = trigger("AFTER UPDATE OF v ON t")


def set_time(time):
    return f"UPDATE t SET at = {time} WHERE id = 1"


def first_row(history):
    return history.connection.execute("SELECT v, at FROM t WHERE id = 1").fetchone()


@pytest.mark.parametrize(("undos", "time"), [([2], 9), ([4, 2], 8), ([4, 3, 2], 7)])
def test_a_later_time_stays_until_it_is_undone_itself(tmp_path, undos, time):
    table = TABLE[0].replace("KEY", "KEY AUTOINCREMENT"), TABLE[1]
    history = History(tmp_path, (*table, ON_V), CHANGE, set_time(8), set_time(9))
    for entry in undos:
        history.undo(entry)
    assert first_row(history) == ("old", time)


@pytest.mark.parametrize(("change", "undos"), [(CHANGE, [4, 3]), (set_time(8), [4, 3]), (CHANGE, [3])])
def test_a_time_that_only_an_undo_has_moved_comes_back(tmp_path, change, undos):
    child = "CREATE TABLE c(up REFERENCES t)", trigger("AFTER DELETE ON c", row="old.up")
    history = History(tmp_path, (*TABLE, *child), change, "INSERT INTO c VALUES (1)", set_time(9))
    for entry in undos:
        history.undo(entry)
    _, moved = first_row(history)
    history.undo(2)
    assert first_row(history) == ("old", 7 if 4 in undos else moved)


def test_a_later_change_of_more_than_the_time_is_not_overwritten(tmp_path):
    assert undo_of(tmp_path, (*TABLE, ON_V), CHANGE, CHANGE.replace("new", "newer")) == refused("t 1")


def test_a_time_that_was_set_later_and_set_back_is_undone(tmp_path):
    end = undo_of(tmp_path, (*TABLE, ON_V), (CHANGE, set_time(8)), set_time(9), set_time(8))
    assert end == undone("-t(1, 'new', 8)", "+t(1, 'old', 7)")


def test_a_time_from_between_two_undone_entries_is_not_expected(tmp_path):
    history = History(tmp_path, (*TABLE, ON_V), CHANGE, set_time(9))
    history.undo(3)
    history.commit(set_time(8))
    assert history.undo(2, 5) == undone("-t(1, 'new', 8)", "+t(1, 'old', 7)")


def test_a_later_time_does_not_keep_other_rows_from_being_undone(tmp_path):
    end = undo_of(tmp_path, (*TABLE, ON_V), (set_time(8), ADD), set_time(9))
    assert end == undone("-t(3, 'new', 1)", naming=["t.at"])


def test_a_partial_undo_leaves_a_time_alone_that_is_back_already(tmp_path):
    end = undo_of(tmp_path, (*TABLE, ON_V), (set_time(8), ADD), set_time(9), since=[set_time(7)], partial=True)
    assert end == undone("-t(3, 'new', 1)")


@pytest.mark.parametrize("value", ["datetime()", "5"])
def test_a_column_that_was_added_later_has_no_old_value_to_get(tmp_path, value):
    later = "ALTER TABLE t ADD at", trigger("AFTER UPDATE OF v ON t", value)
    table = *TABLE, "ALTER TABLE t DROP at"
    history = History(tmp_path, table, (CHANGE, "INSERT INTO t VALUES (3, 'new')"), later)
    assert history.undo(2)[:2] == ("undone", [])
    assert history.connection.execute("SELECT v FROM t").fetchall() == [("old",), ("old",)]


def test_a_row_that_has_nothing_but_a_time_comes_back(tmp_path):
    table = "CREATE TABLE t AS SELECT 7 at", "CREATE TRIGGER g AFTER UPDATE ON t BEGIN UPDATE t SET at = time(); END"
    assert undo_of(tmp_path, table, "DELETE FROM t", partial=True) == undone("+t(7)")


@pytest.mark.parametrize(("beside", "time"), [([], 7), (["UPDATE u SET v = 2"], 8), (["UPDATE u SET v = 2", ADD], 7)])
def test_a_partial_undo_must_restore_more_than_times_if_more_was_changed(tmp_path, beside, time):
    schema = *TABLE, ON_V, "CREATE TABLE u AS SELECT 1 v"
    history = History(tmp_path, schema, (set_time(8), *beside), "UPDATE u SET v = 3")
    history.undo(2, partial=True)
    assert first_row(history) == ("old", time)


@pytest.mark.parametrize(
    ("other", "is_back"),
    [
        ("BEFORE UPDATE ON t WHEN new.at = 7 AND new.v = old.v BEGIN SELECT RAISE(ABORT, 'no'); END", False),
        ("BEFORE DELETE ON t BEGIN SELECT RAISE(ABORT, 'no'); END", True),
        ("AFTER UPDATE ON t WHEN new.at = 7 AND new.v = old.v BEGIN DELETE FROM t WHERE id = 2; END", False),
    ],
)
def test_a_time_is_not_set_back_if_another_trigger_may_react(tmp_path, other, is_back):
    history = History(tmp_path, (*TABLE, ON_V, f"CREATE TRIGGER h {other}"), CHANGE)
    assert (history.undo(2).verdict, first_row(history) == ("old", 7)) == ("undone", is_back)


def test_a_time_that_any_update_sets_is_set_only_once(tmp_path):
    history = History(tmp_path, (*TABLE, trigger(value="datetime()")), CHANGE)
    history.connection.create_function("datetime", 0, count(100).__next__)
    history.undo(2)
    assert first_row(history) == ("old", 100)


@pytest.mark.parametrize(
    "other", ["CREATE UNIQUE INDEX one ON t(at)", "CREATE TRIGGER h AFTER DELETE ON t BEGIN UPDATE t SET at = 0; END"]
)
def test_a_time_that_is_unique_or_also_gets_other_values_is_data(tmp_path, other):
    assert undo_of(tmp_path, (*TABLE, trigger(), other), CHANGE) == refused("column at")


def test_a_time_of_creation_that_was_changed_later_is_a_conflict(tmp_path):
    assert undo_of(tmp_path, (*TABLE, trigger("AFTER INSERT ON t")), ADD, "UPDATE t SET at = 9") == refused("t 3")


def test_a_time_of_creation_comes_back_although_that_moves_another_time(tmp_path):
    other = "CREATE TRIGGER h AFTER UPDATE ON t BEGIN UPDATE t SET v = datetime() WHERE id = new.id; END"
    history = History(tmp_path, (*TABLE, trigger("AFTER INSERT ON t"), other), "DELETE FROM t WHERE id = 1")
    assert (history.undo(2).said, first_row(history)[1]) == ([Facts("notice", "t.v")], 7)


def test_no_trigger_is_blamed_for_a_column_that_it_does_not_set(tmp_path):
    assert undo_of(tmp_path, (*TABLE, ON_V), CHANGE, since=["CREATE UNIQUE INDEX one ON t(v)"]) == refused("constraint")


@pytest.mark.parametrize("later", [[], [set_time(9)]])
@pytest.mark.parametrize("time", [5, 7])
def test_a_partial_undo_keeps_the_time_of_a_row_that_was_put_back_by_hand(tmp_path, later, time):
    by_hand = [CHANGE.replace("new", "old"), set_time(time)]
    end = undo_of(tmp_path, (*TABLE, ON_V), (CHANGE, ADD), *later, since=by_hand, partial=True)
    assert end.changes == ["-t(3, 'new', 1)"]
