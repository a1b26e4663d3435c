"""Run a rolling restart. For each node in turn: drain it, restart it, wait until it is back, and undrain it."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from time import monotonic

from ...errors import Cancelled, Error, PartlyDone, Refused, TimedOut
from ...system.interrupts import sleep
from ...system.log import Logger
from ...wording import joined
from .. import drains
from ..administrator import Administrator, still_present
from ..drain import drain
from ..drain_marker import DrainMarker
from ..plan import AssignStep, Members, Plan
from ..quorum import Member
from ..quorum_check import QuorumCheckStep
from ..survey import wait_until_followed
from ..undrain import Undrain
from ..write_probe import needs_own_database
from .planner import Planner
from .report import AFTER_SIGHTING, NodeReport, NodeState, first_reports, stopped_by
from .restart import Restart
from .resume import resume
from .schedule import transfer_to_best
from .state import Phase, Turn
from .watch import stays_up

_log = Logger(__name__)

_REPLANS = 3  # for each node
_REBALANCE = 2.0  # seconds for a product to finish its own changes of the roles


@dataclass(frozen=True)
class Options:
    """What the user wants.

    command       restarts a node; "" if a person does it
    variables     the environment of the command
    has_terminal  the command may ask the user
    checks        make quorum checks
    wait          seconds for a node to restart, and as many to catch up
    stable        seconds for which it must then stay up
    skips_absent  leave out nodes that are down or drained at the start, instead of refusing
    start_over    ignore which nodes an earlier run has restarted
    """

    command: str
    variables: Mapping[str, str]
    has_terminal: bool
    checks: bool
    wait: float
    stable: float
    skips_absent: bool
    start_over: bool


class RollingRestart:
    """One run. Creating it changes nothing, and raises Refused if the run cannot be safe.

    `named`: the addresses of the nodes to restart; empty for all. `ask`: tells a person to do something.

    schedule  what is expected to happen, after the turn that an earlier run has left unfinished
    reports   the state of each node, by address; true at any time, also after an error
    """

    def __init__(
        self,
        admin: Administrator,
        members: Members,
        named: Sequence[str],
        options: Options,
        ask: Callable[[str], None],
    ) -> None:
        self._admin = admin
        self._ask = ask
        self._has_moved_leadership = False
        self._replans = 0
        self._roles_before: dict[int, int] = {}
        self.options = options
        self._state = resume(members, named, options.command, options.start_over, admin.listener)
        self.planner = Planner(admin, members, self._state, options.checks, options.skips_absent)
        self.schedule = self.planner.foresee()
        self.reports = first_reports(self._state, members, self.planner.absent, admin.view.names())

    def run(self) -> None:
        """Restart the nodes. Stops at the first error, which then tells what was done."""
        state = self._state
        _log.info("rolling restart of %s; done earlier: %s", list(state.order), list(state.restarted))
        try:
            if state.turn is not None and state.turn.phase is not Phase.DRAINING:
                self._finish_turn(state.turn)
            while state.order:
                self._take_turn(*self.planner.next_drain())
        except (Error, Cancelled) as error:
            _log.info("the rolling restart stops: %s", type(error).__name__)
            self._keep_state()
            raise stopped_by(error, state) from None
        if self.options.checks and (self._has_moved_leadership or self.schedule.last_transfer):
            self._end_on_best_leader()
        state.forget()  # last, or a run after an interrupt would restart all nodes again

    def _take_turn(self, node: Member, plan: Plan) -> None:
        report = self.reports[node.address]
        begun = monotonic()
        # A product may change any role while the node is down. After an earlier drain, only its record knows the roles.
        if not node.drained:
            self._roles_before = {one.id: one.role for one in plan.before if one.online}
        self._announce(report, "draining")
        try:
            turn = self._drain(node, plan, report)
        except (Refused, PartlyDone) as error:
            if not self._may_replan(plan, error):
                raise
            return  # the node is still the next one
        self.planner.check_before_restart(node.address)
        with self._restart(turn, report) as restart:
            self._ask_for(restart, report)
            restart.wait(self.options.wait)
        self._undrain(turn, report)
        report.seconds = round(monotonic() - begun, 1)

    def _finish_turn(self, turn: Turn) -> None:
        """Go on with a node whose restart an earlier run has asked for."""
        report = self.reports[turn.address]
        if turn.phase is Phase.RESTARTING:
            self._announce(report, "its restart was asked for earlier, and is not repeated; waiting for it")
        with self._restart(turn, report) as restart:
            restart.wait(self.options.wait)
        self._undrain(turn, report)

    def _drain(self, node: Member, plan: Plan, report: NodeReport) -> Turn:
        state = self._state
        turn = state.turn or Turn(node.address, DrainMarker.new(is_rolling=True).weight)
        state.turn = turn
        try:
            state.save()
            drain(self._admin, plan, node, DrainMarker(turn.marker))
        finally:
            self.planner.learn_from(plan)
            if drains.find(node, plan.before) is None:
                state.turn = None  # the drain has failed, and has taken everything back
            else:
                report.state = NodeState.DRAINED
        if plan.next_leaders:
            self._has_moved_leadership = True
        return turn

    @contextmanager
    def _restart(self, turn: Turn, report: NodeReport) -> Iterator[Restart]:
        """However it ends, the report tells what was last seen of the node."""
        with closing(Restart(self._state, turn, self._admin.target.network, self._admin.listener)) as restart:
            try:
                yield restart
            finally:
                report.command_exit = turn.command_exit
                if turn.phase is not Phase.DRAINING:
                    report.state = AFTER_SIGHTING[restart.sighting]

    def _ask_for(self, restart: Restart, report: NodeReport) -> None:
        options = self.options
        restart.begin(options.command)
        if options.command:
            self._announce(report, "running the command")
            restart.run_command(report.name, options.variables, options.has_terminal)
        else:
            self._ask(f"Restart {report.called} now. dqshell continues when the node is back.")

    def _undrain(self, turn: Turn, report: NodeReport) -> None:
        state = self._state
        self._announce(report, "has restarted; waiting until it is stable, and has caught up")
        state.heard.pop(turn.address, None)  # it may lag now, or have another firewall
        state.former_leaders.discard(turn.address)
        with self._patiently():
            self._wait_until_stable(turn.address)
            back = self._put_back(report.node)
        self._replans = 0
        self._roles_before = {}
        if back.plan.next_leaders:
            state.leader = back.plan.next_leaders[-1]
        if turn.counts:
            state.restarted.append(turn.address)
            state.order = [address for address in state.order if address != turn.address]
        state.turn = None
        report.state = NodeState.PENDING if turn.address in state.order else NodeState.DONE
        state.save()
        self._announce(report, "is back in service")

    def _put_back(self, node: Member) -> Undrain:
        while True:
            back = self._plan_undrain(node, self._roles_before)
            try:
                back.carry_out(self._admin, self._database_for_test_write(back))
                return back
            except (Refused, PartlyDone) as error:
                if not self._may_replan(back.plan, error):
                    raise

    def _may_replan(self, plan: Plan, error: Error) -> bool:
        """Whether to plan again after a step was refused. LXD and go-dqlite change roles, too, and may get in between.

        A transfer or a quorum check that has failed is not repeated, because each attempt stops the writes.
        """
        changes_roles = any(isinstance(step, AssignStep) for step in plan.steps)
        has_check = any(isinstance(step, QuorumCheckStep) for step in plan.steps)
        if not changes_roles or has_check or self._replans >= _REPLANS:
            return False
        sleep(_REBALANCE)
        view = self._admin.survey()
        assert view.leader is not None
        if plan.next_leaders and (view.leader.address != plan.next_leaders[-1] or view.cut_off):
            return False
        if plan.next_leaders:
            self._state.leader = view.leader.address
        self._replans += 1
        self._admin.listener.notice(f"{error.reason}; planning this again")
        return True

    @contextmanager
    def _patiently(self) -> Iterator[None]:
        """A node that was down for long may need a copy of all databases, which takes longer than an election."""
        target = self._admin.target
        usual = target.wait
        target.wait = self.options.wait
        try:
            yield
        finally:
            target.wait = usual

    def _wait_until_stable(self, address: str) -> None:
        target, listener, options = self._admin.target, self._admin.listener, self.options
        end = monotonic() + options.wait
        while True:
            wait_until_followed(address, target, listener)
            if stays_up(address, options.stable, target.network, listener):
                return
            if monotonic() > end:
                message = f"after {options.wait:g} s {address} has not stayed up for {options.stable:g} s"
                raise TimedOut(message, advice="Look at its log.")
            listener.notice(f"{address} has gone down again; waiting for it")

    def _plan_undrain(self, node: Member, roles_before: Mapping[int, int]) -> Undrain:
        _, members = self._admin.members()
        node = still_present(members, node.id, node.address)
        if node.marker is not None:  # ours went with the restart
            raise Refused(f"{node.address} was {node.marker}", advice="Wait until that maintenance has ended.")
        back = Undrain(members, node, drains.find(node, members), roles_before)
        if back.plan.dangers:
            message = f"{node.address} cannot be undrained: {joined(*back.plan.dangers)}"
            raise Refused(message, advice="Check the nodes.")
        return back

    def _database_for_test_write(self, back: Undrain) -> str | None:
        """None for no test write. "" will do on servers where the test table gets a database of its own."""
        database = self._admin.policy.database
        if back.may_lag and (database or needs_own_database(back.node.address, self._admin.target)):
            return database
        return None

    def _end_on_best_leader(self) -> None:
        """All nodes are done, so a failure here is none of the rolling restart."""
        try:
            # One look may be delayed, and make a near node seem distant.
            looks = [self._admin.members()[1] for _ in range(3)]
            steps = [transfer_to_best(members) for members in looks]
            if steps[-1] is not None and None not in steps:
                self._admin.perform(Plan(looks[-1], [steps[-1]]))
        except Error as error:
            self._admin.listener.warning(f"the leadership may not be on the best voter: {error.message}")

    def _keep_state(self) -> None:
        state = self._state
        if state.turn is None and not state.restarted and not state.former_leaders:
            state.forget()  # the next run has nothing to go on with
            return
        with suppress(Error):  # the state that was saved last is safe to go on with, too
            state.save()

    def _announce(self, report: NodeReport, what: str) -> None:
        _log.info("%s: %s", report.node.address, what)
        place = list(self.reports).index(report.node.address) + 1
        self._admin.listener.notice(f"[{place}/{len(self.reports)}] {report.name or report.node.address}: {what}")
