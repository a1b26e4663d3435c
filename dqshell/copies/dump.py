"""Copy a node's database to this machine: its main file and its WAL."""

from __future__ import annotations

import os
from collections.abc import Callable
from contextlib import closing
from time import monotonic
from typing import BinaryIO

from ..cluster.progress import PREPARING, Progress
from ..cluster.target import Target
from ..draft import Draft, cannot, explained
from ..driver import Connection
from ..driver.current import Voters
from ..driver.databases import apply_log
from ..driver.servers import check_database
from ..errors import ConnectionDropped, DatabaseError, Error, NotLeader, OutcomeUnknown, ProgrammingError, ReadCutOff
from ..interrupts import sleep
from ..storage.header import MAGIC
from ..wire.messages import Failure, QuerySql

_TELL = 0.1  # seconds between two progress messages
_NEEDS_MEMORY = "Run it again. The node needs as much free memory as the database has."
_PAUSE = 0.1  # seconds before the voters are asked again


def dump(
    connection: Connection,
    database: str,
    directory: str,
    progress: Progress,
    leader_of: Target | None = None,
    replace: bool = False,
) -> list[tuple[str, int]]:
    """Copy the database's files into `directory`, as DATABASE and DATABASE-wal. Returns their paths and sizes in bytes.

    Creates the directory if necessary, and leaves no file unless both are complete. `leader_of`: the cluster that the
    node must lead when the copy begins, so that it contains everything committed before. `replace`: overwrite existing
    files; otherwise they raise Refused. Also raises ReadCutOff, NotLeader, ProgrammingError if the database does not
    exist, and Error if a file cannot be written.
    """
    check_database(database)
    path = os.path.join(directory, database.replace("/", "%2F"))
    with explained("make", directory):
        os.makedirs(directory or ".", exist_ok=True)
    with Draft(path, replace) as main, Draft(path + "-wal", replace) as wal:
        sizes = fetch(connection, database, main.file, wal.file, progress, leader_of)
        main.sync()
        wal.publish()  # first, because the main file alone looks complete, but lacks the latest changes
        main.publish()
    return list(zip((path, path + "-wal"), sizes, strict=True))


def fetch(
    connection: Connection,
    database: str,
    main: BinaryIO,
    wal: BinaryIO,
    progress: Progress,
    leader_of: Target | None = None,
    begun: Callable[[], object] = bool,
) -> tuple[int, int]:
    """Write the node's copy of the database into two files. Returns their sizes. Memory use does not depend on them.

    `begun`: called when the node has made its copy, and before it arrives. Raises as `dump` does.
    """
    check_database(database)
    if leader_of is not None:
        _confirm_leader(connection, leader_of, progress)
    try:
        sizes = _copy(connection, database, (main, wal), progress, leader_of is not None, begun)
    except OutcomeUnknown as error:
        raise ReadCutOff(
            f"{error.message}; the copy was incomplete, and was deleted",
            node=connection.address,
            advice="Run it again." if isinstance(error, ConnectionDropped) else _NEEDS_MEMORY,
        ) from None
    except ProgrammingError as error:
        if error.code != 1002:
            raise
        raise no_database(connection, database) from None
    if not any(sizes):
        raise no_database(connection, database)
    main.seek(0)
    if main.read(len(MAGIC)) != MAGIC:
        raise Error(f"what {connection.address} sent is not an SQLite database")
    return sizes


def _confirm_leader(connection: Connection, cluster: Target, progress: Progress) -> None:
    """Make sure that the node leads, so that its log has everything committed before.

    Voters may need a moment to answer. Raises NotLeader after `cluster.wait` seconds, or when the leadership is lost.
    """
    begun = monotonic()
    while doubt := _doubt(connection, cluster):
        if connection.closed or monotonic() - begun > cluster.wait:
            raise _not_leading(connection, doubt)
        progress(f"waiting for a majority to confirm the leader: {doubt}")
        sleep(_PAUSE)


def _doubt(connection: Connection, cluster: Target) -> str:
    try:
        leader = connection.leader()
        if leader.address != connection.address:
            connection.close()
            return "it does not lead any more"
        members = connection.cluster()
    except DatabaseError as error:
        return error.message
    with closing(Voters(leader, members, cluster.network)) as voters:
        return voters.ask().doubt()


def _not_leading(connection: Connection, doubt: str) -> NotLeader:
    return NotLeader(
        f"a copy might lack the latest changes, so none was made: {doubt}",
        node=connection.address,
        advice="Run it again, or use --node to copy from any node.",
    )


def _copy(
    connection: Connection,
    database: str,
    files: tuple[BinaryIO, BinaryIO],
    progress: Progress,
    is_leader: bool,
    begun: Callable[[], object],
) -> tuple[int, int]:
    """`is_leader`: the node's log has everything; make sure that its database has it, too."""
    sizes: list[int] = []
    usual = connection.timeout
    connection.timeout = max(usual, PREPARING)
    progress(f"{connection.address} prepares the files of {database!r}")
    told = done = 0.0
    file = files[0]
    try:
        if not apply_log(database, connection):
            raise no_database(connection, database)
        if is_leader and isinstance(answer := connection.ask(QuerySql(0, "SELECT 1")), Failure):
            raise _not_leading(connection, answer.message)
        for event in connection.dump(database):
            connection.timeout = 3 * usual + 6  # long enough to find out whether the network is the cause
            if isinstance(event, bytes):
                file.write(event)
                done += len(event)
                if monotonic() - told > _TELL:
                    told = monotonic()
                    progress(f"copying from {connection.address}: {done / 1e6:.1f} of {sizes[-1] / 1e6:.1f} MB")
            elif hasattr(event, "size"):
                if len(sizes) == len(files):
                    raise Error(f"{connection.address} sent more files than a database has")
                if not sizes:
                    begun()
                file = files[len(sizes)]
                sizes.append(event.size)
                done = 0.0
        for file in files:
            file.flush()
    except OSError as error:
        raise cannot("write", str(file.name), error) from None
    finally:
        connection.timeout = usual
    if len(sizes) != len(files):
        raise Error(f"{connection.address} sent {len(sizes)} files, where a database has {len(files)}")
    return sizes[0], sizes[1]


def no_database(connection: Connection, database: str) -> ProgrammingError:
    """The error for a database that does not exist."""
    return ProgrammingError(f"{connection.address} has no database {database!r}, or nothing in it")
