"""Say in a few sentences what a plan changes. Its numbered steps and its arithmetic are in `Plan.lines`.

The user reads these sentences before confirming a change. For the removal of the leader of three voters:

    about_steps      This will move the leadership to 10.0.0.2:9001, then remove 10.0.0.1:9001 permanently.
    about_tolerance  Afterwards, the cluster has 2 voters, and none may fail.
"""

from __future__ import annotations

from ...driver import VOTER
from ...wording import counted, listed, plural
from ..status.quorum import QuorumState
from .plan import AssignStep, Plan, TransferStep

_BY_ROLL_CALL = "that the other voters can commit, by adding and removing a temporary spare."


def about_steps(plan: Plan, subject: str = "") -> list[str]:
    """The steps in their order. `subject` is the address of the node that the preceding text was about.

    If a step is about the node that was named just before, that node is called "it".
    """
    # After a sentence about a node, "This will move the leadership" would seem to be a result of that node's state.
    actor = "dqshell" if subject and plan.has_check else "This"
    sentences: list[list[str]] = [[]]  # the clauses of each
    for step in plan.steps:
        if isinstance(step, TransferStep) and step.is_check:
            leaders = ", then to ".join(step.next_leaders)
            sentences += [[f"move the leadership to {leaders}, to check that the voters can elect each other"], []]
        else:
            is_removal = isinstance(step, AssignStep) and step.role is None
            clause = f"remove {step.address} permanently" if is_removal else step.words.planned
            sentences[-1].append(clause.replace(subject, "it") if step.address == subject else clause)
        subject = step.address
    texts = [", then ".join(clauses) for clauses in sentences if clauses]
    texts = [f"It will then {text}." if number else f"{actor} will {text}." for number, text in enumerate(texts)]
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
    away = [one.address for one in plan.after if one.id == plan.leaves or (one.drained and one.role == VOTER)]
    if away:
        return f"While {listed(away)} {plural(len(away), 'is', 'are')} down, {others_may_fail(after)}."
    voters = f"Afterwards, the cluster has {counted(after.voters, 'voter')}"
    if after.online < after.voters:
        return f"{voters}, with {after.voters - after.online} offline, and {others_may_fail(after)}."
    return f"{voters}, and {after.tolerates or 'none'} may fail."


def others_may_fail(quorum_state: QuorumState) -> str:
    if quorum_state.tolerates <= 0:
        return "no other voter may fail"
    return f"the cluster survives the failure of {counted(quorum_state.tolerates, 'other voter')}"
