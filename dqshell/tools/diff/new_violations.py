"""Find the rows of the new database that refer to a missing row, and did not in the old one.

A script that turns foreign keys off can leave such rows without any error. Applications often have some already, and
those are not the script's fault. A rebuilt table may get other rowids, so a violation is known by its tables and by the
values that refer to nothing. A table that only one side has counts under any name, because it may have been renamed.
"""

import sqlite3
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from ...sqltext.quoting import fold, quoted
from ...sqltext.schema import SchemaObject
from ...wire.values import Value
from .file_pair import FilePair
from .row_differences import TableSide


class Violation(NamedTuple):
    """A row of `table` whose `values` in the `columns` of a foreign key match no row of `parent`.

    `values` is empty in a table WITHOUT ROWID, because SQLite's check does not tell the row there. If the foreign key
    does not even fit its parent, there is only SQLite's `complaint`.
    """

    table: str
    parent: str = ""
    columns: tuple[str, ...] = ()
    values: tuple[Value, ...] = ()
    complaint: str = ""


def new_violations(pair: FilePair) -> list[Violation]:
    """Raises sqlite3.Error."""
    on_both_sides = pair.old.tables.keys() & pair.new.tables.keys()

    def identity(violation: Violation) -> object:
        tables = [name if name in on_both_sides else "" for name in map(fold, (violation.table, violation.parent))]
        return *tables, violation.values, bool(violation.complaint)

    found = [one for table in pair.new.tables.values() for one in _violations(pair.connection, "new", table)]
    if not found:
        return []
    old = (one for table in pair.old.tables.values() for one in _violations(pair.connection, "main", table))
    excused = Counter(map(identity, old))
    new = []
    for violation in found:
        excused[identity(violation)] -= 1
        if excused[identity(violation)] < 0:
            new.append(violation)
    return new


def _violations(connection: sqlite3.Connection, schema: str, table: SchemaObject) -> Iterator[Violation]:
    if not table.definition.has_foreign_keys:
        return
    side = TableSide(connection, schema, table)
    columns_of_key: dict[int, tuple[str, ...]] = {}
    for key, _, _, column, *_ in connection.execute(f"PRAGMA {schema}.foreign_key_list({quoted(table.name)})"):
        columns_of_key[key] = (*columns_of_key.get(key, ()), column)
    try:
        rows = connection.execute(f"PRAGMA {schema}.foreign_key_check({quoted(table.name)})")
    except sqlite3.OperationalError as error:
        if error.sqlite_errorcode != sqlite3.SQLITE_ERROR:
            raise
        yield Violation(table.name, complaint=str(error))
        return
    for _, rowid, parent, key in rows:
        columns, values = columns_of_key[key], ()
        if rowid is not None and side.rowid:
            select = f"SELECT {', '.join(map(quoted, columns))} FROM {side.sql} WHERE {side.rowid} = ?"
            values = connection.execute(select, [rowid]).fetchone()
        yield Violation(table.name, parent, columns, values)
