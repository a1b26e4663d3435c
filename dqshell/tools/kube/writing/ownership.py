"""Keep Kubernetes' garbage collector from deleting restored objects again.

The collector deletes an object whose owners are gone. It remembers the uid of a deleted owner as absent, even after
`kube undelete` or `kube restore` has brought that owner back. This does no harm until the collector examines an object
of that owner. It examines an object if it sees a reference to the object before it has seen the object itself. Each
resource has its own watch, so the order of our rows does not prevent that. Suppose that these three come back, each
owned by the one above it:

    a custom resource    is remembered as absent
    its Deployment       is examined, and deleted, if the collector sees the ReplicaSet first
    its ReplicaSet       refers to the Deployment

So the Deployment is fragile: nothing may refer to it until the collector has seen it. `defer_owners` leaves out the
revisions (ReplicaSets, ControllerRevisions) of a fragile object, because its controller makes the current revision at
once. The other objects that it owns, such as claims, must be there from the start. They are written without their
references to owners, and `adoption` adds the references some seconds later.

A custom resource that comes back together with its CustomResourceDefinition is fragile, too. Until the API server
serves that definition, the collector would take the custom resource for a missing owner.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from functools import partial

from ....wording import listed
from ..kine import Kine
from ..resources import DEFINITIONS, MAX_NAMED_OBJECTS
from .declared import REVISIONS
from .draft import Draft
from .editing import OWNERS, with_field_of
from .steps import CREATING, Group, WriteAction, WriteStep, in_order


def defer_owners(draft: Draft) -> None:
    """Drop or mark the steps whose references to their owners would come too early."""
    fragile = {step.references.uid: step for step in draft.steps.values() if _is_fragile(draft, step)}
    without_history = set()
    for name, step in list(draft.steps.items()):
        owners = [fragile[uid] for uid in step.references.owner_uids if uid in fragile]
        if not owners or step.action in (WriteAction.DELETE, WriteAction.CANCEL):
            continue
        if step.key.path in REVISIONS and owners[0].key.resource.group == "apps":
            del draft.steps[name]
            without_history.add(str(owners[0].key))
        else:
            draft.steps[name] = replace(step, defers_owners=True)
    if without_history:
        draft.warnings.append(
            "dqshell does not bring back the rollout history (the old revisions) of "
            f"{listed(sorted(without_history), MAX_NAMED_OBJECTS)}, because that history could make Kubernetes "
            "delete the workload again. Kubernetes creates the current revision by itself"
        )


def _is_fragile(draft: Draft, step: WriteStep) -> bool:
    """Whether the collector must not examine this object yet: it has an owner, or no API serves it so far."""
    if step.action not in CREATING:
        return False
    return bool(step.references.owners) or draft.action(DEFINITIONS.key("", step.key.resource.full_name)) in CREATING


def adoption(kine: Kine, written: Iterable[WriteStep]) -> list[Group]:
    """Return the steps that give these objects their owners back, if those still exist. Raises Error."""
    draft = Draft(kine)
    for step in written:
        present = draft.present(step.name)
        if present is None or present.is_terminating or present.uid != step.references.uid:
            continue  # second_look.py reports it
        if any(draft.has_owner_afterwards(step.key.namespace, owner) for owner in step.references.owners):
            edit = partial(with_field_of, path=OWNERS, other=step.new_value(present.value))
            draft.change(present, replace(present, value=edit(present.value)), edit)
    return in_order(list(draft.steps.values()))
