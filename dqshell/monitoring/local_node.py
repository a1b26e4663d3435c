"""Find the faults of this machine's node in its data directory, and add them to the findings of `health`.

A node may answer normally although its disk is full or read-only, its attempt to join cannot succeed, or the files here
were cloned from another machine. Monitoring checks that every minute, so `add_local_faults` reads no segment and no
snapshot: only names, sizes, and the small files that tell whose directory it is.

From the network, a node that is down only refuses connections. Its data directory may show the cause, such as a damaged
segment. So `add_local_causes` has node_data/inspection/causes.py read all of it. That is done only if some node is not
online, or if some node `stands_alone`. Such a node lists itself as the only voter, although it is not the cluster's
leader, so it has probably lost its data.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from time import time

from ..cluster.status.cluster_probe import probe_nodes
from ..cluster.status.cluster_view import Node, View
from ..cluster.status.health_findings import HealthFindings
from ..cluster.status.poller import STEP_TIMEOUT_SECONDS
from ..driver.routing.advice.finding import Finding
from ..driver.routing.advice.next_steps import choose
from ..errors import ConfigurationError, Error, Interrupted
from ..node_data.places.data_owner import Owner
from ..node_data.places.local_directories import (
    directory_of_application,
    folder_of_servers,
    likely_directories,
    names_its_node,
    owner_at,
    why_left_behind_at,
)
from ..shell_command import shell_command
from .context import CheckScope, CommandContext
lazy from .. import applications
lazy from ..cluster.status.naming import id_text
lazy from ..cluster.status.restart_advice import advise_restart
lazy from ..node_data.inspection.causes import causes
lazy from ..node_data.places.data_places import find_data
lazy from ..node_data.places.disk import disk_faults, dropped_files, emptied_files
lazy from ..sandbox.node import installed_version
lazy from ..system.atomic_file import explained

_MAX_JOIN_SECONDS = 60.0


def add_local_faults(findings: HealthFindings, context: CommandContext, view: View, scope: CheckScope) -> None:
    """Check the directory that the user has named, or the application's, or any that is found. Raises Interrupted."""
    try:
        named = _named_directories(view, scope.directory)
        for path in named or likely_directories(context.chosen.text("servers") or ""):
            with explained("read", path, sudo=True):
                _check(findings, view, path, scope, is_named=bool(named))
    except Interrupted:
        raise
    except Error as error:
        text = f"the node of this machine: {error.message}"
        if text not in findings.unchecked:  # the search for the causes of an outage may have added the same text
            findings.unchecked.append(text)


def own_node(view: View, servers: str, directory: str | None) -> Node | None:
    """This machine's node, or None if that is unclear.

    The files in `directory` name that node. Without a `directory`, the folder of the cluster.yaml in `servers` is used.
    If the files name no node of the view, or are only a copy from a node that runs elsewhere, `view.on_this_machine`
    decides. It must find exactly one member.
    """
    path = directory or folder_of_servers(servers)
    address = ""
    with suppress(OSError):
        address = owner_at(path).address if path else ""
    named = [one for one in view.nodes if address and address in (one.address, one.listed_as)]
    found = [one for one in named if not view.runs_elsewhere(one, path)] or view.on_this_machine()
    return found[0] if len(found) == 1 else None


def _named_directories(view: View, directory: str | None) -> list[str]:
    """The data directories at or below the user's `directory`; without one, the application's directory."""
    if directory is None:
        return [path for path in [directory_of_application(view)] if os.path.isdir(path)]
    if names_its_node(directory):  # it has an info.yaml or the like, which is all that a node may have before it joins
        return [directory]
    if os.path.isfile(directory):  # a tar file, which no running node uses
        return []
    with find_data([directory]) as places:
        return [place.path for place in places if place.path]


def _restart_command(view: View, directory: str) -> str:
    """The sentences with the command; "" unless the directory is that of the selected application."""
    application = view.application
    if application is None or directory != directory_of_application(view):
        return ""
    return application.service(directory).restart_advice("For the restart, on this machine run")


def _check(findings: HealthFindings, view: View, directory: str, scope: CheckScope, is_named: bool) -> None:
    """Add the findings about one data directory. Its `owner` is the node that its files name.

    `is_named` means that the user or the application has named the directory. Any other directory was only guessed. It
    is checked only if its owner is a node of the view, and no tunnels (`via.routes`) are used.

    `is_inspected` means that `add_local_causes` reads the whole directory in the same examination. The findings that
    it reports, too, are then left out here.
    """
    owner = owner_at(directory)
    node = next((one for one in view.nodes if owner.address in (one.address, one.listed_as)), None)
    if not is_named and (node is None or view.via.routes):
        return
    if node is not None and view.runs_elsewhere(node, directory):
        _add_clone(findings, view, node, directory)
        return
    is_offline = is_named and _is_offline(node, view)
    is_inspected = is_offline and scope.reads_stopped_node
    if owner.address and (node is None or node.role is None):  # it is not in the list of members
        if view.leader_is_confirmed and not is_inspected:
            kind = findings.problems if is_offline else findings.warnings
            kind.append(Finding(f"{_subject(owner, directory)} is not a member: it was removed, or has not joined"))
        return
    _add_faults(findings, view, node, owner, directory, is_inspected)
    if is_offline and node is not None and not is_inspected:
        command = shell_command("dqshell", "inspect", directory)
        findings.unchecked.append(
            f"the files of this machine's node, which {node.absence}. To check them, run `{command}`"
        )


def _is_offline(node: Node | None, view: View) -> bool:
    """Whether this machine's node does not answer. If it is not known which node that is, any offline node counts."""
    return not all(one.is_online for one in ([node] if node else view.nodes))


def _subject(owner: Owner, directory: str) -> str:
    return f"the node of this machine, {owner.address}," if owner.address else f"the node of {directory}"


def _add_faults(
    findings: HealthFindings, view: View, node: Node | None, owner: Owner, directory: str, is_inspected: bool
) -> None:
    """Add the faults of the node's disk, of its files, and of its attempt to join. See `_check` for `is_inspected`.

    `emptied_files` reports an empty info.yaml or cluster.yaml. `dropped_files` reports damaged segments that the node
    has renamed, and has started without. Each fault comes with its `cure`, which is the advice for it.
    """
    subject = _subject(owner, directory)
    restart = _restart_command(view, directory)
    faults = [
        (fault, f"{cure} {restart}".rstrip()) for fault, cure in disk_faults(directory, with_space=not is_inspected)
    ]
    if node is not None and node.is_online:
        faults += _join_faults(view, node, owner, directory)
    findings.problems += [Finding(f"{subject} {fault}", cure, owner.address) for fault, cure in faults]
    if not is_inspected:
        findings.warnings += [Finding(f"{subject} {fault}", cure) for fault, cure in emptied_files(directory)]
    findings.warnings += [Finding(f"{subject} {fault}", cure) for fault, cure in dropped_files(directory)]
    # In an outage, warn if the directory shows that its node is a spare or was removed, and so gets no changes. Such a
    # node may still answer that it is a voter, and the advice would then be to recover from it.
    if node and view.leader is None and (why := why_left_behind_at(directory, node.members)):
        step = "Before you recover from it, look for much newer data: on another node, in a backup, or in an archive."
        findings.warnings.append(
            Finding(f"the node of this machine may lack far more than the last changes: {why}", step)
        )


def _add_clone(findings: HealthFindings, view: View, node: Node, directory: str) -> None:
    fact = f"{directory} belongs to {node.address}, which answers from another machine"
    if directory == directory_of_application(view):
        step = (
            "Stop the application on this machine, move its data aside, and install it anew before it joins. Do not "
            "run the application's command to leave the cluster here, because that would remove the original member."
        )
        findings.problems.append(Finding(f"this machine seems to be a clone: {fact}", step))
    else:  # it may be a backup, or the volume of a node in a container
        findings.warnings.append(Finding(f"{fact} or a container", "If this machine is a clone, keep its node stopped"))


def _join_faults(view: View, node: Node, owner: Owner, directory: str) -> Iterator[tuple[str, str]]:
    """Yield a fault and its cure if the node is stuck in joining the cluster.

    While the file `join` exists, go-dqlite asks the leader to add the node. That fails if the address is already
    listed. `owner.id` is the id in the directory, and `node.id` the one that the cluster lists for the address.
    """
    path = os.path.join(directory, "join")
    try:
        age = time() - os.path.getmtime(path)
    except FileNotFoundError:
        return
    if not (view.leader_is_confirmed and owner.id):
        return
    if owner.id != node.id:
        cure = _how_to_make_way(view, node)
        yield (
            f"cannot join: it has the new id {id_text(owner.id)}, but its address still belongs to the old member "
            f"{id_text(node.id or 0)}",
            cure,
        )
    elif age > _MAX_JOIN_SECONDS:
        steps = f"On this machine, move the file {path} out of its directory, and restart the node."
        cure = f"{steps} {_restart_command(view, directory)}".rstrip()
        yield "is already a member, but still tries to join", advise_restart(view, node, cure, is_fault_seen=True)


def _how_to_make_way(view: View, node: Node) -> str:
    """Advice on removing the old member that has the address which the new node needs."""
    application, name = view.application, view.names().get(node.address, "")
    if application is not None and (remove := application.remove_command(name, node.address, is_lost=True)):
        step = (
            "Remove the old member, and then let this machine join again. For the removal, run this once on another "
            f"member:\n  {remove}"
        )
        return f"{application.removal_effect} {step}".lstrip()
    # By its id, so that a second run cannot remove the new member.
    remove = shell_command("dqshell", "remove", id_text(node.id or 0))
    return (
        "The node joins as soon as the old member is removed. To remove the old member, stay on this machine, and "
        f"run:\n  {remove}"
    )


# The causes of an outage, for which all of the data is read.


def add_local_causes(findings: HealthFindings, context: CommandContext, view: View, directory: str | None) -> None:
    """Say why the node of this machine does not answer, or is a cluster of its own. Raises Interrupted.

    Its data is in `directory`, or else in that of the application which -C names.
    """
    application = view.application
    if application is not None and not application.home:  # its files on this machine were not used
        application = None
    if directory is None and application is not None:
        directory = application.data_directory(application.home)
    if directory is None or all(node.is_online and not node.stands_alone for node in view.nodes):
        return
    try:
        findings.problems += _causes_in_directory(context, view, application, directory)
    except Interrupted:
        raise
    except Error as error:
        findings.unchecked.append(f"the node of this machine: {error.message}")


def with_local_causes(
    error: ConfigurationError, context: CommandContext, directory: str | None = None
) -> ConfigurationError:
    """Add the faults in the node's directory to the advice of an error that has kept us from finding the nodes."""
    application = applications.by_name(context.application)
    if application is None and directory is None:
        return error
    advice = [error.advice] if error.advice else []
    with suppress(Error, OSError):
        for path in [directory] if directory else context.data_directories():
            findings = choose(_causes_in_directory(context, None, application, path))
            advice = [*map(str, findings), *advice]
            # `dropped_files` reports damaged segments that the node has renamed, and has started without.
            advice += [str(Finding(f"The node of {path} {fault}", cure)) for fault, cure in dropped_files(path)]
    return error.amended(advice="\n".join(advice))


def _ask(context: CommandContext, addresses: Sequence[str]) -> Sequence[Node]:
    network = context.target.network
    return probe_nodes(addresses, network, network.brief(STEP_TIMEOUT_SECONDS)).nodes


def _causes_in_directory(
    context: CommandContext, view: View | None, application: applications.Application | None, directory: str
) -> list[Finding]:
    """The faults that show in the data directories at or below `directory`.

    `find_data` gives a `place` for each of them. One inside a tar file has no `path`, and is skipped.
    """
    progress = context.console.progress
    ask = partial(_ask, context) if view else None  # without a view, the settings are unusable
    found: list[Finding] = []
    with find_data([directory]) as places, explained("read", directory, sudo=True):
        for place in places:
            if place.path:
                found += causes(place, view, application, installed_version, progress, ask)
    progress("")
    return found
