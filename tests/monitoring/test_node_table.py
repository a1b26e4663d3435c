"""The nodes, as a person sees them."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from dqshell.cluster.status.target import Target
from dqshell.driver import Network
from dqshell.errors import NoLeader
from dqshell.monitoring.node_table import show_nodes
from dqshell.system.environment import Environment
from tests.memory import console, said

if TYPE_CHECKING:
    import pytest

    from tests.conftest import ClusterFactory


def test_as_much_is_shown_of_the_nodes_as_the_terminal_has_room_for(
    fresh_cluster: ClusterFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = fresh_cluster()
    cluster.kill(1)
    for width, is_wide in (60, False), (80, False), (140, True):
        monkeypatch.setattr(Environment, "size", (width, 40))
        screen = console(on_terminal=True, mode="table")
        with suppress(NoLeader):  # for now
            show_nodes(screen, Target(cluster.addresses, Network()))
        lines = [line for line in said(screen.environment.stdout).splitlines() if line[0] in "+|"]
        assert len({len(line) for line in lines}) == 1
        assert len(lines[0]) <= width
        assert ("failure_domain" in lines[1]) is is_wide
        assert "DOWN" in lines[3]
        assert cluster.addresses[0] in lines[3]
