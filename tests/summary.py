"""Keep what a green run would hide: tests that were skipped, or passed only at the second try.

`.ci/run` names a file in DQSHELL_TEST_SUMMARY, and prints it at its end. `./dev` adds the parts that it skips.
"""

from __future__ import annotations

import os
from collections import Counter

import pytest

FOR_OTHER_SERVERS = "holds for servers"  # the beginning of the reason; ./dev servers runs these


def note(line: str) -> None:
    """Add a line to the summary, if there is one."""
    path = os.environ.get("DQSHELL_TEST_SUMMARY")
    if path:
        with open(path, "a", encoding="utf-8") as file:
            print(line, file=file)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    if hasattr(config, "workerinput"):  # xdist's main process has the reports of all
        return
    if config.getoption("lf", False):
        for report in terminalreporter.stats.get("passed", []):
            note(f"FLAKY: {report.nodeid}")
    reasons = Counter(_reason(report) for report in terminalreporter.stats.get("skipped", []))
    for reason, number in sorted(reasons.items()):
        note(f"skipped ({number}): {reason}")


def _reason(report: pytest.TestReport) -> str:
    reason = report.longrepr[2].removeprefix("Skipped: ").partition("\n")[0]
    if reason.startswith(FOR_OTHER_SERVERS):
        return "for other versions of libdqlite"
    return reason
