"""Plan `kube delete`, which removes one Kubernetes object directly from the table `kine`.

The only step is a tombstone: a new row that marks the object's key as deleted. That also works for an object which the
API server cannot decode. But no finalizers run, so the draft warns of what stays behind, such as the objects in a
deleted namespace. plans.py then completes the draft.
"""

from __future__ import annotations

from ....errors import Error
from ....wording import counted
from ..kine import Kine
from ..resources import DEFINITIONS, NAMESPACES, ROOT, split
from ..values import dig, encryption
from .declared import VOLUMES, lasting
from .draft import Draft


def deletion(kine: Kine, name: str) -> Draft:
    """Return a draft that deletes the key `name`. Raises Error."""
    draft = Draft(kine)
    present = draft.present(name)
    if present is None:
        raise Error(f"{split(name)} not found")
    draft.delete(present)
    key, obj = present.key, present.object
    if encryption(present.value):
        draft.advise_restart(
            f"{key} is encrypted. If kubectl was able to read this object, nothing more is needed. If not, the API "
            "servers may not notice the deletion. In that case, once the object is deleted"
        )
    if finalizers := [*dig(obj, "metadata", "finalizers", of=list), *dig(obj, "spec", "finalizers", of=list)]:
        draft.warnings.append(f"these finalizers will not run: {', '.join(map(str, finalizers))}")
    if key.path == VOLUMES.path:
        draft.warnings.append("the data of the volume stay on the storage until you remove them yourself")
    # A new tombstone deletes only this key. Normally, finalizers would delete the contents first.
    left = 0  # the objects that stay behind in a namespace, or of a CustomResourceDefinition
    if key.path == NAMESPACES.path:
        left = sum(not head.deleted and inner.namespace == key.name for head, inner in lasting(kine.heads(ROOT)))
    elif key.path == DEFINITIONS.path:
        plural, _, group = key.name.partition(".")
        left = sum(not head.deleted for head in kine.heads(f"{ROOT}{group}/{plural}/"))
    if left:
        draft.warnings.append(
            f"this deletes only {key} itself. Kubernetes will not delete the {counted(left, 'object')} belonging to it"
        )
    return draft
