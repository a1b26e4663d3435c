r"""Turn a value in Kubernetes' table `kine` into an object, which is a dict of the same form as its JSON.

The first bytes of a value tell how the API server has stored it:

    k8s\0       protobuf, for built-in resources: an envelope with apiVersion, kind and the object (see protobuf.py)
    {           JSON, as for custom resources
    d9 d9 f7    CBOR (see cbor.py)
    k8s:enc:    encrypted, so that only the API server can read it

A value may be damaged, and an object may have any form. So the rest of this package reads fields with `dig`, which
never fails: dig(pod, "spec", "nodeName", of=str) is "" if the pod has no such text.
"""

from dataclasses import dataclass
from datetime import datetime
from typing import Any

from ...wording import readable_size
from . import cbor
from .protobuf import SPECIAL, Decoder, Object, Undecodable, encode_field, fields, is_known, parse_json, parts
from .resources import ObjectKey

MAX_VALUE_BYTES = 8_000_000  # the API server accepts no request of more than 3 MB
PROTOBUF = b"k8s\0"
ENCRYPTED = b"k8s:enc:"

# Ends each value that `stand_in` makes. The API server does not know this field of the envelope, and skips it.
_STAND_IN_ENDING = encode_field(1000, b"damaged")
_MAX_CACHED_BYTES = 4_000_000  # bytes of values whose parts a ValueDecoder remembers


class Encrypted(Undecodable):
    """Only the API server can read the value. `provider` also names the key, as `encryption` returns it."""

    def __init__(self, provider: str) -> None:
        super().__init__(f"it is encrypted ({provider})")
        self.provider = provider


@dataclass(frozen=True)
class DecodedObject:
    """An object as it is stored."""

    object: Object
    lacks: str = ""  # a sentence on the parts that our table of types does not know


def encryption(value: bytes) -> str:
    """The provider and the name of the key, as in "aescbc, key1"; "" if the value is not encrypted."""
    if not value.startswith(ENCRYPTED):
        return ""
    # It begins like k8s:enc:aescbc:v1:key1:, unless it is damaged and lacks some of these parts.
    provider, _, key, *_ = [*value[len(ENCRYPTED) : 200].split(b":"), b"", b""]
    return f"{provider.decode('ascii', 'replace')}, {key.decode('ascii', 'replace')}"


def too_large(size: int) -> Undecodable:
    return Undecodable(f"it has {readable_size(size)}, and the limit is {readable_size(MAX_VALUE_BYTES)}")


def type_name(version: str, kind: str) -> str:
    """The name of a kind in the table of protobuf types, such as "apps.v1.Deployment" or "core.v1.Pod"."""
    group, _, release = version.rpartition("/")
    return f"{group.partition('.')[0] or 'core'}.{release}.{kind}"


def decode(value: bytes, seen: dict[tuple[str, bytes], Any] | None = None) -> DecodedObject:
    """Decode a whole object. Raises Undecodable, or Encrypted.

    `seen` is a cache of the nested messages that were decoded before. Objects from the same cache share those parts.
    """
    if len(value) > MAX_VALUE_BYTES:
        raise too_large(len(value))
    if not value.startswith(PROTOBUF):
        return DecodedObject(_decode_json_or_cbor(value))
    if value.endswith(_STAND_IN_ENDING):
        raise Undecodable("it was damaged")
    version, kind, body = envelope(value)
    type = type_name(version, kind)
    if type in SPECIAL:  # such as Time or Quantity, which are only parts of objects
        raise Undecodable("it has no metadata")
    decoder = Decoder(seen)
    obj = {"apiVersion": version, "kind": kind, **decoder.message(type, body)}
    if not isinstance(obj.get("metadata"), dict):
        raise Undecodable("it has no metadata")
    if not is_known(type):
        return DecodedObject(obj, f"dqshell does not know the kind {kind} of {version}, and decodes only its metadata")
    if decoder.unknown:
        return DecodedObject(
            obj, f"dqshell leaves out the fields that it does not know: {', '.join(list(decoder.unknown)[:20])}"
        )
    return DecodedObject(obj)


class ValueDecoder:
    """Decodes many values quickly, for reading only. The objects share their equal parts, and must not be changed."""

    def __init__(self) -> None:
        self._seen: dict[tuple[str, bytes], Any] = {}
        self._size = 0

    def decode(self, value: bytes) -> DecodedObject:
        self._size += len(value)
        if self._size > _MAX_CACHED_BYTES or len(self._seen) > 20_000:
            self._seen, self._size = {}, 0
        decoded = decode(value, self._seen)
        if decoded.lacks:  # forget the parts, because the unknown fields of a cached part would not be reported again
            self._seen = {}
        return decoded

    def peek(self, value: bytes | None) -> Object:
        """The object; {} if there is none, or it cannot be decoded."""
        if not value:
            return {}
        try:
            return self.decode(value).object
        except Undecodable:
            return {}


def peek(value: bytes | None) -> Object:
    """The object; {} if there is none, or it cannot be decoded."""
    return ValueDecoder().peek(value)


def envelope(value: bytes) -> tuple[str, str, bytes]:
    """The apiVersion, the kind, and the message of the object in a protobuf value. Raises Undecodable."""
    type, body = parts(value[len(PROTOBUF) :], 1, 2)
    version, kind = (part.decode("utf-8", "replace") for part in parts(type, 1, 2))
    if not (version and kind and body):
        raise Undecodable("the stored value is truncated")
    return version, kind, body


def stand_in(key: ObjectKey, damaged: bytes) -> bytes | None:
    """Return a value with only the kind and name of a damaged one; None if not even the kind can be read.

    The row that deletes or replaces an object repeats the old value in its column `old_value`. If an API server cannot
    decode that column, its cache stops following the table. So the stand-in is written there instead of the damaged
    value. Our `decode` still rejects the stand-in, so that it is never undeleted.

    In the envelope, field 1 has the type, and field 2 the object. The object's field 1 is its metadata, with the name
    in field 1 and the namespace in field 3.
    """
    if not damaged.startswith(PROTOBUF):
        return None
    try:
        _, type = next(fields(damaged[len(PROTOBUF) :]), (0, b""))
        if not isinstance(type, bytes):
            return None
        version, kind = (part.decode("utf-8", "replace") for part in parts(type, 1, 2))
    except Undecodable:
        return None
    fits_the_key = (version.rpartition("/")[0], kind) == (key.resource.group, key.resource.kind)
    if not (fits_the_key and is_known(type_name(version, kind))):
        return None
    metadata = encode_field(1, key.name.encode()) + encode_field(3, key.namespace.encode())
    return PROTOBUF + encode_field(1, type) + encode_field(2, encode_field(1, metadata)) + _STAND_IN_ENDING


def _decode_json_or_cbor(value: bytes) -> Object:
    if provider := encryption(value):
        raise Encrypted(provider)
    if value.startswith(cbor.MAGIC):
        obj = cbor.decode(value)
    elif value.lstrip().startswith(b"{"):
        obj = parse_json(value)
    elif value:
        raise Undecodable("it is neither protobuf, JSON nor CBOR")
    else:
        raise Undecodable("it is empty")
    if not (dig(obj, "kind", of=str) and dig(obj, "apiVersion", of=str) and type(obj.get("metadata")) is dict):
        raise Undecodable("it lacks apiVersion, kind or metadata")
    return dict(obj)


def dig(value: Any, *path: str, of: type = object) -> Any:
    """Return what is at a path in an object. Stored objects may be malformed, so this never fails.

    If the value is missing, or is not of the type `of`, the result is an empty one of that type; without `of`, None.
    """
    for name in path:
        value = value.get(name) if isinstance(value, dict) else None
    return value if isinstance(value, of) else of()


def records(value: Any, *path: str) -> list[Object]:
    """The objects in the list at a path."""
    return [item for item in dig(value, *path, of=list) if isinstance(item, dict)]


def seconds(stamp: object) -> float | None:
    """The seconds since 1970 of a time in an object; None for anything else."""
    try:
        return datetime.fromisoformat(str(stamp)).timestamp()
    except ValueError, OverflowError:
        return None


def is_being_deleted(obj: Object) -> bool:
    return bool(dig(obj, "metadata", "deletionTimestamp"))


def finalizers_of(obj: Object) -> list[str]:
    """The finalizers for which the deletion of an object waits. A namespace has some in its spec."""
    return [str(name) for part in ("metadata", "spec") for name in dig(obj, part, "finalizers", of=list)]


def job_has_finished(job: Object) -> bool:
    """Whether the outcome of a Job is certain, even if its last pods are still ending."""
    completions = dig(job, "spec", "completions", of=int)
    if dig(job, "status", "completionTime") or 0 < completions <= dig(job, "status", "succeeded", of=int):
        return True
    reached = [one.get("type") for one in records(job, "status", "conditions") if one.get("status") == "True"]
    return any(end in reached for end in ("Complete", "Failed", "SuccessCriteriaMet", "FailureTarget"))


def label(value: bytes) -> str | None:
    """A few words in place of a value: "<Pod shop/web-1, 2.1 KB>". None if the value is no object at all."""
    size = readable_size(len(value))
    if provider := encryption(value):
        return f"<encrypted ({provider}), {size}>"
    try:
        obj = decode(value).object
    except Undecodable as error:
        if not value.startswith(PROTOBUF):
            return None  # nothing shows that it was meant to be an object
        return f"<undecodable: {error}, {size}>"
    names = [dig(obj, "metadata", field, of=str) for field in ("namespace", "name")]
    title = f"{obj['kind']} {'/'.join(name for name in names if name)}".rstrip()
    return f"<{title}, {size}>"
