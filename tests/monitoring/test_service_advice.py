"""Advice to stop or restart a node has the application's command, and says what else that interrupts."""

from dataclasses import replace

import pytest

from dqshell import applications
from dqshell.cluster.status.health import Health
from dqshell.driver.quirks.restart_marker import RestartMark
from dqshell.node_data.places import disk
from tests.cli.program import within
from tests.cluster.views import voters
from tests.facts import Facts

STOP = "systemctl stop incus.socket incus --job-mode=ignore-requirements"


def hint(cluster, name, home=""):
    application = applications.by_name(name)
    view = cluster.view
    view.application = replace(application, home=home or application.directories[0])
    return " ".join(text for _, text in Health(view, {}, None).remarks())


@pytest.mark.parametrize(
    ("name", "home", "facts"),
    [
        ("incus", "", ["Instances keep running", STOP]),
        ("lxd", "/var/snap/lxd/common/lxd", ["shuts down all instances", "snap stop lxd"]),
        ("microk8s", "", ["ends all pods", "microk8s stop"]),
    ],
)
def test_the_advice_to_recover_comes_with_the_command_to_stop(name, home, facts):
    cluster = voters(3)
    cluster.kill(3)
    assert facts[1] not in hint(cluster, name, home)
    cluster.kill(2)
    assert hint(cluster, name, home) == Facts(*facts)


def test_a_node_that_must_be_restarted_gets_the_command():
    cluster = voters(3)
    assert hint(cluster, "microk8s") == ""
    cluster.nodes[1].restart_mark = RestartMark.CUT_RESULT
    assert hint(cluster, "microk8s") == Facts("Pods keep running", "snap restart microk8s.daemon-k8s-dqlite")


def test_a_full_disk_gets_the_command_for_the_restart(machine, monkeypatch):
    machine.install("incus")
    (machine.directory / "database/global").mkdir(exist_ok=True)
    monkeypatch.setattr(disk, "space_needed", lambda sizes: 1 << 60)
    [problem] = machine.health()["problems"]
    assert problem == Facts("Make room", "Instances keep running", STOP, "systemctl restart incus --no-block")


def test_a_running_node_that_the_servers_do_not_name_is_asked_instead_of_restarted(fresh_cluster):
    cluster = fresh_cluster(3)
    *named, own = cluster.addresses
    cluster.kill(1)
    cluster.kill(2)
    said = within("-s", ",".join(named), "health", "--directory", str(cluster.nodes[2].home)).stdout
    assert (said, "restart" in said) == (Facts("has not asked it", f"dqshell health -s {own}"), False)
