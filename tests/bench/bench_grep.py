"""`history --grep` in 82,000 transactions:  ./dev bench grep [TRANSACTIONS [FOLDER]]

The transactions are like those of LXD, like those of Kubernetes, or on small rows. Each log is searched as an archive
for a text that few rows have and for one that most transactions have, and as a data directory, although no node keeps
so many entries. FOLDER keeps the logs for the next run; they take 4 GB. Time is CPU time, but that of the first line
is by the clock. The baseline unpacks the archive.
"""

import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from random import Random

from dqshell.node_data.places.data_places import DataPlace
from dqshell.tools.archive.copying import CopyReport, copy_new
from dqshell.tools.archive.store import ArchiveStore
from tests.bench import bare, big
from tests.bench.bench_archive import EVENTS, KINE, SEGMENT
from tests.data_directory.build import Home
from tests.tools.history.recorded import Recorded

_TURNS = 3
_FIRST_LINE_TURNS = 12  # it takes a second, and for that long a shared machine may be only half as fast
_BEGIN = 1_750_000_000  # the time of the first transaction
_RARE_EACH = 5000  # transactions, of which one has the rare text
_NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {})"
_LXD = (
    "CREATE TABLE nodes(id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT UNIQUE, address TEXT, heartbeat DATETIME)",
    "CREATE TABLE operations(id INTEGER PRIMARY KEY AUTOINCREMENT, uuid TEXT UNIQUE, node_id INTEGER, type INTEGER)",
    "CREATE TABLE instances(id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT UNIQUE, last_use_date DATETIME)",
    "CREATE TABLE instances_config(id INTEGER PRIMARY KEY AUTOINCREMENT, instance_id INTEGER, key TEXT, value TEXT, "
    "UNIQUE (instance_id, key))",
    f"{_NUMBERS.format(3)} INSERT INTO nodes SELECT i, 'node' || i, 'n' || i || '.invalid:8443', '' FROM n",
    f"{_NUMBERS.format(500)} INSERT INTO instances SELECT i, 'container' || i, NULL FROM n",
    f"{_NUMBERS.format(10000)} INSERT INTO instances_config "
    "SELECT i, i / 20, 'volatile.key' || (i % 20), lower(hex(randomblob(12))) FROM n",
)
_SMALL = (
    *EVENTS,
    "CREATE TABLE counters(id INTEGER PRIMARY KEY, n INTEGER)",
    f"{_NUMBERS.format(5000)} INSERT INTO counters SELECT i, 0 FROM n",
)


def lxd(number: int, time: float, chance: Random) -> list[str]:
    """Half are heartbeats. In the others, operations begin and end, and instances start."""
    now = f"datetime({time}, 'unixepoch') || '.{chance.randrange(10**9):09}+00:00'"
    instance = chance.randrange(1, 500)
    if number % _RARE_EACH == 100:
        return [f"INSERT INTO instances_config VALUES (NULL, {instance}, 'user.note{number}', 'Needle')"]
    if number % 2:
        return [f"UPDATE nodes SET heartbeat = {now}"]
    if number % 8 == 0:
        return [f"INSERT INTO operations VALUES (NULL, '{chance.randbytes(18).hex()}', 1, 17)"]
    if number % 8 == 2:
        return [f"UPDATE instances SET last_use_date = {now} WHERE id = {instance}"]
    if number % 8 == 4:
        state = f"{instance}, 'volatile.last_state.power', 'RUNNING {number}'"
        return [f"INSERT OR REPLACE INTO instances_config VALUES (NULL, {state})"]
    return ["DELETE FROM operations"]


def kubernetes(number: int, time: float, chance: Random) -> list[str]:
    """Leases of 500 bytes and Pods of 3,000, each with its old value. Now and then, old revisions are removed."""
    if number % 1000 == 999:
        return [f"DELETE FROM kine WHERE id < {number - 2000}"]
    name, size = f"/registry/leases/kube-system/lease-{chance.randrange(60)}", 500
    if number % 2 == 0:
        name, size = f"/registry/pods/default/pod-{chance.randrange(400)}", 3000
    fields = "".join([f'"f:field{field}":{{"uid":"{Random(name).getrandbits(32):x}"}},' for field in range(3)])
    value = f"k8s {name} {time} {chance.randbytes(16).hex()} {fields * 40}"[:size]
    if number % _RARE_EACH == 100:
        name, value = f"/registry/configmaps/default/map-{number}", "Needle"
    old_value = f"(SELECT value FROM kine WHERE name = '{name}' ORDER BY id DESC)"
    return [f"INSERT INTO kine VALUES (NULL, '{name}', 0, 0, 1, {number}, 0, CAST('{value}' AS BLOB), {old_value})"]


def small_rows(number: int, time: float, chance: Random) -> list[str]:
    """A new row and a changed one, on pages with hundreds of others."""
    what = "Needle" if number % _RARE_EACH == 100 else "event"
    return [
        f"INSERT INTO events(what) VALUES ('{what}')",
        f"UPDATE counters SET n = {int(time) % 10**6} WHERE id = {chance.randrange(1, 5000)}",
    ]


type _Writes = Callable[[int, float, Random], list[str]]

# For each application: its schema, its transactions, the seconds between two of them, and a common text.
_APPLICATIONS: dict[str, tuple[Sequence[str], _Writes, float, str]] = {
    "LXD": (_LXD, lxd, 5.0, "node"),
    "Kubernetes": (KINE, kubernetes, 0.1, "registry"),
    "small rows": (_SMALL, small_rows, 1.0, "event"),
}


def build(path: Path, application: str, count: int) -> None:
    schema, writes, pause, _ = _APPLICATIONS[application]
    (path / "directory").mkdir(parents=True)
    home, database, chance = Home(path / "directory"), Recorded(path / "library"), Random(1)
    database.connection.execute("PRAGMA synchronous=OFF")
    commands, first, size = [database.run(*schema) or b""], 1, 0
    for number in range(2, count + 1):
        time = _BEGIN + number * pause
        if command := database.run(*writes(number, time, chance)):
            commands.append(command)
            size += len(command)
        if size > SEGMENT or number == count:
            os.utime(home.write(first, commands), (time, time))
            commands, first, size = [], first + len(commands), 0
    database.connection.close()
    for left in path.glob("library*"):
        left.unlink()
    with ArchiveStore(str(path / "archive")) as store:
        copy_new(DataPlace(str(home), "node"), store, CopyReport())


def cpu_until_first_line(command: Sequence[str]) -> float:
    """The seconds of CPU time that a program takes for its first line. It is killed after that."""
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        line = process.stdout.readline()
        seconds = big.cpu_time(process.pid)
        process.kill()
    assert line, command
    return seconds


def measure(path: Path, application: str, count: int) -> None:
    if not path.exists():
        big.apart(build, path, application, count)
    packed, unpacked = (sum(map(os.path.getsize, (path / place).iterdir())) for place in ("archive", "directory"))
    print(f"{application}: {packed / 1e6:.0f} MB, unpacked {unpacked / 1e6:.0f} MB")

    def search(place: str, text: str) -> list[str]:
        return [big.PROGRAM, "history", "-q", "--directory", str(path / place), "--grep", text]

    def show(what: str, times: str, run: big.Run) -> None:
        print(f"{application}, {what}: {times}; {run.memory:.0f} MiB, first line after {run.first:.1f} s", flush=True)

    unpack = bare.unpack(path / "archive")
    runs = big.in_turn(_TURNS, {"rare": search("archive", "needle"), "unpacking": unpack})
    show("archive, rare text", big.cpu_compared(runs["rare"], runs["unpacking"], "unpacking"), runs["rare"][-1])

    common_search = search("archive", _APPLICATIONS[application][3])
    common = big.Run(common_search)
    show("archive, common text", f"CPU time {common.cpu:.2f} s", common)

    first_lines, unpackings = [], []
    for _ in range(_FIRST_LINE_TURNS):
        first_lines.append(cpu_until_first_line(common_search))
        unpackings.append(big.Run(unpack).cpu)
    print(f"{application}, first line: CPU time {big.compared(first_lines, unpackings, 'unpacking')}")

    plain = big.Run(search("directory", "needle"))
    show("directory, rare text", f"CPU time {plain.cpu:.2f} s", plain)


def main() -> None:
    count = int(sys.argv[1]) if sys.argv[1:] else 82_000
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
        for application in _APPLICATIONS:
            measure(Path(sys.argv[2] if sys.argv[2:] else directory, application), application, count)


if __name__ == "__main__":
    main()
