"""The commands that start, stop and restart a node. tests/hosts/test_services.py types those for systemd."""

import os
import subprocess
from pathlib import Path

import pytest

from dqshell import applications
from dqshell.applications.services import Service
from dqshell.output.wrapping import between_words

REFERENCE = Path(__file__).parents[2] / "docs/reference/applications.md"
LXD_SNAP = "/var/snap/lxd/common/lxd"


def service(name: str, directory: str = "") -> Service:
    application = applications.by_name(name)
    return application.service(directory or application.directories[0])


def verbs_run_by(line: str, folder: Path, failing: str = "") -> list[str]:
    """Run a line with a stand-in for systemctl, which fails for one verb."""
    (folder / "systemctl").write_text(f'#!/bin/sh\necho "$1"; test "$1" != "{failing}"\n')
    (folder / "systemctl").chmod(0o755)
    variables = {"PATH": f"{folder}:{os.environ['PATH']}"}
    return subprocess.run(["sh", "-c", line], env=variables, capture_output=True, text=True, check=False).stdout.split()


@pytest.mark.parametrize(
    ("name", "restart"),
    [
        ("microceph", "snap restart microceph.daemon"),
        ("microovn", "snap restart microovn.daemon"),
        ("microcloud", "snap restart microcloud.daemon"),
        ("k8sd", "snap restart k8s.k8sd"),
        ("k8s", "snap restart k8s.k8s-dqlite"),
        ("microk8s", "snap restart microk8s.daemon-k8s-dqlite"),
    ],
)
def test_only_the_service_with_the_node_is_restarted(name: str, restart: str) -> None:
    assert service(name).restart == service(name).with_quorum().restart == restart


def test_the_snap_of_lxd_is_reloaded_and_the_next_command_waits_for_it() -> None:
    snap = service("lxd", LXD_SNAP)
    assert snap.restart == "snap restart --reload lxd"
    assert snap.with_quorum().restart.startswith(f"{snap.restart} && lxd waitready")


def test_a_stop_of_a_whole_snap_says_what_becomes_of_the_workloads() -> None:
    assert "all instances" in service("lxd", LXD_SNAP).stop_effect
    assert "all pods" in service("microk8s").stop_effect
    assert "kubelet" in service("k8s").stop_effect


def test_the_daemon_is_killed_only_if_it_does_not_stop(tmp_path: Path) -> None:
    unit = service("incus")
    assert verbs_run_by(unit.stop, tmp_path) == ["stop"]
    assert verbs_run_by(unit.stop, tmp_path, failing="stop") == ["stop", "kill"]
    assert verbs_run_by(unit.restart, tmp_path) == ["stop", "restart"]
    assert verbs_run_by(unit.restart, tmp_path, failing="stop") == ["stop", "kill", "restart"]


def test_nothing_is_stopped_if_the_command_before_it_has_failed(tmp_path: Path) -> None:
    unit = service("incus")
    for command in unit.stop, unit.restart, unit.with_quorum().restart:
        assert verbs_run_by(f"false && {command}", tmp_path) == []


def test_a_narrow_terminal_does_not_break_a_command() -> None:
    unit = service("incus")
    assert unit.stop in between_words(unit.stop_advice("On the machine of each, run"), 40)
    assert unit.restart in between_words(f"Restart it with `{unit.restart}`, and check again.", 40)


def test_the_reference_has_the_commands_that_are_printed() -> None:
    text = REFERENCE.read_text("utf-8")
    unit = service("incus")
    assert f"sudo {unit.start}\n" in text
    assert f"sudo {unit.stop}\n" in text
    for snap in service("lxd", LXD_SNAP), service("k8sd"), service("k8s"), service("microk8s"):
        assert all(f"`{command}`" in text for command in (snap.start, snap.stop, snap.restart))
