"""Sum up what the end of a long log would hide: tests that failed, were skipped, or passed only at the second try.

`.ci/run` names a file in DQSHELL_TEST_SUMMARY, prints it at its end, and fails if a line begins with NOT RUN.
The line of a failure has three fields between tabs: FAILED or ERROR, the test, and the reason.
"""

import os
from collections import Counter

import pytest

FOR_OTHER_SERVERS = "holds for servers"  # the beginning of the reason; ./dev servers runs these

# In the reasons for which a server or a peer is missing.
_NO_SERVER = ("(./dev servers)", "(./dev peers)", "this machine cannot do it")

_MAX_REASON_CHARACTERS = 200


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
    # These follow FLAKY, because a test that has passed can still have an error in its teardown.
    for outcome in "failed", "error":
        for report in terminalreporter.stats.get(outcome, []):
            note(f"{outcome.upper()}\t{report.nodeid}\t{_why_failed(report)}")
    reasons = Counter(_why_skipped(report) for report in terminalreporter.stats.get("skipped", []))
    if reasons:
        terminalreporter.section("skipped tests, by reason (-rs names them)")
    for reason, number in reasons.most_common():
        terminalreporter.line(f"{number:5}  {reason}")
        is_missing = any(words in reason for words in _NO_SERVER)
        note(f"{'NOT RUN' if is_missing else 'skipped'} ({number}): {reason}")


def _why_failed(report: pytest.TestReport | pytest.CollectReport) -> str:
    """The first line of the exception. A failed import, a missing fixture and a crashed worker have only a text."""
    crash = getattr(report.longrepr, "reprcrash", None)
    lines = (crash.message if crash else str(report.longrepr)).splitlines() or [""]
    line = next((line.removeprefix("E ") for line in lines if not crash and line.startswith("E ")), lines[0])
    return " ".join(line.split())[:_MAX_REASON_CHARACTERS]


def _why_skipped(report: pytest.TestReport) -> str:
    reason = report.longrepr[2].removeprefix("Skipped: ").partition("\n")[0]
    if reason.startswith(FOR_OTHER_SERVERS):
        return "for other versions of libdqlite: ./dev servers runs them"
    return reason
