"""10,000 small statements on standard input: dqshell, go-dqlite's shell, and a bare socket client.

Run it by `./dev bench small_statements`. Whole processes, in turn; ratios are taken pair by pair. The bare client and
the Go shell wait for an answer before they send the next statement, and the Go shell writes a prompt before each;
dqshell sends queries ahead.
"""

import statistics
import sys
import tempfile
from pathlib import Path

from tests.bench import big

COUNT = 10_000
RUNS = 7

# One statement a request, one request at a time, the answer's rows walked over: as little as a client can do.
BARE = """
import socket, struct, sys
host, port = sys.argv[1].split(":")
peer = socket.create_connection((host, int(port)))
peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

def text(value):
    data = value.encode() + bytes(1)
    return data + bytes(-len(data) % 8)

def ask(kind, body):
    peer.sendall(struct.pack("<IBBH", len(body) // 8, kind, 0, 0) + body)
    data = peer.recv(65536)
    while len(data) < 8 or len(data) < 8 + struct.unpack_from("<I", data)[0] * 8:
        data += peer.recv(65536)
    return data

peer.sendall((1).to_bytes(8, "little"))
ask(3, text("demo") + bytes(8) + text(""))
write = sys.stdout.write
for line in sys.stdin:
    answer = ask(9, bytes(8) + text(line.rstrip(";\\n")) + bytes(8))
    write(f"{struct.unpack_from('<q', answer, -16)[0]}\\n")
"""


def main() -> None:
    with big.big_table(1000) as address, tempfile.TemporaryDirectory() as directory:
        script = Path(directory, "script.sql")
        script.write_text("".join(f"SELECT id FROM big WHERE id = {number % 1000};\n" for number in range(COUNT)))
        commands = {
            "bare client": [sys.executable, "-c", BARE, address],
            "dqshell": big.dqshell(address),
            "Go shell": big.go_shell(address),
        }
        runs = big.in_turn(RUNS, commands, script)
    for name, taken in runs.items():
        rate = COUNT / statistics.median(run.wall for run in taken)
        cpu = statistics.median(run.cpu for run in taken) / COUNT * 1e6
        print(f"{name:12} {rate:10,.0f} statements/s, {cpu:6.0f} us of CPU each")
    walls = {name: [run.wall for run in taken] for name, taken in runs.items()}
    for name, other in (("dqshell", "bare client"), ("dqshell", "Go shell"), ("bare client", "Go shell")):
        print(f"{name}: {1 / big.ratio(walls[name], walls[other]):5.2f} of the rate of the {other}")
    ours, bare_client = ([run.cpu for run in runs[name]] for name in ("dqshell", "bare client"))
    print(f"CPU time: {big.ratio(ours, bare_client):.2f} times that of the bare client")


if __name__ == "__main__":
    main()
