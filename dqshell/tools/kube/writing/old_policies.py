"""Say how to set the old reclaim policies of volumes again, but only where that cannot erase data that are in use.

Before `kube delete`, `kube undelete` or `kube restore` touches a PersistentVolumeClaim, it sets the claim's volume to
the policy Retain (see volumes.py). Under the old policy, usually Delete, Kubernetes erases a volume as soon as it has
no claim. So the advice at the end of the command depends on the claim:

    the claim stays                                a kubectl command that sets the old policy
    it is being deleted, or is not back            no command: undelete the claim first
    the plan has removed it, but pods may use it   no command
    the plan has removed it, and no pod uses it    a kubectl command that lets Kubernetes erase the data

The advice follows the table as it is after the writing, because a plan may have been written only in part. Each command
also tests the phase of its volume, because it may be typed much later.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterable
from enum import Enum, auto

from ..kine import Kine
from ..kubectl import kubectl
from .declared import POLICY
from .draft import Draft
from .pods import may_be_mounted
from .references import claim_of
from .steps import RETAIN, policy_of
from .volumes import AffectedClaims, ClaimFate, RetainedVolume, named_volumes


class _Use(Enum):
    BOUND = auto()  # the volume's claim stays
    ENDING = auto()  # its claim is being deleted, or is not back
    MOUNTED = auto()  # the plan has removed its claim, but pods may still use it
    UNUSED = auto()  # the plan has removed its claim, and no pod uses it


def policy_advice(kine: Kine, volumes: Iterable[RetainedVolume]) -> list[str]:
    """Return the sentences and commands for these volumes. Raises Error.

    `planned` is what the plan expected for the claim of a volume, and `fate` is what the table shows now. An empty
    Draft serves to read that present state. Both have one of three values:

        KEEPS_CLAIM   the claim stays
        LOSES_CLAIM   the claim is gone, or goes because of the plan
        CLAIM_ENDS    somebody else has deleted the claim, and it may still be wanted

    A command that erases data is offered only if the plan expected to lose the claim.
    """
    now = Draft(kine)
    affected = AffectedClaims(now)
    groups: dict[tuple[str, _Use], list[str]] = defaultdict(list)
    for key, policy, planned in volumes:
        volume = now.present(key.resource.key("", key.name))
        if volume is None or policy_of(volume) != RETAIN:
            continue
        fate = affected.fate(volume)
        if planned is ClaimFate.KEEPS_CLAIM and fate is ClaimFate.KEEPS_CLAIM:
            use = _Use.BOUND
        elif planned is not ClaimFate.LOSES_CLAIM or fate is ClaimFate.CLAIM_ENDS:
            use = _Use.ENDING
        elif may_be_mounted(now, claim_of(volume)):
            use = _Use.MOUNTED
        else:
            use = _Use.UNUSED
        groups[policy, use].append(key.name)
    return [line for (policy, use), names in groups.items() for line in _advice(names, policy, use)]


def _advice(names: list[str], policy: str, use: _Use) -> list[str]:
    retained = f"The reclaim policy of {named_volumes(names)} is now Retain."
    if use is _Use.BOUND:
        return [f"{retained} To change the policy back to {policy} later, run:", _command(names, policy, "Bound")]
    if use is _Use.ENDING:
        return [
            f"{retained} Do not change the policy back to {policy} yet. The PersistentVolumeClaim that used the data "
            "is deleted or is being deleted, so Kubernetes would erase the data. Undelete the claim first."
        ]
    if use is _Use.MOUNTED:
        return [
            f"{retained} The data are kept, but no longer have a PersistentVolumeClaim. Existing pods may still be "
            f"using them. Do not change the policy back to {policy} while those pods run, because Kubernetes would "
            "erase the data."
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
