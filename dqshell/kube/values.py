"""Turn a stored value into an object, whether it is protobuf, JSON or CBOR."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from ..wording import readable_size
from . import cbor
from .protobuf import SPECIAL, Decoder, Object, Undecodable, encode_field, fields, is_known, parse_json, parts

LARGEST = 8_000_000  # bytes; the API server accepts no request of more than 3 MB
PROTOBUF = b"k8s\0"
ENCRYPTED = b"k8s:enc:"

_DELETION = (9, 10)  # deletionTimestamp and deletionGracePeriodSeconds in the metadata
_REMEMBERED = 4_000_000  # bytes of values whose parts a Reader remembers


class Encrypted(Undecodable):
    """Only the API server can read the value. `how`: see `encryption`."""

    def __init__(self, how: str) -> None:
        super().__init__(f"it is encrypted ({how})")
        self.how = how


@dataclass(frozen=True)
class Decoded:
    """An object as it is stored. `lacks`: a sentence on what our table of types does not know of it, or ""."""

    object: Object
    lacks: str = ""


def encryption(value: bytes) -> str:
    """The provider and the name of the key, as in "aescbc, key1"; "" if the value is not encrypted."""
    if not value.startswith(ENCRYPTED):
        return ""
    provider, _, key, *_ = [*value[len(ENCRYPTED) : 200].split(b":"), b"", b""]
    return f"{provider.decode('ascii', 'replace')}, {key.decode('ascii', 'replace')}"


def too_large(size: int) -> Undecodable:
    return Undecodable(f"it has {readable_size(size)}, and the limit is {readable_size(LARGEST)}")


def type_name(version: str, kind: str) -> str:
    """The name of a kind in the table of types."""
    group, _, release = version.rpartition("/")
    return f"{group.partition('.')[0] or 'core'}.{release}.{kind}"


def decode(value: bytes, seen: dict[tuple[str, bytes], Any] | None = None) -> Decoded:
    """Decode a whole object. `seen`: see Decoder. Raises Undecodable, or Encrypted."""
    if len(value) > LARGEST:
        raise too_large(len(value))
    if not value.startswith(PROTOBUF):
        return Decoded(_self_described(value))
    version, kind, body = _envelope(value)
    type = type_name(version, kind)
    if type in SPECIAL:
        raise Undecodable("it has no metadata")
    decoder = Decoder(seen)
    found = {"apiVersion": version, "kind": kind, **decoder.message(type, body)}
    if not isinstance(found.get("metadata"), dict):
        raise Undecodable("it has no metadata")
    if not is_known(type):
        return Decoded(found, f"the kind {kind} of {version} is unknown, so only its metadata is decoded")
    if decoder.unknown:
        return Decoded(found, f"unknown fields are not decoded: {', '.join(list(decoder.unknown)[:20])}")
    return Decoded(found)


class ValueDecoder:
    """Decodes many values for a look at them. Objects share equal parts, so they must not be changed."""

    def __init__(self) -> None:
        self._seen: dict[tuple[str, bytes], Any] = {}
        self._size = 0

    def decode(self, value: bytes) -> Decoded:
        self._size += len(value)
        if self._size > _REMEMBERED or len(self._seen) > 20_000:
            self._seen, self._size = {}, 0
        found = decode(value, self._seen)
        if found.lacks:  # a remembered part would not be reported again
            self._seen = {}
        return found

    def peek(self, value: bytes | None) -> Object:
        """The object; {} if there is none, or it cannot be decoded."""
        try:
            return self.decode(value).object if value else {}
        except Undecodable:
            return {}


def peek(value: bytes | None) -> Object:
    """The object; {} if there is none, or it cannot be decoded."""
    return ValueDecoder().peek(value)


def _envelope(value: bytes) -> tuple[str, str, bytes]:
    """The apiVersion, the kind, and the message of the object."""
    type, body = parts(value[len(PROTOBUF) :], 1, 2)
    version, kind = (one.decode("utf-8", "replace") for one in parts(type, 1, 2))
    if not (version and kind and body):
        raise Undecodable("it is cut off")
    return version, kind, body


def _self_described(value: bytes) -> Object:
    if how := encryption(value):
        raise Encrypted(how)
    if value.startswith(cbor.MAGIC):
        found = cbor.decode(value)
    elif value.lstrip().startswith(b"{"):
        found = parse_json(value)
    elif value:
        raise Undecodable("it is neither protobuf, JSON nor CBOR")
    else:
        raise Undecodable("it is empty")
    if not (dig(found, "kind", of=str) and dig(found, "apiVersion", of=str) and type(found.get("metadata")) is dict):
        raise Undecodable("it lacks apiVersion, kind or metadata")
    return dict(found)


def dig(found: Any, *path: str, of: type = object) -> Any:
    """What is at a path in an object. If that is missing, or not of this type: an empty one, or None without a type."""
    for name in path:
        found = found.get(name) if isinstance(found, dict) else None
    return found if isinstance(found, of) else of()


def records(found: Any, *path: str) -> list[Object]:
    """The objects in the list at a path."""
    return [one for one in dig(found, *path, of=list) if isinstance(one, dict)]


def seconds(stamp: object) -> float | None:
    """The seconds since 1970 of a time in an object; None for anything else."""
    try:
        return datetime.fromisoformat(str(stamp).replace("Z", "+00:00")).timestamp()
    except (ValueError, OverflowError):
        return None


def is_being_deleted(found: Object) -> bool:
    return bool(dig(found, "metadata", "deletionTimestamp"))


def short_size(size: float) -> str:
    """A size within a result, whose form must stay because programs may read it: "512 B", "2.1 KB"."""
    if size < 1000:
        return f"{size:.0f} B"
    return readable_size(size)


def label(value: bytes) -> str | None:
    """A few words in place of a value: "<Pod shop/web-1, 2.1 KB>". None if it is not one of Kubernetes."""
    size = short_size(len(value))
    if how := encryption(value):
        return f"<encrypted ({how}), {size}>"
    try:
        found = decode(value).object
    except Undecodable as error:
        if not value.startswith(PROTOBUF):
            return None  # nothing shows that it was meant to be an object
        return f"<undecodable: {error}, {size}>"
    names = [dig(found, "metadata", field, of=str) for field in ("namespace", "name")]
    title = f"{found['kind']} {'/'.join(name for name in names if name)}".rstrip()
    return f"<{title}, {size}>"


def without_deletion(value: bytes) -> bytes:
    """The value of an object that is being deleted, as if that had not begun. Raises Undecodable."""
    if not value.startswith(PROTOBUF):
        found = decode(value).object
        for name in ("deletionTimestamp", "deletionGracePeriodSeconds"):
            found["metadata"].pop(name, None)
        return json.dumps(found, ensure_ascii=False, separators=(",", ":")).encode()  # the server reads both forms
    _, kind, body = _envelope(value)
    changes = {1: _edited(parts(body, 1)[0], dict.fromkeys(_DELETION))}
    if kind == "Namespace":  # its finalizer, without which the next deletion would leave its contents; and its phase
        changes |= {2: encode_field(1, b"kubernetes"), 3: encode_field(1, b"Active")}
    return PROTOBUF + _edited(value[len(PROTOBUF) :], {2: _edited(body, changes)})


def _edited(message: bytes, changes: Mapping[int, bytes | None]) -> bytes:
    """A message with other contents in some fields; None removes a field."""
    kept = [(number, content) for number, content in fields(message) if number not in changes]
    kept += [(number, content) for number, content in changes.items() if content is not None]
    return b"".join(encode_field(*one) for one in sorted(kept, key=lambda one: one[0]))
