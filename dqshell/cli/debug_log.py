"""Show the records of our loggers, for -vv. Other runs do without `logging` (see system/module_log.py)."""

import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from .. import __version__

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
