"""Decide whether the first word of the command line is a command, or a database with the same name.

`dqshell NAME` opens the database NAME, unless NAME is a command. So each new command could break the scripts of users
whose database has that name. None of the newer commands takes SQL, so the word is a database if SQL comes with it:

    dqshell archive "SELECT 1"       the database `archive`
    cat dump.sql | dqshell archive   the database, because the input begins like SQL
    dqshell archive /var/backups     the command

program.py asks this only for the commands that the first release did not have.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Sequence
from select import POLLIN
from typing import BinaryIO

from ..commands.framework.options import is_to_be_run, sql_options
from ..commands.framework.parsing import ORDER, options_of, peek
from ..config import settings
from ..driver.routing.cluster_cache import Databases
from ..system.interrupts import wait

# These commands came in the same release as the option --directory. A script that uses one of these names for a
# database is older than that release, so it cannot have the option. With the option, the name is therefore the command.
_RELEASED_WITH_DIRECTORY_OPTION = ("archive", "compare", "history", "report")
_INPUT_WAIT_SECONDS = 0.5  # ssh gives each command a pipe, in which nothing may ever arrive
_PEEK_BYTES = 4096


def is_database(name: str, arguments: Sequence[str], stdin: BinaryIO) -> bool:
    """Whether `name` means a database, because SQL comes with it.

    The SQL may come from the option --execute or --read, from the next word, or from standard input.
    """
    parsed = peek(options_of(sql_options), arguments)
    options = set(parsed.meta[ORDER])  # the names of the options that were given
    words = parsed.args
    has_unknown_option = "--" not in arguments and any(word.startswith("-") for word in words)
    has_newer_option = "directory" in options and name in _RELEASED_WITH_DIRECTORY_OPTION
    if has_unknown_option or has_newer_option:  # then this is no script from before the command existed
        return False
    if not options.isdisjoint(("execute", "read")):
        return True
    if words:
        return _is_sql(words[0]) and not os.path.exists(words[0])
    # If such a database is known, input is probably on its way, however long its generator takes.
    is_known = Databases(settings.databases()).has_anywhere(name)
    timeout = None if is_known else _INPUT_WAIT_SECONDS
    beginning = _peek_at_input(stdin, timeout)
    return _is_sql(beginning.decode("utf-8-sig", "replace"))


def _is_sql(text: str) -> bool:
    """Whether this begins like a script, and not like a name or a path."""
    first = next(iter(text.split()), "")
    if first.startswith(("--", "/*", "\\")) or first.upper() == "BEGIN;":
        return True
    return "/" not in first and is_to_be_run(text.lstrip())


def _peek_at_input(stdin: BinaryIO, timeout: float | None) -> bytes:
    """Read the beginning of a file or a pipe without consuming it: it may be for the shell that has started us."""
    try:
        descriptor = stdin.fileno()
        mode = os.fstat(descriptor).st_mode
        if stat.S_ISREG(mode):
            return os.pread(descriptor, _PEEK_BYTES, os.lseek(descriptor, 0, os.SEEK_CUR))
    except OSError:
        return b""
    if not (stat.S_ISFIFO(mode) and wait(descriptor, POLLIN, timeout)):
        return b""
    from ctypes import CDLL, c_size_t

    # tee(2) copies from one pipe to another without consuming anything. Python has no function for it.
    reader, writer = os.pipe()
    CDLL(None).tee(descriptor, writer, c_size_t(_PEEK_BYTES), os.SPLICE_F_NONBLOCK)
    os.close(writer)
    with open(reader, "rb") as copy:
        return copy.read()
