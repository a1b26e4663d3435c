"""The files of go-dqlite's app, files that nobody knows, and files that the caller may not read."""

import json
import os
import subprocess
import tarfile
from pathlib import Path

import pytest

from dqshell.data_directory.configuration import RaftConfiguration, StoredMember
from dqshell.driver.routing.cluster_identity import GO_FIRST_ID
from tests.cli.program import command, surroundings, within
from tests.data_directory.build import Database, Home, flip
from tests.facts import Facts

pytestmark = pytest.mark.usefixtures("no_route_out")

HERE, THERE = "n1.invalid:9", "n2.invalid:9"
INFO = f"Address: {HERE}\nID: 7\nRole: 0\n"
CLUSTER = f"- Address: {HERE}\n  ID: 7\n  Role: 0\n"


@pytest.fixture
def home(tmp_path: Path) -> Path:
    """The directory of a program's only node."""
    path = tmp_path / "node"
    Home(path).snapshot(4, members=RaftConfiguration((StoredMember(7, HERE, 0),), 1))
    database = Database(tmp_path / "books.db")
    Home(path).write(5, [database.run("CREATE TABLE t(a)"), database.run("INSERT INTO t VALUES (42)")])
    (path / "info.yaml").write_text(INFO)
    (path / "cluster.yaml").write_text(CLUSTER)
    return path


def inspected(home: Path, key: str = "damage") -> list[dict[str, str]]:
    return json.loads(within("inspect", "-f", "json", str(home)).stdout)[0][key]


@pytest.mark.sampled(2)
@pytest.mark.parametrize(
    ("file", "text", "advice"),
    [
        ("info.yaml", None, INFO),
        ("info.yaml", "", INFO),
        ("info.yaml", INFO.partition("ID")[0], INFO),
        ("info.yaml", INFO.replace("7", "4711"), INFO),
        ("info.yaml", INFO.replace("7", "2dc171858c3155be"), INFO),
        ("info.yaml", INFO.replace("Role: 0", "Role: voter"), INFO),
        ("info.yaml", INFO.replace(HERE, THERE), f"--move {HERE}={THERE}"),
        ("cluster.yaml", None, CLUSTER),
        ("cluster.yaml", "[]", CLUSTER),
        ("cluster.yaml", "{", CLUSTER),
        ("cluster.yaml", "\0" * 50, CLUSTER),
        ("cluster.yaml", CLUSTER.replace(HERE, THERE), CLUSTER),
        ("join", "", "Move"),
    ],
)
def test_inspect_names_a_wrong_file_and_recover_mends_it(home: Path, file: str, text: str | None, advice: str) -> None:
    assert inspected(home) == []
    if text is None:
        (home / file).unlink()
    else:
        (home / file).write_text(text)
    [found] = inspected(home)
    assert found["file"] == file
    assert advice.strip() in found["advice"]
    done = within("recover", str(home), "--keep", HERE, "--yes")
    assert done.code == 0, done
    assert file == "cluster.yaml" or file in done.stderr
    assert ((home / "info.yaml").read_text(), (home / "cluster.yaml").read_text()) == (INFO, CLUSTER)
    assert inspected(home) == []


def test_both_files_are_written_for_a_cluster_that_go_dqlite_began(home: Path) -> None:
    members = StoredMember(GO_FIRST_ID, THERE, 0), StoredMember(7, HERE, 0)
    Home(home).snapshot(4, members=RaftConfiguration(members, 1))
    for path in home.glob("*.yaml"):
        path.unlink()
    assert ["neither info.yaml" in one["what"] for one in inspected(home, "notes")] == [True]
    assert within("recover", str(home), "--keep", HERE, "--yes").code == 0
    assert (home / "info.yaml").read_text() == INFO


def test_an_unknown_file_is_named_and_kept(home: Path, tmp_path: Path) -> None:
    (home / "segment.old").write_text("something")
    (home / "cluster.key").write_text("usual")
    with tarfile.open(tmp_path / "all.tar.gz", "w:gz") as tar:
        tar.add(home, "node")
    for place in (home, tmp_path / "all.tar.gz"):
        assert [one["file"] for one in inspected(place, "notes")] == ["segment.old"]
        assert "segment.old" in within("inspect", str(place)).stdout
    done = within("backup", "books", str(tmp_path / "copy.db"), "--directory", str(home))
    assert (done.code, done.stderr) == (0, Facts("segment.old"))
    done = within("recover", str(home), "--keep", HERE, "--yes")
    assert (done.code, done.stderr) == (0, Facts("segment.old", "lost: nothing"))
    assert (home / "segment.old").exists()


def test_what_only_a_damaged_directory_has_is_announced(tmp_path: Path) -> None:
    members = RaftConfiguration(tuple(StoredMember(id, f"n{id}.invalid:9", 0) for id in (1, 2, 3)), 1)
    for name, last in (("one", 12), ("two", 8)):
        Home(tmp_path / name).snapshot(4, members=members)
        Home(tmp_path / name).closed(5, last)
    flip(tmp_path / "one" / f"{5:016}-{12:016}", 100)
    done = within("recover", str(tmp_path / "one"), str(tmp_path / "two"), "--keep", "1,2", "--dry-run")
    assert "lost: entries 9 to 12" in done.stdout
    assert "nothing" not in done.stdout


@pytest.mark.sampled(1)
@pytest.mark.parametrize("file", [f"{5:016}-{6:016}", "snapshot-1-4-77", "metadata1", "info.yaml"])
def test_a_file_that_may_not_be_read_is_not_lost(home: Path, file: str) -> None:
    as_a_user = ["setpriv", "--bounding-set", "-dac_override,-dac_read_search"] * (os.geteuid() == 0)
    if as_a_user and subprocess.run([*as_a_user, "true"], capture_output=True, check=False).returncode:
        pytest.skip("root cannot give up its privileges here")
    (home / file).chmod(0)
    commands = [["inspect", str(home)], ["recover", str(home), "--keep", HERE, "--yes", "--force"]]
    if file[0] == "0":
        commands.append(["backup", "books", f"{home}.db", "--directory", str(home)])
        commands.append(["history", "books", "--directory", str(home)])
    for words in commands:
        words = [*as_a_user, *command(*words)]
        done = subprocess.run(words, env=surroundings(), capture_output=True, text=True, check=False)
        said = done.stdout + done.stderr
        assert (done.returncode, said) == (1, Facts(file, "Try sudo"))
        assert "lost" not in said.lower()
        assert "DAMAGE" not in said
    assert not list(home.parent.glob("node.*"))
