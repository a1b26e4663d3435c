"""Tell what each row of Kubernetes' table `kine` did to its object, and which program wrote it, for `kube history`.

Each write to an object adds a row, whose id is the revision, and which holds the new value and the one before it.
Comparing the two gives the fields that have changed. Items of lists are paired by their names where possible:

    spec.containers[web].image    from nginx:1.26 to nginx:1.27

A row records neither its time nor its author. The time is estimated by revision_times.py. The author is inferred
from the object's metadata.managedFields, where the API server notes which program has set which fields, and when.

`decoded.lacks` is a sentence about the parts of a value that we cannot decode, or "".
"""

import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import islice
from typing import Any

from .kine import Kine, Row
from .object_values import ValueDecoder, dig, records, seconds
from .protobuf import Object, Undecodable
from .resources import INTERNAL, SHORT_LIVED_RESOURCES, ObjectKey, Resource, split
from .revision_times import RevisionClock
from .served_resources import HIDDEN, is_secret, is_sensitive

CREATED, CHANGED, DELETED = "created", "changed", "deleted"

type Path = tuple[str, ...]  # names of fields; an item of a list is "[name]" or "[3]"

_BOOKKEEPING = ("metadata", "managedFields")
_MAX_CLOCK_SKEW_SECONDS = 60  # seconds by which the clocks of nodes may differ
_PLAIN = re.compile(r"[\w-]+|\[.*\]")  # a part of a path that is shown without quotes


@dataclass(frozen=True)
class FieldDifference:
    """A field with another value. None stands for null, or a missing field."""

    path: Path
    old: Any
    new: Any
    is_hidden: bool = False  # HIDDEN stands in for its values

    @property
    def field(self) -> str:
        """The path, as in spec.containers[web].image or metadata.labels["example.com/tier"]."""
        text = ""
        for part in self.path:
            if not _PLAIN.fullmatch(part):
                text += f"[{json.dumps(part, ensure_ascii=False)}]"
            elif part.startswith("["):
                text += part
            else:
                text += f".{part}"
        return text.removeprefix(".")


@dataclass(frozen=True)
class ObjectChange:
    """What one row of the table did to its object."""

    revision: int
    time: float | None  # in seconds since 1970, if leases or the object tell it
    change: str  # CREATED, CHANGED or DELETED
    key: ObjectKey
    by: str  # the program that wrote the row, or "" if that does not show
    differences: list[FieldDifference]
    note: str  # a remark for the user, such as that a value cannot be read; or ""


def differences(old: Any, new: Any, path: Path = ()) -> Iterator[FieldDifference]:
    """Yield the innermost fields that differ, except metadata.managedFields (_BOOKKEEPING).

    Maps are compared field by field, and a missing map counts as an empty one. Lists are compared item by item if their
    items can be paired. Anything else is one difference as a whole.
    """
    if path == _BOOKKEEPING or old is new:
        return
    if old == new and _json_text(old) == _json_text(new):  # in Python, True equals 1, but not in JSON
        return
    are_maps = isinstance(old, (dict, type(None))) and isinstance(new, (dict, type(None)))
    if are_maps and (old or new):
        old, new = old or {}, new or {}
        for name in sorted(old.keys() | new.keys()):
            # The field is null on one side and missing on the other. Both read as None, so the call below misses that.
            if old.get(name) is new.get(name) is None and (name in old) != (name in new):
                yield FieldDifference((*path, name), None, None)
            yield from differences(old.get(name), new.get(name), (*path, name))
    elif isinstance(old, list) and isinstance(new, list) and (paired := _pair_items(old, new)):
        for name, (before, after) in paired.items():
            if before is None or after is None:
                yield FieldDifference((*path, f"[{name}]"), before, after)
            else:
                yield from differences(before, after, (*path, f"[{name}]"))
    else:
        yield FieldDifference(path, old, new)


def _json_text(value: Any) -> str:
    return json.dumps(value, sort_keys=True)


def _pair_items(old: list[Any], new: list[Any]) -> dict[str, tuple[Any, Any]]:
    """Pair the items of two lists by their name, type or position. The result is empty if they do not correspond."""
    for field in ("name", "type"):
        before, after = ({dig(item, field, of=str): item for item in items} for items in (old, new))
        # The field can serve as a name only if each item has it, and no two items of a list share it.
        are_names = len(before) == len(old) and len(after) == len(new) and "" not in before | after
        # If the items have another order now, pairing them by name would hide that.
        if are_names and [name for name in before if name in after] == [name for name in after if name in before]:
            return {name: (before.get(name), after.get(name)) for name in before | after}
    if len(old) == len(new) and all(isinstance(item, dict) for item in old + new):
        return {str(place): pair for place, pair in enumerate(zip(old, new, strict=True))}
    return {}


def writer(old: Object, new: Object) -> str:
    """The program that has turned one object into the other; "" if that does not show.

    In metadata.managedFields, the API server keeps an entry for each program, with the fields that it has set, and the
    second in which it did. The server records neither users nor deletions.

    So the writer is the program with the newest entry that the old object lacked. A Lease names its writer itself.
    """
    if new.get("kind") == "Lease" and (holder := dig(new, "spec", "holderIdentity", of=str)):
        return str(holder)
    earlier = {_identity(entry) for entry in records(old, *_BOOKKEEPING)}
    entries = records(new, *_BOOKKEEPING)
    if fresh := [_identity(entry) for entry in entries if _identity(entry) not in earlier]:
        time, manager, *_ = max(fresh)
        if time and earlier and time < max(earlier)[0]:  # the new entry is older than the newest one of the old object
            return ""  # an earlier state was restored, with the entries that it had then
        return manager
    # A second write within the same second leaves the entries as they are. Then ask who owns the changed fields.
    paths = [difference.path for difference in islice(differences(old, new), 50)]
    owning = [entry for entry in entries for path in paths if _owns(entry.get("fieldsV1"), path)]
    owners = {dig(entry, "manager", of=str) for entry in owning}
    if len(owners) == 1:
        return str(owners.pop())
    return ""


def _identity(entry: Object) -> tuple[str, ...]:
    """Return what tells an entry of managedFields from others. The time is first, so that the newest sorts last."""
    return tuple(dig(entry, name, of=str) for name in ("time", "manager", "operation", "subresource"))


def _owns(fields: Any, path: Path) -> bool:
    """Whether a set of managed fields has this one, or the atomic field that contains it."""
    if not isinstance(fields, dict):
        return False
    if not path:
        return True
    # In managedFields, "f:NAME" is a field and "k:{...}" an item of a list. Nothing is listed inside an atomic field.
    if path[0].startswith("["):
        children = [child for name, child in fields.items() if name.startswith("k:")]
    else:
        children = [fields.get(f"f:{path[0]}")]
    return any(child == {} or _owns(child, path[1:]) for child in children)


@dataclass(frozen=True)
class ObjectFilter:
    """The objects whose rows the user wants to see."""

    resources: tuple[Resource, ...] = ()  # empty for all resources
    namespace: str | None = None
    name: str | None = None
    everything: bool = False  # without `resources`: also leases, events and the API server's own keys

    def has(self, text: str) -> bool:
        """Whether the key `text` is that of a wanted object.

        If resources are named, their cluster-wide objects match whatever `namespace` is. If no resources are named, a
        `namespace` selects only that Namespace and the objects in it.
        """
        key = split(text)
        if key is None or self.name not in (None, key.name):
            return False
        if self.resources:
            is_there = self.namespace in (None, key.namespace) or not key.namespace
            return is_there and any(key.path == resource.path for resource in self.resources)
        # The Namespace object itself counts as a part of its namespace.
        is_there = self.namespace in (None, key.namespace) or key == ObjectKey("namespaces", "", self.namespace or "")
        return is_there and (self.everything or key.path not in SHORT_LIVED_RESOURCES | INTERNAL)

    def rows(self, kine: Kine, last: int | None) -> Iterator[Row]:
        """Yield the rows in their order; with `last`, only so many. Raises Error.

        `kine.past` yields the rows of one key. `kine.outline` yields the id, key and size of every row, without its
        values.
        """
        key = self._only_key()
        if key is not None:  # the index finds its rows, so the other ones need not be read
            if last is None:
                return kine.past(key)
            return reversed([*islice(kine.past(key, backwards=True), last)])
        ids = ((id, size) for id, name, size in kine.outline(backwards=last is not None) if self.has(name))
        if last is None:
            return kine.rows(ids)
        return kine.rows(reversed([*islice(ids, last)]))

    def _only_key(self) -> str | None:
        """The key, if exactly one object is wanted."""
        if len(self.resources) != 1 or not self.name:
            return None
        [resource] = self.resources
        if resource.is_namespaced is False:  # None means that only the keys tell
            return resource.key("", self.name)
        if resource.is_namespaced and self.namespace:
            return resource.key(self.namespace, self.name)
        return None


def changes(kine: Kine, rows: Iterable[Row], shows_secrets: bool) -> Iterator[ObjectChange]:
    """Yield what these rows did. Raises Error."""
    clock = RevisionClock(kine)
    decoder = ValueDecoder()
    for row in rows:
        yield _change_of(row, clock, decoder, shows_secrets)


def _change_of(row: Row, clock: RevisionClock, decoder: ValueDecoder, shows_secrets: bool) -> ObjectChange:
    key = split(row.name)
    assert key is not None
    if row.deleted:
        return ObjectChange(row.id, clock.time(row.id), DELETED, key, by="", differences=[], note="")
    change = CREATED if row.created else CHANGED
    try:
        decoded = decoder.decode(row.value)
        old = {} if row.created else decoder.decode(row.old_value).object
    except Undecodable as error:
        note = f"a value cannot be read: {error}"
        return ObjectChange(row.id, clock.time(row.id), change, key, by="", differences=[], note=note)
    new = decoded.object
    time = clock.time(row.id, _claimed_time(old, new))
    if row.created:
        first = dig(new, "metadata", "creationTimestamp", of=str)
        # An object that is older than its row was undeleted or restored. Its managers did not write this row.
        if time and time - (seconds(first) or time) > _MAX_CLOCK_SKEW_SECONDS:
            note = f"brought back: it was first created at {first}"
            return ObjectChange(row.id, time, change, key, by="", differences=[], note=note)
        return ObjectChange(row.id, time, change, key, by=writer(old, new), differences=[], note=decoded.lacks)
    changed = list(differences(old, new))
    if (is_secret(old) or is_secret(new)) and not shows_secrets:
        changed = [_without_secret_data(difference) for difference in changed]
    return ObjectChange(row.id, time, change, key, by=writer(old, new), differences=changed, note=decoded.lacks)


def _without_secret_data(difference: FieldDifference) -> FieldDifference:
    """Hide the values of a field that holds a Secret's data. It still shows whether the field came or went."""
    if not is_sensitive(difference.path):
        return difference
    old, new = (None if value is None else HIDDEN for value in (difference.old, difference.new))
    return FieldDifference(difference.path, old, new, is_hidden=True)


def _claimed_time(old: Object, new: Object) -> float | None:
    """Return the latest time that the server has put into the object with this write; None if it has put none."""

    def stamps(obj: Object) -> set[str]:
        created = dig(obj, "metadata", "creationTimestamp", of=str)
        return {created, *(dig(entry, "time", of=str) for entry in records(obj, *_BOOKKEEPING))}

    return seconds(max(stamps(new) - stamps(old), default=""))
