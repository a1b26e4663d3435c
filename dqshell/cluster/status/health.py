"""Judge whether a cluster is healthy, from the answers of its nodes at one moment."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import zip_longest

from ...driver import SPARE, STANDBY, VOTER
from ...driver.node.restart_marker import RestartMark, how_to_mend
from ...driver.quirks.releases import KEEPS_TRANSACTIONS
from ...driver.routing.absent import run_health_on
from ...driver.routing.cluster_identity import keys
from ...driver.routing.no_leader import ELECTION, nobody_elected
from ...system.shell_command import shell_command
from ...wording import counted
from .agreement import Remark, about, contradictions, leaders, outdated, several_clusters
from .findings import Findings
from .hints import hint_for
from .node import Node, View
from .quorum import Member, Standing

GREEN, DEGRADED, NO_QUORUM, UNKNOWN = "green", "degraded", "no quorum", "unknown"
EXPIRY_WARNING_DAYS = 30.0  # days before its expiry when a certificate causes a warning


class Health:
    """The health of a cluster. `state`: green, degraded, no quorum, or unknown if no member answers. `problems`
    explain why it is not green; `warnings` could become problems.

    `leader`: the address of a node that says it leads. `is_confirmed`: whether a majority of the voters agrees.
    `named_leader`: the leader that a majority names, even if this machine cannot reach it.
    """

    def __init__(
        self,
        view: View,
        listed: Mapping[int, str],
        max_latency: float | None,
        leaderless: float = 0.0,
        write_problem: str = "",
        proof: Findings | None = None,
    ) -> None:
        """`listed`: addresses by id from a cluster.yaml. `max_latency`: the milliseconds that a voter may take.
        `leaderless`: how many seconds there has been no leader. `write_problem`: why a test write failed.
        `proof`: what passing the leadership around has shown."""
        self.leader = view.leader.address if view.leader else None
        self.is_confirmed = view.leader_is_confirmed
        self.named_leader = _named_by_a_majority(view)
        self.standing = _standing(view, proof)
        self._view = view
        self._numbers = _numbers(view, self.standing)
        self._may_have_quorum = self.standing.works or _quorum_is_unknown(view)
        self._is_known = view.authority is not None
        self._names: Mapping[str, str] = {}

        self._problems = list(_problems(view, max_latency, leaderless))
        if write_problem:
            self._problems.append(Remark(write_problem))
        if proof is not None:
            # Its problems begin with one for each node that has failed.
            self._problems += [Remark(*pair) for pair in zip_longest(proof.problems, proof.failed, fillvalue="")]
        self._to_restart = [node.address for node in view.nodes if node.restart_reason and node.is_online]
        self._drains = list(_about_drained_members(view))
        told = self.problems
        self._warnings = [remark for remark in _warnings(view, listed) if remark.text not in told]

    def add(self, problems: Sequence[str], warnings: Sequence[str], names: Mapping[str, str]) -> None:
        """Add what was found in other ways. `names`: the application's names for the nodes, by address."""
        self._problems += map(Remark, problems)
        self._warnings += map(Remark, warnings)
        self._names = names

    @property
    def state(self) -> str:
        if not self._is_known:
            return UNKNOWN
        if not self._may_have_quorum:
            return NO_QUORUM
        return DEGRADED if self._problems else GREEN

    @property
    def problems(self) -> list[str]:
        return [self._with_name(remark) for remark in self._problems]

    @property
    def warnings(self) -> list[str]:
        return [self._with_name(remark) for remark in self._warnings]

    @property
    def hint(self) -> str:
        """What to do about the nodes that do not take part, unless a problem says that; or ""."""
        return hint_for(self._view, self.problems)

    def _with_name(self, remark: Remark) -> str:
        name = self._names.get(remark.subject)
        return f"{name}: {remark.text}" if name and remark.subject else remark.text

    @property
    def summary(self) -> str:
        """The state, and the numbers behind it."""
        return f"{self.state}: {self._numbers}"

    def __str__(self) -> str:
        """One line with the first problem. It also names the drained nodes, because the numbers still count them,
        and those that are in danger."""
        line = "; ".join([self.summary, *map(self._with_name, self._drains)])
        if not self._problems:
            return line
        first, *others = self.problems
        line += f"; {' '.join(first.split())}"
        if others:
            line += f" (and {len(others)} more)"
            line += "".join(f"; {address} must be restarted" for address in self._to_restart)
        return line


# The numbers.


def _named_by_a_majority(view: View) -> str | None:
    leader = view.leader or view.unreached_leader
    if leader is None or view.followers(leader) < view.quorum:
        return None
    return leader.address


def _standing(view: View, proof: Findings | None) -> Standing:
    """The votes that help to commit. A voter that could not take the leadership does not, although it answers."""
    if view.leader is None and (_cannot_ask_enough(view) or not _quorum_is_unknown(view)):
        return answering(view)  # these numbers tell how many must come back
    failed = proof.failed if proof else {}
    return Standing(one.changed(online=one.online and one.address not in failed) for one in view.members())


def answering(view: View) -> Standing:
    """The votes for an election. Before it, no voter names a leader, so all count that answer."""
    return Standing(member.changed(online=member.answers) for member in view.members())


def _quorum_is_unknown(view: View) -> bool:
    """Whether the cluster may work although too few voters count: we do not reach it, or an election may succeed."""
    may_elect = view.leader is None and view.majority_answers
    return may_elect or view.unreached_leader is not None or _lacks_tunnels(view) or _cannot_ask_enough(view)


def _cannot_ask_enough(view: View) -> bool:
    """Whether a majority of the voters may be running, if those count that answer, but cannot be asked."""
    online = sum(node.is_online for node in view.voters)
    return online < view.quorum <= online + len(view.absent(view.voters).possible_nodes)


def _lacks_tunnels(view: View) -> bool:
    """Whether too few voters answer because only some members have a --via."""
    return bool(view.via.routes and not view.majority_answers and view.tunnels_needed)


def _numbers(view: View, standing: Standing) -> str:
    """The votes, and what they mean. It says "NO QUORUM" only if that is certain."""
    if view.has_busy_leader:
        return f"{standing.counts}: the leader is busy or frozen"
    if _cannot_ask_enough(view):
        unusable = view.absent(view.voters).possible_nodes
        return f"{standing.counts}: {counted(len(unusable), 'more voter')} may be running, but cannot be asked"
    if view.unreached_leader is not None:
        verb = "ask" if view.absent([view.unreached_leader]).unusable else "reach"
        return f"{standing.counts}: this machine cannot {verb} the leader"
    if _lacks_tunnels(view):
        return f"{standing.counts}: there is no tunnel to the other nodes"
    if view.leader is None and view.majority_answers:
        return f"{standing.counts}: a majority answers, but there is no leader"
    if view.authority is None:
        return view.no_members
    return str(standing)


# Problems.


def _problems(view: View, max_latency: float | None, leaderless: float) -> Iterator[Remark]:
    """The problems of the cluster as a whole come first, because `health -q` shows only one."""
    leadership = _leadership_problem(view, leaderless)
    if leadership is not None:
        yield leadership
    several = several_clusters(view)
    if several:
        yield Remark(several, leaders(view)[0].address)
    elif leadership is None and view.leader is not None and len(view.voters) == 2:
        yield Remark("there are 2 voters, and if one of them fails, nobody can write: add a third, or remove one")
    for node in view.nodes:
        problem = _node_problem(node, view, max_latency, has_own_cluster=bool(several) and node.claims_to_lead)
        if problem:
            yield about(node, problem)
    for node in view.nodes:
        if node.restart_reason and node.is_online:
            yield about(node, f"must be restarted: {node.restart_reason}. {_how_to_restart(node, view)}")
    for node in view.nodes:
        if node.certificate_days is not None and node.certificate_days < 0:
            yield Remark(f"the certificate of {node.address} {about_expiry(node.certificate_days)}")


def _leadership_problem(view: View, leaderless: float) -> Remark | None:
    if view.authority is None:
        return None  # no node knows of a cluster
    if error := view.out_of_reach():
        assert view.unreached_leader is not None
        return Remark(f"{error.message}. {error.advice}", view.unreached_leader.address)
    if _lacks_tunnels(view):
        return Remark(f"this machine does not reach a majority of the voters. {view.tunnels_needed}")
    if view.leader is None and _cannot_ask_enough(view):
        return Remark(f"no leader was found, because too few voters can be asked: {for_a_majority(view)}")
    if view.leader is None:
        return Remark(nobody_leads(view, leaderless))
    if not view.leader_is_confirmed:
        problem = "says that it leads, but no majority of the voters agrees"
        if not answering(view).works:
            problem += f": {for_a_majority(view)}"
        return about(view.leader, problem)
    if view.leader.role != VOTER:
        return about(view.leader, f"leads, though it is a {view.leader.role_name}: transfer the leadership")
    return None


def _node_problem(node: Node, view: View, max_latency: float | None, has_own_cluster: bool) -> str:
    """What is wrong with a node, as the part of a sentence after its address; "" if nothing is.

    `has_own_cluster`: it is reported as the leader of another cluster, which is why it does not count in this one.
    """
    if node.is_replaced:
        if has_own_cluster:
            return ""
        if view.leader is None:
            return f"does not answer: {node.error}"
        return f"does not answer: {node.error}. Remove it, then add the node that runs there"
    if node.error is not None:
        is_only_a_given_address = node.role is None and view.authority is not None
        return "" if is_only_a_given_address else f"{_absence(node, view)}: {node.error}"
    if node.awaits_data:
        return (
            "is a stand-by, but has not received the cluster's data yet. A new one needs some time for that. If it "
            f"stays so, {run_health_on([node.address])}, and read the node's log"
        )
    if node in view.cut_off and (view.leader or view.unreached_leader):
        return "" if has_own_cluster else f"answers, but {node.said}, so its vote does not count"
    if node.role == VOTER and max_latency is not None and node.latency is not None and node.latency > max_latency:
        return f"took {node.latency:.1f} ms to answer, more than {max_latency:g}"
    return ""


def _absence(node: Node, view: View) -> str:
    absent = view.absent([node])
    if absent.rejecting:
        return "is running, but rejects this machine"
    return "answers, but cannot be asked" if absent.unusable else "does not answer"


def _how_to_restart(node: Node, view: View) -> str:
    steps = []
    standing = answering(view)
    if node.role == VOTER and standing.tolerates == 0 and standing.online < standing.voters:
        steps.append("There is no quorum while it is down, so first bring the other voters back if you can.")
    may_be_damaged = node.restart_mark is not RestartMark.CUT_RESULT
    if node.is_leader and may_be_damaged:
        steps.append("It leads, so it may have damaged the others: check with PRAGMA integrity_check.")
    may_crash = node.release is not None and node.release.may(KEEPS_TRANSACTIONS)  # if it hands over
    if node.is_leader and len(view.voters) > 1 and not may_crash:
        steps.append(f"Run `{shell_command('dqshell', 'transfer', '--away-from', node.address)}`.")
    if sum(bool(other.restart_reason) for other in view.nodes) > 1:
        steps.append("Take only one node down at a time.")
    steps.append(how_to_mend(node.address) if may_be_damaged else f"Restart {node.address}")
    return " ".join(steps)


def nobody_leads(view: View, seconds: float) -> str:
    """Say that there is no leader, why, and what would help. `seconds`: for how long at least."""
    standing = answering(view)
    if not standing.works:
        return f"there is no leader, because too few voters are online: {for_a_majority(view)}"
    if seconds < ELECTION:
        return "there is no leader: an election may be in progress"
    lists = {node.address: node.members for node in view.voters if node.is_online}
    return (
        f"there has been no leader for {seconds:.0f} s or longer, though {standing.online} of {standing.voters} voters "
        f"answer. {nobody_elected([node.address for node in view.voters], lists, view.absent(view.voters))}"
    )


def for_a_majority(view: View) -> str:
    """How to get a majority of the voters back."""
    if successor := next((node for node in view.voters if node.is_stranger and _keeps_a_member(node, view)), None):
        # A recovery from a removed node would lose all that was written since.
        return (
            f"first check whether the nodes that answer were removed, and the cluster goes on at {successor.address}: "
            f"`{shell_command('dqshell', 'health', '-s', successor.address)}`"
        )
    down = [node.address for node in view.voters if not node.is_online and not node.is_replaced]
    remaining = [node.address for node in view.nodes if node.is_online and node.role is not None]
    spares = [node.address for node in view.nodes if node.role == SPARE]
    absent = view.absent(view.voters)
    if absent.possible_nodes or sum(node.is_online for node in view.voters) + len(down) >= view.quorum:
        return absent.how_to_get_back(remaining, spares)
    from ...driver.routing.last_resort import how_to_recover  # seldom needed, and it loads all applications

    return f"form a new cluster, because too many voters have lost their data: {how_to_recover(remaining, spares)}"


def _keeps_a_member(stranger: Node, view: View) -> bool:
    """Whether it has a leader, and lists one of our members. Then it may be our cluster, and our list may be old."""
    ours = {(node.id, node.address) for node in view.nodes}
    return bool(stranger.named_leader) and not ours.isdisjoint(keys(stranger.members))


def about_expiry(days: float) -> str:
    return f"expired {-days:.0f} days ago" if days < 0 else f"expires in {days:.0f} days"


# Warnings.


def _warnings(view: View, listed: Mapping[int, str]) -> Iterator[Remark]:
    members = view.members()
    yield from _about_the_number_of_voters(members)
    yield from _about_failure_domains(view.voters)
    yield from _about_drained_members(view)
    yield from _about_releases(view)
    roles = {member.role for member in members}
    if VOTER in roles and len(roles) > 1 and STANDBY not in roles:
        yield Remark("there is no stand-by that could replace a voter immediately")
    cut_off = [about(node, node.said) for node in view.cut_off]  # these are problems
    yield from (remark for remark in contradictions(view) if remark not in cut_off)
    if view.authority is not None:
        yield from map(Remark, outdated(view.authority.members, listed))
    for node in view.nodes:
        if node.has_unknown_role:
            yield about(node, f"has a role that is {node.role_name}, and is not counted as a voter")
        if node.certificate_days is not None and 0 <= node.certificate_days < EXPIRY_WARNING_DAYS:
            yield Remark(f"the certificate of {node.address} {about_expiry(node.certificate_days)}")


def _about_the_number_of_voters(members: Sequence[Member]) -> Iterator[Remark]:
    voters = [member for member in members if member.role == VOTER]
    if len(voters) > 2 and len(voters) % 2 == 0:
        yield Remark(f"{len(voters)} voters tolerate no more failures than {len(voters) - 1}")
    if len(voters) == 1 and len(members) > 1:  # as after a recovery
        others = [member.address for member in members if member.role != VOTER and member.online]
        # Two voters are no better than one.
        advice = f"Make voters of {' and '.join(others[:2])}" if len(others) > 1 else "Add another node"
        yield Remark(f"if {voters[0].address} fails, nobody can write: it is the only voter. {advice}")


def _about_failure_domains(voters: Sequence[Node]) -> Iterator[Remark]:
    domains = {voter.domain for voter in voters}  # None for a voter that does not answer, unless the application tells
    if len(voters) > 1 and len(domains) == 1 and None not in domains:
        yield Remark(f"all voters are in the same failure domain, {voters[0].domain_name}")


def _about_drained_members(view: View) -> Iterator[Remark]:
    without_them = Standing(one.changed(online=one.online and not one.drained) for one in view.members())
    for node in view.nodes:
        if not node.is_drained or node.role is None:
            continue
        is_needed = node.role == VOTER and node not in view.cut_off and not without_them.works
        text = "is drained, so it may go down"
        if node.drain_marker is not None and node.drain_marker.is_rolling:  # it may have restarted already
            text = "is drained, and not back in service yet"
        elif is_needed:
            text = "is marked as drained, but must not go down: drain or undrain it"
        if node.drain_marker is not None and node.drain_marker.has_details:
            text += f" ({node.drain_marker})"
        yield about(node, text)


def _about_releases(view: View) -> Iterator[Remark]:
    groups = [f"{', '.join(addresses)} ({release})" for release, addresses in view.releases.items()]
    if len(groups) > 1:
        yield Remark(f"the nodes run different releases of dqlite: {'; '.join(groups)}. Upgrade the older ones")
