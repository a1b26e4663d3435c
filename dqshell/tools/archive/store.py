"""Write, merge and remove the files of an archive. A file gets its name when it is complete and synced.

An archive is a folder with compressed copies of a node's segments and snapshots. copying.py decides what goes into it.
Each run adds the new entries as a segment, so frequent runs make many small files, which `tidy` merges:

    0000000000000501-0000000000000520.packed
    0000000000000521-0000000000000533.packed    ->    0000000000000501-0000000000000533.packed

The header of a file has *marks* (`TimeMark`). Each says up to which entry the log went at which time, and has a
checksum by which the next run recognises the same log. It also has an *outline*, which lists the entries of a segment
without their pages (node_data/replay/segment_outline.py).
"""

import os
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import chain
from time import time as now
from zlib import crc32

from ...data_directory.metadata import RaftMetadata, encode_metadata
from ...data_directory.names import META, ClosedSegment, closed_name, closed_segments, snapshot_names
from ...data_directory.segments import COMMAND, FIRST_BATCH_OFFSET, Entry, encode_head, read_batches, read_command
from ...data_directory.source import ByteSource, checksum
from ...errors import Error
from ...node_data.places.file_times import SLACK_SECONDS
from ...node_data.places.packed import END_INDEX, MEMBER, SUFFIX, PackedFolder, is_packed
from ...node_data.places.packed_file import TimeMark, pack
from ...node_data.replay.segment_outline import SegmentOutline
from ...system.atomic_file import AtomicFile, explained, try_to_lock
from ...system.progress import ByteProgress

_SEGMENTS_PER_MERGE = 64
_LARGE_SEGMENT_BYTES = 1 << 20  # bytes, uncompressed; a segment of this size stays as it is
_LOST_AND_FOUND = "lost+found"  # a new file system has it, and still counts as empty
_TERM = RaftMetadata(1, 0, 0)  # the archive's only metadata file, in which only the term changes
_KEEP_MERGED_SECONDS = 3600.0  # seconds until a merged segment is removed, because somebody may be reading it

MOVE_IT = (
    "Move the damaged file out of the archive, and archive the node again. If the node still has the entries of that "
    "file, dqshell copies them again."
)


class ArchiveStore:
    """The folder of an archive, opened for writing. Only one process at a time can have it open. Raises Error."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.files = PackedFolder(path)
        with explained("write", path):
            with suppress(FileExistsError):
                os.mkdir(path, 0o700)  # not its parents: they may be a disk that is not mounted
            self._lock = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
        try:
            with explained("read", path):
                self.last_run = os.stat(path).st_mtime  # when `dqshell archive` last succeeded (see `note_run`)
                self._claim()
                self.last = self._last_mark()  # up to where the archive goes; None if it is empty
        except BaseException:
            os.close(self._lock)
            raise

    def __enter__(self) -> ArchiveStore:
        return self

    def __exit__(self, *_: object) -> None:
        os.close(self._lock)

    def _claim(self) -> None:
        """Lock the folder, make sure that it is an archive or empty, and remove unfinished files. Raises Error."""
        if not try_to_lock(self._lock):  # on a network share without locks, this goes on
            raise Error(f"{self.path} is in use: another dqshell process is writing to this archive")
        names = set(os.listdir(self.path))
        leftovers = {name for name in names if name.endswith(f"{SUFFIX}.partial")}
        leftovers |= names & {f"{_TERM.file}.partial", f"{MEMBER}.partial"}  # the second may have private keys
        if not is_packed(self.path) and (others := names - leftovers - {_TERM.file, MEMBER, _LOST_AND_FOUND}):
            raise Error(
                f"{self.path} is not an archive, and contains other files, such as {min(others)!r}",
                advice="Name a new folder for the archive.",
            )
        # A snapshot consists of two files, and one of them alone is of no use.
        for name in names:
            stem = name.removesuffix(SUFFIX).removesuffix(META)
            if snapshot_names([stem]) and not {stem + SUFFIX, stem + META + SUFFIX} <= names:
                leftovers.add(name)
        for name in leftovers:  # a killed process has left them
            os.unlink(os.path.join(self.path, name))

    def _last_mark(self) -> TimeMark | None:
        """Return the mark of the archive's last entry, which a segment or a snapshot has; None if it is empty."""
        ends = [(segment.last, segment.file) for segment in self.files.segments()[-1:]]
        ends += [(snapshot.index, snapshot.file) for snapshot in self.files.snapshots()[-1:]]
        try:
            # Take the entry from the file's name. In a file of the older format 1, the mark may have a wrong entry.
            marks = [replace(mark, entry=last) for last, name in ends for mark in self.files.marks(name)[-1:]]
        except OSError as error:
            if error.errno:  # an error of the system; those for damage have no number
                raise
            raise Error(f"cannot read {self.path}: {error}", advice=MOVE_IT) from None
        return max(marks, key=lambda mark: mark.entry, default=None)

    def write(
        self, name: str, size: int, pieces: Iterable[bytes], marks: Sequence[TimeMark], outline: bytes = b""
    ) -> None:
        """Compress `pieces`, which have `size` bytes, to a file. Raises Error."""
        path = self._path_of(name)
        with explained("write", path):
            with suppress(FileNotFoundError):
                os.unlink(path)  # a segment that was merged into another may still have this name
            with AtomicFile(path) as atomic:
                pack(atomic.file, size, pieces, marks, outline)
                atomic.publish()

    def write_entries(
        self,
        source: ByteSource,
        entries: Sequence[Entry],
        time: float,
        marks: Sequence[TimeMark] = (),
        progress: ByteProgress | None = None,
    ) -> None:
        """Write entries from one of the node's segments as a new file: after the last one, or into a gap.

        The file gets a mark for its last entry, with this `time`. `marks` are put before that one. Raises Error, and
        Damaged if an entry cannot be parsed.

        Two checksums are computed. `crc` covers all entries, and goes into the header of their batch in the segment.
        `total` covers the entries from `since` on, and goes into the mark.
        """
        # The mark's checksum begins with the last entry that has changed a database. If there is no such entry among
        # `entries`, and they directly follow the archive's last mark, the checksum of that mark is continued.
        since, total = entries[0].index, 0
        if self.last and self.last.entry + 1 == entries[0].index:
            since, total = self.last.since, self.last.sum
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
        mark = TimeMark(last.index, min(time, now()), last.term, since, total)
        head = encode_head([(entry.term, entry.type, entry.size) for entry in entries], crc)
        size, outline = len(head), SegmentOutline()
        for entry in entries:
            outline.add(source, entry, size)
            size += entry.size
        name = closed_name(entries[0].index, last.index)
        data: Iterable[bytes] = (piece for entry in entries for piece in source.pieces(entry.at, entry.at + entry.size))
        if progress is not None:
            data = progress.passing(data)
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
        with explained("write", path), AtomicFile(path, replace=os.path.exists(path)) as atomic:
            atomic.file.write(content)
            atomic.file.flush()
            os.utime(atomic.partial, (time, time))
            atomic.publish()

    def size_of(self, name: str) -> int:
        return os.stat(self._path_of(name)).st_size

    def tidy(self) -> None:
        """Merge small segments, and remove those that were merged a while ago.

        Only the small segments at the end of the log are merged, and only once they are many, or large together. The
        parts stay on the disk for a while, but `files.segments()` no longer lists them.
        """
        small: list[ClosedSegment] = []
        size = 0
        segments = self.files.segments()
        for segment in reversed(segments):
            length = self.files.size(segment.file)
            is_before_gap = small and segment.last + 1 != small[-1].first
            if length >= _LARGE_SEGMENT_BYTES or is_before_gap:
                break
            small.append(segment)
            size += length
        small.reverse()
        if len(small) >= _SEGMENTS_PER_MERGE or (len(small) > 1 and size >= _LARGE_SEGMENT_BYTES):
            marks = [mark for segment in small for mark in self.files.marks(segment.file)]
            size -= FIRST_BATCH_OFFSET * (len(small) - 1)  # only the first keeps the bytes before its first batch
            name = closed_name(small[0].first, small[-1].last)
            self.write(name, size, self._join_segments(small), marks, self._join_outlines(small))
        for merged in set(self._all_segments()).difference(segments):
            if now() - os.stat(self._path_of(merged.file)).st_mtime > _KEEP_MERGED_SECONDS:
                os.unlink(self._path_of(merged.file))

    def _all_segments(self) -> list[ClosedSegment]:
        """Return all segments in the folder, including those that were merged into others."""
        return closed_segments([name.removesuffix(SUFFIX) for name in os.listdir(self.path)])

    def _join_segments(self, segments: Iterable[ClosedSegment]) -> Iterator[bytes]:
        """Yield the content of one segment that has the batches of all these."""
        offset = 0
        for segment in segments:
            with self.files.source(segment.file) as source:
                yield from source.pieces(offset, source.size)
            offset = FIRST_BATCH_OFFSET

    def _join_outlines(self, segments: Iterable[ClosedSegment]) -> bytes:
        """Return the outline of the segment that `_join_segments` makes of these."""
        outline, shift = SegmentOutline(), 0
        for segment in segments:
            with self.files.source(segment.file) as source:
                for batch in read_batches(source):
                    for entry in batch.entries(0):
                        outline.add(source, entry, entry.at + shift)
                shift += source.size - FIRST_BATCH_OFFSET
        return outline.encode()

    def remove_before(self, time: float) -> bool:
        """Remove what is not needed to know the databases from this time on. Returns whether there was any."""
        base = self._base_for(time)
        # The segment with the snapshot's own entry is kept.
        names = [segment.file for segment in self._all_segments() if segment.last < base]
        for snapshot in self.files.snapshots():
            if snapshot.index < base:
                names += [snapshot.file, snapshot.file + META]
        for name in names:
            os.unlink(self._path_of(name))
        return bool(names)

    def _base_for(self, time: float) -> int:
        """The entry of the last snapshot that is older than this time, or 0.

        One wrong timestamp must not remove recent history. So the snapshot must also come before `first_young`, the
        entry of the first mark that is newer than `time`. Marks in the future are ignored, and SLACK_SECONDS allows for
        clocks that differ.
        """
        first_young = END_INDEX
        for segment in self.files.segments():
            marks = self.files.marks(segment.file)
            young = [mark for mark in marks if time + SLACK_SECONDS < mark.time <= now() + SLACK_SECONDS]
            if young:
                first_young = young[0].entry
                break
        older = [snapshot for snapshot in self.files.snapshots() if snapshot.index < first_young]
        return max([snapshot.index for snapshot in older if self.files.modified(snapshot.file) <= time], default=0)

    def remove_after(self, last: int) -> None:
        """Remove all entries after this one, which were never committed, so no snapshot has them. Raises Error."""
        later = [segment for segment in self._all_segments() if segment.last > last]
        for segment in self.files.segments():
            if segment.first <= last < segment.last:
                self._shorten(segment, last)
        for segment in reversed(later):  # the last one first, so that the log never has a gap
            os.unlink(self._path_of(segment.file))
        self.last = self._last_mark()

    def _shorten(self, segment: ClosedSegment, last: int) -> None:
        """Write the entries of a segment up to `last` as a new segment."""
        marks = self.files.marks(segment.file)
        time = next(mark.time for mark in marks if mark.entry >= last)
        with self.files.source(segment.file) as source:
            entries: list[Entry] = []
            for batch in read_batches(source):
                entries += batch.entries(segment.first + len(entries))
            self.last = None  # it is about to be removed, so `write_entries` must not build on it
            kept = entries[: last - segment.first + 1]
            self.write_entries(source, kept, time, [mark for mark in marks if mark.entry < last])

    def _path_of(self, name: str) -> str:
        return os.path.join(self.path, name + SUFFIX)


def note_run(path: str, time: float | None = None) -> None:
    """Give an archive's folder the time of the last run that has succeeded; by default, that is now."""
    with suppress(OSError):  # a share may not allow it
        os.utime(path, None if time is None else (time, time))
