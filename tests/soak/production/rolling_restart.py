"""A rolling restart beside the writers, during which one node may have to catch up over a slow link."""

from __future__ import annotations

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


def play(user: User, is_slow: bool) -> tuple[str, list[Finding]]:
    """Return what happened, and the verdict."""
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
                if not commits(cluster):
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


def commits(cluster: Cluster) -> bool:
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
