"""Find contradictions between the nodes of a cluster, about the leader and about the members.

Each node has its own list of members, and each voter names the leader that it follows. These answers should agree. This
module compares them with those of the View's `authority`, which is the leader if there is one, and words each
difference as a Finding, with a next step where one is known:

    10.0.0.3:9001 knows no leader
    10.0.0.3:9001 disagrees with 10.0.0.1:9001 about the members: it lists 10.0.0.4:9001 as a spare instead of a voter
    10.0.0.5:9001 thinks it is a member, but was removed: stop it, and move its data aside

`health` reports these findings, and `nodes` prints them below its table.

`node.members` is a node's own list. `node.role` comes from the authority's list, and is None for a node that is not in
it. `node.listed_as` is the old address under which that list has a node that has moved.
"""

from collections.abc import Iterator, Mapping, Sequence

from ...driver.routing.cluster_identity import distinctive, keys
from ...shell_command import remote_command, shell_command
from ...wire.messages import SPARE, VOTER, ServerInfo, role_name
from .cluster_view import Node, View, has_own_majority
from .naming import id_text
lazy from ...applications import PLAIN
lazy from ...driver.routing.advice.conflicts import conflict
lazy from ...driver.routing.advice.finding import Fact, Finding
lazy from ...driver.routing.advice.next_steps import choose
lazy from .health_findings import about
lazy from .stall import with_cure


def leaders(view: View) -> list[Node]:
    """The nodes that lead, each confirmed by a majority of the voters that it lists itself.

    If there are several, each leads its own cluster: a node names only one leader, and any two majorities of one
    cluster have a node in common. So a deposed leader that does not know it yet is not included.
    """
    return [node for node in view.nodes if has_own_majority(node, view.nodes)]


def several_clusters(view: View) -> str:
    """A sentence saying that the nodes belong to several clusters; "" unless a second one has a leader."""
    leading = leaders(view)
    if len(leading) < 2:
        return ""
    return f"{' and '.join(sorted(node.address for node in leading))} each lead a separate cluster"


def about_several_clusters(view: View) -> list[Finding]:
    """A finding if a second cluster has a leader. They can harm each other only if both list one address."""
    several = several_clusters(view)
    if not several:
        return []
    first, second, *_ = leaders(view)
    if {member.address for member in first.members}.isdisjoint(member.address for member in second.members):
        return [Finding(several)]
    return [conflict(several, "Neither cluster gets the writes of the other, so stop the clients that write.")]


def caveat_about_leader(view: View) -> str:
    """A caveat if the leader is a first node that lists only itself, as it would after losing its data; or ""."""
    if view.leader is None or distinctive(keys(view.leader.members)):
        return ""
    return (
        f"But {view.leader.address} may instead have lost its data, and founded a new cluster. To rule that out, "
        f"first compare the data directories of both nodes with `{remote_command('dqshell', 'inspect')}`."
    )


def disagreements(view: View) -> list[str]:
    """The `contradictions` as plain sentences, with their next steps."""
    findings = [*about_several_clusters(view), *contradictions(view)]
    if not findings:
        return []
    return list(map(str, choose(findings, None if view.leader_is_confirmed else view.outage())))


def contradictions(view: View) -> Iterator[Finding]:
    """Contradictions between the nodes that answer. A change in progress may cause some for less than a second."""
    claims = [node.address for node in view.nodes if node.claims_to_lead]
    if len(claims) > 1 and not several_clusters(view):
        yield Finding(f"{' and '.join(claims)} claim to lead", node=claims[0], begins_with_node=True)
    for node in view.nodes:
        if old := node.listed_as:
            step = _how_to_list_anew(node, old, view)
            yield about(node, f"is listed under its old address {old}", step, Fact.WRONGLY_LISTED)
    for node in view.nodes:
        if not node.is_online or node.role == SPARE or node.awaits_data:
            continue  # leaders do not update spares, so their lists may be old
        names_another = view.leader is not None and node.named_leader != view.leader.address
        if node.role == VOTER and names_another and not node.claims_to_lead:  # only voters know the leader
            yield about_named_leader(node, view)
        if view.authority is not None and node is not view.authority:
            authority = view.authority
            difference = _why_it_is_no_member(node, authority, view) or _has_other_members(node, authority, view)
            if difference:
                yield difference


def about_named_leader(node: Node, view: View) -> Finding:
    """The finding for a voter that names no leader, or another one than the majority."""
    return about(node, node.said, with_cure(view, node), Fact.NEEDS_RESTART)


def outdated(members: Sequence[ServerInfo], listed: Mapping[int, str]) -> list[str]:
    """A sentence for each entry of `listed`, the addresses by id in a cluster.yaml, that is none of the members."""
    return [
        f"cluster.yaml lists node {id_text(id)} at {address}, but the cluster has no member with both that id and that "
        "address. The file may be outdated, so dqshell goes by the cluster's own list"
        for id, address in listed.items()
        if members and (id, address) not in keys(members)
    ]


def _how_to_list_anew(node: Node, old: str, view: View) -> str:
    """The advice for a node that the cluster lists under its `old` address."""
    # No request changes an address. But if other nodes exist, the node can be removed and added.
    if len(node.members) == 1:
        application = view.application or PLAIN
        words = ["recover", "DIR", "--keep", old, "--move", f"{old}={node.address}", *application.recover_options]
        recover = application.recover_command("") or remote_command("dqshell", *words)
        return f"Stop it, run `{recover}` on its machine, and start it again"
    remove = shell_command("dqshell", "remove", old)
    return f"Run `{remove}`, then `{_add_command(node, hex(node.id or 0), node.role, view)}`"


def _add_command(node: Node, id: str, role: int | None, view: View) -> str:
    """The node gets its former role back, unless an application assigns the roles."""
    with_role = [] if role is None or view.application is not None else ["--role", role_name(role)]
    return shell_command("dqshell", "add", node.address, "--id", id, *with_role)


def _why_it_is_no_member(node: Node, authority: Node, view: View) -> Finding | None:
    """The finding for a node that answers, but is not in the authority's list; None if there is nothing to report."""
    if node.role is not None:
        return None
    if not node.members:
        return about(node, "belongs to no cluster")
    # A node with a foreign list (`is_stranger`) but no leader may just be a removed member whose list is very old.
    has_no_common_member = keys(node.members).isdisjoint(keys(authority.members))
    if has_no_common_member or (node.is_stranger and node.named_leader):
        others = ", ".join(member.address for member in node.members)
        return about(node, f"belongs to another cluster, which consists of {others}")
    if not any(member.address == node.address for member in node.members):
        return _is_not_listed(node, view)
    if not view.leader_is_confirmed or several_clusters(view):
        return None  # its list may be the right one
    text, step = "thinks it is a member, but was removed", "stop it, and move its data aside"
    if caveat := caveat_about_leader(view):
        text = f"thinks it is a member, but {authority.address} does not list it"
        step = (
            f"Perhaps {node.address} was removed. {caveat} If {node.address} was really removed, stop it, and move "
            "its data aside"
        )
    if view.application is not None and view.application.re_adds_members:
        remove = view.application.how_to_remove(view.names().get(node.address, ""), node.address, is_lost=False)
        text = f"was removed, but {view.application.title} will add it again"
        step = f"To remove it permanently, {remove}"
    return about(node, text, step, Fact.WRONGLY_LISTED)


def possible_former_selves(node: Node, view: View) -> list[ServerInfo]:
    """The members in a node's own list that may be the node itself, before it was started with a new address.

    These are the members that do not answer, or that the cluster has removed.
    """
    answering = {other.id for other in view.nodes if other.role is not None and other.is_online}
    return [member for member in node.members if member.id not in answering]


def _is_not_listed(node: Node, view: View) -> Finding | None:
    """The finding for a node that has this cluster's data, but whose address is not even in its own list."""
    missing = possible_former_selves(node, view)
    if not missing:
        return None
    text = "has data of this cluster, but its address is not in the cluster's list of members"
    if len(missing) > 1:
        return about(node, text)
    [old] = missing
    steps = _add_command(node, str(old.id), old.role, view)
    if any(member.id == old.id for member in view.members()):
        steps = f"{shell_command('dqshell', 'remove', old.address)}\n  {steps}"
    return about(
        node,
        text,
        f"It may be the member {old.address}, started with a new address. That member's id is {id_text(old.id)}, which "
        f"info.yaml writes as {old.id}. If you are sure that it is the same node, register it under the new "
        f"address:\n  {steps}",
        Fact.WRONGLY_LISTED,
    )


def _has_other_members(node: Node, authority: Node, view: View) -> Finding | None:
    """The finding for a node whose list has other members or roles than the authority's; None if the two agree."""
    own = {member.address: f"a {role_name(member.role)}" for member in node.members}
    listed = {member.address: f"a {role_name(member.role)}" for member in authority.members}
    differing = [
        f"{'itself' if address == node.address else address} as {own.get(address, 'no member')} instead of "
        f"{listed.get(address, 'no member')}"
        for address in {**listed, **own}
        if own.get(address) != listed.get(address)
    ]
    if not differing:
        return None
    return about(
        node,
        f"disagrees with {authority.address} about the members: it lists {', '.join(differing)}. That is normal for a "
        "moment after a change. If the difference lasts, one of the two nodes is not receiving changes",
        with_cure(view, node),
        Fact.NEEDS_RESTART,
    )
