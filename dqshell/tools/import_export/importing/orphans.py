"""Find out which rows violate a deferred foreign key, which SQLite reports only at the COMMIT, without naming a row.

An import must name the bad record, which is an orphan: a row whose parent row is missing. So after such a COMMIT, the
batch is inserted again, and each of its statements is followed by a query for each foreign key:

    INSERT INTO staff (id, boss) VALUES (7, 1), (8, 999);
    -- Does the boss 1 or 999 lack a row, although a row of staff refers to it?

PRAGMA foreign_key_check would read the whole table each time.
"""

from __future__ import annotations

from collections.abc import Sequence

from ....driver.bulk.pack import Pack
from ....sqltext.quoting import fold, quoted
from ....sqltext.schema import ForeignKey
from .table import TargetTable


def has_orphan(table: TargetTable, columns: Sequence[str], pack: Pack) -> bool:
    """Whether one of these rows, which were just inserted into these columns, lacks its parent. Raises Error."""
    places = {fold(name): place for place, name in enumerate(columns)}
    for key in table.foreign_keys:
        if places.keys() >= set(map(fold, key.columns)):
            values = [pack.row(row)[places[fold(name)]] for row in range(pack.count) for name in key.columns]
            if table.session.run(_query(table.sql, key, pack.count), values).fetchall():
                return True
    return False


def _query(table: str, key: ForeignKey, rows: int) -> str:
    """A query that takes the key's values of so many rows as parameters, and returns a row if one is an orphan.

    A value without a parent counts only if the table really has a row with it, because its record may have been
    skipped, or the value converted.
    """
    given = [f"given.column{number + 1}" for number in range(len(key.columns))]
    stored = [f"child.{quoted(name)}" for name in key.columns]

    def lacks_parent(values: Sequence[str]) -> str:
        # As for a foreign key, only the affinity of the parent's column counts.
        same = [f"parent.{quoted(name)} = +{value}" for name, value in zip(key.parent_columns, values, strict=True)]
        return f"NOT EXISTS (SELECT 1 FROM {quoted(key.parent)} AS parent WHERE {' AND '.join(same)})"

    row = f"({','.join('?' * len(given))})"
    is_stored = f"({', '.join(stored)}) = ({', '.join(given)})"
    return f"""SELECT 1 FROM (VALUES {",".join([row] * rows)}) AS given
        WHERE CASE WHEN {" AND ".join(f"{value} NOT NULL" for value in given)} AND {lacks_parent(given)}
        THEN EXISTS (SELECT 1 FROM {table} AS child WHERE {is_stored} AND {lacks_parent(stored)}) END LIMIT 1"""
