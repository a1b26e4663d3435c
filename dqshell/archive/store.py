"""Write, merge and remove the files of an archive. A file gets its name when it is complete and synced."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import chain
from time import time as now
from zlib import crc32

from ..datadir.file_times import SLACK
from ..datadir.packed import LAST, SUFFIX, PackedFolder, is_packed
from ..datadir.packed_file import Mark, pack
from ..errors import Error
from ..past.outline import Outline
from ..storage.metadata import RaftMetadata, encode_metadata
from ..storage.names import META, ClosedSegment, SnapshotName, closed_segments, snapshot_names
from ..storage.segments import COMMAND, FIRST_BATCH, Entry, encode_head, read_batches, read_command
from ..storage.source import ByteSource, checksum
from ..system.atomic_file import Draft, explained, lock

_MERGED = 64  # small segments that become one
_LARGE = 1 << 20  # bytes, uncompressed; a segment of this size stays as it is
_OF_A_DISK = "lost+found"
_TERM = RaftMetadata(1, 0, 0)
_LEFT_FOR_READERS = 3600.0  # seconds until a merged segment is removed, because somebody may be reading it

MOVE_IT = "Move that file out of the archive. The next run copies it again, if the node still has its entries."


class Store:
    """The folder of an archive. Only one process at a time has it open. `last`: up to where the archive goes; None if
    it is empty. Raises Error."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.files = PackedFolder(path)
        with explained("write", path):
            with suppress(FileExistsError):
                os.mkdir(path, 0o700)  # not its parents: they may be a disk that is not mounted
            self._lock = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
        try:
            with explained("read", path):
                self._claim()
                self.last = self._last()
        except BaseException:
            os.close(self._lock)
            raise

    def __enter__(self) -> Store:
        return self

    def __exit__(self, *_: object) -> None:
        os.close(self._lock)

    def _claim(self) -> None:
        try:
            lock(self._lock)
        except BlockingIOError:
            raise Error(f"{self.path} is in use: another dqshell writes to it") from None
        except OSError:
            pass  # a network share without locks
        names = set(os.listdir(self.path))
        left = {name for name in names if name.endswith(f"{SUFFIX}.partial") or name == f"{_TERM.file}.partial"}
        if not is_packed(self.path) and (others := names - left - {_TERM.file, _OF_A_DISK}):
            raise Error(
                f"{self.path} contains other files, such as {min(others)!r}",
                advice="Name a new folder for the archive.",
            )
        for name in names:
            stem = name.removesuffix(SUFFIX).removesuffix(META)
            if snapshot_names([stem]) and not {stem + SUFFIX, stem + META + SUFFIX} <= names:
                left.add(name)
        for name in left:  # by a killed process
            os.unlink(os.path.join(self.path, name))

    def _last(self) -> Mark | None:
        ends = [(one.last, one.file) for one in self.files.segments()[-1:]]
        ends += [(one.index, one.file) for one in self.files.snapshots()[-1:]]
        try:  # the name tells the entry, also if a file of format 1 has a wrong one
            marks = [replace(mark, entry=last) for last, name in ends for mark in self.files.marks(name)[-1:]]
        except OSError as error:
            if error.errno:
                raise
            raise Error(f"cannot read {self.path}: {error}", advice=MOVE_IT) from None
        return max(marks, key=lambda one: one.entry, default=None)

    def write(self, name: str, size: int, pieces: Iterable[bytes], marks: Sequence[Mark], outline: bytes = b"") -> None:
        """Compress `pieces`, which have `size` bytes, to a file. Raises Error."""
        path = self._path_of(name)
        with suppress(FileNotFoundError):
            os.unlink(path)  # a merged segment
        with Draft(path) as draft:
            with explained("write", path):
                pack(draft.file, size, pieces, marks, outline)
            draft.publish()

    def write_entries(
        self, source: ByteSource, entries: Sequence[Entry], time: float, marks: Sequence[Mark] = ()
    ) -> None:
        """Add entries of a segment: after the last one, or into a gap. `marks`: earlier ones for the same file. Raises
        Error."""
        before = self.last if self.last and self.last.entry + 1 == entries[0].index else None
        since, total = (before.since, before.sum) if before else (entries[0].index, 0)
        for entry in reversed(entries):
            if entry.type == COMMAND and (frames := read_command(source, entry)) and frames.numbers:
                since, total = entry.index, 0
                break
        crc = 0
        for entry in entries:
            for piece in source.pieces(entry.at, entry.at + entry.size):
                crc = checksum(piece, crc)
                if entry.index >= since:
                    total = crc32(piece, total)
        last = entries[-1]
        mark = Mark(last.index, min(time, now()), last.term, since, total)
        head = encode_head([(one.term, one.type, one.size) for one in entries], crc)
        size, outline = len(head), Outline()
        for entry in entries:
            outline.add(source, entry, size)
            size += entry.size
        name = f"{entries[0].index:016}-{last.index:016}"
        data = (piece for one in entries for piece in source.pieces(one.at, one.at + one.size))
        self.write(name, size, chain([head], data), [*marks, mark], outline.encode())
        if self.last is None or self.last.entry <= mark.entry:
            self.last = mark

    def write_term(self, term: int, time: float) -> None:
        """Write the small file with the term, which began at this time. Raises Error."""
        path = os.path.join(self.path, _TERM.file)
        content = encode_metadata(replace(_TERM, term=term))
        with suppress(OSError), open(path, "rb") as file:
            if file.read() == content:
                return
        with Draft(path, replace=os.path.exists(path)) as draft:
            draft.file.write(content)
            draft.file.flush()
            os.utime(draft.partial, (time, time))
            draft.publish()

    def size_of(self, name: str) -> int:
        return os.stat(self._path_of(name)).st_size

    def tidy(self) -> None:
        """Merge small segments, and remove those that were merged a while ago."""
        small: list[ClosedSegment] = []
        size = 0
        segments = self.files.segments()
        for segment in reversed(segments):
            length = self.files.size(segment.file)
            if length >= _LARGE or (small and segment.last + 1 != small[-1].first):
                break
            small.append(segment)
            size += length
        small.reverse()
        if len(small) >= _MERGED or (len(small) > 1 and size >= _LARGE):
            marks = [mark for one in small for mark in self.files.marks(one.file)]
            size -= FIRST_BATCH * (len(small) - 1)
            self.write(
                f"{small[0].first:016}-{small[-1].last:016}", size, self._joined(small), marks, self._outline(small)
            )
        for one in set(self._all_segments()).difference(segments):
            if now() - os.stat(self._path_of(one.file)).st_mtime > _LEFT_FOR_READERS:
                os.unlink(self._path_of(one.file))

    def _all_segments(self) -> list[ClosedSegment]:
        """Also those that were merged into others."""
        return closed_segments([name.removesuffix(SUFFIX) for name in os.listdir(self.path)])

    def _joined(self, segments: Iterable[ClosedSegment]) -> Iterator[bytes]:
        """The batches of all these segments as one."""
        at = 0
        for segment in segments:
            with self.files.source(segment.file) as source:
                yield from source.pieces(at, source.size)
            at = FIRST_BATCH

    def _outline(self, segments: Iterable[ClosedSegment]) -> bytes:
        """The outline of these segments when they are joined."""
        outline, shift = Outline(), 0
        for segment in segments:
            with self.files.source(segment.file) as source:
                for batch in read_batches(source):
                    for entry in batch.entries(0):
                        outline.add(source, entry, entry.at + shift)
                shift += source.size - FIRST_BATCH
        return outline.encode()

    def remove_before(self, time: float) -> bool:
        """Remove what is not needed to know the databases from this time on. Returns whether there was any."""
        base = self._base_for(time)
        names = [one.file for one in self._all_segments() if one.last < base]  # the snapshot's own entry is kept
        names += [name for one in self.files.snapshots() if one.index < base for name in (one.file, one.file + META)]
        for name in names:
            os.unlink(self._path_of(name))
        return bool(names)

    def _base_for(self, time: float) -> int:
        """The entry of the last snapshot that is older than this time, or 0.

        One wrong time must not remove what is young. So the segments before the snapshot must be as old.
        """
        young = LAST
        for segment in self.files.segments():
            marks = [one for one in self.files.marks(segment.file) if time + SLACK < one.time <= now() + SLACK]
            if marks:
                young = marks[0].entry
                break
        older = [one for one in self.files.snapshots() if one.index < young]
        return max([one.index for one in older if self.files.modified(one.file) <= time], default=0)

    def remove_after(self, last: int) -> None:
        """Remove all entries after this one, which were never committed. Raises Error."""
        later = [one for one in self._all_segments() if one.last > last]
        for segment in self.files.segments():
            if segment.first <= last < segment.last:
                self._shorten(segment, last)
        for snapshot in self.files.snapshots():
            if snapshot.index > last:
                self._remove_snapshot(snapshot)
        for segment in reversed(later):  # the last one first, so that the log never has a gap
            os.unlink(self._path_of(segment.file))
        self.last = self._last()

    def _shorten(self, segment: ClosedSegment, last: int) -> None:
        """Write the first entries of a segment as another one."""
        marks = self.files.marks(segment.file)
        time = next(mark.time for mark in marks if mark.entry >= last)
        with self.files.source(segment.file) as source:
            entries: list[Entry] = []
            for batch in read_batches(source):
                entries += batch.entries(segment.first + len(entries))
            self.last = None
            kept = entries[: last - segment.first + 1]
            self.write_entries(source, kept, time, [mark for mark in marks if mark.entry < last])

    def _path_of(self, name: str) -> str:
        return os.path.join(self.path, name + SUFFIX)

    def _remove_snapshot(self, snapshot: SnapshotName) -> None:
        os.unlink(self._path_of(snapshot.file))
        os.unlink(self._path_of(snapshot.file + META))


def note_run(path: str) -> None:
    """Give an archive's folder the time of a run that has succeeded."""
    with suppress(OSError):  # a share may not allow it
        os.utime(path)
