"""Find the command line that somebody probably meant, from what its command declares.

Other tools call the same things otherwise: `--json`, `-o json`, `--endpoints A`, a table as a last argument. The value
tells which of our options it belongs to. A repair is offered only if the command accepts it. People type it unread,
so it never turns a file to write into one to run, a file to read into one to replace, or a node into a server.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Sequence

import click

from ...errors import InterfaceError
from ...render.settings import MODE_NAMES
from .options import is_address
from .parsing import Command, peek, takes_value

_MOST_MISTAKES = 3

# What other tools call an option, by our name for it.
_ALIASES = {
    "read": ("file", "init", "input", "i", "script", "source"),
    "output": ("file", "o", "out", "outfile", "output", "to", "dir", "result-file"),
    "directory": ("dir", "data-dir", "datadir", "path"),
    "servers": ("endpoint", "endpoints", "host", "hosts", "server", "url"),
    "execute": ("command", "query", "sql"),
}
_DATABASE = ("d", "db", "dbname", "database")
_NODE = ("address", "candidate", "id", "member", "node", "to")


def repaired(command: Command, words: Sequence[str], mistakes: int = _MOST_MISTAKES) -> list[str] | None:
    """The words with their mistakes mended; None if there is no good guess."""
    for guess in _guesses(command, list(words)) if mistakes else ():
        try:
            command.make_context(command.name, list(guess))
        except InterfaceError:
            if better := repaired(command, guess, mistakes - 1):
                return better
        else:
            return guess
    return None


def _guesses(command: Command, words: list[str]) -> Iterator[list[str]]:
    """The words with the first unknown option, or else the last argument, written in another way."""
    left = peek([one for one in command.params if isinstance(one, click.Option)], words).args
    wrong = next((word for word in left if word.startswith("-")), left[-1] if left else "")
    if wrong not in words or "--" in words:
        return
    place = len(words) - 1 - words[::-1].index(wrong)
    before, behind = words[:place], words[place + 1 :]
    if not wrong.startswith("-"):
        if not _has_room(command, left):
            yield from _as_option(command, words, left[-2:])
        return
    name, equals, value = wrong.lstrip("-").partition("=")
    if any(f"-{name}" in one.opts and len(name) > 1 for one in command.params) and name not in MODE_NAMES:
        yield [*before, wrong[1:], *behind]  # as sqlite3 spells it
    if name in MODE_NAMES:
        behind = [name, *behind]
    elif equals:
        behind = [value, *behind]
    if not behind or behind[0].startswith("-"):
        return
    value, *behind = behind
    if _has_room(command, left) and name not in MODE_NAMES:
        if name in _DATABASE and "DATABASE" in command.arguments.partition(" ")[0]:
            yield [value, *before, *behind]
        is_file = "FILE" in command.arguments and (_is_file(value) or name in _ALIASES["output"])
        if is_file or (name in _NODE and _takes_a_node(command)):
            yield [*before, value, *behind]
    if value in MODE_NAMES:
        names = ["format"]
    elif _are_servers(value) and (name in _ALIASES["servers"] or not _takes_a_node(command)):
        names, value = ["servers"], re.sub(r"https?://", "", value)
    else:
        names = [ours for ours, theirs in _ALIASES.items() if name in theirs and ours != "servers"]
    yield from ([*before, flag, value, *behind] for flag in _flags(command, names))


def _as_option(command: Command, words: list[str], last: Sequence[str]) -> Iterator[list[str]]:
    """The words with one of the `last` arguments as the value of an option."""
    for value in reversed(last):
        if value in MODE_NAMES:
            names = ["format"]
        elif _are_servers(value):
            names = [] if _takes_a_node(command) else ["servers"]
        elif os.path.isdir(value):
            names = ["directory", "output"]
        else:
            names = ["output"] if _is_file(value) else ["table"]
        place = len(words) - 1 - words[::-1].index(value)
        yield from ([*words[:place], flag, *words[place:]] for flag in _flags(command, names))


def _has_room(command: Command, left: Sequence[str]) -> bool:
    """Whether the command can take all these words as arguments, without the options among them."""
    is_endless = any(one.nargs == -1 for one in command.positional)
    return is_endless or sum(not word.startswith("-") for word in left) <= len(command.positional)


def _flags(command: Command, names: Sequence[str]) -> list[str]:
    return [one.opts[0] for one in command.options if one.name in names and takes_value(one)]


def _takes_a_node(command: Command) -> bool:
    return any(one.type.name in ("NODE", "VOTER", "ADDRESS") for one in command.positional)


def _are_servers(word: str) -> bool:
    return all(is_address(part.rpartition("//")[2]) for part in word.split(","))


def _is_file(word: str) -> bool:
    return "/" in word or os.path.splitext(word)[1][1:].isalnum() or os.path.isfile(word)
