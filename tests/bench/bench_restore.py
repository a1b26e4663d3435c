"""The time of `restore --force` beside a bare client, which drops the old tables first.

Run it by `./dev bench restore [SHAPE...]`. Three nodes; each file is restored over its own content, in turns.
"""

import sqlite3
import sys
import tempfile
from collections.abc import Iterator
from contextlib import closing
from itertools import chain
from pathlib import Path

from dqshell.sandbox.local import Sandbox
from dqshell.wire import messages
from dqshell.wire.framing import HANDSHAKE
from tests.aftermath.check import leader
from tests.bench import big
from tests.bench.bench_import import bare

TURNS = 3
PER_STATEMENT = 85  # rows of 3 columns: 255 parameters
PER_BATCH = 100 * PER_STATEMENT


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


def restore(sandbox: Sandbox, file: Path) -> float:
    servers = ",".join(sandbox.addresses)
    return big.Run([big.PROGRAM, "-q", "-s", servers, "restore", "--force", "--yes", str(file), "bench"]).wall


def requests(file: Path) -> Iterator[bytes]:
    """What the bare client sends: each table, its rows in batches, and then the indexes. It checks nothing."""

    def request(sql: str, *params: object) -> bytes:
        return messages.encode(messages.ExecSql(0, sql, params))

    yield HANDSHAKE + messages.encode(messages.Open("bench"))
    with closing(sqlite3.connect(file)) as source:
        for name, definition in source.execute("SELECT name, sql FROM sqlite_master WHERE type = 'table'"):
            yield request(f"DROP TABLE {name}")
            yield request(definition)
            rows = source.execute(f"SELECT * FROM {name}")
            while batch := rows.fetchmany(PER_BATCH):
                yield request("BEGIN")
                for first in range(0, len(batch), PER_STATEMENT):
                    chunk = batch[first : first + PER_STATEMENT]
                    places = ",".join(["(?,?,?)"] * len(chunk))
                    yield request(f"INSERT INTO {name} VALUES {places}", *chain.from_iterable(chunk))
                yield request("COMMIT")
        for (definition,) in source.execute("SELECT sql FROM sqlite_master WHERE type = 'index'"):
            yield request(definition)


def main(*shapes: str) -> None:
    with tempfile.TemporaryDirectory() as files:
        for shape in shapes or SHAPES:
            file = Path(files, f"{shape}.db")
            with closing(sqlite3.connect(file)) as made:
                made.executescript(f"BEGIN; {SHAPES[shape]} COMMIT")
            with Sandbox.private(3, latency_ms=1000) as sandbox:  # so that no large commit starts an election
                restore(sandbox, file)
                ours, least = [], []
                for _ in range(TURNS):
                    ours.append(restore(sandbox, file))
                    least.append(bare(leader(sandbox).address, requests(file)))
            print(f"{shape}: {file.stat().st_size >> 20} MiB in {big.compared(ours, least, 'bare client')}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
