"""One row and one table in an archive of 100,000 transactions:  ./dev bench archived_history [TRANSACTIONS [FOLDER]]

Most transactions write 50 random bytes to a random row of a large table, so the archive hardly compresses. Each 200th
changes a small table, and each 5,000th another. The archive is copied after each 1,000. FOLDER keeps it for the next
run. Time is CPU time, but that of the first line is by the clock. The baseline unpacks all segments.
"""

import os
import sys
import tempfile
from pathlib import Path

from dqshell.node_data.places.data_places import DataPlace
from dqshell.tools.archive.copying import CopyReport, copy_new
from dqshell.tools.archive.store import ArchiveStore
from tests.bench import bare, big
from tests.data_directory.build import Home, snapshot_data
from tests.tools.history.recorded import Recorded

_TURNS = 3
_EACH = 1000
_NUMBERS = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 20000)"
_TEXT = "printf('%100s', hex(randomblob(50)))"
_SCHEMA = (
    "CREATE TABLE large(id INTEGER PRIMARY KEY, n, v)",
    "CREATE TABLE small(id INTEGER PRIMARY KEY, n)",
    f"{_NUMBERS} INSERT INTO large SELECT i, 1000000, printf('%100d', 0) FROM s",
    "INSERT INTO small SELECT id, 0 FROM large WHERE id <= 10",
    "CREATE TABLE rare AS SELECT 0 n",
)


def statement(at: int) -> str:
    if at % 5000 == 333:
        return f"UPDATE rare SET n = {at}"
    if at % 200 == 0:
        return f"UPDATE small SET n = {at} WHERE id = {1 + at // 200 % 10}"
    return f"UPDATE large SET n = {10**6 + at}, v = {_TEXT} WHERE id = {1 + at * 7919 % 20000}"


def build(path: Path, count: int) -> None:
    (path / "node").mkdir()
    home, database = Home(path / "node"), Recorded(path / "library")
    database.connection.execute("PRAGMA synchronous=OFF")
    home.write(1, [database.run(*_SCHEMA) or b""])
    for first in range(2, count, _EACH):
        home.write(first, [database.run(statement(at)) or b"" for at in range(first, first + _EACH)])
        with ArchiveStore(str(path / "archive")) as store:
            copy_new(DataPlace(str(home), "node"), store, CopyReport())
        for old in [*sorted(home.path.glob("0*"))[:-1], *home.path.glob("snapshot*")]:
            old.unlink()
        home.snapshot(1).rename(snapshot := home.path / f"snapshot-1-{first + _EACH - 1}-77")
        (home.path / "snapshot-1-1-77.meta").rename(f"{snapshot}.meta")
        snapshot.write_bytes(snapshot_data(library=(database.content(), b"")))
    database.connection.close()
    for left in path.glob("library*"):
        left.unlink()


def measure(path: Path, count: int) -> None:
    if not (path / "archive").exists():
        big.apart(build, path, count)
    print(f"archive: {sum(map(os.path.getsize, (path / 'archive').iterdir())) / 1e6:.0f} MB")
    history = [big.PROGRAM, "history", "-q", "--directory", str(path / "archive"), "--table"]
    commands = {row: [*history, *row.split()] for row in ("rare --key 1", "small --key 3", "large --key 17")}
    runs = big.in_turn(_TURNS, {"unpacking": bare.unpack(path / "archive"), **commands})
    for row in commands:
        times, last = big.cpu_compared(runs[row], runs["unpacking"], "unpacking"), runs[row][-1]
        print(f"--table {row}: {times}; {last.memory:.0f} MiB, first line after {last.first:.1f} s")


def main() -> None:
    count = int(sys.argv[1]) if sys.argv[1:] else 100_000
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
        measure(Path(sys.argv[2] if sys.argv[2:] else directory), count)


if __name__ == "__main__":
    main()
