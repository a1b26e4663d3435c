"""Hold the write locks of databases on the leader, so that no write is running while the leadership moves.

    with closing(WriteLocks("10.0.0.1:9001", ["shop", "stock"], network)) as locks:
        if not locks.take(15.0):
            ...  # ask for the transfer

Each lock needs a connection of its own. While we wait for a further lock, the writers of those that we hold wait, too,
and one of them may be the client that we are waiting for. So only the first lock is waited for at length. If another
one does not come soon, all are released, and the next round begins with that one.

A server with a busy timeout lets writes queue behind our lock, and the transfer then fails them with "interrupted".
That is the price of the lock: to release it before the leader has stepped down would let such a write start.
"""

from collections.abc import Sequence

from ...driver import Connection, Network
from ...driver.quirks.write_lock import take_write_lock, when_unlocked
from ...errors.classes import Busy, ConnectionDropped, NoAnswer
from ...system.deadline import Deadline

_FURTHER_LOCKS_SECONDS = 0.5  # for all locks but the first. It doubles with each round
_MIN_ANSWER_SECONDS = 1.0
_QUIET_DATABASE_SECONDS = 1.0  # without a commit, after which a database counts as quiet


class WriteLocks:
    """The locks of `databases`, which must exist. `held` has the connection of each lock that we hold, by database.

    Close it afterwards, which releases the locks. The methods raise DatabaseError.
    """

    def __init__(self, leader: str, databases: Sequence[str], network: Network) -> None:
        self._leader = leader
        self.databases = list(databases)
        self._network = network
        self._opened: dict[str, Connection] = {}
        self.held: dict[str, Connection] = {}

    def close(self) -> None:
        for connection in self._opened.values():
            connection.close()
        self.held.clear()

    def take(self, seconds: float) -> str:
        """Try for so long to get all locks at once. Returns a database whose lock is lacking; "" if none is."""
        deadline = Deadline(seconds)
        for database in self.databases:
            self._connection(database)  # so that no writer waits while we connect
        order, further = self.databases, _FURTHER_LOCKS_SECONDS
        while (lacking := self._take_in_order(order, deadline, further)) and not deadline.has_passed:
            self.release()
            order = [lacking, *(database for database in order if database != lacking)]
            further *= 2
        return lacking

    def _take_in_order(self, order: Sequence[str], deadline: Deadline, further: float) -> str:
        limit = deadline
        for database in order:
            connection = self._connection(database)
            connection.timeout = max(limit.left, self._network.brief(_MIN_ANSWER_SECONDS))
            if not try_lock(connection, limit.left):
                return database
            connection.timeout = self._network.timeout
            self.held[database] = connection
            if limit is deadline:
                limit = Deadline(min(further, deadline.left))
        return ""

    def release(self, but: str = "") -> None:
        for database in [database for database in self.held if database != but]:
            self.held.pop(database).exec("ROLLBACK")

    def in_use(self) -> list[str]:
        """The databases in which somebody commits within a second. Ask before you `take` the locks."""
        versions = {database: data_version(self._connection(database)) for database in self.databases}
        Deadline(_QUIET_DATABASE_SECONDS).pause(_QUIET_DATABASE_SECONDS)
        return [database for database in versions if data_version(self._connection(database)) != versions[database]]

    def _connection(self, database: str) -> Connection:
        connection = self._opened.get(database)
        if connection is None or connection.closed:  # a wait that has timed out closes its connection
            connection = self._opened[database] = self._network.connect(self._leader)
            connection.open(database)
        return connection


def try_lock(connection: Connection, seconds: float) -> bool:
    """Try for so long to begin a write transaction. Raises DatabaseError."""
    try:
        take_write_lock(connection, seconds)
    except ConnectionDropped:  # a kind of NoAnswer, but the network is its cause, and not a lock
        raise
    except Busy, NoAnswer:  # a node with a busy timeout of its own lets us wait instead of refusing
        return False
    return True


def data_version(connection: Connection) -> object:
    """A value that changes when another connection commits. Raises DatabaseError."""
    return when_unlocked(connection, lambda: connection.query("PRAGMA data_version").fetchall())
