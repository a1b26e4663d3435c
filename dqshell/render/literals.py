"""Write rows as SQL: quote (literals) and insert (statements).

    quote    1,'Ada',NULL
    insert   INSERT INTO people VALUES(1,'Ada',NULL);

Dumps are made of this, so SQLite must read back exactly the same values. Where a plain literal cannot ensure that, an
expression is written: a text with a NUL becomes 'a'||char(0)||'b' under the setting `lossless`, and in an INSERT, a
tiny REAL becomes a product. Other packages use `expression` and `identifier` to write a single value or name.
"""

from collections.abc import Callable
from decimal import Decimal
from math import isfinite, ulp

from ..sqltext.quoting import quoted, text_literal
from .conversions import blob_literal, real_text
from .delimited import List
from .value_text import Value, is_utf_8

_MAX_NULS = 100  # each makes an expression deeper by 2, and SQLite allows 1,000
_MIN_PLAIN_REAL = 1e-288  # SQLite 3.40 misreads many smaller numbers, however many digits they have
_TINY_REAL_FACTOR = 2.0**-512
_LINE_BREAK_MARKS = (("\n", ("\\n", "\\012")), ("\r", ("\\r", "\\015")))


class Quote(List):
    """quote: a row is a line of SQL literals."""

    keeps_nul = True
    _has_blob_literals = False
    keeps_line_breaks = True  # if False, a text with line breaks becomes an expression on one line

    def _integer(self, number: int) -> str:
        return str(number)  # without the mark that List makes for spreadsheets: SQL reads any integer

    def _real(self, number: float) -> str:
        return _real_literal(number)

    def _text(self, text: str) -> str:
        if self._is_lossless and ("\0" in text or not (text.isascii() or is_utf_8(text))):
            return _exact_text(text, self._text_literal)
        return self._text_literal(text)

    def _text_literal(self, text: str) -> str:
        if self.keeps_line_breaks or ("\n" not in text and "\r" not in text):
            return text_literal(text)
        return _text_on_one_line(text)

    def _blob(self, blob: bytes) -> str:
        return blob_literal(blob)

    def _null(self) -> str:
        return "NULL"


class Insert(Quote):
    """insert: an INSERT statement for each row. With headers, it names the columns."""

    keeps_line_breaks = False
    verb = "INSERT"  # or REPLACE

    def _prepare(self) -> None:
        columns = ""
        if self._settings.headers:
            columns = f"({','.join(map(identifier, self._names))})"
        start = f"{self.verb} INTO {identifier(self._settings.table)}{columns} VALUES("
        self._lay_out_row(start, [","] * (len(self._names) - 1), ");\n")

    def _head(self) -> str:
        return ""

    def _real(self, number: float) -> str:
        return _real_expression(number)


def expression(value: Value) -> str:
    """A value as an SQL expression on one line, which reads back exactly."""
    if isinstance(value, str):
        return _exact_text(value, _text_on_one_line)
    if isinstance(value, bytes):
        return blob_literal(value)
    if isinstance(value, float):
        return _real_expression(value)
    return "NULL" if value is None else str(value)


def _real_literal(x: float) -> str:
    """A REAL with the digits that SQLite needs to read it back.

    Older versions of SQLite round twice. If the shortest digits lie nearly halfway between two doubles, as 33.324268
    does, they may read the wrong one. Such a number gets 17 digits, which are never near that middle. A number below
    1e12 with at most three decimal places is never near it either, so it needs no test.
    """
    text = real_text(x)
    if ("." in text[-4:] and -1e12 < x < 1e12) or not isfinite(x):
        return text
    # The middle between x and the next double is 0.5 ulp away, where an ulp is the distance between those doubles. The
    # digits are kept if they are clearly nearer to x than that middle is.
    is_near = abs(float(Decimal(text) - Decimal(x))) <= 0.485 * ulp(x)
    if is_near:
        return text
    if "e" in text:
        return format(x, ".16e")
    return format(x, "#.17g")


def _real_expression(x: float) -> str:
    """A REAL as a literal, or a tiny one as a product with a power of two, which needs no rounding."""
    if 0 < abs(x) < _MIN_PLAIN_REAL:
        return f"{_real_literal(x / _TINY_REAL_FACTOR)}*{_real_literal(_TINY_REAL_FACTOR)}"
    return _real_literal(x)


def _exact_text(text: str, literal: Callable[[str], str]) -> str:
    """A text as an expression, because no literal can contain a NUL, and a script must be UTF-8."""
    if not is_utf_8(text) or text.count("\0") > _MAX_NULS:
        return f"CAST({blob_literal(text.encode('utf-8', 'surrogateescape'))} AS TEXT)"
    return "||char(0)||".join(map(literal, text.split("\0")))


def _text_on_one_line(text: str) -> str:
    """A text as an expression without line breaks: `replace('a\\nb','\\n',char(10))`."""
    # Choose the placeholders, which must not occur in the text, before inserting any of them.
    marks = [(char, _unused_mark(text, *usual)) for char, usual in _LINE_BREAK_MARKS if char in text]
    literal = text_literal(text)
    for char, mark in reversed(marks):
        literal = f"replace({literal.replace(char, mark)},'{mark}',char({ord(char)}))"
    return literal


def _unused_mark(text: str, usual: str, octal: str) -> str:
    """A placeholder for a line break that does not occur in the text. The candidates are those that sqlite3 tries."""
    if usual not in text:
        return usual
    if octal not in text:
        return octal
    number = 0
    while f"({usual}{number})" in text:
        number += 1
    return f"({usual}{number})"


def identifier(name: str) -> str:
    """A name, in double quotes if SQL requires them."""
    plain = name.isascii() and name.isidentifier() and name.upper() not in _KEYWORDS
    return name if plain else quoted(name)


# SQLite's keywords (https://sqlite.org/lang_keywords.html), the most frequent first.
KEYWORDS = """
    SELECT FROM WHERE AND OR NOT NULL IS IN AS ON ORDER BY GROUP HAVING LIMIT OFFSET DISTINCT JOIN LEFT INNER INSERT
    INTO VALUES UPDATE SET DELETE CREATE TABLE INDEX VIEW TRIGGER DROP ALTER LIKE BETWEEN EXISTS CASE WHEN THEN ELSE
    END BEGIN COMMIT ROLLBACK ASC DESC UNION ALL WITH RECURSIVE PRIMARY KEY UNIQUE DEFAULT CHECK REFERENCES FOREIGN CAST
    IF RETURNING EXPLAIN QUERY PLAN PRAGMA ANALYZE VACUUM REINDEX REPLACE USING CROSS OUTER NATURAL FULL RIGHT
    SAVEPOINT RELEASE TRANSACTION IMMEDIATE EXCLUSIVE DEFERRED ADD COLUMN RENAME TO CONSTRAINT COLLATE GLOB REGEXP MATCH
    EXCEPT INTERSECT OVER PARTITION WINDOW FILTER ROWS RANGE GROUPS PRECEDING FOLLOWING UNBOUNDED CURRENT ROW ISNULL
    NOTNULL NULLS FIRST LAST CONFLICT DO NOTHING ABORT FAIL IGNORE AUTOINCREMENT GENERATED ALWAYS WITHOUT
    TEMP TEMPORARY VIRTUAL AFTER BEFORE INSTEAD OF FOR EACH RAISE CASCADE RESTRICT ACTION NO DEFERRABLE INITIALLY
    MATERIALIZED INDEXED ATTACH DETACH DATABASE ESCAPE CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP EXCLUDE OTHERS TIES
""".split()
_KEYWORDS = frozenset(KEYWORDS)
