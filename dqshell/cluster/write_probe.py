"""Show with test writes that a database accepts them, and that a node has caught up."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from time import monotonic

from ..driver import Listener, Network, Session
from ..driver.node.crashes import may_ask_another, suspected
from ..driver.quirks.refusals import check_database
from ..driver.quirks.releases import (
    CRASHES_ON_DUMP,
    HANGS_ON_CUT_RESULTS,
    KEEPS_TRANSACTIONS,
    KINDS,
    MIXES_DATABASES,
    Releases,
    identify,
)
from ..driver.routing.databases import found_by
from ..errors import (
    Abandoned,
    Busy,
    DatabaseError,
    Error,
    NoLeader,
    NotApplied,
    Outcome,
    OutcomeUnknown,
    ProgrammingError,
    Refused,
    TimedOut,
)
from ..system.interrupts import sleep
from ..system.log import Logger
from ..system.progress import PREPARING
from .node import View
from .probe import Poller
from .target import Target

_log = Logger(__name__)

TABLE = "dqshell_undrain_"  # followed by 128 random bits

_LOOK = 2.0  # seconds for a node to tell its kind
_DROPS = 5  # attempts to remove a test table
_REST = 5  # times the duration of a copy to wait before the next one, because the node makes copies in memory


def prove_write(database: str, view: View, target: Target, listener: Listener, readonly: bool) -> tuple[float, str]:
    """Write something that changes nothing. Returns the milliseconds it took, and the problem, or "".

    Setting `PRAGMA user_version` to its present value is written like any change, so a majority of the voters must
    confirm it. It creates nothing, so an interrupt leaves nothing behind.

    Raises Refused if the database does not exist, or if the session is `readonly`.
    """
    leader = view.leader.address if view.leader else target.addresses[0]
    begun = monotonic()
    kind = KINDS[0]
    problem = ""
    try:
        with target.network.connect(leader) as connection:
            kind = identify(connection)
        if kind.may(MIXES_DATABASES):
            _check_without_opening(database, view, target.network)
        with target.session(database, listener, readonly=readonly, create=False) as session:
            session.limits.statement = target.wait  # a leader with a full disk may never answer
            begun = monotonic()
            session.run("BEGIN IMMEDIATE")
            [(version,)] = session.run("PRAGMA user_version").fetchall()
            session.run(f"PRAGMA user_version = {version!r}")
            session.run("COMMIT")
        _log.info("the test write to %r has succeeded", database)
    except Busy:
        _log.info("the test write to %r has failed: the database is locked", database)
        problem = _about_the_lock(database, monotonic() - begun, leader, kind)
    except NoLeader as error:
        _log.info("no test write to %r was tried: there is no leader", database)
        problem = f"no write to {database!r} was tried: {error.message}"
    except DatabaseError as error:
        _log.info("the test write to %r has failed: %s, code %s", database, type(error).__name__, error.code)
        problem = f"a write to {database!r} failed: {error.message}"
    return (monotonic() - begun) * 1000, problem


def _check_without_opening(database: str, view: View, network: Network) -> None:
    """Raise Refused if the database does not exist. On some servers, opening a second one is enough for a crash.

    So ask for a copy instead, preferably from a node that does not lead: it prepares the copy before it answers.
    """
    members = [node for node in view.nodes if node.is_online and node.role is not None]
    members.sort(key=lambda node: node.is_leader)
    if not has_database(database, [node.address for node in members], network):
        raise Refused(f"there is no database {database!r}")


def _about_the_lock(database: str, seconds: float, leader: str, kind: Releases) -> str:
    problem = f"a transaction has blocked all writes to {database!r} for {seconds:.0f} s"
    if kind.may(KEEPS_TRANSACTIONS):
        return f"{problem}, and may hide rows that are committed. Transfer the leadership, then restart {leader}"
    problem += ". End it, or transfer the leadership: that rolls it back"
    if kind.may(HANGS_ON_CUT_RESULTS):
        problem += f". If its client is gone, restart {leader} before it leads again"
    return problem


def has_database(database: str, addresses: Iterable[str], network: Network) -> bool:
    """Whether one of these nodes has the database. Raises the last node's error if none can tell."""
    check_database(database)
    return any(_knows(address, database, network) for address in addresses)


def _knows(address: str, database: str, network: Network) -> bool:
    with network.connect(address) as connection:
        leads = connection.leader().address == address
    return found_by(database, address, network, leads) == database


def wait_until_caught_up(address: str, database: str, target: Target, listener: Listener, readonly: bool) -> None:
    """Wait until the node at `address` has applied everything that is committed now. The `database` must exist.

    Every node applies the log in order. So a node that has a test table, which was just created through the leader, has
    applied everything that was written before, in any database. The table is empty, and goes into an existing database.
    We do not create our own database for it: servers from 1.17.0 to 1.18.1 crash and mix up data when more than one is
    open (see releases.MIXES_DATABASES). For the same reason, we do not open a database to find out whether it exists.

    On servers where DUMP may crash, nothing tells whether it is safe on a node that lags. But these can delete a
    database. So there, the table does get its own, which never shrinks.

    Raises TimedOut, NoLeader, Refused (`readonly`), ReadCutOff if the node dies.
    """
    clock = Poller(target, listener)
    is_ours = needs_own_database(address, target)
    if is_ours:
        database = TABLE + os.urandom(16).hex()
    with (
        target.session(database, listener, readonly=readonly, create=True) as session,
        temporary_table(session, clock, listener, is_ours) as table,
    ):
        while True:
            begun = monotonic()
            said = f"its copy of {database!r} does not have the test write yet"
            try:
                if not is_ours and _crashes_on_dump(address, target.network, target.network.timeout):
                    raise Refused(f"{address} has come back with a newer dqlite", advice="Run it again.")
                # A node that is far away or busy gets at least --timeout, even at the end of --wait.
                patience = max(min(clock.left, PREPARING), target.network.timeout)
                if _has(address, database, table.encode(), target.network, patience):
                    _log.info("%s has the test table, so it has caught up", address)
                    return
            except DatabaseError as error:
                if not may_ask_another(error):
                    raise suspected("the request for a copy", error) from None
                said = error.message
            _log.debug("%s does not show the test table yet", address)
            took = monotonic() - begun
            if not clock.keep_waiting(f"waiting for {address} to catch up"):
                raise TimedOut(
                    f"after {target.wait:g} s {address} has not caught up: {said}",
                    advice="The node keeps catching up by itself; --wait allows more time.",
                )
            sleep(max(min(_REST * took, clock.left), 0.0))


def needs_own_database(address: str, target: Target) -> bool:
    """Whether the test table for this node gets a database of its own. If it does not answer, another one tells."""
    for node in (address, *target.addresses):
        with suppress(DatabaseError):
            return _crashes_on_dump(node, target.network, min(_LOOK, target.network.timeout))
    return False


def _crashes_on_dump(address: str, network: Network, timeout: float) -> bool:
    with network.connect(address, timeout) as connection:
        return identify(connection).may(CRASHES_ON_DUMP)


@contextmanager
def temporary_table(session: Session, clock: Poller, listener: Listener, is_ours: bool = False) -> Iterator[str]:
    """Create a table, and drop it at the end, or the whole database if it `is_ours`. Returns its name. Raises TimedOut.

    Both may be repeated after an unknown outcome: wherever the table is found, it was created after we began.
    """
    name = TABLE + os.urandom(16).hex()
    is_there = may_be_there = False
    try:
        while not is_there:
            try:
                session.run(f"CREATE TABLE IF NOT EXISTS main.{name} (x)")
                is_there = may_be_there = True
            except Error as error:
                may_be_there = may_be_there or error.outcome is not Outcome.NOT_APPLIED
                if not _is_passing(error):
                    raise
                if not clock.keep_waiting(f"{error.message}; trying again"):
                    raise TimedOut(f"no test table could be created in {session.database!r}: {error.message}") from None
        _log.info("created the test table %s in %r", name, session.database)
        yield name
    finally:
        listener.waiting("")
        if may_be_there:
            _drop(session, name, listener, is_ours)


def _drop(session: Session, table: str, listener: Listener, with_database: bool) -> None:
    """Never fails, because it also runs after an error, which must be the one that is reported."""
    for attempt in range(1, _DROPS + 1):
        try:
            if with_database:
                session.delete_database()
            else:
                session.run(f"DROP TABLE IF EXISTS main.{table}")
            _log.info("dropped the test table %s", table)
            return
        except Error as error:
            if attempt == _DROPS or not _is_passing(error):
                listener.notice(f"an empty table {table} may be left in {session.database!r}: {error.message}")
                return


def _is_passing(error: Error) -> bool:
    """Whether another attempt may succeed, and the user still wants one."""
    return isinstance(error, (Busy, NotApplied, OutcomeUnknown)) and not isinstance(error, Abandoned)


def _has(address: str, database: str, name: bytes, network: Network, reply_timeout: float) -> bool:
    """Whether the node has the database with this name in it. Opens and stores nothing."""
    with network.connect(address) as connection:
        connection.timeout = reply_timeout
        end = b""  # of the last piece, because the name may be split between two
        try:
            for event in connection.dump(database):
                if not isinstance(event, bytes):
                    end = b""
                    continue
                piece = end + event
                if name in piece:
                    return True
                end = piece[max(len(piece) - len(name) + 1, 0) :]
        except ProgrammingError as error:
            if error.code != 1002:  # there is no such database; older servers send two empty files
                raise
        return False
