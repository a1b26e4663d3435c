"""A field counts only if it has the right type, and is in the right kind of object. JSON can hold anything."""

from dataclasses import replace

import pytest

from dqshell.tools.kube.writing import plans
from dqshell.tools.kube.writing.declared import ObjectState
from dqshell.tools.kube.writing.draft import Draft
from dqshell.tools.kube.writing.object_references import claim_of, references_of, volume_of
from dqshell.tools.kube.writing.restoration import restoration
from dqshell.tools.kube.writing.steps import policy_of
from tests.facts import Facts
from tests.tools.kube.memory import Gone, as_json, chosen, table_with, undeleting, with_json
from tests.tools.kube.shop import DATA, DB, DISK, FREE, SHOP, TOM, A, config, labelled, with_metadata, with_spec
from tests.tools.kube.table import ENCRYPTED, key_of, owned_by, terminating, thing

WRONG = [7]  # no text, no number and no object
[OWNER] = owned_by(A)["ownerReferences"]


def in_json(obj):
    return ObjectState(key_of(obj), as_json(obj))


def warnings_of_creating(obj):
    draft = Draft(table_with(A).kine)
    draft.create(in_json(obj))
    return plans.plan(draft, may_erase=False).warnings


@pytest.mark.parametrize(
    ("wrong", "empty"),
    [
        (TOM | {"spec": WRONG}, TOM),
        (with_spec(TOM, secret={"name": WRONG}), with_spec(TOM, secret={})),
        (with_spec(TOM, secret={"name": "x", "namespace": WRONG}), with_spec(TOM, secret="x")),
        (with_spec(DB, volumeClaimTemplates=[{"metadata": {"name": WRONG}}]), with_spec(DB, volumeClaimTemplates=[{}])),
        (
            thing("Secret", "shop/t", {"annotations": {"kubernetes.io/service-account.name": WRONG}}),
            thing("Secret", "shop/t"),
        ),
    ],
)
def test_a_field_of_the_wrong_type_refers_to_nothing(wrong, empty):
    assert references_of(in_json(wrong)) == replace(references_of(in_json(empty)), partner="")


def test_a_field_of_the_wrong_type_binds_no_volume_and_sets_no_policy():
    disk = in_json(with_spec(FREE, claimRef={"name": WRONG}, persistentVolumeReclaimPolicy=WRONG))
    claim = in_json(with_spec(DATA, volumeName=WRONG))
    assert (claim_of(disk), policy_of(disk), volume_of(claim)) == ("", "Retain", "")


@pytest.mark.parametrize(
    ("field", "warnings"), [("apiVersion", []), ("kind", []), ("uid", [Facts("gone")]), ("name", [Facts("gone")])]
)
def test_an_owner_is_gone_if_its_name_or_uid_is_malformed(field, warnings):
    assert warnings_of_creating(config("b", {"ownerReferences": [OWNER | {field: WRONG}]})) == warnings


def test_an_owner_without_a_uid_is_not_taken_for_an_encrypted_object():
    draft = table_with().draft(create=[config("b", {"ownerReferences": [{"kind": "Cat"}]})])
    draft.create(ObjectState(key_of(A), ENCRYPTED))
    assert [step.needs for step in plans.plan(draft, may_erase=False).steps] == [(), ()]


@pytest.mark.parametrize(
    "obj",
    [
        thing("Service", "shop/web", spec={"ports": [{"nodePort": WRONG}], "healthCheckNodePort": WRONG}),
        thing("Service", "shop/web", spec={"volumeName": "disk", "claimRef": {"name": "x"}}),
        with_spec(FREE, ports=[{"nodePort": 30001}], volumeName="disk"),
    ],
)
def test_a_misplaced_or_malformed_field_causes_no_warning(obj):
    assert warnings_of_creating(obj) == []


@pytest.mark.parametrize(
    "metadata",
    [{"ownerReferences": [OWNER | {"uid": WRONG}]}, {"annotations": {"kubernetes.io/service-account.uid": WRONG}}],
)
def test_an_object_with_a_malformed_owner_does_not_come_back_with_another(metadata):
    table = with_json(table_with(SHOP, A), config("b", metadata))
    table.delete(A, config("b"))
    assert chosen(undeleting(table, A)) == ["create a"]


def test_the_contents_of_a_namespace_with_a_malformed_time_of_deletion_are_cancelled_too():
    table = with_json(table_with(terminating(A)), with_metadata(SHOP, deletionTimestamp=WRONG))
    assert chosen(undeleting(table, SHOP, table_with())) == ["cancel a", "cancel shop"]


def test_only_a_claim_brings_its_volume_back():
    service = thing("Service", "shop/web", spec={"volumeName": "disk"})
    table = with_json(table_with(SHOP, DISK, Gone(DISK)), service)
    table.delete(service)
    assert chosen(undeleting(table, service)) == ["create web"]


@pytest.mark.parametrize(
    ("present", "wanted", "result"),
    [
        (with_metadata(TOM, generation=WRONG), labelled(TOM), labelled(TOM)),
        (FREE, labelled(with_spec(FREE, claimRef={"uid": WRONG})), labelled(FREE)),
        (FREE | {"spec": WRONG}, labelled(FREE), labelled(FREE) | {"spec": WRONG}),
    ],
)
def test_a_restore_passes_over_a_malformed_field(present, wanted, result):
    table = with_json(table_with(), present)
    table.carry_out(plans.plan(restoration(table.kine, with_json(table_with(), wanted).kine, None), may_erase=False))
    assert table.stored(present) == result
