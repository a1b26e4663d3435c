"""The nodes, as a person sees them."""

from contextlib import suppress
from io import BytesIO

import pytest

from dqshell.cli.main import run
from dqshell.cluster.status.target import Target
from dqshell.driver import Network
from dqshell.errors import NoLeader
from dqshell.monitoring.node_table import show_nodes
from dqshell.output.colours import PLAIN, RED, without_colours
from dqshell.system.environment import Environment
from tests.cli.program import SETTLED
from tests.conftest import ClusterFactory
from tests.memory import Terminal, console, said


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
        text = said(screen.environment.stdout)
        assert f" {RED}DOWN{PLAIN} " in text
        lines = [line for line in without_colours(text).splitlines() if line[0] in "+|"]
        assert len({len(line) for line in lines}) == 1
        assert len(lines[0]) <= width
        assert ("failure_domain" in lines[1]) is is_wide
        assert "DOWN" in lines[3]
        assert cluster.addresses[0] in lines[3]


def test_a_bad_verdict_of_health_is_red(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(1, spares=1)

    def health(*options: str) -> str:
        screen = Terminal()
        environment = Environment(BytesIO(), screen, Terminal(), {**SETTLED, "TERM": "xterm"})
        run(["-s", ",".join(cluster.addresses), "health", "--wait", "0", *options], environment)
        return screen.getvalue()

    assert RED not in health()
    cluster.kill(1)
    assert health().count(RED) == 1
    assert f"{RED}no quorum{PLAIN}:" in health() or f"{RED}unknown{PLAIN}:" in health()
    assert RED not in health("-q")
