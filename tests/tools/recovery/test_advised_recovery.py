"""The recovery that is advised for an application of microcluster is one that is not refused."""

import shlex

import pytest

from dqshell.data_directory.configuration import RaftConfiguration, StoredMember
from tests.cli.program import within
from tests.conftest import UNHURRIED_MS
from tests.data_directory.build import Home, flip
from tests.driver.nodes import leader_of, wait_until
from tests.facts import Facts
from tests.screens.commands import command_in


def test_health_advises_the_recovery_that_the_application_needs(fresh_cluster):
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    survivor = leader_of(cluster) % 3 + 1
    address = cluster.addresses[survivor - 1]
    for number in {1, 2, 3} - {survivor}:
        cluster.kill(number)

    def advice(application):
        return within("-s", address, "--transport", "tcp", "-C", application, "health", "--wait", "0").stdout

    wait_until(lambda: "dqshell recover" in advice("lxd"), "it still names a leader")
    assert command_in(advice("microcloud"), "recover") == "microcloud cluster recover"
    assert command_in(advice("k8sd"), "recover") == Facts("k8sd cluster-recover")
    assert "--force" not in command_in(advice("lxd"), "recover")
    said = advice("microceph")
    assert said == Facts("only warns of dangers")
    cluster.stop(survivor)
    done = within(*shlex.split(command_in(said, "recover"))[1:], cluster.nodes[survivor - 1].home, "--yes")
    assert done.code == 0, done


def directory_of(application, tmp_path):
    """The data of an application's only member."""
    state = tmp_path / application
    home = Home(state / "database")
    (state / "daemon.yaml").write_text("name: m1\naddress: old.invalid:1\n")
    (state / "truststore").mkdir()
    (state / "truststore/m1.yaml").write_text("name: m1\naddress: old.invalid:1\n")
    home.snapshot(4, members=RaftConfiguration((StoredMember(1, "old.invalid:1", 0),), 1))
    for name, indent in ("info.yaml", ("", "")), ("cluster.yaml", ("- ", "  ")):
        (home.path / name).write_text("{0}Address: old.invalid:1\n{1}ID: 1\n{1}Role: 0\n".format(*indent))
    return home


def damage(home):
    flip(home.closed(5, 7), -20)
    home.closed(8, 9)


def move(home):
    (home.path / "info.yaml").write_text("Address: new.invalid:1\nID: 1\nRole: 0\n")


@pytest.mark.usefixtures("no_route_out")
@pytest.mark.parametrize("accident", [damage, move])
def test_inspect_advises_a_recovery_that_is_not_refused(tmp_path, accident):
    home = directory_of("microceph", tmp_path)
    accident(home)
    command = command_in(within("inspect", str(home)).stdout, "dqshell recover")
    done = within(*shlex.split(command)[1:], "--dry-run")
    assert done.code == 0, done

    home = directory_of("microcloud", tmp_path)
    accident(home)
    said = within("inspect", str(home)).stdout
    assert ("dqshell recover" in said, "microcloud cluster recover" in said) == (False, True)
