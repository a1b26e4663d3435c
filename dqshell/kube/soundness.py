"""Tell quickly that a protobuf value is sound, without decoding it. `kube top` asks this of every object.

The answer is one-sided: yes means that `values.decode` would succeed, and know every field. After a no, ask that.
"""

from __future__ import annotations

from collections.abc import Callable

from .protobuf import METADATA, SIZED, SPECIAL, VARINT, Undecodable, fields_of, is_known, parts, varint
from .values import PROTOBUF, type_name

_SMALL = 400_000  # bytes; such a value cannot have too many parts
_REMEMBERED = 8_000_000  # bytes of sound parts
_PER_PART = 100  # bytes that Python needs besides
_OBJECT = 2 << 3 | SIZED  # the tag of the object in the envelope
_ENDINGS = (b"", b"\x1a\0\x22\0")  # after the object: an empty encoding and content type


class _Message:
    """A type of message, prepared for a quick walk over its fields."""

    def __init__(self, read: Callable[[bytes], object] | None = None) -> None:
        self.read = read  # decodes a special type, which is not walked
        self.tags: dict[int, _Message | None] = {}  # the type of each field that is a message, else None
        self.sound: set[bytes] = set()  # messages of this type that have passed before


class Soundness:
    """Checks values, and remembers their sound parts, because objects have many in common."""

    def __init__(self) -> None:
        self._types: dict[str, _Message] = {}
        self._kinds: dict[bytes, _Message] = {}  # by the header of their values
        self._size = 0
        self._metadata = self._type(METADATA)

    def is_sound(self, value: bytes) -> bool:
        if not value.startswith(PROTOBUF) or len(value) > _SMALL:
            return False
        if self._size > _REMEMBERED:
            self._size = 0
            for message in self._types.values():
                message.sound.clear()
        try:
            # After the magic bytes come a tag, a length of one byte, and that many bytes.
            header = value[: len(PROTOBUF) + 2 + value[len(PROTOBUF) + 1]]  # with apiVersion and kind
            if header not in self._kinds:
                self._kinds[header] = self._kind(header)
            size, offset = varint(value, len(header) + 1)
            self._walk(self._kinds[header], value[offset : offset + size])
        except (ValueError, LookupError):
            return False
        has_object = value[len(header)] == _OBJECT and 0 < size <= len(value) - offset
        return has_object and value[offset + size :] in _ENDINGS

    def _kind(self, header: bytes) -> _Message:
        """The type that a header names. Raises ValueError, or LookupError if it is not a known kind."""
        [names] = parts(header[len(PROTOBUF) :], 1)
        name = type_name(*(part.decode() for part in parts(names, 1, 2)))
        if not is_known(name) or fields_of(name)[0][1].type != METADATA:
            raise LookupError(name)
        return self._type(name)

    def _type(self, name: str) -> _Message:
        if name in self._types:
            return self._types[name]
        self._types[name] = message = _Message(SPECIAL.get(name))
        if name in SPECIAL:
            return message
        for number, field in fields_of(name)[0].items():
            if field.type == "[]string":  # rare, and wrapped in a way of its own
                continue
            inner = None if field.convert else self._type(field.type)
            if field.shape == "{}":  # protobuf writes each entry of a map as a message with a key and a value
                entry = self._types.setdefault(f"{{}}{field.type}", _Message())
                entry.tags = {1 << 3 | SIZED: None, 2 << 3 | SIZED: inner}
                inner = entry
            wire_type = VARINT if field.is_number else SIZED
            message.tags[number << 3 | wire_type] = inner
        return message

    def _walk(self, message: _Message, data: bytes) -> None:
        """Check each field of a message. Raises Undecodable, or LookupError for an unknown field or a missing byte."""
        # This runs for each field of each object, so it reads tags and sizes itself instead of calling `fields`.
        tags, offset, end = message.tags, 0, len(data)
        while offset < end:
            tag = data[offset]
            if tag > 127:  # a varint of two bytes
                offset += 1
                tag += data[offset] - 1 << 7
            inner, size = tags[tag], data[offset + 1]
            offset += 2
            if size > 127:
                size, offset = varint(data, offset - 1)
            if tag & 7 == VARINT:
                continue
            offset += size
            if inner is self._metadata:  # no two are the same
                self._walk(inner, data[offset - size : offset])
            elif inner is not None and (part := data[offset - size : offset]) not in inner.sound:
                if inner.read:
                    inner.read(part)
                else:
                    self._walk(inner, part)
                inner.sound.add(part)
                self._size += size + _PER_PART
        if offset != end:
            raise Undecodable("it is cut off")
