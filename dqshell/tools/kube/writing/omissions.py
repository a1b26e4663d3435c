"""Name the objects that `kube undelete` leaves out, although the user may expect them. Failures raise Error.

An undeletion brings back only what was deleted because of the named object. Suppose that somebody deletes the Secret
shop/key, and a minute later the namespace shop. Undeleting the namespace does not bring the Secret back, so the user
gets a warning with the command that does.

undeletion.py supplies the candidates: what a namespace or a CustomResourceDefinition lost in the ten minutes before its
deletion, and the claims that returning workloads use. `source` is the table `kine` from which the objects come back.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ....shell_command import shell_command
from ..clock import RevisionClock
from ..kine import Kine, NewestRow
from .declared import CLAIMS, ObjectState, is_derived
from .draft import Draft
from .references import references_of, volume_of

_RECENT_DELETION_SECONDS = 600
_MAX_NAMED_OBJECTS = 20  # objects that get a warning each


def recently_deleted(source: Kine, heads: Iterable[NewestRow], revision: int) -> Iterator[str]:
    """Yield the deleted keys, the newest first, but none that is known to have been gone long before a revision."""
    clock = RevisionClock(source)
    end = clock.time(revision)
    for head in sorted((head for head in heads if head.deleted), key=lambda head: -head.id):
        time = clock.time(head.id)
        if end is not None and time is not None and end - time > _RECENT_DELETION_SECONDS:
            return
        yield head.name


def omissions(draft: Draft, source: Kine, names: Iterable[str]) -> Iterator[str]:
    """Yield a warning for each of these keys that stays deleted, in an order in which they can come back."""
    missing = {}
    for name in names:
        if name not in draft.steps and draft.present(name) is None and (row := source.latest(name)):
            missing[name] = ObjectState(name, row.value or row.old_value)
    omitted = [
        state
        for state in missing.values()
        # The others come back with their account or their owner, or are made again.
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
