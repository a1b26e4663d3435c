"""Explain exit codes, and the codes of servers' failures."""

from __future__ import annotations

from collections.abc import Iterator
from inspect import getdoc

import click

from ...errors import EXIT_CODE_MEANINGS, ExitCode, InterfaceError, known_codes, meanings_of
from ...errors.server_codes import name_of
from ..framework import parsing
from ..framework.call import Call
from ..framework.parsing import Kind


@click.command(cls=parsing.Command)
@click.argument("code", type=Kind("CODE"), required=False)
def errors(call: Call, code: str | None = None) -> None:
    """Explain CODE: an exit code of dqshell, or the code of a server's failure. Without CODE, list all.

    Examples:
      dqshell errors 5
      dqshell errors 10506
    """
    console = call.console
    if code is None:
        console.line("Exit codes of dqshell:")
        for exit_code, meaning in EXIT_CODE_MEANINGS.items():
            console.line(f"  {int(exit_code):>5}  {meaning}")
        console.line("")
        console.line("Codes of server failures (`dqshell errors CODE` explains one):")
        for number in known_codes():
            first = next(iter(meanings_of(number)))
            summary = (getdoc(first) or "").partition("\n")[0]
            console.line(f"  {number:>5}  {name_of(number)}: {summary}")
        return
    if not code.isdecimal():
        raise InterfaceError(f"{code!r} is not a code", advice="Codes are numbers; `dqshell errors` lists them.")
    paragraphs = list(_explanations(int(code)))
    if not paragraphs:
        raise InterfaceError(f"{code} is neither an exit code nor a code that servers send")
    console.line("\n\n".join(paragraphs))


def _explanations(code: int) -> Iterator[str]:
    """A paragraph for each meaning of a number: as an exit code, and as the code of a server's failure."""
    if code in EXIT_CODE_MEANINGS:
        yield f"exit code {code}: {EXIT_CODE_MEANINGS[ExitCode(code)]}"
    if not name_of(code):
        return
    for kind, condition in meanings_of(code).items():
        title = f"code {code} from a server ({name_of(code)})"
        if condition:
            title += f", {condition}"
        lines = [f"{title}:"]
        lines += [f"  {line}" for line in (getdoc(kind) or "").splitlines() if line]
        lines.append(f"  statement: {kind.outcome.value}; exit code {int(kind.exit_code)}; class {kind.__name__}")
        if kind.advice:
            lines.append(f"  what to do: {kind.advice}")
        yield "\n".join(lines)
