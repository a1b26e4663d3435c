"""Insert the rows of one batch inside a transaction, and find those among them that cannot be inserted.

A batch is a list of packs, and a pack is the rows of one INSERT (see pack.py). If an INSERT of 100 rows violates a
constraint, the server does not say which row is bad. So insert.py first sends a batch without precautions. If that
fails, it sends the rows again as a "careful" insert: each INSERT gets a savepoint, and one that fails is rolled back
and tried in halves. For a pack of 8 rows, of which the sixth is bad:

    1-8 fails, 1-4 is inserted, 5-8 fails, 5-6 fails, 5 is inserted, 6 is rejected, 7-8 is inserted

After a pack in which more than a quarter of the rows were bad, the next pack is tried row by row.
"""

import os
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import Any

from ...errors import DataError, Error, IntegrityError, ProgrammingError
from ...errors.classes import LocalProtocolError
from ...sqltext.statement import Statement
from ...wire.messages import Result
from ...wire.values import MAX_PARAMS, Value
from ..node.connection import Connection
from ..node.exchange import Patience
from ..quirks.releases import COUNTS_IN_A_BYTE, identify
from ..sessions.binding import BulkWork
from ..sessions.session import Session
from .pack import Pack
lazy from ..quirks.many_parameters import with_values

type Row = Sequence[Value]


MAX_CAREFUL_BATCH_ROWS = 500  # limit of a batch with bad rows, which may be tried one by one while other writers wait

# In a row, this random blob stands for the default of its column, and a CASE in the INSERT replaces it. SQLite has no
# DEFAULT in VALUES, and leaving out such columns could take a separate statement and request for each row.
DEFAULT = os.urandom(16)

# Errors that concern one row only.
_ROW_ERRORS = (ProgrammingError, IntegrityError, DataError, LocalProtocolError)

_SAVEPOINT = "dqshell_row"

_MAX_SHORT_VALUES = 2000  # in one statement; more of them would save next to no time
_MAX_KEPT_STATEMENTS = 64  # a pipe may deliver its rows in packs of any size


def most_rows(width: int) -> int:
    """How many rows of `width` values fit into one statement on any server."""
    return max(MAX_PARAMS // width, 1)


def most_short_rows(width: int) -> int:
    """The same for a server that takes more than MAX_PARAMS, if the rows are short and quick to insert."""
    return max(min(_MAX_SHORT_VALUES // width, MAX_CAREFUL_BATCH_ROWS), 1)


@dataclass(eq=False)
class RejectedRow:
    """A row that could not be inserted: its origin as given to `Bulk.add`, its values, and the reason."""

    origin: Any
    row: Row
    error: Error

    @property
    def line(self) -> int:
        """The row's line in a file. For such a row, `origin` is a tuple that begins with the line."""
        return self.origin[0]  # type: ignore[no-any-return]


class BadRow(Exception):
    """A row cannot be inserted, and the transaction is not applied."""

    def __init__(self, error: Error) -> None:
        self.error = error


class InsertStatement(BulkWork):
    """The INSERT statement for any number of rows. Every server takes `most` of them.

    `around` is the SQL before and after the rows, and `width` the number of values in a row. `meanwhile` does some of
    the caller's work while the server is busy. `defaults` has, by position, the SQL that replaces the value DEFAULT.
    `row` returns the SQL of a row by its number, counted from 0, if that is not just a question mark for each value.
    """

    def __init__(
        self,
        around: tuple[str, str],
        width: int,
        meanwhile: Callable[[], bool] | None,
        defaults: Mapping[int, str],
        row: Callable[[int], str] | None = None,
    ) -> None:
        self._meanwhile = meanwhile
        self._to_encode: deque[Pack] = deque()  # packs that can be encoded while we wait for an answer
        self._to_send: deque[Pack] = deque()  # packs for the running statement, with equal numbers of rows
        self.width = width
        self.most = most_rows(width)
        # The numbers of rows that occur when a full statement is halved again and again, rounded down and up: for 51
        # rows, these are 51, 25, 26, 12, 13 and so on. Statements of these sizes recur, so they are worth preparing.
        self._usual = {rows for half in range(8) for rows in (self.most >> half, -(-self.most >> half))}
        self._usual.add(most_short_rows(width))
        self._before, self._behind = around
        self._defaults = defaults
        self._given_row = row
        self.is_bad = False  # over a quarter of the last pack was bad, so the next one is tried row by row
        self.changed = 0  # rows changed by the last run
        self._statements: dict[int, Statement] = {}  # the INSERT for each number of rows

    def sql(self, rows: int) -> str:
        """The statement for this many rows."""
        return self._before + ",".join(map(self._given_row or self._row, range(rows))) + self._behind

    def samples(self) -> list[tuple[str, int]]:
        """Statements that must compile for any row to succeed, each with the number of its parameters."""
        return [(self.sql(1), self.width)]

    def _row(self, number: int) -> str:
        values = ["?"] * self.width
        for place, default in self._defaults.items():
            value = f"?{number * self.width + place + 1}"
            values[place] = f"CASE {value} WHEN x'{DEFAULT.hex()}' THEN {default} ELSE {value} END"
        return f"({','.join(values)})"

    def run(self, session: Session, packs: Sequence[Pack]) -> None:
        """Insert these rows. Consecutive packs with equal numbers of rows share one statement.

        The session gets this object in place of parameters. It checks the statement as usual, and then calls `send`.
        """
        self._to_encode = deque(pack for pack in packs if not pack.is_encoded)
        self.changed = 0
        for count, same_size in groupby(packs, lambda pack: pack.count):
            if count not in self._statements:
                if len(self._statements) == _MAX_KEPT_STATEMENTS:
                    self._statements.clear()
                self._statements[count] = Statement(self.sql(count))
            self._to_send = deque(same_size)
            self.requests = len(self._to_send)  # tells the session how many requests this work takes
            session.run(self._statements[count], self)

    def send(self, connection: Connection, statement: Statement, reply_timeout: Callable[[], Patience]) -> None:
        """Run the statement for each pack.

        If the database is locked (Busy), the session calls this again, and it goes on with the pack that was refused.
        """
        while self._to_send:
            self._send_next(connection, statement.sql, self._to_send[0], reply_timeout)

    def _send_next(self, connection: Connection, sql: str, pack: Pack, reply_timeout: Callable[[], Patience]) -> None:
        """Send the first pack of `_to_send`, and remove it from there once it is inserted.

        `exec_again` keeps the statement prepared for later packs, and `exec` does not.
        """
        params = pack.encode()
        if len(params) > MAX_PARAMS and identify(connection).may(COUNTS_IN_A_BYTE):  # the server would miscount them
            answer = self._send_literals(connection, sql, pack, reply_timeout)
        else:
            # The last few rows of a batch can be any number, so preparing a statement for them does not pay.
            execute = connection.exec_again if pack.count in self._usual else connection.exec
            answer = execute(sql, params, self._work_while_waiting, reply_timeout())
        self.changed += answer.rows_affected
        self._to_send.popleft()

    def _send_literals(
        self, connection: Connection, sql: str, pack: Pack, reply_timeout: Callable[[], Patience]
    ) -> Result:
        return connection.exec(with_values(sql, pack.values, None), reply_timeout=reply_timeout())

    def _work_while_waiting(self) -> bool:
        """Encode the next pack, or else do some of the caller's work. Returns whether more may be left to do."""
        while self._to_encode:
            pack = self._to_encode.popleft()
            if not pack.is_encoded:
                try:
                    pack.encode()
                except LocalProtocolError:  # reported when these rows are inserted
                    pass
                return True
        return self._meanwhile is not None and self._meanwhile()


class Batch:
    """Rows that are committed together. If it `stops`, nothing is inserted after the first bad row."""

    def __init__(self, session: Session, insert: InsertStatement, packs: Sequence[Pack], stops: bool) -> None:
        # Is called after each statement of a careful insert, and raises IntegrityError if one of its rows is bad.
        self.check: Callable[[Pack], None] | None = None
        self._session = session
        self._insert = insert
        self._packs = packs
        self._stops = stops
        self.sent = 0  # the rows that the server has accepted; bad ones do not count
        self.inserted = 0  # those of them that are in the table afterwards
        self.bad: dict[tuple[int, int], Error] = {}  # the error of each bad row, by (index of pack, index of row)
        self.fell_short = False  # only self_references.py sets it: good rows before the bad one were not inserted
        self._is_saved = False  # whether there is a savepoint before the current rows

    def rejected(self) -> Iterator[RejectedRow]:
        """The bad rows, in order."""
        for (number, place), error in sorted(self.bad.items()):
            pack = self._packs[number]
            yield RejectedRow(pack.origin(place), pack.row(place), error)

    def insert(self, careful: bool) -> None:
        """Insert all rows, or with `careful` all except the bad ones. Raises BadRow."""
        self.sent = self.inserted = 0
        self.bad = {}
        self._is_saved = False
        if not careful:
            try:
                self._insert.run(self._session, self._packs)
            except _ROW_ERRORS as error:
                raise BadRow(error) from None
            self.sent = sum([pack.count for pack in self._packs])
            self.inserted = self._insert.changed
            return
        for number, pack in enumerate(self._packs):
            before = len(self.bad)
            step = 1 if self._insert.is_bad else pack.count
            for first in range(0, pack.count, step):
                self._insert_carefully(number, first, step)
            self._insert.is_bad = len(self.bad) - before > pack.count // 4
        self._release()

    def _insert_carefully(self, number: int, first: int, count: int) -> None:
        """Insert `count` rows of the pack `number`, from the row `first` on. If that fails, try each half alone."""
        if self.bad and self._stops:
            return
        error = self._attempt(self._packs[number].part(first, count))
        if error is None:
            self.sent += count
            self.inserted += self._insert.changed
        elif count == 1:
            self.bad[number, first] = error
        else:
            half = count // 2
            self._insert_carefully(number, first, half)
            self._insert_carefully(number, first + half, count - half)

    def _attempt(self, pack: Pack) -> Error | None:
        """Insert all of these rows or none, regardless of conflict clauses and triggers. Returns the error, if any."""
        session = self._session
        try:
            pack.encode()
            if not self._is_saved:
                session.run(f"SAVEPOINT {_SAVEPOINT}")
                self._is_saved = True
            self._insert.run(session, [pack])
            if self.check:
                self.check(pack)
        except _ROW_ERRORS as error:
            if not session.transaction.is_open:  # the error has rolled back the whole transaction
                raise BadRow(error) from None
            if self._is_saved:
                session.run(f"ROLLBACK TO {_SAVEPOINT}")
            return error.with_traceback(None)  # the traceback would keep all these rows in memory
        self._release()
        return None

    def _release(self) -> None:
        if self._is_saved:
            self._session.run(f"RELEASE {_SAVEPOINT}")
        self._is_saved = False
