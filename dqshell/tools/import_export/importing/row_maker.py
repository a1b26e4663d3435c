r"""Convert the records of an import to rows: one value for each column, with the right type.

The fields of csv and tsv are all texts. Each column decides what they become:

    INTEGER                        7       stays a text, which SQLite converts
    REAL                           1.5     the float 1.5
    REAL                           n/a     a bad record
    BLOB                           \x41    the blob x'41'
    no type, and it holds numbers  2.50    the float 2.5

This runs for every field of a file. So it works on the fields of many rows at once, in one flat list (a Pack) in which
`values[place::width]` is a column, and tests a whole column with one regular expression before it looks at single
values. A pack's `origin` is the function that returns the record for one of its rows.
"""

import re
import reprlib
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import chain, islice
from typing import Any

from ....driver.bulk.batch import DEFAULT, most_rows
from ....driver.bulk.pack import Pack
from ....driver.quirks.typed_values import Fitted, needs_fitting
from ....errors import DataError
from ....errors.classes import LocalProtocolError
from ....render.formulas import unmarked
from ....render.value_text import MarkedText
from ....wire.values import Value
from ..column_kinds import is_for_floats, is_for_numbers, names_a_number
from .blobs import with_blobs
from .file_records import Record, Records, as_lines, why_no_row
from .import_plan import FileForm
from .json_records import ObjectConverter
from .lookalikes import Lookalikes
from .numbers import COMMA, PLAIN, exported_as, fits_64_bits, is_integer, long_number
from .target_table import TargetColumn

type Convert = Callable[[Value], Value]

_SAFE_DIGITS = 15  # an integer with at most so many digits is stored exactly, even as a float
_INFINITIES = ("inf", "infinity")  # as sqlite3 and PostgreSQL write it

# For the lines of a column (see `as_lines`). The first two match only numbers that are stored exactly.
_INTEGERS = re.compile(r"\n(?:-?+[0-9]{1,18}+\n)*+").fullmatch
_SIMPLE_NUMBERS = {
    mark: re.compile(rf"\n(?:-?+[0-9]{{1,{_SAFE_DIGITS}}}+(?:\n|[{mark}][0-9]++(?:\n|[eE][-+]?[0-9]+\n)))*+").fullmatch
    for mark in ".,"
}
_EXPORTED_NUMBERS = re.compile(
    r"\n(?:(?:0|-?[1-9][0-9]{0,17}|-?(?:0|[1-9][0-9]{0,7})\.(?:0|[0-9]{0,6}[1-9]))\n)*+"
).fullmatch
_MAY_HAVE_NUMBER = re.compile(r"\n[^\S\n]*[-+]?[0-9.]+[eE\s]").search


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
    is_new     the table was created for this file, so a record may leave out its last fields

    For --on-conflict, the caller sets `lookalikes`.
    """

    def __init__(
        self,
        records: Records,
        columns: Sequence[TargetColumn],
        form: FileForm,
        null: str | None = None,
        *,
        defaults: Collection[int] = (),
        is_new: bool = False,
    ) -> None:
        self.lookalikes: Lookalikes | None = None
        self.names = [column.name for column in columns]
        self.records = records
        self.width = len(columns)
        self._null = null
        self._is_new = is_new
        # Whether a field may be a MarkedText without looking like a blob.
        self._may_have_marks = form.format in ("tsv", "xlsx") or any(column.holds_numbers for column in columns)
        self.padded = 0  # how many records of csv or tsv were filled with NULLs
        self._has_met_bad = False  # whether a chunk has had a bad record
        self._is_typed = not form.has_only_texts
        self._objects = ObjectConverter(self.names, defaults) if form.is_json else None
        if not self._is_typed and self.width == 1:  # an empty line is an empty field
            records.keeps_empty = True
        self._numbers: dict[int, TargetColumn] = {}  # by position, the columns of csv and tsv with numeric affinity
        self._dates: set[int] = set()  # the positions of the columns of csv and tsv for dates and times
        self._required: list[int] = []  # the positions of the columns in which NULL becomes an empty text
        self._converters: dict[int, Convert] = {}  # by position, for the columns that need one
        self._exported = [place for place, column in enumerate(columns) if column.keeps_notation]
        # By position, the columns in which a field may be a blob.
        self._blobs = {place: column for place, column in enumerate(columns) if column.reads_blobs is not False}
        self._choose_conversions(columns, form, defaults)

    def _choose_conversions(self, columns: Sequence[TargetColumn], form: FileForm, defaults: Collection[int]) -> None:
        for place, column in enumerate(columns):
            if not self._is_typed and is_for_numbers(column.kind) and not needs_fitting(column.kind):
                self._numbers[place] = column
                continue
            if not self._is_typed and needs_fitting(column.kind) and column.kind != "BOOLEAN":
                self._dates.add(place)
            if convert := _converter(column, form):
                self._converters[place] = _unless_default(convert) if place in defaults else convert
            if column.is_required and form.format == "csv" and self._null is None and not needs_fitting(column.kind):
                self._required.append(place)

    def skip(self, number: int) -> int:
        """Skip records, and return how many there were."""
        return sum(1 for _ in islice(self.records, number))

    def take(self, number: int, may_wait: bool) -> Chunk | None:
        """Take up to `number` records as a chunk.

        Returns None if there are no more. If `may_wait` is False, it also returns None unless that many records are in
        memory already, and can be split all at once.

        A chunk has more than `most_rows` only if it is split at once, because then it comes from the text in memory,
        whose size is limited. After a bad record, all chunks are small, because such a chunk is converted twice.
        """
        few = min(number, most_rows(self.width))
        if self._has_met_bad:
            number = few
        if not may_wait and (self._objects is not None or self.records.at_hand() < number):
            return None
        if taken := self.records.take(number, self.width):
            convert = partial(self._converted, taken, self.records.took_plain_fields)
            return self._chunk(taken.count, taken.origin, convert)
        records = list(islice(self.records, few)) if may_wait else []
        return self._chunk(len(records), records.__getitem__, partial(self.pack_records, records)) if records else None

    def _chunk(self, count: int, record: Callable[[int], Any], convert: Callable[[], Pack]) -> Chunk:
        """The chunk with the rows that `convert` makes, or without rows if a record is bad."""
        with suppress(DataError):  # all will be converted again, one by one
            pack = convert()
            if not self.lookalikes:  # --on-conflict looks at the values again
                with suppress(LocalProtocolError):  # it is raised again when the pack is sent
                    pack.compact()
            return Chunk(pack, count, record)
        self._has_met_bad = True
        return Chunk(None, count, record)

    def pack_records(self, records: Sequence[Record]) -> Pack:
        """The rows for these records. Raises DataError."""
        fields = list(chain.from_iterable(map(self.fields, records)))
        return self._converted(Pack(fields, self.width, records.__getitem__))

    def _converted(self, taken: Pack, is_plain: bool = False) -> Pack:
        """Convert the fields of a pack to values of the right types. Raises DataError."""
        fields = taken.values
        lines = "" if is_plain else self._lines(fields)
        if not self._is_typed and "'" in lines and "\n'" in lines:
            fields = [unmarked(field) if isinstance(field, str) else field for field in fields]
        has_hex = "\\" in lines and "\n\\x" in lines
        values = self._values(self._with_blobs(fields) if has_hex else fields)
        if has_hex or self._may_have_marks:
            fields, values = _without_marks(fields), _without_marks(values)
        pack = Pack(values, self.width, taken.origin, taken.bytes_in_file)
        if self.lookalikes:
            self.lookalikes.add_to(pack, fields)
        return pack

    def _lines(self, fields: Sequence[Value]) -> str:
        return as_lines([field for field in fields if isinstance(field, str)] if self._is_typed else fields)

    def _with_blobs(self, fields: Sequence[Value]) -> list[Value]:
        """Raises BlobInDoubt."""
        values = list(fields)
        for place, column in self._blobs.items():
            if "\n\\x" in self._lines(fields[place :: self.width]):
                values[place :: self.width] = with_blobs(fields[place :: self.width], column)
        return values

    def fields(self, record: Record) -> Sequence[Any]:
        """One field for each column. Raises DataError.

        Empty fields beyond the last column, which spreadsheets add, are removed. A short row of a sheet, or for a new
        table, is filled with NULLs.
        """
        if self._objects is not None:
            return self._objects.row(record[1])
        fields = self.records.fields(record)
        if len(fields) == self.width:
            return fields
        problem = f"expected {self.width} fields but found {len(fields)}"
        if any(field not in (None, "") for field in fields[self.width :]):
            raise DataError(problem)
        if len(fields) < self.width and not self._is_typed:
            if not self._is_new:
                raise DataError(problem)
            if reason := why_no_row(self.records, record[0], fields) or self._text_among_numbers(fields):
                raise DataError(f"{problem}, and {reason}")
            self.padded += 1
        return [*fields, *[None] * self.width][: self.width]

    def _text_among_numbers(self, fields: Sequence[str | None]) -> str:
        """Why one of these fields would have made its new column TEXT; "" if none would."""
        for place, field in enumerate(fields):
            column = self._numbers.get(place)
            if column and field and field != self._null and column.style.quantity(field) is None:
                return NoNumber(field, column).reason
        return ""

    def _values(self, fields: Sequence[Value]) -> Sequence[Value]:
        """Convert the fields of one or more rows. Raises DataError."""
        values = list(fields)
        if self._null is not None and not self._is_typed:
            values = [None if value == self._null else value for value in values]
        if self._required and None in values:
            for place in self._required:
                values[place :: self.width] = ["" if value is None else value for value in values[place :: self.width]]
        for place, column in self._numbers.items():
            values[place :: self.width] = _numbers(values[place :: self.width], column)
        for place in self._exported:
            values[place :: self.width] = _exported_numbers(values[place :: self.width], self._is_typed)
        for place, convert in self._converters.items():
            column_values = values[place :: self.width]
            if convert is _storable and int not in set(map(type, column_values)):
                continue
            if place in self._dates and not _MAY_HAVE_NUMBER(as_lines(column_values)):  # any other text stays as it is
                values[place :: self.width] = [text or convert(text) for text in column_values]
            else:
                values[place :: self.width] = map(convert, column_values)
        return values


def _without_marks(values: Sequence[Value]) -> Sequence[Value]:
    """The values, with an ordinary text for each MarkedText, which the driver does not know."""
    if MarkedText not in set(map(type, values)):
        return values
    return [str(value) if type(value) is MarkedText else value for value in values]


def _converter(column: TargetColumn, form: FileForm) -> Convert | None:
    """The function that converts the values for a column, if they need one.

    A column "needs fitting" if some values in it would crash a server, as for BOOLEAN (see typed_values.py).
    """
    if needs_fitting(column.kind):
        return Fitted(column.name, column.kind, has_nulls=form.format == "csv").__getitem__
    if is_for_numbers(column.kind):
        return partial(_number, column=column)
    if column.reads_numbers and form.has_only_texts and not column.is_as_written:
        return partial(_number_or_text, column=column)
    return _storable if form.is_json else None


def _unless_default(convert: Convert) -> Convert:
    return lambda value: value if value is DEFAULT else convert(value)


def _numbers(texts: list[Any], column: TargetColumn) -> list[Value]:
    """What `_number` makes of each of these fields, but much faster if all are simple numbers or NULL."""
    present = list(filter(None, texts))
    if len(present) < len(texts) and "" in texts and not column.takes_texts:
        texts = [None if text == "" else text for text in texts]
    if lines := _one_in_each_line(present):
        mark = column.style.mark
        if not is_for_floats(column.kind) and _INTEGERS(lines):
            return texts
        if not _doubts_points(column) and _SIMPLE_NUMBERS[mark](lines):
            if mark == "." and lines.count(".") == len(texts):  # each has a point
                return list(map(float, texts))
            return [float(text.replace(mark, ".")) if text and mark in text else text for text in texts]
    return [_number(text, column) for text in texts]


def _one_in_each_line(texts: Sequence[str]) -> str:
    """`as_lines` of these texts; "" if one of them has a line end of its own, or has become a blob."""
    try:
        lines = as_lines(texts)
    except TypeError:
        return ""
    return lines if lines.count("\n") == len(texts) + 1 else ""


def _exported_numbers(fields: list[Any], is_sheet: bool) -> list[Value]:
    """The values for a column that converts nothing: a field is a number only if `export` writes that number so."""
    texts = [field for field in fields if type(field) is str]
    lines = _one_in_each_line(texts)
    if lines and not _MAY_HAVE_NUMBER(lines):
        return fields
    convert = _int_or_float if _EXPORTED_NUMBERS(lines) else exported_as
    if is_sheet:
        convert = long_number
    return [field if type(field) is not str or (number := convert(field)) is None else number for field in fields]


def _int_or_float(plain: str) -> int | float:
    return float(plain) if "." in plain else int(plain)


def _number(value: Value, column: TargetColumn) -> Value:
    """The value for a column with numeric affinity. Raises DataError for one that is no number, or would be rounded.

    A REAL is read here, because SQLite may store a neighbour of the nearest number.
    """
    if not (isinstance(value, str) or (isinstance(value, int) and abs(value) >= 10**_SAFE_DIGITS)):
        return value
    text = str(value)
    plain = column.style.plain(text)
    if plain is None or ("'" in text and (column.takes_texts or not names_a_number(column.kind))):  # as in 1'000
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
    if not names_a_number(column.kind):
        return text
    if text.lower().lstrip("+-") in _INFINITIES and not column.takes_texts:
        return float(text)
    if column.takes_texts or text in (column.own_texts or ()):
        return text
    raise NoNumber(text, column)


def _number_or_text(value: Value, column: TargetColumn) -> Value:
    """The value for a column that converts nothing, and holds numbers. A code such as 007 stays a text."""
    if not isinstance(value, str) or isinstance(value, MarkedText):
        return value
    if value in ("1e999", "-1e999"):  # as an export writes infinity
        return float(value)
    plain = column.style.quantity(value)
    if plain is None:
        return value
    return int(plain) if is_integer(plain) else float(plain)


def _storable(value: Value) -> Value:
    """Return the value in a form that SQLite can store: an integer of more than 64 bits becomes a text."""
    if isinstance(value, int) and not -(1 << 63) <= value < 1 << 63:
        return str(value)
    return value
