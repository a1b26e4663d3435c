"""Ask SQLite about a database as it is at the end of the log: its keys, foreign keys, and what its triggers write to.

An undo script runs on today's tables, so it must be planned for today's constraints and triggers. The other modules of
undo/ learn about these from `CurrentDatabase`, which queries a private copy that was rebuilt from the log.

For example, if a trigger records deleted users in the table `audit`, then `triggered_tables(users)` returns
{"audit"}. SQLite only compiles statements for that, and does not run them.
"""

import sqlite3
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple

from ....errors import Error
from ....node_data.replay.opened import FileNode, open_moment
from ....node_data.replay.page_schema import OLD_SQLITE
from ....node_data.replay.timed_log import Log
from ....node_data.sqlite_files.soundness import is_damaged_page
from ....node_data.sqlite_files.unknown_schema import schema_of
from ....render.literals import expression
from ....sqltext.assignments import assignments
from ....sqltext.definition import Definition, conflict_actions
from ....sqltext.quoting import fold, quoted
from ....sqltext.triggers import Trigger
from ....wire.values import Value
from ..changes import Fields

_WRITES = sqlite3.SQLITE_INSERT, sqlite3.SQLITE_UPDATE, sqlite3.SQLITE_DELETE
# The first of these that a declared type contains decides its affinity (https://sqlite.org/datatype3.html).
_AFFINITIES = {
    "int": int,
    "char": str,
    "clob": str,
    "text": str,
    "blob": None,
    "real": float,
    "floa": float,
    "doub": float,
}


@dataclass(frozen=True)
class WritableColumn:
    """A column that is not generated, with what an undo must know to compare its values."""

    name: str
    default: str  # as SQL; "NULL" if it has none
    affinity: type | None  # the type to which it converts values, if they allow it


@dataclass(frozen=True)
class CurrentTable:
    """An ordinary table as it is at the end of the log, with what identifies its rows and what must be unique."""

    name: str
    sql: str
    columns: dict[str, WritableColumn]  # by name
    keys: tuple[str, ...]  # the columns of the primary key
    is_keyed_by_rowid: bool
    rowid: str  # the name by which SQL reads the rowid; "" if the table has no rowid, or if a column is its alias
    uniques: tuple[dict[str, str], ...]  # for each unique index that covers all rows, the collation of each column

    @cached_property
    def has_autoincrement(self) -> bool:
        """Whether SQLite never gives the id of a deleted row to another."""
        return self.is_keyed_by_rowid and Definition(self.sql).has_autoincrement

    @property
    def has_conflict_clause(self) -> bool:
        """Whether one of its constraints says ON CONFLICT."""
        return bool(Definition(self.sql).conflict_actions)


@dataclass(frozen=True)
class Reference:
    """A foreign key: `columns` of the table `child` refer to the columns `to` of the table `parent`."""

    child: str
    columns: tuple[str, ...]
    parent: str
    to: tuple[str, ...]


class PossibleWrite(NamedTuple):
    """A change that a statement may make."""

    table: str
    column: str | None  # None for an INSERT or a DELETE
    is_triggered: bool


@contextmanager
def open_copy(log: Log, database: str, entry: int) -> Iterator[FileNode]:
    """Open a private copy of the database as it was after an entry. Raises Error."""
    with open_moment(log, database, entry, "copy") as node:
        # A text need not be valid UTF-8, and sqlite3 would fail on it.
        node.connection.text_factory = lambda data: data.decode("utf-8", "surrogateescape")
        try:
            yield node
        except sqlite3.Error as error:
            if is_damaged_page(error):
                raise Error(f"{node.name} is damaged: {error}") from None
            raise Error(f"cannot read the tables of the database {database!r}: {error}", advice=OLD_SQLITE) from None


class CurrentDatabase:
    """The database at the end of the log, in a private copy that may be changed. Methods raise sqlite3.Error."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection = connection
        self.schema = schema_of(connection)
        self._tables: dict[str, CurrentTable | None] = {}
        self.version: int = self.rows("PRAGMA schema_version")[0][0]  # before any `change`

    def rows(self, sql: str, *values: Value) -> list[Any]:
        return self._connection.execute(sql, values).fetchall()

    def definition(self, kind: object, name: object) -> str | None:
        """The SQL of a table, index, view or trigger, if it exists."""
        entry = self.schema.find(str(name), str(kind))
        # The rows of the log are known by the exact name, so a table that differs in case is another one.
        if entry is not None and entry.name == name:
            return entry.sql
        return None

    def change(self, sql: str) -> None:
        """Create or drop something in the copy, as the script will.

        Foreign keys are off meanwhile, because with them DROP TABLE first deletes all rows, which may cascade or fail.
        """
        self.rows("PRAGMA foreign_keys=OFF")
        self.rows(sql)
        self.rows("PRAGMA foreign_keys=ON")
        self._tables.clear()
        self.__dict__.pop("references", None)  # the value of the cached property

    @cached_property
    def virtual(self) -> set[str]:
        """The names of the virtual tables."""
        return {table.name for table in self.schema.objects("table") if table.is_virtual}

    def names(self) -> list[str]:
        """The names of all ordinary tables."""
        return [table.name for table in self.schema.objects("table") if table.is_stored_table and not table.is_internal]

    def table(self, name: str) -> CurrentTable | None:
        """Return the ordinary table with this name; None if it is virtual or does not exist."""
        if name not in self._tables:
            sql = self.definition("table", name)
            if sql is None or name in self.virtual:
                self._tables[name] = None
            else:
                self._tables[name] = self._read_table(name, sql)
        return self._tables[name]

    def _read_table(self, name: str, sql: str) -> CurrentTable:
        table = self.schema.table(name)
        assert table is not None
        columns = {
            column.name: WritableColumn(column.name, column.default or "NULL", _affinity(column.type))
            for column in table.writable_columns
        }
        uniques = []
        for index in reversed(self.schema.indexes(name)):
            has_expression = any(column is None for column, _ in index.columns)
            if index.is_unique and not index.is_partial and not has_expression:
                uniques.append({str(column): collation for column, collation in index.columns})
        return CurrentTable(
            name, sql, columns, table.primary_key, table.is_keyed_by_rowid, table.hidden_rowid, tuple(uniques)
        )

    @cached_property
    def references(self) -> list[Reference]:
        """All foreign keys whose parent table exists, and has a column for each column of the key."""
        references = []
        names = {fold(name): name for name in self.names()}
        for key in self.schema.foreign_keys():
            parent = self.table(names.get(fold(key.parent), ""))
            if parent is not None and key.fits_parent:
                # A REFERENCES clause may spell names in another letter case than their definition does.
                spelled = {fold(column): column for column in parent.columns}
                to = tuple(spelled.get(fold(column), column) for column in key.parent_columns)
                references.append(Reference(key.table, key.columns, parent.name, to))
        return references

    def find(
        self, table: CurrentTable, columns: Sequence[str], values: Sequence[Value]
    ) -> tuple[int | None, Fields] | None:
        """Find a row by the values of some columns. Returns its rowid and all its values, or None if there is none.

        The rowid is None if the table has none, or if a column is its alias.
        """
        # As literals, because sqlite3 cannot bind a text that is not UTF-8.
        where = " AND ".join(
            f"{quoted(name)} = {expression(value)}" for name, value in zip(columns, values, strict=True)
        )
        cursor = self._connection.execute(f"SELECT {table.rowid or 'NULL'}, * FROM {quoted(table.name)} WHERE {where}")
        rows = cursor.fetchall()
        if not rows:
            return None
        names = [description[0] for description in cursor.description[1:]]
        return rows[0][0], dict(zip(names, rows[0][1:], strict=True))

    def distinct(self, table: str, columns: Sequence[str]) -> list[Any]:
        return self.rows(f"SELECT DISTINCT {', '.join(map(quoted, columns))} FROM {quoted(table)}")

    def forbids_deleting(self, table: str) -> bool:
        """Whether a trigger keeps the rows of a table from being deleted."""
        if not self.schema.objects("trigger", table=table):
            return False
        self.rows("BEGIN")
        try:
            self.rows("PRAGMA defer_foreign_keys=ON")
            self.rows(f"DELETE FROM {quoted(table)}")
        except sqlite3.IntegrityError:
            return True
        except sqlite3.OperationalError:  # a trigger needs a function that only the node has
            return False
        finally:
            self._connection.rollback()
        return False

    def triggered_tables(self, table: CurrentTable, *, only_updates: bool = False) -> set[str]:
        """The other tables that triggers may write to, if this one is changed in any way, or only by an UPDATE."""
        writes = self.writes(table, deletes=not only_updates, inserts=not only_updates, updates=table.columns)
        return {write.table for write in writes if write.is_triggered} - {table.name}

    def writes(
        self, table: CurrentTable, *, deletes: bool = False, inserts: bool = False, updates: Collection[str] = ()
    ) -> set[PossibleWrite]:
        """All changes that a DELETE, an INSERT, or an UPDATE of the columns `updates` may make in any table.

        The columns matter, because a trigger may be for an UPDATE OF only some.
        """
        name = quoted(table.name)
        found = set()
        if deletes:
            found |= self._writes_of(f"DELETE FROM {name} WHERE random()")
        if inserts:
            found |= self._writes_of(f"INSERT INTO {name} DEFAULT VALUES")
        if updates:
            assignments = ", ".join(f"{quoted(column)} = random()" for column in updates)
            found |= self._writes_of(f"UPDATE {name} SET {assignments}")
        return found

    def _writes_of(self, statement: str) -> set[PossibleWrite]:
        """The changes that a statement may make. If it cannot be compiled, any table may be written by a trigger."""
        found = set()

        def note(action: int, table: str | None, column: str | None, _database: object, trigger: str | None) -> int:
            if action in _WRITES and table and not table.startswith("sqlite_"):
                found.add(PossibleWrite(table, column, bool(trigger)))
            return sqlite3.SQLITE_OK

        # While SQLite compiles a statement, it asks the authorizer about each write, also those of triggers and foreign
        # keys. EXPLAIN compiles it without running it.
        self._connection.set_authorizer(note)
        try:
            self.rows(f"EXPLAIN {statement}")
        except sqlite3.OperationalError:  # a trigger needs a function that only the node has
            found.update(PossibleWrite(name, None, is_triggered=True) for name in self.names())
        finally:
            self._connection.set_authorizer(None)
        return found


def _affinity(declared: str) -> type | None:
    """Return the type to which a column with this declared type converts values; None if it converts nothing."""
    declared = fold(declared)
    if declared in ("", "any"):
        return None
    for word, affinity in _AFFINITIES.items():
        if word in declared:
            return affinity
    return int  # NUMERIC, which converts as INTEGER does


# The columns that triggers set, and among them those that only get the current time, such as updated_at.
#
# An undo checks that each row has its old values in the end. But its own UPDATE fires triggers like this one:
#
#     CREATE TRIGGER touch AFTER UPDATE ON users BEGIN
#         UPDATE users SET updated_at = CURRENT_TIMESTAMP, version = version + 1 WHERE id = new.id;
#     END
#
# Here, updated_at is an *update time*: it may differ after an undo, which then only prints a notice. `version` is no
# time, so it must get its old value back. With `AFTER UPDATE OF name`, updated_at would also be *resettable*: one more
# UPDATE of that column alone can set it back, because that does not fire the trigger again.


class TriggerColumns(NamedTuple):
    """The columns of a table that triggers set."""

    update_times: tuple[str, ...] = ()  # get the current time when the row or one of its children changes
    resettable_times: tuple[str, ...] = ()  # one more UPDATE sets them back, and changes only update times besides
    others: tuple[str, ...] = ()  # all columns that triggers set, to whatever value, except the update times


def find_trigger_columns(current: CurrentDatabase) -> defaultdict[str, TriggerColumns]:
    """Return the columns that triggers set, by the name of their table."""
    # By the folded names of a table and a column: the table and event of each trigger, and whether it sets the time.
    setters: dict[str, dict[str, list[tuple[str, str, bool]]]] = {}
    guarded = set()  # tables in which a trigger may refuse an UPDATE
    for entry in current.schema.objects("trigger"):
        trigger = Trigger(entry.sql)
        if trigger.event == "UPDATE" and conflict_actions(entry.sql):
            guarded.add(fold(entry.table))
        for step in trigger.steps:
            for column, is_time in assignments(step.sql):
                assert step.target
                columns = setters.setdefault(fold(step.target.name), {})
                columns.setdefault(column, []).append((fold(entry.table), trigger.event, is_time))
    found: defaultdict[str, TriggerColumns] = defaultdict(TriggerColumns)
    for name in current.names():
        if fold(name) in setters and (table := current.table(name)):
            found[name] = _trigger_columns_of(current, table, setters[fold(name)], fold(name) in guarded)
    return found


def _trigger_columns_of(
    current: CurrentDatabase, table: CurrentTable, setters: dict[str, list[tuple[str, str, bool]]], is_guarded: bool
) -> TriggerColumns:
    """Sort the columns of one table. `is_guarded`: a trigger may refuse an UPDATE of it, so no time is resettable.

    `setters` has, for each column, the triggers that set it: their table, their event, and whether they set the time. A
    column of a key is never a timestamp. One that only the INSERT of its own row sets, such as created_at, is no
    update time.
    """
    own = fold(table.name)
    # Only triggers of this table and of its children set timestamps. A time that any other trigger sets is data.
    family = {own} | {fold(reference.child) for reference in current.references if reference.parent == table.name}
    identifying = set(table.keys).union(*table.uniques)
    times, update_times = [], []
    for column in table.columns:
        found = setters.get(fold(column), [])
        if found and column not in identifying and all(is_time and name in family for name, _, is_time in found):
            times.append(column)
            if set(found) != {(own, "INSERT", True)}:
                update_times.append(column)
    resettable = []
    for column in times:
        writes = current.writes(table, updates=[column])
        harmless = {(table.name, other) for other in update_times if other != column}
        # The column is resettable if the triggers that its UPDATE fires set only other update times of this table.
        if not is_guarded and harmless >= {(write.table, write.column) for write in writes if write.is_triggered}:
            resettable.append(column)
    others = [column for column in table.columns if fold(column) in setters and column not in update_times]
    return TriggerColumns(tuple(update_times), tuple(resettable), tuple(others))
