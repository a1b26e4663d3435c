"""Find the parameters of a statement.

The protocol sends values only by position, so a client must number the parameters exactly as SQLite does. The sign of a
parameter is its first character: one of ? : @ $ #. Signs in strings, quoted names and comments do not count.

    SELECT :a, ?, ?4, :a, ':b'
    parameter_names    [":a", "?", "", "?4"]
    numbered_names     [":a", "?2", "", "?4"]
"""

import re
from collections.abc import Callable, Iterator, Sequence
from functools import lru_cache

from .patterns import NO_CODE

_SIGNS = "?:@$#"
_MAY_CONTAIN_A_QUOTE = ('"', "`", "[", "--", "/*")
_MAX_PARAMETER_NUMBER = 32766  # SQLite's limit, which Debian raises to 250,000
_MAX_CACHED_CHARACTERS = 1 << 12  # characters of SQL; longer texts are rarely run twice
_NAME = r"[^\x00-\#%-/:-@\[-^`{-\x7f]"  # a character of a name, as in tokens.py
# A parameter, or anything that could contain one. As in Tcl, a name may contain :: and end with (...) (src/tokenize.c).
# Only a real parameter is captured. The last line of _PARAMETER matches two errors that the server reports: a name with
# an unclosed parenthesis, and a series of colons. They are skipped as a whole, because scanning them again is too slow.
_SIGNED = rf"(?:[:@]|\#(?![0-9])|(?<!{_NAME})\$) (?:::)*{_NAME}(?:{_NAME}|::)*"
_PARAMETER = rf"""(?xs)
        {NO_CODE}
      | (\?[0-9]* | {_SIGNED}(?:\([^\s)]*\)|(?!\(|::|{_NAME})))
      | {_SIGNED}\([^\s)]* | ::+"""


def parameter_names(sql: str) -> Sequence[str]:
    """List the parameters of a statement in the order of their numbers, with their signs.

    One without a name is "?", and a number that is not used is "".
    """
    if not ("?" in sql or ":" in sql or "@" in sql or "$" in sql or "#" in sql):
        return ()
    return _cached_names(sql) if len(sql) < _MAX_CACHED_CHARACTERS else _names(sql)


def numbered_names(sql: str) -> list[str]:
    """The parameters of a statement, with numbers for those without a name."""
    return [f"?{number}" if name == "?" else name for number, name in enumerate(parameter_names(sql), 1)]


def _may_have_parameters(sql: str) -> bool:
    """Whether one of the _SIGNS stands outside of quotes and comments. This saves time: most are inside of values."""
    code = "".join(sql.split("'")[::2])  # without text literals, if nothing else can contain a quote
    if any(mark in code for mark in _MAY_CONTAIN_A_QUOTE):
        code = re.sub(NO_CODE, "", sql)
    return any(sign in code for sign in _SIGNS)


def parameters(sql: str) -> Iterator[tuple[re.Match[str], int]]:
    """Find each place of a parameter, with its number.

    As in SQLite, "?" and a new name get the number after the highest so far, and "?7" has its own.
    """
    known: dict[str, int] = {}
    highest = 0
    for match in re.compile(_PARAMETER).finditer(sql):
        name = match[1]
        if name is None:
            continue
        if name == "?":
            number = highest + 1
        elif name[0] != "?":
            number = known.setdefault(name, highest + 1)
        else:
            digits = name[1:].lstrip("0")
            number = int(digits[:6] or 0)  # six digits are too many already, and `int` refuses thousands
            if not 0 < number <= _MAX_PARAMETER_NUMBER:
                continue  # an error that the server reports
        highest = max(highest, number)
        yield match, number


def with_literals[T](sql: str, values: Sequence[T], literal: Callable[[T | None], str]) -> str:
    """The statement without parameters, so that any part of it can be sent alone.

    `literal` writes the value of each. It gets None for a value that is missing.
    """
    parts = []
    end = 0
    for match, number in parameters(sql) if parameter_names(sql) else ():
        value = values[number - 1] if number <= len(values) else None
        parts += [sql[end : match.start()], literal(value)]
        end = match.end()
    return " ".join([*parts, sql[end:]])


def with_numbers(sql: str) -> str:
    """The statement with ?N in place of each named parameter. Python's sqlite3 takes values by position only then."""
    if all(name[:1] in "?" for name in parameter_names(sql)):
        return sql
    for match, number in reversed(list(parameters(sql))):
        sql = f"{sql[: match.start()]}?{number}{sql[match.end() :]}"
    return sql


def _names(sql: str) -> Sequence[str]:
    if not _may_have_parameters(sql):
        return ()
    names: list[str] = []
    for match, number in parameters(sql):
        names += [""] * (number - len(names))
        if names[number - 1] in ("", "?"):
            names[number - 1] = match[1]
    return names


_cached_names = lru_cache(maxsize=64)(_names)
