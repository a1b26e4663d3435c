"""Trace the columns of a subquery or view back to the stored columns whose values they pass on.

A name alone does not tell. In this view, `name` has far more different values than the stored column `copy.name`:

    SELECT copy.id, disk.name || '/' || copy.name AS name FROM disk JOIN copy ...

So `id` has an origin, of which samples can be taken, and `name` has none. outline.py traces the columns, so that the
estimate of a join with a view can tell how many rows share a value. A label is the unique alias that outline.py gives
to an item of FROM.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ...sqltext.conditions import ColumnName, column_name
from ...sqltext.tree import TreeNode, items, word_at


class TracedColumn(NamedTuple):
    """A column of a table or result. Each of its `origins` is a stored column, with the label of its table."""

    name: str
    origins: tuple[ColumnName, ...] = ()


def traced_result(clause: Sequence[TreeNode], sources: Mapping[str, Sequence[TracedColumn]]) -> list[TracedColumn]:
    """The columns that follow the word SELECT. `sources` has those of each item of FROM, by its label."""
    columns: list[TracedColumn] = []
    for item in items(clause[1:] if word_at(clause, 0) in ("DISTINCT", "ALL") else clause):
        if item[-1].text == "*":
            table = item[-3].name if len(item) > 2 else ""  # the item is `table.*`, or a bare `*`
            columns += _columns_in(table, sources)
            continue
        # Only a plain column has origins. It may be followed by an alias: `a`, `a AS b` or `a b`.
        alias_length = 2 if word_at(item, len(item) - 2) == "AS" else 1
        plain = column_name(item) or column_name(item[:-alias_length])
        found = [one.origins for one in _columns_in(plain.table, sources) if one.name == plain.name] if plain else []
        columns.append(TracedColumn(item[-1].name, found[0] if found else ()))
    return columns


def traced_compound(results: Sequence[Sequence[TracedColumn]]) -> list[TracedColumn]:
    """The columns of SELECTs that UNION or a similar operator connects. They have the names of the first one."""
    first = results[0]
    fitting = [result for result in results if len(result) == len(first)]  # a `*` may stand for unknown columns
    return [
        TracedColumn(column.name, tuple(origin for result in fitting for origin in result[place].origins))
        for place, column in enumerate(first)
    ]


def renamed(columns: Sequence[TracedColumn], names: Sequence[str]) -> list[TracedColumn]:
    """The same columns under the names that a view or a common table lists."""
    if len(names) != len(columns):
        return []
    return [column._replace(name=name) for column, name in zip(columns, names, strict=True)]


def _columns_in(label: str, sources: Mapping[str, Sequence[TracedColumn]]) -> list[TracedColumn]:
    return [column for each, columns in sources.items() if label in ("", each) for column in columns]
