"""Tell a user which databases there are, if a name is missing or wrong. No node is asked.

Servers cannot list their databases. So these hints use the names that earlier commands have cached (cluster_cache.py).
"""

from collections.abc import Iterable, Sequence

from ...config import settings
from ...shell_command import shell_command, writer
from ...wording import listed, similar
from .cluster_cache import Databases, Remembered

_MAX_NAMED_DATABASES = 10


def names_at(servers: Sequence[str]) -> list[str]:
    """The databases that earlier commands have found in the cluster of these servers."""
    return Databases(settings.databases()).names(Remembered(settings.remembered()).last_members(servers))


def which_databases(known: Iterable[str], wrong: str = "", most: int | None = _MAX_NAMED_DATABASES) -> str:
    """Sentences with the known names other than the `wrong` one, or else with the command that lists all."""
    if isinstance(directory := writer().choices.options.get("directory"), str):
        return f"`{shell_command('dqshell', 'inspect', '--', directory)}` lists the databases."
    names = [name for name in known if name != wrong]
    if not names:
        return f"To list the databases, run `{shell_command('dqshell', 'databases')}` on the machine of a voter."
    guess = "".join(f"Did you mean {name!r}? " for name in similar(wrong, names))
    return f"{guess}Databases known here: {listed(names, most)}."
