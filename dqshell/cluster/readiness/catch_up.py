"""Check with a test write that a follower has caught up with the leader's log.

This is for `compare`, which reads the nodes' copies anyway, and for clusters of two members, which get no roll call
(see roll_call.py). The schema version is raised, say from 41 to 42, and then the node is awaited until it has 42.

No request tells how far a node is. But nodes apply the log in order, so one that has a test write has everything that
was committed before, in any database. The test write raises the schema version of a database that exists. That changes
no row and no table, is safe on all releases, and leaves nothing to clean up. There are two ways to see it:
`has_stored_test_write` reads the node's log, which is possible only on its machine, and `wait_until_caught_up` looks
into the node's copy of the database.

A database of our own would be cheaper to copy, but it would stay in the log, and ruin any member that runs an older
release, now or after a downgrade (see releases.MIXES_DATABASES and CANNOT_DELETE).
"""

from collections.abc import Callable
from contextlib import closing

from ...data_directory.header import HEADER_SIZE, SCHEMA_VERSION_OFFSET
from ...data_directory.tail import LogTail
from ...driver import Listener, Session
from ...driver.node.crashes import may_ask_another, suspected
from ...driver.quirks.shrinking import SHAPE, next_version
from ...driver.routing.advice.absent import run_health_on
from ...driver.routing.countdown import Countdown
from ...errors import (
    Abandoned,
    Busy,
    DatabaseError,
    Interrupted,
    NotApplied,
    OutcomeUnknown,
    TimedOut,
)
from ...shell_command import shell_command
from ...system import clock
from ...system.module_log import ModuleLog
from ..status.stall import probe_for_cure
from ..status.target import Target

_log = ModuleLog(__name__)

# The pause between two copies is this many times as long as a copy took, because the node makes copies in memory.
_PAUSE_TO_COPY_RATIO = 5
_SCHEMA_VERSION_MODULUS = 1 << 31  # after so many, the schema version begins anew


class NoTestWrite(TimedOut):
    """The leader has not taken the test write in time, which says nothing about the follower."""


def about_test_write(database: str) -> str:
    return f"dqshell makes a test write in {database!r}. The write only raises the schema version, and changes no data"


def wait_until_caught_up(
    address: str, database: str, target: Target, listener: Listener, first_page: Callable[[], bytes]
) -> None:
    """Wait until the node at `address` has applied everything that is committed now. The `database` must exist.

    `first_page` returns the first page of the node's copy, and makes its own safety checks.
    Raises TimedOut, NoLeader, ReadCutOff if the node dies.
    """
    written = _make_test_write(database, target, listener)
    countdown = Countdown(target.patience, listener)
    while True:
        begun = clock.monotonic()
        said = f"its copy of {database!r} does not have the test write yet"
        try:
            if has_version(first_page(), written):
                _log.info("%s has the test write, so it has caught up", address)
                listener.waiting("")
                return
        except Interrupted, Abandoned:
            raise
        except DatabaseError as error:
            if not may_ask_another(error):
                raise suspected("the request for a copy", error) from None
            said = error.message
        took = clock.monotonic() - begun
        if not countdown.keep_waiting(f"waiting for {address} to catch up"):
            raise not_caught_up(address, said, target, listener)
        countdown.pause(_PAUSE_TO_COPY_RATIO * took)


def has_stored_test_write(address: str, database: str, directory: str, target: Target, listener: Listener) -> bool:
    """Wait until the log in the node's `directory` has everything that is committed now. False if the time is up.

    In the log, our test write is a transaction that changes only page 1, and has a schema version that we have
    `written`. Only entries that arrive from now on count, because a former leader may hold an uncommitted write with
    the same version.

    If the log has a gap, our write may have reached the node inside a snapshot. Another test write is then made,
    because reading a snapshot could take minutes.

    If another client holds the write lock, the test write gives up after the busy timeout. Raises
    NoTestWrite, NoLeader, OSError.
    """
    with closing(LogTail(directory, database)) as tail:
        written = {_make_test_write(database, target, listener, waits_for_lock=False)}
        countdown = Countdown(target.patience, listener)
        while not any(one.pages == {1} and _version_in(one.header) in written for one in tail.read()):
            if not countdown.keep_waiting(f"waiting for {address} to catch up"):
                return False
            if tail.has_gap:  # the test write may have arrived where `tail` cannot see it
                written.add(_make_test_write(database, target, listener, waits_for_lock=False))
    _log.info("%s has stored the test write, so it has caught up", address)
    listener.waiting("")
    return True


def not_caught_up(address: str, why: str, target: Target, listener: Listener) -> TimedOut:
    advice = (
        "If the node has just restarted, run the command again with a longer --wait. "
        f"Otherwise, {run_health_on([address])}."
    )
    return TimedOut(
        f"{address} has not caught up after {target.patience:g} s: {why}",
        advice=f"Take no other node down. {probe_for_cure(address, target, listener, advice)}",
    )


def has_version(first_page: bytes, version: int) -> bool:
    """Whether a database has this schema version, or a later one.

    The version wraps around, so "later" means ahead by less than half of its range.
    """
    if len(first_page) < HEADER_SIZE:
        return False
    return (_version_in(first_page) - version) % _SCHEMA_VERSION_MODULUS < _SCHEMA_VERSION_MODULUS // 2


def _version_in(header: bytes) -> int:
    return int.from_bytes(header[SCHEMA_VERSION_OFFSET : SCHEMA_VERSION_OFFSET + 4], "big")


def _make_test_write(database: str, target: Target, listener: Listener, waits_for_lock: bool = True) -> int:
    """Raise the schema version on the leader, and return the new version.

    After an unknown outcome, the write is simply repeated, which is harmless.
    """
    countdown = Countdown(target.patience, listener)
    while True:
        try:
            with target.session(database, listener, create=True) as session:
                session.creation.is_settled = True  # the database exists, so its name needs no check
                session.limits.statement = target.patience + target.network.timeout  # a full disk may never answer
                return _raise_version(session)
        except Abandoned as error:
            raise error.amended(advice="That was only a test write, which changes no row.") from None
        except (Busy, NotApplied, OutcomeUnknown) as error:
            gives_up = isinstance(error, Busy) and not waits_for_lock
            if gives_up or not countdown.keep_waiting(f"{error.message}; trying again"):
                raise _no_test_write(database, error) from None


def _no_test_write(database: str, error: DatabaseError) -> NoTestWrite:
    why = error.message
    if isinstance(error, OutcomeUnknown):
        why = f"{error.reason}, so the cluster may be unable to commit"
    return NoTestWrite(
        f"no test write could be made in {database!r}: {why}",
        advice="Without a test write, it is not known whether the node has caught up. Try again. If this repeats, "
        f"run `{shell_command('dqshell', 'health', '--write', '--', database)}`.",
    )


def _raise_version(session: Session) -> int:
    with session.atomic(write=True):
        [row] = session.run(SHAPE).fetchall()
        version = next_version(row)
        session.run(f"PRAGMA schema_version = {version}")
    return version
