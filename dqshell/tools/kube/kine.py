"""Query the table `kine`, in which k8s-dqlite stores Kubernetes' objects, for the commands of `dqshell kube`.

The table is a log. Each write adds a row, whose id is the revision, and whose name is the object's key:

    id    name                          created   deleted   prev_revision
    41    /registry/pods/shop/web-1     1         0         0
    57    /registry/pods/shop/web-1     0         0         41
    63    /registry/pods/shop/web-1     0         1         57               a tombstone: the pod is deleted

The newest row of a key, its head, is the present state. Compaction removes replaced rows and tombstones up to a
revision, the mark, which is stored under the key MARK_KEY.

Each query reads a bounded number of rows, so that none holds up the leader. No transaction spans the queries. On a
running cluster, each key is as it was at some moment of the reading.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from ...applications import Application
from ...applications.kine_dangers import is_kine
from ...driver import Session
from ...driver.routing.database_names import which_databases
from ...errors import Error, ProgrammingError
from ...sqltext.schema import Query
from ...system.interrupts import raise_if_interrupted
from ...wire.values import Value
from .object_values import MAX_VALUE_BYTES

MARK_KEY = "compact_rev_key"

_ROWS_PER_QUERY = 10_000  # the rows that one query reads if it leaves their values out
_FETCHED_ROWS, _FETCHED_BYTES = 250, 2_000_000  # rows and bytes in one result; old servers take 255 parameters
_HIGHEST_ID = 2**63 - 1
END = "\U0010ffff"  # sorts last, so prefix + END is above all keys with that prefix


class NewestRow(NamedTuple):
    """The newest row of a key, without its value, and the totals of all rows of that key."""

    name: str
    id: int
    deleted: bool
    lease: int
    size: int  # bytes of the newest value
    rows: int  # the number of all rows of the key
    bytes: int  # of the values and old values in all those rows


class Row(NamedTuple):
    """One write to a key."""

    id: int  # the revision
    name: str  # the key
    created: bool
    deleted: bool
    prev_revision: int  # the id of the key's previous row
    lease: int  # the lifetime in seconds, or 0
    value: bytes
    old_value: bytes  # the value that this write replaced


_SIZES = "ifnull(length(value), 0) + ifnull(length(old_value), 0)"
# With max(), SQLite takes the other columns from the row that has the maximum.
_HEAD = f"name, max(id), ifnull(deleted, 0), ifnull(lease, 0), ifnull(length(value), 0), count(*), sum({_SIZES})"


def _value_sql(column: str) -> str:
    """Return SQL that reads a value. Of a value beyond the limit, it reads just enough to tell that."""
    blob = f"CAST(ifnull({column}, '') AS BLOB)"
    beginning = f"substr({blob}, 1, {MAX_VALUE_BYTES + 1})"
    return f"CASE WHEN length({column}) > {MAX_VALUE_BYTES} THEN {beginning} ELSE {blob} END"


_ROW = (
    "id, name, ifnull(created, 0), ifnull(deleted, 0), ifnull(prev_revision, 0), ifnull(lease, 0), "
    f"{_value_sql('value')}, {_value_sql('old_value')}"
)


def has_kine(session: Session) -> bool:
    """Whether the database has Kubernetes' table. Raises Error."""
    if session.is_missing():
        return False
    rows = session.run("PRAGMA table_info(kine)").fetchall()
    return is_kine("kine", [str(row[1]) for row in rows])


class Kine:
    """The table, as `query` reads it. Everything raises Error.

    `application` is the one that runs this Kubernetes, if that is known. `shown` is how messages name the database.
    """

    def __init__(self, query: Query, application: Application | None, shown: str = "") -> None:
        self.query = query
        self.application = application
        self._shown = shown or "the database"

    def _check_order(self, has_advanced: bool) -> None:
        """Raise Error if a loop of queries has not advanced, and so would never end.

        That happens in a damaged table, because SQLite trusts the order of its rows, and does not check it.
        """
        if not has_advanced:
            raise Error(f"{self._shown} is damaged: the rows of the table kine are out of order")

    def revision(self) -> int:
        """The highest id."""
        return int(self.query("SELECT ifnull(max(id), 0) FROM kine", [])[0][0])

    def mark(self) -> int:
        """The revision up to which compaction has removed replaced rows and tombstones."""
        return int(self.query("SELECT ifnull(max(prev_revision), 0) FROM kine WHERE name = ?", [MARK_KEY])[0][0])

    def first_key(self, least: str, below: str) -> str | None:
        """Return the first key in a range, or None if there is none."""
        name: str | None = self.query("SELECT min(name) FROM kine WHERE name >= ? AND name < ?", [least, below])[0][0]
        return name

    def heads(self, prefix: str = "") -> Iterator[NewestRow]:
        """Yield the newest row of each key with this prefix, in the order of the keys, also for deleted ones.

        Each round finds `edge`, the key of the row that is _ROWS_PER_QUERY rows further on, and sums up the keys before
        it. `edge` is then read by itself, and the next round begins after it. The first round compares with >=, so that
        it includes a key that equals the prefix.
        """
        after, comparison = prefix, ">="
        end = prefix + END
        while True:
            # GROUP BY has no limit on the rows that it reads. So first find the key at which there are enough.
            among = f"FROM kine WHERE name {comparison} ? AND name < ?"
            beyond = self.query(f"SELECT name {among} ORDER BY name LIMIT 1 OFFSET {_ROWS_PER_QUERY}", [after, end])
            edge = beyond[0][0] if beyond else end
            self._check_order(not beyond or edge > after or comparison == ">=")
            page = self.query(f"SELECT {_HEAD} {among} GROUP BY name ORDER BY name", [after, edge])
            yield from map(NewestRow._make, page)
            if not beyond:
                return
            if head := self.head(edge):  # read separately, because this key may have any number of rows
                yield head
            after, comparison = edge, ">"

    def head(self, name: str) -> NewestRow | None:
        """The newest row of one key, with the totals of all its rows, which are counted from the newest backwards."""
        newest: NewestRow | None = None
        rows = size = 0
        below = _HIGHEST_ID
        while True:
            ids = "FROM kine WHERE name = ? AND id < ?"
            beyond = self.query(f"SELECT id {ids} ORDER BY id DESC LIMIT 1 OFFSET {_ROWS_PER_QUERY}", [name, below])
            least = beyond[0][0] if beyond else 0
            part = NewestRow(*self.query(f"SELECT {_HEAD} {ids} AND id >= ?", [name, below, least])[0])
            if part.rows:
                newest = newest or part
                rows += part.rows
                size += part.bytes
            if not beyond:
                return newest and newest._replace(rows=rows, bytes=size)
            self._check_order(least < below)
            below = least

    def selected(self, ids_sql: str, *params: Value) -> list[Row]:
        """The rows whose ids a query selects, the newest first."""
        rows = self.query(f"SELECT {_ROW} FROM kine WHERE id IN ({ids_sql}) ORDER BY id DESC", params)
        return [Row(*row) for row in rows]

    def latest(self, name: str) -> Row | None:
        """The newest row of a key, which may be a tombstone."""
        return next(iter(self.selected("SELECT max(id) FROM kine WHERE name = ?", name)), None)

    def latest_rows(self, names: Sequence[str]) -> dict[str, Row]:
        """The newest rows of a few keys, by key."""
        newest = f"SELECT max(id) FROM kine WHERE name IN ({','.join('?' * len(names))}) GROUP BY name"
        return {row.name: row for row in self.selected(newest, *names)}

    def living(self, name: str) -> Row | None:
        """The newest row of a key, unless it is deleted."""
        row = self.latest(name)
        if row is None or row.deleted:
            return None
        return row

    def with_values(self, heads: Iterable[NewestRow]) -> Iterator[tuple[NewestRow, bytes]]:
        """Yield the keys that are not deleted, with their values."""
        living = ((head, head.size) for head in heads if not head.deleted)
        for batch in batches(living, _FETCHED_ROWS, _FETCHED_BYTES):
            values = dict(map(tuple, self._by_ids(f"id, {_value_sql('value')}", [head.id for head in batch])))
            for head in batch:
                if head.id in values:
                    yield head, values[head.id]
                elif row := self.living(head.name):  # it was replaced and compacted in the meantime
                    yield head._replace(id=row.id, lease=row.lease, size=len(row.value)), row.value

    def rows(self, ids: Iterable[tuple[int, int]]) -> Iterator[Row]:
        """Yield the rows for these pairs of an id and a size, in this order.

        Rows that were compacted in the meantime are skipped.
        """
        for batch in batches(ids, _FETCHED_ROWS, _FETCHED_BYTES):
            by_id = {row[0]: row for row in self._by_ids(_ROW, batch)}
            yield from [Row(*by_id[id]) for id in batch if id in by_id]

    def _by_ids(self, columns: str, ids: Sequence[int]) -> Sequence[Sequence[Any]]:
        return self.query(f"SELECT {columns} FROM kine WHERE id IN ({','.join('?' * len(ids))})", ids)

    def outline(self, backwards: bool = False, after: int = 0) -> Iterator[tuple[int, str, int]]:
        """Yield the id, the key and the size of each row after an id, up to the present revision."""
        low, high = after, self.revision() + 1
        count = 500  # many callers need only the first few
        order = _sql_order(backwards)
        sql = f"SELECT id, name, {_SIZES} FROM kine WHERE id > ? AND id < ? ORDER BY id {order} LIMIT ?"
        while page := self.query(sql, [low, high, count]):
            self._check_order(low < page[-1][0] < high)
            yield from [(id, name, size) for id, name, size in page]
            if backwards:
                high = page[-1][0]
            else:
                low = page[-1][0]
            count = _ROWS_PER_QUERY

    def past(self, name: str, backwards: bool = False, after: int = 0) -> Iterator[Row]:
        """Yield the rows of a key after an id."""
        low, high = after, _HIGHEST_ID
        count = 4  # many callers need only the first few
        order = _sql_order(backwards)
        sql = f"SELECT id, {_SIZES} FROM kine WHERE name = ? AND id > ? AND id < ? ORDER BY id {order} LIMIT ?"
        while page := self.query(sql, [name, low, high, count]):
            self._check_order(low < page[-1][0] < high)
            yield from self.rows((id, size) for id, size in page)
            if backwards:
                high = page[-1][0]
            else:
                low = page[-1][0]
            count = _FETCHED_ROWS

    def nearest(self, prefix: str, start: int, stop: int) -> Row | None:
        """The first row with this prefix, going up or down from one id to another."""
        order = _sql_order(backwards=start > stop)
        # The + keeps SQLite from using the index on `name`, so that it searches by id.
        ids = f"SELECT id FROM kine WHERE id BETWEEN ? AND ? AND +name >= ? AND +name < ? ORDER BY id {order} LIMIT 1"
        return next(iter(self.selected(ids, *sorted((start, stop)), prefix, prefix + END)), None)


class SessionKine(Kine):
    """The table in the database of a session, through which it can also be written."""

    def __init__(self, session: Session, shown: str = "") -> None:
        """Check that the table exists. `shown` is given if the database is not the cluster's."""
        super().__init__(self._run, session.network.application, shown)
        self.session = session
        if has_kine(session):
            return
        if shown:
            raise ProgrammingError(f"{shown} has no table kine, in which Kubernetes stores its objects")
        others = which_databases(session.known_databases, session.database)
        raise ProgrammingError(
            f"the database {session.database!r} has no table kine, in which Kubernetes stores its objects",
            advice=f"If Kubernetes uses another database, name it with --database. {others}",
        )

    def _run(self, sql: str, params: Sequence[Value]) -> Sequence[Sequence[Any]]:
        raise_if_interrupted()
        return self.session.run(sql, params).fetchall()


def _sql_order(backwards: bool) -> str:
    return "DESC" if backwards else "ASC"


def batches[Item](sized: Iterable[tuple[Item, int]], most_items: int, most_bytes: int) -> Iterator[list[Item]]:
    """Group items by their sizes. An item of more than `most_bytes` is a group by itself."""
    batch: list[Item] = []
    total = 0
    for item, size in sized:
        if batch and (total + size > most_bytes or len(batch) == most_items):
            yield batch
            batch, total = [], 0
        batch.append(item)
        total += size
    if batch:
        yield batch
