"""A recovered directory takes the place of the old one at once, or not at all."""

import errno
import os
import signal
import sys
from collections.abc import Callable, Iterator
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from dqshell.data_directory.configuration import StoredMember
from dqshell.data_directory.directory import read_directory
from dqshell.data_directory.recovered_log import recover_log
from dqshell.errors import Error, Interrupted, Outcome, Refused
from dqshell.errors.classes import Cancelled
from dqshell.node_data.places.set_aside import UNFINISHED, copies_before
from dqshell.tools.recovery import recover_directory
from dqshell.tools.recovery.recover_directory import interrupted_undo, put_back, replace, undo
from tests.data_directory.build import Home
from tests.small_disk import small_disk

MEMBERS = (StoredMember(1, "n1.invalid:9001", 0),)
LAST = 100  # by then all is done
EVENTS = ("open", "os.", "shutil.", "fcntl.", "ctypes.")


@pytest.fixture
def home() -> Iterator[Path]:
    """A directory with all kinds of files. In memory where that can be: it is brought to the disk again and again."""
    memory = "/dev/shm"
    with TemporaryDirectory(dir=memory if os.access(memory, os.W_OK) else None) as temporary:
        yield populated(Path(temporary, "data"))


def populated(home: Path) -> Path:
    home.mkdir(0o750)
    data = Home(home)
    data.snapshot(3)
    data.closed(1, 5)
    data.opened(1, 6, 7)
    (home / "cluster.yaml").write_text("old")
    (home / "cluster.key").write_text("secret")
    (home / "cluster.key").chmod(0o400)
    (home / "inside").mkdir()
    (home / "inside" / "file").write_text("kept")
    (home / "link").symlink_to("cluster.key")
    return home


def recover(home: Path) -> str:
    found = read_directory(str(home))
    return replace(str(home), found.files, recover_log(found, MEMBERS), {"cluster.yaml": "new"})


def state(home: Path) -> str:
    """Whether it is all old or all new."""
    found = read_directory(str(home))
    assert not found.damage
    text = (home / "cluster.yaml").read_text()
    assert (found.last.index, text) in ((7, "old"), (8, "new"))
    assert (home / "inside" / "file").read_text() == "kept"
    return text


def test_everything_else_stays_as_it_is(home: Path) -> None:
    if os.geteuid() == 0:
        for path in (home, home / "metadata1", home / "cluster.yaml", home / "open-1"):
            os.chown(path, 1234, 5678)
    before = Path(recover(home))
    assert state(home) == "new"
    assert state(before) == "old"
    assert copies_before(str(home)) == [str(before)]
    assert home.stat().st_mode & 0o777 == 0o750
    assert (home / "cluster.key").stat().st_mode & 0o777 == 0o400
    assert (home / "link").readlink() == Path("cluster.key")
    if os.geteuid() == 0:
        [written] = home.glob("*8-*8")
        for path in (home, written, home / "metadata2", home / "cluster.yaml", *home.glob("*6-*7")):
            assert (path.stat().st_uid, path.stat().st_gid) == (1234, 5678), path


@pytest.mark.parametrize("in_steps", [False, True])
def test_an_undo_that_fails_says_which_directory_is_where(
    home: Path, monkeypatch: pytest.MonkeyPatch, *, in_steps: bool
) -> None:
    if in_steps:
        monkeypatch.setattr(recover_directory, "_RENAME_EXCHANGE", 1 << 20)  # no such flag
    seen = set()
    for number in range(1, 8 if in_steps else 5):  # each rename, and each sync
        data = populated(home.with_name(f"data{number}"))
        before = recover(data)
        with monkeypatch.context() as patch:
            fail_once(patch, number)
            with pytest.raises(Error, match="no space left") as failed:
                undo(str(data), before)
        error = failed.value
        seen.add(error.outcome)
        if state(data) == "new":
            assert error.outcome is Outcome.NOT_APPLIED
            assert f"{data} is as it was" in error.message
            continue
        assert error.outcome is Outcome.APPLIED
        [recovered] = data.parent.glob(f"{data.name}.*")
        assert state(recovered) == "new"
        assert error.message.endswith(f" {recovered}")
        assert ("again" in error.advice) == (".before-" in recovered.name)
        put_back(str(data))
        assert copies_before(str(data)) == []  # another undo must not put the recovered one back
        if unfinished := interrupted_undo(str(data)):
            assert (state(Path(undo(str(data), unfinished))), state(data)) == ("new", "old")
    assert seen == {Outcome.NOT_APPLIED, Outcome.APPLIED}


def fail_once(patch: pytest.MonkeyPatch, number: int) -> None:
    """Let the Nth rename or sync fail."""
    calls = count(1)

    def failing(function: Callable[..., None]) -> Callable[..., None]:
        return lambda *arguments: fail() if next(calls) == number else function(*arguments)

    patch.setattr(os, "rename", failing(os.rename))
    patch.setattr(os, "fsync", failing(os.fsync))


def test_a_recovery_that_fails_at_the_last_rename_says_where_the_old_directory_is(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    rename = os.rename
    monkeypatch.setattr(recover_directory, "_RENAME_EXCHANGE", 1 << 20)
    monkeypatch.setattr(os, "rename", lambda old, new: fail() if old.endswith(".aside") else rename(old, new))
    with pytest.raises(Error) as failed:
        recover(home)
    [old] = home.parent.glob("data.*")
    assert (state(home), state(old), failed.value.outcome) == ("new", "old", Outcome.APPLIED)
    assert failed.value.message.endswith(f" {old}")


def test_a_directory_that_has_lost_its_name_is_not_called_unchanged(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    rename, before = os.rename, recover(home)
    with monkeypatch.context() as patch:
        patch.setattr(recover_directory, "_RENAME_EXCHANGE", 1 << 20)
        patch.setattr(os, "rename", lambda old, new: fail() if new == str(home) else rename(old, new))
        with pytest.raises(Error, match=f"has the name {before}.aside now"):
            undo(str(home), before)
    put_back(str(home))
    assert state(home) == "new"


def run_until(home: Path, number: int, event: Callable[[], None]) -> tuple[int, str]:
    """Recover in a process of its own, in which `event` happens at the Nth thing that it asks of the system; its exit
    code, and what it says."""
    output = home.parent / "said"
    found = read_directory(str(home))
    log = recover_log(found, MEMBERS)
    pid = os.fork()
    if pid == 0:
        left = number

        def hook(name: str, _arguments: object) -> None:
            nonlocal left
            if name.startswith(EVENTS):
                left -= 1
                if left == 0:
                    event()

        code = 70
        try:
            signal.alarm(60)
            said = "done"
            sys.addaudithook(hook)
            try:
                replace(str(home), found.files, log, {"cluster.yaml": "new"})
            except Error as error:
                said = f"{error.outcome.name} {error}"
            left = 0
            output.write_text(said)
            code = 0
        finally:
            os._exit(code)
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]), output.read_text() if output.exists() else ""


def fail() -> None:
    raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


def interrupt() -> None:
    raise Cancelled("interrupted")


def kill() -> None:
    os.kill(os.getpid(), signal.SIGKILL)


@pytest.mark.slow
@pytest.mark.parametrize("event", [fail, interrupt, kill])
def test_whatever_happens_it_is_the_old_directory_or_the_new_one(home: Path, event: Callable[[], None]) -> None:
    number, seen = 0, set()
    while True:
        number += 1
        assert number < 1000
        code, said = run_until(home, number, event)
        now = state(home)
        seen.add(now)
        if event is kill:
            assert code in (0, -signal.SIGKILL)
        else:
            assert code == 0
            assert said == "done" or (said.split()[0] == "APPLIED") == (now == "new"), (number, said)
        for before in copies_before(str(home)):
            undo(str(home), before)
        assert state(home) == "old"
        if said == "done" and code == 0 and number > LAST:
            break
        (home.parent / "said").unlink(missing_ok=True)
    assert seen == {"old", "new"}
    recover(home)
    assert not [path for path in home.parent.glob("data.before-*") if (path / UNFINISHED).exists()]


def test_two_do_not_recover_one_directory_at_a_time(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def verify(*_: object) -> None:
        with pytest.raises(Refused, match="is in use"):
            recover(home)
        assert len(list(home.parent.glob("data.new-*"))) == 1

    monkeypatch.setattr(recover_directory, "_verify", verify)
    recover(home)
    assert state(home) == "new"


def test_a_full_disk_changes_nothing(tmp_path: Path) -> None:
    with small_disk(tmp_path / "disk", 80 << 10) as mounted:
        home = mounted / "data"
        Home(home).closed(1, 5)
        (home / "big").write_bytes(bytes(40_000))
        with pytest.raises(Error, match=r"no space left on device; .* is as it was") as failed:
            recover(home)
        assert failed.value.outcome is Outcome.NOT_APPLIED
        assert read_directory(str(home)).last.index == 5
        assert os.listdir(mounted) == ["data"]
        with pytest.raises(Refused, match="is a mount point"):
            recover(mounted)


def test_an_interrupt_says_what_became_of_it(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(recover_directory, "_verify", lambda *_: interrupt())
    with pytest.raises(Interrupted, match=f"interrupted; {home} is as it was"):
        recover(home)
    assert os.listdir(home.parent) == ["data"]
