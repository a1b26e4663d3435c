"""Keep `recover` away from the machines of others: it connects to the addresses that it finds in a test's data.

These must be on loopback, or the test must run in a network namespace, as with the fixture `no_route_out`. The runners
in tests/cli/program.py check that. As a program, this module is dqshell with that check.
"""

import os
import re
import socket
import sys
from collections.abc import Callable, Sequence
from typing import Any

_NAMESPACE = "/proc/thread-self/ns/net"
_FIRST = os.readlink(_NAMESPACE)
_LOOPBACK = re.compile(r"127(\.\d+){3}|::1|localhost")

COMPLAINT = "this test must use the fixture no_route_out, because its data names a host that is not on loopback"


def is_isolated() -> bool:
    """Whether this thread has only loopback, or is in a namespace that a test has made. Those have no route out."""
    return os.readlink(_NAMESPACE) != _FIRST or [name for _, name in socket.if_nameindex()] == ["lo"]


def needs_check(arguments: Sequence[str]) -> bool:
    changes_a_directory = "--directory" in arguments and "--yes" in arguments  # which asks the members, too
    return ("recover" in arguments or changes_a_directory) and not is_isolated()


def only_loopback(complain: Callable[[str], object]) -> Callable[..., Any]:
    """A replacement for getaddrinfo, through which dqshell passes each host, also an IP address, before it connects."""
    look_up = socket.getaddrinfo

    def checked(host: str | bytes, *arguments: Any, **options: Any) -> Any:
        if not _LOOPBACK.fullmatch(os.fsdecode(host)):
            complain(f"{COMPLAINT}: {os.fsdecode(host)}\n")
            raise socket.gaierror(socket.EAI_NONAME, "not on loopback")
        return look_up(host, *arguments, **options)

    return checked


if __name__ == "__main__":
    from dqshell.start import main

    socket.getaddrinfo = only_loopback(sys.stderr.write)
    main()
