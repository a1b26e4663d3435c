"""`kube restore` sets back what people have declared, and keeps what Kubernetes has set since."""

from __future__ import annotations

import pytest

from dqshell.errors import Refused
from dqshell.tools.kube.writing import plans
from dqshell.tools.kube.writing.restoration import restoration
from tests.tools.kube.memory import made_again, table_with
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


def test_a_backup_without_the_namespace_is_refused():
    with pytest.raises(Refused, match="no namespace shop"):
        restoration(table_with(SHOP, A).kine, table_with(BANK, volume(BANKS_CLAIM)).kine, "shop")
