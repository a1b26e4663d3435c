"""Choose which entries and which changes to show."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import lru_cache
from itertools import chain, islice
from math import inf
from time import time as now

from .. import products
from ..datadir.data_places import DataPlace
from ..datadir.packed import LAST, PackedFolder
from ..errors import Error, InterfaceError
from ..sqltext.patterns import CLOSED_STRING
from ..sqltext.quoting import fold, text_literal
from ..storage.segments import Frames
from .changes import DELETE, INSERT, UNKNOWN, UNREADABLE, UPDATE, Change, Key, RowChanges, changed_columns
from .history import HistoryEntry, history
from .log import Log, open_newest
from .moment import Moment
from .times import SECONDS, read_time

_PART = re.compile(rf"(\s*{CLOSED_STRING}\s*|[^,]*),")  # of a key
_MORE = 8  # how much further back to look if too few transactions were found

ESTIMATE = "that entry is an estimate: `dqshell history` shows what came before and after it"
"""The notice for an entry that `entry_of` has chosen for a time."""


@dataclass
class HiddenEntries:
    """The entries that a list does not show, although they may matter.

    noise     have changes that only say that a member of the `product` is alive
    unknown   may have changed what was asked for, but the log does not tell
    near      have an estimated time outside the span, but may have been written within it

    `has_table`: the table that was asked for was seen.
    """

    noise: list[int] = field(default_factory=list)
    unknown: list[int] = field(default_factory=list)
    near: list[int] = field(default_factory=list)
    product: str = ""
    has_table: bool = False

    def forget_before(self, first: int) -> None:
        for entries in self.noise, self.unknown, self.near:
            entries[:] = [one for one in entries if one >= first]


@dataclass(frozen=True)
class Selection:
    """What to show.

    key           the text of a key
    since, until  entries or times
    last          so many transactions
    grep          a text in the key or in a value, in any letter case
    kinds         the kinds of changes; all if there are none
    without       tables to leave out
    hides_noise   leave out the heartbeats of a product
    """

    database: str | None = None
    table: str | None = None
    key: str | None = None
    since: str | None = None
    until: str | None = None
    last: int | None = None
    grep: str | None = None
    kinds: Sequence[str] = ()
    without: Sequence[str] = ()
    hides_noise: bool = False

    @contextmanager
    def open(self, places: Sequence[DataPlace]) -> Iterator[tuple[Log, Iterator[HistoryEntry], HiddenEntries]]:
        """Open the newest log, and yield it with the selected changes. Of an archive, only what is needed is read.

        What was left out is known when the last change was read. Raises InterfaceError, also if the log does not have
        the entries.
        """
        count = self.last if self.since is None else None
        while True:
            with open_newest(during(places, self.since, self.until, count), is_lazy=True) as log:
                found = self._steps(log) if log.last >= log.first else (iter(()), HiddenEntries())
                if found is not None:
                    yield log, *found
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

    def _steps(self, log: Log) -> tuple[Iterator[HistoryEntry], HiddenEntries] | None:
        """The selected changes; None if an archive has earlier entries that may be among them."""
        first, last = self._first_entry(log), self._last_entry(log)
        left_out = HiddenEntries()
        if self.last is None:
            return self._between(log, first, last, left_out), left_out
        return self._last_steps(log, first, last, self.last)

    def _last_steps(
        self, log: Log, first: int, last: int, wanted: int
    ) -> tuple[Iterator[HistoryEntry], HiddenEntries] | None:
        """The same for the last `wanted` transactions that have something to show.

        Entries can only be read forwards. So we begin `wanted` transactions before the end, and if the filters leave
        too few of these, again much earlier.
        """
        goes_back = self.since is None and isinstance(log.files, PackedFolder) and log.files.has_before(log.first)
        if goes_back:  # the part before the snapshot is known only together with the earlier entries
            first = max(first, log.certain_from)
        transactions = self._transactions(log, first, last)
        if goes_back and len(transactions) < wanted:
            return None
        # A transaction that writes only the first page may have no change to show, like the one after a large commit.
        only_first_page = {event.index for event in log.events if _writes_only_first_page(event.frames)}
        shows_all = self._takes_all and only_first_page.isdisjoint(transactions[-wanted:])
        count = wanted
        while True:
            begin = transactions[-count] if count < len(transactions) else first
            left_out = HiddenEntries()
            steps = self._between(log, begin, last, left_out)
            if shows_all and count == wanted:
                # Then the output can begin at once, unless the first step shows that heartbeats will be left out.
                begun = list(islice(steps, 1))
                steps = chain(begun, steps)
                may_hide = self.hides_noise and any(product_of(one.tables) for one in begun)
                if not left_out.noise and not may_hide:
                    return steps, left_out
            found = deque(steps, wanted)
            if len(found) == wanted:
                left_out.forget_before(found[0].event.index)
                return iter(found), left_out
            if begin == first:
                return None if goes_back else (iter(found), left_out)
            count *= _MORE

    def _transactions(self, log: Log, first: int, last: int) -> list[int]:
        """The entries in this range that write to the selected database."""
        return [
            event.index
            for event in log.events
            if event.frames and first <= event.index <= last and self.database in (None, event.frames.database)
        ]

    @property
    def _takes_all(self) -> bool:
        """Whether each transaction in the range is shown, unless it is noise."""
        return not (self.table is not None or self._seeks_rows or self.without or self._span() != (-inf, inf))

    @property
    def _seeks_rows(self) -> bool:
        return self.key is not None or self.grep is not None or bool(self.kinds)

    def _span(self) -> tuple[float, float]:
        """The times between which to show entries."""
        begin, end = -inf, inf
        if self.since is not None and not self.since.isdecimal():
            begin = _read(self.since, now())[0]
        if self.until is not None and not self.until.isdecimal() and not _is_now(self.until):
            end = _end(self.since, self.until)
        return begin, end

    def _between(self, log: Log, first: int, last: int, left_out: HiddenEntries) -> Iterator[HistoryEntry]:
        begin, end = self._span()
        for step in history(log, first, last, self.database, self.table, self.key):
            # Only an exact time proves that all later entries, or all earlier ones, are outside the span.
            if step.is_exact and step.time > end:
                break
            if step.is_exact and step.time < begin:
                left_out.near.clear()
                continue
            is_inside = begin <= step.time <= end
            changes = self._filtered(step, left_out if is_inside else HiddenEntries())
            if changes and (is_inside or any(one.change == UNREADABLE for one in changes)):
                yield step if changes is step.changes else replace(step, changes=changes)
            elif changes:
                left_out.near.append(step.event.index)

    def _filtered(self, step: HistoryEntry, left_out: HiddenEntries) -> Sequence[Change]:
        changes, index = step.changes, step.event.index
        left_out.has_table |= any(one.table for one in changes)
        if self.without:
            changes = [one for one in changes if fold(one.table) not in map(fold, self.without)]
        if self._seeks_rows or self.table is not None:
            changes = self._sought(changes, index, left_out)
        if self.hides_noise and (product := product_of(step.tables)):
            shown = [one for one in changes if not _is_noise(product, one)]
            if len(shown) < len(changes):
                left_out.noise.append(index)
                left_out.product = product.title
            return shown
        return changes

    def _sought(self, changes: Sequence[Change], index: int, left_out: HiddenEntries) -> list[Change]:
        """The changes of an entry that match the search. Notes the entry if rows that the log lacks may match."""
        vague = [one for one in changes if one.change == UNKNOWN and one.key is None]
        if not self._seeks_rows:  # for a whole table, "rows may have been deleted" is a result
            vague = [one for one in vague if not one.table]
        found = [one for one in changes if one not in vague and self._is_sought(one)]
        has_the_row = self.key is not None and bool(found)
        if vague and not has_the_row:
            left_out.unknown.append(index)
        return found

    def _is_sought(self, change: Change) -> bool:
        if change.change == UNREADABLE:
            return True
        if self.kinds and change.change not in self.kinds:
            return False
        if self.key is not None and (change.key is None or not _is_typed(change.key, self.key)):
            return False
        return self.grep is None or _contains(change, self.grep.casefold())

    def _first_entry(self, log: Log) -> int:
        if self.since is None:
            return log.first
        if self.since.isdecimal():
            first = int(self.since)
            # If an archive has that entry before a gap, the list begins after the gap.
            if isinstance(log.files, PackedFolder) and log.files.has_before(first + 1):
                first = max(first, log.first)
            return log.check(first)
        # Only the last entry of a segment has a known time. So take all of the first segment that ends late enough.
        begin = _read(self.since, now())[0]
        end = next((end for end, at in zip(log.ends, log.times, strict=True) if at >= begin), log.last + 1)
        return max([log.first, *(one + 1 for one in log.ends if one < end)])

    def _last_entry(self, log: Log) -> int:
        if self.until is None or _is_now(self.until):
            return log.last
        if self.until.isdecimal():
            return log.check(int(self.until))
        # Likewise, take all of the last segment that may have begun early enough.
        end = _end(self.since, self.until)
        return max([index for index in log.ends if (log.bounds(index)[0] or 0.0) <= end], default=log.first - 1)


def _writes_only_first_page(frames: Frames | None) -> bool:
    return frames is not None and len(frames.numbers) == 1 and frames.numbers[0] == 1


@lru_cache(maxsize=64)
def product_of(tables: frozenset[str]) -> products.Product | None:
    """The product whose database has these tables."""
    return products.by_tables(tables)


def tables_at_end(log: Log, database: str | None) -> list[frozenset[str]]:
    """The names of the tables in one database or in each, after the last entry, as far as they can be read."""
    found = []
    with suppress(Error, IndexError, ValueError), closing(Moment(log, log.last, database)) as moment:
        for pages in moment.databases.values():
            with closing(RowChanges(pages)) as rows:
                found.append(rows.schema.tables)
    return found


def is_noise(step: HistoryEntry) -> bool:
    """Whether a transaction only says that a member of a product is alive."""
    product = product_of(step.tables)
    return product is not None and bool(step.changes) and all(_is_noise(product, one) for one in step.changes)


def _is_noise(product: products.Product, change: Change) -> bool:
    if change.change not in (INSERT, UPDATE, DELETE):
        return False
    before, after = change.before, change.after
    if before and after:
        return product.is_noise(change.table, changed_columns(before, after))
    return product.is_noise(change.table, list(before or after or ()))


def _contains(change: Change, text: str) -> bool:
    """Whether the key or a value contains this text, which is in lower case."""
    values: Iterable[object] = [change.key, *(change.before or {}).values(), *(change.after or {}).values()]
    return any(
        text in (one.decode("utf-8", "replace") if isinstance(one, bytes) else str(one)).casefold()
        for one in values
        if one is not None and not isinstance(one, tuple)
    )


def during(
    places: Sequence[DataPlace], since: str | None, until: str | None, count: int | None = None
) -> list[DataPlace]:
    """The same places. Archives among them have all that is needed to know these entries or times, or the last `count`
    entries."""
    found = []
    for place in places:
        if isinstance(place.files, PackedFolder):
            first, last = _archived_range(place.files, since, until, count)
            place = DataPlace(place.path, place.shown, place.files.during(first, last))
        found.append(place)
    return found


def _archived_range(archive: PackedFolder, since: str | None, until: str | None, count: int | None) -> tuple[int, int]:
    """The first and the last entry to read. The first one precedes those to show: it has their old values."""
    if since is None:
        first = 0
    elif _is_now(since):
        first = LAST
    elif since.isdecimal():
        first = int(since) - 1
    else:
        first = archive.entry_before(_read(since, now())[0])

    if until is None or _is_now(until):
        last = LAST
    elif until.isdecimal():
        last = int(until)
    else:
        last = archive.entry_after(_end(since, until))

    if count is not None:
        newest = archive.runs()[-1][-1].last
        first = max(min(last, newest) - count, 0)
    return first, last


def entry_of(log: Log, text: str) -> int:
    """The entry that was the last one at this moment: its index, or a time as people type it. Raises InterfaceError."""
    if text.isdecimal():
        return log.check(int(text))
    time = inf if _is_now(text) else _read(text, now())[0]
    # The files tell which segments had ended by then. In the next one, the estimates for its entries decide.
    known = [end for end, at in zip(log.ends, log.times, strict=True) if at <= time]
    found = max(known, default=log.first - 1)
    steps = history(log, found + 1, min([end for end in log.ends if end > found], default=log.last))
    found = max([step.event.index for step in steps if step.time <= time], default=found)
    may_be_lost = log.loss and all(event.index <= found for event in log.events)
    if found < log.first or may_be_lost:
        raise InterfaceError(f"the log has nothing from {text}", advice=f"It has the entries {log.extent()}.")
    return found


def _is_now(text: str) -> bool:
    """Whether this means the last entry, whatever the clocks say."""
    return text.strip().lower() == "now"


def _read(text: str, now: float) -> tuple[float, float]:
    try:
        return read_time(text, now)
    except (ValueError, OverflowError) as error:
        raise InterfaceError(str(error)) from None


def _end(since: str | None, until: str) -> float:
    """The end of a span. From 02:10 to 02:20 is today, even if it is only 02:15."""
    end = _read(until, now())[1]
    if since is None or since.isdecimal():
        return end
    begin = _read(since, now())[0]
    if end < begin and ":" in until:  # a time of day that is still to come was read as yesterday's
        return _read(until, begin + SECONDS["d"])[1]
    return end


def _is_typed(key: Key, text: str) -> bool:
    """Whether the text means this key: plain, or as `history` shows it."""
    if isinstance(key, bytes):  # 1f, \x1f or x'1f'
        return text.lower().lstrip("\\x").strip("'") == key.hex()
    if not isinstance(key, tuple):
        literal = "NULL" if key is None else text_literal(str(key))
        return text in (str(key), literal)
    parts = [part.strip() for part in _PART.findall(text.removeprefix("(").removesuffix(")") + ",")]
    is_plain = text == ",".join([one.hex() if isinstance(one, bytes) else str(one) for one in key])
    return is_plain or (len(parts) == len(key) and all(map(_is_typed, key, parts)))
