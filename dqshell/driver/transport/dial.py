"""Connect to an address, and return a byte stream.

An address is `host:port`, `[ipv6]:port` or `unix:/path`. Other transports start with `connect`, and also return a
`Stream`. Callers need to know nothing else.
"""

import errno
import os
import socket
from collections.abc import Callable
from dataclasses import dataclass
from select import POLLOUT
from typing import Any

from ...errors.classes import ConfigurationError, InterfaceError, NodeUnreachable, reason_of
from ...system import clock
from ...system.deadline import Deadline
from ...system.module_log import ModuleLog
from ...system.threads import Inbox
from .stream import Stream

_log = ModuleLog(__name__)

# Takes an address and a deadline (time.monotonic), returns a connected stream.
type Dial = Callable[[str, float], Stream]

HOW_TO_RENEW = (
    "Renew the certificate: put a new certificate and its key on every node that has the old one, and "
    "restart those nodes."
)


# The next five classes serve as the `__cause__` of a NodeUnreachable. From the cause, callers can tell whether the node
# may be running.


class NotAccepted(OSError):
    """The cause of an error if a connection was neither accepted nor refused in time."""


class NotConnected(OSError):
    """The cause of an error if connecting has failed in another way. `errno` is set if the system has told why."""


class Answered(OSError):
    """The cause of an error if the peer has answered, but does not let us speak dqlite. It may be a running node."""


class Rejected(Answered):
    """The cause of an error if the peer, whose certificate we trust, does not accept ours."""


class OtherProgram(Answered):
    """The cause of an error if the peer's answer is one that no node gives on this transport."""


@dataclass(eq=False, slots=True, repr=False)  # a key may be PEM text
class Tls:
    """The client's certificate (`cert` and `key`), and which servers to trust (`ca` or `pin`). All are optional.

    `cert`, `key` and `ca` are paths of PEM files, or PEM text, which is never written anywhere. Without `ca` and `pin`,
    `cert` is trusted, as in go-dqlite, where nodes and clients share one pair.

    `pin` is a certificate's SHA-256 fingerprint, or a file with the certificate. The node must present exactly this
    one; its names and dates are ignored.

    `server_name` is the name that the node's certificate must have. If only `cert` is given, the default is the first
    name in `cert`. With `ca`, the default is to accept the first name in `ca`, or the host that is dialled. A node that
    presents `cert` itself is then also accepted with the first name in `cert`. `insecure` trusts every server.

    This is plain data, so that filling it in does not import `ssl`.
    """

    cert: str | None = None
    key: str | None = None
    ca: str | None = None
    pin: str | None = None
    server_name: str | None = None
    insecure: bool = False

    def __bool__(self) -> bool:
        """Whether any setting needs TLS."""
        return any((self.cert, self.key, self.ca, self.pin, self.server_name, self.insecure))


def is_same_endpoint(first: str, second: str) -> bool:
    """Whether these are two names for one address, such as localhost:9001 and 127.0.0.1:9001."""
    return bool(_endpoints(first) & _endpoints(second))


def _endpoints(address: str) -> set[object]:
    """The pairs of IP address and port to which an address resolves; none if it cannot be resolved."""
    try:
        host, port = split_address(address)
        return {entry[4][:2] for entry in socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)}
    except OSError, UnicodeError, InterfaceError:
        return set()


def split_address(address: str) -> tuple[str, int]:
    """Host and port of `host:port` or `[ipv6]:port`. Raises ConfigurationError."""
    if "://" in address:
        raise ConfigurationError(
            f"{address!r} is a URL, but an address has the form host:port. If the node "
            "needs TLS or HTTPS, also use --transport"
        )
    if any(char.isspace() or char in ";|" for char in address):
        raise ConfigurationError(f"{address!r} is not an address: separate addresses by commas, without blanks")
    host, _, port = address.rpartition(":")
    if host.startswith("[") and host.endswith("]"):
        host = host[1:-1]
    elif ":" in host:
        raise ConfigurationError(f"{address!r}: write an IPv6 address in brackets, like [::1]:9001")
    if not (host and port.isascii() and port.isdigit()):
        raise ConfigurationError(f"{address!r} is not an address: expected host:port, [ipv6]:port or unix:/path")
    if not 0 < int(port) < 65536:
        raise ConfigurationError(f"{address!r}: ports are numbers from 1 to 65535")
    return host, int(port)


def check_address(address: str) -> None:
    """Raise ConfigurationError if `dial` could never use this address."""
    if address.startswith("@"):
        raise ConfigurationError(
            f"{address!r} is an abstract unix socket, which only the program that created it can use. "
            "Give the address at which that program accepts clients"
        )
    if not address.startswith("unix:"):
        split_address(address)
    elif not address[5:]:
        raise ConfigurationError(f"{address!r} names no path: expected unix:/path")


def dial(address: str, deadline: float) -> Stream:
    """Connect to `address` before `deadline` (a value of `time.monotonic`). Raises as `connect` does."""
    return Stream(connect(address, deadline))


def connect(address: str, deadline: float) -> socket.socket:
    """Connect a socket to `address` before `deadline`.

    If a name has several addresses, the first that answers is used. Each gets its share of the remaining time.
    If all fail, a timeout outranks a refusal as the error's cause, because the node may run at the silent address.
    Raises NodeUnreachable, which names the failed step, or ConfigurationError.
    """
    check_address(address)
    candidates: list[tuple[int, Any]]
    if address.startswith("unix:"):
        candidates = [(socket.AF_UNIX, address[5:])]
    else:
        candidates = _resolve(address, deadline)
    reason = "no address"
    cause: OSError | None = None
    for left, (family, sockaddr) in zip(range(len(candidates), 0, -1), candidates, strict=True):
        try:
            sock = _connect_socket(family, sockaddr, max((deadline - clock.monotonic()) / left, 0.001))
        except TimeoutError:
            reason = "timed out"
            cause = NotAccepted()
        except OSError as error:
            reason = reason_of(error)
            cause = cause or NotConnected(error.errno, reason)
        else:
            _log.debug("connected to %s", address)
            return sock
    raise NodeUnreachable(f"cannot connect: {reason}", node=address) from cause


def _resolve(address: str, deadline: float) -> list[tuple[int, Any]]:
    """Look up a name in a thread that can be abandoned, because the resolver has no time limit."""
    host, port = split_address(address)
    name = host.encode() if host.isascii() else host  # bytes avoid importing Python's IDNA codec

    def look_up(flags: int) -> list[tuple[int, Any]] | str:
        """The addresses, or why there are none."""
        try:
            answers = socket.getaddrinfo(name, port, 0, socket.SOCK_STREAM, 0, flags)
            return [(family, sockaddr) for family, _, _, _, sockaddr in answers]
        except (OSError, UnicodeError) as error:
            return getattr(error, "strerror", None) or str(error)

    # An IP address needs no resolver, and so no thread.
    resolved = look_up(socket.AI_NUMERICHOST)
    if isinstance(resolved, str):
        answer = Inbox()
        answer.ask(look_up, 0)
        try:
            resolved = answer.take(deadline - clock.monotonic()) or "timed out"
        except OSError as error:  # waiting needs a file descriptor
            resolved = reason_of(error)
    if isinstance(resolved, str):
        raise NodeUnreachable(f"cannot resolve the host name {host!r}: {resolved}", node=address) from NotConnected()
    return resolved


def _connect_socket(family: int, sockaddr: Any, timeout: float) -> socket.socket:
    """Connect without blocking. Raises OSError, Cancelled."""
    deadline = Deadline(timeout)
    sock = socket.socket(family, socket.SOCK_STREAM)
    try:
        sock.setblocking(False)
        while (code := sock.connect_ex(sockaddr)) == errno.EAGAIN:  # the queue of a unix socket is full
            if not deadline.pause(0.01):
                raise TimeoutError
        if code == errno.EINPROGRESS:
            if not clock.wait(sock.fileno(), POLLOUT, timeout):
                raise TimeoutError
            code = sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if code:
            raise OSError(code, os.strerror(code))
        return sock
    except BaseException:
        sock.close()
        raise
