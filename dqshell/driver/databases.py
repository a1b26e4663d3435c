"""Find out which databases a cluster has, without creating any.

Servers have no list of databases, and OPEN creates the name that it is given: an empty database that stays forever
(measured on 1.11, 1.18 and 1.18.6). DUMP creates nothing. It is cheap for a name that does not exist, but copies the
whole database into the server's memory if it does. So we ask a follower, and remember the names that were found.
"""

from __future__ import annotations

from binascii import crc32
from collections.abc import Sequence

from ..errors import ConnectionLost, DatabaseError, NotSent, ProgrammingError
from ..wire.messages import SPARE, STANDBY, Failure, Open, QuerySql, ServerInfo
from .connection import Connection
from .network import Network

_LARGE = 1 << 24  # bytes; larger databases are not compared
_IN_NAMES = list(map(chr, range(0x21, 0x7F)))
_ROUNDS = 9
_PATIENCE = 1.0  # seconds; a node that answers LEADER but then stays silent for this long is copying a database
_NOT_OPEN = 12  # the leader's error code for a query before any database is open


def exists(database: str, leader: str, members: Sequence[ServerInfo], network: Network) -> bool:
    """Whether the cluster has a database with this name. Raises as `find` does."""
    return find(database, leader, members, network) == database


def find(database: str, leader: str, members: Sequence[ServerInfo], network: Network) -> str:
    """The name of the database that the cluster would open for this name; "" if it would create one.

    Raises an error if the leader cannot be asked. A follower may not know a new database yet, so the leader confirms
    that there is none.
    """
    followers = [member for member in members if member.address != leader and member.role != SPARE]
    for member in sorted(followers, key=lambda member: member.role != STANDBY):
        try:
            if found := _found_by(database, member.address, network):
                return found
            break
        except DatabaseError:
            continue
    return _found_by(database, leader, network)


def _found_by(database: str, address: str, network: Network) -> str:
    copies = _Copies(address, network)
    try:
        copies.connect().leader()
        try:
            content = copies.content(database)
            return database if content < 0 else copies.true_name(database, content) if content else ""
        except (ConnectionLost, NotSent):
            raise
        except DatabaseError as error:  # no answer, or an error from servers that cannot copy the database
            return "" if error.code == 1002 else database
    finally:
        copies.close()


class _Copies:
    """Reads databases from a node with DUMP."""

    def __init__(self, address: str, network: Network) -> None:
        self._address = address
        self._network = network
        self._connection: Connection | None = None

    def connect(self) -> Connection:
        """The connection, or a new one if it was closed while a large database arrived."""
        if self._connection is None or self._connection.closed:
            self._connection = self._network.connect(self._address, min(_PATIENCE, self._network.timeout))
        return self._connection

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()

    def content(self, database: str) -> int:
        """A checksum of the database's content; 0 if there is no database, -1 if it is too large.

        Servers up to 1.18.2 answer with empty files if there is none.
        """
        content = size = 0
        try:
            for event in self.connect().dump(database):
                if isinstance(event, bytes):
                    content = crc32(event, content)
                elif hasattr(event, "size"):
                    size += event.size
                    if size > _LARGE:
                        return -1
        except ProgrammingError as error:
            if error.code != 1002:
                raise
        return size and (size << 32 | content)

    def true_name(self, database: str, content: int) -> str:
        """The full name of the database with this content.

        Servers before 1.15.0 compare only the beginning of a name: `lib` opens `library`, if that one is older (dqlite
        src/vfs.c, vfsDatabaseLookup).
        """
        if not self.content(database[:-1]):
            return database  # this server compares whole names
        for _ in range(_ROUNDS):
            while longer := self._longer(database, content):
                database = longer
            before, content = content, self.content(database)
            if content == before:
                break  # the database has changed in the meantime
        return database

    def _longer(self, database: str, content: int) -> str:
        """A name that is one character longer and has the same content on this node; "" if there is none."""
        names = (database + char for char in _IN_NAMES)
        return next((name for name in names if self.content(name) == content), "")


def apply_log(database: str, connection: Connection) -> bool:
    """Make the leader apply everything that was committed. Returns False if the database does not exist. Raises
    DatabaseError.

    A leader answers DUMP before it has applied its log, but runs a query only afterwards. Followers cannot do this, so
    their copies may lag behind.
    """
    query = QuerySql(0, "SELECT 1")
    answer = connection.ask(query)
    if not (isinstance(answer, Failure) and answer.code == _NOT_OPEN):
        return True
    network = Network(connection.timeout, connection.dial)
    if not exists(database, connection.address, connection.cluster(), network):
        return False
    connection.ask(Open(database))
    connection.ask(query)
    return True
