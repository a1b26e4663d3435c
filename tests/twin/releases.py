"""Clusters whose nodes run different releases of libdqlite, as they do during an upgrade.

    with mixed_cluster("trixie", "trixie", "forky") as cluster:    # a Sandbox, of which node 1 leads
        upgrade(cluster, 2, "forky")

A release is "system" (1.11.1 on Debian 12), "trixie" (1.18.1), "forky" (1.18.7), or a launcher such as
"env LD_LIBRARY_PATH=/opt/dqlite/lib". A node keeps its release, whoever restarts it. The nodes take their snapshots
when libdqlite wants to, also on the releases for which a sandbox postpones them.

Such a test does not depend on DQSHELL_TEST_LAUNCHER. Mark it `servers(since="1.18.3")`, so that CI runs it only once.
"""

import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from dqshell.sandbox import processes
from dqshell.sandbox.local import Sandbox
from dqshell.sandbox.node import LIBRARIES
from tests import snapshots
from tests.aftermath import check
from tests.conftest import ROOT, UNHURRIED_MS


def launcher_of(release: str) -> list[str]:
    """The words that run an interpreter on a release. Skips the test if the release has not been fetched."""
    if release == "system":
        return []
    if release not in ("trixie", "forky"):
        return shlex.split(release)
    servers = ROOT / ".servers" / release
    if not (servers / "ready").exists():
        pytest.skip("the libdqlite of trixie or forky has not been fetched (./dev servers)")
    libraries = next(path.parent for name in LIBRARIES for path in servers.glob(f"root/usr/lib/*/{name}"))
    return [str(next(libraries.glob("ld-linux*"))), "--library-path", str(libraries)]


@contextmanager
def mixed_cluster(*releases: str, spares: int = 0, latency_ms: int = UNHURRIED_MS) -> Iterator[Sandbox]:
    """A node for each of these releases. All are voters, but for the last `spares`."""
    # The arguments are: python -IS node.py ID ADDRESS DIRECTORY LATENCY NUMBER.
    cases = "".join(f"{number}) {_script(release)};; " for number, release in enumerate(releases, 1))
    launcher = ["sh", "-c", f'[ ! -e "$6.release" ] || . "$6.release"; case $8 in {cases}esac', "sh"]
    with check.cluster_in_memory(len(releases) - spares, launcher, spares=spares, latency_ms=latency_ms) as cluster:
        yield cluster


def install(cluster: Sandbox, number: int, release: str) -> None:
    """Let a node run a release from its next start on."""
    Path(f"{cluster.nodes[number - 1].home}.release").write_text(_script(release))


def upgrade(cluster: Sandbox, number: int, release: str) -> None:
    """Stop a node if it runs, and start it on a release. If it was the leader, the others have yet to elect one."""
    install(cluster, number, release)
    if cluster.nodes[number - 1].home in processes.find(cluster.directory):
        cluster.stop(number)
    cluster.start(number)


def _script(release: str) -> str:
    return f'exec {shlex.join(snapshots.launcher(launcher_of(release)))} "$@"'
