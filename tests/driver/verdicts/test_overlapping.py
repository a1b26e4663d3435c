"""Transactions that overlap without a gap get one warning."""

from __future__ import annotations

import pytest

from dqshell.driver import DatabaseConnection
from dqshell.driver.pep249 import connection, overlapping
from tests.driver.simulated import N1, NEWEST, OLDEST
from tests.driver.verdicts.test_failures import SELECT
from tests.facts import Facts


@pytest.mark.parametrize(
    ("kind", "begin", "has_gaps", "warnings"),
    [
        (NEWEST, "deferred", False, [Facts(N1, "crash", 'begin="sqlite3"')]),
        (NEWEST, "deferred", True, []),
        (NEWEST, "sqlite3", False, []),
        (OLDEST, "deferred", False, []),
    ],
)
def test_only_what_endangers_the_node_gets_a_warning(sim, monkeypatch, kind, begin, has_gaps, warnings):
    monkeypatch.setattr(connection, "OVERLAPS", overlapping.Overlaps())
    sim.kind = kind
    one, other = (DatabaseConnection(sim.session(), begin=begin) for _ in range(2))
    for number in range(50):
        one.execute(SELECT)
        other.commit()
        if has_gaps and number % 10 == 0:
            one.commit()
        one, other = other, one
    assert sim.told.warnings == warnings
