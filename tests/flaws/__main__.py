"""Provoke the flaws of libdqlite with a bare client on throw-away nodes, and show where our table of them is wrong.

DQSHELL_TEST_LAUNCHER chooses the libdqlite. The exit code is 1 if a line is marked WRONG or FAILED.
"""

import argparse
import sys

from . import report
from .catalog import PROVOCATIONS, UNPROVOKED


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./dev flaws", description=__doc__)
    parser.add_argument("names", nargs="*", type=str.upper, metavar="NAME", help="only this flaw, such as RUNS_ALONE")
    known = [*PROVOCATIONS, *UNPROVOKED]
    names = parser.parse_args(arguments).names or known
    if unknown := [name for name in names if name not in known]:
        parser.error(f"no flaw is called {unknown[0]}. The names are: {', '.join(sorted(known))}")
    provocations = [PROVOCATIONS[name] for name in names if name in PROVOCATIONS]
    return report.measure(provocations, [UNPROVOKED[name] for name in names if name in UNPROVOKED])


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
