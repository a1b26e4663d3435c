"""What a plan says about claims, owners, pods and Jobs, and what it brings back along with an object."""

from __future__ import annotations

import pytest

from dqshell.tools.kube.writing.old_policies import policy_advice
from dqshell.tools.kube.writing.ownership import adoption
from dqshell.tools.kube.writing.restoration import restoration
from tests.facts import Facts
from tests.tools.kube import memory
from tests.tools.kube.memory import CATS, config, keys, made_again, table_with, with_metadata
from tests.tools.kube.table import BEGUN, key_of, lease, owned_by, terminating, thing
from tests.tools.kube.test_advice import ITS_CLAIM, KEEP_CLAIM, OPERATED, POD, REVISION, undeleting, with_pod
from tests.tools.kube.test_controllers import DB, SHOP, claim, volume
from tests.tools.kube.test_plans import DATA, DISK, RETAINED, TOM, A, cat, with_encrypted


def names(steps):
    return [step.name for step in steps]


def owned_by_all(*owners):
    return {"ownerReferences": [owned_by(owner)["ownerReferences"][0] for owner in owners]}


# Claims and volumes.


@pytest.mark.parametrize(
    ("data", "warnings", "advice"),
    [
        (DATA, [], "To change the policy"),
        (terminating(DATA), [Facts("This plan protects", KEEP_CLAIM)], "undelete the claim"),
    ],
)
def test_in_a_namespace_that_is_kept_only_a_claims_own_deletion_goes_on(data, warnings, advice):
    table = table_with(terminating(SHOP), data, DISK)
    plan = table.plan(cancel=[SHOP])
    table.carry_out(plan)
    assert (plan.warnings, policy_advice(table.kine, plan.retained)[0]) == (warnings, Facts(advice))


@pytest.mark.parametrize(
    ("put", "deleted", "advice"),
    [([], [], "to erase them"), ([terminating(DATA)], [], "undelete the claim"), ([DISK], [], ""), ([], [DISK], "")],
)
def test_the_advice_on_the_volume_of_a_deleted_claim_follows_what_has_happened_since(put, deleted, advice):
    table = table_with(DATA, DISK)
    plan = table.plan(delete=[DATA], create=[DB])
    table.carry_out(plan)
    for obj in put:
        table.put(obj)
    for obj in deleted:
        table.delete(obj)
    assert policy_advice(table.kine, plan.retained)[:1] == ([Facts(advice)] if advice else [])


def test_a_volume_that_names_no_claim_is_not_taken_for_mounted():
    table = table_with()
    plan = table.plan(create=[DISK | {"spec": {"persistentVolumeReclaimPolicy": "Delete"}}])
    table.carry_out(plan)
    assert policy_advice(table.kine, plan.retained)[0] == Facts("without a claim")


@pytest.mark.parametrize(("action", "protects"), [("create", True), ("cancel", True), ("delete", False)])
def test_only_a_workload_that_comes_back_protects_the_volume_of_its_lost_claim(action, protects):
    plan = table_with(terminating(DB), DISK).plan(**{action: [DB]})
    assert (key_of(DISK) in names(plan.steps)) == protects


@pytest.mark.parametrize(
    ("data", "deleted"),
    [(DATA, []), (DATA, [DATA, DISK]), (claim(**owned_by(POD)), [DATA])],
    ids=["there", "erased", "of a pod"],
)
def test_a_stateful_set_brings_back_only_claims_that_are_missing_and_have_lasting_data(data, deleted):
    table = table_with(SHOP, DB, made_again(data), RETAINED)
    table.delete(data)
    table.put(data)
    table.delete(DB, *deleted)
    plan = undeleting(table, DB)
    assert (names(plan.steps), plan.warnings) == (keys(DB), [])


def test_the_claim_of_a_stateful_set_comes_back_as_it_was_before_its_namespace_was_deleted():
    table = table_with(SHOP, DB, DATA, RETAINED, terminating(SHOP), with_metadata(DATA, labels={"late": "yes"}))
    table.delete(DB, DATA, SHOP)
    table.carry_out(undeleting(table, SHOP))
    assert table.stored(DATA)["metadata"] == DATA["metadata"]


# Owners.


@pytest.mark.parametrize(("present", "has_command"), [([], True), ([made_again(DB)], False)])
def test_undelete_is_advised_only_for_an_owner_whose_name_is_free(present, has_command):
    [warning] = table_with(*present).plan(create=[config("child", owned_by(DB))]).warnings
    assert (warning == Facts("dqshell kube undelete", "db -n shop")) == has_command


CHILD, KITTEN = config("child", owned_by(DB)), with_metadata(REVISION, **owned_by(TOM))


@pytest.mark.parametrize(
    ("present", "steps", "deferred"),
    [
        ([], {"create": [DB, CHILD]}, []),
        ([], {"create": [CATS, TOM, KITTEN]}, [KITTEN]),
        ([terminating(OPERATED)], {"cancel": [DB], "create": [CHILD]}, []),
        ([terminating(CHILD)], {"create": [OPERATED], "cancel": [CHILD]}, []),
        ([CHILD], {"create": [OPERATED], "delete": [CHILD]}, []),
    ],
)
def test_an_object_waits_for_its_owner_only_if_the_collector_could_miss_that_one(present, steps, deferred):
    table = table_with(*present)
    assert names(table.carry_out(table.plan(**steps)).without_owners) == keys(*deferred)


@pytest.mark.parametrize("now", [DATA, terminating(DATA), made_again(DATA), None])
def test_only_the_claim_that_was_written_gets_its_owners_of_which_one_is_enough(now):
    table = table_with(CATS, TOM, RETAINED)
    written = table.carry_out(table.plan(create=[OPERATED, with_metadata(ITS_CLAIM, **owned_by_all(DB, A))]))
    if now:
        table.put(now)
    else:
        table.delete(DATA)
    assert bool(adoption(table.kine, written.without_owners)) == (now is DATA)


# Pods and Jobs.

READY = {"conditions": [{"type": "Initialized", "status": "True"}, {"type": "Ready", "status": "True"}]}
ON_DELETE = {"podManagementPolicy": "Parallel", "updateStrategy": {"type": "OnDelete"}}
GOOD, OTHER_CLAIM = DB | {"spec": ON_DELETE, "status": {"updateRevision": "good"}}, claim("other", "other")


@pytest.mark.parametrize(
    ("wanted", "pod", "beside", "is_named"),
    [
        (GOOD, POD, [terminating(DATA), RETAINED], True),
        (GOOD, POD, [terminating(OTHER_CLAIM), volume(OTHER_CLAIM)], True),
        (GOOD | {"status": {}}, with_metadata(POD, labels={"controller-revision-hash": "bad"}), [], False),
        (GOOD, terminating(POD), [], False),
        (GOOD, POD | {"status": READY}, [], False),
        (GOOD, with_metadata(POD, **owned_by(TOM)), [], False),
        (TOM | {"spec": {}, "status": GOOD["status"]}, with_metadata(POD, **owned_by(TOM)), [CATS], False),
    ],
)
def test_only_a_stateful_sets_own_stuck_pod_is_to_be_deleted(wanted, pod, beside, is_named):
    table = with_pod(table_with(wanted | {"spec": {"serviceName": "bad"}}, *beside), pod)
    warnings = restoration(table.kine, table_with(wanted, *beside).kine, None).warnings
    assert (Facts("kubectl delete pod db-0") in warnings) == is_named


@pytest.mark.parametrize(
    ("action", "status", "runs"),
    [
        ("create", {"conditions": [{"type": "Complete", "status": "False"}]}, True),
        ("create", {"completionTime": "2026-01-01T00:00:00Z"}, False),
        ("create", {"conditions": [{"type": "Failed", "status": "True"}]}, False),
        ("change", {}, False),
    ],
)
def test_a_job_runs_again_only_if_it_is_made_anew_and_is_unfinished(action, status, runs):
    job = thing("batch/v1/Job", "shop/invoices", status=status)
    assert table_with(job | {"spec": {"suspend": True}}).plan(**{action: [job]}).warnings == [Facts("run again")] * runs


def test_a_suspended_job_is_not_said_to_run_again():
    assert table_with().plan(create=[thing("batch/v1/Job", "shop/invoices", spec={"suspend": True})]).warnings == []


def test_a_job_that_cannot_be_read_is_not_said_to_run_again():
    job = thing("batch/v1/Job", "shop/invoices")
    table = with_encrypted(table_with(SHOP), job)
    table.delete(job)
    assert Facts("run again") not in undeleting(table, job).warnings


# What is left out.


def deleted_before_the_namespace(*objects, beside=()):
    table = table_with(SHOP, *beside, *objects)
    table.delete(*objects)
    table.put(terminating(SHOP))
    table.delete(SHOP)
    return undeleting(table, SHOP).warnings


@pytest.mark.parametrize(("count", "rest"), [(20, []), (21, [Facts("21 objects", "kube history")])])
def test_twenty_omissions_are_named_and_then_all_are_counted(count, rest):
    warnings = deleted_before_the_namespace(*(config(f"c{number}") for number in range(count)))
    assert warnings == [Facts("left out", "undelete")] * 20 + rest


def test_settings_are_named_before_workloads_also_if_only_one_of_their_owners_is_left():
    child = config("child", owned_by_all(A, config("gone")))
    assert deleted_before_the_namespace(child, DB, beside=[A]) == [Facts("shop/child"), Facts("shop/db")]


@pytest.mark.parametrize("first_pause", [10, 3600])
def test_a_deletion_of_unknown_age_counts_as_recent(first_pause):
    table = table_with(SHOP, A, lease(BEGUN))
    table.delete(A)
    table.put(lease(BEGUN + first_pause), terminating(SHOP), lease(BEGUN + 3610))
    table.delete(SHOP)
    assert undeleting(table, SHOP).warnings == [Facts("shop/a")]


def test_a_workload_names_neither_the_settings_nor_the_neighbours_that_were_deleted_before_it():
    user = cat("tom", configMap="a")
    table = table_with(SHOP, CATS, A, user)
    table.delete(A, user)
    assert undeleting(table, user).warnings == []


@pytest.mark.parametrize(("wanted", "warnings"), [(SHOP, []), (TOM, [Facts("dqshell kube undelete", "data-db-0")])])
def test_from_a_backup_a_missing_claim_is_named_but_nothing_that_was_deleted_before_it(wanted, warnings):
    backup = table_with(SHOP, CATS, RETAINED, DATA, A, cat("tom", claimName="data-db-0"))
    backup.delete(A)
    table = table_with(CATS, RETAINED, *[SHOP] * (wanted is TOM))
    assert memory.undeleting(table, wanted, backup).warnings == warnings
