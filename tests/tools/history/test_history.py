"""What the log says about each transaction, held against the rows that SQLite itself returns before and after it."""

import sqlite3
from pathlib import Path
from random import Random
from typing import Any

import pytest

from dqshell.errors.classes import Cancelled
from dqshell.node_data.replay.btree import Cell
from dqshell.node_data.replay.page_schema import TableDecoder
from dqshell.system import interrupts
from dqshell.tools.history.changes import SCHEMA, UNKNOWN, UNREADABLE
from dqshell.tools.history.history import HistoryEntry, history
from tests.data_directory.build import Home, compress, snapshot_data
from tests.facts import Facts
from tests.tools.history.recorded import Rows, log_of, record, recorded_home

ENTRIES = 70


def read(home: Home, first: int) -> list[HistoryEntry]:
    with log_of(home) as log:
        assert log.first <= first
        return list(history(log, first, log.last, "library"))


def differences(before: Rows, after: Rows) -> dict[tuple[str, Any], tuple[Any, Any]]:
    """The rows that differ, by table and key."""
    found = {}
    for table in {**before, **after}:
        old, new = before.get(table, {}), after.get(table, {})
        for key in {**old, **new}:
            if repr(old.get(key)) != repr(new.get(key)):
                found[table, key] = old.get(key), new.get(key)
    return found


def check(step: HistoryEntry, states: list[Rows], is_partial: bool = False) -> int:
    """Each change is as SQLite has it, and none is missing. Returns how many changes are certain."""
    index = step.event.index
    truth = differences(states[index - 2] if index > 1 else {}, states[index - 1])
    altered = {one.table for one in step.changes if one.change == SCHEMA and one.before and one.after}
    unknown = {one.table for one in step.changes if one.change == UNKNOWN}
    assert is_partial or not unknown
    count = 0
    for one in step.changes:
        if one.change == UNKNOWN or one.change == SCHEMA or one.table in altered:
            continue
        assert repr(truth.pop((one.table, one.key))) == repr((one.before, one.after))
        count += 1
    left = {table for table, _ in truth} - altered - unknown
    renamed = {one.before["tbl_name"] for one in step.changes if one.change == SCHEMA and one.before}
    assert left <= renamed or "" in unknown, (index, left)
    return count


def test_every_changed_row_is_as_sqlite_has_it(tmp_path: Path) -> None:
    home, database = recorded_home(tmp_path)
    states = record(home, database, Random(7), ENTRIES)
    steps = read(home, 1)
    assert sum(check(step, states) for step in steps) > ENTRIES
    assert len(steps) == ENTRIES


def test_a_snapshot_gives_the_same_as_the_whole_log(tmp_path: Path) -> None:
    home, database = recorded_home(tmp_path)
    states = record(home, database, Random(3), ENTRIES, snapshots=(25, 50))
    for first in 26, 40, 65:
        assert sum(check(step, states) for step in read(home, first)) > 0


def test_before_the_oldest_snapshot_nothing_is_guessed(tmp_path: Path) -> None:
    home, database = recorded_home(tmp_path)
    states = record(home, database, Random(4), ENTRIES, snapshots=(50,), first=15)
    known = sum(check(step, states, is_partial=step.event.index <= 50) for step in read(home, 15))
    assert known > ENTRIES


def test_pages_that_change_their_owner_within_a_transaction(tmp_path: Path) -> None:
    home, database = recorded_home(tmp_path)
    numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 400)"
    many = f"{numbers} INSERT INTO a SELECT i, hex(i) FROM n"
    tail = "UPDATE long SET data = substr(data, 1, 19990) || x'{}' WHERE id = {}"
    transactions: list[tuple[str, ...]] = [
        ("CREATE TABLE a(id INTEGER PRIMARY KEY, x)",),
        ("CREATE TABLE long(id INTEGER PRIMARY KEY, data BLOB)",),
        (many, "INSERT INTO long VALUES (1, zeroblob(20000))"),
        (tail.format("01020304050607080910", 1),),  # writes only an overflow page
        ("DELETE FROM a", "INSERT INTO long VALUES (2, zeroblob(20000))"),  # on pages of the other table
        (tail.format("01020304050607080910", 2),),
        (many,),
        ("DELETE FROM a", "CREATE TABLE b AS SELECT * FROM long"),  # its root was a page of the other table
        (tail.format("ffffffffffffffffffff", 1),),
    ]
    states, commands = [], []
    for statements in transactions:
        commands.append(database.run(*statements) or b"")
        states.append(database.rows())
    home.write(1, commands)
    assert [check(step, states) for step in read(home, 1)] == [0, 0, 401, 1, 401, 1, 400, 402, 1]


@pytest.mark.usefixtures("hears")
def test_an_interrupt_ends_the_reading_of_a_large_transaction() -> None:
    table = TableDecoder("t", "CREATE TABLE t (a INTEGER PRIMARY KEY, b)", 4096)
    null = Cell(1, bytes([3, 1, 3, 0, 0]), 0)
    assert list(table.decode([null], {}.get)) == [(1, None)]
    interrupts.note()
    with pytest.raises(Cancelled):
        list(table.decode([null], {}.get))
    table.close()


MANY = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 900) SELECT i, 'x' || i, i FROM n"


@pytest.mark.parametrize(
    "migration",
    [
        "CREATE TABLE n(id INTEGER PRIMARY KEY, b, a); INSERT INTO n SELECT * FROM t; DROP TABLE t; "
        "ALTER TABLE n RENAME TO t",
        "ALTER TABLE t RENAME TO old; CREATE TABLE t(id INTEGER PRIMARY KEY, a, b); "
        "INSERT INTO t SELECT * FROM old WHERE id < 9",
        "ALTER TABLE t RENAME TO was; ALTER TABLE u RENAME TO t; ALTER TABLE was RENAME TO u",
        "DROP TABLE u; CREATE TABLE other(y, z)",
        "DROP TABLE u; CREATE TABLE other(id INTEGER PRIMARY KEY, a, b)",
    ],
)
def test_a_migration_shows_what_a_select_of_each_name_would(tmp_path: Path, migration: str) -> None:
    home, database = recorded_home(tmp_path)
    tables = [f"CREATE TABLE {name}(id INTEGER PRIMARY KEY, a, b)" for name in "tu"]
    first = database.run(*tables, f"INSERT INTO t {MANY}", "INSERT INTO u VALUES (1, 2, 3)")
    before = database.rows()
    home.write(1, [first or b"", database.run(*migration.split("; ")) or b""])
    [step] = read(home, 2)
    found = {(one.table, one.key): (one.before, one.after) for one in step.changes if one.change != SCHEMA}
    assert found == differences(before, database.rows())


def test_what_is_only_written_anew_is_no_change(tmp_path: Path) -> None:
    """Neither a row whose new column is NULL, nor a table that VACUUM has moved."""
    first = "CREATE TABLE gone(a)", "CREATE TABLE t(a, b)", "INSERT INTO t VALUES (1, 2)", "DROP TABLE gone"
    migration = "ALTER TABLE t ADD COLUMN c", "UPDATE t SET c = NULL"
    home, _ = recorded_home(tmp_path, first, migration, ("COMMIT", "VACUUM", "BEGIN"))
    assert [[one.change for one in step.changes] for step in read(home, 2)] == [[SCHEMA], []]


def test_a_row_that_moves_with_an_unknown_long_value_is_not_left_out(tmp_path: Path) -> None:
    home, database = recorded_home(tmp_path)
    database.run("CREATE TABLE t(a)", "INSERT INTO t VALUES (zeroblob(20000))")
    commands = [
        database.run("CREATE TABLE u(a)", "INSERT INTO t VALUES (1)"),
        database.run("ALTER TABLE t RENAME TO old", "CREATE TABLE t(a)"),
        database.run("UPDATE old SET a = randomblob(20000)"),
    ]
    home.snapshot(4).write_bytes(compress(snapshot_data(library=(database.content(), b""))))
    home.write(2, [one or b"" for one in commands])
    [step, _] = read(home, 3)
    assert {one.table for one in step.changes if one.change == UNKNOWN} == {"t", "old"}


def test_a_definition_may_use_functions_that_only_the_nodes_sqlite_has(tmp_path: Path) -> None:
    home, database = recorded_home(tmp_path)
    for name in "newer", "newest":
        database.connection.create_function(name, 1, str, deterministic=True)
    table = "CREATE TABLE t(a CHECK (newer(a)), b AS (newest(a)) STORED, c CHECK (length(c) OR newest(c)))"
    home.write(1, [database.run(one) or b"" for one in (table, "INSERT INTO t VALUES (1, 2)")])
    [step] = read(home, 2)
    assert step.changes[0].after == {"a": 1, "b": "1", "c": 2}


def test_a_value_that_needs_such_a_function_is_not_guessed(tmp_path: Path) -> None:
    home, database = recorded_home(tmp_path)
    database.connection.create_function("newer", 1, str, deterministic=True)
    home.write(1, [database.run("CREATE TABLE t(a, b AS (newer(a)))", "INSERT INTO t VALUES (1)") or b""])
    [_, change] = read(home, 1)[0].changes
    assert (change.change, change.table, change.after) == (UNREADABLE, "t", None)
    assert change.why == Facts("newer", sqlite3.sqlite_version)


def test_old_definitions_on_a_page_that_was_unknown_are_not_new(tmp_path: Path) -> None:
    home, database = recorded_home(tmp_path)
    database.run(*(f"CREATE TABLE t{number}(a /* {'x' * 300} */)" for number in range(30)))
    statements = "INSERT INTO t0 SELECT zeroblob(9000)", "CREATE TABLE one(a)", "DROP TABLE t1", "CREATE TABLE two(a)"
    commands = [database.run(one) or b"" for one in statements]
    home.snapshot(5).write_bytes(compress(snapshot_data(library=(database.content(), b""))))
    home.write(2, commands)
    steps = read(home, 2)
    for step, name in zip(steps[1:], ("one", "t1", "two"), strict=True):
        keys = [one.key for one in step.changes if one.change == SCHEMA]
        assert keys == [name] or (not keys and UNKNOWN in [one.change for one in step.changes])
    assert [one.key for one in steps[-1].changes] == ["two"]


def test_nothing_is_unknown_after_the_oldest_snapshot(tmp_path: Path) -> None:
    """Even in a deep tree whose root was unknown when the list began."""
    home, database = recorded_home(tmp_path)
    fill = f"INSERT INTO t SELECT printf('%d%05d%.500c', {{}}, i, 'x'), 0 FROM ({MANY}) WHERE i < {{}}"
    database.run("CREATE TABLE t(k PRIMARY KEY, n) WITHOUT ROWID", fill.format(1, 300))
    commands = [database.run(fill.format(2, 300))]
    home.snapshot(2).write_bytes(compress(snapshot_data(library=(database.content(), b""))))
    commands.append(database.run("UPDATE t SET n = 1 WHERE k LIKE '100003%'"))
    home.write(2, [one or b"" for one in commands])
    assert [one.change for one in read(home, 2)[1].changes] == ["update"]
