"""A rolling restart takes no node down that the cluster needs, whatever the network does meanwhile."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from dqshell.config.sandbox_file import SandboxNode
from tests.cli.program import Finished
from tests.cluster.reboots import Machines, restart
from tests.facts import Facts
from tests.partitions.sites import DEFAULT_TIMING, Site, until

pytestmark = pytest.mark.slow


def arguments(site: Site) -> list[str]:
    """The servers, and a database that exists, whose lock allows a handover."""
    site.fill("library", 0)
    return ["-s", site.servers, "--database", "library"]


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
    done = machines.rolling_restart(*arguments(site), "--wait", "8", "--timeout", "0.5", "-f", "json")
    assert (done.code, states(done)) == (124, ["not restarted", "pending", "pending"]), done
    assert len(machines.asked) == 1


@pytest.mark.timing
@pytest.mark.parametrize("fault", ["mute", "deafen"])
def test_it_stops_if_a_node_comes_back_behind_a_firewall(
    new_site: Callable[..., Site], tmp_path: Path, fault: str
) -> None:
    site = new_site(latency_ms=DEFAULT_TIMING)

    def reboot(address: str, _: object) -> None:
        if len(machines.asked) == 1:
            getattr(site, fault)(at(site, address))
        restart(site, address)

    machines = Machines(tmp_path, reboot)
    done = machines.rolling_restart(*arguments(site), "--wait", "6", "--timeout", "1")
    assert (done.code, done.stderr) == (124, Facts("error", machines.asked[0])), done
    assert len(machines.asked) == 1
    assert site.can_write()

    site.heal()
    restart(site, machines.asked[0])  # or TCP may take many seconds to repeat its attempts to connect
    until(lambda: all(site.named_leader(node) for node in site.nodes), "all to follow")
    done = machines.rolling_restart(*arguments(site))
    assert (done.code, sorted(machines.asked)) == (0, site.addresses), done


def test_it_restarts_nothing_while_a_voter_lags(site: Site, tmp_path: Path) -> None:
    _, b, c = site.by_role()
    site.slow(c)
    site.fill("library")
    machines = Machines(tmp_path, lambda address, _: restart(site, address))
    done = machines.rolling_restart("-s", site.servers, "--wait", "3", b.address)
    assert (done.code, done.stderr, machines.asked) == (7, Facts(f"{c.address} has not stored"), []), done
    assert list(tmp_path.rglob("*.json")) == []


def test_the_node_of_this_machine_comes_last(new_site: Callable[..., Site], tmp_path: Path) -> None:
    site = new_site()
    for own in site.by_role():
        with site.switch.machines[own.address.rpartition(":")[0]].entered():
            done = Machines(tmp_path, print).rolling_restart(*arguments(site), "--dry-run")
        assert done.stdout == Facts(f"3. {own.address}", f"{own.address} is on this machine"), done
