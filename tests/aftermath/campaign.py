"""Run commands and the library, end them in every way, and check after each run that no node was harmed.

A seed decides what runs (uses.py), how and when it ends (endings.py), and whether with TLS. To repeat a run, pass its
--seed with --runs 1, and the same --use and --ending as before. DQSHELL_TEST_LAUNCHER chooses the libdqlite.
"""

import sys
from contextlib import ExitStack, closing
from queue import SimpleQueue

from tests.soak import runner

from .endings import ENDINGS
from .run import FAILED, Clusters, Plan
from .uses import USES


def main(arguments: list[str]) -> int:
    parser = runner.parser("aftermath", __doc__, workers=3)
    parser.add_argument("--use", action="append", default=[], choices=USES, metavar="USE", help="only this; repeatable")
    parser.add_argument("--ending", action="append", default=[], choices=ENDINGS, help="only this; repeatable")
    options = parser.parse_args(arguments)
    idle: SimpleQueue[Clusters] = SimpleQueue()

    def play(seed: int) -> runner.Report:
        plan, clusters = Plan.of(seed, options.use, options.ending), idle.get()
        try:
            report = clusters.run(plan)
        finally:
            idle.put(clusters)
        row = "(came too late)" if report.was_late else plan.ending
        return runner.Report(str(plan), row, report.verdict, report.verdict == FAILED, str(report))

    with ExitStack() as stack:
        for _ in range(options.workers):
            idle.put(stack.enter_context(closing(Clusters())))
        return runner.summarize(runner.run(runner.seeds(options), play, options))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
