"""Find the net changes of the transactions to undo: each row as it was before the first, and after the last.

This is the first stage of `history --undo`. If entries 10 to 12 are undone:

    entry 10   user 7: role 'admin' -> 'guest'      one UndoneRow, with before = 'admin' and after = 'owner'
    entry 11   user 7: role 'guest' -> 'owner'
    entry 12   user 8 is inserted                   one UndoneRow, with before = None

A row that ends as it began needs no statement, and is listed as `unchanged`. Within a range of entries, *noise* is left
out: transactions that only update the heartbeat of an application such as LXD.
"""

from collections.abc import Callable, Hashable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field

from ....data_directory.damage import entries
from ....driver.sessions.exactly_once.token import TABLE as SESSIONS
from ....errors import InterfaceError
from ....node_data.replay.moment import Moment
from ....node_data.replay.page_schema import TableScan
from ....node_data.replay.timed_log import Log
from ....shell_command import shell_command
from ..changes import SCHEMA, UNKNOWN, UNREADABLE, Change, Fields, Key, changed_columns, rows_at
from ..history import HistoryEntry, history

type Span = tuple[int, int]
"""The first and the last entry."""


@dataclass(eq=False)
class UndoneRow:
    """A row that is to get its old values back. It may also be the definition of a table, index, view or trigger."""

    table: str
    key: Key
    rowid: int | None
    before: Fields | None  # before the first of the transactions; None if they have inserted it
    after: Fields | None  # after the last of them; None if they have deleted it
    first_entry: int  # the first of them that changed it
    conflict: str = ""  # why it cannot be undone, if the log already shows that
    is_replaced: bool = False  # whether it was deleted, and another row got its key
    changes: list[tuple[int, Change]] = field(default_factory=list)  # by these transactions, each with its entry
    later_times: tuple[str, ...] = ()  # update times that a later entry has set, and that therefore are not set back

    @property
    def last_entry(self) -> int:
        """The last of the transactions that changed it."""
        return self.changes[-1][0]

    @property
    def changed(self) -> list[str]:
        """The columns that get their old value back."""
        before = self.before or {}
        if not self.after:
            return list(before)
        differing = changed_columns(before, self.after)
        return [name for name in differing if name in before and name not in self.later_times]

    def changes_only(self, columns: Sequence[str]) -> bool:
        return bool(self.before and self.after) and set(self.changed) <= set(columns)


@dataclass
class UndoneChanges:
    """The transactions that are to be undone, and their net effect on rows and definitions."""

    database: str
    entries: list[int] = field(default_factory=list)
    left_out: int = 0  # how many entries in a range had only heartbeats
    tables: frozenset[str] = frozenset()  # the names of all tables in the database
    rows: list[UndoneRow] = field(default_factory=list)
    unchanged: list[UndoneRow] = field(default_factory=list)  # rows that they have changed, and then changed back
    definitions: list[UndoneRow] = field(default_factory=list)
    # The greatest id that each dropped table with AUTOINCREMENT ever had.
    counters: dict[str, int] = field(default_factory=dict)


def read_undone(
    log: Log, spans: Sequence[Span], database: str | None = None, is_noise: Callable[[HistoryEntry], bool] | None = None
) -> UndoneChanges:
    """Read these entries. Of a range, take only the transactions of `database` that are not noise.

    `database` may be None if the entries have changed only one. Raises InterfaceError if the log does not tell what
    they have changed.
    """
    undone = UndoneChanges(_only_database(log, spans, database))
    named = {first for first, last in spans if first == last}  # these are taken even if they are noise
    by_identity: dict[Hashable, UndoneRow] = {}
    for first, last in _merge_spans(spans):
        for step in history(log, first, last, undone.database):
            _check_known(log, step)
            if not step.database:  # an election, or a change of the members
                continue
            if is_noise and step.event.index not in named and is_noise(step):
                undone.left_out += 1
            else:
                _add_entry(undone, by_identity, step)
    if not undone.entries:
        raise InterfaceError(
            "there is nothing to undo: these entries have only heartbeat updates, by which the application's members "
            "record that they are alive",
            advice="To undo such an update anyway, name its entry instead of a range.",
        )
    _keep_net_effect(undone)
    for definition in undone.definitions:
        was_table = definition.before and definition.before["type"] == "table"
        if was_table and definition.after is None:
            undone.counters.update(_counter_of(log, undone.database, definition))
    return undone


def _add_entry(undone: UndoneChanges, by_identity: dict[Hashable, UndoneRow], step: HistoryEntry) -> None:
    index = step.event.index
    undone.entries.append(index)
    undone.tables |= step.tables
    for change in step.changes:
        if change.table != SESSIONS:  # dqshell's commit tokens record what was applied, so they are never undone
            _add_change(by_identity, change, index, undone.definitions if change.change == SCHEMA else undone.rows)


def _keep_net_effect(undone: UndoneChanges) -> None:
    """Set aside what the transactions have changed, and then changed back.

    A row that was deleted and replaced by an equal one is not set aside, because it is another row.
    """
    rows, undone.rows = undone.rows, []
    for row in rows:
        # A row with a conflict is kept even if it ends as it began, so that the script reports the conflict.
        if row.conflict or _differ(row.before, row.after) or (row.is_replaced and row.after):
            undone.rows.append(row)
        else:
            undone.unchanged.append(row)
    undone.definitions = [row for row in undone.definitions if _sql_of(row.before) != _sql_of(row.after)]


def _only_database(log: Log, spans: Sequence[Span], wanted: str | None) -> str:
    """Return the one database that these entries have changed. Raises InterfaceError."""
    databases: set[str] = set()
    for first, last in spans:
        log.check(first)
        log.check(last)
        changed = {event.frames.database for event in log.events if event.frames and first <= event.index <= last}
        subject = entries(first, last)
        if not changed:
            raise InterfaceError(f"there is nothing to undo: {subject} changed no database")
        if wanted is not None and wanted not in changed:
            raise InterfaceError(f"{subject} changed the database {min(changed)!r}, not {wanted!r}")
        databases |= changed
    if wanted is not None:
        return wanted
    if len(databases) > 1:
        raise InterfaceError(
            f"these entries changed several databases: {', '.join(sorted(databases))}",
            advice="An undo works on one database. Put the database's name after `history`.",
        )
    return databases.pop()


def _merge_spans(spans: Sequence[Span]) -> list[Span]:
    """Sort spans, and join those that overlap or touch, so that each entry is read once."""
    merged: list[Span] = []
    for first, last in sorted(spans):
        if merged and first <= merged[-1][1] + 1:
            merged[-1] = merged[-1][0], max(last, merged[-1][1])
        else:
            merged.append((first, last))
    return merged


def _check_known(log: Log, step: HistoryEntry) -> None:
    """Raise InterfaceError unless all that the transaction has changed is known, and can be written again."""
    index = step.event.index
    context = f"entry {index} cannot be undone"
    for change in step.changes:
        if change.change == UNREADABLE:
            raise InterfaceError(
                f"{context}: {change.why}",
                advice="Try the directory of another node, in case only this node's files are affected.",
            )
        if change.change == UNKNOWN:
            log.check_snapshots(context)
            advice = f"Entries from {log.certain_from} on can be undone."
            raise InterfaceError(f"{context}: the node no longer has the old values of the changed rows", advice=advice)
        if lost := _what_is_lost(change):
            opening = shell_command("dqshell", "sql", "--at", str(index - 1), "--", step.database or "DATABASE")
            advice = f"To see the old values, open the database with `{opening}`."
            raise InterfaceError(f"{context}, because that entry dropped or renamed {lost}", advice=advice)


def _what_is_lost(change: Change) -> str:
    """Name the virtual table or the column that is gone with this change; "" if none is."""
    before, after = change.before, change.after
    if not before:
        return ""
    if change.change == SCHEMA:
        is_virtual = before["type"] == "table" and not before["rootpage"]
        if is_virtual and after is None:
            return f"the virtual table {before['name']!r}"
        return ""
    for name in before:
        if after and name not in after:
            return f"the column {name!r} of the table {change.table!r}"
    return ""


def identity_of(row: Change | UndoneRow) -> Hashable:
    """What tells a row from the others that exist at the same time."""
    if row.key is None or (isinstance(row.key, tuple) and None in row.key):  # other rows may have this key, too
        return row.table, None, row.rowid
    return row.table, row.key


def _add_change(by_identity: dict[Hashable, UndoneRow], change: Change, index: int, rows: list[UndoneRow]) -> None:
    """Merge a change of the entry `index` into the row that it concerns. A row that is new is appended to `rows`."""
    identity = identity_of(change)
    if change.change == SCHEMA:
        identity = None, (change.before or change.after or {})["type"], change.key
    row = by_identity.get(identity)
    if row is None:
        row = UndoneRow(change.table, change.key, change.rowid, change.before, change.after, index)
        row.changes.append((index, change))
        by_identity[identity] = row
        rows.append(row)
        return
    row.changes.append((index, change))
    # The row is not as our last change left it, so an entry between the chosen ones has changed it.
    if change.change != SCHEMA and _differ(row.after, change.before, only_common=True):
        row.conflict = f"an entry before {index} also changed this row, and that entry is not part of the undo"
    if row.before is not None and change.before is None:
        row.is_replaced = True
    row.after = change.after


def _differ(first: Fields | None, second: Fields | None, *, only_common: bool = False) -> bool:
    """Whether two versions of a row differ. With `only_common`, a column that one of them lacks does not count."""
    if first is None or second is None:
        return first is not second
    changed = changed_columns(first, second)
    if only_common:
        return any(name in first and name in second for name in changed)
    return bool(changed)


def _sql_of(definition: Fields | None) -> object:
    return definition and definition["sql"]


def _counter_of(log: Log, database: str, dropped: UndoneRow) -> Iterator[tuple[str, int]]:
    """Yield the name and the AUTOINCREMENT counter of a dropped table, if it had one.

    The counter is read from sqlite_sequence as it was before the first undone entry that changed the definition.
    """
    with closing(Moment(log, dropped.first_entry - 1, database)) as moment, closing(rows_at(moment, database)) as rows:
        if counters := rows.schema.all.get(("table", "sqlite_sequence")):
            # SQLite reserves the name sqlite_sequence, so the decoder gets a table of the same shape.
            decoder = rows.table("counters", "CREATE TABLE counters(name, seq)")
            for _, (name, count) in TableScan(decoder, counters.root, rows.pages.read):
                if name == dropped.key and isinstance(count, int):
                    yield dropped.table, count
