"""A real server with a large table, and whole programs measured on it."""

import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox

DATABASE = "demo"
SELECT = "SELECT * FROM big"
PROGRAM = str(Path(sys.executable).with_name("dqshell"))
GO_SHELL = "dqlite"

_CHUNK = 50_000

# For each shape of the table `big`: its columns, and the values of the row number i.
SHAPES = {
    # Text of 21 characters; every 13th REAL has 16 or 17 digits; NULL, blob and integer in turn.
    "mixed": (
        "id INTEGER PRIMARY KEY, name TEXT, value REAL, other",
        """i, printf('name-%016d', i), i * 0.37,
        CASE i % 3 WHEN 0 THEN NULL WHEN 1 THEN CAST(printf('blob%04d', i % 10000) AS BLOB) ELSE i END""",
    ),
    "narrow": (
        "id INTEGER PRIMARY KEY, name TEXT, n INTEGER, price REAL",
        "i, 'name' || i, i % 1000, i % 10000 / 100.0",
    ),
    # Accents, quotes, long floats, dates and NULLs.
    "wide": (
        "id INTEGER PRIMARY KEY, name TEXT, note TEXT, price REAL, ratio REAL, created DATETIME, n INTEGER, email TEXT",
        """i, CASE i % 4 WHEN 0 THEN 'Zoë Muñoz' WHEN 1 THEN 'O''Brien' WHEN 2 THEN 'Ada' ELSE 'Łukasz' END || i,
        CASE i % 5 WHEN 0 THEN NULL WHEN 1 THEN 'said "yes", twice' ELSE 'an ordinary note, number ' || i END,
        i % 10000 / 100.0, i / 7.0, datetime(1700000000 + i * 61, 'unixepoch'), CASE WHEN i % 7 THEN i * 31 END,
        'user_' || i || '@example.com'""",
    ),
}

_FILL = (
    "WITH RECURSIVE n(i) AS (SELECT {} UNION ALL SELECT i + 1 FROM n WHERE i + 1 < {}) INSERT INTO big SELECT {} FROM n"
)


@contextmanager
def big_table(rows: int, shape: str = "mixed") -> Iterator[str]:
    """The address of a node whose database `demo` has a table `big` of so many rows."""
    columns, values = SHAPES[shape]
    with Sandbox.private(1, latency_ms=100) as sandbox:
        address = sandbox.addresses[0]
        with Session([address], DATABASE, create=True) as session:
            session.run(f"CREATE TABLE big({columns})")
            for start in range(0, rows, _CHUNK):
                session.run(_FILL.format(start, min(start + _CHUNK, rows), values))
        yield address


@contextmanager
def source_program() -> Iterator[list[str]]:
    """The command that runs dqshell without its compiled modules, which `./dev bench` gives to PROGRAM."""
    with tempfile.TemporaryDirectory() as folder:
        source = Path(__file__).parents[2] / "dqshell"
        shutil.copytree(source, f"{folder}/dqshell", ignore=shutil.ignore_patterns("*.so"))
        yield ["env", f"PYTHONPATH={folder}", PROGRAM]


class Run:
    """What one run of a program took: seconds by the clock and of CPU, and MiB of memory at most.

    `first` has the seconds until its output began, and `first_cpu` the CPU time until then.
    """

    def __init__(self, command: Sequence[str], stdin: Path | None = None, nodes: Sequence[int] = ()) -> None:
        """Run it, with its output into a pipe that is read as fast as can be.

        `nodes` has the ids of processes that work for it. Their CPU time is added to its own.
        """
        before = cpu_time(*nodes)
        begun = time.perf_counter()
        with open(stdin or os.devnull, "rb") as source:
            process = subprocess.Popen(command, stdin=source, stdout=subprocess.PIPE, bufsize=0)
        assert process.stdout is not None
        buffer = bytearray(1 << 20)
        self.size, self.first, self.first_cpu = 0, 0.0, 0.0
        while count := process.stdout.readinto(buffer):  # type: ignore[attr-defined]
            self.size += count
            if not self.first:
                self.first = time.perf_counter() - begun
                self.first_cpu = cpu_time(process.pid, *nodes) - before
        process.stdout.close()
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        self.wall = time.perf_counter() - begun
        self.cpu = usage.ru_utime + usage.ru_stime + cpu_time(*nodes) - before
        self.memory = usage.ru_maxrss / 1024
        assert process.returncode == 0, command


def cpu_time(*pids: int) -> float:
    """The seconds of CPU time that these processes have taken so far."""
    ticks = 0
    for pid in pids:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        ticks += int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")


def apart[T](function: Callable[..., T], *arguments: object) -> T:
    """Call a function in another process, because a program that is measured inherits the size of its parent."""
    with ProcessPoolExecutor(1) as pool:
        return pool.submit(function, *arguments).result()


def unpack_release(commit: str, folder: str) -> None:
    """Put the package of an earlier commit into a folder, and compile it."""
    archive = subprocess.check_output(["git", "archive", commit, "dqshell"], cwd=Path(__file__).parents[2])
    subprocess.run(["tar", "-x"], input=archive, cwd=folder, check=True)
    subprocess.run([sys.executable, "-m", "compileall", "-q", f"{folder}/dqshell"], check=True)


def go_shell(address: str, *arguments: str) -> list[str]:
    """The command line of go-dqlite's shell."""
    return [GO_SHELL, "-s", address, DATABASE, *arguments]


def dqshell(address: str, *arguments: str) -> list[str]:
    return [PROGRAM, "-s", address, DATABASE, *arguments]


def in_turn(runs: int, commands: dict[str, list[str]], stdin: Path | None = None) -> dict[str, list[Run]]:
    """Each command so many times, in turn, so that a busy moment of the machine hits them all."""
    taken: dict[str, list[Run]] = {name: [] for name in commands}
    for _ in range(runs):
        for name, command in commands.items():
            taken[name].append(Run(command, stdin))
    return taken


def ratio(ours: Sequence[float], theirs: Sequence[float]) -> float:
    """The median of the ratios, pair by pair."""
    return statistics.median(a / b for a, b in zip(ours, theirs, strict=True))


def compared(ours: Sequence[float], theirs: Sequence[float], baseline: str, unit: str = "s") -> str:
    """The medians of both sides and their ratio, as check.py reads it."""
    mine, bare = statistics.median(ours), statistics.median(theirs)
    return f"{mine:.2f} {unit}, {baseline} {bare:.2f} {unit}, ratio {ratio(ours, theirs):.2f}"


def cpu_compared(ours: Sequence[Run], theirs: Sequence[Run], baseline: str) -> str:
    return "CPU time " + compared([run.cpu for run in ours], [run.cpu for run in theirs], baseline)
