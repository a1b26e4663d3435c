"""Read the records of an import from JSON, and convert them to rows.

A record is an object or an array. A file may hold its records in three ways:

    {"id": 1}                                       one in each line; JsonRecords reads these
    [{"id": 1}, {"id": 2}]                          values that may span lines, or one array of them; JsonValues
    {"total": 2, "items": [{"id": 1}, {"id": 2}]}   an array inside an object, as many web services answer; JsonValues

ObjectConverter matches the keys to the columns. A nested value is stored as JSON text, with its numbers as they are
written. For the columns id, tags and ok, {"ID": 7, "tags": ["a", 1.10]} becomes the row 7, '["a",1.10]', NULL.

Python writes NaN and Infinity, which JSON lacks. NaN is NULL, as in SQLite. A record that has a key twice is bad.
"""

import re
from codecs import getincrementaldecoder
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import cache, reduce
from itertools import chain
from json import JSONDecoder, JSONEncoder, loads
from operator import getitem
from typing import Any

from ....driver import Listener
from ....driver.bulk.batch import DEFAULT
from ....errors import DataError, InterfaceError
from ....render.value_text import MarkedText
from ....shell_command import shell_command
from ....sqltext.quoting import fold
from ....wire.values import Value
from ....wording import counted
from .file_records import MAX_RECORD_BYTES, Readable, Record, Records, RecordsInLines, text_of

_READ_BYTES = 1 << 18
_BLANKS = " \t\r\n"
_NEAR_END_CHARACTERS = 12  # characters before the end at which an incomplete value may look invalid
_NO_PLACE = -1  # of a key that names no column
_PLAIN_TYPES = {str, int, float, type(None)}
_INEXACT = re.compile(r"[0-9][.eE]|-0")  # in numbers that Python may write in another way
_MARKED = r'"\u005cx'  # how a text begins that only looks like a blob (see ../marked_texts.py)
_encode = JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode


class JsonRecords(RecordsInLines):
    """Reads JSON Lines. Each record is the number of a line and its text, which is parsed later."""

    def __next__(self) -> tuple[int, str]:
        while True:
            number = self._lines.number
            line = next(self._lines)[0].removesuffix(b"\r")
            if line.strip(b" "):
                return number, text_of(line)


class JsonValues(Records):
    """Reads JSON whose values span lines. The records are the items of its array, or else the values themselves.

    `columns` has the names of the table's columns, as `fold` makes them, if there is a table. If the records are under
    a key of a single object, `listener` is told; `key` chooses among several such keys. Raises InterfaceError.
    """

    def __init__(self, text: Readable, columns: set[str], listener: Listener, key: str = "") -> None:
        self._text = text
        self._decode = getincrementaldecoder("utf-8")().decode
        self._parse = JSONDecoder().raw_decode  # for finding the records; it accepts repeated keys
        self._buffer = ""
        self._offset = 0  # in the buffer
        self._line = 1  # of that offset in the file
        self._ended = False
        character = self._next_character()
        if character == "{":
            self._records = self._enter(columns, listener, key)
        elif character == "[":
            self._records = self._items()
        else:
            self._records = self._values()

    def __next__(self) -> Record:
        return next(self._records)

    def _values(self) -> Iterator[Record]:
        """The values up to the end of the file."""
        while self._next_character():
            yield self._read_record()

    def _items(self, is_inside: bool = False) -> Iterator[Record]:
        """Yield the items of the array that begins here. If it `is_inside` an object, the rest of that is ignored."""
        self._offset += 1
        while (character := self._next_character()) != "]":
            if not character:
                raise self._malformed("the file ends inside the array")
            yield self._read_record()
            if (character := self._next_character()) == ",":
                self._offset += 1
            elif character not in ("", "]"):
                raise self._malformed(f"a comma or ] was expected, not {character!r}")
        if is_inside:
            self._offset = len(self._buffer)  # `_enter` has parsed the whole object, so its rest is valid
        else:
            self._offset += 1
        if after := self._next_character():
            raise self._malformed(f"there is something after the array: {after!r}")

    def _read_record(self) -> Record:
        line = self._line
        try:
            value, text = self._read_value(_decoder().raw_decode)
        except _RepeatedKey:  # the record stays a text, so it fails again when it is converted
            return line, self._read_value(self._parse)[1]
        if not isinstance(value, (dict, list)):
            raise DataError(f"line {line}: the record is neither a JSON object nor an array")
        return line, _with_digits(value, text)

    def _enter(self, columns: set[str], listener: Listener, wanted: str) -> Iterator[Record]:
        """Return the records of a file that begins with an object.

        If that object is the only value, and has the records in an array, these are its items. Otherwise, the object is
        itself the first record.
        """
        line = self._line
        value, text = self._read_value(self._parse)
        if self._next_character() or not (path := _path_to_records(value, columns, listener, wanted)):
            return chain([(line, text)], self._values())
        # Read the object once more, so that each record gets its own line and text.
        self._buffer, self._offset, self._line = text, 0, line
        for key in path:
            self._go_to(key)
        return self._items(is_inside=True)

    def _go_to(self, wanted: str) -> None:
        """Go to the value of a key in the object that begins here, and is in memory as a whole."""
        self._skip_sign()  # the brace
        while self._read_value(self._parse)[0] != wanted:
            self._skip_sign()  # the colon
            self._read_value(self._parse)
            self._skip_sign()  # the comma
        self._skip_sign()

    def _skip_sign(self) -> None:
        """Skip one character, and the blanks around it."""
        self._next_character()
        self._offset += 1
        self._next_character()

    def _next_character(self) -> str:
        """The next character that is not blank; "" at the end."""
        while True:
            begin = self._offset
            rest = self._buffer[begin : begin + 100]
            blanks = len(rest) - len(rest.lstrip(_BLANKS))
            self._line += rest.count("\n", 0, blanks)
            self._offset += blanks
            if blanks < len(rest):
                return rest[blanks]
            if self._offset == len(self._buffer) and not self._read_more():
                return ""

    def _read_value(self, parse: Callable[[str, int], tuple[Any, int]]) -> tuple[object, str]:
        """The next value, and its text."""
        while True:
            try:
                value, end = parse(self._buffer, self._offset)
            except ValueError as error:
                error_offset = getattr(error, "pos", 0)
                # The value may only be incomplete, because the buffer ends in the middle of it.
                is_near_end = error_offset >= len(self._buffer) - _NEAR_END_CHARACTERS
                is_cut = is_near_end or str(error).startswith("Unterminated string")
                if is_cut and self._read_more():
                    continue
                self._line += self._buffer.count("\n", self._offset, error_offset)
                raise InterfaceError(f"line {self._line}: {_reason_of(error)}") from None
            except RecursionError:
                raise self._malformed("it is nested too deeply") from None
            text = self._buffer[self._offset : end]
            self._line += text.count("\n")
            self._offset = end
            return value, text

    def _read_more(self) -> bool:
        """Read more of the file into the buffer, and drop what was used. Returns whether there was more."""
        if self._ended:
            return False
        left = len(self._buffer) - self._offset
        if left > MAX_RECORD_BYTES:
            raise InterfaceError(
                f"line {self._line}: a value of more than {MAX_RECORD_BYTES >> 20} MiB cannot be imported"
            )
        parts = [self._buffer[self._offset :]]
        self._offset = 0
        size = 0
        while size <= left:  # doubles the text, so that long values are not parsed too often
            data = self._text.read(_READ_BYTES)
            parts.append(self._decode(data, not data))
            size += len(data)
            if not data:
                self._ended = True
                break
        self._buffer = "".join(parts)
        return size > 0

    def _malformed(self, reason: str) -> InterfaceError:
        return InterfaceError(f"line {self._line}: not JSON: {reason}")


def _path_to_records(value: Any, columns: set[str], listener: Listener, wanted: str) -> tuple[str, ...]:
    """The keys that lead to the records in a single object; none if it is itself a record. Raises InterfaceError.

    The candidates are its arrays of objects, at any depth. `wanted` is the one that the user has chosen with --sheet.
    `columns` is empty if the table does not exist yet. An empty array may mean "no records", or be a value of a row:

        {"items": []}                          no records
        {"total": 0, "items": []}              no records for an existing table of books; the first row of a new table
        {"errors": [], "items": [{"id": 1}]}   the records are the items
    """
    candidates = {".".join(path): path for path in _arrays(value, ())}
    # An empty array beside other keys counts as "no records" only if the table exists, and it is the only array.
    ignores_empty_arrays = len(value) > 1 and (not columns or len(candidates) > 1)
    if wanted:
        if wanted not in candidates:
            raise InterfaceError(
                f"the file has no records under the JSON key {wanted!r}",
                advice=f"The keys that hold records are: {', '.join(candidates) or 'none'}.",
            )
        candidates = {wanted: candidates[wanted]}
    elif columns and columns >= set(map(fold, value)):  # each key names a column, so the object is a row
        return ()
    elif ignores_empty_arrays:
        candidates = {name: path for name, path in candidates.items() if reduce(getitem, path, value)}
    if len(candidates) > 1:
        raise InterfaceError(
            f"the file has records under several JSON keys: {', '.join(map(repr, candidates))}",
            advice=f"Choose one key with --sheet, for example:\n  {shell_command('--sheet', next(iter(candidates)))}",
        )
    for name, path in candidates.items():  # at most one is left
        listener.caveat(f"the records under the JSON key {name!r} are imported")
        return path
    if not columns and any(isinstance(item, (dict, list)) for item in value.values()):
        listener.notice(
            "the whole file is imported as a single record. The lists and objects in it are stored as JSON text"
        )
    return ()


def _arrays(value: dict[str, object], path: tuple[str, ...]) -> Iterator[tuple[str, ...]]:
    """The keys that lead to arrays of objects."""
    for key, item in value.items():
        if isinstance(item, dict):
            yield from _arrays(item, (*path, key))
        elif isinstance(item, list) and all(isinstance(element, dict) for element in item):
            yield (*path, key)


def keys_in(
    records: Iterable[Record], on_bad: Callable[[int, str], object] = lambda line, reason: None
) -> list[str] | None:
    """The keys of these records, in the order in which they first occur; None if there are no records.

    `on_bad` is called for a record that cannot be parsed.
    """
    keys: dict[str, object] | None = None
    for line, content in records:
        keys = keys or {}
        try:
            value = loads(content) if isinstance(content, str) else content
        except (ValueError, RecursionError) as error:
            on_bad(line, _reason_of(error))
            continue
        if isinstance(value, dict):
            keys.update(value)
    if keys is None:
        return None
    names: dict[str, str] = {}
    for key in keys:
        names.setdefault(fold(key), key)  # keys that differ only in case share a column
    return [name for name in names.values() if "\0" not in name]


class ObjectConverter:
    """Converts lines of JSON to rows for these `columns`. Their names are compared without regard to case.

    A missing key becomes DEFAULT at the positions `defaults`, and otherwise NULL.
    """

    def __init__(self, columns: Sequence[str], defaults: Collection[int]) -> None:
        self._defaults = defaults
        self._places = {fold(column): place for place, column in enumerate(columns)}
        if "?" in self._places:  # a new table gives this name to the column for an empty key
            self._places.setdefault("", self._places["?"])
        self._width = len(columns)
        self._keys: list[str] = []  # of the previous object, because the next one usually has the same
        self._order: list[int] = []  # their positions

    def row(self, content: str | dict[str, object] | list[object]) -> list[Value]:
        """Convert an object by its keys, or an array by position, from text or after parsing. Raises DataError."""
        value: Any = parse(content) if isinstance(content, str) else content
        if isinstance(value, list):
            if len(value) != self._width:
                raise DataError(f"expected {counted(self._width, 'value')} but found {len(value)}")
            return [_as_value(item) for item in value]
        keys = list(value)
        if keys != self._keys:
            order = [self._places.get(fold(key), _NO_PLACE) for key in keys]
            if _NO_PLACE in order:
                raise DataError(f"there is no column {keys[order.index(_NO_PLACE)]!r} to import into")
            if len(set(order)) < len(order):
                raise DataError("a column is named more than once")
            self._order, self._keys = order, keys
        row: list[Value] = [None] * self._width
        for place in self._defaults:
            row[place] = DEFAULT
        for place, item in zip(self._order, value.values(), strict=True):
            row[place] = item if type(item) in _PLAIN_TYPES else _as_value(item)
        return row


def parse(text: str) -> Any:
    """The object or array in a line. Raises DataError."""
    try:
        value = _decoder().decode(text)
        if isinstance(value, (dict, list)):
            return _with_digits(value, text)
    except (ValueError, RecursionError) as error:
        raise DataError(_reason_of(error)) from None
    raise DataError("the record is neither a JSON object nor an array")


class Digits:
    """A JSON number that keeps its digits as they are written."""

    __slots__ = ("text",)

    def __init__(self, text: str) -> None:
        self.text = text


def _with_digits(value: Any, text: str) -> Any:
    """Return the record that was parsed from the text, parsed again if that is needed to keep its numbers exact.

    Objects and arrays inside a record are stored as text. Python would round some of their numbers, so in such a record
    all numbers become Digits. A text that `export` has marked by an escape becomes a MarkedText.
    """
    is_flat = text.find("{", 1) < 0 and text.find("[", 1) < 0
    if not is_flat and _INEXACT.search(text):
        value = _decoder(Digits).decode(text)
    if _MARKED in text and isinstance(value, dict):
        others = loads(text.replace(_MARKED, '"x')).values()  # of the texts, only the marked ones differ in these
        for (key, item), other in zip(value.items(), others, strict=False):
            if isinstance(item, str) and item != other:
                value[key] = MarkedText(item)
    return value


@cache
def _decoder(number: type[Digits] | None = None) -> JSONDecoder:
    """Python's JSON decoder, for which `number` makes the numbers. It raises _RepeatedKey."""
    constants = {"NaN": None, "Infinity": Digits("9e999"), "-Infinity": Digits("-9e999")}
    return JSONDecoder(object_pairs_hook=_object, parse_constant=constants.get, parse_float=number, parse_int=number)


class _RepeatedKey(DataError):
    """An object has a key twice, so one of the values would be lost."""


def _object(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    value = dict(pairs)
    if len(value) < len(pairs):
        [(key, _)] = Counter(key for key, _ in pairs).most_common(1)
        raise _RepeatedKey(f"the key {key!r} is there more than once")
    return value


def _reason_of(error: ValueError | RecursionError) -> str:
    """Why a text cannot be parsed."""
    if "set_int_max_str_digits" in str(error):  # Python stops at 4300 digits
        return "an integer of more than 64 bits cannot be stored"
    return f"not JSON: {error}"


def _as_value(item: Any) -> Value:
    """A JSON item as a value. Booleans become 1 and 0; objects and arrays become JSON text."""
    if isinstance(item, bool):
        return int(item)
    if isinstance(item, (dict, list)):
        try:
            return json_text(item, _encode)
        except RecursionError:
            raise DataError("it is nested too deeply") from None
    if isinstance(item, Digits):  # a number of the record itself, not one inside a text
        return _decoder().decode(item.text)  # type: ignore[no-any-return]
    return item  # type: ignore[no-any-return]


def json_text(item: object, encode: Callable[[object], str]) -> str:
    """Return the item as JSON. `encode` writes all parts of it that have no Digits."""
    if isinstance(item, Digits):
        return item.text
    try:
        return encode(item)
    except TypeError:  # there are Digits inside
        if isinstance(item, dict):
            members = [f"{encode(key)}:{json_text(value, encode)}" for key, value in item.items()]
            return "{" + ",".join(members) + "}"
        assert isinstance(item, list)
        return f"[{','.join([json_text(element, encode) for element in item])}]"
