"""Drop the rest of a paste that must not be run, and find out what it consists of."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from ..system.keyboard import CTRL_C, CTRL_D, Keyboard
from .input import EnterRule, is_complete, is_quit, is_yes, items_of

_KEYS = re.compile(r"\x1b(?:\[[\d;]*[A-Za-z~]|O.)?|[\x00-\x08\x0b-\x1f\x7f]")  # they edit, and are no text
_QUIT = re.compile(r"\s*\.(?:q|quit|exit)\b[ \d;]*")


class Rest(NamedTuple):
    """What was dropped: its text, and the number of its statements and commands."""

    text: str
    size: int
    is_private: bool  # whether a part of it would have stayed out of the history


def drop_rest(keyboard: Keyboard) -> Rest:
    """Drop what the keyboard has collected. Three things stay, because they run nothing of the paste:

    - what was typed after a Ctrl-C;
    - an unfinished statement on an unfinished line. Somebody may be typing it, and its end must not run by itself;
    - the wish to leave at the very end, for which a program may be waiting.
    """
    keyboard.is_in_paste = False
    interrupt = keyboard.waiting.rfind(CTRL_C)
    data = keyboard.take(interrupt + 1 if interrupt >= 0 else len(keyboard.waiting))
    text = _KEYS.sub("", re.sub(r"\r\n?", "\n", data.decode("utf-8", "surrogateescape")))
    inputs = list(_inputs(text))
    if interrupt < 0:
        keyboard.add(_take_what_stays(inputs, data))
    size = sum(map(_size, inputs))
    is_private = any(each.startswith(" ") for each in inputs)
    return Rest("\n".join(inputs).strip("\n"), size, is_private)


def _take_what_stays(inputs: list[str], data: bytes) -> bytes:
    if data.endswith(CTRL_D):
        return CTRL_D
    if not inputs:
        return b""
    last = inputs[-1]
    if not data.endswith((b"\r", b"\n")):
        return b"" if is_complete(last) else inputs.pop().encode("utf-8", "surrogateescape")
    if is_quit(last) or _QUIT.fullmatch(last):
        return f"{inputs.pop()}\n".encode("utf-8", "surrogateescape")
    return b""


def _inputs(text: str) -> Iterator[str]:
    """The inputs that the prompt would have made of this text, without blank ones and answers."""
    lines: list[str] = []
    rule = EnterRule(bool)
    for line in text.split("\n"):
        lines.append(line)
        if rule.ends_input(whole := "\n".join(lines), is_pasted=True):
            lines = []
            if whole.strip() and not is_yes(whole):
                yield whole
    if lines:
        yield "\n".join(lines)


def _size(text: str) -> int:
    """The number of statements and commands in an input. One with an open quote counts, too."""
    return len(items_of(text)) or int(not is_complete(text))
