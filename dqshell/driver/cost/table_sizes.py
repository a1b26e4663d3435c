"""Find out how many rows tables have, with a bounded amount of work."""

from __future__ import annotations

from collections.abc import Sequence

from ...sqltext.quoting import fold, quoted
from ...sqltext.schema import Query
from .catalog import Catalog, StoredTable

COUNTED = 100_000  # rows; to count them takes a few milliseconds
_COUNTED_IN_DOUBT = 2_000_000  # where the rowids do not tell the size
_ROWS_IN_A_PAGE = 600  # at most


def table_rows(query: Query, table: str) -> int:
    """The number of rows, which is approximate for a large table; 0 if no stored table has this name."""
    found = Catalog(query).table("", fold(table))
    return sizes(query, [found])[found] if found else 0


def sizes(query: Query, tables: Sequence[StoredTable]) -> dict[StoredTable, int]:
    """The rows of each table. One request is enough for all that are small."""
    if not tables:
        return {}
    counts = query("SELECT " + ", ".join(f"({counting(table.sql)})" for table in tables), [])[0]
    return {
        table: count if count < COUNTED else _large_size(query, table)
        for table, count in zip(tables, counts, strict=True)
    }


def counting(rows: str, most: int = COUNTED) -> str:
    """A query that counts up to a limit. `rows` is what follows its FROM."""
    return f"SELECT count(*) FROM (SELECT 1 FROM {rows} LIMIT {most})"


def _large_size(query: Query, table: StoredTable) -> int:
    """Conclude the size from the range of the rowids, if they are about as dense at its end as at its beginning."""
    if table.rowid:
        ids = [
            f"total((SELECT {table.rowid} FROM {table.sql} ORDER BY 1 {order} LIMIT 1 OFFSET {offset}))"
            for order in ("ASC", "DESC")
            for offset in (0, COUNTED // 10)
        ]
        first, early, last, late = query(f"SELECT {', '.join(ids)}", [])[0]
        narrow, wide = sorted((early - first, last - late))
        if wide < 2 * narrow:
            rows = int((last - first + 1) / wide * (COUNTED // 10))
            # A gap in the middle can give more rows than there is room for.
            if rows < _ROWS_IN_A_PAGE * query(f"PRAGMA {quoted(table.schema)}.page_count", [])[0][0]:
                return max(rows, COUNTED)
    return int(query(counting(table.sql, _COUNTED_IN_DOUBT), [])[0][0])
