"""Tell whether a statement destroys or overwrites a whole table, column or other object, rather than chosen rows.

sql/destructive.py asks for confirmation before such a statement. Only the text is examined:

    DELETE FROM t WHERE id = 7                    chosen rows
    DELETE FROM t WHERE 1 = 1                     the whole table, like a DELETE without WHERE
    UPDATE t SET a = u.a FROM u WHERE u.id = 7    the whole table, because the condition names no column of t
    REPLACE INTO t SELECT * FROM u                the whole table, because any row may be overwritten
    ALTER TABLE t DROP COLUMN a                   a whole column
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise, takewhile

from .quoting import fold, folded_name, unquoted
from .statement import Statement
from .target import StatementTarget
from .tokens import outside_parentheses, read_tokens, tokens

_ALWAYS_TRUE = (["1"], ["TRUE"], ["1", "=", "1"])
_ENDS_CONDITION = ("RETURNING", "ORDER", "LIMIT")
_OPERATORS = frozenset("AND OR NOT IS NULL IN LIKE GLOB BETWEEN".split())


def affected(statement: Statement) -> StatementTarget | None:
    """What the statement drops, empties or overwrites as a whole, or drops a column of. None for other statements."""
    target = statement.target
    if target is None:
        return None
    if statement.verb == "DROP" or dropped_column(statement) is not None:
        return target
    if not statement.changes_rows:
        return None
    words = list(tokens(statement.sql, target.end))
    if statement.verb in ("DELETE", "UPDATE"):
        is_whole = not _chooses_rows(words, target)
    else:
        is_whole = _overwrites_from_query(words, target)
    return target if is_whole else None


def dropped_column(statement: Statement) -> str | None:
    """The name after ALTER TABLE ... DROP [COLUMN]; None for other statements."""
    if statement.verb != "ALTER" or statement.target is None:
        return None
    words = [word for word in read_tokens(statement.sql[statement.target.end :]) if word != ";"]
    if [word.upper() for word in words[:-1]] in (["DROP"], ["DROP", "COLUMN"]):
        return unquoted(words[-1])
    return None


def _chooses_rows(words: Sequence[str], table: StatementTarget) -> bool:
    """Whether a DELETE or UPDATE has a WHERE that may leave out rows of its table. `words` follow the table's name."""
    condition = _condition(words)
    if condition is None or condition in _ALWAYS_TRUE:
        return False
    # In UPDATE ... FROM, it is easy to forget the part of the condition that joins the tables. So a condition chooses
    # no rows if all its columns belong to other tables. A `qualifier` is the table before a column, as `u` in `u.id`.
    own_name = folded_name(words[1]) if words[0] == "AS" else fold(table.name)
    qualifiers = {folded_name(word) for word, following in pairwise(condition) if following == "."}
    return not qualifiers or own_name in qualifiers or _has_unqualified_name(condition)


def _condition(words: Sequence[str]) -> list[str] | None:
    """The words of the statement's own WHERE clause; None if it has none."""
    depth = 0
    for place, word in enumerate(words):
        if word == "(":
            depth += 1
        elif word == ")":
            depth -= 1
        elif word == "WHERE" and depth == 0:
            return list(takewhile(lambda word: word not in _ENDS_CONDITION, words[place + 1 :]))
    return None


def _has_unqualified_name(condition: Sequence[str]) -> bool:
    """Whether the condition has a name without a table before it, which may be a column of any table."""
    padded = ["", *condition, ""]
    for before, word, after in zip(padded, condition, padded[2:], strict=False):
        is_name = word[0].isalpha() or word[0] in '_"`[' or not word[0].isascii()
        if is_name and word not in _OPERATORS and "." not in (before, after):
            return True
    return False


def _overwrites_from_query(words: Sequence[str], table: StatementTarget) -> bool:
    """Whether an INSERT replaces or updates existing rows with all rows of another table."""
    outer = list(outside_parentheses(iter(words)))
    overwrites = table.on_conflict == "REPLACE" or ("DO", "UPDATE") in pairwise(outer)
    if not overwrites or "SELECT" not in outer or "FROM" not in outer:
        return False
    condition = _condition(words)
    if condition is None:
        return True
    # Before ON CONFLICT, SQLite's grammar asks for a WHERE, so people write one that is always true.
    return list(takewhile(lambda word: word != "ON", condition)) in _ALWAYS_TRUE
