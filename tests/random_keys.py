"""Tables with random keys, and the size of the commits that a node has written to its log."""

import csv
import re
import sqlite3
import struct
from contextlib import closing
from pathlib import Path

from dqshell.sandbox.local import Sandbox

_NUMBERED = "CREATE TABLE orders(id INTEGER PRIMARY KEY, uuid TEXT, amount INTEGER)"
SHAPES = {
    "key": "CREATE TABLE orders(uuid TEXT PRIMARY KEY, amount INTEGER)",
    "without-rowid": "CREATE TABLE orders(uuid TEXT PRIMARY KEY, amount INTEGER) WITHOUT ROWID",
    "unique": _NUMBERED.replace("TEXT", "TEXT UNIQUE"),
    "index": f"{_NUMBERED}; CREATE INDEX by_uuid ON orders(uuid)",
}


def make_files(directory: Path, schema: str, rows: int, key: str = "lower(hex(randomblob(18)))") -> Path:
    """Make orders.db, whose path is returned, and orders.csv with the same rows in the order of their insertion."""
    file = directory / "orders.db"
    with closing(sqlite3.connect(file)) as database, file.with_suffix(".csv").open("w", newline="") as text:
        database.executescript(f"""PRAGMA cache_size = -200000; {schema};
            WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {rows})
            INSERT INTO orders(uuid, amount) SELECT {key}, i FROM n""")
        text.write("uuid,amount\r\n")
        csv.writer(text).writerows(database.execute("SELECT uuid, amount FROM orders ORDER BY amount"))
    return file


def commits(sandbox: Sandbox) -> list[int]:
    """The bytes of each entry in the first node's log, in no particular order.

    After its first word, a segment has batches. Each has a word of checksums, the number of its entries, a header for
    each entry, and then their data. An open segment ends with zeros.
    """
    sizes: list[int] = []
    for segment in min(Path(sandbox.directory).rglob("metadata1")).parent.iterdir():
        if re.fullmatch(r"(open|\d+)-\d+", segment.name):
            with segment.open("rb") as file:
                file.seek(8)
                while count := int.from_bytes(file.read(16)[8:], "little"):
                    batch = [size for (size,) in struct.iter_unpack("<12xI", file.read(16 * count))]
                    file.seek(sum(size + -size % 8 for size in batch), 1)
                    sizes += batch
    return sizes
