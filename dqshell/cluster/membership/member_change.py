"""Make one membership change: check it again, send it to the leader, and verify it in the list of members.

A step describes the result, so it is safe to repeat: if an answer is lost, the members show whether the step took
effect, and it is sent again only if not. The list of a leader that a majority of the voters names is complete.

For example, the leader crashes after it was asked to make 10.0.0.4:9001 a voter. If the next leader and a majority of
the voters list that node as a voter, the step is done. If the next leader does not, it gets the request, until the time
is up. change.py uses this for each step of a plan that adds a member, removes one, or assigns a role.
"""

from collections.abc import Callable

from ...driver import VOTER, Connection, Listener
from ...driver.quirks.releases import REFUSES_LARGE_MESSAGES, identify
from ...driver.routing.kept_connections import borrow
from ...errors import (
    Abandoned,
    DatabaseError,
    Error,
    Interrupted,
    NoLeader,
    OperationalError,
    OutcomeUnknown,
    TimedOut,
)
from ...errors.classes import AdministrationFailed, Cancelled, MembershipChanging, NoAnswer
from ...shell_command import shell_command
from ...system.module_log import ModuleLog
from ...wording import listed
from ..leadership.transfer_guards import must_not_lead_again
from ..planning.approval import NotDone
from ..planning.plan import AddStep, AssignStep
from ..status.cluster_view import Node, View
from ..status.poller import ClusterPoller
from ..status.stall import probe_for_cure
from ..status.target import Target
from ..status.waiting import roles_of

_log = ModuleLog(__name__)

_WAIT = (
    "The other change is probably the promotion of a node that has yet to catch up, which can take a minute. Try "
    "again with --wait 90."
)

_PROMOTION_WAIT_SECONDS = 90.0  # more than the minute for which a leader waits for a spare

_NO_CONNECTION = "no connection to remote server available"

# libraft's messages if it refuses a change before it writes to the log (raft_strerror). For an unknown node, the
# message depends on the version. After other failures, such as a full disk, the next leader may have the change.
_REFUSALS = frozenset(
    (
        "server ID is not valid",
        "server ID already in use",
        "server address already in use",
        "server role is not valid",
        _NO_CONNECTION,
    )
)


class MemberChange:
    """One step in progress.

    `check` gets the view before each request, and raises NotDone if that must not be sent.
    `is_first` means that no step came before. The error for the timeout of a later step does not name that step,
    because the caller adds a list of all steps.

    What is known about the requests so far decides how a failure is reported:

        _accepted  _unknown_outcome  the step
        False      None              was not done, and will not happen by itself
        False      error             may still happen: the answer to a request was lost
        True       None              may still happen: a leader has confirmed it, but no majority lists it yet
    """

    def __init__(
        self,
        step: AssignStep | AddStep,
        target: Target,
        listener: Listener,
        check: Callable[[View], None],
        *,
        is_first: bool = True,
    ) -> None:
        self._is_first = is_first
        self._step = step
        self._target = target
        self._listener = listener
        self._check = check
        self._poller = ClusterPoller(target, listener)
        self._accepted = False
        self._has_retried = False
        self._unknown_outcome: OutcomeUnknown | None = None
        self._cause: Error | None = None  # the error of the last request
        self._outdated_leader = ""  # the leader's address, if most voters list other members than it does
        self._if_it_hangs = ""  # the advice for a request that may still happen, if a cause is likely

    def carry_out(self) -> None:
        try:
            view = self._probe_with_leader()
            self._if_it_hangs = _about_the_disks(self._step, view)
            while not self._is_applied(view):
                self._request_if_needed(view)
                has_time = self._poller.keep_waiting(f"waiting to {self._step}")
                view = self._probe_with_leader()
                if not has_time and not self._is_applied(view):
                    raise self._timed_out(view)
        except Cancelled:
            kind = Abandoned if self._may_happen else Interrupted
            message = f"interrupted while dqshell tried to {self._step}; {self._progress()}"
            raise kind(message, advice=_how_to_find_out()) from None
        self._listener.waiting("")
        if self._unknown_outcome:
            self._listener.notice(f"the request to {self._step} took effect after all")

    def _request_if_needed(self, view: View) -> None:
        assert view.leader is not None
        # The next leader may permanently lack a change that an earlier leader has accepted (libraft before 0.18,
        # appendFollowerCb). So the present leader's list decides whether to send the request again.
        is_taken = self._accepted and self._step.is_done(roles_of(view.leader.members))
        # A leader applies our change to its own list. If that list lacks an earlier change, ours would undo that one.
        self._outdated_leader = "" if _majority_shares_list(view, self._step.id) else view.leader.address
        if not is_taken and not self._outdated_leader:
            self._check_safety(view)
            self._request(view)

    @property
    def _may_happen(self) -> bool:
        """Whether a request may take effect later.

        The list of members cannot rule that out. Until another change succeeds, the next leader may still have the
        request in its log.
        """
        return self._accepted or self._unknown_outcome is not None

    def _probe_with_leader(self) -> View:
        try:
            return self._poller.probe_with_leader()
        except NoLeader as error:
            if self._may_happen:
                advice = f"Wait until there is a leader again. {_how_to_find_out()}"
                raise self._unknown(f"Since then, {error.message}", advice) from None
            raise

    def _is_applied(self, view: View) -> bool:
        """Whether the leader and a majority of the voters list the result."""
        assert view.leader is not None
        listing = [node for node in view.voters if self._step.is_done(roles_of(node.members))]
        return self._step.is_done(roles_of(view.leader.members)) and len(listing) >= view.quorum

    def _check_safety(self, view: View) -> None:
        """Run `check` before a request, because somebody may have changed the cluster, or a node may have died."""
        try:
            self._check(view)
        except NotDone as error:
            if not self._may_happen:
                raise
            why = f"The request was not retried, because {error.why}"
            raise self._unknown(why, error.advice) from None

    def _request(self, view: View) -> None:
        """Send the request to the leader, and note the answer."""
        assert view.leader is not None
        address = view.leader.address
        if self._unknown_outcome and not self._has_retried:
            self._has_retried = True
            self._listener.notice(f"the request to {self._step} has had no effect so far; retrying")
        try:
            with borrow(self._target.network, address, Connection.cluster) as (connection, members):
                if roles_of(members) != roles_of(view.leader.members):
                    return  # the members have changed since the check, so probe and check again
                self._send_on(connection)
        except Abandoned:
            raise
        except DatabaseError as error:
            self._note_failure(error, view.leader)

    def _send_on(self, connection: Connection) -> None:
        # The answer to a promotion comes only when the node has caught up, so it gets all the time that is left.
        timeout = max(round(self._poller.left, 1), self._target.network.timeout)
        _log.info("asking %s to %s", connection.address, self._step)
        if isinstance(self._step, AssignStep) and self._step.role is None:  # a removal
            # Stop expecting this member. Otherwise, a first node that remains alone would look like a new cluster.
            self._target.cluster.forget(self._step.id)
        try:
            _send(connection, self._step, timeout)
        except Cancelled:
            message = f"interrupted after dqshell had asked {connection.address} to {self._step}"
            raise Abandoned(message, advice=_how_to_find_out()) from None
        _log.info("%s has accepted the change", connection.address)
        self._accepted = True
        self._unknown_outcome = self._cause = None

    def _note_failure(self, error: DatabaseError, leader: Node) -> None:
        """Raise if the leader has refused the step for good. After other failures, `carry_out` tries again."""
        _log.info("the request to %s has failed: %s, code %s", leader.address, type(error).__name__, error.code)
        self._cause = error
        if not self._is_refusal(error, leader):
            if isinstance(error, OutcomeUnknown):
                self._unknown_outcome = error
                self._listener.notice(
                    f"the leader {leader.address} has not confirmed the change ({error.message}). dqshell is "
                    "checking whether the change took effect"
                )
            return
        if self._is_applied(self._probe_with_leader()):
            return  # an earlier request, or somebody else, has done it
        if self._may_happen:
            raise self._unknown(f"Another attempt failed on {leader.address}: {error.message}") from None
        advice = None
        if error.reason == _NO_CONNECTION:
            advice = probe_for_cure(self._step.address, self._target, self._listener, self._about_the_data())
        message = (
            f"the leader {leader.address} refused to {self._step} ({error.message}), so the change did not take effect"
        )
        raise OperationalError(message, code=error.code, advice=advice) from None

    def _is_refusal(self, error: DatabaseError, leader: Node) -> bool:
        """Whether the leader has certainly written nothing to its log."""
        is_unknown_node = isinstance(self._step, AssignStep) and self._step.id not in roles_of(leader.members)
        return isinstance(error, AdministrationFailed) and (is_unknown_node or error.reason in _REFUSALS)

    def _timed_out(self, view: View) -> Error:
        assert view.leader is not None
        after = f"after {self._poller.elapsed:.0f} s"
        what = f"not done {after}: dqshell could not {self._step}"
        if not self._is_first:
            what = f"a step has timed out {after}"
        elif self._may_happen:
            what = f"the request to {self._step} is still unconfirmed {after}"
        kind = type(self._unknown_outcome) if self._unknown_outcome else TimedOut
        is_only_late = isinstance(self._unknown_outcome, NoAnswer) and not self._accepted
        progress = "the change may still happen" if is_only_late else self._progress()
        return kind(f"{what}; {progress}", advice=self._advice_after_timeout(view.leader.address, len(view.voters)))

    def _advice_after_timeout(self, leader: str, voters: int) -> str:
        """The advice for the most likely reason why the step has not taken effect in time.

        In this order, the reasons are: a full disk, a promoted node that is still catching up, and another change of
        the members that is under way.
        """
        if self._may_happen and self._if_it_hangs:
            return self._if_it_hangs
        if self._may_happen and isinstance(self._step, AssignStep) and self._step.role == VOTER:
            longer = max(_PROMOTION_WAIT_SECONDS, 2 * self._target.patience)
            # `_about_the_data` names rarer causes once the leader gives up. Until then, a removal has to wait, too.
            remove = shell_command("dqshell", "remove", "--wait", f"{_PROMOTION_WAIT_SECONDS:.0f}", self._step.address)
            wait = (
                f"{self._step.address} may still be catching up, so run the same command again with "
                f"--wait {longer:.0f}."
            )
            return (
                f"{probe_for_cure(self._step.address, self._target, self._listener, wait)}\n"
                "If that fails, too, the node may have been added with a wrong id. Compare the id in its info.yaml "
                f"with the id of the member, which is {self._step.id} in decimal. If they differ, remove the node with "
                f"this command, and add it again:\n  {remove}"
            )
        if not isinstance(self._cause, MembershipChanging):
            return f"Try again with a longer --wait. If that fails, too, run `{shell_command('dqshell', 'health')}`."
        # On dqlite 1.18.2, a transfer during a write transaction would crash the leader.
        if voters == 1 or must_not_lead_again(leader, self._target.network):
            return _WAIT
        return f"{_WAIT} To stop waiting for that node instead, transfer the leadership."

    def _about_the_data(self) -> str:
        """The advice if the leader has given up a promotion, because the node did not catch up (_NO_CONNECTION)."""
        text = (
            f"Check that the leader can reach {self._step.address}. If that node was added with a wrong id, remove it."
        )
        try:
            with self._target.network.connect(self._step.address, 1.0) as connection:
                may_refuse = identify(connection).may(REFUSES_LARGE_MESSAGES)
        except Error:
            return text
        if may_refuse:
            text += " With dqlite 1.17.4, and from 1.18.7 on, a node refuses more than 500 MiB of data."
        return text

    def _unknown(self, why: str, advice: str = "") -> OutcomeUnknown:
        """The error if we give up although the step may still happen."""
        kind = type(self._unknown_outcome) if self._unknown_outcome else OutcomeUnknown
        message = f"the outcome of the request to {self._step} is unknown: {self._progress()}. {why}"
        return kind(message, advice=self._if_it_hangs or advice or _how_to_find_out())

    def _progress(self) -> str:
        if self._accepted:
            return "the leader had accepted the request, so the change may still happen"
        if self._unknown_outcome:
            cause = self._unknown_outcome.message
            return f"the leader has not confirmed the request ({cause}), so the change may still happen"
        if isinstance(self._cause, MembershipChanging):
            return "the leader is busy with another change of the members, so your change has not begun"
        if self._cause is not None:
            return f"the change was not done: {self._cause.message}"
        if self._outdated_leader:
            return (
                f"the request was not sent, because most voters disagree with the leader {self._outdated_leader} "
                "about the members"
            )
        return "the request was not sent"


def _how_to_find_out() -> str:
    return f"To see whether the change was made, run `{shell_command('dqshell', 'nodes')}`."


def _about_the_disks(step: AssignStep | AddStep, view: View) -> str:
    """The advice for the case that a step hangs, if it concerns a voter that is down; "" for any other step."""
    if not any(node.id == step.id and not node.is_online for node in view.voters):
        return ""
    others = [node.address for node in view.voters if node.is_online]
    return (
        f"A full disk can cause this, so check the disks of {listed(others)}. If a disk is full, free some space, "
        f"and restart its node. {_how_to_find_out()}"
    )


def _send(connection: Connection, step: AssignStep | AddStep, timeout: float) -> None:
    if isinstance(step, AddStep):
        connection.add(step.id, step.address)
    elif step.role is None:
        connection.remove(step.id)
    else:
        connection.assign(step.id, step.role, timeout)


def _majority_shares_list(view: View, id: int) -> bool:
    """Whether a majority of the voters list the same members as the leader, ignoring the one with this id."""
    assert view.leader is not None
    # Setting that member's role to None in both lists takes it out of the comparison.
    roles = roles_of(view.leader.members) | {id: None}
    return sum(roles_of(node.members) | {id: None} == roles for node in view.voters) >= view.quorum
