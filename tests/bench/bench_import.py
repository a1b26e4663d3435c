"""`dqshell import` against single INSERTs, and against a bare client that sends the same requests, on three nodes.

Run it by `./dev bench import [ROWS]`. The bare client's requests were encoded before the clock starts, so that it shows
what the server can take. dqshell is a whole process, while the bare client has started and knows the leader. All take
turns; the ratios are the medians of those of each turn.
"""

from __future__ import annotations

import csv
import socket
import statistics
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator
from itertools import islice
from pathlib import Path

from dqshell.driver import Session
from dqshell.errors import OperationalError
from dqshell.sandbox.local import Sandbox
from dqshell.wire import messages
from dqshell.wire.framing import HANDSHAKE
from tests.bench import big

ROWS = 600_000
PER_STATEMENT = 63  # of 4 columns each: 252 parameters
PER_BATCH = 10_000
SINGLE = 500
RUNS = 3


def row(number: int) -> tuple[str, str, str, str]:
    return str(number), f"name of item {number}", str(number / 7), f"2024-01-01 {number}"


def requests(path: Path) -> Iterator[bytes]:
    """What the import sends."""
    whole = "INSERT INTO t VALUES" + ",".join(["(?,?,?,?)"] * PER_STATEMENT)
    yield HANDSHAKE + messages.encode(messages.Open("demo"))
    yield messages.encode(messages.Prepare(0, whole))
    with path.open(newline="") as file:
        rows = csv.reader(file)
        while batch := list(islice(rows, PER_BATCH)):
            yield messages.encode(messages.ExecSql(0, "BEGIN IMMEDIATE"))
            for place in range(0, len(batch), PER_STATEMENT):
                chunk = batch[place : place + PER_STATEMENT]
                params = [value for values in chunk for value in values]
                if len(chunk) == PER_STATEMENT:
                    yield messages.encode(messages.Exec(0, 0, params))
                else:
                    sql = "INSERT INTO t VALUES" + ",".join(["(?,?,?,?)"] * len(chunk))
                    yield messages.encode(messages.ExecSql(0, sql, params))
            yield messages.encode(messages.ExecSql(0, "COMMIT"))


def bare(address: str, frames: Iterable[bytes]) -> float:
    """Seconds for a client that does nothing but send and wait."""
    host, port = address.split(":")
    begun = time.perf_counter()
    with socket.create_connection((host, int(port))) as peer:
        peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for frame in frames:
            peer.sendall(frame)
            peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
            answer = peer.recv(4096)
            assert answer[4] in (messages.Db.type, messages.Stmt.type, messages.Result.type), answer
    return time.perf_counter() - begun


def emptied(addresses: list[str]) -> str:
    """Create the table anew. Returns the leader's address."""
    while True:
        try:
            with Session(addresses, "demo", create=True) as session:
                session.run("DROP TABLE IF EXISTS t")
                session.run("CREATE TABLE t (a INTEGER, b TEXT, c REAL, d)")
                return session.node or ""
        except OperationalError:  # a busy machine, where leaders change
            time.sleep(1)


def single_inserts(leader: str) -> float:
    """Rows a second."""
    with Session([leader], "demo") as session:
        begun = time.perf_counter()
        for number in range(SINGLE):
            session.run("INSERT INTO t VALUES (?, ?, ?, ?)", row(number))
        return SINGLE / (time.perf_counter() - begun)


def run_import(leader: str, path: Path, count: int) -> big.Run:
    run = big.Run([big.PROGRAM, "-s", leader, "import", "demo", str(path), "--table", "t", "-q"])
    with Session([leader], "demo") as session:
        found = session.run("SELECT count(*), sum(a) FROM t").fetchall()
    assert found == [(count, count * (count - 1) // 2)], found
    return run


def main() -> None:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else ROWS
    single, encoded, runs = [], [], []
    with tempfile.TemporaryDirectory() as directory, Sandbox.private(3) as sandbox:
        path = Path(directory, "rows.csv")
        path.write_text("".join(",".join(row(number)) + "\n" for number in range(count)))
        frames = list(requests(path))
        for _ in range(RUNS):
            single.append(single_inserts(emptied(sandbox.addresses)))
            encoded.append(count / bare(emptied(sandbox.addresses), frames))
            runs.append(run_import(emptied(sandbox.addresses), path, count))
    imported = [count / run.wall for run in runs]
    for name, speeds in ("single INSERTs", single), ("bare client", encoded), ("dqshell import", imported):
        median = statistics.median(speeds)
        print(f"{name:22} {median:>10,.0f} rows a second; import / this {big.ratio(imported, speeds):8.2f}")
    print(f"the import takes {statistics.median(run.cpu for run in runs):.2f} s of CPU time")


if __name__ == "__main__":
    main()
