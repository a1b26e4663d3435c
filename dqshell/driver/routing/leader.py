"""Find the leader: ask one node first, then the leader it names or all others at once, and record a verdict for each.

A node that was cut off may claim for some seconds that it leads, and a node may name a leader that is dead. So the
search ends only with a connection to a node that says that it leads itself.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from time import monotonic

from ...errors import DatabaseError, Error, NoLeader, Unavailable
from ...system.threads import Inbox, start_thread
from ...wire.messages import VOTER, Cluster, Leader, Request, Server, ServerInfo
from ..node.connection import Connection
from .network import Network

ReportSearch = Callable[[float, Sequence["Verdict"]], object]

ELECTION = 12.0  # seconds; with default settings, every election has ended by then
_HEAD_START = 0.005  # seconds; the first node often leads, and connecting to all of them doubles the cost
_FIRST_PAUSE = 0.02
_SILENCE = 1.0  # seconds; then other members than the named ones are asked. A machine that is off gives no answer
_LONGEST_PAUSE = 0.05  # seconds; failover should take hardly longer than the election


class Verdict:
    """The result of asking one node: `said` in words, the `milliseconds` it took, the `error` or the leader it
    named."""

    __slots__ = ("address", "error", "leader", "milliseconds", "said")

    def __init__(self, address: str, milliseconds: float, leader: Server | None, error: Error | None) -> None:
        self.address = address
        self.milliseconds = milliseconds
        self.leader = leader
        self.error = error
        if error is not None:
            self.said = error.message
        elif leader is None or not leader.address:
            self.said = "knows no leader"
        elif leader.address == address:
            self.said = "leads"
        else:
            self.said = f"says that {leader.address} leads"

    @property
    def answered(self) -> bool:
        return self.error is None

    def __str__(self) -> str:
        return f"{self.address}: {self.said} ({self.milliseconds:.0f} ms)"


@dataclass(eq=False)
class _Candidate:
    """One node of the search: when to ask it again, and its last answer."""

    address: str
    asking: bool = False
    due: float = 0.0
    pause: float = _FIRST_PAUSE
    verdict: Verdict | None = None

    def postpone(self) -> None:
        """Wait longer before the next attempt, up to a limit and with jitter, so that clients do not ask in step."""
        self.due = monotonic() + self.pause * (1.0 - monotonic() * 1e6 % 0.5)
        self.pause = min(self.pause * 2, _LONGEST_PAUSE)


def believed(lists: Mapping[str, Sequence[ServerInfo]]) -> str | None:
    """The node that most member lists name as a voter, given the lists by address; None if there is no list.

    Leaders do not update spares, so the list of a spare may be old.
    """

    def votes(address: str) -> int:
        return sum((address, VOTER) in [(one.address, one.role) for one in members] for members in lists.values())

    return max(lists, key=votes, default=None)


def nobody_elected(voters: Sequence[str], lists: Mapping[str, Sequence[ServerInfo]]) -> str:
    """Why a majority of these voters elects no leader, and what helps. `lists`: those of the nodes that answer.

    A node votes only if its own list has it as a voter, and only a leader updates that list.
    """
    up = [address for address in voters if lists.get(address)]
    unaware = [address for address in up if (address, VOTER) not in [(one.address, one.role) for one in lists[address]]]
    # If a list names further voters, then `voters` may be out of date, and those may only be down.
    named = {one.address for members in lists.values() for one in members if one.role == VOTER}
    if 2 * (len(up) - len(unaware)) > len(voters) or not named.issubset(voters):
        return (
            "This is longer than an election takes. Check in the nodes' logs whether they can reach each other and "
            "write to their disks. Then restart them one by one."
        )
    cause = f"The vote of {' and '.join(unaware)} is missing. It does not know that it is a voter."
    if 2 * len(unaware) < len(voters):
        return f"{cause} Start {' and '.join(address for address in voters if address not in up)}."
    return f"{cause} A restart does not help. Stop the nodes, and run dqshell recover on their directories."


def if_lost(down: Sequence[str]) -> str:
    """The alternative to starting these voters."""
    return (
        f"If {'it is' if len(down) == 1 else 'they are'} lost for good, dqshell recover makes a cluster of the others"
    )


def out_of_reach(leader: str, naming: int, voters: int) -> str:
    """Say that so many voters name a leader that does not answer us."""
    return f"{leader} leads according to {naming} of {voters} voters, but this machine cannot reach it"


def only_unlisted(address: str, leader: str) -> str:
    """Say that no member answers us, but an address that is none of theirs does, as the end of a tunnel would."""
    return f"{address} says that {leader} leads, but this machine reaches no member at its own address"


def how_to_reach(leader: str) -> str:
    """Advice for a leader that is out of reach."""
    return (
        f"Check the route and the firewall from here to {leader}, use a tunnel (--via), or run dqshell on one of the "
        "nodes. If it has only just failed, the others notice that within seconds."
    )


def shared(before: Sequence[ServerInfo], now: Sequence[ServerInfo]) -> set[tuple[int, str]]:
    """The members that are in both lists, with the same id and address."""
    return {(member.id, member.address) for member in before} & {(member.id, member.address) for member in now}


def is_same(servers: Sequence[str], before: Sequence[ServerInfo], now: Sequence[ServerInfo]) -> bool:
    """Whether half of the members are still there, among them the named servers."""
    kept = shared(before, now)
    named = {(member.id, member.address) for member in before if member.address in servers}
    return 2 * len(kept) >= len(before) and named <= kept


def another_cluster(before: Sequence[ServerInfo], now: Sequence[ServerInfo]) -> str:
    """A message that the leader's members show another cluster."""
    then, since = (", ".join(f"{member.id:x} at {member.address}" for member in members) for members in (before, now))
    return f"the leader that answers now belongs to ANOTHER cluster: the members were {then}, and are {since}"


class Search:
    """One search for the leader. It begins with `addresses` and adds nodes that others name.

    `members`: the last known members. Voters are asked first, and counted in the report. `progress` is called from time
    to time with the elapsed seconds and the verdicts so far. `questions`: what the caller will ask the leader next,
    after its list of members; they are sent along (see Connection.foresee).
    """

    def __init__(
        self,
        addresses: Iterable[str],
        network: Network | None = None,
        *,
        members: Sequence[ServerInfo] = (),
        progress: ReportSearch | None = None,
        questions: Sequence[tuple[Request, int]] = (),
    ) -> None:
        self._network = network or Network()
        self._members = list(members)
        self._lists: dict[str, list[ServerInfo]] = {}
        self._progress = progress
        self._questions = ((Leader(), 0), (Cluster(), 0), *questions)
        self._answers = Inbox()
        self.begun = monotonic()
        self.named = Inbox()  # each node that has answered, with the leader that it named; also after the search
        self._over = False
        voters = {member.address for member in members if member.role == VOTER}
        self._candidates = {
            address: _Candidate(address) for address in sorted(dict.fromkeys(addresses), key=lambda a: a not in voters)
        }

    @property
    def verdicts(self) -> list[Verdict]:
        """The last result of every node that was asked, in the order of their first results."""
        return [candidate.verdict for candidate in self._candidates.values() if candidate.verdict]

    @property
    def asked(self) -> set[str]:
        """All nodes that were asked."""
        return {address for address, candidate in self._candidates.items() if candidate.asking or candidate.verdict}

    def run(self, wait: float, patient: bool = False, spent: float = 0.0) -> Connection:
        """Return a connection to the leader, with `server` set.

        The search takes at most `wait` seconds, of which `spent` have already passed. It ends early if all nodes were
        asked and none was reachable, unless it is `patient`. Raises NoLeader.
        """
        begun = monotonic() - spent
        for candidate in list(self._candidates.values())[1:]:
            candidate.due = monotonic() + _HEAD_START
        try:
            while True:
                now = monotonic()
                if now - begun >= wait:
                    raise self._no_leader(f"no leader within {round(wait, 1):g} s", wait)
                self._ask_all_due(now)
                answer = self._answers.take(self._next_wakeup(now, begun + wait))
                while answer is not None:
                    verdict, connection, members = answer
                    self._take_note(verdict, members)
                    if connection is not None:
                        return connection  # type: ignore[no-any-return]
                    answer = self._answers.take()
                if not patient and self._nobody_there():
                    raise self._no_leader("no node answers")
                if self._progress is not None:
                    self._progress(monotonic() - begun, self.verdicts)
        finally:
            self._over = True
            self._close_unwanted()

    def _ask_all_due(self, now: float) -> None:
        for candidate in list(self._candidates.values()):
            if not candidate.asking and candidate.due <= now:
                candidate.asking = True
                start_thread(self._ask, (candidate.address,))

    def _next_wakeup(self, now: float, deadline: float) -> float:
        due = [candidate.due for candidate in self._candidates.values() if not candidate.asking]
        return min([deadline, now + 0.5, *due]) - now

    def _take_note(self, verdict: Verdict, members: list[ServerInfo]) -> None:
        candidate = self._candidates[verdict.address]
        candidate.asking = False
        candidate.verdict = verdict
        if verdict.leader is None or verdict.leader.address != verdict.address:
            candidate.postpone()
        if members:
            self._lists[verdict.address] = members
        named = [verdict.leader.address] if verdict.leader and verdict.leader.address else []
        for address in named + [member.address for member in members]:
            if address not in self._candidates:
                self._candidates[address] = _Candidate(address)
        for address in named or self._candidates:
            if self._candidates[address].verdict is None:
                self._candidates[address].due = 0.0
        if named and not self._candidates[named[0]].asking and named[0] != verdict.address:
            self._candidates[named[0]].due = min(self._candidates[named[0]].due, monotonic() + _FIRST_PAUSE)

    def _nobody_there(self) -> bool:
        return all(c.verdict is not None and not c.verdict.answered for c in self._candidates.values())

    def _ask(self, address: str) -> None:
        """Ask one node. Runs in its own thread, so a node that hangs delays nothing else."""
        begun = monotonic()
        connection = server = None
        error: Error | None = None
        members: list[ServerInfo] = []
        try:
            connection = self._network.connect(address)
            connection.foresee(*self._questions)
            server = connection.leader()
            self.named.put((address, server))
            if server.address != address:
                members = connection.cluster()
        except Error as caught:
            error = caught
        verdict = Verdict(address, (monotonic() - begun) * 1000, server, error)
        leads = error is None and server is not None and server.address == address
        if connection is not None:
            connection.server = server
            if not leads:
                connection.close()
        self._answers.put((verdict, connection if leads else None, members))
        if self._over:
            self._close_unwanted()

    def _close_unwanted(self) -> None:
        """Close connections to other nodes that also said that they lead. The last thread does this."""
        while (answer := self._answers.take()) is not None:
            if answer[1] is not None:
                answer[1].close()

    def _no_leader(self, what: str, seconds: float = 0.0) -> NoLeader:
        report = [str(c.verdict or f"{c.address}: has not answered so far") for c in self._candidates.values()]
        if error := self._out_of_reach(report):
            return error
        arithmetic, next_step = self._arithmetic(seconds)
        advice = [v.error.advice for v in self.verdicts if isinstance(v.error, Unavailable) and v.error.advice]
        # Some node answered, so addresses and credentials are right.
        if any(verdict.answered for verdict in self.verdicts):
            advice = [next_step] if next_step else []
        return NoLeader(f"{what}: {arithmetic}", report, advice=advice[0] if advice else None)

    def _out_of_reach(self, report: Sequence[str]) -> NoLeader | None:
        """The error for a leader that others name, but that does not answer us; None if there is none."""
        voters, members = self._voters(), [member.address for member in self._believed()]
        said = {v.address: v.leader.address for v in self.verdicts if v.leader and v.answered}
        unreached = {address: leader for address, leader in said.items() if leader and not self._answers_now(leader)}
        if named := [leader for address, leader in unreached.items() if address in voters]:
            leader = max(named, key=named.count)
            message = out_of_reach(leader, named.count(leader), len(voters))
        elif unreached and not any(member in said for member in members):
            address, leader = next(iter(unreached.items()))
            message = only_unlisted(address, leader)
        else:
            return None
        return NoLeader(message, report, self._network.via.advice(members, said) or how_to_reach(leader))

    def _believed(self) -> Sequence[ServerInfo]:
        source = believed(self._lists)
        return self._members if source is None else self._lists[source]

    def _voters(self) -> list[str]:
        return [member.address for member in self._believed() if member.role == VOTER]

    def _arithmetic(self, seconds: float) -> tuple[str, str]:
        """How many voters answered, and what would help; "" if that is unknown. `seconds`: how long nobody has led."""
        voters = self._voters()
        if not voters:
            answered = sum(verdict.answered for verdict in self.verdicts)
            return f"{answered} of {len(self._candidates)} known nodes answered", ""
        # A voter lists its members. If the node at its address lists none, it is a different node.
        missing = [address for address in voters if not (address in self._lists and self._answers_now(address))]
        if 2 * len(missing) < len(voters):
            text = f"{len(voters) - len(missing)} of {len(voters)} voters answered"
            lists = {address: self._lists[address] for address in voters if address not in missing}
            cure = nobody_elected(voters, lists) if seconds >= ELECTION else ""
            return f"{text}: a majority, which has not elected a leader yet", cure
        down = [address for address in missing if not self._answers_now(address)]
        text = f"{len(missing)} of {len(voters)} voters unreachable: no majority"
        advice = f"Start {' and '.join(down)}. {if_lost(down)}."
        return text, advice if 2 * (len(missing) - len(down)) < len(voters) else ""

    def _answers_now(self, address: str) -> bool:
        candidate = self._candidates.get(address)
        return candidate is not None and candidate.verdict is not None and candidate.verdict.answered


def search_with_others(
    search: Callable[[Sequence[str]], Search],
    servers: Sequence[str],
    others: Sequence[ServerInfo],
    wait: float,
    tell: Callable[[str], object],
) -> Connection | None:
    """Look for the leader through these servers, and through the others if none of the servers answers; `tell` gets a
    notice about that. Returns None if there is none so far. Raises NoLeader if nobody answers."""
    named, wider = search(servers), search([member.address for member in others])
    begun = monotonic()
    try:
        return named.run(min(wait, _SILENCE))
    except NoLeader as error:
        if any(verdict.answered for verdict in named.verdicts):
            return None
        failure = error
    try:
        connection = wider.run(max(wait - monotonic() + begun, _SILENCE))
        if is_same(servers, others, connection.cluster()):
            verb = "does" if len(servers) == 1 else "do"
            tell(f"{', '.join(servers)} {verb} not answer; found its cluster through the members seen last time")
            return connection
        connection.close()
    except NoLeader:
        if any(verdict.answered for verdict in wider.verdicts):
            raise
    except DatabaseError:
        pass
    if len(named.verdicts) == len(set(servers)):
        raise failure
    return None
