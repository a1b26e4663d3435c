"""Catch exceptions in drawing, highlighting and completion, so that they lose neither input nor a transaction.

prompt_toolkit shows an exception on a screen that swallows keys, and drops the keys that wait. Here the features that
the prompt can do without (the *ornaments*) are turned off, one notice says so, and every other key arrives.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from prompt_toolkit import PromptSession

from ..errors.bugs import unforeseen


class Ornaments:
    """Protects a session of prompt_toolkit, by wrapping two of its methods. `tell` shows a notice.

    Highlighting, the toolbar and the continuation prompts fail while the screen is drawn. Completion and suggestions
    fail in tasks of the event loop, whose handler must therefore be `handle`.
    """

    def __init__(self, session: PromptSession[str], tell: Callable[[str], object]) -> None:
        self.are_on = True
        self._session = session
        self._tell = tell
        self._has_key_failed = False
        self._render = session.app.renderer.render
        self._process_keys = session.app.key_processor.process_keys
        session.app.renderer.render = self._render_or_skip  # type: ignore[method-assign]
        session.app.key_processor.process_keys = self._process_all_keys  # type: ignore[method-assign]

    def handle(self, _: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Handle an exception of the event loop."""
        if error := context.get("exception"):
            self._turn_off(error)

    def _render_or_skip(self, *arguments: Any, **more: Any) -> None:
        try:
            self._render(*arguments, **more)
        except OSError:  # the terminal is gone
            raise
        except Exception as error:
            self._turn_off(error)

    def _process_all_keys(self) -> None:
        """After a key has failed, the keys that waited behind it are fed in again."""
        keys = self._session.app.key_processor
        while True:
            waiting = keys.input_queue  # after an exception, prompt_toolkit replaces it by an empty one
            try:
                return self._process_keys()
            except Exception as error:
                if not self._has_key_failed:
                    self._has_key_failed = True
                    self._report("a key failed, and was skipped", error)
                keys.feed_multiple(list(waiting))

    def _turn_off(self, error: Exception) -> None:
        if self.are_on:
            self.are_on = False
            session = self._session
            session.lexer = session.completer = session.auto_suggest = session.prompt_continuation = None
            session.input_processors = []
            self._report("a part of the prompt failed, so highlighting, completion and the toolbar are off", error)

    def _report(self, what: str, error: Exception) -> None:
        bug = unforeseen(error)
        self._tell(f"notice: {what}: {bug.message}. {bug.advice}".rstrip())
