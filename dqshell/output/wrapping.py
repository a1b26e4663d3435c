"""Fit messages and small tables into the width of a terminal."""

from __future__ import annotations

import re
from collections.abc import Sequence

from ..system.shell_command import PROGRAMS

Row = tuple[str | int | float, ...]

# These begin the lines that users copy.
_COMMANDS = (
    *(f"  {program} " for program in PROGRAMS),
    "  sudo ",
    "  --via ",
    "  .",
    "  dqshell ",
    "  lxc ",
    "  lxd ",
    "  juju ",
    "  incus ",
    "  microk8s ",
    "  k8s ",
)
# A command within a sentence, up to its end. Quoted words may contain anything.
_WORDS = r"(?:'[^']*'|[^`'])*?(?=`|[.,;] |$)"
# The names of other programs may be ordinary words, so they count only where a command can begin.
_KNOWN_PROGRAM = rf"(?:^|(?<=`)|(?<=: ))(?:sudo|{'|'.join(PROGRAMS)})"
_ANY_PROGRAM = r"(?:(?<=Run: )|(?<=, run: )|(?<=and run: )|(?<=[Rr]un `))[\w/]+"
_SUDO_DQSHELL = r"\bsudo (?:-u \S+ |\S+=\S* )*\S*dqshell"
_COMMAND = rf"(?:\bdqshell|(?P<other>{_SUDO_DQSHELL}|{_KNOWN_PROGRAM}|{_ANY_PROGRAM})) {_WORDS}"
# A sentence that ends with a command in backticks, or with the place to run it.
_QUOTED_COMMAND = r"(?<=\b[Rr]un) `(?P<command>[^`]+)`(?P<place> here| there| on its machine|)(?:\. |\.?$)"
# The colon before a command or a dot-command at the end of a text. A sentence would end with a full stop.
_FINAL_COMMAND = rf": (?=(?:{'|'.join(re.escape(start.lstrip()) for start in _COMMANDS)})(?!.*\. [A-Z]).*[^.:]$)"
# The continuation of these lines is indented: messages, items of a list, and what is indented itself.
_LABEL = r"[a-z ]+: |\d+\. |\[|-| "
_GLUE = "\0"  # stands for a blank at which no line may end; a text for a terminal has no NUL


def between_words(text: str, width: int) -> str:
    """Break the long lines of a message between words. Columns, and commands to copy, stay as they are.

    The commands of a hint get lines of their own.
    """
    lines: list[str] = []
    text = re.sub(r"(?m)(?<=^hint: ).*", lambda hint: with_commands_apart(hint[0]), text)
    for line in text.split("\n"):
        has_columns = "  " in line.strip()
        if len(line) < width or has_columns or line.startswith(_COMMANDS):
            lines.append(line)
            continue
        from textwrap import wrap

        is_paragraph = line.endswith((".", ":")) and not re.match(_LABEL, line)
        indent = "" if is_paragraph else line[: len(line) - len(line.lstrip())] + "  "
        glued = re.sub(_COMMAND, _glued, line)
        parts = wrap(glued, width - 1, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False)
        lines += [part.replace(_GLUE, " ") for part in parts]
    return "\n".join(lines)


def with_commands_apart(advice: str) -> str:
    """The advice for a terminal: a command that ends a sentence gets a line of its own."""
    advice = re.sub(_FINAL_COMMAND, ":\n  ", advice, count=1)
    return re.sub(_QUOTED_COMMAND, r" this\g<place>:\n  \g<command>\n", advice).rstrip()


def _glued(command: re.Match[str]) -> str:
    """Keep a command and its options on one line. Pasted without them, it could go to another cluster."""
    may_be_a_sentence = not command["other"] and " -" not in command[0]
    return command[0] if may_be_a_sentence else command[0].replace(" ", _GLUE)


def fitted(names: Sequence[str], rows: Sequence[Row], width: int) -> tuple[list[str], list[Row], list[str]]:
    """The columns and rows of a table of at most this width, and lines to show below it.

    Empty columns are left out first. Then the widest columns move below the table, with each value after the address or
    first cell of its row.
    """
    names = list(names)
    columns = [list(column) for column in zip(*rows, strict=True)]
    below: list[str] = []
    while len(names) > 1 and columns:
        widths = [
            max(len(name), *(len(str(cell)) for cell in column)) for name, column in zip(names, columns, strict=True)
        ]
        if sum(widths) + 3 * len(widths) + 1 <= width:  # with the lines of the table
            break
        dropped = next((index for index, column in enumerate(columns) if not any(column)), None)
        if dropped is None:
            dropped = widths.index(max(widths[1:]), 1)  # the first column always stays
            labels = columns[0]
            if "address" in names[:dropped]:
                labels = columns[names.index("address")]
            below += [f"{label!s}: {cell!s}" for label, cell in zip(labels, columns[dropped], strict=True) if cell]
        del names[dropped], columns[dropped]
    return names, list(zip(*columns, strict=True)), below
