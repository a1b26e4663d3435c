"""Name the objects that `kube undelete` leaves out, although the user may expect them. Failures raise Error.

An undeletion brings back only what was deleted because of the named object. Suppose that somebody deletes the Secret
shop/key, and a minute later the namespace shop. Undeleting the namespace does not bring the Secret back, so the user
gets a warning with the command that does.

undeletion.py supplies the candidates: what a namespace or a CustomResourceDefinition lost in the ten minutes before its
deletion, and the claims (PersistentVolumeClaims) that the undeleted workloads use.

`source` is the table `kine` from which the objects come back. `draft` has the steps of the undeletion by key, and
`draft.present` returns an object as it is in the cluster now, or None. A `head` is the newest row of a key.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ....shell_command import shell_command
from ..kine import Kine, NewestRow
from ..revision_times import RevisionClock
from .declared import CLAIMS, ObjectState, is_derived
from .draft import Draft
from .references import references_of, volume_of

_RECENT_DELETION_SECONDS = 600
_MAX_NAMED_OBJECTS = 20  # objects that get a warning each


def recently_deleted(source: Kine, heads: Iterable[NewestRow], revision: int) -> Iterator[str]:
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


def omissions(draft: Draft, source: Kine, names: Iterable[str]) -> Iterator[str]:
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
