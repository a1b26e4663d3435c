"""Estimate when each entry of the log was written, for the times that `history` shows.

Entries have no time, but other things do:

    a segment           was written up to the modification time of its file
    a metadata file     was written at the election that began its term, if it has a vote, and otherwise at or after it
    many rows           hold the time at which they were written, in a column like created_at

Between these, entries are spread evenly. If entry 100 wrote created_at = 12:00, and its segment ends with entry 110 at
12:10, then entry 105 is estimated at 12:05. That serves --since and --until, but the user is shown 12:00..12:10.

An archive (a PackedFolder) notes the time of each copy that `dqshell archive` has made. There, an entry simply gets the
time of the copy that brought it, unless that entry, or an earlier one of the same copy, has an exact time.
"""

import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from datetime import datetime
from math import ceil, inf
from typing import NamedTuple

from ...node_data.places.packed import PackedFolder
from ...node_data.replay.timed_log import COPY_SECONDS, Log, LogEvent, elections
from .changes import Change

type _Column = tuple[str, str]  # table and column

_SLACK_SECONDS = 2.0  # seconds between reading a clock and writing the entry, or between two clocks
_MAX_ERROR_SECONDS = 15.0  # of a time that is shown without its bounds; LXD writes a heartbeat every 10 s
_ISO = re.compile(r"(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d(?::\d\d)?)(\.\d{1,9})? ?(?:Z|([+-])(\d\d):?(\d\d))?")
# The size of a number tells whether it counts nanoseconds, microseconds, milliseconds or seconds since 1970.
# Each pair has the least such value, and how many of that unit make a second.
_TIMESTAMP_UNITS = (1e18, 1e9), (1e15, 1e6), (1e12, 1e3), (1e9, 1.0)


class EntryTime(NamedTuple):
    """When an entry was written, in seconds since 1970. Only the bounds are certain."""

    estimate: float
    earliest: float | None  # None if nothing shows how old the entry is
    latest: float
    is_exact: bool = False  # whether the time was read from a row or a file

    def not_after(self, time: float) -> EntryTime:
        earliest = None if self.earliest is None else min(self.earliest, time)
        return EntryTime(min(self.estimate, time), earliest, min(self.latest, time), self.is_exact)

    def shown(self, written: Callable[[float], str]) -> str:
        """~TIME if that is right within seconds, or else TIME..TIME or <TIME. `written` gives a date and a time."""
        if self.earliest is None:
            return f"<{written(ceil(self.latest))}"
        if self.latest - self.earliest <= _MAX_ERROR_SECONDS:
            return f"~{written(self.estimate)}"
        begin = written(self.earliest)
        same_day = begin.partition(" ")[0] + " "
        return f"{begin}..{written(ceil(self.latest)).removeprefix(same_day)}"


class EntryClock:
    """Finds the time of each entry, in order.

    A column of times counts as a clock as long as its new values lie between the times of the segments, and never run
    backwards. If a row gets two different times, only the earlier one counts, since the other lies in the future.

    Segments are numbered from 0. For each, `log.ends` has its last entry, and `log.times` the time of its file.
    `log.has_times` is False if these times are so close together that they may come from copying the directory.
    """

    def __init__(self, log: Log) -> None:
        self._log = log
        self._elections = elections(log.files)  # no entry of an earlier term is later
        times = [*self._elections.values(), *log.times]
        may_be_copy = max(times, default=0.0) - min(times, default=0.0) <= COPY_SECONDS
        self._votes = {} if may_be_copy else elections(log.files, only_votes=True)
        self._begin = min(times, default=0.0)  # roughly when the log begins
        if len(log.times) > 1 and log.has_times:  # take the first segment to have lasted as long as the second
            self._begin = 2 * log.times[0] - log.times[1]
        self._columns: dict[_Column | None, float] = {}  # the last time in each column; infinite if it is no clock
        self._known_time = 0.0  # a time before which no further entry was written
        self._known_entry = log.first - 1  # the entry that has this time
        self._known_by: _Column | None = None  # the column that has told it; None for a file

    def election(self, event: LogEvent) -> EntryTime:
        """The time of the election before the first entry of a term. That entry may have come much later."""
        # A node that returns may still answer the request for its vote.
        vote = None if self._log.may_have_come_late(event.index) else self._votes.get(event.term)
        time = self._time(event, {} if vote is None else {None: vote})
        return time.not_after(max(self._elections.get(event.term, inf), self._known_time))

    def time(self, event: LogEvent, changes: Iterable[Change] = ()) -> EntryTime:
        """The time of an entry that has changed these rows."""
        begin, end = self._log.bounds(event.index)
        if self._log.may_have_come_late(event.index):
            begin = None
        times: dict[_Column | None, float] = {}
        for change in changes:
            times.update(self._new_times(change, begin, end))
        return self._time(event, times)

    def _time(self, event: LogEvent, times: dict[_Column | None, float]) -> EntryTime:
        """Place an entry, for which these exact `times` were read. The first case that applies gives the estimate:

        - It is the earliest of the `times`. One that is earlier than `_known_time` is ignored.
        - The node may have received the entry late. It gets the time of the end of the previous segment.
        - In an archive, no earlier entry of the same copy had an exact time. The entry gets the time of that copy.
        - An earlier time is known. The entry is placed between that time and the end of its segment.
        - No time is known. The entry gets the time of the end of its segment.
        """
        begin, end = self._log.bounds(event.index)  # the times of its segment; the first one has no `begin`
        segment = self._log.segment_of(event.index)
        # The end of the previous segment is a known time, too.
        if begin and self._known_time < begin and not self._log.may_have_come_late(event.index):
            self._known_time = begin
            self._known_entry = self._log.ends[segment - 1]
            self._known_by = None
        known = self._known_time
        if times := {column: time for column, time in times.items() if time >= known - _SLACK_SECONDS}:
            self._known_by, time = min(times.items(), key=lambda item: item[1])
            self._known_time = time = min(max(time, known), end)
            self._known_entry = event.index
            return EntryTime(time, time, time, is_exact=True)
        end = min([end, *(time for term, time in self._elections.items() if term > event.term and time > known)])
        if begin and known < begin:  # it may have come late
            return EntryTime(min(begin, end), known or None, end)
        if not known:
            return EntryTime(end, None, end)
        if segment and self._known_entry <= self._log.ends[segment - 1] and isinstance(self._log.files, PackedFolder):
            return EntryTime(end, known, end)  # late by at most the time between two copies
        fraction = (event.index - self._known_entry) / max(self._log.ends[segment] - self._known_entry, 1)
        return EntryTime(known + (end - known) * fraction, known, end)

    def _new_times(self, change: Change, begin: float | None, end: float) -> dict[_Column | None, float]:
        """Return the times that a change has written into columns that may be clocks.

        Without a `begin`, a time before the log seems to begin is not used. But it does not speak against its column,
        because a node that has joined has entries that are older than its files.
        """
        times: dict[_Column | None, float] = {}
        before, after = change.before or {}, change.after or {}
        for name, value in after.items():
            if before.get(name) != value and (time := time_of(value)):
                column = change.table, name
                # A clock's time lies within the segment, and is not before the last time in the same column.
                if max(self._columns.get(column, 0.0), begin or 0.0) - _SLACK_SECONDS <= time <= end + _SLACK_SECONDS:
                    self._columns[column] = time
                    if begin or time >= self._begin - _SLACK_SECONDS:
                        times[column] = time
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
        self._columns[column] = inf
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
