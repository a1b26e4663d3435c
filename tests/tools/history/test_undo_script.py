"""The script of an undo overwrites no later change, neither of rows nor of the schema, and is whole or nothing."""

import sqlite3
from contextlib import closing

import pytest

from tests.facts import Facts
from tests.tools.history.undoing import UNREADABLE, History, in_doubt, refused, undo_of, undone

TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, u UNIQUE, v)"
ROWS = TABLE, "INSERT INTO t VALUES (1, 'a', 0), (2, 'b', 0)"
INSERT, UPDATE, DELETE = (
    "INSERT INTO t VALUES (3, 'c', 0)",
    "UPDATE t SET v = 1 WHERE id = 1",
    "DELETE FROM t WHERE id = 2",
)
GONE, UPDATED, BACK = ["-t(3, 'c', 0)"], ["+t(1, 'a', 0)", "-t(1, 'a', 1)"], ["+t(2, 'b', 0)"]
OTHER = "CREATE TABLE other(id INTEGER PRIMARY KEY, n)", "INSERT INTO other VALUES (1, 0)"
VACUUM = "COMMIT", "VACUUM", "BEGIN"


def trigger(event, body, table="t", name="g"):
    return f"CREATE TRIGGER {name} {event} ON {table} BEGIN {body}; END"


# Rows.


@pytest.mark.parametrize("partial", [False, True])
@pytest.mark.parametrize(
    ("since", "name", "others"),
    [
        ("UPDATE t SET v = 5 WHERE id = 3", "t 3", UPDATED + BACK),
        ("UPDATE t SET v = 5 WHERE id = 1", "t 1", GONE + BACK),
        ("UPDATE t SET v = 1.0 WHERE id = 1", "t 1", GONE + BACK),
        ("UPDATE t SET u = 'z' WHERE id = 1", "t 1", GONE + BACK),
        ("DELETE FROM t WHERE id = 1", "t 1", GONE + BACK),
        ("INSERT INTO t VALUES (2, 'z', 0)", "t 2", GONE + UPDATED),
        ("INSERT INTO t VALUES (4, 'b', 0)", "t 2", GONE + UPDATED),
    ],
)
def test_a_row_that_changed_after_the_log_stays(tmp_path, since, name, others, partial):
    end = undo_of(tmp_path, ROWS, (INSERT, UPDATE, DELETE), since=[since], partial=partial)
    assert end == (undone(*others, naming=[name]) if partial else refused(name))


@pytest.mark.parametrize("change", [INSERT, UPDATE, DELETE, "UPDATE t SET u = 'z' WHERE id = 1"])
@pytest.mark.parametrize("partial", [False, True])
def test_a_second_run_changes_nothing_and_runs_no_trigger(tmp_path, change, partial):
    logs = [
        trigger(f"AFTER {event}", "INSERT INTO log VALUES (1)", name=f"on_{event}") for event in ("INSERT", "UPDATE")
    ]
    history = History(tmp_path, ROWS, change, ("CREATE TABLE log(n)", *logs))
    lines = history.script(2, partial=partial)
    assert history.run(lines).verdict == "undone"
    assert history.run(lines) == (refused() if partial else refused("t"))


def test_a_partial_undo_does_not_name_a_row_that_the_log_shows_to_be_back(tmp_path):
    assert undo_of(tmp_path, ROWS, INSERT, "DELETE FROM t WHERE id = 3", partial=True) == refused()


def test_a_row_that_was_replaced_between_two_entries_does_not_come_back(tmp_path):
    gone, again = "DELETE FROM t WHERE id = 1", "INSERT INTO t VALUES (1, 'a', 1)"
    assert undo_of(tmp_path, ROWS, UPDATE, gone, again, gone, back=[2, 5]) == in_doubt("t 1")


def test_a_key_that_another_row_had_in_between_is_not_unchanged(tmp_path):
    gone, again = "DELETE FROM t WHERE id = 1", "INSERT INTO t VALUES (1, 'a', 1)"
    assert undo_of(tmp_path, ROWS, UPDATE, gone, again, "UPDATE t SET v = 0", back=[2, 5]) == refused("t")


def test_a_key_is_followed_up_to_the_last_of_its_changes(tmp_path):
    gone, again = "DELETE FROM t WHERE id = 1", "INSERT INTO t VALUES (1, 'a', 2)"
    transactions = UPDATE, "UPDATE t SET v = 2 WHERE id = 1", gone, again, "UPDATE t SET v = 0"
    assert undo_of(tmp_path, ROWS, *transactions, back=[2, 3, 6]) == refused("t")


def test_the_table_of_a_row_that_was_changed_back_may_be_gone(tmp_path):
    transactions = ("UPDATE other SET n = 1", INSERT), "UPDATE other SET n = 0", "DROP TABLE other"
    assert undo_of(tmp_path, (*ROWS, *OTHER), *transactions, back=[2, 3]) == undone(*GONE)


def test_an_entry_that_is_taken_back_is_no_later_change_although_it_lies_between_some(tmp_path):
    transactions = DELETE, "UPDATE other SET n = 1", "INSERT INTO t VALUES (2, 'z', 0)", "UPDATE other SET n = 2"
    assert undo_of(tmp_path, (*ROWS, *OTHER), *transactions, back=[2, 4]) == undone(*BACK, "-t(2, 'z', 0)")


def test_a_row_that_was_changed_back_may_be_deleted_later(tmp_path):
    transactions = (UPDATE, INSERT), "UPDATE t SET v = 0", "DELETE FROM t WHERE id = 1"
    assert undo_of(tmp_path, ROWS, *transactions, back=[2, 3]) == undone(*GONE)


def test_an_unreadable_entry_matters_only_after_the_change(tmp_path):
    end = undo_of(tmp_path, (*OTHER, *ROWS), INSERT, UNREADABLE, "UPDATE other SET n = 1", back=[5])
    assert end == undone("+other(1, 0)", "-other(1, 1)")


def test_each_of_many_rows_is_checked(tmp_path):
    numbers = "WITH n(i) AS (VALUES (1) UNION SELECT i + 1 FROM n WHERE i < 300) SELECT i, i, 0 FROM n"
    end = undo_of(tmp_path, TABLE, f"INSERT INTO t {numbers}", since=["UPDATE t SET v = 1"])
    assert (end.verdict, [line.partition(":")[0] for line in end.said]) == (
        "refused",
        [f"t {i + 1}" for i in range(300)],
    )


def test_generated_columns_are_left_to_sqlite(tmp_path):
    first = "CREATE TABLE t(a, twice AS (a * 2) STORED)", "INSERT INTO t VALUES (1), (2)"
    end = undo_of(tmp_path, first, ("UPDATE t SET a = 5 WHERE a = 1", "DELETE FROM t WHERE a = 2"))
    assert end == undone("+t(1, 2)", "+t(2, 4)", "-t(5, 10)")


def test_rows_that_refer_to_each_other_come_back(tmp_path):
    first = "CREATE TABLE t(id INTEGER PRIMARY KEY, up REFERENCES t)", "INSERT INTO t VALUES (1, 2), (2, 1)"
    assert undo_of(tmp_path, first, "DELETE FROM t") == undone("+t(1, 2)", "+t(2, 1)")


def test_a_row_that_depends_on_one_that_stays_by_way_of_others_stays_too(tmp_path):
    table = "CREATE TABLE t(id INTEGER PRIMARY KEY, up REFERENCES t)"
    first = table, "INSERT INTO t VALUES (1, NULL), (2, 1), (3, 2), (4, 3), (5, NULL)"
    end = undo_of(tmp_path, first, "DELETE FROM t", since=["INSERT INTO t VALUES (2, NULL)"], partial=True)
    assert end == undone("+t(1, None)", "+t(5, None)", naming=["t 2", "t 3", "t 4"])


# Unique values.


@pytest.mark.parametrize(
    ("columns", "later", "is_free"),
    [
        ("id, a, b, UNIQUE(a, b)", "(2, 'x', 'other')", True),
        ("id, a, b, UNIQUE(a, b)", "(2, 'x', 'y')", False),
        ("id, a UNIQUE, b UNIQUE", "(2, 'x', 'other')", False),
        ("id, a UNIQUE, b UNIQUE", "(2, 'other', 'y')", False),
        ("id, a, b, UNIQUE(a COLLATE NOCASE)", "(2, 'X', 'y')", False),
        ("id, a COLLATE NOCASE, b, UNIQUE(a COLLATE BINARY)", "(2, 'X', 'y')", True),
        ("id, a COLLATE NOCASE PRIMARY KEY, b", "(2, 'X', 'y')", False),
    ],
)
def test_a_row_comes_back_only_if_its_unique_values_are_free(tmp_path, columns, later, is_free):
    first = f"CREATE TABLE t({columns})", "INSERT INTO t VALUES (1, 'x', 'y'), (9, 9, 9)"
    end = undo_of(tmp_path, first, "DELETE FROM t WHERE id = 1", f"INSERT INTO t VALUES {later}", partial=True)
    assert end == (undone("+t(1, 'x', 'y')") if is_free else refused("t"))


def test_a_row_stays_away_with_the_one_that_would_have_given_up_its_value(tmp_path):
    moved = DELETE, "UPDATE t SET u = 'b'"
    assert undo_of(tmp_path, ROWS, moved, "UPDATE t SET u = 'z'", partial=True) == refused("t 1", "t 2")


@pytest.mark.parametrize("change", [DELETE, "UPDATE t SET u = 'z' WHERE id = 2"])
def test_a_row_that_a_unique_expression_keeps_from_its_old_value_is_named(tmp_path, change):
    first = *ROWS, "CREATE UNIQUE INDEX i ON t(lower(u))"
    assert undo_of(tmp_path, first, change, "INSERT INTO t VALUES (3, 'B', 0)") == refused("t 2")


@pytest.mark.parametrize("partial", [False, True])
@pytest.mark.parametrize("first_change", [DELETE, "UPDATE t SET u = 'z' WHERE id = 2"])
def test_the_conflict_clause_of_a_table_never_deletes_a_later_row(tmp_path, first_change, partial):
    first = TABLE.replace("UNIQUE", "UNIQUE ON CONFLICT REPLACE"), ROWS[1]
    change = first_change, "INSERT INTO t VALUES (3, 'B', 0)"
    end = undo_of(tmp_path, first, change, "INSERT INTO t VALUES (4, 'b', 0)", partial=partial)
    assert "-t(4, 'b', 0)" not in end.changes
    assert end.said


def test_a_partial_undo_leaves_triggers_their_own_conflict_clause(tmp_path):
    first = *ROWS, *OTHER, trigger("AFTER INSERT", "REPLACE INTO other VALUES (1, new.id)")
    assert {*BACK, "+other(1, 2)"} <= set(undo_of(tmp_path, first, DELETE, partial=True).changes)


SWAP = tuple(f"UPDATE t SET u = '{new}', v = 1 WHERE u = '{old}'" for old, new in ("ax", "ba", "xb"))


def test_only_unique_values_are_put_aside_for_a_swap(tmp_path):
    first = TABLE.replace(" v)", " v CHECK (v < 2), w UNIQUE)"), "INSERT INTO t VALUES (1, 'a', 0, 1), (2, 'b', 0, 2)"
    end = undo_of(tmp_path, (*first, "INSERT INTO t VALUES (3, 'c', 0, 3)"), SWAP)
    assert end == undone("+t(1, 'a', 0, 1)", "+t(2, 'b', 0, 2)", "-t(1, 'b', 1, 1)", "-t(2, 'a', 1, 2)")


def test_a_partial_undo_leaves_no_value_that_was_put_aside(tmp_path):
    guard = trigger("BEFORE UPDATE", "SELECT RAISE(IGNORE) WHERE new.u IN ('a', 'b')")
    end = undo_of(tmp_path, ROWS, SWAP, guard, partial=True)
    assert end == refused("t", "t")


# Rows without a key.

LOOSE = "CREATE TABLE t(v)", "INSERT INTO t VALUES ('a'), ('b'), ('c')"


@pytest.mark.parametrize(
    ("since", "end"),
    [
        ("(2, 'other')", undone("+t('b')")),
        ("(2, 'b')", refused("t 2")),
        ("(2, 'other'), (9, 'b')", refused("t 2")),
        ("(2, 'other'), (0, 'b')", undone("+t('b')")),
        ("(9, 'b')", undone("+t('b')")),
    ],
)
def test_a_row_gets_another_rowid_unless_an_earlier_run_may_have_done_that(tmp_path, since, end):
    since = [f"INSERT INTO t(rowid, v) VALUES {since}"]
    assert undo_of(tmp_path, LOOSE, "DELETE FROM t WHERE v = 'b'", since=since, partial=True) == end


@pytest.mark.parametrize("key", ["", "PRIMARY KEY"])
@pytest.mark.parametrize("partial", [False, True])
def test_a_row_comes_back_with_its_rowid(tmp_path, key, partial):
    history = History(tmp_path, (f"CREATE TABLE t(v {key})", LOOSE[1]), "DELETE FROM t WHERE v = 'b'")
    history.run(history.script(2, partial=partial))
    assert history.connection.execute("SELECT rowid FROM t WHERE v = 'b'").fetchall() == [(2,)]


def test_a_row_with_a_key_takes_another_rowid_if_it_must(tmp_path):
    first = "CREATE TABLE t(v PRIMARY KEY)", LOOSE[1]
    assert undo_of(tmp_path, first, "DELETE FROM t WHERE v = 'c'", "INSERT INTO t VALUES ('d')") == undone("+t('c')")


GAPS = "CREATE TABLE t(v)", "INSERT INTO t(rowid, v) VALUES (1, 0), (3, 0), (4, 0), (5, 0), (7, 0), (8, 0)"
MOVE = "DELETE FROM t WHERE rowid = 7", "INSERT INTO t(rowid, v) VALUES (2, 5)"
INDEX = "CREATE INDEX i ON t(v)"


@pytest.mark.parametrize(
    ("rowid", "later", "verdict"),
    [
        (1, VACUUM, "undone"),
        (3, VACUUM, "refused"),
        (3, MOVE, "undone"),
        (3, (INDEX, MOVE[0]), "undone"),
        (3, (INDEX, MOVE[1]), "undone"),
    ],
)
def test_only_rows_behind_a_gap_that_was_closed_have_other_rowids(tmp_path, rowid, later, verdict):
    """All rows look the same in the end, so only the log tells which is which."""
    first = *GAPS, f"UPDATE t SET v = 1 WHERE rowid = {rowid}"
    assert undo_of(tmp_path, first, "UPDATE t SET v = 0", later).verdict == verdict


@pytest.mark.parametrize(
    "later",
    [
        [INDEX, MOVE],
        [(*MOVE, "INSERT INTO other VALUES (2, zeroblob(9000))")],  # the file grows, so its first page is written
        [(INDEX, MOVE[0], "UPDATE t SET v = 5 WHERE rowid = 1")],
        [(INDEX, "DELETE FROM other", "INSERT INTO other VALUES (2, 0)")],
    ],
)
def test_other_entries_are_not_taken_for_a_vacuum(tmp_path, later):
    end = undo_of(tmp_path, (*GAPS, *OTHER), "UPDATE t SET v = 1 WHERE rowid = 3", *later)
    assert end == undone("+t(0)", "-t(1)")


def test_rows_with_a_key_stay_the_same_when_their_rowids_move(tmp_path):
    first = TABLE, "INSERT INTO t VALUES (2, 'b', 0), (3, 'c', 0)"
    later = INDEX, "DELETE FROM t WHERE id = 3", "INSERT INTO t VALUES (1, 'a', 0)"
    assert undo_of(tmp_path, first, "UPDATE t SET v = 1 WHERE id = 2", later) == undone(*BACK, "-t(2, 'b', 1)")


# The schema after the end of the log.

CHILD = "CREATE TABLE c(id REFERENCES T ON DELETE CASCADE)"
WATCHED = *OTHER, trigger("AFTER DELETE", "DELETE FROM other WHERE n = 9")
NEW_TRIGGER = trigger("AFTER DELETE", "SELECT 1", "T", "new")


@pytest.mark.parametrize(
    ("more", "change", "since", "is_stale"),
    [
        ((), INSERT, [NEW_TRIGGER], True),
        (WATCHED, INSERT, ["DROP TRIGGER g"], True),
        (WATCHED, INSERT, ["DROP TRIGGER g", NEW_TRIGGER], True),
        (WATCHED, INSERT, [trigger("AFTER DELETE", "SELECT 1", "other", "new")], True),
        (WATCHED, INSERT, ["CREATE TABLE c(id REFERENCES other)"], True),
        ((), INSERT, [CHILD], True),
        ((), INSERT, ["ALTER TABLE t RENAME COLUMN v TO V"], True),  # its definition keeps its length
        ((), (UPDATE, DELETE), [CHILD], True),
        ((), DELETE, [CHILD], False),
        ((CHILD,), DELETE, ["ALTER TABLE c ADD COLUMN more"], False),
        (("CREATE TABLE c(id REFERENCES t)", trigger("AFTER DELETE", "SELECT 1", "c")), UPDATE, [], False),
        ((NEW_TRIGGER,), INSERT, [INDEX, *OTHER, "CREATE TABLE c(id REFERENCES other)"], False),
        ((), "CREATE TABLE new(a)", ["ALTER TABLE new ADD COLUMN b"], True),
    ],
)
def test_the_script_notices_the_changes_of_the_schema_that_concern_it(tmp_path, more, change, since, is_stale):
    end = undo_of(tmp_path, (*ROWS, *more), change, since=since)
    assert (end.verdict, end.said[:1]) == (("refused", [Facts("schema")]) if is_stale else ("undone", []))


def test_a_program_that_goes_on_after_errors_commits_no_partial_undo_under_another_schema(tmp_path):
    history = History(tmp_path, ROWS, INSERT)
    lines = history.script(2, partial=True)
    history.connection.execute(NEW_TRIGGER)
    assert history.run(lines, keep_going=True).changes == []


def test_the_names_of_tables_may_have_capitals(tmp_path):
    first = "CREATE TABLE Big(id INTEGER PRIMARY KEY)", "CREATE TABLE Small(id REFERENCES big)"
    assert undo_of(tmp_path, first, "INSERT INTO big VALUES (1)") == undone("-Big(1)")


# Definitions.

VIEW, OTHER_VIEW = "CREATE VIEW w AS SELECT 1", "CREATE VIEW w AS SELECT 2"
NEW = "CREATE TABLE new(id INTEGER PRIMARY KEY, u UNIQUE)", "INSERT INTO new VALUES (1, 1)"
NEW_CHILD = "CREATE TABLE c(id REFERENCES new)"


@pytest.mark.parametrize(
    ("more", "change", "later", "end"),
    [
        ((), (INDEX, VIEW, NEW_TRIGGER), [], undone("-index i", "-view w", "-trigger new")),
        ((INDEX, VIEW), ("DROP INDEX i", "DROP VIEW w"), [], undone("+index i", "+view w")),
        ((), VIEW, [("DROP VIEW w", OTHER_VIEW)], refused("w")),
        ((), VIEW, ["DROP VIEW w"], refused("w")),
        ((VIEW,), "DROP VIEW w", [OTHER_VIEW], refused("w")),
        ((), NEW, [], undone("-table new", "-new(1, 1)")),
        ((), (*NEW, NEW_CHILD), [], undone("-table new", "-new(1, 1)", "-table c")),
        ((), (*NEW, trigger("AFTER INSERT", "SELECT 1", "new")), [], undone("-table new", "-new(1, 1)", "-trigger g")),
        ((), NEW, ["UPDATE new SET u = 2"], refused("new 1")),
        ((), NEW, ["INSERT INTO new VALUES (2, 2)"], refused("new")),
        ((), NEW, [NEW_CHILD], refused("new")),
        ((), NEW, ["CREATE INDEX other ON new(u)"], refused("new")),
        ((), NEW, [CHILD], undone("-table new", "-new(1, 1)")),
        ((), NEW, [trigger("AFTER INSERT", "SELECT 1", "new")], refused("new")),
        ((), NEW, ["ALTER TABLE new ADD COLUMN more"], refused("new")),
        ((), "ALTER TABLE t ADD COLUMN more", [], refused("t")),
        ((), "CREATE VIRTUAL TABLE fts USING fts5(x)", [], refused("fts")),
        ((), UPDATE, ["DROP TABLE t"], refused("t")),
        ((), INSERT, ["ALTER TABLE t DROP COLUMN v"], refused("v")),
        ((), DELETE, ["ALTER TABLE t RENAME COLUMN v TO w"], refused("v")),
        ((), UPDATE, [INDEX, trigger("AFTER INSERT", "SELECT 1", name="t")], undone(*UPDATED)),
        ((), (UPDATE, trigger("AFTER INSERT", "SELECT 1", name="t")), [], undone(*UPDATED, "-trigger t")),
    ],
)
def test_a_definition_is_taken_back_only_if_it_is_as_it_was_left(tmp_path, more, change, later, end):
    assert undo_of(tmp_path, (*ROWS, *more), change, *later) == end


def test_a_definition_that_was_replaced_gets_its_old_text(tmp_path):
    history = History(tmp_path, VIEW, ("DROP VIEW w", OTHER_VIEW))
    assert history.run(history.script(2)) == undone()
    assert history.connection.execute("SELECT * FROM w").fetchall() == [(1,)]


def test_a_partial_undo_keeps_new_definitions_and_brings_dropped_ones_back(tmp_path):
    end = undo_of(tmp_path, (*ROWS, VIEW), (INDEX, "DROP VIEW w", *NEW), partial=True)
    assert end == undone("+view w", "-new(1, 1)", naming=["i", "new"])


def test_the_rows_of_a_dropped_table_do_not_go_into_a_later_one_of_its_name(tmp_path):
    assert undo_of(tmp_path, ROWS, "DROP TABLE t", TABLE, partial=True) == refused("t")


def test_a_dropped_trigger_comes_back_after_the_rows(tmp_path):
    first = *ROWS, *OTHER, trigger("AFTER INSERT", "DELETE FROM other")
    assert undo_of(tmp_path, first, ("DROP TRIGGER g", DELETE)) == undone("+trigger g", *BACK)


def test_a_new_trigger_goes_before_the_rows(tmp_path):
    change = INSERT, trigger("AFTER DELETE", "DELETE FROM other")
    assert undo_of(tmp_path, (*ROWS, *OTHER), change) == undone("-trigger g", *GONE)


# Triggers.


@pytest.mark.parametrize(
    ("change", "event"),
    [
        (INSERT, "DELETE"),
        (DELETE, "INSERT"),
        (UPDATE, "UPDATE OF v"),
        ((INSERT, DELETE), "INSERT"),
        ((INSERT, DELETE), "DELETE"),
    ],
)
@pytest.mark.parametrize("body", ["UPDATE other SET n = '0'", "DELETE FROM other"])
def test_a_trigger_that_changes_another_row_is_noticed_for_each_statement(tmp_path, change, event, body):
    assert undo_of(tmp_path, (*ROWS, *OTHER), change, trigger(f"AFTER {event}", body)) == refused("other 1")


@pytest.mark.parametrize(
    "body",
    [
        "UPDATE other SET n = n",
        "UPDATE other SET n = n + 1; UPDATE other SET n = n - 1",
        "INSERT INTO other VALUES (2, 0); DELETE FROM other WHERE id = 2",
    ],
)
def test_a_trigger_that_leaves_all_as_it_was_is_no_obstacle(tmp_path, body):
    assert undo_of(tmp_path, (*ROWS, *OTHER, trigger("AFTER DELETE", body)), INSERT) == undone(*GONE)


@pytest.mark.parametrize("partial", [False, True])
@pytest.mark.parametrize("table", ["CREATE TABLE copy(id INTEGER PRIMARY KEY, v)", "CREATE TABLE copy(id, v)"])
def test_a_row_that_a_trigger_has_taken_back_is_not_written_twice(tmp_path, table, partial):
    triggers = (
        trigger("AFTER INSERT", "INSERT INTO copy(rowid, id, v) VALUES (new.id, new.id, new.v)", name="i"),
        trigger("AFTER DELETE", "DELETE FROM copy WHERE id = old.id", name="d"),
        trigger("AFTER UPDATE", "UPDATE copy SET v = new.v WHERE id = new.id", name="u"),
        trigger("BEFORE UPDATE", "SELECT RAISE(ABORT, 'twice') WHERE new.v = old.v", "copy", "once"),
        trigger("BEFORE INSERT", "SELECT RAISE(ABORT, 'twice') FROM copy WHERE id = new.id", "copy", "single"),
    )
    end = undo_of(tmp_path, (TABLE, table, *triggers, ROWS[1]), (UPDATE, DELETE), partial=partial)
    assert end == undone(*UPDATED, *BACK, "+copy(1, 0)", "-copy(1, 1)", "+copy(2, 0)")


@pytest.mark.parametrize("more", [[], ["CREATE TABLE d(id REFERENCES other)"]], ids=["one parent", "two parents"])
def test_no_child_comes_back_to_a_row_that_a_trigger_has_put_in_its_parents_place(tmp_path, more):
    first = *ROWS, *OTHER, CHILD, "INSERT INTO c VALUES (2)", *more
    later = trigger("AFTER INSERT", "INSERT INTO t VALUES (2, 'stranger', 0)", "other")
    end = undo_of(tmp_path, first, (DELETE, "DELETE FROM other"), later, partial=True)
    assert "+c(2)" not in end.changes


@pytest.mark.parametrize(("change", "event"), [(INSERT, "DELETE"), (DELETE, "INSERT"), (UPDATE, "UPDATE")])
@pytest.mark.parametrize("partial", [False, True])
def test_a_row_that_a_trigger_keeps_from_changing_is_named(tmp_path, change, event, partial):
    end = undo_of(tmp_path, ROWS, change, trigger(f"BEFORE {event}", "SELECT RAISE(IGNORE)"), partial=partial)
    assert end == refused("t")


def test_a_trigger_may_rewrite_other_rows_of_the_same_table_with_their_own_values(tmp_path):
    assert undo_of(tmp_path, (*ROWS, trigger("AFTER DELETE", "UPDATE t SET v = v")), INSERT) == undone(*GONE)


def test_a_trigger_that_swaps_the_values_of_rows_without_a_key_is_noticed(tmp_path):
    first = *ROWS, "CREATE TABLE other(n)", "INSERT INTO other VALUES (0), (1)"
    end = undo_of(tmp_path, (*first, trigger("AFTER DELETE", "UPDATE other SET n = 1 - n")), INSERT)
    assert end == refused("other 1", "other 2")


def test_a_row_that_a_trigger_has_changed_or_deleted_is_not_counted_as_added(tmp_path):
    first = *ROWS, *OTHER, trigger("AFTER DELETE", "DELETE FROM other; UPDATE t SET v = 5 WHERE id = 1")
    assert undo_of(tmp_path, first, INSERT, partial=True).said == [Facts("other 1"), Facts("t 1")]


@pytest.mark.parametrize("change", ["UPDATE other SET n = 7", "REPLACE INTO other VALUES (1, 7)"])
@pytest.mark.parametrize("adds", [False, True])
def test_a_row_that_a_trigger_has_given_other_values_is_not_counted_as_added(tmp_path, change, adds):
    body = f"{change}; INSERT INTO other SELECT 2, 0 WHERE {adds}"
    end = undo_of(tmp_path, (*ROWS, *OTHER, trigger("AFTER DELETE", body)), INSERT, partial=True)
    assert {"-other(1, 0)", "+other(1, 7)"} <= set(end.changes)
    assert end.said == [Facts("other", "a trigger"), *[Facts("added 1 row", "other")] * adds]


def test_a_partial_undo_names_both_what_stays_and_what_a_trigger_has_put_in_the_way(tmp_path):
    later = trigger("AFTER INSERT", "INSERT INTO t VALUES (2, 'stranger', 0)", "other")
    change, since = (UPDATE, DELETE, "DELETE FROM other"), ["UPDATE t SET v = 5"]
    end = undo_of(tmp_path, (*ROWS, *OTHER), change, later, since=since, partial=True)
    assert end == undone("+other(1, 0)", "+t(2, 'stranger', 0)", naming=["t 1", "t 2"])


def test_a_row_without_a_key_that_a_trigger_keeps_away_is_named(tmp_path):
    guard = trigger("BEFORE INSERT", "SELECT RAISE(IGNORE)")
    assert undo_of(tmp_path, LOOSE, "DELETE FROM t WHERE v = 'b'", guard, partial=True) == refused("t 2")


LOG = "CREATE TABLE log(id INTEGER PRIMARY KEY, what)"


def test_a_row_of_a_log_that_was_edited_stays(tmp_path):
    first = *ROWS, LOG, trigger("AFTER INSERT", "INSERT INTO log(what) VALUES (new.id)")
    assert undo_of(tmp_path, first, INSERT, "UPDATE log SET what = 9") == refused("log 1")


@pytest.mark.parametrize(("change", "event"), [(INSERT, "INSERT"), (DELETE, "DELETE")])
def test_the_rows_of_a_log_may_be_gone_whichever_statement_has_added_them(tmp_path, change, event):
    first = *ROWS, LOG, trigger(f"AFTER {event}", "INSERT INTO log(what) VALUES (1)")
    assert undo_of(tmp_path, first, change, "DELETE FROM log").verdict == "undone"


def test_a_table_in_which_triggers_also_update_rows_is_no_log(tmp_path):
    body = "UPDATE other SET n = 1; INSERT INTO other VALUES (2, 0)"
    first = *ROWS, *OTHER, trigger("AFTER INSERT", body)
    assert undo_of(tmp_path, first, INSERT, "DELETE FROM other WHERE id = 2") == refused("other 2")


def test_the_notices_count_the_added_rows_of_each_log(tmp_path):
    body = "INSERT INTO log(what) VALUES (1), (1); INSERT INTO other(n) VALUES (1)"
    end = undo_of(tmp_path, (*ROWS, *OTHER, LOG, trigger("AFTER DELETE", body)), INSERT)
    assert (end.verdict, end.said) == ("undone", [Facts("log", "2 rows"), Facts("other", "1 row")])


FTS = "CREATE VIRTUAL TABLE fts USING fts5(x)"
INDEXING = trigger("AFTER INSERT", "INSERT INTO fts(rowid, x) VALUES (new.id, new.u)", name="i")


@pytest.mark.parametrize(
    ("more", "change"),
    [
        ((), "INSERT INTO fts VALUES ('x')"),
        ((INDEXING,), DELETE),
        ((INDEXING, trigger("AFTER DELETE", "DELETE FROM fts WHERE rowid = 9")), INSERT),
    ],
)
def test_a_virtual_table_must_be_as_before(tmp_path, more, change):
    end = undo_of(tmp_path, (*ROWS, FTS, *more), change)
    assert (end.verdict, end.changes, {line[:3] for line in end.said}) == ("refused", [], {"fts"})


@pytest.mark.parametrize("option", ["columnsize=0", "content=''"])
def test_a_full_text_index_is_compared_by_what_it_stores(tmp_path, option):
    first = *ROWS, FTS.replace("(x)", f"(x, {option})"), INDEXING
    idle = trigger("AFTER DELETE", "INSERT INTO fts(x) SELECT 1 WHERE 0")
    assert undo_of(tmp_path, (*first, idle), INSERT).verdict == "refused"


@pytest.mark.parametrize("name", ["fts_notes", "my_data"])
def test_a_table_that_is_only_named_like_a_part_of_a_virtual_one_is_ordinary(tmp_path, name):
    history = History(tmp_path, (FTS, f"CREATE TABLE {name}(a)"), f"INSERT INTO {name} VALUES (1)")
    assert history.run(history.script(2)).verdict == "undone"
    assert history.connection.execute(f"SELECT * FROM {name}").fetchall() == []


# The transaction.


def test_the_script_takes_the_write_lock_before_it_checks(tmp_path):
    history = History(tmp_path, ROWS, INSERT)
    history.connection.execute(next(line for line in history.script(2) if not line.startswith("--")))
    with closing(sqlite3.connect(tmp_path / "library", timeout=0)) as other, pytest.raises(sqlite3.OperationalError):
        other.execute(UPDATE)


@pytest.mark.parametrize("partial", [False, True])
@pytest.mark.parametrize("change", [(INSERT, UPDATE, DELETE), SWAP])
def test_a_program_that_goes_on_after_a_trigger_has_rolled_back_commits_no_row(tmp_path, change, partial):
    guard = trigger("BEFORE UPDATE", "SELECT RAISE(ROLLBACK, 'no')", "other")
    history = History(tmp_path, (*OTHER, *ROWS), ("UPDATE other SET n = 1", *change), guard)
    end = history.run(history.script(2, partial=partial), keep_going=True)
    assert (end.verdict, end.changes) == ("refused", [])


def test_a_program_that_goes_on_after_an_index_has_failed_commits_nothing(tmp_path):
    first = TABLE, "CREATE UNIQUE INDEX i ON t(v)", "INSERT INTO t VALUES (1, 'a', 0)"
    history = History(tmp_path, first, ("DROP INDEX i", INSERT), "INSERT INTO t VALUES (4, 'd', 0)")
    end = history.run(history.script(2), keep_going=True)
    assert (end.verdict, end.changes) == ("refused", [])
