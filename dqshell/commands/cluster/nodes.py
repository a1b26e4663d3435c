"""Show the nodes of the cluster, its leader, and its health."""

from __future__ import annotations

import json
from collections.abc import Sequence
from functools import partial

import click

from ...cluster import drains
from ...cluster.agreement import disagreements, outdated
from ...cluster.health import GREEN, Health, for_a_majority
from ...cluster.node import Node, View
from ...cluster.probe import Poller, keeping, look, once_heard, once_led
from ...cluster.quorum import DRAINED_WEIGHT
from ...cluster.quorum_check import Proof, prove_all
from ...cluster.target import Target
from ...cluster.transfer import consequence
from ...cluster.write_probe import prove_write
from ...config.schema import MILLISECONDS, number
from ...driver import ROLE_NAMES, VOTER, Connection, Search
from ...driver.routing.leader import search_with_others
from ...errors import Cancelled, ConfigurationError, ExitCode, NoLeader, Refused, Unavailable
from ...output.console import Cell, Console
from ..framework.call import Call
from ..framework.options import connection_options, show_options, yes_option
from ..framework.parsing import Command, Kind

_LOOK = 2.0  # seconds for a step with a node, if a program waits that has 4 for everything (MicroK8s)
_SHARE = 0.4
_FITTING: Sequence[str] = ("id", "address", "role", "leader", "latency_ms", "error")  # for 80 characters
_WIDER: Sequence[str] = ("id", "address", "role", "leader", "latency_ms", "failure_domain", "weight", "error")


@click.command(cls=Command)
@click.option(
    "--watch",
    type=Kind("[SECONDS]", number(0.1, 3600).parse),
    is_flag=False,
    flag_value=1.0,
    help="show it live, until q or Ctrl-C, updated every SECONDS (default 1)",
)
@click.option("--exec", type=Kind("COMMAND"), help="with --watch: run this shell command once for each event")
@show_options
def nodes(call: Call, *, watch: float | None, exec: str | None) -> None:
    """Show every node of the cluster, and its own answer. A dead node is a row with its error.

    Contradictions between nodes about the leader or the members are listed below. With --watch, a terminal shows
    latencies, leaders and events live; otherwise, every change is a line of JSON.

    With --exec, the command gets the facts of its event in the environment: EVENT (node_lost, node_back, node_joined,
    node_left, role_changed or leader_changed), EVENT_TEXT, a sentence, and EVENT_NODE, EVENT_BEFORE, EVENT_AFTER and
    EVENT_TIME. Commands run side by side.

    Examples:
      dqshell nodes
      dqshell nodes --watch
      dqshell nodes --watch 5 --exec 'echo "$EVENT_TEXT" | mail -s dqlite root'
      dqshell nodes -f json | jq -r '.[] | select(.online | not) | .address'
    """
    if watch is None:
        if exec is not None:
            raise ConfigurationError("--exec needs --watch")
        show_nodes(call.console, call.target)
        return
    from .watch import watch as show

    # At the prompt, the session has only addresses.
    name = None if call.at_prompt else call.chosen.name or call.chosen.text("servers")
    try:
        show(call.console, call.target, watch, exec, name or ",".join(call.target.addresses))
    except Cancelled:  # the usual way to leave it
        if not call.at_prompt:
            raise


def show_nodes(console: Console, target: Target) -> None:
    """Show one row for each node, dead ones included, and contradictions between them.

    Raises NoLeader after that if there is no leader.
    """
    view = look_at_all(console, target)
    rows = [_row(node, console.is_for_a_person) for node in view.nodes]
    columns: Sequence[str] = list(rows[0])
    if console.is_for_a_person:
        wider, fitting = _WIDER, _FITTING
        if names := view.names():
            rows = [{**row, "name": names.get(node.address)} for row, node in zip(rows, view.nodes, strict=True)]
            wider, fitting = ("name", *wider), ("name", *fitting[1:])
        columns = wider if _width(wider, rows) <= console.environment.width else fitting
    console.show(columns, [[row[column] for column in columns] for row in rows])
    members = view.authority.members if view.authority else []
    for sentence in disagreements(view) + outdated(members, target.listed):
        console.notice(sentence)
    if view.leader is not None and not view.leader_is_confirmed:
        console.notice(_unconfirmed(view.leader))
    if view.leader is None:
        if view.authority is not None:
            console.notice(f"the members come from {view.authority.address}, whose list may be old")
        if unreached := view.out_of_reach():
            raise NoLeader(unreached.message, advice=unreached.advice)
        # The advice concerns the way to the nodes, which is right if any node answers.
        reasons = [] if any(node.is_online for node in view.nodes) else [node.error for node in view.nodes]
        advice = next((error.advice for error in reasons if isinstance(error, Unavailable) and error.advice), None)
        if view.voters and not view.majority_answers:
            advice = f"To get a majority, {for_a_majority(view)}."
        raise NoLeader(_nobody_leads(view), advice=advice)


def _row(node: Node, for_a_person: bool) -> dict[str, Cell]:
    row: dict[str, Cell] = {
        "id": None if node.id is None else str(node.id),
        "address": node.address,
        "role": node.role_name,
        "leader": node.is_leader,
        "online": node.is_online,
        "latency_ms": None if node.latency is None else round(node.latency, 2),
        "failure_domain": node.failure_domain,
        "weight": node.weight,
        "says_leader": node.named_leader,
        "says_members": None
        if node.error
        else ",".join(f"{one.address}={ROLE_NAMES[one.role]}" for one in node.members),
        "error": None if node.error is None else str(node.error),
    }
    if for_a_person:
        if node.id is not None:
            row["id"] = f"{node.id:x}"
        if node.weight == DRAINED_WEIGHT and node.role is not None:
            row["role"] = f"{node.role_name}, drained"
            row["weight"] = None
    return row


def _width(columns: Sequence[str], rows: Sequence[dict[str, Cell]]) -> int:
    """The width of a table, including its lines."""
    shown = [[column, *(str(row[column]) for row in rows if row[column] is not None)] for column in columns]
    return 1 + sum(3 + max(map(len, cells)) for cells in shown)


def _unconfirmed(leader: Node) -> str:
    return f"{leader.address} says that it leads, but no majority of the voters agrees"


def _nobody_leads(view: View) -> str:
    if view.authority is None:
        return view.no_members
    voting = sum(node.is_online for node in view.voters)
    missing = len(view.voters) - voting
    if voting < view.quorum:
        return f"no leader: {missing} of {len(view.voters)} voters unreachable, no majority"
    return f"no leader now, though {voting} of {len(view.voters)} voters answer: dqshell health waits for an election"


def look_at_all(console: Console, target: Target) -> View:
    """The cluster, with the status of each node.

    Once the leader is known, silent nodes do not get all of their time, which is long enough for a busy leader.
    """
    wait_rule = once_led(_SHARE * target.network.timeout)
    return look(target.addresses, target.network, listener=console, wait_rule=wait_rule)


def _look_briefly(console: Console, target: Target) -> View:
    """The cluster, without waiting for nodes once the leader is known."""
    timeout = min(target.network.timeout, _LOOK)
    return look(target.addresses, target.network, timeout, console, wait_rule=once_led())


def cluster(console: Console, target: Target) -> None:
    """Show the members as go-dqlite's shell does, because programs parse that. On a terminal, and in other formats,
    show everything."""
    if console.is_for_a_person or console.settings.mode not in ("list", "json"):
        show_nodes(console, target)
        return
    view = _look_briefly(console, target)
    if view.authority is None:
        raise NoLeader(view.no_members)
    members = view.authority.members
    if console.settings.mode == "json":
        objects = [{"ID": member.id, "Address": member.address, "Role": member.role} for member in members]
        console.line(json.dumps(objects, indent="\t"))
    else:
        for member in members:
            console.line(f"{member.id:x}|{member.address}|{ROLE_NAMES[member.role]}")


@click.command(cls=Command)
@click.option("--id", is_flag=True, help="print its id instead")
@click.option("--fresh", is_flag=True, help="exit with 3 if no majority of the voters confirms it within --wait")
@connection_options
def leader(call: Call, *, id: bool, fresh: bool, wait: float | None) -> None:
    """Print only the address of the leader. Exits with 3 if there is none. A leader that has just lost the majority
    does not know it yet; then a notice says so.

    With `--wait`, also waits for nodes that do not answer yet.

    Examples:
      dqshell leader
      dqshell leader --wait 60
    """
    console, target, patient = call.console, call.target, wait is not None
    view = _look_briefly(console, target)
    if (fresh or call.must_be_fresh) and not view.leader_is_confirmed:
        from ...cluster.change import survey

        view = survey(target, console, patient)
    if view.leader is None and target.wait:
        with connect_to_leader(console, target, patient) as connection:
            found = connection.server
        assert found is not None
        console.line(str(found.id) if id else found.address)
        return
    if view.leader is None:
        raise view.out_of_reach() or NoLeader(_nobody_leads(view), view.report())
    if not view.leader_is_confirmed:
        console.notice(_unconfirmed(view.leader))
    console.line(str(view.leader.id) if id else view.leader.address)


def find_node(console: Console, target: Target, wanted: str, *, lenient: bool = False) -> Node:
    """The node with this name, without waiting for others. See View.find for `lenient`, and for what is raised."""
    view = look(target.addresses, target.network, listener=console, wait_rule=once_heard(wanted, lenient))
    return view.find(wanted, lenient=lenient)


def connect_to_leader(console: Console, target: Target, patient: bool = False) -> Connection:
    """Connect to the leader. Raises NoLeader. `patient`: also wait if no node answers."""
    remembered = target.network.remembered
    others = remembered.others(target.addresses) if remembered is not None else []
    search = partial(Search, network=target.network)
    try:
        if others and (found := search_with_others(search, target.addresses, others, target.wait, console.notice)):
            return found
    except NoLeader:
        if not patient:
            raise
    nodes = search(target.addresses)
    try:
        return nodes.run(target.wait, patient)
    finally:
        console.detail(f"looked for the leader: {'; '.join(map(str, nodes.verdicts))}")


_PROMETHEUS = "prometheus"


@click.command(cls=Command)
@click.argument("database", type=Kind("DATABASE"), required=False)
@click.option(
    "--write", is_flag=True, help="also test a write, which changes nothing, in DATABASE or the configured one"
)
@click.option("--prove", is_flag=True, help="prove that each voter can commit, by moving the leadership to each")
@yes_option
@click.option("--require-leader", is_flag=True, help="also exit with 3 if no majority of the voters names the leader")
@click.option("--max-latency", type=Kind("MS", MILLISECONDS.parse), help="milliseconds that a voter may take to answer")
@click.option(
    "--directory", type=Kind("DIR"), help="the data of this machine's node: why it is down, and when it voted last"
)
@click.option(
    "--cluster-label", type=Kind("NAME"), help="with -f prometheus: the label `cluster`  [default: the name after -C]"
)
@show_options
def health(
    call: Call,
    database: str | None = None,
    *,
    write: bool,
    prove: bool,
    require_leader: bool,
    max_latency: float | None,
    directory: str | None,
    cluster_label: str | None,
    format: str | None,
    quiet: bool,
) -> ExitCode:
    """Say whether the cluster is green, degraded or without a quorum, with the numbers and the problems.

    Exits with 0 if the cluster is healthy (there may be warnings), with 3 if there is no leader or it cannot be
    reached, and with 6 otherwise. If there is no leader, waits for an election, at most `--wait` seconds. For probes,
    `-q` prints a single line; for programs, there is `-f json`. `-f prometheus` writes metrics for the textfile
    collector of node_exporter; with -C, it finds the data directory of a product on this machine.

    A voter counts only if it names the leader. One that lags behind, or cannot connect to the others, looks sound from
    outside; only `--prove` finds it. That pauses writes briefly, rolls back open transactions, and leaves the
    leadership with the last voter.

    With -C, or with the DATABASE of a product, also reads the product's tables: its own list of members, those that
    are offline or evacuated, upgrades that are half done, and the members' certificates. If the node of this machine is
    down, its directory tells why.

    Examples:
      dqshell health
      sudo dqshell -C lxd health
      dqshell health --prove --yes
      dqshell health --write library
      dqshell health -q --require-leader --max-latency 200
      dqshell health -f prometheus
    """
    if format == _PROMETHEUS:
        call.values["format"] = None  # it is no format for other results
    elif cluster_label is not None:
        raise ConfigurationError("--cluster-label is only for -f prometheus")
    from ...cluster.product_members import add_states
    from . import examination  # other commands of this module do without the products

    to_read = None if write else database
    database = (database or call.database) if write else None
    if write and not database:
        raise ConfigurationError("--write needs a database that exists", advice="dqshell health --write DATABASE")
    if prove and call.readonly:
        raise Refused("--prove refused: it moves the leadership, and this session is read-only")
    try:
        console, target = call.console, call.target
    except ConfigurationError as error:
        examination.explain(error, call)
        raise
    with keeping(target) as kept:
        view, leaderless = _look_for_a_leader(console, kept)
        seen = examination.examine(call, view, kept.network, to_read)
    if format != _PROMETHEUS and not quiet:
        examination.add_local_causes(seen, call, view, directory)
    took, problem = 0.0, ""
    if database:
        took, problem = prove_write(database, view, target, console, call.readonly)
    proof = _prove(call, view) if prove and view.leader_is_confirmed else None
    if proof is not None:
        view, leaderless = _look_for_a_leader(console, target)
        add_states(view, seen.members)
    found = Health(view, target.listed, max_latency, leaderless, problem, proof)
    found.add(seen.problems, seen.warnings, seen.names)
    unchecked = seen.unchecked + _unchecked(view, proof, bool(database))
    if format == _PROMETHEUS:
        from .metrics import metrics

        if cluster_label is None:
            cluster_label = call.chosen.name
        for line in metrics(call, directory, view, found, seen, cluster_label or ""):
            console.line(line)
    elif format is not None:
        facts = {
            "state": found.state,
            "leader": found.leader or found.named_leader,
            "voters": found.standing.voters,
            "online": found.standing.online,
            "quorum": found.standing.quorum,
            "tolerates": found.standing.tolerates,
            "problems": found.problems,
            "warnings": found.warnings,
            "unchecked": unchecked,
        }
        console.show(list(facts), [list(facts.values())])
    elif quiet:
        console.line(str(found))
    else:
        console.line(found.summary)
        for text in found.problems:
            console.line(f"problem: {text}")
        for text in found.warnings:
            console.line(f"warning: {text}")
        for text in unchecked:
            console.line(f"not checked: {text}")
        if proof is not None and len(proof.heard) > 1:
            console.line(f"{len(proof.heard)} voters have led in turn; {found.leader or 'none'} leads now")
        if database and not problem:
            console.line(f"a write to {database} took {took:.0f} ms")
    if found.leader is None or (require_leader and not found.is_confirmed):
        return ExitCode.NO_LEADER
    return ExitCode.OK if found.state == GREEN else ExitCode.NOT_HEALTHY


def _prove(call: Call, view: View) -> Proof:
    """Ask, then pass the leadership to each voter. Drained ones are left out, because they may go down."""
    assert view.leader is not None
    console, target = call.console, call.target
    voters = [one for one in drains.marked(view.members()) if one.role == VOTER and one.online]
    if heirs := [one.address for one in voters if not one.leads and not one.drained]:
        what_then = consequence(view.leader.address, target.network)
        console.confirm(f"Move the leadership to {', then to '.join(heirs)}; {what_then}")
    proof = prove_all([view.leader.address, *heirs], target, console)
    if proof.has_moved:
        call.leadership_moved()
    return proof


def _unchecked(view: View, proof: Proof | None, has_written: bool) -> list[str]:
    """What may be wrong although nobody sees it, and the option that checks it."""
    if view.leader is None:
        return []
    found = []
    if proof is None and len(view.voters) > 1:
        found.append("whether the voters reach each other and keep up (--prove)")
    elif proof is not None:
        tried = [*proof.heard, *proof.failed]
        found += [f"whether {node.address} can commit" for node in view.voters if node.address not in tried]
    return found if has_written else [*found, "whether a database accepts writes (--write)"]


def _look_for_a_leader(console: Console, target: Target) -> tuple[View, float]:
    """The cluster, and how many seconds there has been no leader.

    If a majority answers, wait for an election. Also wait if a leader is out of reach: it may just have failed.
    """
    clock = Poller(target, console)
    view = clock.settled(look_at_all(console, target))
    while view.leader is None and (view.majority_answers or view.unreached_leader):
        if not clock.keep_waiting("the leader does not answer" if view.unreached_leader else "nobody leads"):
            break
        view = clock.settled(clock.look())
    console.waiting("")
    return view, clock.elapsed if view.leader is None else 0.0
