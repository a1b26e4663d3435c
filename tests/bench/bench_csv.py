"""A million rows to csv: dqshell with and without its compiled modules, beside go-dqlite's shell.

Run it by `./dev bench csv [ROWS]`. Whole processes, in turn, their output into a pipe that is read as fast as can be;
ratios are taken run by run. The Go shell's only format is its own, and comes when all rows are there.
"""

import shutil
import subprocess
import sys

from tests.bench import big

RUNS = 5

# A program inherits the size of its parent. So a Python that is much smaller than this one starts it, and measures it.
MEMORY = """
import os, sys
to_null = [(os.POSIX_SPAWN_OPEN, 1, os.devnull, os.O_WRONLY, 0)]
_, status, usage = os.wait4(os.posix_spawnp(sys.argv[1], sys.argv[1:], os.environ, file_actions=to_null), 0)
print(usage.ru_maxrss / 1024)
sys.exit(bool(status))
"""


def measure(rows: int, shape: str, source: list[str]) -> None:
    with big.big_table(rows, shape) as address:
        program, *arguments = big.dqshell(address, "-f", "csv", big.SELECT)
        commands = {
            "Go shell": big.go_shell(address, big.SELECT),
            "compiled": [program, *arguments],
            "source": [*source, *arguments],
        }
        runs = big.in_turn(RUNS, commands)
        for name, command in commands.items():
            memory = float(subprocess.check_output([sys.executable, "-S", "-c", MEMORY, *command]))
            print(f"memory of {shape}, {name}: {memory:.1f} MiB")
    theirs = runs.pop("Go shell")
    for name, ours in runs.items():
        print(f"{shape}, {name}, {big.cpu_compared(ours, theirs, 'the Go shell')}")
        elapsed = big.compared([run.wall for run in ours], [run.wall for run in theirs], "the Go shell")
        print(f"{shape}, {name}, elapsed {elapsed}")


def main() -> None:
    if shutil.which(big.GO_SHELL) is None:
        sys.exit("go-dqlite's shell is missing: apt-get install go-dqlite")
    rows = int(sys.argv[1]) if len(sys.argv) > 1 else 1_000_000
    print(f"{rows:,} rows, {RUNS} runs in turn, medians")
    with big.source_program() as source:
        for shape in ("narrow", "wide", "mixed"):
            measure(rows, shape, source)


if __name__ == "__main__":
    main()
