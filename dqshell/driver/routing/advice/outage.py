"""Describe a cluster without a confirmed leader, and say how it can get one again.

The right step depends on what the nodes answer, and a needless recovery can lose data. next_steps.py asks `way_back`
for that step, on behalf of `health`. The main cases, for the voters A, B and C:

    no node answers                            check the network, the addresses or the certificates
    A answers; B and C are down                start B and C; recover from A only if they are lost for good
    A answers; B and C are busy or frozen      wait, or restart them; no recovery is offered
    A answers; B and C have lost their data    recover from A
    A and B answer, and elect nobody           nothing for ELECTION_SECONDS; then look for the cause

A "list" is the members according to one node. A "stranger" is a node that answers at a known address, but whose list is
not that of this cluster (see known_cluster.py).
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from ....errors import Error, NoLeader
from ....errors.classes import Unavailable
from ....errors.short_form import Mismatch, NodeAnswer
from ....shell_command import shell_command
from ....wire.messages import SPARE, VOTER, ServerInfo, voters_in
from ....wording import listed, plural
from ...transport.via import Via
from ..cluster_identity import keys
from ..known_cluster import Census, believed, go_to
from ..probe import NodeReply
from .absent import Absent, run_health_on
from .conflicts import Lists, comparing_command, conflicts_in
from .finding import Fact, Finding
lazy from .last_resort import how_to_recover

ELECTION_SECONDS = 12.0  # with default settings, every election has ended by then


@dataclass
class Outage:
    """What the nodes have answered, to the search for the leader (`of_search`) or to a probe of all nodes.

    members    the most credible list of members; empty if none is known
    lists      the list of each node that answers, by its address; empty for a node without data
    errors     the error of each node that does not answer; None if it is still being asked
    leaders    whom the nodes that answer name as their leader
    strangers  the list of each stranger, by its address
    led        those of the strangers that have a leader
    seconds    for how long at least nobody has led
    via        the other addresses, such as tunnels, through which the members are reached (--via)
    """

    members: Sequence[ServerInfo]
    lists: Lists
    errors: Mapping[str, Error | None]
    leaders: Mapping[str, str | None] = field(default_factory=dict)
    strangers: Lists = field(default_factory=dict)
    led: Collection[str] = ()
    seconds: float = 0.0
    via: Via = field(default_factory=Via)

    @classmethod
    def of_search(
        cls,
        replies: Mapping[str, NodeReply | None],
        census: Census,
        known: Sequence[ServerInfo],
        seconds: float,
        via: Via,
    ) -> Outage:
        """What a search has found, in which nobody has led for `seconds`.

        `replies`: the last one of each known node; None if it has not answered so far. `known`: the members from
        before. `census.own` has the lists that this cluster's nodes gave, and `census.strangers` those of other nodes.
        """
        source = believed(census.own)
        members = known if source is None else census.own[source]
        answers = {address: reply for address, reply in replies.items() if reply and reply.is_online}
        errors = {address: one.error if one else None for address, one in replies.items() if address not in answers}
        # A real voter knows the members. So a node that gave no such list at a voter's address is not that voter.
        blank = {member.address for member in members if member.role == VOTER}.difference(census.own)
        lists = {
            address: census.own.get(address, []) for address in answers if address not in {*blank, *census.strangers}
        }
        leaders = {address: reply.named_leader for address, reply in answers.items() if address not in census.strangers}
        return cls(members, lists, errors, leaders, census.strangers, census.in_other_clusters, seconds, via)

    @property
    def voters(self) -> list[str]:
        return voters_in(self.members)

    @property
    def present(self) -> list[str]:
        """The voters that answer."""
        return [address for address in self.voters if address in self.lists]

    @property
    def _empty_voters(self) -> list[str]:
        """The addresses of voters at which a node answers that lists no members, and so has no data.

        Such an address is in neither `lists` nor `errors`, because the node there does not count as that voter.
        """
        others = {*self.lists, *self.errors}
        return sorted(address for address in self.voters if address not in others and not self.strangers.get(address))

    def is_majority(self, count: int) -> bool:
        return 2 * count > len(self.voters)

    @property
    def missing_voters(self) -> str:
        """How many voters are not `present`. They are not called unreachable if something answers in their place."""
        others = {*self.leaders, *self.strangers}.intersection(self.voters).difference(self.lists)
        state = "not online" if others or self.absent(self.voters).unusable else "unreachable"
        return f"{len(self.voters) - len(self.present)} of {len(self.voters)} voters {state}"

    def absent(self, addresses: Iterable[str]) -> Absent:
        return Absent({address: self.errors[address] for address in addresses if address in self.errors}, self.via)

    @property
    def has_other_data(self) -> bool:
        """Whether a voter or stand-by with data answers, or a node rejects our certificate, and so may have data."""
        has_data = any(self.lists.get(member.address) and member.role != SPARE for member in self.members)
        return has_data or bool(self.absent(self.errors).rejecting)

    @property
    def unreached_leader(self) -> str | None:
        """The node that most voters name as their leader, if it does not answer us.

        If no member answers, the answers from other addresses count instead, because they may be tunnels to members.
        """
        a_member_answers = any(member.address in self.leaders for member in self.members)
        named = [self.leaders.get(address) for address in (self.voters if a_member_answers else self.leaders)]
        return max((leader for leader in named if leader in self.errors), key=named.count, default=None)

    def out_of_reach(self, report: Sequence[NodeAnswer]) -> NoLeader | None:
        """The error for an `unreached_leader`; None if there is none. `report`: the answer of each node."""
        leader = self.unreached_leader
        if leader is None:
            return None
        state, advice = self.absent(self.errors).about_leader(leader)
        followers = [address for address, named in self.leaders.items() if named == leader]
        message = f"{followers[0]} says that {leader} leads, but this machine reaches no member at its own address"
        if votes := len(set(followers).intersection(self.voters)):
            message = f"{leader} leads according to {votes} of {len(self.voters)} voters, but {state}"
        tunnels = self.via.advice([member.address for member in self.members], self.leaders)
        return NoLeader(message, report, tunnels or advice)

    def mismatch(self) -> Mismatch | None:
        """Why no node can be asked, if that is our certificate or transport. None if that is not the cause.

        A mismatch `is_guess` if a crashing node behaves in the same way. `verbs` and `rest` are the words that describe
        it, so nodes with the same words have the same mismatch.
        """
        found = {address: error.mismatch for address, error in sorted(self.errors.items()) if error and error.mismatch}
        if self.lists or self.strangers or not found:
            return None
        first = min(found.values(), key=lambda one: one.is_guess)
        nodes = tuple(address for address, one in found.items() if (one.verbs, one.rest) == (first.verbs, first.rest))
        # A guess counts only if most nodes show it. One node of a known cluster is not enough: it may only be crashing.
        is_weak = 2 * len(nodes) <= len(self.errors) or (len(nodes) == 1 and self.members)
        if first.is_guess and is_weak:
            return None
        advice = first.advice
        if self.absent(self.errors).rejecting:
            advice += " If this machine is a member, check whether it was removed, for example by a recovery."
        return first._replace(nodes=nodes, advice=advice)

    def conflicts(self) -> list[Finding]:
        """A finding if there may be two clusters, as when a stranger with a leader shares a member with our list."""
        for stranger in sorted(self.led):
            if not keys(self.members).isdisjoint(keys(self.strangers[stranger])):
                text = (
                    f"the node {stranger} now belongs to a cluster with other members than dqshell expected. Some "
                    "of the expected members may have been removed"
                )
                health = shell_command("dqshell", "health", "-s", stranger)
                step = f"Do not start any node. To see the cluster of {stranger}, run `{health}`. {go_to(stranger)}"
                return [Finding(text, step, fact=Fact.CONFLICT)]
        return conflicts_in({**self.lists, **self.strangers})

    def way_back(self, lost: Collection[str], faulty: Collection[str], sound: Collection[str]) -> str:
        """The step toward a leader; "" if none is known.

        The arguments are stopped nodes whose files were read: those that have `lost` their data, the `faulty` ones,
        which must be mended first, and the `sound` ones, which can simply be started.

        `Absent` sorts the nodes that give no answer: they are `down`, `silent` (busy or frozen), or `unusable`. Of the
        unusable ones, `possible_nodes` may be running nodes, and the `rejecting` ones refuse our certificate.
        """
        if not self.lists:
            return self.how_to_connect()
        absent = self.absent(address for address in self.voters or sorted(self.errors) if address not in lost)
        if not self.voters:  # either all members were demoted, or only nodes without data answer
            if self.members and all(self.lists.get(member.address) for member in self.members):
                return self._after_the_last_demotion()
            return self._beside_empty_nodes(absent, faulty)
        if self.is_majority(len(self.present)):
            return self._why_nobody_is_elected(absent, faulty) if self.seconds >= ELECTION_SECONDS else ""
        loss = "The last changes may be lost"
        if not self.has_other_data:
            loss = "A spare gets no changes, so a backup or an archive may have much newer data"
        # The voters that have lost their data are not in `absent`. Without them, a majority may be impossible.
        if not (absent.possible_nodes or self.is_majority(len(self.present) + len(absent))):
            return (
                "Too many voters have lost their data. Check whether their disks are mounted. If the data is really "
                f"lost, form a new cluster: {self._how_to_recover()}. {loss}."
            )
        ready = [address for address in absent.down if address in sound]
        if ready and not absent.rejecting:  # if we are rejected, a recovery may have left out the `ready` nodes
            return self._beside_ready_voters(ready, lost, faulty)
        step = absent.how_to_get_back(faulty)
        if absent.silent or absent.possible_nodes:  # these may be running, so no recovery is offered
            return step
        if unheard := sorted(set(sound).difference(self.voters)):  # these stopped non-voters may have the newest data
            return f"{step}. Before any recovery, also start {listed(unheard)}, and check again"
        they_are = plural(len(absent), "it is", "they are")
        return f"{step}. If {they_are} lost for good, {self._how_to_recover()}. {loss}"

    def _beside_ready_voters(self, ready: Sequence[str], lost: Collection[str], faulty: Collection[str]) -> str:
        """The step if the `ready` voters only need to be started, which their own findings explain.

        A recovery is not offered, because it would leave them out.
        """
        runs = f"{listed(ready)} {plural(len(ready), 'runs', 'run')}"
        if self.is_majority(len(self.present) + len(ready)):
            return f"get {listed(ready)} running, which gives the cluster enough voters. Then check again"
        others = self.absent(address for address in self.voters if address not in {*ready, *lost})
        return f"{others.how_to_get_back(faulty)}. Before any recovery, check again when {runs}"

    def how_to_connect(self) -> str:
        """The step if no node answers at all. Only then can the addresses or the credentials be wrong."""
        absent = self.absent(sorted(self.errors))
        for _, error in sorted(self.errors.items()):
            if isinstance(error, Unavailable) and error.advice:
                advice = error.advice
                if absent.rejecting:
                    advice += f"\n{absent.about_answers()}"
                if absent.silent:  # a server of another kind is silent, too
                    advice += f" If your settings are right, {absent.about_silence()}"
                return advice
        if absent.silent or absent.unusable or not self.voters:
            return absent.about_those_not_down()
        return "Check that the nodes are running, and that this machine can reach them."

    def _after_the_last_demotion(self) -> str:
        """The step if all members answer, but none is a voter. Any of them may have the newest data.

        An overloaded LXD 6 can cause this: it demotes one member after another, and at last the leader.
        """
        cure = how_to_recover([member.address for member in self.members])
        return f"form a new cluster, because no member is a voter any more: {cure}"

    def _beside_empty_nodes(self, absent: Absent, faulty: Collection[str]) -> str:
        """The step if no voter is known, because the nodes that answer have no data."""
        empty = sorted(self.lists)
        cure = "add its voters to your list of servers, and start them if they are down"
        if absent:
            cure = absent.how_to_get_back(faulty)
        return (
            f"{listed(empty)} {plural(len(empty), 'has', 'have')} no data, like any spare or new node, and cannot "
            f"replace the voters. To reach the cluster, {cure}. If all voters are lost for good, you need a backup "
            "or an archive."
        )

    def _why_nobody_is_elected(self, absent: Absent, faulty: Collection[str]) -> str:
        """The step if a majority of the voters answers, and still elects nobody.

        A node votes only if its own list has it as a voter, and only a leader updates that list. The `unaware` nodes
        are voters by our list but not by their own, so their votes are missing. There are three cases:

        - The missing votes do not explain the outage, so the user must look for the cause.
        - They explain it, and the absent voters can make up for them.
        - They explain it, and only a recovery helps.
        """
        up = self.present
        unaware = [address for address in up if address not in voters_in(self.lists[address])]
        others = f" As for the other voters, {absent.how_to_get_back(faulty)}." if absent else ""
        # If a list names further voters, then ours may be out of date, and those may only be down.
        named = {voter for address in up for voter in voters_in(self.lists[address])}
        if self.is_majority(len(up) - len(unaware)) or not named.issubset(self.voters):
            if self.is_majority(len(up) - 1):  # a restart can fail, so the other voters must be a majority
                others = " If that shows no fault, restart them one by one."
            return (
                "The cluster has had no leader for longer than an election takes, and the voters' answers show no "
                f"cause. First {run_health_on(up)}. "
                f"Then check in the nodes' logs whether they can reach each other and write to their disks.{others}"
            )
        cause = f"The vote of {listed(unaware)} is missing, because a node votes only if it knows that it is a voter."
        if absent.possible_nodes or self.is_majority(len(up) - len(unaware) + len(absent)):
            return cause + others
        return f"{cause} A restart does not help, so {self._how_to_recover()}."

    def _how_to_recover(self) -> str:
        """The advice for a recovery from the members that answer.

        A spare that is a voter by its own list may have the newest data, because our list may be the old one. If its
        list also lacks one of the members that answer, the user must first compare their data.
        """
        remaining = [member for member in self.members if member.address in self.lists]
        spares = [member.address for member in remaining if member.role == SPARE]
        without_data = [address for address in spares if address not in voters_in(self.lists[address])]
        voting = [self.lists[address] for address in spares if address not in without_data]
        if not all(keys(remaining) <= keys(members) for members in voting):
            nodes = listed([member.address for member in remaining])
            return (
                f"compare copies of the data of {nodes} with `{comparing_command()}`. "
                "Recover from the newest copy, and keep only members that this copy lists"
            )
        cure = how_to_recover([member.address for member in remaining], without_data)
        if empty := self._empty_voters:  # `recover` refuses while any node runs
            return f"stop {listed(empty)}, which {plural(len(empty), 'runs', 'run')} without data. Then {cure}"
        return cure
