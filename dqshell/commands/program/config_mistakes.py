"""Find the mistakes in the configuration file, also those that appear only when a setting is used."""

from __future__ import annotations

import os
from collections.abc import Iterator

from ...config.file import ConfigFile, Problem, read
from ...config.merged import Configuration
from ...config.schema import CLUSTER, is_fingerprint
from ...driver.routing.from_settings import select
from ...driver.transport.certificate import is_pem, where_from
from ...errors import Error, InterfaceError
from ...render.settings import Settings as Format
from ..framework.call import Call
from ..framework.options import choose


def mistakes(call: Call, path: str) -> list[str]:
    """The mistakes in the configuration file, with their lines. Raises ConfigurationError if there is no file."""
    file = read(path)
    file.problems += _problems_of_values(call, file)
    return file.messages()


def _problems_of_values(call: Call, file: ConfigFile) -> Iterator[Problem]:
    """Mistakes that appear only when a setting is used."""
    if "mode" in file.shell:
        try:
            choose(Format(), str(file.shell["mode"]))
        except InterfaceError as error:
            yield f"mode: {error.message}", ("shell", "mode")
    if "theme" in file.shell:
        try:
            call.prompt.check_theme(str(file.shell["theme"]))
        except ValueError as error:
            yield f"theme: {error}", ("shell", "theme")
    for name in file.clusters:
        yield from _problems_of_cluster(call, file, name)


def _problems_of_cluster(call: Call, file: ConfigFile, name: str) -> Iterator[Problem]:
    """The mistakes of one cluster: files that cannot be read, and settings that a command would refuse."""
    values = file.clusters[name]
    unreadable = [key for key, value in values.items() if CLUSTER[key].kind.is_path and not _is_usable(str(value))]
    for key in unreadable:
        yield f"{key}: cannot read {where_from(str(values[key]))}", ("clusters", name, key)
    if "servers" in values and not unreadable:
        # Prepare the cluster as a command would. That reads its addresses and certificates, and connects to nothing.
        trial = Call(call.environment, {})
        try:
            trial.chosen = select({"cluster": name}, {}, Configuration(file))
            trial.reach(quietly=True)
        except Error as error:
            yield error.message, ("clusters", name, "servers")


def _is_usable(value: str) -> bool:
    """Whether a certificate or key is given in place, or as a file that can be read."""
    return is_fingerprint(value) or is_pem(value) or os.access(value, os.R_OK)
