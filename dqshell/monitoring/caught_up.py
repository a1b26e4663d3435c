"""Tell for `health --write` whether each voter and stand-by has caught up.

A write is committed once a majority has it, so its success says nothing about a node that lags. A roll call does (see
cluster/readiness/roll_call.py). It comes after the test write has committed, because a cluster that cannot commit would
keep its temporary spare.
"""

from __future__ import annotations

from .. import temporary_spare
from ..cluster.readiness.roll_call import call_roll
from ..cluster.status.agreement import about
from ..cluster.status.health_findings import HealthFindings
from ..cluster.status.node import View
from ..cluster.status.target import Target
from ..driver import SPARE, VOTER, Listener
from ..driver.routing.advice.absent import run_health_on
from ..driver.routing.advice.finding import Finding
from ..errors import NoLeader, Refused


def who_has_caught_up(
    view: View, target: Target, listener: Listener, seconds: float, findings: HealthFindings
) -> dict[str, bool | None]:
    """Whether each voter and stand-by has caught up within `seconds`, by address; None for one that cannot be asked.

    A voter that lags is added to the problems of `findings`, and a stand-by to the warnings.
    """
    nodes = [node for node in view.nodes if node.role not in (None, SPARE)]
    caught_up: dict[str, bool | None] = dict.fromkeys(node.address for node in nodes)
    online = [node.address for node in nodes if node.is_online]
    try:
        roll = call_roll(online, len(online), target, listener, seconds)
    except (Refused, NoLeader) as error:
        findings.problems.append(Finding(f"the roll call has failed: {error.reason}", error.advice))
        return caught_up
    finally:
        listener.waiting("")
    # The roll call has removed a leftover, if there was one.
    findings.problems = [problem for problem in findings.problems if problem.subject != temporary_spare.ADDRESS]
    for address, why in roll.absent.items():
        step = (
            "Take no other node down until it has caught up. If it has just restarted, repeat this command with a "
            f"longer --wait. Otherwise, {run_health_on([address])}."
        )
        node = view.find(address)
        kind = findings.problems if node.role == VOTER else findings.warnings
        kind.append(about(node, f"has not caught up within {seconds:g} s: it {why}", step))
    return caught_up | dict.fromkeys(roll.present, True) | dict.fromkeys(roll.absent, False)
