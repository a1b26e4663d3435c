"""Compare one view of a cluster with the next, and describe what has changed. Needs no clock and no connection."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from .node import View

JOINED, LEFT, ROLE = "node_joined", "node_left", "role_changed"
LOST, BACK = "node_lost", "node_back"
LEADER = "leader_changed"

_CUT_OFF = "answers, but "
_HEARD = 2.0  # seconds for a voter to hear of a new leader

_TEXTS = {
    JOINED: "{node} is a member: {after}",
    LEFT: "{node} is no longer a member; it was {before}",
    ROLE: "{node} is {after} now; it was {before}",
    LOST: "{node} does not answer: {after}",
    BACK: "{node} answers again",
}


@dataclass(eq=False)
class ClusterEvent:
    """A change from `before` to `after`.

        JOINED, LEFT, ROLE  roles
        LOST, BACK          the reason why the node does not answer, or does not count as a voter
        LEADER              addresses; None while there is no leader

    `node` is an address, or None for LEADER. `seconds`: how long there was no leader before, if known.
    `unreached`: the sentence for a leader that is gone only for this machine.
    """

    kind: str
    node: str | None
    before: str | None
    after: str | None
    seconds: float | None = None
    unreached: str = ""

    def __str__(self) -> str:
        if self.kind == LOST and str(self.after).startswith(_CUT_OFF):
            return f"{self.node} {self.after}"
        if self.kind == BACK and str(self.before).startswith(_CUT_OFF):
            return f"{self.node} follows the leader again"
        if self.kind != LEADER:
            return _TEXTS[self.kind].format(**vars(self))
        if self.after is None and self.unreached:
            return self.unreached
        if self.after is None:
            return f"no leader; it was {self.before}"
        if self.before is not None:
            return f"leadership moved from {self.before} to {self.after}"
        return f"{self.after} leads" + (
            f", after {self.seconds:.1f} s without a leader" if self.seconds is not None else ""
        )


class Watch:
    """The known state of a cluster. It is empty before the first view, which therefore reports everything as an
    event."""

    def __init__(self) -> None:
        self.roles: dict[str, str] = {}  # of members, by address
        self.leader: str | None = None
        self._errors: dict[str, str] = {}  # of nodes that did not answer the last time
        self._cut_off: dict[str, float] = {}  # since when voters have not named the leader
        self._leaderless: float | None = None  # since when there has been no leader

    def state(self) -> dict[str, object]:
        """What is known now, for `restore` in another process."""
        return {"version": 1, "roles": self.roles, "leader": self.leader, "errors": self._errors}

    def restore(self, state: Mapping[str, Any]) -> None:
        """Continue from an earlier `state`, or from nothing if it is empty. Raises KeyError, TypeError, ValueError."""
        if state:
            if state["version"] != 1:
                raise ValueError("another version")
            roles, errors = dict(state["roles"]), dict(state["errors"])
            self.roles, self.leader, self._errors = roles, state["leader"], errors

    def see(self, view: View, now: float) -> list[ClusterEvent]:
        """The differences from the last view, in the order in which to report them.

        `now`: the time of the view, in seconds.
        """
        return [*self._members(view), *self._answers(view, now), *self._leadership(view, now)]

    def leaderless(self, now: float) -> float:
        """How many seconds there has been no leader."""
        return now - self._leaderless if self.leader is None and self._leaderless is not None else 0.0

    def _members(self, view: View) -> list[ClusterEvent]:
        """Only a leader changes the membership. Without one, the lists of other nodes may be old."""
        roles = {node.address: node.role_name for node in view.nodes if node.role_name is not None}
        if not roles or (view.leader is None and self.roles):
            return []
        before, self.roles = self.roles, roles
        events = []
        for address in [*before, *(address for address in roles if address not in before)]:
            was, now = before.get(address), roles.get(address)
            if was != now:
                events.append(ClusterEvent(JOINED if was is None else LEFT if now is None else ROLE, address, was, now))
        return events

    def _answers(self, view: View, now: float) -> list[ClusterEvent]:
        errors = {node.address: node.error.message for node in view.nodes if node.error is not None}
        cut_off = view.cut_off
        self._cut_off = {node.address: self._cut_off.get(node.address, now) for node in cut_off if view.leader}
        for node in cut_off:
            earlier = self._errors.get(node.address, "")
            if earlier.startswith(_CUT_OFF) or (earlier and view.leader):  # it is back only when it follows
                errors[node.address] = earlier
            elif now - self._cut_off.get(node.address, now) >= _HEARD:
                errors[node.address] = f"{_CUT_OFF}{node.said}"
        seen = {node.address for node in view.nodes}
        before, self._errors = self._errors, errors
        lost = [address for address in errors if address not in before]
        back = [address for address in before if address not in errors and address in seen]
        return [
            *(ClusterEvent(LOST, address, None, errors[address]) for address in lost),
            *(ClusterEvent(BACK, address, before[address], None) for address in back),
        ]

    def _leadership(self, view: View, now: float) -> list[ClusterEvent]:
        leader = view.leader.address if view.leader else None
        before, self.leader = self.leader, leader
        seconds = None if self._leaderless is None else now - self._leaderless
        self._leaderless = None if leader is not None else self._leaderless or now
        if leader == before:
            return []
        event = ClusterEvent(LEADER, None, before, leader, seconds)
        if error := view.out_of_reach():
            event.unreached = error.message
        return [event]
