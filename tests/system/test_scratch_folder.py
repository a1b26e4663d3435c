"""A temporary folder outlives a killed process only until the next run."""

import subprocess
import sys
from pathlib import Path

import pytest

from dqshell.system.scratch_folder import scratch_folder
from tests.cli.program import surroundings

pytestmark = pytest.mark.slow

KILLED = """
import os
from dqshell.system.scratch_folder import scratch_folder
with scratch_folder() as folder:
    open(folder + "/secret", "w").close()
    os.kill(os.getpid(), 9)
"""


def test_only_the_folders_of_ended_processes_are_removed(tmp_path, monkeypatch):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    (tmp_path / "dqshell-sandbox-1").mkdir()
    (tmp_path / "dqshell-scratch-link").symlink_to("dqshell-sandbox-1")
    before = set(tmp_path.rglob("*"))
    with scratch_folder() as in_use:
        subprocess.run([sys.executable, "-c", KILLED], env=surroundings(), check=False)
        assert Path(in_use).is_dir()
    assert list(tmp_path.rglob("secret"))
    with scratch_folder():
        pass
    assert set(tmp_path.rglob("*")) == before


def test_a_tmpdir_that_is_full_is_not_replaced_by_another_disk(tmp_path, monkeypatch):
    monkeypatch.setattr("tempfile.tempdir", "/tmp")  # Python's choice, after its test write has failed
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    with scratch_folder() as folder:
        assert Path(folder).is_relative_to(tmp_path)
