"""Recognize statements that differ only in their values, without reading their tokens.

A script may have 100,000 statements like `UPDATE t SET a = 'x' WHERE id = 7`. All have the form
`UPDATE t SET a = ? WHERE id = ?`, so what is found out about the tokens of one holds for the others, too.
sql/batches.py relies on that when it combines the statements of a script into one request.
"""

import re

from .patterns import CLOSED_STRING, COMMENT, QUOTED_NAME

_VALUE = rf"{CLOSED_STRING}|\bNULL\b|\b[0-9][\w.]*"
_replace_values = re.compile(_VALUE).sub
_find_quote_or_comment = re.compile(r"""["`\[]|--|/\*""").search
_replace_values_and_keep_names = re.compile(rf"({QUOTED_NAME}|{COMMENT})|{_VALUE}").sub


def form_of(sql: str) -> str:
    """The statement with a question mark in place of each text, number and NULL.

    SQLite also takes a name in single quotes, so a question mark may stand for a table.
    """
    if _find_quote_or_comment(sql) is None:
        return _replace_values("?", sql)
    return _replace_values_and_keep_names(lambda found: found[1] or "?", sql)
