"""Choose which entries and which changes to show."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from time import time as now

from ..datadir.data_places import DataPlace
from ..datadir.packed import LAST, PackedFolder
from ..driver.statement import fold
from ..errors import InterfaceError
from ..render.values import text_literal
from .changes import UNKNOWN, Change, Key
from .history import Step, history
from .log import Log, open_newest
from .times import SECONDS, read_time

_PART = re.compile(r"(\s*'(?:[^']|'')*'\s*|[^,]*),")  # of a key
_MORE = 8  # how much further back to look if too few transactions were found

ESTIMATE = "that entry is an estimate: `dqshell history` shows what came before and after it"
"""The notice for an entry that `entry_of` has chosen for a time."""


@dataclass(frozen=True)
class Selection:
    """What to show. `key` is the text of a key; `since` and `until` are entries or times; `last`: so many
    transactions."""

    database: str | None = None
    table: str | None = None
    key: str | None = None
    since: str | None = None
    until: str | None = None
    last: int | None = None

    @contextmanager
    def open(self, places: Sequence[DataPlace]) -> Iterator[tuple[Log, Iterator[Step]]]:
        """Open the newest log, and yield it with the selected changes. Of an archive, only what is needed is read.

        Raises InterfaceError, also if the log does not have the entries.
        """
        count = self.last if self.since is None else None
        while True:
            with open_newest(during(places, self.since, self.until, count)) as log:
                steps = self._steps(log) if log.last >= log.first else iter(())
                if steps is not None:
                    yield log, steps
                    return
            assert count
            count *= _MORE

    def reaches_back(self, log: Log, found: int) -> bool:
        """Whether entries before the log's first one may belong to it. `found`: the transactions that do."""
        if log.first == 1 or (self.last is not None and found >= self.last):
            return False
        if self.since is None or self.since.isdecimal():
            return int(self.since or 0) < log.first
        return not log.ends or _read(self.since, now())[0] <= log.times[log.segment_of(log.first)]

    def _steps(self, log: Log) -> Iterator[Step] | None:
        """The selected changes; None if an archive has earlier entries that may be among them."""
        first, last = self._range(log)
        goes_back = self.since is None and isinstance(log.files, PackedFolder) and log.files.has_before(log.first)
        if self.last is None:
            return self._between(log, first, last)
        transactions = [
            event.index
            for event in log.events
            if event.frames and first <= event.index <= last and self.database in (None, event.frames.database)
        ]
        if goes_back and len(transactions) < self.last:
            return None
        if self.table is None and self.key is None:  # begin at once
            return self._between(log, transactions[-self.last] if self.last <= len(transactions) else first, last)
        count = self.last
        while True:
            begin = transactions[-count] if count < len(transactions) else first
            found = deque(self._between(log, begin, last), self.last)
            if len(found) == self.last or begin == first:
                break
            count *= _MORE
        return None if goes_back and len(found) < self.last else iter(found)

    def _between(self, log: Log, first: int, last: int) -> Iterator[Step]:
        for step in history(log, first, last, self.database):
            changes = self._filtered(step.changes)
            if changes:
                yield Step(step.event, step.time, step.database, changes)

    def _filtered(self, changes: Sequence[Change]) -> Sequence[Change]:
        """The changes of this table and key, and those of which it is unknown whether they belong to them."""
        if self.table is not None:
            table = fold(self.table)
            changes = [one for one in changes if fold(one.table) == table or (one.change == UNKNOWN and not one.table)]
        if self.key is None:
            return changes
        found = [one for one in changes if one.key is not None and _is_typed(one.key, self.key)]
        there = {one.table for one in found}
        return found + [one for one in changes if one.change == UNKNOWN and one.key is None and one.table not in there]

    def _range(self, log: Log) -> tuple[int, int]:
        """The first and the last entry to show."""
        first, last = log.first, log.last
        if self.since is not None:
            if self.since.isdecimal():
                first = int(self.since)
                is_before_gap = isinstance(log.files, PackedFolder) and log.files.has_before(first + 1)
                first = log.check(max(first, log.first) if is_before_gap else first)
            else:
                begin = _read(self.since, now())[0]
                first = next((end for end, at in zip(log.ends, log.times, strict=True) if at >= begin), log.last + 1)
                first = max([log.first, *(one + 1 for one in log.ends if one < first)])
        if self.until is not None:
            if self.until.isdecimal():
                last = log.check(int(self.until))
            else:
                end = _end(self.since, self.until)
                last = max([index for index in log.ends if (log.bounds(index)[0] or 0.0) <= end], default=log.first - 1)
        return first, last


def during(
    places: Sequence[DataPlace], since: str | None, until: str | None, count: int | None = None
) -> list[DataPlace]:
    """The same places. Archives among them have all that is needed to know these entries or times, or the last `count`
    entries."""
    found = []
    for place in places:
        files = place.files
        if isinstance(files, PackedFolder):
            first, last = 0, LAST
            if since is not None:
                first = int(since) - 1 if since.isdecimal() else files.entry_before(_read(since, now())[0])
            if until is not None:
                last = int(until) if until.isdecimal() else files.entry_after(_end(since, until))
            if count is not None:
                first = max(min(last, files.runs()[-1][-1].last) - count, 0)
            place = DataPlace(place.path, place.shown, files.during(first, last))
        found.append(place)
    return found


def entry_of(log: Log, text: str) -> int:
    """The entry that was the last one at this moment: its index, or a time as people type it. Raises InterfaceError."""
    if text.isdecimal():
        return log.check(int(text))
    time = _read(text, now())[0]
    known = [end for end, at in zip(log.ends, log.times, strict=True) if at <= time]
    found = max(known, default=log.first - 1)
    steps = history(log, found + 1, min([end for end in log.ends if end > found], default=log.last))
    found = max([step.event.index for step in steps if step.time <= time], default=found)
    may_be_lost = log.loss and all(event.index <= found for event in log.events)
    if found < log.first or may_be_lost:
        raise InterfaceError(f"the log has nothing from {text}", advice=f"It has the entries {log.extent()}.")
    return found


def _read(text: str, now: float) -> tuple[float, float]:
    try:
        return read_time(text, now)
    except (ValueError, OverflowError) as error:
        raise InterfaceError(str(error)) from None


def _end(since: str | None, until: str) -> float:
    """The end of a span. From 02:10 to 02:20 is today, even if it is only 02:15."""
    end = _read(until, now())[1]
    if since is not None and not since.isdecimal() and end < (begin := _read(since, now())[0]):
        end = _read(until, begin + SECONDS["d"])[1] if ":" in until else end
    return end


def _is_typed(key: Key, text: str) -> bool:
    """Whether the text means this key: plain, or as `history` shows it."""
    if not isinstance(key, tuple):
        if isinstance(key, bytes):
            return text.lower().lstrip("\\x").strip("'") == key.hex()
        return text in (str(key), "NULL" if key is None else text_literal(str(key)))
    parts = [part.strip() for part in _PART.findall(text.removeprefix("(").removesuffix(")") + ",")]
    is_plain = text == ",".join([one.hex() if isinstance(one, bytes) else str(one) for one in key])
    return is_plain or (len(parts) == len(key) and all(map(_is_typed, key, parts)))
