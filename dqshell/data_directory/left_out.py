"""Find transactions that are in a segment file, but not in the log that was assembled from the directory.

A data directory may have segments that are no part of its log: they overlap others, or were renamed or moved. A
recovery would drop their transactions, so the user must learn how many there are. An entry counts as present if the log
has an equal one at the same index, or if the log has no entry there, but its snapshot reaches that far:

    the log                     a snapshot up to entry 100, and the entries 101 to 150
    the other file              the entries 141 to 155, of which 141 to 150 equal those of the log
    left out                    the transactions among 151 to 155

If the name of the file does not tell its indexes, as with open-1, an equal entry anywhere in the log counts.
"""

from collections import Counter
from collections.abc import Mapping, Sequence

from .damage import LeftOut
from .directory_content import Snapshot
from .file_entries import Fingerprint, ReadEntry, read_contents
from .folders import Folder
from .header import is_older
from .misnumbered import is_misnumbered


class LogComparison:
    """Compares files with a log, to find the transactions that it lacks."""

    def __init__(self, entries: Mapping[int, Fingerprint], snapshot: Snapshot | None) -> None:
        self._entries = entries  # those of the log, by index
        self._snapshot = snapshot
        self._covered = snapshot.index if snapshot else 0  # the index up to which its snapshot contains everything
        self._anywhere: set[Fingerprint] | None = None  # the same entries without indexes; made on first use

    def left_out(self, files: Folder, name: str, first: int | None) -> LeftOut | None:
        """The transactions of a file that the log lacks; None if there are none. Raises PermissionError.

        `first` is the index of the file's first entry, if that is known.
        """
        items = read_contents(files, name).items
        if first and self._snapshot and is_misnumbered(items, first, self._snapshot):
            first = None
        if not first and self._ends_before_snapshot(list(filter(None, items))):
            return None
        lacking: Counter[str] = Counter()
        for position, item in enumerate(items):
            if item is None or item.database is None:
                continue
            index = first + position if first else None
            if not self._has(item.fingerprint, index):
                lacking[item.database] += 1
        if not lacking:
            return None
        # Without their indexes, nothing tells whether these entries are among those of the snapshot.
        return LeftOut(name, lacking, is_certain=bool(first) or not self._covered)

    def _ends_before_snapshot(self, items: Sequence[ReadEntry]) -> bool:
        """Whether these entries are older than the snapshot.

        They are if the snapshot has a later term than the last of them, or if a database has grown since they wrote its
        header.
        """
        snapshot = self._snapshot
        if not (snapshot and items):
            return False
        headers = {item.database: item.header for item in items if item.header}
        has_grown = any(is_older(headers.get(name, b""), header) for name, header in snapshot.headers.items())
        return has_grown or items[-1].entry.term < snapshot.term

    def _has(self, fingerprint: Fingerprint, index: int | None) -> bool:
        if index is not None:
            if index in self._entries:
                return self._entries[index] == fingerprint
            return index <= self._covered  # a snapshot has only the result of its entries, so none can be compared
        # Without an index, an entry counts if the log has it anywhere.
        if self._anywhere is None:
            self._anywhere = set(self._entries.values())
        return fingerprint in self._anywhere
