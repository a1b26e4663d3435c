"""Record how a session's recent statements have run, such as which were quick, as evidence for the retry rule.

If a leader stops answering during a statement, retry_rule.py must decide whether that statement may have hung it. This
module keeps two records for that decision.

`QuickRuns` can clear a statement of that suspicion. If `SELECT count(*) FROM jobs` took 3 ms a moment ago, it does not
count as the cause now. A run counts if it had the same SQL and values, took less than a second, and ended within the
last minute, and if the session has changed at most 200 rows since.

`Changes` lists the writes of the open transaction. The next leader does not have them, so an estimate of the
statement's work (see bound/) must add them to what that leader has.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TypeVar

from ...sqltext.statement import Statement
from ...system import clock
from .bulk_work import BulkWork

_Value = TypeVar("_Value")

QUICK_SECONDS = 1.0
"""A request that takes less time does not block its node for so long that the other nodes notice."""

_RECENT_SECONDS = 60.0  # how long a quick run counts as evidence
_MAX_RECENT_STATEMENTS = 64
_MAX_ROWS_CHANGED_SINCE = 200  # by the session itself; more can make the same statement slow
_MAX_KEPT_CHARACTERS = 4 << 20  # of the statements of one transaction
_MAX_KEPT_STATEMENTS = 2000


class QuickRuns:
    """The statements that have just finished quickly, and the last batch of a bulk insert if that was quick.

    All runs are forgotten after a write whose effect is unknown, because it may have made them slow. The effect of a
    write counts as known if the write was quick, and its SQL has run before, as in a loop. The rows that it has changed
    are then added to `_rows_changed`, without those that its triggers have changed.
    """

    def __init__(self) -> None:
        self._runs: dict[int, tuple[float, int]] = {}  # by `_key`: when the run ended, and `_rows_changed` before it
        self._writes: dict[int, None] = {}  # the hashes of the SQL of recent writes, as an ordered set
        self._rows_changed = 0
        self._batch: BulkWork | None = None

    def add(self, statement: Statement, values: Sequence[object], seconds: float, rows_changed: int) -> None:
        """A statement other than BEGIN, COMMIT and the like has succeeded."""
        is_quick = seconds < QUICK_SECONDS
        if not statement.reads:
            sql = hash(statement.sql)
            if not (is_quick and statement.changes_rows and sql in self._writes):
                self.forget()
            _keep_recent(self._writes, sql, None)
        key = _key(statement.sql, values)
        if is_quick and (statement.reads or statement.changes_rows):
            _keep_recent(self._runs, key, (clock.monotonic(), self._rows_changed))
        else:
            self._runs.pop(key, None)
        self._rows_changed += rows_changed

    def forget(self) -> None:
        """The data, the schema or the settings may be different now."""
        self._runs.clear()

    def add_batch(self, batch: BulkWork, seconds_per_request: float) -> None:
        """A batch has succeeded."""
        self.forget()
        self._batch = batch if seconds_per_request < QUICK_SECONDS else None

    def has(self, sql: str, values: Sequence[object]) -> bool:
        """Whether this statement, with these values, has a quick run that still counts as evidence."""
        run = self._runs.get(_key(sql, values))
        if run is None:
            return False
        ended, rows_changed = run
        return (
            clock.monotonic() - ended < _RECENT_SECONDS and self._rows_changed - rows_changed <= _MAX_ROWS_CHANGED_SINCE
        )

    def has_batch_before(self, batch: BulkWork) -> bool:
        """Whether the last batch was quick, and did the same as this one with other rows."""
        return self._batch is not None and batch.continues(self._batch)


def _keep_recent(recent: dict[int, _Value], key: int, value: _Value) -> None:
    recent.pop(key, None)
    recent[key] = value
    if len(recent) > _MAX_RECENT_STATEMENTS:
        del recent[next(iter(recent))]


def _key(sql: str, values: Sequence[object]) -> int:
    """A hash, so that large values are not kept. Python gives -1 and -2 the same hash, which does no harm here."""
    try:
        return hash((sql, *values))
    except TypeError:  # a bytearray
        return hash((sql, repr(values)))


class Changes:
    """The writes of the open transaction, whose effects the next leader does not have.

    statements   the SQL of each, with how often it has run
    is_complete  false once there are too many to keep. Later changes of rows are then left out, but other writes,
                 such as changes of the schema, are still recorded
    """

    def __init__(self) -> None:
        self.statements: list[tuple[str, int]] = []
        self.is_complete = True
        self._characters = 0
        self._inserts: dict[str, int] = {}  # for each INSERT without SELECT, its index in `statements`

    def add(self, statement: Statement, parts: Sequence[tuple[str, int]]) -> None:
        """Record a write. `parts` has the SQL that was sent for the statement, and how often each text has run.

        The runs of an INSERT without SELECT are added up in one item, if its SQL was sent unchanged.
        """
        if not self.is_complete and statement.changes_rows:
            return
        for sql, times in parts:
            place = self._inserts.get(sql)
            if place is not None:
                self.statements[place] = sql, self.statements[place][1] + times
                continue
            if sql is statement.sql and statement.verb == "INSERT" and not statement.mentions("select"):
                self._inserts[sql] = len(self.statements)
            self.statements.append((sql, times))
            self._characters += len(sql)
        if len(self.statements) > _MAX_KEPT_STATEMENTS or self._characters > _MAX_KEPT_CHARACTERS:
            self.is_complete = False
