"""Look beyond the answers of the nodes, for `health` and `report`: into the product's tables, at the certificates of
this machine, and into the directory of its node."""

from __future__ import annotations

from contextlib import suppress

from ... import products
from ...cluster import product_members
from ...cluster.node import View
from ...cluster.product_health import Findings, judge
from ...cluster.product_members import Membership
from ...driver import Connection, Network
from ...driver.routing.databases import exists
from ...driver.transport import certificate
from ...errors import ConfigurationError, DatabaseError, Error, Interrupted
from ..framework.call import Call


def examine(
    call: Call, view: View, network: Network, database: str | None = None, timeout: float | None = None
) -> Findings:
    """Read and judge the product's tables. `database`: the one that the user named.

    If `network` still has its connection to the leader, this takes two round trips. Raises Interrupted.
    """
    product = network.product
    if database is None and product is not None:
        database = product.database
    if database is None and call.database in products.DATABASES:
        database = call.database
    membership, problems = (
        (Membership(product), []) if database is None else _read(call, view, network, database, timeout)
    )
    product_members.add_states(view, membership.members)
    found = judge(view, membership)
    found.problems += problems
    found.names = names = product_members.names_in(view, membership)
    found.named += names.values()
    view.names = lambda: names
    if not call.at_prompt:
        _check_our_certificates(call, view, found)
    return found


def _read(
    call: Call, view: View, network: Network, database: str, timeout: float | None
) -> tuple[Membership, list[str]]:
    """The members, and the problems of Kubernetes."""
    leader = view.leader
    if leader is None or not view.leader_is_confirmed:
        has_list = network.product is None or network.product.member_tables
        return Membership(network.product, unchecked="no leader answers" if has_list else ""), []
    try:
        if not call.known_databases().has(database, leader.members):  # opening it would create it
            if not exists(database, leader.address, leader.members, call.target.network):
                raise ConfigurationError(f"there is no database {database!r}")
            call.known_databases().add(database, leader.members)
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
    from ...kube.compaction import health_problems

    return health_problems(lambda sql: connection.query(sql).fetchall())


def _check_our_certificates(call: Call, view: View, found: Findings) -> None:
    """Check the files of a product on this machine, unless the nodes or the table have shown them to be valid. With an
    expired one, its daemon does not start, or is refused."""
    product, chosen = view.product, call.chosen
    if product is None or not product.home:
        return
    shown = [node.certificate_days for node in view.nodes if node.certificate_days is not None]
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


def add_local_causes(found: Findings, call: Call, view: View, directory: str | None) -> None:
    """Say why the node of this machine does not answer, if it does not. `directory`: its data; without it, that of the
    product which -C names. Raises Interrupted."""
    product = view.product if view.product and view.product.home else None
    if directory is None and product is not None:
        directory = product.data_directory(product.home)
    if directory is None or all(node.is_online for node in view.nodes):
        return
    try:
        found.problems += _causes(call, view, product, directory)
    except Interrupted:
        raise
    except Error as error:
        found.unchecked.append(f"the node of this machine: {error.message}")


def explain(error: ConfigurationError, call: Call) -> None:
    """Add to the advice if a product's files do not even name the nodes, and its directory shows why."""
    if product := products.by_name(call.product):
        with suppress(Error):
            for directory in call.data_directories():
                error.advice = "\n  ".join(filter(None, [*_causes(call, None, product, directory), error.advice]))


def _causes(call: Call, view: View | None, product: products.Product | None, directory: str) -> list[str]:
    from ...datadir.causes import causes  # a healthy cluster needs none of these
    from ...datadir.data_places import find_data
    from ...sandbox.installed import installed_version
    from ...system.atomic_file import explained

    progress = call.console.progress
    with find_data([directory]) as places, explained("read", directory, sudo=True):
        found = [text for one in places if one.path for text in causes(one, view, product, installed_version, progress)]
    progress("")
    return found
