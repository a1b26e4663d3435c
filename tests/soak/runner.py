"""What the campaigns with many runs share: their options, the loop over their runs, and the summary.

A campaign is a function that makes one run, usually from a seed, and returns a Report:

    options = runner.parser("scripts", __doc__).parse_args()
    sys.exit(runner.summarize(runner.run(runner.seeds(options), play, options)))
"""

import argparse
import itertools
import math
import random
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from textwrap import indent

from tabulate import tabulate

from tests.campaigns import table
from tests.conftest import server_version


@dataclass
class Report:
    """What came of one run.

    name   tells how to repeat it
    row    the row of the summary in which its verdict is counted
    story  what has happened; it is printed for a failure, or with --verbose
    """

    name: str
    row: str
    verdict: str
    has_failed: bool
    story: str = ""

    def __str__(self) -> str:
        return f"{self.name}: {self.verdict}"


def parser(name: str, description: str | None, workers: int = 1) -> argparse.ArgumentParser:
    """The options of a campaign whose size is in minutes or in runs. Only one with `workers` can use threads."""
    campaign, found = table.CAMPAIGNS[name], table.parser(name, description)
    found.add_argument("minutes", nargs="?", type=float, help=f"for which new runs begin (default: {campaign.size})")
    found.add_argument("--runs", type=int, help="end after so many runs")
    found.add_argument("--seed", type=int, default=random.randrange(1_000_000), help="of the first run")
    found.set_defaults(name=name)
    add_ways_to_run(found, workers)
    return found


def add_ways_to_run(parser: argparse.ArgumentParser, workers: int) -> None:
    """Add the options that `run` needs."""
    parser.add_argument("--verbose", action="store_true", help="also show what has happened in runs that did not fail")
    parser.set_defaults(workers=workers)
    if workers > 1:
        parser.add_argument("--workers", type=int, help=f"runs at a time (default: {workers}, for two cores)")


def announce(seed: int) -> None:
    print(f"seed {seed}, on a libdqlite that calls itself {'.'.join(map(str, server_version()))}", flush=True)


def seeds(options: argparse.Namespace) -> Iterator[int]:
    """Consecutive seeds, until the minutes or the runs are over. There is at least one."""
    announce(options.seed)
    print(f"To repeat a run, add --runs 1 --seed SEED to the options of ./dev campaign {options.name}", flush=True)
    minutes, runs, campaign = options.minutes, options.runs, table.CAMPAIGNS[options.name]
    if not minutes and not runs:
        minutes, runs = (campaign.amount, None) if campaign.unit == "minutes" else (None, campaign.amount)
    end = time.monotonic() + 60 * (minutes or math.inf)
    for seed in itertools.islice(itertools.count(options.seed), runs):
        yield seed
        if time.monotonic() > end:
            return


def run[T](cases: Iterable[T], play: Callable[[T], Report], options: argparse.Namespace) -> list[Report]:
    """Play the cases, and print a line for each. After Ctrl-C, returns the reports so far."""
    reports: list[Report] = []
    waiting, lock, stop = iter(cases), threading.Lock(), threading.Event()

    def work() -> None:
        while not stop.is_set():
            with lock:
                case = next(waiting, None)
            if case is None:
                return
            report = play(case)
            reports.append(report)
            story = indent(report.story, "    ") if report.has_failed or options.verbose else ""
            print(f"{report}\n{story}".rstrip(), flush=True)

    with ThreadPoolExecutor(options.workers) as pool:
        try:
            if options.workers == 1:
                work()  # a dqshell that runs inside this process needs the main thread
            else:
                for future in [pool.submit(work) for _ in range(options.workers)]:
                    future.result()
        except KeyboardInterrupt:
            print("No more runs begin.", flush=True)
        finally:
            stop.set()
    return reports


def summarize(reports: Sequence[Report]) -> int:
    """Print a table of the verdicts, and the failures. Returns the exit code, which is also 1 if nothing was run."""
    counts = Counter((report.row, report.verdict) for report in reports)
    verdicts = sorted({report.verdict for report in reports})
    rows = sorted({report.row for report in reports})
    lines = [[row, *(counts[row, verdict] for verdict in verdicts)] for row in rows]
    failures = [report for report in reports if report.has_failed]
    print("", tabulate(lines, ["", *verdicts]), *failures, sep="\n")
    print(f"{len(failures)} of {len(reports)} runs have failed")
    return 1 if failures or not reports else 0
