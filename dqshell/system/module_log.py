"""Write the debug log through Python's `logging`, without making every start of the program import that.

The level `debug` is for a step of the ordinary work, and `info` for an event that explains a delay or a failure, or
that changes the cluster. `logging` drops both levels until somebody configures it, and whoever does that has imported
it. So nothing is lost if the records are dropped here until then.
"""

import sys
from functools import cached_property
lazy import logging


class ModuleLog:
    """Stands for `logging.getLogger(name)`. A record names the line that has called `debug` or `info`."""

    def __init__(self, name: str) -> None:
        self._name = name

    def debug(self, message: str, *values: object) -> None:
        if _is_logging_loaded():
            self._logger.debug(message, *values, stacklevel=2)

    def info(self, message: str, *values: object) -> None:
        if _is_logging_loaded():
            self._logger.info(message, *values, stacklevel=2)

    @cached_property
    def _logger(self) -> logging.Logger:
        return logging.getLogger(self._name)


def _is_logging_loaded() -> bool:
    """A signal handler or a finalizer may log in the middle of that import, so it is not enough that it has begun."""
    return hasattr(sys.modules.get("logging"), "getLogger")
