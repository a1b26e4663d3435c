"""Sum up an object in a few words, for the table of `kube get`."""

from __future__ import annotations

from .catalog import Stored
from .protobuf import Object
from .values import Encrypted, dig, is_being_deleted, records

_UNITS = (("y", 365 * 86400), ("d", 86400), ("h", 3600), ("m", 60))


def duration(seconds: float) -> str:
    """A time span as kubectl shows ages: "45s", "17m", "3d"."""
    unit, length = next((one for one in _UNITS if seconds >= 2 * one[1]), ("s", 1))
    return f"{int(max(seconds, 0) // length)}{unit}"


def status(stored: Stored) -> str:
    if stored.problem:
        return "encrypted" if isinstance(stored.problem, Encrypted) else "undecodable"
    found = stored.object
    if is_being_deleted(found):
        finalizers = [*dig(found, "metadata", "finalizers", of=list), *dig(found, "spec", "finalizers", of=list)]
        if finalizers:
            return f"Terminating, waits for {', '.join(map(str, finalizers))}"
        return "Terminating"
    return _of_kind(stored.key.resource.kind, found) or dig(found, "status", "phase", of=str) or _readiness(found)


def _of_kind(kind: str, found: Object) -> str:
    spec, state = dig(found, "spec", of=dict), dig(found, "status", of=dict)
    match kind:
        case "Pod":
            return _of_pod(spec, state)
        case "Deployment" | "ReplicaSet" | "StatefulSet" | "ReplicationController":
            return f"{state.get('readyReplicas', 0)}/{spec.get('replicas', 1)} ready"
        case "DaemonSet":
            return f"{state.get('numberReady', 0)}/{state.get('desiredNumberScheduled', 0)} ready"
        case "Job":
            return f"{state.get('succeeded', 0)}/{spec.get('completions', 1)} complete"
        case "CronJob":
            schedule: str = dig(spec, "schedule", of=str)
            return f"{schedule}, suspended" if spec.get("suspend") else schedule
        case "Service":
            return f"{spec.get('type', '')} {spec.get('clusterIP') or spec.get('externalName', '')}".strip()
        case "Secret":
            return str(found.get("type", ""))
        case "Lease":
            return str(spec.get("holderIdentity", ""))
        case "Event":
            return f"{found.get('reason', '')}: {found.get('message', '')}"
    return ""


def _of_pod(spec: Object, state: Object) -> str:
    containers = records(state, "containerStatuses")
    ready = [one for one in containers if one.get("ready")]
    # Why a container waits, such as CrashLoopBackOff, tells more than the phase of the pod.
    waiting = [dig(one, "state", "waiting", "reason", of=str) for one in containers]
    reasons = [reason for reason in (*waiting, state.get("reason")) if reason]
    phase = reasons[0] if reasons else state.get("phase", "Pending")
    return f"{phase}, {len(ready)}/{len(records(spec, 'containers'))} ready"


def _readiness(found: Object) -> str:
    for condition in records(found, "status", "conditions"):
        if condition.get("type") in ("Ready", "Available", "Established"):
            name = str(condition["type"])
            return name if condition.get("status") == "True" else f"Not{name}"
    return ""
