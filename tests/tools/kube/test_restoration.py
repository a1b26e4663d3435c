"""Which steps `kube restore` and `kube delete` choose. Only what people declare makes a difference."""

import pytest

from dqshell.errors import Error, Refused
from dqshell.tools.kube.object_values import decode
from dqshell.tools.kube.protobuf import encode_field
from dqshell.tools.kube.writing import plans
from dqshell.tools.kube.writing.declared import ObjectState, is_derived
from dqshell.tools.kube.writing.draft import deletion
from dqshell.tools.kube.writing.restoration import restoration
from tests.facts import Facts
from tests.tools.kube.memory import chosen, state, table_with, undeleting, with_encrypted
from tests.tools.kube.shop import (
    BANK,
    CAT,
    CATS,
    DATA,
    DISK,
    ELSEWHERE,
    FREE,
    LONE_POD,
    NODE,
    POD,
    SET,
    SHOP,
    TOM,
    WEB,
    A,
    B,
    claim,
    config,
    deployment,
    labelled,
    made_again,
    volume,
    with_metadata,
    with_spec,
)
from tests.tools.kube.table import ENCRYPTED, encode, key_of, owned_by, terminating, thing

TARGET = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
SCALER = thing("autoscaling/v2/HorizontalPodAutoscaler", "shop/scaler", spec={"scaleTargetRef": TARGET})
ROLE = thing(
    "rbac.authorization.k8s.io/v1/ClusterRole", "view", {"labels": {"kubernetes.io/bootstrapping": "rbac-defaults"}}
)
BANKS_CLAIM = thing("PersistentVolumeClaim", "bank/x", spec={"volumeName": "disk"})


def as_stored(obj):
    return decode(encode(obj)).object


def restoring(present, wanted, namespace=None):
    table = table_with(SHOP, *present)
    return table, restoration(table.kine, table_with(SHOP, *wanted).kine, namespace)


def restored(present, wanted, obj):
    table, draft = restoring(present, wanted)
    table.carry_out(plans.plan(draft, may_erase=False))
    return table.stored(obj)


@pytest.mark.parametrize(
    ("present", "wanted", "steps", "left"),
    [
        ([A, B], [labelled(A), made_again(B)], ["change a", "replace b"], []),
        ([A], [B], ["create b", "delete a"], []),
        ([terminating(A)], [A], ["cancel a"], []),
        ([terminating(LONE_POD)], [LONE_POD], [], ["shop/p"]),
        ([thing("Event", "shop/x")], [thing("coordination.k8s.io/v1/Lease", "shop/y")], [], []),
        ([POD], [], [], []),
        ([], [POD], [], []),
        ([POD], [labelled(LONE_POD)], [], []),
        ([LONE_POD], [POD], [], []),
        ([], [WEB, SET, POD], ["create web", "create web-1"], []),
        ([made_again(WEB)], [WEB, SET], ["create web-1", "replace web"], []),
        ([labelled(WEB)], [WEB, SET], ["change web"], []),
        ([labelled(SET)], [WEB, SET], ["create web"], []),
        ([], [WEB, terminating(SET), thing("Pod", "shop/p", owned_by(WEB))], ["create web"], []),
        ([BANK, thing("Pod", "bank/p", owned_by(WEB))], [], ["delete bank", "delete p"], []),
        ([thing("Pod", "bank/p", owned_by(WEB)), thing("storage.k8s.io/v1/CSINode", "one")], [], [], []),
        ([NODE], [], [], ["one"]),
        ([DATA], [claim(disk="old")], [], []),
        ([DISK], [with_spec(DISK, claimRef=DISK["spec"]["claimRef"] | {"resourceVersion": "7"})], [], []),
        ([], [NODE], [], ["one"]),
        ([NODE], [made_again(NODE)], [], ["one"]),
        ([NODE], [labelled(NODE)], ["change one"], []),
        ([DISK, FREE], [], ["delete free"], ["disk"]),
        ([], [terminating(A)], [], ["shop/a"]),
        ([A], [terminating(A)], [], ["shop/a"]),
        ([terminating(A)], [terminating(A)], [], []),
        ([A], [terminating(SHOP), B], [], ["shop/a"]),
    ],
)
def test_restore_chooses_the_declared_differences(present, wanted, steps, left):
    _, draft = restoring(present, wanted)
    assert (chosen(draft), draft.warnings) == (steps, list(map(Facts, left)))


@pytest.mark.parametrize(
    ("present", "wanted", "steps"),
    [
        ([ELSEWHERE, BANK, labelled(SHOP), A], [NODE, CATS], ["change shop", "delete a"]),
        ([], [DISK, FREE], ["create disk"]),
        ([], [volume(BANKS_CLAIM)], []),
        ([], [volume(with_metadata(DATA, namespace="shopping"))], []),
        ([DISK, FREE], [], []),
        ([volume(BANKS_CLAIM)], [DISK], []),
        ([volume(made_again(DATA))], [DISK], ["change disk"]),
        ([thing("PersistentVolume", "disk")], [DISK], ["change disk"]),
    ],
)
def test_restore_of_a_namespace_touches_only_it_and_its_own_volumes(present, wanted, steps):
    _, draft = restoring(present, wanted, "shop")
    assert (chosen(draft), draft.warnings) == (steps, [])


def test_restore_warns_of_the_backup_of_another_cluster():
    own = thing("Namespace", "kube-system")
    pairs = [([own], [made_again(own)]), ([own], [own]), ([own], []), ([], [own])]
    assert [restoring(*pair)[1].warnings for pair in pairs] == [[Facts("kube-system")], [], [], []]


@pytest.mark.parametrize(
    ("present", "wanted", "result"),
    [
        (NODE, labelled(with_spec(NODE, podCIDR="old")), labelled(NODE)),
        (DATA, labelled(claim(disk="old", **owned_by(A))), labelled(claim(**owned_by(A)))),
        (FREE, labelled(with_metadata(FREE, **owned_by(A))), labelled(FREE)),
        (DISK, labelled(thing("PersistentVolume", "disk")), labelled(volume(DATA, "Retain"))),
        (volume(made_again(DATA)), labelled(DISK), labelled(volume(DATA, "Retain"))),
        (DISK, volume(DATA, "Retain"), volume(DATA, "Retain")),
        (DISK, volume(DATA, "Recycle"), DISK),
        (with_spec(LONE_POD, nodeName="new"), labelled(with_spec(LONE_POD, nodeName="old")), None),
    ],
)
def test_things_that_exist_keep_their_size_and_place(present, wanted, result):
    assert restored([present], [wanted], present) == as_stored(result or labelled(present))


def test_a_policy_that_the_backup_sets_to_retain_needs_no_command_afterwards():
    assert plans.plan(restoring([DISK], [volume(DATA, "Retain")])[1], may_erase=False).retained == []


@pytest.mark.parametrize(("now", "then"), [(True, False), (False, True)])
def test_replicas_are_restored_unless_both_sides_have_an_autoscaler(now, then):
    present, wanted = [deployment("app:v1", replicas=9)], [WEB]
    (present if now else wanted).append(SCALER)
    assert restored(present, wanted, WEB)["spec"]["replicas"] == 2


@pytest.mark.parametrize(
    ("present", "wanted"),
    [
        (ENCRYPTED, encode(A)),
        (encode(A), ENCRYPTED),
        (ENCRYPTED, ENCRYPTED + b"x"),
        (encode(terminating(A)), ENCRYPTED),
    ],
)
def test_an_encrypted_value_is_restored_as_it_is(present, wanted):
    table, source = table_with(), table_with()
    table.write(key_of(A), present)
    source.write(key_of(A), wanted)
    draft = restoration(table.kine, source.kine, None)
    assert (chosen(draft), len(draft.warnings)) == (["change a"], wanted != encode(A))
    assert draft.steps[key_of(A)].new_value(present) == wanted


def test_restore_writes_no_damaged_value_and_deletes_no_volume_that_it_cannot_read():
    table, source = with_encrypted(table_with(SHOP, A), DISK), table_with(SHOP)
    for obj in A, B:
        source.write(key_of(obj), encode(obj)[:30])
    plan = plans.plan(restoration(table.kine, source.kine, None), may_erase=False)
    assert (plan.steps, plan.is_partial, plan.warnings) == ([], True, [Facts("shop/a"), Facts("shop/b"), Facts("disk")])


def test_restore_deletes_an_encrypted_object_that_the_backup_lacks():
    table = with_encrypted(table_with(SHOP), A)
    assert chosen(restoration(table.kine, table_with(SHOP).kine, None)) == ["delete a"]


def test_an_object_comes_back_with_its_lease():
    table, source = table_with(), table_with()
    for one in table, source:
        one.write(key_of(A), encode(A), lease=60)
    table.write(key_of(A), None, lease=60)
    drafts = undeleting(table, A), undeleting(table, A, source), restoration(table.kine, source.kine, None)
    assert [draft.steps[key_of(A)].lease for draft in drafts] == [60, 60, 60]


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


# What is declared.


@pytest.mark.parametrize(
    ("obj", "is_made"),
    [
        *[(thing(kind, "shop/x", owned_by(A)), True) for kind in ("Pod", "batch/v1/Job", "apps/v1/ReplicaSet")],
        (thing("apps/v1/ControllerRevision", "shop/x", owned_by(A)), True),
        (thing("discovery.k8s.io/v1/EndpointSlice", "shop/x", owned_by(A)), True),
        (thing("storage.k8s.io/v1/VolumeAttachment", "x"), True),
        (thing("Range", "serviceips"), True),
        (config("kube-root-ca.crt"), True),
        (claim(**owned_by(LONE_POD)), True),
        (LONE_POD, False),
        (thing("Pod", "shop/x", {"ownerReferences": [{"kind": "Cat", "name": "tom"}]}), False),
        (thing("Secret", "shop/x", owned_by(A)), False),
    ],
)
def test_only_what_a_controller_can_make_again_is_derived(obj, is_made):
    assert is_derived(state(obj), table_with().kine) == is_made


def test_endpoints_are_derived_if_their_service_has_or_had_a_selector():
    endpoints = ObjectState("/registry/services/endpoints/shop/web", encode(thing("Endpoints", "shop/web")))
    table, service = table_with(), thing("Service", "shop/web")
    found = [is_derived(endpoints, table.kine)]
    for value in encode(service), encode(with_spec(service, selector={"a": "b"})), None:
        table.write(key_of(service), value)
        found.append(is_derived(endpoints, table.kine))
    assert found == [False, False, True, True]


TOKEN = thing("Secret", "shop/t", type="kubernetes.io/service-account-token", data={"ca.crt": "YQ=="})
NOTES = (
    "deployment.kubernetes.io/revision deprecated.daemonset.template.generation pv.kubernetes.io/bind-completed "
    "autoscaling.alpha.kubernetes.io/conditions autoscaling.alpha.kubernetes.io/current-metrics "
    "control-plane.alpha.kubernetes.io/leader cni.projectcalico.org/podIP"
).split()


@pytest.mark.parametrize(
    ("one", "other", "differ"),
    [
        (TOM, made_again(TOM), True),
        (TOM, labelled(TOM), True),
        (TOM, with_metadata(TOM, annotations={"a": "b"}), True),
        (TOM, with_metadata(TOM, **owned_by(A)), True),
        (TOM, with_metadata(TOM, finalizers=["a"]), True),
        (TOM, with_metadata(TOM, annotations=dict.fromkeys(NOTES, "1"), labels={}, generation=2), False),
        (TOM | {"spec": {"a": 1, "b": 2}}, TOM | {"status": {"a": 1}, "spec": {"b": 2, "a": 1}}, False),
        (DISK, with_metadata(volume(DATA, "Retain"), finalizers=["a"]), False),
        (DISK, volume(made_again(DATA)), True),
        (TOKEN, TOKEN | {"data": {"ca.crt": "Yg=="}}, False),
        (TOKEN | {"type": "Opaque"}, TOKEN | {"type": "Opaque", "data": {"ca.crt": "Yg=="}}, True),
    ],
)
def test_only_what_people_declare_makes_a_difference(one, other, differ):
    assert (state(one).fingerprint() != state(other).fingerprint()) == differ


def test_an_object_with_an_unknown_field_may_get_a_new_status_and_generation():
    one, other = (
        ObjectState(key_of(WEB), encode(obj, encode_field(99, b"x")))
        for obj in (WEB, deployment("app:v1", 2, status={"replicas": 1}))
    )
    assert one.fingerprint() == other.fingerprint()


# `kube delete`.


@pytest.mark.parametrize(
    ("obj", "warnings"),
    [
        (A, []),
        (config("cats.example.com"), []),
        (DATA, [("kubernetes.io/pvc-protection",)]),
        (DISK, [("volume",)]),
        (SHOP, [("kubernetes",), ("3 objects",)]),
        (CATS, [("1 object",)]),
    ],
)
def test_delete_writes_one_tombstone_and_says_what_stays_behind(obj, warnings):
    gone = B, thing(CAT, "shop/gone"), thing(CAT, "shop/gone-too")
    table = table_with(obj, SHOP, CATS, A, TOM, DATA, DISK, ELSEWHERE, thing("Event", "shop/e"), *gone)
    table.delete(*gone)
    draft = deletion(table.kine, key_of(obj))
    assert (chosen(draft), draft.warnings) == ([f"delete {obj['metadata']['name']}"], [Facts(*w) for w in warnings])
    with pytest.raises(Error, match="shop/b"):
        deletion(table.kine, key_of(B))
