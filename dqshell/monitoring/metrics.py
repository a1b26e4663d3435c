"""Write the state of a cluster in the text format of Prometheus, for the textfile collector of node_exporter.

`health -f prometheus` prints its result as gauges, which all begin with `dqlite_`:

    # HELP dqlite_node_up Whether the node answers.
    # TYPE dqlite_node_up gauge
    dqlite_node_up{cluster="prod",node="10.0.0.1:9001"} 1

https://prometheus.io/docs/practices/naming/ has the rules for names and units.
"""

from collections.abc import Iterator, Sequence
from time import time
from typing import NamedTuple

from ..applications.member_facts import MemberPhase
from ..cluster.status.application_health import MemberFindings
from ..cluster.status.cluster_view import View
from ..cluster.status.health import GREEN, UNKNOWN, Health
from ..errors import Error, Interrupted, Refused
from ..node_data.places.data_places import find_data
from ..node_data.replay.timed_log import elections
from .context import CommandContext
from .database_content import open_database, pages_of
from .health_check import HealthResult

type Labels = dict[str, str]
type Samples = Sequence[tuple[Labels, float]]

_ESCAPED = str.maketrans({"\\": r"\\", '"': r"\"", "\n": r"\n"})


class Gauge(NamedTuple):
    """A metric. What is unknown has no sample: the latency of a node that is down, for example."""

    name: str
    help: str
    samples: Samples


def show_metrics(context: CommandContext, checked: HealthResult, cluster: str | None) -> None:
    """Write all metrics.

    `cluster` is a label for all samples, unless it is "". If it is None, the name of the selected cluster is used.
    """
    if cluster is None:
        cluster = context.chosen.name
    common_labels = {"cluster": cluster} if cluster else {}
    view = checked.examination.view
    sizes = _database_sizes(context, view)
    election = _last_election(context, checked.options.scope.directory)
    gauges = (
        *_cluster_gauges(checked.health),
        *_node_gauges(view),
        *_maintenance_gauges(view),
        Gauge("database_size_bytes", "Size of the database.", sizes),
        Gauge("last_election_timestamp_seconds", "When the node on this machine voted last.", election),
        *_application_gauges(checked.examination.members),
    )
    for gauge in gauges:
        for line in _format_gauge(gauge, common_labels):
            context.console.line(line)


def _format_gauge(gauge: Gauge, common_labels: Labels) -> Iterator[str]:
    name = f"dqlite_{gauge.name}"
    if gauge.samples:
        yield f"# HELP {name} {gauge.help}"
        yield f"# TYPE {name} gauge"
    for labels, value in gauge.samples:
        # float() turns True into 1, and 15 digits keep a timestamp or a size whole.
        yield f"{name}{_format_labels({**common_labels, **labels})} {float(value):.15g}"


def _format_labels(labels: Labels) -> str:
    if not labels:
        return ""
    pairs = [f'{label}="{content.translate(_ESCAPED)}"' for label, content in labels.items()]
    return "{" + ",".join(pairs) + "}"


def _plain_gauge(name: str, help: str, value: float) -> Gauge:
    """A gauge with one sample, which has no labels of its own."""
    return Gauge(name, help, [({}, value)])


def _timestamp(days_from_now: float) -> int:
    return round(time() + days_from_now * 86400)


def _cluster_gauges(health: Health) -> Iterator[Gauge]:
    quorum_state = health.quorum_state
    yield _plain_gauge("healthy", "Whether dqshell health is green.", health.state == GREEN)
    yield _plain_gauge(
        "has_leader", "Whether a majority of the voters follows one leader.", health.named_leader is not None
    )
    is_known = health.state != UNKNOWN  # if no node tells who the members are, the voters cannot be counted
    if is_known:
        yield _plain_gauge("voters", "Members that vote.", quorum_state.voters)
    yield _plain_gauge(
        "voters_online",
        "Voters that answer and follow the leader. While the quorum is lost, all voters that answer are counted.",
        quorum_state.online,
    )
    if is_known:
        yield _plain_gauge(
            "failures_tolerated", "Voters that may still fail; negative without a majority.", quorum_state.tolerates
        )


def _node_gauges(view: View) -> Iterator[Gauge]:
    # If no node tells who the members are, the given addresses stand for them.
    members = [node for node in view.nodes if node.role is not None] or view.nodes
    up, leads, latencies, expiries = [], [], [], []
    for node in members:
        labels = {"node": node.address}
        up.append((labels, node.is_online))
        leads.append((labels, node.is_leader))
        if node.latency is not None:
            latencies.append((labels, node.latency / 1000))
        if node.certificate_days is not None:
            expiries.append((labels, _timestamp(node.certificate_days)))
    yield Gauge("node_up", "Whether the node answers.", up)
    yield Gauge("node_leads", "Whether the node is the leader.", leads)
    yield Gauge("node_latency_seconds", "Time of one round trip.", latencies)
    yield Gauge("node_certificate_expiry_timestamp_seconds", "When the node's certificate expires.", expiries)


def _maintenance_gauges(view: View) -> Iterator[Gauge]:
    drained, restarts, releases = [], [], []
    for node in view.nodes:
        if node.role is None or not node.is_online:
            continue
        labels = {"node": node.address}
        drained.append((labels, node.is_drained))
        restarts.append((labels, bool(node.restart_reason)))
        if node.release is not None:
            releases.append(({**labels, "release": str(node.release)}, 1))
    yield Gauge("node_drained", "Whether the node is marked as drained.", drained)
    yield Gauge("node_needs_restart", "Whether the node must be restarted.", restarts)
    yield Gauge("node_release_info", "The range of dqlite releases that the node's release is in.", releases)


def _application_gauges(findings: MemberFindings) -> Iterator[Gauge]:
    """The gauges about the application's own table of members. One is left out if the table lacks the facts for it."""
    if findings.application is None:
        return
    members = findings.members
    pending = [member for member in members if member.is_pending]
    yield _plain_gauge("product_members", "Members in the application's own table.", len(members))
    yield _plain_gauge(
        "product_members_mismatched",
        "Members on which dqlite's list of members and the application's own lists disagree.",
        len(findings.mismatched),
    )
    yield _plain_gauge("product_members_pending", "Members that have not finished joining.", len(pending))
    if all(member.version for member in members):
        yield _plain_gauge("product_members_behind", "Members that hold up an upgrade.", len(findings.behind))
    expiries = [({"member": name}, _timestamp(days)) for name, days in findings.days.items()]
    yield Gauge("member_certificate_expiry_timestamp_seconds", "When the member's own certificate expires.", expiries)
    if any(member.state.heartbeat for member in members):
        yield _plain_gauge(
            "product_members_offline", "Members that the application counts as offline.", len(findings.offline)
        )
    if findings.application.has_member_states and all(one.state.phase is not MemberPhase.UNKNOWN for one in members):
        yield _plain_gauge(
            "product_members_evacuated", "Members that are evacuated, even in part.", len(findings.evacuated)
        )


def _database_sizes(context: CommandContext, view: View) -> Samples:
    if view.leader is None:
        return []
    samples = []
    for name in context.known_databases().names(view.leader.members):
        try:
            with open_database(context, view, name) as session:
                pages, page_size = pages_of(session)
        except Interrupted:
            raise
        except Error as error:
            # Refused may only mean that a remembered name belongs to a database in which nothing was ever created. So
            # it is reported only for the configured database.
            if name == context.database or not isinstance(error, Refused):
                context.console.notice(f"the metrics leave out the size of {name!r}: {error.message}")
        else:
            samples.append(({"database": name}, pages * page_size))
    return samples


def _last_election(context: CommandContext, directory: str | None) -> Samples:
    """When the node with this data directory, or else that of the selected application, voted last."""
    has_no_node = context.chosen["directory"] and not context.local_directory
    if directory is None and (context.application is None or has_no_node):
        return []
    try:
        directories = context.data_directories() if directory is None else [directory]
        with find_data(directories) as places:
            terms_and_times = [election for place in places for election in elections(place.files).items()]
    except Error as error:
        step = ". To include that time, name the node's data directory with --directory" if directory is None else ""
        context.console.notice(f"the metrics leave out the time of the last election: {error.message}{step}")
        return []
    if not terms_and_times:
        return []
    _, latest = max(terms_and_times)
    return [({}, latest)]
