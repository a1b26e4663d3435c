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
    if not mistakes:
        return None
    # Each guess mends one mistake. If the command still refuses it, there may be another one.
    for guess in _guesses(command, list(words)):
        try:
            command.make_context(command.name, list(guess))
        except InterfaceError:
            if better := repaired(command, guess, mistakes - 1):
                return better
        else:
            return guess
    return None


def _guesses(command: Command, words: list[str]) -> Iterator[list[str]]:
    """The words with the first unknown option, or else a surplus argument, written in another way."""
    if "--" in words:
        return
    unparsed = peek([param for param in command.params if isinstance(param, click.Option)], words).args
    unknown = [word for word in unparsed if word.startswith("-")]
    has_room = _has_room(command, unparsed)
    if not unknown:
        if not has_room:
            yield from _argument_as_option(command, words, unparsed[-2:])
    elif unknown[0] in words:  # of letters that stand together, as in -Hz, click leaves only the unknown ones
        yield from _option_replaced(command, words, unknown[0], has_room)


def _option_replaced(command: Command, words: list[str], wrong: str, has_room: bool) -> Iterator[list[str]]:
    """The words with something else for the unknown option `wrong`.

    `has_room` says whether the command would take one more argument.
    """
    index = _last_index(words, wrong)
    before, behind = words[:index], words[index + 1 :]
    name, equals, value = wrong.lstrip("-").partition("=")
    if name in MODE_NAMES:  # --json
        yield from ([*before, flag, name, *behind] for flag in _flags_named(command, ["format"]))
        return
    if len(name) > 1 and any(f"-{name}" in param.opts for param in command.params):
        yield [*before, wrong[1:], *behind]  # sqlite3 spells it with one dash
    if not equals:
        if not behind:
            return
        value, *behind = behind
    if value.startswith("-"):
        return
    if has_room and name in _DATABASE and _begins_with_database(command):
        yield [value, *before, *behind]
    if has_room and _is_an_argument(command, name, value):
        yield [*before, value, *behind]
    names, value = _our_options(command, name, value)
    yield from ([*before, flag, value, *behind] for flag in _flags_named(command, names))


def _is_an_argument(command: Command, name: str, value: str) -> bool:
    """Whether the command takes as an argument the file or node that other tools take as the option `name`."""
    if "FILE" in command.arguments and (_is_file(value) or name in _ALIASES["output"]):
        return True
    return name in _NODE and _takes_a_node(command)


def _our_options(command: Command, name: str, value: str) -> tuple[list[str], str]:
    """The names of our options that another tool's option may stand for, and its value as they take it."""
    if value in MODE_NAMES:
        return ["format"], value
    if _are_servers(value) and (name in _ALIASES["servers"] or not _takes_a_node(command)):
        return ["servers"], re.sub(r"https?://", "", value)
    return [ours for ours, theirs in _ALIASES.items() if name in theirs and ours != "servers"], value


def _argument_as_option(command: Command, words: list[str], last: Sequence[str]) -> Iterator[list[str]]:
    """The words with one of the `last` arguments as the value of an option."""
    for value in reversed(last):
        if value in MODE_NAMES:
            names = ["format"]
        elif _are_servers(value):
            names = [] if _takes_a_node(command) else ["servers"]
        elif os.path.isdir(value):
            names = ["directory", "output"]
        elif _is_file(value):
            names = ["output"]
        else:
            names = ["table"]
        index = _last_index(words, value)
        yield from ([*words[:index], flag, *words[index:]] for flag in _flags_named(command, names))


def _last_index(words: list[str], word: str) -> int:
    return len(words) - 1 - words[::-1].index(word)


def _has_room(command: Command, words: Sequence[str]) -> bool:
    """Whether the command can take all these words as arguments, without the options among them."""
    is_endless = any(argument.nargs == -1 for argument in command.positional)
    arguments = [word for word in words if not word.startswith("-")]
    return is_endless or len(arguments) <= len(command.positional)


def _flags_named(command: Command, names: Sequence[str]) -> list[str]:
    """The flag of each option of the command that has one of these names, and takes a value."""
    return [option.opts[0] for option in command.options if option.name in names and takes_value(option)]


def _begins_with_database(command: Command) -> bool:
    return "DATABASE" in command.arguments.partition(" ")[0]


def _takes_a_node(command: Command) -> bool:
    return any(argument.type.name in ("NODE", "VOTER", "ADDRESS") for argument in command.positional)


def _are_servers(word: str) -> bool:
    return all(is_address(part.rpartition("//")[2]) for part in word.split(","))


def _is_file(word: str) -> bool:
    return "/" in word or os.path.splitext(word)[1][1:].isalnum() or os.path.isfile(word)
