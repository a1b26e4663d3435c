"""The roll call: find out which nodes have caught up and can write, without an election, a database or a lock.

No request tells how far a node is. But a node lists the members from its own log, and shows a change of them only after
it has stored that change, and with it all earlier ones. So the leader is asked to add a temporary spare, and to remove
it again. A voter or stand-by that shows both changes is "present". A spare gets no log, and cannot answer.

A temporary spare that is left behind does harm. No application removes it, microcluster refuses new members beside it,
and go-dqlite counts it when it hands out the votes. Hence these rules:

- A cluster of fewer than three members gets no roll call, because a third member changes who votes there.
- Each call is short, and removes its spare whatever happens. To wait for a node that lags, the call is repeated.
- A removal counts only when it is committed. A node's list shows it earlier, but the next leader may undo it.
- The spare of another call is waited for. If it stays, it counts as a leftover, and is removed.
- The library never calls the roll, because nobody would see a leftover. Nor does a command that only looks, unless its
  request for a copy could otherwise crash a follower, or it deletes backups in favour of a follower's copy.

The roll call misses a link that has begun to lose a follower's answers while that follower was up to date. It also
misses lost answers if heartbeats come more than ten times a second. Only elections find those (see
leadership/elections.py).
"""

from collections import Counter
from collections.abc import Collection, Sequence, Sized
from contextlib import closing, suppress
from dataclasses import dataclass
from secrets import randbits
from typing import NamedTuple

from ... import temporary_spare
from ...driver import SPARE, Connection, Listener
from ...driver.routing.countdown import Countdown
from ...driver.routing.kept_connections import borrow
from ...errors import DatabaseError, OutcomeUnknown, Refused
from ...errors.classes import AdministrationFailed, Cancelled
from ...shell_command import shell_command
from ...system import clock
from ...system.deadline import Deadline
from ...system.module_log import ModuleLog
from ..status.cluster_view import View
from ..status.leftover import how_to_remove, stays
from ..status.poller import ClusterPoller
from ..status.target import Target, reusing_connections

_log = ModuleLog(__name__)

_MIN_MEMBERS = 3
_SHOW_SECONDS = 2.0  # for the nodes to show a change. It is so short that no other call takes our spare for a leftover
_POLL_SECONDS = 0.005
_REMOVAL_SECONDS = 60.0  # for the removal of our spare, through whichever node leads by then
_MAX_PAUSE_SECONDS = 10.0  # between two calls, while a node catches up
# A change that takes longer may have waited for the leader's next heartbeat. dqlite sends one every 500 ms by default.
_SLOW_CHANGE_SECONDS = 0.1
_RHYTHM_TESTS = 2
_CLEARING_CALLS = 3  # in a row, after a node's answers were lost, because a single call may miss that

# libraft's messages for an id that is not listed, and for an address that is. It gives them only if its list of members
# is committed, and has then stored nothing (raft_remove, raft_add).
_UNKNOWN_ID, _ADDRESS_IN_USE = "server ID is not valid", "server address already in use"

_HAS_NOT_STORED = "has not stored the latest changes"
_ANSWERS_ARE_LOST = "gets the leader's messages, but its answers are lost"


@dataclass(frozen=True)
class RollCall:
    """The result: the nodes that are `present`, and for each `absent` one the words that follow its address."""

    present: list[str]
    absent: dict[str, str]


class _Arrivals(NamedTuple):
    """When a node was first seen to have stored the two changes, by `clock.monotonic`."""

    added: float
    removed: float

    @property
    def interval(self) -> float:
        return self.removed - self.added

    def phase(self, when: float) -> float:
        """How far this moment is into a heartbeat interval, from 0 to 1, if both changes came with a heartbeat."""
        return (when - self.removed) / self.interval % 1

    def is_on_beat(self, when: float) -> bool:
        return not 0.2 <= self.phase(when) <= 0.8


def is_possible(members: Sized) -> bool:
    return len(members) >= _MIN_MEMBERS


def call_roll(addresses: Sequence[str], needed: int, target: Target, listener: Listener, seconds: float) -> RollCall:
    """Call the roll until `needed` of these nodes are present, for up to `seconds`.

    A node that is a spare by now is neither present nor absent, and is not waited for.
    Raises NoLeader, and Refused if the cluster does not commit the changes.
    """
    countdown = Countdown(seconds, listener)
    with reusing_connections(target) as reusing, closing(_Caller(reusing, listener)) as caller:
        while True:
            roll = caller.call(addresses, needed)
            _log.info("roll call: present %s, absent %s", roll.present, list(roll.absent))
            if len(roll.present) >= needed or not roll.absent:
                listener.waiting("")
                return roll
            if not countdown.keep_waiting(f"waiting for {', '.join(roll.absent)} to catch up"):
                return roll
            countdown.pause(min(countdown.elapsed / 4, _MAX_PAUSE_SECONDS))


def remove_leftover(target: Target, listener: Listener) -> None:
    """Wait until the leader lists no temporary spare, and remove one that stays.

    Raises NoLeader, and Refused if one is still listed.
    """
    _Caller(target, listener).probe_without_spare()


def confirm_removal(target: Target, listener: Listener) -> None:
    """As `remove_leftover`, but also wait until a removal that the leader has only stored is committed."""
    caller = _Caller(target, listener)
    caller.probe_without_spare()
    caller.remove(_new_id(), target.patience)  # nobody has that id, so the answer only tells whether all is committed
    caller.probe_without_spare()  # a new leader may have brought the spare back


def _new_id() -> int:
    return randbits(63) + 1


class _Caller:
    """Adds and removes the temporary spare. `_view` is the latest probe of the cluster, and has a leader.

    `_may_be_added`: the outcome of a change is unknown, which `close` warns of. Even if the leader does not list that
    spare, a former leader may have stored it, and bring it back. That ends when a later addition is committed.
    """

    def __init__(self, target: Target, listener: Listener) -> None:
        self._target = target
        self._listener = listener
        self._view = View([])
        self._may_be_added = False
        self._doubts: Counter[str] = Counter()  # how many more calls each node must pass

    def close(self) -> None:
        if self._may_be_added:
            self._listener.warning(
                f"the temporary spare {temporary_spare.ADDRESS} of the roll call may still be listed, or come back "
                f"with the next leader. To remove it, run:\n  {how_to_remove()}"
            )

    @property
    def _leader(self) -> str:
        assert self._view.leader is not None
        return self._view.leader.address

    def call(self, addresses: Sequence[str], needed: int) -> RollCall:
        """Call the roll once. If enough nodes are present, but some were slow, find out why."""
        arrivals = self._add_and_remove(addresses)
        nodes = [node for node in self._view.nodes if node.address in addresses and node.role not in (None, SPARE)]
        absent = {
            node.address: _HAS_NOT_STORED if node.is_online else node.absence
            for node in nodes
            if node.address not in arrivals
        }
        if len(arrivals) >= needed:
            for address, times in arrivals.items():
                is_slow = address != self._leader and times.interval > _SLOW_CHANGE_SECONDS
                self._doubts[address] -= 1
                if is_slow and self._loses_answers(address):
                    self._doubts[address] = _CLEARING_CALLS
                if self._doubts[address] > 0:
                    absent[address] = _ANSWERS_ARE_LOST
        return RollCall([address for address in arrivals if address not in absent], absent)

    def _loses_answers(self, address: str) -> bool:
        """Whether this follower gets the changes only with the leader's heartbeats.

        A leader does that if it has had no answer from a follower since an election, or since the follower's restart.
        The changes then arrive in the rhythm of the heartbeats, whenever they are made. So the next change is made
        in the middle of an interval. It arrives in that rhythm if answers are lost, but between two beats if the line
        is only slow.

        If this process is held up, the change misses its heartbeat. So a slow follower is cleared only by two tests.
        """
        before = self._add_and_remove([address]).get(address)
        for _ in range(_RHYTHM_TESTS):
            if before is None or before.interval <= _SLOW_CHANGE_SECONDS:
                return False
            now = self._add_and_remove([address], off_beat_of=before).get(address)
            if now is not None and before.is_on_beat(now.added) and before.is_on_beat(now.removed):
                return True
            before = now
        return False

    def _add_and_remove(self, addresses: Sequence[str], off_beat_of: _Arrivals | None = None) -> dict[str, _Arrivals]:
        """Make both changes. Returns when each node showed them, for the nodes that showed both.

        A change that fails is made again, because the usual causes pass: another change is in progress, another call
        has just taken the address, or the leadership has moved. With `off_beat_of`, the first change waits for the
        middle of an interval in that rhythm.
        """
        countdown = Countdown(self._target.patience, self._listener)
        while True:
            self.probe_without_spare()
            if off_beat_of is not None:
                clock.sleep((0.5 - off_beat_of.phase(clock.monotonic())) % 1 * off_beat_of.interval)
            spare = _new_id()
            try:
                return self._with_spare(spare, addresses)
            except Cancelled:
                self._remove_after_interrupt(spare)
                raise
            except DatabaseError as error:
                if not countdown.keep_waiting(f"waiting to call the roll: {error.message}"):
                    raise Refused(
                        f"the leader {self._leader} has not committed a change of the members: {error.reason}",
                        advice=f"Try again. If this repeats, run `{shell_command('dqshell', 'health')}`.",
                    ) from None

    def _with_spare(self, spare: int, addresses: Sequence[str]) -> dict[str, _Arrivals]:
        """Raises DatabaseError if the leader has not confirmed the addition, and Refused if the spare stays."""
        online = [node.address for node in self._view.nodes if node.is_online and node.role not in (None, SPARE)]
        try:
            with borrow(self._target.network, self._leader, Connection.cluster) as (connection, members):
                if not is_possible(members):
                    raise Refused("the cluster has lost a member while this command was running")
                connection.add(spare, temporary_spare.ADDRESS)
        except OutcomeUnknown as error:
            if error.reason != _ADDRESS_IN_USE:
                self._may_be_added = True
                self.remove(spare, _REMOVAL_SECONDS)
            raise
        self._may_be_added = False
        added = self._watch([address for address in addresses if address in online], spare, is_listed=True)
        self.remove(spare, _REMOVAL_SECONDS)
        removed = self._watch(added, spare, is_listed=False)
        return {address: _Arrivals(added[address], when) for address, when in removed.items()}

    def _watch(self, addresses: Collection[str], spare: int, is_listed: bool) -> dict[str, float]:
        """Wait until these nodes list the spare, or no longer do. Returns when each was first seen to."""
        network = self._target.network
        seen: dict[str, float] = {}
        deadline = Deadline(_SHOW_SECONDS)
        while True:
            is_last_round = deadline.has_passed
            for address in [address for address in addresses if address not in seen]:
                # A node that is far away gets the time that its answers take.
                timeout = max(network.brief(_SHOW_SECONDS), 4 * (self._view.find(address).latency or 0.0) / 1000)
                with suppress(DatabaseError), borrow(network, address, Connection.all_servers, timeout) as (_, servers):
                    if any(server.id == spare for server in servers) == is_listed:
                        seen[address] = clock.monotonic()
            if is_last_round or len(seen) == len(addresses):
                return seen
            clock.sleep(_POLL_SECONDS)

    def probe_without_spare(self) -> None:
        """Probe the cluster until its leader lists no temporary spare. Raises as `remove_leftover` does."""
        countdown = Countdown(self._target.patience, self._listener)
        while (spare := self._probe()) is not None:
            if stays(self._view, self._target.network):
                self.remove(spare, self._target.patience)
                self._listener.notice(
                    f"dqshell has removed the temporary spare {temporary_spare.ADDRESS}, which an earlier command had "
                    "left behind"
                )
            elif not countdown.keep_waiting("waiting for the roll call of another command"):
                raise Refused("other commands keep calling the roll", advice="Try again when they have ended.")

    def _probe(self) -> int | None:
        """Probe the cluster. Returns the id of the temporary spare that its leader lists. Raises NoLeader."""
        self._view = ClusterPoller(self._target, self._listener).probe_with_leader()
        assert self._view.leader is not None
        return self._view.leader.temporary_spare

    def remove(self, spare: int, seconds: float) -> None:
        """Remove the spare through whichever node leads, unless it is gone for good. Raises Refused if that fails.

        The request is sent even if the leader does not list the spare, because only its answer shows a commit.
        """
        countdown = Countdown(seconds, self._listener)
        is_told = False
        while True:
            try:
                with borrow(self._target.network, self._leader, Connection.leader) as (connection, _):
                    connection.remove(spare)
                break
            except DatabaseError as error:
                if isinstance(error, AdministrationFailed) and error.reason == _UNKNOWN_ID:
                    break
                _log.info("the temporary spare is not removed yet: %s", error.for_log)
            if _SHOW_SECONDS < countdown.elapsed < seconds and not is_told:
                self._listener.notice(f"waiting up to {seconds:g} s for the cluster to remove the temporary spare")
                is_told = True
            if not countdown.keep_waiting("waiting for the cluster to commit the removal of the temporary spare"):
                self._may_be_added = False  # the error says it
                raise Refused(
                    f"the cluster has committed no change of its members for {seconds:g} s. Its writes probably "
                    f"hang, too. The temporary spare {temporary_spare.ADDRESS} of the roll call is still listed, or "
                    "may come back",
                    advice="Start each voter that is down, and check the disks of the other voters. When writes work "
                    f"again, remove the spare:\n  {how_to_remove()}",
                )
            with suppress(DatabaseError):
                self._probe()
        self._listener.waiting("")

    def _remove_after_interrupt(self, spare: int) -> None:
        try:
            self.remove(spare, self._target.network.timeout)
        except Refused, Cancelled:
            self._may_be_added = True
