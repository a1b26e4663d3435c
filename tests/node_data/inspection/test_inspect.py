"""What inspect makes of a directory: whose it is, which is newest, and what damage means."""

import fcntl
import os
from pathlib import Path

import pytest

from dqshell.data_directory.configuration import RaftConfiguration, StoredMember
from dqshell.node_data.inspection.inspect import Inspection, compare, inspect
from dqshell.node_data.places.data_places import DataPlace
from dqshell.tools.recovery.node_directory import read_node_directory
from dqshell.tools.recovery.planning import plan
from tests.data_directory.build import SIZE, Database, Home, first_page, flip, snapshot_data, wal
from tests.facts import Facts

THREE = RaftConfiguration(tuple(StoredMember(id, f"n{id}.invalid:9001", 0) for id in (1, 2, 3)), 1)


def look(home: Home) -> Inspection:
    return inspect(DataPlace(str(home), home.path.name))


def homes(tmp_path: Path, *names: str) -> list[Home]:
    made = [Home(tmp_path / name) for name in names]
    for home in made:
        home.snapshot(4, members=THREE)
    return made


@pytest.fixture
def home(tmp_path: Path) -> Home:
    """The directory of one of three voters, with a snapshot."""
    return homes(tmp_path, "one")[0]


def test_a_node_that_holds_the_lock_runs(home: Home) -> None:
    lock = home.path / "dqlite-lock"
    lock.touch()
    assert look(home).running is False
    with lock.open("rb") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        assert look(home).running is True
    assert look(home).running is False


def test_directories_of_two_clusters(tmp_path: Path) -> None:
    one, other = homes(tmp_path, "one", "other")
    other.snapshot(7, members=RaftConfiguration((StoredMember(1, "other.invalid:9001", 0),), 1))
    found = [look(home) for home in (one, other)]
    compare(found)
    assert [one.is_foreign for one in found] == [True, False]


def test_a_recovered_log_is_newer_than_the_one_that_it_was_made_of(tmp_path: Path) -> None:
    """dqlite's own recovery writes a last entry of term 1."""
    before, recovered = homes(tmp_path, "before", "recovered")
    for home in (before, recovered):
        home.closed(5, 9, term=3)
    recovered.closed(10, 10, term=1)
    found = [look(home) for home in (before, recovered)]
    assert compare(found) is found[1]


@pytest.mark.parametrize(
    ("file", "means", "advice"),
    [
        ("metadata1", "does not start", "Move metadata1 away"),
        ("snapshot-1-4-77", "a newer snapshot", "Check the disk"),
        ("snapshot-1-8-77", "have the same data", "Move snapshot-1-8-77 and"),
        ("snapshot-1-8-77.meta", "have the same data", "Move snapshot-1-8-77 and"),
        ("0000000000000003-0000000000000005", "does not start", "Move this file and all older segments away"),
        ("0000000000000006-0000000000000009", "loses entries 9 to 14", "Do not start"),
        ("open-1", "loses entries 10 to 14", "Do not start"),
    ],
)
def test_damage_is_explained(home: Home, file: str, means: str, advice: str) -> None:
    home.snapshot(8, members=THREE)
    home.closed(3, 5)
    home.closed(6, 9)
    home.opened(1, 10, 14)
    assert not look(home).damage
    flip(home.path / file, 0 if file == "metadata1" else 50)
    [one] = look(home).damage
    assert one.finding.file == file
    assert means in one.means
    assert advice in one.advice


def test_a_whole_log_replaces_the_only_snapshot(home: Home) -> None:
    for name in list(home.path.glob("snapshot-*")):
        name.unlink()
    home.snapshot(8, members=THREE)
    home.closed(1, 9)
    flip(home.path / "snapshot-1-8-77", 50)
    [one] = look(home).damage
    assert "the log has the same data" in one.means
    assert "Move snapshot-1-8-77 and" in one.advice
    flip(home.path / "0000000000000001-0000000000000009", 50)
    assert not any("the log has the same data" in one.means for one in look(home).damage)


def test_a_snapshot_that_this_libdqlite_aborts_on(home: Home) -> None:
    data = snapshot_data(library=(first_page(1), wal((1, 1, first_page(1)))))
    home.snapshot(4).write_bytes(data)
    place = DataPlace(str(home), "one")
    assert not inspect(place, lambda: "1.18.2").damage
    first, second = inspect(place, lambda: "1.18.3").damage
    assert "abort" in first.means
    assert second.finding.what == "the snapshot is not compressed"


def test_a_snapshot_that_is_not_compressed(home: Home) -> None:
    """Nodes from dqlite 1.18.3 on do not start from it. Incus' always do."""
    home.snapshot(4).write_bytes(snapshot_data(library=(first_page(1), b"")))
    place = DataPlace(str(home), str(home))
    old = inspect(place, lambda: "1.18.2")
    assert not old.damage
    assert ["1.18.3 or later" in one.means for one in old.notes] == [True]
    new = inspect(place, lambda: "1.18.3")
    assert [one.finding.what for one in new.damage] == ["the snapshot is not compressed"]
    incus = inspect(place, lambda: "1.18.3", cluster="incus")
    assert not incus.damage + incus.notes


def test_a_full_disk_is_noted(home: Home, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    place = DataPlace(str(home), str(home))
    real = os.statvfs(tmp_path)
    monkeypatch.setattr("os.statvfs", lambda _: os.statvfs_result((4096, 4096, *real[2:4], 100, *real[5:])))
    [note] = inspect(place).notes
    assert note.finding.what == "the disk has 409.6 KB of free space"


def test_a_database_that_the_node_wrote_wrong_is_found_and_not_recovered(tmp_path: Path) -> None:
    """All checksums of the snapshot are right, but a page of its database has the place of another."""
    wrong, sound = homes(tmp_path, "wrong", "sound")
    database = Database(tmp_path / "library.db")
    database.run("CREATE TABLE t(a)", *["INSERT INTO t VALUES (randomblob(3000))"] * 9)
    pages = bytearray(database.path.read_bytes())
    pages[2 * SIZE : 3 * SIZE] = pages[SIZE : 2 * SIZE]
    wrong.snapshot(4, members=THREE).write_bytes(snapshot_data(library=(bytes(pages), b"")))
    assert not look(sound).damage
    [one] = look(wrong).damage
    assert one.finding.file == "database library"
    assert one.finding.what.startswith("SQLite says: ")
    found = [read_node_directory(DataPlace(str(home), str(home))) for home in (wrong, sound)]
    assert plan(found, ["n1.invalid:9001", "n2.invalid:9001"], {}).source.path == str(sound)


def test_without_room_for_copies_all_else_is_checked(
    home: Home, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TMPDIR", str(tmp_path / "absent"))
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path / "absent"))
    found = look(home)
    assert not found.damage
    assert [one.finding.kind for one in found.notes] == ["unchecked"]
    assert found.databases == {"library": 4 * SIZE}


@pytest.mark.parametrize(
    ("damage", "lost"),
    [
        ("flip 9-12", "entries 10 to 17 (8 transactions)"),
        ("remove 9-12", "entries 9 to 17 (up to 9 transactions)"),
        ("empty 13-15", "entries 13 to 17 (up to 5 transactions)"),
        ("cut 13-15", "entries 15 to 17 (up to 3 transactions)"),
        ("flip open-1", "entry 17 (1 transaction)"),
    ],
)
def test_all_that_is_lost_is_named_before_the_question(tmp_path: Path, damage: str, lost: str) -> None:
    """Also what is sound, but comes after the damage."""
    home = Home(tmp_path / "one")
    home.snapshot(4)
    files = {f"{first}-{last}": home.closed(first, last) for first, last in ((5, 8), (9, 12), (13, 15))}
    files["open-1"] = home.opened(1, 16, 17)
    assert look(home).directory.lost is None
    how, name = damage.split()
    path = files[name]
    if how == "flip":
        flip(path, 8 + 4208 + 2000)
    elif how == "remove":
        path.unlink()
    else:
        os.truncate(path, 0 if how == "empty" else path.stat().st_size - 100)
    recovery = plan([read_node_directory(DataPlace(str(home), str(home)))], ["1"], {})
    assert f"lost: {lost}, because of the damage" in recovery.losses.caveats
    assert not recovery.losses.all_clear
    assert not [line for line in recovery.losses.caveats if "perhaps" in line]


def test_an_empty_last_segment_is_not_missed(home: Home) -> None:
    home.closed(5, 7)
    (home.path / f"{8:016}-{9:016}").touch()
    [one] = look(home).damage
    assert "starts without this file, and keeps all earlier entries" in one.means
    assert "delete" not in one.advice


@pytest.mark.parametrize("members", [1, 2, 3])
def test_data_is_moved_aside_only_once_the_others_lead(tmp_path: Path, members: int) -> None:
    home = Home(tmp_path)
    home.snapshot(4, members=RaftConfiguration(THREE.members[:members], 1))
    home.closed(5, 7)
    flip(home.closed(8, 9), 50)
    [one] = look(home).damage
    assert one.advice == Facts("keep its data", "Once they have a leader", f"dqshell recover {tmp_path.name} --keep")
