"""`kube undelete` takes each object as it was before the deletion, also from a source that has only a part of it."""

import pytest

from dqshell.errors import Error, Refused
from dqshell.tools.kube.writing import plans
from dqshell.tools.kube.writing.undeletion import NotInSource, PartlyInSource
from tests.facts import Facts
from tests.tools.kube.memory import COMPACTION, Gone, chosen, table_with, undeleting
from tests.tools.kube.shop import (
    ACCOUNT,
    CATS,
    CHILD,
    DATA,
    DB,
    DISK,
    ELSEWHERE,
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
    labelled,
    made_again,
    with_metadata,
)
from tests.tools.kube.table import ENCRYPTED, encode, key_of, owned_by, stamp, terminating, thing


def ending(obj, seconds):
    return with_metadata(obj, deletionTimestamp=stamp(seconds))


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
    draft = undeleting(table_with(SHOP, *history), obj)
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
        undeleting(table_with(*history), obj, source and table_with(*source))
    assert type(raised.value) is error


@pytest.mark.parametrize(("obj", "history"), [(SHOP, []), (CATS, [Gone(CATS)])])
def test_a_part_is_enough_for_what_is_urgent_or_useful_unless_an_older_source_may_have_all(obj, history):
    table = table_with(obj, terminating(obj), COMPACTION, *history)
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
    assert undeleting(table_with(A, Gone(A)), A).warnings == [Facts("shop")]
    assert undeleting(table_with(NODE, Gone(NODE)), NODE).warnings == []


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
    draft = undeleting(table_with(SHOP, *history), obj, source and table_with(SHOP, *source))
    assert draft.steps[key_of(A)].new_value(b"") == encode(version(number))
    assert key_of(B) not in draft.steps


@pytest.mark.parametrize("is_in_source", [False, True])
def test_the_volume_of_a_claim_comes_from_the_source_or_else_from_the_cluster(is_in_source):
    source = table_with(DATA, labelled(DISK)) if is_in_source else table_with(DATA)
    draft = undeleting(table_with(SHOP, DISK, Gone(DISK)), DATA, source)
    assert draft.wanted[key_of(DISK)].value == encode(labelled(DISK) if is_in_source else DISK)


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
    draft = undeleting(table_with(SHOP, *history), obj, source and table_with(SHOP, *source))
    assert (chosen(draft), draft.warnings) == (steps, [])


def test_the_contents_of_a_namespace_come_from_a_backup_as_they_are_at_its_end():
    table = table_with()
    draft = undeleting(table, SHOP, table_with(SHOP, version(1), version(2), COMPACTION))
    assert written(table, draft, A) == encode(version(2))


def test_an_earlier_object_of_the_same_name_is_not_taken_across_a_gap_in_the_rows():
    table = table_with(SHOP, version(1), Gone(A))
    gap = table.put(version(2)), table.put(terminating(version(2)))
    table.put(terminating(version(2)))
    table.delete(A)
    table.run("DELETE FROM kine WHERE id IN (?, ?)", gap)
    assert written(table, undeleting(table, A), A) == encode(version(2))


def test_a_compaction_during_the_reading_leaves_out_only_what_it_has_removed():
    table = table_with(SHOP, A, CHILD, Gone(A, CHILD))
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
    table = table_with(SHOP, terminating(present))
    assert written(table, undeleting(table, A, table_with(SHOP, *source)), A) == encode(result)


def test_a_volume_that_comes_back_with_its_owner_is_as_it_was_then():
    disk = with_metadata(DISK, **owned_by(SHOP))
    table = table_with(SHOP, DATA, disk, terminating(SHOP), labelled(disk), Gone(DATA, DISK, SHOP))
    assert undeleting(table, SHOP).wanted[key_of(DISK)].value == encode(disk)


def test_a_pod_that_is_left_out_gets_no_warning_about_its_finalizers():
    pod = with_metadata(LONE_POD, finalizers=["example.com/hold"])
    draft = undeleting(table_with(SHOP, pod, terminating(SHOP), terminating(pod)), SHOP)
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
        undeleting(table_with(*history), obj, source and table_with(*source))
    assert raised.value.advice == Facts(advice)
