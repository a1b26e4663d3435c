"""What the commands that only look cost an application that writes 35 times a second, and never retries.

Run it by `./dev bench footprint [RELEASE...] [MEGABYTES...]`. It needs the servers of `./dev servers`, and go-dqlite's
shell from `./dev peers`. Three nodes; the database has had one migration. Each command starts in a new home directory,
with the database in DQSHELL_DATABASE. The commands take turns in a changing order, so that none always inherits the
memory and the disk from the same other one. Times, pauses and memory are medians.
"""

import os
import random
import shlex
import shutil
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from dqshell.sandbox import processes
from dqshell.sandbox.local import Sandbox
from tests import snapshots
from tests.aftermath import check
from tests.aftermath.client import Client, Failure
from tests.bench import big
from tests.twin.application import DATABASE, Application, in_background
from tests.twin.looking import COMMANDS, add_bulk
from tests.twin.releases import launcher_of

RUNS = 11
# Nearly all of a long pause is the time in which the node fills new memory, before it sends its first byte. That varies
# by a factor of two, whoever asks. The worst of several medians counts, so it takes many runs to compare them.
LARGE = 250  # MB
RUNS_IF_LARGE = 25
BETWEEN_WRITES = 1 / 35  # seconds
NEVER = 1_000_000  # changes until a snapshot, whose pause and memory would be blamed on a command
GO, BARE = "go-dqlite's .dump", "bare backup"
OURS = {
    "SELECT 1": "-e 'SELECT 1'",
    "health": "health",
    "report": "report",
    "export, small": f"export {DATABASE} stock",
    **COMMANDS,
}

# What no backup can avoid: one DUMP request, the files on the disk, SQLite's check, and the checksum.
BARE_PROGRAM = f"""
import hashlib, os, socket, sqlite3, struct, sys
host, port = sys.argv[1].split(":")
with socket.create_connection((host, int(port))) as peer, peer.makefile("rb") as answer:
    peer.sendall(struct.pack("<QIB3x8s", 1, 1, 15, b"{DATABASE}"))
    answer.read(16)
    for _ in range(2):
        name, left = struct.unpack("<8sQ", answer.read(16))
        with open(name.rstrip(bytes(1)), "wb") as file:
            while left:
                left -= file.write(answer.read(min(left, 1 << 20)))
            file.flush()
            os.fsync(file.fileno())
assert sqlite3.connect("{DATABASE}").execute("PRAGMA integrity_check").fetchall() == [("ok",)]
digest = hashlib.sha256()
with open("{DATABASE}", "rb") as file:
    while piece := file.read(1 << 20):
        digest.update(piece)
"""


@dataclass
class Cost:
    """Of one run. Memory is in MB, on the node that took the most."""

    seconds: float = 0.0
    failed: int = 0
    pause: float = 0.0
    peak: float = 0.0
    kept: float = 0.0


def write(client: Client, cost: Cost, ended: threading.Event) -> None:
    """A pause is the time from one answer to the next. The wait for an answer alone would miss short stalls."""
    last = time.monotonic()
    while not ended.wait(BETWEEN_WRITES):
        try:
            client.execute("INSERT INTO events(note) VALUES ('written')")
        except Failure:
            cost.failed += 1
        now = time.monotonic()
        cost.pause, last = max(cost.pause, now - last), now


def memory(pid: int, key: str) -> float:
    return int(Path(f"/proc/{pid}/status").read_text().partition(f"{key}:")[2].split()[0]) / 1024


def measure(cluster: Sandbox, client: Client, words: list[str]) -> Cost:
    cost = Cost()
    before = {pid: memory(pid, "VmRSS") for pid in processes.find(cluster.directory).values()}
    for pid in before:
        Path(f"/proc/{pid}/clear_refs").write_text("5")  # resets the peak
    with tempfile.TemporaryDirectory() as home, in_background(partial(write, client, cost)):
        variables = {"DQSHELL_SERVERS": ",".join(cluster.addresses), "DQSHELL_DATABASE": DATABASE}
        variables |= {"HOME": home, "PATH": os.environ["PATH"]}
        # Otherwise, a program that starts fast would always stall the node just after a write, and seem to cost less.
        time.sleep(random.uniform(0, BETWEEN_WRITES))
        begun = time.monotonic()
        done = subprocess.run(words, cwd=home, env=variables, capture_output=True, check=False)
        cost.seconds = time.monotonic() - begun
        assert done.returncode == 0, done
        time.sleep(0.2)  # for the node to notice the end of the connection
    cost.peak = max(memory(pid, "VmHWM") - old for pid, old in before.items())
    cost.kept = max(memory(pid, "VmRSS") - old for pid, old in before.items())
    return cost


def in_turn(release: str, megabytes: int) -> dict[str, list[Cost]]:
    launcher = snapshots.launcher(launcher_of(release), NEVER, NEVER)
    with check.cluster_in_memory(3, launcher, latency_ms=200) as cluster:
        Application(cluster, pages=10)
        leader = check.leader(cluster).address
        commands = {
            GO: [big.GO_SHELL, "-s", leader, DATABASE, f".dump {leader} {DATABASE}"],
            BARE: [sys.executable, "-c", BARE_PROGRAM, leader],
            **{name: [big.PROGRAM, *shlex.split(line)] for name, line in OURS.items()},
        }
        costs: dict[str, list[Cost]] = {name: [] for name in commands}
        with Client(cluster, leader, DATABASE) as client:
            add_bulk(client, megabytes)
            for run in range(RUNS_IF_LARGE if megabytes >= LARGE else RUNS):
                for name in random.Random(run).sample(list(commands), len(commands)):
                    costs[name].append(measure(cluster, client, commands[name]))
        return costs


def report(release: str, size: str, costs: dict[str, list[Cost]]) -> None:
    def median(name: str, figure: str) -> float:
        return statistics.median(getattr(cost, figure) for cost in costs[name])

    print(f"\n{release + ', ' + size:20} seconds  failed  pause in ms  peak in MB  kept in MB")
    for name, runs in costs.items():
        print(
            f"{name:20} {median(name, 'seconds'):7.2f} {sum(cost.failed for cost in runs):7} "
            f"{median(name, 'pause') * 1000:12.0f} {median(name, 'peak'):11.0f} {median(name, 'kept'):11.0f}"
        )
    worst = max(OURS, key=partial(median, figure="pause"))
    print(f"failed writes: {sum(cost.failed for name in OURS for cost in costs[name])}")
    print(f"memory kept: {max(median(name, 'kept') for name in OURS):.0f} MB")
    print(f"{size}: longest pause, of {worst}: ratio {median(worst, 'pause') / median(BARE, 'pause'):.2f} to {BARE}")
    print(
        f"{size}: time of backup: ratio {median('backup', 'seconds') / median(BARE, 'seconds'):.2f} to {BARE}",
        flush=True,
    )


def main(words: list[str]) -> None:
    if shutil.which(big.GO_SHELL) is None:
        sys.exit("go-dqlite's shell is missing: apt-get install go-dqlite")
    for release in [word for word in words if not word.isdecimal()] or ["trixie", "forky"]:
        for megabytes in [int(word) for word in words if word.isdecimal()] or [25, LARGE]:
            report(release, f"{megabytes} MB", in_turn(release, megabytes))


if __name__ == "__main__":
    main(sys.argv[1:])
