"""Check quickly that a protobuf value is undamaged, without decoding it. `kube top` checks every object in this way.

A value is "sound" if `object_values.decode` would succeed, and would know every field. Only a yes from `is_sound` is
certain. After a no, the value may still be sound, and the caller must decode it to find out.

A value is an envelope with the kind and the message of a Kubernetes object. The check walks over the fields of that
message, and tests only that each tag is known and each length fits. Two caches save most of the walk:

    parts     A part is a nested message. One that has passed before, such as the same container in 1,000 pods, is not
              walked again.
    shapes    The pods web-1 and web-2 may differ only inside their texts and numbers. A shape is a bit mask that hides
              texts and numbers. A value that equals a sound one under the mask is sound, too, if the JSON that is
              embedded in it also passes.

On the tables of `./dev bench kube`, decoding every value makes `kube top` take 3.5 times the CPU time with 10,000 small
Pods, and 8.5 times with 20,000 large ones. With 200,000 Pods, leaving out only the shapes makes it take 1.9 times the
CPU time.

In protobuf, each field begins with a tag: its number shifted left by three bits, plus its wire type. That type is
VARINT for a number, or SIZED for a length and so many bytes. A varint has seven bits in each byte, whose highest bit
says that another byte follows.
"""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from itertools import pairwise
from struct import Struct

from .object_values import PROTOBUF, type_name
from .protobuf import METADATA, SIZED, SPECIAL, VARINT, Undecodable, fields_of, is_known, parts, varint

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
        self._types: dict[str, _Message] = {}  # by the name of the type, such as "core.v1.Container"
        self._kinds: dict[bytes, _Message] = {}  # the types of whole objects, by the header of their values
        self._shapes: dict[int, list[_Shape]] = {}  # by the length of their values, the newest first
        self._misfits: Counter[int] = Counter()  # the number of values of each length that have fitted no shape
        self._size = 0  # roughly the bytes in both caches
        self._metadata = self._type(METADATA)
        self._json = self._type(_EMBEDDED_JSON[0])

    def is_sound(self, value: bytes) -> bool:
        """True if the value is certainly sound. False if it is not, or if this quick check cannot tell."""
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
        except ValueError, LookupError:
            return False

    def _fits_a_shape(self, value: bytes) -> bool:
        """Whether the value has the shape of a sound one. Raises Undecodable if its embedded JSON is malformed."""
        for shape in self._shapes.get(len(value), ()):
            pieces = shape.layout.unpack(value)
            if _as_number(pieces) & shape.mask == shape.fixed:
                for part in pieces[1::2]:  # every second piece is embedded JSON
                    if part not in self._json.sound:
                        self._check(self._json, part)
                return True
        return False

    def _is_sound_throughout(self, value: bytes) -> bool:
        """Walk over the whole value, and at times remember its shape. Raises ValueError or LookupError."""
        # The header is the magic bytes and the envelope's field 1, which has apiVersion and kind. The 2 stands for that
        # field's tag and its length, which take one byte each.
        header = value[: len(PROTOBUF) + 2 + value[len(PROTOBUF) + 1]]
        if header not in self._kinds:
            self._kinds[header] = self._kind(header)
        # The object must follow directly, must be neither empty nor cut off, and must have one of the _ENDINGS.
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
        """Return the type of the whole object, such as a Pod, that a value with this header holds.

        Raises ValueError if the header is damaged. Raises LookupError if the type is unknown, or is not that of a whole
        object. A whole object has its metadata in field 1.
        """
        # The function `parts` of protobuf.py returns fields by number, and has nothing to do with the cache of parts.
        # Field 1 of the header is a message with the apiVersion in its field 1, and the kind in its field 2.
        [names] = parts(header[len(PROTOBUF) :], 1)
        name = type_name(*(part.decode() for part in parts(names, 1, 2)))
        # `fields_of(name)[0]` maps numbers to fields, so `[0][1].type` is the type of field 1.
        if not is_known(name) or fields_of(name)[0][1].type != METADATA:
            raise LookupError(name)
        return self._type(name)

    def _type(self, name: str) -> _Message:
        """Return a type of message by its name. On first use, it is prepared together with the types of its fields."""
        if name in self._types:
            return self._types[name]
        self._types[name] = message = _Message(name)
        if name in SPECIAL:
            return message
        for number, field in fields_of(name)[0].items():
            if field.type == "[]string":  # rare and encoded specially, so an object with it gets a no
                continue
            inner = None if field.convert else self._type(field.type)  # only a scalar has `convert`
            # `field.shape` is unrelated to _Shape: "{}" means that the field is a map. Protobuf writes each entry of a
            # map as a message with the key in field 1 and the value in field 2.
            if field.shape == "{}":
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
                # This adds (second byte - 1) * 128. The - 1 cancels the first byte's highest bit, which is worth 128.
                tag += data[offset] - 1 << 7
            inner, size = tags[tag], data[offset + 1]
            offset += 2
            if size > 127:
                size, offset = varint(data, offset - 1)
            if tag & 7 == VARINT:  # then `size` was the number itself, and no bytes follow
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
    """Return the shape of a sound value, whose object has the type `kind` and lies between two offsets.

    At first, the mask fixes every bit. The walk then clears the bits that may differ in another sound value.
    """
    mask = bytearray(b"\xff" * len(value))
    cuts = [0, len(value)]  # the offsets at which the value is cut into pieces
    messages = [(kind, start, end)]  # those that are still to be walked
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
            if inner is None:  # a text or bytes, which may have any content
                mask[place] = bytes(size)
            elif inner.name in _EMBEDDED_JSON:
                cuts += [place.start, place.stop]
            elif inner.read is None or inner.name in _TIMES:  # the other special types stay fixed as a whole
                messages.append((inner, place.start, place.stop))
            offset += size
    layout = Struct("".join(f"{last - first}s" for first, last in pairwise(sorted(cuts))))
    bits = _as_number(layout.unpack(mask))
    return _Shape(layout, bits, _as_number(layout.unpack(value)) & bits)


def _as_number(pieces: tuple[bytes, ...]) -> int:
    """The pieces of protobuf, without the embedded JSON between them, as one long integer."""
    return int.from_bytes(b"".join(pieces[::2]), "little")
