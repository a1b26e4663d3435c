"""A command cannot take a node for which nobody has waited for one that is down."""

from __future__ import annotations

from threading import Event

import pytest

from dqshell.cluster.status.lookup import probe_all_nodes, probe_majority
from dqshell.cluster.status.target import Target
from dqshell.driver import Listener, Network
from dqshell.errors import NodeUnreachable, NoLeader
from tests.addresses import NOBODY
from tests.driver.nodes import leader_of
from tests.limits import LIMIT


def test_a_brief_look_lists_a_late_voter_but_tells_no_state(cluster):
    late, is_over = cluster.addresses[leader_of(cluster) % 3], Event()

    def dial(address, deadline):
        if address == late:
            is_over.wait(LIMIT)
            raise NodeUnreachable("the test is over")
        return Network().dial(address, deadline)

    found = probe_majority(Listener(), Target(cluster.addresses, Network(LIMIT, dial)))
    is_over.set()
    assert {member.address for member in found.members()} == set(cluster.addresses)
    assert {name for name in dir(found) if name[0] != "_"} == {
        "has_members",
        "leader",
        "leader_is_confirmed",
        "leads",
        "members",
        "no_leader",
    }


def test_a_full_look_hears_every_voter(cluster):
    view = probe_all_nodes(Listener(), Target(cluster.addresses, Network(LIMIT)))
    assert [node.is_online for node in view.voters] == [True] * 3


def test_a_cluster_out_of_reach_is_not_taken_for_one_without_members():
    target = Target([NOBODY], Network())
    with pytest.raises(NoLeader):
        probe_all_nodes(Listener(), target)
    with pytest.raises(NoLeader):
        probe_majority(Listener(), target).members()
