"""Show the values of a file to the columns whose numbers are still to be decided (see numbers.py).

The short records for a new table come last, in a second reading. By then it is known which columns have numbers, and a
short record with a text in such a column is no row, but something like a footer.
"""

from collections import deque
from collections.abc import Callable, Collection, Sequence
from contextlib import AbstractContextManager
from functools import partial
from itertools import batched, islice
from typing import Any

from ....errors import DataError
from ....system.interrupts import raise_if_interrupted
from .delimited_records import Field
from .file_records import RECORDS_AT_ONCE, Record, Records, fields_in_bulk, why_no_row
from .import_plan import ImportPlan
from .numbers import COMMA, POINT, ColumnNumbers

# Opens the records, as far as they can be read in advance.
type Surveyed = Callable[[], AbstractContextManager[Records]]


class ColumnValues:
    """Fills `columns`, which has some of the `width` columns by position. `detected` are the new ones without a type.

    Such a column is left once it must be TEXT. `has_nulls` says whether a NULL was seen.
    """

    def __init__(
        self, plan: ImportPlan, width: int, columns: dict[int, ColumnNumbers], detected: Collection[int]
    ) -> None:
        self.has_nulls = False
        self._null = plan.null
        self._skipped = plan.skip if detected else 0  # a resumed import must see all records, to choose the same styles
        self._width = width
        self._left = dict(columns)
        self._detected = detected
        self._has_short_records = False

    def read(self, surveyed: Surveyed) -> None:
        with surveyed() as records:
            deque(islice(records, self._skipped), maxlen=0)
            for fields in fields_in_bulk(records, self._width, partial(self._if_whole, records)):
                self.has_nulls = self.has_nulls or (not all(fields) and None in fields)
                self._see(fields)
                if not self._left:
                    return
        if self._has_short_records and self._detected:
            numeric = {place for place, numbers in self._left.items() if numbers.has_numbers}
            with surveyed() as records:
                for batch in batched(islice(records, self._skipped, None), RECORDS_AT_ONCE, strict=False):
                    self._see([field for record in batch for field in self._if_short_row(records, record, numeric)])

    def _see(self, fields: Sequence[Field]) -> None:
        raise_if_interrupted()
        null = self._null
        for place, numbers in list(self._left.items()):
            texts: Sequence[Any] = fields[place :: self._width]
            if null is not None or not all(texts):
                texts = [text for text in texts if text is not None and text != null]
            numbers.see(texts)
            if numbers.is_text and place in self._detected:
                del self._left[place]

    def _fields(self, records: Records, record: Record) -> Sequence[Field]:
        """Up to `width` fields of a record; none if it is bad, or has more."""
        try:
            fields = records.fields(record)
        except DataError:
            return ()
        return () if any(fields[self._width :]) else fields[: self._width]

    def _if_whole(self, records: Records, record: Record) -> Sequence[Field]:
        fields = self._fields(records, record)
        self._has_short_records |= 0 < len(fields) < self._width
        return fields if len(fields) == self._width else ()

    def _if_short_row(self, records: Records, record: Record, numeric: Collection[int]) -> Sequence[Field]:
        fields = self._fields(records, record)
        if len(fields) == self._width or why_no_row(records, record[0], fields):
            return ()
        values = [field for place, field in enumerate(fields) if place in numeric and field and field != self._null]
        is_row = all(POINT.quantity(value) or COMMA.quantity(value) for value in values)
        return [*fields, *[None] * (self._width - len(fields))] if is_row else ()
