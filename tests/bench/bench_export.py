"""`export` of a million rows, beside Python's own sqlite3 and csv on a file with the same rows.

Run it by `./dev bench export`. It compares the CPU time of whole processes, in turn. Ours includes fetching the copy.
"""

from __future__ import annotations

import statistics
import sys
import tempfile

from dqshell.driver import Session
from tests.bench import big

ROWS, RUNS = 1_000_000, 5

PYTHON = """
import csv, sqlite3, sys
with open(sys.stdout.fileno(), "w", newline="") as file:
    csv.writer(file).writerows(sqlite3.connect(sys.argv[1]).execute(f"SELECT * FROM {sys.argv[2]}"))
"""


def main() -> None:
    with big.big_table(ROWS) as address, tempfile.TemporaryDirectory() as folder:
        with Session([address], big.DATABASE) as session:
            session.run("CREATE TABLE short(id INTEGER PRIMARY KEY, name TEXT, n INTEGER)")
            session.run("INSERT INTO short SELECT id, 'name' || id, id % 1000 FROM big")
        dqshell = [big.PROGRAM, "-q", "-s", address]
        big.Run([*dqshell, "backup", big.DATABASE, f"{folder}/copy.db"])
        for table in "big", "short":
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


if __name__ == "__main__":
    main()
