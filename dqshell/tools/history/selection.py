"""Choose the entries and changes that `history` shows, by options such as --since, --last, --table and --grep.

Users name entries by their index or by a time. Only the ends of segments have known times, so a time first selects
whole segments, and then the estimates of entry_times.py select among their entries. If segments end at 02:00 and 02:30,
then `--since 02:13` reads from the first entry after 02:00, and shows those whose estimate is 02:13 or later.
`entry_of` finds the entry for `--at`. It uses no estimate, and refuses a time that the files leave open.

A *step* is one entry with its changed rows and its time. Two kinds of rows are hidden unless the user asks for them:
*noise*, which is the heartbeat updates of an application such as LXD, and the commit tokens that dqshell itself writes
to the table SESSIONS, to find out whether a COMMIT without an answer was applied. `log.ends` has the last entry of each
segment, and `log.times` the time by which it was written.

A `PackedFolder` is an archive, of which only the needed part is opened.
"""

import re
from bisect import bisect_right
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import lru_cache
from itertools import chain, islice
from math import inf

from ... import applications
from ...data_directory.damage import entries
from ...data_directory.names import open_segments
from ...data_directory.segments import Frames
from ...driver.sessions.exactly_once.token import TABLE as SESSIONS
from ...errors import Error, InterfaceError, Refused
from ...node_data.places.data_places import DataPlace
from ...node_data.places.file_times import plausible
from ...node_data.places.packed import END_INDEX, PackedFolder
from ...node_data.replay.moment import Moment
from ...node_data.replay.timed_log import Log, elections, open_newest, schema_changes
from ...shell_command import shell_command
from ...sqltext.patterns import CLOSED_STRING
from ...sqltext.quoting import fold, text_literal
from .changes import DELETE, INSERT, UNKNOWN, UNREADABLE, UPDATE, Change, Key, RowChanges, changed_columns
from .history import HistoryEntry, ReportEntry, history
from .times import beginning_of, end_of_period, is_now

_KEY_PART = re.compile(rf"(\s*{CLOSED_STRING}\s*|[^,]*),")  # a quoted text may contain commas
_WIDENING_FACTOR = 8  # how many times further back to look if too few transactions were found
_MAX_EARLINESS_SECONDS = 120.0  # how much older than the wanted time a state from an archive may be


@dataclass
class HiddenEntries:
    """The entries that a list does not show, although they may matter. The user is told about them."""

    noise: list[int] = field(default_factory=list)  # have heartbeats, which only say that a member is alive
    unknown: list[int] = field(default_factory=list)  # may have changed what was asked for, but the log does not tell
    near: list[int] = field(default_factory=list)  # are outside the span, but only by an estimated time
    application: str = ""  # the title of the application whose heartbeats these are
    has_table: bool = False  # whether the table that was asked for was seen

    def forget_before(self, first: int) -> None:
        for indexes in self.noise, self.unknown, self.near:
            indexes[:] = [index for index in indexes if index >= first]


@dataclass(frozen=True)
class Selection:
    """The entries and changes that a user has asked for. An option that is not set selects everything."""

    database: str | None = None
    table: str | None = None
    key: str | None = None  # as the user has typed it
    since: str | None = None  # an entry or a time
    until: str | None = None  # an entry or a time
    last: int | None = None  # only so many transactions
    grep: str | None = None  # a text in the key or in a value, in any letter case
    kinds: Sequence[str] = ()  # the kinds of changes; all if there are none
    without: Sequence[str] = ()  # tables to leave out
    hides_noise: bool = False  # whether to leave out the heartbeats of an application
    progress: ReportEntry | None = None

    @contextmanager
    def open(self, places: Sequence[DataPlace]) -> Iterator[tuple[Log, Iterator[HistoryEntry], HiddenEntries]]:
        """Open the newest log, and yield it with the selected changes. Of an archive, only what is needed is read.

        What was left out is known when the last change was read. Raises InterfaceError, also if the log does not have
        the entries.
        """
        count = self.last if self.since is None else None  # how many of an archive's last entries to open
        while True:
            with open_newest(during(places, self.since, self.until, count), is_lazy=True) as log:
                selected = self._steps(log)
                if selected is not None:
                    yield log, *selected
                    return
            # The part of the archive that was read has too few matching transactions.
            assert count
            count *= _WIDENING_FACTOR

    def reaches_back(self, log: Log, transactions: int) -> bool:
        """Whether the selection may include entries from before the log's first one.

        `transactions` is the number of transactions that were selected in the log.
        """
        if log.first == 1 or (self.last is not None and transactions >= self.last):
            return False
        if self.since is None or self.since.isdecimal():
            return int(self.since or 0) < log.first
        return not log.ends or beginning_of(self.since) <= log.times[log.segment_of(log.first)]

    def _steps(self, log: Log) -> tuple[Iterator[HistoryEntry], HiddenEntries] | None:
        """Return the selected changes, or None if an archive has earlier entries that may be among them."""
        if log.last < log.first:
            return iter(()), HiddenEntries()
        first, last = self._first_entry(log), self._last_entry(log)
        hidden = HiddenEntries()
        if self.last is None:
            return self._steps_between(log, first, last, hidden), hidden
        return self._last_steps(log, first, last, self.last)

    def _last_steps(
        self, log: Log, first: int, last: int, wanted: int
    ) -> tuple[Iterator[HistoryEntry], HiddenEntries] | None:
        """Do what `_steps` does, for the last `wanted` transactions that have something to show.

        Entries can only be read forwards. So we begin `wanted` transactions before the end. If the filters leave too
        few of these, we begin again much earlier. The steps are normally collected and counted before they are
        returned. If each of the last transactions is sure to be shown (`shows_all`), they are returned as they are
        read.

        The result is None if only a part of an archive is open, and that part has too few transactions. `open` then
        tries again with a larger part.
        """
        is_partly_open = self.since is None and isinstance(log.files, PackedFolder) and log.files.has_before(log.first)
        if is_partly_open:  # skip the entries whose old values are in the part that was not opened
            first = max(first, log.certain_from)
        transactions = self._transactions(log, first, last)
        if is_partly_open and len(transactions) < wanted:
            return None
        has_earlier = is_partly_open or len(transactions) > wanted
        shows_all = self._takes_all and _may_show_nothing(log, has_earlier).isdisjoint(transactions[-wanted:])
        count = wanted
        while True:
            begin = transactions[-count] if count < len(transactions) else first
            hidden = HiddenEntries()
            steps = self._steps_between(log, begin, last, hidden)
            if shows_all and count == wanted:
                # The output can begin at once, unless the first step shows heartbeats or commit tokens.
                begun = list(islice(steps, 1))
                steps = chain(begun, steps)
                if begun and not hidden.noise and not self._may_hide(begun[0]):
                    return steps, hidden
            newest = _from_last_transactions(steps, wanted)
            if sum(step.is_transaction for step in newest) == wanted:
                hidden.forget_before(newest[0].event.index)
                return iter(newest), hidden
            if begin == first:
                if is_partly_open:
                    return None
                return iter(newest), hidden
            count *= _WIDENING_FACTOR

    def _may_hide(self, step: HistoryEntry) -> bool:
        """Whether the database of this step has commit tokens or heartbeats, which are left out."""
        return SESSIONS in step.tables or (self.hides_noise and application_of(step.tables) is not None)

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
        has_filter = self.table is not None or self._seeks_rows or self.without
        return not has_filter and self._span() == (-inf, inf)

    @property
    def _seeks_rows(self) -> bool:
        """Whether --key, --grep or a kind of change selects single rows."""
        return self.key is not None or self.grep is not None or bool(self.kinds)

    def _span(self) -> tuple[float, float]:
        """The times between which to show entries."""
        begin, end = -inf, inf
        if self.since is not None and not self.since.isdecimal():
            begin = beginning_of(self.since)
        if self.until is not None and not (self.until.isdecimal() or is_now(self.until)):
            end = end_of_period(self.since, self.until)
        return begin, end

    def _steps_between(self, log: Log, first: int, last: int, hidden: HiddenEntries) -> Iterator[HistoryEntry]:
        """Yield the selected steps from `first` to `last`, and note in `hidden` what is left out.

        A step with an UNREADABLE change is yielded even if its estimated time is outside the span. It may stand for a
        whole range of damaged entries, some of which may be inside.
        """
        begin, end = self._span()
        for step in history(
            log, first, last, self.database, self.table, self.key, text=self.grep, progress=self.progress
        ):
            # Only an exact time proves that all later entries, or all earlier ones, are outside the span.
            if step.when.is_exact and step.time > end:
                break
            if step.when.is_exact and step.time < begin:
                hidden.near.clear()
                continue
            if not step.changes:
                continue
            is_inside = begin <= step.time <= end
            # What the filters remove from a step outside the span is not worth a notice.
            notes = hidden if is_inside else HiddenEntries()
            changes = self._apply_filters(step, notes)
            if not changes:
                continue
            if not is_inside and all(change.change != UNREADABLE for change in changes):
                hidden.near.append(step.event.index)
            elif len(changes) == len(step.changes):
                yield step
            else:
                yield replace(step, changes=changes)

    def _apply_filters(self, step: HistoryEntry, hidden: HiddenEntries) -> Sequence[Change]:
        """Return the changes of a step that are selected, and note in `hidden` what is left out."""
        changes, index = step.changes, step.event.index
        hidden.has_table |= any(change.table for change in changes)  # with --table, `history` yields no other one
        if self.table is None:  # commit tokens are shown only to those who name their table
            changes = [change for change in changes if change.table != SESSIONS]
        if self.without:
            changes = [change for change in changes if fold(change.table) not in map(fold, self.without)]
        if self._seeks_rows or self.table is not None:
            changes = self._search(changes, index, hidden)
        if self.hides_noise and (application := application_of(step.tables)):
            shown = [change for change in changes if not _is_noise(application, change)]
            if len(shown) < len(changes):
                hidden.noise.append(index)
                hidden.application = application.title
            return shown
        return changes

    def _search(self, changes: Sequence[Change], index: int, hidden: HiddenEntries) -> list[Change]:
        """Return the changes that match the search.

        A change is `vague` if the log does not tell which rows it concerns, so that it cannot be matched. Its entry is
        then noted in `hidden.unknown`, because the wanted rows may be among them. That is not needed if the same entry
        has the one row that --key asks for. A change that is UNREADABLE always matches.
        """
        vague = [change for change in changes if change.change == UNKNOWN and change.key is None]  # of unknown rows
        if not self._seeks_rows:  # for a whole table, "rows may have been deleted" is a result
            vague = [change for change in vague if not change.table]
        matching = [change for change in changes if change not in vague and self._is_sought(change)]
        has_the_row = self.key is not None and bool(matching)
        if vague and not has_the_row:
            hidden.unknown.append(index)
        return matching

    def _is_sought(self, change: Change) -> bool:
        if change.change == UNREADABLE:
            return True
        if self.kinds and change.change not in self.kinds:
            return False
        if self.key is not None and (change.key is None or not _means_key(change.key, self.key)):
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
        begin = beginning_of(self.since)
        end = next((end for end, time in zip(log.ends, log.times, strict=True) if time >= begin), log.last + 1)
        return max([log.first, *(index + 1 for index in log.ends if index < end)])

    def _last_entry(self, log: Log) -> int:
        if self.until is None or is_now(self.until):
            return log.last
        if self.until.isdecimal():
            return log.check(int(self.until))
        # Likewise, take all of the last segment that may have begun early enough.
        end = end_of_period(self.since, self.until)
        return max([index for index in log.ends if (log.bounds(index)[0] or 0.0) <= end], default=log.first - 1)


def _from_last_transactions(steps: Iterable[HistoryEntry], wanted: int) -> deque[HistoryEntry]:
    """The last `wanted` transactions, and the other steps between and after them. If there are fewer, all steps."""
    newest: deque[HistoryEntry] = deque()
    transactions = 0
    for step in steps:
        newest.append(step)
        transactions += step.is_transaction
        while transactions > wanted:
            transactions -= newest.popleft().is_transaction
    while transactions == wanted and not newest[0].is_transaction:
        newest.popleft()
    return newest


def _may_show_nothing(log: Log, has_earlier: bool) -> set[int]:
    """The transactions that may have no change to show.

    Those that change a schema are included only with `has_earlier`, which says that there are earlier transactions to
    show in their place.
    """
    # After a large commit, a transaction writes only page 1. A schema change may concern only dqshell's own tables.
    indexes = {event.index for event in log.events if _writes_only_first_page(event.frames)}
    return indexes | schema_changes(log.events) if has_earlier else indexes


def _writes_only_first_page(frames: Frames | None) -> bool:
    return frames is not None and len(frames.numbers) == 1 and frames.numbers[0] == 1


@lru_cache(maxsize=64)
def application_of(tables: frozenset[str]) -> applications.Application | None:
    """The application whose database has these tables."""
    return applications.by_tables(tables)


def tables_at_end(log: Log, database: str | None) -> list[frozenset[str]]:
    """The names of the tables in one database or in each, after the last entry, as far as they can be read."""
    tables = []
    with suppress(Error, IndexError, ValueError), closing(Moment(log, log.last, database)) as moment:
        for pages in moment.databases.values():
            with closing(RowChanges(pages)) as rows:
                tables.append(rows.schema.tables)
    return tables


def is_noise(step: HistoryEntry) -> bool:
    """Whether a transaction only says that a member of an application is alive."""
    application = application_of(step.tables)
    return (
        application is not None
        and bool(step.changes)
        and all(_is_noise(application, change) for change in step.changes)
    )


def _is_noise(application: applications.Application, change: Change) -> bool:
    if change.change not in (INSERT, UPDATE, DELETE):
        return False
    before, after = change.before, change.after
    if before and after:
        return application.is_noise(change.table, changed_columns(before, after))
    return application.is_noise(change.table, list(before or after or ()))


def _contains(change: Change, text: str) -> bool:
    """Whether the key or a value contains this text, which is in lower case."""
    values: Iterable[object] = [change.key, *(change.before or {}).values(), *(change.after or {}).values()]
    for value in values:
        if value is None or isinstance(value, tuple):  # the parts of a composite key are among the columns, too
            continue
        if isinstance(value, bytes):
            value = value.decode("utf-8", "replace")
        if text in str(value).casefold():
            return True
    return False


def during(
    places: Sequence[DataPlace], since: str | None, until: str | None, count: int | None = None
) -> list[DataPlace]:
    """Return these places, with each archive narrowed to what is needed to know a span of entries or times.

    With `count`, the span is that of the last so many entries.
    """
    narrowed = []
    for place in places:
        if isinstance(place.files, PackedFolder):
            first, last = _archived_range(place.files, since, until, count)
            place = DataPlace(place.path, place.shown, place.files.during(first, last))
        narrowed.append(place)
    return narrowed


def _archived_range(archive: PackedFolder, since: str | None, until: str | None, count: int | None) -> tuple[int, int]:
    """The first and the last entry to read. The first one precedes those to show: it has their old values."""
    if since is None:
        first = 0
    elif is_now(since):
        first = END_INDEX
    elif since.isdecimal():
        first = int(since) - 1
    else:
        first = archive.entry_before(beginning_of(since))

    if until is None or is_now(until):
        last = END_INDEX
    elif until.isdecimal():
        last = int(until)
    else:
        last = archive.entry_after(end_of_period(since, until))

    if count is not None:
        newest = archive.runs()[-1][-1].last
        first = max(min(last, newest) - count, 0)
    return first, last


def entry_of(log: Log, database: str, text: str, certain: int = 0) -> int:
    """Return the entry that a text means. Raises InterfaceError, and Refused if that is not certain.

    The text is an index, or a time, which means the last entry up to then. The caller may know a `certain` entry to be
    from before that time.

    Only the files tell times; those inside rows are no proof, because they may be old. So the time falls between the
    end of a segment or an election, and the end of the next segment. It is certain if no entry between them has changed
    the database. There are two exceptions:

    - The last of these entries counts as later, because it has the time of the file. That is not so in a closed
      segment, which the node may have closed much later.
    - An archive that runs every minute has changes between any two runs. So its state shortly before the time will do.
    """
    if text.isdecimal():
        return log.check(int(text))
    time = inf if is_now(text) else beginning_of(text)
    log.check_has_entries()
    is_archive = isinstance(log.files, PackedFolder)
    if not is_archive:
        certain = max(certain, _last_before_election(log, time))
    passed = max(bisect_right(log.times, time), bisect_right(log.ends, certain))  # segments that had ended by then
    index = max([certain, *log.ends[:passed]])
    end = min([*log.ends[passed:], log.last])
    if end == log.last and log.lacks(database):
        changes = "the newest changes" if is_now(text) else f"changes from before the time {text!r}"
        raise InterfaceError(
            f"the log is damaged, so {changes} may be missing",
            advice=f"Only the entries {log.first} to {log.last} have survived the damage. To use the last of them, "
            f"give its number, {log.last}, in place of the time.",
        )
    doubtful = [entry for entry in _writes(log, database) if index < entry <= end]
    if index < log.first:
        # The time may well lie within the first segment if the node has deleted none, or still writes to it.
        if doubtful and not is_archive and (log.first == 1 or open_segments(log.segments[:1])):
            raise uncertain_time(log, database, text, index, doubtful)
        raise InterfaceError(
            f"the log has no entry that is known to be from before the time {text!r}",
            advice=f"The log has the entries {log.extent()}. Give the number of one in place of the time. To list "
            "them, run:\n  " + shell_command("dqshell", "history", "--", database),
        )
    if not doubtful or (is_archive and passed and time - log.times[passed - 1] <= _MAX_EARLINESS_SECONDS):
        return index
    if doubtful == [end] and (is_archive or open_segments([log.segments[passed]])):
        return index
    raise uncertain_time(log, database, text, index, doubtful)


def _last_before_election(log: Log, time: float) -> int:
    """The last entry before an election that the node had learned of by this time; 0 if the files tell of none."""
    learned = elections(log.files)
    last = 0
    for event in log.events:
        if event.elected and event.term in learned:
            begin, end = log.bounds(event.index - 1)
            if (begin or 0.0) <= plausible([learned[event.term], end])[0] <= time:  # a clock may have been wrong
                last = event.index - 1
    return last


def _writes(log: Log, database: str) -> list[int]:
    return [event.index for event in log.events if event.frames and event.frames.database == database]


def uncertain_time(log: Log, database: str, text: str, certain: int, doubtful: Sequence[int]) -> Refused:
    """The refusal of a time that may lie before, among or after the `doubtful` entries.

    The entry `certain` is from before that time. It is offered if the log can show the database there.
    """
    first, last = doubtful[0], doubtful[-1]
    listing = shell_command("dqshell", "history", "--since", str(first), "--until", str(last), "--", database)
    advice = f"Give --at the number of the last entry that you want. To list these entries, run:\n  {listing}"
    exists = log.first > 1 or _writes(log, database)[0] <= certain
    if exists and certain >= max(log.first, log.certain_from - 1):
        advice += f"\nFor the last entry that is certainly from before that time, use `--at {certain}`."
    return Refused(
        f"the time {text!r} is uncertain: the log does not tell whether {entries(first, last)} changed {database!r} "
        "before or after it",
        advice=advice,
    )


def _means_key(key: Key, text: str) -> bool:
    """Whether the text means this key: plain, or as `history` shows it."""
    if isinstance(key, bytes):  # 1f, \x1f or x'1f'
        return text.lower().lstrip("\\x").strip("'") == key.hex()
    if not isinstance(key, tuple):
        literal = "NULL" if key is None else text_literal(str(key))
        return text in (str(key), literal)
    parts = [part.strip() for part in _KEY_PART.findall(text.removeprefix("(").removesuffix(")") + ",")]
    is_plain = text == ",".join([part.hex() if isinstance(part, bytes) else str(part) for part in key])
    return is_plain or (len(parts) == len(key) and all(map(_means_key, key, parts, strict=False)))
