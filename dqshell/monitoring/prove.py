"""Hold the elections of `health --prove`, after the user has agreed.

A voter that answers us may still be unable to commit, for example if a firewall separates it from the other voters.
Only a voter that a majority follows can become the leader, so passing the leadership to each voter in turn shows that.
"""

from ..cluster.leadership import elections
from ..cluster.leadership.old_leader import no_database
from ..cluster.leadership.transfer import consequences, needing_lock, without_database
from ..cluster.planning import drain_records
from ..cluster.planning.approval import Approval
from ..cluster.planning.known_databases import about_unprotected
from ..cluster.planning.plan import Plan, TransferStep
from ..cluster.planning.recheck import under_approval
from ..cluster.status.cluster_view import View
from ..cluster.status.elections_result import ElectionsResult
from ..cluster.status.target import reusing_connections
from ..output.console import Console
from ..output.question import confirm_plan
from .context import CommandContext


def prove_quorum(context: CommandContext, view: View) -> ElectionsResult:
    """Ask, then pass the leadership to each voter. Drained ones are left out, because they may go down."""
    assert view.leader is not None
    console, target = context.console, context.target
    policy = context.policy()
    members = drain_records.with_recorded_drains(policy.members(view))
    next_leaders = [one.address for one in elections.in_turn(elections.candidates(members), members, target.network)]
    ids = {member.address: member.id for member in members}
    steps = [TransferStep(ids[address], address, ids[view.leader.address]) for address in next_leaders]
    approval = Approval(Plan(members, steps), was_asked=console.will_ask)
    with reusing_connections(target) as reusing:
        if lacking := without_database(approval.plan.former_leaders, view, reusing.network, policy):
            leader = view.leader.address
            refusal = no_database(policy).refusal(lacking[0], is_optional=True)
            return _reported(ElectionsResult({leader: set()}, leaders=[leader], withheld=refusal), console)
        needs_locks = needing_lock(approval.plan.former_leaders, view, reusing.network)
        if needs_locks and (line := about_unprotected(view, reusing.network, policy)):
            console.notice(line)
        if next_leaders:
            what_then = consequences(approval.plan.former_leaders, reusing.network).removesuffix(".")
            question = f"Move the leadership to {', then to '.join(next_leaders)}. {what_then}"
            confirm_plan(question, approval, view, console, reusing)
        with under_approval(approval, reusing, console, policy):
            proof = elections.lead_in_turn(next_leaders, reusing, console, policy)
    if proof.has_moved:
        context.leadership_moved()
    return _reported(proof, console)


def _reported(proof: ElectionsResult, console: Console) -> ElectionsResult:
    if proof.withheld is not None:
        console.caveat(f"it is not proven that all voters can commit: {proof.withheld.reason}. {proof.withheld.advice}")
    return proof
