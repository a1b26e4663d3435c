"""Guess what a word means: SQL, an address, a command of another tool, or a mistyped one of ours."""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Sequence
from difflib import get_close_matches

from ...errors import ConfigurationError, InterfaceError
from ...output.report import shortened
from ...system.shell_command import shell_command
from .catalog import COMMANDS
from .options import VERBS, is_address, is_to_be_run

_DIGITS = "0123456789"

# Commands of patronictl, etcdctl and similar tools.
_COMMANDS = {
    **dict.fromkeys(("status", "list", "ls", "members", "member", "topology", "show", "cluster", "info"), "nodes"),
    **dict.fromkeys(("switchover", "failover", "move-leader", "stepdown", "promote"), "transfer"),
    **dict.fromkeys(("endpoint", "check", "ping", "alarm"), "health"),
    **dict.fromkeys(("maintenance", "pause", "cordon", "evacuate"), "drain"),
    **dict.fromkeys(("resume", "reinit", "uncordon"), "undrain"),
    **dict.fromkeys(("snapshot", "save"), "backup"),
    **dict.fromkeys(("shell", "connect", "open", "query", "exec"), "sql DATABASE"),
    "version": "--version",
    **{name: f"sql DATABASE .{name}" for name in ("databases", "tables")},
    "completion": "completion bash",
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


def mistaken_words(words: Sequence[str], typed: Sequence[str]) -> ConfigurationError | None:
    """The error for words that are not a database and SQL, if they probably mean something else.

    `typed`: the whole command line, whose options stay in the line that is suggested.
    """
    first, second, *rest = words
    is_word = re.fullmatch(r"(?!--)[\w./~:\[\]-]+", second) and not is_to_be_run(f"{second} x")
    if not is_word or second.upper() == "END":
        return None
    meant, command = probable_command(first), COMMANDS.get(second)
    if first == "help":
        better = [*(word for word in probable_command(second).split()[:1] if word in COMMANDS), "--help"]
    elif first in ("completion", "completions"):
        return ConfigurationError(f"{first!r} is not a command", advice=_how_to_complete(second))
    elif command is not None:
        kinds = [one.type.name for one in command.load().positional]
        if not meant and first != "get" and "DATABASE" in kinds:
            rest.insert(kinds.index("DATABASE"), first)
        better = [second, *rest]
    elif second.endswith(".sql") or os.path.isfile(second):
        better = [first, *(word for file in (second, *rest) for word in ("--read", file))]
    elif meant in COMMANDS:
        better = [meant, *((second, *rest) if COMMANDS[meant].load().positional else ())]
    else:
        return None
    options = list(reversed(typed))
    for word in words:
        options.remove(word)
    return ConfigurationError(
        f"{shortened(first)!r} is not a command, and {shortened(second)!r} is not SQL",
        advice=f"Type: {shell_command('dqshell', *reversed(options), *better)}",
    )


def _how_to_complete(shell: str) -> str:
    if shell not in ("bash", "zsh", "fish"):
        return "Tab works in bash, zsh and fish. For the line that sets it up, type: dqshell completion bash"
    command = f"_DQSHELL_COMPLETE={shell}_source dqshell"
    return "Put this into your shell's start file: " + (
        f"{command} | source" if shell == "fish" else f'eval "$({command})"'
    )


def mistaken_database(word: str, known: Sequence[str] = ()) -> ConfigurationError | None:
    """The error that there is no such database, if its name probably means something else, or a `known` one."""
    if os.path.isfile(word):
        return ConfigurationError(
            f"{word!r} is a file, not a database of the cluster",
            advice="restore copies an SQLite file into the cluster, import a table.",
        )
    if is_address(word):
        advice = f"Type: {shell_command('dqshell', '-s', word, 'DATABASE')}"
        return ConfigurationError(f"{word!r} is a server, not a database", advice=advice)
    others = [name for name in known if name.rstrip(_DIGITS) != word.rstrip(_DIGITS)]  # shop2 is no mistake for shop
    near = get_close_matches(word, others, 1, 0.8) or [one for one in others if _letters(one) == _letters(word)]
    if meant := probable_command(word) or next(iter(near), ""):
        create = shell_command("dqshell", "sql", "--", word)
        return ConfigurationError(
            f"{word!r} is neither a command nor a database",
            advice=f"Did you mean {meant}? For a new database of that name: {create}",
        )
    return None


def _letters(name: str) -> list[str]:
    """What stays the same if keys are swapped, or Shift is held."""
    return sorted(name.lower())


def unknown_at_prompt(word: str, commands: Collection[str]) -> InterfaceError:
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
