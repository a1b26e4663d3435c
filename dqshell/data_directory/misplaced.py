"""Find the files of a log that somebody has renamed, or moved into a subfolder.

People do that to get a node to start. No node reads such files, and they are no part of the log that `read_directory`
returns. But they may have its newest entries, which a recovery must not drop unannounced. If the log ends with entry
150, and old/ has a segment with the entries 151 to 180, that segment is reported as damage.

    what is found                                           how it is reported in the DataDirectory
    a segment or snapshot that continues the log            in `damage`, with the name that it should have
    any other segment with transactions that the log lacks  in `left_out`
    a whole data directory, or a snapshot under any name    in `notes`, as NEWER if it has more than the log

The last kind may be another node's data, so it is never damage.

`segment_in` finds the first and the last entry of a segment in a file's name, even with an addition such as ".bak".
`original_name` is the name without the addition and the folder. `directory.last` is the last readable entry of the
log. A `fingerprint` is the term and the checksum of an entry, and `directory.entries` has one for each index.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from posixpath import basename, dirname

from ..wording import counted
from .damage import Damaged, FileFinding, LeftOut, entries
from .directory_content import DataDirectory
from .file_entries import ReadEntry, read_contents
from .folders import Folder, HeldFolder, Subfolder
from .header import is_older
from .left_out import LogComparison
from .names import INCOMPLETE, META, METADATA, ClosedSegment, is_read_by_nodes, original_name, segment_in, snapshot_in
from .pages import HeaderCollector, is_compressed, read_snapshot
from .segments import FIRST_BATCH_OFFSET, FORMAT

ASIDE, NEWER = "aside", "newer"
"""The kinds of notes on a file or subfolder that is not used, and on one that has more than the log."""

_IGNORED_FOLDER = "this subfolder has segments or snapshots, but nodes and dqshell use only the data directory itself"
_PACKED = (".gz", ".bz2", ".xz", ".zst", ".lz4", ".zip", ".packed")


class MisplacedFiles:
    """Compares the files that no node reads with the log, and adds its findings to the `directory`.

    `headers`: the SQLite header of each database after the log. `read`: reads a subfolder as a data directory.
    """

    def __init__(
        self, directory: DataDirectory, headers: Mapping[str, bytes], read: Callable[[Folder], DataDirectory]
    ) -> None:
        self._directory = directory
        self._files = directory.files
        self._headers = headers
        self._read = read
        self._comparison = LogComparison(directory.entries, directory.snapshot)
        # `_needed_entries` are the indexes at which a missing closed segment would continue the log: after the last
        # readable entry, or after the last closed segment.
        closed = max([directory.covered, *(part.last for part in directory.segments if part.closed)])
        self._needed_entries = {directory.last.index + 1, closed + 1}
        self.end = 0  # the last entry of a snapshot or compressed segment that the log needs

    def check(self) -> None:
        """Look at all such files. Raises OSError.

        A file that we may not read gets a note if it is in a subfolder. In the data directory itself, it raises
        PermissionError if it is named like a segment, and is otherwise skipped: it may be a private key, for example.
        """
        names = [*self._directory.foreign, *self._loose_files()]  # `foreign`: files whose names are not dqlite's
        self._check_snapshots(names)
        # In the order of their entries, because one may continue another.
        for name in sorted(names, key=lambda name: original_name(name) or ""):
            try:
                self._check_file(name)
            except PermissionError:
                if "/" in name:
                    self._note(name, ASIDE, "dqshell has no permission to read this file, and has not checked it")
                elif segment_in(name):
                    raise

    def _note(self, file: str, kind: str, what: str) -> None:
        self._directory.notes.append(FileFinding(file, kind, what))

    def _loose_files(self) -> list[str]:
        """Add a note for each subfolder with files of a log. Returns the files that may belong to this node's log.

        A subfolder's files are not returned if they are of another cluster, or if it has a metadata file, and so is a
        whole data directory.
        """
        folders: dict[str, list[str]] = {}
        for path in self._files.names_below():
            if path.endswith("/"):
                self._note(path, ASIDE, "dqshell could not search this folder for files of the log")
            elif not basename(path).startswith(INCOMPLETE) and self._may_be_of_a_log(path):
                folders.setdefault(dirname(path), []).append(path)
        loose = []
        for folder, paths in folders.items():
            try:
                other = self._read(Subfolder(self._files, folder, paths))
                if other.is_foreign_to(self._directory):
                    self._note(f"{folder}/", ASIDE, "this subfolder has data of a cluster with other members")
                elif any(basename(path) in METADATA for path in paths):
                    self._check_copy(f"{folder}/", other)
                else:
                    self._note(f"{folder}/", ASIDE, _IGNORED_FOLDER)
                    loose += paths
            except PermissionError:  # it may have more than the log, so a recovery must warn of it
                self._note(
                    f"{folder}/",
                    NEWER,
                    "this subfolder has files of a log that dqshell has no permission to read; try sudo",
                )
        return loose

    def _may_be_of_a_log(self, name: str) -> bool:
        """Whether a file has the name of a segment or snapshot, or begins like one."""
        if is_read_by_nodes(basename(name)) or original_name(name):
            return True
        try:
            with self._files.source(name) as source:
                return is_compressed(source) or int.from_bytes(source.read(0, FIRST_BATCH_OFFSET), "little") == FORMAT
        except Damaged, OSError:
            return False

    def _check_copy(self, folder: str, other: DataDirectory) -> None:
        """Add a note that says whether the data directory `other`, in a subfolder, has more than the log."""
        # Only a sound log tells the indexes of the entries in its open segments.
        placed = {part.file: part.first for part in other.segments if other.members and not other.damage}
        count = 0
        for name in other.files.names():
            segment = segment_in(name)
            if left_out := self._comparison.left_out(other.files, name, segment.first if segment else placed.get(name)):
                count += sum(left_out.transactions.values())
        # The last entry in a snapshot or in a damaged part (`lost`), where transactions cannot be counted.
        uncounted = max([snapshot.index for snapshot in other.snapshots], default=0)
        if other.lost:
            uncounted = other.lost.last
        what = "this subfolder is a second data directory"
        if count:
            self._note(folder, NEWER, f"{what}, with {counted(count, 'transaction')} that the node's log lacks")
        elif uncounted > self._directory.last.index:
            self._note(folder, NEWER, f"{what}, whose log goes on to entry {other.end}")
        else:
            self._note(folder, ASIDE, f"{what}, but has no additional transactions")

    def _check_snapshots(self, names: Sequence[str]) -> None:
        """Report the files of the newest snapshot among `names` as damage, if the log needs that snapshot.

        The log needs it if it goes beyond the last readable entry, or can replace a damaged snapshot. A `HeldFolder` is
        the directory of a running node.
        """
        directory = self._directory
        if isinstance(self._files, HeldFolder):  # a running node may be receiving a snapshot
            return
        snapshots = {name: snapshot for name in names if (snapshot := snapshot_in(original_name(name) or ""))}
        index = max([snapshot.index for snapshot in snapshots.values()], default=0)
        needed_from = directory.last.index + 1
        if directory.snapshot and not directory.snapshot.sound:
            needed_from = directory.snapshot.index
        present = set(self._files.names())
        for name, snapshot in snapshots.items():
            # Skip a file if its snapshot is not the newest or not needed, or if it exists under its proper name.
            if snapshot.index < max(index, needed_from) or snapshot.file in present:
                continue
            present.add(snapshot.file)  # a second copy of it is not needed
            part = "the members" if snapshot.file.endswith(META) else "the data"
            what = f"the file has {part} of the snapshot up to entry {index}"
            if index > directory.last.index and snapshot.term < directory.last.term:  # the node has gone on without it
                self._note(name, NEWER, what)
            else:
                self._report(name, what, snapshot.file)
                self.end = max(self.end, index)

    def _check_file(self, name: str) -> None:
        """Compare a file with the log. Raises PermissionError.

        Transactions that only this file has go into `left_out`. If it is a closed segment that continues the log, it is
        also reported as damage. `directory.end` is the last entry of the log, even if damage makes it unreadable.
        """
        directory = self._directory
        segment = segment_in(name)
        if segment and name.endswith(_PACKED):
            self._check_packed(segment)
            return
        left_out = self._comparison.left_out(self._files, name, segment.first if segment else None)
        is_needed = False
        if segment and (left_out or segment.last > directory.end):
            items = dict(enumerate(read_contents(self._files, name).items, segment.first))
            is_needed = left_out is not None and self._continues(segment, items)
            # Count the entries beyond the log's end that the file's name promises, but that cannot be read.
            first = max(segment.first, directory.end + 1)
            readable = sum(first <= index <= segment.last for index, item in items.items() if item)
            if (unknown := segment.last + 1 - first - readable) > 0:
                left_out = (left_out or LeftOut(name, {}, is_certain=False))._replace(unknown=unknown)
        if not left_out:
            # A file that is named like neither a segment nor a snapshot may be a snapshot all the same.
            if not original_name(name):
                self._check_nameless_snapshot(name)
            return
        directory.left_out.append(left_out)
        # If this segment continues the log, the next missing segment must begin after it.
        if segment and is_needed:
            self._needed_entries -= self._needed_in(segment)
            self._needed_entries.add(segment.last + 1)
            self._report(name, f"the file has {entries(segment.first, segment.last)}", original_name(name) or "")
        elif "/" in name:  # a file in the data directory itself is already listed in `foreign`
            self._note(name, ASIDE, "this file is a segment of a log, but nodes do not read subfolders")

    def _needed_in(self, segment: ClosedSegment) -> set[int]:
        return {index for index in self._needed_entries if segment.first <= index <= segment.last}

    def _check_packed(self, segment: ClosedSegment) -> None:
        """Go by the name of a segment that was compressed, for example to make room on a full disk.

        One in a subfolder may be another node's. So it is damage only if it begins with an entry that the log needs.
        """
        if segment.last <= self._directory.last.index:
            return
        what = f"the file has {entries(segment.first, segment.last)}"
        if "/" in segment.file and segment.first not in self._needed_entries:
            self._note(segment.file, NEWER, what)
        else:
            self._report(segment.file, what, "")
            self.end = max(self.end, segment.last)

    def _continues(self, segment: ClosedSegment, items: Mapping[int, ReadEntry | None]) -> bool:
        """Whether a segment has the entries that the log needs next; False if the node has gone on without it.

        The node has done so if the segment differs from the log in an earlier entry, or if the needed entry has an
        older term than the entry before it. `items` has the segment's entries by index, with None for a damaged one.
        """
        directory = self._directory
        index = min(self._needed_in(segment), default=0)
        if not index:
            return False
        for number, item in items.items():
            if item and number < index and directory.entries.get(number, item.fingerprint) != item.fingerprint:
                return False
        item = items.get(index)
        return item is None or item.entry.term >= (directory.term_at(index - 1) or 0)

    def _check_nameless_snapshot(self, name: str) -> None:
        """Note a file that is a snapshot by its content, if one of its databases is larger than in the log.

        Without its name, the snapshot's index is unknown, so the size is our sign that it is newer.
        """
        if not self._may_be_of_a_log(name):
            return
        collector = HeaderCollector()
        with suppress(Damaged, OSError), self._files.source(name) as source:
            read_snapshot(source, collector)
        for database, header in collector.headers.items():
            if database not in self._headers or is_older(self._headers[database], header):
                self._note(
                    name,
                    NEWER,
                    "this file is a snapshot under a name that nodes ignore, and has newer data of the database "
                    f"{database!r} than the node's log",
                )
                return

    def _report(self, name: str, what: str, proper_name: str) -> None:
        """Report a file that the log needs as damage."""
        if name.endswith(_PACKED):
            finding = FileFinding(name, "packed", f"{what}, but no node reads a compressed file")
        else:
            what += f", but nodes ignore it, because it {'is in a subfolder' if '/' in name else 'has the wrong name'}"
            if not name.endswith(f"/{proper_name}"):
                what += f". Its proper name is {proper_name}"
            finding = FileFinding(name, "renamed", what, proper_name=proper_name)
        self._directory.damage.append(finding)
