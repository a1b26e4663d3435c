"""Decode the values of rows, whose format rows.py describes.

A long result spends much of its time here, so this is one of the modules that a package compiles.
"""

import sys
from typing import Any

from ..errors.classes import RemoteProtocolError
from .values import BLOB, BOOLEAN, FLOAT, INTEGER, ISO8601, NULL, TEXT, UNIXTIME, Value, decode_blob, decode_text

# Compiled code searches and cuts a str much faster than bytes. So a body is copied into one, unless it is very long.
_MAX_COPIED_BYTES = 1 << 16


class RowReader:
    """Decodes rows of `count` columns. `has_converted` says whether a value had one of dqlite's own types."""

    def __init__(self, count: int) -> None:
        self.count = count
        self.has_converted = False

    def read(self, body: bytes, start: int, stop: int, end: int) -> tuple[list[tuple[Value, ...]], int]:
        """Decode the rows that begin at the offset `start` or later, and before `stop`. None may reach beyond `end`.

        Also returns the offset after the last one. Raises RemoteProtocolError.
        """
        if not self.count:
            raise RemoteProtocolError("a row without columns")
        try:
            rows, behind = self._read(body, start, stop, end)
        except IndexError:
            raise RemoteProtocolError("a value is cut off") from None
        if behind > end:
            raise RemoteProtocolError("a value is cut off")
        return rows, behind

    def _read(self, body: bytes, at: int, stop: int, end: int) -> tuple[list[tuple[Value, ...]], int]:
        """To save time, this leaves the bounds of numbers to the views, which raise IndexError."""
        integers, reals = _as_numbers(body, end)
        chars = body.decode("latin-1") if len(body) <= _MAX_COPIED_BYTES else ""
        header_bytes = (self.count + 15) // 16 * 8
        rows: list[tuple[Value, ...]] = []
        row: list[Any] = [None] * self.count
        while at < stop:
            header = at
            at += header_bytes
            for place in range(self.count):
                two_codes = body[header + place // 2]
                code = two_codes >> 4 if place % 2 else two_codes & 15
                if code > NULL:
                    code = self._sent_as(code)
                if code == INTEGER:
                    row[place] = integers[at // 8]
                    at += 8
                elif code == TEXT:
                    nul = chars.find("\0", at)
                    if nul >= 0 and (text := chars[at:nul]).isascii():
                        row[place], at = text, nul // 8 * 8 + 8
                    else:
                        row[place], at = decode_text(body, at, end)
                elif code == FLOAT:
                    row[place] = reals[at // 8]
                    at += 8
                elif code == NULL:
                    row[place] = None
                    at += 8
                elif code == BLOB:
                    row[place], at = decode_blob(body, at, end)
                else:
                    raise RemoteProtocolError(f"a value of the unknown type {code}")
            rows.append(tuple(row))
        return rows, at

    def _sent_as(self, code: int) -> int:
        """SQLite's type for one of dqlite's own. An unknown one stays as it is."""
        self.has_converted = True
        if code == ISO8601:
            return TEXT
        return INTEGER if code in (UNIXTIME, BOOLEAN) else code


def _as_numbers(body: bytes, end: int) -> tuple[Any, Any]:
    """Two views of the little-endian words before `end`: as integers, and as floats."""
    words = memoryview(body)[:end]
    if sys.byteorder == "little":
        return words.cast("q"), words.cast("d")
    backwards = memoryview(body[:end][::-1])
    return backwards.cast("q")[::-1], backwards.cast("d")[::-1]
