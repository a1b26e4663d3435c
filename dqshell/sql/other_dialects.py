r"""Recognize scripts that were written for another database, if possible before any of it is run.

SQLite accepts parts of a dump of MySQL, but stores other values. Here, MySQL means a line break, and SQLite would store
a backslash and an n:

    INSERT INTO `notes` VALUES ('first\nsecond');

So script.py shows each piece of a file to a `DialectDetector`, which refuses the script if its first comments, its
first statements or its escapes are those of another database. The error says how to export the rows there, and import
them here.
"""

import re
from collections.abc import Sequence

from ..shell_command import shell_command
from ..sqltext.patterns import NO_CODE
from ..sqltext.splitter import SplitStatement, UnreadableScript

# How each database exports a table, and the arguments with which we import that.
_ADVICE = {
    "MySQL": ("mysqldump --tab=DIR", "DATABASE DIR/TABLE.txt --table TABLE -f tsv"),
    "PostgreSQL": ("\\copy TABLE TO FILE", "DATABASE FILE --table TABLE -f tsv"),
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

# Statements that identify MySQL even without such a comment. SQLite would run the INSERT, but with other values.
_MYSQL = (
    r"(?is)(?:UN)?LOCK\s+TABLES\b|SET\s+(?:NAMES\b|SQL_MODE\b|FOREIGN_KEY_CHECKS\b|@)|"
    r"CREATE\s+TABLE\b.*\)\s*(?:ENGINE|AUTO_INCREMENT|(?:DEFAULT\s+)?CHARSET)\s*="
)
_INSERT = r"(?i)(?:INSERT|REPLACE)\s+(?:IGNORE\s+)?INTO\s+`"
_ESCAPES = frozenset("0nrZ'\"\\")  # all that MySQL's own programs write
# Statements that only SQLite has. Its graphical tools also write names in backticks.
_SQLITE = r"(?i)PRAGMA\b|BEGIN\s+TRANSACTION\b"
# Most scripts have none of these at their beginning, and need no further check.
_WORTH_A_CHECK = (b"`", b"--", b"/*", b"#", b"ENGINE", b"TABLES", b"SET ", b"PRAGMA", b"TRANSACTION")

_MAX_LEADING_COMMENT_CHARACTERS = 1 << 16


class DialectDetector:
    """Finds out for which database a script was written, while it is read."""

    def __init__(self) -> None:
        self._has_begun = False  # whether the comments at the beginning have ended, or have become too long
        self._size = 0  # characters of the comments at the beginning
        self._dialect = ""  # according to the comments at the beginning
        self._is_for_sqlite = False

    def check(self, piece: bytes, items: Sequence[object]) -> None:
        """Check a piece of the script, and the items that it completes or begins, before they are run.

        Raises UnreadableScript if they are for another database, and SQLite would store other values.
        """
        if not self._may_be_foreign(piece):
            return
        text = piece.decode("utf-8", "replace")
        statements = [item for item in items if isinstance(item, SplitStatement)]
        is_first = not self._has_begun  # whether only comments and blanks have come before this piece
        if is_first:
            text = self._read_header(text)
            self._is_for_sqlite = any(re.match(_SQLITE, statement.text) for statement in statements)
        if self._is_for_sqlite:
            return
        if self._dialect and re.search(_CODE[self._dialect], text, re.MULTILINE | re.IGNORECASE):
            line = statements[0].line if statements else 1
            raise _foreign_script_error(self._dialect, line, is_first)
        for statement in statements:
            if (is_first and _is_of_mysql(statement.text)) or _has_escapes(statement.text):
                raise _foreign_script_error("MySQL", statement.line, is_first)

    def _may_be_foreign(self, piece: bytes) -> bool:
        """A quick test that is False for nearly all pieces of a script for SQLite.

        If the first piece needs no check, `_read_header` never sees it. So this method then sets `_has_begun` itself.
        """
        if self._is_for_sqlite:
            return False
        if self._dialect:
            return True
        if self._has_begun:
            return b"`" in piece and (b"\\" in piece or b"0x" in piece)  # see _has_escapes
        if any(part in piece for part in _WORTH_A_CHECK):
            return True
        self._has_begun = not piece.isspace()
        return False

    def _read_header(self, text: str) -> str:
        """Look for the name of a dialect in the comments at the beginning. Returns the text after them."""
        end = re.match(_LEADING, text).end()  # type: ignore[union-attr]  # always matches
        named = (dialect for dialect, header in _HEADERS.items() if re.search(header, text[:end], re.IGNORECASE))
        self._dialect = self._dialect or next(named, "")
        self._size += end
        self._has_begun = end < len(text) or self._size > _MAX_LEADING_COMMENT_CHARACTERS
        return text[end:]


def _is_of_mysql(sql: str) -> bool:
    # The first match only saves time. The second ignores comments and values, which may contain ") ENGINE=".
    return bool(re.match(_MYSQL, sql) and re.match(_MYSQL, re.sub(NO_CODE, " ", sql)))


def _has_escapes(sql: str) -> bool:
    """Whether this is an INSERT with values as only MySQL writes them."""
    if not re.match(_INSERT, sql):
        return False
    escapes = set(re.findall(r"\\(.)", sql, re.DOTALL))
    if escapes:
        return escapes <= _ESCAPES  # any other one, as in 'C:\data', shows that the backslashes are plain text
    without_texts = "".join(sql.split("'")[::2])
    return re.search(r"[(,]\s*0x\w\w", without_texts) is not None  # a blob for MySQL, an integer for SQLite


def _foreign_script_error(dialect: str, line: int, is_first: bool) -> UnreadableScript:
    subject = "this script is" if is_first else "the rest of this script is"
    message = f"{subject} for {dialect}, and was not run: SQLite would misread it"
    export, arguments = _ADVICE[dialect]
    advice = (
        f"Create the tables manually in dqlite. Export their rows from {dialect} (`{export}`). Then run this for each "
        f"table:\n  {shell_command('dqshell', 'import', *arguments.split())}"
    )
    return UnreadableScript(message, line, advice)
