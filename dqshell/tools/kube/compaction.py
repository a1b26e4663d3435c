"""Judge whether the compaction of Kubernetes' table `kine` has fallen behind, for `health` and `kube top`.

Each write adds a row, whose id is the revision. Compaction deletes the replaced rows up to a revision, its mark. Every
five minutes, k8s-dqlite compacts all but the last 100 revisions: on the leader, or in old releases on every node. It
logs a failure only at the trace level, so the table can grow unnoticed.

The lag is the number of revisions after the mark. In a busy cluster, a high lag is normal. So the limit depends on how
much time those revisions span, which the renewals of leases among them tell (see revision_times.py):

    they span                compaction is behind with a lag above
    more than 15 minutes     1,000
    an unknown time          10,000
    at most 15 minutes       30,000
"""

from dataclasses import dataclass

from .kine import Kine
from .revision_times import nearest_renewal

_KEPT_REVISIONS = 100
_OVERDUE_SECONDS = 15 * 60  # the time for three compactions
_HARMLESS_LAG_REVISIONS = 1_000
_HIGH_LAG_REVISIONS = 10_000  # five minutes at 33 writes a second
_MAX_LAG_REVISIONS = 30_000  # even for a cluster that is known to be that busy


@dataclass(frozen=True)
class Compaction:
    """How far compaction has come."""

    revision: int  # the highest id
    mark: int  # the revision up to which rows are compacted
    waiting: float | None  # the seconds of writes that the next compaction would cover; None if unknown

    @property
    def lag(self) -> int:
        return max(self.revision - self.mark, 0)

    @property
    def is_behind(self) -> bool:
        if self.waiting is None:
            return self.lag > _HIGH_LAG_REVISIONS
        if self.waiting > _OVERDUE_SECONDS:
            return self.lag > _HARMLESS_LAG_REVISIONS
        return self.lag > _MAX_LAG_REVISIONS

    def __str__(self) -> str:
        span = ""
        if self.waiting and self.waiting >= 90:
            span = f", the writes of {self.waiting / 60:,.0f} minutes"
        if self.is_behind:
            return f"compaction is {self.lag:,} revisions behind{span}"
        return f"{self.lag:,} revisions wait for compaction{span}"


def compaction_of(kine: Kine) -> Compaction:
    """Measure the state of compaction. Raises Error."""
    mark, revision = kine.mark(), kine.revision()
    # The first and the last renewal among the revisions that the next compaction would cover.
    first = nearest_renewal(kine, mark + 1, step=1)
    last = nearest_renewal(kine, revision - _KEPT_REVISIONS, step=-1)
    if first and last and first.revision < last.revision and first.time < last.time:
        return Compaction(revision, mark, waiting=last.time - first.time)
    return Compaction(revision, mark, waiting=None)
