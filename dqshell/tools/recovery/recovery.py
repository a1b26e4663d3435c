"""Plan and carry out a recovery: which log is used, who the new members are, what is lost, and what forbids it.

If a majority of the voters is lost for good, no change can be committed, not even their removal. A recovery appends the
new list of members to a log while the nodes are stopped. With `--keep` for node1 and node2 of five members, and both of
their directories:

    source     the directory with the newest log among those with sound databases, say node2's
    target     the directory that is replaced: the source if possible, or else that of another kept node
    after      node2 as the only voter, so that it leads at once, and node1 as a stand-by, which gets the data from it

A NodeDirectory, or "home", is a directory that was read, with its node. `plan` returns a Recovery, from which the
command shows the losses (losses.py), the `dangers` that make it refuse, and the `doubts`, which are only warnings.
`carry_out` then writes the target (recover_directory.py).

The target may also be a folder of `dqshell archive`. Then `machine` plans how the member's other files, such as its
certificates, get onto this machine. They are in the tar file MEMBER. "Archive" can also mean a tar file with a data
directory in it, which is only read, and cannot be the target. PLAIN stands for an application that we do not know.

The command asks the old members whether they still run, and puts the result into `answers`. `answers.sign_of_life` says
what shows that the old cluster is still running, or is "".

A "drill" is the recovery of a copy under new addresses while the real cluster works. It is allowed because neither
cluster calls the other.
"""

from __future__ import annotations

import logging
import os
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field, replace
from glob import glob

from ... import applications
from ...applications import PLAIN, Application
from ...applications.facts import RecoveryFacts, Tables
from ...cluster.status.application_members import tables_of, tables_sql
from ...cluster.status.node import find_member
from ...data_directory.configuration import StoredMember
from ...data_directory.description import DataDirectory, LogPosition
from ...data_directory.names import LOCK
from ...data_directory.recovery import find_flaw, recover_log
from ...errors import Error, InterfaceError
from ...shell_command import shell_command
from ...system.atomic_file import explained
from ...system.progress import ReportProgress, ignore
from ...wire.messages import ROLE_NAMES, SPARE, STANDBY, VOTER
from ...wording import listed
from . import recover_directory
from .app_files import JOIN, belongs_to_app, new_app_files
from .data_owner import APP, INFO, Owner, application_of, is_of_this_machine, owner_of, why_running
from .data_places import DataPlace
from .database_copies import DatabaseCopies
from .deleted_databases import check_deletions
from .diagnosis import ODD_ENTRY, WRONG_PAGES
from .inspect import check_format, election_rank, find_odd_entries, own_member, read_and_check
from .losses import describe_losses
from .new_machine import NewMachine
from .other_members import MemberAnswers
from .packed import PackedFolder, is_packed
from .recover_directory import UNREPORTED, suffix_of
from .saved_member import MEMBER, SavedFolder, SavedMember, UnusableMember, application_in, read_member
from .spares import why_left_behind

_log = logging.getLogger(__name__)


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
    # Set by `as_before_its_recovery`. The other fields then describe the archive that is kept beside the directory.
    recovered_with: tuple[StoredMember, ...] = ()  # the members that the earlier recovery gave it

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


@dataclass(frozen=True)
class AbortRisk:
    """A fault that a recovery does not mend, and that may make the node abort afterwards."""

    cause: str  # it follows "because"
    advice: str = ""  # sentences, without the last full stop
    is_avoidable: bool = False  # the advice can still be followed between the recovery and the node's start

    def __str__(self) -> str:
        return ". ".join(filter(None, (f"the recovered node may abort, because {self.cause}", self.advice)))


@dataclass
class Recovery:
    """The plan of a recovery: the newest log is put into the directory of a remaining node, with new members.

    That node is the only voter of the new cluster, so it leads immediately. The other remaining nodes are stand-bys.
    Lost members stay as spares if the application must remove them itself.
    """

    application: Application
    homes: list[NodeDirectory]  # all directories that were read
    source: NodeDirectory  # the one whose log is used
    target: NodeDirectory  # the one that is replaced
    before: tuple[StoredMember, ...]  # the present members
    after: tuple[StoredMember, ...]  # those of the new cluster, the voter first
    losses: list[str] = field(default_factory=list)  # data that is or may be lost
    answers: MemberAnswers = field(default_factory=MemberAnswers)  # the old members' answers, once they were asked
    obstacles: list[AbortRisk] = field(default_factory=list)
    corrected: list[str] | None = None  # the application's files that `carry_out` has changed; None until it has
    machine: NewMachine | None = None  # if the target is a folder of `dqshell archive`
    outdated_servers: list[str] = field(default_factory=list)  # where a setting `servers` names no remaining node

    @property
    def kept(self) -> list[StoredMember]:
        """The remaining members, with their new addresses and roles."""
        return [member for member in self.after if member.role != SPARE]

    @property
    def lost(self) -> list[StoredMember]:
        """The members that are left out."""
        kept = {member.id for member in self.kept}
        return [member for member in self.before if member.id not in kept]

    @property
    def moved(self) -> list[tuple[StoredMember, StoredMember]]:
        """The members that get a new address, before and after."""
        old = {member.id: member for member in self.before}
        return [(old[member.id], member) for member in self.after if member.address != old[member.id].address]

    @property
    def is_written(self) -> bool:
        """Whether an earlier run has already made the target what this plan would make it.

        If the member's files are to be put back, the target must still have MEMBER, because the next steps unpack it.
        """
        target = self.target
        if self.source is not target or target.recovered_with != self.after:
            return False
        return not (self.machine and self.machine.files) or os.path.exists(os.path.join(target.path, MEMBER))

    @property
    def lacks(self) -> list[str]:
        """The application's files that the member needs, and is known not to have."""
        if self.machine:
            return self.machine.lacks
        return self._not_beside if self._is_in_place else []  # a copy goes back to a machine that we cannot see

    @property
    def _not_beside(self) -> list[str]:
        """The application's files, such as certificates, that the member needs, but are missing around the target."""
        files = self.application.files
        root = files.root_of(self.target.path)
        patterns = files.public + files.secret if root else ()
        present = [path for pattern in patterns for path in glob(pattern, root_dir=root)]
        return files.absent(present, is_clustered=len(self.before) > 1)

    @property
    def _is_in_place(self) -> bool:
        """Whether the target is at the path where the application keeps its data, rather than a copy elsewhere."""
        places = [os.path.realpath(self.application.data_directory(home)) for home in self.application.directories]
        return os.path.realpath(self.target.path).endswith(tuple(places))

    @property
    def is_apart(self) -> bool:
        """Whether no remaining node has an address of the old cluster, so that the two clusters stay apart."""
        old = {member.address for member in self.before} | self.answers.addresses_in_use
        return old.isdisjoint(member.address for member in self.kept)

    @property
    def is_drill(self) -> bool:
        """Whether a copy becomes a separate cluster, beside the one that still works."""
        if not (self.answers.sign_of_life and self.is_apart):
            return False
        # At the application's own path, the data is a copy only if the moved nodes still answer at their old addresses.
        return not self._is_in_place or all(old.address in self.answers.answering for old, _ in self.moved)

    @property
    def splits_the_cluster(self) -> bool:
        return bool(self.answers.sign_of_life) and not self.is_drill

    @property
    def objection(self) -> str:
        """Why the answers of the members forbid the recovery; "" if they do not."""
        # A copy that is recovered under new addresses calls no old member, so it does not matter whether those work.
        is_harmless = self.is_drill or (self.is_apart and not self.answers.sign_of_life and not self._is_in_place)
        return "" if is_harmless else self.answers.objection(self.before)

    @property
    def is_of_a_copy(self) -> bool:
        """Whether the target is not the directory from which its node runs: an archive, or another machine's data."""
        own = [member.address for member in self.before if member.id == self.target.id]
        return isinstance(self.target.directory.files, PackedFolder) or not any(map(is_of_this_machine, own))

    @property
    def running(self) -> list[str]:
        """Reasons to believe that a node is running on this machine, which forbids the recovery.

        Normally, a program that listens at a member's address counts. In a drill, that may be the real cluster, so only
        a node that uses the target itself counts. This exception needs a lock file in the target, which shows such a
        node, or a target that is a folder of `dqshell archive` (PackedFolder), from which no node runs.
        """
        target = self.target
        has_lock = os.path.exists(os.path.join(target.path, LOCK))
        if self.is_drill and (has_lock or isinstance(target.directory.files, PackedFolder)):
            return [reason] if (reason := why_running(target.path, ())) else []
        lost = {member.address for member in self.lost}
        return running(self.homes, but=lost.intersection(self.answers.other_programs))

    @property
    def dangers(self) -> list[str]:
        """The reasons for which the command refuses the recovery."""
        dangers = [self.objection] if self.objection else []
        if self.moved and (objection := self.application.move_objection(self.source.tables)[0]):
            dangers.append(objection)
        if self.source.directory.damage:
            dangers.append(f"{self.source.shown} is damaged")
        return dangers + self._running_nodes

    @property
    def dangers_of_a_real_run(self) -> list[str]:
        """Those of the `dangers` that stop only a real run, and that a dry run tolerates.

        People rehearse with a copy while the cluster is in use, and often without its certificates. So a dry run
        tolerates the members' `objection`, except if the cluster still works and would be split by recovering the
        node's real directory. If there is an objection, and the target is a copy that no node uses, a dry run also
        tolerates nodes that run on this machine.
        """
        if not self.objection or (self.splits_the_cluster and not self.is_of_a_copy):
            return []
        if not self.is_of_a_copy or why_running(self.target.path, ()):
            return [self.objection]
        return [self.objection, *self._running_nodes]

    @property
    def _running_nodes(self) -> list[str]:
        return [f"a node is running ({reason})" for reason in self.running]

    @property
    def doubts(self) -> list[str]:
        """What the user must know about the other machines before deciding."""
        if self.is_drill:
            return [
                f"the cluster is still running ({self.answers.sign_of_life}), so this recovery makes a second, "
                "separate cluster, which is good only for practice. If you only want to change a node's address, "
                "do not use a recovery. Remove the node instead, and add it under its new address"
            ]
        doubts = list(self.answers.doubts(self._read_addresses))
        with_data = {member.id for member in self.before if member.role != SPARE}
        read = self._read_addresses
        if unread := [one.address for one in self.kept if one.id in with_data and one.address not in read]:
            doubts.append(
                f"dqshell has not read the data of {', '.join(unread)}. Make sure that nobody has already run a "
                "recovery on another machine, because two recoveries make two separate clusters"
            )
        if self.target.unusable:
            doubts.append(
                f"{self.target.unusable}, so the recovery cannot restore the member's certificates and settings from "
                "that file"
            )
        if self.machine:
            doubts += self.machine.doubts()
        elif self.lacks:
            doubts.append(
                f"this member lacks {listed(self.lacks)}, without which {self.application.title} does not work. Before "
                "you start the node, restore each missing file from a backup of this machine"
            )
        return doubts

    @property
    def _read_addresses(self) -> set[str]:
        """The old and new addresses of the nodes whose directories were read."""
        ids = {home.id for home in self.homes}
        return {member.address for member in (*self.before, *self.after) if member.id in ids}

    @property
    def for_the_application(self) -> RecoveryFacts:
        """The facts that the application needs to correct its files, and to name its next steps."""
        # The source comes last, so that its names win.
        names = {id: name for home in [*self.homes, self.source] for id, name in home.names.items()}
        moved = [new for _, new in self.moved]
        return RecoveryFacts(self.target.path, self.kept, self.lost, moved, names, self._former_directory)

    @property
    def _former_directory(self) -> str:
        """Where the newest data stays as it was. That is known only once the target is written."""
        if self.source is not self.target:
            return os.path.abspath(self.source.shown)
        return next(iter(recover_directory.copies_before(self.target.path)), "")

    def lines(self, with_minor: bool = True) -> list[str]:
        """The plan as text. Without `with_minor`, the lines that say only what the user expects are left out."""
        members = ", ".join(f"{member.address} ({ROLE_NAMES[member.role]})" for member in self.kept)
        names_directories = with_minor or len(self.homes) > 1
        lines = [f"newest data: {self.source.shown}, {self.source.position}"] if names_directories else []
        lines += [f"also read: {home.shown}, {home.position}" for home in self.homes if home is not self.source]
        lines.append(f"new cluster: {members}")
        lines += [f"new address: {new.address} instead of {old.address}" for old, new in self.moved]
        if self.lost:
            left_out = ", ".join(member.address for member in self.lost)
            if self.application.keeps_lost:
                left_out += f" (still listed as spares, until you remove them from {self.application.title})"
            lines.append(f"left out: {left_out}")
        stopped = [address for address in self.answers.stopped if address not in self._read_addresses]
        if stopped and with_minor:
            lines.append(f"no node seems to run at {', '.join(stopped)} (the connection is refused)")
        lines += self._about_the_target(with_minor) + self.losses
        return lines + [str(obstacle) for obstacle in self.obstacles]

    def _about_the_target(self, with_minor: bool) -> list[str]:
        lines = []
        written = self.target.shown
        if self.source is not self.target:
            written += f" with the data of {self.source.shown}"
        if self.is_written:
            lines.append(f"already recovered with these members: {written}. The directory is not changed again")
        elif with_minor or self.source is not self.target:
            old = "its present contents"
            if self.source is not self.target:
                old = f"the present contents of {self.target.shown}"
            lines.append(f"to be written: {written}; {old} will be kept in a folder beside it")
        if not (self.machine or self._is_in_place) and (needed := self._not_beside):
            lines.append(
                "not checked: whether the member's machine still has the settings and certificates of "
                f"{self.application.title} ({listed(needed)}). The member does not work without these files, so make "
                f"sure that {self.application.title} has them before you start the node"
            )
        if INFO in (texts := {} if self.is_written else self.texts()):
            lines.append(f"{INFO} gets: ID {self.after[0].id}, address {self.after[0].address}")
        if JOIN in texts:
            lines.append(f"the file {JOIN} is removed, because the node is a member")
        return lines

    def texts(self) -> dict[str, str | None]:
        """The new content of the files of go-dqlite's app that change, by name; None for one that is removed."""
        target = self.target
        had_info = target.saved and INFO in map(os.path.basename, target.saved.files)
        if not (had_info or belongs_to_app(target.directory, target.owner)):
            return {}
        with explained("read", target.shown, sudo=True):
            return new_app_files(target.directory.files, self.after)


def read_home(place: DataPlace, progress: ReportProgress = ignore) -> NodeDirectory:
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


def as_before_its_recovery(home: NodeDirectory, progress: ReportProgress = ignore) -> NodeDirectory:
    """The archive that a directory was recovered from, if nothing has changed since; otherwise the directory itself.

    Only the archive knows the lost members, so only a plan that begins with it has the same steps again. Raises Error.
    """
    present = home.directory
    if not home.path or isinstance(present.files, PackedFolder):
        return home
    kept = next(filter(is_packed, recover_directory.copies_before(home.path)), None)
    if not kept:
        return home
    archive = read_home(DataPlace(kept, kept), progress)
    if archive.directory.last.index + 1 != present.last.index:
        return home
    with explained("read", kept, sudo=True):
        # Compare with a new recovery of the archive. Any term will do: dqshell up to 0.5.0 has written a lower one.
        if find_flaw(replace(recover_log(archive.directory, present.members), last=present.last), present):
            return home
    return replace(archive, path=home.path, shown=home.shown, recovered_with=present.members)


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


def plan(
    homes: Sequence[NodeDirectory],
    keep: Sequence[str],
    moves: Mapping[str, str],
    cluster: str | None = None,
    library: Callable[[], str] = lambda: "",
    variables: Mapping[str, str] | None = None,
) -> Recovery:
    """Choose the newest directory, and plan the new cluster.

    `keep` and the keys of `moves` name members by address, id, name, or a prefix. `cluster` is the application that
    the user named, and `variables` the environment. `library` returns the version of libdqlite on this machine, or ""
    if it is unknown. Raises InterfaceError, Refused.
    """
    source = _choose_source(homes)
    before = source.directory.members
    by_address = {member.address: member for member in before}
    moving = {by_address[find_member(before, wanted, source.names)].id: address for wanted, address in moves.items()}
    kept = [by_address[find_member(before, wanted, source.names)] for wanted in keep]
    if len({member.id for member in kept}) < len(kept):
        raise InterfaceError("--keep names the same node twice")
    if unkept := [old.address for old in before if old.id in moving and old not in kept]:
        raise InterfaceError(f"{unkept[0]} gets a new address from --move, but --keep does not name that node")
    _assign_owners(homes, kept, before)
    target = _choose_target(homes, source, kept)
    application = application_of(target.owner, target.directory, target.shown, cluster)
    machine = None
    if target.archived:
        address = next(member.address for member in kept if member.id == target.id)
        known = target.archived if application is PLAIN else application
        machine = NewMachine.plan(known, target.saved, address, variables or {})
        # The application's rules apply only without --move. With --move, this may be a drill, which must neither be
        # refused for the application's sake, nor keep the old members as spares.
        if not moving:
            application = known
        elif known is PLAIN:  # the old address may be part of the saved path, so do not use that path
            machine = replace(machine, root="")
    after = _new_members(kept, moving, target.id)
    if application.keeps_lost:
        after += tuple(StoredMember(old.id, old.address, SPARE) for old in before if old not in kept)
    _check_addresses(after)
    recovery = Recovery(application, list(homes), source, target, before, after, machine=machine)
    directories = {home.shown: (home.id, home.directory) for home in homes}
    recovery.losses = describe_losses(source.shown, directories, source.left_behind)
    recovery.obstacles = _obstacles(recovery, library)
    return recovery


def _choose_source(homes: Sequence[NodeDirectory]) -> NodeDirectory:
    """The directory whose log is used. Adds contradictions between the logs to their damage. Raises Error."""
    for home, odd in zip(homes, find_odd_entries([home.directory for home in homes]), strict=True):
        if odd:
            home.directory.damage.append(odd)
    source = max(homes, key=_merit)
    if not source.directory.last.index:
        raise Error(f"{source.shown} has no entry and no snapshot: it is not a data directory, or its node is new")
    if not source.directory.has_all_pages:
        raise Error(
            f"the snapshot in {source.shown} is damaged, and no node can start with it",
            advice="To save the data that is still readable, run:\n  "
            + shell_command("dqshell", "backup", "DATABASE", "FILE", "--directory", source.shown),
        )
    if not source.directory.members:
        raise Error(f"{source.shown} does not say who the members are")
    return source


def _merit(home: NodeDirectory) -> tuple[bool, bool, LogPosition, bool]:
    """The sort key that makes a directory the better source, with the most important criterion first.

    Sound data comes before new data: no node starts from a damaged snapshot, and wrong pages would spread to all.
    The pages of a deleted database count against a directory, because no node can load a snapshot that has them.
    """
    directory = home.directory
    has_deleted_pages = any(snapshot.half_deleted for snapshot in directory.snapshots)
    return directory.has_all_pages, home.has_sound_databases, election_rank(directory), not has_deleted_pages


def _new_members(kept: Sequence[StoredMember], moving: Mapping[int, str], voter: int) -> tuple[StoredMember, ...]:
    """The kept members with their new addresses and roles. The only `voter` comes first."""
    members = []
    for member in sorted(kept, key=lambda member: member.id != voter):
        role = VOTER if member.id == voter else STANDBY
        members.append(StoredMember(member.id, moving.get(member.id, member.address), role))
    return tuple(members)


def _check_addresses(members: Sequence[StoredMember]) -> None:
    """Raise InterfaceError if two members have the same address."""
    addresses = [member.address for member in members]
    for address in addresses:
        if addresses.count(address) > 1:
            advice = "Choose another address with --move."
            raise InterfaceError(f"two members would have the address {address}", advice=advice)


def _assign_owners(
    homes: Sequence[NodeDirectory], kept: Sequence[StoredMember], before: Sequence[StoredMember]
) -> None:
    """Give each directory whose node is unknown the id of a kept member, in the order of --keep.

    Programs that use libdqlite directly do not record which node a directory belongs to, and info.yaml may be wrong.
    """
    if len(homes) == 1 and homes[0].owner.kind == APP:
        is_member = any(member.id == homes[0].id for member in before)
        if not is_member:  # info.yaml is wrong, so --keep decides
            homes[0].id = 0
    unknown = [home for home in homes if not home.id]
    taken = {home.id for home in homes}
    free = [member for member in kept if member.id not in taken]
    if len(unknown) > len(free):
        raise InterfaceError(
            f"{unknown[-1].shown} does not say which node it belongs to",
            advice="Name as many nodes with --keep as directories, in the same order.",
        )
    for home, member in zip(unknown, free, strict=False):
        home.id = member.id


def _choose_target(
    homes: Sequence[NodeDirectory], source: NodeDirectory, kept: Sequence[StoredMember]
) -> NodeDirectory:
    """The directory of a node that is kept, preferably the newest."""
    ids = {member.id for member in kept}
    for home in sorted(homes, key=lambda home: home is not source):
        if home.id in ids and home.path:
            return home
    if packed := next((home for home in homes if home.id in ids), None):
        raise InterfaceError(
            f"{packed.shown} is in a tar file, which dqshell does not change",
            advice="Unpack the tar file, and name the unpacked directory instead.",
        )
    raise InterfaceError(
        "none of the directories belongs to a node that is kept",
        advice=f"{source.shown} has the newest data. Name the directory of a kept node, too, so that dqshell can "
        "put the data there.",
    )


def _obstacles(recovery: Recovery, library: Callable[[], str]) -> list[AbortRisk]:
    """The reasons why the recovered node may abort: faults in the source's data, and objections to new addresses."""
    directory = recovery.source.directory
    obstacles = [
        AbortRisk(
            f"the database {finding.file.removeprefix('database ')!r} is damaged",
            "If you can, use an undamaged directory of another node, or a backup",
        )
        for finding in directory.damage
        if finding.kind == WRONG_PAGES
    ]
    snapshot = directory.snapshot
    if snapshot and (snapshot.wal or not snapshot.compressed):  # only these formats make it worth loading the library
        for diagnosis, is_fatal in check_format(snapshot, library(), recovery.application.compresses):
            if is_fatal:
                cause = (
                    f"{diagnosis.finding.what} ({snapshot.file}), and libdqlite on this machine cannot load such a "
                    "snapshot"
                )
                obstacles.append(AbortRisk(cause, diagnosis.remedy.rstrip("."), is_avoidable=True))
    if recovery.machine and recovery.moved:
        objection, _ = recovery.machine.application.move_objection(recovery.source.tables)
        if objection:
            advice = "Unless you are only practising, recover without --move, so that the nodes keep their addresses"
            obstacles.append(AbortRisk(objection, advice))
    for diagnosis, _ in check_deletions(directory, library):
        finding = diagnosis.finding
        if finding.file:
            obstacles.append(AbortRisk(f"{finding.what} (in {finding.file}). {diagnosis.means.rstrip('.')}"))
        else:
            cause = f"{finding.what}, on which dqlite before 1.18.3 can fail at its next snapshot"
            advice = "If the node has dqlite before 1.18.3, upgrade dqlite before you start the node"
            obstacles.append(AbortRisk(cause, advice, is_avoidable=True))
    return obstacles


def running(homes: Sequence[NodeDirectory], but: Collection[str] = ()) -> list[str]:
    """Reasons to believe that a node of these directories, or another member on this machine, is running.
    `but` has the addresses to skip, because a program that is no node is known to listen there."""
    members = [member for home in homes for member in home.directory.members]
    addresses = dict.fromkeys(member.address for member in members if member.address not in but)
    with explained("read", "/proc"):
        reasons = [why_running(home.path, addresses) for home in homes if home.path]
    return [reason for reason in dict.fromkeys(reasons) if reason]


def carry_out(recovery: Recovery) -> str:
    """Carry out the recovery. Returns the path of the target's old directory. Raises as `recover_directory.replace`
    does.

    The new directory has the marker file UNREPORTED, with the index of its last entry. Remove it after the next steps.
    """
    members = [member.address for member in recovery.after]
    _log.info("recovering %s from %s, with the members %s", recovery.target.shown, recovery.source.shown, members)
    with explained("read", recovery.source.shown, sudo=True):
        log = recover_log(recovery.source.directory, recovery.after)
    target = recovery.target
    texts: dict[str, str | bytes | None] = {**recovery.texts(), UNREPORTED: str(log.last.index)}
    if recovery.machine:
        texts[MEMBER] = recovery.machine.corrected(recovery.for_the_application)
    before = recover_directory.replace(target.path, recovery.source.directory.files, log, texts)
    with suppress(OSError):  # if this fails, the next steps tell the user how to correct the files
        recovery.corrected = recovery.application.correct_files(recovery.for_the_application, suffix_of(before))
        _log.info("corrected the application's files: %s", recovery.corrected)
    return before
