"""Name the next step for a plan that is refused.

With three voters, of which 10.0.0.3:9001 is down, a drain of 10.0.0.2:9001 is refused, because the quorum would be lost
once that node goes down, too. The refusal says all that is wrong, and its advice is "Start 10.0.0.3:9001 first." If the
voters have several kinds of trouble, the advice is for the most urgent one, and the next attempt names the next one.

A member is `drained_here` if this user has drained it on this machine, and its `marker` is its drain marker, which it
loses when it restarts. `plan.leaves` is the id of the member that goes down after the steps.
"""

from collections.abc import Sequence

from ...driver import VOTER
from ...driver.routing.advice.absent import Presence
from ...shell_command import shell_command
from ...wording import listed
from ..status.quorum import Member
from .plan import AddStep, Plan


def remedy(plan: Plan) -> str:
    """The advice for a plan that has dangers."""
    for step in plan.steps:
        if isinstance(step, AddStep) and not step.newcomer.online:
            return f"Start {step.address} first." if step.presence is Presence.DOWN else step.newcomer.how_to_get_back
    return repair_of_voters(plan) or "Add another voter first."


def repair_of_voters(plan: Plan) -> str:
    """The advice for the members that vote before or during the plan; "" if nothing is wrong with them.

    A restart takes a voter away, so it is advised only when all of them answer, and only for one at a time.
    """
    promoted = {one.id for one in plan.new_voters}
    voters = [one for one in plan.before if (one.role == VOTER or one.id in promoted) and one.id != plan.leaves]

    def those_that_are(*presences: Presence) -> str:
        return listed([one.address for one in voters if one.presence in presences])

    # A node that still has its drain marker may be shutting down. To undrain it would only hide that.
    if in_maintenance := [one.address for one in voters if one.drained_by_others]:
        return f"Wait until the maintenance of {listed(in_maintenance)} has ended."
    if down := those_that_are(Presence.DOWN):
        return f"Start {down} first."
    if silent := those_that_are(Presence.SILENT):
        return f"Get {silent} to answer first. A silent node may be busy or frozen, so wait for it, or restart it."
    if unfit := those_that_are(Presence.UNUSABLE, Presence.CUT_OFF):
        return (
            "A node that has just been restarted may still be catching up, so try again in a minute. If this lasts, "
            f"run `{shell_command('dqshell', 'health')}` to see what is wrong with {unfit}."
        )
    if replaced := those_that_are(Presence.REPLACED):
        return f"Remove {replaced} from the cluster first."
    return _end_of_maintenance(voters)


def _end_of_maintenance(voters: Sequence[Member]) -> str:
    """The advice for voters that all answer, but may be drained, or need a restart."""
    if restarted := [one.address for one in voters if one.drained and one.marker is None]:
        return f"Undrain {listed(restarted)} first."
    if marked := [one.address for one in voters if one.drained]:
        return f"Restart and undrain {marked[0]} first."
    if harmed := [one.address for one in voters if one.needs_restart and not one.leads]:
        return f"Restart {harmed[0]} first."
    return ""


def voters_in_the_way(plan: Plan) -> list[Member]:
    """The absent voters, if the plan promotes a node and would be safe once they are removed; otherwise none.

    They may be gone for good. Silent voters count, because a machine that is switched off is silent. Drained voters do
    not count, because they are expected back.
    """
    absent = [one for one in plan.before if one.presence in (Presence.DOWN, Presence.SILENT) and not one.drained]
    gone = [one for one in absent if one.role == VOTER and one.id != plan.leaves]
    remaining = [one for one in plan.before if one not in gone]
    return gone if plan.new_voters and not Plan(remaining, plan.steps, plan.leaves).dangers else []
