"""`nodes --watch` on a real terminal, and in a pipe, while the cluster is broken and mended."""

import json
import os
import pty
import re
import signal
import termios
from pathlib import Path

import pytest

from dqshell.sandbox.local import Sandbox
from tests.cli.program import Running
from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.driver.nodes import leader_of, transfer
from tests.limits import LIMIT
from tests.repl.terminal import CTRL_C, ENTER, Terminal

pytestmark = pytest.mark.slow

KEYS = ["time", "event", "node", "before", "after"]


def modes(terminal: int) -> list[object]:
    """The settings of a terminal."""
    found: list[object] = termios.tcgetattr(terminal)
    return found[:6]


def new_modes() -> list[object]:
    """Those of a terminal on which there was no program yet."""
    ours, theirs = pty.openpty()
    try:
        return modes(ours)
    finally:
        os.close(ours)
        os.close(theirs)


class Live(Terminal):
    """The live screen of a cluster."""

    def __init__(self, cluster: Sandbox, home: Path, **variables: str) -> None:
        words = ["-s", ",".join(cluster.addresses), "nodes", "--watch", "0.2"]
        super().__init__(*words, home=home, columns=120, **variables)

    def __enter__(self) -> Live:
        return self

    @property
    def modes(self) -> list[object]:
        """The terminal's settings."""
        return modes(self._child.child_fd)

    def row(self, number: int) -> str:  # type: ignore[override]
        """The line of a node."""
        return next((line for line in self.lines if line.startswith(f" {number} ")), "")

    @property
    def lines(self) -> list[str]:
        return [self._line(row).rstrip() for row in range(60)]

    @property
    def is_hidden(self) -> bool:
        """Whether the cursor is."""
        return bool(self._screen.cursor.hidden)


def test_the_screen_follows_what_becomes_of_the_nodes(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster(latency_ms=100)
    leader = leader_of(cluster)
    other, third = (number for number in (1, 2, 3) if number != leader)
    addresses = ["", *cluster.addresses]
    with Live(cluster, tmp_path) as live:
        live.expect("green: 3 voters, 3 online")
        live.wait_for(lambda: live.lines[7].endswith(str(leader) * 3), "the leader over time")

        cluster.kill(other)
        live.wait_for(lambda: "lost" in live.row(other) and "refused" in live.row(other), "the lost node")
        live.expect(f"{addresses[other]} does not answer")
        cluster.start(other)
        live.expect(f"{addresses[other]} answers again")

        cluster.pause(third)
        live.wait_for(lambda: "no answer within 1 s" in live.row(third), "the silent node")
        cluster.resume(third)
        live.expect(f"{addresses[third]} answers again")

        transfer(cluster, leader, other)
        live.wait_for(
            lambda: bool(re.search(rf"{addresses[other]} leads|moved from \S+ to {addresses[other]}", live.text)),
            "the new leader",
        )
        live.resize(12, 60)
        live.wait_for(lambda: live.lines[0].startswith("dqshell nodes"), "a smaller screen")
        live.type("q")
        assert live.wait_for_end() == 0
        assert not live.is_hidden


@pytest.mark.sampled(1)
@pytest.mark.parametrize("end", ["q", "Ctrl-C", "SIGTERM", "SIGHUP"])
def test_the_terminal_is_given_back_as_it_was(end: str, cluster: Sandbox, tmp_path: Path) -> None:
    with Live(cluster, tmp_path) as live:
        live.expect("3 voters")
        hidden = live.is_hidden
        assert hidden
        assert live.modes != new_modes(), "keys come without Enter"
        if end.startswith("SIG"):
            os.kill(live.pid, getattr(signal, end))
        else:
            live.type({"q": "q", "Ctrl-C": CTRL_C}[end])
        code = live.wait_for_end()
        assert code == {"q": 0, "Ctrl-C": 130, "SIGTERM": -15, "SIGHUP": -1}[end]
        assert not live.is_hidden
        assert live.modes == new_modes()
        assert "Traceback" not in live.text


def test_no_colour_is_shown_where_none_is_wanted(cluster: Sandbox, tmp_path: Path) -> None:
    with Live(cluster, tmp_path, NO_COLOR="1") as live:
        live.expect("3 voters")
        number = leader_of(cluster)
        assert live.row(number)
        row = next(row for row in range(20) if live._line(row).startswith(f" {number} "))
        assert live._screen.buffer[row][1].fg == "default"
        live.type("q")
        assert live.wait_for_end() == 0


def test_a_dumb_terminal_gets_a_line_for_every_change(cluster: Sandbox, tmp_path: Path) -> None:
    with Live(cluster, tmp_path, TERM="dumb") as live:
        live.expect(f"{cluster.addresses[leader_of(cluster) - 1]} leads")
        assert not live.is_hidden
        live.type(CTRL_C)
        assert live.wait_for_end() == 130


@pytest.mark.sampled(1)
@pytest.mark.parametrize("key", ["q", CTRL_C])
def test_at_the_prompt_it_is_the_same_and_leads_back_there(
    key: str, cluster: Sandbox, database: str, tmp_path: Path
) -> None:
    with Terminal("-s", ",".join(cluster.addresses), database, home=tmp_path) as terminal:
        terminal.prompt()
        terminal.type(".nodes --watch 0.2" + ENTER)
        terminal.wait_for(lambda: terminal.lines[0].startswith("dqshell nodes, every 0.2 s"), "the live screen")
        terminal.expect("green: 3 voters, 3 online")
        terminal.type(key)
        terminal.prompt()
        assert "error" not in terminal.text
        terminal.clear()  # this one knows of no second screen, from which it could have come back
        assert "42" in [line.strip("| ") for line in terminal.run("SELECT 41 + 1;")]


def test_a_dot_command_in_a_pipe_writes_the_same_json(cluster: Sandbox, database: str) -> None:
    with Running("-s", cluster.addresses[0], database, ".nodes --watch 0.1", ".print afterwards") as running:
        event = json.loads(running.stdout.readline())
        assert (list(event), event["event"]) == (KEYS, "node_joined")
        running.interrupt()
        done = running.finish()
    assert (done.code, "afterwards" in done.stdout) == (130, False), "as with `.watch`, Ctrl-C stops the script"


def test_in_a_pipe_every_change_is_a_line_of_json(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    leader = leader_of(cluster)
    other = leader % 3 + 1
    address = cluster.addresses[other - 1]
    with Running("-s", cluster.addresses[leader - 1], "nodes", "--watch", "0.1") as running:

        def next_event() -> dict[str, str | None]:
            event: dict[str, str | None] = json.loads(running.stdout.readline())
            assert list(event) == KEYS
            assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", event.pop("time") or "")
            return event

        first = [next_event() for _ in range(4)]
        assert [(event["event"], event["after"]) for event in first] == [
            *[("node_joined", "voter")] * 3,
            ("leader_changed", cluster.addresses[leader - 1]),
        ]
        cluster.kill(other)
        event = next_event()
        assert (event["event"], event["node"]) == ("node_lost", address)
        cluster.start(other)
        event = next_event()
        assert (event["event"], event["node"], event["after"]) == ("node_back", address, None)
        running.interrupt()
        assert running.finish().code == 130


def test_a_reader_that_goes_away_ends_it_though_nothing_happens(cluster: Sandbox) -> None:
    with Running("-s", cluster.addresses[0], "nodes", "--watch", "0.1", "-f", "json") as running:
        assert running.stdout.readline()
        running.stdout.close()
        assert running.process.wait(LIMIT) == 0


def test_a_watch_remembers_the_members_and_asks_them_if_the_named_server_is_down(
    fresh_cluster: ClusterFactory, tmp_path: Path
) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    named = leader_of(cluster) % 3 + 1

    def members_seen() -> set[str]:
        words = "-s", cluster.addresses[named - 1], "nodes", "--watch", "0.2"
        with Running(*words, XDG_STATE_HOME=str(tmp_path)) as watch:
            events = [json.loads(watch.stdout.readline())]
            while events[0]["event"] == "node_joined" and events[-1]["event"] != "leader_changed":
                events.append(json.loads(watch.stdout.readline()))
        return {event["node"] for event in events if event["event"] == "node_joined"}

    assert members_seen() == set(cluster.addresses)
    cluster.kill(named)
    assert members_seen() == set(cluster.addresses)
