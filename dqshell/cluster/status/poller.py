"""Probe a cluster again and again, while a command waits for an election or for a change to take effect.

A probe asks all nodes who leads and who the members are, and returns their answers as a View. For example:

    poller = ClusterPoller(target, listener)
    view = poller.until(poller.probe_with_leader, lambda view: "" if is_done(view) else "waiting for the change")

A frozen node must not delay each turn of such a wait. So the probes have short timeouts, and a node that has been
silent once is not waited for again until it answers (see `Silence` in target.py).

Once a majority has confirmed the leader, the other voters get at most _VOTER_GRACE_SECONDS. So a change gives up on a
slow node that it does not need, however long --timeout is.
"""

from collections.abc import Sequence
from copy import copy
from functools import partial

from ...driver import VOTER, Listener
from ...driver.routing.countdown import Countdown
from ...driver.routing.kept_connections import forget_connections
from ...system.deadline import Deadline
from .cluster_probe import WaitRule, all_heard, leader_of, once_led, probe
from .cluster_view import Node, View
from .target import Target
lazy from .application_members import add_states, recent_members

STEP_TIMEOUT_SECONDS = 2.0  # for a step with one node, if a silent one must not hold us up
_VOTER_GRACE_SECONDS = 8.0  # for all steps with a voter after a majority has confirmed the leader
_NON_VOTER_GRACE_SECONDS = 0.5  # for a stand-by or a spare after all voters have answered
LEARN_LEADER_SECONDS = 2.0  # for a voter to hear of its leader after an election, a promotion or a restart


class ClusterPoller(Countdown):
    """Probes the cluster `target`. All its waiting together takes at most `wait` seconds.

    The default is `target.patience`, the time that a change of the cluster may take.

    A probe gives a voter two seconds by default, and other nodes only a moment more than the voters took. A node that
    is far away or busy would seem to be down each time, so those in `target.awaited` get the whole --timeout.
    """

    def __init__(
        self, target: Target, listener: Listener, *, with_releases: bool = False, wait: float | None = None
    ) -> None:
        super().__init__(target.patience if wait is None else wait, listener)
        self._target = target
        self._ask = partial(probe, target, listener, with_releases=with_releases, silence=target.silence)

    def probe(self) -> View:
        """The cluster as plans need it: with what the application's tables say about each node. Never fails.

        `target.silence` has the nodes that were silent, and are no longer waited for. An awaited node must not stay in
        there, so it is removed, and the probe is repeated with the whole timeout.
        """
        target = self._target
        view = self._ask(timeout=target.network.brief(STEP_TIMEOUT_SECONDS), until=_once_voters_answered)
        if late := target.awaited.intersection(target.silence):
            for address in late:
                del target.silence[address]
            view = self._ask(until=all_heard)
        if view.application is not None and view.application.has_member_states:
            add_states(view, recent_members(view, target))
        return view

    def settled(self, view: View, with_stand_bys: bool = False) -> View:
        """Probe again while a voter does not name the leader, but only for a moment. Returns the latest view.

        `with_stand_bys`: also wait for a new stand-by to get its data. A role change is complete without that.

        `view.cut_off` lists the voters that do not name the leader, and `target.cut_off` keeps a deadline for each. A
        node `awaits_data` if it is a stand-by that has its role, but no data yet.
        """
        deadlines = self._target.cut_off

        def obstacle(view: View) -> str:
            if view.leader is None:
                return ""
            # Keep deadlines only for the nodes that are still late. They are stored in the target, so a later call does
            # not wait again for a node whose time is up.
            late = [*view.cut_off, *(node for node in view.nodes if with_stand_bys and node.awaits_data)]
            now = {node.address: deadlines.get(node.address, Deadline(LEARN_LEADER_SECONDS)) for node in late}
            deadlines.clear()
            deadlines.update(now)
            return "" if all(one.has_passed for one in now.values()) else f"waiting for {' and '.join(now)} to follow"

        return self.until(self.probe, obstacle, view)

    def probe_settled(self) -> View:
        return self.settled(self.probe())

    def probe_with_leader(self) -> View:
        """The cluster, as soon as a majority of the voters names a leader. Raises NoLeader."""
        view = self.until(self.probe_settled, lambda view: "" if view.leader_is_confirmed else "waiting for a leader")
        if not view.leader_is_confirmed:
            raise view.no_leader(f"no leader was confirmed by a majority of the voters within {self.seconds:g} s")
        return view


def probe_quickly(target: Target, seconds: float, until: WaitRule | None = None, with_releases: bool = False) -> View:
    """Ask all known members, even those that were silent, and give each at most `seconds` for a step.

    Connections to nodes that have left are closed.
    """
    timeout = min(target.network.brief(STEP_TIMEOUT_SECONDS), seconds)
    everyone = copy(target)
    everyone.addresses = [*(member.address for member in target.cluster.members), *target.addresses]
    view = probe(everyone, until=until or all_heard, timeout=timeout, with_releases=with_releases)
    forget_connections(target.network, but=[node.address for node in view.nodes])
    return view


def _once_voters_answered(heard: Sequence[Node], waiting: Sequence[str]) -> float | None:
    """A WaitRule that waits for the voters, because the other nodes are not needed to judge the cluster.

    It gets the nodes that were `heard` and the addresses of the others. It returns how many more seconds to wait
    for the latter, or None while the answers do not suffice.
    """
    leader = leader_of(heard)
    if leader is None:
        return None
    others = [member.address for member in leader.members if member.role != VOTER]
    if all(address in others for address in waiting):
        return _NON_VOTER_GRACE_SECONDS
    return once_led(_VOTER_GRACE_SECONDS)(heard, waiting)
