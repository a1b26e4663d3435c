"""Combine the user's config.toml with that of the machine, which lies below it.

The user's value wins, key by key. But a cluster whose servers the user names takes nothing from the machine's file:
there, the same name may stand for another cluster, with other certificates. Nor does a fault of that file stop it.
"""

from __future__ import annotations

from ..errors import ConfigurationError
from .file import ConfigFile


class Configuration:
    """The files that were read. `unreadable` is the reason if the machine's file could not be."""

    def __init__(
        self, own: ConfigFile | None, system: ConfigFile | None = None, unreadable: ConfigurationError | None = None
    ) -> None:
        self.own = own
        self.system = system
        self.unreadable = unreadable
        self.files = [file for file in (own, system) if file is not None]  # the first one wins
        self.clusters = list(dict.fromkeys(name for file in self.files for name in file.clusters))

    def is_own(self, cluster: str) -> bool:
        """Whether the user's file alone describes this cluster."""
        values = self.own.clusters.get(cluster, {}) if self.own is not None else {}
        return "servers" in values or "via" in values

    def files_of(self, cluster: str) -> list[ConfigFile]:
        """The files whose section for this cluster applies, the user's first."""
        files = [file for file in self.files if cluster in file.clusters]
        return files[:1] if self.is_own(cluster) else files

    def check(self, cluster: str) -> None:
        """Raise ConfigurationError if the machine's file has a mistake, and may have a say about this cluster."""
        if self.system is not None and not self.is_own(cluster):
            self.system.check()
