"""Rewrite the parts of a statement as queries for EXPLAIN, whose plans are never cheaper than those of the parts.

Before a statement is retried, work.py bounds its work from the server's EXPLAIN. But a step of a trigger does not
compile outside its trigger, and the search that a foreign key makes has no SQL at all. So this module writes SQL that
stands for them, and for parameters. That SQL is only explained, and never run.

For example, a step of a trigger on the table `books` loses its OLD:

    DELETE FROM loans WHERE book = OLD.id
    DELETE FROM loans WHERE book = (SELECT t."id" FROM main."books" AS t)
"""

from collections.abc import Sequence

from ...sqltext.definition import after_keyword
from ...sqltext.quoting import quoted, text_literal
from ...sqltext.schema import ForeignKey, SchemaObject
from ...sqltext.statement import Statement
from ...sqltext.tokens import outside_parentheses, tokens
from ...sqltext.tree import GROUP, TreeNode, read_tree, word_at, written
from ...wire.values import Value

_MAX_LITERAL_CHARACTERS = 100_000
_UNKNOWN_VALUE = "abs(0)"  # SQLite can search an index for it, but cannot conclude anything from it


def stand_in(value: Value) -> str:
    """The SQL that replaces a parameter with this value.

    Only integers and printable texts of moderate length are written as literals. Any other value counts as unknown.
    """
    if isinstance(value, int):
        return str(int(value))
    if isinstance(value, str) and len(value) < _MAX_LITERAL_CHARACTERS and " ".join(value.split()).isprintable():
        return text_literal(value)
    return _UNKNOWN_VALUE


def rows_in_values(insert: Statement) -> int:
    """The number of rows in an INSERT ... VALUES, or a few more: each outer pair of parentheses counts as one."""
    return max(sum(word == "(" for word in outside_parentheses(tokens(insert.sql))), 1)


def outside_trigger(sql: str, table: SchemaObject) -> Statement:
    """A step of a trigger on this table or view, without OLD, NEW and RAISE."""
    return Statement(written(_without_trigger_words(read_tree(sql), table)))


def _without_trigger_words(nodes: Sequence[TreeNode], table: SchemaObject) -> list[TreeNode]:
    result = []
    place = 0
    while place < len(nodes):
        node, following = nodes[place], word_at(nodes, place + 1)
        if node.name in ("old", "new") and following == ".":
            result.append(TreeNode(_value_of(nodes[place + 2].name, table)))
            place += 3
        elif node.word == "RAISE" and following == GROUP:
            result.append(TreeNode("NULL"))
            place += 2
        else:
            result.append(TreeNode(node.text, node.is_apart, _without_trigger_words(node.inside, table)))
            place += 1
    return result


def _value_of(column: str, table: SchemaObject) -> str:
    """An unknown value with the affinity and the collation of a column, which decide whether an index serves it."""
    collation = after_keyword("COLLATE", table.definition.column(column))
    value = f"(SELECT t.{quoted(column)} FROM main.{quoted(table.name)} AS t)"
    return f"({value} COLLATE {collation[0]})" if collation else value


def children_query(key: ForeignKey) -> str:
    """Find the children of one row. The parent's columns stand on the left, as in SQLite's own search."""
    pairs = zip(key.parent_columns, key.columns, strict=True)
    conditions = " AND ".join(f"parent.{quoted(parent)} = child.{quoted(child)}" for parent, child in pairs)
    columns = [quoted(column) for column in key.parent_columns]
    parent, child = f"main.{quoted(key.parent)}", f"main.{quoted(key.table)}"
    one_row = f"({', '.join(f'parent.{column}' for column in columns)}) = (SELECT {', '.join(columns)} FROM {parent})"
    return f"SELECT 1 FROM {parent} AS parent CROSS JOIN {child} AS child ON {conditions} WHERE {one_row}"
