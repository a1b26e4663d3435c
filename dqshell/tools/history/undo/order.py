"""Order the statements of an undo so that triggers, foreign keys and unique values are not in the way.

Suppose that a transaction deleted user 6, 'bob', and renamed user 7 from 'ann' to 'bob'. If names are unique, the undo
must rename user 7 before it inserts user 6. If two rows have exchanged their names, no order works. Then one of them is
*put aside*: the script first gives it a random value.

`row.before` has the old values that a row gets back, and `row.after` those that it has now. plan.py uses this module to
order the tables, and the rows within each.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from ....system.ordering import sort_topologically
from ....wire.values import Value
from .current_schema import CurrentTable, Reference
from .rows import UndoneRow
from .terms import loosely, values_of


def order_tables(
    rows: Mapping[str, Sequence[UndoneRow]], by_triggers: Mapping[str, set[str]], references: Sequence[Reference]
) -> list[str]:
    """The tables in the order in which to change them. If two rules conflict, the earlier one wins.

    1. A table comes before those that its triggers write to. A trigger may already restore rows there, and
       the statements for those rows then have nothing left to do.
    2. If a table loses or changes rows, those that refer to it come first, so that nothing cascades.
    3. Otherwise a parent table comes before its children, because their triggers may look for the parent row.
    """
    relevant = [reference for reference in references if reference.child in rows and reference.parent in rows]
    losing = {name for name in rows if any(row.after for row in rows[name])}
    pairs = [(name, other) for name in rows for other in sorted(by_triggers[name]) if other in rows]
    pairs += [(reference.child, reference.parent) for reference in relevant if reference.parent in losing]
    pairs += [(reference.parent, reference.child) for reference in relevant]
    earlier: dict[str, set[str]] = {name: set() for name in rows}  # the tables before each, also indirectly
    for first, second in pairs:
        if first != second and second not in earlier[first]:  # otherwise, an earlier pair says the opposite
            for name in rows:
                if name == second or second in earlier[name]:
                    earlier[name] |= {first, *earlier[first]}
    # A table has more predecessors than any of its predecessors has, so their number gives the order.
    return sorted(rows, key=lambda name: len(earlier[name]))


def order_rows(
    table: CurrentTable, rows: Sequence[UndoneRow], references: Sequence[Reference]
) -> tuple[list[UndoneRow], list[UndoneRow]]:
    """The rows of a table in order, and those of them whose unique values must be put aside first.

    A row gives up a unique value before another gets it. A new row is deleted after those that refer to it.
    """
    rows = sorted(rows, key=_phase)
    graph: dict[UndoneRow, list[UndoneRow]] = {row: [] for row in rows}  # for each row, those that come before it
    for unique in table.uniques:
        wanted = {row: values_of(row.before, unique) for row in rows}
        for row, holder in _with_holders(wanted, rows, unique):
            graph[row].append(holder)
    new_rows = [row for row in rows if row.before is None]
    for reference in references:
        if reference.child == reference.parent == table.name:
            keys = {row: values_of(row.after, reference.columns) for row in rows}
            for child, parent in _with_holders(keys, new_rows, reference.to):
                graph[parent].append(child)
    order, in_circles = sort_topologically(graph)
    return order, [row for row in in_circles if row.before]


def _phase(row: UndoneRow) -> int:
    """Rank a row by the statement that undoes it: DELETE, then UPDATE, then INSERT.

    In this order, unique values are free when they are needed.
    """
    if row.before is None:
        return 0
    if row.after is not None:
        return 1
    return 2


def _with_holders(
    sought: Mapping[UndoneRow, Sequence[Value] | None], others: Iterable[UndoneRow], columns: Iterable[str]
) -> Iterator[tuple[UndoneRow, UndoneRow]]:
    """Pair each row with the holder of its `sought` values: another of the `others`, which has them in `columns`."""
    holders = {loosely(values): other for other in others if (values := values_of(other.after, columns))}
    for row, values in sought.items():
        holder = holders.get(loosely(values)) if values else None
        if holder is not None and holder is not row:
            yield row, holder
