"""Report diagnostics: unexpected exceptions in any thread, the debug log (-vv), and the protocol trace (--trace).

main.py runs each command inside `with Reporter(...)`. For that time, an exception that nobody expected is stored as a
bug report. If it happens in a background thread, the user gets a warning in place of Python's traceback.

Every run imports this module, so that work is left to bug_report.py, which is imported on demand.

The log shows the steps of dqshell (see debug_log.py). The trace is a file of the messages that are exchanged with the
nodes. It shows a server's text only if sqltext/masking.py lists it.
"""

import errno
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import cached_property

from ..errors import ConfigurationError, bugs
from ..errors.bugs import unforeseen
from ..errors.classes import Cancelled, reason_of
from ..system.interrupts import note
lazy from ..commands.framework.call import Call
lazy from ..commands.framework.parsing import ORDER
lazy from ..driver.node.exchange import TRACE_VARIABLE, Exchange
lazy from ..driver.node.trace import TraceFile
lazy from ..output.console import Console
lazy from .bug_report import BugReports
lazy from .debug_log import showing_log


class Reporter:
    """A context for one run. `plain_console` makes the console that is used until the command has its own."""

    def __init__(self, plain_console: Callable[[], Console]) -> None:
        self._make_console = plain_console
        self._command = "none"
        self._call: Call | None = None
        self._with_values = False
        self._switched_on = ExitStack()  # the debug log and the trace, which end with this context
        self._excepthook = threading.excepthook

    def __enter__(self) -> Reporter:
        bugs.report_bug = lambda error: self._bugs.add(error)  # noqa: PLW0108, because `_bugs` is made on first use
        threading.excepthook = self._thread_failed
        return self

    def __exit__(self, *_: object) -> None:
        self._switched_on.close()
        threading.excepthook = self._excepthook
        bugs.report_bug = None

    def begin(self, command: str, call: Call) -> None:
        """Start the debug log and the trace, if the user has asked for them. Raises ConfigurationError."""
        self._command, self._call = command, call
        values = call.values
        self._with_values = bool(values.get("trace_values"))
        if values[ORDER].count("verbose") > 1:  # -vv; this list has an option's name once for each time it was typed
            self._switched_on.enter_context(showing_log(command, self._show_record))
        option = values.get("trace")
        if path := option or call.environment.variables.get(TRACE_VARIABLE):
            self._switched_on.enter_context(_tracing(path, self._with_values, bool(option), self._warn))
        elif self._with_values:
            raise ConfigurationError("--trace-values works only together with --trace", advice="Add `--trace FILE`.")

    @cached_property
    def _bugs(self) -> BugReports:
        return BugReports(self._command, self._show_traceback, self._with_values)

    def _thread_failed(self, failure: threading.ExceptHookArgs) -> None:
        error = failure.exc_value
        if not isinstance(error, Exception):
            return
        # Warn only once of each bug. If bugs cannot be recorded at all, `unforeseen` below reports that.
        with suppress(Exception):
            if self._bugs.is_known(error):
                return
        bug = unforeseen(error)
        self._warn(f"work in the background has failed: {bug.message}. {bug.advice}".rstrip())

    # Messages. They come from the middle of the driver, so a failure to show one must not reach the statement.

    @cached_property
    def _plain_console(self) -> Console:
        return self._make_console()

    @contextmanager
    def _console(self) -> Iterator[Console]:
        call = self._call
        try:
            yield call.console if call is not None and call.has_console else self._plain_console
        except Cancelled:
            note()  # record the interrupt again, so that the next wait raises it
        except OSError:
            pass  # the next result or error fails in the same way

    def _warn(self, message: str) -> None:
        with self._console() as console:
            console.warning(message)

    def _show_record(self, level: str, line: str, is_repeated: bool) -> None:
        with self._console() as console:
            console.debug(level, line, is_repeated)

    def _show_traceback(self, report: str, is_shown: bool) -> None:
        with self._console() as console:
            console.tell("detail", report, is_shown)


@contextmanager
def _tracing(path: str, with_values: bool, is_option: bool, warn: Callable[[str], None]) -> Iterator[None]:
    """Trace all new connections. Raises ConfigurationError if --trace names a file that cannot be opened.

    `is_option` is False if the path comes from the environment variable, which may have been set for other runs. If
    that file cannot be opened, or if the disk is full, `warn` is called, and the command runs without a trace.
    """
    file = TraceFile(path, with_values, warn)
    try:
        if path == "-":  # from the variable; the option has refused it
            warn('no trace is written: DQSHELL_TRACE is "-", but standard output is only for results. Name a file')
        else:
            file.open()
    except OSError as error:
        if is_option and error.errno not in (errno.ENOSPC, errno.EDQUOT):
            raise ConfigurationError(f"cannot write {path}: {reason_of(error)}") from None
        file.give_up(error)
    Exchange.trace_file = file
    try:
        yield
    finally:
        Exchange.trace_file = None
