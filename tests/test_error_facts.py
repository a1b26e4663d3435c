"""A copy of an error keeps all that was known, and draws the right conclusions from what is added."""

import sqlite3
from concurrent.futures import ThreadPoolExecutor

import pytest

from dqshell import errors
from dqshell.commands.framework.writer import ShellWriter
from dqshell.errors import Error, Outcome
from dqshell.errors.classes import ConnectionLost, LeaderElsewhere, LeadershipLost
from dqshell.errors.facts import Effect, Partial
from dqshell.shell_command import UserChoices, using
from tests.memory import console


def raised(error):
    try:
        raise error from LookupError()
    except Error as caught:
        return caught


def full_error():
    error = ConnectionLost("why", code=77, node="n", statement="sql", advice="own")
    return raised(error.amended(Effect.NOT_RUN, context="line 1", detail="more", partial=Partial("2 rows")))


def facts(error):
    names = "message reason context details effects partial code node statement stays may_have_crashed args"
    return {name: getattr(error, name) for name in [*names.split(), "__traceback__"]}


def test_a_plain_error_is_a_failure_that_has_changed_nothing():
    error = Error("why")
    assert (error.outcome, error.exit_code, error.survives) == (Outcome.NOT_APPLIED, 1, True)
    assert (error.stays, error.may_have_crashed, error.args) == (False, False, ("why",))


def test_an_amended_copy_keeps_all_facts():
    error = full_error()
    copy = error.amended(Effect.NOT_RUN)
    assert (facts(copy), copy.advice, copy.__cause__) == (facts(error), "own", error.__cause__)
    assert copy.args == (copy.message,)


def test_later_facts_are_added_and_a_later_partial_replaces_the_earlier_one():
    copy = full_error().amended(Effect.NOT_SENT, context="file", detail="last", partial=Partial("3 rows"), node="m")
    assert (copy.effects, copy.details) == ((Effect.NOT_RUN, Effect.NOT_SENT), ("more", "last"))
    assert (copy.context, copy.partial, copy.node) == ("file: line 1", Partial("3 rows"), "m")


def test_a_converted_error_keeps_the_facts_and_takes_the_meaning_of_its_class():
    error = full_error()
    other = error.converted(errors.NotApplied)
    assert (facts(other), other.outcome, other.exit_code) == (facts(error), Outcome.NOT_APPLIED, 4)
    assert (other.advice, error.converted(errors.NotApplied, "new").advice) == (errors.NotApplied.default_advice, "new")


@pytest.mark.parametrize(
    ("kind", "effects", "outcome", "code"),
    [
        (errors.IntegrityError, [Effect.APPLIED], Outcome.APPLIED, 1),
        (errors.IntegrityError, [Effect.PART_IN_DOUBT], Outcome.UNKNOWN, 5),
        (errors.IntegrityError, [Effect.APPLIED, Effect.PART_IN_DOUBT], Outcome.UNKNOWN, 5),
        (errors.IntegrityError, [Effect.PART_IN_DOUBT, Effect.APPLIED], Outcome.UNKNOWN, 5),
        (errors.IntegrityError, [Effect.INCOMPLETE_RESULT], Outcome.NOT_APPLIED, 1),
        (LeadershipLost, [Effect.APPLIED], Outcome.UNKNOWN, 5),
    ],
)
def test_the_outcome_follows_from_the_effects_in_any_order(kind, effects, outcome, code):
    error = kind("why")
    for effect in effects:
        error = error.amended(effect)
    assert (error.outcome, error.exit_code) == (outcome, code)


@pytest.mark.parametrize(
    ("partial", "stays"), [(Partial("a"), True), (Partial("", unknown="b"), True), (Partial("", left="c"), False)]
)
def test_something_stays_if_a_part_was_done_or_may_have_been(partial, stays):
    assert Error("why").amended(partial=partial).stays == stays


def test_these_effects_say_that_a_transaction_is_lost():
    error = Error("why").amended(Effect.NOT_RUN)
    assert {effect.name for effect in Effect if error.amended(effect).has_lost_transaction} == {
        *("TRANSACTION_LOST", "TRANSACTION_NOT_APPLIED", "NOTHING_OF_IT_APPLIED", "SETTLED_AS_NOT_APPLIED")
    }


def test_arguments_that_are_not_the_message_stay():
    error = Error("why")
    error.args = (14,)
    assert error.amended(detail="more").args == (14,)


def test_codes_have_the_names_that_sqlite_gives_them():
    names = {0: None, None: None, 1: "SQLITE_ERROR", 26: "SQLITE_NOTADB", 29: None, 10250: "SQLITE_IOERR"}
    extended = ("SQLITE_ERROR_", "SQLITE_BUSY_", "SQLITE_CONSTRAINT_")
    names |= {getattr(sqlite3, name): name for name in dir(sqlite3) if name.startswith(extended)}
    assert {code: Error("why", code=code).sqlite_errorname for code in names} == names


def test_the_only_argument_of_an_error_is_its_message():
    assert LeaderElsewhere("why", "n", 5).args == ("why",)


def test_the_log_gets_the_class_and_the_code_but_never_the_message():
    assert [errors.Busy("secret", code=code).for_log for code in (None, 5)] == ["Busy", "Busy (code 5)"]


def test_the_advice_of_a_class_gets_the_options_of_the_run_in_every_thread_and_only_while_it_lasts():
    environment = console().environment
    environment.choices = UserChoices("sql", {"cluster": "prod"})
    with using(ShellWriter(environment)), ThreadPoolExecutor() as pool:
        advice = pool.submit(lambda: errors.Busy("locked").advice).result()
    assert (type(advice), "dqshell health --write DATABASE -C prod" in advice) == (str, True)
    assert errors.Busy("locked").advice.endswith("dqshell health --write DATABASE")


def test_a_caution_stays_in_front_of_all_later_advice():
    error = Error("why").amended(advice="careful", caution="careful")
    assert error.amended(advice="resume").advice == "careful\nresume"
    assert error.amended(advice="careful, then resume").advice == "careful, then resume"
    assert error.amended(advice="other", caution="").advice == "other"
    converted = error.converted(errors.TransactionLost, "run it again")
    assert (converted.advice, converted.amended(advice="").advice) == ("careful\nrun it again", "careful")


def test_without_a_caution_or_new_advice_the_advice_is_left_as_it_is():
    assert Error("why", advice="own").amended(caution="careful").amended(detail="more").advice == "own"


def test_own_advice_replaces_the_request_for_a_rollback():
    error = errors.TransactionLost("why", advice="own")
    assert (errors.TransactionLost("why").asks_for_rollback, error.asks_for_rollback) == (True, False)
