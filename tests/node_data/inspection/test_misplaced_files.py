"""What `inspect`, `backup --directory` and `recover` say about files of the log that are not where they belong."""

import json
import shutil
import subprocess
import tarfile
from pathlib import Path

import pytest

from dqshell.data_directory.configuration import RaftConfiguration, StoredMember
from dqshell.data_directory.directory import read_directory
from dqshell.data_directory.segments import COMMAND, encode_frames
from tests.cli.program import within
from tests.data_directory.build import Home, command, first_page, flip, page, segment, snapshot_data
from tests.facts import Facts

pytestmark = pytest.mark.usefixtures("no_route_out")

HERE, THERE = "n1.invalid:9", "n2.invalid:9"
MEMBERS = RaftConfiguration((StoredMember(1, HERE, 0), StoredMember(2, THERE, 1)), 1)
LAST = f"{9:016}-{12:016}"
NOTHING = "lost: nothing that these files hold"


def filled(path: Path, members: RaftConfiguration = MEMBERS) -> Path:
    """A directory with a snapshot, and the entries 5 to 12."""
    Home(path).snapshot(4, members=members)
    Home(path).closed(5, 8)
    Home(path).closed(9, 12)
    return path


@pytest.fixture
def home(tmp_path: Path) -> Path:
    return filled(tmp_path / "node")


def move(home: Path, name: str, to: str) -> None:
    (home / to).parent.mkdir(parents=True, exist_ok=True)
    (home / name).rename(home / to)


def planned(home: Path) -> str:
    return within("recover", str(home), "--keep", "1", "--dry-run").stdout


def inspected(home: Path, key: str = "damage") -> dict[str, dict[str, str]]:
    [row] = json.loads(within("inspect", "-f", "json", str(home)).stdout)
    return {finding["file"]: finding for finding in row[key]}


def follow_advice(home: Path) -> None:
    for finding in inspected(home).values():
        if (line := finding["advice"].splitlines()[-1]).startswith("mv "):
            subprocess.run(line, shell=True, cwd=home, check=True)


def test_one_directory_does_not_tell_where_the_log_ended(home: Path) -> None:
    (home / LAST).unlink()
    assert planned(home) == Facts(NOTHING, THERE, "dqshell inspect")
    assert "committed" not in planned(home)


@pytest.mark.parametrize("to", [f"aside/{LAST}", f"a/b c/{LAST}.bak", f"old-{LAST}"])
def test_a_segment_that_continues_the_log_is_damage_until_it_is_back(home: Path, to: str) -> None:
    move(home, LAST, to)
    refused = within("recover", str(home), "--keep", "1", "--yes")
    assert (refused.code, refused.stderr) == (7, Facts(f"lost: 4 transactions in {home}/{to}", "dqshell inspect"))
    backup = within("backup", "library", f"{home}.db", "--directory", str(home))
    assert (backup.code, backup.stderr) == (1, Facts("4 transactions", to))
    follow_advice(home)
    assert (inspected(home), read_directory(str(home)).last.index) == ({}, 12)


def test_history_names_a_segment_in_a_subfolder(home: Path) -> None:
    move(home, LAST, f"aside/{LAST}")
    assert within("history", "--directory", str(home)).stderr == Facts(f"aside/{LAST}", "left out")


def test_a_snapshot_and_all_segments_are_put_back(home: Path) -> None:
    Home(home).closed(3, 4)
    for path in [*home.glob("snap*"), *home.glob("*5-*8"), home / LAST]:
        move(home, path.name, f"aside/{path.name}")
    follow_advice(home)
    assert (inspected(home), read_directory(str(home)).last.index) == ({}, 12)


@pytest.mark.parametrize("to", ["broken", "aside/broken", "aside/open-1", f"aside/{LAST}"])
def test_a_segment_is_known_by_its_content_also_in_a_tar_archive(home: Path, tmp_path: Path, to: str) -> None:
    move(home, LAST, to)
    with tarfile.open(tmp_path / "all.tar.gz", "w:gz") as tar:
        tar.add(home, ".")
    for place in home, tmp_path / "all.tar.gz":
        assert to in inspected(place) | inspected(place, "notes")
    assert planned(home) == Facts("4 transactions", to)
    assert "lost: nothing" not in planned(home)


def test_a_snapshot_is_known_by_its_content(home: Path) -> None:
    newer = Home(home).snapshot(20)
    Path(f"{newer}.meta").unlink()
    move(home, newer.name, "aside/big")
    assert planned(home) == Facts("perhaps lost", "aside/big", "snapshot")


@pytest.mark.parametrize("is_empty", [False, True])
def test_the_name_of_a_damaged_segment_tells_how_much_is_missing(home: Path, is_empty: bool) -> None:
    flip(home / LAST, 5000)
    if is_empty:
        (home / LAST).write_bytes(b"")
    move(home, LAST, f"aside/{LAST}")
    assert planned(home) == Facts("lost: up to 4 transactions", "aside")


def test_a_forced_recovery_leaves_a_sound_directory(home: Path) -> None:
    move(home, LAST, f"aside/{LAST}")
    assert within("recover", str(home), "--keep", "1", "--yes", "--force").code == 0
    assert inspected(home) == {}
    assert "4 transactions" in inspected(home, "notes")[f"aside/{LAST}"]["means"]


@pytest.mark.parametrize("name", [f"{13:016}-{20:016}.gz", "snapshot-1-20-77"])
def test_a_forced_recovery_goes_on_without_a_file_whose_name_tells_of_more(home: Path, name: str) -> None:
    (home / "aside").mkdir()
    (home / "aside" / name).write_text("something")
    done = within("recover", str(home), "--keep", "1", "--yes", "--force")
    assert (done.code, done.stderr) == (0, Facts("lost: entries 13 to 20", name))
    assert inspected(home) == {}


def test_a_whole_copy_counts_only_if_it_has_more(home: Path) -> None:
    shutil.copytree(home, home / "saved")
    assert planned(home) == Facts("not used", "saved/", NOTHING)
    (home / LAST).unlink()
    assert planned(home) == Facts("perhaps lost", "saved/", "4 transactions")
    assert inspected(home) == {}


def test_an_open_segment_from_before_the_snapshot_is_no_loss(home: Path) -> None:
    older = [(1, COMMAND, command("library", [1], [first_page(2)]))]
    (home / "open-1.bak").write_bytes(segment(older) + bytes(4096))
    assert planned(home) == Facts("open-1.bak", NOTHING)


@pytest.mark.parametrize(("name", "address"), [("other", "n9.invalid:9"), ("node.undone-20260101-000000", HERE)])
def test_another_cluster_and_an_undone_recovery_are_not_the_end(home: Path, name: str, address: str) -> None:
    other = filled(home / name, RaftConfiguration((StoredMember(1, address, 0),), 1))
    Home(other).closed(13, 20)
    (other / "metadata1").unlink()
    assert inspected(home) == {}
    assert planned(home) == Facts(NOTHING)


@pytest.mark.parametrize("count", [2, 8])
def test_entries_after_a_snapshot_that_are_numbered_from_one(home: Path, count: int) -> None:
    for path in home.glob("0*"):
        path.unlink()
    wrong = Home(home).write(1, [command("library", [3], [page(fill)]) for fill in range(count)])
    assert planned(home) == Facts(f"lost: up to {count} transactions", wrong.name)
    follow_advice(home)
    assert (inspected(home), read_directory(str(home)).last.index) == ({}, 4 + count)


def test_such_entries_are_counted_in_a_subfolder_too(home: Path) -> None:
    wrong = Home(home).write(1, [command("library", [3], [page(fill)]) for fill in range(2)])
    move(home, wrong.name, f"aside/{wrong.name}")
    assert planned(home) == Facts("lost: up to 2 transactions", "aside")


def test_no_leader_is_promised_for_a_snapshot_that_this_release_cannot_load(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("dqshell.tools.recovery.commands.recover_command.installed_version", lambda: "1.18.7")
    (home / "snapshot-1-4-77").write_bytes(snapshot_data(library=(first_page(1), b"")))
    assert planned(home) == Facts("may abort", "not compressed")


@pytest.mark.parametrize("pages", [{3: page(1)}, {1: first_page(9)}], ids=["first", "last"])
def test_no_leader_is_promised_for_a_database_that_once_lacked_a_page(home: Path, pages: dict[int, bytes]) -> None:
    Home(home).write(13, [encode_frames("other", pages), encode_frames("other", {1: first_page(1)})])
    assert list(inspected(home)) == ["database other"]
    done = within("recover", str(home), "--keep", "1", "--yes", "--force")
    assert (done.code, done.stdout) == (0, Facts("may abort", "database other", "dqshell backup"))
    assert "It leads" not in done.stdout
