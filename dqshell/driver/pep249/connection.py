"""PEP 249 (DB-API 2.0) over a Session: connections with transactions, and cursors.

The first write begins a transaction, which lasts until `commit` or `rollback`; the setting `begin` has other choices.
With `autocommit`, only an explicit BEGIN begins a transaction. After a transaction was lost with its leader, every
statement raises TransactionLost until `rollback`.

A node sends one result at a time. So before the next statement, the unread rows of the last one are read into memory.
"""

import logging
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import nullcontext
from itertools import islice
from os import getpid
from threading import RLock
from typing import Any
from warnings import warn

from ... import errors
from ...config.schema import FLAG
from ...errors import BusySnapshot, ConfigurationError, Error, InterfaceError, ProgrammingError
from ...errors.facts import Effect
from ...sqltext.pragmas import WRITING_PRAGMAS
from ...sqltext.quoting import fold
from ...sqltext.statement import BEGIN, COMMIT, ROLLBACK, SAVEPOINT, Statement, parsed, statements
from ...wording import counted
from ..node.connection import Connection
from ..node.signals import came_after_commit, verdict_of
from ..quirks.releases import LOSES_RETURNING
from ..routing.reply import Result
from ..sessions.foreign_keys import ignored_pragma, turns_on
from ..sessions.ignored_pragmas import without_effect
from ..sessions.session import Session
from ..sessions.transaction import Stage
from .adapting import sql_parameters
from .executemany import ManyRows, after_changes
from .fetching import Unfetched, row_maker
from .first_query import FirstQuery

_log = logging.getLogger(__name__)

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


# The verbs of the statements before which no transaction is begun. "" is the verb of an empty statement.
_BEGIN_NO_TRANSACTION = frozenset(("", "PRAGMA", "VACUUM", "ATTACH", "DETACH"))
# Returns 1 for a temporary table without triggers, which could write to the database.
_IS_TEMPORARY = (
    "SELECT min(type = 'table') FROM sqlite_temp_master WHERE tbl_name = ? COLLATE NOCASE AND type <> 'index'"
)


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
        self.row_factory: RowFactory | None = None
        self.text_factory: Callable[[bytes], Any] = str
        self.is_supervised = False  # True while run_transaction runs; only that function may end the transaction
        self._autocommit = autocommit
        self._begin = begin  # the setting: "optimistic", "deferred", "immediate" or "sqlite3"
        self._level = ""  # what `isolation_level` was set to
        self._first_query = FirstQuery(session)
        self._is_begun_by_query = False  # whether a query has begun the open transaction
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
        return self.session.transaction.in_progress or self._first_query.is_outdated

    @property
    def has_only_read(self) -> bool:
        """Whether a query has begun the open transaction, which has neither changes nor savepoints."""
        transaction = self.session.transaction
        return self._is_begun_by_query and transaction.openers == [BEGIN] and not transaction.has_changes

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
            self._first_query.forget()
            if self.in_transaction:
                if sql == ROLLBACK:
                    self._arriving = None  # the session gives up these rows
                self.run(parsed(sql))

    def close(self) -> None:
        """Disconnect. This rolls back an open transaction."""
        self._is_closed = True
        self._notice_fork()
        with self._lock:  # closing between another thread's BEGIN and its statement would apply that at once
            self.session.close()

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
            has_only_read = self.has_only_read
            self._first_query.forget()
            self.session.check()
            if has_only_read:
                self.session.transaction.ended()

    def _receive(self) -> None:
        """Read the rest of the last result into memory, so that the node can answer the next statement."""
        arriving, self._arriving = self._arriving, None
        if arriving is not None:
            arriving.receive()

    def _prepare(self, statement: Statement, may_begin: bool) -> None:
        """Get ready for a statement: receive what is left of the last result, and begin a transaction if necessary.

        No transaction is begun while one is open, or while a lost one awaits `rollback`. A transaction whose BEGIN has
        failed (Stage.UNBEGUN) also counts as lost, but it has lost no work. So it needs no `rollback`, and the program
        may just try its statement again, as in sqlite3.
        """
        self._check_open()
        ends = statement.control in (BEGIN, COMMIT, ROLLBACK)
        if ends and (self.is_supervised or self._many):
            owner = "run_transaction" if self.is_supervised else "executemany"
            raise ProgrammingError(f"{statement.verb} is refused while {owner} is running")
        self.check_supervised()
        self._receive()
        if self._many is not None:
            self._many.flush()
        transaction = self.session.transaction
        if ends or statement.verb == "VACUUM":  # the program expects no transaction after these
            if statement.control in (COMMIT, ROLLBACK) and self._first_query.version and not transaction.in_progress:
                self.session.run(BEGIN)  # so that its COMMIT or ROLLBACK finds one
            self._first_query.forget()
        if transaction.is_open:
            if self._first_query.version is not None and self._writes_to_database(statement):
                self._first_query.allow_write()
        elif not transaction.is_lost or transaction.stage is Stage.UNBEGUN:
            self._is_begun_by_query = False
            if may_begin and not (ends or self._autocommit) and self._belongs_in_transaction(statement):
                self._begin_for(statement)

    def check_supervised(self) -> None:
        """Raise OperationalError if the function of run_transaction has caught the error that ended its transaction."""
        if self.is_supervised and not self.in_transaction:
            raise errors.OperationalError(
                "the transaction was rolled back by an earlier error",
                advice="Do not catch an error of OR ROLLBACK or RAISE(ROLLBACK) inside run_transaction.",
            ).amended(Effect.NOTHING_OF_IT_APPLIED)

    def _belongs_in_transaction(self, statement: Statement) -> bool:
        """After a query, even `PRAGMA user_version = 2` is a part of the transaction that the program has in mind."""
        if statement.pragma and statement.pragma[0] in WRITING_PRAGMAS:
            return self._first_query.version is not None and not (statement.reads or self._first_query.is_only_pragma)
        return statement.verb not in _BEGIN_NO_TRANSACTION

    def _begin_for(self, statement: Statement) -> None:
        """Begin a transaction, if the setting `begin` demands one for this statement."""
        session = self.session
        if self._begin == "sqlite3":
            if statement.changes_rows:
                self._first_query.allow_write()
        elif self._begin != "optimistic":
            session.run("BEGIN IMMEDIATE" if self._begin == "immediate" or statement.writes else BEGIN)
            self._is_begun_by_query = statement.reads
            if statement.writes:
                self._first_query.allow_write()  # it may have read in an earlier one; see `_allow_foreign_keys`
        else:
            session.transaction.ended()  # if the last BEGIN has failed, that must not stop a query
            if statement.control == SAVEPOINT or self._writes_to_database(statement):
                self._first_query.allow_write()
            elif statement.writes:  # to a temporary table, which needs no lock
                session.run(BEGIN)
            elif statement.makes_temporary:  # it may copy rows
                self._first_query.note()

    def _writes_to_database(self, statement: Statement) -> bool:
        """Whether the statement may write, and not only to a temporary table."""
        if not (self.session.temporary.are_there and (statement.changes_rows or statement.verb == "DROP")):
            return statement.writes
        target = statement.target
        if target is None or target.kind != "table" or fold(target.schema) not in ("", "temp"):
            return True
        return self.session.run(_IS_TEMPORARY, [target.name]).fetchall() != [(1,)]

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
            self._prepare(statement, may_begin)
            if statement.verb == "PRAGMA" and not values:
                if may_begin and self._needs_version:
                    self._first_query.note_pragma(statement)
                result = self._pragma(statement)
            elif statement.reads and may_begin and self._needs_version:
                result = self.session.run(statement, values, with_version=True)
                self._first_query.version = result.data_version
            else:
                self._first_query.is_only_pragma = False
                result = self.session.run(statement, values)
            if result.columns is None:
                return result, None
            self._arriving = rows = Unfetched(result.pages)
            return result, rows
        except (BusySnapshot, ProgrammingError) as error:
            raise _for_programs(error) from error.__cause__
        finally:
            lock.release()

    @property
    def _needs_version(self) -> bool:
        """Whether a query is the first one that a later write may rest on, and no transaction protects that write."""
        if self._begin != "optimistic" or self._autocommit or self.session.readonly:
            return False
        return self._first_query.version is None and not self.in_transaction

    def _pragma(self, statement: Statement) -> Result:
        """Run a PRAGMA. busy_timeout is answered here, without asking the node."""
        name, argument = statement.pragma or ("", None)
        session = self.session
        if name == "busy_timeout" and (argument is None or argument.isdecimal()):  # the client does the waiting
            _log.debug("PRAGMA busy_timeout is answered here, and not sent")
            if argument is not None:
                session.limits.busy = int(argument) / 1000
            return Result.of_value(session.node, "timeout", round(session.limits.busy * 1000))
        if name == "foreign_keys" and argument is not None and session.transaction.is_open:
            self._allow_foreign_keys(turns_on(argument))
        result = session.run(statement)
        if not result.columns and (reason := without_effect(session, statement)):
            warn(reason, RuntimeWarning, stacklevel=5)
        return result

    def _allow_foreign_keys(self, on: bool) -> None:
        """Before PRAGMA foreign_keys, which SQLite ignores inside a transaction: end the transaction, or warn.

        It is ended if a mere query has begun it, because in sqlite3 the PRAGMA works after queries. The next write is
        then checked like one that follows a query outside a transaction.
        """
        if self.session.run("PRAGMA foreign_keys").fetchall() == [(on,)]:
            return
        if self.has_only_read:
            self._first_query.note()
            self.session.run(ROLLBACK)
        else:
            warn(ignored_pragma(on), RuntimeWarning, stacklevel=6)

    def run_many(self, work: ManyRows, rows: Iterable[Parameters]) -> None:
        """Run a statement for many rows: inside a transaction, for all or none."""
        lock = self._take_turn()
        try:
            self._prepare(work.statement, may_begin=True)
            with self.session.atomic(write=True) if self.in_transaction else nullcontext():
                self._run_many(work, rows)
        except (BusySnapshot, ProgrammingError) as error:
            raise _for_programs(error) from error.__cause__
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


def _for_programs(error: Error) -> Error:
    """The error of a session as this interface raises it."""
    if isinstance(error, BusySnapshot):
        return error.amended(
            reason=f"{error.reason}: another connection wrote after this one had read (see the setting `begin`)",
            advice="Roll back, and run the transaction again. To wait for other writers before the first query, use "
            "run_transaction, or connect with begin=immediate.",
        )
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
            self.rowcount = work.changed if is_alone else 0
            raise
        self.rowcount = work.changed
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
        for number, statement in enumerate(statements(script), 1):
            commits = connection.session.transaction.would_commit(statement)
            try:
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
