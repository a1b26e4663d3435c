"""Reach members at other addresses than those that they have in the cluster: through a tunnel, or a NAT.

Only the socket goes elsewhere. Everything above it, such as certificates, the Host header and messages, keeps the
member's own address.

With `--via 10.0.0.1:9001=127.0.0.1:19001`, a connection to the first address is made to the second. Naming only the
tunnel as a server is not enough, because nodes name their leader by its address in the cluster.
"""

import socket
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from itertools import count

from ...errors import ConfigurationError, NodeUnreachable
from ...shell_command import shell_command
from ...system.module_log import ModuleLog
from .dial import Dial, NotConnected, check_address, connect, split_address
from .stream import Stream

_log = ModuleLog(__name__)

_FIRST_PORT = 19001  # of the tunnels that are suggested
_FORM = "Write the member's address, then = and the address of its tunnel, as in 10.0.0.1:9001=127.0.0.1:19001."


class Via:
    """Where to dial members, by their addresses. Other members are dialled directly."""

    def __init__(self, routes: Mapping[str, str] | None = None) -> None:
        self.routes = dict(routes or {})

    @classmethod
    def parse(cls, text: str, origin: str) -> Via:
        """Read `MEMBER=ADDRESS,...`. Raises ConfigurationError, which names the `origin` of the text."""
        routes: dict[str, str] = {}
        for pair in filter(None, map(str.strip, text.split(","))):
            member, _, address = map(str.strip, pair.partition("="))
            if not (member and address):
                raise ConfigurationError(f"{origin}: expected MEMBER=ADDRESS, not {pair!r}", advice=_FORM)
            try:
                check_address(member)
                check_address(address)
            except ConfigurationError as error:
                raise ConfigurationError(f"{origin}: {error.message}", advice=_FORM) from None
            if routes.setdefault(member, address) != address:
                raise ConfigurationError(f"{origin}: {member} has two addresses, {routes[member]} and {address}")
            if others := [other for other in routes if other != member and routes[other] == address]:
                raise ConfigurationError(  # one node would be counted as two voters
                    f"{origin}: {others[0]} and {member} cannot both be at {address}",
                    advice="Each member needs a tunnel of its own.",
                )
        return cls(routes)

    def as_members(self, addresses: Iterable[str]) -> list[str]:
        """These addresses, with the local end of each tunnel replaced by the address of its member.

        With the route 10.0.0.1:9001=127.0.0.1:19001, the address 127.0.0.1:19001 becomes 10.0.0.1:9001. An address that
        is on the left of one route and on the right of another stays as it is, because it is taken as the member's.
        """
        members = {address: member for member, address in self.routes.items() if address not in self.routes}
        return list(dict.fromkeys(members.get(address, address) for address in addresses))

    def connect(self, member: str, deadline: float) -> socket.socket:
        """Connect a socket to where this member is reached. Raises as `dial.connect` does."""
        address = self.routes.get(member)
        if address is None:
            return connect(member, deadline)
        _log.debug("reaching %s via %s", member, address)
        try:
            return connect(address, deadline)
        except NodeUnreachable as error:
            advice = "Check that the tunnel is running."
            raise NodeUnreachable(f"{error.message} (via {address})", node=member, advice=advice) from NotConnected()

    def dial(self, member: str, deadline: float) -> Stream:
        """Reach a member by plain TCP."""
        return Stream(self.connect(member, deadline))

    def marking(self, dial: Dial) -> Dial:
        """Wrap `dial`, so that a stream through a tunnel knows that, and gives fitting advice when it ends.

        `if_ended` is the advice for a connection that the peer closes. `mismatch_if_ended` is its short form, which
        suspects missing TLS. That guess is dropped, because the tunnel may be the cause.
        """

        def marked(member: str, deadline: float) -> Stream:
            stream = dial(member, deadline)
            if member in self.routes:
                stream.is_relayed = True
                stream.mismatch_if_ended = None
                stream.if_ended = f"Check that the other end of {self.routes[member]} reaches it. {stream.if_ended}"
            return stream

        return marked

    def advice(self, members: Sequence[str], answering: Iterable[str]) -> str:
        """The commands that give each of the `members` a tunnel; "" if there is no sign that tunnels are missing.

        `answering` has the addresses that have answered. Tunnels seem to be missing if at least one address has
        answered, but all members that have no tunnel have failed to answer.
        """
        answering = list(answering)
        missing = [member for member in members if member not in self.routes and not member.startswith(("unix:", "@"))]
        if not answering or not missing or any(address in missing for address in answering):
            return ""
        routes, forwards = dict(self.routes), []
        free = (port for port in count(_FIRST_PORT) if _is_free(port, self.routes.values()))
        for member, port in zip(missing, free, strict=False):
            routes[member] = f"127.0.0.1:{port}"
            forwards += ["-L", f"{port}:{member}"]
        options = [word for member, address in routes.items() for word in ("--via", f"{member}={address}")]
        return (
            "Each member needs a tunnel of its own. Open them, and add these options:\n"
            f"  {shell_command('ssh', *forwards, '-N', '-o', 'ServerAliveInterval=5', 'JUMP_HOST')}\n"
            f"  {shell_command(*options)}"
        )


def _is_free(port: int, taken: Iterable[str]) -> bool:
    """Whether a tunnel can listen at this port of this machine."""
    if any(not address.startswith("unix:") and split_address(address)[1] == port for address in taken):
        return False
    with suppress(OSError), socket.socket() as sock:
        sock.bind(("127.0.0.1", port))
        return True
    return port > _FIRST_PORT + 1000  # after so many failures, assume that we may bind no port, and end the search
