"""Collect the steps of a plan, and predict the cluster's state after them. Nothing here writes.

`kube delete`, `kube undelete` and `kube restore` each fill a Draft with steps on Kubernetes' objects: create, change,
delete, or cancel a deletion that has begun. plans.py then checks and sorts them. A `name` is always a key in the table
`kine`. For example, after `draft.create(claim)` for a deleted PersistentVolumeClaim:

    draft.present(claim.name)       None, which is what the table has now
    draft.afterwards(claim.name)    the claim, as it will be after the plan

Each step notes a fingerprint of the present object, so that it is skipped if somebody changes the object before it is
written. The draft leaves damaged values out, and gives each volume that it writes the reclaim policy Retain, under
which Kubernetes never erases its data.
"""

from collections.abc import Callable
from dataclasses import replace
from functools import cached_property

from ....applications.kubernetes import Kubernetes
from ....applications.services import Service
from ....errors import Error
from ....wording import counted
from ..ending_claims import EndingClaim, ending_claims
from ..kine import Kine
from ..object_values import Encrypted, decode, dig, encryption, finalizers_of, stand_in
from ..protobuf import Object, Undecodable
from ..resources import SERVICES, ObjectKey, split
from ..served_resources import ObjectCatalog
from .declared import CLAIMS, PODS, VOLUMES, ObjectState, contents_of
from .editing import Path, without_deletion
from .object_references import references_of
from .steps import CREATING, WriteAction, WriteStep, retained

type Edit = Callable[[bytes], bytes]  # returns the new value, given the present one

_REMEMBERED_PATHS = (CLAIMS.path, VOLUMES.path, SERVICES.path)  # `wanted` keeps these objects, for the warnings


class Draft:
    """The steps that a command has chosen so far, with at most one for each key. All methods raise Error."""

    def __init__(self, kine: Kine) -> None:
        self.kine = kine
        self.catalog = ObjectCatalog(kine)
        self.steps: dict[str, WriteStep] = {}  # by key
        self.wanted: dict[str, ObjectState] = {}  # claims, volumes and Services, as the command asked for them
        self.to_retain: set[str] = set()  # volumes that are to get the policy Retain, whatever else happens
        self.warnings: list[str] = []  # what else will happen, or will not
        self.is_partial = False  # something that was asked for cannot be written

    def delete(self, present: ObjectState) -> None:
        """Delete an object. Its edit is `bytes`, which leaves the value as it is."""
        self._add(WriteAction.DELETE, present, present, bytes)

    def create(
        self, wanted: ObjectState, present: ObjectState | None = None, load: Callable[[], bytes] | None = None
    ) -> None:
        """Create an object, in place of the `present` one if there is one.

        `load` reads the wanted value again when the step is written, so that a large plan need not hold all values.
        """
        if not self._is_sound(wanted):
            return
        read = load or (lambda: wanted.value)
        self._add(WriteAction.REPLACE if present else WriteAction.CREATE, wanted, present, lambda _: read())

    def change(self, present: ObjectState, wanted: ObjectState, edit: Edit, ignored: tuple[Path, ...] = ()) -> None:
        """Change an object, unless that makes no declared difference. `wanted` is what `edit` makes of it."""
        if present.fingerprint(ignored) != wanted.fingerprint(ignored) and self._is_sound(wanted):
            self._add(WriteAction.CHANGE, wanted, present, edit, ignored)

    def cancel(self, present: ObjectState, edit: Edit = bytes) -> None:
        """Cancel the deletion of an object, and then `edit` it. The default, `bytes`, leaves the value as it is."""
        if present.key.path == PODS.path:  # its kubelet stops the containers, and never changes its mind
            self.leave_out(
                f"{present.key} can come back only after Kubernetes has finished deleting it. If this command does "
                "not create the pod, run the command again later"
            )
            return

        def new_value(value: bytes) -> bytes:
            # `value` is empty if the deletion has ended meanwhile. The object is then created as the plan has seen it.
            return edit(without_deletion(value or present.value))

        self._add(WriteAction.CANCEL, replace(present, value=new_value(present.value)), present, new_value)

    def leave_out(self, warning: str) -> None:
        """Record that something which the user has asked for cannot be written, and warn of it."""
        self.warnings.append(warning)
        self.is_partial = True

    def _add(
        self,
        action: WriteAction,
        state: ObjectState,
        present: ObjectState | None,
        edit: Edit,
        ignored: tuple[Path, ...] = (),
    ) -> None:
        """Record the step for `state`, the object that is written or deleted.

        As an `edit`, `bytes` leaves the value as it is. The `ignored` fields are left to a controller, so they are no
        part of the fingerprint.
        """
        if state.key.path == VOLUMES.path:
            edit = _with_retain(state.name, edit)
        step = WriteStep(action, state.name, state.key, references_of(state), len(state.value), state.lease, edit)
        if present:
            size = step.size + len(present.value)
            step = replace(step, size=size, seen=present.fingerprint(ignored), seen_uid=present.uid, ignored=ignored)
            if action in (WriteAction.DELETE, WriteAction.REPLACE):
                self._check_tombstone(present)
        self.steps[state.name] = step
        if action is not WriteAction.DELETE and state.key.path in _REMEMBERED_PATHS:
            self.wanted[state.name] = state

    def _check_tombstone(self, present: ObjectState) -> None:
        """Warn if the API servers cannot decode the row that deletes this object, which repeats its old value.

        The warning is needed only for a damaged value, and only if no `stand_in` can be written in its place. A
        stand-in is an object that has just the same kind and name. An encrypted value does not count as damaged.
        """
        if not (present.object or encryption(present.value) or stand_in(present.key, present.value)):
            self.advise_restart(present.key)

    def advise_restart(self, key: ObjectKey) -> None:
        """Advise restarting the API servers after the deletion of an object that is damaged or encrypted.

        An API server that cannot decode the row of a deletion stalls for a while, and may keep the object.
        """
        advice = (
            f"dqshell cannot read {key}. If kubectl cannot read it either, the API servers may miss its deletion. In "
            "that case, restart the API server afterwards on each node of the control plane, one at a time"
        )
        application = self.kine.application
        if isinstance(application, Kubernetes):
            _, api_server = application.control_plane
            advice += f":\n  {Service.snap(api_server).restart}"
        self.warnings.append(advice)

    def _is_sound(self, state: ObjectState) -> bool:
        """Whether the value may be written. A damaged one would make every list of its resource fail.

        An encrypted value may be written. Both a damaged and an encrypted value add a warning to the draft.
        """
        if state.object:
            return True
        try:
            decode(state.value)
        except Encrypted as error:
            what = f"some objects are encrypted ({error.provider}), and dqshell writes them unchanged"
            self.warnings.append(f"{what}. The API server needs that encryption key to read them")
        except Undecodable as error:
            self.leave_out(f"{state.key} is left out, because its value cannot be decoded: {error}")
            return False
        return True

    def action(self, name: str) -> WriteAction | None:
        step = self.steps.get(name)
        return step.action if step else None

    def new_uids(self) -> set[str]:
        """Return the uids of the objects that the steps create."""
        return {step.references.uid for step in self.steps.values() if step.action in CREATING}

    def returning(self) -> list[WriteStep]:
        """Return the steps that bring an object back."""
        return [step for step in self.steps.values() if step.action in (*CREATING, WriteAction.CANCEL)]

    @cached_property
    def ending_claims(self) -> dict[str, EndingClaim]:
        """The claims whose deletion had begun before the plan, by their keys."""
        return ending_claims(self.kine).found

    def present(self, name: str) -> ObjectState | None:
        return ObjectState.of(self.kine.latest(name))

    def afterwards(self, name: str) -> ObjectState | None:
        """Return a claim, a volume or a Service as it will be after the plan."""
        if name in self.steps:
            return self.wanted.get(name)
        return self.present(name)

    def owner_name(self, namespace: str, owner: Object) -> str:
        """Return the key of an owner of an object in this namespace; "" if its kind is unknown."""
        resource = self.catalog.of_kind(dig(owner, "apiVersion", of=str), dig(owner, "kind"))
        if resource is None:
            return ""
        return resource.key(namespace if resource.is_namespaced else "", dig(owner, "name", of=str))

    def has_owner_afterwards(self, namespace: str, owner: Object) -> bool:
        """Whether the object that this entry of ownerReferences names will exist after the plan, with the same uid."""
        name = self.owner_name(namespace, owner)
        if not name:
            return True  # the garbage collector leaves alone what it cannot look up
        uids = (owner.get("uid"), "")  # an encrypted owner shows no uid, so its name must be enough
        if step := self.steps.get(name):
            return step.action is not WriteAction.DELETE and step.references.uid in uids
        present = self.present(name)
        return present is not None and present.uid in uids


def _with_retain(name: str, edit: Edit) -> Edit:
    """Extend the edit of a volume so that it also sets the policy Retain, under which the data are never erased."""
    return lambda value: retained(ObjectState(name, edit(value)))


def deletion(kine: Kine, name: str) -> Draft:
    """Return the draft of `kube delete`, which deletes the key `name`. Raises Error.

    The only step is a tombstone: a new row that marks the object's key as deleted. That also works for an object which
    the API server cannot decode. But no finalizers run, so the draft warns of what stays behind, such as the objects in
    a deleted namespace.
    """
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
