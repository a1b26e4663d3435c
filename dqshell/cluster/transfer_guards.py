"""Protect the applications around a transfer: let their writes end before it, and see that the new leader serves."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from time import monotonic

from ..driver import Connection, Listener, Network, ServerInfo
from ..driver.node.restart_marker import RestartMark, set_mark
from ..driver.quirks.releases import HANGS_ON_CUT_RESULTS, KEEPS_TRANSACTIONS, Releases, identify
from ..errors import Busy, ConnectionDropped, DatabaseError, NoAnswer
from ..system.interrupts import sleep
from .policy import Policy

_OWN_DATABASE = "dqshell_probe_"  # followed by 64 random bits

_WRITERS = 5.0  # seconds for running write transactions to end
_RETRY = 0.001  # seconds between two attempts to get the write lock; a busy database is free only for moments


def release_of(address: str, network: Network) -> Releases | None:
    """The kind of server at this address; None if it does not answer, which the next request to it will report."""
    try:
        with network.connect(address) as connection:
            return identify(connection)
    except DatabaseError:
        return None


def must_not_lead_again(address: str, network: Network) -> bool:
    """Whether this node, once it has lost the leadership, must be restarted before it leads again: dqlite 1.18.2."""
    release = release_of(address, network)
    return release is not None and release.may(KEEPS_TRANSACTIONS)


@contextmanager
def between_writes(leader: str, database: str, network: Network, listener: Listener) -> Iterator[None]:
    """Enter when no write transaction runs in `database`, or after some seconds. Without a database, enter at once.

    We take the write lock ourselves, and keep it during the transfer. So no transaction is rolled back halfway, and no
    commit is left in doubt. Never fails: the transfer can do without the lock.
    """
    with ExitStack() as stack:
        if database:
            with suppress(DatabaseError):
                connection = stack.enter_context(network.connect(leader))  # closing it releases the lock
                keeps_transactions = identify(connection).may(KEEPS_TRANSACTIONS)
                connection.open(database)
                if not _take_write_lock(connection):
                    listener.notice(f"a write transaction in {database!r} has not ended within {_WRITERS:g} s")
                elif keeps_transactions:
                    connection.exec("ROLLBACK")  # or our own transaction would stay open on that node
        yield


def _take_write_lock(connection: Connection) -> bool:
    """Returns False if others have held it all the time. Raises DatabaseError."""
    end = monotonic() + _WRITERS
    while monotonic() < end:
        try:
            connection.exec("BEGIN IMMEDIATE")
            return True
        except Busy:
            sleep(_RETRY)
    return False


def is_stuck(leader: str, members: Sequence[ServerInfo], network: Network, policy: Policy) -> bool:
    """Whether a new leader leaves a query unanswered for the whole --timeout. Then it is marked for a restart.

    A node whose client has died in the middle of a result applies no more changes, to any database (see
    releases.HANGS_ON_CUT_RESULTS). It still votes and wins elections, but as the leader it serves nobody.
    """
    release = release_of(leader, network)
    if release is None or not release.may(HANGS_ON_CUT_RESULTS):
        return False  # on some older servers, even opening a database is a risk (see releases.MIXES_DATABASES)
    known = _known_database(members, policy)
    if not known and release.may(KEEPS_TRANSACTIONS):
        # Opening a database creates it, and 1.18.2 cannot delete one. A second one would make a return to an older
        # release dangerous.
        return False
    try:
        with network.connect(leader) as connection:
            connection.open(known or _OWN_DATABASE + os.urandom(8).hex())
            connection.query("SELECT 1").fetchall()
            if not known:
                _delete_database(connection)
    except ConnectionDropped:
        return False  # that is the fault of the network between us and the node
    except NoAnswer:
        return _mark_if_it_leads(leader, network)
    except DatabaseError:
        pass  # a refusal is an answer, too
    return False


def _known_database(members: Sequence[ServerInfo], policy: Policy) -> str:
    """One that is known to exist; "" if there is none."""
    known = policy.databases
    if policy.database or known is None:
        return policy.database
    return next((name for name in known.names(members) if known.has(name, members)), "")


def _delete_database(connection: Connection) -> None:
    """If that fails, a database of one page stays."""
    with suppress(DatabaseError):
        connection.exec("BEGIN IMMEDIATE; PRAGMA delete_database; COMMIT")


def _mark_if_it_leads(address: str, network: Network) -> bool:
    """A node that is frozen, or has lost the leadership meanwhile, has another reason for its silence."""
    try:
        with network.connect(address) as connection:
            if connection.leader().address != address:
                return False
            set_mark(connection, RestartMark.CUT_RESULT)
    except DatabaseError:
        return False
    return True
