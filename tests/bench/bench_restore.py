"""The time of `restore --force` beside a release that dropped the old tables first.

Run it by `./dev bench restore [SHAPE...]`. Three nodes; each file is restored over its own content, in turns.
"""

from __future__ import annotations

import sqlite3
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path

from dqshell.sandbox.local import Sandbox
from tests.bench import big
from tests.cli.program import ROOT, command, surroundings

RELEASE = "ec9dea1"
TURNS = 3


def table(name: str, rows: int, key: int, rest: int) -> str:
    """A table with an index of random keys. `key` and `rest` are bytes in each row."""
    return f"""CREATE TABLE {name}(id INTEGER PRIMARY KEY, key, rest);
        WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {rows})
        INSERT INTO {name} SELECT i, randomblob({key}), randomblob({rest}) FROM s;
        CREATE INDEX {name}_by_key ON {name}(key);"""


SHAPES = {
    "wide": table("t", 60_000, 8, 960),
    "narrow": table("t", 600_000, 8, 40),
    "many": "".join(table(f"t{number}", 500, 8, 200) for number in range(300)),
    "index": table("t", 200_000, 200, 20),  # half of it is the index
}


def restore(tree: str, sandbox: Sandbox, file: Path) -> float:
    words = command("-s", ",".join(sandbox.addresses), "restore", "--force", "--yes", str(file), "bench")
    begun = time.monotonic()
    subprocess.run(words, env=surroundings(PYTHONPATH=tree), cwd=file.parent, capture_output=True, check=True)
    return time.monotonic() - begun


def main(*shapes: str) -> None:
    with tempfile.TemporaryDirectory() as tree, tempfile.TemporaryDirectory() as files:
        archive = subprocess.check_output(["git", "archive", RELEASE, "dqshell"], cwd=ROOT)
        subprocess.run(["tar", "-x"], input=archive, cwd=tree, check=True)
        subprocess.run([sys.executable, "-m", "compileall", "-q", tree], check=True)
        for shape in shapes or SHAPES:
            file = Path(files, f"{shape}.db")
            with closing(sqlite3.connect(file)) as made:
                made.executescript(f"BEGIN; {SHAPES[shape]} COMMIT")
            with Sandbox.private(3, latency_ms=200) as sandbox:
                restore(tree, sandbox, file)
                pairs = [(restore(str(ROOT), sandbox, file), restore(tree, sandbox, file)) for _ in range(TURNS)]
            ours, theirs = zip(*pairs, strict=True)
            times = f"{statistics.median(ours):.1f} s, {RELEASE} {statistics.median(theirs):.1f} s"
            print(f"{shape}, {file.stat().st_size >> 20} MiB: {times}, ratio {big.ratio(ours, theirs):.2f}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
