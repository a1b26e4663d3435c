"""Find the tables that lose or change rows, directly or not, if all rows of one table are deleted.

destructive.py names them when it asks whether to empty or drop a table. With these tables, `tables_reached` for
`person` returns (["item"], ["note"]):

    CREATE TABLE item(id INTEGER PRIMARY KEY, owner REFERENCES person ON DELETE CASCADE);
    CREATE TABLE note(item REFERENCES item ON DELETE SET NULL);

The search follows the foreign keys breadth-first. For each key, a query checks that some row really refers to the
affected rows. So `note` is left out if none of its rows refers to an item that has an owner. Triggers are not followed.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

from ..driver.sessions.cascades import referred_row
from ..sqltext.quoting import fold, quoted
from ..sqltext.schema import CHANGING_ACTIONS, ForeignKey, SchemaReader

# Beyond this many foreign keys in a row, all rows of a table count as reached. That also ends a cycle of keys.
_MAX_EXACT_STEPS = 4


class _Change(NamedTuple):
    """What happens to the rows of `table` that `where` selects, `steps` foreign keys away from the emptied table."""

    table: str
    columns: frozenset[str] = frozenset()  # the folded names of those that are set; none if the rows are deleted
    where: str = ""
    steps: int = 0

    @property
    def rows(self) -> str:
        return f"main.{quoted(self.table)}{self.where}"


def tables_reached(query: Callable[[str], Sequence[Sequence[Any]]], table: str) -> tuple[list[str], list[str]]:
    """The other tables that lose rows, and those whose rows only change. Raises what `query` raises."""
    keys = SchemaReader(lambda sql, _: query(sql)).foreign_keys()
    found: set[_Change] = set()
    waiting = deque([_Change(table)])
    while waiting:
        parent = waiting.popleft()
        for key, child in _actions(keys, parent):
            if fold(child.table) != fold(table) and child not in found and query(referred_row(key, parent.rows)):
                found.add(child)
                waiting.append(child)
    losing = {change.table for change in found if not change.columns}
    return sorted(losing), sorted({change.table for change in found} - losing)


def _actions(keys: Sequence[ForeignKey], parent: _Change) -> Iterator[tuple[ForeignKey, _Change]]:
    """Yield each foreign key that acts on this change, with what it does to its own table."""
    for key in keys:
        # `parent.columns` is empty if the parent's rows are deleted. An update matters only if it sets a column that
        # the key refers to.
        action = key.on_update if parent.columns else key.on_delete
        if fold(key.parent) != fold(parent.table) or action not in CHANGING_ACTIONS or not key.fits_parent:
            continue
        if parent.columns and parent.columns.isdisjoint(map(fold, key.parent_columns)):
            continue
        deletes = action == "CASCADE" and not parent.columns
        columns = frozenset(() if deletes else map(fold, key.columns))
        if parent.steps == _MAX_EXACT_STEPS:
            yield key, _Change(key.table, columns, steps=parent.steps)
        else:
            # The parent's columns may ignore letter case. To name one table too many is better than to miss one.
            referring = ", ".join(f"{quoted(column)} COLLATE NOCASE" for column in key.columns)
            referred = f"SELECT {', '.join(map(quoted, key.parent_columns))} FROM {parent.rows}"
            yield key, _Change(key.table, columns, f" WHERE ({referring}) IN ({referred})", parent.steps + 1)
