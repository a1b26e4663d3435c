"""Store the traceback of a bug in a file that can go into a public ticket.

The text of an exception may quote the user's data. So the report has the code's lines and the exception's type, but no
variables, and has the text only if Python itself has made it from names in our code:

    KeyError: 'alice@example.com'                              is stored as "KeyError"
    AttributeError: 'NoneType' object has no attribute 'rows'  is stored in full

With --trace-values, all texts are kept. reporter.py passes the exceptions in, and the files go into the folder `bugs`
of the user's state directory.
"""

import os
import platform
import tempfile
import traceback
from collections.abc import Callable, Iterator
from contextlib import suppress
from dis import opmap
from importlib.metadata import PackageNotFoundError, metadata
from time import gmtime, strftime

from .. import __version__
from ..errors import Error
from ..system import directories
from ..system.module_log import ModuleLog
from ..version import commit

_log = ModuleLog(__name__)

MAX_KEPT_FILES = 20  # older ones are removed

# When Python itself raises one of these, its text has only the names of types, attributes and variables.
_ERRORS_WITHOUT_USER_DATA = (
    AttributeError,
    ImportError,
    IndexError,
    NameError,
    RecursionError,
    TypeError,
    ZeroDivisionError,
)


class BugReports:
    """The bugs of one run of `command`.

    `tell(report, must_be_shown)` is called once for each bug, to log its report. The second argument is true if the
    report could not be stored in a file. With `with_values`, the text of every exception is kept, although it may quote
    data, as that of a KeyError does.
    """

    def __init__(self, command: str, tell: Callable[[str, bool], None], with_values: bool) -> None:
        self._command = command
        self._tell = tell
        self._with_values = with_values
        self._files: dict[str, str] = {}  # the path of each report by its traceback, so that a bug is stored only once

    def is_known(self, error: BaseException) -> bool:
        return self._traceback(error) in self._files

    def add(self, error: BaseException) -> Error:
        """Store the traceback, and return the error that names its file."""
        text = self._traceback(error)
        if text not in self._files:
            report = f"{self._heading()}\n{text}"
            self._files[text] = _store(report)
            for place in traceback.extract_tb(error.__traceback__)[-1:]:  # the innermost frame, if there is one
                file = os.path.basename(place.filename)
                _log.info("a bug: %s in %s (%s, line %s)", type(error).__name__, place.name, file, place.lineno)
            self._tell(report, not self._files[text])
        what = f"unexpected {self._summary(error)}"
        recipient = _where_to_report()
        # The path is in the message, because the advice is replaced if the outcome of a statement is unknown.
        if path := self._files[text]:
            advice = f"Please report the bug to {recipient} and attach that file."
            return Error(f"a bug in dqshell, recorded in {path}: {what}", advice=advice)
        advice = f"Please report the bug to {recipient} and attach the traceback above."
        return Error(f"a bug in dqshell: {what}", advice=advice)

    def _heading(self) -> str:
        system = f"Python {platform.python_version()}, {platform.system()} {platform.machine()}"
        if made_from := commit():
            system += f", commit {made_from}"
        return f"dqshell {__version__} ({system}), command: {self._command}"

    def _traceback(self, error: BaseException) -> str:
        """The tracebacks of the exception and its causes, the first cause first. They have no variables."""
        parts = []
        for link in _chain(error):
            frames = "".join(traceback.format_tb(link.__traceback__))
            parts.append(f"Traceback (most recent call last):\n{frames}{self._summary(link)}")
        return "\n\nThis led to another exception:\n\n".join(reversed(parts))

    def _summary(self, error: BaseException) -> str:
        name = type(error).__name__
        is_safe = isinstance(error, _ERRORS_WITHOUT_USER_DATA) and _is_from_python(error)
        if (is_safe or self._with_values) and str(error):
            return f"{name}: {error}"
        return name


def _where_to_report() -> str:
    """Who gets the report of a bug: the address in pyproject.toml, if the project has one."""
    with suppress(PackageNotFoundError):  # a copy of the sources that was not installed
        for link in metadata("dqshell").get_all("Project-URL", []):
            label, _, address = str(link).partition(", ")
            if label == "Issues" and address:
                return address.removeprefix("mailto:")
    return "whoever supplied this program"


def _chain(error: BaseException | None) -> Iterator[BaseException]:
    """The exception, and those that have led to it."""
    seen = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        error = error.__cause__ or error.__context__


def _is_from_python(error: BaseException) -> bool:
    """Whether the interpreter has raised the error, and not a `raise` statement, which can put anything into the text.

    The last instruction of the innermost frame tells which it was: a `raise` statement is compiled to RAISE_VARARGS.
    """
    step = error.__traceback__
    while step is not None and step.tb_next is not None:
        step = step.tb_next
    return step is not None and step.tb_frame.f_code.co_code[step.tb_lasti] != opmap["RAISE_VARARGS"]


def _store(report: str) -> str:
    """Write a new file that only its owner can read. Returns its path, or "" if that is impossible."""
    folder = os.path.join(directories.state(), "bugs")
    path = ""
    try:
        os.makedirs(directories.state(), 0o700, exist_ok=True)
        os.makedirs(folder, 0o700, exist_ok=True)
        _remove_old_files(folder)
        descriptor, path = tempfile.mkstemp(".txt", strftime("%Y%m%d-%H%M%S-", gmtime()), folder)
        with open(descriptor, "w", encoding="utf-8", errors="backslashreplace") as file:
            file.write(f"{report}\n")
    except OSError:
        with suppress(OSError):
            os.unlink(path)
        return ""
    return path


def _remove_old_files(folder: str) -> None:
    """Make room for one more file. Their names begin with the time."""
    names = sorted((name for name in os.listdir(folder) if name.endswith(".txt")), reverse=True)
    for name in names[MAX_KEPT_FILES - 1 :]:
        with suppress(OSError):  # another run may have been faster
            os.unlink(os.path.join(folder, name))
