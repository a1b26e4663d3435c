"""Plan a recovery: which log is used, which directory is replaced, and who the new members are.

If a majority of the voters is lost for good, no change can be committed, not even their removal. A recovery appends the
new list of members to a log while the nodes are stopped. With `--keep` for node1 and node2 of five members, and both of
their directories:

    source     the directory with the newest log among those with sound databases, say node2's
    target     the directory that is replaced: the source if possible, or else that of another kept node
    after      node2 as the only voter, so that it leads at once, and node1 as a stand-by, which gets the data from it

A "home" is a directory that was read, with its node (node_directory.py). One inside a tar file is only read, and cannot
be the target. PLAIN stands for an application that we do not know.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace

from ...applications import PLAIN
from ...cluster.status.node import find_member
from ...data_directory.configuration import StoredMember
from ...data_directory.description import LogPosition
from ...errors import Error, InterfaceError
from ...shell_command import shell_command
from ...wire.messages import SPARE, STANDBY, VOTER
from .data_owner import APP, application_of
from .deleted_databases import check_deletions
from .diagnosis import WRONG_PAGES
from .inspect import check_format, election_rank, find_odd_entries
from .losses import describe_losses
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
