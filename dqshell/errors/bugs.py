"""Turn an exception that nobody expected into an error."""

from __future__ import annotations

from .base import Error


def unforeseen(error: Exception) -> Error:
    """The error for an unexpected exception: a bug in dqshell, or an answer that no server should send."""
    if isinstance(error, MemoryError):
        return Error("out of memory")
    return Error(f"unexpected {type(error).__name__}: {error}", advice="The server's answer may be damaged.")
