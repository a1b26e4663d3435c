"""Watch the cluster for `nodes --watch`: a live screen on a terminal, otherwise one line of JSON for each change.

The loop in `watch` probes all nodes at each interval, and gets their answers as a View. Four parts work on that:

    _Watcher       talks to the nodes: it makes the probes, and follows the cluster if it is recovered or rebuilt
    ClusterWatch   talks to no node: it compares each View with the last one, and returns events such as a lost node
    _Examiner      gives the verdict of `health`, for the line at the top of the screen
    ClusterScreen  keeps the latencies, leaders and events, and lays them out as lines, which screen.py draws
"""

import json
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack, closing
from copy import copy
from itertools import takewhile
from math import inf
from time import gmtime, localtime, strftime, time

from ..cluster.status import trouble_advice  # noqa: F401, because it is imported only to be loaded
from ..cluster.status.cluster_view import Node, View
from ..cluster.status.events import ClusterEvent, ClusterWatch
from ..cluster.status.health import GREEN
from ..cluster.status.poller import STEP_TIMEOUT_SECONDS, probe_quickly
from ..cluster.status.target import Target, reusing_connections
from ..driver import VOTER
from ..driver.routing.cluster_identity import FIRST_IDS, going_on_with, same_cluster
from ..driver.routing.witness import Witness
from ..output.console import Console
from ..output.notices import safe
from ..output.wrapping import wrapped
from ..system import clock
from ..system.deadline import Deadline
from ..wording import counted
from .context import CheckScope, CommandContext
from .examination import Examination, ExtraFindings, gather
from .on_event import OnEvent
from .screen import Screen, sparkline

_MAX_KEPT_VIEWS = 300
_MAX_KEPT_EVENTS = 200
_MAX_STATE_LINES = 3
_MIN_EVENT_LINES = 5  # the table of a large cluster leaves room for these
_GATHER_EVERY_SECONDS = 10.0  # as often as LXD's heartbeats change its table
_NOBODY = "·"  # stands for a probe that found no leader
# The parameters of the terminal's escape sequence for a style. The colours are readable on dark and light backgrounds.
_PLAIN, _BOLD, _DIM, _RED, _GREEN = "", "1", "2", "38;5;167", "38;5;65"

# Widths on the screen, in characters.
_ERROR_COLUMNS = 40  # the reason why a node does not answer
_MIN_GRAPH_COLUMNS = 10


def watch(context: CommandContext, interval: float, command: str | None, cluster: str) -> None:
    """Show the cluster as it changes, with a probe every `interval` seconds, until the user stops.

    A terminal without cursor control gets a line of text for each change. If there is a `command`, it is run for each
    event; see OnEvent. `cluster` is the name or the servers of the cluster, as the user gave them.
    """
    console, target = context.console, context.target
    environment = console.environment
    is_screen = console.is_for_a_person and not environment.is_dumb
    seen = ClusterWatch()
    examiner = _Examiner(context)
    notices: list[str] = []  # for the screen, where they appear among the events

    def notice(message: str) -> None:
        console.tell("notice", message, shown=not is_screen)
        if is_screen:
            notices.append(message)

    with ExitStack() as stack:
        on_event = None
        if command is not None:
            output = None if is_screen else environment.stderr.fileno()
            on_event = stack.enter_context(OnEvent(command, cluster, notice, output))
        watcher = _Watcher(stack.enter_context(reusing_connections(target, lifetime=inf)), notice)
        stack.enter_context(closing(watcher))
        picture = ClusterScreen(f"dqshell nodes, every {interval:g} s", not environment.variables.get("NO_COLOR"))
        screen = None
        if is_screen:
            screen = stack.enter_context(Screen(console, picture.lines))
        while True:
            begun = clock.monotonic()
            next_probe = Deadline(interval)
            view = watcher.probe_quickly(max(interval, 1.0))
            if on_event is not None:
                on_event.see(view, begun)
            events = seen.see(view, begun)
            if screen is not None:
                examination = examiner.examine(view, seen.leaderless(begun))
                state, is_green = examination.line(may_wrap=True), examination.health.state == GREEN
                picture.add(view, state, [*map(str, events), *notices], time(), is_green=is_green)
                notices.clear()
                is_over = screen.show_until(next_probe)
            else:
                _show_as_lines(console, events)
                # Wait, and notice if our output's reader leaves. In a quiet cluster, no failed write would show it.
                is_over = clock.wait(environment.stdout.fileno(), 0, next_probe.left)
            if is_over:
                return


class _Watcher:
    """Makes the probes for `watch`. If another cluster takes the place of the known one, it goes on with that one.

    The known cluster is `_target.cluster`. It holds the addresses that the user has named (`servers`), and the
    `members` as the leader has listed them last. `notice` tells the user when another cluster has taken its place.
    """

    def __init__(self, target: Target, notice: Callable[[str], object]) -> None:
        self._target = copy(target)
        self._target.cluster = target.cluster.copy(same_cluster_only=False)  # a prompt's session keeps its own cluster
        self._target.cluster.witness = None  # the copied witness belongs to the session; see `_keep_witness`
        self._notice = notice

    def probe_quickly(self, seconds: float) -> View:
        """Probe the cluster, and give each node at most `seconds` for a step.

        If the confirmed leader lists the members of another cluster, the user is told, and that cluster becomes the
        known one. A node `is_stranger` if its list of members is not that of the known cluster. `view.authority` is
        None if no node lists the known cluster.
        """
        cluster = self._target.cluster
        seconds = self._target.network.for_watching(seconds)
        # Asking for the releases is cheap here, because each connection is asked only once, and is kept.
        view = probe_quickly(self._target, seconds, with_releases=True)
        # The probe updates `cluster.members` only from a leader of the same cluster. So if it has found another
        # cluster, these are still the members of the old one.
        before = cluster.members
        # After a recovery that has kept only the first node, that node looks like a new cluster, and so is a stranger.
        # The watch must go on with it. So probe the named servers as a new command would, which knows no members yet,
        # and use that view if it has a confirmed leader.
        if view.authority is None and any(node.is_stranger and node.address in cluster.servers for node in view.nodes):
            named = probe_quickly(self._target.anew(), seconds)
            view = named if named.leader_is_confirmed else view
        leader = view.leader
        if before and leader is not None and view.leader_is_confirmed and not same_cluster(before, leader.members):
            self._notice(going_on_with(leader.address, before, leader.members))
            cluster.follow(leader.members)
        self._keep_witness(view)
        return view

    def _keep_witness(self, view: View) -> None:
        """Keep an idle connection to the cluster's first node (a `Witness`), and replace it if it is lost.

        Suppose that A is the first node, and that B is removed but keeps running. A then lists only itself, as a new
        cluster at its address would, while B still has the known list of members. So a probe would take A for a
        stranger, and B for the cluster. But if the old connection still answers, A is the same process as before, and
        the probe accepts it as a member (see driver/routing/witness.py).

        The first node is recognized by its id, which is one of FIRST_IDS in every cluster.
        """
        cluster = self._target.cluster
        first = next((member.address for member in cluster.members if member.id in FIRST_IDS), "")
        if cluster.witness is not None and (cluster.witness.address != first or cluster.witness.is_lost):
            self.close()
        if cluster.witness is None and any(node.address == first and node.is_online for node in view.nodes):
            cluster.witness = Witness(first, cluster.members, self._target.network)

    def close(self) -> None:
        cluster = self._target.cluster
        if cluster.witness is not None:
            cluster.witness.close()
            cluster.witness = None


class _Examiner:
    """Gives the verdict of `health` on each view.

    The checks beyond the view (`gather`) cost a new connection to the leader. So they are repeated only if the state of
    the nodes has changed, or after _GATHER_EVERY_SECONDS.
    """

    def __init__(self, context: CommandContext) -> None:
        self._context = context
        self._gathered: ExtraFindings | None = None
        self._gathered_for: object = None  # the state of the nodes at that time
        self._expiry = Deadline(0.0)

    def examine(self, view: View, leaderless: float) -> Examination:
        network = self._context.target.network
        # Findings and their advice depend on who leads, votes and answers.
        nodes = {(node.address, node.role, node.is_online, node.is_leader) for node in view.nodes}
        state = nodes, view.leader_is_confirmed
        if self._gathered is None or state != self._gathered_for or self._expiry.has_passed:
            self._gathered = gather(self._context, view, CheckScope(timeout=network.for_watching(STEP_TIMEOUT_SECONDS)))
            self._gathered_for = state
            self._expiry = Deadline(_GATHER_EVERY_SECONDS)
        return Examination(self._context, view, self._gathered, leaderless=leaderless)


def _show_as_lines(console: Console, events: Iterable[ClusterEvent]) -> None:
    for event in events:
        if console.is_for_a_person:
            console.line(f"{strftime('%H:%M:%S')}  {event}")
        else:
            console.line(_as_json(event, time()))
    console.flush()


def _as_json(event: ClusterEvent, now: float) -> str:
    stamp = strftime("%Y-%m-%dT%H:%M:%S", gmtime(now)) + f".{int(now * 1000) % 1000:03d}Z"
    return json.dumps(
        {"time": stamp, "event": event.kind, "node": event.node, "before": event.before, "after": event.after}
    )


class ClusterScreen:
    """The data of the screen: the last view, earlier latencies and leaders, and the events."""

    def __init__(self, title: str, colour: bool) -> None:
        self._title = title
        self._colour = colour
        self._nodes: Sequence[Node] = ()
        self._state = ""
        self._state_colour = _PLAIN
        self._trouble: dict[str, str] = {}  # why nodes do not count, by address
        self._latencies: dict[str, deque[float | None]] = {}  # by address, in the order of their first appearance
        self._leaders: deque[str | None] = deque(maxlen=_MAX_KEPT_VIEWS)
        self._log: deque[str] = deque(maxlen=_MAX_KEPT_EVENTS)

    def add(self, view: View, state: str, events: Iterable[str], now: float, *, is_green: bool) -> None:
        """Add a view, with the cluster's `state` of health in one line. `now` is in seconds since the epoch."""
        self._nodes = view.nodes
        self._state = state
        self._state_colour = _PLAIN if is_green else _RED
        self._trouble = {node.address: "drained" for node in view.nodes if node.is_drained}
        self._trouble |= {node.address: node.said for node in view.nodes if node.error or node in view.cut_off}
        self._leaders.append(view.leader.address if view.leader else None)
        latencies = {node.address: node.latency for node in view.nodes if node.is_online}
        for node in view.nodes:
            self._latencies.setdefault(node.address, deque(maxlen=_MAX_KEPT_VIEWS))
        # A node that is silent or gone gets a gap, so that all graphs end at the same probe.
        for address, history in self._latencies.items():
            history.append(latencies.get(address))
        time_of_day = strftime("%H:%M:%S", localtime(now))
        self._log.extendleft(f"{time_of_day}  {event}" for event in events)

    def lines(self, width: int, height: int, now: float) -> list[str]:
        """The screen as lines, within these limits."""
        time_of_day = strftime("%H:%M:%S", localtime(now))
        rows = [(f"{self._title}   {time_of_day}   q quits", _BOLD)]
        whole = wrapped(self._state, width)
        state = list(takewhile(lambda line: len(line) < width, whole[:_MAX_STATE_LINES]))  # never half a command
        if state and state != whole:
            state[-1] += "…"
        rows += [(line, self._state_colour) for line in state]
        rows.append(("", _PLAIN))
        event_lines = min(len(self._log), _MIN_EVENT_LINES, height // 4)
        rows += [*self._table(width, height - len(rows) - 1 - event_lines), ("", _PLAIN)]
        rows += [(event, _PLAIN) for event in self._log]
        if len(rows) > height and event_lines > 1:
            rows[height - 1] = ("… and earlier events", _DIM)
        return [self._fit_line(text, colour, width) for text, colour in rows[:height]]

    def _fit_line(self, text: str, colour: str, width: int) -> str:
        text = safe(text)
        if len(text) > width:
            text = text[: max(width - 1, 0)] + "…"
        if colour and self._colour:
            return f"\x1b[{colour}m{text}\x1b[0m"
        return text

    def _left_out(self, lines: int) -> list[Node]:
        """The nodes that do not fit into this many lines of the table.

        The leader gets a line first, then the nodes in trouble, and then the voters.
        """
        if len(self._nodes) <= lines:
            return []
        by_interest = sorted(
            self._nodes, key=lambda node: (not node.is_leader, node.address not in self._trouble, node.role != VOTER)
        )
        return by_interest[max(lines - 1, 0) :]  # keep one line for "… and 3 more nodes"

    def _table(self, width: int, height: int) -> list[tuple[str, str]]:
        """The lines about nodes, and their colours."""
        address_width = max([len("address"), *(len(safe(node.address)) for node in self._nodes)])

        def columns(number: str, address: str, role: str, latency: str) -> str:
            return f"{number:>2} {address:<{address_width}}  {role:<8}  {latency:>8}  "

        header = columns("#", "address", "role", "ms")
        room = self._room_for_graphs(width - len(header))
        rows = [(f"{header}latency", _DIM)]
        numbers = {address: str(number) for number, address in enumerate(self._latencies, 1)}
        left_out = self._left_out(height - 2)  # without the header, and the line of leaders
        for node in self._nodes:
            if node in left_out:
                continue
            latency = "lost"
            if node.is_online and node.latency is not None:
                latency = f"{node.latency:.2f}"
            role = "leader" if node.is_leader else node.role_name or "stranger"
            text = columns(numbers[node.address], safe(node.address), role, latency)
            text += sparkline(deque(self._latencies[node.address], maxlen=room)).ljust(room)
            if trouble := self._trouble.get(node.address):
                rows.append((f"{text}  {safe(trouble)}", _RED))
            elif node.is_leader:
                rows.append((text, _GREEN))
            else:
                rows.append((text, _PLAIN))
        if left_out:
            troubled = sum(node.address in self._trouble for node in left_out)
            text = f" … and {counted(len(left_out), 'more node')}, {troubled or 'none'} of them in trouble"
            rows.append((text, _RED if troubled else _DIM))
        # Below the graphs, each probe has one character: the last digit of the number of the node that led.
        leaders = [numbers[address][-1] if address else _NOBODY for address in deque(self._leaders, maxlen=room)]
        rows.append(("leader  ".rjust(len(header)) + "".join(leaders), _PLAIN))
        return rows

    def _room_for_graphs(self, available: int) -> int:
        """How many probes the graphs show. They give way to errors, but only down to a minimum."""
        wanted = available
        if self._trouble:
            wanted -= _ERROR_COLUMNS + 2
        return max(min(wanted, _MAX_KEPT_VIEWS), min(_MIN_GRAPH_COLUMNS, available), 0)
