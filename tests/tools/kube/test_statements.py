"""The statements of a plan write the rows of k8s-dqlite, overwrite nobody's change, and say how far they came."""

from itertools import count

import pytest

from dqshell.errors import Error, Interrupted, Outcome
from dqshell.errors.classes import Cancelled, ConnectionLost, NotLeader, interrupted_behind
from dqshell.errors.facts import ExitCode
from dqshell.tools.kube.writing import plans
from dqshell.tools.kube.writing.declared import ObjectState
from dqshell.tools.kube.writing.second_look import second_look
from dqshell.tools.kube.writing.statements import WriteResult
from tests.clock import Clock
from tests.facts import Facts
from tests.tools.kube.memory import keys, table_with
from tests.tools.kube.shop import CAT, DB, DISK, claim, config, made_again, volume, with_metadata
from tests.tools.kube.table import ENCRYPTED, encode, key_of, owned_by, terminating, thing

A, B, C, D = (config(name) for name in "abcd")
EDITED, THEIRS = config("a", v="ours"), config("a", v="theirs")
OWNER = thing(CAT, "shop/tom")
POD = thing("Pod", "shop/p", owned_by(OWNER))
ACCOUNT = thing("ServiceAccount", "shop/default")


@pytest.fixture(autouse=True)
def clock(monkeypatch):
    return Clock().install(monkeypatch)


def done(written):
    return [one.step.name for one in written.done]


def many(number, size=0, metadata=None):
    return [config(f"m{index:03}", metadata, v="x" * size) for index in range(number)]


# The rows.


@pytest.mark.parametrize("earlier_writes", [1, 2, 3])
def test_one_statement_writes_each_kind_of_row_as_k8s_dqlite_does(earlier_writes):
    gone, new = config("e"), config("f")
    ours, theirs = (table_with(*[A, B, C, D, gone] * earlier_writes) for _ in range(2))
    for table in ours, theirs:
        table.delete(gone)
    written = ours.carry_out(ours.plan(create=[made_again(B), gone, made_again(C), new], change=[EDITED], delete=[D]))
    theirs.delete(B)
    theirs.put(made_again(B), gone)
    theirs.delete(C)
    theirs.put(made_again(C), new, EDITED)
    theirs.delete(D)
    assert (len(ours.statements), ours.rows()) == (1, theirs.rows())
    assert {one.revision for one in written.done} == {theirs.revision()}


def test_a_new_value_has_its_own_lease_and_a_tombstone_that_of_the_old_one():
    table = table_with()
    for obj in A, B:
        begun = table.write(key_of(obj), encode(obj), lease=60)
    draft = table.draft()
    draft.change(draft.present(key_of(A)), ObjectState(key_of(A), encode(EDITED), 30), lambda _: encode(EDITED))
    draft.create(ObjectState(key_of(B), encode(made_again(B)), 40), draft.present(key_of(B)))
    table.carry_out(plans.plan(draft, may_erase=False))
    assert [row[6] for row in table.rows()[begun:]] == [30, 60, 40]


# What others write in the meantime.

WRITTEN, SKIPPED, NEEDLESS = "written", "skipped", "needless"


@pytest.mark.parametrize("is_late", [False, True], ids=["after the plan", "just before the statement"])
@pytest.mark.parametrize(
    ("present", "action", "obj", "theirs", "end"),
    [
        (A, "change", EDITED, THEIRS, SKIPPED),
        (A, "change", EDITED, None, SKIPPED),
        (A, "change", EDITED, made_again(A), SKIPPED),
        (A, "change", EDITED, terminating(A), SKIPPED),
        (A, "change", EDITED, with_metadata(A, generation=7), WRITTEN),
        (A, "delete", A, THEIRS, SKIPPED),
        (A, "delete", A, made_again(A), SKIPPED),
        (A, "delete", A, terminating(A), WRITTEN),
        (A, "delete", A, None, NEEDLESS),
        (POD, "delete", POD, made_again(POD), WRITTEN),
        (POD, "change", with_metadata(POD, labels={"a": "b"}), made_again(POD), SKIPPED),
        (A, "create", made_again(A), THEIRS, SKIPPED),
        (A, "create", made_again(A), None, WRITTEN),
        (None, "create", A, THEIRS, SKIPPED),
        (None, "create", A, A, NEEDLESS),
        (None, "create", A, terminating(A), SKIPPED),
        (None, "create", POD, made_again(POD), NEEDLESS),
        (None, "create", ACCOUNT, made_again(ACCOUNT), WRITTEN),
        (None, "create", config("default"), made_again(config("default")), SKIPPED),
        (None, "create", thing("ServiceAccount", "shop/x"), made_again(thing("ServiceAccount", "shop/x")), SKIPPED),
        (None, "create", config("a", owned_by(OWNER)), made_again(config("a", owned_by(OWNER))), WRITTEN),
        (None, "create", config("a", owned_by(OWNER)), config("a", owned_by(made_again(OWNER))), SKIPPED),
        (None, "create", claim(**owned_by(OWNER)), made_again(claim(**owned_by(OWNER))), SKIPPED),
        (terminating(A), "cancel", A, terminating(THEIRS), WRITTEN),
        (terminating(A), "cancel", A, None, WRITTEN),
        (terminating(A), "cancel", A, made_again(A), SKIPPED),
    ],
)
def test_a_step_is_written_only_if_it_overwrites_nothing_that_was_declared(present, action, obj, theirs, end, is_late):
    table = table_with(*filter(None, [present]))
    plan = table.plan(**{"create": [], action: [obj]})

    def interfere():
        table.before_statement = lambda: None
        table.write(key_of(obj), theirs and encode(theirs))

    table.before_statement = interfere
    if not is_late:
        interfere()
    written = table.carry_out(plan)
    assert (done(written), list(written.skipped)) == (keys(obj) * (end == WRITTEN), keys(obj) * (end == SKIPPED))
    value = table.current().get(key_of(obj))
    if end != WRITTEN:
        assert (table.statements, value) == ([], theirs and encode(theirs))
    elif action == "cancel":
        assert value == encode(THEIRS if theirs else A)
    else:
        assert value == (None if action == "delete" else encode(obj))


@pytest.mark.parametrize("changed", [0, 1, 2])
def test_a_statement_writes_nothing_if_any_of_its_keys_was_written(changed):
    table = table_with(A, B, C)
    plan, theirs = table.plan(delete=[A, B, C]), with_metadata([A, B, C][changed], labels={"new": "label"})
    table.before_statement = lambda: table.stored(theirs)["metadata"].get("labels") or table.put(theirs)
    written = table.carry_out(plan)
    others = [key for key in keys(A, B, C) if key != key_of(theirs)]
    assert (table.statements, done(written), list(written.skipped)) == ([others], others, keys(theirs))


def test_a_statement_notices_that_compaction_has_removed_its_key():
    table = table_with(A)
    plan = table.plan(change=[EDITED])
    table.before_statement = lambda: (table.delete(A), table.put(B), table.compact())
    assert (list(table.carry_out(plan).skipped), table.stored(A)) == (keys(A), None)


@pytest.mark.parametrize(("rewrites", "is_written"), [(19, True), (20, False)])
def test_a_key_that_is_rewritten_all_the_time_is_given_up_and_named(rewrites, is_written):
    table, attempts = table_with(A), count(1)
    plan = table.plan(delete=[A])
    table.before_statement = lambda: next(attempts) <= rewrites and table.put(A)
    written = table.carry_out(plan)
    assert (done(written), list(written.skipped)) == ((keys(A), []) if is_written else ([], keys(A)))


def test_what_depends_on_a_skipped_step_is_skipped_until_a_later_plan_writes_it():
    child = config("child", owned_by(OWNER))
    grandchild = config("grandchild", owned_by(child))
    table = table_with()
    plan = table.plan(create=[grandchild, child, OWNER, A])
    table.put(made_again(OWNER))
    written = table.carry_out(plan)
    assert (done(written), list(written.skipped)) == (keys(A), keys(OWNER, child, grandchild))
    table.carry_out(table.plan(create=[OWNER, child]), written)
    assert list(written.skipped) == keys(grandchild)


def test_a_skipped_key_holds_back_no_other_whose_name_only_lacks_its_number():
    table = table_with()
    plan = table.plan(create=[config("a1"), A])
    table.put(made_again(config("a1")))
    assert done(table.carry_out(plan)) == keys(A)


def test_a_stateful_set_is_held_back_with_any_of_its_claims():
    table = table_with()
    plan = table.plan(create=[DB, claim("data-db-12")])
    table.put(made_again(claim("data-db-12")))
    assert list(table.carry_out(plan).skipped) == keys(claim("data-db-12"), DB)


def test_nothing_is_written_after_a_volume_could_not_be_protected():
    table = table_with(claim(), DISK, A)
    plan = table.plan(delete=[claim(), A])
    table.write(key_of(DISK), ENCRYPTED)
    written = table.carry_out(plan)
    assert (table.statements, list(written.skipped)) == ([], keys(DISK, claim(), A))


def test_a_later_plan_does_not_forget_that_a_volume_could_not_be_protected():
    table = table_with(DISK)
    plan = table.plan(delete=[DISK])
    table.write(key_of(DISK), ENCRYPTED)
    written = table.carry_out(plan)
    table.carry_out(table.plan(create=[made_again(DISK), *many(20)]), written)
    assert table.statements == []


@pytest.mark.parametrize("theirs", [None, volume(claim(), "Retain")])
def test_a_volume_that_is_gone_or_retained_needs_no_protection(theirs):
    table = table_with(claim(), DISK)
    plan = table.plan(delete=[claim()])
    table.write(key_of(DISK), theirs and encode(theirs))
    assert (table.carry_out(plan).skipped, table.statements) == ({}, [keys(claim())])


# The size of statements.


def test_volumes_are_protected_by_a_statement_of_their_own():
    """Otherwise one statement would write a key twice, both times as the successor of the same row."""
    other = volume(claim("b", "other"))
    table = table_with(DISK, other)
    table.carry_out(table.plan(delete=[DISK, other]))
    assert table.statements == [keys(DISK, other), keys(DISK, other)]


@pytest.mark.parametrize(
    ("children", "size", "lengths"),
    [(62, 0, [63]), (63, 0, [63, 1]), (2, 490_000, [3]), (3, 400_000, [3, 1]), (2, 1_100_000, [1, 1, 1])],
)
def test_a_family_takes_one_statement_up_to_63_objects_or_a_megabyte(children, size, lengths):
    family = [OWNER, *many(children, size, owned_by(OWNER))]
    table = table_with()
    table.carry_out(table.plan(create=family))
    assert [len(one) for one in table.statements] == lengths
    assert [key for one in table.statements for key in one] == keys(*family)


def test_the_rest_of_a_large_family_comes_before_the_next_steps():
    family = [OWNER, *many(70, 0, owned_by(OWNER))]
    table = table_with(A)
    assert done(table.carry_out(table.plan(create=family, delete=[A]))) == keys(*family, A)


def test_the_old_value_counts_for_the_size_of_a_statement():
    table = table_with(*many(3, 20_000))
    table.carry_out(table.plan(change=many(3)))
    assert len(table.statements[0]) == 1


@pytest.mark.parametrize(
    ("seconds", "lengths"), [(0.01, [7, 15, 31, 31, 6]), (0.03, [7] * 12 + [6]), (0.05, [7] + [3] * 27 + [2])]
)
def test_statements_grow_while_they_are_quick_and_leave_kubernetes_as_much_time(clock, seconds, lengths):
    table = table_with()
    table.before_statement = lambda: setattr(clock, "elapsed", clock.elapsed + seconds)
    table.carry_out(table.plan(create=many(90)))
    assert [len(one) for one in table.statements] == lengths
    assert clock.pauses == pytest.approx([seconds] * (len(lengths) - 1))


# Failures.


def interrupt_in_doubt():
    cancelled = Cancelled()
    cancelled.__context__ = ConnectionLost("gone")
    return cancelled


@pytest.mark.parametrize(
    ("failure", "statements_before", "code", "has_done", "has_left"),
    [
        (NotLeader("gone"), 0, ExitCode.NOT_APPLIED, None, False),
        (NotLeader("gone"), 1, ExitCode.FAILED, "7 of 9", True),
        (ConnectionLost("gone"), 0, ExitCode.UNKNOWN, None, False),
        (ConnectionLost("gone"), 1, ExitCode.UNKNOWN, "7 of 9", False),
        (Cancelled(), 0, ExitCode.INTERRUPTED, None, False),
        (Cancelled(), 1, ExitCode.INTERRUPTED, "7 of 9", True),
        (Interrupted("interrupted"), 1, ExitCode.INTERRUPTED, "7 of 9", True),
        (interrupt_in_doubt(), 0, ExitCode.UNKNOWN, None, False),
        (interrupt_in_doubt(), 1, ExitCode.UNKNOWN, "7 of 9", False),
        (interrupted_behind("INSERT"), 0, ExitCode.INTERRUPTED, "probably the first few of 9", False),
        (interrupted_behind("INSERT"), 1, ExitCode.INTERRUPTED, "7 of 9", False),
    ],
)
def test_an_error_says_what_became_of_the_whole_plan(failure, statements_before, code, has_done, has_left):
    table, written = table_with(), WriteResult()

    def fail():
        if len(table.statements) == statements_before:
            raise failure

    table.before_statement = fail
    with pytest.raises((Error, Cancelled)) as raised:
        table.carry_out(table.plan(create=many(9)), written)
    error = raised.value
    assert (error.exit_code, error.outcome is Outcome.UNKNOWN) == (code, code == ExitCode.UNKNOWN)
    assert (error.stays, len(written.done)) == (bool(has_done), 7 * statements_before)
    if has_done:
        assert (error.partial.done, bool(error.partial.left)) == (Facts(has_done), has_left)
    else:
        assert (error.partial, error.statement) == (None, Facts("INSERT INTO kine"))
    assert ("--dry-run" in error.advice) == (code == ExitCode.UNKNOWN)


# The second look.

STANDS, REMARK, UNDONE = (1, 0, 0), (1, 1, 0), (0, 0, 1)  # the numbers of standing steps, remarks and undone steps


def counts(look):
    return len(look.in_effect), len(look.remarks), len(look.undone)


@pytest.mark.parametrize(
    ("present", "action", "obj", "theirs", "end"),
    [
        (None, "create", A, with_metadata(A, generation=7), STANDS),
        (None, "create", A, THEIRS, REMARK),
        (None, "create", A, None, UNDONE),
        (None, "create", A, terminating(A), UNDONE),
        (None, "create", A, made_again(A), UNDONE),
        (A, "create", made_again(A), made_again(A), STANDS),
        (A, "create", made_again(A), A, UNDONE),
        (A, "change", EDITED, EDITED, STANDS),
        (A, "change", EDITED, THEIRS, REMARK),
        (A, "change", EDITED, A, UNDONE),
        (A, "change", EDITED, made_again(EDITED), UNDONE),
        (terminating(A), "cancel", A, A, STANDS),
        (terminating(A), "cancel", A, terminating(A), UNDONE),
        (A, "delete", A, made_again(A), REMARK),
    ],
)
def test_the_second_look_counts_only_what_still_stands(present, action, obj, theirs, end):
    table = table_with(*filter(None, [present]))
    written = table.carry_out(table.plan(**{action: [obj]}))
    table.put(B)
    assert counts(second_look(table.kine, written.done)) == STANDS
    table.write(key_of(obj), theirs and encode(theirs))
    look = second_look(table.kine, written.done)
    assert counts(look) == end
    assert all(line == Facts("shop/a") for line in look.remarks)


def test_a_deletion_stands_if_a_new_object_was_deleted_too():
    table = table_with(A)
    written = table.carry_out(table.plan(delete=[A]))
    table.put(made_again(A))
    table.delete(A)
    assert counts(second_look(table.kine, written.done)) == STANDS


def test_the_second_look_sees_what_was_written_between_our_statements():
    table = table_with()
    written = table.carry_out(table.plan(create=[A]))
    table.delete(A)
    table.carry_out(table.plan(create=[B]), written)
    look = second_look(table.kine, written.done)
    assert [[step.name for step in steps] for steps in (look.in_effect, look.undone)] == [keys(B), keys(A)]


def test_only_the_last_step_of_a_key_counts_and_its_protection():
    table = table_with(DISK)
    written = table.carry_out(table.plan(delete=[DISK], create=[A]))
    table.delete(A)
    table.carry_out(table.plan(create=[A]), written)
    look = second_look(table.kine, written.done)
    assert (sorted(step.action.value for step in look.in_effect), look.undone) == (
        ["create", "delete", "retain"],
        [],
    )


@pytest.mark.parametrize(
    ("theirs", "end"),
    [
        (DISK, UNDONE),
        (volume(claim(), "Recycle"), UNDONE),
        (None, UNDONE),
        (terminating(with_metadata(volume(claim(), "Retain"), labels={"new": "label"})), STANDS),
    ],
)
def test_a_protection_stands_as_long_as_the_policy_is_retain(theirs, end):
    table = table_with(claim(), DISK)
    written = table.carry_out(table.plan(delete=[claim()]))
    table.write(key_of(DISK), theirs and encode(theirs))
    assert counts(second_look(table.kine, written.done[:1])) == end


@pytest.mark.parametrize(
    ("obj", "phase", "volumes", "end"),
    [
        (claim(), "Lost", [], REMARK),
        (claim(), "Lost", [volume(made_again(claim()), "Retain")], REMARK),
        (claim(), "Lost", [volume(claim(), "Retain")], STANDS),
        (claim(), "Lost", [thing("PersistentVolume", "disk")], STANDS),
        (claim(), "Pending", [], STANDS),
        (OWNER, "Lost", [], STANDS),
    ],
)
def test_a_claim_is_lost_only_if_no_volume_waits_for_it(obj, phase, volumes, end):
    table = table_with(*volumes)
    written = table.carry_out(table.plan(create=[obj]))
    table.put(obj | {"status": {"phase": phase}})
    assert counts(second_look(table.kine, written.done)) == end


@pytest.mark.parametrize(("ours", "end"), [(True, STANDS), (False, UNDONE)])
def test_a_field_that_is_left_to_a_controller_changes_no_verdict(ours, end):
    def cat(colour, replicas):
        return thing(CAT, "shop/tom", spec={"colour": colour, "replicas": replicas})

    table = table_with(cat("black", 1))
    draft, wanted = table.draft(), ObjectState(key_of(OWNER), encode(cat("white", 1)))
    draft.change(draft.present(wanted.name), wanted, lambda _: wanted.value, (("spec", "replicas"),))
    table.put(cat("black", 2))
    written = table.carry_out(plans.plan(draft, may_erase=False))
    table.put(cat("white" if ours else "black", 3))
    assert counts(second_look(table.kine, written.done)) == end
