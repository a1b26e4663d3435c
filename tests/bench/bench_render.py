"""The CPU time of each format and of `.dump`, beside the sqlite3 program on a file with the same rows.

Run it by `./dev bench render [ROWS]`. It compares whole processes, in turn.
"""

import shutil
import sys
import tempfile

from tests.bench import big

RUNS = 3

MODES = ("ascii", "box", "column", "csv", "html", "insert", "json", "line", "list", "markdown", "quote", "table", "tcl")
# For each of our own formats, the nearest one of sqlite3.
NEAREST = {"jsonl": "json", "tsv": "tabs", "vertical": "line"}


def measure(rows: int, shape: str) -> None:
    with big.big_table(rows, shape) as address, tempfile.TemporaryDirectory() as folder:
        dqshell = [big.PROGRAM, "-q", "-s", address]
        sqlite3 = ["sqlite3", "-batch", "-init", "/dev/null", f"{folder}/copy.db"]
        big.Run([*dqshell, "backup", big.DATABASE, f"{folder}/copy.db"])
        tasks = {
            mode: (["-f", mode, big.SELECT], [f".mode {NEAREST.get(mode, mode)}", big.SELECT])
            for mode in (*MODES, *NEAREST)
        }
        tasks[".dump"] = [".dump"], [".dump"]
        ratios = {}
        for task, (our_words, their_words) in tasks.items():
            commands = {"ours": [*dqshell, big.DATABASE, *our_words], "theirs": [*sqlite3, *their_words]}
            ours, theirs = big.in_turn(RUNS, commands).values()
            ratios[task] = big.ratio([run.cpu for run in ours], [run.cpu for run in theirs])
            print(f"  {shape}, {task:9} {big.cpu_compared(ours, theirs, 'sqlite3')}", flush=True)
    del ratios[".dump"]  # it also fetches a copy of the database, and has a limit of its own
    slowest = max(ratios, key=ratios.__getitem__)
    print(f"the slowest of {shape} rows is {slowest}, ratio {ratios[slowest]:.2f}")


def main() -> None:
    if shutil.which("sqlite3") is None:
        sys.exit("the sqlite3 program is missing: apt-get install sqlite3")
    rows = int(sys.argv[1]) if len(sys.argv) > 1 else 1_000_000
    for shape in ("narrow", "wide"):
        measure(rows, shape)


if __name__ == "__main__":
    main()
