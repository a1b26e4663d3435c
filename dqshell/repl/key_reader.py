"""Pass keyboard input to prompt_toolkit line by line, so that the rest of a paste stays in system/keyboard.py.

Suppose that a user pastes three statements, and the first fails. The other two must not run. But prompt_toolkit would
have read all waiting bytes into its own queue. So `Keyboard` holds them, where paste.py can drop them, and `KeyReader`
hands over only the keys up to the next Enter.

Many terminals put escape sequences around pasted text (*bracketed paste*). Such a paste is handed over as a whole.

On other terminals, pasted control characters act as keys, and CR LF becomes two line ends. `.read` avoids that.
"""

from __future__ import annotations

import re
from codecs import getincrementaldecoder
from collections.abc import Callable
from contextlib import AbstractContextManager

from prompt_toolkit.application import get_app
from prompt_toolkit.input import Input
from prompt_toolkit.input.typeahead import get_typeahead
from prompt_toolkit.input.vt100_parser import Vt100Parser
from prompt_toolkit.key_binding import KeyPress
from prompt_toolkit.keys import Keys

from ..system.keyboard import TYPED_ENCODING, Keyboard

_PASTE_BEGINS, _PASTE_ENDS = b"\x1b[200~", b"\x1b[201~"  # the brackets that a terminal puts around a paste
_END_OF_LINE = re.compile(rb"\r\n?|\n|" + re.escape(_PASTE_BEGINS))
_END_OF_PASTE = re.compile(re.escape(_PASTE_ENDS))
_CURSOR_POSITION = re.compile(rb"\x1b\[\d+;\d+R")  # the terminal's answer to prompt_toolkit
# A line without editing keys. After its first character, a form feed or an escape sequence for a color counts as text.
_TEXT = rb"[^\x00-\x08\x0a-\x1f\x7f]"
_PLAIN_LINE = re.compile(rb"(" + _TEXT + rb"(?:" + _TEXT + rb"|\x0c|\x1b\[[\d;]*m)*)(\r?)")


class KeyReader(Input):
    """The keys of `keyboard`. `terminal` is prompt_toolkit's own input, used only to set modes and to wait.

    `is_pasted` tells whether the current line has come together with another one.
    """

    def __init__(self, terminal: Input, keyboard: Keyboard) -> None:
        self._terminal = terminal
        self._keyboard = keyboard
        self._decoder = getincrementaldecoder(TYPED_ENCODING)("surrogateescape")
        self._parser = Vt100Parser(self._add_key)
        self._keys: list[KeyPress] = []
        self._is_in_brackets = False
        self.is_pasted = False

    def read_keys(self) -> list[KeyPress]:
        self._keyboard.collect()
        positions = self._take_positions()
        # Once the input is accepted, prompt_toolkit only reads on to get the cursor's position.
        return positions if get_app().is_done else positions + self.next_line()

    def _take_positions(self) -> list[KeyPress]:
        """Remove the terminal's reports of the cursor's position from the waiting bytes, and return them as keys."""
        waiting = self._keyboard.waiting
        positions = [KeyPress(Keys.CPRResponse, found.decode()) for found in _CURSOR_POSITION.findall(waiting)]
        if positions:
            waiting[:] = _CURSOR_POSITION.sub(b"", waiting)
        return positions

    def next_line(self) -> list[KeyPress]:
        """The keys that were collected, up to the next Enter, or to the end of a bracketed paste."""
        while self._keyboard.waiting and not self._keys:
            self._parser.feed(self._decoder.decode(self._next_part()))
        return self._take_keys()

    def _next_part(self) -> bytes:
        """Take the bytes up to the next line end or bracket of a paste.

        Without brackets, a line counts as pasted if more text waits behind it (`has_text`), or if it was itself waiting
        behind the line before it (`is_in_paste`).
        """
        keyboard = self._keyboard
        end = (_END_OF_PASTE if self._is_in_brackets else _END_OF_LINE).search(keyboard.waiting)
        part = keyboard.take(end.end() if end else len(keyboard.waiting))
        if self._is_in_brackets or part.endswith(_PASTE_BEGINS):
            self._is_in_brackets = True
            return part
        self.is_pasted = keyboard.is_in_paste or keyboard.has_text
        if end:
            part = part.rstrip(b"\r\n") + b"\r"
            keyboard.is_in_paste = keyboard.has_text
        if self.is_pasted and (line := _PLAIN_LINE.fullmatch(part)):
            # Put brackets around the text, so that it is inserted as it is, and quickly. The Enter follows them.
            return _PASTE_BEGINS + line[1] + _PASTE_ENDS + line[2]
        return part

    def _add_key(self, press: KeyPress) -> None:
        if press.key is Keys.BracketedPaste:
            self._is_in_brackets = False
            *above, last = re.split(r"[\r\n]", press.data)
            if above and last.strip():  # the paste has several lines, and its last one still needs an Enter
                self._keyboard.is_in_paste = True
        self._keys.append(press)

    def _take_keys(self) -> list[KeyPress]:
        keys, self._keys = self._keys, []
        return keys

    def take_back(self) -> None:
        """Put the keys that prompt_toolkit has not used, such as those after a Ctrl-C, back into `keyboard.waiting`."""
        for press in reversed(get_typeahead(self)):
            data = press.data.encode(TYPED_ENCODING, "surrogateescape")
            if press.key is Keys.BracketedPaste:
                data = _PASTE_BEGINS + data + _PASTE_ENDS
            self._keyboard.waiting[:0] = data

    def flush_keys(self) -> list[KeyPress]:
        self._parser.flush()
        return self._take_keys()

    @property
    def closed(self) -> bool:
        return self._keyboard.is_closed and not self._keyboard.waiting

    def fileno(self) -> int:
        return self._terminal.fileno()

    def typeahead_hash(self) -> str:
        return self._terminal.typeahead_hash()

    def raw_mode(self) -> AbstractContextManager[None]:
        return self._terminal.raw_mode()

    def cooked_mode(self) -> AbstractContextManager[None]:
        return self._terminal.cooked_mode()

    def attach(self, input_ready_callback: Callable[[], None]) -> AbstractContextManager[None]:
        return self._terminal.attach(input_ready_callback)

    def detach(self) -> AbstractContextManager[None]:
        return self._terminal.detach()
