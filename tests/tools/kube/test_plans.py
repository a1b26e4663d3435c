"""A plan protects each volume that it endangers, follows the references between objects, and warns of obstacles."""

import json
import shlex

import pytest

from dqshell.errors import Refused
from dqshell.tools.kube.writing import plans
from dqshell.tools.kube.writing.declared import ObjectState
from dqshell.tools.kube.writing.object_references import references_of
from dqshell.tools.kube.writing.steps import WriteAction
from dqshell.tools.kube.writing.volumes import policy_advice
from tests.facts import Facts
from tests.tools.kube.memory import keys, state, table_with, with_encrypted, with_json
from tests.tools.kube.shop import (
    ACCOUNT,
    CATS,
    CHILD,
    DATA,
    DB,
    DISK,
    ELSEWHERE,
    MOUNT,
    RELEASED,
    RETAINED,
    SHOP,
    TOKEN,
    TOM,
    A,
    cat,
    claim,
    config,
    labelled,
    made_again,
    volume,
)
from tests.tools.kube.table import ENCRYPTED, key_of, owned_by, terminating, thing
from tests.tools.kube.test_stall import renew, workload

OWNED = claim(**owned_by(A))
SHRINKING = DB | {"spec": DB["spec"] | {"persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"}}}


def creating_encrypted(draft, obj):
    draft.create(ObjectState(key_of(obj), ENCRYPTED))
    return draft


# Volumes.

UNTOUCHED, KEEPS_CLAIM, LOSES_CLAIM = "untouched", "keeps its claim", "loses its claim"
CLAIM_ENDS = "somebody else has deleted its claim"


def protected(plan):
    return [step.key.name for step in plan.steps if step.action is WriteAction.RETAIN]


def patches(table, plan):
    """For each command that sets a policy again: the volumes, the policy, and whether it acts only on bound ones."""
    table.carry_out(plan)
    found, lines = [], policy_advice(table.kine, plan.retained)
    for words in (shlex.split(line) for line in lines if line.split()[0] == "kubectl"):
        test, change = json.loads(words[-1])
        assert (words[1:3], words[-3:-1]) == (["patch", "pv"], ["--type=json", "-p"])
        assert (change["op"], change["path"]) == ("replace", "/spec/persistentVolumeReclaimPolicy")
        assert test in [{"op": "test", "path": "/status/phase", "value": phase} for phase in ("Bound", "Released")]
        found.append((words[3:-3], change["value"], test["value"] == "Bound"))
    return found


@pytest.mark.parametrize(
    ("present", "steps", "fate"),
    [
        ([DATA], {"delete": [DATA]}, LOSES_CLAIM),
        ([DATA], {"create": [made_again(DATA)]}, LOSES_CLAIM),
        ([], {"create": [DATA]}, KEEPS_CLAIM),
        ([terminating(DATA)], {"cancel": [DATA]}, KEEPS_CLAIM),
        ([DATA], {"change": [labelled(DATA)]}, UNTOUCHED),
        ([DATA], {"delete": [SHOP]}, LOSES_CLAIM),
        ([DATA], {"create": [made_again(SHOP)]}, KEEPS_CLAIM),
        ([DATA], {"change": [labelled(SHOP)]}, UNTOUCHED),
        ([DATA, A], {"delete": [A]}, UNTOUCHED),
        ([A], {"delete": [A]}, UNTOUCHED),
        ([terminating(DATA), A], {"delete": [A]}, CLAIM_ENDS),
        ([terminating(DATA), A], {"change": [labelled(A)]}, CLAIM_ENDS),
        ([terminating(SHOP), DATA, A], {"delete": [A]}, CLAIM_ENDS),
        ([OWNED, terminating(A), DB], {"delete": [DB]}, CLAIM_ENDS),
        ([], {"create": [OWNED]}, CLAIM_ENDS),
        ([terminating(DATA)], {"create": [DB]}, CLAIM_ENDS),
        ([terminating(DATA)], {"create": [cat("tom", claimName="data-db-0")]}, CLAIM_ENDS),
        ([], {"create": [DB]}, CLAIM_ENDS),
        ([DATA], {"create": [DB]}, UNTOUCHED),
        ([terminating(DATA)], {"create": [A]}, UNTOUCHED),
        ([terminating(DATA), ELSEWHERE], {"delete": [ELSEWHERE]}, UNTOUCHED),
        ([OWNED, A], {"delete": [A]}, LOSES_CLAIM),
        ([OWNED, A], {"create": [made_again(A)]}, LOSES_CLAIM),
        ([OWNED, A], {"change": [labelled(A)]}, KEEPS_CLAIM),
        ([OWNED], {"create": [A]}, KEEPS_CLAIM),
        ([OWNED, config("a", owned_by(DB)), DB], {"delete": [DB]}, LOSES_CLAIM),
        ([OWNED, config("a", owned_by(A)), DB], {"delete": [DB]}, UNTOUCHED),
        ([DATA, DB], {"delete": [DB]}, UNTOUCHED),
        ([DATA, DB], {"change": [SHRINKING]}, KEEPS_CLAIM),
    ],
)
def test_a_volume_is_protected_if_the_plan_reaches_its_claim(present, steps, fate):
    other = thing("PersistentVolumeClaim", "third/data-db-0", spec={"volumeName": "other"})
    table = table_with(SHOP, DISK, other, volume(other), thing("PersistentVolume", "free"), *present)
    plan, erasing = table.plan(**steps), table.plan(**steps, may_erase=True)
    if fate == UNTOUCHED:
        assert (protected(plan), plan.retained, protected(erasing), erasing.erased) == ([], [], [], [])
        return
    assert (protected(plan), plan.erased) == (["disk"], [])
    assert patches(table, plan) == ([] if fate == CLAIM_ENDS else [(["disk"], "Delete", fate == KEEPS_CLAIM)])
    assert (protected(erasing), erasing.erased) == ((["disk"], []) if fate == KEEPS_CLAIM else ([], ["disk"]))


def test_a_claim_with_two_owners_stays_as_long_as_one_does():
    plan = table_with(A, claim(**owned_by(A, DB)), DISK).plan(change=[labelled(A)], may_erase=True)
    assert (protected(plan), plan.erased) == (["disk"], [])


def test_a_volume_that_waits_for_a_claim_by_name_keeps_it():
    waiting = volume(claim(uid=""))
    assert table_with(waiting).plan(create=[DATA], may_erase=True).erased == []


@pytest.mark.parametrize("may_erase", [False, True])
def test_an_encrypted_claim_is_taken_for_that_of_its_volume(may_erase):
    plan = plans.plan(creating_encrypted(table_with(DISK).draft(), DATA), may_erase)
    assert (protected(plan), plan.erased) == (["disk"], [])


@pytest.mark.parametrize("may_erase", [False, True])
def test_a_retained_volume_is_neither_shown_nor_given_up(may_erase):
    plan = table_with(DATA, volume(DATA, "Retain")).plan(delete=[DATA], may_erase=may_erase)
    assert (protected(plan), plan.erased, plan.retained) == ([], [], [])


@pytest.mark.parametrize("may_erase", [False, True])
@pytest.mark.parametrize(("present", "action"), [([], "create"), ([DISK], "change"), ([made_again(DISK)], "create")])
def test_a_volume_is_always_written_with_retain(present, action, may_erase):
    table = table_with(*present)
    plan = table.plan(**{action: [labelled(DISK)]}, may_erase=may_erase)
    commands = patches(table, plan)
    assert table.stored(DISK) == state(labelled(volume(DATA, "Retain"))).object
    assert (len(protected(plan)), plan.erased, commands) == (len(present), [], [(["disk"], "Delete", False)])


def test_a_deleted_volume_is_protected_and_needs_no_command_afterwards():
    plan = table_with(DISK).plan(delete=[DISK], may_erase=True)
    assert (protected(plan), plan.erased, plan.retained) == (["disk"], [], [])


def test_a_custom_resource_that_looks_like_a_volume_is_written_as_it_is():
    table, lookalike = table_with(), cat("tom", persistentVolumeReclaimPolicy="Delete")
    plan = table.plan(create=[lookalike])
    table.carry_out(plan)
    assert (table.stored(lookalike), plan.is_partial) == (lookalike, False)


def test_each_old_policy_gets_its_own_command():
    claims = [claim(name, name) for name in "abc"]
    table = table_with(*claims, *map(volume, claims, ["Delete", "Recycle", "Delete"], strict=False))
    assert patches(table, table.plan(delete=claims)) == [(["a", "c"], "Delete", False), (["b"], "Recycle", False)]


def test_each_volume_that_is_given_up_is_named_and_the_others_are_protected():
    claims = [claim(name, name) for name in "abc"]
    plan = table_with(*claims[:2], *map(volume, claims)).plan(delete=claims[:2], create=claims[2:], may_erase=True)
    assert (plan.erased, protected(plan)) == (["a", "b"], ["c"])


@pytest.mark.parametrize(
    ("encrypted", "steps", "is_refused"),
    [
        ([DISK], {"delete": [DATA]}, True),
        ([DISK], {"create": [made_again(DATA)]}, True),
        ([DISK], {"change": [labelled(DATA)]}, False),
        ([DISK, A], {"delete": [A]}, False),
        ([volume(claim("b", "other"))], {"delete": [DATA]}, False),
        ([volume(claim("b", "other")), DATA], {"delete": [DATA]}, True),
        ([DATA], {"delete": [DATA]}, False),
    ],
)
def test_a_plan_that_endangers_an_encrypted_volume_needs_erase_volumes(encrypted, steps, is_refused):
    table = with_encrypted(table_with(DATA, DISK), *encrypted)
    assert table.plan(**steps, may_erase=True).steps
    if is_refused:
        with pytest.raises(Refused, match=encrypted[0]["metadata"]["name"]):
            table.plan(**steps)
    else:
        assert table.plan(**steps).steps


def test_an_encrypted_volume_comes_back_only_with_erase_volumes():
    table = table_with()
    draft = creating_encrypted(table.draft(), DISK)
    with pytest.raises(Refused):
        plans.plan(draft, may_erase=False)
    table.carry_out(plans.plan(draft, may_erase=True))
    assert table.current()[key_of(DISK)] == ENCRYPTED


def test_a_damaged_volume_can_be_replaced_and_deleted():
    for steps in {"create": [DISK]}, {"delete": [DISK]}:
        table = table_with()
        table.write(key_of(DISK), b"damaged")
        assert len(table.carry_out(table.plan(**steps)).done) == 1


# The order.

SERVICE = thing("Service", "shop/web", spec={"type": "ClusterIP"})


def groups(plan):
    return [[step.name for step in group if step.action is not WriteAction.RETAIN] for group in plan.groups]


def order(plan):
    return [name for group in groups(plan) for name in group]


@pytest.mark.parametrize(
    ("first", "second", "is_reversed_for_deletion", "are_together"),
    [
        (SHOP, A, False, False),
        (cat("tom", lives=9), config("a", owned_by(TOM)), False, True),
        (DATA, DISK, False, True),
        (ACCOUNT, TOKEN, False, True),
        (SERVICE, cat("tom", serviceName="web"), True, False),
        (CATS, TOM, True, False),
        (DATA, DB, True, False),
        (claim(**owned_by(cat("tom"))), DB, True, False),
    ],
)
@pytest.mark.parametrize("step", [1, -1])
def test_references_decide_the_order(first, second, is_reversed_for_deletion, are_together, step):
    given, wanted = [first, second][::step], keys(first, second)
    creation, deletion = table_with().plan(create=given), table_with(*given).plan(delete=given)
    assert (order(creation), wanted in groups(creation)) == (wanted, are_together)
    assert (order(deletion), wanted in groups(deletion)) == (
        wanted[:: -1 if is_reversed_for_deletion else 1],
        are_together,
    )


def test_a_family_that_has_a_claim_comes_before_the_stateful_set_that_uses_it():
    owner = cat("tom", lives=9)
    data = claim(**owned_by(owner))
    assert groups(table_with().plan(create=[DB, owner, data])) == [keys(owner, data), keys(DB)]


def test_without_references_data_come_first_then_workloads_then_what_is_encrypted_and_deletions_last():
    table, hidden = table_with(A), config("hidden")
    user = cat("tom", configMap={"name": "hidden"})
    draft = creating_encrypted(table.draft(delete=[A]), hidden)
    for obj in user, config("b"), DATA:
        draft.create(state(obj))
    assert order(plans.plan(draft, may_erase=False)) == keys(config("b"), DATA, user, hidden, A)


def test_objects_with_a_common_child_are_one_family_and_a_circle_is_no_obstacle():
    one, two = config("one", owned_by(config("two"))), config("two", owned_by(config("one")))
    child = config("child", owned_by(A, one))
    [family, other] = groups(table_with().plan(create=[A, config("other"), child, one, two]))
    assert (sorted(family), family[-1], other) == (keys(A, child, one, two), key_of(child), keys(config("other")))


@pytest.mark.parametrize(
    ("present", "steps", "needs"),
    [
        ([], {"create": [DB]}, ["/registry/persistentvolumeclaims/shop/data-db-"]),
        ([DB], {"change": [labelled(DB)]}, []),
        ([DB], {"delete": [DB]}, []),
        ([A, config("b", owned_by(A))], {"delete": [A, config("b")]}, keys(A)),
        ([A, config("b", owned_by(A))], {"create": [made_again(A)], "delete": [config("b")]}, []),
        ([config("b")], {"create": [A], "change": [config("b", owned_by(A))]}, keys(A)),
        ([], {"create": [config("b", {"annotations": TOKEN["metadata"]["annotations"]})]}, []),
    ],
)
def test_a_step_needs_its_owners_and_a_new_stateful_set_its_claims(present, steps, needs):
    assert list(table_with(*present).plan(**steps).groups[-1][-1].needs) == needs


@pytest.mark.parametrize(
    ("spec", "used"),
    [
        ({"volumes": [{"persistentVolumeClaim": {"claimName": "x"}}]}, "persistentvolumeclaims/shop/x"),
        ({"secret": {"secretName": "x"}}, "secrets/shop/x"),
        ({"secretRef": {"name": "x", "namespace": "bank"}}, "secrets/bank/x"),
        ({"imagePullSecrets": [{"name": "x"}, {"name": "x"}, {}]}, "secrets/shop/x"),
        *[({field: {"name": "x"}}, "secrets/shop/x") for field in ("secret", "secretKeyRef")],
        *[({field: {"name": "x"}}, "configmaps/shop/x") for field in ("configMap", "configMapRef", "configMapKeyRef")],
        ({"serviceAccountName": "x", "storageClassName": ""}, "serviceaccounts/shop/x"),
        ({"service": {"name": "x"}}, "services/specs/shop/x"),
        *[({f"{kind}ClassName": "x"}, f"{kind}classes/x") for kind in ("storage", "priority", "runtime")],
    ],
)
def test_the_fields_that_name_other_objects_are_found_anywhere(spec, used):
    assert references_of(state(cat("tom", deep=[spec]))).uses == (f"/registry/{used}", key_of(CATS))


def test_a_definition_uses_nothing_that_its_schema_names():
    assert references_of(state(CATS | {"spec": {"secretName": "x"}})).uses == ()


# Warnings.

OTHER_CLAIM = claim(disk="other", uid="another")


def service(name, *ports, ips=(), **spec):
    spec |= {"clusterIPs": list(ips), "ports": [{"port": 80, "nodePort": port} for port in ports]}
    return thing("Service", f"shop/{name}", spec=spec)


@pytest.mark.parametrize(
    ("present", "steps", "warnings"),
    [
        ([], {"create": [CHILD]}, [("shop/child", "ConfigMap a")]),
        ([made_again(A)], {"create": [CHILD]}, [("shop/child", "ConfigMap a")]),
        ([A], {"create": [CHILD], "delete": [A]}, [("shop/child", "ConfigMap a")]),
        ([A], {"create": [CHILD, made_again(A)]}, [("shop/child", "ConfigMap a")]),
        ([terminating(CHILD)], {"cancel": [CHILD]}, [("shop/child", "ConfigMap a")]),
        ([A], {"create": [CHILD]}, []),
        ([], {"create": [CHILD, A]}, []),
        ([CHILD], {"delete": [CHILD]}, []),
        ([CHILD], {"change": [labelled(CHILD)]}, []),
        ([], {"create": [config("child", owned_by(TOM))]}, []),
        ([CATS], {"create": [config("child", owned_by(TOM))]}, [("shop/child", "Cat tom")]),
        ([SHOP], {"create": [config("child", owned_by(SHOP))]}, []),
        ([], {"create": [TOM]}, [("shop/tom", "cats.example.com")]),
        ([CATS], {"create": [TOM]}, []),
        ([], {"create": [TOM, CATS]}, []),
        ([], {"create": [thing("Novelty", "shop/x")]}, []),
        ([], {"create": [DATA]}, [("disk", "shop/data-db-0")]),
        ([RETAINED], {"create": [DATA], "delete": [DISK]}, [("disk", "shop/data-db-0")]),
        ([], {"create": [claim(disk="")]}, []),
        ([DATA], {"change": [labelled(DATA)]}, []),
        ([DISK], {"create": [DATA]}, []),
        ([volume(claim(uid=""))], {"create": [DATA]}, []),
        ([volume(made_again(DATA))], {"create": [DATA]}, [("disk", "Lost")]),
        ([RELEASED], {"create": [DATA]}, [("disk", "erased")]),
        ([volume(DATA, phase="Failed")], {"create": [DATA]}, [("disk", "erased")]),
        ([volume(DATA, "Retain", "Released")], {"create": [DATA]}, []),
        ([], {"create": [DATA, RELEASED]}, [("disk", "erased")]),
        ([], {"create": [DATA, RETAINED]}, []),
        ([], {"create": [thing("PersistentVolume", "x", spec={"persistentVolumeReclaimPolicy": "Delete"})]}, []),
        ([DISK], {"change": [labelled(DISK)]}, []),
        ([DISK], {"create": [made_again(DISK)]}, [("disk",)]),
        (
            [service("b", ips=["ip.invalid"])],
            {"create": [service("a", ips=["ip.invalid"])]},
            [("ip.invalid", "shop/b")],
        ),
        ([service("b", ips=["None"])], {"create": [service("a", 0, ips=["None"])]}, []),
        ([service("b", 30001)], {"create": [service("a", 30001, 30001)]}, [("30001", "shop/a", "shop/b")]),
        ([service("b", 30001)], {"create": [service("a", 30001)], "delete": [service("b")]}, []),
        ([service("a", 30001)], {"change": [labelled(service("a", 30001))]}, []),
        ([], {"create": [service("a", 30001), service("b", healthCheckNodePort=30002)]}, [("30001", "30002")]),
    ],
)
def test_the_plan_warns_of_what_will_not_work(present, steps, warnings):
    assert table_with(*present).plan(**steps).warnings == [Facts(*facts) for facts in warnings]


def test_one_owner_is_enough_also_if_it_is_encrypted():
    child = config("child", owned_by(DB, A))
    assert with_encrypted(table_with(), A).plan(create=[child]).warnings == []


@pytest.mark.parametrize(
    ("replaced", "deleted", "pods"),
    [(OTHER_CLAIM, [], "p q"), (OTHER_CLAIM, ["p"], "q"), (OTHER_CLAIM, ["p", "q"], ""), (made_again(DATA), [], "")],
)
def test_the_pods_that_keep_the_volume_of_a_replaced_claim_are_named(replaced, deleted, pods):
    users = thing("Pod", "shop/p", spec=MOUNT), thing("Pod", "shop/q", spec=MOUNT)
    table = with_json(table_with(replaced, RETAINED, thing("Pod", "shop/other")), *users)
    plan = table.plan(create=[DATA], delete=[thing("Pod", f"shop/{name}") for name in deleted])
    assert plan.warnings == ([Facts(f"kubectl delete pod {pods} -n shop")] if pods else [])


# What is left after a deletion was cancelled.


@pytest.mark.parametrize(("obj", "races"), [(SHOP, True), (CATS, True), (A, False)])
def test_only_a_cancelled_container_races_its_controller(obj, races):
    assert table_with(terminating(obj)).plan(cancel=[obj], create=[DB]).races_a_deletion == races
    assert not table_with().plan(create=[obj]).races_a_deletion


def test_the_remainder_only_brings_back_and_protects_the_volumes():
    b, c, d = (config(name) for name in "bcd")
    table = table_with(terminating(SHOP), b, c, d, terminating(DATA), DISK, service("s"))
    steps = {"create": [A, made_again(b)], "change": [labelled(c), service("s", 30001)], "delete": [d]}
    rest = plans.remainder(table.plan(cancel=[SHOP]), table.draft(**steps, cancel=[DATA]))
    assert ([step.name for step in rest.steps], rest.warnings) == (keys(DISK, A, DATA), [])


def test_the_remainder_never_gives_up_a_volume():
    table = table_with(terminating(SHOP), DISK)
    rest = plans.remainder(table.plan(cancel=[SHOP]), table.draft(create=[made_again(DATA)]))
    assert (protected(rest), rest.erased, rest.warnings) == (["disk"], [], [Facts("disk", "Lost")])


def test_only_workloads_without_pods_in_a_cancelled_namespace_are_written_anew():
    def daemons(name, running):
        status = {"desiredNumberScheduled": 2, "currentNumberScheduled": running}
        return thing("apps/v1/DaemonSet", name, status=status)

    stuck, bank = daemons("shop/stuck", 0), thing("Namespace", "bank")
    others = daemons("shop/running", 1), terminating(daemons("shop/ending", 0)), daemons("shopping/stuck", 0)
    others += (thing("apps/v1/DaemonSet", "shop/unwanted"),)
    named_like_it = thing("ConfigMap", "shop/bank")
    table = table_with(terminating(SHOP), terminating(named_like_it), stuck, daemons("bank/stuck", 0), *others)
    rest = plans.remainder(table.plan(cancel=[SHOP, named_like_it], create=[bank]), table.draft())
    assert [(step.action, step.name) for step in rest.steps] == [(WriteAction.REPLACE, key_of(stuck))]


# Large plans, and a cluster that does not react.


def test_a_plan_holds_only_the_values_that_its_warnings_need():
    table = table_with()
    draft = table.draft(create=[A, DATA, DISK, SERVICE])
    assert list(draft.wanted) == keys(DATA, DISK, SERVICE)
    draft.create(state(A), load=lambda: b"read again")
    assert draft.steps[key_of(A)].new_value(b"") == b"read again"


def test_the_plan_warns_if_the_controllers_do_not_react():
    table = table_with(workload(1, 0))
    renew(table, 0, 0)
    table.put(workload(2, 1, 1))
    renew(table, 10, 250)
    assert table.plan(create=[A]).warnings == [Facts("stalled", "this plan")]
