"""Store values for the parameters of statements, for `--param` and `.parameter`.

After `--param id=7`, the executor asks `Parameters.of` for the values of `SELECT * FROM t WHERE id = :id`, and gets
[7]. The sign of a parameter is its first character. A name that is stored without a sign fits :id, @id and $id.

The user gives a value as text, so its type is inferred. For `--param`, 7 is an integer, but 007, '7' and x'00ff' are
texts, exactly as given. `--param name:sql=` takes an SQL literal. `.parameter set` also takes an SQL expression, which
the server evaluates at once.

sqlite3 stores the values in a temporary table. We do not, because that would be lost with the connection.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from math import isinf

from ..driver import Session
from ..errors.classes import InterfaceError, NoValue, ProgrammingError
from ..render.conversions import real_text
from ..sqltext.constants import is_subquery
from ..sqltext.counter_calls import evaluates_expressions
from ..sqltext.masking import VALUE_COLUMN
from ..sqltext.patterns import CLOSED_STRING
from ..sqltext.placeholders import numbered_names, parameter_names
from ..sqltext.quoting import text_literal
from ..sqltext.splitter import IncompleteStatement
from ..sqltext.statement import Statement
from ..wire.values import Value
from ..wording import listed, plural
from .script import DotCommand, Script

_NUMBER = re.compile(r"[+-]?(?:(?:0|[1-9][0-9]*)(\.[0-9]*)?|(\.[0-9]+))([eE][+-]?[0-9]+)?")
_BLOB = re.compile(r"[xX]'((?:[0-9a-fA-F]{2})*)'")
_TEXT = re.compile(CLOSED_STRING)
_SIGNS = ":@$?"
_MAX_SHOWN_NAMES = 3
_AS_TEXT = "If the value is meant as a text, write it as \"'TEXT'\"."


class Parameters:
    """Values by name, including the sign (":name", "?1"). A name without a sign stands for all signs."""

    def __init__(self) -> None:
        self._values: dict[str, Value] = {}

    def __bool__(self) -> bool:
        return bool(self._values)

    def give(self, name: str, text: str) -> None:
        """Set a value from `--param`. The name may end with `:text`, `:sql` or `:null`, as the option has checked."""
        bare, _, kind = name.rpartition(":")
        if not bare:
            self._values[name] = plain_value(text)
        elif kind == "sql":
            self._values[bare] = sql_value(text)
        else:
            self._values[bare] = text if kind == "text" else None

    def set(self, name: str, text: str, session: Session) -> None:
        """Set a value from `.parameter set`: an SQL expression, which the server evaluates, or otherwise plain text.

        Raises Error if the text is clearly meant as an expression, but cannot be evaluated. Stored as a text, it would
        compare as greater than any number.
        """
        known, value = literal(text)
        if not known:
            value = self._evaluate(name, text, session)
        self.unset(name)
        self._values[name] = value

    def _evaluate(self, name: str, text: str, session: Session) -> Value:
        """The value of an expression for the parameter `name`, or the text itself if it is not meant as SQL.

        If the server rejects the expression, it is taken as a text, as with the word Ada. But two kinds are clearly
        meant as SQL, and raise the error: a subquery, and an expression with valid syntax that uses a stored parameter.
        """
        names = numbered_names(text)
        missing = [used for used in names if used and not self._key_of(used)]
        if missing and _is_plain_word(text, name):
            return text
        # The newline ends a comment, which would swallow the parenthesis.
        sql = f"SELECT ({text}\n) AS {VALUE_COLUMN}"
        try:
            rows = session.run(sql, [self._values.get(self._key_of(used)) for used in names]).fetchall()
        except ProgrammingError as error:
            is_valid_sql = not ("syntax error" in error.reason or "unrecognized token" in error.reason)
            if is_subquery(text) or (is_valid_sql and any(map(self._key_of, names))):
                raise error.amended(context=f"{name} was not set", statement=None, advice=_AS_TEXT) from None
            return text
        if missing:  # only now is it certain that the text is SQL; the server got NULL for these parameters
            raise NoValue(
                f"{name} was not set, because {_without_value(missing)}",
                advice=f"Check the spelling, or set what is missing first. {_AS_TEXT}",
            )
        return rows[0][0] if rows else None

    def unset(self, name: str) -> None:
        """Remove the value of a parameter such as :id, also if it is stored without the sign."""
        self._values.pop(name, None)
        self._values.pop(name[1:], None)

    def clear(self) -> None:
        self._values.clear()

    def lines(self) -> Iterator[str]:
        """Names and values, as sqlite3 lists them."""
        width = max([len(_with_sign(name)) for name in self._values], default=0)
        for name in sorted(self._values, key=_with_sign):
            yield f"{_with_sign(name):<{width}} {_as_literal(self._values[name])}"

    def of(self, sql: str) -> Sequence[Value]:
        """The values for a statement. Raises NoValue if one is missing, and the statement needs it."""
        values, missing = [], []
        for name in numbered_names(sql):
            key = self._key_of(name)
            values.append(self._values.get(key))
            if name and not key:  # the name is "" for a gap in the numbers, as between ?1 and ?3
                missing.append(name)
        if missing and _is_about_rows(sql):
            raise _no_value(missing, sql)
        return values

    def _key_of(self, name: str) -> str:
        """The name under which the value of a parameter is stored, with or without its sign; "" if it has none."""
        for key in name, name[1:]:
            if key in self._values:
                return key
        return ""

    def check(self, texts: Iterable[str]) -> None:
        """Check the statements of a command line before the first one is run. Raises NoValue.

        A dot-command may set more values, so what follows it is not checked.
        """
        for sql in _statements(texts):
            self.of(sql)


def _no_value(missing: Sequence[str], sql: str) -> NoValue:
    """The error for missing values. SQLite also sees a parameter in a text without quotes, like 10.0.0.1:8443."""
    # Advise the name without its sign, as a shell would replace "$name". But ":1" keeps it, because "1" means "?1".
    first = missing[0]
    if first[0] == "?" or not first[1:].isdecimal():
        first = first.lstrip(_SIGNS)
    option = f"--param '{first}=VALUE'" if first[0] == "$" else f"--param {first}=VALUE"
    advice = f"Use `{option}`, or `.parameter set`."
    if first[0] == ":" or missing[0][0] == "@":  # as in 12:30 or ada@example.com
        advice = f"If {missing[0]} is a part of a text, put that text in quotes. Otherwise, use `{option}`."
    return NoValue(_without_value(missing), statement=sql, advice=advice)


def _without_value(names: Sequence[str]) -> str:
    return f"{listed(names, _MAX_SHOWN_NAMES)} {plural(len(names), 'has', 'have')} no value"


def _is_plain_word(text: str, name: str) -> bool:
    """Whether a value that begins like an unknown parameter is meant as a text, such as @node-1, $5 or :8080.

    A sign followed by digits is always a text. Any other single word is a text unless it begins with a colon, or with
    the same sign as the parameter `name` that is being set. So for the parameter :host, the value @node is a text, but
    :node refers to another parameter.
    """
    if len(text.split()) != 1 or len(parameter_names(text)) != 1:
        return False
    return text[1:].isdecimal() or (text[0] in "@$#?" and text[0] != name[:1])


def _is_about_rows(sql: str) -> bool:
    """Whether a statement needs the values of its parameters.

    EXPLAIN works without them, and a server has a better message for anything else, such as MySQL's SET @a = 1.
    """
    statement = Statement(sql)
    return evaluates_expressions(statement) or statement.verb == "WITH"


def _statements(texts: Iterable[str]) -> Iterator[str]:
    """The statements up to the first dot-command, or the first one that is not complete."""
    for text in texts:
        script = Script()
        try:
            items = [*script.feed(f"{text}\n"), *script.finish()]
        except IncompleteStatement, InterfaceError:  # reported when it is run
            return
        for item in items:
            if isinstance(item, DotCommand):
                return
            yield item.text


def _with_sign(name: str) -> str:
    if name[0] in _SIGNS:
        return name
    if name.isdecimal():
        return f"?{name}"
    return f":{name}"


def plain_value(text: str) -> Value:
    """A number if SQLite would write that number in the same way, and otherwise the text. So 1.50 stays a text."""
    _, value = literal(text)
    # Adding 0 turns -0.0 into 0.0, which is how SQLite writes it.
    if isinstance(value, (int, float)) and _as_literal(value + 0) == text:
        return value
    return text


def sql_value(text: str) -> Value:
    """The value of a literal after `--param name:sql=`. Raises InterfaceError if the text is none."""
    known, value = literal(text)
    if not known or value == text:  # the latter is a number that is too large
        raise InterfaceError(
            "--param NAME:sql= needs an SQL literal, such as 1.50, 'text', x'00ff' or NULL",
            advice="For an expression, use `.parameter set`.",
        )
    return value


def argument(text: str) -> Value:
    """The value for an argument of `.run`. It is a `plain_value`, but 'text' and x'blob' are read as in SQL."""
    if _TEXT.fullmatch(text) or _BLOB.fullmatch(text):
        return sql_value(text)
    return plain_value(text)


@lru_cache(maxsize=1)  # a script asks twice: to describe the command, and to run it
def literal(text: str) -> tuple[bool, Value]:
    """Return whether a text is an SQL literal, and its value.

    Digits with leading zeros do not count as a literal, because they may be a code. A number that is too large for
    SQLite does count, but its value is the text.
    """
    word = text.strip()
    if number := _NUMBER.fullmatch(word):
        value = _number(word, is_real=any(number.groups()))
        if value is None:
            return True, text
        return True, value
    if _TEXT.fullmatch(word):
        return True, word[1:-1].replace("''", "'")
    if blob := _BLOB.fullmatch(word):
        return True, bytes.fromhex(blob[1])
    return word.upper() == "NULL", None


def _number(word: str, is_real: bool) -> int | float | None:
    """The value of a numeric literal; None if it is too large for SQLite."""
    if is_real:
        real = float(word)
        return None if isinf(real) else real
    # The length comes first, because Python refuses to convert thousands of digits.
    if len(word) < 21 and -(2**63) <= int(word) < 2**63:
        return int(word)
    return None


def _as_literal(value: Value) -> str:
    """Write a value as quote() does."""
    if isinstance(value, str):
        return text_literal(value)
    if isinstance(value, bytes):
        return f"X'{value.hex().upper()}'"
    if isinstance(value, float):
        return real_text(value)
    if value is None:
        return "NULL"
    return str(value)
