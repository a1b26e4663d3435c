"""Plan a recovery: which log is used, which directory is replaced, and who the new members are.

If a majority of the voters is lost for good, no change can be committed, not even their removal. A recovery appends the
new list of members to a log while the nodes are stopped. With `--keep` for node1 and node2 of five members, and both of
their directories:

    source     the directory with the newest log among those with sound databases, say node2's
    target     the directory that is replaced: the source if possible, or else that of another kept node
    after      node2 as the only voter, so that it leads at once, and node1 as a stand-by, which gets the data from it

A "home" is a directory that was read, with its node (node_directory.py). One inside a tar file is only read, and cannot
be the target. PLAIN stands for an application that we do not know.

`plan_lines` puts the plan into words, for the user who must confirm it. The lines say which data is used, who the new
members are, what is written and what may be lost. Then come the doubts, which are warnings about the other machines,
and no reason to refuse the recovery. Each line has an Urgency, by which the command decides where to show it.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from enum import Enum, auto

from ...applications import PLAIN
from ...cluster.status.cluster_view import find_member
from ...data_directory.configuration import StoredMember
from ...data_directory.directory_content import LogPosition
from ...errors import Error, InterfaceError
from ...node_data.inspection.app_files import JOIN
from ...node_data.inspection.deleted_databases import check_deletions
from ...node_data.inspection.diagnosis import WRONG_PAGES
from ...node_data.inspection.inspect import check_format, election_rank, find_odd_entries
from ...node_data.inspection.losses import describe_losses
from ...node_data.places.data_owner import APP, INFO, application_of
from ...shell_command import shell_command
from ...wire.messages import ROLE_NAMES, SPARE, STANDBY, VOTER
from ...wording import listed
from .new_machine import NewMachine
from .node_directory import NodeDirectory
from .recovery import Recovery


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
    directories = {home.shown: (home.id, home.directory) for home in homes}
    losses = describe_losses(source.shown, directories, source.left_behind)
    recovery = Recovery(application, list(homes), source, target, before, after, losses, machine=machine)
    recovery.abort_risks = list(_abort_risks(recovery, library))
    return recovery


def _choose_source(homes: Sequence[NodeDirectory]) -> NodeDirectory:
    """The directory whose log is used. Adds contradictions between the logs to their damage. Raises Error."""
    for home, odd in zip(homes, find_odd_entries([home.directory for home in homes]), strict=True):
        if odd and odd not in home.directory.damage:  # an earlier plan may have added it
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


def _abort_risks(recovery: Recovery, library: Callable[[], str]) -> Iterator[str]:
    """Yield why the recovered node may abort, with any advice: faults in the source's data, and new addresses."""
    directory = recovery.source.directory
    for finding in directory.damage:
        if finding.kind == WRONG_PAGES:
            yield f"the {finding.file} is damaged. If you can, use an undamaged directory of another node, or a backup"
    by_release = [diagnosis for diagnosis, _ in check_deletions(directory, library)]
    snapshot = directory.snapshot
    if snapshot and (snapshot.wal or not snapshot.compressed):  # only these formats make it worth loading the library
        formats = check_format(snapshot, library(), recovery.application.compresses)
        by_release += [diagnosis for diagnosis, is_fatal in formats if is_fatal]
    for diagnosis in by_release:
        file = f" ({diagnosis.finding.file})" if diagnosis.finding.file else ""
        yield f"{diagnosis.finding.what}{file}. {diagnosis.means} {diagnosis.remedy}".rstrip(". ")
    if recovery.machine and recovery.moved:
        objection, _ = recovery.machine.application.move_objection(recovery.source.tables)
        if objection:
            advice = "Unless you are only practising, recover without --move, so that the nodes keep their addresses"
            yield f"{objection}. {advice}"


class Urgency(Enum):
    """How much a line of the plan matters."""

    MINOR = auto()  # it says only what the user expects
    MAJOR = auto()
    CAVEAT = auto()  # a loss, a risk or a doubt


def plan_lines(recovery: Recovery) -> Iterator[tuple[str, Urgency]]:
    """Yield each line of the plan with its urgency."""
    yield from _about_the_nodes(recovery)
    yield from _about_the_target(recovery)
    if recovery.losses.all_clear:
        yield recovery.losses.all_clear, Urgency.MAJOR
    risks = [f"the recovered node may abort, because {why}" for why in recovery.abort_risks]
    for caveat in (*recovery.losses.caveats, *risks, *_doubts(recovery)):
        yield caveat, Urgency.CAVEAT


def _about_the_nodes(recovery: Recovery) -> Iterator[tuple[str, Urgency]]:
    source = recovery.source
    others = [home for home in recovery.homes if home is not source]
    yield f"newest data: {source.shown}, {source.position}", Urgency.MAJOR if others else Urgency.MINOR
    for home in others:
        yield f"also read: {home.shown}, {home.position}", Urgency.MAJOR
    members = ", ".join(f"{member.address} ({ROLE_NAMES[member.role]})" for member in recovery.kept)
    yield f"new cluster: {members}", Urgency.MAJOR
    for old, new in recovery.moved:
        yield f"new address: {new.address} instead of {old.address}", Urgency.MAJOR
    if left_out := ", ".join(member.address for member in recovery.lost):
        if recovery.application.keeps_lost:
            left_out += f" (still listed as spares, until you remove them from {recovery.application.title})"
        yield f"no longer members: {left_out}", Urgency.MAJOR
    if stopped := [address for address in recovery.answers.stopped if address not in _read_addresses(recovery)]:
        yield f"no node seems to run at {', '.join(stopped)} (the connection is refused)", Urgency.MINOR


def _about_the_target(recovery: Recovery) -> Iterator[tuple[str, Urgency]]:
    source, target, title = recovery.source, recovery.target, recovery.application.title
    if not (recovery.machine or recovery.is_in_place) and (needed := recovery.files_not_beside):
        unchecked = (
            f"not checked: whether the member's machine still has the settings and certificates of {title} "
            f"({listed(needed)}). The member does not work without these files, so make sure that {title} has them "
            "before you start the node"
        )
        yield unchecked, Urgency.MAJOR
    if recovery.is_written:
        yield f"already recovered with these members: {target.shown}. The directory is not changed again", Urgency.MAJOR
        return
    written = f"to be written: {target.shown}; its present contents will be kept in a folder beside it"
    if source is target:
        yield written, Urgency.MINOR
    else:
        yield f"{written}, and it gets the data of {source.shown}", Urgency.MAJOR
    texts = recovery.texts()
    if INFO in texts:
        yield f"{INFO} gets: ID {recovery.after[0].id}, address {recovery.after[0].address}", Urgency.MAJOR
    if JOIN in texts:
        yield f"the file {JOIN} is removed, because the node is a member", Urgency.MAJOR


def _doubts(recovery: Recovery) -> Iterator[str]:
    """Yield what the user must know about the other machines before deciding."""
    if recovery.is_drill:
        yield (
            f"the cluster is still running ({recovery.answers.sign_of_life}), so this recovery makes a second, "
            "separate cluster, which is good only for practice. If you only want to change a node's address, "
            "do not use a recovery. Remove the node instead, and add it under its new address"
        )
        return
    read = _read_addresses(recovery)
    yield from recovery.answers.doubts(read)
    with_data = {member.id for member in recovery.before if member.role != SPARE}
    if unread := [one.address for one in recovery.kept if one.id in with_data and one.address not in read]:
        yield (
            f"dqshell has not read the data of {', '.join(unread)}. Make sure that nobody has already run a "
            "recovery on another machine, because two recoveries make two separate clusters"
        )
    if unusable := recovery.target.unusable:
        yield f"{unusable}, so the recovery cannot restore the member's certificates and settings from that file"
    if recovery.machine:
        yield from recovery.machine.doubts()
    elif recovery.lacks:
        yield (
            f"this member lacks {listed(recovery.lacks)}, without which {recovery.application.title} does not work. "
            "Before you start the node, restore each missing file from a backup of this machine"
        )


def _read_addresses(recovery: Recovery) -> set[str]:
    """The old and new addresses of the nodes whose directories were read."""
    ids = {home.id for home in recovery.homes}
    return {member.address for member in (*recovery.before, *recovery.after) if member.id in ids}
