"""Refuse a write if something that the program has read has changed, although its queries began no transaction.

A transaction that has only read makes a node of dqlite 1.18.2 to 1.18.7 crash while others write (DIES_OF_READERS). So
by default, a query begins none. But a program that reads a balance, and writes a new one, must not lose the update of
another client. So each query is remembered with a digest of its rows, and checked when the write takes the lock:

    the program     the requests
    SELECT ...      PRAGMA data_version; SELECT ...
    UPDATE ...      BEGIN IMMEDIATE; PRAGMA data_version
                    SELECT ...      only if the versions differ; if it gives other rows: ROLLBACK, and BusySnapshot
                    UPDATE ...

The version changes whenever another connection commits. It means something only on its own connection, so the queries
are also run again after a failover. If they are too many or too slow for that, any new version refuses the write.
"""

import marshal
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import NamedTuple
lazy from hashlib import sha256

from ...errors import BusySnapshot, ProgrammingError, Refused, TransactionLost
from ...errors.facts import Effect
from ...sqltext.statement import ROLLBACK, Statement, parsed
from ...sqltext.statement_target import tables_read
from ...sqltext.tokens import read_tokens, tokens
from ...system import clock
from ...system.deadline import Deadline
from ...wire.rows import Page
from ...wire.values import Value
from ..routing.reply import DATA_VERSION, DataVersion, Result
from ..sessions.background import Pages
from ..sessions.session import Session

_ASK = Statement(DATA_VERSION)

# The limits for all different queries together. Other writers wait while they are run again.
_MAX_SECONDS = 1.0
_MAX_QUERIES = 10_000
_MAX_BYTES = 4 << 20  # of their SQL and parameters
_MAX_CHECK_SECONDS = 2 * _MAX_SECONDS  # no further query is begun after this, if they have become slower
_TOO_MANY = "its queries since the last commit() are too many or too slow to be checked"
_MAX_SHOWN_CHARACTERS = 200  # of a query's SQL

_MARSHAL_VERSION = 2  # later versions also record which objects are shared, so equal rows could give other bytes
_LIST_HEAD_BYTES = len(marshal.dumps([], _MARSHAL_VERSION))

SCHEMA_PRAGMAS = frozenset(
    "foreign_key_list index_info index_list index_xinfo table_info table_list table_xinfo".split()
)
_SCHEMA_TABLES = {"sqlite_master", "sqlite_schema", *(f"pragma_{name}" for name in SCHEMA_PRAGMAS)}


class _Digest:
    """A digest of rows, which does not depend on how they are divided into pages."""

    def __init__(self, pages: Iterable[Page] = ()) -> None:
        self._hash = sha256()
        for page in pages:
            self.add(page)

    def add(self, page: Page) -> None:
        self._hash.update(marshal.dumps(page, _MARSHAL_VERSION)[_LIST_HEAD_BYTES:])

    @property
    def value(self) -> bytes:
        return self._hash.digest()


class _Query(NamedTuple):
    """A query that a program has run. `values` are its parameters, from `marshal`.

    `shown` names it in messages, if `sql` is our own.
    """

    sql: str
    values: bytes
    shown: str = ""


class EarlierQueries:
    """The data that a program has read since its last `commit` or `rollback`, outside a transaction.

    version    that of the data at its first query; None if there was none
    objection  why a write was refused; "" if none was. Each further one is refused, too
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        self.version: DataVersion | None = None
        self.objection = ""
        self._digests: dict[_Query, bytes] = {}
        self._carried_over: set[_Query] = set()  # through a transaction, and not run again since
        self._obstacle = ""  # why the queries are not run again, which matters only if another client has written
        self._is_unfinished = False  # the last result has not arrived completely
        self._seconds = 0.0
        self._bytes = 0

    @property
    def has_read_rows(self) -> bool:
        """Whether the program has read more than what PRAGMAs tell, such as the user_version."""
        return bool(self._obstacle) or any(next(tokens(query.sql), "") != "PRAGMA" for query in self._digests)

    # Reading.

    def note(self) -> None:
        """Note the version with a request of its own, unless one is noted. Raises as Session.run does."""
        self.version = self.version or self._ask()

    def run(self, statement: Statement, values: Sequence[Value]) -> Result:
        """Run a query, and let its rows pass through a digest as they arrive. Raises as Session.run does."""
        result = self._session.run(statement, values, with_version=self.version is None)
        self.version = self.version or result.data_version
        self._note_unfinished()
        if self._obstacle:
            return result
        query = _Query(statement.sql, marshal.dumps(list(values), _MARSHAL_VERSION))
        digesting = partial(self._digesting, query, result._seconds)
        self._is_unfinished = True
        if isinstance(result.pages, Pages):
            result.pages.pass_through(digesting)
        elif result.columns is None:  # a PRAGMA about a missing table
            list(digesting(result.pages))
        else:
            result.pages = digesting(result.pages)
        return result

    def _digesting(self, query: _Query, seconds: float, pages: Iterator[Page]) -> Iterator[Page]:
        """Pass the pages on. `seconds` adds up the waits for them, without the time that the program takes."""
        digest = _Digest()
        asked = clock.monotonic()
        for page in pages:
            seconds += clock.monotonic() - asked
            if seconds <= _MAX_SECONDS:
                digest.add(page)
            yield page
            asked = clock.monotonic()
        self._is_unfinished = False
        self._add(query, digest.value, seconds)

    def _add(self, query: _Query, digest: bytes, seconds: float) -> None:
        """Remember a result.

        It replaces an empty one of the same query, so that a program can wait for a row, and one that was carried over.
        """
        earlier = None if query in self._carried_over else self._digests.get(query)
        self._carried_over.discard(query)
        self._digests[query] = digest
        if earlier is None:
            self._seconds += seconds
            self._bytes += len(query.sql) + len(query.values)
        if max(seconds, self._seconds) > _MAX_SECONDS or len(self._digests) > _MAX_QUERIES or self._bytes > _MAX_BYTES:
            self.give_up(_TOO_MANY)
        elif earlier not in (None, digest) and earlier != _Digest().value and _tables_of(query):
            self.give_up(_changed(query))

    def remember_copy(self, create: Statement, values: Sequence[Value], seconds: float) -> None:
        """After a CREATE TABLE ... AS SELECT: a later write may rest on the copy, so the SELECT must still equal it."""
        assert create.target is not None
        words = [word for word in read_tokens(create.sql) if word.begin >= create.target.end]  # AS SELECT ...
        select, copy = create.sql[words[1].begin : words[-1].end], create.target.sql
        compare = (
            f"WITH dqshell_now AS ({select}) SELECT count(*) = (SELECT count(*) FROM {copy}) "
            f"AND NOT EXISTS (SELECT * FROM dqshell_now EXCEPT SELECT * FROM {copy}) FROM dqshell_now"
        )
        self._add(
            _Query(compare, marshal.dumps(list(values), _MARSHAL_VERSION), select), _Digest([[(1,)]]).value, seconds
        )

    def forget_schema(self) -> None:
        """The program has changed the schema itself, so its queries about the schema would give other rows."""
        self._digests = {query: digest for query, digest in self._digests.items() if not _reads_only_schema(query)}

    def give_up(self, obstacle: str) -> None:
        """From now on, any commit of another client refuses the write."""
        self._obstacle = self._obstacle or obstacle
        self._digests.clear()

    def _note_unfinished(self) -> None:
        if self._is_unfinished:
            self.give_up("one of its results is incomplete, and cannot be checked")

    # Writing.

    def allow_write(self) -> None:
        """Begin a transaction with the write lock, unless one is open, and check that what was read is still the same.

        Raises BusySnapshot, TransactionLost, and as Session.run does.
        """
        session, seen = self._session, self.version
        begins = not session.transaction.is_open
        if begins:
            session.run("BEGIN IMMEDIATE", behind=[_ASK] if seen else ())
        if seen is None or (now := self._ask()) == seen:
            return
        self._note_unfinished()
        if self._obstacle and not self.objection and now.connection is not seen.connection:
            self.objection = self._obstacle
            session.run(ROLLBACK)
            reason = f"the connection on which it had read has ended, and {self._obstacle}"
            session.transaction.was_undone(reason)
            raise TransactionLost(f"the transaction cannot write: {reason}").amended(Effect.NOT_RUN)
        self.objection = self._obstacle or self._first_change()
        if not self.objection:
            return
        self.give_up(self.objection)
        if begins:
            session.run(ROLLBACK)
        raise BusySnapshot("database is locked", code=517, node=session.node)  # SQLITE_BUSY_SNAPSHOT

    def carry_over(self) -> None:
        """Go on checking after the open transaction, which has passed `allow_write`. Call it just before the COMMIT.

        The program's own changes refuse nothing, so the queries get new digests. That counts towards the time limit.
        """
        if self.version is None:
            return
        begun = clock.monotonic()
        self.version = self._ask()
        self._digests = {query: digest for query in self._digests if (digest := self._digest_now(query))}
        self._carried_over = set(self._digests)
        self._seconds += clock.monotonic() - begun
        if self._seconds > _MAX_SECONDS:
            self.give_up(_TOO_MANY)

    def _first_change(self) -> str:
        """Run the queries again, and say which one gives other rows; "" if none does."""
        deadline = Deadline(_MAX_CHECK_SECONDS)
        for query, digest in self._digests.items():
            if deadline.has_passed:
                return _TOO_MANY
            if _tables_of(query) and self._digest_now(query) != digest:
                return _changed(query)
        return ""

    def _digest_now(self, query: _Query) -> bytes | None:
        """None if the query fails, for example because its table was dropped. Raises if the transaction is lost."""
        try:
            return _Digest(self._session.run(query.sql, marshal.loads(query.values)).pages).value
        except ProgrammingError, Refused:
            return None

    def _ask(self) -> DataVersion:
        rows = self._session.run(_ASK).fetchall()
        return DataVersion(self._session._state.link.connection, rows)


def is_copy(statement: Statement) -> bool:
    """Whether it is a CREATE TABLE ... AS SELECT that reads tables, and has no IF NOT EXISTS."""
    target = statement.target if statement.verb == "CREATE" else None
    if target is None or target.kind != "table" or target.is_conditional:
        return False
    return next(tokens(statement.sql, target.end), "") == "AS" and any(tables_read(tokens(statement.sql)))


def _tables_of(query: _Query) -> set[str]:
    """What a query reads. `PRAGMA table_info(t)` counts as its table, pragma_table_info. `SELECT random()` has none."""
    statement = parsed(query.sql)
    if statement.pragma is not None:
        return {f"pragma_{statement.pragma[0]}"}
    return {name for _, name in tables_read(tokens(query.sql))}


def _reads_only_schema(query: _Query) -> bool:
    tables = _tables_of(query)
    return bool(tables) and tables <= _SCHEMA_TABLES


def _changed(query: _Query) -> str:
    return f"the result of `{' '.join((query.shown or query.sql).split())[:_MAX_SHOWN_CHARACTERS]}` has changed"
