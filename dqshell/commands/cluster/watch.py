"""Watch the cluster for `nodes --watch`: a live screen on a terminal, otherwise one line of JSON for each change."""

from __future__ import annotations

import json
import os
import signal
import termios
import tty
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack
from select import POLLIN
from time import gmtime, localtime, monotonic, strftime, time

from ...cluster.events import ClusterEvent, Watch
from ...cluster.health import Health
from ...cluster.node import Node, View
from ...cluster.probe import Watcher
from ...cluster.target import Target
from ...output.console import Console, safe
from ...system.interrupts import wait
from .on_event import OnEvent

_HISTORY = 300  # number of stored views
_LOG = 200  # events
_BARS = "▁▂▃▄▅▆▇█"
_GAP, _NOBODY = "×", "·"
_STEADY = 1.0  # milliseconds below which a latency cannot improve
_ERROR = 40  # columns for the reason why a node does not answer
_PLAIN, _BOLD, _DIM, _RED, _GREEN = "", "1", "2", "31", "32"
_MOMENT = 0.1  # seconds until the screen follows a change of its size


def watch(console: Console, target: Target, interval: float, command: str | None, cluster: str) -> None:
    """Show the cluster as it changes, with a look every `interval` seconds, until the user stops.

    A terminal without cursor control gets a line of text for each change. `command`: run it for each event of the
    `cluster`; see OnEvent.
    """
    environment = console.environment
    is_screen = console.is_for_a_person and not environment.is_dumb
    seen = Watch()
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
        watcher = stack.enter_context(Watcher(target, interval))
        picture = ClusterScreen(f"dqshell nodes, every {interval:g} s", not environment.variables.get("NO_COLOR"))
        screen = stack.enter_context(Screen(console, picture.lines)) if is_screen else None
        while True:
            begun = monotonic()
            view = watcher.look()
            if on_event is not None:
                on_event.see(view, begun)
            events = list(seen.see(view, begun))
            if screen is not None:
                state = str(Health(view, {}, None, seen.leaderless(begun)))
                picture.add(view, state, [*map(str, events), *notices], time())
                notices.clear()
                is_over = screen.show_until(begun + interval)
            else:
                for event in events:
                    text = f"{strftime('%H:%M:%S')}  {event}"
                    console.line(text if console.is_for_a_person else _as_json(event, time()))
                console.flush()
                # Whether the reader of our output has left, which a quiet cluster would never show.
                is_over = wait(environment.stdout.fileno(), 0, max(begun + interval - monotonic(), 0.0))
            if is_over:
                return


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
        self._trouble: dict[str, str] = {}  # why nodes do not count, by address
        self._latencies: dict[str, deque[float | None]] = {}  # by address, in the order of their first appearance
        self._leaders: deque[str | None] = deque(maxlen=_HISTORY)
        self._log: deque[str] = deque(maxlen=_LOG)

    def add(self, view: View, state: str, events: Iterable[str], now: float) -> None:
        """Add a view. `state`: the cluster's health in one line. `now`: seconds since the epoch."""
        self._nodes = view.nodes
        self._state = state
        self._trouble = {node.address: node.said for node in view.nodes if node.error or node in view.cut_off}
        self._leaders.append(view.leader.address if view.leader else None)
        latencies = {node.address: node.latency if node.is_online else None for node in view.nodes}
        for address in latencies:
            self._latencies.setdefault(address, deque(maxlen=_HISTORY))
        for address, known in self._latencies.items():
            known.append(latencies.get(address))
        clock = strftime("%H:%M:%S", localtime(now))
        self._log.extendleft(f"{clock}  {event}" for event in events)

    def lines(self, width: int, height: int, now: float) -> list[str]:
        """The screen as lines, within these limits."""
        clock = strftime("%H:%M:%S", localtime(now))
        rows = [(f"{self._title}   {clock}   q leaves", _BOLD), (self._state, _PLAIN), ("", _PLAIN)]
        rows += [*self._table(width), ("", _PLAIN), *((event, _PLAIN) for event in self._log)]
        return [self._fitted(text, colour, width) for text, colour in rows[:height]]

    def _fitted(self, text: str, colour: str, width: int) -> str:
        text = safe(text)
        text = text if len(text) <= width else text[: max(width - 1, 0)] + "…"
        return f"\x1b[{colour}m{text}\x1b[0m" if colour and self._colour else text

    def _table(self, width: int) -> list[tuple[str, str]]:
        """The lines about nodes, and their colours."""
        wide = max([len("address"), *(len(safe(node.address)) for node in self._nodes)])
        left = 3 + wide + 2 + 8 + 2 + 8 + 2
        room = max(min(width - left - (_ERROR + 2 if self._trouble else 0), _HISTORY), min(10, width - left), 0)
        rows = [(f"{'#':>2} {'address':<{wide}}  {'role':<8}  {'ms':>8}  latency", _DIM)]
        numbers = {address: str(number) for number, address in enumerate(self._latencies, 1)}
        for node in self._nodes:
            latency = f"{node.latency:8.2f}" if node.is_online and node.latency is not None else f"{'lost':>8}"
            spark = sparkline(list(self._latencies[node.address])[-room:] if room else [])
            text = f"{numbers[node.address]:>2} {safe(node.address):<{wide}}  {node.role_name or 'stranger':<8}  "
            trouble = self._trouble.get(node.address)
            text += f"{latency}  {spark:<{room}}" + (f"  {safe(trouble)}" if trouble else "")
            rows.append((text, _RED if trouble else _GREEN if node.is_leader else _PLAIN))
        leaders = [numbers[address][-1] if address else _NOBODY for address in self._leaders]
        rows.append((f"{'leader':>{left - 2}}  {''.join(leaders[-room:]) if room else ''}", _PLAIN))
        return rows


def sparkline(latencies: Sequence[float | None]) -> str:
    """A bar for each latency in milliseconds, relative to the highest, and a cross for a missing answer."""
    highest = max([latency for latency in latencies if latency is not None], default=0.0)
    scale = max(highest, _STEADY) / (len(_BARS) - 1)
    return "".join(_GAP if latency is None else _BARS[round(latency / scale)] for latency in latencies)


class Screen:
    """Takes over the whole terminal. A context manager, which restores the terminal however we end.

    `lines` returns what to show, for a width, a height, and the time.
    """

    _ENTER = b"\x1b[?1049h\x1b[?25l\x1b[2J"  # alternate screen, no cursor, cleared
    _LEAVE = b"\x1b[?25h\x1b[?1049l"

    def __init__(self, console: Console, lines: Callable[[int, int, float], list[str]]) -> None:
        self._environment = environment = console.environment
        self._lines = lines
        self._output = environment.stdout.fileno()
        self._input = environment.stdin.fileno() if environment.stdin_is_terminal else None
        self._modes: list[object] | None = None
        self._shown: list[str] = []

    def __enter__(self) -> Screen:
        self._handler = signal.signal(signal.SIGTSTP, self._stop)
        self._take()
        return self

    def __exit__(self, *_: object) -> None:
        self._give_back()
        signal.signal(signal.SIGTSTP, self._handler)

    def show_until(self, end: float) -> bool:
        """Show the picture until this time. Returns whether the user wants to leave before. Raises Cancelled."""
        while True:
            lines = self._lines(*self._environment.size, time())
            if lines != self._shown:
                self._shown = lines
                text = "\x1b[H" + "\r\n".join(f"{line}\x1b[K" for line in lines) + "\x1b[J"
                self._write(text.encode("utf-8", "replace"))
            if wait(self._input, POLLIN, min(max(end - monotonic(), 0.0), _MOMENT)) and self._input is not None:
                keys = os.read(self._input, 1024)
                if b"q" in keys.lower():
                    return True
                if not keys:  # the terminal is closed
                    self._input = None
            if monotonic() >= end:
                return False

    def _take(self) -> None:
        if self._input is not None:
            self._modes = termios.tcgetattr(self._input)
            tty.setcbreak(self._input)
        self._write(self._ENTER)
        self._shown = []

    def _give_back(self) -> None:
        self._write(self._LEAVE)
        if self._input is not None and self._modes is not None:
            termios.tcsetattr(self._input, termios.TCSADRAIN, self._modes)  # type: ignore[arg-type]

    def _stop(self, number: int, frame: object) -> None:
        """Handle Ctrl-Z: restore the terminal until we are resumed."""
        self._give_back()
        signal.signal(number, signal.SIG_DFL)
        os.kill(os.getpid(), number)
        signal.signal(number, self._stop)
        self._take()

    def _write(self, data: bytes) -> None:
        while data:
            data = data[os.write(self._output, data) :]
