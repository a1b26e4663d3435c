"""What happened in a cluster, entry by entry, and about when: changed rows, elections, and changes of the members."""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from struct import error as struct_error

from ..datadir.packed import PackedFolder
from ..driver import ROLE_NAMES, Value
from ..sqltext.quoting import fold
from ..storage.configuration import StoredMember
from ..storage.damage import entries
from ..system.interrupts import look
from .changes import UNKNOWN, UNREADABLE, Change, RowChanges, rows_at
from .clock import EntryClock
from .following import Follower
from .log import Log, LogEvent
from .moment import DamagedSegment, Moment
from .schema import Unreadable

ELECTION, MEMBERS = "election", "members"

_PAGES_PER_ENTRY = 20  # to look at this many pages of a table takes as long as to decode an entry
_NODE_KEEPS = 10_000  # entries, at most
_HELD = 32  # steps that wait for the next exact time, at most
_VAGUE = 600.0  # seconds between two known times


@dataclass(frozen=True)
class HistoryEntry:
    """The changes of one entry, which was written at about this `time`. `database` is "" if it concerns the cluster.

    `is_exact`: the time was read from a row or a file. `tables`: the names of all tables in the database.
    """

    event: LogEvent
    time: float
    database: str
    changes: Sequence[Change]
    is_exact: bool = False
    tables: frozenset[str] = frozenset()


def history(
    log: Log, first: int, last: int, database: str | None = None, table: str | None = None, key: str | None = None
) -> Iterator[HistoryEntry]:
    """Yield what the entries from `first` to `last` have changed, in one database or in all.

    `table`: only its changes, and those that may be its. `key`: other rows of it may be left out.
    """
    reader = _Reader(log, last, database, table, key)
    while first <= last:
        try:
            steps = reader.steps(first)
            yield from steps if isinstance(log.files, PackedFolder) else _in_order(steps)
            return
        except DamagedSegment as error:  # the next snapshot has the result of its entries
            first = reader.index
            end = min([last, *(one.index for one in log.snapshots if one.index >= max(error.last, first))])
            change = Change("", UNREADABLE, None, None, None, why=f"{entries(first, end)} need {error.message}")
            yield HistoryEntry(LogEvent(first, log.term), log.bounds(first)[1], database or "", [change])
            first = end + 1


def _in_order(steps: Iterator[HistoryEntry]) -> Iterator[HistoryEntry]:
    """Hold a few steps with estimated times back, so that none is later than the next one whose time is known."""
    held: deque[HistoryEntry] = deque()
    for step in steps:
        if step.is_exact:
            held = deque(replace(one, time=step.time) if one.time > step.time else one for one in held)
        held.append(step)
        while held and (step.is_exact or len(held) > _HELD or len(step.changes) > _HELD**2):
            yield held.popleft()
    yield from held


class _Reader:
    """Reads entries up to `last`. `index`: the one that it is at."""

    def __init__(self, log: Log, last: int, database: str | None, table: str | None, key: str | None) -> None:
        self._log = log
        self._last = last
        self._database = database
        self._table = table
        self._key = key
        self._clock = EntryClock(log)
        self._rows: dict[str, RowChanges | Follower] = {}
        self._unreadable: set[str] = set()  # databases
        self._follow_from = _timed_from(log) if table is not None else last + 1
        self.index = 0

    def steps(self, first: int) -> Iterator[HistoryEntry]:
        """Yield the steps from this entry on. Raises DamagedSegment."""
        self.index = first
        with closing(Moment(self._log, first - 1, self._database)) as moment:
            try:
                yield from self._steps_after(moment, first)
            finally:
                while self._rows:
                    self._rows.popitem()[1].close()

    def _steps_after(self, moment: Moment, first: int) -> Iterator[HistoryEntry]:
        events = self._log.events
        begin = bisect_left(events, first, key=lambda event: event.index)
        members = next((one.members for one in reversed(events[:begin]) if one.members is not None), self._log.members)
        for event in events[begin:]:
            if event.index > self._last:
                break
            look()
            self.index = event.index
            if event.elected or event.members is not None:
                steps = list(_of_cluster(event, members, self._clock))  # even if they are not shown: it sets the clock
                if self._table is None:
                    yield from steps
                if event.members is not None:
                    members = event.members
            if event.frames and self._database in (None, event.frames.database):
                step = self._step(moment, event, event.frames.database)
                if step:
                    yield step

    def _step(self, moment: Moment, event: LogEvent, name: str) -> HistoryEntry | None:
        try:
            rows = self._rows_of(moment, event.index, name)
            changes = rows.take(event) if isinstance(rows, Follower) else rows.take(moment.new_pages(event))
            tables = rows.schema.tables
        except (IndexError, ValueError, struct_error, Unreadable) as error:
            why = error.message if isinstance(error, Unreadable) else f"the database {name!r} is damaged"
            changes, tables = [Change("", UNREADABLE, None, None, None, why=why)], frozenset()
            # Later entries may be readable again, so the pages must move on all the same.
            for number, page in moment.new_pages(event).items():
                moment.of(name).write(number, page)
            self._unreadable.add(name)
            if name in self._rows:
                self._rows.pop(name).close()
        if self._table is not None and not changes:
            return None
        time = self._clock.time(event, changes)
        if self._table is not None:
            table = fold(self._table)
            anywhere = UNKNOWN, UNREADABLE
            changes = [one for one in changes if fold(one.table) == table or (one.change in anywhere and not one.table)]
        return HistoryEntry(event, time, name, changes, self._clock.is_exact, tables)

    def _rows_of(self, moment: Moment, index: int, name: str) -> RowChanges | Follower:
        """What finds the changes of this entry."""
        rows = self._rows.get(name)
        if isinstance(rows, Follower):
            return rows
        is_known = moment.is_complete or index > moment.known_from
        if rows is None or (is_known and not rows.is_complete):  # from a snapshot on, all pages are known
            if rows:
                rows.close()
            if is_known:
                rows = RowChanges(moment.of(name))
            elif name in self._unreadable:
                rows = RowChanges(moment.of(name), places={})
            else:
                rows = rows_at(moment, name)
            self._rows[name] = rows
        if self._table is not None and is_known and index >= self._follow_from:
            # A Follower skips most entries, but to follow a whole table, it first reads all of its pages.
            is_worth_it = self._key is not None or rows.pages.last < _PAGES_PER_ENTRY * (self._last - index)
            if is_worth_it:
                self._rows[name] = Follower(moment, rows, self._table, self._key)
        return self._rows[name]


def _timed_from(log: Log) -> int:
    """The entry from which on the files tell the times. Before it, the rows of all tables are needed for that.

    The files of a node never do. An archive has the time of each copy, but began with a node's files.
    """
    if not isinstance(log.files, PackedFolder):
        return log.last + 1
    run = next((run for run in log.files.runs() if run[-1].last >= log.last), None)
    end = (run[0].first if run else log.first) + _NODE_KEEPS
    spans = zip(log.ends[1:], log.times, log.times[1:], strict=False)
    return max([index + 1 for index, begin, time in spans if index < end and time - begin > _VAGUE], default=0)


def cluster_history(log: Log) -> Iterator[HistoryEntry]:
    """Yield all elections and changes of the members. This reads no database."""
    clock = EntryClock(log)
    members = log.members
    for event in log.events:
        yield from _of_cluster(event, members, clock)
        if event.members is not None:
            members = event.members


def _of_cluster(event: LogEvent, members: Sequence[StoredMember] | None, clock: EntryClock) -> Iterator[HistoryEntry]:
    """What an entry has changed in the cluster, which had these members before."""
    if event.elected:
        change = Change("", ELECTION, None, {"term": event.term - 1}, {"term": event.term})
        yield HistoryEntry(event, clock.time(event), "", [change], clock.is_exact)
    if event.members is not None and members is not None:
        yield HistoryEntry(event, clock.time(event), "", list(_changed_members(members, event.members)))


def _changed_members(old: Sequence[StoredMember], new: Sequence[StoredMember]) -> Iterator[Change]:
    before, after = ({one.id: one for one in members} for members in (old, new))
    for id in dict.fromkeys([*before, *after]):
        was, now = before.get(id), after.get(id)
        if was != now:
            yield Change("", MEMBERS, str(id), _fields(was), _fields(now))


def _fields(member: StoredMember | None) -> dict[str, Value] | None:
    if member is None:
        return None
    return {"id": str(member.id), "address": member.address, "role": ROLE_NAMES[member.role]}
