"""Tell which flaws a node has as a leader, and check that a new leader serves.

On some releases of dqlite, a node can win an election and then answer no query. transfer.py asks `is_stuck` after each
transfer, and moves the leadership on if so.
"""

from collections.abc import Sequence

from ...driver import Connection, Listener, Network
from ...driver.quirks.releases import (
    HANGS_ON_CUT_RESULTS,
    KEEPS_TRANSACTIONS,
    Releases,
    identify,
    is_harmed_by_transfers,
)
from ...driver.quirks.restart_marker import RestartMark, set_mark
from ...driver.routing.kept_connections import borrow
from ...errors.classes import Busy, ConnectionDropped, ConnectionLost, DatabaseError, NoAnswer, NodeUnreachable
from .write_locks import data_version, try_lock

_CLOSED_CONNECTIONS_LIMIT = 2  # a new leader that closes so many connections in a row counts as stuck


def release_of(address: str, network: Network) -> Releases | None:
    """The releases that this node may run; None if it does not answer, which the next request to it will report."""
    try:
        with borrow(network, address, Connection.leader) as (connection, _):
            return identify(connection)
    except DatabaseError:
        return None


def must_not_lead_again(address: str, network: Network) -> bool:
    """Whether this node, once it has lost the leadership, must be restarted before it leads again: dqlite 1.18.2."""
    release = release_of(address, network)
    return release is not None and is_harmed_by_transfers(release)


def is_stuck(leader: str, databases: Sequence[str], network: Network, listener: Listener, wait: float = 0.0) -> bool:
    """Whether a new leader fails to serve a client within --timeout. If so, it is also marked for a restart.

    A node whose client has died in the middle of a result still votes and wins elections (see
    releases.HANGS_ON_CUT_RESULTS). What its clients then meet depends on the release:

        up to 1.18.1  no fault, so nothing is checked; opening a database can even do harm (releases.MIXES_DATABASES)
        1.18.2        that one database stays locked, or the node closes each connection that opens it
        from 1.18.3   it answers no query, in any database

    `databases` must be known to exist, because opening any other would create it. On 1.18.2 (KEEPS_TRANSACTIONS), we
    wait for a lock for `wait` seconds, if that is more than --timeout. The reason is that the lock might belong to a
    healthy transaction, and moving the leadership on would then crash the node.
    """
    release = release_of(leader, network)
    if release is None or not release.may(HANGS_ON_CUT_RESULTS, KEEPS_TRANSACTIONS):
        return False
    if not databases:
        listener.detail(f"not checked: whether {leader} serves clients, because no database is known to exist")
        return False
    # The test is repeated only if its connection fails or is closed. If that happens each time, the loop runs out, and
    # the node counts as stuck.
    for _ in range(_CLOSED_CONNECTIONS_LIMIT):
        try:
            if release.may(KEEPS_TRANSACTIONS):
                has_failed = any(_stays_locked(leader, database, network, wait) for database in databases)
            else:
                has_failed = _leaves_a_query_unanswered(leader, databases[0], network)
        except ConnectionDropped:
            return False  # that is the fault of the network between us and the node
        except NodeUnreachable, ConnectionLost:
            continue
        except DatabaseError:
            return False  # a refusal is an answer, too
        return has_failed and _mark_if_it_leads(leader, network)
    return _mark_if_it_leads(leader, network)


def _stays_locked(leader: str, database: str, network: Network, wait: float) -> bool:
    """Whether the database stays locked without any commit for `wait` seconds, or for --timeout if that is longer.

    Raises DatabaseError.
    """
    with network.connect(leader) as connection:
        connection.open(database)
        connection.timeout = max(network.timeout, wait)
        try:
            version = data_version(connection)
        except (Busy, NoAnswer) as error:
            return not isinstance(error, ConnectionDropped)
        if try_lock(connection, connection.timeout):
            connection.exec("ROLLBACK")
            return False
        return connection.closed or data_version(connection) == version


def _leaves_a_query_unanswered(leader: str, database: str, network: Network) -> bool:
    """Whether the node lets a trivial query time out. A connection that the network has dropped does not count.

    Raises DatabaseError.
    """
    with network.connect(leader) as connection:
        connection.open(database)
        try:
            connection.query("SELECT 1").fetchall()
        except NoAnswer as error:
            return not isinstance(error, ConnectionDropped)
    return False


def _mark_if_it_leads(address: str, network: Network) -> bool:
    """Mark the node for a restart, and return True, if it still answers that it is the leader.

    A node that is frozen, or no longer leads, has another reason for not serving clients, and is not marked.
    """
    try:
        with network.connect(address) as connection:
            if connection.leader().address != address:
                return False
            set_mark(connection, RestartMark.CUT_RESULT)
    except DatabaseError:
        return False
    return True
