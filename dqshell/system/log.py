"""Write to the standard `logging`, without importing it."""

from __future__ import annotations

import sys

_DEBUG, _INFO = 10, 20  # as in logging


class Logger:
    """Stands for `logging.getLogger(name)`.

    Importing `logging` would make each start of the program about a tenth slower. Whoever wants to see the records has
    imported it to add a handler, so until then there is nothing to do.

    A log may go into a public ticket. Never pass values from a database, SQL with its literals, or a server's message,
    which may quote both.
    """

    def __init__(self, name: str) -> None:
        self._name = name

    def debug(self, message: str, *arguments: object) -> None:
        """Log a step of the ordinary work, such as a connection or a rewrite."""
        self._log(_DEBUG, message, arguments)

    def info(self, message: str, *arguments: object) -> None:
        """Log an event that explains a delay or a failure, or a step that changes the cluster."""
        self._log(_INFO, message, arguments)

    def _log(self, level: int, message: str, arguments: tuple[object, ...]) -> None:
        if "logging" in sys.modules:
            import logging  # waits, if another thread is still importing it

            logging.getLogger(self._name).log(level, message, *arguments, stacklevel=3)
