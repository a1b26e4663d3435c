"""Estimate when each entry was written. Entries have no time, but other things do:

a segment    was written up to the time of its file
metadata     was written at the election that began its term
many rows    hold the time at which they were written
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress
from datetime import datetime

from ..datadir.packed import PackedFolder
from .changes import Change
from .log import Log, LogEvent, elections

_Column = tuple[str, str]  # table and column

_SLACK = 2.0  # seconds between reading a clock and writing the entry, or between two clocks
_ISO = re.compile(r"(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d(?::\d\d)?)(\.\d{1,9})? ?(?:Z|([+-])(\d\d):?(\d\d))?")
_UNITS = (1e18, 1e9), (1e15, 1e6), (1e12, 1e3), (1e9, 1.0)  # nanoseconds, ..., seconds since 1970


class EntryClock:
    """Estimates the time of each entry, in order.

    A column of times counts as a clock as long as its new values lie between the times of the segments, and never run
    backwards. Of two columns in a row, only the earlier one can: the other one is in the future.
    """

    def __init__(self, log: Log) -> None:
        self._log = log
        self._elections = elections(log.files)
        self._begin = min([*self._elections.values(), *log.times], default=0.0)  # roughly that of the first segment
        if len(log.times) > 1 and log.has_times:  # take the first segment to have lasted as long as the second
            self._begin = 2 * log.times[0] - log.times[1]
        self._columns: dict[_Column | None, float] = {}  # the last value of each clock; infinite if it is none
        self._last = 0.0  # a time before which no further entry was written
        self._at = log.first - 1  # the entry that `_last` is from
        self._source: _Column | None = None  # the column that `_last` is from
        self.is_exact = False  # whether the last time was read, rather than estimated

    def time(self, event: LogEvent, changes: Iterable[Change] = ()) -> float:
        """The time of an entry that has changed these rows."""
        begin, end = self._log.bounds(event.index)
        segment = self._log.segment_of(event.index)
        found: dict[_Column | None, float] = {}
        for change in changes:
            found.update(self._new_times(change, begin or self._begin, end))
        if event.elected and event.term in self._elections:
            found = {None: self._elections[event.term]}
        # The end of the previous segment is a known time, too.
        if self._last < (begin or 0.0):
            self._last, self._at, self._source = begin or 0.0, self._log.ends[segment - 1], None
        found = {column: time for column, time in found.items() if time >= self._last - _SLACK}
        self.is_exact = bool(found)
        if found:
            self._source, time = min(found.items(), key=lambda one: one[1])
            self._last, self._at = min(max(time, self._last), end), event.index
        elif segment and self._at <= self._log.ends[segment - 1] and isinstance(self._log.files, PackedFolder):
            return end  # at most one interval late, however long the node was idle before
        elif self._last:  # spread the entries evenly between the last known time and the end of their segment
            part = (event.index - self._at) / max(self._log.ends[segment] - self._at, 1)
            return self._last + (end - self._last) * part
        return self._last or end

    def _new_times(self, change: Change, begin: float, end: float) -> dict[_Column | None, float]:
        """The times that a change has written into columns that may be clocks."""
        found: dict[_Column | None, float] = {}
        before, after = change.before or {}, change.after or {}
        for name, value in after.items():
            if before.get(name) != value and (time := time_of(value)):
                column = change.table, name
                if max(self._columns.get(column, 0.0), begin) - _SLACK <= time <= end + _SLACK:
                    self._columns[column] = found[column] = time
                else:
                    self._rule_out(column)
        first = min(found.values(), default=0.0)
        for later in [column for column, time in found.items() if time > first + _SLACK]:
            del found[later]
            self._rule_out(later)
        return found

    def _rule_out(self, column: _Column | None) -> None:
        """The column is not a clock, so what it has told is worth nothing."""
        self._columns[column] = float("inf")
        if self._source == column:
            self._last, self._source = 0.0, None


def time_of(value: object) -> float:
    """The time that a value may mean, in seconds since 1970, or 0."""
    if isinstance(value, str) and 16 <= len(value) <= 40 and (found := _ISO.fullmatch(value)):
        day, clock, fraction, sign, hours, minutes = found.groups()
        with suppress(ValueError):
            time = datetime.fromisoformat(f"{day}T{clock}+00:00").timestamp() + float(fraction or 0)
            offset = int(hours or 0) * 3600 + int(minutes or 0) * 60
            return time + offset if sign == "-" else time - offset
    elif isinstance(value, (int, float)):
        for least, unit in _UNITS:
            if least <= value < least * 1e3:
                return value / unit
    return 0.0
