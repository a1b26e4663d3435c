"""Tell from the tokens of a CREATE statement what SQLite's PRAGMAs do not show.

    table = Definition("CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a UNIQUE ON CONFLICT REPLACE)")
    table.has_autoincrement    # True
    table.conflict_actions     # {"REPLACE"}

Callers usually get a `Definition` from a row of the schema, as `SchemaObject.definition` (schema.py).

Comments, names and text values never count, even if they spell a keyword. A `Token` is a str that also knows its
offsets in the SQL, and its `depth`, which is the number of parentheses around it. The columns of a table have depth 1.
"""

from collections.abc import Sequence
from functools import cached_property
from itertools import islice, pairwise, takewhile

from .quoting import folded_name
from .tokens import Token, outside_parentheses, read_tokens, tokens

_CONFLICT_ACTIONS = frozenset(("ROLLBACK", "ABORT", "FAIL", "IGNORE", "REPLACE"))
# An action follows one of these pairs of tokens.
_BEFORE_AN_ACTION = frozenset((("ON", "CONFLICT"), ("INSERT", "OR"), ("UPDATE", "OR"), ("RAISE", "(")))


class Definition:
    """The CREATE statement of a table, index, view or trigger. Each fact is worked out when it is first asked for."""

    def __init__(self, sql: str) -> None:
        self.sql = sql

    @property
    def is_virtual(self) -> bool:
        return list(islice(tokens(self.sql), 2)) == ["CREATE", "VIRTUAL"]

    @property
    def has_external_content(self) -> bool:
        """Whether a full-text table indexes rows that it does not store itself."""
        return self.is_virtual and any(
            folded_name(name) == "content" and rest[:1] == ["="] for name, *rest in self.parts
        )

    @cached_property
    def has_autoincrement(self) -> bool:
        # The word is reserved, so a name that is spelled like it must have quotes.
        return "AUTOINCREMENT" in tokens(self.sql)

    @cached_property
    def has_foreign_keys(self) -> bool:
        return "REFERENCES" in tokens(self.sql)  # reserved, too

    @cached_property
    def is_without_rowid(self) -> bool:
        return ("WITHOUT", "ROWID") in pairwise(outside_parentheses(tokens(self.sql)))

    @cached_property
    def is_partial(self) -> bool:
        """Whether an index leaves rows out."""
        return "WHERE" in outside_parentheses(tokens(self.sql))

    @property
    def is_balanced(self) -> bool:
        """Whether it closes as many parentheses as it opens."""
        return sum(token == "(" for token in self._tokens) == sum(token == ")" for token in self._tokens)

    @cached_property
    def conflict_actions(self) -> frozenset[str]:
        return conflict_actions(self.sql)

    @cached_property
    def parts(self) -> list[list[Token]]:
        """The tokens of each column and each table constraint of a CREATE TABLE."""
        parts: list[list[Token]] = [[]]
        for token in self._tokens:
            if token.depth == 1 and token == ",":
                parts.append([])
            elif token.depth > 0:
                parts[-1].append(token)
        return [part for part in parts if part]

    @property
    def options(self) -> list[Token]:
        """The tokens after the columns of a CREATE TABLE, such as STRICT."""
        if not self.parts:
            return []
        backwards = list(takewhile(lambda token: token != ")", reversed(self._tokens)))
        return backwards[::-1]

    def column(self, name: str) -> list[Token]:
        """The tokens that define the column with this folded name; none if there is no such column."""
        return next((part for part in self.parts if folded_name(part[0]) == name), [])

    @cached_property
    def _tokens(self) -> list[Token]:
        return read_tokens(self.sql)


def conflict_actions(sql: str) -> frozenset[str]:
    """The actions that any SQL names for a violated constraint, such as "FAIL".

    They occur in ON CONFLICT FAIL, INSERT OR FAIL, UPDATE OR FAIL and RAISE(FAIL, ...). REPLACE INTO counts, too.
    """
    actions = set()
    before = ("", "")
    for word in tokens(sql):
        if word in _CONFLICT_ACTIONS and before in _BEFORE_AN_ACTION:
            actions.add(word)
        before = (before[1], word)
        if before == ("REPLACE", "INTO"):
            actions.add("REPLACE")
    return frozenset(actions)


def without_digit_separators(sql: str) -> str:
    """The same statement for SQLite before 3.46, which cannot read a number such as 1_000."""
    for token in reversed(read_tokens(sql)):
        if "_" in token and token[0] in ".0123456789":
            sql = sql[: token.begin] + token.replace("_", "") + sql[token.end :]
    return sql


def after_keyword(keyword: str, part: Sequence[Token]) -> Sequence[Token]:
    """The tokens of a column or constraint after a keyword that is not in inner parentheses; none if it is absent."""
    for place, token in enumerate(part):
        if token.depth == 1 and token.upper() == keyword:
            return part[place + 1 :]
    return []


def in_parentheses(words: Sequence[Token]) -> Sequence[Token]:
    """The tokens from an opening parenthesis to the one that closes it."""
    for place, token in enumerate(words):
        if token == ")" and token.depth == words[0].depth:
            return words[: place + 1]
    return words
