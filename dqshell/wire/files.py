"""Decode the body of a FILES response (a database dump) as it arrives.

It contains the number of files (u64), and for each its name (text), its size (u64) and its bytes (dqlite src/gateway.c,
handle_dump). The files are the database and its WAL. Older servers send both empty if the database does not exist.

A dump may be larger than the memory, so `FilesDecoder` passes it on as events. For the database "shop", these may be:

    FileStart("shop", 8192), bytes, bytes, ..., FileEnd(), FileStart("shop-wal", 0), FileEnd()
"""

from collections.abc import Generator, Iterator
from dataclasses import dataclass
from functools import partial

from ..errors.classes import RemoteProtocolError

MAX_NAME_BYTES = 4096
"""The longest file name, in bytes. Database names have at most about 500."""


@dataclass(eq=False)
class FileStart:
    """A file begins; `size` bytes of it follow."""

    name: str
    size: int


class FileEnd:
    """The file that began last is complete."""


class FilesDecoder:
    """Turns a FILES body of `length` bytes into events: FileStart, the content as bytes, FileEnd; then the next file.

    It buffers at most a file name. `done` is True after the whole body; a stream that ends earlier is incomplete.
    """

    def __init__(self, length: int) -> None:
        self.done = False
        self._left = length  # bytes of the body that are not decoded yet
        self._data = b""
        self._steps = self._decode()

    def feed(self, data: bytes) -> list[FileStart | bytes | FileEnd]:
        """The events in the next piece of the body. Raises RemoteProtocolError if it is malformed."""
        self._data += data
        # Run `_decode` until it yields None, which asks for more data, or until it ends.
        return list(iter(partial(next, self._steps, None), None))

    def _decode(self) -> Iterator[FileStart | bytes | FileEnd | None]:
        """Yield all events, and None where more data is needed."""
        for _ in range((yield from self._number())):
            name = b""
            while b"\0" not in name:
                if len(name) > MAX_NAME_BYTES:
                    raise RemoteProtocolError("malformed files: a name has no end")
                name += yield from self._take(8)
            size = yield from self._number()
            if size > self._left:
                raise RemoteProtocolError("malformed files: one is longer than the message")
            yield FileStart(name.partition(b"\0")[0].decode("utf-8", "surrogateescape"), size)
            while size:
                while not self._data:
                    yield None
                piece = yield from self._take(min(size, len(self._data)))
                size -= len(piece)
                yield piece
            yield FileEnd()
        if self._left >= 8:
            raise RemoteProtocolError("malformed files: something follows the last one")
        yield from self._take(self._left)  # files have no padding, but the message does
        self.done = True

    def _number(self) -> Generator[None, None, int]:
        return int.from_bytes((yield from self._take(8)), "little")

    def _take(self, count: int) -> Generator[None, None, bytes]:
        """The next bytes, as soon as they are there."""
        self._left -= count
        if self._left < 0:
            raise RemoteProtocolError("malformed files: the message ends too early")
        while len(self._data) < count:
            yield None
        taken, self._data = self._data[:count], self._data[count:]
        return taken
