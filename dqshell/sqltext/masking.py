"""Remove the values from SQL, and from a server's text about it, so that both can go into a public ticket.

The driver's trace (driver/node/trace.py) shows statements and failures in this form:

    UPDATE users SET token = 'secret' WHERE id = 7    UPDATE users SET token = <text> WHERE id = <number>
    near "secret": syntax error                       near <text>: syntax error

Keywords, the names of the schema and the names of parameters stay. Where a token may be either a name or a value, it is
masked.

Servers quote values in many failures: in syntax errors, in errors of JSON and full-text search, and in whatever a
trigger raises. So only the texts in _KNOWN_FAILURES are shown, and the part for each * in them is masked.
"""

import re
from fnmatch import fnmatchcase
from itertools import islice

from .patterns import NO_CODE
from .tokens import may_be_name, spans

TEXT = "<text>"
_NUMBER, _BLOB, _BOOLEAN, _COMMENT = "<number>", "<blob>", "<boolean>", "<comment>"
_QUOTED = "<quoted>"  # a name or a text
_REST = "<rest>"

# The name of the result in our queries that evaluate a user's value. Any word of such a query may be a part of it.
VALUE_COLUMN = "dqshell_value"

_MAX_TOKENS = 20_000  # each costs time and memory, while a transaction may hold the write lock

# SQLite takes "word" for a text if there is no such column. After these words, it can only be a name.
_BEFORE_A_NAME = frozenset(". AS COLUMN EXISTS FROM INDEX INTO JOIN REFERENCES TABLE TRIGGER UPDATE VIEW".split())
_AFTER_ROWS = frozenset("; ON RETURNING SELECT".split())  # these end the rows of VALUES
_NO_VALUES = frozenset("NULL VALUES CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP".split())


def masked_sql(sql: str) -> str:
    """One or more statements on one line, with placeholders for their literals and comments. Very long SQL is cut."""
    if VALUE_COLUMN in sql:  # not as a token, because the value may open a quote or a comment
        return "SELECT <value>"
    remaining = spans(sql)
    found = list(islice(remaining, _MAX_TOKENS))
    # A `run` is a stretch between two quotes, or a comment. Only the last one can lack its closing quote.
    has_open_quote = any(_is_open(run[0]) for run in re.finditer(NO_CODE, sql) if run.end() == len(sql))
    following = next(remaining, None)
    if following is None:
        return _masked_tokens(found, "", has_open_quote)
    # The SQL is cut here. The next token might end a row of VALUES, so ")" is assumed, which masks more.
    return f"{_masked_tokens(found, ')', has_open_quote)} <{len(sql) - following[0]:,} more characters>"


def _masked_tokens(found: list[tuple[int, str, bool]], following: str, has_open_quote: bool) -> str:
    """Mask the tokens in `found`, as if the token `following` came after them.

    Each token comes with its offset, and with whether it is a comment. `has_open_quote`: the SQL ends inside quotes.
    `words` begins with three empty tokens, so that every real token has three before it.
    """
    words = ["", "", "", *(text.upper() for _, text, is_comment in found if not is_comment), following]
    pieces: list[str] = []
    place = 2  # of the current token in `words`
    end = 0
    is_in_rows = is_after_text = False
    for begin, text, is_comment in found:
        is_apart, end = begin > end, begin + len(text)
        if is_apart and pieces:
            pieces.append(" ")
        # After a mistake such as 'it's, or $$ of other dialects, quotes no longer tell what was meant to be a text.
        is_misquoted = is_after_text and (has_open_quote or (not is_apart and _is_word(text)))
        if is_misquoted or text.startswith("$$"):
            return "".join(pieces) + _REST
        is_after_text = text[0] in "'\""
        if is_comment:
            pieces.append(_COMMENT)
            continue
        place += 1
        word = words[place]
        is_in_rows = word == "VALUES" or (is_in_rows and word not in _AFTER_ROWS)
        if text[0] == "'" and words[place - 1] == "X" and pieces[-1] in ("x", "X"):
            pieces[-1] = _BLOB
        else:
            pieces.append(_placeholder(word, words[place - 3 : place], words[place + 1], is_in_rows) or text)
    return "".join(pieces)


def _is_open(token: str) -> bool:
    return token[0] in "'\"" and token.count(token[0]) % 2 == 1


def _is_word(token: str) -> bool:
    return token[0].isalpha() or token[0] == "_" or not token[0].isascii()


def _placeholder(token: str, before: list[str], after: str, is_in_rows: bool) -> str:
    """What replaces a token, given three tokens before it and one after it, all in capitals; "" if it stays."""
    if token[0] == "'":
        return TEXT
    if token.removeprefix(".")[:1].isdigit():
        return _NUMBER
    if token in ("TRUE", "FALSE"):
        return _BOOLEAN
    if token[0] == '"':
        return "" if _is_name(before, after) else _QUOTED
    if may_be_name(token) and token not in _NO_VALUES:
        # No column can stand alone in a row of VALUES, so that is a text whose quotes were forgotten.
        stands_alone = is_in_rows and before[-1] in ("(", ",") and after in (")", ",")
        if stands_alone or _takes_name_as_text(before, after):
            return TEXT
    return ""


def _is_name(before: list[str], after: str) -> bool:
    """Whether a token in double quotes is certainly a name, given the three tokens before it and the one after it."""
    if before[-2:] == ["DISTINCT", "FROM"] or (before[-1] == "INTO" and "VACUUM" in before):
        return False  # an expression follows these
    if before[-1] == "AS" and after in ("", ";"):  # the AS at the end of ATTACH takes an expression, too
        return False
    return before[-1] in _BEFORE_A_NAME or after == "."


def _takes_name_as_text(before: list[str], after: str) -> bool:
    """Whether SQLite reads a bare word between these tokens as a text.

    It does in three places, which are tested in this order: `PRAGMA key = word` in a script for an encrypted file,
    `DEFAULT word`, and `RAISE(ABORT, word)`. `before` has three tokens, such as ["PRAGMA", "KEY", "="].
    """
    if before[0] in ("PRAGMA", ".") and before[1] in ("KEY", "REKEY", "HEXKEY") and after in ("", ";", ")"):
        return before[2] in ("=", "(")
    if before[-1] == "DEFAULT":
        return before[-2] != "SET"  # that is an action of a foreign key
    return before[0] == "(" and before[1] in ("ABORT", "FAIL", "ROLLBACK") and before[2] == "," and after == ")"


_KNOWN_FAILURES = """\
not leader
leadership lost
not an error
no more rows available
another row available
database is locked
database table is locked
database or disk is full
database disk image is malformed
database does not exists
disk I/O error
out of memory
interrupted
not authorized
attempt to write a readonly database
string or blob too big
datatype mismatch
integer overflow
incomplete input
malformed JSON
nonempty statement tail
unrecognized schema version
bind parameters
a configuration change is already in progress
cannot start a transaction within a transaction
cannot commit - no transaction is active
cannot rollback - no transaction is active
FOREIGN KEY constraint failed
CHECK constraint failed: *
near *: syntax error
unrecognized token: *
no such table: *
no such column: *
no such function: *
no such savepoint: *
ambiguous column name: *
table * already exists
index * already exists
table * has no column named *
table * has * columns but * values were supplied
variable number must be between *
rows yielded*
JSON path error near *
bad JSON path: *
fts5: *""".splitlines()
_CODES_WITH_NAMES_ONLY = (1299, 1555, 2067)  # the texts for NOT NULL, PRIMARY KEY and UNIQUE name the columns
_TEXTS_WITH_NAMES_ONLY = ("NOT NULL constraint failed: ", "UNIQUE constraint failed: ")
_SQLITE_CONSTRAINT_TRIGGER = 1811  # raised by a trigger, whose own text may look like a known failure


def masked_failure(code: int, text: str) -> str:
    """The text of a server's failure, without the parts that may be values."""
    if code in _CODES_WITH_NAMES_ONLY and text.startswith(_TEXTS_WITH_NAMES_ONLY):
        return text
    if code != _SQLITE_CONSTRAINT_TRIGGER:
        for known in _KNOWN_FAILURES:
            if fnmatchcase(text, known):
                return known.replace("*", TEXT)
    return TEXT
