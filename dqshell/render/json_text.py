"""Write json (one array of objects, as in sqlite3) and jsonl (one object per line).

    json    [{"id":1,"name":"Ada"},
            {"id":2,"name":null}]
    jsonl   {"id":1,"name":"Ada"}
            {"id":2,"name":null}

The output is always valid UTF-8, and no object has a key twice, because readers would keep only one of the values.
The classes fill in the attributes and hooks that `Renderer` (renderer.py) explains.
"""

import re
from collections.abc import Sequence
from json.encoder import encode_basestring as _string

from .format_settings import Settings
from .renderer import Page, Renderer, Write
from .value_text import Value, is_utf_8, json_escape, sanitize

type Nested = Value | dict[str, Value] | tuple[Value, ...]

_MAX_EXACT_INTEGER = 2**53  # beyond this, readers that keep numbers as doubles round integers


class Json(Renderer):
    """json: an array with an object for each row.

    Bytes of a text that are not UTF-8 become U+FFFD. Cells may be nested objects and lists, which only our own tables
    have.
    """

    # This is how a NUL appears in the output. As in sqlite3, a text is cut there, except in lossless output.
    _nul = "\\u0000"
    _null = "null"
    keeps_nul = True
    _sanitizes = False
    _first, _between, _last = "[", ",\n", "]\n"
    _end = "}"  # of a row

    def __init__(self, settings: Settings, write: Write) -> None:
        super().__init__(settings, write)
        self._convert[dict] = self._convert[tuple] = lambda column: list(map(self.nested, column))

    def _prepare(self) -> None:
        keys = list(map(_string, _distinct(self._names)))
        # The keys are the same in each row, so they become a template for the % operator.
        self._row = "{" + ",".join([key.replace("%", "%%") + ":%s" for key in keys]) + self._end

    def finish(self) -> None:
        """End the result. If it has no rows, json is written as [] with the setting `always_json`, and jsonl is empty.

        With the setting `lossless`, the base class already writes that [].
        """
        # `_started` says that rows were written. `_last`, the closing bracket, is empty for jsonl.
        if self._settings.always_json and not (self._started or self._settings.lossless) and self._last:
            self._write("[]\n")
        super().finish()

    def _page(self, page: Page) -> str:
        text = super()._page(page)
        if not text.isascii():
            text = _without_surrogates(text)
        if self._settings.for_terminal and not text.isprintable():
            text = sanitize(text, keep="\n", escape=json_escape)  # JSON's escapes do not change the values
        return text

    def nested(self, cell: Nested) -> str:
        """One cell as text."""
        if isinstance(cell, dict):
            return "{" + ",".join([f"{_string(key)}:{self.nested(value)}" for key, value in cell.items()]) + "}"
        if isinstance(cell, tuple):
            return "[" + ",".join(map(self.nested, cell)) + "]"
        return self._convert[type(cell)]((cell,))[0]

    def _integers(self, column: Sequence[int]) -> Sequence[str]:
        if self._settings.big_integers_as_text:
            return [str(value) if abs(value) <= _MAX_EXACT_INTEGER else f'"{value}"' for value in column]
        return super()._integers(column)

    def _texts(self, column: Sequence[str]) -> Sequence[str]:
        return list(map(_string, column))

    def _marked_texts(self, column: Sequence[str]) -> Sequence[str]:
        return [f'"\\u{ord(text[0]):04x}{text[1:]}"' for text in column]


class JsonLines(Json):
    r"""jsonl: one object per line. A blob is written as hex digits; with `lossless`, \x comes before them."""

    _nul = ""  # no text is cut at a NUL, which is written as \u0000
    _first = _last = _between = ""
    _end = "}\n"

    def _blobs_as_texts(self, column: Sequence[bytes]) -> Sequence[str]:
        if self._settings.blobs or self._settings.lossless:
            return super()._blobs_as_texts(column)
        return [blob.hex() for blob in column]


def _distinct(names: Sequence[str]) -> list[str]:
    """Number the names that repeat an earlier one, as SQLite does in a subquery: id, id:1, id:2."""
    names = list(map(_without_surrogates, names))
    given = set(names)
    keys: dict[str, None] = {}  # an ordered set
    for name in names:
        key, number = name, 0
        while key in keys or (number and key in given):
            number += 1
            key = f"{name}:{number}"
        keys[key] = None
    return list(keys)


def json_of(cell: dict[str, Value] | tuple[Value, ...]) -> str:
    """A nested object or list as text, for formats that have none."""
    return _without_surrogates(Json(Settings(), lambda _text: None).nested(cell))


def _without_surrogates(text: str) -> str:
    """Replace lone surrogates, which stand for invalid UTF-8, by U+FFFD."""
    return text if is_utf_8(text) else re.sub("[\ud800-\udfff]", "\ufffd", text)
