"""What stands on the live screen, at every size."""

import pytest

from dqshell.cluster.status.cluster_view import Node, View
from dqshell.driver import SPARE, VOTER
from dqshell.errors import NodeUnreachable
from dqshell.monitoring.screen import sparkline
from dqshell.monitoring.watch import ClusterScreen

NOON = 1_800_000_000.0


def view(leader: int, *latencies: float | None) -> View:
    nodes = []
    for number, latency in enumerate(latencies, 1):
        node = Node(f"n{number}.invalid:9001")
        node.id, node.role = number, VOTER if number < 3 else SPARE
        node.latency = latency
        node.is_leader = number == leader
        if latency is None:
            node.error = NodeUnreachable("no answer\x1b[2J within 1 s", node=node.address)
        nodes.append(node)
    return View(nodes, nodes[0])


def picture(colour: bool = False) -> ClusterScreen:
    drawn = ClusterScreen("the title", colour)
    drawn.add(view(1, 0.2, 0.4, 3.0), "green: fine", ["first", "second"], NOON, is_green=True)
    drawn.add(view(0, 0.2, 0.4, None), "degraded: not fine", ["third\x1b[1m"], NOON + 1, is_green=False)
    drawn.add(view(2, 0.2, 8.0, None), "degraded: better", [], NOON + 2, is_green=False)
    return drawn


def test_the_screen_shows_nodes_latencies_leaders_and_events() -> None:
    lines = picture().lines(100, 24, NOON)
    assert lines[0].startswith("the title ")
    assert lines[1] == "degraded: better"
    assert lines[4].split() == ["1", "n1.invalid:9001", "voter", "0.20", "▂▂▂"]
    assert lines[5].split() == ["2", "n2.invalid:9001", "leader", "8.00", "▁▁█"]
    assert lines[6].split()[:5] == ["3", "n3.invalid:9001", "spare", "lost", "█××"]
    assert lines[6].endswith("no answer\\x1b[2J within 1 s") or "\x1b" not in lines[6]
    assert lines[7].split() == ["leader", "1·2"]
    assert [line.partition("  ")[2] for line in lines[9:]][1:] == ["second", "first"]
    assert "\x1b" not in "".join(lines), "nothing that is quoted steers the terminal"


def test_colours_mark_the_leader_the_lost_and_a_bad_verdict() -> None:
    lines = picture(colour=True).lines(100, 24, NOON)
    assert lines[1].startswith("\x1b[38;5;167mdegraded")
    assert lines[5].startswith("\x1b[38;5;65m")
    assert lines[6].startswith("\x1b[38;5;167m")
    assert "\x1b" not in lines[4]


def test_a_large_cluster_leaves_room_for_its_dead_nodes_and_the_events() -> None:
    drawn = ClusterScreen("the title", colour=False)
    drawn.add(view(2, *[0.2] * 49, None), "degraded", [f"event {number}" for number in range(50)], NOON, is_green=False)
    lines = drawn.lines(80, 24, NOON)
    shown = [line.split()[1] for line in lines if ".invalid" in line]
    assert {"n2.invalid:9001", "n50.invalid:9001"} <= set(shown)
    assert f" … and {50 - len(shown)} more nodes, none of them in trouble" in lines
    assert lines[-5].endswith("event 49")
    assert lines[-1] == "… and earlier events"


@pytest.mark.parametrize("width", [1, 2, 10, 20, 39, 40, 41, 60, 80, 120, 500])
@pytest.mark.parametrize("height", [1, 2, 5, 24])
def test_nothing_is_wider_or_higher_than_the_screen(width: int, height: int) -> None:
    lines = picture().lines(width, height, NOON)
    assert len(lines) <= height
    assert max(map(len, lines)) <= width


@pytest.mark.parametrize(
    ("latencies", "bars"),
    [
        ([], ""),
        ([None, None], "××"),
        ([0.0, 0.1, 0.1], "▁▂▂"),
        ([1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 7.0], "▂▃▄▅▆▇█"),
        ([100.0, None, 0.1], "█×▁"),
    ],
)
def test_a_sparkline_has_a_bar_for_each_answer(latencies: list[float | None], bars: str) -> None:
    assert sparkline(latencies) == bars
