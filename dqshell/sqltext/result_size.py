"""Tell from the text of a query whether its result is certainly small, or may have no end."""

from __future__ import annotations

import re
from itertools import islice, takewhile

from .tokens import outside_parentheses, tokens

_MORE_ROWS = frozenset(("GROUP", "UNION", "VALUES"))
# These match tokens with one blank between them, and without what is in parentheses.
_NUMBER = r"(AVG|COUNT|SUM|TOTAL) \( \)( AS \w{1,100})?"
_NUMBERS = re.compile(rf"{_NUMBER}( , {_NUMBER}){{,9}}")


def may_be_recursive(sql: str) -> bool:
    return "with" in sql.lower() and "WITH" in tokens(sql)  # the first test only saves time


def is_constant(sql: str) -> bool:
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
