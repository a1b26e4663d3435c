"""Recognise a node that is a cluster of its own beside its former members, and say how to keep one of the two.

A node that is the only voter by its log commits alone, so no other node can have become a voter without that being in
its log. If its former members have a leader all the same, they are a second cluster. That happens if they come back
with their data after a recovery. Their leader then crashes the node, or overwrites its log.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from ..applications import Application
from ..cluster.status.node import View
from ..data_directory.configuration import Configuration, decode_configuration
from ..data_directory.contents import read_contents
from ..data_directory.description import DataDirectory
from ..data_directory.segments import CONFIGURATION
from ..driver import VOTER
from ..system.shell_command import shell_command
from ..wording import counted, listed, plural
from .data_owner import CLUSTER, INFO
from .inspect import Inspection
from .recover_directory import copies_before


def is_only_voter(inspection: Inspection) -> bool:
    """Whether the node's log has it as the only voter. A damaged log may end with an old list of members."""
    voters = [member for member in inspection.directory.members if member.role == VOTER]
    return voters == [inspection.member] and not any(diagnosis.is_loss for diagnosis in inspection.damage)


def two_clusters(inspection: Inspection, application: Application, view: View, subject: str) -> list[str]:
    """The finding, and the two ways out; nothing if there is only one cluster. `subject`: how to call the node."""
    if inspection.member is None or not (view.leader_is_confirmed and is_only_voter(inspection)):
        return []
    address = inspection.member.address
    if all(member.address != address for member in view.members()):  # it was removed, or is a copy for a drill
        return []
    was_recovered = bool(copies_before(inspection.place.path))
    others = [member.address for member in view.members() if member.address != address]
    how = "was recovered into a cluster of its own" if was_recovered else "has the files of a cluster of its own"
    return [
        f"there are two clusters: {subject} {how}, but {listed(others)} {plural(len(others), 'is', 'are')} another "
        f"one, with a leader. {_writes(inspection.directory)} They cannot be merged, so keep one. "
        f"Until then, {_keep_stopped(inspection, application)} {_how_to_save(inspection, application)}",
        _how_to_keep_this_node(inspection, application, others),
        _how_to_keep_the_others(inspection, application, view, others),
    ]


def _writes(directory: DataDirectory) -> str:
    """Which writes each cluster has. Those of the other one cannot be counted without its files."""
    counts = _transactions_as_only_voter(directory)
    own = "Only this node has what it has committed on its own"
    if counts:
        own += f": its log has {counted(counts.total(), 'transaction')} in {listed(sorted(counts))}"
    snapshot = directory.snapshot
    if snapshot is not None and snapshot.configuration is not None and _has_one_voter(snapshot.configuration):
        own += ", and its snapshot may have more" if counts else ", which is in its snapshot, if anything"
    elif not counts:
        own = "This node's log has no transaction that it has committed on its own"
    return f"{own}. Only the others have what they have committed without it, which was not counted."


def _has_one_voter(configuration: Configuration) -> bool:
    return sum(member.role == VOTER for member in configuration.members) == 1


def _transactions_as_only_voter(directory: DataDirectory) -> Counter[str]:
    """The transactions in the segments since the node last became the only voter, by database. Raises OSError."""
    counts: Counter[str] = Counter()
    snapshot = directory.snapshot
    is_alone = bool(snapshot and snapshot.configuration and _has_one_voter(snapshot.configuration))
    for segment in directory.segments:
        items = read_contents(directory.files, segment.file).sound[segment.skipped :]
        for number, item in zip(range(segment.first, segment.last + 1), items, strict=False):
            if snapshot is not None and number <= snapshot.index:
                continue
            if item.entry.type == CONFIGURATION:
                with directory.files.source(segment.file) as source:
                    is_alone = _has_one_voter(decode_configuration(source.read(item.entry.at, item.entry.size)))
                if not is_alone:
                    counts.clear()
            elif is_alone and item.database is not None:
                counts[item.database] += 1
    return counts


def _keep_stopped(inspection: Inspection, application: Application) -> str:
    service = application.service(inspection.place.path)
    how_to_stop = f", with `{service.stop}` on this machine" if service.stop else ""
    reason = "because the other leader would crash it or overwrite its data"
    return f"keep this node stopped{how_to_stop}, {reason}. {service.stop_effect}".rstrip()


def _how_to_save(inspection: Inspection, application: Application) -> str:
    database = application.database or "DATABASE"
    if len(inspection.databases) == 1:
        [database] = inspection.databases
    own = shell_command("dqshell", "backup", database, "this-node.db", "--directory", inspection.place.path)
    other = application.dqshell("backup", database, "other-nodes.db")
    return f"To save the data of both, run `{own}` and `{other}` on this machine."


def _how_to_keep_this_node(inspection: Inspection, application: Application, others: Sequence[str]) -> str:
    service = application.service(inspection.place.path)
    stop = f" with `{service.stop}`" if service.stop else ""
    start = f" with `{service.start}`" if service.start else ""
    return (
        f"to keep the cluster of this node: stop {listed(others)}{stop}, each on its machine, and move the data "
        f"directory away there. Then start this node on this machine{start}, and let the others join as new members. "
        f"{service.stop_effect}"
    ).rstrip()


def _how_to_keep_the_others(inspection: Inspection, application: Application, view: View, others: Sequence[str]) -> str:
    assert inspection.member is not None
    address = inspection.member.address
    steps = []
    if INFO in inspection.directory.foreign:
        # go-dqlite's app replaces that file with the list of any leader that it finds, also with this node's.
        entries = ", ".join(f'{{Address: "{other}"}}' for other in others)
        steps.append(
            f"If the {CLUSTER} on one of their machines lists only this node, stop the program there, write "
            f"[{entries}] into that file, and start it again."
        )
    if any(member.address == address for member in view.members()):
        remove = application.remove_command(view.names().get(address, ""), address, is_lost=True)
        if remove:
            steps.append(f"To remove this node, {application.how_to_run(f'`{remove}`', 'one of them')}.")
        else:
            steps.append(f"Run `{application.dqshell('remove', address)}` on this machine.")
    return " ".join(
        [
            f"to keep the cluster of {listed(others)} instead: leave this node stopped, and move "
            f"{inspection.place.shown} away on this machine.",
            *steps,
            "Then let this node join as a new member.",
        ]
    )
