"""The last 1,000 transactions of a database of 100 MB, and of 1 GB:  ./dev bench history [MB...]

The directory has a snapshot of the database, and a log with twice as many transactions, as Kubernetes makes them:
inserts, and deletes of old rows. Time is CPU time; memory is that of the program, without the pages that it keeps on
the disk.
"""

import sqlite3
import sys
import tempfile
from contextlib import closing
from pathlib import Path
from shutil import copyfileobj
from struct import pack

from tests.bench.big import PROGRAM, Run, apart
from tests.data_directory.build import Home, text
from tests.tools.history.recorded import Recorded

TRANSACTIONS = 2000

_FILL = """
    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {rows})
    INSERT INTO kine(name, value) SELECT '/registry/leases/' || (i % 5000), hex(randomblob(1450)) FROM n
"""


def build(path: Path, size: int) -> None:
    """A database of about `size` MB, and its log."""
    path.mkdir()
    home = Home(path)
    file = path / "kine"
    with closing(sqlite3.connect(file)) as connection, connection:
        connection.execute("PRAGMA synchronous=OFF")
        connection.execute("CREATE TABLE kine(id INTEGER PRIMARY KEY, name TEXT, value BLOB)")
        connection.execute("CREATE INDEX kine_name ON kine(name, id)")
        connection.execute(_FILL.format(rows=size * 1_000_000 // 3000))
    database = Recorded(file)
    with open(home.snapshot(1), "wb") as snapshot, open(file, "rb") as source:
        snapshot.write(pack("<QQ", 1, 1) + text("kine") + pack("<QQ", file.stat().st_size, 0))
        copyfileobj(source, snapshot, 1 << 20)
    commands = []
    for number in range(TRANSACTIONS):
        if number % 2:
            statement = f"DELETE FROM kine WHERE id = {number * 7}"
        else:
            statement = (
                f"INSERT INTO kine(name, value) VALUES ('/registry/leases/{number % 5000}', hex(randomblob(1450)))"
            )
        if command := database.run(statement):  # a small database lacks some of the rows to delete
            commands.append(command)
    home.write(2, commands)
    database.connection.close()
    for left in path.glob("kine*"):
        left.unlink()


def main() -> None:
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
        for size in [int(word) for word in sys.argv[1:]] or [100, 1000]:
            path = Path(directory, str(size))
            apart(build, path, size)
            run = Run([PROGRAM, "history", "kine", "--directory", str(path), "--last", "1000"])
            print(f"{size:5} MB: {run.cpu:5.1f} s of CPU time, {run.wall:5.1f} s, {run.memory:4.0f} MiB")


if __name__ == "__main__":
    main()
