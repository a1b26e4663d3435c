"""Judge what a product keeps beside dqlite: its own lists of members, their versions, and their certificates."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from ..driver.transport import certificate
from ..errors import ConfigurationError, reason_of
from ..products import Product
from ..products.facts import Listed
from .health import SOON, about_expiry
from .node import View
from .product_members import Membership, is_same, on_this_machine


@dataclass
class Findings:
    """What `health` has found beyond the answers of the nodes.

    unchecked    what could not be checked, and why
    names        the product's names for the nodes, by address
    named        every name of a member that was seen
    product      whose list of members was read; if None, the rest is empty
    members      that list
    mismatched   the addresses that are in one list of members, and not in another
    behind       the members that have not been upgraded
    days         until the members' own certificates expire, by name
    """

    problems: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    unchecked: list[str] = field(default_factory=list)
    names: Mapping[str, str] = field(default_factory=dict)
    named: list[str] = field(default_factory=list)
    product: Product | None = None
    members: list[Listed] = field(default_factory=list)
    mismatched: set[str] = field(default_factory=set)
    behind: list[Listed] = field(default_factory=list)
    days: dict[str, float] = field(default_factory=dict)

    def note_expiry(self, what: str, days: float, cure: str) -> None:
        if days < 0:
            self.problems.append(f"{what} {about_expiry(days)}. {cure}")
        elif days < SOON:
            self.warnings.append(f"{what} {about_expiry(days)}")


def judge(view: View, membership: Membership) -> Findings:
    """Hold the product's list of members against the cluster."""
    found = Findings()
    if membership.unchecked:
        found.unchecked.append(f"the product's members and versions: {membership.unchecked}")
    elif membership.product is not None and membership.product.member_tables:
        found.product, found.members = membership.product, membership.members
        found.named += [member.name for member in found.members]
        _compare_with_dqlite(found, membership.product, view)
        _compare_with_this_machine(found, membership.product, view)
        _compare_versions(found, membership.product, membership, view)
        _check_certificates(found, membership.product)
    return found


def _named(member: Listed) -> str:
    return f"{member.name} ({member.address})" if member.address else member.name


def _compare_with_dqlite(found: Findings, product: Product, view: View) -> None:
    nodes = [node for node in view.nodes if node.role is not None]
    for member in found.members:
        node = next((node for node in nodes if is_same(member, node)), None)
        cure = product.cure_for_missing(member, len(nodes))
        if member.is_pending:
            if node is not None:
                remove = product.forget_command(member, is_lost=not node.is_online)
                cure = f"If that lasts longer than a minute, run: {remove}"
            found.problems.append(f"{_named(member)} is pending: it has not finished joining. {cure}")
        elif node is None:
            found.mismatched.add(member.address)
            found.problems.append(f"{product.title} lists {_named(member)}, but dqlite does not. {cure}")
    for node in nodes:
        if not any(is_same(member, node) for member in found.members):
            found.mismatched.add(node.address)
            cure = product.cure_for_unlisted(node.address)
            found.problems.append(f"dqlite lists {node.address}, but {product.title} does not. {cure}")


def _compare_with_this_machine(found: Findings, product: Product, view: View) -> None:
    """Members about which the table and dqlite differ are reported already."""
    if not (product.local_list and product.home):
        return
    what = f"{product.local_list} on this machine"
    try:
        local = {member.address: member for member in on_this_machine(product)}
    except OSError as error:
        found.unchecked.append(f"{what}: {error.filename or 'it'} cannot be read: {reason_of(error)}")
        return
    listed = {member.address: member for member in found.members}
    in_dqlite = {node.listed_as or node.address for node in view.nodes if node.role is not None}
    lacks = [one for address, one in listed.items() if address in in_dqlite - local.keys() and not one.is_pending]
    extra = [one for address, one in local.items() if address not in in_dqlite | listed.keys()]
    cure = f"Heartbeats correct that within a minute. If not, run here: {product.service(product.home).restart}"
    found.problems += [f"{what} lacks the member {_named(one)}. {cure}" for one in lacks]
    found.problems += [f"{what} lists {_named(one).strip()}, which is no member. {cure}" for one in extra]
    found.mismatched.update(one.address for one in lacks + extra)
    found.named += [one.name for one in extra if one.name]


def _compare_versions(found: Findings, product: Product, membership: Membership, view: View) -> None:
    """An upgraded member writes its versions into the table, and then serves nobody until all have the same."""
    members = [member for member in found.members if not member.is_pending]
    if not members:
        return
    if not all(member.version for member in members):
        found.unchecked.append(f"the members' versions: it is not known where {product.title} keeps them")
        return
    newest = max(members, key=lambda member: list(member.version.values()))
    for member in members:
        older = [f"{name} {own}" for name, own in member.version.items() if own < newest.version[name]]
        newer = [str(new) for name, new in newest.version.items() if member.version[name] < new]
        if not older:
            continue
        found.behind.append(member)
        versions = ", ".join(f"{old} instead of {new}" for old, new in zip(older, newer, strict=True))
        cure = f"Upgrade and restart {product.title} on {member.name}."
        sql = product.upgrade_sql(membership.tables, member, newest)
        if sql and not any(node.is_online and is_same(member, node) for node in view.nodes):
            cure += f" If it is gone for good, run: {product.dqshell(product.database, sql)}"
        found.problems.append(
            f"an upgrade is half done: {_named(member)} is behind {newest.name}, with {versions}. {cure}"
        )


def _check_certificates(found: Findings, product: Product) -> None:
    for member in found.members:
        if not member.certificate:
            continue
        what = f"the own certificate of {_named(member)}"
        try:
            if not certificate.is_pem(member.certificate):  # it would be taken for a path
                raise ConfigurationError("not PEM")
            found.days[member.name] = certificate.read(member.certificate)[0].days_left
        except ConfigurationError:
            found.unchecked.append(f"{what}: it cannot be read")
            continue
        remove = product.remove_command(member.name, member.address, is_lost=True)
        cure = f"The others refuse its new connections. To let it join again with a new one, run: {remove}"
        found.note_expiry(what, found.days[member.name], cure)
