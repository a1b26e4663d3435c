"""Ask the leader once to hand over, and watch where the leadership goes.

The leader's answer to the request does not settle who leads afterwards. It may report success, and another voter wins
the election. Or it may crash without an answer, after the leadership has moved. So `hand_over` does this:

    1. It waits until the next leader has the same list of members as the present one.
    2. It takes the write locks, so that no write is running (see old_leader.py).
    3. It sends the request (see transfer_request.py), and keeps the locks until the leader has answered.
    4. It polls the nodes until a majority of the voters names a leader, and raises LeaderElsewhere if that is not the
       node that was asked for.

transfer.py chooses the next leader, and tries again after a failure.

The time without a leader, which `transfer` reports as `leaderless_ms`, is unknown if the old leader took more than a
second to answer, and another node led by then.
"""

from contextlib import ExitStack
from dataclasses import dataclass

from ...driver import Connection, Listener, ServerInfo
from ...driver.quirks.releases import WAITS_FOR_STATEMENTS, identify, is_harmed_by_transfers
from ...driver.routing.kept_connections import borrow
from ...errors import Abandoned, Error, OutcomeUnknown, Refused, TimedOut
from ...errors.classes import AdministrationFailed, Cancelled, LeaderElsewhere, NoAnswer
from ...shell_command import shell_command
from ...system.deadline import Deadline
from ...system.module_log import ModuleLog
from ..planning.policy import Policy
from ..status.cluster_probe import once_led
from ..status.cluster_view import Node, View
from ..status.elections_result import CHECK_THE_NETWORK, likely_causes
from ..status.poller import probe_quickly
from ..status.target import Target, reusing_connections
from .old_leader import Protection, protecting, report_silence
from .transfer_request import send_transfer

_log = ModuleLog(__name__)

_POLL_SECONDS = 0.002  # seconds between two questions to the same node
_NODE_ANSWER_SECONDS = 1.0
_SETTLED_AFTER_SECONDS = 0.3  # seconds after which an unchanged answer is final
_MAX_UNWATCHED_SECONDS = 1.0  # a new leader that is first seen later than this may have led for long
_LATE_ELECTION_SECONDS = 3.0  # seconds in which the leadership may still move after a failed request
_LEARN_MEMBERS_SECONDS = 2.0  # seconds for the new leader to learn the members
_NO_VOTER = "server ID is not valid"  # libraft's message (RAFT_BADID) before it does anything


@dataclass(eq=False)
class TransferPlan:
    """A possible transfer from `leader` to `next_leader`.

    is_guarded  the user expects this leader, so the transfer is not tried again if the leader changes
    objection   why `next_leader` should not lead, such as "is evacuated"; "" if nothing speaks against it
    is_optional the leader stays in service, so it never hands over at a risk, not even with --unsafe
    """

    view: View
    leader: Node
    next_leader: Node
    is_guarded: bool = False
    objection: str = ""
    is_optional: bool = False

    @property
    def is_done(self) -> bool:
        return self.leader is self.next_leader

    def __str__(self) -> str:
        return self.in_words("moves")

    def in_words(self, verb: str) -> str:
        text = f"leadership {verb} from {self.leader.address} to {self.next_leader.address}"
        if self.objection:
            return f"{text}, although {self.next_leader.address} {self.objection}"
        return text


def hand_over(plan: TransferPlan, target: Target, listener: Listener, policy: Policy) -> float | None:
    """Send the request, then wait until the new leader and a majority of the voters say that it leads.

    Returns the milliseconds from the request until the new leader led. Returns None if that moment was not seen, or if
    the request failed but the leadership moved all the same.

    First, the next leader has up to 2 s to learn the members. The wait for the locks may then take
    `target.patience` seconds, and so may the rest.

    Raises LeaderElsewhere, TimedOut, AdministrationFailed, Refused (the node is no longer a voter), TransferWithheld,
    Abandoned (interrupted after the request), and errors from the connection to the leader before the request.

    Two flaws of the old leader are dealt with at the end. On dqlite 1.18.2, it must not lead again, which
    `policy.former_leaders` records. From 1.18.3 on, it may answer nothing until its running queries have ended.
    """
    if plan.is_done:
        return 0.0
    old, new = plan.leader.address, plan.next_leader.address
    # `until_answered` holds the connection to the old leader, and the write locks, until the request is answered.
    with reusing_connections(target) as reusing, ExitStack() as until_answered:
        network = reusing.network
        connection, members = until_answered.enter_context(borrow(network, old, Connection.all_servers))
        release = identify(connection)
        _wait_until_informed(new, members, reusing)
        protection = until_answered.enter_context(
            protecting(plan.view, release, reusing, listener, policy, plan.is_optional)
        )
        deadline = Deadline(target.patience)
        refusal = None
        may_have_moved = False
        try:
            refusal = _request(plan, protection, connection, target.patience)
            until_answered.close()
            may_have_moved = not isinstance(refusal, AdministrationFailed)  # that error is the leader's own denial
            gap = _wait_until_it_leads(plan, reusing, deadline, refusal)
            may_have_moved = True  # it has moved, even if the leader has denied that
        except Cancelled:
            may_have_moved = True
            raise Abandoned(
                f"interrupted after dqshell had asked {old} to hand the leadership to {new}",
                advice="The leadership may still move. To see which node leads, run "
                f"`{shell_command('dqshell', 'nodes')}`.",
            ) from None
        finally:
            if protection.warning:
                listener.warning(protection.warning)
            if may_have_moved and is_harmed_by_transfers(release):
                policy.former_leaders.add(old)
            elif isinstance(refusal, NoAnswer) and release.may(WAITS_FOR_STATEMENTS):
                report_silence(old, network, listener)
    _log.info("%s leads, and a majority of the voters confirms it after %.0f ms", new, deadline.elapsed * 1000)
    return gap if refusal is None else None


def _request(
    plan: TransferPlan, protection: Protection, connection: Connection, timeout: float
) -> OutcomeUnknown | None:
    """Ask the leader to hand over. Returns None if it reports success. Raises Refused if the next leader is no voter.

    An error after which the leadership may still move is returned, not raised. Old servers may even crash after they
    have handed it over.
    """
    assert plan.next_leader.id is not None  # voters always have an id
    _log.info("asking %s to transfer the leadership to %s", plan.leader.address, plan.next_leader.address)
    try:
        send_transfer(connection, plan.next_leader.id, protection, timeout)
    except OutcomeUnknown as error:
        _log.info("the request to %s has failed: %s, code %s", plan.leader.address, type(error).__name__, error.code)
        if error.reason == _NO_VOTER:
            message = f"{plan.next_leader.address} cannot take the leadership, because it is no longer among the voters"
            raise Refused(message) from None
        return error
    return None


def _wait_until_informed(address: str, members: list[ServerInfo], target: Target) -> None:
    """Wait until the node at `address` lists the same members.

    If a node takes the leadership while it is storing a change of the members, it loses that change for good, although
    the other nodes have it (libraft before 0.18, appendFollowerCb).
    """
    deadline = Deadline(min(target.patience, _LEARN_MEMBERS_SECONDS))
    try:
        with borrow(target.network, address, Connection.all_servers, deadline.seconds) as (connection, first_list):
            listed = first_list
            while listed != members and deadline.pause(_POLL_SECONDS):
                listed = connection.all_servers()
    except Error:
        pass  # the request itself will show any other problem


def _wait_until_it_leads(
    plan: TransferPlan, target: Target, deadline: Deadline, refusal: OutcomeUnknown | None
) -> float | None:
    """Wait until a majority names the new leader. Returns the milliseconds until it led, if that was seen.

    The `deadline` was set at the request. `refusal` is the error with which the request has ended, if any. Even after
    an error the leadership may move, so it is watched for up to 3 s more.

    The request is "denied" if the leader itself has answered that the transfer failed. After any other error, such as a
    lost connection, an election that is under way is awaited until the `deadline`.

    Raises LeaderElsewhere if a majority has named another node for _SETTLED_AFTER_SECONDS, unless the request was
    denied. Raises the error of `_did_not_arrive` when the time is over.
    """
    wanted = plan.next_leader.address
    is_denied = isinstance(refusal, AdministrationFailed)
    end = deadline
    if refusal is not None:
        end = Deadline(min(target.patience, _LATE_ELECTION_SECONDS))
    leader = ""
    since = 0.0  # the seconds after which `leader` was first seen to lead
    was_leaderless = False
    while True:
        view = probe_quickly(target, _NODE_ANSWER_SECONDS, once_led())
        now = view.leader.address if view.leader else ""
        if now != leader:
            leader = now
            since = deadline.elapsed
        was_leaderless |= view.leader is None
        # An old leader that runs a query answers late, so we may begin to watch long after the new one has taken over.
        # `since` is the true gap only if we have seen the time without a leader, or if it is short anyway.
        gap = since * 1000 if was_leaderless or since < _MAX_UNWATCHED_SECONDS else None
        if view.leader_is_confirmed and leader == wanted:
            return gap
        if view.leader_is_confirmed and deadline.elapsed - since > _SETTLED_AFTER_SECONDS and not is_denied:
            message = f"{plan.leader.address} gave up the leadership, but {leader} was elected instead of {wanted}"
            raise LeaderElsewhere(message, leader, gap or 0.0)
        # If the old leader has died over the request, an ordinary election follows.
        is_electing = view.leader is None and view.majority_answers and not is_denied
        if is_electing and end.has_passed:
            end = deadline
        if not end.pause(_POLL_SECONDS):
            raise _did_not_arrive(plan, view, target.patience, refusal)


def _did_not_arrive(plan: TransferPlan, view: View, wait: float, refusal: OutcomeUnknown | None) -> Error:
    old, wanted = plan.leader.address, plan.next_leader.address
    if refusal is None:
        silent = [node.address for node in view.voters if node.named_leader != wanted]
        return TimedOut(
            f"it is unknown whether the leadership has moved to {wanted}. After {wait:g} s, these voters have not "
            f"confirmed the handover: {', '.join(silent)}",
            advice=f"The request was sent. To see which node leads, run `{shell_command('dqshell', 'nodes')}`. "
            f"{CHECK_THE_NETWORK}",
        )
    did_not = "did not" if isinstance(refusal, AdministrationFailed) else "did not confirm that it would"
    return AdministrationFailed(
        f"{old} {did_not} transfer the leadership: {refusal.message}",
        node=old,
        advice=f"{likely_causes(wanted)} {AdministrationFailed.default_advice}",
    )
