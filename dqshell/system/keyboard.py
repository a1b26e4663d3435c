"""Keep input that was typed or pasted ahead away from questions, pagers and editors.

Input that arrives while dqshell is busy waits in the terminal, where the next reader would take it. Say the user pastes

    DROP TABLE old;
    SELECT count(*) FROM new;

and the first statement asks "Go on? [y/N]". The second line must not be taken for the answer. So before a question, a
pager or an editor gets its turn, all waiting input is collected in `Keyboard.waiting`. The prompt later runs it as it
was meant, or drops it as a whole.

An answer can still be given in advance: a line such as "y" counts if it is the next line, or if it begins the next
batch. A batch is input that arrived later than what waits before it, and after the end of a statement. So if the
SELECT above is already collected, and the user then types "y", that line begins a batch, and answers the question.
"""

import os
import re
import sys
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from select import POLLIN, poll
from typing import Any, BinaryIO
lazy import termios

from .interrupts import wait

# What is typed has the encoding of the locale, as arguments and file names do (see start.py). The C locale names only
# ASCII, and its terminals send UTF-8.
TYPED_ENCODING = "utf-8" if sys.getfilesystemencoding() == "ascii" else sys.getfilesystemencoding()

CTRL_C, CTRL_D = b"\x03", b"\x04"
END_OF_INPUT = CTRL_D.decode()
MAX_LINE_BYTES = 4095  # a terminal that edits lines itself drops the rest of a longer one (see termios(3))

# A long paste arrives in pieces. These are the pauses after which it counts as complete.
_USUAL_PAUSE_SECONDS = 0.02
_PATIENT_PAUSE_SECONDS = 0.1
_PIECE_BYTES = 1000  # so many bytes at once were pasted, not typed
_MAX_COLLECTED_BYTES = 1 << 27  # in case the input never ends
_READ_BYTES = 1 << 16
_MEANWHILE_SECONDS = 0.25

_LINE_END = re.compile(rb"\r\n?|\n|\x04")
_SEVERAL_LINES = re.compile(rb"[\r\n][^\r\n]")
_TEXT = re.compile(rb"\s*[^\s\x03\x04]")
_FIRST_LINE = re.compile(rb"[ \t]*(\x04|[^\r\n]*(?:\r\n?|\n))")


class Keyboard:
    """The input of the terminal with this descriptor. If that is None, lines come from `stream`, and none is collected.

    waiting       what was collected, and is not used yet
    is_in_paste   whether more text was waiting behind the last line that was used
    has_cut_line  whether the terminal has dropped a part of a line; whoever reports that resets it
    is_closed     whether nothing more will arrive
    meanwhile     a function that is called now and then during the wait for a line
    """

    def __init__(self, descriptor: int | None, stream: BinaryIO | None = None) -> None:
        self._descriptor = descriptor
        self._stream = stream
        self.waiting = bytearray()
        self._batches: list[int] = []  # where each batch begins, as the number of bytes before the end of `waiting`
        self.is_in_paste = False
        self.has_cut_line = False
        self.is_closed = False
        self.meanwhile: Callable[[], None] = lambda: None

    @property
    def has_text(self) -> bool:
        """Whether `waiting` begins with text after any blanks, and not with a Ctrl-C or Ctrl-D."""
        return _TEXT.match(self.waiting) is not None

    @property
    def has_input(self) -> bool:
        """Whether text was collected, or input waits in the terminal."""
        return self.has_text or self._is_ready(0.0)

    def take(self, size: int) -> bytes:
        """Remove the first bytes of what waits."""
        taken = bytes(self.waiting[:size])
        del self.waiting[:size]
        return taken

    def collect(self, patiently: bool = False) -> None:
        """Take all that waits in the terminal, even half a line.

        A long paste arrives in pieces, so after input that looks pasted, this waits a moment for more. With
        `patiently`, it waits longer. That is for callers to whom a late piece would do harm, such as a question.
        """
        if self._descriptor is None:
            return
        pause = self._pause if patiently else 0.0
        with _without_line_editing(self._descriptor) as was_editing:
            arrived = bytearray(self._read(0.0))
            if was_editing:
                self._check_length(arrived)
            while len(arrived) < _MAX_COLLECTED_BYTES:
                if len(arrived) >= _PIECE_BYTES or _SEVERAL_LINES.search(arrived):
                    pause = _PATIENT_PAUSE_SECONDS if patiently else _USUAL_PAUSE_SECONDS
                piece = self._read(pause)
                if not piece:
                    break
                arrived += piece
        # While Linux edits lines, it stores Ctrl-D as a NUL.
        self.add(arrived.replace(b"\0", CTRL_D) if was_editing else arrived)

    def add(self, data: bytes | bytearray) -> None:
        """Append input to `waiting`. Behind a whole statement, it begins a new batch.

        `_batches` counts from the end of `waiting`, so that `take` need not update it. Appending therefore increases
        each distance. A batch whose distance is not less than the length of `waiting` has been reached, and is
        forgotten.
        """
        if data:
            self._batches = [distance + len(data) for distance in self._batches if distance < len(self.waiting)]
            if _is_between_statements(self.waiting):
                self._batches.append(len(data))
            self.waiting += data

    def read_line(self) -> bytes:
        """The next line without its end, which the terminal edits. Raises EOFError for Ctrl-D, and Cancelled."""
        while not (end := _LINE_END.search(self.waiting)):
            self.add(self._next_line())
        size, ending = end.start(), bytes(end[0])
        line = self.take(end.end())[:size]
        if ending == CTRL_D and not line:
            raise EOFError
        self.is_in_paste = self.has_input
        return line

    # Questions.

    def take_answer(self, answers: Collection[str]) -> str | None:
        """The answer that was given in advance; END_OF_INPUT for Ctrl-D, and None if there is none.

        It is a line with one of the `answers`, in any letter case. That line is the next one, or the first of the
        next batch. If there is none, all waiting input is collected, so that only what is typed from now on can answer.
        """
        answer = self._take_first_answer(answers)
        if answer is None and self._is_ready(self._pause):
            self.add(self._waiting_line())  # only one, because the others may be for the program that runs next
            answer = self._take_first_answer(answers)
        if answer is None:
            size, batches = len(self.waiting), self._batches
            self.collect(patiently=True)
            # What was just collected may be the rest of a paste, whose first line must not be taken for the answer.
            # So keep only the earlier batches, and drop the one that `collect` may have begun.
            self._batches = [distance + len(self.waiting) - size for distance in batches]
            answer = self._take_first_answer(answers)
        return answer

    def _take_first_answer(self, answers: Collection[str]) -> str | None:
        """Take an answer from the beginning of `waiting`, or else from the beginning of the next batch."""
        # `batches` has the offsets in `waiting` at which the remaining batches begin.
        batches = [len(self.waiting) - distance for distance in self._batches if distance < len(self.waiting)]
        answer = self._take_answer_at(0, answers)
        if answer is None and batches and (answer := self._take_answer_at(batches[0], answers)) is not None:
            self._batches = self._batches[-len(batches) :][1:]  # forget this batch, and those that are used up
        return answer

    def _take_answer_at(self, begin: int, answers: Collection[str]) -> str | None:
        line = _FIRST_LINE.match(self.waiting, begin)
        if line is None or (begin and line[1] == CTRL_D):  # behind other lines, Ctrl-D is meant to end the prompt
            return None
        is_end = line[1] == CTRL_D
        answer = END_OF_INPUT if is_end else _as_answer(line[1])
        if not (is_end or answer in answers):
            return None
        del self.waiting[begin : line.end()]
        self.is_in_paste = self.has_input
        return answer

    def take_beginning(self, answers: Collection[str]) -> str:
        """Take the beginning of an answer that was typed ahead without Enter, such as "ye"; "" if there is none."""
        begun = _as_answer(self.waiting)
        if _LINE_END.search(self.waiting) or not any(answer.startswith(begun) for answer in answers):
            return ""
        self.waiting.clear()
        return begun

    def read_answer(self) -> str | None:
        """The line that is typed from now on; None for Ctrl-D. Raises Cancelled."""
        line, _, rest = self._next_line().partition(b"\n")
        self.add(rest)
        return None if line.endswith(CTRL_D) else line.decode(TYPED_ENCODING, "surrogateescape")

    def has_pressed(self, key: bytes) -> bool:
        """Prepare for a program that reads single keys. Returns whether this key alone was pressed in advance."""
        self.collect(patiently=True)
        pressed = re.match(re.escape(key) + rb"(?:\r\n?|\n|\Z)", self.waiting)
        return bool(pressed and self.take(pressed.end()))

    # The terminal.

    @property
    def _pause(self) -> float:
        """The seconds to wait for more input. Only in the middle of a paste is more expected."""
        return _PATIENT_PAUSE_SECONDS if self.is_in_paste else 0.0

    def _is_ready(self, seconds: float) -> bool:
        """Whether there is something to read within this time, which is so short that no interrupt needs to end it."""
        if self._descriptor is None or self.is_closed:
            return False
        ready = poll()
        ready.register(self._descriptor, POLLIN)
        return bool(ready.poll(seconds * 1000))

    def _read(self, seconds: float) -> bytes:
        """What arrives within this time, while the terminal does not edit lines."""
        if not self._is_ready(seconds):
            return b""
        data = self._read_now()
        self.is_closed = not data
        return data

    def _waiting_line(self) -> bytes:
        """As much of the next line as is there."""
        line = bytearray()
        while not line.endswith((b"\r", b"\n", CTRL_D)) and self._is_ready(0.0):
            line += self._read_now(1) or CTRL_D
        if self._descriptor is not None and _editing_modes(self._descriptor):
            self._check_length(line)
        return bytes(line)

    def _next_line(self) -> bytes:
        """Wait for a line that the terminal has edited, or CTRL_D. Raises Cancelled."""
        if self._descriptor is None:
            return (self._stream and self._stream.readline()) or CTRL_D
        line = b""
        while b"\n" not in line:  # a program may have switched the editing off, to send long lines
            while not wait(self._descriptor, POLLIN, _MEANWHILE_SECONDS):
                self.meanwhile()
            piece = self._read_now()
            if not piece:
                return line + CTRL_D
            line += piece
        if _editing_modes(self._descriptor):
            self._check_length(line)
        return line

    def _read_now(self, size: int = _READ_BYTES) -> bytes:
        assert self._descriptor is not None
        try:
            return os.read(self._descriptor, size)
        except OSError:  # the terminal is closed
            return b""

    def _check_length(self, data: bytes | bytearray) -> None:
        """Set `has_cut_line` if the first line is too long.

        Only the first line can have been cut. While a whole line waits in the terminal, the sender must wait instead.
        """
        if len(data.partition(b"\n")[0]) >= MAX_LINE_BYTES:
            self.has_cut_line = True


def _is_between_statements(text: bytearray) -> bool:
    """Whether this ends with a whole line that seems to be a command, or the end of a statement."""
    lines = text[-MAX_LINE_BYTES:].strip().splitlines()
    is_whole = text.endswith((b"\r", b"\n")) and bool(lines)
    return is_whole and (lines[-1].endswith(b";") or lines[-1].startswith((b".", b"\\")))


def _as_answer(line: bytes | bytearray) -> str:
    return line.decode(TYPED_ENCODING, "replace").strip().lower()


def _editing_modes(descriptor: int) -> list[Any]:
    """The modes of the terminal if it edits lines; otherwise none."""
    try:
        modes = termios.tcgetattr(descriptor)
    except termios.error:  # it is no terminal, or not any more
        return []
    return modes if modes[3] & termios.ICANON else []  # modes[3] has the local modes, and ICANON is line editing


@contextmanager
def _without_line_editing(descriptor: int) -> Iterator[bool]:
    """Make half a line readable, too. Yields whether the terminal was editing lines."""
    modes = _editing_modes(descriptor)
    if not modes:
        yield False
        return
    *flags, keys = modes
    flags[3] &= ~termios.ICANON  # in the local modes
    keys = list(keys)
    keys[termios.VMIN], keys[termios.VTIME] = 1, 0
    with suppress(termios.error):
        termios.tcsetattr(descriptor, termios.TCSANOW, [*flags, keys])
    try:
        yield True
    finally:
        with suppress(termios.error):
            termios.tcsetattr(descriptor, termios.TCSANOW, modes)
