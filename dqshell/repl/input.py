"""Decide whether Enter at the prompt runs the input, or begins another line.

`Script` decides where a statement ends, as it does for a file. The prompt adds only input that is never valid SQL: the
words of other shells, and endings like `\\g`. Two more rules apply to lines that are typed and not pasted: a first word
that is not SQL is reported at once, and a command works in the middle of a statement.

    the input                          Enter
    SELECT 1                           begins another line
    SELECT 1;   or   SELECT 1 \\g       runs the statement
    SELECT 1 \\gset                     hands it over, and the error says what to type instead
    quit   or   help                   acts as in other shells
    SELEC 1                            reports the unknown word at once, unless the line was pasted
    SELECT 1, and below it .tables     runs the command, unless it was pasted; the statement can be continued
"""

import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import NamedTuple

from ..commands.prompt.other_shells import is_of_mysql
from ..output.asking import YES
from ..sql.script import DotCommand, Item, Script
from ..sql.script import is_complete as is_complete_sql
from ..sqltext.splitter import SplitStatement, UnreadableScript
from ..sqltext.tokens import spans, tokens
from .keywords import VERBS

type IsCommand = Callable[[str], bool]  # whether `.word` is a command, even inside a statement

_LEAVE = frozenset(("exit", "quit", "\\q", ":q"))
_QUIT_COMMAND = re.compile(r"(?:\.q|\.quit?|\.exit?|\\quit)(?:\s+\d+)?\s*")
_HELP = frozenset(("help", "?"))
_ENDING = re.compile(r"\\(?P<command>g|G|gx|watch(?:[ \t]+[\d.]+)?)[;\s]*")
_VERBS = frozenset((*VERBS, "ATTACH", "DETACH"))  # completion does not offer these two, but they are SQL


class EnterRule:
    """Decides whether Enter hands the input over, or begins another line."""

    def __init__(self, is_command: IsCommand) -> None:
        self._is_command = is_command
        self._unfinished: str | None = None  # the last text that needed another line

    def ends_input(self, text: str, is_pasted: bool) -> bool:
        """Whether Enter hands this text over. `is_pasted`: its last line arrived together with another line.

        If the lines above were unfinished at the last Enter, only a semicolon, a backslash or the end of a comment in
        the new line can have completed them.
        """
        above, _, line = text.rpartition("\n")
        # Without this, each line of a long statement would have all lines above it scanned again.
        may_have_ended = above != self._unfinished or any(mark in line for mark in (";", "\\", "*/"))
        if may_have_ended and is_complete(text):
            return True
        if not is_pasted and (unknown_word(text) or interruption(text, self._is_command) or _has_command_behind(text)):
            return True
        self._unfinished = text
        return False


def is_complete(text: str) -> bool:
    """Whether the input can be run, no matter whether it was typed or pasted.

    A command of the mysql client, such as `DESCRIBE t`, counts as complete even without a semicolon.
    """
    if is_quit(text) or asks_for_help(text) or is_yes(text) or backslash_ending(text) is not None:
        return True
    script = _fed(f"{text}\n")
    return is_complete_sql(text) or (script.unfinished is not None and is_of_mysql(script.unfinished.text))


def items_of(text: str) -> list[Item]:
    """The statements and commands that the interpreter will find in this input."""
    return list(_items(Script(), f"{text}\n;"))


def _items(script: Script, text: str) -> Iterator[Item]:
    with suppress(UnreadableScript):  # the interpreter reports it, and runs nothing behind it
        yield from script.feed(text)


def _fed(text: str) -> Script:
    script = Script()
    list(_items(script, text))
    return script


def unknown_word(text: str) -> str:
    """The first word of the last statement, if no SQL statement or command can begin with it; otherwise ""."""
    script = Script()
    items = list(_items(script, f"{text}\n"))
    last = script.unfinished or (items[-1] if items else None)
    if last is None or isinstance(last, DotCommand):
        return ""
    if last.text[0] in ".\\#" or next(tokens(last.text), "") in _VERBS:
        return ""
    word = re.match(r"\w+[^\w\x00-\x7f]?|\S+", last.text)
    return word[0] if word else last.text[0]  # to SQLite, a blank beyond ASCII is a letter


def interruption(text: str, is_command: IsCommand) -> tuple[str, str] | None:
    r"""Separate a command in the last line from the unfinished statement above it, as in `SELECT 1` and `\dt`.

    None if there is no such command, or if the line belongs to a string. `is_command` decides about names like
    `.tables`, which may also be a part of the statement.
    """
    before, _, line = text.rpartition("\n")
    line = line.strip()
    if not before.strip():
        return None
    is_dot_command = line.startswith(".") and is_command(line.split()[0])
    if not (is_dot_command or line.startswith("\\")) or open_quote(before):
        return None
    return (before, line)


def command_in_statement(text: str, is_command: IsCommand) -> tuple[str, str] | None:
    """The `interruption` in input that Enter has handed over, if the statement is to be continued afterwards.

    None means that the input is run as it is. Below the unfinished line `SELECT 1`:

        .tables      the two parts: the command is run, and the statement is kept
        \\g           None, because this ends the statement
        \\g out.txt   the two parts, because an ending with a file is not supported
    """
    parts = interruption(text, is_command)
    if parts is None or not is_complete(text):
        return parts
    statement, command = parts
    # `\g FILE` does not work as an ending. It is treated as a command, so that the unfinished statement is not lost.
    is_kept = command.split()[0] in ("\\g", "\\gx", "\\watch") and backslash_ending(text) is None
    return parts if is_kept and not is_complete(statement) else None


def _has_command_behind(text: str) -> bool:
    r"""Whether the last line has a command of psql behind SQL, as in `SELECT 1 \p`. No further line could mend that."""
    if "\\" not in text.rpartition("\n")[2] or not (items := items_of(text)):
        return False
    sql = items[-1].text if isinstance(items[-1], SplitStatement) else ""
    backslashes = (begin for begin, token, _ in spans(sql) if token == "\\")
    return any(not sql[begin - 1 : begin].strip() and sql[begin + 1 : begin + 2].isalpha() for begin in backslashes)


def open_quote(text: str) -> str:
    """What a line below this text would be a part of: a "string", an "identifier" or a "comment"; or else ""."""
    kind = _fed(f"{text}\n").open
    return kind if kind in ("string", "identifier", "comment") else ""


def how_to_leave_statement(line: str) -> str:
    """A notice on how to discard the unfinished statement, if this line of it looks like a command; otherwise ""."""
    is_command = is_quit(line) or asks_for_help(line) or re.fullmatch(r"\s*[.\\][a-z]+\s*", line)
    if is_command:
        return f"{line.strip()} is now part of the unfinished statement. Ctrl-C discards the statement."
    return ""


def is_quit(text: str) -> bool:
    """Whether this is a word with which one leaves other shells, such as `exit`."""
    return _bare(text) in _LEAVE


def leaves(text: str) -> bool:
    """Whether this input ends the prompt: a word of `is_quit`, or a command such as `.quit`."""
    return is_quit(text) or _QUIT_COMMAND.fullmatch(_bare(text)) is not None


def is_yes(text: str) -> bool:
    """Whether this input is "y" or "yes", which a program may send in advance for a question that is never asked."""
    return text.strip().lower() in YES


def asks_for_help(text: str) -> bool:
    """Whether this is a single line that begins with `help` or `?`, as in other shells. A topic may follow."""
    words = _bare(text).split()
    return bool(words) and words[0] in _HELP and "\n" not in text.strip()


def _bare(text: str) -> str:
    return text.strip().rstrip(";").lower()


class BackslashEnding(NamedTuple):
    r"""Input whose last statement ends with `\g`, `\G`, `\gx` or `\watch`, as in psql and mysql.

    `command` is the one of psql that runs the `statement` in that way. `before` is what precedes the statement.
    """

    before: list[Item]
    statement: str
    command: str


def backslash_ending(text: str) -> BackslashEnding | None:
    """The parts of input with such an ending; None for other input."""
    backslash = text.rfind("\\")
    ending = _ENDING.fullmatch(text, backslash) if backslash > 0 else None
    if ending is None:
        return None
    # The ending counts if a semicolon in its place would end a statement. A semicolon just before it is ignored.
    script = Script()
    before = list(_items(script, text[:backslash].rstrip("; \t")))
    match list(_items(script, ";")):
        case [SplitStatement() as statement]:
            command = "gx" if ending["command"] == "G" else ending["command"]
            return BackslashEnding(before, statement.text, f"\\{command}")
    return None


def as_text(items: list[Item]) -> str:
    """Input that consists of these statements and commands."""
    return "\n".join(item.text if isinstance(item, DotCommand) else f"{item.text};" for item in items)
