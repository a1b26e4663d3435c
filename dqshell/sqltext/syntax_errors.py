"""Find the place of a syntax error, of which dqlite sends only the token: `near "FROM": syntax error`.

A token may occur many times. SQLite's parser reads from left to right, and stops at the first token that cannot
follow. So this machine's SQLite parses beginnings of the statement, each of which ends with that token. The shortest
one that gives the same error ends at the place of the error. output/caret.py then points at it:

    SELECT a FROM t WHERE b IN (SELECT FROM u)
                                       ^
"""

import re
import sqlite3
from bisect import bisect_left
from collections.abc import Iterator
from contextlib import closing

from .tokens import has_open_comment, spans

_COMPLAINT = r'(?s)near "(.+)": syntax error|unrecognized token: "(.+)"|incomplete input'
_MAX_SEARCHED_CHARACTERS = 500_000  # the search in a longer statement would delay the message

# No statement can contain this character. With it at the end, SQLite parses a text, but never gets to run it.
_STOP = "\x01"
_REACHED_STOP = f'unrecognized token: "{_STOP}"'

# Tokens of SQLite that `spans` takes apart.
_COMPOUND = re.compile(r"->>?|<[=><]|>[=>]|[=!]=|\|\||[xX]'[^']*'?|[\d.]+[eE][-+]\d\w*")

# Whether one of these tokens is allowed depends on the next token, or on the version of SQLite, which may differ
# between the server and this machine. So the search cannot choose among several occurrences.
_AMBIGUOUS = frozenset("> DISTINCT FILTER MATERIALIZED ORDER OVER RETURNING WINDOW".split())


def error_offset(sql: str, reason: str) -> int | None:
    """The place in the statement that a server's complaint is about; None unless that is certain."""
    complaint = re.fullmatch(_COMPLAINT, reason)
    # A comment that is still open would swallow _STOP.
    if complaint is None or len(sql) > _MAX_SEARCHED_CHARACTERS or has_open_comment(sql):
        return None
    token = complaint[1] or complaint[2]
    ours = _complaint_about(sql)  # the error of this machine's SQLite; `reason` is that of the server
    if token is None:  # the statement ends too early
        ends = [begin + len(text) for begin, text in _tokens(sql)]
        return ends[-1] if ends and ours == _REACHED_STOP else None

    places = [begin for begin, text in _tokens(sql) if text == token]
    # The parser gives up early on a trigger or an ALTER TABLE, because the empty database lacks their table.
    gave_up = ours.startswith("no such table")
    if len(places) == 1 and (ours == reason or gave_up):
        return places[0]
    if ours != reason or token.upper() in _AMBIGUOUS:
        return None
    # Find the first occurrence of the token after which the statement, cut off there, already has the same error.
    first = bisect_left(places, True, key=lambda begin: _complaint_about(sql[: begin + len(token)]) == reason)
    return places[first] if first < len(places) else None


def _tokens(sql: str) -> Iterator[tuple[int, str]]:
    """The tokens as SQLite's messages quote them, each with its place."""
    end = 0
    for begin, text, is_comment in spans(sql):
        if begin >= end and not is_comment:
            compound = _COMPOUND.match(sql, begin)
            token = compound[0] if compound else text
            end = begin + len(token)
            yield begin, token


def _complaint_about(sql: str) -> str:
    """What this machine's SQLite says when it parses this beginning of a statement."""
    with closing(sqlite3.connect(":memory:")) as database:
        # Some PRAGMAs take effect while they are parsed.
        database.set_authorizer(_ignore_pragmas)
        try:
            database.execute(f"{sql}\n{_STOP}")
        except (sqlite3.Error, ValueError) as error:  # ValueError: a NUL, or invalid UTF-8
            return str(error)
    return ""


def _ignore_pragmas(action: int, *_: str | None) -> int:
    return sqlite3.SQLITE_IGNORE if action == sqlite3.SQLITE_PRAGMA else sqlite3.SQLITE_OK
