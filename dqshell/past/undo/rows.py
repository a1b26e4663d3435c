"""Find what some transactions have changed, taken together: each row as it was before the first, and after the last."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field

from ...driver.sessions.exactly_once.token import TABLE as SESSIONS
from ...errors import InterfaceError
from ...system.shell_command import shell_command
from ..changes import SCHEMA, UNKNOWN, UNREADABLE, Change, Fields, Key, changed_columns, rows_at
from ..history import HistoryEntry, history
from ..log import Log
from ..moment import Moment
from ..schema import read_table

Span = tuple[int, int]
"""The first and the last entry."""


@dataclass(eq=False)
class UndoneRow:
    """A row, or the definition of a table, index, view or trigger. It is to become `before` again.

    `entry`: the first one that changed it. `conflict`: why it cannot be taken back, if the log already shows that.
    `is_replaced`: it was deleted, and another row got its key.
    """

    table: str
    key: Key
    rowid: int | None
    before: Fields | None
    after: Fields | None
    entry: int
    conflict: str = ""
    is_replaced: bool = False

    @property
    def changed(self) -> list[str]:
        """The columns that get their old value back."""
        before = self.before or {}
        if not self.after:
            return list(before)
        return [one for one in changed_columns(before, self.after) if one in before]


@dataclass
class Undone:
    """The transactions in `entries`, and their effect. `left_out`: how many in a range were only noise.

    `tables`: the names of all in the database.
    `counters`: the greatest id that each dropped table with AUTOINCREMENT ever had.
    """

    database: str
    entries: list[int] = field(default_factory=list)
    left_out: int = 0
    tables: frozenset[str] = frozenset()
    rows: list[UndoneRow] = field(default_factory=list)
    definitions: list[UndoneRow] = field(default_factory=list)
    counters: dict[str, int] = field(default_factory=dict)


def read_undone(
    log: Log, spans: Sequence[Span], database: str | None = None, is_noise: Callable[[HistoryEntry], bool] | None = None
) -> Undone:
    """Read these entries. Of a range, take only the transactions of `database` that are not noise.

    Raises InterfaceError if the log does not tell what they have changed.
    """
    undone = Undone(_database(log, spans, database))
    named = {first for first, last in spans if first == last}
    found: dict[Hashable, UndoneRow] = {}
    for first, last in _merged(spans):
        for step in history(log, first, last, undone.database):
            _check_known(log, step)
            if not step.database:
                continue
            if is_noise and step.event.index not in named and is_noise(step):
                undone.left_out += 1
            else:
                _add_entry(undone, found, step)
    if not undone.entries:
        raise InterfaceError("these entries have only heartbeats", advice="To take one back, name it by itself.")
    _keep_net_effect(undone)
    for one in undone.definitions:
        if one.before and one.after is None and one.before["type"] == "table":
            undone.counters.update(_counter(log, undone.database, one))
    return undone


def _add_entry(undone: Undone, found: dict[Hashable, UndoneRow], step: HistoryEntry) -> None:
    index = step.event.index
    undone.entries.append(index)
    undone.tables |= step.tables
    for change in step.changes:
        if change.change == SCHEMA:
            _add(found, change, index, undone.definitions)
        elif change.table != SESSIONS:  # its rows say what was applied
            _add(found, change, index, undone.rows)


def _keep_net_effect(undone: Undone) -> None:
    """Forget what the transactions have changed, and then changed back."""
    undone.rows = [one for one in undone.rows if one.conflict or _differ(one.before, one.after)]
    undone.definitions = [one for one in undone.definitions if _sql(one.before) != _sql(one.after)]


def _database(log: Log, spans: Sequence[Span], wanted: str | None) -> str:
    """The one database that these entries have changed. Raises InterfaceError."""
    found: set[str] = set()
    for first, last in spans:
        log.check(first)
        log.check(last)
        changed = {one.frames.database for one in log.events if one.frames and first <= one.index <= last}
        which = f"entry {first}" if first == last else f"entries {first} to {last}"
        if not changed:
            raise InterfaceError(f"{which} changed no database")
        if wanted is not None and wanted not in changed:
            raise InterfaceError(f"{which} changed the database {min(changed)!r}, not {wanted!r}")
        found |= changed
    if wanted is None and len(found) > 1:
        raise InterfaceError(
            f"these entries changed several databases: {', '.join(sorted(found))}",
            advice="A transaction has only one. Put its name after `history`.",
        )
    return found.pop() if wanted is None else wanted


def _merged(spans: Sequence[Span]) -> list[Span]:
    """The same entries in their order, each once."""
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
    what = f"entry {index} cannot be taken back"
    for change in step.changes:
        if change.change == UNREADABLE:
            raise InterfaceError(f"{what}: {change.why}")
        if change.change == UNKNOWN:
            log.check_snapshots(what)
            advice = f"Entries from {log.certain_from} on can."
            raise InterfaceError(f"{what}: the node has removed what its rows were before", advice=advice)
        if lost := _lost(change):
            opening = shell_command("dqshell", "sql", "--at", str(index - 1))
            advice = f"The old values are there: open the database with {opening}."
            raise InterfaceError(f"{what}: it has dropped or renamed {lost}", advice=advice)


def _lost(change: Change) -> str:
    """The virtual table or the column that is gone with this change, or ""."""
    before, after = change.before, change.after
    if not before:
        return ""
    if change.change == SCHEMA:
        is_virtual = before["type"] == "table" and not before["rootpage"]
        if is_virtual and after is None:
            return f"the virtual table {before['name']!s}"
        return ""
    for name in before:
        if after and name not in after:
            return f"the column {name} of {change.table}"
    return ""


def _add(found: dict[Hashable, UndoneRow], change: Change, index: int, rows: list[UndoneRow]) -> None:
    key = change.key
    identity: Hashable = change.table, key
    if change.change == SCHEMA:
        identity = None, (change.before or change.after or {})["type"], key
    elif key is None or (isinstance(key, tuple) and None in key):  # other rows may have it, too
        identity = change.table, None, change.rowid
    row = found.get(identity)
    if row is None:
        found[identity] = UndoneRow(change.table, key, change.rowid, change.before, change.after, index)
        rows.append(found[identity])
        return
    if change.change != SCHEMA and _differ(row.after, change.before, only_common=True):
        row.conflict = f"an entry before {index} changed it, too, and is not taken back"
    if row.before is not None and change.before is None:
        row.is_replaced = True
    row.after = change.after


def _differ(one: Fields | None, other: Fields | None, *, only_common: bool = False) -> bool:
    if one is None or other is None:
        return one is not other
    changed = changed_columns(one, other)
    if only_common:
        return any(name in one and name in other for name in changed)
    return bool(changed)


def _sql(definition: Fields | None) -> object:
    return definition and definition["sql"]


def _counter(log: Log, database: str, dropped: UndoneRow) -> Iterator[tuple[str, int]]:
    """Yield the name and the counter of a dropped table, if it had one."""
    with closing(Moment(log, dropped.entry - 1, database)) as moment, closing(rows_at(moment, database)) as rows:
        if counters := rows.schema.all.get(("table", "sqlite_sequence")):
            decoder = rows.table("counters", "CREATE TABLE counters(name, seq)")
            for name, count in read_table(rows.pages.read, counters.root, decoder)[0]:
                if name == dropped.key and isinstance(count, int):
                    yield dropped.table, count
