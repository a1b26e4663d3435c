"""Keep Kubernetes from erasing data.

As soon as a volume with the policy Delete or Recycle has no claim, Kubernetes erases it. So each volume whose claim a
plan may touch gets the policy Retain first. Only a person sets the old policy again.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field

from ...errors import Refused
from ...system.shell_command import shell_command
from ...wording import listed, plural
from ..resources import NAMESPACES, split
from ..values import dig, encryption
from .declared import CLAIMS, POLICY, VOLUMES, ObjectState, states
from .draft import Draft
from .references import claim_of, references_of, stem_of, volume_of
from .steps import RETAIN, Action, Step, policy_of

_NAMED = 10  # volumes in a sentence
_REMOVING = (Action.DELETE, Action.REPLACE)


@dataclass
class Protection:
    """What a plan does for volumes."""

    steps: list[Step] = field(default_factory=list)
    erased: list[str] = field(default_factory=list)  # the volumes that the user has given up
    later: list[str] = field(default_factory=list)  # sentences and commands for setting the old policies again


def protection(draft: Draft, may_erase: bool) -> Protection:
    """Protect the volumes that the draft concerns. With `may_erase`, only those that keep their claim. Raises Error."""
    result = Protection()
    present = {volume.name: volume for volume in states(draft.kine, draft.kine.heads(VOLUMES.prefix))}
    written = {name: volume for name, volume in draft.written.items() if volume.key.path == VOLUMES.path}
    if not may_erase:
        _refuse_encrypted(draft, present, written)
    reach = _Reach(draft)
    old_policies: dict[tuple[str, bool], list[str]] = defaultdict(list)  # by policy, and whether they keep their claim
    for name, volume in (present | written).items():
        if not volume.object or not (name in draft.to_retain or reach.concerns(volume)):
            continue
        keeps_claim = reach.keeps_claim(volume)
        policy = policy_of(volume)
        if may_erase and not keeps_claim and policy != RETAIN and name not in draft.steps:
            result.erased.append(volume.key.name)
            continue
        if name in present and present[name].object:
            result.steps.append(_retaining(present[name]))
        if policy != RETAIN and name not in draft.to_retain and draft.action(name) is not Action.DELETE:
            old_policies[policy, keeps_claim].append(volume.key.name)
    for (policy, keeps_claim), names in old_policies.items():
        result.later += _setting_again(names, policy, keeps_claim)
    return result


def _retaining(volume: ObjectState) -> Step:
    size, is_shown = 2 * len(volume.value), policy_of(volume) != RETAIN
    return Step(Action.RETAIN, volume.name, volume.key, references_of(volume), size, volume.lease, is_shown=is_shown)


class _Reach:
    """Tells which claims the steps of a draft reach, directly or through what controllers do because of them."""

    def __init__(self, draft: Draft) -> None:
        self._draft = draft
        self._claims = {claim.name: claim for claim in states(draft.kine, draft.kine.heads(CLAIMS.prefix))}
        steps = draft.steps.values()
        self._namespaces = {step.key.namespace for step in steps if step.action is not Action.CREATE}
        self._stems = {stem for step in steps if step.references.deletes_claims for stem in step.references.claim_stems}

    def concerns(self, volume: ObjectState) -> bool:
        draft, name = self._draft, claim_of(volume)
        if volume.name in draft.steps or draft.action(name) not in (None, Action.CHANGE):
            return True
        if self._action_on_namespace(name) not in (None, Action.CHANGE) or stem_of(name) in self._stems:
            return True
        claim = self._claims.get(name)
        if claim is None:
            return False
        if claim.is_terminating and claim.key.namespace in self._namespaces:
            return True  # it ends with the last pod that uses it
        return any(owner in draft.steps for owner in self._owners(claim))

    def keeps_claim(self, volume: ObjectState) -> bool:
        """Whether the volume will be bound to a claim that nothing is about to delete."""
        draft, name = self._draft, claim_of(volume)
        claim = draft.written.get(name) if name in draft.steps else self._claims.get(name)
        if claim is None or claim.is_terminating or self._action_on_namespace(name) is Action.DELETE:
            return False
        if any(draft.action(owner) is Action.DELETE for owner in self._owners(claim)):
            return False
        if claim.owners and not any(draft.has_owner_afterwards(claim.key.namespace, owner) for owner in claim.owners):
            return False
        return not claim.uid or dig(volume.object, "spec", "claimRef", "uid", of=str) in (claim.uid, "")

    def _action_on_namespace(self, claim: str) -> Action | None:
        key = split(claim)
        return self._draft.action(NAMESPACES.key("", key.namespace)) if key else None

    def _owners(self, state: ObjectState) -> Iterator[str]:
        """Yield the keys of the owners of an object, and of their owners in turn."""
        found, waiting = {""}, [state]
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
            # An encrypted claim may be bound to any of them.
            at_risk |= {key: one for key, one in encrypted.items() if not claim.object or key == volume_of(claim)}
    if at_risk:
        names = named_volumes([volume.key.name for volume in at_risk.values()])
        raise Refused(
            f"the policy of {names} is encrypted, so dqshell cannot keep Kubernetes from erasing the data",
            advice="If the policy is Retain, or the data may be erased, use --erase-volumes.",
        )


def named_volumes(names: list[str]) -> str:
    return f"the {plural(len(names), 'volume')} {listed(names, _NAMED)}"


def _setting_again(names: list[str], policy: str, keeps_claim: bool) -> list[str]:
    patch = [{"op": "replace", "path": "/" + "/".join(POLICY), "value": policy}]
    if keeps_claim:
        # With this test, the command does nothing to a volume that has no claim after all.
        patch.insert(0, {"op": "test", "path": "/status/phase", "value": "Bound"})
        what = f"Retain remains the reclaim policy of {named_volumes(names)}. To set {policy} again later, run:"
    else:
        what = f"The data stay in {named_volumes(names)}, without a claim. If you want to erase them, run:"
    command = shell_command(
        "kubectl", "patch", "pv", *names, "--type=json", "-p", json.dumps(patch, separators=(",", ":"))
    )
    return [what, f"  {command}"]
