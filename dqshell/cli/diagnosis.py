"""Turn on the debug log (-vv) and the protocol trace (--trace). Other runs never import this module.

The log shows the steps of dqshell, from Python's `logging`. The trace is a file of the messages that are exchanged with
the nodes. reporter.py enters these two context managers for the duration of a command.

The level `debug` is for a step of the ordinary work, and `info` for an event that explains a delay or a failure, or
that changes the cluster. A trace shows a server's text only if sqltext/masking.py lists it.
"""

from __future__ import annotations

import errno
import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from .. import __version__
from ..driver.node.exchange import Exchange
from ..driver.node.trace import TraceFile
from ..errors.classes import ConfigurationError, reason_of

_MAX_REMEMBERED_MESSAGES = 1000


class _Handler(logging.Handler):
    """Passes each record to `show`: its level, its line, and whether the same message has come before."""

    def __init__(self, show: Callable[[str, str, bool], None]) -> None:
        super().__init__()
        self.setFormatter(logging.Formatter("%(asctime)s.%(msecs)03d %(name)s: %(message)s", "%H:%M:%S"))
        self._show = show
        self._seen: set[str] = set()

    def handle(self, record: logging.LogRecord) -> bool:
        # This replaces `emit`, which runs under a lock. The main thread may wait for the reader of its results here,
        # and must not hold up a thread that keeps a node safe meanwhile.
        line = self.format(record)
        is_repeated = record.message in self._seen
        if len(self._seen) >= _MAX_REMEMBERED_MESSAGES:
            self._seen.clear()
        self._seen.add(record.message)
        self._show(record.levelname.lower(), line, is_repeated)
        return True


@contextmanager
def showing_log(command: str, show: Callable[[str, str, bool], None]) -> Iterator[None]:
    """Pass on the records of all our loggers; see `_Handler`."""
    logger, handler = logging.getLogger("dqshell"), _Handler(show)
    level = logger.level
    logger.setLevel(logging.DEBUG)
    logger.addHandler(handler)
    try:
        logger.debug("version %s, command: %s", __version__, command)
        yield
    finally:
        logger.removeHandler(handler)
        logger.setLevel(level)


@contextmanager
def tracing(path: str, with_values: bool, is_option: bool, warn: Callable[[str], None]) -> Iterator[None]:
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
