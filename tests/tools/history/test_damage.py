"""Damaged entries are never shown as rows, and an earlier state is never passed off as a later one."""

from pathlib import Path

import pytest

from dqshell.data_directory.directory import read_directory
from dqshell.data_directory.segments import COMMAND
from tests.cli.program import within
from tests.data_directory.build import (
    ONE,
    Database,
    Home,
    command,
    encode_snapshot_meta,
    flip,
    page,
    segment,
    snapshot_data,
)
from tests.facts import Facts
from tests.tools.archive.recorded_node import RecordedNode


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


@pytest.mark.parametrize("sign", ["term", "snapshot", "log"])
def test_an_open_segment_of_an_older_copy_is_left_out_as_inspect_does(sign: str, tmp_path: Path) -> None:
    home, file = Home(tmp_path), Database(tmp_path / "library.db")
    first = file.run("CREATE TABLE t (a)")
    older = file.run("INSERT INTO t VALUES (zeroblob(3000))")
    newer = file.run("INSERT INTO t VALUES (zeroblob(30000))")
    term = 2 if sign == "term" else 1
    if sign == "snapshot":
        (tmp_path / "snapshot-1-3-77").write_bytes(snapshot_data(library=(file.path.read_bytes(), b"")))
        (tmp_path / "snapshot-1-3-77.meta").write_bytes(encode_snapshot_meta(ONE))
    else:
        home.write(1, [first, older, newer], term)
    file.path.unlink()
    stale = [command("library", [2], [page(1)]), *[older] * (sign != "term")]
    (tmp_path / "open-1").write_bytes(segment([(1, COMMAND, data) for data in stale]) + bytes(4096))
    assert [one.kind for one in read_directory(str(home)).damage] == ["misplaced"]
    done = within("--directory", str(home), "library", "SELECT sum(length(a)) FROM t")
    assert (done.stdout, done.stderr) == ("33000\n", Facts("open-1 is left out"))
    if sign != "snapshot":
        assert within("history", "--directory", str(home)).stderr == Facts("open-1 is left out")


def test_a_renamed_last_segment_is_named(node: RecordedNode) -> None:
    last = max(node.path.glob("0*"))
    for other in node.path.glob("open-*"):
        other.unlink()
    last.rename(f"{last}.bak")
    for words in ["history"], ["library", "SELECT count(*) FROM books"]:
        assert within("--directory", str(node.path), *words).stderr == Facts(f"{last.name}.bak is left out")
