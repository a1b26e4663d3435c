"""Move the leadership to another voter, and make sure that it arrived."""

from __future__ import annotations

from dataclasses import dataclass
from time import monotonic

from ..driver import Listener, Network, ServerInfo
from ..driver.quirks.releases import KEEPS_TRANSACTIONS, identify
from ..errors import (
    Abandoned,
    AdministrationFailed,
    Cancelled,
    Error,
    InterfaceError,
    LeaderElsewhere,
    MembershipChanging,
    NoLeader,
    NotLeader,
    OutcomeUnknown,
    Refused,
    TimedOut,
    Unavailable,
)
from ..system.interrupts import sleep
from .node import Node, View
from .plan import after_steps, best_leader
from .probe import Poller, Watcher, once_led
from .target import Target

_POLL = 0.002  # seconds between two questions to the same node
_SETTLED = 0.3  # seconds after which an unchanged answer is final
_ELECTED = 3.0  # seconds in which the leadership may still move after a failed request
_INFORMED = 2.0  # seconds for the new leader to learn the members
_ATTEMPTS = 5
_NO_VOTER = "server ID is not valid"  # libraft's message (RAFT_BADID) before it does anything
CHECK_THE_NETWORK = "Check that the voters can reach each other, in both directions."
_BY_ANOTHER = (NotLeader, MembershipChanging, Unavailable)  # errors if something else was faster


@dataclass(eq=False)
class TransferPlan:
    """A possible transfer from `leader` to `heir`. `is_guarded`: only from this leader.

    `took`: the milliseconds after which that leader reported success, once it has.
    """

    view: View
    leader: Node
    heir: Node
    is_guarded: bool = False
    took: float | None = None

    @property
    def is_done(self) -> bool:
        return self.leader is self.heir

    def __str__(self) -> str:
        is_drained = any(member.id == self.heir.id and member.drained for member in self.view.members())
        risk = ", which was drained and may go down" if is_drained else ""
        return f"leadership moves from {self.leader.address} to {self.heir.address}{risk}"


def plan(view: View, wanted: str | None, *, expected: str | None = None, away_from: str | None = None) -> TransferPlan:
    """Choose the new leader: `wanted` (address, id, or a unique prefix), or else the best voter that answers.

    `expected`: the node that must lead now. `away_from`: the node that must not lead afterwards; if it does not lead
    now, there is nothing to do. Raises NoLeader, Refused (the node cannot lead, or another leader was expected),
    InterfaceError (no such node).
    """
    leader = view.leader
    if leader is None:
        message = "no node leads the cluster, so the leadership cannot be transferred"
        raise view.out_of_reach() or NoLeader(message, view.report())
    if expected is not None and view.find(expected) is not leader:
        raise Refused(f"{leader.address} leads, not {view.find(expected).address}")
    avoided = leader if away_from is None else view.find(away_from)
    if wanted is None:
        heir = _best(view) if avoided is leader else leader
    else:
        heir = view.find(wanted)
        if away_from is not None and heir is avoided:
            raise InterfaceError(f"{heir.address} cannot both take and lose the leadership")
        _check_that_it_can_lead(heir, view)
    return TransferPlan(view, leader, heir, expected is not None)


def _best(view: View) -> Node:
    heir = best_leader(view.members())
    if heir is None:
        for node in view.voters:
            if node.restart_reason and node.is_online and not node.is_leader:
                raise _needs_restart(node)
        if view.cut_off:
            raise Refused("no other voter follows the leader, so the leadership cannot move", advice=CHECK_THE_NETWORK)
        down = [node.address for node in view.voters if not node.is_online]
        raise Refused(
            "no other voter answers, so the leadership cannot move",
            advice=f"Start {' or '.join(down)} first." if down else "Add another voter first.",
        )
    return view.find(heir.address)


def _check_that_it_can_lead(node: Node, view: View) -> None:
    if node not in view.voters:
        role = f"a {node.role_name}" if node.role_name else "not a member"
        raise Refused(f"{node.address} is {role}: only a voter can lead", advice="Make it a voter first.")
    if not node.is_online:
        raise Refused(
            f"{node.address} does not answer ({node.error}), so it cannot lead",
            advice=f"Start {node.address} first, or name no node to choose the best voter.",
        )
    if node in view.cut_off:
        raise Refused(f"{node.address} answers, but {node.said}, so it cannot lead", advice=CHECK_THE_NETWORK)
    if node.restart_reason and not node.is_leader:
        raise _needs_restart(node)


def _needs_restart(node: Node) -> Refused:
    return Refused(
        f"{node.address} must not lead before it is restarted: {node.restart_reason}",
        advice=f"Restart {node.address} first.",
    )


def likely_causes(heir: str) -> str:
    """Why a voter that names the leader may fail to take over, as advice."""
    return (
        f"Likely causes: {heir} cannot connect to the other voters, although it hears them (check firewalls in both "
        "directions); or it lags behind (check its link and its disk)."
    )


def consequence(leader: str, network: Network) -> str:
    """What it means for transactions, and for the data, if the node at `leader` loses the leadership."""
    try:
        with network.connect(leader) as connection:
            keeps_transactions = identify(connection).may(KEEPS_TRANSACTIONS)
    except Error:
        keeps_transactions = False  # the transfer itself will show the problem
    if keeps_transactions:  # the same release also damages data (see releases.MIXES_PAGES)
        return (
            f"transactions that are open on {leader} stay open: restart it before it leads again, or dqlite 1.18.2 may "
            "hide or damage data"
        )
    return f"transactions that are open on {leader} are rolled back"


def move(plan: TransferPlan, target: Target, listener: Listener, *, anywhere: bool) -> tuple[str, float | None]:
    """Carry out a plan, and try again if it fails.

    Returns the address of the new leader, and for how many milliseconds there was none; None if this request was not
    the only cause. `anywhere`: no node was requested, so any new leader is fine, and the next voter is tried.
    Otherwise, the leadership is moved on if another node takes it. Raises as `carry_out` does.
    """
    target = target.reached_through(node.address for node in plan.view.nodes)
    first = plan.leader.address
    failed: list[int] = []
    gaps: list[float | None] = []
    for attempt in range(1, _ATTEMPTS + 1):
        old = plan.leader.address
        try:
            gaps.append(carry_out(plan, target))
            return plan.heir.address, _sum(gaps)
        except (LeaderElsewhere, AdministrationFailed, Refused, *_BY_ANOTHER) as error:
            problem: Error = error
        gaps.append(problem.gap if isinstance(problem, LeaderElsewhere) else None)
        if isinstance(problem, (AdministrationFailed, Refused)):
            failed.append(plan.heir.id or 0)
        if (isinstance(problem, _BY_ANOTHER) and plan.is_guarded) or (failed and not anywhere):
            break
        view = Poller(target, listener).look_with_leader()
        assert view.leader is not None
        if anywhere and view.leader.address != old:
            return view.leader.address, _sum(gaps)
        heir = best_leader(view.members(), failed) if anywhere else plan.heir
        if heir is None or attempt == _ATTEMPTS:
            break
        node = f"{problem.node}: " if problem.node and isinstance(problem, _BY_ANOTHER) else ""
        next_step = f"trying {heir.address}" if anywhere else "once more"
        listener.notice(f"{node}{problem.message}; {next_step}")
        plan = TransferPlan(view, view.leader, view.find(heir.address))
        if plan.heir.restart_reason and not plan.is_done:
            raise _needs_restart(plan.heir)
        if plan.is_done:
            return plan.heir.address, None
    moved = [] if anywhere or plan.leader.address == first else [f"move the leadership to {plan.leader.address}"]
    raise after_steps(problem, moved)


def _sum(gaps: list[float | None]) -> float | None:
    known = [gap for gap in gaps if gap is not None]
    return sum(known) if len(known) == len(gaps) else None


def carry_out(plan: TransferPlan, target: Target) -> float | None:
    """Send the request, then wait until the new leader and a majority of the voters say that it leads.

    Returns the milliseconds from the request until it led; None if the request failed, and it leads all the same.

    First, the node has up to 2 s to learn the members. Everything after that may take `target.wait` seconds.

    Raises LeaderElsewhere, TimedOut, AdministrationFailed, Refused (the node is no longer a voter), Abandoned
    (interrupted after the request), and errors from the connection to the leader before the request.
    """
    if plan.is_done:
        return 0.0
    old, heir = plan.leader.address, plan.heir
    assert heir.id is not None  # voters always have an id
    with target.network.connect(old) as connection:
        _wait_until_informed(heir.address, connection.cluster(), target)
        refusal: OutcomeUnknown | None = None
        begun = monotonic()
        try:
            try:
                connection.transfer(heir.id, target.wait)
                plan.took = (monotonic() - begun) * 1000
            except OutcomeUnknown as error:  # old servers may even crash, and the leadership may move all the same
                if error.message == _NO_VOTER:
                    raise Refused(f"{heir.address} is no longer a voter, and only a voter can lead") from None
                refusal = error
            gap = _wait_until_it_leads(plan, target, begun, refusal)
            return gap if refusal is None else None
        except Cancelled:
            raise Abandoned(
                f"interrupted: {old} was asked to hand the leadership to {heir.address}",
                advice="It may still do so: check the nodes.",
            ) from None


def _wait_until_informed(address: str, members: list[ServerInfo], target: Target) -> None:
    """Wait until the node at `address` lists the same members.

    If it takes the leadership while it stores a change of them, it leads without that change, although the other nodes
    have it, permanently (libraft before 0.18, appendFollowerCb).
    """
    wait = min(target.wait, _INFORMED)
    end = monotonic() + wait
    try:
        with target.network.connect(address, wait) as connection:
            while connection.cluster() != members and monotonic() < end:
                sleep(_POLL)
    except Error:
        pass  # the request itself will show any other problem


def _wait_until_it_leads(plan: TransferPlan, target: Target, begun: float, refusal: OutcomeUnknown | None) -> float:
    """Wait until a majority names the new leader. Returns the milliseconds until it led.

    `refusal`: the old leader's error, if any. Even then, the leadership may move.
    """
    old, wanted = plan.leader.address, plan.heir.address
    is_denied = isinstance(refusal, AdministrationFailed)
    end = begun + target.wait if refusal is None else monotonic() + min(target.wait, _ELECTED)
    leader, since = "", begun
    with Watcher(target, interval=1.0) as watcher:
        while True:
            view = watcher.look(once_led())
            now = view.leader.address if view.leader else ""
            if now != leader:
                leader, since = now, monotonic()
            if view.leader_is_confirmed and leader == wanted:
                return (since - begun) * 1000
            if view.leader_is_confirmed and monotonic() - since > _SETTLED and not is_denied:
                message = f"{old} gave up the leadership, and {leader} took it"
                message += "" if leader == old else f", not {wanted}"
                raise LeaderElsewhere(message, leader, (since - begun) * 1000)
            if monotonic() > end:
                break
            sleep(_POLL)
    if refusal is not None:
        did_not = "did not" if is_denied else "did not say that it would"
        message = f"{old} {did_not} transfer the leadership: {refusal.message}"
        raise AdministrationFailed(message, node=old, advice=f"{likely_causes(wanted)} {AdministrationFailed.advice}")
    silent = [node.address for node in view.voters if node.named_leader != wanted]
    raise TimedOut(
        f"after {target.wait:g} s these do not say that {wanted} leads: {', '.join(silent)}",
        advice="The request was sent. Check the nodes to see which one leads.",
    )
