"""Dot-commands that choose how results look."""

from functools import partial

from ...errors import InterfaceError
from ..framework.dot_command import Shell, dot_command, on_off
from ..framework.options import OF_MODES

_output = partial(dot_command, "Output", offline=True)


@_output("mode [MODE] [TABLE]", short="m", options=OF_MODES)
def _mode(shell: Shell, name: str | None = None, table: str = "table", **options: object) -> None:
    """Choose the format of results.

    MODE is the name of a format; `.help formats` lists them. TABLE is needed only for the format insert, where it names
    the table in the INSERT statements.

    To choose a format on the command line, give the format and its options to -f as one argument, as in
    `-f 'box --wrap 20'`.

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

    Give one NUMBER of characters for each column. With 0, the column is as wide as it needs to be. A negative number
    aligns the column to the right. To make all widths automatic again, type .width alone.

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
    """Show or hide the column names.

    Examples:
      .headers on
    """
    shell.console.settings.headers = on_off(flag)


@_output("nullvalue TEXT", short="nu")
def _nullvalue(shell: Shell, text: str) -> None:
    """Set the text that stands for NULL.

    Examples:
      .nullvalue (none)
    """
    shell.console.settings.nullvalue = text


@_output("separator COLUMN [ROW]", short="sep")
def _separator(shell: Shell, column: str, row: str | None = None) -> None:
    """Set the separators of columns and rows.

    COLUMN is the text between two values, and ROW is the text at the end of each row. They apply to formats such as
    list and csv.

    Examples:
      .separator ;
    """
    shell.console.settings.separator = column
    if row is not None:
        shell.console.settings.row_separator = row
