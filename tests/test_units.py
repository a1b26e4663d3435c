"""The units for systemd do what they say. tests/deb has them in the installed package."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.addresses import NOBODY
from tests.cli.program import within
from tests.config.machines import MICROK8S, write
from tests.on_path import with_dqshell
from tests.tools.archive.recorded_node import RecordedNode
from tests.units import UNITS, commands

pytestmark = pytest.mark.slow


@pytest.mark.skipif(shutil.which("systemd-analyze") is None, reason="there is no systemd-analyze")
def test_systemd_accepts_them(tmp_path: Path) -> None:
    for unit in UNITS.iterdir():
        text = unit.read_text().replace("=dqshell ", "=true ")
        (tmp_path / unit.name.replace("@", "@lxd")).write_text(text)
    words = ["systemd-analyze", "verify", "--man=no", *map(str, tmp_path.iterdir())]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.skipif(shutil.which("systemd-analyze") is None, reason="there is no systemd-analyze")
@pytest.mark.parametrize("is_contradicted", [False, True])
def test_the_handover_is_ordered_after_any_enabled_service(tmp_path: Path, is_contradicted: bool) -> None:
    """So it stops before them. systemd shows that by finding a cycle only if a service asks for the opposite."""
    handover = "dqshell-handover@shop.service"
    opposite = f"After={handover}" if is_contradicted else ""
    units = {
        handover: (UNITS / "dqshell-handover@.service").read_text().replace("=dqshell ", "=true "),
        "shop.service": f"[Unit]\n{opposite}\n[Service]\nExecStart=true\n",
        "multi-user.target": f"[Unit]\nWants=shop.service {handover}\n",
    }
    for name, text in units.items():
        (tmp_path / name).write_text(text)
    words = ["systemd-analyze", "verify", "--man=no", str(tmp_path / "multi-user.target")]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert ("ordering cycle" in done.stderr) is is_contradicted, done.stderr


def succeeds(lines: list[list[str]], variables: dict[str, str]) -> bool:
    return all(subprocess.run(words, env=variables, check=False).returncode == 0 for words in lines)


def test_the_archive_service_finds_an_application_and_writes_metrics(tmp_path: Path) -> None:
    node = RecordedNode(tmp_path)
    node.run("INSERT INTO books(title) VALUES ('Solaris')")
    node.save()
    shutil.copytree(node.path, tmp_path / MICROK8S.lstrip("/"))
    to, metrics = tmp_path / "with a space", tmp_path / "metrics"
    metrics.mkdir()
    # The first command makes the default folder on this machine.
    _, *lines = commands(UNITS / "dqshell-archive@.service", "microk8s", TO=str(to), METRICS=str(metrics))
    assert succeeds(lines, with_dqshell(tmp_path, DQSHELL_ROOT=str(tmp_path)))
    assert within("--directory", str(to), "library", "SELECT title FROM books").stdout == "Solaris\n"
    [file] = metrics.iterdir()
    assert file.name == "microk8s-archive-dqlite.prom"
    assert f'dqlite_archive_gaps{{archive="{to}"}} 0\n' in file.read_text()


def test_the_metrics_service_reports_a_dead_cluster_and_fails_only_without_metrics(tmp_path: Path) -> None:
    config, metrics = tmp_path / "config.toml", tmp_path / "metrics"
    config.write_text(f"[clusters.my-app]\nservers = '{NOBODY}'\nwait = 0\n")
    variables = with_dqshell(tmp_path, DQSHELL_CONFIG=str(config))
    lines = commands(UNITS / "dqshell-metrics@.service", "my-app", METRICS=str(metrics))
    assert succeeds(lines, variables)
    written = (metrics / "my-app-dqlite.prom").read_text()
    assert 'dqlite_has_leader{cluster="my-app"} 0\n' in written
    config.write_text("")
    assert not succeeds(lines, variables)
    os.utime(metrics / "my-app-dqlite.prom", (1, 1))
    assert succeeds(lines[-1:], {**variables, "SERVICE_RESULT": "exit-code"})
    assert [(file.read_text(), file.stat().st_mtime) for file in metrics.iterdir()] == [("", 1)]


def test_an_archive_that_was_never_made_has_metrics_that_grow_old(tmp_path: Path) -> None:
    variables = with_dqshell(tmp_path, SERVICE_RESULT="exit-code")
    lines = commands(UNITS / "dqshell-archive@.service", "prod", TO=f"{tmp_path}/to", METRICS=str(tmp_path))
    file = tmp_path / "prod-archive-dqlite.prom"
    assert succeeds(lines[-1:], variables)
    assert f'dqlite_archive_last_run_timestamp_seconds{{archive="{tmp_path}/to"}} 0\n' in file.read_text()
    os.utime(file, (1, 1))
    assert succeeds(lines[-1:], variables)
    assert file.stat().st_mtime == 1


@pytest.mark.parametrize(
    ("name", "system", "starts"),
    [
        ("unknown", "starting", False),
        ("keyless", "starting", False),
        ("down", "running", True),
        ("elsewhere", "running", False),
        ("elsewhere", "starting", True),
    ],
)
def test_the_handover_starts_only_if_it_may_work(tmp_path, cluster, name, system, starts) -> None:
    config = tmp_path / "config.toml"
    config.write_text(
        f"[clusters.down]\nservers = '{NOBODY}'\n"
        f"[clusters.keyless]\nservers = '{NOBODY}'\ncert = 'gone'\nkey = 'gone'\n"
        f"[clusters.elsewhere]\nservers = {cluster.addresses}\nread_only = true\n"
    )
    variables = with_dqshell(tmp_path, DQSHELL_CONFIG=str(config))
    (tmp_path / "bin/systemctl").write_text(f"#!/bin/sh\necho {system}\n")
    (tmp_path / "bin/systemctl").chmod(0o755)
    start, _ = commands(UNITS / "dqshell-handover@.service", name, NODE="no-member")
    assert succeeds([start], variables) is starts


def test_removing_the_package_ends_its_metrics_and_no_others(tmp_path: Path) -> None:
    ours = ["var/lib/prometheus/node-exporter/a-dqlite.prom", "my metrics/b-archive-dqlite.prom"]
    for path in ours:
        write(tmp_path, path, "# TYPE dqlite_healthy gauge\ndqlite_healthy 1\n")
    write(tmp_path, "my metrics/other-dqlite.prom", "other 1\n")
    override = '[Service]\nEnvironment=KEEP=1d "METRICS=/my metrics"\n'
    write(tmp_path, "etc/systemd/system/dqshell-archive@b.service.d/override.conf", override)
    postrm, variables = str(UNITS.parent / "debian/postrm"), {"PATH": os.defpath, "DPKG_ROOT": str(tmp_path)}
    for action, lines in ("upgrade", [1, 2, 2]), ("remove", [0, 0, 1]), ("purge", [1]):
        assert succeeds([["sh", postrm, action]], variables)
        assert sorted(file.read_text().count("\n") for file in tmp_path.rglob("*.prom")) == lines
