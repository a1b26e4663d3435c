"""Refuse the words of sqlite3 and psql that click would take for other options of ours.

sqlite3's options are whole words after one dash. Click takes such a word for several short options, the last of which
gets the rest as its value. So it would run something else:

    -echo     -e cho     runs the statement "cho"
    -stats    -s tats    looks for the server "tats"

`check_words` refuses these before click sees them. Real values may still be attached, as in -fcsv or -e'SELECT 1'.
"""

from __future__ import annotations

import os
import re
from collections.abc import Sequence

import click

from ...errors import InterfaceError
from ...shell_command import shell_command
from .other_tools import ECHO_OF_PSQL, SQL_OPTION_HINTS
from .parsing import option_words
from .unknown_words import is_no_sql

_SETTINGS_OF_PSQL = ("AUTOCOMMIT", "ECHO", "FETCH_COUNT", "ON_ERROR_", "QUIET", "SHOW_CONTEXT", "VERBOSITY")  # prefixes


def check_words(command: click.Command, name: str, words: Sequence[str]) -> None:
    """Raise InterfaceError for a word with one dash that is not meant as short options. `name` is for the message.

    Three forms are left to click: known or single options, words with two dashes, and -c, -k or -s with the name of an
    existing file attached. `-vNAME=VALUE` is psql's way to set a variable, but `-vC...` is our -v followed by -C.
    """
    flags = {flag for param in command.params for flag in param.opts}
    runs_sql = "--execute" in flags
    for place, word, _ in option_words(command.params, words):
        next_word = "".join(words[place + 1 : place + 2])
        if runs_sql and word == "-e" and re.fullmatch(r"-\w+", next_word):
            raise InterfaceError(f"-e needs SQL, not the option {next_word}", advice=ECHO_OF_PSQL)
        flag = word.partition("=")[0]
        is_attached_file = word[1] in "cks" and os.path.isfile(word[2:])
        if flag in flags or len(flag) == 2 or word.startswith("--") or is_attached_file:
            continue
        if f"-{flag}" in flags:
            raise InterfaceError(f"{name} has no option {flag}", advice=f"Write it with two dashes: `-{flag}`.")
        if runs_sql and re.match(r"-v(?!C)\w+=", word):
            raise variable_error(word[2:])
        if runs_sql and flag in SQL_OPTION_HINTS:
            raise InterfaceError(f"{name} has no option {flag}", advice=SQL_OPTION_HINTS[flag])
        if flag in SQL_OPTION_HINTS or (runs_sql and re.fullmatch("-e[a-z-]+", word) and is_no_sql(word[2:])):
            raise InterfaceError(f"{name} has no option {flag}", advice=f"`{name} --help` lists all options.")


def variable_error(assignment: str) -> InterfaceError:
    """The error for psql's `-v NAME=VALUE`."""
    name = assignment.partition("=")[0]
    if name.startswith(_SETTINGS_OF_PSQL):
        advice = "Leave out -v and the variable. Options such as `--keep-going` and `--transaction` control a script."
    else:
        advice = f"Use `{shell_command('--param', assignment)}`, and write :{name} in the SQL, without quotes."
    return InterfaceError(f"-v means --verbose here, so it does not set psql's variable {assignment}", advice=advice)
