"""Find namespaces whose deletion does not end, and the APIServices that most often are the cause.

Before Kubernetes removes a namespace, it asks every API for objects in it. So if an APIService such as
v1beta1.metrics.k8s.io does not answer, every deleted namespace stays Terminating. The namespace then has a condition
that says that the discovery has failed, and counts as `undiscovered` here.

Any other namespace counts as stuck once its deletion has taken ten minutes. `kube top` reports both kinds.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice

from ...shell_command import shell_command
from ...wording import listed
from .ending_claims import objects_of
from .kine import Query
from .kubectl import kubectl
from .resources import BUILT_IN, NAMESPACES
from .stall import Cause
from .values import dig, is_being_deleted, records, seconds

_STUCK_AFTER_SECONDS = 600  # pods and volumes take their time to end, and the server of an API to start
_MAX_NAMES = 3  # in one finding; so many namespaces also get a finding of their own
_API_SERVICES = BUILT_IN["apiregistration.k8s.io/apiservices"]
_DISCOVERY = "NamespaceDeletionDiscoveryFailure"


def stuck_namespaces(query: Query, now: float) -> Iterator[Cause]:
    """Judge the namespaces as of a time, in seconds since 1970. Raises Error."""
    undiscovered = []
    others = {}  # the other stuck namespaces, each with what its conditions say, or ""
    for key, namespace in objects_of(query, NAMESPACES):
        if not is_being_deleted(namespace):
            continue
        conditions = [one for one in records(namespace, "status", "conditions") if one.get("status") == "True"]
        messages = {dig(one, "type", of=str): dig(one, "message", of=str) for one in conditions}
        if _DISCOVERY in messages:
            undiscovered.append(key.name)
        elif _is_long_ago(namespace["metadata"]["deletionTimestamp"], now):
            others[key.name] = "; ".join(message.rstrip(".") for message in messages.values() if message)
    apis = list(_unavailable_apis(query, now, is_blocking=bool(undiscovered)))
    if undiscovered or apis:
        yield _cause_for_apis(apis, undiscovered)
    for name, reason in islice(others.items(), _MAX_NAMES):
        yield Cause(
            f"The namespace {name} stays Terminating. {reason or 'Its conditions give no reason'}.",
            "An object with a finalizer waits for the controller that has set the finalizer, so check that this "
            "controller runs. Do not remove the namespace by force, because kubectl could not change the objects "
            "that are left in it. To list these objects:",
            shell_command("dqshell", "kube", "get", "-n", name),
        )
    if len(others) > _MAX_NAMES:
        yield Cause(f"These namespaces stay Terminating, too: {listed(list(others)[_MAX_NAMES:], 10)}.")


def _unavailable_apis(query: Query, now: float, is_blocking: bool) -> Iterator[str]:
    """Yield the APIServices that do not answer. A short outage counts only if it `is_blocking` a namespace.

    A namespace's condition also names APIs, but may be out of date, so it is no reason to advise deleting one.
    """
    for key, service in objects_of(query, _API_SERVICES):
        for condition in records(service, "status", "conditions"):
            is_unavailable = condition.get("type") == "Available" and condition.get("status") != "True"
            if is_unavailable and (is_blocking or _is_long_ago(condition.get("lastTransitionTime"), now)):
                yield key.name


def _cause_for_apis(apis: list[str], namespaces: list[str]) -> Cause:
    """`apis` is empty if no APIService is known to be unavailable now, although the `namespaces` still wait."""
    finding = "A deleted namespace stays Terminating until every API has answered."
    if namespaces:
        finding += f" These namespaces wait for an API that was unavailable: {listed(namespaces, _MAX_NAMES)}."
    cure = "Do not remove a namespace by force. Repair the service behind the API."
    if not apis:
        return Cause(finding, f"{cure} To see which APIService is unavailable:", kubectl("get", "apiservices"))
    finding = f"These APIServices are unavailable: {listed(apis, _MAX_NAMES)}. {finding}"
    command = kubectl("delete", "apiservice", "--", *apis)
    return Cause(finding, f"{cure} If that service is gone for good, delete its APIService:", command)


def _is_long_ago(stamp: object, now: float) -> bool:
    time = seconds(stamp)
    return time is not None and now - time >= _STUCK_AFTER_SECONDS
