"""Put the plan of a recovery into words, for the user who must confirm it.

The lines say which data is used, who the new members are, what is written and what may be lost. Then come the doubts,
which are warnings about the other machines, and no reason to refuse the recovery. Each line has an Urgency, by which
the command decides where to show it.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum, auto

from ...wire.messages import ROLE_NAMES, SPARE
from ...wording import listed
from .app_files import JOIN
from .data_owner import INFO
from .recovery import Recovery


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
        yield f"left out: {left_out}", Urgency.MAJOR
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
