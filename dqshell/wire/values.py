"""Encode and decode values, and the parameters of statements.

Everything is little-endian and aligned to words of 8 bytes. A text ends with a NUL, a blob begins with its length. Both
are padded to whole words, with arbitrary bytes (dqlite src/lib/serialize.h).

Text is UTF-8 with `surrogateescape`, because SQLite stores any bytes as text, and they must survive a round trip.

The parameters (7, "Ada") of a request take three words, which `encode_params` makes for messages.py:

    02 01 03 00 00 00 00 00    their number, and their types: INTEGER and TEXT
    07 00 00 00 00 00 00 00    7
    41 64 61 00 00 00 00 00    "Ada"

`decode_values` reads the values of a row for rows.py. `Encoded.joined` is a shortcut for bulk inserts, which encodes
many fields of a text file without making an object for each.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from struct import Struct
from struct import error as struct_error
from typing import TypeAlias

from ..errors.classes import LocalProtocolError, RemoteProtocolError

Value = int | float | str | bytes | None

Params: TypeAlias = "Sequence[Value] | Encoded"

# Type codes (SQLite's own, and three of dqlite's: src/protocol.h).
INTEGER, FLOAT, TEXT, BLOB, NULL = range(1, 6)
UNIXTIME, ISO8601, BOOLEAN = 9, 10, 11
_TEXTS = (TEXT, ISO8601)
_INTEGERS = (INTEGER, UNIXTIME, BOOLEAN)

MAX_PARAMS = 255
"""The most parameters of a request with schema 0, which is the version of its format that counts them in one byte.

Servers do not notice an overflow. For more parameters, see `ManyParams`.
"""

_NONE = type(None)
_NULL = bytes(8)
_PADDING = [bytes(8 - excess) for excess in range(8)]  # the NUL and the padding of a text, by its length modulo 8
_TEXT_PADDING = [padding.decode() for padding in _PADDING]
_decode_float = Struct("<d").unpack_from
_decode_integer = Struct("<q").unpack_from


def encode_text(value: str) -> bytes:
    """Encode a text with NUL and padding. Raises LocalProtocolError if it contains a NUL or cannot be UTF-8."""
    try:
        data = value.encode()
    except UnicodeEncodeError:
        data = _encode_surrogates(value)
    if 0 in data:
        raise LocalProtocolError("the text has a NUL character, which dqlite cannot receive in text")
    return data + _PADDING[len(data) & 7]


def _encode_surrogates(value: str) -> bytes:
    try:
        return value.encode("utf-8", "surrogateescape")
    except UnicodeEncodeError:
        raise LocalProtocolError("the text has a lone surrogate, which is not a character") from None


def decode_text(body: bytes, offset: int, end: int) -> tuple[str, int]:
    """The text at `offset`, and the offset after its padding. Raises RemoteProtocolError if it has no NUL."""
    nul = body.find(0, offset, end)
    if nul < 0:
        raise RemoteProtocolError("a text has no end")
    return body[offset:nul].decode("utf-8", "surrogateescape"), (nul + 8) & -8  # & -8 rounds down to a whole word


def encode_blob(value: bytes) -> bytes:
    """Encode a blob with length and padding."""
    return b"".join((len(value).to_bytes(8, "little"), value, bytes(-len(value) % 8)))


def decode_blob(body: bytes, offset: int, end: int) -> tuple[bytes, int]:
    """The blob at `offset`, and the offset after its padding. Raises RemoteProtocolError if it is incomplete."""
    start = offset + 8
    stop = start + int.from_bytes(body[offset:start], "little")
    behind = (stop + 7) & -8
    if start > end or behind > end:
        raise RemoteProtocolError("a blob is longer than its message")
    return body[start:stop], behind


# The parameters of a statement.

_CODES: dict[type, int] = {int: INTEGER, bool: INTEGER, float: FLOAT, str: TEXT, bytes: BLOB, _NONE: NULL}
_ENCODERS: dict[type, Callable[..., bytes]] = {
    int: Struct("<q").pack,
    bool: Struct("<q").pack,
    float: Struct("<d").pack,
    str: encode_text,
    bytes: encode_blob,
    _NONE: lambda _: _NULL,
}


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


def _encode_params(params: Sequence[Value], count_size: int) -> bytes:
    """`count_size` is the number of bytes in which the parameters are counted: 1 in schema 0, and 4 in schema 1."""
    # Texts alone, as in an import, can be encoded faster. The quickest test for that case is to try to join them.
    try:
        joined = "".join(params) if not params or isinstance(params[0], str) else None  # type: ignore[arg-type]
    except TypeError:
        joined = None
    try:
        if joined is not None:
            codes = bytes((TEXT,)) * len(params)
            cells = [_encode_texts(params, joined)]  # type: ignore[arg-type]
        else:
            codes = bytes([_CODES[type(value)] for value in params])
            cells = [_ENCODERS[type(value)](value) for value in params]
    except (KeyError, LocalProtocolError, struct_error):
        raise _encoding_error(params) from None
    return b"".join((_header(codes, count_size), *cells))


def _header(codes: bytes, count_size: int = 1) -> bytes:
    return b"".join((len(codes).to_bytes(count_size, "little"), codes, bytes(-(count_size + len(codes)) % 8)))


def _encode_texts(values: Sequence[str], joined: str) -> bytes:
    """Like `encode_text` for each value, but fast for many ordinary texts. `joined` is `"".join(values)`."""
    if "\0" in joined:  # `encode_text` raises the error for a NUL
        return b"".join(map(encode_text, values))
    if joined.isascii():  # then the length of each text is its number of bytes
        parts = [""] * (2 * len(values))
        parts[::2] = values
        parts[1::2] = [_TEXT_PADDING[len(value) & 7] for value in values]
        return "".join(parts).encode()
    texts = _encode_surrogates("\0".join(values)).split(b"\0")
    encoded = [b""] * (2 * len(texts))
    encoded[::2] = texts
    encoded[1::2] = [_PADDING[len(data) & 7] for data in texts]
    return b"".join(encoded)


def _encoding_error(params: Sequence[Value]) -> LocalProtocolError:
    """The error for the first parameter that cannot be encoded. The quick ways to encode do not tell which it is."""
    for number, value in enumerate(params, 1):
        if type(value) not in _ENCODERS:
            return LocalProtocolError(
                f"parameter {number}: an object of type {type(value).__name__} is not an SQL value"
            )
        try:
            _ENCODERS[type(value)](value)
        except LocalProtocolError as error:
            return LocalProtocolError(f"parameter {number}: {error}")
        except struct_error:
            return LocalProtocolError(f"parameter {number}: SQLite cannot store an integer of more than 64 bits")
    raise AssertionError("nothing is wrong with them")


HOLE = b"\x7f" * 7  # keeps the place of a REAL among joined texts: with its NUL, it fills one word
_TO_NULS = bytes.maketrans(b" \xff", b"\0 ")  # for `_encode_joined`: padding to NULs, and 0xff back to spaces


class Encoded:
    """Parameters encoded in advance. Its length is their number. Raises LocalProtocolError."""

    def __init__(self, params: Sequence[Value]) -> None:
        self.data = encode_params(params)
        self._count = len(params)

    @classmethod
    def joined(cls, data: bytes, separator: bytes, codes: bytes, reals: Sequence[float] = ()) -> Encoded | None:
        """Encode texts joined by a one-byte separator, much faster than one by one. Returns None if that is impossible.

        `codes` has the type code of each value. In `data`, an empty text stands for a NULL, and HOLE for a REAL. The
        values of the REALs are in `reals`, in their order.
        """
        if not 0 < len(codes) <= MAX_PARAMS:
            return None
        encoded = _encode_joined(data, separator)
        if encoded is not None and reals:
            encoded = _with_reals(encoded, reals)
        if encoded is None:
            return None
        self = cls.__new__(cls)  # without __init__, which encodes values one by one
        self.data = _header(codes) + encoded
        self._count = len(codes)
        return self

    def __len__(self) -> int:
        return self._count


class ManyParams(Encoded):
    """Any number of parameters, counted in four bytes. They need a request with schema 1, and a server from 1.12 on."""

    def __init__(self, params: Sequence[Value]) -> None:
        self.data = _encode_params(params, 4)
        self._count = len(params)


def _encode_joined(data: bytes, separator: bytes) -> bytes | None:
    """Encode texts that are joined by separators. Returns None if they contain a byte that this method cannot keep.

    Each separator is turned into a tab, which `expandtabs` replaces by 1 to 8 spaces, up to the next multiple of 8.
    These spaces are turned into NULs, which is exactly the end and the padding that a text needs.
    """
    # A text must not contain a NUL. A line end would make `expandtabs` count from 0 again. And 0xff is needed below,
    # where it stands in for the spaces of the texts, so that those are not turned into NULs.
    if any(byte in data for byte in (b"\0", b"\n", b"\r", b"\xff")):
        return None
    if separator != b"\t" and b"\t" in data:
        return None
    to_tabs = bytes.maketrans(b" " + separator, b"\xff\t")
    return (data.translate(to_tabs) + b"\t").expandtabs(8).translate(_TO_NULS)


def _with_reals(texts: bytes, reals: Sequence[float]) -> bytes | None:
    """Replace each HOLE in the encoded texts by the next REAL. Returns None if other bytes look like holes."""
    between = texts.split(HOLE + b"\0")
    if len(between) != len(reals) + 1:
        return None
    parts = [b""] * (2 * len(reals) + 1)
    parts[::2] = between
    parts[1::2] = map(_ENCODERS[float], reals)
    return b"".join(parts)


def decode_params(body: bytes, offset: int, end: int, count_size: int = 1) -> tuple[tuple[Value, ...], int]:
    """The inverse of `encode_params`. Also returns the offset after the parameters. Raises RemoteProtocolError."""
    if offset == end:
        return (), offset
    start = offset + count_size
    count = int.from_bytes(body[offset:start], "little")
    codes = body[start : start + count]
    if len(codes) < count:
        raise RemoteProtocolError("parameters are cut off")
    values, offset = decode_values(body, (start + count + 7) & -8, end, codes)
    return tuple(values), offset


def decode_values(body: bytes, offset: int, end: int, codes: Iterable[int]) -> tuple[list[Value], int]:
    """Decode values of these types from `offset` on. Also returns the offset after them. Raises RemoteProtocolError.

    A Unix time or a boolean is the integer that was sent, an ISO 8601 time its text.
    """
    values: list[Value] = []
    for code in codes:
        if code in _TEXTS:  # as in decode_text, without the time for a call
            nul = body.find(0, offset, end)
            if nul < 0:
                raise RemoteProtocolError("a text has no end")
            values.append(body[offset:nul].decode("utf-8", "surrogateescape"))
            offset = (nul + 8) & -8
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
