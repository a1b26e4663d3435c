"""Turn a draft into a plan that is safe to write."""

from __future__ import annotations

from dataclasses import dataclass

from ..resources import DEFINITIONS, NAMESPACES
from .draft import Draft
from .obstacles import obstacles
from .order import Group, in_order
from .steps import Action, Step
from .volumes import protection

CONTAINERS = (NAMESPACES.path, DEFINITIONS.path)  # when one of them is deleted, a controller deletes its contents


@dataclass(frozen=True)
class WritePlan:
    """What a command would write, in its order."""

    groups: list[Group]
    warnings: list[str]  # what else will happen, or will not
    erased: list[str]  # the volumes whose data Kubernetes may erase
    later: list[str]  # how to set the old policies of volumes again
    is_partial: bool  # something that was asked for cannot be written

    @property
    def steps(self) -> list[Step]:
        return [step for group in self.groups for step, _ in group if step.is_shown]

    @property
    def races_a_deletion(self) -> bool:
        """Whether a controller goes on deleting objects until it has seen this plan, which cannot know them all."""
        return any(step.action is Action.CANCEL and step.key.path in CONTAINERS for step in self.steps)


def plan(draft: Draft, may_erase: bool) -> WritePlan:
    """Protect the volumes, and sort the steps. Raises Error."""
    volumes = protection(draft, may_erase)
    groups = in_order([*volumes.steps, *draft.steps.values()])
    warnings = list(dict.fromkeys([*draft.warnings, *obstacles(draft)]))
    return WritePlan(groups, warnings, volumes.erased, volumes.later, draft.is_partial)


def remainder(draft: Draft) -> WritePlan:
    """Plan only to bring objects back. That needs no second consent after a plan that has raced a deletion."""
    draft.steps = {name: step for name, step in draft.steps.items() if step.action in (Action.CREATE, Action.CANCEL)}
    draft.written = {name: state for name, state in draft.written.items() if name in draft.steps}
    return plan(draft, may_erase=False)
