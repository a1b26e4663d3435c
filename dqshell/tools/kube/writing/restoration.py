"""Choose the steps of `kube restore`, which makes Kubernetes' objects as they are in a backup, while Kubernetes runs.

The keys of both tables are compared side by side. `present` is an object in the cluster, and `wanted` in the backup:

    the object is                        the step
    only in the backup                   creates it
    only in the cluster                  deletes it
    in both, with the same uid           sets it back, but keeps its present status
    in both, with different uids         replaces it

Only what users declare is restored. Derived objects, such as the pods of a Deployment, are left to their controllers
(see declared.py). Revisions, such as ReplicaSets, come back only with their owner. Nodes are neither added nor removed,
and a volume that may hold data is not deleted. The steps are collected in a Draft, which plans.py completes.

`kube undelete` is a restore of one object. It takes its objects from the history, and gives them to `restore_declared`.

An ObjectState is an object as one of the two tables has it. Its `object` is empty if its value cannot be decoded,
because it is encrypted or damaged.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import cached_property, partial
from heapq import merge
from itertools import groupby

from ....errors import Refused
from ....wording import listed
from ..built_in import is_default
from ..kine import Kine, NewestRow
from ..object_values import dig, peek
from ..resources import BUILT_IN, MAX_NAMED_OBJECTS, NAMESPACES, ROOT, ObjectKey
from .declared import CLAIMS, NODES, PODS, REVISIONS, VOLUMES, ObjectState, is_derived, lasting, states
from .draft import Draft, Edit
from .editing import OWNERS, STATUS, Path, with_field, with_field_of
from .object_references import claim_of
from .pods import stuck_pods
from .steps import RETAIN, policy_of

_AUTOSCALERS = BUILT_IN["horizontalpodautoscalers"]
_OWN_NAMESPACE = "kube-system"  # its uid identifies the cluster
_LABELS, _GENERATION = ("metadata", "labels"), ("metadata", "generation")

# The reasons why an object is not made as it is in the backup.
_ENDING = (
    "the backup was made while the object or its namespace was being deleted. To get the state from before that "
    "deletion, use an older backup"
)
_MACHINE = "a restore neither adds nor removes Kubernetes nodes"
_HAS_DATA = "a volume that is not in the backup may hold data"


# A wanted object, and the function that adds its step to the draft.
type Restorable = tuple[ObjectState, Callable[[], None]]


def restore_declared(draft: Draft, source: Kine, objects: Iterable[Restorable]) -> None:
    """Restore those of the objects that controllers would not make again. Raises Error.

    A revision, such as an old ReplicaSet, is derived, but its controller cannot make it again. So it is restored if the
    draft creates that controller.
    """
    revisions = []
    for wanted, restore in objects:
        if not is_derived(wanted, source):
            restore()
        elif wanted.key.path in REVISIONS and not wanted.is_terminating:
            revisions.append((wanted.controller.get("uid"), restore))
    uids = draft.new_uids()
    for controller, restore in revisions:
        if controller in uids:
            restore()


def restoration(kine: Kine, source: Kine, namespace: str | None) -> Draft:
    """Make all objects, or one namespace with its volumes, as they are in `source`. Raises Error.

    `kine` is the table of the running cluster, and `source` is that of the backup.
    """
    return _Restoration(kine, source, namespace).run()


class _Restoration:
    def __init__(self, kine: Kine, source: Kine, namespace: str | None) -> None:
        self._kine, self._source, self._namespace = kine, source, namespace
        self._draft = Draft(kine)
        self._present_namespaces = _namespaces(kine)
        self._wanted_namespaces = _namespaces(source)
        self._left: dict[str, list[str]] = {}  # the objects that stay as they are, by the reason

    def run(self) -> Draft:
        draft = self._draft
        restore_declared(draft, self._source, self._compare())
        ours, theirs = self._present_namespaces.get(_OWN_NAMESPACE), self._wanted_namespaces.get(_OWN_NAMESPACE)
        if ours and theirs and ours.uid != theirs.uid:
            draft.warnings.append(
                "the backup is from another cluster, because its namespace kube-system has another uid. Check that "
                "this is the backup that you mean"
            )
        for reason, names in self._left.items():
            draft.warnings.append(f"the restore skips {listed(names, MAX_NAMED_OBJECTS)}, because {reason}")
        return draft

    def _compare(self) -> Iterator[Restorable]:
        """Yield the objects of the backup that differ from the cluster's. Remove those that only the cluster has."""
        source_has_objects = False
        for key, present, wanted, load in _side_by_side(self._kine, self._source, self._is_in_scope):
            if key.path == VOLUMES.path and not self._is_own_volume(present, wanted):
                continue
            if wanted:
                source_has_objects = True
                if not present or self._differs(present, wanted):
                    yield wanted, partial(self._restore, wanted, present, load)
            elif present:
                self._remove(present)
        if not source_has_objects:
            missing = f"no namespace {self._namespace}" if self._namespace else "no objects"
            raise Refused(f"the backup has {missing}, so restoring it would only delete objects")

    def _differs(self, present: ObjectState, wanted: ObjectState) -> bool:
        """Whether an existing object is to be restored. It is not if it is derived, now or in the backup."""
        is_equal = present.value == wanted.value
        return not (is_equal or is_derived(present, self._kine) or is_derived(wanted, self._source))

    def _is_in_scope(self, key: ObjectKey) -> bool:
        """Whether a key is to be compared. All volumes are, because only their values tell their namespace."""
        return self._namespace in (None, _namespace_of(key)) or key.path == VOLUMES.path

    def _is_own_volume(self, present: ObjectState | None, wanted: ObjectState | None) -> bool:
        """Whether a volume belongs to what is restored.

        If only one namespace is restored, the volume must have a claim of that namespace in the backup, and must not
        have a claim of another namespace now.
        """
        if self._namespace is None:
            return True
        own = f"{CLAIMS.prefix}{self._namespace}/"
        if wanted is None or not claim_of(wanted).startswith(own):
            return False
        return present is None or (claim_of(present) or own).startswith(own)

    def _leave(self, key: ObjectKey, reason: str) -> None:
        self._left.setdefault(reason, []).append(str(key))

    def _restore(self, wanted: ObjectState, present: ObjectState | None, load: Callable[[], bytes]) -> None:
        """Choose the step, if any, for an object of the backup that is missing or different in the cluster.

        `load` reads the wanted value again when it is written, so that the plan holds no values.
        """
        if wanted.is_terminating or self._is_in_ending_namespace(wanted.key):
            self._leave(wanted.key, _ENDING)
        elif present and _is_same_object(present, wanted):
            self._change(present, wanted, load)
        elif wanted.key.path == NODES.path:
            self._leave(wanted.key, _MACHINE)
        else:
            self._draft.create(wanted, present, load)

    def _remove(self, present: ObjectState) -> None:
        """Delete an object that only the cluster has, unless there is a reason to leave it."""
        key = present.key
        # A derived object is left to its controller, unless the restore deletes its namespace. Without the namespace,
        # the controller could not remove the object.
        loses_namespace = key.namespace in self._present_namespaces and key.namespace not in self._wanted_namespaces
        if is_derived(present, self._kine) and not loses_namespace:
            return
        if self._is_in_ending_namespace(key):
            self._leave(key, _ENDING)
        elif key.path == NODES.path:
            self._leave(key, _MACHINE)
        elif key.path == VOLUMES.path and (claim_of(present) or not present.object):
            self._leave(key, _HAS_DATA)  # one that cannot be decoded may have a claim, too
        else:
            self._draft.delete(present)

    def _is_in_ending_namespace(self, key: ObjectKey) -> bool:
        """Whether the backup was made while the namespace of this key was being deleted."""
        namespace = self._wanted_namespaces.get(key.namespace)
        return namespace is not None and namespace.is_terminating

    def _change(self, present: ObjectState, wanted: ObjectState, load: Callable[[], bytes]) -> None:
        """Set an object back that is in both tables. An `edit` makes the new value from the present one.

        A value that cannot be decoded is replaced as a whole. Claims, volumes and nodes get only some fields back. Any
        other object gets the backup's value, except for its status and the `kept` fields. A volume that had the reclaim
        policy Retain in the backup gets that policy again (`to_retain`).
        """
        edit: Edit
        kept = self._kept_fields(present)
        if not (present.object and wanted.object):
            edit = partial(_whole, load)
        elif present.key.path in (CLAIMS.path, VOLUMES.path, NODES.path):
            edit = partial(_with_fields_of, load, self._restored_fields(present, wanted))
        else:
            edit = partial(_set_back, load, kept)
        if present.key.path == VOLUMES.path and wanted.object and policy_of(wanted) == RETAIN != policy_of(present):
            self._draft.to_retain.add(present.name)
        if present.key.path == "statefulsets":
            self._draft.warnings += stuck_pods(self._draft, wanted)
        if present.is_terminating and wanted.object:
            self._draft.cancel(present, edit)  # cancels its deletion, and then edits it
        else:
            self._draft.change(present, replace(wanted, value=edit(present.value)), edit, kept)

    def _restored_fields(self, present: ObjectState, wanted: ObjectState) -> tuple[Path, ...]:
        """Return the fields to restore in a claim, a volume or a node.

        These are only a few, because a backup cannot change the real size and location of storage or of a machine.
        """
        present_claim, old_claim = (dig(state.object, "spec", "claimRef", "uid", of=str) for state in (present, wanted))
        if old_claim and present_claim != old_claim:  # a volume returns to its old claim
            return _LABELS, ("spec", "claimRef")
        if present.key.path == CLAIMS.path:  # its owner may come back, too
            return _LABELS, OWNERS
        return (_LABELS,)

    def _kept_fields(self, present: ObjectState) -> tuple[Path, ...]:
        """Return the fields that keep their present value because Kubernetes has set them, apart from the status."""
        if is_default(present.key, present.object):
            return (("metadata", "uid"),)
        if present.key.path == PODS.path:
            return (("spec", "nodeName"),)
        if present.name in self._autoscaled:
            return (("spec", "replicas"),)
        return ()

    @cached_property
    def _autoscaled(self) -> set[str]:
        """The keys of the workloads that have an autoscaler, now and in the backup."""

        def targets(table: Kine) -> Iterator[str]:
            for scaler in states(table, table.heads(_AUTOSCALERS.prefix)):
                yield self._draft.owner_name(scaler.key.namespace, dig(scaler.object, "spec", "scaleTargetRef"))

        return set(targets(self._kine)) & set(targets(self._source))


def _namespaces(table: Kine) -> dict[str, ObjectState]:
    return {state.key.name: state for state in states(table, table.heads(NAMESPACES.prefix))}


def _namespace_of(key: ObjectKey) -> str:
    """Return the namespace that a key is in, or that it is."""
    return key.name if key.path == NAMESPACES.path else key.namespace


def _is_same_object(present: ObjectState, wanted: ObjectState) -> bool:
    """Whether the present object can be changed into the wanted one, instead of being replaced.

    It can if both have the same uid, or if it is one of the default roles, classes and rules of every cluster.
    """
    if not (present.object and wanted.object):
        return True  # a value that cannot be decoded shows no uid, so assume that it is the same
    # The defaults of another cluster have other uids. To replace them would take the controllers' rights for a moment.
    return present.uid == wanted.uid or is_default(present.key, present.object)


def _whole(load: Callable[[], bytes], _present: bytes) -> bytes:
    return load()


def _with_fields_of(load: Callable[[], bytes], paths: tuple[Path, ...], present: bytes) -> bytes:
    wanted = load()
    for path in paths:
        present = with_field_of(present, path, wanted)
    return present


def _set_back(load: Callable[[], bytes], kept: tuple[Path, ...], present: bytes) -> bytes:
    """Return the wanted value as the API would store an update: with today's status, and a new generation."""
    value = load()
    for path in (STATUS, *kept):
        value = with_field_of(value, path, present)
    if generation := dig(peek(present), *_GENERATION, of=int):
        value = with_field(value, _GENERATION, generation + 1)
    return value


def _side_by_side(
    kine: Kine, source: Kine, is_in_scope: Callable[[ObjectKey], bool]
) -> Iterator[tuple[ObjectKey, ObjectState | None, ObjectState | None, Callable[[], bytes]]]:
    """Yield each key that either table has, with its present state, its wanted state, and the `load` of the latter.

    Leases and events are left out by `lasting`. A `head` is the newest row of a key.
    """

    def rows(table: Kine) -> Iterator[tuple[Kine, NewestRow, ObjectState]]:
        heads = (head for head, key in lasting(table.heads(ROOT)) if is_in_scope(key))
        for head, value in table.with_values(heads):
            yield table, head, ObjectState(head.name, value, head.lease)

    def name_of(row: tuple[Kine, NewestRow, ObjectState]) -> str:
        return row[1].name

    for _, group in groupby(merge(rows(kine), rows(source), key=name_of), name_of):
        sides = list(group)
        found = {table: state for table, _, state in sides}
        _, head, state = sides[-1]  # the source's, if it has the key
        yield state.key, found.get(kine), found.get(source), partial(_load, source, head)


def _load(source: Kine, head: NewestRow) -> bytes:
    [(_, value)] = source.with_values([head])
    return value
