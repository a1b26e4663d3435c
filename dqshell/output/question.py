"""Ask for confirmation before a change, and check afterwards that it is still the same cluster.

A question may wait for hours. If the user is asked "Remove 10.0.0.3:9001?", and another voter fails before the answer,
the yes was given for a cluster that no longer exists. So the nodes are probed again after the answer, and the change is
refused if the difference matters:

    confirm_plan          for a change of members or roles; its `Approval` knows which differences matter to the plan
    confirm_for_database  for a change of data, such as a restore; it only matters whether the cluster was rebuilt

A `View` is the state of all nodes at one time, and a `Target` says how to reach them.
"""

from collections.abc import Sequence
from contextlib import nullcontext

from ..cluster.planning.approval import Approval, check_same_cluster
from ..cluster.planning.recheck import noticing_a_rebuild, probe_after_answer
from ..cluster.status.cluster_probe import once_led, probe
from ..cluster.status.cluster_view import View
from ..cluster.status.poller import STEP_TIMEOUT_SECONDS
from ..cluster.status.target import Target
from ..driver import Session
from .console import Console


def confirm_plan(
    question: str | None,
    approval: Approval,
    view: View,
    console: Console,
    target: Target,
    summary: Sequence[str] = (),
) -> View:
    """Ask the question, if there is one, about a plan that was made from `view`. Returns the cluster afterwards.

    `summary` is the plan in a few lines. Raises Refused if the user declines, or if the plan no longer fits the
    cluster. Raises NoLeader if no leader is found after the answer.
    """
    waits = question is not None and console.will_ask
    # This keeps a connection to each voter while the question waits. If all are closed afterwards, the cluster may have
    # been rebuilt, and the change is refused.
    with noticing_a_rebuild(view, target.network) if waits else nullcontext():
        if question is not None:
            console.confirm(question, summary)
        else:
            for line in summary:
                console.narrate(line)
    return probe_after_answer(approval, target, console)


def confirm_for_database(question: str, console: Console, session: Session) -> None:
    """Ask before a change of the data. Raises Refused, also if the cluster was rebuilt while the question waited.

    Other changes of the members do not matter to the data.
    """
    if not console.will_ask:
        console.confirm_change(question, session)
        return
    target = Target.of(session)
    before = probe(target, until=once_led(STEP_TIMEOUT_SECONDS))
    with noticing_a_rebuild(before, target.network):
        console.confirm_change(question, session)
    if now := probe(target, until=once_led(STEP_TIMEOUT_SECONDS)).members():
        check_same_cluster(before.members(), now)
