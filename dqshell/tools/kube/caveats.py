"""Tell what will be different in a new cluster that is made from exported manifests.

`kube export` writes a cluster's objects as YAML (see manifests.py), but some things do not move with them. For example,
the Service shop/db gets a new address in the new cluster, while a ConfigMap still contains its old one, 10.152.183.20.
The data in volumes are not copied, and a Job that had not finished runs again.

Caveats sees each object before and after it is made into a manifest. At the end, it gives one message for each kind of
difference, with the objects that it concerns.
"""

from __future__ import annotations

import json
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from enum import Enum

from ...wording import listed
from .catalog import LAST_APPLIED, StoredObject
from .protobuf import Object
from .resources import BUILT_IN, MAX_NAMED_OBJECTS, ObjectKey
from .values import dig, records

_IPV4 = re.compile(r"(?<![\d.])\d{1,3}(?:\.\d{1,3}){3}(?![./]?\d)")  # but no range, as 10.0.0.0/8


class _Caveat(Enum):
    """A kind of difference. In a message, its text is followed by the objects that it concerns."""

    KEPT_ADDRESS = "these Services keep their addresses"
    BALANCED = "the addresses that a load balancer gave to these Services are not kept"
    HAS_OLD_ADDRESS = "some Services get new addresses, so update these objects, which still contain an old address"
    VOLUMES = (
        "the export does not copy the data in volumes, so the nodes of the new cluster must be able to reach the same "
        "storage. This concerns these volumes"
    )
    RETAINED = "to keep the new cluster from erasing data, the export sets the reclaim policy Retain on these volumes"
    NO_VOLUME = "the volumes of these claims are not exported, so the claims will stay Pending"
    UNFINISHED = "these objects had not finished, and will run again from the beginning"
    FINISHED = "these objects had finished, but their status is not exported, so their operators may run them again"


_WARNINGS = (_Caveat.BALANCED, _Caveat.HAS_OLD_ADDRESS, _Caveat.NO_VOLUME, _Caveat.UNFINISHED, _Caveat.FINISHED)


def keeps_address(service: Object) -> bool:
    """Whether a Service keeps its cluster address in the export, because something relies on that address.

    That holds for the cluster's DNS, whose address is in each kubelet's settings, and for an address that was chosen by
    hand.
    """
    metadata = dig(service, "metadata", of=dict)
    if metadata.get("namespace") == "kube-system" and (
        any(port.get("port") == 53 for port in records(service, "spec", "ports")) or metadata.get("name") == "kube-dns"
    ):
        return True
    # Only an address that was chosen by hand appears in managedFields, or in the manifest that was applied last.
    specs = [dig(entry, "fieldsV1", "f:spec", of=dict) for entry in records(metadata, "managedFields")]
    if any("f:clusterIP" in spec or "f:clusterIPs" in spec for spec in specs):
        return True
    try:
        applied = json.loads(dig(metadata, "annotations", LAST_APPLIED, of=str))
    except (ValueError, RecursionError):
        return False
    return bool(dig(applied, "spec", "clusterIP") or dig(applied, "spec", "clusterIPs"))


def address_of(service: Object) -> str:
    """The cluster address of a Service; "" if it has none, as a headless one."""
    address: str = dig(service, "spec", "clusterIP", of=str)
    return "" if address == "None" else address


class Caveats:
    """Collects the caveats of the objects that are exported. `services` are all those of the old cluster."""

    def __init__(self, services: Iterable[StoredObject]) -> None:
        # The addresses of the Services that will get new ones.
        self._changing = {address_of(one.object) for one in services if not keeps_address(one.object)}
        self._concerned: dict[_Caveat, list[str]] = defaultdict(list)  # the names of objects, by caveat
        self._volumes: set[str] = set()  # the names of the exported PersistentVolumes
        self._claims: dict[ObjectKey, str] = {}  # each exported PersistentVolumeClaim, with the name of its volume

    def note(self, stored: StoredObject) -> None:
        """Record the caveats of an object, before it is made into a manifest.

        A Job or pod that has started counts as unfinished, because manifests.py leaves the finished ones out. The
        exception is a pod with the restartPolicy Always, which is not meant to finish. A Job has no restartPolicy in
        its own spec, so the exception never applies to it.
        """
        key, obj = stored.key, stored.object
        spec = dig(obj, "spec", of=dict)
        match key.resource.name:
            case "services":
                self._note_service(f"{key.namespace}/{key.name}", obj)
            case "persistentvolumes":
                self._volumes.add(key.name)
                self._concerned[_Caveat.VOLUMES].append(key.name)
                if spec.get("persistentVolumeReclaimPolicy", "Retain") != "Retain":
                    self._concerned[_Caveat.RETAINED].append(key.name)
            case "volumesnapshotcontents.snapshot.storage.k8s.io" if spec.get("deletionPolicy") != "Retain":
                self._concerned[_Caveat.RETAINED].append(str(key))
            case "persistentvolumeclaims":
                self._claims[key] = dig(spec, "volumeName", of=str)
            case "jobs" | "pods" if spec.get("restartPolicy", "Never") != "Always" and dig(obj, "status", "startTime"):
                self._concerned[_Caveat.UNFINISHED].append(str(key))
            case _ if key.path not in BUILT_IN and dig(obj, "status", "phase") in ("Succeeded", "Completed", "Failed"):
                self._concerned[_Caveat.FINISHED].append(str(key))

    def _note_service(self, name: str, service: Object) -> None:
        if (address := address_of(service)) and keeps_address(service):
            self._concerned[_Caveat.KEPT_ADDRESS].append(f"{name} ({address})")
        for ingress in records(service, "status", "loadBalancer", "ingress"):
            outside = ingress.get("ip") or ingress.get("hostname")
            if outside and outside != dig(service, "spec", "loadBalancerIP"):
                self._concerned[_Caveat.BALANCED].append(f"{name} ({outside})")

    def note_manifest(self, key: ObjectKey, text: str) -> None:
        """Record a caveat if the text of a manifest contains the old address of a Service that gets a new one."""
        if old := self._changing.intersection(_IPV4.findall(text)):
            self._concerned[_Caveat.HAS_OLD_ADDRESS].append(f"{key} ({', '.join(sorted(old))})")

    def messages(self) -> Iterator[tuple[bool, str]]:
        """Yield a pair for each caveat: whether it is a warning, and its message with the objects that it concerns."""
        missing = [str(claim) for claim, volume in self._claims.items() if volume and volume not in self._volumes]
        for caveat, names in {**self._concerned, _Caveat.NO_VOLUME: missing}.items():
            if not names:
                continue
            message = f"{caveat.value}: {listed(names, MAX_NAMED_OBJECTS)}"
            if caveat is _Caveat.KEPT_ADDRESS:
                message += (
                    ". So the new cluster needs the same Service CIDR. If one of these Services already exists there, "
                    "it must have the address shown here"
                )
            yield caveat in _WARNINGS, message
