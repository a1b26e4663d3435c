"""What goes wrong after the backup. Each function returns when Kubernetes has done what follows from the accident."""

import json
from collections.abc import Callable
from random import Random
from typing import NamedTuple

from tests.peers.kube_cluster import Kubernetes
from tests.peers.kube_node import MISSING_IMAGE, image_of
from tests.peers.kube_workload import Workload, claim, is_running, manifest, of_kind, replicated, wait_until_none


def _retain(workload: Workload, claim_name: str) -> None:
    volume = workload("get", "pvc", claim_name, "-o", "jsonpath={.spec.volumeName}")
    workload("patch", "pv", volume, "-p", json.dumps({"spec": {"persistentVolumeReclaimPolicy": "Retain"}}))


def _retain_all(workload: Workload) -> None:
    for name in workload("get", "pvc", "-o", "jsonpath={.items[*].metadata.name}").split():
        _retain(workload, name)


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
    _wait_for_stuck_pods(workload, len(changed))


def _wait_for_stuck_pods(workload: Workload, count: int) -> None:
    def missing() -> list[str]:
        pods = of_kind(workload.read(), "Pod").values()
        stuck = sum(image_of(pod) == MISSING_IMAGE and not is_running(pod) for pod in pods)
        return [] if stuck == count else [f"only {stuck} new pods"]

    wait_until_none(missing, "after the accident")


def new_cluster(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    cluster.install()
    workload.kubectl = cluster.kubectl


def all_claims_deleted(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    workload("delete", "pvc", "--all", "--wait=false")
    workload("wait", "--for=delete", "pvc/cache")
    _wait_for_the_volumes(workload)


def deployment_and_claim_deleted(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    """Its pods, and so the claim, end only after the first command."""
    _retain(workload, "cache")
    cluster.node.slow_to_end.add(workload.namespace)
    workload("delete", "deploy/web", "pvc/files", "--wait=false")
    _wait_until_ending(workload, "web")


def stateful_set_and_claims_deleted(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    cluster.node.slow_to_end.add(workload.namespace)
    workload("delete", "sts", "db")
    workload("delete", "pvc", "-l", "app=db", "--wait=false")
    _wait_until_ending(workload, "db")


def _wait_until_ending(workload: Workload, app: str) -> None:
    workload("wait", "--for=jsonpath={.metadata.deletionTimestamp}", "pods", "-l", f"app={app}")


def _add_operated_workloads(workload: Workload) -> None:
    """A custom resource owns a Deployment and a StatefulSet, which owns its claim."""
    store = replicated("StatefulSet", "operated-store", 1)
    store["spec"]["volumeClaimTemplates"] = [claim("data")]
    store["spec"]["persistentVolumeClaimRetentionPolicy"] = {"whenDeleted": "Delete"}
    workload.create_owned("Widget/widget-1", replicated("Deployment", "operated-web", 1), store)
    workload.create_owned("Widget/widget-2", manifest("ConfigMap", "notes"))


def deleted_custom_resource(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    _retain_all(workload)
    workload("delete", workload.definition, "widget-1")
    _wait_until_collected(workload, "operated")


def deleted_operator(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    """One custom resource is deleted first, and the others with their definition."""
    _retain_all(workload)
    workload("delete", workload.definition, "widget-2")
    _wait_until_collected(workload, "notes")
    workload("delete", "crd", workload.definition)
    _wait_until_collected(workload, "operated")


def _wait_until_collected(workload: Workload, part_of_name: str) -> None:
    """The garbage collector learns of a new definition within 30 s."""
    wait_until_none(lambda: [name for name in workload.read() if part_of_name in name], "after the accident")
    _wait_for_the_volumes(workload)


def _add_ordered_set(workload: Workload) -> None:
    workload.create(replicated("StatefulSet", "queue", 2))


def stuck_stateful_sets(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    """One starts its pods in order, and the other in parallel."""
    workload("set", "image", "sts", "--all", f"main={MISSING_IMAGE}")
    _wait_for_stuck_pods(workload, 2)


def _add_unfinished_job(workload: Workload) -> None:
    pod = {"containers": [{"name": "main", "image": MISSING_IMAGE}], "restartPolicy": "Never"}
    workload.create(manifest("batch/v1/Job", "invoices", spec={"template": {"spec": pod}}))
    _wait_for_stuck_pods(workload, 1)


def namespace_emptied_first(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    _retain_all(workload)
    workload("delete", "secret/release-0", "deploy/worker-0", "serviceaccount/robot")
    workload("delete", "pvc", "--all", "--wait=false")
    workload("delete", "namespace", workload.namespace)
    _wait_for_the_volumes(workload)


def wrong_command(cluster: Kubernetes, workload: Workload, chance: Random) -> None:
    """The accident is the first command of the cure."""


class Accident(NamedTuple):
    happen: Callable[[Kubernetes, Workload, Random], None]
    cures: tuple[str, ...]  # each of these arguments of `dqshell kube` must mend it, with the commands that it prints
    prepare: Callable[[Workload], None] | None = None  # adds to the workload, before the backup


RESTORE_ALL = "restore {backup}"
_RESTORES = ("restore {backup} -n {namespace}", RESTORE_ALL)

ACCIDENTS = (
    Accident(deleted_namespace, ("undelete namespace {namespace}", *_RESTORES)),
    Accident(terminating_namespace, ("undelete namespace {namespace}", "top", *_RESTORES)),
    Accident(terminating_claim, ("undelete pvc files -n {namespace}", *_RESTORES)),
    Accident(released_volume, ("undelete pvc files -n {namespace}", *_RESTORES)),
    Accident(claim_made_anew, _RESTORES),
    Accident(deleted_definition, ("undelete crd {definition}", RESTORE_ALL)),
    Accident(bad_rollout, _RESTORES),
    Accident(stuck_rollout, _RESTORES),
    Accident(new_cluster, (RESTORE_ALL,)),
    Accident(all_claims_deleted, ("undelete pvc files -n {namespace}", "top", "health", *_RESTORES)),
    Accident(stuck_stateful_sets, _RESTORES, _add_ordered_set),
    Accident(deployment_and_claim_deleted, ("undelete deploy web -n {namespace}", *_RESTORES)),
    Accident(stateful_set_and_claims_deleted, ("undelete sts db -n {namespace}", *_RESTORES)),
    Accident(
        deleted_custom_resource, ("undelete {definition} widget-1 -n {namespace}", *_RESTORES), _add_operated_workloads
    ),
    Accident(deleted_operator, ("undelete crd {definition}", RESTORE_ALL), _add_operated_workloads),
    Accident(namespace_emptied_first, ("undelete namespace {namespace}", *_RESTORES), _add_unfinished_job),
    Accident(wrong_command, ("delete pvc files -n {namespace}; undelete pvc files -n {namespace}",)),
)
