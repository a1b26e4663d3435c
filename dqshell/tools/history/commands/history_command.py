"""Show what has changed in a cluster's databases, from the data of one node.

The command `history` reads the node's log, in which each transaction is one entry with the pages that it has written.
tools/history/ turns these into changed rows, with their old and new values. This module passes the user's filters on as
a `Selection`, and prints each `HistoryEntry` as soon as it is found.

The user must not take an incomplete list for a complete one. So the command then says what is missing or uncertain:
entries that the node has removed or that are damaged, rows whose old values are unknown, and the newest entries, which
may not be committed. It also names the hidden "noise": heartbeats, by which an application's members only record that
they are alive.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from datetime import datetime
from heapq import nlargest
from math import ceil
from typing import Any

import click

from ....applications import Application, by_name
from ....commands.framework.call import Call
from ....commands.framework.options import data_options, directory_option, one_of, output_options
from ....commands.framework.parsing import Command, ValueKind
from ....config.setting_keys import number
from ....data_directory import damage
from ....errors import Error, InterfaceError, ProgrammingError
from ....errors.facts import ExitCode
from ....node_data.places.data_places import find_data
from ....node_data.places.packed import PackedFolder
from ....node_data.replay.reach import reach_of
from ....node_data.replay.timed_log import Log, open_rest
from ....output.console import Cell, Console
from ....shell_command import shell_command
from ....sqltext.quoting import fold
from ....system.progress import Throttle
from ....wording import did_you_mean, plural, similar
from ..change_lines import bulk_changes, change_cells, masked, shown_value, step_lines
from ..changes import DELETE, INSERT, UNKNOWN, UNREADABLE, UPDATE, Key
from ..history import HistoryEntry
from ..selection import HiddenEntries, Selection, application_of, tables_at_end
from .undo_option import failing_its_reader, print_undo, read_span

_MAX_NAMED_ENTRIES = 10  # entries that cannot be read
_PROGRESS_AFTER_SECONDS = 1.0  # a shorter run shows no progress
_PASS_ON_AFTER_SECONDS = 0.2  # seconds until the first rows that were found are passed on

_MAX_SHOWN_ROWS = 10  # in a summary: by entries, and as many by bytes

type _TableName = tuple[str, str]  # the database and the table


@click.command(cls=Command)
@click.argument("database", type=ValueKind("DATABASE"), required=False)
@click.option("--table", type=ValueKind("TABLE"), help="list only the changes of this table")
@click.option(
    "--key",
    type=ValueKind("KEY"),
    help="list only the changes of the row with this primary key. If the table has no primary key, give the rowid",
)
@click.option(
    "--grep", type=ValueKind("TEXT"), help="list only rows in which a value contains TEXT, in upper or lower case"
)
@click.option(
    "--only",
    type=one_of("insert|update|delete|schema"),
    multiple=True,
    help="list only this kind of change. You can repeat this option",
)
@click.option(
    "--without",
    type=ValueKind("TABLE"),
    multiple=True,
    help="leave out the changes of this table. You can repeat this option",
)
@click.option(
    "--heartbeats",
    is_flag=True,
    help="also list the heartbeat updates that an application such as LXD writes regularly",
)
@click.option(
    "--since",
    type=ValueKind("ENTRY|TIME"),
    help="start at this entry of the log, or at a time such as 02:13 or '2 hours ago'",
)
@click.option("--until", type=ValueKind("ENTRY|TIME"), help="end at this entry of the log, or at this time")
@click.option("--last", type=ValueKind("N", number(1, of=int).parse), help="list only the last N transactions")
@click.option("--summary", is_flag=True, help="show which tables and rows are written most, instead of each change")
@click.option(
    "--show-secrets",
    is_flag=True,
    help="show the passwords and keys of applications, which are otherwise masked",
)
@click.option(
    "--undo",
    type=ValueKind("ENTRY[..ENTRY]", read_span),
    multiple=True,
    help="print SQL that undoes the transactions in these log entries, either completely or not at all. You can "
    "repeat this option",
)
@click.option(
    "--partial", is_flag=True, help="with --undo, undo the changes that can still be undone, and list the others"
)
@directory_option
@output_options
@data_options
def history(
    call: Call,
    database: str | None = None,
    *,
    directory: str | None,
    table: str | None,
    key: str | None,
    grep: str | None,
    only: Sequence[str],
    without: Sequence[str],
    heartbeats: bool,
    since: str | None,
    until: str | None,
    last: int | None,
    summary: bool,
    show_secrets: bool,
    undo: Sequence[tuple[int, int]],
    partial: bool,
    format: str | None,
) -> ExitCode:
    """List the rows that have changed in DATABASE, with their old and new values. Without DATABASE, all databases are
    included. The newest change comes last.

    dqshell reads the changes from the log in a node's data directory, and changes nothing. The node may be running or
    stopped. Name the directory with --directory, or select an application on this machine with -C.

    Examples:
      dqshell history library --directory node1 --table books --key 17
      sudo dqshell -C lxd history --since 02:10 --until 02:20
      sudo dqshell -C lxd history --grep web --only delete
      dqshell history library --directory node1 --undo 5120..5123 > undo.sql
      dqshell history library --directory node1 -f json | jq '.[].after'

    Each transaction is one numbered entry of the log. You can give these numbers to --since, --until and --undo.

    The log does not record who wrote an entry, or when. So the output shows what the files allow: ~TIME is right within
    seconds, TIME..TIME is a range, and <TIME means that the entry may be much older. With -f, the column `time` is only
    an estimate, and the columns `earliest` and `latest` have the bounds.

    dqshell masks the passwords and keys of applications that it knows, also in a file or a pipe. The SQL of --undo is
    never masked, and so a terminal gets it only if it has no secrets, or with --show-secrets.

    On a terminal, a change of many rows is summarized. A file or a pipe gets every row.
    """
    hides_secrets = not show_secrets
    selection = Selection(
        database, table, key, since, until, last, grep, kinds=tuple(only or ()), without=tuple(without or ())
    )
    if undo:
        with failing_its_reader(call):
            if selection != Selection(database) or summary:
                raise InterfaceError(
                    "--undo undoes whole transactions, so it cannot be combined with filters or --summary"
                )
            directory = call.data_directories()[0] if directory is None else directory
        print_undo(call, directory, database, undo, partial=partial, hides_secrets=hides_secrets)
        return ExitCode.OK
    if directory is None:
        directory = call.data_directories()[0]
    if partial:
        raise InterfaceError("--partial needs --undo")
    # Heartbeats are left out only of the plain list. A summary, a format, a table or a row must be complete.
    must_be_complete = summary or format or table or key
    selection = replace(selection, hides_noise=not (heartbeats or must_be_complete))
    return _list_changes(call, directory, selection, hides_secrets, summary=summary, as_table=format is not None)


def _list_changes(
    call: Call, directory: str, selection: Selection, hides_secrets: bool, *, summary: bool, as_table: bool
) -> ExitCode:
    """Show the selected changes, and then what the list lacks. Raises Error.

    `log.left_out()` returns caveats about files that were not read. `hidden` has the entries that were read but are not
    shown. Those in `hidden.near` are outside --since and --until, but only by an estimated time.

    `log.loss` is set if damage has cut off the end of the log, and `log.follows_damage` if it has cut off the start.
    """
    console = call.console
    database, table = selection.database, selection.table
    progress = _Progress(console)
    selection = replace(selection, progress=progress.update)
    console.progress(f"reading {directory}")  # an archive is unpacked before its first entry is read
    with closing(progress), find_data([directory]) as places, selection.open(places) as (log, selected, hidden):
        for notice in log.left_out():
            console.caveat(notice)
        # Damage may be the reason why a database or a table is not found. It is reported at the end.
        is_damaged = log.loss or log.follows_damage
        if not is_damaged:
            _check_log(log, database, directory)
        caveats = _Caveats(log, hides_secrets, by_name(call.application))
        entries = caveats.watch(selected)
        if summary:
            _show_summary(console, entries, with_database=database is None)
        elif as_table:
            _show_table(console, entries)
        else:
            _show_lines(console, entries, with_database=database is None)
        # The table of --table is known to exist if any entry has changed it, whether that entry is shown or hidden.
        was_table_seen = hidden.has_table or hidden.near or caveats.transactions
        if table is not None and not was_table_seen and not is_damaged:
            _check_table(console, log, database, table)
        _tell_left_out(console, hidden)
        return caveats.tell(console, selection, directory)


def _check_log(log: Log, database: str | None, directory: str) -> None:
    """Raise Error if the log is empty, or does not know the database."""
    if log.last < log.first:
        raise Error(f"there is no history to show: the log in {directory} has no entries")
    if database is not None and database not in log.databases():
        advice = f"The log has changes of these databases: {', '.join(log.databases()) or 'none'}."
        raise ProgrammingError(f"{directory} has no changes of a database {database!r}", advice=advice)


def _check_table(console: Console, log: Log, database: str | None, table: str) -> None:
    """Warn if there is no such table."""
    names = {name for tables in tables_at_end(log, database) for name in tables}
    if isinstance(log.files, PackedFolder) and fold(table) not in map(fold, names):
        # Only a part of an archive was read, and the table may have been created later.
        with open_rest(log) as end:
            names.update(*tables_at_end(end, database))
    if fold(table).startswith("sqlite_"):
        console.warning(f"the history does not list the rows of SQLite's internal table {table!r}")
        console.tell("hint", "`--only schema` lists changed definitions.", shown=True)
    elif names and fold(table) not in map(fold, names):
        spelled = {fold(name): name for name in names}
        bare_name = fold(table).rpartition(".")[2]  # the list shows DATABASE.TABLE, which may have been copied
        near = [repr(spelled[name]) for name in similar(bare_name, spelled, most=3)]
        advice = did_you_mean(near) or "--summary lists the tables that were changed."
        console.warning(f"there is no table {table!r}, and these entries changed no table of that name")
        console.tell("hint", advice, shown=True)


def _tell_left_out(console: Console, hidden: HiddenEntries) -> None:
    """Say which entries the list does not show, although they may matter."""
    if hidden.noise:
        entries = _name_entries(hidden.noise)
        console.notice(f"{hidden.application}'s heartbeat updates are hidden (in {entries}); --heartbeats shows them")
    if hidden.unknown:
        entries = _name_entries(hidden.unknown)
        console.notice(
            f"matching changes may be missing from this list. dqshell could not search {entries} completely, because "
            "the log does not show what the rows contained before"
        )
    if near := hidden.near:
        options = f"--since {near[0]} --until {near[-1]}"
        console.notice(
            f"times are estimates, so {_name_entries(near)} may also belong to the period that you chose. To see "
            f"those changes, use `{options}`"
        )


def _name_entries(indexes: Sequence[int]) -> str:
    if len(indexes) == indexes[-1] - indexes[0] + 1:
        return damage.entries(indexes[0], indexes[-1])
    return f"{len(indexes)} of the entries {indexes[0]} to {indexes[-1]}"


class _Progress:
    """While entries are read, flushes the output now and then, and shows on a terminal how far the reading is."""

    def __init__(self, console: Console) -> None:
        self._console = console
        self._throttle = Throttle(first=_PASS_ON_AFTER_SECONDS)

    def update(self, index: int, first: int, last: int) -> None:
        if not self._throttle.is_due():
            return
        console = self._console
        console.pausing()  # flushes the rows found so far, because the next match may be far away
        # JSON ends the line of a row only when the next one comes, so the progress would overwrite that row.
        has_open_line = console.on_terminal and console.settings.mode == "json"
        if self._throttle.elapsed >= _PROGRESS_AFTER_SECONDS and not has_open_line:
            percent = 100 * (index - first) // (last + 1 - first)
            console.progress(f"reading entry {index} of {first} to {last}: {percent}%")

    def close(self) -> None:
        self._console.progress("")


class _Caveats:
    """Notes what the entries lack as they pass to the output, and afterwards tells the user.

    It also masks secrets, if `hides_secrets` is true. Which values are secret depends on the application, which is
    recognized by the names of its tables. Before the first snapshot, these may be unknown, so `application` is used.
    """

    def __init__(self, log: Log, hides_secrets: bool, application: Application | None) -> None:
        self._log = log
        self._application = application  # the one that the user has named
        self._hides_secrets = hides_secrets
        self._is_empty = True
        self._has_unknown = self._has_masked = False
        self._unreadable: dict[int, str] = {}  # the reason for each entry
        self._first_unconfirmed = 0  # the first entry that may not be committed
        self.transactions = 0

    def watch(self, entries: Iterable[HistoryEntry]) -> Iterator[HistoryEntry]:
        """Yield the entries, and note what must be said about them."""
        committed = self._log.committed
        for entry in entries:
            self._is_empty = False
            self._has_unknown |= any(change.change == UNKNOWN for change in entry.changes)
            if why := next((change.why for change in entry.changes if change.change == UNREADABLE), ""):
                self._unreadable[entry.event.index] = why
            if entry.database:  # otherwise, it is an election or a change of the members
                self.transactions += 1
                if entry.event.index > committed and not self._first_unconfirmed:
                    self._first_unconfirmed = entry.event.index
            if self._hides_secrets and (application := application_of(entry.tables) or self._application):
                changes = [masked(change, application) for change in entry.changes]
                self._has_masked |= changes != list(entry.changes)
                yield replace(entry, changes=changes)
            else:
                yield entry

    def tell(self, console: Console, selection: Selection, directory: str) -> ExitCode:
        """Say what the list lacks.

        Returns FAILED if damage has made the list shorter, or if an entry cannot be read. Raises Error if damage has
        made rows unknown. `selection.reaches_back` is true if the user's filters may also match entries from before the
        beginning of the log.
        """
        log = self._log
        if self._is_empty and log.first <= log.last:
            console.notice(f"no changes in entries {log.first} to {log.last} match")
        if self._has_masked:
            console.caveat("secrets are masked; --show-secrets shows them")
        if self._first_unconfirmed:
            console.notice(
                f"the files do not show whether the entries from {self._first_unconfirmed} on are committed. That is "
                "normal for the newest entries of a log"
            )

        lost = []
        if selection.reaches_back(log, self.transactions):
            if log.follows_damage:
                lost.append(f"the entries before {log.first}")
            else:
                console.notice(_why_it_begins(log))
        if log.loss:
            lost.append(log.loss.described(selection.database))

        if not lost:
            self._tell_reach(console)
        self._tell_unreadable(console)
        if lost:
            console.warning(f"the history is incomplete, because the log is damaged and has lost {', and '.join(lost)}")
            inspect = shell_command("dqshell", "inspect", directory)
            console.tell("hint", f"To see the damage, run:\n  {inspect}", shown=True)
        if lost or self._unreadable:
            return ExitCode.FAILED
        return ExitCode.OK

    def _tell_reach(self, console: Console) -> None:
        """Say from where on old values are certain. Raises Error if a damaged snapshot has made some unknown.

        `reach_of` goes by the names and times of files, so it would call a history with unreadable entries complete.
        """
        if not self._unreadable and (reach := reach_of(self._log.files)):
            console.notice(str(reach))
        if self._has_unknown:
            try:
                self._log.check_snapshots("some rows are unknown")
            except InterfaceError as error:  # damage is no wrong usage, so it gets the exit code of a plain Error
                raise error.converted(Error, advice=error.advice) from None

    def _tell_unreadable(self, console: Console) -> None:
        for index, why in list(self._unreadable.items())[:_MAX_NAMED_ENTRIES]:
            console.warning(f"entry {index} cannot be read: {why}")
        more = len(self._unreadable) - _MAX_NAMED_ENTRIES
        if more > 0:
            console.warning(f"{more} more {plural(more, 'entry', 'entries')} cannot be read")


def _why_it_begins(log: Log) -> str:
    """Why an undamaged log has no earlier entries."""
    if isinstance(log.files, PackedFolder) and (gap := log.files.missing()):
        return (
            f"the archive lacks {damage.entries(*gap)}, and only the changes after that gap are shown. To see the "
            f"changes before the gap, use `--until {gap[0] - 1}`"
        )
    return f"the log begins with entry {log.first}: earlier changes were removed from it, and cannot be shown"


def _show_lines(console: Console, entries: Iterable[HistoryEntry], *, with_database: bool) -> None:
    width = console.environment.width if console.is_for_a_person else None
    has_shown_rows = has_summed_up = False
    for entry in entries:
        bulk = bulk_changes(entry.changes) if console.is_for_a_person else {}
        has_summed_up |= bool(bulk)
        for line in step_lines(entry, with_database, width, bulk):
            console.line(line)
        console.shown()
        if entry.database and not has_shown_rows:  # the next transaction may be far away
            console.flush()
            has_shown_rows = True
    if has_summed_up:
        console.tell(
            "hint",
            "Large changes were shortened for the terminal. To see all rows, add `| less` to this command.",
            shown=True,
        )


def _show_table(console: Console, entries: Iterable[HistoryEntry]) -> None:
    is_json = console.settings.mode in ("json", "jsonl")
    renderer = console.renderer()
    renderer.columns(
        ("entry", "term", "time", "database", "table", "change", "key", "before", "after", "earliest", "latest")
    )
    for count, entry in enumerate(entries):
        entry_cells = entry.event.index, entry.event.term, _iso(entry.time), entry.database or None
        earliest, latest = entry.when.earliest, entry.when.latest
        bounds = None if earliest is None else _iso(earliest), _iso(latest if entry.when.is_exact else ceil(latest))
        rows: list[Any] = []
        for change in entry.changes:
            cells = change_cells(change, is_json)
            rows.append((*entry_cells, change.table or None, change.change, *cells, *bounds))
        renderer.rows(rows)
        console.shown()
        if not count:  # the next one may be far away
            console.flush()
    renderer.finish()


def _iso(time: float) -> str:
    return datetime.fromtimestamp(time).astimezone().isoformat(timespec="seconds")


# --summary: which tables and rows are written most.
#
# For each, it counts the entries of the log that have changed it, the changes of rows, and the bytes of these entries.
# An entry holds whole pages, so the bytes are an estimate: an entry of 8192 bytes that changes two rows of a table
# counts as 8192 bytes for the table, and 4096 for each row.


@dataclass(slots=True)
class _Writes:
    """How much was written to one table, or to one row."""

    entries: int = 0
    changes: int = 0  # of rows
    bytes: float = 0.0  # of the pages in these entries; the changed rows of a table share them

    def add(self, changes: int, size: float) -> None:
        self.entries += 1
        self.changes += changes
        self.bytes += size


def _show_summary(console: Console, entries: Iterable[HistoryEntry], *, with_database: bool) -> None:
    """Show a line for each table, and then a line for each of the busiest rows. Only the latter fill the column key."""
    tables: defaultdict[_TableName, _Writes] = defaultdict(_Writes)
    rows: defaultdict[tuple[_TableName, Key], _Writes] = defaultdict(_Writes)
    for entry in entries:
        if frames := entry.event.frames:
            size = len(frames.numbers) * frames.page_size
            changes = [change for change in entry.changes if change.change in (INSERT, UPDATE, DELETE)]
            counts = Counter(change.table for change in changes)
            for name in dict.fromkeys(change.table for change in entry.changes if change.table):
                tables[entry.database, name].add(counts[name], size)
            for change in changes:
                rows[(entry.database, change.table), change.key].add(1, size / counts[change.table])

    def cells(table: _TableName, key: str | None, writes: _Writes) -> list[Cell]:
        names = table if with_database else table[1:]
        return [*names, key, writes.entries, writes.changes, round(writes.bytes)]

    busiest = nlargest(_MAX_SHOWN_ROWS, rows, key=lambda row: (rows[row].entries, rows[row].bytes))
    largest = nlargest(_MAX_SHOWN_ROWS, rows, key=lambda row: rows[row].bytes)
    by_entries = sorted(tables, key=lambda table: -tables[table].entries)
    result = [cells(table, None, tables[table]) for table in by_entries]
    result += [cells(table, shown_value(key), rows[table, key]) for table, key in dict.fromkeys(busiest + largest)]
    columns = ["table", "key", "entries", "changes", "bytes"]
    if with_database:
        columns.insert(0, "database")
    console.show(columns, result)
