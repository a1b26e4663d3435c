"""Claims that are being deleted are named, no advice erases data in use, and a plan says what it leaves to the user.

tests/peers/kube_campaign.py types the same advice under real controllers.
"""

import json
import re
import shlex

import pytest

from dqshell.errors.classes import Cancelled
from dqshell.tools.kube.object_values import decode
from dqshell.tools.kube.writing import plans, second_look
from dqshell.tools.kube.writing.restoration import restoration
from dqshell.tools.kube.writing.volumes import policy_advice
from tests.cli.program import within
from tests.facts import Facts
from tests.tools.kube.memory import Gone, as_json, keys, table_with, undeleting, with_encrypted, with_json
from tests.tools.kube.shop import (
    ACCOUNT,
    CATS,
    DATA,
    DB,
    DISK,
    ELSEWHERE,
    MOUNT,
    RETAINED,
    SHOP,
    TOKEN,
    TOM,
    A,
    cat,
    claim,
    config,
    made_again,
    volume,
    with_metadata,
)
from tests.tools.kube.table import BEGUN, ENCRYPTED, key_of, lease, owned_by, terminating, thing

KEEP_CLAIM, KEEP_NAMESPACE = "dqshell kube undelete pvc data-db-0 -n shop", "dqshell kube undelete namespace shop"
POD = thing("Pod", "shop/db-0", owned_by(DB), spec=MOUNT)


def undeletion_plan(table, obj):
    return plans.plan(undeleting(table, obj), may_erase=False)


def names(steps):
    return [step.name for step in steps]


# Claims that are being deleted.


@pytest.mark.parametrize(
    ("present", "problems", "warnings"),
    [
        ([DATA, DISK], [], []),
        ([terminating(DATA), DISK], [Facts("will erase", "disk", KEEP_CLAIM)], []),
        ([terminating(DATA), volume(DATA, "Recycle")], [Facts("will erase", KEEP_CLAIM)], []),
        ([terminating(DATA), RETAINED], [], [Facts("Retain keeps", KEEP_CLAIM)]),
        ([terminating(DATA)], [], []),
        ([terminating(DATA), volume(made_again(DATA))], [], []),
        ([terminating(claim(**owned_by(POD))), DISK], [], []),
        ([terminating(SHOP), DATA, DISK], [Facts("will erase", "data-db-0", KEEP_NAMESPACE)], []),
        ([terminating(SHOP), terminating(DATA), DISK], [Facts("data-db-0", KEEP_NAMESPACE)], []),
        ([terminating(SHOP), DATA, RETAINED], [], []),
    ],
)
def test_health_and_every_plan_name_the_claims_that_are_being_deleted(present, problems, warnings):
    table = table_with(SHOP, claim("a", "a"), claim("b", "b"), *present, Gone(claim("b")))
    found = table.health()
    assert (found.problems, found.warnings, found.unchecked) == (problems, warnings, [])
    assert table.plan(create=[ELSEWHERE]).warnings == problems + warnings


def test_health_says_what_encryption_hides():
    table = with_encrypted(table_with(terminating(DATA)), DISK, claim("other"))
    found = table.health()
    assert (found.problems, found.unchecked) == ([Facts("may erase", KEEP_CLAIM)], [Facts("1 claim")])


def test_the_commands_of_top_health_and_a_plan_each_save_a_claim(live):
    claims = [thing("PersistentVolumeClaim", f"{name}/data", spec={"volumeName": name}) for name in "abc"]
    live.put(*claims, *map(volume, claims), *map(terminating, claims))

    def type_first_command(text):
        return within(*shlex.split(re.search("dqshell (kube undelete .*)", text)[1]), "-y")

    type_first_command(live.kube("top").stdout)
    health = within(*live.servers, "health", live.session.database, "-f", "jsonl")
    assert health.code == 6
    done = type_first_command(json.loads(health.stdout)["problems"][0])
    assert "is being deleted" not in type_first_command(done.stderr).stderr
    for one in claims:
        assert (live.stored(one)["metadata"], live.policy(volume(one))) == (one["metadata"], "Retain")


@pytest.mark.parametrize("pod", [as_json(POD), ENCRYPTED])
def test_no_command_erases_a_volume_that_a_pod_may_have_mounted(pod):
    table = table_with(DATA, DISK)
    table.write(key_of(POD), pod)
    plan = table.plan(delete=[DATA])
    table.carry_out(plan)
    assert policy_advice(table.kine, plan.retained) == [Facts("disk", "Do not change the policy back")]


def test_no_command_sets_the_old_policy_if_the_claim_is_deleted_again():
    table = table_with(terminating(DATA), DISK)
    plan = table.plan(cancel=[DATA])
    table.carry_out(plan)
    table.put(terminating(DATA))
    assert policy_advice(table.kine, plan.retained) == [
        Facts("disk", "Do not change the policy back to Delete", "undelete the claim")
    ]


@pytest.mark.parametrize("is_gone", [False, True])
def test_a_stateful_set_brings_its_claims_back_and_another_workload_names_them(is_gone):
    user, foreign = cat("tom", claimName="data-db-0"), claim("data-db-two-0", "other")
    table = table_with(SHOP, CATS, DB, user, DATA, DISK, terminating(DATA), foreign, volume(foreign))
    table.delete(DB, user, foreign, *[DATA] * is_gone)
    of_set, of_user = undeletion_plan(table, DB), undeletion_plan(table, user)
    assert (names(of_set.steps), of_set.warnings) == (keys(DISK, DATA, DB), [])
    assert names(of_user.steps) == keys(DISK, user)
    assert of_user.warnings == [Facts("dqshell kube undelete", "data-db-0 -n shop")]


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
    table = table_with(SHOP, DB, made_again(data), RETAINED, Gone(data), data, Gone(DB, *deleted))
    plan = undeletion_plan(table, DB)
    assert (names(plan.steps), plan.warnings) == (keys(DB), [])


def test_the_claim_of_a_stateful_set_comes_back_as_it_was_before_its_namespace_was_deleted():
    table = table_with(SHOP, DB, DATA, RETAINED, terminating(SHOP), with_metadata(DATA, labels={"late": "yes"}))
    table.delete(DB, DATA, SHOP)
    table.carry_out(undeletion_plan(table, SHOP))
    assert table.stored(DATA)["metadata"] == DATA["metadata"]


# Workloads that have an owner.

OPERATED, ITS_CLAIM = with_metadata(DB, **owned_by(TOM)), claim(**owned_by(DB))
REVISION = thing("apps/v1/ControllerRevision", "shop/db-1", owned_by(DB))


@pytest.fixture
def collected(live):
    live.put(SHOP, CATS, TOM, OPERATED, REVISION, ITS_CLAIM, RETAINED)
    live.delete(TOM, OPERATED, REVISION, ITS_CLAIM)
    return live


def test_nothing_refers_to_an_owned_workload_until_the_collector_has_seen_it(collected):
    begun = collected.revision()
    done = collected.kube("undelete", "cat", "tom", "-n", "shop", "-y")
    written = [(row[1], "ownerReferences" in decode(row[7]).object["metadata"]) for row in collected.rows()[begun:]]
    assert written == [(key_of(TOM), False), (key_of(DB), True), (key_of(DATA), False), (key_of(DATA), True)]
    assert collected.stored(DATA)["metadata"] == ITS_CLAIM["metadata"]
    assert (done.stdout, done.stderr.splitlines()) == (Facts("created 3 objects"), [Facts("history", "shop/db")])


def test_an_interrupt_names_the_objects_that_lack_their_owners(collected, monkeypatch):
    def interrupt(seconds):
        if seconds == second_look.REACTION_WAIT_SECONDS:  # not a pause between two statements
            raise Cancelled

    monkeypatch.setattr("dqshell.system.clock.sleep", interrupt)
    done = collected.kube("undelete", "cat", "tom", "-n", "shop", "-y", code=130)
    assert done.stderr == Facts("shop/data-db-0", "ownerReferences")


@pytest.mark.parametrize(("present", "has_command"), [([], True), ([made_again(DB)], False)])
def test_undelete_is_advised_only_for_an_owner_whose_name_is_free(present, has_command):
    [warning] = table_with(*present).plan(create=[config("child", owned_by(DB))]).warnings
    assert (warning == Facts("dqshell kube undelete", "db -n shop")) == has_command


OF_DB, KITTEN = config("child", owned_by(DB)), with_metadata(REVISION, **owned_by(TOM))


@pytest.mark.parametrize(
    ("present", "steps", "deferred"),
    [
        ([], {"create": [DB, OF_DB]}, []),
        ([], {"create": [CATS, TOM, KITTEN]}, [KITTEN]),
        ([terminating(OPERATED)], {"cancel": [DB], "create": [OF_DB]}, []),
        ([terminating(OF_DB)], {"create": [OPERATED], "cancel": [OF_DB]}, []),
        ([OF_DB], {"create": [OPERATED], "delete": [OF_DB]}, []),
    ],
)
def test_an_object_waits_for_its_owner_only_if_the_collector_could_miss_that_one(present, steps, deferred):
    table = table_with(*present)
    assert names(table.carry_out(table.plan(**steps)).without_owners) == keys(*deferred)


@pytest.mark.parametrize("now", [DATA, terminating(DATA), made_again(DATA), None])
def test_only_the_claim_that_was_written_gets_its_owners_of_which_one_is_enough(now):
    table = table_with(CATS, TOM, RETAINED)
    written = table.carry_out(table.plan(create=[OPERATED, with_metadata(ITS_CLAIM, **owned_by(DB, A))]))
    if now:
        table.put(now)
    else:
        table.delete(DATA)
    assert bool(plans.adoption(table.kine, written.without_owners)) == (now is DATA)


def test_a_claim_does_not_get_an_owner_that_is_gone_again():
    table = table_with(CATS, TOM, RETAINED)
    written = table.carry_out(table.plan(create=[OPERATED, ITS_CLAIM]))
    assert plans.adoption(table.kine, written.without_owners)
    table.delete(DB)
    assert not plans.adoption(table.kine, written.without_owners)


# Pods and Jobs.


@pytest.mark.parametrize(
    ("spec", "revision", "ready", "data", "advice"),
    [
        ({}, "bad", "False", DATA, "kubectl delete pod db-0 -n shop --wait=false"),
        ({}, "bad", "False", terminating(DATA), "db-0 only after"),
        ({}, "bad", "True", DATA, ""),
        ({}, "good", "False", DATA, ""),
        ({"podManagementPolicy": "Parallel"}, "bad", "False", DATA, ""),
    ],
)
def test_restore_names_the_pod_that_a_stateful_set_will_not_replace(spec, revision, ready, data, advice):
    good, bad = (
        DB | {"spec": spec | {"serviceName": name}, "status": {"updateRevision": name}} for name in ("good", "bad")
    )
    pod = with_metadata(POD, labels={"controller-revision-hash": revision})
    pod["status"] = {"conditions": [{"type": "Ready", "status": ready}]}
    table, backup = with_json(table_with(bad, data, DISK), pod), table_with(good, DATA, DISK)
    assert restoration(table.kine, backup.kine, None).warnings == ([Facts(advice)] if advice else [])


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
    table = with_json(table_with(wanted | {"spec": {"serviceName": "bad"}}, *beside), pod)
    warnings = restoration(table.kine, table_with(wanted, *beside).kine, None).warnings
    assert (Facts("kubectl delete pod db-0") in warnings) == is_named


@pytest.mark.parametrize(
    ("action", "fields", "runs"),
    [
        ("create", {"status": {"conditions": [{"type": "Complete", "status": "False"}]}}, True),
        ("create", {"status": {"completionTime": "2026-01-01T00:00:00Z"}}, False),
        ("create", {"status": {"conditions": [{"type": "Failed", "status": "True"}]}}, False),
        ("create", {"spec": {"suspend": True}}, False),
        ("change", {"status": {}}, False),
    ],
)
def test_a_job_runs_again_only_if_it_is_made_anew_and_is_unfinished(action, fields, runs):
    job = thing("batch/v1/Job", "shop/invoices", **fields)
    assert table_with(job | {"spec": {"suspend": True}}).plan(**{action: [job]}).warnings == [Facts("run again")] * runs


def test_a_job_that_cannot_be_read_is_not_said_to_run_again():
    job = thing("batch/v1/Job", "shop/invoices")
    table = with_encrypted(table_with(SHOP), job)
    table.delete(job)
    assert Facts("run again") not in undeletion_plan(table, job).warnings


# What is left out.


def test_what_was_deleted_just_before_its_namespace_is_named_with_claims_first():
    recent = DATA, claim("erased", "gone"), A, config("child", owned_by(A)), ACCOUNT, TOKEN, POD
    an_hour_ago = config("old"), *recent, lease(BEGUN), Gone(config("old")), lease(BEGUN + 10)
    just_now = lease(BEGUN + 3600), Gone(*recent), terminating(SHOP), lease(BEGUN + 3610), Gone(SHOP)
    table = table_with(SHOP, RETAINED, *an_hour_ago, *just_now)
    names = "persistentvolumeclaims data-db-0", "serviceaccounts robot", "configmaps a"
    commands = [Facts(f"dqshell kube undelete {name} -n shop") for name in names]
    assert undeletion_plan(table, SHOP).warnings == [Facts("shop/erased", "volume no longer exists"), *commands]


def deleted_before_the_namespace(*objects, beside=()):
    table = table_with(SHOP, *beside, *objects, Gone(*objects), terminating(SHOP), Gone(SHOP))
    return undeletion_plan(table, SHOP).warnings


@pytest.mark.parametrize(("count", "rest"), [(20, []), (21, [Facts("21 objects", "kube history")])])
def test_twenty_omissions_are_named_and_then_all_are_counted(count, rest):
    warnings = deleted_before_the_namespace(*(config(f"c{number}") for number in range(count)))
    assert warnings == [Facts("left out", "undelete")] * 20 + rest


def test_settings_are_named_before_workloads_also_if_only_one_of_their_owners_is_left():
    child = config("child", owned_by(A, config("gone")))
    assert deleted_before_the_namespace(child, DB, beside=[A]) == [Facts("shop/child"), Facts("shop/db")]


@pytest.mark.parametrize("first_pause", [10, 3600])
def test_a_deletion_of_unknown_age_counts_as_recent(first_pause):
    earlier = A, lease(BEGUN), Gone(A), lease(BEGUN + first_pause)
    table = table_with(SHOP, *earlier, terminating(SHOP), lease(BEGUN + 3610), Gone(SHOP))
    assert undeletion_plan(table, SHOP).warnings == [Facts("shop/a")]


def test_a_workload_names_neither_the_settings_nor_the_neighbours_that_were_deleted_before_it():
    user = cat("tom", configMap="a")
    table = table_with(SHOP, CATS, A, user, Gone(A, user))
    assert undeletion_plan(table, user).warnings == []


@pytest.mark.parametrize(("wanted", "warnings"), [(SHOP, []), (TOM, [Facts("dqshell kube undelete", "data-db-0")])])
def test_from_a_backup_a_missing_claim_is_named_but_nothing_that_was_deleted_before_it(wanted, warnings):
    backup = table_with(SHOP, CATS, RETAINED, DATA, A, cat("tom", claimName="data-db-0"), Gone(A))
    table = table_with(CATS, RETAINED, *[SHOP] * (wanted is TOM))
    assert undeleting(table, wanted, backup).warnings == warnings
