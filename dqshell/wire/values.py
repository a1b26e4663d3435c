"""Encode and decode values, and the parameters of statements.

Everything is little-endian and aligned to words of 8 bytes. A text ends with a NUL, a blob begins with its length. Both
are padded to whole words, with arbitrary bytes (dqlite src/lib/serialize.h).

Text is UTF-8 with `surrogateescape`, because SQLite stores any bytes as text, and they must survive a round trip.

The parameters (7, "Ada") of a request take three words, which `encode_params` makes for messages.py:

    02 01 03 00 00 00 00 00    their number, and their types: INTEGER and TEXT
    07 00 00 00 00 00 00 00    7
    41 64 61 00 00 00 00 00    "Ada"

The values of rows have the same encoding. row_values.py decodes those in a loop of its own, which is tuned for speed.
"""

from collections.abc import Iterable, Sequence
from struct import Struct
from struct import error as struct_error
from typing import Final

from ..errors.classes import LocalProtocolError, RemoteProtocolError

type Value = int | float | str | bytes | None

type Params = Sequence[Value] | Encoded

# Type codes (SQLite's own, and three of dqlite's: src/protocol.h).
INTEGER: Final = 1
FLOAT: Final = 2
TEXT: Final = 3
BLOB: Final = 4
NULL: Final = 5
UNIXTIME: Final = 9
ISO8601: Final = 10
BOOLEAN: Final = 11
_TEXTS = (TEXT, ISO8601)
_INTEGERS = (INTEGER, UNIXTIME, BOOLEAN)

MAX_PARAMS = 255
"""The most parameters of a request with schema 0, which is the version of its format that counts them in one byte.

Servers do not notice an overflow. For more parameters, see `ManyParams`.
"""

_HAS_NUL = "the text has a NUL character, which dqlite cannot receive in text"
_NULL: Final = bytes(8)
_PADDING: Final = [bytes(8 - excess) for excess in range(8)]  # a text's NUL and padding, by its length modulo 8
_encode_float: Final = Struct("<d").pack
_encode_integer: Final = Struct("<q").pack
_decode_length: Final = Struct("<Q").unpack_from
_decode_float = Struct("<d").unpack_from
_decode_integer = Struct("<q").unpack_from


def encode_text(value: str) -> bytes:
    """Encode a text with NUL and padding. Raises LocalProtocolError if it contains a NUL or cannot be UTF-8."""
    data = value.encode() if value.isascii() else _encode_unicode(value)
    if "\0" in value:
        raise LocalProtocolError(_HAS_NUL)
    return data + _PADDING[len(data) & 7]


def _encode_unicode(value: str) -> bytes:
    try:
        return value.encode("utf-8", "surrogateescape")
    except UnicodeEncodeError:
        raise LocalProtocolError("the text has a lone surrogate, which is not a character") from None


def text_of(data: bytes) -> str:
    """The text with these bytes."""
    try:
        return data.decode()  # which is faster without arguments
    except UnicodeDecodeError:
        return data.decode("utf-8", "surrogateescape")


def decode_text(body: bytes, offset: int, end: int) -> tuple[str, int]:
    """The text at `offset`, and the offset after its padding. Raises RemoteProtocolError if it has no NUL."""
    nul = body.find(0, offset, end)
    if nul < 0:
        raise RemoteProtocolError("a text has no end")
    return text_of(body[offset:nul]), (nul + 8) & -8  # & -8 rounds down to a whole word


def encode_blob(value: bytes) -> bytes:
    """Encode a blob with length and padding."""
    return b"".join((len(value).to_bytes(8, "little"), value, bytes(-len(value) % 8)))


def decode_blob(body: bytes, offset: int, end: int) -> tuple[bytes, int]:
    """The blob at `offset`, and the offset after its padding. Raises RemoteProtocolError if it is incomplete."""
    start = offset + 8
    length: int = _decode_length(body, offset)[0] if start <= end else 0
    stop = start + length
    behind = (stop + 7) & -8
    if behind > end:
        raise RemoteProtocolError("a blob is longer than its message")
    return body[start:stop], behind


# The parameters of a statement.


def encode_params(params: Params) -> bytes:
    """Encode the parameters of a statement: their number, a byte for the type of each, padding, and the values.

    Without parameters, the result is empty. Raises LocalProtocolError.
    """
    if not params:
        return b""
    if isinstance(params, Encoded):
        return params.data
    if isinstance(params, dict):
        raise LocalProtocolError("parameters must be a sequence, not a dict")
    if len(params) > MAX_PARAMS:
        raise LocalProtocolError(f"{len(params)} parameters, but a statement can have at most {MAX_PARAMS}")
    return _encode_params(params, 1)


def _encode_params(params: Sequence[object], count_size: int) -> bytes:
    """`count_size` is the number of bytes in which the parameters are counted: 1 in schema 0, and 4 in schema 1."""
    codes: list[int] = []
    cells: list[bytes] = []
    try:
        for value in params:
            if isinstance(value, str):
                cells.append(encode_text(value))
                codes.append(TEXT)
            elif value is None:
                cells.append(_NULL)
                codes.append(NULL)
            elif type(value) is float:
                cells.append(_encode_float(value))
                codes.append(FLOAT)
            elif type(value) is int or type(value) is bool:
                cells.append(_encode_integer(value))
                codes.append(INTEGER)
            elif type(value) is bytes:
                cells.append(encode_blob(value))
                codes.append(BLOB)
            else:
                raise LocalProtocolError(f"an object of type {type(value).__name__} is not an SQL value")
    except LocalProtocolError as error:
        raise LocalProtocolError(f"parameter {len(codes) + 1}: {error}") from None
    except struct_error:
        problem = "SQLite cannot store an integer of more than 64 bits"
        raise LocalProtocolError(f"parameter {len(codes) + 1}: {problem}") from None
    count = len(codes).to_bytes(count_size, "little")
    return b"".join((count, bytes(codes), bytes(-(count_size + len(codes)) % 8), *cells))


class Encoded:
    """Parameters encoded in advance. Its length is their number. Raises LocalProtocolError."""

    def __init__(self, params: Sequence[Value]) -> None:
        self.data = encode_params(params)
        self._count = len(params)

    def __len__(self) -> int:
        return self._count


class ManyParams(Encoded):
    """Any number of parameters, counted in four bytes. They need a request with schema 1, and a server from 1.12 on."""

    def __init__(self, params: Sequence[Value]) -> None:
        self.data = _encode_params(params, 4)
        self._count = len(params)


def decode_params(body: bytes, offset: int, end: int, count_size: int = 1) -> tuple[tuple[Value, ...], int]:
    """The inverse of `encode_params`. Also returns the offset after the parameters. Raises RemoteProtocolError."""
    if offset == end:
        return (), offset
    start = offset + count_size
    count = int.from_bytes(body[offset:start], "little")
    codes = body[start : start + count]
    if len(codes) < count:
        raise RemoteProtocolError("parameters are cut off")
    values, offset = _decode_values(body, (start + count + 7) & -8, end, codes)
    return tuple(values), offset


def _decode_values(body: bytes, offset: int, end: int, codes: Iterable[int]) -> tuple[list[Value], int]:
    """Decode values of these types from `offset` on. Also returns the offset after them. Raises RemoteProtocolError.

    A Unix time or a boolean is the integer that was sent, an ISO 8601 time its text.
    """
    values: list[Value] = []
    for code in codes:
        if code in _TEXTS:
            text, offset = decode_text(body, offset, end)
            values.append(text)
            continue
        behind = offset + 8
        if behind > end:
            raise RemoteProtocolError("a value is cut off")
        if code in _INTEGERS:
            values.append(_decode_integer(body, offset)[0])
        elif code == FLOAT:
            values.append(_decode_float(body, offset)[0])
        elif code == NULL:
            values.append(None)
        elif code == BLOB:
            value, behind = decode_blob(body, offset, end)
            values.append(value)
        else:
            raise RemoteProtocolError(f"a value of the unknown type {code}")
        offset = behind
    return values, offset
