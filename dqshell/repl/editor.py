"""Read input from the terminal, with completion, colours, history and a toolbar if the terminal can show them.

app.py gets each input from one of two classes with the same methods. `Editor` sets up prompt_toolkit with the parts
that the other modules of this package supply. `PlainEditor` is for terminals that cannot move the cursor.

`_Ornaments` turns the optional features off, such as highlighting, if one of them raises an exception.
*News* are messages from background threads, which are shown above the line that is being typed.
"""

import asyncio
import os
import signal
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from prompt_toolkit import PromptSession
from prompt_toolkit.application import run_in_terminal
from prompt_toolkit.completion import Completer, DynamicCompleter
from prompt_toolkit.enums import EditingMode
from prompt_toolkit.filters import Always, Condition
from prompt_toolkit.formatted_text import StyleAndTextTuples
from prompt_toolkit.input import Input, create_input
from prompt_toolkit.layout.processors import Processor, TabsProcessor, Transformation, TransformationInput
from prompt_toolkit.output import ColorDepth, Output
from prompt_toolkit.output.defaults import create_output

from ..cluster.status.naming import SELF
from ..commands.prompt import queries
from ..errors.bugs import unforeseen
from ..errors.classes import Cancelled, ConfigurationError
from ..sqltext.splitter import Splitter
from ..system.interrupts import forget, listen, raise_if_interrupted
from ..system.keyboard import CTRL_C, TYPED_ENCODING, Keyboard
from .appearance import text_of, toolbar
from .highlighting import InputLexer, style, without_colour
from .input import EnterRule, IsCommand, how_to_leave_statement
from .input_history import SuggestFromHistory, open_history
from .keys import KeyReader, handle_next_line, handle_waiting_keys, key_bindings
lazy from .completer import ShellCompleter
lazy from .prompt_console import PromptConsole
lazy from .watchers import Background

type PromptText = Callable[[int], StyleAndTextTuples]  # returns the prompt for a number of columns


class PlainEditor:
    """Reads input from a terminal that can only show text. The terminal itself edits the line."""

    def __init__(self, console: PromptConsole, prompt: PromptText, is_command: IsCommand) -> None:
        self._console = console
        self._prompt = prompt
        self._rule = EnterRule(is_command)

    def read(self, begun: str = "") -> str:
        """Read lines until the input is complete. `begun` has the lines above. Raises EOFError, Cancelled.

        `keyboard.waiting` holds what was typed in advance. If that is only half a line, it is shown after the prompt.
        If the terminal has dropped a part of a long line (`has_cut_line`), the input ends there, and the caller reports
        it.
        """
        keyboard = self._console.environment.keyboard
        lines = begun.split("\n")[:-1]
        prompt = text_of(self._prompt(self._console.environment.width))
        try:
            raise_if_interrupted()
            while True:
                if lines:
                    prompt = "...> ".rjust(len(prompt))
                half_line = b"" if b"\n" in keyboard.waiting else keyboard.waiting
                self._console.say(prompt + half_line.decode(TYPED_ENCODING, "replace"), end="")
                was_in_paste = keyboard.is_in_paste
                lines.append(keyboard.read_line().decode(TYPED_ENCODING, "surrogateescape"))
                text = "\n".join(lines)
                is_pasted = was_in_paste or keyboard.is_in_paste
                if keyboard.has_cut_line or self._rule.ends_input(text, is_pasted):
                    return text
                if not is_pasted and (message := how_to_leave_statement(lines[-1])):
                    self._console.notice(message)
        except EOFError, Cancelled:
            if b"\n" not in keyboard.waiting:  # half a line is discarded, as the terminal does with its own
                keyboard.waiting.clear()
            self._console.say("")
            raise

    def has_ctrl_c_waiting(self) -> bool:
        """Always False, because with this editor Ctrl-C comes as a signal, and never as a key."""
        return False

    def apply_preferences(self) -> None:
        """There is nothing to choose."""

    def add_to_history(self, text: str) -> None:
        """There is no history."""

    def keep(self, text: str, is_private: bool) -> str:
        """Keep input that was not run in the file of the history. Returns how to find it, or ""."""
        if is_private:
            return ""
        history = open_history(self._console.notice, lambda: self._console.preferences.flag("history"))
        return f"The skipped input is saved at the end of {history.path}" if history.store(text) else ""


class Editor:
    """Edits the input with prompt_toolkit. By default, `input` and `output` are the terminal.

    Raises ConfigurationError if there is no such theme.
    """

    def __init__(
        self,
        background: Background,
        prompt: PromptText,
        is_command: IsCommand,
        input: Input | None,
        output: Output | None,
    ) -> None:
        self._interpreter = background.interpreter
        self._background = background
        self._console = console = background.console
        self._preferences = preferences = console.preferences
        self._prompt = prompt
        self._completer: Completer | None = None  # created on first use
        self._theme_and_colour = ("", "")  # those in use; the colour is that of the cluster
        self._is_colourless = bool(console.environment.variables.get("NO_COLOR"))  # https://no-color.org
        continuation = Continuation()
        if input is not None:
            console.environment.keyboard = Keyboard(input.fileno())
        self._keyboard = console.environment.keyboard
        self._reader = reader = KeyReader(input or create_input(), self._keyboard)
        self._history = history = open_history(
            lambda message: console.announce(f"notice: {message}"), lambda: preferences.flag("history")
        )
        self._session: PromptSession[str] = PromptSession(
            multiline=True,
            key_bindings=key_bindings(reader, is_command, console.announce),
            history=history,
            search_ignore_case=Condition(self._search_ignores_case),
            auto_suggest=SuggestFromHistory(),
            prompt_continuation=continuation.prefix,
            completer=DynamicCompleter(self._shell_completer),
            complete_in_thread=True,
            lexer=InputLexer(),
            input_processors=[continuation, TabsProcessor(char1=" ", char2=" ")],
            include_default_pygments_style=False,
            color_depth=ColorDepth.DEPTH_1_BIT if self._is_colourless else None,
            enable_suspend=True,
            tempfile_suffix=".sql",
            input=reader,
            output=output or create_output(always_prefer_tty=True),  # stdout is only for results
        )
        self.app = self._session.app
        self.app.paste_mode = Always()  # a new line gets no indentation, which would become a part of a text
        self.app.key_processor.after_key_press += lambda _: handle_next_line(self.app, reader)
        self._ornaments = _Ornaments(self._session, console.announce)
        self.app.before_render += lambda app: self._fit_to_height(app.output.get_size().rows)
        self._apply_theme()
        history.speed_up(self._session.default_buffer)
        # This is set on the buffer, because PromptSession's own option would turn completion while typing off.
        self._session.default_buffer.enable_history_search = Always()

    @property
    def _columns(self) -> int:
        return self.app.output.get_size().columns

    def _search_ignores_case(self) -> bool:
        """A search in lower case finds both cases. One with a capital letter is exact."""
        text = self._session.search_buffer.text or self.app.current_search_state.text  # or the last search again
        return text == text.lower()

    def read(self, begun: str = "") -> str:
        """Read the next input. `begun` is already on the line.

        Raises EOFError; KeyboardInterrupt if the user discards the line, and Cancelled for an earlier Ctrl-C.

        `keyboard.is_in_paste` stays true only while more text is waiting. At the end, the keys that prompt_toolkit has
        read but not used go back to the keyboard (`take_back`), and a Ctrl-C that was noted meanwhile is discarded
        (`forget`).
        """
        handler = signal.getsignal(signal.SIGINT)
        self._keyboard.collect()
        self._keyboard.is_in_paste &= self._keyboard.has_text
        try:
            # Raw mode is entered early, because prompt_toolkit processes keys typed in advance before it disables
            # echoing. Ctrl-L asks the terminal for the cursor's position, and the answer would be echoed.
            with self.app.input.raw_mode():
                raise_if_interrupted()  # from here on, Ctrl-C is a key
                return self._session.prompt(
                    lambda: self._prompt(self._columns),
                    default=begun,
                    pre_run=self._before_keys,
                    set_exception_handler=False,
                )
        finally:
            self._reader.take_back()
            signal.signal(signal.SIGINT, handler)  # prompt_toolkit before 3.0.42 leaves another one
            listen()  # lets signals wake our own waits again; asyncio has redirected them in the meantime
            forget()

    def has_ctrl_c_waiting(self) -> bool:
        """Whether Ctrl-C has come as a key, and waits behind the lines that it is meant to stop."""
        self._keyboard.collect()
        return CTRL_C in self._keyboard.waiting

    def _before_keys(self) -> None:
        self._watch_background()
        if self._console.write_lock.text:
            self.app.create_background_task(self._watch_write_lock())
        handle_waiting_keys(self.app, self._reader, self._keyboard.waiting)

    def _watch_background(self) -> None:
        """While the user types, show what has changed: news above the input, the rest in the prompt and toolbar.

        The background threads signal each change through the eventfd `console.changed`.
        """

        def refresh() -> None:
            os.eventfd_read(self._console.changed)
            self._background.read_names()
            if self._console.news and self.app.is_running:
                run_in_terminal(self._console.show_news)
            self.app.invalidate()

        loop = asyncio.get_running_loop()
        loop.set_exception_handler(self._ornaments.handle)
        loop.add_reader(self._console.changed, refresh)

    async def _watch_write_lock(self) -> None:
        """While the user types, let the toolbar count the seconds of the write lock, and show its warning."""
        lock = self._console.write_lock
        while (seconds := lock.follow()) is not None:
            if warning := lock.take_warning():
                self._console.announce(f"warning: {warning}")
            await asyncio.sleep(1 - seconds % 1)
            self.app.invalidate()

    def add_to_history(self, text: str) -> None:
        self._history.append_string(text)

    def keep(self, text: str, is_private: bool) -> str:
        """Make input that was not run the last entry of the history. Returns how to find it."""
        self._history.remember(text, in_file=not is_private)
        return "Ctrl-P recalls the skipped input"

    # Appearance.

    def apply_preferences(self) -> None:
        """Apply settings that may have changed."""
        if self._preferences["keys"] == "vi":
            self._session.editing_mode = EditingMode.VI
        else:
            self._session.editing_mode = EditingMode.EMACS
        try:
            self._apply_theme()
        except ConfigurationError as error:
            self._console.error(error)
            self._preferences.set("theme", self._theme_and_colour[0])

    def _apply_theme(self) -> None:
        """Use the chosen theme and the cluster's colour, if they have changed. Raises ConfigurationError."""
        wanted = (self._preferences.text("theme"), self._console.prompt_color)
        if wanted == self._theme_and_colour:
            return
        try:
            chosen = style(*wanted)
        except ValueError as error:
            message = str(error)
            if origin := self._preferences.origin("theme"):
                message = f"{origin}: {message}"
            raise ConfigurationError(message) from None
        self._theme_and_colour = wanted
        self._session.style = without_colour(self._console.prompt_color) if self._is_colourless else chosen

    def _fit_to_height(self, rows: int) -> None:
        """Give the menu and the toolbar as much room as a terminal with this number of rows has for them."""
        self._session.reserve_space_for_menu = min(8, max(rows - 2, 0))
        self._session.complete_while_typing = rows > 6  # otherwise the menu would cover the input
        has_toolbar = self._preferences.flag("toolbar") and rows > 3 and self._ornaments.are_on
        self._session.bottom_toolbar = self._toolbar if has_toolbar else None

    def _toolbar(self) -> StyleAndTextTuples:
        lock = self._console.write_lock.text
        return toolbar(self._console.view, self._columns, self._console.waits, lock and f"{lock}; others wait")

    # Completion.

    def _shell_completer(self) -> Completer:
        """The completer. It is imported in the thread for completion, so that the first prompt does not wait."""
        if self._completer is None:
            self._completer = ShellCompleter(
                self._interpreter.commands, lambda: self._background.catalog, self._sources()
            )
        return self._completer

    def _sources(self) -> Mapping[str, Callable[[], list[str]]]:
        """What can be completed, by the kind of argument."""
        return {
            "NODE": lambda: [*self._addresses(), SELF],
            "VOTER": lambda: [*self._addresses(), SELF],
            "QUERY": lambda: queries.names(self._preferences, quietly=True),
            "DATABASE": self._databases,
            "CLUSTER": lambda: list(self._preferences.clusters),
        }

    def _databases(self) -> list[str]:
        session = self._interpreter.session
        return [name for name in dict.fromkeys([session.database, *session.known_databases]) if name]

    def _addresses(self) -> list[str]:
        view = self._console.view
        if view:
            return [node.address for node in view.nodes]
        return self._interpreter.session.addresses


_OPEN = {"string": "string", "identifier": "name", "comment": "comment", "parenthesis": "(", "trigger": "trigger"}


class Continuation(Processor):
    """The prompts for the second and later lines of a statement.

    They show why Enter has not run the statement yet, such as a quote that is still open:

        shop> INSERT INTO notes VALUES (
             (...> 'first line
        string...> second line')

    It remembers earlier lines, so that typing at the end of a long statement scans nothing again. As a processor of
    the input, it sees the text that is drawn, which during a search is not the one in the buffer.
    """

    def __init__(self) -> None:
        self._drawn: Sequence[str] = ()  # the lines that prompt_toolkit is drawing
        self._seen: Sequence[str] = ()  # the lines that `text` got in its last call
        self._above: Sequence[str] = ()  # `_seen` without its last line
        self._open: list[str] = []  # what is open at the end of each line of `_above`

    def apply_transformation(self, transformation_input: TransformationInput) -> Transformation:
        self._drawn = transformation_input.document.lines
        return Transformation(transformation_input.fragments)

    def prefix(self, width: int, number: int, wraps: int) -> str:
        """The prompt for a line of the text that is drawn. A line that `wraps` gets none, so that it can be copied."""
        if wraps:
            return ""
        return self.text(self._drawn, number, width)

    def text(self, lines: Sequence[str], number: int, width: int) -> str:
        """The prompt for line `number`, counted from 0, right-aligned to this width."""
        if lines is not self._seen and lines[:-1] != self._above:
            self._above = lines[:-1]
            splitter = Splitter()
            self._open = []
            for line in self._above:
                splitter.feed(line + "\n")
                self._open.append(splitter.open)
        self._seen = lines
        label = _OPEN.get(self._open[number - 1], "") if number else ""
        return f"{label}...> ".rjust(width)


# Catch exceptions in drawing, highlighting and completion, so that they lose neither input nor a transaction.
#
# prompt_toolkit shows an exception on a screen that swallows keys, and drops the keys that wait. Here the features that
# the prompt can do without (the *ornaments*) are turned off, one notice says so, and every other key arrives.


class _Ornaments:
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
