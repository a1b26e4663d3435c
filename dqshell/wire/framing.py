"""Cut the byte stream into frames, and make frames.

TCP delivers bytes in arbitrary pieces, and a frame is one whole message. It has a header of one word, which is 8 bytes,
and a body of whole words (dqlite src/message.h). This is the request that removes the node 2, in little-endian:

    01 00 00 00   0e     00       00 00    02 00 00 00 00 00 00 00
    words in      type   schema   unused   the body
    the body

The schema is the version of the body's layout, and has nothing to do with SQL. messages.py interprets the bodies. A
connection begins with the client's HANDSHAKE, which is not answered.
"""

from struct import Struct

from ..errors.classes import LocalProtocolError, RemoteProtocolError

HANDSHAKE = (1).to_bytes(8, "little")
"""The protocol's version, the first thing that a client sends (dqlite src/protocol.h)."""

FAILURE, SERVER, WELCOME, SERVERS, DB, STMT, RESULT, ROWS, EMPTY, FILES, METADATA = range(11)
"""The types of responses (dqlite src/protocol.h)."""

MAX_SMALL_BODY_BYTES = 1 << 20
MAX_LARGE_BODY_BYTES = 1 << 31
"""The longest bodies that a FrameReader accepts, by the type of the response:

    ROWS        MAX_LARGE_BODY_BYTES (2 GiB), because one row can hold several values of 1e9 bytes
    FAILURE     the same, because a server may put such rows in front of the failure
    FILES       as long as a header can express, because this body is never held in memory
    all others  MAX_SMALL_BODY_BYTES (1 MiB)
"""

_LIMITS = dict.fromkeys(range(METADATA + 1), MAX_SMALL_BODY_BYTES) | {
    FAILURE: MAX_LARGE_BODY_BYTES,
    ROWS: MAX_LARGE_BODY_BYTES,
    FILES: 8 * 0xFFFFFFFF,
}
_LARGE_RESPONSE_TYPES = (FAILURE, ROWS, FILES)

HEADER = Struct("<IBBxx")
_decode_header = HEADER.unpack_from


class Frame:
    """One message: its type, its schema and its body, a whole number of words."""

    def __init__(self, type: int, schema: int, body: bytes) -> None:
        self.type = type
        self.schema = schema
        self.body = body

    def __repr__(self) -> str:
        return f"Frame({self.type}, {self.schema}, {self.body!r})"


class PeerSpeaksHttp(RemoteProtocolError):
    """The answer is that of a web server, as in front of the nodes of LXD."""


class PeerSpeaksTls(RemoteProtocolError):
    """The answer is a record of TLS, as from a node that needs certificates."""


class FilesStart(Frame):
    """The start of a FILES response, whose body of `length` bytes is still arriving. `body` is empty.

    Read the body with `FrameReader.take_body`, and decode it with `FilesDecoder`.
    """

    def __init__(self, schema: int, length: int) -> None:
        super().__init__(FILES, schema, b"")
        self.length = length


def encode_frame(type: int, schema: int, body: bytes) -> bytes:
    """Encode header and body. Raises LocalProtocolError if the body is empty, not in whole words, or 4 GiB or longer.

    Old servers crash on an empty body, and store its length in 32 bits (dqlite src/conn.c).
    """
    length = len(body)
    if length % 8 or not 0 < length < 1 << 32:
        raise LocalProtocolError(f"a message cannot have {length} bytes")
    return HEADER.pack(length // 8, type, schema) + body


class FrameReader:
    """Cuts a server's data into frames, however it is split up.

    Feed it received data, then take frames until there are no more:

        reader.feed(sock.recv(65536))
        while (frame := reader.next_frame()) is not None:
            ...

    The body of a FILES response can be larger than memory, so it is passed on as it arrives:

        files = FilesDecoder(start.length)  # start: the FilesStart that next_frame() returned
        while not files.done:
            for event in files.feed(reader.take_body()):
                ...  # FileStart, bytes, FileEnd
            if not files.done:
                reader.feed(sock.recv(65536))

    The length in a header never causes an allocation. After a RemoteProtocolError, every further call raises it again.
    """

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._at = 0  # start of the next frame in the buffer
        self._owed = 0  # bytes of a FILES body that were not taken yet
        self._awaits_first = True  # no frame has arrived yet

    def feed(self, data: bytes | bytearray | memoryview) -> None:
        """Add received data, which is copied."""
        if self._at:
            del self._buffer[: self._at]
            self._at = 0
        self._buffer += data

    def next_frame(self) -> Frame | None:
        """The next frame, or None if more data is needed.

        Raises RemoteProtocolError for a header that dqlite would not send: an unknown type, no body, or a body above
        the limit (see MAX_LARGE_BODY_BYTES). Raises LocalProtocolError if a FILES body was not taken completely.
        """
        if self._owed:
            raise LocalProtocolError("the files of the previous response have not been taken")
        buffer, at = self._buffer, self._at
        available = len(buffer) - at
        if self._awaits_first and available >= 5:
            _check_stranger(bytes(buffer[:8]))
        if available < 8:
            return None
        words, kind, schema = _decode_header(buffer, at)
        length = words * 8
        if not 0 < length <= _LIMITS.get(kind, 0):
            raise RemoteProtocolError(_complaint(kind, length, bytes(buffer[at : at + 8]), self._awaits_first))
        start = at + 8
        if kind == FILES:
            self._awaits_first = False
            self._at = start
            self._owed = length
            return FilesStart(schema, length)
        if available < 8 + length:
            return None
        self._awaits_first = False
        self._at = stop = start + length
        return Frame(kind, schema, bytes(memoryview(buffer)[start:stop]))

    @property
    def has_rows(self) -> bool:
        """Whether the next frame is a ROWS response that has arrived completely."""
        available = len(self._buffer) - self._at
        if available < 8:
            return False
        words, kind, _ = _decode_header(self._buffer, self._at)
        return bool(kind == ROWS and available >= 8 + words * 8)

    def put_back(self, frame: Frame) -> None:
        """Undo the last `next_frame`, which returned this frame. Nothing may have been fed since."""
        if isinstance(frame, FilesStart):
            self._at, self._owed = self._at - 8, 0
        else:
            self._at -= 8 + len(frame.body)

    def take_body(self) -> bytes:
        """The part of a FILES body that has arrived and was not taken; b"" if there is none."""
        start = self._at
        self._at = stop = min(start + self._owed, len(self._buffer))
        self._owed -= stop - start
        return bytes(memoryview(self._buffer)[start:stop])

    @property
    def at_boundary(self) -> bool:
        """Whether the stream may end here without cutting off a message."""
        return self._at == len(self._buffer) and not self._owed


def _check_stranger(head: bytes) -> None:
    """Raise RemoteProtocolError if the stream begins like HTTP or TLS.

    Five bytes must suffice, because a TLS alert is shorter than our header. A TLS record begins with 0x15 (alert) or
    0x16 (handshake), and with a version from 3.1 to 3.4.

    As a header of dqlite, those three bytes would announce a body of 500 KiB or more. A first response is that long
    only if it has one of the _LARGE_RESPONSE_TYPES. So the fifth byte, which would be the type, tells the two apart.
    """
    if head.startswith(b"HTTP/"):
        raise PeerSpeaksHttp("the peer speaks HTTP, not dqlite")
    if head[0] in (0x15, 0x16) and head[1] == 3 and 1 <= head[2] <= 4 and head[4] not in _LARGE_RESPONSE_TYPES:
        raise PeerSpeaksTls("the peer speaks TLS")


def _complaint(kind: int, length: int, head: bytes, is_first: bool) -> str:
    if kind not in _LIMITS and is_first:
        return f"not a dqlite response: {head.decode('latin-1')!a}"
    if kind not in _LIMITS:  # the peer has spoken dqlite before, so it may be a newer release
        return f"a response of the unknown type {kind}: {head.decode('latin-1')!a}"
    if not length and is_first:
        return f"something replies, but not as a dqlite node does (a message of type {kind} without a body)"
    if not length:
        return f"a response of type {kind} without a body"
    return f"a response of type {kind} that claims to have {length} bytes"
