"""Tell from samples of a table how many rows share a value, or pass a test.

The estimate of a statement's work (nests.py) needs both figures, but must not scan a large table for them. So
the server examines the first and the last rows, and for `spread` also some from all over the table. For 50,000 books
that are spread evenly over 1,000 authors, `spread(books, ["author"])` is Spread(values=1000, average=50, skew=1).

A test is a condition that needs only this table, such as `year > 2000`. `passing` tries it on both ends of the table,
and extrapolates. `found` counts the rows instead, if an index makes that cheap.

A sample is limited in rows and in bytes, and no expression is evaluated on a row beyond those limits.
"""

from collections.abc import Iterable, Sequence
from math import log2
from typing import NamedTuple

from ...sqltext.conditions import Condition
from ...sqltext.quoting import quoted
from .named_tables import Queries, StoredTable
from .table_sizes import MAX_COUNTED_ROWS, counting

_COMPARED_ROWS = 1_000  # rows at each end whose values are compared
_SCATTERED_ROWS = 500  # rows from all over a table; each costs the server a page
_TESTED_ROWS = 10_000  # rows at each end that the server tests
_SAMPLED_BYTES = 500_000  # the most bytes of values that one sample reads
_MAX_VALUE_BYTES = 20_000  # a sample ends before a longer value, on which LIKE or instr() may take quadratic time
_USUAL_TEST_CHARACTERS = 200  # longer tests get a smaller sample
_SEEKING = frozenset(("=", "==", "<", "<=", ">", ">=", "IS", "IN", "BETWEEN"))  # operators that can use an index
# The totals that `spread` needs, each with the SQL that is added up over the different values in the samples. For each
# value, `head` counts its rows among the first rows, `tail` among the last ones, and `apart` among the scattered ones.
_FREQUENCIES = {
    "sampled": "sampled",  # also those with NULL
    "rows": "head + tail",
    "different": "head + tail > 0",
    "different at each end": "(head > 0) + (tail > 0)",
    "pairs": "(head + tail) * (head + tail)",
    "pairs across": "head * tail",
    "scattered pairs": "(apart > 2) * apart * (apart - 1)",  # two rows may have the same value by chance
}


class Spread(NamedTuple):
    """How the rows of a table are spread over the values of some columns."""

    values: float  # how many different ones there are
    average: float  # the rows for one value
    skew: float  # the rows that share the value of a random row, divided by `average`; 1 if all are equally frequent


class Samples:
    """Samples of tables. `sizes` has the number of rows of each.

    To save round trips, the methods send nothing. They note which queries they lack, and answer with a guess. Call them
    again after `fetch`.
    """

    def __init__(self, sizes: dict[StoredTable, int]) -> None:
        self._sizes = sizes
        # The answer to each query, by its SQL. An empty answer marks a query that the next `fetch` must send.
        self._numbers: dict[str, list[float]] = {}
        self._plans: dict[str, str] = {}  # for an EXPLAIN QUERY PLAN, the text of its first step

    def fetch(self, queries: Queries) -> None:
        """Send the queries that have no answer yet.

        Those for numbers are combined into one, because a server holds its second answer back until the first is
        acknowledged. Each of them yields its numbers as one text, with blanks between them.
        """
        counts = [sql for sql, numbers in self._numbers.items() if not numbers]
        explained = [sql for sql, plan in self._plans.items() if not plan]
        together = ["VALUES " + ", ".join(f"(({sql}))" for sql in counts)] if counts else []
        answers = queries([*together, *explained]) if counts or explained else []
        for sql, (text,) in zip(counts, answers[0] if counts else [], strict=True):
            self._numbers[sql] = [float(word) for word in str(text).split()]
        for sql, rows in zip(explained, answers[len(together) :], strict=True):
            self._plans[sql] = rows[0][3]

    def spread(self, table: StoredTable, columns: Sequence[str]) -> Spread:
        """How the rows are spread over the values of these columns.

        The query takes up to three samples, which its column `place` numbers: 0 for the first rows, 1 for the last
        ones, and 2 for the scattered ones. It counts how often each value occurs in each.
        """
        size = self._sizes[table]
        # Long values are shortened, so that the server can sort them in memory. A temporary file would crash some.
        value = " || ',' || ".join(
            f"CAST(substr({name}, 1, 24) || substr({name}, 25 + max(0, length({name}) - 48)) AS TEXT)"
            for name in map(quoted, columns)
        )
        places = self._ends(table, _COMPARED_ROWS)
        common_tables = []  # as subqueries, they would be too deep for the parser of older SQLite
        if table.rowid and size > 2 * _COMPARED_ROWS:
            common_tables.append(_scattered(table, size))
            scattered = f"{table.sql} WHERE {table.rowid} IN scattered ORDER BY {table.rowid} DESC"
            places.append((scattered, _SCATTERED_ROWS))
        samples = [_sample(f"substr(CAST({value} AS BLOB), 1, 200)", columns, *place) for place in places]
        common_tables += [f"sample{place} AS ({sql})" for place, sql in enumerate(samples)]
        rows = " UNION ALL ".join(f"SELECT {place} AS place, x FROM sample{place}" for place in range(len(samples)))
        counts = f"""WITH RECURSIVE {", ".join(common_tables)}
            SELECT total(place < 2) AS sampled, total(place = 0 AND x NOTNULL) AS head,
            total(place = 1 AND x NOTNULL) AS tail, total(place = 2 AND x NOTNULL) AS apart FROM ({rows}) GROUP BY x"""
        totals = dict(zip(_FREQUENCIES, self._totals(_FREQUENCIES.values(), counts), strict=False))
        return _spread(totals, size) if totals.get("rows") else Spread(1, 1, 1)

    def passing(self, table: StoredTable, tests: Sequence[Condition]) -> float:
        """Estimate how many rows pass all these tests.

        If long values have cut the sample short, each test is also tried alone, and the smallest estimate wins.
        """
        size = self._sizes[table]
        if not tests:
            return size
        columns = sorted({column.name for test in tests for column in test.columns if column})
        share = min(_USUAL_TEST_CHARACTERS / len(_all_of(tests)), 1)  # long tests get a smaller sample
        # `1 AND` turns the value of a single test into a truth value, so that its sum is a count.
        ends = [_sample(f"1 AND {_all_of(tests)}", columns, *end, share) for end in self._ends(table, _TESTED_ROWS)]
        # For each end, the number of rows that have passed, and the number that were tested.
        counts = [totals for end in ends if (totals := self._totals(["x", "1"], end))]
        rows = _passing(counts, size)
        if counts and len(tests) > 1 and sum(tested for _, tested in counts) < min(size, _COMPARED_ROWS):
            # The long values of one column must not hide what the tests of the others tell.
            return min(rows, *(self.passing(table, [test]) for test in tests))
        return rows

    def found(self, table: StoredTable, tests: Sequence[Condition]) -> float:
        """Like `passing`, but count the rows with an index if possible. That is more exact than a sample.

        This takes two calls of `fetch`: the first gets the plan, and the second the count. The plan has a "?" for each
        test that its index serves, and "ANY(" if SQLite has to try every value of a leading column of that index.
        """
        size = self._sizes[table]
        if not tests or size <= 2 * _COMPARED_ROWS or any(test.operator not in _SEEKING for test in tests):
            return self.passing(table, tests)
        rows = f"{table.sql} WHERE {_all_of(tests)}"
        plan = self._plans.setdefault(f"EXPLAIN QUERY PLAN SELECT 1 FROM {rows}", "")
        if not plan:
            return size
        if plan.count("?") < len(tests) or "ANY(" in plan:
            return self.passing(table, tests)
        # The count stops at MAX_COUNTED_ROWS. A sample is needed then, and must be asked for now, in the same `fetch`.
        sampled = self.passing(table, tests) if size > MAX_COUNTED_ROWS else 0
        [count] = self._numbers.setdefault(counting(rows), []) or [size]
        return count if count < MAX_COUNTED_ROWS else max(count, sampled)

    def _totals(self, expressions: Iterable[str], query: str) -> list[float]:
        """The sum of each expression over the rows of a query; none before they are fetched."""
        totals = " || ' ' || ".join(f"total({expression})" for expression in expressions)
        return self._numbers.setdefault(f"SELECT {totals} FROM ({query})", [])

    def _ends(self, table: StoredTable, most: int) -> list[tuple[str, int]]:
        """For the first and for the last rows of a table: the SQL after FROM that reads them, and how many to read.

        Each end has at most half of the table's rows, so the two do not overlap.

        `table.order` is the key of a table WITHOUT ROWID. Other tables are ordered by their rowids. The first rows are
        read in the key's own direction, and the last rows in the opposite one.
        """
        key = [(f"t.{quoted(name)} COLLATE {quoted(collation)}", descends) for name, collation, descends in table.order]
        key = key or [(table.rowid or "NULL", 0)]
        size = self._sizes[table]
        ends = []
        for is_last, half in enumerate((size - size // 2, size // 2)):
            order = ", ".join(f"{term} {'ASC' if descends == is_last else 'DESC'}" for term, descends in key)
            ends.append((f"{table.sql} AS t ORDER BY {order}", min(half, most)))
        return ends


def _scattered(table: StoredTable, size: int) -> str:
    """The SQL of three common tables. The last one, `scattered`, has rowids from all over a table.

    The rowids of old rows may lie far apart. So the sample is taken from a `span` that ends at the last rowid, and is
    as long as the table would need if all rowids were as dense as the newest. Steps by the golden ratio (0.618034)
    cover that span evenly, and coincide with no pattern in the data.
    """
    rowid, ids = table.rowid, f"SELECT {table.rowid} FROM {table.sql}"
    first, last, late = (f"({ids} ORDER BY 1 {end})" for end in ("", "DESC", f"DESC LIMIT 1 OFFSET {_COMPARED_ROWS}"))
    span = f"min(({last} - {late}) * {size / _COMPARED_ROWS}, {last} - {first})"
    return f"""steps(n) AS (SELECT 0 UNION ALL SELECT (n + 618034) % 1000000 FROM steps LIMIT {_SCATTERED_ROWS}),
        targets(dqshell_target) AS (SELECT {last} - CAST(n / 1e6 * {span} AS INT) FROM steps),
        scattered AS MATERIALIZED (SELECT ({ids} WHERE {rowid} <= dqshell_target ORDER BY 1 DESC) FROM targets)"""


def _sample(expression: str, columns: Sequence[str], rows: str, most: int, share: float = 1) -> str:
    """A query that yields an expression over these columns, as x, for up to `most` rows.

    It ends before the first row that is too long, or that would exceed the bytes of a sample. `fitting` is the number
    of rows before that one. `rows` is what follows FROM. `share` is the part of _SAMPLED_BYTES that the query may read.
    """
    length = " + ".join(f"ifnull(length(CAST({quoted(name)} AS BLOB)), 0)" for name in columns)
    lengths = f"(SELECT {length} AS bytes FROM {rows} LIMIT {most})"
    limit = _SAMPLED_BYTES * share
    # The running sum is slow, and is only needed if some row is longer than the limit allows on average.
    has_long = f"EXISTS (SELECT 1 FROM {lengths} WHERE bytes > {min(limit / max(most, 1), _MAX_VALUE_BYTES)})"
    sums = f"""SELECT bytes, count(*) OVER w - 1 AS earlier, sum(bytes) OVER w AS so_far
        FROM {lengths} WINDOW w AS (ROWS UNBOUNDED PRECEDING)"""
    fitting = f"SELECT earlier FROM ({sums}) WHERE so_far > {limit} OR bytes > {_MAX_VALUE_BYTES}"
    return f"SELECT {expression} AS x FROM {rows} LIMIT coalesce(CASE WHEN {has_long} THEN ({fitting}) END, {most})"


def _passing(counts: Sequence[Sequence[float]], size: int) -> float:
    """Extrapolate to a table of this size. `counts` has the rows that passed and that were tested, for each end.

    An end's share is the part of its tested rows that has passed. For the rows between the ends, the share is guessed:

    - As a rule, it is the smaller of the two shares: if a tenth of the newest rows pass, and none of the oldest, then
      few others do. But it is never zero, because a sample can miss rare rows.
    - If all rows pass at one end, it is the average of the two, because the matching rows may reach far into the table.
    """
    shares = [passed / tested for passed, tested in counts if tested]
    if not shares:
        return size
    passed, tested = (sum(numbers) for numbers in zip(*counts, strict=True))
    between = sum(shares) / len(shares) if max(shares) == 1 else max(min(shares), 0.2 / tested)
    return passed + between * max(size - tested, 0)


def _spread(totals: dict[str, float], size: int) -> Spread:
    """Extrapolate the totals of _FREQUENCIES to a table of this size.

    `in_sample`, `across` and `scattered` are three estimates of the skew. They count the pairs of rows with the same
    value: among all rows of the two ends, between one end and the other, and among the scattered rows. The highest
    estimate wins.
    """
    different, rows = totals["different"], totals["rows"]
    scale = max(size / totals["sampled"], 1)
    # If the two ends have the same values, the rows between them have no others. If they share none, the number of
    # values grows with the table. The exponent is 0 in the first case, and 1 in the second.
    values = different * scale ** log2(2 * different / totals["different at each end"])
    average = rows * scale / values
    # A value that is frequent at both ends is taken to be frequent in the whole table.
    in_sample = totals["pairs"] / rows**2 * different
    across = 4 * totals["pairs across"] / rows**2 * values  # each end has half of the rows, hence the 4
    scattered = totals["scattered pairs"] / _SCATTERED_ROWS**2 * size / average
    return Spread(values, average, max(in_sample, across, scattered))


def _all_of(tests: Sequence[Condition]) -> str:
    return " AND ".join(f"({test.sql})" for test in tests)
