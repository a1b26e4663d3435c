"""PEP 249 (DB-API 2.0) over a Session: connections with transactions, and cursors.

Transactions are those of Python's sqlite3 with its argument `autocommit`. If it is False, the first statement begins
one, which lasts until `commit` or `rollback`. If it is True, only BEGIN does. After a transaction was lost with its
leader, every statement raises TransactionLost until `rollback`.

A node sends one result at a time. So before the next statement, the unread rows of the last one are read into memory.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import date, datetime, time
from itertools import chain, islice
from operator import length_hint
from threading import RLock
from time import localtime
from typing import Any, NoReturn, TypeVar

from .. import errors
from ..errors import Error, InterfaceError, NotApplied, Outcome, ProgrammingError
from ..interrupts import sleep
from ..wire.values import Value
from .configured import choose, credentials, dialer, usable
from .many_rows import ManyRows, sql_parameters
from .network import Limits, Network
from .reply import Result
from .servers import LOSES_RETURNING
from .session import Session
from .statement import BEGIN, COMMIT, ROLLBACK, Statement, with_few_parameters

Row = tuple[Value, ...]
Parameters = Sequence[object] | Mapping[str, object]
T = TypeVar("T")


class Warning(Exception):
    """Never raised. PEP 249 demands the name."""


class InternalError(errors.DatabaseError):
    """Never raised. PEP 249 demands the name."""


# In SQLite, a value has a type, and a column has none. So these are equal to nothing in a cursor's `description`.
STRING, BINARY, NUMBER, DATETIME, ROWID = str, bytes, float, datetime, int
Date, Time, Timestamp, Binary = date, time, datetime, bytes
DateFromTicks, TimestampFromTicks = date.fromtimestamp, datetime.fromtimestamp


def TimeFromTicks(ticks: float) -> time:  # noqa: N802
    return time(*localtime(ticks)[3:6])


def connect(
    servers: str | Sequence[str] = "", database: str | None = None, *, autocommit: bool = False, **settings: object
) -> Connection:
    """Connect to the leader of a cluster.

    `servers`: addresses, a DSN, or the name of a cluster, like "prod". `settings`: those of a cluster in the
    configuration file, like `exactly_once=True`. What is not given is looked up as for the command line. Raises Error.
    """
    if database is not None:
        settings["database"] = database
    chosen = choose(servers if isinstance(servers, str) else ",".join(servers), settings)
    name = chosen.text("database")
    if not name:
        raise InterfaceError("no database was named", advice='Name it, as in connect("10.0.0.1:9001", "library").')
    addresses = usable(chosen.servers())
    step = chosen.seconds("timeout")
    dial = dialer(chosen, credentials(chosen), addresses)
    session = Session(
        addresses,
        name,
        limits=Limits(step, chosen.seconds("wait"), chosen.seconds("busy_timeout")),
        network=Network(step, dial, chosen.text("transport") or ""),
        same_cluster_only=True,
        readonly=chosen.flag("read_only"),
        exactly_once=chosen.flag("exactly_once"),
        create=None if chosen["create"] is None else chosen.flag("create"),
    )
    session.connect()
    return Connection(session, autocommit)


_ALONE = frozenset(("", "PRAGMA", "VACUUM", "ATTACH", "DETACH"))  # statements that begin no transaction


class Connection:
    """A connection. Use it from one thread at a time. Its `session` can do what PEP 249 does not know."""

    Warning, InternalError = Warning, InternalError
    Error, InterfaceError, DatabaseError = errors.Error, errors.InterfaceError, errors.DatabaseError
    DataError, OperationalError, IntegrityError = errors.DataError, errors.OperationalError, errors.IntegrityError
    ProgrammingError, NotSupportedError = errors.ProgrammingError, errors.NotSupportedError
    isolation_level = row_factory = text_factory = property()  # of sqlite3: setting one must fail, not be ignored

    def __init__(self, session: Session, autocommit: bool = False) -> None:
        self.session = session
        self.is_supervised = False  # run_transaction ends the transaction, and nobody else
        self._autocommit = autocommit
        self._arriving: _Unfetched | None = None
        self._is_closed = False
        self._lock = RLock()

    def __enter__(self) -> Connection:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        """Commit, or after an exception roll back. As in sqlite3, the connection stays open."""
        if kind is None:
            self.commit()
        else:
            self.rollback()

    @property
    def autocommit(self) -> bool:
        """Whether each statement is applied at once. Setting it commits an open transaction."""
        return self._autocommit

    @autocommit.setter
    def autocommit(self, on: bool) -> None:
        if on != self._autocommit:
            self.commit()
        self._autocommit = on

    @property
    def in_transaction(self) -> bool:
        """Whether a transaction is open, or was lost and not rolled back yet."""
        return self.session.transaction.is_open or self.session.transaction.is_lost

    @property
    def has_returning(self) -> bool:
        """Whether the connected server runs statements with RETURNING."""
        return not self.session._state.link.kind.may(LOSES_RETURNING)

    def cursor(self) -> Cursor:
        self._check()
        return Cursor(self)

    def execute(self, sql: str, parameters: Parameters = ()) -> Cursor:
        """Run a statement with a new cursor."""
        return self.cursor().execute(sql, parameters)

    def executemany(self, sql: str, rows: Iterable[Parameters]) -> Cursor:
        """Run a statement for many rows with a new cursor."""
        return self.cursor().executemany(sql, rows)

    def commit(self) -> None:
        """Commit the transaction, if there is one. Raises TransactionLost if it was lost."""
        self._check()
        if self.in_transaction:
            self.run(Statement(COMMIT))

    def rollback(self) -> None:
        """Roll back the transaction, if there is one."""
        self._check()
        if self.in_transaction:
            self._arriving = None  # the session gives up these rows
            self.run(Statement(ROLLBACK))

    def close(self) -> None:
        """Disconnect. This rolls back an open transaction."""
        self._is_closed = True
        self.session.close()

    def _check(self) -> None:
        if self._is_closed:
            raise InterfaceError("the connection is closed")

    def _receive(self) -> None:
        if self._arriving is not None:
            self._arriving.receive()
            self._arriving = None

    def _taken(self, rows: Iterable[Parameters]) -> Iterator[Parameters]:
        """Copy each row when it is given. An iterator may reuse its row, or run queries on this connection."""
        for row in rows:
            self._receive()
            yield sql_parameters(row)
        self._receive()

    def _prepare(self, statement: Statement) -> None:
        """Get ready for a statement: receive what is left of the last result, and begin a transaction if necessary."""
        self._check()
        ends = statement.control in (BEGIN, COMMIT, ROLLBACK)
        if self.is_supervised and ends:
            raise ProgrammingError(f"run_transaction begins and ends the transaction, so {statement.verb} is refused")
        self._receive()
        transaction = self.session.transaction
        if self._autocommit or transaction.is_open or (transaction.is_lost and not transaction.unbegun):
            return
        if not ends and statement.verb not in _ALONE:
            writes = statement.lasts and not statement.control
            self.session.run("BEGIN IMMEDIATE" if writes else BEGIN)  # waits for another writer here, and not later

    @contextmanager
    def prepared(self, statement: Statement) -> Iterator[None]:
        """While a statement runs, refuse those of other threads, which would read its answers."""
        if not self._lock.acquire(blocking=False):
            raise ProgrammingError(
                "another thread is running a statement on this connection; this one was not run",
                advice="Let each thread connect, or use a pool.",
            )
        try:
            self._prepare(statement)
            yield
        finally:
            self._lock.release()

    def run(self, statement: Statement, values: Any = ()) -> tuple[Result, _Unfetched | None]:
        """Run a statement for a cursor. Returns the result, and its rows if it has any."""
        with self.prepared(statement):
            result = self.session.run(statement, values)
        if result.columns is None:
            return result, None
        self._arriving = rows = _Unfetched(chain.from_iterable(result.pages))
        return result, rows


class _Unfetched:
    """The rows of a result that are `left`. If nobody wants them any more, they are not kept."""

    __slots__ = ("is_wanted", "left")

    def __init__(self, left: Iterator[Row]) -> None:
        self.left = left
        self.is_wanted = True

    def receive(self) -> None:
        """Receive all of them, so that the node can answer something else."""
        rows: list[Row] = []
        try:
            if self.is_wanted:
                rows.extend(self.left)
            else:
                deque(self.left, maxlen=0)
            self.left = iter(rows)
        except Error as error:
            self.left = chain(rows, map(_raise, (error,)))


def _raise(error: Error) -> NoReturn:
    raise error


class Cursor:
    """A cursor. Its rows arrive as they are fetched."""

    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        self.arraysize = 1
        self.lastrowid: int | None = None
        self._rows: _Unfetched | None = None
        self._is_closed = False
        self._begin()

    def _begin(self) -> None:
        if self._is_closed:
            raise InterfaceError("the cursor is closed")
        self._drop_rows()
        self.description: tuple[tuple[Any, ...], ...] | None = None
        self.rowcount = -1

    def _drop_rows(self) -> None:
        if self._rows is not None:
            self._rows.is_wanted = False
        self._rows = None

    __del__ = _drop_rows

    def execute(self, sql: str, parameters: Parameters = ()) -> Cursor:
        """Run a statement. Raises an Error whose `outcome` says what became of it."""
        self._begin()
        sql, values = with_few_parameters(sql, sql_parameters(parameters))
        statement = Statement(sql)
        result, self._rows = self.connection.run(statement, values)
        if self._rows is not None:
            self.description = tuple([(name, *[None] * 6) for name in result.columns or ()])
            if statement.returning:  # one row for each that was changed
                self._rows.receive()
                self.rowcount = length_hint(self._rows.left)
        elif result.rows_affected is not None:
            self.rowcount, self.lastrowid = result.rows_affected, result.last_insert_id
        return self

    def executemany(self, sql: str, rows: Iterable[Parameters]) -> Cursor:
        """Run an INSERT, REPLACE, UPDATE or DELETE for each of these rows of parameters.

        Inside a transaction, it applies all of them or none. With `autocommit`, an error leaves the rows before it, and
        `rowcount` tells how many. Raises Error.
        """
        self._begin()
        session = self.connection.session
        work = ManyRows(session, Statement(sql))
        with self.connection.prepared(work.statement):
            is_part = session.transaction.is_open
            try:
                if is_part:
                    session.run("SAVEPOINT dqshell_rows")
                work.run(rows if isinstance(rows, (list, tuple)) else self.connection._taken(rows))
            except BaseException:
                if is_part and session.transaction.is_open:
                    session.run("ROLLBACK TO dqshell_rows")
                    work.changed = 0
                raise
            finally:
                self.rowcount = work.changed
                if is_part and session.transaction.is_open:
                    session.run("RELEASE dqshell_rows")
        return self

    def _left(self) -> Iterator[Row]:
        if self._rows is None:
            raise ProgrammingError("there are no rows to fetch: the last statement returned none")
        return self._rows.left

    def __iter__(self) -> Cursor:
        return self

    def __next__(self) -> Row:
        return next(self._left())

    def fetchone(self) -> Row | None:
        """The next row, or None after the last one."""
        return next(self._left(), None)

    def fetchmany(self, size: int | None = None) -> list[Row]:
        """The next `size` rows, or by default `arraysize`."""
        return list(islice(self._left(), self.arraysize if size is None else size))

    def fetchall(self) -> list[Row]:
        """All rows that are left."""
        return list(self._left())

    def close(self) -> None:
        self._drop_rows()
        self._is_closed = True

    def setinputsizes(self, sizes: object) -> None:
        """Do nothing, as PEP 249 allows."""

    def setoutputsize(self, size: object, column: object = None) -> None:
        """Do nothing, as PEP 249 allows."""


# How often a transaction is tried, and how many connections may die during it, because its statements may be what kills
# the nodes.
_ATTEMPTS, _DEATHS = 6, 2


def run_transaction(connection: Connection, function: Callable[[Connection], T]) -> T:
    """Call `function(connection)` in a transaction, commit it, and return what the function returned.

    If the transaction was lost with its leader and certainly not applied, the function is called again. Raises whatever
    it raises, after a rollback, and OutcomeUnknown if nothing tells whether the COMMIT was applied.
    """
    if connection.in_transaction:
        raise ProgrammingError("a transaction is open already; commit it or roll it back first")
    attempts = deaths = 0
    while True:
        try:
            connection.execute("BEGIN IMMEDIATE")  # so that no other writer comes between a read and a write
            connection.is_supervised = True
            try:
                result = function(connection)
            finally:
                connection.is_supervised = False
            connection.commit()
            return result
        except NotApplied as error:
            connection.rollback()
            attempts += 1
            deaths += error.code is None
            if error.outcome is not Outcome.NOT_APPLIED or attempts == _ATTEMPTS or deaths == _DEATHS:
                raise
            sleep(0.02 * attempts)
        except BaseException:
            connection.rollback()
            raise
