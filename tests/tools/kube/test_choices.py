"""Only what people declare makes a difference, and `kube delete` chooses one step."""

from __future__ import annotations

import json

import pytest

from dqshell.errors import Error
from dqshell.tools.kube.protobuf import encode_field
from dqshell.tools.kube.values import decode
from dqshell.tools.kube.writing.declared import ObjectState, is_derived
from dqshell.tools.kube.writing.draft import deletion
from dqshell.tools.kube.writing.editing import with_field_of, without_deletion
from tests.facts import Facts
from tests.tools.kube.memory import chosen, state, table_with
from tests.tools.kube.shop import (
    CAT,
    CATS,
    DATA,
    DISK,
    ELSEWHERE,
    LONE_POD,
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
from tests.tools.kube.table import encode, key_of, owned_by, terminating, thing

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
