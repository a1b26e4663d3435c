"""Find dqlite's data directories at a path, below it, or in a tar file, without unpacking that if possible.

Users name whatever they have: a data directory, the folder of an application, or a tar file with the directories of
several machines. `find_data` recognises a directory by names such as metadata1 and open-1, and returns a DataPlace for
each:

    /var/lib/app              that directory; if it has no data itself, those below it
    all.tar.gz                all.tar.gz/node1, all.tar.gz/node2, ...
    all.tar.gz/node1          only that one

The commands read through `DataPlace.files`, and need not know which case it is. A folder that `dqshell archive` has
written is called "packed" (see packed.py).
"""

import errno
import os
import re
import tarfile
import zlib
from collections.abc import Iterator, Sequence
from compression.zstd import ZstdError
from contextlib import ExitStack, contextmanager, suppress
from io import BufferedReader
from lzma import LZMAError
from posixpath import dirname, join, normpath, split
from typing import BinaryIO, cast

from ... import applications
from ...data_directory.folders import Folder, open_part
from ...data_directory.names import METADATA, is_our_copy, is_read_by_nodes
from ...data_directory.segments import may_be_segment
from ...data_directory.source import PIECE_BYTES
from ...errors import Error
from ...errors.classes import reason_of
from ...shell_command import shell_command
from ...system.atomic_file import cannot, explained, free_space, scratch_file
from ...system.interrupts import raise_if_interrupted
from ...wording import readable_size
from .packed import SUFFIX, PackedFolder, is_packed
from .set_aside import is_put_aside

TAR_DAMAGE = (tarfile.TarError, EOFError, zlib.error, LZMAError, ZstdError)  # what a damaged tar file raises

_DATA = re.compile(
    r"([0-9]{16}-[0-9]{16}|snapshot-[0-9]+-[0-9]+-[0-9]+)(\.packed)?|open-[0-9]+|metadata[12]|dqlite-lock", re.ASCII
)
# Files that tell which application and which node a directory belongs to.
_COMPANION_FILES = {"info.yaml", "cluster.yaml", "server-info", "sandbox.json"}
_COMPANION_FILES |= {split(application.beside)[1] for application in applications.ALL if application.beside}

_MAX_SEARCH_DEPTH = 4  # directories; applications keep it up to three below their own
_MAX_SEARCHED_DIRECTORIES = 2000
_SPARE_DISK_BYTES = 1 << 24
_IF_DAMAGED = (
    "The node may be sound, so pack or copy its directory again. If you cannot, unpack what can be read with tar, and "
    "name that directory."
)


class DataPlace:
    """Where a data directory is: on the disk, or in a tar file."""

    def __init__(self, path: str, shown: str, files: Folder | None = None) -> None:
        self.path = path  # "" if it is in a tar file
        self.shown = shown  # its name in messages
        if files is None:
            files = PackedFolder(path) if is_packed(path) else Folder(path)
        self.files = files


@contextmanager
def find_data(paths: Sequence[str]) -> Iterator[list[DataPlace]]:
    """Find all data directories at or below these paths, or in these tar files, which stay open until the end.

    Raises Error if a path has no data.
    """
    with ExitStack() as stack:
        places: dict[str, DataPlace] = {}
        for path in paths:
            if tar_file := _tar_file_of(path):
                at_path = _places_inside(_TarContents(tar_file, stack), tar_file, path)
            else:
                at_path = _places_below(path)
            # Several paths may lead to the same directory, which must count only once.
            for place in at_path:
                places.setdefault(os.path.realpath(place.path or place.shown), place)
        yield list(places.values())


def _places_below(top: str) -> list[DataPlace]:
    """Find the data directories at or below `top`. Raises Error if there is none.

    The search does not go on inside a data directory, and skips the copies that recoveries have kept.
    """
    places: list[DataPlace] = []
    denied: Error | None = None
    waiting = [(top, 0)]
    for path, depth in waiting:  # the list grows during the loop
        raise_if_interrupted()
        try:
            with os.scandir(path) as entries:
                below = {entry.name: entry.is_dir(follow_symlinks=False) for entry in entries}
        except OSError as error:
            denied = denied or cannot("read", path, error, sudo=True)
            continue
        if any(map(_DATA.fullmatch, below)):
            places.append(DataPlace(path, path))
        elif depth <= _MAX_SEARCH_DEPTH and len(waiting) < _MAX_SEARCHED_DIRECTORIES:
            inner = sorted(name for name, is_directory in below.items() if is_directory and not is_put_aside(name))
            waiting += [(os.path.join(path, name), depth + 1) for name in inner]
    if not places:
        raise denied or _no_data(top)
    return places


def _tar_file_of(path: str) -> str:
    """The tar file that a path names, or leads into, as in all.tar.gz/node1; "" for others."""
    while path and not os.path.lexists(path):
        path = os.path.dirname(path.rstrip("/"))
    if os.path.isfile(path):
        return path
    return ""


def _places_inside(tar: _TarContents, shown: str, wanted: str) -> list[DataPlace]:
    """The data directories in a tar file, at or below the path `wanted`, the outermost ones first. Raises Error."""
    folders = {folder for folder, name in map(split, tar.parts) if _DATA.fullmatch(name)}
    paths = {shown + folder.rstrip("/"): folder for folder in sorted(folders, key=lambda one: (one.count("/"), one))}
    matching = [path for path in paths if f"{path}/".startswith(f"{wanted.rstrip('/')}/")]
    if not matching:
        raise _no_data(wanted)
    # Leave out a folder that has no metadata files, if it lies inside one that has them. It is no data directory: its
    # files were moved there from the outer folder.
    whole = {folder for folder, name in map(split, tar.parts) if name in METADATA}
    around = tuple(f"{path}/" for path in matching if paths[path] in whole)
    matching = [path for path in matching if paths[path] in whole or not path.startswith(around)]
    _refuse_archives(tar, shown, {path: paths[path] for path in matching})
    # The copies that recoveries keep count only if there is nothing else.
    present = [path for path in matching if not any(map(is_put_aside, paths[path].split("/")))]
    return [DataPlace("", path, _FolderInTar(tar, paths[path])) for path in present or matching]


def _refuse_archives(tar: _TarContents, shown: str, folders: dict[str, str]) -> None:
    """Raise Error if one of these folders is an archive. To pass over it could hide the newest data."""
    archives = {folder for folder, name in map(split, tar.parts) if name.endswith(SUFFIX)}
    for path, folder in folders.items():
        if folder in archives:
            raise Error(
                f"{path} is an archive, which dqshell cannot read inside a tar file",
                advice=f"Name the archive's folder after you unpack it:\n  {shell_command('tar', '-xf', shown)}",
            )


def _may_be_data(name: str) -> bool:
    """Whether a node reads a file, or did so before it was renamed."""
    return bool(_DATA.search(name)) or is_read_by_nodes(name)


def _no_data(shown: str) -> Error:
    return Error(
        f"{'the directory ' if os.path.isdir(shown) else ''}{shown} contains no dqlite data",
        advice="Name a node's data directory, which has files such as metadata1 and open-1.",
    )


class _TarContents:
    """An open tar file, whose data files can be read in any order.

    An uncompressed one is read where it is. From a compressed one, the wanted files are copied into a temporary file.
    The `stack` closes them. Raises Error.
    """

    def __init__(self, path: str, stack: ExitStack) -> None:
        self.parts: dict[str, tuple[int, int]] = {}  # the offset in `file` and the size of each wanted file, by path
        self.others: set[str] = set()  # the paths of files that are not wanted
        self.times: dict[str, float] = {}  # when each member was last written, by path
        with explained("read", path, sudo=True):
            self.file: BinaryIO = stack.enter_context(open(path, "rb"))  # noqa: SIM115
        try:
            try:
                with tarfile.open(path, "r:") as tar:
                    self._read(tar, is_plain=True)
            except tarfile.ReadError:  # it is compressed, or damaged
                self.parts.clear()
                self.file = stack.enter_context(scratch_file())
                with tarfile.open(path) as tar:
                    self._read(tar, is_plain=False)
                    with suppress(EOFError):  # all files were read, and xz takes padding for a stream that is cut off
                        while tar.fileobj.read(PIECE_BYTES):  # the checksum is at the end
                            raise_if_interrupted()
        except OSError as error:
            advice = "Set TMPDIR to a larger disk." if error.errno == errno.ENOSPC else _IF_DAMAGED
            raise Error(f"cannot unpack {path}: {reason_of(error)}", advice=advice) from None
        except TAR_DAMAGE as error:
            if isinstance(error, tarfile.ReadError) and not tarfile.is_tarfile(path):
                raise Error(
                    f"cannot read {path} as a node's data: it is not a tar file or directory, or is damaged",
                    advice="Name a node's data directory, a tar file that contains one, or an archive.",
                ) from None
            raise Error(f"cannot unpack {path}: {error}", advice=_IF_DAMAGED) from None

    def _read(self, tar: tarfile.TarFile, *, is_plain: bool) -> None:
        """Note where the wanted files are. `is_plain`: the tar file is not compressed, so they need no copy."""
        for member in tar:
            raise_if_interrupted()
            path = normpath("/" + member.name)
            name = path.rpartition("/")[2]
            is_wanted = _may_be_data(name) or name in _COMPANION_FILES
            self.times[path] = member.mtime
            if member.islnk():  # the same file under a second name, as `recover` makes them
                if part := self.parts.get(normpath("/" + member.linkname)):
                    self.parts[path] = part
            elif member.isfile():
                with cast(BufferedReader, tar.extractfile(member)) as source:
                    if ".." in member.name.split("/") or not (is_wanted or may_be_segment(source.peek())):
                        self.others.add(path)
                    elif is_plain and not member.issparse():
                        self.parts[path] = member.offset_data, member.size
                    else:
                        self.parts[path] = self._copy(source, member), member.size

    def _copy(self, source: BinaryIO, member: tarfile.TarInfo) -> int:
        """Append a file to the temporary one. Returns where it begins there."""
        if member.size + _SPARE_DISK_BYTES > free_space(self.file):
            size = readable_size(member.size)
            raise OSError(errno.ENOSPC, f"the disk has too little space for {member.name}: {size}")
        start = self.file.seek(0, os.SEEK_END)
        while piece := source.read(PIECE_BYTES):
            raise_if_interrupted()
            while piece:  # the file has no buffer, and may accept only a part
                piece = piece[self.file.write(piece) :]
        return start


class _FolderInTar(Folder):
    """The files of one directory in a tar file."""

    def __init__(self, tar: _TarContents, folder: str) -> None:
        super().__init__("")
        self._tar = tar
        self._folder = folder

    @property
    def name(self) -> str:
        return self._folder.rpartition("/")[2]

    def names(self) -> list[str]:
        paths = self._tar.parts.keys() | self._tar.others
        return sorted(path.rpartition("/")[2] for path in paths if dirname(path) == self._folder)

    def names_below(self) -> list[str]:
        top = self._folder.rstrip("/") + "/"
        inside = [path.removeprefix(top) for path in self._tar.parts if path.startswith(top)]
        return sorted(path for path in inside if "/" in path and not is_our_copy(dirname(path)))

    def open(self, name: str) -> BinaryIO:
        part = self._tar.parts.get(normpath(join(self._folder, name)))
        if part is None:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), name)
        return open_part(self._tar.file.fileno(), *part)

    def modified(self, name: str) -> float:
        return self._tar.times[normpath(join(self._folder, name))]
