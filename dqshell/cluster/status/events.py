"""Compare one view of a cluster with the next, and describe what has changed. Needs no clock and no connection.

`nodes --watch` probes the cluster at intervals, and hands each View (the answers of all nodes) to `ClusterWatch.see`.
That returns the changes since the last View, as events such as these:

    node_lost       10.0.0.1:9001 does not answer: (the reason)
    leader_changed  no leader; it was 10.0.0.1:9001
    leader_changed  10.0.0.2:9001 leads, after 3.0 s without a leader

A voter also counts as lost if it is "cut off": it answers, but has not named the leader for two seconds.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

from .cluster_view import View
from .poller import LEARN_LEADER_SECONDS

JOINED, LEFT, ROLE = "node_joined", "node_left", "role_changed"
LOST, BACK = "node_lost", "node_back"
LEADER = "leader_changed"


@dataclass(eq=False)
class ClusterEvent:
    """A change from `before` to `after`. What these two hold depends on the `kind`:

        JOINED, LEFT, ROLE  roles
        LOST, BACK          the reason why the node does not answer, or does not count as a voter
        LEADER              addresses; None while there is no leader

    `node` is an address, and None for LEADER. `text` says the same in words.
    """

    kind: str
    node: str | None
    before: str | None
    after: str | None
    text: str

    def __str__(self) -> str:
        return self.text


class _Loss(NamedTuple):
    """Why a node counts as lost: it does not answer, or it is cut off."""

    reason: str
    is_cut_off: bool = False


class ClusterWatch:
    """Remembers the last view of a cluster, and turns the differences in the next one into events.

    It knows nothing before the first view, so for that view, it reports everything as an event.
    """

    def __init__(self) -> None:
        self.roles: dict[str, str] = {}  # of members, by address
        self.leader: str | None = None
        self._lost: dict[str, _Loss] = {}  # the nodes that counted as lost in the last view, by address
        self._cut_off: dict[str, float] = {}  # since when voters have not named the leader
        self._leaderless: float | None = None  # since when there has been no leader

    def state(self) -> dict[str, object]:
        """What is known now, for `restore` in another process."""
        errors = {address: loss.reason for address, loss in self._lost.items()}
        cut_off = [address for address, loss in self._lost.items() if loss.is_cut_off]
        return {"version": 1, "roles": self.roles, "leader": self.leader, "errors": errors, "cut_off": cut_off}

    def restore(self, state: Mapping[str, Any]) -> None:
        """Continue from an earlier `state`, or from nothing if it is empty. Raises KeyError, TypeError, ValueError."""
        if not state:
            return
        if state["version"] != 1:
            raise ValueError("another version")
        # Read all of it first, so that a damaged state changes nothing.
        roles = dict(state["roles"])
        leader = state["leader"]
        errors = dict(state["errors"])
        cut_off = list(state.get("cut_off", ()))  # the files of earlier dqshell versions lack this key
        self.roles = roles
        self.leader = leader
        self._lost = {address: _Loss(text, address in cut_off) for address, text in errors.items()}

    def see(self, view: View, now: float) -> list[ClusterEvent]:
        """The differences from the last view, in the order in which to report them.

        `now`: the time of the view, in seconds.
        """
        return [*self._members(view), *self._answers(view, now), *self._leadership(view, now)]

    def leaderless(self, now: float) -> float:
        """How many seconds there has been no leader."""
        if self.leader is not None or self._leaderless is None:
            return 0.0
        return now - self._leaderless

    def _members(self, view: View) -> list[ClusterEvent]:
        """The events for members that have joined or left, or have another role.

        Only a leader changes the membership, and the lists of other nodes may be old. So a view without a leader is
        ignored, unless no members are known yet.
        """
        roles = {node.address: node.role_name for node in view.nodes if node.role_name is not None}
        if not roles or (view.leader is None and self.roles):
            return []
        before, self.roles = self.roles, roles
        events = []
        for address in {**before, **roles}:
            old, new = before.get(address), roles.get(address)
            if old is None:
                events.append(ClusterEvent(JOINED, address, None, new, f"{address} is a member: {new}"))
            elif new is None:
                events.append(ClusterEvent(LEFT, address, old, None, f"{address} is no longer a member; it was {old}"))
            elif old != new:
                events.append(ClusterEvent(ROLE, address, old, new, f"{address} is {new} now; it was {old}"))
        return events

    def _answers(self, view: View, now: float) -> list[ClusterEvent]:
        """The events for nodes that are newly lost, or back."""
        lost = {node.address: _Loss(node.error.message) for node in view.nodes if node.error is not None}
        lost.update(self._not_following(view, now))
        before, self._lost = self._lost, lost
        events = []
        asked = {node.address: node for node in view.nodes}
        for address, loss in lost.items():
            if address not in before:
                what = loss.reason if loss.is_cut_off else f"{asked[address].absence}: {loss.reason}"
                events.append(ClusterEvent(LOST, address, None, loss.reason, f"{address} {what}"))
        for address, loss in before.items():
            if address not in lost and address in asked:  # a node that was removed is not back
                what = "follows the leader" if loss.is_cut_off else "answers"
                events.append(ClusterEvent(BACK, address, loss.reason, None, f"{address} {what} again"))
        return events

    def _not_following(self, view: View, now: float) -> dict[str, _Loss]:
        """The voters that answer, and count as lost all the same, because they do not name the leader.

        A voter becomes lost after it has not named the present leader for LEARN_LEADER_SECONDS. A voter that is lost
        already stays lost until it names the leader. There is one exception while the cluster has no leader to name: a
        voter that was lost because it did not answer is back as soon as it answers.
        """
        cut_off = view.cut_off
        # Without a leader, no voter can name one, so that time does not count.
        self._cut_off = {node.address: self._cut_off.get(node.address, now) for node in cut_off if view.leader}
        found = {}
        for node in cut_off:
            earlier = self._lost.get(node.address)
            if earlier is not None and (earlier.is_cut_off or view.leader):
                found[node.address] = earlier
            elif now - self._cut_off.get(node.address, now) >= LEARN_LEADER_SECONDS:
                found[node.address] = _Loss(f"answers, but {node.said}", is_cut_off=True)
        return found

    def _leadership(self, view: View, now: float) -> list[ClusterEvent]:
        leader = view.leader.address if view.leader else None
        before, self.leader = self.leader, leader
        seconds = None if self._leaderless is None else now - self._leaderless
        if leader is not None:
            self._leaderless = None
        elif self._leaderless is None:
            self._leaderless = now
        if leader == before:
            return []
        if leader is None:
            unreached = view.out_of_reach()
            text = unreached.message if unreached else f"no leader; it was {before}"
        elif before is not None:
            text = f"leadership moved from {before} to {leader}"
        elif seconds is not None:
            text = f"{leader} leads, after {seconds:.1f} s without a leader"
        else:
            text = f"{leader} leads"
        return [ClusterEvent(LEADER, None, before, leader, text)]
