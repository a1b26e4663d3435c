"""Run a rolling restart. For each node in turn: drain it, restart it, wait until it is back, and undrain it.

`dqshell rolling-restart --exec 'ssh "$NODE_HOST" reboot'` reboots every machine, but takes only one down at a time.
`_take_turn` does this for one node:

    1. drain    mark the node as about to go down, and move the leadership and perhaps its vote away (planner.py)
    2. restart  run the command, or ask the user, and wait until the node has really restarted (restart.py)
    3. return   wait until it stays up, and its application is back
    4. undrain  restore the roles, and check that it has caught up

The progress is saved in a file (restart_record.py), so the next run goes on where this one has stopped. In that state,
`order` has the addresses of the nodes that are still to be restarted, and `turn` tells how far the current node is. If
the members change during a drain or an undrain, as when the application moves a role, that part is planned again, up to
three times.
"""

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress

from ....errors import Error, Refused, TimedOut
from ....errors.classes import Cancelled
from ....errors.facts import ExitCode
from ....system import clock
from ....system.deadline import Deadline
from ....system.module_log import ModuleLog
from ....wording import counted, joined
from ...membership.cluster_admin import ClusterAdmin, still_present
from ...planning import drain_records
from ...planning.approval import Assumptions
from ...planning.member_differences import REACHABILITY_CHANGES, DifferenceKind
from ...planning.plan import Members, Plan
from ...readiness import roll_call
from ...readiness.application_return import wait_for_heartbeat
from ...readiness.half_upgraded import MemberVersions
from ...status import application_members
from ...status.drain_marker import DrainMarker
from ...status.quorum import Member
from ..drain import drain
from ..undrain import Undrain, has_lent_vote, wait_until_back
from .command import may_have_worked, variables_for, wait_until_ready
from .how_far import AFTER_SIGHTING, NodeReport, NodeState, first_reports, stopped_by
from .planner import Planner, await_restarted, transfer_to_best
from .restart import Restart, why_unsteady
from .restart_options import RollingOptions
from .restart_record import Turn, TurnPhase
from .resume import resume

_log = ModuleLog(__name__)

_MAX_REPLANS_PER_NODE = 3
_MAX_MISSED_PROBES = 3  # the undrain is refused if a node that is back has not answered this many probes
_REBALANCE_WAIT_SECONDS = 2.0  # seconds for an application to finish its own changes of the roles


class RollingRestart:
    """One run. Creating it changes nothing, and raises Refused if the run cannot be safe.

    `named`: the addresses of the nodes to restart; empty for all.

    schedule  what is expected to happen, after the turn that an earlier run has left unfinished
    reports   the state of each node, by address; true at any time, also after an error
    versions  those of the application's members at the start
    untested  the addresses of restarted nodes that may lag, because they could not be checked
    """

    def __init__(self, admin: ClusterAdmin, members: Members, named: Sequence[str], options: RollingOptions) -> None:
        self._admin = admin
        self._has_moved_leadership = False
        self._replans = 0
        self._roles_before: dict[int, int] = {}  # the roles before the present turn, by id, for its undrain
        self.options = options
        self.untested: list[str] = []
        self.versions = MemberVersions(admin.view, admin.target, admin.listener)
        self._state = resume(members, named, options, admin.listener, {one.address for one in self.versions.behind})
        admin.policy.restarted = dict.fromkeys(self._state.restarted, options.wait)
        if not options.is_dry_run and not options.skips_absent:
            members = await_restarted(admin)
        self.planner = Planner(admin, members, self._state, options.checks, options.skips_absent)
        self.schedule = self.planner.foresee()
        self.reports = first_reports(self._state, members, self.planner.absent, admin.view.names())

    def scope(self, is_schedule_binding: bool) -> Assumptions:
        """What must not change in the cluster while the user is asked to approve the run.

        Nodes may go down, come back or be drained meanwhile, because each turn checks anew that all are in service. The
        schedule is binding if a person approves it, and no application moves the roles. The roles must then stay as
        that person has seen them.
        """
        state = self._state
        named = [*state.order, *([state.turn.address] if state.turn else [])]
        ignored = [*REACHABILITY_CHANGES, DifferenceKind.DRAINED]
        if not is_schedule_binding:
            ignored.append(DifferenceKind.ROLE)
        return Assumptions(named=named, on_voters=is_schedule_binding, ignored=ignored)

    def run(self) -> None:
        """Restart the nodes. Stops at the first error, which then tells what was done."""
        state = self._state
        _log.info("rolling restart of %s; done earlier: %s", list(state.order), list(state.restarted))
        try:
            if state.turn is not None and self._has_gone_down_after_all(state.turn):
                state.turn.phase = TurnPhase.RESTARTING
            if state.turn is not None and state.turn.phase is not TurnPhase.DRAINING:
                self._finish_turn(state.turn)
            while state.order:
                self._take_turn(*self.planner.next_drain())
        except (Error, Cancelled) as error:
            _log.info("the rolling restart stops: %s", type(error).__name__)
            self._keep_state()
            raise stopped_by(error, state) from None
        if self._has_moved_leadership or self.schedule.last_transfer:
            self._end_on_best_leader()
        # Delete the state last. If we were interrupted after deleting it, the next run would restart all nodes again.
        state.forget()

    def _has_gone_down_after_all(self, turn: Turn) -> bool:
        """Whether a command that was to be repeated has taken effect while the user was reading the question.

        An earlier run has started the same command for this turn, and this run was about to start it again. A node
        loses its drain marker when it restarts, so the sign is that the marker was there when this run was planned, and
        is not found now.
        """
        node = self.reports[turn.address].node
        is_repeated = turn.phase is TurnPhase.DRAINING and turn.started > 0 and turn.command == self.options.command
        return is_repeated and node.marker is not None and self._admin.marker_of(node) is None

    def _take_turn(self, node: Member, plan: Plan) -> None:
        report = self.reports[node.address]
        begun = clock.monotonic()
        # Remember the roles, because an application may change any of them while the node is down. If the node is
        # drained already, the present roles are not the original ones, which only the record of that drain has.
        if not node.drained:
            self._roles_before = {one.id: one.role for one in plan.before if one.online}
        self._announce(report, "draining")
        try:
            turn = self._drain(node, plan, report)
        except Error as error:
            if not self._may_replan(plan, error):
                raise
            return  # the node is still the next one
        self.planner.check_before_restart(node)
        with self._restart(turn, report) as restart:
            self._ask_for(restart, report)
            self._bring_back(restart, turn, report)
        report.seconds = round(clock.monotonic() - begun, 1)
        if not may_have_worked(turn.command_exit or 0):
            self._stop_after_failure(turn, report)
        self._end_turn(turn, report)

    def _finish_turn(self, turn: Turn) -> None:
        """Go on with a node whose restart an earlier run has asked for."""
        report = self.reports[turn.address]
        if turn.phase is TurnPhase.RESTARTING:
            self._announce(report, "its restart was asked for earlier, and is not repeated; waiting for it")
        with self._restart(turn, report) as restart:
            self._bring_back(restart, turn, report)
        self._end_turn(turn, report)

    def _drain(self, node: Member, plan: Plan, report: NodeReport) -> Turn:
        state = self._state
        turn = state.turn or Turn(node.address, DrainMarker.new(is_rolling=True).weight)
        state.turn = turn
        try:
            state.save()
            drain(self._admin, plan, node, DrainMarker(turn.marker))
        finally:
            self.planner.note_leader()
            record = drain_records.find(node, plan.before)
            if record is None or (record.marker != turn.marker and not node.drained):
                state.turn = None  # the drain has failed, and has taken everything back
            else:
                report.state = NodeState.DRAINED
        if plan.next_leaders:
            self._has_moved_leadership = True
        return turn

    @contextmanager
    def _restart(self, turn: Turn, report: NodeReport) -> Iterator[Restart]:
        """However it ends, the report tells what was last seen of the node."""
        admin = self._admin
        record = drain_records.find(report.node, admin.view.members())
        with closing(Restart(self._state, turn, record, admin.target.network, admin.listener)) as restart:
            try:
                yield restart
            finally:
                report.command_exit = turn.command_exit
                if turn.phase is not TurnPhase.DRAINING:
                    report.state = AFTER_SIGHTING[restart.sighting]

    def _ask_for(self, restart: Restart, report: NodeReport) -> None:
        options = self.options
        restart.begin(options.command)
        if options.command:
            self._announce(report, "running the command")
            restart.run_command(report.name, options.variables, options.has_terminal)
        else:
            options.instruct(f"Restart {report.called} now. dqshell continues when the node is back.")

    def _bring_back(self, restart: Restart, turn: Turn, report: NodeReport) -> None:
        """Wait for the node, and undrain it.

        Usually, the application is awaited first. But another member may hold this node's vote without the
        application's knowledge, and such a member sends no heartbeats as the leader. Then the roles are restored first
        (`roles_first`).
        """
        restart.wait(self.options.wait)
        self._announce(report, "has restarted")
        self._state.former_leaders.discard(report.node.address)
        self._admin.policy.lagging.discard(report.node.address)  # its undrain decides that anew
        self._admin.policy.restarted[report.node.address] = self.options.wait
        roles_first = has_lent_vote(report.node, self._admin.view.members())
        with self._patiently():
            self._wait_until_reliable(restart, report, with_application=not roles_first)
            back = self._put_back(report.node, turn)
            if roles_first:
                self._wait_for_application(report)
        self._replans = 0
        self._roles_before = {}
        if back.plan.next_leaders:
            self._state.leader = back.plan.next_leaders[-1]
        if back.may_lag and not roll_call.is_possible(back.members):
            self.untested.append(report.node.address)
            self._announce(report, "is back")  # the end of the run says how to check it
        else:
            self._announce(report, "is back in service")

    def _wait_until_reliable(self, restart: Restart, report: NodeReport, with_application: bool) -> None:
        """Wait until a node that has restarted can be relied on. Raises TimedOut, NoLeader, Refused.

        A node may answer right after its start, and crash a moment later. So it must follow the leader, keep one
        connection open for `options.stable` seconds, be online in its application, and pass the command of --ready. If
        it has lost its drain marker by then, it may have restarted again, and the wait begins anew.

        `restart.keep_drained` sets the marker again if it is gone. Like `why_unsteady`, it returns why the node may
        have gone down, or "". Without `with_application`, the caller must call `_wait_for_application` later.
        """
        admin, options, address = self._admin, self.options, report.node.address
        deadline = Deadline(options.wait)
        while True:
            wait_until_back(admin, report.node)
            restart.keep_drained()
            problem = why_unsteady(address, options.stable, admin.target.network, admin.listener)
            if not problem:
                wait_until_back(admin, report.node)  # a node that stalls follows the leader for a moment first
                if with_application:
                    self._wait_for_application(report)
                problem = restart.keep_drained()
            if not problem:
                return
            if deadline.has_passed:
                message = f"after {options.wait:g} s {address} has not answered steadily for {options.stable:g} s"
                raise TimedOut(f"{message}: {problem}", advice="Look for the cause in that node's system log.")
            admin.listener.notice(f"waiting for {address} again: {problem}")

    def _wait_for_application(self, report: NodeReport) -> None:
        """Wait for what the application's tables say, and then for the user's check. Raises TimedOut, NoLeader."""
        admin, options, address = self._admin, self.options, report.node.address
        self.versions.wait_until_upgraded(address)
        wait_for_heartbeat(address, admin.target, admin.listener)
        if options.ready:
            variables = variables_for(address, report.name, options.variables)
            wait_until_ready(options.ready, address, variables, options.wait, admin.listener)
            application_members.read_anew(admin.target)  # the command may have ended an evacuation

    def _end_turn(self, turn: Turn, report: NodeReport) -> None:
        """`turn.counts` is False if the turn belongs to an earlier rolling restart, and is only brought to its end."""
        state = self._state
        state.turn = None
        if turn.counts:
            state.restarted.append(turn.address)
            state.order = [address for address in state.order if address != turn.address]
        report.state = NodeState.PENDING if turn.address in state.order else NodeState.DONE
        state.save()

    def _stop_after_failure(self, turn: Turn, report: NodeReport) -> None:
        """Raise Error, unless a person accepts that the command has failed. The node is then back, but not done.

        --yes is no answer to this question, because an upgrade that breaks one node would break all.
        """
        self._state.turn = None
        report.state = NodeState.PENDING
        code = turn.command_exit
        failure = f"{report.called} has restarted and is back, but your --exec command has failed with exit code {code}"
        if self.options.may_ask:
            left = len(self._state.order) - 1
            then = "If you go on, this node counts as done"
            if left:
                then += f", and the same command runs for {counted(left, 'more node')}"
            with suppress(Refused):
                self.options.confirm(f"{failure}. {then}")
                return
        raise Error(failure, advice="Fix that command. The next run starts it again for this node.")

    def _put_back(self, node: Member, turn: Turn) -> Undrain:
        """Undrain the node, with a new plan if the members change meanwhile. Returns the undrain that was done."""
        while True:
            back = self._plan_undrain(node, turn)
            try:
                back.carry_out(self._admin)
                return back
            except Error as error:
                if not self._may_replan(back.plan, error):
                    raise

    def _may_replan(self, plan: Plan, error: Error) -> bool:
        """Whether to plan again, because the members have changed. Applications move roles at any time.

        `lapsed_by` has the changes that have ended the plan's approval. If it is empty, the step has simply failed, and
        is not repeated. These changes are `final`, and forbid a new plan, too:

        - Another node was drained.
        - A node was lost or has come back, and the plan moves the leadership, so that each attempt stops the writes.

        A voter that this run has restarted does not count as lost if it is only cut off from the leader, because it may
        still be catching up. Before returning True, this waits a moment, and probes the cluster again.
        """
        lapsed_by = self._admin.approval_of(plan).lapsed_by
        restarted = self._admin.policy.restarted
        changes = {
            one.change for one in lapsed_by if one.change is not DifferenceKind.CUT_OFF or one.address not in restarted
        }
        final = {DifferenceKind.DRAINED, *REACHABILITY_CHANGES} if plan.next_leaders else {DifferenceKind.DRAINED}
        if not lapsed_by or changes & final:
            return False
        if error.exit_code is ExitCode.UNKNOWN or self._replans >= _MAX_REPLANS_PER_NODE:
            return False
        clock.sleep(_REBALANCE_WAIT_SECONDS)
        view = self._admin.probe_with_leader()
        assert view.leader is not None
        if view.leader.address in plan.next_leaders:
            self._state.leader = view.leader.address
        self._replans += 1
        self._admin.listener.notice(
            f"the cluster has changed, so dqshell is planning this step again: {joined(*map(str, lapsed_by))}"
        )
        return True

    @contextmanager
    def _patiently(self) -> Iterator[None]:
        """Wait as long as for a restart, because a node that was down for long may need a copy of all data."""
        target = self._admin.target
        usual = target.wait
        target.wait = self.options.wait
        try:
            yield
        finally:
            target.wait = usual

    def _probe_until_it_answers(self, node: Member) -> tuple[Members, Member]:
        """The members and the node, from a probe that the node answers.

        Only such a probe shows the node's drain marker, which the undrain must remove.
        """
        for _ in range(_MAX_MISSED_PROBES):
            _, members = self._admin.members()
            node = still_present(members, node.id, node.address)
            if node.answers:
                return members, node
            wait_until_back(self._admin, node)
        raise Refused(
            f"{node.address} answers only now and then, so it stays drained",
            advice="Look for the cause in that node's system log.",
        )

    def _plan_undrain(self, node: Member, turn: Turn) -> Undrain:
        members, node = self._probe_until_it_answers(node)
        if node.marker not in (None, DrainMarker(turn.marker)):
            raise Refused(f"{node.address} was {node.marker}", advice="Wait until that maintenance has ended.")
        back = Undrain(members, node, drain_records.find(node, members), self._roles_before, has_restarted=True)
        if back.plan.dangers:
            message = f"{node.address} cannot be undrained: {joined(*back.plan.dangers)}"
            raise Refused(message, advice="Check the nodes.")
        return back

    def _end_on_best_leader(self) -> None:
        """Move the leadership to the best voter. All nodes are done, so a failure here is only a warning."""
        try:
            # One probe may be delayed, and make a near node seem distant.
            samples = [self._admin.members()[1] for _ in range(3)]
            steps = [transfer_to_best(members) for members in samples]
            # Move the leadership only if every probe has found a better leader.
            if steps[-1] is not None and None not in steps:
                self._admin.perform(Plan(samples[-1], [steps[-1]]))
        except Error as error:
            self._admin.listener.warning(
                "all restarts are done, but dqshell may have failed to move the leadership to the best voter: "
                f"{error.message}"
            )

    def _keep_state(self) -> None:
        """Save the state after a failure. `former_leaders` alone are worth saving, because they must not lead again."""
        state = self._state
        if state.turn is None and not state.restarted and not state.former_leaders:
            state.forget()  # the next run has nothing to go on with
            return
        with suppress(Error):  # the state that was saved last is safe to go on with, too
            state.save()

    def _announce(self, report: NodeReport, what: str) -> None:
        _log.info("%s: %s", report.node.address, what)
        place = list(self.reports).index(report.node.address) + 1
        self.options.narrate(f"[{place}/{len(self.reports)}] {report.name or report.node.address}: {what}")
