"""Find out the outcome of in-doubt transactions: those of this session, and those that earlier sessions have left.

A "doubt" is the record of a transaction whose COMMIT had no answer. With exactly_once, that transaction has also
written its number, the commit token, into a table. To "settle" the doubt is to ask a leader about that token, in a way
that also keeps a late COMMIT from being applied (see token.py). That is tried at three times:

    Doubts.settle          at once, while the statement waits for the next leader
    Doubts.settle_earlier  on each later connection, also for the doubts that earlier sessions have left in the journal
    settle_later           by `dqshell settle`

The journal is a folder on this machine (see journal.py). A doubt is stored there before the first attempt.
"""

from collections.abc import Callable, Sequence
from functools import partial
from time import localtime, strftime

from ....errors.classes import (
    Busy,
    ConfigurationError,
    DatabaseError,
    NoLeader,
    OperationalError,
    ProgrammingError,
    Refused,
    how_to_find_out,
)
from ....shell_command import shell_command
from ....system import clock
from ....system.deadline import Deadline
from ....system.module_log import ModuleLog
from ....wire.messages import VOTER, ServerInfo
from ...node.connection import Connection
from ...quirks.lost_locks import needs_restart
from ...quirks.write_lock import write_when_unlocked
from ...routing.cluster_identity import another_cluster, keys, same_cluster
from ...routing.known_cluster import KnownCluster
from ...routing.leader import Search
from ...routing.link import Link
from ...routing.network import Limits, Listener, Network
from ...routing.reply import ReplyTimeout
from .token import CommitToken, Fate
lazy from .journal import Doubt, Journal

_log = ModuleLog(__name__)


_LOCK_WAIT_SECONDS = 0.5  # seconds to wait for another writer before an earlier doubt is left for later


class Doubts:
    """The transactions in doubt on `database`, in the cluster that `link` leads to.

    `journal` stores them beyond the session.
    """

    def __init__(self, database: str, link: Link, journal: Journal | None = None) -> None:
        self._database = database
        self._link = link
        self._limits = link.limits
        self._listener = link.listener
        self._journal = journal
        self._kept: list[Doubt] = []  # the doubts that are not settled yet
        self._has_looked = journal is None  # whether the doubts of earlier sessions were read

    @property
    def advice(self) -> str:
        """What the user should do about a transaction that stays in doubt."""
        if self._journal is None:
            link = self._link
            by_restart = needs_restart(link.members, link.kind)
            node = (link.address or link.before) if by_restart else None  # `before`: of the last closed connection
            by_hand = how_to_find_out(may_arrive=True, database=self._database, node=node, by_restart=by_restart)
            return (
                f"{by_hand} If this session goes on, dqshell finds out the outcome by itself as soon as there is "
                "a leader."
            )
        return (
            "Do not run the transaction again yet. To find out whether it was applied, run "
            f"`{shell_command('dqshell', 'settle')}` as soon as the cluster has a leader."
        )

    def keep(self, doubt: Doubt) -> None:
        """Remember the doubt until it is settled."""
        if doubt in self._kept:
            return
        self._kept.append(doubt)
        if self._journal is not None:
            try:
                self._journal.add(doubt)
            except ConfigurationError as error:
                self._listener.caveat(
                    f"dqshell cannot record the transaction in doubt, to settle it later: {error.message}"
                )
                self._journal = None  # so that `advice` does not promise it

    def settle(self, doubt: Doubt, connect: Callable[[], Connection]) -> Fate:
        """Settle a doubt within `wait` seconds after a leader was found. `connect` makes connections to the leader.

        Raises Error if time runs out; the doubt is remembered.
        """
        self.keep(doubt)
        connection = connect()
        deadline = Deadline(self._limits.patience)
        pause = 0.005
        while True:
            left = max(deadline.left, pause)
            try:
                fate = doubt.token.settle(connection, ReplyTimeout(self._link, left))
            except OperationalError as error:
                _log.debug("claiming the commit token on %s failed: %s", connection.address, error.for_log)
                if not isinstance(error, Busy):
                    self._link.drop(f"{error.node or 'the leader'}: {error.message}")
                if deadline.left <= pause:
                    raise
                if isinstance(error, Busy):
                    self._listener.waiting("waiting for the end of a transaction that may be ours")
                clock.sleep(pause)
                pause = min(pause * 2, 0.1)
                connection = connect()
            else:
                self._remove(doubt, fate)
                return fate

    def settle_earlier(self, connection: Connection, present: Doubt | None) -> None:
        """Settle the remembered doubts, as far as that is possible immediately.

        The `present` doubt is left out, because `settle` is working on it. The fate UNTOLD means that the token's row
        no longer tells the outcome: it was removed, or holds the number of a later transaction.
        """
        if not self._has_looked:
            self._has_looked = True
            self._read_journal()
        deadline = Deadline(_LOCK_WAIT_SECONDS)
        for doubt in list(self._kept):
            if doubt is present or connection.closed:
                continue
            claim = partial(doubt.token.settle, connection, ReplyTimeout(self._link, self._limits.step))
            try:  # a busy server is asked again, because it may be about to commit or roll back the transaction
                fate = write_when_unlocked(connection, claim, deadline.left)
            except DatabaseError:
                continue
            # UNTOLD is not reported if the doubt has left the journal: another process has dealt with it already.
            is_news = fate is not Fate.UNTOLD or self._journal is None or self._journal.has(doubt)
            self._remove(doubt, fate)
            if is_news and fate is Fate.UNTOLD:
                self._listener.notice(
                    f"the outcome of an older transaction, not the present one, stays {fate.value}. Its last statement "
                    f"was {describe(doubt)}. To see whether it was applied, use a SELECT to look for the changes made "
                    "at that time"
                )
            elif is_news:
                self._listener.notice(f"{describe(doubt)} was in doubt, and was settled: {fate.value}")

    def _remove(self, doubt: Doubt, fate: Fate) -> None:
        _log.info("settled the in-doubt transaction %r: %s", doubt.token, fate.value)
        self._kept.remove(doubt)
        if self._journal is not None:
            self._journal.remove(doubt)

    def _read_journal(self) -> None:
        assert self._journal is not None
        try:
            doubts, flaws = self._journal.doubts()
        except ConfigurationError as error:
            doubts, flaws = [], [error]
        for flaw in flaws:
            self._listener.notice(flaw.message)
        ours = {doubt.token for doubt in self._kept}
        for doubt in doubts:
            if doubt.token in ours:
                continue
            # The journal may have doubts of other clusters.
            if doubt.database == self._database and same_cluster(_members_of(doubt), self._link.members):
                self._kept.append(doubt)


def settle_later(
    doubt: Doubt,
    addresses: Sequence[str],
    limits: Limits,
    network: Network,
    listener: Listener,
    are_named: bool = False,
) -> Fate:
    """Settle a doubt that an earlier session has left, on the cluster that it used.

    `addresses` are more nodes of that cluster. If they `are_named` by the user just now, they are also tried when the
    recorded members lead to no leader.

    If most members were replaced, the cluster must still have one of the recorded members, and the row of the doubt's
    session. Raises Error if the doubt cannot be settled now, and Refused if this is another cluster.
    """
    before = _members_of(doubt)
    servers = [*doubt.addresses, *addresses]

    def refusal(message: str, how_to_name: str = "") -> Refused:
        sessions = shell_command("dqshell", "sessions", "--", doubt.database)
        return Refused(
            f"{message}. If it is the same cluster with new members, {how_to_name}this shows the last transaction of "
            f"this session:\n  {sessions}"
        )

    try:
        leader, members = _leader_of(KnownCluster(servers, before), limits, network)
    except (NoLeader, Refused) as error:
        if are_named:
            leader, members = _leader_of(KnownCluster(addresses), limits, network)
        elif isinstance(error, Refused):
            raise refusal(error.message, "name one of its nodes with -s. Or ") from None
        else:
            raise
    if keys(before).isdisjoint(keys(members)):
        raise refusal(another_cluster(leader, before, members))  # now, because connecting would create the database
    link = Link(KnownCluster(servers, members), doubt.database, limits, network, listener, same_cluster_only=True)
    try:
        connection = link.get()
        if not same_cluster(before, members):
            link.check_strangers()  # ask the other servers, too: a member that was recovered alone also has the row
            if not _has_row(connection, doubt.token):
                raise refusal(another_cluster(leader, before, members))
        return Doubts(doubt.database, link).settle(doubt, link.get)
    finally:
        link.drop("settled", quietly=True)


def _leader_of(cluster: KnownCluster, limits: Limits, network: Network) -> tuple[str, list[ServerInfo]]:
    """The leader's address, and its members. Raises NoLeader, Refused."""
    search = Search(cluster.addresses, network, cluster=cluster)
    with search.run(limits.wait, limits.patient) as leader:
        return leader.address, search.members


def _members_of(doubt: Doubt) -> list[ServerInfo]:
    return [ServerInfo(id, address, VOTER) for id, address in doubt.members]


def _has_row(connection: Connection, token: CommitToken) -> bool:
    try:
        return bool(connection.query(token.row).fetchall())
    except ProgrammingError:  # there is no table
        return False


def describe(doubt: Doubt) -> str:
    """Describe a transaction in doubt in one line."""
    text = " ".join(doubt.statement.split())
    if len(text) > 60:
        text = text[:57] + "..."
    return f"{text} (database {doubt.database}, {strftime('%Y-%m-%d %H:%M:%S', localtime(doubt.at))})"
