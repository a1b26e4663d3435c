"""Keep a result with many columns from crashing the server. A Connection does that before each query.

All releases clear the header of a row before they make room for it (dqlite src/tuple.c, tuple_encoder__init). The
buffer for a connection's answers begins with one page of memory, and a row may start in its last 8 bytes. Those hold
the header for 16 columns. A longer header overruns the heap.

The buffer never shrinks, and no row starts after its first page. So one answer that is larger than a page makes a
connection safe; this is called "making room". We provoke a syntax error that quotes a long text, because an error
message comes in one piece, and reads no data.

A server does not tell the size of its memory pages, and making room for the largest size costs several round trips. So
that is done only for a result that is known to be wide. Most queries with `*` are narrow, and get room for the size of
this machine's pages.
"""

import os
from collections.abc import Iterator
from itertools import dropwhile, pairwise

lazy from ...sqltext.tokens import outside_parentheses, tokens

MAX_SAFE_COLUMNS = 16
LARGEST_PAGE_BYTES = 1 << 16  # on ppc64el, and on some arm64 machines
_LOCAL_PAGE_BYTES = os.sysconf("SC_PAGE_SIZE")

BEFORE_STAR = frozenset(("SELECT", "DISTINCT", "ALL", "RETURNING", ",", "."))
"""The tokens after which `*` stands for columns."""


def long_syntax_error(size: int) -> str:
    """A query whose error message has more than so many bytes, because the server quotes the text."""
    return f"SELECT (1 '{'dqshell makes room for wide rows':{size}}')"


def room_for(sql: str, present: int = 0) -> int:
    """The size in bytes that the server's buffer needs for this query. It is at least the `present` size.

    A query that lists more than MAX_SAFE_COLUMNS columns needs room for the largest page, and one with `*` gets room
    for a page of this machine. Any other query needs nothing.
    """
    # A quick look for stars and commas spares most queries the splitting into tokens. count(*) is only one column.
    has_new_star = present < _LOCAL_PAGE_BYTES and "*" in sql.replace("(*)", "")
    if present >= LARGEST_PAGE_BYTES or not (has_new_star or sql.count(",") >= MAX_SAFE_COLUMNS):
        return present
    words = _result_list(sql)
    if words.count(",") >= MAX_SAFE_COLUMNS:
        return LARGEST_PAGE_BYTES
    if any(word == "*" and before in BEFORE_STAR for before, word in pairwise(words)):
        return max(present, _LOCAL_PAGE_BYTES)
    return present


def _result_list(sql: str) -> list[str]:
    """The tokens that list the columns of the result, and perhaps more, without what is in their parentheses."""
    keywords: tuple[str, ...] = ("SELECT", "VALUES")
    if "returning" in sql.lower() and "RETURNING" in tokens(sql):
        keywords = ("RETURNING",)
    unread = iter(tokens(sql))
    words: list[str] = []
    for word in dropwhile(lambda word: word not in keywords, outside_parentheses(unread)):
        if word == "VALUES" and not words:
            return _first_row(unread)
        if word == "FROM" and words[-1] != "DISTINCT":  # IS DISTINCT FROM
            break
        words.append(word)
    return words


def _first_row(after_values: Iterator[str]) -> list[str]:
    """The tokens of the first row behind VALUES, without what is in nested parentheses."""
    words = []
    depth = 0
    for word in after_values:
        depth += (word == "(") - (word == ")")
        if depth == 0:
            break
        if depth == 1:
            words.append(word)
    return words
