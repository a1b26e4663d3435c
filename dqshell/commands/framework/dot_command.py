"""Define dot-commands, and find them by name.

A dot-command is a line such as `.mode csv`, which the user types between SQL statements, as in sqlite3's shell. The
modules in commands/prompt/ declare each with its group in the help, and its usage:

    @dot_command("Output", "headers on|off", short="head", offline=True)
    def _headers(shell: Shell, flag: str) -> None: ...

The usage also decides how many arguments are accepted, and what Tab offers. For the line `.head on`, the interpreter
calls `find`, which returns this command and ["on"]. For an unknown name, `find` raises an error that suggests what the
user may have meant, also if the name comes from another shell.
"""

import os
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property
from inspect import getdoc
from typing import Any, Protocol

from click import Option

from ...config.setting_keys import FLAG
from ...config.settings import ChosenSettings
from ...driver import Session
from ...errors import InterfaceError, Refused
from ...output.console import Console
from ...output.recent import RecentStatements
from ...shell_command import shell_command
from ...sql.executor import RunOptions
from ...sql.failures import Failures
from ...sql.parameters import Parameters
from ...sql.position import InputPosition
from ...system.progress import ignore
from ...wire.values import Value
from ...wording import mistyped
from .catalog import ALIASES as PROGRAM_ALIASES
from .catalog import COMMANDS as PROGRAM_COMMANDS
from .options import VERBS, dot_option
from .parsing import PathKind, Values, given_options, long
from .words import split_words


class Shell(Protocol):
    """The parts of the interpreter that a command may use.

    chosen            the settings of the session's cluster
    is_on_files       the database was opened from files, and not on a cluster
    chosen_exit_code  the exit code that the user has given to .quit, if any
    position          how far the input has come
    options           the switches of .echo, .timer, .changes, .eqp and .bail
    recent            the last statements, with their outcomes

    `use` switches to another session. `run` and `run_lines` run statements and commands, and return False if an error
    has stopped them. `execute` runs one statement, and raises its error.
    """

    chosen: ChosenSettings
    console: Console
    is_on_files: bool
    chosen_exit_code: int | None
    failures: Failures
    position: InputPosition
    options: RunOptions
    recent: RecentStatements

    @property
    def commands(self) -> Mapping[str, DotCommandSpec]: ...

    @property
    def session(self) -> Session: ...

    @property
    def reads_script(self) -> bool: ...

    @property
    def parameters(self) -> Parameters: ...

    def use(self, session: Session) -> None: ...

    def run(self, text: str) -> bool: ...

    def execute(self, sql: str, params: Sequence[Value] | None = None) -> None: ...

    def run_lines(self, lines: Iterable[bytes], name: str = "") -> bool: ...


type Action = Callable[..., object]

_TEXTS = frozenset(("ARGUMENT", "FILE", "KEY", "ROW", "TEXT", "VALUE"))  # kinds of arguments that may be any text


class DotCommandSpec:
    """One dot-command. The docstring of its function is the help, and may have examples.

    The function gets a `Shell`, the arguments in their order, and as keywords the options that were given.

    arguments  as help shows them. [X] is optional, X... can be repeated. The words select what Tab offers: FILE,
               NODE, TABLE, PATTERN, MODE, DATABASE, COMMAND, ..., or the words of on|off. A final STATEMENT or LINE
               takes the rest of the line unchanged
    short      its shortest abbreviation. That and all longer ones mean this command, even if they also fit another
    options    its options. With FILE... they must come first, because that may be a |COMMAND with options of its own
    offline    the command does not use the session's connection, so it runs immediately, whatever the cluster does
    changes    the command may change a cluster or its data

    A script can be resumed after a command only if commands/sql/resumable.py lists that command.
    """

    def __init__(
        self,
        usage: str,
        group: str,
        action: Action,
        *,
        short: str = "",
        options: Iterable[Option] = (),
        offline: bool = False,
        changes: bool = False,
    ) -> None:
        self.name, _, self.arguments = usage.partition(" ")
        self.short = short or self.name
        self.group = group
        self.action = action
        self.options = list(options)
        self.offline = offline
        self.changes = changes

    @property
    def text(self) -> str:
        """The whole help, in paragraphs."""
        return getdoc(self.action) or ""

    @property
    def help(self) -> str:
        """What the command does, in a line of a list."""
        first = self.text.partition("\n\n")[0].replace("\n", " ").rstrip(".")
        return first[0].lower() + first[1:]

    @cached_property
    def _fewest(self) -> int:
        return sum(not word.startswith("[") for word in self.arguments.split())

    @cached_property
    def most(self) -> int:
        """The largest number of arguments; 100 stands for any number."""
        return 100 if self.arguments.endswith(("...", "...]")) else len(self.arguments.split())

    @property
    def usage(self) -> str:
        words = self.arguments.split()
        if len(self.options) > 1:
            words.append("[OPTION...]")
        elif self.options:
            words.insert(0, f"[{long(self.options[0])}]")
        return " ".join([f".{self.name}", *words])

    @cached_property
    def kinds(self) -> list[str]:
        """The kind of each argument: "FILE", "on|off", ... The last one also applies to repetitions."""
        return [word.strip("[].") for word in self.arguments.split()]

    def words(self, rest: str) -> list[str]:
        """Split the part of a line after the command's name."""
        if self.kinds[-1:] in (["STATEMENT"], ["LINE"]):
            return [word.rstrip() for word in rest.split(maxsplit=self.most - 1)]
        # Drop a final semicolon, a habit from SQL. Keep it if the last word may be any text, or is the value of --null.
        if ";" in rest and _TEXTS.isdisjoint(self.kinds[-1:]) and not re.search(r"-null[=\s]+\S+$", rest):
            rest = re.sub(r"(?<!\\);\s*$", "", rest)
        return split_words(rest, self.name, has_names=self.name == "run")

    def given(self, words: Sequence[str], notice: Callable[[str], object] = ignore) -> tuple[Values, Sequence[str]]:
        """Separate the options from the arguments, and expand `~/` in paths. Raises InterfaceError."""
        options: Values = {}
        if self.options:
            before = "FILE..." in self.arguments
            options, words = given_options(words, self.options, f".{self.name}", before, notice)
        for option in self.options:
            name = str(option.name)
            if isinstance(option.type, PathKind) and (value := options.get(name)):
                options[name] = tuple(map(_with_home, value)) if isinstance(value, tuple) else _with_home(value)
        if not self._fewest <= len(words) <= self.most:
            raise self.misused()
        if words and self.kinds[0].startswith("FILE"):  # a FILE is always the first argument
            words = [_with_home(words[0]), *words[1:]]
        return options, words

    def misused(self) -> InterfaceError:
        return InterfaceError(f"usage: {self.usage}", advice=f".help {self.name} explains it.")

    def run(self, shell: Shell, words: Sequence[str]) -> bool:
        """Run the command. Returns False if input must stop, because a script that it ran was stopped by an error."""
        options, arguments = self.given(words, shell.console.notice)
        if self.changes and not options.get("dry_run") and shell.session.readonly:
            advice = f"`{shell_command('dqshell', '--no-readonly')}` allows changes."
            raise Refused(f".{self.name} refused: this session is read-only", advice=advice)
        with shell.console.agreeing(bool(options.pop("yes", False))):
            return self.action(shell, *arguments, **options) is not False


def _with_home(path: str) -> str:
    """The path with the home directory in place of `~/`, unless a directory really has the name `~`."""
    return os.path.expanduser(path) if path.startswith("~/") and not os.path.isdir("~") else path


DECLARED: dict[str, list[DotCommandSpec]] = {}  # by the name of their module


def dot_command(
    group: str, usage: str, options: Mapping[str, str] | None = None, **more: Any
) -> Callable[[Action], Action]:
    """Declare a function as the command `usage`, under this title in the help; see DotCommandSpec.

    `options` has the help of each option by its usage, such as "--skip N".
    """

    def declare(action: Action) -> Action:
        declared = [dot_option(*option) for option in (options or {}).items()]
        command = DotCommandSpec(usage, group, action, options=declared, **more)
        DECLARED.setdefault(action.__module__, []).append(command)
        return action

    return declare


def check_no_transaction(shell: Shell) -> None:
    """Raise Refused inside a transaction."""
    if shell.session.transaction.in_progress:
        raise Refused("this command is not allowed inside a transaction", advice="Run COMMIT or ROLLBACK first.")


def no_standard_input(command: str) -> InterfaceError:
    """The error for `-` as a file to read."""
    return InterfaceError(
        f"{command} does not read standard input, because the commands themselves may come from there",
        advice="Name a file. If you give the command with -e, you can name /dev/stdin as the file.",
    )


def on_off(text: str) -> bool:
    """The value of an on|off argument. Raises InterfaceError."""
    try:
        return FLAG.parse(text) is True
    except ValueError:
        raise InterfaceError(f"{text!r}: expected on or off") from None


def find(commands: Mapping[str, DotCommandSpec], text: str) -> tuple[DotCommandSpec, list[str]]:
    """Find the command in a line like `.mode csv`, and split its arguments. Raises InterfaceError."""
    name, *rest = text.split(maxsplit=1)
    command = named(commands, name)
    return command, command.words("".join(rest))


def named(commands: Mapping[str, DotCommandSpec], name: str) -> DotCommandSpec:
    """Find a command by its name, or by a prefix of it.

    If a prefix fits several commands, the one whose `short` it begins with wins. Raises InterfaceError, which suggests
    similar names. PROGRAM_COMMANDS has the subcommands of `dqshell` itself, and VERBS the first words of SQL
    statements.
    """
    name = name.removeprefix(".").removesuffix(";").lower()
    if not name:
        raise InterfaceError("a dot alone is not a command", advice=".help lists the commands.")
    if name not in commands:  # the prompt of a sandbox has a .status of its own
        name = _ALIASES.get(name, name)
    if name in commands:
        return commands[name]
    if name == "reconfigure":
        help = shell_command("dqshell", "recover", "--help")
        advice = f"Only go-dqlite's shell has this command. To recover from a lost quorum, see `{help}`."
        raise InterfaceError(".reconfigure is not a command", advice=advice)
    if name in _ADVICE_FOR_MISSING_COMMANDS:
        raise InterfaceError(f".{name} is not a command", advice=_ADVICE_FOR_MISSING_COMMANDS[name])
    found = [known for known in commands if known.startswith(name)]
    meant = [known for known in found if name.startswith(commands[known].short)] or found
    if len(meant) == 1:
        return commands[meant[0]]
    if not found and name in PROGRAM_COMMANDS:
        command, help = shell_command("dqshell", name), shell_command("dqshell", name, "--help")
        advice = f"`{command}` is a command for your system's shell. See `{help}`.{_ALTERNATIVE_HINTS.get(name, '')}"
        raise InterfaceError(f".{name} is not a dot-command", advice=advice)
    if not found and name.upper() in VERBS:
        advice = f"{name.upper()} is SQL. Type it without the dot, and end it with a semicolon."
        raise InterfaceError(f".{name} is not a command", advice=advice)
    near = found or mistyped(name, commands)
    hint = f"Did you mean {' or '.join('.' + known for known in near)}? " if near else ""
    what = "is short for several commands" if found else "is not a command"
    raise InterfaceError(f".{name} {what}", advice=f"{hint}.help lists the commands.")


# Those of sqlite3, of Juju's shell, and of the command line.
_ALIASES = {"h": "headers", "indices": "indexes", "ddl": "schema", "describe-cluster": "nodes", **PROGRAM_ALIASES}

_ALTERNATIVE_HINTS = {
    "export": " Or send the next result to a file with `.once FILE`.",
    "history": " For what you typed: .last, or Ctrl-R.",
    "recover": " Unlike sqlite3's .recover, it restores a lost quorum, and repairs no database.",
}

_ADVICE_FOR_MISSING_COMMANDS = {
    **dict.fromkeys(
        ("kill", "pause", "resume", "start", "stop"),
        "It exists only at the prompt of a temporary sandbox. Elsewhere, it is a subcommand of sandbox.",
    ),
    **dict.fromkeys(("demote", "promote"), "To change the role of a node, type:\n  .assign NODE voter|standby|spare"),
    "open": "The databases belong to the cluster: .use switches to another one.",
    "undo": "ROLLBACK undoes an open transaction. For a committed change, the subcommand `history` writes the SQL "
    "that undoes it.",
    "views": r".tables lists the views with the tables, and \dv lists only them.",
    # Those of Juju's shell.
    "switch": "To switch to another database or model, type:\n  .use NAME",
    "triggers": "`.schema TABLE` shows a table with its triggers.",
    **dict.fromkeys(
        ("fk-list", "fk_list", "foreign-key-list"), r"`\d TABLE` shows the foreign keys from and to a table."
    ),
    "change-log": "To see Juju's latest changes, type:\n  SELECT * FROM change_log ORDER BY id DESC LIMIT 20;",
    "change-stream": "To see how far Juju's controllers have read, type:\n  SELECT * FROM change_log_witness;",
}
