"""Backups out of data directories, sound ones and damaged ones."""

import sqlite3
from contextlib import closing, nullcontext
from pathlib import Path

import pytest

from dqshell.errors import Error, Refused
from dqshell.node_data.copying.backup import extract, verify
from dqshell.node_data.places.data_places import DataPlace
from tests.data_directory.build import Database, Home, compress, flip, snapshot_data

INSERT = "INSERT INTO t VALUES (randomblob(2000))"


@pytest.fixture
def home(tmp_path: Path) -> Home:
    (tmp_path / "home").mkdir()
    return Home(tmp_path / "home")


def take(home: Home, path: Path, database: str = "library") -> str:
    """What is lost."""
    place = DataPlace(str(home), "home")
    _, found = extract(place, database, str(path), progress=lambda _: None)
    with pytest.raises(Error, match="is incomplete") if found.lost else nullcontext():
        verify(str(path), lambda _: None)
    return found.lost.described(database) if found.lost else ""


def rows(path: Path) -> list[tuple[object, ...]]:
    with closing(sqlite3.connect(path)) as connection:
        return connection.execute("SELECT * FROM t ORDER BY rowid").fetchall()


def test_a_backup_has_the_last_state(home: Home, tmp_path: Path) -> None:
    database = Database(tmp_path / "library.db")
    home.write(1, [database.run("CREATE TABLE t(a)"), *(database.run(INSERT) for _ in range(9))])
    home.write(11, [database.run("DELETE FROM t WHERE rowid < 8"), database.run("VACUUM"), database.run(INSERT)])
    assert take(home, tmp_path / "copy.db") == ""
    assert rows(tmp_path / "copy.db") == rows(database.path)
    assert len(rows(database.path)) == 3
    assert (tmp_path / "copy.db").stat().st_size == database.path.stat().st_size


def test_a_damaged_log_gives_what_comes_before(home: Home, tmp_path: Path) -> None:
    database = Database(tmp_path / "library.db")
    commands = [database.run("CREATE TABLE t(a)"), *(database.run(INSERT) for _ in range(9))]
    path = home.write(1, commands)
    whole = rows(database.path)
    flip(path, 8 + sum(40 + len(command) for command in commands[:6]) + 300)
    assert take(home, tmp_path / "copy.db") == "entries 7 to 10 (4 transactions)"
    assert rows(tmp_path / "copy.db") == whole[:5]


def test_parts_of_a_damaged_snapshot_are_kept_without_a_manifest(home: Home, tmp_path: Path) -> None:
    database = Database(tmp_path / "library.db")
    database.run("CREATE TABLE t(a)", *[INSERT] * 99)
    data = compress(snapshot_data(library=(database.path.read_bytes(), b"")))
    home.snapshot(4).write_bytes(data[:100_000])
    copy = tmp_path / "copy.db"
    with pytest.raises(Error, match=r"the copy of library from .* is damaged"):
        take(home, copy)
    assert copy.read_bytes().startswith(b"SQLite")
    assert not copy.with_name("copy.db.json").exists()


def test_what_cannot_be_taken(home: Home, tmp_path: Path) -> None:
    database = Database(tmp_path / "library.db")
    home.write(1, [database.run("CREATE TABLE t(a)")])
    with pytest.raises(Error, match="no database 'other'") as caught:
        take(home, tmp_path / "copy.db", "other")
    assert "library" in caught.value.advice
    (tmp_path / "there.db").touch()
    with pytest.raises(Refused, match="already exists"):
        take(home, tmp_path / "there.db")
    assert not (tmp_path / "copy.db").exists()
