"""From start to first result. Run it by `./dev bench start`.

`dqshell ... "SELECT 1"` is compared with a bare script that opens a socket and does the same, in elapsed time. The
commands that scripts run most often are compared with a Python that only imports click, in CPU time. Whole processes
take turns, and each ratio is taken run by run.
"""

import resource
import statistics
import subprocess
import sys
import time
from collections.abc import Callable

from dqshell.sandbox.local import Sandbox
from tests.bench import bare, big

RUNS = 30

BARE = f"""{bare.CLIENT}
assert run(QUERY_SQL, "SELECT 1") == ROWS
print(1)
"""


def cpu_of_children() -> float:
    """The seconds of CPU time of all child processes that have ended. So the nodes, which still run, do not count."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def seconds(command: list[str], beginning: str, clock: Callable[[], float]) -> float:
    """How long a command takes by this clock. Its output must have this beginning."""
    begun = clock()
    output = subprocess.run(command, check=True, capture_output=True, text=True).stdout
    taken = clock() - begun
    assert output.startswith(beginning), output
    return taken


def compare(clock: Callable[[], float], commands: dict[str, tuple[list[str], str]]) -> None:
    """Print the times of these commands, and their ratios to the first."""
    runs = [[seconds(*command, clock) for command in commands.values()] for _ in range(RUNS + 1)][1:]
    for name, times in zip(commands, zip(*runs, strict=True), strict=True):
        ratios = [taken / run[0] for taken, run in zip(times, runs, strict=True)]
        print(
            f"{name:12} median {statistics.median(times) * 1000:6.1f} ms, min {min(times) * 1000:6.1f} ms, "
            f"ratio {statistics.median(ratios):5.2f}"
        )


def main() -> None:
    with (
        Sandbox.private(3, latency_ms=100) as sandbox,
        Sandbox.private(3, latency_ms=100, tls=True) as secured,
    ):
        script = [sys.executable, "-c", BARE, sandbox.addresses[0], "demo"]
        servers = ["-s", ",".join(sandbox.addresses)]
        shell = [big.PROGRAM, *servers, "demo", "SELECT 1"]
        way = ["-s", ",".join(secured.addresses), "-c", secured.cert, "-k", secured.key]
        with_tls = [big.PROGRAM, *way, "demo", "SELECT 1"]
        for each in shell, with_tls:  # a database is there only after it was written to
            subprocess.run([*each[:-1], "-q", "CREATE TABLE t (a)"], check=True)
        compare(
            time.perf_counter,
            {"bare script": (script, "1\n"), "dqshell": (shell, "1\n"), "dqshell, TLS": (with_tls, "1\n")},
        )
        compare(
            cpu_of_children,
            {
                "import click": ([sys.executable, "-c", "import click"], ""),
                "--help": ([big.PROGRAM, "--help"], "Usage: "),
                "nodes": ([big.PROGRAM, "nodes", *servers], "1\t127.0.0.1:"),
                "one query": (shell, "1\n"),
                "health": ([big.PROGRAM, "health", *servers], "green: "),
            },
        )


if __name__ == "__main__":
    main()
