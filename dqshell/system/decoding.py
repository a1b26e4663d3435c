"""Convert the bytes of scripts and of imported files to UTF-8, strictly.

The user names the encoding, or the first four bytes show which form of Unicode it is. No other encoding is guessed,
because a wrong guess would change values without any error.
"""

from __future__ import annotations

from codecs import getincrementaldecoder

from ..errors import InterfaceError

HEAD_BYTES = 4  # what `encoding_of` needs, unless the file is shorter


class WrongEncoding(InterfaceError):
    """A file has bytes that are not valid in `encoding`."""

    def __init__(self, message: str, encoding: str) -> None:
        super().__init__(message)
        self.encoding = encoding


def encoding_of(head: bytes, given: str = "") -> str:
    """The encoding of a file that begins with these bytes: the `given` one, or else UTF-8, UTF-16 or UTF-32."""
    import json

    return given or json.detect_encoding(head)


class Utf8Converter:
    """Converts a file from `encoding` to UTF-8, piece by piece. `name` is what messages call the file."""

    def __init__(self, name: str, encoding: str) -> None:
        self._name = name
        self._encoding = encoding
        self._decode = getincrementaldecoder(encoding)().decode
        self._newlines = 0
        self._returns = 0  # in Excel's "CSV (Macintosh)", carriage returns end the lines

    def convert(self, data: bytes) -> bytes:
        """The characters that this piece completes. An empty piece ends the file. Raises WrongEncoding."""
        try:
            converted = self._decode(data, not data).encode()
        except UnicodeError as error:
            problem = str(error)  # for example, that UTF-16 lacks its byte order mark
            if isinstance(error, UnicodeDecodeError):
                self._count_lines(error.object[: error.start])
                line = 1 + (self._newlines or self._returns)
                problem = f"line {line} has the byte 0x{error.object[error.start]:02x}"
            shown = self._encoding.removesuffix("-sig").upper()
            raise WrongEncoding(f"{self._name} is not valid {shown}: {problem}", self._encoding) from None
        self._count_lines(converted)
        return converted

    def _count_lines(self, data: bytes) -> None:
        self._newlines += data.count(b"\n")
        if not self._newlines:
            self._returns += data.count(b"\r")
