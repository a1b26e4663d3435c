"""`dqshell import` against single INSERTs, and against bare clients that send the same requests, on three nodes.

Run it by `./dev bench import [ROWS]`. One bare client reads the same file, encodes its rows and sends them; of the
other, all requests were encoded before the clock starts, so that it shows what the server can take. dqshell is a whole
process, the bare clients have started and know the leader; what that costs is shown by an import of a single row. All
take turns; the ratios are the medians of those of each turn.
"""

from __future__ import annotations

import csv
import resource
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING

from dqshell.driver import Session
from dqshell.errors import OperationalError
from dqshell.sandbox.local import Sandbox
from dqshell.wire import messages
from dqshell.wire.framing import HANDSHAKE

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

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


class Target:
    """A cluster with a table that is empty at the beginning of every turn."""

    def __init__(self, sandbox: Sandbox) -> None:
        self._addresses = sandbox.addresses
        self._program = str(Path(sys.executable).with_name("dqshell"))

    def empty(self) -> str:
        """The leader's address."""
        while True:
            try:
                with Session(self._addresses, "demo", create=True) as session:
                    session.run("DROP TABLE IF EXISTS t")
                    session.run("CREATE TABLE t (a INTEGER, b TEXT, c REAL, d)")
                    return session.node or ""
            except OperationalError:  # a busy machine, where leaders change
                time.sleep(1)

    def single(self) -> float:
        """Single INSERTs, in rows a second."""
        self.empty()
        with Session(self._addresses, "demo", create=True) as session:
            begun = time.perf_counter()
            for number in range(SINGLE):
                session.run("INSERT INTO t VALUES (?, ?, ?, ?)", row(number))
            return SINGLE / (time.perf_counter() - begun)

    def imported(self, path: Path, count: int) -> float:
        """Seconds for an import of so many rows."""
        self.empty()
        servers = ",".join(self._addresses)
        begun = time.perf_counter()
        subprocess.run([self._program, "-s", servers, "import", "demo", str(path), "--table", "t", "-q"], check=True)
        seconds = time.perf_counter() - begun
        with Session(self._addresses, "demo", create=True) as session:
            found = [values for page in session.run("SELECT count(*), sum(a) FROM t").pages for values in page]
            assert found == [(count, count * (count - 1) // 2)], found
        return seconds


def main() -> None:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else ROWS
    speeds: dict[str, list[float]] = {
        "single INSERTs": [],
        "bare, encoded before": [],
        "bare, from the file": [],
        "dqshell import": [],
    }
    single, encoded, from_file, imported = speeds.values()
    fixed, processor = [], []
    with tempfile.TemporaryDirectory() as directory, Sandbox.private(3) as sandbox:
        path, one = Path(directory, "rows.csv"), Path(directory, "one.csv")
        path.write_text("".join(",".join(row(number)) + "\n" for number in range(count)))
        one.write_text(",".join(row(0)) + "\n")
        frames = list(requests(path))
        target = Target(sandbox)
        for _ in range(RUNS):
            single.append(target.single())
            encoded.append(count / bare(target.empty(), frames))
            from_file.append(count / bare(target.empty(), requests(path)))
            fixed.append(target.imported(one, 1))
            before = resource.getrusage(resource.RUSAGE_CHILDREN)
            imported.append(count / target.imported(path, count))
            after = resource.getrusage(resource.RUSAGE_CHILDREN)
            processor.append(after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime)
    for name, of in speeds.items():
        ratio = statistics.median([mine / theirs for mine, theirs in zip(imported, of, strict=True)])
        print(f"{name:22} {statistics.median(of):>10,.0f} rows a second; import / this {ratio:8.2f}")
    seconds, used = statistics.median(fixed), statistics.median(processor)
    print(f"an import of one row takes {seconds:.2f} s; the processor time of {count:,} is {used:.2f} s")


if __name__ == "__main__":
    main()
