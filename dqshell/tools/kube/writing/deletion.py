"""Plan `kube delete`, which removes one Kubernetes object directly from the table `kine`.

The only step is a tombstone: a new row that marks the object's key as deleted. That also works for an object which the
API server cannot decode. But no finalizers run, so the draft warns of what stays behind, such as the objects in a
deleted namespace. plans.py then completes the draft.
"""

from __future__ import annotations

from ....errors import Error
from ....wording import counted
from ..kine import Kine
from ..resources import split
from ..values import encryption, finalizers_of
from .declared import VOLUMES, contents_of
from .draft import Draft


def deletion(kine: Kine, name: str) -> Draft:
    """Return a draft that deletes the key `name`. Raises Error."""
    draft = Draft(kine)
    present = draft.present(name)
    if present is None:
        raise Error(f"{split(name)} not found")
    draft.delete(present)
    key = present.key
    if encryption(present.value):
        draft.advise_restart(key)
    if finalizers := finalizers_of(present.object):
        draft.warnings.append(f"these finalizers will not run: {', '.join(finalizers)}")
    if key.path == VOLUMES.path:
        draft.warnings.append("the data of the volume stay on the storage until you remove them yourself")
    # A new tombstone deletes only this key. Normally, finalizers would delete the contents first.
    if left := sum(not head.deleted for head in contents_of(kine, key)):
        draft.warnings.append(
            f"this deletes only {key} itself. Kubernetes will not delete the {counted(left, 'object')} belonging to it"
        )
    return draft
