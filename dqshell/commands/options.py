"""Define options, and read those of a command line, of a dot-command, and of -f.

Importing a library for this would take longer than a whole SELECT.
"""

from __future__ import annotations

import os

from ..config import schema as setting_types
from ..config.schema import CLUSTER as SETTINGS
from ..config.schema import SECONDS
from ..errors import InterfaceError
from ..render.settings import MODE_NAMES, Settings
from ..shell_command import shell_command

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from typing import Any

    Values = dict[str, Any]  # of options, by name

ORDER = "order"  # among the values: all options as they were given, each with its value
MOST_PARAMETERS = 32766  # the highest number that SQLite accepts by default

_ALONE = {"ANALYZE", "REINDEX", "VACUUM"}  # statements that may consist of one word
VERBS = _ALONE | set(
    "ALTER BEGIN COMMIT CREATE DELETE DROP EXPLAIN INSERT PRAGMA REPLACE ROLLBACK SAVEPOINT SELECT UPDATE VALUES "
    "WITH".split()
)

# sqlite3's options, which are whole words after one dash, and ours.
_SQLITE3 = {
    **{f"-{mode}": ["--format", mode] for mode in ("ascii", "box", "column", "csv", "html", "json", "line", "list")},
    **{f"-{mode}": ["--format", mode] for mode in ("markdown", "quote", "table", "tabs")},
    "-header": ["--headers"],
    "-readonly": ["--readonly"],
    "-version": ["--version"],
    "-help": ["--help"],
    **{flag: [] for flag in ("-noheader", "-batch", "-bail", "-nofollow")},  # the default here
}
_KEYS = {key.option: key for key in SETTINGS.values()}
_NUMBER = setting_types.SettingType("a number", int, limits=(0, 999_999_999))
_ELSEWHERE = {
    "-separator": "-e '.separator X'",
    "-nullvalue": "-e '.nullvalue X'",
    "-cmd": "-e",
    "-init": "--read FILE",
}


class Option:
    """An option, declared as help shows it: "-f --format MODE".

    MODE      the name of its value; N for a number, a|b for one of these words, X... if it can be repeated
    kind      reads the value; raises ValueError with what was expected, and perhaps with advice
    default   the value without the option. A setting has none here, because it may come from elsewhere
    alone     the value if none follows the option
    fallback  the value if neither the option nor the configuration sets it
    """

    def __init__(
        self,
        usage: str,
        help: str = "",
        kind: Callable[[str], object] | None = None,
        default: object = None,
        alone: object = None,
    ) -> None:
        words = usage.split()
        value = "" if words[-1].startswith("-") else words.pop()
        self.flags = words
        self.name = words[-1].lstrip("-").replace("-", "_")
        self.metavar = value.removesuffix("...")
        self.many = value != self.metavar
        self.default = self.fallback = default if value else False
        self.help = help
        self.kind = kind or _kind_of(value)
        self.alone = alone

    @property
    def usage(self) -> str:
        """The flags and the value, as help shows them: "-f, --format MODE"."""
        return f"{', '.join(self.flags)} {self.metavar}".rstrip()

    @property
    def long(self) -> str:
        """The last flag and the value, as a dot-command has them: "--format MODE"."""
        return f"{self.flags[-1]} {self.metavar}".rstrip()

    @property
    def explained(self) -> str:
        """The help, with the value that holds without the option."""
        number = isinstance(self.fallback, (int, float)) and not isinstance(self.fallback, bool)
        return self.help + (f"  [default: {self.fallback:g}]" if number else "")


def _kind_of(value: str) -> Callable[[str], object]:
    if "|" in value and value.islower():
        return setting_types.choice(*value.split("|")).parse
    return _NUMBER.parse if value == "N" else str


def _setting(usage: str, kind: Callable[[str], object] | None = None) -> Option:
    """The option of a setting in config/schema.py."""
    option = Option(usage)
    key = _KEYS[option.name]
    option.help = key.help + (f" ({key.variable})" if key.variable else "")
    option.kind = kind or key.kind.parse
    option.fallback = key.default
    return option


def parameter(text: str) -> tuple[str, str]:
    """The name and value of a parameter. The name may end with `:text` or `:null`."""
    name, equals, value = text.partition("=")
    plain, _, kind = name.rpartition(":")
    is_null = plain != "" and kind == "null"
    if not name or not (equals or is_null) or (plain and (kind not in ("text", "null") or (is_null and value))):
        raise ValueError("NAME=VALUE, NAME:text=VALUE or NAME:null")
    plain = plain or name
    bare = plain[plain[0] in ":@$?" :]
    if plain[0] == "?" or (bare.isdecimal() and bare == plain):
        if not (bare.isdecimal() and bare.isascii() and bare[0] != "0" and int(bare) <= MOST_PARAMETERS):
            raise ValueError(f"a name, or a number from 1 to {MOST_PARAMETERS}")
    elif not bare or any(char.isascii() and not (char.isalnum() or char in "_$") for char in bare):
        raise ValueError("a name of letters, digits, _ and $")
    return name, value


def is_to_be_run(word: str) -> bool:
    """Whether this is SQL or a dot-command rather than the name of a database."""
    if word.startswith("."):
        return word[1:2].isalpha()
    verb, *more = word.upper().replace(";", " ").replace("(", " ").split() or [""]
    return verb in (VERBS if more else _ALONE)


def is_address(word: str) -> bool:
    """Whether this is a node's address, which many commands take, rather than SQL such as "SELECT:1"."""
    host, _, port = word.rpartition(":")
    return port.isdecimal() and host != "" and not any(map(str.isspace, word)) and not is_to_be_run(f"{host} {port}")


def _certificate(text: str) -> str:
    if is_to_be_run(text) and not os.path.exists(text):
        raise ValueError("a certificate", 'Put SQL after the database, or use -e "SQL".')
    return text


def _mode(text: str) -> str:
    if text.endswith(".sql"):
        raise ValueError("a format", f"Use {shell_command('--read', text)}.")
    return text


HELP = Option("-h --help", "show this help")
CLUSTER = Option(
    "-C --cluster CLUSTER",
    "a cluster by its name: one of the configuration file, or one that `dqshell profiles` shows (DQSHELL_CLUSTER)",
)
FORMAT = Option(
    "-f --format MODE",
    f"how results look, as for .mode: {', '.join(sorted(MODE_NAMES))}, or one of tabulate's",
    _mode,
)
DIRECTORY = Option(
    "--directory DIR", "use the data directory of a node, or a copy of one, instead of a running cluster"
)
YES = Option("-y --yes", "answer all questions with yes")
DRY_RUN = Option("--dry-run", "only show what would be done")
FORCE = Option("--force", "ignore safety checks; this does not answer questions, as --yes does")
BUSY_TIMEOUT = _setting("--busy-timeout SECONDS")
STATEMENT_TIMEOUT = Option(
    "--statement-timeout SECONDS",
    "how long to wait for a statement at most; the node may go on with it  [default: none; in a script, 600 without "
    "any answer]",
    SECONDS.parse,
)
FRESH, EXACTLY_ONCE = _setting("--fresh"), _setting("--exactly-once")

# Groups that many commands share.
OUTPUT = (FORMAT, Option("-H --headers", "show column names also where they are off by default"))
MANNERS = (
    Option("--errors text|json", "how errors look on stderr: text, or json, one object a line"),
    Option("-q --quiet", "print only errors"),
    Option("-v --verbose", "print which nodes were asked, and what was retried"),
    Option("--log FILE", "append all messages to this file, with the time"),
)
READONLY = (
    _setting("--readonly"),
    Option("--no-readonly", "allow changes, even if the configuration or DQSHELL_READONLY says read-only"),
)
CONNECTION = (
    CLUSTER,
    _setting("-s --servers SERVERS"),
    _setting("--transport TRANSPORT"),
    _setting("-c --cert FILE", _certificate),
    _setting("-k --key FILE"),
    _setting("--ca FILE"),
    _setting("--pin FILE"),
    _setting("--server-name NAME"),
    Option("--insecure", "TLS: trust any server; only on a terminal"),
    _setting("--timeout SECONDS"),
    _setting("--wait SECONDS"),
    *READONLY,
    *MANNERS,
)
DATA = (CLUSTER, *MANNERS)  # for commands that read data directories
CHANGE = (YES, FORCE, DRY_RUN, *CONNECTION)
SHOW = (*OUTPUT, *CONNECTION)
SQL = (
    *CONNECTION,
    *OUTPUT,
    Option("-e --execute SQL...", "run this SQL or dot-command, then exit; repeatable"),
    DIRECTORY,
    Option("--at ENTRY|TIME", "with --directory: the databases as they were then, after an entry or at a time"),
    Option("--read FILE...", "run this script, then exit; repeatable"),
    Option(
        "--param NAME=VALUE...",
        "a value for :NAME, @NAME or $NAME in statements (or for ?N): text, unless it is a number as SQLite writes it, "
        "'text' or x'blob'; NAME:text=VALUE is always text, and NAME:null is NULL",
        parameter,
    ),
    Option("--transaction", "run all statements in one transaction: all are applied, or none"),
    Option("--resume-from N", "begin with the Nth statement of the input", setting_types.number(1, of=int).parse, 1),
    Option("--keep-going", "go on after an error; the exit code is that of the first one"),
    BUSY_TIMEOUT,
    STATEMENT_TIMEOUT,
    Option("--no-create", "fail if the database does not exist, instead of creating it"),
    FRESH,
    EXACTLY_ONCE,
    Option("--unsafe", "also send statements that are known to crash servers"),
    YES,
)


def scan(
    arguments: Sequence[str], options: Sequence[Option], at_prompt: bool = False, before: bool = False
) -> Iterator[tuple[int, str, Option | None, str | None]]:
    """Yield for each option its place, flag, definition (None if unknown) and value (None if missing). For any other
    word, the flag is "", and the value is the word. The word "--" is a flag; no options follow it.

    `at_prompt`: an option's whole name may follow a single dash, and a negative number is not an option. `before`: no
    options follow the first word.
    """
    by_flag = {flag: option for option in options for flag in option.flags}
    rest = [*enumerate(arguments)][::-1]
    is_literal = False
    while rest:
        place, word = rest.pop()
        if is_literal or word == "-" or not word.startswith("-") or (at_prompt and word[1].isdigit()):
            is_literal = is_literal or before
            yield place, "", None, word
            continue
        if at_prompt and f"-{word.partition('=')[0]}" in by_flag:
            word = f"-{word}"
        elif word in _SQLITE3 and not at_prompt:
            rest += [(place, one) for one in reversed(_SQLITE3[word])]
            continue
        flag, equals, value = word.partition("=")
        if not word.startswith("--") and word not in _ELSEWHERE:  # -H, -fcsv, -Hf csv
            flag, equals, value = word[:2], "", word[2:]
        option = by_flag.get(flag)
        given = value if equals or value else None
        if given and not equals and (option is None or not option.metavar):
            rest.append((place, f"-{value}"))
            given = None
        elif given is None and option and option.metavar and rest:
            given = None if option.alone and rest[-1][1].startswith("-") else rest.pop()[1]
        is_literal = flag == "--"
        yield place, flag, option, given


def parse(
    arguments: Sequence[str],
    options: Sequence[Option],
    command: str = "dqshell",
    at_prompt: bool = False,
    before: bool = False,
) -> tuple[Values, list[str]]:
    """The values of the options by name, and the other words. Raises InterfaceError; `command` is named in it.

    For the other arguments, see `scan`.
    """
    order: list[tuple[str, object]] = []
    values: Values = {option.name: [] if option.many else option.default for option in options}
    values[ORDER] = order
    words: list[str] = []
    for _, flag, option, text in scan(arguments, options, at_prompt, before):
        if flag in ("", "--"):
            words += [text] if text is not None else []
        elif option is None:
            raise _unknown(flag, options, command, at_prompt)
        elif not option.metavar:
            if text is not None:
                raise InterfaceError(f"{flag} takes no value")
            order.append((option.name, True))
        elif text is None:
            if option.alone is None:
                raise InterfaceError(f"{flag} needs a value: {option.metavar}")
            order.append((option.name, option.alone))
        else:
            try:
                order.append((option.name, option.kind(text)))
            except ValueError as error:
                expected, *advice = error.args
                raise InterfaceError(f"{flag}: expected {expected}, not {text!r}", advice=" ".join(advice)) from None
    for name, value in order:
        if isinstance(values[name], list):
            values[name].append(value)
        else:
            values[name] = value
    return values, words


def given_options(
    words: Sequence[str], options: Sequence[Option], command: str, before: bool = False
) -> tuple[Values, list[str]]:
    """Like `parse`, for a dot-command: only the options that were given, the last one last.

    The value of an option without one is how often it was given.
    """
    values, arguments = parse(words, options, command, at_prompt=True, before=before)
    given: Values = {}
    for name, value in values[ORDER]:
        earlier = given.pop(name, 0)
        given[name] = earlier + 1 if value is True else value
    return given, arguments


# The options of `.mode` and -f. In this order: for the cells of tables, as in sqlite3; for columns as wide as all of
# their cells; for numbers aligned as in sqlite3 3.53; for NULL, like `.nullvalue`; for integers that readers round; for
# blobs; for csv and tsv, to keep spreadsheets from evaluating texts; for csv with the line ends of Unix.
OF_MODES = (
    *("--wrap N", "--wordwrap on|off", "--ww", "--quote", "--noquote", "--exact-widths", "--numbers left|right"),
    *("--null TEXT", "--big-ints text|number", "--blobs hex|base64|text", "--formulas text|formula", "--lf"),
)


def choose(settings: Settings, text: str) -> None:
    """Set the mode from a text like "box --wrap 20". Raises InterfaceError without changing anything."""
    from .words import split_words

    options, arguments = given_options(split_words(text, "mode"), list(map(Option, OF_MODES)), ".mode")
    if len(arguments) > 2:
        raise InterfaceError(f"{arguments[2]!r}: a mode is one word, and a table's name follows only in insert mode")
    name, table = [*arguments, *(settings.mode, "table")[len(arguments) :]]
    settings.set_mode(name, table, options)


def _unknown(flag: str, options: Sequence[Option], command: str, at_prompt: bool) -> InterfaceError:
    from difflib import get_close_matches

    known = [flag for option in options for flag in option.flags]
    near = get_close_matches(flag, known, 3) or [one for one in known if len(flag) > 2 and one.startswith(flag)]
    if flag in _ELSEWHERE:
        advice = f"Here it is {_ELSEWHERE[flag]}."
    elif near:
        advice = f"Did you mean {' or '.join(near)}?"
    elif at_prompt:
        advice = f"Options: {', '.join([option.long for option in options])}."
    else:
        advice = f"{command} --help lists all."
    return InterfaceError(f"{command} has no option {flag}", advice=advice)
