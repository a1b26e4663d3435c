"""Run by an installed release: write to stdout, as a pickle, what programs may have kept of its library.

That is where its public classes and functions are defined, and pickles of its errors and of its plain values.
"""

from __future__ import annotations

import inspect
import pickle
import sys
from collections.abc import Iterator
from typing import Any

from dqshell import driver, errors
from dqshell.driver import transport


def definitions() -> Iterator[tuple[str, str, str, str]]:
    """The module and the name under which each was defined, and those under which it is public."""
    for module in driver, transport, errors:
        for name in getattr(module, "__all__", dir(module)):
            value = getattr(module, name)
            is_code = inspect.isclass(value) or inspect.isfunction(value)
            if is_code and value.__module__.startswith("dqshell.") and not name.startswith("_"):
                yield value.__module__, value.__name__, module.__name__, name


def errors_below(kind: type[errors.Error]) -> Iterator[errors.Error]:
    if kind.__init__ is errors.Error.__init__:
        yield kind("it failed", code=5, node="a.invalid:1", statement="SELECT 1")
    for subclass in kind.__subclasses__():
        yield from errors_below(subclass)


def pickled(value: Any, *attributes: str) -> tuple[bytes, str, dict[str, str]]:
    """The pickle, the name of the class, and what these attributes look like."""
    return pickle.dumps(value), type(value).__name__, {name: repr(getattr(value, name)) for name in attributes}


def main() -> None:
    defined = list(definitions())  # first, because this imports the modules that have more errors
    values = [
        pickled(error, "args", "message", "code", "node", "statement", "outcome", "exit_code")
        for error in errors_below(errors.Error)
    ]
    values += [
        pickled(driver.Limits(step=1.0, wait=2.0), "step", "wait", "busy", "statement"),
        pickled(driver.ServerInfo(1, "a.invalid:1", 0), "id", "address", "role"),
        pickled(transport.Tls(cert="a.crt", key="a.key"), "cert", "key"),
    ]
    pickle.dump((defined, values), sys.stdout.buffer)


if __name__ == "__main__":
    main()
