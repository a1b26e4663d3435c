"""The package replaces that of 2.0.0, which was made of modules for Debian's own Python."""

import subprocess
from pathlib import Path

import pytest

from tests.conftest import reserved_ports
from tests.deb.fresh_root import Root
from tests.units import commands

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]

OLD_COMMIT = "bd9fe50f"
OLD_MODULES = "/usr/lib/python3/dist-packages"
UNITS = "archive@sandbox.timer", "metrics@sandbox.timer", "events@sandbox.service", "handover@sandbox.service"


def install_old_package(root: Root) -> None:
    sources = ["git", "-C", Path(__file__).parents[2], "archive", "--output", root / "/tmp/old.tar", OLD_COMMIT]
    if subprocess.run(sources, capture_output=True, check=False).returncode:
        pytest.skip("this is not a clone with the commit of 2.0.0")
    root.run("sh", "-c", "mkdir /tmp/old && tar -C /tmp/old -xf /tmp/old.tar")
    root.run("apt-get", "build-dep", "--yes", "--no-install-recommends", "/tmp/old/packages")
    root.install(root.run("/tmp/old/packages/deb.sh", "/tmp").strip(), "libdqlite-dev")


def test_units_and_a_running_sandbox_stay_and_the_old_modules_go(root: Root, package: Path) -> None:
    install_old_package(root)
    units = [f"dqshell-{unit}" for unit in UNITS]
    root.run("systemctl", "enable", *units)
    with reserved_ports() as port:
        root.run("dqshell", "sandbox", "up", "--port", str(port))
        try:
            root.run("dqshell", "-C", "sandbox", "--yes", "shop", "CREATE TABLE t(a); INSERT INTO t VALUES (7)")
            assert list((root / OLD_MODULES).glob("dqshell/__pycache__/*.pyc"))

            root.install(package)
            assert list((root / OLD_MODULES).glob("dqshell*")) == []
            root.run("apt-get", "autopurge", "--yes", "python3")

            assert root.run("systemctl", "is-enabled", *units).split() == ["enabled"] * len(units)
            assert root.run("dqshell", "-C", "sandbox", "shop", "SELECT a FROM t") == "7\n"
            for words in commands(root / "/usr/lib/systemd/system/dqshell-metrics@.service", "sandbox"):
                root.run(*words)
            metrics = root / "/var/lib/prometheus/node-exporter/sandbox-dqlite.prom"
            assert 'dqlite_voters_online{cluster="sandbox"} 3\n' in metrics.read_text()
        finally:
            root.run("dqshell", "sandbox", "down")
    root.run("apt-get", "remove", "--yes", "dqshell")
    assert root.run("find", "/usr", "-name", "*dqshell*") == ""
