"""Write the state of a cluster in the text format of Prometheus, for the textfile collector of node_exporter.

https://prometheus.io/docs/practices/naming/ has the rules for names and units.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from time import time

from ...cluster.health import GREEN, Health
from ...cluster.node import View
from ...cluster.product_health import Findings
from ...datadir.data_places import find_data
from ...driver import Limits, Session
from ...errors import Error, Interrupted, Refused
from ...past.log import elections
from ..framework.call import Call

Samples = Sequence[tuple[dict[str, str], float]]  # labels and value of each

STEP = 2.0
"""Seconds for each step with a node, for commands that must end soon."""

_ESCAPED = str.maketrans({"\\": r"\\", '"': r"\"", "\n": r"\n"})


def metrics(
    call: Call, directory: str | None, view: View, health: Health, seen: Findings, cluster: str
) -> Iterator[str]:
    """Yield the lines. What is unknown has no sample: the latency of a node that is down, for example.

    `directory`: the data of a node; without it, that of the selected product. `cluster`: a label for all samples,
    unless it is "".
    """
    standing = health.standing
    nodes = [({"node": node.address}, node) for node in view.nodes if node.role is not None]
    nodes = nodes or [({"node": node.address}, node) for node in view.nodes]
    latencies = [(labels, node.latency / 1000) for labels, node in nodes if node.latency is not None]
    days = [(labels, node.certificate_days) for labels, node in nodes if node.certificate_days is not None]
    expiries = [(labels, round(time() + left * 86400)) for labels, left in days]
    sizes, election = _sizes(call, view), _last_election(call, directory)
    found: Sequence[tuple[str, str, Samples]] = (
        ("healthy", "Whether dqshell health is green.", [({}, health.state == GREEN)]),
        ("has_leader", "Whether a majority of the voters names the leader.", [({}, health.named_leader is not None)]),
        ("voters", "Members that vote.", [({}, standing.voters)]),
        ("voters_online", "Voters that answer and name the leader.", [({}, standing.online)]),
        ("failures_tolerated", "Voters that may still fail; negative without a majority.", [({}, standing.tolerates)]),
        ("node_up", "Whether the node answers.", [(labels, node.is_online) for labels, node in nodes]),
        ("node_leads", "Whether it leads.", [(labels, node.is_leader) for labels, node in nodes]),
        ("node_latency_seconds", "Time of one round trip.", latencies),
        ("node_certificate_expiry_timestamp_seconds", "When the node's certificate expires.", expiries),
        ("database_size_bytes", "Size of the database.", sizes),
        ("last_election_timestamp_seconds", "When the node on this machine voted last.", election),
        *_of_product(seen),
    )
    for name, help, samples in found:
        if samples:
            yield f"# HELP dqlite_{name} {help}"
            yield f"# TYPE dqlite_{name} gauge"
        for labels, value in samples:
            labels = {"cluster": cluster, **labels} if cluster else labels
            text = ",".join(f'{label}="{content.translate(_ESCAPED)}"' for label, content in labels.items())
            yield f"dqlite_{name}{f'{{{text}}}' if text else ''} {float(value):.15g}"


def _of_product(seen: Findings) -> Iterator[tuple[str, str, Samples]]:
    if seen.product is None:
        return
    pending = sum(member.is_pending for member in seen.members)
    yield "product_members", "Members in the product's own table.", [({}, len(seen.members))]
    yield "product_members_mismatched", "Members that one of the lists lacks.", [({}, len(seen.mismatched))]
    yield "product_members_pending", "Members that have not finished joining.", [({}, pending)]
    if all(member.version for member in seen.members):
        yield "product_members_behind", "Members that hold up an upgrade.", [({}, len(seen.behind))]
    expiries = [({"member": name}, round(time() + left * 86400)) for name, left in seen.days.items()]
    yield "member_certificate_expiry_timestamp_seconds", "When the member's own certificate expires.", expiries
    if any(member.state.heartbeat for member in seen.members):
        yield "product_members_offline", "Members that the product counts as offline.", [({}, len(seen.offline))]
    if seen.product.has_member_states:
        yield "product_members_evacuated", "Members that are evacuated.", [({}, len(seen.evacuated))]


def _sizes(call: Call, view: View) -> Samples:
    found = []
    if view.leader is not None:
        for name in call.known_databases().names(view.leader.members):
            try:
                with open_database(call, view.leader.address, name) as session:
                    pages, page_size = size(session)
            except Interrupted:
                raise
            except Error as error:
                # A name that was found earlier may be that of a database in which nothing was ever created.
                if name == call.database or not isinstance(error, Refused):
                    call.console.notice(f"no size of {name!r}: {error.message}")
            else:
                found.append(({"database": name}, pages * page_size))
    return found


def open_database(call: Call, leader: str, name: str) -> Session:
    """A session that only reads, within a short time. It never creates the database, but raises Refused at the first
    statement."""
    return Session(
        [leader],
        name,
        limits=Limits(step=STEP, wait=STEP, busy=0.0, statement=STEP),
        network=call.target.network,
        readonly=True,
        create=False,
        databases=call.known_databases(),
    )


def size(session: Session) -> tuple[int, int]:
    """The number of pages of a session's database, and their size in bytes. Raises Error."""
    sql = "SELECT page_count, page_size FROM pragma_page_count, pragma_page_size"
    [(pages, page_size)] = session.run(sql).fetchall()
    return int(pages or 0), int(page_size or 0)


def _last_election(call: Call, directory: str | None) -> Samples:
    if directory is None and call.product is None:
        return []
    try:
        with find_data([directory] if directory is not None else call.data_directories()) as places:
            times = [one for place in places for one in elections(place.files).items()]
    except Error as error:
        call.console.notice(f"no time of the last election: {error.message}")
        return []
    return [({}, max(times)[1])] if times else []
