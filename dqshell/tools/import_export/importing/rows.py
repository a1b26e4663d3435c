r"""Convert the records of an import to rows: one value for each column, with the right type.

The fields of csv and tsv are all texts. The declared type of each column, its `kind`, decides what they become:

    INTEGER   7       stays a text, which SQLite converts
    REAL      1.5     the float 1.5
    BLOB      \x41    the blob x'41'

RowMaker also notes the values that run.py warns of afterwards, such as 'n/a' in a numeric column.

This runs for every field of a file. So it works on the fields of many rows at once, in one flat list (a Pack) in which
`values[place::width]` is a column, and tests a whole column with built-in functions before it looks at single values.
A JoinedPack holds its fields as one string of bytes with separators, and is sent as it is if nothing needs converting.
A pack's `origin` is the function that returns the record for one of its rows.

A field's "lookalike" is a second way to read it, such as the blob for a field \x41 that is imported as a text. Only
--on-conflict needs these, to compare a record with an existing row.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain, islice
from math import inf
from typing import Any

from ....driver.bulk.batch import DEFAULT
from ....driver.bulk.pack import JoinedPack, Pack
from ....driver.quirks.typed_values import Fitted, needs_fitting
from ....errors import DataError
from ....wire.values import Value
from ..column_kinds import is_for_numbers, takes_blobs
from .json_records import ObjectConverter
from .lookalikes import Lookalikes, is_hex_blob
from .records import Record, Records

# A number as SQLite reads it.
_is_number = re.compile(r"\s*[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?\s*", re.ASCII).fullmatch

_SAFE_INTEGER_DIGITS = 18  # an integer with at most so many digits always fits into 64 bits
_QUOTES = "; if some fields are quoted, use `--quote '\"'`"


@dataclass(eq=False)
class Chunk:
    """Some consecutive records of a file."""

    pack: Pack | None  # the rows for them; None if one of them is bad
    count: int
    record: Callable[[int], Any]  # returns one of the records, by its position
    size: int = 0  # not the chunk's own size: the bytes of the whole file that were read so far


class RowMaker:
    """Makes rows from the records of a file.

    columns   the names and declared types of the table's columns
    null      the text that means NULL
    required  columns that cannot be NULL: an empty field there is an empty text
    again     records that were already read, and come first; at most one, except for JSON
    defaults  the positions of the columns that get DEFAULT if a JSON object has no key for them

    `take` makes its rows in one of three ways:

        the records                              go through
        are split at once, and need no change    `_pack`, which keeps their bytes
        are split at once, and need converting   `_pack`, `_converted`, `_values`
        are read one by one                      `pack_records`, `_converted`, `_values`

    So a new rule of conversion belongs in `_values`, and `_needs_conversion` or `_reals_in` must keep the fields that
    it changes from going the first way.

    run.py may set `number_places` to the positions of columns without a type in which the table already has numbers.
    Such a column stores the field 7 as a text, which is noted in `number_texts`.
    """

    def __init__(
        self,
        records: Records,
        columns: Sequence[tuple[str, str]],
        format: str,
        null: str | None,
        required: Collection[str] = (),
        again: Sequence[Record] = (),
        defaults: Collection[int] = (),
    ) -> None:
        self.non_numbers = 0  # texts in numeric columns that are not numbers
        self.first_non_number = ""  # the first of them
        self.rounded = 0  # integers in numeric columns that have more than 64 bits
        self.emptied: set[str] = set()  # numeric columns in which an empty text became NULL
        self.hex_texts: set[str] = set()  # columns in which a field stayed a text, although it is written like a blob
        self.number_places: Collection[int] = ()  # set by run.py; see the docstring of the class
        self.number_texts: set[str] = set()  # the names of those columns that have got a number as a text
        self.lookalikes: Lookalikes | None = None  # for --on-conflict: the other values that fields may stand for
        self.names = [name for name, _ in columns]
        self.records = records
        self._remaining: Iterator[Record] = chain(again, records)
        self._is_begun = not again  # whether the records of `again` have been taken
        self.width = len(columns)
        self._null = null
        self._has_nulls = format == "csv"  # an empty field may be NULL; the other formats have a notation for it
        self._is_typed = format not in ("csv", "tsv")  # the fields have types; in csv and tsv, all are texts
        self._objects: ObjectConverter | None = None
        if format in ("jsonl", "json"):
            self._objects = ObjectConverter(self.names, defaults)
        if not self._is_typed and self.width == 1:  # an empty line is an empty field
            records.keeps_empty = True
        self._numbers: dict[int, str] = {}  # the names of the numeric columns, by position
        self._required: list[int] = []  # the positions of the columns in which NULL becomes an empty text
        self._converters: dict[int, Callable[[Value], Value]] = {}  # by position, for the columns that need one
        for place, (name, kind) in enumerate(columns):
            self._prepare_column(place, name, kind, name in required)
            if place in defaults and place in self._converters:
                self._converters[place] = _unless_default(self._converters[place])

    def _prepare_column(self, place: int, name: str, kind: str, is_required: bool) -> None:
        """Note how the fields are converted for a column of this declared type.

        A column "needs fitting" if some values in it would crash a server, as for BOOLEAN (see typed_values.py).
        In a numeric column of csv or tsv, an empty field is NULL even if the column `is_required`: '' is no number.
        """
        is_json = self._objects is not None
        if needs_fitting(kind):
            self._converters[place] = Fitted(name, kind, has_nulls=self._has_nulls).__getitem__
            return
        if takes_blobs(kind, is_json):
            self._converters[place] = _blob_or_text
        elif is_json and not is_for_numbers(kind):
            self._converters[place] = _storable
        if not self._is_typed and is_for_numbers(kind):
            self._numbers[place] = name
        elif is_required:
            self._required.append(place)

    def add_column(self, name: str) -> None:
        """Add a column without a type, for a key of JSON objects."""
        assert self._objects is not None
        self._objects.add_column(name)
        self._converters[self.width] = _blob_or_text
        self.names.append(name)
        self.width += 1

    def skip(self, number: int) -> int:
        """Skip records, and return how many there were."""
        return sum(1 for _ in islice(self._remaining, number))

    def take(self, number: int, may_wait: bool) -> Chunk | None:
        """Take up to `number` records as a chunk.

        Returns None if there are no more. If `may_wait` is False, it also returns None unless that many records are in
        memory already, and can be split all at once.
        """
        if not may_wait and (self._objects is not None or self.records.at_hand() < number):
            return None
        # `records.take` is much faster. It is not for JSON, and it would skip the records of `again` that still wait.
        if self._objects is None and self._is_begun:
            taken = self.records.take(number, self.width)
            if taken is not None:
                return self._chunk(taken.count, taken.origin, lambda: self._note_number_texts(self._pack(taken)))
        if not may_wait:
            return None
        self._is_begun = True  # `again` has at most one record; for JSON, this flag does not matter
        records = list(islice(self._remaining, number))
        if not records:
            return None
        return self._chunk(len(records), records.__getitem__, lambda: self.pack_records(records))

    def _chunk(self, count: int, record: Callable[[int], Any], convert: Callable[[], Pack]) -> Chunk:
        """The chunk with the rows that `convert` makes, or without rows if a record is bad."""
        before = self.non_numbers, self.rounded
        try:
            return Chunk(convert(), count, record)
        except DataError:  # some are bad, and all will be converted and counted again, one by one
            self.non_numbers, self.rounded = before
            return Chunk(None, count, record)

    def pack_records(self, records: Sequence[Record]) -> Pack:
        """The rows for these records. Raises DataError."""
        fields = list(chain.from_iterable(map(self._fields, records)))
        return self._note_number_texts(self._converted(Pack(fields, self.width, records.__getitem__)))

    def _note_number_texts(self, pack: Pack) -> Pack:
        for place in self.number_places:
            name = self.names[place]
            if name not in self.number_texts and any(map(_is_number_text, pack.values[place :: self.width])):
                self.number_texts.add(name)
        return pack

    def _converted(self, fields: Pack) -> Pack:
        pack = Pack(self._values(fields.values), self.width, fields.origin)  # type: ignore[arg-type]
        if self.lookalikes:
            self.lookalikes.add_to(pack, fields.values)
        return pack

    def _pack(self, taken: Pack) -> Pack:
        """Convert the texts of a pack to values of the right types. Raises DataError."""
        joined = taken if isinstance(taken, JoinedPack) else _join_again(taken)
        # Texts that need no conversion are sent as they are in the file, and SQLite reads the integers among them.
        if joined is not None and not self._needs_conversion(joined):
            texts = joined.data.decode().split(joined.separator.decode()) if self._numbers or self.lookalikes else []
            reals = self._reals_in(texts)
            if reals is not None and not (self.lookalikes and self.lookalikes.may_be_in(joined, texts)):
                joined.reals = reals
                return joined
        return self._converted(taken)

    def _needs_conversion(self, joined: JoinedPack) -> bool:
        """Whether some field may need more than SQLite's own conversion, apart from the numeric columns.

        That is so with --null, for a column with a converter, and if a NULL may have to become an empty text.
        """
        if self._null is not None or self._converters or (joined.has_nulls and self._required):
            return True
        return b"\\x" in joined.data  # it may be a blob

    def _reals_in(self, texts: Sequence[str]) -> dict[int, Sequence[float]] | None:
        """The floats of each numeric column that holds reals, by position. Columns of integers need no entry.

        Returns None if some numeric column is mixed, or has other texts. Each of its values must then be converted by
        itself.
        """
        reals: dict[int, Sequence[float]] = {}
        for place in self._numbers:
            column = texts[place :: self.width]
            if not _are_integers(column):
                numbers = _reals_of(column)
                if numbers is None:
                    return None
                reals[place] = numbers
        return reals

    def _fields(self, record: Record) -> Sequence[Any]:
        """One field for each column. Raises DataError."""
        if self._objects is not None:
            return self._objects.row(record[1])
        fields = self.records.fields(record)
        if len(fields) == self.width:
            return fields
        return self._without_extra_fields(fields)

    def _without_extra_fields(self, fields: Sequence[str | None]) -> Sequence[str | None]:
        """Fit a record to the number of columns. Raises DataError if that is not possible.

        Empty fields beyond the last column, which spreadsheets add, are removed. A short row of a sheet is filled with
        NULLs.
        """
        count = len(fields)
        while count > self.width and not fields[count - 1]:
            count -= 1
        if count < self.width and self._is_typed:  # a spreadsheet's row ends with its last value
            return [*fields, *[None] * (self.width - count)]
        if count != self.width:
            problem = f"expected {self.width} fields but found {len(fields)}"
            if not self._has_nulls and any(str(field).startswith('"') for field in fields):  # only csv reads quotes
                problem += _QUOTES
            raise DataError(problem)
        return fields[:count]

    def _values(self, fields: Sequence[str | None]) -> Sequence[Value]:
        """Convert the fields of one or more rows. Raises DataError."""
        if self._is_typed:
            return self._note_hex_texts(self._apply_converters(list(fields)))
        text = "".join(filter(None, fields))
        values: list[Value] = list(fields)
        if self._null is not None:
            values = [None if value == self._null else value for value in values]
        if None in values:
            for place in self._required:
                column = values[place :: self.width]
                values[place :: self.width] = ["" if value is None else value for value in column]
        for place, name in self._numbers.items():
            column = values[place :: self.width]
            if not _are_integers(column):
                values[place :: self.width] = [self._number_of(value, name) for value in column]
        values = self._apply_converters(values)
        return self._note_hex_texts(values) if "\\x" in text else values

    def _note_hex_texts(self, values: list[Value]) -> list[Value]:
        for index, value in enumerate(values):
            if isinstance(value, str) and "\\" in value and is_hex_blob(value):
                self.hex_texts.add(self.names[index % self.width])
        return values

    def _apply_converters(self, values: list[Value]) -> list[Value]:
        """Convert the columns that accept only some values, and those of blobs. Raises DataError."""
        for place, convert in self._converters.items():
            values[place :: self.width] = map(convert, values[place :: self.width])
        return values

    def _number_of(self, value: Value, name: str) -> Value:
        """Return the value of a field in a column of numbers, and count the texts that are not numbers.

        A REAL is read here, because SQLite may store a neighbour of the nearest number.
        """
        if not isinstance(value, str):
            return value
        if not value:
            self.emptied.add(name)
            return None
        if _is_number(value):
            if any(mark in value for mark in ".eE"):
                return float(value) if abs(float(value)) < inf else value
            # Forty characters are enough to see that it is too large, and Python refuses very long integers.
            if len(value) > _SAFE_INTEGER_DIGITS and not -(1 << 63) <= int(value[:40]) < 1 << 63:
                self.rounded += 1
            return value
        if value.lower().lstrip("+-") in ("inf", "infinity"):  # as sqlite3, PostgreSQL and earlier exports write it
            return float(value)
        if is_hex_blob(value):  # it becomes a blob, or gets a warning of its own
            return value
        if not self.non_numbers:
            self.first_non_number = f"{value!r:.60} in the column {name!r}"
        self.non_numbers += 1
        return value


def _is_number_text(value: Value) -> bool:
    return isinstance(value, str) and _is_number(value.replace(",", "")) is not None


def _unless_default(convert: Callable[[Value], Value]) -> Callable[[Value], Value]:
    return lambda value: value if value is DEFAULT else convert(value)


def _join_again(pack: Pack) -> JoinedPack | None:
    """Join the texts of a pack with separators, because a JoinedPack is encoded much faster.

    Returns None if the joined bytes could not be split into the same fields again.
    """
    fields = pack.values
    has_nulls = None in fields
    data = "\x1f".join([field or "" for field in fields]).encode("utf-8", "surrogateescape")  # type: ignore[misc]
    # A field may contain the separator, and an empty text would look like NULL.
    if data.count(b"\x1f") >= len(fields) or (has_nulls and "" in fields):
        return None
    return JoinedPack(data, b"\x1f", pack.width, pack.count, pack.origin, has_nulls)


def _are_integers(column: Sequence[Value]) -> bool:
    """Whether all of these are integers that SQLite reads from text."""
    try:
        text = "".join(column)  # type: ignore[arg-type]
        if not text.isascii() or "_" in text or "." in text:  # Python also reads 1_000, and other digits
            return False
        if max(map(len, column)) > _SAFE_INTEGER_DIGITS:  # type: ignore[arg-type]
            return False
        # The first test is quick. With signs or blanks, `int` decides, by raising ValueError for what is no integer.
        return all(map(str.isdecimal, column)) or len(list(map(int, column))) > 0  # type: ignore[arg-type]
    except (TypeError, ValueError):
        return False


def _reals_of(column: Sequence[Value]) -> list[float] | None:
    """The numbers of a column if all of them have a fraction; otherwise None."""
    try:
        text = "".join(column)  # type: ignore[arg-type]
        if not (text.isascii() and text.count(".") == len(column)) or "_" in text:
            return None
        numbers = list(map(float, column))  # type: ignore[arg-type]
    except (TypeError, ValueError):
        return None
    total = sum(numbers)
    return numbers if total - total == 0 else None  # not 0 if there is an inf or a nan, which SQLite does not read


def _blob_or_text(field: Value) -> Value:
    r"""The value of a field in a column for blobs: `\x` and hex digits become a blob, anything else stays as it is."""
    if isinstance(field, str) and field.startswith("\\x"):
        try:
            return bytes.fromhex(field[2:])
        except ValueError:
            pass
    return _storable(field)


def _storable(value: Value) -> Value:
    """Return the value in a form that SQLite can store: an integer of more than 64 bits becomes a text."""
    if isinstance(value, int) and not -(1 << 63) <= value < 1 << 63:
        return str(value)
    return value
