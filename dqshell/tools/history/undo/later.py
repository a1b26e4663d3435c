"""Read the changes of the entries that are not undone, from the first undone entry to the end of the log.

An undo must know what has happened to its rows since. Earlier undos would confuse that:

    entry 10   UPDATE users SET role = 'guest' WHERE id = 7
    entry 11   DELETE FROM users WHERE id = 7                   -- a mistake
    entry 12   the undo of entry 11, which inserts the row again

Entry 10 can still be undone, although row 7 seems to be a new row. So a change and its reversal cancel each other, and
both are left out. That needs certainty that it is the same row: either the reversing entry is *signed*, which means
that it is recognizable as an undo (see `Signatures`), or it inserts an id that AUTOINCREMENT would not give out again.

A *step* is a change of one row, with the index of its entry. When two versions of a row are compared, *update times*
such as updated_at are ignored, because triggers set them anew (current_schema.py). The main user is identity.py.

A *child* is a row that refers to a *parent* row by a foreign key, which is called a `Reference`. `loosely` turns the
values of such a key into a form in which they can be compared.
"""

import os
from bisect import bisect
from collections.abc import Callable, Container, Hashable, Iterable, Sequence
from dataclasses import dataclass, field

from ....data_directory.header import AUTO_VACUUM_OFFSET, CHANGE_COUNTER_OFFSET, FREE_LIST_OFFSET
from ....node_data.places.packed import PackedFolder
from ....node_data.replay.moment import Moment
from ....node_data.replay.opened import FileNode
from ....node_data.replay.timed_log import Log, LogEvent, schema_changes
from ....node_data.sqlite_files.unfinished_restore import staged_among
from ....wire.values import Value
from ..changes import DELETE, INSERT, SCHEMA, UNKNOWN, UNREADABLE, Change, Fields, Key, changed_columns
from ..history import history
from ..trees import Trees
from .current_schema import CurrentDatabase, Reference, find_trigger_columns, open_copy
from .net_changes import UndoneChanges, UndoneRow, identity_of
from .terms import loosely, values_of

type _Step = tuple[int, Change]  # with its entry
type _Values = tuple[object, ...]  # of a foreign key, as `loosely` returns them
_MAX_REBUILT_ENTRIES = 50  # `untouched` examines at most so many, because it copies the database for each


@dataclass
class LaterTable:
    """What the later entries have done to one table."""

    rows: dict[Hashable, list[_Step]] = field(default_factory=dict)  # by `identity_of`
    new: list[int] = field(default_factory=list)  # entries that gave its name to another table
    renumbered: dict[int, int] = field(default_factory=dict)  # for an entry like VACUUM, the first rowid that it moved
    unknown: list[int] = field(default_factory=list)  # entries that may have changed more than the log tells
    newest: dict[Hashable, _Step] = field(default_factory=dict)  # each row's last change, even if `rows` leaves it out
    ignored: Container[str] = ()  # the columns that may differ in a row that was put back

    def of(self, row: UndoneRow, since: int, until: int) -> list[_Step]:
        """Return the changes of the rows with this row's key, between two entries."""
        return [step for step in self.rows.get(identity_of(row), ()) if since < step[0] < until]

    def is_same(self, first: Fields | None, second: Fields | None) -> bool:
        """Whether two versions of a row are equal, apart from timestamps and from columns that the first lacks."""
        if first is None or second is None:
            return first is second
        return all(name in self.ignored or name not in first for name in changed_columns(first, second))

    def cancel(self, steps: list[_Step], change: Change, since: int = 0) -> bool:
        """Remove the steps that a change reverses from the end of `steps`. Returns whether it reverses any.

        The change reverses the newest step that began with the values which the change writes, and all steps after that
        one. If a value went from 1 to 2 and then to 3, a change to 1 reverses both steps. Steps before the entry
        `since` stay.
        """
        for place in reversed(range(len(steps))):
            entry, earlier = steps[place]
            if entry < since:
                break
            if self.is_same(earlier.before, change.after):
                del steps[place:]
                return True
        return False

    def lasting(self, steps: Sequence[_Step], matters: Callable[[Change], bool]) -> list[_Step]:
        """Return the steps for which `matters` is true, except those that a later step has exactly reversed."""
        left: list[_Step] = []
        for entry, change in steps:
            # Only a step that matters, or that directly follows one that does, is tried as a reversal.
            may_reverse = matters(change) or (left and matters(left[-1][1]))
            if not (may_reverse and self.cancel(left, change)):
                left.append((entry, change))
        return [step for step in left if matters(step[1])]


@dataclass
class LaterChildren:
    """The last entries that have changed the child rows of one parent key; 0 if none has."""

    changed: int = 0  # the last entry that inserted, updated or deleted a child
    left: int = 0  # the last entry that changed a row which is still a child at the end of the log


class LaterEntries:
    """The changes of the later entries, by table. The log is read only when a table is asked for. Methods raise Error.

    `log` must include the newest entry. `current` is the database after that entry, and `signed` contains the signed
    entries. An event of the log has `frames`, which are the written pages, if it is a transaction.
    """

    def __init__(self, log: Log, undone: UndoneChanges, current: CurrentDatabase, signed: Signatures) -> None:
        self.last = log.last
        self.trigger_columns = find_trigger_columns(current)
        self._signed = signed
        self._undone_in_order = [0, *undone.entries]  # with 0, every later entry has one before it
        self._log = log
        self._database = undone.database
        self._current = current
        self._undone = set(undone.entries)
        events = [event for event in log.events if event.frames and event.frames.database == undone.database]
        entries = [event.index for event in events if undone.entries[0] < event.index <= log.last]
        self._entries = [entry for entry in entries if entry not in self._undone]  # the later transactions
        self.schema_changes = schema_changes(events)
        self._undone_rows = {(row.table, row.key) for row in [*undone.rows, *undone.unchanged]}
        self._tables: dict[str, LaterTable] = {}
        self._children: dict[Reference, dict[_Values, LaterChildren]] = {}
        self._untouched: dict[int, dict[Reference, set[_Values]]] = {}

    def table(self, name: str) -> LaterTable:
        if name not in self._tables:
            # In an archive, the entries that do not write to a table can be skipped. In a node's log, they cannot.
            if isinstance(self._log.files, PackedFolder):
                self._read([name], only=name)
            else:
                self._read({name, *self._concerned()} - self._tables.keys(), only=None)
        return self._tables[name]

    def _concerned(self) -> set[str]:
        """The tables that may be asked for, so that the log is read once for all of them."""
        names = {table for table, _ in self._undone_rows}
        return names.union(*[(reference.child, reference.parent) for reference in self._current.references])

    def _read(self, names: Iterable[str], only: str | None) -> None:
        """Read the log, and fill in a LaterTable for each of these tables. With `only`, just that table is decoded."""
        tables = {name: LaterTable(ignored=self._ignored(name)) for name in names}
        self._tables.update(tables)
        if not self._entries:
            return
        for step in history(self._log, self._entries[0], self._entries[-1], self._database, only):
            entry = step.event.index
            if not step.database or entry in self._undone:
                continue
            for change in step.changes:
                if change.table in tables:
                    self._note(tables[change.table], entry, change)
                elif not change.table:
                    for table in tables.values():
                        table.unknown.append(entry)
            if entry in self.schema_changes and entry not in self._signed:
                _note_renumbering(tables, entry, step.changes)

    def _ignored(self, name: str) -> set[str]:
        """The update times of a table, and its generated columns, which may depend on them."""
        times, table = self.trigger_columns[name].update_times, self._current.table(name)
        if not (times and table):
            return set()
        return {column.name for column in self._current.schema.columns(name)} - (table.columns.keys() - times)

    def _note(self, table: LaterTable, entry: int, change: Change) -> None:
        """Record a change of a later entry in the LaterTable that it concerns."""
        if change.change in (UNKNOWN, UNREADABLE):
            table.unknown.append(entry)
        elif change.change != SCHEMA:
            table.newest[identity_of(change)] = entry, change
            steps = table.rows.setdefault(identity_of(change), [])
            if not self._cancel(table, steps, entry, change):
                steps.append((entry, change))
        elif change.after and change.after["type"] == "table" and (change.before or {}).get("name") != change.table:
            table.new.append(entry)  # a table was created with this name, or renamed to it

    def _cancel(self, table: LaterTable, steps: list[_Step], entry: int, change: Change) -> bool:
        """If a change certainly puts a row back, remove the steps that it reverses, and return True.

        A change that sets only timestamps also returns True, so that it never becomes a step.
        """
        definition = self._current.table(change.table)
        # With AUTOINCREMENT, a new row gets another id, unless the table is new, too.
        has_own_id = change.before is None and definition and definition.has_autoincrement and not table.new
        if not (has_own_id or entry in self._signed):
            return False
        # Steps before the latest undone entry must not be cancelled, because that entry saw their result.
        since = self._undone_in_order[bisect(self._undone_in_order, entry) - 1]
        if table.is_same(change.before, change.after):  # it sets only timestamps, so it reverses at most such a step
            # Remove the last (entry, change) if it is after `since`, and began with exactly the written values.
            if steps and steps[-1][0] > since and steps[-1][1].before == change.after:
                steps.pop()
            return True
        return table.cancel(steps, change, since)

    def is_unmistakable(self, row: UndoneRow) -> bool:
        """Whether this row allows the undo that is being planned to be signed.

        A future undo will match our change of the row with the newest step that began with the values which we write
        (`LaterTable.cancel`). That must be the step which we reverse, and not a later one. Suppose that a value went
        from 1 to 2, back to 1, and to 3. If we undo the first step, and write 1, that would be mistaken for the
        reversal of the third.
        """
        table = self.table(row.table)
        steps = sorted([*row.changes, *table.of(row, row.first_entry, self.last + 1)], key=lambda step: step[0])
        steps = [step for step in steps if not table.is_same(step[1].before, step[1].after)]
        if row.before is None:  # we delete the row, which always reverses its newest insertion
            return True
        if any(entry in self._signed for entry, _ in steps):  # that undo would hide the step which ours reverses
            return False
        return not any(table.is_same(change.before, row.before) for _, change in steps[1:])

    def is_undone(self, table: str, key: Key) -> bool:
        """Whether an entry that is undone has changed the row with this key."""
        return (table, key) in self._undone_rows

    def children(self, reference: Reference, key: Iterable[Value]) -> LaterChildren:
        if reference not in self._children:
            self._children[reference] = _children_by_key(self.table(reference.child), reference.columns)
        return self._children[reference].get(loosely(key), LaterChildren())

    def untouched(self, entry: int) -> dict[Reference, set[_Values]]:
        """The values that each foreign key had at this entry, in those child tables that the entry did not write to.

        A parent row to which these children refer cannot have been deleted by the entry. The result is empty if that is
        unknown, as before `certain_from`, the first entry whose old values are all known.
        """
        if entry in self._signed:  # an undo replaces a row by UPDATE, which the children do not prevent
            return {}
        if entry not in self._untouched and len(self._untouched) < _MAX_REBUILT_ENTRIES:
            [frames] = [event.frames for event in self._log.events if event.index == entry]
            assert frames
            found = self._untouched[entry] = {}
            if entry >= self._log.certain_from and not self._may_be_swap(entry):
                with open_copy(self._log, self._database, entry) as node:
                    then = CurrentDatabase(node.connection)
                    written = _written_tables(node, then, frames.numbers, frames.page_size)
                    for reference in then.references:
                        if reference.child not in written:
                            found[reference] = set(map(loosely, then.distinct(reference.child, reference.columns)))
        return self._untouched.get(entry, {})

    def _may_be_swap(self, entry: int) -> bool:
        """Whether the entry may be the end of a large restore, which replaces tables without writing their pages."""
        if entry not in self.schema_changes:
            return False
        with open_copy(self._log, self._database, entry - 1) as node:
            return bool(staged_among(CurrentDatabase(node.connection).names()))


def _children_by_key(table: LaterTable, columns: tuple[str, ...]) -> dict[_Values, LaterChildren]:
    found: dict[_Values, LaterChildren] = {}
    for steps in filter(None, table.rows.values()):
        for entry, change in steps:
            for key in filter(None, [values_of(change.before, columns), values_of(change.after, columns)]):
                children = found.setdefault(loosely(key), LaterChildren())
                children.changed = max(children.changed, entry)
        entry, change = steps[-1]
        if last_key := values_of(change.after, columns):
            children = found[loosely(last_key)]
            children.left = max(children.left, entry)
    return found


def _note_renumbering(tables: dict[str, LaterTable], entry: int, changes: Iterable[Change]) -> None:
    """Note the tables whose rowids this entry may have renumbered, as VACUUM or a copy of a table does.

    That closes the gaps between rowids. If 1, 3, 4 become 1, 2, 3, then row 2 seems inserted, and row 4 deleted.
    """
    changes = [change for change in changes if change.table in tables]
    shortened = {change.table for change in changes if change.change == DELETE}
    for change in changes:
        if change.change == INSERT and change.table in shortened and change.rowid is not None:
            tables[change.table].renumbered.setdefault(entry, change.rowid)


def _written_tables(node: FileNode, database: CurrentDatabase, numbers: Iterable[int], page_size: int) -> set[str]:
    """The tables that have one of these pages."""
    names = {table.root: table.name for table in database.schema.objects("table") if table.root}
    trees = Trees()
    trees.add(names, lambda number: os.pread(node.file.fileno(), page_size, (number - 1) * page_size))
    return {names[root] for root in map(trees.root_of, numbers) if root}


# How the log entry of an undo is made recognizable as an undo, or *signed*.
#
# Suppose that entry 11 deletes user 7, and entry 12 inserts a user 7 with the same values. If entry 12 is an undo, that
# is the same user, and older changes of the row can still be undone. But the values do not tell an undo from a new row
# that looks the same, and a record in the database would be left behind in the application's data.
#
# So the script runs `PRAGMA application_id=N` with the value that the database already has. That changes nothing, but
# puts the unchanged first page into the entry, which a change of rows alone does not do.
#
# If the undo allocates or frees pages, the first page changes anyway, and the entry counts as unsigned.
#
# An undo is not recognized either if it ran on stopped nodes or with auto_vacuum, if it reversed another undo, or if it
# changed the schema. Conversely, a new row with the key and all values of a deleted one is mistaken for the old row if
# a trigger has added it during an undo, or if its own transaction has set application_id to the present value.


_WRITER = slice(92, 100)  # version fields in the header; SQLite sets them whenever it writes the first page


def signature(application_id: int) -> str:
    return (
        f"PRAGMA application_id={application_id}; -- keeps the value, but marks this transaction as an undo in the log"
    )


class Signatures:
    """The signed entries of a database, from `first` on. Reads the log only when asked, and then raises Error."""

    def __init__(self, log: Log, database: str, first: int) -> None:
        self._log = log
        self._database = database
        self._first = first
        self._moment: Moment | None = None
        self._known: dict[int, bool] = {}
        # For each entry that has written the first page: the previous entry that did so, and the entry itself.
        self._writes: dict[int, tuple[LogEvent | None, LogEvent]] = {}
        # A change on stopped nodes (log_writer.py) always writes page 1. It follows a member list that begins a term.
        offline = {event.index + 1 for event in log.events if event.elected and event.members}
        previous = None
        for event in log.events:
            if event.frames and event.frames.database == database and event.version is not None:  # it wrote page 1
                if event.index not in offline:
                    self._writes[event.index] = previous, event
                previous = event

    def close(self) -> None:
        if self._moment:
            self._moment.close()

    def __contains__(self, entry: int) -> bool:
        if entry not in self._known:
            self._known[entry] = entry in self._writes and self._is_signed(*self._writes[entry])
        return self._known[entry]

    def _is_signed(self, previous: LogEvent | None, event: LogEvent) -> bool:
        """Whether an entry has written page 1 unchanged, and the signature is the only explanation for that.

        `previous` is the last earlier entry that wrote page 1, if there is one. There is another explanation if the
        entry has written the first page of the free list, or if the database has auto_vacuum.
        """
        assert event.frames
        moment = self._moment = self._moment or Moment(self._log, self._first - 1, self._database)
        old = _first_page(moment, previous) if previous else moment.of(self._database).read(1)
        new = _first_page(moment, event)
        # Any transaction leaves the page as it was if it frees as many pages as it allocates.
        first_free = int.from_bytes(new[FREE_LIST_OFFSET : FREE_LIST_OFFSET + 4], "big")
        if first_free in event.frames.numbers or any(new[AUTO_VACUUM_OFFSET : AUTO_VACUUM_OFFSET + 4]):
            return False
        return old is not None and _content(old) == _content(new)


def _first_page(moment: Moment, event: LogEvent) -> bytes:
    assert event.frames
    return moment.new_page(event, max(place for place, number in enumerate(event.frames.numbers) if number == 1))


def _content(page: bytes) -> bytes:
    """The first page without the fields that SQLite may set at any write of it."""
    return page[:CHANGE_COUNTER_OFFSET] + page[CHANGE_COUNTER_OFFSET + 4 : _WRITER.start] + page[_WRITER.stop :]
