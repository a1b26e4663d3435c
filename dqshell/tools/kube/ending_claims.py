"""Find the PersistentVolumeClaims ("claims") that are being deleted, and say how to keep them.

After `kubectl delete pvc data`, the claim stays until its last pod ends, which may be weeks later. Until then, the
application works as ever. Then Kubernetes erases the claim's volume, unless that has the reclaim policy Retain. A claim
also ends if its namespace is being deleted.

`health`, `kube top` and the commands that write objects warn of such claims. Each warning is a *rescue*: a Cause with a
command such as `dqshell kube undelete pvc data -n shop`, which cancels the deletion.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from ...shell_command import shell_command
from ...wording import listed, plural
from .kine import Kine
from .object_values import ValueDecoder, dig, is_being_deleted, records
from .protobuf import Object
from .resources import BUILT_IN, MAX_NAMED_OBJECTS, NAMESPACES, ObjectKey, Resource, split
from .stalled_watch import Cause


@dataclass(frozen=True)
class EndingClaim:
    """A claim that has a volume, and is being deleted: by itself, with its namespace, or both."""

    key: ObjectKey
    volume: str  # the volume's name
    policy: str  # the volume's reclaim policy; "" if that cannot be read
    is_terminating: bool  # the claim itself is being deleted
    namespace_is_terminating: bool
    gets_retain: bool = False  # the running command is about to set that policy to Retain

    @property
    def loses_data(self) -> bool:
        return self.policy != "Retain"


@dataclass
class EndingClaims:
    """The result of checking all claims."""

    found: dict[str, EndingClaim] = field(default_factory=dict)  # by their keys
    unreadable: int = 0  # claims that are encrypted or damaged


def ending_claims(kine: Kine) -> EndingClaims:
    """Find the claims that are being deleted. The volumes are read only if there is one. Raises Error."""
    claims = dict(objects_of(kine, BUILT_IN["persistentvolumeclaims"]))
    result = EndingClaims(unreadable=sum(not claim for claim in claims.values()))
    if not claims:
        return result
    namespaces = {key.name for key, namespace in objects_of(kine, NAMESPACES) if is_being_deleted(namespace)}
    ending = {key: claim for key, claim in claims.items() if is_being_deleted(claim) or key.namespace in namespaces}
    if not ending:
        return result
    volumes = {key.name: volume for key, volume in objects_of(kine, BUILT_IN["persistentvolumes"])}
    for key, claim in ending.items():
        name = dig(claim, "spec", "volumeName", of=str)
        if name in volumes and _holds_lasting_data(claim, volumes[name]):
            policy = dig(volumes[name], "spec", "persistentVolumeReclaimPolicy", of=str)
            found = EndingClaim(key, name, policy, is_being_deleted(claim), key.namespace in namespaces)
            result.found[key.resource.key(key.namespace, key.name)] = found
    return result


def _holds_lasting_data(claim: Object, volume: Object) -> bool:
    """Whether the volume is meant to last, and belongs to this claim.

    The volume's `claimRef` names its claim. If that has no uid, or cannot be read, the volume counts as this claim's.
    """
    if any(owner.get("kind") == "Pod" for owner in records(claim, "metadata", "ownerReferences")):
        return False  # an ephemeral volume is meant to end with its pod
    return dig(volume, "spec", "claimRef", "uid", of=str) in (dig(claim, "metadata", "uid"), "")


def objects_of(kine: Kine, resource: Resource) -> Iterator[tuple[ObjectKey, Object]]:
    """Yield the objects of a resource, for reading only; {} for one that cannot be decoded."""
    decoder = ValueDecoder()
    for head, value in kine.with_values(kine.heads(resource.prefix)):
        if key := split(head.name):
            yield key, decoder.peek(value)


def rescues(claims: Iterable[EndingClaim]) -> list[Cause]:
    """Return the rescues for these claims. Those that prevent a loss of data come first.

    The claims in a namespace that is being deleted share one rescue, which names only the claims that would lose data.
    If all their data are safe, the namespace gets no rescue. A claim in any other namespace gets a rescue of its own,
    even if its data are safe.
    """
    found = []
    by_namespace: dict[str, list[EndingClaim]] = {}
    for claim in claims:
        if claim.namespace_is_terminating:
            by_namespace.setdefault(claim.key.namespace, []).append(claim)
        else:
            found.append(_of_claim(claim))
    for namespace, inside in by_namespace.items():
        if endangered := [claim for claim in inside if claim.loses_data]:
            found.append(_of_namespace(namespace, endangered))
    return sorted(found, key=lambda rescue: rescue.is_warning)


def _of_claim(claim: EndingClaim) -> Cause:
    namespace, name = claim.key.namespace, claim.key.name
    if not claim.loses_data:
        fate = f"The policy Retain keeps the data in its volume {claim.volume!r}, but no new pod can use the claim."
    elif claim.gets_retain:
        fate = f"This plan protects the volume {claim.volume!r} from being erased, but no new pod can use the claim."
    elif claim.policy:
        fate = f"Kubernetes will erase its volume {claim.volume!r} when the last pod that uses the claim ends."
    else:
        fate = f"Kubernetes may erase its volume {claim.volume!r}, whose reclaim policy dqshell cannot read."
    command = shell_command("dqshell", "kube", "undelete", "pvc", name, "-n", namespace)
    what = f"The claim {namespace}/{name} is being deleted. {fate}"
    return Cause(what, "To keep the claim:", command, is_warning=not claim.loses_data)


def _of_namespace(namespace: str, claims: list[EndingClaim]) -> Cause:
    names = listed([claim.key.name for claim in claims], MAX_NAMED_OBJECTS)
    volumes = f"the {plural(len(claims), 'volume')} of its {plural(len(claims), 'claim')} {names}"
    if all(claim.gets_retain for claim in claims):
        fate = f"This plan keeps {volumes} from being erased."
    elif all(claim.policy for claim in claims):
        fate = f"Kubernetes will erase {volumes}."
    else:
        fate = f"Kubernetes may erase {volumes}."
    what = f"The namespace {namespace} is being deleted. {fate}"
    command = shell_command("dqshell", "kube", "undelete", "namespace", namespace)
    return Cause(what, "To keep the namespace:", command)
