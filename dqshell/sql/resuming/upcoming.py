"""Read a script so that the items after the current one can be looked at before their turn.

An item is a statement or a dot-command, and a piece is the text that was read at once. Before dqshell offers to resume
a failed script, looking_ahead.py checks whether the rest needs something that a new process would lack. But a script
may come from a pipe, which can be read only once.

So the interpreter iterates over a `ScriptPieces`. Its method `further` reads up to 16 MiB ahead, and keeps those pieces
until the iteration reaches them. An error that occurs while reading ahead is also kept until its turn.
"""

from collections import deque
from collections.abc import Iterable, Iterator
from io import IOBase
from typing import BinaryIO, NamedTuple

from ...errors import Error
from ...errors.classes import Cancelled
from ..script import Item, Script
lazy from ..script_file import has_more_within, has_writer

_MAX_BYTES_AHEAD = 16 << 20
_MAX_SILENT_SECONDS = 5.0

type Piece = tuple[str | bytes, list[Item]]


class NestedInput(NamedTuple):
    """Items that are yet to be read: those of a file or |COMMAND, or of a text."""

    path: str = ""
    text: str = ""


class InputNotVisible(Exception):
    """The rest of the input cannot be seen yet."""


class ScriptPieces:
    """The pieces of one script, each with its items, as `Script.read` yields them.

    name     the path of the script, if it has one
    file     the file from which the pieces come; None for a text
    current  the item that is being run
    """

    def __init__(
        self, pieces: Iterable[str] | Iterable[bytes], name: str = "", file: BinaryIO | Iterable[bytes] | None = None
    ) -> None:
        self.name = name
        self.current: Item | None = None
        self._reading = Script().read(pieces)
        self.file = file
        self._items: list[Item] = []  # of the current piece
        self._ahead: deque[Piece] = deque()
        self._failure: BaseException | None = None  # met while reading ahead, and raised in its turn

    def __iter__(self) -> Iterator[Piece]:
        while True:
            if self._failure is not None and not self._ahead:
                raise self._failure
            piece = self._ahead.popleft() if self._ahead else next(self._reading, None)
            if piece is None:
                return
            self._items = piece[1]
            yield piece

    def at_hand(self) -> Iterator[Item]:
        """The items after the current one that were read with it."""
        items = iter(self._items)
        for item in items:
            if item is self.current:
                break
        return items

    def rest(self) -> Iterator[Item]:
        """All items after the current one that can be seen. Raises Cancelled.

        A pipe that falls silent counts as ended, because its writer may be waiting for our answer.
        """
        yield from self.at_hand()
        try:
            yield from self.further(may_wait=not _is_typed(self.file), patience=_MAX_SILENT_SECONDS)
        except InputNotVisible:
            if isinstance(self._failure, Cancelled):
                raise self._failure from None

    def further(self, may_wait: bool, patience: float | None = None) -> Iterator[Item]:
        """The items after those `at_hand`, which are read ahead if necessary.

        Raises InputNotVisible if there are too many, if reading fails, or if a pipe is still being written and
        `may_wait` is false, or nothing comes for `patience` seconds.
        """
        size = 0
        for text, items in list(self._ahead):
            size += len(text)
            yield from items
        if self._failure is not None or not (may_wait or _is_complete(self.file)):
            raise InputNotVisible
        while size < _MAX_BYTES_AHEAD and (patience is None or has_more_within(self.file, patience)):
            try:
                piece = next(self._reading, None)
            except (Error, Cancelled, OSError) as failure:
                self._failure = failure
                raise InputNotVisible from None
            if piece is None:
                return
            self._ahead.append(piece)
            size += len(piece[0])
            yield from piece[1]
        raise InputNotVisible


def _is_complete(file: BinaryIO | Iterable[bytes] | None) -> bool:
    """Whether the file can be read to its end without waiting for a writer, or for somebody who types."""
    return file is None or not (_is_typed(file) or has_writer(file))


def _is_typed(file: BinaryIO | Iterable[bytes] | None) -> bool:
    return isinstance(file, IOBase) and file.isatty()
