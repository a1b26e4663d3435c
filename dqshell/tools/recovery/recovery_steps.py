"""Say what is left to do after a recovery, and on which machine. No step deletes data.

`recover` changes one directory, and starts nothing. It then prints these steps, each with its command where one is
known. They depend on the application, but come in this order:

    1. Make sure that the lost members cannot start with their old data, or they could form a second cluster.
    2. If the recovery was made in a copy or an archive, put its files on the node's machine.
    3. Start the recovered node, and then the other members that were kept.
    4. Remove the lost members from the application, and add new nodes.

A "drill" is the recovery of a copy beside the working cluster. Its steps keep the two apart. PLAIN stands for a program
that dqshell does not know.

The steps depend on these facts of a Recovery:

    target     the directory that was recovered; `source` is the one whose log was used
    kept       the members that remain, the recovered node first
    machine    set only if the target is an archive: the member's files that it has `saved`, and their folder, `root`
    lacks      the application's files that the member needs, and does not have
    answers    what was found at the members' addresses; a `foreign` node belongs to another cluster
    is_apart   no remaining node has an address of the old cluster, so this may be a drill
    homes      all directories that were read
"""

import os
from collections.abc import Iterator
from shlex import quote

from ...applications import PLAIN
from ...applications.services import Service
from ...node_data.inspection.app_files import address_line
from ...node_data.places.data_owner import APP, BARE, CLUSTER, INFO, is_of_this_machine
from ...node_data.places.packed import MEMBER
from ...shell_command import shell_command
from ...system.next_step import NextStep
from ...wording import listed, plural
from .recovery import Recovery


def next_steps(recovery: Recovery) -> Iterator[NextStep]:
    """The next steps, in order."""
    if recovery.is_drill:
        yield from _steps_of_a_drill(recovery)
        return
    yield from _before_the_start(recovery)
    root = recovery.machine.root if recovery.machine else ""
    yield from _starting(recovery, recovery.application.service(root or recovery.target.path))
    yield from recovery.application.steps_for_lost(recovery.for_the_application)
    yield from _growing(recovery)
    for place in recovery.outdated_servers:
        yield NextStep(
            f"Add {listed([member.address for member in recovery.kept])} to {place}, because no remaining node is "
            "listed there. Make this change on every machine that has the setting, including this one"
        )


def _steps_of_a_drill(recovery: Recovery) -> Iterator[NextStep]:
    """The steps of a drill. They leave out the application's commands, which may act on the cluster that is in use."""
    live = listed(sorted(recovery.answers.addresses_in_use))
    yield NextStep(
        f"Leave {live} untouched. If you run the application on the recovered copy, use a machine that cannot reach "
        "these addresses, because the application may still have them in its data or settings"
    )
    if recovery.machine and recovery.machine.files:
        packed = os.path.join(recovery.target.shown, MEMBER)
        yield NextStep(f"If the application needs the member's other files, unpack {packed} on that machine")
    yield from _starting(recovery, Service())
    yield NextStep(
        "When you have finished practising, stop the nodes that you have started. Never add them to the original "
        "cluster"
    )


def _before_the_start(recovery: Recovery) -> Iterator[NextStep]:
    """The steps that come before the recovered node is started.

    `answers.answering` and `answers.listening` are the addresses of old members at which something still runs.
    `files.is_tested` means that our list of the application's files is reliable, because a test brings the application
    back from them.
    """
    answers, application, target = recovery.answers, recovery.application, recovery.target
    recovered = recovery.for_the_application
    first = recovery.kept[0]
    if (running := [*answers.answering, *answers.listening]) and not recovery.is_apart:
        undo = shell_command("dqshell", "recover", "--undo", target.shown)
        yield NextStep(
            f"Check on each machine of {listed(running)} whether the cluster still works. If the cluster works, run "
            f"`{undo}` on this machine, and skip the other steps. Otherwise, stop the node on each of those machines"
        )
    if recovery.is_apart and application is not PLAIN:
        yield NextStep(
            "In a real recovery, skip this step. If you are only practising, do the next steps on a machine that is "
            f"cut off from the original cluster, so that {application.title} cannot contact that cluster"
        )
    yield from _about_the_lost(recovery)  # before anything is copied, because it may lead to another recovery
    machine = recovery.machine
    if machine and machine.lacks and application.database and application.files.is_tested:
        save = shell_command("dqshell", "backup", application.database, "FILE", "--directory", target.shown)
        yield NextStep(
            f"Find this member's {listed(recovery.lacks)}. If you find a copy, go on with the next step. If you "
            f"find no copy, the other steps cannot work. You must then make a backup, set {application.title} up anew "
            "with the members' old names, and restore the backup. To make the backup, run",
            save,
        )
    if machine and machine.saved:
        if not is_of_this_machine(first.address):
            yield NextStep(
                f"Copy {target.shown} to a machine with the address of {recovered.named(first)}, and do the next "
                "steps there"
            )
        yield from machine.steps(target.shown)
        yield from _about_lacking_files(recovery, machine.root or target.shown)
        return
    yield from _about_lacking_files(recovery, "the application's directory")
    # An application that `keeps_role` in a file of its own has its own step, which copies that file back, too.
    if len(recovery.homes) > 1 and not is_of_this_machine(first.address) and not application.keeps_role:
        yield NextStep(
            f"Copy {target.shown} back to the machine of {recovered.named(first)}, in place of its data directory. "
            "Move the old directory away first, and give the new files the owner of the old ones"
        )
    # An archive that gets here has no saved files that fit this member, so the recovery could not correct them.
    yield from application.steps_before_start(recovered, is_corrected=recovery.corrected is not None and not machine)


def _about_lacking_files(recovery: Recovery, root: str) -> Iterator[NextStep]:
    if recovery.machine and recovery.lacks:
        yield NextStep(f"Make sure that {root} has the member's former {listed(recovery.lacks)}")


def _starting(recovery: Recovery, service: Service) -> Iterator[NextStep]:
    """The steps that start the recovered node, and then the other remaining members.

    The command of `service.with_quorum()` also waits until the node is ready. Members are `moved` if they get new
    addresses. The kind APP means a program made with go-dqlite's package `app`.
    """
    target, recovered = recovery.target, recovery.for_the_application
    first, *others = recovery.kept
    named = recovered.named
    # The next steps need this node, so the command waits until it is ready. But if the node may fail to start, a
    # command that does not wait is used, because the wait would then take ten minutes.
    may_fail = recovery.abort_risks or recovery.lacks
    command = service.start if may_fail else service.with_quorum().start
    after = "It leads within seconds."
    if may_fail or (recovery.machine and not recovery.machine.application.files.is_tested):
        after = "The start may fail, so check the application's log for errors."
    for why in recovery.abort_risks:
        yield NextStep(f"Before you start the node, note that it may abort, because {why}")
    yield NextStep(f"Start {named(first)}", command, after)
    if recovery.abort_risks:
        yield NextStep(
            "If the node aborts, keep the data of all nodes. Back up the data that is still readable, so that you can "
            "restore it into a new cluster",
            shell_command("dqshell", "backup", "DATABASE", "FILE", "--directory", target.shown),
        )
    if not others:
        return
    if recovery.moved and target.owner.kind == APP:
        # go-dqlite's app refuses to start, or finds no other node, if these files have old addresses.
        yield NextStep(f"Copy {os.path.join(target.path, CLUSTER)} into the data directory of {named(*others)}")
        for moved in recovered.moved:
            if moved.id != first.id:
                yield NextStep(f"Write '{address_line(moved.address)}' into {INFO} of {named(moved)}")
    yield from recovery.application.steps_for_others(recovered)
    if recovery.is_drill:  # the logs of their copies have the old members, whom they would ask for votes
        yield NextStep(f"Start {named(*others)} only on a network without a route to the original cluster")
    else:
        yield NextStep(f"Start {named(*others)} as usual. Do not run a second recovery, and do not change the data")


def _about_the_lost(recovery: Recovery) -> Iterator[NextStep]:
    """The step that keeps the lost members from starting with their old data.

    If the user cannot reach that data, the remaining members can get new addresses instead. `exposed` has the remaining
    members that still have an old address, at which a lost member could find them.
    """
    answers = recovery.answers
    lost = [member for member in recovery.lost if member.address not in answers.foreign]
    if not lost:
        return
    names = recovery.for_the_application.named(*lost)
    if recovery.is_apart:
        they_start = plural(len(lost), "that node starts", "those nodes start")
        yield NextStep(
            f"In a real recovery, move the data of {names} aside before {they_start} again. If you are only "
            "practising on a copy, leave that data untouched"
        )
        return
    machines = plural(len(lost), "its machine", "their machines")
    step = NextStep(f"{names} must never start with the old data. On {machines}, move that data aside, and keep it")
    if _is_protected_by_a_move(recovery):
        undo = shell_command("dqshell", "recover", "--undo", recovery.target.shown)
        old = {member.id: member.address for member in recovery.before}
        exposed = [old[member.id] for member in recovery.kept if member.address in old.values()]
        numbers = range(1, len(exposed) + 1) if len(exposed) > 1 else [""]
        moves = [f"{address}=NEW_ADDRESS{number}" for address, number in zip(exposed, numbers, strict=False)]
        options = " ".join(f"--move {quote(move)}" for move in moves)
        # Applications dial the port of their own settings, so no new member could join at another one.
        is_plain = recovery.application is PLAIN and recovery.source.by_tables is PLAIN
        new = "new address or port" if is_plain else "new IP address, same port"
        step = step._replace(
            after=f"If you cannot reach {machines}, change the new cluster's addresses: run `{undo}`, and recover "
            f"again with `{options}` ({new})."
        )
    yield step


def _is_protected_by_a_move(recovery: Recovery) -> bool:
    """Whether another recovery could give the remaining members new addresses, which the lost ones would not learn.

    That is impossible if the application keeps lost members as spares (`keeps_lost`), or has a reason against new
    addresses (`move_objection`).
    """
    application = recovery.application
    if recovery.machine and application is not PLAIN:  # an application's archive gets new addresses only in a drill
        return False
    return not (application.keeps_lost or application.move_objection(recovery.source.tables)[0])


def _growing(recovery: Recovery) -> Iterator[NextStep]:
    """The steps that give the cluster several voters again.

    A BARE directory has none of the files of go-dqlite's package `app`, which would assign the roles.
    """
    application = recovery.application
    first, *others = recovery.kept
    if application is not PLAIN and first.address.isdecimal():  # an LXD without a cluster has the address "1"
        return
    is_bare = recovery.target.owner.kind == BARE and not recovery.target.saved
    has_only_moved = bool(recovery.moved) and not recovery.lost
    if application is PLAIN and is_bare:  # no program assigns the roles
        here = ("dqshell", "-s", first.address)
        for member in others:
            yield NextStep(
                f"Once {member.address} has caught up, make it a voter",
                shell_command(*here, "assign", member.address, "voter"),
            )
        if not has_only_moved:
            add = shell_command(*here, "add", "ADDRESS", "--id", "ID", "--role", "voter")
            yield NextStep(
                "Add new nodes. Start each with an empty data directory. Then run this with its address, and the id "
                "from its configuration",
                add,
            )
    elif not has_only_moved:
        if command := application.add_command():
            when = f", once {application.title} lists this member as online" if application.has_heartbeats else ""
            yield NextStep(f"Add new nodes{when}", command, "The application makes the new nodes voters.")
        else:  # a node that joins through a stand-by waits forever, because only voters name the leader
            yield NextStep(f"Add new nodes in the application's usual way, and let them join through {first.address}")
