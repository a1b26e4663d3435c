"""Dot-commands that choose how results look."""

from __future__ import annotations

from functools import partial

from ...errors import InterfaceError
from ..framework.dot_command import Shell, dot_command, on_off
from ..framework.options import OF_MODES

_output = partial(dot_command, "Output", offline=True)


@_output("mode [MODE] [TABLE]", short="m", options=OF_MODES)
def _mode(shell: Shell, name: str | None = None, table: str = "table", **options: object) -> None:
    """Choose the format of results.

    `.help formats` lists the formats. TABLE is the table's name for the format insert. On the command line, -f takes
    the format and its options as one argument.

    Options for tables: --wrap N, --wordwrap on|off, --ww, --quote, --noquote, --exact-widths, --numbers right.

    Options for programs that read the result: --big-ints text (JSON, csv and tsv), --formulas text (csv and tsv), --lf
    (csv without carriage returns), --blobs hex|base64|text, --null TEXT.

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


@_output("width [NUMBER...]", short="wi")
def _width(shell: Shell, *widths: str) -> None:
    """Set the widths of a table's columns.

    Give one number of characters for each column. 0 means as wide as needed, and a negative width aligns the column to
    the right. Without numbers, all widths are automatic again.

    Examples:
      .width 10 -5 0
    """
    for text in widths:
        digits = text.removeprefix("-")
        if not (digits.isascii() and digits.isdigit()) or len(digits) > 6:
            raise InterfaceError(f"{text!r}: expected a number")
    shell.console.settings.widths = list(map(int, widths))


@_output("headers on|off", short="head")
def _headers(shell: Shell, flag: str) -> None:
    """Show or hide the column names."""
    shell.console.settings.headers = on_off(flag)


@_output("nullvalue TEXT", short="nu")
def _nullvalue(shell: Shell, text: str) -> None:
    """Set the text that stands for NULL."""
    shell.console.settings.nullvalue = text


@_output("separator COLUMN [ROW]", short="sep")
def _separator(shell: Shell, column: str, row: str | None = None) -> None:
    """Set the separators of columns and rows."""
    shell.console.settings.separator = column
    if row is not None:
        shell.console.settings.row_separator = row
