"""Open Kubernetes' table `kine` from files, so that the commands of `dqshell kube` work without a running cluster.

    an SQLite file, such as a backup              is opened as it is
    a file of `microk8s dbctl backup`             is loaded into a temporary database (see dbctl.py)
    a node's data directory, or an archive of it  is rebuilt from the raft log, also as of an earlier moment (--at)

Each write of Kubernetes adds a row to the table, whose id is the revision; a deletion adds a tombstone. Within minutes,
compaction deletes the replaced rows. But the raft log still has the transactions that wrote them. So for `kube history`
and `kube undelete`, those rows are put back into the temporary copy, and a pod that was deleted an hour ago is found.

For `--at 02:10`, the entry of the log is found by Kubernetes' Lease objects, each renewal of which records its time.
"""

import sqlite3
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field
from typing import NamedTuple

from ...applications.kine_dangers import COLUMNS, is_kine
from ...driver import Listener
from ...errors import ConfigurationError, Error, InterfaceError
from ...node_data.places.data_places import DataPlace, find_data
from ...node_data.places.packed import PackedFolder
from ...node_data.replay.opened import FileNode, open_file, open_moment, session_on
from ...node_data.replay.reach import shown_time
from ...node_data.replay.timed_log import Log, open_newest
from ...node_data.sqlite_files.compressed import check_head, is_sqlite_file
from ...node_data.sqlite_files.page_file import is_machine_failure, scratch_database
from ...system.atomic_file import scratch_error
from ...system.progress import ignore
from ..history.changes import INSERT, Change
from ..history.history import history
from ..history.selection import during, entry_of, uncertain_time
from ..history.times import beginning_of
from . import dbctl
from .kine import MARK_KEY, Kine, SessionKine
from .resources import LEASES
from .revision_times import renewal

_TIME_MARGIN_SECONDS = 1800  # seconds by which the times in an archive may be off
_HEARTBEATS = (LEASES.prefix, "/registry/masterleases/")  # the keys that Kubernetes writes every few seconds


@dataclass(frozen=True)
class HistoryLimits:
    """How much of what compaction has removed is wanted from an archive. Without a limit, all of it is read."""

    since: float | None = None  # back to this time
    entries: int | None = None  # or so many entries of the raft log


class Removal(NamedTuple):
    """How a row has left the table.

    The oldest part of a node's log has only some pages. So it may show a row, but not the tombstone that followed it.
    If compaction has removed the row, a later row must have replaced it. If somebody has removed the row with an SQL
    DELETE, there may never have been a later row.
    """

    entry: int  # the last entry of the raft log that shows the row
    is_compaction: bool  # whether that entry has removed the row by compaction


@dataclass
class KineSource:
    """A table `kine`, in a cluster or in files, and what is known about its origin."""

    kine: Kine
    node: FileNode | None = None  # what reads the files; None for a running cluster
    is_running: bool = False  # it is the table of a running cluster
    has_revisions: bool = True  # its ids are Kubernetes' revisions; a backup of `microk8s dbctl` has none
    damage: str = ""  # why rows may be missing or wrong
    has_earlier: bool = False  # an archive reaches further back than it was read
    notices: list[str] = field(default_factory=list)  # what the user should know of it
    caveats: list[str] = field(default_factory=list)  # messages that the table may lack transactions
    entries: dict[int, int] = field(default_factory=dict)  # the entry of the raft log that wrote each revision
    removals: dict[int, Removal] = field(default_factory=dict)  # by revision, for the rows put back from the log

    def complete_after(self) -> int:
        """The revision after which no row is missing. Raises Error.

        That is the `mark` up to which compaction has removed rows, or an earlier revision if the log has brought them
        back.
        """
        return min(self.kine.mark(), min(self.entries, default=2**63) - 1)


@contextmanager
def open_source(path: str, database: str, at: str | None, limits: HistoryLimits | None = None) -> Iterator[KineSource]:
    """Open the table at a path, as it was at the entry or time `at`, or else in its newest state. Raises Error.

    With `limits`, the rows that compaction has removed are added, as far as a raft log has them.
    """
    with ExitStack() as stack:
        check_head(path, path)
        is_file = is_sqlite_file(path)
        if not (is_file or dbctl.is_dbctl_backup(path)):
            yield _from_log(stack, path, database, at, limits)
            return
        if at is not None:
            raise ConfigurationError(f"--at needs a node's data directory or an archive, and {path} is a backup")
        if is_file:
            node = stack.enter_context(open_file(path, "file"))
        else:
            node = _from_dbctl(stack, path)
        kine = _table(stack, node, database, path)
        yield KineSource(kine, node, has_revisions=is_file, damage=node.damage(ignore))


def _table(stack: ExitStack, node: FileNode, database: str, path: str) -> Kine:
    # `node.unknown` has the definitions that SQLite cannot read. Any SQLite can read that of an undamaged kine.
    if any(item.name == "kine" for item in node.unknown):
        raise Error(f"{node.name} is damaged: SQLite cannot read the definition of the table kine")
    return SessionKine(stack.enter_context(session_on(node, database, Listener())), path)


def _from_dbctl(stack: ExitStack, path: str) -> FileNode:
    try:
        file, connection = scratch_database("mode=rw")
        stack.enter_context(file)
        dbctl.load(path, stack.enter_context(closing(connection)))
    except (OSError, sqlite3.Error) as error:
        raise scratch_error(error) from None
    return FileNode(connection, "file", file, path)


def _from_log(stack: ExitStack, path: str, database: str, at: str | None, limits: HistoryLimits | None) -> KineSource:
    places = _parts_to_read(stack.enter_context(find_data([path])), at, limits)
    log = stack.enter_context(open_newest(places))
    index = log.last
    notices = []
    if at is not None:
        index = _entry_at(log, database, at)
        notices.append(f"this is the database {database!r} as it was after log entry {index}")
    node = stack.enter_context(open_moment(log, database, index, "file"))
    if at is None:
        node.lacks = log.lacks(database)
    kine = _table(stack, node, database, path)
    source = KineSource(kine, node, damage=node.damage(ignore), notices=notices, caveats=log.left_out())
    if limits:
        source.has_earlier = isinstance(log.files, PackedFolder) and log.files.has_before(log.first)
        try:
            _add_compacted(source, node.connection, log, database, index)
        except sqlite3.Error as error:
            if is_machine_failure(error):
                raise scratch_error(error) from None
            raise Error(f"{node.name} is damaged, or is not as Kubernetes makes it: {error}") from None
    return source


def _parts_to_read(places: Sequence[DataPlace], at: str | None, limits: HistoryLimits | None) -> Sequence[DataPlace]:
    """Return the same data directories and archives, with each archive narrowed to the part that must be read.

    `during` takes the ends of that part as texts: the number of an entry, or "@" and the seconds since 1970. A time is
    widened by _TIME_MARGIN_SECONDS.

    `limits.entries` are counted back from `last`. If `at` is a time, `last` is that margin after it, so all these
    entries might come after `at`. `limits.entries` is then ignored.
    """
    first = last = at
    if at is not None and not at.isdecimal():
        first = f"@{max(beginning_of(at) - _TIME_MARGIN_SECONDS, 0):.0f}"
        last = f"@{max(beginning_of(at) + _TIME_MARGIN_SECONDS, 0):.0f}"
    if limits and limits.since is not None:
        return during(places, f"@{max(limits.since - _TIME_MARGIN_SECONDS, 0):.0f}", last)
    if limits:
        is_time = first != last
        return during(places, since=None, until=last, count=None if is_time else limits.entries)
    if at is None:
        return places
    return during(places, first, last)


def _entry_at(log: Log, database: str, at: str) -> int:
    """The entry that `at` means. Raises InterfaceError, and Refused if that is not certain.

    A time lies between two renewals of leases, and is certain if no object has changed between them. After the last
    renewal, the times of the log's files decide.
    """
    if at.isdecimal():
        return log.check(int(at))
    wanted = beginning_of(at)
    before = 0  # the entry of the last renewal up to that time
    doubtful: list[int] = []
    for entry, renewed_at in _timeline(log, database):
        if renewed_at is None:
            doubtful.append(entry)
        elif renewed_at == wanted:
            return entry
        elif renewed_at < wanted:
            before, doubtful = entry, []
        elif not before:
            advice = f"The first lease renewal in the log is from {shown_time(renewed_at)}. Choose a later time."
            raise InterfaceError(f"the log has nothing from {at}", advice=advice)
        elif doubtful:
            raise uncertain_time(log, database, at, before, doubtful)
        else:
            return before
    return entry_of(log, database, at, before)


def _timeline(log: Log, database: str) -> Iterator[tuple[int, float | None]]:
    """Yield each entry of the raft log that renews a lease, with its time, and each that changes an object."""
    for step in history(log, log.first, log.last, database):
        rows = [
            one.after for one in step.changes if one.change == INSERT and one.after and is_kine(one.table, one.after)
        ]
        for row in rows:
            if renewed_at := renewal(str(row["name"]), _blob(row["value"]), _blob(row["old_value"])):
                yield step.event.index, renewed_at
        is_heartbeat = rows and all(str(row["name"]).startswith(_HEARTBEATS) for row in rows)
        if step.changes and not (is_heartbeat or _advanced_mark(step.changes)):
            yield step.event.index, None


def _blob(value: object) -> bytes:
    return value if isinstance(value, bytes) else b""


def _add_compacted(source: KineSource, connection: sqlite3.Connection, log: Log, database: str, last: int) -> None:
    """Put each row that the log has written or removed back into a copy of the table, and record it in `source`.

    If our INSERT OR IGNORE adds a row, the table had lost that row, so it gets a Removal. Each later entry that shows
    the same row replaces the Removal, so that the last one counts.
    """
    revision = 2**63  # the last revision given out; rows with higher ids are from before a restore of the table
    if connection.execute("SELECT 1 FROM sqlite_master WHERE name = 'sqlite_sequence'").fetchall():
        [(revision,)] = connection.execute("SELECT ifnull(max(seq), 0) FROM sqlite_sequence WHERE name = 'kine'")
    connection.execute("BEGIN")
    connection.execute("DROP INDEX IF EXISTS kine_name_prev_revision_uindex")  # the old rows may violate it
    parameters = ", ".join(f":{column}" for column in COLUMNS)
    insert = f"INSERT OR IGNORE INTO kine({', '.join(COLUMNS)}) VALUES ({parameters})"
    for step in history(log, log.first, last, database):
        mark = _advanced_mark(step.changes)
        for change in step.changes:
            row = change.after or change.before
            if not row or not is_kine(change.table, row):
                continue
            id = row["id"]
            if isinstance(id, int) and id <= revision:
                if connection.execute(insert, dict(row)).rowcount or id in source.removals:
                    source.removals[id] = Removal(step.event.index, is_compaction=not change.after and id <= mark)
                if change.change == INSERT:
                    source.entries[id] = step.event.index
    connection.execute("COMMIT")


def _advanced_mark(changes: Sequence[Change]) -> int:
    """The revision up to which a transaction has compacted the table, from the row MARK_KEY; 0 if it has not."""
    for change in changes:
        if change.after and change.after.get("name") == MARK_KEY and is_kine(change.table, change.after):
            old, new = (change.before or {}).get("prev_revision", 0), change.after["prev_revision"]
            if isinstance(old, int) and isinstance(new, int) and new > old:
                return new
    return 0
