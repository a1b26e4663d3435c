"""Controllers that do not react are found, and clusters that only look like it raise no alarm."""

import json
import time
from typing import Any

import pytest

from dqshell import applications
from dqshell.tools.kube.kine import Kine, SessionKine
from dqshell.tools.kube.sources import open_source
from dqshell.tools.kube.stalled_watch import stalled_watch
from tests.cli.program import within
from tests.facts import Facts
from tests.tools.kube.conftest import File, Running
from tests.tools.kube.table import BEGUN, OLD_PAIR, Table, managed, stamp, terminating, thing

MANAGER, NODE = "kube-system/kube-controller-manager", "kube-node-lease/node-1"


def renew(table: Table, first: float, last: float, name: str = MANAGER, acquired: float = -9000) -> None:
    """Renew a lease every 10 s. Times are seconds after BEGUN."""
    for renewed in range(int(first), int(last) + 1, 10):
        times = {"renewTime": renewed, "acquireTime": acquired}
        spec = {field: stamp(BEGUN + value, "microseconds") for field, value in times.items()}
        table.put(thing("coordination.k8s.io/v1/Lease", name, spec=spec))


def workload(
    generation: int, observed: int, changed: float = -9000, name: str = "web", kind: str = "apps/v1/Deployment"
) -> dict[str, Any]:
    metadata = {"generation": generation, "managedFields": [managed("kubectl", BEGUN + changed)]}
    return thing(kind, f"shop/{name}", metadata, spec={}, status={"observedGeneration": observed})


def found(file: File) -> str:
    with open_source(file.path, "k8s", None) as source:
        stall = stalled_watch(source.kine)
    return stall.what if stall else ""


@pytest.fixture
def settled(file: File) -> File:
    """A healthy cluster at the time 0."""
    file.put(workload(1, 0), workload(1, 1))
    renew(file, -20, 0)
    return file


@pytest.mark.parametrize("kind", ["Deployment", "ReplicaSet", "StatefulSet", "DaemonSet"])
def test_a_change_that_waits_is_a_stall_until_it_is_answered(settled: File, kind: str) -> None:
    settled.put(workload(1, 0, 1, "new", f"apps/v1/{kind}"))
    renew(settled, 10, 60)
    assert found(settled) == ""
    renew(settled, 70, 250)
    assert f"for at least 4 minutes it has not reacted to {kind.lower()}s shop/new." in found(settled)
    settled.compact()
    assert found(settled) == Facts("watch has stalled", "4 minutes")
    settled.put(workload(1, 1, 1, "new", f"apps/v1/{kind}"))
    assert found(settled) == ""


def test_later_changes_do_not_hide_a_stall(settled: File) -> None:
    for number in range(1, 31):
        settled.put(workload(1 + number, 1, number * 10))
        renew(settled, number * 10, number * 10)
    assert "4 minutes" in found(settled)


@pytest.mark.parametrize(
    "rows",
    [
        pytest.param([], id="idle"),
        pytest.param([workload(2, 1, 1) | {"spec": {"paused": True}}], id="paused"),
        pytest.param([terminating(workload(2, 1, 1))], id="being deleted"),
        pytest.param([workload(2, 1, 1, kind="example.com/v1/Widget")], id="no operator"),
        pytest.param([workload(2, 1, 1), workload(1, 0, 2, "b"), workload(1, 1, 2, "b")], id="others are answered"),
        pytest.param(
            [workload(3, 1, 1) | {"status": {"conditions": [{"reason": "ReplicaSetCreateError"}]}}], id="quota"
        ),
    ],
)
def test_what_is_no_stall(settled: File, rows: list[dict[str, Any]]) -> None:
    for row in rows:
        settled.put(row)
    renew(settled, 10, 300)
    assert found(settled) == ""


def test_a_deleted_workload_does_not_wait(settled: File) -> None:
    settled.put(workload(2, 1, 1))
    settled.delete(workload(2, 1, 1))
    renew(settled, 10, 300)
    assert found(settled) == ""


def test_an_old_time_in_an_object_that_was_just_scaled_or_restored_is_not_believed(settled: File) -> None:
    settled.put(workload(2, 1), workload(2, 1, name="restored"))
    assert found(settled) == ""
    renew(settled, 10, 10)
    assert found(settled) == ""
    settled.compact()
    assert found(settled) == ""


def test_a_controller_manager_that_has_just_taken_over_gets_time(settled: File) -> None:
    settled.put(workload(2, 1, 1))
    renew(settled, 10, 20)
    renew(settled, 3000, 3030, acquired=3000)
    assert found(settled) == ""


def test_a_stopped_controller_manager_is_not_called_a_stalled_watch(settled: File) -> None:
    settled.put(workload(2, 1, 1))
    assert found(settled) == ""
    renew(settled, 10, 300, NODE)
    assert "controller manager has not renewed its lease for at least 5 minutes" in found(settled)
    settled.compact()
    assert "controller manager has not renewed" in found(settled)
    settled.put(workload(3, 1, 300), workload(3, 3, 300))  # it runs without leader election
    assert found(settled) == ""


def test_a_node_whose_clock_is_ahead_does_not_make_the_controller_manager_look_stopped(settled: File) -> None:
    renew(settled, 600, 600, NODE)
    renew(settled, 10, 10)
    renew(settled, 610, 610, NODE)
    assert found(settled) == ""


def pod(spec: dict[str, Any], **status: Any) -> dict[str, Any]:
    return thing("Pod", "shop/new", spec=spec, status={"phase": "Pending", **status})


def node(ready: str, since: float = -9000) -> dict[str, Any]:
    condition = {"type": "Ready", "status": ready, "lastTransitionTime": stamp(BEGUN + since)}
    return thing("Node", "node-1", status={"conditions": [condition]})


@pytest.mark.parametrize(
    ("rows", "program"),
    [
        ([pod({})], "the scheduler"),
        ([pod({}, conditions=[{"type": "PodScheduled", "status": "False"}])], ""),
        ([pod({"schedulerName": "absent"})], ""),
        ([pod({"schedulingGates": [{"name": "later"}]})], ""),
        ([pod({}), pod({"nodeName": "node-1"})], "the kubelet of node-1"),
        ([pod({"nodeName": "node-1"}), pod({"nodeName": "node-1"}, phase="Running")], ""),
        ([pod({"nodeName": "node-1"}, startTime=stamp(BEGUN))], ""),
        ([pod({"nodeName": "powered-off"})], ""),
        ([pod({"nodeName": "node\0"})], ""),
        ([pod({"nodeName": "node-1"}), node("False")], ""),
        ([pod({"nodeName": "node-1"}), node("True", since=100)], ""),
    ],
)
def test_a_new_pod_that_nobody_looks_at(settled: File, rows: list[dict[str, Any]], program: str) -> None:
    settled.put(node("True"), *rows)
    assert found(settled) == ""
    for name in (MANAGER, NODE, "kube-system/kube-scheduler"):
        renew(settled, 10, 110, name)
    assert found(settled) == (Facts("watch has stalled", program, "pods shop/new") if program else "")


def test_the_cure_has_the_services_of_the_application(settled: File) -> None:
    settled.put(workload(2, 1))
    renew(settled, 10, 100)
    stall = stalled_watch(Kine(settled.run, applications.by_name("microk8s")))
    assert stall is not None
    assert stall.advice.endswith(
        ":\n  snap restart microk8s.daemon-k8s-dqlite && snap restart microk8s.daemon-kubelite"
    )


def test_top_and_health_say_the_same_on_real_nodes(live: Running) -> None:
    def health() -> tuple[int, list[str], list[str]]:
        done = within(*live.servers, "health", live.session.database, "-f", "jsonl")
        result = json.loads(done.stdout)
        return done.code, result["problems"], result["warnings"]

    for sql in ("DROP INDEX k8s_dqlite_name_del_index", *OLD_PAIR):
        live.run(sql, ())
    renew(live, 0, 0)
    assert health() == (0, [], [Facts("no lease", "API servers are stopped")])
    assert "renewed no lease" in live.kube("top").stdout

    now = time.time() - BEGUN
    live.put(workload(2, 1))
    renew(live, now - 100, now)
    stall = stalled_watch(SessionKine(live.session))
    assert stall is not None
    assert stall.advice == Facts("Restart k8s-dqlite and then the API server")
    assert health() == (6, [f"{stall.what} {stall.advice}"], [])
    assert live.json("top")["verdict"] == [{"finding": stall.what, "advice": stall.advice}]
    live.put(workload(2, 2))
    assert health() == (0, [], [])
