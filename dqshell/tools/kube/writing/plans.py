"""Turn a draft into a plan that is safe to write, for `kube delete`, `kube undelete` and `kube restore`.

A draft has the steps on Kubernetes' objects that the command asks for. `plan` adds what the running controllers make
necessary. It postpones references to owners (ownership.py), keeps volumes from being erased (volumes.py), sorts the
steps (order.py), and collects warnings (obstacles.py). The user confirms the result, and statements.py writes it.

One case takes a second plan. If the first one cancels the deletion of the namespace shop, Kubernetes goes on deleting
objects in shop until it has seen that. So the command waits, makes a new draft, and `remainder` plans to bring back
what was lost in the meantime. The same holds for a CustomResourceDefinition and its objects.
"""

from __future__ import annotations

from dataclasses import dataclass

from ..resources import BUILT_IN, CONTAINERS, NAMESPACES
from ..values import dig
from .declared import states
from .draft import Draft
from .obstacles import obstacles
from .order import Group, in_order
from .ownership import defer_owners
from .steps import WriteAction, WriteStep
from .volumes import RetainedVolume, protection

# The fields with the numbers of pods that a workload wants, and has.
_COUNTS_OF_PODS = {
    "replicasets": (("spec", "replicas"), ("status", "replicas")),
    "controllers": (("spec", "replicas"), ("status", "replicas")),
    "daemonsets": (("status", "desiredNumberScheduled"), ("status", "currentNumberScheduled")),
}


@dataclass(frozen=True)
class WritePlan:
    """What a command would write, in its order."""

    groups: list[Group]
    warnings: list[str]  # what else will happen, or will not
    erased: list[str]  # the volumes whose data Kubernetes may erase
    retained: list[RetainedVolume]  # the volumes that get Retain in place of another policy
    is_partial: bool  # something that was asked for cannot be written

    @property
    def steps(self) -> list[WriteStep]:
        return [step for group in self.groups for step in group if step.is_shown]

    @property
    def races_a_deletion(self) -> bool:
        """Whether the plan cancels the deletion of a namespace or a CustomResourceDefinition.

        A controller then goes on deleting their contents until it has seen that, so this plan cannot know all the
        objects that must come back.
        """
        return any(step.action is WriteAction.CANCEL and step.key.path in CONTAINERS for step in self.steps)


def plan(draft: Draft, may_erase: bool) -> WritePlan:
    """Protect the volumes, and sort the steps. Raises Error."""
    defer_owners(draft)
    volumes = protection(draft, may_erase)
    groups = in_order([*volumes.steps, *draft.steps.values()])
    warnings = list(dict.fromkeys([*draft.warnings, *obstacles(draft), *volumes.warnings]))
    return WritePlan(groups, warnings, volumes.erased, volumes.retained, draft.is_partial)


def remainder(first: WritePlan, draft: Draft) -> WritePlan:
    """Make the second plan, after a `first` one that `races_a_deletion`.

    It only brings objects back, so the user need not confirm again.
    """
    bringing_back = (WriteAction.CREATE, WriteAction.CANCEL)
    draft.steps = {name: step for name, step in draft.steps.items() if step.action in bringing_back}
    draft.wanted = {name: state for name, state in draft.wanted.items() if name in draft.steps}
    for step in first.steps:
        if step.action is WriteAction.CANCEL and step.key.path == NAMESPACES.path:
            _wake_controllers(draft, step.key.name)
    return plan(draft, may_erase=False)


def _wake_controllers(draft: Draft, namespace: str) -> None:
    """Write the workloads anew that have lost all their pods while the namespace was being deleted.

    Their controller was not allowed to make new ones, and does not try again. It starts afresh only with a new object.
    """
    for path, (wanted, running) in _COUNTS_OF_PODS.items():
        for workload in states(draft.kine, draft.kine.heads(f"{BUILT_IN[path].prefix}{namespace}/")):
            is_stuck = dig(workload.object, *wanted) and not dig(workload.object, *running)
            if is_stuck and not workload.is_terminating:
                draft.create(workload, workload)  # replaces the workload by itself
