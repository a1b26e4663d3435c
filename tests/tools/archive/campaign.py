"""Archive a cluster that writes while its nodes are killed, and the archiver, too. Then compare moments with what a
client has read at that time."""

import json
import os
import shlex
import subprocess
import sys
from bisect import bisect_left, bisect_right
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from threading import Event, Thread
from time import sleep, time
from typing import Any

from dqshell.driver import Session
from dqshell.errors import Error
from dqshell.node_data.places.packed import PackedFolder
from dqshell.node_data.replay.opened import open_moment
from dqshell.sandbox.local import Sandbox
from dqshell.tools.history.selection import entry_of
from tests.campaigns.table import parser_with_size
from tests.conftest import LATENCY_MS, ROOT, running_sandbox
from tests.snapshots import launcher as with_snapshots
from tests.tools.archive.recorded_node import log_at

LAG = 20.0  # seconds; a node that was down receives entries later than others
TICK = 0.05  # seconds; the kernel dates a file by a coarse clock, which is some milliseconds behind that of `time`
FIRST_ENTRY = 8  # from this one on, the tables exist
ROWS = "SELECT id, n, data FROM books ORDER BY id"


def written(number: int, chance: Random) -> list[str]:
    """The statements of a transaction."""
    id, size = chance.randrange(40), chance.choice([0, 10, 300, 6000])
    return [
        "BEGIN",
        f"UPDATE progress SET n = {number} WHERE n = {number - 1}",
        chance.choice(
            [
                f"INSERT OR REPLACE INTO books VALUES ({id}, {number}, '{'x' * size}')",
                f"UPDATE books SET n = {number} WHERE id % 7 = {id % 7}",
                f"DELETE FROM books WHERE id = {id}",
            ]
        ),
        "COMMIT",
    ]


class Client:
    """Writes numbered transactions, and reads everything after each. `seen`: what it has read, and when, by number."""

    def __init__(self, session: Session) -> None:
        self.session = session
        self.seen: list[int] = []
        self.times: list[float] = []

    def write(self, statements: list[str]) -> None:
        number = len(self.seen)
        while True:
            try:
                found = self.session.run("SELECT n FROM progress").fetchall()[0][0]
                assert number - 1 <= found <= number
                if found < number:
                    for statement in statements:
                        self.session.run(statement)
                rows = self.session.run(ROWS).fetchall()
                break
            except Error:
                if self.session.transaction.is_open:
                    self.session.run("ROLLBACK")
        self.seen.append(digest(rows))
        self.times.append(time())


def digest(rows: Any) -> int:
    return hash(json.dumps([list(row) for row in rows]))


class Archiver(Thread):
    """Runs `dqshell archive` again and again, on a random node, and kills it now and then."""

    def __init__(self, sandbox: Sandbox, to: Path, chance: Random) -> None:
        super().__init__()
        self.sandbox = sandbox
        self.to = to
        self.chance = chance
        self.ended = Event()
        self.runs = self.killed = 0
        self.said: list[str] = []

    def run(self) -> None:
        while not self.ended.is_set():
            self.copy(self.chance.choice(self.sandbox.nodes).home, self.chance.random() < 0.4)
            sleep(0.1)

    def copy(self, home: str, kill: bool) -> int:
        program = [sys.executable, "-m", "dqshell", "archive", home, str(self.to)]
        process = subprocess.Popen(program, cwd=ROOT, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        self.runs += 1
        if kill:
            sleep(self.chance.uniform(0.02, 0.5))
            if process.poll() is None:
                process.kill()
                self.killed += 1
        said = process.communicate()[1]
        if said:
            self.said.append(said)
        return process.returncode


def campaign(directory: Path, transactions: int, seed: int, threshold: int, trailing: int) -> dict[str, int]:
    """Returns figures about it. Raises AssertionError."""
    chance = Random(seed)
    to = directory / "to"
    launcher = shlex.split(os.environ.get("DQSHELL_TEST_LAUNCHER", ""))
    with running_sandbox(3, LATENCY_MS, with_snapshots(launcher, threshold, trailing)) as sandbox:
        archiver = Archiver(sandbox, to, Random(seed))
        with Session(sandbox.addresses, "library", unsafe=True, create=True) as session:
            session.run("CREATE TABLE progress(n INTEGER)")
            session.run("INSERT INTO progress VALUES (-1)")
            session.run("CREATE TABLE books(id INTEGER PRIMARY KEY, n INTEGER, data TEXT)")
            client = Client(session)
            archiver.start()
            try:
                down, until = 0, 0
                for number in range(transactions):
                    client.write(written(number, chance))
                    if down and number >= until:
                        sandbox.start(down)
                        down, until = 0, number + chance.randrange(20, 200)
                    elif not down and number >= until:
                        down, until = chance.randrange(1, 4), number + chance.randrange(1, 60)
                        chance.choice([sandbox.kill, sandbox.stop])(down)
                if down:
                    sandbox.start(down)
            finally:
                archiver.ended.set()
                archiver.join()
        leader = next(one.number for one in sandbox.status() if one.is_leader)
        assert archiver.copy(sandbox.nodes[leader - 1].home, kill=False) == 0, archiver.said[-1]
    print(*sorted({line for said in archiver.said for line in said.splitlines()}), sep="\n")
    assert not any("the node has removed" in said for said in archiver.said)
    files = PackedFolder(str(to))
    (run,) = files.runs()
    numbers = {compare(to, str(chance.randint(FIRST_ENTRY, run[-1].last)), client) for _ in range(50)}
    marks = [mark.time for segment in run for mark in files.marks(segment.file) if mark.entry >= FIRST_ENTRY]
    marks = sorted(mark for mark in marks if mark >= marks[0])  # they come from three nodes, and may be out of order
    moments = [round(chance.uniform(marks[0], marks[-1]), 3) for _ in range(40)]
    for moment in moments + chance.choices(marks, k=10):  # at a mark, the state is the newest that it may be
        number = compare(to, f"@{moment:.3f}", client)
        begin = marks[bisect_right(marks, moment) - 1]
        earliest, latest = bisect_right(client.times, begin - LAG) - 2, bisect_left(client.times, moment + TICK)
        assert earliest <= number <= latest, (moment, begin, earliest, number, latest)
        numbers.add(number)
    assert compare(to, str(run[-1].last), client) == transactions - 1
    return {"runs": archiver.runs, "killed": archiver.killed, "moments": len(numbers), "entries": run[-1].last}


def compare(to: Path, moment: str, client: Client) -> int:
    """Compare an archived moment with what the client has read. Returns the number of its last transaction."""
    with log_at(to, moment) as log, open_moment(log, "library", entry_of(log, "library", moment), "then") as node:
        number = node.connection.execute("SELECT n FROM progress").fetchone()[0]
        assert number == -1 or digest(node.connection.execute(ROWS)) == client.seen[number], (moment, number)
        return int(number)


if __name__ == "__main__":
    parser = parser_with_size("archive", __doc__)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    with TemporaryDirectory() as found:
        os.environ["XDG_STATE_HOME"] = found
        print(campaign(Path(found), options.size, options.seed, 512, 2048))
