"""Rebuild databases as of one entry, from a snapshot and the log."""

from __future__ import annotations

import os
from bisect import bisect_right
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import BinaryIO

from ..datadir.packed import PackedFolder
from ..datadir.page_file import PageFile
from ..errors import Error, reason_of
from ..storage.damage import Damaged, finding
from ..storage.names import SnapshotName
from ..storage.pages import Collector, read_snapshot
from ..storage.source import ByteSource
from ..system.atomic_file import scratch_file
from ..system.interrupts import look
from .btree import cells, children, is_inner
from .log import Log, LogEvent
from .schema import ROOT

_MOST_SEGMENTS = 8  # that are open at the same time; to unpack one takes 4 MB
_TOGETHER = 64  # pages that are copied at once

_Fetch = Callable[[LogEvent, int], bytes]


class DamagedSegment(Error):
    """A segment of an archive, which ends with the entry `last`, turned out to be damaged when it was unpacked."""

    last = 0


class Pages(PageFile):
    """The pages of one database, in `file` or a temporary one. Numbers begin at 1.

    Some may be unknown, if the log begins after they were written.
    """

    def __init__(self, file: BinaryIO | None = None) -> None:
        super().__init__(file or scratch_file())
        self.page_size = 4096
        self._is_ours = file is None
        self._known = bytearray(1024)  # 1 for each known page, by number; with room for more
        self._deferred: dict[int, tuple[_Fetch, LogEvent, int]] = {}

    def close(self) -> None:
        if self._is_ours:
            self.file.close()

    @property
    def last(self) -> int:
        """The greatest number of a page that may be known."""
        return max(len(self._known) - 1, max(self._deferred, default=0))

    def clear(self) -> None:
        super().clear()
        self._known.clear()

    def knows(self, number: int) -> bool:
        return number < len(self._known) and self._known[number] == 1

    def read(self, number: int) -> bytes | None:
        """A page; None if its content is unknown."""
        if number in self._deferred:
            fetch, event, at = self._deferred[number]
            self.write(number, fetch(event, at))
        if not self.knows(number):
            return None
        self.flush()
        return os.pread(self.file.fileno(), self.page_size, (number - 1) * self.page_size)

    def write(self, number: int, page: bytes) -> None:
        self.page_size = len(page)
        self._learn(number, 1)
        self._deferred.pop(number, None)
        super().write(number, page)

    def defer(self, event: LogEvent, fetch: _Fetch) -> None:
        """Note the pages of a transaction, and `fetch` one only if it is read."""
        assert event.frames
        for at, number in enumerate(event.frames.numbers):
            self._deferred[number] = fetch, event, at

    def write_run(self, number: int, pages: bytes) -> None:
        """Write consecutive pages after the first one of the database."""
        self._learn(number, len(pages) // self.page_size)
        self.flush()
        self.put(pages, (number - 1) * self.page_size)

    def _learn(self, number: int, count: int) -> None:
        end = number + count
        if end > len(self._known):
            self._known.extend(bytes(end + 1024 - len(self._known)))
        self._known[number:end] = b"\1" * count


class Moment(Collector):
    """All databases as of the entry `index`, by name, in temporary files.

    `only`: rebuild no other database than this one, in `file`. Everything is known if `is_complete`: from the oldest
    snapshot on, or if the log begins with the first entry of all. Before that, a page is known from the first entry
    that writes it, and also earlier if no entry up to the snapshot, `known_from`, writes it. Raises Error.
    """

    def __init__(self, log: Log, index: int, only: str | None = None, file: BinaryIO | None = None) -> None:
        self.log = log
        self.index = index
        self.only = only
        self.is_complete = log.first == 1
        self.known_from = log.last
        self.databases: dict[str, Pages] = {}
        self._file = file
        self._open: dict[str, ByteSource] = {}  # segments by name
        self._stack = ExitStack()  # closes them
        self._later: set[tuple[str, int]] = set()
        try:
            self._begin()
        except OSError as error:
            self.close()
            raise Error(
                f"cannot rebuild the databases: {reason_of(error)}", advice="Set TMPDIR to a larger disk."
            ) from None
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        self._stack.close()
        for pages in self.databases.values():
            pages.close()

    def new_page(self, event: LogEvent, at: int) -> bytes:
        """One of the pages that a transaction has written. `at`: its place among them."""
        assert event.frames
        name = self.log.segments[self.log.segment_of(event.index)]
        try:
            return event.frames.page(self._source(name), at)
        except OSError as error:
            if error.errno:  # it has none if a file of an archive is damaged
                raise
            damaged = DamagedSegment(f"{name}: {error}", advice="Run dqshell archive --verify.")
            damaged.last = self.log.ends[bisect_right(self.log.segments, name) - 1]
            raise damaged from None

    def new_pages(self, event: LogEvent) -> dict[int, bytes]:
        """The pages that a transaction has written, by number."""
        assert event.frames
        return {number: self.new_page(event, at) for at, number in enumerate(event.frames.numbers)}

    def of(self, database: str) -> Pages:
        """The pages of a database."""
        pages = self.databases.get(database)
        if pages is None:
            pages = self.databases[database] = Pages(self._file if database == self.only else None)
        return pages

    def _begin(self) -> None:
        base = 0
        for snapshot in self._candidates():
            self.is_complete = snapshot.index <= self.index
            self._later = {
                (event.frames.database, number)
                for event in self.log.events
                if event.frames and self.index < event.index <= snapshot.index
                for number in event.frames.numbers
            }
            try:
                with self.log.files.source(snapshot.file) as source:
                    read_snapshot(source, self, 1 if self._later else _TOGETHER)
                base = snapshot.index if self.is_complete else 0
                self.known_from = snapshot.index
                break
            except (Damaged, OSError) as error:
                if isinstance(error, OSError) and error.errno:  # it has none if a file of an archive is damaged
                    raise
                self.log.damage.append(finding(snapshot.file, error))
                self.restart()
                self.is_complete = self.log.first == 1
        last = {}
        for event in self.log.events:
            if event.frames and base < event.index <= self.index and self.only in (None, event.frames.database):
                for at, number in enumerate(event.frames.numbers):
                    last[event.frames.database, number] = event, at
        for (database, number), (event, at) in sorted(last.items(), key=lambda one: one[1][0].index):
            self.of(database).write(number, self.new_page(event, at))

    def _candidates(self) -> Iterator[SnapshotName]:
        """The snapshots that the log continues, best first: the last before the entry, or else the first after it."""
        usable = [one for one in self.log.snapshots if one.index >= self.log.first - 1]
        yield from [one for one in reversed(usable) if one.index <= self.index]
        if self.log.first > 1:
            yield from [one for one in usable if one.index > self.index]

    def _source(self, name: str) -> ByteSource:
        if name not in self._open:
            if len(self._open) == _MOST_SEGMENTS:
                self._stack.close()
                self._open.clear()
            files = self.log.files
            source = files.source_as_needed(name) if isinstance(files, PackedFolder) else files.source(name)
            self._open[name] = self._stack.enter_context(source)
        return self._open[name]

    # Receives the pages of a snapshot (storage.pages.Collector).

    def restart(self) -> None:
        for pages in self.databases.values():
            pages.clear()

    def begin(self, database: str) -> None:
        if self.only in (None, database):
            self.of(database)

    def wants(self, database: str, number: int) -> bool:
        return self.only in (None, database) and (database, number) not in self._later

    def take(self, database: str, number: int, page: bytes) -> None:
        look()
        pages = self.of(database)
        if number > 1 and len(page) > pages.page_size:
            pages.write_run(number, page)
        else:
            pages.write(number, page)


def earlier_places(moment: Moment, database: str) -> dict[int, int]:
    """For pages whose place in a tree is not known at this moment: the inner page above them.

    Before the oldest snapshot, a page is unknown until an entry writes it, and so are the pages below it. But no page
    moves to another table without being written. So the first known version of an inner page tells whose pages were
    below it all the time.

    Also adds the first page to the moment, if no later transaction has changed the schema on it.
    """
    pages = moment.of(database)
    found: dict[int, int] = {}
    placed: set[int] = set()  # pages that an entry has placed below an inner page
    latest: dict[int, tuple[LogEvent, int]] = {}
    for event in moment.log.events:
        if event.frames is None or event.frames.database != database or event.index <= moment.index:
            continue
        if event.index > moment.known_from:
            break
        written = {number: at for at, number in enumerate(event.frames.numbers)}
        for number, at in written.items():
            page = moment.new_page(event, at)
            if not is_inner(page, number):
                continue
            below = children(page, number)
            if number not in latest and not pages.knows(number):
                if number == ROOT and written.keys().isdisjoint(below):
                    pages.write(ROOT, page)  # a change of the schema writes a page below this one
                for child in below:
                    stays = child not in written or (
                        child in latest
                        and _share_rows(moment.new_page(*latest[child]), moment.new_page(event, written[child]), child)
                    )
                    if stays and child not in placed:
                        found.setdefault(child, number)
            placed.update(below)
        latest.update({number: (event, at) for number, at in written.items()})
    return found


def _share_rows(one: bytes, other: bytes, number: int) -> bool:
    """Whether two versions of a page have a row in common, so that it belonged to the same table all the time."""
    try:
        return not {cell.data for cell in cells(one, number)}.isdisjoint([cell.data for cell in cells(other, number)])
    except ValueError:
        return False
