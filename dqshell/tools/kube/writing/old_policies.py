"""Say how to set the old reclaim policies of volumes again, but only where that cannot erase data that are in use.

Before `kube delete`, `kube undelete` or `kube restore` touches a PersistentVolumeClaim, it sets the claim's volume to
the policy Retain (see volumes.py). Under the old policy, usually Delete, Kubernetes erases a volume as soon as it has
no claim. So the advice at the end of the command depends on the claim:

    the claim stays                                a kubectl command that sets the old policy
    it is being deleted, or is not back            no command: undelete the claim first
    the plan has removed it, but pods may use it   the same
    the plan has removed it, and no pod uses it    a kubectl command that lets Kubernetes erase the data

The advice follows the table as it is after the writing, because a plan may have been written only in part. Each command
also tests the phase of its volume, because it may be typed much later.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterable

from ..kine import Kine
from ..kubectl import kubectl
from .declared import POLICY
from .draft import Draft
from .pods import may_be_mounted
from .references import claim_of
from .steps import RETAIN, policy_of
from .volumes import AffectedClaims, ClaimFate, RetainedVolume, named_volumes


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
    affected = AffectedClaims(now)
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
