"""Decode Kubernetes' protobuf messages to what their JSON would be.

types.json.gz has the fields of each type by number, as in {"core.v1.Pod": {"2": ["spec", "core.v1.PodSpec",
"omitempty"]}}. A field without a name is inline: its fields belong to the parent. Types begin with * for a pointer, []
for a list, and {} for a map. The third item is the option of Go's JSON encoder that leaves a field out.

The table is derived from the API types of Kubernetes (The Kubernetes Authors, Apache License 2.0) by
tests/kube/generate_types.py.
"""

from __future__ import annotations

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

Object = dict[str, Any]

DEEPEST = 150  # levels of nesting
METADATA = "meta.v1.ObjectMeta"
VARINT, SIZED = 0, 2  # wire types
_FIXED = {1: 8, 5: 4}  # the other wire types, and their sizes
_MOST_MESSAGES = 200_000  # in one value; an empty one takes two bytes, but hundreds when decoded
_SURROGATE = re.compile("[\ud800-\udfff]")
_EPOCH = datetime(1970, 1, 1)


class Undecodable(ValueError):
    """A value is damaged, or beyond a limit. The message says why, and quotes nothing of the value."""


def varint(data: bytes, at: int) -> tuple[int, int]:
    """The number that begins at a position, and the position after it. Raises Undecodable."""
    if at + 1 < len(data) and data[at] > 127 >= data[at + 1]:  # most lengths
        return data[at] - 128 + (data[at + 1] << 7), at + 2
    number = 0
    for shift, byte in enumerate(data[at : at + 10]):
        number |= (byte & 127) << 7 * shift
        if byte < 128:
            return number, at + shift + 1
    if at + 10 > len(data):
        raise Undecodable("it is cut off")
    raise Undecodable("it has a number of more than 64 bits")


def fields(data: bytes) -> Iterator[tuple[int, Any]]:
    """Yield the number and the content of each field: an integer, or bytes. Raises Undecodable."""
    at, end = 0, len(data)
    while at < end:
        # Most tags and sizes have one byte. Reading those here saves a call for each.
        tag = data[at]
        if tag < 128:
            at += 1
        else:
            tag, at = varint(data, at)
        wire = tag & 7
        if tag < 8:
            raise Undecodable("it has a field with the number 0")
        if wire in (SIZED, VARINT):
            if at < end and data[at] < 128:
                size = data[at]
                at += 1
            else:
                size, at = varint(data, at)
            if wire == VARINT:
                yield tag >> 3, size
                continue
        elif wire in _FIXED:
            size = _FIXED[wire]
        else:
            raise Undecodable(f"it has a field of the unknown wire type {wire}")
        at += size
        if at > end:
            raise Undecodable("it is cut off")
        yield tag >> 3, data[at - size : at]


def parts(data: bytes, *numbers: int) -> list[bytes]:
    """The bytes of these fields; empty for those that are missing. Raises Undecodable."""
    found = dict(fields(data))
    chosen = [found.get(number, b"") for number in numbers]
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
        found = _JSON.decode(data.decode("utf-8", "replace"))
    except RecursionError:
        raise too_deep() from None
    except ValueError:
        raise Undecodable("its JSON is cut off or malformed") from None
    if data.count(b"{") + data.count(b"[") > DEEPEST:  # with fewer, it cannot be too deep
        _check_depth(found)
    if b"\\ud" in data or b"\\uD" in data:  # it may have half of a surrogate pair
        return json.loads(_SURROGATE.sub("\ufffd", json.dumps(found, ensure_ascii=False)))
    return found


def _check_depth(found: Any) -> None:
    level = [found]
    for _ in range(DEEPEST):
        containers = (one.values() if isinstance(one, dict) else one for one in level if isinstance(one, (dict, list)))
        level = [inner for container in containers for inner in container]
        if not level:
            return
    raise too_deep()


def too_deep() -> Undecodable:
    return Undecodable(f"it is nested more than {DEEPEST} levels deep")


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
    if not data:
        return None
    found = dict(fields(data))
    try:
        time = _EPOCH + timedelta(seconds=_signed(found.get(1, 0)), microseconds=_signed(found.get(2, 0)) // 1000)
    except (OverflowError, TypeError):
        raise Undecodable("it has an impossible time") from None
    return f"{time.isoformat(timespec=precision)}Z"


def _int_or_string(data: bytes) -> int | str:
    found = dict(fields(data))
    if found.get(1):
        return _text(*parts(data, 3))
    if not isinstance(found.get(2, 0), int):
        raise Undecodable("it has a text in place of a number")
    return _signed(found.get(2, 0))


def _embedded(data: bytes) -> Any:
    [text] = parts(data, 1)
    return parse_json(text) if text else None


_NUMBERS: dict[str, Callable[[Any], Any]] = {"int": _signed, "uint": int, "bool": bool}
_SCALARS: dict[str, Callable[[Any], Any]] = {
    **_NUMBERS,
    "string": _text,
    "bytes": lambda data: b64encode(data).decode(),
    "[]string": lambda data: [_text(*parts(encode_field(1, one), 1)) for _, one in fields(data)],  # in a map
}
SPECIAL: dict[str, Callable[[Any], Any]] = {  # messages that have a JSON form of their own
    "api.resource.Quantity": lambda data: _text(*parts(data, 1)) or "0",
    "meta.v1.Time": _time,
    "meta.v1.MicroTime": lambda data: _time(data, "microseconds"),
    "meta.v1.FieldsV1": _embedded,
    "pkg.runtime.RawExtension": _embedded,
    "util.intstr.IntOrString": _int_or_string,
}


@dataclass(frozen=True, slots=True)
class Field:
    """`shape`: "", "*", "[]" or "{}". `convert`: reads a scalar. `drops_zero`: JSON omits false, 0, "" and null."""

    name: str
    shape: str
    type: str
    convert: Callable[[Any], Any] | None
    is_number: bool
    drops_zero: bool
    is_always_shown: bool


@cache
def _table() -> dict[str, dict[str, list[str]]]:
    packed = pkgutil.get_data(__name__, "types.json.gz") or b""
    return dict(json.loads(gzip.decompress(packed))["types"])


def is_known(type: str) -> bool:
    return type in _table()


@cache
def fields_of(type: str) -> tuple[dict[int, Field], list[Field]]:
    """The fields of a type by number, and those that JSON shows even if they are missing. Of an unknown kind, only the
    metadata is known."""
    found = {}
    for number, (name, full, omit) in _table().get(type, {"1": ["metadata", METADATA, ""]}).items():
        shape = next((one for one in ("*", "[]", "{}") if full.startswith(one)), "")
        inner = full.removeprefix(shape)
        can_be_empty = bool(shape) or inner in _SCALARS  # a struct is never empty for "omitempty"
        is_omitted = omit == "omitzero" or (omit == "omitempty" and can_be_empty)
        found[int(number)] = Field(
            name, shape, inner, _SCALARS.get(inner), inner in _NUMBERS, is_omitted and not shape, not is_omitted
        )
    return found, [field for field in found.values() if field.is_always_shown]


class Decoder:
    """Decodes the messages of one value. `unknown` collects the fields that the table lacks, as "PodSpec 99".

    `seen`: messages that were decoded before, by type and bytes. It makes similar values much faster to decode, but
    their results share parts, and must not be changed.
    """

    def __init__(self, seen: dict[tuple[str, bytes], Any] | None = None) -> None:
        self.unknown: dict[str, None] = {}
        self._seen = seen
        self._left = _MOST_MESSAGES

    def message(self, type: str, data: bytes) -> Any:
        """Raises Undecodable. No type contains itself, so the table limits the depth."""
        seen = self._seen
        if seen is not None and (found := seen.get((type, data))) is not None:
            return found
        self._left -= 1
        if self._left < 0:
            raise Undecodable(f"it has more than {_MOST_MESSAGES:,} parts")
        found = SPECIAL[type](data) if type in SPECIAL else self._struct(type, data)
        if seen is not None:
            seen[type, data] = found
        return found

    def _struct(self, type: str, data: bytes) -> Object:
        known, always_shown = fields_of(type)
        found: Object = {}
        for number, content in fields(data):
            field = known.get(number)
            if field is None:
                self.unknown[f"{type.rpartition('.')[2]} {number}"] = None
            elif field.is_number != isinstance(content, int):
                numbers = _packed(field, content)
                found.setdefault(field.name, []).extend(numbers)
            elif field.shape == "{}":
                key, content = parts(content, 1, 2)
                value = field.convert(content) if field.convert else self.message(field.type, content)
                found.setdefault(field.name, {})[_text(key)] = value
            elif content or not field.drops_zero:
                value = field.convert(content) if field.convert else self.message(field.type, content)
                if field.shape == "[]":
                    found.setdefault(field.name, []).append(value)
                elif field.name:
                    found[field.name] = value
                else:  # an inline field
                    found.update(value)
        for field in always_shown:
            if field.name and field.name not in found:
                found[field.name] = self._zero(field)
        return found

    def _zero(self, field: Field) -> Any:
        """What Go's JSON has for a field that is missing."""
        if field.shape or field.type == "bytes":
            return None
        if field.convert is None:
            return self.message(field.type, b"")
        return field.convert(0 if field.is_number else b"")


def _packed(field: Field, content: bytes | int) -> list[Any]:
    """Read a list of numbers that shares one field. Any other mismatch of the wire type is damage."""
    if isinstance(content, int) or field.shape != "[]" or field.convert is None:
        raise Undecodable(f"its field {field.name or field.type} has the wrong type")
    found, at = [], 0
    while at < len(content):
        number, at = varint(content, at)
        found.append(field.convert(number))
    return found
