"""Keep the connections of the write locks busy while a handover is pending. This is for dqlite 1.18.3 and later.

A node that steps down closes its connections in turn. If it closes an idle one that has a lock, the next write in the
queue starts, and may reach its commit. A connection with a pending request is closed only after all waiting writes were
cancelled (server.c, state_cb; leader.c, leader__close). The node does not read from such a connection either, so the
lock lasts even if dqshell is killed.

So each connection gets one long request of statements that do nothing. A series of short requests would leave it idle
in between. The request ends when the node steps down, when the leader has refused, or else after `_MAX_SECONDS`.

A client cannot cancel a request, and nobody can commit anything for the statements to see. But they can read SQLite's
soft heap limit, which all connections of the node share. So after a refusal, another connection sets that limit to an
agreed number for a moment. The number is far beyond any memory, and so limits nothing, even if it stays.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from secrets import randbits

from ...driver import Network
from ...errors.classes import AdministrationFailed, DatabaseError, Interrupted
from ...system.module_log import ModuleLog
from ...wire.messages import ExecSql
from .write_locks import WriteLocks

_log = ModuleLog(__name__)

_MAX_SECONDS = 6  # twice the time after which a leader gives up a handover, with dqlite's default timing
# The view `b` has a row when it is time to end, and a row makes the request fail. Otherwise, reading the view takes
# some 20 ms. That is short, because a node that steps down waits for a running statement.
_SETUP = """
CREATE TABLE temp.busy AS SELECT julianday('now', '+{seconds} seconds') AS until;
CREATE VIEW temp.b AS SELECT 1 FROM busy, pragma_soft_heap_limit
WHERE CASE WHEN soft_heap_limit = {signal} OR julianday('now') > until THEN 1
ELSE EXISTS (WITH c(i) AS (VALUES (1) UNION ALL SELECT i+1 FROM c WHERE i<1e5) SELECT 1 FROM c WHERE i<0) END;
"""
# The request must fit into the packets that TCP sends at once, or the request for the transfer could overtake it.
_STATEMENT, _REPEATS = "SELECT*FROM b;", 800


@contextmanager
def kept_busy(locks: WriteLocks, network: Network) -> Iterator[None]:
    """Wrap the request for a transfer. Only `locks.close` may follow.

    The locks are released early only if the leader itself says that the transfer has failed. After a timeout, an
    interrupt or a lost connection, the handover may still be pending.
    """
    signal = (1 << 62) + randbits(32)  # random, so that it does not end the statements of another dqshell
    sql = _SETUP.format(seconds=_MAX_SECONDS, signal=signal) + _STATEMENT * _REPEATS
    for connection in locks.held.values():
        connection.foresee((ExecSql(0, sql), 0))
    try:
        yield
    except AdministrationFailed:
        if locks.held:
            _release(locks, signal, network)
        raise


def _release(locks: WriteLocks, signal: int, network: Network) -> None:
    """End the statements, and wait until the locks are free. If that fails, the time limit ends them."""
    database, holder = next(iter(locks.held.items()))
    try:
        with network.connect(holder.address) as connection:
            connection.open(database)
            [(former,)] = connection.query("PRAGMA soft_heap_limit").fetchall()
            try:
                connection.query(f"PRAGMA soft_heap_limit = {signal}").fetchall()
                locks.release()
            finally:
                connection.query(f"PRAGMA soft_heap_limit = {former!r}").fetchall()
    except Interrupted:
        raise
    except DatabaseError as error:
        _log.info("the write locks may last for up to %d s: %s", _MAX_SECONDS, error.for_log)
