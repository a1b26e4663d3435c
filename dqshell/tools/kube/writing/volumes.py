"""Keep Kubernetes from erasing the data of volumes because of `kube delete`, `kube undelete` or `kube restore`.

As soon as a PersistentVolume with the reclaim policy Delete or Recycle has no claim (PersistentVolumeClaim), Kubernetes
erases it. So each volume whose claim a plan may touch gets the policy Retain first. If a restore deletes the claim
shop/data, which is newer than the backup, the plan is:

    set persistentvolumes pv-7 to Retain
    delete persistentvolumeclaims shop/data

A plan can also touch a claim indirectly, through its namespace, an owner, a StatefulSet, or the last pod that uses it.
_AffectedClaims finds those cases in the draft, which has the steps that the command has chosen, by key. `draft.wanted`
has the claims and volumes as the command will write them, and `draft.to_retain` the volumes that get Retain in any
case. `object` is the decoded value of a key, and is empty if that value is encrypted or damaged.

Only a person sets the old policy again (see `policy_advice`). With --erase-volumes (`may_erase`), a volume that loses
its claim is not protected.
"""

import json
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import NamedTuple

from ....errors import Refused
from ....wording import noun_and_names
from ..ending_claims import EndingClaim, rescues
from ..kine import Kine
from ..kubectl import kubectl
from ..object_values import dig, encryption
from ..resources import MAX_NAMED_OBJECTS, NAMESPACES, ObjectKey, split
from .declared import CLAIMS, POLICY, VOLUMES, ObjectState, states
from .draft import Draft
from .object_references import claim_of, references_of, stem_of, volume_of
from .pods import may_be_mounted
from .steps import RETAIN, WriteAction, WriteStep, policy_of

_REMOVING = (WriteAction.DELETE, WriteAction.REPLACE)


class ClaimFate(Enum):
    """What becomes of a volume's claim."""

    KEEPS_CLAIM = auto()
    CLAIM_ENDS = auto()  # the claim is deleted or is being deleted, and its data may still be wanted
    LOSES_CLAIM = auto()  # the claim is gone, or goes because of the plan


class RetainedVolume(NamedTuple):
    """A volume that gets the policy Retain."""

    key: ObjectKey
    old_policy: str
    fate: ClaimFate


@dataclass
class VolumeProtection:
    """What a plan does for volumes."""

    steps: list[WriteStep] = field(default_factory=list)
    erased: list[str] = field(default_factory=list)  # the volumes left unprotected because of --erase-volumes
    retained: list[RetainedVolume] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)  # about the claims whose deletion goes on


def protection(draft: Draft, may_erase: bool) -> VolumeProtection:
    """Protect the volumes that the draft concerns. Raises Error.

    With `may_erase`, a volume that loses its claim, or whose claim ends, is left unprotected. A volume for which the
    draft has a step of its own is protected even then.

    `result.retained` has the volumes whose old policy the user may want to set again. So it leaves out those that the
    plan deletes, and those in `draft.to_retain`, which had Retain in the backup.
    """
    result = VolumeProtection()
    present = {volume.name: volume for volume in states(draft.kine, draft.kine.heads(VOLUMES.prefix))}
    written = {name: volume for name, volume in draft.wanted.items() if volume.key.path == VOLUMES.path}
    if not may_erase:
        _refuse_encrypted(draft, present, written)
    affected = _AffectedClaims(draft)
    for name, volume in (present | written).items():
        if not volume.object or not (name in draft.to_retain or affected.concerns(volume)):
            continue
        fate = affected.fate(volume)
        policy = policy_of(volume)
        if may_erase and fate is not ClaimFate.KEEPS_CLAIM and policy != RETAIN and name not in draft.steps:
            result.erased.append(volume.key.name)
            continue
        if name in present and present[name].object:
            result.steps.append(_retaining(present[name]))
        if policy != RETAIN and name not in draft.to_retain and draft.action(name) is not WriteAction.DELETE:
            result.retained.append(RetainedVolume(volume.key, policy, fate))
    protected = {step.key.name for step in result.steps}
    result.warnings = [f"{rescue.what} {rescue.advice}" for rescue in rescues(_still_ending(draft, protected))]
    return result


def _still_ending(draft: Draft, protected: set[str]) -> Iterator[EndingClaim]:
    """Yield the claims whose deletion the plan does not cancel or complete."""
    for name, claim in draft.ending_claims.items():
        namespace_ends = claim.namespace_is_terminating and NAMESPACES.key("", claim.key.namespace) not in draft.steps
        if name not in draft.steps and (claim.is_terminating or namespace_ends):
            yield replace(claim, namespace_is_terminating=namespace_ends, gets_retain=claim.volume in protected)


def _retaining(volume: ObjectState) -> WriteStep:
    """The step that sets Retain. Its size counts both values, old and new.

    A volume that has Retain already gets a step that is not shown, so that its policy is checked again at the writing.
    """
    size, is_shown = 2 * len(volume.value), policy_of(volume) != RETAIN
    references = references_of(volume)
    return WriteStep(WriteAction.RETAIN, volume.name, volume.key, references, size, volume.lease, is_shown=is_shown)


class _AffectedClaims:
    """Tells which claims the steps of a draft reach, directly or through what controllers do because of them.

    Claims and volumes are named by their keys. A *stem* is the key of a StatefulSet's claims without the number at its
    end, so the claims data-db-0 and data-db-1 have the same stem.

        _namespaces  those in which the plan does more than create objects
        _stems       those of the StatefulSets in the plan whose controller deletes claims that it no longer needs
        _used        the keys and stems that are used by the objects which the plan brings back
    """

    def __init__(self, draft: Draft) -> None:
        self._draft = draft
        self._claims = {claim.name: claim for claim in states(draft.kine, draft.kine.heads(CLAIMS.prefix))}
        steps = draft.steps.values()
        self._namespaces = {step.key.namespace for step in steps if step.action is not WriteAction.CREATE}
        self._stems = {stem for step in steps if step.references.deletes_claims for stem in step.references.claim_stems}
        returning = [step.references for step in draft.returning()]
        self._used = {name for references in returning for name in (*references.uses, *references.claim_stems)}

    def concerns(self, volume: ObjectState) -> bool:
        """Whether the plan may affect the volume or its claim. That is so in these cases:

        - The plan has a step for the volume.
        - It creates, replaces or deletes the claim or the claim's namespace, or cancels the deletion of either.
        - It has a step for the claim's StatefulSet, whose controller deletes claims.
        - The claim is gone or is being deleted, and a workload that comes back uses it.
        - The claim is being deleted, and the plan does more than create objects in its namespace.
        - The plan has a step for an owner of the claim.
        """
        draft, name = self._draft, claim_of(volume)
        if volume.name in draft.steps or draft.action(name) not in (None, WriteAction.CHANGE):
            return True
        if self._action_on_namespace(name) not in (None, WriteAction.CHANGE) or stem_of(name) in self._stems:
            return True
        claim = self._claims.get(name)
        if claim is None:
            return self._is_wanted(name)
        # A claim that is being deleted disappears with the last pod that uses it, and the plan may remove that pod.
        if (claim.key.namespace in self._namespaces or self._is_wanted(name)) and self._is_ending(claim):
            return True
        return any(owner in draft.steps for owner in self._owners(claim))

    def fate(self, volume: ObjectState) -> ClaimFate:
        """Predict whether the volume has a claim after the plan.

        If the uid in the volume's claimRef is not that of the claim, the volume belonged to an earlier claim of the
        same name, and so has lost it. A claim that is already gone counts as CLAIM_ENDS if a workload that comes back
        uses it, because the data is still wanted then.

        Kubernetes deletes a claim whose owners are all gone. If the plan itself writes that claim, the user wants it,
        so its fate is CLAIM_ENDS. Unlike LOSES_CLAIM, that never leads to advice on how to erase the volume.
        """
        draft, name = self._draft, claim_of(volume)
        claim = draft.wanted.get(name) if name in draft.steps else self._claims.get(name)
        if claim is None:
            return ClaimFate.CLAIM_ENDS if self._is_wanted(name) and name not in draft.steps else ClaimFate.LOSES_CLAIM
        if claim.uid and dig(volume.object, "spec", "claimRef", "uid", of=str) not in (claim.uid, ""):
            return ClaimFate.LOSES_CLAIM
        if self._is_ending(claim):
            return ClaimFate.CLAIM_ENDS
        if WriteAction.DELETE in (self._action_on_namespace(name), *map(draft.action, self._owners(claim))):
            return ClaimFate.LOSES_CLAIM
        if claim.owners and not any(draft.has_owner_afterwards(claim.key.namespace, owner) for owner in claim.owners):
            return ClaimFate.CLAIM_ENDS if name in draft.steps else ClaimFate.LOSES_CLAIM
        return ClaimFate.KEEPS_CLAIM

    def _is_wanted(self, claim: str) -> bool:
        """Whether a workload that comes back uses the claim."""
        return claim in self._used or stem_of(claim) in self._used

    def _is_ending(self, claim: ObjectState) -> bool:
        """Whether the claim, its namespace or an owner is being deleted, and the plan does not stop that."""
        above = (NAMESPACES.key("", claim.key.namespace), *self._owners(claim))
        untouched = (self._draft.present(name) for name in above if name not in self._draft.steps)
        return claim.is_terminating or any(state and state.is_terminating for state in untouched)

    def _action_on_namespace(self, claim: str) -> WriteAction | None:
        key = split(claim)
        return self._draft.action(NAMESPACES.key("", key.namespace)) if key else None

    def _owners(self, state: ObjectState) -> Iterator[str]:
        """Yield the keys of the owners of an object, and of their owners in turn."""
        found, waiting = {""}, [state]  # "" stands for an owner of an unknown kind
        while waiting:
            owned = waiting.pop()
            for name in {self._draft.owner_name(owned.key.namespace, owner) for owner in owned.owners} - found:
                found.add(name)
                yield name
                if owner := self._draft.present(name):
                    waiting.append(owner)


def _refuse_encrypted(draft: Draft, present: dict[str, ObjectState], written: dict[str, ObjectState]) -> None:
    """Refuse a plan that puts an encrypted volume at risk, because we can neither read nor set its policy."""
    encrypted = {name: volume for name, volume in present.items() if encryption(volume.value)}
    at_risk = {name: volume for name, volume in written.items() if encryption(volume.value)}
    for name, step in draft.steps.items():
        if encrypted and step.key.path == CLAIMS.path and step.action in _REMOVING and (claim := draft.present(name)):
            # A claim that cannot be decoded may be bound to any of the encrypted volumes.
            at_risk |= {key: one for key, one in encrypted.items() if not claim.object or key == volume_of(claim)}
    if at_risk:
        names = named_volumes([volume.key.name for volume in at_risk.values()])
        raise Refused(
            f"not done, because Kubernetes might erase the data of {names}. dqshell can neither read nor set the "
            "reclaim policy of a PersistentVolume object that is stored encrypted",
            advice="Check the policy with kubectl. If the policy is already Retain, or if you do not need the data, "
            "run the command again with --erase-volumes. Despite its name, that option erases no volume whose "
            "policy is Retain.",
        )


def named_volumes(names: list[str]) -> str:
    return f"the {noun_and_names('volume', names, MAX_NAMED_OBJECTS)}"


# How to set the old policies again.
#
# Under the old policy, usually Delete, Kubernetes erases a volume as soon as it has no claim. So a command that sets it
# is advised only where that cannot erase data that are in use:
#
#     the claim stays                                a kubectl command that sets the old policy
#     it is being deleted, or is not back            no command: undelete the claim first
#     the plan has removed it, but pods may use it   the same
#     the plan has removed it, and no pod uses it    a kubectl command that lets Kubernetes erase the data
#
# The advice follows the table as it is after the writing, because a plan may have been written only in part. Each
# command also tests the phase of its volume, because it may be typed much later.


def policy_advice(kine: Kine, volumes: Iterable[RetainedVolume]) -> list[str]:
    """Return the sentences and commands for these volumes. Raises Error.

    `planned` is what the plan expected for the claim of a volume, and `fate` is what the table shows now. An empty
    Draft serves to read that present state. Both have one of three values:

        KEEPS_CLAIM   the claim stays
        LOSES_CLAIM   the claim is gone, or goes because of the plan
        CLAIM_ENDS    the claim is deleted or is being deleted, and its data may still be wanted

    A command that erases data is offered only if the plan expected to lose the claim, and no pod may still use it.
    """
    now = Draft(kine)
    affected = _AffectedClaims(now)
    groups: dict[tuple[str, ClaimFate], list[str]] = defaultdict(list)
    for key, policy, planned in volumes:
        volume = now.present(key.resource.key("", key.name))
        if volume is None or policy_of(volume) != RETAIN:
            continue
        fate = affected.fate(volume)
        if planned is ClaimFate.LOSES_CLAIM and fate is not ClaimFate.CLAIM_ENDS:
            fate = ClaimFate.CLAIM_ENDS if may_be_mounted(now, claim_of(volume)) else ClaimFate.LOSES_CLAIM
        elif fate is not planned:
            fate = ClaimFate.CLAIM_ENDS
        groups[policy, fate].append(key.name)
    return [line for (policy, fate), names in groups.items() for line in _advice(names, policy, fate)]


def _advice(names: list[str], policy: str, fate: ClaimFate) -> list[str]:
    retained = f"The reclaim policy of {named_volumes(names)} is now Retain."
    if fate is ClaimFate.KEEPS_CLAIM:
        return [f"{retained} To change the policy back to {policy} later, run:", _command(names, policy, "Bound")]
    if fate is ClaimFate.CLAIM_ENDS:
        return [
            f"{retained} Do not change the policy back to {policy} yet. The PersistentVolumeClaim that used the data "
            "is deleted or is being deleted, so Kubernetes would erase the data, even if pods still use them. To go "
            "on using the data, undelete the claim first."
        ]
    what = f"The data stay in {named_volumes(names)}, without a claim. If you want to erase them, run:"
    return [what, _command(names, policy, "Released")]


def _command(names: list[str], policy: str, phase: str) -> str:
    patch = [
        {"op": "test", "path": "/status/phase", "value": phase},
        {"op": "replace", "path": "/" + "/".join(POLICY), "value": policy},
    ]
    text = json.dumps(patch, separators=(",", ":"))
    return "  " + kubectl("patch", "pv", *names, "--type=json", "-p", text)
