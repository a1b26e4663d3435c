"""How soon a result is there: 200 rows on a warm connection.

Run it by `./dev bench first_row`. The 200 rows are three frames: without TCP_QUICKACK they would take 44 ms.
"""

import statistics
import subprocess
from time import perf_counter

from tests.bench import big

RUNS = 200


def main() -> None:
    with big.big_table(200) as address:
        shell = subprocess.Popen(
            big.dqshell(address, "-f", "csv"), stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0
        )
        assert shell.stdin is not None
        assert shell.stdout is not None
        times = []
        for _ in range(RUNS):
            begun = perf_counter()
            shell.stdin.write(f"{big.SELECT};\n".encode())
            lines = 0
            while lines < 200:
                lines += shell.stdout.read(1 << 16).count(b"\n")
            times.append(perf_counter() - begun)
        shell.stdin.close()
        shell.wait()
    print(f"200 rows: median {statistics.median(times) * 1000:.2f} ms, at most {max(times) * 1000:.2f} ms")


if __name__ == "__main__":
    main()
