"""dqshell.pyz: the program as one file, which runs where nothing of it is installed."""

import os
import shutil
import subprocess
import sys
from functools import cache
from pathlib import Path

import pytest

from dqshell.sandbox.local import Sandbox
from tests.cli.program import surroundings
from tests.data_directory.build import Home
from tests.repl.terminal import Terminal

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parent.parent


@cache
def pythons() -> list[str]:
    """Those that are on this machine, the oldest first."""
    found = subprocess.run([ROOT / "dev", "pythons", "--list"], capture_output=True, text=True, check=True)
    return found.stdout.split()


@pytest.fixture(params=["3.10", "3.11", "3.12", "3.13", "3.14", "3.15"])
def python(request: pytest.FixtureRequest) -> str:
    """Each of these versions, if it is there."""
    found = next((one for one in pythons() if str(request.param) in one), None)
    return found or pytest.skip(f"there is no Python {request.param}")


@pytest.fixture(scope="module")
def archive(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Built once. Not by `./dev pyz`, which may set up the environment anew while tests run in it."""
    path = tmp_path_factory.mktemp("pyz") / "dqshell.pyz"
    words = [sys.executable, ROOT / "packages" / "pyz" / "build.py", path, *pythons()]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return path


def run(python: str, archive: Path, *arguments: str, **variables: str) -> str:
    """What it prints, in a Python that finds no installed package at all."""
    words = [python, "-IS", str(archive), *arguments]
    done = subprocess.run(words, capture_output=True, text=True, env=surroundings(**variables), check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_it_runs_with_each_python(python: str, archive: Path, cluster: Sandbox, tmp_path: Path) -> None:
    configuration = tmp_path / "config.toml"
    configuration.write_text(f'[clusters.here]\nservers = "{cluster.addresses[0]}"\n')
    list_of_nodes = tmp_path / "cluster.yaml"
    list_of_nodes.write_text(f"- Address: {cluster.addresses[0]}\n  ID: 1\n  Role: 0\n")
    assert run(python, archive, "errors", "5").startswith("exit code 5: ")
    assert run(python, archive, "-C", "here", "leader", DQSHELL_CONFIG=str(configuration)).strip() in cluster.addresses
    assert run(python, archive, "-s", f"file://{list_of_nodes}", "demo", "SELECT 1 + 1") == "2\n"
    assert "2 |" in run(python, archive, "-s", cluster.addresses[0], "-f", "github", "demo", "SELECT 1 + 1")


@pytest.mark.usefixtures("no_route_out")
def test_it_recovers_a_cluster(python: str, archive: Path, tmp_path: Path) -> None:
    """As on a machine in trouble, which has neither internet nor pip."""
    home = tmp_path / "data"
    home.mkdir()
    Home(home).snapshot(3)
    (home / "info.yaml").write_text("Address: n1.invalid:9001\nID: 1\nRole: 0\n")
    (home / "cluster.yaml").write_text("- Address: n1.invalid:9001\n  ID: 1\n  Role: 0\n")
    assert "n1.invalid:9001, voter; stopped" in run(python, archive, "inspect", str(home))
    assert "1. Start n1.invalid:9001." in run(python, archive, "recover", str(home), "--keep", "1", "--yes")


def test_each_python_runs_bytecode(python: str, archive: Path) -> None:
    done = subprocess.run([python, "-ISv", archive, "errors", "5"], capture_output=True, text=True, check=True)
    [loaded] = [line for line in done.stderr.splitlines() if line.startswith("import 'dqshell.start' ")]
    assert f"{archive}/3." in loaded  # the folder of a version has only bytecode


def test_it_has_a_prompt(python: str, archive: Path, cluster: Sandbox, tmp_path: Path) -> None:
    with Terminal("-s", cluster.addresses[0], "demo", home=tmp_path, program=[python, "-IS", str(archive)]) as terminal:
        terminal.prompt()
        terminal.run("SELECT 6 * 7;")
        terminal.expect(" 42 |")


def test_its_sandbox_runs_and_leaves_nothing(archive: Path, tmp_path: Path, free_port: int) -> None:
    [python, *_] = pythons()
    where = ["--dir", str(tmp_path / "sandbox")]
    addresses = run(python, archive, "sandbox", "up", "--nodes", "1", "--tls", "--port", str(free_port), *where)
    assert addresses == f"127.0.0.1:{free_port}\n"
    assert "running" in run(python, archive, "sandbox", "status", *where)
    run(python, archive, "sandbox", "down", *where)
    assert os.listdir(tmp_path) == []


def test_an_older_python_is_told_so(archive: Path) -> None:
    for old in ("python3.9", "python3.8"):
        try:
            done = subprocess.run([old, "-IS", archive], capture_output=True, text=True, check=False)
        except FileNotFoundError:
            continue
        if done.returncode != 127:  # what pyenv says of one that it has not chosen
            assert "dqshell needs Python 3.10 or newer" in done.stderr


@pytest.mark.skipif(not (shutil.which("man") and shutil.which("unzip")), reason="man or unzip is missing")
def test_the_command_in_its_help_shows_the_man_page(archive: Path) -> None:
    command = run(sys.executable, archive, "backup", "--help").splitlines()[-1]
    assert "INTEGRITY CHECKS" in subprocess.check_output(command, shell=True, text=True, env=surroundings())
