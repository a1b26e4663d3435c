"""Claims that are being deleted are named, no advice erases data in use, and a plan says what it leaves to the user.

tests/peers/kube_campaign.py types the same advice under real controllers.
"""

from __future__ import annotations

import json
import re
import shlex

import pytest

from dqshell.errors.classes import Cancelled
from dqshell.tools.kube import ending_claims
from dqshell.tools.kube.health import health_findings
from dqshell.tools.kube.values import decode
from dqshell.tools.kube.writing import plans, second_look
from dqshell.tools.kube.writing.old_policies import policy_advice
from dqshell.tools.kube.writing.restoration import restoration
from tests.cli.program import within
from tests.facts import Facts
from tests.tools.kube import memory
from tests.tools.kube.memory import CATS, as_json, config, keys, made_again, table_with, with_metadata
from tests.tools.kube.table import BEGUN, ENCRYPTED, key_of, lease, owned_by, terminating, thing
from tests.tools.kube.test_controllers import DB, SHOP, claim, policy, stored, volume
from tests.tools.kube.test_plans import (
    ACCOUNT,
    DATA,
    DISK,
    ELSEWHERE,
    MOUNT,
    RETAINED,
    TOKEN,
    TOM,
    A,
    cat,
    with_encrypted,
)

KEEP_CLAIM, KEEP_NAMESPACE = "dqshell kube undelete pvc data-db-0 -n shop", "dqshell kube undelete namespace shop"
POD = thing("Pod", "shop/db-0", owned_by(DB), spec=MOUNT)


def with_pod(table, pod=POD):
    table.write(key_of(pod), as_json(pod))
    return table


def undeleting(table, obj):
    return plans.plan(memory.undeleting(table, obj), may_erase=False)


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
def test_health_and_every_plan_name_the_claims_that_are_being_deleted(present, problems, warnings, monkeypatch):
    monkeypatch.setattr(ending_claims, "_KEYS_PER_QUERY", 2)
    table = table_with(SHOP, claim("a", "a"), claim("b", "b"), *present)
    table.delete(claim("b"))
    found = health_findings(table.kine.query, None)
    assert (found.problems, found.warnings, found.unchecked) == (problems, warnings, [])
    assert table.plan(create=[ELSEWHERE]).warnings == problems + warnings


def test_health_says_what_encryption_hides():
    table = with_encrypted(table_with(terminating(DATA)), DISK, claim("other"))
    found = health_findings(table.kine.query, None)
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
        assert (stored(live, one)["metadata"], policy(live, volume(one))) == (one["metadata"], "Retain")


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
    of_set, of_user = undeleting(table, DB), undeleting(table, user)
    assert ([step.name for step in of_set.steps], of_set.warnings) == (keys(DISK, DATA, DB), [])
    assert [step.name for step in of_user.steps] == keys(DISK, user)
    assert of_user.warnings == [Facts("dqshell kube undelete", "data-db-0 -n shop")]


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
    assert stored(collected, DATA)["metadata"] == ITS_CLAIM["metadata"]
    assert (done.stdout, done.stderr.splitlines()) == (Facts("created 3 objects"), [Facts("history", "shop/db")])


def test_an_interrupt_names_the_objects_that_lack_their_owners(collected, monkeypatch):
    def interrupt(seconds):
        if seconds == second_look.REACTION_WAIT_SECONDS:  # not a pause between two statements
            raise Cancelled

    monkeypatch.setattr("dqshell.system.clock.sleep", interrupt)
    done = collected.kube("undelete", "cat", "tom", "-n", "shop", "-y", code=130)
    assert done.stderr == Facts("shop/data-db-0", "ownerReferences")


# What is left to do, or was left out.


@pytest.mark.parametrize(
    ("spec", "revision", "ready", "data", "advice"),
    [
        ({}, "bad", "False", DATA, "kubectl delete pod db-0 -n shop"),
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
    table, backup = with_pod(table_with(bad, data, DISK), pod), table_with(good, DATA, DISK)
    assert restoration(table.kine, backup.kine, None).warnings == ([Facts(advice)] if advice else [])


def test_what_was_deleted_just_before_its_namespace_is_named_with_claims_first():
    recent = DATA, claim("erased", "gone"), A, config("child", owned_by(A)), ACCOUNT, TOKEN, POD
    table = table_with(SHOP, RETAINED, config("old"), *recent, lease(BEGUN))
    table.delete(config("old"))
    table.put(lease(BEGUN + 10), lease(BEGUN + 3600))
    table.delete(*recent)
    table.put(terminating(SHOP), lease(BEGUN + 3610))
    table.delete(SHOP)
    names = "persistentvolumeclaims data-db-0", "serviceaccounts robot", "configmaps a"
    commands = [Facts(f"dqshell kube undelete {name} -n shop") for name in names]
    assert undeleting(table, SHOP).warnings == [Facts("shop/erased", "volume no longer exists"), *commands]
