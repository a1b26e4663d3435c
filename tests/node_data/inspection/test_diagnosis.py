"""What `inspect` and `health` say about a damaged or foreign file, and about directories that differ."""

import gzip
import os
import re
import shlex
import subprocess
from pathlib import Path

import pytest

from dqshell.data_directory.configuration import StoredMember
from dqshell.driver import Session
from dqshell.errors.classes import SandboxError
from dqshell.node_data.inspection import causes
from dqshell.node_data.places.data_places import DataPlace
from tests.cli.program import within
from tests.data_directory.build import ONE, Home, entries, flip
from tests.facts import Facts
from tests.flaws.files import cut_a_large_commit
from tests.node_data.inspection.test_inspect import THREE, homes, look


@pytest.fixture
def home(tmp_path: Path) -> Home:
    [home] = homes(tmp_path, "one")
    return home


def inspected(*directories: Home) -> tuple[int, str]:
    """The exit code and the report, whose paragraphs are not wrapped."""
    done = within("inspect", *map(str, directories))
    return done.code, " ".join(done.stdout.split())


def test_damage_to_the_very_last_entry_is_explained_by_a_power_cut(home: Home) -> None:
    flip(home.opened(1, 5, 7), -4097)
    assert inspected(home) == (1, Facts("loses entry 7", "power cut", "just start the node"))


def test_a_file_that_the_node_has_put_aside_is_to_be_kept(home: Home) -> None:
    path = home.closed(5, 7)
    path.rename(path.with_name(f"corrupt-1790000000000-{path.name}"))
    assert inspected(home) == (0, Facts("renamed it", "3 transactions that the log lacks", "keep the file"))


def test_a_compressed_segment_is_to_be_unpacked(home: Home) -> None:
    path = home.closed(5, 7)
    path.rename(path.with_suffix(".gz")).write_bytes(gzip.compress(entries(5, 7, 1)))
    home.closed(8, 9)
    assert inspected(home) == (1, Facts("Unpack the file", "log no usable entries", "Lost: entries 5 to 9"))


def test_a_node_that_has_forgotten_its_vote_starts_after_the_election(home: Home) -> None:
    Home(home.path, term=1).closed(5, 7, term=3)
    assert inspected(home) == (1, Facts("may vote twice", "when the other members have a leader"))


@pytest.mark.parametrize(("members", "advice"), [(THREE, "Start this node when"), (ONE, "Do not start this node")])
def test_a_node_without_its_newest_snapshot_starts_only_if_others_can_send_it(tmp_path: Path, members, advice) -> None:
    home = Home(tmp_path)
    home.snapshot(4, members=members)
    home.snapshot(9, members=members).unlink()
    assert inspected(home) == (1, Facts("incomplete", advice, "Lost: entries 5 to 9"))


def test_a_damaged_snapshot_is_not_to_be_moved_away_if_the_log_ends_before_it(home: Home) -> None:
    home.closed(5, 7)
    flip(home.snapshot(9, members=THREE), 50)
    assert inspected(home) == (1, Facts("Do not start this node", "Lost: entries 8 to 9"))


def test_only_a_whole_log_shows_that_the_node_is_needed_for_a_majority(tmp_path: Path) -> None:
    home = Home(tmp_path, term=1)
    home.snapshot(4, members=ONE)
    segment = home.closed(5, 7, term=3)
    assert inspected(home) == (1, Facts("no majority without it"))
    flip(segment, 60)
    assert "no majority" not in inspected(home)[1]


def test_damage_that_hides_the_other_voters_makes_a_recovery_the_last_resort(fresh_cluster) -> None:
    cluster = fresh_cluster()
    cluster.stop(1)
    [segment] = Path(cluster.nodes[0].home).glob("0000000000000002-*")
    flip(segment, 60)
    said = " ".join(within("inspect", str(segment.parent)).stdout.split())
    assert said == Facts("Once they have a leader", "remove this node", "only if no other node", "dqshell recover")
    assert "no majority" not in said


def test_a_node_whose_empty_segment_hides_the_other_voters_is_removed(fresh_cluster) -> None:
    cluster = fresh_cluster()
    servers = "-s", ",".join(cluster.addresses), "--wait", "60"
    cluster.stop(1)
    [segment] = Path(cluster.nodes[0].home).glob("0000000000000002-*")
    os.truncate(segment, 0)
    done = within("inspect", str(segment.parent))
    assert (done.code, " ".join(done.stdout.split())) == (1, Facts("do not start", "lead alone", "remove this node"))
    assert within(*servers, "remove", "--yes", cluster.addresses[0]).code == 0


@pytest.mark.parametrize("members", [ONE, THREE])
def test_a_cut_off_segment_may_hide_the_other_voters(tmp_path: Path, members) -> None:
    home = Home(tmp_path)
    home.snapshot(4, members=members)
    os.truncate(home.opened(1, 5, 7), 6000)
    code, said = inspected(home)
    assert (code, said, "lead alone" in said) == (1, Facts("make a new copy", "truncate"), members == ONE)


def test_the_loss_in_a_cut_off_segment_is_not_said_to_end_at_the_cut(home: Home) -> None:
    segment = home.opened(1, 5, 9)
    flip(segment, 6000)
    assert inspected(home)[1] == Facts("Lost: entries 6 to 9")
    assert "any later" not in inspected(home)[1]
    os.truncate(segment, 6000)
    assert inspected(home)[1] == Facts("Lost: entry 6", "and any later entries")


@pytest.mark.slow
def test_a_node_that_was_killed_during_a_large_commit_starts_after_the_advice(fresh_cluster) -> None:
    cluster = fresh_cluster(1)
    home = Path(cluster.nodes[0].home)
    with Session(cluster.addresses, "d", create=True) as session:
        session.run("CREATE TABLE t AS SELECT 'earlier' AS data")
    cut_a_large_commit(cluster, "d")
    with pytest.raises(SandboxError, match="short read"):
        cluster.start(1)

    done = within("inspect", str(home))
    assert (done.code, " ".join(done.stdout.split())) == (1, Facts("does not start", "in the data directory"))
    [command] = re.findall("truncate .*", done.stdout)
    subprocess.run(command, shell=True, cwd=home, check=True)
    assert " ".join(within("inspect", str(home)).stdout.split()) == Facts("just start the node", "with truncate")
    cluster.start(1)
    with Session(cluster.addresses, "d") as session:
        session.run("INSERT INTO t VALUES ('later')")
        assert session.run("SELECT data FROM t").fetchall() == [("earlier",), ("later",)]


def test_a_node_is_not_called_removed_if_damage_may_hide_its_addition(home: Home) -> None:
    (home.path / "info.yaml").write_text("ID: 77\nAddress: n7.invalid:1\nRole: 0\n")
    segment = home.closed(5, 7)
    assert "belongs to no member" in inspected(home)[1]
    flip(segment, 60)
    assert "belongs to no member" not in inspected(home)[1]


def test_directories_are_compared_with_the_newest(tmp_path: Path) -> None:
    deposed, newest, behind = homes(tmp_path, "deposed", "newest", "behind")
    deposed.closed(5, 8)
    newest.closed(5, 7)
    newest.closed(8, 8, term=2)
    behind.closed(5, 6)
    facts = Facts(f"newest: {newest}", f"{deposed} has entry 8, which the newest lacks", f"{behind} has nothing")
    assert inspected(deposed, newest, behind) == (0, facts)
    flip(newest.path / "snapshot-1-4-77", 50)
    assert inspected(deposed, newest, behind) == (1, Facts(f"newest: {newest}", f"newest without damage: {deposed}"))


@pytest.mark.usefixtures("no_route_out")
def test_health_says_how_to_move_a_node_whose_address_is_gone(home: Home, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(causes, "is_of_this_machine", lambda _: False)
    address = THREE.members[1].address
    (home.path / "info.yaml").write_text(f"Address: {address}\nID: 2\nRole: 0\n")
    cause, missing = causes.causes(DataPlace(str(home), str(home)), None, None, str, str)
    assert missing == Facts("cluster.yaml", f"dqshell inspect {home}")
    command = re.sub(r"NEW_ADDRESS(\d)", r"new\1.invalid:1", cause.step.split("`")[1])
    words = shlex.split(re.sub(r"DIR\d", str(home), command))[1:]
    done = within(*words, "--yes")
    assert done.code == 0, done
    assert look(home).member == StoredMember(2, "new2.invalid:1", 0)
