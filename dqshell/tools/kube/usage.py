"""Measure what takes the space in Kubernetes' table `kine`, and who writes to it, for `kube top`.

Each write to an object adds a row, whose id is the revision, and replaced rows stay until compaction removes them. So
the table can be large because of many objects, or because a program rewrites a few objects all the time.

To tell these apart, rows and bytes are summed by resource and by namespace. That needs only each key's `head`: its
newest row without the value, with the totals of all its rows. Values are decoded only for a sample of the newest rows,
which shows the programs that write. The rate of writes comes from the times in Lease objects (see revision_times.py).
"""

import heapq
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from itertools import batched, groupby, islice
from operator import attrgetter
from time import time

from ...system import clock
from ...system.deadline import Deadline
from ...system.progress import ReportProgress
from .compaction import Compaction, compaction_of
from .current_values import CurrentKeys
from .kine import Kine, NewestRow, Row
from .object_changes import writer
from .object_values import ValueDecoder
from .resources import split
from .revision_times import nearest_renewal

MAX_SHOWN_KEYS = 10  # keys, by rows and by bytes
UNNAMED, DELETIONS = "(not recorded)", "(deletions)"

_SAMPLE_ROWS, _SAMPLE_BYTES = 2_000, 10_000_000  # of the newest rows, in which writers are counted
_KEYS_AT_ONCE = 5_000  # keys that are counted and ranked at a time
_RATE_SPAN_REVISIONS = 5_000
_MAX_RENEWAL_AGE_SECONDS = 60.0  # seconds since the last renewal of a lease, if Kubernetes runs
_WATCH_SECONDS = 1.0  # seconds for which writes are counted if no lease tells the time


@dataclass
class SpaceUsed:
    """The space that some keys take in the table."""

    objects: int = 0  # keys that are not deleted
    rows: int = 0
    bytes: int = 0  # of the values and old values in all rows

    def add(self, other: SpaceUsed) -> None:
        self.objects += other.objects
        self.rows += other.rows
        self.bytes += other.bytes


@dataclass
class Activity:
    """Who made some writes, and to which keys."""

    writers: Counter[str] = field(default_factory=Counter)
    keys: Counter[str] = field(default_factory=Counter)

    def add(self, rows: Iterable[Row]) -> None:
        decoder = ValueDecoder()
        for row in rows:
            if key := split(row.name):
                if row.deleted:
                    program = DELETIONS
                else:
                    program = writer(decoder.peek(row.old_value), decoder.peek(row.value))
                self.writers[program or UNNAMED] += 1
                self.keys[str(key)] += 1


@dataclass
class Usage:
    """What `kube top` measures of the table without reading all values."""

    compaction: Compaction
    size: int  # bytes of the database
    free: int  # bytes of its free pages
    total: SpaceUsed = field(default_factory=SpaceUsed)
    current: int = 0  # bytes of the newest values
    gap_rows: int = 0  # rows with which old releases fill missing revisions
    rate: float | None = None  # writes a second
    resources: dict[str, SpaceUsed] = field(default_factory=lambda: defaultdict(SpaceUsed))
    namespaces: dict[str, SpaceUsed] = field(default_factory=lambda: defaultdict(SpaceUsed))
    busiest: list[NewestRow] = field(default_factory=list)  # the keys with the most rows
    largest: list[NewestRow] = field(default_factory=list)  # the keys with the most bytes
    activity: Activity = field(default_factory=Activity)
    keys: CurrentKeys = field(default_factory=CurrentKeys)  # the keys that are not deleted


def page_bytes(kine: Kine) -> tuple[int, int]:
    """The bytes of the database, and of its free pages. Raises Error."""
    pragmas = "page_count", "freelist_count", "page_size"
    pages, free, size = (kine.query(f"PRAGMA {name}", [])[0][0] for name in pragmas)
    return pages * size, free * size


def measure_usage(kine: Kine, is_running: bool, progress: ReportProgress, has_revisions: bool = True) -> Usage:
    """Count all rows, and find out who writes. Raises Error.

    `is_running` says that it is a cluster, not a file. Without `has_revisions`, the ids tell nothing of the writes.
    """
    watched = Deadline(_WATCH_SECONDS)  # for counting the writes ourselves, see below
    compaction = Compaction(revision=0, mark=0, waiting=None)
    if has_revisions:
        compaction = compaction_of(kine)
    usage = Usage(compaction, *page_bytes(kine))
    for part in batched(kine.heads(), _KEYS_AT_ONCE, strict=False):
        _count_keys(usage, part)
        progress(f"read {usage.total.rows:,} rows")
    if has_revisions:
        usage.activity.add(kine.rows(newest(kine, usage.compaction.mark)))
        usage.rate = _rate_by_leases(kine, usage.compaction.revision, is_running)
    if usage.rate is None and is_running:  # no lease tells it, so count the writes ourselves
        clock.sleep(watched.left)
        usage.rate = (kine.revision() - usage.compaction.revision) / watched.elapsed
    progress("")
    return usage


def _count_keys(usage: Usage, heads: Iterable[NewestRow]) -> None:
    """Add keys to the usage."""
    ranked = []  # the keys of objects, which compete for `busiest` and `largest`
    for _, neighbours in groupby(heads, _folder):  # splitting each key would be slow
        group = list(neighbours)
        space = SpaceUsed(rows=sum(head.rows for head in group), bytes=sum(head.bytes for head in group))
        if key := split(group[0].name):
            living = [head for head in group if not head.deleted]
            space.objects = len(living)
            usage.current += sum(head.size for head in living)
            usage.resources[key.resource.name].add(space)
            if key.namespace:
                usage.namespaces[key.namespace].add(space)
            ranked += group
        else:  # kine's own keys: their rows count, but they are no objects
            usage.gap_rows += sum(head.rows for head in group if head.name.startswith("gap-"))
        usage.total.add(space)
    usage.keys.add([head for head in ranked if not head.deleted])
    usage.busiest = heapq.nlargest(MAX_SHOWN_KEYS, usage.busiest + ranked, key=attrgetter("rows", "bytes"))
    usage.largest = heapq.nlargest(MAX_SHOWN_KEYS, usage.largest + ranked, key=attrgetter("bytes"))


def _folder(head: NewestRow) -> tuple[str, bool]:
    """What keys of one resource and namespace have in common.

    A key that ends with a slash names no object, so the second value keeps it in a group of its own.
    """
    folder, _, name = head.name.rpartition("/")
    return folder, not name


def newest(kine: Kine, after: int) -> Iterator[tuple[int, int]]:
    """Yield the ids and sizes of a sample: the newest rows after a revision. Raises Error."""
    total = 0
    for id, _, size in islice(kine.outline(backwards=True, after=after), _SAMPLE_ROWS):
        yield id, size
        total += size
        if total > _SAMPLE_BYTES:
            return


def _rate_by_leases(kine: Kine, revision: int, is_running: bool) -> float | None:
    """The writes per second before this revision; None if the leases do not tell.

    A renewal is a write to a Lease, which records its time. Revisions are numbered without gaps, so two renewals tell
    the rate between them, even after a compaction. In a running cluster, the last renewal must be recent.

    The search for the first renewal begins at `kine.mark()`, because compaction has removed most rows before that. But
    it begins at most _RATE_SPAN_REVISIONS before the last renewal. It also begins at least 100 revisions before the
    last renewal, or there would be no span to measure right after a compaction.
    """
    last = nearest_renewal(kine, revision, step=-1)
    if last is None or (is_running and abs(time() - last.time) > _MAX_RENEWAL_AGE_SECONDS):
        return None
    start = max(last.revision - _RATE_SPAN_REVISIONS, min(kine.mark(), last.revision - 100), 1)
    first = nearest_renewal(kine, start, step=1)
    if first is None or last.time - first.time < 1:
        return None
    return (last.revision - first.revision) / (last.time - first.time)
