"""The SQL that takes a transaction back, run by SQLite on the state after it."""

from contextlib import closing
from random import Random

import pytest

from dqshell.errors import InterfaceError
from tests.facts import Facts
from tests.tools.history.recorded import log_of, record, recorded_home, rows_of
from tests.tools.history.undoing import History, refused, reopened, run, script, undo_of, undone

ENTRIES = 60


def test_a_transaction_with_long_values_or_definitions_is_taken_back(tmp_path):
    home, database = recorded_home(tmp_path)
    states = record(home, database, Random(5), ENTRIES)
    with log_of(home) as log:
        for index in range(9, ENTRIES + 1, 2):
            log.last = index
            with closing(reopened(log, tmp_path / f"{index}.db", index)) as connection:
                said, succeeded = run(connection, script(log, index))
                now, wanted = rows_of(connection), states[index - 1 - succeeded]
            if succeeded and said:
                added = now["audit"].keys() - wanted["audit"].keys()
                assert said == [Facts("notice", f"{len(added)} row", "audit")], index
                now["audit"] = {key: row for key, row in now["audit"].items() if key not in added}
            elif not succeeded:
                assert {"definition was changed" in line for line in said} == {True}, index
            assert now == wanted, index


def test_a_value_under_a_partial_index_comes_back_in_the_order_that_the_manual_advises(tmp_path):
    table = "CREATE TABLE t(id INTEGER PRIMARY KEY, main)", "CREATE UNIQUE INDEX one ON t(main) WHERE main"
    history = History(tmp_path, (*table, "INSERT INTO t VALUES (1, 1), (2, 0)"))
    history.commit("UPDATE t SET main = 0", "UPDATE t SET main = 1 WHERE id = 2")
    lines = list(history.script(2))
    assert history.run(lines) == refused("t 1")
    takes, gives = (place for place, line in enumerate(lines) if line.startswith("UPDATE"))
    lines[takes], lines[gives] = lines[gives], lines[takes]
    assert history.run(lines) == undone("+t(1, 1)", "+t(2, 0)", "-t(1, 0)", "-t(2, 1)")


HARD = (
    "CREATE TABLE t(k TEXT PRIMARY KEY, v, up TEXT REFERENCES t(k) ON DELETE CASCADE)",
    "CREATE UNIQUE INDEX one ON t(v)",
    "INSERT INTO t VALUES (NULL, 1, NULL), (NULL, 2, NULL), ('a', 5, NULL)",
    "UPDATE t SET v = 3 WHERE v = 2",
    "UPDATE t SET v = 5.0 WHERE k = 'a'",
    "DELETE FROM t WHERE v = 1",
    "INSERT INTO t VALUES ('b', 10, NULL), ('c', 20, 'b'), ('d', 30, 'c')",
    [f"UPDATE t SET v = v + 10 WHERE k = '{key}'" for key in "dcb"],
)


@pytest.mark.parametrize("last", range(3, len(HARD)))
def test_keys_that_are_null_and_rows_that_depend_on_each_other(tmp_path, last):
    history, everything = History(tmp_path, *HARD[:last]), "SELECT rowid, *, typeof(v) FROM t ORDER BY rowid"
    before = history.connection.execute(everything).fetchall()
    history.commit(*([HARD[last]] if isinstance(HARD[last], str) else HARD[last]))
    assert history.undo(last + 1)[:2] == ("undone", [])
    assert history.connection.execute(everything).fetchall() == before


@pytest.mark.parametrize(
    ("first", "change", "lost"),
    [
        (("CREATE TABLE t(a, b)", "INSERT INTO t VALUES (1, 2)"), "ALTER TABLE t DROP COLUMN b", "column 'b'"),
        ("CREATE VIRTUAL TABLE fts USING fts5(x)", "DROP TABLE fts", "virtual table 'fts'"),
    ],
)
def test_a_dropped_column_or_virtual_table_is_refused_with_the_entry_that_has_it(tmp_path, first, change, lost):
    with pytest.raises(InterfaceError, match=lost) as failed:
        undo_of(tmp_path, first, change)
    assert "--at 1" in failed.value.advice


@pytest.mark.parametrize(("then", "value", "now"), [("TEXT", "'007'", "INT"), ("INT", "7", "TEXT"), ("", "7", "REAL")])
def test_a_value_that_a_later_type_would_convert_stays_away(tmp_path, then, value, now):
    first = f"CREATE TABLE t(a {then})", f"INSERT INTO t VALUES ({value})"
    end = undo_of(tmp_path, first, "DELETE FROM t", ("DROP TABLE t", f"CREATE TABLE t(a {now})"))
    assert end[1:] == ([Facts("t 1", "old values")], [])


def test_a_row_of_a_very_wide_table_is_taken_back(tmp_path):
    table = f"CREATE TABLE t({','.join(f'c{number}' for number in range(1100))})"
    trigger = "CREATE TRIGGER g AFTER DELETE ON t BEGIN DELETE FROM t WHERE c0; END"
    assert undo_of(tmp_path, (table, trigger), "INSERT INTO t(c1099) VALUES (5)")[:2] == ("undone", [])


def test_a_definition_may_end_with_a_comment(tmp_path):
    assert undo_of(tmp_path, "CREATE VIEW v AS SELECT 1 -- all\n", "DROP VIEW v") == undone("+view v")


@pytest.mark.parametrize(
    ("migration", "row"),
    [
        (("ALTER TABLE t ADD COLUMN c", "UPDATE t SET c = 7", "INSERT INTO t VALUES (3, 4, 5)"), (1, 2, 7)),
        (("ALTER TABLE t ADD COLUMN c", "UPDATE t SET b = 3, c = 7"), (1, 2, 7)),
        (("ALTER TABLE t ADD COLUMN c NOT NULL DEFAULT 7", "DELETE FROM t"), (1, 2, 7)),
        (("DROP TABLE t", "CREATE TABLE t(a, b, c PRIMARY KEY)", "INSERT INTO t VALUES (3, 4, 5)"), (1, 2, None)),
    ],
)
def test_rows_are_taken_back_in_a_table_that_has_a_new_column(tmp_path, migration, row):
    history = History(tmp_path, ("CREATE TABLE t(a, b)", "INSERT INTO t VALUES (1, 2)"), migration)
    assert history.undo(2, partial=True).said == ["t stays as it is: its definition was changed"]
    assert history.connection.execute("SELECT * FROM t").fetchall() == [row]


INDEXED = (
    "CREATE VIRTUAL TABLE fts USING fts5(x)",
    "CREATE TABLE t(id INTEGER PRIMARY KEY, x)",
    "CREATE TRIGGER i AFTER INSERT ON t BEGIN INSERT INTO fts(rowid, x) VALUES (new.id, new.x); END",
    "INSERT INTO t VALUES (1, 'one')",
)


@pytest.mark.parametrize("entry", [1, 4])
def test_the_tables_behind_a_virtual_table_are_left_to_it(tmp_path, entry):
    """Whether the entry has created it, or has written to it by a trigger."""
    history = History(tmp_path, *INDEXED, "INSERT INTO t VALUES (2, 'two')")
    assert Facts("fts stays as it is") in history.undo(entry, partial=True).said
    history.connection.execute("INSERT INTO fts(fts) VALUES ('integrity-check')")


def test_a_full_text_index_is_taken_back_by_its_triggers(tmp_path):
    forgetting = "CREATE TRIGGER d AFTER DELETE ON t BEGIN DELETE FROM fts WHERE rowid = old.id; END"
    history = History(tmp_path, (*INDEXED, forgetting), "DELETE FROM t")
    assert history.undo(2) == undone("+t(1, 'one')", "+fts('one')")
    assert history.connection.execute("SELECT rowid FROM fts('one')").fetchall() == [(1,)]


def test_a_dropped_table_comes_back_with_its_counter(tmp_path):
    """Otherwise, the ids of deleted rows would be used again."""
    table = "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT)", "INSERT INTO t VALUES (1), (9)"
    history = History(tmp_path, table, "DELETE FROM t WHERE id = 9", "DROP TABLE t")
    assert history.undo(3) == undone("+table t", "+t(1)")
    assert history.connection.execute("SELECT * FROM sqlite_sequence").fetchall() == [("t", 9)]


@pytest.mark.parametrize(
    ("parent", "reference"),
    [
        ("a, b, PRIMARY KEY(a, b)", "FOREIGN KEY(x, y) REFERENCES p"),
        ("a, b, PRIMARY KEY(a, b)", "FOREIGN KEY(y, x) REFERENCES p(b, a)"),
        ("a, b UNIQUE", "FOREIGN KEY(y) REFERENCES P(B)"),
    ],
)
@pytest.mark.parametrize(("value", "end"), [("old", undone("-p(1, 'new')")), ("new", refused("p"))])
def test_a_new_row_stays_only_if_a_later_one_depends_on_it(tmp_path, parent, reference, value, end):
    tables = f"CREATE TABLE p({parent})", f"CREATE TABLE c(x, y, {reference} ON DELETE CASCADE)"
    first, child = (*tables, "INSERT INTO p VALUES (1, 'old')"), f"INSERT INTO c VALUES (1, '{value}')"
    assert undo_of(tmp_path, first, "INSERT INTO p VALUES (1, 'new')", child) == end


@pytest.mark.parametrize("rows", [[(1, 1)], [(1, 2), (2, None)], [(2, None), (3, 2), (1, 3)]])
def test_new_rows_that_refer_to_each_other_are_all_removed(tmp_path, rows):
    table = "CREATE TABLE t(id INTEGER PRIMARY KEY, up REFERENCES t ON DELETE CASCADE)"
    insert = f"INSERT INTO t VALUES {', '.join(map(str, rows))}".replace("None", "NULL")
    assert undo_of(tmp_path, table, insert) == undone(*[f"-t{row}" for row in rows])


USERS = (
    "CREATE TABLE users(id INTEGER PRIMARY KEY, name, seen)",
    "CREATE TABLE grants(id INTEGER PRIMARY KEY, user_id {}, role)",
    "INSERT INTO users VALUES (1, 'ann', 0), (2, 'bob', 0)",
    "INSERT INTO grants VALUES (1, 1, 'read'), (2, 2, 'admin')",
)
WITH_KEY = tuple(one.format("REFERENCES users ON DELETE CASCADE") for one in USERS)
BOB, GRANT = "DELETE FROM users WHERE id = 2", "DELETE FROM grants WHERE id = 2"
GUEST = "INSERT INTO users(name) VALUES ('guest')"


@pytest.mark.sampled(6)
@pytest.mark.parametrize("partial", [False, True])
@pytest.mark.parametrize(
    ("statements", "back"),
    [
        ((WITH_KEY, BOB, GUEST), [2]),
        ((tuple(one.format("") for one in USERS), (BOB, GRANT), GUEST), [2]),  # no foreign key says so
        (((USERS[0].replace("KEY", "KEY /* no autoincrement */"), *WITH_KEY[1:]), GRANT, BOB, GUEST), [2]),
        ((WITH_KEY, GRANT, (BOB, GUEST)), [2]),
        ((WITH_KEY, GRANT, BOB, "INSERT INTO users VALUES (2, 'bob', 7)"), [2]),
        ((WITH_KEY, GRANT, BOB, "INSERT INTO users VALUES (2, 'bob', 0)"), [2]),
        ((WITH_KEY, GRANT, BOB, GUEST, BOB), [2, 5]),
        ((WITH_KEY, "UPDATE grants SET user_id = 1", BOB, GUEST), [2]),
        ((WITH_KEY, (BOB, GUEST, "INSERT INTO grants VALUES (2, 2, 'read')"), "UPDATE users SET seen = 1"), [2]),
        ((WITH_KEY, BOB, GUEST, "INSERT INTO grants VALUES (7, 2, 'guest')"), [2, 3]),
    ],
)
def test_no_row_is_attached_to_a_stranger(tmp_path, statements, back, partial):
    end = undo_of(tmp_path, *statements, back=back, partial=partial)
    assert "users 2" in " ".join(end.said)
    assert "+grants(2, 2, 'admin')" not in end.changes


def test_a_second_child_from_a_trigger_is_named(tmp_path):
    trigger = "CREATE TRIGGER g AFTER INSERT ON users BEGIN INSERT INTO grants VALUES (NULL, new.id, 'new'); END"
    assert undo_of(tmp_path, (*WITH_KEY, trigger), BOB, "INSERT INTO grants VALUES (5, 1, 'x')") == refused("grants 6")


def test_a_whole_undo_gives_no_row_another_rowid(tmp_path):
    end = undo_of(tmp_path, "CREATE TABLE t AS SELECT 'old' a", "DELETE FROM t", "INSERT INTO t VALUES ('new')")
    assert end == refused("rowid")


def test_an_entry_between_two_that_has_changed_the_same_row_is_not_overwritten(tmp_path):
    changes = "UPDATE t SET a = 1", "UPDATE t SET b = 1", "UPDATE t SET a = 2"
    assert undo_of(tmp_path, "CREATE TABLE t AS SELECT 0 a, 0 b", *changes, back=[4, 2]) == refused("before 4")


def test_a_new_row_stays_if_a_later_column_has_a_value(tmp_path):
    later = "ALTER TABLE t ADD COLUMN b DEFAULT 7", "UPDATE t SET b = 8 WHERE a = 2"
    assert undo_of(tmp_path, "CREATE TABLE t(a)", "INSERT INTO t VALUES (1), (2)", later) == refused("t 2")


def test_the_record_of_what_was_applied_exactly_once_stays(tmp_path):
    tables = "CREATE TABLE t(a)", "CREATE TABLE dqshell_sessions(n)"
    change = "INSERT INTO t VALUES (1)", "INSERT INTO dqshell_sessions VALUES (1)"
    assert undo_of(tmp_path, tables, change) == undone("-t(1)")


def test_the_log_counts_the_rows_and_has_no_value(tmp_path, caplog):
    with caplog.at_level("DEBUG", "dqshell.tools.history"), caplog.at_level("DEBUG", "dqshell.node_data"):
        undo_of(tmp_path, "CREATE TABLE t(k TEXT PRIMARY KEY)", "INSERT INTO t VALUES ('private-1'), ('private-2')")
    assert Facts("2 rows") in caplog.messages
    assert "private" not in caplog.text
