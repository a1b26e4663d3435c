"""A file has its name when it is whole, and not before."""

import os
import stat
from pathlib import Path

import pytest

from dqshell.errors import Error, Refused
from dqshell.system.atomic_file import AtomicFile


def test_a_file_that_is_published_has_its_name_and_is_private(tmp_path: Path) -> None:
    path = tmp_path / "copy.db"
    old = os.umask(0)
    try:
        with AtomicFile(str(path)) as atomic:
            atomic.file.write(b"content")
            atomic.file.flush()
            assert not path.exists()
            assert (tmp_path / "copy.db.partial").read_bytes() == b"content"
            atomic.publish()
    finally:
        os.umask(old)
    assert path.read_bytes() == b"content"
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert os.listdir(tmp_path) == ["copy.db"]


def test_a_file_that_is_given_up_leaves_nothing(tmp_path: Path) -> None:
    def give_up() -> None:
        with AtomicFile(str(tmp_path / "copy.db")) as atomic:
            atomic.file.write(b"half of it")
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        give_up()
    assert os.listdir(tmp_path) == []


def test_a_file_that_is_there_already_is_not_touched(tmp_path: Path) -> None:
    path = tmp_path / "copy.db"
    path.write_bytes(b"old")
    with pytest.raises(Refused, match="already exists") as caught:
        AtomicFile(str(path))
    assert caught.value.exit_code == 7
    path.unlink()
    path.symlink_to("nowhere")
    with pytest.raises(Refused):
        AtomicFile(str(path))
    assert os.listdir(tmp_path) == ["copy.db"]


def test_two_cannot_write_the_same_file(tmp_path: Path) -> None:
    path = tmp_path / "copy.db"
    with AtomicFile(str(path)) as atomic:
        with pytest.raises(Refused, match="another process"):
            AtomicFile(str(path))
        atomic.file.write(b"the first one's")
        atomic.publish()
    assert path.read_bytes() == b"the first one's"


def test_what_a_killed_process_left_behind_is_written_over(tmp_path: Path) -> None:
    (tmp_path / "copy.db.partial").write_bytes(b"much more than what is written now")
    (tmp_path / "copy.db.partial").chmod(0o644)
    with AtomicFile(str(tmp_path / "copy.db")) as atomic:
        atomic.file.write(b"new")
        atomic.publish()
    assert (tmp_path / "copy.db").read_bytes() == b"new"
    assert stat.S_IMODE((tmp_path / "copy.db").stat().st_mode) == 0o600


def test_a_link_in_place_of_the_partial_file_is_not_followed(tmp_path: Path) -> None:
    victim = tmp_path / "victim"
    victim.write_bytes(b"precious")
    (tmp_path / "copy.db.partial").symlink_to(victim)
    with pytest.raises(Error, match="cannot write"):
        AtomicFile(str(tmp_path / "copy.db"))
    assert victim.read_bytes() == b"precious"


def test_a_place_that_cannot_be_written_is_named(tmp_path: Path) -> None:
    with pytest.raises(Error) as caught:
        AtomicFile(str(tmp_path / "nowhere" / "copy.db"))
    assert caught.value.message == f"cannot write {tmp_path}/nowhere/copy.db.partial: no such file or directory"
