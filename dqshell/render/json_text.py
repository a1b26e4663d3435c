"""Write json (one array of objects, as in sqlite3) and jsonl (one object per line).

    json    [{"id":1,"name":"Ada"},
            {"id":2,"name":null}]
    jsonl   {"id":1,"name":"Ada"}
            {"id":2,"name":null}

The output is always valid UTF-8, and no object has a key twice, because readers would keep only one of the values.
The classes fill in the attributes and methods that `Renderer` (renderer.py) explains.
"""

import re
from collections.abc import Sequence
from json.encoder import encode_basestring as _string

from .format_settings import Settings
from .renderer import Page, Renderer, Write
from .value_text import is_utf_8, json_escape, sanitize

_MAX_EXACT_INTEGER = 2**53  # beyond this, readers that keep numbers as doubles round integers


class Json(Renderer):
    """json: an array with an object for each row.

    Bytes of a text that are not UTF-8 become U+FFFD. Cells may be nested objects and lists, which only our own tables
    have.
    """

    keeps_nul = True
    _sanitizes = False
    _first = "["
    _between = ",\n"
    _last = "]\n"
    _end = "}"  # of a row

    def __init__(self, settings: Settings, write: Write) -> None:
        super().__init__(settings, write)
        self._quotes_big_integers = settings.big_integers_as_text

    def _prepare(self) -> None:
        keys = [f"{_string(name)}:" for name in _distinct(self._names)]
        self._lay_out_row("{" + "".join(keys[:1]), [f",{key}" for key in keys[1:]], self._end)

    def finish(self) -> None:
        """End the result. If it has no rows, json is written as [] with the setting `always_json`, and jsonl is empty.

        With the setting `lossless`, the base class already writes that [].
        """
        # `_started` says that rows were written. `_last`, the closing bracket, is empty for jsonl.
        if self._settings.always_json and not (self._started or self._is_lossless) and self._last:
            self._write("[]\n")
        super().finish()

    def _page(self, page: Page) -> str:
        text = super()._page(page)
        if not text.isascii():
            text = _without_surrogates(text)
        if self._settings.for_terminal and not text.isprintable():
            text = sanitize(text, keep="\n", escape=json_escape)  # JSON's escapes do not change the values
        return text

    def _integer(self, number: int) -> str:
        if self._quotes_big_integers and abs(number) > _MAX_EXACT_INTEGER:
            return f'"{number}"'
        return str(number)

    def _text(self, text: str) -> str:
        return _string(text)

    def _marked_text(self, text: str) -> str:
        return f'"\\u{ord(text[0]):04x}{text[1:]}"'

    def _null(self) -> str:
        return "null"

    def _nested(self, value: object) -> str:
        if isinstance(value, dict):
            return "{" + ",".join([f"{_string(key)}:{self._cell(part)}" for key, part in value.items()]) + "}"
        if isinstance(value, tuple):
            return "[" + ",".join([self._cell(part) for part in value]) + "]"
        return super()._nested(value)


class JsonLines(Json):
    r"""jsonl: one object per line. A blob is written as hex digits; with `lossless`, \x comes before them."""

    _cuts_at_nul = False
    _first = ""
    _between = ""
    _last = ""
    _end = "}\n"

    def __init__(self, settings: Settings, write: Write) -> None:
        super().__init__(settings, write)
        self._blob_form = self._blob_form or "hex"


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


def json_of(cell: object) -> str:
    """A nested object or list as text, for formats that have none."""
    renderer = Json(Settings(), lambda _text: None)
    renderer._must_cut = False
    return _without_surrogates(renderer._nested(cell))


def _without_surrogates(text: str) -> str:
    """Replace lone surrogates, which stand for invalid UTF-8, by U+FFFD."""
    return text if is_utf_8(text) else re.sub(r"[\ud800-\udfff]", "\ufffd", text)
