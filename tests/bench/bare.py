"""Programs that do only the work that a task cannot avoid. They share no code with dqshell."""

import sys
from pathlib import Path

# The beginning of a client, whose arguments are an address and a database. It decodes no answer.
CLIENT = """
import socket, struct, sys
OPEN, EXEC_SQL, QUERY_SQL = 3, 8, 9
FAILURE, RESULT, ROWS = 0, 6, 7
MORE = bytes([0xEE]) * 8
host, port = sys.argv[1].split(":")
peer = socket.create_connection((host, int(port)))
peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
answers = peer.makefile("rb", 1 << 18)

def text(value):
    data = value.encode() + bytes(1)
    return data + bytes(-len(data) % 8)

def ask(request, body):
    peer.sendall(struct.pack("<IB3x", len(body) // 8, request) + body)
    while True:
        words, kind = struct.unpack("<IB3x", answers.read(8))
        if not answers.read(8 * words).endswith(MORE):
            return kind

def run(request, sql):
    return ask(request, bytes(8) + text(sql))

peer.sendall((1).to_bytes(8, "little"))
ask(OPEN, text(sys.argv[2]) + bytes(8) + text(""))
"""

_UNPACK = """
import lzma, sys
for name in sys.argv[1:]:
    with open(name, "rb") as file:
        while file.readline().strip():
            pass
        with lzma.open(file) as content:
            while content.read(1 << 17):
                pass
"""


def unpack(archive: Path) -> list[str]:
    """The command that unpacks the segments of an archive, and verifies xz's checksums."""
    segments = sorted(archive.glob("0*.packed"))
    assert segments, archive
    return [sys.executable, "-c", _UNPACK, *map(str, segments)]
