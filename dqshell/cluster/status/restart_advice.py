"""Decide whether a finding may advise the restart of a running node.

While the cluster tolerates no failure, the restart of a voter stops it. It then stays down if the real fault is on
another voter, such as a full disk, because applications need a working quorum to start. So members that are down or
drained must come back first. If all members are in service, the restart is advised at once only if the fault was seen
on the node itself. Otherwise the user should first check the other machines.

For example, a check of `health` wants to say "restart 10.0.0.1:9001", but 10.0.0.3:9001, one of three voters, is down.
`advise_restart` then replaces that advice: keep the node running, and first bring 10.0.0.3:9001 back.
"""

from ...driver import VOTER
from ...driver.routing.advice.absent import health_elsewhere
from ...wording import listed
from .cluster_view import Node, View
from .quorum import QuorumState, without_drained


def advise_restart(view: View, node: Node | None, advice: str, *, is_fault_seen: bool) -> str:
    """The `advice` to restart a node, with what must come before it; or what to do instead.

    `advice`: whole sentences, which may end with a command. `node`: None if it may be any voter. `is_fault_seen`: the
    fault was seen on this node, and is not only inferred from its effects.
    """
    if not _stops_the_cluster(view, node):
        return advice
    members = view.members()
    lacks_third_voter = len(view.voters) < 3 and len(members) >= 3  # an application may demote an absent member
    could_vote = [one for one in members if one.role == VOTER or lacks_third_voter]
    others = [one for one in could_vote if node is None or one.id != node.id]
    away = [one.address for one in others if one.drained or not one.online]
    if is_fault_seen and away:
        return (
            f"The quorum needs this node, so keep it running. First bring {listed(away)} back into service, or remove "
            "any member that is lost for good. Then check again."
        )
    if is_fault_seen or len(members) == 1:
        return f"The cluster tolerates no failure, so it is down during the restart. {advice}"
    health = health_elsewhere(view.application.name if view.application else "")
    first = f"First run `{health}` on the other machines, and mend what it finds there"
    if away:
        return (
            f"The cluster tolerates no further failure, so take no running voter down. {first}. If it finds nothing, "
            f"bring {listed(away)} back into service, or remove any member that is lost for good. Then check again"
        )
    # With one or two voters, no better moment will come.
    return (
        f"The cluster tolerates no failure, so it is down during a restart. {first}. Do the following only if it "
        f"finds nothing. {advice}"
    )


def restart_command(view: View) -> str:
    """Sentences that end with the application's command to restart a node; "" if that is not known."""
    application = view.application
    if application is None or not application.home:  # `home` tells how the application is installed
        return ""
    lead = "The machine needs no reboot. To restart the node, run this on its machine"
    return application.service(application.home).restart_advice(lead)


def _stops_the_cluster(view: View, node: Node | None) -> bool:
    """Whether too few voters are left without this node, or without any one voter if `node` is None.

    Drained voters are not counted, because they may go down at any time.
    """
    if node is not None and (node.role != VOTER or not node.is_online):
        return False
    others = QuorumState(without_drained(view.members(), node.id if node else None))
    return others.tolerates < 1 if node is None else not others.works
