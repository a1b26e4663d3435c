"""Pass the leadership from voter to voter, and record which voters follow each leader (see quorum_check.py).

The quorum check proves that voters can commit together, and this module makes its transfers. A node that wins an
election has every committed change, and a voter that names it as the leader gets its messages. So after each transfer,
the nodes are probed, and the result goes into a QuorumCheckResult. With the voters a, b and c, of which a leads:

    at the start          heard[a] = {a, b, c}
    transfer to b         heard[b] = {a, b}      c gets no messages from b
    transfer to c fails   failed[c] = the error

The caller says which voters must lead, and judges the result. A transfer is "withheld" if it is not even requested,
because it might harm the leader (see old_leader.py).
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Sequence
from math import inf

from ...driver import Connection, Listener
from ...driver.quirks.releases import MIXES_PAGES, identify
from ...errors import Abandoned, Error, Interrupted, NoLeader, TimedOut
from ...errors.classes import AdministrationFailed, LeaderElsewhere
from ...system import clock
from ...system.deadline import Deadline
from ...wording import listed
from ..planning.approval import ApprovalLapsed
from ..planning.choice import leader_class
from ..planning.policy import FORMER_LEADER, Policy
from ..planning.recheck import probe_again
from ..status.kept_connections import borrow
from ..status.node import View
from ..status.quorum import Member
from ..status.quorum_check_result import NotAnswering, QuorumCheckResult, StoppedAnswering
from ..status.target import Target
from . import transfer
from .handover import TransferPlan
from .old_leader import TransferWithheld

_log = logging.getLogger(__name__)

# Seconds between two transfers. In the short rest, waiting writers get their turn. The long rest is for clusters whose
# nodes are being restarted. There, a follower's first answers to a new leader may be lost on an outdated connection. It
# answers again at each heartbeat, twice a second. Until an answer arrives, a transfer to it would stop the writes.
SHORT_REST_SECONDS = 0.25
LONG_REST_SECONDS = 2.0

# The pause before a voter that may lag gets another try. It grows, because a try that fails stops the writes for 3 s.
_FIRST_CATCH_UP_SECONDS = 15.0

_QUICK_TRANSFER_MS = 50.0  # a transfer takes a few ms, and an election after a timeout takes thousands
_SLOW_TRANSFER_MS = 500.0  # milliseconds that a transfer may take on a busy machine


class LeadershipRound:
    """Moves the leadership, and adds what it sees to `findings`. Its methods raise NoLeader and ApprovalLapsed.

    ApprovalLapsed means that the cluster has changed since the user approved the plan. `leaving` is the address of a
    node that must give up the leadership even if that might harm it. `rest` is the pause between two transfers.

    is_given_up  a transfer was withheld, or its election was lost or never confirmed, so no further one is tried
    withheld     why the leader was not asked to hand over, if it was not
    """

    def __init__(
        self,
        findings: QuorumCheckResult,
        target: Target,
        listener: Listener,
        policy: Policy,
        rest: float = SHORT_REST_SECONDS,
        leaving: str = "",
    ) -> None:
        self.findings = findings
        self.is_given_up = False
        self.withheld: TransferWithheld | None = None
        self._leaving = leaving
        self._target = target
        self._listener = listener
        self._policy = policy
        self._rest = rest
        self._begun = clock.monotonic()
        self._catch_up_pause = _FIRST_CATCH_UP_SECONDS
        self._view = View([])
        self._last_transfer: TransferPlan | None = None
        self._checked_before = set(findings.heard)  # the nodes that have led in an earlier check
        self._latencies: dict[str, float] = {}  # the lowest of all probes; a single one may have been delayed

    def pass_around(self, wanted: Callable[[], Sequence[str]]) -> None:
        """Move the leadership until each voter that is `wanted` has led or failed.

        `wanted` is called again after each transfer, because its answer may depend on the findings so far.
        """
        findings = self.findings
        deadline = Deadline(self._target.wait)
        tried: set[str] = set()
        self._probe_and_record()
        if self._policy.approval is not None:
            self._policy.approval.begin_transfers()
        while not self.is_given_up:
            waiting = [one for one in wanted() if one not in findings.heard and one not in findings.failed]
            if not waiting:
                return
            next_leader = waiting[0]
            # A node needs another try only if somebody moves the leadership away before we have seen it lead.
            if next_leader in tried and deadline.has_passed:
                findings.failed[next_leader] = Error(
                    f"for {self._target.wait:g} s, somebody else has kept moving the leadership away from that node",
                    advice="Find out which program or person transfers the leadership.",
                )
                continue
            tried.add(next_leader)
            self._move_to(next_leader)

    def lagging(self, candidates: Collection[str]) -> list[str]:
        """Those of the `candidates` that may only need time to catch up, and for which there is time to try again.

        A voter may be lagging if the transfer to it has failed, or if it does not name the present leader, whose
        heartbeats wait behind the data that the voter lacks. A voter that has led already gets no further try. The
        result is empty if the round is given up, or if any candidate or any node that has led in this check is offline.
        """
        findings = self.findings
        online = {node.address for node in self._view.nodes if node.is_online}
        if self.is_given_up or not online.issuperset([*candidates, *findings.leaders]):
            return []
        refused = {one for one, error in findings.failed.items() if isinstance(error, AdministrationFailed)}
        behind = [one for one in candidates if one in refused or one not in findings.heard[findings.leader]]
        have_led = {*findings.leaders, *self._policy.former_leaders}  # on dqlite 1.18.2, they must not get another try
        return [one for one in behind if one not in have_led and self._time_left(one) > _FIRST_CATCH_UP_SECONDS]

    def wait_for(self, lagging: Sequence[str]) -> None:
        """Give these voters time to catch up, and forget that they have failed."""
        pause = min(self._catch_up_pause, max(map(self._time_left, lagging)))
        self._catch_up_pause *= 2
        self._listener.notice(
            f"{listed(lagging)} cannot take the leadership yet, and may be catching up; trying again in {pause:.0f} s"
        )
        clock.sleep(pause)
        for address in lagging:
            self.findings.failed.pop(address, None)

    def _time_left(self, address: str) -> float:
        """The seconds that a voter may still take to catch up. `policy.restarted` has the limits of restarted nodes."""
        return self._begun + self._policy.restarted.get(address, self._target.wait) - clock.monotonic()

    def end_on_best(self, candidates: Collection[str], by_class: bool = True) -> None:
        """Move the leadership back to the best of the `candidates` that have led, if it is better than the leader.

        Nodes are compared by these points, and the first difference decides:

        1. More voters have named the node as their leader.
        2. It is not drained.
        3. Only with `by_class`: it has a better `choice.leader_class`, which ranks how well a node suits as the leader.

        A node is `avoided` if it should not lead, for example because of the setting never_lead. Such a node never gets
        the leadership back. It also has a worse class, so an avoided leader may have to give way. But the reason
        FORMER_LEADER is left out of the class: it only forbids a node on dqlite 1.18.2 to lead a second time, and is no
        reason to replace the node that leads now.
        """
        members = self._members()
        heard = self.findings.heard

        def rank(member: Member) -> tuple[object, ...]:
            followers = len(heard.get(member.address, ()))
            if not by_class or member.drained:
                return -followers, member.drained
            unbiased = member.changed(avoided="") if member.avoided == FORMER_LEADER else member
            return -followers, False, leader_class(unbiased, members)

        leader = next(member for member in members if member.leads)
        able = [one for one in members if one.address in candidates and one.address in heard and not one.needs_restart]
        better = sorted((one for one in able if rank(one) < rank(leader)), key=rank)
        best = next((one for one in better if not one.avoided), None)
        if best is not None:
            self._move_to(best.address)
            if self.withheld is not None:
                self._listener.notice(
                    f"the leadership stays on {self.findings.leader}, because {self.withheld.message}"
                )
        elif better:
            self._listener.notice(
                f"the leadership stays on {leader.address}, because the better choice, {better[0].address}, "
                f"{better[0].avoided}"
            )

    def note_dead_voters(self, relied_on: Collection[str]) -> None:
        """Record as NotAnswering each voter in `relied_on` that has failed the check and no longer answers.

        A dead voter neither takes the leadership nor names a leader, which would otherwise be blamed on the network.

        StoppedAnswering, the more exact finding for a node that is silent since its own handover, is kept.
        """
        failed = self.findings.failed
        for node in self._view.voters:
            is_recorded = isinstance(failed.get(node.address), StoppedAnswering)
            if node.address not in relied_on or node.error is None or is_recorded:
                continue
            if node.address in failed or any(node.address not in heard for heard in self.findings.heard.values()):
                failed[node.address] = NotAnswering(node.error.message)

    def _members(self) -> list[Member]:
        return [one.changed(latency=self._latencies.get(one.address)) for one in self._policy.members(self._view)]

    def _probe_and_record(self) -> None:
        """Ask the nodes again, and record the leader and the voters that follow it."""
        findings = self.findings
        view = self._view = probe_again(self._target, self._listener, self._policy)
        assert view.leader is not None
        leader = view.leader.address
        for node in view.nodes:
            if node.latency is not None:
                self._latencies[node.address] = min(node.latency, self._latencies.get(node.address, inf))
        if findings.leaders and not findings.has_moved and leader != findings.leader:
            self._judge_first_leader()
        findings.leaders.append(leader)
        if not view.leader.restart_reason:  # a leader that must be restarted keeps its failure
            findings.failed.pop(leader, None)  # it has led after all
        findings.heard[leader] = {node.address for node in view.voters if node.named_leader == leader}
        _log.info("quorum check: %s leads, and is followed by %s", leader, sorted(findings.heard[leader] - {leader}))

    def _move_to(self, address: str) -> None:
        """Move the leadership, or note why that fails. Then probe the nodes again.

        The nodes in `may_stay` keep the leadership if a handover might harm them; the transfer is then withheld.
        LeaderElsewhere and TimedOut mean that the leader has accepted the request, or stepped down, but the node was
        not seen to win. The round is then given up, because each further election might stop the writes for seconds.
        """
        if self.findings.has_moved:
            clock.sleep(self._rest)
        self._listener.waiting(f"moving the leadership to {address}")
        self._last_transfer = None
        try:
            plan = self._last_transfer = transfer.plan(self._view, address)
            plan.may_stay = {node.address for node in self._view.nodes} - {self._leaving}
            transfer.move(plan, self._target, self._listener, anywhere=False, policy=self._policy, few_elections=True)
        except (Abandoned, Interrupted, NoLeader, ApprovalLapsed):
            raise
        except TransferWithheld as error:
            _log.info("quorum check: the leader might come to harm, so it keeps the leadership")
            self.withheld = error
            self.is_given_up = True
        except Error as error:
            _log.info("quorum check: %s could not take the leadership: %s", address, type(error).__name__)
            self.findings.failed[address] = error
            self.is_given_up = isinstance(error, (LeaderElsewhere, TimedOut))
        finally:
            self._listener.waiting("")
        try:
            self._probe_and_record()
        except NoLeader as error:
            if not self.is_given_up or self.withheld is not None:  # then no failed election of ours is the cause
                raise
            raise error.amended(detail=f"{address} was not elected", advice=self.findings.advice(address)) from None

    def _judge_first_leader(self) -> None:
        """Decide whether the node that led at the start has passed the check, by how fast it has handed over.

        After a slow handover, an election may have replaced the node, which proves nothing about it. The node has
        passed if the handover took less than _QUICK_TRANSFER_MS. Two kinds of nodes get the longer _SLOW_TRANSFER_MS:
        one that has passed an earlier check, and one on dqlite 1.18.2 (MIXES_PAGES), which must not lead again.

        A node that was too slow is removed from `heard`, so that it must lead once more. If it runs 1.18.2, or no
        longer answers, it is also recorded as `failed`.
        """
        first = self.findings.leaders[0]
        delay = self._delay_of_last_transfer()
        if delay < _QUICK_TRANSFER_MS or (delay < _SLOW_TRANSFER_MS and first in self._checked_before):
            return
        try:
            with borrow(self._target.network, first, Connection.leader) as (connection, _):
                must_not_return = identify(connection).may(MIXES_PAGES)
        except Error as error:
            self.findings.failed[first] = StoppedAnswering(error.message)
        else:
            if must_not_return and delay < _SLOW_TRANSFER_MS:
                return  # it gets no second chance, so a busy machine must not be enough to fail it
            if must_not_return:
                reason = (
                    "its handover was too slow to count, and it must not lead again so soon, because it runs "
                    "dqlite 1.18.2"
                )
                self.findings.failed[first] = Error(reason)
        _log.info("quorum check: %s took %.0f ms to hand over, which is too long", first, delay)
        del self.findings.heard[first]
        self._listener.notice(
            f"the quorum check may make {first} the leader once more, because its handover was too slow to show that "
            "it reaches the other voters. You need not do anything"
        )

    def _delay_of_last_transfer(self) -> float:
        """The milliseconds that the leader took to hand over, less three round trips to it; infinite if unknown."""
        last = self._last_transfer
        if last is None or last.took is None:
            return inf
        return last.took - 3 * (last.leader.latency or 0.0)
