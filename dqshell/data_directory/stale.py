"""Find open segments that are left from an older copy of the directory, for code that reads only the log.

If somebody copies an old backup of a data directory over a newer one, an old open-1 may lie beside newer closed
segments. Its name does not say which entries it has, so a reader takes them for the newest ones. They give themselves
away by going back in time: an entry of term 3 follows one of term 5, or a database shrinks without a VACUUM.

`read_directory` decides which segments are stale, but it reads everything, including the snapshots. `history` needs
only the log. So it shows each entry to a StaleWatch, which calls `read_directory` only after such a sign.
"""

from collections.abc import Sequence
from contextlib import suppress

from .damage import Damaged, FileFinding
from .directory import read_directory
from .folders import Folder
from .header import is_older
from .names import SnapshotName
from .pages import Collector, read_snapshot
from .segments import Entry, Frames
from .source import ByteSource


class StaleWatch:
    """Watches the entries of a log, in order, for signs that an open segment is from an older copy.

    The signs are a term that goes down, and a database that goes back in time. `snapshots` are the complete ones, the
    newest last.
    """

    def __init__(self, files: Folder, snapshots: Sequence[SnapshotName]) -> None:
        self._files = files
        self._snapshot = snapshots[-1] if snapshots else None
        self._term = self._snapshot.term if self._snapshot else 0  # the greatest one so far
        self._headers: dict[str, bytes] = {}  # the last one of each database
        self._is_suspect = False

    def see(self, file: str, source: ByteSource, entry: Entry, frames: Frames | None) -> None:
        """Note an entry of this file, and the pages that it writes. Raises Damaged."""
        is_covered = self._snapshot is not None and entry.index <= self._snapshot.index
        is_watched = file.startswith("open-") and not is_covered
        self._is_suspect |= is_watched and entry.term < self._term
        self._term = max(self._term, entry.term)
        if frames and 1 in frames.numbers:
            header = frames.header(source)
            if is_watched:
                before = self._headers.get(frames.database) or self._first_page_in_snapshot(frames.database)
                self._is_suspect |= is_older(header, before)
            self._headers[frames.database] = header

    def stale(self) -> list[FileFinding]:
        """The open segments that are no part of the log. Raises OSError."""
        if not self._is_suspect:
            return []
        return [finding for finding in read_directory(self._files).damage if finding.kind == "misplaced"]

    def _first_page_in_snapshot(self, database: str) -> bytes:
        """The first page of a database in the snapshot; empty if it is not there."""
        collector = _FirstPage(database)
        if self._snapshot:
            with suppress(_Found, Damaged, OSError), self._files.source(self._snapshot.file) as source:
                read_snapshot(source, collector)
        return collector.page


class _Found(Exception):
    """The rest of the snapshot is not needed."""


class _FirstPage(Collector):
    """Keeps the first page of a database's main file. A WAL, which older servers add, is not read."""

    def __init__(self, database: str) -> None:
        self.database = database
        self.page = b""

    def wants(self, database: str, number: int) -> bool:
        return (database, number) == (self.database, 1)

    def take(self, _database: str, _number: int, page: bytes) -> None:
        self.page = page
        raise _Found
