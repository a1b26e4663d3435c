"""Find out which databases a cluster has, without creating one or crashing a node.

Servers have no list of databases, and the request OPEN creates the name that it is given. So a typo such as `libary`
would leave an empty database behind (measured on 1.11, 1.18 and 1.18.6), and some releases crash once they have two.
Sessions and backups therefore look a name up here before they open it.

The request DUMP, which returns a database's files, creates nothing. It is cheap for a name that does not exist, but
copies the whole database into the server's memory if it does. So we ask a follower, and remember the names that were
found.

Servers on which DUMP may crash are never sent that request. There, we open the name on the leader, and a database to
which nothing was ever written counts as missing. That costs the leader one page of memory. The same is done with a
name that an earlier run has found, and with a configured one unless a second database may crash the server.

A node that stays silent after DUMP is making the copy, so the name exists. But if the caller goes on to make a backup,
a second node would then be busy at the same time. Such a caller passes `preparing`: we then wait that many seconds for
the node, and ask no other if it stays silent.
"""

from binascii import crc32
from collections.abc import Sequence
from contextlib import AbstractContextManager, closing

from ...errors.classes import Abandoned, ConnectionLost, DatabaseError, Interrupted, NoAnswer, NotSent, ProgrammingError
from ...system.deadline import Deadline
from ...wire.messages import SPARE, STANDBY, Failure, Open, QuerySql, ServerInfo
from ..node.connection import Connection
from ..node.crashes import during_copy, may_ask_another, suspecting
from ..quirks.refusals import SEVERAL_DATABASES
from ..quirks.releases import COMPARES_BEGINNINGS, CRASHES_ON_DUMP, KINDS, MIXES_DATABASES, Releases, identify
from .cluster_cache import Databases
from .network import Listener, Network
lazy from ..quirks.shrinking import Shape

_LARGE_DATABASE_BYTES = 1 << 24  # larger databases are compared only by their size
_SLOW_COPY_SECONDS = 3.0  # a copy that takes longer to arrive counts as large
_NAME_CHARACTERS = list(map(chr, range(0x21, 0x7F)))  # printable ASCII without the blank
_MAX_NAME_SEARCHES = 9  # searches for the full name of a database that keeps changing
_COPYING_SILENCE_SECONDS = 1.0  # a node that answers LEADER but then stays silent for this long is copying a database
_NO_SUCH_DATABASE_CODE = 1002  # the error code for a DUMP, from 1.18.3 on
_NOT_OPEN_CODE = 12  # the leader's error code for a query before any database is open


def exists(database: str, leader: str, members: Sequence[ServerInfo], network: Network) -> bool:
    """Whether the cluster has a database with this name. Raises as `find` does."""
    return find(database, leader, members, network) == database


def has_tables(database: str, leader: str, network: Network) -> bool:
    """Whether this leader has the database, and a table in it. Raises as `find` does."""
    if not exists(database, leader, (), network):
        return False
    with closing(network.connect(leader)) as connection:
        connection.open(database)
        return bool(connection.query("SELECT 1 FROM sqlite_master WHERE type = 'table' LIMIT 1").fetchall())


def look_up(
    database: str,
    leader: str,
    members: Sequence[ServerInfo],
    network: Network,
    known: Databases,
    listener: Listener,
    kind: Releases,
    preparing: float = 0.0,
) -> str:
    """Return what `find` returns, but spare the nodes a copy if the cache `known` says that the database exists.

    It says so if an earlier run has found the name in this cluster (`surely_there`), or if the configuration names it
    (`vouched`). Such a name is simply opened. But a vouched name may be mistyped. So it is still looked for if opening
    it may crash the leader, whose release is of this `kind`, or if an old server might take it for another database. A
    name that was found is added to `known`.
    """
    was_seen = database in known.surely_there(members)
    is_vouched = database in known.vouched and not kind.may(MIXES_DATABASES)
    if was_seen or (is_vouched and not may_confuse(database, leader, network, preparing)):
        name = database if _has_content(database, leader, network, known, listener) else ""
    else:
        name = find(database, leader, members, network, kind, preparing)
    if name and not was_seen:
        known.add(name, members)
    return name


def _looking_for(database: str, *, is_routine: bool) -> AbstractContextManager[None]:
    """Turn the death of a node during this block into an error that says what it was asked.

    `is_routine` says that the requests in the block are not known to crash any node.
    """
    return suspecting(f"dqshell's check whether the database {database!r} exists", is_routine=is_routine)


def _is_blank(connection: Connection) -> bool:
    """Whether nothing was ever written to the open database."""
    return Shape.of(connection).is_blank


def _has_content(database: str, leader: str, network: Network, known: Databases, listener: Listener) -> bool:
    """Open the database, and return whether it was ever written to. Warn once if opening may have harmed the leader."""
    with closing(network.connect(leader)) as connection, _looking_for(database, is_routine=True):
        connection.open(database)
        if not _is_blank(connection):
            return True
        if database not in known.empty and identify(connection).may(MIXES_DATABASES):
            listener.warning(
                f"dqshell expected the database {database!r} to exist, and opened it on {leader}, but it is empty. "
                f"{SEVERAL_DATABASES}. If the name is wrong, restart {leader} soon"
            )
    known.empty.add(database)
    return False


def may_confuse(database: str, address: str, network: Network, preparing: float = 0.0) -> bool:
    """Whether a node may take the name for that of another database. Raises DatabaseError.

    Old servers compare only the beginnings of names, so that `lib` opens `library`. To test for that, the node is asked
    to DUMP the name without its last character. A server that compares whole names finds no such database, and so is
    spared a copy.
    """
    with closing(_Copies(address, network, preparing)) as copies, _looking_for(database, is_routine=False):
        if not identify(copies.connect()).may(COMPARES_BEGINNINGS):
            return False
        try:
            return bool(copies.content(database[:-1]))
        except ConnectionLost, NotSent, Interrupted, Abandoned:
            raise
        except DatabaseError as error:  # it is busy with a copy, or has failed to make one
            if preparing and isinstance(error, NoAnswer):
                raise
            return True


def find(
    database: str,
    leader: str,
    members: Sequence[ServerInfo],
    network: Network,
    kind: Releases | None = None,
    preparing: float = 0.0,
) -> str:
    """The name of the database that the cluster would open for this name; "" if it would create one.

    `kind` is the range of releases that the leader may run, if that is known. Raises an error if the leader cannot be
    asked, or if a node dies. A follower may not know a new database yet, so the leader confirms that there is none.
    """
    followers = [member for member in members if member.address != leader and member.role != SPARE]
    if kind is not None and kind.may(CRASHES_ON_DUMP):
        followers = []
    seems_missing = False
    # One follower that answers is enough. A stand-by is best, because no commit waits for it.
    for member in sorted(followers, key=lambda member: member.role != STANDBY):
        try:
            if name := found_by(database, member.address, network, preparing=preparing, members=members):
                return name
            seems_missing = True
            break
        except DatabaseError as error:
            if not may_ask_another(error):
                raise
    return found_by(database, leader, network, leads=True, preparing=preparing, seems_missing=seems_missing)


def found_by(
    database: str,
    address: str,
    network: Network,
    leads: bool = False,
    preparing: float = 0.0,
    members: Sequence[ServerInfo] = (),
    seems_missing: bool = False,
) -> str:
    """The name of the database that one node would open for this name, as for `find`. Raises DatabaseError.

    Usually the node is asked with DUMP. If DUMP may crash it, a node that `leads` opens the name instead, and for a
    follower the result is "".

    With `members`, we first check that the node belongs to the cluster with these members. `seems_missing` says that
    another node has found no such database, so DUMP is expected to be harmless.
    """
    with closing(_Copies(address, network, preparing, members)) as copies:
        connection = copies.connect()
        kind = identify(connection)
        uses_dump = not kind.may(CRASHES_ON_DUMP)
        with _looking_for(database, is_routine=seems_missing or not uses_dump):
            if uses_dump:
                return copies.name_of(database, kind)
            if not leads:
                return ""
            connection.timeout = network.timeout
            connection.open(database)
            if _is_blank(connection):  # nothing was ever written to it, so it counts as missing
                return ""
            return database


class _Copies:
    """Finds out with DUMP whether one node has a database, and what its full name is."""

    def __init__(
        self, address: str, network: Network, preparing: float = 0.0, members: Sequence[ServerInfo] = ()
    ) -> None:
        self._members = members
        self._preparing = preparing
        self._address = address
        self._network = network
        self._silence = min(_COPYING_SILENCE_SECONDS, network.timeout)
        self._connection: Connection | None = None
        self._large = _LARGE_DATABASE_BYTES  # `content` stops reading a copy of more bytes than this

    def connect(self) -> Connection:
        """The connection, or a new one if it was closed while a large database arrived."""
        if self._connection is None or self._connection.closed:
            if self._members:  # a follower is not waited for, because another node can answer instead
                self._connection = self._network.connect_to_member(self._address, self._members, self._silence)
            else:
                self._connection = self._network.connect(self._address)
        return self._connection

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()

    def name_of(self, database: str, kind: Releases) -> str:
        """The name of the database that the node opens for this name; "" if there is none.

        If the node does not answer DUMP, or cannot make the copy, the database is taken to exist.

        On a server that may compare only the beginnings of names, `true_name` finds the full name. That costs further
        copies, one of them only to learn how the server compares. The oldest releases (KINDS[0]) are known to compare
        beginnings. So for a large database there (a negative `content`), we first try the longer names, which costs no
        copy unless one exists. `true_name` is then called only if one of them leads to the same database.
        """
        try:
            content = self.content(database)
            if content < 0 and kind is KINDS[0] and not self._longer_name(database, content):
                return database  # no more copies of a large database than needed
            if content and kind.may(COMPARES_BEGINNINGS):
                return self.true_name(database, content)
            return database if content else ""
        except ConnectionLost, NotSent:
            raise
        except DatabaseError as error:  # no answer, or an error from servers that cannot copy the database
            if self._preparing and isinstance(error, NoAnswer):
                raise during_copy(error, None) from None
            return database

    def content(self, database: str) -> int:
        """A checksum of the database's content; 0 if there is no database. For a large one, its negative size.

        Servers up to 1.18.2 answer with empty files if there is none.
        """
        checksum = size = main_size = 0
        deadline: Deadline | None = None  # set when the node begins to send
        connection = self.connect()
        connection.timeout = max(self._silence, self._preparing)
        try:
            for event in connection.dump(database):
                if isinstance(event, bytes):
                    checksum = crc32(event, checksum)
                    if deadline is not None and deadline.has_passed:
                        self._large = 0  # later copies must count as large, too, or the results could not be compared
                        return -main_size
                elif hasattr(event, "size"):  # a file begins: first the main file, then the WAL
                    main_size = main_size or event.size
                    deadline = deadline or Deadline(_SLOW_COPY_SECONDS)
                    size += event.size
                    if size > self._large:
                        return -main_size  # the size of the main file seldom changes, unlike that of the WAL
        except ProgrammingError as error:
            if error.code != _NO_SUCH_DATABASE_CODE:
                raise
        if not size:
            return 0
        return size << 32 | checksum  # the checksum has 32 bits, and the size keeps the result above 0

    def true_name(self, database: str, content: int) -> str:
        """The full name of the database with this content.

        Servers before 1.15.0 compare only the beginning of a name: `lib` opens `library`, if that one is older (dqlite
        src/vfs.c, vfsDatabaseLookup).
        """
        if not self.content(database[:-1]):
            return database  # this server compares whole names
        for _ in range(_MAX_NAME_SEARCHES):
            while longer := self._longer_name(database, content):
                database = longer
            before, content = content, self.content(database)
            if content == before:
                break  # otherwise the database has changed in the meantime, and a longer name may have been missed
        return database

    def _longer_name(self, database: str, content: int) -> str:
        """A name that is one character longer and has the same content on this node; "" if there is none."""
        names = (database + char for char in _NAME_CHARACTERS)
        return next((name for name in names if self.content(name) == content), "")


def apply_log(
    database: str, connection: Connection, kind: Releases, known: Databases | None, listener: Listener, exists: bool
) -> bool:
    """Make the leader apply everything that was committed. Returns False if the database does not exist.

    A leader answers DUMP before it has applied its log, but runs a query only afterwards. Followers cannot do this, so
    their copies may lag behind. Raises DatabaseError.

    So a query is sent, at first without opening a database. Only if the leader refuses that is the name looked up and
    opened, and the query sent again. There is no look-up if the caller knows that the database `exists`.
    """
    query = QuerySql(0, "SELECT 1")  # 0 is the id of the connection's database
    answer = connection.ask(query)
    if not (isinstance(answer, Failure) and answer.code == _NOT_OPEN_CODE):
        return True
    network = Network(connection.timeout, connection.dial)
    leader, members = connection.address, connection.cluster()
    if exists:
        name = database
    elif known is None:
        name = find(database, leader, members, network, kind, preparing=connection.timeout)
    else:
        name = look_up(database, leader, members, network, known, listener, kind, preparing=connection.timeout)
    if name != database:
        return False
    connection.ask(Open(database))
    connection.ask(query)
    return True
