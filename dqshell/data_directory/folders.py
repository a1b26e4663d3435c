"""Open the files of a data directory: of a stopped node, of a running one, or in an archive.

Everything that reads a directory takes a `Folder`, or one of its subclasses, so that it need not know where the files
are:

    Folder         the directory of a stopped node
    HeldFolder     that of a running node, which renames and deletes files; they are all held open
    Subfolder      files that somebody has moved into a subfolder (see misplaced.py)

The subclasses for tar files and for dqshell's archives are in node_data/places/.
"""

import errno
import io
import os
import resource
import stat
from collections.abc import Buffer, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import BinaryIO

from ..system.interrupts import raise_if_interrupted
from .names import INCOMPLETE, is_our_copy, is_read_by_nodes, open_segments
from .source import ByteSource
lazy from .segments import end_of_batches

_MAX_LISTING_ATTEMPTS = 1000  # to see all files at one moment
_MAX_SEARCHED_PATHS = 10_000  # files and subfolders to search; a program may keep many of its own there


class Folder:
    """The files of an ordinary directory, which nobody changes in the meantime.

    `path`: where it is, or "" if it only exists in an archive.
    """

    def __init__(self, path: str) -> None:
        self.path = path

    @property
    def name(self) -> str:
        """The directory's own name."""
        return os.path.basename(os.path.realpath(self.path))

    def names(self) -> list[str]:
        """The names of all files, sorted. Raises OSError.

        An entry that is no ordinary file is listed, too, if a node would read a file of that name.
        """
        with os.scandir(self.path) as entries:
            return sorted(entry.name for entry in entries if _may_be_file(entry) or is_read_by_nodes(entry.name))

    def names_below(self) -> list[str]:
        """The paths of the files in subfolders, and of each subfolder that was not searched, with a slash at its end.

        The directories that dqshell has put aside are left out, and links to directories are not followed.
        """
        paths: list[str] = []
        waiting = [""]
        for folder in waiting:  # the list grows during the loop
            raise_if_interrupted()
            try:
                with os.scandir(os.path.join(self.path, folder)) as entries:
                    inside = sorted(entries, key=lambda entry: entry.name)
                inner = [entry.name for entry in inside if entry.is_dir(follow_symlinks=False)]
            except OSError:
                paths.append(folder)
                continue
            if folder and len(paths) + len(waiting) + len(inside) > _MAX_SEARCHED_PATHS:
                paths.append(folder)
                continue
            waiting += [f"{folder}{name}/" for name in inner if not is_our_copy(name)]
            paths += [folder + entry.name for entry in inside if folder and _may_be_file(entry)]
        return paths

    def open(self, name: str) -> BinaryIO:
        """Open a file for reading. `name` may also be a neighbour: "../local.db". Raises OSError."""
        return open(self._path_of(name), "rb", opener=_open_regular)

    @contextmanager
    def source(self, name: str) -> Iterator[ByteSource]:
        """Open a file to read parts of it. Raises OSError."""
        with self.open(name) as file:
            yield ByteSource(file)

    def modified(self, name: str) -> float:
        """When a file was last written, in seconds since 1970. Raises OSError."""
        return os.stat(self._path_of(name)).st_mtime

    def _path_of(self, name: str) -> str:
        if name.startswith("../"):
            return neighbour(self.path, name.removeprefix("../"))
        return os.path.join(self.path, name)


class Subfolder(Folder):
    """Some files in a subfolder of a directory, as if they were a directory of their own."""

    def __init__(self, parent: Folder, folder: str, paths: Sequence[str]) -> None:
        super().__init__("")
        self._parent = parent
        self._folder = folder
        self._names = sorted(path.removeprefix(f"{folder}/") for path in paths)

    def names(self) -> list[str]:
        return self._names

    def names_below(self) -> list[str]:
        return []

    def open(self, name: str) -> BinaryIO:
        return self._parent.open(f"{self._folder}/{name}")


class HeldFolder(Folder):
    """The directory of a running node, as it was at one moment. Neither asks the node nor slows it.

    Closed segments and snapshots never change, and open segments only grow. But the node renames and deletes them. So
    open all of them, and look again if one has disappeared by then. Afterwards, they can be read for as long as it
    takes.

    The node fills one open segment after another. So find their ends from the last to the first: if one contains
    anything, the ones before it are complete. In the opposite order, a segment could still grow after its end was
    noted, and the entries between that end and the next segment would be missing.
    """

    def __init__(self, path: str) -> None:
        super().__init__(path)
        self._held: dict[str, int] = {}  # the descriptor of each file, by name
        self._ends: dict[str, int] = {}  # where the complete batches of each open segment end
        self._names: list[str] = []
        _allow_many_files()
        try:
            self._hold()
            for name in reversed(open_segments(self._held)):
                with self.source(name) as source:
                    self._ends[name] = end_of_batches(source)
        except BaseException:
            self.close()
            raise

    def _hold(self) -> None:
        """Open all files of the node. Begin again if it has renamed, added or deleted one in the meantime."""
        for _ in range(_MAX_LISTING_ATTEMPTS):
            raise_if_interrupted()
            names = super().names()
            with suppress(FileNotFoundError):
                for name in filter(is_read_by_nodes, names):
                    self._held[name] = _open_regular(os.path.join(self.path, name), os.O_RDONLY | os.O_CLOEXEC)
                if super().names() == names:
                    self._names = names
                    return
            self.close()
        raise OSError(errno.EBUSY, "its files change too fast", self.path)

    def close(self) -> None:
        while self._held:
            os.close(self._held.popitem()[1])

    def names(self) -> list[str]:
        return [name for name in self._names if not name.startswith(INCOMPLETE)]  # the node is writing those

    def open(self, name: str) -> BinaryIO:
        if name not in self._held:
            return super().open(name)
        descriptor = self._held[name]
        return open_part(descriptor, 0, self._ends.get(name, os.fstat(descriptor).st_size))

    def modified(self, name: str) -> float:
        if name not in self._held:
            return super().modified(name)
        return os.fstat(self._held[name]).st_mtime


class VirtualFile(io.RawIOBase):
    """A file that can only be read. A subclass sets `_size`, and supplies the bytes at `_position` in `readinto`."""

    _size: int
    _position = 0

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        self._position = offset + (0, self._position, self._size)[whence]
        return self._position


class _Part(VirtualFile):
    """A range of bytes of an open file, as a file with a position of its own."""

    def __init__(self, descriptor: int, start: int, size: int) -> None:
        self._descriptor = descriptor
        self._start = start
        self._size = size

    def readinto(self, buffer: Buffer) -> int:
        room = memoryview(buffer)[: max(self._size - self._position, 0)]
        count = os.preadv(self._descriptor, [room], self._start + self._position) if room else 0
        self._position += count
        return count


def neighbour(directory: str, name: str) -> str:
    """The path of a file that an application keeps beside its data directory.

    If `directory` is a symbolic link, there are two cases. The application may use the link, which leads to another
    disk; then the file is beside the link. Or the user has made the link; then the file is beside the real directory.
    """
    beside_link = os.path.join(os.path.realpath(os.path.dirname(os.path.abspath(directory))), name)
    if os.path.islink(os.path.abspath(directory)) and os.path.exists(beside_link):
        return beside_link
    return os.path.join(os.path.dirname(os.path.realpath(directory)), name)


def open_part(descriptor: int, start: int, size: int) -> BinaryIO:
    """Open a range of bytes of an open file. The descriptor must stay open."""
    return io.BufferedReader(_Part(descriptor, start, size), 1 << 16)


def _open_regular(path: str, flags: int) -> int:
    """Open a file, but no pipe or device, which may never end. Raises OSError."""
    # Without O_NONBLOCK, opening a pipe would wait for its writer.
    descriptor = os.open(path, flags | os.O_NONBLOCK)
    if stat.S_ISREG(os.fstat(descriptor).st_mode):
        return descriptor
    os.close(descriptor)
    raise OSError(errno.EINVAL, "not a file", path)


def _may_be_file(entry: os.DirEntry[str]) -> bool:
    try:
        return entry.is_file()
    except OSError:
        return True  # the error is reported when the file is read


def _allow_many_files() -> None:
    """Raise the limit of open files, because a long log has many segments, and all are open at once."""
    usual, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    if usual != most:
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
