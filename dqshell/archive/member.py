"""Keep the files that make up a member in its archive. Only their latest state is kept."""

from __future__ import annotations

import os
from collections.abc import Iterable
from contextlib import closing, suppress
from glob import glob
from urllib.parse import quote

from .. import applications
from ..applications import PLAIN
from ..data_directory.files import Folder
from ..errors import Error
from ..recovery.data_owner import APP, owner_of
from ..recovery.saved_member import MEMBER, SavedFile, SavedMember, UnusableMember, owner_name, read_member
from ..system import small_files
from ..system.atomic_file import AtomicFile, explained, scratch_directory, scratch_space
from ..wording import listed

_KEY = b"PRIVATE KEY-----"  # a certificate's file may have its key, too
_BUSY = 5.0  # seconds to wait while the application writes to a database


class LiveMember:
    """The member that a data directory belongs to. `named`: the user's choice with -C."""

    def __init__(self, directory: str, named: str | None) -> None:
        self._directory = directory
        owner = owner_of(Folder(directory))
        self._address = owner.address
        application = applications.by_name(named) or applications.by_path(owner.family, directory)
        self._application = application if application.name and application.files.root_of(directory) else PLAIN
        self._root = self._application.files.root_of(directory)
        self._secret: set[str] = set()
        self._paths: list[str] = []
        if owner.kind == APP or self._application is not PLAIN:
            self._secret = self._find(self._application.files.secret)
            self._paths = sorted(self._secret | self._find(self._application.files.public))

    def _find(self, patterns: Iterable[str]) -> set[str]:
        paths = {path for pattern in patterns for path in glob(pattern, root_dir=self._root)}
        return {path for path in paths if os.path.isfile(os.path.join(self._root, path))}

    def times(self) -> list[tuple[str, float]]:
        """When each file was last written. Raises OSError."""
        return [(path, Folder(self._root).modified(path)) for path in self._paths]

    def keep_in(self, archive: str, with_keys: bool) -> str:
        """Bring the archive's copy up to date. Returns a warning, or "". Raises Error; then the old copy stays."""
        old = None
        with explained("read", archive), suppress(UnusableMember):
            old = read_member(archive)
        new = self._read(old, with_keys)
        if not new.files:
            return f"no keys were kept: {self._directory} has no files of a known application" if with_keys else ""
        if new == old:
            return ""
        path = os.path.join(archive, MEMBER)
        if old and (loss := _loss(old, new)):
            raise Error(f"the new copy would lack {loss}", advice=f"To replace the old one anyway, delete {path}.")
        with explained("write", path), AtomicFile(path, replace=True) as atomic:
            atomic.file.write(new.encode())
            atomic.publish(private=True)
        if new.withheld and (old is None or old.withheld != new.withheld):
            return (
                f"the archive lacks {listed(new.withheld)}, without which {new.application.title} cannot be brought "
                "back: use --with-keys, or save these secrets elsewhere"
            )
        return ""

    def _read(self, old: SavedMember | None, with_keys: bool) -> SavedMember:
        """Read the files. A key that was once asked for stays in the archive for as long as it is in use."""
        earlier = old.files if old else {}
        files = {}
        for path in self._paths:
            if path in self._secret and not with_keys and path not in earlier:
                continue
            file = self._read_file(path)
            is_secret = path in self._secret or _KEY in file.content
            is_kept = path in earlier and earlier[path].content == file.content
            if with_keys or is_kept or not is_secret:
                files[path] = file
        with explained("read", self._directory):
            owner = owner_name(os.stat(self._directory))
        withheld = [path for path in self._paths if path not in files]
        return SavedMember(self._application.name, self._address, self._root, owner, files, withheld)

    def _read_file(self, name: str) -> SavedFile:
        path = os.path.join(self._root, name)
        with explained("read", path, sudo=True):
            status = os.stat(path)
            content = _copy_database(path) if name in self._application.files.databases else small_files.read(path)
        return SavedFile(content, status.st_mode & 0o777, owner_name(status))


def _loss(old: SavedMember, new: SavedMember) -> str:
    """What an archive would lose, and still needs, if the new files replaced the old ones; "" if nothing."""
    if old.application_name and not new.application_name:
        return f"the files of {old.application.title}"
    if old.address and not new.address:
        return "the member's address"
    lost = [pattern for pattern in new.absent if pattern not in old.absent]
    if new.address != old.address:  # as in a single run on another node, to fill a gap
        lost += [path for path in new.withheld if path in old.files]
    return ", ".join(lost)


def _copy_database(path: str) -> bytes:
    """The content of an SQLite file between two transactions. Raises OSError, MachineError."""
    import sqlite3
    from tempfile import NamedTemporaryFile

    uri = f"file:{quote(os.fsencode(path))}?mode=ro"
    try:
        with (
            scratch_space(),
            NamedTemporaryFile(prefix="dqshell-", dir=scratch_directory()) as file,
            closing(sqlite3.connect(file.name)) as copy,
            closing(sqlite3.connect(uri, uri=True, timeout=_BUSY)) as source,
        ):
            copy.executescript("PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF")  # the application waits meanwhile
            source.executescript("BEGIN; SELECT count(*) FROM sqlite_master")  # `backup` would wait without a limit
            source.backup(copy)
            return file.read()
    except sqlite3.Error as error:
        raise OSError(str(error)) from None
