"""Write the conditions under which a row cannot be taken back. They are tested before anything is changed."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from ...driver import Value
from ...render.literals import expression, identifier
from ...render.values import sanitize
from ...sqltext.quoting import fold
from .current_schema import Present, Reference, Table
from .parents import Parents, name_of
from .plan import UndoPlan
from .rows import UndoneRow
from .terms import exists, has_key, has_values, is_as_left, is_back, key_of, loosely, matches, values_of

Check = tuple[str, str]
"""A reason, and the SQL condition under which it holds."""

_ALWAYS = "1"
_REFERRING = re.compile(r"(id|key|ref|_by|owner|parent)$")  # the name of a column


class Checks:
    """The checks of all rows in a plan. `needs` collects pairs of rows: the first stays if the second does."""

    def __init__(self, plan: UndoPlan, present: Present, parents: Parents, *, partial: bool) -> None:
        self._plan = plan
        self._present = present
        self._parents = parents
        self._partial = partial
        self._tables = {one.table.name: one for one in [*plan.changed, *plan.dropped]}
        self._indexes: dict[tuple[str, tuple[str, ...], bool], dict[tuple[object, ...], list[UndoneRow]]] = {}
        self.needs: list[tuple[UndoneRow, UndoneRow]] = []

    def of(self, table: Table, row: UndoneRow) -> Iterator[Check]:
        """Yield the checks of a row. The first that holds is its reason."""
        if row.conflict:
            yield row.conflict, _ALWAYS
        if table.name not in self._plan.created:
            yield from self._is_as_left(table, row)
            yield from self._unique_values(table, row)
        for reference in self._present.references:
            if reference.child == table.name:
                yield from self._parent(reference, row)
            if reference.parent == table.name:
                yield from self._children(table, reference, row)
        if self._partial and row.before:
            self._guess_parents(table, row)

    def _is_as_left(self, table: Table, row: UndoneRow) -> Iterator[Check]:
        taken = exists(table.name, has_key(table, row))
        if row.after:
            changed = f"NOT {exists(table.name, is_as_left(table, row))}"
            yield "it was changed or deleted since", self._unless_back(table, row, changed)
        elif table.rowid not in key_of(table, row):
            yield "a row with its key exists", self._unless_back(table, row, taken)
        elif not self._partial:
            yield "a row with its rowid exists; --partial gives it another", taken
        else:  # it gets another rowid, but only once
            same = f"{table.rowid} >= {row.rowid} AND {has_values(table, row.before or {})}"
            yield "a row with its values exists", f"{taken} AND {exists(table.name, same)}"

    def _unless_back(self, table: Table, row: UndoneRow, condition: str) -> str:
        if self._partial:
            return f"{condition} AND NOT {is_back(table, row)}"
        return condition

    def _unique_values(self, table: Table, row: UndoneRow) -> Iterator[Check]:
        for unique in table.uniques:
            values = values_of(row.before, unique)
            is_key = tuple(unique) == table.keys and set(unique.values()) == {"BINARY"}
            if values is None or is_key or values == values_of(row.after, unique):
                continue
            if holders := self._rows(table.name, tuple(unique), values, after=True):
                self.needs += [(row, one) for one in holders if one is not row]
                continue
            same = [
                f"{identifier(name)} = {expression(value)} COLLATE {identifier(collation)}"
                for (name, collation), value in zip(unique.items(), values, strict=True)
            ]
            other = exists(table.name, f"{' AND '.join(same)} AND NOT ({has_key(table, row)})")
            yield f"another row has its {', '.join(unique)}", other

    def _parent(self, reference: Reference, row: UndoneRow) -> Iterator[Check]:
        """Check that a row refers to the same one as it did."""
        key = values_of(row.before, reference.columns)
        if key is None:
            return
        table = self._present.table(reference.parent)
        assert table
        undone = self._rows(reference.parent, reference.to, key, after=False)
        if key == values_of(row.after, reference.columns) and not row.is_replaced:
            # Its old values may belong to another parent with the same key.
            self.needs += [(row, one) for one in undone if one is not row and _may_be_another(table, one)]
            return
        name = f"{identifier(reference.parent)} {sanitize(', '.join(map(expression, key)))}"
        lost = f"it refers to {name}, which is gone or may be another row by now"
        if undone:
            self.needs += [(row, one) for one in undone if one is not row]
            if undone[0].entry > row.entry:
                parent = self._parents.meant(reference, key, row.entry, undone[0].entry)
                if parent.was_lost or not parent.is_known:
                    yield lost, _ALWAYS
            return
        parent = self._parents.meant(reference, key, row.entry)
        if not parent.is_known:
            yield f"it refers to {name}, and the log does not tell whether that is the same row", _ALWAYS
        elif table.name in self._plan.created or self._rows(table.name, reference.to, key, after=True):
            yield lost, _ALWAYS
        else:
            is_same = matches(reference.to, key)
            if has_its_name := has_values(table, parent.values):
                is_same += f" AND {has_its_name}"
            yield lost, f"NOT {exists(table.name, is_same)}"

    def _children(self, table: Table, reference: Reference, row: UndoneRow) -> Iterator[Check]:
        """Check that no later row refers to a row that goes."""
        key = values_of(row.after, reference.to)
        if key is None or reference.child in self._plan.created:
            return
        children = self._rows(reference.child, reference.columns, key, after=True)
        remains = self._rows(reference.parent, reference.to, key, after=False)
        if not remains or _may_be_another(table, row):
            self.needs += [(row, one) for one in children if one is not row]
        if not row.is_replaced and (remains or row.before):
            return  # they keep their parent, or the result shows what has become of them
        parent = identifier(reference.parent)
        same = " AND ".join(  # the parent's collation counts
            f"p.{identifier(to)} = c.{identifier(column)}"
            for to, column in zip(reference.to, reference.columns, strict=True)
        )
        found = f"(SELECT * FROM {parent} WHERE {matches(reference.to, key)}) p"
        count = f"(SELECT count(*) FROM {found} JOIN {identifier(reference.child)} c ON {same})"
        yield f"a later row of {reference.child} refers to it", f"{count} > {len(children)}"

    def _guess_parents(self, table: Table, row: UndoneRow) -> None:
        """Let a row stay with a deleted one that it seems to refer to, although no foreign key says so."""
        declared = {name for one in self._present.references if one.child == table.name for name in one.columns}
        for column in row.changed:
            value = (row.before or {})[column]
            if value is None or column in declared or (table.is_keyed_by_rowid and column in table.keys):
                continue
            for name, other in self._tables.items():
                if _REFERRING.search(fold(column)) or fold(name).removesuffix("s") in fold(column):
                    found = self._rows(name, other.table.keys, [value], after=False)
                    self.needs += [(row, one) for one in found if one is not row and one.after is None]

    def _rows(self, table: str, columns: tuple[str, ...], values: Sequence[Value], *, after: bool) -> list[UndoneRow]:
        """The rows that are taken back, and have these values `after` the transactions, or else before them."""
        if table not in self._tables:
            return []
        index = self._indexes.get((table, columns, after))
        if index is None:
            index = self._indexes[table, columns, after] = {}
            for row in self._tables[table].rows:
                fields = row.after if after else row.before
                if found := values_of(fields, columns):
                    index.setdefault(loosely(found), []).append(row)
        return index.get(loosely(values), [])


def _may_be_another(table: Table, row: UndoneRow) -> bool:
    """Whether the row that has this key now may be another than the one before."""
    return row.is_replaced or name_of(table, row.before or {}) != name_of(table, row.after or {})
