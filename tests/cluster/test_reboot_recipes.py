"""The recipes of docs/guides/reboots.md, from its text. The nodes are real; systemctl, ssh and apt-get are not."""

import os
import re
import shlex
import subprocess
from concurrent.futures import ThreadPoolExecutor
from itertools import compress
from pathlib import Path

import pytest

from dqshell.cluster.membership.cluster_admin import ClusterAdmin
from dqshell.driver import Connection
from tests.aftermath.check import check
from tests.cli.program import within
from tests.cluster.known import allowing_checks
from tests.config import machines
from tests.conftest import ROOT, STEADY_LATENCY_MS, running_sandbox
from tests.facts import Facts
from tests.on_path import with_dqshell
from tests.twin.releases import install, mixed_cluster
from tests.units import UNITS, commands

pytestmark = pytest.mark.slow


def recipes(heading):
    section = (ROOT / "docs/guides/reboots.md").read_text("utf-8").split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return re.findall(r"^```sh\n(.*?)^```$", section, re.MULTILINE | re.DOTALL)


class Machine:
    """A home of its own, with stand-ins for the programs that would change the real machine."""

    def __init__(self, home, **variables):
        home.mkdir()
        self.home = home
        self.variables = with_dqshell(home, DQSHELL_ROOT=str(home), XDG_STATE_HOME=str(home / "state"), **variables)
        self.has("sudo", 'exec "$@"')
        self.has("systemctl", 'echo "systemctl $*"')

    def has(self, program, script):
        path = self.home / "bin" / program
        path.write_text(f"#!/bin/sh\n{script}\n")
        path.chmod(0o755)
        assert os.access(path, os.X_OK), "the shell would go on to the real program"

    def run(self, script):
        words = ["sh", "-c", script]
        return subprocess.run(words, env=self.variables, cwd=self.home, capture_output=True, text=True, check=False)


@pytest.fixture
def microk8s(launcher, tmp_path):
    """Three nodes, and for each a machine with the files of MicroK8s."""
    with running_sandbox(3, STEADY_LATENCY_MS, launcher, tls=True) as cluster:
        cert, key = (Path(cluster.directory, name).read_text() for name in ("cluster.crt", "cluster.key"))
        hosts = [Machine(tmp_path / f"m{number}") for number in (1, 2, 3)]
        for host, node in zip(hosts, cluster.nodes, strict=True):
            machines.go_dqlite(host.home, addresses=cluster.addresses, cert=cert, key=key)
            machines.write(host.home, f"{machines.MICROK8S}/info.yaml", f"ID: {node.id}\nAddress: {node.address}\n")
        with cluster.network.connect(cluster.addresses[0]) as connection:
            connection.open("k8s")
            connection.exec("CREATE TABLE kine (id INTEGER PRIMARY KEY)")
        yield cluster, hosts


def leader_by(cluster, number):
    with cluster.network.connect(cluster.addresses[number - 1]) as connection:
        return connection.leader().address


def test_the_unit_hands_over_only_on_the_machine_that_leads(microk8s):
    cluster, (first, second, _) = microk8s
    [enable] = recipes("Hand over at shutdown")
    unit, instance = re.fullmatch(r"systemctl enable --now (.+@)(.+)\.service\n", first.run(enable).stdout).groups()
    at_start, at_shutdown = map(shlex.join, commands(UNITS / f"{unit}.service", instance))
    assert first.run(at_start).returncode == 0
    assert first.run("dqshell -C microk8s transfer --dry-run").returncode == 0  # as the guide advises
    assert second.run(at_shutdown).returncode == 0
    assert leader_by(cluster, 1) == cluster.addresses[0]
    assert first.run(at_shutdown).returncode == 0
    cluster.stop(1)
    assert leader_by(cluster, 2) in cluster.addresses[1:]


@pytest.mark.servers(since="1.18.2")
def test_the_unit_gives_up_in_time_without_the_write_lock(microk8s):
    cluster, (first, _, _) = microk8s
    unit = UNITS / "dqshell-handover@.service"
    _, at_shutdown = commands(unit, "microk8s")
    [limit] = re.findall(r"(?m)^TimeoutStopSec=(\d+)$", unit.read_text())
    with cluster.network.connect(cluster.addresses[0]) as writer:
        writer.open("k8s")
        writer.exec("BEGIN IMMEDIATE")
        done = first.run(shlex.join(["timeout", limit, *at_shutdown]))
        assert (done.returncode, done.stderr) == (7, Facts("write lock", "k8s"))
        writer.exec("INSERT INTO kine VALUES (1); COMMIT")
    assert leader_by(cluster, 1) == cluster.addresses[0]


def test_machines_that_ask_together_reboot_one_at_a_time(microk8s):
    cluster, hosts = microk8s
    ask, after_boot = recipes("May I reboot now?")

    def reboots(host):
        done = host.run(ask)
        assert (done.returncode == 0) == ("systemctl reboot" in done.stdout), done
        return done.returncode == 0

    for host in hosts:
        host.has("seq", "echo 1")  # one attempt
        host.has("sleep", 'test "$1" -gt 0')
    with ThreadPoolExecutor() as pool:
        admitted = list(compress(hosts, pool.map(reboots, hosts)))
    # If all were refused, the pause puts them in some order.
    [first] = admitted or list(filter(reboots, hosts))
    number = hosts.index(first) + 1
    other = hosts[number % 3]

    assert not reboots(other)  # the first is shutting down
    cluster.stop(number)
    assert not reboots(other)
    cluster.start(number)
    done = first.run(after_boot)
    assert done.returncode == 0, done
    assert reboots(other)


def weights(addresses):
    found = []
    for address in addresses:
        with Connection.connect(address) as connection:
            found.append(connection.describe().weight)
    return found


def test_a_strict_drain_needs_consent_and_a_voter_that_is_surely_back(fresh_cluster):
    cluster = allowing_checks(fresh_cluster(latency_ms=STEADY_LATENCY_MS))
    first, second, third = cluster.addresses
    done = within("-s", first, "drain", "--strict", second)  # its elections need consent
    assert (done.code, done.stderr) == (7, Facts("--yes"))
    assert within("-s", first, "drain", "--strict", "--force", second).code == 2
    assert weights(cluster.addresses) == [0, 0, 0]

    assert within("-s", first, "drain", "--strict", "--no-proof", second).code == 0
    assert within("-s", first, "undrain", second).code == 0
    done = within("-s", first, "drain", "--strict", "--yes", third)
    assert (done.code, done.stderr) == (7, Facts(second, "may still be shutting down"))


@pytest.mark.parametrize(("number", "objection"), [(2, "--strict requires the drain marker"), (3, "does not answer")])
def test_a_strict_drain_notices_a_spare_that_goes_down_after_its_first_look(
    fresh_cluster, monkeypatch, number, objection
):
    cluster = fresh_cluster(1, spares=2)
    weigh = ClusterAdmin.set_weight

    def late(admin, node, weight):
        if weight:
            cluster.kill(number)
        weigh(admin, node, weight)

    monkeypatch.setattr(ClusterAdmin, "set_weight", late)
    done = within("-s", cluster.addresses[0], "drain", "--strict", "--yes", cluster.addresses[1])
    assert (done.code, done.stderr) == (7, Facts(objection))
    assert weights(set(cluster.addresses) - {cluster.addresses[number - 1]}) == [0, 0]


@pytest.mark.servers(since="1.18.3")  # once is enough: it chooses its releases itself
@pytest.mark.timeout(180)
def test_an_upgrade_leaves_a_sound_cluster_on_the_new_release(tmp_path):
    [upgrade] = recipes("Upgrade node by node")
    with mixed_cluster("trixie", "trixie", "trixie", latency_ms=STEADY_LATENCY_MS) as cluster:
        servers = ",".join(cluster.addresses)
        assert within("-s", servers, "--yes", "shop", "CREATE TABLE books (title)").code == 0
        config = tmp_path / "config.toml"
        config.write_text(f"[clusters.prod]\nservers = '{servers}'\n")
        machine = Machine(tmp_path / "admin", DQSHELL_CONFIG=str(config))
        numbers = ""
        for number, address in enumerate(cluster.addresses, 1):
            install(cluster, number, "forky")
            numbers += f"{address}) export N={number};; "
        sandbox = f'--dir {cluster.directory} "$N"'
        machine.has("ssh", f'case $NODE in {numbers} esac; exec sh -c "$2"')
        machine.has("apt-get", 'echo "install $N" >>log')
        machine.has("systemctl", f"dqshell sandbox stop {sandbox} && dqshell sandbox start {sandbox}")
        machine.has("shop-selftest", 'echo "test $N" >>log')

        done = machine.run(upgrade.replace("--yes", "--yes --stable 0.1"))
        assert done.returncode == 0, done
        assert re.fullmatch(r"(install (\d)\n(test \2\n)+){3}", (machine.home / "log").read_text())
        assert done.stdout.count("\tvoter\t") == 3
        assert within("-s", servers, "nodes", "-f", "list").stdout.count("|from 1.18.3 on|") == 3
        check(cluster, "shop")
