"""Write messages to stderr and to the log, and keep a status line on the terminal.

This is the part of the `Console` (console.py) that makes -q, -v, the log and JSON messages work alike in all commands.
The method decides when a message is shown:

    error, warning, caveat      always. A caveat is a notice that data may be lost, left out or altered
    notice, narrate, reminder   unless -q is given
    detail                      only with -v
    waiting, progress, writing  only on a terminal, in one line that the next message replaces

The driver calls methods such as `waiting` and `stuck`, which its `Listener` documents.
"""

import os
import stat
from collections.abc import Container
from threading import current_thread, main_thread
from time import strftime
from typing import NamedTuple

from ..driver import Listener
from ..errors import ConfigurationError, Error
from ..errors.classes import Cancelled, reason_of
from ..render.value_text import sanitize
from ..system import clock
from ..system.environment import Environment, OutputFailed
from ..system.interrupts import note
from .colours import in_red
from .error_text import InputPlace, explain, explain_as_json, json_line, shortened, without_keys
from .wrapping import between_words

_MIN_WAIT_COLUMNS = 20  # for what is awaited, on a narrow terminal
_CLEAR_LINE = "\r\x1b[K"


class Verbosity(NamedTuple):
    """How much to write to stderr, and in which form."""

    quiet: bool = False
    verbose: bool = False
    as_json: bool = False
    log: str = ""  # a file that gets all messages, even hidden ones


class MessageConsole(Listener):
    """Everything that goes to stderr, except questions. Raises ConfigurationError if the log cannot be written."""

    def __init__(self, environment: Environment, verbosity: Verbosity) -> None:
        self.environment = environment
        self.lacks: Container[str] = ()  # options that the command does not have, so that no hint names them
        self._verbosity = verbosity
        self._status = ""  # the kind of text in the status line: "waiting", "progress", "writing", or "" for none
        self._writing = ""  # the last text of `writing`
        self._last_detail = ""
        self._flushed_at = 0.0  # when stdout was flushed last
        self.log_to(verbosity.log)

    def pass_on(self) -> None:
        """Flush the results, but do not wait for a slow reader if that endangers a node."""
        self.environment.stdout.flush()
        self._flushed_at = clock.monotonic()

    def flush(self) -> None:
        """Flush, and wait until the reader has taken everything, so that a message cannot overtake the results."""
        self.pass_on()
        self.environment.deliver()

    # Messages.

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
        self._log = path  # "" for none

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
                message = shortened(message, max(room, _MIN_WAIT_COLUMNS))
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


def safe(text: str) -> str:
    """Make a text safe for a terminal, whatever it quotes."""
    return sanitize(text, keep="\n\t")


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
