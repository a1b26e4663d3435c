"""Read a data directory for a recovery, and check that no node uses it.

A NodeDirectory, or "home", has the content of a directory, the node that it belongs to, and what its databases say
about the application. If the directory is a folder of `dqshell archive`, it also has the member's other files, such as
its certificates, which are in the tar file MEMBER. PLAIN stands for an application that we do not know.
"""

import os
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field, replace

from ... import applications
from ...applications import PLAIN, Application
from ...applications.member_facts import Tables
from ...cluster.status.application_members import tables_of, tables_sql
from ...data_directory.configuration import StoredMember
from ...data_directory.directory_content import DataDirectory, LogPosition
from ...data_directory.recovered_log import find_flaw, recover_log
from ...errors import Error, Refused
from ...node_data.inspection.diagnosis import ODD_ENTRY, WRONG_PAGES
from ...node_data.inspection.inspect import own_member, read_and_check
from ...node_data.places.data_owner import Owner, owner_of, why_running
from ...node_data.places.data_places import DataPlace
from ...node_data.places.packed import MEMBER, PackedFolder, is_packed
from ...node_data.places.set_aside import copies_before
from ...node_data.places.spares import why_left_behind
from ...node_data.sqlite_files.database_copies import DatabaseCopies
from ...system.atomic_file import explained
from ...system.module_log import ModuleLog
from ...system.progress import ReportProgress, ignore
from .saved_member import SavedFolder, SavedMember, UnusableMember, application_in, read_member

_log = ModuleLog(__name__)


@dataclass
class NodeDirectory:
    """A data directory that takes part in a recovery, and the node that it belongs to."""

    path: str  # "" if it is inside a tar file
    shown: str  # the path as the user wrote it
    directory: DataDirectory  # its content
    owner: Owner
    id: int  # of its node; 0 if unknown
    names: Mapping[int, str] = field(default_factory=dict)  # the application's names for the members, by id
    tables: Tables = field(default_factory=dict)  # those of the application's database
    by_tables: Application = PLAIN  # the application that its databases suggest
    # Only for a folder of `dqshell archive`:
    archived: Application | None = None  # the application that it seems to belong to; None for any other directory
    saved: SavedMember | None = None  # the member's files in it
    unusable: str = ""  # why the member's files cannot be read
    # Set by `as_before_its_recovery`. The other fields then describe the old data that is kept beside the directory.
    recovered_with: tuple[StoredMember, ...] = ()  # the members that the earlier recovery gave it
    recovered_from: LogPosition | None = None  # the end of the log that this recovery used

    @property
    def ends_with_recovery(self) -> bool:
        """Whether the last entry of its log is that of a recovery."""
        return 0 < self.directory.recovered_at == self.directory.last.index

    @property
    def has_sound_databases(self) -> bool:
        """Whether SQLite finds no damage in the databases, and the log agrees with the other directories."""
        return not any(finding.kind in (WRONG_PAGES, ODD_ENTRY) for finding in self.directory.damage)

    @property
    def left_behind(self) -> str:
        """Why its node got no more changes, as a spare or a removed member does; "" if nothing shows that."""
        files = SavedFolder(self.saved) if self.saved else self.directory.files
        return why_left_behind(files, owner_of(files), self.directory.members)

    @property
    def position(self) -> str:
        """Where its log ends, in words."""
        last = self.directory.last
        if not last.index:
            return "empty"
        return f"entry {last.index} of term {last.term}"


def read_node_directory(place: DataPlace, progress: ReportProgress = ignore) -> NodeDirectory:
    """Read a data directory. Raises Error."""
    owner = owner_of(place.files)
    with explained("read", place.shown, sudo=True), closing(DatabaseCopies()) as copies:
        directory = read_and_check(place.files, copies, progress, to_start=True)
        tables, names = _application_tables(copies, owner, directory.members)
        # The steps of a recovery remove MEMBER when they have put the member's files back.
        is_of_an_archive = isinstance(place.files, PackedFolder) or (place.path and MEMBER in directory.foreign)
        by_tables = application_in(copies)
    archived = by_tables if is_of_an_archive else None
    own = own_member(directory, owner)
    id = own.id if own else owner.id
    shown = place.shown
    if os.path.basename(shown) in (".", ".."):  # the directory is replaced, so "." would mean the old one afterwards
        shown = os.path.realpath(place.path)
    last = directory.last
    damage = [finding.kind for finding in directory.damage]
    _log.debug("read %s: node %x, last entry %d of term %d, damage: %s", shown, id, last.index, last.term, damage)
    home = NodeDirectory(place.path, shown, directory, owner, id, names, tables, by_tables, archived)
    if archived:
        try:
            with explained("read", shown, sudo=True):
                home.saved = read_member(place.path)
        except UnusableMember as error:
            home.unusable = str(error)
        if home.saved and home.saved.application_name:
            home.archived = home.saved.application
    return home


def as_before_its_recovery(
    home: NodeDirectory, homes: Sequence[NodeDirectory], progress: ReportProgress = ignore
) -> NodeDirectory:
    """The directory as it was before its recovery, if its log has not changed since; otherwise the directory itself.

    Only the old data knows the lost members, so only a plan that begins with it has the same steps again. The recovery
    may have used the log of another of the `homes`. Raises Error.
    """
    present = home.directory
    if not home.path or isinstance(present.files, PackedFolder):
        return home
    copies = copies_before(home.path)
    if archive := next(filter(is_packed, copies), None):
        old = read_node_directory(DataPlace(archive, archive), progress)
        if source := _source_of(present, [old, *homes]):
            return replace(old, path=home.path, shown=home.shown, recovered_with=present.members, recovered_from=source)
    if copies and copies[0] != archive and home.ends_with_recovery:
        with suppress(Error):  # a recovery must be possible without the old data
            old = read_node_directory(DataPlace(copies[0], copies[0]), progress)
            if source := _source_of(present, [old, *homes]):
                # The files beside a directory name its node only under the directory's own name.
                old = replace(old, path=home.path, shown=home.shown, owner=home.owner, id=present.members[0].id)
                names = {**old.names, **home.names}  # the application's files have the new addresses
                return replace(old, names=names, recovered_with=present.members, recovered_from=source)
    return home


def _source_of(recovered: DataDirectory, homes: Sequence[NodeDirectory]) -> LogPosition | None:
    """The end of the log of which `recovered` is exactly a recovery, if one of the `homes` has it. Raises Error."""
    # A recovery keeps wrong pages as they are, so they show no change.
    recovered = replace(recovered, damage=[finding for finding in recovered.damage if finding.kind != WRONG_PAGES])
    for home in homes:
        if home.directory.last.index + 1 == recovered.last.index and home.directory.has_all_pages:
            with explained("read", home.shown, sudo=True):
                # Compare with a new recovery. Any term will do: dqshell up to 0.5.0 has written a lower one.
                log = replace(recover_log(home.directory, recovered.members), last=recovered.last)
                if not find_flaw(log, recovered):
                    return home.directory.last
    return None


def _application_tables(
    copies: DatabaseCopies, owner: Owner, members: Sequence[StoredMember]
) -> tuple[Tables, dict[int, str]]:
    """The tables of the application's database, and the application's names for the members, by id.

    The names are read from that database, too, because the application's files often lack them.
    """
    ids = {member.address: member.id for member in members}
    names = {ids[address]: name for address, name in owner.names.items() if address in ids}
    for family in applications.ALL:
        tables = tables_of(copies.rows(family.database, tables_sql(family.member_tables)))
        if sql := family.members_sql(tables):
            with suppress(ValueError, TypeError, AttributeError):
                for member in map(family.member, copies.rows(family.database, sql)):
                    # Juju has the id, but no port, or no address at all. The others have only the address.
                    if id := member.id or ids.get(member.address):
                        names[id] = member.name
            return tables, names
    return {}, names


def running(homes: Sequence[NodeDirectory], but: Collection[str] = ()) -> list[str]:
    """Reasons to believe that a node of these directories, or another member on this machine, is running.
    `but` has the addresses to skip, because a program that is no node is known to listen there."""
    members = [member for home in homes for member in home.directory.members]
    addresses = dict.fromkeys(member.address for member in members if member.address not in but)
    with explained("read", "/proc"):
        reasons = [why_running(home.path, addresses) for home in homes if home.path]
    return [reason for reason in dict.fromkeys(reasons) if reason]


@contextmanager
def unchanged(homes: Sequence[NodeDirectory]) -> Iterator[None]:
    """Put this around a question. Raises Refused at its end if the files of one of these directories have changed.

    A node that was started while the question waited may have committed entries that the plan would drop.
    """
    before = [(home, _files_of(home.path)) for home in homes if home.path]
    yield
    for home, files in before:
        if _files_of(home.path) != files:
            raise Refused(
                f"not done: {home.shown} has changed in the meantime, so the plan no longer holds",
                advice="Make sure that the node of this directory is stopped, and run this command again.",
            )


def _files_of(path: str) -> dict[str, tuple[int, int]]:
    """The size of each file and the time of its last change, by name; none if they cannot be read."""
    try:
        with os.scandir(path) as entries:
            files = {entry.name: entry.stat() for entry in entries if entry.is_file()}
    except OSError:
        return {}
    return {name: (status.st_size, status.st_mtime_ns) for name, status in files.items()}
