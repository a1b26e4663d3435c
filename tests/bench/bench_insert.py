"""The CPU time of one INSERT in the library, beside that of an earlier release from the repository's history.

Run it by `./dev bench insert [COMMIT]`. Two processes take turns on three nodes; ratios are taken pair by pair.
"""

from __future__ import annotations

import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from dqshell.sandbox.local import Sandbox
from tests.bench import big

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


def start(tree: str | Path, address: str) -> subprocess.Popen[str]:
    command = [sys.executable, "-c", WORKER, address]  # Python imports from the current directory first
    return subprocess.Popen(command, cwd=tree, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def measure(worker: subprocess.Popen[str], manner: str) -> float:
    print(manner, file=worker.stdin, flush=True)
    return float(worker.stdout.readline())


def main(release: str = RELEASE) -> None:
    archive = subprocess.check_output(["git", "archive", release, "dqshell"], cwd=ROOT)
    with Sandbox.private(3, latency_ms=200) as sandbox, tempfile.TemporaryDirectory() as tree:
        subprocess.run(["tar", "-x"], input=archive, cwd=tree, check=True)
        with start(ROOT, sandbox.addresses[0]) as today, start(tree, sandbox.addresses[0]) as earlier:
            for manner in MANNERS:
                pairs = [(measure(today, manner), measure(earlier, manner)) for _ in range(TURNS)]
                ours, theirs = zip(*pairs, strict=True)
                times = f"{statistics.median(ours):4.0f} us, {release} {statistics.median(theirs):4.0f} us"
                print(f"{manner:18} {times}, ratio {big.ratio(ours, theirs):.2f}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
