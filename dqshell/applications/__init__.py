"""Know the products that keep their data in dqlite: their files, their tables, and their own commands.

`product` has the class, and each other module one family. Nothing outside this package asks for a product's name: it
finds the product with a function below, and asks that. Nothing here talks to a node.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping

from ..config.profiles import SANDBOX, Absent, Denied, Profile
from ..data_directory.files import Folder
from ..errors import ConfigurationError, Error
from .juju import JUJU
from .kubernetes import K8S, MICROK8S
from .lxd import INCUS, LXD
from .microcluster import K8SD, MICROCEPH, MICROCLOUD, MICROCLUSTER, MICROOVN
from .product import PLAIN, Product

__all__ = ["ALL", "PLAIN", "PROFILES", "Product"]

ALL: tuple[Product, ...] = (MICROK8S, K8S, K8SD, LXD, INCUS, JUJU, MICROCLOUD, MICROOVN, MICROCEPH)
"""The products that -C names."""

PROFILES: tuple[Profile, ...] = (*ALL, SANDBOX)

_KNOWN = (MICROCLUSTER, *ALL)  # of a family, the first stands for members that we cannot tell apart

DATABASES = frozenset(product.database for product in ALL)
UPGRADES = {product.transport: product.upgrade for product in _KNOWN if product.upgrade}
"""How to pass an HTTPS server in front of dqlite, by transport."""


def by_name(name: str | None) -> Product | None:
    """The product that -C names so; None for any other name."""
    return next((product for product in ALL if product.name == name), None)


def by_transport(transport: str) -> Product | None:
    """The product whose HTTPS server a transport is for."""
    return next((product for product in _KNOWN if product.upgrade and product.transport == transport), None)


def by_tables(tables: Collection[str], assumed: Product | None = None) -> Product | None:
    """The product that has these tables in a database. `assumed` wins if they fit it as well as any other."""
    candidates = list(_KNOWN)
    if assumed is not None:
        candidates.insert(0, assumed)
    best = max(candidates, key=lambda product: product.resemblance(tables))  # the first of those that fit equally
    return best if best.resemblance(tables) else None


def by_files(files: Folder) -> Product:
    """The family that keeps a file of its own beside this data directory, or PLAIN."""
    return next((product for product in _KNOWN if product.is_beside(files)), PLAIN)


def by_path(family: Product, path: str, compresses: bool = True) -> Product:
    """The product whose name is in the path of a data directory, or else the `family` that `by_files` has found.

    `compresses`: False if the directory has a snapshot that is not compressed.
    """
    parts = os.path.realpath(path).split("/")
    candidates = [product for product in ALL if product.beside == family.beside]
    for product in candidates:
        if product.folder in parts:
            return product
    if not compresses:  # this tells Incus from LXD in a copy
        return next((product for product in candidates if not product.compresses), family)
    return family


def survey(variables: Mapping[str, str]) -> tuple[list[Profile], list[tuple[Profile, Denied]]]:
    """The products whose clusters can be reached here, and those whose files we may not read, with the reason."""
    here = []
    denied = []
    for profile in PROFILES:
        try:
            profile.find(variables)
        except Absent:
            continue
        except Denied as error:
            denied.append((profile, error))
        else:
            here.append(profile)
    return here, denied


_NAME_IT = "This command reads a node's files. Run it on the node, and name its data directory: see DIR in its --help."


def data_directories(variables: Mapping[str, str], name: str | None) -> list[str]:
    """The directories of dqlite's files for a product. `name`: None if not given. Raises Error."""
    if not name:
        names = ", ".join(profile.name for profile in PROFILES)
        raise ConfigurationError("no directory given", advice=f"{_NAME_IT} Or use -C with one of: {names}.")
    profile = next((profile for profile in PROFILES if profile.name == name), None)
    if profile is None:
        raise ConfigurationError(f"cannot tell where the data of {name!r} is", advice=_NAME_IT)
    try:
        return profile.data_directories(variables)
    except Absent as error:
        raise Error(f"{profile.description}: {error}") from None
    except Denied as error:
        raise Error(f"{profile.description}: cannot read {error}", advice="Try sudo.") from None
