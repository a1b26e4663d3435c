"""Run a statement for many rows of parameters. An INSERT takes many rows at a time if that means the same."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from itertools import chain, islice
from typing import Any

from ...errors import Error, LocalProtocolError, NotApplied, Outcome, PartlyDone, ProgrammingError
from ...sqltext.quoting import fold, unquoted
from ...sqltext.statement import Statement
from ...sqltext.tokens import tokens
from ...wire.values import MAX_PARAMS, Value
from ...wording import counted
from ..bulk.batch import most_rows
from ..bulk.insert import Bulk
from ..bulk.pack import Pack
from ..quirks.releases import OURS
from ..sessions.binding import bound
from ..sessions.session import Session
from .adapting import is_sequence, plain_types, sql_parameters, sql_values

_NAME = r"(?: \"(?:[^\"]|\"\")*\" | `[^`]*` | \[[^]]*\] | [^\W\d][\w$]* )"
# An INSERT of one row that consists of parameters.
_INSERT = rf"""(?xis)
    (?P<before> \s* (?: INSERT (?:\s+OR\s+\w+)? | REPLACE ) \s+ INTO \s*
      (?: (?P<schema>{_NAME}) \s*\.\s* )? (?P<table>{_NAME}) (?: \s+AS\s+ {_NAME} )?
      \s* (?: \( \s* {_NAME} (?: \s*,\s* {_NAME} )* \s* \) )? \s* VALUES \s* )
    (?P<row> \( \s* \? (?: \s*,\s* \? )* \s* \) )
    (?P<behind> \s* (?: ON\s+CONFLICT\b [^?:@$\#]* )? )"""

# Several rows in one statement differ from several statements in three ways. A subquery is evaluated only once.
# Functions that count changes see the end of a statement. And foreign keys are checked at its end, when a later row, a
# trigger or a conflict clause may have mended what a row broke.
_ONCE = frozenset(("select", "in", "changes", "total_changes", "last_insert_rowid"))
_DIFFERS = f"""
    SELECT 1 FROM {{schema}} AS s WHERE s.tbl_name = ?1 COLLATE NOCASE AND s.name NOT GLOB '{OURS}*'
        AND (s.type IN ('trigger', 'view') OR s.sql LIKE '%changes%(%)%' AND s.sql LIKE '%DEFAULT%changes%')
    UNION ALL
    SELECT 1 FROM {{schema}} AS s, pragma_foreign_key_list(s.name) AS k
    WHERE s.type = 'table' AND s.sql LIKE '%REFERENCES%'
        AND (s.name = ?1 COLLATE NOCASE) + (k."table" = ?1 COLLATE NOCASE) + (?2 OR EXISTS (
            SELECT 1 FROM {{schema}} WHERE name = ?1 COLLATE NOCASE AND sql LIKE '%CONFLICT%REPLACE%')) >= 2
    LIMIT 1"""
_WITH_TEMPORARY = "(SELECT * FROM sqlite_master UNION ALL SELECT * FROM sqlite_temp_master)"
_FEW = 4  # rows that take less time one by one than the question whether they can be joined


class ManyRows:
    """Runs `statement` for each of some rows. `changed` counts the rows of the table that were changed.

    Inside a transaction, an error leaves some rows behind, which the caller rolls back. Outside, rows are applied in
    batches, or one by one if it is no INSERT; an error leaves those before it, and says so.

    `receive` is called before anything is sent, because the iterator of the rows may have left a result unread.
    """

    def __init__(self, session: Session, statement: Statement, receive: Callable[[], None]) -> None:
        if not statement.changes_rows or statement.returning:
            raise ProgrammingError("executemany runs INSERT, REPLACE, UPDATE and DELETE, without RETURNING")
        self.statement = statement
        self._session = session
        self._receive = receive
        self._alone = 0  # rows of the table that single statements changed
        self._bulk: Bulk | None = None
        self._width = self._most = 0  # values in a row, and rows in a statement
        self._taken: list[Value] = []  # of rows that are in no pack yet
        self._failure: BaseException | None = None  # of `flush`, which the iterator may have caught

    @property
    def changed(self) -> int:
        return self._alone + (self._bulk.applied if self._bulk else 0)

    def run(self, rows: Iterable[Any]) -> None:
        """Raises Error, and whatever the iterator raises."""
        is_part = self._session.transaction.is_open
        try:
            try:
                self._run(rows, is_part)
            except Exception:
                if not is_part and self._failure is None:
                    self.flush()  # the rows before one that cannot be sent
                raise
            self.flush()
        except Error as error:
            if is_part or not self.changed:
                raise
            raise after_changes(error, f"{counted(self.changed, 'row')} changed") from None

    def _run(self, rows: Iterable[Any], is_part: bool) -> None:
        left = iter(rows)
        is_list = isinstance(rows, (list, tuple))
        insert = re.compile(_INSERT).fullmatch(self.statement.sql)
        if insert is None or insert["row"].count("?") > MAX_PARAMS or (is_list and len(rows) <= _FEW):  # type: ignore[arg-type]
            self._one_by_one(left)
            return
        if is_part and not self._session.transaction.blocks_others:
            self._one_by_one(islice(left, 1))  # a transaction that reads first may be unable to write
        self._receive()
        self._width = insert["row"].count("?")
        self._most = most_rows(self._width) if self._may_join(insert) else 1
        self._bulk = Bulk(self._session, around=(insert["before"], insert["behind"]), width=self._width, careless=True)
        if not is_list:
            self._take(left)
            return
        while some := list(islice(left, self._most)):
            try:
                self._taken = self._values(some)
            except Exception:
                self._take(iter(some))  # up to the bad one
            self._send()

    def _one_by_one(self, rows: Iterator[Any]) -> None:
        for row in rows:
            values = sql_parameters(self.statement.sql, row)
            self._receive()
            self._alone += self._session.run(self.statement, values, is_repeated=True).rows_affected or 0

    def _may_join(self, insert: re.Match[str]) -> bool:
        """Whether one INSERT of several rows certainly does the same as one for each of them."""
        words = {fold(unquoted(word)) for word in tokens(insert["behind"])}
        if words & _ONCE or fold(unquoted(insert["schema"] or "main")) not in ("main", "temp"):
            return False
        session = self._session
        overwrites = "update" in words or "REPLACE" in tokens(insert["before"])
        question = _DIFFERS.format(schema=_WITH_TEMPORARY if session.temporary.are_there else "sqlite_master")
        unconfirmed = session.reads.unconfirmed
        differs = session.run(question, [unquoted(insert["table"]), overwrites]).fetchall()
        session.reads.unconfirmed = unconfirmed  # the program sees nothing of this answer
        return not differs

    def _values(self, rows: list[Any]) -> list[Value]:
        if not all(map(is_sequence, {*map(type, rows)})) or {*map(len, rows)} != {self._width}:
            raise ProgrammingError(f"each row must be a sequence of {counted(self._width, 'value')}")
        return sql_values(chain.from_iterable(rows))

    def _take(self, rows: Iterator[Any]) -> None:
        """Copy each row when it is given, because an iterator may reuse it."""
        sql, full = self.statement.sql, self._most * self._width
        are_plain = plain_types().issuperset
        for row in rows:
            if not (type(row) is tuple and len(row) == self._width and are_plain(map(type, row))):
                row = bound(sql, sql_parameters(sql, row))
            self._taken += row
            if len(self._taken) == full or self._failure is not None:
                self._send()

    def flush(self) -> None:
        """Send all rows that were given so far, so that the next statement sees them. Raises Error."""
        self._send(is_all=True)

    def _send(self, is_all: bool = False) -> None:
        if self._failure is not None:
            raise self._failure
        if self._bulk is None:
            return
        try:
            self._receive()
            if self._taken:
                pack, self._taken = Pack(self._taken, self._width, int), []
                with suppress(LocalProtocolError):  # reported when the row is inserted
                    pack.encode()  # that is needed anyway, and tells the size
                self._bulk.extend(pack)
            if is_all:
                self._bulk.flush()
        except BaseException as error:
            self._failure = error
            raise


def after_changes(error: Error, what: str) -> Error:
    """The error of a call whose earlier part is applied. `what` describes that part."""
    if isinstance(error, NotApplied):  # which programs answer by running everything again
        error = PartlyDone(error.message, code=error.code, node=error.node, statement=error.statement)
        error.survives = False
    error.message += f"; applied before that: {what}"
    error.stays = True
    if error.outcome is not Outcome.UNKNOWN:
        error.outcome, error.advice = Outcome.APPLIED, "Run only the rest again."
    return error
