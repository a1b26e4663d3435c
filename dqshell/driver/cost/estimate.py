"""Estimate how many combinations of rows a statement examines, from its plan and the sizes of its tables.

All that is sent for this only reads, is bounded, and is harmless without the guards of a session.
"""

from __future__ import annotations

from collections.abc import Sequence
from math import isfinite
from typing import NamedTuple

from ...errors import Error
from ...sqltext.parameters import parameter_names, parameters
from ...sqltext.quoting import fold, text_literal
from ...sqltext.reading_part import has_other_subqueries, reading_part
from ...sqltext.schema import Query, SchemaReader
from ...sqltext.statement import Statement
from ...sqltext.target import tables_read
from ...sqltext.tokens import tokens
from ...sqltext.triggers import Trigger
from ...wire.values import Value
from .catalog import Catalog, Queries, one_by_one
from .loops import is_lookup
from .nests import SLOW_PRAGMAS, Nests
from .outline import Outline, TooComplex
from .plan import read_plan
from .samples import Samples
from .table_sizes import sizing

_FEW = 500_000  # rows; an upper bound below this is not worth the requests for samples
_HUGE = 20_000_000  # combinations that are examined
_HUGE_IF_KEPT = 1_500_000  # those that are sorted, written or sent, which takes far longer
_ROUNDS_OF_SAMPLES = 2  # the first answers tell which index can count rows, and which other columns matter
_LONGEST_VALUE = 1000  # characters


class Estimate(NamedTuple):
    """The work of a statement.

    rows     the combinations of rows that it examines; below half a million, this may be only an upper bound
    tables   the tables that it scans in its costliest nest of loops, once for each loop, even if they are empty
    joined   the name and size of each table in that nest, except those that are looked up by their primary key
    is_huge  it may run for long, and does far more than to read each of its tables once
    """

    rows: float
    tables: tuple[str, ...] = ()
    joined: tuple[tuple[str, int], ...] = ()
    is_huge: bool = False


def estimate(query: Query, statement: Statement, params: Sequence[Value] = ()) -> Estimate | None:
    """The work of a statement; None if it cannot be judged. Raises the errors that the connection does not survive."""
    if statement.verb in ("VACUUM", "ANALYZE", "REINDEX") or (statement.pragma and statement.pragma[0] in SLOW_PRAGMAS):
        return None
    try:
        catalog = Catalog.of_all_schemas(query)
        outline = Outline(reading_part(_with_values(statement, params)), catalog)
        if has_other_subqueries(statement) or _fires_triggers(statement, catalog):
            return None
        result, is_complete = _judge(one_by_one(query), outline)
        if result.rows > 1 and _deletes_parents(statement, query):
            return None  # each row may cost a scan of every table that refers to it
    except (TooComplex, RecursionError):
        return None
    except Error as error:
        if not error.survives:
            raise
        return None
    return result if is_complete else None


def may_be_huge(statement: Statement) -> bool:
    """False if the text alone shows that the statement combines no rows. A single name may be that of a view."""
    try:
        names = len(list(tables_read(tokens(reading_part(statement)))))
    except RecursionError:
        return False
    return names > (1 if statement.verb in ("UPDATE", "DELETE") else 0)


def huge_work(
    queries: Queries, statement: Statement, params: Sequence[Value] = (), schemas: Sequence[str] = ("main",)
) -> Estimate | None:
    """The estimate for those parts of a statement that can be judged, if it is huge. Raises what `queries` raises.

    It takes at most four round trips: one for the tables, one for the plan and the sizes, and two for samples. Each
    level of views adds one.
    """
    try:
        outline = Outline(reading_part(_with_values(statement, params)), Catalog(queries, schemas))
        if len(outline.sources) < 2:
            return None
        result, _ = _judge(queries, outline)
    except (TooComplex, RecursionError):
        return None
    return result if result.is_huge else None


def _judge(queries: Queries, outline: Outline) -> tuple[Estimate, bool]:
    """The estimate for the parts that can be judged, and whether those are all."""
    if not outline.sources:
        return Estimate(1), True
    tables = {label: source.table for label, source in outline.sources.items() if source.table}
    stored = sorted(set(tables.values()))
    steps, *sizes = queries([f"EXPLAIN QUERY PLAN {outline.sql}", *map(sizing, stored)])
    plan = read_plan(steps)
    rows = {table: size for table, [(size,)] in zip(stored, sizes, strict=True)}
    nests = Nests(plan, outline, rows, None)
    if nests.work.examined > _FEW:
        samples = Samples(rows)
        for _ in range(_ROUNDS_OF_SAMPLES):
            Nests(plan, outline, rows, samples)  # only to learn which samples it needs
            samples.fetch(queries)
        nests = Nests(plan, outline, rows, samples)
    work = nests.work

    loops = [(step, tables[step.label]) for step in work.nest if step.label in tables]
    scanned = [table.name for step, table in loops if step.scans]
    joined = [(table.name, rows[table]) for step, table in loops if not is_lookup(step, table)]
    is_long = work.examined > _HUGE or (len(loops) > 1 and max(work.sorted, work.result) > _HUGE_IF_KEPT)
    multiplies = work.peak > 3 * max(rows.values(), default=0)
    return Estimate(work.examined, tuple(scanned), tuple(joined), is_long and multiplies), nests.is_complete


def _fires_triggers(statement: Statement, catalog: Catalog) -> bool:
    if not statement.changes_rows or statement.target is None:
        return False
    events = {Trigger(sql).event for sql in catalog.triggers(fold(statement.target.name))}
    if not events:
        return False
    # The three events are reserved words. An upsert has two of them.
    return statement.target.on_conflict == "REPLACE" or not events.isdisjoint(tokens(statement.sql))


def _deletes_parents(statement: Statement, query: Query) -> bool:
    if statement.verb != "DELETE" or statement.target is None:
        return False
    return bool(SchemaReader(query).foreign_keys_to(fold(statement.target.name)))


def _with_values(statement: Statement, params: Sequence[Value]) -> Statement:
    """The statement with literals in place of its parameters, so that any part of it can be sent alone."""
    sql = statement.sql
    if not parameter_names(sql):
        return statement
    parts = []
    end = 0
    for match, number in parameters(sql):
        parts += [sql[end : match.start()], _literal(params[number - 1] if number <= len(params) else None)]
        end = match.end()
    return Statement(" ".join([*parts, sql[end:]]))


def _literal(value: Value) -> str:
    if isinstance(value, (int, float)) and isfinite(value):
        return str(value)
    if isinstance(value, str) and len(value) < _LONGEST_VALUE and value.isprintable():
        return text_literal(value)
    return "abs(0)"  # stands for an unknown value: SQLite can search an index for it, but it is no literal
