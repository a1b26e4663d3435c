"""Read scripts from files and pipes as they arrive: in UTF-8, and in whole lines.

A script may be larger than the memory, or come from a program that is still writing it. So `pieces` yields whatever
whole lines have arrived, and script.py splits those into statements. A line of more than PIECE_BYTES comes in parts.

Files from other systems are converted on the way: UTF-16 and UTF-32 become UTF-8, and if lines end with a carriage
return alone, those become newlines, except in strings and quoted names.
"""

from __future__ import annotations

import os
import re
import stat
from codecs import BOM_UTF16_BE, BOM_UTF16_LE, BOM_UTF32_BE, BOM_UTF32_LE, getincrementaldecoder
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from io import BufferedReader
from itertools import chain
from select import POLLRDHUP, poll, select
from typing import BinaryIO

from ..errors.classes import InterfaceError, reason_of
from ..sqltext.patterns import BLOCK_COMMENT, OPEN_RUN
from ..system.environment import InputFile

PIECE_BYTES = 1 << 20  # bytes of a line that are processed together
_READ_BYTES = 1 << 16
_MAX_CR_ONLY_FILE_BYTES = 1 << 27

_BYTE_ORDER_MARKS = (  # longer ones first, because one begins like another
    (BOM_UTF32_LE, "utf-32"),
    (BOM_UTF32_BE, "utf-32"),
    (BOM_UTF16_LE, "utf-16"),
    (BOM_UTF16_BE, "utf-16"),
)
# Matches a carriage return, or a whole string, quoted name or comment, which may contain one.
_RETURN = rf"{OPEN_RUN}|--[^\r\n]*|{BLOCK_COMMENT}|\r\n?".encode()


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
    except (AttributeError, OSError):  # it is in memory
        return False
    return stat.S_ISFIFO(mode) or stat.S_ISSOCK(mode)


def has_writer(file: BinaryIO | Iterable[bytes]) -> bool:
    """Whether the input is a pipe or a socket that is still open at its other end. This reads nothing."""
    if not is_piped(file):
        return False
    hang_ups = poll()
    hang_ups.register(file, POLLRDHUP)  # type: ignore[arg-type]  # a pipe's POLLHUP is always reported
    return not hang_ups.poll(0)


def in_utf8(read: Callable[[], bytes]) -> Iterator[bytes]:
    """The data of a script, converted from UTF-16 or UTF-32 if necessary. `read` returns b"" at the end."""
    head = read()
    # A byte order mark has up to four bytes. But do not wait for more after a line, which may have been typed.
    while 0 < len(head) < 4 and b"\n" not in head and (more := read()):
        head += more
    data: Iterator[bytes] = chain((head,), iter(read, b"")) if head else iter(())
    encoding = wide_encoding(head)
    if encoding:
        data = _recode_to_utf8(data, encoding)
    return _with_newlines(data)


def wide_encoding(head: bytes) -> str:
    """The encoding if it is UTF-16 or UTF-32, according to a byte order mark or a pattern of zeros; otherwise ""."""
    for mark, encoding in _BYTE_ORDER_MARKS:
        if head.startswith(mark):
            return encoding  # without "-le" or "-be" in its name, the decoder removes the mark
    # SQL is mostly ASCII, so in UTF-16 nearly each character has a zero byte, and always on the same side.
    even, odd = head[::2].count(0), head[1::2].count(0)
    for encoding, zeros, others in ("utf-16-le", odd, even), ("utf-16-be", even, odd):
        if zeros > max(len(head) // 3, 10 * others):
            return encoding
    return ""


def _recode_to_utf8(data: Iterable[bytes], encoding: str) -> Iterator[bytes]:
    decode = getincrementaldecoder(encoding)("surrogatepass").decode
    for piece in data:
        if text := decode(piece):
            yield text.encode("utf-8", "surrogatepass")
    try:
        decode(b"", True)
    except UnicodeDecodeError:
        raise InterfaceError(f"the script is in {encoding.upper()}, and ends in the middle of a character") from None


def _with_newlines(data: Iterator[bytes]) -> Iterator[bytes]:
    """Replace the line ends of old Macs, if the first line end outside of strings is a carriage return alone.

    The data is held back up to its first newline, to see whether a line has ended with a carriage return before that.
    If so, the file comes from an old Mac: it is held whole, and converted at once. Otherwise, the data is passed on as
    it arrives. At most PIECE_BYTES are held until a carriage return is seen, and at most _MAX_CR_ONLY_FILE_BYTES then.
    """
    held: list[bytes] = []
    size = 0
    most = PIECE_BYTES  # until there is a carriage return
    is_of_mac = False
    for piece in data:
        held.append(piece)
        size += len(piece)
        if b"\r" in piece:
            most = _MAX_CR_ONLY_FILE_BYTES
        if not is_of_mac and (b"\n" in piece or size > most):
            first = b"".join(held).partition(b"\n")[0].rstrip(b"\r")
            is_of_mac = b"\r" in first and b"\n" in re.sub(_RETURN, _with_newline, first)
            if not is_of_mac:
                yield from chain(held, data)
                return
        if size > most:
            raise InterfaceError(
                f"the script's lines end with carriage returns, and it has more than {most >> 20} MiB",
                advice="Save it with newlines.",
            )
    if held:
        yield re.sub(_RETURN, _with_newline, b"".join(held))


def _with_newline(token: re.Match[bytes]) -> bytes:
    """Replace the carriage returns in a match of _RETURN, unless it is a string or a quoted name."""
    text = token[0]
    if text[:1] in b"'\"`[":
        return text
    return text.replace(b"\r\n", b"\n").replace(b"\r", b"\n")
