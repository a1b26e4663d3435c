"""The verdicts on runs that a correct dqshell never shows."""

from pathlib import Path

import pytest

from tests.soak.production.cluster import HOSTS
from tests.soak.production.failover import Referee
from tests.soak.production.runs import FALSE_CAUSE, LIE, NEEDLESS, RIGHT, Run

OLD, NEW, OTHER = HOSTS
REFEREE = Referee(
    fault="freeze",
    old=OLD,
    new=NEW,
    failed=0.0,
    elected=6.0,
    is_stable=True,
    longest_wait=0.1,
    is_lenient=False,
    before={"once"},
    table=["once", "twice", "twice"],
    wanted={"INSERT": ["once"], "script": ["twice"], "import": ["never"]},
    home=Path("/nowhere"),
)


@pytest.mark.parametrize(
    ("name", "code", "stdout", "verdict"),
    [
        ("INSERT", 0, "", RIGHT),
        ("INSERT", 4, "", LIE),
        ("INSERT", 5, "", NEEDLESS),
        ("script", 0, "", LIE),
        ("import", 0, "", LIE),
        ("import", 1, "database is locked", NEEDLESS),
        ("SELECT", 0, "", LIE),
        ("SELECT", 0, "once\nonce", LIE),
        ("backup", 0, "", LIE),
        ("leader", 0, OLD, LIE),
        ("nodes", 3, "", FALSE_CAUSE),
        ("health", 0, "green", LIE),
        ("health", 6, f"problem: {OLD} does not answer", RIGHT),
        ("health", 6, f"problem: {OTHER} does not answer", FALSE_CAUSE),
    ],
)
def test_a_run_that_ends_two_seconds_after_the_election(name: str, code: int, stdout: str, verdict: str) -> None:
    assert REFEREE.judge(name, Run([name], code, stdout, "", begun=1.0, ended=8.0)).verdict == verdict
