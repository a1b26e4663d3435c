"""Report the members that do not answer, with the commands that their application has for them.

The right advice depends on why a member is missing. One that refuses connections may be gone for good, so the advice
includes its removal. One that accepts connections, or rejects our certificate, is still running, so its removal is not
offered. If an application such as LXD runs the cluster, the advice has that application's command, not dqshell's.

The file also covers a node that answers, but lists itself as the only voter, as the first node of a cluster does after
it has lost its data. `about_...` functions return a Finding (what was seen, and the next step) for health.py, and most
`how_...` functions return only the text of a step. A View is the answers of all nodes at one moment.

`view.absent` sorts absent nodes by cause. An `unusable` node answers, but cannot be asked anything; it is also
`rejecting` if it refuses our certificate. A `silent` node does not answer in time; it is also `accepting` if it has
accepted the connection.

A list of members is `distinctive` unless it has only a first node, as that of any new cluster has. An application
`manages` its members if a change of them by another program is reverted, or breaks the application.
"""

from collections.abc import Iterator, Sequence

from ...driver import VOTER
from ...driver.routing.advice.absent import Absent, Presence, health_elsewhere
from ...driver.routing.advice.finding import Fact, Finding
from ...driver.routing.cluster_identity import distinctive, keys
from ...shell_command import remote_command, shell_command
from ...wording import listed, plural
from .cluster_view import ALONE, Node, View
from .health_findings import about
lazy from ...applications import Application
lazy from ...applications.member_facts import MemberPhase


def about_absence(node: Node, view: View) -> Finding:
    """The finding for a member that is not online."""
    return about(node, f"{node.absence}: {node.error}", step_for_absences([node], view), Fact.ABSENT)


def absence_of_several(nodes: Sequence[Node], view: View) -> str:
    """As `Node.absence`, for several nodes with the same error: "7 nodes do not answer"."""
    absent = view.absent(nodes)
    if absent.rejecting:
        return f"{len(nodes)} nodes are running, but reject this machine"
    if absent.unusable:
        return f"{len(nodes)} nodes answer, but cannot be asked"
    return f"{len(nodes)} nodes do not answer"


def step_for_absences(nodes: Sequence[Node], view: View) -> str:
    """The step for members that are not online. It offers to remove the first, unless they show signs of running."""
    absent = view.absent(nodes)
    brief = briefly_about(absent, view)
    step = brief or _how_to_see_why(nodes, view)
    if absent.unusable or absent.accepting:
        return step
    first = plural(len(nodes), "the node", nodes[0].address)
    return (" " if brief else "\n").join([step, if_gone_for_good(nodes[0], view, first)])


def _how_to_see_why(nodes: Sequence[Node], view: View) -> str:
    """Where to look for the cause. On the node's machine, `health` says more only if it finds the node's files."""
    machines = plural(len(nodes), "that node's machine", "their machines")
    if view.application is not None:
        return f"The cause shows only on {machines}. To check the disk and files, run there:\n  {health_elsewhere()}"
    inspect = remote_command("dqshell", "inspect", "DATA_DIR")
    return f"To see why, read the log on {machines}, and run there:\n  {inspect}"


def if_gone_for_good(node: Node, view: View, called: str) -> str:
    """The advice to remove a member, with what else its application then deletes."""
    how = _how_to_remove(node, view)
    return f"Remove {called} only if it is gone for good.{_effect_of_removal(view)} To remove it, {how}"


def about_lone_voter(node: Node, view: View) -> Finding:
    """The finding for a node that lists itself as the only voter while another node leads.

    Its log only seems to match that of the leader, so it never catches up.
    """
    stop = "Stop it now"
    if not view.majority_answers:
        stop = (
            "Writes need this node's vote, so first start the other voters. If they are lost, see "
            f"`{shell_command('dqshell', 'recover', '--help')}`. Once they run, stop {node.address}"
        )
    step = (
        f"{stop}, and move its data aside. It can only come back as a new member.{_effect_of_removal(view)} To remove "
        f"it, {_how_to_remove(node, view)}"
    )
    text = f"would lead alone after a failover, and lose confirmed writes: {ALONE}"
    return about(node, text, step, Fact.WRONGLY_LISTED)


def about_lone_first_node(view: View) -> Iterator[Finding]:
    """Warn if the cluster's first node lists only itself, while other servers that the user has named do not answer.

    That node may have lost its data, and begun a new cluster. But a cluster that was shrunk on purpose looks the same.
    """
    leader = view.leader
    if leader is None or distinctive(keys(leader.members)):
        return
    if others := [node.address for node in view.nodes if node.role is None and not node.is_online]:
        yield Finding(
            f"{leader.address} lists only itself as a member, and {listed(others)} cannot be asked",
            "A single member is normal if the cluster has only ever had one node, or was shrunk or recovered to one. "
            f"If the cluster should have more members, {leader.address} has probably lost its data, so stop it before "
            "you start the other nodes.",
            is_caveat=True,
        )


def how_a_vote_returns(view: View) -> Finding | None:
    """Advice for a cluster with too few voters: bring back a stand-by or spare that is down or evacuated.

    Such a member may have lost its vote because it went away. Returns None if there is none.

    A member `is_evacuated` from when its application begins to move its workloads away, as for a reboot, until they are
    back. The command that brings them back is advised only in the phase EVACUATED, when no move is under way.
    """
    application = view.application
    for node in view.nodes:
        is_away = node.is_evacuated or node.presence in (Presence.DOWN, Presence.SILENT)
        if node.role in (None, VOTER) or not is_away:
            continue
        name = view.names().get(node.address, node.address)
        if application is None or not node.is_evacuated:
            return Finding("", f"Start {name}, which does not answer")
        step = f"{application.title} gives {name} no vote until its evacuation has ended"
        if node.application_state and node.application_state.phase is MemberPhase.EVACUATED:
            start = "" if node.is_online else "First start it. "
            end = how_to_end_evacuation(application, name)
            return Finding("", f"{step}. {start}{end}", quoted_step=end)
        return Finding("", step)
    return None


def how_to_wait_for_a_vote(view: View) -> Finding | None:
    """Advice for too few voters, if the application has a member that it could promote; otherwise None."""
    candidates = [one.address for one in view.members() if one.role != VOTER and one.online and not one.drained]
    if not candidates or view.application is None or len(view.nodes) < 3:
        return None
    name = view.names().get(candidates[0], candidates[0])
    step = f"{view.application.title} chooses the voters. If {name} has just come back, check again in a minute"
    return Finding("", step)


def how_to_end_evacuation(application: Application, name: str) -> str:
    return f"When its maintenance is over, {application.how_to_run(application.restore_command(name))}"


def _effect_of_removal(view: View) -> str:
    return f" {view.application.removal_effect}".rstrip() if view.application else ""


def briefly_about(absent: Absent, view: View) -> str:
    """Advice for absent nodes that may be running. It is short if they are only silent, as during any reboot.

    With tunnels (--via), the silence may be that of a tunnel, and only the long advice says to check it.
    """
    uses_tunnels = bool(view.via.routes)
    if absent.silent and not (absent.accepting or absent.unusable or uses_tunnels):
        return "Restart a silent node only if it stays silent on its own machine, too."
    return absent.about_those_not_down()


def _how_to_remove(node: Node, view: View) -> str:
    application = view.application
    if application is not None:
        command = application.remove_command(view.names().get(node.address, ""), node.address, is_lost=True)
        if command:
            return application.how_to_run(command, "one of the other members")
        if application.manages:
            return f"remove it with the commands of {application.title}."
    return f"run on this machine:\n  {shell_command('dqshell', 'remove', node.address)}"


def how_to_stop(view: View, problems: Sequence[Finding]) -> Iterator[Finding]:
    """In an outage, yield the right command to stop a node, because the obvious one may hang, or stop workloads.

    The command is given in two cases: other nodes reject this machine, or a recovery may be needed because a majority
    is down. The command depends on how the application is installed. So it is given only if the application has a
    `home`, which is its directory on this machine.

    A recovery is not considered in three cases. A node is merely stopped, without a fault (Fact.STOPPED), and so can be
    started again. Or an absent voter may still be running. Or the voters name a leader that does not answer us.
    """
    application = view.application
    if view.leader_is_confirmed or application is None or not application.home:
        return
    service = application.service(application.home)
    knows_members = view.authority is not None  # some node has sent its list of members
    lacks_majority = knows_members and not view.majority_answers and view.unreached_leader is None
    may_need_recovery = lacks_majority and not any(problem.fact is Fact.STOPPED for problem in problems)
    if view.absent(view.nodes).rejecting:
        with_command = f", with `{service.stop}`" if service.stop else ""
        step = (
            "Check whether the other nodes still list this machine as a member. Only if they do not, stop the node on "
            f"this machine{with_command}. Then do not start it with its old data again, but let it join as a new "
            f"member. {service.stop_effect}"
        )
        yield Finding("", step.rstrip())
    elif service.stop and may_need_recovery and not _may_be_running(view.absent(view.voters)):
        stop = service.stop_advice("To stop a node, run on its machine")
        yield Finding("", f"Stop the remaining nodes only for a recovery. {stop}")


def _may_be_running(absent: Absent) -> bool:
    """Whether one of these nodes is silent or unusable. `about_those_not_down` has advice only for such nodes."""
    return bool(absent.about_those_not_down())
