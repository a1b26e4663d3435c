"""Protect applications during a transfer of the leadership: let their writes end, and check that the new leader serves.

A transfer cuts off the write transaction that is open on the leader. So `between_writes` first waits up to 5 s for the
write lock, and holds it while the leadership moves:

    with between_writes("10.0.0.1:9001", ["shop"], network):
        ...  # ask for the transfer

On some releases of dqlite, a node can win an election and then answer no query. transfer.py asks `is_stuck` after each
transfer, and moves the leadership on if so.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from enum import Enum, auto
from typing import NamedTuple

from ...driver import Connection, Listener, Network
from ...driver.node.cut_results import is_discarding
from ...driver.node.restart_marker import RestartMark, set_mark
from ...driver.quirks.releases import (
    HANGS_ON_CUT_RESULTS,
    KEEPS_TRANSACTIONS,
    Releases,
    identify,
    is_harmed_by_transfers,
)
from ...driver.quirks.write_lock import take_write_lock, when_unlocked
from ...errors.classes import Busy, ConnectionDropped, ConnectionLost, DatabaseError, NoAnswer, NodeUnreachable
from ...system import clock
from ...system.deadline import Deadline
from ...wording import listed
from ..planning.known_databases import all_known_databases, known_databases
from ..planning.policy import Policy
from ..status.kept_connections import borrow
from ..status.node import View

_CLOSED_CONNECTIONS_LIMIT = 2  # a new leader that closes so many connections in a row counts as stuck
WRITERS_WAIT_SECONDS = 5.0  # seconds for running write transactions to end
QUIET_DATABASE_SECONDS = 1.0  # seconds without a commit, after which a database counts as quiet


class LockAttempt(Enum):
    """What came of asking for the write lock."""

    TAKEN = auto()
    CONTENDED = auto()  # others have committed, but we never got the lock between their transactions
    BLOCKED = auto()  # we did not get the lock, and nobody has committed meanwhile


class Writers(NamedTuple):
    """The databases whose write transactions have not ended in time."""

    unfinished: Sequence[str]
    blocked: Sequence[str]  # those of them that one transaction has blocked all the time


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


def databases_to_await(view: View, network: Network, policy: Policy) -> list[str]:
    """The databases for `between_writes`.

    There are none if the leader must be restarted, or if we are still discarding the rest of an interrupted result. In
    both cases it may have an old read transaction, and then crash when a connection is opened (see
    releases.DIES_OF_READERS).
    """
    assert view.leader is not None
    if not policy.awaits_writes or view.leader.restart_reason or is_discarding():
        return []
    return known_databases(view, network, policy)


def report_choice_of_database(view: View, network: Network, policy: Policy, listener: Listener) -> None:
    """Tell the user if the configured database is missing, or if there are several and none is configured.

    `between_writes` can protect only one database. On dqlite 1.18.2, there is no notice about several databases,
    because a transfer there has warnings of its own.
    """
    assert view.leader is not None
    if policy.database:
        if not known_databases(view, network, policy) and all_known_databases(view, network, policy):
            listener.notice(
                "dqshell will not wait for running writes before the handover, because the configured database "
                f"{policy.database!r} was not found. Check that name in your settings"
            )
        return
    databases = databases_to_await(view, network, policy)
    if len(databases) > 1 and not must_not_lead_again(view.leader.address, network):
        listener.notice(
            f"the cluster has the databases {listed([repr(one) for one in databases])}, but before the handover, "
            "dqshell can hold back the writes of only one. It prefers one that is getting writes. Running writes in "
            "any other database may be rolled back. To choose the database yourself, set DQSHELL_DATABASE"
        )


@contextmanager
def between_writes(leader: str, databases: Sequence[str], network: Network) -> Iterator[Writers]:
    """Enter when the write transactions in these databases have ended, or after some seconds.

    We take the write lock ourselves, and keep it during the transfer. So no write in that database is cut off halfway.
    But a server with a busy timeout queues writes behind our lock, and the transfer interrupts them, so their clients
    cannot know the outcome. Never fails: the transfer can do without the lock.

    Only one database is locked, because its writers would be held up while we waited for the lock of a second one. We
    choose the first database that gets commits, or else the first that is not blocked. Do not use this on dqlite
    1.18.2 (see old_leader.py).

    So a transfer can still cut off writes in a second database. If a database is configured, only its writers are
    waited for. Clients that use exactly_once can settle the writes that a transfer has interrupted.
    """
    in_use, blocked = _watch_writers(leader, databases, network) if len(databases) > 1 else ([], [])
    unfinished = list(blocked)
    chosen = next((one for one in [*in_use, *databases] if one not in blocked), "")
    with ExitStack() as stack:
        if chosen:
            with suppress(DatabaseError):
                connection = stack.enter_context(network.connect(leader))  # closing it releases the lock
                connection.open(chosen)
                lock = ask_for_lock(connection, WRITERS_WAIT_SECONDS)
                if lock is not LockAttempt.TAKEN:
                    unfinished.append(chosen)
                if lock is LockAttempt.BLOCKED:
                    blocked.append(chosen)
        yield Writers(unfinished, blocked)


def _watch_writers(leader: str, databases: Sequence[str], network: Network) -> tuple[list[str], list[str]]:
    """Let the write transactions end. Returns the databases with a commit meanwhile, and those that stay blocked."""
    in_use, blocked = [], []
    with ExitStack() as stack:
        watched = []
        for database in databases:
            with suppress(DatabaseError):
                connection = stack.enter_context(network.connect(leader))
                connection.open(database)
                watched.append((database, connection, data_version(connection)))
        clock.sleep(QUIET_DATABASE_SECONDS)
        deadline = Deadline(WRITERS_WAIT_SECONDS)
        for database, connection, version in watched:
            with suppress(DatabaseError):
                lock = ask_for_lock(connection, deadline.left)
                if lock is LockAttempt.TAKEN:
                    connection.exec("ROLLBACK")
                if not connection.closed and data_version(connection) != version:
                    in_use.append(database)
                elif lock is LockAttempt.BLOCKED:
                    blocked.append(database)
    return in_use, blocked


def may_be_lost(database: str) -> str:
    """The notice for a transfer that goes ahead although this database has an unfinished writer."""
    return (
        f"a client's write transaction in {database!r} is still open after {WRITERS_WAIT_SECONDS:g} s. dqshell "
        "moves the leadership anyway, which may roll that transaction back"
    )


def ask_for_lock(connection: Connection, seconds: float) -> LockAttempt:
    """Try for so long to begin a write transaction. Raises DatabaseError."""
    connection.timeout = max(connection.timeout, seconds)
    version = None
    try:
        version = data_version(connection)
        take_write_lock(connection, seconds)
    except Busy:
        return LockAttempt.BLOCKED if data_version(connection) == version else LockAttempt.CONTENDED
    except ConnectionDropped:  # a kind of NoAnswer, but the network is its cause, and not a lock
        raise
    except NoAnswer:
        return LockAttempt.BLOCKED  # a node with a busy timeout of its own lets us wait instead of refusing
    return LockAttempt.TAKEN


def data_version(connection: Connection) -> object:
    """A value that changes when another connection commits. Raises DatabaseError."""
    return when_unlocked(connection, lambda: connection.query("PRAGMA data_version").fetchall())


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
        except (NodeUnreachable, ConnectionLost):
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
        lock = ask_for_lock(connection, max(network.timeout, wait))
        if lock is LockAttempt.TAKEN:
            connection.exec("ROLLBACK")
        return lock is LockAttempt.BLOCKED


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
