"""Make and verify backups: a file that sqlite3 can open, and a manifest beside it.

`dqshell backup shop shop.db` leaves two files:

    shop.db         the database as one SQLite file, without a WAL
    shop.db.json    the manifest: the node, the time, the size and the SHA-256, which `verify` compares later

`back_up` gets the database from a node (see dump.py), and merges its WAL into the main file. `extract` rebuilds it from
a data directory, without asking its node. Both write under a temporary name, and let SQLite check the copy, so a file
with the final name is always complete. A damaged copy is kept, because it may be all that is left, but gets no
manifest. A copy from a damaged log is a sound file, so its manifest says what it lacks, and `verify` rejects it.
"""

import json
import os
import sqlite3
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from dataclasses import asdict, dataclass, field
from functools import partial
from hashlib import sha256
from time import gmtime, strftime, time
from typing import BinaryIO

from ... import __version__
from ...cluster.status.target import Target
from ...data_directory.folders import Folder
from ...data_directory.header import SCHEMA_VERSION_OFFSET
from ...data_directory.pages import SizeCollector
from ...data_directory.source import PIECE_BYTES
from ...driver import Connection
from ...errors import Error, ProgrammingError, Refused
from ...shell_command import shell_command
from ...system import small_files
from ...system.atomic_file import AtomicFile, MachineError, close, explained
from ...system.interrupts import raise_if_interrupted
from ...system.module_log import ModuleLog
from ...system.progress import ReportProgress, ignore
from ...wording import listed
from ..places.packed import END_INDEX, PackedFolder
from ..sqlite_files.companions import logs_of, manifest_of
from ..sqlite_files.compressed import compress
from ..sqlite_files.page_file import PageFile, is_machine_failure
from ..sqlite_files.soundness import IntegrityResult, check_file, how_to_save_rows
from .dump import CopyOptions, fetch, no_database
lazy from ...data_directory.directory import read_directory
lazy from ...data_directory.directory_content import DataDirectory
lazy from ..inspection.inspect import own_member
lazy from ..inspection.losses import lacks_of_a_backup
lazy from ..places.data_owner import owner_of
lazy from ..places.data_places import DataPlace
lazy from ..places.steady_reading import steady_reading

_log = ModuleLog(__name__)

type Notice = Callable[[str], object]
"""Tells the user one line about what was not checked."""

type Examine = Callable[[str], object]
"""Gets the path of the whole copy before it is compressed, so that nobody has to unpack it again."""


@dataclass(frozen=True)
class Manifest:
    """The description of a backup, which is stored beside it as PATH.json."""

    database: str  # its name
    node: str  # the address of the node that it came from
    role: str  # the node's role: "leader", "voter", ...; "running" or "stopped" for a backup from its directory
    time: str  # when it was requested (UTC, ISO 8601)
    size: int  # in bytes; of a compressed backup, as it is stored
    sha256: str  # in hex
    dqshell: str  # the version of dqshell
    lacks: Sequence[str] = ()  # the changes that were lost with the damaged log that it was made from
    # Only a backup that `--keep` may delete has the following fields.
    name: str = ""  # of the file, as dqshell has chosen it
    host: str = ""  # the name of the machine that has made the backup
    cluster: Mapping[str, str] = field(default_factory=dict)  # the addresses of the members, by their ids in hex
    content: str = ""  # a checksum that is the same for the same pages, however they were copied and compressed
    entry: int = 0  # the last one in the log of the directory that it came from; a node tells none over the network
    term: int = 0  # of that entry

    def fields(self) -> dict[str, object]:
        """What is stored and shown. Unused fields are left out, because a release rejects those that it lacks."""
        optional = ("lacks", "name", "host", "cluster", "content", "entry", "term")
        return {name: value for name, value in asdict(self).items() if value or name not in optional}

    def stored(self) -> bytes:
        return f"{json.dumps(self.fields(), indent=2)}\n".encode()


@contextmanager
def new_backup(path: str) -> Iterator[tuple[AtomicFile, AtomicFile]]:
    """The files for a backup and for its manifest. Raises Refused if a file is in the way, and Error."""
    with AtomicFile(path) as main, AtomicFile(path + ".json") as manifest_file:
        if logs := logs_of(path):
            raise Refused(
                f"no backup was made, because {logs[0]} exists, and SQLite would apply the changes in that file to "
                "the backup",
                advice="Choose another name for the backup, or move that file aside.",
            )
        yield main, manifest_file


def publish(
    main: AtomicFile,
    manifest_file: AtomicFile,
    progress: ReportProgress,
    database: str,
    node: str,
    role: str,
    at: float,
    examine: Examine = ignore,
    lacks: Sequence[str] = (),
) -> Manifest:
    """Compress a backup if its name says so, write its manifest, and give both files their names.

    Until then, each file has a temporary name, its `partial`. `at` is the time of the backup, in seconds since 1970.
    Raises Error, and then neither file has its final name.
    """
    examine(main.partial)
    compress(main, progress)
    size, digest = _size_and_digest(main.partial, progress)
    time = strftime("%Y-%m-%dT%H:%M:%SZ", gmtime(at))
    manifest = Manifest(database, node, role, time, size, digest, __version__, tuple(lacks))
    manifest_file.file.write(manifest.stored())
    manifest_file.sync()  # a full disk must show before the backup has its name
    main.publish()
    manifest_file.publish()
    _log.debug("wrote the backup of %s and its manifest: %d bytes", database, size)
    return manifest


def check_copy(
    main: AtomicFile, database: str, source: str, check: Callable[[], IntegrityResult], notice: Notice, advice: str
) -> None:
    """Run `check` on a complete copy, and report the result. The copy is kept in every case.

    A damaged copy gets its final name but no manifest, and Error is raised with `advice`. If this machine fails during
    the check, the user only gets a notice. `source` says in messages where the copy came from.
    """
    try:
        integrity = check()
    except MachineError as error:
        notice(f"{main.path} was not checked: {error.message}")
        notice(f"to check the backup later, run:\n  {shell_command('dqshell', 'backup', '--verify', '--', main.path)}")
        return
    _log.debug("checked the copy of %s: %d flaws", database, len(integrity.flaws))
    if integrity.flaws:
        main.publish()  # what is left of the database may be all that the user has
        salvage = shell_command("dqshell", "--directory", main.path, "-e", ".dump")
        raise Error(
            f"the copy of {database} from {source} is damaged: {'; '.join(integrity.flaws)}",
            advice=f"{advice} The damaged copy was kept as {main.path}. To print its readable rows as SQL, "
            f"run:\n  {salvage}",
        )
    for line in integrity.notices(main.path):
        notice(line)


def back_up(
    connection: Connection,
    database: str,
    path: str,
    *,
    role: str,
    progress: ReportProgress,
    leader_of: Target | None = None,
    options: CopyOptions | None = None,
    notice: Notice = ignore,
    examine: Examine = ignore,
) -> Manifest:
    """Copy the node's database to the file `path`, and its description to PATH.json. Closes the connection.

    At the end, both files exist, or neither does. The exception is a damaged copy, which is kept without a manifest.
    `leader_of`: the cluster that the node must lead when the copy begins, so that the copy has everything that was
    committed before. If no way to get a copy is safe, `fetch` may fill the file by reading the rows (its `rows_to`).
    Raises Refused if a file exists, NotLeader, Error if the copy is damaged, and otherwise as `fetch` does.
    """
    _log.debug("backing up %s from %s (%s)", database, connection.address, role)
    begun = time()
    with new_backup(path) as (main, manifest_file):
        # SQLite finds a WAL by this name.
        wal_path = main.partial + "-wal"
        try:
            wal = _create_private(wal_path)
            try:
                fetch(connection, database, main.file, wal, progress, leader_of, rows_to=main.partial, options=options)
            finally:
                close(wal)
            connection.close()  # only then does the node free its own copy
            _merge_wal(main.partial, progress)
            # The schema's version is 0 in a database that was only opened, as by a SELECT with a wrong name.
            if not any(os.pread(main.file.fileno(), 4, SCHEMA_VERSION_OFFSET)):
                raise no_database(connection, database)
        finally:
            for leftover in (wal_path, main.partial + "-shm", main.partial + "-journal"):
                if os.path.lexists(leftover):
                    os.unlink(leftover)
        # SQLite tries the CHECK constraints only if it may write.
        check = partial(check_file, main.partial, progress, options="mode=rw")
        elsewhere = shell_command("dqshell", "backup", database, "FILE", "--node", "NODE")
        with _syncing(main):
            check_copy(main, database, connection.address, check, notice, f"Try another node: `{elsewhere}`.")
        return publish(main, manifest_file, progress, database, connection.address, role, begun, examine)


@contextmanager
def _syncing(file: AtomicFile) -> Iterator[None]:
    """Sync a file in another thread while the block checks it, because both take about as long. Raises Error."""
    with ThreadPoolExecutor(1) as pool:
        finish = file.sync
        with suppress(RuntimeError):  # the system allows no more threads
            finish = pool.submit(file.sync).result
        yield
        finish()


def _create_private(path: str) -> BinaryIO:
    """Create a file that only its owner can read and write."""
    with explained("write", path):
        if os.path.lexists(path):
            os.unlink(path)
        return open(path, "x+b", opener=lambda path, flags: os.open(path, flags, 0o600))


def _merge_wal(path: str, progress: ReportProgress) -> None:
    """Merge the WAL into the main file, and remove it. Raises Error."""
    try:
        with closing(sqlite3.connect(path, isolation_level=None)) as connection:
            progress("merging the WAL")
            connection.execute("PRAGMA writable_schema=ON")  # so that SQLite skips definitions in newer syntax
            connection.execute("PRAGMA synchronous=OFF")  # the whole file is synced afterwards
            connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()
            mode = connection.execute("PRAGMA journal_mode=DELETE").fetchone()[0]
            if mode != "delete":
                raise Error(f"the WAL could not be merged into {path}: the journal mode remains {mode}")
    except sqlite3.Error as error:
        if is_machine_failure(error):
            raise MachineError(f"cannot write {path}: {error}") from None
        raise Error(
            f"SQLite cannot use the copy that the node has sent: {error}",
            advice="No backup was made. The command `dump` copies the node's files as they are.",
        ) from None


class _Extraction(SizeCollector):
    """Writes the pages of one database to a file.

    The base class reads page 1 of every database, and keeps the size of each in `bytes`, by name.
    """

    def __init__(self, database: str, file: BinaryIO) -> None:
        super().__init__()
        self.database = database
        self.copy = PageFile(file)

    def restart(self) -> None:
        super().restart()
        self.copy.clear()

    def wants(self, database: str, number: int) -> bool:
        return number == 1 or database == self.database

    def take(self, database: str, number: int, page: bytes) -> None:
        super().take(database, number, page)
        if database == self.database:
            self.copy.write(number, page)


def extract(
    place: DataPlace,
    database: str,
    path: str,
    progress: ReportProgress,
    notice: Notice = ignore,
    examine: Examine = ignore,
) -> tuple[Manifest, DataDirectory]:
    """Copy a database from a data directory to the file `path`, with a manifest. The node may run.

    Returns the manifest, and what was found in the directory. Raises Refused if a file exists, and Error if the
    directory does not have the database. If the database is damaged, the readable part is written without a manifest,
    and Error is raised, too.

    `place` says where the data directory is. Its `files` are a `PackedFolder` if it is an archive. `why_running` is
    empty if the node is stopped. `directory.has_all_pages` is False if the snapshot that is needed is damaged, and
    `directory.lost` has the entries of the log that damage makes unreadable.
    """
    _log.debug("backing up %s from a data directory", database)
    begun = time()
    with new_backup(path) as (main, manifest_file):
        pages = _Extraction(database, main.file)

        def read(files: Folder, _why_running: str) -> DataDirectory:
            pages.restart()
            return read_directory(files, pages)

        progress(f"reading {place.shown}")
        with explained("copy", place.shown):
            if isinstance(place.files, PackedFolder):
                place.files.check_base(is_backup=True)  # an archive needs a snapshot after its last gap
            with steady_reading(place.files, read) as (directory, why_running):
                directory.files = place.files  # those of a running node are closed after this block
            if isinstance(place.files, PackedFolder) and not directory.has_all_pages:
                # By default, an archive shows only its newest snapshot. An older one, or the log, may be intact.
                directory = read_directory(place.files.during(0, END_INDEX), pages)
                directory.files = place.files
            bad_snapshot = directory.snapshot.file if directory.snapshot and not directory.has_all_pages else ""
            if database not in pages.bytes and (bad_snapshot or directory.lost):
                problem = (
                    f"{database!r} cannot be read from {place.shown}, because {bad_snapshot or 'its log'} is damaged"
                )
                raise ProgrammingError(problem, advice="Try another member's directory.")
            if not pages.bytes.get(database):  # one that was deleted, or never used, has no bytes
                names = ", ".join(sorted(name for name, size in pages.bytes.items() if size)) or "none"
                raise ProgrammingError(f"{place.shown} has no database {database!r}", advice=f"Its databases: {names}.")
            pages.copy.finish()
        check = partial(check_file, main.partial, progress, written_by=pages.copy.written_by)
        advice = "Try another member's directory."
        if bad_snapshot:
            advice = f"The file {bad_snapshot} is damaged, and no older data can replace it. {advice}"
        check_copy(main, database, place.shown, check, notice, advice)
        member = own_member(directory, owner_of(place.files))
        node = member.address if member else place.shown
        state = "running" if why_running else "stopped"
        lacks = lacks_of_a_backup(directory, database)
        return publish(main, manifest_file, progress, database, node, state, begun, examine, lacks), directory


def read_manifest(path: str) -> Manifest:
    """Read the manifest of the backup at `path`. Raises Error."""
    name = manifest_of(path)
    try:
        with explained("read", name):
            return Manifest(**json.loads(small_files.read(name)))
    except ValueError, TypeError:
        raise Error(f"{name} is not the manifest of a backup") from None


def recorded_lacks(path: str) -> Sequence[str]:
    """What an SQLite file lacks according to its manifest, if it has one."""
    try:
        return read_manifest(path).lacks
    except Error:
        return ()


def has_manifest(path: str) -> bool:
    """Whether the file has a manifest."""
    try:
        read_manifest(path)
    except Error:
        return False
    return True


def verify(path: str, progress: ReportProgress, notice: Notice = ignore, plain: str = "") -> Manifest:
    """Compare a backup with its manifest, and let SQLite check it. Returns the manifest.

    For a compressed backup, `plain` is the path of an unpacked copy. Raises Error if anything is wrong.
    """
    manifest = compare_with_manifest(path, progress)
    integrity = check_file(plain or path, progress)
    integrity.refuse_damage(path, f"Use another backup. {how_to_save_rows(path)}")
    for line in integrity.notices(path):
        notice(line)
    return manifest


def compare_with_manifest(path: str, progress: ReportProgress) -> Manifest:
    """Return the manifest of a backup. Raises Error if the backup is incomplete, or not as it was made."""
    manifest = read_manifest(path)
    size, digest = _size_and_digest(path, progress)
    forget = shell_command("mv", "--", manifest_of(path), f"{manifest_of(path)}.old")
    if (size, digest) != (manifest.size, manifest.sha256):
        raise Error(
            f"{path} is not the original backup: its size or its sha256 differs from the one in its manifest",
            advice="The file was changed or damaged, so use another backup. If you have changed the file yourself, "
            f"for example with VACUUM, first move its manifest aside:\n  {forget}\n{how_to_save_rows(path)}",
        )
    if manifest.lacks:
        raise Error(
            f"{path} is incomplete: it was made from a damaged data directory, and lacks {listed(manifest.lacks)}",
            advice="Use another backup, or the data directory of another member. To restore this backup all the same, "
            f"first move its manifest aside:\n  {forget}",
        )
    for log in logs_of(path):
        if log.endswith("-wal") and os.path.isfile(log) and os.path.getsize(log):
            raise Error(
                f"{path} cannot be verified while {log} lies beside it, because SQLite would apply the changes in "
                "that file to the backup",
                advice=f"Move {log} away, and run the command again.",
            )
    return manifest


def _size_and_digest(path: str, progress: ReportProgress) -> tuple[int, str]:
    """The size of a file in bytes, and its SHA-256 in hex. Raises Error."""
    digest = sha256()
    size = 0
    progress(f"computing the checksum of {path}")
    with explained("read", path), open(path, "rb") as file:
        while piece := file.read(PIECE_BYTES):
            raise_if_interrupted()
            size += len(piece)
            digest.update(piece)
    return size, digest.hexdigest()
