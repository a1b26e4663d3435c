"""The choice of the advice, from findings alone.

A list of members is a word: a capital is a voter, a small letter a stand-by, and a letter behind the dash a spare.
"""

from itertools import permutations

import pytest

from dqshell.driver import SPARE, STANDBY, VOTER, ServerInfo
from dqshell.driver.routing.advice.conflicts import conflict
from dqshell.driver.routing.advice.finding import Fact, Finding
from dqshell.driver.routing.advice.next_steps import advice_without_leader, choose
from dqshell.driver.routing.advice.outage import Outage
from dqshell.driver.routing.known_cluster import believed
from dqshell.errors import NodeUnreachable
from tests.facts import Facts


def members(word):
    with_data, _, spares = word.partition("-")
    roles = {letter.lower(): VOTER if letter.isupper() else STANDBY for letter in with_data}
    return [
        ServerInfo(ord(name), f"{name}.invalid:1", role)
        for name, role in (roles | dict.fromkeys(spares, SPARE)).items()
    ]


def outage(**words):
    """These nodes answer with these lists, and have done so for long. The other members are down."""
    lists = {f"{name}.invalid:1": members(word) for name, word in words.items()}
    listed = lists[believed(lists)]
    errors = {member.address: NodeUnreachable("refused") for member in listed if member.address not in lists}
    return Outage(listed, lists, errors, seconds=15)


def found(fact, step, node="a.invalid:1"):
    return Finding("something is wrong", step, node, fact)


NO_LEADER = found(Fact.NO_LEADER, "", node="")
ABSENT = found(Fact.ABSENT, "Remove")
DRAINED = found(Fact.DRAINED, "Undrain")
STOPPED = found(Fact.STOPPED, "Start")
FULL = found(Fact.FAULT, "Make room")
DAMAGED = found(Fact.DATA_LOST, "Recover")
RENAMED = found(Fact.FILE_HIDDEN, "Rename")
NO_SIDE = Facts("Do not start any stopped node", "copy the data directory of every node", "dqshell inspect")
LOST = Facts("Keep the node stopped", "must come back without this node")

CHOICES = {
    "a node is down": ([ABSENT], None, ["Remove"]),
    "a planned reboot": ([ABSENT, DRAINED], None, ["Undrain"]),
    "a drained node is overdue": ([ABSENT, found(Fact.DRAINED, "")], None, ["Remove"]),
    "an evacuated member": ([ABSENT, found(Fact.IN_MAINTENANCE, "Restore")], None, ["Restore"]),
    "on the machine of a drained node": ([ABSENT, STOPPED, DRAINED], None, ["Start"]),
    "another node is drained": ([ABSENT, found(Fact.DRAINED, "Undrain", "b.invalid:1")], None, ["Remove", "Undrain"]),
    "a stopped node needs no restart": ([found(Fact.NEEDS_RESTART, "Restart"), STOPPED], None, ["Start"]),
    "all faults come before a start": ([STOPPED, FULL, found(Fact.FAULT, "Renew")], None, ["Make room", "Renew"]),
    "a node that is no member": ([STOPPED, FULL, found(Fact.WRONGLY_LISTED, "Join")], None, ["Join"]),
    "damage in two files": ([FULL, DAMAGED, DAMAGED], None, ["Recover"]),
    "a file was only renamed": ([DAMAGED, RENAMED], None, ["Rename"]),
    "the cluster has two faults": ([Finding("x", "One"), found(Fact.IN_MAINTENANCE, "Two", "")], None, ["One", "Two"]),
    "two clusters": ([ABSENT, conflict("x"), found(Fact.FAULT, "Restart", "b.invalid:1")], None, [NO_SIDE]),
    "a conflict without a leader": ([NO_LEADER, STOPPED, conflict("x")], outage(c="ABC"), [NO_SIDE]),
    "the application has demoted all voters": (
        [NO_LEADER],
        outage(a="-abc", b="A-bc", c="ABC"),
        [Facts("no member is a voter", "recover --keep a.invalid:1,b.invalid:1,c.invalid:1 DIR1 DIR2 DIR3")],
    ),
    "a lost majority": (
        [NO_LEADER, ABSENT, DRAINED, found(Fact.WRONGLY_LISTED, "Join", "c.invalid:1")],
        outage(c="ABC"),
        [Facts("start a.invalid:1 and b.invalid:1", "recover --keep c.invalid:1")],
    ),
    "that, and a full disk": (
        [NO_LEADER, FULL],
        outage(c="ABC"),
        [Facts("mend the fault of a.invalid:1, and start b.invalid:1"), "Make room"],
    ),
    "that, and a renamed file": (
        [NO_LEADER, DAMAGED, RENAMED],
        outage(c="ABC"),
        [Facts("mend the fault of a.invalid:1, and start b.invalid:1"), "Rename"],
    ),
    "that, and lost data": (
        [NO_LEADER, DAMAGED],
        outage(c="ABC"),
        [Facts("start b.invalid:1.", "--keep c.invalid:1"), LOST],
    ),
    "that, on the machine of a spare": (
        [NO_LEADER, STOPPED],
        outage(c="BCD-a"),
        [Facts("start b.invalid:1 and d.invalid:1", "Before any recovery, also start a.invalid:1"), "Start"],
    ),
    "too few have their data": (
        [NO_LEADER, DAMAGED],
        outage(c="AC"),
        [Facts("form a new", "--keep c.invalid:1"), LOST],
    ),
    "only a spare answers": ([NO_LEADER, DAMAGED], outage(c="A-c"), ["Recover"]),
}


@pytest.mark.parametrize("scene", CHOICES)
def test_each_node_gets_one_next_step(scene):
    findings, answers, steps = CHOICES[scene]
    chosen = choose(findings, answers)
    assert [finding.step for finding in chosen if finding.step] == steps
    assert [finding.text for finding in chosen] == [finding.text for finding in findings]
    for other_order in permutations(findings):
        assert set(choose(other_order, answers)) == set(chosen)


LISTS = {
    "a replaced voter runs again": ({"c": "ABC", "d": "ABD"}, NO_SIDE),
    "a stand-by has replaced it": ({"c": "ABCd", "d": "ABD"}, NO_SIDE),
    "a recovery": ({"a": "A", "b": "ABC"}, NO_SIDE),
    "a recovery that has kept all": ({"a": "Abc", "b": "ABC"}, NO_SIDE),
    "a recovered node that the others have demoted": ({"a": "A", "b": "BCD-a"}, NO_SIDE),
    "the stand-by of a recovered node": ({"b": "Ab", "c": "ABC"}, NO_SIDE),
    "a plain loss": (
        {"c": "ABCd-e", "d": "ABCd-e", "e": ""},
        Facts("Start a.invalid:1 and b.invalid:1", "c.invalid:1,d.invalid:1,e.invalid:1 DIR1 DIR2`"),
    ),
    "a removed stand-by": (
        {"c": "ABC", "d": "ABCd"},
        Facts("Start a.invalid:1 and b.invalid:1", "--keep c.invalid:1 DATA_DIR"),
    ),
    "only the roles differ": ({"c": "ABCd", "d": "ABcD"}, Facts("Start a.invalid:1 and b.invalid:1", "DIR1 DIR2")),
    "a spare has an old list": (
        {"c": "ACD", "d": "ABD-c"},
        Facts("Start a.invalid:1 and b.invalid:1", "--keep c.invalid:1,d.invalid:1 DIR1 DIR2"),
    ),
    # The spare may also be the last real voter, and the other node one that it has replaced.
    "that list lacks the voter": (
        {"c": "ABC", "d": "ABD-c"},
        Facts("Start a.invalid:1 and b.invalid:1", "dqshell inspect"),
    ),
    "two spares have": ({"c": "ACF", "d": "ABD-ce", "e": "AEG"}, Facts("Start a.invalid:1 and b.invalid:1")),
    "an unrelated cluster": ({"c": "ABC", "x": "XYZ"}, Facts("Start a.invalid:1 and b.invalid:1")),
    "a voter does not know its role": (
        {"a": "AB", "b": "A"},
        Facts("vote of b.invalid:1", "recover --keep a.invalid:1,b.invalid:1"),
    ),
    "its list may be the newer one": ({"a": "AB", "b": "C-b"}, Facts("no cause")),
}


def advice_of_health(answers):
    return choose([*answers.conflicts(), NO_LEADER], answers)[0].hint


@pytest.mark.parametrize("scene", LISTS)
def test_no_side_is_chosen_if_the_lists_conflict_in_whatever_order_they_come(scene):
    lists, expected = LISTS[scene]
    [advice] = {advice_of_health(outage(**dict(order))) for order in permutations(lists.items())}
    assert advice == expected
    assert ("Do not start any stopped node" in advice) == (expected is NO_SIDE)
    assert expected is not NO_SIDE or "recover" not in advice


@pytest.mark.parametrize("scene", LISTS)
def test_an_error_warns_of_two_clusters_and_leaves_any_recovery_to_health(scene):
    lists, expected = LISTS[scene]
    advice = advice_without_leader(outage(**lists))
    assert advice == (NO_SIDE if expected is NO_SIDE else Facts("`dqshell health`"))
    assert "recover" not in advice


def test_an_error_names_the_voters_to_start():
    assert advice_without_leader(outage(c="ABC")) == Facts("Start a.invalid:1 and b.invalid:1.", "dqshell health")
