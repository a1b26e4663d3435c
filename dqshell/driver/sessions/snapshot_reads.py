"""Read much of a database, as of one moment, without keeping a read transaction open.

From 1.18.2 on, a node makes no checkpoint while somebody reads, and aborts after others have written some 33 MB. A
transfer may take any time, and its client may be stopped or killed. So we freeze the results first: one request stores
them in temporary tables on the node. It holds the write lock, so the WAL cannot grow, and the node finishes it without
waiting for us. Reading those tables then locks nothing. They have a connection of their own, and end with it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from time import monotonic
from typing import NamedTuple

from ...errors import Busy, DatabaseError, Effect, LeadershipLost, NodeUnreachable, NotApplied
from ...sqltext.statement import Statement
from ...system.interrupts import sleep
from ...system.log import Logger
from ...wire.rows import Page, Rows
from ..node.connection import Connection
from ..node.cut_results import Cleanup
from ..quirks.releases import identify
from ..quirks.shrinking import when_unlocked
from ..routing.link import Link
from ..routing.reply import ReplyTimeout, Result
from .outcome import judge
from .transaction import Transaction

_log = Logger(__name__)

_IDLE_WRITER = 3.0  # seconds without a commit after which we stop waiting for the write lock
_BUSY_WRITERS = 30.0  # seconds to wait for it while others commit
_PAUSE = 0.002  # seconds; busy writers release the lock only for moments

# A file is better, because a node's allocator keeps the memory that is freed. But the node may be unable to write one.
_STORES = ("FILE", "MEMORY")


class SnapshotQuery(NamedTuple):
    """A SELECT that returns `width` columns."""

    sql: str
    width: int


class Frozen(NamedTuple):
    """The frozen results of some queries. Close the connection afterwards."""

    connection: Connection
    tables: list[str]  # one for each result, with the columns c0, c1, ..., and rowids from 1 on

    @property
    def queries(self) -> list[str]:
        """The queries to run in place of the original ones."""
        return [f"SELECT * FROM {table}" for table in self.tables]


def freeze(
    connect: Callable[[], Connection], database: str, queries: Sequence[SnapshotQuery], schema_version: object = None
) -> Frozen | None:
    """Store the results of the queries on the leader, to which `connect` leads. Raises DatabaseError.

    Returns None if the caller must read in a transaction instead: the schema has another version than the one for which
    the queries were made, a query fails, or one transaction keeps the write lock. In the last case nobody commits, so a
    reader does no harm.
    """
    queries = [*queries, SnapshotQuery("SELECT * FROM pragma_schema_version", 1)]
    tables = [f"temp.dqshell_frozen_{number}" for number in range(len(queries))]
    # Only the first statement of a request gets Busy. A later one would wait for another writer forever.
    script = ";\n".join(["BEGIN IMMEDIATE", *map(_statement_to_store, tables, queries), "COMMIT"])
    for store in _STORES:
        with ExitStack() as stack:
            leader = stack.enter_context(connect())
            identify(leader)
            leader.open(database)
            try:
                when_unlocked(leader, partial(leader.exec, f"PRAGMA temp_store={store}"))
                if not _run_in_turn(leader, script):
                    _log.info("an idle transaction holds the write lock, so the results cannot be frozen")
                    return None
            except DatabaseError as error:
                if error.code is None or isinstance(error, (Busy, NotApplied, LeadershipLost)):
                    raise
                _log.info("freezing the results with temp_store=%s failed: %s", store, error.for_log)
                continue
            [(version,)] = when_unlocked(leader, partial(leader.query, f"SELECT * FROM {tables[-1]}")).fetchall()
            if schema_version not in (None, version):
                _log.info("the schema has changed, so the frozen results are not used")
                return None
            _log.debug("froze %d results in temporary tables on %s", len(tables) - 1, leader.address)
            stack.pop_all()
            return Frozen(leader, tables[:-1])
    return None


def _statement_to_store(table: str, query: SnapshotQuery) -> str:
    """The statement that stores a result. Columns of expressions have no type, so all values stay as they are."""
    names = [f"c{place}" for place in range(query.width)]
    selected = ", ".join(f"+{name} AS {name}" for name in names)
    source = f"WITH dqshell_rows({', '.join(names)}) AS ({query.sql}\n)"
    return f"CREATE TABLE {table} AS {source} SELECT {selected} FROM dqshell_rows"


def _run_in_turn(leader: Connection, script: str) -> bool:
    """Run a script that begins by taking the write lock. Returns False if one transaction keeps it."""
    begun = committed = monotonic()
    seen = None
    while True:
        try:
            leader.exec(script)
            return True
        except Busy as error:
            if monotonic() - begun > _BUSY_WRITERS:
                raise error.amended(advice="Other writers never paused, and nothing was read. Run it again.") from None
        version = when_unlocked(leader, lambda: leader.query("PRAGMA data_version").fetchall())
        if version != seen:
            seen, committed = version, monotonic()
        elif monotonic() - committed > _IDLE_WRITER:
            return False
        sleep(_PAUSE)


class FrozenReader:
    """Reads frozen results with the time limits and the errors of a session. Use it as a context manager."""

    def __init__(self, link: Link, frozen: Frozen) -> None:
        self._link = link
        self._connection = frozen.connection
        self.queries = frozen.queries

    @classmethod
    def make(cls, link: Link, queries: Sequence[SnapshotQuery], schema_version: object) -> FrozenReader | None:
        """Like `freeze`, on the leader of `link`. Also returns None if that is gone: the session finds the next one."""

        def connect() -> Connection:
            connection = link.network.connect(link.address or link.before)
            connection.reply_timeout = ReplyTimeout(link)
            connection.cleanup = Cleanup(link.limits, link.listener, members=link.members)
            return connection

        with _as_a_read():
            try:
                frozen = freeze(connect, link.database, queries, schema_version)
            except (NodeUnreachable, NotApplied):
                return None
            finally:
                link.listener.waiting("")
        return None if frozen is None else cls(link, frozen)

    def __enter__(self) -> FrozenReader:
        return self

    def __exit__(self, *_: object) -> None:
        self._connection.close()

    def run(self, sql: str) -> Result:
        """Run a query on the frozen results. Raises as Session.run does."""
        with _as_a_read():
            query = partial(self._connection.query, sql, reply_timeout=ReplyTimeout(self._link))
            rows = when_unlocked(self._connection, query)
        result = Result(self._connection.address)
        result.columns, result.pages = rows.columns, _pages(rows)
        result._rows, result._close = rows, rows.close
        return result


def _pages(rows: Rows) -> Iterator[Page]:
    with _as_a_read(Effect.INCOMPLETE_RESULT):
        yield from rows


@contextmanager
def _as_a_read(*effects: Effect) -> Iterator[None]:
    """Report errors as those of a query, whose outcome is never unknown."""
    try:
        yield
    except DatabaseError as error:
        verdict = judge(error, Statement("SELECT 1"), Transaction(), commits=False)
        raise verdict.amended(*effects, statement=None) from None  # the SQL is ours, and means nothing to the user
