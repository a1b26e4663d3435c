"""Find the data directory that a member is running on, if that is on this machine.

Only a node's log shows whether it has caught up, so `health --write` and the commands that wait for a node need its
directory. The files in a directory do not prove whose it is, because a copy names the same node. So ask the kernel
which process listens at the member's address, and which directory that process uses:

    running_directory(view, "10.0.0.1:9001", servers)  # "/var/lib/app/dqlite", or "" on another machine

That process may be hidden: in another container, behind NAT, or as another user's. Then a directory counts if its files
name the member, and a node runs on it.

Before dqlite 1.16.5, a node has no file open until its first write after a start, so its directory may not be found.
`undrain` then asks the node for a copy, and `health --write` finds the directory in its next run.
"""

import os
import socket
import sys
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import IPv4Address, IPv6Address, ip_address

from ...cluster.status.cluster_view import Node, View
from ...cluster.status.this_machine import is_on_this_machine
from ...data_directory.names import METADATA
from ...driver.transport.dial import split_address
from .data_owner import directories_in_use, open_files, process_ids, why_running
from .local_directories import directory_of_application, folder_of_servers, owner_at

_LISTENING = "0A"  # a state in /proc/net/tcp


def running_directory(view: View, address: str, servers: str, given: str = "") -> str:
    """The directory of the member with this address; "" if it is not found, or cannot be read.

    `servers` is the user's setting of that name. If it names a cluster.yaml, the folder of that file is a candidate.
    `given` is a directory that the user has named.
    """
    node = next((one for one in view.nodes if one.address == address), None)
    if node is None or view.via.routes:  # behind a tunnel, the same address is another node
        return ""
    with suppress(OSError):
        for path in _candidates(view, node, servers, given):
            if os.access(os.path.join(path, METADATA[0]), os.R_OK):
                return path
    return ""


def _candidates(view: View, node: Node, servers: str, given: str) -> Iterator[str]:
    """Yield the directories that may be the node's, the surest first.

    The directories of the process at the node's address come first. Then come `given`, the application's directory and
    the folder of `servers`. Each of these counts only if its files name the node, it is not a mere copy of a node on
    another machine (`runs_elsewhere`), and some node runs on it (`why_running`).
    """
    of_application = directory_of_application(view)
    if process := _process_at(node.address):
        in_use = directories_in_use(process)
        if len(in_use) == 1:
            yield from in_use
            return
        # A program may run several nodes. And before dqlite 1.16.5, a node has no file open until its first write.
        paths = in_use or [of_application, os.path.realpath(f"{process}/cwd")]
        yield from (path for path in paths if _belongs_to(path, node))
    if node.is_online:
        for path in given, of_application, folder_of_servers(servers):
            if _belongs_to(path, node) and not view.runs_elsewhere(node, path) and why_running(path, ()):
                yield path


def _belongs_to(directory: str, node: Node) -> bool:
    """Whether the files in a directory name this node's address and id. `owner.id` is 0 if they have no id."""
    if not os.access(directory, os.R_OK):
        return False
    owner = owner_at(directory)
    return bool(owner.address) and owner.address in (node.address, node.listed_as) and owner.id in (0, node.id)


def _process_at(address: str) -> str:
    """The folder in /proc of the process that listens there; "" if none is visible."""
    if not is_on_this_machine(address):
        return ""
    if sockets := set(_listening_sockets(*split_address(address))):
        # The newest comes first, because systemd keeps the sockets that it has passed to a service.
        for pid in reversed(process_ids()):
            if sockets.intersection(open_files(f"/proc/{pid}").values()):
                return f"/proc/{pid}"
    return ""


def _listening_sockets(host: str, port: int) -> Iterator[str]:
    """Yield the sockets that listen at this address, named as in /proc/PID/fd."""
    wanted = {ip_address(endpoint[0]) for *_, endpoint in socket.getaddrinfo(host, port)}
    for table in "/proc/thread-self/net/tcp", "/proc/thread-self/net/tcp6":
        with suppress(FileNotFoundError), open(table, encoding="ascii") as lines:
            for _, own, _, state, _, _, _, _, _, inode, *_ in map(str.split, lines):
                if state == _LISTENING and own.endswith(f":{port:04X}"):
                    ip = _decode_ip(own.partition(":")[0])
                    if ip.is_unspecified or ip in wanted:
                        yield f"socket:[{inode}]"


def _decode_ip(digits: str) -> IPv4Address | IPv6Address:
    """Decode an address in /proc/net/tcp, where the kernel prints each four bytes as one number."""
    words = [int(digits[start : start + 8], 16) for start in range(0, len(digits), 8)]
    return ip_address(b"".join(word.to_bytes(4, sys.byteorder) for word in words))
