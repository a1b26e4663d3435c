"""Views go in, events come out: by tables."""

import json

import pytest

from dqshell.cluster.status.cluster_view import Node, View
from dqshell.cluster.status.events import BACK, JOINED, LEADER, LEFT, LOST, ROLE, ClusterEvent, ClusterWatch
from dqshell.driver import SPARE, STANDBY, VOTER
from dqshell.errors import NodeUnreachable

ROLES = {"v": VOTER, "b": STANDBY, "s": SPARE}


def view(text: str) -> View:
    """A view in one line: "A*v Bv Cv!refused Ds" has the leader A, and C does not answer. A node without a role is
    one that no member list has."""
    nodes = []
    for word in text.split():
        facts, _, error = word.partition("!")
        node = Node(facts[0])
        node.is_leader = "*" in facts
        node.role = ROLES.get(facts[-1])
        node.id = None if node.role is None else ord(facts[0])
        if error:
            node.error = NodeUnreachable(error, node=node.address)
        nodes.append(node)
    return View(nodes, next((node for node in nodes if node.role is not None), None))


def told(*views: str) -> list[str]:
    """The events of the last view, as (kind, node, before, after), the views being a second apart."""
    watch = ClusterWatch()
    events: list[ClusterEvent] = []
    for second, text in enumerate(views):
        events = watch.see(view(text), float(second))
    return [" ".join(str(part) for part in (event.kind, event.node, event.before, event.after)) for event in events]


STEADY = "A*v Bv Cv"


@pytest.mark.parametrize(
    ("views", "expected"),
    [
        ([STEADY, STEADY], []),
        (
            [STEADY],
            [f"{JOINED} A None voter", f"{JOINED} B None voter", f"{JOINED} C None voter", f"{LEADER} None None A"],
        ),
        ([STEADY, "A*v Bv Cv!refused"], [f"{LOST} C None refused"]),
        ([STEADY, "A*v Bv Cv!refused", "A*v Bv Cv!timeout"], []),
        ([STEADY, "A*v Bv Cv!refused", STEADY], [f"{BACK} C refused None"]),
        ([STEADY, "Av B*v Cv"], [f"{LEADER} None A B"]),
        ([STEADY, "Av!dead Bv Cv"], [f"{LOST} A None dead", f"{LEADER} None A None"]),
        ([STEADY, "Av!dead Bv Cv", "Av!dead B*v Cv"], [f"{LEADER} None None B"]),
        ([STEADY, "A*v Bv Cs"], [f"{ROLE} C voter spare"]),
        ([STEADY, "A*v Bv Cv Db"], [f"{JOINED} D None stand-by"]),
        ([STEADY, "A*v Bv"], [f"{LEFT} C voter None"]),
        ([STEADY, "A*v Bv Cv!gone", "A*v Bv"], [f"{LEFT} C voter None"]),
        # While nobody leads, an older list of members is no news.
        ([STEADY, "Av!dead Bv"], [f"{LOST} A None dead", f"{LEADER} None A None"]),
        ([STEADY, "Av!dead Bs Cv"], [f"{LOST} A None dead", f"{LEADER} None A None"]),
        # Where no node answers, no member list is there, and nobody has left.
        (
            [STEADY, "A!dead B!dead C!dead"],
            [f"{LOST} A None dead", f"{LOST} B None dead", f"{LOST} C None dead", f"{LEADER} None A None"],
        ),
        (
            [STEADY, "A!dead B!dead C!dead", STEADY],
            [*(f"{BACK} {n} dead None" for n in "ABC"), f"{LEADER} None None A"],
        ),
        # An address that was given, and belongs to nobody.
        (["A*v X!refused", "A*v X!refused"], []),
    ],
)
def test_every_change_is_told_once(views: list[str], expected: list[str]) -> None:
    assert told(*views) == expected


def test_events_are_sentences() -> None:
    watch = ClusterWatch()
    sentences = [
        str(event)
        for second, text in enumerate(["A*v Bv Cv", "Av!dead Bv Cv", "Av!dead Bv Cv", "Av B*s Cv", "Av Bv C*v", "C*v"])
        for event in watch.see(view(text), second * 1.5)
    ]
    assert sentences == [
        "A is a member: voter",
        "B is a member: voter",
        "C is a member: voter",
        "A leads",
        "A does not answer: dead",
        "no leader; it was A",
        "B is spare now; it was voter",
        "A answers again",
        "B leads, after 3.0 s without a leader",
        "B is voter now; it was spare",
        "leadership moved from B to C",
        "A is no longer a member; it was voter",
        "B is no longer a member; it was voter",
    ]


def test_a_watch_that_continues_an_earlier_one_tells_only_what_is_new() -> None:
    earlier, later = ClusterWatch(), ClusterWatch()
    earlier.see(view("A*v Bv!dead Cv!dead"), 0.0)
    later.restore(json.loads(json.dumps(earlier.state())))
    with pytest.raises(KeyError):
        later.restore({"version": 1, "roles": {}, "leader": "B"})  # and it changes nothing
    assert [(event.kind, event.node) for event in later.see(view("A*v Bv Cv!dead"), 1.0)] == [(BACK, "B")]
