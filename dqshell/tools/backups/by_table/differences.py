"""Compare the rows of a table in a file with those in a database, to tell what was lost and what is newer.

`restore --table` needs the lost rows to find deletions that have cascaded to other tables. It counts the newer rows
to tell the user what restoring one of those other tables would overwrite. And it looks for ids that have
gone to another row since the backup (see `reused_ids`).

    the file        the database
    (1, 'root')     (1, 'root')
    (2, 'data')     (2, 'net')      a newer row
    (3, 'disk')                     a lost row

A row is newer if any of its values differs, because a new row may have got the key of a deleted one. No lock is taken,
so an answer may miss what programs write meanwhile. `Values` is a set of tuples of SQL literals, one tuple for a row.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from itertools import count
from math import inf
from typing import Any, NamedTuple

from ....sqltext.quoting import fold, quoted
from ....sqltext.schema import CHANGING_ACTIONS, ForeignKey, Query, SchemaReader
from .chosen_tables import count_rows
from .dangling_keys import VALUES_PER_QUERY, FoldedReference, Values, literal

_MIN_ROWS_PER_QUERY = 1000
_MAX_QUERIES_PER_TABLE = 50  # with OFFSET, each query steps over the rows of all earlier queries


class _ComparedIds(NamedTuple):
    saved: set[int]  # the ids in the file
    live: set[int]  # those in the database
    kept: set[int]  # those of the file's ids whose rows are all in the database, unchanged


class Differences:
    """`saved` queries the file, and `live` the database. The errors of these functions pass unchanged.

    `is_all_utf8`: both the file and the database store their texts in UTF-8.
    """

    def __init__(self, saved: Query, live: Query, is_all_utf8: bool) -> None:
        self._saved = saved
        self._live = live
        self._saved_schema, self._live_schema = SchemaReader(saved), SchemaReader(live)
        self._is_all_utf8 = is_all_utf8

    def tables_with_losses(self, chosen: Sequence[str]) -> list[str]:
        """The tables into which deletions from the `chosen` ones may have cascaded, directly or not. Raises Error.

        If a profile was deleted, ON DELETE CASCADE has removed its devices too, and a restore of `profiles` alone does
        not bring them back. Counts of rows do not show such a loss, because newer rows make up for the lost ones. So
        the values of each foreign key are compared. A deletion may have cascaded if all three of these hold:

            in the file, some devices have profile_id = 7
            in the database, no device has profile_id = 7
            in the database, the profile 7 is gone
        """
        # CHANGING_ACTIONS are CASCADE, SET NULL and SET DEFAULT. A key counts only if the file has it, too, and if it
        # has as many columns as it refers to (`fits_parent`).
        cascading = {_identity(key) for key in self._live_schema.foreign_keys() if key.on_delete in CHANGING_ACTIONS}
        keys = [key for key in self._saved_schema.foreign_keys() if key.fits_parent and _identity(key) in cascading]
        tables = list(chosen)
        for parent in tables:  # the list grows during the loop, so indirect cascades are found, too
            for key in keys:
                if fold(key.parent) != fold(parent) or fold(key.table) in map(fold, tables):
                    continue
                unused = self._lost_values(key.table, key.columns)  # such as the profile_id 7 in the example
                if self._has_lost_rows(parent, key.parent_columns, unused):
                    tables.append(key.table)
        return tables[len(chosen) :]

    def reused_ids(self, keys: Collection[FoldedReference], chosen: Collection[str]) -> dict[FoldedReference, int]:
        """Those of these keys that may join the wrong rows if the `chosen` tables are restored, each with such an id.

        Ann, who has the id 2, is deleted. Eve signs up, gets the id 2, and adds a card. No key would dangle after a
        restore of `users` alone, but Ann would have Eve's card. After a restore of `cards` alone, Eve would have Ann's.

        An UPDATE of Ann's row looks much the same. So a changed row still counts as the same one if any of these holds:

            its key is no number, or has AUTOINCREMENT       SQLite does not give such a key out again
            it has kept a UNIQUE value, such as its name     that identifies it as well as the id does
            it has kept a text that no other row has         such as an address, in a column whose texts all differ
            all rows that referred to it are unchanged       they would have gone with it
            a row with a greater id is the same              SQLite gives only the greatest ids out again

        One unchanged row among lost ones proves nothing, because Eve may have got the same role that every user has.

        A program may choose ids itself. So the last reason does not count if the row has other UNIQUE values, and the
        rows that referred to it were replaced with others.
        """
        chosen = set(map(fold, chosen))
        found = {}
        for key in keys:
            if (key.child in chosen) == (key.parent in chosen) or not (id := self._reusable_id(key)):
                continue
            parents = self._compare_by_id(key.parent, id)
            changed = (parents.saved & parents.live) - parents.kept
            unique_keys = self._unique_keys(key.parent, id)
            for columns in unique_keys:
                if changed:
                    changed -= self._compare_by_id(key.parent, id, columns).kept
            if not changed:
                continue
            children = self._compare_by_id(key.child, key.columns[0])
            changed -= children.kept
            for column in self._distinct_columns(key.parent):
                if changed:
                    changed -= self._compare_by_id(key.parent, id, [column]).kept
            same = (parents.saved & parents.live) - changed
            greatest_same = max(same, default=-inf)
            doubtful = {one for one in changed if one > greatest_same}
            if unique_keys:
                doubtful |= changed & children.saved & children.live
            if joined := doubtful & (children.saved if key.child in chosen else children.live):
                found[key] = min(joined)
        return found

    def _reusable_id(self, key: FoldedReference) -> str:
        """The column that a key refers to, if that is a number which may be given out again; otherwise ""."""
        for schema in self._saved_schema, self._live_schema:
            table, created = schema.table(key.parent), schema.find(key.parent, "table")
            if not (table and created) or created.definition.has_autoincrement:
                return ""
            ids = tuple(
                fold(column.name) for column in table.columns if column.key_position and "INT" in column.type.upper()
            )
            if len(table.primary_key) != 1 or not ids or key.parent_columns not in ((), ids):
                return ""
        return ids[0]

    def _distinct_columns(self, table: str) -> Iterator[str]:
        """The columns in which each of the file's rows has a text of its own. Two rows would prove too little."""
        present = _columns(self._live, table)
        for column in self._saved_schema.columns(table):
            name = quoted(column.name)
            texts = f"count(DISTINCT CASE typeof({name}) WHEN 'text' THEN {name} END)"
            all_differ = f"SELECT {texts} = max(count(*), 3) FROM {quoted(table)}"
            if fold(column.name) in present and self._saved(all_differ, [])[0][0]:
                yield column.name

    def _unique_keys(self, table: str, id: str) -> list[list[str]]:
        """The columns of each UNIQUE index that identifies a row without its id, as far as the file has them, too."""
        others = _columns(self._saved, table) - {id}
        indexes = [index for index in self._live_schema.indexes(table) if index.is_unique and not index.is_partial]
        keys = [[fold(name or "") for name, _ in index.columns] for index in indexes]
        return [columns for columns in keys if others.issuperset(columns)]

    def _lost_values(self, table: str, columns: Sequence[str]) -> Values:
        """The values that these columns have in some row of the file, but in none of the database."""
        literals = ", ".join(literal(quoted(name), self._is_all_utf8) for name in columns)
        sql = f"SELECT DISTINCT {literals} FROM {quoted(table)}"
        return set(map(tuple, self._saved(sql, []))).difference(map(tuple, self._live(sql, [])))

    def _has_lost_rows(self, table: str, key: Sequence[str], values: Values) -> bool:
        """Whether the file has a row with one of these `values` in the columns `key`, and the database lacks it.

        If the id of a deleted row may have been given to a new row (see `_changed_highest_id`), the row with that id
        counts as lost, too. The SQL condition `is_old` leaves that id out of the database's rows.
        """
        if not values or not _columns(self._saved, table).issuperset(map(fold, key)):
            return False
        if not _columns(self._live, table).issuperset(map(fold, key)):
            return True  # the table was dropped
        select, columns = self._select(table, key), ", ".join(map(quoted, key))
        reused = self._changed_highest_id(table, key)
        is_old = "1" if reused is None else f"{columns} <> {reused}"
        ordered = sorted(values)
        for first in range(0, len(ordered), VALUES_PER_QUERY):
            rows = ", ".join(f"({', '.join(row)})" for row in ordered[first : first + VALUES_PER_QUERY])
            sql = f"{select} WHERE ({columns}) IN (SELECT * FROM (VALUES {rows}))"
            if set(_hashes(self._saved, sql)).difference(_hashes(self._live, f"{sql} AND {is_old}")):
                return True
        return False

    def _changed_highest_id(self, table: str, key: Sequence[str]) -> int | None:
        """Return the table's highest id in the file, if another row may have that id in the database.

        Without AUTOINCREMENT, SQLite gives the highest id to the next new row once the row with that id was deleted. So
        the id counts as reused if its row differs between the file and the database, although an UPDATE would look the
        same. Returns None if the row is unchanged, if the table has AUTOINCREMENT, or if `key` is not its rowid.
        """
        saved, created = self._saved_schema.table(table), self._saved_schema.find(table, "table")
        if not (saved and created and saved.is_keyed_by_rowid) or created.definition.has_autoincrement:
            return None
        if list(map(fold, key)) != [fold(saved.primary_key[0])]:
            return None
        [(highest,)] = self._saved(f"SELECT ifnull(max({quoted(key[0])}), 0) FROM {quoted(table)}", [])
        sql = f"{self._select_all(table)} WHERE {quoted(key[0])} = {highest}"
        return None if _hashes(self._saved, sql) == _hashes(self._live, sql) else int(highest)

    def count_newer_rows(self, table: str) -> int:
        """How many rows were added or changed since the file was made, and so would not survive a restore."""
        if not _columns(self._live, table):
            return 0
        rows = Counter(self._all_hashes(self._live, table))
        rows.subtract(self._all_hashes(self._saved, table))
        return sum(surplus for surplus in rows.values() if surplus > 0)

    def _all_hashes(self, query: Query, table: str) -> Iterator[int]:
        return map(_hash, _all_rows(query, table, self._select_all(table)))

    def _compare_by_id(self, table: str, id: str, columns: Sequence[str] = ()) -> _ComparedIds:
        """Find the numbers in the column `id` of the file's rows, of the database's, and of rows that are not lost.

        With `columns`, only these are compared, and a row that has NULL in one of them is ignored.
        """
        sides = [query for query in (self._saved, self._live) if fold(id) in _columns(query, table)]
        shared = set.intersection(*(_columns(query, table) for query in sides))
        condition = " AND ".join(f"{quoted(name)} IS NOT NULL" for name in [id, *columns])
        values = self._values(columns or sorted(shared))
        select = f"SELECT CAST({quoted(id)} AS INTEGER), {values} FROM {quoted(table)} WHERE {condition}"
        saved, live = (
            Counter((row[0], _hash(row)) for row in _all_rows(query, table, select)) if query in sides else Counter()
            for query in (self._saved, self._live)
        )
        saved_ids = {id for id, _ in saved}
        return _ComparedIds(saved_ids, {id for id, _ in live}, saved_ids - {id for id, _ in saved - live})

    def _select_all(self, table: str) -> str:
        """A query for the columns that the table has on both sides."""
        return self._select(table, sorted(_columns(self._saved, table) & _columns(self._live, table)))

    def _select(self, table: str, columns: Sequence[str]) -> str:
        return f"SELECT {self._values(columns)} FROM {quoted(table)}"

    def _values(self, columns: Sequence[str]) -> str:
        # Values are compared as literals, except REALs, for which each release of SQLite writes other digits.
        return ", ".join(
            f"CASE typeof({name}) WHEN 'real' THEN {name} ELSE {literal(name, self._is_all_utf8)} END AS _"
            for name in map(quoted, columns)
        )


def _all_rows(query: Query, table: str, select: str) -> Iterator[Sequence[Any]]:
    """Read a large table in parts, which keeps each read of the server short, and our memory small."""
    limit = max(_MIN_ROWS_PER_QUERY, count_rows(query, table) // _MAX_QUERIES_PER_TABLE + 1)
    for offset in count(0, limit):
        rows = query(f"{select} LIMIT {limit} OFFSET {offset}", [])
        yield from rows
        if len(rows) < limit:
            return


def _columns(query: Query, table: str) -> set[str]:
    return {fold(column.name) for column in SchemaReader(query).columns(table)}


def _hashes(query: Query, sql: str) -> list[int]:
    return list(map(_hash, query(sql, [])))


def _hash(row: Sequence[Any]) -> int:
    return hash(repr(tuple(row)))


def _identity(key: ForeignKey) -> tuple[str, ...]:
    """What the same foreign key has in common in two databases."""
    return tuple(map(fold, (key.table, key.parent, *key.columns)))
