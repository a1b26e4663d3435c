"""Read one config.toml, check it against setting_keys.py, and report every problem with its line.

    [clusters.prod]
    servers = ["10.0.0.1:9001", "10.0.0.2:9001"]
    timout = 10

This gives the cluster `prod` its servers, and the problem "line 3: unknown key 'timout': did you mean timeout?".
Problems are collected, not raised, so that `dqshell config check` can show all of them. The other sections are [shell]
and [queries]. Python's TOML parser tells no positions, so `lines` finds the line of each key.
"""

import os
import re
import tomllib
from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import Any

from ..errors.classes import ConfigurationError, reason_of
from ..shell_command import shell_command
from ..system import small_files
from ..system.interrupts import raise_if_interrupted
from ..wording import similar
from .setting_keys import CLUSTER, SHELL, Setting, SettingKey, from_directory

# What is wrong, and its place. A place is a line number, or the full name of a key: ("clusters", "prod", "timeout").
type Problem = tuple[str, tuple[str, ...] | int]

# Strings, comments, punctuation and line ends in TOML. Up to two more quotes may precede those that end a long string.
# A string without an end matches, too, because a new search from each of its quotes would take quadratic time.
_TOKEN = (
    r'''"""(?:[^"\\]|\\(?s:.)|"(?!""))*"{0,5}|"(?:[^"\\\n]|\\.)*"?|'''
    r"""'''(?s:.*?)(?:'{3,5}|\Z)|'[^'\n]*'?|#[^\n]*|[\[\]{}.,=\n]"""
)
_MAX_LEVELS = 16  # the parts of a key, and the brackets around a value; no setting needs more than a few
_COMMAND_LINE = r"(?m)^\s*(?:\.(?![0-9])|\\)"  # a line that may be a dot-command, or one of psql's
_SECTIONS = ("clusters", "shell", "queries")


class ConfigFile:
    """A parsed config.toml: the settings that are valid, and the problems of the others."""

    def __init__(self, path: str, text: str) -> None:
        self.path = path
        self._text = text
        self.clusters: dict[str, dict[str, Setting]] = {}  # by name
        self.shell: dict[str, Setting] = {}
        self.queries: dict[str, str] = {}  # SQL by name
        self.problems = list(self._parse())

    def where(self, *place: str) -> str:
        """The file's path, and the line of a setting, as in `where("clusters", "prod", "timeout")`."""
        return f"{self.path}, line {self._lines.get(place, 1)}"

    def check(self) -> None:
        """Raise ConfigurationError if there are problems."""
        if not self.problems:
            return
        check = shell_command("dqshell", "config", "check")
        raise ConfigurationError(
            self.messages()[0],
            advice=f"`{check}` shows all mistakes. To run without the file, set DQSHELL_CONFIG to an empty value.",
        )

    def messages(self) -> list[str]:
        """All problems, in the order of their lines."""
        numbered = []
        for text, place in self.problems:
            line = place if isinstance(place, int) else self._lines.get(place, 1)
            numbered.append((line, text))
        return [f"{self.path}, line {line}: {text}" for line, text in sorted(numbered)]

    def drop_commands(self) -> bool:
        """Drop `startup`, `pager` and queries with dot-commands, which can run programs. True if there were any."""
        tables = [self.shell, *self.clusters.values()]
        dropped = [table.pop(key) for table in tables for key in ("startup", "pager") if table.get(key)]
        plain = {name: text for name, text in self.queries.items() if not re.search(_COMMAND_LINE, text)}
        has_commands = plain != self.queries
        self.queries = plain
        return bool(dropped) or has_commands

    @cached_property
    def _lines(self) -> Mapping[tuple[str, ...], int]:
        return lines(self._text)

    def _parse(self) -> Iterator[Problem]:
        """Store all valid settings, and yield a problem for each other one."""
        if too_deep := _too_deep(self._text):
            yield too_deep
            return
        try:
            document = tomllib.loads(self._text)
        except tomllib.TOMLDecodeError as error:
            yield error.msg[:1].lower() + error.msg[1:], error.lineno
            return
        except ValueError:
            yield "a number has too many digits", 1
            return
        sections: dict[str, Mapping[str, object]] = {name: {} for name in _SECTIONS}
        for section, value in document.items():
            if section not in _SECTIONS:
                yield _unknown_name("section", section, _SECTIONS), (section,)
            elif not isinstance(value, dict):
                yield f"{section!r} is a section: expected [{section}]", (section,)
            else:
                sections[section] = value
        yield from self._parse_clusters(sections["clusters"])
        yield from _parse_table(sections["shell"], SHELL, ("shell",), self.shell)
        for name, sql in sections["queries"].items():
            if isinstance(sql, str):
                self.queries[name] = sql
            else:
                yield f"query {name!r}: expected SQL as text, not {_describe_value(sql)}", ("queries", name)

    def _parse_clusters(self, clusters: Mapping[str, object]) -> Iterator[Problem]:
        for name, table in clusters.items():
            place = ("clusters", name)
            if not isinstance(table, dict):
                yield f"{name!r} is where a cluster is expected: [clusters.NAME]", place
                continue
            cluster = self.clusters[name] = {}
            yield from _parse_table(table, CLUSTER, place, cluster)
            # Relative paths begin at the file, wherever the program is run.
            cluster.update(from_directory(os.path.dirname(self.path), cluster))


def read(path: str) -> ConfigFile:
    """Read the file as far as it is valid; see `problems`. Raises ConfigurationError if it cannot be read."""
    try:
        return ConfigFile(path, small_files.read(path).decode("utf-8-sig").replace("\r\n", "\n"))
    except OSError as error:
        advice = "Try sudo, or ask its owner for access." if isinstance(error, PermissionError) else None
        raise ConfigurationError(
            f"cannot read the configuration file {path}: {reason_of(error)}", advice=advice
        ) from None
    except UnicodeDecodeError as error:
        file = ConfigFile(path, "")
        file.problems.append(("not UTF-8", error.object.count(b"\n", 0, error.start) + 1))
        return file


def _too_deep(text: str) -> Problem | None:
    """The first key or value with too many levels. tomllib would need minutes for it, or run out of stack."""
    parts, depth = 1, 0
    for token in re.finditer(_TOKEN, text):
        if token[0] == ".":
            parts += 1
        elif token[0] in (",", "=", "\n"):
            parts = 1
        elif token[0] in ("[", "{"):
            depth += 1
        elif token[0] in ("]", "}"):
            depth -= 1
        if max(parts, depth) > _MAX_LEVELS:
            line = text.count("\n", 0, token.start()) + 1
            if parts > _MAX_LEVELS:
                return f"a key has more than {_MAX_LEVELS} parts", line
            return f"a value is nested more than {_MAX_LEVELS} levels deep", line
    return None


def lines(text: str) -> dict[tuple[str, ...], int]:
    """Map the full name of each table and key in a valid TOML document to its line, counted from 1.

    tomllib tells no positions. So each header and setting is parsed by itself, which gives its names.
    """
    numbers: dict[tuple[str, ...], int] = {}
    table: tuple[str, ...] = ()
    for number, piece in _pieces(text):
        raise_if_interrupted()  # a file may have very many lines
        is_header = piece.lstrip().startswith("[")
        if is_header:
            table = ()
        paths = list(_key_paths(tomllib.loads(piece), table))
        for path in paths:
            numbers.setdefault(path, number)
        if is_header:
            table = paths[-1]
    return numbers


def _pieces(text: str) -> Iterator[tuple[int, str]]:
    """The headers and settings of a valid TOML document, each with its first line. One may span several lines."""
    begin, line, depth = 0, 1, 0
    for token in re.finditer(_TOKEN, text):
        if token[0] in ("[", "{"):
            depth += 1
        elif token[0] in ("]", "}"):
            depth -= 1
        # Inside brackets, a value goes on in the next line.
        elif token[0] == "\n" and not depth:
            piece = text[begin : token.end()]
            yield line, piece
            begin = token.end()
            line += piece.count("\n")
    yield line, text[begin:]


def _key_paths(table: Mapping[str, Any], above: tuple[str, ...]) -> Iterator[tuple[str, ...]]:
    """The full name of each key and nested table in a table, whose own name is `above`."""
    for name, value in table.items():
        yield (*above, name)
        if isinstance(value, dict):
            yield from _key_paths(value, (*above, name))


def _parse_table(
    table: Mapping[str, object], keys: Mapping[str, SettingKey], place: tuple[str, ...], into: dict[str, Setting]
) -> Iterator[Problem]:
    """Put the valid settings of a table `into` a dictionary, and yield a problem for each other one."""
    for name, value in table.items():
        if name not in keys:
            yield _unknown_name("key", name, keys), (*place, name)
            continue
        try:
            into[name] = keys[name].kind.check(value)
        except ValueError as error:
            yield f"{name}: expected {error}, not {_describe_value(value)}", (*place, name)


def _unknown_name(kind: str, name: str, known: Mapping[str, object] | tuple[str, ...]) -> str:
    if close := similar(name, known):
        return f"unknown {kind} {_describe_value(name)}: did you mean {close[0]}?"
    return f"unknown {kind} {_describe_value(name)} (there are: {', '.join(known)})"


def _describe_value(value: object) -> str:
    """A value for a message. Long or structured values are shown only by their type."""
    if isinstance(value, dict):
        return "a section"
    if isinstance(value, list):
        return "a list"
    if isinstance(value, bool):
        return str(value).lower()  # as TOML writes it
    if isinstance(value, int) and value.bit_length() > 128:  # Python refuses to write thousands of digits
        return "a huge number"
    text = repr(value) if isinstance(value, str) else str(value)
    if len(text) > 40:
        return f"{text[:37]}..."
    return text
