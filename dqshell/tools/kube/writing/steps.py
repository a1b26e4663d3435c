"""Define one step of a plan, which changes one Kubernetes object, and the rows that it inserts into the table `kine`.

`kube delete`, `kube undelete` and `kube restore` plan their steps, ask the user, and only then write them (see
statements.py). Kubernetes runs meanwhile, so the rows depend on the key's state when the step is written. For a step
that changes a Deployment:

    by then, the Deployment                     the step
    is the same, or has only another status     inserts a "change" row
    has another spec, or is deleted             raises Conflict, and is skipped

A fingerprint tells these apart. It is a digest of the fields that users declare. An object is derived if a controller
makes and removes it, like the pods of a Deployment (see declared.py).
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum
from typing import NamedTuple

from ..kine import Kine
from ..resources import ObjectKey
from ..values import dig
from .declared import CLAIMS, POLICY, ObjectState, is_derived
from .editing import Path, with_field
from .references import ACCOUNTS, ObjectReferences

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
    defers_owners: bool = False  # the object is written without its owners at first; see ownership.py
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
