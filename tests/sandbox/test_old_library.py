"""A libdqlite that lacks functions is named as too old for the sandbox, and disturbs no other command.

The libraries here only export the names of a release's functions. No node runs on them.
"""

import re
import subprocess
from pathlib import Path

import pytest

from dqshell.sandbox import node
from tests.addresses import NOBODY
from tests.cli.program import dqshell, within
from tests.facts import Facts

pytestmark = pytest.mark.slow

# Those that a node calls, by the release whose dqlite.h has them first.
OF_1_5 = [
    f"dqlite_node_{name}"
    for name in "create destroy errmsg set_bind_address set_connect_func set_failure_domain start stop".split()
]
OF_1_8 = [*OF_1_5, "dqlite_version_number", "dqlite_node_set_snapshot_params"]
OF_1_9 = [*OF_1_8, "dqlite_node_set_network_latency_ms"]


def library_with(functions: list[str], directory: Path) -> str:
    """The path of a new library whose functions all return the number of 1.8.0."""
    path = str(directory / "libdqlite.so")
    source = "".join(f"int {name}(void) {{ return 10800; }}\n" for name in functions)
    subprocess.run(["cc", "-shared", "-nostdlib", "-x", "c", "-o", path, "-"], input=source, text=True, check=True)
    return path


@pytest.fixture
def without_version(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    """This machine's libdqlite is like 1.6.0. Returns its path."""
    path = library_with(OF_1_5, tmp_path)
    monkeypatch.setenv(node.LIBRARY_VARIABLE, path)
    return path


@pytest.mark.parametrize("functions", [OF_1_5, OF_1_8], ids=["1.6.0", "1.8.0"])
def test_the_sandbox_says_which_release_it_needs(functions: list[str], tmp_path: Path, free_port: int) -> None:
    done = dqshell("sandbox", "--port", str(free_port), DQSHELL_LIBDQLITE=library_with(functions, tmp_path))
    assert done.code != 0
    assert done.stderr == Facts("too old", "needs 1.9.0 or later", "DQSHELL_LIBDQLITE"), done


def test_a_node_needs_no_function_that_1_9_0_lacks(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(node.LIBRARY_VARIABLE, library_with(OF_1_9, tmp_path))
    node.load()
    source = Path(node.__file__).read_text("utf-8")
    called = set(re.findall(r"library\.(dqlite_\w+)", source))
    optional = set(re.findall(r'hasattr\(library, "(\w+)"\)', source))
    assert called - optional <= set(OF_1_9) <= called


def test_the_version_names_a_release_that_reports_none(without_version: str) -> None:
    done = dqshell("--version", DQSHELL_LIBDQLITE=without_version)
    assert (done.code, done.stdout) == (0, Facts("libdqlite before 1.8.0")), done


def test_the_report_names_a_release_that_reports_none(without_version: str) -> None:
    done = within("report", "-s", NOBODY, "--wait", "0")
    assert done.stdout == Facts("libdqlite on this machine is a release before 1.8.0"), done


@pytest.mark.usefixtures("launcher")  # doctor tries to start a node
def test_doctor_warns_only_about_the_sandbox(without_version: str, tmp_path: Path) -> None:
    done = dqshell("doctor", XDG_STATE_HOME=str(tmp_path), DQSHELL_LIBDQLITE=without_version)
    assert (done.code, done.stdout) == (0, Facts("before 1.8.0", "needs 1.9.0 or later")), done


def test_inspect_and_recover_get_no_version_to_compare(without_version: str) -> None:
    assert node.installed_version() == ""
