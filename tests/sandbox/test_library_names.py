"""libdqlite is found under each of its names, and a build that was chosen wins against the machine's."""

import os
import re
import shutil
import subprocess
import sys
from itertools import permutations
from pathlib import Path

import pytest

from dqshell.sandbox import node
from tests.cli.program import ROOT, dqshell, surroundings
from tests.facts import Facts
from tests.sandbox.test_old_library import OF_1_9, library_with

pytestmark = pytest.mark.slow

OLD, NEW = "libdqlite.so.0", "libdqlite.so.1"


def mapped(prefix: str) -> str:
    """The path of the file in this process whose name begins with `prefix`."""
    return re.findall(rf"(?m)/\S*/{re.escape(prefix)}\S*$", Path("/proc/self/maps").read_text("utf-8"))[0]


@pytest.fixture
def only_new_name(tmp_path: Path) -> str:
    """A folder that has this machine's libdqlite under the new name. An empty file hides the old name."""
    node.library_version()
    folder = tmp_path / "lib"
    folder.mkdir()
    shutil.copy(mapped("libdqlite.so."), folder / NEW)
    (folder / OLD).touch()
    return str(folder)


def build(folder: Path, name: str) -> Path:
    """A folder with a library of that name, which reports the version 1.8.0."""
    folder.mkdir()
    os.rename(library_with(OF_1_9, folder), folder / name)
    return folder


def version_through(*launcher: str) -> str:
    words = [*launcher, sys.executable, "-m", "dqshell", "--version"]
    return subprocess.check_output(words, env=surroundings(), text=True)


def test_the_sandbox_and_doctor_need_only_the_new_name(only_new_name: str, tmp_path: Path, free_port: int) -> None:
    variables = {"LD_LIBRARY_PATH": only_new_name, "DQSHELL_TEST_LAUNCHER": "", "XDG_STATE_HOME": str(tmp_path)}
    done = dqshell("sandbox", "--nodes", "1", "--port", str(free_port), stdin="SELECT 6 * 7;", **variables)
    assert (done.code, done.stdout) == (0, "42\n"), done
    done = dqshell("doctor", **variables)
    assert (done.stdout, done.stderr) == (Facts(f"reports version {node.library_version()}"), ""), done


def test_dev_installs_the_library_only_if_it_has_neither_name(only_new_name: str) -> None:
    function = re.search(r"(?ms)^missing_packages\(\) \{.*?^\}", (ROOT / "dev").read_text())[0]
    words = ["sh", "-euc", f'python="$0"; {function}; missing_packages run', sys.executable]
    variables = surroundings(LD_LIBRARY_PATH=only_new_name)
    assert "libdqlite" not in subprocess.check_output(words, cwd=ROOT, env=variables, text=True)
    Path(only_new_name, NEW).write_bytes(b"")
    assert "libdqlite-dev" in subprocess.check_output(words, cwd=ROOT, env=variables, text=True)


@pytest.mark.parametrize("name", [OLD, NEW])
def test_a_machine_needs_only_one_of_the_names(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def load(wanted: str) -> None:
        if wanted != name:
            raise OSError(wanted)

    monkeypatch.delenv("LD_LIBRARY_PATH", raising=False)
    monkeypatch.setattr("ctypes.CDLL", load)
    assert node.library_version() == node.WITHOUT_VERSION


@pytest.mark.parametrize(("chosen", "other"), list(permutations([OLD, NEW])))
def test_the_first_folder_wins_whichever_name_it_has(chosen: str, other: str, tmp_path: Path) -> None:
    node.library_version()
    (tmp_path / other).symlink_to(mapped("libdqlite.so."))
    folders = f"{build(tmp_path / 'first', chosen)}:{tmp_path}"
    assert version_through("env", f"LD_LIBRARY_PATH={folders}") == Facts("libdqlite 1.8.0")
    assert version_through(mapped("ld-linux"), "--library-path", folders) == Facts("libdqlite 1.8.0")


def test_a_chosen_build_that_cannot_be_loaded_is_not_replaced_by_the_machines(tmp_path: Path) -> None:
    (tmp_path / NEW).touch()
    assert version_through("env", f"LD_LIBRARY_PATH={tmp_path}") == Facts("no libdqlite")
