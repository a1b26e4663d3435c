"""Check whether the rows that were read are current, or may be out of date.

A leader that was cut off or frozen does not notice for some seconds that another one leads, and keeps answering
queries. Its answers look normal. So the voters must confirm that they follow it: either just before it runs a query, or
afterwards (ReadCheck), if it can also tell that it has led the whole time. docs/internals/stale-reads.md explains why
this is sufficient.

A "vote" here is no election: we only ask the voters whom they follow. If A has answered a query, one of B and C must
name A. If both name B, the check returns a "doubt", which the user sees as the reason why results may be out of date:
"1 of 3 voters says that 10.0.0.1:9001 leads". A session makes these checks for its reads.

A doubt alone is no failure, because a client may reach only the leader, and a handover also ends in one. But if a voter
names a *rival* while A still claims to lead, A has been replaced without knowing it. Its rows must not be used.
"""

from collections.abc import Sequence

from ...errors import DatabaseError
from ...system import clock
from ...system.deadline import Deadline
from ...system.module_log import ModuleLog
from ...wire.messages import VOTER, ExecSql, Failure, QuerySql, Server, ServerInfo
from ...wording import plural
from ..node.connection import Connection
from ..quirks.releases import KEEPS_TRANSACTIONS, Releases
from .kept_connections import KeepingNetwork
from .leader import Search
from .network import Network
from .probe import NodeReply, Probe, ask_for_leader

_log = ModuleLog(__name__)

VOTER_TIMEOUT = 2.0  # seconds to wait for the voters, unless the user has given a longer timeout
VOTE_BEFORE_READ_SECONDS = 0.5  # seconds to wait for the voters while a query is held back, plus time to connect
QUICK_ANSWER_SECONDS = 0.2  # less than it takes to elect another leader
_HEAD_START_SECONDS = 0.02  # seconds before more voters than necessary are asked
_LOCK_WAIT_SECONDS = 0.5  # other writers hold the lock much shorter
_SQLITE_BUSY = 5


class Voters:
    """Asks the voters among `members` whether they follow `leader`. Keeps its connections until it is closed."""

    def __init__(self, leader: Server, members: Sequence[ServerInfo], network: Network) -> None:
        self.leader = leader
        self.timeout = max(VOTER_TIMEOUT, network.brief(VOTER_TIMEOUT))  # seconds for a vote
        self._members = members
        self.network = KeepingNetwork(network)

    def ask(self, seconds: float | None = None, search: Search | None = None) -> Vote:
        """Ask whether a majority follows the leader. Does not wait for the answers, which may take `seconds`.

        `search` is the search that has just found the leader, if any. It has asked some of the voters already, and
        their answers count.
        """
        return Vote(self, self._members, seconds, search)

    def close(self) -> None:
        self.network.close()


class Vote:
    """One question to all voters among `members`, asked at the time `begun`: do they follow the leader?

    Only as many as are needed are asked at first.
    """

    def __init__(
        self, voters: Voters, members: Sequence[ServerInfo], seconds: float | None, search: Search | None = None
    ) -> None:
        self._started = clock.monotonic()
        self.begun = search.begun if search else self._started
        self._voters = voters
        self._all_voters = [member for member in members if member.role == VOTER]
        self._others = [voter.address for voter in self._all_voters if voter.id != voters.leader.id]
        self._seconds = voters.timeout if seconds is None else seconds
        self._following: set[str] = set()  # the other voters that have named the leader
        self.rival = ""  # the address of another leader that a voter has named
        self._refusing: set[str] = set()  # those that have named another leader or none, or have failed to answer
        timeout = min(self._seconds, voters.network.timeout)
        self._probe = Probe(NodeReply, ask_for_leader, voters.network, timeout, search.probe if search else None)
        for reply in self._probe.replies.values():  # the search has asked some voters already, and their answers count
            self._count_reply(reply)
        asked = {*self._probe.replies, *self._probe.pending}
        self._unasked = [address for address in self._others if address not in asked]
        self._ask_enough()

    @property
    def _count(self) -> int:
        """How many voters name the leader. It counts itself if it is a voter."""
        return len(self._all_voters) - len(self._others) + len(self._following)

    @property
    def _missing(self) -> int:
        """How many more voters must name the leader."""
        return len(self._all_voters) // 2 + 1 - self._count

    def _ask_enough(self) -> None:
        """Ask further voters, until those that are being asked could complete the majority."""
        while self._unasked and len(self._probe.pending.keys() & self._others) < self._missing:
            self._probe.ask(self._unasked.pop(0))

    def doubt(self, patience: float | None = None) -> str:
        """Wait until a majority has named the leader, and return ""; or return why there is none. Raises Cancelled.

        It waits at most `patience` seconds, or by default the `seconds` of the vote.
        """
        seconds = self._seconds if patience is None else patience
        while self._missing > 0 and len(self._refusing) < len(self._others):
            limit = _HEAD_START_SECONDS if self._unasked else seconds
            if reply := self._probe.take(self._started + limit - clock.monotonic()):
                self._count_reply(reply)
                self._ask_enough()
            elif self._unasked:  # those that were asked are slow, so ask all
                while self._unasked:
                    self._probe.ask(self._unasked.pop(0))
            else:
                break
        leader = self._voters.leader.address
        _log.debug(
            "stale read check: %d of %d voters name %s as the leader", self._count, len(self._all_voters), leader
        )
        if self._missing <= 0:
            self.rival = ""  # the voter that has named it is behind the times
            return ""
        verb = plural(self._count, "confirms", "confirm")
        return f"only {self._count} of {len(self._all_voters)} voters {verb} that {leader} is the leader"

    def _count_reply(self, reply: NodeReply) -> None:
        if reply.address not in self._others:
            return  # the search has also asked the leader, and nodes that do not vote
        leader = self._voters.leader
        if (reply.named_id, reply.named_leader) == (leader.id, leader.address):
            self._following.add(reply.address)
        else:
            self._refusing.add(reply.address)
            if reply.named_leader and reply.named_leader != leader.address:
                self.rival = reply.named_leader


class ReadCheck:
    """One check of all rows that were read on a connection so far.

    Create it, call `ask`, then `doubt`. The first and last steps use the connection. `ask` does not, so it may run in
    another thread. Raises DatabaseError if the connection fails.

    dqlite 1.18.2 keeps databases and transactions open when it loses the leadership (KEEPS_TRANSACTIONS), so it cannot
    tell that it has led the whole time. There, a vote must come before each query. This check then adds only that no
    write transaction was left open, because that would hide later commits from all readers.
    """

    def __init__(self, connection: Connection, kind: Releases, voters: Voters) -> None:
        self._connection = connection
        self._keeps_transactions = kind.may(KEEPS_TRANSACTIONS)
        self._voters = voters
        self._doubt = "the voters were not asked"
        self._rival = ""
        self._timeout = min(connection.timeout, voters.timeout)  # we wait no longer for the leader than for the voters
        with connection.with_timeout(self._timeout):
            self._members = connection.cluster()  # they may have changed since the connection was made

    def ask(self, seconds: float | None = None) -> None:
        """Ask the voters until a majority confirms the leader, all have answered, or time runs out.

        Raises Cancelled.
        """
        vote = Vote(self._voters, self._members, seconds)
        self._doubt, self._rival = vote.doubt(), vote.rival

    def refutation(self) -> str:
        """How the voters have shown that the node was replaced without knowing it; "" if they have not."""
        if not self._rival:
            return ""
        try:
            with self._connection.with_timeout(self._timeout):
                named = self._connection.leader()
        except DatabaseError:
            return ""
        if named.address != self._voters.leader.address:
            return ""  # it has handed over, or was told of its successor
        return f"they came from {self._voters.leader.address}, which claims to lead, but {self._rival} has replaced it"

    def doubt(self) -> str:
        """Why the rows may be out of date; "" if they were current.

        Once the voters have confirmed the leader, one more query on the same connection shows whether it has led the
        whole time.
        """
        if self._doubt:
            return self._doubt
        connection = self._connection
        leader = self._voters.leader.address
        try:
            with connection.with_timeout(self._timeout):
                if self._keeps_transactions and hides_rows(connection):
                    cure = "if that transaction stays open, restart the node"
                    return f"a transaction that is open on {leader} may hide what was committed since; {cure}"
                answer = connection.ask(QuerySql(0, "SELECT 1"))
        except DatabaseError as error:
            return f"dqshell could not check that they came from the leader ({leader}: {error.message})"
        if isinstance(answer, Failure):
            connection.close()
            return f"{leader} has lost the leadership since it sent them"
        return ""


def hides_rows(connection: Connection) -> bool:
    """Whether another client holds the write lock throughout _LOCK_WAIT_SECONDS. Raises DatabaseError.

    Such a transaction may hide rows: see releases.KEEPS_TRANSACTIONS.
    """
    deadline = Deadline(_LOCK_WAIT_SECONDS)
    while isinstance(answer := connection.ask(ExecSql(0, "BEGIN IMMEDIATE; ROLLBACK")), Failure):
        if answer.code != _SQLITE_BUSY:
            break
        if not deadline.pause(0.01):
            return True
    return False
