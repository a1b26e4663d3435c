"""A real server with a large table, and whole programs measured on it."""

from __future__ import annotations

import os
import statistics
import subprocess
import sys
import time
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

DATABASE = "demo"
SELECT = "SELECT * FROM big"
PROGRAM = str(Path(sys.executable).with_name("dqshell"))
GO_SHELL = "dqlite"

_CHUNK = 50_000

# Text of 21 characters; every 13th REAL has 16 or 17 digits; NULL, blob and integer in turn.
_FILL = """
    WITH RECURSIVE n(i) AS (SELECT {} UNION ALL SELECT i + 1 FROM n WHERE i + 1 < {})
    INSERT INTO big SELECT i, printf('name-%016d', i), i * 0.37,
        CASE i % 3 WHEN 0 THEN NULL WHEN 1 THEN CAST(printf('blob%04d', i % 10000) AS BLOB) ELSE i END FROM n
"""


@contextmanager
def big_table(rows: int) -> Iterator[str]:
    """The address of a node whose database `demo` has a table `big` of so many rows."""
    with Sandbox.private(1, latency_ms=100) as sandbox:
        address = sandbox.addresses[0]
        with Session([address], DATABASE) as session:
            session.run("CREATE TABLE big(id INTEGER PRIMARY KEY, name TEXT, value REAL, other)")
            for start in range(0, rows, _CHUNK):
                session.run(_FILL.format(start, min(start + _CHUNK, rows)))
        yield address


class Run:
    """What one run of a program took: seconds by the clock and of CPU, and MiB of memory at most.

    `first` has the seconds until its output began.
    """

    __slots__ = ("cpu", "first", "memory", "size", "wall")

    def __init__(self, command: Sequence[str], stdin: Path | None = None) -> None:
        """Run it, with its output into a pipe that is read as fast as can be."""
        begun = time.perf_counter()
        with open(stdin or os.devnull, "rb") as source:
            process = subprocess.Popen(command, stdin=source, stdout=subprocess.PIPE, bufsize=0)
        assert process.stdout is not None
        buffer = bytearray(1 << 20)
        self.size, self.first = 0, 0.0
        while count := process.stdout.readinto(buffer):  # type: ignore[attr-defined]
            self.size += count
            self.first = self.first or time.perf_counter() - begun
        process.stdout.close()
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        self.wall = time.perf_counter() - begun
        self.cpu = usage.ru_utime + usage.ru_stime
        self.memory = usage.ru_maxrss / 1024
        assert process.returncode == 0, command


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
