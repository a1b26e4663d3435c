"""Write files that get their name only when they are complete, and temporary ones that never have one.

A backup that a crash or a full disk has cut short must not look like a backup. So it is written under another name:

    with AtomicFile("shop.db") as atomic:  # creates and locks shop.db.partial
        atomic.file.write(data)
        atomic.publish()                   # syncs it, and renames it to shop.db

The module also has the small tools of all code that writes files: locks, temporary ("scratch") files, and `cannot` and
`explained`, which turn an OSError into an error that names the file.
"""

import errno
import fcntl
import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import BinaryIO
lazy from tempfile import TemporaryFile, gettempdir

from ..errors import Error, Refused
from ..errors.classes import reason_of

_LARGE_DISK = "/var/tmp"  # /tmp may be in memory
_LIMITS = {
    errno.EMFILE: "Allow more open files with ulimit -n.",
    errno.EFBIG: "Allow larger files with ulimit -f, or set TMPDIR to another disk.",
}


class AlreadyExists(Refused):
    """There is a file of that name, and it may not be replaced."""


class BeingWritten(Refused):
    """Another process is writing a file of that name."""


class MachineError(Error):
    """This machine has failed, as when its disk for temporary files is full. That says nothing about the data.

    It is no OSError, so that no reader takes it for a fault of the file that it is reading.
    """


class AtomicFile:
    """A new file for `path`. Until `publish`, it is called PATH.partial.

    Only its owner can read it. But if it may `replace` a file, and does so, it takes over that file's permissions.

    As a context manager, it removes the file unless it was published. It overwrites what a killed process has left, but
    does not disturb a running one.

    Raises Refused if `path` exists and must not be replaced, or if another process is writing it. Raises Error if the
    file cannot be written. With `needs_lock`, a file system that has no locks is an Error, too.
    """

    def __init__(self, path: str, replace: bool = False, needs_lock: bool = True) -> None:
        self.path = path
        self._replace = replace
        self.partial = path + ".partial"
        self._published = False
        with ExitStack() as on_failure:
            with explained("write", self.partial):
                self.file: BinaryIO = on_failure.enter_context(open(self.partial, "r+b", opener=_open_private))
            if not self._lock(needs_lock):
                raise BeingWritten(
                    f"{self.partial} is being written by another process", advice="Wait until that process is done."
                )
            # Only with the lock is the file ours to empty or remove.
            on_failure.callback(os.unlink, self.partial)
            if not replace and os.path.lexists(path):
                raise AlreadyExists(
                    f"cannot write the file {path}: it already exists, and is not replaced",
                    advice="Choose another name, or move the existing file aside.",
                )
            self.file.truncate()
            os.fchmod(self.file.fileno(), 0o600)  # a file that was left behind may have another mode
            on_failure.pop_all()

    def _lock(self, needs_lock: bool) -> bool:
        """Lock the file. Returns False if another process holds it, or has just published it."""
        with explained("lock", self.partial), suppress(BlockingIOError, FileNotFoundError):
            if needs_lock:
                lock(self.file.fileno())
            elif not try_to_lock(self.file.fileno()):
                return False
            return os.path.samestat(os.fstat(self.file.fileno()), os.stat(self.partial))
        return False

    def __enter__(self) -> AtomicFile:
        return self

    def __exit__(self, *_: object) -> None:
        if not self._published:
            with suppress(OSError):
                os.unlink(self.partial)
        close(self.file)

    def sync(self) -> None:
        """Write everything to the disk. Afterwards, `publish` can hardly fail."""
        with explained("write", self.path):
            self.file.flush()
            os.fsync(self.file.fileno())

    def publish(self, private: bool = False) -> None:
        """Sync the file to disk, and give it its name. If `private`, it takes over no permissions."""
        with explained("write", self.path):
            if self._replace and not private:
                _give_access(self.file.fileno(), self.path)
            self.sync()
            os.rename(self.partial, self.path)
            self._published = True
            sync_directory(os.path.dirname(self.path))


def close(file: BinaryIO) -> None:
    """Close a file that was flushed or given up. Errors are ignored, because closing only retries the failed writes."""
    with suppress(OSError):  # flushed data is on disk, and a failure was already reported
        file.close()


def _give_access(descriptor: int, path: str) -> None:
    """Copy owner, group and mode from the file at `path`, if it exists."""
    try:
        status = os.stat(path)
    except FileNotFoundError:
        return
    mode = status.st_mode & 0o777
    try:
        os.fchown(descriptor, status.st_uid, status.st_gid)
    except PermissionError:
        mode &= 0o707  # the file keeps our group, which must not get the rights of the old file's group
    os.fchmod(descriptor, mode)


def _open_private(path: str, flags: int) -> int:
    """Open or create a file that only its owner can read. A symbolic link in its place is refused."""
    return os.open(path, flags | os.O_CREAT | os.O_NOFOLLOW, 0o600)


def lock(descriptor: int) -> None:
    """Lock a file or directory until it is closed. Raises OSError; BlockingIOError if another process holds it."""
    fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)


def try_to_lock(descriptor: int) -> bool:
    """Like `lock`, but go on without a lock if the file system has none.

    Returns False only if another process holds the lock.
    """
    try:
        lock(descriptor)
    except OSError as error:
        return not isinstance(error, BlockingIOError)
    return True


def sync_directory(path: str) -> None:
    """Make sure that new names in the directory survive a power cut."""
    descriptor = os.open(path or ".", os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def cannot(action: str, path: str, error: OSError, sudo: bool = False) -> Error:
    """Turn a system error about a file into one of ours, such as "cannot write shop.db: permission denied".

    With `sudo`, a denied permission gets the advice to try sudo. If `path` is a directory, and only a file in it was
    denied, the message names that file, and always has this advice.
    """
    is_denied = isinstance(error, PermissionError)
    if is_denied and str(error.filename).startswith(os.path.join(path, "")):  # one file of a directory
        path = error.filename
        sudo = True
    advice = "Try sudo." if sudo and is_denied else None
    return Error(f"cannot {action} {path}: {reason_of(error)}", advice=advice)


@contextmanager
def explained(action: str, path: str, sudo: bool = False) -> Iterator[None]:
    """Turn any system error inside the block into one of ours, as `cannot` does."""
    try:
        yield
    except OSError as error:
        raise cannot(action, path, error, sudo) from None


def scratch_directory() -> str:
    """The directory for temporary files, which may be large. TMPDIR chooses another one."""
    if "TMPDIR" not in os.environ and os.access(_LARGE_DISK, os.W_OK):
        return _LARGE_DISK
    chosen = os.environ.get("TMPDIR", "")
    if os.path.isdir(chosen) and os.access(chosen, os.W_OK):  # `gettempdir` would pass over it if it is full
        return os.path.abspath(chosen)
    return gettempdir()


def scratch_file() -> BinaryIO:
    """A new file without a name, so nothing remains of it, however this program ends. Raises OSError."""
    return TemporaryFile(prefix="dqshell-", dir=scratch_directory(), buffering=0)


def scratch_error(error: Exception) -> MachineError:
    """The error for a temporary file that the system or SQLite cannot make or write."""
    # SQLite's "database file" would be taken for one of the user's.
    reason = str(error).replace("unable to open database file", "SQLite cannot open it")
    advice = "Set TMPDIR to a writable folder with enough free space."
    if isinstance(error, OSError):
        reason, advice = reason_of(error), _LIMITS.get(error.errno or 0, advice)
    place = ""
    with suppress(OSError):  # no directory may be usable
        place = f" in {scratch_directory()}"
    return MachineError(f"cannot write a temporary file{place}: {reason}", advice=advice)


@contextmanager
def scratch_space() -> Iterator[None]:
    """Turn any system error inside the block into one about a temporary file."""
    try:
        yield
    except OSError as error:
        raise scratch_error(error) from None


def free_space(file: BinaryIO) -> int:
    """The bytes that this file can still grow."""
    disk = os.fstatvfs(file.fileno())
    return disk.f_bavail * disk.f_frsize
