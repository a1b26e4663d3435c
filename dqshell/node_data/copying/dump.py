"""Copy a node's database to this machine: its main file and its WAL.

`dump`, `backup` and `compare` get their copies here. The simple way is DUMP, the protocol's request for both files. But
dqlite 1.18.3 and later crash on it if the database has shrunk, as by VACUUM, since their last checkpoint (see
driver/quirks/shrinking.py). This module is the only one that asks such a server for a user's database. It first asks
the leader for the database's `Shape`: its size, whether it has auto_vacuum, and whether it may have been vacuumed. Then
it chooses:

    node      database                            how
    leader    below 4 MB                          its pages by SQL, in a short read transaction
    leader    never vacuumed                      DUMP
    leader    any other, from 1.18.8 on           its pages by SQL, in a read transaction. A reader can keep a VACUUM of
                                                  any size from being checkpointed there
    leader    perhaps vacuumed, above 33 MB       DUMP
    leader    perhaps vacuumed, and smaller       its pages by SQL; but DUMP once somebody commits, because that commit
                                                  runs any checkpoint that a reader had prevented
    leader    above 4 MB, with auto_vacuum        its pages by SQL; once somebody commits, under the write lock
    follower  safe, as its leader tells           DUMP; if it may have been vacuumed, once it has caught up
    follower  not known to be safe                refused

A checkpoint moves the changes from the write-ahead log (WAL) into the main file. Some leaders cannot send pages by SQL.
Such a leader gets DUMP if that is known to be safe. Otherwise, a backup copies the rows of each table instead.
"""

import os
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, closing, contextmanager
from dataclasses import dataclass, field
from typing import BinaryIO

from ...cluster.status.target import Target
from ...data_directory.header import MAGIC
from ...driver import STANDBY, VOTER, Connection, Listener, Network
from ...driver.node.crashes import during_copy, may_ask_another, suspected, suspecting
from ...driver.quirks.refusals import check_database
from ...driver.quirks.releases import COMPARES_BEGINNINGS, CRASHES_ON_DUMP, DIES_OF_READERS, identify, narrow
from ...driver.quirks.restart_marker import RestartMark, split_weight
from ...driver.quirks.shrinking import CHECKPOINT_PAGES, Shape, how_to_end_auto_vacuum
from ...driver.quirks.write_lock import when_unlocked
from ...driver.routing.cluster_cache import Databases
from ...driver.routing.database_names import names_at, which_databases
from ...driver.routing.databases import apply_log, found_by, may_confuse
from ...driver.routing.stale_reads import Voters
from ...errors import Abandoned, Busy, DatabaseError, Error, Interrupted, OutcomeUnknown, ProgrammingError
from ...errors.classes import DatabaseClosed, EndangersServer, LeadershipLost, NoAnswer, NotLeader, ReadCutOff
from ...shell_command import shell_command
from ...system import clock
from ...system.atomic_file import AtomicFile, cannot, explained
from ...system.deadline import Deadline
from ...system.module_log import ModuleLog
from ...system.progress import FIRST_BYTE_WAIT_SECONDS, ReportProgress, Throttle
from ...wire.messages import Failure, QuerySql
from ...wording import readable_size
from .by_sql import copy_pages, copy_pages_if_idle, copy_rows, sends_pages
from .followers import Followers, leader_for

_log = ModuleLog(__name__)

_VOTER_POLL_SECONDS = 0.1
_SQLITE_BUSY = 5
_NO_DATABASE_CODE = 1002  # dqlite's code
_NEEDS_MEMORY = "To send a copy, a node needs free memory of the size of the database."
_OTHER_WAYS = (
    "To copy the node's data from its files, which cannot crash it, run `backup --directory DIR` on its machine. "
    "That copy lacks the changes that the node has not received. To accept the risk of a crash, use `dump --unsafe`."
)


@dataclass
class CopyOptions:
    """What the copies of one command share.

    listener   is told what was not checked, and that the write lock will be taken
    readonly   the write lock must not be taken
    databases  the databases that are known to exist. To check any other name, some nodes must make a second copy
    preparing  the seconds that a node may take to send its first byte; None for the default
    may_lock   False if the command needs copies of the followers too, so that the leader's alone is not worth the lock
    cluster    the cluster, if the command may copy a follower, which may need a roll call first
    unsafe     send DUMP even if that may crash the node
    """

    listener: Listener = field(default_factory=Listener)
    readonly: bool = False
    databases: Databases | None = None
    preparing: float | None = None
    may_lock: bool = True
    cluster: Target | None = None
    unsafe: bool = False

    def __post_init__(self) -> None:
        self.followers = Followers(self.listener, None if self.readonly else self.cluster)
        self.sizes: dict[str, int] = {}  # the bytes of each database, as far as a node has told them
        self.sent: set[tuple[str, str]] = set()  # each node with a database that it has sent, and so certainly has


def dump(
    connection: Connection,
    database: str,
    directory: str,
    progress: ReportProgress,
    leader_of: Target | None = None,
    replace: bool = False,
    options: CopyOptions | None = None,
) -> list[tuple[str, int]]:
    """Copy the database's files into `directory`, as DATABASE and DATABASE-wal. Returns their paths and sizes in bytes.

    Creates the directory if necessary, and leaves no file unless both are complete. `leader_of`: the cluster that the
    node must lead when the copy begins, so that it contains everything committed before. `replace`: overwrite existing
    files; otherwise they raise Refused. Also raises DumpUnsafe, ReadCutOff, NotLeader, ProgrammingError if the database
    does not exist, and Error if a file cannot be written.
    """
    check_database(database)
    path = os.path.join(directory, database.replace("/", "%2F"))
    with explained("make", directory):
        os.makedirs(directory or ".", exist_ok=True)
    with AtomicFile(path, replace) as main, AtomicFile(path + "-wal", replace) as wal:
        sizes = fetch(connection, database, main.file, wal.file, progress, leader_of, options=options)
        main.sync()
        wal.publish()  # first, because the main file alone looks complete, but lacks the latest changes
        main.publish()
    return list(zip((path, path + "-wal"), sizes, strict=True))


def fetch(
    connection: Connection,
    database: str,
    main: BinaryIO,
    wal: BinaryIO,
    progress: ReportProgress,
    leader_of: Target | None = None,
    begun: Callable[[], object] = bool,
    *,
    rows_to: str = "",
    options: CopyOptions | None = None,
) -> tuple[int, int]:
    """Write the node's copy of the database into two files. Returns their sizes. Raises as `dump` does.

    The data is streamed, so a large database needs no more memory than a small one.

        leader_of  the cluster that the node must lead when the copy begins; None if any node will do
        begun      is called as soon as the content of the copy is fixed, which may be before it has arrived. The
                   default, `bool`, does nothing
        rows_to    the path of `main`, to allow a copy row by row if no other way is safe; "" forbids such a copy
    """
    check_database(database)
    if leader_of is not None:
        _confirm_leader(connection, leader_of, progress)
    options = options or CopyOptions()
    try:
        sizes = _Copy(connection, database, (main, wal), progress, begun, options, leader_of is not None, rows_to).run()
    except OutcomeUnknown as error:
        if not may_ask_another(error):
            crash = suspected("the request for the copy", error)
            raise crash.amended(advice=f"The incomplete copy was deleted. {crash.advice} {_NEEDS_MEMORY}") from None
        incomplete = error.amended(detail="the copy was incomplete, and was deleted")
        raise ReadCutOff(incomplete.message, node=connection.address, advice="Run the command again.") from error
    except ProgrammingError as error:
        if error.code != _NO_DATABASE_CODE:
            raise
        raise no_database(connection, database) from None
    _log.debug("received %d bytes of the main file and %d of the WAL from %s", *sizes, connection.address)
    if not any(sizes):
        raise no_database(connection, database)
    main.seek(0)
    if main.read(len(MAGIC)) != MAGIC:
        raise Error(f"the copy that {connection.address} sent is not an SQLite database")
    options.sent.add((connection.address, database))
    return sizes


def _confirm_leader(connection: Connection, cluster: Target, progress: ReportProgress) -> None:
    """Make sure that the node leads, so that its log has everything committed before.

    Voters may need a moment to answer. Raises NotLeader after `cluster.wait` seconds, or when the leadership is lost.
    """
    deadline = Deadline(cluster.wait)
    while reason := _why_not_leader(connection, cluster):
        if connection.closed or deadline.has_passed:
            raise _not_leading(connection, reason)
        progress(f"waiting for a majority to confirm the leader: {reason}")
        clock.sleep(_VOTER_POLL_SECONDS)


def _why_not_leader(connection: Connection, cluster: Target) -> str:
    """Why the node may not be the leader; "" if a majority confirms it. Closes the connection if another node leads."""
    try:
        leader = connection.leader()
        if leader.address != connection.address:
            connection.close()
            return "the node does not lead any more"
        members = connection.cluster()
    except DatabaseError as error:
        return error.message
    with closing(Voters(leader, members, cluster.network)) as voters:
        return voters.ask().doubt()


def _not_leading(connection: Connection, reason: str) -> NotLeader:
    return NotLeader(
        "no copy was made, because dqshell could not confirm that the node is the leader and has the latest changes "
        f"({reason})",
        node=connection.address,
        advice="Run the command again, or name the node to copy from:\n  "
        + shell_command("dqshell", "backup", "DATABASE", "FILE", "--node", "NODE"),
    )


class DumpUnsafe(EndangersServer):
    """DUMP may crash the node, so it was not sent."""


class NeedsPadding(DumpUnsafe):
    """DUMP would be safe if the database had more pages (see driver/quirks/shrinking.py)."""


class DumpUnsafeNow(DumpUnsafe):
    """DUMP is unsafe on this node now. Another node may be safe to ask, or this one later."""


class FollowerMayLag(DumpUnsafeNow):
    """A follower may be behind its leader, and so may lack the changes that have made DUMP safe."""


@dataclass
class _Copy:
    """Chooses a safe way to copy one database from one node, and copies it. See the table at the top.

    With `_must_lead`, the node is refused unless it answers a query, which only a leader does. `fetch` explains the
    other fields.
    """

    _connection: Connection
    _database: str
    _files: tuple[BinaryIO, BinaryIO]
    _progress: ReportProgress
    _begun: Callable[[], object]
    _options: CopyOptions
    _must_lead: bool
    _rows_to: str

    def __post_init__(self) -> None:
        connection = self._connection
        self._network = Network(connection.timeout, connection.dial)
        self._throttle = Throttle()
        self._preparing = self._options.preparing or max(connection.timeout, FIRST_BYTE_WAIT_SECONDS)
        # The seconds that the node may stay silent once the copy has begun: enough to tell whether the network is at
        # fault.
        self._silence = 3 * connection.timeout + 10

    def run(self) -> tuple[int, int]:
        """Make the copy, and return the sizes of both files.

        A leader answers DUMP before it has applied its whole log, but a query only afterwards, so `apply_log` first
        sends it a query.
        """
        connection = self._connection
        database = self._database
        options = self._options
        is_certain = options.cluster is not None and options.cluster.network.has_database_of_application(database)
        releases = identify(connection)
        connection.timeout = self._preparing
        self._progress(f"{connection.address} prepares the files of {database!r}")
        try:
            with _before_the_copy():
                exists = apply_log(database, connection, releases, options.databases, options.listener, is_certain)
            if not exists:
                raise no_database(connection, database)
            # A leader refuses DUMP during a checkpoint. A VACUUM may come next, so each attempt chooses the way anew.
            return when_unlocked(connection, self._attempt)
        except NoAnswer as error:
            raise during_copy(error, self._options.sizes.get(database)) from None
        except OSError as error:
            raise cannot("write", str(self._files[0].name), error) from None
        finally:
            connection.timeout = self._network.timeout

    def _attempt(self) -> tuple[int, int]:
        """Copy the database in the way that is safe now. Raises Busy.

        `releases.may(FLAW)` says that the node's release of dqlite may have that flaw. If DUMP may crash the node, a
        follower is checked first, and a leader is copied with queries where necessary. All other copies use DUMP.
        """
        connection = self._connection
        releases = identify(connection)
        refusal = self._refusal_of_sql()
        leads = refusal is None
        if self._must_lead and refusal is not None:
            raise _not_leading(connection, refusal.message)
        if releases.may(CRASHES_ON_DUMP) and not self._options.unsafe:
            if not leads:
                self._check_follower()
            elif sizes := self._copy_by_sql():
                return sizes
        # Old releases compare only the beginnings of names, so a follower could send `library` in place of `lib`.
        if not leads and releases.may(COMPARES_BEGINNINGS) and self._is_confused():
            raise no_database(connection, self._database)
        _log.debug("copying %s from %s with a DUMP request", self._database, connection.address)
        return self._copy_by_dump()

    def _is_confused(self) -> bool:
        """Whether the node would answer with another database, whose name begins in the same way."""
        question = self._database, self._connection.address, self._network
        has_sent_it = (self._connection.address, self._database) in self._options.sent
        if has_sent_it or not may_confuse(*question, self._preparing):
            return False
        return found_by(*question, preparing=self._preparing) != self._database

    def _refusal_of_sql(self) -> Failure | None:
        """Send a trivial query. Returns None if the node answers, and so leads, or else its refusal. Raises Busy."""
        with _before_the_copy():
            answer = self._connection.ask(QuerySql(0, "SELECT 1"))
        if not isinstance(answer, Failure):
            return None
        if answer.code == _SQLITE_BUSY:
            raise Busy(answer.message, code=answer.code, node=self._connection.address)
        return answer

    def _refuse_if_unsafe(self, shape: Shape) -> None:
        """Refuse a DUMP that is not known to be safe."""
        if not shape.danger:
            return
        if shape.auto_vacuum:
            cure = how_to_end_auto_vacuum(self._database)
        else:
            compare = shell_command("dqshell", "compare", "--", self._database)
            cure = f"To make copies of the followers safe, let this command add some free pages:\n  {compare}"
        if self._options.may_lock:
            cure = f"Use the command `backup` instead, and let it choose the node. It copies the leader safely.\n{cure}"
        raise self._refusal(shape.danger, cure, NeedsPadding if shape.needs_padding else DumpUnsafe)

    def _refusal(self, reason: str, advice: str, kind: type[DumpUnsafe] = DumpUnsafe) -> DumpUnsafe:
        return kind(
            f"{self._not_asked()}. Its release of dqlite crashes when it copies a database that has just shrunk, "
            f"and {reason}",
            advice=advice,
        )

    def _not_asked(self) -> str:
        address = self._connection.address
        return f"{address} was not asked for a copy of {self._database!r}, because that could crash the node"

    def _check_follower(self) -> None:
        """Refuse a DUMP from a follower, unless its leader shows that it is safe.

        Only a leader runs the query for the Shape. Its answer also holds for its followers that have caught up. A
        node's weight carries its restart marker, if it has one.
        """
        follower = self._connection
        _, mark = split_weight(follower.describe().weight)
        if mark in (RestartMark.COMMITTING, RestartMark.LOST_COMMIT):  # the lost commit may have been a VACUUM
            raise DumpUnsafeNow(
                f"{self._not_asked()}. The node must be restarted first, since it may have kept a commit that the "
                "other nodes lack",
                advice="Restart the node, and then run the command again.",
            )
        reason = "dqshell could not ask this node's leader whether the database has shrunk"
        try:
            if address := leader_for(follower):
                with self._network.connect(address) as leader:
                    spares = [member.address for member in leader.cluster() if member.role not in (VOTER, STANDBY)]
                    if follower.address not in spares:
                        leader.open(self._database)
                        self._check_with(leader)
                        return
                reason = "this node is a spare, which gets no changes, so its data may be of any age"
        except ProgrammingError, Interrupted, Abandoned:
            raise
        except DatabaseError as error:
            if not may_ask_another(error):
                raise
            raise self._refusal(f"{reason} ({error.message})", _OTHER_WAYS, DumpUnsafeNow) from None
        raise self._refusal(reason, _OTHER_WAYS, FollowerMayLag)

    def _check_with(self, leader: Connection) -> None:
        """Ask the leader whether DUMP is safe, and give the follower time to catch up if that matters."""
        shape = Shape.of(leader)
        if shape.is_blank:
            raise no_database(self._connection, self._database)
        self._refuse_if_unsafe(shape)
        if shape.was_never_vacuumed:
            return
        if not self._options.followers.keeps_up(self._connection, self._database, shape):
            reason = "this node has not caught up with the leader, so its database may have just shrunk"
            raise self._refusal(reason, "Run the command again when the node has caught up.", FollowerMayLag)
        self._refuse_if_unsafe(Shape.of(leader))  # somebody may have run VACUUM while we waited

    def _copy_by_sql(self) -> tuple[int, int] | None:
        """Copy the leader's database with queries, and return the sizes. Returns None if DUMP is to be used instead.

        The `shape` of the database decides:

            is_large              it has at least CHECKPOINT_PAGES (4 MB), and no auto_vacuum
            may_await_checkpoint  it was perhaps vacuumed, and is so small that a reader may have kept that VACUUM in
                                  the WAL
            danger                why DUMP may crash the node, or ""

        A leader that survives readers sends its pages in a transaction. For the others, `copy_pages_if_idle` gives up
        as soon as somebody commits. That commit has run the checkpoint, so DUMP is used if the database still
        `is_large`.

        A leader that cannot send pages (`has_pages` is False) gets DUMP, too, unless there is a `danger`. With a
        danger, its rows are copied if `_rows_to` allows that, and otherwise the copy is refused.
        """
        leader = self._connection
        main = self._files[0]
        with _reading(leader):
            with _before_the_copy():
                shape = Shape.of(leader)
            self._options.sizes[self._database] = shape.pages * shape.page_size
            if shape.is_large and shape.was_never_vacuumed:
                return None
            with _before_the_copy():
                has_pages = sends_pages(leader)
                survives_readers = not narrow(leader).may(DIES_OF_READERS)
            if has_pages and survives_readers:
                _log.debug("copying the pages of %s with SQL", self._database)
                copy_pages(leader, main, self._report_progress, with_lock=False)
                return self._sizes_after_sql()
            if shape.is_large and not shape.may_await_checkpoint:
                return None
            if has_pages and shape.pages >= CHECKPOINT_PAGES:
                if copy_pages_if_idle(leader, main, self._report_progress):
                    return self._sizes_after_sql()
                shape = Shape.of(leader)  # that commit may have been a VACUUM
            if shape.is_large or not (has_pages or (shape.danger and self._rows_to)):
                self._refuse_if_unsafe(shape)
                return None
            with_lock = shape.pages >= CHECKPOINT_PAGES  # a database of that size gets here only with auto_vacuum
            if with_lock:
                self._announce_lock(shape)
                leader.timeout = self._preparing
            _log.debug("copying the %s of %s with SQL", "pages" if has_pages else "rows", self._database)
            if has_pages:
                copy_pages(leader, main, self._report_progress, with_lock=with_lock)
            else:
                copy_rows(leader, self._rows_to, self._progress, with_lock=with_lock)
        if with_lock:
            leader.close()  # so that the node drops what it has stored
        return self._sizes_after_sql()

    def _announce_lock(self, shape: Shape) -> None:
        """Warn that the copy will take the write lock. Raises DumpUnsafe if the options forbid that."""
        if not self._options.may_lock:
            self._refuse_if_unsafe(shape)
        why = (
            f"dqshell needs the write lock to copy {self._database!r} safely from this server, because the database "
            "has auto_vacuum"
        )
        if self._options.readonly:
            advice = (
                "To allow the write lock, add --no-readonly. Or run `backup --directory DIR` on a node's machine, "
                "which needs no lock."
            )
            raise DumpUnsafe(f"{why}. But this session is read-only, so no copy was made", advice=advice)
        size = readable_size(shape.pages * shape.page_size)
        self._options.listener.warning(
            f"{why}. Other writers will wait or fail until the leader has made a temporary copy of {size}"
        )

    def _sizes_after_sql(self) -> tuple[int, int]:
        main = self._files[0]
        main.flush()
        self._begun()
        return os.fstat(main.fileno()).st_size, 0

    def _copy_by_dump(self) -> tuple[int, int]:
        """Ask for the files. The answer has the size of the main file, its bytes, and then the same for the WAL."""
        connection = self._connection
        files = self._files
        sizes: list[int] = []
        wrong_files = f"the copy failed: {connection.address} did not send exactly the two files of a database"
        done = 0
        file = files[0]
        connection.timeout = self._preparing
        for event in connection.dump(self._database):
            connection.timeout = self._silence  # only the first byte may take FIRST_BYTE_WAIT_SECONDS
            if isinstance(event, bytes):
                try:
                    done += file.write(event)
                except OSError as error:
                    raise cannot("write", str(file.name), error) from None
                self._report_progress(done, sizes[-1])
            elif hasattr(event, "size"):  # the next file begins
                if len(sizes) == len(files):
                    raise Error(wrong_files)
                self._options.sizes[self._database] = sum(sizes) + event.size
                if not sizes:
                    self._begun()
                file = files[len(sizes)]
                sizes.append(event.size)
                done = 0
        for file in files:
            with explained("write", str(file.name)):
                file.flush()
        if len(sizes) != len(files):
            raise Error(wrong_files)
        return sizes[0], sizes[1]

    def _report_progress(self, done: int, size: int) -> None:
        """Report the progress, but not too often."""
        self._connection.timeout = self._silence
        if self._throttle.is_due():
            self._progress(f"copying from {self._connection.address}: {readable_size(done)} of {readable_size(size)}")


def _before_the_copy() -> AbstractContextManager[None]:
    """A block for our preparatory requests, so that a crash of the node in it is not blamed on the copy itself."""
    return suspecting("a request that dqshell sends before it copies the database", is_routine=True)


@contextmanager
def _reading(leader: Connection) -> Iterator[None]:
    """Close the connection after a failure, so that the node keeps no transaction open. Raises NotLeader."""
    try:
        yield
    except (NotLeader, DatabaseClosed, LeadershipLost) as error:
        leader.close()
        raise _not_leading(leader, error.message) from None
    except BaseException:
        leader.close()
        raise


def no_database(connection: Connection, database: str) -> ProgrammingError:
    """The error for a database that does not exist."""
    advice = which_databases(names_at([connection.address]), database)
    return ProgrammingError(f"{connection.address} has no database {database!r}, or nothing in it", advice=advice)
