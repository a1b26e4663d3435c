"""Read a file as records: what the readers of all formats have in common.

A record is the part of an imported file that becomes one row, together with the number of its line for messages. In
csv, the third line `7,Ada` is the record (3, ["7", "Ada"]). Each format has a subclass of Records, which survey.py
chooses and row_maker.py reads from.

Text is read in large blocks. Its lines are taken one by one, or many at once as a Pack (the values for one INSERT),
which is faster.
"""

import re
from codecs import BOM_UTF8
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from itertools import chain, islice
from typing import Any, Protocol

from ....driver.bulk.pack import Pack
from ....errors import DataError, InterfaceError

type Record = tuple[int, Any]  # its line, and its fields, its text, or a JSON value


class Readable(Protocol):
    """A file that can be read once."""

    def read(self, size: int) -> bytes: ...


_READ_BYTES = 1 << 18
# Such as "(2 rows)", "Source: UN", "=====", a sentence, and a row with another separator.
_REMARK = re.compile(r"#|\(?\d+ rows?\b|\(\d+ .+\)$|\w+: |\W+$|\S+ +\S+ +\S|.*[,;|\t]").match
_IS_REMARK = "the line looks like a footer or a comment"
RECORDS_AT_ONCE = 1000
MAX_RECORD_BYTES = 128 << 20  # a longer record has a quote that was never closed


class Records:
    """Iterates over the records of a file. Skips blank lines, unless it `keeps_empty`."""

    keeps_empty = False
    quote = b""  # the character that may enclose a field
    doubts_backslashes = False  # a record with a backslash is bad, because that may be an escape
    marks_blobs = marks_numbers = False  # a quoted field that looks like a blob, or like a number, is a MarkedText
    took_plain_fields = False  # no field of the last Pack from `take` has the mark of a formula, or a backslash
    skips_separators = False  # a line of nothing but separators is blank, too, as when a spreadsheet has saved it

    def __iter__(self) -> Iterator[Record]:
        return self

    def __next__(self) -> Record:
        raise NotImplementedError

    def fields(self, record: Record) -> Sequence[Any]:
        """The fields of a record, in their order; () in a format that has no such fields. Raises DataError."""
        return ()

    def oddity(self, line: int) -> str:
        """What the surroundings of the short record in this line show against its being a row; "" if nothing."""
        return ""

    def at_hand(self) -> int:
        """The number of lines that are in memory already. Taking fewer than that never waits for the file."""
        return 0

    def take(self, most: int, width: int) -> Pack | None:
        """Take up to `most` records together, as one Pack. Their values are not converted to the types of the columns.

        That works only if each record has `width` fields, and needs no special treatment. If not, this takes nothing
        and returns None, and the caller must read the records one by one.
        """
        return None


class RecordsInLines(Records):
    """The base of the readers of text files, whose records consist of lines."""

    def __init__(self, file: Readable, separator: bytes = b"\n") -> None:
        self._lines = LineReader(file, separator)
        self._unended = 0  # the line in which a record without a line end begins
        self._set_apart: set[int] = set()  # the lines below a blank one that have a single field

    def oddity(self, line: int) -> str:
        if line == self._unended:
            return "the file ends without a line end, so it may be cut off"
        return _IS_REMARK if line in self._set_apart else ""

    def skip_lines(self, number: int) -> None:
        for _ in range(number):
            next(self._lines, None)

    def at_hand(self) -> int:
        return self._lines.at_hand()


class BehindMargin(Records):
    """Reads a table that does not begin in the first column. It drops the `margin` empty fields on the left."""

    def __init__(self, records: Records, margin: int) -> None:
        self._records = records
        self._margin = margin

    def __next__(self) -> Record:
        return next(self._records)

    def oddity(self, line: int) -> str:
        return self._records.oddity(line)

    def fields(self, record: Record) -> Sequence[Any]:
        fields = self._records.fields(record)
        if any(field not in (None, "") for field in fields[: self._margin]):
            raise DataError("the record has a value to the left of the table, where the first records have none")
        return fields[self._margin :]


def why_no_row(records: Records, line: int, fields: Sequence[str | None]) -> str:
    """What shows that a short record is no row which has left out its last fields; "" if nothing does."""
    return _IS_REMARK if len(fields) == 1 and _REMARK(fields[0] or "") else records.oddity(line)


def fields_in_bulk(
    records: Records, width: int, fields_of: Callable[[Record], Sequence[Any]]
) -> Iterator[Sequence[Any]]:
    """Yield the fields of many records at a time, in one flat list.

    `fields_of` is asked about each record that may be unusual. It returns `width` fields, or none to leave it out.
    """
    while True:
        if taken := records.take(RECORDS_AT_ONCE, width):
            yield taken.values
        elif batch := list(islice(records, RECORDS_AT_ONCE)):
            yield list(chain.from_iterable(map(fields_of, batch)))
        else:
            return


def as_lines(fields: Sequence[Any]) -> str:
    """The texts among the fields of csv or tsv, with a line end before and behind each. Empty ones are left out.

    One search in all of them is much faster than one for each field.
    """
    return "\n".join(["", *filter(None, fields), ""])


def count_misfits(records: Records) -> int:
    """How many records are bad, or have another number of fields than most have."""
    widths: Counter[int] = Counter()
    misfits = 0
    for record in records:
        try:
            widths[len(records.fields(record))] += 1
        except DataError:
            misfits += 1
    return misfits + widths.total() - max(widths.values(), default=0)


class LineReader:
    """Iterates over the lines of a file. Each comes without its separator, and with whether it had one.

    A file that ends with a separator has no empty line after it. Raises InterfaceError if a line is too long.
    """

    def __init__(self, file: Readable, separator: bytes) -> None:
        self.number = 1  # of the next line
        self._blocks = blocks(file, separator)
        self._separator = separator
        self._lines: list[bytes] = []
        self._next = 0  # the index of the next line in `_lines`
        self._ended = True  # whether a separator follows the last of `_lines`

    def __iter__(self) -> Iterator[tuple[bytes, bool]]:
        return self

    def __next__(self) -> tuple[bytes, bool]:
        if self._next == len(self._lines) and not self._fill():
            raise StopIteration
        line = self._lines[self._next]
        self._next += 1
        self.number += 1
        return line, self._ended or self._next < len(self._lines)

    def at_hand(self) -> int:
        """The number of complete lines in memory."""
        # A last line without a separator does not count. This is called for each record, so it avoids a branch.
        return len(self._lines) - self._next - (not self._ended)

    def peek(self, most: int) -> list[bytes]:
        """Up to `most` of the next complete lines, without taking them. Empty only if there are no more."""
        if self.at_hand() < most and self._ended:
            self._fill()
        return self._lines[self._next : self._next + min(most, self.at_hand())]

    def rest(self) -> Iterator[bytes]:
        """The remaining complete lines in memory."""
        return map(self._lines.__getitem__, range(self._next, self._next + self.at_hand()))

    def skip(self, number: int) -> int:
        """Take this `number` of lines, which `peek` has shown. Returns the line number of the first of them."""
        first = self.number
        self._next += number
        self.number += number
        return first

    def _fill(self) -> bool:
        """Read another block. Returns False at the end of the file."""
        block = next(self._blocks, None)
        if block is None:
            return False
        data, self._ended = block
        self._lines = self._lines[self._next :] + data.split(self._separator)
        self._next = 0
        return True


def blocks(file: Readable, separator: bytes) -> Iterator[tuple[bytes, bool]]:
    """The file in pieces of whole lines. Each comes without its last separator, and with whether there was one."""
    parts: list[bytes] = []  # of an incomplete line
    size = 0
    bom = BOM_UTF8  # removed only from the first block
    while data := file.read(_READ_BYTES):
        block, ends, data = data.rpartition(separator)
        if ends:
            yield b"".join([*parts, block]).removeprefix(bom), True
            parts = []
            size = 0
            bom = b""
        parts.append(data)
        size += len(data)
        if size > MAX_RECORD_BYTES:
            raise InterfaceError(f"a record of more than {MAX_RECORD_BYTES >> 20} MiB cannot be imported")
    if data := b"".join(parts).removeprefix(bom):
        yield data, False


def text_of(data: bytes) -> str:
    """Decode UTF-8. Invalid bytes become lone surrogates, which encode to the same bytes again."""
    return data.decode("utf-8", "surrogateescape")
