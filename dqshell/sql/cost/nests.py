"""Add up the work of a plan: loops inside of each other multiply, and subqueries run once or for each row.

A nest is the sequence of loops that make up one join, each inside the one before. With 1,000 authors who have 50 books
each, this plan examines 51,000 rows:

    SCAN authors                                      runs once, and visits 1,000 rows
    SEARCH books USING INDEX by_author (author=?)     runs 1,000 times, and visits 50 rows each time

A correlated subquery is multiplied by the rows that reach it, and any other counts once. A LIMIT cuts the work short,
unless the rows are sorted or grouped, or must pass a condition whose effect is unknown. estimate.py judges the result,
which is `CostModel.work`.

The plan does not show limits and conditions, so they come from the outline of the query (outline.py). The outline calls
each item of a FROM clause a source, and gives it a unique alias, its label. The steps of the plan name these labels.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from math import inf, prod, sqrt
from typing import NamedTuple

from ...sqltext.conditions import ColumnName, Condition
from .named_tables import StoredTable
from .outline import QueryOutline, QuerySource, Select
from .plan_rows import PlanStep
from .samples import Samples

_SMALL_TABLES = frozenset("json_each json_tree jsonb_each jsonb_tree sqlite_temp_master sqlite_temp_schema".split())
_CONSTANT_ROWS = re.compile(r"SCAN (?:CONSTANT ROW|(\d+)(?: CONSTANT ROWS?|-ROW VALUES CLAUSE))")
_MAX_ESTIMATED_ROWS = 1e30  # keeps products finite

_GUESSED_ROWS = 10  # rows for a value where nothing can be measured; SQLite assumes the same


class _Loop(NamedTuple):
    """One run of a loop."""

    visited: float  # rows that it looks at
    passed: float  # those that are left after the tests of its table
    answered: int = 0  # the number of join conditions, which involve other tables, that its index answers


class _LoopContext(NamedTuple):
    """The surroundings of a loop: how often it `runs`, the `sources` of the outer loops, and the join `conditions`."""

    runs: float = 1
    sources: tuple[QuerySource, ...] = ()
    conditions: tuple[Condition, ...] = ()


@dataclass
class QueryCost:
    """What one run of a query or subquery costs."""

    examined: float = 0
    sorted: float = 0
    result: float = 0  # the rows that it yields
    peak: float = -1  # the rows that its costliest loop examines
    nest: list[PlanStep] = field(default_factory=list)  # the loops from the outermost one to the costliest one

    def add(self, part: QueryCost, times: float = 1, around: tuple[PlanStep, ...] = ()) -> None:
        """Add the cost of a `part` that runs so many `times`, inside the loops `around` it."""
        self.examined += part.examined * times
        self.sorted += part.sorted * times
        if part.peak * times >= self.peak:
            self.peak = part.peak * times
            self.nest = [*around, *part.nest]


@dataclass
class _Nest:
    """The loops of one join, from the outermost to the one that was added last. `is_grouped`: the query has groups."""

    is_grouped: bool
    rows: float = 1  # the combinations of rows that pass the innermost loop
    loops: tuple[PlanStep, ...] = ()  # a loop over a subquery's result is listed as that subquery's own loops
    sources: tuple[QuerySource, ...] = ()
    once: QueryCost = field(default_factory=QueryCost)  # work that is done only once, such as an automatic index
    repeated: QueryCost = field(default_factory=QueryCost)  # the part that a LIMIT can cut short
    for_each_result: QueryCost = field(default_factory=QueryCost)  # subqueries among the result columns

    def enter(self, loop: _Loop) -> None:
        """Add a loop inside the others: it runs once for each of the `rows` so far."""
        visited = max(loop.visited, 1)  # even a search that finds nothing is work
        self.repeated.add(QueryCost(visited, peak=visited), max(self.rows, 1), self.loops)
        self.rows = min(self.rows * loop.passed, _MAX_ESTIMATED_ROWS)


class CostModel:
    """Works out the cost of a plan. Without `samples`, it is an upper bound. An unknown source counts as one row.

    `sizes` has the rows of each stored table. In the methods, `wanted` is the number of rows after which the reader of
    a query stops, as with a LIMIT; it is infinite if all rows are read.
    """

    def __init__(
        self, plan: PlanStep, outline: QueryOutline, sizes: dict[StoredTable, int], samples: Samples | None
    ) -> None:
        self._outline = outline
        self._sizes = sizes
        self._samples = samples
        self._makers = {step.label: step for step in plan.walk() if step.makes_table}  # each runs a FROM subquery
        self._made: dict[str, QueryCost] = {}  # the cost of each of those subqueries, by its label
        self.work = self._query(plan, _LoopContext(), inf)

    def _query(self, parent: PlanStep, context: _LoopContext, wanted: float) -> QueryCost:
        """The work of the steps below `parent`, if no more than `wanted` rows are taken from them."""
        if any(step.is_loop for step in parent.steps):
            return self._nest(parent, context, wanted)
        if any(step.text == "RECURSIVE STEP" for step in parent.steps):
            return self._recursion(parent, wanted)
        work = QueryCost()
        for step in parent.steps:
            part = self._query(step, context, wanted)
            work.add(part)
            work.result += part.result
        return work

    def _recursion(self, parent: PlanStep, wanted: float) -> QueryCost:
        """The work of a recursive common table. Without a LIMIT, its rounds are unknown, and count as one."""
        self._made[parent.label] = QueryCost(result=1)  # each round reads one row of the table itself
        limits = [each.select.limit for each in self._outline.sources.values() if each.select.label == parent.label]
        rounds = min([wanted, *limits])
        if rounds == inf:
            rounds = 1
        work = QueryCost(result=rounds)
        for step in parent.steps:
            times = rounds if step.text == "RECURSIVE STEP" else 1
            work.add(self._query(step, _LoopContext(times), inf), times)
        return work

    def _nest(self, parent: PlanStep, outside: _LoopContext, wanted: float) -> QueryCost:
        """The work of the join below `parent`, if no more than `wanted` rows are taken from it.

        `filters` counts the conditions that may reject rows, and that no index has answered so far. `step.says(X)`
        means that the step's line in the plan has the words X. A SELECT `streams` if it passes each row on at once, so
        that a LIMIT can stop its loops.
        """
        selects = self._selects(parent)
        conditions = tuple(condition for select in selects for condition in select.conditions)
        filters = _filters(conditions)
        wanted = min([wanted, *(select.limit for select in selects)])
        sorts = [step for step in parent.steps if step.says("TEMP B-TREE")]
        may_stop = not sorts and all(select.streams for select in selects)

        nest = _Nest(is_grouped=any(select.groups for select in selects))
        for step, following in pairwise([*parent.steps, PlanStep("")]):
            context = _LoopContext(outside.runs * nest.rows, outside.sources + nest.sources, conditions)
            if step.is_loop:
                self._prepare(step, nest, context, wanted if may_stop and not filters else inf)
                loop = self._loop(step, following, context)
                nest.enter(loop)
                filters -= loop.answered
            elif step.steps and not step.makes_table:
                self._add_subquery(step, nest, context)

        result = self._grouped(nest.rows, selects)
        work = QueryCost(result=min(result, wanted), sorted=_sorted(nest.rows, wanted, sorts))
        # A filter of which nothing is known may never match, and then no LIMIT is reached.
        stops = may_stop and filters <= 0 and nest.rows > wanted and self._samples is not None
        work.add(nest.once)
        work.add(nest.repeated, wanted / nest.rows if stops else 1)
        work.add(nest.for_each_result, result if sorts else work.result, nest.loops)
        return work

    def _add_subquery(self, step: PlanStep, nest: _Nest, context: _LoopContext) -> None:
        """Add a subquery in an expression. It runs once, for each row of the result, or for each row of the loops."""
        if not step.says("CORRELATED"):
            nest.once.add(self._subquery(step, _LoopContext()))
        elif any(select.is_in_result for select in self._selects(step)):
            # After GROUP BY, it runs once even for a frequent value. So the skew of the outer tables must not count.
            nest.for_each_result.add(self._subquery(step, context._replace(sources=()) if nest.is_grouped else context))
        else:
            nest.repeated.add(self._subquery(step, context), nest.rows, nest.loops)

    def _subquery(self, step: PlanStep, context: _LoopContext) -> QueryCost:
        return self._query(step, context, 1 if step.says("SCALAR") else inf)

    def _prepare(self, step: PlanStep, nest: _Nest, context: _LoopContext, wanted: float) -> None:
        """Add the work that precedes the loop `step`, and note the loop in `nest.loops` and `nest.sources`.

        That work is to build an automatic index, to run the subqueries in the branches of an OR, or to run the subquery
        whose result the loop reads. The `maker` is the step of the plan that runs this last kind of subquery.
        """
        source = self._outline.sources.get(step.label)
        if source and source.table and step.says("AUTOMATIC"):
            nest.once.examined += self._sizes[source.table]
        for branch in step.steps:
            for inner in branch.steps:
                if inner.says("SUBQUERY"):
                    self._add_subquery(inner, nest, context)
        # `source.query` is the label of the subquery that makes the rows of this source; "" for a stored table.
        label = source.query if source else step.label
        maker = self._makers.get(label)
        if maker is None:
            nest.loops += (step,)
            nest.sources += (source,) if source else ()
            return
        if label not in self._made:
            # A co-routine makes only the rows that are taken from it, but makes them again for each scan.
            is_on_demand = maker.says("CO-ROUTINE") and step.says("SCAN")
            self._made[label] = self._query(maker, context, wanted if is_on_demand else inf)
            if is_on_demand and nest.loops:
                nest.repeated.add(self._made[label], nest.rows, nest.loops)
            else:
                nest.once.add(self._made[label])
        if self._made[label].result != 1:  # a single row multiplies nothing, so the loops that make it are not listed
            nest.loops += tuple(self._made[label].nest)
        nest.sources += self._ungrouped_sources(label)

    def _loop(self, step: PlanStep, following: PlanStep, context: _LoopContext) -> _Loop:
        """Estimate one run of the loop `step`. The `following` step may be the subquery of its IN.

        A loop has `branches` if it searches an index for each side of an OR.
        """
        source = self._outline.sources.get(step.label)
        if step.branches:
            rows = sum(self._loop(branch, PlanStep(""), context).visited for branch in step.branches)
            return _Loop(rows, rows, 1)
        if source is None or source.table is None:
            rows = self._other_rows(step, source, context)
            loop = _Loop(rows, rows, len(step.terms))
        elif self._samples is None:
            loop = _upper_bound(step, source, self._sizes[source.table], context)
        else:
            size = self._sizes[source.table]
            loop = _measured(step, source, size, self._samples, context, self._listed(following, size))
        if source and step.says("EXISTS"):  # from SQLite 3.51 on, a loop that ends at its first match
            # An early match is assumed only with samples, and if the index answers all conditions that may reject rows.
            may_stop = self._samples and _filters(source.select.conditions) <= loop.answered
            return _Loop(loop.visited / max(loop.passed, 1) if may_stop else loop.visited, 1)
        if step.says("LEFT-JOIN"):  # it yields a row even if nothing matches
            return loop._replace(passed=max(loop.passed, 1))
        return loop

    def _listed(self, step: PlanStep, otherwise: int) -> float:
        """The number of values in `IN (subquery)`, if this step is that subquery. For any other step, `otherwise`."""
        if not step.says("LIST SUBQUERY"):
            return otherwise
        made = dict(self._made)  # restored below, so that the subquery's work is still added in its own turn
        rows = self._subquery(step, _LoopContext()).result
        self._made = made
        return rows

    def _other_rows(self, step: PlanStep, source: QuerySource | None, context: _LoopContext) -> float:
        """The rows of a loop that reads no stored table, but constant rows, a subquery's result, or a virtual table."""
        if constant := _CONSTANT_ROWS.match(step.text):
            return int(constant[1] or 1)
        label = source.query if source else step.label
        if label in self._made:
            rows = self._made[label].result
            return self._searched(step, label, context) if step.terms and self._samples else rows
        name = source.name if source else ""
        return _GUESSED_ROWS if name in _SMALL_TABLES or name.startswith("pragma_") else 1

    def _searched(self, step: PlanStep, label: str, context: _LoopContext) -> float:
        """The rows that one search in the result of a subquery finds; 1 if its columns lead to no stored table."""
        assert self._samples is not None
        for source in self._ungrouped_sources(label):
            columns = [source.outer_names.get(ColumnName(step.label, name), "") for name, _ in step.terms]
            if source.table and all(columns):
                size = max(self._sizes[source.table], 1)
                return _rows_per_value(source, columns, size, self._samples, context) * self._made[label].result / size
        return 1

    def _grouped(self, rows: float, selects: list[Select]) -> float:
        """How many of these rows are left by aggregates, GROUP BY and DISTINCT."""
        for select in selects:
            if select.aggregates and not select.groups:
                return 1
            if select.groups and self._samples:
                values = []
                for column in select.groups:
                    source = select.source_of(column)
                    if column and source and source.table:
                        values.append(self._samples.spread(source.table, [column.name]).values)
                    else:
                        values.append(sqrt(rows))  # a guess
                rows = min(rows, prod(values))
        return rows

    def _selects(self, parent: PlanStep) -> list[Select]:
        """The SELECTs that SQLite has merged into the loops below this step.

        A subquery in a FROM clause without a step of its own (`_makers`) was merged into the SELECT that reads it.
        """
        selects = []
        for step in parent.steps:
            source = self._outline.sources.get(step.label)
            select = source.select if source and step.is_loop and not step.says("EXISTS") else None
            while select and select not in selects:
                selects.append(select)
                select = None if select.label in self._makers else self._outline.reader_of(select)
        return selects

    def _ungrouped_sources(self, label: str) -> tuple[QuerySource, ...]:
        """The sources that a subquery reads; none if it groups its rows.

        Without grouping, a value is about as frequent in the subquery's result as in these sources, so their samples
        apply.
        """
        sources = [self._outline.sources.get(step.label) for step in self._made[label].nest]
        is_grouped = any(select.groups for select in self._selects(self._makers[label]))
        return () if is_grouped else tuple(filter(None, sources))


def _sorted(rows: float, wanted: float, sorts: list[PlanStep]) -> float:
    """The cost of sorting, in rows.

    If only the first few rows are `wanted`, sorting takes about a tenth of the time. GROUP BY needs all rows sorted.
    """
    if not sorts:
        return 0
    return rows if any(step.says("GROUP BY") for step in sorts) else max(min(wanted, rows), rows / 10)


def _filters(conditions: Sequence[Condition]) -> int:
    """How many conditions may reject any number of rows. `a <> b` does not count, as most rows meet it.

    BETWEEN counts twice, because an index answers it with two terms.
    """
    doubtful = [each for each in conditions if not (each.other and each.operator in ("<>", "!="))]
    return sum(2 if condition.operator == "BETWEEN" else 1 for condition in doubtful)


# A single loop over a stored table, such as:
#
#     SELECT ... FROM authors a JOIN books b ON b.author = a.id WHERE b.year > 2000
#     SEARCH b USING INDEX by_author (author=?)
#
# With 50 books for each author, one run of this loop visits 50 rows. If a tenth of all books is that new, 5 pass.
#
# The terms of a step are what its index is searched for, here `author=?`. The tests of a table are the conditions that
# need no other table, here `b.year > 2000`. An index answers a condition if its search finds only rows that meet it.
# `_upper_bound` needs only the size of the table, and `_measured` uses samples of it.


def is_lookup(step: PlanStep, table: StoredTable) -> bool:
    """Whether the loop searches for a whole primary key."""
    equal = {column for column, operator in step.terms if operator == "="}
    return "rowid" in equal or (bool(table.key) and equal.issuperset(table.key))


def _upper_bound(step: PlanStep, source: QuerySource, size: int, context: _LoopContext) -> _Loop:
    """The most rows that the loop can find: one for a lookup by primary key, and otherwise the whole table.

    A lookup finds more than one row if it is for a list of keys. A condition whose operator is "" was not understood,
    so it may have such a list.
    """
    assert source.table is not None
    may_have_list = any(condition.operator in ("IN", "") for condition in (*context.conditions, *source.tests))
    rows = 1 if is_lookup(step, source.table) and not may_have_list else max(size, 1)
    return _Loop(rows, rows)


def _measured(
    step: PlanStep, source: QuerySource, size: int, samples: Samples, context: _LoopContext, listed: float
) -> _Loop:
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
            visited = _rows_per_value(source, equal, size, samples, context) * found / max(size, 1)
        lists = [condition for condition in context.conditions if condition.operator == "IN"]
        if any(_answers(table, column, "=", condition) for column in equal for condition in lists):
            visited *= listed
    visited = min(_within_range(visited, len(joined) - len(equal)), found)
    share = 1.0
    if len(source.tests) > len(literal) and "<expr>" not in equal:  # an index on an expression may answer the tests
        share = samples.passing(table, source.tests) / (samples.passing(table, literal) or 1)
    return _Loop(visited, visited * share, len(joined))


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


def _rows_per_value(
    source: QuerySource, columns: list[str], size: int, samples: Samples, context: _LoopContext
) -> float:
    """How many rows a search of these columns finds, for values that come from the loops around it.

    `spread.average` is the number of rows for an average value. A value that is taken from a random row tends to be a
    frequent one, and has `spread.skew` times as many rows. The skew is 1 if all values are equally frequent.
    """
    assert source.table is not None
    if not all(map(source.table.has, columns)):
        return _GUESSED_ROWS  # an index on an expression
    spread = samples.spread(source.table, columns)
    # If both sides of a join have very frequent values, those are probably the same, so most searches find many rows.
    skew = 1.0
    if spread.skew > 1.5:
        skews = [samples.spread(table, [name]).skew for table, name in _partners(source, columns, context)]
        skew = min(spread.skew, max(skews, default=1))
    # If the loop runs rarely, each run may hit a frequent value, but all runs together find at most the whole table.
    return max(spread.average * skew, min(spread.average * spread.skew, size / max(context.runs, 1)))


def _partners(searched: QuerySource, columns: list[str], context: _LoopContext) -> Iterator[tuple[StoredTable, str]]:
    """The columns of the outer loops, each with its table, that a join condition compares with one of `columns`."""
    pairs = [(each.column, each.other) for each in context.conditions if each.column and each.other]
    for one, other in [*pairs, *(pair[::-1] for pair in pairs)]:
        if searched.stored_column(one) in columns:
            for source in context.sources:
                if source.table and (name := source.stored_column(other)):
                    yield source.table, name
