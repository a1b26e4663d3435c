"""`export` of a million rows, beside Python's own sqlite3 and csv on a file with the same rows.

Run it by `./dev bench export`. It compares the CPU time of whole processes, in turn. Ours includes fetching the copy.
"""

import statistics
import sys
import tempfile

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.bench import big

ROWS, RUNS = 1_000_000, 7

PYTHON = """
import csv, sqlite3, sys
with open(sys.stdout.fileno(), "w", newline="") as file:
    csv.writer(file).writerows(sqlite3.connect(sys.argv[1]).execute(f"SELECT * FROM {sys.argv[2]}"))
"""

SHORT_ROWS = f"""WITH RECURSIVE c(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM c WHERE id < {ROWS})
    INSERT INTO short SELECT id, 'name' || id, id % 1000 FROM c"""


def measure(address: str, table: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        dqshell = [big.PROGRAM, "-q", "-s", address]
        big.Run([*dqshell, "backup", big.DATABASE, f"{folder}/copy.db"])
        commands = {
            "ours": [*dqshell, "export", big.DATABASE, table, "-f", "csv"],
            "theirs": [sys.executable, "-c", PYTHON, f"{folder}/copy.db", table],
        }
        runs = big.in_turn(RUNS, commands)
    ours, theirs = ([run.cpu for run in runs[name]] for name in commands)
    print(
        f"{table}, {statistics.median(ours):.2f} s in {max(run.memory for run in runs['ours']):.0f} MiB; "
        f"Python {statistics.median(theirs):.2f} s; ratio {big.ratio(ours, theirs):.2f}"
    )


def main() -> None:
    # Each table has its own database, because we would also copy the other one, which Python never reads.
    with big.big_table(ROWS) as address:
        measure(address, "big")
    with Sandbox.private(1) as sandbox:
        with Session(sandbox.addresses, big.DATABASE, create=True) as session:
            session.run("CREATE TABLE short(id INTEGER PRIMARY KEY, name TEXT, n INTEGER)")
            session.run(SHORT_ROWS)
        measure(sandbox.addresses[0], "short")


if __name__ == "__main__":
    main()
