"""Read INSERT statements, as far as is needed to join the rows of several into one.

One INSERT with many rows is faster than many with one row each. `executemany` and the batches of a script
(sql/batches.py) therefore repeat only the row, and must know where it is:

    INSERT INTO t(a, b) VALUES (?, ?) ON CONFLICT DO NOTHING
    |--------- head ---------| |row-| |------ behind ------|
"""

from itertools import pairwise, takewhile
from string import ascii_lowercase, ascii_uppercase, digits, punctuation
from typing import NamedTuple

from .placeholders import parameter_names, with_literals
from .quoting import folded_name
from .statement import Statement
from .tokens import code_spans, tokens

# Outside of text literals, each of these begins a parameter, a quoted name or a comment.
_NOT_PLAIN = ("?", ":", "@", "$", "#", '"', "`", "[", "--", "/*")
_SEPARATORS = digits + punctuation.replace("_", "")
_TO_WORDS = str.maketrans(ascii_lowercase + _SEPARATORS, ascii_uppercase + " " * len(_SEPARATORS))

# A longer row has large constants, which the size of a batch would not count.
_MAX_CHARACTERS_PER_PARAMETER = 100


class InsertHead(NamedTuple):
    """The beginning of an INSERT or REPLACE.

    columns  the folded names of the columns that it gives values to; None for all
    source   the keyword that follows them: "VALUES", "SELECT", "WITH" or "DEFAULT"
    end      the offset after that keyword
    """

    columns: list[str] | None
    source: str
    end: int


class ParameterRow(NamedTuple):
    """An INSERT of one `row` with parameters: that row in its parentheses, the SQL `before` it, and `behind` it."""

    before: str
    row: str
    behind: str

    def repeated(self, number: int) -> str:
        """The row as it follows `number` others in one statement: the second `(:a, :b, :a)` is `(?3, ?4, ?3)`."""
        names = parameter_names(self.row)
        if set(names) == {"?"}:  # question marks need no numbers
            return self.row
        first = number * len(names) + 1
        return with_literals(self.row, range(first, first + len(names)), "?{}".format)


def insert_head(statement: Statement) -> InsertHead | None:
    """Read an INSERT or REPLACE up to its rows, which are not read. Returns None for other statements."""
    # Each span is a token's offset and its text.
    if statement.verb not in ("INSERT", "REPLACE") or statement.target is None:
        return None
    code = code_spans(statement.sql, statement.target.end)
    nothing = (len(statement.sql), "")
    begin, word = next(code, nothing)
    # The table may have an alias: INSERT INTO t AS alias.
    if word.upper() == "AS":
        next(code, nothing)
        begin, word = next(code, nothing)
    columns = None
    if word == "(":
        listed = takewhile(lambda span: span[1] != ")", code)
        columns = [folded_name(name) for _, name in listed if name != ","]
        begin, word = next(code, nothing)
    if word.upper() == "DEFAULT":
        columns = []
    return InsertHead(columns, word.upper(), begin + len(word))


def parameter_row(statement: Statement) -> ParameterRow | None:
    """Split an INSERT around its only row, which must have all its parameters. Only ON CONFLICT may follow the row.

    The row may also have constants and operators, but it must neither call a function nor read a table. Returns None
    for any other statement.
    """
    sql = statement.sql
    head = insert_head(statement)
    if head is None or head.source != "VALUES" or next(tokens(sql)) == "WITH":
        return None
    end = next((begin + 1 for begin, text in code_spans(sql, head.end) if text == ")"), head.end)
    row, behind = sql[head.end : end], sql[end:]
    words, names = tokens(row), parameter_names(row)
    if next(words, "") != "(" or not {"(", "IN"}.isdisjoint(words):
        return None
    if not names or "" in names or len(row) > _MAX_CHARACTERS_PER_PARAMETER * len(names):
        return None
    if next(tokens(behind), "ON") != "ON" or parameter_names(behind):
        return None
    return ParameterRow(sql[: head.end], row, behind)


def plain_words(sql: str) -> set[str] | None:
    """The words outside of text literals, in capitals. None if the SQL has a parameter, a quoted name or a comment.

    This is for the rows of a dump, whose tokens would take longer to read than the rows take to insert. Digits separate
    words here. So no keyword is missed, but one may be found in a name such as in2.
    """
    # Every second piece is a literal. A quote inside a quoted name or a comment would break that rule. But the first
    # such name or comment begins in a piece of code, where _NOT_PLAIN finds it.
    code = " ".join(sql.split("'")[::2])
    if any(mark in code for mark in _NOT_PLAIN):
        return None
    return set(code.translate(_TO_WORDS).split())


def is_upsert(statement: Statement) -> bool:
    """Whether it is an INSERT that may update a row, with ON CONFLICT ... DO UPDATE."""
    return statement.mentions("conflict") and ("DO", "UPDATE") in pairwise(tokens(statement.sql))
