"""Write the help: of the program, of one of its commands, of dot-commands, and about codes."""

from __future__ import annotations

import textwrap
from functools import partial

from ..errors import EXIT_CODE_MEANINGS, ExitCode, InterfaceError, known_codes, meanings_of
from .declared import COMMANDS, Declared, text_of
from .options import CONNECTION, HELP

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from .call import Call
    from .command import Command

_WIDEST = 100  # columns; longer lines are hard to read
_NARROWEST = 40
_wrap = partial(textwrap.wrap, break_on_hyphens=False)  # keep options whole

_BEGIN = """\
Usage: dqshell [OPTIONS] [COMMAND] ...

  The operator's shell for dqlite clusters.

  dqshell -s HOST:PORT DATABASE              run SQL at a prompt
  dqshell -s HOST:PORT DATABASE "SELECT 1"   run SQL and exit
  generate | dqshell -s HOST:PORT DATABASE   run a script
  dqshell -s HOST:PORT nodes                 show the cluster
  dqshell sandbox                            a cluster to play with
  dqshell --version                          the versions
"""
_END = (
    "A first word that is not a command is a database. Connection options may stand before the command, too. `dqshell "
    "COMMAND --help` explains a command; `dqshell sql --help` lists the options for connections and SQL."
)


def _fitting(width: int) -> int:
    return min(max(width, _NARROWEST), _WIDEST)


def _table(rows: Iterable[tuple[str, str]], width: int, term: int = 26) -> Iterator[str]:
    """Terms of at most `term` columns have their explanation beside them, longer ones below them."""
    for name, what in rows:
        beside = _wrap(what, width - term - 4) or [""]
        yield f"  {name:{term}}  {beside.pop(0) if len(name) <= term else ''}".rstrip()
        yield from (f"{'':{term + 4}}{line}" for line in beside)


def _paragraphs(text: str, width: int) -> Iterator[str]:
    """Indented lines that fit. A paragraph with indented lines stays as it is."""
    for number, paragraph in enumerate(text.split("\n\n")):
        if number:
            yield ""
        lines = paragraph.split("\n") if "\n  " in paragraph else _wrap(paragraph, width - 2)
        yield from (f"  {line}" for line in lines)


def overview(width: int) -> Iterator[str]:
    """The help for the whole program."""
    width = _fitting(width)
    yield _BEGIN
    for group in dict.fromkeys(command.group for command in COMMANDS.values()):
        yield f"{group}:"
        commands = [one for one in COMMANDS.values() if one.group == group and " " not in one.name]
        yield from _table([(one.name, one.help) for one in commands], width, 10)
        yield ""
    yield from _wrap(_END, width)
    yield from ("", "Exit codes:")
    yield from _table([(f"{int(code):>3}", what) for code, what in EXIT_CODE_MEANINGS.items()], width, 3)


def explanation(command: Declared, width: int) -> Iterator[str]:
    """The help for one command."""
    width = _fitting(width)
    yield f"Usage: dqshell {command.name} [OPTIONS] {command.arguments}".rstrip()
    yield ""
    yield from _paragraphs(command.text, width)
    own = [option for option in command.options if option not in CONNECTION]
    yield from ("", "Options:")
    yield from _table([(one.usage, one.explained) for one in (*own, HELP)], width)
    if command.name == "sql":
        yield from ("", "For the connection and messages, also of other commands:")
        yield from _table([(one.usage, one.explained) for one in CONNECTION], width)
    elif len(own) < len(command.options):
        yield from ("", "For the connection and messages (-C, -s, -q, ...): see dqshell sql --help")
    if inside := [(one.name.split()[1], one.help) for one in COMMANDS.values() if f"{command.name} " in one.name]:
        yield from ("", "Commands:")
        yield from _table(inside, width, 10)


def dot_overview(commands: Mapping[str, Command], width: int) -> Iterator[str]:
    """All dot-commands, in groups."""
    for group in dict.fromkeys(command.group for command in commands.values()):
        yield f"{group}:"
        inside = sorted((one for one in commands.values() if one.group == group), key=lambda one: one.name)
        yield from _table([(f".{one.name} {one.arguments}".rstrip(), one.help) for one in inside], _fitting(width), 29)


def dot_explanation(command: Command, width: int) -> Iterator[str]:
    """The help for one dot-command."""
    width = _fitting(width)
    yield command.usage
    yield from _paragraphs(command.text, width)
    if options := [(option.long, option.help) for option in command.options if option.help]:
        yield ""
        yield from _table(options, width)


# SQLite's names of its primary codes, by number, and of the extended codes that dqlite's servers send.
_PRIMARY = (
    "OK ERROR INTERNAL PERM ABORT BUSY LOCKED NOMEM READONLY INTERRUPT IOERR CORRUPT NOTFOUND FULL CANTOPEN PROTOCOL "
    "EMPTY SCHEMA TOOBIG CONSTRAINT MISMATCH MISUSE NOLFS AUTH FORMAT RANGE NOTADB NOTICE WARNING"
).split()
_OTHERS = {
    0: "an empty statement",
    100: "SQLITE_ROW",
    101: "SQLITE_DONE",
    266: "SQLITE_IOERR_READ",
    275: "SQLITE_CONSTRAINT_CHECK",
    517: "SQLITE_BUSY_SNAPSHOT",
    522: "SQLITE_IOERR_SHORT_READ",
    778: "SQLITE_IOERR_WRITE",
    787: "SQLITE_CONSTRAINT_FOREIGNKEY",
    1001: "DQLITE_PROTO",
    1002: "DQLITE_NOTFOUND",
    1005: "DQLITE_PARSE",
    1299: "SQLITE_CONSTRAINT_NOTNULL",
    1555: "SQLITE_CONSTRAINT_PRIMARYKEY",
    1811: "SQLITE_CONSTRAINT_TRIGGER",
    2067: "SQLITE_CONSTRAINT_UNIQUE",
    2579: "SQLITE_CONSTRAINT_ROWID",
    8202: "not leader, from servers before 1.0",
    8458: "leadership lost, from servers before 1.0",
    10250: "SQLITE_IOERR_NOT_LEADER",
    10506: "SQLITE_IOERR_LEADERSHIP_LOST",
}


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
            console.line(f"  {number:>5}  {name_of(number)}: {text_of(first).partition(chr(10))[0]}")
        return
    if not code.isdecimal():
        raise InterfaceError(f"{code!r} is not a code", advice="Codes are numbers; `dqshell errors` lists them.")
    paragraphs = list(_explained(int(code)))
    if not paragraphs:
        raise InterfaceError(f"{code} is neither an exit code nor a code that servers send")
    console.line("\n\n".join(paragraphs))


def _explained(code: int) -> Iterator[str]:
    if code in EXIT_CODE_MEANINGS:
        yield f"exit code {code}: {EXIT_CODE_MEANINGS[ExitCode(code)]}"
    if not name_of(code):
        return
    for kind, condition in meanings_of(code).items():
        lines = [f"code {code} from a server ({name_of(code)})" + (f", {condition}:" if condition else ":")]
        lines += [f"  {line}" for line in text_of(kind).splitlines() if line]
        lines.append(f"  statement: {kind.outcome.value}; exit code {int(kind.exit_code)}; class {kind.__name__}")
        if kind.advice:
            lines.append(f"  what to do: {kind.advice}")
        yield "\n".join(lines)


def name_of(code: int) -> str:
    """SQLite's or dqlite's name of a code. For an unknown extended code, that of its primary code."""
    if code in _OTHERS:
        return _OTHERS[code]
    primary = code & 0xFF
    if not code < 1 << 16 or primary >= len(_PRIMARY):
        return ""
    return f"SQLITE_{_PRIMARY[primary]}" + (", extended" if code != primary else "")
