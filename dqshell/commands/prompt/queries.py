"""Find SQL to run again: the last statement, and the named queries of `.run NAME`.

Named queries come from the configuration file, and from `.save`, which writes each to its own editable file.
"""

import os
import re
from collections.abc import Sequence
from pathlib import Path

from ...config.settings import Preferences
from ...errors.classes import InterfaceError, reason_of
from ...output.recent import RecentStatement
from ...render.literals import expression
from ...sql.parameters import argument
from ...sqltext.placeholders import parameter_names, parameters
from ...system import directories, small_files
from ...wire.values import Value
from ...wording import counted, listed
from ..framework.dot_command import Shell

_NAME = re.compile(r"[\w-]+")
_NAME_AND_VALUE = re.compile(r"([:@$]?\w+(?::\w+)?)=(.*)", re.DOTALL)
_LITERAL = re.compile(r"[\w.]+|'(?:[^']|'')*'")


def last_statement(shell: Shell) -> str:
    """The SQL of the last statement; "" if there is none."""
    last = shell.recent.latest
    return last.sql if last else ""


def with_values(done: RecentStatement) -> str:
    """The SQL of a statement, with the values that were given with it in place of their parameters."""
    sql, values = done.sql, done.values or ()
    for place, number in reversed(list(parameters(sql)) if values else []):
        if number <= len(values):
            text = expression(values[number - 1])
            if not _LITERAL.fullmatch(text):  # a minus before it would begin a comment, for example
                text = f"({text})"
            before = sql[: place.start()]
            sql = before + (" " if before[-1:].isalnum() else "") + text + sql[place.end() :]
    return sql


def directory() -> Path:
    """The directory of the saved queries."""
    return Path(directories.data(), "queries")


def file_of(name: str) -> Path:
    return directory() / f"{name}.sql"


def names(preferences: Preferences, quietly: bool = False) -> list[str]:
    """The names of all queries, configured or saved. Raises InterfaceError, unless `quietly`."""
    files = []
    try:
        files = directories.names(directory())
    except OSError as error:
        if not (quietly or isinstance(error, NotADirectoryError)):
            raise _cannot("read", directory(), error) from None
    return sorted({*preferences.queries, *(name.removesuffix(".sql") for name in files if name.endswith(".sql"))})


def find(name: str, preferences: Preferences) -> str:
    """The SQL of a query. A saved one takes precedence. Raises InterfaceError."""
    path = Path(directories.newest(file_of(name))) if _NAME.fullmatch(name) else None
    if path is not None and os.path.exists(path):
        try:
            return small_files.read(path, small_files.MAX_FILE_WITH_SQL_BYTES).decode("utf-8")
        except OSError as error:
            raise _cannot("read", path, error) from None
        except UnicodeDecodeError:
            raise InterfaceError(f"cannot read {path}: not UTF-8") from None
    if name in preferences.queries:
        return preferences.queries[name]
    saved = ", ".join(map(repr, names(preferences)))
    known = f"The saved queries are: {saved}" if saved else "None is saved yet; `.save NAME` saves the last statement"
    advice = " ".join(preferences.about_ignored) or None
    raise InterfaceError(f"there is no query {name!r}. {known}", advice=advice)


def values_for(query: str, sql: str, arguments: Sequence[str]) -> list[Value]:
    """The values of a query's parameters, from the arguments of `.run`. Raises InterfaceError.

    NAME=VALUE is an ordinary text only if no parameter of the query has a name. Otherwise, a mistyped name would
    silently become a part of the value.
    """
    wanted = parameter_names(sql)
    with_names = [name for name in wanted if name and name[0] != "?"]
    by_name: dict[str, str] = {}
    in_order = []
    for text in arguments:
        pair = _NAME_AND_VALUE.fullmatch(text)
        if pair is None or not with_names:
            in_order.append(text)
            continue
        meant = [name for name in with_names if pair[1] in (name, name[1:])]
        if not meant:
            raise InterfaceError(
                f"{query} has no parameter {pair[1]!r}, only {listed(with_names)}",
                advice="If the whole argument is the value, put the parameter's name and another = before it.",
            )
        if by_name.keys() & meant:
            raise InterfaceError(f"{query} got two values for {meant[0]}")
        by_name |= dict.fromkeys(meant, pair[2])
    if len(by_name) + len(in_order) != len(wanted):
        raise InterfaceError(f"{query} needs {counted(len(wanted), 'argument')}, but got {len(arguments)}")
    texts = [by_name[name] if name in by_name else in_order.pop(0) for name in wanted]
    return [None if text.upper() == "NULL" else argument(text) for text in texts]


def save(name: str, sql: str) -> Path:
    """Save a query, and return the path of its file. Raises InterfaceError."""
    if not _NAME.fullmatch(name):
        raise InterfaceError(
            f"{name!r}: a query's name can have only letters, digits, - and _",
            advice="Unlike in sqlite3, .save saves a statement. To save the database, use `.backup FILE`.",
        )
    path = file_of(name)
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with open(os.open(path, os.O_CREAT | os.O_WRONLY | os.O_TRUNC, 0o600), "w", encoding="utf-8") as file:
            file.write(sql.rstrip().rstrip(";") + ";\n")
    except OSError as error:
        raise _cannot("write", path, error) from None
    return path


def _cannot(action: str, path: Path, error: OSError) -> InterfaceError:
    return InterfaceError(f"cannot {action} {path}: {reason_of(error)}", advice=directories.how_to_mend(error))
