"""Read small files, such as settings, certificates and lists of nodes, without hanging or running out of memory.

The user may give any path: a large file, /dev/zero, or a pipe without a writer. `read` refuses those quickly. The
module can also append to a private file, and make a file that exists only in memory, for a private key.
"""

import errno
import os
import stat
from select import POLLIN
lazy import ctypes

from ..errors.classes import ConfigurationError, reason_of
from .deadline import Deadline
from .interrupts import wait

MAX_FILE_BYTES = 1 << 20
MAX_YAML_BYTES = 1 << 17  # parsing a megabyte takes ten seconds
MAX_FILE_WITH_SQL_BYTES = 1 << 28

_WRITER_WAIT_SECONDS = 1.0  # seconds to wait until a pipe has a writer
_DATA_WAIT_SECONDS = 10.0  # seconds to wait for more data from a pipe
_MFD_CLOEXEC = 1  # see memfd_create(2)


def read(path: str | os.PathLike[str], limit: int = MAX_FILE_BYTES) -> bytes:
    """The content of a file of at most `limit` bytes. Raises OSError."""
    descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
    try:
        if os.fstat(descriptor).st_size > limit:
            raise _too_large(limit)
        data = bytearray()
        deadline = Deadline(_WRITER_WAIT_SECONDS)
        while len(data) <= limit:
            piece = _read_piece(descriptor)
            if piece:
                data += piece
            elif data or not stat.S_ISFIFO(os.fstat(descriptor).st_mode):
                return bytes(data)
            elif not deadline.pause(0.01):  # a pipe reads as empty until its writer has opened it
                raise OSError(errno.ETIMEDOUT, "this pipe has no writer")
        raise _too_large(limit)
    finally:
        os.close(descriptor)


def read_configured(path: str, limit: int = MAX_FILE_BYTES) -> bytes:
    """As `read`, for a file that the user's settings name. Raises ConfigurationError."""
    try:
        return read(path, limit)
    except OSError as error:
        advice = "Try sudo." if isinstance(error, PermissionError) else None
        raise ConfigurationError(f"cannot read {path}: {reason_of(error)}", advice=advice) from None


def _read_piece(descriptor: int) -> bytes:
    """Read the next bytes; empty at the end."""
    while True:
        try:
            return os.read(descriptor, 1 << 16)
        except BlockingIOError:
            if not wait(descriptor, POLLIN, _DATA_WAIT_SECONDS):
                raise OSError(errno.ETIMEDOUT, "this pipe sends no data") from None


def append(path: str, data: bytes, anew: bool = False) -> None:
    """Add to a file that only its owner can read, and that may not exist yet. `anew`: remove its content first.

    One write is not mixed with those of other programs. Raises OSError, also for anything but a file.
    """
    os.makedirs(os.path.dirname(path), exist_ok=True)
    flags = os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_NONBLOCK
    if anew:
        flags |= os.O_TRUNC
    descriptor = os.open(path, flags, 0o600)
    try:
        if not stat.S_ISREG(os.fstat(descriptor).st_mode):
            raise OSError(errno.EINVAL, "not a file")
        while data:
            data = data[os.write(descriptor, data) :]
    finally:
        os.close(descriptor)


def in_memory(name: str, data: bytes) -> int:
    """The descriptor of a new file for a secret. Raises OSError.

    The file is in no directory and on no disk. It disappears when it is closed, or the process ends in any way.
    """
    descriptor: int = ctypes.CDLL(None, use_errno=True).memfd_create(name.encode(), _MFD_CLOEXEC)
    if descriptor < 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
    try:
        os.fchmod(descriptor, 0o600)
        os.write(descriptor, data)
    except OSError:
        os.close(descriptor)
        raise
    return descriptor


def _too_large(limit: int) -> OSError:
    return OSError(errno.EFBIG, f"too large: more than {limit >> 10} kilobytes")
