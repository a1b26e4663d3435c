"""Do the work of `backup`: copy from a node or a data directory, into a file or a pipe, or check a backup.

copies.py has read the arguments, and calls `make` or `verify_file`. A backup is an ordinary SQLite file. Its manifest
is the file FILE.json beside it, with its size, its checksum and its origin. The options choose the source:

    none, or --node        `from_cluster`: the leader, or that node
    --directory            `_extract`: the newest state in a node's data directory
    --directory and --at   `_extract_past`: the state after an earlier entry, or at an earlier time

node_data/copying/ makes and checks the copy. This module then tells the user what would spoil a later restore, such
as entries that were lost to damage. In a folder, rotation.py names the backup, and finds the old ones for --keep.
"""

import os
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from functools import partial
from typing import BinaryIO, NamedTuple, TextIO

from ....cluster.readiness import roll_call
from ....cluster.status.lookup import find_node
from ....cluster.status.target import Target
from ....commands.data.arguments import only_one
from ....commands.data.node_to_copy import check_one_cluster, from_leader
from ....commands.framework.call import Call
from ....commands.framework.juju_models import application_with_models
from ....commands.framework.result import CommandResult
from ....data_directory.source import PIECE_BYTES
from ....driver import STANDBY, VOTER, Connection
from ....driver.routing.cluster_identity import Identified
from ....errors import Abandoned, Error, InterfaceError, Interrupted
from ....errors.facts import ExitCode
from ....node_data.copying.backup import (
    Examine,
    Manifest,
    Notice,
    back_up,
    check_copy,
    extract,
    new_backup,
    publish,
    read_manifest,
    verify,
)
from ....node_data.copying.dump import CopyOptions
from ....node_data.copying.followers import leader_for
from ....node_data.sqlite_files.compressed import scratch_path, unpacked
from ....node_data.sqlite_files.soundness import check_file
from ....node_data.sqlite_files.unfinished_restore import is_incomplete, staged_among
from ....output.console import Console
from ....shell_command import shell_command
from ....system.atomic_file import AlreadyExists, BeingWritten, explained
from ....system.compression import ending_of
from ....system.environment import OutputFailed
from ....system.interrupts import raise_if_interrupted
from ....system.progress import ignore
from ....system.scratch_folder import remove_abandoned_folders
from ....wording import counted, readable_size
from .. import rotation
from ..obstacles import ONLY_A_PART, Findings, advice_after_backup
from ..sqlite_file import SqliteFile
lazy from ....data_directory.directory_content import DataDirectory
lazy from ....node_data.inspection.inspect import has_several_voters
lazy from ....node_data.inspection.losses import unused_files
lazy from ....node_data.places.data_places import find_data
lazy from ....node_data.places.spares import caveats_if_left_behind
lazy from ....node_data.replay.opened import write_moment
lazy from ....node_data.replay.timed_log import open_newest
lazy from ...history.selection import during, entry_of

_USE_THE_LEADER = "To make the backup from the leader, leave out --node and --directory."


class _Backup(NamedTuple):
    """A backup that was made, and what is to be said after its result."""

    manifest: Manifest
    caveats: Sequence[str] = ()
    members: Sequence[Identified] = ()  # of its cluster, if they are known; none with --at
    is_left_behind: bool = False  # its node gets no changes, or has not caught up
    entry: int = 0  # the last one in the log, if it was made from a directory
    term: int = 0  # of that entry
    received: float = 0.0  # when the node got that entry, in seconds since 1970; 0 if that is unknown


class _Content(Findings):
    """For a backup into a folder, the findings also have the `checksum` of its pages."""

    checksum = ""

    def examine_with_checksum(self, path: str) -> None:
        self.examine(path)
        self.checksum = rotation.content_of(path)


def make(
    call: Call,
    database: str,
    path: str,
    node: str | None,
    directory: str | None,
    at: str | None,
    *,
    is_named: bool,
    keep: int | None,
    compress: str | None,
) -> ExitCode:
    """Make a backup at `path`, or in that folder, and report it.

    Returns FAILED if the `directory` has lost a part of its log, or if old backups stay that were to be deleted.
    `is_named`: the database was an argument, and does not come from the settings.
    """
    console = call.console
    content = _Content()  # from the copy before that is compressed
    is_folder = path != "-" and os.path.isdir(path)
    failures: list[Error] = []
    remove_abandoned_folders()  # those of killed runs; `backup` may be the only command that runs regularly
    examine = content.examine_with_checksum if is_folder else content.examine

    def copy_to(path: str) -> _Backup:
        if directory is None:
            return from_cluster(call, database, path, node, examine, is_named, is_folder, will_delete=bool(keep))
        if at is None:
            return _extract(console, directory, database, path, examine)
        return _extract_past(console, directory, database, path, at, examine)

    if path in ("-", "/dev/stdout"):
        copy = _to_stdout(call, copy_to, content)
    elif is_folder:
        path, copy = _copy_into(path, database, compress, copy_to)
        failures = _settle_in_folder(call, path, copy, content, keep)
        _warn_unless_restorable(console, content, path)
    else:
        copy = copy_to(path)
        call.show(_result(console, path, path, copy.manifest))
        if ending_of(path) in ("lz4", "7z", "tgz"):
            console.caveat(
                f"despite its name, {path} is not compressed. dqshell compresses only files that end in .gz, .zst, "
                ".bz2, .xz or .zip"
            )
        _warn_unless_restorable(console, content, path)
    _warn_of_other_data(console, content.tables, database)
    for line in copy.caveats:
        console.caveat(line)
    for loss in copy.manifest.lacks:
        console.warning(
            f"the data directory is damaged, so the backup lacks {loss}. Use another member's directory if you can"
        )
    for failure in failures:
        console.error(failure)
    return ExitCode.FAILED if copy.manifest.lacks or failures else ExitCode.OK


def _copy_into(
    folder: str, database: str, compress: str | None, copy_to: Callable[[str], _Backup]
) -> tuple[str, _Backup]:
    """Make a backup under a name of our own. Returns its path, too."""
    for path in rotation.free_paths(folder, database, compress):
        with suppress(AlreadyExists, BeingWritten):  # another run has taken the name; nothing was copied yet
            return path, copy_to(path)
    raise AssertionError("the names never end")


def _why_unfit(path: str, copy: _Backup, content: Findings, described: Manifest) -> Error | None:
    """Why a new backup must never take the place of an older one; None if it may. Raises Error."""
    if copy.manifest.lacks:
        return Error("the new backup is incomplete")
    if content.obstacle and content.obstacle.is_certain:
        return Error("the new backup cannot be restored")
    if not content.tables:
        return Error("the new backup has no tables")
    if copy.is_left_behind:
        return Error("the new backup is from a node that gets no changes, or may lag behind", advice=_USE_THE_LEADER)
    if not copy.members:
        return Error("the new backup is from an unknown cluster")
    if copy.entry and (newer := rotation.perhaps_newer(path, described, copy.received)):
        return Error(
            f"the new backup may have older data than {_first_of(newer)}",
            advice=f"A spare, a removed node and a stopped one get no changes. {_USE_THE_LEADER} If you are sure that "
            "this directory is up to date, move the earlier backups to another folder.",
        )
    return None


def _settle_in_folder(call: Call, path: str, copy: _Backup, content: _Content, keep: int | None) -> list[Error]:
    """Enrol a new backup unless it is unfit, delete the old ones, and show the result. Returns what has failed."""
    console, manifest = call.console, copy.manifest
    described = rotation.describe(path, manifest, copy.members, content.checksum, copy.entry, copy.term)
    try:
        unfit = _why_unfit(path, copy, content, described)
    except Error as error:  # the folder cannot be listed
        unfit = error
    if keep is None:
        if not unfit:
            rotation.enrol(path, described)
            manifest = described
        call.show(_result(console, path, path, manifest))
        return []
    deleted: list[str] = []
    failures = []
    try:
        if unfit:
            raise unfit
        with unpacked(path, console.progress) as plain:
            verify(path, console.progress, plain=plain)
        rotation.enrol(path, described)
        manifest = described
        others = rotation.survey(path, manifest, keep, console.progress)
        _tell_what_stays(console, others)
        for old in others.expired:
            try:
                rotation.delete(old, deleted)
            except Error as error:
                failures.append(error)
    except Error as error:
        failures.append(error.amended(context="no old backup was deleted"))
    finally:  # also after Ctrl-C
        call.show(_result(console, path, path, manifest, deleted=deleted))
        for file in deleted:
            if not file.endswith(".json"):
                call.tell(f"deleted {file}")
    return failures


def _first_of(paths: Sequence[str]) -> str:
    return paths[0] if len(paths) == 1 else f"{paths[0]} and {counted(len(paths) - 1, 'other backup')}"


def _tell_what_stays(console: Console, others: rotation.OtherBackups) -> None:
    """Name the backups that --keep neither counts nor deletes."""
    # With -q, only a cluster's first backup tells, so that cron sends one mail, and not one every night.
    tell_once = console.notice if others.kept or others.expired else console.caveat
    for tell, paths, reason in (
        (tell_once, others.unconfirmed, "no manifest confirms a sound backup of this cluster"),
        (
            tell_once,
            others.foreign,
            f"{'it belongs' if len(others.foreign) == 1 else 'they belong'} to another cluster",
        ),
        (console.notice, others.later, "the new backup may have older data"),
    ):
        if paths:
            tell(f"--keep leaves {_first_of(paths)} alone, because {reason}")
    for flaw in others.flawed:
        console.warning(f"--keep neither counts nor deletes an old backup: {flaw.message}")


def _to_stdout(call: Call, copy_to: Callable[[str], _Backup], content: Findings) -> _Backup:
    """Make the backup in a temporary file, and then write it to standard output.

    Nothing is written before the copy is whole and checked, so a slow reader costs the node nothing. If `copy_to` fails
    although the file exists, the copy has arrived, but is damaged.
    """
    console = call.console
    if call.at_prompt or console.environment.stdout_is_terminal:
        raise InterfaceError(
            "'-' means standard output, but dqshell writes no backup to a terminal, or between other results",
            advice="Name a file, or pipe the backup into another program.",
        )
    if call.has_format:
        raise InterfaceError("-f cannot be used with '-', because the backup itself goes to standard output")
    with ExitStack() as files:
        with scratch_path() as path:
            try:
                copy = copy_to(path)
            except Error as error:
                if not os.path.exists(path):
                    raise
                advice = "Nothing was written. To keep the damaged copy, name a file instead of '-'."
                raise error.amended(advice=advice) from None
            _warn_unless_restorable(console, content, "the backup")
            file = files.enter_context(open(path, "rb"))
        _send(file, console.environment.stdout)
    console.notice(f"wrote {_describe(copy.manifest)}, sha256 {copy.manifest.sha256}")
    return copy


def _send(file: BinaryIO, stdout: TextIO) -> None:
    """Write a file to standard output. Raises OutputFailed, BrokenPipeError."""
    while piece := file.read(PIECE_BYTES):
        raise_if_interrupted()
        try:
            stdout.buffer.write(piece)
        except BrokenPipeError:
            raise
        except OSError as error:
            raise OutputFailed(error.errno, error.strerror, "standard output") from None
    stdout.flush()


def _warn_of_other_data(console: Console, tables: list[str], database: str) -> None:
    """Warn if a backup with these tables has only a small part of an application's data.

    A Juju controller keeps the rest either outside dqlite, or in a separate database for each of its models.
    """
    application = application_with_models(None, [database])
    if application is None:
        return
    if application.resemblance(tables) and (elsewhere := application.data_elsewhere(tables)):
        console.reminder(
            f"the file was written, but it is no backup of the controller: {elsewhere}. Back up the controller with "
            f"the tools of {application.title}"
        )
    elif application.model_tables[0] in tables:
        models = shell_command("dqshell", "models")
        console.reminder(
            f"the backup has only the database {database!r}. The models of {application.title} are not in it",
            "Each model has a database of its own. Back up each model by its name. To list the models, run:\n  "
            f"{models}",
        )


def _warn_unless_restorable(console: Console, content: Findings, name: str) -> None:
    _warn_of_staged_tables(console, content.tables, name)
    obstacle = content.obstacle
    if obstacle is None:
        return
    if obstacle.is_certain:
        console.warning(f"{name} was made, but dqshell cannot restore it: {obstacle.reason}")
        console.tell("hint", advice_after_backup(obstacle), shown=True)
    else:
        console.caveat(f"dqshell cannot tell whether {name} can be restored. {obstacle.reason}. {obstacle.advice}")


def _warn_of_staged_tables(console: Console, tables: list[str], name: str) -> None:
    """Warn if the backup was made during a large restore, and has the old content beside the half-loaded one.

    The restore fills "staged" tables under temporary names. If it has dropped the old content first, the backup
    `is_incomplete`, which is reported elsewhere.
    """
    if staged_among(tables) and not is_incomplete(tables):
        console.warning(
            f"{name} was made during an unfinished restore. The backup is usable, but gives you the content from "
            "before that restore began"
        )


def verify_file(console: Console, path: str) -> CommandResult:
    if path == "-":
        dry_run = shell_command("dqshell", "restore", "--force", "--dry-run", "-", "DATABASE")
        raise InterfaceError(
            "--verify cannot read standard input, because it compares a backup with the manifest beside it",
            advice=f"To check a backup from a pipe, run:\n  {dry_run}",
        )
    with explained("read", path, sudo=True):  # otherwise, the error would be about its manifest
        os.stat(path)
    if os.path.isdir(path):
        raise Error(f"{path} is a folder", advice="Name one of the backups in it.")
    unchecked: list[str] = []
    with unpacked(path, console.progress) as plain:
        try:
            read_manifest(path)
        except Error as error:
            raise _verdict_without_manifest(console, path, plain, error) from None
        manifest = verify(path, console.progress, unchecked.append, plain)
        tables = Findings().examine(plain).tables
        if is_incomplete(tables):
            raise Error(
                f"{path} matches its manifest, but cannot be restored: {ONLY_A_PART.reason}", advice=ONLY_A_PART.advice
            )
        _warn_of_staged_tables(console, tables, path)
    state = "unchanged, and undamaged as far as it was checked" if unchecked else "unchanged and undamaged"
    for line in unchecked:
        console.notice(line)
    return _result(console, f"{path}: {state}", path, manifest)


def _verdict_without_manifest(console: Console, path: str, plain: str, cause: Error) -> Error:
    """Check a backup that has no usable manifest, as `restore` would.

    Raises Error if the file is damaged. Otherwise, it returns the error for the caller to raise, because --verify fails
    without a manifest even if the file is sound.
    """
    if (obstacle := Findings().examine(plain).obstacle) and obstacle.is_certain:
        return Error(f"{path} has no usable manifest, and {obstacle.reason}", advice=obstacle.advice)
    with SqliteFile(plain, console.progress, name=path) as file:
        for line in file.unchecked:
            console.notice(line)
    state = "undamaged as far as it was checked" if file.unchecked else "undamaged"
    return cause.amended(
        context=f"{path} itself is {state}, but was not compared with a manifest",
        advice="The file can be restored. Without a manifest, dqshell cannot tell whether the file was changed after "
        "the backup. A backup that was written to a pipe has no manifest.",
    )


def from_cluster(
    call: Call,
    database: str,
    path: str,
    node: str | None,
    examine: Examine = ignore,
    is_named: bool = True,
    with_members: bool = False,
    notice: Notice | None = None,
    will_delete: bool = False,
) -> _Backup:
    """Make a backup from a node of the running cluster; without `node`, from its leader.

    `examine` is called with the path of the plain copy. `is_named` says that the database was an argument.
    `with_members`: also ask the node for its members, and find out whether it gets changes. `notice` replaces the
    console for what the check of the copy has left out. `will_delete`: older backups depend on that, so call the roll.
    """
    console, target = call.console, call.target
    options = CopyOptions(console, call.readonly, call.known_databases(is_asked_for=is_named), cluster=target)

    def copy(connection: Connection, role: str, leader_of: Target | None = None) -> _Backup:
        members = connection.cluster() if with_members else []
        is_left_behind = with_members and leader_of is None and not _keeps_up(call, connection, will_delete)
        manifest = back_up(
            connection,
            database,
            path,
            role=role,
            progress=console.progress,
            leader_of=leader_of,
            options=options,
            notice=notice or console.notice,
            examine=examine,
        )
        return _Backup(manifest, members=members, is_left_behind=is_left_behind)

    if node is not None:
        member = find_node(console, target, node, lenient=True)
        role = "leader" if member.is_leader else member.role_name
        with target.network.connect(member.address) as connection:
            check_one_cluster(connection, target)
            return copy(connection, role=role or "unknown")
    return from_leader(console, target, partial(copy, role="leader", leader_of=target))


def _keeps_up(call: Call, node: Connection, will_delete: bool) -> bool:
    """Whether the leader sends this node its changes. Only a roll call also shows that they have arrived.

    The node's own list of members does not tell, because it never gets the entry that demotes or removes it.
    """
    target = call.target
    try:
        if not (address := leader_for(node)):
            return False
        with target.network.connect(address) as leader:
            members = leader.cluster()
        if not any(member.address == node.address and member.role in (VOTER, STANDBY) for member in members):
            return False
        if address == node.address or not will_delete or call.readonly or not roll_call.is_possible(members):
            return True
        target.awaited.add(node.address)
        return bool(roll_call.call_roll([node.address], 1, target, call.console, target.patience).present)
    except Interrupted, Abandoned:
        raise
    except Error as error:  # the backup is still worth making
        call.console.notice(f"dqshell cannot tell whether {node.address} has caught up: {error.message}")
        return False


def _extract(console: Console, directory: str, database: str, path: str, examine: Examine) -> _Backup:
    """Make a backup from a node's data directory."""
    with find_data([directory]) as places:
        place = only_one(places, directory)
        manifest, inspection = extract(place, database, path, console.progress, console.notice, examine)
        caveats = caveats_if_left_behind(place, inspection.members)
        received = _time_of_last_entry(inspection) if manifest.role == "running" else 0.0
    is_left_behind = bool(caveats)
    if has_several_voters(inspection):
        caveats.append(
            f"the backup includes this node's log up to entry {inspection.last.index}. It lacks the cluster's later "
            "changes if the node lags or gets none, as a spare does. It may also contain a few last changes that the "
            "cluster has not committed"
        )
    caveats += unused_files(inspection, database)
    last = inspection.last
    return _Backup(manifest, caveats, inspection.members, is_left_behind, last.index, last.term, received)


def _time_of_last_entry(directory: DataDirectory) -> float:
    """When a running node got its last entry; 0 if that is in a closed segment, to which a restart gives a new time."""
    used = [segment for segment in directory.segments if segment.last >= segment.first]
    with suppress(OSError):  # the node has just closed it
        if used and not used[-1].closed:
            return directory.files.modified(used[-1].file)
    return 0.0


def _extract_past(console: Console, directory: str, database: str, path: str, moment: str, examine: Examine) -> _Backup:
    """Make a backup of a database as it was at a moment: an entry, or a time."""
    with (
        find_data([directory]) as places,
        open_newest(during(places, moment, moment)) as log,
        new_backup(path) as (main, note),  # the backup, and its manifest
    ):
        index = entry_of(log, database, moment)
        console.progress(f"reading {directory}")
        write_moment(log, database, index, main.file)
        check = partial(check_file, main.partial, console.progress)
        check_copy(main, database, directory, check, console.notice, "Try an earlier entry or time with --at.")
        written = log.bounds(index)[1]  # the latest time at which that entry can have been written
        manifest = publish(
            main, note, console.progress, database, log.place.shown, role=f"entry {index}", at=written, examine=examine
        )
        return _Backup(manifest, log.left_out())


def _result(console: Console, title: str, path: str, manifest: Manifest, **more: object) -> CommandResult:
    """The text has the checksum only with -v, because the manifest has it."""
    console.detail(f"{manifest.size} bytes, sha256 {manifest.sha256}")
    fields = {"file": path, **manifest.fields(), **more}
    columns = [name for name, value in fields.items() if isinstance(value, (str, int))]  # only JSON can show the others
    return CommandResult([fields], columns, [f"{title}: {_describe(manifest)}"], wraps=True)


def _describe(manifest: Manifest) -> str:
    size = readable_size(manifest.size)
    return f"{size} of {manifest.database} from {manifest.node} ({manifest.role}) at {manifest.time}"
