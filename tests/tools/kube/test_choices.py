"""`kube delete`, `undelete` and `restore` choose steps for what people declare, and none for what Kubernetes makes."""

from __future__ import annotations

import json

import pytest

from dqshell.errors import Error, Refused
from dqshell.tools.kube.protobuf import encode_field
from dqshell.tools.kube.values import decode
from dqshell.tools.kube.writing import plans
from dqshell.tools.kube.writing.declared import ObjectState, is_derived
from dqshell.tools.kube.writing.deletion import deletion
from dqshell.tools.kube.writing.editing import with_field_of, without_deletion
from dqshell.tools.kube.writing.restoration import restoration
from dqshell.tools.kube.writing.undeletion import NotInSource, PartlyInSource
from tests.facts import Facts
from tests.tools.kube.memory import CAT, CATS, config, made_again, state, table_with, undeleting, with_metadata
from tests.tools.kube.table import ENCRYPTED, encode, key_of, owned_by, stamp, terminating, thing
from tests.tools.kube.test_controllers import DB, SHOP, claim, deployment, volume

A, B, TOM, NODE = config("a"), config("b"), thing(CAT, "shop/tom"), thing("Node", "one")
BANK, ELSEWHERE = thing("Namespace", "bank"), thing("ConfigMap", "bank/a")
DATA, DISK, FREE = claim(), volume(claim()), thing("PersistentVolume", "free")
BANKS_CLAIM = thing("PersistentVolumeClaim", "bank/x", spec={"volumeName": "disk"})
WEB = deployment("app:v1")
SET = thing("apps/v1/ReplicaSet", "shop/web-1", owned_by(WEB))
POD, LONE_POD = thing("Pod", "shop/p", owned_by(SET)), thing("Pod", "shop/p")


def chosen(draft):
    return sorted(f"{step.action.value} {step.key.name}" for step in draft.steps.values())


def labelled(obj):
    return with_metadata(obj, labels={"new": "label"})


def with_spec(obj, **fields):
    return obj | {"spec": obj.get("spec", {}) | fields}


def as_stored(obj):
    return decode(encode(obj)).object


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


@pytest.mark.parametrize("as_value", [encode, lambda obj: json.dumps(obj).encode()], ids=["as stored", "JSON"])
@pytest.mark.parametrize(
    ("obj", "during"),
    [
        (A, with_metadata(A, finalizers=["foregroundDeletion", "orphan"], deletionGracePeriodSeconds=30)),
        (with_metadata(A, finalizers=["own"]), with_metadata(A, finalizers=["orphan", "own"])),
        (SHOP, SHOP | {"spec": {}, "status": {"phase": "Terminating", "conditions": [{"type": "x"}]}}),
        (
            CATS | {"status": {"conditions": [{"type": "Established"}]}},
            with_metadata(CATS, finalizers=["customresourcecleanup.apiextensions.k8s.io"])
            | {"status": {"conditions": [{"type": "Established"}, {"type": "Terminating"}]}},
        ),
    ],
)
def test_a_cancelled_deletion_leaves_no_trace(obj, during, as_value):
    assert decode(without_deletion(as_value(terminating(during)))).object == decode(as_value(obj)).object


@pytest.mark.parametrize(
    ("value", "other"),
    [
        (encode(A), json.dumps(labelled(A)).encode()),
        (encode(TOM), encode(labelled(TOM) | {"apiVersion": "example.com/v2"})),
        (encode(A), encode(labelled(WEB))),
    ],
)
def test_no_field_is_taken_from_a_value_of_another_form(value, other):
    assert with_field_of(value, ("metadata", "labels"), other) == value


# delete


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


# restore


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
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    scaler = thing("autoscaling/v2/HorizontalPodAutoscaler", "shop/web", spec={"scaleTargetRef": target})
    present, wanted = [deployment("app:v1", replicas=9)], [WEB]
    (present if now else wanted).append(scaler)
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
    table, source = table_with(SHOP, A), table_with(SHOP)
    table.write(key_of(DISK), ENCRYPTED)
    for obj in A, B:
        source.write(key_of(obj), encode(obj)[:30])
    plan = plans.plan(restoration(table.kine, source.kine, None), may_erase=False)
    assert (plan.steps, plan.is_partial, plan.warnings) == ([], True, [Facts("shop/a"), Facts("shop/b"), Facts("disk")])


def test_restore_deletes_an_encrypted_object_that_the_backup_lacks():
    table = table_with(SHOP)
    table.write(key_of(A), ENCRYPTED)
    assert chosen(restoration(table.kine, table_with(SHOP).kine, None)) == ["delete a"]


def test_an_object_comes_back_with_its_lease():
    table, source = table_with(), table_with()
    for one in table, source:
        one.write(key_of(A), encode(A), lease=60)
    table.write(key_of(A), None, lease=60)
    drafts = undeleting(table, A), undeleting(table, A, source), restoration(table.kine, source.kine, None)
    assert [draft.steps[key_of(A)].lease for draft in drafts] == [60, 60, 60]


# undelete


class Gone:
    """In a history: the tombstones of these objects."""

    def __init__(self, *objects):
        self.objects = objects


COMPACTION = object()


def after(*history):
    table = table_with()
    for event in history:
        if event is COMPACTION:
            table.compact()
        elif isinstance(event, Gone):
            table.delete(*event.objects)
        else:
            table.put(event)
    return table


def ending(obj, seconds):
    return with_metadata(obj, deletionTimestamp=stamp(seconds))


CHILD = config("child", owned_by(A))
GRANDCHILD = config("grandchild", owned_by(CHILD))
HELD = with_metadata(A, finalizers=["example.com/hold"])
DOG = thing("example.com/v1/Dog", "shop/rex")


@pytest.mark.parametrize(
    ("history", "obj", "steps", "warnings"),
    [
        ([A, B, CHILD, GRANDCHILD, Gone(A, B, CHILD, GRANDCHILD)], A, "create a, create child, create grandchild", []),
        ([A, CHILD, Gone(CHILD, A)], A, "create a", []),
        ([A, terminating(CHILD), Gone(A, CHILD)], A, "create a", []),
        ([A, CHILD, Gone(A, CHILD), made_again(CHILD)], A, "create a", []),
        ([A, CHILD, terminating(A), Gone(CHILD)], A, "cancel a, create child", []),
        ([A, config("x"), Gone(A), with_metadata(ELSEWHERE, **owned_by(A)), Gone(ELSEWHERE)], A, "create a", []),
        (
            [A, with_metadata(ELSEWHERE, name="x", **owned_by(A)), Gone(A, thing("ConfigMap", "bank/x"))],
            A,
            "create a",
            [],
        ),
        ([WEB, SET, POD, Gone(WEB, SET, POD)], WEB, "create web, create web-1", []),
        ([WEB, thing("Pod", "shop/p", owned_by(WEB)), Gone(WEB, POD)], WEB, "create web", []),
        ([WEB, SET, terminating(SHOP), Gone(SET)], SHOP, "cancel shop", []),
        ([A, B, ELSEWHERE, Gone(SHOP, A, ELSEWHERE)], SHOP, "create a, create shop", []),
        ([A, Gone(SHOP, A), made_again(SHOP), made_again(A), B], SHOP, "", ["shop", "shop/a"]),
        ([A, Gone(SHOP, A), terminating(made_again(A))], SHOP, "create shop", []),
        ([CATS, TOM, DOG, A, Gone(CATS, TOM, DOG, A)], CATS, "create cats.example.com, create tom", []),
        ([HELD, terminating(HELD)], A, "cancel a", ["example.com/hold"]),
        ([terminating(A)], A, "cancel a", []),
        ([NODE, config("a", owned_by(NODE)), Gone(NODE, A)], NODE, "create a, create one", []),
        ([A, Gone(A), made_again(A), terminating(made_again(A))], A, "cancel a", []),
        ([terminating(with_metadata(DISK, finalizers=["kubernetes.io/pv-protection"]))], DISK, "cancel disk", []),
        ([A, terminating(A), Gone(A), CHILD, Gone(CHILD)], A, "create a", []),
        ([A, terminating(SHOP), B, Gone(A, B, SHOP)], SHOP, "create a, create shop", ["shop/b"]),
        ([claim(disk=""), Gone(DATA)], DATA, "create data-db-0", []),
        ([terminating(A), COMPACTION, Gone(A)], A, "create a", ["shop/a"]),
        ([DATA, DISK, Gone(DATA)], DATA, "create data-db-0", []),
        ([DATA, DISK, Gone(DATA, DISK)], DATA, "create data-db-0, create disk", []),
        ([DATA, DISK, Gone(DATA), terminating(DISK)], DATA, "cancel disk, create data-db-0", []),
        ([DATA, Gone(DATA)], DATA, "create data-db-0", []),
        (
            [DB, claim(**owned_by(DB)), Gone(DB), terminating(claim(**owned_by(DB)))],
            DB,
            "cancel data-db-0, create db",
            [],
        ),
        (
            [ending(A, 1), ending(SHOP, 2), ending(B, 2), ending(POD, 3), ending(ELSEWHERE, 3), COMPACTION],
            SHOP,
            "cancel b, cancel shop",
            ["shop"],
        ),
        (
            [LONE_POD, terminating(SHOP), terminating(with_metadata(LONE_POD, finalizers=["x"]))],
            SHOP,
            "cancel shop",
            None,
        ),
    ],
)
def test_undelete_brings_back_what_was_deleted_because_of_the_object(history, obj, steps, warnings):
    draft = undeleting(after(SHOP, *history), obj)
    assert ", ".join(chosen(draft)) == steps
    assert draft.is_partial if warnings is None else draft.warnings == list(map(Facts, warnings))


@pytest.mark.parametrize(
    ("history", "source", "obj", "error"),
    [
        ([SHOP], None, A, NotInSource),
        ([SHOP, A, Gone(A), COMPACTION], None, A, NotInSource),
        ([SHOP], None, SHOP, NotInSource),
        ([SHOP, A, Gone(A), A], None, A, Refused),
        ([SHOP, LONE_POD, terminating(LONE_POD)], None, LONE_POD, Refused),
        ([SHOP, A, Gone(A, SHOP)], [A], A, Refused),
        ([SHOP, A, Gone(A), terminating(SHOP)], None, A, Refused),
        ([], [SHOP, A], A, Refused),
        ([SHOP, terminating(SHOP), COMPACTION, Gone(SHOP)], None, SHOP, PartlyInSource),
        ([terminating(SHOP), Gone(SHOP)], None, SHOP, PartlyInSource),
        ([terminating(SHOP), Gone(SHOP), made_again(SHOP)], None, SHOP, PartlyInSource),
    ],
)
def test_undelete_refuses_what_it_cannot_bring_back_whole(history, source, obj, error):
    with pytest.raises(Error) as raised:
        undeleting(after(*history), obj, source and after(*source))
    assert type(raised.value) is error


@pytest.mark.parametrize(("obj", "history"), [(SHOP, []), (CATS, [Gone(CATS)])])
def test_a_part_is_enough_for_what_is_urgent_or_useful_unless_an_older_source_may_have_all(obj, history):
    table = after(obj, terminating(obj), COMPACTION, *history)
    draft = undeleting(table, obj)
    assert (len(draft.steps), draft.is_partial) == (1, True)
    with pytest.raises(PartlyInSource):
        undeleting(table, obj, has_earlier=True)


def test_an_encrypted_namespace_is_refused_but_not_an_encrypted_definition():
    table = table_with()
    for obj in SHOP, CATS:
        table.write(key_of(obj), ENCRYPTED)
        table.delete(obj)
    with pytest.raises(Refused):
        undeleting(table, SHOP)
    assert chosen(undeleting(table, CATS)) == ["create cats.example.com"]


def test_undelete_only_warns_of_a_namespace_that_nobody_knows():
    assert undeleting(after(A, Gone(A)), A).warnings == [Facts("shop")]
    assert undeleting(after(NODE, Gone(NODE)), NODE).warnings == []


def version(number):
    return config("a", version=str(number))


@pytest.mark.parametrize(
    ("history", "source", "obj", "number"),
    [
        ([version(1), Gone(A), version(2), version(3), Gone(A)], None, A, 3),
        ([version(1), terminating(version(2)), terminating(version(3)), Gone(A)], None, A, 1),
        ([version(1), Gone(A), terminating(version(2)), Gone(A)], None, A, 2),
        ([version(1), terminating(SHOP), version(2), Gone(A, SHOP)], None, SHOP, 1),
        ([version(1), Gone(A)], [version(2), Gone(A), version(3)], A, 3),
        ([version(1), Gone(A)], [version(2), Gone(A)], A, 2),
        ([Gone(SHOP), made_again(SHOP)], [version(1), Gone(SHOP, A), SHOP, version(2)], SHOP, 1),
        ([Gone(SHOP)], [version(1), B, Gone(B)], SHOP, 1),
        ([Gone(SHOP), made_again(SHOP)], [version(1)], SHOP, 1),
    ],
)
def test_an_object_comes_back_as_it_was_when_the_last_deletion_began(history, source, obj, number):
    draft = undeleting(after(SHOP, *history), obj, source and after(SHOP, *source))
    assert draft.steps[key_of(A)].new_value(b"") == encode(version(number))
    assert key_of(B) not in draft.steps


@pytest.mark.parametrize("is_in_source", [False, True])
def test_the_volume_of_a_claim_comes_from_the_source_or_else_from_the_cluster(is_in_source):
    source = after(DATA, labelled(DISK)) if is_in_source else after(DATA)
    draft = undeleting(after(SHOP, DISK, Gone(DISK)), DATA, source)
    assert draft.wanted[key_of(DISK)].value == encode(labelled(DISK) if is_in_source else DISK)
