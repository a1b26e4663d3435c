"""Queue bytes for a slow reader in a private temporary file, so that their sender need not wait, and memory stays flat.

A query that stays open can crash some releases of dqlite. So if the user pipes a large result from such a node into
`less`, dqshell reads on, and keeps here what `less` has not taken yet. The output streams (environment.py) and
the driver's read-ahead (driver/node/spool.py) use this.
"""

import errno
import os
import weakref
lazy import tempfile

MAX_FILE_BYTES = 1 << 30
"""The greatest size of the file in bytes."""


class Backlog:
    """A queue of bytes. Its file has no name, is made on first use, and is closed whenever the queue is empty."""

    def __init__(self) -> None:
        self._descriptor = -1
        self._close: weakref.finalize[[int], Backlog] | None = None
        self._begin = self._end = 0  # offsets in the file

    def __len__(self) -> int:
        return self._end - self._begin

    def append(self, data: bytes | memoryview) -> None:
        """Add all of these bytes, or none. Raises OSError if the file has reached its limit, or the disk is full."""
        if self._end + len(data) > MAX_FILE_BYTES:
            raise OSError(errno.EFBIG, f"its limit of {MAX_FILE_BYTES:,} bytes is reached")
        if self._close is None:
            self._open()
        written = 0
        while written < len(data):
            written += os.pwrite(self._descriptor, data[written:], self._end + written)
        self._end += written

    def _open(self) -> None:
        self._descriptor, path = tempfile.mkstemp(prefix="dqshell-")
        self._close = weakref.finalize(self, os.close, self._descriptor)
        self._close.atexit = False  # other functions that run at exit may still need it
        os.unlink(path)

    def peek(self, size: int) -> bytes:
        """The oldest bytes, at most `size` of them."""
        return os.pread(self._descriptor, min(size, len(self)), self._begin)

    def remove(self, size: int) -> None:
        """Remove the oldest `size` bytes."""
        self._begin += size
        if self._begin == self._end and self._close is not None:
            self._close()
            self._close = None
            self._begin = self._end = 0
