"""Hold the state that one command's membership changes share: the cluster, the policy, the listener, the steps done.

`add`, `remove`, `drain` and the other commands that change a cluster all work through one ClusterAdmin:

    view, members = admin.members()             # waits for a leader that a majority of the voters names
    admin.perform(plan.remove(members, node))

Each Member that it returns combines the answers of the nodes (the View), the user's preferences for leaders (the
Policy), and this machine's records of drained nodes. A drained node has a "drain marker": a special weight, which also
encodes who has drained it, and when.

ClusterAdmin asks the user nothing: InteractiveAdmin, in commands/framework/, adds that.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from copy import copy

from ...driver import SPARE, Connection, Listener
from ...driver.quirks.restart_marker import set_weight
from ...driver.routing.advice.absent import Presence
from ...driver.routing.countdown import Countdown
from ...driver.routing.kept_connections import borrow
from ...errors import DatabaseError, Error, NoLeader, Outcome, Refused
from ...errors.classes import Cancelled
from ...system.module_log import ModuleLog
from ...wording import listed
from ..planning import drain_records
from ..planning.approval import Approval
from ..planning.plan import Plan
from ..planning.policy import Policy
from ..readiness.roll_call import remove_leftover
from ..status import trouble_advice  # noqa: F401, because it is imported only to be loaded
from ..status.cluster_view import View
from ..status.drain_marker import DrainMarker, read_marker, this_user
from ..status.poller import ClusterPoller
from ..status.quorum import Member
from ..status.target import Target
from ..status.waiting import wait_for_confirmed_leader
from .change import carry_out, with_progress

_log = ModuleLog(__name__)


class ClusterAdmin:
    """Probes the cluster `target`, and changes it.

    force      override refusals. That does not include a failed quorum check
    dry_run    change nothing
    view       the result of the latest probe
    taken      the steps that were really done, in words
    done       those of finished plans, in the past tense. The error of a failed plan names that plan's steps itself
    approval   the latest plan, with the state of the cluster for which it was approved; None before the first plan
    is_proven  False once a plan has taken a node away, and no quorum check has shown that the others can commit
    """

    def __init__(
        self, target: Target, listener: Listener, policy: Policy, force: bool = False, dry_run: bool = False
    ) -> None:
        self.target = target
        self.listener = listener
        self.policy = policy
        self.force = force
        self.dry_run = dry_run
        self.view = View([])
        self.done: list[str] = []
        self.taken: list[str] = []
        self.approval: Approval | None = None
        self.is_proven = True

    def running_directory(self, address: str) -> str:
        """The data directory that this member runs on; "" unless it is known to be readable on this machine."""
        return ""

    def probe_with_leader(self, patient: bool = False) -> View:
        """The cluster, with a leader that a majority names.

        It always waits for an election. If no majority of the voters even answers, it fails at once, unless `patient`.
        A command's first probe is also patient if the user has typed --wait.

        Raises NoLeader, Refused (there are several clusters, or a member has an unknown role).
        """
        is_first = not self.view.nodes
        if is_first:
            self.view = self._first_probe(patient or self.target.is_patient)
        else:
            self.view = wait_for_confirmed_leader(self.target, self.listener, patient)
        for node in self.view.nodes:
            if node.has_unknown_role:
                raise Refused(
                    f"not done: the role of {node.address} is {node.role_name}, so dqshell cannot tell what is safe",
                    advice="Use a newer dqshell, or the application's own tools.",
                )
        if is_first:
            self.policy.report_unknown_names(self.view, self.listener)
            for warning in drain_records.warnings():
                self.listener.notice(warning)
            self._remove_leftover()
        return self.view

    def _remove_leftover(self) -> None:
        """Remove the temporary spare of an earlier roll call. A failure does not stop the command that may mend it."""
        assert self.view.leader is not None
        if self.view.leader.temporary_spare is not None and not self.dry_run:
            try:
                remove_leftover(self.target, self.listener)
            except Refused as error:
                self.listener.warning(error.message)

    def _first_probe(self, patient: bool) -> View:
        """As `wait_for_confirmed_leader`, but also wait for members that still have an old list of members.

        Right after a recovery, such members look like another cluster, and may even cause NoLeader. So after NoLeader,
        the nodes are probed once more if time is left. The wait goes on if that probe finds an old list or a confirmed
        leader. Otherwise the error is raised.
        """
        poller = ClusterPoller(self.target, self.listener)
        try:
            view = wait_for_confirmed_leader(self.target, self.listener, patient)
            if not _with_old_lists(view):
                return view
        except NoLeader:
            if poller.has_passed:
                raise
            view = poller.probe()
            if not (_with_old_lists(view) or view.leader_is_confirmed):
                raise

        def obstacle(view: View) -> str:
            late = _with_old_lists(view)
            return f"waiting for {listed(late)} to get the leader's list of members" if late else ""

        poller.until(poller.probe, obstacle, view)
        return wait_for_confirmed_leader(self.target, self.listener, patient)

    def members(self, patient: bool = False) -> tuple[View, list[Member]]:
        """The result of `probe_with_leader`, and its members with all that is known about them."""
        view = self.probe_with_leader(patient)
        return view, self.known_members()

    def wait_for_answer(self, node: Member) -> tuple[Member, list[Member]]:
        """Give a node the whole --timeout, if it was silent in the latest probe. Returns it, and all members."""
        if node.presence is Presence.SILENT:
            patient = copy(self.target)
            patient.awaited = {*patient.awaited, node.address}
            self.view = wait_for_confirmed_leader(patient, self.listener)
        members = self.known_members()
        return still_present(members, node.id, node.address), members

    def wait_while_cut_off(self, voters: Sequence[str], seconds: float) -> None:
        """Probe again, for up to `seconds`, while all of these voters answer, but do not follow the leader.

        A voter that catches up loses the leader now and then, because the heartbeats wait behind its data.
        """

        def obstacle(view: View) -> str:
            are_cut_off = {node.address for node in view.cut_off}.issuperset(voters)
            return f"waiting for {listed(voters)}" if are_cut_off else ""

        if not (voters and seconds and obstacle(self.view)):
            return
        self.listener.notice(
            f"waiting up to {seconds:g} s for {listed(voters)} to follow the leader. A node that was just restarted "
            "may still be catching up"
        )
        Countdown(seconds, self.listener).until(self.probe_with_leader, obstacle, self.view)

    def known_members(self) -> list[Member]:
        """The members of the latest view."""
        members = drain_records.with_recorded_drains(self.policy.members(self.view))
        return [member.changed(drained_here=_is_drained_here(member, members)) for member in members]

    def marker_of(self, node: Member) -> DrainMarker | None:
        """The drain marker that a node has now; None if it has none, or does not answer."""
        if not node.answers:
            return None
        try:
            with borrow(self.target.network, node.address, read_marker) as (_, marker):
                return marker
        except DatabaseError:
            return None

    def approval_of(self, plan: Plan) -> Approval:
        """The approval that this plan was given. If the user was not asked, the plan counts as approved as it is."""
        if self.approval is None or self.approval.plan is not plan:
            self.approval = Approval(plan, force=self.force)
        return self.approval

    def perform(self, plan: Plan) -> None:
        """Carry out a plan. Raises as `change.carry_out` does."""
        approval = self.approval_of(plan)
        done = []

        def note(step: str, in_past_tense: str) -> None:
            self.taken.append(step)
            done.append(in_past_tense)

        carry_out(plan, self.target, self.listener, force=self.force, policy=self.policy, approval=approval, note=note)
        self.done += done

    def set_weight(self, node: Member, weight: int) -> None:
        """Set a node's weight, or its drain marker. A node that does not answer needs none: it counts as down."""
        if not node.answers:
            return
        _log.info("setting the weight of %s to %d", node.address, weight)
        try:
            with borrow(self.target.network, node.address, question=Connection.leader) as (connection, _):
                set_weight(connection, weight)
        except Error as error:
            kept = "may have kept" if error.outcome is Outcome.UNKNOWN else "has kept"
            self.listener.notice(
                f"dqshell could not set the weight or the drained state of {node.address}, so the node {kept} its "
                f"old weight: {error.message}"
            )

    @contextmanager
    def reporting_changes(self) -> Iterator[None]:
        """Add the changes done so far to any error, and never claim that nothing was changed if something was."""
        try:
            yield
        except (Error, Cancelled) as error:
            if not self.done:
                raise
            raise with_progress(error, self.done) from None


def _is_drained_here(member: Member, members: Sequence[Member]) -> bool:
    """Whether this user has set the member's drain marker with `drain`, on this machine."""
    marker = member.marker
    if marker is None or marker.is_rolling:
        return False
    record = drain_records.readable(member, members)
    # With sudo, several people share one state directory.
    return marker.user in ("", this_user()) and record is not None and record.has_set(marker)


def _with_old_lists(view: View) -> list[str]:
    """The members that seem to be of another cluster only because their list of members is older than the leader's.

    A node `is_stranger` if its list is not that of the expected cluster, and `is_replaced` if it does not seem to be
    the member that is listed at its address. If dqshell has taken the old list for the expected one, the leader seems
    to be the stranger instead.

    In each of these cases, the node is a true member if it names no other leader, and its list has two ids: that of the
    leader (`named_id`), and the one that the leader lists for this node.
    """
    found = []
    for leader in (node for node in view.nodes if node.claims_to_lead):
        ids = {member.address: member.id for member in leader.members if member.role != SPARE}  # spares get no list
        for node in view.nodes:
            seems_foreign = node.is_stranger or node.is_replaced or leader.is_stranger
            is_misjudged = node.members != leader.members and seems_foreign
            knows_both = {leader.named_id, ids.get(node.address)} <= {member.id for member in node.members}
            if is_misjudged and knows_both and node.named_leader in ("", leader.address):
                found.append(node.address)
    return found


def still_present(members: Sequence[Member], id: int | None, address: str) -> Member:
    """The member with this id among the present ones. Raises Refused if it is no longer a member."""
    for found in members:
        if found.id == id:
            return found
    raise Refused(f"{address} is not a member of this cluster")
