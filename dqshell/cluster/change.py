"""Carry out a plan: check each step again, send it to the leader, and see in the list of members that it is done.

A step describes the result, so it is safe to repeat: if an answer is lost, the members show whether the step took
effect, and it is sent again only if not. The list of a leader that a majority of the voters names is complete.
"""

from __future__ import annotations

from time import monotonic

from ..driver import SPARE, VOTER, Connection, Listener, ServerInfo
from ..driver.quirks.releases import REFUSES_LARGE_MESSAGES, identify
from ..errors import (
    Abandoned,
    AdministrationFailed,
    Cancelled,
    DatabaseError,
    Error,
    Interrupted,
    MembershipChanging,
    NoLeader,
    OperationalError,
    OutcomeUnknown,
    Refused,
    TimedOut,
)
from ..system.shell_command import shell_command
from . import transfer
from .health import answering, for_a_majority, leaders, several_clusters
from .node import Node, View
from .plan import AddStep, AssignStep, Plan, TransferStep, after_steps, best_leader
from .probe import Poller, look
from .quorum import Standing
from .quorum_check import ProofStep, prove_without
from .target import Target

_TRANSFER = (
    "While the leader waits for a spare to catch up, for up to a minute, it accepts no other change. Transferring the "
    "leadership ends the wait."
)

_NO_CONNECTION = "no connection to remote server available"

# libraft's messages if it refuses a change before it writes to the log (raft_strerror). For an unknown node, the
# message depends on the version. After other failures, such as a full disk, the next leader may have the change.
_REFUSALS = frozenset(
    (
        "server ID is not valid",
        "server ID already in use",
        "server address already in use",
        "server role is not valid",
        _NO_CONNECTION,
    )
)


def carry_out(plan: Plan, target: Target, listener: Listener, *, force: bool = False) -> bool:
    """Do all steps. Each may take `target.wait` seconds, or longer if nodes that were asked in time take longer to
    answer. The listener hears about each step. Returns False if a proof failed, and `force` went on without it.

    Raises Refused before the first step if it has become dangerous (unless `force`), and PartlyDone before a later one;
    OperationalError if the leader rejected a request; TimedOut; NoLeader; OutcomeUnknown if the result of a step cannot
    be found out.
    """
    everyone = target.reached_through([*(member.address for member in plan.before), *target.addresses])
    is_proven = True
    for number, (step, planned) in enumerate(zip(plan.steps, plan.states[1:], strict=True)):
        begun = monotonic()
        done = str(step)
        try:
            if isinstance(step, ProofStep):
                is_proven, done = _prove(step, everyone, listener, force)
            elif isinstance(step, TransferStep):
                leader = _move(step, everyone, listener)
                if leader != step.address:
                    done = f"{leader} leads"
            else:
                _hand_over(step, everyone, listener)
                _Change(step, everyone, listener, None if force else Standing(planned)).carry_out()
        except (Error, Cancelled) as error:
            steps = [str(step) for step in plan.steps]
            raise after_steps(error, steps[:number], steps[number:]) from None
        listener.notice(f"done after {monotonic() - begun:.2f} s: {done}")
    return is_proven


def _prove(step: ProofStep, target: Target, listener: Listener, force: bool) -> tuple[bool, str]:
    """Returns whether the proof succeeded, and what was done. Raises Refused if it did not, unless `force`."""
    try:
        return True, prove_without(step, target, listener)
    except Refused as error:
        if not force:
            raise
        listener.notice(f"forced, although {error.message.removeprefix('not done: ')}")
        return False, f"{_move(step, target, listener)} leads"


def survey(target: Target, listener: Listener, patient: bool = False) -> View:
    """The cluster, with a leader that a majority of the voters names. Waits for an election that may be in progress.

    Raises NoLeader. If no majority answers, that happens immediately, unless `patient`, because it may come back.
    Raises Refused if the addresses belong to several clusters.
    """
    clock = Poller(target, listener)
    view = clock.settled(clock.look())
    if not view.leader_is_confirmed and not view.majority_answers:
        view = look(target.addresses, target.network, listener=listener)  # now give slow nodes their full time
    while error := view.out_of_reach():  # only time tells that from a leader that has just failed
        if not clock.keep_waiting(error.message):
            raise error
        view = clock.settled(clock.look())
    listener.waiting("")
    if not view.leader_is_confirmed and not view.majority_answers and not patient:
        if not view.voters:
            raise NoLeader(view.no_members, view.report())
        advice = f"Nothing can be changed without a majority of the voters: {for_a_majority(view)}."
        raise NoLeader(str(answering(view)), view.report(), advice=advice)
    if not view.leader_is_confirmed:
        view = clock.look_with_leader()
    _check_that_one_is_meant(view, target)
    return view


def _check_that_one_is_meant(view: View, target: Target) -> None:
    """Raise Refused if nodes of two clusters were named. The first may still list a node that was recovered alone; that
    node counts only if it was named, too."""
    meant = {node.named_leader for node in view.nodes if node.address in target.addresses}
    leading = leaders(view)
    if any(node.address in meant and not node.is_leader for node in leading):
        choices = " or ".join(shell_command("-s", node.address) for node in leading)
        raise Refused(
            f"not done: {several_clusters(view)}, and you have named nodes of both",
            advice=f"Name nodes of only one cluster: {choices}.",
        )


def wait_until_followed(address: str, target: Target, listener: Listener) -> None:
    """Wait until the node at `address` answers, follows the leader that a majority has, and lists the same members.

    Raises TimedOut, NoLeader, Refused (it is no longer a member).
    """
    clock = Poller(target, listener)
    while True:
        view = clock.look_with_leader()
        node = next((found for found in view.nodes if found.address == address), None)
        if node is None or node.role is None:
            raise Refused(f"{address} is no longer a member of this cluster")
        said = str(node.error) if node.error else _disagreement(node, view)
        if not said:
            return
        if not clock.keep_waiting(f"{address}: {said}"):
            raise TimedOut(f"after {target.wait:g} s {address} is not back: {said}", advice="--wait allows more time.")


class _Change:
    """One step in progress. `planned`: the expected state of the cluster after it; None if that does not matter."""

    def __init__(
        self, step: AssignStep | AddStep, target: Target, listener: Listener, planned: Standing | None
    ) -> None:
        self._step = step
        self._target = target
        self._listener = listener
        self._planned = planned
        self._clock = Poller(target, listener)
        self._accepted = False  # whether a leader has confirmed the step
        self._doubt: OutcomeUnknown | None = None  # why an earlier request may still take effect
        self._cause: Error | None = None  # the error of the last request
        self._outdated = ""  # the leader's address, if most voters list other members than it does

    def carry_out(self) -> None:
        try:
            while not self._is_applied(view := self._look()):
                assert view.leader is not None
                # The next leader may lack what this one has accepted, permanently (libraft before 0.18,
                # appendFollowerCb).
                is_taken = self._accepted and self._step.is_done(_roles(view.leader.members))
                # A change is applied to the leader's own list. If an earlier change is missing there, the new one would
                # undo it.
                self._outdated = "" if _is_shared(view, self._step.id) else view.leader.address
                if not is_taken and not self._outdated:
                    self._judge(view)
                    self._request(view)
                if not self._clock.keep_waiting(f"waiting: {self._step}") and not self._is_applied(self._look()):
                    raise self._timed_out()
        except Cancelled:
            kind = Abandoned if self._may_happen else Interrupted
            raise kind(f"interrupted: {self._step}; {self._progress()}", advice="Check the nodes.") from None
        self._listener.waiting("")
        if self._doubt:
            self._listener.notice(f"it took effect: {self._step}")

    @property
    def _may_happen(self) -> bool:
        """Whether a request may take effect later. The members cannot deny it: until another change succeeds, the next
        leader may still have the request in its log."""
        return self._accepted or self._doubt is not None

    def _look(self) -> View:
        try:
            return self._clock.look_with_leader()
        except NoLeader as error:
            if self._may_happen:
                advice = "Check the nodes when there is a leader again."
                raise self._unknown(f"and there is {error.message}", advice) from None
            raise

    def _is_applied(self, view: View) -> bool:
        """Whether the leader and a majority of the voters list the result."""
        assert view.leader is not None
        listing = [node for node in view.voters if self._step.is_done(_roles(node.members))]
        return self._step.is_done(_roles(view.leader.members)) and len(listing) >= view.quorum

    def _judge(self, view: View) -> None:
        """Check whether the step is still safe. Somebody else may have changed the cluster, or a node may have died."""
        if self._planned is None:
            return
        dangers = self._step.dangers(view.members())
        now, after = Standing(view.members()), Standing(self._step.applied(view.members()))
        if after.voters < now.voters and after.tolerates < self._planned.tolerates:
            dangers.append(f"that would tolerate fewer failures than planned: {after}")
        if dangers and self._may_happen:
            raise self._unknown(f"not retried, because {'; '.join(dangers)}")
        if dangers:
            raise Refused(
                f"not done: {self._step}: {'; '.join(dangers)}",
                advice="The cluster has changed since this was planned. Check the nodes, then try again.",
            )

    def _request(self, view: View) -> None:
        """Send the request to the leader, and note the answer."""
        assert view.leader is not None
        address = view.leader.address
        if self._doubt:
            self._listener.notice(f"no effect so far, retrying: {self._step}")
        try:
            with self._target.network.connect(address) as connection:
                if _roles(connection.cluster()) != _roles(view.leader.members):
                    return  # somebody else was faster, so the check was made for another state
                try:
                    _send(connection, self._step, max(round(self._clock.left, 1), self._target.network.timeout))
                    self._accepted, self._doubt, self._cause = True, None, None
                except Cancelled:
                    raise Abandoned(
                        f"interrupted while {address} was about to {self._step}",
                        advice="Check the nodes: it may have.",
                    ) from None
        except Abandoned:
            raise
        except DatabaseError as error:
            self._cause = error
            is_unknown_node = isinstance(self._step, AssignStep) and self._step.id not in _roles(view.leader.members)
            if not isinstance(error, AdministrationFailed) or not (is_unknown_node or error.message in _REFUSALS):
                if isinstance(error, OutcomeUnknown):
                    self._doubt = error
                    self._listener.notice(f"{address}: {error.message}; looking at the members for the outcome")
                return
            if self._is_applied(self._look()):
                return
            if not self._may_happen:
                raise OperationalError(
                    f"{address} did not {self._step}: {error.message}; it did not take effect",
                    code=error.code,
                    advice=self._about_the_data() if error.message == _NO_CONNECTION else None,
                ) from None
            raise self._unknown(f"another attempt failed: {address}: {error.message}") from None

    def _timed_out(self) -> Error:
        message = f"not done after {self._clock.elapsed:.0f} s: {self._step}; {self._progress()}"
        advice = "Check the nodes before you try again; --wait allows more time."
        if isinstance(self._step, AssignStep) and self._step.role == VOTER:
            advice += f" {self._about_the_data()} {_TRANSFER}"
        elif isinstance(self._cause, MembershipChanging):
            advice += f" {_TRANSFER}"
        if self._outdated:
            advice = f"If `dqshell nodes` goes on saying so: transfer the leadership to another voter. {advice}"
        return (type(self._doubt) if self._doubt else TimedOut)(message, advice=advice)

    def _about_the_data(self) -> str:
        """Why a node may never get its data."""
        text = (
            "The leader must reach the node, and send it all databases. That never works if the node was added with "
            "another id than it runs with: then remove it."
        )
        try:
            with self._target.network.connect(self._step.address, 1.0) as connection:
                may_refuse = identify(connection).may(REFUSES_LARGE_MESSAGES)
        except Error:
            return text
        return f"{text} With dqlite 1.18.7 or later, it refuses more than 500 MiB." if may_refuse else text

    def _unknown(self, why: str, advice: str = "Check the nodes.") -> OutcomeUnknown:
        """The error if we give up although the step may still happen."""
        kind = type(self._doubt) if self._doubt else OutcomeUnknown
        return kind(f"{self._step}: {self._progress()}; {why}", advice=advice)

    def _progress(self) -> str:
        if self._accepted:
            return "the leader had accepted it"
        if self._doubt:
            return f"{self._doubt.message}, and it may still happen"
        if isinstance(self._cause, MembershipChanging):
            return "another change is under way, and this one has not begun"
        if self._cause is None and self._outdated:
            return f"it was not sent, because most voters list other members than {self._outdated}, which leads"
        return f"it was not done: {self._cause.message}" if self._cause else "it was not sent"


def _hand_over(step: AssignStep | AddStep, target: Target, listener: Listener) -> None:
    """Move the leadership away from a node that is about to lose its vote.

    The plan contains a step for that, unless the node became the leader after the plan was made.
    """
    if isinstance(step, AssignStep) and step.role != VOTER:
        view = Poller(target, listener).look_with_leader()
        heir = best_leader(view.members(), {step.id})
        if view.leader is not None and view.leader.id == step.id and heir is not None:
            first = TransferStep(heir.id, heir.address, step.id)
            what_then = transfer.consequence(step.address, target.network)
            listener.notice(f"{step.address} leads now, so first: {first}; {what_then}")
            _move(first, target, listener)


def _move(step: TransferStep, target: Target, listener: Listener) -> str:
    """Move the leadership, if the node still has it. Returns the address of the leader afterwards."""
    view = Poller(target, listener).look_with_leader()
    assert view.leader is not None
    if view.leader.id != step.source:
        return view.leader.address
    # Otherwise any other voter.
    heir = next((node for node in view.voters if node.id == step.id and node.is_online), None)
    heir = None if heir in view.cut_off else heir
    leader, _ = transfer.move(transfer.plan(view, heir.address if heir else None), target, listener, anywhere=True)
    return leader


def _send(connection: Connection, step: AssignStep | AddStep, timeout: float) -> None:
    if isinstance(step, AddStep):
        connection.add(step.id, step.address)
    elif step.role is None:
        connection.remove(step.id)
    else:
        connection.assign(step.id, step.role, timeout)


def _disagreement(node: Node, view: View) -> str:
    """How a node that answers disagrees with the leader; "" if it agrees. Voters name the leader, and all except spares
    list its members."""
    leader = view.leader
    assert leader is not None
    if node.role == VOTER and node.named_leader != leader.address:
        return "does not follow the leader yet"
    if node.role != SPARE and _roles(node.members) != _roles(leader.members):
        return "does not list the leader's members yet"
    return ""


def _is_shared(view: View, id: int) -> bool:
    """Whether a majority of the voters list the same members as the leader, ignoring the one with this id."""
    assert view.leader is not None
    listed = _roles(view.leader.members) | {id: None}
    return sum(_roles(node.members) | {id: None} == listed for node in view.voters) >= view.quorum


def _roles(members: list[ServerInfo]) -> dict[int, int]:
    return {member.id: member.role for member in members}
