"""Keep a connection to the leader: find it, open the database, and replace the connection when it has failed.

Each session has one `Link`. The link runs none of the user's statements, and retries none. When the session has seen
its connection fail, it calls `drop`, and the next `get` makes a new one:

1. Search for the leader among the known members (leader.py), and make sure that it is of the same cluster.
2. Identify its release, because the work-arounds depend on that.
3. Open the database. If that would create it by mistake, the connection stays "bare", without a database.
   An open database tells the release more exactly.
4. Repeat the PRAGMAs that the user had set, and tell the user: "reconnected to 10.0.0.2:9001, the new leader".

While a statement waits for its answer, the link can also ask the other nodes whether one of them has taken over.
"""

from collections.abc import Callable, Sequence
from functools import partial

from ...errors.classes import (
    ConnectionDropped,
    ConnectionLost,
    DatabaseError,
    EndangersServer,
    NoAnswer,
    NodeUnreachable,
    NoLeader,
    NotSupportedError,
    OperationalError,
    ProgrammingError,
    Refused,
    RowsExpected,
)
from ...errors.facts import Contact
from ...sqltext.statement import Statement
from ...system import clock
from ...system.module_log import ModuleLog
from ...wire.messages import ExecSql, Open, QuerySql, ServerInfo
from ..node.connection import Connection
from ..node.crashes import died_in_routine, may_ask_another, suspecting
from ..quirks.cut_results import Cleanup
from ..quirks.refusals import check_statement, danger_of_name
from ..quirks.releases import (
    DIES_OF_READERS,
    KEEPS_TRANSACTIONS,
    KINDS,
    QUESTIONS,
    Releases,
    identify,
    narrow,
    narrowing_queries,
    needs_cleanup,
)
from ..quirks.restart_marker import how_to_restart
from .cluster_identity import another_cluster, distinctive, going_on_with, keys
from .databases import has_tables
from .known_cluster import KnownCluster, go_to
from .leader import Search, ending_with, find_leader
from .named_servers import check_servers, unlisted
from .network import Limits, Listener, Network
from .remembered_members import remember
from .stale_reads import Vote, Voters
lazy from .witness import Witness

_log = ModuleLog(__name__)

_MAX_NETWORK_DELAY_SECONDS = 0.5  # the limit of `delay`; a longer wait is not caused by the distance
_LEADER_CHECK_SECONDS = 1.0  # seconds to find out whom other nodes follow, before a statement or while it is running
_STRANGER_SECONDS = 0.3  # the least that a session waits for a named server that is no member, and may be down
_KEEP_IN_CACHE = "PRAGMA cache_spill=OFF"
# A busy session asks for the members again after the time of so many round trips, so that this costs it 2 % at most.
_MEMBERS_EVERY_ROUND_TRIPS, _MIN_MEMBERS_SECONDS = 50, 0.1


class Link:
    """A connection to the leader, on which `database` is open unless it is None.

        address     the address of the connected node, or None
        cluster     what identifies the cluster that the user means; it is updated when the members change
        members     those that the last leader of this link has listed
        strangers   servers that the user has named, that are no members, and that `check_strangers` has yet to ask
        lost        why the last connection ended
        before      the address of that last connection
        settings    PRAGMAs that every new connection gets, too (see `keep`)
        is_bare     the connection has no open database yet, because it may not be created; `open` creates it
        kind        the range of releases that the connected server may run
        voters      asks the voters to confirm that the node leads, against stale reads (see stale_reads.py)
        delay       seconds that opening the database took: a round trip to the server, or two
        vote        the question that `voters` asked in advance while connecting, if the first statement is a read

    `servers` are addresses, or a cluster that is known already. `same_cluster_only`: raise an error, instead of a
    notice, if another cluster has taken the place of this one. A session gives three callbacks:

        may_open    says whether the database can be opened without creating it, given the leader and the members
        questions   returns the queries that follow each opening of the database, given the members
        has_lock    says whether the connection may hold the write lock

    `listener` passes messages to the user, and `limits` has the time limits; the limit for finding a leader is
    `limits.wait`.
    """

    def __init__(
        self,
        servers: Sequence[str] | KnownCluster,
        database: str | None,
        limits: Limits,
        network: Network,
        listener: Listener,
        same_cluster_only: bool = False,
        *,
        may_open: Callable[[str, Sequence[ServerInfo]], bool] = lambda *_: True,
        questions: Callable[[Sequence[ServerInfo]], Sequence[str]] = lambda _: (),
        has_lock: Callable[[], bool] = lambda: False,
    ) -> None:
        known = servers if isinstance(servers, KnownCluster) else KnownCluster(servers)
        self.cluster = known.copy(same_cluster_only=same_cluster_only)
        self.members: list[ServerInfo] = []
        self.strangers: list[str] = []
        self.connection: Connection | None = None
        self.address: str | None = None
        self.settings: dict[tuple[str, str], Statement] = {}  # by schema and name
        self._has_several_servers = len(known.servers) > 1
        self._witness: Witness | None = None  # see `_keep_witness`
        self._has_members_since = 0.0  # when they were listed, by the monotonic clock
        self._asked: set[str] = set()  # named servers that need no further check
        self._database = database
        self.limits = limits
        self.network = network
        self.listener = listener
        self.lost = self.before = ""
        self.is_bare = False
        self.kind = KINDS[0]
        self.voters: Voters | None = None
        self.vote: Vote | None = None
        self.delay = 0.0
        self._may_open = may_open
        self._questions = questions
        self._has_lock = has_lock
        self._is_told = False  # whether a message has said why the last connection ended
        self.found_no_leader = False  # whether the last search has failed
        self._quiet = False  # whether we closed the last connection on purpose (see `drop`)

    @property
    def addresses(self) -> list[str]:
        """All known nodes: the last known members, and the servers that still name the cluster."""
        return self.cluster.addresses

    @property
    def database(self) -> str:
        return self._database or ""

    @property
    def is_open(self) -> bool:
        """Whether there is an open connection."""
        return self.connection is not None and not self.connection.closed

    def drop(self, reason: str, quietly: bool = False) -> None:
        """Close the connection.

        `quietly`: we chose to, so the user hears about it only if another node leads afterwards. After a failure, the
        witness stays open, because the next search may need it to recognize the cluster (see `_keep_witness`).
        """
        self._forget_voters()
        if quietly:
            self._end_witness()
        if self.connection is None:
            return
        self.connection.close()
        self.before = self.connection.address
        if quietly:  # the reason for a failure may quote the server, and is logged by the code that noticed it
            _log.debug("closed the connection to %s: %s", self.before, reason)
        self.connection = self.address = None
        self.lost = reason
        self._is_told = False
        self._quiet = quietly

    def take_cause(self) -> str:
        """Why the last connection ended. The caller tells the user, so the notice of the next connection will not."""
        self._is_told = True
        return self.lost

    def _forget_voters(self) -> None:
        if self.voters is not None:
            self.voters.close()
        self.voters = self.vote = None

    def get(self, then: str = "", is_for_reading: bool = False) -> Connection:
        """Return the connection. If there is none, find the leader. Raises NoLeader, Refused.

        After a reconnection, one notice tells who leads now, and why the last connection ended, unless that was told.
        `then` is appended to it, and says what happens next. `is_for_reading`: ask the voters at once to confirm the
        leader.
        """
        if self.connection is not None:
            return self.connection
        begun = clock.monotonic()
        try:
            self.connection = connection = self._find(begun, is_for_reading)
        except NoLeader:
            self.found_no_leader = self._is_told = True  # the error has the state of each node
            raise
        self.found_no_leader = False
        self.address = connection.address
        _log.info("connected to the leader %s after %.3f s", self.address, clock.monotonic() - begun)
        if notice := self._reconnection(then):
            self.listener.notice(notice)
        return connection

    def _reconnection(self, then: str) -> str:
        """The words for a new connection; "" for the first one, and for one that changes nothing for the user."""
        is_same = self.address == self.before
        if not self.lost or (self._quiet and is_same):
            return ""
        cause = "" if self._is_told else self.lost
        role = "" if is_same else ", the new leader"
        news = f"reconnected to {self.address}{role}"
        if cause:
            news = f"{cause}. dqshell has {news}"
        return f"{news}. {then}" if then else news

    def check_strangers(self) -> None:
        """Raise Refused if one of the `strangers` belongs to another cluster than the connected node."""
        if self.address is not None:
            check_servers(self.strangers, self.address, self.members, self.network, _LEADER_CHECK_SECONDS)
            self._asked.update(self.strangers)
            self.strangers = []

    # The members change while the connection lasts.

    def members_are_old(self, at: float) -> bool:
        """Whether the list of members was old enough, at the time `at`, to be read again."""
        return at - self._has_members_since >= max(_MEMBERS_EVERY_ROUND_TRIPS * self.delay, _MIN_MEMBERS_SECONDS)

    def follow_members(self, connection: Connection) -> None:
        """Ask the connected node for the members, and adopt its list. Raises DatabaseError.

        The list is trusted however much it has changed, because that node is known to belong to our cluster.
        """
        members = connection.cluster()
        self._has_members_since = clock.monotonic()
        if members and members != self.members:
            _log.debug("the members have changed; %s lists %d", connection.address, len(members))
            self.cluster.follow(members)
            self.members = members
            remember(self.network, self.cluster.servers, connection.address, members)
        self._keep_witness(connection.address)

    def _keep_witness(self, connected: str) -> None:
        """Keep a connection to the first node, for as long as the connected one is the only other member.

        The first node has the same id in every cluster. If it is left alone, only this older connection, the *witness*,
        shows that it is still our node, and no new cluster (see witness.py).
        """
        others = [member for member in self.members if member.address != connected]
        first = others[0].address if len(others) == 1 and not distinctive(keys(others)) else None
        if self._witness is not None and (self._witness.address != first or self._witness.is_lost):
            self._end_witness()
        if first is not None and self._witness is None:
            self._witness = self.cluster.witness = Witness(first, self.members, self.network)

    def _end_witness(self) -> None:
        if self._witness is not None:
            self._witness.close()
            self._witness = self.cluster.witness = None

    # While a statement is running.

    def other_leader(self) -> str | None:
        """The address of another node that says it leads, if there is one. Takes at most a second."""
        return self._leader_besides(self.address or "")

    def _leader_besides(self, current: str) -> str | None:
        addresses = ending_with(current, self.addresses)
        search = Search(addresses, self.network, cluster=self.cluster.copy(same_cluster_only=True))
        try:
            with search.run(_LEADER_CHECK_SECONDS) as leader:
                return None if leader.address == current else leader.address
        except NoLeader, Refused:
            return None

    def has_moved(self) -> bool:
        """Whether the connected node has lost the leadership. Takes at most two seconds.

        It has if it names another leader or none, or if another node says that it leads. If the connected node cannot
        be asked on a second connection, the result is False.
        """
        assert self.connection is not None
        try:
            with self.network.connect(self.connection.address, _LEADER_CHECK_SECONDS) as another:
                named = another.leader()
        except DatabaseError:
            return False
        return named.id != (self.connection.server or named).id or self.other_leader() is not None

    # The search.

    def _find(self, begun: float, is_for_reading: bool) -> Connection:
        """Connect to the leader and prepare the connection for statements, within `wait` seconds from `begun` on.

        If a leader fails while the connection is prepared, the search begins again. But the error is raised if our
        request may have crashed that leader, so that we do not crash the next one. Routine requests, which are not
        known to crash any node, get one more try: the first death during them is taken for a coincidence.
        """
        has_lost_leader = False
        while True:
            connection, search = find_leader(
                self.cluster,
                self.network,
                self.limits.wait,
                self.listener,
                patient=self.limits.patient or bool(self.members),
                spent=clock.monotonic() - begun,
                former=self.before,
                questions=QUESTIONS,
            )
            members, is_identified = search.members, False
            try:
                self._identify(connection, search, is_for_reading)
                is_identified = True
                if self._has_several_servers and not self.members:  # this is the first connection
                    strangers = unlisted(self.cluster, connection.address, members)
                    seconds = min(_STRANGER_SECONDS + clock.monotonic() - search.begun, _LEADER_CHECK_SECONDS)
                    self._asked.update(check_servers(strangers, connection.address, members, self.network, seconds))
                with suspecting("dqshell's setup of the connection", is_routine=True):
                    if search.census.has_moved:  # another cluster has taken the place of ours
                        self._check_successor(connection.address, members)
                    self._open_if_allowed(connection, members)
            except BaseException as error:
                connection.close()
                self._forget_voters()
                if not isinstance(error, OperationalError):
                    raise
                # The node has just failed, or lost the leadership.
                _log.info("%s leads, but preparing the connection failed: %s", connection.address, error.for_log)
                if is_identified and died_in_routine(error):
                    if has_lost_leader:  # the second one is no coincidence
                        raise
                    has_lost_leader = True
                elif not may_ask_another(error):
                    raise
                self._check_time_left(error, connection.address, members, begun)
                search.census.tell_members(members)  # the lost node may be the only one that was named
            else:
                self._joined(connection.address, search)
                return connection
            clock.sleep(0.02)

    def _identify(self, connection: Connection, search: Search, is_for_reading: bool) -> None:
        """Find out what kind of server leads. Meanwhile, the voters are asked to confirm it for the first read."""
        assert connection.server is not None
        self.voters = Voters(connection.server, search.members, self.network)
        self.vote = self.voters.ask(search=search) if is_for_reading else None
        self._set_kind(identify(connection), connection, search.members)

    def _set_kind(self, kind: Releases, connection: Connection, members: list[ServerInfo]) -> None:
        """On some releases, the connection also gets a `Cleanup`, which reads abandoned results to their end."""
        self.kind = kind
        if needs_cleanup(kind):
            connection.cleanup = Cleanup(
                self.limits,
                self.listener,
                is_deposed=partial(self._leader_besides, connection.address),
                has_lock=self._has_lock,
                goes_on_when_deposed=kind.may(KEEPS_TRANSACTIONS),
                dies_of_readers=kind.may(DIES_OF_READERS),
                members=members,
            )

    def _check_successor(self, leader: str, members: list[ServerInfo]) -> None:
        """Check the leader of a cluster that has taken the place of ours. Raises Refused.

        A first node that is the only member may have lost its data, and founded a new cluster. So such a leader is
        accepted only if it has tables in our database. Any other list of members is `distinctive`, and needs no check.
        Nor is there a check on the first contact, when no members are known yet.
        """
        known = self.cluster.members
        if not known or distinctive(keys(members)):
            return
        if self._database is None or not has_tables(self._database, leader, self.network):
            lack = (
                f"That node has no tables in {self._database!r}, so it may have lost its data. "
                if self._database
                else ""
            )
            advice = f"{lack}No statement was sent to it. {go_to(leader)}"
            raise Refused(another_cluster(leader, known, members), advice=advice)

    def _open_if_allowed(self, connection: Connection, members: list[ServerInfo]) -> None:
        self.is_bare = not self._may_open(connection.address, members)
        if self.is_bare and self._database is not None:
            _log.debug("the database does not exist; it is not opened, because that would create it")
        if self._database is not None and not self.is_bare:
            begun = clock.monotonic()
            self._set_kind(_open(connection, self._database, self._questions(members)), connection, members)
            self.delay = min(clock.monotonic() - begun, _MAX_NETWORK_DELAY_SECONDS)
            self._restore_settings(connection)

    def _check_time_left(self, error: OperationalError, node: str, members: list[ServerInfo], begun: float) -> None:
        """Raise NoLeader if there is no time to search again after this error."""
        if clock.monotonic() - begun >= self.limits.wait:
            is_stuck = isinstance(error.__cause__, NoAnswer) and not isinstance(error.__cause__, ConnectionDropped)
            advice = None
            if is_stuck:  # the usual advice begins with a transfer, which can crash a node that keeps its transactions
                cure = f"restart {node}" if self.kind.may(KEEPS_TRANSACTIONS) else how_to_restart(node, members)
                advice = f"If the node is only slow, raise --timeout. If it is stuck, {cure}."
            raise NoLeader(f"{node} leads, but cannot be used: {error.reason}", advice=advice) from None

    def _joined(self, address: str, search: Search) -> None:
        """Take note of the cluster whose leader this search has just reached."""
        cluster, members = self.cluster, search.members
        if search.census.has_moved and cluster.members:
            self.listener.danger(going_on_with(address, cluster.members, members))
        cluster.follow(members, search.census.in_other_clusters)
        self.members, self._has_members_since = members, clock.monotonic()
        self.strangers = []
        if self._has_several_servers:  # if only one server was named, it is the one that led us to this cluster
            self.strangers = [server for server in unlisted(cluster, address, members) if server not in self._asked]
        remember(self.network, cluster.servers, address, members, search.census)
        self._keep_witness(address)
        self.listener.joined(members)

    # The database.

    def open(self) -> None:
        """Open the database on a bare connection. This creates it."""
        assert self.connection is not None
        assert self._database is not None
        kind = _open(self.connection, self._database, self._questions(self.members))
        self._set_kind(kind, self.connection, self.members)
        self._restore_settings(self.connection)
        self.is_bare = False

    def keep(self, setting: Statement, name: str, in_transaction: bool) -> None:
        """Remember the PRAGMA `name`, to repeat it on later connections.

        Two are left out: defer_foreign_keys ends with the transaction, and SQLite ignores foreign_keys inside one.
        """
        if name == "defer_foreign_keys" or (name == "foreign_keys" and in_transaction):
            return
        key = setting.pragma_schema, name
        self.settings.pop(key, None)  # keeps the order in which they were set last
        self.settings[key] = setting

    def _restore_settings(self, connection: Connection) -> None:
        """Repeat the kept PRAGMAs on a new connection, and forget those that this server does not take."""
        for key, setting in list(self.settings.items()):
            _log.debug("setting PRAGMA %s again on the new connection", key[1])
            try:
                check_statement(setting, self.kind)  # the new server may have another version
                try:
                    connection.query(setting.sql).fetchall()
                except RowsExpected:
                    connection.exec(setting.sql)
            except (ProgrammingError, NotSupportedError, EndangersServer) as error:
                del self.settings[key]
                self.listener.caveat(f"{setting.sql} is not set any more: the new leader refuses it ({error.message})")


def _open(connection: Connection, database: str, questions: Sequence[str]) -> Releases:
    """Open the database, and return the narrowed kind of the server.

    The `questions` are sent along. They are queries whose answers the session will read next.

    Also disable cache spilling, which loses data in a new database: servers cannot read back what the first transaction
    spilled from its 2 MB of cache. Seen on 1.11: error 522, "disk I/O error", at the CREATE INDEX after the 30,000
    INSERTs of a dump.
    """
    queries = [*narrowing_queries(identify(connection)), *questions]
    # In a request, 0 is the id of the database. In `foresee`, it is the version of the request's format.
    requests = [Open(database), ExecSql(0, _KEEP_IN_CACHE), *[QuerySql(0, query) for query in queries]]
    try:
        connection.foresee(*[(request, 0) for request in requests])
        connection.open(database)
        try:
            connection.exec(_KEEP_IN_CACHE)  # some servers access the database only with the first SQL
        except ProgrammingError, NotSupportedError:  # the server does not allow the setting
            pass
        return narrow(connection)
    except ConnectionDropped as error:  # the network has failed, so no crash is suspected
        raise NodeUnreachable(error.message, node=error.node) from error
    except (ConnectionLost, NodeUnreachable) as error:
        if isinstance(error.__cause__, NoAnswer):  # the node is only silent, which is no sign of a crash
            raise
        raise _died_while_opening(connection.address, database) from None


def _died_while_opening(node: str, database: str) -> NodeUnreachable:
    danger = danger_of_name(database)
    advice = "Opening the database may have crashed the node. Check the node's log, then try again."
    if danger:
        advice = (
            f"The name of the database may have crashed the node, because {danger.harm}. No other node was tried. "
            f"Check that the node still runs, and choose {danger.instead}."
        )
    message = f"{node} closed the connection when the database {database[:40]!r} was opened"
    contact = Contact.NODE_GONE if danger else Contact.NODE_GONE_IN_ROUTINE
    return NodeUnreachable(message, node=node, advice=advice).amended(contact=contact)
