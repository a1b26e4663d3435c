"""Rolling restarts and reboots beside the writers."""

import time
from concurrent.futures import ThreadPoolExecutor

from tests.aftermath.client import WEIGHT, Client
from tests.cluster.reboots import term
from tests.soak.production.cluster import DATABASE, HOSTS, Cluster
from tests.soak.production.runs import LIE, NEEDLESS, RIGHT, Finding, User

_MISSED_ROWS = 24_000  # 24 MB
# A leader sends the missed entries many times over, so on a link that stayed slow, the scene would take many minutes.
_SLOW_SECONDS = 40.0
_LONGEST_PAUSE_SECONDS = 3.0


def play_rolling_restart(user: User, is_slow: bool) -> tuple[str, list[Finding]]:
    """Return what happened, and the verdict. `is_slow`: one node has to catch up over a slow link."""
    cluster, name = user.cluster, "rolling-restart, slow" if is_slow else "rolling-restart"
    requests = user.home / "requests"
    requests.touch()
    first_term = term(cluster.directories.values())
    restarted: list[str] = []
    lies, slow_until = [], 0.0
    with ThreadPoolExecutor(1) as pool:
        words = "rolling-restart", "--yes", "--database", DATABASE, "--exec", 'echo "$NODE" >> requests'
        future = pool.submit(user.run, *words, seconds=300.0)
        while not future.done():
            for address in requests.read_text().split()[len(restarted) :]:
                cluster.stop(address, "SIGTERM")
                if not _commits(cluster):
                    lies.append(f"no writer committed for {_LONGEST_PAUSE_SECONDS:g} s after {address} went down")
                if is_slow and not restarted:
                    cluster.write_stock(_MISSED_ROWS)
                    for host in HOSTS.values():
                        cluster.switch.slow(host, HOSTS[address])
                    slow_until = time.monotonic() + _SLOW_SECONDS
                cluster.start(address)
                restarted.append(address)
            if 0.0 < slow_until < time.monotonic():
                cluster.switch.heal()
                slow_until = 0.0
            time.sleep(0.1)

    run, drained = future.result(), _undrain_by_hand(cluster)
    if run.code == 0 and (drained or sorted(restarted) != sorted(HOSTS)):
        lies.append(f"it has restarted {restarted}, and left {drained} drained")
    if lies:
        finding = Finding(name, LIE, "; ".join(lies), run)
    else:
        finding = Finding(
            name, NEEDLESS if run.code != 0 else RIGHT, f"it ended after {len(restarted)} of 3 nodes", run
        )
    elections = term(cluster.directories.values()) - first_term
    return f"{name}: {elections} elections in {run.ended - run.begun:.0f} s", [finding]


def _commits(cluster: Cluster) -> bool:
    """Whether the writers go on. The wait is also the time for which the node stays down."""
    time.sleep(0.5)  # for the answers that were on their way
    count, end = len(cluster.confirmed), time.monotonic() + _LONGEST_PAUSE_SECONDS
    while len(cluster.confirmed) == count and time.monotonic() < end:
        time.sleep(0.5)
    return len(cluster.confirmed) > count


def _undrain_by_hand(cluster: Cluster) -> list[str]:
    """Reset the weights, which mark drained nodes, for the next scene. Returns the nodes that had one."""
    drained = []
    for address, process in cluster.processes.items():
        if process.poll() is None:
            with Client(cluster, address) as client:
                if client.weight():
                    drained.append(address)
                    client.ask(WEIGHT, 0)
    return drained


def play_reboots(user: User) -> tuple[str, list[Finding]]:
    """Reboot each of five voters behind `drain --strict`. Returns what happened, and the verdicts.

    The elections of --strict hand the leadership to nodes that have restarted, and the first votes for those can get
    lost.
    """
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
    drained = Finding(name, RIGHT if _commits(cluster) else LIE, f"writes must go on without {address}", drain)
    cluster.start(address)
    undrain = user.run("undrain", "--yes", address)
    cluster.mend()
    return [drained, Finding("undrain", RIGHT if undrain.code == 0 else NEEDLESS, f"{address} was back", undrain)]
