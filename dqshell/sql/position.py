"""Keep track of how far the input has come: through its items, and through scripts that read other scripts.

Statements and dot-commands are both called items. They are numbered from 1 on, through all nested scripts, and these
are the numbers that `--resume-from` takes. The interpreter advances the position, and errors name it.
"""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import BinaryIO

from ..errors import InterfaceError, Interrupted
from ..output.console import Console
from ..output.error_text import InputPlace
lazy from ..output.output_file import OutputFile
lazy from ..output.progress_line import ProgressLine, size_of
lazy from .script_file import MAX_SCRIPT_DEPTH, readable


class InputPosition:
    """How far the input has come.

    first           the number given with --resume-from, or 1; the items before it were run earlier
    in_script       the whole input is a script, and not typed at the prompt
    number          the number of the current item
    began           the number of the item that began the open or lost transaction; without one, of the current item
    committed       the number of the last item that has made changes permanent; 0 if none has. At the prompt, only the
                    items of the current input count
    place           where the current item stands in the input, until an error has named it
    if_interrupted  makes the error for an interrupt, if the current item is a dot-command that knows how far it is
    is_done         the current item has ended without an error
    outputs         the files and commands that were opened for results since the last place to resume at
    depth           the number of files that are being read, one inside the other
    file, script    the innermost of them, and its path if it has one
    """

    def __init__(self, first: int, in_script: bool) -> None:
        self.first = first
        self.in_script = in_script
        self.number = 0
        self.began = 0
        self.committed = 0
        self.place: InputPlace | None = None
        self.if_interrupted: Callable[[], Interrupted] | None = None
        self.is_done = False
        self.outputs: list[OutputFile] = []
        self.depth = 0
        self.file: BinaryIO | Iterable[bytes] = ()
        self.script = ""
        self._progress: ProgressLine | None = None

    @property
    def following(self) -> int:
        """The number of the next item that is to be run."""
        return max(self.number + 1, self.first)

    @property
    def reads_script(self) -> bool:
        """Whether the items come from a script: either the whole input is one, or `.read` is running."""
        return self.in_script or self.depth > 0

    def begin(self, name: str | None, line: int, has_more: bool, in_transaction: bool) -> InputPlace:
        """Count an item, and return its place. The `name` of its script is None if line numbers have no meaning."""
        self.number += 1
        self.if_interrupted = None
        self.is_done = False
        if not in_transaction:
            self.began = self.number
        is_one_of_many = self.in_script and (self.number > 1 or has_more)
        self.place = InputPlace(name, line, self.number, is_one_of_many)
        return self.place

    @contextmanager
    def inside(self, file: BinaryIO | Iterable[bytes], name: str) -> Iterator[None]:
        """Make a script the innermost one for the block. Raises InterfaceError if there are too many."""
        if self.depth == MAX_SCRIPT_DEPTH:
            raise InterfaceError(f"{name}: scripts are nested more than {MAX_SCRIPT_DEPTH} deep")
        outer = self.file, self.script
        self.file, self.script = file, name
        self.depth += 1
        try:
            yield
        finally:
            self.file, self.script = outer
            self.depth -= 1

    def pieces(self, console: Console) -> Iterator[bytes]:
        """Yield the bytes of the innermost script, as they are read. The outermost one gets a line of progress."""
        file, name = self.file, self.script
        if self.depth > 1 or not console.shows_progress:
            yield from readable(file, name)
            return
        progress = ProgressLine(console, name.rpartition("/")[2] or "input", "statements", size_of(file))
        self._progress = progress
        try:
            for piece in readable(file, name):
                yield piece
                progress.passed += len(piece)
        finally:
            self._progress = None
            progress.finish()

    def show_progress(self, passed: int) -> None:
        """Update the line of progress. So many bytes of the current piece have `passed`."""
        if self._progress is not None:
            self._progress.update(passed if self.depth == 1 else 0, self.number)
