"""Say in words why Kubernetes is stuck, or its database large or busy, and what to do.

This is the conclusion of `kube top`. usage.py has measured Kubernetes' table `kine`, and current_values.py has checked
its values. `judge` compares their numbers with the thresholds below, and adds the checks of stalled_watch.py and
ending_claims.py. Each problem becomes a Cause, which has a finding, a cure, and perhaps a command:

    pods shop/web-1 cannot be decoded: it is cut off. One damaged value makes every list of pods fail.
    If kubectl cannot read it either:
      dqshell kube delete pods web-1 -n shop

The verdict also lists what was checked and what could not be, so that "no problems" claims no more than is known.
"""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice
from time import time

from ...shell_command import shell_command
from ...wording import counted, listed, readable_size
from .current_values import ValueFindings
from .ending_claims import ending_claims, objects_of, rescues
from .kine import Kine
from .kubectl import kubectl
from .object_values import dig, is_being_deleted, records, seconds
from .resources import BUILT_IN, MAX_NAMED_OBJECTS, NAMESPACES, split
from .stalled_watch import NO_MANAGER, Cause, LeaseActivity, lease_activity, stalled_watch
from .usage import DELETIONS, UNNAMED, Usage

MAX_SINGLE_FINDINGS = 3  # undecodable values that get a finding each

_BUSY_WRITES_PER_SECOND = 20.0  # writes a second; an idle control plane makes about one
_LARGE_DATABASE_BYTES = 50_000_000  # each node holds the database in memory, and writes all of it with each snapshot
_HOT_KEY_ROWS = 500
_NOTABLE_FINISHED_PODS = 2_000
_NOTABLE_OBJECTS_PER_RESOURCE = 10_000

_STUCK_AFTER_SECONDS = 600  # pods and volumes take their time to end, and the server of an API to start
_MAX_NAMES = 3  # in one finding; so many namespaces also get a finding of their own
_API_SERVICES = BUILT_IN["apiregistration.k8s.io/apiservices"]
_DISCOVERY = "NamespaceDeletionDiscoveryFailure"


@dataclass(frozen=True)
class KubeVerdict:
    """The findings, the most urgent one first; what was looked at; and what could not be, with the reason."""

    causes: list[Cause]
    checked: list[str]
    unchecked: list[str]

    @property
    def findings(self) -> list[Cause]:
        """The causes, or else a sentence that there are none."""
        return self.causes or [Cause(f"No problems were found in these checks: {listed(self.checked)}.")]


def judge(kine: Kine, usage: Usage, values: ValueFindings, is_running: bool) -> KubeVerdict:
    """Run the remaining checks, and list the causes. Raises Error.

    `is_running` says that the table is that of a cluster, not of a file.

    A "claim" is a PersistentVolumeClaim. If one is being deleted, its volume may be erased when its last pod ends, and
    `rescues` says how to prevent that. Kubernetes renews its leases all the time, so their last renewal (`leases.time`)
    shows whether it still runs, and serves as the present time of the data.
    """
    has_revisions = bool(usage.compaction.revision)  # a backup of `microk8s dbctl` has none
    leases = lease_activity(kine)
    silence = leases.silence(time()) if is_running else None
    stall = stalled_watch(kine) if has_revisions else None
    causes = [
        # These come first, because the cure of another finding may end a claim's last pod.
        *rescues(ending_claims(kine).found.values()),
        *filter(None, [silence, stall]),
        *_damage(values),
        *_stuck_namespaces(kine, leases.time or time()),
        *_clear_text(values),
        *_too_many_objects(usage, values),
        *_compaction(usage),
        *_load(usage),
        *_size(usage),
    ]
    return KubeVerdict(causes, *_scope(usage, values, leases))


def _scope(usage: Usage, values: ValueFindings, leases: LeaseActivity) -> tuple[list[str], list[str]]:
    """What was checked, and what was not."""
    checked, unchecked = ["database size", "object counts"], []
    if not usage.compaction.revision:
        unchecked.append("compaction, and whether Kubernetes reacts to changes: this backup has no revisions")
    elif leases.has_manager:
        checked += ["compaction", "controller activity"]
    else:
        checked.append("compaction")
        unchecked.append(NO_MANAGER)
    if usage.rate is not None:
        checked.append("write rate")
    checked += ["pending deletions of PersistentVolumeClaims", "stuck namespaces", "APIServices"]
    if encrypted := values.encrypted.total():
        checked.append("completeness of encryption")
        unchecked.append(f"{counted(encrypted, 'encrypted value')}, which only the API server can read")
    checked.append(f"readability of {counted(values.checked - encrypted, 'value')}")
    return checked, unchecked


def _kube(*words: str) -> str:
    return shell_command("dqshell", "kube", *words)


def _damage(values: ValueFindings) -> Iterator[Cause]:
    for key, why in islice(values.undecodable.items(), MAX_SINGLE_FINDINGS):
        yield Cause(
            f"{key} cannot be decoded: {why}. One damaged value makes every list of {key.resource.name} fail.",
            "If kubectl cannot read this object either, delete it:",
            _kube("delete", *key.words),
        )
    if len(values.undecodable) > MAX_SINGLE_FINDINGS:
        yield Cause(f"{len(values.undecodable):,} values cannot be decoded in all.")


def _clear_text(values: ValueFindings) -> Iterator[Cause]:
    elsewhere = (
        "Rotate the credentials in these objects, because the clear text can also remain in free pages, the raft log, "
        "snapshots and backups."
    )
    for name, keys in values.clear_text.items():
        objects = listed([str(split(key) or key) for key in keys], MAX_NAMED_OBJECTS)
        finding = (
            f"Encryption is on for {name}, but the current or an earlier value of these objects is still stored in "
            f"clear text: {objects}."
        )
        if any(keys.values()):  # compaction will not remove it
            # `kubectl replace`, which Kubernetes' manual advises, writes nothing if the value is encrypted already.
            annotate = ("annotate", name, "--all", "-A", "--overwrite")
            yield Cause(
                finding,
                f"{elsewhere} To remove the clear text from the table, run this line once, and wait for compaction:",
                f"{kubectl(*annotate, 'rewritten=yes')} && {kubectl(*annotate, 'rewritten-')}",
            )
        elif keys:
            yield Cause(finding, f"Compaction removes the clear text from the table within minutes. {elsewhere}")


def _too_many_objects(usage: Usage, values: ValueFindings) -> Iterator[Cause]:
    """Objects that do harm by their number, even if they are small: each list reads them all, and may time out."""
    finished, events = values.finished, values.events
    if finished.total() >= _NOTABLE_FINISHED_PODS:
        words, place = _where(finished)
        selector = "status.phase!=Pending,status.phase!=Running,status.phase!=Unknown"
        yield Cause(
            f"{finished.total():,} pods have finished and were never deleted, {place}. "
            "They slow down every list of pods, until it fails.",
            "Give Jobs a ttlSecondsAfterFinished, or have the program that makes the pods remove them. "
            "To delete them now, with their logs:",
            kubectl("delete", "pods", *words, "--wait=false", "--field-selector", selector),
        )
    if events.total() >= _NOTABLE_OBJECTS_PER_RESOURCE:
        words, place = _where(events)
        yield Cause(
            f"There are {events.total():,} events, {place}. They slow down lists, and each costs two writes.",
            "Fix what they report, or they come back. They expire after the API server's --event-ttl, which begins "
            "anew whenever k8s-dqlite starts. To delete them now:",
            kubectl("delete", "events", "--all", *words, "--wait=false"),
        )
    if usage.total.bytes >= _LARGE_DATABASE_BYTES:
        return  # in a large database, `_size` names the largest resource instead
    for name, space in usage.resources.items():
        is_explained = name == "events" or (name == "pods" and finished.total() >= _NOTABLE_FINISHED_PODS)
        if space.objects >= _NOTABLE_OBJECTS_PER_RESOURCE and not is_explained:
            yield _too_much(f"There are {space.objects:,} {name}. Every list of them reads them all.", name)


def _where(by_namespace: Counter[str]) -> tuple[list[str], str]:
    """Return kubectl's options that select some objects, and a phrase that says where the objects are.

    The options name one namespace if it has more than half of the objects, and otherwise all namespaces.
    """
    [(namespace, count)] = by_namespace.most_common(1)
    if count * 2 > by_namespace.total():
        return ["-n", namespace], f"{count:,} of them in the namespace {namespace}"
    return ["-A"], f"in {len(by_namespace):,} namespaces"


def _too_much(finding: str, resource: str) -> Cause:
    return Cause(finding, "Delete with kubectl what you do not need. To list them:", _kube("get", resource, "-A"))


def _compaction(usage: Usage) -> Iterator[Cause]:
    if usage.compaction.is_behind:
        yield Cause(
            f"The {usage.compaction}, so every list reads replaced rows, too.",
            # All releases know --debug. Those of MicroK8s 1.28 to 1.33 do not start with --log-level.
            "k8s-dqlite on the leader should compact every 5 minutes. Check that it runs on that node, and check "
            "kine-compact-interval in its tuning.yaml. To see a failure in its log, start it with --debug.",
        )


def _load(usage: Usage) -> Iterator[Cause]:
    """The causes for a high rate of writes, and for keys that have a large share of all rows.

    `writers` counts the recent writes by program. UNNAMED and DELETIONS stand for writes whose program is not known.
    Each `head` in `usage.busiest` describes one of the keys with the most rows.
    """
    writers = usage.activity.writers
    if usage.rate is not None and usage.rate >= _BUSY_WRITES_PER_SECOND:
        finding = f"Kubernetes is busy, with {usage.rate:,.0f} writes a second."
        named = [(name, count) for name, count in writers.most_common() if name not in (UNNAMED, DELETIONS)]
        if named and named[0][1] * 3 >= writers.total():  # the busiest program makes a third of all writes, or more
            name, count = named[0]
            yield Cause(
                f"{finding} {name} makes {count / writers.total():.0%} of them.", "Slow that program down, or stop it."
            )
        else:
            yield Cause(finding, "To see what changes:", _kube("history", "--all", "--last", "50"))
    for head in usage.busiest[:3]:
        key = split(head.name)
        is_hot = head.rows >= _HOT_KEY_ROWS and head.rows * 5 >= usage.total.rows  # a fifth of the table, or more
        if key and is_hot:
            yield Cause(
                f"{key} has {head.rows / usage.total.rows:.0%} of all rows "
                f"({head.rows:,}, {readable_size(head.bytes)}).",
                "To see who rewrites it, and what changes:",
                _kube("history", *key.words, "--last", "10"),
            )


def _size(usage: Usage) -> Iterator[Cause]:
    """The causes for many free pages and for a large table.

    If the current values are less than a quarter of the table, the cure is compaction, not deleting objects.
    """
    if usage.free * 2 >= usage.size and usage.free >= _LARGE_DATABASE_BYTES:
        yield Cause(
            f"{readable_size(usage.free)} of {readable_size(usage.size)} are free pages. New rows use them, but "
            "until then each node holds them in memory and writes them with each snapshot.",
            "VACUUM removes the free pages, but needs dqlite 1.18.2 or later, and blocks Kubernetes' writes while it "
            "runs. Stop the API servers first.",
        )
    if usage.total.bytes >= _LARGE_DATABASE_BYTES and usage.resources:
        name, space = max(usage.resources.items(), key=lambda item: item[1].bytes)
        finding = (
            f"The database is large: {name} take {space.bytes / usage.total.bytes:.0%} of "
            f"{readable_size(usage.total.bytes)}, with {counted(space.objects, 'object')} "
            f"in {counted(space.rows, 'row')}."
        )
        if usage.current * 4 < usage.total.bytes:
            cure = f"Current values are only {readable_size(usage.current)}; compaction removes most others."
            yield Cause(finding, cure)
        else:
            yield _too_much(finding, name)


# Namespaces whose deletion does not end, and the APIServices that most often are the cause.
#
# Before Kubernetes removes a namespace, it asks every API for objects in it. So if an APIService such as
# v1beta1.metrics.k8s.io does not answer, every deleted namespace stays Terminating. The namespace then has a condition
# that says that the discovery has failed, and counts as `undiscovered` here. Any other namespace counts as stuck once
# its deletion has taken ten minutes.


def _stuck_namespaces(kine: Kine, now: float) -> Iterator[Cause]:
    """Judge the namespaces as of a time, in seconds since 1970. Raises Error."""
    undiscovered = []
    others = {}  # the other stuck namespaces, each with what its conditions say, or ""
    for key, namespace in objects_of(kine, NAMESPACES):
        if not is_being_deleted(namespace):
            continue
        conditions = [one for one in records(namespace, "status", "conditions") if one.get("status") == "True"]
        messages = {dig(one, "type", of=str): dig(one, "message", of=str) for one in conditions}
        if _DISCOVERY in messages:
            undiscovered.append(key.name)
        elif _is_long_ago(namespace["metadata"]["deletionTimestamp"], now):
            others[key.name] = "; ".join(message.rstrip(".") for message in messages.values() if message)
    apis = list(_unavailable_apis(kine, now, is_blocking=bool(undiscovered)))
    if undiscovered or apis:
        yield _cause_for_apis(apis, undiscovered)
    for name, reason in islice(others.items(), _MAX_NAMES):
        yield Cause(
            f"The namespace {name} stays Terminating. {reason or 'Its conditions give no reason'}.",
            "An object with a finalizer waits for the controller that has set the finalizer, so check that this "
            "controller runs. Do not remove the namespace by force, because kubectl could not change the objects "
            "that are left in it. To list these objects:",
            _kube("get", "-n", name),
        )
    if len(others) > _MAX_NAMES:
        yield Cause(f"These namespaces stay Terminating, too: {listed(list(others)[_MAX_NAMES:], 10)}.")


def _unavailable_apis(kine: Kine, now: float, is_blocking: bool) -> Iterator[str]:
    """Yield the APIServices that do not answer. A short outage counts only if it `is_blocking` a namespace.

    A namespace's condition also names APIs, but may be out of date, so it is no reason to advise deleting one.
    """
    for key, service in objects_of(kine, _API_SERVICES):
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
