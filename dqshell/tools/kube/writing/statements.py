"""Write the steps of a plan into the table `kine` as k8s-dqlite would, by new rows, so that Kubernetes notices them.

A step creates, changes or deletes one object for `kube delete`, `kube undelete` or `kube restore`. Kubernetes keeps
writing meanwhile, and its writes fail if they wait long for the write lock. So each INSERT tests and inserts, and
commits by itself, and the lock is never held across a round trip:

    we read       the newest row of /registry/secrets/shop/key, which has the id 57 (`seen`)
    we insert     the new row, but only if 57 is still the highest id of that key

A statement has the rows of several steps. It inserts all of them, or none if one of their keys has been written since
we read it. Then we read them again. A step is skipped if its object is no longer as the plan has found it, and so are
the steps that need it. The groups come from steps.py: their steps share a statement if they fit.

In _INSERT, each row of `wanted` has a `kind`: create, change, delete, or recreate. A "recreate" directly follows the
*tombstone* of the same key, which is the row that deletes the old object. `place` numbers the rows from 0.
"""

from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from ....errors import Error, Interrupted, Outcome
from ....errors.classes import Cancelled, PartlyDone, interrupted
from ....errors.facts import Partial
from ....system import clock
from ....system.module_log import ModuleLog
from ....system.progress import ReportProgress
from ....wire.values import Value
from ..kine import SessionKine
from ..object_values import stand_in
from .declared import ObjectState
from .editing import OWNERS, with_field
from .object_references import stem_of
from .steps import Conflict, Group, NewRow, WriteAction, WriteStep

_log = ModuleLog(__name__)

# Kubernetes' writes fail after 0.6 s without the lock. Statements grow while they are quick, and shrink when slow.
_QUICK_STATEMENT_SECONDS, _SLOW_STATEMENT_SECONDS = 0.015, 0.04
_MIN_STATEMENT_BYTES, _MAX_STATEMENT_BYTES = 16_000, 128_000
_OVERHEAD_BYTES_PER_STEP = 4_000  # for the pages of table and index
# A group beyond these limits takes several statements. Old servers take 255 parameters, and a step has up to four.
_MAX_GROUP_BYTES, _MAX_GROUP_STEPS = 1_000_000, 63
_MAX_ATTEMPTS = 20  # for keys that are written again and again between our reading and our statement

# The ids of the new rows are consecutive, so the tombstone before a "recreate" gets the highest id plus `place`.
_INSERT = """
INSERT INTO kine(name, created, deleted, create_revision, prev_revision, lease, value, old_value)
WITH wanted(place, kind, seen, lease, stand_in, name, value) AS (VALUES {})
SELECT wanted.name, kind IN ('create', 'recreate'), kind = 'delete',
    CASE WHEN kind IN ('create', 'recreate') THEN 0 WHEN last.created THEN last.id ELSE last.create_revision END,
    CASE WHEN kind = 'recreate' THEN (SELECT max(id) FROM kine) + place ELSE seen END,
    CASE WHEN kind = 'delete' THEN last.lease ELSE wanted.lease END,
    wanted.value,
    CASE WHEN kind IN ('change', 'delete') THEN ifnull(stand_in, last.value) END
FROM wanted LEFT JOIN kine AS last ON last.id = seen
WHERE NOT EXISTS (
    SELECT 1 FROM wanted AS other WHERE other.seen != (SELECT ifnull(max(id), 0) FROM kine WHERE name = other.name)
)
ORDER BY place"""


class WrittenStep(NamedTuple):
    """A step that was written."""

    step: WriteStep
    revision: int  # the id of the statement's last row; any later row of this key is from somebody else
    fingerprint: bytes  # of the value that was written


@dataclass
class WriteResult:
    """The result of writing one or more plans."""

    done: list[WrittenStep] = field(default_factory=list)
    skipped: dict[str, WriteStep] = field(default_factory=dict)  # changed in the meantime, or in need of such a step
    longest: float = 0.0  # the seconds of the slowest statement

    @property
    def without_owners(self) -> list[WriteStep]:
        return [one.step for one in self.done if one.step.defers_owners]


class _Ready(NamedTuple):
    """A step with the rows that it needs now."""

    step: WriteStep
    seen: int  # the id that must still be the newest of its key; 0 for none
    rows: list[NewRow]
    fingerprint: bytes  # of the new value
    stand_in: bytes | None  # goes into old_value in place of a damaged value, which API servers could not decode


def write(kine: SessionKine, groups: Sequence[Group], written: WriteResult, progress: ReportProgress) -> None:
    """Write the steps in their order, and note them in `written`. Raises an Error that says how many were written.

    `limit` is the size of a statement in bytes. `total` counts only the steps that are shown to the user. If an
    interrupt leaves the outcome of a statement unknown, `cancelled.doubt` is the error that says so.
    """
    total = len(written.done) + sum(step.is_shown for group in groups for step in group)
    _log.info("writing a plan of %d steps in %d groups", sum(map(len, groups)), len(groups))
    waiting = deque(groups)
    missing: set[str] = set()  # the keys of the steps that this plan has skipped
    limit = _MIN_STATEMENT_BYTES * 2
    try:
        while waiting:
            took = _write_batch(kine, _next_batch(waiting, limit), written, missing)
            written.longest = max(written.longest, took)
            if took < _QUICK_STATEMENT_SECONDS:
                limit = min(limit * 2, _MAX_STATEMENT_BYTES)
            elif took > _SLOW_STATEMENT_SECONDS:
                limit = max(limit // 2, _MIN_STATEMENT_BYTES)
            progress(f"written {len(written.done):,} of {total:,}")
            if waiting:
                clock.sleep(min(took, 1.0))  # leave the write lock to Kubernetes for as long as we had it
    except Cancelled as cancelled:
        raise _error_for_plan(cancelled.doubt or interrupted(""), written, total) from None
    except Error as error:
        raise _error_for_plan(error, written, total) from None
    finally:
        _log.info("%d steps are known to be written, and %d were skipped", len(written.done), len(written.skipped))
        progress("")


def _size(group: Group) -> int:
    return sum(step.size + _OVERHEAD_BYTES_PER_STEP for step in group)


def _is_protection(group: Group) -> bool:
    """Whether these steps set the policy of volumes to Retain, so that later steps cannot cost their data."""
    return group[0].action is WriteAction.RETAIN


def _next_batch(waiting: deque[Group], limit: int) -> Group:
    """Take the steps of the next statement from `waiting`.

    A group that is too large for one statement is split. Otherwise, further groups are added as long as the batch stays
    within `limit` bytes. Steps that protect volumes never share a statement with other steps.
    """
    batch = list(waiting.popleft())
    count = min(len(batch), _MAX_GROUP_STEPS)
    while count > 1 and _size(batch[:count]) > _MAX_GROUP_BYTES:
        count -= 1
    if count < len(batch):
        waiting.appendleft(batch[count:])
        return batch[:count]
    while waiting and _size(batch) + _size(waiting[0]) <= limit and _is_protection(batch) == _is_protection(waiting[0]):
        batch += waiting.popleft()
    return batch


def _write_batch(kine: SessionKine, batch: Group, written: WriteResult, missing: set[str]) -> float:
    """Write what can be written of a batch. Returns the seconds that its statement took.

    If the keys keep changing during all attempts, the steps are skipped.
    """
    for _ in range(_MAX_ATTEMPTS):
        ready = _prepare(kine, batch, written, missing)
        begun = clock.monotonic()
        if not ready or _insert(kine, ready, written):
            return clock.monotonic() - begun
    for one in ready:
        _skip(one.step, written, missing)
    return 0.0


def _prepare(kine: SessionKine, batch: Group, written: WriteResult, missing: set[str]) -> list[_Ready]:
    """Read the keys, and return the steps that have rows to write. Notes the steps that must be left out.

    `missing` has the keys of the steps that were left out so far. A step that needs one of them is skipped, and so is
    every step once the protection of a volume was skipped. A step that `defers_owners` is written without its owners at
    first (see plans.py).
    """
    rows = kine.latest_rows([step.name for step in batch])
    is_unprotected = any(step.action is WriteAction.RETAIN for step in written.skipped.values())
    ready = []
    for step in batch:
        if step.name in missing:
            continue
        if is_unprotected or missing.intersection(step.needs):
            _skip(step, written, missing)
            continue
        row = rows.get(step.name)
        present = ObjectState.of(row)
        try:
            new_rows = step.rows(present, kine)
        except Conflict:
            _skip(step, written, missing)
            continue
        if new_rows:
            value = new_rows[-1].value or b""
            fingerprint = ObjectState(step.name, value).fingerprint(step.ignored)
            if step.defers_owners:
                new_rows[-1] = new_rows[-1]._replace(value=with_field(value, OWNERS, None))
            old = stand_in(step.key, present.value) if present and not present.object else None  # for a damaged value
            ready.append(_Ready(step, row.id if row else 0, new_rows, fingerprint, old))
    return ready


def _skip(step: WriteStep, written: WriteResult, missing: set[str]) -> None:
    """Note a step that is left out, and add its key to `missing`.

    A StatefulSet names the claims that it needs by their *stem*, which is their key without the number at its end.
    """
    written.skipped.setdefault(step.name, step)  # a later plan must not hide that a protection was skipped
    missing.add(step.name)
    if (stem := stem_of(step.name)).endswith("-"):  # it may be the claim of a StatefulSet
        missing.add(stem)


def _insert(kine: SessionKine, ready: Sequence[_Ready], written: WriteResult) -> bool:
    """Write the steps with one statement. Returns whether their keys were still as we had read them."""
    rows: list[str] = []
    params: list[Value] = []
    for step, seen, new_rows, _, old in ready:
        literal = f"x'{old.hex()}'" if old else "NULL"  # it is short, and parameters are scarce
        for kind, value in new_rows:
            rows.append(f"({len(rows)}, '{kind}', {seen:d}, {step.lease:d}, {literal}, ?, ?)")
            params += [step.name, value]
    result = kine.session.run(_INSERT.format(", ".join(rows)), params)
    if not result.rows_affected:
        _log.info("an object changed after it was read, so a statement of %d steps wrote nothing", len(ready))
        return False
    _log.debug("wrote %d steps with one statement", len(ready))
    for step, _, _, fingerprint, _ in ready:
        written.done.append(WrittenStep(step, result.last_insert_id or 0, fingerprint))
        written.skipped.pop(step.name, None)  # an earlier plan may have left this key out
    return True


def _error_for_plan(error: Error, written: WriteResult, total: int) -> Error:
    """Say what became of the whole plan, in place of one statement."""
    done = f"{len(written.done):,} of {total:,} changes"
    error = error.amended(statement="INSERT INTO kine ...")
    if error.outcome is Outcome.UNKNOWN:
        advice = (
            "The last write may or may not have been applied. To see which changes are left, run the command with "
            "--dry-run."
        )
        known = Partial(done, unknown="the last write") if written.done else None
        return error.amended(partial=known, advice=advice)
    run_again = "Run the command again to write the remaining changes."
    if error.outcome is Outcome.APPLIED:  # an interrupt came between the statement and our reading of its answer
        if written.done:
            done += ", and probably the next few changes as well"
        else:
            done = f"probably the first few of {total:,} changes"
        return Interrupted("interrupted", advice=run_again).amended(partial=Partial(done))
    if not written.done:
        return error
    # The plan is partly written, so the class of the statement's error no longer fits.
    kind = Interrupted if isinstance(error, Interrupted) else PartlyDone
    return kind(error.message, advice=run_again).amended(partial=Partial(done, left="the remaining changes"))
