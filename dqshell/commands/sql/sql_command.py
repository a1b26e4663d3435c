"""Run SQL from the command line, from files, from a pipe, or at the prompt.

This is the command `sql`, which runs whenever the command line names no other one. Most of this module finds out what
its first word means:

    dqshell shop "SELECT 1"            a database of the cluster
    dqshell "SELECT 1"                 SQL for the configured database
    dqshell 10.0.0.1:9001 shop         a server, and then a database
    dqshell ./backup.db "SELECT 1"     an SQLite file, which tools/offline/ opens
    dqshell helth                      a mistyped command, unless the cluster has such a database

A mistake must end with an error that says what to type, and must not create a database. Once the database is known,
feeding.py gives the input to an Interpreter, or opens the prompt.

`words` are the arguments that are not options. Three tests tell what such a word is:

    is_to_be_run   it is SQL or a dot-command, and so no database: "SELECT 1", ".tables"
    resembles_sql  it looks like a statement, perhaps with a mistake or for another shell: "SELCT 1", "SHOW TABLES"
    is_no_sql      it is a single word that cannot be a whole statement: "list", "copy.db"

The decisions also depend on these parts of the `Call`:

    call.values             the options, by name
    call.named              the user has typed the word "sql", so the first word is not a mistyped command
    call.database           the configured database
    call.names_cluster      an option or an environment variable names a cluster
    call.chosen["servers"]  the servers, wherever they come from; also those of a cluster that dqshell has offered
"""

import os
import re
from collections.abc import Sequence
from itertools import pairwise

import click

from ...errors import ConfigurationError, Error
from ...shell_command import shell_command
from ..framework import parsing
from ..framework.call import Call
from ..framework.catalog import ALIASES, COMMANDS, ToolFunction
from ..framework.options import is_address, is_to_be_run, sql_options
from ..framework.parsing import ValueKind
lazy from ...driver import Session
lazy from ...driver.quirks.releases import identify
lazy from ...driver.routing.databases import look_up
lazy from ...driver.routing.leader import Search
lazy from ...node_data.sqlite_files.compressed import is_sqlite_file, why_not_sqlite_file
lazy from ...output.error_text import shortened
lazy from ..framework.other_tools import ECHO_OF_PSQL
lazy from ..framework.unknown_words import (
    NO_GUESS,
    is_no_sql,
    mistaken_database,
    mistaken_words,
    probable_command,
    resembles_sql,
    variable_error,
)
lazy from .feeding import console_for, feed, interpreter_for, opens_prompt

_LEADER_SEARCH_SECONDS = 0.3  # seconds to find a leader who can say that a database is new
_BEGIN = """To begin:
  dqshell sandbox                    try everything on a throw-away cluster
  dqshell -s 10.0.0.1:9001 nodes     show your cluster
  dqshell -s 10.0.0.1:9001 DATABASE  open a prompt; add SQL to run it and exit
  dqshell --help                     list all commands
DQSHELL_SERVERS and DQSHELL_DATABASE set the defaults."""


# The options exist already, because they were needed to find the command. To make them again would slow the start.
@click.command(cls=parsing.Command, params=[*parsing.options_of(sql_options)])
@click.argument("database", type=ValueKind("DATABASE"), required=False)
@click.argument("sql", type=ValueKind("SQL"), nargs=-1)
def sql(call: Call, *words: str) -> int:
    """Run SQL on DATABASE: at a prompt, from arguments, from files, or from standard input.

    You can usually leave out the word "sql". You need it if the database has the name of a command, or if it is new and
    has a name similar to a command.

    Examples:
      dqshell library
      dqshell -f csv -H library "SELECT * FROM books"
      dqshell library --param year=1996 "SELECT * FROM books WHERE year = :year"
      dqshell library --transaction --dry-run --read migration.sql
      dqshell -C prod -e "SELECT count(*) FROM books"

    An argument with a line end in it is SQL, even if it begins with a comment.
    """
    _check_for_a_variable(call, words)
    if _is_offline(call, words):
        return int(ToolFunction.SQL_ON_FILES.load()(call, words))
    if words and not call.named and _is_server(call, words):
        _check_behind_server(words)
        call.values["servers"] = call.environment.choices.options["servers"] = words[0]
        words = words[1:]
    if words:
        _check_for_a_file(call, words[0])
    may_be_command = bool(words) and not call.named  # without the word "sql", the first word may be a mistyped command
    if may_be_command:
        _check_for_a_command(call, words)
    if words and is_to_be_run(words[0]) and call.database:  # the cluster's settings name the database
        words = (call.database, *words)
    database = words[0] if words else call.database
    _check_words(call, database, words)
    may_be_statement = len(words) == 1 and resembles_sql(words[0])
    return _run_on_cluster(call, database, words[1:], may_be_command=may_be_command or may_be_statement)


def _run_on_cluster(call: Call, database: str | None, statements: Sequence[str], may_be_command: bool) -> int:
    """Run the input on the cluster, and return the exit code.

    With `may_be_command`, the name of the database may really be a mistyped command or statement. The name is checked
    before the prompt opens, and before `statements` of which none looks like SQL. Whether stdin has any SQL shows only
    by reading it, so the name is also checked after a script that has run nothing.
    """
    chosen = call.chosen
    call.console = output = console_for(call, statements)
    output.cluster = chosen.name or ""
    output.prompt_color = chosen.text("prompt_color") or "none"
    if call.database != database:
        output.usual_database = call.database or ""
    call.environment.choices.opened = database
    session = call.session(database)
    make_interpreter = ToolFunction.REHEARSAL.load() if call.values["dry_run"] else interpreter_for
    interpreter = make_interpreter(call, statements, session)
    is_prompt = opens_prompt(call, statements)
    has_no_sql = (is_prompt or statements) and not any(map(is_to_be_run, statements))
    if may_be_command and has_no_sql:
        _check_database_is_meant(call, session, is_prompt=is_prompt)
    try:
        code = feed(interpreter, call, statements)
    except OSError:  # nobody reads the output any more
        interpreter.session.close()
        raise
    did_nothing = code == 0 and interpreter.reads_script and interpreter.position.number == 0
    has_script_option = any(call.values[option] for option in ("execute", "read", "transaction"))
    if did_nothing and may_be_command and not has_script_option:  # a mistyped `health` in a probe must not succeed
        has_script = statements or interpreter.has_read_text or _reads_file(call)
        _check_database_is_meant(call, session, is_idle=not has_script)
    return code


def _check_for_a_variable(call: Call, words: Sequence[str]) -> None:
    """Raise InterfaceError for psql's `-v NAME=VALUE`, which would be run as SQL, or create a database of that name.

    `values["typed"]` has the words of the whole command line. A database may really have a name like a=b. So the word
    is accepted if it stands in the place of the database, and the word "sql" was typed, or files are opened in place of
    a cluster.
    """
    for flag, word in pairwise(call.values["typed"]):
        if flag == "-v" and word in words and re.match(r"\w+=", word):
            may_be_database = word == words[0] and not any(map(is_no_sql, words[1:2]))
            if not (may_be_database and (call.named or _is_offline(call, words))):
                raise variable_error(word)


def _reads_file(call: Call) -> bool:
    """Whether stdin is a file. A job without input has /dev/null there, or an empty pipe."""
    try:
        return os.path.isfile(call.environment.stdin.fileno())
    except OSError:
        return False


def _is_server(call: Call, words: Sequence[str]) -> bool:
    """Whether the first word names servers.

    The word must look like an address or a URL. If an option or the environment names a cluster already, such a word
    might be a database of that cluster. It then names servers only if a database follows, as in `10.0.0.1:9001 shop`.
    """
    if not (is_address(words[0]) or words[0].startswith(("dqlite://", "file://"))):
        return False
    return not call.names_cluster or (len(words) > 1 and not is_to_be_run(words[1]))


def _check_behind_server(words: Sequence[str]) -> None:
    """Raise ConfigurationError if a command, rather than a database, follows the servers at the beginning."""
    if words[1:] and words[1] in (*COMMANDS, *ALIASES):
        raise ConfigurationError(
            f"before a command, the address {words[0]!r} needs -s",
            advice=f"Type:\n  {shell_command('dqshell', '-s', *words)}",
        )


def _check_words(call: Call, database: str | None, words: Sequence[str]) -> None:
    """Raise ConfigurationError if there is no database, or if the words cannot be a database and SQL."""
    needs_none = bool(call.chosen["servers"]) and opens_prompt(call, words)  # at the prompt, .use can open one
    if database is None and not needs_none:
        advice = _BEGIN
        if call.chosen["servers"]:
            advice = f"Name it as the first argument, or in DQSHELL_DATABASE. {call.which_databases()}"
        if word := next(filter(is_no_sql, call.values["execute"]), ""):  # psql -e DATABASE
            advice = (
                f"{word!r} was read as SQL, because it follows -e. If it is the database, leave out -e.\n{ECHO_OF_PSQL}"
            )
        raise ConfigurationError("no database given", advice=advice)
    if database is not None and is_to_be_run(database):
        raise ConfigurationError(
            f"{shortened(database)!r} is not the name of a database",
            advice=f"Put the database's name before the SQL or dot-command. {call.which_databases()}",
        )
    for word in words[1:]:
        if re.fullmatch(r"(\s+--\w\S*)+\s*", word):  # as SQL, it would be a comment, and have no effect
            raise ConfigurationError(
                f"{word!r} is no option, because it begins with white space",
                advice="Give each option as an argument of its own, without that space.",
            )
    if words[1:] and is_address(words[1]):
        raise ConfigurationError(f"{words[1]!r} is a server, not SQL", advice="Name the servers with -s.")


def _is_offline(call: Call, words: Sequence[str]) -> bool:
    """Whether to use files instead of a cluster.

    That is so if an option asks for it, or if the database is an SQLite file and no option names a cluster. If the
    environment names one, only a path with a slash is taken for a file.
    """
    if call.values["directory"] is not None or call.values["at"] is not None:
        return True
    if not words or not os.path.isfile(words[0]):
        return False
    has_cluster_option = call.values["cluster"] or call.values["servers"]
    if has_cluster_option or (call.names_cluster and "/" not in words[0]):
        return False
    return is_sqlite_file(words[0])


def _check_for_a_file(call: Call, word: str) -> None:
    """Raise ConfigurationError if the first word is meant as a file, but is no readable SQLite file.

    A word that looks like a path is meant as a file if no cluster is selected. Otherwise, it is a database, with one
    exception: only the environment names the cluster, and the word has a slash and names a file that we may not read.
    `_is_offline` may have turned that file down merely for lack of permission.
    """
    if is_to_be_run(word) or not ("/" in word or os.path.isfile(word) or os.path.islink(word)):
        return
    if call.names_cluster:
        has_cluster_option = call.values["cluster"] or call.values["servers"]
        is_unreadable = "/" in word and os.path.isfile(word) and not os.access(word, os.R_OK)
        if has_cluster_option or not is_unreadable:
            return
    elif call.chosen["servers"]:  # the user has accepted the only cluster that is known
        return
    advice = "If you mean a database of a cluster, name the cluster with -s or -C."
    if os.path.isfile(word) and not os.access(word, os.R_OK):
        advice = f"Try sudo. {advice}"
    raise ConfigurationError(why_not_sqlite_file(word), advice=advice)


def _check_for_a_command(call: Call, words: Sequence[str]) -> None:
    """Raise ConfigurationError if the words cannot be a database and SQL, and probably mean something else."""
    error = None
    if len(words) == 1:
        if call.chosen["servers"] is None:  # otherwise the cluster is asked whether it has such a database
            error = mistaken_database(words[0])
    elif is_no_sql(words[1]):
        error = mistaken_words(words)
    if error is not None:
        raise error


def _check_database_is_meant(call: Call, session: Session, *, is_prompt: bool = False, is_idle: bool = False) -> None:
    """Raise ConfigurationError if the database does not exist and its name probably means something else.

    A name is suspect if `mistaken_database` returns an error for it, as for "helth". `is_prompt` means that the prompt
    is about to open, and `is_idle` that dqshell got no input at all. If the database exists, nothing happens.
    Otherwise, the first row that applies decides:

                             the database is missing       the cluster cannot be asked
        the name is suspect  the error about the name      the error about the name
        `is_idle`            an error: there is no SQL     the error of the cluster
        `is_prompt`          a notice                      nothing
        any other run        nothing                       nothing

    A name that is not suspect is accepted without asking in the last row, and whenever any cluster is known to have it.
    """
    name = session.database
    databases = session.databases or call.known_databases()
    error = mistaken_database(name)
    if error is None and (not (is_prompt or is_idle) or databases.has_anywhere(name)):
        return
    # If the answer can only lead to a notice, it must not delay the prompt. For an error, we wait as long as usual.
    wait = at_most = _LEADER_SEARCH_SECONDS
    if error or is_idle:
        wait, at_most = session.limits.wait, session.limits.patience
    try:
        search = Search(session.addresses, session.network, cluster=session.cluster)
        with search.run(wait, session.limits.patient, at_most=at_most) as leader:
            members = search.members
            if databases.has(name, members):
                return
            kind = identify(leader)
            if look_up(name, leader.address, members, session.network, databases, call.console, kind) == name:
                return
    except Error:
        if error is not None:
            raise error from None
        if is_idle:
            raise
        return
    others = call.which_databases(name)
    # The database is missing. Its name is also suspect if it resembles that of another database of this cluster.
    if error := mistaken_database(name, databases.names(members)):
        needs_database = "DATABASE" in probable_command(name) or (resembles_sql(name) and not call.database)
        is_told = name.lower() == "databases"  # its advice is about the other databases already
        raise error.amended(advice=f"{error.advice}\n{others}") if needs_database and not is_told else error
    if is_idle:
        message = f"{name!r} is neither a command nor a database, and no SQL was given"
        raise ConfigurationError(message, advice=f"{NO_GUESS}\n{others}")
    call.console.notice(f"there is no database {name!r} yet; the first CREATE makes it. {others}")
