"""Tell from the text of a query whether its result is certainly small, or may have no end.

A server sends a large result in several frames. If the connection closes in between, the result is cut, and on some
releases the query stays open on the node. driver/node/cut_results.py prevents that by reading the rest first. It uses
these checks to judge the risk of a query:

    SELECT 1                    is_constant: it ends at once
    SELECT count(*) FROM t      has_small_result: it may take long, but its result fits into one frame
    WITH ... SELECT ...         may_be_recursive: it may never end
"""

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
