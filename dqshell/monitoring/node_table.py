"""Show the nodes of a cluster as a table, and say why none of them leads.

This is the output of `dqshell nodes`. It has a row for each node of the View (the answers of all nodes), dead ones
included. There are three forms:

    a terminal      as many columns as fit, with a state such as "leader" or "DOWN", and explanations below the table
    a pipe          five of those columns, each as one word, for grep, awk, cut and read; explanations go to stderr
    a given format  always the same columns, those of `_row`
"""

from collections.abc import Iterator, Sequence
lazy import json

from ..cluster.planning.drain_records import with_recorded_drains
from ..cluster.status.agreement import disagreements, outdated
from ..cluster.status.cluster_probe import probe
from ..cluster.status.cluster_view import Node, View
from ..cluster.status.lookup import patiently, probe_majority, unconfirmed, why_no_leader
from ..cluster.status.naming import id_text
from ..cluster.status.target import Target
from ..driver.routing.advice.absent import Presence
from ..errors.classes import ConnectionLost, NoLeader, NotSent
from ..output.console import Cell, Console
from ..shell_command import shell_command
from ..wire.messages import SPARE, role_name
from ..wording import listed_by_role, rank_of_role
lazy from ..cluster.status.absences import briefly_about
lazy from ..driver.routing.advice.next_steps import no_leader_error
lazy from ..driver.routing.countdown import Countdown
lazy from ..output.fitting import table_width

type Row = dict[str, Cell]

# The columns for a person, and the groups of them that are dropped on a narrow terminal, in this order.
_COLUMNS = ("name", "id", "address", "role", "state", "latency_ms", "failure_domain", "weight", "release")
_DISPENSABLE = (("failure_domain", "weight"), ("release",), ("latency_ms",), ("id",))
_FIELDS_IN_A_PIPE = ("id", "address", "role", "state", "name")

_NEEDS_ATTENTION = r"(?<![^\s,])(DOWN|SILENT|UNUSABLE|REPLACED|CUT-OFF|RESTART|DRAINED)(?![^\s,])"  # see `_state`


def show_nodes(console: Console, target: Target) -> None:
    """Show one row for each node, dead ones included, and contradictions between them.

    Raises NoLeader after that if there is no leader. `view.authority` is the node whose list of members is shown, and
    `target.listed` has the members according to the user's cluster.yaml, which may be outdated.
    """
    view = _probe_past_a_failover(console, target)
    if console.is_for_a_person and console.settings.mode not in ("csv", "list", "tsv"):
        _show_table(console, view)
    elif console.on_terminal or _has_chosen_format(console):
        rows = [_row(node, view) for node in view.nodes]
        console.show(list(rows[0]), [list(row.values()) for row in rows], red=_NEEDS_ATTENTION)
    else:
        _show_in_a_pipe(console, view)

    members = view.authority.members if view.authority else []
    for sentence in disagreements(view) + outdated(members, target.listed):
        console.notice(sentence)
    if view.leader is None:
        if view.authority is not None:
            console.notice(
                f"the members shown are those that {view.authority.address} lists, because dqshell could not ask a "
                "leader. That list may be old"
            )
        raise _no_leader(view)
    if not view.leader_is_confirmed:
        console.notice(unconfirmed(view.leader))


def _has_chosen_format(console: Console) -> bool:
    """Whether -f, `.mode` or `.separator` has replaced the default of a pipe."""
    settings = console.settings
    return settings.is_mode_chosen or (settings.mode, settings.separator) != ("list", "|")


def _show_table(console: Console, view: View) -> None:
    rows = _rows_for_a_person(view)
    columns = _fitting_columns(rows, console.environment.width)
    console.show(columns, [[row[column] for column in columns] for row in rows], red=_NEEDS_ATTENTION)
    for text in [*_needed_restarts(view), *_explanations(view)]:
        console.paragraph(text)
    if "release" not in columns:
        for line in _about_releases(view):
            console.paragraph(line)


def _show_in_a_pipe(console: Console, view: View) -> None:
    """No field is empty or has a space, so tools that split at tabs and those that split at any space agree."""
    if console.settings.headers:
        console.line("\t".join(_FIELDS_IN_A_PIPE))
    for row in _rows_for_a_person(view):
        words = ["_".join(str(row[field] or "").split()) for field in _FIELDS_IN_A_PIPE]
        console.line("\t".join(word or "-" for word in words))
    for restart in _needed_restarts(view):
        console.caveat(restart)
    for line in _explanations(view):
        console.notice(line)


def _probe_past_a_failover(console: Console, target: Target) -> View:
    """Probe all nodes, and wait for an election if a voter has died during the probe, and nobody leads.

    A voter that dies while it is asked closes the connection at the first probe, and refuses the connection at a second
    one. In any other outage, or if no majority answers, only a --wait that the user has typed makes it wait.
    """
    view = patiently(lambda: probe(target, console, with_releases=True), target, console)
    cut = [node.address for node in view.voters if _has_closed_connection(node)]
    if view.leader is not None or target.is_patient or not (cut and view.majority_answers):
        return view
    target = target.reached_through(node.address for node in view.nodes)

    def obstacle(view: View) -> str:
        # If no voter has died, there is no election: a tunnel, or a node that expects TLS, closes every connection.
        has_died = any(node.refuses_connections for node in view.voters if node.address in cut)
        return "waiting for a leader" if has_died and view.leader is None else ""

    return Countdown(target.wait, console).until(lambda: probe(target, console, with_releases=True), obstacle)


def _has_closed_connection(node: Node) -> bool:
    error = node.error
    return error is not None and isinstance(error.__cause__ or error, (ConnectionLost, NotSent))


def _row(node: Node, view: View) -> Row:
    """All that is known of a node. The keys and their order are the same for every node, also for a dead one."""
    node_id = None if node.id is None else str(node.id)  # a text, because many programs would round the number
    latency = None if node.latency is None else round(node.latency, 2)
    release = None if node.release is None else str(node.release)
    members = error = drained = needs_restart = None
    if node.is_online:
        members = ",".join(f"{member.address}={role_name(member.role)}" for member in node.members)
        drained = node.is_drained
        needs_restart = bool(node.restart_reason)
    else:
        error = str(node.error)
    return {
        "id": node_id,
        "address": node.address,
        "role": node.role_name,
        "leader": node.is_leader,
        "online": node.is_online,
        "latency_ms": latency,
        "failure_domain": node.failure_domain,
        "weight": node.weight,
        "says_leader": node.named_leader,
        "says_members": members,
        "error": error,
        "release": release,
        "drained": drained,
        "needs_restart": needs_restart,
        "name": view.names().get(node.address),
    }


def _rows_for_a_person(view: View) -> list[Row]:
    rows = []
    drained = _drained(view)
    for node in view.nodes:
        row = _row(node, view)
        if node.id is not None:
            row["id"] = id_text(node.id)
        row["state"] = _state(node, view, is_drained=node.address in drained)
        if node.is_drained:
            row["weight"] = None  # a drained node's weight holds the drain marker instead
        rows.append(row)
    return rows


def _drained(view: View) -> set[str]:
    """The addresses of the drained members.

    A node that is down or has restarted shows no drain marker. Only the machine that ran `drain` has a record of it.
    """
    return {member.address for member in with_recorded_drains(view.members()) if member.drained}


def _fitting_columns(rows: Sequence[Row], width: int) -> list[str]:
    """The columns of a table that fits into a terminal of this width."""
    columns = [column for column in _COLUMNS if any(row[column] is not None for row in rows)]
    for dropped in _DISPENSABLE:
        cells = [["" if row[column] is None else str(row[column]) for column in columns] for row in rows]
        if table_width([columns, *cells]) > width:
            columns = [column for column in columns if column not in dropped]
    return columns


def _state(node: Node, view: View, is_drained: bool) -> str:
    """A node's state, without any space. The words that need attention are in capitals."""
    if node.role is None and view.leader_is_confirmed:
        # It is not in the leader's list. Without a confirmed leader, the list in use may be old, and proves nothing.
        return "non-member"
    if not node.is_online:
        return f"{node.presence.value},DRAINED" if is_drained else node.presence.value
    if node.restart_reason:
        trouble = "RESTART"
    elif is_drained:
        trouble = "DRAINED"
    else:
        trouble = ""
    if node.is_leader:
        state = "leader" if view.leader_is_confirmed else Presence.CUT_OFF.value
        return f"{state},{trouble}" if trouble else state
    # "follower" would be wrong without a leader, and for a node that gets no data or has not got any yet.
    if view.leader is None or node.role in (SPARE, None) or node.awaits_data:
        return trouble or "online"
    return trouble or (Presence.CUT_OFF.value if node in view.cut_off else "follower")


def _explanations(view: View) -> Iterator[str]:
    """What a person should know about the nodes, and the table has no room for."""
    yield from _about_errors(view)
    drained = _drained(view)
    for node in view.nodes:
        if node.is_online and node.drain_marker is not None and node.drain_marker.has_details:
            yield f"{node.address}: {node.drain_marker}"
        if node.address in drained and not node.is_drained:
            health = shell_command("dqshell", "health")
            yield f"{node.address}: drained on this machine, and not undrained yet. For the next step, run `{health}`"
    failed = [node for node in view.nodes if node.role is not None and node.error]
    # Without a leader, the error says it.
    if view.leader is not None and failed and (silence := briefly_about(view.absent(failed), view)):
        yield silence


def _needed_restarts(view: View) -> list[str]:
    marked = [node for node in view.nodes if node.is_online and node.restart_reason]
    return [f"{node.address}: must be restarted: {node.restart_reason}" for node in marked]


def _about_releases(view: View) -> Iterator[str]:
    for release, addresses in view.releases.items():
        if len(view.releases) > 1:
            yield f"{', '.join(addresses)}: dqlite {release}"
        elif len(addresses) == len(view.nodes):
            yield f"all nodes: dqlite {release}"


def _about_errors(view: View) -> Iterator[str]:
    """A line for each error, with all nodes that have it.

    A mismatch, which means that our certificate or transport does not fit, is left to the error below the table.
    """
    if not any(node.error for node in view.nodes):
        return
    mismatch = view.outage().mismatch()
    roles_by_error: dict[str, dict[str, str | None]] = {}
    for node in sorted(view.nodes, key=lambda one: rank_of_role(one.role_name)):
        if node.error and not (mismatch and node.address in mismatch.nodes):
            roles_by_error.setdefault(str(node.error), {})[node.address] = node.role_name
    for error, roles in roles_by_error.items():
        yield f"{listed_by_role(roles) if len(roles) > 1 else next(iter(roles))}: {error}"


def _no_leader(view: View) -> NoLeader:
    """The error below the table. It does not repeat the answers of the nodes."""
    if unreached := view.out_of_reach():
        return NoLeader(unreached.message, advice=unreached.advice)
    return no_leader_error(why_no_leader(view), (), view.outage())


def show_like_go_dqlite(console: Console, target: Target) -> None:
    """Show the members as go-dqlite's shell does, because programs parse that.

    On a terminal, and in other formats, show everything.
    """
    if console.is_for_a_person or console.settings.mode not in ("list", "json"):
        show_nodes(console, target)
        return
    view = patiently(lambda: probe_majority(console, target), target, console)
    if view.authority is None:
        raise NoLeader(view.no_members)
    members = view.authority.members
    if console.settings.mode == "json":
        objects = [{"ID": member.id, "Address": member.address, "Role": member.role} for member in members]
        console.line(json.dumps(objects, indent="\t"))
    else:
        for member in members:
            console.line(f"{member.id:x}|{member.address}|{role_name(member.role)}")
