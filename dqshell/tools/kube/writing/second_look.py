"""Read the objects again after a write, to see how Kubernetes' controllers have reacted.

`kube delete`, `kube undelete` and `kube restore` write their steps directly into the table `kine`, and a controller may
undo a step at once. For example, the garbage collector deletes an undeleted pod again if its owner is gone. So the
command waits for REACTION_WAIT_SECONDS, and then reads each key that has got a newer row than its own.

A step is then either undone, or still in effect. In that case it gets a remark if its object differs from what was
written, as when a controller has created a deleted object anew.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field

from ....system.module_log import ModuleLog
from ..kine import Kine
from ..object_values import dig
from .declared import CLAIMS, ObjectState
from .object_references import volume_of
from .statements import WrittenStep
from .steps import RETAIN, WriteAction, WriteStep, policy_of

_log = ModuleLog(__name__)

# k8s-dqlite looks for new rows once a second, and controllers act within another.
REACTION_WAIT_SECONDS = 3.0


@dataclass
class SecondLook:
    """What has become of the steps that were written."""

    in_effect: list[WriteStep] = field(default_factory=list)
    undone: list[WriteStep] = field(default_factory=list)
    remarks: list[str] = field(default_factory=list)  # about steps that are still in effect


def second_look(kine: Kine, done: Sequence[WrittenStep]) -> SecondLook:
    """Look at each key that has been written again since our step. Raises Error.

    A volume may have two steps: one that sets its policy to Retain, and a later one. Only the last step of a key is
    judged, and such an earlier protection counts as in effect.
    """
    last_steps = {one.step.name: one for one in done}
    rows = kine.outline(after=min(one.revision for one in done))
    rewritten = {name for id, name, _ in rows if name in last_steps and id > last_steps[name].revision}
    protections = [one for one in done if one.step.action is WriteAction.RETAIN]
    look = SecondLook(in_effect=[one.step for one in protections if one != last_steps[one.step.name]])
    for name, one in last_steps.items():
        if name not in rewritten:
            look.in_effect.append(one.step)
            continue
        present = ObjectState.of(kine.latest(name))
        if _is_undone(one.step, present):
            look.undone.append(one.step)
            continue
        look.in_effect.append(one.step)
        if present and (remark := _remark(kine, one, present)):
            look.remarks.append(f"{one.step.key} {remark}")
    _log.info("%d steps are still in effect, and Kubernetes has undone %d", len(look.in_effect), len(look.undone))
    return look


def _is_undone(step: WriteStep, present: ObjectState | None) -> bool:
    """Whether the object that a step has written is gone, is being deleted, or has been replaced or changed back."""
    if step.action is WriteAction.DELETE:
        return False
    if present is None:
        return True
    if step.action is WriteAction.RETAIN:
        return policy_of(present) != RETAIN
    is_changed_back = step.action is WriteAction.CHANGE and present.fingerprint(step.ignored) == step.seen
    return is_changed_back or present.is_terminating or present.uid != step.references.uid


def _remark(kine: Kine, done: WrittenStep, present: ObjectState) -> str:
    """Say what is notable about an object whose step is still in effect; "" if nothing is."""
    step = done.step
    if step.action is WriteAction.DELETE:
        return "has been created again"
    if step.key.path == CLAIMS.path and dig(present.object, "status", "phase") == "Lost":
        # The controller may see a claim before its volume. Then it binds them when it looks again.
        volume = ObjectState.of(kine.latest(volume_of(present)))
        if volume is None or dig(volume.object, "spec", "claimRef", "uid") not in (present.uid, None):
            return (
                "was written, but has the status Lost, because Kubernetes finds no volume for it. Pods cannot use "
                "this claim. Check with kubectl whether its volume still exists"
            )
    if step.action is not WriteAction.RETAIN and present.fingerprint(step.ignored) != done.fingerprint:
        return "was written, but another program has changed it since. Check with kubectl that it is as you want it"
    return ""
