"""Recognize scripts that were written for another database, if possible before any of it is run, and give advice."""

from __future__ import annotations

import re
from collections.abc import Sequence

from ..sqltext.splitter import SplitStatement, UnreadableScript

_IMPORT = "Create the tables manually, export their rows ({}), and run dqshell import {}."
_ADVICE = {
    "MySQL": _IMPORT.format("mysqldump --tab=DIR", "DATABASE DIR/TABLE.txt --table TABLE -f tsv"),
    "PostgreSQL": _IMPORT.format("\\copy TABLE TO FILE", "DATABASE FILE --table TABLE -f tsv"),
    "SQL Server": _IMPORT.format("bcp TABLE out FILE -c -t,", "DATABASE FILE --table TABLE"),
}
# What the comment at the beginning of a dump says ...
_HEADERS = {
    "MySQL": r"/\*!\d{5}|/\*M!|(MySQL|MariaDB) dump|phpMyAdmin|Adminer .*(MySQL|MariaDB)|"
    r"Server Type *: (MySQL|MariaDB)|Sequel (Pro|Ace)",
    "PostgreSQL": r"PostgreSQL database (cluster )?dump",
}
# ... and what its statements contain, unless somebody has converted them.
_CODE = {
    "MySQL": r"[`\\]|\b0x[0-9a-f]|^(UN)?LOCK TABLES|^SET |\)\s*ENGINE\s*=",
    "PostgreSQL": r"^SET \w+ = |^\\restrict |\bpg_catalog\.|^COPY .* FROM stdin;",
}
_LEADING = r"\ufeff?(?:\s|--[^\n]*(?:\n|\Z)|#[^\n]*(?:\n|\Z)|/\*[^*]*\*+(?:[^*/][^*]*\*+)*/;?)*"

# Statements that tell MySQL without such a comment. SQLite would run the INSERT, with other values.
_MYSQL = (
    r"(?is)(?:UN)?LOCK\s+TABLES\b|SET\s+(?:NAMES\b|SQL_MODE\b|FOREIGN_KEY_CHECKS\b|@)|"
    r"CREATE\s+TABLE\b.*\)\s*(?:ENGINE|AUTO_INCREMENT|(?:DEFAULT\s+)?CHARSET)\s*="
)
_INSERT = r"(?i)(?:INSERT|REPLACE)\s+(?:IGNORE\s+)?INTO\s+`"
_ESCAPES = frozenset("0nrZ'\"\\")  # all that MySQL's own programs write
# Statements that only SQLite has. Its graphical tools also write names in backticks.
_SQLITE = r"(?i)PRAGMA\b|BEGIN\s+TRANSACTION\b"
# Most scripts have none of these at their beginning, and need no closer look.
_MARKS = (b"`", b"--", b"/*", b"#", b"ENGINE", b"TABLES", b"SET ", b"PRAGMA", b"TRANSACTION")

# Signs in the first lines of a script that has failed.
_SIGNS = {
    "MySQL": r"ENGINE\s*=|^SET NAMES |^(INSERT|REPLACE) INTO `",
    "PostgreSQL": r"pg_catalog\.|^COPY .* FROM stdin;|^\\restrict ",
    "SQL Server": r"^GO\s*$|\[dbo\]|^SET ANSI_NULLS",
}


_LONGEST = 1 << 16  # characters of comments at the beginning


class Origin:
    """Finds out for which database a script was written, while it is read."""

    def __init__(self) -> None:
        self._has_begun = False  # whether there was anything but comments, or very many of them
        self._size = 0
        self._product = ""  # according to the comments at the beginning
        self._is_ours = False

    def check(self, piece: bytes, items: Sequence[object]) -> None:
        """Check a piece of the script, and the items that it completes or begins, before they are run.

        Raises UnreadableScript if they are for another database, and SQLite would store other values.
        """
        may_differ = b"`" in piece and (b"\\" in piece or b"0x" in piece)
        if self._is_ours or not (may_differ or self._product or not self._has_begun):
            return
        if not self._has_begun and not self._product and not any(mark in piece for mark in _MARKS):
            self._has_begun = not piece.isspace()
            return
        text = piece.decode("utf-8", "replace")
        statements = [item for item in items if isinstance(item, SplitStatement)]
        is_first = not self._has_begun
        if is_first:
            begin = re.match(_LEADING, text).end()  # type: ignore[union-attr]  # always matches
            self._product = self._product or _found(_HEADERS, text[:begin])
            text = text[begin:]
            self._size += begin
            self._has_begun = text != "" or self._size > _LONGEST
            self._is_ours = any(re.match(_SQLITE, statement.text) for statement in statements)
        if self._is_ours:
            return
        if self._product and re.search(_CODE[self._product], text, re.MULTILINE | re.IGNORECASE):
            raise _foreign(self._product, statements[0].line if statements else 1, is_first)
        for statement in statements:
            if (is_first and re.match(_MYSQL, statement.text)) or _has_escapes(statement.text):
                raise _foreign("MySQL", statement.line, is_first)


def _has_escapes(sql: str) -> bool:
    """Whether this is an INSERT with values as only MySQL writes them."""
    if not re.match(_INSERT, sql):
        return False
    escapes = set(re.findall(r"\\(.)", sql, re.DOTALL))
    return escapes <= _ESCAPES if escapes else bool(re.search(r"[(,]\s*0x\w\w", "".join(sql.split("'")[::2])))


def _foreign(product: str, line: int, is_first: bool) -> UnreadableScript:
    what = "this script is" if is_first else "the rest of this script is"
    return UnreadableScript(f"{what} for {product}, and was not run: SQLite would misread it", line, _ADVICE[product])


def _found(signs: dict[str, str], text: str) -> str:
    """The first product whose signs are in the text, or ""."""
    return next((one for one in signs if re.search(signs[one], text, re.MULTILINE | re.IGNORECASE)), "")


def advice_for(script: str) -> str | None:
    """Advice for a failed script that begins like this; None if it may be for SQLite."""
    product = _found(_HEADERS, re.match(_LEADING, script)[0]) or _found(_SIGNS, script)  # type: ignore[index]
    return f"This is a script for {product}, which has a different SQL. {_ADVICE[product]}" if product else None
