"""`recover` and `recover --undo` are killed before each change to the disk, and then run again."""

import os
import shutil
import signal
import sqlite3
import sys
from collections.abc import Iterator
from contextlib import closing
from itertools import count
from pathlib import Path

import pytest

from dqshell.data_directory.directory import read_directory
from dqshell.tools.recovery import recover_directory
from tests.cli.program import within
from tests.config.machines import LXD
from tests.facts import Facts
from tests.tools.recovery.test_recovery import lxd_member, write_an_entry

pytestmark = pytest.mark.usefixtures("no_route_out")

CHANGES = ("os.rename", "os.remove", "os.mkdir", "shutil.copyfile", "ctypes.dlsym", "sqlite3.connect")
RECOVER = ("recover", "--keep", "1", "--yes")
UNDO = ("recover", "--undo", "--yes")


@pytest.fixture(params=["at once", "in steps"])
def home(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The data of one of three members of LXD, whose last entry is 3."""
    if request.param == "in steps":
        monkeypatch.setattr(recover_directory, "_RENAME_EXCHANGE", 1 << 20)  # no such flag
    monkeypatch.setattr(os, "fsync", lambda _: None)  # a kill loses nothing that was written
    monkeypatch.setenv("TMPDIR", str(tmp_path))  # a kill may leave an empty temporary file
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    return lxd_member(tmp_path, f"{LXD}/database/global", role=1)


def is_killed(number: int, *words: str) -> bool:
    """Run a command in a process of its own, and kill that before its Nth change, if it makes so many."""
    pid = os.fork()
    if pid == 0:
        changes = count(1)

        def hook(name: str, _arguments: object) -> None:
            if name in CHANGES and next(changes) == number:
                os.kill(os.getpid(), signal.SIGKILL)

        try:
            signal.alarm(60)
            sys.addaudithook(hook)
            within(*words)
        finally:
            os._exit(0)
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == -signal.SIGKILL


def after_each_kill(home: Path, *words: str) -> Iterator[None]:
    """Kill a command at one point after another, each time on the same files."""
    saved = shutil.copytree(home.parent, home.parent.with_name("saved"))
    number = 1
    while is_killed(number, *words, str(home)):
        yield
        shutil.rmtree(home.parent)
        shutil.copytree(saved, home.parent)
        number += 1
    assert number > 5


def listed(directory: Path) -> list[tuple[object, ...]]:
    """LXD's own list of members."""
    with closing(sqlite3.connect(directory.parent / "local.db")) as local:
        return local.execute("SELECT id, role, name FROM raft_nodes ORDER BY id").fetchall()


def last(home: Path) -> int:
    return read_directory(str(home)).last.index


@pytest.mark.slow
def test_an_undo_ends_in_the_state_before_the_recovery(home: Path) -> None:
    members = listed(home)
    assert within(*RECOVER, str(home)).code == 0
    for _ in after_each_kill(home, *UNDO):
        done = within(*UNDO, str(home))
        assert (last(home), listed(home)) == (3, members)
        [undone] = home.parent.glob("global.*")
        assert last(undone) == 4
        # The killed undo may have been complete.
        assert (done.code, done.stderr) in ((0, Facts(undone.name)), (2, Facts("no recovery", "to undo"))), done


@pytest.mark.slow
def test_a_recovery_says_all_that_the_first_one_would_have_said(home: Path) -> None:
    members = listed(home)
    for _ in after_each_kill(home, *RECOVER):
        done = within(*RECOVER, str(home))
        assert (done.code, done.stdout) == (0, Facts("n2.invalid:9", "must never start", "--force --yes two")), done
        assert done.stderr == Facts("perhaps lost", "1 of 3 voters")
        assert (last(home), listed(home)) == (4, [(1, 0, "one")])
        assert not list(home.glob("dqshell-*"))
        assert within(*UNDO, str(home)).code == 0
        assert (last(home), listed(home)) == (3, members)


@pytest.mark.slow
def test_a_recovery_after_a_killed_undo_is_what_the_next_undo_takes_back(home: Path) -> None:
    members = listed(home)
    assert within(*RECOVER, str(home)).code == 0
    for _ in after_each_kill(home, *UNDO):
        recover_directory.put_back(str(home))
        if last(home) == 3:
            assert within(*RECOVER, str(home)).code == 0
            assert within(*UNDO, str(home)).code == 0
            assert (last(home), listed(home)) == (3, members)


def test_an_interrupted_recovery_stays_if_the_node_has_written_since(home: Path) -> None:
    assert within(*RECOVER, str(home)).code == 0
    (home / recover_directory.UNREPORTED).write_text("4")
    write_an_entry(home)
    done = within(*RECOVER, str(home))
    assert (done.code, last(home)) == (0, 6), done
