"""Replace a data directory by a recovered one in a single step, and keep the old one beside it.

This is the part of `recover` that writes: `replace` carries out the plan, and `undo` takes it back. The directory may
be the last copy of the data, so a kill or a power cut at any moment must leave it whole. The names that it uses are in
node_data/places/set_aside.py.

Everything is written and verified before anything in DIR changes. Then the system exchanges two names (renameat2 with
RENAME_EXCHANGE). So at any moment, DIR is either the old directory or the new one. Until the exchange, a file
UNFINISHED marks the new one. Nodes never write to closed segments and snapshots, so both directories share them.

Two more markers tell the next run that the process was killed after the exchange, when the rest was still to be done:

    UNREPORTED             in DIR, until the application's files are corrected and the user has the next steps
    UNDOING.before-TIME    put into the recovered directory before an undo. If it is found in DIR.before-TIME, the
                           exchange has happened, and that directory must only be renamed to DIR.undone-TIME

`recover` often runs as root, while the node runs as another user. So each new file gets the owner and the mode of a
`model`, which is a file of the old directory. Each file is also synced before the exchange.
"""

import ctypes
import errno
import os
import re
import shutil
import stat
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from time import gmtime, strftime
from typing import BinaryIO

from ...data_directory.directory import read_directory
from ...data_directory.folders import Folder
from ...data_directory.names import INCOMPLETE, LOCK, PUT_ASIDE, segment_in, snapshot_in
from ...data_directory.recovered_log import RecoveredLog, find_flaw
from ...data_directory.source import PIECE_BYTES
from ...errors import Error, Interrupted, Refused
from ...errors.classes import Cancelled, reason_of
from ...errors.facts import Effect
from ...node_data.places.packed import SUFFIX, is_packed
from ...node_data.places.set_aside import (
    ASIDE,
    BEFORE,
    COPIED,
    COPY,
    NEW,
    REPLACED,
    UNDOING,
    UNDONE,
    UNFINISHED,
    UNREPORTED,
    directories_beside,
    is_undone,
    suffix_of,
)
from ...shell_command import shell_command
from ...system import small_files
from ...system.atomic_file import cannot, explained, lock, sync_directory
from ...system.interrupts import raise_if_interrupted
from ...system.module_log import ModuleLog
from .placing import copy_data, folder_for_replaced

_log = ModuleLog(__name__)

_MARKER_FILES = (UNFINISHED, UNREPORTED, UNDOING, COPIED)  # they describe one directory, so a new one gets no copies

type Texts = Mapping[str, str | bytes | None]
"""New contents of files, by name. Bytes may be secret, so only the owner can read their file."""

_RENAME_EXCHANGE = 2
_AT_FDCWD = -100
_NOT_SUPPORTED = (errno.EINVAL, errno.ENOSYS, errno.ENOTSUP)  # the errors of a file system that lacks a feature


def replace(directory: str, source: Folder, log: RecoveredLog, texts: Texts) -> str:
    """Put `log`, made from the files in `source`, into a node's directory. Returns the path of the old directory.

    Everything else in the directory is kept, except the files in `texts`, which get new content, or go if that is None.
    Raises Error: then the directory is unchanged, unless the error's outcome says that it was applied.
    """
    directory = os.path.realpath(directory)
    before = directory  # for messages, until it has a name
    is_exchanged = False
    try:
        with _locked(directory):
            try:
                before = _unused_name(directory, BEFORE)
                _clean_up(directory)
                new = _unused_name(directory, NEW)
                _make(new, directory, source, log, texts)
                _log.info("wrote %s, whose log ends with entry %d", new, log.last.index)
                _verify(new, log)
                _log.info("verified %s", new)
                os.rename(new, before)  # so that the exchange gives the old directory its final name
                exchange(directory, before)
                is_exchanged = True
            finally:
                # `exchange` can also fail after it has exchanged the names. Then DIR has the marker UNFINISHED.
                is_exchanged = is_exchanged or os.path.exists(os.path.join(directory, UNFINISHED))
                _clean_up(directory)
    except (OSError, Cancelled) as cause:
        error = _as_error(cause, directory, before)
        if not is_exchanged:
            raise error.amended(detail=_describe_unchanged(directory, before)) from None
        state = f"{directory} is recovered; the old directory is {_first_existing(before, before + ASIDE)}"
        raise error.amended(Effect.APPLIED, detail=state) from None
    return before


def put_back(directory: str) -> None:
    """Repair the names of the directories if a process was killed in `_exchange_in_steps`. Raises Error."""
    directory = os.path.realpath(directory)
    for path in directories_beside(directory, BEFORE, ASIDE)[:1]:
        # If DIR is missing, the kill came after the first rename, so DIR gets its name back. Otherwise, the kill came
        # after the second rename, and only the third is left to do.
        name = path.removesuffix(ASIDE) if os.path.lexists(directory) else directory
        if not os.path.lexists(name):
            _log.info("an earlier run was interrupted; renaming %s to %s", path, name)
            with explained("rename", path):
                os.rename(path, name)


def is_half_exchanged(directory: str) -> bool:
    """Whether `put_back` has something to do."""
    return bool(directories_beside(directory, BEFORE, ASIDE))


def _clean_up(directory: str) -> None:
    """Finish the renaming of an undo, remove incomplete new directories, and remove the marker UNFINISHED from DIR.

    Failures do no harm, and are ignored.
    """
    with suppress(OSError):
        for path in directories_beside(directory, BEFORE):
            if is_undone(path):
                os.rename(path, _unused_name(directory, UNDONE))
            elif os.path.exists(os.path.join(path, UNFINISHED)):
                # It is renamed first: half removed and without its marker, it would pass for an old directory.
                os.rename(path, _unused_name(directory, NEW))
        for path in directories_beside(directory, NEW):
            shutil.rmtree(path, ignore_errors=True)
        os.unlink(os.path.join(directory, UNFINISHED))


def _as_error(cause: OSError | Cancelled, directory: str, before: str) -> Error:
    """The error for what has stopped a recovery."""
    if isinstance(cause, Cancelled):
        return Interrupted("interrupted")
    # The node's own directory is only read. All writing happens beside it.
    action = "read" if str(cause.filename).startswith(f"{directory}/") else "write"
    advice = "Try sudo." if isinstance(cause, PermissionError) else None
    return Error(f"cannot {action} {cause.filename or before}: {reason_of(cause)}", advice=advice)


def _describe_unchanged(directory: str, before: str) -> str:
    """The state of a directory whose name was not exchanged with `before`."""
    if os.path.lexists(before + ASIDE) and not os.path.lexists(directory):  # see `put_back`
        return (
            f"{directory} has the name {before + ASIDE} now, and gets its own name back when you run this command again"
        )
    return f"{directory} is as it was"


def _first_existing(*paths: str) -> str:
    """Which of several names a directory has got, if its renaming was cut short."""
    return next(filter(os.path.lexists, paths), paths[0])


def undo(directory: str, before: str, restore_others: Callable[[], None] = lambda: None) -> str:
    """Restore a directory as it was before a recovery. Returns the new path of the recovered one.

    `before` is the path of the old directory, or the result of `interrupted_undo`. `restore_others` restores the
    application's files beside the directory, and is called once the old directory is in place. Raises Error: then the
    directory is unchanged, unless the error's outcome says that it was applied.
    """
    directory = os.path.realpath(directory)
    marker = UNDOING + suffix_of(before)
    with _locked(directory):
        undone = _unused_name(directory, UNDONE)
        try:
            if not is_undone(before):
                _create_marker(directory, marker)
                exchange(directory, before)
            restore_others()
            os.rename(before, undone)  # ends this undo: another one would now undo the previous recovery
            sync_directory(os.path.dirname(directory))
        except (OSError, Cancelled) as cause:
            error = cannot("rename", before, cause) if isinstance(cause, OSError) else Interrupted("interrupted")
            # Each of these steps can fail after the names were exchanged. Only the disk tells whether they were.
            recovered = _first_existing(undone, before + ASIDE, before)
            is_exchanged = os.path.lexists(directory) and os.path.exists(os.path.join(recovered, marker))
            if not is_exchanged:
                _remove_marker(directory, marker)
                raise error.amended(detail=_describe_unchanged(directory, before)) from None
            state = (
                f"the undo has already put the old data back into {directory}, and moved the recovered data to "
                f"{recovered}"
            )
            advice = ""
            if recovered != undone:
                advice = "Run this command again. It only finishes this undo, and leaves the old data in place."
            raise error.amended(Effect.APPLIED, detail=state, advice=advice) from None
    _remove_marker(undone, marker)
    _log.info("undid the recovery of %s; the recovered directory is now %s", directory, undone)
    return undone


def _create_marker(directory: str, marker: str) -> None:
    """Put an empty file into a directory, which needs no space on a full disk. Raises OSError."""
    os.close(os.open(os.path.join(directory, marker), os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW, 0o644))
    sync_directory(directory)


def _remove_marker(directory: str, marker: str) -> None:
    with suppress(OSError):
        os.unlink(os.path.join(directory, marker))


def interrupted_undo(directory: str) -> str | None:
    """The path of the recovered directory, if an undo has put the old one back, but has not finished."""
    return next(filter(is_undone, directories_beside(directory, BEFORE)), None)


def unreported(directory: str) -> str | None:
    """The text of the marker UNREPORTED, if the directory has it."""
    with suppress(OSError):
        return small_files.read(os.path.join(directory, UNREPORTED)).decode(errors="replace")
    return None


def mark_as_reported(directory: str) -> None:
    _remove_marker(directory, UNREPORTED)


def check_replaceable(directory: str) -> None:
    """Raise Refused for a mount point, which cannot be renamed."""
    directory = os.path.realpath(directory)
    if not is_mount_point(directory):
        return
    copy = _unused_name(directory, COPY)
    advice = (
        "Recover a copy of the directory instead. To make the copy, run:\n  "
        f"{shell_command('cp', '-a', directory, copy)}"
    )
    if not is_packed(directory):  # for an archive, the steps of the recovery say where the data goes
        back = copy_data(copy, directory, folder_for_replaced(copy))
        advice += (
            "\nThen repeat your recover command with the copy. Before you start the node, copy the recovered files "
            f"back with the command below, which moves the old files to {copy}{REPLACED}:\n  {back}"
        )
    raise Refused(f"{directory} is a mount point, so it cannot be replaced", advice=advice)


def is_mount_point(directory: str) -> bool:
    """Unlike `ismount`, this also finds a directory of the same file system that is mounted with --bind."""
    directory = os.path.realpath(directory)
    escaped = re.sub(rb"[ \t\n\\]", lambda match: b"\\%03o" % ord(match[0]), os.fsencode(directory))
    with suppress(OSError), open("/proc/self/mountinfo", "rb") as mounts:
        if any(line.split(b" ")[4] == escaped for line in mounts):  # the fifth field is the mount point
            return True
    return os.path.ismount(directory)


@contextmanager
def _locked(directory: str) -> Iterator[None]:
    """Keep a node from starting in the directory (from dqlite 1.16.5 on), and another dqshell from changing it.

    Raises Refused.
    """
    check_replaceable(directory)
    with ExitStack() as stack:
        # Another dqshell locks the directory, and a node its lock file.
        for path in (directory, os.path.join(directory, LOCK)):
            try:
                descriptor = os.open(path, os.O_RDONLY)
                stack.callback(os.close, descriptor)
                lock(descriptor)
            except FileNotFoundError:
                continue
            except BlockingIOError:
                raise Refused(f"{directory} is in use: its node, or another dqshell, holds a lock") from None
            except OSError as error:
                raise cannot("lock", path, error) from None
        yield


def exchange(path: str, other: str) -> None:
    """Exchange the names of two directories. Raises OSError."""
    renameat2 = getattr(ctypes.CDLL(None, use_errno=True), "renameat2", None)  # glibc has it
    code = 0
    if renameat2 is None:
        code = errno.ENOSYS
    elif renameat2(_AT_FDCWD, os.fsencode(path), _AT_FDCWD, os.fsencode(other), _RENAME_EXCHANGE) != 0:
        code = ctypes.get_errno()
    if code in _NOT_SUPPORTED:
        _exchange_in_steps(path, other)
    elif code:
        raise OSError(code, os.strerror(code), path)
    _log.info("exchanged %s and %s", path, other)
    sync_directory(os.path.dirname(path))


def _exchange_in_steps(path: str, other: str) -> None:
    """For file systems that cannot exchange names at once, such as NFS, and ZFS before 2.2.

    If this is killed halfway, `path` does not exist, and both directories are beside it.
    """
    aside = other + ASIDE
    os.rename(path, aside)
    try:
        os.rename(other, path)
    except BaseException:
        os.rename(aside, path)
        raise
    os.rename(aside, other)


def _make(new: str, directory: str, source: Folder, log: RecoveredLog, texts: Texts) -> None:
    """Write the new directory: the files that are not dqlite's, the `texts`, and the log.

    A `model` is an existing file whose owner and mode a new file gets. A metadata file is preferred for that. A
    directory `is_packed` if it is an archive.
    """
    os.mkdir(new, 0o700)
    _write_new(os.path.join(new, UNFINISHED), b"", None)
    names = os.listdir(directory)
    data = _data_files(names)
    first = min(data, key=lambda name: (not name.startswith("metadata"), name), default=None)
    # New files get the owner and mode of one that the node wrote, so that it can use them after a recovery as root.
    model = os.path.join(directory, first) if first else None
    for name in names:
        if name not in data and name not in texts and not name.startswith(_MARKER_FILES):
            _copy_all(os.path.join(directory, name), os.path.join(new, name))
    for name, text in texts.items():
        if isinstance(text, bytes):
            _write_new(os.path.join(new, name), text, model)
            os.chmod(os.path.join(new, name), 0o600)  # nobody else can enter the directory yet
        elif text is not None:
            old = os.path.join(directory, name)
            own_model = old if os.path.exists(old) else model
            _write_new(os.path.join(new, name), text.encode(), own_model)
    _write_log(new, directory, source, log, model)
    with_new_content = [name for name, text in texts.items() if text]
    for name in [*_data_files(os.listdir(new)), *with_new_content]:
        if _has_wrong_owner(path := os.path.join(new, name), directory):
            _copy_owner(path, directory)
    _copy_access(new, directory)
    if is_packed(directory):  # an archive's modes depend on how it was last copied, so they are no model
        for name in _data_files(os.listdir(new)):
            os.chmod(os.path.join(new, name), 0o600)
        os.chmod(new, 0o700)
    sync_directory(new)


def _has_wrong_owner(path: str, directory: str) -> bool:
    """Whether we run as root, and the file belongs to root although the directory does not.

    That happens to files that were copied there with sudo, and the node could not open them.
    """
    return os.geteuid() == 0 and os.lstat(path).st_uid == 0 and os.stat(directory).st_uid != 0


def _write_log(new: str, directory: str, source: Folder, log: RecoveredLog, model: str | None) -> None:
    """Put the files of the recovered log into the new directory. `model` gives new files their owner and mode.

    `log.kept` are the files that come from `source`. Their `size` is the number of bytes to copy, or None for the whole
    file. `log.written` has the contents of the other files.
    """
    is_archive = type(source) is not Folder
    is_same_directory = not is_archive and os.path.realpath(source.path) == directory
    for kept in log.kept:
        old, path = os.path.join(directory, kept.source), os.path.join(new, kept.name)
        # A whole file can be shared by a hard link, which needs no space.
        if is_same_directory and not kept.size and not _has_wrong_owner(old, directory) and _link(old, path):
            continue
        with source.open(kept.source) as file:
            _copy_content(file, path, old if is_same_directory else model, kept.size)
    for name, content in log.written.items():
        _write_new(os.path.join(new, name), content, model)


def _verify(new: str, log: RecoveredLog) -> None:
    """Read everything that was written again, and compare it with the old files. Raises Error, OSError."""
    if flaw := find_flaw(log, read_directory(new)):
        raise Error(
            f"nothing was replaced, because the new directory is not as planned: {flaw}",
            advice="If the files have changed meanwhile, run this command again. If not, the disk may be failing.",
        )


def _data_files(names: Iterable[str]) -> set[str]:
    """The files of dqlite's log and snapshots, including leftovers and renamed ones, and those of an archive."""
    prefixes = (INCOMPLETE, PUT_ASIDE, "metadata", "open-")
    return {
        name
        for name in names
        if name.startswith(prefixes) or name.endswith(SUFFIX) or segment_in(name) or snapshot_in(name)
    }


def _unused_name(directory: str, infix: str) -> str:
    """An unused name beside the directory, which contains the time."""
    neighbours: list[str] = []
    with suppress(OSError):  # whoever uses the name reports that
        neighbours = os.listdir(os.path.dirname(directory))
    first = infix + strftime("%Y%m%d-%H%M%S", gmtime())
    end, number = first, 1
    # No neighbour may have this ending: the copies of an application's files get it, too, and stay after an undo.
    while os.path.lexists(directory + end) or any(name.endswith(end) for name in neighbours):
        number += 1
        end = f"{first}-{number}"
    return directory + end


def _link(old: str, new: str) -> bool:
    """Give a file a second name. Returns False if the file system does not allow that."""
    try:
        os.link(old, new)
    except OSError as error:
        if error.errno in (errno.EPERM, errno.EXDEV, errno.EMLINK, *_NOT_SUPPORTED):
            return False
        raise
    return True


def _copy_all(old: str, new: str) -> None:
    """Copy a file that is not dqlite's, with owner and mode. Skip sockets and pipes, which programs recreate."""
    mode = os.lstat(old).st_mode
    if stat.S_ISLNK(mode):
        os.symlink(os.readlink(old), new)
        _copy_owner(new, old)
    elif stat.S_ISDIR(mode):
        os.mkdir(new)
        for name in os.listdir(old):
            _copy_all(os.path.join(old, name), os.path.join(new, name))
        _copy_access(new, old)
        sync_directory(new)
    elif stat.S_ISREG(mode):
        with open(old, "rb") as source:
            _copy_content(source, new, old)


def _copy_content(source: BinaryIO, new: str, model: str | None, size: int | None = None) -> None:
    """Copy a file, or its first `size` bytes. Owner, mode and times are taken from `model`."""
    with open(new, "xb") as target:
        end = size or source.seek(0, os.SEEK_END)
        source.seek(0)
        while (left := end - source.tell()) > 0:
            raise_if_interrupted()
            piece = source.read(min(left, PIECE_BYTES))
            if not piece:
                raise OSError(errno.EIO, "a file became shorter", new)
            target.write(piece)
        target.flush()
        if model:
            _copy_access(new, model)
        os.fsync(target.fileno())


def _write_new(path: str, content: bytes, model: str | None) -> None:
    """Write a new file, and sync it. It gets the owner and mode of `model`."""
    with open(path, "xb") as file:
        file.write(content)
        file.flush()
        if model:
            _copy_access(path, model)
            os.utime(path)  # the times of the model were copied, too
        os.fsync(file.fileno())


def _copy_access(path: str, model: str) -> None:
    """Copy owner, mode, access lists and labels from another file or directory."""
    _copy_owner(path, model)
    shutil.copystat(model, path)


def _copy_owner(path: str, model: str) -> None:
    status = os.lstat(model)
    if (status.st_uid, status.st_gid) != (os.geteuid(), os.getegid()):
        os.chown(path, status.st_uid, status.st_gid, follow_symlinks=False)
