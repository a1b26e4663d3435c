"""Add up the work of a plan: loops inside of each other multiply, and subqueries run once or for each row.

A nest is the sequence of loops that make up one join, each inside the one before. With 1,000 authors who have 50 books
each, this plan examines 51,000 rows:

    SCAN authors                                      runs once, and visits 1,000 rows
    SEARCH books USING INDEX by_author (author=?)     runs 1,000 times, and visits 50 rows each time

loops.py estimates one run of a loop. A correlated subquery is multiplied by the rows that reach it, and any other
counts once. A LIMIT cuts the work short, unless the rows are sorted or grouped, or must pass a condition whose effect
is unknown. estimate.py judges the result, which is `CostModel.work`.

The plan does not show limits and conditions, so they come from the outline of the query (outline.py). The outline calls
each item of a FROM clause a source, and gives it a unique alias, its label. The steps of the plan name these labels.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from math import inf, prod, sqrt

from ...sqltext.conditions import ColumnName, Condition
from .catalog import StoredTable
from .loops import GUESSED_ROWS, Loop, LoopContext, measured, rows_per_value, upper_bound
from .outline import QueryOutline, QuerySource, Select
from .plan import PlanStep
from .samples import Samples

_SMALL_TABLES = frozenset("json_each json_tree jsonb_each jsonb_tree sqlite_temp_master sqlite_temp_schema".split())
_CONSTANT_ROWS = re.compile(r"SCAN (?:CONSTANT ROW|(\d+)(?: CONSTANT ROWS?|-ROW VALUES CLAUSE))")
_MAX_ESTIMATED_ROWS = 1e30  # keeps products finite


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

    def enter(self, loop: Loop) -> None:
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
        self.work = self._query(plan, LoopContext(), inf)

    def _query(self, parent: PlanStep, context: LoopContext, wanted: float) -> QueryCost:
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
            work.add(self._query(step, LoopContext(times), inf), times)
        return work

    def _nest(self, parent: PlanStep, outside: LoopContext, wanted: float) -> QueryCost:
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
            context = LoopContext(outside.runs * nest.rows, outside.sources + nest.sources, conditions)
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

    def _add_subquery(self, step: PlanStep, nest: _Nest, context: LoopContext) -> None:
        """Add a subquery in an expression. It runs once, for each row of the result, or for each row of the loops."""
        if not step.says("CORRELATED"):
            nest.once.add(self._subquery(step, LoopContext()))
        elif any(select.is_in_result for select in self._selects(step)):
            # After GROUP BY, it runs once even for a frequent value. So the skew of the outer tables must not count.
            nest.for_each_result.add(self._subquery(step, context._replace(sources=()) if nest.is_grouped else context))
        else:
            nest.repeated.add(self._subquery(step, context), nest.rows, nest.loops)

    def _subquery(self, step: PlanStep, context: LoopContext) -> QueryCost:
        return self._query(step, context, 1 if step.says("SCALAR") else inf)

    def _prepare(self, step: PlanStep, nest: _Nest, context: LoopContext, wanted: float) -> None:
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

    def _loop(self, step: PlanStep, following: PlanStep, context: LoopContext) -> Loop:
        """Estimate one run of the loop `step`. The `following` step may be the subquery of its IN.

        A loop has `branches` if it searches an index for each side of an OR.
        """
        source = self._outline.sources.get(step.label)
        if step.branches:
            rows = sum(self._loop(branch, PlanStep(""), context).visited for branch in step.branches)
            return Loop(rows, rows, 1)
        if source is None or source.table is None:
            rows = self._other_rows(step, source, context)
            loop = Loop(rows, rows, len(step.terms))
        elif self._samples is None:
            loop = upper_bound(step, source, self._sizes[source.table], context)
        else:
            size = self._sizes[source.table]
            loop = measured(step, source, size, self._samples, context, self._listed(following, size))
        if source and step.says("EXISTS"):  # from SQLite 3.51 on, a loop that ends at its first match
            # An early match is assumed only with samples, and if the index answers all conditions that may reject rows.
            may_stop = self._samples and _filters(source.select.conditions) <= loop.answered
            return Loop(loop.visited / max(loop.passed, 1) if may_stop else loop.visited, 1)
        if step.says("LEFT-JOIN"):  # it yields a row even if nothing matches
            return loop._replace(passed=max(loop.passed, 1))
        return loop

    def _listed(self, step: PlanStep, otherwise: int) -> float:
        """The number of values in `IN (subquery)`, if this step is that subquery. For any other step, `otherwise`."""
        if not step.says("LIST SUBQUERY"):
            return otherwise
        made = dict(self._made)  # restored below, so that the subquery's work is still added in its own turn
        rows = self._subquery(step, LoopContext()).result
        self._made = made
        return rows

    def _other_rows(self, step: PlanStep, source: QuerySource | None, context: LoopContext) -> float:
        """The rows of a loop that reads no stored table, but constant rows, a subquery's result, or a virtual table."""
        if constant := _CONSTANT_ROWS.match(step.text):
            return int(constant[1] or 1)
        label = source.query if source else step.label
        if label in self._made:
            rows = self._made[label].result
            return self._searched(step, label, context) if step.terms and self._samples else rows
        name = source.name if source else ""
        return GUESSED_ROWS if name in _SMALL_TABLES or name.startswith("pragma_") else 1

    def _searched(self, step: PlanStep, label: str, context: LoopContext) -> float:
        """The rows that one search in the result of a subquery finds; 1 if its columns lead to no stored table."""
        assert self._samples is not None
        for source in self._ungrouped_sources(label):
            columns = [source.outer_names.get(ColumnName(step.label, name), "") for name, _ in step.terms]
            if source.table and all(columns):
                size = max(self._sizes[source.table], 1)
                return rows_per_value(source, columns, size, self._samples, context) * self._made[label].result / size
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
