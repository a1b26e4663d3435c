"""Tell what happened in a cluster, entry by entry, and about when: changed rows, elections, and changes of the members.

This module joins the parts of the package. It rebuilds the databases as they were before the first wanted entry
(node_data/replay/moment.py), finds the changed rows of each entry from there on (changes.py), and estimates its time
(entry_times.py). Each result is a `HistoryEntry`, called a *step*:

    for step in history(log, 10, 12, "shop"):
        step.event.index, step.time, step.changes    # 10, about 02:10, [the update of row 7 in products]

Damage does not end the list: what cannot be read becomes a change of the kind UNREADABLE. `dqshell history`, its undo
and the commands for Kubernetes use this. A `PackedFolder` is an archive, which is read like a node's directory.
"""

from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from math import inf
from struct import error as struct_error

from ...data_directory.configuration import StoredMember
from ...data_directory.damage import entries
from ...node_data.places.packed import PackedFolder
from ...node_data.replay.moment import DamagedSegment, Moment
from ...node_data.replay.page_schema import UnreadableRows
from ...node_data.replay.timed_log import Log, LogEvent
from ...sqltext.quoting import fold
from ...system.interrupts import raise_if_interrupted
from ...wire.messages import ROLE_NAMES
from ...wire.values import Value
from ...wording import plural
from .changes import UNKNOWN, UNREADABLE, Change, RowChanges, Sift, rows_at
from .entry_times import EntryClock, EntryTime
from .following import TableTracker
from .sieve import TIMES, Sieve

ELECTION, MEMBERS = "election", "members"

type ReportEntry = Callable[[int, int, int], None]
"""Called before each entry is read, with three indexes: that entry, the first entry to read, and the last one."""

_PAGES_PER_ENTRY = 20  # to look at this many pages of a table takes as long as to decode an entry
_MAX_NODE_LOG_ENTRIES = 10_000  # the entries that we assume a node's own log to have at most
_MAX_HELD_STEPS = 4096  # steps that wait for the next exact time; a segment has fewer
_LARGE_STEP_CHANGES = 1024  # a step with more changes is not held back, which would take too much memory
_VAGUE_INTERVAL_SECONDS = 600.0  # known times that are further apart say too little about the entries between


@dataclass(frozen=True)
class HistoryEntry:
    """One step of the history: what an entry of the log has changed, and about when."""

    event: LogEvent
    when: EntryTime
    database: str  # "" for an election or a change of the members
    changes: Sequence[Change]
    tables: frozenset[str] = frozenset()  # the names of all tables in the database

    @property
    def time(self) -> float:
        """About when it was written, in seconds since 1970."""
        return self.when.estimate

    @property
    def is_transaction(self) -> bool:
        """False for an election, and for a change of the members."""
        return any(change.change not in (ELECTION, MEMBERS) for change in self.changes)


def history(
    log: Log,
    first: int,
    last: int,
    database: str | None = None,
    table: str | None = None,
    key: str | None = None,
    *,
    text: str | None = None,
    progress: ReportEntry | None = None,
) -> Iterator[HistoryEntry]:
    """Yield what the entries from `first` to `last` have changed, in one database or in all.

    With `table`, only the changes of that table are yielded, and those whose table is unknown. `key` and `text` only
    save work, so the caller must still filter: rows with another key, or without the text, may be left out. For `text`,
    a `Sieve` passes over the transactions whose raw bytes cannot contain it.

    When a node's directory is read, some steps are held back to put their estimated times in order.
    """
    holds_steps = not isinstance(log.files, PackedFolder)
    sift = None
    # The sieve is not used together with `table`. It would give the clock entries that are skipped otherwise, so a
    # search would alter the estimated times.
    if text is not None and table is None:
        sift = Sieve(text, most_rows=_LARGE_STEP_CHANGES if holds_steps else inf).sift  # see _with_ordered_times
    reader = _HistoryReader(log, last, database, table, key, sift, progress)
    while first <= last:
        try:
            steps = reader.steps(first)
            if holds_steps:
                steps = _with_ordered_times(steps)
            yield from steps
            return
        # Report the entries that depend on the damaged segment as one unreadable step. Reading can go on after the next
        # snapshot, which has their result.
        except DamagedSegment as error:
            first = reader.index
            later = [snapshot.index for snapshot in log.snapshots if snapshot.index >= max(error.last, first)]
            end = min([last, *later])
            why = f"{entries(first, end)} {plural(end - first + 1, 'depends', 'depend')} on the segment {error.message}"
            why += f". {' '.join((error.advice or '').split())}"  # on one line, as it is also a value of a row
            change = Change("", UNREADABLE, None, None, None, why=why)
            earliest, latest = log.bounds(first)
            yield HistoryEntry(LogEvent(first, log.term), EntryTime(latest, earliest, latest), database or "", [change])
            first = end + 1


def _with_ordered_times(steps: Iterator[HistoryEntry]) -> Iterator[HistoryEntry]:
    """Hold steps with estimated times back, so that none is later than the next one whose time is known.

    A step is released once its latest time has passed, which is at the end of its segment at the latest.
    """
    held: deque[HistoryEntry] = deque()
    for step in steps:
        if step.when.is_exact:
            held = deque(replace(earlier, when=earlier.when.not_after(step.time)) for earlier in held)
        held.append(step)
        now = inf if len(step.changes) > _LARGE_STEP_CHANGES else step.when.earliest or 0.0
        while held and (held[0].when.latest <= now or len(held) > _MAX_HELD_STEPS):
            yield held.popleft()
    yield from held


@dataclass
class _HistoryReader:
    """Turns the entries of a log into steps, up to the entry `last`.

    `database`, `table` and `key` narrow the changes down; None means all. `sift` is the method of a Sieve. In place of
    a transaction that it passes over, it returns only the times in its rows, as changes of the kind TIMES.

    The `_clock` estimates when each entry was written, from the times of the files and from times that it finds in
    changed rows. From the entry `_follow_from` on, it can do without the rows, so a TableTracker may skip entries.
    """

    log: Log
    last: int
    database: str | None
    table: str | None
    key: str | None
    sift: Sift | None
    progress: ReportEntry | None

    def __post_init__(self) -> None:
        self._clock = EntryClock(self.log)
        self._rows: dict[str, RowChanges | TableTracker] = {}  # by database
        self._unreadable: set[str] = set()  # the databases in which an entry could not be decoded
        self._follow_from = _timed_from(self.log) if self.table is not None else self.last + 1
        self.index = 0  # the entry that is being read

    def steps(self, first: int) -> Iterator[HistoryEntry]:
        """Yield the steps from this entry on. Raises DamagedSegment."""
        self.index = first
        with closing(Moment(self.log, first - 1, self.database)) as moment:
            try:
                yield from self._steps_after(moment, first)
            finally:
                while self._rows:
                    self._rows.popitem()[1].close()

    def _steps_after(self, moment: Moment, first: int) -> Iterator[HistoryEntry]:
        events = self.log.events
        begin = bisect_left(events, first, key=lambda event: event.index)
        earlier_members = (event.members for event in reversed(events[:begin]) if event.members is not None)
        members = next(earlier_members, self.log.members)
        for event in events[begin:]:
            if event.index > self.last:
                break
            raise_if_interrupted()
            self.index = event.index
            if self.progress:
                self.progress(event.index, first, self.last)
            if event.elected or event.members is not None:
                # The steps are made even if they are not shown, because that sets the clock.
                steps = list(_cluster_steps(event, members, self._clock))
                if self.table is None:
                    yield from steps
                if event.members is not None:
                    members = event.members
            if event.frames and self.database in (None, event.frames.database):
                step = self._step(moment, event, event.frames.database)
                if step:
                    yield step

    def _step(self, moment: Moment, event: LogEvent, database: str) -> HistoryEntry | None:
        """Decode one transaction. Returns None if a table was asked for, and no changes were found."""
        try:
            rows = self._change_finder(moment, event.index, database)
            if isinstance(rows, TableTracker):
                changes = rows.take(event)
            else:
                changes = rows.take(moment.new_pages(event), self.sift)
            tables = rows.schema.tables
        except (IndexError, ValueError, struct_error, UnreadableRows) as error:
            why = f"the database {database!r} is damaged in this log"
            if isinstance(error, UnreadableRows):
                why = error.message
            changes, tables = [Change("", UNREADABLE, None, None, None, why=why)], frozenset()
            # Later entries may be readable again, so the pages must move on all the same.
            for number, page in moment.new_pages(event).items():
                moment.of(database).write(number, page)
            self._unreadable.add(database)
            if database in self._rows:
                self._rows.pop(database).close()
        if self.table is not None and not changes:
            return None
        # The clock gets the changes of all tables, because any of them may hold a time.
        time = self._clock.time(event, changes)
        if self.table is not None:
            changes = _changes_in(fold(self.table), changes)
        if self.sift:
            changes = [change for change in changes if change.change != TIMES]  # only for the clock
        return HistoryEntry(event, time, database, changes, tables)

    def _change_finder(self, moment: Moment, index: int, database: str) -> RowChanges | TableTracker:
        """Return the object that finds the changes of this entry: the fastest that the known pages allow.

        - Before the first snapshot (`moment.known_from`), some pages are unknown. A RowChanges must then be told the
          parent of each page in the trees (`parents`), which `rows_at` finds by searching the log. That search is
          skipped for a database in which an earlier entry was unreadable.
        - Once all pages are known, a new RowChanges takes over, which needs no `parents`. It decodes all tables.
        - If one table is wanted and all pages are known, a TableTracker can follow that table alone.
        """
        rows = self._rows.get(database)
        if isinstance(rows, TableTracker):
            return rows
        is_known = moment.is_complete or index > moment.known_from
        if rows is None or (is_known and not rows.is_complete):  # from a snapshot on, all pages are known
            if rows:
                rows.close()
            if is_known:
                rows = RowChanges(moment.of(database))
            elif database in self._unreadable:
                rows = RowChanges(moment.of(database), parents={})
            else:
                rows = rows_at(moment, database)
            self._rows[database] = rows
        if self.table is not None and is_known and index >= self._follow_from:
            # A TableTracker skips most entries, but to follow a whole table, it first reads all of its pages.
            is_worth_it = self.key is not None or rows.pages.last < _PAGES_PER_ENTRY * (self.last - index)
            if is_worth_it:
                self._rows[database] = TableTracker(moment, rows, self.table, self.key)
        return self._rows[database]


def _changes_in(table: str, changes: Sequence[Change]) -> list[Change]:
    """Return the changes of the table with this folded name, and those whose table is not known."""
    return [
        change
        for change in changes
        if fold(change.table) == table or (change.change in (UNKNOWN, UNREADABLE) and not change.table)
    ]


def _timed_from(log: Log) -> int:
    """Return the entry from which on the times of the files are precise enough to date entries.

    Before that entry, none can be skipped, because the rows of all tables must be read for the times in them. In a
    node's directory, that holds for the whole log. An archive records the time of each copy, which is precise enough.
    But its oldest entries came from a node's files all at once, so there may be long intervals without a time among
    those. The result is then the entry after the last such interval, or 0 if there is none.
    """
    if not isinstance(log.files, PackedFolder):
        return log.last + 1
    # A run is a series of the archive's segments without a gap. Take the one that has this log.
    run = next((run for run in log.files.runs() if run[-1].last >= log.last), None)
    first = run[0].first if run else log.first
    end = first + _MAX_NODE_LOG_ENTRIES  # the archive's first copy has brought no later entries
    spans = zip(log.ends[1:], log.times, log.times[1:], strict=False)  # between each two known times
    vague_ends = [index for index, begin, time in spans if index < end and time - begin > _VAGUE_INTERVAL_SECONDS]
    return max(vague_ends) + 1 if vague_ends else 0


def cluster_history(log: Log) -> Iterator[HistoryEntry]:
    """Yield all elections and changes of the members. This reads no database."""
    clock = EntryClock(log)
    members = log.members
    for event in log.events:
        yield from _cluster_steps(event, members, clock)
        if event.members is not None:
            members = event.members


def _cluster_steps(
    event: LogEvent, members: Sequence[StoredMember] | None, clock: EntryClock
) -> Iterator[HistoryEntry]:
    """Yield the election and the change of members in an entry. `members` are those before it."""
    if event.elected:
        change = Change("", ELECTION, None, {"term": event.previous_term}, {"term": event.term})
        yield HistoryEntry(event, clock.election(event), "", [change])
    if event.members is not None and members is not None and list(event.members) != list(members):  # or a roll call
        yield HistoryEntry(event, clock.time(event), "", list(_changed_members(members, event.members)))


def _changed_members(old: Sequence[StoredMember], new: Sequence[StoredMember]) -> Iterator[Change]:
    before = {member.id: member for member in old}
    after = {member.id: member for member in new}
    for id in dict.fromkeys([*before, *after]):
        was, now = before.get(id), after.get(id)
        if was != now:
            yield Change("", MEMBERS, str(id), _member_fields(was), _member_fields(now))


def _member_fields(member: StoredMember | None) -> dict[str, Value] | None:
    if member is None:
        return None
    return {"id": str(member.id), "address": member.address, "role": ROLE_NAMES[member.role]}
