"""Estimate how many combinations of rows a statement examines, from its plan and the sizes of its tables.

sql/long_statements.py asks the user before a statement whose work is huge. The sizes of the tables give an upper bound.
Only if that is large are the tables sampled, for a closer estimate. The work is huge if both of these hold:

- The statement examines more than 20 million combinations, or a join sorts or yields more than 1.5 million.
- Its costliest loop examines more than three times as many rows as its largest table has.

With 1,000 authors and 50,000 books, `SELECT * FROM authors, books` is huge. A plain scan of one table never is.

The queries for the estimate only read, do a bounded amount of work, and are harmless even without the checks by which a
session refuses statements that would crash a node.
"""

from collections.abc import Sequence
from math import isfinite
from typing import NamedTuple

from ...sqltext.placeholders import with_literals
from ...sqltext.quoting import text_literal
from ...sqltext.reading_part import reading_part
from ...sqltext.statement import Statement
from ...sqltext.statement_target import tables_read
from ...sqltext.tokens import tokens
from ...wire.values import Value
from .named_tables import Catalog, Queries
from .nests import CostModel, is_lookup
from .outline import QueryOutline, TooComplex
from .plan_rows import read_plan
from .samples import Samples
from .table_sizes import sizing

_MAX_UNSAMPLED_ROWS = 500_000  # an upper bound below this is not worth the requests for samples
_MAX_EXAMINED_COMBINATIONS = 20_000_000
_MAX_KEPT_COMBINATIONS = 1_500_000  # to sort, write or send a combination takes far longer than to examine it
_ROUNDS_OF_SAMPLES = 2  # the first answers tell which index can count rows, and which other columns matter
_MAX_VALUE_CHARACTERS = 1000


class Estimate(NamedTuple):
    """The work of a statement that may run for long, and does far more than read each of its tables once.

    rows    the combinations of rows that it examines
    joined  the name and size of each table in its costliest nest of loops, except those looked up by primary key
    """

    rows: float
    joined: tuple[tuple[str, int], ...]


def may_be_huge(statement: Statement) -> bool:
    """False if the text alone shows that the statement combines no rows.

    One name is enough for True, because it may be that of a view over several tables. An UPDATE or DELETE needs two
    names, because the table that it changes is among them.
    """
    try:
        names = len(list(tables_read(tokens(reading_part(statement)))))
    except RecursionError:
        return False
    return names > (1 if statement.verb in ("UPDATE", "DELETE") else 0)


def huge_work(
    queries: Queries, statement: Statement, params: Sequence[Value], schemas: Sequence[str]
) -> Estimate | None:
    """The estimate of a statement's work if that is huge; otherwise None. Raises what `queries` raises.

    The estimate covers only those parts of the statement that can be judged.

    `queries` runs several SQL texts in one round trip, and returns the rows of each. The estimate takes at most four
    round trips: one for the tables, one for the plan and the sizes, and two for samples. Each level of views adds one.
    """
    try:
        statement = Statement(with_literals(statement.sql, params, _literal))
        outline = QueryOutline(reading_part(statement), Catalog(queries, schemas))
        if len(outline.sources) < 2:
            return None
        return _judge(queries, outline)
    except TooComplex, RecursionError:
        return None


def _judge(queries: Queries, outline: QueryOutline) -> Estimate | None:
    """The estimate for the parts that can be judged; None unless it meets both rules in the module's docstring.

    A *nest* is a series of loops, each inside the one before. `work.nest` is the costliest one, and `work.peak` the
    number of rows that the costliest loop examines. `outline.sources` has the items of all FROM clauses, each under a
    unique label by which the steps of the plan name it.
    """
    tables = {label: source.table for label, source in outline.sources.items() if source.table}
    stored = sorted(set(tables.values()))
    steps, *sizes = queries([f"EXPLAIN QUERY PLAN {outline.sql}", *map(sizing, stored)])
    plan = read_plan(steps)
    rows = {table: size for table, [(size,)] in zip(stored, sizes, strict=True)}
    model = CostModel(plan, outline, rows, None)
    if model.work.examined > _MAX_UNSAMPLED_ROWS:
        samples = Samples(rows)
        for _ in range(_ROUNDS_OF_SAMPLES):
            CostModel(plan, outline, rows, samples)  # only to learn which samples it needs
            samples.fetch(queries)
        model = CostModel(plan, outline, rows, samples)
    work = model.work

    loops = [(step, tables[step.label]) for step in work.nest if step.label in tables]
    joined = [(table.name, rows[table]) for step, table in loops if not is_lookup(step, table)]
    is_long = work.examined > _MAX_EXAMINED_COMBINATIONS or (
        len(loops) > 1 and max(work.sorted, work.result) > _MAX_KEPT_COMBINATIONS
    )
    multiplies = work.peak > 3 * max(rows.values(), default=0)
    return Estimate(work.examined, tuple(joined)) if is_long and multiplies else None


def _literal(value: Value) -> str:
    """SQL for a parameter's value, so that the plan and the samples can take it into account."""
    if isinstance(value, (int, float)) and isfinite(value):
        return str(value)
    if isinstance(value, str) and len(value) < _MAX_VALUE_CHARACTERS and value.isprintable():
        return text_literal(value)
    return "abs(0)"  # stands for an unknown value: SQLite can search an index for it, but it is no literal
