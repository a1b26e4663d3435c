"""Take a WHERE or ON clause apart, and recognize the simple comparisons in it.

sql/cost/ needs the single conditions to estimate how many rows a query finds. The input is a list of the nodes of
tree.py. `b.year >= 1990 AND b.author = a.id` has two conditions:

    column     operator   other   sql
    b.year     >=         None    year >= 1990
    b.author   =          a.id    author = id

A clause with an OR or a CASE outside of parentheses stays one condition, without a column or an operator.
"""

from collections.abc import Iterator, Sequence
from itertools import takewhile
from typing import NamedTuple

from .tree import GROUP, TreeNode, word_at, written

_OPERATORS = frozenset("= < > ! IS NOT IN BETWEEN LIKE GLOB".split())
_SYNTAX = _OPERATORS | set("+ - * / % | , . AND OR ESCAPE NULL TRUE FALSE CURRENT_DATE CURRENT_TIMESTAMP".split())
_CHEAP_FUNCTIONS = frozenset("COALESCE DATE DATETIME IFNULL INSTR LENGTH LOWER STRFTIME SUBSTR TRIM UPPER".split())


class ColumnName(NamedTuple):
    """A column as a query names it, with ASCII letters in lower case. `table` is "" if none is given."""

    table: str
    name: str


class Condition(NamedTuple):
    """One of the conditions that AND connects.

    column, operator  what it begins with, if it has that form; the operator in capitals, such as "<=" or "NOTIN"
    other             the column after the operator, if nothing else follows
    columns           all columns that it reads; None stands for a subquery, or a function that may be costly
    sql               its text without the names of tables
    """

    column: ColumnName | None = None
    operator: str = ""
    other: ColumnName | None = None
    columns: tuple[ColumnName | None, ...] = ()
    sql: str = ""


def column_name(nodes: Sequence[TreeNode]) -> ColumnName | None:
    """The column that an expression consists of, or None."""
    is_name = (len(nodes) == 1 and nodes[0].text != GROUP) or (len(nodes) == 3 and nodes[1].text == ".")
    return next(_columns(nodes), None) if is_name else None


def conditions(clause: Sequence[TreeNode]) -> Iterator[Condition]:
    """The conditions of a clause, except those that are constant."""
    is_one = any(node.word in ("OR", "CASE") for node in clause)
    for part in [clause] if is_one else between_ands(clause):
        if len(part) == 1 and part[0].inside and not part[0].is_subquery:
            yield from conditions(part[0].inside)
        elif columns := tuple(_columns(part)):
            condition = Condition() if is_one else _comparison(part)
            yield condition._replace(columns=columns, sql=written(_without_tables(part)))


def between_ands(clause: Sequence[TreeNode]) -> Iterator[list[TreeNode]]:
    """Split a clause at each AND, except the one that belongs to a BETWEEN."""
    part: list[TreeNode] = []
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


def _comparison(nodes: Sequence[TreeNode]) -> Condition:
    """Read `column operator ...`. The result is an empty Condition if the nodes do not begin like that."""
    length = 3 if word_at(nodes, 1) == "." else 1
    column, rest = column_name(nodes[:length]), nodes[length:]
    operator = list(takewhile(_OPERATORS.__contains__, (node.word for node in rest)))
    if column is None or not operator:
        return Condition()
    return Condition(column, "".join(operator), column_name(rest[len(operator) :]))


def _columns(nodes: Sequence[TreeNode]) -> Iterator[ColumnName | None]:
    """Yield each column that the nodes read, and None for a subquery or a function that may be costly.

    A keyword that is not known here is yielded like a column. No table has such a column.
    """
    for place, node in enumerate(nodes):
        after = word_at(nodes, place + 1)
        if node.is_subquery:
            yield None
        elif node.text == GROUP:
            yield from _columns(node.inside)
        elif node.word in _SYNTAX or node.text[0] in "'.0123456789" or after == ".":
            continue
        elif after != GROUP:
            yield ColumnName(nodes[place - 2].name if word_at(nodes, place - 1) == "." else "", node.name)
        elif node.word not in _CHEAP_FUNCTIONS:
            yield None


def _without_tables(nodes: Sequence[TreeNode]) -> list[TreeNode]:
    """A copy of the nodes with `year` in place of `b.year`. The column gets a blank before it (`is_apart`)."""
    return [
        TreeNode(node.text, node.is_apart or word_at(nodes, place - 1) == ".", _without_tables(node.inside))
        for place, node in enumerate(nodes)
        if "." not in (node.text, word_at(nodes, place + 1))
    ]
