"""Catch exceptions in drawing, highlighting and completion, so that they lose neither input nor a transaction.

prompt_toolkit shows an exception on a screen that swallows keys, and drops the keys that wait. Here the feature that
failed (an *ornament*) is turned off, one notice says so, and every other key arrives.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from typing import Any, ParamSpec, TypeVar

from prompt_toolkit.application import Application
from prompt_toolkit.auto_suggest import AutoSuggest, Suggestion
from prompt_toolkit.buffer import Buffer
from prompt_toolkit.completion import CompleteEvent, Completer, Completion
from prompt_toolkit.document import Document
from prompt_toolkit.formatted_text import StyleAndTextTuples
from prompt_toolkit.lexers import Lexer, SimpleLexer

from ..errors.bugs import unforeseen

Arguments = ParamSpec("Arguments")
Result = TypeVar("Result")


class Ornaments:
    """The parts of the prompt that it can do without, and which of them have failed. `tell` shows a notice."""

    def __init__(self, tell: Callable[[str], object]) -> None:
        self._tell = tell
        self._failed: set[str] = set()
        self.is_bare = False  # drawing itself has failed, so all ornaments are turned off

    def guarded(
        self, name: str, ornament: Callable[Arguments, Result], plain: Callable[Arguments, Result]
    ) -> Callable[Arguments, Result]:
        """A function that calls `ornament` until that fails, and `plain` from then on."""

        def call(*arguments: Arguments.args, **more: Arguments.kwargs) -> Result:
            if name not in self._failed and not self.is_bare:
                try:
                    return ornament(*arguments, **more)
                except Exception as error:
                    self._report(name, error, "is left out")
            return plain(*arguments, **more)

        return call

    def _report(self, name: str, error: Exception, consequence: str) -> None:
        if name not in self._failed:
            self._failed.add(name)
            bug = unforeseen(error)
            self._tell(f"notice: {name} failed, and {consequence}: {bug.message}. {bug.advice or ''}".rstrip())

    def protect(self, app: Application[str]) -> None:
        """Catch exceptions in prompt_toolkit's own drawing and handling of keys, by wrapping two of its methods.

        After a key has failed, the keys that waited behind it are fed in again.
        """
        render = app.renderer.render
        keys = app.key_processor
        process_keys = keys.process_keys

        def render_or_skip(*arguments: Any, **more: Any) -> None:
            try:
                render(*arguments, **more)
            except OSError:  # the terminal is gone
                raise
            except Exception as error:
                self._report("drawing the prompt", error, "goes on without colours and completion")
                self.is_bare = True

        def process_all_keys() -> None:
            while True:
                waiting = keys.input_queue  # after an exception, prompt_toolkit replaces it by an empty one
                try:
                    return process_keys()
                except Exception as error:
                    self._report("a key", error, "was skipped")
                    keys.feed_multiple(list(waiting))

        app.renderer.render = render_or_skip  # type: ignore[method-assign]
        keys.process_keys = process_all_keys  # type: ignore[method-assign]

    def handle(self, _: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Report any other exception of the event loop."""
        if error := context.get("exception"):
            self._report("work in the background", error, "was skipped")


class GuardedLexer(Lexer):
    """A lexer that shows plain text after a fault."""

    def __init__(self, ornaments: Ornaments, lexer: Lexer) -> None:
        self._ornaments = ornaments
        self._lexer = lexer

    def lex_document(self, document: Document) -> Callable[[int], StyleAndTextTuples]:
        """Guard both steps: the lexing of the document, and the function that it returns for single lines."""
        plain = SimpleLexer().lex_document
        line = self._ornaments.guarded("colouring", self._lexer.lex_document, plain)(document)
        return self._ornaments.guarded("colouring", line, plain(document))


class GuardedCompleter(Completer):
    """A completer that offers nothing after a fault. `completer` is called on each use, so it can import late."""

    def __init__(self, ornaments: Ornaments, completer: Callable[[], Completer]) -> None:
        def complete(document: Document, event: CompleteEvent) -> list[Completion]:
            return list(completer().get_completions(document, event))

        self._complete = ornaments.guarded("completion", complete, lambda *_: list[Completion]())

    def get_completions(self, document: Document, complete_event: CompleteEvent) -> Iterable[Completion]:
        return self._complete(document, complete_event)


class GuardedSuggestions(AutoSuggest):
    """Suggestions from the history, which end after a fault."""

    def __init__(self, ornaments: Ornaments, suggest: AutoSuggest) -> None:
        self._suggest = ornaments.guarded("suggesting from the history", suggest.get_suggestion, lambda *_, **__: None)

    def get_suggestion(self, buffer: Buffer, document: Document) -> Suggestion | None:
        return self._suggest(buffer, document)
