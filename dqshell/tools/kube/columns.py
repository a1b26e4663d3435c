"""Sum up a Kubernetes object in a few words, for the columns STATUS and AGE of `kube get`.

As in kubectl, the summary depends on the kind: "2/3 ready" for a Deployment, or "CrashLoopBackOff, 0/1 ready" for a
pod. A kind without a rule of its own shows its phase, or else a condition such as "Ready".
"""

from __future__ import annotations

from .catalog import StoredObject
from .protobuf import Object
from .values import Encrypted, dig, finalizers_of, is_being_deleted, records

_UNITS = (("y", 365 * 86400), ("d", 86400), ("h", 3600), ("m", 60))


def kubectl_age(seconds: float) -> str:
    """A time span as kubectl shows ages: "45s", "17m", "3d"."""
    for unit, length in _UNITS:
        if seconds >= 2 * length:
            return f"{int(seconds // length)}{unit}"
    return f"{int(max(seconds, 0))}s"


def status(stored: StoredObject) -> str:
    """Return the text of the column STATUS."""
    if stored.problem:
        if isinstance(stored.problem, Encrypted):
            return "encrypted"
        return "undecodable"
    obj = stored.object
    if is_being_deleted(obj):
        if finalizers := finalizers_of(obj):
            return f"Terminating, waits for {', '.join(finalizers)}"
        return "Terminating"
    return _status_by_kind(stored.key.resource.kind, obj) or dig(obj, "status", "phase", of=str) or _readiness(obj)


def _status_by_kind(kind: str, obj: Object) -> str:
    """Return the status of a kind that has a summary of its own, and "" for the other kinds."""
    spec, state = dig(obj, "spec", of=dict), dig(obj, "status", of=dict)
    match kind:
        case "Pod":
            return _pod_status(spec, state)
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
            return str(obj.get("type", ""))
        case "Lease":
            return str(spec.get("holderIdentity", ""))
        case "Event":
            return f"{obj.get('reason', '')}: {obj.get('message', '')}"
    return ""


def _pod_status(spec: Object, state: Object) -> str:
    containers = records(state, "containerStatuses")
    ready = [container for container in containers if container.get("ready")]
    # Why a container waits, such as CrashLoopBackOff, tells more than the phase of the pod.
    waiting = [dig(container, "state", "waiting", "reason", of=str) for container in containers]
    reasons = (reason for reason in (*waiting, state.get("reason")) if reason)
    phase = next(reasons, state.get("phase", "Pending"))
    return f"{phase}, {len(ready)}/{len(records(spec, 'containers'))} ready"


def _readiness(obj: Object) -> str:
    for condition in records(obj, "status", "conditions"):
        if condition.get("type") in ("Ready", "Available", "Established"):
            name = str(condition["type"])
            if condition.get("status") == "True":
                return name
            return f"Not{name}"
    return ""
