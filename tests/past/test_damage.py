"""Damaged entries are never shown as rows, and an earlier state is never passed off as a later one."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.archive.recorded_node import RecordedNode
from tests.cli.program import within
from tests.facts import Facts
from tests.storage.build import flip

if TYPE_CHECKING:
    from pathlib import Path


@pytest.fixture
def node(tmp_path: Path) -> RecordedNode:
    """It has the entries 11 to 32 in segments of seven, and snapshots after 20 and 30."""
    node = RecordedNode(tmp_path)
    node.fill(30)
    node.save(11)
    return node


def test_a_damaged_entry_that_a_snapshot_covers_is_not_read(node: RecordedNode) -> None:
    path = node.path / f"{18:016}-{24:016}"
    path.write_bytes(path.read_bytes().replace(b"t22", b"X22"))
    done = within("history", "--directory", str(node.path))
    assert "X22" not in done.stdout
    assert (done.code, done.stderr) == (1, Facts("damage", "dqshell inspect"))
    done = within("--directory", str(node.path), "--at", "23", "library", "SELECT title FROM books")
    assert (done.code, done.stdout, done.stderr) == (2, "", Facts("damage"))


def test_the_present_is_the_snapshots_if_the_last_entries_are_damaged(tmp_path: Path) -> None:
    node = RecordedNode(tmp_path)
    node.fill(28)
    node.save(17)
    [path] = node.path.glob("open-1")
    path.rename(path := path.with_name(f"{24:016}-{30:016}"))
    path.write_bytes(path.read_bytes()[:-8192].replace(b"t29", b"X29"))
    done = within("--directory", str(node.path), "library", "SELECT title FROM books ORDER BY id")
    assert done.stdout.split() == [row["title"] for row in node.states[30]["books"].values()]


@pytest.mark.parametrize("moment", ["now", "32"])
def test_a_moment_after_damage_is_refused(node: RecordedNode, tmp_path: Path, moment: str) -> None:
    to = tmp_path / "to"
    within("archive", str(node.path), str(to))
    path = max(to.glob("0*"))
    flip(path, path.stat().st_size - 40)
    done = within("backup", "library", str(tmp_path / "copy.db"), "--directory", str(to), "--at", moment)
    assert (done.code, done.stderr) == (2, Facts("damage"))
    assert not (tmp_path / "copy.db").exists()


def test_a_damaged_snapshot_is_named(node: RecordedNode, tmp_path: Path) -> None:
    to = tmp_path / "to"
    within("archive", str(node.path), str(to))
    [path] = to.glob("snapshot-*[0-9].packed")
    flip(path, path.stat().st_size - 40)
    done = within("--directory", str(to), "--at", "25", "library", "SELECT 1")
    assert (done.code, done.stderr) == (2, Facts(path.stem, "damaged"))
    assert "TMPDIR" not in done.stderr
