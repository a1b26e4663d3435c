"""Interpret typed input: is it complete, and how should it be run?"""

from __future__ import annotations

import re
from collections.abc import Callable

from ..sql.script import is_complete as is_complete_sql
from ..sqltext.splitter import Splitter
from ..sqltext.tokens import read_tokens, tokens
from .keywords import VERBS

_LEAVE = frozenset(("exit", "quit", "\\q", ":q"))
_HELP = frozenset(("help", "?"))
_PHRASES = frozenset(("SHOW", "USE", "DESC", "DESCRIBE"))  # how MySQL's phrases begin
_ENDING = r"(?s)(?P<sql>.*\S)\s*\\(?:(?P<go>g)|(?P<vertical>G|gx)|watch(?:\s+(?P<seconds>[\d.]+))?)[;\s]*"
_VERBS = frozenset((*VERBS, "ATTACH", "DETACH"))


def is_complete(text: str) -> bool:
    """Whether the input can be run, or needs more lines."""
    is_of_other_shell = is_quit(text) or asks_for_help(text) or is_of_psql(text)
    return is_of_other_shell or ended(text) is not None or is_complete_sql(text)


def unknown_word(text: str) -> str:
    """How the last statement begins, if no statement can begin so; "" otherwise."""
    splitter = Splitter()
    complete = splitter.feed(f"{text}\n")
    statement = splitter.unfinished
    if statement is None and complete:
        statement = complete[-1]
    if statement is None:
        return ""
    if statement.text[0] in ".\\#" or next(tokens(statement.text), "") in _VERBS:
        return ""
    return re.match(r"\w+|\S+", statement.text)[0]  # type: ignore[index]  # always matches


def cannot_go_on(text: str, more_follows: bool = False) -> bool:
    """Whether the last statement begins as no SQL does, so that it can be answered without waiting for a semicolon.

    If `more_follows`, this may be the first line of a pasted statement with a mistake. Its other lines must not run by
    themselves.
    """
    word = unknown_word(text)
    return bool(word) and (not more_follows or len(text.split()) == 1 or word.upper() in _PHRASES)


def interruption(text: str, is_command: Callable[[str], bool]) -> tuple[str, str] | None:
    r"""Separate a command in the last line from the unfinished statement above it, as in `SELECT 1` and `\dt`.

    None if there is no such command, or if the line belongs to a string. `is_command` decides about names like
    `.tables`, which may also be a part of the statement.
    """
    before, _, line = text.rpartition("\n")
    line = line.strip()
    if not before.strip():
        return None
    is_dot_command = line.startswith(".") and is_command(line.split()[0])
    if not (is_dot_command or is_of_psql(line)):
        return None
    splitter = Splitter()
    splitter.feed(f"{before}\n")
    if splitter.open in ("string", "identifier", "comment"):
        return None
    return (before, line)


def misplaced(line: str) -> str:
    """How to leave the statement, for somebody who probably wanted to by typing this line; "" otherwise."""
    is_command = is_quit(line) or asks_for_help(line) or re.fullmatch(r"\s*[.\\][a-z]+\s*", line)
    if is_command:
        return f"{line.strip()} is now part of the statement. Ctrl-C discards the statement."
    return ""


def is_quit(text: str) -> bool:
    """Whether this word ends other shells."""
    return _bare(text) in _LEAVE


def asks_for_help(text: str) -> bool:
    """Whether this shows the help of other shells, perhaps about a command or a statement."""
    words = _bare(text).split()
    return bool(words) and words[0] in _HELP and "\n" not in text.strip()


def _bare(text: str) -> str:
    return text.strip().rstrip(";").lower()


def is_of_psql(text: str) -> bool:
    """Whether this is one of psql's commands, which no statement resembles."""
    return text.lstrip().startswith("\\")


def has_many_statements(text: str) -> bool:
    """Whether this is a pasted script rather than one statement."""
    return len(Splitter().feed(text)) > 1


def ended(text: str) -> tuple[str, bool] | None:
    r"""What to run for input that ends with `\g`, `\G` or `\gx`, or with `\watch` and seconds, as in psql and mysql.

    Also returns whether to show one column per line. None for other input.
    """
    ending = re.fullmatch(_ENDING, text)
    if ending is None or is_of_psql(text):
        return None
    sql = ending["sql"]
    if not Splitter().feed(f"{sql};"):  # the backslash is in a string or a comment
        return None
    if ending["go"] or ending["vertical"]:
        return f"{sql};", bool(ending["vertical"])
    # A dot-command has one line. So comments are left out, and a text with several lines cannot be a part of it.
    words = read_tokens(sql)
    if any("\n" in word for word in words):
        return None
    one_line = ""
    for word in words:
        if word.is_apart:
            one_line += " "
        one_line += word
    seconds = ending["seconds"] or "2"  # as in psql
    return f".watch {seconds} {one_line.lstrip()}", False
