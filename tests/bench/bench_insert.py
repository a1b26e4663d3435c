"""The CPU time of one INSERT in the library, beside that of a bare client and of an earlier release.

Run it by `./dev bench insert [COMMIT]`. Three processes take turns on three nodes; ratios are taken pair by pair.
"""

from __future__ import annotations

import subprocess
import sys
import tempfile
from pathlib import Path

from dqshell.sandbox.local import Sandbox
from tests.bench import bare, big

RELEASE = "45629e6"
ROOT = Path(__file__).parents[2]
TURNS = 41
MANNERS = ("autocommit", "transaction", "session", "values in the text")

# It answers each line of its input with the microseconds for one INSERT in that manner.
WORKER = """
import sys, time
from dqshell.driver import connect

connection = connect(sys.argv[1], "demo", autocommit=True, create=True)
connection.execute("CREATE TABLE IF NOT EXISTS t (n, name)")
connection.execute("SELECT count(*) FROM t").fetchall()
for turn, manner in enumerate(map(str.strip, sys.stdin)):
    run = connection.session.run if manner == "session" else connection.execute
    connection.autocommit = manner != "transaction"
    begun = time.process_time()
    for number in range(turn * 100, turn * 100 + 100):
        if manner == "values in the text":
            run(f"INSERT INTO t VALUES ({number}, 'Solaris')")
        else:
            run("INSERT INTO t VALUES (?, ?)", (number, "Solaris"))
    connection.commit()
    print((time.process_time() - begun) / 100 * 1e6, flush=True)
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


def start(tree: str | Path, address: str, worker: str = WORKER) -> subprocess.Popen[str]:
    command = [sys.executable, "-c", worker, address, "demo"]  # Python imports from the current directory first
    return subprocess.Popen(command, cwd=tree, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def measure(worker: subprocess.Popen[str], manner: str) -> float:
    print(manner, file=worker.stdin, flush=True)
    return float(worker.stdout.readline())


def main(release: str = RELEASE) -> None:
    archive = subprocess.check_output(["git", "archive", release, "dqshell"], cwd=ROOT)
    with Sandbox.private(3, latency_ms=200) as sandbox, tempfile.TemporaryDirectory() as tree:
        subprocess.run(["tar", "-x"], input=archive, cwd=tree, check=True)
        node = sandbox.addresses[0]
        with start(ROOT, node) as today, start(tree, node) as earlier, start(ROOT, node, BARE_WORKER) as client:
            for manner in MANNERS:
                turns = [[measure(worker, manner) for worker in (today, earlier, client)] for _ in range(TURNS)]
                ours, released, least = zip(*turns, strict=True)
                print(f"{manner}: {big.compared(ours, least, 'bare client', 'us')}")
                print(f"{manner}, beside the release: {big.compared(ours, released, release, 'us')}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
