"""Check the arguments that several commands have in common: files, directories and nodes."""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import TYPE_CHECKING

from ...driver.transport.dial import check_address
from ...errors import ConfigurationError
from ...system.shell_command import shell_command

if TYPE_CHECKING:
    from ...recovery.data_places import DataPlace


def check_order(file: str, database: str, *order: str) -> None:
    """Raise ConfigurationError if these two arguments of a command were swapped. `order` is its usage."""
    if file != "-" and os.path.isfile(database) and not os.path.exists(file):
        advice = f"The order is: {shell_command('dqshell', *order)}"
        raise ConfigurationError(f"there is no file {file!r}, but {database!r} is one", advice=advice)


def only_one(places: Sequence[DataPlace], directory: str) -> DataPlace:
    """The single data directory at this path. Raises ConfigurationError if there are more."""
    if len(places) > 1:
        shown = ", ".join(place.shown for place in places)
        raise ConfigurationError(f"{directory} has several data directories: {shown}", advice="Name one of them.")
    return places[0]


def is_node_address(text: str) -> bool:
    """Whether this can only be a node's address."""
    try:
        check_address(text)
    except ConfigurationError:
        return False
    return True
