"""Make the directories of a real cluster at several moments, and start a real node on a copy of one."""

import os
import select
import shutil
import subprocess
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from random import Random

from dqshell.driver import STANDBY, VOTER, Connection, Session
from dqshell.errors import Error
from dqshell.sandbox.local import Sandbox
from tests.conftest import ROOT, UNHURRIED_MS
from tests.limits import LIMIT
from tests.snapshots import launcher as with_snapshots

DATABASE = "shop"
ROWS = "SELECT id, data FROM t ORDER BY id"

type Rows = list[tuple[int, bytes]]

# The sandbox's node, without its repair of a log that was being cut short.
_NODE = f"""
import sys; sys.path.append({str(ROOT / "dqshell" / "sandbox")!r})
import node
node.undo_truncation = lambda: None
sys.exit(node.main(sys.argv[1:]))
"""


@dataclass
class Directories:
    """Copies of the directories of a cluster whose only voter has the id 1. Each transaction has added one row.

    newest  of the voter: after an orderly stop, and after a kill. They have the `rows`
    older   of the voter, earlier
    other   of a stand-by
    forks   of a second daemon, which started from an earlier copy and wrote other rows
    """

    address: str
    rows: Rows
    newest: list[Path]
    older: list[Path]
    other: list[Path]
    forks: list[Path]


def make_directories(top: Path, launcher: Sequence[str], port: int, seed: int, snapshots: int) -> Directories:
    """Run a cluster through restarts and elections. `snapshots`: after how many entries a node makes one."""
    chance = Random(seed)
    runner = with_snapshots(launcher, snapshots, snapshots * chance.choice([1, 2]))
    with Sandbox.private(1, port=port, latency_ms=UNHURRIED_MS, launcher=runner, spares=1) as sandbox:
        voter, standby = sandbox.nodes
        made = Directories(voter.address, [], [], [], [], [])

        def write(count: int, sign: int = 1) -> Rows:
            with Session(sandbox.addresses[:1], DATABASE, create=True) as session:
                session.run("CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, data BLOB)")
                for _ in range(count):
                    data = chance.randbytes(chance.choice([10, 300, 3000]))
                    session.run("INSERT INTO t SELECT ? * (count(*) + 1), ? FROM t", [sign, data])
                return [tuple(row) for row in session.run(ROWS).fetchall()]

        def copy(home: str, into: list[Path]) -> None:
            into.append(top / f"{len(os.listdir(top))}")
            copy_without_zeros(Path(home), into[-1])

        with Connection.connect(voter.address, LIMIT) as connection:
            connection.assign(standby.id, VOTER, LIMIT)
        _hand_over(voter.address, standby.id, standby.address)
        _hand_over(standby.address, voter.id, voter.address)
        with Connection.connect(voter.address, LIMIT) as connection:
            connection.assign(standby.id, STANDBY, LIMIT)
        for end in (sandbox.kill, sandbox.stop, sandbox.kill):
            write(chance.randrange(15, 40))
            for node, into in ((voter, made.older), (standby, made.other)):
                end(node.number)
                copy(node.home, into)
            sandbox.start(1)
            sandbox.start(2)
        made.rows = write(chance.randrange(15, 40))
        sandbox.kill(1)
        sandbox.kill(2)
        copy(voter.home, made.newest)
        copy(standby.home, made.other)
        sandbox.start(1)
        sandbox.stop(1)
        copy(voter.home, made.newest)
        shutil.rmtree(voter.home)
        shutil.copytree(made.older[-1], voter.home)
        for end in (sandbox.kill, sandbox.stop):
            sandbox.start(1)
            write(chance.randrange(1, 4), sign=-1)
            end(1)
            copy(voter.home, made.forks)
    return made


def _hand_over(leader: str, id: int, address: str) -> None:
    """Begin a new term, in which the node `id` at `address` leads and has committed an entry."""
    deadline = time.monotonic() + LIMIT
    while time.monotonic() < deadline:
        with suppress(Error), Connection.connect(leader, LIMIT) as connection:
            connection.transfer(id, LIMIT)
        with suppress(Error), Connection.connect(address, LIMIT) as connection:
            connection.open(DATABASE)
            connection.exec(f"PRAGMA user_version = {id % 1000}")
            return
        time.sleep(0.05)
    raise TimeoutError(f"{address} does not lead")


def copy_without_zeros(home: Path, copy: Path) -> None:
    """Copy a directory. Its open segments keep a few of their 8 MB of zeros, which only take time."""
    shutil.copytree(home, copy, ignore=shutil.ignore_patterns("open-*", "tmp-*", ".probe", "node.log"))
    for path in home.glob("open-*"):
        (copy / path.name).write_bytes(path.read_bytes().rstrip(b"\0") + bytes(8192))


@dataclass
class Verdict:
    """Whether libdqlite `starts`, and the `rows` that it then has; None if it cannot be asked, and `says` why."""

    starts: bool
    rows: Rows | None = None
    says: str = ""


def start_a_copy(home: Path, launcher: Sequence[str], address: str, id: int = 1) -> Verdict:
    """Start a node on a copy of a directory, and ask it for all rows."""
    copy = home.with_name("started")
    shutil.copytree(home, copy)
    words = [*launcher, sys.executable, "-IS", "-c", _NODE, str(id), address, str(copy), "100", "1"]
    with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, bufsize=0) as process:
        try:
            said = _first_line(process)
            return _ask(address) if said == "ready\n" else Verdict(False, says=said)
        finally:
            process.kill()
            process.wait()
            shutil.rmtree(copy)


def _first_line(process: subprocess.Popen[bytes]) -> str:
    """What a node says first. One that fails to start may hang instead: then all of its threads sleep for good."""
    assert process.stdout
    asleep, deadline = 0, time.monotonic() + LIMIT
    while not select.select([process.stdout], [], [], 0.05)[0]:
        with suppress(OSError):
            waits = [(task / "wchan").read_text() for task in Path(f"/proc/{process.pid}/task").iterdir()]
            asleep = asleep + 1 if all("futex" in wait for wait in waits) else 0
        if asleep > 10 or time.monotonic() > deadline:
            return "it hangs"
    return process.stdout.readline().decode(errors="replace")


def _ask(address: str) -> Verdict:
    try:
        with Connection.connect(address, LIMIT) as connection:
            connection.open(DATABASE)
            return Verdict(True, [tuple(row) for row in connection.query(ROWS).fetchall()])
    except Error as error:
        return Verdict(True, says=str(error))
