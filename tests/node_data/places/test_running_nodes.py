"""A node that runs, or starts meanwhile, is recognised, and its directory is read without a false alarm."""

import fcntl
import os
import sqlite3
import subprocess
import threading
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import BinaryIO

import pytest

from dqshell.data_directory.folders import Folder
from dqshell.data_directory.names import LOCK, closed_name
from dqshell.data_directory.source import ByteSource
from dqshell.driver import Connection, Session
from dqshell.node_data.copying.backup import extract
from dqshell.node_data.inspection.inspect import inspect
from dqshell.node_data.places.data_owner import why_running
from dqshell.node_data.places.data_places import DataPlace
from dqshell.node_data.replay.timed_log import open_log
from dqshell.sandbox.local import Sandbox
from tests.cli.program import within
from tests.conftest import LATENCY_MS, reserved_ports
from tests.data_directory.build import Database, Home, entries, flip
from tests.facts import Facts
from tests.limits import LIMIT
from tests.snapshots import launcher as with_snapshots

SIZE = 250_000  # so a segment has some thirty rows
ROUNDS = 5


class Writer:
    """Adds one row after another. `confirmed`: how many there are."""

    def __init__(self, sandbox: Sandbox) -> None:
        self.home = sandbox.nodes[0].home
        self.confirmed = 0
        self.done = False
        self._session = Session(sandbox.addresses, "library", create=True)
        self._session.run("CREATE TABLE t(id INTEGER PRIMARY KEY, data BLOB)")
        self._thread = threading.Thread(target=self._write)
        self._thread.start()

    def _write(self) -> None:
        with self._session as session:
            while not self.done:
                self.confirmed += 1 if session.run("INSERT INTO t(data) VALUES (randomblob(?))", [SIZE]) else 0
                session.run("DELETE FROM t WHERE id <= ?", [self.confirmed - 8])

    def stop(self) -> None:
        self.done = True
        self._thread.join()


@pytest.fixture
def writer(launcher: list[str]) -> Iterator[Writer]:
    runner = with_snapshots(launcher, 60, 60)  # it often deletes segments and snapshots
    with (
        reserved_ports() as port,
        Sandbox.private(1, port=port, latency_ms=LATENCY_MS, launcher=runner) as sandbox,
    ):
        found = Writer(sandbox)
        try:
            yield found
        finally:
            found.stop()


@pytest.mark.slow
def test_a_backup_has_all_that_was_confirmed(writer: Writer, tmp_path: Path) -> None:
    place = DataPlace(writer.home, writer.home)
    for number in range(ROUNDS):
        confirmed = writer.confirmed
        copy = tmp_path / str(number)
        manifest, found = extract(place, "library", str(copy), progress=lambda _: None)
        assert manifest.role == "running"
        assert found.lost is None
        with closing(sqlite3.connect(copy)) as connection:
            count, first, last = connection.execute("SELECT count(*), min(id), max(id) FROM t").fetchone()
        assert (last or 0) >= confirmed
        assert count == (last - first + 1 if last else 0)
        copy.unlink()
        inspected = inspect(place)
        assert inspected.running
        assert not inspected.damage + inspected.notes
    assert writer.confirmed > ROUNDS


@pytest.fixture
def home(tmp_path: Path) -> Path:
    """The directory of a node that was killed, so that zeros follow the last entry of its open segment."""
    home = Home(tmp_path)
    home.snapshot(4)
    home.opened(1, 5, 7)
    (tmp_path / LOCK).touch()
    return tmp_path


def while_reading(monkeypatch: pytest.MonkeyPatch, change: Callable[[], object]) -> None:
    """Make a change each time that a reader has opened a file larger than the entries 5 to 7, and noted its size."""
    note_size = ByteSource.__init__

    def note_size_and_change(source: ByteSource, file: BinaryIO) -> None:
        note_size(source, file)
        if source.size > len(entries(5, 7, 1)):
            change()

    monkeypatch.setattr(ByteSource, "__init__", note_size_and_change)


@pytest.mark.parametrize("has_lock", [False, True])
@pytest.mark.parametrize("is_renamed", [False, True])
def test_a_segment_that_a_starting_node_closes_is_no_damage(home: Path, monkeypatch, has_lock, is_renamed) -> None:
    def close_segment() -> None:
        os.truncate(home / "open-1", len(entries(5, 7, 1)))
        if is_renamed:
            (home / "open-1").rename(home / closed_name(5, 7))

    while_reading(monkeypatch, close_segment)
    with (home / LOCK).open() as lock:
        if has_lock:  # the node has taken it before the inspection began
            fcntl.flock(lock, fcntl.LOCK_EX)
        done = within("inspect", str(home))
    assert (done.code, done.stdout) == (0, Facts("no damage found", "last entry  7"))


@pytest.mark.parametrize(
    ("is_damaged", "code", "said"), [(False, 0, "no damage found"), (True, 1, "its files keep changing")]
)
def test_files_that_keep_changing_are_not_called_damaged(home: Path, monkeypatch, is_damaged, code, said) -> None:
    if is_damaged:
        flip(home / "open-1", 100)
    while_reading(monkeypatch, lambda: os.truncate(home / "open-1", (home / "open-1").stat().st_size + 8))
    done = within("inspect", str(home))
    assert (done.code, done.stdout + done.stderr, "DAMAGE" in done.stdout) == (code, Facts(said), False)


# Workloads whose entries look like those of an older copy.
GROW = "INSERT INTO t VALUES (zeroblob(50000))"
WORKLOADS = {
    "toggle": ["INSERT INTO t VALUES (0)", *["UPDATE t SET a = 1 - a"] * 70],
    "cycle": [*(f"INSERT INTO t VALUES ({number})" for number in range(11)), "DELETE FROM t"] * 6,
    "vacuum": [GROW, "DELETE FROM t", "VACUUM", "INSERT INTO t VALUES (1)", GROW, "DELETE FROM t", "VACUUM"],
}


@pytest.mark.slow
@pytest.mark.parametrize(
    "workload", ["toggle", "cycle", pytest.param("vacuum", marks=pytest.mark.servers(before="1.12", since="1.18.2"))]
)
def test_transactions_that_repeat_or_shrink_are_no_damage(launcher: list[str], workload: str) -> None:
    with reserved_ports() as port, Sandbox.private(1, port=port, launcher=with_snapshots(launcher, 20, 100)) as sandbox:
        [node] = sandbox.nodes
        with Connection.connect(node.address, LIMIT) as connection:
            connection.open("shop")
            connection.exec("CREATE TABLE t(a)")
            for number, statement in enumerate(WORKLOADS[workload]):
                connection.exec(statement)
                if number % 5 == 1:
                    assert inspect(DataPlace(node.home, "node")).damage == []
        sandbox.kill(1)
        assert inspect(DataPlace(node.home, "node")).damage == []


# Before dqlite 1.16.5, a node holds no lock.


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


@pytest.mark.parametrize("is_renamed", [False, True])
@pytest.mark.parametrize(
    ("words", "said"),
    [
        (["backup", "shop", "shop.copy"], "shop.copy"),
        (["history", "shop"], "third"),
        (["sql", "shop", "SELECT a FROM t"], "third"),
    ],
)
def test_no_reader_loses_entries_to_a_starting_node(tmp_path: Path, monkeypatch, words, said, is_renamed) -> None:
    monkeypatch.chdir(tmp_path)
    shop, home = Database(tmp_path / "shop.db"), Home(tmp_path / "node")
    statements = ["CREATE TABLE t (a)", "INSERT INTO t VALUES ('second')", "INSERT INTO t VALUES ('third')"]
    closed = home.write(1, [shop.run(statement) for statement in statements])
    size = closed.stat().st_size
    opened = closed.rename(home.path / "open-1")
    os.truncate(opened, 1 << 20)

    def close_segment() -> None:
        if opened.exists():
            os.truncate(opened, size)
            opened.rename(closed if is_renamed else opened)

    while_reading(monkeypatch, close_segment)
    done = within(*words, "--directory", str(home))
    assert (closed if is_renamed else opened).stat().st_size == size
    assert (done.code, done.stdout + done.stderr) == (0, Facts(said))
    assert "damage" not in done.stdout + done.stderr
    assert "warning" not in done.stderr


def test_a_log_is_read_again_if_a_segment_is_renamed_before_its_time_is_noted(home: Path, monkeypatch) -> None:
    modified = Folder.modified

    def rename_first(files: Folder, name: str) -> float:
        if name == "open-1":
            os.truncate(home / name, len(entries(5, 7, 1)))
            (home / name).rename(home / closed_name(5, 7))
        return modified(files, name)

    monkeypatch.setattr(Folder, "modified", rename_first)
    with open_log(DataPlace(str(home), str(home))) as log:
        assert (log.segments, log.last, log.damage) == ([closed_name(5, 7)], 7, [])
