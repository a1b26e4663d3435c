"""Kubernetes' table as k8s-dqlite writes it, and objects for it. tests/peers has those of a real API server."""

import gzip
import json
from base64 import b64decode
from collections.abc import Callable
from datetime import UTC, datetime
from functools import cache
from typing import Any

from dqshell.tools.kube.object_values import decode
from dqshell.tools.kube.protobuf import encode_field
from tests.tools.kube.generate_types import TABLE

SCHEMA = (
    "CREATE TABLE kine(id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL, created INTEGER, deleted INTEGER, "
    "create_revision INTEGER NOT NULL, prev_revision INTEGER, lease INTEGER, value BLOB, old_value BLOB)"
)
NEW_INDEX = ("CREATE UNIQUE INDEX k8s_dqlite_name_del_index ON kine(name ASC, id DESC, deleted)",)
OLD_PAIR = (
    "CREATE INDEX kine_name_index ON kine(name, id)",
    "CREATE UNIQUE INDEX kine_name_prev_revision_uindex ON kine(prev_revision, name)",
)
INSERT = "INSERT INTO kine VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)"
BEGUN = 1_790_000_000  # seconds since 1970
ENCRYPTED = b"k8s:enc:aescbc:v1:key1:" + bytes(range(48))


@cache
def _types() -> dict[str, dict[str, list[str]]]:
    return json.loads(gzip.decompress(TABLE.read_bytes()))["types"]


def _encoded(type: str, value: Any) -> bytes | int:
    if type in ("int", "bool"):
        return int(value)
    if type in ("string", "bytes"):
        return value.encode() if type == "string" else b64decode(value)
    if type.endswith("Time"):
        time = datetime.fromisoformat(value.replace("Z", "+00:00"))
        return encode_field(1, int(time.timestamp())) + encode_field(2, time.microsecond * 1000)
    if type.endswith(("FieldsV1", "Quantity")):
        return encode_field(1, (value if isinstance(value, str) else json.dumps(value)).encode())
    found = b""
    for number, (name, inner, _) in sorted(_types()[type].items(), key=lambda one: int(one[0])):
        bare = inner.lstrip("*[]{}")
        if name not in value:
            continue
        if inner.startswith("{}"):
            parts = [
                encode_field(1, key.encode()) + encode_field(2, _encoded(bare, one)) for key, one in value[name].items()
            ]
        else:
            parts = [_encoded(bare, one) for one in (value[name] if inner.startswith("[]") else [value[name]])]
        found += b"".join(encode_field(int(number), part) for part in parts)
    return found


def envelope(version: str, kind: str, body: bytes) -> bytes:
    names = encode_field(1, version.encode()) + encode_field(2, kind.encode())
    return b"k8s\0" + encode_field(1, names) + encode_field(2, body) + encode_field(3, b"") + encode_field(4, b"")


def encode(found: dict[str, Any], more: bytes = b"") -> bytes:
    """An object as the API server stores it. `more`: further fields of its message."""
    group, _, version = found["apiVersion"].rpartition("/")
    type = f"{group.partition('.')[0] or 'core'}.{version}.{found['kind']}"
    if type not in _types():
        return json.dumps(found).encode()
    return envelope(found["apiVersion"], found["kind"], _encoded(type, found) + more)


def stamp(seconds: float, precision: str = "seconds") -> str:
    return datetime.fromtimestamp(seconds, UTC).isoformat(timespec=precision).replace("+00:00", "Z")


def thing(kind: str, name: str, metadata: dict[str, Any] | None = None, **fields: Any) -> dict[str, Any]:
    """An object. `kind` may begin with its apiVersion, and `name` with its namespace."""
    version, _, kind = kind.rpartition("/")
    namespace, _, name = name.rpartition("/")
    own = {"name": name, "uid": f"uid-{kind}-{name}", "creationTimestamp": stamp(BEGUN)}
    own |= {"namespace": namespace} if namespace else {}
    return {"apiVersion": version or "v1", "kind": kind, "metadata": own | (metadata or {}), **fields}


def managed(manager: str, seconds: float, fields: dict[str, Any] | None = None) -> dict[str, Any]:
    return {"manager": manager, "operation": "Update", "time": stamp(seconds), "fieldsV1": fields or {"f:data": {}}}


def owned_by(*owners: dict[str, Any]) -> dict[str, Any]:
    references = []
    for owner in owners:
        name, uid = owner["metadata"]["name"], owner["metadata"]["uid"]
        type = {"apiVersion": owner["apiVersion"], "kind": owner["kind"]}
        references.append({**type, "name": name, "uid": uid, "controller": True})
    return {"ownerReferences": references}


def terminating(found: dict[str, Any]) -> dict[str, Any]:
    return {**found, "metadata": {**found["metadata"], "deletionTimestamp": stamp(BEGUN + 500)}}


def lease(seconds: float) -> dict[str, Any]:
    spec = {"holderIdentity": "node-1", "renewTime": stamp(seconds, "microseconds")}
    return thing("coordination.k8s.io/v1/Lease", "kube-node-lease/node-1", spec=spec)


def key_of(found: dict[str, Any]) -> str:
    group, kind = found["apiVersion"].rpartition("/")[0], found["kind"]
    path = {"Service": "services/specs", "Node": "minions"}.get(kind, f"{kind.lower()}s")
    path = f"{group}/{path}" if group in ("example.com", "apiextensions.k8s.io") else path
    return "/".join(filter(None, ("/registry", path, found["metadata"].get("namespace"), found["metadata"]["name"])))


class Table:
    """Writes rows as k8s-dqlite does. `run(sql, params)` returns rows."""

    def __init__(self, run: Callable[..., list[Any]], indexes: tuple[str, ...] = NEW_INDEX) -> None:
        self.run = run
        for sql in (SCHEMA, *indexes):
            run(sql, ())
        self.write("/registry/health", b'{"health":"true"}')
        self.write("compact_rev_key", b"")

    def rows(self) -> list[tuple[Any, ...]]:
        return [tuple(row) for row in self.run("SELECT * FROM kine ORDER BY id", ())]

    def revision(self) -> int:
        return self.run("SELECT max(id) FROM kine", ())[0][0]

    def current(self) -> dict[str, bytes]:
        latest = {name: None if deleted else value for _, name, _, deleted, *_, value, _ in self.rows()}
        return {name: value for name, value in latest.items() if value}

    def stored(self, obj: dict[str, Any]) -> Any:
        """The object that has the key of this one now, or None."""
        value = self.current().get(key_of(obj))
        return value and decode(value).object

    def policy(self, volume: dict[str, Any]) -> str:
        return self.stored(volume)["spec"]["persistentVolumeReclaimPolicy"]

    def write(self, name: str, value: bytes | None, lease: int = 0) -> int:
        """Create or change a key, or delete it with None. Returns the revision."""
        sql = "SELECT id, created, deleted, create_revision, value FROM kine WHERE name = ? ORDER BY id DESC LIMIT 1"
        [(last, created, deleted, first, old)] = self.run(sql, (name,)) or [(0, 0, 1, 0, None)]
        if deleted:
            self.run(INSERT, (None, name, 1, 0, 0, last, lease, value, None))
        else:
            self.run(INSERT, (None, name, 0, int(value is None), last if created else first, last, lease, value, old))
        return self.revision()

    def put(self, *objects: dict[str, Any]) -> int:
        return [self.write(key_of(one), encode(one)) for one in objects][-1]

    def delete(self, *objects: dict[str, Any]) -> int:
        return [self.write(key_of(one), None) for one in objects][-1]

    def compact(self, mark: int | None = None) -> None:
        mark = mark or self.revision()
        replaced = "SELECT prev_revision FROM kine WHERE name != 'compact_rev_key' AND NOT created AND id <= :1"
        self.run(f"DELETE FROM kine WHERE id IN ({replaced}) OR (deleted AND id <= :1)".replace(":1", str(mark)), ())
        self.run("UPDATE kine SET prev_revision = ? WHERE name = 'compact_rev_key'", (mark,))
