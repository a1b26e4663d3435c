"""Convert the bytes of scripts and of imported files to UTF-8, strictly.

The user names the encoding, or the first four bytes show which form of Unicode it is. No other encoding is guessed,
because a wrong guess would change values without any error.
"""

from codecs import getincrementaldecoder
from collections.abc import Iterable, Iterator
from itertools import chain
lazy import json

from ..errors import InterfaceError


class WrongEncoding(InterfaceError):
    """A file has bytes that are not valid in `encoding`. It `is_mixed` if it also has valid UTF-8 beyond ASCII."""

    def __init__(self, message: str, encoding: str, is_mixed: bool = False) -> None:
        super().__init__(message)
        self.encoding = encoding
        self.is_mixed = is_mixed


def encoding_of(head: bytes, given: str = "") -> str:
    """The encoding of a file that begins with these bytes: the `given` one, or else UTF-8, UTF-16 or UTF-32."""
    return given or json.detect_encoding(head)


def recoded(pieces: Iterable[bytes], encoding: str, name: str) -> Iterator[bytes]:
    """Convert the pieces of the file with this `name` from `encoding` to UTF-8. Raises WrongEncoding."""
    decode = getincrementaldecoder(encoding)().decode
    problem = f"{name} is not valid {encoding.removesuffix('-sig').upper()}"
    newlines = returns = 0  # in Excel's "CSV (Macintosh)", carriage returns end the lines
    is_ascii = True
    for piece in chain(pieces, [b""]):
        try:
            data = decode(piece, not piece).encode()
        except UnicodeDecodeError as error:
            before, byte = error.object[: error.start], error.object[error.start]
            line = 1 + (newlines + before.count(b"\n") or returns + before.count(b"\r"))
            is_mixed = encoding.startswith("utf-8") and (not is_ascii or _is_mostly_utf8(error.object))
            raise WrongEncoding(f"{problem}: line {line} has the byte 0x{byte:02x}", encoding, is_mixed) from None
        except UnicodeError as error:  # for example, UTF-16 lacks its byte order mark
            raise WrongEncoding(f"{problem}: {error}", encoding) from None
        is_ascii = is_ascii and data.isascii()
        newlines += data.count(b"\n")
        if not newlines:
            returns += data.count(b"\r")
        if data:  # otherwise the piece is only a part of a character
            yield data


def _is_mostly_utf8(data: bytes) -> bool:
    """Whether at least half of the characters beyond ASCII are valid. In Windows-1252, a few may be so by chance."""
    text = data.decode("utf-8", "replace")
    return 2 * text.count("\ufffd") <= sum(not character.isascii() for character in text)
