"""Merge the user's config.toml with the machine's, /etc/dqshell/config.toml, which has the lower precedence.

The user's value wins, key by key. But if the user's file names the servers of a cluster, that cluster takes only
`read_only` from the machine's file, where the same name may stand for another cluster, with other certificates. Nor
does a mistake in the machine's file keep that cluster from being used. If the machine's [clusters.prod] has `servers`
and `cert`:

    the user's [clusters.prod] has    what applies
    timeout                           the user's timeout, and the machine's servers and cert
    servers                           the user's servers, and no cert

settings.py loads the files, and asks the Configuration which of them apply.
"""

from contextlib import suppress

from ..errors import ConfigurationError
from . import servers
from .file import ConfigFile


class Configuration:
    """The configuration files of one run.

    own         the user's file
    system      the machine's file, if its settings apply
    unreadable  the error, if the machine's file cannot be read
    replaced    the machine's file, if DQSHELL_CONFIG names another in its place. Only its `read_only` applies
    """

    def __init__(
        self,
        own: ConfigFile | None,
        system: ConfigFile | None = None,
        unreadable: ConfigurationError | None = None,
        replaced: ConfigFile | None = None,
    ) -> None:
        self._of_machine = system or replaced
        self.own = own
        self.system = system
        self.unreadable = unreadable
        self.files = [file for file in (own, system) if file is not None]  # the first one wins
        self.clusters = list(dict.fromkeys(name for file in self.files for name in file.clusters))

    def is_own(self, cluster: str) -> bool:
        """Whether the user's file names this cluster's servers, also by `via`, and so alone describes the cluster."""
        values = self.own.clusters.get(cluster, {}) if self.own is not None else {}
        return "servers" in values or "via" in values

    def files_of(self, cluster: str) -> list[ConfigFile]:
        """The files whose section for this cluster applies, the user's first."""
        files = [file for file in self.files if cluster in file.clusters]
        return files[:1] if self.is_own(cluster) else files

    def check(self, cluster: str) -> None:
        """Raise ConfigurationError if the machine's file has a mistake, unless the cluster takes nothing from it."""
        if self.system is not None and not self.is_own(cluster):
            self.system.check()

    def read_only_origin(self, cluster: str) -> str:
        """Where the machine's file makes a cluster read-only, as a key or in a DSN; "" if it does not.

        That holds even if the user's file replaces the machine's section, or the whole file.
        """
        machine = self._of_machine
        if machine is None:
            return ""
        values = machine.clusters.get(cluster, {})
        key = "read_only" if "read_only" in values else "servers"
        text = str(values.get("servers", ""))
        if text.startswith(servers.SCHEME):
            with suppress(ConfigurationError):  # it is reported to those who use the DSN
                values = servers.read_dsn(text, machine.path) | values
        return machine.where("clusters", cluster, key) if values.get("read_only") else ""
