"""The rules by which copies of a database lead to a verdict. A copy is the list of the hashes of its pages."""

import pytest

from dqshell.tools.compare.evidence import CONFIRMING_ROUNDS, MISSING_PAGE_HASH, Evidence, NodeVerdict, WriteOutcome

LEADER = [1, 2, 3]
OTHER = [1, 2, 99]


def copy_round(evidence: Evidence, node: list[int], leader: list[int], *, is_time_over: bool = False) -> NodeVerdict:
    evidence.add_copy(node, evidence.has_leader)
    evidence.add_round(node, leader)
    return evidence.verdict(is_time_over)


@pytest.mark.parametrize(("node", "leader"), [([1, 2, 4], LEADER), (OTHER, OTHER)])
def test_a_page_is_cleared_if_the_node_writes_it_again_or_the_leader_gets_it(
    node: list[int], leader: list[int]
) -> None:
    assert copy_round(Evidence(OTHER, LEADER, True, list), node, leader) is NodeVerdict.SAME


def test_a_page_that_the_node_loses_is_not_cleared_when_the_node_grows_beyond_it() -> None:
    evidence = Evidence(OTHER, LEADER, True, list)
    assert copy_round(evidence, [1, 2], LEADER) is NodeVerdict.COPY_AGAIN
    assert copy_round(evidence, [1, 2, MISSING_PAGE_HASH, 4], [*LEADER, 4]) is NodeVerdict.COPY_AGAIN
    assert evidence.lasting == [3]


def test_a_hole_is_cleared_when_the_node_writes_the_page() -> None:
    assert copy_round(Evidence([1, MISSING_PAGE_HASH, 3], LEADER, True, list), [1, 7, 3], [1, 8, 3]) is NodeVerdict.SAME


def test_free_pages_do_not_count() -> None:
    assert Evidence(OTHER, LEADER, True, lambda: [3]).is_same


@pytest.mark.parametrize("node", [LEADER, OTHER])
def test_a_node_without_a_leader_is_neither_the_same_nor_different(node: list[int]) -> None:
    assert copy_round(Evidence(node, LEADER, False, list), node, LEADER, is_time_over=True) is NodeVerdict.LAGS


def test_a_page_that_the_leader_keeps_changing_does_not_count_against_the_node() -> None:
    assert copy_round(Evidence(OTHER, LEADER, True, list), OTHER, [1, 2, 4], is_time_over=True) is NodeVerdict.LAGS


def test_a_node_that_is_catching_up_lags() -> None:
    assert copy_round(Evidence([1, 98, 99], LEADER, True, list), OTHER, LEADER, is_time_over=True) is NodeVerdict.LAGS


@pytest.mark.parametrize(
    ("outcome", "verdict"),
    [
        (WriteOutcome.MISSED, NodeVerdict.LAGS),
        (WriteOutcome.IMPOSSIBLE, NodeVerdict.DIFFERS_OR_LAGS),
        (WriteOutcome.APPLIED, NodeVerdict.COPY_AGAIN),
    ],
)
def test_in_an_idle_cluster_the_test_write_decides(outcome: WriteOutcome, verdict: NodeVerdict) -> None:
    evidence = Evidence(OTHER, LEADER, True, list)
    assert copy_round(evidence, OTHER, LEADER) is NodeVerdict.COPY_AGAIN
    assert copy_round(evidence, OTHER, LEADER, is_time_over=True) is NodeVerdict.NEEDS_TEST_WRITE
    evidence.add_test_write(outcome)
    assert evidence.verdict(is_time_over=True) is verdict


@pytest.mark.parametrize(("node", "verdict"), [(OTHER, NodeVerdict.DIFFERS), (LEADER, NodeVerdict.SAME)])
def test_a_node_that_has_applied_the_test_write_is_looked_at_again(node: list[int], verdict: NodeVerdict) -> None:
    evidence = Evidence(OTHER, LEADER, True, list)
    copy_round(evidence, OTHER, LEADER, is_time_over=True)
    evidence.add_test_write(WriteOutcome.APPLIED)
    assert copy_round(evidence, node, LEADER, is_time_over=True) is verdict


@pytest.mark.parametrize(
    ("contents", "verdict"),
    [(range(10, 10 + CONFIRMING_ROUNDS), NodeVerdict.DIFFERS), ([10] * CONFIRMING_ROUNDS, NodeVerdict.DIFFERS_OR_LAGS)],
)
def test_only_ever_new_writes_of_others_replace_a_mark(contents: list[int], verdict: NodeVerdict) -> None:
    evidence = Evidence(OTHER, LEADER, True, list)
    verdicts = [copy_round(evidence, [1, page, 99], [1, page, 3], is_time_over=True) for page in contents]
    assert verdicts == [NodeVerdict.COPY_AGAIN] * (CONFIRMING_ROUNDS - 1) + [NodeVerdict.NEEDS_TEST_WRITE]
    evidence.add_test_write(WriteOutcome.IMPOSSIBLE)
    assert evidence.verdict(is_time_over=True) is verdict
