"""From start to first result. Run it by `./dev bench start`.

`dqshell ... "SELECT 1"` is compared with a bare script that opens a socket and does the same. The commands that scripts
run most often are compared with a Python that only imports click. Whole processes take turns, and each ratio is taken
run by run.
"""

from __future__ import annotations

import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from dqshell.sandbox.local import Sandbox

RUNS = 30

BARE = """
import socket, struct, sys
host, port = sys.argv[1].split(":")
peer = socket.create_connection((host, int(port)))

def text(value):
    data = value.encode() + bytes(1)
    return data + bytes(-len(data) % 8)

def ask(kind, body):
    peer.sendall(struct.pack("<IBBH", len(body) // 8, kind, 0, 0) + body)
    data = b""
    while len(data) < 8 or len(data) < 8 + struct.unpack_from("<I", data)[0] * 8:
        data += peer.recv(65536)
    return data

peer.sendall((1).to_bytes(8, "little"))
ask(3, text("demo") + bytes(8) + text(""))
print(struct.unpack_from("<q", ask(9, bytes(8) + text("SELECT 1") + bytes(8)), -16)[0])
"""


def seconds(command: list[str], beginning: str) -> float:
    """How long a command takes. Its output must have this beginning."""
    begun = time.perf_counter()
    output = subprocess.run(command, check=True, capture_output=True, text=True).stdout
    taken = time.perf_counter() - begun
    assert output.startswith(beginning), output
    return taken


def compare(commands: dict[str, tuple[list[str], str]]) -> None:
    """Print the times of these commands, and their ratios to the first."""
    runs = [[seconds(*command) for command in commands.values()] for _ in range(RUNS + 1)][1:]
    for name, times in zip(commands, zip(*runs, strict=True), strict=True):
        ratios = [taken / run[0] for taken, run in zip(times, runs, strict=True)]
        print(
            f"{name:12} median {statistics.median(times) * 1000:6.1f} ms, min {min(times) * 1000:6.1f} ms, "
            f"ratio {statistics.median(ratios):5.2f}"
        )


def main() -> None:
    with (
        tempfile.TemporaryDirectory() as directory,
        Sandbox.private(3, latency_ms=100) as sandbox,
        Sandbox.private(3, latency_ms=100, tls=True) as secured,
    ):
        script = Path(directory, "bare.py")
        script.write_text(BARE)
        bare = [sys.executable, str(script), sandbox.addresses[0]]
        program = str(Path(sys.executable).with_name("dqshell"))
        servers = ["-s", ",".join(sandbox.addresses)]
        shell = [program, *servers, "demo", "SELECT 1"]
        way = ["-s", ",".join(secured.addresses), "-c", secured.cert, "-k", secured.key]
        with_tls = [program, *way, "demo", "SELECT 1"]
        for each in shell, with_tls:  # a database is there only after it was written to
            subprocess.run([*each[:-1], "-q", "CREATE TABLE t (a)"], check=True)
        compare({"bare script": (bare, "1\n"), "dqshell": (shell, "1\n"), "dqshell, TLS": (with_tls, "1\n")})
        compare(
            {
                "import click": ([sys.executable, "-c", "import click"], ""),
                "--version": ([program, "--version"], "dqshell "),
                "leader": ([program, "leader", *servers], "127.0.0.1:"),
                "health": ([program, "health", *servers], "green: "),
                "one query": (shell, "1\n"),
            }
        )


if __name__ == "__main__":
    main()
