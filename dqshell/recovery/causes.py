"""Find out from its directory why a node of this machine does not answer, and what would cure that."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from time import gmtime, strftime

from ..applications import Application
from ..cluster.status.node import View
from ..data_directory.damage import DELETED
from ..data_directory.names import METADATA
from ..driver import SPARE
from ..system.progress import ReportProgress
from ..system.shell_command import shell_command
from ..wording import counted
from .app_files import how_to_move
from .data_owner import CLUSTER, INFO, application_of, is_of_this_machine, owner_of, why_running
from .data_places import DataPlace
from .inspect import Inspection, inspect
from .safe_start import Ask, beside_other_voters, doubt_about_start
from .two_clusters import is_only_voter, two_clusters

_MAX_SHOWN_DIAGNOSES = 3  # damaged places
_LOG = r".*/\(open\|snapshot\|[0-9]+\)-[^/]*"  # the files of a log, for find(1)


def causes(
    place: DataPlace,
    asked: View | None,
    named: Application | None,
    library: Callable[[], str],
    progress: ReportProgress,
    ask: Ask = lambda _: [],
) -> Iterator[str]:
    """Yield a text for each cause, with its cure; for a node that answers, only a second cluster. Raises OSError.

    `asked`: the cluster, or None if it could not be asked. `named`: the application that the user named. `library`: as
    for `inspect`. `ask` reaches the members that only the node's files name.
    """
    view = asked or View([])
    owner = owner_of(place.files)
    if any(node.address == owner.address and node.is_online and not node.stands_alone for node in view.nodes):
        return
    cluster = named.name if named else None
    inspection = inspect(place, library, progress, cluster)
    # The log may know the address better than the program's own files do.
    address = inspection.member.address if inspection.member else owner.address
    application = named or application_of(owner, inspection.directory, place.shown, None)
    subject = f"the node of {place.shown}"
    if address:
        subject = f"the node of this machine, {address},"
    if split := two_clusters(inspection, application, view, subject):
        yield from split
        return
    if any(node.address in (address, owner.address) and node.is_online for node in view.nodes):
        return
    is_removed = view.leader_is_confirmed and all(member.address != address for member in view.members())
    if address and is_removed:
        join = _ending_with(application.add_command())
        yield f"{subject} is not a member any more. Do not start it with this data; let it join as a new one{join}"
        return
    faults = [
        *_address_faults(inspection, application, view, address),
        *_file_faults(inspection, application, view, address),
    ]
    yield from (f"{subject} {fault}" for fault in faults)
    if not faults and asked:
        yield f"{subject} {_process_advice(inspection, application, view, address, ask)}"


def _file_faults(inspection: Inspection, application: Application, view: View, address: str) -> Iterator[str]:
    """Yield what is wrong with the node's disk and files. Each text continues a sentence about the node."""
    directory = inspection.place.shown
    for note in inspection.notes:
        if note.finding.kind == "full":
            yield f"has a full disk: {note.finding.what} at {directory}. {note.means} {note.advice}"
    refill = _refill_advice(inspection, application, view, address)
    is_left_out = _is_left_out(inspection, view, address)
    for diagnosis in inspection.damage[:_MAX_SHOWN_DIAGNOSES]:
        # If the data is to come from the others, that replaces the remedies for single files.
        advice = (
            "" if refill or (is_left_out and diagnosis.is_loss) else " ".join([diagnosis.remedy, *diagnosis.to_type])
        )
        if advice and len(diagnosis.to_type) > 1:  # the lines of a file would be wrong if they were joined
            advice = f"For the remedy, run: {shell_command('dqshell', 'inspect', directory)}"
        file = os.path.join(directory, diagnosis.finding.file)
        yield f"has damage in {file}: {diagnosis.finding.what}. {diagnosis.means} {advice}".rstrip()
    if more := inspection.damage[_MAX_SHOWN_DIAGNOSES:]:
        command = shell_command("dqshell", "inspect", directory)
        yield f"has damage in {counted(len(more), 'more place')}. Run: {command}"
    if refill:
        yield f"can get all data from the others. {refill}"
    if is_left_out:
        yield (
            "must stay stopped. Keep its data, but do not recover from it: count it as lost, and follow the advice "
            "above for the other members. When they have a leader, run this check here again."
        )


def _is_left_out(inspection: Inspection, view: View, address: str) -> bool:
    """Whether the node has lost data, and the advice for the cluster builds on other members that are running."""
    if view.leader_is_confirmed or not any(diagnosis.is_loss for diagnosis in inspection.damage):
        return False
    others = [node for node in view.nodes if node.address != address]
    has_data = any(node.is_online and node.members and node.role not in (None, SPARE) for node in others)
    return has_data or bool(view.absent(others).rejecting)


def _refill_advice(inspection: Inspection, application: Application, view: View, address: str) -> str:
    """How a node whose log is damaged gets a new one, and stays a member of its application; "" if it cannot.

    The application's own removal would also drop the member's instances or disks. dqlite must forget the node, so that
    it neither votes with an empty log nor counts as up to date. Its metadata stay: they have its last vote, and keep
    the first node of a cluster from founding another one.
    """
    member = next((listed for listed in view.members() if listed.address == address), None)
    metadata = inspection.directory.metadata
    is_only_the_log = not any(diagnosis.finding.file in (*METADATA, INFO, CLUSTER) for diagnosis in inspection.damage)
    is_loss = any(diagnosis.is_loss for diagnosis in inspection.damage)
    if not (is_loss and is_only_the_log):
        return ""
    if not (view.leader_is_confirmed and member):  # nobody would send it the data
        return ""
    if not (metadata and metadata.term):
        return ""
    directory = os.path.realpath(inspection.place.path)
    service = application.service(inspection.place.path)
    aside = f"{directory}.damaged-{strftime('%Y%m%d-%H%M%S', gmtime())}"
    steps = [
        application.dqshell("remove", "--force", "--yes", member.address),
        shell_command("mkdir", aside),
        shell_command(
            "find", directory, "-maxdepth", "1", "-type", "f", "-regex", _LOG, "-exec", "mv", "-t", aside, "{}", "+"
        ),
        application.dqshell("add", "--id", str(member.id), "--force", "--yes", member.address),
        service.start,
    ]
    effect = ""
    if inspection.running:
        steps.insert(0, service.stop)
        effect = service.stop_effect
    commands = " && ".join(step for step in steps if step)
    if service.start:
        return f"Do that on this machine. {effect}".rstrip() + f" Run: {commands}"
    return f"Keep it stopped, and start it after these commands on this machine. Run: {commands}"


def _address_faults(inspection: Inspection, application: Application, view: View, address: str) -> Iterator[str]:
    """Yield what keeps the node from listening at its address. Each text continues a sentence about the node."""
    configured = application.own_address(inspection.place.files)
    if configured and address and configured != address:
        yield f"is set up to listen at {configured} instead. Write {address} into the settings of {application.title}."
    elif not is_of_this_machine(address):
        move = _move_advice(inspection, application, view, address)
        yield f"has an address that this machine does not have. Give the machine that address again. {move}"


def _move_advice(inspection: Inspection, application: Application, view: View, address: str) -> str:
    """Say how to give the node another address."""
    if view.leader_is_confirmed:
        remove = application.remove_command(view.names().get(address, ""), address, is_lost=True)
        remove = remove or application.dqshell("remove", address)
        return f"Or let it join again without its data, after this on another member: {remove}"
    first = "Or, if most voters have kept their addresses, start those, and run this check again."
    objection, instead = application.move_objection(())
    if objection:
        stop = application.service(inspection.place.path).stop_advice("To stop a member, run on its machine")
        return f"{first} Otherwise, stop all members. {instead} {stop}".rstrip()
    if command := application.recover_command(inspection.place.path):
        return f"{first} Otherwise, stop all members, and run this only on the one with the newest data: {command}"
    members = inspection.directory.members
    force = ["--force"] if application.recovery_objection() else []
    if not members:
        return "Or run this check on the machine of a voter, because this node has no data."
    if len(members) == 1:
        words = ["recover", inspection.place.shown, "--keep", address, "--move", f"{address}=NEW_ADDRESS", *force]
        return f"Or stop it, and on this machine run: {application.dqshell(*words)}"
    return f"{first} Otherwise, {how_to_move(members, force)}."


def _process_advice(inspection: Inspection, application: Application, view: View, address: str, ask: Ask) -> str:
    """Say what to do about a node whose files and address have no fault."""
    service = application.service(inspection.place.path)
    absent = view.absent(view.nodes)
    if absent.rejecting:
        state = "running" if inspection.running else "stopped"
        return f"is {state}, and no fault was found in its log. First find out why the others reject this machine."
    if inspection.running and address in absent.unusable:
        return f"is running ({inspection.reason}), but cannot be asked. Check the certificates, and see its log."
    if inspection.running and address and not any(address in (node.address, node.listed_as) for node in view.nodes):
        health = shell_command("dqshell", "health", "-s", address)
        return f"is running, but was not asked, because the servers do not name that address. Here, run: {health}"
    if inspection.running:
        advice = f"See its log, or restart it. {service.restart_advice('For the restart, run')}"
        return f"is running ({inspection.reason}), and its files show no fault. {advice}".rstrip()
    if taken := why_running(inspection.place.path, [address]):
        return (
            f"may be unable to use its port: {taken}. To see which program has it, run: {shell_command('ss', '-ltnp')}"
        )
    # These are only notes if libdqlite on this machine is not affected. But the node's program may bring its own.
    for note in inspection.notes:
        if note.finding.kind in ("format", DELETED):
            file = os.path.join(inspection.place.shown, note.finding.file)
            return f"is stopped, and may not start because of {file}: {note.finding.what}. {note.means} {note.advice}"
    if doubt := doubt_about_start(inspection, view, ask):
        return f"is stopped, {doubt}"
    if is_only_voter(inspection) and len(view.voters) > 1 and not view.leader_is_confirmed:
        return f"is stopped, {beside_other_voters(inspection, service.start)}"
    return f"is stopped, and no fault was found in its files. Start it{_ending_with(service.start)}"


def _ending_with(command: str) -> str:
    """The end of a sentence that tells what to do: the application's command for it, if it has one."""
    return f": {command}" if command else "."
