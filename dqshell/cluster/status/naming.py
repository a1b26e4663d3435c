"""Resolve a node argument, such as an address, an id or a name, to the nodes that it matches.

A command that changes something may run again after its node is gone, and must not match another node then. So it
accepts only whole names, and the beginning of an id if that is too long to match by accident. A command that only shows
something accepts more:

    the word is                                example          to change   to show
    an address, or a port with its colon       :9002            yes         yes
    an id, decimal or hexadecimal              17, 0x11         yes         yes
    the number of a node in a sandbox          2                yes         yes
    the application's name for the node        m2               yes         yes
    a host, with or without its domain         10.0.0.2, db2    yes         yes
    a long enough beginning of a generated id  2dc1             yes         yes
    any beginning of an address or an id       10.0.0, 2        no          yes

A transfer is easily taken back, so `transfer` also accepts the last line of the table, unless the word is a whole IP
address: 10.0.0.2 never stands for 10.0.0.21. If the word `self` matches no name or host here, the caller takes it for
the node on this machine. A sandbox is a cluster for experiments, whose nodes listen on consecutive ports of 127.0.0.1.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Protocol
lazy from ipaddress import ip_address

from ...driver.routing.cluster_identity import FIRST_IDS, MIN_GENERATED_ID

SELF = "self"


# The shortest beginnings of an id. A shorter number is more likely the whole id of a node that is gone.
_MIN_ID_PREFIX_DIGITS = 4
_MIN_ID_PREFIX_HEX_DIGITS = 3


class Nameable(Protocol):
    """What names are made of; see Node."""

    address: str
    listed_as: str | None  # its address in the list of members, if that differs
    id: int | None


def named_by[AnyNode: Nameable](
    word: str, nodes: Sequence[AnyNode], application_names: Callable[[], Mapping[str, str]], lenient: bool
) -> list[AnyNode]:
    """The nodes that fit the word, by the first line of the table above that any node fits.

    `application_names` returns the application's names by address. It may have to ask the leader, so it is called only
    if it is needed. `lenient`: use the column "to show".
    """
    # The order is: exact names, the number in a sandbox, the application's names, hosts, and then beginnings.
    word = word.lower()
    if not word.removeprefix("0x"):
        return []  # an empty shell variable names no node, even if there is only one
    found = [node for node in nodes if word in _exact_names(node)] or _by_sandbox_number(word, nodes)
    if found:
        return found

    names = {address: name.lower() for address, name in application_names().items()}
    found = [node for node in nodes if names.get(node.address) == word]
    if not found:
        found = [node for node in nodes if word in _hosts(node)]
    if found:
        return found

    if lenient and word != SELF:
        return [node for node in nodes if _begins_any(word.removeprefix("0x"), _exact_names(node))]
    return _by_beginning_of_id(word, nodes, list(names.values()))


def id_text(id: int) -> str:
    """An id as people see it: in hexadecimal, and with 0x if it would otherwise be read as another, decimal number."""
    digits = f"{id:x}"
    return f"0x{digits}" if digits.isdecimal() and id > 9 else digits


def is_ip_address(word: str) -> bool:
    """Whether the word is a whole IP address, without a port."""
    try:
        ip_address(word.strip("[]"))
    except ValueError:
        return False
    return True


def _addresses(node: Nameable) -> list[str]:
    return [address.lower() for address in (node.address, node.listed_as) if address]


def _exact_names(node: Nameable) -> list[str]:
    addresses = _addresses(node)
    ports = [f":{address.rpartition(':')[2]}" for address in addresses if ":" in address]
    if node.id is None:
        return [*addresses, *ports]
    return [*addresses, *ports, *_forms_of(node.id)]


def _forms_of(id: int) -> list[str]:
    """JSON and info.yaml have ids in decimal, and tables in hexadecimal, which `.cluster` never marks with 0x."""
    return [str(id), f"{id:x}", f"0x{id:x}"]


def _hosts(node: Nameable) -> list[str]:
    """The ways to write the node's host."""
    found = []
    for address in _addresses(node):
        host = address.rpartition(":")[0]
        found += [host, f"{host}:", host.strip("[]")]
        if host[:1].isalpha():  # a host name also counts without its domain; an IP address is never shortened
            found.append(host.partition(".")[0])
    return found


def _begins_any(word: str, names: Sequence[str]) -> bool:
    return any(name.startswith(word) for name in names)


def _has_generated_id(node: Nameable) -> bool:
    """Whether its id is random. Smaller ids were counted or chosen, so 4 and 41 may both be in use."""
    return node.id is not None and node.id >= MIN_GENERATED_ID


def _by_beginning_of_id[AnyNode: Nameable](
    word: str, nodes: Sequence[AnyNode], application_names: Sequence[str]
) -> list[AnyNode]:
    fewest = _MIN_ID_PREFIX_DIGITS if word.isdecimal() else _MIN_ID_PREFIX_HEX_DIGITS
    if len(word.removeprefix("0x")) < fewest:
        return []
    # Words such as "db1" and "9001" are valid beginnings of ids, too, but were hardly meant so.
    is_part_of_a_name = _begins_any(word, application_names) or any(_begins_any(word, _hosts(node)) for node in nodes)
    is_a_port = any(f":{word}" in _exact_names(node) for node in nodes)
    if is_a_port or (is_part_of_a_name and not word.isdecimal()):
        return []
    return [node for node in nodes if _has_generated_id(node) and _begins_any(word, _forms_of(node.id or 0))]


def _by_sandbox_number[AnyNode: Nameable](word: str, nodes: Sequence[AnyNode]) -> list[AnyNode]:
    """The node with this number in a sandbox: the first node is 1, the one at the next port is 2, and so on.

    A node keeps that number when others are removed. FIRST_IDS has the ids that a first node can have.
    """
    ports = {node.address.removeprefix("127.0.0.1:"): node for node in nodes}
    if not (word.isdecimal() and ports and all(port.isdecimal() for port in ports)):
        return []  # in a sandbox, all nodes are on this machine
    by_port = {int(port): node for port, node in ports.items()}
    first_port = min(by_port)
    if by_port[first_port].id not in (None, *FIRST_IDS):
        return []  # the first node is gone, so there is nothing to count from
    node = by_port.get(first_port + int(word) - 1)
    if node is None or (node.id is not None and not _has_generated_id(node)):
        return []  # where ids are small numbers, a number means an id
    return [node]
