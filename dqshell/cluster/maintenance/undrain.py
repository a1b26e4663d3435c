"""Undrain a node: restore the roles and its weight, and wait until it has caught up.

A drain has prepared the cluster for the node going down. It has left a drain marker in the node's weight, and a record
of the former roles on this machine. If it has made the stand-by 10.0.0.4:9001 a voter and 10.0.0.1:9001 a spare, then
undraining 10.0.0.1:9001 gives both their roles back, in this order:

    1. make 10.0.0.1:9001 a voter       the leader confirms that only when the node has caught up
    2. make 10.0.0.4:9001 a stand-by

If the node gets no vote back, a roll call shows whether it has caught up (see catch_up_check.py). Where an application
chooses the roles, only those that the drain itself has changed are restored. The rolling restart uses this, too.

A member `is_managed` if an application runs it, because all known applications choose the roles themselves. Some of
them, such as LXD, also keep their own copy of each role, and would not learn of a role that dqshell assigns. Only their
members have `keeps_role` set, too. `record.changed` has the ids of the members whose role the drain has changed.
"""

from collections.abc import Mapping, Sequence

from ...driver import SPARE, VOTER
from ...driver.quirks.restart_marker import set_weight
from ...driver.routing.kept_connections import borrow
from ...errors import DatabaseError, Error, Interrupted
from ...errors.facts import NOTHING_CHANGED
from ...system.module_log import ModuleLog
from ..membership.cluster_admin import ClusterAdmin
from ..planning import drain_records
from ..planning import plan as plans
from ..planning.drain_records import DrainRecord
from ..readiness.application_return import wait_for_heartbeat, wait_for_voters
from ..status.drain_marker import read_marker
from ..status.quorum import Member
from ..status.waiting import wait_until_followed
from .catch_up_check import check_caught_up

_log = ModuleLog(__name__)

_MAX_UNMARKING_ATTEMPTS = 3


def wait_until_back(admin: ClusterAdmin, node: Member) -> None:
    """Wait until a node that was down follows the leader again. Raises as `wait_until_followed` does.

    A node that comes back without its data is refused, with two exceptions: it was a spare before the drain, and so
    need not have had any, or the user has given --force.
    """
    record = drain_records.find(node, admin.view.members())
    had_data = _role_before(node, record) != SPARE and not admin.force
    wait_until_followed(node.address, admin.target, admin.listener, had_data)


def has_lent_vote(node: Member, members: Sequence[Member]) -> bool:
    """Whether a drain has given this node's vote to another member, without the application's knowledge.

    If that member leads, its application does not know it, and so sends no heartbeats (see plan.may_lend_vote).
    """
    record = drain_records.find(node, members)
    return node.keeps_role and record is not None and bool(record.changed)


def _role_before(node: Member, record: DrainRecord | None) -> int:
    if record is None or node.id not in record.roles:
        return node.role
    before, _ = record.roles[node.id]
    return before


class Undrain:
    """How a node is undrained. This is decided before anything is done, once the node answers.

    `record` is the record of the drain, or None if this machine has none. `roles_before` has further roles to restore,
    by the id of the member. It is ignored for a managed node, where only the drain's own changes are reversed.

    A restart normally removes the drain marker. `has_restarted` says that the node has restarted although it has a
    marker, because a rolling restart has set the marker again.

    plan           the steps that restore the roles
    role           the node's role afterwards
    marker         the drain marker that the node still has, or None
    is_early       the node has not restarted since it was drained
    unaware        the addresses of voters that have got their vote from the drain, and cannot safely give it back.
                   Their application may not know that they vote
    has_caught_up  the node leads, or the plan makes it a voter, or it has passed the check. Otherwise that is unknown
    """

    def __init__(
        self,
        members: Sequence[Member],
        node: Member,
        record: DrainRecord | None,
        roles_before: Mapping[int, int] | None = None,
        has_restarted: bool = False,
    ) -> None:
        self.record = record
        self.marker = node.marker
        self.is_early = node.marker is not None and not has_restarted
        self.unaware: list[str] = []
        self.node = node.changed(drained=False, marker=None)
        self.members = [self.node if member.id == node.id else member for member in members]
        roles = record.to_restore(self.members) if record else {}
        if record is not None and node.is_managed:
            roles = {id: role for id, role in roles.items() if id in record.changed}
        elif not node.is_managed:
            roles.update(roles_before or {})
        # The former roles can simply be restored, unless the application would miss that a vote has come back. That is
        # so for LXD with more than two members, for example. There, dqshell only demotes, and promotes nobody.
        if plans.may_lend_vote(node, members):
            self.plan = plans.undrain(self.members, self.node, roles)
        else:
            self.plan = self._take_votes_back(roles)
        self.role = next(member.role for member in self.plan.after if member.id == node.id)
        # A promotion proves that the node has caught up, because the leader confirms it only then.
        self.has_caught_up = node.leads or (self.role == VOTER and node.role != VOTER)

    def _take_votes_back(self, roles: Mapping[int, int]) -> plans.Plan:
        """The plan that only demotes the members to which the drain has given a vote.

        It is for clusters in which a vote may not be lent (see plan.may_lend_vote). `drain` changes no roles there, so
        the plan is empty unless an earlier version of dqshell has made the drain.

        The application on a member that got a vote does not know of it. So that member gets its former role back, or is
        added to `unaware` if that would be dangerous. The drained node is not promoted, because its application would
        not learn of the vote either. The application is left to choose the next voter.
        """
        plan = plans.Plan(self.members, [])
        for id, role in roles.items():
            member = next(one for one in plan.after if one.id == id)
            if member.role != VOTER or role == VOTER:
                continue
            demotion = plans.assign(plan.after, member, role)
            if demotion.dangers:
                self.unaware.append(member.address)
            else:
                plan = plans.Plan(self.members, [*plan.steps, *demotion.steps])
        return plan

    @property
    def while_marked(self) -> plans.Plan:
        """The plan for the members as they are now, before the node's drain marker is taken away."""
        node = self.node.changed(drained=self.marker is not None, marker=self.marker)
        return plans.Plan([node if one.id == node.id else one for one in self.members], self.plan.steps)

    @property
    def may_lag(self) -> bool:
        """Whether only a check can show that the node has caught up. A spare gets no data at all."""
        return not self.has_caught_up and self.role != SPARE

    def carry_out(self, admin: ClusterAdmin, awaits_application: bool = False) -> None:
        """Undrain the node. Raises as `change.carry_out` and `check_caught_up` do.

        `awaits_application`: also wait until the application is back on the node.
        If a managed node does not get its former role back, its application gets time to choose another voter.
        """
        address = self.node.address
        _log.info("undraining %s", address)
        if self.plan.steps:
            self._restore_roles(admin)
        with admin.reporting_changes():
            if self.plan.steps:
                wait_until_followed(address, admin.target, admin.listener)
            if awaits_application:
                wait_for_heartbeat(address, admin.target, admin.listener)
            if self.node.is_managed and self.role != _role_before(self.node, self.record):
                wait_for_voters(admin.target, admin.listener)
            if self.may_lag:
                self.has_caught_up = check_caught_up(admin, address)
        if not self.plan.steps:
            self._restore_weight(admin)  # last, so that the node stays drained if it does not catch up
        if self.record is not None:
            self.record.forget()
        if not self.is_early:
            drain_records.forget_early_undrain(self.node, self.members)
        _log.info("%s is undrained", address)

    def _restore_roles(self, admin: ClusterAdmin) -> None:
        """Remove the drain marker, and perform the plan. If that fails without any change, set the marker again."""
        self._restore_weight(admin)  # first, because no plan relies on a node that has the marker
        try:
            admin.perform(self.plan)
        except Error as error:
            if self.marker is not None and error.exit_code in NOTHING_CHANGED:
                admin.set_weight(self.node, self.marker.weight)
            raise

    def _restore_weight(self, admin: ClusterAdmin) -> None:
        """Give the node its weight from before the drain, which also removes its drain marker if it still has one."""
        weight = self.record.weight if self.record else 0
        if self.is_early:
            drain_records.note_early_undrain(self.node, self.members)
        if self.marker is not None:
            self._remove_marker(admin, weight)
        elif weight and not self.node.weight:
            # A restarted node has the weight 0. Any other was set since, by its program or a person, and stays.
            admin.set_weight(self.node, weight)

    def _remove_marker(self, admin: ClusterAdmin, weight: int) -> None:
        """Replace the drain marker with this weight. Raises Error.

        A node that is catching up may miss the request. So it is tried several times, because a marker that stays would
        hold up all other maintenance.
        """
        for _ in range(_MAX_UNMARKING_ATTEMPTS):
            try:
                with borrow(admin.target.network, self.node.address, read_marker) as (connection, marker):
                    if marker in (None, self.marker):  # any other is that of a later drain
                        set_weight(connection, weight)
                return
            except Interrupted:
                raise
            except DatabaseError as error:
                _log.info("%s may have kept its drain marker: %s", self.node.address, error.for_log)
                wait_until_back(admin, self.node)
        raise Error(
            f"{self.node.address} answers only now and then, so it may stay drained",
            advice="Look for the cause in that node's system log, and then undrain the node again.",
        )
