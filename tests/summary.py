"""Sum up what a green run would hide: tests that were skipped, or passed only at the second try.

`.ci/run` names a file in DQSHELL_TEST_SUMMARY, prints it at its end, and fails if a line begins with NOT RUN.
"""

import os
from collections import Counter

import pytest

FOR_OTHER_SERVERS = "holds for servers"  # the beginning of the reason; ./dev servers runs these

# In the reasons for which a server or a peer is missing.
_NO_SERVER = ("(./dev servers)", "(./dev peers)", "this machine cannot do it")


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
    if reasons:
        terminalreporter.section("skipped tests, by reason (-rs names them)")
    for reason, number in reasons.most_common():
        terminalreporter.line(f"{number:5}  {reason}")
        is_missing = any(words in reason for words in _NO_SERVER)
        note(f"{'NOT RUN' if is_missing else 'skipped'} ({number}): {reason}")


def _reason(report: pytest.TestReport) -> str:
    reason = report.longrepr[2].removeprefix("Skipped: ").partition("\n")[0]
    if reason.startswith(FOR_OTHER_SERVERS):
        return "for other versions of libdqlite: ./dev servers runs them"
    return reason
