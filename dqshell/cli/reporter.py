"""Report diagnostics: unexpected exceptions in any thread, the debug log (-vv), and the protocol trace (--trace).

main.py runs each command inside `with Reporter(...)`. For that time, an exception that nobody expected is stored as a
bug report. If it happens in a background thread, the user gets a warning in place of Python's traceback.

Every run imports this module, so the work is left to bug_report.py and diagnosis.py, which are imported on demand.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import cached_property
from typing import TYPE_CHECKING

from ..commands.framework.call import Call
from ..commands.framework.parsing import ORDER
from ..driver.node.exchange import TRACE_VARIABLE
from ..errors import ConfigurationError, bugs
from ..errors.bugs import unforeseen
from ..errors.classes import Cancelled
from ..output.console import Console
from ..system.interrupts import note

if TYPE_CHECKING:
    from .bug_report import BugReports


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
            from .diagnosis import showing_log

            self._switched_on.enter_context(showing_log(command, self._show_record))
        option = values.get("trace")
        if path := option or call.environment.variables.get(TRACE_VARIABLE):
            from .diagnosis import tracing

            self._switched_on.enter_context(tracing(path, self._with_values, bool(option), self._warn))
        elif self._with_values:
            raise ConfigurationError("--trace-values works only together with --trace", advice="Add `--trace FILE`.")

    @cached_property
    def _bugs(self) -> BugReports:
        from .bug_report import BugReports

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
