"""The objects of a small shop, for the tests of the commands that write."""

from tests.tools.kube.table import owned_by, thing

CAT = "example.com/v1/Cat"
CATS = thing(
    "apiextensions.k8s.io/v1beta1/CustomResourceDefinition",
    "cats.example.com",
    spec={"group": "example.com", "names": {"plural": "cats", "kind": "Cat"}},
)
_PROTECTED = {"finalizers": ["kubernetes.io/pvc-protection"]}


def config(name, metadata=None, **data):
    return thing("ConfigMap", f"shop/{name}", metadata, data=data)


def with_metadata(obj, **fields):
    return obj | {"metadata": obj["metadata"] | fields}


def made_again(obj):
    """Another object of the same name."""
    return with_metadata(obj, uid="another")


def labelled(obj):
    return with_metadata(obj, labels={"new": "label"})


def with_spec(obj, **fields):
    return obj | {"spec": obj.get("spec", {}) | fields}


def claim(name="data-db-0", disk="disk", **metadata):
    return thing("PersistentVolumeClaim", f"shop/{name}", _PROTECTED | metadata, spec={"volumeName": disk})


def volume(of, policy="Delete", phase="Bound"):
    reference = {name: of["metadata"][name] for name in ("namespace", "name", "uid")}
    spec = {"persistentVolumeReclaimPolicy": policy, "claimRef": reference}
    return thing("PersistentVolume", of["spec"]["volumeName"], spec=spec, status={"phase": phase})


def deployment(image, generation=1, replicas=2, **more):
    spec = {"replicas": replicas, "template": {"spec": {"containers": [{"name": "c", "image": image}]}}}
    metadata = {"generation": generation, "annotations": {"deployment.kubernetes.io/revision": str(generation)}}
    return thing("apps/v1/Deployment", "shop/web", metadata, spec=spec, **more)


def cat(name, metadata=None, **spec):
    return thing(CAT, f"shop/{name}", metadata, spec=spec)


SHOP = thing("Namespace", "shop", spec={"finalizers": ["kubernetes"]}, status={"phase": "Active"})
DB = thing("apps/v1/StatefulSet", "shop/db", spec={"volumeClaimTemplates": [{"metadata": {"name": "data"}}]})
A, B, TOM, NODE = config("a"), config("b"), thing(CAT, "shop/tom"), thing("Node", "one")
BANK, ELSEWHERE = thing("Namespace", "bank"), thing("ConfigMap", "bank/a")
DATA, DISK, FREE = claim(), volume(claim()), thing("PersistentVolume", "free")
WEB = deployment("app:v1")
ACCOUNT = thing("ServiceAccount", "shop/robot")
TOKEN = thing("Secret", "shop/token", {"annotations": {"kubernetes.io/service-account.name": "robot"}})
CHILD = config("child", owned_by(A))
MOUNT = {"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data-db-0"}}]}
RETAINED, RELEASED = volume(DATA, "Retain"), volume(DATA, phase="Released")
LONE_POD = thing("Pod", "shop/p")
SET = thing("apps/v1/ReplicaSet", "shop/web-1", owned_by(WEB))
POD = thing("Pod", "shop/p", owned_by(SET))
