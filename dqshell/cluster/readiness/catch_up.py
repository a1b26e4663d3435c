"""Check that a follower has caught up with the leader's log.

After a restart, a node answers long before it has all data, and taking the next node down then may stop the writes. So
`undrain` and the rolling restart raise the schema version, say from 41 to 42, and wait until the node has 42.

No request tells how far a node is. But nodes apply the log in order, so one that has a test write has everything that
was committed before, in any database. The test write raises the schema version of a database that exists. That changes
no row and no table, is safe on all releases, and leaves nothing to clean up. There are two ways to see it:
`has_stored_test_write` reads the node's log, which is possible only on its machine, and `wait_until_caught_up` asks the
node for a copy of the database.

A database of our own would be cheaper to copy, but it would stay in the log, and ruin any member that runs an older
release, now or after a downgrade (see releases.MIXES_DATABASES and CANNOT_DELETE).
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from contextlib import closing
from functools import partial

from ...data_directory.damage import Damaged
from ...data_directory.header import HEADER_SIZE, SCHEMA_VERSION_OFFSET
from ...data_directory.pages import read_wal
from ...data_directory.tail import LogTail
from ...driver import Listener, Session
from ...driver.node.crashes import may_ask_another, suspected
from ...driver.quirks.releases import CRASHES_ON_DUMP, identify
from ...driver.quirks.shrinking import SHAPE, Shape, next_version
from ...errors import (
    Abandoned,
    Busy,
    DatabaseError,
    Interrupted,
    NotApplied,
    OutcomeUnknown,
    ProgrammingError,
    Refused,
    TimedOut,
)
from ...system import clock
from ...system.deadline import Deadline
from ...system.progress import FIRST_BYTE_WAIT_SECONDS
from ...wire.files import FileStart
from ..status.countdown import Countdown
from ..status.target import Target
from .hanging_write import IF_IT_HANGS, noted_if_it_hangs

_log = logging.getLogger(__name__)

# The pause between two copies is this many times as long as a copy took, because the node makes copies in memory.
_PAUSE_TO_COPY_RATIO = 5
_SCHEMA_VERSION_MODULUS = 1 << 31  # after so many, the schema version begins anew
_NO_DATABASE_CODE = 1002  # dqlite's code


class NoTestWrite(TimedOut):
    """The leader has not taken the test write in time, which says nothing about the follower."""


def about_test_write(database: str) -> str:
    return f"dqshell makes a test write in {database!r}. The write only raises the schema version, and changes no data"


def may_crash_on_copy(address: str, target: Target) -> bool:
    try:
        with target.network.connect(address) as connection:
            return identify(connection).may(CRASHES_ON_DUMP)
    except DatabaseError as error:
        _log.debug("%s does not tell its release, so it may have any: %s", address, error.for_log)
        return True


def why_unsafe(address: str, database: str, target: Target, listener: Listener) -> str:
    """Why the node must not be asked for a copy while it may lag; "" if it may be. Raises DatabaseError.

    On the releases that may crash, a copy is safe only if the database has never become smaller. Its `Shape`, which has
    its size and whether it was ever vacuumed, tells that.
    """
    if not may_crash_on_copy(address, target):
        return ""
    with target.session(database, listener, readonly=True, create=True) as session:
        shape = Shape.from_row(session.run(SHAPE).fetchall()[0])
    if shape.has_never_shrunk:
        return ""
    return (
        f"the node would have to send a copy of {database!r}, which may crash a lagging node on dqlite 1.18.3 and later"
    )


def wait_until_caught_up(
    address: str, database: str, target: Target, listener: Listener, first_page: Callable[[], bytes] | None = None
) -> None:
    """Wait until the node at `address` has applied everything that is committed now. The `database` must exist.

    Each attempt asks the node for a copy, so call `why_unsafe` first. Or pass the function `first_page`, which returns
    the first page of the node's copy, and makes its own safety checks.
    Raises TimedOut, NoLeader, ReadCutOff if the node dies.
    """
    written, shape = _make_test_write(database, target, listener)
    countdown = Countdown(target.patience, listener)
    first_page = first_page or partial(_first_page, address, database, shape, target, countdown)
    while True:
        begun = clock.monotonic()
        said = f"its copy of {database!r} does not have the test write yet"
        try:
            if has_version(first_page(), written):
                _log.info("%s has the test write, so it has caught up", address)
                listener.waiting("")
                return
        except (Interrupted, Abandoned):
            raise
        except DatabaseError as error:
            if not may_ask_another(error):
                raise suspected("the request for a copy", error) from None
            said = error.message
        took = clock.monotonic() - begun
        if not countdown.keep_waiting(f"waiting for {address} to catch up"):
            raise not_caught_up(address, target, said)
        countdown.pause(_PAUSE_TO_COPY_RATIO * took)


def has_stored_test_write(
    address: str, database: str, directory: str, target: Target, listener: Listener, waits_for_lock: bool = False
) -> bool:
    """Wait until the log in the node's `directory` has everything that is committed now. False if the time is up.

    In the log, our test write is a transaction that changes only page 1, and has a schema version that we have
    `written`. Only entries that arrive from now on count, because a former leader may hold an uncommitted write with
    the same version.

    If the log has a gap, our write may have reached the node inside a snapshot. Another test write is then made,
    because reading a snapshot could take minutes.

    If another client holds the write lock, the test write gives up after the busy timeout. With `waits_for_lock`, it
    is tried again for `target.patience` seconds. Raises NoTestWrite, NoLeader, OSError.
    """
    with closing(LogTail(directory, database)) as tail:
        written = {_make_test_write(database, target, listener, waits_for_lock)[0]}
        countdown = Countdown(target.patience, listener)
        while not any(one.pages == {1} and _version_in(one.header) in written for one in tail.read()):
            if not countdown.keep_waiting(f"waiting for {address} to catch up"):
                return False
            if tail.has_gap:  # the test write may have arrived where `tail` cannot see it
                written.add(_make_test_write(database, target, listener, waits_for_lock)[0])
    _log.info("%s has stored the test write, so it has caught up", address)
    listener.waiting("")
    return True


def not_caught_up(address: str, target: Target, why: str) -> TimedOut:
    return TimedOut(
        f"{address} has not caught up after {target.patience:g} s: {why}",
        advice="The node keeps catching up by itself. Run the command again later, or with a longer --wait.",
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


def _make_test_write(
    database: str, target: Target, listener: Listener, waits_for_lock: bool = True
) -> tuple[int, Shape]:
    """Raise the schema version on the leader. Returns the new version, and the database's `Shape` before the write.

    After an unknown outcome, the write is simply repeated, which is harmless.
    """
    countdown = Countdown(target.patience, listener)
    while True:
        try:
            with target.session(database, listener, create=True) as session:  # it exists, so it needs no check
                session.limits.statement = target.patience + target.network.timeout  # a full disk may never answer
                return _raise_version(session)
        except Abandoned:
            raise
        except (Busy, NotApplied, OutcomeUnknown) as error:
            gives_up = isinstance(error, Busy) and not waits_for_lock
            if gives_up or not countdown.keep_waiting(f"{error.message}; trying again"):
                raise _no_test_write(database, error) from None


def _no_test_write(database: str, error: DatabaseError) -> NoTestWrite:
    why = error.message
    advice = "Without a test write, it is not known whether the node has caught up."
    if isinstance(error, OutcomeUnknown):
        why = f"{error.reason}, so the cluster may be unable to commit"
        advice += f" {IF_IT_HANGS} Then run this command again."
    elif isinstance(error, Busy):
        advice += " Run this command again when the other client's transaction has ended."
    return NoTestWrite(f"no test write could be made in {database!r}: {why}", advice=advice)


def _raise_version(session: Session) -> tuple[int, Shape]:
    with noted_if_it_hangs(session):
        [row] = session.run(SHAPE).fetchall()
        version = next_version(row)
        session.run(f"PRAGMA schema_version = {version}")
    return version, Shape.from_row(row)


def _first_page(address: str, database: str, shape: Shape, target: Target, deadline: Deadline) -> bytes:
    """The header of the node's copy of the database; b"" if it has none.

    The database is not opened on the node, and the rest of the copy is discarded as it arrives.
    """
    with target.network.connect(address) as connection:
        if identify(connection).may(CRASHES_ON_DUMP) and not shape.has_never_shrunk:
            raise Refused(
                f"dqshell has stopped checking {address}, because asking it for a copy is no longer safe. The node "
                f"was upgraded meanwhile, or {database!r} may have shrunk",
                advice="Run the command again.",
            )
        # A node that is far away or busy gets at least --timeout, even at the end of --wait.
        connection.timeout = max(min(deadline.left, FIRST_BYTE_WAIT_SECONDS), target.network.timeout)
        try:
            return _newest_header(connection.dump(database))
        except Damaged:
            return b""
        except ProgrammingError as error:
            if error.code != _NO_DATABASE_CODE:  # older servers send two empty files instead
                raise
            return b""


def _newest_header(events: Iterator[object]) -> bytes:
    """Read the answer to DUMP: the main file, and then the WAL, which may have newer versions of the first page."""
    header = b""
    next(events)  # the main file begins
    for event in events:
        if isinstance(event, bytes):
            header += event[: HEADER_SIZE - len(header)]
        elif isinstance(event, FileStart):
            pieces = (piece for piece in events if isinstance(piece, bytes))
            for number, page in read_wal(pieces, event.size):
                if number == 1:
                    header = page[:HEADER_SIZE]
    return header
