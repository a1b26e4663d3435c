"""The tests that CI may try a second time, alone. As a program, this exits with 1 if any other has just failed.

A test belongs here only if the cause is known, and lies outside dqshell and outside the test.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path

# The beginning of a test's name, and why it can fail.
REASONS: dict[str, str] = {}


def reason_for(test: str) -> str:
    """Why this test gets a second try; "" if it gets none."""
    return next((reason for name, reason in REASONS.items() if test.startswith(name)), "")


def main() -> int:
    record = Path(".pytest_cache/v/cache/lastfailed")
    failed = json.loads(record.read_bytes()) if record.exists() else {}
    if not failed or not all(map(reason_for, failed)):
        return 1
    for test in failed:
        print(f"{test} gets a second try: {reason_for(test)}.")
    return 0


if __name__ == "__main__":
    sys.exit(main())
