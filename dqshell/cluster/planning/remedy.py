"""Find the repair that would make a refused plan safe, by checking the plan again as if that repair were done.

With three voters, of which 10.0.0.3:9001 is down, a drain of 10.0.0.2:9001 is refused, because the quorum would be lost
once that node goes down, too. `remedy` marks 10.0.0.3:9001 as online in a copy of the members, and makes the plan
again. That plan has no dangers, so the advice is "Start 10.0.0.3:9001 first."

_CURES lists the possible repairs. All combinations of those that apply are tried, the smallest first.

A member is `drained_here` if this user has drained it on this machine, and its `marker`
is its drain marker, which it loses when it restarts. `plan.leaves` is the id of the member that goes down after the
steps, and `plan.again(members)` makes the same plan for other members.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from itertools import combinations
from typing import NamedTuple

from ...driver import VOTER
from ...driver.routing.advice.absent import Presence
from ...wording import listed
from ..status.quorum import Member
from .plan import AddStep, Members, Plan


class _Action(NamedTuple):
    """Something that the user can do. `text` has {} for the `addresses`. See _Cure for the rest."""

    text: str
    effect: Callable[[Members], Members]
    addresses: Sequence[str] = ()
    takes_down: bool = False

    def in_words(self, before: _Action | None) -> str:
        if len(self.addresses) == 1 and before is not None and before.addresses == self.addresses:
            return self.text.format("it")
        in_turn = " (one at a time)" if self.takes_down and len(self.addresses) > 1 else ""
        return self.text.format(listed(self.addresses) + in_turn) if self.addresses else self.text


class _Cure(NamedTuple):
    """The action for the members that have one kind of trouble.

    `concerns` tells whether a member has that trouble, and `text` has {} for the addresses of those that do. `cured`
    returns such a member as it is afterwards, or None if the action removes it.
    """

    text: str
    concerns: Callable[[Member], bool]
    cured: Callable[[Member], Member | None]
    takes_down: bool = False  # the action stops members that still count for the quorum, so it goes one at a time

    def effect(self, members: Members) -> Members:
        after = [self.cured(one) if self.concerns(one) else one for one in members]
        return [one for one in after if one is not None]


def _undrained(member: Member) -> Member:
    return member.changed(drained=False)


def _has(presence: Presence) -> Callable[[Member], bool]:
    return lambda member: member.presence is presence


def _online(member: Member) -> Member:
    return member.changed(presence=Presence.ONLINE)


_CURES = (
    _Cure("start {}", _has(Presence.DOWN), _online),
    _Cure("get {} to answer", _has(Presence.SILENT), _online),
    _Cure("find out why dqshell cannot talk to {}", _has(Presence.UNUSABLE), _online),
    _Cure("fix the network between the leader and {}", _has(Presence.CUT_OFF), _online),
    _Cure("restart {}", lambda one: one.needs_restart, lambda one: one.changed(needs_restart=False), takes_down=True),
    # A node that still has its drain marker may be shutting down. To undrain it would only hide that.
    _Cure("let the maintenance of {} end", lambda one: one.drained_by_others, _undrained),
    _Cure(
        "restart and undrain {}", lambda one: one.marker is not None and one.drained_here, _undrained, takes_down=True
    ),
    _Cure("undrain {}", lambda one: one.drained and one.marker is None, _undrained),
    _Cure("remove {} from the cluster", _has(Presence.REPLACED), lambda _: None),
)
_ANOTHER_VOTER = _Action("add another voter", lambda members: [*members, Member(0, "", VOTER)])


def remedy(plan: Plan) -> str:
    """The fewest actions after which the plan would be safe, as advice; "" if none helps."""
    for step in plan.steps:
        if isinstance(step, AddStep) and not step.newcomer.online:
            return f"Start {step.address} first." if step.presence is Presence.DOWN else step.newcomer.how_to_get_back
    chosen = _fewest_actions(plan)
    if not chosen:
        return ""
    text = " and ".join(map(_Action.in_words, chosen, [None, *chosen]))
    voters = _voters_that_matter(plan)
    if any(one.drained_by_others for one in voters):
        text = f"wait, and {text}"
    advice = f"{text[0].upper()}{text[1:]} first."
    if any(one.presence is Presence.SILENT for one in voters):
        advice += " A silent node may be busy or frozen, so wait for it, or restart it."
    return advice


def lacks_voters(plan: Plan) -> bool:
    """Whether a refused plan needs more voters: there are fewer than three, and repairing those is not enough.

    `_fewest_actions` then finds nothing, or needs another voter. It is false for a plan that adds a node.
    """
    if sum(one.role == VOTER for one in plan.before) >= 3 or any(isinstance(step, AddStep) for step in plan.steps):
        return False
    chosen = _fewest_actions(plan)
    return not chosen or _ANOTHER_VOTER in chosen


def _fewest_actions(plan: Plan) -> Sequence[_Action]:
    voters = _voters_that_matter(plan)
    actions = [
        _Action(cure.text, cure.effect, concerned, cure.takes_down)
        for cure in _CURES
        if (concerned := [one.address for one in voters if cure.concerns(one)])
    ]
    # A new voter takes a new machine, so all else is tried before.
    tries = [*_subsets(actions), *_subsets([*actions, _ANOTHER_VOTER])]
    return next((subset for subset in tries if _makes_safe(subset, plan)), ())


def voters_in_the_way(plan: Plan) -> list[Member]:
    """The absent voters, if the plan promotes a node and would be safe once they are removed; otherwise none.

    They may be gone for good. Silent voters count, because a machine that is switched off is silent. Drained voters do
    not count, because they are expected back.
    """
    absent = [one for one in plan.before if one.presence in (Presence.DOWN, Presence.SILENT) and not one.drained]
    gone = [one for one in absent if one.role == VOTER and one.id != plan.leaves]
    remaining = [one for one in plan.before if one not in gone]
    return gone if plan.new_voters and not plan.again(remaining).dangers else []


def _voters_that_matter(plan: Plan) -> list[Member]:
    """The members that vote before or during the plan, except for the member that goes down after it."""
    promoted = {one.id for one in plan.new_voters}
    voters = [one for one in plan.before if one.role == VOTER or one.id in promoted]
    return [one for one in voters if one.id != plan.leaves]


def _subsets(actions: Sequence[_Action]) -> Iterator[Sequence[_Action]]:
    """The smallest first."""
    for count in range(len(actions) + 1):
        yield from combinations(actions, count)


def _makes_safe(actions: Sequence[_Action], plan: Plan) -> bool:
    members: Members = plan.before
    for action in actions:
        members = action.effect(members)
    return not plan.again(members).dangers
