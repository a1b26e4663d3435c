"""Estimate when each entry of the log was written, for the times that `history` shows.

Entries have no time, but other things do:

    a segment           was written up to the modification time of its file
    a metadata file     was written at the election that began its term
    many rows           hold the time at which they were written, in a column like created_at

Between these, entries are spread evenly. If entry 100 wrote created_at = 12:00, and its segment ends with entry 110 at
12:10, then entry 105 is estimated at 12:05.

An archive (a PackedFolder) notes the time of each copy that `dqshell archive` has made. There, an entry simply gets the
time of the copy that brought it, unless that entry, or an earlier one of the same copy, has an exact time.
"""

import re
from collections.abc import Iterable
from contextlib import suppress
from datetime import datetime

from ..recovery.packed import PackedFolder
from .changes import Change
from .log import Log, LogEvent, elections

type _Column = tuple[str, str]  # table and column

_SLACK_SECONDS = 2.0  # seconds between reading a clock and writing the entry, or between two clocks
_ISO = re.compile(r"(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d(?::\d\d)?)(\.\d{1,9})? ?(?:Z|([+-])(\d\d):?(\d\d))?")
# The size of a number tells whether it counts nanoseconds, microseconds, milliseconds or seconds since 1970.
# Each pair has the least such value, and how many of that unit make a second.
_TIMESTAMP_UNITS = (1e18, 1e9), (1e15, 1e6), (1e12, 1e3), (1e9, 1.0)


class EntryClock:
    """Estimates the time of each entry, in order.

    A column of times counts as a clock as long as its new values lie between the times of the segments, and never run
    backwards. If a row gets two different times, only the earlier one counts, since the other lies in the future.

    Segments are numbered from 0. For each, `log.ends` has its last entry, and `log.times` the time of its file.
    `log.has_times` is False if these times are so close together that they may come from copying the directory.
    """

    def __init__(self, log: Log) -> None:
        self._log = log
        self._elections = elections(log.files)
        self._begin = min([*self._elections.values(), *log.times], default=0.0)  # roughly when the log begins
        if len(log.times) > 1 and log.has_times:  # take the first segment to have lasted as long as the second
            self._begin = 2 * log.times[0] - log.times[1]
        self._columns: dict[_Column | None, float] = {}  # the last time in each column; infinite if it is no clock
        self._known_time = 0.0  # a time before which no further entry was written
        self._known_entry = log.first - 1  # the entry that has this time
        self._known_by: _Column | None = None  # the column that has told it; None for a file
        self.is_exact = False  # whether the last time was read, rather than estimated

    def time(self, event: LogEvent, changes: Iterable[Change] = ()) -> float:
        """Estimate the time of an entry that has changed these rows, and set `is_exact`.

        The first case that applies gives the time:

        - The entry has an exact time: that of its election if it is the first entry of a term (`event.elected`), or
          else the earliest time in its rows. A time that is earlier than `_known_time` is ignored.
        - In an archive, no earlier entry of the same copy had an exact time. The entry gets the time of that copy.
        - An earlier time is known. The entry is placed between that time and the end of its segment.
        - No time is known. The entry gets the time of the end of its segment.
        """
        begin, end = self._log.bounds(event.index)  # the times of its segment; the first one has no `begin`
        segment = self._log.segment_of(event.index)
        times: dict[_Column | None, float] = {}
        for change in changes:
            times.update(self._new_times(change, begin or self._begin, end))
        if event.elected and event.term in self._elections:
            times = {None: self._elections[event.term]}
        # The end of the previous segment is a known time, too.
        if begin and self._known_time < begin:
            self._known_time = begin
            self._known_entry = self._log.ends[segment - 1]
            self._known_by = None
        times = {column: time for column, time in times.items() if time >= self._known_time - _SLACK_SECONDS}
        self.is_exact = bool(times)
        if times:
            self._known_by, time = min(times.items(), key=lambda item: item[1])
            self._known_time = min(max(time, self._known_time), end)
            self._known_entry = event.index
        elif segment and self._known_entry <= self._log.ends[segment - 1] and isinstance(self._log.files, PackedFolder):
            return end  # late by at most the time between two copies, however long the node was idle
        elif self._known_time:  # spread the entries evenly between the last known time and the end of their segment
            fraction = (event.index - self._known_entry) / max(self._log.ends[segment] - self._known_entry, 1)
            return self._known_time + (end - self._known_time) * fraction
        return self._known_time or end  # the exact time from above; or, if no time is known, the end of the segment

    def _new_times(self, change: Change, begin: float, end: float) -> dict[_Column | None, float]:
        """Return the times that a change has written into columns that may be clocks."""
        times: dict[_Column | None, float] = {}
        before, after = change.before or {}, change.after or {}
        for name, value in after.items():
            if before.get(name) != value and (time := time_of(value)):
                column = change.table, name
                # A clock's time lies within the segment, and is not before the last time in the same column.
                if max(self._columns.get(column, 0.0), begin) - _SLACK_SECONDS <= time <= end + _SLACK_SECONDS:
                    self._columns[column] = times[column] = time
                else:
                    self._rule_out(column)
        # A time that is later than another in the same row lies in the future, like a date of expiry.
        earliest = min(times.values(), default=0.0)
        for later in [column for column, time in times.items() if time > earliest + _SLACK_SECONDS]:
            del times[later]
            self._rule_out(later)
        return times

    def _rule_out(self, column: _Column | None) -> None:
        """Note that a column is not a clock, and forget what it has told."""
        self._columns[column] = float("inf")
        if self._known_by == column:
            self._known_time, self._known_by = 0.0, None


def time_of(value: object) -> float:
    """The time that a value may mean, in seconds since 1970, or 0."""
    if isinstance(value, str) and 16 <= len(value) <= 40 and (match := _ISO.fullmatch(value)):
        day, clock, fraction, sign, hours, minutes = match.groups()
        with suppress(ValueError):
            time = datetime.fromisoformat(f"{day}T{clock}+00:00").timestamp() + float(fraction or 0)
            offset = int(hours or 0) * 3600 + int(minutes or 0) * 60
            if sign == "-":
                offset = -offset
            return time - offset
    elif isinstance(value, (int, float)) and value >= _TIMESTAMP_UNITS[-1][0]:
        for least, per_second in _TIMESTAMP_UNITS:
            if least <= value < least * 1e3:
                return value / per_second
    return 0.0
