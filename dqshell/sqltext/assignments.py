"""Read what the SET clause of a statement assigns.

`undo` needs to know which columns a trigger sets to the current time, and driver/bound/ which columns an UPDATE
changes:

    UPDATE t SET hits = hits + 1, updated_at = datetime('now') WHERE id = 7

For this statement, `assignments` yields ("hits", False) and ("updated_at", True). The names are folded, which means
that their ASCII letters are in lower case.
"""

from collections.abc import Iterator, Sequence

from .quoting import folded_name
from .tokens import Token, read_tokens

_ENDS_SET = frozenset("FROM WHERE RETURNING ORDER LIMIT ON".split())
# The ways to write the current time. In place of a time, SQLite takes 'subsec' for 'now' with fractions of a second.
_NOW = frozenset("""CURRENT_TIMESTAMP CURRENT_DATE CURRENT_TIME 'NOW' "NOW" 'SUBSEC' 'SUBSECOND'""".split())
# Words in an expression that name no column. Those in double quotes are modifiers of the time functions: SQLite takes
# a name in double quotes for a text if no column has that name.
_NO_COLUMNS = frozenset('AS SELECT CASE WHEN THEN ELSE END IS NOT NULL AND OR OLD NEW "LOCALTIME" "UTC"'.split())
_TIME_FUNCTIONS = frozenset("DATE TIME DATETIME JULIANDAY UNIXEPOCH STRFTIME".split())


def assignments(sql: str) -> Iterator[tuple[str, bool]]:
    """Yield the folded name of each column that an UPDATE or an upsert sets, and whether it gets the current time."""
    parts: list[list[Token]] = []
    is_inside = False
    for token in read_tokens(sql):
        word = "" if token.depth else token.upper()
        if word == "SET" or (is_inside and word == ","):
            is_inside = True
            parts.append([])
        elif word in _ENDS_SET:
            is_inside = False
        elif is_inside:
            parts[-1].append(token)
    for part in parts:
        words = [token.upper() for token in part]
        equals = words.index("=")
        for name in part[:equals]:
            if name not in ("(", ",", ")"):
                yield folded_name(name), _is_current_time(words[equals + 1 :], folded_name(name))


def _is_current_time(words: Sequence[str], column: str) -> bool:
    """Whether an expression, in capitals, reads the clock. It may also read `column`, but no other column."""
    calls_time = not _TIME_FUNCTIONS.isdisjoint(words)
    reads_clock = False
    for place, word in enumerate(words):
        following = words[place + 1 : place + 4]
        if word in _NOW:
            reads_clock |= calls_time or word.startswith("CURRENT")
        elif following[:1] == ["("]:
            # Without a time among their arguments, time functions take the current one: date(), or strftime('%s').
            end = 2 if word == "STRFTIME" else 1
            reads_clock |= word in _TIME_FUNCTIONS and following[end : end + 1] == [")"]
        elif not (_is_no_column(word) or folded_name(word) == column or words[place - 1] == "AS"):  # a type follows AS
            return False
    return reads_clock


def _is_no_column(word: str) -> bool:
    """Whether a token is a literal, a sign, one of _NO_COLUMNS, or a format of strftime() in double quotes."""
    return word[0] in "'0123456789.,()+-*/%|<>=!;" or word in _NO_COLUMNS or word.startswith('"%')
