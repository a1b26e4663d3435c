"""Find the leader: ask one node first, then the leader it names or all others at once, and record a verdict for each.

A node that was cut off may claim for some seconds that it leads, and a node may name a leader that is dead. So the
search ends only with a connection to a node that says that it leads itself, and that belongs to the cluster which is
meant (see known_cluster.py).

Many clients may wait at once, and a handshake of TLS costs a node far more than a question. So a search keeps its
connections, and asks often only where an election can be won: at the voters that answer.

For example, A says that B leads. B is asked at once, names itself, and its connection is returned. If B is dead, the
search keeps asking until a new leader answers, or the time is over. A "verdict" is the last answer or error of one
node; no_leader.py makes the error from them.

The `census` sorts the nodes that answer by their lists of members: into our `own`, and "strangers", whose list is that
of another cluster. A stranger is never taken as the leader, and the leader that it names is ignored.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Sequence
from math import inf

from ...errors import Error, NoLeader, Refused
from ...system import clock
from ...system.threads import Inbox, start_question
from ...wire.messages import VOTER, Cluster, Leader, Request, ServerInfo
from ..node.connection import Connection
from ..node.limits import patience
from .known_cluster import Census, KnownCluster
from .network import Network
from .no_leader import Verdict, failed_search

_log = logging.getLogger(__name__)

ReportSearch = Callable[[float, Sequence[Verdict]], object]

_HEAD_START_SECONDS = 0.005  # for the node that is asked first: it often leads, and asking all costs twice as much
_FIRST_PAUSE_SECONDS = 0.02
_MAX_VOTER_PAUSE_SECONDS = 0.05  # failover should take hardly longer than the election
_MAX_PAUSE_SECONDS = 1.0  # for the other nodes. If one of them comes to lead, the voters name it


class _Candidate:
    """One node of the search: when to ask it again, and its last answer."""

    def __init__(self, address: str) -> None:
        self.address = address
        self.asking = False  # a thread is waiting for its answer
        self.due = 0.0  # when to ask it next, by the monotonic clock
        self.pause = _FIRST_PAUSE_SECONDS  # seconds between its next answer and the attempt after that
        self.verdict: Verdict | None = None
        self.named = ""  # the leader in its last answer
        self.connection: Connection | None = None  # kept between two questions; the thread that asks takes it

    def postpone(self, limit: float) -> None:
        """Wait longer before the next attempt, up to a limit and with jitter, so that clients do not ask in step."""
        jitter = clock.monotonic() * 1e6 % 0.25  # from the clock, because importing `random` would delay every start
        self.pause = min(self.pause, limit)
        self.due = clock.monotonic() + self.pause * (1.0 - jitter)
        self.pause *= 1.5


class Search:
    """One search for the leader. It begins with `addresses` and adds the nodes that members name.

    members    the last known members; voters are asked first, and counted in the report. Afterwards, the attribute of
               this name has those of the leader
    cluster    the cluster that is meant, if that is not the one with these addresses and members
    progress   is called from time to time with the elapsed seconds and the verdicts so far
    questions  what the caller will ask the leader after its list of members; they are sent along with ours
               (see Connection.foresee)
    """

    def __init__(
        self,
        addresses: Iterable[str],
        network: Network | None = None,
        *,
        members: Sequence[ServerInfo] = (),
        progress: ReportSearch | None = None,
        questions: Sequence[tuple[Request, int]] = (),
        cluster: KnownCluster | None = None,
    ) -> None:
        addresses = list(dict.fromkeys(addresses))
        cluster = cluster or KnownCluster(addresses, members)
        self._network = network or Network()
        self.members = cluster.members
        self.census = Census(cluster)
        self._progress = progress
        self._questions = questions
        self._answers = Inbox()
        self.begun = clock.monotonic()
        self.named = Inbox()  # each node that has answered, with the leader that it named; also after the search
        self._is_over = False
        voters = {member.address for member in self.members if member.role == VOTER}
        voters_first = sorted(addresses, key=lambda address: address not in voters)
        self._candidates = {address: _Candidate(address) for address in voters_first}

    @property
    def verdicts(self) -> list[Verdict]:
        """The last result of every node that has answered or failed, in the order in which the nodes became known."""
        return [candidate.verdict for candidate in self._candidates.values() if candidate.verdict]

    @property
    def asked(self) -> set[str]:
        """All nodes that were asked."""
        return {address for address, candidate in self._candidates.items() if candidate.asking or candidate.verdict}

    def run(self, wait: float, patient: bool = False, spent: float = 0.0, *, at_most: float = inf) -> Connection:
        """Return a connection to the leader, with `server` set.

        The search takes at most `wait` seconds, of which `spent` have already passed. If all nodes were asked and none
        was reachable, it ends early, unless `patient` is true. Raises NoLeader, and Refused if only another cluster
        answers.

        Until each node has answered or failed once, the limit is `for_first_answers` instead. That is long enough for
        an answer even if `wait` is very short, but it is never more than `at_most` seconds.
        """
        begun = clock.monotonic() - spent
        for_first_answers = min(patience(wait, self._network.timeout), at_most)
        _log.debug("looking for the leader among %s, for at most %.1f s", ", ".join(self._candidates), wait - spent)
        for candidate in list(self._candidates.values())[1:]:
            candidate.due = clock.monotonic() + _HEAD_START_SECONDS
        try:
            while True:
                now = clock.monotonic()
                limit = wait if len(self.verdicts) == len(self._candidates) else for_first_answers
                if now - begun >= limit:
                    raise self._failure(f"no leader within {round(wait, 1):g} s", wait)
                self._ask_all_due(now)
                if leader := self._take_answers(self._next_wakeup(now, begun + limit)):
                    _log.debug("found the leader %s after %.3f s", leader.address, clock.monotonic() - begun)
                    return leader
                self._move_if_replaced()
                if not patient and self._nobody_there():
                    raise self._failure("no node answers")
                if self._progress is not None:
                    self._progress(clock.monotonic() - begun, self.verdicts)
        except NoLeader:
            silent = [address for address, candidate in self._candidates.items() if candidate.verdict is None]
            _log.info(
                "found no leader in %.1f s; still silent: %s", clock.monotonic() - begun, ", ".join(silent) or "none"
            )
            raise
        finally:
            self._is_over = True
            for candidate in self._candidates.values():
                if candidate.connection is not None:
                    candidate.connection.close()
            self._close_unwanted()

    def _ask_all_due(self, now: float) -> None:
        for candidate in list(self._candidates.values()):
            if not candidate.asking and candidate.due <= now:
                if candidate.verdict is None:
                    _log.debug("asking %s who leads", candidate.address)
                candidate.asking = True
                kept, candidate.connection = candidate.connection, None
                start_question(self._ask, (candidate.address, kept))

    def _next_wakeup(self, now: float, deadline: float) -> float:
        due = [candidate.due for candidate in self._candidates.values() if not candidate.asking]
        return min([deadline, now + 0.5, *due]) - now

    def _take_answers(self, seconds: float) -> Connection | None:
        """Wait so long for an answer, and record all that have arrived. Returns the leader if it is among them."""
        answer: tuple[Verdict, Connection | None, list[ServerInfo]] | None = self._answers.take(seconds)
        while answer is not None:
            verdict, connection, members = answer
            self._record_answer(verdict, members)
            candidate = self._candidates[verdict.address]
            if connection is not None and candidate.named == candidate.address:
                self.members = members
                return connection
            candidate.connection = connection
            answer = self._answers.take()
        return None

    def _record_answer(self, verdict: Verdict, members: list[ServerInfo]) -> None:
        """Store a node's answer, add the nodes that it names, and decide whom to ask next."""
        candidate = self._candidates[verdict.address]
        candidate.asking = False
        named = verdict.leader.address if verdict.leader else ""
        strangers = self.census.strangers
        self.census.add(verdict.address, members, has_leader=bool(named))
        self._ask_anew(strangers.keys() & self.census.own.keys())  # former strangers that proved to be members
        if verdict.answered and verdict.address in self.census.strangers:
            verdict.mark_as_stranger(members)
            named = ""
        # During an election, each voter is asked 20 times a second.
        if candidate.verdict is None or candidate.verdict.for_log != verdict.for_log:
            _log.debug("%s %s (%.0f ms)", verdict.address, verdict.for_log, verdict.milliseconds)
        candidate.verdict = verdict
        is_news, candidate.named = named != candidate.named, named
        candidate.postpone(_MAX_VOTER_PAUSE_SECONDS if self._may_be_elected(verdict.address) else _MAX_PAUSE_SECONDS)
        listed = [member.address for members in self.census.own.values() for member in members]
        for address in [named, *listed]:
            if address and address not in self._candidates:
                self._candidates[address] = _Candidate(address)
        if not named:  # this node knows no leader, so end the head start, and ask the remaining nodes at once
            for other in self._candidates.values():
                if other.verdict is None:
                    other.due = 0.0
        elif is_news:  # only a new name is asked at once, because followers name a dead leader for seconds
            leader = self._candidates[named]
            leader.due, leader.pause = 0.0, _FIRST_PAUSE_SECONDS

    def _may_be_elected(self, address: str) -> bool:
        """Whether this node has just answered, and is a voter by its own list, so it may run in an election."""
        if address not in self.census.answering:
            return False
        return any(member.address == address and member.role == VOTER for member in self.census.own[address])

    def _move_if_replaced(self) -> None:
        """Go on with the cluster that has taken the place of ours, if there is one. Raises Refused if we must not."""
        census = self.census
        if census.has_moved or len(self.verdicts) < len(self._candidates):
            return
        if successor := census.successor():
            if not census.may_move:
                raise census.refusal(successor)
            _log.info("no other member answers, and the cluster of %s has taken their place", successor)
            census.move_to(successor)
            self._ask_anew(self._candidates)

    def _ask_anew(self, addresses: Iterable[str]) -> None:
        for address in addresses:
            candidate = self._candidates[address]
            candidate.verdict, candidate.due = None, 0.0

    def _nobody_there(self) -> bool:
        """Whether every known node has either failed to answer, or turned out to belong to another cluster."""
        verdicts, others = self.verdicts, self.census.in_other_clusters
        answering = [verdict for verdict in verdicts if verdict.answered and verdict.address not in others]
        return len(verdicts) == len(self._candidates) and not answering

    def _ask(self, address: str, connection: Connection | None) -> None:
        """Ask one node. Runs in its own thread, so a node that hangs delays nothing else.

        `foresee` sends requests in advance, each with its schema version, so that their answers cost one round trip
        together. If the node does not lead, `skip_ahead` discards the answers to the caller's `questions`.
        """
        begun = clock.monotonic()
        server = None
        error: Error | None = None
        members: list[ServerInfo] = []
        try:
            if connection is not None and not connection.is_valid():
                connection.close()
            if connection is None or connection.closed:
                connection = self._network.connect(address)
                connection.foresee((Leader(), 0), (Cluster(), 0), *self._questions)
            else:
                connection.foresee((Leader(), 0), (Cluster(), 0))
            server = connection.server = connection.leader()
            self.named.put((address, server))
            members = connection.cluster()
            if server.address != address:
                connection.skip_ahead()  # closing it with unread answers would reset it
        except Error as caught:
            error = caught
            if connection is not None:
                connection.close()
                connection = None
        verdict = Verdict(address, (clock.monotonic() - begun) * 1000, server, error)
        self._answers.put((verdict, connection, members))
        if self._is_over:  # nobody takes this answer any more
            self._close_unwanted()

    def _close_unwanted(self) -> None:
        """Close the connections of answers that came too late. Each thread that ends after the search calls this."""
        while (answer := self._answers.take()) is not None:
            _, connection, _ = answer
            if connection is not None:
                connection.close()

    def _failure(self, headline: str, seconds: float = 0.0) -> NoLeader | Refused:
        """The error that ends the search: Refused if only nodes of another cluster answer, and otherwise NoLeader."""
        census = self.census
        if census.in_other_clusters and census.members and not census.answering:
            return census.refusal(census.in_other_clusters[0])
        verdicts = {address: candidate.verdict for address, candidate in self._candidates.items()}
        return failed_search(headline, seconds, verdicts, census, self.members, self._network.via)
