"""Read from an application's files on this machine which node is its own."""

from __future__ import annotations

from ..config import servers
from ..data_directory.files import Folder
from ..errors import ConfigurationError
from .application import Application


def address_here(application: Application) -> str:
    """The address of the node in the application's `home`; "" if its files do not tell."""
    directory = application.data_directory(application.home)
    if address := application.own_address(Folder(directory)):
        return address
    try:  # go-dqlite's app describes its own node in this file
        return servers.read(f"file://{directory}/info.yaml").addresses[0]
    except ConfigurationError:
        return ""
