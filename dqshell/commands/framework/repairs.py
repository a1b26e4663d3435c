"""Find the command line that somebody probably meant, from what its command declares.

Other tools call the same things otherwise: `--json`, `-o json`, `--endpoints A`, a table as a last argument. The value
tells which of our options it belongs to. A repair is offered only if the command accepts it.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence

import click

from ...errors import InterfaceError
from ...render.settings import MODE_NAMES
from .options import is_address
from .parsing import Command, peek, takes_value

_MOST_MISTAKES = 3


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
            yield from ([*before, flag, wrong, *behind] for flag in _flags_for(command, wrong, is_argument=True))
        return
    name, equals, value = wrong.lstrip("-").partition("=")
    if name in MODE_NAMES:
        behind = [name, *behind]
    elif equals:
        behind = [value, *behind]
    if behind and not behind[0].startswith("-"):
        is_file = _is_file(behind[0]) or name in ("o", "output", "file")
        if is_file and "FILE" in command.arguments and _has_room(command, left):
            yield [*before, *behind]
        yield from ([*before, flag, *behind] for flag in _flags_for(command, behind[0]))


def _has_room(command: Command, left: Sequence[str]) -> bool:
    """Whether the command can take all these words as arguments, without the options among them."""
    is_endless = any(one.nargs == -1 for one in command.positional)
    return is_endless or sum(not word.startswith("-") for word in left) <= len(command.positional)


def _flags_for(command: Command, value: str, is_argument: bool = False) -> list[str]:
    """The options of the command that take a value like this one."""
    if value in MODE_NAMES:
        names = ["format"]
    elif all(is_address(part.rpartition("//")[2]) for part in value.split(",")):
        names = ["servers"]
    elif os.path.isdir(value):
        names = ["directory", "output"]
    elif _is_file(value):
        names = ["read", "output"]
    else:
        names = ["table"] if is_argument else []
    return [one.opts[0] for one in command.options if one.name in names and takes_value(one)]


def _is_file(word: str) -> bool:
    return "/" in word or os.path.splitext(word)[1][1:].isalnum() or os.path.isfile(word)
