"""Tell from the declared type of a column how an import treats its fields.

A field such as 007 is a text for one column and a number for another. SQLite decides that by words in the declared type
(sqlite.org/datatype3.html). An import follows these rules, and an export uses them to predict what an import would do.
`kind` is always the declared type, in capitals:

    kind            is_for_texts   is_for_numbers   converts_nothing   takes_blobs
    VARCHAR(20)     yes
    DECIMAL(8,2)                   yes
    BLOB                                            yes                yes
    (no type)                                       yes                only from JSON
"""

import re

STRICT_ANY = "STRICT ANY"
"""Our name for ANY in a STRICT table, where it converts nothing. In other tables, ANY is a type for numbers."""

# The types of SQLite, MySQL, PostgreSQL, SQL Server and Oracle.
_FOR_BLOBS = re.compile(r"(LONG *)?(\w*BLOB|(VAR)?BINARY|BYTEA|BYTES|IMAGE|RAW)\b")
_NUMBERS = re.compile(r"\b(U?(TINY|SMALL|MEDIUM|BIG)?INT(EGER)?|REAL|FLOAT|DOUBLE|DECIMAL|NUMERIC|NUMBER)\d*\b(?!\[)")


def is_for_texts(kind: str) -> bool:
    """Whether SQLite stores numbers as texts in such a column."""
    return "INT" not in kind and any(word in kind for word in ("CHAR", "CLOB", "TEXT"))


def is_for_numbers(kind: str) -> bool:
    """Whether an import reads texts as numbers for such a column."""
    return "INT" in kind or not (kind in ("", STRICT_ANY) or "BLOB" in kind or is_for_texts(kind))


def is_for_floats(kind: str) -> bool:
    """Whether SQLite stores integers as floats in such a column."""
    return "INT" not in kind and is_for_numbers(kind) and any(word in kind for word in ("REAL", "FLOA", "DOUB"))


def names_a_number(kind: str) -> bool:
    """Whether such a column is meant for numbers alone. UUID, JSON and POINT are not, although SQLite converts."""
    return is_for_numbers(kind) and _NUMBERS.search(kind) is not None


def converts_nothing(kind: str) -> bool:
    """Whether such a column can have 1, 1.0 and '1' as three values."""
    return not (is_for_texts(kind) or is_for_numbers(kind))


def takes_blobs(kind: str, is_json: bool) -> bool:
    r"""Whether an import reads `\x` and hex digits as a blob for such a column."""
    return _FOR_BLOBS.match(kind) is not None or (kind == "" and is_json)
