"""Find the leader or one node, without waiting for more nodes than that needs.

A frozen node would hold up an ordinary probe for seconds, although `dqshell leader` has its answer once two of three
voters agree. `network.brief(N)` is a timeout of N seconds, unless the user has given one.
"""

from collections.abc import Callable, Sequence

from ...driver import Connection, Listener
from ...driver.routing.remembered_members import remembered_cluster
from ...errors import InterfaceError
from ...shell_command import shell_command
from .cluster_probe import leader_of, once_led, probe
from .cluster_view import Node, View, find_member
from .naming import SELF
from .target import Target
lazy from ...driver.routing.countdown import Countdown
lazy from ...driver.routing.leader import find_leader

_BRIEF_STEP_SECONDS = 2.0  # for one step with a node; MicroK8s gives a whole command only 4 seconds


def missing_leader(view: View) -> str:
    """What to show while a command waits for a leader; "" if a majority has confirmed one."""
    return "" if view.leader_is_confirmed else "waiting for a leader"


def missing_majority(view: View) -> str:
    """What to show while too few voters answer for an election; otherwise ""."""
    return "" if view.leader_is_confirmed or view.majority_answers else "waiting for a majority of the voters to answer"


def patiently(
    look: Callable[[], View], target: Target, listener: Listener, obstacle: Callable[[View], str] = missing_leader
) -> View:
    """Look at the cluster. If the user has typed --wait, look again for so long while there is an `obstacle`."""
    return Countdown(target.wait, listener).until(look, obstacle) if target.is_patient else look()


def probe_majority(listener: Listener, target: Target) -> View:
    """The leader and the members, without waiting for the other nodes once a majority has named the leader.

    The View does not tell who is online, because healthy nodes that have not answered by then count as silent.

    If the user has given a longer timeout, and members are remembered from an earlier run, a quick probe comes first.
    The whole timeout is used only if that finds no confirmed leader.
    """
    timeout = target.network.brief(_BRIEF_STEP_SECONDS)
    if timeout > _BRIEF_STEP_SECONDS and remembered_cluster(target.network, target.cluster):
        # The remembered members are asked only after the named servers have failed, so let those fail quickly.
        view = probe(target, listener, until=once_led(), timeout=_BRIEF_STEP_SECONDS)
        if view.leader_is_confirmed:
            return view
        target = target.reached_through(target.cluster.addresses)  # with the remembered members, if they were used
    return probe(target, listener, until=once_led(), timeout=timeout)


def why_no_leader(view: View) -> str:
    """Say whether a majority of the voters is missing, or only has not elected a leader yet."""
    if view.authority is None:
        return view.no_members
    if not view.majority_answers:
        return f"no leader: {view.outage().missing_voters}, no majority"
    answering = f"{view.votes.online} of {view.votes.voters} voters answer"
    return f"no leader now, though {answering}. To wait for an election, run `{shell_command('dqshell', 'health')}`"


def unconfirmed(leader: Node) -> str:
    health = shell_command("dqshell", "health")
    return (
        f"{leader.address} says that it leads, but no majority of the voters agrees, so the cluster may be unable to "
        f"commit. For a diagnosis, run `{health}`"
    )


def find_node(listener: Listener, target: Target, wanted: str, *, lenient: bool = False) -> Node:
    """The node with this name, without waiting for others. See View.find for `lenient`, and for what is raised."""

    def once_heard(heard: Sequence[Node], waiting: Sequence[str]) -> float | None:
        leader = leader_of(heard)
        if leader is None or wanted.lower() == SELF:  # only the whole view tells which node that is
            return None
        try:
            address = find_member(leader.members, wanted, lenient=lenient)
        except InterfaceError:
            return None  # it may be the application's name for a node, which only the whole view tells
        return None if address in waiting else 0.0

    def obstacle(view: View) -> str:
        is_missing = view.authority is None or view.find(wanted, lenient=lenient).error is not None
        return f"waiting for {wanted} to answer" if is_missing else ""

    view = patiently(lambda: probe(target, listener, until=once_heard), target, listener, obstacle)
    return view.find(wanted, lenient=lenient)


def connect_to_leader(listener: Listener, target: Target, patient: bool = False) -> Connection:
    """Connect to the leader. Raises NoLeader. `patient`: also wait if no node answers, even without --wait."""
    patient = patient or target.is_patient
    connection, search = find_leader(target.cluster, target.network, target.wait, listener, patient=patient)
    search.census.tell_members(search.members)  # for the next search, if only this leader was named
    return connection
