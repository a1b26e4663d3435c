"""Write to the standard `logging`, without importing it."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import logging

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
        self._logger: logging.Logger | None = None

    def debug(self, message: str, *arguments: object) -> None:
        """Log a step of the ordinary work, such as a connection or a rewrite."""
        self._log(_DEBUG, message, arguments)

    def info(self, message: str, *arguments: object) -> None:
        """Log an event that explains a delay or a failure, or a step that changes the cluster."""
        self._log(_INFO, message, arguments)

    def _log(self, level: int, message: str, arguments: tuple[object, ...]) -> None:
        if self._logger is None:
            if "logging" not in sys.modules:
                return
            from logging import getLogger  # waits, if another thread is still importing it

            self._logger = getLogger(self._name)
        self._logger.log(level, message, *arguments, stacklevel=3)
