"""A rolling restart takes no node down that the cluster needs, whatever the network does meanwhile."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

import pytest

from tests.cluster.reboots import Machines, restart
from tests.conftest import server_version
from tests.facts import Facts
from tests.partitions.sites import host, until

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from dqshell.config.sandbox import SandboxNode
    from tests.cli.program import Finished
    from tests.partitions.sites import Site

pytestmark = pytest.mark.slow


def at(site: Site, address: str) -> SandboxNode:
    return site.nodes[site.addresses.index(address)]


def states(done: Finished) -> list[str]:
    return [row["state"] for row in json.loads(done.stdout)]


def test_a_node_that_is_only_cut_off_for_a_while_has_not_restarted(site: Site, tmp_path: Path) -> None:
    def cut_off(address: str, _: object) -> None:
        node = at(site, address)
        site.cut_client(node)
        site.deafen(node)
        until(lambda: not site.named_leader(node), "it to miss the leader")
        site.heal()

    machines = Machines(tmp_path, cut_off)
    done = machines.rolling_restart("-s", site.servers, "--wait", "8", "--timeout", "0.5", "-f", "json")
    assert (done.code, states(done)) == (124, ["not restarted", "pending", "pending"]), done
    assert len(machines.asked) == 1


@pytest.mark.parametrize("fault", ["mute", "deafen"])
def test_it_stops_if_a_node_comes_back_behind_a_firewall(site: Site, tmp_path: Path, fault: str) -> None:
    def reboot(address: str, _: object) -> None:
        if len(machines.asked) == 1:
            getattr(site, fault)(at(site, address))
        restart(site, address)

    machines = Machines(tmp_path, reboot)
    done = machines.rolling_restart("-s", site.servers, "--wait", "6", "--timeout", "1")
    assert (done.code in (1, 124), done.stderr) == (True, Facts("error", machines.asked[0])), done
    assert len(machines.asked) == 1
    assert site.can_write()

    site.heal()
    restart(site, machines.asked[0])  # or TCP may take many seconds to repeat its attempts to connect
    until(lambda: all(site.named_leader(node) for node in site.nodes), "all to follow")
    done = machines.rolling_restart("-s", site.servers)
    assert (done.code, sorted(machines.asked)) == (0, site.addresses), done


def test_it_restarts_nothing_while_a_voter_is_mute(site: Site, tmp_path: Path) -> None:
    _, b, c = site.by_role()
    site.mute(c)
    machines = Machines(tmp_path, lambda address, _: restart(site, address))
    done = machines.rolling_restart("-s", site.servers, b.address)
    assert (done.code, done.stderr, machines.asked) == (7, Facts("not proven", c.address), []), done
    assert list(tmp_path.rglob("*.json")) == []


def test_the_node_of_this_machine_comes_last(new_site: Callable[..., Site], tmp_path: Path) -> None:
    site = new_site()
    for own in site.by_role():
        with site.switch.machines[own.address.rpartition(":")[0]].entered():
            done = Machines(tmp_path, print).rolling_restart("-s", site.servers, "--dry-run")
        assert done.stdout == Facts(f"3. {own.address}", f"{own.address} is on this machine"), done


def test_the_first_leader_that_comes_last_is_checked_again(site: Site, tmp_path: Path) -> None:
    if server_version() == (1, 18, 2):
        pytest.skip("no node may lead twice")
    own = site.by_role()[0]
    machines = Machines(tmp_path, lambda address, _: restart(site, address))
    with site.switch.machines[host(own)].entered():
        done = machines.rolling_restart("-s", site.servers, "-f", "json")
    assert (done.code, machines.asked[2:]) == (0, [own.address]), done
    assert json.loads(done.stdout)[1]["steps"] == [Facts(f"to {own.address}, then to {machines.asked[0]}")]
