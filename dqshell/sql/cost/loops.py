"""Estimate how many rows a single loop over a stored table finds.

SQLite runs a join as nested loops, one for each table. nests.py multiplies them, and asks this module about each:

    SELECT ... FROM authors a JOIN books b ON b.author = a.id WHERE b.year > 2000
    SEARCH b USING INDEX by_author (author=?)

With 50 books for each author, one run of this loop visits 50 rows. If a tenth of all books is that new, 5 of them pass.

The terms of a step are what its index is searched for, here `author=?`. The tests of a table are the conditions that
need no other table, here `b.year > 2000`. An index answers a condition if its search finds only rows that meet it.
`upper_bound` needs only the size of the table, and `measured` uses samples of it.
"""

from __future__ import annotations

from collections.abc import Iterator
from math import sqrt
from typing import NamedTuple

from ...sqltext.conditions import Condition
from .catalog import StoredTable
from .outline import QuerySource
from .plan import PlanStep
from .samples import Samples

GUESSED_ROWS = 10  # rows for a value where nothing can be measured; SQLite assumes the same


class Loop(NamedTuple):
    """One run of a loop."""

    visited: float  # rows that it looks at
    passed: float  # those that are left after the tests of its table
    answered: int = 0  # the number of join conditions, which involve other tables, that its index answers


class LoopContext(NamedTuple):
    """The surroundings of a loop: how often it `runs`, the `sources` of the outer loops, and the join `conditions`."""

    runs: float = 1
    sources: tuple[QuerySource, ...] = ()
    conditions: tuple[Condition, ...] = ()


def is_lookup(step: PlanStep, table: StoredTable) -> bool:
    """Whether the loop searches for a whole primary key."""
    equal = {column for column, operator in step.terms if operator == "="}
    return "rowid" in equal or (bool(table.key) and equal.issuperset(table.key))


def upper_bound(step: PlanStep, source: QuerySource, size: int, context: LoopContext) -> Loop:
    """The most rows that the loop can find: one for a lookup by primary key, and otherwise the whole table.

    A lookup finds more than one row if it is for a list of keys. A condition whose operator is "" was not understood,
    so it may have such a list.
    """
    assert source.table is not None
    may_have_list = any(condition.operator in ("IN", "") for condition in (*context.conditions, *source.tests))
    rows = 1 if is_lookup(step, source.table) and not may_have_list else max(size, 1)
    return Loop(rows, rows)


def measured(
    step: PlanStep, source: QuerySource, size: int, samples: Samples, context: LoopContext, listed: float
) -> Loop:
    """The rows that one run of the loop is likely to find, according to samples.

    `size` is the number of rows in the table. If the index is searched for an IN, `listed` is the number of its values.

    `samples.found` and `samples.passing` both estimate how many rows of the table meet some tests. The estimate has
    three steps:

    found    the rows that meet the `literal` tests, for which the index is searched, as in `b.year = 2000`
    visited  those of them that also meet the `joined` terms, whose values come from outer loops, as in `author=?`
    share    the part of the visited rows that passes the table's remaining tests
    """
    table = source.table
    assert table is not None
    # The index is searched for literal values, which can be tried out, or for values from other loops.
    literal: list[Condition] = []
    joined = []
    for column, operator in step.terms:
        tests = [test for test in source.tests if len(test.columns) == 1 and _answers(table, column, operator, test)]
        literal += [test for test in tests if test not in literal]
        if not tests:
            joined.append((column, operator))

    visited = found = samples.found(table, literal)
    equal = [column for column, operator in joined if operator == "="]
    if equal:
        if is_lookup(step, table) and not literal:
            visited = 1
        else:
            visited = rows_per_value(source, equal, size, samples, context) * found / max(size, 1)
        lists = [condition for condition in context.conditions if condition.operator == "IN"]
        if any(_answers(table, column, "=", condition) for column in equal for condition in lists):
            visited *= listed
    visited = min(_within_range(visited, len(joined) - len(equal)), found)
    share = 1.0
    if len(source.tests) > len(literal) and "<expr>" not in equal:  # an index on an expression may answer the tests
        share = samples.passing(table, source.tests) / (samples.passing(table, literal) or 1)
    return Loop(visited, visited * share, len(joined))


def _within_range(rows: float, bounds: int) -> float:
    """The rows that are left by comparisons such as `x > ?`, whose values are unknown.

    This is a guess: one bound leaves half of the rows, and two leave their square root.
    """
    return sqrt(rows) if bounds > 1 else rows / (1 + bounds)


def _answers(table: StoredTable, column: str, operator: str, condition: Condition) -> bool:
    """Whether a term of the plan, given as its `column` and `operator`, may stand for this condition.

    A plan writes each term with "=", "<" or ">", whichever operator the query has. It calls an INTEGER PRIMARY KEY
    "rowid".
    """
    names = (column, *table.key) if column == "rowid" else (column,)
    operators = {
        "=": ("=", "==", "IS", "IN"),
        "<": ("<", "<=", "BETWEEN", "LIKE", "GLOB"),
        ">": (">", ">=", "BETWEEN", "LIKE", "GLOB", "ISNOT"),
    }
    return condition.column is not None and condition.column.name in names and condition.operator in operators[operator]


def rows_per_value(source: QuerySource, columns: list[str], size: int, samples: Samples, context: LoopContext) -> float:
    """How many rows a search of these columns finds, for values that come from the loops around it.

    `spread.average` is the number of rows for an average value. A value that is taken from a random row tends to be a
    frequent one, and has `spread.skew` times as many rows. The skew is 1 if all values are equally frequent.
    """
    assert source.table is not None
    if not all(map(source.table.has, columns)):
        return GUESSED_ROWS  # an index on an expression
    spread = samples.spread(source.table, columns)
    # If both sides of a join have very frequent values, those are probably the same, so most searches find many rows.
    skew = 1.0
    if spread.skew > 1.5:
        skews = [samples.spread(table, [name]).skew for table, name in _partners(source, columns, context)]
        skew = min(spread.skew, max(skews, default=1))
    # If the loop runs rarely, each run may hit a frequent value, but all runs together find at most the whole table.
    return max(spread.average * skew, min(spread.average * spread.skew, size / max(context.runs, 1)))


def _partners(searched: QuerySource, columns: list[str], context: LoopContext) -> Iterator[tuple[StoredTable, str]]:
    """The columns of the outer loops, each with its table, that a join condition compares with one of `columns`."""
    pairs = [(each.column, each.other) for each in context.conditions if each.column and each.other]
    for one, other in [*pairs, *(pair[::-1] for pair in pairs)]:
        if searched.stored_column(one) in columns:
            for source in context.sources:
                if source.table and (name := source.stored_column(other)):
                    yield source.table, name
