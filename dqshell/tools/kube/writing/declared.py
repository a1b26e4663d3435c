"""Tell the Kubernetes objects and fields that users declare from those that controllers derive.

`kube restore` and `kube undelete` write only what is declared, and leave the rest to the controllers:

    declared                               derived
    a Deployment                           its ReplicaSets and pods
    a Service with a selector              its Endpoints
    the spec and labels of an object       its status, and the annotations in which controllers keep notes

`is_derived` decides this for a whole object. The fingerprint of an ObjectState is a digest of its declared fields. So
two states that differ only in their status have the same fingerprint, and a controller's update does not count as a
difference from a backup, or as a change since the user confirmed a plan.

A `head` is the newest row of a key in the table `kine`. CLAIMS and VOLUMES are PersistentVolumeClaims and
PersistentVolumes.
"""

import json
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from hashlib import sha256

from ..built_in import OF_MACHINES, is_kept_by_control_plane
from ..kine import Kine, NewestRow, Row
from ..object_values import DecodedObject, decode, dig, is_being_deleted, peek, records
from ..protobuf import Object, Undecodable
from ..resources import BUILT_IN, CONTAINERS, INTERNAL, ROOT, SERVICES, SHORT_LIVED_RESOURCES, ObjectKey, split
from .editing import FINALIZERS, STATUS, Path, with_field

CLAIMS, VOLUMES = BUILT_IN["persistentvolumeclaims"], BUILT_IN["persistentvolumes"]
PODS, NODES = BUILT_IN["pods"], BUILT_IN["minions"]  # Kubernetes stores nodes under their old name

POLICY = ("spec", "persistentVolumeReclaimPolicy")

# The earlier revisions of a workload. Its controller makes them, but cannot make the old ones again.
REVISIONS = frozenset(("replicasets", "controllerrevisions"))
# Having a controller makes an object derived only if it is of these resources. A Secret with a controller, for example,
# may hold data that nobody can make again.
_MADE_BY_OWNERS = REVISIONS | {"pods", "jobs", "endpointslices"}

_DECLARED_METADATA = ("uid", "labels", "annotations", "ownerReferences", "finalizers")
# The beginnings of annotations in which controllers keep their notes.
_NOTES = (
    "deployment.kubernetes.io/",
    "deprecated.daemonset.template.generation",
    "autoscaling.alpha.kubernetes.io/conditions",
    "autoscaling.alpha.kubernetes.io/current-metrics",
    "control-plane.alpha.kubernetes.io/leader",
    "cni.projectcalico.org/",
    "pv.kubernetes.io/",
)


@dataclass(frozen=True)
class ObjectState:
    """The value of a key at one moment. If it is encrypted or damaged, `object` is empty."""

    name: str
    value: bytes
    lease: int = 0

    @classmethod
    def of(cls, row: Row | None) -> ObjectState | None:
        """The state that a row leaves behind; None after a deletion."""
        if row is None or row.deleted:
            return None
        return cls(row.name, row.value, row.lease)

    @cached_property
    def key(self) -> ObjectKey:
        key = split(self.name)
        assert key is not None
        return key

    @cached_property
    def _decoded(self) -> DecodedObject:
        try:
            return decode(self.value)
        except Undecodable:
            return DecodedObject({})

    @property
    def object(self) -> Object:
        return self._decoded.object

    @property
    def uid(self) -> str:
        return str(dig(self.object, "metadata", "uid", of=str))

    @property
    def owners(self) -> list[Object]:
        return records(self.object, "metadata", "ownerReferences")

    @property
    def controller(self) -> Object:
        """The reference to the owner that manages it; {} if there is none."""
        return next((owner for owner in self.owners if owner.get("controller")), {})

    @property
    def is_terminating(self) -> bool:
        return is_being_deleted(self.object)

    def fingerprint(self, ignored: Sequence[Path] = ()) -> bytes:
        """Return a digest of what is declared about the object, apart from the `ignored` fields.

        An encrypted or damaged value is digested as a whole. `_decoded.lacks` is set if the value has fields that we
        cannot decode. Then its raw bytes are digested, too, without the metadata and the fields in `paths`.
        """
        if not self.object:
            return sha256(self.value).digest()
        paths = (STATUS, *self._undeclared_fields(), *ignored)
        digest = sha256(json.dumps(_declared_part(self.object, paths), sort_keys=True).encode())
        if self._decoded.lacks:  # fields that we cannot decode count, too
            rest = self.value
            for path in (*paths, ("metadata",)):
                rest = with_field(rest, path, None)
            digest.update(rest)
        return digest.digest()

    def _undeclared_fields(self) -> tuple[Path, ...]:
        """The fields besides the status that do not count as declared for this kind of object."""
        if self.key.path == VOLUMES.path:
            return POLICY, FINALIZERS  # a plan never restores the policy, and the finalizers depend on the policy
        if self.object.get("type") == "kubernetes.io/service-account-token":
            return (("data", "ca.crt"),)  # a controller keeps the cluster's present CA certificate there
        return ()


def _declared_part(obj: Object, ignored: Iterable[Path]) -> Object:
    metadata = {name: obj["metadata"].get(name) or None for name in _DECLARED_METADATA}
    annotations = dig(metadata, "annotations", of=dict)
    metadata["annotations"] = {name: text for name, text in annotations.items() if not name.startswith(_NOTES)}
    declared = obj | {"metadata": metadata}
    for path in ignored:
        declared = _without(declared, path)
    return declared


def _without(obj: Object, path: Path) -> Object:
    first = path[0]
    if len(path) == 1:
        return {name: part for name, part in obj.items() if name != first}
    return obj | {first: _without(dig(obj, first, of=dict), path[1:])}


def lasting(heads: Iterable[NewestRow]) -> Iterator[tuple[NewestRow, ObjectKey]]:
    """Yield each head with its parsed key, except for leases, events, and keys that name no object."""
    for head in heads:
        key = split(head.name)
        if key is not None and key.path not in SHORT_LIVED_RESOURCES:
            yield head, key


def contents_of(kine: Kine, container: ObjectKey) -> list[NewestRow]:
    """Return the heads of what an object contains or has contained; none unless it is one of the CONTAINERS."""
    heads = kine.heads(ROOT) if container.path in CONTAINERS else ()
    return [head for head, key in lasting(heads) if container.contains(key)]


def states(kine: Kine, heads: Iterable[NewestRow]) -> Iterator[ObjectState]:
    """Yield those of these objects that are not deleted."""
    for head, value in kine.with_values(heads):
        yield ObjectState(head.name, value, head.lease)


def is_derived(state: ObjectState, table: Kine) -> bool:
    """Whether Kubernetes makes and removes this object by itself. `table` is the table that contains the object.

    OF_MACHINES are the resources that describe the present machines and addresses, and INTERNAL those that the API
    server keeps for itself.
    """
    key = state.key
    if key.path in OF_MACHINES or key.path in INTERNAL or is_kept_by_control_plane(key, state.object):
        return True
    if key.path == "services/endpoints":  # they are derived if their Service, even a deleted one, has a selector
        service = table.latest(SERVICES.key(key.namespace, key.name))
        return service is not None and bool(dig(peek(service.value or service.old_value), "spec", "selector"))
    if state.controller.get("kind") == "Pod":  # such as the claim of an ephemeral volume
        return True
    return key.path in _MADE_BY_OWNERS and bool(state.controller)
