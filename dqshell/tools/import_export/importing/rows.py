r"""Convert the records of an import to rows: one value for each column, with the right type.

The fields of csv and tsv are all texts. Each column decides what they become:

    INTEGER                        7       stays a text, which SQLite converts
    REAL                           1.5     the float 1.5
    REAL                           n/a     a bad record
    BLOB                           \x41    the blob x'41'
    no type, and it holds numbers  2.50    the float 2.5

This runs for every field of a file. So it works on the fields of many rows at once, in one flat list (a Pack) in which
`values[place::width]` is a column, and tests a whole column with built-in functions before it looks at single values.
A JoinedPack holds its fields as one string of bytes with separators, and is sent as it is if nothing needs converting.
A pack's `origin` is the function that returns the record for one of its rows.
"""

from __future__ import annotations

import reprlib
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import chain, islice
from typing import Any

from ....driver.bulk.batch import DEFAULT
from ....driver.bulk.pack import JoinedPack, Pack
from ....driver.quirks.typed_values import Fitted, needs_fitting
from ....errors import DataError
from ....wire.values import Value
from ..column_kinds import is_for_floats, is_for_numbers, names_a_number, takes_blobs
from ..formula_marks import unmarked
from .json_records import ObjectConverter
from .lookalikes import Lookalikes
from .numbers import COMMA, PLAIN, fits_64_bits, is_integer
from .plan import FileForm
from .records import Record, Records
from .table import TargetColumn

Convert = Callable[[Value], Value]

_SAFE_DIGITS = 15  # an integer with at most so many digits is stored exactly, even as a float
_INFINITIES = ("inf", "infinity")  # as sqlite3 and PostgreSQL write it


@dataclass(eq=False)
class Chunk:
    """Some consecutive records of a file."""

    pack: Pack | None  # the rows for them; None if one of them may be bad
    count: int
    record: Callable[[int], Any]  # returns one of the records, by its position
    end: int = 0  # how far the file had been read after this chunk, in bytes


class NoNumber(DataError):
    """A `text` for a `column` whose type names a number."""

    def __init__(self, text: str, column: TargetColumn) -> None:
        super().__init__(f"{reprlib.repr(text)} in the column {column.name!r} is not a number")
        self.text, self.column = text, column


class RowMaker:
    """Makes rows from the records of a file.

    null       the text that means NULL
    defaults   the positions of the columns that get DEFAULT if a JSON object has no key for them
    has_marks  take off the apostrophe that an export puts before a text which looks like a formula

    For --on-conflict, the caller sets `lookalikes`.

    Records that are split at once keep their bytes if they need no change. So a new rule of conversion belongs in
    `_values`, and `_needs_conversion` or `_reals_in` must send the fields that it changes there.
    """

    def __init__(
        self,
        records: Records,
        columns: Sequence[TargetColumn],
        form: FileForm,
        null: str | None = None,
        *,
        defaults: Collection[int] = (),
        has_marks: bool = False,
    ) -> None:
        self.lookalikes: Lookalikes | None = None
        self.names = [column.name for column in columns]
        self.records = records
        self.width = len(columns)
        self._null = null
        self._is_typed = not form.has_only_texts
        self._has_marks = has_marks and not self._is_typed
        self._objects = ObjectConverter(self.names, defaults) if form.is_json else None
        if not self._is_typed and self.width == 1:  # an empty line is an empty field
            records.keeps_empty = True
        self._numbers: dict[int, TargetColumn] = {}  # by position, the columns of csv and tsv with numeric affinity
        self._required: list[int] = []  # the positions of the columns in which NULL becomes an empty text
        self._converters: dict[int, Convert] = {}  # by position, for the columns that need one
        for place, column in enumerate(columns):
            if not self._is_typed and is_for_numbers(column.kind) and not needs_fitting(column.kind):
                self._numbers[place] = column
                continue
            if convert := _converter(column, form):
                self._converters[place] = _unless_default(convert) if place in defaults else convert
            if column.is_required and form.format == "csv" and null is None and not needs_fitting(column.kind):
                self._required.append(place)

    def skip(self, number: int) -> int:
        """Skip records, and return how many there were."""
        return sum(1 for _ in islice(self.records, number))

    def take(self, number: int, may_wait: bool) -> Chunk | None:
        """Take up to `number` records as a chunk.

        Returns None if there are no more. If `may_wait` is False, it also returns None unless that many records are in
        memory already, and can be split all at once.
        """
        if not may_wait and (self._objects is not None or self.records.at_hand() < number):
            return None
        if taken := self.records.take(number, self.width):
            return self._chunk(taken.count, taken.origin, partial(self._pack, taken))
        records = list(islice(self.records, number)) if may_wait else []
        return self._chunk(len(records), records.__getitem__, partial(self.pack_records, records)) if records else None

    def _chunk(self, count: int, record: Callable[[int], Any], convert: Callable[[], Pack]) -> Chunk:
        """The chunk with the rows that `convert` makes, or without rows if a record is bad."""
        with suppress(DataError):  # all will be converted again, one by one
            return Chunk(convert(), count, record)
        return Chunk(None, count, record)

    def pack_records(self, records: Sequence[Record]) -> Pack:
        """The rows for these records. Raises DataError."""
        fields = list(chain.from_iterable(map(self._fields, records)))
        return self._converted(Pack(fields, self.width, records.__getitem__))

    def _converted(self, taken: Pack) -> Pack:
        fields = taken.values
        if self._has_marks and "'" in "".join(filter(None, fields)):  # type: ignore[arg-type]  # texts
            fields = [field and unmarked(str(field)) for field in fields]
        pack = Pack(self._values(fields), self.width, taken.origin)
        if self.lookalikes:
            self.lookalikes.add_to(pack, fields)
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
        """Whether some field may need more than SQLite's own conversion, apart from the numeric columns."""
        if self._null is not None or self._converters or (joined.has_nulls and self._required):
            return True
        may_have_marks = self._has_marks and (joined.data.startswith(b"'") or joined.separator + b"'" in joined.data)
        return may_have_marks or (self.lookalikes is not None and b"\\x" in joined.data)  # that may be a blob

    def _reals_in(self, texts: Sequence[str]) -> dict[int, Sequence[float]] | None:
        """The floats of each numeric column that holds reals, by position. Columns of integers need no entry.

        Returns None if some numeric column is mixed, or has other texts. Each of its values must then be converted by
        itself.
        """
        reals: dict[int, Sequence[float]] = {}
        for place, column in self._numbers.items():
            fields = texts[place :: self.width]
            if not _are_integers(fields, column):
                numbers = None if column.style is COMMA or _doubts_points(column) else _reals_of(fields)
                if numbers is None:
                    return None
                reals[place] = numbers
        return reals

    def _fields(self, record: Record) -> Sequence[Any]:
        """One field for each column. Raises DataError.

        Empty fields beyond the last column, which spreadsheets add, are removed. A short row of a sheet is filled with
        NULLs.
        """
        if self._objects is not None:
            return self._objects.row(record[1])
        fields = self.records.fields(record)
        if len(fields) == self.width:
            return fields
        if len(fields) < self.width and self._is_typed:
            return [*fields, *[None] * (self.width - len(fields))]
        if len(fields) < self.width or any(field not in (None, "") for field in fields[self.width :]):
            raise DataError(f"expected {self.width} fields but found {len(fields)}")
        return fields[: self.width]

    def _values(self, fields: Sequence[Value]) -> Sequence[Value]:
        """Convert the fields of one or more rows. Raises DataError."""
        values = list(fields)
        if self._null is not None and not self._is_typed:
            values = [None if value == self._null else value for value in values]
        if self._required and None in values:
            for place in self._required:
                values[place :: self.width] = ["" if value is None else value for value in values[place :: self.width]]
        for place, column in self._numbers.items():
            texts = values[place :: self.width]
            if not _are_integers(list(filter(None, texts)) if "" not in texts else texts, column):
                values[place :: self.width] = [_number(text, column) for text in texts]
        for place, convert in self._converters.items():
            values[place :: self.width] = map(convert, values[place :: self.width])
        return values


def _converter(column: TargetColumn, form: FileForm) -> Convert | None:
    """The function that converts the values for a column, if they need one.

    A column "needs fitting" if some values in it would crash a server, as for BOOLEAN (see typed_values.py).
    """
    if needs_fitting(column.kind):
        return Fitted(column.name, column.kind, has_nulls=form.format == "csv").__getitem__
    if is_for_numbers(column.kind):
        return partial(_number, column=column)
    if column.holds_numbers and form.has_only_texts and not column.is_as_written:
        return partial(_number_or_text, column=column)
    if takes_blobs(column.kind, form.is_json):
        return _blob_or_text
    return _storable if form.is_json else None


def _unless_default(convert: Convert) -> Convert:
    return lambda value: value if value is DEFAULT else convert(value)


def _number(value: Value, column: TargetColumn) -> Value:
    """The value for a column with numeric affinity. Raises DataError for one that is no number, or would be rounded.

    A REAL is read here, because SQLite may store a neighbour of the nearest number.
    """
    if not (isinstance(value, str) or (isinstance(value, int) and abs(value) >= 10**_SAFE_DIGITS)):
        return value
    text = str(value)
    plain = column.style.plain(text)
    if plain is None:
        return _no_number(text, column)
    if not is_integer(plain):
        if "." in text and _doubts_points(column) and COMMA.plain(text):
            raise DataError(
                f"the point of {text} in the integer column {column.name!r} may begin a fraction or separate thousands "
                "(give --types decimal-point or decimal-comma)"
            )
        return float(plain)
    if len(plain) > _SAFE_DIGITS:
        is_exact = fits_64_bits(plain) and (not is_for_floats(column.kind) or float(plain) == int(plain))
        if not is_exact:
            raise DataError(
                f"{reprlib.repr(value)} would be rounded in the column {column.name!r} (a TEXT column keeps all digits)"
            )
    return plain if isinstance(value, str) else value


def _doubts_points(column: TargetColumn) -> bool:
    """Whether 1.234 may mean 1234 in this column."""
    return "INT" in column.kind and column.style is PLAIN and not column.takes_texts


def _no_number(text: str, column: TargetColumn) -> Value:
    """The value of a text that does not look like a number, for a column with numeric affinity. Raises NoNumber."""
    if not text.strip() and not column.takes_texts:  # even if the column is required, because '' is no number
        return None
    if not names_a_number(column.kind):  # BINARY and BYTEA have numeric affinity, too
        return _blob_or_text(text) if takes_blobs(column.kind, is_json=False) else text
    if text.lower().lstrip("+-") in _INFINITIES and not column.takes_texts:
        return float(text)
    if column.takes_texts or text in (column.own_texts or ()):
        return text
    raise NoNumber(text, column)


def _number_or_text(value: Value, column: TargetColumn) -> Value:
    """The value for a column that converts nothing, and holds numbers. A code such as 007 stays a text."""
    if value in ("1e999", "-1e999"):  # as an export writes infinity
        return float(value)
    plain = column.style.quantity(value) if isinstance(value, str) else None
    if plain is None:
        return _blob_or_text(value) if takes_blobs(column.kind, is_json=False) else value
    return int(plain) if is_integer(plain) else float(plain)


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


def _are_integers(fields: Sequence[Any], column: TargetColumn) -> bool:
    """Whether all of these are integers that SQLite reads from text, and stores exactly in this column."""
    most = _SAFE_DIGITS if is_for_floats(column.kind) else 18  # so many digits always fit into 64 bits
    try:
        text = "".join(fields)
        if not text.isascii() or "_" in text or "." in text:  # Python also reads 1_000, and other digits
            return False
        if max(map(len, fields), default=0) > most:
            return False
        # The first test is quick. With signs or blanks, `int` decides, by raising ValueError for what is no integer.
        return all(map(str.isdecimal, fields)) or len(list(map(int, fields))) > 0
    except (TypeError, ValueError):
        return False


def _reals_of(fields: Sequence[str]) -> list[float] | None:
    """The numbers of a column if all of them have a fraction; otherwise None."""
    text = "".join(fields)
    if not (text.isascii() and text.count(".") == len(fields)) or "_" in text:
        return None
    try:
        return list(map(float, fields))
    except ValueError:
        return None


def _blob_or_text(field: Value) -> Value:
    r"""The value of a field in a column for blobs: `\x` and hex digits become a blob, anything else stays as it is."""
    if isinstance(field, str) and field.startswith("\\x"):
        with suppress(ValueError):
            return bytes.fromhex(field[2:])
    return _storable(field)


def _storable(value: Value) -> Value:
    """Return the value in a form that SQLite can store: an integer of more than 64 bits becomes a text."""
    if isinstance(value, int) and not -(1 << 63) <= value < 1 << 63:
        return str(value)
    return value
