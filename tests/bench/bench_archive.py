"""The size of an archive, and the CPU time that it takes, for clusters like those of applications:  ./dev bench archive

A data directory gets the pages that SQLite writes, and is archived as often as it would be. LXD's idle members write
every 10 seconds, and Kubernetes as many as 50 times a second: leases and objects, with their old values.
After each run, the baseline packs the same new entries.
"""

import lzma
import os
import tempfile
import zlib
from collections.abc import Callable
from pathlib import Path
from time import process_time

from dqshell.data_directory.segments import COMMAND
from dqshell.node_data.places.data_places import DataPlace
from dqshell.tools.archive.copying import CopyReport, copy_new
from dqshell.tools.archive.store import ArchiveStore
from tests.data_directory.build import SIZE, Home, segment
from tests.tools.history.recorded import Recorded

DAY = 86400
SEGMENT = 8_000_000  # bytes, roughly
# The archive's settings are repeated here, so that slower ones would show in the ratio.
XZ = {"id": lzma.FILTER_LZMA2, "preset": 0, "dict_size": 1 << 22, "mf": lzma.MF_HC4, "nice_len": 273, "depth": 1}

LXD = (
    "CREATE TABLE nodes(id INTEGER PRIMARY KEY, name TEXT, address TEXT, heartbeat DATETIME)",
    "INSERT INTO nodes VALUES (1, 'a', 'n1.invalid:8443', ''), (2, 'b', 'n2.invalid:8443', '')",
    "CREATE TABLE images_properties(id INTEGER PRIMARY KEY, key TEXT, value TEXT)",
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 10000) "
    "INSERT INTO images_properties SELECT i, 'key' || i % 50, hex(randomblob(40)) FROM n",
)
KINE = (
    "CREATE TABLE kine(id INTEGER PRIMARY KEY AUTOINCREMENT, name INTEGER, created INTEGER, deleted INTEGER, "
    "create_revision INTEGER, prev_revision INTEGER, lease INTEGER, value BLOB, old_value BLOB)",
    "CREATE INDEX kine_name_index ON kine (name)",
    "CREATE INDEX kine_name_id_index ON kine (name, id)",
    "CREATE UNIQUE INDEX kine_name_prev_revision_uindex ON kine (name, prev_revision)",
)


EVENTS = ("CREATE TABLE events(id INTEGER PRIMARY KEY, what TEXT)",)


def event(number: int) -> str:
    return f"INSERT INTO events(what) VALUES ('event {number}: ' || hex(randomblob(40)))"


def heartbeat(number: int) -> str:
    return f"UPDATE nodes SET heartbeat = datetime({1798000000 + number * 10}, 'unixepoch') || '.{number % 997}'"


def kine(number: int) -> str:
    """Mostly leases of 500 bytes, sometimes objects of 3,000; now and then, old revisions are removed."""
    if number % 1000 == 999:
        return f"DELETE FROM kine WHERE id < {number - 2000}"
    size = 500 if number % 2 else 3000
    name = f"/registry/leases/{number % 60}" if number % 2 else f"/registry/pods/default/{number * 7 % 400}"
    value = f"zeroblob({size - 60}) || 'renewTime {number}' || hex(randomblob(16))"
    return (
        "INSERT INTO kine(name, created, deleted, create_revision, prev_revision, lease, value, old_value) "
        f"VALUES ('{name}', 0, 0, 1, {number}, 0, {value}, {value})"
    )


def bare_packing(file: Path, entries: list[bytes]) -> float:
    """The CPU time to read these entries from a file, compute their checksum, compress them and store them."""
    file.write_bytes(b"".join(entries))
    started = process_time()
    data = file.read_bytes()
    zlib.crc32(data)
    with file.with_suffix(".xz").open("wb", buffering=0) as packed:
        packed.write(lzma.compress(data, check=lzma.CHECK_CRC32, filters=[XZ]))
        os.fsync(packed.fileno())
    return process_time() - started


def measure(
    what: str, schema: tuple[str, ...], write: Callable[[int], str], rate: float, every: int, runs: int
) -> None:
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
        path, to = Path(directory, "node"), Path(directory, "to")
        path.mkdir()
        home, database = Home(path), Recorded(Path(directory, "library"))
        waiting = [(1, COMMAND, database.run(statement) or b"") for statement in schema]
        first, number, begin, cpu, bare, written = 1, 0, 0, 0.0, 0.0, 0
        for run in range(runs + 1):
            new = []
            while number < rate * every * run:
                command = database.run(write(number))
                number += 1
                if not command:  # nothing has changed, so a node would write no entry
                    continue
                new.append(command)
                waiting.append((1, COMMAND, command))
                if sum(len(data) for _, _, data in waiting[-1:]) * len(waiting) > SEGMENT:
                    (path / f"{first:016}-{first + len(waiting) - 1:016}").write_bytes(segment(waiting))
                    first += len(waiting)
                    waiting.clear()
            (home.path / "open-1").write_bytes(segment(waiting) + bytes(SIZE))
            started = process_time()
            with ArchiveStore(str(to)) as store:
                copy_new(DataPlace(str(path), "node"), store, CopyReport())
                store.tidy()
                size = sum(store.size_of(one.file) for one in store.files.segments())  # without what was merged
            if run:
                cpu += process_time() - started
                bare += bare_packing(Path(directory, "bare"), new)
                written += sum(map(len, new))
            begin = begin or size
        database.connection.close()
    seconds = runs * every
    print(
        f"{what}, --every {every}: {written / number / 1000:.0f} KB a write, "
        f"{(size - begin) / seconds * DAY / 1e6:.1f} MB a day, "
        f"{cpu / runs * 1000:.0f} ms of CPU time each, {cpu / seconds * 100:.2f} % of a core; "
        f"bare packing {bare / runs * 1000:.0f} ms, ratio {cpu / bare:.2f}",
        flush=True,
    )


if __name__ == "__main__":
    measure("LXD, idle", LXD, heartbeat, 0.1, 60, 300)
    measure("Kubernetes, 50 writes a second", KINE, kine, 50, 60, 4)
    measure("500 small writes a second", EVENTS, event, 500, 5, 10)
