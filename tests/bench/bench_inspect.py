"""Inspecting a large data directory:  ./dev bench inspect [MB]

The directory has one snapshot and a log, with half of the MB each. The databases hold JSON, as Kubernetes keeps it. The
rate is that of the snapshot's content, in CPU time, without what the log and the start of Python take.
"""

import sqlite3
import sys
import tempfile
from contextlib import closing
from pathlib import Path

from dqshell.data_directory.segments import COMMAND
from tests.bench.big import PROGRAM, Run, apart
from tests.data_directory.build import SIZE, Home, command, compress, segment, snapshot_data

_FILL = """
    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 27000)
    INSERT INTO kine SELECT i, '/registry/leases/kube-system/' || hex(randomblob(6)), json_object(
        'kind', 'Lease', 'apiVersion', 'coordination.k8s.io/v1', 'metadata', json_object(
            'name', 'node-' || i % 97, 'namespace', 'kube-system', 'uid', lower(hex(randomblob(16))),
            'creationTimestamp', datetime(1.7e9 + i * 10, 'unixepoch')),
        'spec', json_object('holderIdentity', 'node-' || i % 97, 'leaseDurationSeconds', 40,
            'renewTime', strftime('%Y-%m-%dT%H:%M:%fZ', 1.7e9 + i * 10.1, 'unixepoch'))) FROM n
"""


def database(directory: Path) -> bytes:
    """About 10 MB."""
    path = directory / "kine.db"
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute("CREATE TABLE kine(id INTEGER PRIMARY KEY, name TEXT, value BLOB)")
        connection.execute(_FILL)
        connection.execute("CREATE INDEX kine_name ON kine(name, id)")
    return path.read_bytes()


def build(path: Path, size: int, data: bytes, count: int) -> int:
    """A log of `size` MB, and a snapshot with so many databases. The size of the snapshot's content in bytes."""
    path.mkdir()
    home = Home(path)
    content = snapshot_data(**{f"db{number}": (data, b"") for number in range(count)})
    home.snapshot(1).write_bytes(compress(content))
    pages = [data[at : at + SIZE] for at in range(0, len(data), SIZE)]
    commands = [command("db0", list(range(at + 2, at + 6)), pages[at + 1 : at + 5]) for at in range(500)]
    log = segment([(1, COMMAND, one) for one in commands])  # 8 MB
    for first in range(2, 500 * (size // 8), 500):
        (path / f"{first:016}-{first + 499:016}").write_bytes(log)
    return len(content)


def main() -> None:
    size = int(sys.argv[1]) if len(sys.argv) > 1 else 1000
    with tempfile.TemporaryDirectory() as directory:
        data = database(Path(directory))
        small, large = Path(directory, "small"), Path(directory, "large")
        content = apart(build, large, size // 2, data, size * 500_000 // len(data))
        content -= apart(build, small, size // 2, data, 1)
        without, run = (Run([PROGRAM, "inspect", str(path)]) for path in (small, large))
        rate = content / 1e6 / (run.cpu - without.cpu)
        print(f"{run.wall:.1f} s, {run.memory:.0f} MiB; the snapshot: {rate:.0f} MB/s")


if __name__ == "__main__":
    main()
