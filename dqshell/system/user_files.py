"""As root, change files in a user's folder, without letting that user's links lead anywhere else.

Under sudo, directories.py writes some records into the home of the user who ran sudo. If that user had replaced
~/.local/state/dqshell by a link to /etc, root would write there. So below the user's first folder, a link is followed
only if it leads to another folder of that user. Each folder is opened from the one before it, so that nothing can be
swapped between a check and its use.
"""

import errno
import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass

from .atomic_file import sync_directory

_FOLDER = os.O_RDONLY | os.O_DIRECTORY


@dataclass(frozen=True)
class UserFile:
    """An absolute `path` below a folder of the `user`. What is created belongs to that user, and is private.

    All methods raise OSError.
    """

    path: str
    user: int

    def write(self, data: bytes) -> None:
        """Replace the file, and return when it is on disk."""
        parent, name = os.path.split(self.path)
        partial = f"{name}.{os.getpid()}.partial"
        with self._opened(parent, create=True) as folder:
            descriptor = os.open(partial, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600, dir_fd=folder)
            try:
                with open(descriptor, "wb") as file:
                    os.fchown(descriptor, self.user, os.fstat(folder).st_gid)
                    file.write(data)
                    file.flush()
                    os.fsync(descriptor)
                os.rename(partial, name, src_dir_fd=folder, dst_dir_fd=folder)
            except OSError:
                with suppress(OSError):
                    os.unlink(partial, dir_fd=folder)
                raise
            os.fsync(folder)

    def link_from(self, path: str) -> None:
        """Replace `path`, which is in a folder of root, by a link to this file. The link belongs to the user."""
        partial = f"{path}.{os.getpid()}.partial"
        os.makedirs(os.path.dirname(path), 0o700, exist_ok=True)
        os.symlink(self.path, partial)
        os.lchown(partial, self.user, -1)
        os.rename(partial, path)
        sync_directory(os.path.dirname(path))

    def make_folder(self) -> None:
        with self._opened(self.path, create=True):
            pass

    def remove(self) -> None:
        parent, name = os.path.split(self.path)
        with self._opened(parent, create=False) as folder:
            os.unlink(name, dir_fd=folder)
            os.fsync(folder)

    @contextmanager
    def _opened(self, path: str, create: bool) -> Iterator[int]:
        """The descriptor of a folder. From the user's first folder on, links must lead to folders of that user.

        `is_inside` turns true at the first folder on the path that belongs to the user. Only below that one are missing
        folders created.
        """
        with ExitStack() as stack:
            folder = os.open("/", _FOLDER)
            stack.callback(os.close, folder)
            is_inside = False
            for name in filter(None, os.path.normpath(path).split("/")):
                parent = folder
                is_new = create and is_inside and _make(name, parent)
                folder = os.open(name, _FOLDER | (os.O_NOFOLLOW if is_new else 0), dir_fd=parent)
                stack.callback(os.close, folder)
                if is_new and not os.listdir(folder):  # a folder with content is not the one that we made
                    os.fchown(folder, self.user, os.fstat(parent).st_gid)
                    os.fsync(parent)
                opened = os.fstat(folder)
                is_link = not os.path.samestat(os.lstat(name, dir_fd=parent), opened)
                if is_inside and is_link and opened.st_uid != self.user:
                    raise _outside(path)
                is_inside = is_inside or opened.st_uid == self.user
            if not is_inside:
                raise _outside(path)
            yield folder


def _make(name: str, parent: int) -> bool:
    """Make a folder. Returns False if the name exists."""
    try:
        os.mkdir(name, 0o700, dir_fd=parent)
    except FileExistsError:
        return False
    return True


def _outside(path: str) -> PermissionError:
    return PermissionError(errno.EACCES, "it is outside the folders of the user", path)
