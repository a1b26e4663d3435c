"""The most memory that a large result takes, format by format:  ./dev bench memory [ROWS]"""

import sys

from dqshell.render.format_settings import MODE_NAMES
from tests.bench import big


def main() -> None:
    rows = int(sys.argv[1]) if len(sys.argv) > 1 else 1_000_000
    with big.big_table(rows) as address:
        for mode in [*MODE_NAMES, "table --exact-widths"]:
            run = big.Run(big.dqshell(address, "-f", mode, big.SELECT))
            print(f"{mode:20} {run.memory:4.0f} MiB, {run.wall:6.2f} s, {run.size / 1e6:5.0f} MB")


if __name__ == "__main__":
    main()
