"""Bring keys to prompt_toolkit, and bind those that it lacks, or that work differently there than in readline.

The main key is Enter, which runs the input if it is complete, and otherwise begins another line (see input.py). The
others include Alt-Enter for a new line, F4 for an external editor, and Ctrl-P and Ctrl-N for the history. editor.py
installs them. The second half of this file feeds in the keys line by line, also those that were typed ahead or pasted.
"""

import asyncio
import re
from codecs import getincrementaldecoder
from collections.abc import Callable
from contextlib import AbstractContextManager

from prompt_toolkit.application import Application, get_app
from prompt_toolkit.buffer import Buffer
from prompt_toolkit.document import Document
from prompt_toolkit.enums import DEFAULT_BUFFER
from prompt_toolkit.filters import (
    Condition,
    completion_is_selected,
    emacs_mode,
    has_completions,
    has_focus,
    has_selection,
)
from prompt_toolkit.input import Input
from prompt_toolkit.input.typeahead import get_typeahead, store_typeahead
from prompt_toolkit.input.vt100_parser import Vt100Parser
from prompt_toolkit.key_binding import KeyBindings, KeyPress, KeyPressEvent
from prompt_toolkit.key_binding.bindings.named_commands import get_by_name
from prompt_toolkit.key_binding.vi_state import InputMode
from prompt_toolkit.keys import Keys

from ..system.keyboard import TYPED_ENCODING, Keyboard
from .input import EnterRule, IsCommand, command_in_statement, how_to_leave_statement, is_complete, open_quote

_TYPING = has_focus(DEFAULT_BUFFER)  # not during a search
_HISTORY_KEYS = re.compile(rb"[\x10\x12]|\x1b[\[O]A")  # Ctrl-P, Ctrl-R and Up


def key_bindings(reader: KeyReader, is_command: IsCommand, tell: Callable[[str], object]) -> KeyBindings:
    """The keys in addition to those of prompt_toolkit. `tell` shows a notice.

    `reader` has the keys that wait to be handled, and knows whether the present line was pasted.
    """
    keys = KeyBindings()
    rule = EnterRule(is_command)

    @keys.add("enter", filter=_TYPING)
    def _run(event: KeyPressEvent) -> None:
        """Run complete input; otherwise start a new line.

        If the user has typed a dot-command in the middle of a statement, only that command goes into the history.
        """
        buffer = event.current_buffer
        text = buffer.text
        if not rule.ends_input(text, reader.is_pasted):
            message = how_to_leave_statement(buffer.document.current_line)
            buffer.newline(copy_margin=False)
            if message and not reader.is_pasted:
                tell(f"notice: {message}")
        elif parts := command_in_statement(text, is_command):
            _, command = parts
            buffer.history.append_string(command)  # without the statement, which comes back at the next prompt
            event.app.exit(result=text)
        else:
            buffer.validate_and_handle()

    keys.add("tab", filter=_TYPING & ~has_completions & Condition(_is_tab_a_character))(get_by_name("self-insert"))
    keys.add(Keys.BracketedPaste)(_paste)

    @keys.add("enter", filter=_TYPING & completion_is_selected)
    def _accept(event: KeyPressEvent) -> None:
        event.current_buffer.complete_state = None

    @keys.add("c-o", filter=_TYPING & emacs_mode)
    def _run_and_recall_next(event: KeyPressEvent) -> None:
        """Run only complete input. prompt_toolkit would also run half a statement, such as a DELETE before WHERE."""
        if is_complete(event.current_buffer.text):
            get_by_name("operate-and-get-next").call(event)

    # A terminal sends Alt as Escape. In vi, Escape and the next key are two commands.
    @keys.add("escape", "enter", filter=emacs_mode)
    def _new_line(event: KeyPressEvent) -> None:
        event.current_buffer.newline(copy_margin=False)

    @keys.add("escape", "e", filter=emacs_mode)
    @keys.add("c-x", "c-e", filter=emacs_mode)
    @keys.add("f4")
    def _edit(event: KeyPressEvent) -> None:
        """Edit the input in $VISUAL or $EDITOR. It can still be changed before it is run."""
        event.current_buffer.open_in_editor()

    # Our own Ctrl-C is a key. As a signal, it was meant for the external editor, and must not discard the edited text.
    keys.add(Keys.SIGINT)(lambda _: None)

    history = _HistoryKeys()
    outside_menu = _TYPING & ~completion_is_selected & ~has_selection
    keys.add("c-p", filter=outside_menu)(history.previous)
    keys.add("c-n", filter=outside_menu)(history.next)
    keys.add("up", filter=outside_menu)(_up)
    return keys


def _paste(event: KeyPressEvent) -> None:
    event.app.vi_state.input_mode = InputMode.INSERT  # or vi would move the cursor back into the text
    event.current_buffer.insert_text(re.sub(r"\r\n?", "\n", event.data))


def _is_tab_a_character() -> bool:
    """Whether Tab is inserted instead of completing: in a string, or if more keys wait behind it, as in a paste."""
    app = get_app()
    is_followed = any(press.key is not Keys.CPRResponse for press in app.key_processor.input_queue)
    return is_followed or open_quote(app.current_buffer.document.text_before_cursor) == "string"


def _up(event: KeyPressEvent) -> None:
    """Go up a line or back in the history. Up closes a completion menu; only Tab and Down enter it."""
    event.current_buffer.complete_state = None
    event.current_buffer.auto_up(count=event.arg)


class _HistoryKeys:
    """Ctrl-P and Ctrl-N. Unlike Up and Down, they visit every entry, whatever was typed before.

    The keys skip over an entry of several lines in one step. But once the user has moved the cursor or typed in such
    an entry, they go through its lines. To notice that, `previous` compares the input with `_recalled`, which is the
    entry as it was recalled, with its cursor. `next` needs no such test, because a recalled entry has the cursor on its
    last line.
    """

    def __init__(self) -> None:
        self._recalled: Document | None = None

    def previous(self, event: KeyPressEvent) -> None:
        buffer = event.current_buffer
        buffer.complete_state = None
        if buffer.document.on_first_line or buffer.document == self._recalled:
            self._recall(buffer, buffer.history_backward, event.arg)
        else:
            buffer.cursor_up(event.arg)

    def next(self, event: KeyPressEvent) -> None:
        buffer = event.current_buffer
        if buffer.complete_state:
            buffer.complete_next()
        elif buffer.document.on_last_line:
            self._recall(buffer, buffer.history_forward, event.arg)
        else:
            buffer.cursor_down(event.arg)

    def _recall(self, buffer: Buffer, move: Callable[[int], None], count: int) -> None:
        before = buffer.working_index
        buffer.history_search_text = ""  # the beginning that entries must have
        move(count)
        if buffer.working_index == before:
            buffer.history_search_text = None  # no entry was recalled, so Up searches for the typed text again
        else:
            buffer.cursor_position = len(buffer.text)
            self._recalled = buffer.document


# Keyboard input goes to prompt_toolkit line by line, so that the rest of a paste stays in system/keyboard.py.
#
# Suppose that a user pastes three statements, and the first fails. The other two must not run. But prompt_toolkit would
# have read all waiting bytes into its own queue. So `Keyboard` holds them, where paste.py can drop them, and
# `KeyReader` hands over only the keys up to the next Enter.
#
# Many terminals put escape sequences around pasted text (*bracketed paste*). Such a paste is handed over as a whole.
#
# On other terminals, pasted control characters act as keys, and CR LF becomes two line ends. `.read` avoids that.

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


def handle_waiting_keys(app: Application[str], reader: KeyReader, waiting: bytearray) -> None:
    """Begin the prompt with the first line of the keys that were typed ahead, which are `waiting`.

    prompt_toolkit handles such keys before it has loaded the history. So if a key of the history is among them, they
    are fed in later, once the history is loaded.
    """
    if not _HISTORY_KEYS.search(waiting):
        store_typeahead(reader, reader.next_line())
        return

    def handle_keys() -> None:
        handle_next_line(app, reader)
        app.key_processor.process_keys()

    app.current_buffer.load_history_if_not_yet_loaded()  # in a task, which the loop runs first
    asyncio.get_running_loop().call_soon(handle_keys)


def handle_next_line(app: Application[str], reader: KeyReader) -> None:
    """Feed in the next line that was typed ahead, if all earlier keys are handled and the input is still incomplete."""
    if not (app.is_done or app.key_processor.input_queue):
        app.key_processor.feed_multiple(reader.next_line())
