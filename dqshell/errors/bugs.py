"""Turn an exception that nobody expected, such as a KeyError, into an `Error` that can be reported like any other.

The user must still learn what became of the statement, so the caller of `unforeseen` adds that to the error. Such an
exception is never the server's fault: an answer that is not in the protocol raises RemoteProtocolError.
"""

from collections.abc import Callable

from .base import Error

# Stores the traceback of a bug, and returns the error to report. Only the program sets it (see cli/reporter.py): the
# library writes no files that nobody has asked for.
report_bug: Callable[[Exception], Error] | None = None


def unforeseen(error: Exception) -> Error:
    """The error for an unexpected exception. The caller adds what became of the statement."""
    if isinstance(error, MemoryError):
        return Error("out of memory")
    what = f"unexpected {type(error).__name__}: {error}"
    if isinstance(error, OSError):  # for example, a message could not be written
        return Error(what)
    if report_bug is None:
        return Error(f"a bug in dqshell, or in code that it has called: {what}")
    try:
        return report_bug(error)
    except Exception as failure:
        # Memory or file descriptors may be used up, or an upgrade has replaced our files. The outcome must be told
        # all the same. Only types are named, because the texts may quote data.
        return Error(f"unexpected {type(error).__name__}, which could not be recorded ({type(failure).__name__})")
