"""Read each Kubernetes object's current value, and note what is wrong with it. This is the slow part of `kube top`.

usage.py has collected the keys from the table `kine`, and verdict.py puts the findings into words. They are:

    values that cannot be decoded, of which one makes every list of its resource fail
    events and finished pods, which slow down lists if they are many
    clear text in a resource that is encrypted, as when a Secret was written before encryption was turned on

There may be hundreds of thousands of objects. So values are fetched in batches, and most are not decoded at all:
value_check.py tells quickly that a value is undamaged, and the phase of a pod is read directly from its protobuf bytes.
"""

from array import array
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import accumulate, pairwise

from ...system.progress import ReportProgress
from .kine import END, Kine, NewestRow, batches
from .object_values import ENCRYPTED, MAX_VALUE_BYTES, PROTOBUF, Encrypted, decode, dig, too_large
from .protobuf import SIZED, Undecodable, encode_field, varint
from .resources import BUILT_IN, ObjectKey, Resource, split
from .value_check import Soundness

_BATCH_KEYS, _BATCH_BYTES = 250, 1_000_000  # old servers take 255 parameters
_ROWS_PER_QUERY = 2_000  # rows in which one query looks for clear text

_PODS, _EVENTS = BUILT_IN["pods"].prefix, BUILT_IN["events"].prefix
_POD_STATUS_TAG = 3 << 3 | SIZED  # the protobuf tag of a pod's field 3, which is its status
_ENDS = ("Succeeded", "Failed")  # the phases of a pod that has finished
_STORED_ENDS = tuple(encode_field(1, phase.encode()) for phase in _ENDS)  # the same as protobuf bytes
_STORED_PHASES = (encode_field(1, b"Running"), encode_field(1, b"Pending"), *_STORED_ENDS)

# A node sends rows in many small messages, which is slow. The values arrive four times as fast if joined into one blob.
_JOINED = """SELECT group_concat(id), group_concat(ifnull(length(value), 0)), CAST(group_concat(value, '') AS BLOB)
    FROM kine WHERE id IN ({})"""
# Whether a column has clear text: it is not empty, and does not begin with ?4, which is ENCRYPTED.
_CLEAR = f"ifnull(length({{0}}) > 0 AND CAST(substr({{0}}, 1, {len(ENCRYPTED)}) AS BLOB) != ?4, 0)"
_CLEAR_ROWS = f"""SELECT name, id, deleted, {_CLEAR.format("value")} OR {_CLEAR.format("old_value")} FROM kine
    WHERE name >= ?1 AND name < ?2 AND (name > ?1 OR +id > ?3) ORDER BY name, id LIMIT ?5"""


@dataclass
class _Batch:
    """Keys whose values one query reads."""

    names: list[str]
    ids: array[int]


class CurrentKeys:
    """The keys of all objects, with the ids of their newest rows, kept in little memory until their values are read."""

    def __init__(self) -> None:
        self.batches: list[_Batch] = []
        self.too_large: list[NewestRow] = []

    def add(self, heads: list[NewestRow]) -> None:
        self.too_large += [head for head in heads if head.size > MAX_VALUE_BYTES]
        readable = ((head, head.size) for head in heads if head.size <= MAX_VALUE_BYTES)
        for batch in batches(readable, _BATCH_KEYS, _BATCH_BYTES):
            self.batches.append(_Batch([head.name for head in batch], array("q", [head.id for head in batch])))


@dataclass
class ValueFindings:
    """What the current values have shown."""

    checked: int = 0  # values
    undecodable: dict[ObjectKey, str] = field(default_factory=dict)  # with the reason
    encrypted: Counter[str] = field(default_factory=Counter)  # numbers of objects, by resource
    unknown: Counter[str] = field(default_factory=Counter)  # the same, for objects with parts that we cannot decode
    finished: Counter[str] = field(default_factory=Counter)  # numbers of pods that have ended, by namespace
    events: Counter[str] = field(default_factory=Counter)  # numbers of events, by namespace
    clear_text: dict[str, dict[str, bool]] = field(default_factory=dict)  # by resource; see `_clear_text`


def check_values(kine: Kine, keys: CurrentKeys, progress: ReportProgress) -> ValueFindings:
    """Check the values of these keys. Raises Error."""
    reader = _Reader()
    values = reader.values
    for head in keys.too_large:
        reader.note(head.name, too_large(head.size))
    total = sum(len(batch.ids) for batch in keys.batches)
    for batch in keys.batches:
        progress(f"checked {values.checked:,} of {total:,} values")
        for name, value in _values(kine, batch):
            reader.check(name, value)
    for resource in reader.encrypted:
        progress(f"looking for clear text in {resource.name}")
        values.clear_text[resource.name] = _clear_text(kine, resource)
    progress("")
    return values


def _values(kine: Kine, batch: _Batch) -> Iterator[tuple[str, bytes]]:
    """Yield the keys of a batch that still exist, with their values.

    One query returns their ids, their sizes, and all values joined. If the sizes do not add up to the length of that
    blob, the values are read again as ordinary rows.
    """
    [(ids, sizes, joined)] = kine.query(_JOINED.format(",".join("?" * len(batch.ids))), batch.ids)
    found = dict(zip(_numbers(ids), _numbers(sizes), strict=True))
    ends = [0, *accumulate(found.values())]
    if joined and ends[-1] == len(joined):
        values = {id: joined[start:end] for id, (start, end) in zip(found, pairwise(ends), strict=True)}
    else:  # old releases of SQLite end the blob at its first zero byte, and the length of a text is not in bytes
        values = {row.id: row.value for row in kine.rows(found.items())}
    for name, id in zip(batch.names, batch.ids, strict=True):
        if id in values:
            yield name, values[id]
        elif row := kine.living(name):  # it was replaced and compacted in the meantime
            yield name, row.value


def _numbers(joined: str | None) -> list[int]:
    return list(map(int, joined.split(","))) if joined else []


class _Reader:
    """Checks one value after the other. To save time, it decodes a value or splits its key only if it must.

    `is_sound` is a quick test without decoding. A value that fails it is decoded, and may still turn out to be
    undamaged. `decoded.lacks` is set if it has parts that we cannot decode.
    """

    def __init__(self) -> None:
        self.values = ValueFindings()
        self.encrypted: dict[Resource, None] = {}  # an ordered set of the resources that have encrypted values
        self._soundness = Soundness()
        self._phase_offsets: dict[int, int] = {}  # where the last pod of each length had its phase

    def check(self, name: str, value: bytes) -> None:
        values = self.values
        values.checked += 1
        if name.startswith(_EVENTS):
            values.events[name[len(_EVENTS) :].partition("/")[0]] += 1
        is_pod = name.startswith(_PODS)
        if self._soundness.is_sound(value):
            has_ended = is_pod and self._has_ended(value)
        else:
            try:
                decoded = decode(value)
            except Undecodable as error:
                self.note(name, error)
                return
            if decoded.lacks:
                values.unknown[_key(name).resource.name] += 1
            has_ended = is_pod and dig(decoded.object, "status", "phase") in _ENDS
        if has_ended:
            values.finished[name[len(_PODS) :].partition("/")[0]] += 1

    def _has_ended(self, pod: bytes) -> bool:
        """Whether the undamaged protobuf value of a pod has the phase Succeeded or Failed.

        Pods of the same length mostly have their phase at the same offset. So the offset of the last such pod is tried
        first. The fields are read only if no phase is there.
        """
        offset = self._phase_offsets.get(len(pod), 0)
        if not pod.startswith(_STORED_PHASES, offset):
            offset = self._phase_offsets[len(pod)] = _phase_offset(pod)
        return pod.startswith(_STORED_ENDS, offset)

    def note(self, name: str, error: Undecodable) -> None:
        """Record a value that cannot be decoded, either as encrypted or as undecodable."""
        key = _key(name)
        if isinstance(error, Encrypted):
            self.values.encrypted[key.resource.name] += 1
            self.encrypted[key.resource] = None
        else:
            self.values.undecodable[key] = str(error)


def _phase_offset(pod: bytes) -> int:
    """Where the status begins in the sound protobuf value of a pod. Its first field is the phase."""
    offset = len(PROTOBUF) + 2 + pod[len(PROTOBUF) + 1]  # skips the envelope's field with apiVersion and kind
    _, offset = varint(pod, offset + 1)  # skips the tag and the length of the field that holds the pod
    while offset < len(pod):
        tag = pod[offset]
        size, offset = varint(pod, offset + 1)
        if tag == _POD_STATUS_TAG:
            break
        offset += size
    return offset


def _key(name: str) -> ObjectKey:
    key = split(name)
    assert key is not None
    return key


def _clear_text(kine: Kine, resource: Resource) -> dict[str, bool]:
    """Return the keys of a resource that have clear text in any row, and whether that outlasts compaction.

    It does if it is in the newest row of an object, also as its `old_value`. Each query reads the next rows after the
    key `name` and the row `id`. The node tests their values, and sends none.
    """
    found: dict[str, bool] = {}
    name, id = resource.prefix, 0
    while page := kine.query(_CLEAR_ROWS, [name, resource.prefix + END, id, ENCRYPTED, _ROWS_PER_QUERY]):
        for name, _, deleted, is_clear in page:  # the newest row of a key comes last
            if is_clear or name in found:
                found[name] = bool(is_clear and not deleted)
        name, id = page[-1][:2]
    return found
