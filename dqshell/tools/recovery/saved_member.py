"""Read and write member.tar.gz, in which an archive keeps the files that make up a member.

A log alone does not bring a member back on a new machine. The application also needs files of its own, such as LXD's
server.crt, server.key and local.db. `dqshell archive` saves them here, and `recover` tells the user how to put them
back (see new_machine.py).

It is an ordinary tar file, so owners and modes survive any tool that copies the archive, and tar puts the files back.
Its comment, which tar ignores, has the other fields of `SavedMember` as JSON, and the number of the format.

A file is "withheld" if the member has it, but the archive does not, as with secrets. It is "absent" if the member
itself lacked it, and "vital" if the member cannot come back without it.
"""

import grp
import gzip
import json
import os
import pwd
import tarfile
import zlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from io import BytesIO
from time import time
from typing import BinaryIO, cast

from ... import applications
from ...applications import PLAIN, Application
from ...data_directory.folders import Folder
from ...node_data.places.packed import MEMBER
from ...node_data.sqlite_files.database_copies import DatabaseCopies
from .member_flaws import Flaw, Grade, flaw_of, has_known_form, misfits, partner_of

_FORMAT_VERSION = 1
_TEXTS = ("application", "address", "root", "owner")


@dataclass(frozen=True)
class SavedFile:
    content: bytes
    mode: int = 0o600
    owner: str = "root:root"  # as chown takes it; names, because the numbers differ on the next machine


@dataclass(frozen=True)
class SavedMember:
    """The files of one member, and where they were."""

    application_name: str  # as -C names it; "" for any other program
    address: str  # of its node; "" if it is not clustered
    root: str  # the directory that the paths of the files are relative to
    owner: str  # of the data directory
    files: Mapping[str, SavedFile]  # by path; at least one
    withheld: Sequence[str]  # the paths of the member's other files: secrets, and those that could not be saved

    @property
    def application(self) -> Application:
        return applications.by_name(self.application_name) or PLAIN

    @property
    def absent(self) -> list[str]:
        """The needed files that the member itself did not have."""
        return self.application.files.absent(self.paths, is_clustered=bool(self.address))

    @property
    def paths(self) -> list[str]:
        """All files that the member had, whether they are saved or withheld."""
        return sorted([*self.files, *self.withheld])

    @property
    def contents(self) -> dict[str, bytes]:
        return {path: file.content for path, file in self.files.items()}

    def is_vital(self, path: str) -> bool:
        return self.application.files.is_vital(path, is_clustered=bool(self.address))

    def flaws(self) -> dict[str, Flaw]:
        """The flaws of the saved keys, their certificates, and the vital files. Raises OSError, MachineError.

        `misfits` finds the keys that do not belong to their certificates. A single file can be checked only if its name
        tells what it must contain (`has_known_form`). Every flaw is reported for a file that is "in use": one that is
        vital, or is half of a pair such as server.crt and server.key. Any other .key file may be some secret of a
        program that we do not know, so it is reported only if it is empty or damaged.
        """
        paths = set(self.paths)
        found = misfits(self.contents)
        for path, content in self.contents.items():
            is_in_use = partner_of(path) in paths or self.is_vital(path)
            if has_known_form(path) and (is_in_use or path.endswith(".key")):
                flaw = flaw_of(path, content)
                if flaw and (is_in_use or flaw.grade < Grade.UNKNOWN):  # the lower grades: empty, or damaged
                    found[path] = flaw
        return dict(sorted(found.items()))

    def unusable(self) -> dict[str, Flaw]:
        """The flaws of vital files, which keep the member from coming back. Raises as `flaws` does.

        A file that is not vital may be a mere leftover.
        """
        return {path: flaw for path, flaw in self.flaws().items() if self.is_vital(path)}

    def encode(self) -> bytes:
        texts = self.application_name, self.address, self.root, self.owner
        facts = {"format": _FORMAT_VERSION, **dict(zip(_TEXTS, texts, strict=True)), "withheld": self.withheld}
        packed = BytesIO()
        with tarfile.open(fileobj=packed, mode="w:gz", pax_headers={"comment": json.dumps(facts)}) as tar:
            for path, file in self.files.items():
                entry = tarfile.TarInfo(path)
                entry.size, entry.mode, entry.mtime = len(file.content), file.mode, int(time())
                entry.uname, entry.gname = names = file.owner.split(":")
                entry.uid, entry.gid = (int(name) if name.isdecimal() else 0 for name in names)
                tar.addfile(entry, BytesIO(file.content))
        return packed.getvalue()


class UnusableMember(Exception):
    """The file is damaged, or has a later format."""


def read_member(archive: str) -> SavedMember | None:
    """The member that an archive has, if any. Raises OSError, UnusableMember."""
    try:
        with Folder(archive).open(MEMBER) as file:
            return _decode(file.read())
    except FileNotFoundError:
        return None


def _decode(packed: bytes) -> SavedMember:
    files = {}
    try:
        with tarfile.open(fileobj=BytesIO(gzip.decompress(packed)), mode="r:") as tar:  # tarfile skips gzip's checksum
            for entry in tar:
                if not entry.isfile() or {"", ".."} & set(entry.name.split("/")):
                    raise ValueError("it would be unpacked elsewhere")
                content = cast(BinaryIO, tar.extractfile(entry)).read()
                files[entry.name] = SavedFile(content, entry.mode & 0o777, f"{entry.uname}:{entry.gname}")
            facts = json.loads(tar.pax_headers["comment"])
        if facts["format"] != _FORMAT_VERSION:
            raise UnusableMember(f"the archive's {MEMBER} needs a newer dqshell")
        application_name, address, root, owner = (str(facts[name]) for name in _TEXTS)
        return SavedMember(application_name, address, root, owner, files, list(map(str, facts["withheld"])))
    except OSError, EOFError, zlib.error, tarfile.TarError, ValueError, KeyError, TypeError:
        raise UnusableMember(f"the archive's {MEMBER} is damaged") from None


def lacking_files(application: Application, saved: SavedMember | None) -> list[str]:
    """The files of a member that an archive does not have, or has only in an unusable state.

    If the archive has saved no member, or one of another kind of application, these are all the needed files.
    """
    if saved is None or saved.application.files != application.files:
        return application.files.absent([])
    return [*saved.absent, *saved.withheld, *saved.unusable()]


class SavedFolder(Folder):
    """The saved files, as they were in and beside the member's data directory. It has no log."""

    def __init__(self, saved: SavedMember) -> None:
        super().__init__("")
        self._saved = saved

    def names(self) -> list[str]:
        return []

    def open(self, name: str) -> BinaryIO:
        path = os.path.normpath(os.path.join(self._saved.application.files.data, name))
        if path not in self._saved.files:
            raise FileNotFoundError(path)
        return BytesIO(self._saved.files[path].content)


def application_in(copies: DatabaseCopies) -> Application:
    """The application that the tables of these databases suggest, for an archive that does not name one."""
    for database in sorted(applications.DATABASES):
        names = [name for (name,) in copies.rows(database, "SELECT name FROM sqlite_master")]
        if application := applications.by_tables(names):
            return application
    return PLAIN


def owner_name(status: os.stat_result) -> str:
    """The user and the group of a file, as chown takes them."""
    try:
        return f"{pwd.getpwuid(status.st_uid).pw_name}:{grp.getgrgid(status.st_gid).gr_name}"
    except KeyError:
        return f"{status.st_uid}:{status.st_gid}"
