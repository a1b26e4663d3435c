"""Turn Kubernetes' objects into manifests that `kubectl apply` takes on a new cluster, for `kube export`.

The stored objects cannot be applied as they are. Three things are done to them:

    why_left_out    drops what the new cluster makes by itself, such as the pods of a Deployment
    make_portable   removes what the old cluster has added, such as the uid, the status, or the node of a pod
    _file_name      sorts them into numbered files, so that 2-namespaces.yaml is applied before 4-shop_deployments.yaml

Some things do not move with the manifests. For example, the Service shop/db gets a new address in the new cluster,
while a ConfigMap still contains its old one, 10.152.183.20. The data in volumes are not copied, and a Job that had not
finished runs again. `Caveats` sees each object before and after it is made into a manifest. At the end, it gives one
message for each kind of difference, with the objects that it concerns.
"""

import json
import os
import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from itertools import groupby
from urllib.parse import quote

from ...errors import Error, Refused
from ...errors.classes import reason_of
from ...system.progress import ReportProgress
from ...system.scratch_folder import temporary_folder
from ...wording import listed
from .built_in import OF_MACHINES, is_default, is_kept_by_control_plane
from .object_values import dig, is_being_deleted, job_has_finished, records
from .printing import as_yaml
from .protobuf import Object
from .resources import BUILT_IN, DEFINITIONS, MAX_NAMED_OBJECTS, SERVICES, SHORT_LIVED_RESOURCES, ObjectKey
from .served_resources import LAST_APPLIED, StoredObject

DEFINITIONS_FILE = f"1-{DEFINITIONS.plural}.yaml"

_MAX_MANIFEST_CHARACTERS = 200_000  # `kubectl apply` repeats a manifest in an annotation of at most 256 KiB

# The number with which the file of a resource begins, because kubectl applies files in the order of their names.
# Resources that are not listed get 4. Quotas and admission come last, because they refuse objects until their
# controllers and servers run.
_STAGES = {
    1: "customresourcedefinitions",
    2: "namespaces priorityclasses runtimeclasses storageclasses ingressclasses csidrivers servicecidrs",
    3: "serviceaccounts secrets configmaps persistentvolumes persistentvolumeclaims clusterroles roles services",
    5: "limitranges resourcequotas apiservices mutatingwebhookconfigurations validatingwebhookconfigurations "
    "validatingadmissionpolicybindings mutatingadmissionpolicybindings",
}
_STAGE_OF = {name: stage for stage, names in _STAGES.items() for name in names.split()}

# These are exported even if a controller owns them, because it could not make their data again.
_WITH_DATA = ("secrets", "configmaps", "persistentvolumeclaims", "persistentvolumes")
# Fields of the metadata, annotations and labels that the old cluster has added.
_OF_THE_SERVER = (
    "uid resourceVersion creationTimestamp generation managedFields selfLink ownerReferences deletionGracePeriodSeconds"
)
_ANNOTATIONS = (
    LAST_APPLIED,
    "deployment.kubernetes.io/revision",
    "pv.kubernetes.io/bind-completed",
    "pv.kubernetes.io/bound-by-controller",
)
_JOB_LABELS = ("controller-uid", "batch.kubernetes.io/controller-uid")

_IPV4 = re.compile(r"(?<![\d.])\d{1,3}(?:\.\d{1,3}){3}(?![./]?\d)")  # but no range, as 10.0.0.0/8


@dataclass
class ExportResult:
    """The result of an export."""

    caveats: Caveats
    written: int = 0
    cluster_wide: list[ObjectKey] = field(default_factory=list)  # those of the written objects that have no namespace
    has_definitions: bool = False  # DEFINITIONS_FILE was written
    has_large: bool = False  # a manifest may be too large for a plain `kubectl apply`
    left_out: Counter[str] = field(default_factory=Counter)  # numbers of objects, by reason
    problems: list[str] = field(default_factory=list)  # a sentence for each object that is missing or incomplete


def why_left_out(key: ObjectKey, obj: Object, selecting: set[tuple[str, str]]) -> str:
    """Return why a new cluster must not get this object, or "" if it should.

    `selecting` has the namespace and name of each Service with a selector, whose Endpoints a controller makes.
    """
    is_controlled = any(owner.get("controller") for owner in records(obj, "metadata", "ownerReferences"))
    if key.path in SHORT_LIVED_RESOURCES:
        return "leases and events"
    if key.path in OF_MACHINES or key.path == "minions":  # the name under which Nodes are stored
        return "objects that describe the old nodes and addresses"
    if is_being_deleted(obj):
        return "objects that are being deleted"
    if is_kept_by_control_plane(key, obj) or is_default(key, obj):
        return "objects that are built into Kubernetes"
    follows_selector = key.path == "services/endpoints" and (key.namespace, key.name) in selecting
    if follows_selector or (is_controlled and key.path not in _WITH_DATA):
        return "objects that a controller creates, such as the pods of a Deployment"
    if key.path == "jobs" and job_has_finished(obj):
        return "finished jobs, which would run again"
    if key.path == "pods" and dig(obj, "status", "phase") in ("Succeeded", "Failed"):
        return "finished pods, which would run again"
    return ""


def make_portable(obj: Object) -> None:
    """Remove what the old cluster has added to an object, or has allocated for it."""
    metadata, spec = obj["metadata"], dig(obj, "spec", of=dict)
    # Drop a Service's address unless something relies on it. `_keeps_address` reads fields that are removed below.
    if (obj["apiVersion"], obj["kind"]) == ("v1", "Service") and _address_of(obj) and not _keeps_address(obj):
        _remove(spec, "clusterIP", "clusterIPs")
    _remove(obj, "status")
    _remove(metadata, *_OF_THE_SERVER.split())
    annotations = dig(metadata, "annotations", of=dict)
    _remove(annotations, *_ANNOTATIONS)
    match obj["apiVersion"], obj["kind"]:
        case "v1", "Pod":
            _remove(spec, "nodeName", "ephemeralContainers", "priority", "preemptionPolicy", "overhead")
        case "v1", "PersistentVolume":
            # With the old uid, the claim would count as deleted. Without it, the volume waits for a claim of that name.
            _remove(dig(spec, "claimRef", of=dict), "uid", "resourceVersion")
            # The new cluster may be only a trial. Deleting it must not erase storage that the old one still uses.
            spec["persistentVolumeReclaimPolicy"] = "Retain"
        case "snapshot.storage.k8s.io/v1", "VolumeSnapshotContent":  # for the same reasons as a PersistentVolume
            _remove(dig(spec, "volumeSnapshotRef", of=dict), "uid", "resourceVersion")
            spec["deletionPolicy"] = "Retain"
        case "v1", "Secret" if obj.get("type") == "kubernetes.io/service-account-token":
            _remove(obj, "data")  # the new cluster issues its own token
            _remove(annotations, "kubernetes.io/service-account.uid")
        case "batch/v1", "Job" if not spec.get("manualSelector"):
            _remove(spec, "selector")  # it names the uid of the old Job
            for holder in (metadata, dig(spec, "template", "metadata", of=dict)):
                _remove(dig(holder, "labels", of=dict), *_JOB_LABELS)
        case "apps/v1", "StatefulSet":
            for claim in records(spec, "volumeClaimTemplates"):
                _remove(claim, "status")
    _remove(metadata, *[name for name in ("annotations", "labels") if not metadata.get(name)])


def _remove(holder: Object, *names: str) -> None:
    for name in names:
        holder.pop(name, None)


def _file_name(stored: StoredObject) -> str:
    key = stored.key
    if key.path == SERVICES.path and _address_of(stored.object) and _keeps_address(stored.object):
        return "2-services-with-addresses.yaml"  # before the other Services, which might be given these addresses
    stage = _STAGE_OF.get(key.resource.name, 4)
    content = key.resource.name
    if key.namespace:
        content = f"{key.namespace}_{content}"
    return quote(f"{stage}-{content}"[:240], safe="") + ".yaml"  # a file's name has at most 255 bytes


def export(
    objects: Iterable[StoredObject], services: Sequence[StoredObject], path: str, progress: ReportProgress
) -> ExportResult:
    """Write a file for each resource and namespace into a new directory, which only its owner can read.

    `services` are needed in advance, for example to tell which Endpoints a controller makes. The directory gets its
    name when it is complete. Raises Error.
    """
    try:
        if os.path.lexists(path) and (not os.path.isdir(path) or os.listdir(path)):
            raise Refused(f"{path} already exists, and is not an empty directory", advice="Choose another name.")
        target = os.path.realpath(path)
        os.makedirs(os.path.dirname(target), exist_ok=True)
        with temporary_folder(os.path.dirname(target), f"{os.path.basename(target)}.partial-dqshell-") as partial:
            exported = _write(objects, services, partial, progress)
            os.rename(partial, target)
    except OSError as error:
        raise Error(f"cannot write {path}: {reason_of(error)}") from None
    return exported


def _write(
    objects: Iterable[StoredObject], services: Sequence[StoredObject], directory: str, progress: ReportProgress
) -> ExportResult:
    exported = ExportResult(Caveats(services))
    selecting = {(one.key.namespace, one.key.name) for one in services if dig(one.object, "spec", "selector")}

    def is_wanted(stored: StoredObject) -> bool:
        if reason := why_left_out(stored.key, stored.object, selecting):
            exported.left_out[reason] += 1
        elif stored.problem:
            exported.problems.append(
                f"{stored.key} is not exported, because its value cannot be decoded: {stored.problem}"
            )
        elif stored.lacks:
            exported.problems.append(f"{stored.key} is exported only in part: {stored.lacks}")
        return not (reason or stored.problem)

    for name, group in groupby(filter(is_wanted, objects), _file_name):
        exported.has_definitions |= name == DEFINITIONS_FILE
        # Only the owner may read the files, because Secrets are among them.
        descriptor = os.open(os.path.join(directory, name), os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        with open(descriptor, "w", encoding="utf-8") as file:
            for stored in group:
                exported.caveats.note(stored)
                make_portable(stored.object)
                text = as_yaml(stored.object)
                exported.caveats.note_manifest(stored.key, text)
                if not stored.key.namespace:
                    exported.cluster_wide.append(stored.key)
                file.write(f"---\n{text}")
                exported.written += 1
                exported.has_large |= len(text) > _MAX_MANIFEST_CHARACTERS
        progress(f"wrote {exported.written:,} objects")
    progress("")
    return exported


class _Caveat(StrEnum):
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


def _keeps_address(service: Object) -> bool:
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
    except ValueError, RecursionError:
        return False
    return bool(dig(applied, "spec", "clusterIP") or dig(applied, "spec", "clusterIPs"))


def _address_of(service: Object) -> str:
    """The cluster address of a Service; "" if it has none, as a headless one."""
    address: str = dig(service, "spec", "clusterIP", of=str)
    return "" if address == "None" else address


class Caveats:
    """Collects the caveats of the objects that are exported. `services` are all those of the old cluster."""

    def __init__(self, services: Iterable[StoredObject]) -> None:
        # The addresses of the Services that will get new ones.
        self._changing = {_address_of(one.object) for one in services if not _keeps_address(one.object)}
        self._concerned: dict[_Caveat, list[str]] = defaultdict(list)  # the names of objects, by caveat
        self._volumes: set[str] = set()  # the names of the exported PersistentVolumes
        self._claims: dict[ObjectKey, str] = {}  # each exported PersistentVolumeClaim, with the name of its volume

    def note(self, stored: StoredObject) -> None:
        """Record the caveats of an object, before it is made into a manifest.

        A Job or pod that has started counts as unfinished, because `why_left_out` drops the finished ones. The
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
        if (address := _address_of(service)) and _keeps_address(service):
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
            message = f"{caveat}: {listed(names, MAX_NAMED_OBJECTS)}"
            if caveat is _Caveat.KEPT_ADDRESS:
                message += (
                    ". So the new cluster needs the same Service CIDR. If one of these Services already exists there, "
                    "it must have the address shown here"
                )
            yield caveat in _WARNINGS, message
