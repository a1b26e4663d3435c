"""The SQL that takes a transaction back, run by SQLite on the state after it."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from random import Random
from typing import TYPE_CHECKING

import pytest

from dqshell.datadir.data_places import DataPlace
from dqshell.errors import InterfaceError
from dqshell.past.log import open_log
from dqshell.past.opened import write_moment
from dqshell.past.undo import undo
from tests.past.recorded import Recorded, record, rows_of
from tests.storage.build import Home

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path

    from dqshell.past.log import Log

ENTRIES = 60


def reopened(log: Log, path: Path, index: int) -> sqlite3.Connection:
    with open(path, "w+b") as file:
        write_moment(log, "library", index, file)
    connection = sqlite3.connect(path, isolation_level=None)
    connection.text_factory = lambda data: data.decode("utf-8", "surrogateescape")
    connection.execute("PRAGMA foreign_keys=ON")
    return connection


def run(connection: sqlite3.Connection, lines: Sequence[str]) -> Iterator[str]:
    """What the script says."""
    statement = ""
    for line in lines:
        statement += f"{line}\n"
        if sqlite3.complete_statement(statement):
            yield from [row[0] for row in connection.execute(statement)]
            statement = ""


@pytest.mark.parametrize("seed", [5])
def test_a_transaction_is_taken_back(tmp_path: Path, seed: int) -> None:
    (tmp_path / "home").mkdir()
    home = Home(tmp_path / "home")
    states = record(home, Recorded(tmp_path / "library"), Random(seed), ENTRIES)
    with open_log(DataPlace(str(home), "home")) as log:
        for index in range(9, ENTRIES + 1, 2):
            connection = reopened(log, tmp_path / f"{index}.db", index)
            assert rows_of(connection) == states[index - 1]
            before = states[index - 2]
            said = list(run(connection, list(undo(log, index))))
            now = rows_of(connection)
            stays = [line for line in said if line.endswith((" is new, and stays", " is changed, and stays"))]
            assert said == stays, index
            del now["audit"], before["audit"]  # a trigger adds to it
            if not stays:
                assert now == before, index
            connection.close()


HARD = (
    "CREATE TABLE t(k TEXT PRIMARY KEY, v, up TEXT REFERENCES t(k) ON DELETE CASCADE)",
    "CREATE UNIQUE INDEX one ON t(v)",
    "INSERT INTO t VALUES (NULL, 1, NULL), (NULL, 2, NULL), ('a', 5, NULL)",
    "UPDATE t SET v = 3 WHERE v = 2",
    "UPDATE t SET v = 5.0 WHERE k = 'a'",
    "DELETE FROM t WHERE v = 1",
    "INSERT INTO t VALUES ('b', 10, NULL), ('c', 20, 'b'), ('d', 30, 'c')",
)


def test_keys_that_are_null_and_rows_that_depend_on_each_other(tmp_path: Path) -> None:
    (tmp_path / "home").mkdir()
    home = Home(tmp_path / "home")
    database = Recorded(tmp_path / "library")
    commands = [database.run(statement) for statement in HARD]
    commands.append(database.run(*(f"UPDATE t SET v = v + 10 WHERE k = '{key}'" for key in "dcb")))
    home.write(1, [one or b"" for one in commands])
    everything = "SELECT rowid, *, typeof(v) FROM t ORDER BY rowid"
    with open_log(DataPlace(str(home), "home")) as log:
        for index in range(4, len(commands) + 1):
            after, before = (reopened(log, tmp_path / f"{index}-{at}.db", at) for at in (index, index - 1))
            assert list(run(after, list(undo(log, index)))) == []
            assert after.execute(everything).fetchall() == before.execute(everything).fetchall()
            after.close()
            before.close()


def taken_back(tmp_path: Path, *statements: str | tuple[str, ...], later: int = 0) -> tuple[list[str], list[str]]:
    """Take the last transaction back, or the one before `later` ones. Returns what the script says, and the database as
    SQL."""
    (tmp_path / "home").mkdir()
    home = Home(tmp_path / "home")
    database = Recorded(tmp_path / "library")
    home.write(1, [database.run(*([one] if isinstance(one, str) else one)) or b"" for one in statements])
    with open_log(DataPlace(str(home), "home")) as log, closing(reopened(log, tmp_path / "now", log.last)) as now:
        return list(run(now, list(undo(log, log.last - later)))), list(now.iterdump())


def test_a_dropped_column_is_refused_with_the_entry_that_has_it(tmp_path: Path) -> None:
    with pytest.raises(InterfaceError, match="column b") as refused:
        taken_back(tmp_path, "CREATE TABLE t(a, b)", "INSERT INTO t VALUES (1, 2)", "ALTER TABLE t DROP COLUMN b")
    assert "--at 2" in refused.value.advice


def test_a_row_that_a_trigger_changes_again_is_named(tmp_path: Path) -> None:
    trigger = "CREATE TRIGGER g AFTER UPDATE OF a ON t BEGIN UPDATE t SET n = n + 1; END"
    [said], dump = taken_back(
        tmp_path, "CREATE TABLE t(a, n)", trigger, "INSERT INTO t VALUES (5, 0)", "UPDATE t SET a = 6"
    )
    assert "trigger" in said
    assert 'INSERT INTO "t" VALUES(5,1);' in dump


def test_a_row_of_a_very_wide_table_is_taken_back(tmp_path: Path) -> None:
    table = f"CREATE TABLE t({','.join(f'c{number}' for number in range(1100))})"
    # Python cannot dump such a table, so a trigger shows what is deleted.
    trigger = "CREATE TRIGGER g AFTER DELETE ON t BEGIN SELECT RAISE(ABORT, 'it is deleted'); END"
    with pytest.raises(sqlite3.IntegrityError, match="it is deleted"):
        taken_back(tmp_path, table, trigger, "INSERT INTO t(c1099) VALUES (5)")


def test_a_definition_may_end_with_a_comment(tmp_path: Path) -> None:
    said, dump = taken_back(tmp_path, "CREATE TABLE t(a)", "CREATE VIEW v AS SELECT a FROM t -- all\n", "DROP VIEW v")
    assert said == []
    assert any(line.startswith("CREATE VIEW v") for line in dump)


@pytest.mark.parametrize(
    ("migration", "rows"),
    [
        (("ALTER TABLE t ADD COLUMN c", "UPDATE t SET c = 7"), ["1,2,7"]),
        (("ALTER TABLE t ADD COLUMN c", "UPDATE t SET b = 3, c = 7"), ["1,2,7"]),
        (("ALTER TABLE t ADD COLUMN c NOT NULL DEFAULT 7", "DELETE FROM t"), ["1,2,7"]),
        (("DROP TABLE t", "CREATE TABLE t(a, b, c PRIMARY KEY)", "INSERT INTO t VALUES (3, 4, 5)"), ["1,2,NULL"]),
    ],
)
def test_rows_are_taken_back_in_a_table_that_has_a_new_column(
    tmp_path: Path, migration: tuple[str, ...], rows: list[str]
) -> None:
    said, dump = taken_back(tmp_path, "CREATE TABLE t(a, b)", "INSERT INTO t VALUES (1, 2)", migration)
    assert said == ["t is changed, and stays"]
    assert [line for line in dump if line.startswith("INSERT")] == [f'INSERT INTO "t" VALUES({row});' for row in rows]


@pytest.mark.parametrize("change", ["DELETE FROM t", "UPDATE t SET u = 'b'"])
@pytest.mark.parametrize("policy", ["REPLACE", "IGNORE"])
def test_a_later_row_with_the_same_unique_value_is_not_replaced(tmp_path: Path, change: str, policy: str) -> None:
    table = f"CREATE TABLE t(id INTEGER PRIMARY KEY, u UNIQUE ON CONFLICT {policy})"
    with pytest.raises(sqlite3.IntegrityError):
        taken_back(tmp_path, table, "INSERT INTO t VALUES (1, 'a')", change, "INSERT INTO t VALUES (2, 'a')", later=1)


@pytest.mark.parametrize("index", [1, 3])
def test_the_tables_behind_a_virtual_table_are_left_to_it(tmp_path: Path, index: int) -> None:
    """Whether the entry has created it, or has written to it by a trigger."""
    (tmp_path / "home").mkdir()
    home = Home(tmp_path / "home")
    database = Recorded(tmp_path / "library")
    statements = (
        "CREATE VIRTUAL TABLE f USING fts5(x)",
        "CREATE TABLE t(x); CREATE TRIGGER i AFTER INSERT ON t BEGIN INSERT INTO f VALUES (new.x); END",
        "INSERT INTO t VALUES ('one')",
        "INSERT INTO t VALUES ('two')",
    )
    home.write(1, [database.run(*one.split("; ", 1)) or b"" for one in statements])
    with open_log(DataPlace(str(home), "home")) as log, closing(reopened(log, tmp_path / "now", log.last)) as now:
        said = list(run(now, list(undo(log, index))))
    with closing(sqlite3.connect(tmp_path / "now")) as now:
        now.execute("INSERT INTO f(f) VALUES ('integrity-check')")
    assert any(line.startswith("f is a virtual table") for line in said)


def test_a_dropped_virtual_table_is_refused(tmp_path: Path) -> None:
    with pytest.raises(InterfaceError, match="virtual table f"):
        taken_back(tmp_path, "CREATE VIRTUAL TABLE f USING fts5(x)", "DROP TABLE f")


def test_a_dropped_table_comes_back_with_its_counter(tmp_path: Path) -> None:
    """Otherwise, the ids of deleted rows would be used again."""
    table = "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT)"
    said, dump = taken_back(
        tmp_path, table, "INSERT INTO t VALUES (1), (9)", "DELETE FROM t WHERE id = 9", "DROP TABLE t"
    )
    assert said == []
    assert [line for line in dump if line.startswith('INSERT INTO "sqlite_sequence"')] == [
        "INSERT INTO \"sqlite_sequence\" VALUES('t',9);"
    ]


@pytest.mark.parametrize(
    ("parent", "reference"),
    [
        ("a, b, PRIMARY KEY(a, b)", "FOREIGN KEY(x, y) REFERENCES p"),
        ("a, b, PRIMARY KEY(a, b)", "FOREIGN KEY(y, x) REFERENCES p(b, a)"),
        ("a, b UNIQUE", "FOREIGN KEY(y) REFERENCES P(B)"),
        ("a, b COLLATE NOCASE UNIQUE", "FOREIGN KEY(y) REFERENCES p(b)"),
    ],
)
@pytest.mark.parametrize("is_used", [False, True])
def test_a_new_row_stays_only_if_a_later_one_depends_on_it(
    tmp_path: Path, parent: str, reference: str, is_used: bool
) -> None:
    value = "'NEW'" if "NOCASE" in parent else "'new'"
    said, dump = taken_back(
        tmp_path,
        (f"CREATE TABLE p({parent})", f"CREATE TABLE c(x, y, {reference} ON DELETE CASCADE)"),
        "INSERT INTO p VALUES (1, 'old')",
        "INSERT INTO p VALUES (1, 'new')",
        f"INSERT INTO c VALUES (1, {value if is_used else repr('old')})",
        later=1,
    )
    tables = [line.split('"')[1] for line in dump if line.startswith("INSERT")]
    assert (len(said), tables) == ((1, ["c", "p", "p"]) if is_used else (0, ["c", "p"]))


@pytest.mark.parametrize("rows", ["(1, 1)", "(1, 2), (2, NULL)", "(2, NULL), (3, 2), (1, 3)"])
def test_new_rows_that_refer_to_each_other_are_all_removed(tmp_path: Path, rows: str) -> None:
    table = "CREATE TABLE t(id INTEGER PRIMARY KEY, up REFERENCES t ON DELETE CASCADE)"
    said, dump = taken_back(tmp_path, table, f"INSERT INTO t VALUES {rows}")
    assert (said, [line for line in dump if line.startswith("INSERT")]) == ([], [])
