"""`kube undelete` takes each object as it was before the deletion, also from a source that has only a part of it."""

from __future__ import annotations

import pytest

from dqshell.errors import Error
from dqshell.tools.kube.writing import plans
from tests.facts import Facts
from tests.tools.kube.memory import CATS, config, made_again, with_metadata
from tests.tools.kube.table import encode, key_of, owned_by, terminating, thing
from tests.tools.kube.test_choices import (
    CHILD,
    COMPACTION,
    DATA,
    DISK,
    HELD,
    LONE_POD,
    NODE,
    TOM,
    WEB,
    A,
    B,
    Gone,
    after,
    chosen,
    labelled,
    undeleting,
    version,
)
from tests.tools.kube.test_controllers import SHOP

ACCOUNT = thing("ServiceAccount", "shop/robot")
TOKEN = thing(
    "Secret", "shop/token", {"annotations": {"kubernetes.io/service-account.uid": ACCOUNT["metadata"]["uid"]}}
)
NAMED_LIKE_CATS, NAMED_LIKE_DEPLOYMENTS = config("cats.example.com"), with_metadata(CATS, name="deployments.apps")


def written(table, draft, obj):
    return draft.steps[key_of(obj)].new_value(table.current().get(key_of(obj), b""))


@pytest.mark.parametrize(
    ("history", "source", "obj", "steps"),
    [
        ([ACCOUNT, TOKEN, Gone(ACCOUNT, TOKEN)], None, ACCOUNT, ["create robot", "create token"]),
        ([NAMED_LIKE_CATS, TOM, Gone(NAMED_LIKE_CATS, TOM)], None, NAMED_LIKE_CATS, ["create cats.example.com"]),
        (
            [NAMED_LIKE_DEPLOYMENTS, WEB, Gone(NAMED_LIKE_DEPLOYMENTS, WEB)],
            None,
            NAMED_LIKE_DEPLOYMENTS,
            ["create deployments.apps"],
        ),
        ([made_again(DISK), Gone(DISK), DISK, DATA, Gone(DATA)], None, DATA, ["create data-db-0"]),
        # These sources end while the deletion goes on.
        ([Gone(SHOP)], [A, terminating(SHOP), B], SHOP, ["create a", "create shop"]),
        ([], [A, CHILD, terminating(A)], A, ["create a", "create child"]),
        ([], [A, CHILD, Gone(A)], A, ["create a", "create child"]),
    ],
)
def test_only_what_goes_with_the_object_comes_back(history, source, obj, steps):
    draft = undeleting(after(SHOP, *history), obj, source and after(SHOP, *source))
    assert (chosen(draft), draft.warnings) == (steps, [])


def test_the_contents_of_a_namespace_come_from_a_backup_as_they_are_at_its_end():
    table = after()
    draft = undeleting(table, SHOP, after(SHOP, version(1), version(2), COMPACTION))
    assert written(table, draft, A) == encode(version(2))


def test_an_earlier_object_of_the_same_name_is_not_taken_across_a_gap_in_the_rows():
    table = after(SHOP, version(1), Gone(A))
    gap = table.put(version(2)), table.put(terminating(version(2)))
    table.put(terminating(version(2)))
    table.delete(A)
    table.run("DELETE FROM kine WHERE id IN (?, ?)", gap)
    assert written(table, undeleting(table, A), A) == encode(version(2))


def test_a_compaction_during_the_reading_leaves_out_only_what_it_has_removed():
    table = after(SHOP, A, CHILD, Gone(A, CHILD))
    past = table.kine.past

    def compacting(name, **options):
        if name == key_of(CHILD):
            table.compact()
        return past(name, **options)

    table.kine.past = compacting
    assert chosen(undeleting(table, A)) == ["create a"]


@pytest.mark.parametrize(
    ("present", "source", "result"),
    [
        (A, [made_again(A), Gone(A), HELD], HELD),
        (with_metadata(A, finalizers=["foregroundDeletion"]), [], A),
    ],
)
def test_a_cancelled_object_has_the_finalizers_that_the_source_last_saw(present, source, result):
    table = after(SHOP, terminating(present))
    assert written(table, undeleting(table, A, after(SHOP, *source)), A) == encode(result)


def test_a_volume_that_comes_back_with_its_owner_is_as_it_was_then():
    disk = with_metadata(DISK, **owned_by(SHOP))
    table = after(SHOP, DATA, disk, terminating(SHOP), labelled(disk), Gone(DATA, DISK, SHOP))
    assert undeleting(table, SHOP).wanted[key_of(DISK)].value == encode(disk)


def test_a_pod_that_is_left_out_gets_no_warning_about_its_finalizers():
    pod = with_metadata(LONE_POD, finalizers=["example.com/hold"])
    draft = undeleting(after(SHOP, pod, terminating(SHOP), terminating(pod)), SHOP)
    assert plans.plan(draft, may_erase=False).warnings == [Facts("shop/p", "again")]


@pytest.mark.parametrize(
    ("history", "source", "obj", "advice"),
    [
        ([SHOP], None, A, "--directory"),
        ([SHOP], [SHOP], A, "--at"),
        ([NODE], None, NODE, "dqshell kube restore FILE --dry-run"),
        ([SHOP, A], None, A, "dqshell kube restore FILE -n shop --dry-run"),
        ([SHOP, terminating(LONE_POD)], None, LONE_POD, "dqshell kube delete pods p -n shop"),
        ([SHOP, A, Gone(A, SHOP)], None, A, "dqshell kube undelete namespace shop"),
    ],
)
def test_a_refusal_says_what_to_try_instead(history, source, obj, advice):
    with pytest.raises(Error) as raised:
        undeleting(after(*history), obj, source and after(*source))
    assert raised.value.advice == Facts(advice)
