"""Find the unique keys of a table, and write the condition by which a record finds its row.

`import --on-conflict` must find the row that a record would collide with (see conflicts.py). So it has to compare as
the unique index does: with its expressions, its collations, and the WHERE of a partial index. In outline:

    the key      CREATE UNIQUE INDEX by_mail ON users (lower(mail)) WHERE active
    its match    lower(mail) = lower(NEW.mail) AND active AND NEW.active

Here, a record is a mapping from each column's name to the SQL for its value, such as NEW.mail. `read_tree` parses SQL
into nodes. A node is a token, or a GROUP, which is a pair of parentheses with further nodes `inside`.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ....sqltext.definition import after_keyword, in_parentheses
from ....sqltext.quoting import fold, quoted
from ....sqltext.schema import Index, SchemaObject, Table
from ....sqltext.tree import GROUP, TreeNode, items, read_tree, word_at, written


class UniqueKey(NamedTuple):
    """A primary key, a UNIQUE constraint or a unique index.

    terms      the SQL of each of its columns or expressions, with the collation
    columns    the columns that a record needs for these
    condition  the WHERE of a partial index, or ""
    """

    terms: Sequence[tuple[str, str]]
    columns: Sequence[str]
    condition: str = ""

    def fixes(self, column: str) -> bool:
        """Whether a row found by this key has exactly the record's value in this column. With NOCASE, it may differ."""
        return (quoted(column), "BINARY") in self.terms


class TableKeys:
    """The `keys` of a table, the primary one first. `objects` has the table and its indexes."""

    def __init__(self, table: Table, indexes: Sequence[Index], objects: Sequence[SchemaObject]) -> None:
        self._table = table
        self._columns = {fold(column.name): column.name for column in table.columns}
        self._definition = next(entry.definition for entry in objects if entry.kind == "table")
        # The SQL formula of each generated column.
        self._generated = {column.name: self._formula(column.name) for column in table.columns if column.is_generated}
        self.keys: list[UniqueKey] = []
        if table.is_keyed_by_rowid:
            self.keys.append(UniqueKey([(quoted(table.primary_key[0]), "BINARY")], table.primary_key))
        statements = {entry.name: entry.sql for entry in objects if entry.kind == "index"}
        for index in sorted(indexes, key=lambda index: index.origin != "pk"):
            if index.is_unique:
                self.keys.append(self._key_of(index, statements.get(index.name, "")))

    def _formula(self, generated_column: str) -> str:
        words = in_parentheses(after_keyword("AS", self._definition.column(fold(generated_column))))
        return self._definition.sql[words[0].begin : words[-1].end]

    def _key_of(self, index: Index, sql: str) -> UniqueKey:
        """The key of a unique index. In `index.columns`, an expression has the name None, so it is taken from `sql`."""
        expressions, condition = _parts_of_index(sql)
        terms = [
            (expressions[place] if name is None else quoted(name), collation.upper())
            for place, (name, collation) in enumerate(index.columns)
        ]
        return UniqueKey(terms, self._inputs(",".join(term for term, _ in terms)), condition)

    def _inputs(self, expression: str) -> list[str]:
        """The columns that an expression depends on. A generated column is replaced by the columns of its formula."""
        inputs = []
        for name in self._columns_in(read_tree(expression)):
            inputs += self._inputs(self._generated[name]) if name in self._generated else [name]
        return list(dict.fromkeys(inputs))

    def _columns_in(self, nodes: Sequence[TreeNode]) -> list[str]:
        """Return the columns that parsed SQL mentions, but not functions or types that have the name of a column."""
        names = []
        for place, node in enumerate(nodes):
            is_function_or_table = word_at(nodes, place + 1) in (GROUP, ".")
            is_type_or_collation = word_at(nodes, place - 1) in ("AS", "COLLATE")
            is_literal = node.text[0] in "'0123456789"
            if node.text == GROUP:
                names += self._columns_in(node.inside)
            elif node.name in self._columns and not (is_function_or_table or is_type_or_collation or is_literal):
                names.append(self._columns[node.name])
        return list(dict.fromkeys(names))

    def match(self, key: UniqueKey, *records: Mapping[str, str]) -> str:
        """The condition for the row that has the same key as a record, which has SQL for each writable column.

        With several records, each part of the key may be that of any of them.
        """
        conditions = []
        for term, collation in key.terms:
            values = list(dict.fromkeys(self.value_of(term, record) for record in records))
            if len(values) == 1:
                conditions.append(f"({term}) = {values[0]} COLLATE {quoted(collation)}")
            else:
                conditions.append(f"({term}) COLLATE {quoted(collation)} IN ({', '.join(values)})")
        if key.condition:  # both the row and the record must meet the condition of the partial index
            conditions += [f"({key.condition})", self.value_of(key.condition, records[0])]
        return " AND ".join(conditions)

    def value_of(self, expression: str, record: Mapping[str, str]) -> str:
        """The SQL that computes an expression from the columns of a record, instead of those of the table.

        For lower(mail), that is (SELECT lower(mail) FROM (SELECT NEW.mail AS mail) AS users), so the expression itself
        need not be rewritten.
        """
        columns = []
        for name in self._columns_in(read_tree(expression)):
            value = self.value_of(self._generated[name], record) if name in self._generated else record[name]
            if expression == quoted(name):
                return value
            if collation := after_keyword("COLLATE", self._definition.column(fold(name))):
                value += f" COLLATE {collation[0]}"
            columns.append(f"{value} AS {quoted(name)}")
        return f"(SELECT {expression} FROM (SELECT {', '.join(columns) or 'NULL'}) AS {quoted(self._table.name)})"


def _parts_of_index(sql: str) -> tuple[list[str], str]:
    """The expressions of a CREATE INDEX, and its condition. The index of a constraint has no such statement."""
    nodes = read_tree(sql)
    for place, node in enumerate(nodes):
        if node.text == GROUP:
            terms = [term[:-1] if term[-1].word in ("ASC", "DESC") else term for term in items(node.inside)]
            # After the parentheses comes the word WHERE, and then the condition.
            return [written(term) for term in terms], written(nodes[place + 2 :])
    return [], ""
