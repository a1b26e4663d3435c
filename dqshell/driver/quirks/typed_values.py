"""Convert values for columns declared as BOOLEAN, DATETIME, DATE or TIMESTAMP.

A server crashes when it returns a value that does not fit such a column (see declared_types.py). BOOLEAN takes integers
and NULL, and the other three also take texts that are no numbers. But files contain other values, so `import` and
`restore` convert them, or reject them:

    'true' for BOOLEAN     is stored as 1
    'maybe' for BOOLEAN    raises DataError
    1.5 for DATETIME       raises DataError
"""

import re

from ...errors.classes import DataError, EndangersServer, ProgrammingError, how_to_send_anyway
from ...sqltext.quoting import unquoted
from ...sqltext.statement import Statement
from ...sqltext.tokens import read_tokens, tokens
from ...system.module_log import ModuleLog
from ...wire.values import Value
lazy from ...sqltext.schema import Ask

_log = ModuleLog(__name__)

_BOOLEANS: dict[str, Value] = {
    **dict.fromkeys(("true", "t", "yes", "y", "on"), 1),
    **dict.fromkeys(("false", "f", "no", "n", "off"), 0),
    "": None,
}
_NUMBER = r"\s*[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?\s*"
_MAX_CACHED_VALUES = 10_000


def _advice() -> str:
    fitting = "A BOOLEAN column takes 1, 0 or NULL. A date or time column takes text, an integer or NULL."
    return f"{fitting} {how_to_send_anyway()}"


class Fitted(dict["Value", "Value"]):
    """A caching converter for one column: `fitted[value]` is the value to store, such as 1 for "true".

    `name` is the column, and `kind` its declared type in capitals. A lookup raises DataError for a value that has no
    meaning there. `has_nulls`: an empty text from a file means NULL.
    """

    def __init__(self, name: str, kind: str, has_nulls: bool = False) -> None:
        self._name = name
        self._kind = kind
        self._has_nulls = has_nulls

    def __missing__(self, value: Value) -> Value:
        if len(self) == _MAX_CACHED_VALUES:
            self.clear()
        fitted = self[value] = self._fit(value)
        return fitted

    def _fit(self, value: Value) -> Value:
        if isinstance(value, str):
            if self._kind == "BOOLEAN" and (word := value.strip().lower()) in _BOOLEANS:
                return _BOOLEANS[word]
            if not value and self._has_nulls:
                return None
        if _is_safe(value, self._kind):
            return value
        takes = "true or false" if self._kind == "BOOLEAN" else "text or an integer"
        shown = "a BLOB" if isinstance(value, bytes) else f"{value!r:.60}"
        raise DataError(f"{shown} in column {self._name!r}: {self._kind} takes {takes}")


def _is_safe(value: Value, kind: str) -> bool:
    """Whether servers can return this value from such a column.

    These types have numeric affinity: SQLite stores a text that is a number as one, and a whole float as an integer.
    """
    if isinstance(value, str):
        if not re.fullmatch(_NUMBER, value, re.ASCII):
            return kind != "BOOLEAN"
        value = float(value)
    if isinstance(value, float):
        return value.is_integer() and abs(value) < 1 << 63
    return value is None or isinstance(value, int)


def needs_fitting(kind: str) -> bool:
    """Whether a column of this declared type, in capitals, accepts only some values."""
    return kind in ("BOOLEAN", "DATETIME", "DATE", "TIMESTAMP")


def check_default(sql: str) -> None:
    """Refuse an ALTER TABLE that adds such a column with an invalid default, which every row would then have.

    Raises EndangersServer.
    """
    words, kind = [*tokens(sql), ""], _added_type(sql)
    if "DEFAULT" not in words:
        return
    default = next(word for word in words[words.index("DEFAULT") + 1 :] if word not in ("(", "+", "-"))
    if needs_fitting(kind) and not _is_safe(_value_of(default), kind):
        _log.info("ALTER TABLE is refused: the default does not fit a %s column", kind)
        raise EndangersServer(
            f"a {kind} column cannot have this default: servers crash when they send it",
            advice=_advice(),
        )


def check_generated(alter: Statement, ask: Ask) -> None:
    """Refuse an ALTER TABLE that adds a generated column of such a type, if some row would get an invalid value.

    Raises EndangersServer, and what `ask` raises.
    """
    kind = _added_type(alter.sql)
    outer = [word for word in read_tokens(alter.sql) if word.depth == 0]
    parentheses = next((outer[at + 1 : at + 3] for at, word in enumerate(outer) if word.upper() == "AS"), [])
    if not needs_fitting(kind) or parentheses != ["(", ")"] or alter.target is None:
        return
    values = f"SELECT {alter.sql[parentheses[0].begin : parentheses[1].end]} AS v FROM {alter.target.sql}"
    # A comparison with a number converts a text as the column would.
    is_safe = "v = CAST(CAST(v AS NUMERIC) AS INTEGER)"
    if kind != "BOOLEAN":
        is_safe += " OR typeof(v) = 'text' AND v <> CAST(v AS NUMERIC)"
    try:
        harmful = ask(f"SELECT 1 FROM ({values}) WHERE NOT ({is_safe}) LIMIT 1")
    except ProgrammingError:  # the statement is wrong, and the server will say so
        return
    if harmful:
        raise EndangersServer(
            f"this {kind} column would get a value that crashes servers when read",
            advice=_advice(),
        )


def _added_type(sql: str) -> str:
    """The first word of the type of the column that an ALTER TABLE adds; "" if it adds none."""
    words = [*tokens(sql), "ADD", "", "", ""]  # so that any statement has enough of them
    name_at = words.index("ADD") + 1
    if words[name_at] == "COLUMN":
        name_at += 1
    return words[name_at + 1]


def _value_of(literal: str) -> Value:
    """A value that stands for a default in `_is_safe`. `literal` is the first token of that default.

    The token X begins a blob, as in X'00'.
    """
    if literal == "X":
        return b""
    if literal[:1] in "'\"." or literal[:1].isdigit():
        return unquoted(literal)
    return None  # NULL, TRUE, CURRENT_DATE, ...
