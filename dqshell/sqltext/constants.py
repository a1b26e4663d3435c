"""Tell from the text of an expression what its value depends on.

A resumed script runs `.parameter set NAME EXPRESSION` again, and must know whether it gets the same value:

    constant       2 * 21         date('2024-05-01', '+1 day')
    not constant   random()       date('now')        (SELECT max(id) FROM t)

That command also takes plain text in place of an expression, so the input here need not be valid SQL.
"""

import re

from .counter_calls import COUNTERS
from .statement_target import tables_read
from .tokens import called_functions, tokens

_CHANGING_FUNCTIONS = frozenset(("random", "randomblob", "sqlite_version", "sqlite_source_id", *COUNTERS))
_TIME_FUNCTIONS = frozenset(("date", "datetime", "julianday", "strftime", "time", "timediff", "unixepoch"))
_TIME_KEYWORDS = frozenset(("CURRENT_DATE", "CURRENT_TIME", "CURRENT_TIMESTAMP"))
_FIXED_TIME = re.compile(r"'\d{4}-\d\d-\d\d.*|'\d\d:\d\d.*|\d+(\.\d+)?")


def is_constant(expression: str) -> bool:
    """Whether an expression has the same value at any time and on any connection, given the same parameters.

    A text that is not SQL counts as constant, unless it looks like a query.
    """
    words = list(tokens(expression))
    functions = called_functions(words)
    if _reads_table(words) or functions & _CHANGING_FUNCTIONS or _TIME_KEYWORDS.intersection(words):
        return False
    if functions & _TIME_FUNCTIONS:  # without a time among their arguments, they take the present one
        return all(_has_fixed_time(words, place) for place, word in enumerate(words) if word.lower() in _TIME_FUNCTIONS)
    return True


def is_subquery(expression: str) -> bool:
    """Whether an expression has a SELECT in parentheses. Plain text is unlikely to have that by chance."""
    words = list(tokens(expression))
    return any(words[place : place + 2] == ["(", "SELECT"] for place in range(len(words)))


def _reads_table(words: list[str]) -> bool:
    """Whether the tokens name a table after FROM, JOIN or IN. Mere words without a SELECT count as plain text."""
    if not any(tables_read(words)):
        return False
    is_prose = all(word.isalpha() for word in words)  # such as: made in Italy
    return "SELECT" in words or not is_prose


def _has_fixed_time(words: list[str], place: int) -> bool:
    """Whether the function at this place gets its time from a literal."""
    function = words[place]
    if function == "TIMEDIFF":
        return False
    # The time is the first argument, as in date(TIME), or the second one, as in strftime(FORMAT, TIME).
    time = place + (4 if function == "STRFTIME" else 2)
    return any(_FIXED_TIME.fullmatch(word) for word in words[time : time + 1])
