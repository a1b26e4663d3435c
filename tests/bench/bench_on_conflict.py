"""`dqshell import --on-conflict` against a plain import of the same file into the empty table, on three nodes.

Run it by `./dev bench on_conflict [ROWS]`. Before each import, the table has none, every second or all of the rows,
with other values. All take turns, and the ratios compare the mean times. On a virtual machine, the same import can take
twice as long from one run to the next, so it takes many turns to tell a ratio of 1.4 from the limit of 1.5.
"""

import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.bench import big

ROWS = 200_000
TURNS = 12
TABLES = {"one key": "name TEXT", "two keys": "name TEXT UNIQUE"}
OLD_ROWS = {"all new": "0", "half new": "i % 2", "none new": "1"}  # the condition for the rows that the table has
ACTIONS = ("update", "ignore")


def fill(addresses: list[str], table: str, share: str, count: int) -> int:
    """Create the table anew, and return how many rows it has."""
    rows = 0
    with Session(addresses, "demo", create=True) as session:
        session.run("DROP TABLE IF EXISTS t")
        session.run(f"CREATE TABLE t (id INTEGER PRIMARY KEY, {TABLES[table]}, price REAL, changed)")
        for first in range(0, count, 10_000):
            result = session.run(
                f"""WITH RECURSIVE s(i) AS (SELECT ?1 UNION ALL SELECT i + 1 FROM s WHERE i + 1 < ?2)
                INSERT INTO t SELECT i, 'name of item ' || i, 0.5, '2023-01-01 ' || i FROM s WHERE {OLD_ROWS[share]}""",
                [first, min(first + 10_000, count)],
            )
            rows += result.rows_affected or 0
    return rows


def imported(addresses: list[str], path: Path, expected: str, *options: str) -> float:
    """Seconds for an import, whose summary must have the `expected` words."""
    line = [big.PROGRAM, "-s", ",".join(addresses), "import", "demo", str(path), "t", *options]
    begun = time.perf_counter()
    done = subprocess.run(line, check=False, capture_output=True, text=True)
    assert (done.returncode, expected in done.stderr) == (0, True), done.stderr
    return time.perf_counter() - begun


def compare(addresses: list[str], path: Path, table: str, count: int) -> None:
    """Print the ratios for one table. The plain import runs most often, because its noise would enter all of them."""
    plain = []
    times: dict[tuple[str, str], list[float]] = {(action, share): [] for action in ACTIONS for share in OLD_ROWS}
    for _ in range(TURNS):
        for share in OLD_ROWS:
            fill(addresses, table, "all new", count)
            plain.append(imported(addresses, path, f"{count:,} rows"))
            for action in ACTIONS:
                new = count - fill(addresses, table, share, count)
                times[action, share].append(imported(addresses, path, f" {new:,} new", "--on-conflict", action))
    baseline = statistics.mean(plain)
    print(f"a plain import with {table} takes {baseline:.2f} s, from {min(plain):.2f} to {max(plain):.2f} s")
    for (action, share), seconds in times.items():
        print(f"{table}, {action}, {share}: ratio {statistics.mean(seconds) / baseline:.2f}", flush=True)


def main() -> None:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else ROWS
    with tempfile.TemporaryDirectory() as directory, Sandbox.private(3) as sandbox:
        path = Path(directory, "rows.csv")
        path.write_text("".join(f"{i},name of item {i},{i / 7},2024-01-01 {i}\n" for i in range(count)))
        for table in TABLES:
            compare(sandbox.addresses, path, table, count)


if __name__ == "__main__":
    main()
