"""Write results to stdout and everything else to stderr, and ask the user questions.

Every command talks to the user through one `Console`, so that -q, -v, --yes, the log and JSON messages work alike in
all of them. Only results go to stdout, which a script may parse. For a message, the method decides when it is shown:

    error, warning, caveat      always. A caveat is a notice that data may be lost, left out or altered
    notice, narrate, reminder   unless -q is given
    detail                      only with -v
    waiting, progress, writing  only on a terminal, in one line that the next message replaces

The Console is also the driver's `Listener`: the driver calls methods such as `waiting`, `stuck` and `creates`, and
Listener documents them. The prompt uses a subclass (repl/console.py), which fills in the methods that are empty here.
"""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Callable, Collection, Container, Iterator, Mapping, Sequence
from contextlib import contextmanager
from copy import copy
from threading import current_thread, main_thread
from time import strftime
from typing import TYPE_CHECKING, NamedTuple

from ..config.settings import Preferences
from ..driver import Listener, ServerInfo
from ..errors import ConfigurationError, Error, Refused
from ..errors.classes import Cancelled, reason_of
from ..render.renderer import Renderer, open_renderer
from ..render.settings import Settings
from ..render.values import sanitize
from ..shell_command import UserChoices
from ..system import clock
from ..system.environment import Environment, OutputFailed
from ..system.interrupts import note, raise_if_interrupted
from ..system.keyboard import END_OF_INPUT
from .colours import in_red
from .fitting import fitted, table_width
from .report import InputPlace, explain, explain_as_json, json_line, shortened, without_keys
from .wrapping import between_words

if TYPE_CHECKING:
    from ..driver import Session
    from .output_file import OutputFile
    from .recent import RecentStatement


Fields = dict[str, str | int | None]  # a nested object
Cell = str | int | float | bool | None | list[str] | list[Fields]


_MAX_BUFFERING_SECONDS = 0.05
_MIN_WAIT_COLUMNS = 20  # for what is awaited, on a narrow terminal
_MODES_WITH_COLOURS = ("auto", "table", "box", "column", "line", "vertical")  # programs may read the others
_CLEAR_LINE = "\r\x1b[K"

YES = ("y", "yes")
NO = ("n", "no")


class Declined(Refused):
    """The user was asked, and has not agreed."""


class SeenEnough(Exception):
    """The reader of a result needs no more of it."""


class Verbosity(NamedTuple):
    """How much to write to stderr, and in which form."""

    quiet: bool = False
    verbose: bool = False
    as_json: bool = False
    log: str = ""  # a file that gets all messages, even hidden ones


class Console(Listener):
    """The output of a run: results, messages, progress and questions. It also has the settings for results.

    Raises ConfigurationError if the log cannot be written.
    """

    def __init__(
        self, environment: Environment, settings: Settings, assume_yes: bool = False, verbosity: Verbosity | None = None
    ) -> None:
        self.environment = environment
        self.settings = settings
        self._assume_yes = assume_yes  # answer all questions with yes
        self._verbosity = verbosity or Verbosity()
        self.may_create = False  # the settings agree to the creation of a database, as --yes does
        self.usual_database = ""  # the database of the settings, if the user has named another one
        self.cluster = ""  # the name of the cluster, if it was chosen by name
        self.prompt_color = "none"
        self.is_watching = False  # results follow each other by themselves, so no pager may wait for a key
        self.must_be_fresh = False  # whether stale reads must be detected; see check_reads in sql/executor.py
        self.lacks: Container[str] = ()  # options that the command does not have, so that no hint names them
        self.listed: Mapping[int, str] = {}  # a given cluster.yaml's addresses by id, until `joined` has checked them
        self._status = ""  # the kind of text in the status line: "waiting", "progress", "writing", or "" for none
        self._writing = ""  # the last text of `writing`
        self._last_detail = ""
        self._time_in_questions = 0.0  # seconds spent waiting for answers to questions
        self._flushed_at = 0.0  # time of the last flush
        self._renderer: Renderer | None = None  # the latest renderer
        self._preferences: Preferences | None = None
        self._output_file: OutputFile | None = None
        self._known_databases: Callable[[], list[str]] = list
        self._log = ""  # the path of the log
        self.log_to(self._verbosity.log)

    @property
    def preferences(self) -> Preferences:
        """The user's settings for the prompt, read on first use. Raises ConfigurationError."""
        if self._preferences is None:
            self._preferences = Preferences(self.environment.variables)
        return self._preferences

    def attend(self, session: Session) -> None:
        """Tell the environment which session the results come from, so that signals and output take it into account.

        `in_flight` returns the outcome to report if a signal ends the program during a statement. `is_pressed` tells
        whether an open read transaction endangers the node, so that output must not wait for a slow reader.
        """
        self.environment.in_flight = session.in_flight
        self.environment.is_pressed = session.holds_snapshot
        self._known_databases = lambda: session.known_databases
        self.environment.choices.known_cluster = session.cluster

    # Results.

    @property
    def on_terminal(self) -> bool:
        """Whether results go directly to a terminal."""
        if self._output_file is not None:
            return self._output_file.is_terminal
        return self.environment.stdout_is_terminal

    @property
    def output_file(self) -> OutputFile | None:
        """Where results go, if not to stdout."""
        return self._output_file

    @property
    def is_plain(self) -> bool:
        """Whether results go to stdout, and that is no terminal."""
        return self._output_file is None and not self.environment.stdout_is_terminal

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
            (self._output_file or self.environment.stdout).write(text)
        except OSError:
            if self._output_file is None:
                raise
            raise SeenEnough from None  # the method `done` reports the cause later

    def send_to(self, output_file: OutputFile | None) -> None:
        """Send results to a file or command from now on; None means stdout.

        Raises Error if earlier results could not be written.
        """
        before, self._output_file = self._output_file, output_file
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
        before, self._output_file = self._output_file, None
        try:
            self.send_to(output_file)
            yield
        finally:
            try:
                if output_file is not None:
                    output_file.flush()  # reports a write that has failed
            except Error:
                self._output_file = None  # it is closed already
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
        if self._output_file is not None and self._output_file.settings is not None:
            settings = self._output_file.settings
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
        if not (self.has_colours and self.settings.mode in _MODES_WITH_COLOURS):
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
        except (OSError, SeenEnough):
            pass  # it will fail again at the end, when the outcome of the statement is known

    def pass_on(self) -> None:
        """Flush, but do not wait for a slow reader if that endangers a node."""
        self.environment.stdout.flush()
        self._flushed_at = clock.monotonic()

    def flush(self) -> None:
        """Flush, and wait until the reader has taken everything, so that a message cannot overtake the results."""
        self.pass_on()
        self.environment.deliver()

    @property
    def has_footer(self) -> bool:
        """Whether `summary` writes a line below each result, with the time that the statement took."""
        return False

    def edited(self, text: str) -> None:
        """Take note of input that the user wrote in an editor. A prompt adds it to its history."""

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
        output_file = self._output_file
        if output_file is None:
            return
        if output_file.lasts is not None:
            output_file.lasts -= 1
        try:
            output_file.flush()
        except Error:
            self._output_file = None  # it failed, and would fail again
            raise
        if output_file.lasts == 0:
            self.send_to(None)

    # Messages.

    @property
    def is_quiet(self) -> bool:
        """Whether -q hides the notices."""
        return self._verbosity.quiet

    def notice(self, message: str) -> None:
        self.tell("notice", message, shown=not self._verbosity.quiet)

    def caveat(self, message: str) -> None:
        self.tell("notice", message, shown=True)

    def narrate(self, text: str, is_needed: bool = False) -> None:
        """Say what the command is about to do, or has just done. -q hides the text, unless it `is_needed`."""
        shown = is_needed or not self._verbosity.quiet
        self.tell("notice", text, shown=shown and self._verbosity.as_json)
        if shown and not self._verbosity.as_json:
            self.say(text)

    def conclude(self, text: str) -> None:
        """Give the answer of a command that prints nothing on stdout. A terminal gets it without "notice:"."""
        tell = self.narrate if self.environment.stderr_is_terminal else self.notice
        tell(text)

    def greet(self, text: str) -> None:
        """Write the first lines of the prompt, which are only for a person who has not asked for silence."""
        if self.environment.stderr_is_terminal and not (self._verbosity.quiet or self._verbosity.as_json):
            self.say(text)

    def warning(self, message: str) -> None:
        self.tell("warning", message, shown=True)

    def reminder(self, message: str, advice: str = "") -> None:
        """Warn of a lasting condition that the user may have chosen. -q hides it, so that cron sends no mail."""
        self.tell("warning", message, shown=not self._verbosity.quiet)
        if advice:
            self.tell("hint", advice, shown=not self._verbosity.quiet)

    def detail(self, message: str) -> None:
        if message != self._last_detail:  # repeated attempts are reported once
            self._last_detail = message
            self.tell("detail", message, shown=self._verbosity.verbose)

    def debug(self, level: str, line: str, is_repeated: bool) -> None:
        """Show a line of the debug log. Only the prompt uses `is_repeated`, which says that the message came before.

        Unlike `say`, it never waits for the reader of the results, which could endanger a node.
        """
        self._tell_at_once(level, line)

    def urgent_notice(self, message: str) -> None:
        self._tell_at_once("notice", message)

    def _tell_at_once(self, level: str, line: str) -> None:
        self.tell(level, line, shown=False)
        if self._status:
            self._show_status("", self._status)
        text = json_line({"level": level, "message": line}) if self._verbosity.as_json else f"{level}: {safe(line)}"
        self.environment.stderr.write(without_keys(text) + "\n")
        self.environment.stderr.flush()

    def tell(self, level: str, message: str, shown: bool) -> None:
        """Write a line to stderr if it must be `shown`, and to the log in any case."""
        self._log_line(f"{level}: {message}")
        if shown and self._verbosity.as_json:
            self.say(json_line({"level": level, "message": message}))
        elif shown:
            self.say(f"{level}: {message}")

    def error(self, error: Error, place: InputPlace | None = None) -> None:
        """Report an error: what happened, to which node, what became of the statement, and what to do next."""
        self._log_line("\n".join(explain(error, place)))
        wraps = self.environment.stderr_is_terminal and not self.environment.is_dumb
        text = "\n".join(explain(error, place, self.environment.width, wraps, in_short=not self._verbosity.verbose))
        if not self.environment.stderr_is_terminal:  # a log keeps "hint: Type:" and its command on one line
            text = re.sub(r"(?m)^(hint: \w+:)\n ", r"\1", text)
        try:
            if self._verbosity.as_json:
                text = explain_as_json(error, place)
            self.say(text)
        except Cancelled:  # `note` keeps the interrupt for later, so that the error's exit code stays
            note()

    def say(self, text: str, end: str = "\n") -> None:
        """Write a text to stderr, after everything that was written to stdout."""
        try:
            if current_thread() is main_thread():  # another thread could flush in the middle of the main one's write
                self.flush()
        except OutputFailed:
            pass  # the next flush fails again; here, it would replace the error that is being reported
        finally:  # report outcomes even if nobody reads the results any more
            if self._status:
                self._show_status("", self._status)
            text = without_keys(text)
            if self.environment.stderr_is_terminal:
                text = self._for_terminal(text)
            self.environment.stderr.write(text + end)
            self.environment.stderr.flush()

    def _for_terminal(self, message: str) -> str:
        """The message without control characters, wrapped, and with its word "error" in red."""
        message = safe(message)
        if self.environment.is_dumb:
            return message
        words = message.rstrip(" ")  # a question ends with a blank, which must stay
        message = between_words(words, self.environment.width) + message[len(words) :]
        return in_red(message, r"\Aerror:") if self.environment.allows_colours else message

    def log_to(self, path: str) -> None:
        """Add all further messages to this file, or to none if it is "". Raises ConfigurationError."""
        if path:
            try:
                _add_to_log(path, "")
            except OSError as error:
                raise ConfigurationError(f"cannot write {path}: {reason_of(error)}") from None
        self._log = path

    def _log_line(self, text: str) -> None:
        if path := self._log:
            text = safe(without_keys(text)).replace("\n", "\n    ")
            try:
                _add_to_log(path, f"{strftime('%Y-%m-%dT%H:%M:%S%z')} {text}\n")
            except OSError as error:  # a failing log does not change the outcome of a statement
                self._log = ""  # nothing more is added after a failure
                self.environment.has_failed = True
                self.error(Error(f"cannot write {path}: {reason_of(error)}"))

    # The status line: one line on the terminal, which the next message replaces.

    @property
    def shows_progress(self) -> bool:
        environment = self.environment
        can_rewrite = environment.stderr_is_terminal and not environment.is_dumb
        return can_rewrite and not self._verbosity.quiet and not self._verbosity.as_json

    def waiting(self, message: str) -> None:
        self._show_wait(message, " (Ctrl-C stops waiting)")

    def discarding(self, message: str) -> None:
        self._show_wait(message, "")

    def _show_wait(self, message: str, way_out: str) -> None:
        if message:
            room = self.environment.width - 1 - len(way_out)
            if len(message) > room:  # the way out matters more than the details
                message = shortened(message.partition(": ")[0], max(room, _MIN_WAIT_COLUMNS))
            self._show_status(message + way_out, "waiting")
        elif self._status == "waiting":  # a line of progress stays
            self._show_status("", "waiting")

    def stuck(self, message: str) -> None:
        if self.shows_progress:  # the status line of `waiting` shows this message already
            return
        message += ". dqshell keeps waiting. Ctrl-C or SIGTERM ends the wait"
        if "statement_timeout" not in self.lacks:
            message += ", and --statement-timeout SECONDS limits it"
        self.notice(message)

    def progress(self, message: str) -> None:
        """Show the progress of long work; "" at the end."""
        if message:
            self._show_status(message, "progress")
        elif self._status == "progress":
            self._show_status(self._writing, "writing")

    def writing(self, message: str) -> None:
        """Show the progress of writing a file; "" at the end.

        Unlike the line of `progress`, this one is not cleared when results are written. It is shown again when the line
        of `progress` ends.
        """
        self._writing = message
        if message or self._status == "writing":
            self._show_status(message, "writing")

    def _show_status(self, text: str, kind: str) -> None:
        self._status = kind if text else ""
        if self.shows_progress:
            # A line that wraps could not be replaced any more.
            self.environment.stderr.write(_CLEAR_LINE + safe(text)[: self.environment.width - 1])
            self.environment.stderr.flush()

    # Questions, and the databases and members that a session finds.

    @property
    def can_confirm(self) -> bool:
        """Whether `confirm` can get a yes: from --yes, or from somebody at a terminal."""
        return self._assume_yes or self.environment.interactive

    @property
    def will_ask(self) -> bool:
        """Whether `confirm` gets its answer from a person."""
        return self.environment.interactive and not self._assume_yes

    @contextmanager
    def agreeing(self, is_agreed: bool) -> Iterator[None]:
        """Answer yes within the block if `is_agreed`. This is for a dot-command that has its own --yes."""
        before = self._assume_yes
        self._assume_yes = before or is_agreed
        try:
            yield
        finally:
            self._assume_yes = before

    def confirm_change(self, question: str, session: Session) -> None:
        """Ask before data are replaced or deleted. Name the cluster, which an environment variable may have chosen."""
        self.confirm(f"{_cluster_in_words(session, self.environment.choices)}: {question}")

    def confirm(self, question: str, plan: Sequence[str] = ()) -> None:
        """Ask on a terminal. Raises Refused unless the answer is yes.

        `plan`: the lines that say what will be done. They replace the question, and are shown with --yes, too.
        """
        if self.can_confirm:
            for line in plan:
                self.narrate(line, is_needed=self.will_ask)
        if self._assume_yes:
            return
        if not self.environment.interactive:
            if "yes" in self.lacks:
                advice = "Run it on a terminal."
            else:
                advice = "To agree in advance, add --yes to the command line."
            raise Refused(f'not done without confirmation. The question is: "{question}. Go on?"', advice=advice)
        beginning = "" if plan else f"{question}. "
        if len(f"{beginning}Go on? [y/N] yes") >= self.environment.width:
            beginning = f"{beginning.rstrip()}\n".lstrip()
        if self.ask(f"{beginning}Go on? [y/N] ", YES + self._ways_to_decline) not in YES:
            raise Declined("cancelled")

    @property
    def _ways_to_decline(self) -> tuple[str, ...]:
        """The answers that mean no if they are typed in advance. An empty line does, because no is the default."""
        return (*NO, "")

    def ask(self, question: str, answers: Collection[str]) -> str | None:
        """Ask on the terminal. Returns one of the `answers`; "" for any other, and None for Ctrl-D. Raises Cancelled.

        Input that was typed ahead counts only if it is one of the `answers`, and is otherwise kept for the prompt. A
        wrong answer also goes to the prompt if it has other characters than letters, because it may be SQL.
        """
        keyboard = self.environment.keyboard
        self.say("", end="")  # a pager has the terminal until the user leaves it
        asked = clock.monotonic()
        line = None
        try:
            if (answer := keyboard.take_answer(answers)) is not None:
                self.say(question + answer.removesuffix(END_OF_INPUT), end="")
                return None if answer == END_OF_INPUT else answer
            begun = keyboard.take_beginning(answers)
            self.say(question + begun, end="")
            line = keyboard.read_answer()
        finally:
            self._time_in_questions += clock.monotonic() - asked
            if line is None:  # only Enter moves the cursor below the question
                self.say("")
        if line is None:
            return None
        answer = (begun + line).strip().rstrip(";").lower()
        if answer in answers:
            return answer
        if line.strip() and not line.strip().isalpha():  # give it to the prompt, which reports it as not run
            keyboard.add(f"{line}\n".encode("utf-8", "surrogateescape"))
        return ""

    @contextmanager
    def checking(self) -> Iterator[None]:
        """Mark the queries within the block as checks, which decide whether to ask before a statement is sent."""
        self.is_checking = True
        try:
            yield
        finally:
            self.is_checking = False

    def clock(self) -> float:
        """The time in seconds, without time spent waiting for the user's answers."""
        return clock.monotonic() - self._time_in_questions

    def creates(self, database: str, allowed: bool) -> None:
        """On a terminal, ask before a database is created. Otherwise only report it. Raises Refused."""
        if not allowed:
            raise Refused(f"there is no database {database!r}", advice=self.other_databases(database))
        if self._assume_yes or not self.environment.interactive:
            self.notice(f"the database {database!r} is new")
            return
        question = f"This creates the database {database!r}, which does not exist"
        if self.usual_database:
            question += f". The usual database is {self.usual_database!r}"
        self.confirm(question)

    def creates_at_risk(self, database: str, risk: str) -> None:
        """Ask before a database is created that may crash a node. Raises Refused."""
        lacks_yes = "yes" in self.lacks or self.environment.is_yes_implied
        if not self.may_create and (self.environment.is_yes_implied or not self.can_confirm):
            how = "set DQSHELL_CREATE=true" if lacks_yes else "add --yes"
            advice = f"{self.other_databases(database)} To create {database!r} all the same, {how}.\n{risk}."
            raise Refused(f"there is no database {database!r}, and creating it could crash the nodes", advice=advice)
        self.danger(risk)
        self.creates(database, allowed=True)

    def no_such_database(self, database: str) -> str:
        """A message that a database does not exist, with the name that may have been meant."""
        return f"Nothing was ever created in the database {database!r}. {self.other_databases(database)}"

    def other_databases(self, missing: str) -> str:
        """The hint for an error that has already said that a database does not exist."""
        from ..driver.routing.database_names import which_databases  # only a mistake needs it

        hint = which_databases(self._known_databases(), missing)
        return f"{hint} This cluster's usual database is {self.usual_database!r}." if self.usual_database else hint

    def joined(self, members: Sequence[ServerInfo]) -> None:
        """Report once where the given cluster.yaml differs from the members that the leader knows."""
        if self.listed:
            from ..cluster.status.agreement import outdated

            listed, self.listed = self.listed, {}
            for sentence in outdated(members, listed):
                self.notice(sentence)


def safe(text: str) -> str:
    """Make a text safe for a terminal, whatever it quotes."""
    return sanitize(text, keep="\n\t")


def _cluster_in_words(session: Session, choices: UserChoices) -> str:
    address = (session.cluster.servers or session.addresses)[0]
    chosen = choices.settings
    # -s and .connect keep the other settings of a named cluster, but may lead to another one.
    has_other_servers = choices.options.get("servers") or choices.connected
    if chosen and chosen.name and not has_other_servers:
        return f"Cluster {chosen.name} at {address}"
    return f"Cluster at {address}"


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


def _add_to_log(path: str, text: str) -> None:
    """Append to a log, and make it private if everybody can read it. Access for only a group is left as it is."""
    flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NONBLOCK  # a pipe without a reader is an error
    descriptor = os.open(path, flags, 0o600)
    status = os.fstat(descriptor)
    is_own_file = stat.S_ISREG(status.st_mode) and status.st_uid == os.geteuid()
    if is_own_file and status.st_mode & stat.S_IROTH:
        os.fchmod(descriptor, 0o600)
    os.set_blocking(descriptor, True)
    with open(descriptor, "w", encoding="utf-8", errors="surrogateescape") as file:
        file.write(text)
