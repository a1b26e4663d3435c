"""Recognize a value that lacks its quotes, if SQLite takes a part of it for a parameter.

In `WHERE address = 10.0.0.1:8443`, the `:8443` is a parameter. So is the `@example` in `ada@example.com`. Nobody means
that, so the advice must be to add quotes, and not to give the parameter a value.
"""

from __future__ import annotations

import re
from itertools import pairwise

from ..sqltext.tokens import Token, read_tokens

# A real parameter may follow these without a blank, as in LIMIT:rows.
_BEFORE_AN_EXPRESSION = frozenset(
    """ALL AND BETWEEN BY CASE DISTINCT ELSE ESCAPE FROM GLOB HAVING IS LIKE LIMIT MATCH NOT OFFSET ON OR REGEXP
    RETURNING SELECT THEN WHEN WHERE""".split()
)
_DATE_BEFORE_A_TIME = r"\d{4}-\d\d-\d\d $"
_AROUND_A_VALUE = frozenset("(),;=<>!|")


def unquoted_value(sql: str, parameter: str) -> str:
    """The text around this parameter, if it directly follows a name or a number; otherwise ""."""
    words = read_tokens(sql)
    for place, (before, word) in enumerate(pairwise(words), 1):
        ends_a_word = before[-1].isalnum() or before[-1] == "]"  # as in [::1]:8443
        if word == parameter and ends_a_word and not word.is_apart and before.upper() not in _BEFORE_AN_EXPRESSION:
            first = last = place
            while first > 0 and _are_joined(words[first - 1], words[first]):
                first -= 1
            while last + 1 < len(words) and _are_joined(words[last], words[last + 1]):
                last += 1
            date = re.search(_DATE_BEFORE_A_TIME, sql[: words[first].begin])
            return sql[date.start() if date else words[first].begin : words[last].end]
    return ""


def _are_joined(left: Token, right: Token) -> bool:
    return not right.is_apart and _AROUND_A_VALUE.isdisjoint((left, right))
