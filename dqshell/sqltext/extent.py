"""Tell whether a statement destroys or overwrites a whole table, column or other object, rather than chosen rows.

sql/destructive.py asks for confirmation before such a statement. Only the text is examined:

    DELETE FROM t WHERE id = 7                    chosen rows
    DELETE FROM t WHERE 1 = 1                     the whole table, like a DELETE without WHERE
    DELETE FROM t WHERE key = "key"               the whole table, because both sides are the same column
    UPDATE t SET a = u.a FROM u WHERE u.id = 7    the whole table, because the condition names no column of t
    REPLACE INTO t SELECT * FROM u                the whole table, because any row may be overwritten
    ALTER TABLE t DROP COLUMN a                   a whole column
"""

from collections.abc import Sequence
from itertools import chain, islice, pairwise, takewhile

from .conditions import between_ands
from .quoting import fold, folded_name, quoted, unquoted
from .statement import Statement
from .statement_target import StatementTarget
from .tokens import may_be_name, outside_parentheses, read_tokens, tokens
from .tree import TreeNode, items, leaves, read_tree, split, written

_KEYWORDS = frozenset("AND OR NOT IS NULL TRUE IN LIKE GLOB BETWEEN COLLATE".split())
_COMPARING = frozenset("= < > ! IS NOT DISTINCT FROM IN LIKE GLOB".split())  # the tokens of operators
_TRUE_FOR_EQUALS = ("=", "= =", "< =", "> =", "IS", "IS NOT DISTINCT FROM", "IN", "LIKE", "GLOB")


def affected(statement: Statement) -> StatementTarget | None:
    """What the statement drops, empties or overwrites as a whole, or drops a column of. None for other statements."""
    target = statement.target
    if target is None:
        return None
    if statement.verb == "DROP" or dropped_column(statement) is not None:
        return target
    if not statement.changes_rows:
        return None
    if statement.verb in ("DELETE", "UPDATE"):
        is_whole = not _chooses_rows(statement)
    else:
        is_whole = _overwrites_from_query(statement, target)
    return target if is_whole else None


def dropped_column(statement: Statement) -> str | None:
    """The name after ALTER TABLE ... DROP [COLUMN]; None for other statements."""
    if statement.verb != "ALTER" or statement.target is None:
        return None
    words = [word for word in read_tokens(statement.sql[statement.target.end :]) if word != ";"]
    if [word.upper() for word in words[:-1]] in (["DROP"], ["DROP", "COLUMN"]):
        return unquoted(words[-1])
    return None


def self_comparison(statement: Statement) -> str:
    """The comparison of a column with itself by which a WHERE lets all rows pass, as it was written; or ""."""
    for part in _always_true(_condition(statement), _own_name(statement)):
        if any(_is_name(node.word) for node in leaves(part)):
            return written(part).strip()
    return ""


def _own_name(statement: Statement) -> str:
    """The name by which the statement's conditions call its table."""
    assert statement.target is not None
    match list(islice(tokens(statement.sql, statement.target.end), 2)):
        case ["AS", alias]:
            return folded_name(alias)
    return fold(statement.target.name)


def _condition(statement: Statement) -> list[TreeNode]:
    """The statement's own WHERE clause. A statement without one is read as if it had WHERE 1."""
    parts = split(read_tree(statement.sql), ("WHERE", "RETURNING", "ORDER", "LIMIT", "ON"))
    return next((part for keyword, part in parts if keyword == "WHERE"), [TreeNode("1")])


def _chooses_rows(statement: Statement) -> bool:
    """Whether a DELETE or UPDATE has a WHERE that may leave out rows of its table."""
    condition, own_name = _condition(statement), _own_name(statement)
    if _always_true(condition, own_name):
        return False
    # In UPDATE ... FROM, it is easy to forget the part of the condition that joins the tables. So a condition chooses
    # no rows if all its columns belong to other tables. A `qualifier` is the table before a column, as `u` in `u.id`.
    words = list(tokens(written(condition)))
    qualifiers = {folded_name(word) for word, following in pairwise(words) if following == "."}
    return not qualifiers or own_name in qualifiers or _has_unqualified_name(words)


def _has_unqualified_name(condition: Sequence[str]) -> bool:
    """Whether the condition has a name without a table before it, which may be a column of any table."""
    padded = ["", *condition, ""]
    return any(
        _is_name(word) and "." not in (before, after)
        for before, word, after in zip(padded, condition, padded[2:], strict=False)
    )


def _is_name(word: str) -> bool:
    return may_be_name(word) and word not in _KEYWORDS


def _overwrites_from_query(statement: Statement, table: StatementTarget) -> bool:
    """Whether an INSERT replaces or updates existing rows with all rows of another table."""
    outer = list(outside_parentheses(tokens(statement.sql, table.end)))
    overwrites = table.on_conflict == "REPLACE" or ("DO", "UPDATE") in pairwise(outer)
    if not overwrites or "SELECT" not in outer or "FROM" not in outer:
        return False
    # Before ON CONFLICT, SQLite's grammar asks for a WHERE, so people write one that is always true.
    return bool(_always_true(_condition(statement), _own_name(statement)))


def _always_true(condition: list[TreeNode], table: str) -> list[list[TreeNode]]:
    """The parts that make a condition true for all rows, except for NULLs in them; none if it may leave out others."""
    if len(condition) == 1 and condition[0].inside and not condition[0].is_subquery:
        return _always_true(condition[0].inside, table)
    if any(node.word == "CASE" for node in condition):  # the ANDs and ORs may belong to it
        return []
    if len(alternatives := split(condition, ["OR"])) > 1:
        return [part for _, alternative in alternatives for part in _always_true(alternative, table)]
    if len(demands := list(between_ands(condition))) > 1:
        found = [_always_true(demand, table) for demand in demands]
        return list(chain(*found)) if all(found) else []
    is_constant = [node.word for node in condition] in (["1"], ["TRUE"])
    return [condition] if is_constant or _has_equal_sides(condition, table) else []


def _has_equal_sides(comparison: list[TreeNode], table: str) -> bool:
    """Whether a comparison is true because it has the same expression on both sides."""
    left = list(takewhile(lambda node: node.word not in _COMPARING, comparison))
    operator = list(takewhile(_COMPARING.__contains__, (node.word for node in comparison[len(left) :])))
    right = comparison[len(left) + len(operator) :]
    if " ".join(operator) not in _TRUE_FOR_EQUALS:
        return False
    candidates = [right]
    if operator == ["IN"] and right and not right[0].is_subquery:
        candidates = items(right[0].inside)
    value = _spelling(left, table)
    if not value or "?" in value or "NULL" in value:  # each ? is another parameter
        return False
    return any(_spelling(candidate, table) == value for candidate in candidates)


def _spelling(expression: list[TreeNode], table: str) -> list[str]:
    """The tokens of an expression, with one spelling for each name, and without parentheses, COLLATE and `table.`."""
    words: list[str] = []
    for node in leaves(expression):
        if node.text == "." and words[-2:] == [".", quoted(table)]:  # with a schema
            del words[-3:]
        elif (node.text == "." and words[-1:] == [quoted(table)]) or words[-1:] == ["COLLATE"]:
            words.pop()
        elif _is_name(node.word):
            words.append(quoted(node.name))
        else:
            words.append(node.text if node.text[0] == "'" else node.word)
    return words
