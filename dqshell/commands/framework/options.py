"""Define the options that many commands share, as decorators, and read the value of -f.

A command puts a single option or a whole group above its function: `@yes_option`, or `@show_options` for a command that
shows something about a cluster. Many options only override a setting of the configuration file. They take their type
and their help from config/setting_keys.py. Hidden options accept sqlite3's spellings, such as -csv and -header.

--help shows only the first sentence of the help of each of `sql_options`. The man page has all of it.
"""

import os
from collections.abc import Callable
from typing import Any

import click

from ...config import setting_keys as setting_types
from ...config.setting_keys import CLUSTER as SETTINGS
from ...config.setting_keys import SECONDS
from ...errors import InterfaceError
from .parsing import DIRECTORY, FILE_OR_STREAM, Decorator, PathKind, ValueKind, given_options, together
lazy from ...render.format_settings import Settings
lazy from .other_tools import OPTIONS_OF_PSQL
lazy from .words import split_words

SQLITE3_CSV = "csv --lf"  # what -csv stands for. In sqlite3, only `.mode csv` ends its lines with CRLF

_ONE_WORD_STATEMENTS = {"ANALYZE", "REINDEX", "VACUUM"}
VERBS = _ONE_WORD_STATEMENTS | set(
    "ALTER BEGIN COMMIT CREATE DELETE DROP EXPLAIN INSERT PRAGMA REPLACE ROLLBACK SAVEPOINT SELECT UPDATE VALUES "
    "WITH".split()
)

_KEYS = {key.option: key for key in SETTINGS.values()}
_NUMBER = setting_types.SettingType("a number", int, limits=(0, 999_999_999))
_MESSAGE_FILE = PathKind("FILE", "standard output is only for results. For standard error, give /dev/stderr")
NO_KEY_FROM_STDIN = "standard input is kept for SQL, data and answers"


def one_of(words: str) -> ValueKind:
    """The type of a value that is one of these words, which are given as in "json|text"."""
    parse = setting_types.choice(*words.split("|")).parse
    return ValueKind(words, lambda text: parse("csv" if text == SQLITE3_CSV else text))


def dot_option(usage: str, help: str = "") -> click.Option:
    """An option of a dot-command, as help shows it: "--nosys", "--skip N", "--blobs hex|base64", "--table TABLE..."."""
    flag, _, value = usage.partition(" ")
    if not value:
        return click.Option([flag], is_flag=True, help=help)
    if "|" in value:
        return click.Option([flag], type=one_of(value), help=help)
    if value == "N":
        return click.Option([flag], type=ValueKind(value, _NUMBER.parse), help=help)
    return click.Option([flag], type=ValueKind(value.removesuffix("...")), multiple=value.endswith("..."), help=help)


def _setting_option(usage: str, read: Callable[[str], object] | None = None) -> Decorator:
    """The option of a setting in config/setting_keys.py. It has no default, because its value may come from elsewhere.

    `usage` has its flags and the name of its value, as in "-c --cert FILE". The last flag selects the setting. `read`
    replaces the setting's own parser.
    """
    flags = usage.split()
    value = flags.pop() if len(flags) > 1 else ""  # the name of the value; "" for a switch
    key = _KEYS[flags[-1][2:].replace("-", "_")]
    help = key.help
    if key.variable:
        help += f" ({key.variable})"
    if not value:
        return click.option(*flags, is_flag=True, help=help)
    if isinstance(key.default, float):
        help += f"  [default: {key.default:g}]"
    read = read or key.kind.parse
    kind = PathKind(value, NO_KEY_FROM_STDIN, read) if key.kind.is_path else ValueKind(value, read)
    return click.option(*flags, type=kind, help=help)


def _sqlite3_option(flag: str, name: str = "ignored", **more: Any) -> Decorator:
    """A hidden option of sqlite3, which is a whole word after one dash. It sets our option `name`.

    A command that lacks our option refuses the hidden one, too. Without a `name`, it is accepted and has no effect.
    """

    def check(ctx: click.Context, _: click.Parameter, is_given: object) -> None:
        if not is_given or name == "ignored" or ctx.resilient_parsing:
            return
        if not any(param.name == name and param.expose_value for param in ctx.command.params):
            raise InterfaceError(
                f"{ctx.command_path} has no option --{name}", advice=f"`{ctx.command_path} --help` lists all options."
            )

    return click.option(
        flag, name, **{"is_flag": True, "hidden": True, "expose_value": False, "callback": check, **more}
    )


def parameter(text: str) -> tuple[str, str]:
    """The name and value of a parameter. The name may end with `:text`, `:sql` or `:null`."""
    name, equals, value = text.partition("=")
    plain, _, kind = name.rpartition(":")
    if not plain:  # a colon at the beginning belongs to the name
        is_complete = bool(name and equals)
    elif kind == "null":
        is_complete = not value
    else:
        is_complete = kind in ("text", "sql") and bool(equals)
    if not is_complete:
        raise ValueError("NAME=VALUE, NAME:text=VALUE, NAME:sql=LITERAL or NAME:null")
    return name, value


def is_to_be_run(word: str) -> bool:
    """Whether this is SQL or a dot-command rather than the name of a database.

    A single word such as "commit" may be a name, so of single words, only _ONE_WORD_STATEMENTS count as SQL. No name
    has a line end, or begins with a comment.
    """
    if "\n" in word or (word.startswith("/*") and "*/" in word):
        return True
    if word.startswith("."):
        return word[1:2].isalpha()
    verb, *more = word.upper().replace(";", " ").replace("(", " ").split() or [""]
    if more:
        return verb in VERBS
    return verb in _ONE_WORD_STATEMENTS


def is_address(word: str) -> bool:
    """Whether this is a node's address, which many commands take, rather than SQL such as "SELECT:1"."""
    host, _, port = word.rpartition(":")
    has_host_and_port = host != "" and port.isdecimal()
    return has_host_and_port and not any(map(str.isspace, word)) and not is_to_be_run(f"{host} {port}")


def _read_certificate(text: str) -> str:
    """Check the value of -c, which other shells use for a command to run. Raises ValueError."""
    line = " ".join(text.split())  # a certificate may be given as text, whose line ends do not make it SQL
    is_command = line.startswith("\\") or line.upper().startswith(("SHOW ", "DESC ", "DESCRIBE "))
    if (is_command or is_to_be_run(line)) and not os.path.exists(text):
        raise ValueError("a certificate", OPTIONS_OF_PSQL)
    return text


def _read_mode(text: str) -> str:
    """Check the value of -f, which psql uses for a script. Raises ValueError."""
    if text.endswith(".sql") or text == "-" or (("." in text or "/" in text) and os.path.exists(text)):
        raise ValueError("a format", OPTIONS_OF_PSQL)
    if text.startswith("-") and len(text) == 2:  # the user has left the value out, so -f has taken the next option
        raise ValueError("a format", "Put a format after -f, as in `-f csv`.")
    return text


cluster_option = click.option(
    "-C",
    "--cluster",
    type=ValueKind("CLUSTER"),
    help="select a cluster by its name. The name is that of an application, as `dqshell profiles` lists it, or "
    "of a cluster in the configuration file (DQSHELL_CLUSTER)",
)
format_option = click.option(
    "-f",
    "--format",
    type=ValueKind("MODE", _read_mode),
    help="print results as table, csv, json, list, line, markdown or in another format. The section OUTPUT MODES "
    "lists all formats",
)
directory_option = click.option(
    "--directory",
    type=DIRECTORY,
    help="read a node's data directory, or a copy of it, instead of a running cluster. If it holds only one "
    "database, you need not name that",
)
yes_option = click.option("-y", "--yes", is_flag=True, help="answer all questions with yes")
dry_run_option = click.option("--dry-run", is_flag=True, help="show what would be done, without doing it")
force_option = click.option(
    "--force", is_flag=True, help="go on even if a safety check fails. To skip the confirmation as well, add --yes"
)
busy_timeout_option = _setting_option("--busy-timeout SECONDS")
statement_timeout_option = click.option(
    "--statement-timeout",
    type=ValueKind("SECONDS", SECONDS.parse),
    help="stop waiting for a statement after this time; the node may keep running it. By default, a statement "
    "may take any time, but a script gives up if the node sends no answer at all for 600 seconds",
)
fresh_option = _setting_option("--fresh")
exactly_once_option = _setting_option("--exactly-once")

# Groups that many commands share.
_MODES = "ascii box column html json line list markdown quote table tabs".split()
output_options = together(
    format_option, click.option("-H", "--headers", is_flag=True, help="show column names, even in formats such as csv")
)
# Every command with -c or -s needs all of these, or click reads -csv as "-c sv".
sqlite3_options = together(
    *(_sqlite3_option(f"-{mode}", "format", flag_value=mode) for mode in _MODES),
    _sqlite3_option("-csv", "format", flag_value=SQLITE3_CSV),
    _sqlite3_option("-header", "headers"),
    _sqlite3_option("-readonly", "readonly"),
    *map(_sqlite3_option, ("-noheader", "-batch", "-bail", "-nofollow")),  # ignored: dqshell's default anyway
    _sqlite3_option("-1", "transaction"),  # of psql
)
message_options = together(
    sqlite3_options,
    click.option(
        "--errors",
        type=one_of("text|json"),
        help="print errors as text or as JSON. With json, each error is one line on standard error",
    ),
    click.option(
        "-q",
        "--quiet",
        is_flag=True,
        help="hide progress, and routine notices and warnings. You still see results, errors, and warnings that data "
        "may be lost or that a node may crash. The commands `health` and `compare` leave the checks that have "
        "passed out of their results",
    ),
    click.option(
        "-v",
        "--verbose",
        is_flag=True,
        help="print which nodes were asked, and what was retried. With -vv, also print the debug log",
    ),
    click.option("--log", type=_MESSAGE_FILE, help="append all messages to this file, each with its time"),
    click.option(
        "--trace",
        type=_MESSAGE_FILE,
        help="append each request to a node, and its answer, to this file. All values in them are masked "
        "(DQSHELL_TRACE)",
    ),
    click.option(
        "--trace-values", is_flag=True, help="write the real values into the file of --trace, instead of masking them"
    ),
)
readonly_options = together(
    _setting_option("--readonly"),
    click.option(
        "--no-readonly",
        is_flag=True,
        help="allow changes, even if the configuration file or DQSHELL_READONLY makes the cluster read-only",
    ),
)
connection_options = together(
    cluster_option,
    _setting_option("-s --servers SERVERS"),
    click.option(
        "--via", type=ValueKind("MEMBER=ADDRESS", _KEYS["via"].kind.parse), multiple=True, help=_KEYS["via"].help
    ),
    _setting_option("--transport TRANSPORT"),
    _setting_option("-c --cert FILE", _read_certificate),
    _setting_option("-k --key FILE"),
    _setting_option("--ca FILE"),
    _setting_option("--pin FILE"),
    _setting_option("--server-name NAME"),
    click.option(
        "--insecure",
        is_flag=True,
        help="with TLS, accept any certificate from the nodes. This option is allowed only on a terminal",
    ),
    _setting_option("--timeout SECONDS"),
    _setting_option("--wait SECONDS"),
    readonly_options,
    message_options,
)
data_options = together(cluster_option, message_options)  # for commands that read data directories
change_options = together(yes_option, force_option, dry_run_option, output_options, connection_options)
show_options = together(output_options, connection_options)
sql_options = together(
    connection_options,
    output_options,
    click.option(
        "-e",
        "--execute",
        type=ValueKind("SQL"),
        multiple=True,
        help="run this SQL or dot-command, and exit. You can repeat this option",
    ),
    directory_option,
    click.option(
        "--at",
        type=ValueKind("ENTRY|TIME"),
        help="with --directory, read the databases as they were after this log entry, or at this time",
    ),
    click.option(
        "--read",
        type=FILE_OR_STREAM,
        multiple=True,
        help="run the script in FILE, and exit. You can repeat this option. To read standard input, give - as FILE. "
        "SQL that you give as a plain argument runs before FILE, even if it stands after this option",
    ),
    click.option(
        "--param",
        type=ValueKind("NAME=VALUE", parameter),
        multiple=True,
        help="give a value to the parameter :NAME, @NAME, $NAME or ?N in the SQL. VALUE is a number if that loses "
        "nothing (7 or 1.5, but not 007 or 1.50), and otherwise the text as it is. To pass any VALUE as text, write "
        "NAME:text=VALUE. For an SQL literal such as x'00ff', write NAME:sql=LITERAL. To pass NULL, write NAME:null",
    ),
    click.option(
        "--transaction",
        is_flag=True,
        help="run all statements in one transaction. Either all of them are applied, or none is",
    ),
    click.option(
        "--dry-run",
        is_flag=True,
        help="run the script on a private copy of the database, and show what it would change. The copy is made in "
        "$TMPDIR, which needs room for twice the database",
    ),
    click.option(
        "--resume-from",
        type=ValueKind("N", setting_types.number(1, of=int).parse),
        default=1,
        help="begin with the Nth statement of the input. Use this option to continue a script that has failed. "
        "dqshell refuses if skipping the earlier statements could change what the later ones do",
    ),
    click.option(
        "--keep-going",
        is_flag=True,
        help="continue with the next statement after an error. The exit code is that of the first error",
    ),
    busy_timeout_option,
    _setting_option("--idle-timeout SECONDS"),
    statement_timeout_option,
    click.option("--no-create", is_flag=True, help="fail instead of creating a missing database"),
    fresh_option,
    exactly_once_option,
    click.option(
        "--unsafe",
        is_flag=True,
        help="send even those statements that are known to crash a node, which dqshell otherwise refuses",
    ),
    yes_option,
)


# The options of `.mode` and -f, with their help.
OF_MODES = {
    "--wrap N": "in a table, wrap each value after N characters",
    "--wordwrap on|off": "in a table, choose whether long values are wrapped between words",
    "--ww": "in a table, wrap long values between words",
    "--quote": "in a table, show each value as an SQL literal",
    "--noquote": "in a table, show values without the quotes of SQL",
    "--exact-widths": "wait for all rows, and make each column of a table as wide as its values need",
    "--numbers left|right": "in a table, align numbers to this side",
    "--null TEXT": "write TEXT for NULL, if the format has no notation of its own for NULL",
    "--big-ints text|number": "with `text`, write large integers as text in JSON, csv and tsv, so that the program "
    "that reads them does not round them",
    "--blobs hex|base64|text": "write all blobs in this encoding",
    "--formulas text|formula": "with `text`, keep spreadsheets from evaluating the texts in csv and tsv as formulas",
    "--lf": "end the lines of csv with LF instead of CRLF",
}


def choose(settings: Settings, text: str) -> None:
    """Set the mode from a text like "box --wrap 20". Raises InterfaceError without changing anything."""
    options, arguments = given_options(split_words(text, "mode"), list(map(dot_option, OF_MODES)), ".mode")
    if len(arguments) > 2:
        raise InterfaceError(f"{arguments[2]!r}: a mode is one word, and a table's name follows only in insert mode")
    name = arguments[0] if arguments else settings.mode  # options alone change the present mode
    table = arguments[1] if len(arguments) == 2 else "table"
    settings.set_mode(name, table, options)
