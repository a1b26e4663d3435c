"""`diff` of two files beside `sqldiff --summary`, and how its time grows with the rows.

Run it by `./dev bench diff [ROWS]`. One row in a hundred differs.
"""

import shutil
import sqlite3
import sys
import tempfile
from contextlib import closing
from pathlib import Path

from tests.bench.big import PROGRAM, apart, compared, in_turn

TURNS = 5
COLUMNS = "name TEXT, price REAL, stock INTEGER, remark"
SHAPES = {
    "integer key": f"(id INTEGER PRIMARY KEY, {COLUMNS})",
    "text key": f"(id TEXT PRIMARY KEY, {COLUMNS}) WITHOUT ROWID",
    "no key": f"(id INTEGER, {COLUMNS})",
}
FILL = """WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {0})
    INSERT INTO t SELECT i, 'article number ' || i, i / 7.0, i % 300, iif(i % 4, NULL, 'a remark') FROM n"""
CHANGE = """UPDATE t SET price = 0 WHERE stock = 1; DELETE FROM t WHERE stock = 2;
    INSERT INTO t SELECT id + 1000000000, name, price, stock, remark FROM t WHERE stock = 3"""


def make(folder: Path, shape: str, rows: int) -> list[str]:
    old, new = folder / f"old{rows}.db", folder / f"new{rows}.db"
    with closing(sqlite3.connect(old)) as file:
        file.executescript(f"CREATE TABLE t {shape}; {FILL.format(rows)}")
    with closing(sqlite3.connect(shutil.copy(old, new))) as file:
        file.executescript(CHANGE)
    return [str(old), str(new)]


def differing(files: list[str]) -> list[str]:
    return ["sh", "-c", '"$@"; [ $? = 6 ]', "sh", PROGRAM, "diff", *files]


def main(rows: int) -> None:
    for name, shape in SHAPES.items():
        with tempfile.TemporaryDirectory() as folder:
            files, smaller = (apart(make, Path(folder), shape, count) for count in (rows, rows // 10))
            commands = {"ours": differing(files), "tenth": differing(smaller), "peer": ["sqldiff", "--summary", *files]}
            runs = in_turn(TURNS, commands)
        times = {who: [run.wall for run in taken] for who, taken in runs.items()}
        print(f"{name}, time: {compared(times['ours'], times['peer'], 'sqldiff')}")
        print(f"{name}, growth: {compared(times['ours'], times['tenth'], 'a tenth of the rows')}")
        print(f"{name}, memory: {max(run.memory for run in runs['ours']):.0f} MiB")


if __name__ == "__main__":
    main(int(sys.argv[1]) if sys.argv[1:] else 1_000_000)
