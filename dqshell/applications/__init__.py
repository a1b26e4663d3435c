"""Describe the applications that keep their data in dqlite: their files, their tables, and their own commands.

Much depends on which application a cluster belongs to: where its certificates are, which table lists its members, and
which command removes one. Code outside this package does not test an application's name. It gets an `Application` from
a function below, and calls its methods. Each function starts from another clue:

    by_name("lxd")                       LXD, as with `dqshell -C lxd`
    by_tables({"kine"})                  MicroK8s, from the tables of a database
    by_files(folder), then by_path(...)  LXD, if local.db lies beside a data directory below /var/lib/lxd

application.py has the base class, member_facts.py and member_files.py have its data classes, and services.py makes the
commands that start and stop an application. A family is a group of applications that are built alike, such as LXD and
Incus. Each has a module: lxd.py (with local_db.py), kubernetes.py, microcluster.py, juju.py. None talks to a node.
"""

import os
from collections.abc import Collection, Mapping

from ..config.profiles import SANDBOX, AccessDenied, NotInstalled, Profile
from ..data_directory.folders import Folder
from ..errors import ConfigurationError, Error
from .application import PLAIN, Application
from .juju import JUJU
from .kubernetes import K8S, MICROK8S
from .lxd import INCUS, LXD
from .microcluster import K8SD, MICROCEPH, MICROCLOUD, MICROCLUSTER, MICROOVN

__all__ = ["ALL", "PLAIN", "PROFILES", "Application"]

ALL: tuple[Application, ...] = (MICROK8S, K8S, K8SD, LXD, INCUS, JUJU, MICROCLOUD, MICROOVN, MICROCEPH)
"""The applications that the user can choose with -C NAME."""

PROFILES: tuple[Profile, ...] = (*ALL, SANDBOX)  # all that -C can find on this machine, including the sandbox

_KNOWN = (MICROCLUSTER, *ALL)  # if the applications of a family cannot be told apart, the first one is taken

DATABASES = frozenset(application.database for application in ALL)
UPGRADES = {application.transport: application.upgrade for application in _KNOWN if application.upgrade}
"""How to pass an HTTPS server in front of dqlite, by transport."""


def by_name(name: str | None) -> Application | None:
    """The application with this name for -C; None for any other name."""
    return next((application for application in ALL if application.name == name), None)


def by_transport(transport: str) -> Application | None:
    """The application whose HTTPS server a transport is for."""
    behind_https = (application for application in _KNOWN if application.upgrade)
    return next((application for application in behind_https if application.transport == transport), None)


def by_tables(tables: Collection[str], assumed: Application | None = None) -> Application | None:
    """The application that has these tables in a database. If several fit equally well, `assumed` wins."""
    candidates = list(_KNOWN)
    if assumed is not None:
        candidates.insert(0, assumed)
    # Of those that fit equally well, `max` returns the first.
    best = max(candidates, key=lambda application: application.resemblance(tables))
    return best if best.resemblance(tables) else None


def by_files(files: Folder) -> Application:
    """Return an application of the family that keeps a file of its own beside this data directory.

    `by_path` can then tell which application of that family it is. Without such a file, the result is PLAIN, which
    stands for a program that dqshell does not know.
    """
    return next((application for application in _KNOWN if application.is_beside(files)), PLAIN)


def by_path(family: Application, path: str, compresses: bool = True) -> Application:
    """The application whose name is in the path of a data directory, or else the `family` that `by_files` has found.

    The candidates are the applications of that family, which all have the same file `beside` their data directory.
    `compresses` is False if the directory has a snapshot that is not compressed.
    """
    parts = os.path.realpath(path).split("/")
    candidates = [application for application in ALL if application.beside == family.beside]
    for application in candidates:
        if application.folder in parts:
            return application
    if not compresses:  # the path of a copied directory has no name, but this still tells Incus from LXD
        return next((application for application in candidates if not application.compresses), family)
    return family


def find_installed(variables: Mapping[str, str]) -> tuple[list[Profile], list[tuple[Profile, AccessDenied]]]:
    """The applications whose clusters can be reached here, and those whose files we may not read, with the reason."""
    here = []
    denied = []
    for profile in PROFILES:
        try:
            profile.find(variables)
        except NotInstalled:
            continue
        except AccessDenied as error:
            denied.append((profile, error))
        else:
            here.append(profile)
    return here, denied


_NAME_IT = (
    "This command reads a node's files. Run it on the node's machine, and give the path of the data directory (DIR in "
    "the command's --help)."
)


def data_directories(variables: Mapping[str, str], name: str | None) -> list[str]:
    """The directories of dqlite's files for an application. `name`: None if not given. Raises Error."""
    if not name:
        names = ", ".join(profile.name for profile in PROFILES)
        raise ConfigurationError("no directory given", advice=f"{_NAME_IT} Or use -C with one of these names: {names}.")
    profile = next((profile for profile in PROFILES if profile.name == name), None)
    if profile is None:
        raise ConfigurationError(
            f"dqshell does not know the data directory of the cluster {name!r}",
            advice=f"{_NAME_IT} Or put that path into the cluster's setting `directory`.",
        )
    try:
        return profile.data_directories(variables)
    except NotInstalled as error:
        raise Error(f"{profile.description}: {error}") from None
    except AccessDenied as error:
        raise Error(f"{profile.description}: cannot read {error}", advice="Try sudo.") from None
