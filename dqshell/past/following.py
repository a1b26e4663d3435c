"""Follow one table or one row through many entries, and read only those that write one of its pages.

No row changes unless its transaction writes a page that leads to it or holds a part of it, or changes the schema.
"""

from __future__ import annotations

import re
from contextlib import suppress

from ..sqltext.quoting import fold
from .btree import Cell, cells, chain, child_with, is_inner
from .changes import Change, RowChanges
from .log import LogEvent
from .moment import Moment
from .schema import ROOT, Definition, Schema, Unreadable, version
from .trees import Trees

_DEEPEST = 64  # pages from a root to a leaf; a damaged tree may have no end


class Follower:
    """The changes of the table `name`, or of its row with this `key`; there may be others among them.

    Begins with the state in `rows`, all of whose pages must be known.
    """

    def __init__(self, moment: Moment, rows: RowChanges, name: str, key: str | None) -> None:
        self._moment = moment
        self._rows = rows
        self._pages = rows.pages
        self._name = fold(name)
        self._key = key
        self._begin()

    @property
    def schema(self) -> Schema:
        return self._rows.schema

    def close(self) -> None:
        self._rows.close()

    def _begin(self) -> None:
        self._version = int.from_bytes(version(self._pages.read(ROOT)) or b"", "big")
        self._part: _Table | _Row | None = None
        table = next((one for one in self._own(self.schema) if one.has_rows), None)
        if table is None:
            return
        if self._key is not None and re.fullmatch("-?[0-9]{1,19}", self._key):
            with suppress(Unreadable):
                decoder = self._rows.table(table.name, table.sql)
                if decoder.is_rowid or not decoder.keys:
                    self._part = _Row(self._rows, table, int(self._key))
                    return
        self._part = _Table(self._rows, table)

    def _own(self, schema: Schema) -> list[Definition]:
        return [one for one in schema.all.values() if fold(one.table) == self._name]

    def take(self, event: LogEvent) -> list[Change]:
        """The changes of the next transaction."""
        assert event.frames
        if event.version not in (None, self._version):
            written = self._moment.new_pages(event)
            schema = self._rows.read_schema(lambda number: written.get(number) or self._pages.read(number))
            if self._own(schema) != self._own(self.schema):
                self._rows.close()
                self._rows = RowChanges(self._pages)
                changes = self._rows.take(written)
                self._begin()
                return changes
            self._rows.schema, self._version = schema, event.version or 0
        if self._part is None or self._part.watched.keys().isdisjoint(event.frames.numbers):
            self._pages.defer(event, self._moment.new_page)
            return []
        return self._part.take(self._moment.new_pages(event))


class _Table:
    """All pages of a table. `watched`: for each, the page of the tree that has its row."""

    def __init__(self, rows: RowChanges, table: Definition) -> None:
        self._rows = rows
        self._table = table
        self._trees = Trees()
        self._trees.add([table.root], rows.pages.read)
        self.watched: dict[int, int] = {}
        self._chains: dict[int, list[int]] = {}
        for number in self._trees.pages():
            self._watch(number)

    def _watch(self, number: int) -> None:
        read = self._rows.pages.read
        found = cells(read(number) or b"", number)
        self._chains[number] = [one for cell in found if cell.overflow for one in chain(cell, read)]
        self.watched.update(dict.fromkeys([number, *self._chains[number]], number))

    def take(self, written: dict[int, bytes]) -> list[Change]:
        pages, roots = self._rows.pages, {self._table.root}
        old = {self.watched[number] for number in written if number in self.watched}
        old.update(self._trees.change(written, roots, roots, pages.read))
        new = [number for number in {*old, *written} if self._trees.root_of(number)]
        changes = self._rows.compare(self._table, old, new, written)
        for number, page in written.items():
            pages.write(number, page)
        for number in old:
            for one in [number, *self._chains.pop(number, ())]:
                self.watched.pop(one, None)
        for number in new:
            self._watch(number)
        return changes


class _Row:
    """The pages that lead to one rowid, and those with the rest of its row: they are `watched`."""

    def __init__(self, rows: RowChanges, table: Definition, rowid: int) -> None:
        self._rows = rows
        self._table = table
        self._rowid = rowid
        self._leaf, self._cell, self.watched = self._find({})

    def _find(self, written: dict[int, bytes]) -> tuple[int, Cell | None, dict[int, bool]]:
        """The leaf, the row, and for each page to watch whether it has the rest of the row."""

        def read(number: int) -> bytes:
            return written.get(number) or self._rows.pages.read(number) or b""

        number, watched = self._table.root, {}
        for _ in range(_DEEPEST):
            watched[number] = False
            page = read(number)
            if not is_inner(page, number):
                break
            number = child_with(page, number, self._rowid)
        cell = next((one for one in cells(page, number) if one.rowid == self._rowid), None)
        watched.update(dict.fromkeys(chain(cell, read) if cell else (), True))
        return number, cell, watched

    def take(self, written: dict[int, bytes]) -> list[Change]:
        leaf, cell, watched = self._find(written)
        changes = []
        if cell != self._cell or any(watched.get(number) for number in written):
            changes = self._rows.compare(self._table, [self._leaf], [leaf], written)
        for number, page in written.items():
            self._rows.pages.write(number, page)
        self._leaf, self._cell, self.watched = leaf, cell, watched
        return [one for one in changes if one.rowid == self._rowid or one.why]
