"""Find the nodes, one of them, or the leader, without waiting for more than a command needs."""

from __future__ import annotations

from functools import partial

from ...driver import Connection, Listener, Search
from ...driver.routing.leader import search_with_others
from ...errors import NoLeader
from .node import Node, View
from .probe import look, once_heard, once_led
from .target import Target

_BRIEF_STEP = 2.0  # seconds for a step with a node, if a program waits that has 4 for everything (MicroK8s)
_SHARE_OF_TIMEOUT = 0.4  # how long silent nodes are waited for after the leader is known


def look_at_all(listener: Listener, target: Target) -> View:
    """The cluster, with the status and the release of each node.

    Once the leader is known, silent nodes do not get all of their time, which is long enough for a busy leader.
    """
    wait_rule = once_led(_SHARE_OF_TIMEOUT * target.network.timeout)
    return look(target.addresses, target.network, listener=listener, wait_rule=wait_rule, with_releases=True)


def look_briefly(listener: Listener, target: Target) -> View:
    """The cluster, without waiting for nodes once the leader is known."""
    timeout = min(target.network.timeout, _BRIEF_STEP)
    return look(target.addresses, target.network, timeout, listener, wait_rule=once_led())


def find_node(listener: Listener, target: Target, wanted: str, *, lenient: bool = False) -> Node:
    """The node with this name, without waiting for others. See View.find for `lenient`, and for what is raised."""
    view = look(target.addresses, target.network, listener=listener, wait_rule=once_heard(wanted, lenient))
    return view.find(wanted, lenient=lenient)


def connect_to_leader(listener: Listener, target: Target, patient: bool = False) -> Connection:
    """Connect to the leader. Raises NoLeader. `patient`: also wait if no node answers."""
    remembered = target.network.remembered
    others = remembered.others(target.addresses) if remembered is not None else []
    search = partial(Search, network=target.network)
    try:
        if others and (found := search_with_others(search, target.addresses, others, target.wait, listener.notice)):
            return found
    except NoLeader:
        if not patient:
            raise
    nodes = search(target.addresses)
    try:
        return nodes.run(target.wait, patient)
    finally:
        listener.detail(f"looked for the leader: {'; '.join(map(str, nodes.verdicts))}")
