"""Turn a draft into a plan that is safe to write, for `kube delete`, `kube undelete` and `kube restore`.

A draft has the steps on Kubernetes' objects that the command asks for. `plan` adds what the running controllers make
necessary. It postpones references to owners, keeps volumes from being erased (volumes.py), sorts the steps (steps.py),
and collects warnings. The user confirms the result, and statements.py writes it.

One case takes a second plan. If the first one cancels the deletion of the namespace shop, Kubernetes goes on deleting
objects in shop until it has seen that. So the command waits, makes a new draft, and `remainder` plans to bring back
what was lost in the meantime. The same holds for a CustomResourceDefinition and its objects.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from functools import partial

from ....shell_command import shell_command
from ....wording import listed, plural
from ..kine import Kine
from ..object_values import dig, job_has_finished, peek, records
from ..protobuf import Object
from ..resources import BUILT_IN, CONTAINERS, DEFINITIONS, MAX_NAMED_OBJECTS, NAMESPACES, SERVICES, ObjectKey, split
from ..stalled_watch import stalled_watch
from .declared import CLAIMS, REVISIONS, VOLUMES, ObjectState, states
from .draft import Draft
from .editing import OWNERS, with_field_of
from .object_references import claim_of, volume_of
from .pods import pods_with_other_volume
from .steps import CREATING, RETAIN, Group, WriteAction, WriteStep, in_order, policy_of
from .volumes import RetainedVolume, named_volumes, protection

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
    _defer_owners(draft)
    volumes = protection(draft, may_erase)
    groups = in_order([*volumes.steps, *draft.steps.values()])
    warnings = list(dict.fromkeys([*draft.warnings, *_obstacles(draft), *volumes.warnings]))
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


# How to keep Kubernetes' garbage collector from deleting restored objects again.
#
# The collector deletes an object whose owners are gone. It remembers the uid of a deleted owner as absent, even after
# `kube undelete` or `kube restore` has brought that owner back. This does no harm until the collector examines an
# object of that owner. It examines an object if it sees a reference to the object before it has seen the object itself.
# Each resource has its own watch, so the order of our rows does not prevent that. Suppose that these three come back,
# each owned by the one above it:
#
#     a custom resource    is remembered as absent
#     its Deployment       is examined, and deleted, if the collector sees the ReplicaSet first
#     its ReplicaSet       refers to the Deployment
#
# So the Deployment is fragile: nothing may refer to it until the collector has seen it. `_defer_owners` leaves out the
# revisions (ReplicaSets, ControllerRevisions) of a fragile object, because its controller makes the current revision at
# once. The other objects that it owns, such as claims, must be there from the start. They are written without their
# references to owners, and `adoption` adds the references some seconds later.
#
# A custom resource that comes back together with its CustomResourceDefinition is fragile, too. Until the API server
# serves that definition, the collector would take the custom resource for a missing owner.


def _defer_owners(draft: Draft) -> None:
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


# Warnings. No API server checks a plan, so these name the steps that Kubernetes' admission control would have refused,
# and say how controllers will react. None stops the plan. For example:
#
#     an object comes back without its owner         the garbage collector will delete it again
#     a claim's volume is bound to another claim     the claim will be Lost
#     a Job comes back unfinished                    it will run again
#     a Service comes back                           another Service may have its address or node port by now
#
# `draft.present(name)` is an object as it is now, and `draft.afterwards(name)` as it will be after the plan.
# `draft.wanted` has the claims, volumes and Services that the plan writes.


def _obstacles(draft: Draft) -> Iterator[str]:
    """Yield the warnings about a plan. Raises Error.

    The first is about a stall: a watch or a controller manager that has stopped, so that Kubernetes does not react to
    changes.
    """
    if stall := stalled_watch(draft.kine):
        yield f"{stall.what} Until that is repaired, this plan will not take its full effect. {stall.advice}"
    for step in draft.steps.values():
        if step.action not in (WriteAction.DELETE, WriteAction.CHANGE):
            yield from _missing_parents(draft, step)
    for name, state in draft.wanted.items():
        if state.key.path == CLAIMS.path and draft.action(name) is not WriteAction.CHANGE:
            yield from _of_claim(draft, state)
    yield from _of_volumes(draft, [state for state in draft.wanted.values() if state.key.path == VOLUMES.path])
    yield from _of_jobs(draft)
    services = [state for state in draft.wanted.values() if state.key.path == SERVICES.path]
    if services:
        yield from _of_services(draft, services)


def _missing_parents(draft: Draft, step: WriteStep) -> Iterator[str]:
    """Warn if an object comes back without any of its owners, or without its CustomResourceDefinition.

    Only a resource with a group in its path, such as cert-manager.io/issuers, can need a definition. If the definition
    is gone, the catalog knows no `kind` for that path.
    """
    key, owners = step.key, step.references.owners
    if owners and not any(draft.has_owner_afterwards(key.namespace, owner) for owner in owners):
        owner = f"{owners[0].get('kind')} {owners[0].get('name')}"
        advice = "Undelete the owner first"
        name = draft.owner_name(key.namespace, owners[0])
        if draft.present(name) is None and (owner_key := split(name)):
            advice += f":\n  {shell_command('dqshell', 'kube', 'undelete', *owner_key.words)}"
        yield f"Kubernetes will delete {key} again, because its owner {owner} is gone. {advice}"
    lacks_definition = "/" in key.path and not draft.catalog.at(key.path).kind
    if lacks_definition and DEFINITIONS.key("", key.resource.full_name) not in draft.steps:
        yield f"Kubernetes cannot serve {key} until its CustomResourceDefinition {key.resource.name} is back"


def _of_claim(draft: Draft, claim: ObjectState) -> Iterator[str]:
    """Warn of what is wrong with the volume of a claim that comes back.

    The volume may be deleted, bound to another claim, or released and perhaps erased. If the claim replaces one that
    has another volume, there is also a warning about the pods that keep using that volume.
    """
    name = volume_of(claim)
    if not name:
        return
    volume, shown = draft.afterwards(name), name.removeprefix(VOLUMES.prefix)
    if volume is None:
        yield (
            f"{claim.key} comes back without its volume {shown!r}, which has been deleted. Kubernetes may have erased "
            "the data, so check the storage"
        )
    elif dig(volume.object, "spec", "claimRef", "uid", of=str) not in (claim.uid, ""):
        yield f"{claim.key} will have the status Lost, because its volume {shown!r} is bound to another claim"
    elif draft.action(name) is not WriteAction.CREATE and _is_being_erased(volume):  # for CREATE, see `_of_volumes`
        yield f"the volume {shown!r} has already been released, so Kubernetes may have erased its data"
    replaced = draft.present(claim.name) if draft.action(claim.name) is WriteAction.REPLACE else None
    if replaced and volume_of(replaced) != name:
        yield from pods_with_other_volume(draft, claim)


def _is_being_erased(volume: ObjectState) -> bool:
    return policy_of(volume) != RETAIN and dig(volume.object, "status", "phase") in ("Released", "Failed")


def _of_jobs(draft: Draft) -> Iterator[str]:
    jobs = [step for step in draft.steps.values() if step.key.path == "jobs" and step.action in CREATING]
    if names := [str(step.key) for step in jobs if _will_run(peek(step.new_value(b"")))]:
        yield (
            "a Job that comes back unfinished will run again, even if it has finished since: "
            f"{listed(names, MAX_NAMED_OBJECTS)}"
        )


def _will_run(job: Object) -> bool:
    return bool(job) and not (dig(job, "spec", "suspend") or job_has_finished(job))


def _of_volumes(draft: Draft, volumes: list[ObjectState]) -> Iterator[str]:
    created = [volume for volume in volumes if draft.action(volume.name) is WriteAction.CREATE]
    if names := [volume.key.name for volume in created if policy_of(volume) != RETAIN and claim_of(volume)]:
        yield (
            f"this brings back only the record of {named_volumes(names)}. If Kubernetes has already erased the data "
            "on the storage, the data do not come back"
        )
    if names := [volume.key.name for volume in volumes if draft.action(volume.name) is WriteAction.REPLACE]:
        yield f"this replaces {named_volumes(names)}. The current data stay on the storage until you remove them"


def _of_services(draft: Draft, services: list[ObjectState]) -> Iterator[str]:
    """Warn if the Services that are written collide with others.

    `taken` has the addresses and node ports of the Services that the plan leaves alone. `reserved` has the node ports
    of all present Services.
    """
    taken: dict[str, ObjectKey] = {}
    reserved: set[int] = set()
    for present in states(draft.kine, draft.kine.heads(SERVICES.prefix)):
        reserved.update(_node_ports(present.object))
        if present.name not in draft.steps:
            taken.update(dict.fromkeys(_addresses(present.object), present.key))
    ports: list[str] = []
    for service in services:
        for address in _addresses(service.object):
            if address in taken:
                ours, other = service.key, taken[address]
                yield (
                    f"the Service {ours.namespace}/{ours.name} gets {address}, which the Service "
                    f"{other.namespace}/{other.name} now uses. The two conflict until you recreate one of them "
                    f"without {address}"
                )
        ports += [str(port) for port in _node_ports(service.object) if port not in reserved]
    if ports:
        yield (
            f"Kubernetes takes some minutes to reserve the node {plural(len(ports), 'port')} "
            f"{listed(ports, MAX_NAMED_OBJECTS)} again. Avoid creating Services with node ports until then, because "
            "a new Service may get the same port"
        )


def _node_ports(service: Object) -> list[int]:
    ports = [dig(port, "nodePort", of=int) for port in records(service, "spec", "ports")]
    ports.append(dig(service, "spec", "healthCheckNodePort", of=int))
    return [port for port in dict.fromkeys(ports) if port]


def _addresses(service: Object) -> list[str]:
    """Name the addresses and node ports of a Service, which no other Service may have."""
    addresses = [f"the address {ip}" for ip in dig(service, "spec", "clusterIPs", of=list) if ip != "None"]
    return addresses + [f"the node port {port}" for port in _node_ports(service)]
