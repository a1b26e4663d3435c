"""The SQL that takes a transaction back, run by SQLite on the state after it."""

from __future__ import annotations

import re
import sqlite3
from contextlib import closing
from random import Random
from typing import TYPE_CHECKING

import pytest

from dqshell.errors import InterfaceError
from dqshell.tools.history.log import open_log
from dqshell.tools.history.opened import write_moment
from dqshell.tools.history.undo import partial_undo, read_undone
from dqshell.tools.history.undo.script import write_script
from dqshell.tools.recovery.data_places import DataPlace
from tests.data_directory.build import Home
from tests.facts import Facts
from tests.tools.history.recorded import Recorded, record, rows_of

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from dqshell.tools.history.log import Log

ENTRIES = 60


def reopened(log: Log, path: Path, index: int) -> sqlite3.Connection:
    with open(path, "w+b") as file:
        write_moment(log, "library", index, file)
    connection = sqlite3.connect(path, isolation_level=None)
    connection.text_factory = lambda data: data.decode("utf-8", "surrogateescape")
    connection.execute("PRAGMA foreign_keys=ON")
    return connection


def run(connection: sqlite3.Connection, lines: Sequence[str], keep_going: bool = False) -> tuple[list[str], bool]:
    """What the script says, and whether it has succeeded. At its end, an open transaction is rolled back."""
    statement, said, succeeded = "", [], True
    for line in lines:
        statement += f"{line}\n"
        if sqlite3.complete_statement(statement):
            try:
                said += [row[0] for row in connection.execute(statement)]
            except sqlite3.Error as error:
                succeeded = False
                said += [] if re.match("nothing was undone: (see|each row)", str(error)) else [str(error)]
                if not keep_going:
                    break
            statement = ""
    connection.rollback()
    return said, succeeded


def script(log: Log, *entries: int, partial: bool = False) -> Sequence[str]:
    changes = read_undone(log, [(one, one) for one in entries])
    return partial_undo(log, changes) if partial else write_script(log, changes).lines()


@pytest.mark.parametrize("seed", [5])
def test_a_transaction_with_long_values_or_definitions_is_taken_back(tmp_path: Path, seed: int) -> None:
    (tmp_path / "home").mkdir()
    home = Home(tmp_path / "home")
    states = record(home, Recorded(tmp_path / "library"), Random(seed), ENTRIES)
    with open_log(DataPlace(str(home), "home")) as log:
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
            log.last = index
            after, before = (reopened(log, tmp_path / f"{index}-{at}.db", at) for at in (index, index - 1))
            assert run(after, script(log, index)) == ([], True)
            assert after.execute(everything).fetchall() == before.execute(everything).fetchall()
            after.close()
            before.close()


def taken_back(
    tmp_path: Path,
    *statements: str | tuple[str, ...],
    later: int = 0,
    partial: bool = False,
    back: Sequence[int] = (),
    since: Sequence[str] = (),
) -> tuple[list[str], list[str]]:
    """Take the last transaction back, or the one before `later` ones, or the entries `back`. The statements `since` run
    after the end of the log. Returns what the script says, and the database as SQL. If it says more than notices, it
    must fail and change nothing, unless it is `partial`."""
    (tmp_path / "home").mkdir()
    home = Home(tmp_path / "home")
    database = Recorded(tmp_path / "library")
    home.write(1, [database.run(*([one] if isinstance(one, str) else one)) or b"" for one in statements])
    with open_log(DataPlace(str(home), "home")) as log, closing(reopened(log, tmp_path / "now", log.last)) as now:
        for statement in since:
            now.execute(statement)
        before = rows_of(now)
        said, succeeded = run(now, script(log, *(back or [log.last - later]), partial=partial))
        if partial:
            assert succeeded == (repr(rows_of(now)) != repr(before)), said
        else:
            assert succeeded == all(line.startswith("notice: ") for line in said), said
        assert succeeded or rows_of(now) == before
        assert now.execute("SELECT name FROM temp.sqlite_master").fetchall() == []
        wide = any(len(row) > 500 for table in before.values() for row in table.values())  # Python cannot dump it
        return said, [] if wide else list(now.iterdump())


def values(dump: Sequence[str]) -> list[str]:
    """The rows in a dump, such as "t(1,2)"."""
    return [line[13:-1].replace('" VALUES', "") for line in dump if line.startswith("INSERT")]


def test_a_dropped_column_is_refused_with_the_entry_that_has_it(tmp_path: Path) -> None:
    with pytest.raises(InterfaceError, match="column 'b'") as refused:
        taken_back(tmp_path, "CREATE TABLE t(a, b)", "INSERT INTO t VALUES (1, 2)", "ALTER TABLE t DROP COLUMN b")
    assert "--at 2" in refused.value.advice


@pytest.mark.parametrize(("partial", "row"), [(False, "t(6,1)"), (True, "t(5,1)")])
def test_a_row_that_a_trigger_changes_again_is_named(tmp_path: Path, partial: bool, row: str) -> None:
    trigger = "CREATE TRIGGER g AFTER UPDATE OF a ON t BEGIN UPDATE t SET n = n + 1; END"
    statements = "CREATE TABLE t(a, n)", trigger, "INSERT INTO t VALUES (5, 0)", "UPDATE t SET a = 6"
    [said], dump = taken_back(tmp_path, *statements, partial=partial)
    assert (said, values(dump)) == (Facts("t 1", "trigger", "n"), [row])


@pytest.mark.parametrize(("then", "value", "now"), [("TEXT", "'007'", "INT"), ("INT", "7", "TEXT"), ("", "7", "REAL")])
def test_a_value_that_a_later_type_would_convert_stays_away(tmp_path: Path, then: str, value: str, now: str) -> None:
    statements = f"CREATE TABLE t(a {then})", f"INSERT INTO t VALUES ({value})", "DELETE FROM t"
    [said], dump = taken_back(tmp_path, *statements, ("DROP TABLE t", f"CREATE TABLE t(a {now})"), later=1)
    assert (said, values(dump)) == (Facts("t 1", "old values"), [])


def test_a_row_of_a_very_wide_table_is_taken_back(tmp_path: Path) -> None:
    table = f"CREATE TABLE t({','.join(f'c{number}' for number in range(1100))})"
    trigger = "CREATE TRIGGER g AFTER DELETE ON t BEGIN DELETE FROM t WHERE c0; END"
    assert taken_back(tmp_path, table, trigger, "INSERT INTO t(c1099) VALUES (5)")[0] == []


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
    said, dump = taken_back(tmp_path, "CREATE TABLE t(a, b)", "INSERT INTO t VALUES (1, 2)", migration, partial=True)
    assert said == ["t stays as it is: its definition was changed"]
    assert [line for line in dump if line.startswith("INSERT")] == [f'INSERT INTO "t" VALUES({row});' for row in rows]


@pytest.mark.parametrize("change", ["DELETE FROM t", "UPDATE t SET u = 'b'"])
@pytest.mark.parametrize("policy", ["REPLACE", "IGNORE"])
def test_a_later_row_with_the_same_unique_value_is_not_replaced(tmp_path: Path, change: str, policy: str) -> None:
    table = f"CREATE TABLE t(id INTEGER PRIMARY KEY, u UNIQUE ON CONFLICT {policy})"
    statements = table, "INSERT INTO t VALUES (1, 'a')", change, "INSERT INTO t VALUES (2, 'a')"
    assert taken_back(tmp_path, *statements, later=1)[0] == [
        "t 1: another row now has this row's old value in the unique column u"
    ]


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
        said, _ = run(now, script(log, index, partial=True))
    with closing(sqlite3.connect(tmp_path / "now")) as now:
        now.execute("INSERT INTO f(f) VALUES ('integrity-check')")
    assert any(line.startswith("f stays as it is") for line in said)


def test_a_dropped_virtual_table_is_refused(tmp_path: Path) -> None:
    with pytest.raises(InterfaceError, match="virtual table 'f'"):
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
        ((WITH_KEY, GRANT, BOB, GUEST), [2]),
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
def test_no_row_is_attached_to_a_stranger(tmp_path: Path, statements, back: list[int], partial: bool) -> None:
    said, dump = taken_back(tmp_path, *statements, back=back, partial=partial)
    assert "users 2" in " ".join(said)
    assert "grants(2,2,'admin')" not in values(dump)


@pytest.mark.parametrize("later", ["UPDATE users SET seen = 5", "UPDATE users SET seen = '2026-01-01 10:00:00'"])
def test_a_row_returns_to_a_parent_that_is_the_same(tmp_path: Path, later: str) -> None:
    said, dump = taken_back(tmp_path, WITH_KEY, GRANT, later, back=[2])
    assert (said, "grants(2,2,'admin')" in values(dump)) == ([], True)


@pytest.mark.parametrize("keep_going", [False, True])
@pytest.mark.parametrize(
    ("since", "named"),
    [
        (f"{BOB}; {GUEST}", "users 2"),
        ("CREATE TRIGGER g AFTER INSERT ON grants BEGIN DELETE FROM users WHERE id = 1; END", "schema"),
        ("ALTER TABLE grants ADD COLUMN more", "schema"),
        ("ALTER TABLE grants RENAME COLUMN id TO ID", "schema"),  # its definition keeps its length
    ],
)
def test_the_script_notices_what_happens_after_it_was_written(
    tmp_path: Path, since: str, named: str, keep_going: bool
) -> None:
    (tmp_path / "home").mkdir()
    home, database = Home(tmp_path / "home"), Recorded(tmp_path / "library")
    home.write(1, [database.run(*WITH_KEY) or b"", database.run("DELETE FROM grants") or b""])
    with open_log(DataPlace(str(home), "home")) as log:
        lines = script(log, 2)
    database.connection.executescript(since)
    before = database.rows()
    said, succeeded = run(database.connection, lines, keep_going)
    assert (succeeded, database.rows(), said[0]) == (False, before, Facts(named))


@pytest.mark.parametrize(("partial", "rows"), [(False, ["a(1,50)", "a(2,151)"]), (True, ["a(1,100)", "a(2,151)"])])
def test_half_a_transfer_is_taken_back_only_on_request(tmp_path: Path, partial: bool, rows: list[str]) -> None:
    table = "CREATE TABLE a(id INTEGER PRIMARY KEY, n)", "INSERT INTO a VALUES (1, 100), (2, 100)"
    changes = "UPDATE a SET n = n + 100 * id - 150", "UPDATE a SET n = 151 WHERE id = 2"
    [said], dump = taken_back(tmp_path, table, *changes, later=1, partial=partial)
    assert (said, values(dump)) == (Facts("a 2", "changed"), rows)


def test_a_second_child_from_a_trigger_is_named(tmp_path: Path) -> None:
    trigger = "CREATE TRIGGER g AFTER INSERT ON users BEGIN INSERT INTO grants VALUES (NULL, new.id, 'new'); END"
    later = "INSERT INTO grants VALUES (5, 1, 'write')"
    [said], _ = taken_back(tmp_path, WITH_KEY, trigger, BOB, later, later=1)
    assert said == Facts("grants 6", "trigger")


def test_a_row_that_a_trigger_replaces_unseen_is_noticed(tmp_path: Path) -> None:
    said, _ = taken_back(
        tmp_path,
        ("CREATE TABLE t(a)", "CREATE TABLE last(id INTEGER PRIMARY KEY, u UNIQUE, v UNIQUE)"),
        ("CREATE TRIGGER g AFTER DELETE ON t BEGIN REPLACE INTO last VALUES (1, 1, 9); END",),
        "INSERT INTO last VALUES (1, 1, 1)",
        ("INSERT INTO t VALUES (1)", "UPDATE last SET v = 2"),
        "INSERT INTO last VALUES (2, 2, 9)",
        later=1,
    )
    assert said == [Facts("last", "replaces")]


@pytest.mark.parametrize(("partial", "rows"), [(False, ["t('new')"]), (True, ["t('new')", "t('old')"])])
def test_a_row_whose_rowid_is_taken_gets_another_on_request(tmp_path: Path, partial: bool, rows: list[str]) -> None:
    statements = "CREATE TABLE t AS SELECT 'old' a", "DELETE FROM t", "INSERT INTO t VALUES ('new')"
    said, dump = taken_back(tmp_path, *statements, later=1, partial=partial)
    assert (said, values(dump)) == ([] if partial else [Facts("t 1", "rowid")], rows)


def test_unique_values_are_swapped_back(tmp_path: Path) -> None:
    table = "CREATE TABLE t(id INTEGER PRIMARY KEY, u UNIQUE NOT NULL)", "INSERT INTO t VALUES (1, 'a'), (2, 'b')"
    swap = [f"UPDATE t SET u = '{new}' WHERE u = '{old}'" for old, new in ("ax", "ba", "xb")]
    said, dump = taken_back(tmp_path, table, *swap, back=[4, 2, 3])
    assert (said, values(dump)) == ([], ["t(1,'a')", "t(2,'b')"])


def test_an_entry_between_two_that_has_changed_the_same_row_is_not_overwritten(tmp_path: Path) -> None:
    changes = "UPDATE t SET a = 1", "UPDATE t SET b = 1", "UPDATE t SET a = 2"
    [said], _ = taken_back(tmp_path, "CREATE TABLE t AS SELECT 0 a, 0 b", *changes, back=[2, 4])
    assert said == Facts("t 1", "before 4")


@pytest.mark.parametrize("later", ["", "INSERT INTO t VALUES (2)", "CREATE INDEX other ON t(a)"])
def test_a_new_table_goes_unless_it_was_used_since(tmp_path: Path, later: str) -> None:
    new = "CREATE TABLE t(a)", "CREATE INDEX i ON t(a)", "INSERT INTO t VALUES (1)"
    said, dump = taken_back(tmp_path, "CREATE TABLE old(a)", new, *filter(None, [later]), back=[2])
    assert (bool(said), "CREATE TABLE t(a);" in dump) == (bool(later), bool(later))


def test_a_new_row_stays_if_a_later_column_has_a_value(tmp_path: Path) -> None:
    later = "ALTER TABLE t ADD COLUMN b DEFAULT 7", "UPDATE t SET b = 8 WHERE a = 2"
    said, _ = taken_back(tmp_path, "CREATE TABLE t(a)", "INSERT INTO t VALUES (1), (2)", later, later=1)
    assert said == [Facts("t 2")]


def test_a_full_text_index_is_taken_back_by_its_triggers(tmp_path: Path) -> None:
    schema = (
        "CREATE TABLE t(id INTEGER PRIMARY KEY, x)",
        "CREATE VIRTUAL TABLE f USING fts5(x)",
        "CREATE TRIGGER i AFTER INSERT ON t BEGIN INSERT INTO f(rowid, x) VALUES (new.id, new.x); END",
        "CREATE TRIGGER d AFTER DELETE ON t BEGIN DELETE FROM f WHERE rowid = old.id; END",
    )
    (tmp_path / "home").mkdir()
    home, database = Home(tmp_path / "home"), Recorded(tmp_path / "library")
    home.write(1, [database.run(*one) or b"" for one in (schema, ["INSERT INTO t VALUES (1, 'a')"], ["DELETE FROM t"])])
    with open_log(DataPlace(str(home), "home")) as log:
        assert run(database.connection, script(log, 3)) == ([], True)
    assert database.connection.execute("SELECT rowid FROM f('a')").fetchall() == [(1,)]


def test_the_record_of_what_was_applied_exactly_once_stays(tmp_path: Path) -> None:
    tables = "CREATE TABLE t(a)", "CREATE TABLE dqshell_sessions(n)"
    _, dump = taken_back(tmp_path, tables, ("INSERT INTO t VALUES (1)", "INSERT INTO dqshell_sessions VALUES (1)"))
    assert values(dump) == ["dqshell_sessions(1)"]


def test_the_log_counts_the_rows_and_has_no_value(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    (tmp_path / "home").mkdir()
    home = Home(tmp_path / "home")
    database = Recorded(tmp_path / "library")
    statements = "CREATE TABLE t(k TEXT PRIMARY KEY)", "INSERT INTO t VALUES ('private-1'), ('private-2')"
    home.write(1, [database.run(statement) or b"" for statement in statements])
    with open_log(DataPlace(str(home), "home")) as log, caplog.at_level("DEBUG", "dqshell.tools.history"):
        script(log, log.last)
    assert Facts("2 rows") in caplog.messages
    assert "private" not in caplog.text
