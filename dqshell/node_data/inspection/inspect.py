"""Inspect the data directories of nodes, and find the newest. Nothing is ever written there.

This is the work of `dqshell inspect`. The function `inspect` reads one directory, lets SQLite check copies of its
databases, and explains each finding (see diagnosis.py). `compare` then ranks several directories as an election would,
by the term of the last entry and then by its index:

    node1    entry 200 of term 7    the newest
    node2    entry 195 of term 7    merely behind
    node3    entry 203 of term 6    older, despite its index; the entries that only it has are noted in `alone`

That order holds only within one cluster. After a recovery, the old members may have gone on as a second cluster. The
logs have then "parted" (see parting.py), and each "side" has its own newest directory.
"""

import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from functools import partial

from ...applications import Application
from ...cluster.status.quorum import majority
from ...data_directory.configuration import StoredMember
from ...data_directory.damage import DELETED, FileFinding
from ...data_directory.directory import read_directory
from ...data_directory.directory_content import DataDirectory, LogPosition, Snapshot
from ...data_directory.folders import Folder
from ...data_directory.names import LOCK
from ...data_directory.node_start import PredictedStart
from ...data_directory.pages import SizeCollector
from ...driver import SPARE
from ...driver.quirks.releases import ABORTS_ON_WAL, READS_ONE_COMPRESSION, Releases
from ...shell_command import shell_command
from ...system.progress import ReportProgress, ignore
from ...wording import readable_size
from ..places.data_owner import Owner, application_of, owner_of, why_running
from ..places.data_places import DataPlace
from ..places.disk import space_needed
from ..places.packed import PackedFolder
from ..places.spares import why_left_behind
from ..places.steady_reading import steady_reading
from ..sqlite_files.database_copies import DatabaseCopies
from .app_files import check_app_files, check_both_missing, unknown_files
from .deleted_databases import check_deletions
from .diagnosis import ODD_ENTRY, UNCHECKED, WRONG_PAGES, Diagnosis, Diagnostician, explain_note, odd_entry
from .parting import Parting, describe_own_part, find_parting


@dataclass
class Inspection:
    """The findings about one directory."""

    place: DataPlace
    directory: DataDirectory
    application: Application  # the one that the user named, or that the files suggest
    member: StoredMember | None  # the node that it belongs to, if known
    running: bool | None  # whether a node uses the directory; None if unclear
    reason: str  # why a node seems to use it, or ""
    databases: dict[str, int]  # their sizes in bytes, by name
    damage: list[Diagnosis]
    notes: list[Diagnosis]  # facts that are not damage
    start: PredictedStart  # what libdqlite makes of the files
    names: Mapping[str, str]  # the application's names for the members, by address
    # `compare` fills in the rest.
    newest: bool = False  # no other directory has a newer log, apart from those that it has parted from
    alone: tuple[int, int] | None = None  # the first and last entry that the newest directory does not have
    is_too_old: bool = False  # the newest log begins after its last entry
    is_foreign: bool = False  # it has no member in common with the newest directory
    parting: Parting | None = None  # where it has parted from another side; `alone` then has its entries from there
    own_part: str = ""  # what its log has after the parting, in words

    @property
    def members(self) -> list[StoredMember]:
        """The members in the log, but the node itself with the role that its application knows."""
        own = self.member
        return [own if own and own.id == member.id else member for member in self.directory.members]


def inspect(
    place: DataPlace,
    library: Callable[[], str] = lambda: "",
    progress: ReportProgress = ignore,
    cluster: str | None = None,
) -> Inspection:
    """Inspect a directory. `library`: returns the version of libdqlite on this machine, or "". `cluster`: the
    application that the user named. Raises OSError if the directory cannot be read.
    """
    with steady_reading(place.files, partial(_inspect_once, place, library, progress, cluster)) as (inspection, _):
        return inspection


def _inspect_once(
    place: DataPlace,
    library: Callable[[], str],
    progress: ReportProgress,
    cluster: str | None,
    files: Folder,
    reason: str,
) -> Inspection:
    """Read the directory once, and explain the findings. Raises OSError.

    In the code, `reason` says why a node seems to be running on the directory, and `left_behind` why its node has
    stopped getting changes. Each is "" if nothing shows that.

    `owner` is the node that the application's files name, and `owner.roles` has the roles in the application's list. A
    node that is left behind, but is still in that list, is shown as a spare. `PredictedStart(file)` means that the
    start fails because of that file. `place.path` is "" for a directory in a tar file.
    """
    owner = owner_of(place.files)
    with closing(DatabaseCopies()) as copies:
        # The databases of a running node are not copied for SQLite, because that could slow it.
        sizes: SizeCollector = copies
        if reason:
            sizes = SizeCollector()
            directory = read_directory(files, sizes, to_start=True)
        else:
            directory = read_and_check(files, copies, progress, to_start=True)
        member = own_member(directory, owner)
        left_behind = why_left_behind(place.files, owner, directory.members)
        if member and left_behind and member.id in owner.roles:
            member = replace(member, role=SPARE)
        application = application_of(owner, directory, place.shown, cluster)
        diagnostician = Diagnostician(directory, member, place.shown, application)
        damage = diagnostician.diagnose_all()
        start = diagnostician.start
    directory.files = place.files  # `files` may be closed after this reading
    damage += check_app_files(directory, member, place.shown, application)
    notes = [explain_note(finding, directory) for finding in [*directory.notes, *unknown_files(directory)]]
    notes += check_both_missing(directory, owner, member)
    notes += _note_if_left_behind(left_behind)
    by_release: list[tuple[Diagnosis, bool]] = []  # findings that are fatal only with some releases of dqlite
    if not any(finding.kind == DELETED for finding in directory.damage):  # such a finding names the release itself
        by_release += check_deletions(directory, library)
    if directory.snapshot:
        by_release += check_format(directory.snapshot, library(), application.compresses)
    for diagnosis, is_fatal in by_release:
        if is_fatal:
            damage.append(diagnosis)
            start = PredictedStart(diagnosis.finding.file)
        else:
            notes.append(diagnosis)
    running: bool | None = bool(reason)
    if place.path:
        notes += _check_free_space(directory)
        if not reason and member and not os.path.exists(os.path.join(place.path, LOCK)):
            reason = why_running(place.path, [member.address])  # older nodes have no lock
            if reason:
                running = None  # the program at that address may use another copy of this directory
    databases, names = sizes.bytes, owner.names
    found = Inspection(place, directory, application, member, running, reason, databases, damage, notes, start, names)
    return _fitted_to_archive(found)


def _fitted_to_archive(inspection: Inspection) -> Inspection:
    """If the directory is a damaged archive, replace the advice, which is meant for a node, by `archive --verify`."""
    place, findings = inspection.place, inspection.directory.damage
    if not (isinstance(place.files, PackedFolder) and findings):
        return inspection
    verify = shell_command("dqshell", "archive", "--verify", "--", place.shown)
    means = "This folder is an archive, and not a node's data directory."
    remedy = "To check the whole archive, and to see what to do, run:"
    damage = [Diagnosis(finding, means, remedy, [verify]) for finding in findings]
    notes = [note for note in inspection.notes if note.finding.kind == UNCHECKED]
    return replace(inspection, damage=damage, notes=notes)


def _note_if_left_behind(why: str) -> Iterator[Diagnosis]:
    if why:
        finding = FileFinding("", "left-behind", f"the file {why}")
        advice = "For a backup or a recovery, prefer the data of a voter or a stand-by."
        yield Diagnosis(finding, "The data in this directory may be far behind the cluster.", advice)


def check_format(snapshot: Snapshot, version: str, compresses: bool) -> Iterator[tuple[Diagnosis, bool]]:
    """Yield what keeps some releases from loading a sound snapshot, each with whether this machine has such a release.

    `version` is that of libdqlite on this machine, or "". `compresses` says that the node's program leaves compression
    on.
    """
    release = Releases(version, version)
    if snapshot.wal and version and release.may(ABORTS_ON_WAL):
        finding = FileFinding(
            snapshot.file, "format", "the snapshot has the old format of dqlite before 1.17, with a WAL"
        )
        means = f"With libdqlite {version}, which this machine has, nodes abort on such a snapshot at every start."
        yield Diagnosis(finding, means, "Install another release of libdqlite."), True
    if not snapshot.compressed and compresses:
        finding = FileFinding(snapshot.file, "format", "the snapshot is not compressed")
        means = (
            "With dqlite 1.18.3 or later, nodes do not start from such a snapshot, unless their program turns "
            "compression off."
        )
        advice = (
            "Use dqlite 1.18.2 or older until the node has written a new snapshot, which takes some 1,000 changes. "
            "After that, you can upgrade again."
        )
        yield Diagnosis(finding, means, advice), bool(version) and release.may(READS_ONE_COMPRESSION)


def read_and_check(
    files: Folder, copies: DatabaseCopies, progress: ReportProgress, *, to_start: bool = False
) -> DataDirectory:
    """Read a directory, and let SQLite check `copies` of its databases. Raises OSError.

    Adds a finding to `damage` for each damaged database, and one to `notes` for what was not checked. With `to_start`,
    a snapshot that no release loads counts as damaged.

    Checksums do not show if a node wrote wrong data. libdqlite 1.17.0 to 1.18.1 does that if there are several
    databases: pages of one end up in the snapshot of another.
    """
    directory = read_directory(files, copies, to_start=to_start)
    if _has_only_open_segments(directory) and not directory.damage:
        what = "all closed segments and snapshots are missing"
        directory.damage.append(FileFinding(directory.segments[0].file, "gap", what))
    if not (directory.has_all_pages and directory.last.index):  # there is no whole database to check
        return directory
    for name, integrity in copies.check(progress).items():
        if integrity.flaws:
            flaw = integrity.flaws[0].removeprefix("*** in database main ***\n").partition("\n")[0]
            directory.damage.append(FileFinding(f"database {name}", WRONG_PAGES, f"SQLite says: {flaw}"))
        else:
            directory.notes += [FileFinding(f"database {name}", UNCHECKED, reason) for reason in integrity.unchecked]
    if failure := copies.failure:
        what = f"SQLite did not check all databases ({failure.message}). {failure.advice}"
        directory.notes.append(FileFinding("", UNCHECKED, what.rstrip(". ")))
    incomplete = {f"database {name}" for name in directory.incomplete} - {finding.file for finding in directory.damage}
    for file in sorted(incomplete):
        directory.damage.append(FileFinding(file, WRONG_PAGES, "the log lacks some pages of this database"))
    return directory


def _has_only_open_segments(directory: DataDirectory) -> bool:
    """Whether the log has lost its beginning. A whole log begins with the members, in an entry or in a snapshot."""
    if not directory.segments or directory.segments[0].closed:
        return False
    return directory.last.index > 0 and not directory.members


def own_member(directory: DataDirectory, owner: Owner) -> StoredMember | None:
    """The node that a directory belongs to: the only member, or else the one with the owner's id or address."""
    if len(directory.members) == 1:
        return directory.members[0]
    by_address = (member for member in directory.members if member.address == owner.address)
    return next((member for member in directory.members if member.id == owner.id), next(by_address, None))


def has_several_voters(directory: DataDirectory) -> bool:
    """Whether the cluster has several voters. If so, the directory does not show if its last entries are committed."""
    return len(directory.voters) > 1


def _check_free_space(directory: DataDirectory) -> Iterator[Diagnosis]:
    """Yield a note if the disk is too full for the node to continue."""
    disk = os.statvfs(directory.path)
    free = disk.f_bavail * disk.f_frsize
    needed = space_needed(snapshot.size for snapshot in directory.snapshots)
    if free < needed:
        finding = FileFinding("", "full", f"the disk has {readable_size(free)} of free space")
        yield Diagnosis(
            finding, f"The node needs {readable_size(needed)} to continue.", "Make room before the node starts."
        )


def compare(inspections: Sequence[Inspection]) -> Inspection:
    """Mark the newest directory, and note what the others have that it lacks. Returns the newest."""
    newest = newest_of(inspections)
    for inspection in inspections:
        inspection.alone = only_in(inspection.directory, newest.directory)
        end = inspection.directory.last.index
        inspection.is_too_old = 0 < end < newest.directory.first and newest.directory.term_at(end) is None
        inspection.is_foreign = inspection.directory.is_foreign_to(newest.directory)
        _compare_sides(inspection, inspections)
    # The log of another cluster differs anyway, and must not outvote the others.
    same_cluster = [inspection for inspection in inspections if not inspection.is_foreign]
    odd_entries = find_odd_entries([inspection.directory for inspection in same_cluster])
    for inspection, odd in zip(same_cluster, odd_entries, strict=True):
        if odd and inspection.parting:
            means = "Nodes cannot notice this difference, so they would mix the data of two clusters."
            inspection.damage.append(Diagnosis(odd, means, "Never let the nodes of both sides run at the same time."))
        elif odd:
            inspection.damage.append(odd_entry(odd))
    return newest


def _compare_sides(inspection: Inspection, inspections: Sequence[Inspection]) -> None:
    """Note whether a log has parted from another at a recovery, and whether it is the newest of its own side.

    It is compared with the others from the newest to the oldest, and the first parting is noted. A directory from which
    it has certainly parted is of another side, and so does not count for `newest`.
    """
    directory = inspection.directory
    inspection.newest = True
    for other in sorted(inspections, key=lambda other: election_rank(other.directory), reverse=True):
        parting = find_parting(directory, other.directory)
        if not (parting and parting.is_certain):
            inspection.newest &= election_rank(directory) >= election_rank(other.directory)
        if parting and not inspection.parting:
            inspection.parting = parting
            inspection.own_part = f"what {other.place.shown} lacks: {describe_own_part(directory, parting)}"
            if parting.index <= directory.last.index:
                inspection.alone = parting.index, directory.last.index


def newest_of(inspections: Sequence[Inspection]) -> Inspection:
    """The first one with the newest log."""
    return max(inspections, key=lambda inspection: election_rank(inspection.directory))


def election_rank(directory: DataDirectory) -> LogPosition:
    """The position that nodes compare in an election. The greater one is the newer log: by term, then by index."""
    return LogPosition(directory.highest_term, directory.last.index)


def only_in(directory: DataDirectory, newest: DataDirectory) -> tuple[int, int] | None:
    """The first and the last entry that `directory` has and `newest` lacks; None if there is no such entry.

    The search goes backwards, because two logs are equal up to any entry that has the same term in both.
    """
    index = directory.last.index
    while index > 0:
        own, other = directory.term_at(index), newest.term_at(index)
        if own is None or (other is None and index <= newest.last.index):
            break  # the entry is in a snapshot, which has no terms
        if own == other:
            break
        index -= 1
    if index >= directory.last.index:
        return None
    return index + 1, directory.last.index


def find_odd_entries(directories: Sequence[DataDirectory]) -> list[FileFinding | None]:
    """Find the first entry that has the same index and term in several directories, but different contents.

    Returns a finding or None for each directory. Of the directories that have the entry, those get a finding whose
    content is not shared by a majority. So if there are only two directories, both get a finding. `directory.entries`
    has the term and a checksum of each entry.

    Raft rules such entries out, and no node notices them. But if the disk of a leader with libdqlite 1.11.1 is full, it
    sends an entry to the others, fails to write it itself, and uses its index again. Then one log lacks a transaction.
    """
    for index in sorted(set().union(*(directory.entries for directory in directories))):
        contents = [directory.entries.get(index) for directory in directories]
        known = [content for content in contents if content]
        if len({term for term, _ in known}) == len(set(known)):  # each term has one content
            continue
        problem = f"the file conflicts with another directory, which has different contents for entry {index}"
        findings: list[FileFinding | None] = []
        for directory, content in zip(directories, contents, strict=True):
            if content is not None and known.count(content) < majority(len(known)):
                findings.append(FileFinding(_file_of(directory, index), ODD_ENTRY, problem))
            else:
                findings.append(None)
        return findings
    return [None] * len(directories)


def _file_of(directory: DataDirectory, index: int) -> str:
    """The segment that has this entry, or ""."""
    return next((segment.file for segment in directory.segments if segment.first <= index <= segment.last), "")
