"""Remember what a session has seen of its own statements, for the retry rule. Nothing here reads their SQL."""

from __future__ import annotations

from collections.abc import Sequence
from time import monotonic

from ...sqltext.statement import Statement
from .bulk_work import BulkWork

QUICK_SECONDS = 1.0
"""A node that needs less for a request is not missed by the others."""

_RECENT_SECONDS = 60.0  # for so long, a quick run speaks for the next one
_MAX_RECENT_STATEMENTS = 64
_MAX_ROWS_CHANGED_SINCE = 200  # by the session itself; more can make the same statement slow
_MAX_KEPT_CHARACTERS = 4 << 20  # of the statements of one transaction
_MAX_KEPT_STATEMENTS = 2000


class QuickRuns:
    """The statements that have just finished quickly, and the last batch if it has."""

    def __init__(self) -> None:
        self._runs: dict[int, tuple[float, int]] = {}  # when each has ended, and `_rows_changed` before it
        self._rows_changed = 0
        self._batch: BulkWork | None = None

    def add(self, statement: Statement, values: Sequence[object], seconds: float, rows_changed: int) -> None:
        """A statement has succeeded."""
        key = _key(statement.sql, values)
        self._runs.pop(key, None)
        changes_schema = statement.writes and not statement.changes_rows
        if changes_schema or (seconds >= QUICK_SECONDS and statement.writes):  # its triggers may have changed much
            self._runs.clear()
        elif seconds < QUICK_SECONDS:
            self._runs[key] = monotonic(), self._rows_changed
            if len(self._runs) > _MAX_RECENT_STATEMENTS:
                del self._runs[next(iter(self._runs))]
        self._rows_changed += rows_changed

    def add_batch(self, batch: BulkWork, seconds_per_request: float) -> None:
        """A batch has succeeded."""
        self._runs.clear()
        self._batch = batch if seconds_per_request < QUICK_SECONDS else None

    def has(self, sql: str, values: Sequence[object]) -> bool:
        run = self._runs.get(_key(sql, values))
        if run is None:
            return False
        ended, rows_changed = run
        return monotonic() - ended < _RECENT_SECONDS and self._rows_changed - rows_changed <= _MAX_ROWS_CHANGED_SINCE

    def has_batch_before(self, batch: BulkWork) -> bool:
        return self._batch is not None and batch.continues(self._batch)


def _key(sql: str, values: Sequence[object]) -> int:
    """A hash, so that large values are not kept. Python gives -1 and -2 the same one, which does no harm here."""
    try:
        return hash((sql, *values))
    except TypeError:  # a bytearray
        return hash((sql, repr(values)))


class Changes:
    """The writes of the open transaction, whose effects the next leader does not have.

    statements   the SQL of each, with how often it has run
    is_complete  false if there were too many; changes of the schema are kept all the same
    """

    def __init__(self) -> None:
        self.statements: list[tuple[str, int]] = []
        self.is_complete = True
        self._characters = 0

    def add(self, parts: Sequence[tuple[str, int]], changes_only_rows: bool) -> None:
        if self.is_complete:
            self._characters += sum(len(sql) for sql, _ in parts)
            is_few = len(self.statements) + len(parts) <= _MAX_KEPT_STATEMENTS
            self.is_complete = is_few and self._characters <= _MAX_KEPT_CHARACTERS
        if self.is_complete or not changes_only_rows:
            self.statements += parts
