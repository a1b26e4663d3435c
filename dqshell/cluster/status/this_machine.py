"""Find out which node runs on this machine: by the application's files here, or by the machine's addresses.

A machine may only have a copy of a member's files, as after a virtual machine was cloned. The files on the
clone say that its node is 10.0.0.2:9001, but the machine has another address, and the original answers at 10.0.0.2.
`drain self` on the clone would then drain the original. So `self` and `health` ask `is_clone` first.

Three sound setups also have files that name an address which the machine lacks. They are told apart like this:

    dqshell on the host of the node's container    DQSHELL_ROOT is set
    dqshell in a container with the node's files   the directory is a mounted volume
    a node behind NAT                              connections to the address arrive on this machine
"""

import os
import socket
from contextlib import suppress

from ...driver.transport.dial import split_address
from ...errors import ConfigurationError
from ...system.deadline import Deadline
from ...system.mounts import mount_of
lazy from ...applications import Application

_ESTABLISHED, _LISTENING = "01", "0A"  # states in /proc/net/tcp
_SELF_CONNECT_SECONDS = 1.0  # seconds for a connection to come back to this machine


def configured_address(application: Application | None) -> str:
    """The address that the application's files on this machine give its node; "" if they do not tell, or were not
    used."""
    if application is None or not application.home:
        return ""
    return application.address_here()


def is_on_this_machine(address: str) -> bool:
    """Whether the node's IP address is one of ours: only to those can a socket be bound. Nothing is sent."""
    try:
        host, port = split_address(address)
        found = socket.getaddrinfo(host, port, type=socket.SOCK_DGRAM)
    except ConfigurationError, OSError, UnicodeError:
        return False
    for family, kind, _, _, endpoint in found:
        with suppress(OSError), socket.socket(family, kind) as probe:
            probe.bind((endpoint[0], 0, *endpoint[2:]))
            # With ip_nonlocal_bind, which load balancers set, any address can be bound. But no route begins at it.
            probe.connect(endpoint)
            return True
    return False


def is_clone(directory: str, address: str, application: Application | None = None) -> bool:
    """Whether the node that answers at `address` runs elsewhere, although `directory` names it. False if in doubt."""
    if application is not None and application.is_below_root:  # the user has said that the files are not this machine's
        return False
    if is_on_this_machine(address) or _is_volume_of_container(directory):
        return False
    try:
        return not _is_forwarded_here(*split_address(address))
    except ConfigurationError, OSError, UnicodeError:
        return False


def _is_volume_of_container(directory: str) -> bool:
    """Whether this is a container, and the directory is mounted into it from outside."""
    if os.path.isdir("/run/systemd/system"):  # a whole machine has booted here
        return False
    # The root and the temporary files of a container are its own, so only another mount counts as a volume. If the
    # mount is unknown, a volume is assumed, so that the node is not called a clone.
    mount = mount_of(directory)
    return mount is None or (mount.point not in ("/", "/tmp") and mount.kind != "tmpfs")


def _is_forwarded_here(host: str, port: int) -> bool:
    """Whether connections to this address end on this machine. Raises OSError, also for an unknown host.

    The other members never connect to a clone, so an established connection on this port proves that the address leads
    here. The lack of one proves nothing, because they do not stay connected to a spare either. In that case, we connect
    to the address ourselves, and look whether that connection arrives here.
    """
    socket.getaddrinfo(host, port)
    states = _socket_states(port)
    if _LISTENING not in states:
        return False
    if _ESTABLISHED in states:
        return True
    with socket.create_connection((host, port), _SELF_CONNECT_SECONDS):
        deadline = Deadline(_SELF_CONNECT_SECONDS)
        while deadline.pause(0.05):
            if _ESTABLISHED in _socket_states(port):
                return True
    return False


def _socket_states(port: int) -> set[str]:
    """The states of this machine's TCP sockets that have this port at their own end."""
    states: set[str] = set()
    for table in "/proc/thread-self/net/tcp", "/proc/thread-self/net/tcp6":
        with suppress(FileNotFoundError), open(table, encoding="ascii") as lines:
            states.update(state for _, own, _, state, *_ in map(str.split, lines) if own.endswith(f":{port:04X}"))
    return states
