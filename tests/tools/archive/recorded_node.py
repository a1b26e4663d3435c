"""A node's data directory as it is after each of many transactions, and the rows that belong to each entry."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from dqshell.data_directory.configuration import RaftConfiguration, StoredMember, encode_configuration
from dqshell.data_directory.segments import COMMAND, CONFIGURATION
from dqshell.node_data.places.data_places import find_data
from dqshell.node_data.replay.opened import open_moment
from dqshell.node_data.replay.timed_log import Log, open_newest
from dqshell.tools.history.selection import during
from tests.data_directory.build import SIZE, Home, command, compress, segment, snapshot_data
from tests.tools.history.recorded import Recorded, rows_of

THREE = RaftConfiguration(tuple(StoredMember(number, f"n{number}.invalid:9001", 0) for number in (1, 2, 3)), 1)
IN_A_SEGMENT = 7  # entries
SNAPSHOT_EVERY = 10  # entries


class RecordedNode:
    """One of three voters. `states`: all rows after each entry."""

    def __init__(self, path: Path, members: RaftConfiguration = THREE) -> None:
        path.mkdir(exist_ok=True)
        self.path = path / "node"
        self.members = members
        self.database = Recorded(path / "library")
        self.entries = [(1, CONFIGURATION, encode_configuration(members))]
        self.states: list[Any] = [{}, {}]  # after the entries 0 and 1
        self.contents: dict[int, bytes] = {}
        self.term = 1
        self.run("CREATE TABLE books(id INTEGER PRIMARY KEY, title TEXT, data BLOB)")

    @property
    def last(self) -> int:
        return len(self.entries)

    def run(self, *statements: str) -> None:
        """Add a transaction."""
        self.entries.append((self.term, COMMAND, self.database.run(*statements) or b""))
        self.states.append(self.database.rows())
        if self.last % SNAPSHOT_EVERY == 0:
            self.contents[self.last] = self.database.content()

    def fill(self, count: int) -> None:
        for number in range(self.last, self.last + count):
            self.run(
                f"INSERT INTO books(title, data) VALUES ('t{number}', randomblob({number * 37 % 5000}))",
                f"UPDATE books SET title = title || '!' WHERE id % 5 = {number % 5}",
                f"DELETE FROM books WHERE id = {number * 7 % 50}",
            )

    def write_unconfirmed(self) -> None:
        """Add a transaction that only this node has."""
        self.entries.append((self.term, COMMAND, command("library", [2], [bytes(SIZE)])))

    def take_back(self) -> None:
        """Remove it after an election."""
        self.entries.pop()
        self.term += 1

    def save(self, first: int = 1, log: bool = True) -> None:
        """Write the directory. Entries before `first` were removed. `log`: there is more than a snapshot."""
        shutil.rmtree(self.path, ignore_errors=True)
        home = Home(self.path, self.term)
        for index in [index for index in self.contents if first - 1 <= index <= self.last and first > 1][-2:]:
            home.snapshot(index, self.entries[index - 1][0], self.members).write_bytes(
                compress(snapshot_data(library=(self.contents[index], b"")))
            )
        at = first
        while log and at + IN_A_SEGMENT <= self.last:
            (self.path / f"{at:016}-{at + IN_A_SEGMENT - 1:016}").write_bytes(
                segment(self.entries[at - 1 : at - 1 + IN_A_SEGMENT])
            )
            at += IN_A_SEGMENT
        if log:
            (self.path / "open-1").write_bytes(segment(self.entries[at - 1 :]) + bytes(8192))


@contextmanager
def log_at(path: Path, moment: str | None = None) -> Iterator[Log]:
    """The log of an archive, with what is needed for one moment."""
    with find_data([str(path)]) as places, open_newest(during(places, moment, moment) if moment else places) as log:
        yield log


def rows_at(path: Path, index: int) -> Any:
    """All rows after an entry, from an archive."""
    with log_at(path, str(index)) as log, open_moment(log, "library", index, "then") as node:
        return rows_of(node.connection)
