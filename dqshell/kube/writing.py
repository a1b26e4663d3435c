"""Change keys as k8s-dqlite does, by new rows, so that the API server's cache and all watchers notice.

Each statement tests and inserts, and commits by itself. So the write lock is never held across a round trip.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from time import monotonic

from ..driver import Value
from ..errors import Cancelled, Error, Interrupted, Outcome, Partial, PartlyDone, interrupted
from ..system.interrupts import sleep
from .kine import Kine

CREATE, CHANGE, DELETE = "create", "change", "delete"

# Kubernetes' writes fail after 0.6 s without the lock. Statements grow while they are quick, and shrink when slow.
_QUICK, _SLOW = 0.015, 0.04  # seconds
_LEAST, _MOST = 16_000, 128_000  # bytes in a statement
_PER_ROW = 4_000  # for the pages of table and index; it also keeps the parameters below the 255 of old servers

_INSERT = """
INSERT INTO kine(name, created, deleted, create_revision, prev_revision, lease, value, old_value)
WITH wanted(place, action, seen, lease, name, value) AS (VALUES {})
SELECT wanted.name, action = 'create', action = 'delete',
    CASE WHEN action = 'create' THEN 0 WHEN last.created THEN last.id ELSE last.create_revision END,
    ifnull(last.id, 0),
    CASE WHEN action = 'delete' THEN last.lease ELSE wanted.lease END,
    wanted.value,
    CASE WHEN action != 'create' THEN last.value END
FROM wanted LEFT JOIN kine AS last ON last.id = (SELECT max(id) FROM kine WHERE name = wanted.name)
WHERE CASE WHEN action = 'create' THEN last.id IS NULL OR last.deleted ELSE last.id = seen AND NOT last.deleted END
ORDER BY place"""


@dataclass(frozen=True)
class Write:
    """One new row. It is written only if the key is still as the plan saw it."""

    action: str  # CREATE, CHANGE or DELETE
    name: str
    size: int  # bytes of the old and the new value
    seen: int = 0  # the id that must still be the key's newest; for CREATE, the key must be absent instead
    load: Callable[[], bytes] | None = None  # returns the new value
    lease: int = 0


@dataclass
class Written:
    """The result of writing a plan."""

    done: list[Write] = field(default_factory=list)
    skipped: list[Write] = field(default_factory=list)  # their keys had changed in the meantime
    longest: float = 0.0  # the seconds of the slowest statement


def write(kine: Kine, steps: Sequence[Write], progress: Callable[[str], None]) -> Written:
    """Write the steps in their order. Raises an Error that says how many were written."""
    written = Written()
    waiting = deque(steps)
    limit = _LEAST * 2
    try:
        while waiting:
            took = _insert(kine, _next_batch(waiting, limit), written)
            written.longest = max(written.longest, took)
            if took < _QUICK:
                limit = min(limit * 2, _MOST)
            elif took > _SLOW:
                limit = max(limit // 2, _LEAST)
            progress(f"written {len(written.done):,} of {len(steps):,}")
            if waiting:
                sleep(min(took, 1.0))  # Kubernetes' turn
    except Cancelled as cancelled:
        raise _error_for_plan(cancelled.doubt or interrupted(""), written, len(steps)) from None
    except Error as error:
        raise _error_for_plan(error, written, len(steps)) from None
    finally:
        progress("")
    return written


def _next_batch(waiting: deque[Write], limit: int) -> list[Write]:
    """Take the next steps. A statement does not see its own rows, so it has each key at most once."""
    batch: dict[str, Write] = {}
    while waiting and waiting[0].name not in batch:
        limit -= waiting[0].size + _PER_ROW
        if batch and limit < 0:
            break
        step = waiting.popleft()
        batch[step.name] = step
    return list(batch.values())


def _insert(kine: Kine, batch: Sequence[Write], written: Written) -> float:
    """Write a batch with one statement, and note its steps in `written`. Returns the seconds that it took."""
    rows = [f"({place}, '{step.action}', {step.seen:d}, {step.lease:d}, ?, ?)" for place, step in enumerate(batch)]
    params: list[Value] = []
    for step in batch:
        value = step.load() if step.load else None
        params += [step.name, value]
    begun = monotonic()
    result = kine.session.run(_INSERT.format(", ".join(rows)), params)
    took = monotonic() - begun
    count, last = result.rows_affected or 0, result.last_insert_id or 0
    names = {step.name for step in batch[:count]}
    try:
        if 0 < count < len(batch):  # some were skipped; the new rows, whose ids are consecutive, tell which
            names = {row[0] for row in kine.query("SELECT name FROM kine WHERE id > ? AND id <= ?", last - count, last)}
    finally:  # after a failure, at least their number is right
        for step in batch:
            if step.name in names:
                written.done.append(step)
            else:
                written.skipped.append(step)
    return took


def _error_for_plan(error: Error, written: Written, total: int) -> Error:
    """Say what became of the whole plan, in place of one statement."""
    done = f"{len(written.done):,} of {total:,} changes"
    error = error.amended(statement="INSERT INTO kine ...")
    if error.outcome is Outcome.UNKNOWN:
        advice = "The last write may or may not have been applied. To see what is left, run it with --dry-run."
        known = Partial(done) if written.done else None
        return error.amended(partial=known, advice=advice)
    if error.outcome is Outcome.APPLIED:  # an interrupt came between the statement and our reading of its answer
        partial = Partial(f"{done}, and those of one more statement")
        return Interrupted("interrupted", advice="Run it again for the others.").amended(partial=partial)
    if not written.done:
        return error
    # The plan is partly written, so the class of the statement's error no longer fits.
    kind = Interrupted if isinstance(error, Interrupted) else PartlyDone
    return kind(error.message, advice="Run it again for the others.").amended(partial=Partial(done, left="the others"))
