"""Find out how many rows tables have, with a bounded amount of work.

A plain count(*) reads the whole table. The estimate of a statement's work, and `import`, need only a rough size. So one
query takes the first of these ways that works:

1. Count the rows, if there are fewer than 100,000.
2. Extrapolate from the rowids, if they are about as dense at both ends. If they run from 1 to 6,000,000, and 10,000
   rows at each end take up 20,000 rowids, the table has about 3,000,000 rows.
3. Count up to 2,000,000 rows.
"""

from ...sqltext.quoting import fold, text_literal
from ...sqltext.schema import Query
from .named_tables import Catalog, StoredTable, one_by_one

MAX_COUNTED_ROWS = 100_000  # to count them takes a few milliseconds
_MAX_ROWS_IN_LONG_COUNT = 2_000_000  # where the rowids do not tell the size
_MAX_ROWS_PER_PAGE = 600


def table_rows(query: Query, table: str) -> int:
    """The number of rows, which is approximate for a large table; 0 if no stored table has this name."""
    schemas = [name for (name,) in query("SELECT name FROM pragma_database_list", [])]
    found = Catalog(one_by_one(query), schemas).table("", fold(table))
    return int(query(sizing(found), [])[0][0]) if found else 0


def sizing(table: StoredTable) -> str:
    """A query for the number of rows. The server evaluates only as much of it as the table needs."""
    large = f"coalesce(({_from_rowids(table)}), ({counting(table.sql, _MAX_ROWS_IN_LONG_COUNT)}))"
    return f"SELECT coalesce(nullif(({counting(table.sql)}), {MAX_COUNTED_ROWS}), {large}) AS size"


def counting(rows: str, most: int = MAX_COUNTED_ROWS) -> str:
    """A query that counts up to a limit. `rows` is what follows its FROM."""
    return f"SELECT count(*) FROM (SELECT 1 FROM {rows} LIMIT {most})"


def _from_rowids(table: StoredTable) -> str:
    """A query that estimates the size from the range of the rowids, if they are about as dense at both ends.

    In the query, `span` is the whole range, and `head` and `tail` are the ranges of the first and the last 10,000 rows.
    It yields no row if one of those two is twice the other or more, or if the estimate does not fit into the database.
    """
    if not table.rowid:
        return "NULL"
    first, early, last, late = (
        f"total((SELECT {table.rowid} FROM {table.sql} ORDER BY 1 {order} LIMIT 1 OFFSET {offset}))"
        for order in ("ASC", "DESC")
        for offset in (0, MAX_COUNTED_ROWS // 10)
    )
    rows = f"CAST(span / max(head, tail) * {MAX_COUNTED_ROWS // 10} AS INT)"
    # A gap in the middle can give more rows than there is room for.
    room = f"{_MAX_ROWS_PER_PAGE} * (SELECT * FROM pragma_page_count({text_literal(table.schema)}))"
    return f"""SELECT max({rows}, {MAX_COUNTED_ROWS})
        FROM (SELECT {last} - {first} + 1 AS span, {early} - {first} AS head, {last} - {late} AS tail)
        WHERE max(head, tail) < 2 * min(head, tail) AND {rows} < {room}"""
