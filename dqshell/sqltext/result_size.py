"""Tell from the text of a query whether its result is certainly small, or may have no end.

A server sends a large result in several frames. If the connection closes in between, the result is cut, and on some
releases the query stays open on the node. driver/quirks/cut_results.py prevents that by reading the rest first. It uses
these checks to judge the risk of a query:

    SELECT 1                    ends_at_once: it reads nothing
    SELECT count(*) FROM t      has_small_result: it may take long, but its result fits into one frame
    WITH n AS (... FROM n) ...  is_recursive: it may never end, unlike any other query
"""

import re
from collections.abc import Collection, Iterator
from itertools import dropwhile, islice, takewhile

from .quoting import folded_name
from .tokens import Token, outside_parentheses, read_tokens, tokens

_BEFORE_BODY = ("AS", "NOT", "MATERIALIZED")  # between the name of a common table expression and its query
_MORE_ROWS = frozenset(("GROUP", "UNION", "VALUES"))
# These match tokens with one blank between them, and without what is in parentheses.
_NUMBER = r"(AVG|COUNT|SUM|TOTAL) \( \)( AS \w{1,100})?"
_NUMBERS = re.compile(rf"{_NUMBER}( , {_NUMBER}){{,9}}")


def is_recursive(sql: str) -> bool:
    """Whether a common table expression has its own name behind a UNION. SQLite does not need the word RECURSIVE."""
    if "union" not in sql.lower():  # only saves time
        return False
    words = read_tokens(sql)
    names: dict[int, str] = {}  # for each depth of parentheses, the last word that may name such an expression
    for at, word in enumerate(words):
        if word == "(" and words[at - 1].upper() in _BEFORE_BODY:
            if names.get(word.depth, "") in _names_behind_union(words, at):
                return True
        elif word.upper() not in (*_BEFORE_BODY, "(", ")"):
            names[word.depth] = folded_name(word)
    return False


def _names_behind_union(words: list[Token], opening: int) -> Iterator[str]:
    """The folded words from the first UNION on, within the parenthesis that has this index."""
    body = takewhile(lambda word: word.depth > words[opening].depth, islice(words, opening + 1, None))
    return map(folded_name, dropwhile(lambda word: word.upper() != "UNION", body))


def names_any(sql: str, names: Collection[str]) -> bool:
    """Whether a query has one of these folded names."""
    return bool(names) and any(folded_name(word) in names for word in tokens(sql))


def ends_at_once(sql: str) -> bool:
    """Whether a query is like SELECT 1, which checks a connection. It ends at once, and leaves nothing."""
    words = [*islice(tokens(sql), 3)]
    return len(words) == 2 and words[0] == "SELECT" and words[1].isdecimal()


def has_small_result(sql: str) -> bool:
    """Whether a query certainly has one row of a few numbers, like SELECT count(*). Such a result is never cut."""
    words = [*outside_parentheses(tokens(sql))]
    if words.count("SELECT") != 1 or not _MORE_ROWS.isdisjoint(words):
        return False
    columns = takewhile(lambda word: word != "FROM", words[words.index("SELECT") + 1 :])
    return _NUMBERS.fullmatch(" ".join(columns)) is not None
