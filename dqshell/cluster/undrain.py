"""Undrain a node: restore the roles and its weight, and wait until it has caught up."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ..driver import SPARE, VOTER
from ..errors import NOTHING_CHANGED, Error
from ..system.log import Logger
from . import drains
from . import plan as plans
from .administrator import Administrator
from .drains import DrainRecord
from .quorum import Member
from .survey import wait_until_followed
from .write_probe import wait_until_caught_up

_log = Logger(__name__)


class Undrain:
    """How a node is undrained. This is decided before anything is done, once the node answers.

    `roles_before`: more roles to restore than the `record` has, by id.

    plan           the steps that restore the roles
    role           the node's role afterwards
    marker         the drain marker that the node still has, so that it has not restarted; or None
    has_caught_up  whether that is certain afterwards, because it leads, gets its vote back, or was seen to
    """

    def __init__(
        self,
        members: Sequence[Member],
        node: Member,
        record: DrainRecord | None,
        roles_before: Mapping[int, int] | None = None,
    ) -> None:
        self.record = record
        self.marker = node.marker
        self.node = node.changed(drained=False, marker=None)
        self.members = [self.node if member.id == node.id else member for member in members]
        roles = record.to_restore(self.members) if record else {}
        roles.update(roles_before or {})
        self.plan = plans.undrain(self.members, self.node, roles)
        self.role = roles.get(node.id, node.role)
        # The leader confirms a promotion only when the node has everything.
        self.has_caught_up = node.leads or (self.role == VOTER and node.role != VOTER)

    @property
    def may_lag(self) -> bool:
        """Whether only a test write can show that the node has caught up. A spare gets no data at all."""
        return not self.has_caught_up and self.role != SPARE

    def carry_out(self, admin: Administrator, database: str | None = None, readonly: bool = False) -> None:
        """`database`: where to make a test write; None for none. Raises as `change.carry_out` does."""
        address = self.node.address
        _log.info("undraining %s", address)
        if self.plan.steps:
            self._restore_roles(admin)
        with admin.reporting_changes():
            if self.plan.steps:
                wait_until_followed(address, admin.target, admin.listener)
            if database is not None:
                wait_until_caught_up(address, database, admin.target, admin.listener, readonly)
                self.has_caught_up = True
        if not self.plan.steps:
            self._restore_weight(admin)  # last, so that the node stays drained if it does not catch up
        if self.record is not None:
            self.record.forget()
        _log.info("%s is undrained", address)

    def _restore_roles(self, admin: Administrator) -> None:
        self._restore_weight(admin)  # first, because no plan relies on a node that has the marker
        try:
            admin.perform(self.plan)
        except Error as error:
            if self.marker is not None and error.exit_code in NOTHING_CHANGED:
                admin.weigh(self.node, self.marker.weight)
            raise

    def _restore_weight(self, admin: Administrator) -> None:
        weight = self.record.weight if self.record else 0
        if self.marker is not None:
            drains.note_early_undrain(self.node, self.members)
            admin.weigh(self.node, weight)
        elif weight and not self.node.weight:
            # A restarted node has the weight 0. Any other was set since, by its program or a person, and stays.
            admin.weigh(self.node, weight)
