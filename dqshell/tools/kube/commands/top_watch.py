"""Watch Kubernetes' writes for `kube top --watch`: a live screen on a terminal, otherwise lines of JSON.

Each write of Kubernetes adds a row to its table `kine`, and the id of the newest row is the revision. A `Sample` is
taken at each interval. If the revision has gone from 5000 to 5040 in 2 seconds, the rate is 20 writes a second, and
these 40 rows tell which programs wrote which keys. The screen also shows how far compaction, the removal of old rows,
lags behind.
"""

import json
from collections import Counter, deque
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from datetime import UTC, datetime
from time import localtime, strftime

from ....errors import Error, Interrupted
from ....monitoring.screen import Screen, sparkline
from ....output.console import Console
from ....output.notices import safe
from ....system import clock
from ....system.deadline import Deadline
from ....wording import readable_size
from ..compaction import Compaction, compaction_of
from ..kine import Kine
from ..usage import Activity, newest, page_bytes

_MAX_GRAPH_SAMPLES = 300
_RECENT_SECONDS = 60.0  # seconds of which writers and keys are shown
_LINES_PER_LIST = 5


def aligned(tables: Sequence[Sequence[Sequence[str]]], width: int | None) -> Iterator[str]:
    """Yield tables with common columns, each after an empty line. The first column has names, which are cut to fit.

    The other columns have numbers, and are aligned to the right. Without a `width`, nothing is cut.
    """
    widths = [max(map(len, column)) for column in zip(*(row for table in tables for row in table), strict=True)]
    if width is not None and widths:
        numbers_width = sum(size + 2 for size in widths[1:])
        widths[0] = max(min(widths[0], width - 1 - numbers_width), 10)
    for table in tables:
        yield ""
        for name, *numbers in table:
            if len(name) > widths[0]:
                name = f"{name[: widths[0] - 1]}…"
            cells = [text.rjust(size) for text, size in zip(numbers, widths[1:], strict=True)]
            yield "  ".join([name.replace("\n", " ").ljust(widths[0]), *cells])


@dataclass
class Sample:
    """What has happened since the previous sample was taken."""

    taken_at: float  # on the monotonic clock
    compaction: Compaction | None = None  # None if the cluster did not answer
    pages: tuple[int, int] = (0, 0)  # the bytes of the database, and of its free pages
    rate: float | None = None  # writes a second
    activity: Activity = field(default_factory=Activity)
    error: str = ""  # why the cluster did not answer


def _take_sample(kine: Kine, previous: Sample | None) -> Sample:
    """Query the cluster once. If it cannot be reached, the sample says so, and the watch goes on."""
    try:
        compaction = compaction_of(kine)
        sample = Sample(clock.monotonic(), compaction, page_bytes(kine))
        if previous is not None and previous.compaction is not None:
            earlier = previous.compaction.revision
            sample.rate = max(compaction.revision - earlier, 0) / (sample.taken_at - previous.taken_at)
            # Rows that were written since the revision was read belong to the next sample.
            ids = ((id, size) for id, size in newest(kine, earlier) if id <= compaction.revision)
            sample.activity.add(kine.rows(ids))
    except Error as error:
        if error.survives or isinstance(error, Interrupted):  # `survives`: the connection is fine, so it is no outage
            raise
        return Sample(clock.monotonic(), error=error.message)
    return sample


class WritesScreen:
    """Keeps the recent samples, and makes the lines of the live screen from them."""

    def __init__(self, interval: float) -> None:
        self._title = f"dqshell kube top, every {interval:g} s"
        self.samples: deque[Sample] = deque(maxlen=_MAX_GRAPH_SAMPLES)

    def lines(self, width: int, height: int, now: float) -> list[str]:
        last = self.samples[-1]
        lines = [f"{self._title}   {strftime('%H:%M:%S', localtime(now))}   q quits"]
        if last.compaction is None:
            lines += [last.error, ""]
        else:
            lines.append(f"revision {last.compaction.revision}; {last.compaction}")
            size, free = last.pages
            lines.append(f"{readable_size(size)}, of which {readable_size(free)} are free pages")
        # The first sample has no rate, and the graph has one column for each of the others.
        rates = [sample.rate for sample in self.samples][1:][-max(width - 1, 1) :]
        highest = max([rate for rate in rates if rate is not None], default=0.0)
        rate = "..." if last.rate is None else f"{last.rate:,.1f}"
        lines += ["", f"{rate} writes a second; at most {highest:,.1f}", sparkline(rates)]
        writers, keys = Counter[str](), Counter[str]()
        for sample in self.samples:
            if sample is last or last.taken_at - sample.taken_at < _RECENT_SECONDS:
                writers.update(sample.activity.writers)
                keys.update(sample.activity.keys)
        tables = []
        for title, counts in (("writer", writers), ("key", keys)):
            rows = [(name, f"{count:,}") for name, count in counts.most_common(_LINES_PER_LIST)]
            tables.append([(f"{title}, in the last minute", "writes"), *rows])
        return [safe(line)[:width] for line in [*lines, *aligned(tables, width)][:height]]


def watch_writes(console: Console, kine: Kine, interval: float, is_for_a_person: bool) -> None:
    """Take a sample every `interval` seconds, until the user stops. A lost leader does not end it."""
    environment = console.environment
    picture = WritesScreen(interval)
    sample = None
    with ExitStack() as stack:
        screen = None
        if is_for_a_person and not environment.is_dumb:
            screen = stack.enter_context(Screen(console, picture.lines))
        while True:
            next_sample = Deadline(interval)
            sample = _take_sample(kine, sample)
            if screen is not None:
                picture.samples.append(sample)
                is_over = screen.show_until(next_sample)
            else:
                console.line(_as_json(sample))
                console.flush()
                # Sleep until the next sample. With the event mask 0, only a closed pipe ends this wait early.
                is_over = clock.wait(environment.stdout.fileno(), 0, next_sample.left)
            if is_over:
                return


def _as_json(sample: Sample) -> str:
    """Return a sample as one line of JSON. If the cluster did not answer, its numbers are null."""
    compaction = sample.compaction
    return json.dumps(
        {
            "time": datetime.now(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z"),
            "revision": compaction and compaction.revision,
            "compaction_lag": compaction and compaction.lag,
            "database_bytes": compaction and sample.pages[0],
            "free_bytes": compaction and sample.pages[1],
            "writes_per_second": None if sample.rate is None else round(sample.rate, 2),
            "writers": dict(sample.activity.writers.most_common(_LINES_PER_LIST)),
            "keys": dict(sample.activity.keys.most_common(_LINES_PER_LIST)),
            "error": sample.error or None,
        }
    )
