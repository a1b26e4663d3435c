"""Recognise the objects that each Kubernetes cluster creates for itself.

The Service default/kubernetes, for example, belongs to the control plane of its own cluster, and a copy from another
cluster or an earlier time would be wrong. So `kube export` leaves such objects out, and `kube restore` does not write
them. Defaults, such as the ClusterRole `admin`, are not exported either. But people may edit them, so a restore does
set them back.
"""

from .object_values import dig
from .protobuf import Object
from .resources import ObjectKey

# Paths of the resources that describe a cluster's present machines and addresses, apart from the nodes themselves.
OF_MACHINES = frozenset(
    "csinodes csistoragecapacities volumeattachments resourceslices ipaddresses certificatesigningrequests "
    "podcertificaterequests".split()
)

_OF_THE_CONTROL_PLANE = frozenset(
    (
        "services default/kubernetes",
        "endpoints default/kubernetes",
        "endpointslices default/kubernetes",
        "servicecidrs kubernetes",
        "configmaps kube-system/extension-apiserver-authentication",
        "configmaps kube-system/kube-apiserver-legacy-service-account-token-tracking",
    )
)
_DEFAULT_CLASSES = ("priorityclasses system-cluster-critical", "priorityclasses system-node-critical")


def is_kept_by_control_plane(key: ObjectKey, obj: Object) -> bool:
    """Whether the control plane makes this object, and keeps it up to date with its own addresses, keys and APIs."""
    return (
        str(key) in _OF_THE_CONTROL_PLANE
        or (key.path, key.name) == ("configmaps", "kube-root-ca.crt")
        or "kube-aggregator.kubernetes.io/automanaged" in dig(obj, "metadata", "labels", of=dict)
    )


def is_default(key: ObjectKey, obj: Object) -> bool:
    """Whether this is one of the roles, classes and rules with which each cluster begins. People may edit them."""
    return (
        str(key) in _DEFAULT_CLASSES
        or dig(obj, "metadata", "labels", "kubernetes.io/bootstrapping") == "rbac-defaults"
        or dig(obj, "metadata", "annotations", "apf.kubernetes.io/autoupdate-spec") == "true"
    )
