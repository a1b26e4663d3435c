"""Rebuild databases as of one entry, from a snapshot and the log.

Both hold whole pages. So the state after an entry is the last snapshot before it, overwritten with the newest version
of each page that the entries in between have written. For entry 1030, take the snapshot at 1024. If entries 1026 and
1029 both wrote page 5, only the version of 1029 is read. Such a state is a `Moment`. It serves `--at`, which opens an
earlier state, and it gives `history` the old values of rows.

A node keeps some entries from before its oldest snapshot. At these, a database can be rebuilt only in part: a page is
known once an entry has written it. A page that no entry between the moment and the snapshot writes is taken from the
snapshot.

An `event` is an entry of the log. If it is a transaction, its `frames` have the database and the `numbers` of the pages
that it has written. A `position` is an index into these numbers.
"""

import os
from bisect import bisect_right
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack
from typing import BinaryIO

from ...data_directory.damage import Damaged, finding
from ...data_directory.names import SnapshotName
from ...data_directory.pages import Collector, read_snapshot
from ...data_directory.source import ByteSource
from ...errors import Error
from ...shell_command import shell_command
from ...system.atomic_file import cannot, scratch_file, scratch_space
from ...system.interrupts import raise_if_interrupted
from ..places.packed import PackedFolder
from ..sqlite_files.page_file import PageFile
from .btree import Read, cells, children, is_inner
from .page_schema import SCHEMA_ROOT_PAGE
from .timed_log import Log, LogEvent

_MAX_OPEN_SEGMENTS = 8  # that are open at the same time; to unpack one takes 4 MB
_MAX_DIRTY_PAGES = 1024  # pages that are newer in memory than in the file
_PAGES_AT_ONCE = 64  # that are read from a snapshot or a segment

type _Fetch = Callable[[LogEvent, int], bytes]  # returns the page at a position among those of a transaction


class DamagedSegment(Error):
    """A segment of an archive turned out to be damaged when it was unpacked."""

    last = 0  # the last entry of the segment


class DatabasePages(PageFile):
    """The pages of one database, in `file` or a temporary one. Numbers begin at 1.

    Some may be unknown, if the log begins after they were written. The others are in one of three places: in the file
    (`_known`), in memory (`_kept`), or still in the log, from which they are fetched on first use (`_deferred`).
    """

    def __init__(self, file: BinaryIO | None = None) -> None:
        with scratch_space():
            super().__init__(file or scratch_file())
        self.page_size = 4096
        self._owns_file = file is None
        self._known = bytearray(1024)  # 1 for each known page, by number; with room for more
        self._deferred: dict[int, tuple[_Fetch, LogEvent, int]] = {}
        self._kept: dict[int, bytes] = {}

    def close(self) -> None:
        if self._owns_file:
            self.file.close()

    @property
    def last(self) -> int:
        """The greatest number of a page that may be known."""
        return max(len(self._known) - 1, max(self._deferred, default=0), max(self._kept, default=0))

    def clear(self) -> None:
        super().clear()
        self._known.clear()
        self._kept.clear()

    def knows(self, number: int) -> bool:
        return number in self._kept or (number < len(self._known) and self._known[number] == 1)

    def read(self, number: int) -> bytes | None:
        """Return a page, or None if its content is unknown."""
        if number in self._deferred:
            fetch, event, position = self._deferred[number]
            self.write(number, fetch(event, position))
        if number in self._kept:
            return self._kept[number]
        if not self.knows(number):
            return None
        self.flush()
        return os.pread(self.file.fileno(), self.page_size, (number - 1) * self.page_size)

    def after(self, written: Mapping[int, bytes]) -> Read:
        """Return a function that reads the pages as they would be after a transaction has written these."""
        return lambda number: written.get(number) or self.read(number)

    def write(self, number: int, page: bytes) -> None:
        self.page_size = len(page)
        self._learn(number, 1)
        self._deferred.pop(number, None)
        self._kept.pop(number, None)
        super().write(number, page)

    def keep(self, written: Mapping[int, bytes]) -> None:
        """Store the pages of a transaction in memory. They go to the file late, because many are soon overwritten."""
        for number, page in written.items():
            self.page_size = len(page)
            self._deferred.pop(number, None)
            self._kept[number] = page
        if len(self._kept) > _MAX_DIRTY_PAGES:
            for number, page in sorted(self._kept.items()):
                self.write(number, page)

    def defer(self, event: LogEvent, fetch: _Fetch) -> None:
        """Note the pages of a transaction, and `fetch` one only if it is read."""
        assert event.frames
        for position, number in enumerate(event.frames.numbers):
            self._deferred[number] = fetch, event, position
            self._kept.pop(number, None)

    def write_run(self, number: int, pages: bytes) -> None:
        """Write consecutive pages, from `number` on. Page 1 must go through `write`, which learns the page size."""
        self._learn(number, len(pages) // self.page_size)
        self.flush()
        self.put(pages, (number - 1) * self.page_size)

    def _learn(self, number: int, count: int) -> None:
        """Mark `count` pages as known, from this number on."""
        end = number + count
        if end > len(self._known):
            self._known.extend(bytes(end + 1024 - len(self._known)))
        self._known[number:end] = b"\1" * count


class Moment(Collector):
    """All databases as of the entry `index`, by name, in temporary files.

    With `only`, just that database is rebuilt, in `file` if one is given. All pages are known from the oldest snapshot
    on, or if the log begins with the first entry of all. Raises Error.
    """

    def __init__(self, log: Log, index: int, only: str | None = None, file: BinaryIO | None = None) -> None:
        self.log = log
        self.index = index
        self.only = only
        self.is_complete = log.first == 1  # whether all pages are known
        self.known_from = log.last  # the index of the snapshot that was read; `log.last` if none was
        self.databases: dict[str, DatabasePages] = {}
        self._file = file
        self._open_segments: dict[str, ByteSource] = {}  # by name
        self._stack = ExitStack()  # closes them
        self._written_later: set[tuple[str, int]] = set()  # pages that are newer in the snapshot than at `index`
        try:
            self._replay(after=self._load_snapshot())
        except OSError as error:
            self.close()
            raise cannot("read", log.place.shown, error, sudo=True) from None
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        self._stack.close()
        for pages in self.databases.values():
            pages.close()

    def new_page(self, event: LogEvent, position: int) -> bytes:
        """Read the page at this position among those that a transaction has written."""
        return self._read(event, position, 1)

    def _read(self, event: LogEvent, position: int, count: int) -> bytes:
        """Read `count` of the pages that a transaction has written, from this position on."""
        assert event.frames
        name = self.log.segments[self.log.segment_of(event.index)]
        size = event.frames.page_size
        try:
            return self._source(name).read(event.frames.at + position * size, count * size)
        except OSError as error:
            if error.errno:  # an OSError without errno means that a file of an archive is damaged
                raise cannot("read", self.log.place.shown, error, sudo=True) from None
            verify = shell_command("dqshell", "archive", "--verify", "--", self.log.place.shown)
            damaged = DamagedSegment(f"{name}: {error}", advice=f"To find all damaged files, run:\n  {verify}")
            damaged.last = self.log.ends[bisect_right(self.log.segments, name) - 1]
            raise damaged from None

    def new_pages(self, event: LogEvent) -> dict[int, bytes]:
        """The pages that a transaction has written, by number."""
        assert event.frames
        numbers, size = event.frames.numbers, event.frames.page_size
        if len(numbers) > _PAGES_AT_ONCE:  # to read them together would take twice the memory
            return {number: self.new_page(event, position) for position, number in enumerate(numbers)}
        pages = self._read(event, 0, len(numbers))
        return {number: pages[position * size : (position + 1) * size] for position, number in enumerate(numbers)}

    def of(self, database: str) -> DatabasePages:
        """Return the pages of a database. One that does not exist yet has none."""
        pages = self.databases.get(database)
        if pages is None:
            file = self._file if database == self.only else None
            pages = self.databases[database] = DatabasePages(file)
        return pages

    def _load_snapshot(self) -> int:
        """Read the best snapshot that is not damaged. Returns the last entry that need not be replayed, or 0.

        If that snapshot is later than `index`, only those of its pages are taken that no entry in between has written.
        The moment is then incomplete, and the log is replayed from its beginning.
        """
        for snapshot in self._usable_snapshots():
            self.is_complete = snapshot.index <= self.index
            self._written_later = {
                (event.frames.database, number)
                for event in self.log.events
                if event.frames and self.index < event.index <= snapshot.index
                for number in event.frames.numbers
            }
            # To leave single pages out, they must be offered one by one.
            pages_at_once = 1 if self._written_later else _PAGES_AT_ONCE
            try:
                with self.log.files.source(snapshot.file) as source:
                    read_snapshot(source, self, pages_at_once)
            except (Damaged, OSError) as error:
                if isinstance(error, OSError) and error.errno:  # without errno, an archive's file is damaged
                    raise
                self.log.damage.append(finding(snapshot.file, error))
                self.restart()
                self.is_complete = self.log.first == 1
            else:
                self.known_from = snapshot.index
                return snapshot.index if self.is_complete else 0
        return 0

    def _replay(self, after: int) -> None:
        """Write the newest version of each page that was written after the entry `after`, up to `index`."""
        newest = {}
        for event in self.log.events:
            if event.frames and after < event.index <= self.index and self.only in (None, event.frames.database):
                for position, number in enumerate(event.frames.numbers):
                    newest[event.frames.database, number] = event, position
        # In the order of the log, each segment has to be opened only once.
        for (database, number), (event, position) in sorted(newest.items(), key=lambda item: item[1][0].index):
            self.of(database).write(number, self.new_page(event, position))

    def _usable_snapshots(self) -> Iterator[SnapshotName]:
        """Yield the snapshots that the log continues without a gap, the nearest first: up to `index`, then after it."""
        usable = [snapshot for snapshot in self.log.snapshots if snapshot.index >= self.log.first - 1]
        yield from [snapshot for snapshot in reversed(usable) if snapshot.index <= self.index]
        if self.log.first > 1:  # a log that begins with entry 1 has all pages, and needs no later snapshot
            yield from [snapshot for snapshot in usable if snapshot.index > self.index]

    def _source(self, name: str) -> ByteSource:
        """Open a segment, or return it if it is open already."""
        if name not in self._open_segments:
            if len(self._open_segments) == _MAX_OPEN_SEGMENTS:
                self._stack.close()
                self._open_segments.clear()
            files = self.log.files
            if isinstance(files, PackedFolder):
                source = files.source_as_needed(name)
            else:
                source = files.source(name)
            self._open_segments[name] = self._stack.enter_context(source)
        return self._open_segments[name]

    # Receives the pages of a snapshot (see Collector in data_directory/pages.py).

    def restart(self) -> None:
        for pages in self.databases.values():
            pages.clear()

    def begin(self, database: str) -> None:
        if self.only in (None, database):
            self.of(database)

    def wants(self, database: str, number: int) -> bool:
        return self.only in (None, database) and (database, number) not in self._written_later

    def take(self, database: str, number: int, page: bytes) -> None:
        raise_if_interrupted()
        pages = self.of(database)
        if number > 1 and len(page) > pages.page_size:  # several consecutive pages have come as one
            pages.write_run(number, page)
        else:
            pages.write(number, page)


def earlier_parents(moment: Moment, database: str) -> dict[int, int]:
    """Find the parent page of those pages whose place in a tree is not known at this moment.

    Before the oldest snapshot, a page is unknown until an entry writes it. If it is an inner page of a b-tree, its
    children are unknown, too. But no page moves to another table without being written. So we look ahead in the log for
    the first entry that writes each unknown inner page, and read the children from that version.

    A child counts as having been below that page all the time if the entry does not write the child, or if the child
    keeps some of its rows. The exception is a child that an earlier entry has `placed` below an inner page, because it
    may have moved since.

    Page 1, the root of the schema, may be such an unknown inner page. If the entry writes none of its children, the
    schema has not changed. That version of page 1 is then added to the moment.
    """
    pages = moment.of(database)
    parents: dict[int, int] = {}
    placed: set[int] = set()  # pages that an entry has placed below an inner page
    latest: dict[int, tuple[LogEvent, int]] = {}  # where the log has the newest version of each page
    for event in moment.log.events:
        if event.frames is None or event.frames.database != database or event.index <= moment.index:
            continue
        if event.index > moment.known_from:  # from the snapshot on, all pages are known
            break
        written = {number: position for position, number in enumerate(event.frames.numbers)}
        for number, position in written.items():
            page = moment.new_page(event, position)
            if not is_inner(page, number):
                continue
            below = children(page, number)
            if number not in latest and not pages.knows(number):
                if number == SCHEMA_ROOT_PAGE and written.keys().isdisjoint(below):
                    pages.write(SCHEMA_ROOT_PAGE, page)  # a change of the schema writes a page below this one
                for child in below:
                    # A child that is written together with its parent may have come from another table.
                    stays = child not in written or (
                        child in latest
                        and _share_rows(moment.new_page(*latest[child]), moment.new_page(event, written[child]), child)
                    )
                    if stays and child not in placed:
                        parents.setdefault(child, number)
            placed.update(below)
        latest.update({number: (event, position) for number, position in written.items()})
    return parents


def _share_rows(earlier: bytes, later: bytes, number: int) -> bool:
    """Whether two versions of a page have a row in common, so that it belonged to the same table all the time."""
    try:
        earlier_rows = {cell.data for cell in cells(earlier, number)}
        return not earlier_rows.isdisjoint([cell.data for cell in cells(later, number)])
    except ValueError:
        return False
