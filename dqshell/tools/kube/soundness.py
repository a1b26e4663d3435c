"""Check quickly that a protobuf value is undamaged, without decoding it. `kube top` checks every object in this way.

A value is "sound" if `values.decode` would succeed, and would know every field. Only a yes from `is_sound` is certain.
After a no, the value may still be sound, and the caller must decode it to find out.

A value is an envelope with the kind and the message of a Kubernetes object. The check walks over the fields of that
message, and tests only that each tag is known and each length fits. Two caches save most of the walk:

    parts     a nested message that has passed before, such as the same container in 1,000 pods, is not walked again
    shapes    the pods web-1 and web-2 may differ only inside their texts and numbers. A shape is a bit mask that hides
              those. A value that equals a sound one under the mask is sound, too, once its embedded JSON has passed

On the tables of `./dev bench kube`, decoding every value makes `kube top` take 3.5 times the CPU time with 10,000 small
Pods, and 8.5 times with 20,000 large ones. With 200,000 Pods, leaving out only the shapes makes it take 1.9 times the
CPU time.

In protobuf, each field begins with a tag: its number shifted left by three bits, plus its wire type. That type is
VARINT for a number, or SIZED for a length and so many bytes. A varint has seven bits in each byte, whose highest bit
says that another byte follows.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from itertools import pairwise
from struct import Struct

from .protobuf import METADATA, SIZED, SPECIAL, VARINT, Undecodable, fields_of, is_known, parts, varint
from .values import PROTOBUF, type_name

_SMALL_VALUE_BYTES = 400_000  # up to this size, a value cannot exceed the decoder's limit on nested messages
_MAX_CACHED_BYTES = 8_000_000  # bytes of sound parts
_OVERHEAD_BYTES_PER_PART = 100
_OBJECT_TAG = 2 << 3 | SIZED  # the tag of the object in the envelope
_ENDINGS = (b"", b"\x1a\0\x22\0")  # after the object: an empty encoding and content type
_TIMES = ("meta.v1.Time", "meta.v1.MicroTime")
_EMBEDDED_JSON = ("meta.v1.FieldsV1", "pkg.runtime.RawExtension")  # both are read in the same way
_MAX_SHAPES_PER_LENGTH = 3
# Making a shape costs as much as several walks. So wait until this many values of one length have fitted no shape.
_MIN_MISFITS_FOR_SHAPE = 64


class _Message:
    """A type of message, prepared for a quick walk over its fields."""

    def __init__(self, name: str = "") -> None:
        self.name = name
        self.read: Callable[[bytes], object] | None = SPECIAL.get(name)  # decodes a special type, which is not walked
        self.tags: dict[int, _Message | None] = {}  # by tag: the field's type if it is a message, else None
        self.sound: set[bytes] = set()  # messages of this type that have passed before


@dataclass
class _Shape:
    """The tags and sizes of a sound value, without its texts and numbers.

    Where there are very many objects, a program has made them from one pattern, and most have the same shape. A value
    and the mask, each as one long integer, are compared in a few steps, however many fields there are.
    """

    layout: Struct  # cuts a value into pieces of protobuf and embedded JSON, in turn; the JSON is checked separately
    mask: int  # the bits of the protobuf that must be the same, such as those of tags and sizes
    fixed: int  # the values of those bits


class Soundness:
    """Checks values, and remembers their sound parts and their shapes, because objects have many in common."""

    def __init__(self) -> None:
        self._types: dict[str, _Message] = {}
        self._kinds: dict[bytes, _Message] = {}  # by the header of their values
        self._shapes: dict[int, list[_Shape]] = {}  # by the length of their values, the newest first
        self._misfits: Counter[int] = Counter()  # the number of values of each length that have fitted no shape
        self._size = 0
        self._metadata = self._type(METADATA)
        self._json = self._type(_EMBEDDED_JSON[0])

    def is_sound(self, value: bytes) -> bool:
        if not value.startswith(PROTOBUF) or len(value) > _SMALL_VALUE_BYTES:
            return False
        if self._size > _MAX_CACHED_BYTES:
            self._size = 0
            self._shapes.clear()
            self._misfits.clear()
            for message in self._types.values():
                message.sound.clear()
        try:
            return self._fits_a_shape(value) or self._is_sound_throughout(value)
        except (ValueError, LookupError):
            return False

    def _fits_a_shape(self, value: bytes) -> bool:
        """Whether the value has the shape of a sound one. Raises Undecodable if its embedded JSON is malformed."""
        for shape in self._shapes.get(len(value), ()):
            pieces = shape.layout.unpack(value)
            if _as_number(pieces) & shape.mask == shape.fixed:
                for part in pieces[1::2]:
                    if part not in self._json.sound:
                        self._check(self._json, part)
                return True
        return False

    def _is_sound_throughout(self, value: bytes) -> bool:
        """Walk over the whole value, and at times remember its shape. Raises ValueError or LookupError."""
        # After the magic bytes come a tag, a length of one byte, and that many bytes.
        header = value[: len(PROTOBUF) + 2 + value[len(PROTOBUF) + 1]]  # with apiVersion and kind
        if header not in self._kinds:
            self._kinds[header] = self._kind(header)
        size, start = varint(value, len(header) + 1)
        end = start + size
        if value[len(header)] != _OBJECT_TAG or not start < end <= len(value) or value[end:] not in _ENDINGS:
            return False
        self._walk(self._kinds[header], value[start:end])
        self._misfits[len(value)] += 1
        misfits = self._misfits[len(value)]
        # Make a shape only when the count is a power of two, so that little time is wasted if all objects differ.
        if misfits >= _MIN_MISFITS_FOR_SHAPE and misfits.bit_count() == 1:
            shape = _shape_of(self._kinds[header], value, start, end)
            self._shapes[len(value)] = [shape, *self._shapes.get(len(value), ())][:_MAX_SHAPES_PER_LENGTH]
            self._size += 2 * len(value)
        return True

    def _kind(self, header: bytes) -> _Message:
        """The type that a header names. Raises ValueError, or LookupError if it is not a known kind.

        The header's field 1 has the apiVersion and the kind. A type counts as a kind only if its own field 1 is the
        metadata. `fields_of(name)[0]` has the fields of a type by number.
        """
        [names] = parts(header[len(PROTOBUF) :], 1)
        name = type_name(*(part.decode() for part in parts(names, 1, 2)))
        if not is_known(name) or fields_of(name)[0][1].type != METADATA:
            raise LookupError(name)
        return self._type(name)

    def _type(self, name: str) -> _Message:
        """The type with this name, prepared on first use, together with the types of all its fields."""
        if name in self._types:
            return self._types[name]
        self._types[name] = message = _Message(name)
        if name in SPECIAL:
            return message
        for number, field in fields_of(name)[0].items():
            if field.type == "[]string":  # rare and encoded specially, so an object with it gets a no
                continue
            inner = None if field.convert else self._type(field.type)  # only a scalar has `convert`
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
                tag += data[offset] - 1 << 7  # the 1 takes away the highest bit of the first byte
            inner, size = tags[tag], data[offset + 1]
            offset += 2
            if size > 127:
                size, offset = varint(data, offset - 1)
            if tag & 7 == VARINT:
                continue
            offset += size
            if inner is self._metadata:  # not cached, because each object has other metadata
                self._walk(inner, data[offset - size : offset])
            elif inner is not None and (part := data[offset - size : offset]) not in inner.sound:
                self._check(inner, part)
        if offset != end:
            raise Undecodable("the stored value is truncated")

    def _check(self, message: _Message, part: bytes) -> None:
        """Check a part that is new, and remember it. Raises as `_walk` does."""
        if message.read:
            message.read(part)
        else:
            self._walk(message, part)
        message.sound.add(part)
        self._size += len(part) + _OVERHEAD_BYTES_PER_PART


def _shape_of(kind: _Message, value: bytes, start: int, end: int) -> _Shape:
    """The shape of a sound value, whose object lies between two offsets."""
    mask = bytearray(b"\xff" * len(value))
    cuts = [0, len(value)]
    messages = [(kind, start, end)]
    while messages:
        message, offset, end = messages.pop()
        while offset < end:
            tag, after_tag = varint(value, offset)
            if tag & 7 not in (VARINT, SIZED):  # possible only inside a time; its remaining bytes stay fixed
                break
            size, offset = varint(value, after_tag)
            if tag & 7 == VARINT:
                if offset - after_tag <= 5:  # a longer number stays fixed, because it may be an impossible time
                    mask[after_tag:offset] = b"\x80" * (offset - after_tag)  # the bits that tell its length
                continue
            place, inner = slice(offset, offset + size), message.tags.get(tag)
            if inner is None:
                mask[place] = bytes(size)
            elif inner.name in _EMBEDDED_JSON:
                cuts += [place.start, place.stop]
            elif inner.read is None or inner.name in _TIMES:
                messages.append((inner, place.start, place.stop))
            offset += size
    layout = Struct("".join(f"{last - first}s" for first, last in pairwise(sorted(cuts))))
    bits = _as_number(layout.unpack(mask))
    return _Shape(layout, bits, _as_number(layout.unpack(value)) & bits)


def _as_number(pieces: tuple[bytes, ...]) -> int:
    """The pieces of protobuf, without the embedded JSON between them, as one long integer."""
    return int.from_bytes(b"".join(pieces[::2]), "little")
