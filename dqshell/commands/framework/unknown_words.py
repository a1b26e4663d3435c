"""Guess what a word means: SQL, an address, a command of another tool, or a mistyped one of ours."""

from __future__ import annotations

import os
from collections.abc import Mapping
from difflib import get_close_matches

from ...errors import ConfigurationError, InterfaceError
from ...shell_command import shell_command
from .catalog import COMMANDS
from .dot_command import Command
from .options import VERBS, is_address

# Commands of patronictl, etcdctl and similar tools.
_COMMANDS = {
    **dict.fromkeys(("status", "list", "ls", "members", "member", "topology", "show", "cluster", "info"), "nodes"),
    **dict.fromkeys(("switchover", "failover", "move-leader", "stepdown", "promote"), "transfer"),
    **dict.fromkeys(("endpoint", "check", "ping", "alarm"), "health"),
    **dict.fromkeys(("maintenance", "pause"), "drain"),
    **dict.fromkeys(("resume", "reinit"), "undrain"),
    **dict.fromkeys(("snapshot", "save"), "backup"),
    **dict.fromkeys(("shell", "connect", "open", "query", "exec"), "sql DATABASE"),
}
# Other words that are typed at a prompt.
_HINTS = {
    **dict.fromkeys(("clear", "cls"), "Ctrl-L clears the screen."),
    "source": "Did you mean .read? It runs a script.",
    **dict.fromkeys(("ls", "dir", "list"), "Did you mean .tables or .nodes? .help lists all commands."),
}


def probable_command(word: str) -> str:
    """The command of the command line that an unknown word probably means, or ""."""
    return _COMMANDS.get(word.lower()) or next(iter(get_close_matches(word.lower(), COMMANDS, 1, 0.75)), "")


def mistaken_database(word: str) -> ConfigurationError | None:
    """The error that there is no such database, if its name probably means something else."""
    if os.path.isfile(word):
        return ConfigurationError(
            f"{word!r} is a file, not a database of the cluster",
            advice="restore copies an SQLite file into the cluster, import a table.",
        )
    if is_address(word):
        advice = f"Type: {shell_command('dqshell', '-s', word, 'DATABASE')}"
        return ConfigurationError(f"{word!r} is a server, not a database", advice=advice)
    if meant := probable_command(word):
        create = shell_command("dqshell", "sql", "--", word)
        return ConfigurationError(
            f"{word!r} is neither a command nor a database",
            advice=f"Did you mean {meant}? For a new database of that name: {create}",
        )
    return None


def unknown_at_prompt(word: str, commands: Mapping[str, Command]) -> InterfaceError:
    """The error for input that begins with this word, and is neither a command nor SQL."""
    name = word.lower()
    probable = name if name in commands else _COMMANDS.get(name, "")
    if name in _HINTS:
        advice = _HINTS[name]
    elif probable not in commands and (verbs := get_close_matches(word.upper(), sorted(VERBS), 1, 0.75)):
        advice = f"Did you mean {verbs[0]}?"
    elif near := [probable] if probable in commands else get_close_matches(name, commands, 1, 0.75):
        advice = f"Did you mean .{near[0]}? .help lists all commands."
    else:
        advice = "Commands begin with a dot, and .help lists them. SQL ends with a semicolon."
    is_word = word[0].isalpha() or word[0] in "/:"
    return InterfaceError(f"unknown command {word!r}" if is_word else f"no SQL begins with {word!r}", advice=advice)
