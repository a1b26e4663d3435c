r"""Change the look of results as psql's commands do, such as \x, \a and \t. psql.py declares the commands.

psql begins with aligned tables that have a header, even in a pipe, where dqshell begins with bare rows. A script that
types \a and \t wants bare rows. So the first use of each switches it on, whatever dqshell has begun with.
"""

from ...errors import InterfaceError
from ..framework.dot_command import Shell, on_off
from ..framework.words import on_or_off
from .psql_lists import tell
from .psql_words import plain

_MODES = {"aligned": "table", "unaligned": "list", "wrapped": "auto", "latex-longtable": "latex_longtable"}
_ALWAYS_WITH_HEADER = ("auto", "table", "box", "markdown")


def set_format(shell: Shell, name: str) -> None:
    """Choose a format by psql's name or ours. As in psql, the separators and the choice of bare rows stay."""
    settings = shell.console.settings
    mode = next((ours for theirs, ours in _MODES.items() if theirs.startswith(name.lower())), name)
    separators = settings.separator, settings.row_separator
    has_own_separators = settings.mode in ("csv", "tcl", "quote", "ascii")
    settings.set_mode(mode, options={"wrap": 0} if shell.console.on_terminal else {})
    if settings.mode == "list" and mode != "tabs" and not has_own_separators:
        settings.separator, settings.row_separator = separators
    if settings.before_tuples_only:
        _leave_out_header(shell)


def toggle_format(mode: str, shell: Shell) -> None:
    """Switch between this mode and aligned tables."""
    settings = shell.console.settings
    aligned = "auto" if shell.console.on_terminal else "table"
    set_format(shell, aligned if settings.mode == mode and settings.is_mode_chosen else mode)
    tell(shell, f"the output format is {settings.mode}")


def _leave_out_header(shell: Shell) -> None:
    settings = shell.console.settings
    settings.before_tuples_only, settings.headers = settings.mode, False
    if settings.mode in _ALWAYS_WITH_HEADER:
        settings.mode = "column"


def tuples_only(shell: Shell, flag: str = "") -> None:
    settings = shell.console.settings
    before = settings.before_tuples_only
    is_on = on_off(flag) if flag else not before
    if before and settings.mode == "column":
        settings.mode = before
    settings.before_tuples_only, settings.headers = "", True
    if is_on:
        _leave_out_header(shell)
    tell(shell, f"tuples only is {on_or_off(is_on)}")


def field_separator(shell: Shell, text: str | None = None) -> None:
    if text is None:
        shell.console.line(f"the field separator is {shell.console.settings.separator!r}")
    else:
        shell.console.settings.separator = plain(text)


def encoding(shell: Shell, name: str = "") -> None:
    if not name:
        shell.console.line("UTF8")
    elif name.upper() not in ("UTF8", "UTF-8", "UNICODE"):
        raise InterfaceError(f"dqshell always sends and receives UTF-8, and cannot use {name}")


def expanded(shell: Shell, flag: str = "") -> None:
    console, settings = shell.console, shell.console.settings
    was_on = settings.mode == "vertical"
    state = flag.lower()
    if state != "auto":
        state = on_or_off(on_off(flag) if flag else not was_on)
    if not was_on:
        settings.unexpanded = settings.mode  # the mode to return to
    settings.mode = settings.unexpanded or ("auto" if console.on_terminal else "list")
    if state == "on":
        settings.mode = "vertical"
    elif state == "off" and settings.mode == "auto":  # auto would still expand a result that is too wide
        settings.mode = "table"
    elif state == "auto" and console.on_terminal:
        settings.mode = "auto"
    tell(shell, f"expanded display is {state}")
