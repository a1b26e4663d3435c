"""Write and copy the files of a new data directory, so that the node's user can use them, also after a power cut.

`recover` often runs as root, while the node runs as another user. So each new file gets the owner and the mode of a
`model`, which is a file of the old directory. Each file is also synced, because recover_directory.py then puts the new
directory in place of the old one.
"""

from __future__ import annotations

import errno
import os
import shutil
import stat
from typing import BinaryIO

from ...data_directory.source import PIECE_BYTES
from ...system.atomic_file import sync_directory
from ...system.interrupts import raise_if_interrupted

NOT_SUPPORTED = (errno.EINVAL, errno.ENOSYS, errno.ENOTSUP)
"""The errors of a file system that lacks a feature."""


def link(old: str, new: str) -> bool:
    """Give a file a second name. Returns False if the file system does not allow that."""
    try:
        os.link(old, new)
    except OSError as error:
        if error.errno in (errno.EPERM, errno.EXDEV, errno.EMLINK, *NOT_SUPPORTED):
            return False
        raise
    return True


def copy_all(old: str, new: str) -> None:
    """Copy a file that is not dqlite's, with owner and mode. Skip sockets and pipes, which programs recreate."""
    mode = os.lstat(old).st_mode
    if stat.S_ISLNK(mode):
        os.symlink(os.readlink(old), new)
        copy_owner(new, old)
    elif stat.S_ISDIR(mode):
        os.mkdir(new)
        for name in os.listdir(old):
            copy_all(os.path.join(old, name), os.path.join(new, name))
        copy_access(new, old)
        sync_directory(new)
    elif stat.S_ISREG(mode):
        with open(old, "rb") as source:
            copy_content(source, new, old)


def copy_content(source: BinaryIO, new: str, model: str | None, size: int | None = None) -> None:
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
            copy_access(new, model)
        os.fsync(target.fileno())


def write_new(path: str, content: bytes, model: str | None) -> None:
    """Write a new file, and sync it. It gets the owner and mode of `model`."""
    with open(path, "xb") as file:
        file.write(content)
        file.flush()
        if model:
            copy_access(path, model)
            os.utime(path)  # the times of the model were copied, too
        os.fsync(file.fileno())


def copy_access(path: str, model: str) -> None:
    """Copy owner, mode, access lists and labels from another file or directory."""
    copy_owner(path, model)
    shutil.copystat(model, path)


def copy_owner(path: str, model: str) -> None:
    status = os.lstat(model)
    if (status.st_uid, status.st_gid) != (os.geteuid(), os.getegid()):
        os.chown(path, status.st_uid, status.st_gid, follow_symlinks=False)
