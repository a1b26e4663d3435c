"""Advise what to do about members that take no part in the cluster, unless a problem of `health` already says it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ...driver.routing.absent import run_health_on
from ...system.shell_command import shell_command
from .agreement import leaders
from .node import Node, View


def hint_for(view: View, problems: Sequence[str]) -> str:
    """The advice that none of these problems has, in whole sentences; "" if there is none."""
    hints = [hint for hint in _hints(view, problems) if hint]
    return " ".join(hint for hint in hints if not any(hint.removesuffix(".") in problem for problem in problems))


def _hints(view: View, problems: Sequence[str]) -> Iterator[str]:
    if not any(node.is_online for node in view.nodes):
        if view.about_silence:
            yield view.how_to_connect
    elif view.authority is None:
        yield view.absent(view.nodes).beside_empty_nodes([node.address for node in view.nodes if node.is_online])
    elif view.majority_answers and view.unreached_leader is None:
        yield view.about_silence
    if view.leader_is_confirmed:
        yield from _about_several_clusters(view)
        yield from _about_the_gone(view, problems)
    elif view.absent(view.nodes).rejecting:
        yield _if_this_member_was_removed(view)
    yield _about_the_service(view)


def _about_several_clusters(view: View) -> Iterator[str]:
    others = [node.address for node in leaders(view) if node.is_replaced]
    if others:
        yield (
            "Neither cluster gets the writes of the other, so stop the programs that write. To see how to keep one "
            f"cluster, {run_health_on(others)}, with --directory unless -C names an application."
        )


def _about_the_gone(view: View, problems: Sequence[str]) -> Iterator[str]:
    """Nothing tells whether a member comes back. But one whose node answers anything, or is busy, is not gone."""
    members = [node for node in view.nodes if node.role is not None]
    absent = view.absent(members)
    gone = {*absent.down, *absent.silent}.difference(absent.accepting)
    elsewhere = [one for one in absent.down if not any(f"node of this machine, {one}," in text for text in problems)]
    if elsewhere:
        yield f"To see why a node is down, {run_health_on(elsewhere)}."
    for node in members:
        if node.address in gone:
            yield f"If {node.address} is gone for good, {_how_to_remove(node, view)}."


def _how_to_remove(node: Node, view: View) -> str:
    application = view.application
    if application is not None:
        command = application.remove_command(view.names().get(node.address, ""), node.address, is_lost=True)
        if command:
            return application.how_to_run(f"`{command}`", "one of the other members")
        if application.manages:
            return f"remove it with the commands of {application.title}"
    return f"run `{shell_command('dqshell', 'remove', node.address)}` on this machine, and add a new node"


def _if_this_member_was_removed(view: View) -> str:
    application = view.application
    if application is None or not application.home:  # otherwise, this machine is known to be a member
        return ""
    service = application.service(application.home)
    how_to_stop = f", with `{service.stop}`" if service.stop else ""
    return (
        f"Only if the others no longer list this member, stop it on this machine{how_to_stop}. Then do not start it "
        f"with this data again, but let it join as a new member. {service.stop_effect}"
    ).rstrip()


def _about_the_service(view: View) -> str:
    """The command for a problem that advises a restart or a recovery. The obvious one may hang, or stop workloads."""
    application = view.application
    if application is None or not application.home:  # which tells how it is installed
        return ""
    service = application.service(application.home)
    online = [node for node in view.nodes if node.is_online]
    if service.restart and any(node.restart_reason for node in online):
        return f"A restart needs no reboot. {service.restart_advice('On the machine of the node, run')}"
    may_need_recovery = view.authority is not None and not view.majority_answers and view.unreached_leader is None
    if service.stop and may_need_recovery and not view.absent(view.voters).about_those_not_down():
        stop = service.stop_advice("To stop a node, run on its machine")
        return f"Stop the remaining nodes only for a recovery. {stop}"
    return ""
