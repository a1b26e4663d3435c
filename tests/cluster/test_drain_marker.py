"""A drain marker tells who set it and when, and shares the weight with the restart marker."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from dqshell.cluster.status import drain_marker
from dqshell.cluster.status.drain_marker import DrainMarker, read_marker
from dqshell.cluster.status.quorum import DRAINED_WEIGHT
from dqshell.driver import Connection
from dqshell.driver.node.restart_marker import RestartMark, set_mark, set_weight, split_weight

if TYPE_CHECKING:
    from dqshell.sandbox.local import Sandbox


@pytest.mark.parametrize(
    ("user", "shown"),
    [("root", "root"), ("Alice", "alice"), ("robert", "robe*"), ("op1", "op*"), ("Ørjan", "*"), ("zzzzzz", "zzzz*")],
)
def test_it_keeps_the_beginning_of_the_name(user: str, shown: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SUDO_USER", user)
    assert str(DrainMarker.new()) == f"drained by {shown} a moment ago"
    assert str(DrainMarker.new(is_rolling=True)) == f"drained by a rolling restart of {shown} a moment ago"
    assert split_weight(DrainMarker.new().weight) == (DRAINED_WEIGHT, None)


@pytest.mark.parametrize(
    ("minutes", "shown"),
    [(12, "12 minutes ago"), (200, "3 hours ago"), (432_000, "300 days ago"), (-90, "a moment ago")],
)
@pytest.mark.parametrize("now", [1.8e9, 60.0 * (55 << 19) - 1])  # the second is the last minute before the count wraps
def test_it_tells_its_age(now: float, minutes: int, shown: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(drain_marker, "time", lambda: now)
    marker = DrainMarker.new()
    assert marker.has_details
    monkeypatch.setattr(drain_marker, "time", lambda: now + 60 * minutes)
    assert str(marker).endswith(shown)


def test_both_markers_and_that_of_earlier_versions_are_read_from_a_node(cluster: Sandbox) -> None:
    marker = DrainMarker.new()
    with Connection.connect(cluster.addresses[0]) as connection:
        try:
            connection.weight(DRAINED_WEIGHT)
            assert str(read_marker(connection)) == "drained"
            set_weight(connection, marker.weight)
            set_mark(connection, RestartMark.CUT_RESULT)
            assert read_marker(connection) == marker
            assert split_weight(connection.describe().weight) == (DRAINED_WEIGHT, RestartMark.CUT_RESULT)
            set_weight(connection, 7)
            assert read_marker(connection) is None
        finally:
            connection.weight(0)
