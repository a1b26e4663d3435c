"""Sort the steps of a plan by their references, so that every state on the way is safe for the controllers.

`kube restore` and `kube undelete` write Kubernetes' objects in several statements, and controllers react in between. If
a StatefulSet came back before its PersistentVolumeClaims, for example, it would make empty ones. Two rules prevent such
states:

    A parent comes before its children, and in the same group. The parents of an object are its owners and its partner:
    the claim of a volume, or the account of a token. statements.py writes a group in one statement, if it fits.

    What an object uses comes before it, such as its namespace, its Secrets and its claims. For deletions, the user of
    a Secret or a claim goes first.

So a plan may have the groups [namespace], [claim, volume], [StatefulSet, its revisions], in this order. An object's
key, such as /registry/pods/shop/web-1, is its name in the table `kine`, and also the `name` of its step. A claim stem
is the key of a StatefulSet's claims without the number at their end.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from ....system.ordering import sort_topologically
from ..resources import NAMESPACES
from .declared import CLAIMS
from .references import stem_of
from .steps import WriteAction, WriteStep

Group = list[WriteStep]  # steps that belong together, and go into one statement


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
