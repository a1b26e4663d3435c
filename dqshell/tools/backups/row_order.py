"""Choose the order in which a large restore copies a table's rows, so that its commits do not rewrite a whole index.

A commit writes each page that it has changed to the log of every node. If an index has random keys, such as UUIDs, a
batch of rows in the table's order changes pages all over the index. In the order of the keys, it would change pages all
over the table instead, because each row keeps its rowid.

So the table is cut into "strips" of consecutive rows. Each strip is sorted by the key, and committed in a few batches.
A batch then changes only one strip of the table, and one range of the index. With a million UUIDs, there are 4 strips
of 5 batches. The nodes write less than three times the data, and no commit is larger than SAFE_COMMIT_PAGES.

The order can suit only one index. So the others are created after the rows, if SQL allows that.
"""

from collections.abc import Collection
from contextlib import suppress
from math import ceil

from ...driver.sessions.large_loads import PAGE_BYTES, SAFE_COMMIT_PAGES
from ...errors import Error
from ...sqltext.quoting import quoted
from .sqlite_file import FileTable, RowOrder, SqliteFile

_MAX_LATE_INDEX_ROWS = 1_000_000  # rows of a table whose index is created quickly enough not to cost the leadership
_MIN_ROWS = 1000  # smaller tables are not measured, because a file may have thousands of them
_MIN_INDEX_PAGES = 256  # smaller indexes add little to an ordinary batch
_BATCH_PAGES = 1000  # of the table, in one batch; more would keep other writers waiting for too long

MAX_SORTED_BATCH_BYTES = 2 * _BATCH_PAGES * PAGE_BYTES
"""The limit of a batch whose rows are much larger than the table's average."""


def early_indexes(source: SqliteFile, most_pages: int) -> set[str]:
    """The names of the indexes that must exist before the rows are inserted. The others are created afterwards.

    Those of constraints come with their table. CREATE INDEX is one statement and one commit, so it takes too long for a
    very large table. An index of more than `most_pages` would be a dangerous commit. So it comes early, too, unless the
    order of the rows must already suit another index.
    """
    early = {index.name for index in source.indexes if source.count(index.table) > _MAX_LATE_INDEX_ROWS}
    for table in source.stored_tables:
        if table.count >= _MIN_ROWS:
            indexes = source.schema.indexes(table.name)
            pages = {index.name: size for index in indexes if (size := _pages(source, index.name))}
            early.update(index.name for index in indexes if index.origin != "c")
            if early.isdisjoint(pages) and max(pages.values(), default=0) > most_pages:
                early.add(max(pages, key=pages.__getitem__))
    return early


def row_order(source: SqliteFile, table: FileTable, early: Collection[str], most_pages: int) -> RowOrder | None:
    """The order that suits the table's largest `early` index; None if the table's own order does well enough.

    Each batch may also change all pages of the other early indexes. So those leave less room in a commit, which should
    not exceed `most_pages`.
    """
    if table.count < _MIN_ROWS:
        return None
    key, key_pages, all_pages = "", 0, 0
    for index in source.schema.indexes(table.name):
        pages = _pages(source, index.name) if index.name in early else 0
        all_pages += pages
        # An expression or a generated column is not among the restored columns, so the rows cannot be sorted by it.
        columns = [(quoted(name) if name is not None else "", collation) for name, collation in index.columns]
        if pages > key_pages and all(name in table.columns for name, _ in columns):
            key = ", ".join(f"{table.columns.index(name) + 1} COLLATE {quoted(order)}" for name, order in columns)
            key_pages = pages
    if key_pages < _MIN_INDEX_PAGES:
        return None
    room = max(min(most_pages - (all_pages - key_pages), SAFE_COMMIT_PAGES), SAFE_COMMIT_PAGES // 4)
    half = room // 2  # one half is for a range of the index, and the other for a strip of the table
    ranges = ceil(key_pages / half)
    strips = ceil(_pages(source, table.name) / min(half, ranges * _BATCH_PAGES))
    batch = ceil(table.count / (strips * ranges))
    return RowOrder(key, batch * ranges, batch)


def _pages(source: SqliteFile, name: str) -> int:
    """The pages that a table or index needs on a server; 0 if this machine's SQLite lacks the table dbstat.

    It is also 0 for the primary key of a table without a rowid, which is stored as the table itself.
    """
    with suppress(Error):
        [(size,)] = source.query("SELECT total(pgsize) FROM dbstat WHERE name = ? AND aggregate = 1", [name])
        return ceil(float(str(size)) / PAGE_BYTES)
    return 0
