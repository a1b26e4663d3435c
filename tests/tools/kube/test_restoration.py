"""`kube restore` sets back what people have declared, and keeps what Kubernetes has set since."""

from __future__ import annotations

import pytest

from dqshell.errors import Refused
from dqshell.tools.kube.writing import plans
from dqshell.tools.kube.writing.restoration import restoration
from tests.facts import Facts
from tests.tools.kube.memory import made_again, table_with, with_metadata
from tests.tools.kube.table import ENCRYPTED, encode, key_of, terminating, thing
from tests.tools.kube.test_choices import (
    DATA,
    DISK,
    TOM,
    WEB,
    as_stored,
    chosen,
    labelled,
    restored,
    restoring,
    with_spec,
)
from tests.tools.kube.test_controllers import SHOP, deployment

TARGET = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
SCALER = thing("autoscaling/v2/HorizontalPodAutoscaler", "shop/scaler", spec={"scaleTargetRef": TARGET})
ROLE = thing(
    "rbac.authorization.k8s.io/v1/ClusterRole", "view", {"labels": {"kubernetes.io/bootstrapping": "rbac-defaults"}}
)


def test_a_changed_object_keeps_its_status_and_gets_the_next_generation():
    present, wanted = deployment("app:v2", 5, status={"replicas": 3}), WEB | {"status": {"replicas": 1}}
    assert restored([present], [wanted], WEB) == as_stored(
        with_metadata(WEB, generation=6) | {"status": {"replicas": 3}}
    )


def test_a_workload_keeps_the_replicas_that_its_autoscaler_has_set():
    present = deployment("app:v2", replicas=9)
    assert restored([present, SCALER], [WEB, SCALER], WEB)["spec"] == as_stored(with_spec(WEB, replicas=9))["spec"]
    assert chosen(restoring([with_spec(WEB, replicas=9), SCALER], [WEB, SCALER])[1]) == []


def test_a_default_of_another_cluster_is_changed_and_keeps_its_uid():
    wanted = ROLE | {"rules": [{"verbs": ["get"]}]}
    assert restored([ROLE], [made_again(wanted)], ROLE) == as_stored(wanted)
    assert chosen(restoring([ROLE], [made_again(ROLE)])[1]) == []


@pytest.mark.parametrize("field", ["nodeName", "replicas", "persistentVolumeReclaimPolicy"])
def test_a_custom_resource_gets_back_all_of_its_spec(field):
    present, wanted = with_spec(TOM, **{field: "Delete"}), with_spec(TOM, **{field: "Retain"})
    assert (restored([present], [wanted], TOM), restoring([present], [wanted])[1].to_retain) == (wanted, set())


def test_an_object_whose_deletion_is_cancelled_is_set_back_too():
    assert restored([terminating(labelled(TOM))], [TOM], TOM) == TOM


@pytest.mark.parametrize(
    ("value", "steps"), [(encode(DISK)[:30], []), (ENCRYPTED, ["change"])], ids=["damaged", "encrypted"]
)
def test_a_volume_that_cannot_be_read_in_the_backup_is_not_said_to_get_retain(value, steps):
    source = table_with(SHOP, DATA)
    source.write(key_of(DISK), value)
    plan = plans.plan(restoration(table_with(SHOP, DATA, DISK).kine, source.kine, None), may_erase=True)
    assert [step.action.value for step in plan.steps] == steps


@pytest.mark.parametrize(("namespace", "missing"), [(None, "no objects"), ("shop", "no namespace shop")])
def test_the_refusal_of_an_empty_backup_says_what_it_lacks(namespace, missing):
    with pytest.raises(Refused, match=missing):
        restoration(table_with(SHOP).kine, table_with().kine, namespace)


def test_ten_objects_that_stay_are_named_and_the_others_counted():
    nodes = [thing("Node", f"n{number:02}") for number in range(1, 13)]
    assert restoring(nodes, [])[1].warnings == [Facts("n01", "n10", "2 more")]


@pytest.mark.parametrize(
    ("present", "wanted", "reason"),
    [
        ([thing("Node", "one")], [], "neither adds nor removes Kubernetes nodes"),
        ([], [thing("Node", "one")], "neither adds nor removes Kubernetes nodes"),
        ([DISK], [], "may hold data"),
        ([], [terminating(TOM)], "its namespace was being deleted"),
        ([], [terminating(SHOP), TOM], "its namespace was being deleted"),
        ([TOM], [terminating(SHOP)], "its namespace was being deleted"),
    ],
)
def test_what_stays_as_it_is_comes_with_its_reason(present, wanted, reason):
    _, draft = restoring(present, wanted)
    assert (chosen(draft), draft.warnings) == ([], [Facts(reason)])
