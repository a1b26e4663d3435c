"""Data directories of real nodes that were killed while they wrote, sound and then damaged."""

import shutil
import sqlite3
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import closing
from pathlib import Path

import pytest

from dqshell.driver import Session
from dqshell.errors import Error
from dqshell.node_data.copying.backup import extract, verify
from dqshell.node_data.inspection.inspect import Inspection, compare, inspect
from dqshell.node_data.places.data_places import DataPlace
from dqshell.sandbox import node as node_script
from dqshell.sandbox.local import Sandbox
from tests.conftest import LATENCY_MS, reserved_ports, server_version
from tests.data_directory.build import flip
from tests.limits import LIMIT
from tests.snapshots import launcher as with_snapshots

SNAPSHOTS_EVERY = 60
DATABASES = ("library", "a/b")
ROWS = "SELECT id, data FROM settled ORDER BY id"


class Killed:
    """The directories of a cluster that was killed, and what it had answered before."""

    def __init__(self, homes: list[Path]) -> None:
        self.homes = homes
        self.rows: dict[str, Sequence[tuple[object, ...]]] = {}
        self.confirmed = 0
        self.alive: list[Inspection] = []  # while they wrote


@pytest.fixture(scope="module")
def killed(launcher: list[str], tmp_path_factory: pytest.TempPathFactory) -> Iterator[Killed]:
    runner = with_snapshots(launcher, SNAPSHOTS_EVERY, SNAPSHOTS_EVERY)
    with (
        reserved_ports() as port,
        Sandbox.private(3, port=port, latency_ms=LATENCY_MS, launcher=runner) as sandbox,
    ):
        found = Killed([])
        mixes_pages = (1, 17) <= server_version() < (1, 18, 2)  # of several databases, in its snapshots
        for database in DATABASES[:1] if mixes_pages else DATABASES:
            with Session(sandbox.addresses, database, create=True) as session:
                session.run("CREATE TABLE settled(id INTEGER PRIMARY KEY, data BLOB)")
                session.run("CREATE TABLE more(id INTEGER PRIMARY KEY, data BLOB)")
                for number in range(90):
                    session.run("INSERT INTO settled(data) VALUES (randomblob(?))", [number * 60])
                session.run("DELETE FROM settled WHERE id % 7 = 0")
                found.rows[database] = session.run(ROWS).fetchall()

        def write() -> None:
            with Session(sandbox.addresses, DATABASES[0]) as session:
                while True:
                    try:
                        session.run("INSERT INTO more(data) VALUES (randomblob(3000))")
                    except Error:
                        return
                    found.confirmed += 1

        writer = threading.Thread(target=write)
        writer.start()
        while found.confirmed < 50 and writer.is_alive():
            time.sleep(0.01)
        found.alive = [inspect(DataPlace(node.home, node.home)) for node in sandbox.nodes]
        for node in sandbox.nodes:
            sandbox.kill(node.number)
        writer.join()
        for node in sandbox.nodes:
            found.homes.append(tmp_path_factory.mktemp("killed") / f"node{node.number}")
            shutil.copytree(node.home, found.homes[-1])
        yield found


def query(path: Path, sql: str) -> list[tuple[object, ...]]:
    with closing(sqlite3.connect(path)) as connection:
        return connection.execute(sql).fetchall()


@pytest.mark.slow
def test_running_nodes_are_recognised_and_their_writes_are_no_damage(killed: Killed) -> None:
    for one in killed.alive:
        assert one.running
        assert not one.damage
        assert one.member


@pytest.mark.slow
def test_killed_nodes_are_sound_and_have_what_the_cluster_answered(killed: Killed, tmp_path: Path) -> None:
    inspections = [inspect(DataPlace(str(home), home.name)) for home in killed.homes]
    newest = compare(inspections)
    counts = []
    for number, one in enumerate(inspections):
        assert not one.damage
        assert one.running is not True
        assert one.directory.snapshot
        assert one.databases.keys() == killed.rows.keys()
        for database in killed.rows:
            copy = tmp_path / f"{number}-{database.replace('/', '-')}"
            _, found = extract(one.place, database, str(copy), progress=lambda _: None)
            assert found.lost is None
            verify(str(copy), lambda _: None)
            assert query(copy, ROWS) == killed.rows[database]
        [(count,)] = query(tmp_path / f"{number}-library", "SELECT count(*) FROM more")
        assert isinstance(count, int)
        counts.append(count)
    # A majority has all that was confirmed, so the newest one has, too; at most one more was on its way.
    assert killed.confirmed <= counts[inspections.index(newest)] <= killed.confirmed + 1


def start_and_stop(home: Path, launcher: list[str]) -> None:
    """Let a node start in this directory, alone."""
    with reserved_ports() as port:
        words = [
            *launcher,
            sys.executable,
            "-IS",
            node_script.__file__,
            "2",
            f"127.0.0.1:{port}",
            str(home),
            "100",
            "1",
        ]
        process = subprocess.Popen(words, stdout=subprocess.PIPE, text=True)
        assert process.stdout
        assert process.stdout.readline() == "ready\n"
        process.terminate()
        assert process.communicate(timeout=LIMIT)[0] == "stopped\n"


@pytest.mark.slow
@pytest.mark.parametrize("case", ["covered segment", "snapshot", "open segment that was cut off", "copied segment"])
def test_a_node_starts_after_what_the_advice_says(
    killed: Killed, tmp_path: Path, launcher: list[str], case: str
) -> None:
    home = tmp_path / "home"
    inspected = [inspect(DataPlace(str(one), "")).directory for one in killed.homes]
    if case == "covered segment":  # a node may have written an entry more to it than its snapshot has
        sources = [one.path for one in inspected if one.segments[0].last <= one.snapshots[-1].index]
    else:
        sources = [one.path for one in inspected if not one.segments[-1].closed]
    shutil.copytree(sources[0], home)
    place = DataPlace(str(home), home.name)
    before = inspect(place)
    closed = sorted(home.glob("0*"))
    path = closed[0]
    if case == "covered segment":
        flip(path, 100)
        expected = "Move this file and all older segments away"
    elif case == "snapshot":
        path = home / before.directory.snapshots[-1].file
        flip(path, path.stat().st_size // 2)
        expected = f"Move {path.name} and {path.name}.meta away."
    elif case == "copied segment":
        path = home / "open-0"
        shutil.copy(closed[-1], path)
        expected = "Move the file away before"
    else:
        segment = before.directory.segments[-1]
        path = home / segment.file
        with path.open("r+b") as file:
            file.truncate(segment.end - 9)
        expected = f"truncate -s +8M {path.name}"
    damages = inspect(place).damage
    assert [one.finding.file for one in damages] == [path.name]
    [damage] = damages
    assert expected in damage.advice
    if path.name.startswith("open-") and case != "copied segment":
        with path.open("r+b") as file:
            file.truncate(path.stat().st_size + (8 << 20))
    else:
        path.unlink()
        path.with_name(f"{path.name}.meta").unlink(missing_ok=True)
    start_and_stop(home, launcher)
    after = inspect(place)
    assert not after.damage
    assert before.directory.last.index - after.directory.last.index == (1 if "cut off" in case else 0)
