"""Add up the work of a plan: loops inside of each other multiply, and subqueries run once or for each row."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from math import inf, prod, sqrt

from .catalog import StoredTable
from .loops import GUESS, Context, Loop, measured, upper_bound
from .outline import Outline, Select, Source
from .plan import Step
from .samples import Samples

SLOW_PRAGMAS = frozenset("foreign_key_check incremental_vacuum integrity_check optimize quick_check".split())
_SMALL_TABLES = frozenset("json_each json_tree jsonb_each jsonb_tree sqlite_temp_master sqlite_temp_schema".split())
_CONSTANT_ROWS = re.compile(r"SCAN (?:CONSTANT ROW|(\d+)(?: CONSTANT ROWS?|-ROW VALUES CLAUSE))")
_MOST = 1e30  # rows; keeps products finite


@dataclass
class Work:
    """What one run of a query or subquery costs."""

    examined: float = 0
    sorted: float = 0
    result: float = 0  # the rows that it yields
    peak: float = -1  # the rows that its costliest loop examines
    nest: list[Step] = field(default_factory=list)  # that loop, after those around it

    def add(self, part: Work, times: float = 1, around: tuple[Step, ...] = ()) -> None:
        self.examined += part.examined * times
        self.sorted += part.sorted * times
        # A loop inside of the costliest one belongs to its nest, even if it finds no rows.
        if part.peak * times >= self.peak:
            self.peak = part.peak * times
            self.nest = [*around, *part.nest]


class Nests:
    """Works out the cost of a plan. Without `samples`, that is an upper bound.

    is_complete  whether all parts could be judged; the others count as one row
    """

    def __init__(self, plan: Step, outline: Outline, sizes: dict[StoredTable, int], samples: Samples | None) -> None:
        self.is_complete = True
        self._outline = outline
        self._sizes = sizes
        self._samples = samples
        self._makers = {step.label: step for step in plan.walk() if step.makes_table}
        self._made: dict[str, Work] = {}
        self.work = self._query(plan, Context(), inf)

    def _query(self, parent: Step, context: Context, wanted: float) -> Work:
        """The work of the steps below `parent`, if no more than `wanted` rows are taken from them."""
        if any(step.is_loop for step in parent.steps):
            return self._nest(parent, context, wanted)
        if any(step.text == "RECURSIVE STEP" for step in parent.steps):
            return self._recursion(parent, wanted)
        work = Work()
        for step in parent.steps:
            part = self._query(step, context, wanted)
            work.add(part)
            work.result += part.result
        return work

    def _recursion(self, parent: Step, wanted: float) -> Work:
        self._made[parent.label] = Work(result=1)  # each round reads one row of the table itself
        limits = [each.select.limit for each in self._outline.sources.values() if each.select.label == parent.label]
        rounds = min([wanted, *limits])
        if rounds == inf:
            self.is_complete = False
            rounds = 1
        work = Work(result=rounds)
        for step in parent.steps:
            times = rounds if step.text == "RECURSIVE STEP" else 1
            work.add(self._query(step, Context(times), inf), times)
        return work

    def _nest(self, parent: Step, context: Context, wanted: float) -> Work:
        selects = self._selects(parent)
        wanted = min([wanted, *(select.limit for select in selects)])
        sorts = [step for step in parent.steps if step.says("TEMP B-TREE")]
        may_stop = not sorts and not any(each.aggregates or each.groups or each.needs_all_rows for each in selects)
        filters = _filters(selects)

        once, repeated, for_each_result = Work(), Work(), Work()
        rows = 1.0
        around: tuple[Step, ...] = ()
        for step, following in zip(parent.steps, [*parent.steps[1:], Step("")], strict=True):
            here = Context(context.runs * rows, context.tables + self._tables(around))
            if step.is_loop:
                inside = self._prepare(step, once, here, wanted if may_stop and not filters else inf)
                loop = self._loop(step, following, here, selects)
                around += inside
                # Even a search that finds nothing is work, and an empty table may be filled later.
                repeated.add(Work(max(loop.visited, 1), peak=max(loop.visited, 1)), max(rows, 1), around)
                rows = min(rows * loop.passed, _MOST)
                filters -= loop.answered
            elif step.says("CORRELATED"):
                part = self._subquery(step, here)
                if any(select.is_in_result for select in self._selects(step)):
                    for_each_result.add(part)
                else:
                    repeated.add(part, rows, around)
            elif step.steps and not step.makes_table:
                once.add(self._subquery(step, Context()))

        # A filter of which nothing is known may never match, and then no LIMIT is reached.
        share = wanted / rows if may_stop and filters <= 0 and rows > wanted and self._samples else 1
        result = self._grouped(rows, selects)
        once.result = min(result, wanted)
        once.add(repeated, share)
        once.add(for_each_result, result if sorts else once.result, around)
        if any(step.says("GROUP BY") or wanted > rows / 2 for step in sorts):
            once.sorted += rows
        return once

    def _subquery(self, step: Step, context: Context) -> Work:
        return self._query(step, context, 1 if step.says("SCALAR") else inf)

    def _prepare(self, step: Step, once: Work, context: Context, wanted: float) -> tuple[Step, ...]:
        """Add what is done before a loop can run. Returns the loops that its rows come from."""
        source = self._outline.sources.get(step.label)
        if source and source.table and step.says("AUTOMATIC"):
            once.examined += self._sizes[source.table]
        for branch in step.steps:
            for inner in branch.steps:
                if inner.says("SUBQUERY"):
                    once.add(self._subquery(inner, Context()))
        label = source.query if source else step.label
        maker = self._makers.get(label)
        if maker is None:
            return (step,)
        if label not in self._made:
            is_on_demand = maker.says("CO-ROUTINE") and step.says("SCAN")
            self._made[label] = self._query(maker, context._replace(runs=1), wanted if is_on_demand else inf)
            once.add(self._made[label])
        return tuple(self._made[label].nest) if self._made[label].result != 1 else ()

    def _loop(self, step: Step, following: Step, context: Context, selects: list[Select]) -> Loop:
        source = self._outline.sources.get(step.label)
        if step.branches:
            rows = sum(self._loop(branch, Step(""), context, selects).visited for branch in step.branches)
            return Loop(rows, rows, 1)
        if source is None or source.table is None:
            rows = self._other_rows(step, source)
            loop = Loop(rows, rows, len(step.terms))
        elif self._samples is None:
            conditions = [condition for select in selects for condition in select.conditions]
            loop = upper_bound(step, source.table, max(self._sizes[source.table], 1), conditions + source.tests)
        else:
            size = self._sizes[source.table]
            loop = measured(step, source, size, self._samples, context, self._listed(following, size))
        if source and step.says("EXISTS"):  # from SQLite 3.51 on, a loop that ends at its first match
            may_stop = self._samples and _filters([source.select]) <= loop.answered
            return Loop(loop.visited / max(loop.passed, 1) if may_stop else loop.visited, 1)
        if step.says("LEFT-JOIN"):
            return loop._replace(passed=max(loop.passed, 1))
        return loop

    def _listed(self, step: Step, otherwise: int) -> float:
        """The number of values after an IN, if this step finds them."""
        if not step.says("LIST SUBQUERY"):
            return otherwise
        made = dict(self._made)  # its work is added later
        rows = self._subquery(step, Context()).result
        self._made = made
        return rows

    def _other_rows(self, step: Step, source: Source | None) -> float:
        """The rows of a loop that reads no stored table."""
        if constant := _CONSTANT_ROWS.match(step.text):
            return int(constant[1] or 1)
        label = source.query if source else step.label
        if label in self._made:
            rows = self._made[label].result
            return self._searched(step, label, rows) if step.terms and self._samples else rows
        name = source.name if source else ""
        if name in _SMALL_TABLES or (name.startswith("pragma_") and name.removeprefix("pragma_") not in SLOW_PRAGMAS):
            return GUESS
        self.is_complete = False
        return 1

    def _searched(self, step: Step, label: str, rows: float) -> float:
        """The rows of a subquery that have one value. Unless its columns are a table's, they are taken for a key."""
        assert self._samples is not None
        columns = [column for column, _ in step.terms]
        for table in self._tables(tuple(self._made[label].nest)):
            if all(map(table.has, columns)):
                return max(rows / self._samples.spread(table, columns).values, 1)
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

    def _selects(self, parent: Step) -> list[Select]:
        """The SELECTs that SQLite has merged into the loops below this step."""
        selects = []
        for step in parent.steps:
            source = self._outline.sources.get(step.label)
            select = source.select if source and step.is_loop and not step.says("EXISTS") else None
            while select and select not in selects:
                selects.append(select)
                select = None if select.label in self._makers else self._outline.reader_of(select)
        return selects

    def _tables(self, loops: tuple[Step, ...]) -> tuple[StoredTable, ...]:
        sources = [self._outline.sources.get(step.label) for step in loops]
        return tuple(source.table for source in sources if source and source.table)


def _filters(selects: list[Select]) -> int:
    """How many conditions may reject any number of rows. That two columns differ is true for most."""
    conditions = [condition for select in selects for condition in select.conditions]
    doubtful = [each for each in conditions if not (each.other and each.operator in ("<>", "!="))]
    return sum(2 if condition.operator == "BETWEEN" else 1 for condition in doubtful)
