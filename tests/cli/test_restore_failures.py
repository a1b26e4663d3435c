"""A restore that cannot be carried out says what became of the database."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path

from dqshell.wire import messages
from tests.cli.conftest import Program
from tests.driver.simulated import Fault
from tests.facts import Facts


def made(path: Path, script: str) -> str:
    with closing(sqlite3.connect(path)) as connection:
        connection.executescript(f"PRAGMA synchronous=OFF; {script}")
    return str(path)


def test_an_empty_file_without_its_wal_does_not_empty_the_database(on_sim: Program, sim, tmp_path: Path) -> None:
    sim.sqlite.execute("INSERT INTO t VALUES (1)")
    file = made(tmp_path / "copy.db", "PRAGMA journal_mode=WAL")
    done = on_sim("restore", file, "db", "--force", "--yes")
    assert (done.code, done.first, sim.rows) == (1, Facts("is empty", f"{file}-wal"), [1])


def test_a_restore_is_not_committed_if_the_server_lacks_a_row(on_sim: Program, sim, tmp_path: Path) -> None:
    sim.sqlite.execute("INSERT INTO t VALUES (1)")
    file = made(tmp_path / "copy.db", "CREATE TABLE books(a); INSERT INTO books VALUES (1), (2)")
    sim.fail('INTO "books"', Fault(messages.encode(messages.Result(2, 2))))  # it answers as if it had stored them
    done = on_sim("restore", file, "db", "--force", "--yes")
    assert (done.code, done.stderr, sim.rows) == (1, Facts("table 'books' would have 0 rows", "has 2"), [1])
