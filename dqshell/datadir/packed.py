"""Read and write the files of an archive (see dqshell/archive): those of a data directory, each compressed by itself.

NAME.packed begins with lines of text: the format and the size of NAME, a line for each Mark, and an empty line. Then
the content follows, compressed as by xz. Without dqshell, `sed '1,/^$/d' NAME.packed | xz -d` unpacks it.

Each transaction writes whole pages, which hardly differ from those before. gzip looks back 32 KB, and rarely finds
them: its files are up to 20 times larger.
"""

from __future__ import annotations

import lzma
import os
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from io import BytesIO
from typing import BinaryIO

from ..draft import scratch_file
from ..errors import reason_of
from ..interrupts import look
from ..storage.files import Folder
from ..storage.names import META, Closed, SnapshotName, closed_segments, complete_snapshots, runs, snapshot_names

SUFFIX = ".packed"

_FORMAT = "dqshell archive 1"
_METHOD = {
    "id": lzma.FILTER_LZMA2,
    "preset": 0,
    "dict_size": 1 << 22,
    "mode": lzma.MODE_FAST,
    "mf": lzma.MF_HC4,
    "nice_len": 273,
    "depth": 1,  # pages are equal for long parts
}
_PIECE = 1 << 18
_IN_MEMORY = 1 << 20  # bytes; larger files are unpacked to the disk
LAST = 1 << 63
"""After all entries."""


@dataclass(frozen=True)
class Mark:
    """Up to `entry`, all was on the node's disk at this `time`, in seconds since 1970.

    `term`: of this entry. `sum`: a checksum of the data of all entries from `since` to it, the first of which has
    changed a database. With these, an archive recognises the log that it continues.
    """

    entry: int
    time: float
    term: int
    since: int
    sum: int


def pack(file: BinaryIO, size: int, pieces: Iterable[bytes], marks: Sequence[Mark]) -> None:
    """Compress `pieces`, which have `size` bytes, into a file. Raises OSError."""
    lines = [f"{_FORMAT} {size}", *(f"{one.entry} {one.time:.3f} {one.term} {one.since} {one.sum}" for one in marks)]
    file.write("\n".join([*lines, "\n"]).encode())
    compressor = lzma.LZMACompressor(check=lzma.CHECK_CRC32, filters=[_METHOD])
    for piece in pieces:
        look()
        file.write(compressor.compress(piece))
    file.write(compressor.flush())


def unpack(file: BinaryIO) -> BinaryIO:
    """The content of a compressed file, in memory or on the disk. Raises OSError, also if it is damaged."""
    size, _ = read_head(file)
    content = scratch_file() if size > _IN_MEMORY else BytesIO()
    decompressor = lzma.LZMADecompressor()
    try:
        while not decompressor.eof:
            look()
            piece = file.read(_PIECE) if decompressor.needs_input else b""
            if not piece and decompressor.needs_input:
                raise OSError("it is damaged: the file ends too early")
            data = decompressor.decompress(piece, _IN_MEMORY)
            while data:
                data = data[content.write(data) :]
        if content.tell() != size:
            raise OSError(f"it is damaged: {content.tell()} bytes instead of {size}")
    except lzma.LZMAError as error:
        content.close()
        raise OSError(f"it is damaged: {error}") from None
    except BaseException:
        content.close()
        raise
    content.seek(0)
    return content


def read_head(file: BinaryIO) -> tuple[int, list[Mark]]:
    """The size of a compressed file's content, and its marks. Raises OSError."""
    try:
        form, _, size = file.readline(100).decode("ascii").rpartition(" ")
        if form != _FORMAT:
            raise OSError("it is damaged, or has another format")
        marks = []
        while line := file.readline(200).split():
            entry, time, *rest = line
            marks.append(Mark(int(entry), float(time), *map(int, rest)))
        return int(size), marks
    except (ValueError, TypeError):
        raise OSError("it is damaged: its first lines are wrong") from None


def is_packed(path: str) -> bool:
    """Whether this directory is an archive."""
    try:
        names = [name.removesuffix(SUFFIX) for name in os.listdir(path) if name.endswith(SUFFIX)]
    except OSError:
        return False
    return bool(closed_segments(names) or snapshot_names(names))


class PackedFolder(Folder):
    """An archive, as if it were a node's data directory with the entries from `first` to `last`.

    It also has what is needed to know the databases then: a snapshot, and the entries after it. By default, it has the
    newest snapshot and everything after it.
    """

    def __init__(self, path: str, first: int = LAST, last: int = LAST) -> None:
        super().__init__(path)
        self._range = first, last

    def during(self, first: int, last: int) -> PackedFolder:
        """The same archive with other entries."""
        return PackedFolder(self.path, first, last)

    def missing(self) -> tuple[int, int] | None:
        """The first and the last entry of the gap before these, if there is one."""
        runs = self.runs()
        at = self._choose(runs)
        return (runs[at - 1][-1].last + 1, runs[at][0].first - 1) if at else None

    def has_before(self, first: int) -> bool:
        """Whether there are entries before this one, without a gap between them."""
        return any(run[0].first < first <= run[-1].last + 1 for run in self.runs())

    def _choose(self, runs: list[list[Closed]]) -> int:
        """Which run has the entries."""
        return max([at for at, run in enumerate(runs) if run[0].first <= self._range[1]], default=0)

    def names(self) -> list[str]:
        first, last = self._range
        runs = self.runs()
        run = runs[self._choose(runs)]
        snapshots = [one for one in self.snapshots() if run[0].first - 1 <= one.index <= run[-1].last]
        base = max([one.index for one in snapshots if one.index <= first], default=0)
        if not base and snapshots:
            last = max(last, snapshots[0].index)  # which tells what older pages contained
        begin = next((at for at, one in enumerate(run) if one.last >= base), len(run))
        chosen = [one for one in run[max(begin - 1, 0) :] if one.first <= last]  # one more, for its time
        end = max([base, *(one.last for one in chosen)])
        names = [one.file for one in chosen if one.file]
        names += [name for one in snapshots if base <= one.index <= end for name in (one.file, one.file + META)]
        return sorted([*names, *(name for name in super().names() if name.startswith("metadata"))])

    def open(self, name: str) -> BinaryIO:
        try:
            file = super().open(name + SUFFIX)
        except FileNotFoundError:
            return super().open(name)
        with file:
            return unpack(file)

    def modified(self, name: str) -> float:
        marks = self.marks(name)
        return marks[-1].time if marks else super().modified(name)

    def marks(self, name: str) -> list[Mark]:
        """Up to which entries a file was written, and when."""
        try:
            return self._head(name)[1]
        except FileNotFoundError:
            return []

    def size(self, name: str) -> int:
        """The bytes of a file's content."""
        return self._head(name)[0]

    def _head(self, name: str) -> tuple[int, list[Mark]]:
        with super().open(name + SUFFIX) as file:
            try:
                return read_head(file)
            except OSError as error:
                raise OSError(f"{name}{SUFFIX}: {reason_of(error)}") from None

    def segments(self) -> list[Closed]:
        """All segments, without those whose entries a longer one has, too."""
        found: list[Closed] = []
        for one in sorted(closed_segments(self._packed()), key=lambda one: (one.first, -one.last)):
            if not found or one.last > found[-1].last:
                found.append(one)
        return found

    def runs(self) -> list[list[Closed]]:
        """The segments, without a gap between those of each run.

        If a node had only a snapshot, the last run is a segment without entries and without a file.
        """
        segments, snapshots = self.segments(), self.snapshots()
        if snapshots and snapshots[-1].index > (segments[-1].last if segments else 0):
            segments.append(Closed(snapshots[-1].index + 1, snapshots[-1].index, ""))
        return runs(segments)

    def snapshots(self) -> list[SnapshotName]:
        """All complete snapshots, by their entry."""
        return sorted(complete_snapshots(set(self._packed())), key=lambda one: one.index)

    def _packed(self) -> list[str]:
        return [name.removesuffix(SUFFIX) for name in super().names() if name.endswith(SUFFIX)]

    def entry_before(self, time: float) -> int:
        """The last entry that was certainly written by this time, or 0."""
        marks = self._all_marks()
        at = bisect_right([one.time for one in marks], time)
        return marks[at - 1].entry if at else 0

    def entry_after(self, time: float) -> int:
        """The first entry that may be the last one by this time, or one after all."""
        marks = self._all_marks()
        at = bisect_left([one.time for one in marks], time)
        return marks[at].entry if at < len(marks) else LAST

    def _all_marks(self) -> list[Mark]:
        found = []
        for segment in self.segments():
            with suppress(OSError):  # the damage is reported if the segment is needed
                found += self.marks(segment.file)
        return found
