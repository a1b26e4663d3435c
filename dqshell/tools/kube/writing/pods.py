"""Find the pods that use a PersistentVolumeClaim, and those that the user must delete after a plan.

A plan, the steps that `kube restore` or `kube undelete` writes, leaves pods to their controllers. In two cases that is
not enough, so the plan gets a warning that names the pods to delete:

    a claim is replaced by one with another volume     running pods keep the old volume
    a StatefulSet is set back to an earlier spec       it does not replace a pod that is not ready

If such a pod is all that keeps a deleted claim and its data, the warning says so, and gives no command.
Failures raise Error.
"""

from collections.abc import Iterator

from ....wording import listed, plural
from ..kubectl import kubectl
from ..object_values import dig, records
from ..resources import split
from .declared import PODS, ObjectState, states
from .draft import Draft
from .object_references import references_of


def _pods(draft: Draft, namespace: str) -> Iterator[ObjectState]:
    """Yield the pods that the plan leaves as they are."""
    heads = draft.kine.heads(f"{PODS.prefix}{namespace}/")
    return states(draft.kine, (head for head in heads if head.name not in draft.steps))


def may_be_mounted(draft: Draft, claim: str) -> bool:
    """Whether some pod may use the claim with this key. A pod that cannot be decoded counts as using it."""
    key = split(claim)
    if key is None:
        return False
    return any(not pod.object or claim in references_of(pod).uses for pod in _pods(draft, key.namespace))


def pods_with_other_volume(draft: Draft, claim: ObjectState) -> Iterator[str]:
    """Yield a warning if pods have mounted the claim that this one replaces."""
    if pods := [pod for pod in _pods(draft, claim.key.namespace) if claim.name in references_of(pod).uses]:
        yield f"running pods keep the current volume of {claim.key} until they are recreated. {_deleting(draft, pods)}"


def stuck_pods(draft: Draft, wanted: ObjectState) -> Iterator[str]:
    """Yield a warning if a StatefulSet that is set back to `wanted` will wait for a pod of another revision.

    A revision is here a version of the StatefulSet's pod template. There is no warning for a StatefulSet with rolling
    updates and the podManagementPolicy Parallel.
    """
    spec, revision = dig(wanted.object, "spec"), dig(wanted.object, "status", "updateRevision")
    is_rolling = dig(spec, "updateStrategy", "type") != "OnDelete"
    if not revision or (is_rolling and dig(spec, "podManagementPolicy") == "Parallel"):
        return
    own = (pod for pod in _pods(draft, wanted.key.namespace) if pod.controller.get("uid") == wanted.uid)
    if pods := [pod for pod in own if _is_stuck(pod, revision)]:
        yield (
            f"{wanted.key} will wait for a pod that is not ready, and will not replace that pod by itself. "
            f"{_deleting(draft, pods)}"
        )


def _is_stuck(pod: ObjectState, wanted_revision: str) -> bool:
    """Whether a pod is of another revision and is not ready. A pod that is being deleted does not count."""
    if pod.is_terminating or dig(pod.object, "metadata", "labels", "controller-revision-hash") == wanted_revision:
        return False
    conditions = records(pod.object, "status", "conditions")
    return not any((one.get("type"), one.get("status")) == ("Ready", "True") for one in conditions)


def _deleting(draft: Draft, pods: list[ObjectState]) -> str:
    """Return the advice on how to delete these pods.

    The user may decline the plan and still run the command, so the command is given only if it is safe without the
    plan. It is unsafe if a pod is all that keeps a claim which is being deleted, and whose data would then be erased.
    """
    names = [pod.key.name for pod in pods]
    used = {name for pod in pods for name in references_of(pod).uses}
    if held := [claim.key.name for name, claim in draft.ending_claims.items() if name in used and claim.loses_data]:
        return (
            f"Delete the {plural(len(names), 'pod')} {listed(names)} only after the data of the "
            f"{plural(len(held), 'claim')} {listed(held)} are safe. A deletion now would erase the data"
        )
    # kubectl waits until the name is gone, which it may never see if a StatefulSet is quick to use the name again.
    delete = kubectl("delete", "pod", *names, "-n", pods[0].key.namespace, "--wait=false")
    return f"After this command has finished, run:\n  {delete}"
