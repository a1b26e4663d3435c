"""An application in a namespace of its own, and what the API server says about it."""

import json
import time
from base64 import b64encode
from collections.abc import Callable, Iterator
from contextlib import closing
from random import Random
from typing import Any

from tests.peers.kube_node import claims_of, image_of
from tests.peers.kubernetes import Api, Kubectl

GOOD_IMAGE = "shop:v1"
type Objects = dict[str, Any]  # by kind and name, as in "Pod/db-0"

_PATIENCE = 120  # seconds; the controllers serve nine trials at once, on a machine that may be busy
_CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
_LISTS = (
    "api/v1/namespaces",
    "api/v1/persistentvolumes",
    "apis/apiextensions.k8s.io/v1/customresourcedefinitions",
    *(f"api/v1/{{here}}/{name}" for name in ("configmaps", "secrets", "serviceaccounts", "services")),
    *(f"api/v1/{{here}}/{name}" for name in ("persistentvolumeclaims", "pods")),
    "apis/apps/v1/{here}/deployments",
    "apis/apps/v1/{here}/statefulsets",
    "apis/batch/v1/{here}/jobs",
    "apis/discovery.k8s.io/v1/{here}/endpointslices",
    "apis/{group}/v1/{here}/widgets",
)


def wait_until_none(problems: Callable[[], list[str]], when: str) -> None:
    deadline = time.monotonic() + _PATIENCE
    while found := problems():
        assert time.monotonic() < deadline, f"{when}: {'; '.join(found)}"
        time.sleep(1)


def of_kind(objects: Objects, *kinds: str) -> Objects:
    return {name: one for name, one in objects.items() if one["kind"] in kinds}


def owner_of(one: Any) -> str:
    return "".join(f"{owner['kind']}/{owner['name']}" for owner in one["metadata"].get("ownerReferences", []))


def is_running(pod: Any) -> bool:
    return pod["status"].get("phase") == "Running" and "deletionTimestamp" not in pod["metadata"]


def manifest(kind: str, name: str, **fields: Any) -> dict[str, Any]:
    """`kind` may begin with its apiVersion."""
    version, _, kind = kind.rpartition("/")
    return {"apiVersion": version or "v1", "kind": kind, "metadata": {"name": name}, **fields}


def claim(name: str) -> dict[str, Any]:
    return manifest("PersistentVolumeClaim", name, spec=_CLAIM)


def _pod_spec(*claims: str) -> dict[str, Any]:
    volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in claims]
    return {"containers": [{"name": "main", "image": GOOD_IMAGE}], "volumes": volumes}


def replicated(kind: str, name: str, replicas: int, *claims: str) -> dict[str, Any]:
    template = {"metadata": {"labels": {"app": name}}, "spec": _pod_spec(*claims)}
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template}
    return manifest(f"apps/v1/{kind}", name, spec=spec)


class Workload:
    """The Deployment `web` mounts the claim `files`, the pod `db-0` mounts `data-db-0`, and nothing mounts `cache`."""

    def __init__(self, kubectl: Kubectl, seed: int) -> None:
        self.kubectl = kubectl
        self.seed = seed
        self.namespace = f"run-{seed}"
        self.group = f"{self.namespace}.example.com"
        self.definition = f"widgets.{self.group}"

    def __call__(self, *words: str, input: str = "") -> str:
        return self.kubectl("-n", self.namespace, *words, input=input)

    def create(self, *objects: Any) -> None:
        self("create", "-f", "-", input="\n".join(map(json.dumps, objects)))

    def install(self, chance: Random, workers: int, cache_owners: list[str]) -> None:
        self.create(manifest("Namespace", self.namespace), self._definition(), *self._configuration(chance))
        self("wait", "--for=condition=Established", f"crd/{self.definition}", f"--timeout={_PATIENCE}s")
        self("wait", "--for=create", "serviceaccount/default", f"--timeout={_PATIENCE}s")
        widgets = [
            manifest(f"{self.group}/v1/Widget", f"widget-{number}", spec={"size": number}) for number in range(3)
        ]
        self.create(*widgets, claim("files"), *self._programs(chance, workers))
        self.create_owned(chance.choice(cache_owners), claim("cache"))
        self.settle("at the start")

    def create_owned(self, owner_name: str, *objects: Any) -> None:
        owner = self.read()[owner_name]
        reference = {field: owner[field] for field in ("apiVersion", "kind")}
        reference |= {field: owner["metadata"][field] for field in ("name", "uid")}
        self.create(*(one | {"metadata": one["metadata"] | {"ownerReferences": [reference]}} for one in objects))

    def _definition(self) -> Any:
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        spec = {
            "group": self.group,
            "names": {"kind": "Widget", "plural": "widgets"},
            "scope": "Namespaced",
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        }
        return manifest("apiextensions.k8s.io/v1/CustomResourceDefinition", self.definition, spec=spec)

    def _configuration(self, chance: Random) -> Iterator[Any]:
        yield manifest("ConfigMap", "settings", data={"colour": "blue"})
        yield manifest("ServiceAccount", "robot")
        token = manifest("Secret", "a-token", type="kubernetes.io/service-account-token")
        token["metadata"]["annotations"] = {"kubernetes.io/service-account.name": "robot"}
        yield token
        # Large values, such as Helm's, spread a plan over many statements.
        for number in range(chance.choice([2, 6])):
            yield manifest("Secret", f"release-{number}", data={"chart": b64encode(chance.randbytes(100_000)).decode()})
        # Runs at the same time must not take the address or the port of a Service that is deleted.
        spec = {"type": "NodePort", "selector": {"app": "web"}, "clusterIP": f"192.0.2.{140 + self.seed % 100}"}
        yield manifest("Service", "web", spec=spec | {"ports": [{"port": 80, "nodePort": 30_000 + self.seed % 100}]})

    def _programs(self, chance: Random, workers: int) -> Iterator[Any]:
        yield replicated("Deployment", "web", chance.randint(1, 2), "files")
        for number in range(workers):
            worker = replicated("Deployment", f"worker-{number}", chance.randint(1, 2))
            worker["metadata"]["labels"] = {"tier": "worker"}
            yield worker
        database = replicated("StatefulSet", "db", chance.randint(1, 2))
        database["spec"] |= {
            "podManagementPolicy": "Parallel",
            "volumeClaimTemplates": [claim("data")],
            # With Delete, the StatefulSet owns its claims.
            "persistentVolumeClaimRetentionPolicy": {"whenDeleted": chance.choice(["Delete", "Retain"])},
        }
        yield database
        yield manifest("Pod", "tool", spec=_pod_spec())
        yield manifest("batch/v1/Job", "migrate", spec={"template": {"spec": _pod_spec() | {"restartPolicy": "Never"}}})

    def read(self) -> Objects:
        """Its objects, with its namespace, its definition and its volumes."""
        paths = [path.format(here=f"namespaces/{self.namespace}", group=self.group) for path in _LISTS]
        with closing(Api(self.kubectl)) as api:
            answers = {path: api.ask("GET", f"/{path}") for path in paths}
        found = []
        for path, answer in answers.items():
            if answer is None:
                assert path.endswith("widgets"), f"{path} cannot be listed"
                continue
            names = {"apiVersion": answer["apiVersion"], "kind": answer["kind"].removesuffix("List")}
            found += [one | names for one in answer["items"]]
        return {f"{one['kind']}/{one['metadata']['name']}": one for one in found if self._is_mine(one)}

    def _is_mine(self, one: Any) -> bool:
        if one["kind"] == "PersistentVolume":
            return f"/{self.namespace}/" in one["spec"]["hostPath"]["path"]
        return "namespace" in one["metadata"] or one["metadata"]["name"] in (self.namespace, self.definition)

    def settle(self, when: str) -> None:
        wait_until_none(lambda: list(unsettled(self.read(), set())), when)


def unsettled(objects: Objects, without_data: set[str]) -> Iterator[str]:
    """Yield what the controllers have not achieved. Nothing is expected of the claims in `without_data`."""
    for name, one in of_kind(objects, "PersistentVolumeClaim").items():
        if one["metadata"]["name"] not in without_data and not _is_bound(one, objects):
            yield f"{name} is {one['status'].get('phase')}, and not bound to a volume that is bound to it"
    for name, one in of_kind(objects, "Deployment", "StatefulSet").items():
        pods = _pods_of(objects, one["metadata"]["name"])
        images = [image_of(pod) for pod in pods if is_running(pod) or without_data.intersection(claims_of(pod))]
        if len(pods) != len(images) or images != [image_of(one["spec"]["template"])] * one["spec"]["replicas"]:
            yield f"{name} has the pods {[(image_of(pod), pod['status'].get('phase')) for pod in pods]}"
    for name, one in of_kind(objects, "Job").items():
        if "completionTime" not in one["status"] and image_of(one["spec"]["template"]) == GOOD_IMAGE:
            yield f"{name} is not complete"
    slices = of_kind(objects, "EndpointSlice").values()
    served = {endpoint["targetRef"]["uid"] for one in slices for endpoint in one["endpoints"] or []}
    if served != {pod["metadata"]["uid"] for pod in _pods_of(objects, "web") if is_running(pod)}:
        yield "the endpoints of Service/web are not its pods"


def _pods_of(objects: Objects, app: str) -> list[Any]:
    return [pod for pod in of_kind(objects, "Pod").values() if pod["metadata"].get("labels", {}).get("app") == app]


def _is_bound(one: Any, objects: Objects) -> bool:
    volume = objects.get(f"PersistentVolume/{one['spec'].get('volumeName')}")
    if volume is None or volume["spec"].get("claimRef", {}).get("uid") != one["metadata"]["uid"]:
        return False
    return one["status"].get("phase") == volume["status"].get("phase") == "Bound"


def declared(objects: Objects) -> Objects:
    """What people have declared, without what Kubernetes derives from it."""
    found = {}
    for name, one in objects.items():
        is_derived = one["kind"] in ("PersistentVolume", "EndpointSlice") or (one["kind"] == "Pod" and owner_of(one))
        if is_derived or name in ("ServiceAccount/default", "ConfigMap/kube-root-ca.crt"):
            continue
        fields = ("uid", "labels", "ownerReferences", "finalizers", "deletionTimestamp")
        found[name] = {field: one["metadata"].get(field) for field in fields}
        found[name]["spec"] = one.get("spec")
        # Each cluster puts its own certificate into a token's Secret.
        found[name]["data"] = {key: value for key, value in one.get("data", {}).items() if key != "ca.crt"}
    return found
