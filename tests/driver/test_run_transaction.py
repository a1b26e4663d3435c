"""Writers use run_transaction while nodes die, freeze, and hand over the leadership: is every row there once?"""

from __future__ import annotations

import random
import threading
from collections import Counter
from typing import TYPE_CHECKING

import pytest

from dqshell import driver
from dqshell.errors import Error, Outcome

from .workload import BUSY, STEP, WAIT, Chaos

if TYPE_CHECKING:
    from dqshell.driver.pep249.connection import DatabaseConnection
    from tests.conftest import ClusterFactory

pytestmark = pytest.mark.slow

SECONDS = 10.0


class Writer(threading.Thread):
    """Writes rows with rising numbers. `applied` and `doubtful` have those numbers as it was told, `problem` any other
    end."""

    def __init__(self, addresses: list[str], name: str, stop: threading.Event, exactly_once: bool) -> None:
        super().__init__(name=name, daemon=True)
        self.applied: list[int] = []
        self.doubtful: list[int] = []
        self.calls = 0
        self.problem = ""
        self.connected = threading.Event()
        self._stop_it = stop
        self._connect = lambda: driver.connect(
            addresses, "rows", timeout=STEP, wait=WAIT, busy_timeout=BUSY, exactly_once=exactly_once
        )

    def run(self) -> None:
        try:
            connection = self._connect()
            self.connected.set()
            number = 0
            while not self._stop_it.is_set():
                self._write(connection, number)
                number += 1
            connection.close()
        except Exception as error:  # for whoever reads the report
            self.problem = repr(error)

    def _write(self, connection: DatabaseConnection, number: int) -> None:
        """Write a row, until it is applied or nobody knows."""

        def insert(connection: DatabaseConnection) -> None:
            self.calls += 1
            connection.execute("INSERT INTO rows VALUES (?, ?)", [self.name, number])
            connection.execute("INSERT INTO pairs VALUES (?, ?)", [self.name, number])

        while True:
            try:
                driver.run_transaction(connection, insert)
            except Error as error:
                if error.outcome is Outcome.UNKNOWN:
                    return self.doubtful.append(number)
            else:
                return self.applied.append(number)


def test_every_row_is_there_once(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster()
    with driver.connect(cluster.addresses, "rows", create=True) as connection:
        for table in ("rows", "pairs"):
            connection.execute(f"CREATE TABLE {table} (writer, number)")  # nothing would stop a row from coming twice
    stop = threading.Event()
    writers = [Writer(cluster.addresses, f"writer {i}", stop, exactly_once=i < 2) for i in range(3)]
    for writer in writers:
        writer.start()
    for writer in writers:  # a leader that dies while the database is opened is an error, on purpose
        assert writer.connected.wait(WAIT), writer.problem
    chaos = Chaos(cluster, random.Random(3))
    try:
        for event in (chaos.kill_leader, chaos.freeze_leader, chaos.transfer):  # at least these
            chaos.do(event)
        chaos.run(SECONDS)
    finally:
        stop.set()
    for writer in writers:
        writer.join(4 * WAIT)
        assert not writer.is_alive()
        assert writer.problem == ""
    with connection:
        connection.execute("INSERT INTO rows VALUES ('the last', 0)")  # then the leader has applied all of its log
    found = Counter(connection.execute("SELECT writer, number FROM rows").fetchall())
    pairs = Counter(connection.execute("SELECT writer, number FROM pairs").fetchall())
    connection.close()
    del found["the last", 0]
    assert found == pairs
    for writer in writers:
        assert writer.applied
        assert all(found.pop((writer.name, number), 0) == 1 for number in writer.applied)
        assert all(found.pop((writer.name, number), 0) <= 1 for number in writer.doubtful)
    assert found == Counter()
    assert [writer.doubtful for writer in writers[:2]] == [[], []]
    assert sum(writer.calls for writer in writers) > sum(
        len(writer.applied) for writer in writers
    )  # some were run again
