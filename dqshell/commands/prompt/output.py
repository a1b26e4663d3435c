"""Dot-commands that choose how results look."""

from __future__ import annotations

from functools import partial

from ...errors import InterfaceError
from ..framework.dot_command import Shell, dot_command, on_off
from ..framework.options import OF_MODES

_output = partial(dot_command, "Output", offline=True, sets=True)


@_output("mode [MODE] [TABLE]", options=OF_MODES)
def _mode(shell: Shell, name: str | None = None, table: str = "table", **options: object) -> None:
    """How results look: table, list, csv, json, and others.

    TABLE is for insert mode. Options are --wrap N, --wordwrap on|off, --ww, --quote, --noquote and --exact-widths and
    --numbers right for tables, --big-ints text for JSON, csv and tsv, --blobs hex|base64|text, --formulas text for csv
    and tsv, --lf for csv without carriage returns, and --null TEXT. On the command line, -f takes all of it as one
    argument.

    Examples:
      .mode box --wrap 20
      .mode json --big-ints text
      .mode csv --null NULL
      .mode insert people
    """
    settings = shell.console.settings
    if name is None and not options:
        shell.console.line(f"current output mode: {settings}")
        return
    if name is None:
        name = settings.mode
    settings.set_mode(name, table, options)


@_output("width [NUMBER...]")
def _width(shell: Shell, *widths: str) -> None:
    """Widths of a table's columns, in characters.

    0 stands for as wide as needed, a negative width aligns to the right; without numbers, all are forgotten.

    Examples:
      .width 10 -5 0
    """
    for text in widths:
        digits = text.removeprefix("-")
        if not (digits.isascii() and digits.isdigit()) or len(digits) > 6:
            raise InterfaceError(f"{text!r}: expected a number")
    shell.console.settings.widths = list(map(int, widths))


@_output("headers on|off")
def _headers(shell: Shell, flag: str) -> None:
    """Show column names, or not."""
    shell.console.settings.headers = on_off(flag)


@_output("nullvalue TEXT")
def _nullvalue(shell: Shell, text: str) -> None:
    """What to show for NULL."""
    shell.console.settings.nullvalue = text


@_output("separator COLUMN [ROW]")
def _separator(shell: Shell, column: str, row: str | None = None) -> None:
    """What to put between columns, and between rows."""
    shell.console.settings.separator = column
    if row is not None:
        shell.console.settings.row_separator = row
