"""Run the benchmarks that have a goal, and end with 1 if one is missed. Run it by `./dev bench --check [NAME...]`.

It needs a quiet machine, and 60 to 90 minutes. Counts hold anywhere. Times hold for a machine like that of
docs/reference/performance.md, and the ratio for a backup needs a processor with instructions for SHA-256.
"""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

# Some ceilings are the figures that the program reaches today. These factors keep them from failing by chance.
NOISE = 1.2  # ratios differ this much from run to run
SLOWER = 1.5  # times also depend on how Python was built

# For each benchmark: what a line of its output begins with, the text before the figure, and the least or the most.
GOALS = {
    "start": [("dqshell ", "ratio", "<=", 3.3 * NOISE)],
    "tab": [("the slowest", "takes", "<=", 7 * NOISE)],  # times the start of Python
    "small_statements": [("CPU time: ", "", "<=", 1.35)],  # times that of a bare client
    "insert": [(manner, "ratio", "<=", 1) for manner in ("autocommit", "transaction", "session")],
    "dump": [("  dqshell takes", "", "<=", 0.4)] * 2,
    "csv": [("dqshell / drain only", "", "<=", 1.2)],
    "export": [(f"{table},", "ratio", "<=", 1) for table in ("big", "short")],
    "round_trips": [
        ("SELECT  ", "", "<=", 5.5),
        ("INSERT  ", "", "<=", 4.5),
        ("SELECT, TLS", "", "<=", 6.5),
        ("INSERT, TLS", "", "<=", 5.5),
        *[(f"{drain}, connections", "", "<=", 13) for drain in ("drain", "drain, TLS")],
        *[(f"{drain}, at 20 ms", "ratio", "<=", 1) for drain in ("drain", "drain, TLS")],
    ],
    "pandas": [
        ("write  to_sql, connection", "s", ">=", 80),  # percent of a session's speed
        ("write  to_sql, SQLAlchemy", "s", ">=", 40),  # most of the time is SQLAlchemy's own
        ("read   read_sql, connection", "s", ">=", 80),
    ],
    "archive": [("500 small writes a second", "CPU time each,", "<=", 10)],  # percent of a core
    # In seconds. A row whose pages are in nearly all files of an archive has to wait for xz.
    "archived_history": [
        ("--table rare", "1:", "<=", 5),
        ("--table small", "3:", "<=", 10),
        ("--table large", "17:", "<=", 10),
    ],
    "grep": [
        ("LXD, archive, rare", "text:", "<=", 15 * SLOWER),  # seconds
        ("LXD, archive, common", "first line after", "<=", 2),
        ("small rows, archive, rare", "text:", "<=", 16 * SLOWER),
    ],
    "kube": [
        *[("ten times the rows", "take", "<=", 10)] * 2,
        ("top of backlog: the tables", "after", "<=", 3),  # seconds
        ("top of backlog: the verdict", "after", "<=", 5),
        ("top of objects: the tables", "after", "<=", 3.3 * SLOWER),
        ("top of objects: the verdict", "after", "<=", 9 * SLOWER),
        ("restore of", "took", "<=", 100),  # milliseconds
    ],
    "footprint": [
        *[("failed writes", ":", "<=", 0), ("memory kept", ":", "<=", 2)] * 4,
        # go-dqlite's pause is that of one DUMP request. Our longest is that, too.
        *[("250 MB: longest pause", "ratio", "<=", 1.15), ("250 MB: time of backup", "ratio", "<=", 1.5)] * 2,
    ],
    "restore": [(f"{shape},", "ratio", "<=", 1.5) for shape in ("wide", "narrow", "many", "index")],
    "many_tables": [(f"{count} tables", "ratio", "<=", 3) for count in (300, 3000)],
    "growth": [
        ("ten times the size", "at most", "<=", 15),
        ("  4,000 damaged segments", "", "<=", 2),  # seconds; work that is slow for each item still grows evenly
        (" 10,000 rejected records", "", "<=", 10),
    ],
    "failover": [("in the median", "", "<=", 100)],  # milliseconds
    "drain": [("in the worst median", "", "<=", 100), ("elections beyond", "allowed:", "<=", 0)],  # milliseconds
}


def is_met(line: str, goal: tuple[str, str, str, float]) -> bool:
    """Print the line, with the goal, and whether it is met."""
    begin, before, sign, limit = goal
    figure = re.search(rf"{re.escape(before)}\s*(\d[\d.]*)", line[len(begin) :] if not before else line)
    met = figure is not None and (float(figure[1]) <= limit if sign == "<=" else float(figure[1]) >= limit)
    print(f"{'met   ' if met else 'MISSED'} {sign} {limit:g}: {line.strip()}", flush=True)
    return met


def check(name: str) -> bool:
    """Print the figures of a benchmark. Returns whether it reaches all of its goals."""
    file = Path(__file__).with_name(f"bench_{name}.py")
    if not file.exists():
        sys.exit(f"no benchmark {name} ('./dev bench' lists them)")
    done = subprocess.run([sys.executable, str(file)], check=False, stdout=subprocess.PIPE, text=True)
    print(done.stdout, end="", flush=True)
    rest = done.stdout.splitlines()
    results = []
    if done.returncode:
        print(f"MISSED {name}: it has exited with {done.returncode}", flush=True)
    if name not in GOALS:
        print(f"no goal: {name}", flush=True)
    for goal in GOALS.get(name, ()):
        found = next((line for line in rest if line.startswith(goal[0])), None)
        if found is None:
            print(f"MISSED {name}: no line begins with {goal[0]!r}", flush=True)
            results.append(False)
        else:
            rest.remove(found)
            results.append(is_met(found, goal))
    return done.returncode == 0 and all(results)


if __name__ == "__main__":
    missed = [name for name in sys.argv[1:] or GOALS if not check(name)]
    if missed:
        sys.exit(f"These benchmarks have missed a goal: {', '.join(missed)}")
    print("All goals are met.")
