"""Find first and last records that do not belong to the table, such as units below the header or a final sum.

Spreadsheets often have such lines, like the last one here:

    id,item,price
    1,tea,1.5
    2,milk,0.9
    Total,,2.4

They are imported like all others, because this is only a guess. loading.py shows each chunk of records to StrayRecords,
and run.py warns of the suspicious lines at the end.
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterator, Sequence

from ....errors import DataError
from .dialect import is_number
from .records import Record, Records
from .rows import Chunk

_MIN_COLUMNS = 3  # with fewer columns, no record is suspicious


class StrayRecords:
    """Keeps both ends of a file, to judge them after the import.

    A record at either end is suspicious if it is empty. It is also suspicious if at most half of its columns have a
    value, while the record next to it has more than half. The last record is suspicious, too, if it begins with a word
    such as "Total" below a number.
    """

    def __init__(self) -> None:
        self._first: list[Record] = []
        self._chunks: deque[Chunk] = deque(maxlen=2)  # the last ones, because a single one may be short

    def see(self, chunk: Chunk) -> None:
        """Look at the next chunk."""
        self._first = self._first or _records_between(chunk, 0, 2)
        self._chunks.append(chunk)

    def suspicious_lines(self, records: Records) -> Iterator[int]:
        """Yield the lines of the suspicious records. `records` is the reader that splits them into fields.

        A Record is a tuple that begins with the number of its line. With fewer than three records, none is suspicious.
        """
        ends = [record for chunk in self._chunks for record in _records_between(chunk, chunk.count - 2, chunk.count)]
        last = ends[-2:]
        if len(last) < 2 or len(self._first) < 2 or last[0][0] == self._first[0][0]:
            return

        def fields(record: Record) -> Sequence[object]:
            try:
                return records.fields(record)
            except DataError:
                return ()

        first, second, last_but_one, end = map(fields, (*self._first, *last))
        if _is_odd(first, second):
            yield self._first[0][0]
        if _is_odd(end, last_but_one) or _is_total(end, last_but_one):
            yield last[1][0]


def _records_between(chunk: Chunk, begin: int, end: int) -> list[Record]:
    """The records at these positions, as far as there are any."""
    return [chunk.record(place) for place in range(max(begin, 0), min(end, chunk.count))]


def _is_odd(fields: Sequence[object], neighbour: Sequence[object]) -> bool:
    """Whether a record is empty, or mostly empty beside a neighbour that is not."""
    return _is_sparse(fields) and (not any(fields) or not _is_sparse(neighbour))


def _is_sparse(fields: Sequence[object]) -> bool:
    return len(fields) >= _MIN_COLUMNS and 2 * sum(field not in (None, "") for field in fields) <= len(fields)


def _is_total(fields: Sequence[object], above: Sequence[object]) -> bool:
    """Whether the first value of a record is a text without digits, below a number."""
    for field, number in zip(fields, above, strict=False):
        if field not in (None, ""):
            return isinstance(field, str) and not re.search("[0-9]", field) and is_number(number)
    return False
