"""What goes wrong after the backup. Each function returns when Kubernetes has done what follows from the accident."""

from __future__ import annotations

import json
from collections.abc import Callable
from random import Random
from typing import NamedTuple

from tests.peers.kube_cluster import Kubernetes
from tests.peers.kube_node import MISSING_IMAGE, image_of
from tests.peers.kube_workload import Workload, claim, is_running, of_kind, replicated, wait_until_none


def _retain(workload: Workload, claim_name: str) -> None:
    volume = workload("get", "pvc", claim_name, "-o", "jsonpath={.spec.volumeName}")
    workload("patch", "pv", volume, "-p", json.dumps({"spec": {"persistentVolumeReclaimPolicy": "Retain"}}))


def _wait_for_the_volumes(workload: Workload) -> None:
    """Wait until each volume whose claim is gone is erased, or is released and retained."""

    def undecided() -> list[str]:
        objects = workload.read()
        claims = {one["metadata"]["uid"] for one in of_kind(objects, "PersistentVolumeClaim").values()}
        return [
            name
            for name, one in of_kind(objects, "PersistentVolume").items()
            if one["spec"]["claimRef"]["uid"] not in claims
            and (one["spec"]["persistentVolumeReclaimPolicy"], one["status"]["phase"]) != ("Retain", "Released")
        ]

    wait_until_none(undecided, "after the accident")


def deleted_namespace(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    for name in workload("get", "pvc", "-o", "jsonpath={.items[*].metadata.name}").split():
        if chance.random() < 0.85:
            _retain(workload, name)
    workload("delete", "namespace", workload.namespace)
    _wait_for_the_volumes(workload)


def terminating_namespace(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    """Its pods take their time to end. Kubernetes deletes its other objects only after them."""
    cluster.node.slow_to_end.add(workload.namespace)
    workload("delete", "namespace", workload.namespace, "--wait=false")

    def running() -> list[str]:
        return [name for name, pod in of_kind(workload.read(), "Pod").items() if is_running(pod)]

    wait_until_none(running, "after the accident")


def terminating_claim(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    workload("delete", "pvc", "files", "--wait=false")


def released_volume(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    _retain(workload, "files")
    workload("delete", "pvc", "files", "--wait=false")
    workload("delete", "pods", "-l", "app=web")
    workload("wait", "--for=delete", "pvc/files")
    _wait_for_the_volumes(workload)


def claim_made_anew(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    if chance.random() < 0.7:
        _retain(workload, "data-db-0")
    replicas = workload("get", "sts", "db", "-o", "jsonpath={.spec.replicas}")
    workload("scale", "sts", "db", "--replicas=0")
    workload("delete", "pvc", "data-db-0")
    workload("scale", "sts", "db", f"--replicas={replicas}")
    workload.settle("after the accident")
    _wait_for_the_volumes(workload)


def deleted_definition(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    workload("delete", "crd", workload.definition)


def bad_rollout(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    """A release changes the workers and the settings, and adds a Deployment with a claim."""
    workload("patch", "configmap", "settings", "-p", json.dumps({"data": {"colour": "red"}}))
    workload.create(claim("reports"), replicated("Deployment", "reporter", 1, "reports"))
    workload("set", "image", "deploy", "-l", "tier=worker", "main=shop:v2")
    workload.settle("after the accident")


def stuck_rollout(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    """The new pods never start, so the old ones go on running."""
    changed = workload("set", "image", "deploy", "--all", f"main={MISSING_IMAGE}").splitlines()

    def missing() -> list[str]:
        pods = of_kind(workload.read(), "Pod").values()
        stuck = sum(image_of(pod) == MISSING_IMAGE and not is_running(pod) for pod in pods)
        return [] if stuck == len(changed) else [f"only {stuck} new pods"]

    wait_until_none(missing, "after the accident")


def new_cluster(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    cluster.install()
    workload.kubectl = cluster.kubectl


class Accident(NamedTuple):
    happen: Callable[[Kubernetes, Workload, Random], None]
    cures: tuple[str, ...]  # each of these arguments of `dqshell kube` must mend it


RESTORE_ALL = "restore {backup}"
_RESTORES = ("restore {backup} -n {namespace}", RESTORE_ALL)

ACCIDENTS = (
    Accident(deleted_namespace, ("undelete namespace {namespace}", *_RESTORES)),
    Accident(terminating_namespace, ("undelete namespace {namespace}", *_RESTORES)),
    Accident(terminating_claim, ("undelete pvc files -n {namespace}", *_RESTORES)),
    Accident(released_volume, ("undelete pvc files -n {namespace}", *_RESTORES)),
    Accident(claim_made_anew, _RESTORES),
    Accident(deleted_definition, ("undelete crd {definition}", RESTORE_ALL)),
    Accident(bad_rollout, _RESTORES),
    Accident(stuck_rollout, _RESTORES),
    Accident(new_cluster, (RESTORE_ALL,)),
)
