"""A trigger that keeps a log does not prevent an undo. One that would change or double the rows does."""

import pytest

from tests.facts import Facts
from tests.tools.history.undoing import History, RealNode, refused, undo_of


def logging(event: str, kind: int, row: str, when: str = "") -> str:
    insert = f"INSERT INTO changes(kind, what, at) VALUES ({kind}, {row}.uuid, datetime('now'))"
    return f"CREATE TRIGGER log_{kind} AFTER {event} ON machines {when} BEGIN {insert}; END"


def schema(counter: str = "AUTOINCREMENT") -> tuple[str, ...]:
    """As in Juju: each change of a row adds one to a table that the program reads, and soon empties."""
    return (
        "CREATE TABLE kinds(id INT PRIMARY KEY)",
        "INSERT INTO kinds VALUES (1), (2), (4)",
        f"CREATE TABLE changes(id INTEGER PRIMARY KEY {counter}, kind INT REFERENCES kinds, what, at DATETIME)",
        "CREATE TABLE machines(uuid TEXT PRIMARY KEY, name)",
        logging("INSERT", 1, "new"),
        logging("UPDATE", 2, "old", "WHEN new.name != old.name"),
        logging("DELETE", 4, "old"),
        "INSERT INTO machines VALUES ('a', 'one'), ('b', 'two')",
    )


CHANGE = (
    "DELETE FROM machines WHERE uuid = 'a'",
    "UPDATE machines SET name = 'other'",
    "INSERT INTO machines VALUES ('c', 'three')",
)
PRUNE = "DELETE FROM changes"
MACHINES = [("a", "one"), ("b", "two")]


def machines_and_changes(history):
    """The machines, and the number of rows in the audit table."""
    [(count,)] = history.connection.execute("SELECT count(*) FROM changes")
    return history.connection.execute("SELECT * FROM machines ORDER BY 1").fetchall(), count


@pytest.mark.parametrize("partial", [False, True])
@pytest.mark.parametrize(
    ("counter", "later", "since", "count"),
    [
        ("AUTOINCREMENT", (), (), 5),
        ("AUTOINCREMENT", (PRUNE,), (), 3),
        ("AUTOINCREMENT", (), (PRUNE,), 3),
        ("", (), (), 5),
        ("", (PRUNE, "INSERT INTO changes(kind) VALUES (1), (1), (1)"), (), 6),  # other rows have got the ids
    ],
)
def test_rows_that_triggers_add_to_a_log_are_a_notice(tmp_path, counter, later, since, count, partial):
    history = History(tmp_path, schema(counter), CHANGE, *later)
    for statement in since:
        history.connection.execute(statement)
    assert history.undo(2, partial=partial).said == [Facts("notice", "3 rows", "changes")]
    assert machines_and_changes(history) == (MACHINES, count)


def test_a_log_that_forbids_deleting_keeps_its_rows(tmp_path):
    guard = "CREATE TRIGGER guard BEFORE DELETE ON changes BEGIN SELECT RAISE(ABORT, 'never'); END"
    history = History(tmp_path, (*schema(), guard), CHANGE)
    assert history.undo(2).said == [Facts("notice", "changes", "stay"), Facts("notice", "3 rows")]
    assert machines_and_changes(history) == (MACHINES, 8)


@pytest.mark.parametrize(
    "body",
    [
        "INSERT INTO t VALUES (new.a + 10)",
        "UPDATE other SET n = n + 1",
        "DELETE FROM other",
        "INSERT INTO other(n) VALUES (7); DELETE FROM other WHERE id = 1",
        "INSERT INTO other VALUES (1, 7) ON CONFLICT DO UPDATE SET n = 7",
    ],
)
def test_a_trigger_that_does_more_than_add_rows_elsewhere_is_refused(tmp_path, body):
    tables = "CREATE TABLE t AS SELECT 1 a", "CREATE TABLE other(id INTEGER PRIMARY KEY, n)"
    trigger = f"CREATE TRIGGER g AFTER INSERT ON t BEGIN {body}; END"
    end = undo_of(tmp_path, (*tables, "INSERT INTO other VALUES (1, 0)", trigger), "DELETE FROM t")
    assert end == refused("would change this row")


def test_a_trigger_that_replaces_a_row_by_its_id_has_not_only_added_one(tmp_path):
    tables = "CREATE TABLE t(a)", "CREATE TABLE last(id INTEGER PRIMARY KEY, n)", "INSERT INTO last VALUES (1, 0)"
    trigger = "CREATE TRIGGER g AFTER DELETE ON t BEGIN REPLACE INTO last VALUES (1, old.a); END"
    end = undo_of(tmp_path, (*tables, trigger), "INSERT INTO t VALUES (1)")
    assert end == refused("last")


def test_a_row_that_a_trigger_replaces_by_a_unique_value_is_noticed(tmp_path):
    tables = "CREATE TABLE t(a)", "CREATE TABLE last(id INTEGER PRIMARY KEY, u UNIQUE, v UNIQUE)"
    trigger = "CREATE TRIGGER g AFTER DELETE ON t BEGIN REPLACE INTO last VALUES (1, 1, 9); END"
    first = *tables, trigger, "INSERT INTO last VALUES (1, 1, 1)"
    change = "INSERT INTO t VALUES (1)", "UPDATE last SET v = 2"
    assert Facts("last", "replaces") in undo_of(tmp_path, first, change, "INSERT INTO last VALUES (2, 2, 9)").said


@pytest.mark.parametrize(("partial", "changes"), [(False, []), (True, ["+t(5, 1)", "-t(6, 1)"])])
def test_a_row_that_a_trigger_changes_again_is_named(tmp_path, partial, changes):
    trigger = "CREATE TRIGGER g AFTER UPDATE OF a ON t BEGIN UPDATE t SET n = n + 1; END"
    end = undo_of(tmp_path, ("CREATE TABLE t AS SELECT 5 a, 0 n", trigger), "UPDATE t SET a = 6", partial=partial)
    assert (end.said, end.changes) == ([Facts("t 1", "trigger", "n")], changes)


@pytest.mark.parametrize("column", ["a", "b"])
def test_a_trigger_is_noticed_whichever_row_gets_its_column_back(tmp_path, column):
    tables = "CREATE TABLE t(a, b)", "INSERT INTO t VALUES (1, 1), (2, 2)", "CREATE TABLE other AS SELECT 0 n"
    change = "UPDATE t SET a = 0 WHERE a = 1", "UPDATE t SET b = 0 WHERE a = 2"
    trigger = f"CREATE TRIGGER g AFTER UPDATE OF {column} ON t BEGIN DELETE FROM other; END"
    end = undo_of(tmp_path, tables, change, trigger)
    assert end == refused("other 1")


def test_a_trigger_that_moves_a_digit_to_the_next_column_has_changed_the_row(tmp_path):
    tables = "CREATE TABLE t(a)", "CREATE TABLE other AS SELECT 1 a, 23 b"
    trigger = "CREATE TRIGGER g AFTER DELETE ON t BEGIN UPDATE other SET a = 12, b = 3; END"
    end = undo_of(tmp_path, (*tables, trigger), "INSERT INTO t VALUES (1)")
    assert end == refused("other 1")


def test_a_row_of_a_log_is_not_gone_if_a_second_entry_has_used_its_id_again(tmp_path):
    first, second = (f"INSERT INTO machines VALUES ('{uuid}', 0)" for uuid in "cd")
    end = undo_of(tmp_path, (*schema(""), PRUNE), first, PRUNE, second, back=[2, 4])
    assert end == refused("not part of the undo")


@pytest.mark.slow
def test_a_node_takes_rows_back_whose_log_it_has_emptied(fresh_cluster):
    node = RealNode(fresh_cluster(1))
    entry = node.commit(";".join([*schema(), "BEGIN", *CHANGE, "COMMIT", ""]))
    node.commit(PRUNE)
    done = node.sql(node.history("--undo", entry))
    assert (done.code, done.stdout) == (0, Facts("notice", "3 rows", "changes"))
    assert node.sql("SELECT * FROM machines ORDER BY 1").stdout == "a|one\nb|two\n"
