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

_Side = tuple[NewestRow | None, bytes]  # a key's newest row and value in one table; no row if the table lacks the key

_WORKLOADS = frozenset("pods controllers daemonsets deployments replicasets statefulsets cronjobs jobs".split())
_OWN_NAMESPACE = NAMESPACES.key("", "kube-system")  # its uid stands for the cluster
_FURTHER_BACK = "A node's log, an archive or a backup reaches further back: name it with --directory."
_EARLIER = "Try an earlier moment with --at, or an older backup."


class NotThere(Error):
    """The source does not have the object."""


class PartlyThere(Refused):
    """The source has only a part of what was in a namespace."""


@dataclass
class WritePlan:
    """The rows that a command would write, in their order."""

    steps: list[Write] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)  # what else will happen, or will not
    is_partial: bool = False  # something that was asked for cannot be written


def _key(name: str) -> ObjectKey:
    key = split(name)
    assert key is not None
    return key


def _lasting_objects(heads: Iterable[NewestRow], namespace: str | None) -> Iterator[NewestRow]:
    """Yield the keys of objects other than leases and events. With a namespace, only it and its contents."""
    the_namespace = ObjectKey(NAMESPACES.path, "", namespace or "")
    for head in heads:
        key = split(head.name)
        if key is None or key.path in FLEETING:
            continue
        if namespace in (None, key.namespace) or key == the_namespace:
            yield head


class _Order:
    """Sorts the steps of a plan, so that controllers see nothing half-done.

    An object without its owner would be deleted, and an owner would replace a missing one.
    """

    def __init__(self) -> None:
        self._steps: list[tuple[Write, str]] = []
        self._owners: dict[str, str] = {}  # the uid of each object's owner, by the object's uid

    def add(self, step: Write, obj: Object) -> None:
        uid = dig(obj, "metadata", "uid", of=str)
        self._steps.append((step, uid))
        for owner in records(obj, "metadata", "ownerReferences"):
            self._owners[uid] = dig(owner, "uid", of=str)

    def steps(self) -> list[Write]:
        return [step for step, _ in sorted(self._steps, key=lambda pair: self._rank(*pair))]

    def _rank(self, step: Write, uid: str) -> tuple[bool, bool, int, bool]:
        """Put deletions first, then namespaces and definitions, owners before what they own, and workloads last."""
        depth = 0
        while uid in self._owners and depth < 10:  # owners may form a circle
            uid, depth = self._owners[uid], depth + 1
        path = _key(step.name).path
        return step.action != DELETE, path not in (NAMESPACES.path, DEFINITIONS.path), depth, path in _WORKLOADS


# Delete.


def deletion(kine: Kine, name: str) -> WritePlan:
    """Plan the deletion of one key. Raises Error."""
    key, row = _key(name), kine.living(name)
    if row is None:
        raise Error(f"{key} not found")
    plan = WritePlan([Write(DELETE, name, len(row.value), row.id)])
    obj = peek(row.value)
    if finalizers := [*dig(obj, "metadata", "finalizers", of=list), *dig(obj, "spec", "finalizers", of=list)]:
        plan.warnings.append(f"these finalizers will not run: {', '.join(map(str, finalizers))}")
    # A new tombstone deletes only this key. Normally, finalizers would delete the contents first.
    left = 0
    if key.path == NAMESPACES.path:
        left = sum(not head.deleted and head.name != name for head in _lasting_objects(kine.heads(ROOT), key.name))
    elif key.path == DEFINITIONS.path:
        plural, _, group = key.name.partition(".")
        left = sum(not head.deleted for head in kine.heads(f"{ROOT}{group}/{plural}/"))
    if left:
        plan.warnings.append(f"it leaves {counted(left, 'object')} behind, which nothing will delete")
    return plan


# Undelete.


@dataclass(frozen=True)
class _Former:
    """An object as it was before its deletion."""

    name: str
    value: bytes
    lease: int
    since: int = 0  # the revision with which its deletion began; 0 if the source still has the object


def _before_deletion(source: Kine, name: str) -> _Former | None:
    """The object before its last deletion began. With finalizers or a grace period, that was before its tombstone."""
    earliest: Row | None = None
    for row in source.past(name, backwards=True):
        if earliest is None and _is_active(row):
            continue  # it was created again after the deletion
        if earliest is not None and row.id != earliest.prev_revision:
            break  # compacted
        earliest = row
        if row.created or not is_being_deleted(peek(row.old_value)):
            break
    if earliest is None:
        return None
    return _Former(name, earliest.old_value or earliest.value, earliest.lease, earliest.id)


def _state_to_bring_back(source: Kine, name: str, is_elsewhere: bool) -> _Former | None:
    """Return the object as it last existed. Another source than the cluster may be from before the deletion."""
    if is_elsewhere:
        row = source.latest(name)
        if row and _is_active(row):
            return _Former(name, row.value, row.lease)
    return _before_deletion(source, name)


def undeletion(kine: Kine, source: Kine, name: str, complete_after: Callable[[], int]) -> WritePlan:
    """Bring back an object from `source`, which may be `kine` itself. A namespace brings what was deleted with it.

    `complete_after` returns the revision after which the source has all rows. Raises Error.
    """
    key, present = _key(name), kine.living(name)
    if present and is_being_deleted(peek(present.value)):
        raise Refused(
            f"{key} is still being deleted",
            advice=f"Wait until it is gone. If it is stuck: {shell_command('dqshell', 'kube', 'delete', *key.words)}",
        )
    if present and key.path != NAMESPACES.path:
        raise Refused(f"{key} exists", advice="To get an earlier state of it, delete it first.")
    # A namespace may have been created again. Then what was deleted with the earlier one is still wanted.
    former = _before_deletion(source, name) if present else None
    if former is None:
        former = _state_to_bring_back(source, name, is_elsewhere=source is not kine)
    advice = _FURTHER_BACK if source is kine else _EARLIER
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
    if key.namespace:
        _check_namespace(kine, source, key.namespace, plan)
    return plan


def _check_namespace(kine: Kine, source: Kine, namespace: str, plan: WritePlan) -> None:
    """Refuse to bring an object back into a deleted namespace. If neither table knows the namespace, only warn."""
    name = NAMESPACES.key("", namespace)
    if _is_active(kine.latest(name)):
        return
    if kine.latest(name) or source.latest(name):
        undelete = shell_command("dqshell", "kube", "undelete", "namespace", namespace)
        raise Refused(f"its namespace {namespace} is deleted", advice=f"To bring back all of it: {undelete}")
    plan.warnings.append(f"its namespace {namespace} does not exist: create it with kubectl")


def _is_active(row: Row | None) -> bool:
    return row is not None and not row.deleted and not is_being_deleted(peek(row.value))


def _contents(source: Kine, namespace: str, since: int) -> Iterator[_Former]:
    """Yield what a namespace had before a revision, or has now if that is 0. Leaves out what was being deleted."""
    for head in _lasting_objects(source.heads(ROOT), namespace):
        if not _key(head.name).namespace:
            continue
        # The first write after that revision has, as its old value, what the object was until then.
        later = None
        if since:
            later = next(source.past(head.name, after=since), None)
        row = later or source.living(head.name)
        if row is None:
            continue
        value = later.old_value if later else row.value
        if value and not is_being_deleted(peek(value)):
            yield _Former(head.name, value, row.lease)


def _creation(kine: Kine, formers: Iterable[_Former]) -> WritePlan:
    """Plan to create these objects again, except those that exist or are damaged."""
    plan, order = WritePlan(), _Order()
    objects: dict[ObjectKey, Object] = {}
    for former in formers:
        key, value = _key(former.name), former.value
        if kine.living(former.name):
            plan.warnings.append(f"{key} exists, and stays as it is")
        elif _is_sound(plan, key, value):
            objects[key] = obj = peek(value)
            if is_being_deleted(obj):
                value = without_deletion(value)
                plan.warnings.append(f"{key} is known only from during its deletion, and may lack finalizers")
            order.add(Write(CREATE, former.name, len(value), load=partial(bytes, value), lease=former.lease), obj)
    plan.steps = order.steps()
    plan.warnings += _obstacles(ObjectCatalog(kine), objects)
    return plan


def _is_sound(plan: WritePlan, key: ObjectKey, value: bytes) -> bool:
    """Whether the value may be written. A damaged one would make every list of its resource fail."""
    try:
        decode(value)
    except Encrypted:
        provider = encryption(value)
        warning = f"values are encrypted ({provider}), and are written as they are: the API server needs that key"
        if warning not in plan.warnings:
            plan.warnings.append(warning)
    except Undecodable as error:
        plan.warnings.append(f"{key} is left out, because its value cannot be decoded: {error}")
        plan.is_partial = True
        return False
    return True


def _obstacles(catalog: ObjectCatalog, objects: dict[ObjectKey, Object]) -> Iterator[str]:
    """Yield what admission would have noticed about these new objects, and what controllers will do to them."""
    uids = {dig(obj, "metadata", "uid", of=str) for obj in objects.values()}
    taken: dict[str, ObjectKey] = {}
    if any(key.path == SERVICES.path for key in objects):
        taken = {
            address: service.key for service in catalog.objects(SERVICES) for address in _addresses(service.object)
        }
    for key, obj in objects.items():
        owners = records(obj, "metadata", "ownerReferences")
        has_owner = any(dig(owner, "uid", of=str) in uids or _owner_exists(catalog, key, owner) for owner in owners)
        if owners and not has_owner:
            owner = f"{owners[0].get('kind')} {owners[0].get('name')}"
            yield f"Kubernetes will delete {key} again, because its owner {owner} is gone: undelete that first"
        if key.path == SERVICES.path:
            conflicts = [address for address in _addresses(obj) if address in taken]
            yield from (f"{key} has {address}, which {taken[address]} has taken" for address in conflicts)
        if key.path == "persistentvolumeclaims" and (volume := dig(obj, "spec", "volumeName", of=str)):
            if not catalog.kine.living(BUILT_IN["persistentvolumes"].key("", volume)):
                yield f"the volume {volume} of {key} is deleted, and its data may be, too"
        elif "/" in key.path and not catalog.at(key.path).kind:
            yield f"no API will serve {key} until the definition {key.resource.name} is back"
        elif key.path == DEFINITIONS.path:
            yield f"the objects of {key.name} do not come back with it; `dqshell kube restore` brings them"


def _owner_exists(catalog: ObjectCatalog, key: ObjectKey, owner: Object) -> bool:
    resource = catalog.of_kind(dig(owner, "apiVersion", of=str), dig(owner, "kind", of=str))
    if resource is None:
        return True  # the garbage collector leaves alone what it cannot look up
    namespace = key.namespace if resource.is_namespaced else ""
    stored = catalog.object(resource.key(namespace, dig(owner, "name", of=str)))
    if stored is None:
        return False
    if stored.problem:
        return True  # its uid cannot be read, so the name must do
    return bool(dig(stored.object, "metadata", "uid") == owner.get("uid"))


def _addresses(service: Object) -> list[str]:
    """Name the addresses and node ports of a Service, which no other Service may have."""
    addresses = [f"the address {ip}" for ip in dig(service, "spec", "clusterIPs", of=list) if ip != "None"]
    ports = [port["nodePort"] for port in records(service, "spec", "ports") if port.get("nodePort")]
    return addresses + [f"the node port {port}" for port in ports]


# Restore.


def restoration(kine: Kine, source: Kine, namespace: str | None) -> WritePlan:
    """Make all objects, or one namespace, as they are in `source`. Raises Error."""
    plan, order = WritePlan(), _Order()
    source_has_objects = False
    for name, (present, present_value), (wanted, wanted_value) in _side_by_side(kine, source, namespace):
        if wanted:
            source_has_objects = True
            is_unchanged = present and present_value == wanted_value
            if is_unchanged or not _is_sound(plan, _key(name), wanted_value):
                continue
        before, after = peek(present_value), peek(wanted_value)
        is_replaced = before and after and dig(before, "metadata", "uid") != dig(after, "metadata", "uid")
        if present and (is_replaced or not wanted):  # a uid never changes, so another object is deleted first
            order.add(Write(DELETE, name, present.size, present.id), before)
            present = None
        if wanted:
            order.add(_write_from(source, wanted, present), after)
    if not source_has_objects:
        missing = f"no namespace {namespace}" if namespace else "no objects"
        raise Refused(f"the backup has {missing}, so restoring it would only delete")
    plan.steps = order.steps()
    plan.warnings += _risks(kine, source, plan.steps)
    return plan


def _write_from(source: Kine, wanted: NewestRow, present: NewestRow | None) -> Write:
    """Return the step that gives a key its value from the source."""
    load = partial(_load, source, wanted)  # read again when it is written, so that the plan holds no values
    if present is None:
        return Write(CREATE, wanted.name, wanted.size, load=load, lease=wanted.lease)
    return Write(CHANGE, wanted.name, wanted.size + present.size, present.id, load, wanted.lease)


def _side_by_side(kine: Kine, source: Kine, namespace: str | None) -> Iterator[tuple[str, _Side, _Side]]:
    """Yield each key that either table has, with its row and value in both."""

    def rows(table: Kine) -> Iterator[tuple[str, Kine, _Side]]:
        for head, value in table.with_values(_lasting_objects(table.heads(ROOT), namespace)):
            yield head.name, table, (head, value)

    for name, group in groupby(merge(rows(kine), rows(source), key=itemgetter(0)), itemgetter(0)):
        sides = {table: side for _, table, side in group}
        yield name, sides.get(kine, (None, b"")), sides.get(source, (None, b""))


def _load(source: Kine, head: NewestRow) -> bytes:
    [(_, value)] = source.with_values([head])
    return value


def _risks(kine: Kine, source: Kine, steps: list[Write]) -> Iterator[str]:
    """Yield warnings about what a restore may do beyond the user's intent."""
    rows = [table.living(_OWN_NAMESPACE) for table in (kine, source)]
    if len({dig(peek(row.value), "metadata", "uid") for row in rows if row}) > 1:
        yield "the backup is from another cluster: its kube-system has another uid"
    created = {step.name for step in steps if step.action == CREATE}
    deleted = [_key(step.name) for step in steps if step.action == DELETE and step.name not in created]
    if nodes := [key.name for key in deleted if key.path == "minions"]:
        yield f"it deletes the nodes {', '.join(nodes)}, which register again only when their kubelet restarts"
    if claims := sum(key.path == "persistentvolumeclaims" for key in deleted):
        yield f"it deletes {counted(claims, 'volume claim')}, whose data may be deleted then, too"
