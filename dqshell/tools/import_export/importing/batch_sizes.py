"""Fit the size of an import's batches to the indexes of its table.

A commit writes each page that it has changed to the log of every node. If an index has random keys, such as UUIDs, each
batch changes pages all over it. With batches of a fixed size, the log would grow with the square of the rows. The rows
cannot be sorted instead, because an import that stops must have applied exactly the first records of its file.

So a batch may have as many rows as the table has already. The indexes then double with each commit, and all commits
together write them less than three times. A batch grows only as long as its commit stays safe for the nodes, and other
writers wait for no more than a few seconds. Once the indexes are too large for one commit, each row may change a page
in each of them, and a batch has only as many rows as are safe then.

The pages that the batches may change also count towards the size of the load (see driver/sessions/large_loads.py).
"""

from ....driver.bulk.insert import MAX_BATCH_BYTES, MAX_BATCH_ROWS, Bulk
from ....driver.sessions.large_loads import CHANGED_PAGE_BYTES, PAGE_BYTES
from ....errors import ProgrammingError
from ....sql.cost.table_sizes import MAX_COUNTED_ROWS, counting, table_rows
from ....sqltext.quoting import quoted, text_literal
from ....system import clock
from ....wire.values import Value
from .target_table import TargetTable

_MIN_ROWS = 1000  # fewer rows are not worth the queries about the table
_MAX_GROWN_ROWS, _MAX_GROWN_BYTES = 250_000, 12 << 20  # a batch stays in our memory until it is committed
_MAX_INSERTING_SECONDS = 4.0  # for the rows of a batch; the writes of LXD begin to fail after 5 to 15 s
_MAX_BATCH_SECONDS = 30.0  # from one commit to the next, so that the rows of a slow pipe do not wait for long


class BatchSizes:
    """Sets the limits of the batches for one table.

    `most` is the user's limit of rows, if there is one. `updates` says that a record may change an existing row.
    """

    def __init__(self, table: TargetTable, most: int | None, updates: bool) -> None:
        self._table = table
        self._most = most
        self._updates = updates
        self._trees: ChangedTrees | None = None
        self._settled = self._applied = 0  # the counters of Bulk when the limits were last set
        self._seconds, self._since = 0.0, clock.monotonic()  # its seconds then, and the time
        self._unchanged = 0  # the pages of the trees that the present batch has not been charged for

    def adjust(self, bulk: Bulk, added: int) -> None:
        """Call this before `added` rows are given to `bulk`. It sets new limits after a commit. Raises Error."""
        if self._trees is None and bulk.settled + bulk.pending < _MIN_ROWS:
            return
        session = self._table.session
        if self._trees is None or bulk.settled - self._settled >= _MIN_ROWS:
            with session.own_reads():
                self._trees = self._trees or ChangedTrees(self._table, self._updates)
                self._trees.measure(bulk.applied - self._applied)
            self._set_limits(bulk, self._trees)
            self._settled, self._applied = bulk.settled, bulk.applied
            self._seconds, self._since = bulk.seconds, clock.monotonic()
            self._unchanged = self._trees.pages
        if changed := min(added * len(self._trees.names), self._unchanged):
            self._unchanged -= changed
            session.load.add(changed * CHANGED_PAGE_BYTES)

    def _set_limits(self, bulk: Bulk, trees: ChangedTrees) -> None:
        if trees.refers_to_itself:  # a row may need a later one of its batch, so the size must be predictable
            return
        bulk.most_rows, bulk.most_bytes = self._most or MAX_BATCH_ROWS, MAX_BATCH_BYTES
        if trees.pages >= trees.most_pages:
            bulk.most_rows = min(bulk.most_rows, trees.most_pages // len(trees.names))
        elif trees.pages and not trees.has_triggers:  # nobody knows how much a trigger writes
            # The commit has the present pages of the trees, as many new ones as `room`, and as many for the rows.
            room = min(trees.pages, (trees.most_pages - trees.pages) // 2)
            rows = min(trees.rows * room // trees.pages, self._rows_in_time(bulk), _MAX_GROWN_ROWS)
            bulk.most_rows = self._most or max(rows, MAX_BATCH_ROWS)
            bulk.most_bytes = max(min(room * PAGE_BYTES, _MAX_GROWN_BYTES), MAX_BATCH_BYTES)

    def _rows_in_time(self, bulk: Bulk) -> int:
        """How many rows a batch may have, at the speed of the last one."""
        inserting = (bulk.seconds - self._seconds) / _MAX_INSERTING_SECONDS
        waiting = (clock.monotonic() - self._since) / _MAX_BATCH_SECONDS
        return int((bulk.settled - self._settled) / max(inserting, waiting, 0.001))


class ChangedTrees:
    """The B-trees that a batch may change anywhere: a table's indexes, and the table unless the rows go to its end.

    `measure` sets `rows`, and counts their `pages` up to `most_pages`, the limit of a commit. Methods raise Error.
    """

    def __init__(self, table: TargetTable, updates: bool) -> None:
        self.names: list[str] = []
        self.pages = self.rows = 0
        self.most_pages = table.session.load.most_commit_pages
        self.has_triggers = self.refers_to_itself = False
        self._query = table.query
        self._key = ""  # the column that is the rowid, as long as all rows have gone to the end of the table
        self._last_key: Value = None
        objects = table.schema.objects(table=table.name)
        stored = [item.name for item in objects if item.is_stored_table]
        layout = table.schema.table(stored[0]) if stored else None
        if layout is None:
            return
        self._name = layout.name
        self.names = [item.name for item in objects if item.kind == "index"]
        self.has_triggers = any(item.kind == "trigger" for item in objects)
        self.refers_to_itself = bool(table.self_references([column.name for column in layout.columns]))
        if updates or layout.is_without_rowid:
            self.names.append(layout.name)
        elif layout.is_keyed_by_rowid:
            self._key = quoted(layout.primary_key[0])

    def measure(self, inserted: int) -> None:
        """Measure again, after so many more rows were inserted."""
        if self._key:
            self._check_keys(inserted)
        if not self.names or self.pages >= self.most_pages:
            return
        self.rows = table_rows(self._query, self._name)
        pages = f"dbstat WHERE name IN ({', '.join(map(text_literal, self.names))})"
        try:
            self.pages = int(str(self._query(counting(pages, self.most_pages))[0][0]))
        except ProgrammingError:  # the server's SQLite lacks dbstat, so the number of rows must decide
            self.pages = self.most_pages if self.rows >= MAX_COUNTED_ROWS else 0

    def _check_keys(self, inserted: int) -> None:
        """Count the table among the trees if some of the `inserted` rows have a key below the highest earlier one."""
        table = f"main.{quoted(self._name)}"
        sql = f"SELECT count(*), (SELECT max({self._key}) FROM {table}) FROM {table} WHERE {self._key} > ?"
        [(higher, last_key)] = self._query(sql, [self._last_key])
        if self._last_key is not None and int(str(higher)) < inserted:
            self.names.append(self._name)
            self._key = ""
        self._last_key = last_key
