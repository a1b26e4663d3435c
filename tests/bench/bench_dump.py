"""A dump of 200,000 INSERTs on standard input: dqshell, and a bare client that sends one statement a request.

Run it by `./dev bench dump [ROWS]`. Whole processes on three nodes, in turn; ratios are taken pair by pair. The table
is like those that sqlite3's `.dump` writes. One has a column of the type DATETIME, whose values dqshell watches.
"""

import statistics
import sys
import tempfile
from pathlib import Path

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.bench import bare, big

RUNS = 3

BARE = f"""{bare.CLIENT}
for line in sys.stdin:
    assert run(EXEC_SQL, line.strip().rstrip(";")) == RESULT, line
"""


def write(path: Path, rows: int, kind: str) -> None:
    with path.open("w") as file:
        file.write("DROP TABLE IF EXISTS items;\nBEGIN TRANSACTION;\n")
        file.write(f"CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT, at {kind}, value REAL, data BLOB, note);\n")
        for number in range(rows):
            values = f"'name of item {number}','2024-01-01 10:00:00',-{number}.25,X'0011223344556677',NULL"
            file.write(f"INSERT INTO items VALUES({number},{values});\n")
        file.write("COMMIT;\n")


def main() -> None:
    rows = int(sys.argv[1] if len(sys.argv) > 1 else 200_000)
    with Sandbox.private(3) as sandbox, tempfile.TemporaryDirectory() as directory:
        with Session(sandbox.addresses, big.DATABASE, create=True) as session:
            session.run("CREATE TABLE there_it_is (a)")
            leader = str(session.node)
        commands = {
            "bare client": [sys.executable, "-c", BARE, leader, big.DATABASE],
            "dqshell": big.dqshell(leader, "-q"),
        }
        for kind in ("TEXT", "DATETIME"):
            script = Path(directory, "dump.sql")
            write(script, rows, kind)
            runs = big.in_turn(RUNS, commands, script)
            print(f"with a column of the type {kind}:")
            for name, taken in runs.items():
                rate = rows / statistics.median(run.wall for run in taken)
                cpu = statistics.median(run.cpu for run in taken) / rows * 1e6
                memory = max(run.memory for run in taken)
                print(f"  {name:12} {rate:10,.0f} statements/s, {cpu:6.1f} us of CPU each, {memory:3.0f} MiB")
            walls = {name: [run.wall for run in taken] for name, taken in runs.items()}
            print(f"  dqshell takes {big.ratio(walls['dqshell'], walls['bare client']):.2f} of the bare client's time")


if __name__ == "__main__":
    main()
