"""Find the rows of a damaged table that can still be read, for a `.dump` of a database in files.

A query fails as a whole at the first damaged page. The rows before that page can be read with a LIMIT, and those after
the last damaged page in reverse order. If the page with the rows 300 to 399 of 1,000 is damaged, the queries are:

    SELECT ... FROM t ORDER BY rowid LIMIT 299
    SELECT ... FROM t ORDER BY rowid DESC LIMIT 601

A zeroed sector inside a page causes no error. SQLite reads each row that began there as an empty one, with the rowid 0.
Of a row that began just before the sector, only a part of the rowid may be left. So a damaged table's empty rows are
left out.

The rows between two damaged pages of a table are not found. The command `.recover` of sqlite3 may find them.
"""

from __future__ import annotations

from ...errors import Error
from ...errors.server_codes import CORRUPT_VTAB
from ...sqltext.chains import joined
from ...sqltext.quoting import quoted
from ...sqltext.schema import Table
from ...sqltext.subquery import Subquery
from .consistent_read import Queryable


def is_damage(error: Error) -> bool:
    """Whether a query has met damage, and other queries may still succeed."""
    # history/opened.py, which serves databases in files, reports damage with this code, which keeps the connection.
    return error.code == CORRUPT_VTAB


def has_zeroed_rows(reader: Queryable, table: Table) -> bool:
    """Whether SQLite takes zeros for rows of this table. It reads the whole table. Raises Error."""
    if not _key(table):
        return False
    count = f"SELECT count(*) FROM main.{quoted(table.name)}"
    # A table may have a real row with the rowid 0. A search by the key finds only that one, and no zeroed rows.
    real_ones = f"({count} WHERE {_key(table)[0]} = 0)" if table.rowid_names else "0"
    [(has_any,)] = reader.run(f"SELECT ({count} NOT INDEXED WHERE {_is_zeroed(table)}) > {real_ones}").fetchall()
    return bool(has_any)


def readable_parts(reader: Queryable, table: Table, query: Subquery) -> dict[str, int]:
    """Queries for those rows of `query` that can be read, with the number of rows of each. Raises Error.

    `query` is a SELECT on the table that ends with its name. The two ordered queries leave out all rows with the
    rowid 0, so a real row with that rowid gets a query of its own.
    """
    key = _key(table)
    parts = {}
    if table.rowid_names:  # a search by the key finds a real row with the rowid 0
        sql = f"{query.sql} WHERE {key[0]} = 0 AND {_has_values(table)}"
        parts[sql], _ = _count_readable(reader, sql, query.width)
    for direction in ("ASC", "DESC"):
        order = ", ".join(f"{name} {direction}" for name in key)
        sql = f"{query.sql} WHERE NOT {_is_zeroed(table)} AND {_has_values(table)} ORDER BY {order}"
        count, is_all = _count_readable(reader, sql, query.width)
        parts[f"{sql} LIMIT {count}"] = count
        if is_all:
            break
    return {sql: count for sql, count in parts.items() if count}


def _key(table: Table) -> list[str]:
    """The SQL for the values by which the table's rows are sorted.

    That is the rowid, under the first of its names that no column hides, or else the primary key.
    """
    return [*table.rowid_names[:1]] or list(map(quoted, table.primary_key))


def _is_zeroed(table: Table) -> str:
    """The condition for a row of zeros.

    It is written so that SQLite reads each row. It would answer `rowid = 0` by a search, and `key IS NULL` from the
    schema.
    """
    first = _key(table)[0]
    return f"+{first} = 0" if table.rowid_names else f"typeof({first}) = 'null'"


def _has_values(table: Table) -> str:
    """The SQL condition that a row is not empty.

    All NOT NULL columns must have a value. In a table without NOT NULL columns, a value in any column is enough. A
    column that is the rowid does not count, because even an empty row has a rowid.
    """
    columns = [one for one in table.writable_columns if not (one.key_position and table.is_keyed_by_rowid)]
    is_given = {column: f"typeof({quoted(column.name)}) <> 'null'" for column in columns}
    if required := [is_given[column] for column in columns if column.is_not_null]:
        return joined(" AND ", required)
    return f"({joined(' OR ', list(is_given.values()))})" if columns else "1"


def _count_readable(reader: Queryable, sql: str, width: int) -> tuple[int, bool]:
    """How many rows a query returns before it meets damage, and whether these are all.

    The LIMIT is doubled until the query fails, and then found by bisection.
    """
    readable, unreadable = 0, 0  # the highest limit that worked, and the lowest that failed (0 while none has)
    while unreadable != readable + 1:
        limit = (readable + unreadable) // 2 if unreadable else 2 * readable + 1
        first = Subquery(f"{sql} LIMIT {limit}", width)
        # SQLite reads only the values that a query needs.
        length = joined(" + ", [f"ifnull(length(CAST({name} AS BLOB)), 0)" for name in first.columns])
        try:
            [(count, _)] = reader.run(first.select(f"count(*), total({length})")).fetchall()
        except Error as error:
            if not is_damage(error):
                raise
            unreadable = limit
            continue
        assert isinstance(count, int)
        if count < limit:
            return count, True
        readable = limit
    return readable, False
