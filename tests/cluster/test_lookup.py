"""A command cannot take a node for which nobody has waited for one that is down."""

from __future__ import annotations

from threading import Event

from dqshell.cluster.status.lookup import probe_majority
from dqshell.cluster.status.target import Target
from dqshell.driver import Listener, Network
from dqshell.driver.routing.advice.absent import Presence
from dqshell.errors import NodeUnreachable
from tests.driver.nodes import leader_of
from tests.limits import LIMIT


def test_a_brief_look_lists_a_late_voter_as_silent(cluster):
    late, is_over = cluster.addresses[leader_of(cluster) % 3], Event()

    def dial(address, deadline):
        if address == late:
            is_over.wait(LIMIT)
            raise NodeUnreachable("the test is over")
        return Network().dial(address, deadline)

    found = probe_majority(Listener(), Target(cluster.addresses, Network(LIMIT, dial)))
    is_over.set()
    assert {member.address for member in found.members()} == set(cluster.addresses)
    assert [member.address for member in found.members() if member.presence is Presence.SILENT] == [late]
