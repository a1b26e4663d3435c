"""The node's CPU time for `restore --force` of many small tables: in batches, beside that in one transaction.

Run it by `./dev bench many_tables [COUNT...]`. The files are just above and below 16 MiB, unless the tables alone need
more. SQLite reads all of sqlite_schema for each CREATE and DROP, so neither way is linear, but the ratio must hold.

It also counts the requests of `.dump` for these tables.
"""

import sqlite3
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path
from unittest.mock import patch

from dqshell.sandbox.local import Sandbox
from dqshell.tools.backups import restore
from tests.bench.big import compared, cpu_time
from tests.cli.program import within

TURNS = 3
TABLE = """CREATE TABLE t{0}(id INTEGER PRIMARY KEY, name TEXT, note TEXT, ok BOOLEAN, at DATETIME);
    CREATE INDEX i{0} ON t{0}(name); INSERT INTO t{0}(name) VALUES ('a');"""


def make(file: Path, tables: int, pages: int) -> None:
    with closing(sqlite3.connect(file)) as made:
        made.executescript(f"BEGIN; {''.join(map(TABLE.format, range(tables)))} CREATE TABLE pad(v);")
        [(used,)] = made.execute("PRAGMA page_count")
        made.executemany("INSERT INTO pad VALUES (zeroblob(4000))", [()] * (pages - used))
        made.commit()


def cost(sandbox: Sandbox, file: Path, *, in_batches: bool) -> float:
    node = sandbox.status()[0].pid
    before = cpu_time(node)
    with patch.object(restore, "MAX_ONE_TRANSACTION_BYTES", 0 if in_batches else sys.maxsize):
        done = within("-s", sandbox.addresses[0], "restore", "--force", "--yes", str(file), "bench")
    assert done.code == 0, done
    return cpu_time(node) - before


def dump_cost(sandbox: Sandbox, tables: int, trace: Path) -> str:
    dump = ("-s", sandbox.addresses[0], "bench", ".dump t%")
    assert within(*dump, DQSHELL_TRACE=str(trace)).code == 0
    requests = trace.read_text().count(" > #")
    begun = time.process_time()
    assert within(*dump).code == 0
    return f"{(time.process_time() - begun) / tables * 1e3:.2f} ms of CPU for each, requests {requests / tables:.2f}"


def main(*counts: str) -> None:
    for count in map(int, counts or ("300", "3000")):
        with tempfile.TemporaryDirectory() as files, Sandbox.private(1) as sandbox:
            below, above = Path(files, "below.db"), Path(files, "above.db")
            make(below, count, 4000)
            make(above, count, 4200)
            cost(sandbox, below, in_batches=False)  # so that both have tables to drop
            print(f".dump of {count} tables: {dump_cost(sandbox, count, Path(files, 'trace'))}", flush=True)
            once, batches = [], []
            for _ in range(TURNS):
                once.append(cost(sandbox, below, in_batches=False))
                batches.append(cost(sandbox, above, in_batches=True))
        print(f"{count} tables: {compared(batches, once, 'in one transaction')}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
