"""Rolling restarts of clusters whose programs change the roles themselves: LXD, and go-dqlite's app."""

import json
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from subprocess import Popen

import pytest

from tests.cli.program import within
from tests.cluster.reboots import Machines, term
from tests.conftest import reserved_ports
from tests.driver.nodes import wait_until
from tests.peers.conftest import GoNode
from tests.twin.campaign import all_scenes
from tests.twin.scene import SOUND, judge

pytestmark = [pytest.mark.peers, pytest.mark.timeout(600)]


@pytest.fixture
def processes() -> Iterator[dict[str, Popen[bytes]]]:
    """The running process of each node, by its address."""
    running: dict[str, Popen[bytes]] = {}
    yield running
    for process in running.values():
        process.kill()
        process.wait()


def roles(way: Sequence[str]) -> dict[str, tuple[str, int]]:
    """The role and the weight of each node, by its address."""
    rows = json.loads(within(*way, "nodes", "-f", "json").stdout)
    return {row["address"]: (row["role"], row["weight"]) for row in rows}


def settled_roles(way: Sequence[str], size: int) -> dict[str, tuple[str, int]]:
    wanted = sorted([*[("voter", 0)] * 3, *[("stand-by", 0)] * (size - 3)])
    wait_until(lambda: sorted(roles(way).values()) == wanted, "the roles do not settle", 120)
    return roles(way)


def shut_down(process: Popen[bytes]) -> None:
    time.sleep(1.0)  # the machine stops its workloads first
    process.terminate()
    process.wait(120)


@pytest.mark.parametrize("size", [3, 5])
def test_go_dqlite(size: int, go_node: GoNode, processes: dict[str, Popen[bytes]], tmp_path: Path) -> None:
    with reserved_ports() as port:
        homes = {f"127.0.0.1:{port + number}": tmp_path / f"node{number}" for number in range(size)}
        for address, home in homes.items():
            processes[address] = go_node.start(home, address, list(processes)[:1])
        way = "-s", ",".join(homes), "-c", go_node.pair.cert, "-k", go_node.pair.key
        assert within(*way, "demo", "CREATE TABLE t (n)").code == 0

        def reboot(address: str, _: object) -> None:
            shut_down(processes[address])
            processes[address] = go_node.start(homes[address], address)

        machines = Machines(tmp_path / "state", reboot)
        before, first_term = settled_roles(way, size), term(homes.values())
        done = machines.rolling_restart(*way, "--database", "demo", "--stable", "1")
        assert (done.code, sorted(machines.asked)) == (0, sorted(homes)), done
        assert term(homes.values()) - first_term <= 2, done  # one handover, whose election a busy machine may repeat
        assert roles(way) == before, done


def test_lxd_with_a_stand_by_and_slow_shutdowns_stays_online() -> None:
    report = judge(all_scenes()["lxd/4/brief/rolling-restart"])
    assert report.verdict == SOUND, str(report)
