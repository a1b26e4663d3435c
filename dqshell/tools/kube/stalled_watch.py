"""Tell from the table `kine` that parts of Kubernetes do not react to changes, and why.

Each write to an object adds a row to that table. Each k8s-dqlite passes new rows on to its API server, and that to the
controllers, the scheduler and the kubelets. This watch can stall after a node has failed, on one node or on all.
Reading and writing single objects goes on, so these programs still renew their leases, and everything looks healthy.

Each of those programs answers a change within seconds, by writing the object's status. So the sign is a change that
has had no answer for 90 seconds, while the program renews its lease:

    12:00:00   a Deployment is scaled, which raises its generation to 5
    12:02:00   the controller manager renews its lease, but the Deployment's status still has observedGeneration 4

A lease is an object that a program renews every few seconds to show that it is alive. The times of a stall come from
these leases, not from our clock, so that a backup is judged as of the moment when it was made. `health`, `kube top` and
the commands that write objects report the resulting Cause.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from ...applications import Application
from ...applications.kubernetes import Kubernetes
from ...wording import duration, listed
from .kine import END, Kine, Row
from .object_values import ValueDecoder, dig, is_being_deleted, peek, records, seconds
from .protobuf import Object
from .resources import BUILT_IN, LEASES, split
from .revision_times import LEASE_SEARCH_REVISIONS

NO_MANAGER = (
    "whether Kubernetes' controllers react to changes. This check needs a recent lease of the controller manager, "
    "and there is none, which is normal if its leader election is off"
)

_MAX_RENEWAL_AGE_SECONDS = 300.0  # without any renewal; measured by our clock, which may differ from the nodes'
_MAX_REACTION_SECONDS = 90.0  # a controller manager that has just taken over needs up to 30 to fill its caches
_ROWS_PER_ATTEMPT = (1, 20, 200)  # rows of workloads in each query; in a healthy cluster, the first row is enough

_MANAGER = LEASES.key("kube-system", "kube-controller-manager")
_SCHEDULER = LEASES.key("kube-system", "kube-scheduler")


def _keys_of(path: str) -> str:
    prefix = BUILT_IN[path].prefix
    return f"FROM kine WHERE name > '{prefix}' AND name < '{prefix}{END}'"


# The following queries select ids for `Kine.selected`. A + before a column keeps SQLite from searching by that column.
# The rows of a key just before and just after an id.
_NEIGHBOURS = """SELECT max(id) FROM kine WHERE name = ?1 AND id < ?2
    UNION ALL SELECT min(id) FROM kine WHERE name = ?1 AND id > ?2"""
# The newest row of the controller manager's lease, and the newest row of any lease.
_NEWEST_LEASES = f"""SELECT max(id) FROM kine WHERE name = '{_MANAGER}' UNION ALL SELECT * FROM (
    SELECT id FROM kine WHERE id > (SELECT max(id) FROM kine) - {LEASE_SEARCH_REVISIONS}
    AND +name GLOB '{LEASES.prefix}*' ORDER BY id DESC LIMIT 1)"""
# The rows of workloads before an id. Only these resources have a controller that is sure to exist, whereas the operator
# of a custom resource may be absent.
_WORKLOADS = " UNION ALL ".join(
    f"SELECT +id {_keys_of(path)} AND +id < ?1" for path in ("deployments", "replicasets", "statefulsets", "daemonsets")
)
# Among the last 200 rows of pods, up to 10 that are the newest of their pod and contain the word Pending.
_PENDING_PODS = f"""SELECT id FROM kine AS pod WHERE id IN (
        SELECT id FROM kine WHERE id > (SELECT max(id) FROM kine) - {LEASE_SEARCH_REVISIONS}
        AND +name GLOB '{BUILT_IN["pods"].prefix}*' ORDER BY id DESC LIMIT 200)
    AND instr(value, CAST('Pending' AS BLOB)) AND NOT deleted
    AND id = (SELECT max(id) FROM kine WHERE name = pod.name) ORDER BY id DESC LIMIT 10"""


@dataclass(frozen=True)
class Cause:
    """A reason why Kubernetes is stuck, slow or about to lose data, and what to do about it."""

    what: str
    cure: str = ""
    command: str = ""  # the shell command that carries out the cure, if one is known
    restarts_nodes: bool = False  # the cure restarts dqlite
    is_warning: bool = False  # `health` reports it, but does not call the cluster degraded

    @property
    def advice(self) -> str:
        return f"{self.cure}\n  {self.command}".rstrip()


@dataclass(frozen=True)
class LeaseActivity:
    """What the newest leases tell."""

    time: float | None = None  # of the last renewal, in seconds since 1970
    has_manager: bool = False  # the controller manager has a lease, without which its stall does not show

    def silence(self, now: float) -> Cause | None:
        """What to say of a running cluster if all of Kubernetes has stopped."""
        if self.time is None or now - self.time < _MAX_RENEWAL_AGE_SECONDS:
            return None
        return Cause(
            f"Kubernetes has renewed no lease for {duration(now - self.time)}, by the clock of this machine. "
            "Its API servers are stopped, or cannot write to the database.",
            "If you have not stopped them, read their log and that of k8s-dqlite.",
            is_warning=True,  # dqlite is well, and the API servers may have been stopped on purpose
        )


def lease_activity(kine: Kine) -> LeaseActivity:
    """Read the newest leases, with a single query. Raises Error."""
    leases = kine.selected(_NEWEST_LEASES)
    times = [time for time in map(_renewed, leases) if time is not None]
    return LeaseActivity(max(times, default=None), any(row.name == _MANAGER and _renewed(row) for row in leases))


def stalled_watch(kine: Kine) -> Cause | None:
    """Find a stalled watch, or a controller manager that has stopped while the rest goes on. Raises Error.

    The first of three signs is reported: the controller manager does not answer a change, its lease is no longer
    renewed, or the scheduler or a kubelet ignores a new pod.
    """
    leases = kine.selected(_NEWEST_LEASES)
    if not leases:
        return None
    if manager := next((row for row in leases if row.name == _MANAGER), None):
        waiting, answer = _unanswered(kine)
        if waiting and (waited := _waited(kine, waiting[-1], manager)) >= _MAX_REACTION_SECONDS:
            return _stalled("the controller manager", waiting, waited, kine.application)
        if stall := _stopped(kine, manager, leases[0], answer):
            return stall
    return _ignored_pods(kine)


def _stalled(program: str, waiting: list[Row], waited: float, application: Application | None) -> Cause:
    names = list(dict.fromkeys(str(split(row.name)) for row in reversed(waiting)))
    what = (
        f"Kubernetes' watch has stalled: {program} renews its lease, but for at least {duration(waited)} it has not "
        f"reacted to {listed(names, 2)}. Changes do not reach {program}."
    )
    cure = "Restart k8s-dqlite and then the API server on each node of the control plane, one node at a time"
    if isinstance(application, Kubernetes):
        return Cause(what, f"{cure}:", application.restart_watch_command(), restarts_nodes=True)
    return Cause(what, f"{cure}.", restarts_nodes=True)


def _stopped(kine: Kine, manager: Row, newest: Row, answer: Row | None) -> Cause | None:
    """Report a controller manager whose last renewal is long before that of the `newest` lease.

    `answer` is the newest row in which a controller has written a workload's status.
    """
    renewed, now = _renewed(manager), _renewed(newest)
    if renewed is None or now is None or now - renewed < _MAX_REACTION_SECONDS:
        return None
    if answer and _last_managed(peek(answer.value)) > renewed + _MAX_REACTION_SECONDS:
        return None  # it works without its lease, because its leader election was switched off
    since = _written_by(kine, manager, newest, renewed)  # the clocks of two nodes may differ
    if since is None or now - since < _MAX_REACTION_SECONDS:
        return None
    return Cause(
        f"Kubernetes' controller manager has not renewed its lease for at least {duration(now - since)}, while other "
        "leases are renewed. It has stopped, or cannot reach its API server, so no controller reacts to changes.",
        "Read the log of kube-controller-manager on the nodes of the control plane, and start it again. "
        "In MicroK8s, it is a part of kubelite. A new one takes over only when the old lease has run out.",
    )


def _unanswered(kine: Kine) -> tuple[list[Row], Row | None]:
    """The changes of workloads that still wait for an answer, the newest first; and the row of the last answer.

    A change raises a workload's `generation`, and its controller copies that to `observedGeneration`. An answer is a
    row that changes the status, and keeps the generation. The search ends at the newest answer, because a workload that
    lags while others are answered has a problem of its own.
    """
    decoder = ValueDecoder()
    waiting: list[Row] = []
    settled = set()  # workloads for which a newer row has shown that nothing waits any more
    for row in _workload_rows(kine):
        old = decoder.peek(row.old_value)
        new = {} if row.deleted else decoder.peek(row.value)
        if old and new and _generation(old) == _generation(new) and old.get("status") != new.get("status"):
            return waiting, row
        if not _lags(new):
            settled.add(row.name)
        elif row.name not in settled:
            waiting.append(row)
    return waiting, None


def _workload_rows(kine: Kine) -> Iterator[Row]:
    """Yield the last rows of workloads, the newest first."""
    below = 2**63 - 1
    for count in _ROWS_PER_ATTEMPT:
        page = kine.selected(f"{_WORKLOADS} ORDER BY 1 DESC LIMIT {count}", below)
        yield from page
        if len(page) < count:
            return
        below = page[-1].id


def _generation(workload: Object) -> int:
    return int(dig(workload, "metadata", "generation", of=int))


def _lags(workload: Object) -> bool:
    """Whether a workload has a change that its controller has to answer."""
    if is_being_deleted(workload) or dig(workload, "spec", "paused"):
        return False
    # If a quota forbids a new ReplicaSet, the controller says so once, and leaves observedGeneration behind.
    if any(one.get("reason") == "ReplicaSetCreateError" for one in records(workload, "status", "conditions")):
        return False
    return bool(_generation(workload) > dig(workload, "status", "observedGeneration", of=int))


def _ignored_pods(kine: Kine) -> Cause | None:
    """Report a stall if the scheduler or a kubelet has not even looked at a new pod.

    These programs may use another API server than the controller manager, so their watch can stall by itself.
    """
    decoder = ValueDecoder()
    by_node: dict[str, list[Row]] = {}  # under "" are those that have no node yet
    for row in kine.selected(_PENDING_PODS):
        pod = decoder.peek(row.value)
        node = dig(pod, "spec", "nodeName", of=str)
        if _is_untouched(pod) and node.isprintable():  # a damaged name could not be sent in a query
            by_node.setdefault(node, []).append(row)
    for node, waiting in by_node.items():
        program, key = "the scheduler", _SCHEDULER
        if node:
            program, key = f"the kubelet of {node}", LEASES.key("kube-node-lease", node)
        if lease := kine.latest(key):
            waited = _waited(kine, waiting[-1], lease)
            # A kubelet without its container runtime starts nothing either.
            if node and waited >= _MAX_REACTION_SECONDS:
                waited = min(waited, _ready_for(kine, node, lease))
            if waited >= _MAX_REACTION_SECONDS:
                return _stalled(program, waiting, waited, kine.application)
    return None


def _is_untouched(pod: Object) -> bool:
    """Whether a pod is pending, and the program that must act next has left no trace in its status.

    That program is the kubelet if the pod has a node, and otherwise the scheduler. A pod without a node does not count
    if it names another scheduler, or if something holds it back, such as a scheduling gate.
    """
    spec, status = dig(pod, "spec", of=dict), dig(pod, "status", of=dict)
    if status.get("phase") != "Pending" or is_being_deleted(pod):
        return False
    if spec.get("nodeName"):
        return not (status.get("startTime") or status.get("containerStatuses"))
    is_held_back = spec.get("schedulingGates") or spec.get("resourceClaims") or status.get("conditions")
    return spec.get("schedulerName", "default-scheduler") == "default-scheduler" and not is_held_back


def _ready_for(kine: Kine, node: str, lease: Row) -> float:
    """The seconds for which a node had been ready at the last renewal of its lease."""
    if row := kine.latest(BUILT_IN["minions"].key("", node)):  # Node objects are stored as "minions"
        for condition in records(peek(row.value), "status", "conditions"):
            if (condition.get("type"), condition.get("status")) == ("Ready", "True"):
                return (_renewed(lease) or 0.0) - (seconds(condition.get("lastTransitionTime")) or 0.0)
    return 0.0


def _waited(kine: Kine, change: Row, lease: Row) -> float:
    """Return for how many seconds, at least, a program has been alive without answering a change.

    The span begins with the change, or when the program acquired its lease if that was later. It ends with the last
    renewal of the lease. The result is 0 if the time of the change or of the renewal is unknown.

    `own` is the newest time that the changed object records. It `is_fresh` if this very change has set it.
    """
    # A change of the scale notes no time, so the newest time in the object may be that of an earlier change.
    own = _last_managed(peek(change.value))
    is_fresh = own > _last_managed(peek(change.old_value))
    changed, renewed = _written_by(kine, change, lease, own if is_fresh else None), _renewed(lease)
    if changed is None or renewed is None:
        return 0.0
    acquired = seconds(dig(peek(lease.value), "spec", "acquireTime")) or 0.0
    return renewed - max(changed, acquired)


def _written_by(kine: Kine, row: Row, lease: Row, own: float | None) -> float | None:
    """Return the latest time at which a row can have been written; None if nothing tells it.

    That is the time of the first renewal of the lease after the row.

    `own` is the time that the object itself records, which is far too early if the object was restored. So it is used
    only if compaction has removed all renewals of the lease before the row. In that case, the earlier of the two times
    is returned.
    """
    neighbours = kine.selected(_NEIGHBOURS, lease.name, row.id)
    times = [_renewed(one) for one in neighbours if one.id > row.id]
    if all(one.id > row.id for one in neighbours):
        times.append(own)
    return min((time for time in times if time is not None), default=None)


def _renewed(lease: Row) -> float | None:
    return None if lease.deleted else seconds(dig(peek(lease.value), "spec", "renewTime"))


def _last_managed(obj: Object) -> float:
    """When a program has last changed an object; 0 if it does not say."""
    return max((seconds(entry.get("time")) or 0.0 for entry in records(obj, "metadata", "managedFields")), default=0.0)
