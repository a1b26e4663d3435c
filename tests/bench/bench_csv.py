"""A million rows to csv: dqshell, go-dqlite's shell, and a bare client that only drains the frames.

Run it by `./dev bench csv [ROWS]`. Whole processes, in turn, their output into a pipe that is read as fast as can be;
ratios are taken run by run. The Go shell's only format is its own, and comes when all rows are there.
"""

from __future__ import annotations

import shutil
import statistics
import sys

from tests.bench import big

# The node's own time varies by about 20 % from run to run. So the standard error of a ratio is about 0.1 with 7 runs,
# and 0.03 with 101. Only the comparison with the bare client has a limit, and needs that precision.
RUNS = {"Go shell": 7, "drain only": 101}

# Unlike bare.CLIENT, it copies no answer, which would take a noticeable part of its time.
DRAIN = """
import socket, struct, sys
host, port = sys.argv[1].split(":")
peer = socket.create_connection((host, int(port)))

def text(value):
    data = value.encode() + bytes(1)
    return data + bytes(-len(data) % 8)

def ask(kind, body):
    peer.sendall(struct.pack("<IBBH", len(body) // 8, kind, 0, 0) + body)

peer.sendall((1).to_bytes(8, "little"))
ask(3, text("demo") + bytes(8) + text(""))
peer.recv(100)
ask(9, bytes(8) + text(sys.argv[2]) + bytes(8))
buffer = bytearray(1 << 18)
kept = 0
while True:
    kept += peer.recv_into(memoryview(buffer)[kept:])
    at = 0
    while at + 8 <= kept:
        behind = at + 8 + struct.unpack_from("<I", buffer, at)[0] * 8
        if behind > kept:
            break
        if buffer[behind - 8 : behind] == bytes([255]) * 8:
            sys.exit()
        at = behind
    buffer[: kept - at] = buffer[at:kept]
    kept -= at
"""


def main() -> None:
    if shutil.which(big.GO_SHELL) is None:
        sys.exit("go-dqlite's shell is missing: apt-get install go-dqlite")
    rows = int(sys.argv[1]) if len(sys.argv) > 1 else 1_000_000
    with big.big_table(rows) as address:
        commands = {
            "drain only": [sys.executable, "-c", DRAIN, address, big.SELECT],
            "Go shell": big.go_shell(address, big.SELECT),
        }
        ours = big.dqshell(address, "-f", "csv", big.SELECT)
        only_start = big.dqshell(address, "-f", "csv", "SELECT 1")
        for other, count in RUNS.items():
            print(f"{rows:,} rows, {count} runs in turn, medians")
            runs = big.in_turn(count, {other: commands[other], "dqshell csv": ours, "start": only_start})
            starts = runs.pop("start")
            _report(runs)
            if other == "drain only":
                streaming = [run.wall - start.wall for run, start in zip(runs["dqshell csv"], starts, strict=True)]
                print(f"without its start: ratio {big.ratio(streaming, [run.wall for run in runs[other]]):.2f}")


def _report(runs: dict[str, list[big.Run]]) -> None:
    """Print the figures of two programs, of which dqshell is the second, and their ratios."""
    other, ours = runs
    for name, taken in runs.items():
        wall, cpu, memory = map(statistics.median, _values(taken))
        print(f"{name:12} {wall:6.2f} s, {cpu:6.2f} s of CPU, {memory:4.0f} MiB")
    ratios = [big.ratio(*both) for both in zip(_values(runs[ours]), _values(runs[other]), strict=True)]
    print(f"dqshell / {other:10} {ratios[0]:5.2f} in time, {ratios[1]:5.2f} in CPU, {ratios[2]:5.2f} in memory")


def _values(runs: list[big.Run]) -> list[list[float]]:
    """Seconds by the clock, seconds of CPU, and MiB, of all runs."""
    return [[run.wall for run in runs], [run.cpu for run in runs], [run.memory for run in runs]]


if __name__ == "__main__":
    main()
