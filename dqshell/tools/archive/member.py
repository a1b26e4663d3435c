"""Save the application's own files of a cluster member in its archive, such as its certificates and its address.

The log has only the databases. To bring back a lost machine of MicroK8s or LXD, one also needs files like cluster.crt.
So each run of `dqshell archive` copies them to member.tar.gz in the archive. Only their latest usable state is kept:

    the file on the member                 the archive
    has changed, and is sound              gets the new version
    is damaged, such as an empty key       keeps the earlier version, and the run fails (see setbacks.py)
    is not listed as public, like a key    gets it only with --with-keys; otherwise it is listed as *withheld*

The application says which files it has, by patterns below its *root* folder (applications/member_files.py). A *free*
folder is one in which users may put anything, so unreadable or very large files in it are left out.

If the archive has the files of another member, they are replaced only if nothing is lost by that (see `_loss`). The
files of two members are never mixed.
"""

import os
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from glob import glob

from ... import applications
from ...applications import PLAIN
from ...applications.member_files import EVERYTHING_BELOW
from ...data_directory.folders import Folder
from ...errors import Error
from ...node_data.places.data_owner import APP, owner_of
from ...node_data.places.packed import MEMBER
from ...system import small_files
from ...system.atomic_file import AtomicFile, explained
from ...wording import listed, readable_size
from ..recovery.member_database import copy_database
from ..recovery.member_flaws import KEY_LABEL, Flaw, Grade
from ..recovery.placing import is_inside
from ..recovery.saved_member import SavedFile, SavedMember, UnusableMember, owner_name, read_member
from .setbacks import setbacks, staying

_MAX_FILE_BYTES = 16_000_000  # a folder of settings may also have a program or an image in it


class FlawedMember(Error):
    """The member itself has a file that is missing or unusable."""


@dataclass
class MemberNotes:
    """What the user should know about the member's saved files."""

    faults: list[str] = field(default_factory=list)  # a file that the member needs is empty or damaged
    warnings: list[str] = field(default_factory=list)  # such a file has an unknown form, or no keys were saved
    reminders: list[str] = field(default_factory=list)  # lasting conditions that the user may have chosen


def notes_on_flaws(saved: SavedMember) -> MemberNotes:
    """Sort the flaws of the saved files by how much they matter. Raises OSError, MachineError."""
    notes = MemberNotes()
    for name, flaw in saved.flaws().items():
        problem = f"the saved {name} {flaw.text}"
        if not saved.is_vital(name):
            notes.reminders.append(f"{problem}. You can ignore this warning if the member does not use {name}")
        elif flaw.grade < Grade.UNKNOWN:
            notes.faults.append(problem)
        else:
            notes.warnings.append(f"{problem}. Check the member's files")
    return notes


class LiveMember:
    """The member that a data directory belongs to. `named` is the application that the user has named with -C.

    PLAIN stands for no particular application. It is used if the application is unknown, or if the directory is not at
    its usual place below a root. A PLAIN member has files to save only if it uses go-dqlite's package `app` (APP).
    """

    def __init__(self, directory: str, named: str | None) -> None:
        self._directory = directory
        owner = owner_of(Folder(directory))
        self._address = owner.address
        application = applications.by_name(named) or applications.by_path(owner.family, directory)
        self._application = application if application.name and application.files.root_of(directory) else PLAIN
        self._has_files = owner.kind == APP or self._application is not PLAIN

    @property
    def _root(self) -> str:
        return self._application.files.root_of(self._directory)

    def _paths(self) -> list[str]:
        """The member's files, relative to its root. A folder that we may not read is listed with a final "/"."""
        files = self._application.files
        patterns = files.public + files.secret if self._has_files else ()
        return sorted({path for pattern in patterns for path in _matching(self._root, pattern, self._directory)})

    def times(self) -> list[tuple[str, float]]:
        """When each file was last written. Raises OSError."""
        return [(path, Folder(self._root).modified(path)) for path in self._paths()]

    def keep_in(self, archive: str, with_keys: bool) -> MemberNotes:
        """Bring the archive's copy up to date.

        Raises FlawedMember after it has saved what is usable. With any other Error, the whole old copy stays.

        `old` has the files in the archive, `present` those on the member, and `new` those that are to be saved.
        """
        old = None
        with explained("read", archive), suppress(UnusableMember):
            old = read_member(archive)
        if old:
            self._recognise(old)
        present = self._read(old, with_keys)
        path = os.path.join(archive, MEMBER)
        with explained("check", self._root):
            flaws = _compare(old, present, path) if old else {}
            new = present if with_keys else _without_new_secrets(present, old)
            if old and flaws:
                new = _with_earlier_files(new, old, staying(old, flaws))
            if old and (loss := _loss(old, new)):
                raise _would_lack(loss, path, do_keys_help=not with_keys and not _loss(old, present))
            if new.files and new != old:
                _write(new, path)
            if flaws:
                raise FlawedMember(
                    f"in {self._root}, {_in_words(flaws)}. The archive keeps the earlier version of each such file",
                    advice=_how_to_repair(path),
                )
            return self._notes(old, new, with_keys, path)

    def _recognise(self, old: SavedMember) -> None:
        """Take the application from the archive if it is not recognised here, as when its files are lost."""
        if self._application is PLAIN and old.application.files.root_of(self._directory) == old.root:
            self._application, self._has_files = old.application, True

    def _read(self, old: SavedMember | None, with_keys: bool) -> SavedMember:
        """Read the files. A secret one is read only with `with_keys`, or if the archive has it. Raises Error.

        A file that the archive has is read even if it is secret, because it must be compared with its saved version.
        If it has become unreadable, that is an error, so that the archive does not lose it.
        """
        earlier = old.files if old else {}
        paths = self._paths()
        self._demand_access(path for path in earlier if path not in paths)
        files = {}
        for name in paths:
            is_wanted = with_keys or not self._application.files.is_secret(name)
            is_needed = name in earlier or (is_wanted and not self._is_forbidden(name))
            if is_needed and not self._is_too_large(name):
                files[name] = self._read_file(name)
        with explained("read", self._directory):
            owner = owner_name(os.stat(self._directory))
        withheld = [path for path in paths if path not in files]
        return SavedMember(self._application.name, self._address, self._root, owner, files, withheld)

    def _is_forbidden(self, name: str) -> bool:
        """Whether `name` is a folder that we may not read, or an unreadable file in a free folder."""
        if name.endswith("/"):  # a folder that may not be read
            return True
        is_free = self._application.files.is_in_free_folder(name)
        return is_free and not os.access(os.path.join(self._root, name), os.R_OK, effective_ids=True)

    def _is_too_large(self, name: str) -> bool:
        """Whether this file is in a free folder, and is too large to be saved. Raises Error."""
        if not self._application.files.is_in_free_folder(name):
            return False
        path = os.path.join(self._root, name)
        with explained("read", path):
            return os.path.getsize(path) > _MAX_FILE_BYTES

    def _demand_access(self, names: Iterable[str]) -> None:
        """Raise Error if we may not read the folder of one of these files. The file would seem to have been removed."""
        for name in names:
            folder = os.path.dirname(os.path.join(self._root, name))
            with explained("read", folder, sudo=True), suppress(FileNotFoundError, NotADirectoryError):
                os.listdir(folder)

    def _read_file(self, name: str) -> SavedFile:
        path = os.path.join(self._root, name)
        with explained("read", path, sudo=True):
            status = os.stat(path)
            if name in self._application.files.databases:
                content = copy_database(path)
            else:
                content = small_files.read(path, _MAX_FILE_BYTES)
        return SavedFile(content, status.st_mode & 0o777, owner_name(status))

    def _notes(self, old: SavedMember | None, new: SavedMember, with_keys: bool, path: str) -> MemberNotes:
        """Say what the saved files lack. Raises FlawedMember if `with_keys` has saved a damaged one."""
        if not new.files:
            no_keys = f"no keys were kept: {self._directory} has no files of a known application"
            return MemberNotes(warnings=[no_keys] if with_keys else [])
        notes = notes_on_flaws(new)
        if not with_keys:  # the user does not rely on the archive alone to bring the member back
            notes = MemberNotes(reminders=[*notes.faults, *notes.warnings, *notes.reminders])
        if notes.faults:
            raise FlawedMember(
                f"{listed(notes.faults)}. The archive has no better version, so restoring this member from it may fail",
                advice=f"Repair the member's files in {self._root}, and run this command again.",
            )
        if new.withheld and with_keys:
            notes.reminders.append(
                f"files that this user cannot read, or that are larger than {readable_size(_MAX_FILE_BYTES)}, were "
                f"left out of the archive: {listed(new.withheld)}. If the member needs them, save them elsewhere"
            )
        elif new.withheld and (old is None or old.withheld != new.withheld):
            notes.reminders.append(
                f"{new.application.title} cannot be brought back from the archive alone, because the archive lacks "
                f"{listed(new.withheld)}. Use --with-keys, or keep a copy elsewhere"
            )
        if not with_keys and (secrets := _secrets(new)):
            notes.reminders.append(
                f"the archive still has files from an earlier run that count as secret: {listed(secrets)}. If you want "
                f"an archive without secrets, move {path} to a safe place"
            )
        return notes


def _matching(root: str, pattern: str, data: str) -> Iterator[str]:
    """Yield the files below `root` that match a pattern of `MemberFiles`, and the folders that may not be read.

    A link is not followed into the data directory `data`, whose files would replace the recovered ones.
    """
    if not pattern.endswith(EVERYTHING_BELOW):
        yield from (name for name in glob(pattern, root_dir=root) if os.path.isfile(os.path.join(root, name)))
        return
    errors: list[OSError] = []
    top = os.path.join(root, pattern.removesuffix(EVERYTHING_BELOW))
    for folder, folders, names in os.walk(top, onerror=errors.append, followlinks=True):
        if is_inside(folder, data):
            folders.clear()
            continue
        folders[:] = [name for name in folders if not _leads_back(os.path.join(folder, name), root)]
        paths = (os.path.join(folder, name) for name in names)
        yield from (os.path.relpath(path, root) for path in paths if os.path.isfile(path))
    closed = (error.filename for error in errors if isinstance(error, PermissionError))
    yield from (os.path.relpath(folder, root) + "/" for folder in closed)


def _leads_back(folder: str, root: str) -> bool:
    """Whether a folder is a link to one of its own ancestors, so that a walk through it would never end."""
    target = os.path.join(os.path.realpath(folder), "")
    while len(folder := os.path.dirname(folder)) > len(root):
        if os.path.join(os.path.realpath(folder), "").startswith(target):
            return True
    return False


def _compare(old: SavedMember, present: SavedMember, path: str) -> dict[str, Flaw]:
    """The flaw of each present file that is worse than its saved version, by path. The saved version then stays.

    If there are any, the result depends on where the present files are from:

        another application, or another root that has no files        no flaws; `_loss` decides
        the same address, or the same root and no address             the flaws
        another address under the same root                           raises FlawedMember
        another address under another root                            raises Error: two members must not be mixed
    """
    if old.application_name != present.application_name or (not present.paths and old.root != present.root):
        return {}
    flaws = setbacks(old, present)
    is_same_place = old.root == present.root
    if not flaws or present.address == old.address or (is_same_place and not present.address):
        return flaws
    if is_same_place:  # the file with the address may be the damaged one
        message = (
            f"in {present.root}, {_in_words(flaws)}. The archive keeps the earlier versions of all the member's files"
        )
        raise FlawedMember(message, advice=_how_to_repair(path))
    raise _would_lack(f"a usable {listed(list(flaws))}", path)


def _without_new_secrets(present: SavedMember, old: SavedMember | None) -> SavedMember:
    """Withhold the secret files. One that an earlier run has saved stays as long as it is unchanged."""
    earlier = old.contents if old else {}
    new = [path for path in _secrets(present) if present.files[path].content != earlier.get(path)]
    files = {path: file for path, file in present.files.items() if path not in new}
    return replace(present, files=files, withheld=[path for path in present.paths if path not in files])


def _secrets(member: SavedMember) -> list[str]:
    """The files that are not listed as public, and those that plainly have a key, as a certificate's file may."""
    is_secret = member.application.files.is_secret
    return [path for path, content in member.contents.items() if is_secret(path) or KEY_LABEL in content]


def _with_earlier_files(new: SavedMember, old: SavedMember, paths: list[str]) -> SavedMember:
    """Return `new` with the old address, and with the old version of each of these files."""
    files = {**new.files, **{path: old.files[path] for path in paths}}
    withheld = [path for path in new.withheld if path not in files]
    return replace(new, address=old.address, files=dict(sorted(files.items())), withheld=withheld)


def _loss(old: SavedMember, new: SavedMember) -> str:
    """What the archive would lose if the files `new` replaced `old`; "" if it would lose nothing that it needs.

    It must never lose the application's files or the member's address. Beyond that, the files of the same member may
    always replace the old ones. Those of another member must have every needed file and every secret that the old ones
    have.
    """
    if not new.files:  # they replace nothing
        return ""
    if old.application_name and not new.application_name:
        return f"the files of {old.application.title}"
    if old.address and not new.address:
        return "the member's address"
    if new.address == old.address and new.application_name == old.application_name:
        return ""
    # Another node may be archived once, to fill a gap in the log. Its files must not replace more complete ones.
    lost = [pattern for pattern in new.absent if pattern not in old.absent]  # needed files that this member lacks
    secret = [path for path in new.withheld if path in old.files]
    reasons = {"missing on this member": lost, "saved only with --with-keys": secret}
    return " and ".join(f"{', '.join(paths)} ({why})" for why, paths in reasons.items() if paths)


def _would_lack(loss: str, path: str, do_keys_help: bool = False) -> Error:
    advice = f"To save this member's files anyway, move {path} out of the archive, and run this command again."
    if do_keys_help:
        advice = f"To replace the files in {path} with this member's files and keys, run again with --with-keys."
    return Error(f"they would replace those from an earlier run, and the archive would lose {loss}", advice=advice)


def _write(member: SavedMember, path: str) -> None:
    with explained("write", path), AtomicFile(path, replace=True) as atomic:
        atomic.file.write(member.encode())
        atomic.publish(private=True)


def _in_words(flaws: Mapping[str, Flaw]) -> str:
    return listed([f"{path} {flaw.text}" for path, flaw in flaws.items()])


def _how_to_repair(path: str) -> str:
    return (
        f"Repair these files. You can extract their earlier versions from {path} with tar.\n"
        f"If you changed the files on purpose, move {MEMBER} out of the archive, and run this command again."
    )
