"""Read from a product's files on this machine which node is its own."""

from __future__ import annotations

from ..config import servers
from ..data_directory.files import Folder
from ..errors import ConfigurationError
from .product import Product


def address_here(product: Product) -> str:
    """The address of the node in the product's `home`; "" if its files do not tell."""
    directory = product.data_directory(product.home)
    if address := product.own_address(Folder(directory)):
        return address
    try:  # go-dqlite's app describes its own node in this file
        return servers.read(f"file://{directory}/info.yaml").addresses[0]
    except ConfigurationError:
        return ""
