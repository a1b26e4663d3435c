"""A trigger that sets a column to the current time does not prevent an undo, which names what differs."""

from __future__ import annotations

import pytest

from dqshell.sqltext.assignments import assignments
from tests.facts import Facts
from tests.past.undoing import History, refused, undo_of, undone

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


@pytest.mark.parametrize(("reference", "row"), [("", 1), ("REFERENCES t", 2)])
def test_a_time_in_an_unrelated_table_or_in_place_of_null_is_data(tmp_path, reference, row):
    child = f"CREATE TABLE c(up {reference})", trigger("AFTER DELETE ON c", row="old.up")
    assert undo_of(tmp_path, (*TABLE, *child), f"INSERT INTO c VALUES ({row})") == refused(f"t {row}")


def test_a_trigger_that_also_sets_another_column_is_refused_with_its_name(tmp_path):
    assert undo_of(tmp_path, (*TABLE, trigger(value="datetime(), v = upper(v)")), CHANGE) == refused("v")
