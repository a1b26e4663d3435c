"""`dqshell import` against single INSERTs, and against a bare client that sends the same requests, on three nodes.

Run it by `./dev bench import [ROWS]`. The bare client's requests were encoded before the clock starts, so that it shows
what the server can take. dqshell is a whole process, while the bare client has started and knows the leader. All take
turns; the ratios are the medians of those of each turn.

Then it compares the CPU time of dqshell with that of sqlite3's `.import`, for several kinds of file, into an existing
and into a new table. `./dev bench import ROWS cpu` runs only this part.
"""

import csv
import random
import socket
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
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

MIXED = ["id INTEGER", "name TEXT", "note TEXT", "price REAL", "amount INTEGER", "sold DATETIME"]
WIDE = 6  # a wide row has so many mixed ones
NAMES = ("Zoë Müller", "Ada Lovelace", "Seán O'Neil", "Łukasz Nowak", "Grace Hopper")
NOTES = ("paid in advance", "red, green and blue", 'the 5" nail', "sent by post", "café au lait")


def row(number: int) -> tuple[str, str, str, str]:
    return str(number), f"name of item {number}", str(number / 7), f"2024-01-01 {number}"


def requests(path: Path) -> Iterator[bytes]:
    """What the import sends to a server that takes at most 255 parameters."""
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


def mixed_row(number: int) -> list[object]:
    """A row with accents, quotes, a price, a time and NULLs."""
    name, note = random.choice(NAMES), random.choice(NOTES)
    time_of_day = f"{number // 3600 % 24:02}:{number // 60 % 60:02}:{number % 60:02}"
    values = [name, note, f"{random.random() * 1000:.2f}", random.randrange(500), f"2024-01-01 {time_of_day}"]
    return [number, *(None if random.random() < 0.1 else value for value in values)]


def wide_row(number: int) -> list[object]:
    return [value for part in range(WIDE) for value in mixed_row(number * WIDE + part)]


def compare_with_sqlite3(count: int) -> None:
    """Print the CPU times for each kind of file."""
    wide = [f"{name}{part} {kind}" for part in range(WIDE) for name, kind in map(str.split, MIXED)]
    files: list[tuple[str, list[str], Callable[[int], Iterable[object]], int]] = [
        ("plain", ["a INTEGER", "b TEXT", "c REAL", "d TEXT"], row, count),
        ("mixed", MIXED, mixed_row, count),
        ("wide", wide, wide_row, count // WIDE),
    ]
    random.seed(1)
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory, "rows.csv")
        for name, columns, make_row, rows in files:
            with path.open("w", encoding="utf-8", newline="") as file:
                writer = csv.writer(file, lineterminator="\n")
                writer.writerow(column.split()[0] for column in columns)
                writer.writerows(map(make_row, range(rows)))
            for table, create in ("an existing", f"CREATE TABLE t ({', '.join(columns)})"), ("a new", ""):
                ours = [import_into_node(path, create, rows) for _ in range(RUNS)]
                theirs = [import_into_sqlite3(path, create) for _ in range(RUNS)]
                print(f"{name} file into {table} table: {big.cpu_compared(ours, theirs, 'sqlite3')}")


def import_into_node(path: Path, create: str, count: int) -> big.Run:
    """Import a file with a header into the table that `create` makes, or into a new one if that is empty."""
    with Sandbox.private(1, latency_ms=100) as sandbox, Session(sandbox.addresses, "demo", create=True) as session:
        session.run(create or "CREATE TABLE other (a)")
        run = big.Run([big.PROGRAM, "-s", sandbox.addresses[0], "import", "demo", str(path), "--table", "t", "-Hq"])
        assert session.run("SELECT count(*) FROM t").fetchall() == [(count,)]
    return run


def import_into_sqlite3(path: Path, create: str) -> big.Run:
    database = path.with_suffix(".db")
    database.unlink(missing_ok=True)
    commands = [create, f".import --csv --skip 1 {path} t"] if create else [f".import --csv {path} t"]
    return big.Run(["sqlite3", str(database), *commands])


def compare_with_clients(count: int) -> None:
    """Print the speeds on three nodes."""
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


def main() -> None:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else ROWS
    if sys.argv[2:] != ["cpu"]:
        compare_with_clients(count)
    compare_with_sqlite3(count)


if __name__ == "__main__":
    main()
