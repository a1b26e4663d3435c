"""Find the other objects that a Kubernetes object refers to, for the plans of `kube restore` and `kube undelete`.

There are four kinds of references, which differ in what happens if the other object is missing:

    owners         ReplicaSet to Deployment    the garbage collector deletes the ReplicaSet
    partner        volume to its claim         Kubernetes releases the volume, and may erase it
    uses           pod to a Secret             the pod waits
    claim_stems    StatefulSet to its claims   the StatefulSet makes empty claims

A claim is a PersistentVolumeClaim. Those of the StatefulSet db with the template data are called data-db-0, data-db-1
and so on. An object's key is the name of its rows in the table `kine`, such as /registry/pods/shop/web-1. The stem of
these claims is their key without the number at its end.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from string import digits
from typing import Any

from ..object_values import dig, records
from ..protobuf import Object
from ..resources import BUILT_IN, DEFINITIONS
from .declared import CLAIMS, VOLUMES, ObjectState

ACCOUNTS = BUILT_IN["serviceaccounts"]

_ACCOUNT_OF_TOKEN = "kubernetes.io/service-account.name"

# Fields that name another object, wherever they stand. Custom resources mostly follow these conventions.
_FIELDS = {
    "persistentvolumeclaims": "claimName",
    "secrets": "secretName secret secretRef secretKeyRef imagePullSecrets",
    "configmaps": "configMap configMapRef configMapKeyRef",
    "serviceaccounts": "serviceAccountName",
    "services/specs": "serviceName service",
    "storageclasses": "storageClassName",
    "priorityclasses": "priorityClassName",
    "runtimeclasses": "runtimeClassName",
}
_RESOURCE_OF = {field: BUILT_IN[path] for path, fields in _FIELDS.items() for field in fields.split()}


@dataclass(frozen=True)
class ObjectReferences:
    """What a plan remembers of an object. `partner` and `uses` hold the keys of other objects."""

    uid: str
    owners: tuple[Object, ...]  # if none of them exists, the garbage collector deletes the object
    partner: str  # a volume's claim, or a token's account; without it, the object is released or deleted
    uses: tuple[str, ...]  # it waits for them, or makes empty ones in their place
    claim_stems: tuple[str, ...]  # of a StatefulSet: the keys of its claims, without the number at their end
    deletes_claims: bool  # of a StatefulSet: its controller deletes the claims that it does not need any more
    is_readable: bool  # False if its value could not be decoded, so that its references are unknown
    is_passive: bool  # it only holds data or settings, so no controller makes other objects for it

    @property
    def owner_uids(self) -> list[str]:
        return [dig(owner, "uid", of=str) for owner in self.owners]


def references_of(state: ObjectState) -> ObjectReferences:
    """Collect the references of an object.

    `key.path` is its type, such as "pods". An object whose type is not BUILT_IN is a custom resource, and uses the
    CustomResourceDefinition (DEFINITIONS) of that type.
    """
    key, spec = state.key, dig(state.object, "spec", of=dict)
    templates = [dig(template, "metadata", "name", of=str) for template in records(spec, "volumeClaimTemplates")]
    uses: list[str] = []
    if key.path != DEFINITIONS.path:  # a definition's schema may mention secretName, but uses no Secret
        uses += _used(spec, key.namespace)
    if key.path not in BUILT_IN:
        uses.append(DEFINITIONS.key("", key.resource.full_name))
    return ObjectReferences(
        uid=state.uid,
        owners=tuple(state.owners),
        partner=_partner(state),
        uses=tuple(dict.fromkeys(uses)),
        claim_stems=tuple(CLAIMS.key(key.namespace, f"{template}-{key.name}-") for template in templates),
        deletes_claims="Delete" in dig(spec, "persistentVolumeClaimRetentionPolicy", of=dict).values(),
        is_readable=bool(state.object),
        is_passive=not spec or key.path in (CLAIMS.path, VOLUMES.path),
    )


def stem_of(claim: str) -> str:
    """Return the key of a claim without the number that a StatefulSet has given it."""
    return claim.rstrip(digits)


def claim_of(volume: ObjectState) -> str:
    """Return the key of the claim that a volume is, or was, bound to; "" if there is none."""
    namespace, name = (dig(volume.object, "spec", "claimRef", field, of=str) for field in ("namespace", "name"))
    return CLAIMS.key(namespace, name) if name else ""


def volume_of(claim: ObjectState) -> str:
    """Return the key of the volume that a claim is bound to; "" if there is none."""
    name = dig(claim.object, "spec", "volumeName", of=str)
    return VOLUMES.key("", name) if name else ""


def _partner(state: ObjectState) -> str:
    if state.key.path == VOLUMES.path:
        return claim_of(state)
    account = dig(state.object, "metadata", "annotations", _ACCOUNT_OF_TOKEN, of=str)
    if account and state.key.path == "secrets":
        return ACCOUNTS.key(state.key.namespace, account)
    return ""


def _used(part: Any, namespace: str, field: str = "") -> Iterator[str]:
    """Yield the keys that a part of an object names. `field` is the one that holds this part."""
    if isinstance(part, list):
        for item in part:
            yield from _used(item, namespace, field)
        return
    if resource := _RESOURCE_OF.get(field):
        name = part if isinstance(part, str) else dig(part, "name", of=str)
        if name and resource.is_namespaced:
            yield resource.key(dig(part, "namespace", of=str) or namespace, name)
        elif name:
            yield resource.key("", name)
    if isinstance(part, dict):
        for inner_field, inner in part.items():
            yield from _used(inner, namespace, inner_field)
