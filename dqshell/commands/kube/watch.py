"""Watch Kubernetes' writes for `kube top --watch`: a live screen on a terminal, otherwise lines of JSON."""

from __future__ import annotations

import json
from collections import Counter, deque
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from datetime import datetime, timezone
from time import localtime, monotonic, strftime

from ...errors import Error, Interrupted
from ...kube.compaction import Compaction, compaction_of
from ...kube.kine import Kine
from ...kube.usage import Activity, newest, page_bytes
from ...monitoring.screen import Screen, sparkline
from ...output.console import Console, safe
from ...system.interrupts import wait
from ...wording import readable_size

_KEPT = 300  # looks in the graph
_RECENT = 60.0  # seconds of which writers and keys are shown
_LINES = 5


def aligned(tables: Sequence[Sequence[Sequence[str]]], width: int | None) -> Iterator[str]:
    """Yield tables with common columns, each after an empty line. The first column has names, which are cut to fit."""
    widths = [max(map(len, column)) for column in zip(*(row for table in tables for row in table), strict=True)]
    if width is not None and widths:
        widths[0] = max(min(widths[0], width - 1 - sum(one + 2 for one in widths[1:])), 10)
    for table in tables:
        yield ""
        for name, *numbers in table:
            name = name if len(name) <= widths[0] else f"{name[: widths[0] - 1]}…"
            cells = [text.rjust(size) for text, size in zip(numbers, widths[1:], strict=True)]
            yield "  ".join([name.replace("\n", " ").ljust(widths[0]), *cells])


@dataclass
class Sample:
    """What happened since the look before. If the cluster did not answer, there is only an `error`."""

    at: float
    compaction: Compaction | None = None
    pages: tuple[int, int] = (0, 0)
    rate: float | None = None
    activity: Activity = field(default_factory=Activity)
    error: str = ""


def _look(kine: Kine, before: Sample | None) -> Sample:
    try:
        compaction = compaction_of(kine.query)
        look = Sample(monotonic(), compaction, page_bytes(kine))
        if before is not None and before.compaction is not None:
            earlier = before.compaction.revision
            look.rate = max(compaction.revision - earlier, 0) / (look.at - before.at)
            look.activity.add(kine.rows(one for one in newest(kine, earlier) if one[0] <= compaction.revision))
    except Error as error:
        if error.survives or isinstance(error, Interrupted):
            raise
        return Sample(monotonic(), error=error.message)
    return look


class WritesScreen:
    """The data of the screen."""

    def __init__(self, interval: float) -> None:
        self._title = f"dqshell kube top, every {interval:g} s"
        self.looks: deque[Sample] = deque(maxlen=_KEPT)

    def lines(self, width: int, height: int, now: float) -> list[str]:
        last = self.looks[-1]
        lines = [f"{self._title}   {strftime('%H:%M:%S', localtime(now))}   q leaves"]
        if last.compaction is None:
            lines += [last.error, ""]
        else:
            lines.append(f"revision {last.compaction.revision}; {last.compaction}")
            size, free = last.pages
            lines.append(f"{readable_size(size)}, of which {readable_size(free)} are free pages")
        # The first look has no rate, and the graph has one column for each of the others.
        rates = [look.rate for look in self.looks][1:][-max(width - 1, 1) :]
        highest = max([rate for rate in rates if rate is not None], default=0.0)
        rate = "..." if last.rate is None else f"{last.rate:,.1f}"
        lines += ["", f"{rate} writes a second; at most {highest:,.1f}", sparkline(rates)]
        writers, keys = Counter[str](), Counter[str]()
        for look in self.looks:
            if look is last or last.at - look.at < _RECENT:
                writers.update(look.activity.writers)
                keys.update(look.activity.keys)
        tables = [
            [(f"{title}, in the last minute", "writes"), *((name, f"{n:,}") for name, n in counts.most_common(_LINES))]
            for title, counts in (("writer", writers), ("key", keys))
        ]
        return [safe(line)[:width] for line in [*lines, *aligned(tables, width)][:height]]


def watch_writes(console: Console, kine: Kine, interval: float, is_for_a_person: bool) -> None:
    """Look every `interval` seconds, until the user stops. A lost leader does not end it."""
    environment = console.environment
    picture, look = WritesScreen(interval), None
    with ExitStack() as stack:
        is_screen = is_for_a_person and not environment.is_dumb
        screen = stack.enter_context(Screen(console, picture.lines)) if is_screen else None
        while True:
            begun = monotonic()
            look = _look(kine, look)
            if screen is not None:
                picture.looks.append(look)
                is_over = screen.show_until(begun + interval)
            else:
                console.line(_as_json(look))
                console.flush()
                is_over = wait(environment.stdout.fileno(), 0, max(begun + interval - monotonic(), 0.0))
            if is_over:
                return


def _as_json(look: Sample) -> str:
    compaction = look.compaction
    return json.dumps(
        {
            "time": datetime.now(timezone.utc).isoformat(timespec="milliseconds").replace("+00:00", "Z"),
            "revision": compaction and compaction.revision,
            "compaction_lag": compaction and compaction.lag,
            "database_bytes": compaction and look.pages[0],
            "free_bytes": compaction and look.pages[1],
            "writes_per_second": None if look.rate is None else round(look.rate, 2),
            "writers": dict(look.activity.writers.most_common(_LINES)),
            "keys": dict(look.activity.keys.most_common(_LINES)),
            "error": look.error or None,
        }
    )
