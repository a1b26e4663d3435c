"""Bound the cost of functions that can make a large value out of short ones, such as zeroblob and group_concat.

Before a statement is retried, work.py bounds its work by the number of rows that it examines. But one row can take as
long as thousands, if a huge value is built for it. So each row gets a weight, which is read from the SQL:

    SELECT a FROM t                  1
    SELECT zeroblob(50000) FROM t    500, because 100 bytes count as one row
    SELECT zeroblob(a) FROM t        Unbounded, because the text does not tell the size

The weight is squared if the statement also searches in values, as LIKE and instr() do.
"""

import re

from ...sqltext.quoting import folded_name
from ...sqltext.tokens import called_functions, tokens
from .program import Unbounded

_MAKE_BLOBS = ("zeroblob", "randomblob")
_MAKE_TEXTS = ("printf", "format")
_SEARCHES = frozenset(("instr", "replace", "like", "glob", "trim", "ltrim", "rtrim"))  # they can take quadratic time
_COLLECT_VALUES = frozenset(
    "group_concat string_agg json_group_array json_group_object jsonb_group_array jsonb_group_object".split()
)
_VALUES_PER_ROW = 100  # copying this many values takes as long as examining one row
_BYTES_PER_ROW = 100  # making this many bytes takes as long as examining one row
_MAX_DIGITS = 12  # a longer size is cut to this many digits, which is still far above the limit


def weight_of_row(sql: str, rows: float = 1) -> float:
    """How many ordinary rows one row of this SQL counts as. `rows`: how many it examines. Raises Unbounded."""
    words = list(tokens(sql))
    called = called_functions(words)
    size = 0
    for place, word in enumerate(words):
        name = folded_name(word)
        if name in _MAKE_BLOBS + _MAKE_TEXTS and name in called and words[place + 1 : place + 2] == ["("]:
            size = max(size, _bytes_made(name, words[place + 2 : place + 4]))
    weight = max(size / _BYTES_PER_ROW, 1)
    if _SEARCHES & called or "LIKE" in words or "GLOB" in words:
        weight *= weight
    if _COLLECT_VALUES & called and "OVER" in words:  # each row may get the values of all others
        weight += rows / _VALUES_PER_ROW
    return weight


def _bytes_made(function: str, following: list[str]) -> int:
    """The size that one call asks for, read from the two tokens `following` its opening parenthesis.

    The first argument must be a literal: a size, as in zeroblob(500), or a format, as in printf('%500d', a). Of a
    format, the largest width or precision counts. Raises Unbounded for anything else, also for a width given as `*`.
    """
    argument, after = [*following, "", ""][:2]
    is_size = function in _MAKE_BLOBS and argument.isascii() and argument.isdigit()
    is_format = function in _MAKE_TEXTS and argument.startswith("'") and not re.search(r"%[-+ #,!.0-9]*\*", argument)
    if after not in (",", ")") or not (is_size or is_format):
        raise Unbounded(f"{function}() may make very large values")
    numbers = [argument] if is_size else [n for pair in re.findall(r"%[-+ #,!]*(\d*)\.?(\d*)", argument) for n in pair]
    return max((int(number.lstrip("0")[:_MAX_DIGITS] or 0) for number in numbers), default=0)
