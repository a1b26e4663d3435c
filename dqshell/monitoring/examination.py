"""Look beyond the answers of the nodes, for `health` and `report`: into the product's tables, at the certificates of
this machine, and into the directory of its node."""

from __future__ import annotations

from contextlib import suppress

from .. import products
from ..cluster import product_members
from ..cluster.node import View
from ..cluster.product_health import ProductFindings, judge
from ..cluster.product_members import Membership
from ..driver import Connection, Network
from ..driver.routing.databases import exists
from ..driver.transport import certificate
from ..errors import ConfigurationError, DatabaseError, Error, Interrupted
from .context import Context


def examine(
    context: Context, view: View, network: Network, database: str | None = None, timeout: float | None = None
) -> ProductFindings:
    """Read and judge the product's tables. `database`: the one that the user named.

    If `network` still has its connection to the leader, this takes two round trips. Raises Interrupted.
    """
    product = network.product
    if database is None and product is not None:
        database = product.database
    if database is None and context.database in products.DATABASES:
        database = context.database
    membership = Membership(product)
    problems: list[str] = []
    if database is not None:
        membership, problems = _read(context, view, network, database, timeout)
    product_members.add_states(view, membership.members)
    found = judge(view, membership)
    found.problems += problems
    found.names = product_members.names_in(view, membership)
    found.named += found.names.values()
    view.names = lambda: found.names  # otherwise, the view would ask the leader again
    if not context.at_prompt:
        _check_our_certificates(context, view, found)
    return found


def _read(
    context: Context, view: View, network: Network, database: str, timeout: float | None
) -> tuple[Membership, list[str]]:
    """The members, and the problems of Kubernetes."""
    leader = view.leader
    if leader is None or not view.leader_is_confirmed:
        if network.product is not None and not network.product.member_tables:
            return Membership(network.product), []  # it has no list that would go unchecked
        return Membership(network.product, unchecked="no leader answers"), []
    try:
        if not context.known_databases().has(database, leader.members):  # opening it would create it
            if not exists(database, leader.address, leader.members, context.target.network):
                raise ConfigurationError(f"there is no database {database!r}")
            context.known_databases().add(database, leader.members)
        with network.connect(leader.address, timeout) as connection:
            try:
                membership = product_members.read(connection, database, network.product)
                return membership, _of_kubernetes(connection, membership)
            finally:
                connection.close()  # it can open no other database
    except Interrupted:
        raise
    except DatabaseError as error:
        return Membership(network.product, unchecked=f"{database} cannot be read: {error.message}"), []


def _of_kubernetes(connection: Connection, membership: Membership) -> list[str]:
    if "kine" not in membership.tables:
        return []
    from ..kube.compaction import health_problems

    return health_problems(lambda sql: connection.query(sql).fetchall())


def _check_our_certificates(context: Context, view: View, found: ProductFindings) -> None:
    """Check the files of a product on this machine, unless the nodes or the table have shown them to be valid. With an
    expired one, its daemon does not start, or is refused."""
    product = view.product
    chosen = context.chosen
    if product is None or not product.home:
        return
    shown = [node.certificate_days for node in view.nodes if node.certificate_days is not None]
    # With a pin, that is the certificate which all nodes show, and `cert` is this member's own. Without one, all
    # share `cert`.
    cures = {}
    if not shown or min(shown) < 0:
        shared = "cert" if chosen["pin"] is None else "pin"
        cures[shared] = "Put a new one and its key there on every member, and restart them."
    if chosen["pin"] is not None and not found.days:
        cures["cert"] = "The others refuse this member. Run `dqshell health` on one of them for the cure."
    for key, cure in cures.items():
        path = chosen.text(key)
        if path and chosen.origin(key).startswith("profile "):
            found.note_expiry(f"the certificate {path}", certificate.read(path)[0].days_left, cure)


def add_local_causes(found: ProductFindings, context: Context, view: View, directory: str | None) -> None:
    """Say why the node of this machine does not answer, if it does not. `directory`: its data; without it, that of the
    product which -C names. Raises Interrupted."""
    product = view.product if view.product and view.product.home else None
    if directory is None and product is not None:
        directory = product.data_directory(product.home)
    if directory is None or all(node.is_online for node in view.nodes):
        return
    try:
        found.problems += _causes(context, view, product, directory)
    except Interrupted:
        raise
    except Error as error:
        found.unchecked.append(f"the node of this machine: {error.message}")


def with_local_causes(error: ConfigurationError, context: Context) -> ConfigurationError:
    """The error with more advice if a product's files do not even name the nodes, and its directory shows why."""
    product = products.by_name(context.product)
    if product is None:
        return error
    advice = [error.advice] if error.advice else []
    with suppress(Error):
        for directory in context.data_directories():
            advice = _causes(context, None, product, directory) + advice
    return error.amended(advice="\n  ".join(advice))


def _causes(context: Context, view: View | None, product: products.Product | None, directory: str) -> list[str]:
    from ..datadir.causes import causes  # a healthy cluster needs none of these
    from ..datadir.data_places import find_data
    from ..sandbox.installed import installed_version
    from ..system.atomic_file import explained

    progress = context.console.progress
    found: list[str] = []
    with find_data([directory]) as places, explained("read", directory, sudo=True):
        for place in places:
            if place.path:
                found += causes(place, view, product, installed_version, progress)
    progress("")
    return found
