"""Rolling restarts of clusters whose programs change the roles themselves: LXD, and go-dqlite's app."""

from __future__ import annotations

import json
import time
from contextlib import ExitStack
from typing import TYPE_CHECKING

import pytest

from tests.cli.program import within
from tests.cluster.reboots import Machines, term
from tests.conftest import reserved_ports
from tests.driver.nodes import wait_until
from tests.facts import Facts
from tests.peers.conftest import Member, demand_lxd, form_lxd_cluster, lxd_daemon
from tests.twin.campaign import all_scenes
from tests.twin.scene import SOUND, judge

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path
    from subprocess import Popen

    from tests.peers.conftest import GoNode

pytestmark = [pytest.mark.peers, pytest.mark.timeout(600)]

# The number of nodes, and the most elections. Three nodes need three quorum checks. Each costs one election, and a
# second one if a busy machine makes the handover slow; one more may bring the leadership to the best voter in the end.
# Of five nodes, stand-bys take the votes, so nothing is checked, and only the leader hands over.
# tests/cluster/verdicts/test_elections.py has the exact counts, on the simulated clock.
SIZES = [(3, 3 * 2 + 1), (5, 1)]


@pytest.fixture
def processes() -> Iterator[dict[str, Popen[bytes]]]:
    """The running process of each node, by its address."""
    running: dict[str, Popen[bytes]] = {}
    yield running
    for process in running.values():
        process.kill()
        process.wait()


def roles(way: Sequence[str], **variables: str) -> dict[str, tuple[str, int]]:
    """The role and the weight of each node, by its address."""
    rows = json.loads(within(*way, "nodes", "-f", "json", **variables).stdout)
    return {row["address"]: (row["role"], row["weight"]) for row in rows}


def settled_roles(way: Sequence[str], size: int, **variables: str) -> dict[str, tuple[str, int]]:
    wanted = sorted([*[("voter", 0)] * 3, *[("stand-by", 0)] * (size - 3)])
    wait_until(lambda: sorted(roles(way, **variables).values()) == wanted, "the roles do not settle", 120)
    return roles(way, **variables)


def shut_down(process: Popen[bytes]) -> None:
    time.sleep(1.0)  # the machine stops its workloads first
    process.terminate()
    process.wait(120)


@pytest.mark.parametrize(("size", "most"), SIZES)
def test_go_dqlite(size: int, most: int, go_node: GoNode, processes: dict[str, Popen[bytes]], tmp_path: Path) -> None:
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
        assert term(homes.values()) - first_term <= most, done
        assert roles(way) == before, done


def test_lxd_with_a_stand_by_and_slow_shutdowns_stays_online() -> None:
    report = judge(all_scenes()["lxd/4/brief/rolling-restart"])
    assert report.verdict == SOUND, str(report)


def test_lxd_with_three_members(processes: dict[str, Popen[bytes]], tmp_path: Path) -> None:
    size, most = SIZES[0]
    demand_lxd()
    with ExitStack() as stack:
        port = stack.enter_context(reserved_ports())
        members = {}
        for number in range(1, size + 1):
            address = f"127.0.0.{20 + number}:{port}"
            processes[address] = lxd_daemon(tmp_path, number)
            members[address] = Member(tmp_path / f"m{number}", address, processes[address])
        first = form_lxd_cluster(list(members.values()))

        def reboot(address: str, _: object) -> None:
            shut_down(processes[address])
            processes[address] = lxd_daemon(tmp_path, list(members).index(address) + 1)

        machines = Machines(tmp_path / "state", reboot)
        way, where = ("-C", "lxd"), {"LXD_DIR": str(first.home)}
        directories = [member.home / "database" / "global" for member in members.values()]
        before, first_term = settled_roles(way, size, **where), term(directories)
        words = "--stable", "1", "--exec", f'echo "<$NODE_NAME>"; {machines.command}'
        done = machines.rolling_restart(*way, *words, **where)
        assert (done.code, sorted(machines.asked)) == (0, sorted(members)), done
        assert done.stderr == Facts(*(f"<m{number}>" for number in range(1, size + 1)))
        assert term(directories) - first_term <= most, done
        assert roles(way, **where) == before, done
        first.lxc("profile", "create", "afterwards")
