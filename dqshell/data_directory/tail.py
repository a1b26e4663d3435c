"""Follow the end of a running node's log, to see which transactions arrive.

`health --write` and the wait for a node to catch up use this to see whether a test write has reached this machine's
node. Reading a whole directory takes as long as its databases are large. But a node appends only to open segments. So
note where those end, and read on from there:

    with closing(LogTail(path, "shop")) as tail:
        ...  # a client commits
        transactions = tail.read()

A segment is followed by its inode, because the node renames it when it is full, and uses the names again after a
restart. A closed segment that was never followed is not read, because it may be a shortened copy with old entries.
"""

import os
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import BinaryIO, NamedTuple

from .damage import Damaged
from .folders import Folder
from .names import closed_segments, complete_snapshots, open_segments
from .segments import COMMAND, FIRST_BATCH_OFFSET, EntryBatch, goes_on, read_batch_header, read_batches, read_command
from .source import ByteSource


class StoredTransaction(NamedTuple):
    """A transaction in the log: the numbers of the `pages` that it writes, and the `header` if page 1 is among them."""

    pages: set[int]
    header: bytes


@dataclass
class _Followed:
    file: BinaryIO
    offset: int = FIRST_BATCH_OFFSET  # of the next batch


class LogTail:
    """The transactions of one database that a node stores from now on. Close it afterwards. Raises OSError.

    `has_gap` says that the last `read` may have missed transactions. That happens if a new snapshot has appeared, or a
    closed segment that we never saw while it was open.
    """

    def __init__(self, path: str, database: str) -> None:
        self._files = Folder(path)
        self._database = database
        self._followed: dict[int, _Followed] = {}  # by inode
        self._names = set(self._files.names())
        self.has_gap = False
        try:
            self._follow_open_segments()
            for segment in self._followed.values():
                _skip_to_end(segment)
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        while self._followed:
            self._followed.popitem()[1].file.close()

    def read(self) -> list[StoredTransaction]:
        """The transactions that have arrived since the last call."""
        before, self._names = self._names, set(self._files.names())
        self._follow_open_segments()
        transactions = [one for segment in self._followed.values() for one in self._read_on(segment)]
        self.has_gap = bool(set(complete_snapshots(self._names)) - set(complete_snapshots(before)))
        for closed in closed_segments(self._names - before):
            if not self._stop_following(closed.file):
                self.has_gap = True
        return transactions

    def _follow_open_segments(self) -> None:
        for name in open_segments(self._names):
            with suppress(FileNotFoundError):  # the node has just closed it
                file = self._files.open(name)
                inode = os.fstat(file.fileno()).st_ino
                if inode in self._followed:
                    file.close()
                else:
                    self._followed[inode] = _Followed(file)

    def _stop_following(self, name: str) -> bool:
        """Returns False if this closed segment was never followed."""
        try:
            self._followed.pop(os.stat(os.path.join(self._files.path, name)).st_ino).file.close()
        except KeyError, FileNotFoundError:
            return False
        return True

    def _read_on(self, segment: _Followed) -> Iterator[StoredTransaction]:
        source = ByteSource(segment.file)
        with suppress(Damaged):  # the node is still writing this batch
            for batch in read_batches(source, segment.offset):
                segment.offset = batch.end
                yield from self._transactions_in(source, batch)

    def _transactions_in(self, source: ByteSource, batch: EntryBatch) -> Iterator[StoredTransaction]:
        for entry in batch.entries(0):
            frames = read_command(source, entry) if entry.type == COMMAND else None
            if frames and frames.database == self._database:
                yield StoredTransaction(set(frames.numbers), frames.header(source))


def _skip_to_end(segment: _Followed) -> None:
    """Reads only the headers of batches, because one transaction can be as large as the database."""
    source = ByteSource(segment.file)
    with suppress(Damaged):
        while goes_on(source, segment.offset):
            segment.offset = read_batch_header(source, segment.offset).end
