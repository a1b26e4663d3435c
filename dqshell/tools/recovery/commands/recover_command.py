"""Recover a cluster from the data of stopped nodes.

If a majority of the voters is lost for good, no leader can be elected, and so the members cannot be changed in the
usual way. `dqshell recover DIR --keep 10.0.0.1:9001` writes a new list of members into a data directory instead.
tools/recovery/ plans and writes that. This module leads the user through it:

    1. Read each directory into a `NodeDirectory`: its data, and the node that it belongs to.
    2. Plan the `Recovery`. Its `source` is the directory whose data is used, and its `target` the one to replace.
    3. Ask the members whether the cluster still runs, because a recovery would then split it in two.
    4. Show the plan and the possible losses, refuse it if it is dangerous, and ask.
    5. Replace the directory, keep the old one as DIR.before-TIME for --undo, and print the next steps.

A "drill" is the recovery of a copy, for practice, which becomes a separate cluster beside the one that still works.

In the code, a "home" is a `NodeDirectory`. Its name in messages is `shown`. Of a `Recovery`, this module mostly uses:

    before, after  the members of the old and of the new cluster
    kept           the members that remain
    dangers        the reasons to refuse it unless it is forced
    objection      the danger that follows from the answers of the members, if there is one
    is_written     an earlier run has already made the target what this plan would make it

While the cluster works, a dry run usually only warns that a real run would be refused. It exits with 7 in two cases: a
member listens on this machine; or the directory is that of this machine's node, and the members can be asked.

The members and databases that dqshell remembers are reset only for this user on this machine. Other clients keep their
old lists, even after --move.
"""

import os
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Any

import click

from ....applications import PLAIN
from ....commands.framework.call import Call, remembered_clusters
from ....commands.framework.options import (
    data_options,
    dry_run_option,
    force_option,
    output_options,
    readonly_options,
    yes_option,
)
from ....commands.framework.parsing import DIRECTORY, Command, ValueKind
from ....commands.framework.result import CommandResult, Row
from ....driver import ServerInfo
from ....driver.routing.advice.absent import run_health_on
from ....driver.transport.dial import check_address
from ....errors.classes import InterfaceError, Refused, reason_of
from ....node_data.inspection.inspect import election_rank
from ....node_data.places.data_owner import application_of
from ....node_data.places.data_places import DataPlace, find_data
from ....node_data.places.packed import PackedFolder
from ....node_data.places.set_aside import copies_before, copies_replaced, suffix_of
from ....output.console import Console
from ....output.remaining_steps import step_lines
from ....sandbox.node import installed_version
from ....shell_command import shell_command
from ....system.atomic_file import explained
from ....wording import listed, on_one_line
from .. import recover_directory
from ..node_directory import NodeDirectory, as_before_its_recovery, read_node_directory, running, unchanged
from ..other_members import MemberAnswers, ask_members
from ..placing import copy_data, folder_for_replaced
from ..planning import Urgency, plan, plan_lines
from ..recovery import Recovery, carry_out
from ..recovery_steps import next_steps
from .inspect_command import member_fields
from .outdated_servers import outdated_servers
from .ways_to_members import ways_to_members


@click.command(cls=Command, changes=True)
@click.argument("dir", type=DIRECTORY, nargs=-1)
@click.option(
    "--keep",
    type=ValueKind("NODE,NODE"),
    multiple=True,
    help="name the nodes that remain in the cluster, each by its address, host, name, id, or the beginning of "
    "its id. You can repeat this option",
)
@click.option(
    "--move",
    type=ValueKind("NODE=ADDRESS"),
    multiple=True,
    help="give a remaining node a new address. You can repeat this option",
)
@click.option("--undo", is_flag=True, help="undo the last recovery of DIR")
@force_option
@yes_option
@dry_run_option
@output_options
@readonly_options
@data_options
def recover(
    call: Call, *directories: str, keep: list[str], move: list[str], undo: bool, force: bool, dry_run: bool
) -> None:
    """Form a new cluster from the remaining nodes, after a majority of the voters has been lost for good.

    Stop all nodes first. Then run this command once, on one machine. DIR is the data directory of a remaining node, or
    a .tar.gz or .tar.zst file of it. Name all data directories that you still have, so that dqshell can use the newest
    data.

    Examples:
      dqshell recover /var/lib/app --keep 10.0.0.1:9001,10.0.0.2:9001
      dqshell recover /var/lib/app --keep 10.0.0.1 --move 10.0.0.1=10.0.9.1:9001
      sudo dqshell -C microk8s recover --keep 10.0.0.1:19001
      dqshell recover --undo /var/lib/app

    For an application on this machine, such as MicroK8s, give -C instead of DIR. dqshell then finds the data directory
    itself.

    Before it changes anything, dqshell contacts the members, to make sure that the cluster is really down. It refuses
    the recovery if the members have a leader, or if a member is running but rejects connections from this machine.

    To practise a recovery while the real cluster keeps running, recover a copy of a data directory, and give the copy
    another address with --move. A node keeps its data when --move changes its address.

    `recover` replaces only one data directory. It does so in a single step, and keeps the old content beside the new
    directory. Afterwards, it prints the steps that remain for you to do. You only have to start the other remaining
    nodes; do not run `recover` on them.
    """
    paths = directories or call.data_directories()
    nodes = [node for part in ",".join(keep).split(",") if (node := part.strip())]
    moves = dict(map(_parse_move, move))
    if undo:
        if nodes or moves or len(paths) > 1:
            raise InterfaceError("--undo takes one directory, and neither --keep nor --move")
        _undo(call, paths[0], dry_run)
        return
    if not nodes:
        raise InterfaceError("name the remaining nodes with --keep NODE,NODE")
    console = call.console
    if not dry_run:
        # An earlier run may have been killed while the directory had another name.
        for directory in paths:
            recover_directory.put_back(directory)
    with find_data(paths) as places:
        homes = [_read_settled(console, place, dry_run) for place in places]
        recovery = _plan(call, homes, nodes, moves, force)
        recovery.answers = _ask_all(call, recovery)
        _show_plan(call, recovery, dry_run)
        refusals = _check_dangers(console, recovery, dry_run, force)
        if dry_run:
            _end_dry_run(call, recovery, refusals)
            return
        recover_directory.check_replaceable(recovery.target.path)
        recovery.outdated_servers = outdated_servers(recovery, call.application, call.environment.variables)
        if recovery.is_written:  # only say again what is left to do
            with suppress(OSError):  # as in `carry_out`, the steps then tell the user how to correct the files
                if recovery.application.has_corrected(recovery.for_the_application):
                    recovery.corrected = []
            call.show(_result(call, recovery, dry_run=False))
            _explain_steps(console, recovery)
        else:
            _carry_out(call, recovery, force)


def _plan(call: Call, homes: list[NodeDirectory], keep: list[str], moves: dict[str, str], force: bool) -> Recovery:
    """Plan the recovery. One that is already written is planned from the old data again, and so has the same steps.

    Any other begins with the directories as they are, except that a recovered archive is recovered anew.
    """
    console = call.console
    context = keep, moves, call.application, installed_version, call.environment.variables
    earlier = [as_before_its_recovery(home, homes, console.progress) for home in homes]
    _check_application(earlier, call.application, force)
    if any(home.recovered_with for home in earlier):
        with suppress(InterfaceError):  # --keep may name an address that only the earlier recovery has given
            if (recovery := plan(earlier, *context)).is_written:
                return recovery
    homes = [
        old if isinstance(old.directory.files, PackedFolder) else home for old, home in zip(earlier, homes, strict=True)
    ]
    for home in homes:
        if home.ends_with_recovery:
            caveat = (
                f"{home.shown} is the result of an earlier recovery, so this one knows only the members that were kept "
                "then. Any nodes that were left out must never start with their old data"
            )
            if home.path and copies_before(home.path):
                undo = shell_command("dqshell", "recover", "--undo", home.shown)
                caveat += f". If the earlier recovery was a mistake, first run:\n  {undo}"
            console.caveat(caveat)
    return plan(homes, *context)


def _end_dry_run(call: Call, recovery: Recovery, refusals: list[str]) -> None:
    """Say whether a real run would go ahead. `refusals`: the dangers that would stop it."""
    if recover_directory.is_mount_point(recovery.target.path):
        refusals.append(f"{recovery.target.shown} is a mount point, which dqshell cannot replace (recover a copy)")
    result = _result(call, recovery, dry_run=True)
    if refusals:
        call.console.caveat(f"a real run would be refused, because {'. Also, '.join(refusals)}")
        result = result.real_run_would("be refused")
    elif recovery.is_written:
        result = result.real_run_would("only repeat the next steps")
    call.show(result)


def _ask_all(call: Call, recovery: Recovery) -> MemberAnswers:
    """Ask at the new addresses, too: the same recovery may have been done on another machine."""
    return _ask(call, recovery.target, [*recovery.before, *recovery.after])


def _ask(call: Call, home: NodeDirectory, members: Sequence[Any]) -> MemberAnswers:
    call.console.flush()  # so that earlier output does not end up on the progress line
    call.console.progress("asking the other members")
    application = application_of(home.owner, home.directory, home.shown, call.application)
    with explained("ask", "the other members"):
        ways = ways_to_members(home.path, application, call.application, call.environment.variables)
        return ask_members(members, ways)


def _result(call: Call, recovery: Recovery, dry_run: bool, kept_as: str | None = None) -> CommandResult:
    shown = recovery.target.shown
    write = f"write {shown} with the data of {recovery.source.shown}, and with the new members"
    left = [] if dry_run else list(next_steps(recovery))
    text = [] if dry_run else step_lines(f"recovered: {shown}", left, call.console)
    return CommandResult.change(
        *text,
        steps=[] if recovery.is_written else [write],
        dry_run=dry_run,
        before=_state(recovery.before),
        after=_state(recovery.after),
        directory=shown,
        kept_as=kept_as,
        losses=list(map(on_one_line, recovery.losses.caveats)),
        next_steps=list(map(str, left)),
    )


def _state(members: Sequence[Any]) -> Row:
    return {"members": [member_fields(one.id, one.address, one.role) for one in members]}


def _show_plan(call: Call, recovery: Recovery, dry_run: bool) -> None:
    """Show the lines of the plan.

    Without -f, they go to stdout in a dry run, and if a person reads both streams. In a real run, that person gets the
    minor lines only with -v. In all other cases, the lines are messages.
    """
    console = call.console
    is_printed = not call.has_format and (dry_run or (console.on_terminal and console.shows_progress))
    for text, urgency in plan_lines(recovery):
        if not is_printed:
            tell = console.caveat if urgency is Urgency.CAVEAT and not dry_run else console.notice
            tell(text)
        elif urgency is Urgency.MINOR and not dry_run:
            console.detail(text)
        else:
            console.tell("notice", text, shown=False)  # for the log
            console.paragraph(text)


def _check_dangers(console: Console, recovery: Recovery, dry_run: bool, force: bool) -> list[str]:
    """Raise Refused if the plan has dangers, unless it is forced.

    A dry run tolerates some dangers (`later`), because people rehearse with a copy while the cluster is in use. Those
    dangers are returned, so that the caller can say that a real run would be refused.
    """
    later = recovery.dangers_of_a_real_run if dry_run and not force else []
    dangers = [danger for danger in recovery.dangers if danger not in later]
    if dangers and not force:
        raise Refused(f"not done: {'. Also, '.join([*later, *dangers])}", advice=_remedy(recovery))
    for danger in dangers:
        console.caveat(f"{'with --force, a real run would go ahead' if dry_run else 'forced'}, although {danger}")
    if dry_run and force and recovery.running and not recovery.is_drill:
        console.caveat("stop all nodes before the real run, because a node that runs during a recovery can lose data")
    return later


def _parse_move(text: str) -> tuple[str, str]:
    """Split a value of --move into the node and its new address. Raises InterfaceError."""
    node, _, address = text.partition("=")
    if not node or not address:
        raise InterfaceError(f"--move: expected NODE=ADDRESS, not {text!r}")
    check_address(address)
    return node, address


def _read(console: Console, place: DataPlace) -> NodeDirectory:
    console.progress(f"reading {place.shown}")
    return read_node_directory(place, console.progress)


def _read_settled(console: Console, place: DataPlace, dry_run: bool) -> NodeDirectory:
    """Read a directory, but first finish an interrupted undo of it, or take back an interrupted recovery.

    An interrupted recovery is taken back because a second one on top of it would know neither the lost members nor the
    losses. It stays if the node has run since then. A dry run changes nothing.
    """
    home = _read(console, place)
    if not place.path or running([home]):  # a tar file or a running node: nothing may be changed
        return home
    if recovered := recover_directory.interrupted_undo(place.path):
        if not dry_run:
            _put_old_back(console, home, recovered)
            console.notice(f"an interrupted undo of {place.shown} is finished now")
            return _read(console, place)  # the application's files may name other members now
        return home
    last = recover_directory.unreported(place.path)  # the last entry of a recovery that never printed its steps
    copies = copies_before(place.path)  # the old directories DIR.before-TIME
    if last != str(home.directory.last.index) or not copies:  # there is none, or the log has grown since
        return home
    console.notice(f"an earlier recovery of {place.shown} was interrupted after it had written the recovered data")
    if dry_run:
        console.notice("a real run first undoes that recovery, so its plan may differ from the plan below")
        return home
    with unchanged([home]):
        console.confirm("Undo the earlier recovery first")
    undone = _as_named(place.shown, _put_old_back(console, home, copies[0]))
    console.notice(f"the earlier recovery is undone; the directory that it wrote is kept as {undone}")
    return _read(console, DataPlace(place.path, place.shown))


def _carry_out(call: Call, recovery: Recovery, force: bool) -> None:
    """Ask for confirmation, write the new directory, and say what is left to do.

    `unchanged` raises Refused if the files change during the question. It is skipped if --force overrides a running
    node, whose files may change at any time.
    """
    console, shown = call.console, recovery.target.shown
    with unchanged(() if force and running(recovery.homes) else recovery.homes):
        console.confirm(f"Recover {shown}")
    # The question may have waited for a long time, so ask the members again. With --yes, there was no question.
    if not call.values["yes"]:
        recovery.answers = _ask_all(call, recovery)
    if not force and (dangers := recovery.dangers):
        raise Refused(f"not done: a node was started in the meantime: {dangers[0]}", advice=_remedy(recovery))
    console.progress("writing and verifying the new directory")
    before = carry_out(recovery)
    if not recovery.is_drill:
        remembered_clusters().end([ServerInfo(one.id, one.address, one.role) for one in recovery.kept])
    call.show(_result(call, recovery, dry_run=False, kept_as=_as_named(shown, before)))
    console.conclude(f"original directory: {_as_named(shown, before)}")
    if recovery.corrected:
        console.notice(f"dqshell has also updated the list of members in {', '.join(recovery.corrected)}")
    _explain_steps(console, recovery)
    _warn_shell(console, before)
    recover_directory.mark_as_reported(recovery.target.path)


def _explain_steps(console: Console, recovery: Recovery) -> None:
    """Add notices about the next steps that were just printed.

    `machine` is set only if the target is a folder of `dqshell archive`, from which a new machine is set up. The
    application PLAIN stands for none that dqshell knows.
    """
    shown, machine = recovery.target.shown, recovery.machine
    places_files = machine is not None and machine.saved is not None and not recovery.is_drill
    if recovery.application is not PLAIN and not recovery.is_drill:
        first = recovery.for_the_application.named(recovery.kept[0])
        console.notice(f"run the commands above on the machine of {first}, unless a step names another machine")
    elif machine and not places_files and os.stat(recovery.target.path).st_uid == 0:
        chown = shell_command("chown", "-R", "USER:", "--", shown)
        console.notice(
            f"the files belong to root; if the node runs as another user, run this before its start:\n  {chown}"
        )


def _undo(call: Call, directory: str, dry_run: bool) -> None:
    """Restore a directory as it was before its last recovery.

    An earlier run may have been interrupted in two ways:

    - It was in the middle of swapping the names of two directories. `put_back` repairs that. A dry run may not, and so
      has to give up on such a directory.
    - It was an undo that had already put the old data back. `recovered` is then the path of the recovered data, and
      this run only finishes that undo, without a question.
    """
    console = call.console
    if not dry_run:
        recover_directory.put_back(directory)
    _check_no_mount_point(directory)
    recovered = recover_directory.interrupted_undo(directory)  # where such an undo has put the recovered data
    copies = copies_before(directory)
    if not (recovered or copies) or (dry_run and recover_directory.is_half_exchanged(directory)):
        raise _nothing_to_undo(directory)
    now = _read(console, DataPlace(directory, directory))
    call.tell(f"now: {now.shown}, {now.position}", wraps=True)
    other = recovered or copies[0]
    shown = _as_named(directory, other)
    old = now if recovered else _read(console, DataPlace(other, shown))
    if recovered:
        call.tell(
            "an earlier undo was interrupted when the old directory was already back in place; this command finishes "
            "that undo",
            wraps=True,
        )
    else:
        call.tell(f"after the undo: {old.position}, with the data that is now kept in {shown}", wraps=True)
    if reasons := running([now]):
        raise Refused(f"not done: a node is running: {reasons[0]}", advice="Stop the node first.")
    # This is no reason to refuse: that cluster may be the old one, to which the undo brings the node back.
    if not recovered and (sign := _ask(call, now, now.directory.members).sign_of_life):
        console.caveat(
            f"the cluster is running: {sign}. The undo changes only this machine. If the other nodes already use the "
            "recovered data, do not start this node after the undo, because its old data must not get into their "
            "cluster"
        )
    loss = "the undo brings back the old data, which lacks all changes made since the recovery"
    result = partial(
        CommandResult.change,
        steps=["finish the interrupted undo" if recovered else f"put {shown} back"],
        dry_run=dry_run,
        before=_state(now.directory.members),
        after=_state(old.directory.members),
        directory=directory,
        kept_as=None,
        losses=[loss],
        next_steps=[],
    )
    if dry_run:
        call.show(result())
        return
    if not recovered:
        console.caveat(loss)
        with unchanged([now, old]):
            console.confirm(f"Undo the recovery of {directory}")
    undone = _put_old_back(console, now, other)
    has_earlier = bool(copies_before(directory))
    state = f"{directory} is in the state before the {'last ' if has_earlier else ''}recovery"
    call.show(result(state, kept_as=_as_named(directory, undone)))
    if has_earlier and old.ends_with_recovery:
        members = listed([member.address for member in old.directory.members])
        console.caveat(
            f"that state is the result of an earlier recovery, which has kept {members}. To undo that recovery, too, "
            "run this command again"
        )
    console.notice(f"the recovered directory is kept as {_as_named(directory, undone)}")
    _warn_shell(console, undone)


def _check_no_mount_point(directory: str) -> None:
    """Raise an error for an undo in a mount point, which only the user's own command can change."""
    if not recover_directory.is_mount_point(directory):
        return
    if older := copies_replaced(directory) or copies_before(directory):
        back = copy_data(older[0], directory, folder_for_replaced(older[0]))
        raise Refused(
            f"{directory} is a mount point, so it cannot be replaced",
            advice="You can copy the old files back by hand, but they lack all changes made since the recovery. To "
            "copy them back, stop the node, and run:\n"
            f"  {back}",
        )


def _nothing_to_undo(directory: str) -> InterfaceError:
    """The error for a directory that has no old version beside it."""
    if recover_directory.is_half_exchanged(directory):
        return InterfaceError(
            f"an earlier run was interrupted while it renamed {directory}",
            advice="A dry run cannot repair the directory. Run the command again without --dry-run.",
        )
    return InterfaceError(
        f"there is no recovery of {directory} to undo. A recovery keeps the old data as "
        f"{os.path.realpath(directory)}.before-TIME, but no directory with such a name was found"
    )


def _put_old_back(console: Console, now: NodeDirectory, before: str) -> str:
    """Put the old directory `before` back, and restore the application's files. Raises Error.

    Returns the path under which the recovered directory is kept.
    """

    def restore_application_files() -> None:
        try:
            now.owner.family.restore_files(now.path, suffix_of(before))
        except OSError as error:
            console.notice(
                f"dqshell could not restore the old list of members in the application's own files: {reason_of(error)}"
            )

    return recover_directory.undo(now.path, before, restore_application_files)


def _as_named(directory: str, path: str) -> str:
    """The path of a neighbouring directory, written in the same way as the user wrote `directory`."""
    parent, name = os.path.split(directory.rstrip("/"))
    neighbour = os.path.basename(path)
    if not neighbour.startswith(f"{name}."):  # the user wrote "." or a link, for example
        return path
    return os.path.join(parent, neighbour)


def _warn_shell(console: Console, old: str) -> None:
    """Warn that a shell whose current directory was replaced is still in the old one."""
    with suppress(OSError):
        if os.path.samefile(os.curdir, old):
            console.notice("your shell is still in the old directory, which was renamed; use cd to enter the new one")


def _remedy(recovery: Recovery) -> str:
    """The advice for a recovery that is refused because of its dangers.

    The first danger that applies decides, in this order:

    1. The cluster still works, so a recovery would split it (`splits_the_cluster`). A cluster whose only member is
       `running` on this machine falls under 3 instead, because it is enough to stop that node.
    2. Members may be running, but cannot be asked (`objection`).
    3. A node is `running` on this machine.
    4. The application does not allow --move. `move_objection` returns the reason, and what to do instead.
    5. The source is damaged.
    """
    if recovery.splits_the_cluster and any(new.address in recovery.answers.answering for _, new in recovery.moved):
        return "If this recovery was already done on another machine, follow the steps that were printed there."
    if recovery.splits_the_cluster and (len(recovery.before) > 1 or not recovery.running):
        return (
            "A recovery would split the cluster in two. Start this node without a recovery. If the node is damaged or "
            "has a new address, replace the node instead. To practise a recovery, use a copy of the directory, and "
            "give the copy an unused address with --move. To recover anyway, first stop the nodes on all machines."
        )
    if recovery.objection and not recovery.splits_the_cluster:
        return (
            f"To see whether the cluster works, {run_health_on(recovery.answers.unusable)}. If it works, do not "
            "recover. If it does not work, stop the nodes on all machines, and run this command again. --force "
            "recovers anyway, but could split the cluster in two."
        )
    if recovery.running and recovery.is_drill:
        return f"If {recovery.target.shown} is a copy that no node uses, add --force."
    if recovery.running:
        risk = "--force recovers anyway, but a node that runs during a recovery may lose or damage data."
        stop = recovery.application.service(recovery.target.path).stop_advice("To stop a node, run on its machine")
        return f"Stop all nodes first. {risk} {stop}".rstrip()
    if recovery.moved and (instead := recovery.application.move_objection(recovery.source.tables)[1]):
        return instead
    if recovery.source.directory.damage:
        inspect = shell_command("dqshell", "inspect", recovery.source.shown)
        return f"--force recovers despite the damage. First see whether the damage has a better remedy:\n  {inspect}"
    return "--force recovers anyway."


def _check_application(homes: Sequence[NodeDirectory], cluster: str | None, force: bool) -> None:
    """Raise Refused for an application that keeps its members elsewhere, too.

    If it has a recovery command of its own, that must be used, even with --force. Only an archive is exempt, because
    that command cannot read one. Any other objection of the application gives way to --force.
    """
    newest = max(homes, key=lambda home: election_rank(home.directory))
    application = application_of(newest.owner, newest.directory, newest.shown, cluster)
    problem = (
        f"not done: {newest.shown} belongs to an application that keeps its own list of members. A recovery by "
        "dqshell would leave the lost members in that list"
    )
    if not newest.archived and (command := application.recover_command(newest.path)):
        raise Refused(
            problem,
            advice=f"Use the application's own recovery command, on the machine with the newest data:\n  {command}",
        )
    if not force and (advice := application.recovery_objection()):
        raise Refused(problem, advice=advice)
