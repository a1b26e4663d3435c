"""`dqshell inspect` and `dqshell backup --directory` from a script's and a person's point of view."""

import json
import os
from pathlib import Path

import pytest

from dqshell.data_directory import lz4
from tests.cli.program import within
from tests.data_directory.build import Database, Home, flip

pytestmark = pytest.mark.slow

KEYS = (
    "directory newest id address role running term last_term last_index first_index members snapshots databases damage "
    "notes only_here starts certain_from"
).split()


@pytest.fixture
def home(tmp_path: Path) -> Home:
    """A snapshot, a log, and a real database that only the log has."""
    home = Home(tmp_path / "node")
    home.snapshot(4)
    database = Database(tmp_path / "books.db")
    home.write(5, [database.run("CREATE TABLE t(a)"), database.run("INSERT INTO t VALUES (42)")])
    return home


def test_a_person_reads_lines_of_80_columns(home: Home) -> None:
    done = within("inspect", str(home))
    assert (done.code, done.stderr) == (0, "")
    assert "  node        n1.invalid:9001, voter; stopped\n  last entry  6, in term 1\n" in done.stdout
    assert "  databases   books    8.2 KB\n              library  16.4 KB\n" in done.stdout
    flip(home.path / "snapshot-1-4-77", 50)
    done = within("inspect", str(home))
    assert done.code == 1
    assert "DAMAGE in snapshot-1-4-77, byte 0\n" in done.stdout  # the checksum covers the whole file
    assert all(len(line) < 80 or "--directory" in line for line in done.stdout.splitlines()[1:])


def test_without_liblz4_a_sound_snapshot_is_not_called_damaged(
    home: Home, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, no_route_out: None
) -> None:
    monkeypatch.setattr(lz4, "LIBRARY", "liblz4-is-missing.so")
    for words in (
        ["inspect", str(home)],
        ["history", "--directory", str(home)],
        ["backup", "books", str(tmp_path / "copy.db"), "--directory", str(home)],
        ["archive", str(home), str(tmp_path / "archive")],
        ["recover", "--dry-run", "--keep", "1", str(home)],
    ):
        done = within(*words)
        assert (done.code, done.stdout) == (1, ""), words
        assert "liblz4-1" in done.stderr
        assert "damage" not in done.stderr.lower()


def test_a_program_gets_an_object_for_each_directory(home: Home, tmp_path: Path) -> None:
    old = Home(tmp_path / "old")
    old.snapshot(4)
    (old.path / "metadata1").write_bytes(b"x" * 33)
    done = within("inspect", "-f", "json", str(home), str(old))
    assert done.code == 1
    first, second = json.loads(done.stdout)
    assert list(first) == list(second) == KEYS
    assert [(one["directory"], one["newest"]) for one in (first, second)] == [(str(home), True), (str(old), False)]
    assert first["members"] == [{"id": "1", "address": "n1.invalid:9001", "role": "voter"}]
    assert (first["damage"], first["starts"], first["certain_from"]) == ([], True, 5)
    assert not second["starts"]
    assert [one["file"] for one in second["damage"]] == ["metadata1"]
    assert within("inspect", "-f", "csv", str(home), str(old)).code == 1


def test_nothing_is_changed(home: Home) -> None:
    home.opened(1, 7, 9)
    (home.path / "dqlite-lock").touch()
    before = {path.name: (path.stat(), path.read_bytes()) for path in home.path.iterdir()}
    os.chmod(home.path, 0o555)
    within("inspect", str(home))
    os.chmod(home.path, 0o755)
    after = {path.name: (path.stat(), path.read_bytes()) for path in home.path.iterdir()}
    assert {name: (stat.st_mtime_ns, data) for name, (stat, data) in before.items()} == {
        name: (stat.st_mtime_ns, data) for name, (stat, data) in after.items()
    }


@pytest.mark.parametrize(
    ("application", "place"),
    [
        ("microk8s", "var/snap/microk8s/current/var/kubernetes/backend"),
        ("lxd", "var/snap/lxd/common/lxd/database/global"),
        ("k8sd", "var/snap/k8s/common/var/lib/k8sd/state/database"),
        ("juju", "var/lib/juju/dqlite"),
    ],
)
def test_an_application_is_found_by_its_name(tmp_path: Path, application: str, place: str) -> None:
    path = tmp_path / place
    Home(path).closed(1, 3)
    done = within("-C", application, "inspect", "-f", "json", DQSHELL_ROOT=str(tmp_path))
    assert [one["directory"] for one in json.loads(done.stdout)] == [str(path)]


def test_what_cannot_be_inspected(tmp_path: Path) -> None:
    for words, code, expected in (
        ([], 2, "no directory given"),
        (["-C", "prod"], 2, "'prod'"),
        (["-C", "incus"], 1, "Incus: there is no data directory /nowhere/var/lib/incus"),
        ([str(tmp_path)], 1, "contains no dqlite data"),
        ([str(tmp_path / "absent")], 1, "no such file"),
    ):
        done = within("inspect", *words)
        assert (done.code, done.stdout) == (code, ""), words
        assert expected in done.stderr


def test_a_backup_out_of_a_directory(home: Home, tmp_path: Path) -> None:
    copy = tmp_path / "copy.db"
    done = within("backup", "books", str(copy), "--directory", str(home))
    assert (done.code, done.stderr) == (0, "")
    assert "of books from n1.invalid:9001 (stopped)" in done.stdout
    assert within("backup", "--verify", str(copy)).code == 0
    flip(home.path / f"{5:016}-{6:016}", -1)
    done = within("backup", "books", str(tmp_path / "older.db"), "--directory", str(home))
    assert done.code == 1
    assert "entry 6" in done.stderr
    assert within("backup", "--verify", str(tmp_path / "older.db")).code == 1
