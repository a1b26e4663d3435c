import os
from collections.abc import Callable
from pathlib import Path

import pytest

from dqshell.system import directories

PLACES = [
    (directories.state, "XDG_STATE_HOME", "/home/somebody/.local/state/dqshell"),
    (directories.data, "XDG_DATA_HOME", "/home/somebody/.local/share/dqshell"),
]


@pytest.mark.parametrize(("place", "variable", "usual"), PLACES)
@pytest.mark.parametrize("value", [None, "", "relative/path"])  # the specification: a relative path is ignored
def test_files_are_below_the_home_directory_unless_a_variable_says_otherwise(
    place: Callable[[], str], variable: str, usual: str, value: str | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", "/home/somebody")
    if value is None:
        monkeypatch.delenv(variable, raising=False)
    else:
        monkeypatch.setenv(variable, value)
    assert place() == usual
    monkeypatch.setenv(variable, "/srv/files")
    assert place() == "/srv/files/dqshell"


def test_who_has_no_home_has_no_files_in_a_directory_named_after_one(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("XDG_STATE_HOME", raising=False)
    monkeypatch.setattr("os.path.expanduser", lambda path: path)  # as for a user whom the system does not know
    assert directories.state() == "/.local/state/dqshell"


def test_what_cannot_be_kept_is_kept_in_memory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert directories.cache() == directories.state()
    monkeypatch.setenv("XDG_STATE_HOME", "/proc/self/nowhere")  # not even root can write there
    assert directories.cache() == f"/dev/shm/dqshell-{os.geteuid()}"
