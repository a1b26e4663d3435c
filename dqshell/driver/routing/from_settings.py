"""Reach a cluster as its settings say: those of a command, or of `connect`.

The command line and the library's `connect` share these steps, so both find a cluster in the same way. `choose` or
`select` merges the options, the environment and the configuration file. From the result, `usable` takes the addresses,
`credentials` the certificates, and `network_of` the `Network` that dials the nodes.
"""

import os
from collections.abc import Callable, Mapping, Sequence

from ...config import settings
from ...config.servers import GivenServers
from ...config.setting_keys import CLUSTER
from ...config.settings import ChosenSettings
from ...errors import ConfigurationError, Refused
from .. import transport
from ..transport import Tls, Via
from ..transport.dial import check_address
from .network import Network
lazy from ... import applications
lazy from ...applications import PROFILES, Application
lazy from ...config.merged import Configuration


def choose(servers: str, options: Mapping[str, object]) -> ChosenSettings:
    """The settings for `servers`, which are addresses, a DSN, or the name of a cluster.

    The environment and the configuration file add what is missing. Raises ConfigurationError.
    """
    given: dict[str, object] = {}  # as if they were options of the command line
    for name, value in options.items():
        key = CLUSTER.get(name)
        if key is None:
            raise ConfigurationError(f"there is no setting {name!r}", advice=f"There are: {', '.join(CLUSTER)}.")
        try:
            if isinstance(value, str):
                value = key.kind.parse(value)
            else:
                value = key.kind.check(value)
        except ValueError as error:
            raise ConfigurationError(f"{name}: expected {error}") from None
        if key.kind.is_path:
            value = os.path.expanduser(str(value))
        given[key.option] = 0 if value is False else value  # False would count as an option that was not given
    if servers:
        option = "servers" if ":" in servers else "cluster"  # an address or a DSN has a colon
        given[option] = servers
    file = None
    if settings.named(given, os.environ) is not None:
        file = settings.load(os.environ)
    return select(given, os.environ, file)


def select(options: Mapping[str, object], variables: Mapping[str, str], file: Configuration | None) -> ChosenSettings:
    """The settings for the cluster that the options choose, which may be an application's. Raises
    ConfigurationError."""
    if settings.named(options, variables) is None:
        return settings.cluster(options, variables, file)
    return settings.cluster(options, variables, file, PROFILES)


def application_of(chosen: ChosenSettings, variables: Mapping[str, str]) -> Application | None:
    """The application of the chosen cluster, by its name or its transport; None if there is none.

    If the servers come from a profile, which means from the application's files on this machine, the result also knows
    where these files are.
    """
    transport = chosen.text("transport") or "tcp"
    if chosen.name is None and transport in ("tcp", "tls"):
        return None
    application = applications.by_name(chosen.name)
    if application is None:
        return applications.by_transport(transport)
    if chosen.is_of_profile("servers"):
        return application.here(variables)
    return application


def idle_limit(chosen: ChosenSettings) -> float | None:
    """The setting idle_timeout in seconds, for `Limits.idle`. None if it is not set; 0 means "never"."""
    if chosen["idle_timeout"] is None:
        return None
    return chosen.seconds("idle_timeout")


def usable(servers: GivenServers) -> list[str]:
    """The addresses that can be dialled. Raises ConfigurationError.

    If they come from a file, a bad address is only added to `servers.flaws`, unless all are bad.
    """
    addresses = []
    for address in servers.addresses:
        try:
            check_address(address)
            addresses.append(address)
        except ConfigurationError as error:
            none_is_usable = not addresses and address == servers.addresses[-1]
            if not servers.file or none_is_usable:
                raise
            servers.flaws.append(f"{servers.file}: {error.message}")
    return addresses


def credentials(chosen: ChosenSettings, is_watched: bool = False) -> Tls | None:
    """The certificates that are configured; None for plain TCP, so that most scripts need not import the TLS code.

    `is_watched` says that a user is at the terminal, and would see the warning about --insecure. Otherwise, --insecure
    is refused unless the configuration file sets it. Raises ConfigurationError, Refused.

    With the transport tcp, the settings for TLS are ignored. But the options --ca, --pin and --server-name are
    errors, because the user would rely on a check that is not made.
    """
    transport = chosen.text("transport")
    insecure = chosen.flag("insecure")
    texts = {name: chosen.text(name) for name in ("cert", "key", "ca", "pin", "server_name")}
    for name, text in texts.items():
        origin = chosen.origin(name)
        if text == "":  # for example from an unset variable; ignoring it would be less safe
            raise ConfigurationError(f"{origin}: it is empty")
        if transport == "tcp" and name not in ("cert", "key") and origin.startswith("--"):
            raise ConfigurationError(
                f"{origin} is for TLS, but the transport is tcp (set by {chosen.origin('transport')})"
            )
    asks_for_tls = transport or insecure or any(texts.values())
    if transport == "tcp" or not asks_for_tls:
        return None
    if insecure and not is_watched and not chosen.is_configured("insecure"):
        raise Refused(
            "--insecure is refused, because it trusts any server, and dqshell is not running at a terminal",
            advice="Instead, name the certificate to trust with --ca or --pin. To trust any server in scripts, too, "
            "put `insecure = true` under [clusters.NAME] in the configuration file (usually "
            "~/.config/dqshell/config.toml). Then use -C NAME instead of --insecure.",
        )
    return Tls(**texts, insecure=insecure)


def network_of(
    chosen: ChosenSettings, tls: Tls | None, addresses: Sequence[str], passphrase: Callable[[str], str] | None = None
) -> Network:
    """The way to the nodes of the cluster at these addresses. Raises ConfigurationError."""
    via = Via.parse(chosen.text("via") or "", chosen.origin("via"))
    host = chosen.text("http_host")
    hosts = dict.fromkeys(addresses, host) if host else None
    dial = None
    if tls is not None or via.routes:
        dial = transport.dialer(chosen.text("transport"), tls, passphrase, hosts, via)
    network = Network(chosen.seconds("timeout"), dial, chosen.text("transport") or "")
    network.via = via
    network.is_timeout_given = chosen.is_given("timeout")
    return network
