"""Check in the raw bytes of a transaction's rows whether any can contain a text, so that a search can skip the rest.

`history --grep alice` would otherwise decode every changed row in the log. SQLite stores a row as a record:

    record  the size of its header; for each column, a number that tells the type and the size; the values

Texts and blobs are stored as they are. So if no record of a transaction has the bytes "alice", in any letter case, none
of its values has. The sieve only saves work: if the bytes do not tell, the rows are decoded and searched as usual.

The estimated time of an entry depends on the times in all rows before it (see entry_times.py). So the sieve takes the
values that may be times from the rows that it passes over, and a search shows the same times as the whole list.

On the logs of `./dev bench grep`, it makes the search for a rare text about 1.8 times as fast if the rows are small, as
those of LXD are, and 1.3 times as fast if they are as large as those of Kubernetes.
"""

import re
from functools import lru_cache
from struct import unpack
from typing import NamedTuple

from ...node_data.replay.btree import Cell, Read, record_of, varint
from ...node_data.replay.page_schema import TableDecoder, UnreadableRows
from ...system.interrupts import raise_if_interrupted
from .changes import Change, RowChanges, Side, TouchedRows
from .entry_times import time_of

TIMES = "times"
"""The kind of a Change that is only for the clock: of the columns, it has those that may hold a time."""

type _Times = dict[str, int | float | str]  # by column

_IN_A_NUMBER = re.compile(r"[-+.e0-9]+|[-inf]+")  # as Python prints numbers
_NOT_STORED = re.compile("[\ufffd\ud800-\udfff]")  # these characters stand for bytes that are not UTF-8
_ASCII = bytes(range(128))

# The types in a record's header. From 12 on, even ones are blobs and odd ones are texts.
_NULL, _INTEGER_32, _REAL, _ZERO, _ONE, _EMPTY_BLOB = 0, 4, 7, 8, 9, 12
_BYTES_BY_TYPE = 0, 1, 2, 3, 4, 6, 8, 8, 0, 0, 0, 0  # the size of a value of each type below 12
_TIME_SIZES = range(16, 161)  # in bytes; a time has 16 to 40 characters


class _Field(NamedTuple):
    """The type of a value, and its place in a record."""

    column: int
    type: int
    begin: int
    end: int


class _Layout(NamedTuple):
    """What the header of a record tells."""

    columns: int
    size: int  # of the whole record, in bytes
    numbers: list[_Field]
    times: list[_Field]  # the numbers and texts whose size allows them to be a time


class _MustDecode(Exception):
    """A row may contain the text, or its bytes do not tell."""


class Sieve:
    """Passes over the transactions whose rows do not contain `text`, in any letter case.

    Those with more than `most_rows` rows are decoded in any case. history.py orders the times differently after so
    large a transaction, and would not notice its size from the TIMES alone.
    """

    def __init__(self, text: str, most_rows: float) -> None:
        self._most_rows = most_rows
        self._text = text.casefold()
        self._bytes = self._text.encode("utf-8", "ignore")
        self._is_numeric = bool(_IN_A_NUMBER.fullmatch(self._text))  # the text may be a part of a number
        self._is_stored = not _NOT_STORED.search(self._text)  # a record would have the text as these very bytes

    def sift(self, rows: RowChanges, touched: TouchedRows, after: Read) -> list[Change] | None:
        """Return the TIMES in the rows of a transaction, or None if these rows must be decoded.

        The bytes are enough only if the transaction has left the schema alone (`touched.old is touched.new`), and if we
        know the table and the earlier content of each page. `touched.before` and `touched.after` have a Side for each
        table: its encoded rows before or after the transaction. `after` reads a page as the transaction has left it,
        and `rows.pages.read` as it was before.
        """
        is_plain = touched.old is touched.new and not touched.unknown and not touched.has_unknown_table
        if not (is_plain and self._is_stored and rows.is_utf_8):
            return None
        changes = []
        count = 0
        try:
            for name, side in {**touched.before, **touched.after}.items():
                table, unchanged = rows.table(name, side.definition.sql), touched.unchanged(name)
                new = self._sift_side(table, touched.after.get(name), unchanged, after)
                old = self._sift_side(table, touched.before.get(name), unchanged, rows.pages.read)
                count += len(old) + len(new)
                if table.is_rowid or not table.keys:  # the rowid is the row's key, also if there is no primary key
                    changes += [Change(name, TIMES, None, old.get(key), new[key]) for key in sorted(new) if new[key]]
                elif any(time_of(value) for times in new.values() for value in times.values()):
                    return None  # to order these rows, and to pair old with new ones, their keys must be decoded
        except _MustDecode, UnreadableRows, IndexError:
            return None
        return changes if count <= self._most_rows else None

    def _sift_side(
        self, table: TableDecoder, side: Side | None, unchanged: set[int | bytes], read: Read
    ) -> dict[int | bytes, _Times]:
        """Do what `_sift_row` does for the changed rows of a table, before or after the transaction."""
        if side is None:
            return {}
        return {key: self._sift_row(table, cell, read) for key, cell in side.cells.items() if key not in unchanged}

    def _sift_row(self, table: TableDecoder, cell: Cell, read: Read) -> _Times:
        """Return the values of a row that may be times. Raises _MustDecode, and IndexError for a damaged record."""
        raise_if_interrupted()
        record = record_of(cell, read)
        layout = _layout(record[: varint(record, 0)[0]])
        # A value that the record lacks comes from the table's definition: a default, or a generated column.
        if layout.columns != len(table.columns) or table.has_generated or layout.size != len(record):
            raise _MustDecode
        if self._is_in(record) or time_of(cell.rowid):  # a rowid that may be a time is not in `layout.times`
            raise _MustDecode
        if self._is_numeric:
            numbers = [cell.rowid or 0, *(_value(record, field) for field in layout.numbers)]
            # A column of the type REAL stores whole numbers as integers.
            if any(self._text in f"{number} {float(number)}" for number in numbers):
                raise _MustDecode
        return {table.columns[field.column]: _value(record, field) for field in layout.times}

    def _is_in(self, record: bytes) -> bool:
        """Whether these bytes contain the text."""
        others = record.translate(None, _ASCII).decode("utf-8", "ignore")  # the characters that are not ASCII
        if others.casefold() == others:  # then only ASCII letters have to be folded, which is many times faster
            return self._bytes in record.lower()
        return self._text in record.decode("utf-8", "ignore").casefold()


@lru_cache(maxsize=1024)
def _layout(header: bytes) -> _Layout:
    """Decode the header of a record. Many rows of a table have the same one. Raises IndexError."""
    end, offset = varint(header, 0)
    columns, numbers, times = 0, [], []
    while offset < len(header):
        kind, offset = varint(header, offset)
        size = _BYTES_BY_TYPE[kind] if kind < _EMPTY_BLOB else (kind - _EMPTY_BLOB) // 2
        field = _Field(columns, kind, end, end + size)
        if _NULL < kind <= _ONE:
            numbers.append(field)
        # A time is an integer of at least 32 bits, a real number, or a text (an odd type) of a fitting size.
        if _INTEGER_32 <= kind <= _REAL or (kind % 2 and size in _TIME_SIZES):
            times.append(field)
        columns += 1
        end += size
    return _Layout(columns, end, numbers, times)


def _value(record: bytes, field: _Field) -> int | float | str:
    """Decode a number or a text."""
    data = record[field.begin : field.end]
    if field.type > _EMPTY_BLOB:
        return data.decode("utf-8", "replace")
    if field.type == _REAL:
        return float(unpack(">d", data)[0])
    if field.type >= _ZERO:  # the integers 0 and 1 have types of their own, and no bytes
        return field.type - _ZERO
    return int.from_bytes(data, "big", signed=True)
