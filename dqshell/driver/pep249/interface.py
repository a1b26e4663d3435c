"""Define the functions and constants of PEP 249's module, and `run_transaction`. `dqshell.driver` exports them."""

from collections.abc import Callable, Sequence
from datetime import date, datetime, time
from time import localtime

from ...errors import ConfigurationError, InterfaceError, NotApplied, ProgrammingError
from ..routing.from_settings import choose, credentials, idle_limit, network_of, usable
from ..routing.known_cluster import KnownCluster
from ..routing.network import Limits
from ..sessions.retry_rule import Attempts
from ..sessions.session import Session
from .connection import DatabaseConnection, autocommit_flag

# In SQLite, a value has a type, and a column has none. So the type codes in a cursor's `description` are None, and
# never equal one of these.
STRING, BINARY, NUMBER, DATETIME, ROWID = str, bytes, float, datetime, int
Date, Time, Timestamp, Binary = date, time, datetime, bytes
DateFromTicks, TimestampFromTicks = date.fromtimestamp, datetime.fromtimestamp


def TimeFromTicks(ticks: float) -> time:  # noqa: N802
    """The local time of day at so many seconds since 1970."""
    return time(*localtime(ticks)[3:6])


def connect(
    servers: str | Sequence[str] = "",
    database: str | None = None,
    *,
    autocommit: bool | str = False,
    **settings: object,
) -> DatabaseConnection:
    """Connect to the leader of a cluster.

    `servers`: addresses, a DSN, or the name of a cluster, like "prod". `settings`: those of a cluster in the
    configuration file, like `exactly_once=True`. What is not given is looked up as for the command line. Raises Error.
    """
    is_autocommit = autocommit_flag(autocommit)
    if "isolation_level" in settings:
        raise ConfigurationError(
            "there is no setting 'isolation_level'",
            advice="In place of isolation_level=None, pass autocommit=True. Leave any other level out.",
        )
    if database is not None:
        settings["database"] = database
    chosen = choose(servers if isinstance(servers, str) else ",".join(servers), settings)
    name = chosen.text("database")
    if not name:
        raise InterfaceError("no database was named", advice='Name it, as in connect("10.0.0.1:9001", "library").')
    given = chosen.servers()
    addresses = usable(given)
    step = chosen.seconds("timeout")
    network = network_of(chosen, credentials(chosen), addresses)
    session = Session(
        KnownCluster(network.via.as_members(addresses), listed=given.listed),
        name,
        limits=Limits(step, chosen.seconds("wait"), chosen.seconds("busy_timeout"), idle=idle_limit(chosen)),
        network=network,
        same_cluster_only=True,
        readonly=chosen.flag("read_only"),
        exactly_once=chosen.flag("exactly_once"),
        create=None if chosen["create"] is None else chosen.flag("create"),
    )
    session.connect()
    return DatabaseConnection(session, is_autocommit, str(chosen["begin"]))


def run_transaction[T](connection: DatabaseConnection, function: Callable[[DatabaseConnection], T]) -> T:
    """Call `function(connection)` in a transaction, commit it, and return what the function returned.

    If the transaction was lost with its leader and certainly not applied, the function is called again, unless one of
    its statements may have stopped that node. Raises whatever it raises, after a rollback, and OutcomeUnknown if
    nothing tells whether the COMMIT was applied.
    """
    if connection.in_transaction:
        raise ProgrammingError("a transaction is open already; commit it or roll it back first")
    attempts = Attempts(connection.session.retry_rule)
    with connection.session.load.running():
        while True:
            try:
                return _attempt(connection, function)
            except NotApplied as error:
                attempts.failed(error)


def _attempt[T](connection: DatabaseConnection, function: Callable[[DatabaseConnection], T]) -> T:
    try:
        connection.execute("BEGIN IMMEDIATE")  # so that no other writer comes between a read and a write
        connection.is_supervised = True
        try:
            result = function(connection)
            connection.check_supervised()
        finally:
            connection.is_supervised = False
        connection.commit()
        return result
    except BaseException:
        connection.rollback()
        raise
