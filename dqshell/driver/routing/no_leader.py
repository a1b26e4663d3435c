"""Explain why no leader was found, from what each node has answered, and say what would help."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING

from ...errors import Error, NoLeader, Unavailable
from ...wire.messages import SPARE, VOTER, Server, ServerInfo
from ..transport.via import Via
from .cluster_identity import about_stranger

if TYPE_CHECKING:
    from .absent import Absent

ELECTION = 12.0  # seconds; with default settings, every election has ended by then


class Verdict:
    """The result of asking one node who leads: the leader that it named, or an error. `said` has it in words."""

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

    def mark_as_stranger(self, members: Sequence[ServerInfo]) -> None:
        """The node lists these members, so it is not the one that was expected. Whom it follows does not count."""
        self.said = about_stranger(members, has_leader=bool(self.leader and self.leader.address))
        self.leader = None

    @property
    def answered(self) -> bool:
        return self.error is None

    @property
    def for_log(self) -> str:
        return self.said if self.error is None else f"cannot be asked: {self.error.for_log}"

    def __str__(self) -> str:
        return f"{self.address}: {self.said} ({self.milliseconds:.0f} ms)"


class FailedSearch:
    """What a search that found no leader has learned. `known` are the members from before the search."""

    def __init__(
        self,
        verdicts: Mapping[str, Verdict | None],
        lists: Mapping[str, Sequence[ServerInfo]],
        known: Sequence[ServerInfo],
        via: Via,
    ) -> None:
        self._verdicts = verdicts  # the last one of each known node; None if it has not answered so far
        self._lists = lists  # the members according to each node that has named them
        self._via = via
        source = believed(lists)
        self._members = known if source is None else lists[source]
        self._voters = [member.address for member in self._members if member.role == VOTER]
        self._answers = {address: verdict for address, verdict in verdicts.items() if verdict and verdict.answered}

    def error(self, headline: str, seconds: float = 0.0) -> NoLeader:
        """The error for the search. `headline` says how it has ended, and nobody has led for `seconds`."""
        report = [str(verdict or f"{address}: has not answered so far") for address, verdict in self._verdicts.items()]
        if error := self._out_of_reach(report):
            return error
        tally, advice = self._count_voters(seconds)
        if not self._answers:  # only then can the addresses or the credentials be wrong
            advice = self._advice_for_connecting()
        return NoLeader(f"{headline}: {tally}", report, advice)

    def _absent(self, addresses: Iterable[str]) -> Absent:
        from .absent import Absent  # most searches succeed

        verdicts = {address: self._verdicts.get(address) for address in addresses if address not in self._answers}
        return Absent({address: verdict.error if verdict else None for address, verdict in verdicts.items()}, self._via)

    def _advice_for_connecting(self) -> str:
        absent = self._absent(self._verdicts)
        silence = absent.about_silence()
        for verdict in self._verdicts.values():
            if verdict and isinstance(verdict.error, Unavailable) and verdict.error.advice:
                return f"{verdict.error.advice} {otherwise(silence)}".rstrip()
        if silence or absent.unusable or not self._voters:
            return absent.about_those_not_down()
        return "Check that the nodes are running, and that this machine can reach them."

    def _out_of_reach(self, report: Sequence[str]) -> NoLeader | None:
        """The error for a leader that others name, but that does not answer us; None if there is none."""
        members = [member.address for member in self._members]
        leaders = {address: verdict.leader.address for address, verdict in self._answers.items() if verdict.leader}
        unreached = {address: leader for address, leader in leaders.items() if leader and leader not in self._answers}
        named_by_voters = [leader for address, leader in unreached.items() if address in self._voters]
        absent = self._absent(self._verdicts)
        if named_by_voters:
            leader = max(named_by_voters, key=named_by_voters.count)
            message = out_of_reach(leader, named_by_voters.count(leader), len(self._voters), absent)
        elif unreached and leaders.keys().isdisjoint(members):
            address, leader = next(iter(unreached.items()))
            message = only_unlisted(address, leader)
        else:
            return None
        return NoLeader(message, report, self._via.advice(members, leaders) or how_to_reach(leader, absent))

    def _count_voters(self, seconds: float) -> tuple[str, str]:
        """How many voters answered, and what would help; "" if that is unknown."""
        voters = self._voters
        if not voters:
            text = f"{len(self._answers)} of {len(self._verdicts)} known nodes answered"
            if not self._answers or self._members:
                return text, ""
            return text, self._absent(self._verdicts).beside_empty_nodes(list(self._answers))
        absent = self._absent(voters)
        # A voter lists its members. If the node at its address lists none, it is a different node.
        present = [address for address in voters if address in self._answers and address in self._lists]
        if 2 * len(present) > len(voters):
            text = f"{len(present)} of {len(voters)} voters answered: a majority, which has not elected a leader yet"
            if seconds < ELECTION:
                return text, ""
            return text, nobody_elected(voters, {address: self._lists[address] for address in present}, absent)

        text = f"{len(voters) - len(present)} of {len(voters)} voters unreachable: no majority"
        down = [address for address in voters if address not in self._answers]
        if 2 * (len(present) + len(down)) <= len(voters):
            return text, ""  # starting them would not be enough
        return text, _as_sentence(self._how_to_get_back(absent))

    def _how_to_get_back(self, absent: Absent) -> str:
        spares = [one.address for one in self._members if one.role == SPARE]
        own = [address for address, verdict in self._answers.items() if verdict.leader]  # a stranger's has none
        answering = [one.address for one in self._members if one.address in own]
        remaining = [address for address in answering if address in self._lists or address in spares]
        return absent.how_to_get_back(remaining, spares)


def believed(lists: Mapping[str, Sequence[ServerInfo]]) -> str | None:
    """The node that most member lists name as a voter, given the lists by address; None if there is no list.

    Leaders do not update spares, so the list of a spare may be old.
    """

    def votes(address: str) -> int:
        return sum(_is_voter(address, members) for members in lists.values())

    return max(lists, key=votes, default=None)


def _is_voter(address: str, members: Sequence[ServerInfo]) -> bool:
    return any(member.address == address and member.role == VOTER for member in members)


def nobody_elected(
    voters: Sequence[str], lists: Mapping[str, Sequence[ServerInfo]], absent: Absent | None = None
) -> str:
    """Why a majority of these voters elects no leader, and what helps. `lists` are by answering node.

    A node votes only if its own list has it as a voter, and only a leader updates that list.
    """
    up = [address for address in voters if lists.get(address)]
    unaware = [address for address in up if not _is_voter(address, lists[address])]
    # If a list names further voters, then `voters` may be out of date, and those may only be down.
    named = {member.address for members in lists.values() for member in members if member.role == VOTER}
    if 2 * (len(up) - len(unaware)) > len(voters) or not named.issubset(voters):
        return _how_to_find_the_cause(voters, up, absent)
    cause = f"The vote of {' and '.join(unaware)} is missing. It does not know that it is a voter."
    if advice := _instead_of_a_recovery(voters, up, unaware, absent):
        return f"{cause} {advice}"
    from .last_resort import how_to_recover  # seldom needed, and it loads all applications

    members = {member.address: member.role for address in up for member in lists[address]}
    spares = [address for address, role in members.items() if role == SPARE and address not in voters]
    return f"{cause} A restart does not help. {_as_sentence(how_to_recover(members, spares))}"


def _instead_of_a_recovery(
    voters: Sequence[str], up: Sequence[str], unaware: Sequence[str], absent: Absent | None
) -> str:
    """The advice if voters that are not `up` may make up for the `unaware` ones; "" if they cannot."""
    if absent is not None and absent.possible_nodes:
        return absent.about_answers()
    if 2 * len(unaware) >= len(voters):
        return ""
    if absent is not None and absent.silent:
        return _as_sentence(absent.how_to_get_back())
    return f"Start {' and '.join(address for address in voters if address not in up)}."


def _how_to_find_the_cause(voters: Sequence[str], up: Sequence[str], absent: Absent | None) -> str:
    """The advice if nothing shows why the voters that are `up` elect nobody. A restart is advised only if the others
    would still be a majority, because a node may not start again without one."""
    from .absent import run_health_on  # most searches succeed

    advice = (
        f"This is longer than an election takes, and their answers show no cause. First {run_health_on(up)}. Then "
        "check in the nodes' logs whether they can reach each other and write to their disks."
    )
    if 2 * (len(up) - 1) > len(voters):
        return f"{advice} If that shows no fault, restart them one by one."
    if absent is not None and (absent.down or absent.silent or absent.unusable):
        return f"{advice} As for the other voters, {absent.how_to_get_back()}."
    return advice


def otherwise(silence: str) -> str:
    """The advice about silent nodes, to follow that about the transport: a server of another kind is silent, too."""
    return f"Otherwise, {silence}" if silence else ""


def _as_sentence(advice: str) -> str:
    return f"{advice[0].upper()}{advice[1:]}."


def out_of_reach(leader: str, naming: int, voters: int, absent: Absent) -> str:
    """Say that so many voters name a leader that does not answer us."""
    if leader in absent.rejecting:
        return f"{leader} leads according to {naming} of {voters} voters, but rejects this machine"
    if leader in absent.unusable:
        return f"{leader} leads according to {naming} of {voters} voters, but cannot be asked"
    if leader in absent.busy:
        return f"{leader} leads according to {naming} of {voters} voters, but does not answer"
    return f"{leader} leads according to {naming} of {voters} voters, but this machine cannot reach it"


def only_unlisted(address: str, leader: str) -> str:
    """Say that no member answers us, but an address that is none of theirs does, as the end of a tunnel would."""
    return f"{address} says that {leader} leads, but this machine reaches no member at its own address"


def how_to_reach(leader: str, absent: Absent) -> str:
    """Advice for a leader that does not answer us."""
    if leader in absent.unusable:
        return absent.about_answers()
    if leader in absent.accepting:
        return absent.about_silence()
    doubt = " It may also be busy or frozen." if leader in absent.silent else ""
    return (
        f"Check the route and the firewall from here to {leader}, use a tunnel (--via), or run dqshell on one of the "
        f"nodes. If it has only just failed, the others notice that within seconds.{doubt}"
    )
