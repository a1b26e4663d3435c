"""Work out which rows delete an object, bring one back, or return to a backup. Nothing here writes."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from functools import partial
from heapq import merge
from itertools import groupby
from operator import itemgetter

from ..errors import Error, Refused
from ..system.shell_command import shell_command
from ..wording import counted
from .catalog import ObjectCatalog
from .kine import Kine, NewestRow, Row
from .protobuf import Object, Undecodable
from .resources import BUILT_IN, DEFINITIONS, FLEETING, NAMESPACES, ROOT, SERVICES, ObjectKey, split
from .values import Encrypted, decode, dig, encryption, is_being_deleted, peek, records, without_deletion
from .writing import CHANGE, CREATE, DELETE, Write

_Side = tuple[NewestRow | None, bytes]

_WORKLOADS = frozenset("pods controllers daemonsets deployments replicasets statefulsets cronjobs jobs".split())
_OWN_NAMESPACE = NAMESPACES.key("", "kube-system")  # its uid stands for the cluster
_FURTHER_BACK = "A node's log, an archive or a backup reaches further back: name it with --directory."


class NotThere(Error):
    """The source does not have the object."""


class PartlyThere(Refused):
    """The source has only a part of what was in a namespace."""


@dataclass
class WritePlan:
    """`warnings`: what else will happen, or will not. `is_partial`: something that was asked for cannot be written."""

    steps: list[Write] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    is_partial: bool = False


def _key(name: str) -> ObjectKey:
    key = split(name)
    assert key is not None
    return key


def _lasting(heads: Iterable[NewestRow], namespace: str | None) -> Iterator[NewestRow]:
    """The keys of objects other than leases and events; with a namespace, those of it and in it."""
    for head in heads:
        key = split(head.name)
        is_there = key and (
            namespace in (None, key.namespace) or key == ObjectKey(NAMESPACES.path, "", namespace or "")
        )
        if key and is_there and key.path not in FLEETING:
            yield head


class _Order:
    """Sorts steps, so that controllers see nothing half-done: an object without its owner would be deleted, and an
    owner would replace a missing one."""

    def __init__(self) -> None:
        self._steps: list[tuple[Write, str]] = []
        self._owners: dict[str, str] = {}  # by uid

    def add(self, step: Write, found: Object) -> None:
        uid = dig(found, "metadata", "uid", of=str)
        self._steps.append((step, uid))
        for owner in records(found, "metadata", "ownerReferences"):
            self._owners[uid] = dig(owner, "uid", of=str)

    def steps(self) -> list[Write]:
        return [step for step, _ in sorted(self._steps, key=lambda one: self._rank(*one))]

    def _rank(self, step: Write, uid: str) -> tuple[bool, bool, int, bool]:
        depth = 0
        while uid in self._owners and depth < 10:  # owners may form a circle
            uid, depth = self._owners[uid], depth + 1
        path = _key(step.name).path
        return step.action != DELETE, path not in (NAMESPACES.path, DEFINITIONS.path), depth, path in _WORKLOADS


# Delete.


def deletion(kine: Kine, name: str) -> WritePlan:
    """Raises Error."""
    key, row = _key(name), kine.living(name)
    if row is None:
        raise Error(f"{key} not found")
    plan = WritePlan([Write(DELETE, name, len(row.value), row.id)])
    found = peek(row.value)
    if finalizers := [*dig(found, "metadata", "finalizers", of=list), *dig(found, "spec", "finalizers", of=list)]:
        plan.warnings.append(f"these finalizers will not run: {', '.join(map(str, finalizers))}")
    left = 0
    if key.path == NAMESPACES.path:
        left = sum(not head.deleted and head.name != name for head in _lasting(kine.heads(ROOT), key.name))
    elif key.path == DEFINITIONS.path:
        plural, _, group = key.name.partition(".")
        left = sum(not head.deleted for head in kine.heads(f"{ROOT}{group}/{plural}/"))
    if left:
        plan.warnings.append(f"it leaves {counted(left, 'object')} behind, which nothing will delete")
    return plan


# Undelete.


@dataclass(frozen=True)
class _Former:
    """An object as it was. `since`: the revision with which its deletion began; 0 if the source still has it."""

    name: str
    value: bytes
    lease: int
    since: int = 0


def _before_deletion(source: Kine, name: str) -> _Former | None:
    """The object before its last deletion began. With finalizers or a grace period, that was before its tombstone."""
    earliest: Row | None = None
    for row in source.past(name, backwards=True):
        if earliest is None and _is_active(row):
            continue
        if earliest is not None and row.id != earliest.prev_revision:
            break  # compacted
        earliest = row
        if row.created or not is_being_deleted(peek(row.old_value)):
            break
    if earliest is None:
        return None
    return _Former(name, earliest.old_value or earliest.value, earliest.lease, earliest.id)


def _former(source: Kine, name: str, is_elsewhere: bool) -> _Former | None:
    """What to bring back. Another source than the cluster may be from before the deletion."""
    row = source.latest(name) if is_elsewhere else None
    return _Former(name, row.value, row.lease) if row and _is_active(row) else _before_deletion(source, name)


def undeletion(kine: Kine, source: Kine, name: str, complete_after: Callable[[], int]) -> WritePlan:
    """Bring back an object from `source`, which may be `kine` itself. A namespace brings what was deleted with it.

    `complete_after`: returns the revision after which the source has all rows. Raises Error.
    """
    key, present = _key(name), kine.living(name)
    if present and is_being_deleted(peek(present.value)):
        raise Refused(
            f"{key} is still being deleted",
            advice=f"Wait until it is gone. If it is stuck: {shell_command('dqshell', 'kube', 'delete', *key.words)}",
        )
    if present and key.path != NAMESPACES.path:
        raise Refused(f"{key} exists", advice="To get an earlier state of it, delete it first.")
    former = (present and _before_deletion(source, name)) or _former(source, name, source is not kine)
    advice = _FURTHER_BACK if source is kine else "Try an earlier moment with --at, or an older backup."
    if former is None:
        raise NotThere(f"no deletion of {key} was found", advice=advice)
    formers = [former]
    if key.path == NAMESPACES.path:
        if former.since and not peek(former.value):
            restore = shell_command("dqshell", "kube", "restore", "FILE", "-n", key.name)
            raise Refused(
                f"{key} is encrypted or damaged, so nothing tells when its deletion began",
                advice=f"Take it from a backup, or from a directory with --at: {restore}",
            )
        formers += _contents(source, key.name, former.since)
        if former.since and (former.since <= complete_after() or is_being_deleted(peek(former.value))):
            raise PartlyThere(f"compaction has removed a part of what was in the namespace {key.name}", advice=advice)
    plan = _creation(kine, formers)
    home = NAMESPACES.key("", key.namespace)
    if key.namespace and not _is_active(kine.latest(home)):
        if kine.latest(home) or source.latest(home):
            undelete = shell_command("dqshell", "kube", "undelete", "namespace", key.namespace)
            raise Refused(f"its namespace {key.namespace} is deleted", advice=f"To bring back all of it: {undelete}")
        plan.warnings.append(f"its namespace {key.namespace} does not exist: create it with kubectl")
    return plan


def _is_active(row: Row | None) -> bool:
    return row is not None and not row.deleted and not is_being_deleted(peek(row.value))


def _contents(source: Kine, namespace: str, since: int) -> Iterator[_Former]:
    """Yield what a namespace had before a revision, or has now if that is 0. Leaves out what was being deleted."""
    for head in _lasting(source.heads(ROOT), namespace):
        if not _key(head.name).namespace:
            continue
        later = next(source.past(head.name, after=since), None) if since else None
        row = later or source.living(head.name)
        if row is None:
            continue
        value = later.old_value if later else row.value
        if value and not is_being_deleted(peek(value)):
            yield _Former(head.name, value, row.lease)


def _creation(kine: Kine, formers: Iterable[_Former]) -> WritePlan:
    plan, order = WritePlan(), _Order()
    objects: dict[ObjectKey, Object] = {}
    for former in formers:
        key, value = _key(former.name), former.value
        if kine.living(former.name):
            plan.warnings.append(f"{key} exists, and stays as it is")
        elif _is_sound(plan, key, value):
            objects[key] = found = peek(value)
            if is_being_deleted(found):
                value = without_deletion(value)
                plan.warnings.append(f"{key} is known only from during its deletion, and may lack finalizers")
            order.add(Write(CREATE, former.name, len(value), load=partial(bytes, value), lease=former.lease), found)
    plan.steps = order.steps()
    plan.warnings += _obstacles(ObjectCatalog(kine), objects)
    return plan


def _is_sound(plan: WritePlan, key: ObjectKey, value: bytes) -> bool:
    """Whether the value may be written. A damaged one would make every list of its resource fail."""
    try:
        decode(value)
    except Encrypted:
        told = f"values are encrypted ({encryption(value)}), and are written as they are: the API server needs that key"
        if told not in plan.warnings:
            plan.warnings.append(told)
    except Undecodable as error:
        plan.warnings.append(f"{key} is left out, because its value cannot be decoded: {error}")
        plan.is_partial = True
        return False
    return True


def _obstacles(catalog: ObjectCatalog, objects: dict[ObjectKey, Object]) -> Iterator[str]:
    """Yield what admission would have noticed about these new objects, and what controllers will do to them."""
    uids = {dig(found, "metadata", "uid", of=str) for found in objects.values()}
    taken: dict[str, ObjectKey] = {}
    if any(key.path == SERVICES.path for key in objects):
        taken = {one: other.key for other in catalog.objects(SERVICES) for one in _addresses(other.object)}
    for key, found in objects.items():
        owners = records(found, "metadata", "ownerReferences")
        if owners and not any(dig(one, "uid", of=str) in uids or _exists(catalog, key, one) for one in owners):
            owner = f"{owners[0].get('kind')} {owners[0].get('name')}"
            yield f"Kubernetes will delete {key} again, because its owner {owner} is gone: undelete that first"
        if key.path == SERVICES.path:
            yield from [f"{key} has {one}, which {taken[one]} has taken" for one in _addresses(found) if one in taken]
        if key.path == "persistentvolumeclaims" and (volume := dig(found, "spec", "volumeName", of=str)):
            if not catalog.kine.living(BUILT_IN["persistentvolumes"].key("", volume)):
                yield f"the volume {volume} of {key} is deleted, and its data may be, too"
        elif "/" in key.path and not catalog.at(key.path).kind:
            yield f"no API will serve {key} until the definition {key.resource.name} is back"
        elif key.path == DEFINITIONS.path:
            yield f"the objects of {key.name} do not come back with it; `dqshell kube restore` brings them"


def _exists(catalog: ObjectCatalog, key: ObjectKey, owner: Object) -> bool:
    resource = catalog.of_kind(dig(owner, "apiVersion", of=str), dig(owner, "kind", of=str))
    if resource is None:
        return True  # the garbage collector leaves alone what it cannot look up
    found = catalog.object(resource.key(key.namespace * bool(resource.is_namespaced), dig(owner, "name", of=str)))
    return found is not None and (bool(found.problem) or dig(found.object, "metadata", "uid") == owner.get("uid"))


def _addresses(service: Object) -> list[str]:
    addresses = [f"the address {one}" for one in dig(service, "spec", "clusterIPs", of=list) if one != "None"]
    ports = [one["nodePort"] for one in records(service, "spec", "ports") if one.get("nodePort")]
    return addresses + [f"the node port {port}" for port in ports]


# Restore.


def restoration(kine: Kine, source: Kine, namespace: str | None) -> WritePlan:
    """Make all objects, or one namespace, as they are in `source`. Raises Error."""
    plan, order = WritePlan(), _Order()
    wanted = 0
    for name, (now, old), (then, new) in _side_by_side(kine, source, namespace):
        wanted += then is not None
        if (now and then and old == new) or (then and not _is_sound(plan, _key(name), new)):
            continue
        before, after = peek(old), peek(new)
        is_replaced = before and after and dig(before, "metadata", "uid") != dig(after, "metadata", "uid")
        if now and (is_replaced or not then):  # a uid never changes, so another object is deleted first
            order.add(Write(DELETE, name, now.size, now.id), before)
            now = None
        if then:
            size, seen = then.size + (now.size if now else 0), now.id if now else 0
            order.add(
                Write(CHANGE if now else CREATE, name, size, seen, partial(_load, source, then), then.lease), after
            )
    if not wanted:
        what = f"no namespace {namespace}" if namespace else "no objects"
        raise Refused(f"the backup has {what}, so restoring it would only delete")
    plan.steps = order.steps()
    plan.warnings += _risks(kine, source, plan.steps)
    return plan


def _side_by_side(kine: Kine, source: Kine, namespace: str | None) -> Iterator[tuple[str, _Side, _Side]]:
    """Yield each key that either table has, with its row and value in both."""

    def rows(table: Kine) -> Iterator[tuple[str, Kine, _Side]]:
        for head, value in table.with_values(_lasting(table.heads(ROOT), namespace)):
            yield head.name, table, (head, value)

    for name, group in groupby(merge(rows(kine), rows(source), key=itemgetter(0)), itemgetter(0)):
        found = {table: side for _, table, side in group}
        yield name, found.get(kine, (None, b"")), found.get(source, (None, b""))


def _load(source: Kine, head: NewestRow) -> bytes:
    [(_, value)] = source.with_values([head])
    return value


def _risks(kine: Kine, source: Kine, steps: list[Write]) -> Iterator[str]:
    rows = [one.living(_OWN_NAMESPACE) for one in (kine, source)]
    if len({dig(peek(row.value), "metadata", "uid") for row in rows if row}) > 1:
        yield "the backup is from another cluster: its kube-system has another uid"
    created = {step.name for step in steps if step.action == CREATE}
    deleted = [_key(step.name) for step in steps if step.action == DELETE and step.name not in created]
    if nodes := [key.name for key in deleted if key.path == "minions"]:
        yield f"it deletes the nodes {', '.join(nodes)}, which register again only when their kubelet restarts"
    if claims := sum(key.path == "persistentvolumeclaims" for key in deleted):
        yield f"it deletes {counted(claims, 'volume claim')}, whose data may be deleted then, too"
