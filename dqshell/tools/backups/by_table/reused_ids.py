"""Find the foreign keys that would join a row to the rows of another, because its id was given out again.

Ann, who has the id 2, is deleted. Eve signs up, gets the id 2, and adds a card. No key would dangle after a restore of
`users` alone, but Ann would have Eve's card. After a restore of `cards` alone, Eve would have Ann's.

An UPDATE of Ann's row looks much the same. So a changed row still counts as the same one if any of these holds:

    its key is no number, or has AUTOINCREMENT       SQLite does not give such a key out again
    it has kept a UNIQUE value, such as its name     that identifies it as well as the id does
    it has kept a text that no other row has         such as an address, in a column whose texts all differ
    one of the rows that refer to it is unchanged    that row would have gone with it
    a row with a greater id is the same              SQLite gives only the greatest ids out again

A program may choose ids itself. So the last reason does not count if the row has other UNIQUE values, and the rows that
referred to it were replaced with others.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from math import inf

from ....sqltext.quoting import fold, quoted
from ....sqltext.schema import Query, SchemaReader
from .differences import Differences
from .references import FoldedReference


def reused_ids(
    saved: Query, live: Query, keys: Collection[FoldedReference], chosen: Collection[str], is_all_utf8: bool
) -> dict[FoldedReference, int]:
    """Those of these keys that may join the wrong rows if the `chosen` tables are restored, each with such an id."""
    chosen = set(map(fold, chosen))
    differences = Differences(saved, live, is_all_utf8)
    found = {}
    for key in keys:
        if (key.child in chosen) == (key.parent in chosen) or not (id := _reusable_id(saved, live, key)):
            continue
        parents = differences.compare_by_id(key.parent, id)
        changed = (parents.saved & parents.live) - parents.kept
        unique_keys = _unique_keys(saved, live, key.parent, id)
        for columns in unique_keys:
            if changed:
                changed -= differences.compare_by_id(key.parent, id, columns).kept
        if not changed:
            continue
        children = differences.compare_by_id(key.child, key.columns[0])
        changed -= children.kept
        for column in _distinct_columns(saved, live, key.parent):
            if changed:
                changed -= differences.compare_by_id(key.parent, id, [column]).kept
        same = (parents.saved & parents.live) - changed
        greatest_same = max(same, default=-inf)
        doubtful = {one for one in changed if one > greatest_same}
        if unique_keys:
            doubtful |= changed & children.saved & children.live
        if joined := doubtful & (children.saved if key.child in chosen else children.live):
            found[key] = min(joined)
    return found


def _reusable_id(saved: Query, live: Query, key: FoldedReference) -> str:
    """The column that a key refers to, if that is a number which may be given out again; otherwise ""."""
    for schema in SchemaReader(saved), SchemaReader(live):
        table, created = schema.table(key.parent), schema.find(key.parent, "table")
        if not (table and created) or created.definition.has_autoincrement:
            return ""
        ids = tuple(
            fold(column.name) for column in table.columns if column.key_position and "INT" in column.type.upper()
        )
        if len(table.primary_key) != 1 or not ids or key.parent_columns not in ((), ids):
            return ""
    return ids[0]


def _distinct_columns(saved: Query, live: Query, table: str) -> Iterator[str]:
    """The columns in which each of the file's rows has a text of its own. Two rows would prove too little."""
    present = {fold(column.name) for column in SchemaReader(live).columns(table)}
    for column in SchemaReader(saved).columns(table):
        name = quoted(column.name)
        texts = f"count(DISTINCT CASE typeof({name}) WHEN 'text' THEN {name} END)"
        if fold(column.name) in present and saved(f"SELECT {texts} = max(count(*), 3) FROM {quoted(table)}", [])[0][0]:
            yield column.name


def _unique_keys(saved: Query, live: Query, table: str, id: str) -> list[list[str]]:
    """The columns of each UNIQUE index that identifies a row without its id, as far as the file has them, too."""
    others = {fold(column.name) for column in SchemaReader(saved).columns(table)} - {id}
    indexes = [index for index in SchemaReader(live).indexes(table) if index.is_unique and not index.is_partial]
    keys = [[fold(name or "") for name, _ in index.columns] for index in indexes]
    return [columns for columns in keys if others.issuperset(columns)]
