"""Advise the restart of a node that may have stalled (see releases.STALLS_AFTER_RESTART).

A stalled node answers requests, but ignores the other nodes until it is restarted. No request shows that:

    a voter              names the leader for a moment after its start, and then names none. So does a voter that is
                         cut off, and now and then one that is catching up
    a stand-by, a spare  never names a leader anyway. It only fails to catch up

So the restart is advised only if the trouble lasts, and only if the other voters keep the quorum. It then does no harm
to a node that has not stalled. Each caller gives the `advice` that holds if a stall is ruled out.
"""

from ...driver import VOTER, Listener
from ...driver.quirks.releases import STALLS_AFTER_RESTART
from ...system.deadline import Deadline
from .cluster_view import Node, View
from .poller import ClusterPoller
from .restart_advice import advise_restart, restart_command
from .target import Target

_STALL_SECONDS = 60.0  # the "minute" of the advice


def _may_have_stalled(view: View, node: Node) -> bool:
    """Whether a stall can explain why this member does not keep up with a leader that the other voters confirm."""
    has_data = node.role is not None and node.is_online and bool(node.members)
    if not (has_data and view.leader_is_confirmed) or node.named_leader:
        return False
    return node.release is None or node.release.may(STALLS_AFTER_RESTART)


def with_cure(view: View, node: Node, advice: str = "") -> str:
    """The advice for a member that does not keep up, with the restart if it may have stalled.

    For a voter, the restart takes the place of `advice`. Less is known about other members, so it comes last there.
    """
    if not _may_have_stalled(view, node):
        return advice
    restart = "may have stalled, so restart it on its machine"
    if node.role != VOTER:
        cure = f"If {node.address} still does not catch up, it {restart}. The quorum does not need that node."
        return f"{advice} {cure} {restart_command(view)}".strip()
    cure = (
        f"If this has lasted for a minute, {node.address} {restart}. That is safe, because the other voters keep the "
        "quorum. If two restarts do not help, check the network between the voters, and whether the node has lost its "
        "data directory."
    )
    return advise_restart(view, node, f"{cure} {restart_command(view)}".rstrip(), is_fault_seen=True)


def probe_for_cure(address: str, target: Target, listener: Listener, advice: str = "") -> str:
    """As `with_cure`, after a new probe. An earlier one may lack the releases, or be from before the stall."""
    view = ClusterPoller(target, listener, with_releases=True).probe()
    node = next((node for node in view.nodes if node.address == address), None)
    return advice if node is None else with_cure(view, node, advice)


class StallWarning:
    """Names the cure during a long wait for a node, such as that of a rolling restart, which then goes on."""

    def __init__(self, target: Target, listener: Listener) -> None:
        self._target = target
        self._listener = listener
        self._due: Deadline | None = Deadline(_STALL_SECONDS)  # None once the node's present run has had its warning

    def warn_if_due(self, node: Node, problem: str) -> None:
        """Call this after each probe in which the node has the `problem`. The time begins anew while it is down."""
        if not node.is_online:
            self._due = Deadline(_STALL_SECONDS)
        elif self._due is not None and self._due.has_passed:
            self._due = None
            if cure := probe_for_cure(node.address, self._target, self._listener):
                self._listener.warning(f"dqshell keeps waiting for {node.address}, because {problem}. {cure}")
