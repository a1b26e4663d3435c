"""Check the arguments that several commands have in common: databases, files, directories and nodes.

The database may be left out if one is configured, and arguments are easily swapped. The error for such a mistake shows
the corrected command, with the options that the user has typed. For `dqshell restore shop shop.db`:

    the arguments seem to be in the wrong order: there is no file 'shop', and 'shop.db' is in the place of the database
    Type:
      dqshell restore shop.db shop
"""

import os
from collections.abc import Sequence

from ...config import settings
from ...config.setting_keys import CLUSTER
from ...driver.routing.cluster_cache import Databases
from ...driver.transport.dial import check_address
from ...errors import ConfigurationError, InterfaceError
from ...shell_command import shell_command
from ..framework.call import Call
from ..framework.parsing import ORDER
lazy from ...driver import Session
lazy from ...node_data.places.data_places import DataPlace, find_data
lazy from ...node_data.replay.timed_log import Log, open_newest


def configured_database(call: Call) -> str | None:
    """The database of the settings. A command that reads --directory needs no cluster for that."""
    if call.values.get("directory") and not call.names_cluster:
        return call.environment.variables.get(CLUSTER["database"].variable) or None
    return call.database or None


def chosen_database(call: Call, word: str | None, *usage: str) -> str:
    """The database that `word` names, or else the configured one, or the only one of --directory.

    Raises InterfaceError, which suggests `usage`.
    """
    database = configured_database(call) if word is None else call.database_named(word)
    if database is None and call.values.get("directory"):
        database = _only_database_in(call.values["directory"])
    if database is None:
        advice = f"Type:\n  {shell_command('dqshell', *usage)}\n{call.which_databases()}"
        raise InterfaceError("name the database, because none is configured", advice=advice)
    if not call.at_prompt:
        call.environment.choices.opened = database  # so that suggested commands can name the same one
    return database


def _only_database_in(directory: str) -> str:
    with find_data([directory]) as places, open_newest(places) as log:
        return only_database(log)


def only_database(log: Log) -> str:
    """The name of the one database in a data directory. Raises ConfigurationError if it has several, or none."""
    names = list(log.databases())
    if not names:
        raise ConfigurationError(f"{log.place.shown} holds no database")
    if len(names) > 1:
        raise ConfigurationError(
            f"no database given, and {log.place.shown} holds several: {', '.join(names)}",
            advice="Name one of them as the first argument.",
        )
    return names[0]


def is_database(call: Call, word: str) -> bool:
    """Whether this is the name of the configured database, of one that was used before, or of a Juju model.

    The answer differs from one home directory to the next. So it may choose a hint, but never an action.
    """
    return (
        word == configured_database(call)
        or (word.isprintable() and Databases(settings.databases()).has_anywhere(word))
        or call.database_named(word, is_guess=True) != word
    )


def is_empty(session: Session) -> bool:
    """Whether the session's database does not exist, or has never been written to."""
    return session.is_missing() or session.is_new()


def typed_options(call: Call, *names: str) -> list[str]:
    """The words that repeat the options `names` in a corrected command. Options that were not typed are left out."""
    words = []
    for name in names:
        if name in call.values.get(ORDER, ()):  # the names of the options that were typed
            flag, value = f"--{name.replace('_', '-')}", call.values[name]
            for one in value if isinstance(value, (list, tuple)) else [value]:  # the option may be repeated
                words += [flag] if one is True else [flag, str(one)]
    return words


def are_swapped(file: str, database: str) -> bool:
    """Whether the word in the place of the database is a file, and the word in the place of the file is not."""
    return file != "-" and os.path.isfile(database) and not os.path.exists(file)


def wrong_order(file: str, database: str, *meant: str, lead: str = "Type") -> ConfigurationError:
    """The error for arguments that `are_swapped`. It suggests the command that was `meant`, after `lead`."""
    advice = f"{lead}:\n  {shell_command('dqshell', *meant)}"
    return ConfigurationError(
        f"the arguments seem to be in the wrong order: there is no file {file!r}, and {database!r} is in the place of "
        "the database",
        advice=advice,
    )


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
