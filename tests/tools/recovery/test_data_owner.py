"""Whether the node of a directory runs, if it holds no lock, as before dqlite 1.16.5."""

from __future__ import annotations

import os
import subprocess
from typing import TYPE_CHECKING

from dqshell.tools.recovery.data_owner import why_running

if TYPE_CHECKING:
    from pathlib import Path

    import pytest


def test_a_writer_is_found_although_it_closes_another_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A node closes connections at any time, also between our list of its descriptors and the look at each."""
    readlink = os.readlink

    def first_is_closed(path: str) -> str:
        if path.endswith("/fd/0"):
            raise FileNotFoundError(path)
        return readlink(path)

    with open(tmp_path / "open-1", "wb") as segment:
        writer = subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=segment)
    with writer:
        monkeypatch.setattr(os, "readlink", first_is_closed)
        assert f"process {writer.pid} " in why_running(str(tmp_path), ())


def test_our_own_reading_is_not_taken_for_a_node(tmp_path: Path) -> None:
    (tmp_path / "open-1").touch()
    with open(tmp_path / "open-1", "rb"):
        assert why_running(str(tmp_path), ()) == ""
