"""Say in a few sentences what a plan changes. Its numbered steps and its arithmetic are in `Plan.lines`.

The user reads these sentences before confirming a change. For the removal of the leader of three voters:

    about_steps      This will move the leadership to 10.0.0.2:9001, then remove 10.0.0.1:9001 permanently.
    about_tolerance  Afterwards, the cluster has 2 voters, and none may fail.
"""

from __future__ import annotations

from ...driver import VOTER
from ...wording import counted
from ..status.quorum import QuorumState
from .plan import AssignStep, Plan

_BY_ROLL_CALL = "that the other voters can commit, by adding and removing a temporary spare."


def about_steps(plan: Plan, subject: str = "") -> list[str]:
    """The steps in their order. `subject` is the address of the node that the preceding text was about.

    If a step is about the node that was named just before, that node is called "it". Beside a round of elections,
    which names several nodes, that would be unclear.
    """
    clauses = []
    for step in plan.steps:
        is_removal = isinstance(step, AssignStep) and step.role is None
        clause = f"remove {step.address} permanently" if is_removal else str(step)
        clauses.append(clause.replace(subject, "it") if step.address == subject and not plan.has_check else clause)
        subject = step.address
    texts = [f"This will {', then '.join(clauses)}."] if clauses else []
    if plan.roll_calls:
        texts.append(f"{'Before that, dqshell' if texts else 'dqshell'} checks {_BY_ROLL_CALL}")
    return texts


def about_tolerance(plan: Plan) -> str:
    """How many voters may fail afterwards; "" if the plan does not change that, or loses the quorum."""
    before, after = QuorumState(plan.before), QuorumState(plan.meanwhile)
    is_unchanged = (after.voters, after.tolerates) == (before.voters, before.tolerates)
    voter_goes_down = any(one.id == plan.leaves and one.role == VOTER for one in plan.after)
    if not after.works or (is_unchanged and not voter_goes_down):
        return ""
    if plan.those_down:
        return f"While {plan.those_down}, {others_may_fail(after)}."
    voters = f"Afterwards, the cluster has {counted(after.voters, 'voter')}"
    if after.online < after.voters:
        return f"{voters}, with {after.voters - after.online} offline, and {others_may_fail(after)}."
    return f"{voters}, and {after.tolerates or 'none'} may fail."


def others_may_fail(quorum_state: QuorumState) -> str:
    if quorum_state.tolerates <= 0:
        return "no other voter may fail"
    return f"the cluster survives the failure of {counted(quorum_state.tolerates, 'other voter')}"
