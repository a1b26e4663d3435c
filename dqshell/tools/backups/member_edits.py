"""Make the statements that give the members in a copy of a backup the identities that they have now.

LXD and Incus list their members in a table. A member finds its row there by its address when it starts, and remembers
the id. Its node in dqlite has the same id. So if node2 has moved from 10.0.0.2 to 10.0.0.7 since the backup, it could
not start after a restore. members.py therefore runs these edits on a temporary copy of the backup, and restores that.
Each Pair is one member: `old` as the backup has it, and `new` as it is now.

The others let a member in only if the database has its certificate (see certificate_edits.py). All else about it, such
as its roles, its groups and its instances, is data, and stays as the backup has it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ...applications.facts import IdentityColumns
from ...sqltext.quoting import quoted
from ...sqltext.schema import SchemaReader
from ...wire.values import Value
from .roster import Pair, Roster

Edit = tuple[str, Sequence[Value]]


def set_column(table: str, column: str, pairs: Sequence[Pair]) -> Iterator[Edit]:
    """Give the members their present values in this column, which is `name` or `address`."""
    changed = [(old, new) for old, new in pairs if getattr(old, column) != getattr(new, column)]
    for old, _ in changed:  # the values are unique, and two members may have swapped theirs
        yield f"UPDATE {table} SET {column} = randomblob(16) WHERE id = ?", [old.row]
    for old, new in changed:
        yield f"UPDATE {table} SET {column} = ? WHERE id = ?", [getattr(new, column), old.row]


def lower_versions(table: str, pairs: Sequence[Pair]) -> Iterator[Edit]:
    """Lower each member's version in the backup to its present one, if the backup's is higher.

    A member does not start while another is listed as newer.
    """
    for old, new in pairs:
        for column, number in new.version.items():
            if old.version.get(column, 0) > number:
                yield f"UPDATE {table} SET {column} = ? WHERE id = ?", [number, old.row]


def renumber(identities: IdentityColumns, saved: Roster, pairs: Sequence[Pair], schema: SchemaReader) -> Iterator[Edit]:
    """Give the members their present ids, also in all rows that refer to them.

    Edits that go by the old ids must come first. `member.row` is a member's id in the application's table of members.
    """
    ids = {old.row: new.row for old, new in pairs if old.row != new.row}
    if not ids:
        return
    highest = max(*ids.values(), *(member.row for member in saved.members))
    for member in saved.members:
        if member.row not in ids and member.row in ids.values():  # it has left, and another one has its id
            highest += 1
            ids[member.row] = highest
    # Each item is a table, its column with a member's id, and an SQL condition for the rows in which that applies.
    places = [(identities.table, "id", "true")]
    places += [(key.table, key.columns[0], "true") for key in schema.foreign_keys_to(identities.table)]
    places += [place for place in identities.references if place[0] in saved.tables]
    # An id moves in two steps, such as 2 to -6 and then -6 to 5, so that no two rows have the same id in between.
    moves = [(old, -1 - new) for old, new in ids.items()] + [(-1 - new, new) for new in ids.values()]
    for table, column, condition in dict.fromkeys(places):
        update = f"UPDATE {quoted(table)} SET {quoted(column)} = ? WHERE {quoted(column)} = ? AND {condition}"
        for before, after in moves:
            yield update, [after, before]
    if "sqlite_sequence" in saved.tables:
        yield "UPDATE sqlite_sequence SET seq = max(seq, ?) WHERE name = ?", [highest, identities.table]
