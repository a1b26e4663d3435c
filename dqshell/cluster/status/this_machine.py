"""Find out which node runs on this machine: by the application's files here, or by the machine's addresses."""

from __future__ import annotations

import socket
from contextlib import suppress
from typing import TYPE_CHECKING

from ...driver.transport.dial import split_address
from ...errors import ConfigurationError

if TYPE_CHECKING:
    from ...applications import Application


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
    except (ConfigurationError, OSError, UnicodeError):
        return False
    for family, kind, _, _, endpoint in found:
        with suppress(OSError), socket.socket(family, kind) as probe:
            probe.bind((endpoint[0], 0, *endpoint[2:]))
            # With ip_nonlocal_bind, which load balancers set, any address can be bound. But no route begins at it.
            probe.connect(endpoint)
            return True
    return False
