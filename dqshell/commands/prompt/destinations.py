"""Dot-commands that choose where results go, and what is said about statements.

`shell.position` records how far the input has come (`InputPosition` in dqshell/sql/position.py). The commands add to it
what the interpreter needs if the script stops, so that it can say what was done, and where to resume.
"""

import os
from collections.abc import Sequence
from functools import partial
lazy from tempfile import mkstemp

from ...errors import InterfaceError, Refused
from ...output.output_file import OutputFile
from ...render.format_settings import Settings
from ..framework.dot_command import Shell, dot_command, on_off

_ITEMS_FOR_ONE_RESULT = 2  # items of the input for which a file stays open: the command that opens it, and the next one
_BYTE_ORDER_MARK = "\ufeff"  # by which spreadsheets know UTF-8

_data = partial(dot_command, "Data")
_output = partial(dot_command, "Output")

_BOM_OPTION = {"--bom": "begin the file with a byte order mark, by which spreadsheets recognize UTF-8"}


@_data("output [FILE...]", short="ou", options=_BOM_OPTION, offline=True)
def _send_output(shell: Shell, *words: str, bom: bool = False) -> None:
    """Send results to a file, or to stdout again.

    To send the results to a shell command, give |COMMAND and its arguments in place of FILE. To return to standard
    output, type .output alone, or give -, off or stdout as FILE.

    Examples:
      .output people.txt
      .output |gzip > people.txt.gz
      .output
    """
    _redirect(shell, words, bom, lasts=None)


@_data("once FILE...", short="on", options=_BOM_OPTION, offline=True)
def _once(shell: Shell, *words: str, bom: bool = False) -> None:
    """Send the next result to a file.

    To send the result to a shell command, give |COMMAND and its arguments in place of FILE. The result has the current
    format, so for a CSV file, first type `.mode csv --null ''`.

    Examples:
      .once people.txt
      .once |grep Ada
    """
    _redirect(shell, words, bom, _ITEMS_FOR_ONE_RESULT)


def _redirect(shell: Shell, words: Sequence[str], bom: bool, lasts: int | None) -> None:
    """Send results to the file or command in `words`, for `lasts` items of the input or from now on."""
    path = destination(words)
    send_results(shell, path, lasts)
    if bom and path:
        shell.console.write(_BYTE_ORDER_MARK)


def destination(words: Sequence[str]) -> str:
    """The file or |COMMAND that the words of .output name; "" for stdout. Raises InterfaceError."""
    path = " ".join(words)
    if len(words) > 1 and not path.startswith("|"):
        raise InterfaceError(f"unexpected {words[1]!r} after {words[0]}")
    if path == "stderr":
        raise InterfaceError("results cannot go to stderr, which is for messages")
    return "" if path in ("-", "stdout", "off") else path


def send_results(
    shell: Shell, path: str, lasts: int | None = None, adds: bool = False, settings: Settings | None = None
) -> None:
    """Close the present output, and open the file or |COMMAND in `path`, or stdout for "".

    `lasts`: close it again after so many items of the input, which are statements and dot-commands. `adds`: append to
    the file. `settings`: a format for this file alone.
    """
    shell.console.send_to(None)
    if path:
        output = OutputFile(path, lasts, adds, settings)
        shell.position.outputs.append(output)  # to find out later whether a resumed script would write to it twice
        shell.console.send_to(output)


@_data("excel [FILE]", short="exc", offline=True)
def _excel(shell: Shell, path: str = "") -> None:
    """Write the next result for a spreadsheet.

    If FILE ends in .xlsx, dqshell writes a workbook, in which texts stay texts, and long numbers keep all their digits.
    Any other FILE is written as CSV with a byte order mark. Without FILE, dqshell makes a temporary file, and tells you
    its name.

    Examples:
      .excel people.xlsx
    """
    if path == "-":
        raise InterfaceError(".excel writes a file, not standard output", advice="Name a file, or use `.mode csv`.")
    if not path:
        descriptor, path = mkstemp(".xlsx", "dqshell-")
        os.close(descriptor)
        shell.console.notice(f"the next result goes to {path}")
    settings = Settings("csv")
    settings.headers = settings.big_integers_as_text = settings.lossless = True
    settings.mark_formulas()
    if path.lower().endswith(".xlsx"):
        settings.mode = "xlsx"
    send_results(shell, path, _ITEMS_FOR_ONE_RESULT, settings=settings)
    if settings.mode == "csv":
        shell.console.write(_BYTE_ORDER_MARK)


@_output("echo on|off", short="ec", offline=True)
def _echo(shell: Shell, flag: str) -> None:
    """Print each statement and command before it runs.

    Examples:
      .echo on
    """
    shell.options.echo = on_off(flag)


@_output("timer on|off", offline=True)
def _timer(shell: Shell, flag: str) -> None:
    """Show how long each statement took.

    Examples:
      .timer on
    """
    shell.options.timer = on_off(flag)


@_output("eqp on|off", short="eq", offline=True)
def _eqp(shell: Shell, flag: str) -> None:
    """Show the query plan before each statement.

    The plan marks each full scan of a large table. Such scans matter because a node with an old release of dqlite
    answers no other request during a scan, and may lose the leadership.

    Examples:
      .eqp on
    """
    shell.options.plans = on_off(flag)


@_output("changes on|off", short="ch", offline=True)
def _changes(shell: Shell, flag: str) -> None:
    """Show how many rows each statement changed.

    Examples:
      .changes on
    """
    options = shell.options
    options.changes = on_off(flag)
    # dqshell counts the changed rows itself, except for statements of a script that it sends together in one request.
    # After such a batch, `is_behind` is true, and the counts must be fetched from the server.
    if not (options.changes and options.is_behind):
        return
    try:
        [(changed, total)] = shell.session.run("SELECT changes(), total_changes()").fetchall()
    except Refused:
        shell.console.notice("the counts begin at 0, because the server no longer has the right ones")
        changed = total = 0
    options.count(int(changed), int(total))  # type: ignore[arg-type]


@_output("log FILE|off", short="lo", offline=True)
def _log(shell: Shell, file: str) -> None:
    """Append notices, warnings and errors to FILE.

    Examples:
      .log messages.log
      .log off
    """
    if file in ("-", "stdout"):
        shell.console.warning("messages stay on standard error, because standard output is only for results")
    if file in ("off", "-", "stdout", "stderr"):
        file = ""
    shell.console.log_to(file)
