"""Run commands and the library, end them in every way, and check after each run that no node was harmed.

A seed decides what runs (uses.py), how and when it ends (endings.py), and whether with TLS. The runs have consecutive
seeds. To repeat one, pass its seed with --runs 1, and the same --use and --ending as before. DQSHELL_TEST_LAUNCHER
chooses the libdqlite. The exit code is 1 if a run has failed.
"""

from __future__ import annotations

import argparse
import itertools
import math
import random
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import TYPE_CHECKING

from tests.conftest import server_version

from .endings import ENDINGS
from .run import ADVISED, FAILED, LIMITED, SOUND, Plan, Report, Runner
from .uses import USES

if TYPE_CHECKING:
    from collections.abc import Iterator


def campaign(plans: Iterator[Plan], workers: int, seconds: float = math.inf, *, verbose: bool = False) -> list[Report]:
    """Run the plans, for as long as there is time. Each failure is printed when it is found."""
    reports: list[Report] = []
    deadline = time.monotonic() + seconds
    lock, stop = threading.Lock(), threading.Event()

    def work() -> None:
        with closing(Runner()) as runner:
            while time.monotonic() < deadline and not stop.is_set():
                with lock:
                    plan = next(plans, None)
                if plan is None:
                    return
                report = runner.run(plan)
                reports.append(report)
                if verbose or report.verdict == FAILED:
                    print(report, flush=True)

    with ThreadPoolExecutor(workers) as pool:
        try:
            for future in [pool.submit(work) for _ in range(workers)]:
                future.result()
        except KeyboardInterrupt:
            print("The runs that have begun are being finished.", flush=True)
        finally:
            stop.set()
    return reports


def summary(reports: list[Report]) -> str:
    """A table of the endings and their verdicts, and then the failures."""
    verdicts = (SOUND, ADVISED, LIMITED, FAILED)
    late = "came too late"
    counts: Counter[tuple[str, str]] = Counter()
    for report in reports:
        for row in report.plan.ending, "all":
            counts[row, report.verdict] += 1
            counts[row, late] += report.was_late
    lines = ["  ".join([f"{'ending':16}", *verdicts, late])]
    for row in *ENDINGS, "all":
        lines.append("  ".join([f"{row:16}", *(f"{counts[row, title]:{len(title)}}" for title in (*verdicts, late))]))
    lines += [f"{report.plan}: {report.problem}" for report in reports if report.verdict == FAILED]
    return "\n".join(lines)


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser("./dev soak --aftermath", description=__doc__)
    parser.add_argument(
        "minutes", nargs="?", type=float, help="how long to go on (default: 10, unless --runs is given)"
    )
    parser.add_argument("seed", nargs="?", type=int, help="the first seed (default: a random one)")
    parser.add_argument("--seed", dest="first", type=int, metavar="SEED", help="the same, without the minutes")
    parser.add_argument("--runs", type=int, help="end after so many runs")
    parser.add_argument("--workers", type=int, default=3, help="runs at a time (default: 3, for two cores)")
    parser.add_argument("--use", action="append", default=[], choices=USES, metavar="USE", help="only this; repeatable")
    parser.add_argument("--ending", action="append", default=[], choices=ENDINGS, help="only this; repeatable")
    parser.add_argument("--verbose", action="store_true", help="print every run")
    options = parser.parse_args(arguments)

    first = next(seed for seed in (options.first, options.seed, random.randrange(1_000_000)) if seed is not None)
    minutes = options.minutes or (math.inf if options.runs else 10)
    seeds = itertools.islice(itertools.count(first), options.runs)
    print(f"seeds from {first}, on a libdqlite that calls itself {'.'.join(map(str, server_version()))}", flush=True)
    begun = time.monotonic()
    plans = (Plan.of(seed, options.use, options.ending) for seed in seeds)
    reports = campaign(plans, options.workers, minutes * 60, verbose=options.verbose)
    failures = sum(report.verdict == FAILED for report in reports)
    print(summary(reports))
    print(f"{failures} of {len(reports)} runs have failed, in {time.monotonic() - begun:.0f} s (seeds from {first})")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
