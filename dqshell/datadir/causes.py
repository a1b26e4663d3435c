"""Find out from its directory why a node of this machine does not answer, and what would cure that."""

from __future__ import annotations

import errno
import socket
from collections.abc import Callable, Iterator

from ..cluster.node import View
from ..cluster.progress import Progress
from ..products import Product
from ..shell_command import shell_command
from .data_owner import owner_of, product_of, why_running
from .data_places import DataPlace
from .inspect import Inspection, inspect

_SHOWN = 3  # damaged places


def causes(
    place: DataPlace, asked: View | None, named: Product | None, library: Callable[[], str], progress: Progress
) -> Iterator[str]:
    """Yield a text for each cause, with its cure; none if the directory's node answers. Raises OSError.

    `asked`: the cluster, or None if it could not be asked. `named`: the product that the user named. `library`: as for
    `inspect`.
    """
    view = asked or View([])
    owner = owner_of(place.files)
    if any(node.address == owner.address and node.is_online for node in view.nodes):
        return
    found = inspect(place, library, progress, named.name if named else None)
    address = found.member.address if found.member else owner.address
    if any(node.address == address and node.is_online for node in view.nodes):
        return
    product = named or product_of(owner, found.found, place.shown, None)
    who = f"the node of this machine, {address}," if address else f"the node of {place.shown}"
    faults = [*_about_the_address(found, product, view, address), *_about_the_files(found)]
    yield from (f"{who} {fault}" for fault in faults)
    if not faults and asked:
        yield f"{who} {_about_the_process(found, product, address)}"


def _about_the_files(found: Inspection) -> Iterator[str]:
    for note in found.notes:
        if note.finding.kind == "full":
            yield f"has a full disk: {note.finding.what} at {found.place.shown}. {note.means} {note.advice}"
    for one in found.damage[:_SHOWN]:
        advice = " ".join(one.advice.split("\n"))
        yield f"has damage in {one.finding.file}: {one.finding.what}. {one.means} {advice}".rstrip()
    if more := found.damage[_SHOWN:]:
        yield f"has damage in {len(more)} more places. Run: {shell_command('dqshell', 'inspect', found.place.shown)}"


def _about_the_address(found: Inspection, product: Product, view: View, address: str) -> Iterator[str]:
    configured = product.own_address(found.place.files)
    if configured and address and configured != address:
        yield f"is set up to listen at {configured} instead. Give {product.title} its old address back."
    elif not is_of_this_machine(address):
        move = _move(found, product, view, address)
        yield f"has an address that this machine does not have. Give it back. {move}"


def _move(found: Inspection, product: Product, view: View, address: str) -> str:
    """How the node gets another address."""
    if view.leader_is_confirmed:
        remove = product.remove_command(view.names().get(address, ""), address, is_lost=True)
        remove = remove or product.dqshell("remove", address)
        return f"Or let it join again without its data, after this on another member: {remove}"
    objection, instead = product.move_objection(())
    if objection:
        return f"Or stop all members, and give it the new one. {instead}"
    members = ",".join(member.address for member in found.found.members)
    words = ["recover", found.place.shown, "--keep", members, "--move", f"{address}=NEW_ADDRESS"]
    ours = product.dqshell(*words, *["--force"] * bool(product.recovery_objection()))
    return f"Or stop all members, and run: {product.recover_command(found.place.path) or ours}"


def _about_the_process(found: Inspection, product: Product, address: str) -> str:
    service = product.service(found.place.path)
    if found.running:
        restart = f": {service.restart}" if service.restart else "."
        return f"runs ({found.reason}), and no fault was found in its files. See its log, or restart it{restart}"
    if taken := why_running(found.place.path, [address]):
        return f"may be kept from its port: {taken}. Look with: ss -ltnp"
    start = f": {service.start}" if service.start else "."
    return f"is stopped, and no fault was found in its files. Start it{start}"


def is_of_this_machine(address: str) -> bool:
    """Whether this machine has the IP address in `address`; True for anything else. Nothing is sent."""
    host = address.rpartition(":")[0].strip("[]")
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    try:
        socket.inet_pton(family, host)  # fails for a name
        with socket.socket(family) as probe:
            probe.bind((host, 0))
    except OSError as error:
        return error.errno != errno.EADDRNOTAVAIL
    return True
