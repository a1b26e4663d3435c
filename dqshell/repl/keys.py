"""Bind the keys that prompt_toolkit lacks, or that work differently there than in readline."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import TYPE_CHECKING

from prompt_toolkit.enums import DEFAULT_BUFFER
from prompt_toolkit.filters import completion_is_selected, emacs_mode, has_focus, has_selection
from prompt_toolkit.input.typeahead import get_typeahead, store_typeahead
from prompt_toolkit.key_binding import KeyBindings
from prompt_toolkit.key_binding.bindings.named_commands import get_by_name
from prompt_toolkit.keys import Keys

from .input import cannot_go_on, interruption, is_complete, misplaced

if TYPE_CHECKING:
    from prompt_toolkit.application import Application
    from prompt_toolkit.buffer import Buffer
    from prompt_toolkit.document import Document
    from prompt_toolkit.key_binding import KeyPressEvent

IsCommand = Callable[[str], bool]  # whether `.word` is a command, even inside a statement

_TYPING = has_focus(DEFAULT_BUFFER)  # not during a search
_HISTORY_KEYS = (Keys.ControlP, Keys.ControlR, Keys.Up)


def key_bindings(is_command: IsCommand, tell: Callable[[str], object]) -> KeyBindings:
    """The keys in addition to those of prompt_toolkit. `tell` shows a notice."""
    keys = KeyBindings()

    @keys.add("enter", filter=_TYPING)
    def _run(event: KeyPressEvent) -> None:
        """Run complete input; otherwise start a new line."""
        buffer = event.current_buffer
        text = buffer.text
        more_follows = bool(event.key_processor.input_queue)
        if is_complete(text) or cannot_go_on(text, more_follows):
            buffer.validate_and_handle()
        elif parts := interruption(text, is_command):
            _, command = parts
            buffer.history.append_string(command)  # without the statement, which comes back at the next prompt
            event.app.exit(result=text)
        else:
            message = misplaced(buffer.document.current_line)
            buffer.newline()
            if message and not more_follows:
                tell(f"notice: {message}")

    @keys.add("enter", filter=_TYPING & completion_is_selected)
    def _accept(event: KeyPressEvent) -> None:
        event.current_buffer.complete_state = None

    @keys.add("c-o", filter=_TYPING & emacs_mode)
    def _run_and_recall_next(event: KeyPressEvent) -> None:
        """prompt_toolkit would also run half a statement, such as a DELETE before its WHERE."""
        if is_complete(event.current_buffer.text):
            get_by_name("operate-and-get-next").call(event)

    # A terminal sends Alt as Escape. In vi, Escape and the next key are two commands.
    @keys.add("escape", "enter", filter=emacs_mode)
    def _new_line(event: KeyPressEvent) -> None:
        event.current_buffer.newline()

    @keys.add("escape", "e", filter=emacs_mode)
    @keys.add("c-x", "c-e", filter=emacs_mode)
    @keys.add("f4")
    def _edit(event: KeyPressEvent) -> None:
        """Edit the input in $VISUAL or $EDITOR. It can still be changed before it is run."""
        event.current_buffer.open_in_editor()

    history = _HistoryKeys()
    outside_menu = _TYPING & ~completion_is_selected & ~has_selection
    keys.add("c-p", filter=outside_menu)(history.previous)
    keys.add("c-n", filter=outside_menu)(history.next)
    keys.add("up", filter=outside_menu)(_up)
    return keys


def _up(event: KeyPressEvent) -> None:
    """The menu opens by itself above all else, but only Tab and Down mean to enter it."""
    event.current_buffer.complete_state = None
    event.current_buffer.auto_up(count=event.arg)


class _HistoryKeys:
    """Ctrl-P and Ctrl-N. Unlike Up and Down, they visit every entry, whatever was typed before.

    They pass an entry of several lines in one step. Once the user has moved or typed in it, they go through its lines.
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
            buffer.history_search_text = None
        else:
            buffer.cursor_position = len(buffer.text)
            self._recalled = buffer.document


def load_history_before_keys(app: Application[str]) -> None:
    """Let keys that were typed ahead find the history. prompt_toolkit handles them first, and loads it afterwards."""
    typed = get_typeahead(app.input)
    if not any(press.key in _HISTORY_KEYS for press in typed):
        store_typeahead(app.input, typed)
        return

    def handle_keys() -> None:
        app.key_processor.feed_multiple(typed, first=True)
        app.key_processor.process_keys()

    app.current_buffer.load_history_if_not_yet_loaded()  # in a task, which the loop runs first
    asyncio.get_running_loop().call_soon(handle_keys)
