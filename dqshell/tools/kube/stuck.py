"""Find namespaces whose deletion does not end, and the APIServices that most often are the cause.

Before Kubernetes removes a namespace, it asks every API for objects in it. So if an APIService such as
v1beta1.metrics.k8s.io does not answer, every deleted namespace stays Terminating. The namespace then has a condition
that says that the discovery has failed, and counts as `undiscovered` here.

Any other namespace counts as stuck once its deletion has taken ten minutes. verdict.py puts the result into words for
`kube top`.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field

from .kine import Kine
from .protobuf import Object
from .resources import BUILT_IN, NAMESPACES, Resource
from .values import ValueDecoder, dig, is_being_deleted, records, seconds

_STUCK_AFTER_SECONDS = 600  # pods and volumes take their time to end, and the server of an API to start
_API_SERVICES = BUILT_IN["apiregistration.k8s.io/apiservices"]
_DISCOVERY = "NamespaceDeletionDiscoveryFailure"
_GROUP_VERSION = re.compile(r"(?<![\w./:-])([a-z0-9-]+(?:\.[a-z0-9-]+)+)/(v\d+[a-z0-9]*)\b")


@dataclass
class StuckNamespaces:
    """The namespaces that stay Terminating, by their cause."""

    undiscovered: list[str] = field(default_factory=list)  # those that wait for an API that does not answer
    others: dict[str, str] = field(default_factory=dict)  # the rest, each with what its conditions say, or ""
    apis: list[str] = field(default_factory=list)  # the names of the APIServices that do not answer


def find_stuck(kine: Kine, now: float) -> StuckNamespaces:
    """Judge the namespaces as of a time, in seconds since 1970. Raises Error."""
    stuck = StuckNamespaces()
    named = []  # APIServices that do not answer, by their own conditions or those of a namespace
    for name, namespace in _objects(kine, NAMESPACES):
        if not is_being_deleted(namespace):
            continue
        conditions = [one for one in records(namespace, "status", "conditions") if one.get("status") == "True"]
        messages = {dig(one, "type", of=str): dig(one, "message", of=str) for one in conditions}
        if _DISCOVERY in messages:
            stuck.undiscovered.append(name)
            named += [f"{version}.{group}" for group, version in _GROUP_VERSION.findall(messages[_DISCOVERY])]
        elif _is_long_ago(namespace["metadata"]["deletionTimestamp"], now):
            stuck.others[name] = "; ".join(message.rstrip(".") for message in messages.values() if message)
    available = set()  # never advise deleting one of these: the namespace's message may be out of date
    for name, service in _objects(kine, _API_SERVICES):
        for condition in records(service, "status", "conditions"):
            if condition.get("type") != "Available":
                continue
            if condition.get("status") == "True":
                available.add(name)
            elif stuck.undiscovered or _is_long_ago(condition.get("lastTransitionTime"), now):
                named.append(name)
    stuck.apis = [name for name in dict.fromkeys(named) if name not in available]
    return stuck


def _is_long_ago(stamp: object, now: float) -> bool:
    time = seconds(stamp)
    return time is not None and now - time >= _STUCK_AFTER_SECONDS


def _objects(kine: Kine, resource: Resource) -> Iterator[tuple[str, Object]]:
    """Yield the name of each object of a resource without namespaces, and the object; {} if it cannot be decoded."""
    decoder = ValueDecoder()
    for head, value in kine.with_values(kine.heads(resource.prefix)):
        yield head.name.removeprefix(resource.prefix), decoder.peek(value)
