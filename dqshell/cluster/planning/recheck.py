"""Probe the cluster again during a change: after the user's confirmation, before each step, and after a failure.

A question may wait for hours, and a node may die between two steps. The user has approved the plan only for the cluster
as it was shown. So these functions ask the nodes again, and let the Approval (see approval.py) compare the answers with
what the plan expects. It raises ApprovalLapsed if a difference matters:

    with under_approval(approval, target, listener, policy):
        view = probe_again(target, listener, policy)  # raises if, say, the node that is to get a vote has died
        ...                                           # send the request
"""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

from ...driver import VOTER, Connection, Listener, Network
from ...errors import Abandoned, DatabaseError, Error, Interrupted, NoLeader
from ...system.deadline import Deadline
from ..status.cluster_view import View
from ..status.poller import ClusterPoller
from ..status.target import Target
from .approval import TRY_AGAIN, Approval, ApprovalLapsed
from .policy import Policy

_WITHDRAWAL_SECONDS = 3.0  # for another drain, which has found our drain marker, to remove its own
_POLL_SECONDS = 0.1


def probe_again(target: Target, listener: Listener, policy: Policy) -> View:
    """The cluster, with a confirmed leader. Raises ApprovalLapsed if `policy.approval` no longer holds; NoLeader."""
    view = _probe_with_leader(target, listener)
    approval = policy.approval
    if approval is None:
        return view
    # If two drains run at the same time, the later one sees the marker of the earlier one, stops, and removes its own
    # marker. So wait a moment for another drain's marker to go away, or both drains would stop.
    deadline = Deadline(_WITHDRAWAL_SECONDS)
    while approval.meets_another_drain(view) and deadline.pause(_POLL_SECONDS):
        view = _probe_with_leader(target, listener)
    approval.check(view)
    return view


def probe_after_answer(approval: Approval, target: Target, listener: Listener) -> View:
    """Probe all members after the user's answer, and check the approval. Raises ApprovalLapsed, NoLeader."""
    everyone = target.reached_through([*(member.address for member in approval.plan.before), *target.addresses])
    view = _probe_with_leader(everyone, listener)
    approval.check(view)
    return view


def _probe_with_leader(target: Target, listener: Listener) -> View:
    """The cluster, with a confirmed leader. Raises NoLeader, or ApprovalLapsed if only another cluster answers.

    In that case, no node has a list of our members (`view.authority` is None), and some node is a "stranger": its list
    is that of another cluster.
    """
    poller = ClusterPoller(target, listener)
    try:
        return poller.probe_with_leader()
    except NoLeader:
        view = poller.probe()
        if view.authority is None and any(node.is_stranger for node in view.nodes):
            message = f"the cluster may have been rebuilt, because {view.no_members}"
            raise ApprovalLapsed(message, advice=TRY_AGAIN) from None
        raise


@contextmanager
def under_approval(approval: Approval, target: Target, listener: Listener, policy: Policy) -> Iterator[None]:
    """Let `probe_again` check this approval. If the work fails, add to its error how the members have changed."""
    policy.approval = approval
    try:
        yield
    except ApprovalLapsed, NoLeader, Interrupted, Abandoned:
        raise
    except Error as error:
        raise approval.explained(error, ClusterPoller(target, listener).probe()) from None
    finally:
        policy.approval = None


@contextmanager
def noticing_a_rebuild(view: View, network: Network) -> Iterator[None]:
    """Wrap a question to the user. Raises ApprovalLapsed afterwards if the process of every voter has ended meanwhile.

    The members do not show every rebuild: a single node always has the same id, and ids that were chosen by hand
    repeat. But a node that has kept our connection open is still the same process.

    With --yes, and between two steps of a plan, there is no question to wrap. A rebuild with the same ids then goes
    unnoticed.
    """
    with ExitStack() as stack:
        witnesses: list[Connection] = []
        for member in view.members():
            if member.answers and member.role == VOTER:
                with suppress(DatabaseError):
                    connection = stack.enter_context(network.connect(member.address))
                    connection.leader()
                    witnesses.append(connection)
        yield
        if witnesses and not any(connection.is_valid() for connection in witnesses):
            raise ApprovalLapsed(
                "every voter has closed its connection while dqshell waited for your answer, so the "
                "cluster may have been stopped, restarted or rebuilt",
                advice="Check the nodes, then try again.",
            )
