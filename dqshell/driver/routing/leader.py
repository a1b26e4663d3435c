"""Find the leader: ask one node first, then the leader it names or all others at once.

A node that was cut off may claim for some seconds that it leads, and a node may name a leader that is dead. So the
search ends only with a connection to a node that says that it leads itself, and that belongs to the cluster which is
meant (see known_cluster.py).

Many clients may wait at once, and a handshake of TLS costs a node far more than a question. So a search keeps its
connections, and asks often only where an election can be won: at the voters that answer.

For example, A says that B leads. B is asked at once, names itself, and its connection is returned. If B is dead, the
search keeps asking until a new leader answers, or the time is over. advice/ then makes the error from the
last reply of each node.

The `census` sorts the nodes that answer by their lists of members: into our `own`, and "strangers", whose list is that
of another cluster. A stranger is never taken as the leader, and the leader that it names is ignored.
"""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from math import inf

from ...errors import NoLeader, Refused
from ...errors.short_form import NodeAnswer
from ...system import clock
from ...system.module_log import ModuleLog
from ...wire.messages import VOTER, Cluster, Leader, Request, Server, role_name
from ...wording import plural
from ..node.connection import Connection
from ..node.limits import patience
from .cluster_identity import about_stranger
from .kept_connections import KeepingNetwork
from .known_cluster import Census, KnownCluster
from .network import Listener, Network
from .probe import NodeReply, Probe, ask_for_leader_and_members
from .remembered_members import remembered_cluster, still_belong
lazy from .advice.next_steps import failed_search
lazy from .advice.outage import Outage

_log = ModuleLog(__name__)

type ReportSearch = Callable[[float, Sequence[NodeAnswer]], object]

_HEAD_START_SECONDS = 0.005  # for the node that is asked first: it often leads, and asking all costs twice as much
_FIRST_PAUSE_SECONDS = 0.02
_MAX_VOTER_PAUSE_SECONDS = 0.05  # failover should take hardly longer than the election
_MAX_PAUSE_SECONDS = 1.0  # for the other nodes. If one of them comes to lead, the voters name it
_SILENCE_SECONDS = 1.0  # for the named servers, before the remembered members are asked. A dead machine is silent
_UNSHOWN_WAIT_SECONDS = 0.5


class _Candidate:
    """One node of the search: when to ask it again."""

    def __init__(self) -> None:
        self.due = 0.0  # when to ask it next, by the monotonic clock
        self.pause = _FIRST_PAUSE_SECONDS  # seconds between its next answer and the attempt after that
        self.named = ""  # the leader in its last answer
        self.logged: object = None  # what the log has about it so far

    def postpone(self, limit: float) -> None:
        """Wait longer before the next attempt, up to a limit and with jitter, so that clients do not ask in step."""
        jitter = clock.monotonic() * 1e6 % 0.25  # from the clock, because importing `random` would delay every start
        self.pause = min(self.pause, limit)
        self.due = clock.monotonic() + self.pause * (1.0 - jitter)
        self.pause *= 1.5


class Search:
    """One search for the leader. It begins with `addresses` and adds the nodes that members name.

    cluster    the cluster that is meant, if that is not the one with these addresses
    progress   is called from time to time with the elapsed seconds and the `answers` so far
    questions  what the caller will ask the leader after its list of members; they are sent along with ours
               (see Connection.foresee)

    `members` are the last known members, and afterwards those of the leader. The `probe` has the nodes' replies, and
    goes on receiving them after the search.
    """

    def __init__(
        self,
        addresses: Iterable[str],
        network: Network | None = None,
        *,
        progress: ReportSearch | None = None,
        questions: Sequence[tuple[Request, int]] = (),
        cluster: KnownCluster | None = None,
    ) -> None:
        addresses = list(dict.fromkeys(addresses))
        cluster = cluster or KnownCluster(addresses)
        self._network = KeepingNetwork(network or Network())
        self.members = cluster.members
        self.census = Census(cluster)
        self._progress = progress
        self._questions = questions
        self.probe = Probe(NodeReply, self._ask, self._network)
        self.begun = clock.monotonic()
        voters = {member.address for member in self.members if member.role == VOTER}
        voters_first = sorted(addresses, key=lambda address: address not in voters)
        self._candidates = {address: _Candidate() for address in voters_first}

    @property
    def answers(self) -> list[NodeAnswer]:
        """The last result of every node that has answered or failed, in the order in which the nodes became known."""
        return [self._answer_of(address) for address in self._candidates if address in self.probe.replies]

    def _answer_of(self, address: str, role: str | None = None) -> NodeAnswer:
        reply = self.probe.replies.get(address)
        if reply is None:
            return NodeAnswer(address, "has not answered so far", role)
        said = reply.said
        if reply.is_online and address in self.census.strangers:
            said = about_stranger(reply.members, has_leader=bool(reply.named_leader))
        return NodeAnswer(address, said, role, (reply.seconds or 0.0) * 1000)

    @property
    def unheard(self) -> list[str]:
        """The nodes that have neither answered nor failed so far."""
        return [address for address in self._candidates if address not in self.probe.replies]

    @property
    def answering(self) -> set[str]:
        """The nodes that have answered their last question, whichever cluster they belong to."""
        return {address for address, reply in self.probe.replies.items() if reply.is_online}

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
                limit = for_first_answers if self.unheard else wait
                if now - begun >= limit:
                    raise self._failure(f"no leader within {round(wait, 1):g} s", wait)
                self._ask_all_due(now)
                if leader := self._take_replies(self._next_wakeup(now, begun + limit)):
                    _log.debug("found the leader %s after %.3f s", leader.address, clock.monotonic() - begun)
                    return leader
                self._move_if_replaced()
                if not patient and not self.unheard and self.answering.issubset(self.census.in_other_clusters):
                    raise self._failure("no node answers")
                if self._progress is not None:
                    self._progress(clock.monotonic() - begun, self.answers)
        except NoLeader:
            silent = ", ".join(self.unheard) or "none"
            _log.info("found no leader in %.1f s; still silent: %s", clock.monotonic() - begun, silent)
            raise
        finally:
            self._network.close()

    def _ask_all_due(self, now: float) -> None:
        for address, candidate in self._candidates.items():
            if address not in self.probe.pending and candidate.due <= now:
                if address not in self.probe.replies:
                    _log.debug("asking %s who leads", address)
                self.probe.ask(address)

    def _next_wakeup(self, now: float, deadline: float) -> float:
        due = [candidate.due for address, candidate in self._candidates.items() if address not in self.probe.pending]
        return min([deadline, now + 0.5, *due]) - now

    def _take_replies(self, seconds: float) -> Connection | None:
        """Wait so long for a reply, and record all that have arrived. Returns the leader if it is among them."""
        reply = self.probe.take(seconds)
        while reply is not None:
            self._record(reply)
            if reply.is_online and self._candidates[reply.address].named == reply.address:
                self.members = reply.members
                return self._network.take_for_good(reply.address)
            reply = self.probe.take()
        return None

    def _record(self, reply: NodeReply) -> None:
        """Take note of a node's reply, add the nodes that it names, and decide whom to ask next."""
        candidate = self._candidates[reply.address]
        named = reply.named_leader or ""
        strangers = self.census.strangers
        self.census.add(reply.address, reply.members, has_leader=bool(named))
        # Former strangers that have proved to be members.
        self._ask_anew((strangers.keys() & self.census.own.keys()) - {reply.address})
        if reply.is_online and reply.address in self.census.strangers:
            named = ""
        if candidate.logged != (reply.named_leader, type(reply.error)):  # a voter may be asked 20 times a second
            candidate.logged = reply.named_leader, type(reply.error)
            said = f"cannot be asked: {reply.error.for_log}" if reply.error else self._answer_of(reply.address).said
            _log.debug("%s %s (%.0f ms)", reply.address, said, (reply.seconds or 0.0) * 1000)
        is_news, candidate.named = named != candidate.named, named
        candidate.postpone(_MAX_VOTER_PAUSE_SECONDS if self._may_be_elected(reply.address) else _MAX_PAUSE_SECONDS)

        listed = [member.address for members in self.census.own.values() for member in members]
        for address in [named, *listed]:
            if address and address not in self._candidates:
                self._candidates[address] = _Candidate()
        if not named:  # this node knows no leader, so end the head start, and ask the remaining nodes at once
            self._ask_anew(self.unheard)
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
        if census.has_moved or self.unheard:
            return
        if successor := census.successor():
            if not census.may_move:
                raise census.refusal(successor)
            _log.info("no other member answers, and the cluster of %s has taken their place", successor)
            census.move_to(successor)
            self._ask_anew(self._candidates)

    def _ask_anew(self, addresses: Iterable[str]) -> None:
        for address in addresses:
            self.probe.replies.pop(address, None)
            self._candidates[address].due = 0.0

    def _ask(self, reply: NodeReply, connection: Connection) -> None:
        """The question of the search.

        On a new connection, `foresee` sends the caller's `questions` along, each with its schema version, so that all
        answers cost one round trip together. If the node does not lead, `skip_ahead` discards those answers.
        """
        if connection.server is None:
            connection.foresee((Leader(), 0), (Cluster(), 0), *self._questions)
        ask_for_leader_and_members(reply, connection)
        connection.server = Server(reply.named_id or 0, reply.named_leader or "")
        if not reply.claims_to_lead:
            connection.skip_ahead()  # closing it with unread answers would reset it

    def _failure(self, headline: str, seconds: float = 0.0) -> NoLeader | Refused:
        """The error that ends the search: Refused if only nodes of another cluster answer, and otherwise NoLeader."""
        census = self.census
        if census.in_other_clusters and census.members and not census.answering:
            return census.refusal(census.in_other_clusters[0])
        replies = {address: self.probe.replies.get(address) for address in self._candidates}
        outage = Outage.of_search(replies, census, self.members, seconds, self._network.via)
        roles = {member.address: role_name(member.role) for member in outage.members}
        return failed_search(headline, outage, [self._answer_of(address, roles.get(address)) for address in replies])


def find_leader(
    cluster: KnownCluster,
    network: Network,
    wait: float,
    listener: Listener,
    *,
    patient: bool = False,
    spent: float = 0.0,
    former: str = "",
    questions: Sequence[tuple[Request, int]] = (),
) -> tuple[Connection, Search]:
    """Connect to the leader, and show the wait. Also returns the search that has found it. Raises NoLeader, Refused.

    If none of the named servers answers, the members that an earlier run has remembered are asked, too. `former` is the
    node that has led before. For the other arguments, see `Search` and `Search.run`.
    """
    begun = clock.monotonic() - spent
    searches: list[Search] = []

    def search(among: KnownCluster) -> Search:
        addresses, progress = ending_with(former, among.addresses), partial(_show_wait, listener, wait)
        searches.append(Search(addresses, network, cluster=among, progress=progress, questions=questions))
        return searches[-1]

    def is_over() -> bool:
        """Whether another search would end before any node has answered it."""
        return clock.monotonic() - begun >= patience(wait, network.timeout)

    try:
        connection = None
        try:
            if remembered := remembered_cluster(network, cluster):
                connection = _with_remembered(search, cluster, remembered, wait - spent, listener, is_over)
        except NoLeader:
            if not patient or is_over():
                raise
        return connection or search(cluster).run(wait, patient, clock.monotonic() - begun), searches[-1]
    finally:
        listener.detail(f"looked for the leader: {'; '.join(str(one) for each in searches for one in each.answers)}")
        listener.waiting("")


def ending_with(leader: str, addresses: Sequence[str]) -> list[str]:
    """The addresses, with this one last, because it may wrongly believe that it leads."""
    return sorted(addresses, key=lambda address: address == leader)


def _show_wait(listener: Listener, wait: float, seconds: float, answers: Sequence[NodeAnswer]) -> None:
    if seconds >= _UNSHOWN_WAIT_SECONDS:
        said = "; ".join(map(str, answers)) or "no answer yet"
        listener.waiting(f"no leader yet; waiting for one ({seconds:.0f} s of at most {wait:g} s): {said}")


def _with_remembered(
    search: Callable[[KnownCluster], Search],
    cluster: KnownCluster,
    remembered: KnownCluster,
    wait: float,
    listener: Listener,
    is_over: Callable[[], bool],
) -> Connection | None:
    """Look for the leader through the named servers, and through the `remembered` members if none of them answers.

    Returns None if an ordinary search must follow, because a named server answers, or may still answer. Raises NoLeader
    if all named servers have failed, or if remembered members answer, but have no leader. It also raises that if a
    named server answers, but the time `is_over`.
    """
    servers = cluster.servers
    named = search(cluster)
    begun = clock.monotonic()
    brief = min(max(wait, 0.0), _SILENCE_SECONDS)
    try:
        return named.run(brief, at_most=_SILENCE_SECONDS)
    except NoLeader as error:
        if named.answering and is_over():
            raise
        if named.answering:
            return None  # they are there, and the cluster only lacks a leader
        failure = error
    _log.info("none of the given servers answers, so the members that were seen last time are asked")
    wider = search(remembered)
    try:
        connection = wider.run(max(wait - clock.monotonic() + begun, brief))
        if still_belong(servers, remembered.members, wider.members):
            verb = plural(len(servers), "does", "do")
            listener.notice(
                f"{', '.join(servers)} {verb} not answer, so dqshell has reached the cluster through the members "
                "seen last time"
            )
            return connection
        connection.close()
    except NoLeader:
        if wider.census.answering:
            raise
    except Refused:
        pass  # their addresses belong to another cluster by now
    if not named.unheard:  # all have failed, so waiting longer for them makes no sense
        raise failure
    return None
