"""Tell from the table that Kubernetes' controllers do not react to changes, and why.

Each k8s-dqlite passes new rows on to its API server, and that to the controllers. This watch can stall after a node
has failed. Reading and writing single objects goes on then, so all leases are renewed, and everything looks healthy.

It shows in the workloads. A change raises their `generation`, and their controller answers within a second, by writing
the status. So the sign is a change that has waited for long, while no controller has answered any other. Times come
from the leases in the table, never from our clock, so that a backup is judged as of the moment when it was made.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from ..products.kubernetes import restart_advice
from ..wording import listed
from .clock import REACH, duration
from .kine import END, Kine, Row
from .protobuf import Object
from .resources import BUILT_IN, LEASES, split
from .values import ValueDecoder, dig, is_being_deleted, peek, records, seconds

PATIENCE = 90.0  # seconds; a controller manager that has just taken over needs up to 30 to fill its caches

_MANAGER = LEASES.key("kube-system", "kube-controller-manager")
# Only these have a controller that is sure to exist. The operator of a custom resource may be absent.
_WORKLOADS = [BUILT_IN[path].prefix for path in ("deployments", "replicasets", "statefulsets", "daemonsets")]
_PAGES = (2, 20, 200)  # rows of workloads to read; in a healthy cluster, the newest one is an answer

_ROWS = """SELECT id, name, created, deleted, prev_revision, lease,
    CAST(ifnull(value, '') AS BLOB), CAST(ifnull(old_value, '') AS BLOB) FROM kine WHERE id IN ({}) ORDER BY id DESC"""
_NEWEST_LEASES = f"""SELECT max(id) FROM kine WHERE name = '{_MANAGER}' UNION ALL SELECT * FROM (
    SELECT id FROM kine WHERE id > (SELECT max(id) FROM kine) - {REACH} AND +name GLOB '{LEASES.prefix}*'
    ORDER BY id DESC LIMIT 1)"""
_NEIGHBOURS = """SELECT max(id) FROM kine WHERE name = ?1 AND id < ?2
    UNION ALL SELECT min(id) FROM kine WHERE name = ?1 AND id > ?2"""
_WORKLOAD_IDS = " UNION ALL ".join(
    f"SELECT +id FROM kine WHERE name > '{prefix}' AND name < '{prefix}{END}' AND +id < ?1" for prefix in _WORKLOADS
)  # without the +, SQLite might read the whole table backwards, and not the index


@dataclass(frozen=True)
class Stall:
    """Controllers that do not react, and how to cure that. Both are whole sentences."""

    what: str
    advice: str


def stalled_watch(kine: Kine) -> Stall | None:
    """Find a stalled watch, or a controller manager that has stopped while the rest goes on. Raises Error."""
    leases = _rows(kine, _NEWEST_LEASES)
    manager = next((row for row in leases if row.name == _MANAGER), None)
    if manager is None or (renewed := _renewed(manager)) is None:
        return None
    waiting, answer = _unanswered(kine)
    if stall := _frozen(kine, manager, renewed, waiting):
        return stall
    if answer and _last_managed(peek(answer.value)) > renewed + PATIENCE:
        return None  # it works without its lease, because its leader election was switched off
    return _stopped(kine, manager, renewed, leases[0])


def _frozen(kine: Kine, manager: Row, renewed: float, waiting: list[Row]) -> Stall | None:
    """The stall, if the controller manager has held its lease for long since the first waiting change."""
    if not waiting:
        return None
    first = waiting[-1]
    # A change of the scale notes no time, so the newest time in the object may be that of an earlier change.
    own = _last_managed(peek(first.value))
    is_fresh = own > _last_managed(peek(first.old_value))
    changed = _written_by(kine, first, manager, own if is_fresh else None)
    if changed is None:
        return None
    acquired = seconds(dig(peek(manager.value), "spec", "acquireTime")) or 0.0
    waited = renewed - max(changed, acquired)
    if waited < PATIENCE:
        return None
    names = list(dict.fromkeys(str(split(row.name)) for row in reversed(waiting)))
    return Stall(
        f"Kubernetes' watch has stalled: for at least {duration(waited)}, its controllers have not reacted to "
        f"{listed(names, 2)}, although the controller manager renews its lease. New rows do not reach them.",
        restart_advice(kine.session.network.product),
    )


def _stopped(kine: Kine, manager: Row, renewed: float, newest: Row) -> Stall | None:
    """The stall, if another lease has been renewed for long since that of the controller manager."""
    if newest.id == manager.id:
        return None
    now, since = _renewed(newest), _written_by(kine, manager, newest, renewed)
    if now is None or since is None or now - since < PATIENCE:
        return None
    return Stall(
        f"Kubernetes' controller manager has not renewed its lease for at least {duration(now - since)}, while other "
        "leases are renewed. It has stopped, or cannot reach its API server, so no controller reacts to changes.",
        "Read the log of kube-controller-manager on the nodes of the control plane, and start it again. "
        "In MicroK8s, it is a part of kubelite.",
    )


def _unanswered(kine: Kine) -> tuple[list[Row], Row | None]:
    """The changes of workloads that wait since the last answer of a controller, the newest first; and that answer."""
    decoder = ValueDecoder()
    waiting: list[Row] = []
    settled: set[str] = set()  # keys with a newer row that does not wait
    for row in _workload_rows(kine):
        old, new = decoder.peek(row.old_value), {} if row.deleted else decoder.peek(row.value)
        if old and new and _generation(old) == _generation(new) and old.get("status") != new.get("status"):
            return waiting, row
        if not _waits(new):
            settled.add(row.name)
        elif row.name not in settled:
            waiting.append(row)
    return waiting, None


def _workload_rows(kine: Kine) -> Iterator[Row]:
    """Yield the last rows of workloads, the newest first."""
    below = 2**63 - 1
    for count in _PAGES:
        page = _rows(kine, f"{_WORKLOAD_IDS} ORDER BY 1 DESC LIMIT {count}", below)
        yield from page
        if len(page) < count:
            return
        below = page[-1].id


def _generation(workload: Object) -> int:
    return int(dig(workload, "metadata", "generation", of=int))


def _waits(workload: Object) -> bool:
    """Whether a workload has a change that its controller has to answer."""
    if is_being_deleted(workload) or dig(workload, "spec", "paused"):
        return False
    # If a quota forbids a new ReplicaSet, the controller says so once, and leaves observedGeneration behind.
    if any(one.get("reason") == "ReplicaSetCreateError" for one in records(workload, "status", "conditions")):
        return False
    return bool(_generation(workload) > dig(workload, "status", "observedGeneration", of=int))


def _written_by(kine: Kine, row: Row, lease: Row, own: float | None) -> float | None:
    """A time at which a row had been written, by the next renewal of a lease; None if there is none yet.

    `own` is the time that the object claims. That of a restored object is far too early, so it counts only if
    compaction has removed the renewals around the row.
    """
    neighbours = _rows(kine, _NEIGHBOURS, lease.name, row.id)
    times = [_renewed(one) for one in neighbours if one.id > row.id]
    if all(one.id > row.id for one in neighbours):
        times.append(own)
    return min((time for time in times if time is not None), default=None)


def _renewed(lease: Row) -> float | None:
    return None if lease.deleted else seconds(dig(peek(lease.value), "spec", "renewTime"))


def _last_managed(obj: Object) -> float:
    """When a program has last changed an object; 0 if it does not say."""
    return max((seconds(entry.get("time")) or 0.0 for entry in records(obj, "metadata", "managedFields")), default=0.0)


def _rows(kine: Kine, ids_sql: str, *params: str | int) -> list[Row]:
    """The rows whose ids a query selects, the newest first."""
    return [Row(*row) for row in kine.query(_ROWS.format(ids_sql), *params)]
