"""Weigh the functions that can make a large value out of a short text: zeroblob, randomblob, printf and format."""

from __future__ import annotations

import re

from ...sqltext.quoting import folded_name
from ...sqltext.tokens import called_functions, tokens
from .program import Unbounded

_MAKE_BLOBS = ("zeroblob", "randomblob")
_MAKE_TEXTS = ("printf", "format")
_SEARCHES = frozenset(("instr", "replace", "like", "glob", "trim", "ltrim", "rtrim"))  # they can take quadratic time
_BYTES_PER_ROW = 100  # that take as long to make as one row to examine
_MAX_DIGITS = 12


def weight_of_row(sql: str) -> float:
    """As how many rows each row counts that this SQL examines or writes. Raises Unbounded."""
    words = list(tokens(sql))
    size = 0
    for place, word in enumerate(words):
        if words[place + 1 : place + 2] == ["("] and (name := folded_name(word)) in _MAKE_BLOBS + _MAKE_TEXTS:
            size = max(size, _bytes_made(name, words[place + 2 : place + 4]))
    weight = max(size / _BYTES_PER_ROW, 1)
    searches = weight > 1 and bool(_SEARCHES & called_functions(words) or {"LIKE", "GLOB"} & set(words))
    return weight * weight if searches else weight


def _bytes_made(function: str, following: list[str]) -> int:
    """The most bytes of one call, by the two tokens after its parenthesis."""
    argument, after = [*following, "", ""][:2]
    is_size = function in _MAKE_BLOBS and argument.isascii() and argument.isdigit()
    is_format = function in _MAKE_TEXTS and argument.startswith("'") and "*" not in argument
    if after not in (",", ")") or not (is_size or is_format):
        raise Unbounded(f"{function}() may make very large values")
    numbers = [argument] if is_size else [n for pair in re.findall(r"%[-+ #,!]*(\d*)\.?(\d*)", argument) for n in pair]
    return max((int(number.lstrip("0")[:_MAX_DIGITS] or 0) for number in numbers), default=0)
