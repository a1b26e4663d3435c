"""Combine statements of a script that the server can run in one request, above all the rows of a dump.

This must change nothing except the time. So we combine only statements that change rows inside a transaction, and only
after one of the same kind was run there alone, with all checks. If one of them fails, none is applied, and all are run
again one by one, so that the error names a single statement and its line.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from time import monotonic

from ..driver import Session
from ..driver.bulk.pack import OneRequest
from ..driver.sessions.transaction import Transaction
from ..errors import Error, Interrupted, TransactionLost
from ..sqltext.patterns import STRING_RUN
from ..sqltext.splitter import SplitStatement
from ..sqltext.statement import Statement
from .script import Item

Run = Callable[[Statement, OneRequest], object]

# The first batch of a kind, the largest, and the smallest that pays.
_FIRST, _MOST, _LEAST = 16, 2000, 3
_SIZE = 1 << 17  # characters in a batch
# A server that works on one request answers nobody else, and does not vote. So a batch should take about this long.
_QUICK = 0.025  # seconds
_KINDS = 200  # number of kinds that are remembered

_NAME = r"""(?!["'`\[]?sqlite_)(?:\w+|"[^"]+")"""
_insert = re.compile(
    rf"(?i)(?:INSERT(?:\s+OR\s+(?:REPLACE|IGNORE|ABORT))?|REPLACE)\s+INTO\s+{_NAME}\s*(?:\([^()]*\)\s*)?VALUES"
).match
_change = re.compile(rf"(?i)(?:UPDATE|DELETE\s+FROM)\s+{_NAME}\s").match
_value = re.compile(rf"{STRING_RUN}|\b[0-9][\w.]*").sub
_LONGEST_CHANGE = 500  # characters

# Outside of text literals, these may be a parameter, hide something, return rows, take long, or depend on earlier
# statements that were rolled back.
_MARKS = ("?", ":", "@", "$", "#", '"', "`", "[", "--", "/*", "returning", "select", "changes", "last_insert_rowid")

# The same in the schema, and anything that ends the whole transaction.
_HAZARDS = """SELECT count(*) FROM sqlite_master WHERE sql LIKE '%rollback%'
    OR sql LIKE '%last_insert_rowid%' OR replace(sql, ' ', '') LIKE '%changes()%'"""


class CombinedStatements(SplitStatement):
    """Statements that run together. Its `text` and `line` are those of the first one.

    `texts` have the same effect: INSERTs into one table become one with many rows, which takes half the time. `done`:
    how many statements are finished. After a failure, that is 0, or 1 if there is nothing to roll back to.
    """

    def __init__(self, statements: Sequence[SplitStatement], texts: Sequence[str], kinds: set[str]) -> None:
        first = statements[0]
        super().__init__(first.text, first.line)
        self.statements = statements
        self.texts = texts
        self.kinds = kinds
        self.done = 1


class Batches:
    """Knows which kinds of statements can be combined now, and how many of each."""

    def __init__(self) -> None:
        self._most: dict[str, int] = {}  # by kind
        self._is_harmless: bool | None = None  # whether the schema allows batches, once that was checked
        self._alone = 0  # this many of the next statements must run one by one

    def ran(self, statement: Statement, session: Session) -> None:
        """A statement was run alone."""
        if not session.transaction.is_open or not (statement.reads or statement.changes_rows):
            self._most.clear()
            self._is_harmless = None
        elif (
            statement.changes_rows and (kind := _head(statement.sql) or _form(statement.sql)) and kind not in self._most
        ):
            if len(self._most) == _KINDS:
                self._most.clear()
            self._most[kind] = _FIRST

    def next(self, items: Sequence[Item], begin: int, session: Session) -> CombinedStatements | None:
        """The items from `begin` on that can run together, or None."""
        if self._alone:
            self._alone -= 1
            return None
        if not self._most or self._is_harmless is False:
            return None
        found: list[SplitStatement] = []
        parts: list[tuple[str, list[str]]] = []  # for each INSERT, its rows; other statements have no common beginning
        kinds: set[str] = set()
        head = ""
        rows: list[str] = []
        most, size = _MOST, 0
        for place in range(begin, len(items)):
            item = items[place]
            if not isinstance(item, SplitStatement):
                break
            text = item.text
            if not (head and text.startswith(head)):
                head = _head(text)
                kind = head or _form(text)
                most = min(most, self._most.get(kind, 0))
                kinds.add(kind)
                rows = []
                parts.append((head, rows))
            size += len(text)
            if len(found) >= most or size > _SIZE:
                break
            found.append(item)
            rows.append(text[len(head) :])
        if len(found) < _LEAST:
            return None
        if self._is_harmless is None:
            unconfirmed = session.reads.unconfirmed
            try:
                self._is_harmless = session.run(_HAZARDS).fetchall() == [(0,)]
            except Error:  # the next statement causes and reports the same error
                self._alone = len(found) - 1
                return None
            session.reads.unconfirmed = unconfirmed  # the user sees nothing of this answer
        together = ";".join([";".join(rows) for _, rows in parts])
        code = "".join(together.split("'")[::2]).lower()  # without text literals, if nothing else can contain a quote
        if not self._is_harmless or "\0" in together or any(mark in code for mark in _MARKS):
            self._alone = len(found) - 1
            return None
        if "conflict" in code:
            texts = [f"{head}{row}" for head, rows in parts for row in rows]
        else:
            texts = [head + ",".join(rows) for head, rows in parts if rows]
        return CombinedStatements(found, texts, kinds & self._most.keys())

    def run(self, batch: CombinedStatements, run: Run, transaction: Transaction) -> None:
        """Run the batch, or arrange that its statements run one by one. Raises Error if the transaction has ended."""
        begun = monotonic()
        try:
            run(Statement(batch.text), OneRequest(batch.texts))
        except Error as error:
            if isinstance(error, Interrupted) or not transaction.is_open:
                if not isinstance(error, TransactionLost):
                    error.message += "; this ended the transaction, and all of it was rolled back"
                raise
            batch.done, self._alone = 0, len(batch.statements)
            return
        batch.done = len(batch.statements)
        self._learn(batch, monotonic() - begun)

    def _learn(self, batch: CombinedStatements, seconds: float) -> None:
        for kind in batch.kinds:
            most = self._most[kind]
            if seconds > 2 * _QUICK:
                self._most[kind] = max(min(most, batch.done) // 2, 1)
            elif seconds < _QUICK:
                self._most[kind] = max(most, min(2 * batch.done, _MOST))


def _head(sql: str) -> str:
    """An INSERT up to its values."""
    found = _insert(sql)
    return found[0] if found else ""


def _form(sql: str) -> str:
    """An UPDATE or DELETE without its values."""
    return _value("?", sql) if len(sql) <= _LONGEST_CHANGE and _change(sql) else ""
