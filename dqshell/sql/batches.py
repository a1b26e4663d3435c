"""Combine statements of a script that the server can run in one request, above all the rows of a dump.

A dump has an INSERT for each row, and a round trip for each makes it slow. So the executor sends them in batches:

    BEGIN;
    INSERT INTO t VALUES (1);    runs alone, which makes its kind known
    INSERT INTO t VALUES (2);    this and the following ones go into one request

Statements are of one kind if they differ only in their values. The key of a kind is either a head, which is an INSERT
up to the word VALUES, or a form, such as `DELETE FROM t WHERE id = ?` (see sqltext/forms.py).

Batches must change nothing except the time. So we combine only statements that change rows inside a transaction, and
only after one of the same kind was run there alone, with all checks. If a statement of a batch fails, none is applied,
and all are run again one by one, so that the error names a single statement and its line.

To "join" INSERTs means to turn them into one INSERT with many rows, which is faster still. The "counters" are SQL
functions such as changes(), whose values depend on the statements before them. A batch that is rolled back does not
restore them, so a statement or trigger that reads them prevents batches.
"""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from ..driver import Session
from ..driver.bulk.joining import can_join, schema_of
from ..driver.bulk.pack import OneRequest
from ..errors import Error, Interrupted, TransactionLost
from ..errors.facts import Effect
from ..sqltext.counter_calls import COUNTERS, counters_called
from ..sqltext.definition import conflict_actions
from ..sqltext.forms import form_of
from ..sqltext.inserts import insert_head, is_upsert, plain_words
from ..sqltext.placeholders import parameter_names
from ..sqltext.quoting import fold
from ..sqltext.splitter import SplitStatement
from ..sqltext.statement import Statement
from ..sqltext.statement_target import StatementTarget, tables_read
from ..sqltext.tokens import spans, tokens
from ..system import clock
from ..system.interrupts import note
from .script import Item

type Run = Callable[[Statement, OneRequest], object]

# A head, and what follows it in each of the consecutive statements that share it: ("INSERT INTO t VALUES", [" (1)",
# " (2)"]). A statement without a head is a group of its own, with the head "".
type Group = tuple[str, list[str]]

_FIRST_BATCH_STATEMENTS = 16  # in the first batch of a kind
_MAX_BATCH_STATEMENTS = 2000
_MIN_BATCH_STATEMENTS = 3  # a smaller batch is not worth its cost
_MIN_INSERTS_TO_JOIN = 12  # only after so many INSERTs of a kind is it worth checking whether they can be joined

_MAX_BATCH_CHARACTERS = 1 << 17
# A server that works on one request answers nobody else, and does not vote. So a batch should take about this long.
_TARGET_BATCH_SECONDS = 0.025
_MAX_REMEMBERED_KINDS = 200
_MAX_CHANGE_CHARACTERS = 4000  # characters of a statement that is known by its form

# This pattern only finds the key under which a kind is looked up. `_kind_of` checks that it is a real head.
_up_to_values = re.compile(r"(?is)(?:INSERT|REPLACE)\b.{0,50000}?\bVALUES\b").match

# A statement with one of these words returns rows, may take long, or may see statements that were rolled back.
_NOT_IN_BATCHES = frozenset(("RETURNING", "SELECT", *map(str.upper, COUNTERS)))
# A form may have a SELECT, because all statements of that form have the same one, and the first was quick.
_NOT_IN_FORMS = (_NOT_IN_BATCHES - {"SELECT"}) | {"WITH"}
# With one of these, VALUES is followed by more than rows, or a row reads a table: 1 IN t.
_NOT_JOINED = frozenset(("CONFLICT", "UNION", "EXCEPT", "INTERSECT", "IN"))


@dataclass
class CombinedStatements:
    """A batch: statements that run together.

    texts  the SQL that is sent in place of the statements. INSERTs into one table are joined if that has the same
           effect, because a joined INSERT takes half the time
    kinds  the keys of its kinds; the time that this batch takes adjusts the size of their next batches
    done   how many statements are finished: all after a success, and 0 if they must be run again one by one. It stays
           1 if `Combiner.run` raises an error
    """

    statements: Sequence[SplitStatement]
    texts: Sequence[str]
    kinds: set[str]
    done: int = 1


class _Kind:
    """Statements that differ only in their values."""

    def __init__(self, target: StatementTarget | None, most: int) -> None:
        self.target = target
        self.most = most  # how many a batch may have; it follows the time that batches take
        self.has_upsert = False  # whether one with ON CONFLICT DO UPDATE was run alone; that may reach other tables
        self.seen = 0  # INSERTs of this kind that could have been joined so far
        self.can_join: bool | None = None  # whether several INSERTs can become one; None until that is asked


_ALONE = _Kind(None, most=0)  # the kind of all statements that must not be in a batch


class Combiner:
    """Knows which kinds of statements can be combined now, and how many of each."""

    def __init__(self) -> None:
        self._kinds: dict[str, _Kind] = {}  # by head or form
        self._is_harmless: bool | None = None  # whether the schema allows batches (see _is_hazard); None until checked
        self._alone = 0  # this many of the next statements must run one by one

    def ran(self, statement: Statement, session: Session, seconds: float) -> None:
        """Learn from a statement that was run alone, and has taken this long.

        A change of rows makes its kind known. All kinds are forgotten when the transaction ends, and after any other
        statement that is no read, because that may have changed the schema.
        """
        if not session.transaction.is_open:
            self._kinds.clear()
            self._is_harmless = None
        elif statement.changes_rows:
            key = _head(statement.sql) or _form(statement.sql)
            is_slow_query = seconds > _TARGET_BATCH_SECONDS and statement.mentions("select")
            if key and key not in self._kinds and not is_slow_query:
                if len(self._kinds) == _MAX_REMEMBERED_KINDS:
                    self._kinds.clear()
                self._kinds[key] = _kind_of(statement)
            if self._kinds.get(key, _ALONE) is not _ALONE and is_upsert(statement):
                self._kinds[key].has_upsert = True
        elif not statement.reads:
            self._kinds.clear()
            # A dump creates many tables. Searching the whole schema after each would take quadratic time.
            if statement.verb != "CREATE" or _is_hazard(statement.sql):
                self._is_harmless = None

    def next(self, items: Sequence[Item], begin: int, session: Session) -> CombinedStatements | None:
        """The items from `begin` on that can run together; None if the item at `begin` must run alone."""
        if self._alone:
            self._alone -= 1
            return None
        has_neighbour = begin + 1 < len(items) and isinstance(items[begin + 1], SplitStatement)
        if not (self._kinds and has_neighbour) or self._is_harmless is False:
            return None
        statements, groups, keys = self._collect(items, begin, len(items))
        if session.declared.has_virtual_tables:
            # A virtual table may write at the end of a batch, and overwrite changes(). So the last statement is left
            # out of the batch, and runs alone.
            statements, groups, keys = self._collect(items, begin, begin + len(statements) - 1)
        if len(statements) < _MIN_BATCH_STATEMENTS:
            return None
        try:
            with session.own_reads():
                texts = self._texts(groups, session)
        except Interrupted:  # `note` records the interrupt again, so that it stops the next statement
            note()
            texts = []
        except Error:  # the next statement causes and reports the same error
            texts = []
        if not texts:
            self._alone = len(statements) - 1
            return None
        return CombinedStatements(statements, texts, keys & self._kinds.keys())

    def _collect(
        self, items: Sequence[Item], begin: int, end: int
    ) -> tuple[list[SplitStatement], list[Group], set[str]]:
        """As many statements of known kinds as fit into a batch; the same in groups; and the keys of their kinds."""
        statements: list[SplitStatement] = []
        groups: list[Group] = []
        keys: set[str] = set()
        head = ""
        rows: list[str] = []
        most = _MAX_BATCH_STATEMENTS
        size = 0
        for place in range(begin, end):
            item = items[place]
            if not isinstance(item, SplitStatement):
                break
            text = item.text
            if not (head and text.startswith(head)):
                head = _head(text)
                key = head or _form(text)
                most = min(most, self._kinds.get(key, _ALONE).most)
                keys.add(key)
                rows = []
                groups.append((head, rows))
            size += len(text)
            if len(statements) >= most or size > _MAX_BATCH_CHARACTERS:
                break
            statements.append(item)
            rows.append(text[len(head) :])
        if not rows:  # the statement that did not fit has begun a group
            del groups[-1:]
        return statements, groups, keys

    def _texts(self, groups: list[Group], session: Session) -> list[str]:
        """The SQL to send for these statements; none if they must run one by one. Raises Error."""
        # Check what follows the heads. Statements with a form need no check, because `_has_plain_form` has checked it.
        # `words` is None if a row has a parameter, a quoted name or a comment.
        words = plain_words(";".join([";".join(rows) for head, rows in groups if head]))
        if words is None or words & _NOT_IN_BATCHES or any("\0" in "".join(rows) for _, rows in groups):
            return []
        if "UPDATE" in words and any(self._has_first_upsert(head, rows) for head, rows in groups):
            return []
        if self._is_harmless is None:
            suspects = schema_of(session).objects(mentioning=["ROLLBACK", *COUNTERS])
            self._is_harmless = not any(_is_hazard(suspect.sql) for suspect in suspects)
        if not self._is_harmless:
            return []
        # The last statement stays as it is, so that changes() counts only its rows afterwards.
        last_head, last_rows = groups[-1]
        last = last_head + last_rows.pop()
        has_only_rows = words.isdisjoint(_NOT_JOINED)
        texts = []
        for head, rows in groups:
            if len(rows) > 1 and has_only_rows and self._joins(self._kinds[head], len(rows), session):
                texts.append(head + ",".join(rows))
            else:
                texts += [head + row for row in rows]
        return [*texts, last]

    def _has_first_upsert(self, head: str, rows: list[str]) -> bool:
        """Whether one of these rows has ON CONFLICT DO UPDATE, although no such statement of its kind has run alone."""
        if not head or self._kinds[head].has_upsert:
            return False
        return any(is_upsert(Statement(head + row)) for row in rows)

    @staticmethod
    def _joins(kind: _Kind, rows: int, session: Session) -> bool:
        """Count these rows, and return whether INSERTs of this kind may become one INSERT with many rows."""
        kind.seen += rows
        if kind.can_join is None and kind.target is not None and kind.seen >= _MIN_INSERTS_TO_JOIN:
            kind.can_join = can_join(session, kind.target)
        return bool(kind.can_join)

    def run(self, batch: CombinedStatements, run: Run, session: Session) -> None:
        """Send the batch with the function `run`.

        If the batch fails, its statements are marked to be run one by one. But if the failure is an interrupt, or has
        ended the transaction, this raises Error.
        """
        begun = clock.monotonic()
        try:
            run(Statement(batch.statements[0].text), OneRequest(batch.texts))
        except TransactionLost:  # it says what became of the transaction
            raise
        except Error as error:
            if isinstance(error, Interrupted) or not session.transaction.is_open:
                raise error.amended(Effect.TRANSACTION_ROLLED_BACK) from None
            batch.done = 0
            self._alone = len(batch.statements)
            session.counters.batch_failed(error)
            return
        batch.done = len(batch.statements)
        self._adjust_sizes(batch, clock.monotonic() - begun)

    def _adjust_sizes(self, batch: CombinedStatements, seconds: float) -> None:
        """Halve the next batches after a slow one, and double them after a quick one."""
        for key in batch.kinds:
            kind = self._kinds[key]
            if kind is _ALONE:  # the statement that ended the batch
                continue
            if seconds > 2 * _TARGET_BATCH_SECONDS:
                kind.most = max(min(kind.most, batch.done) // 2, 1)
            elif seconds < _TARGET_BATCH_SECONDS:
                kind.most = max(kind.most, min(2 * batch.done, _MAX_BATCH_STATEMENTS))


def _head(sql: str) -> str:
    """An INSERT up to its values, or ""."""
    match = _up_to_values(sql)
    return match[0] if match else ""


def _form(sql: str) -> str:
    """A short UPDATE, DELETE or INSERT ... SELECT without its values, or ""."""
    if len(sql) > _MAX_CHANGE_CHARACTERS or sql[:6].upper() not in ("UPDATE", "DELETE", "INSERT"):
        return ""
    return form_of(sql)


def _kind_of(statement: Statement) -> _Kind:
    """The kind of all statements that have the same head or form as this one; _ALONE if they must not be in a batch."""
    target = statement.target
    if target is None or fold(target.schema) not in ("", "main", "temp"):  # `_texts` checks only these schemas
        return _ALONE
    # SQLite's own tables may change the schema. ROLLBACK would end the transaction, and FAIL keeps rows.
    if fold(target.name).startswith("sqlite_") or target.on_conflict in ("ROLLBACK", "FAIL"):
        return _ALONE
    if key := _head(statement.sql):
        head = insert_head(statement)
        is_known = head is not None and head.source == "VALUES" and head.end == len(key)
    else:
        is_known = _has_plain_form(statement.sql, target)
    return _Kind(target, _FIRST_BATCH_STATEMENTS) if is_known else _ALONE


def _has_plain_form(sql: str, target: StatementTarget) -> bool:
    """Whether all statements with the form of this one can be in a batch."""
    if parameter_names(sql) or any(is_comment for _, _, is_comment in spans(sql)):
        return False
    words = list(tokens(form_of(sql)))
    # A name in single quotes would be missing in the form, which then fits other tables, too.
    hides_a_table = "'" in sql[: target.end] or any("?" in names for names in tables_read(words))
    return not hides_a_table and _NOT_IN_FORMS.isdisjoint(words) and not counters_called(sql)


def _is_hazard(definition: str) -> bool:
    """Whether an object of the schema may end the whole transaction, or see statements that were rolled back."""
    return "ROLLBACK" in conflict_actions(definition) or bool(counters_called(definition))
