"""The model of docs/internals/exactly-once-proof.md: no state contradicts the client, and simpler ways to ask do."""

import pytest

from .model_exactly_once import PARAMETERS, STATEMENT, STEPS, TRANSACTION, Variant, explore

pytestmark = pytest.mark.slow

EVERYTHING = {"", "applied", "not applied", "unknown"}


@pytest.mark.parametrize(
    "variant",
    [
        Variant(STATEMENT, claims=1, terms=2),
        Variant(TRANSACTION, claims=1, terms=3),
        Variant(PARAMETERS, claims=1, terms=2),
        Variant(STEPS, claims=1, terms=2),
        Variant(TRANSACTION, claims=2, terms=2),
    ],
    ids=str,
)
def test_what_is_said_is_true_in_every_state(variant: Variant) -> None:
    number, way_to_a_lie, told = explore(variant)
    assert way_to_a_lie == []
    assert told == EVERYTHING
    assert number > 5000


@pytest.mark.parametrize(
    ("variant", "lie"),
    [
        (Variant(STATEMENT, "select"), "said to be not applied, and is"),
        (Variant(TRANSACTION, "select"), "said to be not applied, and is"),
        (Variant(("token", "change")), "said to be applied, and is not"),
        (Variant(("change", "token")), "said to be not applied, and is"),
        (Variant(("token? change",)), "said to be not applied, and is"),
    ],
    ids=["select", "select after a transaction", "token before", "token behind", "token without a guard"],
)
def test_a_simpler_way_lies(variant: Variant, lie: str) -> None:
    _, way, _ = explore(variant)
    print(*way, sep="\n")
    assert way[-1] == lie


def test_without_the_guard_it_is_the_late_delivery_that_makes_the_lie() -> None:
    _, way, _ = explore(Variant(("token? change",)))
    runs = [step.partition(" runs ")[2] for step in way if " runs " in step]
    assert runs == ["'claim'", "'token? change'"]
