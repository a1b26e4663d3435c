"""Estimate when a revision, which is a row of Kubernetes' table `kine`, was written.

Rows have no time. But Kubernetes' components renew their Lease objects every few seconds, and each renewal is a row
whose value has the time. Other rows are placed between the renewals around them:

    revision 100    renews a lease at 12:00:00
    revision 105    changes a pod, so at about 12:00:05
    revision 110    renews a lease at 12:00:10

If the object itself has a time that fits between the two, that time is used. `kube history` shows these times, and
`kube top` derives the rate of writes from the renewals.
"""

from dataclasses import dataclass

from .kine import Kine
from .object_values import dig, peek, seconds
from .resources import LEASES

LEASE_SEARCH_REVISIONS = 10_000
_MAX_TRIED_LEASE_ROWS = 5  # a row of a lease need not renew it, so a search tries several
# A longer gap between two renewals means that Kubernetes did not run, or that compaction has removed rows.
MAX_RENEWAL_GAP_SECONDS = 120.0


@dataclass(frozen=True)
class RevisionTime:
    """A revision, and when it was written, in seconds since 1970."""

    revision: int
    time: float


def renewal(name: str, value: bytes, old_value: bytes) -> float | None:
    """The time of a row, if it renews a lease."""
    if not name.startswith(LEASES.prefix):
        return None
    new, old = (seconds(dig(peek(stored), "spec", "renewTime")) for stored in (value, old_value))
    return new if new != old else None


def nearest_renewal(kine: Kine, revision: int, step: int) -> RevisionTime | None:
    """The first renewal from a revision on, going up (`step` is 1) or down (-1). Raises Error."""
    for _ in range(_MAX_TRIED_LEASE_ROWS):
        row = kine.nearest(LEASES.prefix, revision, revision + step * LEASE_SEARCH_REVISIONS)
        if row is None:
            return None
        if (time := renewal(row.name, row.value, row.old_value)) is not None:
            return RevisionTime(row.id, time)
        revision = row.id + step
    return None


class RevisionClock:
    """Estimates the times of revisions from the renewals around them. Neighbouring revisions need no new query."""

    def __init__(self, kine: Kine) -> None:
        self._kine = kine
        self._known = range(0)  # the revisions for which the following two are the nearest renewals
        self._before: RevisionTime | None = None
        self._after: RevisionTime | None = None

    def time(self, revision: int, own: float | None = None) -> float | None:
        """Return the time of a revision, or None if nothing tells it. Raises Error.

        `own` is the time that the object itself claims, in whole seconds.
        """
        if revision not in self._known:
            self._find_renewals_around(revision)
        before, after = self._before, self._after
        for known in (before, after):
            if known and known.revision == revision:
                return known.time
        if before and after and after.time - before.time <= MAX_RENEWAL_GAP_SECONDS:
            # The object's time is cut to whole seconds, so it may be up to a second before the earlier renewal.
            if own is not None and before.time - 1 <= own <= after.time:
                return max(own, before.time)
            fraction = (revision - before.revision) / (after.revision - before.revision)
            return before.time + (after.time - before.time) * fraction
        if before and not after and (own is None or own < before.time):
            return before.time  # the next renewal is not due yet
        return own

    def _find_renewals_around(self, revision: int) -> None:
        self._before, self._after = (nearest_renewal(self._kine, revision, step) for step in (-1, 1))
        # Where no renewal is in reach, the search is not repeated for the nearest revisions either.
        first, last = revision - LEASE_SEARCH_REVISIONS // 10, revision + LEASE_SEARCH_REVISIONS // 10
        if self._before:
            first = self._before.revision
        if self._after:
            last = self._after.revision
        self._known = range(first, last + 1)
