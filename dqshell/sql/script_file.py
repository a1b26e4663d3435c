"""Read scripts from files and pipes as they arrive: in UTF-8, and in whole lines.

A script may be larger than the memory, or come from a program that is still writing it. So `pieces` yields whatever
whole lines have arrived, and script.py splits those into statements. A line of more than PIECE_BYTES comes in parts.

A script in UTF-16 or UTF-32 is converted on the way. One in UTF-8 is passed on as it is, and script.py checks it.
"""

import os
import re
import stat
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from io import BufferedReader
from itertools import chain
from select import POLLIN, POLLRDHUP, poll, select
from typing import BinaryIO

from ..errors.classes import InterfaceError, reason_of
from ..system.decoding import encoding_of, recoded
from ..system.environment import InputFile
from ..system.interrupts import wait

MAX_SCRIPT_DEPTH = 25  # levels of nested scripts, the same as in sqlite3
PIECE_BYTES = 1 << 20  # bytes of a line that are processed together
_READ_BYTES = 1 << 16


def check_script(path: str) -> None:
    """Check that the script can be opened. A named pipe is accepted without opening it. Raises InterfaceError."""
    try:
        if stat.S_ISFIFO(os.stat(path).st_mode):
            return
    except OSError:
        pass
    open_script(path).close()


def open_script(path: str) -> BinaryIO:
    """Open a script for reading. Raises InterfaceError."""
    try:
        return BufferedReader(InputFile(path))
    except OSError as error:
        raise InterfaceError(f"cannot read {path}: {reason_of(error)}") from None


def readable(lines: BinaryIO | Iterable[bytes], name: str) -> Iterator[bytes]:
    """Yield the `pieces` of a script. Raises InterfaceError if the file cannot be read."""
    try:
        yield from pieces(lines)
    except OSError as error:
        # Our output is flushed before each read. A broken pipe, or an error that names a file, comes from there.
        if error.filename is not None or isinstance(error, BrokenPipeError):
            raise
        raise InterfaceError(f"cannot read {name or 'standard input'}: {reason_of(error)}") from None


def pieces(file: BinaryIO | Iterable[bytes]) -> Iterator[bytes]:
    """The content of a file, several lines at a time. Very long lines are split, but not inside a character."""
    read = getattr(file, "read1", None)
    if read is None:
        yield from file
        return
    parts: list[bytes] = []  # of an incomplete line
    size = 0
    for data in in_utf8(partial(read, _READ_BYTES)):
        lines, newline, data = data.rpartition(b"\n")
        if newline:
            yield b"".join([*parts, lines, newline])
            parts = []
            size = 0
        parts.append(data)
        size += len(data)
        if size >= PIECE_BYTES:
            piece = b"".join(parts)
            last = re.search(rb"[\xc0-\xff][\x80-\xbf]*\Z", piece[-4:])  # a character that may be incomplete
            parts = [last[0] if last else b""]
            size = len(parts[0])
            yield piece[: len(piece) - size]
    if size:
        yield b"".join(parts)


def has_ended(file: BinaryIO | Iterable[bytes]) -> bool:
    """Whether the input has certainly ended, checked without waiting."""
    peek = getattr(file, "peek", None)
    if peek is None:
        return isinstance(file, tuple)  # unlike an iterator, it cannot be waiting for more
    is_ready, _, _ = select([file], [], [], 0)  # type: ignore[type-var]
    return bool(is_ready) and not peek(1)


def is_piped(file: BinaryIO | Iterable[bytes]) -> bool:
    """Whether the input is a pipe or a socket."""
    try:
        mode = os.fstat(file.fileno()).st_mode  # type: ignore[union-attr]
    except AttributeError, OSError:  # it is in memory
        return False
    return stat.S_ISFIFO(mode) or stat.S_ISSOCK(mode)


def has_writer(file: BinaryIO | Iterable[bytes]) -> bool:
    """Whether the input is a pipe or a socket that is still open at its other end. This reads nothing."""
    if not is_piped(file):
        return False
    hang_ups = poll()
    hang_ups.register(file, POLLRDHUP)  # type: ignore[arg-type]  # a pipe's POLLHUP is always reported
    return not hang_ups.poll(0)


def has_more_within(file: BinaryIO | Iterable[bytes] | None, seconds: float) -> bool:
    """False if the input is a pipe from which nothing comes in this time, not even its end. Raises Cancelled."""
    return file is None or not is_piped(file) or wait(file.fileno(), POLLIN, seconds)  # type: ignore[attr-defined]


def in_utf8(read: Callable[[], bytes]) -> Iterator[bytes]:
    """The data of a script, converted from UTF-16 or UTF-32 if necessary. `read` returns b"" at the end."""
    head = read()
    # Four bytes tell the encoding. But do not wait for more after a line, which may have been typed.
    while 0 < len(head) < 4 and b"\n" not in head and (more := read()):
        head += more
    data: Iterator[bytes] = chain((head,), iter(read, b"")) if head else iter(())
    encoding = encoding_of(head)
    return data if encoding.startswith("utf-8") else recoded(data, encoding, "the script")
