"""Judge whether a cluster is healthy, and find contradictions between its nodes, from their answers at one moment."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from ..driver import ROLE_NAMES, SPARE, STANDBY, VOTER, ServerInfo
from ..driver.node.restart_marker import RestartMark, how_to_mend
from ..driver.routing.cluster_identity import shared
from ..driver.routing.no_leader import ELECTION, if_lost, nobody_elected
from ..system.shell_command import shell_command
from .node import Node, View, leads_its_own
from .quorum import Standing
from .quorum_check import Proof

GREEN, DEGRADED, NO_QUORUM = "green", "degraded", "no quorum"
SOON = 30.0  # days before its expiry when a certificate causes a warning


class Health:
    """The health of a cluster. `state`: green, degraded or no quorum. `problems` explain why it is not green;
    `warnings` could become problems.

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
        proof: Proof | None = None,
    ) -> None:
        """`listed`: addresses by id from a cluster.yaml. `max_latency`: the milliseconds that a voter may take.
        `leaderless`: how many seconds there has been no leader. `write_problem`: why a test write failed.
        `proof`: what passing the leadership around has shown."""
        self.leader = view.leader.address if view.leader else None
        self.is_confirmed = view.leader_is_confirmed
        unreached = view.unreached_leader
        named = view.leader or unreached
        self.named_leader = named.address if named and view.followers(named) >= view.quorum else None
        failed = proof.failed if proof else {}
        self.standing = Standing(one.changed(online=one.online and one.address not in failed) for one in view.members())
        self._members = str(self.standing) if view.authority else view.no_members
        is_undecided = view.leader is None and (unreached is not None or view.majority_answers)
        lacks_tunnels = _lacks_tunnels(view)
        if lacks_tunnels and unreached is None:
            self._members = f"{self.standing.counts}: the others have no tunnel"
        elif unreached is not None:
            self._members = f"{self.standing.counts}: this machine cannot reach the leader"
        elif is_undecided:
            self._members = f"{self.standing.counts}: a majority answers, but there is no leader"
        elif view.leader is None and view.authority:
            self._members = str(answering(view))
        self.problems = _problems(view, max_latency, leaderless) + ([write_problem] if write_problem else [])
        self.problems += proof.problems if proof else []
        self.warnings = [text for text in _warnings(view, listed) if text not in self.problems]
        if not (self.standing.works or is_undecided or lacks_tunnels):
            self.state = NO_QUORUM
        else:
            self.state = DEGRADED if self.problems else GREEN

    def add(self, problems: Sequence[str], warnings: Sequence[str], names: Mapping[str, str]) -> None:
        """Add what was found in other ways. `names`: the product's names for the nodes, by address."""

        def named(text: str) -> str:
            name = names.get(text.partition(" ")[0])
            return f"{name}: {text}" if name else text

        self.problems = [*map(named, self.problems), *problems]
        self.warnings = [*map(named, self.warnings), *warnings]
        if self.problems and self.state == GREEN:
            self.state = DEGRADED

    @property
    def summary(self) -> str:
        """The state, and the numbers behind it."""
        return f"{self.state}: {self._members}"

    def __str__(self) -> str:
        """One line with the first problem."""
        more = f" (and {len(self.problems) - 1} more)" if len(self.problems) > 1 else ""
        first = f"; {' '.join(self.problems[0].split())}{more}" if self.problems else ""
        return f"{self.summary}{first}"


def _lacks_tunnels(view: View) -> bool:
    """Whether too few voters answer because only some members have a --via."""
    return bool(view.via.routes and not view.majority_answers and view.tunnels_needed)


def _problems(view: View, max_latency: float | None, leaderless: float) -> list[str]:
    found = []
    if view.authority is None:
        pass  # no node knows of a cluster
    elif error := view.out_of_reach():
        found.append(f"{error.message}. {error.advice}")
    elif _lacks_tunnels(view):
        found.append(f"this machine does not reach a majority of the voters. {view.tunnels_needed}")
    elif view.leader is None:
        found.append(nobody_leads(view, leaderless))
    elif not view.leader_is_confirmed:
        remedy = "" if answering(view).works else f": {for_a_majority(view)}"
        found.append(f"{view.leader.address} says that it leads, but no majority of the voters agrees{remedy}")
    elif view.leader.role != VOTER:
        found.append(f"{view.leader.address} leads, though it is a {view.leader.role_name}: transfer the leadership")
    if several := several_clusters(view):
        found.append(several)
    if len(view.voters) == 2 and not found and view.leader is not None:
        found.append("there are 2 voters, and if one of them fails, nobody can write: add a third, or remove one")
    for node in view.nodes:
        if node.is_replaced:
            remedy = ". Remove it, then add the node that runs there" if view.leader is not None else ""
            if not (several and node.claims_to_lead):  # reported as several clusters
                found.append(f"{node.address} does not answer: {node.error}{remedy}")
        elif node.error is not None:
            if node.role is not None or view.authority is None:  # otherwise, it is only an address that was given
                found.append(f"{node.address} does not answer: {node.error}")
        elif node in view.cut_off and (view.leader or view.unreached_leader):
            if not (several and node.claims_to_lead):
                found.append(f"{node.address} answers, but {node.said}, so its vote does not count")
        elif node.role == VOTER and max_latency is not None and node.latency is not None and node.latency > max_latency:
            found.append(f"{node.address} took {node.latency:.1f} ms to answer, more than {max_latency:g}")
    found += [_about_a_restart(node) for node in view.nodes if node.restart_reason and node.is_online]
    found += _about_certificates(view, lambda days: days < 0)
    return found


def _about_a_restart(node: Node) -> str:
    problem = f"{node.address} must be restarted: {node.restart_reason}"
    first = "Run dqshell transfer. " if node.is_leader else ""
    if node.restart_mark is RestartMark.CUT_RESULT:
        return f"{problem}. {first}Restart {node.address}"
    if node.is_leader:
        first = f"It leads, so it may have damaged the others: check with PRAGMA integrity_check. {first}"
    return f"{problem}. {first}{how_to_mend(node.address)}"


def nobody_leads(view: View, seconds: float) -> str:
    """Say that there is no leader, why, and what would help. `seconds`: for how long at least."""
    standing = answering(view)
    if not standing.works:
        return f"there is no leader, for lack of a majority: {for_a_majority(view)}"
    if seconds < ELECTION:
        return "there is no leader: an election may be in progress"
    lists = {node.address: node.members for node in view.voters if node.is_online}
    return (
        f"there has been no leader for {seconds:.0f} s or longer, though {standing.online} of {standing.voters} voters "
        f"answer. {nobody_elected([node.address for node in view.voters], lists)}"
    )


def answering(view: View) -> Standing:
    """The votes for an election. Before it, no voter names a leader, so all count that answer."""
    return Standing(member.changed(online=member.answers) for member in view.members())


def for_a_majority(view: View) -> str:
    """How to get a majority of the voters back."""
    down = [node.address for node in view.voters if not node.is_online and not node.is_replaced]
    if sum(node.is_online for node in view.voters) + len(down) >= view.quorum:
        return f"start {' and '.join(down)}. {if_lost(down)}"
    return "too many voters have lost their data, and dqshell recover makes a cluster of the others"


def _warnings(view: View, listed: Mapping[int, str]) -> list[str]:
    found = []
    members = view.members()
    voters = [member for member in members if member.role == VOTER]
    if len(voters) > 2 and len(voters) % 2 == 0:
        found.append(f"{len(voters)} voters tolerate no more failures than {len(voters) - 1}")
    if len(voters) == 1 and len(members) > 1:  # as after a recovery
        others = [member.address for member in members if member.role != VOTER and member.online]
        # Two voters are no better than one.
        advice = f"Make voters of {' and '.join(others[:2])}" if len(others) > 1 else "Add another node"
        found.append(f"if {voters[0].address} fails, nobody can write: it is the only voter. {advice}")
    domains = {member.domain for member in voters}  # None for a voter that does not answer
    if len(voters) > 1 and len(domains) == 1 and None not in domains:
        found.append(f"all voters are in the failure domain {voters[0].domain}")
    for drained in [member for member in members if member.drained]:
        rest = [member.changed(online=False) if member is drained else member for member in members]
        if Standing(rest).works or not drained.online:
            found.append(f"{drained.address} is drained, so it may go down")
        else:
            found.append(f"{drained.address} is marked as drained, but must not go down: drain or undrain it")
    if len(members) > len(voters) > 0 and not any(member.role == STANDBY for member in members):
        found.append("there is no stand-by, which could take over a vote immediately")
    said = [f"{node.address} {node.said}" for node in view.cut_off]  # these are problems
    found += [text for text in disagreements(view) if text not in said]
    found += outdated(view.authority.members if view.authority else [], listed)
    return found + _about_certificates(view, lambda days: 0 <= days < SOON)


def _about_certificates(view: View, matters: Callable[[float], bool]) -> list[str]:
    left = {node.address: node.certificate_days for node in view.nodes if node.certificate_days is not None}
    return [f"the certificate of {address} {about_expiry(days)}" for address, days in left.items() if matters(days)]


def about_expiry(days: float) -> str:
    return f"expired {-days:.0f} days ago" if days < 0 else f"expires in {days:.0f} days"


# Contradictions between nodes about the leader and the members.


def leaders(view: View) -> list[Node]:
    """The nodes that lead, each confirmed by a majority of the voters that it lists itself.

    If there are several, each leads its own cluster: a node names only one leader, and any two majorities of one
    cluster have a node in common. So a deposed leader that does not know it yet is not included.
    """
    return [node for node in view.nodes if leads_its_own(node, view.nodes)]


def several_clusters(view: View) -> str:
    """A sentence saying that the nodes belong to several clusters; "" unless a second one has a leader."""
    leading = leaders(view)
    return f"{' and '.join(node.address for node in leading)} lead a cluster each" if len(leading) > 1 else ""


def disagreements(view: View) -> list[str]:
    """Contradictions between the nodes that answer, as sentences.

    A change in progress may cause some for less than a second. Leaders do not update spares, so their lists may be old,
    and only voters know the leader.
    """
    claims = [node.address for node in view.nodes if node.claims_to_lead]
    found = [several_clusters(view) or f"{' and '.join(claims)} claim to lead"] if len(claims) > 1 else []
    found += [_about_the_address(node, node.listed_as) for node in view.nodes if node.listed_as]
    for node in view.nodes:
        if not node.is_online or node.role == SPARE:
            continue
        names_another = view.leader is not None and node.named_leader != view.leader.address
        if node.role == VOTER and names_another and not node.claims_to_lead:
            found.append(f"{node.address} {node.said}")
        if view.authority is not None and node is not view.authority:
            found += filter(None, [_about_the_members(node, view.authority, view)])
    return found


def outdated(members: Sequence[ServerInfo], listed: Mapping[int, str]) -> list[str]:
    """Differences between `listed`, the addresses by id in a cluster.yaml, and the members, as sentences."""
    now = {member.id: member.address for member in members}
    ids = {member.address: member.id for member in members}
    found = []
    for id, address in listed.items() if now else ():
        if now.get(id, address) != address:
            found.append(f"cluster.yaml says that node {id:x} is at {address}, the cluster {now[id]}")
        elif id not in now and address in ids:
            found.append(f"cluster.yaml says that {address} has the id {id:x}, the cluster {ids[address]:x}")
        elif id not in now:
            found.append(f"cluster.yaml lists node {id:x} at {address}, which is no member of the cluster")
    return found


def _about_the_address(node: Node, old: str) -> str:
    """Advice for a changed address. No request changes one, but if other nodes exist, the node can be removed and
    added."""
    text = f"{node.address} is listed under its old address {old}"
    if len(node.members) == 1:
        mend = shell_command("dqshell", "recover", "DIR", "--keep", old, "--move", f"{old}={node.address}")
        return f"{text}. Stop it; {mend}; start it"
    return (
        f"{text}: {shell_command('remove', old)}, then {shell_command('add', node.address, '--id', hex(node.id or 0))}"
    )


def _about_the_members(node: Node, authority: Node, view: View) -> str:
    """How the node's list of members differs from the one that counts; "" if it does not."""
    if node.role is None:
        if not node.members:
            return f"{node.address} belongs to no cluster"
        # Ids are not enough, because the first node of every cluster has the same one.
        if not shared(node.members, authority.members):
            others = ", ".join(member.address for member in node.members)
            return f"{node.address} belongs to another cluster: {others}"
        if any(member.address == node.address for member in node.members):
            if view.product is None or not view.product.takes_in_again:
                return f"{node.address} thinks it is a member, but was removed: stop it, and delete its data"
            remove = view.product.remove_command(view.names().get(node.address, ""), node.address, is_lost=False)
            return f"{node.address} was removed, but {view.product.title} takes it in again. For good, run: {remove}"
        if found := _about_an_unlisted_one(node, view):
            return found
    own = {member.address: f"a {ROLE_NAMES[member.role]}" for member in node.members}
    listed = {member.address: f"a {ROLE_NAMES[member.role]}" for member in authority.members}
    differing = [
        f"{address} as {own.get(address, 'no member')} instead of {listed.get(address, 'no member')}"
        for address in {**listed, **own}
        if own.get(address) != listed.get(address)
    ]
    return f"{node.address} has another list of members: {', '.join(differing)}" if differing else ""


def _about_an_unlisted_one(node: Node, view: View) -> str:
    """Advice for a node that has the data of a member but is not listed. If it was started with a new address, the
    member at its old address does not answer."""
    listed = {found.id: found.is_online for found in view.nodes if found.role is not None}
    missing = [member for member in node.members if not listed.get(member.id)]
    if not missing:
        return ""
    text = f"{node.address} has data of this cluster, but is not listed"
    if len(missing) > 1:
        return text
    [old] = missing
    first = f"{shell_command('remove', old.address)}, then " if old.id in listed else ""
    add = shell_command("add", node.address, "--id", str(old.id))
    return f"{text}. If it is {old.address} with a new address: {first}{add}"
