"""Find the settings on this machine that no longer lead to a cluster after its recovery.

Suppose that the configuration file has `servers = ["10.0.0.1:9001", "10.0.0.2:9001"]`, and a recovery keeps only
10.0.0.3:9001. Every later command would then fail to find the cluster. So `recover` lists such settings among its next
steps. A setting that still names one remaining member is good enough.
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from operator import eq

from ....config import settings
from ....config.settings import ChosenSettings
from ....driver.routing.from_settings import select
from ....driver.transport.dial import is_same_endpoint
from ....errors import ConfigurationError
from ..recovery import Recovery


def outdated_servers(recovery: Recovery, name: str | None, variables: Mapping[str, str]) -> list[str]:
    """Describe each setting `servers` whose members are all dropped by the recovery. `name`: the value of -C."""
    places = []
    for chosen in _settings(variables):
        text, origin = chosen.text("servers") or "", chosen.origin("servers")
        if text.startswith("file://") or chosen.is_of_profile("servers"):  # the application updates these
            continue
        # Only the host names of the selected cluster are looked up, because that may take long in an outage.
        is_same = is_same_endpoint if chosen.name == name else eq
        with suppress(ConfigurationError):
            if _is_outdated(chosen.servers().addresses, recovery, is_same):
                places.append(f"the servers of the cluster {chosen.name} ({origin})" if chosen.name else origin)
    return places


def _settings(variables: Mapping[str, str]) -> Iterator[ChosenSettings]:
    """Yield the settings of the environment, and of each configured cluster.

    Broken settings are skipped, because they must not keep anybody from a recovery.
    """
    with suppress(ConfigurationError):
        if not variables.get(settings.NAME):
            yield select({}, variables, None)
    with suppress(ConfigurationError):
        configuration = settings.load(variables)
        for cluster in configuration.clusters if configuration else ():
            with suppress(ConfigurationError):
                yield select({"cluster": cluster}, variables, configuration)


def _is_outdated(servers: list[str], recovery: Recovery, is_same: Callable[[str, str], bool]) -> bool:
    def is_named(address: str) -> bool:
        return address in servers or any(is_same(server, address) for server in servers)

    if any(is_named(member.address) for member in recovery.kept):
        return False
    return any(is_named(member.address) for member in recovery.before)
