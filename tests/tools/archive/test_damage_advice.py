"""A message about a damaged archive, directory or backup names the right cause, and its advice works."""

import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from tests.cli.program import within
from tests.data_directory.build import flip
from tests.facts import Facts
from tests.tools.archive.recorded_node import RecordedNode
from tests.tools.history.recorded import rows_of


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> RecordedNode:
    """A node with 42 entries. Its archive, `to`, has all of them, and a snapshot."""
    monkeypatch.chdir(tmp_path)
    node = RecordedNode(tmp_path)
    for first in (1, 21):
        node.fill(20)
        node.save(first)
        assert within("archive", "node", "to").code == 0
    return node


def damage(folder: str, pattern: str) -> None:
    file = max(Path(folder).glob(pattern))
    flip(file, file.stat().st_size // 2)


@pytest.mark.parametrize("pattern", ["snapshot-*[0-9].packed", "0*.packed"])
def test_inspect_gives_no_advice_for_a_node_about_an_archive(node: RecordedNode, pattern: str) -> None:
    damage("to", pattern)
    done = within("inspect", "to")
    assert (done.code, done.stdout) == (1, Facts("dqshell archive --verify to"))
    assert not [words for words in ("this node", "dqshell recover", "not compressed") if words in done.stdout]
    assert "Move the damaged file" in within("archive", "--verify", "to").stderr


def test_a_backup_from_an_archive_does_without_a_damaged_snapshot(node: RecordedNode) -> None:
    damage("to", "snapshot-*[0-9].packed")
    assert within("backup", "library", "x.db", "--directory", "to").code == 0
    with closing(sqlite3.connect("x.db")) as connection:
        assert rows_of(connection) == node.states[-1]


def test_a_damaged_snapshot_that_nothing_replaces_is_named(node: RecordedNode) -> None:
    for segment in Path("to").glob("0*.packed"):
        segment.unlink()
    for snapshot in Path("to").glob("snapshot-*[0-9].packed"):
        flip(snapshot, snapshot.read_bytes().index(b"\n\n") + 30)  # so that no page can be unpacked
    done = within("backup", "library", "x.db", "--directory", "to")
    assert (done.code, done.stderr) == (1, Facts("snapshot", "is damaged", "another member"))
    assert "no database" not in done.stderr


@pytest.mark.parametrize("is_damaged", [False, True])
def test_compare_tells_of_the_entries_that_it_leaves_out(node: RecordedNode, is_damaged: bool) -> None:
    node.save()
    shutil.copytree("node", "other")
    words = "compare", "--directory", "other", "--directory", "node"
    assert within(*words).stderr == ""
    if is_damaged:
        damage("other", "0*")
    else:
        Path("other/open-1").unlink()
    done = within(*words)
    if is_damaged:
        assert (done.code, done.stdout) == (1, Facts("other is damaged", "entries 32 to 42", "entry 31"))
    else:
        assert (done.code, done.stdout) == (0, "library: other has the same data as node\n")
        assert done.stderr == Facts("only up to entry 35", f"other lacks {node.last - 35} later entries")


def test_a_damaged_node_is_not_taken_for_another_cluster(node: RecordedNode) -> None:
    node.save(31)
    shutil.copytree("node", "other")
    damage("other", "0*")
    done = within("archive", "other", "to")
    assert (done.code, done.stderr) == (1, Facts("other is damaged", "directory of another node"))
    assert within("archive", "node", "to").code == 0


@pytest.mark.parametrize("has_manifest", [False, True])
def test_the_readable_rows_of_a_damaged_backup_can_be_saved(node: RecordedNode, has_manifest: bool) -> None:
    assert within("backup", "library", "x.db", "--directory", "node").code == 0
    if not has_manifest:
        Path("x.db.json").unlink()
    content = Path("x.db").read_bytes()
    Path("x.db").write_bytes(content[:-8192] + b"\xff" * 8192)
    assert "dqshell --directory x.db -e .dump" in within("backup", "--verify", "x.db").stderr
    assert "INSERT INTO" in within("--directory", "x.db", "-e", ".dump").stdout


@pytest.mark.parametrize("moment", ["35", "now"])
def test_an_archive_that_has_lost_its_only_snapshot_names_no_empty_range(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, moment: str
) -> None:
    monkeypatch.chdir(tmp_path)
    node = RecordedNode(tmp_path)
    node.fill(40)
    node.save(first=21)
    assert within("archive", "node", "to").code == 0
    for snapshot in Path("to").glob("snapshot-*[0-9].packed"):
        snapshot.unlink()  # as the hint about a damaged file advises
    done = within("backup", "library", "x.db", "--directory", "to", "--at", moment)
    assert (done.code, done.stderr) == (2, Facts("no entry", "missing", "dqshell inspect to"))
    assert within("inspect", "to").stdout == Facts("Entries 1 to 20", "cannot be found")
    done = within("history", "library", "--directory", "to")
    assert (done.code, "1 to 0" in done.stderr, done.stderr) == (1, False, Facts("incomplete", "lost entries 1 to 42"))


@pytest.mark.parametrize("moment", ["35", "now"])
def test_a_directory_with_only_a_snapshot_names_no_empty_range(node: RecordedNode, moment: str) -> None:
    node.save(first=41, log=False)
    done = within("backup", "library", "x.db", "--directory", "node", "--at", moment)
    assert (done.code, done.stderr) == (2, Facts("no entries, only a snapshot"))
