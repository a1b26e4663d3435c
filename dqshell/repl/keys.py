"""Bind the keys that prompt_toolkit lacks, or that work differently there than in readline.

The main one is Enter, which runs the input if it is complete, and otherwise begins another line (see input.py). The
others include Alt-Enter for a new line, F4 for an external editor, and Ctrl-P and Ctrl-N for the history. editor.py
installs them. The last two functions feed in the keys that were typed ahead or pasted, line by line.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable
from typing import TYPE_CHECKING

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
from prompt_toolkit.input.typeahead import store_typeahead
from prompt_toolkit.key_binding import KeyBindings, KeyPressEvent
from prompt_toolkit.key_binding.bindings.named_commands import get_by_name
from prompt_toolkit.key_binding.vi_state import InputMode
from prompt_toolkit.keys import Keys

from .input import EnterRule, IsCommand, command_in_statement, how_to_leave_statement, is_complete, open_quote

if TYPE_CHECKING:
    from .key_reader import KeyReader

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
