"""Take a WHERE or ON clause apart, and recognize the simple comparisons in it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import takewhile
from typing import NamedTuple

from .tree import GROUP, Node, leaves, word_at, written

_OPERATORS = frozenset("= < > ! IS NOT IN BETWEEN LIKE GLOB".split())
_IN_CONSTANTS = frozenset("+ - * / , AND ESCAPE NULL TRUE FALSE".split())


class ColumnName(NamedTuple):
    """Both names are folded. `table` is "" if none is given."""

    table: str
    name: str


class Condition(NamedTuple):
    """One of the conditions that AND connects. If it does not begin with a column and an operator, all is empty.

    operator  in capitals and without blanks, such as "<=" or "NOTIN"
    other     the column on the right side, if nothing else stands there
    test      the SQL after the column, if that has only literal values, such as "IN (1, 2)"
    """

    column: ColumnName | None = None
    operator: str = ""
    other: ColumnName | None = None
    test: str = ""


def column_name(nodes: Sequence[Node]) -> ColumnName | None:
    """The column that an expression consists of, or None."""
    if len(nodes) == 3 and nodes[1].text == ".":
        return ColumnName(nodes[0].name, nodes[2].name)
    if len(nodes) == 1 and nodes[0].text != GROUP and not _is_constant(nodes):
        return ColumnName("", nodes[0].name)
    return None


def conditions(clause: Sequence[Node]) -> Iterator[Condition]:
    if any(node.word in ("OR", "CASE") for node in clause):
        yield Condition()
        return
    for part in _between_ands(clause):
        if len(part) == 1 and part[0].inside and not part[0].is_subquery:
            yield from conditions(part[0].inside)
        elif not _is_constant(part):
            yield _condition(part)


def _between_ands(clause: Sequence[Node]) -> Iterator[list[Node]]:
    part: list[Node] = []
    is_in_between = False
    for node in clause:
        if node.word == "AND" and not is_in_between:
            yield part
            part = []
        else:
            part.append(node)
        if node.word in ("BETWEEN", "AND"):
            is_in_between = node.word == "BETWEEN"
    yield part


def _condition(nodes: Sequence[Node]) -> Condition:
    length = 3 if word_at(nodes, 1) == "." else 1
    column, rest = column_name(nodes[:length]), nodes[length:]
    operator = list(takewhile(_OPERATORS.__contains__, (node.word for node in rest)))
    if column is None or not operator:
        return Condition()
    right = rest[len(operator) :]
    return Condition(column, "".join(operator), column_name(right), written(rest) if _is_constant(right) else "")


def _is_constant(nodes: Sequence[Node]) -> bool:
    return all(node.text[0] in "'0123456789=" or node.word in _IN_CONSTANTS for node in leaves(nodes))
