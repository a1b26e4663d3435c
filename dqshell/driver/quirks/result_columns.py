"""Read the names of a query's columns from its text, where the server cannot tell them.

A server sends no row if the names of the columns fill a page, and it sends the names again forever. Mappers reach that
with about 100 columns. Such a query is sent with short names (expressions.py).
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache

from ...sqltext.quoting import unquoted
from ...sqltext.tokens import Token, read_tokens

_PAGE = 4096 - 16  # bytes, without the header of the response and the number of columns
_LONGEST = 1 << 20  # characters of a query that is examined

_ENDS = frozenset("FROM WHERE GROUP HAVING ORDER LIMIT UNION INTERSECT EXCEPT ON RETURNING".split())
# Keywords after which an expression goes on, and those that end it and are no name.
_OPERATORS = frozenset("AND OR NOT IS IN LIKE GLOB MATCH REGEXP ESCAPE BETWEEN COLLATE OVER FROM".split())
_LAST_WORDS = frozenset("NULL ISNULL NOTNULL END".split())
_is_name = re.compile(r"""[A-Za-z_'"`\[]|[^\x00-\x7f]""").match
_ends_a_value = re.compile(r"[)0-9?:@$#]|\.[0-9]").match


@dataclass
class ResultColumn:
    """An item between SELECT and FROM, or after RETURNING. `text`: all of it, as SQLite names an expression."""

    words: Sequence[Token]
    text: str

    @property
    def has_alias(self) -> bool:
        if len(self.words) < 2:
            return False
        before, last = self.words[-2:]
        if before.upper() == "AS":
            return True
        is_blob = before.upper() == "X" and last[0] == "'" and not last.is_apart
        if is_blob or not _is_name(last) or last.upper() in _LAST_WORDS:
            return False
        return bool(_ends_a_value(before) or (_is_name(before) and before.upper() not in _OPERATORS))

    @property
    def name(self) -> str:
        """Its name in the result. A table may spell the name of its column in another case."""
        is_column = {*self.words[1::2]} <= {"."} and _is_name(self.words[-1]) and self.words[0][0] != "'"
        return unquoted(self.words[-1]) if is_column or self.has_alias else self.text


def result_columns(sql: str, words: Sequence[Token], at: int) -> Iterator[ResultColumn]:
    """The items after the SELECT or RETURNING `words[at]`. `words` are the tokens of `sql`."""
    depth = words[at].depth
    first = at + 1
    if first < len(words) and words[first].upper() in ("DISTINCT", "ALL"):
        first += 1
    for end in range(first, len(words) + 1):
        is_last = end == len(words) or words[end].depth < depth or (words[end].depth == depth and _ends(words, end))
        if is_last or (words[end] == "," and words[end].depth == depth):
            if first < end:
                text = sql[words[first].begin : words[end].begin if end < len(words) else None]
                yield ResultColumn(words[first:end], text.rstrip(" \t\n\f\r"))
            if is_last:
                return
            first = end + 1


def _ends(words: Sequence[Token], at: int) -> bool:
    word = words[at].upper()
    if word == "WINDOW":  # which is also a name
        return at + 2 < len(words) and words[at + 2].upper() == "AS"
    return word in _ENDS and words[at - 1].upper() != "DISTINCT"  # IS DISTINCT FROM


def long_names(query: str) -> list[str] | None:
    """The names of the columns of a SELECT, if they are too long for the server, and its text tells them."""
    if (
        len(query) < _PAGE // 8
        or len(query) > _LONGEST
        or len(query.encode(errors="replace")) + 8 * query.count(",") < _PAGE - 8
    ):
        return None
    return _long_names(query)


@lru_cache(maxsize=32)
def _long_names(query: str) -> list[str] | None:
    words = read_tokens(query)
    at = next((at for at, word in enumerate(words) if word.depth == 0 and word.upper() == "SELECT"), None)
    columns = [] if at is None else list(result_columns(query, words, at))
    if any(column.words[-1] == "*" for column in columns):
        return None
    names = [column.name for column in columns]
    return names if sum(len(name.encode(errors="replace")) // 8 * 8 + 8 for name in names) >= _PAGE else None
