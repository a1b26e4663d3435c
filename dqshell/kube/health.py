"""Gather what `health` says about a database that has Kubernetes' table."""

from __future__ import annotations

from time import time

from ..applications import Application
from ..cluster.status.application_health import ApplicationFindings
from ..system.shell_command import shell_command
from ..wording import counted
from .compaction import compaction_of
from .ending_claims import ending_claims, rescues
from .stall import NO_MANAGER, Query, pulse_of, stall_of


def health_findings(query: Query, application: Application | None) -> ApplicationFindings:
    """Takes a few short queries if all is well. Raises Error."""
    found = ApplicationFindings()
    claims = ending_claims(query)
    for rescue in rescues(claims.found.values()):
        findings = found.problems if rescue.loses_data else found.warnings
        findings.append(str(rescue))
    if claims.unreadable:
        unreadable = counted(claims.unreadable, "claim")
        found.unchecked.append(f"whether volumes are about to be erased: {unreadable} cannot be decoded")
    pulse = pulse_of(query)
    if pulse.time is not None:
        if stall := stall_of(query, application):
            found.problems.append(f"{stall.what} {stall.advice}")
        # Only a warning: dqlite is well, and the API servers may have been stopped on purpose.
        if silence := pulse.silence(time()):
            found.warnings.append(f"{silence.what} {silence.advice}")
        if not pulse.has_manager:
            found.unchecked.append(NO_MANAGER)
    compaction = compaction_of(query)
    if compaction.is_behind:
        found.problems.append(f"Kubernetes' {compaction}: {shell_command('dqshell', 'kube', 'top')} says what to do")
    return found
