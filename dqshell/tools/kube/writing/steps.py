"""Define the steps of a plan: the rows that each inserts into the table `kine` to change one object, and their order.

`kube delete`, `kube undelete` and `kube restore` plan their steps, ask the user, and only then write them (see
statements.py). Kubernetes runs meanwhile, so the rows depend on the key's state when the step is written. For a step
that changes a Deployment:

    by then, the Deployment                     the step
    is the same, or has only another status     inserts a "change" row
    has another spec, or is deleted             raises Conflict, and is skipped

A fingerprint tells these apart. It is a digest of the fields that users declare. An object is derived if a controller
makes and removes it, like the pods of a Deployment (see declared.py).
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum
from typing import NamedTuple

from ....system.ordering import sort_topologically
from ..kine import Kine
from ..object_values import dig
from ..resources import NAMESPACES, ObjectKey
from .declared import CLAIMS, POLICY, ObjectState, is_derived
from .editing import Path, with_field
from .object_references import ACCOUNTS, ObjectReferences, stem_of

RETAIN = "Retain"  # the only policy under which Kubernetes keeps the data of a volume that has lost its claim


class WriteAction(Enum):
    RETAIN = "retain"  # set a volume's policy to Retain
    DELETE = "delete"
    CHANGE = "change"
    CREATE = "create"
    REPLACE = "replace"  # delete and create, because an object never changes its uid
    CANCEL = "cancel"  # cancel a deletion that has begun


CREATING = (WriteAction.CREATE, WriteAction.REPLACE)


class Conflict(Exception):
    """Somebody has changed the object since the plan was made."""


class NewRow(NamedTuple):
    """A row to insert. An object is replaced by a "delete" and then a "recreate"."""

    kind: str  # "create", "recreate", "change" or "delete"
    value: bytes | None = None


@dataclass(frozen=True)
class WriteStep:
    """What a plan does to one key. `name` is that key as the table has it, and `key` has its parts."""

    action: WriteAction
    name: str
    key: ObjectKey
    references: ObjectReferences  # of the object that is written, or deleted
    size: int  # bytes of the old and the new value
    lease: int
    # Returns the new value, given the present one (by default, unchanged). So a large plan need not hold the values.
    new_value: Callable[[bytes], bytes] = bytes
    seen: bytes = b""  # the fingerprint of the present object when the plan was made
    seen_uid: str = ""  # and the uid of that object
    ignored: tuple[Path, ...] = ()  # fields that are left to a controller, and so are no part of the fingerprint
    is_shown: bool = True  # False for a volume that has Retain already, and is only checked again
    defers_owners: bool = False  # the object is written without its owners at first; see plans.py
    needs: tuple[str, ...] = ()  # if the step for one of these keys is not written, this one must not be

    def rows(self, present: ObjectState | None, kine: Kine) -> list[NewRow]:
        """Return the rows that carry out the step; none if the key is already as it should be. Raises Conflict.

        `present` is the object as it is now, or None if the key does not exist.
        """
        if self.action is WriteAction.RETAIN:
            return _retaining(present)
        if present is None:
            return self._rows_for_missing_key()
        if self.action is WriteAction.CREATE:
            return self._rows_for_taken_key(present, kine)
        if not self._is_as_planned(present, kine):
            raise Conflict
        if self.action is WriteAction.DELETE:
            return [NewRow("delete")]
        if self.action is WriteAction.REPLACE:
            return [NewRow("delete"), NewRow("recreate", self.new_value(b""))]
        return [NewRow("change", self.new_value(present.value))]

    def _rows_for_missing_key(self) -> list[NewRow]:
        if self.action is WriteAction.DELETE:
            return []
        if self.action is WriteAction.CHANGE:
            raise Conflict
        return [NewRow("create", self.new_value(b""))]  # also if a deletion has ended before we could cancel it

    def _rows_for_taken_key(self, present: ObjectState, kine: Kine) -> list[NewRow]:
        """Decide about an object that has appeared since the plan. Often our earlier steps have made it appear.

        The new object stays if it is derived, or is already as we want it. It is replaced if Kubernetes has made it for
        something that we have restored, such as the default account of a namespace. Anything else is a conflict.
        """
        wanted = ObjectState(self.name, self.new_value(b""))
        if is_derived(present, kine) or (present.fingerprint() == wanted.fingerprint() and not present.is_terminating):
            return []
        is_default_account = (self.key.path, self.key.name) == (ACCOUNTS.path, "default")
        is_made_by_its_owner = present.controller.get("uid") in self.references.owner_uids
        # A new PersistentVolumeClaim is never replaced: this plan has not set the policy of its volume to Retain.
        if (is_default_account or is_made_by_its_owner) and self.key.path != CLAIMS.path:
            return [NewRow("delete"), NewRow("recreate", wanted.value)]
        raise Conflict

    def _is_as_planned(self, present: ObjectState, kine: Kine) -> bool:
        """Whether the step may still be applied to this object, which `is_terminating` if its deletion has begun."""
        if self.action is WriteAction.CANCEL:  # only the uid counts: controllers remove finalizers in the meantime
            return present.uid == self.seen_uid
        if self.action is WriteAction.CHANGE and present.is_terminating:
            return False
        if self.action is WriteAction.DELETE and is_derived(present, kine):
            return True  # Kubernetes itself changes and replaces such an object, so a difference is no conflict
        return present.fingerprint(self.ignored) == self.seen


def policy_of(volume: ObjectState) -> str:
    """Return the reclaim policy of a volume; Retain if it has none, or cannot be decoded."""
    return str(dig(volume.object, *POLICY, of=str) or RETAIN)


def retained(volume: ObjectState) -> bytes:
    """Return the value of a volume with the policy Retain. A volume that cannot be read stays as it is."""
    if policy_of(volume) == RETAIN:
        return volume.value
    return with_field(volume.value, POLICY, RETAIN)


def _retaining(volume: ObjectState | None) -> list[NewRow]:
    """The row that sets a volume's policy to Retain, if needed. Raises Conflict if its value cannot be decoded."""
    if volume is None:
        return []
    if not volume.object:
        raise Conflict
    if policy_of(volume) == RETAIN:
        return []
    return [NewRow("change", retained(volume))]


# The order of the steps, in which every state on the way must be safe for the controllers.
#
# A plan takes several statements, and controllers react in between. If a StatefulSet came back before its
# PersistentVolumeClaims, for example, it would make empty ones. Two rules prevent such states:
#
#     A parent comes before its children, and in the same group. The parents of an object are its owners and its
#     partner: the claim of a volume, or the account of a token. statements.py writes a group in one statement, if it
#     fits.
#
#     What an object uses comes before it, such as its namespace, its Secrets and its claims. For deletions, the user of
#     a Secret or a claim goes first.
#
# So a plan may have the groups [namespace], [claim, volume], [StatefulSet, its revisions], in this order. A claim stem
# is the key of a StatefulSet's claims without the number at their end.


type Group = list[WriteStep]  # steps that belong together, and go into one statement


def in_order(steps: Sequence[WriteStep]) -> list[Group]:
    """Return the groups in the order of writing.

    First come the steps that protect volumes by setting them to Retain, then those that create or change objects, and
    the deletions last.
    """
    protections = [[step] for step in steps if step.action is WriteAction.RETAIN]
    deletions = [step for step in steps if step.action is WriteAction.DELETE]
    others = [step for step in steps if step.action not in (WriteAction.RETAIN, WriteAction.DELETE)]
    names_by_uid = {step.references.uid: step.name for step in (*deletions, *others) if step.references.uid}
    return protections + _groups(others, names_by_uid) + _groups(deletions, names_by_uid)


def _groups(steps: list[WriteStep], names_by_uid: Mapping[str, str]) -> list[Group]:
    """Sort these steps into one group for each family, with parents first, and sort the groups by what they use.

    An object `is_passive` if it only holds data or settings, as a Secret does. `is_readable` is False if its value
    cannot be decoded, as when it is encrypted. Its references are then unknown.
    """
    # Where no reference decides, passive objects come first, because an operator may look for them by a name that only
    # it knows. An encrypted object comes last, because anything may be its owner.
    steps = sorted(steps, key=lambda step: (not step.references.is_readable, not step.references.is_passive))
    by_name = {step.name: step for step in steps}
    parents = {step.name: _parents(step, names_by_uid) for step in steps}
    parents_here = {name: [parent for parent in its if parent in by_name] for name, its in parents.items()}

    # A family is a set of objects that are connected as parents and children. It is named after its first member.
    family_of = _connected(parents_here)
    members: dict[str, Group] = defaultdict(list)
    names, _ = sort_topologically(parents_here)
    for name in names:
        step = by_name[name]
        members[family_of[name]].append(replace(step, needs=_needs(step, parents[name])))

    earlier_families: dict[str, list[str]] = {family_of[step.name]: [] for step in steps}
    for first, second in _pairs(by_name):
        earlier_families[family_of[second]].append(family_of[first])
    families, _ = sort_topologically(earlier_families)
    return [members[family] for family in families]


def _parents(step: WriteStep, names_by_uid: Mapping[str, str]) -> list[str]:
    """Return the keys of the owners and the partner.

    They are created first, because Kubernetes at once deletes or releases an object that lacks them. They are also
    deleted first, because they would make a deleted object again.
    """
    references = step.references
    parents = [names_by_uid[uid] for uid in references.owner_uids if uid in names_by_uid]
    if references.partner:
        parents.append(references.partner)
    return parents


def _needs(step: WriteStep, parents: list[str]) -> tuple[str, ...]:
    """Return the keys and claim stems for `WriteStep.needs`."""
    if step.action in (WriteAction.CHANGE, WriteAction.DELETE):
        return tuple(parents)
    # Without its claims, a StatefulSet would make empty ones.
    return (*parents, *step.references.claim_stems)


def _pairs(steps: Mapping[str, WriteStep]) -> Iterable[tuple[str, str]]:
    """Yield pairs of keys of which the first should be written before the second."""
    claims_by_stem = defaultdict(list)
    for name, step in steps.items():
        if step.key.path == CLAIMS.path:
            claims_by_stem[stem_of(name)].append(name)
    for name, step in steps.items():
        references = step.references
        # A namespace is deleted first, too. From then on, controllers cannot make anything in it again.
        if (namespace := NAMESPACES.key("", step.key.namespace)) in steps:
            yield namespace, name
        claims = [claim for stem in references.claim_stems for claim in claims_by_stem[stem]]
        for used in (*references.uses, *claims):
            if used not in steps or not steps[used].references.is_readable:  # an encrypted one stays last: see _groups
                continue
            if step.action is WriteAction.DELETE:
                yield name, used
            else:
                yield used, name


def _connected(links: Mapping[str, list[str]]) -> dict[str, str]:
    """Map each name to the first name of its connected component. Links count in both directions.

    For example, {"a": [], "b": ["a"], "c": []} gives {"a": "a", "b": "a", "c": "c"}.
    """
    neighbours = {name: list(linked) for name, linked in links.items()}
    for name, linked in links.items():
        for other in linked:
            neighbours[other].append(name)
    first_of: dict[str, str] = {}
    for first in links:
        waiting = [first]
        while waiting:
            name = waiting.pop()
            if name not in first_of:
                first_of[name] = first
                waiting += neighbours[name]
    return first_of
