"""Make temporary folders, for the files that SQLite or another library must find by name.

A process that is killed cannot remove its folder. So each folder has a lock, which ends with its process, and every
later run removes the user's folders that are no longer locked.
"""

import errno
import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from shutil import rmtree
from tempfile import mkdtemp
from typing import BinaryIO

from .atomic_file import lock, scratch_directory, scratch_space, try_to_lock

_PREFIX = "dqshell-scratch-"
_MAX_SPARE_BYTES = 1 << 24


@contextmanager
def scratch_folder() -> Iterator[str]:
    """An empty, private folder, which is removed with all that is in it. Raises MachineError."""
    with ExitStack() as stack:
        with scratch_space():
            folder = stack.enter_context(temporary_folder(scratch_directory(), _PREFIX))
        yield folder


@contextmanager
def temporary_folder(place: str, prefix: str) -> Iterator[str]:
    """Like `scratch_folder`, but below `place`. To keep the folder, rename it. Raises OSError.

    Any unlocked folder of this user in `place` whose name begins with `prefix` is removed as abandoned.
    """
    _remove_abandoned(place, prefix)
    top, descriptor = _new_locked_folder(place, prefix)
    try:
        folder = os.path.join(top, "files")
        os.mkdir(folder, 0o700)
        yield folder
    finally:
        os.close(descriptor)  # first, because NFS keeps a name for a file that is open
        rmtree(top, ignore_errors=True)


def _new_locked_folder(place: str, prefix: str) -> tuple[str, int]:
    """Make a folder, and lock it. Returns its path, and the descriptor that holds the lock.

    Until it is locked, another run may take the new folder for abandoned, and remove it. We then make another one.
    """
    while True:
        top = mkdtemp(prefix=prefix, dir=place)
        with suppress(FileNotFoundError):
            descriptor = _open_lock(top)
            if try_to_lock(descriptor) and os.fstat(descriptor).st_nlink:  # a removed lock file has 0 links
                return top, descriptor
            os.close(descriptor)


def _open_lock(top: str) -> int:
    return os.open(os.path.join(top, "lock"), os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)


def remove_abandoned_folders() -> None:
    """Remove what killed runs of this user have left, as far as that is possible."""
    with suppress(OSError):  # no directory may be usable
        _remove_abandoned(scratch_directory(), _PREFIX)


def _remove_abandoned(place: str, prefix: str) -> None:
    with suppress(OSError), os.scandir(place) as entries:
        for entry in entries:
            if entry.name.startswith(prefix):
                with suppress(OSError):  # above all, if it is in use
                    _remove_unless_locked(entry)


def _remove_unless_locked(entry: os.DirEntry[str]) -> None:
    if not entry.is_dir(follow_symlinks=False) or entry.stat(follow_symlinks=False).st_uid != os.geteuid():
        return
    descriptor = _open_lock(entry.path)
    try:
        lock(descriptor)  # raises OSError if another process holds the lock
        rmtree(entry.path)
    finally:
        os.close(descriptor)


def write_leaving_room(file: BinaryIO, piece: bytes) -> None:
    """Add to a temporary file, but never fill its disk, which a node may need. Raises OSError.

    A tenth of the file's size stays free, up to a limit, so that a small file also fits on a disk that is nearly full.
    """
    disk = os.fstatvfs(file.fileno())
    free = disk.f_frsize * (disk.f_bavail if os.geteuid() else disk.f_bfree)  # root may use the reserved blocks, too
    spare = min((file.tell() + len(piece)) // 10, _MAX_SPARE_BYTES)
    if disk.f_blocks and free < len(piece) + spare:  # some file systems tell no size
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
    file.write(piece)
