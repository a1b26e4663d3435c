"""PEP 249 (DB-API 2.0) over a Session: connections with transactions, and cursors.

The first write begins a transaction, which lasts until `commit` or `rollback`; beginning.py has the exact rules.
With `autocommit`, only an explicit BEGIN begins a transaction. After a transaction was lost with its leader, every
statement raises TransactionLost until `rollback`.

A node sends one result at a time. So before the next statement, the unread rows of the last one are read into memory.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import nullcontext
from itertools import islice
from os import getpid
from threading import RLock
from typing import Any
from warnings import warn

from ... import errors
from ...config.setting_keys import FLAG
from ...errors import BusySnapshot, ConfigurationError, Error, InterfaceError, ProgrammingError, Refused
from ...errors.facts import Effect
from ...sqltext.statement import BEGIN, COMMIT, ROLLBACK, Statement, parsed, statements
from ...wording import counted
from ..node.connection import Connection
from ..node.signals import came_after_commit, verdict_of
from ..quirks.releases import LOSES_RETURNING
from ..routing.reply import Result
from ..sessions.session import Session
from .adapting import sql_parameters
from .beginning import Beginning
from .executemany import ManyRows, after_changes
from .fetching import Unfetched, row_maker

type Parameters = Sequence[object] | Mapping[str, object]
type RowFactory = Callable[[Any, Any], Any]


class Warning(Exception):
    """Never raised. PEP 249 demands the name."""


class InternalError(errors.DatabaseError):
    """Never raised. PEP 249 demands the name."""


class OperationalProgrammingError(ProgrammingError, errors.OperationalError):
    """The server rejects the SQL. PEP 249 calls that a ProgrammingError, and sqlite3 an OperationalError."""


class Closed(InterfaceError, ProgrammingError):
    """The connection or the cursor is closed. sqlite3 calls that a ProgrammingError."""


def autocommit_flag(autocommit: object) -> bool:
    """Read a value for `autocommit`, which may come from a URL. Raises ConfigurationError."""
    try:
        return bool(autocommit is not None and FLAG.parse(str(autocommit)))
    except ValueError as error:
        raise ConfigurationError(f"autocommit: expected {error}") from None


class DatabaseConnection:
    """A connection of PEP 249, as `connect` returns it. Use it from one thread at a time.

    session       the Session below it, for features that PEP 249 lacks
    row_factory   what new cursors get as their `row_factory`
    text_factory  makes each text of a result from its bytes
    """

    Warning, InternalError = Warning, InternalError
    Error, InterfaceError, DatabaseError = errors.Error, errors.InterfaceError, errors.DatabaseError
    DataError, OperationalError, IntegrityError = errors.DataError, errors.OperationalError, errors.IntegrityError
    ProgrammingError, NotSupportedError = errors.ProgrammingError, errors.NotSupportedError

    def __init__(self, session: Session, autocommit: bool = False, begin: str = "optimistic") -> None:
        self.session = session
        session.foreign_keys.following = None
        self.row_factory: RowFactory | None = None
        self.text_factory: Callable[[bytes], Any] = str
        self.is_supervised = False  # True while run_transaction runs; only that function may end the transaction
        self._autocommit = autocommit
        self.beginning = Beginning(session, begin)
        self._level = ""  # what `isolation_level` was set to
        self._arriving: Unfetched | None = None  # the rows of the last result, which the node may still be sending
        self._many: ManyRows | None = None  # the running executemany, whose iterator of rows may run statements, too
        self._is_closed = False
        self._lock = RLock()
        self._process = getpid()

    def __enter__(self) -> DatabaseConnection:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        """Commit, or roll back after an exception, also one of the commit. As in sqlite3, the connection stays open."""
        try:
            if kind is None:
                self.commit()
        finally:
            self.rollback()

    @property
    def autocommit(self) -> bool:
        """Whether each statement is applied at once. Setting it commits an open transaction."""
        return self._autocommit

    @autocommit.setter
    def autocommit(self, on: bool) -> None:
        on = autocommit_flag(on)
        if on != self._autocommit:
            self.commit()
        self._autocommit = on

    @property
    def isolation_level(self) -> str | None:
        """As in sqlite3: None means `autocommit`. Unlike there, a text does not change how a transaction begins."""
        return None if self._autocommit else self._level

    @isolation_level.setter
    def isolation_level(self, level: str | None) -> None:
        if level is not None:
            if str.upper(level) not in ("", "DEFERRED", "IMMEDIATE", "EXCLUSIVE"):
                raise ValueError("isolation_level must be None, '', 'DEFERRED', 'IMMEDIATE' or 'EXCLUSIVE'")
            self._level = level.upper()
        self.autocommit = level is None

    @property
    def in_transaction(self) -> bool:
        """Whether a transaction is open, or was lost or refused and not rolled back yet."""
        return self.beginning.in_transaction

    @property
    def has_returning(self) -> bool:
        """Whether the connected server runs statements with RETURNING."""
        return not self.session.kind.may(LOSES_RETURNING)

    def cursor(self, factory: Callable[[DatabaseConnection], Cursor] | None = None) -> Cursor:
        """A new cursor. `factory`, such as a subclass of Cursor, makes it from this connection."""
        self._check_open()
        self._notice_fork()
        return (factory or Cursor)(self)

    def execute(self, sql: str, parameters: Parameters = ()) -> Cursor:
        """Run a statement with a new cursor."""
        return self.cursor().execute(sql, parameters)

    def executemany(self, sql: str, rows: Iterable[Parameters]) -> Cursor:
        """Run a statement for many rows with a new cursor."""
        return self.cursor().executemany(sql, rows)

    def executescript(self, script: str) -> Cursor:
        """Run several statements with a new cursor."""
        return self.cursor().executescript(script)

    def commit(self) -> None:
        """Commit the transaction, if there is one. Raises TransactionLost if it was lost."""
        self._end_transaction(COMMIT)

    def rollback(self) -> None:
        """Roll back the transaction, if there is one."""
        self._end_transaction(ROLLBACK)

    def _end_transaction(self, sql: str) -> None:
        """Run `sql`, which is COMMIT or ROLLBACK, if there is a transaction.

        As in sqlite3, this first waits for the statement of another thread, which may be about to begin a transaction.
        """
        self._notice_fork()
        with self._lock:
            self._check_open()
            self.beginning.forget_queries()
            if self.in_transaction:
                if sql == ROLLBACK:
                    self._arriving = None  # the session gives up these rows
                cascades = self.session.foreign_keys.cascades if sql == COMMIT else []
                self.run(parsed(sql))
                for cascade in cascades:
                    warn(cascade, RuntimeWarning, stacklevel=3)

    def close(self) -> None:
        """Disconnect. This rolls back an open transaction."""
        self._is_closed = True
        self._notice_fork()
        with self._lock:  # closing between another thread's BEGIN and its statement would apply that at once
            try:
                self.beginning.warn_of_discarding()  # this raises if the program has turned warnings into errors
            finally:
                self.session.close()

    def __del__(self) -> None:
        if self._process == getpid():
            self.beginning.warn_of_discarding()

    def _check_open(self) -> None:
        if self._is_closed:
            raise Closed("the connection is closed")

    def _notice_fork(self) -> None:
        """In a child process after a fork, replace the lock, and let the session give up the parent's connection.

        A child that was forked inside a transaction gets TransactionLost until it rolls back.
        """
        if self._process != getpid():
            # Another thread of the parent may have held the lock during the fork.
            self._process, self._lock = getpid(), RLock()
            # A program that has only read has nothing to lose, so the child need not roll back.
            has_only_read = self.beginning.has_only_read
            self.beginning.leave_to_parent()
            self.session.check()
            if has_only_read:
                self.session.transaction.ended()

    def _receive(self) -> None:
        """Read the rest of the last result into memory, so that the node can answer the next statement."""
        arriving, self._arriving = self._arriving, None
        if arriving is not None:
            arriving.receive()

    def _prepare(self, statement: Statement) -> None:
        """Get ready for a statement: check that it may run, and finish what is left of the last one."""
        self._check_open()
        if statement.control in (BEGIN, COMMIT, ROLLBACK) and (self.is_supervised or self._many):
            owner = "run_transaction" if self.is_supervised else "executemany"
            raise ProgrammingError(f"{statement.verb} is refused while {owner} is running")
        self.check_supervised()
        self._receive()
        if self._many is not None:
            self._many.flush()

    def check_supervised(self) -> None:
        """Raise OperationalError if the function of run_transaction has caught the error that ended its transaction."""
        if self.is_supervised and not self.in_transaction:
            raise errors.OperationalError(
                "the transaction was rolled back by an earlier error",
                advice="Do not catch an error of OR ROLLBACK or RAISE(ROLLBACK) inside run_transaction.",
            ).amended(Effect.NOTHING_OF_IT_APPLIED)

    def _take_turn(self) -> RLock:
        """Acquire the connection's lock, and return it for the caller to release.

        The lock keeps other threads from reading the answers to our statement. Raises ProgrammingError if one has it.
        """
        self._notice_fork()
        lock = self._lock
        if not lock.acquire(blocking=False):
            raise ProgrammingError(
                "another thread is running a statement on this connection; this one was not run",
                advice="Let each thread connect, or use a pool.",
            )
        return lock

    def run(self, statement: Statement, values: Any = (), may_begin: bool = True) -> tuple[Result, Unfetched | None]:
        """Run a statement for a cursor. Returns the result, and its rows if it has any."""
        lock = self._take_turn()
        try:
            self._prepare(statement)
            result = self.beginning.run(statement, values, may_begin and not self._autocommit)
            if result.columns is None:
                return result, None
            self._arriving = rows = Unfetched(result.pages)
            return result, rows
        except (BusySnapshot, ProgrammingError, Refused) as error:
            raise _for_programs(error, self.beginning.objection) from error.__cause__
        finally:
            lock.release()

    def run_many(self, work: ManyRows, rows: Iterable[Parameters]) -> None:
        """Run a statement for many rows: inside a transaction, for all or none."""
        lock = self._take_turn()
        try:
            self._prepare(work.statement)
            self.beginning.prepare(work.statement, may_begin=not self._autocommit)
            with self.session.atomic(write=True) if self.in_transaction else nullcontext():
                self._run_many(work, rows)
        except (BusySnapshot, ProgrammingError, Refused) as error:
            raise _for_programs(error, self.beginning.objection) from error.__cause__
        finally:
            lock.release()

    def _run_many(self, work: ManyRows, rows: Iterable[Parameters]) -> None:
        outer, self._many = self._many, work
        try:
            work.run(rows)
        finally:
            self._many = outer
            if self.in_transaction:  # the iterator may have left a result open, and `atomic` has yet to end its block
                self._receive()


def _for_programs(error: Error, objection: str) -> Error:
    """The error of a session as this interface raises it. `objection` is that of the earlier queries, if any."""
    if isinstance(error, BusySnapshot):
        why = f", and {objection}" if objection else ""
        return error.amended(
            reason=f"{error.reason}: another connection wrote after this one had read{why} (see the setting `begin`)",
            advice="Roll back, and run the transaction again. To wait for other writers before the first query, use "
            "run_transaction, or connect with begin=immediate.",
        )
    if isinstance(error, Refused) and error.advice:
        error.add_note(error.advice)  # so that a traceback names the way on
    # Programs for sqlite3 expect an OperationalError for the code SQLITE_ERROR.
    if type(error) is ProgrammingError and error.code == 1:
        return error.converted(OperationalProgrammingError, error.advice)
    return error


def _statement(sql: object) -> Statement:
    if not isinstance(sql, str):
        raise TypeError(f"SQL must be a str, not {type(sql).__name__}")
    return parsed(sql)


# `driver.Connection` is the class for a single node. Programs for sqlite3 expect `connect` to return an instance of it.
Connection.register(DatabaseConnection)


class Cursor:
    """A cursor. Its rows arrive as they are fetched.

    connection   the connection that it belongs to
    description  seven items for each column, of which only the name is given; None after a statement without rows
    rowcount     how many rows the last statement has changed; -1 if it is not one that changes rows
    lastrowid    the id of the last inserted row, as `execute` has learned it; or None
    arraysize    how many rows `fetchmany` returns by default
    row_factory  makes each row from the cursor and a tuple; None leaves the tuple
    """

    _rows: Unfetched | None = None

    def __init__(self, connection: DatabaseConnection) -> None:
        self.connection = connection
        self.row_factory = connection.row_factory
        self.arraysize = 1
        self.lastrowid: int | None = None
        self.description: tuple[tuple[Any, ...], ...] | None = None
        self.rowcount = -1
        self._is_closed = False
        self._effect: Effect | None = None  # what became of the last statement, if it was a write without rows

    def _begin(self) -> None:
        if self._is_closed:
            raise Closed("the cursor is closed")
        self._drop_rows()
        self.description = self._effect = None
        self.rowcount = -1

    def _note_write(self) -> None:
        self._effect = Effect.IN_OPEN_TRANSACTION if self.connection.in_transaction else Effect.APPLIED

    def _drop_rows(self) -> None:
        rows, self._rows = self._rows, None
        if rows is not None:
            rows.discard()

    def __del__(self) -> None:
        if self._rows is not None:
            self._rows.discard(in_finalizer=True)

    def execute(self, sql: str, parameters: Parameters = ()) -> Cursor:
        """Run a statement. Raises an Error whose `outcome` says what became of it."""
        self._begin()
        statement = _statement(sql)
        result, self._rows = self.connection.run(statement, sql_parameters(statement.sql, parameters))
        if self._rows is not None:
            # PEP 249 demands seven items for each column. As in sqlite3, only the name is given.
            self.description = tuple([(name, *[None] * 6) for name in result.columns or ()])
            if result.rows_affected is not None:  # after RETURNING
                self.rowcount = result.rows_affected
        elif result.rows_affected is not None:
            self.rowcount, self.lastrowid = result.rows_affected, result.last_insert_id
        if self._rows is None and statement.writes:
            self._note_write()
        return self

    def executemany(self, sql: str, rows: Iterable[Parameters]) -> Cursor:
        """Run an INSERT, REPLACE, UPDATE or DELETE for each of these rows of parameters.

        Inside a transaction, it applies all of them or none. With `autocommit`, an error leaves the rows before it, and
        `rowcount` tells how many. Raises Error.
        """
        self._begin()
        connection = self.connection
        work = ManyRows(connection.session, _statement(sql), connection._receive)
        is_alone = connection.autocommit and not connection.in_transaction  # so an error keeps the earlier rows
        try:
            connection.run_many(work, rows)
        except BaseException:
            self.rowcount = work.rowcount if is_alone else 0
            raise
        self.rowcount = work.rowcount
        self._note_write()
        return self

    def executescript(self, script: str) -> Cursor:
        """Commit, and run the statements of a script, up to the first error. No transaction is begun implicitly.

        Raises Error.
        """
        self._begin()
        lock = self.connection._take_turn()  # so that no other thread ends a transaction in the middle of the script
        try:
            self._run_script(script)
        finally:
            lock.release()
        return self

    def _run_script(self, script: str) -> None:
        """Run the statements. If an error comes after some were committed, the error says how many (`applied`).

        A statement also counts as committed if an interrupt came just after its commit (`came_after_commit`). An
        exception that carries no outcome, so that `verdict_of` returns None, is raised unchanged.
        """
        connection = self.connection
        try:
            if not connection.autocommit:
                connection.commit()
        except BaseException as error:
            if not came_after_commit(error):
                raise
            raise after_changes(error, "only the commit that precedes the script") from None
        applied = 0
        waiting = deque(statements(script))
        for number in range(1, len(waiting) + 1):
            statement = waiting.popleft()
            commits = connection.session.transaction.would_commit(statement)
            try:
                with connection.session.foreign_keys.followed_by(lambda: waiting):
                    _, rows = connection.run(statement, may_begin=False)
                for _ in rows.left if rows else ():
                    pass
            except BaseException as error:
                if came_after_commit(error):
                    applied = number
                if not applied or verdict_of(error) is None:
                    raise
                raise after_changes(error, f"the first {counted(applied, 'statement')} of the script") from None
            if commits:
                applied = number

    def _remaining_rows(self) -> Iterator[Any]:
        if self._is_closed:
            raise Closed("the cursor is closed")
        if self._rows is None:
            error = ProgrammingError("there are no rows to fetch: the last statement returned none")
            raise error.amended(self._effect, stays=True) if self._effect else error  # so that nobody repeats the write
        self.connection.session.keeper.idle.has_fetched = True  # a program that takes rows is not idle
        make = row_maker(self)
        if make is None:
            return self._rows.left
        return map(make, self._rows.left)

    def __iter__(self) -> Cursor:
        return self

    def __next__(self) -> Any:
        return next(self._remaining_rows())

    def fetchone(self) -> Any:
        """The next row, or None after the last one."""
        return next(self._remaining_rows(), None)

    def fetchmany(self, size: int | None = None) -> list[Any]:
        """The next `size` rows, or by default `arraysize`."""
        if size is None:
            size = self.arraysize
        return list(islice(self._remaining_rows(), size))

    def fetchall(self) -> list[Any]:
        """All rows that are left."""
        return list(self._remaining_rows())

    def close(self) -> None:
        """Discard the unread rows, and refuse any further use."""
        self._drop_rows()
        self._is_closed = True

    def setinputsizes(self, sizes: object) -> None:
        """Do nothing, as PEP 249 allows."""

    def setoutputsize(self, size: object, column: object = None) -> None:
        """Do nothing, as PEP 249 allows."""
