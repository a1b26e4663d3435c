"""What decides whether a run of the tests passes, tried on a small suite in a folder of its own."""

from __future__ import annotations

import shutil
import subprocess
import sys

import pytest

from tests import second_try
from tests.cli.program import ROOT, surroundings

pytestmark = pytest.mark.thorough

SUITE = """
import pytest

@pytest.mark.sampled(2)
@pytest.mark.parametrize("case", range(7))
def test_matrix(case): pass

@pytest.mark.parametrize("reason", ["no IPv6", "lxd is not installed (./dev peers)", "no IPv6"])
def test_skipped(reason): pytest.skip(reason)

def test_race(): assert False
def test_fault(): assert False
"""


def test_a_run_samples_sums_up_and_retries_only_what_is_listed(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "test_it.py").write_text(SUITE)
    words = [sys.executable, "-m", "pytest", "-p", "tests.sampling", "-p", "tests.summary", "-m", "not slow"]
    variables = surroundings(DQSHELL_TEST_SUMMARY="summary", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    shown = subprocess.run(words, env=variables, capture_output=True, text=True, check=False).stdout
    assert "2 failed, 2 passed, 3 skipped, 5 deselected" in shown
    assert "    2  no IPv6\n" in shown
    noted = (tmp_path / "summary").read_text().splitlines()
    assert noted == ["skipped (2): no IPv6", "NOT RUN (1): lxd is not installed (./dev peers)"]
    monkeypatch.setitem(second_try.REASONS, "test_it.py::test_race", "a reason")
    assert second_try.main() == 1
    monkeypatch.setitem(second_try.REASONS, "test_it.py::test_fault", "a reason")
    assert second_try.main() == 0


@pytest.mark.parametrize(
    ("chore", "code"),
    [("true", 0), ('[ "$1" != servers ]', 1), ('echo "NOT RUN: no lxd" >>"$DQSHELL_TEST_SUMMARY"', 1)],
)
def test_a_missing_server_fails_ci(tmp_path, chore, code):
    shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
    (tmp_path / "dev").write_text(f"#!/bin/sh\n{chore}\n")
    (tmp_path / "dev").chmod(0o755)
    assert subprocess.run(["bash", tmp_path / ".ci/run"], capture_output=True, check=False).returncode == code


def test_without_a_mirror_no_test_runs_on_the_wrong_server(tmp_path):
    (tmp_path / "tests").mkdir()
    for name in "dev", "tests/fetch.sh":
        shutil.copy(ROOT / name, tmp_path / name)
    (tmp_path / "apt-get").symlink_to(shutil.which("false"))
    variables = surroundings(PATH=f"{tmp_path}:/usr/bin:/bin")
    done = subprocess.run([tmp_path / "dev", "servers"], env=variables, capture_output=True, text=True, check=False)
    assert (done.returncode, "nothing was run" in done.stderr) == (1, True), done
    assert not (tmp_path / ".venv").exists()


def test_without_micromamba_the_portable_python_is_reported_as_not_run(tmp_path):
    (tmp_path / "tests").mkdir()
    for name in "dev", "tests/fetch.sh":
        shutil.copy(ROOT / name, tmp_path / name)
    (tmp_path / "dirname").symlink_to(shutil.which("dirname"))
    variables = surroundings(PATH=str(tmp_path), DQSHELL_TEST_SUMMARY="summary")
    words = [tmp_path / "dev", "pythons", "--portable"]
    done = subprocess.run(words, env=variables, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout, "micromamba" in done.stderr) == (1, "", True), done
    assert (tmp_path / "summary").read_text().startswith("NOT RUN")
