"""Each of five voters is rebooted behind `drain --strict`, beside the writers.

The elections of --strict hand the leadership to nodes that have restarted, and the first votes for those can get lost.
"""

from __future__ import annotations

from tests.cluster.reboots import term
from tests.soak.production.cluster import DATABASE
from tests.soak.production.rolling_restart import commits
from tests.soak.production.runs import LIE, NEEDLESS, RIGHT, Finding, User


def play(user: User) -> tuple[str, list[Finding]]:
    """Return what happened, and the verdicts."""
    cluster = user.cluster
    first_term, first_write = term(cluster.directories.values()), len(cluster.waits)
    user.run(DATABASE, "SELECT 1")  # so that dqshell knows the database
    findings = [finding for address in cluster.hosts for finding in _reboot(user, address)]
    elections = term(cluster.directories.values()) - first_term
    retries = sum(finding.run.stderr.count("; trying") for finding in findings)
    pause = max((end - begun for begun, end in cluster.waits[first_write:]), default=0.0)
    return f"reboots: {elections} elections, {retries} repeated transfers, writers waited up to {pause:.1f} s", findings


def _reboot(user: User, address: str) -> list[Finding]:
    cluster, name = user.cluster, "drain --strict"
    drain = user.run("drain", "--strict", "--yes", address)
    if drain.code != 0:
        return [Finding(name, NEEDLESS, "all voters were in service", drain)]
    cluster.stop(address, "SIGTERM")
    drained = Finding(name, RIGHT if commits(cluster) else LIE, f"writes must go on without {address}", drain)
    cluster.start(address)
    undrain = user.run("undrain", "--yes", address)
    cluster.mend()
    return [drained, Finding("undrain", RIGHT if undrain.code == 0 else NEEDLESS, f"{address} was back", undrain)]
