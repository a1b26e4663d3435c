"""Say what to type in place of an option of sqlite3 or psql that dqshell lacks.

sqlite3's options are whole words after one dash. Click takes such a word for several short options, the last of which
gets the rest as its value. So it would run something else:

    -echo     -e cho     runs the statement "cho"
    -stats    -s tats    looks for the server "tats"

`check_words` refuses these before click sees them. Real values may still be attached, as in -fcsv or -e'SELECT 1'.
Where a whole line can be suggested, suggestions.py does that instead of the hints here.
"""

from __future__ import annotations

import os
import re
from collections.abc import Sequence

import click

from ...errors import InterfaceError
from ...shell_command import shell_command
from .parsing import option_words, peek
from .unknown_words import is_no_sql


def _first(command: str, x: str = "") -> str:
    """The hint to run this dot-command before the SQL. `x` is what an X in the command stands for.

    The hint gives the SQL an -e, too. As a plain argument, the SQL would run before any -e, and with -e, stdin is not
    read.
    """
    hint = f"Make `{command}` the first line of the input, or use `-e '{command}' -e SQL`."
    return f"{hint} Replace X with {x}." if x else hint


ECHO_OF_PSQL = "If you want to echo statements as in psql, make `.echo on` the first line of the input."
_NO_USE = "Leave it out, because dqshell has no such setting."

# An option of sqlite3 stands here with one dash, although it may have two.
_HINTS_BY_OPTIONS = {
    "-echo -a --echo-all --echo-queries": _first(".echo on"),
    "-separator -F --field-separator": _first(".separator X", "the text that separates the columns"),
    "-newline -R --record-separator": _first(
        ".separator | X", "the text that ends each row. The | separates the columns"
    ),
    "-z --field-separator-zero": _first(r".separator \0"),
    "-0 --record-separator-zero": _first(r".separator | \0"),
    "-nullvalue": _first(".nullvalue X", "the text to show for NULL"),
    "-eqp -eqpfull -scanstats": _first(".eqp on"),
    "-stats": _first(".timer on"),
    "-P --pset": _first(r"\pset NAME VALUE"),
    "-cmd": "Make the command the first line of the input, or use `-e COMMAND -e SQL`.",
    "-init": "Use `--read FILE -e SQL`, or `--read FILE --read -` to go on with stdin. At the prompt: `.read FILE`.",
    "-version": "Type `--version`, with two dashes.",
    "-safe": "The closest option is `--readonly`, which protects the cluster and its data. Unlike sqlite3's option, "
    "it still lets .shell run programs, and .output write files.",
    "-ifexists": "`--no-create` keeps dqshell from creating a missing database.",
    "-interactive": "Leave it out. The prompt opens if stdin is a terminal, and no SQL is given.",
    "-memtrace -pcachetrace -vfstrace --echo-hidden": "`--trace FILE` records each request to a node, and its answer.",
    "-L --log-file": "`--log FILE` appends all messages to a file. For the results, redirect the output with >.",
    "-b --echo-errors": "Leave it out. An error in a script always names the line of its statement.",
    "-l --list": "Give the dot-command `.databases` in place of the SQL, after the name of any database.",
    "-w -W --no-password --password": "Leave it out, because dqlite has no passwords. TLS needs `--cert` and `--key`.",
    "-n --no-readline": "For a prompt without line editing, begin the command with `TERM=dumb`.",
    "-S --single-line": "Leave it out, and end each statement with a semicolon, or give each with its own `-e`.",
    "--single-step": "Leave it out, and type the statements at the prompt, one by one.",
    "--set --variable": "`--param NAME=VALUE` gives a value to :NAME in the SQL. ON_ERROR_STOP is on by default.",
    "-A -t --no-align --tuples-only": "`-f list` writes only the rows, without alignment.",
    "-x --expanded": "`-f vertical` writes one column per line.",
    "-noheaders": "Write `-noheader`.",
    "-append -backslash -deserialize -escape -heap -lookaside -maxsize -mmap -multiplex -no-rowid-in-view -no-utf8 "
    "-noinit -nonce -pagecache -screenwidth -sorterref -threadsafe -unsafe-testing -utf8 -vfs -zip "
    "-T --table-attr -X --no-psqlrc": _NO_USE,
}
_HINTS = {option: hint for options, hint in _HINTS_BY_OPTIONS.items() for option in options.split()}

_SETTINGS_OF_PSQL = "ECHO ECHO_HIDDEN FETCH_COUNT ON_ERROR_ROLLBACK QUIET SHOW_CONTEXT VERBOSITY".split()


def instead_of_option(flag: str) -> str:
    """The hint for an option that the command `sql` lacks; "" if neither sqlite3 nor psql has it."""
    if flag.startswith("--") and len(flag) > 3:
        return _HINTS.get(flag) or _HINTS.get(flag[1:], "")
    return _HINTS.get(flag, "")


def first_unknown(command: click.Command, words: Sequence[str]) -> str:
    """The first option among the words that the command lacks, such as -F for `-qF,`; "" if there is none.

    `peek` parses the words, and leaves those that it does not know in `args`. `option_words` yields each option with
    its value.
    """
    options = [param for param in command.params if isinstance(param, click.Option)]
    for word, _ in option_words(options, peek(options, words).args):
        return word.partition("=")[0] if word.startswith("--") else word[:2]
    return ""


def check_words(command: click.Command, name: str, words: Sequence[str]) -> None:
    """Raise InterfaceError for a word with one dash that is not meant as short options. `name` is for the message.

    Three forms are left to click: known or single options, words with two dashes, and -c, -k or -s with the name of an
    existing file attached. `-vNAME=VALUE` is psql's way to set a variable, but `-vC...` is our -v followed by -C.
    """
    flags = {flag for param in command.params for flag in param.opts}
    runs_sql = "--execute" in flags
    for word, value in option_words(command.params, words):
        if runs_sql and word == "-e" and re.fullmatch(r"-\w+", value):
            raise InterfaceError(f"-e needs SQL, not the option {value}", advice=ECHO_OF_PSQL)
        flag = word.partition("=")[0]
        is_attached_file = word[1] in "cks" and os.path.isfile(word[2:])
        if flag in flags or len(flag) == 2 or word.startswith("--") or is_attached_file:
            continue
        if f"-{flag}" in flags:
            raise InterfaceError(f"{name} has no option {flag}", advice=f"Write it with two dashes: `-{flag}`.")
        if runs_sql and re.match(r"-v(?!C)\w+=", word):
            raise variable_error(word[2:])
        if runs_sql and flag in _HINTS:
            raise InterfaceError(f"{name} has no option {flag}", advice=_HINTS[flag])
        if flag in _HINTS or (runs_sql and re.fullmatch("-e[a-z-]+", word) and is_no_sql(word[2:])):
            raise InterfaceError(f"{name} has no option {flag}", advice=f"`{name} --help` lists all options.")


def variable_error(assignment: str) -> InterfaceError:
    """The error for psql's `-v NAME=VALUE`."""
    name = assignment.partition("=")[0]
    if name == "ON_ERROR_STOP":
        advice = "Leave out -v and the variable. A script stops at its first error, unless you give `--keep-going`."
    elif name == "AUTOCOMMIT":
        advice = "Leave out -v and the variable. To run all statements in one transaction, give `--transaction`."
    elif name in _SETTINGS_OF_PSQL:
        advice = "Leave out -v and the variable, because dqshell has no such variable."
    else:
        advice = f"To give a value to a parameter in the SQL, use `{shell_command('--param', assignment)}`."
    return InterfaceError(f"-v means --verbose here, so it does not set psql's variable {assignment}", advice=advice)
