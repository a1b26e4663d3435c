"""Make a connection of PEP 249 from addresses, a DSN, or the name of a cluster."""

from __future__ import annotations

from collections.abc import Sequence

from ...errors import ConfigurationError, InterfaceError
from ..routing.from_settings import choose, credentials, idle_limit, network_of, usable
from ..routing.known_cluster import KnownCluster
from ..routing.network import Limits
from ..sessions.session import Session
from .connection import Connection, autocommit_flag


def connect(
    servers: str | Sequence[str] = "",
    database: str | None = None,
    *,
    autocommit: bool | str = False,
    **settings: object,
) -> Connection:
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
    return Connection(session, is_autocommit, str(chosen["begin"]))
