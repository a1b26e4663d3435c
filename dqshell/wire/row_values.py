"""Decode the headers and values of rows, whose format rows.py describes.

A long result spends much of its time here, so this is one of the modules that a package compiles.
"""

import sys
from typing import Any

from ..errors.classes import RemoteProtocolError
from .values import BLOB, BOOLEAN, FLOAT, INTEGER, ISO8601, NULL, TEXT, UNIXTIME, Value, decode_blob, decode_text

_CONVERTED = {UNIXTIME: INTEGER, ISO8601: TEXT, BOOLEAN: INTEGER}  # dqlite's own types, and how each is sent
_MAX_CACHED_HEADERS = 1000
# Compiled code searches and cuts a str much faster than bytes. So a body is copied into one, unless it is very long.
_MAX_COPIED_BYTES = 1 << 16


class Headers:
    """Decodes the headers of rows with `count` columns, and remembers them in `known`, because most of them repeat."""

    def __init__(self, count: int) -> None:
        self.count = count
        self.words = (count + 15) // 16  # the size of a header
        self.known: dict[int | bytes, list[int]] = {}
        self.has_converted = False  # whether a header had one of dqlite's own types

    def learn(self, key: int | bytes, header: bytes) -> list[int]:
        """SQLite's type for each value of a row with this header. Raises RemoteProtocolError."""
        if not self.count:
            raise RemoteProtocolError("a row without columns")
        codes = [code for byte in header for code in (byte & 15, byte >> 4)][: self.count]
        if any(code in _CONVERTED for code in codes):
            self.has_converted = True
            codes = [_CONVERTED.get(code, code) for code in codes]
        if len(self.known) >= _MAX_CACHED_HEADERS:
            self.known.clear()
        self.known[key] = codes
        return codes


def decode_rows(body: bytes, start: int, stop: int, end: int, headers: Headers) -> tuple[list[tuple[Value, ...]], int]:
    """Decode the rows that begin at the offset `start` or later, and before `stop`. None may reach beyond `end`.

    Also returns the offset after the last one. Raises RemoteProtocolError.
    """
    try:
        rows, behind = _decode(body, start, stop, end, headers)
    except IndexError:
        raise RemoteProtocolError("a value is cut off") from None
    if behind > end:
        raise RemoteProtocolError("a value is cut off")
    return rows, behind


def _decode(body: bytes, start: int, stop: int, end: int, headers: Headers) -> tuple[list[tuple[Value, ...]], int]:
    """The loop of `decode_rows`. To save time, it leaves the bounds of numbers to the views, which raise IndexError."""
    integers, reals = _as_numbers(body, end)
    chars = body.decode("latin-1") if len(body) <= _MAX_COPIED_BYTES else ""
    known, header_words = headers.known, headers.words
    rows: list[tuple[Value, ...]] = []
    row: list[Value] = [None] * headers.count
    word, stop_word = start // 8, stop // 8
    while word < stop_word:
        key = integers[word] if header_words == 1 else body[word * 8 : (word + header_words) * 8]
        codes = known.get(key) or headers.learn(key, body[word * 8 : (word + header_words) * 8])
        word += header_words
        for place, code in enumerate(codes):
            if code == INTEGER:
                row[place] = integers[word]
            elif code == TEXT:
                at = word * 8
                nul = chars.find("\0", at)
                if nul >= 0 and (text := chars[at:nul]).isascii():
                    row[place], word = text, nul // 8
                else:
                    row[place], behind = decode_text(body, at, end)
                    word = behind // 8 - 1
            elif code == FLOAT:
                row[place] = reals[word]
            elif code == NULL:
                row[place] = None
            elif code == BLOB:
                row[place], behind = decode_blob(body, word * 8, end)
                word = behind // 8 - 1
            else:
                raise RemoteProtocolError(f"a value of the unknown type {code}")
            word += 1  # until here, it was the last word of the value
        rows.append(tuple(row))
    return rows, word * 8


def _as_numbers(body: bytes, end: int) -> tuple[Any, Any]:
    """Two views of the little-endian words before `end`: as integers, and as floats."""
    words = memoryview(body)[:end]
    if sys.byteorder == "little":
        return words.cast("q"), words.cast("d")
    backwards = memoryview(body[:end][::-1])
    return backwards.cast("q")[::-1], backwards.cast("d")[::-1]
