"""Write the checks that an undo script runs for each row before it changes anything.

To write old values back can destroy later work, or violate a constraint. A `Check` has a reason, and the SQL condition
under which that reason applies. For example:

    the undone entry      a later entry                 the reason
    updated user 7        updated user 7 again          it was changed or deleted since
    deleted user 'bob'    gave that unique name away    another row has its name
    inserted author 8     inserted a book by author 8   a newer row of books refers to it

Rows also depend on each other: a deleted book can come back only if its deleted author does. `needs` lists such pairs,
so that a partial undo, which skips the rows whose checks fail, also skips the rows that depend on them.

`row.before` and `row.after` are the values before and after the undone transactions; None if the row did not exist
then. A row `is_replaced` if they deleted it, and gave its key to another row. A `Reference` is a foreign key from
`columns` of the child table `to` columns of the parent table.

A `Check` with the condition "1", which is the default, always applies. A check is *uncertain* if the log cannot tell
whether an id still means the same row (identity.py). A row is *merged* if a partial undo sets back only some of its
columns, and keeps later changes of the others (merges.py). undo_script.py turns the checks into statements.
"""

import re
from collections.abc import Iterator, Sequence

from ....render.literals import expression, identifier
from ....render.value_text import sanitize
from ....sqltext.quoting import fold
from ....wire.values import Value
from ....wording import plural
from ..changes import Fields
from ..entry_times import time_of
from ..selection import application_of
from .current_schema import CurrentTable, Reference
from .findings import Check
from .identity import may_be_another, possible_id_reuse
from .merges import MergeFinder, is_merged
from .net_changes import UndoneRow
from .terms import (
    exists,
    has_key,
    has_values,
    is_as_left,
    is_back,
    is_row,
    key_of,
    label,
    label_in_trigger,
    loosely,
    matches,
    values_of,
)
from .undo_plan import UndoPlan

_REFERRING = re.compile(r"(id|key|ref|_by|owner|parent)$")  # names of columns that probably refer to a row

_MAX_COMPARED_VALUE_LENGTH = 1000  # characters or bytes of a value


class Checks:
    """Writes the checks for a plan. Rows are named by SQL expressions, as `label` returns them."""

    def __init__(self, plan: UndoPlan, merges: MergeFinder) -> None:
        self._plan = plan
        self._identity = plan.identity
        self._current = plan.current
        self._parents = _ParentChecks(plan)
        self._merges = merges
        # The cache of `_rows_with`: the undone rows by their values, for each table, columns and `after`.
        self._indexes: dict[tuple[str, tuple[str, ...], bool], dict[tuple[object, ...], list[UndoneRow]]] = {}
        self._needs: list[tuple[UndoneRow, UndoneRow]] = []  # (row, other): row can be undone only if other is, too
        self._may_be_replaced: dict[Reference, list[UndoneRow]] = {}  # filled by `_check_successor`

    def for_related_rows(self) -> Iterator[tuple[str, Check]]:
        """Yield the checks of parent rows and child tables, each with its name. Call `for_row` for all rows first.

        `_may_be_replaced` has the parent rows whose update may hide a DELETE and an INSERT of the same id. Their check
        is that the number of their children is still the same as at the end of the log.
        """
        yield from self._parents.checks()
        for reference, rows in self._may_be_replaced.items():
            keys = [values_of(row.after, reference.to) or () for row in rows]
            listed = ", ".join(f"({', '.join(map(expression, key))})" for key in keys)
            columns = ", ".join(map(identifier, reference.columns))
            count = f"SELECT count(*) FROM {identifier(reference.child)} WHERE ({columns}) IN (VALUES {listed})"
            end = self._plan.later.last
            why = f"rows that refer to the updated rows were added or removed after entry {end}, where the log ends"
            yield _children(reference), Check(why, f"({count}) != {self._current.rows(count)[0][0]}")

    def needs(self) -> list[tuple[str, str]]:
        """Return pairs of names, of which the first is skipped if the second is. Call `for_related_rows` first."""
        pairs = [(self._label(row), self._label(other)) for row, other in self._needs]
        for reference, rows in self._may_be_replaced.items():
            pairs += [(self._label(row), _children(reference)) for row in rows]
        return pairs + self._parents.needs

    def _label(self, row: UndoneRow) -> str:
        return label(self._plan.tables[row.table].table, row)

    def for_row(self, table: CurrentTable, row: UndoneRow) -> Iterator[Check]:
        """Yield the checks of a row. The script reports the first one whose condition is true."""
        if row.conflict:
            yield Check(row.conflict, self._unless_merged(table, row, "1"))
        yield from self._check_identity(table, row)
        if table.name not in self._plan.created:  # such a table does not exist yet when the checks run
            yield from self._check_as_left(table, row)
            yield from self._check_unique_values(table, row)
        for reference in self._current.references:
            if reference.child == table.name:
                yield from self._check_parent(reference, row)
            if reference.parent == table.name:
                yield from self._check_children(table, reference, row)
                yield from self._check_successor(table, reference, row)
        if self._plan.is_partial:
            self._guess_parents(table, row)

    def _check_identity(self, table: CurrentTable, row: UndoneRow) -> Iterator[Check]:
        """Check that the row which has this key is the one that the transactions have changed.

        A *break* is a reason why the key may not have meant the same row all the time, such as a later deletion. It is
        looked for up to the end of the log, or for a row that the transactions have deleted, up to that deletion.
        """
        until = self._identity.end if row.after else row.last_entry
        found = self._identity.row_break(table, row, row.first_entry, until)
        if found:
            yield found._replace(condition=self._unless_back(table, row, found.condition))
        if found is None or found.is_uncertain:
            self._parents.depend_on_parents(self._label(row), table, row, row.first_entry)

    def _check_as_left(self, table: CurrentTable, row: UndoneRow) -> Iterator[Check]:
        """Check that a row is still as the transactions left it; or if they have deleted it, that its key is free."""
        taken = exists(table.name, has_key(table, row))
        if row.after:
            changed = self._unless_merged(table, row, f"NOT {exists(table.name, is_as_left(table, row))}")
            if self._plan.tables[table.name].is_audit:  # triggers have added these rows, so one may be gone already
                changed += f" AND {taken}"
            yield Check("a later transaction changed or deleted this row", self._unless_back(table, row, changed))
            if row in self._merges.rows:
                yield from self._merges.checks(table, row)
        elif table.rowid not in key_of(table, row):  # it is known by a key, not by its rowid
            yield Check(
                "the table already has a row with the key of this deleted row", self._unless_back(table, row, taken)
            )
        elif not self._plan.is_partial:
            yield Check("the table already has a row with the rowid of this deleted row", taken)
        else:  # a partial undo gives the row another rowid, so a repeated run must find it by its values
            same = f"{table.rowid} >= {row.rowid} AND {has_values(table, row.before or {})}"
            yield Check(
                "the table already has a row with the values of this deleted row",
                f"{taken} AND {exists(table.name, same)}",
            )

    def _unless_merged(self, table: CurrentTable, row: UndoneRow, condition: str) -> str:
        """Narrow a condition so that it is false for a merged row, whose later changes are allowed."""
        if row in self._merges.rows:
            return f"{condition} AND NOT {is_merged(table, row)}"
        return condition

    def _unless_back(self, table: CurrentTable, row: UndoneRow, condition: str) -> str:
        """Narrow a condition so that, in a partial undo, it does not hold for a row that has its old values already."""
        if self._plan.is_partial:
            return f"{condition} AND NOT {is_back(table, row)}"
        return condition

    def _check_unique_values(self, table: CurrentTable, row: UndoneRow) -> Iterator[Check]:
        """Check that no other row has taken a unique value that this row is to get back."""
        for unique in table.uniques:
            values = values_of(row.before, unique)
            is_key = tuple(unique) == table.keys and set(unique.values()) == {"BINARY"}  # see `_check_as_left`
            if values is None or is_key or values == values_of(row.after, unique):
                continue
            # If a row that is undone has the value now, it gives it up in time (see undo_plan.py).
            if holders := self._rows_with(table.name, tuple(unique), values, after=True):
                self._depend(row, holders)
                continue
            same = [
                f"{identifier(name)} = {expression(value)} COLLATE {identifier(collation)}"
                for (name, collation), value in zip(unique.items(), values, strict=True)
            ]
            other = exists(table.name, f"{' AND '.join(same)} AND NOT ({has_key(table, row)})")
            columns = f"{plural(len(unique), 'column')} {', '.join(map(identifier, unique))}"
            yield Check(f"another row now has this row's old value in the unique {columns}", other)

    def _check_parent(self, reference: Reference, row: UndoneRow) -> Iterator[Check]:
        """Check that a row's old foreign key still refers to the same row as it did.

        There are three cases: the undo leaves the foreign key as it is; it sets the key back to a parent that is
        undone, too; or it sets the key back to any other parent. In the last case, `_parents.depend_on` arranges the
        checks of that parent, and returns whether any row has its key at the end of the log.
        """
        key = values_of(row.before, reference.columns)
        if key is None:
            return
        table = self._current.table(reference.parent)
        assert table
        undone_parents = self._rows_with(reference.parent, reference.to, key, after=False)
        if key == values_of(row.after, reference.columns) and not row.is_replaced:
            # The foreign key stays. But if the parent may be another row now, the undo must bring the old parent back.
            self._depend(row, [other for other in undone_parents if _may_be_another(table, other)])
            return
        name = f"{identifier(reference.parent)} {sanitize(', '.join(map(expression, key)))}"
        if undone_parents:  # the parent is undone, too, but its key may have changed hands between the two changes
            self._depend(row, undone_parents)
            parent = undone_parents[0]
            if lost := self._identity.parent_break(reference, parent, row.first_entry, parent.first_entry):
                yield lost._replace(why=f"this row refers to {name}, which may be a different row now: {lost.why}")
            return
        goes = self._rows_with(table.name, reference.to, key, after=True)  # the undo takes this key from its row
        if goes or not self._parents.depend_on(self._label(row), reference, key, row.first_entry):
            yield Check(f"this row refers to {name}, which would not exist after the undo")

    def _check_children(self, table: CurrentTable, reference: Reference, row: UndoneRow) -> Iterator[Check]:
        """Check that no newer row refers to a row that the undo deletes, or replaces by the earlier row with its key.

        `children` are the undone rows that refer to this row. `remains` has the undone rows that will have its key
        after the undo. If `remains` is empty, or if the key may pass to a different row, this row can be undone only
        together with its `children`.
        """
        key = values_of(row.after, reference.to)
        if key is None or reference.child in self._plan.created:
            return
        children = self._rows_with(reference.child, reference.columns, key, after=True)
        remains = self._rows_with(reference.parent, reference.to, key, after=False)
        if not remains or _may_be_another(table, row):
            self._depend(row, children)
        if not row.is_replaced and (remains or row.before):
            return  # the undo only updates this row, or another row takes over its key, and with it its children
        parent = identifier(reference.parent)
        same = " AND ".join(  # the parent's collation counts
            f"p.{identifier(to)} = c.{identifier(column)}"
            for to, column in zip(reference.to, reference.columns, strict=True)
        )
        parent_row = f"(SELECT * FROM {parent} WHERE {matches(reference.to, key)}) p"
        newer = f"SELECT 1 FROM {parent_row} JOIN {identifier(reference.child)} c ON {same}"
        # The children that are undone are known. Any further one came later, and would lose its parent.
        if children:
            known = ", ".join(map(self._label, children))
            newer += f" WHERE {label_in_trigger(self._plan.tables[reference.child].table, 'c')} NOT IN ({known})"
        yield Check(f"a newer row of the table {identifier(reference.child)} refers to this row", f"EXISTS ({newer})")

    def _check_successor(self, table: CurrentTable, reference: Reference, row: UndoneRow) -> Iterator[Check]:
        """Check that a restored row does not get the children of another row that had its key meanwhile.

        Author 7 was deleted, a new author got the id 7, and a book was added for the new one. If the old author 7 came
        back, that book would refer to the wrong person.
        """
        key = values_of(row.before, reference.to)
        if key is None:
            return
        may_be_replaced = False
        for entry, change in row.changes:
            # If this change took the key from the row, another row may have had the key since.
            if values_of(change.after, reference.to) != key:
                if self._plan.later.children(reference, key).left > entry:  # a present child was written later
                    yield Check(
                        f"a newer row of the table {identifier(reference.child)} refers to another row that took this "
                        "row's key"
                    )
                break
            if self._identity.may_replace(table, change):  # the update may hide a DELETE, and an INSERT of the same id
                may_be_replaced = True
                matters = self._plan.later.children(reference, key).changed > entry  # any child was written later
                if matters and not self._identity.has_untouched_child(table, entry, change):
                    why = (
                        f"rows of the table {identifier(reference.child)} that refer to this row were changed later, "
                        f"and {possible_id_reuse(entry).why}"
                    )
                    yield Check(why, is_uncertain=True)
        if may_be_replaced and values_of(row.after, reference.to) and reference.child not in self._plan.created:
            self._may_be_replaced.setdefault(reference, []).append(row)

    def _guess_parents(self, table: CurrentTable, row: UndoneRow) -> None:
        """Make a row depend on a deleted row that it seems to refer to, although no foreign key says so.

        The guess goes by names: `author_id` = 7 may mean a deleted row with the key 7. If a partial undo cannot restore
        that row, it skips this one, too.
        """
        references = [reference for reference in self._current.references if reference.child == table.name]
        declared = {column for reference in references for column in reference.columns}
        for column in row.changed:
            value = (row.before or {})[column]
            if column in declared or (table.is_keyed_by_rowid and column in table.keys):
                continue
            for name, other in self._plan.tables.items():
                if _REFERRING.search(fold(column)) or fold(name).removesuffix("s") in fold(column):
                    candidates = self._rows_with(name, other.table.keys, [value], after=False)
                    self._depend(row, [parent for parent in candidates if parent.after is None])

    def _depend(self, row: UndoneRow, others: Sequence[UndoneRow]) -> None:
        """Note that a row can be undone only if these others are, too."""
        self._needs += [(row, other) for other in others]

    def _rows_with(
        self, table: str, columns: tuple[str, ...], values: Sequence[Value], *, after: bool
    ) -> list[UndoneRow]:
        """Return the rows that are undone and have these values: `after` the transactions, or else before them."""
        if table not in self._plan.tables:
            return []
        index = self._indexes.get((table, columns, after))
        if index is None:
            index = self._indexes[table, columns, after] = {}
            for row in self._plan.tables[table].rows:
                fields = row.after if after else row.before
                if row_values := values_of(fields, columns):
                    index.setdefault(loosely(row_values), []).append(row)
        return index.get(loosely(values), [])


def _may_be_another(table: CurrentTable, row: UndoneRow) -> bool:
    """Whether this key may belong to a different row after the transactions than before them."""
    return row.is_replaced or may_be_another(table, row.before, row.after)


def _children(reference: Reference) -> str:
    """The name under which the check of a whole child table appears in the script."""
    return expression(f"the table {identifier(reference.child)}")


class _ParentChecks:
    """Checks that the foreign keys of the rows of an undo still refer to the same parent rows.

    SQLite only checks that some parent has the key. Here, an undo of entry 10 would make Ann's book one of Eve's:

        entry 10   DELETE FROM books WHERE id = 5               -- its author is 7, Ann
        entry 11   DELETE FROM authors WHERE id = 7
        entry 12   INSERT INTO authors(name) VALUES ('Eve')     -- gets the id 7

    So the book *depends* on the author, who gets two checks. The log tells whether author 7 has been the same row up to
    the log's end (identity.py). The script then checks that this row has not changed after that end. The parents of the
    author are checked in the same way.

    A parent matters even if the undo does not change the foreign key: a transaction that replaces a parent may insert a
    child that equals the old one, and then the log shows no change of the child (see `depend_on_parents`).
    """

    def __init__(self, plan: UndoPlan) -> None:
        self._identity = plan.identity
        self._current = plan.current
        self._application = application_of(plan.undone.tables)
        self._required: list[tuple[str, Reference, UndoneRow, int]] = []  # name, reference, parent, since
        self._names: dict[tuple[Reference, Sequence[Value], int], str] = {}  # of the parents; "" if none has the key
        self.needs: list[tuple[str, str]] = []  # (child, parent): if the parent fails a check, so does the child

    def depend_on(self, child: str, reference: Reference, key: Sequence[Value], since: int) -> bool:
        """Note that `child` can be undone only if `key` has meant the same parent row from the entry `since` on.

        Returns whether any row has that key at the end of the log.
        """
        if (reference, key, since) not in self._names:
            table = self._current.table(reference.parent)
            assert table
            name = ""
            if found := self._current.find(table, reference.to, key):
                parent = _as_row(table, *found)
                name = f"'the parent row ' || {label(table, parent)}"
                self._required.append((name, reference, parent, since))
            self._names[reference, key, since] = name
        if name := self._names[reference, key, since]:
            self.needs.append((child, name))
        return bool(name)

    def depend_on_parents(self, name: str, table: CurrentTable, row: UndoneRow, since: int) -> None:
        """Make a row depend on all its current parents, because a replaced parent may mean a replaced row.

        One transaction may delete user 7 with the setting (7, 'theme', 'dark'), and insert a new user 7 with an equal
        setting. The log shows no change of the setting, so only the check of the user can reveal that it is a new row.
        Each parent is checked from the entry `since` on, or from the last entry that set the foreign key if that is
        later.
        """
        if table.has_autoincrement:  # another row would have another id
            return
        for reference in self._current.references:
            if reference.child == table.name and (key := values_of(row.after, reference.columns)):
                # `moves` are the undone entries that set this foreign key; `moved_later` is the last later one.
                moves = [entry for entry, change in row.changes if values_of(change.before, reference.columns) != key]
                moved_later = self._identity.last_change(row, reference.columns, since, self._identity.end)
                self.depend_on(name, reference, key, max(since, moved_later, *moves))

    def checks(self) -> Iterator[tuple[str, Check]]:
        """Yield the checks of all parent rows that something depends on, each with the name of its row.

        `end` is the index after the last entry of the log. `parent_break` returns why the key may have passed to
        another row between two entries, if there is such a reason.
        """
        end = self._identity.end
        compared = set()
        for name, reference, parent, since in self._required:  # `depend_on_parents` adds to this list
            table = self._current.table(parent.table)
            assert table
            if broken := self._identity.parent_break(reference, parent, since, end):  # it may be another row by now
                yield name, broken
            if name not in compared:
                compared.add(name)
                is_same = exists(table.name, is_row(table, parent, self._steady_values(table.name, parent.after or {})))
                yield name, Check(f"this row was changed after entry {end - 1}, where the log ends", f"NOT {is_same}")
            self.depend_on_parents(name, table, parent, since)

    def _steady_values(self, table: str, fields: Fields) -> Fields:
        """The values that the script compares: no times, which keep changing, no long values, and no secrets."""
        return {
            name: value
            for name, value in fields.items()
            if not time_of(value)
            and not (isinstance(value, (str, bytes)) and len(value) > _MAX_COMPARED_VALUE_LENGTH)
            and not (self._application and self._application.is_secret(table, name, fields))
        }


def _as_row(table: CurrentTable, rowid: int | None, fields: Fields) -> UndoneRow:
    """Wrap a row of the current database in an UndoneRow without changes, as identity.py and terms.py expect."""
    key = tuple([fields[name] for name in table.keys]) or (rowid,)
    return UndoneRow(table.name, key if len(key) > 1 else key[0], rowid, fields, fields, first_entry=0)
