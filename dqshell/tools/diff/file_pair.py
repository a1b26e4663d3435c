"""Open two SQLite files on one connection, and find out in which tables their rows differ.

    with open_pair(old, new) as pair:
        schema_differences(pair.old, pair.new)
        for table in pair.differing_tables(progress):
            table.name, table.counts

A virtual table counts by the rows that a query returns. If it has none to show, or if this machine's SQLite lacks its
module, it is equal only if the tables in which it keeps its data are. Otherwise it is named as not compared.
"""

import sqlite3
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from typing import NamedTuple

from ...errors import Error
from ...node_data.sqlite_files.companions import check_logs_are_readable, logs_of, reading_options
from ...node_data.sqlite_files.page_file import (
    is_cut_off,
    is_machine_failure,
    make_interruptible,
    open_database,
    uri_of,
)
from ...node_data.sqlite_files.soundness import cannot_open, check_file, is_damage
from ...node_data.sqlite_files.unknown_schema import THIS_SQLITE, skip_unknown
from ...sqltext.quoting import fold
from ...sqltext.schema import SchemaObject
from ...sqltext.virtual_tables import module_of, option, shadow_names
from ...system.atomic_file import explained
from ...system.interrupts import raise_if_interrupted
from ...system.progress import ReportProgress, ignore
from .row_differences import RowComparison, RowCounts, TableSide
from .schema_differences import DatabaseSchema
lazy from ..history.changes import Change

_WITHOUT_DATA = ("dbstat", "fts3tokenize", "fts4aux", "fts5vocab")  # modules that only show other things


class PlainFile(NamedTuple):
    """An SQLite file that is not compressed, and what messages call it."""

    path: str
    name: str


class TableDifference(NamedTuple):
    """A table whose rows differ; or one whose rows could not be compared, for this `reason`."""

    name: str
    counts: RowCounts | None
    reason: str = ""


def schema_of_file(file: PlainFile) -> DatabaseSchema:
    """Raises Error."""
    check_logs_are_readable(file.path)
    with explained("read", file.path), open(file.path, "rb") as content:
        if is_cut_off(content) and not logs_of(file.path):  # SQLite would read the missing end of a page as zeros
            raise Error(f"{file.name} is damaged: its end is missing", advice="Use another copy.")
    try:
        with closing(open_database(file.path, reading_options(file.path))) as connection:
            skip_unknown(connection)
            return DatabaseSchema(lambda sql, params: connection.execute(sql, params).fetchall())
    except sqlite3.Error as error:
        raise cannot_open(file.name, error) from None


@contextmanager
def open_pair(old: PlainFile, new: PlainFile) -> Iterator[FilePair]:
    """Raises Error, also for an sqlite3.Error within the block."""
    schemas = schema_of_file(old), schema_of_file(new)
    with ExitStack() as stack:
        try:
            connection = stack.enter_context(closing(open_database(old.path, reading_options(old.path))))
            make_interruptible(connection)
            connection.execute("PRAGMA writable_schema=ON")  # so that SQLite skips definitions in newer syntax
            connection.execute("ATTACH ? AS new", [uri_of(new.path, reading_options(new.path))])
            connection.execute("BEGIN")  # a program may be writing to a file
            yield FilePair(connection, *schemas)
        except sqlite3.Error as error:
            raise_if_interrupted()
            if is_damage(error):
                for file in old, new:
                    check_file(file.path, ignore, options=reading_options(file.path)).refuse_damage(file.name)
            raise Error(f"cannot compare {old.name} with {new.name}: {error}") from None


class FilePair:
    """Two databases, which `connection` has as "main" and "new". Tables are chosen by their folded names."""

    def __init__(self, connection: sqlite3.Connection, old: DatabaseSchema, new: DatabaseSchema) -> None:
        self.connection = connection
        self.old = old
        self.new = new
        self._old_tables, self._new_tables = old.tables, new.tables
        self.tables = self._old_tables | self._new_tables

    def differing_tables(self, progress: ReportProgress) -> Iterator[TableDifference]:
        for number, name in enumerate(sorted(self.tables), 1):
            progress(f"comparing table {number} of {len(self.tables)}: {self.tables[name].name}")
            if difference := self.difference_of(name):
                yield difference
        progress("")

    def difference_of(self, name: str) -> TableDifference | None:
        """None if the table has the same rows on both sides."""
        table = self.tables[name]
        old, new = self._old_tables.get(name), self._new_tables.get(name)
        if all(item.is_virtual and module_of(item) in _WITHOUT_DATA for item in (old, new) if item):
            return None
        if old and new and any(item.is_virtual and option(item, "content") == "" for item in (old, new)):
            reason = "it is a full-text index that does not store its texts, and its data differ"
        else:
            try:
                counts = self._comparison(old, new).counts()
            except sqlite3.OperationalError as error:
                raise_if_interrupted()
                if is_machine_failure(error):
                    raise
                reason = f"{THIS_SQLITE} cannot read it: {error}"
            else:
                return TableDifference(table.name, counts) if any(counts) else None
        return None if self._has_same_data(table) else TableDifference(table.name, None, reason)

    def changes(self, name: str) -> Iterator[Change]:
        """The rows that differ in a table for which `difference_of` has counted some."""
        return self._comparison(self._old_tables.get(name), self._new_tables.get(name)).changes()

    def _comparison(self, old: SchemaObject | None, new: SchemaObject | None) -> RowComparison:
        connection = self.connection
        return RowComparison(
            connection,
            TableSide(connection, "main", old) if old else None,
            TableSide(connection, "new", new) if new else None,
        )

    def _has_same_data(self, table: SchemaObject) -> bool:
        """Whether this is a virtual table that keeps its data in other tables, and these are equal."""
        names = shadow_names(table) if table.is_virtual else set()
        old, new = ({fold(item.name): item for item in schema.all} for schema in (self.old, self.new))
        present = names & (old.keys() | new.keys())
        counts = (self._comparison(old.get(name), new.get(name)).counts() for name in present)
        return bool(present) and not any(map(any, counts))
