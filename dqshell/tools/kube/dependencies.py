"""Find what a Kubernetes namespace needs of the rest of its cluster, for a `kube export` of that namespace alone.

Its objects would not work in a new cluster without the cluster-wide objects that they name, so those are exported, too:

    the claim shop/data         has volumeName: pv-7           and so needs that PersistentVolume
    the volume pv-7             has storageClassName: fast     and so needs that StorageClass
    a custom resource           needs its CustomResourceDefinition

References are recognized by their form, so that those in custom resources are found, too: a well-known field, or a map
with `kind` and `name`. Objects of other namespaces are not exported, but references to them are noted for the user.
"""

from collections.abc import Iterator
from typing import Any

from .object_values import dig
from .protobuf import Object
from .resources import DEFINITIONS, SHORT_LIVED_RESOURCES, ObjectKey
from .served_resources import ObjectCatalog, StoredObject

# The fields that have only the name of a cluster-wide object, and its kind.
_NAMING_FIELDS = {
    "volumeName": "PersistentVolume",
    "storageClassName": "StorageClass",
    "volumeAttributesClassName": "VolumeAttributesClass",
    "priorityClassName": "PriorityClass",
    "runtimeClassName": "RuntimeClass",
    "ingressClassName": "IngressClass",
    "deviceClassName": "DeviceClass",
    "gatewayClassName": "GatewayClass",
    "volumeSnapshotClassName": "VolumeSnapshotClass",
    "volumeSnapshotContentName": "VolumeSnapshotContent",
    "driver": "CSIDriver",
    "provisioner": "CSIDriver",
    "kubernetes.io/ingress.class": "IngressClass",
    "cert-manager.io/cluster-issuer": "ClusterIssuer",
}
# A map without any of these fields is no reference.
_REFERENCE_FIELDS = frozenset((*_NAMING_FIELDS, "kind", "namespace"))


class NamespaceExport:
    """The objects of a namespace, and the cluster-wide ones that they need. Everything raises Error.

    The attributes are complete when `objects` has ended.
    """

    def __init__(self, catalog: ObjectCatalog, namespace: StoredObject) -> None:
        self._catalog = catalog
        self._namespace = namespace
        self._name = namespace.key.name
        # All other cluster-wide objects, by kind and name. An object moves from here to `_needed` when a reference to
        # it is found.
        self._others = {
            (catalog.at(stored.key.path).kind, stored.key.name): stored
            for stored in catalog.objects(None, "")
            if stored.key != namespace.key
        }
        self._needed: list[StoredObject] = []
        # For each "namespace/name" in another namespace that is referred to, the first object that refers to it.
        self.elsewhere: dict[str, ObjectKey] = {}

    def objects(self) -> Iterator[StoredObject]:
        """Yield the Namespace, the objects in it, and then the cluster-wide objects that they need."""
        yield self._namespace
        for stored in self._catalog.objects(None, self._name):
            if stored.key.path not in SHORT_LIVED_RESOURCES:
                self._follow(stored)
            yield stored
        # A volume may hold data of the namespace although no claim names it.
        for (kind, name), stored in list(self._others.items()):
            if kind == "PersistentVolume" and dig(stored.object, "spec", "claimRef", "namespace") == self._name:
                self._need(kind, name)
        for stored in self._needed:  # the list grows meanwhile: a volume needs its class
            self._follow(stored)
        yield from sorted(self._needed, key=lambda stored: stored.key)

    def referring(self) -> Iterator[StoredObject]:
        """Yield the other cluster-wide objects that refer to the namespace, such as a binding for its accounts."""
        for stored in self._others.values():
            if any(part.get("namespace") == self._name for part in _parts(stored.object)):
                yield stored

    def _follow(self, stored: StoredObject) -> None:
        """Mark the cluster-wide objects that this object names as needed, and record references to other namespaces."""
        self._need(DEFINITIONS.kind, stored.key.resource.full_name)
        for part in _parts(stored.object):
            for field in _NAMING_FIELDS.keys() & part.keys():
                self._need(_NAMING_FIELDS[field], dig(part, field, of=str))
            kind, namespace, name = (dig(part, field, of=str) for field in ("kind", "namespace", "name"))
            self._need(kind, name)
            if name and namespace not in ("", self._name):
                self.elsewhere.setdefault(f"{namespace}/{name}", stored.key)

    def _need(self, kind: str, name: str) -> None:
        if stored := self._others.pop((kind, name), None):
            self._needed.append(stored)


def _parts(obj: Object) -> Iterator[Object]:
    """Yield all maps within an object that its manifest will have, and that may refer to other objects."""
    content = {name: value for name, value in obj.items() if name not in ("kind", "metadata", "status")}
    waiting: list[Any] = [content, dig(obj, "metadata", "annotations")]
    while waiting:
        value = waiting.pop()
        if isinstance(value, dict):
            if not _REFERENCE_FIELDS.isdisjoint(value):
                yield value
            waiting += value.values()
        elif isinstance(value, list):
            waiting += value
