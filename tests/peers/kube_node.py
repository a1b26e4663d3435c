"""A stand-in for a node's kubelet, the scheduler, and a provisioner of volumes such as MicroK8s's hostpath-storage.

Pods run no programs. Volumes are real directories with a file, which the real controller manager erases.
"""

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from http.client import HTTPException
from itertools import cycle
from pathlib import Path
from threading import Event
from typing import Any

from tests.peers.kubernetes import Api, Kubectl

NAME = "node-1"
MISSING_IMAGE = "missing"  # its pods never start


def image_of(pod: Any) -> str:
    return pod["spec"]["containers"][0]["image"]


def claims_of(pod: Any) -> list[str]:
    volumes = pod["spec"].get("volumes", [])
    return [volume["persistentVolumeClaim"]["claimName"] for volume in volumes if "persistentVolumeClaim" in volume]


class Node:
    def __init__(self, kubectl: Kubectl, disk: Path) -> None:
        self.disk = disk
        self.pods: dict[str, Any] = {}  # by namespace and name
        self.claims: dict[str, Any] = {}
        self.ended: dict[str, Any] = {}  # the pods and claims that were told to end, by their uid
        self.slow_to_end: set[str] = set()  # the namespaces whose pods stay Terminating for now
        self.stop = Event()
        self._kubectl = kubectl
        self._provisioned: set[Path] = set()
        self._pod_addresses = cycle([f"198.51.100.{number}" for number in range(1, 255)])  # threads share no generator

    def _ask(self, method: str, path: str, body: Any) -> Any:
        """None if it has failed. On a busy machine, the server may even drop a connection."""
        with suppress(OSError, HTTPException), closing(Api(self._kubectl)) as api:
            return api.ask(method, f"/api/v1/{path}", body)
        return None

    def watch(self, resource: str, objects: dict[str, Any]) -> None:
        """Keep `objects` as they are in the cluster."""
        version = 0
        while not self.stop.is_set():
            path = f"/api/v1/{resource}?watch=true&resourceVersion={version}&timeoutSeconds=1"
            with closing(Api(self._kubectl)) as api:
                for event in map(json.loads, api.respond("GET", path)):
                    assert event.get("type") in ("ADDED", "MODIFIED", "DELETED"), event
                    metadata = event["object"]["metadata"]
                    version = max(version, int(metadata["resourceVersion"]))
                    key = f"{metadata['namespace']}/{metadata['name']}"
                    objects[key] = event["object"]
                    if event["type"] == "DELETED":
                        self.ended[metadata["uid"]] = objects.pop(key)

    def work(self) -> None:
        """Do what is due. What fails, as after a conflict, is due in the next round again."""
        with ThreadPoolExecutor(10) as hands:
            while not self.stop.wait(0.1):
                jobs = [hands.submit(self._provision, claim) for claim in self.claims.copy().values()]
                jobs += [hands.submit(self._tend_pod, pod) for pod in self.pods.copy().values()]
                for job in jobs:
                    job.result()

    def _tend_pod(self, pod: Any) -> None:
        metadata = pod["metadata"]
        namespace, uid = metadata["namespace"], metadata["uid"]
        path = f"namespaces/{namespace}/pods/{metadata['name']}"
        if "deletionTimestamp" in metadata:
            self.ended[uid] = pod
            if namespace not in self.slow_to_end:
                self._ask("DELETE", path, {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}})
        elif "nodeName" not in pod["spec"]:
            if all(self._is_usable(namespace, claim) for claim in claims_of(pod)):
                binding = {"metadata": {"name": metadata["name"], "uid": uid}, "target": {"name": NAME}}
                self._ask("POST", f"{path}/binding", binding)
        elif pod["status"].get("phase", "Pending") == "Pending" and image_of(pod) != MISSING_IMAGE:
            self._ask("PATCH", f"{path}/status", {"metadata": {"uid": uid}, "status": self._started(pod)})

    def _started(self, pod: Any) -> dict[str, Any]:
        if pod["spec"]["restartPolicy"] == "Never":
            return {"phase": "Succeeded"}
        address = next(self._pod_addresses)
        return {
            "phase": "Running",
            "conditions": [{"type": "Ready", "status": "True"}],
            "podIP": address,
            "podIPs": [{"ip": address}],
            "containerStatuses": [
                {"name": one["name"], "image": one["image"], "ready": True, "state": {"running": {}}}
                for one in pod["spec"]["containers"]
            ],
        }

    def _is_usable(self, namespace: str, name: str) -> bool:
        claim = self.claims.get(f"{namespace}/{name}")
        if claim is None or "deletionTimestamp" in claim["metadata"]:
            return False
        return claim["status"].get("phase") == "Bound"

    def _provision(self, claim: Any) -> None:
        metadata = claim["metadata"]
        directory = self.disk / metadata["namespace"] / f"pvc-{metadata['uid']}"
        if "volumeName" in claim["spec"] or "deletionTimestamp" in metadata:
            return
        if directory in self._provisioned:
            return
        directory.mkdir(parents=True, exist_ok=True)
        (directory / metadata["name"]).write_text(metadata["uid"])
        annotations = {"pv.kubernetes.io/provisioned-by": "kubernetes.io/host-path"}
        spec = {
            "accessModes": claim["spec"]["accessModes"],
            "capacity": claim["spec"]["resources"]["requests"],
            "claimRef": {field: metadata[field] for field in ("namespace", "name", "uid")},
            "hostPath": {"path": str(directory)},
            "persistentVolumeReclaimPolicy": "Delete",
        }
        spec["claimRef"] |= {"apiVersion": "v1", "kind": "PersistentVolumeClaim"}
        volume = {"metadata": {"name": directory.name, "annotations": annotations}, "spec": spec}
        if self._ask("POST", "persistentvolumes", volume):
            self._provisioned.add(directory)


@contextmanager
def running_node(kubectl: Kubectl, disk: Path) -> Iterator[Node]:
    """A node whose volumes are in `disk`, with a directory for each namespace."""
    kubectl("create", "-f", "-", input=json.dumps({"apiVersion": "v1", "kind": "Node", "metadata": {"name": NAME}}))
    node = Node(kubectl, disk)
    with ThreadPoolExecutor() as threads:
        jobs = [
            threads.submit(node.watch, "pods", node.pods),
            threads.submit(node.watch, "persistentvolumeclaims", node.claims),
            threads.submit(node.work),
        ]
        try:
            yield node
        finally:
            node.stop.set()
            for job in jobs:
                job.result()
