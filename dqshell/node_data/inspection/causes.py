"""Find out from its directory why a node of this machine does not answer, and what would cure that.

Over the network, `health` sees only that a node is down. On the node's own machine, its files can tell why. `causes`
inspects them, and stops at the first of these that applies:

    the files belong to a second cluster                    it must stay stopped
    the leader does not list the node any more              it must join again, without its old data
    the address is wrong, the disk full, or a file damaged  a Finding for each fault
    none of these                                           whether the process runs, or its port is taken

Each Finding has a sentence and a next step, such as "the node of this machine, 10.0.0.1:9001, is stopped, and no fault
was found in its files" and "Start it". A View is what the nodes have answered, and an Inspection what the directory
has.

The vote of a node with the files of a second cluster can bring that cluster to life, and a leader of either can
overwrite the other's data. This happens after a recovery, if the members that it left out come back:

    the files of this node, node1     after its recovery, node1 is the only voter
    the leader that answers, node2    node1, node2 and node3 are the members
"""

import os
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from time import gmtime, strftime

from ...applications import PLAIN, Application
from ...applications.services import Service
from ...cluster.status.agreement import caveat_about_leader, leaders
from ...cluster.status.cluster_view import Node, View
from ...data_directory.damage import DELETED
from ...data_directory.directory import read_directory
from ...data_directory.directory_content import NOTHING
from ...data_directory.names import METADATA
from ...driver import VOTER, ServerInfo
from ...driver.routing.advice.conflicts import conflict, conflicts_in
from ...driver.routing.advice.finding import Fact, Finding
from ...driver.routing.cluster_identity import keys
from ...shell_command import shell_command
from ...system.progress import ReportProgress
from ...wire.messages import SPARE, role_name
from ...wording import counted
from ..places.data_owner import CLUSTER, INFO, is_of_this_machine, owner_of, why_running
from ..places.data_places import DataPlace
from ..places.packed import is_packed
from ..places.set_aside import copies_before
from .app_files import how_to_move
from .inspect import Inspection, inspect

_MAX_SHOWN_DIAGNOSES = 3  # damaged places
_LOG = r".*/\(open\|snapshot\|[0-9]+\)-[^/]*"  # the files of a log, for find(1)

type Ask = Callable[[Sequence[str]], Sequence[Node]]
"""Asks the nodes at these addresses."""


def causes(
    place: DataPlace,
    asked: View | None,
    named: Application | None,
    library: Callable[[], str],
    progress: ReportProgress,
    ask: Ask | None = None,
) -> Iterator[Finding]:
    """Yield a finding for each cause. A node that answers is checked only for a second cluster. Raises OSError.

    `asked` has the answers of the nodes, or is None if they could not be asked. `named` is the application that the
    user named. `library` returns the version of libdqlite on this machine, or "". `ask` probes the members that are
    named in the node's files, but not in `asked`.

    A node that `stands_alone` is the only voter by its own list, but is not the leader. It is examined although it
    answers, because it may be a second cluster.
    """
    view = asked or View([])
    owner = owner_of(place.files)
    if any(node.address == owner.address and node.is_online and not node.stands_alone for node in view.nodes):
        return
    cluster = named.name if named else None
    inspection = inspect(place, library, progress, cluster)
    # The log may know the address better than the program's own files do.
    address = inspection.member.address if inspection.member else owner.address
    application = named or inspection.application
    node, subject = place.shown, f"the node of {place.shown}"
    if address:
        node, subject = address, f"the node of this machine, {address},"
    if split := _two_clusters(inspection, application.service(place.path), view, ask):
        yield from split
        return
    if not _answering(view).isdisjoint([address, owner.address]):  # it answers, and is no second cluster
        return
    is_removed = view.leader_is_confirmed and all(member.address != address for member in view.members())
    if address and is_removed:
        join = _ending_with(application.add_command())
        step = (
            f"Do not start the node with its old data. Move the data aside, and let the node join as a new member{join}"
        )
        step = f"{caveat_about_leader(view)} {step}".lstrip()
        yield Finding(f"{subject} is not a member any more", step, address, Fact.WRONGLY_LISTED)
        return
    faults = [
        *_address_faults(inspection, application, view, address),
        *_file_faults(inspection, application, view, address),
    ]
    # A finding about the process explains why the node does not answer. So it is added only if the nodes were asked,
    # and this node is certainly not among those that have answered.
    if asked and not faults and not _may_answer(inspection, view, address):
        faults.append(_about_the_process(inspection, application, view, address))
    yield from (replace(fault, text=f"{subject} {fault.text}", node=node) for fault in faults)


def _answering(view: View) -> set[str]:
    return {node.address for node in view.nodes if node.is_online}


def _may_answer(inspection: Inspection, view: View, address: str) -> bool:
    """Whether the node may be one of those that answer.

    That cannot be ruled out if it runs, its files do not tell its address, and some node answers.
    """
    return bool(inspection.running and not address and _answering(view))


def _two_clusters(inspection: Inspection, service: Service, view: View, ask: Ask | None) -> list[Finding]:
    """Return a finding if there are two clusters, or may be. `ask` reaches members that only the node's files name.

    If `view` has no confirmed leader, those members are asked, too, and may reveal a leader. Such a leader either lists
    this node, or has removed it, or has no member in common with it and is ignored. `keys` gives the set of the
    members' ids and addresses. Without any leader, the lists of members of all nodes that answer are compared with the
    one in the files.
    """
    own = inspection.member
    if own is None or any(diagnosis.is_loss for diagnosis in inspection.damage):
        return []  # a damaged log may end with an old list of members
    members = [ServerInfo(member.id, member.address, member.role) for member in inspection.directory.members]
    if view.leader is not None and view.leader_is_confirmed:
        return _beside_a_leader(own.address, members, view.leader, service)
    unasked = sorted(_named_in_files(inspection) - {node.address for node in view.nodes})
    nodes = [*view.nodes, *(ask(unasked) if ask and unasked else ())]
    for leader in leaders(View(nodes)):
        if keys([own]) <= keys(leader.members):
            return _beside_a_leader(own.address, members, leader, service)
        if not keys(members).isdisjoint(keys(leader.members)):
            text = f"{own.address} is not a member any more of the cluster that {leader.address} leads"
            step = (
                "Do not start any former member with its old data. Move the old data aside, and let the node join as a "
                "new member."
            )
            return [Finding(text, step, fact=Fact.CONFLICT)]
    return conflicts_in({node.address: node.members for node in nodes} | {own.address: members})


def _named_in_files(inspection: Inspection) -> set[str]:
    """The addresses of the members. The data that `recover` has kept beside the directory names the former ones."""
    members = list(inspection.directory.members)
    kept = copies_before(inspection.place.path)
    if kept and not is_packed(kept[0]):
        members += read_directory(kept[0]).members
    return {member.address for member in members}


def _beside_a_leader(address: str, members: Sequence[ServerInfo], leader: Node, service: Service) -> list[Finding]:
    """Return a finding if the node at `address`, whose files list these `members`, is not in the leader's cluster.

    That takes three things: the node is a voter by its own files, the leader still lists the node, and the leader lists
    none of the other voters in those files.
    """
    voters = [member for member in members if member.role == VOTER]
    others = [voter for voter in voters if voter.address != address]
    is_listed = leader.address != address and any(member.address == address for member in leader.members)
    if not is_listed or others == voters or not keys(others).isdisjoint(keys(leader.members)):
        return []
    there_are = "there may be" if others else "there are"  # nobody can replace the only voter without its knowledge
    how_to_stop = f", with `{service.stop}`" if service.stop else ""
    text = (
        f"{there_are} two clusters: the node of this machine, {address}, has the files of a cluster of its own, but "
        f"{leader.address} leads another cluster that still lists this node"
    )
    first = (
        f"That leader could overwrite this node's data, so keep this node stopped{how_to_stop}. {service.stop_effect}"
    )
    return [conflict(text, first.rstrip())]


# The texts of the findings below continue a sentence about the node.


def _file_faults(inspection: Inspection, application: Application, view: View, address: str) -> Iterator[Finding]:
    """Yield what is wrong with the node's disk and files.

    The `notes` of an inspection are findings that are no damage. A diagnosis `is_loss` if the node cannot continue with
    all of its data, and its `fact` ranks it, the most urgent first. `to_type` has the lines that the user must type.
    """
    directory = inspection.place.shown
    inspect = shell_command("dqshell", "inspect", directory)
    for note in inspection.notes:
        if note.finding.kind == "full":
            yield Finding(f"has a full disk: {note.finding.what} at {directory}. {note.means}", note.advice)
    refill = _refill_advice(inspection, application, view, address)
    damage = sorted(inspection.damage, key=lambda diagnosis: diagnosis.fact)
    for diagnosis in damage[:_MAX_SHOWN_DIAGNOSES]:
        step = "\n  ".join([diagnosis.remedy, *diagnosis.to_type])
        if refill and diagnosis.is_loss:  # the last finding has the remedy for all lost data
            step = ""
        elif len(diagnosis.to_type) > 1:  # several lines are a file's content, which only `inspect` shows intact
            step = f"For the remedy, run:\n  {inspect}"
        file = os.path.join(directory, diagnosis.finding.file)
        yield Finding(f"has damage in {file}: {diagnosis.finding.what}. {diagnosis.means}", step, fact=diagnosis.fact)
    if more := damage[_MAX_SHOWN_DIAGNOSES:]:
        yield Finding(f"has damage in {counted(len(more), 'more place')}", f"Run:\n  {inspect}")
    if refill:
        yield Finding("needs a new copy of the data, which the leader can send", refill, fact=Fact.DATA_LOST)


def _refill_advice(inspection: Inspection, application: Application, view: View, address: str) -> str:
    """How a node whose log is damaged gets a new one from the leader, and stays a member; "" if it cannot.

    The advice removes the node from dqlite, moves its log aside, and adds it again with the same id. Without the
    removal, the node would vote with an empty log, and would count as up to date. The application's own command for a
    removal is avoided, because it would also drop the member's instances or disks. The node's metadata files stay: they
    have its last vote, and keep the first node of a cluster from founding another cluster.
    """
    member = next((listed for listed in view.members() if listed.address == address), None)
    metadata = inspection.directory.metadata
    is_only_the_log = not any(diagnosis.finding.file in (*METADATA, INFO, CLUSTER) for diagnosis in inspection.damage)
    is_loss = any(diagnosis.is_loss for diagnosis in inspection.damage)
    if not (is_loss and is_only_the_log):
        return ""
    if not (view.leader_is_confirmed and member):  # nobody would send it the data
        return ""
    if not (metadata and metadata.term):  # without a stored term, there is no metadata that could stay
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
        return (
            f"The command below moves the damaged log aside, and adds the node to the cluster again. {effect}".rstrip()
            + f" Run on this machine:\n  {commands}"
        )
    promotion = ""
    if application is PLAIN and INFO not in inspection.directory.foreign and member.role != SPARE:
        # Without an application or go-dqlite's info.yaml, no program assigns roles. Only a running node gets one.
        assign = application.dqshell("assign", member.address, role_name(member.role))
        promotion = f" Finally, give the node its role back:\n  {assign}"
    return (
        "Stop the node if it runs. The following long command removes the node from the cluster, moves its damaged log "
        f"into a new folder, and adds the node again. Run on this machine:\n  {commands}\n"
        f"Then start the node.{promotion}"
    )


def _address_faults(inspection: Inspection, application: Application, view: View, address: str) -> Iterator[Finding]:
    """Yield what keeps the node from listening at its address."""
    configured = application.own_address(inspection.place.files)
    if configured and address and configured != address:
        step = f"Write {address} into the settings of {application.title}."
        yield Finding(f"is set up to listen at {configured} instead", step)
    elif not is_of_this_machine(address):
        move = _move_advice(inspection, application, view, address)
        yield Finding("has an address that this machine does not have", f"Give the machine that address again. {move}")


def _move_advice(inspection: Inspection, application: Application, view: View, address: str) -> str:
    """Say how to give the node another address.

    With a leader, the node can be removed, and join again. Without one, a recovery must change the addresses.
    `move_objection` says why dqshell's recovery cannot do that for this application, and what to do instead.
    """
    if view.leader_is_confirmed:
        remove = application.remove_command(view.names().get(address, ""), address, is_lost=True)
        remove = remove or application.dqshell("remove", address)
        join = "Or move the node's data aside, remove the node, and let it join again."
        join = f"{join} {application.removal_effect}".rstrip()
        return f"{join} To remove the node, run this on another member:\n  {remove}"
    first = "Or, if most voters have kept their addresses, start those voters, and run this check again."
    objection, instead = application.move_objection(())
    if objection:
        stop = application.service(inspection.place.path).stop_advice("To stop a member, run on its machine")
        return f"{first} Otherwise, stop all members. {instead} {stop}".rstrip()
    if command := application.recover_command(inspection.place.path):
        return (
            f"{first} Otherwise, stop all members, and run this only on the member with the newest data:\n  {command}"
        )
    members = inspection.directory.members
    if not members:
        return "Or run this check on the machine of a voter, because this node has no data."
    if len(members) == 1:
        words = ["recover", inspection.place.shown, "--keep", address, "--move", f"{address}=NEW_ADDRESS"]
        return (
            f"Or stop the node, and on this machine run:\n  {application.dqshell(*words, *application.recover_options)}"
        )
    return f"{first} Otherwise, {how_to_move(members, application)}."


def _step_for_silent_node(how_to_restart: str, view: View, address: str) -> str:
    """The next step for a node that runs but does not answer. No restart is advised if voters name it as leader."""
    if address and any(node.named_leader == address for node in view.voters):
        return (
            "Keep the node running, because other voters name it as their leader. Read the messages that its "
            "program logs, and run this check again."
        )
    return f"Read the messages that the node's program logs, or restart the node. {how_to_restart}".rstrip()


def _about_the_process(inspection: Inspection, application: Application, view: View, address: str) -> Finding:
    """The finding for a node whose files and address have no fault.

    `inspection.running` says whether a node uses the directory, and is None if that is unclear. `inspection.reason` is
    the evidence that one does, or "". `absent` sorts the nodes that are not online: `rejecting` ones refuse our
    certificate, and `possible_nodes` answer, but cannot be asked.

    If other nodes reject us, no start or restart is advised, because a recovery may have removed this node.
    """
    service = application.service(inspection.place.path)
    absent = view.absent(view.nodes)
    if absent.rejecting:
        state = "running" if inspection.running else "stopped"
        step = (
            f"Do not {'restart' if inspection.running else 'start'} this node until you know why the other nodes "
            "reject this machine, because the node may have been removed from the cluster."
        )
        return Finding(f"is {state}, and no fault was found in its data directory", step, fact=Fact.STOPPED)
    running = f"is running ({inspection.reason})"
    if inspection.reason and address in absent.possible_nodes:
        return Finding(
            f"{running}, but dqshell cannot talk to it",
            "Check the certificates, and read the messages that the node's program logs.",
        )
    if inspection.running and address and not any(address in (node.address, node.listed_as) for node in view.nodes):
        step = f"On this machine, run:\n  {shell_command('dqshell', 'health', '-s', address)}"
        return Finding(
            "is running, but dqshell has not asked it, because its address is not among the servers that were given",
            step,
        )
    if inspection.running:
        step = _step_for_silent_node(service.restart_advice("For the restart, run"), view, address)
        return Finding(f"{running} but does not answer, although its files show no fault", step)
    if taken := why_running(inspection.place.path, [address]):
        step = f"To see which program has the port, run:\n  {shell_command('ss', '-ltnp')}"
        return Finding(f"may be unable to use its port: {taken}", step)
    # This machine's libdqlite can read these files, so they are only notes. But the program may bring another release.
    for note in inspection.notes:
        if note.finding.kind in ("format", DELETED):
            cause = f"{os.path.join(inspection.place.shown, note.finding.file)}: {note.finding.what}"
            return Finding(f"is stopped, and may not start because of {cause}. {note.means}", note.advice)
    metadata = inspection.directory.metadata
    # The log has no entry, but the metadata has a term, so the node has run before, and has lost its log.
    is_emptied = inspection.directory.last == NOTHING and metadata and metadata.term
    if is_emptied and not view.leader_is_confirmed and len(view.voters) > 1:  # a leader would send it the data
        text = "is stopped, and its log is empty, so its vote could elect a node that lacks committed writes"
        return Finding(text, "Start the other voters first, and then run this check here again.", fact=Fact.DATA_LOST)
    step = f"Start it{_ending_with(service.start)}"
    return Finding("is stopped, and no fault was found in its files", step, fact=Fact.STOPPED)


def _ending_with(command: str) -> str:
    """The end of a sentence that tells what to do: the application's command for it, if it has one."""
    return f":\n  {command}" if command else "."
