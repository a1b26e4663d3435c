"""Warn before a load that can crash its leader, and pause it after it may have done so (DIES_OF_READERS).

On dqlite 1.18.2 to 1.18.7, a node crashes if about 33 MB are written while another client keeps a read open, or while
short reads overlap without a gap. No client sees those readers. They follow the leadership, so an import that simply
went on after the crash would bring down one voter after another.

So a load of more than 16 MiB gets a warning. If its leader then fails, the load waits until the cluster can tolerate
another failure, and stops with LoadStopped if that takes too long. The size of a load is what we send, plus the pages
of indexes that an import may change. It does not include what triggers write, or what the server computes.

A load is work that goes on with the next leader by itself: an import, a restore, a script, `executemany`, and
`run_transaction`. Only a load that has got the warning is held back, and never a single statement.
"""

from collections.abc import Iterator
from contextlib import contextmanager

from ...errors import DatabaseError, Error, TimedOut
from ...errors.classes import NotLeader
from ...errors.facts import ExitCode
from ...system import clock
from ...system.module_log import ModuleLog
from ...wire.messages import voters_in
from ...wording import listed
from ..node.connection import Connection
from ..quirks.releases import DIES_OF_READERS, widened
from ..routing.cluster_identity import same_cluster
from ..routing.countdown import Countdown
from ..routing.link import Link
from ..routing.probe import ask_all

_log = ModuleLog(__name__)

LARGE_LOAD_BYTES = 16 << 20
"""The bytes from which a load is large. Pages may stay half empty, so this much can already crash a node."""

CHANGED_PAGE_BYTES = 2048
"""The bytes that one changed page adds to the size of a load."""

PAGE_BYTES = 4096

SAFE_COMMIT_PAGES = 6000
"""The pages that a load may plan to change in one commit. At 8,200, even a short reader can crash the leader."""

# The same for releases without that flaw. The leader stalls for about a second, and an election takes at least three.
_MAX_COMMIT_PAGES = 16_000

# Bytes a second that do not count; a pipe that is open for days must not become a large load.
_TRICKLE_BYTES_PER_SECOND = 50_000
_VOTER_ANSWER_SECONDS = 2.0


class LoadStopped(TimedOut):
    """A large load has lost its leader, and the cluster has not recovered in time."""


class Load:
    """Tracks the size of the load that one session is running, and the failure of its leader, while it `is_running`."""

    def __init__(self, link: Link) -> None:
        self.is_running = False
        self._link = link
        self._expected = 0  # bytes of the whole load, if they are known
        self._written = 0.0  # bytes so far, less _TRICKLE_BYTES_PER_SECOND for the time up to `_counted_at`
        self._counted_at = 0.0
        self._bytes_sent = 0  # by the present connection, at its last statement that was counted
        self._has_warned = False
        self._failed = ""  # a leader that has failed during the load, until the cluster has recovered
        self._countdown: Countdown | None = None  # for the recovery of the cluster
        self._has_named_cause = False

    @contextmanager
    def running(self, expected: int = 0) -> Iterator[None]:
        """Around a load of about `expected` bytes, or 0 if that is unknown. Inside another, it is a part of that."""
        outer = self.is_running, self._expected
        if not self.is_running:
            connection = self._link.connection
            self._bytes_sent = connection.bytes_sent if connection else 0
            self._written = 0.0
            self._failed = ""
        self.is_running, self._expected = True, max(expected, self._expected)
        try:
            self.add(0)
            yield
        except Error as error:
            self.stopped_by(error)
            raise
        finally:
            self.is_running, self._expected = outer

    @property
    def _size(self) -> float:
        return max(self._expected, self._written)

    @property
    def most_commit_pages(self) -> int:
        """The pages that one commit may change on this server, if smaller commits would write much more in all.

        The followers count, too: they apply each commit, and one of them may lead before the plan has been carried out.
        """
        link = self._link
        kind = link.kind if len(link.members) == 1 else widened(link.kind)
        return SAFE_COMMIT_PAGES if kind.may(DIES_OF_READERS) else _MAX_COMMIT_PAGES

    def take_warning(self, size: float) -> str:
        """The warning for a load of so many bytes; "" if it needs none, or the session has had it.

        A database that is not open yet has no readers, and the leader's release is known exactly only once it is open.
        """
        link = self._link
        if size <= LARGE_LOAD_BYTES or self._has_warned or link.is_bare or not link.kind.may(DIES_OF_READERS):
            return ""
        self._has_warned = True
        return (
            f"a load of this size can crash the leader (dqlite {link.kind}) if other programs read {link.database} "
            "meanwhile, in long or overlapping transactions. To be safe, stop the programs that use that database"
        )

    def count(self, connection: Connection) -> None:
        """Count what was sent for a write that has succeeded."""
        self.add(connection.bytes_sent - self._bytes_sent)
        self._bytes_sent = connection.bytes_sent

    def add(self, size: float) -> None:
        """Count so many bytes, and warn if they make the load large."""
        now = clock.monotonic()
        trickle, self._counted_at = _TRICKLE_BYTES_PER_SECOND * (now - self._counted_at), now
        self._written = max(self._written - trickle, 0.0) + size
        if warning := self.take_warning(self._size):
            self._link.listener.warning(warning)

    def connected(self) -> None:
        """Call this for each new connection, whose count of bytes begins at 0."""
        self._bytes_sent = 0

    def lost(self, error: DatabaseError, was_idle: bool) -> None:
        """The connection has failed. Record its node as failed, unless the cause is harmless.

        Two causes are harmless. A node that has answered with an error, as during a handover, is alive. And if the
        connection `was_idle` and another node leads already, the node was shut down on purpose, as after a drain.
        """
        link = self._link
        has_answered = error.code is not None or isinstance(error, NotLeader)
        if not (self.is_running and link.address and self._has_warned) or has_answered:
            return
        if not (was_idle and link.other_leader()):
            self._failed, self._countdown = link.address, None
            self._has_named_cause = False

    @property
    def must_wait(self) -> bool:
        """Whether a large load has lost its leader, and so must call `wait` before it goes on."""
        return self.is_running and bool(self._failed) and self._has_warned and self._size > LARGE_LOAD_BYTES

    def stopped_by(self, error: Error) -> None:
        """Warn of the likely cause if this error ends a load that `must_wait`, as when no leader is left."""
        is_loss = error.exit_code in (ExitCode.NO_LEADER, ExitCode.NOT_APPLIED, ExitCode.UNKNOWN)
        if is_loss and self.must_wait and not self._has_named_cause:
            self._has_named_cause = True
            self._link.listener.warning(
                f"{self._cause}. Before you load more, bring that node back, and stop the programs that read "
                f"{self._link.database}"
            )

    @property
    def _cause(self) -> str:
        return f"{self._failed} has failed, possibly because of this large load"

    def wait(self) -> None:
        """Wait until the cluster tolerates a failure again. Raises LoadStopped after `limits.wait`, and Cancelled."""
        link, cause = self._link, self._cause
        while missing := self._missing_voters():
            if self._countdown is None:
                self._countdown = Countdown(link.limits.wait, link.listener)
                _log.info("holding the load back, because %s has failed", self._failed)
                link.listener.notice(
                    f"{cause}; waiting up to {link.limits.wait:g} s until the cluster tolerates another failure"
                )
            if not self._countdown.keep_waiting(f"waiting for {listed(missing)}"):
                raise LoadStopped(
                    f"{cause}, and the cluster would not survive another failure",
                    advice=f"First bring {listed(missing)} back, and stop the programs that read {link.database}.",
                )
        link.listener.waiting("")
        self._failed = ""

    def _missing_voters(self) -> list[str]:
        """The voters for which the load must wait: those that do not follow the leader.

        The list is empty as soon as the following voters would keep a majority after one more failure. It is also empty
        if all voters follow, so a cluster of one or two voters, which never tolerates a failure, does not wait forever.
        """
        named: dict[str, str] = {}
        leader, voters = None, voters_in(self._link.members)
        missing = voters
        network = self._link.network
        for reply in ask_all(self._link.addresses, network, network.brief(_VOTER_ANSWER_SECONDS)):
            named[reply.address] = reply.named_leader or ""
            # The application may have given the vote to another node by now.
            if reply.claims_to_lead and same_cluster(self._link.members, reply.members):
                leader, voters = reply.address, voters_in(reply.members)
            missing = [voter for voter in voters if named.get(voter, "") != leader]
            after_a_failure = len(voters) - len(missing) - 1
            if not missing or 2 * after_a_failure > len(voters):
                return []  # without waiting for the others
        return missing
