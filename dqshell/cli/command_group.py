"""Define the program as a click group, which finds the command in a command line and imports only that one.

Unlike in a plain click group, options may come before the command, and the command `sql` need not be named:

    dqshell -C prod nodes       runs `nodes` with the words -C prod
    dqshell shop "SELECT 1"     runs `sql` with both words, because "shop" is no command

main.py calls PROGRAM with an `Invocation`, which carries the state of this run. Once a command has parsed its words,
the Invocation gives it a `Call`: the object from which a command gets its options, its console and its cluster.
"""

import os
import re
import stat
from collections.abc import Container, Sequence
from itertools import pairwise
lazy from copy import copy

import click

from ..commands.framework.catalog import ALIASES, COMMANDS, split, take_word
from ..errors import ConfigurationError, Error, InterfaceError
from ..errors.bugs import unforeseen
from ..errors.facts import CUT_SHORT
from ..shell_command import UserChoices
from ..system.environment import Environment
from .reporter import Reporter
lazy from ..commands.framework.call import Call, early_console
lazy from ..commands.framework.help import explanation
lazy from ..commands.framework.options import is_address, is_to_be_run, sql_options, sqlite3_options
lazy from ..commands.framework.other_tools import FOREIGN_COMMANDS, LEADING_WORDS
lazy from ..commands.framework.parsing import ORDER, OVERRIDDEN, Command, option_words, options_of, peek
lazy from ..commands.framework.unknown_words import NO_GUESS, check_words, mistaken_command
lazy from ..config import settings
lazy from ..driver.routing.cluster_cache import Databases
lazy from ..repl import opening


class Invocation:
    """The state of one run of the program. click passes it around as `ctx.obj`."""

    def __init__(self, environment: Environment, reporter: Reporter | None = None) -> None:
        self.environment = environment
        self._reporter = reporter  # None during completion, which runs no command
        self.command = "sql"
        self.is_named = False  # whether the command's name was typed; "sql" may be left out
        self.typed: list[str] = []  # the whole command line
        self.is_parsed = False  # whether the command has accepted its words
        self._may_have_changed = False  # whether a command has begun that may change a cluster or its data

    def call(self, command: Command, ctx: click.Context) -> Call:
        """Make the Call for a command that has parsed its words.

        `ctx.meta[ORDER]` names the options in the order in which they were typed, and `ctx.meta[OVERRIDDEN]` has a
        notice for each repeated option of which only the last value is used. `changes` is the command's name if it may
        change the cluster, and "" otherwise.
        """
        changes = ""
        if command.changes and not ctx.params.get("dry_run"):
            changes = self.command
        values = {**command.values(ctx), ORDER: ctx.meta[ORDER], "typed": self.typed}
        self.is_parsed = True
        self.environment.choices = UserChoices(self.command, dict(values))
        for text in ctx.meta[OVERRIDDEN]:
            early_console(self.environment, values).notice(text)
        call = Call(self.environment, values, named=self.is_named, changes=changes, prompt=opening)
        if self._reporter is not None:
            self._reporter.begin(self.command, call)
        self._may_have_changed = bool(changes) or self.command == "sql"
        return call

    def after_bug(self, error: Exception) -> Error:
        """The error for an unexpected exception that has ended the command.

        If the command may have changed something, CUT_SHORT adds that it is unknown how much of its work it has done.
        """
        bug = unforeseen(error)
        return bug.amended(partial=CUT_SHORT) if self._may_have_changed else bug


def _show_help(ctx: click.Context, _: click.Parameter, is_given: bool) -> None:
    if is_given and not ctx.resilient_parsing:
        _check_for_a_host(ctx.obj)
        environment = ctx.obj.environment
        environment.stdout.write(explanation(COMMANDS[ctx.obj.command], environment.width))
        ctx.exit()


HELP = click.Option(
    ["-h", "-help", "--help"],
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_show_help,
    help="show this help",
)


class CommandGroup(click.Group):
    """The group of all commands. A command line without the name of one is for `sql`."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> Command:
        """The command with sqlite3's options and --help. It is a copy, because the prompt needs the original."""
        command = copy(COMMANDS[cmd_name].load())
        flags = {flag for param in command.params for flag in param.opts}
        of_sqlite3 = [option for option in options_of(sqlite3_options) if option.opts[0] not in flags]
        command.params = [*command.params, *of_sqlite3, HELP]
        return command

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Move the command's name to the front, because options may stand before it.

        `ctx.resilient_parsing` is true during tab completion, which skips the checks here.
        """
        name, rest = split(args)
        invocation: Invocation = ctx.obj
        invocation.command = name
        invocation.is_named = len(rest) < len(args)
        invocation.typed = list(args)
        if ctx.resilient_parsing:
            return super().parse_args(ctx, [name, *rest])
        if name != "sql":
            _check_for_a_database(args, invocation.environment)
        command = self.get_command(ctx, name)
        rest = _with_comments_as_arguments(command, rest)
        check_words(command, f"dqshell {name}" if invocation.is_named else "dqshell", rest)
        return super().parse_args(ctx, [name, *rest])

    def invoke(self, ctx: click.Context) -> object:
        """Run the command. If the line cannot be parsed, and is for another tool, say that instead."""
        try:
            return super().invoke(ctx)
        except InterfaceError:
            if not (ctx.obj.is_parsed or ctx.obj.is_named):
                _check_for_another_tool(ctx.obj.typed)
            raise

    def resolve_command(self, ctx: click.Context, args: list[str]) -> tuple[str, Command, list[str]]:
        name, *words = args
        shown = name if ctx.obj.is_named else ""  # messages repeat only what was typed
        return shown, self.get_command(ctx, name), words


def _with_comments_as_arguments(command: Command, words: Sequence[str]) -> list[str]:
    """The words with a blank before SQL that begins with a comment, which click would take for an option."""
    flags = {flag for param in command.params for flag in param.opts}
    comments = [word.text for word in option_words(command.params, words) if _is_commented_sql(word.text, flags)]
    return [f" {word}" if word in comments else word for word in words]


def _is_commented_sql(word: str, flags: Container[str]) -> bool:
    """Whether a word begins with a line of comment. Options with a stray line end must not pass for that."""
    are_options = all(re.match(r"--?\w", line) for line in word.splitlines() if line.strip())
    return word.startswith("--") and "\n" in word and not are_options and re.split(r"[=\s]", word)[0] not in flags


def _check_for_another_tool(typed: Sequence[str]) -> None:
    """Raise ConfigurationError if the line begins with a command of another tool, as in `failover --candidate n2`."""
    first, rest = take_word(typed, options_of(sql_options))
    if first not in (*FOREIGN_COMMANDS, *LEADING_WORDS):
        return
    if any(map(is_to_be_run, rest)) or Databases(settings.databases()).has_anywhere(first):
        return  # it is a database
    second = take_word(rest, options_of(sql_options))[0]
    raise mistaken_command(first, second) or ConfigurationError(f"{first!r} is not a command", advice=NO_GUESS)


def _check_for_a_database(typed: Sequence[str], environment: Environment) -> None:
    """Raise InterfaceError if an alias, such as `members`, is probably meant as a database of that name.

    That is so if SQL follows, or if such a database is known, and a script may wait on stdin. The command would ignore
    that script, and succeed.
    """
    if ALIASES.keys().isdisjoint(typed):  # this saves parsing the words once more
        return
    word, rest = take_word(typed, options_of(sql_options))
    if word not in ALIASES:
        return
    others = peek(COMMANDS[ALIASES[word]].load().options, rest).args
    has_sql = any(other == "--read" or is_to_be_run(other) for other in others)
    if has_sql or (_may_have_script(environment) and Databases(settings.databases()).has_anywhere(word)):
        raise InterfaceError(
            f"{word!r} is another name for the command {ALIASES[word]}, but may be meant as a database here",
            advice=f"For the database, put `sql` before its name. For the command, write `{ALIASES[word]}`.",
        )


def _may_have_script(environment: Environment) -> bool:
    """Whether stdin is a file or a pipe, rather than a terminal or /dev/null."""
    try:
        return not stat.S_ISCHR(os.fstat(environment.stdin.fileno()).st_mode)
    except OSError:
        return False


def _check_for_a_host(invocation: Invocation) -> None:
    """Raise InterfaceError for the `-h HOST` of psql and mysql. To show the help would look like a success.

    In a line without a command, such as `-h db1 shop`, any word after -h counts as a host, unless the line is only
    `-h WORD`.
    """
    may_be_for_psql = not invocation.is_named and len(invocation.typed) > 2
    for flag, value in pairwise(invocation.typed):
        is_host = is_address(value) or re.fullmatch(r"localhost|[\d.]{7,}", value)
        if flag == "-h" and (is_host or (may_be_for_psql and not value.startswith("-"))):
            raise InterfaceError("-h shows the help; the servers are named with -s", advice="Write `-s HOST:PORT`.")


PROGRAM = CommandGroup("dqshell", add_help_option=False)
