"""Find the transactions that a file has and the log lacks."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

from .contents import Fingerprint, read_contents
from .damage import LeftOut
from .files import Folder


class LogComparison:
    """Compares files with a log: its `entries` by index, and the index up to which its snapshot has `covered` all."""

    def __init__(self, entries: Mapping[int, Fingerprint], covered: int) -> None:
        self._entries = entries
        self._covered = covered
        self._anywhere: set[Fingerprint] | None = None

    def left_out(self, files: Folder, name: str, first: int | None) -> LeftOut | None:
        """The file's transactions that the log lacks. `first`: the index of its first entry, if that is known. Raises
        PermissionError."""
        lacking: Counter[str] = Counter()
        for at, item in enumerate(read_contents(files, name).items):
            if item and item.database is not None and not self._has(item.fingerprint, first + at if first else None):
                lacking[item.database] += 1
        return LeftOut(name, lacking, is_certain=bool(first) or not self._covered) if lacking else None

    def _has(self, fingerprint: Fingerprint, index: int | None) -> bool:
        if index is not None:
            if index in self._entries:
                return self._entries[index] == fingerprint
            return index <= self._covered  # a snapshot has only the result of its entries, so none can be compared
        # Without an index, an entry counts if the log has it anywhere.
        if self._anywhere is None:
            self._anywhere = set(self._entries.values())
        return fingerprint in self._anywhere
