"""Our own long reads hold no checkpoint up. From 1.18.2 on, a node aborts after 33 MB of writes beside a reader."""

from __future__ import annotations

import sqlite3
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from threading import Event, Thread

import pytest

from dqshell.copies import dump
from dqshell.driver import Connection, Session
from dqshell.driver.sessions import snapshot_reads
from dqshell.sandbox.local import Sandbox
from tests.cli.program import Finished, Running, within
from tests.conftest import STEADY_LATENCY_MS, running_sandbox
from tests.driver.nodes import wait_until

pytestmark = pytest.mark.servers(since="1.18.2")

ROWS = 3000
# With auto_vacuum, newer servers get no DUMP.
FILL = f"""CREATE TABLE t (n, b); CREATE TABLE u (n); INSERT INTO u VALUES (0); PRAGMA auto_vacuum=FULL; VACUUM;
WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {ROWS})
INSERT INTO t SELECT 0, zeroblob(4000) FROM s"""

COMMANDS = {
    "backup": ["backup", "DB", "OUT"],
    "export": ["export", "DB", "t", "-f", "csv", "-o", "OUT"],
    ".dump": ["DB", ".once OUT", ".dump"],
    "size": ["size", "DB"],
}


@pytest.fixture(scope="module")
def node(launcher: list[str]) -> Iterator[Sandbox]:
    """Not the shared cluster, because a fault here kills it."""
    with running_sandbox(1, STEADY_LATENCY_MS, launcher) as sandbox:
        yield sandbox


@pytest.fixture
def filled(node: Sandbox, database: str) -> str:
    assert run(node, "--yes", database, FILL).code == 0
    return database


def run(node: Sandbox, *words: str) -> Finished:
    return within("-s", node.addresses[0], *words)


def words_of(command: str, database: str, out: Path) -> list[str]:
    return [word.replace("OUT", str(out)).replace("DB", database) for word in COMMANDS[command.split(maxsplit=1)[0]]]


def write_and_connect(node: Sandbox, database: str) -> None:
    """Write 9,900 pages, and read on a new connection."""
    with Connection.connect(node.addresses[0]) as writer:
        writer.open(database)
        for _ in range(11):
            writer.exec("UPDATE t SET n = n + 1, b = randomblob(4000) WHERE rowid % 3 = 0 AND rowid <= 2700")
        writer.exec("UPDATE u SET n = 1")
    with Connection.connect(node.addresses[0]) as reader:
        reader.open(database)
        assert reader.query("SELECT max(n) FROM t").fetchall() == [(11,)]


def copied(command: str, out: Path) -> tuple[int, int]:
    """The number of rows in the copy, and the number of changes that it shows."""
    if command == "export":
        numbers = [int(line.partition(",")[0]) for line in out.read_text().splitlines()]
        return len(numbers), sum(numbers)
    with closing(sqlite3.connect(":memory:" if command == ".dump" else out)) as file:
        if command == ".dump":
            file.executescript(out.read_text())
        [found] = file.execute("SELECT count(*), sum(n) + (SELECT n FROM u) FROM t")
        return found


@pytest.mark.parametrize(
    "command",
    [
        pytest.param("backup", marks=pytest.mark.servers(since="1.18.3")),
        pytest.param("backup by rows", marks=pytest.mark.servers(since="1.18.3")),
        "export",
        ".dump",
    ],
)
def test_a_copy_that_stalls_ends_no_node_and_shows_one_moment(command, node, filled, tmp_path, monkeypatch) -> None:
    if command == "backup by rows":
        monkeypatch.setattr(dump, "sends_pages", lambda _: False)
    read_page = Connection._page
    unfinished = []

    def stall(self: Connection, *arguments):
        page, is_last = read_page(self, *arguments)
        if not is_last:
            unfinished.append(page)
            if len(unfinished) == 2:
                write_and_connect(node, filled)
        return page, is_last

    monkeypatch.setattr(Connection, "_page", stall)
    done = run(node, *words_of(command, filled, tmp_path / "out"))
    assert (done.code, len(unfinished) > 2) == (0, True), done
    assert copied(command, tmp_path / "out") == (ROWS, 0)


def test_size_keeps_no_transaction_open_between_its_requests(node, filled, monkeypatch) -> None:
    read_page = Connection._page
    stalls = []

    def stall(self: Connection, *arguments):
        page, is_last = read_page(self, *arguments)
        if not stalls and any(len(row) == 6 and row[4] == ROWS for row in page):  # the figures of t
            stalls.append(page)
            write_and_connect(node, filled)
        return page, is_last

    monkeypatch.setattr(Connection, "_page", stall)
    done = run(node, "size", filled)
    assert (done.code, len(stalls), f"t|table|t|{ROWS}|" in done.stdout) == (0, 1, True), done


@pytest.mark.parametrize("command", ["backup", "export"])
def test_a_copy_that_is_killed_ends_no_node(command, node, filled, tmp_path) -> None:
    def has_begun() -> bool:
        try:
            return any(path.stat().st_size > 100_000 for path in tmp_path.iterdir())
        except FileNotFoundError:
            return True  # it is complete already

    with Running("-s", node.addresses[0], *words_of(command, filled, tmp_path / "out")):
        wait_until(has_begun, "nothing is written")
    write_and_connect(node, filled)


@pytest.mark.parametrize("command", COMMANDS)
def test_a_writer_that_keeps_the_lock_prevents_no_copy(command, node, filled, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(snapshot_reads, "_IDLE_WRITER", 0.05)
    with Session(node.addresses, filled) as writer:
        writer.run("BEGIN IMMEDIATE")
        writer.run("UPDATE t SET n = 1 WHERE rowid = 1")
        done = run(node, *words_of(command, filled, tmp_path / "out"))
        writer.run("COMMIT")
    assert done.code == 0, done
    assert command == "size" or copied(command, tmp_path / "out") == (ROWS, 0)


def test_writers_that_commit_are_waited_for(node, filled) -> None:
    is_locked = Event()

    def write() -> None:
        with Connection.connect(node.addresses[0]) as writer:
            writer.open(filled)
            writer.exec("BEGIN IMMEDIATE; UPDATE u SET n = 7")
            is_locked.set()
            time.sleep(0.3)
            writer.exec("COMMIT")

    thread = Thread(target=write)
    thread.start()
    is_locked.wait()
    done = run(node, "export", filled, "u")
    thread.join()
    assert (done.code, done.stdout) == (0, "7\n"), done


def test_a_table_that_is_created_meanwhile_is_not_left_out(node, filled, monkeypatch) -> None:
    freeze = snapshot_reads.freeze

    def late(*arguments):
        assert run(node, filled, "BEGIN; CREATE TABLE v AS SELECT 5; DELETE FROM t; COMMIT").code == 0
        return freeze(*arguments)

    monkeypatch.setattr(snapshot_reads, "freeze", late)
    done = run(node, filled, ".dump")
    assert ("INSERT INTO v VALUES(5)" in done.stdout, "INSERT INTO t" in done.stdout) == (True, False), done


def test_a_dump_leaves_the_session_as_it_was(node, database) -> None:
    script = "CREATE TABLE t (a); CREATE TEMP TABLE mine AS SELECT 4; INSERT INTO t VALUES (1), (2)"
    done = run(node, database, script, ".dump", "SELECT *, changes() FROM mine")
    assert (done.code, done.stdout.splitlines()[-2:]) == (0, ["COMMIT;", "4|2"]), done


def test_a_node_that_cannot_write_a_file_freezes_in_memory(launcher, database) -> None:
    """It may use no file above 8 MiB, which is enough for the segments of its log."""
    limited = ["sh", "-c", 'trap "" XFSZ; ulimit -f 16384; exec "$@"', "sh", *launcher]
    with running_sandbox(1, STEADY_LATENCY_MS, limited) as node:
        assert run(node, database, "CREATE TABLE t (a)").code == 0
        large = snapshot_reads.SnapshotQuery("SELECT zeroblob(12000000)", 1)
        made = snapshot_reads.freeze(lambda: Connection.connect(node.addresses[0]), database, [large])
        assert made is not None
        with made.connection as connection:
            assert connection.query(f"SELECT length(c0) FROM {made.tables[0]}").fetchall() == [(12_000_000,)]
            assert connection.query("PRAGMA temp_store").fetchall() == [(2,)]
