"""Gather what `health` says about a database that has Kubernetes' table.

dqlite can be healthy while Kubernetes is not. So `health` also reads the table `kine`, and reports:

    a volume that is about to be erased, because its claim is being deleted     ending_claims.py
    controllers that do not react to changes, or leases that nobody renews      stall.py
    replaced rows that pile up, because compaction has fallen behind            compaction.py
"""

from __future__ import annotations

from time import time

from ...cluster.status.health_findings import HealthFindings
from ...cluster.status.node import View
from ...cluster.status.restart_advice import advise_restart
from ...driver.routing.advice.finding import Finding
from ...shell_command import shell_command
from ...wording import counted
from .compaction import compaction_of
from .ending_claims import ending_claims, rescues
from .kine import Query
from .stall import NO_MANAGER, lease_activity, stall_of


def health_findings(query: Query, view: View) -> HealthFindings:
    """Check the table, which takes only a few short queries if all is well. Raises Error."""
    found = HealthFindings()
    claims = ending_claims(query)
    for rescue in rescues(claims.found.values()):
        findings = found.problems if rescue.loses_data else found.warnings
        findings.append(Finding(rescue.what, f"{rescue.cure}\n  {rescue.command}"))
    if claims.unreadable:
        unreadable = counted(claims.unreadable, "claim")
        found.unchecked.append(f"whether volumes are about to be erased: {unreadable} cannot be decoded")
    leases = lease_activity(query)
    if leases.time is not None:  # the time of the last renewal; without one, a stall cannot be judged
        if stall := stall_of(query, view.application):
            advice = stall.advice
            if stall.restarts_nodes:  # the table does not tell on which node the watch has stalled, hence None
                advice = advise_restart(view, None, advice, is_fault_seen=False)
            found.problems.append(Finding(stall.what, advice))
        # Only a warning: dqlite is well, and the API servers may have been stopped on purpose.
        if silence := leases.silence(time()):
            found.warnings.append(Finding(silence.what, silence.advice))
        if not leases.has_manager:
            found.unchecked.append(NO_MANAGER)
    compaction = compaction_of(query)
    if compaction.is_behind:
        top = shell_command("dqshell", "kube", "top")
        found.problems.append(Finding(f"Kubernetes' {compaction}", f"`{top}` says what to do"))
    return found
