"""Probe a cluster again and again, while a command waits for an election or for a change to take effect.

A probe asks all nodes who leads and who the members are, and returns their answers as a View. A loop looks like this:

    poller = ClusterPoller(target, listener)
    while not is_done(poller.probe_with_leader()):
        if not poller.countdown.keep_waiting("waiting for the change"):
            raise TimedOut(...)

A frozen node must not delay each turn of such a loop. So the probes have short timeouts, and a node that has been
silent once is not waited for again until it answers (see `Silence` in probe.py).

Once a majority has confirmed the leader, the other voters get at most _VOTER_GRACE_SECONDS. So a change gives up on a
slow node that it does not need, however long --timeout is.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from ...driver import VOTER, Listener
from ...driver.routing.advice.next_steps import no_leader_error
from ...system.deadline import Deadline
from .countdown import Countdown
from .kept_connections import forget_connections
from .node import Node, View
from .probe import WaitRule, ask_nodes, leader_of, once_led, probe_nodes
from .target import Target

_STEP_TIMEOUT_SECONDS = 2.0  # for a step with one node, while we wait for something
_VOTER_GRACE_SECONDS = 8.0  # for all steps with a voter after a majority has confirmed the leader
_NON_VOTER_GRACE_SECONDS = 0.5  # for a stand-by or a spare after all voters have answered
_LEARN_LEADER_SECONDS = 2.0  # for a voter to hear of its leader after an election, a promotion or a restart


class ClusterPoller:
    """Probes the cluster `target`.

    All its waiting shares one `countdown` of `wait` seconds. The default is `target.patience`, the time that a change
    of the cluster may take.

    A probe gives a voter two seconds by default, and other nodes only a moment more than the voters took. A node that
    is far away or busy would seem to be down each time, so the `awaited` ones get the whole --timeout.
    """

    def __init__(
        self,
        target: Target,
        listener: Listener,
        awaited: Collection[str] = (),
        *,
        with_releases: bool = False,
        wait: float | None = None,
    ) -> None:
        self.countdown = Countdown(target.patience if wait is None else wait, listener)
        self._target = target
        self._listener = listener
        self._awaited = awaited
        self._with_releases = with_releases
        self._members: list[str] = []  # the addresses that `probe_quickly` has last seen in a leader's list

    def probe(self) -> View:
        """The cluster as plans need it: with what the application's tables say about each node. Never fails.

        `target.silence` has the nodes that were silent, and are no longer waited for. An `awaited` node must not stay
        in there, so it is removed, and the probe is repeated with the whole timeout.
        """
        target = self._target
        view = self._ask(target.network.brief(_STEP_TIMEOUT_SECONDS), _once_voters_answered)
        if late := [address for address in self._awaited if address in target.silence]:
            for address in late:
                del target.silence[address]
            view = self._ask()
        if view.application is not None and view.application.has_member_states:
            from .application_members import add_states, recent_members  # only the clusters of applications need it

            add_states(view, recent_members(view, target))
        return view

    def _ask(self, timeout: float | None = None, wait_rule: WaitRule | None = None) -> View:
        target = self._target
        return probe_nodes(
            target.addresses,
            target.network,
            timeout,
            self._listener,
            target.silence,
            wait_rule,
            with_releases=self._with_releases,
            cluster=target.cluster,
        )

    def probe_quickly(self, seconds: float, wait_rule: WaitRule | None = None) -> View:
        """Ask all nodes, even new and silent ones, but do not read the application's tables. Never fails.

        Each node has `seconds` for a step, but no more than in `probe`. Until the members are known, this uses
        `probe_nodes`, which asks the members remembered from an earlier run if no named server answers.
        """
        network, cluster = self._target.network, self._target.cluster
        timeout = min(network.brief(_STEP_TIMEOUT_SECONDS), seconds)
        addresses = [*self._members, *self._target.addresses]
        if cluster.members:
            view = ask_nodes(
                addresses,
                network,
                timeout,
                silence={},
                wait_rule=wait_rule,
                cluster=cluster,
                with_releases=self._with_releases,
            )
        else:
            view = probe_nodes(
                addresses, network, timeout, wait_rule=wait_rule, with_releases=self._with_releases, cluster=cluster
            )
        if view.leader is not None:
            self._members = [node.address for node in view.nodes if node.role is not None]
        forget_connections(network, but=[node.address for node in view.nodes])
        return view

    def settled(self, view: View, with_stand_bys: bool = False) -> View:
        """Probe again while a voter does not name the leader, but only for a moment. Returns the latest view.

        `with_stand_bys`: also wait for a new stand-by to get its data. A role change is complete without that.

        `view.cut_off` lists the voters that do not name the leader, and `target.cut_off` keeps a deadline for each. A
        node `awaits_data` if it is a stand-by that has its role, but no data yet.
        """
        deadlines = self._target.cut_off
        while view.leader is not None:
            # Keep deadlines only for the nodes that are still late. They are stored in the target, so a later call does
            # not wait again for a node whose time is up.
            late = [*view.cut_off, *(node for node in view.nodes if with_stand_bys and node.awaits_data)]
            now = {node.address: deadlines.get(node.address, Deadline(_LEARN_LEADER_SECONDS)) for node in late}
            deadlines.clear()
            deadlines.update(now)
            if all(deadline.has_passed for deadline in now.values()):
                break
            if not self.countdown.keep_waiting(f"waiting for {' and '.join(now)} to follow"):
                break
            view = self.probe()
            self._listener.waiting("")
        return view

    def probe_with_leader(self) -> View:
        """The cluster, as soon as a majority of the voters names a leader. Raises NoLeader."""
        while True:
            view = self.settled(self.probe())
            if view.leader_is_confirmed:
                self._listener.waiting("")
                return view
            if not self.countdown.keep_waiting("waiting for a leader"):
                raise view.out_of_reach() or no_leader_error(
                    f"no leader was confirmed by a majority of the voters within {self.countdown.seconds:g} s",
                    view.answers(),
                    view.outage(),
                )


def _once_voters_answered(heard: Sequence[Node], waiting: Sequence[Node]) -> float | None:
    """A WaitRule that waits for the voters, because the other nodes are not needed to judge the cluster.

    It gets the nodes that were `heard` and those that have not answered yet. It returns how many more seconds to wait
    for the latter, or None while the answers do not suffice.
    """
    leader = leader_of(heard)
    if leader is None:
        return None
    others = [member.address for member in leader.members if member.role != VOTER]
    if all(node.address in others for node in waiting):
        return _NON_VOTER_GRACE_SECONDS
    return once_led(_VOTER_GRACE_SECONDS)(heard, waiting)
