"""Tell from the first and the last rows of a table how many rows share a value, or pass a test."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from functools import cache
from math import log2
from typing import NamedTuple

from ...sqltext.conditions import Condition
from ...sqltext.quoting import quoted, text_literal
from ...sqltext.schema import Query
from .catalog import StoredTable
from .table_sizes import COUNTED, counting

_FETCHED = 1_000  # rows at each end whose values are compared here; to sort them could make the server write a file
_TESTED = 10_000  # rows at each end that the server tests
_SEEKING = frozenset(("=", "==", "<", "<=", ">", ">=", "IS", "IN", "BETWEEN"))


class Spread(NamedTuple):
    """How the rows of a table are spread over the values of some columns."""

    values: float  # how many different ones there are
    average: float  # the rows for one value
    skew: float  # how many times more rows share the value of a random row; 1 if no values prevail


class Samples:
    """Reads samples of tables with these sizes, each only once."""

    def __init__(self, query: Query, sizes: dict[StoredTable, int]) -> None:
        self._rows = cache(lambda sql: query(sql, []))
        self._sizes = sizes

    def spread(self, table: StoredTable, columns: Sequence[str]) -> Spread:
        size = self._sizes[table]
        # As an expression, a value cannot crash the server by its declared type. Long ones are shortened.
        value = " || ',' || ".join(
            f"CAST(substr({name}, 1, 24) || substr({name}, 25 + max(0, length({name}) - 48)) AS TEXT)"
            for name in map(quoted, columns)
        )
        first, last = self._ends(table, f"CAST({value} AS BLOB)", _FETCHED)
        rows = self._rows(f"SELECT 0, x FROM ({first}) UNION ALL SELECT 1, x FROM ({last})")
        head, tail = (Counter(row[1] for row in rows if row[0] == end and row[1] is not None) for end in (0, 1))
        return _spread(head, tail, max(size / len(rows), 1)) if head or tail else Spread(1, 1, 1)

    def passing(self, table: StoredTable, tests: Sequence[Condition]) -> float:
        """How many rows pass all these tests."""
        size = self._sizes[table]
        if not tests:
            return size
        ends = self._ends(table, f"1 AND {_all_of(tests)}", _TESTED)
        first, last = self._rows("SELECT " + ", ".join(f"(SELECT total(x) FROM ({end}))" for end in ends))[0]
        # What is rare at one end and absent at the other, such as the newest rows, is rare between them.
        between = (first + last) / 2 if max(first, last) == _TESTED else max(min(first, last), 0.1)
        return float(first + last + between * max(size / _TESTED - 2, 0))

    def found(self, table: StoredTable, tests: Sequence[Condition]) -> float:
        """The same for tests that an index may answer. In a large table, that is more exact than a sample."""
        if tests and self._sizes[table] > 2 * _TESTED and all(test.operator in _SEEKING for test in tests):
            rows = f"{table.sql} WHERE {_all_of(tests)}"
            plan = self._rows(f"EXPLAIN QUERY PLAN SELECT 1 FROM {rows}")[0][3]
            if plan.count("?") >= len(tests) and "ANY(" not in plan:
                count: int = self._rows(counting(rows))[0][0]
                return count if count < COUNTED else max(count, self.passing(table, tests))
        return self.passing(table, tests)

    def _ends(self, table: StoredTable, expression: str, most: int) -> tuple[str, str]:
        """Two queries with the column x, for the first and the last rows. They do not overlap."""
        key = [(table.rowid or "NULL", 0)]
        if not table.has_rowid:
            index = f"pragma_index_xinfo({text_literal(table.name)}, {text_literal(table.schema)})"
            rows = self._rows(f'SELECT name, coll, "desc" FROM {index} WHERE "key"')
            key = [(f"t.{quoted(name)} COLLATE {quoted(collation)}", descends) for name, collation, descends in rows]

        def end(is_last: bool, limit: int) -> str:
            order = ", ".join(f"{term} {'ASC' if descends == is_last else 'DESC'}" for term, descends in key)
            return f"SELECT {expression} AS x FROM {table.sql} AS t ORDER BY {order} LIMIT {min(limit, most)}"

        size = self._sizes[table]
        return end(False, size - size // 2), end(True, size // 2)


def _spread(head: Counter[bytes], tail: Counter[bytes], scale: float) -> Spread:
    """Conclude from the values at both ends to a table with `scale` times as many rows."""
    counts = head + tail
    # If the two ends have the same values, the rows between them have no others. If they share none, the number of
    # values grows with the table.
    values = len(counts) * scale ** log2(2 * len(counts) / (len(head) + len(tail)))
    # The chance that two rows have the same value. One that is frequent at both ends is so in the whole table.
    in_sample = sum(count * count for count in counts.values()) / counts.total() ** 2
    across = sum(4 * head[value] * tail[value] for value in head) / counts.total() ** 2
    return Spread(values, counts.total() * scale / values, max(in_sample * len(counts), across * values))


def _all_of(tests: Sequence[Condition]) -> str:
    return " AND ".join(f"({test.sql})" for test in tests)
