"""Read the directory of a node that keeps writing."""

from __future__ import annotations

import sqlite3
import threading
from contextlib import closing
from typing import TYPE_CHECKING

import pytest

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from dqshell.tools.backups.backup import extract
from dqshell.tools.recovery.data_places import DataPlace
from dqshell.tools.recovery.inspect import inspect
from tests.conftest import LATENCY_MS, reserved_ports
from tests.snapshots import launcher as with_snapshots

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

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
