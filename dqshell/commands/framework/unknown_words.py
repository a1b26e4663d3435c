"""Guess what a word means: SQL, an address, a command of another tool, or a mistyped one of ours.

If the first word of a command line is no command, it is taken for the name of a database. So `dqshell helth` would open
a prompt on a new database. If there is no such database, commands/sql/sql_command.py asks `mistaken_database` for an
error that says what the user probably meant:

    helth             Did you mean health?
    failover          Did you mean transfer?      (a command of patronictl; see other_tools.py)
    10.0.0.1:9001     is a server, not a database
    SELCT * FROM t    Did you mean SELECT?

`mistaken_words` does the same if a word follows that is no SQL, and `unknown_at_prompt` for the first word of a line at
the prompt. `check_words` refuses the words of sqlite3 and psql that click would take for other options of ours.
"""

import os
import re
from collections.abc import Collection, Iterable, Sequence

import click

from ...errors import ConfigurationError, InterfaceError
from ...shell_command import shell_command
from ...wording import similar
from .catalog import ALIASES, COMMANDS
lazy from ...output.error_text import shortened
lazy from ...sqltext.invisible import advice_on_invisible
lazy from .options import VERBS, is_address, is_to_be_run
lazy from .other_tools import ECHO_OF_PSQL, FOREIGN_COMMANDS, LEADING_WORDS, SQL_OPTION_HINTS
lazy from .parsing import option_words

_DIGITS = "0123456789"
_CLAUSES = {"*", "=", "FROM", "INTO", "WHERE"}
_OTHER_VERBS = {"ATTACH", "DESC", "DESCRIBE", "SHOW", "TRUNCATE", "USE"}
NO_GUESS = "Begin with a command, or give a database and then SQL in quotes. `dqshell --help` lists all commands."

# Other words that are typed at a prompt.
_HINTS = {
    **dict.fromkeys(("clear", "cls"), "Ctrl-L clears the screen."),
    "truncate": "SQLite has no TRUNCATE. `DELETE FROM TABLE` empties a table.",
    "start": "A transaction starts with BEGIN. In a temporary sandbox, .start starts a node.",
    "copy": r"SQLite has no COPY. Use \copy or .import.",
    "set": "SQLite has no SET. PRAGMA changes its settings, and .set those of the prompt.",
    "dqshell": "Type that in a shell. Here, commands begin with a dot, as in .nodes, and SQL needs no quotes.",
    "source": "Did you mean .read? It runs a script.",
    **dict.fromkeys(("ls", "dir", "list"), "Did you mean .tables or .nodes? .help lists the commands."),
}

_SETTINGS_OF_PSQL = ("AUTOCOMMIT", "ECHO", "FETCH_COUNT", "ON_ERROR_", "QUIET", "SHOW_CONTEXT", "VERBOSITY")  # prefixes


def probable_command(word: str) -> str:
    """The command of the command line that an unknown word probably means, or ""."""
    word = word.lower()
    if word in FOREIGN_COMMANDS:
        return FOREIGN_COMMANDS[word]
    return _closest_command(word, [*COMMANDS, *ALIASES])


def _closest_command(word: str, commands: Iterable[str]) -> str:
    """A word with another first letter is another word: `move` is no mistake for `remove`."""
    return _closest(word, [name for name in commands if name[0] == word.lstrip("./:")[:1]])


def _closest(word: str, known: Iterable[str], similarity: float = 0.75) -> str:
    """The known word that this one is probably a misspelling of, or ""."""
    return next(iter(similar(word, known, 1, similarity)), "")


def is_no_sql(argument: str) -> bool:
    """Whether this argument is a single word that cannot be a whole statement.

    That is true of "list" and "copy.db". It is false for a dot-command, and for a verb of SQL such as COMMIT, except
    for SELECT, UPDATE and DELETE, which cannot stand alone. `is_to_be_run` recognizes most verbs only if another word
    follows, so " x" is appended.
    """
    if argument.upper() in ("SELECT", "UPDATE", "DELETE"):  # forgotten quotes, or as in `member update`
        return True
    is_word = re.fullmatch(r"(?!--)[\w./~:\[\]-]+", argument) and not is_to_be_run(f"{argument} x")
    return bool(is_word) and argument.upper() != "END"  # it means COMMIT, but `is_to_be_run` does not know it


def how_to_complete(shell: str) -> str:
    if shell not in ("bash", "zsh", "fish"):
        return "Tab works only in bash, zsh and fish."
    return f"To set up Tab, put this line into the start file of {shell}:\n  {completion_line(shell)}"


def completion_line(shell: str) -> str:
    command = f"_DQSHELL_COMPLETE={shell}_source dqshell"
    return f"{command} | source" if shell == "fish" else f'eval "$({command})"'


def resembles_sql(word: str) -> bool:
    """Whether this is a statement with a mistake, or one of another shell, rather than a name such as "my shop"."""
    first, *more = word.upper().split() or [""]
    if first.startswith(("\\", "/*")) or word.endswith(";"):
        return True
    return bool(more) and bool(_CLAUSES.intersection(more) or first in _OTHER_VERBS or _closest(first, VERBS))


def mistaken_database(word: str, known: Sequence[str] = ()) -> ConfigurationError | None:
    """The error for a word that names no database, and probably means something else; None if there is no guess.

    The word may also be a misspelling of one of the `known` databases.
    """
    if os.path.isfile(word):
        return ConfigurationError(
            f"{word!r} is a file, not a database of the cluster",
            advice="To copy an SQLite file into the cluster, use the command `restore`. To load a table, use `import`.",
        )
    if is_address(word):
        advice = f"Type:\n  {shell_command('dqshell', '-s', word, 'DATABASE')}"
        return ConfigurationError(f"{word!r} is a server, not a database", advice=advice)
    if resembles_sql(word):
        shown = f"'{shortened(word)}'" if word.startswith("\\") and word.isprintable() else repr(shortened(word))
        if verb := _closest(word.upper().split()[0], VERBS):
            advice = f"Did you mean {verb}?"
            return ConfigurationError(f"{shown} is not a database, and does not begin like SQL", advice=advice)
        return ConfigurationError(
            f"{shown} is not a database, but dqshell expects the name of a database first",
            advice="To run it as a statement or a command, put the database's name before it.",
        )
    if word == "completion":
        advice = how_to_complete(os.path.basename(os.environ.get("SHELL", "bash")))
    elif (meant := probable_command(word)).startswith("DATABASE ."):
        advice = (
            f"To list the {word.lower()}, run:\n  {shell_command('dqshell', *meant.split())}\n"
            f"To open a new database named {word!r}, run:\n  {shell_command('dqshell', 'sql', '--', word)}"
        )
    elif meant := meant or _probable_database(word, known):
        advice = f"Did you mean {meant}? If you want to create the database {word!r}, type `sql` before its name."
    else:
        return None
    return ConfigurationError(f"{word!r} is neither a command nor a database", advice=advice)


def mistaken_words(words: Sequence[str]) -> ConfigurationError | None:
    """The error for arguments of which the first is no command, and the second no SQL.

    Returns None if the second may simply be mistyped SQL, as in `shop comit`, which the server explains better.
    """
    first, second = words[:2]
    message = f"{shortened(first)!r} is not a command, and {shortened(second)!r} is not SQL"
    if first in ("completion", "completions"):
        return ConfigurationError(f"{first!r} is not a command", advice=how_to_complete(second))
    if error := mistaken_command(first, second):
        return error
    if os.path.isfile(second) or second.endswith(".sql"):
        return ConfigurationError(
            f"{shortened(first)!r} is not a command, and {shortened(second)!r} is a file name, not SQL",
            advice="To run a script, use `--read FILE`. The command `import` loads a table, and `restore` loads a "
            "backup.",
        )
    if second in COMMANDS and "DATABASE" in COMMANDS[second].load().arguments:  # shop backup copy.db
        usage = shell_command("dqshell", second, "--help")
        return ConfigurationError(
            f"the command {second!r} must come first, before {shortened(first)!r}",
            advice=f"To see the order of its arguments, run:\n  {usage}",
        )
    if FOREIGN_COMMANDS.get(second, "").startswith("DATABASE ."):  # shop tables
        return ConfigurationError(message, advice=f"Did you mean .{second}?")
    names_command = any(word in (*COMMANDS, *ALIASES, *FOREIGN_COMMANDS, *LEADING_WORDS) for word in words)
    if names_command or is_address(second) or len(words) > 2:
        return ConfigurationError(message, advice=NO_GUESS)
    return None


def mistaken_command(first: str, second: str) -> ConfigurationError | None:
    """The error for a line that begins with these words, if they stand for one of our commands. `second` may be ""."""
    meant = _meant_by_phrase(first, second) if second else probable_command(first)
    if not meant:
        return None
    phrase = f"{first} {second}".strip() if first in LEADING_WORDS else first
    return ConfigurationError(f"{shortened(phrase)!r} is not a command", advice=f"Did you mean {meant}?")


def _meant_by_phrase(first: str, second: str) -> str:
    """The command that a line with these first two words probably means, or ""."""
    if f"{first} {second}" in FOREIGN_COMMANDS:
        return FOREIGN_COMMANDS[f"{first} {second}"]
    if first in LEADING_WORDS:
        return second if second in (*COMMANDS, *ALIASES) else FOREIGN_COMMANDS.get(second, "")
    return "--help" if first == "help" else probable_command(first)


def _probable_database(word: str, known: Sequence[str]) -> str:
    """The known database of which this word is probably a misspelling, or ""."""
    others = [name for name in known if name.rstrip(_DIGITS) != word.rstrip(_DIGITS)]  # shop2 is no mistake for shop
    if not others:
        return ""
    same_letters = (name for name in others if _letters(name) == _letters(word))
    return _closest(word, others, 0.8) or next(same_letters, "")


def _letters(name: str) -> list[str]:
    """What stays the same if keys are swapped, or Shift is held."""
    return sorted(name.lower())


def unknown_at_prompt(word: str, commands: Collection[str]) -> InterfaceError:
    """The error for input that begins with this word, and is neither a command nor SQL."""
    advice = advice_on_invisible(word) or _advice_at_prompt(word, commands)
    if word[0].isalpha() or word[0] in "/:":
        return InterfaceError(f"unknown command {word!r}", advice=advice)
    return InterfaceError(f"no SQL begins with {word!r}", advice=advice)


def _advice_at_prompt(word: str, commands: Collection[str]) -> str:
    name = word.lower()
    if name in _HINTS:
        return _HINTS[name]
    command = name if name in commands else ALIASES.get(name) or FOREIGN_COMMANDS.get(name, "")
    if command.partition(" ")[0] not in commands:
        if verb := _closest(word.upper(), sorted(VERBS)):
            return f"Did you mean {verb}?"
        command = _closest_command(name, commands)
    if command:
        return f"Did you mean .{command}? .help lists the commands."
    return "Commands begin with a dot, and .help lists them. SQL ends with a semicolon."


def check_words(command: click.Command, name: str, words: Sequence[str]) -> None:
    """Raise InterfaceError for a word with one dash that is not meant as short options. `name` is for the message.

    sqlite3's options are whole words after one dash. Click takes such a word for several short options, the last of
    which gets the rest as its value. So it would run something else:

        -echo     -e cho     runs the statement "cho"
        -stats    -s tats    looks for the server "tats"

    Real values may still be attached, as in -fcsv or -e'SELECT 1'.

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
