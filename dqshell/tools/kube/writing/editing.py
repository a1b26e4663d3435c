"""Change single fields of a stored value, and keep all others, also those that our table of types does not know.

`kube undelete` and `kube restore` must edit Kubernetes' objects, for example to protect a volume:

    with_field(value, ("spec", "persistentVolumeReclaimPolicy"), "Retain")

Decoding a protobuf value and encoding it again would lose the fields that a newer Kubernetes has added. So only the
messages along the path are taken apart, and the contents of all other fields are copied as they are.

A protobuf value begins with the bytes PROTOBUF. An "envelope" follows: a message whose field 1 has the object's
apiVersion and kind, and whose field 2 has the object itself. The "table of types" (see protobuf.py) tells the number of
each field that has a known name.

Each function raises Undecodable for a value that it cannot decode. A value in CBOR becomes JSON, because the API server
reads both.
"""

import json
from typing import Any

from ..object_values import PROTOBUF, decode, dig, envelope, records, type_name
from ..protobuf import Object, encode_field, fields, fields_of, parts

type Path = tuple[str, ...]  # the names of nested fields, as in JSON

STATUS = ("status",)
FINALIZERS = ("metadata", "finalizers")
OWNERS = ("metadata", "ownerReferences")

_OBJECT_FIELD = 2  # the field of the envelope that holds the object
# The API server adds these finalizers when a deletion begins.
_ADDED_BY_DELETION = ("foregroundDeletion", "orphan", "customresourcecleanup.apiextensions.k8s.io")


def with_field(value: bytes, path: Path, content: str | int | list[str] | None) -> bytes:
    """Return the value with other content in a field. None and an empty list remove the field."""
    if not value.startswith(PROTOBUF):
        return _with_json_field(value, path, None if content == [] else content)
    items = content if isinstance(content, list) else [content]
    encoded = [item.encode() if isinstance(item, str) else item for item in items if item is not None]
    return _with_protobuf_field(value, path, encoded)


def with_field_of(value: bytes, path: Path, other: bytes) -> bytes:
    """Return `value` with the field at `path` copied from `other`.

    `value` is returned unchanged if the two differ in their encoding or their API version.
    """
    if _form(value) != _form(other):
        return value
    if not value.startswith(PROTOBUF):
        return _with_json_field(value, path, dig(decode(other).object, *path))
    return _with_protobuf_field(value, path, _contents(*_typed_message(other), path))


def without_deletion(value: bytes) -> bytes:
    """Return the value of an object that is being deleted, as if that had not begun."""
    obj = decode(value).object
    finalizers = [name for name in dig(obj, *FINALIZERS, of=list) if name not in _ADDED_BY_DELETION]
    value = with_field(value, FINALIZERS, finalizers)
    for name in ("deletionTimestamp", "deletionGracePeriodSeconds"):
        value = with_field(value, ("metadata", name), None)
    if obj["kind"] == "Namespace":
        # Without this finalizer, the next deletion of the namespace would leave its contents behind.
        value = with_field(value, ("spec", "finalizers"), ["kubernetes"])
        value = with_field(with_field(value, STATUS, None), (*STATUS, "phase"), "Active")
    elif obj["kind"] == "CustomResourceDefinition" and not value.startswith(PROTOBUF):
        # The API server refuses new objects as long as their definition has this condition. In protobuf, it cannot be
        # removed, because the table of types lacks this kind.
        conditions = [one for one in records(obj, *STATUS, "conditions") if one.get("type") != "Terminating"]
        value = _with_json_field(value, (*STATUS, "conditions"), conditions or None)
    return value


def _form(value: bytes) -> tuple[bool, str]:
    """Return whether a value is protobuf, and its version: an upgrade of Kubernetes may change both."""
    if value.startswith(PROTOBUF):
        return True, _typed_message(value)[0]
    return False, decode(value).object["apiVersion"]


def _with_json_field(value: bytes, path: Path, content: Any) -> bytes:
    obj = decode(value).object
    if dig(obj, *path) == content:
        return value
    holder: Object = obj
    for name in path[:-1]:
        holder[name] = dig(holder, name, of=dict)
        holder = holder[name]
    if content is None:
        del holder[path[-1]]
    else:
        holder[path[-1]] = content
    return json.dumps(obj, ensure_ascii=False, separators=(",", ":")).encode()


def _typed_message(value: bytes) -> tuple[str, bytes]:
    """Return the name of the type of the object in an envelope, and its message."""
    version, kind, message = envelope(value)
    return type_name(version, kind), message


def _with_protobuf_field(value: bytes, path: Path, contents: list[Any]) -> bytes:
    type, message = _typed_message(value)
    if _contents(type, message, path) == contents:
        return value
    edited = _edited(type, message, path, contents)
    return PROTOBUF + _with_numbered_field(value[len(PROTOBUF) :], _OBJECT_FIELD, [edited])


def _find_field(type: str, name: str) -> tuple[int, str]:
    """Return the number and the type of a field. The number is 0, which no field has, if the table lacks it."""
    for number, field in fields_of(type)[0].items():
        if field.name == name:
            return number, field.type
    return 0, ""


def _contents(type: str, message: bytes, path: Path) -> list[Any]:
    """Return each occurrence of a field. Lists and maps have one for each item."""
    number, inner_type = _find_field(type, path[0])
    if len(path) > 1:
        return _contents(inner_type, parts(message, number)[0], path[1:])
    return [content for found, content in fields(message) if found == number]


def _edited(type: str, message: bytes, path: Path, contents: list[Any]) -> bytes:
    """The message with `contents` in the field at `path`. It stays as it is if the table of types lacks that field."""
    number, inner_type = _find_field(type, path[0])
    if not number:
        return message
    if len(path) > 1:
        contents = [_edited(inner_type, parts(message, number)[0], path[1:], contents)]
    return _with_numbered_field(message, number, contents)


def _with_numbered_field(message: bytes, number: int, contents: list[Any]) -> bytes:
    kept = [field for field in fields(message) if field[0] != number]
    kept += [(number, content) for content in contents]
    return b"".join(encode_field(*field) for field in sorted(kept, key=lambda field: field[0]))
