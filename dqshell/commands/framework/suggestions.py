"""Suggest a corrected command line after a usage error, from the options and arguments that the command declares.

Other tools have other syntax for the same things. `probable_words` mends one mistake after another, until one of our
commands accepts the words. cli/program.py then shows them in the error message, and never runs them:

    member list --endpoints 10.0.0.1:9001   ->  nodes -s 10.0.0.1:9001
    --host 10.0.0.1 --port 9001 -d shop     ->  shop -s 10.0.0.1:9001

People may run the suggestion without reading it. So it never turns a file to write into one to run, a file to read into
one to replace, or the node that a command acts on into an address for -s.

`split` divides a line into the name of its command, which is "sql" if none was typed, and the other words.
`is_to_be_run` tells whether a word is SQL or a dot-command. The commands of other tools are listed in other_tools.py.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator, Sequence
from itertools import takewhile

import click

from ...errors import ConfigurationError, InterfaceError
from ...output.report import shortened
from ...render.settings import MODE_NAMES
from ...shell_command import exact_command, shell_command, writer
from .catalog import COMMANDS, split, take_word
from .options import VERBS, is_address, is_to_be_run, sql_options
from .other_tools import DATABASE, FLAGS, our_command, our_phrase, with_our_meanings, with_servers, with_single_letters
from .parsing import Command, options_of, peek, takes_value
from .unknown_words import FOREIGN_COMMANDS, is_no_sql, probable_command

_MAX_REPAIRED_MISTAKES = 6
_NO_GUESS = "Begin with a command, or give a database and then SQL in quotes. `dqshell --help` lists all commands."

# What other tools call an option, by our name for it.
_ALIASES = {
    "read": ("file", "from", "input", "i", "script", "source"),
    "output": ("file", "o", "out", "outfile", "output", "to", "result-file"),
    "directory": ("dir", "data-dir", "datadir"),
    "servers": ("addr", "address", "endpoint", "endpoints", "host", "hosts", "server", "url"),
    "table": ("t",),
    "execute": ("command", "query", "sql"),
    "cluster": ("context", "profile", "scope"),
    "ca": ("cacert", "ca-cert", "certificate-authority", "ssl-ca"),
    "cert": ("client-certificate", "ssl-cert"),
    "key": ("client-key", "ssl-key"),
    "timeout": ("command-timeout", "connect-timeout", "dial-timeout", "request-timeout"),
    "expect_leader": ("leader", "master", "primary"),
}
# More options of other tools, by what their value is.
_DATABASE = ("d", "D", "db", "dbname", "database")
_LOGIN = ("u", "U", "user", "username", "password")  # dqlite has no users
_FORMAT = ("fmt", "mode", "o", "out", "output", "output-format", "to", "w", "write-out")
_NODE = ("address", "id", "member", "node")
_NEXT_LEADER = ("candidate", "to")
_WRITE_TO_A_FOLDER = ("archive", "backup", "export")  # for these commands, --dir may be the source or the target


def probable_words(typed: Sequence[str]) -> list[str] | None:
    """The command line with its mistakes mended; None if there is no good guess."""
    if "--version" in typed or "-V" in typed:
        return ["--version"]
    if "-?" in typed:
        return ["--help"]
    if list(typed) in (["-l"], ["--list"]):
        return [DATABASE, ".databases"]
    name, _ = split(typed)
    flags = {flag for option in COMMANDS[name].load().options for flag in option.opts}
    words = with_single_letters(typed) if name == "sql" else typed
    mended = _repaired(with_servers(words, {"-h", "-H", *flags}))
    if not mended or mended == list(typed) or _may_mean_something_else(typed, mended):
        return None
    return mended


def _may_mean_something_else(typed: Sequence[str], mended: Sequence[str]) -> bool:
    """Whether the mended line may use a word for something else than the user meant, so that it is not suggested."""
    name, rest = split(mended)
    added = set(mended) - set(typed)
    if name == "sql":
        if "--read" in added and any(map(is_to_be_run, typed)):  # the file may be meant for the result
            return True
        statements = peek(options_of(sql_options), rest).args[1:]
        return any(is_no_sql(word) for word in statements if not word.startswith("-"))
    # --host may name the node to act on. If it became -s, a rolling restart would restart all nodes instead of that
    # one. etcdctl's --endpoints always names the servers to connect to.
    has_guessed_servers = "-s" in added and not any(word.startswith("--endpoints") for word in typed)
    return has_guessed_servers and COMMANDS[name].load().takes_a_node


def mistaken_words(
    words: Sequence[str], typed: Sequence[str], databases: Callable[[], Sequence[str]]
) -> ConfigurationError | None:
    """The error for words that are not a database and SQL, if they probably mean something else.

    `words` are the arguments, and `typed` is the whole command line, whose options stay in the line that is suggested.
    `databases` looks up the names of the databases that the user may mean.

    If `our_command` has a guess (`better`), the error suggests a whole command line. Without a guess, the error says
    what the second word seems to be: a file, or a command in the wrong place. Returns None if it may simply be mistyped
    SQL, as in `shop comit`. The words are then run as a database and SQL all the same.
    """
    better = our_command(words, databases)
    first, second = words[:2]
    message = f"{shortened(first)!r} is not a command, and {shortened(second)!r} is not SQL"
    if not better:
        if os.path.isfile(second) or second.endswith(".sql"):
            message = f"{shortened(first)!r} is not a command, and {shortened(second)!r} is a file name, not SQL"
            advice = (
                "To run a script, use `--read FILE`. The command `import` loads a table, and `restore` loads a backup."
            )
            return ConfigurationError(message, advice=advice)
        if second in COMMANDS and not probable_command(first):
            usage = shell_command("dqshell", second, "--help")
            return ConfigurationError(
                f"the command {second!r} must come first, before {shortened(first)!r}",
                advice=f"To see the order of its arguments, run:\n  {usage}",
            )
        names_command = first in FOREIGN_COMMANDS or probable_command(first)
        is_meant_as_sql = not names_command and len(words) == 2  # the server explains one mistyped word better
        return None if is_meant_as_sql else ConfigurationError(message, advice=_NO_GUESS)
    keeps_first = first in better  # the guess takes it for a database, which is wrong for `rollback x.sql`
    if keeps_first and first.upper() in (*VERBS, "SCHEMA"):
        return ConfigurationError(message, advice=_NO_GUESS)
    # Remove the arguments, so that the options remain. Search from the end: an option's value may equal an argument.
    options = list(reversed(typed))
    for word in words:
        options.remove(word)
    line = _repaired_or_help([*reversed(options), *better], _MAX_REPAIRED_MISTAKES) or better
    # A guess at the database is only harmless for a command that changes nothing.
    if better[0] in ("backup", "compare") and DATABASE in line and len(names := databases()) == 1:
        line = [names[0] if word == DATABASE else word for word in line]
    return ConfigurationError(message, advice=f"Type:\n  {exact_command('dqshell', *line)}")


def nothing_to_do(word: str, which_databases: str) -> ConfigurationError:
    """The error for a word that is neither a command nor a database, and came without SQL."""
    advice = f"{_NO_GUESS}\n{which_databases}"
    if ours := our_phrase([word]):
        writer().choices.settings = None  # so that `shell_command` adds no --no-readonly to a mere guess
        advice = f"Type:\n  {shell_command('dqshell', *ours)}"
    return ConfigurationError(f"{word!r} is neither a command nor a database, and no SQL was given", advice=advice)


def _repaired(words: list[str], mistakes: int = _MAX_REPAIRED_MISTAKES) -> list[str] | None:
    """The words if a command accepts them, or else the first guess that leads to such words.

    Returns None if there is no such guess. `mistakes`: how many more may be mended.
    """
    if mistakes < 0:
        return None
    words = with_our_meanings(words)
    if ours := _with_our_command(words):
        return _repaired_or_help(ours, mistakes - 1)
    name, rest = split(words)
    command = COMMANDS[name].load()
    if _accepts(command, rest):
        return _with_query_option(words) if name == "export" else words
    typed_name = name.split() if len(rest) < len(words) else []
    # Each guess mends one mistake. If the command still refuses it, there may be another one.
    guesses = [[*typed_name, *guess] for guess in _guesses(command, rest)]
    if name == "leader" and {"--watch", "-w", "-W"}.intersection(rest):  # only `nodes` has --watch
        guesses.append(["nodes", *rest])
    if not typed_name and words[0].startswith("-"):  # a command's own option stands before its name
        moved = ([*words[place:], *words[:place]] for place, word in enumerate(words) if word in COMMANDS)
        guesses += [line for line in moved if _accepts(COMMANDS[split(line)[0]].load(), split(line)[1])]
    return next(filter(None, (_repaired(guess, mistakes - 1) for guess in guesses)), None)


def _with_query_option(words: list[str]) -> list[str]:
    """Put --query before the SQL in the words of an export. Without it, the SQL would be taken for a table's name."""
    place = next((place for place, word in enumerate(words) if is_to_be_run(word)), None)
    if place is None or any(word.startswith("--query") for word in words):
        return words
    return [*words[:place], "--query", *words[place:]]


def _repaired_or_help(words: list[str], mistakes: int) -> list[str] | None:
    """Like `_repaired`, for words whose command is a guess already. If they cannot be mended, suggest its --help."""
    name, _ = split(words)
    if name == "sql":
        return words if "--help" in words else _repaired(words, mistakes)
    return _repaired(words, mistakes) or [*name.split(), "--help"]


def _accepts(command: Command, words: Sequence[str]) -> bool:
    try:
        command.make_context(command.name, list(words))
    except InterfaceError:
        return False
    return True


def _with_our_command(words: list[str]) -> list[str]:
    """The words with our command in place of another tool's, such as `member list`; empty if there is none.

    In `-s 10.0.0.1:9001 member list -f json`, `first` is "member", `begin` is its place, and the `phrase` is
    `member list`. If `first` is one of our commands, too, only an exact phrase such as `config view` is replaced.
    """
    first, others = take_word(words, options_of(sql_options))
    begin = next((place for place, word in enumerate(others) if word != words[place]), len(others))
    follows_unknown_option = bool(peek(options_of(sql_options), words[:begin]).args)  # `first` may be its value
    if not first or follows_unknown_option or any(map(is_to_be_run, words)) or "--read" in words:
        return []
    phrase = list(takewhile(lambda word: not word.startswith("-"), words[begin:]))
    ours = our_phrase(phrase) if first in COMMANDS else our_command(phrase)
    return [*words[:begin], *ours, *words[begin + len(phrase) :]] if ours else []


def _guesses(command: Command, words: list[str]) -> Iterator[list[str]]:
    """The words with the first unknown option, or else a surplus argument, written in another way."""
    if "--" in words:
        return
    unparsed = peek([param for param in command.params if isinstance(param, click.Option)], words).args
    unknown = [word for word in unparsed if word.startswith("-")]
    has_room = _has_room(command, unparsed)
    if not unknown:
        if not has_room:
            yield from _argument_as_option(command, words, unparsed[-2:])
    elif unknown[0] in words:  # of letters that stand together, as in -Hz, click leaves only the unknown ones
        yield from _option_replaced(command, words, unknown[0], has_room)


def _option_replaced(command: Command, words: list[str], wrong: str, has_room: bool) -> Iterator[list[str]]:
    """The words with something else for the unknown option `wrong`.

    `has_room` says whether the command can take all arguments of the line, counting a value that follows `wrong`.
    """
    index = _last_index(words, wrong)
    before, behind = words[:index], words[index + 1 :]
    name, equals, value = wrong.lstrip("-").partition("=")
    if name == "table" and command.name != "sql" and (equals or (behind and not behind[0].startswith("-"))):
        return  # with a value, --table names a table, and does not ask for the format "table"
    if name in MODE_NAMES:  # --json
        yield from ([*before, flag, name, *behind] for flag in _flags_named(command, ["format"]))
        return
    if len(name) > 1 and any(f"-{name}" in param.opts for param in command.params):
        yield [*before, wrong[1:], *behind]  # sqlite3 spells it with one dash
    if _is_foreign_flag(command, wrong, behind):
        yield [*before, *_our_flag(wrong, words), *behind]
    elif equals:
        yield from _value_placed(command, name, value, (before, behind), has_room)
    elif behind and not behind[0].startswith("-"):
        yield from _value_placed(command, name, behind[0], (before, behind[1:]), has_room)


def _is_foreign_flag(command: Command, flag: str, behind: Sequence[str]) -> bool:
    """Whether this is another tool's option without a value, and its translation in FLAGS is right for this command."""
    if flag not in FLAGS or (behind and behind[0] in MODE_NAMES):  # etcdctl's -w is followed by a format
        return False
    if len(flag) == 2 and FLAGS[flag] != "--watch":  # outside psql and mysql, -A and -t mean something else
        return command.name == "sql"
    # For import and export, -f is the format of the file.
    return not (FLAGS[flag].startswith("-f") and command.name in ("import", "export"))


def _our_flag(flag: str, words: Sequence[str]) -> list[str]:
    """Our words for another tool's option without a value. A format that the user has chosen stays."""
    ours = FLAGS[flag].split()
    if "-f" in ours and ("-f" in words or "--format" in words):
        return []
    return ours


def _value_placed(
    command: Command, name: str, value: str, around: tuple[list[str], list[str]], has_room: bool
) -> Iterator[list[str]]:
    """Yield lines without the unknown option `name`, in which its value is an argument or follows one of our options.

    `around` has the words before the option, and those behind its value.
    """
    before, behind = around
    if name in _LOGIN:
        if not is_to_be_run(value):
            yield [*before, *behind]
        return
    if name == "dir" and command.name in _WRITE_TO_A_FOLDER:
        return
    if has_room and name in _DATABASE and _begins_with_database(command):
        yield [value, *before, *behind]
    if has_room and value not in MODE_NAMES and _is_an_argument(command, name):
        yield [*before, value, *behind]
    names, value = _our_options(name, value)
    yield from ([*before, flag, value, *behind] for flag in _flags_named(command, names))


def _is_an_argument(command: Command, name: str) -> bool:
    """Whether the command takes as an argument the file or node that other tools take as the option `name`."""
    if "FILE" in command.arguments:  # a command that changes the cluster reads its file, and the others write it
        return name in _ALIASES["read" if command.changes else "output"]
    if name in _NEXT_LEADER:
        return command.name == "transfer"
    return name in _NODE and command.takes_a_node


def _our_options(name: str, value: str) -> tuple[list[str], str]:
    """The names of our options that another tool's option may stand for, and its value as they take it.

    The aliases of "servers" count only if the value consists of addresses. The aliases of "output" do not count here.
    `_is_an_argument` uses them, for a command that takes the file to write as an argument.
    """
    if value in MODE_NAMES and name in _FORMAT:
        return ["format"], value
    if value == "wide" and name in ("o", "output"):
        return ["format"], "table"
    if _are_servers(value) and name in _ALIASES["servers"]:
        return ["servers"], re.sub(r"https?://", "", value)
    return [ours for ours, theirs in _ALIASES.items() if name in theirs and ours not in ("output", "servers")], value


def _argument_as_option(command: Command, words: list[str], last: Sequence[str]) -> Iterator[list[str]]:
    """The words with one of the `last` arguments as the value of an option."""
    for value in reversed(last):
        if value in MODE_NAMES:
            names = ["format"]
        elif _are_servers(value) and command.name in ("health", "nodes"):  # for others, it may be one certain node
            names = ["servers"]
        else:
            continue
        index = _last_index(words, value)
        yield from ([*words[:index], flag, *words[index:]] for flag in _flags_named(command, names))


def _last_index(words: list[str], word: str) -> int:
    return len(words) - 1 - words[::-1].index(word)


def _has_room(command: Command, words: Sequence[str]) -> bool:
    """Whether the command can take all these words as arguments, without the options among them."""
    is_endless = any(argument.nargs == -1 for argument in command.positional)
    arguments = [word for word in words if not word.startswith("-")]
    return is_endless or len(arguments) <= len(command.positional)


def _flags_named(command: Command, names: Sequence[str]) -> list[str]:
    """The flag of each option of the command that has one of these names, and takes a value."""
    return [option.opts[0] for option in command.options if option.name in names and takes_value(option)]


def _begins_with_database(command: Command) -> bool:
    return "DATABASE" in command.arguments.partition(" ")[0]


def _are_servers(word: str) -> bool:
    return all(is_address(part.rpartition("//")[2]) for part in word.split(","))
