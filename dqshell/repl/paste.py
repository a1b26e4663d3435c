"""Drop the rest of a paste that must not be run, and find out what it consists of.

If the first of several pasted statements fails, the others must not run: they may depend on it. They still wait in the
keyboard's buffer, so app.py calls `drop_rest`, tells the user how many were dropped, and saves them in the history.

    UPDATE acounts SET ...;     fails
    DELETE FROM old_accounts;   is dropped
    .quit                       stays, because a program that feeds the prompt may wait for it to end

A pasted .quit or Ctrl-D therefore takes effect even after a failure. Because statements were dropped, an open
transaction is then rolled back, and the exit code is 1.
"""

import re
from collections.abc import Iterator
from typing import NamedTuple

from ..system.keyboard import CTRL_C, END_OF_INPUT, TYPED_ENCODING, Keyboard
from .input import EnterRule, is_complete, is_yes, items_of, leaves

_KEYS = re.compile(r"\x1b(?:\[[\d;]*[A-Za-z~]|O.)?|[\x00-\x08\x0b-\x1f\x7f]")  # they edit, and are no text
_END_OF_INPUT = re.compile(rb"(?:\A|[\r\n])\x04|\x04\Z")  # elsewhere, Ctrl-D deletes a character


class DroppedInput(NamedTuple):
    """What was dropped: its text, and the number of its statements and commands."""

    text: str
    size: int
    is_private: bool  # whether a part of it would have stayed out of the history
    leaves: bool  # whether a quit command or Ctrl-D follows it


def drop_rest(keyboard: Keyboard) -> DroppedInput:
    """Drop what the keyboard has collected. Three things stay, because they run nothing of the paste:

    - what was typed after a Ctrl-C;
    - an unfinished statement whose last line has no Enter yet. Somebody may still be typing it, and if its beginning
      were dropped, the rest would run as a statement of its own;
    - a quit command or Ctrl-D, for which a program may be waiting.
    """
    keyboard.is_in_paste = False
    interrupt = keyboard.waiting.rfind(CTRL_C)
    data = keyboard.take(interrupt + 1 if interrupt >= 0 else len(keyboard.waiting))
    inputs = list(_inputs(data))
    is_leaving = interrupt < 0 and has_end(data)
    if interrupt < 0:
        keyboard.add(_take_what_stays(inputs, data).encode("utf-8", "surrogateescape"))
    size = sum(map(_size, inputs))
    is_private = any(each.startswith(" ") for each in inputs)
    return DroppedInput("\n".join(inputs).strip("\n"), size, is_private, is_leaving)


def has_end(data: bytes) -> bool:
    """Whether this input leaves the prompt, with a command or with Ctrl-D."""
    return bool(_END_OF_INPUT.search(data)) or any(map(leaves, _inputs(data)))


def _take_what_stays(inputs: list[str], data: bytes) -> str:
    """Return the quit command, Ctrl-D or unfinished statement that stays, or "". It is removed from `inputs`.

    What follows a quit command is removed, too.
    """
    for place, text in enumerate(inputs):
        if leaves(text):
            del inputs[place:]
            return f"{text}\n"
    if _END_OF_INPUT.search(data):
        return END_OF_INPUT
    if inputs and not data.endswith((b"\r", b"\n")) and not is_complete(inputs[-1]):
        return inputs.pop()
    return ""


def _inputs(data: bytes) -> Iterator[str]:
    """The inputs that the prompt would have made of these keys, without blank ones and answers such as "y"."""
    text = _KEYS.sub("", re.sub(r"\r\n?", "\n", data.decode(TYPED_ENCODING, "surrogateescape")))
    lines: list[str] = []
    rule = EnterRule(bool)  # its argument is never called for pasted lines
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
