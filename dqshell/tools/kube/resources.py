"""Name Kubernetes' resources as kubectl does, and find the keys under which the table `kine` stores their objects.

A key is /registry/PATH/NAMESPACE/NAME, or without the namespace. PATH is the plural of most built-in resources, and
GROUP/PLURAL for custom ones, whose group always has a dot:

    /registry/pods/shop/web-1                    pods shop/web-1
    /registry/minions/node-1                     nodes node-1; a few resources have another path than their plural
    /registry/cert-manager.io/issuers/shop/ca    issuers.cert-manager.io shop/ca

This module knows the built-in resources. served_resources.py adds the custom ones of a cluster.
"""

from dataclasses import dataclass
from functools import cache, cached_property
from typing import NamedTuple

ROOT = "/registry/"
MAX_NAMED_OBJECTS = 10  # in one sentence of a message


@dataclass(frozen=True)
class Resource:
    """A type of object, such as pods, and where its keys are."""

    path: str  # the part of its keys after /registry/
    plural: str
    kind: str = ""
    group: str = ""
    is_namespaced: bool | None = None  # None if only the keys tell
    aliases: tuple[str, ...] = ()  # short names, and a singular that is not the kind
    categories: tuple[str, ...] = ()  # names for several resources, such as "all"
    version: str = ""  # the API version that is served, if converting to it changes only apiVersion; else ""

    @property
    def prefix(self) -> str:
        return f"{ROOT}{self.path}/"

    @cached_property
    def name(self) -> str:
        """Its name for people and for kubectl. Custom resources have their group."""
        if self.path in BUILT_IN:
            return self.plural
        return self.full_name

    @property
    def full_name(self) -> str:
        if self.group:
            return f"{self.plural}.{self.group}"
        return self.plural

    def key(self, namespace: str, name: str) -> str:
        if namespace:
            return f"{self.prefix}{namespace}/{name}"
        return self.prefix + name

    def is_called(self, word: str) -> bool:
        """Whether this is one of its names, perhaps followed by its group, or its version and group."""
        name, _, group = word.lower().partition(".")
        version, _, rest = group.partition(".")
        groups = [group]
        if version[:1] == "v" and version[1:2].isdigit():  # as in deployments.v1.apps
            groups.append(rest)
        # The group may be left out, or cut short at a dot.
        group_fits = any(not start or f"{self.group}.".startswith(f"{start}.") for start in groups)
        return group_fits and name != "" and name in (self.plural, self.kind.lower(), *self.aliases)


# Each group's kinds, with their short names. A star marks those without a namespace.
_KINDS = {
    "": "ConfigMap:cm Endpoints:ep Event:ev LimitRange:limits *Namespace:ns *Node:no PersistentVolumeClaim:pvc "
    "*PersistentVolume:pv Pod:po PodTemplate ReplicationController:rc ResourceQuota:quota Secret ServiceAccount:sa "
    "Service:svc",
    "admissionregistration.k8s.io": "*MutatingAdmissionPolicy *MutatingAdmissionPolicyBinding "
    "*MutatingWebhookConfiguration *ValidatingAdmissionPolicy *ValidatingAdmissionPolicyBinding "
    "*ValidatingWebhookConfiguration",
    "apiextensions.k8s.io": "*CustomResourceDefinition:crd:crds",
    "apiregistration.k8s.io": "*APIService",
    "apps": "ControllerRevision DaemonSet:ds Deployment:deploy ReplicaSet:rs StatefulSet:sts",
    "autoscaling": "HorizontalPodAutoscaler:hpa",
    "batch": "CronJob:cj Job",
    "certificates.k8s.io": "*CertificateSigningRequest:csr *ClusterTrustBundle PodCertificateRequest",
    "coordination.k8s.io": "Lease LeaseCandidate",
    "discovery.k8s.io": "EndpointSlice",
    "flowcontrol.apiserver.k8s.io": "*FlowSchema *PriorityLevelConfiguration",
    "networking.k8s.io": "*IngressClass Ingress:ing *IPAddress:ip NetworkPolicy:netpol *ServiceCIDR",
    "node.k8s.io": "*RuntimeClass",
    "policy": "PodDisruptionBudget:pdb",
    "rbac.authorization.k8s.io": "*ClusterRoleBinding *ClusterRole RoleBinding Role",
    "resource.k8s.io": "*DeviceClass ResourceClaim ResourceClaimTemplate *ResourceSlice",
    "scheduling.k8s.io": "*PriorityClass:pc",
    "storage.k8s.io": "*CSIDriver *CSINode CSIStorageCapacity *StorageClass:sc *VolumeAttachment "
    "*VolumeAttributesClass:vac",
}
# The resources whose keys do not begin with their plural.
_ODD_PATHS = {
    "nodes": "minions",
    "ingresses": "ingress",
    "replicationcontrollers": "controllers",
    "services": "services/specs",
    "endpoints": "services/endpoints",
    "customresourcedefinitions": "apiextensions.k8s.io/customresourcedefinitions",
    "apiservices": "apiregistration.k8s.io/apiservices",
}
_IN_ALL = (
    "Pod ReplicationController Service DaemonSet Deployment ReplicaSet StatefulSet HorizontalPodAutoscaler CronJob Job"
)


def _plural_of(kind: str) -> str:
    if kind.endswith("y"):
        return f"{kind[:-1]}ies"
    if kind.endswith("ss"):
        return f"{kind}es"
    return f"{kind.rstrip('s')}s"  # the kind Endpoints is a plural already


def _built_in(group: str, entry: str) -> Resource:
    """Make a resource from an entry of _KINDS, such as "*Node:no"."""
    kind, *aliases = entry.lstrip("*").split(":")
    plural = _plural_of(kind.lower())
    categories = ("all",) if kind in _IN_ALL.split() else ()
    is_namespaced = not entry.startswith("*")
    return Resource(_ODD_PATHS.get(plural, plural), plural, kind, group, is_namespaced, tuple(aliases), categories)


_RESOURCES = [_built_in(group, entry) for group, entries in _KINDS.items() for entry in entries.split()]
BUILT_IN = {resource.path: resource for resource in _RESOURCES}
NAMESPACES, SERVICES = BUILT_IN["namespaces"], BUILT_IN["services/specs"]
LEASES, DEFINITIONS = BUILT_IN["leases"], BUILT_IN[_ODD_PATHS["customresourcedefinitions"]]

# Paths of the objects whose contents a controller deletes when they are deleted.
CONTAINERS = (NAMESPACES.path, DEFINITIONS.path)
# Paths of what is rewritten all the time, and of no use later.
SHORT_LIVED_RESOURCES = frozenset(("leases", "events", "masterleases", "peerserverleases", "leasecandidates"))
# Paths of what the API server keeps for itself, and no API lists.
INTERNAL = frozenset(("ranges", "masterleases", "peerserverleases"))


@cache
def resource_at(path: str) -> Resource:
    """The resource with this path, as far as the path tells."""
    group, _, plural = path.rpartition("/")
    return BUILT_IN.get(path) or Resource(path, plural, group=group)


class ObjectKey(NamedTuple):
    """The parts of a key. `namespace` is "" for an object of the whole cluster."""

    path: str
    namespace: str
    name: str

    @property
    def resource(self) -> Resource:
        return resource_at(self.path)

    @property
    def words(self) -> list[str]:
        """The arguments that name it on a command line."""
        words = [self.resource.name, self.name]
        if self.namespace:
            words += ["-n", self.namespace]
        return words

    def contains(self, key: ObjectKey) -> bool:
        """Whether this object is the namespace or the CustomResourceDefinition of another."""
        if self.path == NAMESPACES.path:
            return key.namespace == self.name
        has_group = "/" in key.path  # the path of a custom resource is GROUP/PLURAL
        return self.path == DEFINITIONS.path and has_group and key.resource.full_name == self.name

    def __str__(self) -> str:
        if self.namespace:
            return f"{self.resource.name} {self.namespace}/{self.name}"
        return f"{self.resource.name} {self.name}"


def split(key: str) -> ObjectKey | None:
    """The parts of an object's key; None for other rows, such as the one in which compaction notes its progress."""
    if not key.startswith(ROOT):
        return None
    path, _, rest = key[len(ROOT) :].partition("/")
    if "." in path or path == "services":  # these paths have two parts
        plural, _, rest = rest.partition("/")
        path = f"{path}/{plural}"
    namespace, slash, name = rest.partition("/")
    if not slash:
        namespace, name = "", rest
    return ObjectKey(path, namespace, name) if name else None
