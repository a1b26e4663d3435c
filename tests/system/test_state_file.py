"""State files: their permissions, their damage, and their locks."""

import errno
import fcntl
import os
from pathlib import Path

import pytest

from dqshell.errors import Error
from dqshell.system import state_file
from dqshell.system.atomic_file import AtomicFile


def test_only_the_owner_can_read_a_private_file_and_its_new_directory(tmp_path: Path) -> None:
    path = tmp_path / "new" / "state.json"
    state_file.save(path, {"sql": "é\udcff"}, private=True)
    assert state_file.load(path, dict) == {"sql": "é\udcff"}
    assert [one.stat().st_mode & 0o777 for one in (path.parent, *path.parent.iterdir())] == [0o700, 0o600]


@pytest.mark.parametrize(
    "content", [b"", b"[]", b"{}", b'{"a": 1e999}', b'{"a": 1, "\xff": 2}', pytest.param(b"[" * 500_000, id="deep")]
)
def test_any_unexpected_content_is_damage(content: bytes, tmp_path: Path) -> None:
    (tmp_path / "state").write_bytes(content)
    with pytest.raises(state_file.DamagedState):
        state_file.load(tmp_path / "state", lambda facts: int(facts["a"]))


def test_the_lock_is_the_one_that_released_versions_take(tmp_path: Path) -> None:
    theirs = os.open(tmp_path, os.O_RDONLY)
    with state_file.locked(tmp_path) as is_ours, pytest.raises(BlockingIOError):
        fcntl.flock(theirs, fcntl.LOCK_EX | fcntl.LOCK_NB)
    assert is_ours
    fcntl.flock(theirs, fcntl.LOCK_EX | fcntl.LOCK_NB)
    with state_file.locked(tmp_path) as is_ours:
        os.close(theirs)
    assert not is_ours


def test_state_is_kept_on_a_file_system_without_locks(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def no_locks(*_: int) -> None:
        raise OSError(errno.ENOLCK, os.strerror(errno.ENOLCK))

    monkeypatch.setattr(fcntl, "flock", no_locks)
    with state_file.locked(tmp_path) as is_ours:
        state_file.save(tmp_path / "state", [1])
    assert (is_ours, state_file.load(tmp_path / "state", list)) == (True, [1])
    with pytest.raises(Error, match="cannot lock"):
        AtomicFile(str(tmp_path / "backup"))
