"""Decode the CBOR (RFC 8949), a binary form of JSON, in which Kubernetes may store custom resources.

object_values.py calls this for a stored value that begins with MAGIC. Only what JSON can express is accepted.
Kubernetes writes texts as byte strings, so those are decoded as texts, too:

    d9d9f7   a1             44 6b696e64   43 466f6f
    MAGIC    a map of one   "kind"        "Foo"         is {"kind": "Foo"}
"""

from base64 import b64encode
from math import isfinite
from struct import unpack
from typing import Any

from .protobuf import MAX_NESTING_DEPTH, Undecodable, too_deep

MAGIC = b"\xd9\xd9\xf7"

_POSITIVE, _NEGATIVE, _BYTES, _TEXT, _ARRAY, _MAP, _TAG, _OTHER = range(8)
_SIMPLE = {20: False, 21: True, 22: None}
_FLOATS = {25: ">e", 26: ">f", 27: ">d"}
_BASE64_TAG = 22
_NOT_JSON = "it has CBOR that JSON cannot express"


def decode(data: bytes) -> Any:
    """Decode one item that fills all of the data. Raises Undecodable."""
    reader = _Reader(data)
    value = reader.item(0)
    if reader.offset != len(data):
        raise Undecodable("it has bytes after the end of its CBOR")
    return value


class _Reader:
    def __init__(self, data: bytes) -> None:
        self.data = data
        self.offset = 0

    def take(self, count: int) -> bytes:
        self.offset += count
        if self.offset > len(self.data):
            raise Undecodable("the stored value is truncated")
        return self.data[self.offset - count : self.offset]

    def _argument(self, minor: int) -> bytes:
        """Read the number that belongs to an item: its value, its length or its tag."""
        if minor < 24:
            return bytes([minor])
        if minor > 27:  # reserved, or of indefinite length
            raise Undecodable("it has CBOR that Kubernetes does not write")
        return self.take(1 << (minor - 24))  # 1, 2, 4 or 8 bytes

    def item(self, depth: int, tag: int | None = None) -> Any:
        if depth > MAX_NESTING_DEPTH:
            raise too_deep()
        # The first byte has the type, and either a small number or the size of the number that follows.
        major, minor = divmod(self.take(1)[0], 32)
        argument = self._argument(minor)
        number = int.from_bytes(argument, "big")
        if major in (_BYTES, _TEXT):
            text = self.take(number)
            if tag == _BASE64_TAG:
                text = b64encode(text)
            return text.decode("utf-8", "replace")
        if major in (_POSITIVE, _NEGATIVE):
            return number if major == _POSITIVE else -1 - number
        if major == _ARRAY:
            return [self.item(depth + 1) for _ in range(number)]
        if major == _MAP:
            pairs = [(self.item(depth + 1), self.item(depth + 1)) for _ in range(number)]
            if not all(isinstance(key, str) for key, _ in pairs):
                raise Undecodable(_NOT_JSON)
            return dict(pairs)
        if major == _TAG:
            return self.item(depth + 1, number)
        return _simple_or_float(minor, argument)


def _simple_or_float(minor: int, argument: bytes) -> bool | float | None:
    """Decode false, true, null or a finite float. JSON has no other value of the last major type."""
    if minor in _SIMPLE:
        return _SIMPLE[minor]
    if minor in _FLOATS:
        real: float = unpack(_FLOATS[minor], argument)[0]
        if isfinite(real):
            return real
    raise Undecodable(_NOT_JSON)
