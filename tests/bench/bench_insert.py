"""The CPU time of one INSERT in the library, beside a bare client, the last release and the driver dqlite-dbapi.

Run it by `./dev bench insert`. Four processes take turns on three nodes; ratios are taken pair by pair.
All four run in a temporary environment, which has that driver.
"""

import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path

from dqshell.sandbox.local import Sandbox
from tests.bench import bare, big
from tests.compatibility.release import RELEASE

PEER, PEER_VERSION = "dqlite-dbapi", "0.8.0"
ROOT = Path(__file__).parents[2]
TURNS = 41
MANNERS = ("autocommit", "commit", "transaction", "session", "values in the text")

# It answers each line of its input with the microseconds for one INSERT in that manner.
WORKER = """
import sys, time
from dqshell.driver import connect

connection = connect(sys.argv[1], "demo", autocommit=True, create=True)
connection.execute("CREATE TABLE IF NOT EXISTS t (n, name)")
connection.execute("SELECT count(*) FROM t").fetchall()
for turn, manner in enumerate(map(str.strip, sys.stdin)):
    run = connection.session.run if manner == "session" else connection.execute
    connection.autocommit = manner not in ("commit", "transaction")
    begun = time.process_time()
    for number in range(turn * 100, turn * 100 + 100):
        if manner == "values in the text":
            run(f"INSERT INTO t VALUES ({number}, 'Solaris')")
        else:
            run("INSERT INTO t VALUES (?, ?)", (number, "Solaris"))
        if manner == "commit":
            connection.commit()
    connection.commit()
    print((time.process_time() - begun) / 100 * 1e6, flush=True)
"""

# This driver begins no transaction by itself. So an INSERT with its commit() takes it one request, and us three.
PEER_WORKER = """
import sys, time
from dqlitedbapi import connect

connection = connect(sys.argv[1], database="demo")
for turn, manner in enumerate(map(str.strip, sys.stdin)):
    begun = time.process_time()
    if manner == "transaction":
        connection.execute("BEGIN")
    for number in range(turn * 100, turn * 100 + 100):
        if manner == "values in the text":
            connection.execute(f"INSERT INTO t VALUES ({number}, 'Solaris')")
        else:
            connection.execute("INSERT INTO t VALUES (?, ?)", (number, "Solaris"))
        if manner == "commit":
            connection.commit()
    connection.commit()
    print((time.process_time() - begun) / 100 * 1e6, flush=True)
connection.close()
"""

BARE_WORKER = f"""{bare.CLIENT}
import time
for turn, manner in enumerate(map(str.strip, sys.stdin)):
    begun = time.process_time()
    if manner == "transaction":
        run(EXEC_SQL, "BEGIN")
    for number in range(turn * 100, turn * 100 + 100):
        assert run(EXEC_SQL, "INSERT INTO t VALUES (%d, 'Solaris')" % number) == RESULT
    if manner == "transaction":
        assert run(EXEC_SQL, "COMMIT") == RESULT
    print((time.process_time() - begun) / 100 * 1e6, flush=True)
"""


def install_peer(folder: str) -> str:
    """Make an environment with the peer. Returns its Python."""
    subprocess.run([sys.executable, "-m", "venv", folder], check=True)
    subprocess.run([f"{folder}/bin/pip", "install", "-qq", f"{PEER}=={PEER_VERSION}"], check=True)
    return f"{folder}/bin/python"


def start(python: str, address: str, worker: str, tree: str | Path = ROOT) -> subprocess.Popen[str]:
    command = [python, "-c", worker, address, "demo"]  # Python imports from the current directory first
    return subprocess.Popen(command, cwd=tree, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def measure(worker: subprocess.Popen[str], manner: str) -> float:
    print(manner, file=worker.stdin, flush=True)
    return float(worker.stdout.readline())


def main() -> None:
    with Sandbox.private(3, latency_ms=200) as sandbox, tempfile.TemporaryDirectory() as folder:
        run = partial(start, install_peer(folder), sandbox.addresses[0])
        big.unpack_release(RELEASE, folder)
        with (
            run(WORKER) as library,
            run(WORKER, folder) as release,
            run(PEER_WORKER) as peer,
            run(BARE_WORKER) as client,
        ):
            workers = library, release, peer, client
            for manner in MANNERS:
                turns = [[measure(worker, manner) for worker in workers] for _ in range(TURNS)]
                ours, released, theirs, least = zip(*turns, strict=True)
                print(f"{manner}: {big.compared(ours, least, 'bare client', 'us')}")
                print(f"{manner}, beside the release: {big.compared(ours, released, RELEASE, 'us')}")
                print(f"{manner}, beside the peer: {big.compared(ours, theirs, PEER, 'us')}", flush=True)


if __name__ == "__main__":
    main()
