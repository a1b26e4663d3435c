"""Reach nodes by plain TCP, by TLS, or through an HTTPS server that hands the connection over.

    network = Network(5.0, dialer("lxd", Tls(cert="server.crt", key="server.key", pin="cluster.crt")))

`dial` makes plain sockets, `tls` adds TLS, and `upgrade` adds HTTPS to that. Each of them returns a `stream`.
`renewal` reads the certificates again when they have been replaced.
"""

from collections.abc import Callable, Mapping
from functools import partial

from ...config.setting_keys import TRANSPORTS
from ...errors import ConfigurationError
from .dial import Dial, Tls
from .via import Via
lazy from ...applications import UPGRADES
lazy from .renewal import Renewing
lazy from .tls import Client
lazy from .upgrade import Upgrade

__all__ = ["Tls", "Via", "dialer"]


def dialer(
    transport: str | None = None,
    tls: Tls | None = None,
    passphrase: Callable[[str], str] | None = None,
    http_hosts: Mapping[str, str] | None = None,
    via: Via | None = None,
) -> Dial:
    """Return the function that reaches nodes. If `transport` is None, use TLS if anything in `tls` is set, and TCP
    otherwise.

    All certificates are read now, so that errors appear before the first connection. `passphrase` is called with the
    name of an encrypted key. `http_hosts` maps an address that we dial to the Host header that its HTTPS server
    expects. `via` says where to dial members that are not reached at their own addresses. Raises ConfigurationError.
    """
    tls = tls or Tls()
    via = via or Via()
    transport = transport or ("tls" if tls else "tcp")
    if transport not in TRANSPORTS:
        raise ConfigurationError(f"no transport {transport!r}", advice=f"There are: {', '.join(TRANSPORTS)}.")
    if transport == "tcp":
        return via.marking(via.dial)
    upgrade = None  # for an application such as LXD: how to ask its HTTPS server to hand the connection over
    if transport != "tls":
        upgrade = UPGRADES[transport]

    def dial_with(client: Client) -> Dial:
        secured = via.marking(client.dial)
        if upgrade is None:
            return secured
        return Upgrade(secured, upgrade.paths, http_hosts or {}, upgrade.checks_host).dial

    new_client = partial(Client, newest_only=upgrade is not None and upgrade.tls_1_3, via=via)
    return Renewing(tls, passphrase, new_client, dial_with).dial
