"""Explain exit codes, and the codes of servers' failures, for `dqshell errors`.

One number can have several meanings: 5 is one of our exit codes, and also SQLite's code for a locked database. The
explanation of a server's code is the docstring of the class in errors/ that dqshell raises for it.
"""

from collections.abc import Iterable, Iterator
from inspect import getdoc

import click

from ...errors import InterfaceError
from ...errors.code_names import name_of
from ...errors.server_codes import known_codes, meanings_of
from ...output.wrapping import wrapped
from ..framework import parsing
from ..framework.call import Call
from ..framework.help import ALL_EXIT_CODES
from ..framework.options import message_options, output_options
from ..framework.parsing import ValueKind
from ..framework.result import CommandResult

_COLUMNS = ("code", "source", "name", "condition", "meaning", "outcome", "exit_code", "advice")


@click.command(cls=parsing.Command)
@click.argument("code", type=ValueKind("CODE"), required=False)
@output_options
@message_options
def errors(call: Call, code: str | None = None) -> CommandResult:
    """Explain CODE, which is an exit code of dqshell, or an error code of SQLite or dqlite. Without CODE, list all
    codes.

    Examples:
      dqshell errors 5
      dqshell errors 10506
    """
    if code is None:
        return CommandResult.table(_COLUMNS, _rows(ALL_EXIT_CODES, known_codes()), _lines(call, _overview()))
    if not code.isdecimal():
        raise InterfaceError(
            f"{code!r} is not a code", advice="A code has only digits. `dqshell errors` lists all codes."
        )
    lines = _lines(call, _explanations(int(code)))
    if not lines:
        raise InterfaceError(f"{code} is neither an exit code nor a code that servers send")
    return CommandResult.table(_COLUMNS, _rows([int(code)], [int(code)]), lines[:-1])


def _lines(call: Call, parts: Iterable[tuple[str, str]]) -> list[str]:
    """Each text after its margin. A terminal gets it wrapped, except for a command on a line of its own."""
    lines = []
    for margin, text in parts:
        for line in text.split("\n"):
            if call.console.on_terminal and line[:1].strip():
                lines += wrapped(line, call.environment.width, margin, " " * len(margin))
            else:
                lines.append(margin + line)
    return lines


def _overview() -> Iterator[tuple[str, str]]:
    yield "", "Exit codes of dqshell:"
    for exit_code, meaning in ALL_EXIT_CODES.items():
        yield f"  {exit_code:>5}  ", meaning
    yield "", "\nCodes of server failures (`dqshell errors CODE` explains one):"
    for number in known_codes():
        summary = _summary(next(iter(meanings_of(number)))) if number else "The request had no SQL to run."
        yield f"  {number:>5}  ", f"{name_of(number)}: {summary}"


def _summary(kind: type) -> str:
    return (getdoc(kind) or "").partition("\n")[0]


def _rows(exit_codes: Iterable[int], server_codes: Iterable[int]) -> Iterator[tuple[object, ...]]:
    """A row for each meaning that these numbers have."""
    for code in exit_codes:
        if code in ALL_EXIT_CODES:
            yield code, "dqshell", None, None, ALL_EXIT_CODES[code], None, code, None
    for code in filter(name_of, server_codes):
        for kind, condition in meanings_of(code).items():
            effects = kind.outcome.value, int(kind.exit_code), kind("").advice or None
            yield code, "server", name_of(code), condition or None, _summary(kind), *effects


def _explanations(code: int) -> Iterator[tuple[str, str]]:
    """A paragraph and an empty line for each meaning of a number: as an exit code, and as the code of a server."""
    if code in ALL_EXIT_CODES:
        yield "", f"exit code {code}: {ALL_EXIT_CODES[code]}\n"
    if not name_of(code):
        return
    for kind, condition in meanings_of(code).items():
        title = f"code {code} from a server ({name_of(code)})"
        if condition:
            title += f", {condition}"
        yield "", f"{title}:"
        if condition:
            yield "  ", "In this case, the code does not have its usual meaning."
        yield "  ", (getdoc(kind) or "").replace("\n\n", "\n")
        yield "  ", f"statement: {kind.outcome.value}; exit code {int(kind.exit_code)}; class {kind.__name__}"
        if advice := kind("").advice:
            yield "  ", f"what to do: {advice}"
        yield "", ""
