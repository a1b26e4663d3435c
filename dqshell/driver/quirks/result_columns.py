"""Read the names of a query's columns from its text, where the server cannot tell them.

A server sends a result in pages of 4 KB, each of which begins with the names of the columns. If the names fill the
page, it sends no row, and sends the names again forever. The queries of an ORM reach that with about 100 columns. So
declared_types.py sends such a query with short names (expressions.py), and gives the result the names that are read
here. As in SQLite, `SELECT t.a, b AS c, count(*) FROM t` has the names "a", "c" and "count(*)".

If the names cannot be read from the text, as with some uses of `*`, the query fails, and the user must list the
columns. RETURNING is limited to MAX_COLUMNS columns, while the rows of a SELECT can be sent in parts (expressions.py).
"""

import re
from collections.abc import Iterator, Sequence
from functools import lru_cache

from ...sqltext.quoting import unquoted
from ...sqltext.tokens import Token, read_tokens

_RESULT_PAGE_BYTES = 4096 - 16  # bytes, without the header of the response and the number of columns
MAX_COLUMNS = _RESULT_PAGE_BYTES // 8 - 1  # of a result, with the shortest names
_MAX_QUERY_CHARACTERS = 1 << 20  # characters of a query that is examined

_BLANKS = " \t\n\f\r"
_ENDS = frozenset("FROM WHERE GROUP HAVING ORDER LIMIT UNION INTERSECT EXCEPT ON RETURNING".split())
# An expression goes on after one of _OPERATORS. One of _LAST_WORDS ends an expression, and is no alias.
_OPERATORS = frozenset("AND OR NOT IS IN LIKE GLOB MATCH REGEXP ESCAPE BETWEEN COLLATE OVER FROM".split())
_LAST_WORDS = frozenset("NULL ISNULL NOTNULL END".split())
_is_name = re.compile(r"""[A-Za-z_'"`\[]|[^\x00-\x7f]""").match
_ends_a_value = re.compile(r"[)0-9?:@$#]|\.[0-9]").match


class ResultColumn:
    """An item between SELECT and FROM, or after RETURNING. `text`: all of it, as SQLite names an expression."""

    def __init__(self, words: Sequence[Token], text: str) -> None:
        self.words = words
        self.text = text

    @property
    def has_alias(self) -> bool:
        """Whether the last word is an alias, as in `a AS b` or `count(*) n`, but not in `a AND b` or `X'00'`."""
        if len(self.words) < 2:
            return False
        before, last = self.words[-2:]
        if before.upper() == "AS":
            return True
        is_blob = before.upper() == "X" and last[0] == "'" and not last.is_apart
        if is_blob or not _is_name(last) or last.upper() in _LAST_WORDS:
            return False
        # Without AS, a name is an alias if the expression before it is complete.
        if _is_name(before):
            return before.upper() not in _OPERATORS
        return bool(_ends_a_value(before))

    @property
    def expression(self) -> Sequence[Token]:
        """Its words without the alias."""
        if not self.has_alias:
            return self.words
        if self.words[-2].upper() == "AS":
            return self.words[:-2]
        return self.words[:-1]

    @property
    def name(self) -> str:
        """Its name in the result. A table may spell the name of its column in another case."""
        if self.has_alias or is_column_name(self.words):
            return unquoted(self.words[-1])
        return self.text


def is_column_name(words: Sequence[Token]) -> bool:
    """Whether an expression is only the name of a column, as in `a`, `t.a` or `main.t.a`."""
    if len(words) == 1 and words[0].startswith("'"):  # alone, 'a' is a text; only in t.'a' is it a name
        return False
    return all(word == "." for word in words[1::2]) and bool(_is_name(words[-1]))


def result_columns(sql: str, words: Sequence[Token], keyword_place: int) -> Iterator[ResultColumn]:
    """The items after the SELECT or RETURNING at `keyword_place`. `words` are the tokens of `sql`."""
    depth = words[keyword_place].depth
    first = keyword_place + 1
    if first < len(words) and words[first].upper() in ("DISTINCT", "ALL"):
        first += 1
    for end in range(first, len(words)):
        word = words[end]
        is_last = word.depth < depth or (word.depth == depth and _ends_the_items(words, end))
        if is_last or (word == "," and word.depth == depth):
            if first < end:
                yield ResultColumn(words[first:end], sql[words[first].begin : word.begin].rstrip(_BLANKS))
            if is_last:
                return
            first = end + 1
    if first < len(words):
        yield ResultColumn(words[first:], sql[words[first].begin :].rstrip(_BLANKS))


def _ends_the_items(words: Sequence[Token], place: int) -> bool:
    """Whether this word begins the clause after the items."""
    word = words[place].upper()
    if word == "WINDOW":  # this may also be a name; the clause is WINDOW name AS
        return place + 2 < len(words) and words[place + 2].upper() == "AS"
    return word in _ENDS and words[place - 1].upper() != "DISTINCT"  # IS DISTINCT FROM


def long_names(query: str) -> list[str] | None:
    """The names of the columns of a SELECT, if they are too long for the server, and its text tells them."""
    return _long_names(query) if may_list_long_names(query) else None


def may_list_long_names(query: str) -> bool:
    """A quick test whether the query is long enough for its names to fill a page, and short enough to be examined."""
    if not _RESULT_PAGE_BYTES // 8 <= len(query) <= _MAX_QUERY_CHARACTERS:
        return False
    # On the wire, each name takes its bytes and up to 8 more. This spares most queries the reading of their tokens.
    most_bytes = len(query.encode(errors="replace")) + 8 * (query.count(",") + 1)
    return most_bytes >= _RESULT_PAGE_BYTES


@lru_cache(maxsize=32)
def _long_names(query: str) -> list[str] | None:
    words = read_tokens(query)
    select = next((place for place, word in enumerate(words) if word.depth == 0 and word.upper() == "SELECT"), None)
    if select is None:
        return None
    columns = list(result_columns(query, words, select))
    if any(column.words[-1] == "*" for column in columns):
        return None
    names = [column.name for column in columns]
    return names if fill_a_page(names) else None


def fill_a_page(names: Sequence[str]) -> bool:
    """Whether these names of columns leave no room for a row in a page of a result."""
    return sum(map(_size_on_the_wire, names)) >= _RESULT_PAGE_BYTES


def _size_on_the_wire(name: str) -> int:
    """A text is sent with a NUL, and padded to whole words of 8 bytes."""
    return len(name.encode(errors="replace")) // 8 * 8 + 8
