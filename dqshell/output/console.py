"""Write results to stdout, or to where the user has sent them.

Every command talks to the user through one `Console`, which is also the driver's `Listener`. It is built in three
layers, of which each uses those below it:

    Console          results. Only they go to stdout, which a script may parse
    AskingConsole    questions (asking.py)
    MessageConsole   messages, the log and the status line (notices.py)

The prompt uses a subclass (repl/prompt_console.py), which fills in the methods that are empty here.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from copy import copy
from functools import cached_property

from ..config.settings import Preferences
from ..driver import ServerInfo
from ..errors import Error
from ..render.format_settings import Settings
from ..system import clock
from ..system.environment import Environment
from ..system.interrupts import raise_if_interrupted
from ..system.progress import ignore
from .asking import AskingConsole
from .colours import in_red
from .error_text import json_line
from .notices import Verbosity, safe
lazy from ..cluster.status.agreement import outdated
lazy from ..driver import Session
lazy from ..render.renderer import Renderer, open_renderer
lazy from .fitting import fitted, table_width
lazy from .output_file import OutputFile
lazy from .recent import RecentStatement

type Fields = dict[str, str | int | None]  # a nested object
type Cell = str | int | float | bool | list[str] | list[Fields] | None

MODES_FOR_PEOPLE = ("auto", "table", "box", "column", "line", "vertical")  # the others are copied, or read by programs

_MAX_BUFFERING_SECONDS = 0.05


class SeenEnough(Exception):
    """The reader of a result needs no more of it."""


class Console(AskingConsole):
    """The output of a run, with the `settings` for results. Raises ConfigurationError if the log cannot be written."""

    def __init__(
        self, environment: Environment, settings: Settings, assume_yes: bool = False, verbosity: Verbosity | None = None
    ) -> None:
        super().__init__(environment, assume_yes, verbosity or Verbosity())
        self.settings = settings
        self.cluster = ""  # the name of the cluster, if it was chosen by name
        self.prompt_color = "none"
        self.is_watching = False  # results follow each other by themselves, so no pager may wait for a key
        self.must_be_fresh = False  # whether stale reads must be detected; see check_reads in sql/executor.py
        self.listed: Mapping[int, str] = {}  # a given cluster.yaml's addresses by id, until `joined` has checked them
        self.output_file: OutputFile | None = None  # where results go, if not to stdout; `send_to` changes it
        self.edited: Callable[[str], None] = ignore  # gets input from an editor, which a prompt adds to its history
        self._renderer: Renderer | None = None  # the latest renderer

    @cached_property
    def preferences(self) -> Preferences:
        """The user's settings for the prompt, read on first use. Raises ConfigurationError."""
        return Preferences(self.environment.variables)

    def attend(self, session: Session) -> None:
        """Tell the environment which session the results come from, so that signals and output take it into account.

        `in_flight` returns the outcome to report if a signal ends the program during a statement. `is_pressed` tells
        whether an open read transaction endangers the node, so that output must not wait for a slow reader.
        """
        self.environment.in_flight = session.in_flight
        self.environment.is_pressed = session.holds_snapshot
        self._known_databases = lambda: session.known_databases
        self.environment.choices.known_cluster = session.cluster

    def joined(self, members: Sequence[ServerInfo]) -> None:
        """Report once where the given cluster.yaml differs from the members that the leader knows."""
        if self.listed:
            listed, self.listed = self.listed, {}
            for sentence in outdated(members, listed):
                self.notice(sentence)

    @property
    def on_terminal(self) -> bool:
        """Whether results go directly to a terminal."""
        if self.output_file is not None:
            return self.output_file.is_terminal
        return self.environment.stdout_is_terminal

    @property
    def is_plain(self) -> bool:
        """Whether results go to stdout, and that is no terminal."""
        return self.output_file is None and not self.environment.stdout_is_terminal

    @property
    def is_for_a_person(self) -> bool:
        """Whether people read the results, rather than programs."""
        return self.on_terminal and self.settings.mode not in ("json", "jsonl")

    @property
    def has_colours(self) -> bool:
        """Whether results may have colours."""
        return self.is_for_a_person and self.environment.allows_colours

    def write(self, text: str) -> None:
        if self._status:
            self.progress("")
        try:
            (self.output_file or self.environment.stdout).write(text)
        except OSError:
            if self.output_file is None:
                raise
            raise SeenEnough from None  # the method `done` reports the cause later

    def send_to(self, output_file: OutputFile | None) -> None:
        """Send results to a file or command from now on; None means stdout.

        Raises Error if earlier results could not be written.
        """
        before, self.output_file = self.output_file, output_file
        if output_file is not None:
            output_file.is_pressed = self.environment.is_pressed
        self.settings.for_terminal = self.on_terminal
        try:
            self.flush()  # first, because a command may write to the same place
        finally:
            if before is not None:
                before.close()

    @contextmanager
    def diverted(self, output_file: OutputFile | None) -> Iterator[None]:
        """Send results elsewhere for a while, as `send_to` does, but leave the present destination open."""
        before, self.output_file = self.output_file, None
        try:
            self.send_to(output_file)
            yield
        finally:
            try:
                if output_file is not None:
                    output_file.flush()  # reports a write that has failed
            except Error:
                self.output_file = None  # it is closed already
                raise
            finally:
                self.send_to(before)

    @contextmanager
    def formatted(self, settings: Settings) -> Iterator[None]:
        """Use other settings for a while."""
        before, self.settings = self.settings, settings
        settings.for_terminal = self.on_terminal
        try:
            yield
        finally:
            self.settings = before

    def line(self, text: str, end: str = "\n") -> None:
        """Write a line among the results. It may contain stored data, so a terminal gets no control characters."""
        if self.on_terminal:
            text = safe(text)
        self.write(text + end)

    def paragraph(self, text: str, red: str = "") -> None:
        """Write sentences of our own. On a terminal, they are wrapped, and what matches the pattern `red` is red."""
        if self.on_terminal:
            text = self._for_terminal(text)
        self.write(f"{in_red(text, red) if self.has_colours else text}\n")

    def renderer(self, fits: bool = True, red: str = "") -> Renderer:
        """A renderer for one result set, in the selected mode.

        With `fits`, the mode auto keeps to the width of a terminal. What matches the pattern `red` is shown in red.
        """
        self.settings.max_width = self.environment.width if fits and self.on_terminal else None
        settings = self.settings
        if self.output_file is not None and self.output_file.settings is not None:
            settings = self.output_file.settings
        write = self._write_stored if settings.exact_widths else self.write
        self._renderer = open_renderer(settings, (lambda text: write(in_red(text, red))) if red else write)
        return self._renderer

    def _write_stored(self, text: str) -> None:
        """Write rows that were held back to measure their columns.

        Ctrl-C is usually noticed while we wait for a node. All rows have arrived by now, so it is checked here.
        """
        raise_if_interrupted()
        self.write(text)

    @property
    def fits_tables(self) -> bool:
        """Whether a table of our own may be laid out in another way, to fit the terminal."""
        return self.on_terminal and self.settings.mode in ("auto", "table", "box")

    def show(
        self,
        columns: Sequence[str],
        rows: Sequence[Sequence[Cell]],
        red: str = "",
        names: Collection[str] = (),
        optional: Collection[str] = (),
    ) -> None:
        """Show a small table of our own. `red` is a pattern for what a terminal shows in red.

        JSON keeps booleans, nulls and lists. Other modes show yes, no, nothing, and lists as text. If the table is too
        wide for a terminal, the `optional` columns are left out, and the values in the columns `names` are shortened.
        """
        if self.settings.mode in ("json", "jsonl"):
            objects = [json_line(dict(zip(columns, row, strict=True))) for row in rows]
            if self.settings.mode == "json":
                self.write("[" + ",\n".join(objects) + "]\n")
            else:
                self.write("".join(f"{text}\n" for text in objects))
            return
        texts = [tuple(map(_in_words, row)) for row in rows]
        if not (self.has_colours and self.settings.mode in MODES_FOR_PEOPLE):
            red = ""
        if self.fits_tables and rows:
            cells = [[safe(str(cell)) for cell in row] for row in (columns, *texts)]
            if table_width(cells) > self.environment.width:
                lines = fitted(cells, self.environment.width, names, optional)
                self.write(in_red("".join(f"{line}\n" for line in lines), red))
                return
        settings = copy(self.settings)
        settings.nullvalue = ""  # our own tables have no NULL that must be told from the text "NULL"
        if self.fits_tables:
            settings.numbers = settings.numbers or "right"
        with self.formatted(settings):
            renderer = self.renderer(fits=False, red=red)
        renderer.columns(list(columns))
        if settings.numbers_right:  # an empty text would make a column of numbers one of texts
            renderer.rows([tuple(None if text == "" else text for text in row) for row in texts])
        else:
            renderer.rows(texts)
        renderer.finish()

    def shown(self) -> None:
        """Call this after some rows were written. It flushes now and then, so that they appear while more arrive."""
        if clock.monotonic() - self._flushed_at > _MAX_BUFFERING_SECONDS:
            self.pass_on()

    def pausing(self) -> None:
        """Write out the rows so far, because the node's next answer is taking long."""
        try:
            if self._renderer is not None:
                self._renderer.rows(())  # a table may have waited long enough for the widths of its columns
            self.pass_on()
        except OSError, SeenEnough:
            pass  # it will fail again at the end, when the outcome of the statement is known

    @property
    def has_footer(self) -> bool:
        """Whether `summary` writes a line below each result, with the time that the statement took."""
        return False

    def summary(self, done: RecentStatement, in_transaction: bool) -> None:
        """Tell a user at a prompt what a statement did, after its result."""

    def done(self) -> None:
        """End a statement or command: hide waiting messages, and flush the result for people.

        After .once, `output_file.lasts` counts the statements and dot-commands that are left until the file is closed.
        Raises Error if the result went to a file or command that failed.
        """
        self.waiting("")
        if self.environment.stdout_is_terminal:
            self.flush()
        output_file = self.output_file
        if output_file is None:
            return
        if output_file.lasts is not None:
            output_file.lasts -= 1
        try:
            output_file.flush()
        except Error:
            self.output_file = None  # it failed, and would fail again
            raise
        if output_file.lasts == 0:
            self.send_to(None)


def _in_words(cell: Cell) -> str | int | float:
    if isinstance(cell, bool):
        return "yes" if cell else "no"
    if isinstance(cell, list):
        return "; ".join(map(_element_in_words, cell))
    return "" if cell is None else cell


def _element_in_words(element: str | Fields) -> str:
    if isinstance(element, str):
        return element
    return " ".join(map(str, element.values()))
