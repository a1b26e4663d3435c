"""Gather what `health` says about a database that has Kubernetes' table.

dqlite can be healthy while Kubernetes is not. So `health` also reads the table `kine`, and reports:

    a volume that is about to be erased, because its claim is being deleted     ending_claims.py
    controllers that do not react to changes, or leases that nobody renews      stalled_watch.py
    replaced rows that pile up, because compaction has fallen behind            compaction.py
"""

from time import time

from ...cluster.status.cluster_view import View
from ...cluster.status.health_findings import HealthFindings
from ...cluster.status.restart_advice import advise_restart
from ...driver.node.connection import Connection
from ...driver.routing.advice.finding import Finding
from ...shell_command import shell_command
from ...wording import counted
from .compaction import compaction_of
from .ending_claims import ending_claims, rescues
from .kine import Kine
from .stalled_watch import NO_MANAGER, Cause, lease_activity, stalled_watch


def health_findings(connection: Connection, view: View) -> HealthFindings:
    """Check the table, which takes only a few short queries if all is well. Raises Error."""
    kine = Kine(lambda sql, params: connection.query(sql, params).fetchall(), view.application)
    found = HealthFindings()
    claims = ending_claims(kine)
    if claims.unreadable:
        unreadable = counted(claims.unreadable, "claim")
        found.unchecked.append(f"whether volumes are about to be erased: {unreadable} cannot be decoded")
    causes: list[Cause | None] = [*rescues(claims.found.values())]
    leases = lease_activity(kine)
    if leases.time is not None:  # the time of the last renewal; without one, a stall cannot be judged
        causes += [stalled_watch(kine), leases.silence(time())]
        if not leases.has_manager:
            found.unchecked.append(NO_MANAGER)
    for cause in filter(None, causes):
        advice = cause.advice
        if cause.restarts_nodes:  # the table does not tell on which node the watch has stalled, hence None
            advice = advise_restart(view, None, advice, is_fault_seen=False)
        findings = found.warnings if cause.is_warning else found.problems
        findings.append(Finding(cause.what, advice))
    compaction = compaction_of(kine)
    if compaction.is_behind:
        top = shell_command("dqshell", "kube", "top")
        found.problems.append(Finding(f"Kubernetes' {compaction}", f"`{top}` says what to do"))
    return found
