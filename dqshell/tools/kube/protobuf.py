"""Decode Kubernetes' protobuf messages to what their JSON would be. object_values.py uses this for built-in objects.

A protobuf message has only numbered fields, without names. As an ObjectMeta, the bytes

    0a 03 "web" 1a 04 "shop"    (field 1 and field 3, each with its length)    are {"name": "web", "namespace": "shop"}

So types.json.gz has the fields of each type by number, as in {"core.v1.Pod": {"2": ["spec", "core.v1.PodSpec",
"omitempty"]}}. Each entry has the field's name, its type, and an option. A field without a name is inline: its fields
belong to the parent. Types begin with * for a pointer, [] for a list, and {} for a map. The option is that of Go's JSON
encoder: "omitempty" and "omitzero" leave out a field without a value.

The table is derived from the API types of Kubernetes (The Kubernetes Authors, Apache License 2.0) by
tests/tools/kube/generate_types.py.
"""

import gzip
import json
import pkgutil
import re
from base64 import b64encode
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import cache
from math import isfinite
from typing import Any

type Object = dict[str, Any]

MAX_NESTING_DEPTH = 150
METADATA = "meta.v1.ObjectMeta"
VARINT, SIZED = 0, 2  # wire types
_FIXED = {1: 8, 5: 4}  # the other wire types, each with its size in bytes
_MAX_MESSAGES = 200_000  # in one value; an empty one takes two bytes, but hundreds when decoded
_SURROGATE = re.compile("[\ud800-\udfff]")
_EPOCH = datetime(1970, 1, 1)


class Undecodable(ValueError):
    """A value is damaged, or beyond a limit. The message says why, and quotes nothing of the value."""


def varint(data: bytes, offset: int) -> tuple[int, int]:
    """Return the number that begins at an offset, and the offset after it. Raises Undecodable."""
    # Each byte holds seven bits, the lowest first. Its top bit says that another byte follows.
    if offset + 1 < len(data) and data[offset] > 127 >= data[offset + 1]:  # two bytes, as most lengths have
        return data[offset] - 128 + (data[offset + 1] << 7), offset + 2
    number = 0
    for shift, byte in enumerate(data[offset : offset + 10]):
        number |= (byte & 127) << 7 * shift
        if byte < 128:
            return number, offset + shift + 1
    if offset + 10 > len(data):
        raise Undecodable("the stored value is truncated")
    raise Undecodable("it has a number of more than 64 bits")


def fields(data: bytes) -> Iterator[tuple[int, Any]]:
    """Yield the number and the content of each field: an integer, or bytes. Raises Undecodable.

    A field begins with a tag, which holds its number and its wire type. After the tag of a VARINT comes its value, and
    after that of a SIZED field its length. Both are read into `size`.
    """
    offset, end = 0, len(data)
    while offset < end:
        # Most tags and sizes have one byte. Reading those here saves a call for each.
        tag = data[offset]
        if tag < 128:
            offset += 1
        else:
            tag, offset = varint(data, offset)
        wire = tag & 7  # the other bits are the number of the field
        if tag < 8:
            raise Undecodable("it has a field with the number 0")
        if wire in (SIZED, VARINT):
            if offset < end and data[offset] < 128:
                size = data[offset]
                offset += 1
            else:
                size, offset = varint(data, offset)
            if wire == VARINT:
                yield tag >> 3, size
                continue
        elif wire in _FIXED:
            size = _FIXED[wire]
        else:
            raise Undecodable(f"it has a field of the unknown wire type {wire}")
        offset += size
        if offset > end:
            raise Undecodable("the stored value is truncated")
        yield tag >> 3, data[offset - size : offset]


def parts(data: bytes, *numbers: int) -> list[bytes]:
    """The bytes of these fields; empty for those that are missing. Raises Undecodable."""
    contents = dict(fields(data))
    chosen = [contents.get(number, b"") for number in numbers]
    if int in map(type, chosen):
        raise Undecodable("it has a number in place of a text")
    return chosen


def encode_field(number: int, content: bytes | int) -> bytes:
    """One field, as `fields` would yield it."""
    if isinstance(content, int):
        return _encode_varint(number << 3 | VARINT) + _encode_varint(content % 2**64)
    return _encode_varint(number << 3 | SIZED) + _encode_varint(len(content)) + content


def _encode_varint(number: int) -> bytes:
    groups = [number >> shift & 127 for shift in range(0, number.bit_length() or 1, 7)]
    return bytes([*(group | 128 for group in groups[:-1]), groups[-1]])


def parse_json(data: bytes) -> Any:
    """Read JSON as Go does: what is not Unicode becomes U+FFFD. Raises Undecodable."""
    try:
        value = _JSON.decode(data.decode("utf-8", "replace"))
    except RecursionError:
        raise too_deep() from None
    except ValueError:
        raise Undecodable("its JSON is cut off or malformed") from None
    if data.count(b"{") + data.count(b"[") > MAX_NESTING_DEPTH:  # with fewer, it cannot be too deep
        _check_depth(value)
    # An escape may be half of a surrogate pair. The search for a backslash comes first, because it is much faster.
    if b"\\" in data and (b"\\ud" in data or b"\\uD" in data):
        return json.loads(_SURROGATE.sub("\ufffd", json.dumps(value, ensure_ascii=False)))
    return value


def _check_depth(value: Any) -> None:
    level = [value]
    for _ in range(MAX_NESTING_DEPTH):
        containers: list[Any] = [node.values() for node in level if isinstance(node, dict)]
        containers += [node for node in level if isinstance(node, list)]
        level = [inner for container in containers for inner in container]
        if not level:
            return
    raise too_deep()


def too_deep() -> Undecodable:
    return Undecodable(f"it is nested more than {MAX_NESTING_DEPTH} levels deep")


def _finite(text: str) -> float:
    number = float(text)
    if not isfinite(number):
        raise ValueError(text)
    return number


_JSON = json.JSONDecoder(parse_float=_finite, parse_constant=_finite)


def _text(data: bytes) -> str:
    return data.decode("utf-8", "replace")


def _signed(number: int) -> int:
    return (number + 2**63) % 2**64 - 2**63


def _time(data: bytes, precision: str = "seconds") -> str | None:
    """Decode a Time or MicroTime, which has the seconds since 1970 in field 1 and nanoseconds in field 2."""
    if not data:
        return None
    contents = dict(fields(data))
    try:
        seconds, nanoseconds = _signed(contents.get(1, 0)), _signed(contents.get(2, 0))
        time = _EPOCH + timedelta(seconds=seconds, microseconds=nanoseconds // 1000)
    except OverflowError, TypeError:
        raise Undecodable("it has an impossible time") from None
    return f"{time.isoformat(timespec=precision)}Z"


def _int_or_string(data: bytes) -> int | str:
    """Decode an IntOrString. Field 1 says whether it is the number in field 2, or the text in field 3."""
    contents = dict(fields(data))
    if contents.get(1):
        return _text(*parts(data, 3))
    if not isinstance(contents.get(2, 0), int):
        raise Undecodable("it has a text in place of a number")
    return _signed(contents.get(2, 0))


def _embedded_json(data: bytes) -> Any:
    [text] = parts(data, 1)
    return parse_json(text) if text else None


_NUMBERS: dict[str, Callable[[Any], Any]] = {"int": _signed, "uint": int, "bool": bool}
_SCALARS: dict[str, Callable[[Any], Any]] = {
    **_NUMBERS,
    "string": _text,
    "bytes": lambda data: b64encode(data).decode(),
    "[]string": lambda data: [_text(*parts(encode_field(1, item), 1)) for _, item in fields(data)],  # a map's value
}
SPECIAL: dict[str, Callable[[Any], Any]] = {  # messages that have a JSON form of their own
    "api.resource.Quantity": lambda data: _text(*parts(data, 1)) or "0",
    "meta.v1.Time": _time,
    "meta.v1.MicroTime": lambda data: _time(data, "microseconds"),
    "meta.v1.FieldsV1": _embedded_json,
    "pkg.runtime.RawExtension": _embedded_json,
    "util.intstr.IntOrString": _int_or_string,
}


@dataclass(frozen=True, slots=True)
class Field:
    """A field of a message type, and how it appears in JSON."""

    name: str  # "" for an inline field
    shape: str  # "*" for a pointer, "[]" for a list, "{}" for a map, else ""
    type: str
    convert: Callable[[Any], Any] | None  # reads a scalar; None for a message
    is_number: bool
    drops_zero: bool  # JSON omits false, 0, "" and null
    is_always_shown: bool  # JSON has it even if the message does not


@cache
def _table() -> dict[str, dict[str, list[str]]]:
    packed = pkgutil.get_data(__name__, "types.json.gz") or b""
    return dict(json.loads(gzip.decompress(packed))["types"])


def is_known(type: str) -> bool:
    return type in _table()


@cache
def fields_of(type: str) -> tuple[dict[int, Field], list[Field]]:
    """Return the fields of a type by number, and those that JSON shows even if they are missing.

    A type that the table lacks gets only the field `metadata`.
    """
    by_number = {}
    for number, (name, full_type, omit) in _table().get(type, {"1": ["metadata", METADATA, ""]}).items():
        shape = next((prefix for prefix in ("*", "[]", "{}") if full_type.startswith(prefix)), "")
        inner = full_type.removeprefix(shape)
        can_be_empty = bool(shape) or inner in _SCALARS  # a struct is never empty for "omitempty"
        is_omitted = omit == "omitzero" or (omit == "omitempty" and can_be_empty)
        by_number[int(number)] = Field(
            name=name,
            shape=shape,
            type=inner,
            convert=_SCALARS.get(inner),
            is_number=inner in _NUMBERS,
            drops_zero=is_omitted and not shape,
            is_always_shown=not is_omitted,
        )
    return by_number, [field for field in by_number.values() if field.is_always_shown]


class Decoder:
    """Decodes the messages of one value. `unknown` collects the fields that the table lacks.

    `seen` holds messages that were decoded before, by type and bytes. Similar values then decode much faster, but
    their results share parts, and must not be changed.
    """

    def __init__(self, seen: dict[tuple[str, bytes], Any] | None = None) -> None:
        self.unknown: dict[str, None] = {}
        self._seen = seen
        self._left = _MAX_MESSAGES  # how many more messages may be decoded

    def message(self, type: str, data: bytes) -> Any:
        """Decode a message. No type contains itself, so the table limits the depth. Raises Undecodable."""
        seen = self._seen
        if seen is not None and (decoded := seen.get((type, data))) is not None:
            return decoded
        self._left -= 1
        if self._left < 0:
            raise Undecodable(f"it has more than {_MAX_MESSAGES:,} parts")
        decoded = SPECIAL[type](data) if type in SPECIAL else self._struct(type, data)
        if seen is not None:
            seen[type, data] = decoded
        return decoded

    def _struct(self, type: str, data: bytes) -> Object:
        known, always_shown = fields_of(type)
        decoded: Object = {}
        for number, content in fields(data):
            field = known.get(number)
            if field is None:
                self.unknown[f"field number {number} of {type.rpartition('.')[2]}"] = None
            elif field.is_number != isinstance(content, int):  # only a packed list of numbers may come as bytes
                numbers = _packed_numbers(field, content)
                decoded.setdefault(field.name, []).extend(numbers)
            elif field.shape == "{}":  # each entry of a map is a message with a key and a value
                key, content = parts(content, 1, 2)
                value = field.convert(content) if field.convert else self.message(field.type, content)
                decoded.setdefault(field.name, {})[_text(key)] = value
            elif content or not field.drops_zero:  # a zero or an empty text is left out if JSON omits it
                value = field.convert(content) if field.convert else self.message(field.type, content)
                if field.shape == "[]":
                    decoded.setdefault(field.name, []).append(value)
                elif field.name:
                    decoded[field.name] = value
                else:  # an inline field
                    decoded.update(value)
        for field in always_shown:
            if field.name and field.name not in decoded:
                decoded[field.name] = self._zero(field)
        return decoded

    def _zero(self, field: Field) -> Any:
        """What Go's JSON has for a field that is missing."""
        if field.shape or field.type == "bytes":
            return None
        if field.convert is None:
            return self.message(field.type, b"")
        return field.convert(0 if field.is_number else b"")


def _packed_numbers(field: Field, content: bytes | int) -> list[Any]:
    """Read a list of numbers that is packed into the bytes of one field. Any other wrong wire type is damage."""
    if isinstance(content, int) or field.shape != "[]" or field.convert is None:
        raise Undecodable(f"its field {field.name or field.type} has the wrong type")
    numbers, offset = [], 0
    while offset < len(content):
        number, offset = varint(content, offset)
        numbers.append(field.convert(number))
    return numbers
