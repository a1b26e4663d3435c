"""Find the certificates and the transport with which the members in a data directory can be reached.

Before `recover`, or SQL with --directory, changes a stopped node's files, dqshell asks the other members whether the
cluster still runs. The directory has their addresses, but the user may have given no certificate. So each possible
"way", which is a `Network` with one transport and one set of certificates, is offered in this order:

    1. the settings of the cluster that -C names, or else those of the environment
    2. the files of the application, such as LXD: those around the directory, and then those installed on this machine
    3. cluster.crt and cluster.key in the directory itself
    4. plain TCP
"""

import os
from collections.abc import Iterator, Mapping
from contextlib import suppress

from ....applications import PLAIN, Application
from ....config import settings
from ....config.profiles import AccessDenied, NotInstalled
from ....config.setting_keys import CLUSTER, Setting
from ....config.settings import ChosenSettings
from ....driver import Network
from ....driver.routing.from_settings import credentials, network_of, select
from ....errors import ConfigurationError, Refused


def ways_to_members(
    directory: str, application: Application, name: str | None, variables: Mapping[str, str]
) -> Iterator[Network]:
    """Yield the ways that may work, the likeliest first, and plain TCP last. `name`: the cluster that the user named.

    Settings that cannot be used are skipped, because a broken certificate must not keep anybody from a recovery.
    """
    tried = []
    for chosen in _settings(os.path.realpath(directory), application, name, variables):
        way = [chosen[key] for key in ("transport", "cert", "ca", "pin", "via")]
        if any(way) and way not in tried:
            tried.append(way)
            with suppress(ConfigurationError, Refused):
                yield network_of(chosen, credentials(chosen), ())
    yield Network()


def _settings(
    directory: str, application: Application, name: str | None, variables: Mapping[str, str]
) -> Iterator[ChosenSettings]:
    with suppress(ConfigurationError):
        file = settings.load(variables) if name else None
        yield select({"cluster": name}, variables, file)  # without a name, the environment may have certificates
    if application is not PLAIN:
        with suppress(NotInstalled, AccessDenied, ConfigurationError):
            home = directory.removesuffix(f"/{application.data}")
            yield _chosen(application.static | application.find_settings(home))
        with suppress(NotInstalled, AccessDenied, ConfigurationError):  # the directory may be a copy, or an archive
            yield _chosen(application.find(variables))
    yield _chosen({"cert": f"{directory}/cluster.crt", "key": f"{directory}/cluster.key"})


def _chosen(values: Mapping[str, Setting]) -> ChosenSettings:
    chosen = ChosenSettings(CLUSTER, None)
    chosen.add(values, lambda _: "the application's files")
    return chosen
