"""Choose the objects of `kube undelete`, which restores one Kubernetes object from just before its deletion.

In the table `kine`, each write adds a row, whose id is the revision, and which also keeps the value before it. So a
deleted object can be read until compaction removes its rows. Its deletion may take several of them:

    revision 80    the namespace shop gets a deletionTimestamp. The old value of this row is its former state
    81 to 95       Kubernetes deletes the objects in shop
    96             the tombstone, which marks shop as deleted

The object comes back as it was before revision 80, and so do its companions: the objects that it owned, and the
contents of a container, which is a namespace or a CustomResourceDefinition. Claims bring their volumes back. As in any
restore, what controllers derive is left to them (see restoration.py). Unlike `kube restore`, this changes no object
that exists, except to cancel a deletion that is still in progress.

`kine` is the cluster's table. `source` is the one that has the old rows: the same table, a backup, or one that was
rebuilt from a raft log. The steps are collected in a Draft, which plans.py completes.

An object `is_terminating` if its deletion has begun, and it still exists. `lasting` leaves out leases and events.
A `name` is a whole key as text, such as /registry/pods/shop/web-1, and a `key` is the same, split into its parts. A
"head" is the newest row of a key, and a "claim" is a PersistentVolumeClaim. `draft.present` returns an object as it is
in the cluster now, or None. `draft.returning` has the steps that bring an object back.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import partial

from ....errors import Error, Refused
from ....shell_command import shell_command
from ....wording import listed
from ..kine import Kine, NewestRow, Row
from ..object_values import dig, is_being_deleted, peek
from ..resources import CONTAINERS, NAMESPACES, ROOT, ObjectKey, split
from ..revision_times import RevisionClock
from ..sources import KineSource, Removal
from .declared import CLAIMS, PODS, ObjectState, contents_of, is_derived, lasting, states
from .draft import Draft
from .editing import FINALIZERS, with_field_of, without_deletion
from .object_references import references_of, stem_of, volume_of
from .restoration import restore_declared
from .steps import WriteAction

_MAX_NAMED_OBJECTS = 20  # in one warning, or with a warning each
# Finalizers that only wait, and so have done nothing yet.
_PROTECTION_FINALIZERS = ("kubernetes.io/pvc-protection", "kubernetes.io/pv-protection")

_RECENT_DELETION_SECONDS = 600


class NotInSource(Error):
    """The source does not have the object."""


class PartlyInSource(Refused):
    """The source has only a part of what was in a namespace or a definition."""


@dataclass(frozen=True)
class _Former:
    """An object as it was before its deletion."""

    state: ObjectState
    since: int = 0  # the revision with which its deletion began; 0 if the source still has the object


def undeletion(kine: Kine, origin: KineSource, name: str) -> Draft:
    """Bring back an object from `origin`, which may be the cluster itself, or cancel its deletion. Raises Error."""
    draft, source = Draft(kine), origin.kine
    key, present = split(name), draft.present(name)
    assert key is not None
    _check_present(key, present)
    former = _former(kine, source, name, present)
    if former is None:
        raise NotInSource(f"no deletion of {key} was found", advice=_other_source(origin))
    if key.namespace:
        _check_namespace(draft, source, key.namespace)
    # A raft log may show an object, but lack its tombstone. The key has then `vanished`: it looks alive in the source,
    # although its newest row has left the table. If compaction has removed that row, the key is also in `compacted`,
    # and the object must have been deleted.
    vanished = _vanished(origin)
    compacted = {other for other, removal in vanished.items() if removal.is_compaction}
    if key.path in CONTAINERS and (former.since or name in compacted):  # the source is from after the deletion
        _check_contents(draft, origin, former)
    # If the log has this object's tombstone, then the deletions whose tombstones it lacks came earlier.
    earlier = set() if name in compacted else compacted
    companions = _companions(kine, source, former)
    _restore(draft, source, former.state, [state for state in companions if state.name not in earlier])
    left_out = [state.name for state in companions if state.name in earlier]
    draft.warnings += _omissions(draft, source, [*_expected(draft, source, former), *left_out])
    draft.warnings += _missing_tombstone_warnings(draft, name, vanished)
    return draft


def _other_source(origin: KineSource) -> str:
    if origin.is_running:
        return "To undelete from older data, use --directory with a node's data directory, an archive or a backup."
    return "Use data from before the deletion: give an earlier time with --at, or an older backup with --directory."


def _check_present(key: ObjectKey, present: ObjectState | None) -> None:
    """Raise Refused if the object is a pod that is still being deleted, or if there is nothing to undelete."""
    if present is None:
        return
    if present.is_terminating and key.path == PODS.path:
        delete = shell_command("dqshell", "kube", "delete", *key.words)
        raise Refused(
            f"{key} is still being deleted, and the deletion of a pod cannot be cancelled",
            advice=f"Run this command again when the pod is gone. If the pod is stuck, delete it first:\n  {delete}",
        )
    # A namespace or a definition may have been created again. Then what was in the earlier one is still wanted.
    if not present.is_terminating and key.path not in CONTAINERS:
        words = ["-n", key.namespace] if key.namespace else []
        restore = shell_command("dqshell", "kube", "restore", "FILE", *words, "--dry-run")
        raise Refused(
            f"{key} exists, so there is nothing to undelete",
            advice=f"To see what a restore from a backup would change, run:\n  {restore}",
        )


def _check_contents(draft: Draft, origin: KineSource, container: _Former) -> None:
    """Raise Refused if the source may lack some of what a container had before its deletion.

    A part is enough for a definition, which is of use by itself, and for a deletion in progress, which is urgent to
    cancel. These get only a warning, unless the caller can try again with more of an archive (`has_earlier`).
    """
    state, key = container.state, container.state.key
    if key.path == NAMESPACES.path and not state.object:
        restore = shell_command("dqshell", "kube", "restore", "FILE", "-n", key.name)
        raise Refused(
            f"{key} is encrypted or damaged, so it is not known when its deletion began",
            advice=f"Take it from a backup, or from a directory with --at:\n  {restore}",
        )
    if container.since > origin.complete_after() and not state.is_terminating:
        return  # the source has all rows of the deletion
    what = (
        f"dqshell cannot find all objects of the {key.resource.kind} {key.name!r}, because Kubernetes' compaction has "
        "removed a part of their history"
    )
    present = draft.present(state.name)
    if origin.has_earlier or (key.path == NAMESPACES.path and not (present and present.is_terminating)):
        raise PartlyInSource(what, advice=_other_source(origin))
    draft.leave_out(f"{what}. {_other_source(origin)}")


def _check_namespace(draft: Draft, source: Kine, namespace: str) -> None:
    """Refuse to bring an object back into a deleted namespace. If neither table knows the namespace, only warn."""
    name = NAMESPACES.key("", namespace)
    if _is_active(draft.kine.latest(name)):
        return
    if draft.kine.latest(name) or source.latest(name):
        undelete = shell_command("dqshell", "kube", "undelete", "namespace", namespace)
        raise Refused(
            f"the object cannot be undeleted, because its namespace {namespace!r} is deleted",
            advice=f"To bring back the whole namespace:\n  {undelete}",
        )
    draft.warnings.append(f"the object's namespace {namespace!r} does not exist. Create the namespace with kubectl")


# The history.


def _is_active(row: Row | None) -> bool:
    """Whether a row has an object that is neither deleted nor being deleted."""
    return row is not None and not row.deleted and not is_being_deleted(peek(row.value))


def _former(kine: Kine, source: Kine, name: str, present: ObjectState | None) -> _Former | None:
    """Return the object as it last existed, or None. The first of these that is found is taken:

    1. if the object was created again, the earlier object of that name, as it was before its deletion
    2. the living object in a source other than the cluster, because that source may be from before the deletion
    3. the object before its last deletion
    4. the present object, if it is being deleted
    """
    if present and not present.is_terminating and (former := _before_deletion(source, name)):
        return former
    row = source.latest(name)
    if source is not kine and row and _is_active(row):
        return _Former(ObjectState(name, row.value, row.lease))
    former = _before_deletion(source, name)
    if former is None and present and present.is_terminating:
        return _Former(present)
    return former


def _vanished(origin: KineSource) -> dict[str, Removal]:
    """Return the keys that look alive in the source, although their newest row has left the table.

    Only a source that was rebuilt from a raft log has such rows. Its `removals` say, by revision, how each has left:
    by compaction, or by an SQL DELETE.
    """
    heads = origin.kine.heads(ROOT) if origin.removals else ()
    return {head.name: origin.removals[head.id] for head in heads if not head.deleted and head.id in origin.removals}


def _missing_tombstone_warnings(draft: Draft, name: str, vanished: Mapping[str, Removal]) -> Iterator[str]:
    """Yield warnings about the objects that come back although the source has no tombstone for them.

    If an SQL DELETE has removed the object `name`, that DELETE is the deletion to undo. So the objects that left the
    table with it, and thus have the same Removal, need no warning. If compaction has removed the object, the other
    objects always get the warning, because one compaction may cover unrelated deletions.
    """
    own = vanished.get(name)
    if own and own.is_compaction:
        yield (
            f"{split(name)} comes back in the last version that dqshell found in the log. The object may have changed "
            "again before it was deleted, so check it afterwards"
        )
        own = None
    others = [step for step in draft.returning() if step.name != name and step.name in vanished]
    if keys := [str(step.key) for step in others if vanished[step.name] != own]:
        yield (
            "this also brings back objects that somebody may have deleted separately, so check that you want them: "
            f"{listed(keys, _MAX_NAMED_OBJECTS)}"
        )


def _before_deletion(source: Kine, name: str) -> _Former | None:
    """Return the object as it was before its last deletion began; None if the source shows no deletion.

    With finalizers or a grace period, a deletion takes several rows, of which the tombstone is the last. So this goes
    back to the `earliest` row of the deletion, whose old value is the wanted state.
    """
    earliest: Row | None = None
    for row in source.past(name, backwards=True):
        if _is_active(row):
            continue  # it was created again after the deletion
        if earliest is not None and row.id != earliest.prev_revision:
            break  # compaction has removed the row before `earliest`
        earliest = row
        if not is_being_deleted(peek(row.old_value)):
            break  # this row has begun the deletion
    if earliest is None:
        return None
    return _Former(ObjectState(name, earliest.old_value or earliest.value, earliest.lease), earliest.id)


def _states_before(source: Kine, heads: list[NewestRow], since: int) -> Iterator[ObjectState]:
    """Yield these objects as they were before the revision `since`, or as they are in the source if `since` is 0."""
    yield from states(source, [head for head in heads if not since or head.id <= since])
    for head in heads:
        if not since or head.id <= since:
            continue
        # The first write after that revision has, as its old value, what the object was until then.
        later = next(source.past(head.name, after=since), None)
        if later and later.old_value:
            yield ObjectState(head.name, later.old_value, later.lease)


# What goes with an object.


def _companions(kine: Kine, source: Kine, former: _Former) -> list[ObjectState]:
    """Return what the object contained or owned, apart from what was being deleted already."""
    key = former.state.key
    living = {head.name for head in kine.heads(ROOT) if not head.deleted}
    contents, others = [], []  # what the object contained, and what it or its contents may have owned
    for head, other in lasting(source.heads(ROOT)):
        # What an owner took with it is gone by now, or is a claim that waits for its pods.
        may_be_gone = head.name not in living or other.path == CLAIMS.path
        if key.contains(other):
            contents.append(head)
        elif may_be_gone and key.namespace in ("", other.namespace):
            others.append(head)
    inside = list(_states_before(source, contents, former.since))
    owned = _owned([former.state, *inside], _states_before(source, others, former.since))
    return [state for state in (*inside, *owned) if not state.is_terminating]


def _owned(owners: list[ObjectState], candidates: Iterable[ObjectState]) -> Iterator[ObjectState]:
    """Yield the candidates that these objects own, directly or not."""
    by_owner: dict[str, list[ObjectState]] = {}
    for candidate in candidates:
        for owner in candidate.owners:
            by_owner.setdefault(dig(owner, "uid", of=str), []).append(candidate)
        # A token is deleted with its account, although that is not its owner.
        if account := dig(candidate.object, "metadata", "annotations", "kubernetes.io/service-account.uid", of=str):
            by_owner.setdefault(account, []).append(candidate)
    waiting = list(owners)
    while waiting:
        for owned in by_owner.pop(waiting.pop().uid, []):
            waiting.append(owned)
            yield owned


def _ending_contents(kine: Kine, container: ObjectState) -> Iterator[ObjectState]:
    """Yield what the cluster is deleting because of a container. The source may not know these objects."""
    begun = dig(container.object, "metadata", "deletionTimestamp", of=str)
    for state in states(kine, contents_of(kine, container.key)):
        # Skip what is not being deleted, and what was already being deleted before the container's deletion began.
        if dig(state.object, "metadata", "deletionTimestamp", of=str) >= begun and not is_derived(state, kine):
            yield state


def _claims_of_sets(draft: Draft, source: Kine) -> Iterator[ObjectState]:
    """Yield the lost claims of each returning StatefulSet, which would otherwise make empty ones in their place.

    A `stem` is the key of such a claim without the number of its pod. A claim comes back only if its volume exists.
    """
    for stem in [stem for step in draft.returning() for stem in step.references.claim_stems]:
        for head in source.heads(stem):
            present = draft.present(head.name)
            if stem_of(head.name) != stem or (present and not present.is_terminating):
                continue
            former = _former(draft.kine, source, head.name, present)
            if former and not is_derived(former.state, source) and draft.present(volume_of(former.state)):
                yield former.state


def _volumes_of_claims(draft: Draft, source: Kine) -> Iterator[ObjectState]:
    """Yield the volume of each claim that comes back: as it is in the cluster, or else as it was."""
    for name in [volume_of(state) for state in draft.wanted.values() if state.key.path == CLAIMS.path]:
        if present := draft.present(name):
            yield present
        elif former := _former(draft.kine, source, name, None) or _before_deletion(draft.kine, name):
            yield former.state


# Steps.


def _restore(draft: Draft, source: Kine, named: ObjectState, companions: list[ObjectState]) -> None:
    """Bring back the named object, even if it is derived, then its companions, and then what these need."""
    _bring_back(draft, named)
    restore_declared(draft, source, ((state, partial(_bring_back, draft, state)) for state in companions))
    present = draft.present(named.name)
    if present and present.is_terminating:
        # The source may know only an earlier object of this name, and only some of its contents.
        _bring_back(draft, present, *_ending_contents(draft.kine, present))
    _bring_back(draft, *_claims_of_sets(draft, source))
    _bring_back(draft, *_volumes_of_claims(draft, source))


def _bring_back(draft: Draft, *formers: ObjectState) -> None:
    """Add the steps that these objects need, unless the draft has a step for their key already.

    If the key is free, the object is created. If the same object is being deleted, that deletion is cancelled. An
    object with another uid stays as it is.
    """
    for former in formers:
        if former.name in draft.steps:
            continue
        present = draft.present(former.name)
        if present is None:
            _create(draft, former)
        elif present.uid == former.uid and present.is_terminating:
            _cancel(draft, present, former)
        elif present.uid != former.uid and not present.is_terminating:
            draft.warnings.append(f"{former.key} exists, and stays as it is")


def _create(draft: Draft, former: ObjectState) -> None:
    if former.is_terminating:
        former = replace(former, value=without_deletion(former.value))
        draft.warnings.append(
            f"{former.key} may come back without some of its finalizers, because dqshell has found only a version "
            "from after its deletion began. Check the finalizers afterwards"
        )
    draft.create(former)


def _cancel(draft: Draft, present: ObjectState, former: ObjectState) -> None:
    if former.is_terminating:
        draft.cancel(present)
    else:  # it gets back the finalizers that have run already
        draft.cancel(present, partial(with_field_of, path=FINALIZERS, other=former.value))
    finalizers = [str(name) for name in dig(former.object, *FINALIZERS, of=list) if name not in _PROTECTION_FINALIZERS]
    if finalizers and draft.action(present.name) is WriteAction.CANCEL:
        draft.warnings.append(
            f"these finalizers of {present.key} may already have begun their clean-up: {', '.join(finalizers)}. "
            "dqshell cannot undo a clean-up, so check the resources that these finalizers manage"
        )


# What is left out, although the user may expect it.
#
# An undeletion brings back only what was deleted because of the named object. Suppose that somebody deletes the Secret
# shop/key, and a minute later the namespace shop. Undeleting the namespace does not bring the Secret back, so the user
# gets a warning with the command that does.


def _expected(draft: Draft, source: Kine, former: _Former) -> Iterator[str]:
    """Yield the keys that the user may expect to come back, too, so that a warning can name those that do not.

    These are the claims that the returning workloads use, and the contents deleted shortly before their container.
    """
    for step in draft.returning():
        yield from (name for name in step.references.uses if name.startswith(CLAIMS.prefix))
    if former.since:
        yield from _recently_deleted(source, contents_of(source, former.state.key), former.since)


def _recently_deleted(source: Kine, heads: Iterable[NewestRow], revision: int) -> Iterator[str]:
    """Yield the deleted keys among `heads`, the last deletion first.

    Stop at the first key that was deleted more than _RECENT_DELETION_SECONDS before `revision`. If either of the two
    times is unknown, the key counts as recent.
    """
    clock = RevisionClock(source)
    end = clock.time(revision)
    for head in sorted((head for head in heads if head.deleted), key=lambda head: -head.id):
        time = clock.time(head.id)
        if end is not None and time is not None and end - time > _RECENT_DELETION_SECONDS:
            return
        yield head.name


def _omissions(draft: Draft, source: Kine, names: Iterable[str]) -> Iterator[str]:
    """Yield a warning for each of these keys that stays deleted, and that the user would have to undelete.

    An object gets no warning of its own in three cases:

        - Its `partner` stays deleted, too. The partner of a token is its ServiceAccount, and that of a volume is its
          claim. Undeleting the partner brings both back.
        - All its owners are gone, so it cannot stay by itself. It comes back when an owner is undeleted.
        - It `is_derived`, like the pod of a Deployment, so a controller makes it again.

    The warnings are in an order in which the objects can come back: first claims, then the other objects that only hold
    data or settings (`is_passive`), such as Secrets, and then the rest, which may use them.
    """
    missing = {}  # the last state of each object that is deleted, and that the draft does not bring back
    for name in names:
        if name not in draft.steps and draft.present(name) is None and (row := source.latest(name)):
            missing[name] = ObjectState(name, row.value or row.old_value)
    omitted = [
        state
        for state in missing.values()
        if references_of(state).partner not in missing and _can_stay(draft, state) and not is_derived(state, source)
    ]
    omitted.sort(key=lambda state: (state.key.path != CLAIMS.path, not references_of(state).is_passive))
    for state in omitted[:_MAX_NAMED_OBJECTS]:
        what = f"{state.key} is left out, because it was deleted separately"
        if state.key.path == CLAIMS.path and not draft.present(volume_of(state)):
            yield f"{what}. The claim's volume no longer exists"
        else:
            undelete = shell_command("dqshell", "kube", "undelete", *state.key.words)
            yield f"{what}. To bring it back afterwards:\n  {undelete}"
    if len(omitted) > _MAX_NAMED_OBJECTS:
        history = shell_command("dqshell", "kube", "history", "-A")
        yield (
            f"{len(omitted):,} objects in all are left out because they were deleted separately. To find them all:\n  "
            f"{history}"
        )


def _can_stay(draft: Draft, state: ObjectState) -> bool:
    """Whether the garbage collector would keep the object: it has no owners, or one of them exists after the plan."""
    return not state.owners or any(draft.has_owner_afterwards(state.key.namespace, owner) for owner in state.owners)
